//! Finds the version that harms a shared worker when the worker cannot name it, as after a crash.
//!
//! The suspects are divided between two workers. When one of those fails, its suspects are divided again and all others return to
//! their family's worker, so the search never takes more than two further workers.

use std::collections::HashMap;
use std::time::{Duration, Instant};

/// Suspects that have caused no failure for this long return to their family's worker.
const SUSPECTED_FOR: Duration = Duration::from_secs(3600);

#[derive(Debug)]
pub(super) struct Suspects {
    /// By version id.
    lanes: HashMap<String, u64>,
    since: Instant,
}

impl Suspects {
    pub(super) fn divide(ids: impl Iterator<Item = String>, lanes: [u64; 2], now: Instant) -> Self {
        Self { lanes: ids.zip(lanes.into_iter().cycle()).collect(), since: now }
    }

    pub(super) fn lane_of(&self, version_id: &str) -> Option<u64> {
        self.lanes.get(version_id).copied()
    }

    pub(super) fn has_lane(&self, number: u64) -> bool {
        self.lanes.values().any(|lane| *lane == number)
    }

    pub(super) fn are_old(&self, now: Instant) -> bool {
        now.saturating_duration_since(self.since) >= SUSPECTED_FOR
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_of_a_hundred_versions_is_found_within_seven_failures() {
        let now = Instant::now();
        for culprit in (0..100).map(|number| number.to_string()) {
            let mut ids: Vec<String> = (0..100).map(|number| number.to_string()).collect();
            for _ in 0..7 {
                let suspects = Suspects::divide(ids.clone().into_iter(), [1, 2], now);
                assert!(!suspects.are_old(now) && suspects.are_old(now + SUSPECTED_FOR));
                ids.retain(|id| suspects.lane_of(id) == suspects.lane_of(&culprit));
            }
            assert_eq!(ids, [culprit]);
        }
    }
}
