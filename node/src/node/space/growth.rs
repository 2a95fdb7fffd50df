//! The growth of a disk, from one sample of its used space for each hour that the node has run.
//!
//! Samples carry no time, so a wrong clock cannot distort them.

use serde::{Deserialize, Serialize};

const SAMPLES_PER_DAY: usize = 24;
/// A week.
const SAMPLES_MAX: usize = 7 * SAMPLES_PER_DAY + 1;

/// Used bytes, oldest first.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Growth(Vec<u64>);

impl Growth {
    pub(super) fn add(&mut self, used_bytes: u64) {
        self.0.push(used_bytes);
        self.0.drain(..self.0.len().saturating_sub(SAMPLES_MAX));
    }

    /// The median change over 24 hours, which neither the daily cycle nor a single import or purge in the week affects.
    pub(super) fn bytes_per_day(&self) -> Option<i64> {
        let days = self.0.windows(SAMPLES_PER_DAY + 1);
        let mut changes: Vec<i64> = days.map(|day| day[SAMPLES_PER_DAY].wrapping_sub(day[0]) as i64).collect();
        changes.sort_unstable();
        changes.get(changes.len() / 2).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn growth(hours: u64, used: impl Fn(u64) -> u64) -> Growth {
        let mut growth = Growth::default();
        (0..=hours).for_each(|hour| growth.add(used(hour)));
        growth
    }

    #[test]
    fn growth_is_unknown_for_a_day_and_ignores_single_events() {
        assert_eq!(growth(23, |hour| hour).bytes_per_day(), None);
        assert_eq!(growth(24, |hour| 10 * hour).bytes_per_day(), Some(240));
        assert_eq!(growth(24, |hour| 100 - hour).bytes_per_day(), Some(-24));
        let imported = |hour: u64| 10 * hour + if hour > 900 { 1 << 30 } else { 0 };
        let long = growth(1000, imported);
        assert_eq!(long.bytes_per_day(), Some(240));
        assert_eq!(long.0.len(), SAMPLES_MAX);
    }
}
