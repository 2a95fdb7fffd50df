//! The time by which the node purges dropped collections, deleted environments, deleted files and expired documents.
//!
//! A purge cannot be undone, and a machine may start with a wrong clock. After the wall clock leaps, this clock therefore goes on
//! from the earlier time until the leap has lasted. A long shutdown looks the same, and only delays purges.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use yunbase_base::clock::{Clock, now_ms};
use yunbase_base::durable_file;
use yunbase_jobs::every;

const FILE_KIND: &str = "retention-clock";
const FILE_VERSION: u32 = 1;
/// Well below [`LEAP_MIN_MS`], so that a crash does not look like a leap.
const SAVE_INTERVAL: Duration = Duration::from_secs(300);
/// A smaller difference is a restart or a correction, and is accepted at once.
const LEAP_MIN_MS: u64 = 900_000;
/// A leap must last this fraction of its size: one hour for a hardware clock on Beijing time.
const HOLD_DIVISOR: u64 = 8;
const HOLD_MAX_MS: u64 = 86_400_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Reading {
    /// The time without a leap that is still in doubt.
    trusted_ms: i64,
    /// How long the node has run with that leap.
    doubted_ms: u64,
}

impl Reading {
    fn of(wall_ms: i64) -> Self {
        Self { trusted_ms: wall_ms, doubted_ms: 0 }
    }

    /// The reading after the node has run for `passed_ms`, when the wall clock shows `wall_ms`.
    fn after(self, passed_ms: u64, wall_ms: i64) -> Self {
        let trusted_ms = self.trusted_ms.saturating_add_unsigned(passed_ms);
        let leap_ms = wall_ms.abs_diff(trusted_ms);
        let hold_ms = (leap_ms / HOLD_DIVISOR).min(HOLD_MAX_MS);
        if leap_ms < LEAP_MIN_MS || self.doubted_ms >= hold_ms {
            return Self::of(wall_ms);
        }
        // The time before a leap was first seen does not count.
        let doubted_ms = match self.doubted_ms {
            0 => 1,
            doubted_ms => doubted_ms.saturating_add(passed_ms),
        };
        Self { trusted_ms, doubted_ms }
    }
}

pub(super) struct RetentionClock {
    file: PathBuf,
    /// The last reading, and when it was taken.
    last: std::sync::Mutex<(Reading, Instant)>,
}

impl RetentionClock {
    /// Continues from the time in `file`. Without one, it trusts the wall clock.
    pub(super) fn open(file: PathBuf) -> Arc<Self> {
        let saved = durable_file::read(&file, FILE_KIND, FILE_VERSION).unwrap_or_else(|error| {
            tracing::warn!(kind = %error.kind(), "failed to read the time of the last run; trusting the clock");
            None
        });
        let reading = saved.unwrap_or_else(|| Reading::of(now_ms()));
        let last = std::sync::Mutex::new((reading, Instant::now()));
        Arc::new(Self { file, last })
    }

    /// Returns the reading and the wall clock's time.
    fn read(&self) -> (Reading, i64) {
        let mut last = self.last.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        let (before, at) = *last;
        let (passed_ms, wall_ms) = (at.elapsed().as_millis() as u64, now_ms());
        let reading = before.after(passed_ms, wall_ms);
        *last = (reading, at + Duration::from_millis(passed_ms));
        if before.doubted_ms == 0 && reading.doubted_ms > 0 && wall_ms > reading.trusted_ms {
            tracing::warn!(
                ahead_s = wall_ms.saturating_sub(reading.trusted_ms) / 1000,
                "the clock has leapt forward, or the node was stopped for long; purges and expiry are delayed in case the clock is wrong"
            );
        }
        (reading, wall_ms)
    }

    /// Saves the time until `stop` is set.
    pub(super) fn run(self: Arc<Self>, stop: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let pass = || async {
                let (file, (reading, _)) = (self.file.clone(), self.read());
                let save = move || durable_file::write(&file, FILE_KIND, FILE_VERSION, &reading);
                let error = tokio::task::spawn_blocking(save).await.ok()?.err()?;
                Some(format!("failed to save the time for the next start: {error}"))
            };
            let passes = every(SAVE_INTERVAL, stop).first_after(Duration::ZERO);
            passes.run(pass).await;
        })
    }
}

impl Clock for RetentionClock {
    fn now_unix_ms(&self) -> i64 {
        let (reading, wall_ms) = self.read();
        reading.trusted_ms.min(wall_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE_MS: i64 = 60_000;
    const DAY_MINUTES: i64 = 1440;

    /// The minutes until a leap of `leap` minutes is accepted.
    fn hold_of(leap: i64) -> Option<i64> {
        let mut reading = Reading::of(0).after(0, leap * MINUTE_MS);
        (0..2 * DAY_MINUTES).find(|minute| {
            let is_accepted = reading.trusted_ms == (leap + minute) * MINUTE_MS;
            assert!(is_accepted || reading.trusted_ms == minute * MINUTE_MS);
            reading = reading.after(60_000, (leap + minute + 1) * MINUTE_MS);
            is_accepted
        })
    }

    #[test]
    fn a_leap_must_last_an_eighth_of_its_size_and_at_most_a_day() {
        assert_eq!([14, 480, -480, 30 * DAY_MINUTES].map(hold_of), [0, 61, 61, DAY_MINUTES + 1].map(Some));
    }

    #[test]
    fn a_corrected_clock_ends_the_hold() {
        let ahead = Reading::of(0).after(0, 30 * DAY_MINUTES * MINUTE_MS);
        assert_eq!(ahead.after(15_000, 20_000), Reading::of(20_000));
    }
}
