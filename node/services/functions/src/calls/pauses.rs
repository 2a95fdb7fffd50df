//! What a call may spend on waiting for indexes, before it starts (`lines`) and while it runs.
//!
//! Both waits share one budget, which with the time limit never exceeds the longest time limit. Whatever waits for the longest
//! possible call, such as an unlink, therefore also waits for one that has paused.

use std::time::{Duration, Instant};

use yunbase_base::call::Caller;
use yunbase_base::functions::call::{CallFunctions as _, FunctionCall};
use yunbase_base::functions::limits::TIMEOUT_S_MAX;
use yunbase_base::functions::pause::PAUSE_MAX;
use yunbase_docdb_core::history::word;
use yunbase_insight::traces::pauses::{Owner, Terms};
use yunbase_workers::Reason;

use super::lines::Pressure;
use super::{CALLER, Calls, Resolved, is_notice, waiting_calls};

/// After a longer wait, a call does not start without its caller, as in a worker's queue.
const UNAWAITED_MAX: Duration = Duration::from_secs(3);

/// What is left for a call that may run for `limit`, and has `waited` since it arrived.
fn budget(limit: Duration, waited: Duration) -> Duration {
    Duration::from_secs(TIMEOUT_S_MAX.into()).saturating_sub(limit).min(PAUSE_MAX).saturating_sub(waited)
}

impl Calls {
    /// The terms of a call that arrived at `arrived` and starts now.
    pub(super) fn pause_terms(&self, call: &FunctionCall, resolved: &Resolved, arrived: Instant) -> Terms {
        let openid = match &call.caller {
            Caller::User(user) => Some(user.openid.as_str()),
            Caller::Administrator { .. } | Caller::System => None,
        };
        Terms {
            owner: self.0.recorder.traces.waiters.owner(&call.env, &call.function, openid),
            budget: budget(self.0.engine.longest_run(resolved.runnable.worker.timeout), arrived.elapsed()),
            id: word(&call.request_id),
            parent: resolved.parent,
            depth: waiting_calls(call),
        }
    }

    /// Whether `call` belongs into the line of its function. A nested call has its parent's place, and a notice goes first.
    pub(super) fn is_behind_index(&self, call: &FunctionCall, owner: Owner) -> bool {
        waiting_calls(call) == 0
            && !is_notice(call)
            && self.0.recorder.traces.waiters.paused_calls(owner).of_function > 0
    }

    /// Waits in that line, and takes the time from the budget. Fails if the caller has left.
    pub(super) async fn wait_in_line(
        &self,
        call: &FunctionCall,
        terms: &mut Terms,
        arrived: Instant,
    ) -> Result<(), Reason> {
        let (owner, began) = (terms.owner, Instant::now());
        let look = || Pressure {
            paused: self.0.recorder.traces.waiters.paused_calls(owner),
            queue_delay: self.queue_delay(&call.env, &call.function),
        };
        self.0.lines.wait(owner.function(), call.event.len(), terms.budget, look).await;
        terms.budget = terms.budget.saturating_sub(began.elapsed());
        let has_left = CALLER.try_with(|caller| caller.as_ref().is_some_and(|caller| caller.strong_count() == 0));
        match has_left.unwrap_or(false) && arrived.elapsed() > UNAWAITED_MAX {
            true => Err(Reason::NotStarted("its caller has disconnected".to_owned())),
            false => Ok(()),
        }
    }

    /// Whether calls of `function` that have to wait do so for an index, and not because of an overload.
    pub(super) fn awaits_index(&self, env: &str, function: &str) -> bool {
        let waiters = &self.0.recorder.traces.waiters;
        let owner = waiters.owner(env, function, None);
        self.0.lines.absorbs(owner.function(), waiters.paused_calls(owner))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_call_outlasts_the_longest_time_limit() {
        for (limit, waited, expected) in [(5, 0, 45), (5, 30, 15), (5, 60, 0), (880, 0, 20), (880, 15, 5), (900, 0, 0)]
        {
            assert_eq!(budget(Duration::from_secs(limit), Duration::from_secs(waited)).as_secs(), expected);
        }
    }
}
