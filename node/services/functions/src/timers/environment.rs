//! Runs the due timers and delayed calls of one environment. Each environment has its own task, so none waits for the functions of another.
//!
//! The task reads nothing while the environment's group has no writes and nothing is due.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bson::rawdoc;
use tokio::task::JoinSet;
use yunbase_base::call::{Failure, ReadLevel};
use yunbase_base::functions::limits::{LOOK_PAUSE, RETRY_PAUSE_MAX, TIMERS_AT_ONCE};
use yunbase_base::leadership::Led;
use yunbase_base::system_store::record;
use yunbase_docdb_core::op::FindOp;

use super::reset::Resetter;
use super::turn;
use crate::background::Background;
use crate::catch_up::CatchUp;
use crate::delayed::Dispatcher;
use crate::record::{TIMERS, TimerRecord};

/// Runs due timers until this node loses leadership, then waits for active runs.
pub(super) async fn follow(background: Arc<Background>, led: Led) {
    let mut news = led.log.news();
    let mut turns = JoinSet::new();
    // The running timers, by task id.
    let mut running: HashMap<tokio::task::Id, String> = HashMap::new();
    let mut next_due: Option<i64> = None;
    let mut needs_reload = true;
    let mut catch_up = CatchUp::begin(&background, &led);
    let mut resetter = Resetter::default();
    let mut delayed = Dispatcher::new(&background, &led);
    loop {
        let leads = background.lead.still_leads(&led);
        if !leads && turns.is_empty() && delayed.is_idle() {
            return;
        }
        if leads {
            resetter.check(&background, &led.env, &running).await;
            delayed.check(&catch_up).await;
        } else {
            catch_up = catch_up.again();
        }
        let now_ms = background.clock.now_unix_ms();
        needs_reload |= news.has_changed().unwrap_or(false) || next_due.is_some_and(|due| due <= now_ms);
        if needs_reload {
            resetter.note_change();
        }
        if needs_reload && leads && running.len() < TIMERS_AT_ONCE {
            // Later writes set the changed flag again.
            news.mark_unchanged();
            match due(&background, &led.env, running.len()).await {
                Ok(timers) => {
                    needs_reload = false;
                    let waiting = timers.into_iter().filter(|timer| !running.values().any(|id| *id == timer.id));
                    next_due = None;
                    for timer in waiting.collect::<Vec<_>>() {
                        let due = timer.due.timestamp_millis();
                        if due > now_ms || running.len() >= TIMERS_AT_ONCE {
                            next_due = Some(due);
                            break;
                        }
                        let (background, env) = (background.clone(), led.env.clone());
                        let id = timer.id.clone();
                        let task = turns.spawn(turn::take(background, env, timer.id, catch_up.clone()));
                        running.insert(task.id(), id);
                    }
                }
                Err(error) => {
                    tracing::warn!(env = led.env, %error, "failed to check for due timers");
                    next_due = None;
                }
            }
        }
        let pause = next_due.map_or(LOOK_PAUSE, |due| {
            let left = due.saturating_sub(background.clock.now_unix_ms());
            Duration::from_millis(u64::try_from(left).unwrap_or(0)).min(LOOK_PAUSE)
        });
        // Without a free slot or leadership, there is no reason to wake early.
        let waits = !leads || running.len() >= TIMERS_AT_ONCE || pause == LOOK_PAUSE;
        let wake = if waits { yunbase_jobs::pause(LOOK_PAUSE) } else { tokio::time::sleep(pause) };
        tokio::select! {
            Some(first) = turns.join_next_with_id() => {
                // Runs that end together share one reload.
                let others = std::iter::from_fn(|| turns.try_join_next_with_id());
                for ended in std::iter::once(first).chain(others) {
                    match ended {
                        Ok((task, ())) => {
                            running.remove(&task);
                            needs_reload = true;
                        }
                        Err(error) => {
                            tracing::error!(env = led.env, %error, "timer run was aborted");
                            running.remove(&error.id());
                            // Back off: it may fail again.
                            next_due = Some(now_ms + RETRY_PAUSE_MAX.as_millis() as i64);
                        }
                    }
                }
            }
            () = wake => {}
        }
    }
}

/// The earliest due timers: at least one more than can start alongside the `running` ones.
async fn due(background: &Background, env: &str, running: usize) -> Result<Vec<TimerRecord>, Failure> {
    let find =
        FindOp { sort: rawdoc! { "due": 1 }, limit: Some((TIMERS_AT_ONCE + running + 1) as u64), ..FindOp::default() };
    let scope = Background::scope(env, "timers");
    // This replica is the leader. If it is stale nevertheless, each turn reads its timer again.
    let found = background.store.find(&scope, TIMERS, find, ReadLevel::Stale).await?;
    found.0.iter().map(record::<TimerRecord>).collect::<Result<_, _>>()
}
