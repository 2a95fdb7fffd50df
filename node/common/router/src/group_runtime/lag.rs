//! Whether a follower is too far behind to answer reads.
//!
//! A leader needs only a majority to store its entries, so during a bulk write one follower can apply them ever later. Its reads would
//! wait for that, and fail in the end.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// How long a read waits for a follower's barrier before it goes to the leader.
pub(super) const BARRIER_WAIT_MAX: Duration = Duration::from_secs(1);
/// How long the following reads go there at once. It must exceed the 2 s for which calls trust a replica after a linearizable read,
/// because the leader may have answered that read.
const DIVERSION: Duration = Duration::from_secs(5);

pub(super) struct Lag {
    origin: Instant,
    /// The end of the diversion, counted from `origin`; 0 without one.
    until_ms: AtomicU64,
}

impl Lag {
    pub(super) fn new(origin: Instant) -> Self {
        let until_ms = AtomicU64::new(0);
        Self { origin, until_ms }
    }

    fn millis(&self, at: Instant) -> u64 {
        u64::try_from(at.duration_since(self.origin).as_millis()).unwrap_or(u64::MAX)
    }

    /// Records that a barrier has taken too long.
    pub(super) fn note(&self, now: Instant) {
        self.until_ms.fetch_max(self.millis(now + DIVERSION), Relaxed);
    }

    /// Reads the clock only during a diversion.
    pub(super) fn diverts(&self, now: impl FnOnce() -> Instant) -> bool {
        let until_ms = self.until_ms.load(Relaxed);
        if until_ms == 0 {
            return false;
        }
        self.millis(now()) < until_ms
            || self.until_ms.compare_exchange(until_ms, 0, Relaxed, Relaxed).is_err_and(|newer| newer != 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_are_diverted_for_a_while_after_each_slow_barrier() {
        let began = Instant::now();
        let lag = Lag::new(began);
        let at = |seconds| began + Duration::from_secs(seconds);
        assert!(!lag.diverts(|| unreachable!()));
        lag.note(at(3));
        lag.note(at(1));
        assert_eq!([7, 8].map(|seconds| lag.diverts(|| at(seconds))), [true, false]);
        assert!(!lag.diverts(|| unreachable!()));
    }
}
