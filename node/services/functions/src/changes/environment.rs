//! The triggers of one environment. Each has its own task, which restarts when a deployment changes the trigger.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;
use yunbase_base::call::{Failure, ReadLevel};
use yunbase_base::functions::limits::LOOK_PAUSE;
use yunbase_base::leadership::Led;
use yunbase_base::system_store::{SystemStore, record};
use yunbase_docdb_core::op::FindOp;

use super::chains::Chains;
use super::consumer;
use super::log::SharedLog;
use crate::background::{Background, Tasks};
use crate::catch_up::CatchUp;
use crate::record::{CHANGES, ChangeRecord, ChangeTrigger};

/// Runs the triggers until this node loses leadership and their deliveries have finished.
pub(super) async fn follow(background: Arc<Background>, led: Led, log: Arc<SharedLog>) {
    let mut news = led.log.news();
    let mut tasks = Tasks::default();
    let mut running: HashMap<String, (ChangeTrigger, CancellationToken)> = HashMap::new();
    let mut needs_reload = true;
    let mut catch_up = CatchUp::begin(&background, &led);
    let chains = Arc::new(Mutex::new(Chains::new(background.clock.now_unix_ms())));
    loop {
        needs_reload |= tasks.sweep() || news.has_changed().unwrap_or(false);
        running.retain(|id, _| tasks.has(id));
        if !background.lead.still_leads(&led) {
            if running.is_empty() {
                return;
            }
            running.values().for_each(|(_, ending)| ending.cancel());
            catch_up = catch_up.again();
        } else if needs_reload {
            // Later writes set the changed flag again.
            news.mark_unchanged();
            // This replica is the leader. If it is stale nevertheless, the trigger's own task reads the record again.
            match stored_triggers(&background.store, &led.env, ReadLevel::Stale).await {
                Ok(records) => {
                    let triggers = records.into_iter().map(|one| (one.id, one.trigger));
                    let triggers: HashMap<String, ChangeTrigger> = triggers.collect();
                    needs_reload = false;
                    for (id, (trigger, ending)) in &running {
                        if triggers.get(id) != Some(trigger) {
                            ending.cancel();
                        }
                    }
                    for (id, trigger) in triggers {
                        if tasks.has(&id) {
                            continue;
                        }
                        let ending = CancellationToken::new();
                        let (background, env) = (background.clone(), led.env.clone());
                        let (log, chains, ends) = (log.clone(), chains.clone(), ending.clone());
                        let (catch_up, own) = (catch_up.clone(), id.clone());
                        tasks.start(id.clone(), || async move {
                            let may_run = ends.run_until_cancelled(catch_up.before_changes());
                            if may_run.await == Some(true) {
                                consumer::follow(background, env, log, chains, own, ends).await;
                            }
                        });
                        running.insert(id, (trigger, ending));
                    }
                }
                Err(error) => {
                    tracing::warn!(env = led.env, %error, "failed to list change triggers");
                }
            }
        }
        yunbase_jobs::pause(LOOK_PAUSE).await;
    }
}

/// All triggers of an environment.
pub(crate) async fn stored_triggers(
    store: &SystemStore,
    env: &str,
    level: ReadLevel,
) -> Result<Vec<ChangeRecord>, Failure> {
    let scope = Background::scope(env, "changes");
    let (mut triggers, mut after) = (Vec::new(), Vec::new());
    loop {
        let find = FindOp { after, ..FindOp::default() };
        let (documents, next) = store.find(&scope, CHANGES, find, level).await?;
        for document in &documents {
            triggers.push(record(document)?);
        }
        if next.is_empty() {
            return Ok(triggers);
        }
        after = next;
    }
}
