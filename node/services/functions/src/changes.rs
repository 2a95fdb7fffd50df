//! Database triggers: consumers of the change log, each of which stores its position in a document.
//!
//! The leader of an environment's group reads the group's log and calls a function for each change that matches its trigger.
//!
//! * The function receives `{"Type":"Database","TriggerName":…,"Collection":…,"Operation":"insert"|"update"|"delete",
//!   "DocumentId":…,"Document":{…}|null,"Before":{…}|null,"Time":…}`, with the document as it was immediately after and
//!   before the change; `event` describes the encoding. Above 256 KiB the documents are omitted and `"Truncated":true` is
//!   added.
//! * Every change is delivered, even if nodes fail, and runs once. Changes to one document are delivered in order.
//! * A failed run is retried as often as the trigger specifies. One that has had an effect is retried only if the trigger states its
//!   retries or the function is `repeatable`, and one that was also cut off only in the second case. The change then becomes a dead
//!   letter, and the next change is delivered. An attempt does not count if the function could not be run because no leader or worker was
//!   available.
//! * The database keeps a change until the stored positions of its triggers have passed it. If a full disk makes it give some
//!   up, a dead letter records the loss.
//! * After a pause or an outage, triggers first wait for the payments that are due; see `catch_up`.
//! * Dropping a collection produces no document changes, and a renamed collection is a different collection.
//! * **A function that writes to the collection that triggers it triggers itself again.** Nothing stops this loop; its
//!   changes are limited to a sustained 200 per second so that it cannot also occupy all workers. Give the trigger
//!   a filter that excludes the function's own writes, for example `{"seen":{"$exists":false}}`.
//!
//! | module | purpose |
//! |---|---|
//! | `place` | the text form of positions |
//! | `matching` | selects the changes that match a trigger |
//! | `event` | the event that the function receives |
//! | `ledger` | pending changes, their order, and the position that can be stored |
//! | `chains` | recognizes changes that triggered calls have led to |
//! | `flow` | the rate of a trigger |
//! | `delivery` | attempts and dead letters |
//! | `log` | one log reader for all triggers of a group |
//! | `consumer` | one trigger |
//! | `environment` | the triggers of an environment |
//! | `unhandled` | dead letters for what a restored trigger had not finished |

mod chains;
mod consumer;
mod delivery;
mod environment;
mod event;
mod flow;
mod ledger;
mod log;
mod matching;
mod place;
mod unhandled;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use tokio::sync::watch;
use yunbase_base::call::{Call, Caller, Execute, Failure, ReadLevel};
use yunbase_base::functions::limits::{LOOK_PAUSE, RETRIES_MAX};
use yunbase_base::state::ERASURES;
use yunbase_base::system_store::unexpected;
use yunbase_docdb_core::Position;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_docdb_core::trigger::TriggerKind;

pub(crate) use self::delivery::attempt;
pub(crate) use self::environment::stored_triggers;
use self::log::SharedLog;
use self::matching::Matcher;
pub use self::unhandled::RestoredTrigger;
use crate::background::{Background, Tasks, check_name};
use crate::record::{ChangeRecord, ChangeTrigger, Handover};

/// Validates a trigger.
pub(crate) fn check(trigger: &ChangeTrigger) -> Result<(), String> {
    check_name(&trigger.name)?;
    if trigger.collection.is_empty() || (trigger.collection.starts_with('_') && trigger.collection != ERASURES) {
        return Err(format!("the collection name must not be empty or begin with `_`, except for `{ERASURES}`"));
    }
    let unknown = trigger.kinds.iter().find(|kind| TriggerKind::named(kind).is_none());
    if trigger.kinds.is_empty() || unknown.is_some() {
        return Err("kinds must be chosen from `insert`, `update`, `delete` and `enter`".to_owned());
    }
    if !(0..=RETRIES_MAX).contains(&trigger.retries) {
        return Err(format!("retries must be between 0 and {RETRIES_MAX}"));
    }
    Matcher::new("", trigger).map(drop)
}

/// The current change log position of `env`, where a new trigger starts.
pub async fn position(execute: &dyn Execute, env: &str, deadline: Instant) -> Result<String, Failure> {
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

/// The record that a deployment writes for a trigger. If the collection is unchanged, it continues where `before` is.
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
        position: before.map_or(position, |before| &before.position).to_owned(),
        handover: before.and_then(|before| before.handover.clone()),
    }
}

impl Handover {
    fn last(&self) -> Option<Position> {
        place::parse(self.until.as_deref()?)
    }

    /// Whether the former function has nothing left once the changes up to `processed` are finished.
    fn is_complete(&self, processed: Position) -> bool {
        self.last().is_some_and(|last| last <= processed)
    }
}

impl ChangeRecord {
    /// The handover, if the change at `position` belongs to its function.
    fn former(&self, position: Position) -> Option<&Handover> {
        self.handover.as_ref().filter(|handover| handover.last().is_none_or(|last| position <= last))
    }

    /// The function that gets the change at `position`.
    fn function_at(&self, position: Position) -> &str {
        self.former(position).map_or(&self.function, |former| &former.function)
    }

    /// The position up to which every change has been processed; `None` if it is malformed.
    pub fn processed(&self) -> Option<Position> {
        place::parse(&self.position)
    }
}

/// Runs triggers of the environments that this node leads, until `stopping` says so.
pub(crate) async fn run(background: Arc<Background>, mut stopping: watch::Receiver<bool>) {
    let mut tasks = Tasks::default();
    let mut logs: HashMap<u32, Arc<SharedLog>> = HashMap::new();
    loop {
        tasks.sweep();
        let led = background.lead.led();
        logs.retain(|group, log| led.iter().any(|led| led.group == *group && log.is_of(&led.log)));
        for led in led {
            let log = logs.entry(led.group).or_insert_with(|| SharedLog::new(led.log.clone()));
            let env = led.env.clone();
            tasks.start(env, || environment::follow(background.clone(), led, log.clone()));
        }
        tokio::select! {
            () = yunbase_jobs::pause(LOOK_PAUSE) => {}
            _ = stopping.wait_for(|stopping| *stopping) => return,
        }
    }
}

#[cfg(test)]
mod tests;
