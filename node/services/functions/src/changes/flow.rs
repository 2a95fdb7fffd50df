//! Limits the sustained rate at which a trigger processes changes.
//!
//! A function that writes to the collection that triggers it triggers itself indefinitely, and two functions can trigger
//! each other. Such a loop is indistinguishable from legitimate load, but the limit keeps it from occupying all workers.

use std::time::Duration;

use tokio::time::Instant;
use yunbase_base::functions::limits::{CHANGES_BURST, CHANGES_PER_SECOND};

/// Pause between two warnings of one trigger.
const WARNING_PAUSE: Duration = Duration::from_secs(60);

/// A token bucket, kept as the time at which it would be full.
pub(super) struct RateLimiter {
    full_at: Instant,
    warned_at: Option<Instant>,
}

impl RateLimiter {
    pub(super) fn new(now: Instant) -> Self {
        Self { full_at: now, warned_at: None }
    }

    /// Takes a token for a change; returns how long it must wait.
    pub(super) fn take(&mut self, now: Instant) -> Duration {
        let each = Duration::from_secs(1) / CHANGES_PER_SECOND;
        self.full_at = self.full_at.max(now) + each;
        (self.full_at - now).saturating_sub(each * CHANGES_BURST)
    }

    /// Whether to log a warning that the trigger is throttled.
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
    fn a_burst_passes_and_what_follows_is_spread_over_time() {
        let now = Instant::now();
        let mut flow = RateLimiter::new(now);
        let waits: Vec<Duration> = (0..CHANGES_BURST + CHANGES_PER_SECOND).map(|_| flow.take(now)).collect();
        assert!(waits[..CHANGES_BURST as usize].iter().all(Duration::is_zero));
        assert_eq!(waits.last(), Some(&Duration::from_secs(1)));
        let later = now + Duration::from_secs(3600);
        assert_eq!(flow.take(later), Duration::ZERO);
    }
}
