//! Decides whether a shared worker has room for a call.

use std::time::Instant;

use super::Session;
use crate::runner::{Entry, Timers};

/// Calls in one worker, and of one version in it, other than nested ones. Each may need an instance.
const CALLS_MAX: usize = 400;
pub(super) const VERSION_CALLS_MAX: usize = 200;
/// Further places for versions that have fewer calls than this, so that two slow functions cannot shut out the others.
const RESERVED_CALLS: usize = 32;
/// No further call is sent while this many have not begun, so that a queue forms in the node, where it is measured and bounded.
const UNBEGUN_MAX: usize = 8;
/// Nor while this many recent requests are in progress: the node is then what calls wait for.
const RECENT_REQUESTS_MAX: usize = 32;
/// Both limits grow by one for this many waiting calls. On a saturated node this task gets a turn only after thousands of others,
/// and must then send enough calls to get its share of the time.
const WAITING_PER_EXTRA_CALL: usize = 12;

/// The instance that a call can have now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Room {
    /// A free or a new one.
    Own,
    /// Unless one is free, one that only waits for a timer of its last call.
    Reused,
}

impl Session<'_> {
    /// Whether only nested calls are taken.
    pub(super) fn is_full(&mut self) -> bool {
        let extra = self.waiting / WAITING_PER_EXTRA_CALL;
        let reserved = if self.load() >= CALLS_MAX { RESERVED_CALLS } else { 0 };
        self.unbegun.len() >= UNBEGUN_MAX + extra
            || self.load() + self.holds.working() >= CALLS_MAX + reserved
            || self.worker.link.recent_requests() >= RECENT_REQUESTS_MAX + extra
            || self.watchdog.is_doubtful()
    }

    pub(super) fn room_for(&self, Entry { version, job, .. }: &Entry) -> Option<Room> {
        let number = self.numbers.get(&version.id).copied();
        let Some((number, known)) = number.and_then(|at| Some((at, self.versions.get(at)?))) else {
            return Some(Room::Own);
        };
        if self.load() >= CALLS_MAX && known.calls >= RESERVED_CALLS && !job.is_nested {
            return None;
        }
        let own = (known.calls < known.calls_max).then_some(Room::Own);
        let Some(timers) = self.holds.timers(number) else {
            return own;
        };
        if own.is_some() && !self.holds.has_many_timers() {
            return own;
        }
        if known.calls - timers.len() >= known.calls_max {
            return None;
        }
        let findings = self.seat.findings();
        if findings.timers(version).are_forgotten {
            return Some(Room::Reused);
        }
        if own.is_some() && self.holds.len() < CALLS_MAX {
            return own;
        }
        let can_wait = !job.is_nested
            && self.waiting < self.worker.limits.queue_max / 2
            && job.can_wait_until(timers.min()?.max(Instant::now()));
        if can_wait {
            return None;
        }
        findings.note_timers(version, Timers::FORGOTTEN);
        Some(Room::Reused)
    }
}
