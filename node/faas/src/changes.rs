//! Triggers by changes of documents: consumers of the change log, each with its position in a document.
//!
//! The node that leads an environment's group reads the group's log and calls a function for each change that its trigger wants.
//!
//! * The function is given `{"Type":"Database","TriggerName":…,"Collection":…,"Operation":"insert"|"update"|"delete",
//!   "DocumentId":…,"Document":{…}|null,"Before":{…}|null,"Time":…}`, with documents as they were right after and before that
//!   change; `event` says how they are spelt. Beyond 256 KiB they are left out, and `"Truncated":true` is there.
//! * Every change is given, whatever nodes fail meanwhile, and runs once. Those of one document come in their order.
//! * A run that fails is repeated as often as the trigger says. Then the change becomes a dead letter, and the next one's turn comes.
//!   When nobody could run the function, for want of a leader or a worker, that counts for nothing.
//! * The log goes back a day, or 256 MiB. What a trigger that is further behind has lost is told in a dead letter.
//! * A dropped collection has no changes of its documents, and a renamed one is another collection.
//! * **A function that writes to the collection that sets it off sets itself off again.** Nothing ends that; a trigger takes 200
//!   changes a second in the long run, so that it does not take all workers too. Give the trigger a filter that leaves out what the
//!   function has written, for example `{"seen":{"$exists":false}}`.
//!
//! | file | idea |
//! |---|---|
//! | `place` | positions as text |
//! | `matching` | which changes concern a trigger |
//! | `event` | what the function is told |
//! | `ledger` | what is open, in which order, and which position may be written |
//! | `flow` | how much a trigger takes in the long run |
//! | `delivery` | attempts, and dead letters |
//! | `log` | one reading for all triggers of a group |
//! | `consumer` | one trigger |
//! | `environment` | the triggers of an environment |

mod consumer;
mod delivery;
mod environment;
mod event;
mod flow;
mod ledger;
mod log;
mod matching;
mod place;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use tokio::sync::watch;
use yunbase_base::call::{Call, Caller, Execute, Failure, ReadLevel};
use yunbase_base::functions::limits::{LOOK_PAUSE, RETRIES_MAX};
use yunbase_base::system_store::unexpected;
use yunbase_docdb_core::op::{Op, OpReply};

use self::log::SharedLog;
use self::matching::{KINDS, Matcher};
use crate::background::{Background, Tasks, check_name};
use crate::record::{ChangeRecord, ChangeTrigger};

/// Says what is wrong with a trigger, if anything.
pub(crate) fn check(trigger: &ChangeTrigger) -> Result<(), String> {
    check_name(&trigger.name)?;
    let refused = |reason: String| Err(format!("trigger `{}`: {reason}", trigger.name));
    if trigger.collection.is_empty() || trigger.collection.starts_with('_') {
        return refused("the collection name must not be empty or begin with `_`".to_owned());
    }
    let unknown = trigger
        .kinds
        .iter()
        .find(|kind| !KINDS.contains(&kind.as_str()));
    if trigger.kinds.is_empty() || unknown.is_some() {
        return refused("kinds must be chosen from `insert`, `update` and `delete`".to_owned());
    }
    if !(0..=RETRIES_MAX).contains(&trigger.retries) {
        return refused(format!("retries must be between 0 and {RETRIES_MAX}"));
    }
    Matcher::new("", trigger).map(drop).or_else(refused)
}

/// Where the change log of an environment is now: a new trigger begins there.
pub(crate) async fn position(
    execute: &dyn Execute,
    env: &str,
    deadline: Instant,
) -> Result<String, Failure> {
    // Any read would do; this one needs no collection.
    let call = Call {
        caller: Caller::System,
        env: env.to_owned(),
        op: Op::Positioned(Box::new(Op::ListCollections)),
        session: None,
        read_level: ReadLevel::Linearizable,
        deadline,
        request_id: "position".to_owned(),
    };
    match execute.execute(call).await? {
        OpReply::Positioned { as_of, .. } => Ok(place::text(as_of)),
        _ => Err(unexpected()),
    }
}

/// What a deploy writes for a trigger. One of the same collection goes on where `before` is.
pub(crate) fn record(
    function: &str,
    trigger: &ChangeTrigger,
    before: Option<&ChangeRecord>,
    position: &str,
) -> ChangeRecord {
    let before = before.filter(|before| before.trigger.collection == trigger.collection);
    ChangeRecord {
        id: format!("{function}/{}", trigger.name),
        function: function.to_owned(),
        trigger: trigger.clone(),
        position: before
            .map_or(position, |before| &before.position)
            .to_owned(),
    }
}

/// Runs triggers of the environments that this node leads, until `stopping` says so.
pub(crate) async fn run(background: Arc<Background>, mut stopping: watch::Receiver<bool>) {
    let mut tasks = Tasks::default();
    let mut logs: HashMap<u32, Arc<SharedLog>> = HashMap::new();
    loop {
        tasks.sweep();
        let led = background.lead.led();
        logs.retain(|group, log| {
            led.iter()
                .any(|led| led.group == *group && log.is_of(&led.log))
        });
        for led in led {
            let log = logs
                .entry(led.group)
                .or_insert_with(|| SharedLog::new(led.log.clone()));
            let env = led.env.clone();
            tasks.start(env, || {
                environment::follow(background.clone(), led, log.clone())
            });
        }
        tokio::select! {
            () = tokio::time::sleep(LOOK_PAUSE) => {}
            _ = stopping.wait_for(|stopping| *stopping) => return,
        }
    }
}

#[cfg(test)]
mod tests;
