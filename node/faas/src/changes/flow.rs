//! Bounds how many changes a trigger takes in the long run.
//!
//! A function that writes to the collection that sets it off sets itself off again, for ever, and two functions can do so to each
//! other. That cannot be told from honest work, but it can be kept from taking all workers.

use std::time::Duration;

use tokio::time::Instant;
use yunbase_base::functions::limits::{CHANGES_BURST, CHANGES_PER_SECOND};

/// Pause between two warnings of one trigger.
const WARNING_PAUSE: Duration = Duration::from_secs(60);

/// A token bucket, kept as the time at which it would be full.
pub(super) struct Flow {
    full_at: Instant,
    warned_at: Option<Instant>,
}

impl Flow {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            full_at: now,
            warned_at: None,
        }
    }

    /// Takes a place for a change, and says how long it must wait.
    pub(super) fn take(&mut self, now: Instant) -> Duration {
        let each = Duration::from_secs(1) / CHANGES_PER_SECOND;
        self.full_at = self.full_at.max(now) + each;
        (self.full_at - now).saturating_sub(each * CHANGES_BURST)
    }

    /// Whether somebody should be told that the trigger is held back.
    pub(super) fn warns(&mut self, now: Instant) -> bool {
        let is_due = self
            .warned_at
            .is_none_or(|last| now >= last + WARNING_PAUSE);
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
        let mut flow = Flow::new(now);
        let waits: Vec<Duration> = (0..CHANGES_BURST + CHANGES_PER_SECOND)
            .map(|_| flow.take(now))
            .collect();
        assert!(
            waits[..CHANGES_BURST as usize]
                .iter()
                .all(Duration::is_zero)
        );
        assert_eq!(waits.last(), Some(&Duration::from_secs(1)));
        let later = now + Duration::from_secs(3600);
        assert_eq!(flow.take(later), Duration::ZERO);
    }
}
