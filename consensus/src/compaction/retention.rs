//! How many bytes of its log a group keeps: a pure function of the log's sizes, the followers and the load.

use std::time::Duration;

use crate::log_engine::Sizes;
use crate::status::GroupStatus;

/// A follower that needs a snapshot and has been silent this long is not receiving one.
const SILENCE: Duration = Duration::from_secs(10);

/// Limits in bytes for one group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Retention {
    /// The end of the log that every replica keeps, for followers that it may have to lead.
    keep: u64,
    /// What must be freed for a snapshot to be worth its cost.
    pub(super) step: u64,
    /// The most that a leader keeps for a follower that lacks it.
    lag: u64,
}

impl Retention {
    /// While the group is being written to.
    pub(super) const BUSY: Self = Self { keep: 16 << 20, step: 128 << 20, lag: u64::MAX };
    /// Once it is not. Small, because it counts for each group of the node.
    pub(super) const IDLE: Self = Self { keep: 4 << 20, step: 4 << 20, lag: u64::MAX };
    /// While the disk is short of space. Followers are then likely to be short too, and to refuse a snapshot.
    pub(super) const SHORT: Self = Self { keep: 4 << 20, step: 1 << 20, lag: 64 << 20 };

    /// The same, with no limit above `bytes`.
    pub(super) fn at_most(self, bytes: u64) -> Self {
        Self { keep: self.keep.min(bytes), step: self.step.min(bytes), lag: self.lag.min(bytes) }
    }

    /// The index up to which the log is due to be purged.
    pub(super) fn cut(self, status: &GroupStatus, sizes: &Sizes) -> Option<u64> {
        let mut cut = sizes.cut_keeping(self.keep)?.min(status.applied?);
        let total = sizes.total();
        for follower in status.followers.values() {
            let is_heard = follower.silent_for.is_some_and(|time| time < SILENCE);
            let is_in_log = follower.matched.is_some() && follower.matched >= status.purged;
            // One that is receiving a snapshot will need all entries after it.
            let matched = follower.matched.unwrap_or(0);
            if (is_in_log || is_heard) && total - sizes.up_to(matched) <= self.lag {
                cut = cut.min(matched);
            }
        }
        (sizes.up_to(cut) >= self.step.max(1)).then_some(cut)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compaction::tests::status;
    use crate::status::FollowerStatus;

    /// The cut of a log of `entries` of 1 MiB, numbered from 1.
    fn cut(retention: Retention, entries: u64, follower: Option<u64>) -> Option<u64> {
        let mut sizes = Sizes::default();
        (1..=entries).for_each(|index| sizes.push(index, 1 << 20));
        let mut status = status(entries, entries, None);
        if let Some(matched) = follower {
            let follower = FollowerStatus { matched: Some(matched), lag: entries - matched, silent_for: Some(SILENCE) };
            status.followers.insert(2, follower);
        }
        retention.at_most(512 << 20).cut(&status, &sizes)
    }

    #[test]
    fn a_few_large_entries_are_cut_by_their_bytes() {
        assert_eq!(cut(Retention::BUSY, 143, None), None);
        assert_eq!(cut(Retention::BUSY, 144, None), Some(128));
        assert_eq!(cut(Retention::IDLE, 7, None), None);
        assert_eq!(cut(Retention::IDLE, 72, None), Some(68));
        assert_eq!(cut(Retention::SHORT, 5, None), Some(1));
    }

    #[test]
    fn what_a_follower_lacks_is_kept_within_a_limit() {
        assert_eq!(cut(Retention::IDLE, 100, Some(2)), None);
        assert_eq!(cut(Retention::IDLE, 100, Some(20)), Some(20));
        assert_eq!(cut(Retention::IDLE, 600, Some(20)), Some(596));
        assert_eq!(cut(Retention::SHORT, 100, Some(50)), Some(50));
        assert_eq!(cut(Retention::SHORT, 100, Some(20)), Some(96));
    }
}
