//! Decides how fast a trigger processes changes.
//!
//! Every trigger gets [`CHANGES_PER_SECOND`]. Further changes take only what the processors have to spare, so that an import does not
//! displace the calls of customers. The changes of a [chain](super::chains) never exceed that rate, because a loop has no end.

use std::time::Duration;

use tokio::time::Instant;
use yunbase_base::functions::limits::{CHANGES_AT_ONCE, CHANGES_BURST, CHANGES_PER_SECOND};

/// Pause between two warnings of one trigger.
const WARNING_PAUSE: Duration = Duration::from_secs(60);
/// How often the number of extra calls follows the idle time, which is measured over such periods.
const ADJUSTMENT_PAUSE: Duration = Duration::from_millis(100);
/// With fewer idle cores, other work would wait for one.
const IDLE_CORES_MIN: f64 = 0.25;

/// The time between two changes at the rate that every trigger gets.
pub(super) fn interval() -> Duration {
    Duration::from_secs(1) / CHANGES_PER_SECOND
}

/// What admits a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Turn {
    /// The rate that every trigger gets.
    Assured,
    /// Spare capacity.
    Extra,
}

/// The rate of one trigger. Each token bucket is kept as the time at which it would be full.
pub(super) struct Flow {
    assured_full_at: Instant,
    chained_full_at: Instant,
    extra_running: usize,
    extra_max: usize,
    adjusted_at: Instant,
    warned_at: Option<Instant>,
}

impl Flow {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            assured_full_at: now,
            chained_full_at: now,
            extra_running: 0,
            extra_max: CHANGES_AT_ONCE,
            adjusted_at: now,
            warned_at: None,
        }
    }

    /// Takes a token for a change of a chain; returns how long it must wait.
    pub(super) fn take_chained(&mut self, now: Instant) -> Duration {
        self.chained_full_at = self.chained_full_at.max(now) + interval();
        (self.chained_full_at - now).saturating_sub(interval() * CHANGES_BURST)
    }

    /// Admits a call, unless it must wait. `idle_cores` gives `None` if the system does not report them.
    pub(super) fn begin(&mut self, now: Instant, idle_cores: impl FnOnce() -> Option<f64>) -> Option<Turn> {
        let full_at = self.assured_full_at.max(now) + interval();
        if full_at - now <= interval() * CHANGES_BURST {
            self.assured_full_at = full_at;
            return Some(Turn::Assured);
        }
        if now >= self.adjusted_at + ADJUSTMENT_PAUSE {
            self.adjusted_at = now;
            self.extra_max = match idle_cores().is_some_and(|cores| cores < IDLE_CORES_MIN) {
                true => (self.extra_max * 3 / 4).max(1),
                false => (self.extra_max + 1).min(CHANGES_AT_ONCE),
            };
        }
        if self.extra_running >= self.extra_max {
            return None;
        }
        self.extra_running += 1;
        Some(Turn::Extra)
    }

    /// Ends a call.
    pub(super) fn end(&mut self, turn: Turn) {
        self.extra_running -= usize::from(turn == Turn::Extra);
    }

    /// Whether to log a warning that a chain is throttled.
    pub(super) fn warns(&mut self, now: Instant) -> bool {
        let is_due = self.warned_at.is_none_or(|last| now >= last + WARNING_PAUSE);
        if is_due {
            self.warned_at = Some(now);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_of_a_chain_passes_and_what_follows_is_spread_over_time() {
        let now = Instant::now();
        let mut flow = Flow::new(now);
        let waits: Vec<Duration> = (0..CHANGES_BURST + CHANGES_PER_SECOND).map(|_| flow.take_chained(now)).collect();
        assert!(waits[..CHANGES_BURST as usize].iter().all(Duration::is_zero));
        assert_eq!(waits.last(), Some(&Duration::from_secs(1)));
        let later = now + Duration::from_secs(3600);
        assert_eq!(flow.take_chained(later), Duration::ZERO);
    }

    #[test]
    fn extra_calls_follow_the_idle_cores_and_the_assured_rate_stays() {
        let mut now = Instant::now();
        let mut flow = Flow::new(now);
        for (idle_cores, expected) in [(Some(0.1), 1), (Some(1.0), CHANGES_AT_ONCE), (None, CHANGES_AT_ONCE)] {
            let mut turns = Vec::new();
            for _ in 0..20 {
                now += ADJUSTMENT_PAUSE;
                turns = std::iter::from_fn(|| flow.begin(now, || idle_cores)).collect();
                for turn in &turns {
                    flow.end(*turn);
                }
            }
            let extra = turns.iter().filter(|turn| **turn == Turn::Extra).count();
            assert_eq!((turns.len() - extra, extra), (CHANGES_PER_SECOND as usize / 10, expected));
        }
    }
}
