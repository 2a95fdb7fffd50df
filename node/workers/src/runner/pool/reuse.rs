//! Gives a call to a worker that only waits for a timer of its last call.
//!
//! That timer would then see the new call's module variables, so this is a last resort. Without it, a timeout that is never cleared
//! would occupy a process for each call.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::group::Group;
use crate::runner::pace::Pace;
use crate::runner::{Findings, Timers};

/// A call that has waited this long shows that workers start more slowly than timers occupy them.
const GROWTH_WAIT_MAX: Duration = Duration::from_secs(1);
/// A version counts as being at capacity for this long after a worker was reused.
const AT_CAPACITY_FOR: Duration = Duration::from_secs(10);

/// Whether a version's waiting calls could get workers of their own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pressure {
    MayGrow,
    AtCapacity,
    /// Its queue would refuse another call.
    Refusing,
}

impl Group {
    /// When the first of the timers that occupy its workers is due.
    pub(super) fn first_timer(&self) -> Option<Instant> {
        self.slots.iter().filter_map(|slot| slot.timer).min()
    }

    /// Gives waiting calls to the workers whose timers are furthest away, if `pressure` justifies that.
    pub(super) fn reuse(&mut self, findings: &Arc<Findings>, pressure: Pressure, now: Instant) {
        let Some(first) = self.waiting.front().map(|first| &first.job) else {
            return;
        };
        let Some(due) = self.first_timer() else {
            return;
        };
        let is_at_capacity = pressure != Pressure::MayGrow
            || now - first.queued >= GROWTH_WAIT_MAX
            || self.reused.is_some_and(|at| now - at < AT_CAPACITY_FOR);
        if !is_at_capacity {
            return;
        }
        if pressure == Pressure::Refusing || !first.can_wait_until(due.max(now)) {
            findings.note_timers(&self.version, Timers::FORGOTTEN);
        }
        if !findings.timers(&self.version).are_forgotten {
            return;
        }
        while self.first_timer().is_some()
            && let Some(job) = self.next(now)
        {
            // The pace so far was that of the timers.
            if self.reused.replace(now).is_none_or(|at| now - at >= AT_CAPACITY_FOR) {
                self.pace = Pace::default();
            }
            let returned = match self.slots.iter_mut().max_by_key(|slot| slot.timer) {
                Some(slot) => slot.send(job, now),
                None => Some(job),
            };
            if let Some(job) = returned {
                self.put_back(job);
            }
        }
    }
}
