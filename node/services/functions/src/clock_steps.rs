//! The wall-clock time just after the system clock has been stepped, correctly or not.
//!
//! A leader whose clock is an hour ahead for one second would permanently skip that hour for all timers. A step is
//! therefore accepted only after it has persisted, as with the stepout threshold of NTP (RFC 5905, 11.3). Until then
//! there are two readings, with and without the step, and each caller uses the one that is harmless if wrong.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::time::Instant;
use yunbase_base::clock::Clock;
use yunbase_base::functions::limits::{CLOCK_STEP_MIN_MS, CLOCK_STEPOUT};

/// Watches a clock for steps. It sees them only when it is read.
pub(super) struct ClockSteps {
    wall: Arc<dyn Clock>,
    baseline: Mutex<Baseline>,
}

struct Baseline {
    /// What time it was `at` that moment.
    unix_ms: i64,
    at: Instant,
    /// When the clock started to disagree.
    step_seen_at: Option<Instant>,
}

/// The earlier reading, for deciding what is due.
pub(super) struct Earliest(pub(super) Arc<ClockSteps>);

/// The later reading, for expiry times that must not come early.
pub(super) struct Latest(pub(super) Arc<ClockSteps>);

impl Baseline {
    fn in_time(unix_ms: i64) -> Self {
        Self { unix_ms, at: Instant::now(), step_seen_at: None }
    }
}

impl ClockSteps {
    /// Starts from the current reading.
    pub(super) fn of(wall: Arc<dyn Clock>) -> Arc<Self> {
        let baseline = Mutex::new(Baseline::in_time(wall.now_unix_ms()));
        Arc::new(Self { wall, baseline })
    }

    /// The earlier and the later reading.
    fn read(&self) -> (i64, i64) {
        let mut baseline = self.baseline.lock();
        let wall = self.wall.now_unix_ms();
        let passed = i64::try_from(baseline.at.elapsed().as_millis()).unwrap_or(i64::MAX);
        let steady = baseline.unix_ms.saturating_add(passed);
        if wall.abs_diff(steady) < CLOCK_STEP_MIN_MS {
            baseline.step_seen_at = None;
        } else if baseline.step_seen_at.get_or_insert_with(Instant::now).elapsed() >= CLOCK_STEPOUT {
            tracing::warn!(by_ms = wall.saturating_sub(steady), "the system clock jumped; timers follow the new time");
            *baseline = Baseline::in_time(wall);
        } else {
            return (wall.min(steady), wall.max(steady));
        }
        (wall, wall)
    }
}

impl Clock for Earliest {
    fn now_unix_ms(&self) -> i64 {
        self.0.read().0
    }
}

impl Clock for Latest {
    fn now_unix_ms(&self) -> i64 {
        self.0.read().1
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering;

    use tokio::time::sleep;

    use super::*;
    use crate::trigger_fixture::Fixture;

    #[tokio::test(start_paused = true)]
    async fn a_step_is_believed_only_when_it_has_lasted() {
        for step in [3_600_000, -3_600_000] {
            let bed = Fixture::new();
            let steps = ClockSteps::of(bed.clone());
            let errors_with = |skew: i64| {
                bed.skew_ms.store(skew, Ordering::Relaxed);
                let truth = bed.now_unix_ms() - skew;
                let (earliest, latest) = steps.read();
                (earliest - truth, latest - truth)
            };
            let in_doubt = (step.min(0), step.max(0));
            for _ in 0..3 {
                assert_eq!(errors_with(step), in_doubt);
                sleep(CLOCK_STEPOUT / 2).await;
                assert_eq!(errors_with(step), in_doubt);
                assert_eq!(errors_with(0), (0, 0));
            }
            assert_eq!(errors_with(step), in_doubt);
            sleep(CLOCK_STEPOUT).await;
            assert_eq!(errors_with(step), (step, step));
        }
    }
}
