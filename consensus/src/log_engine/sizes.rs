//! How many bytes the parts of one group's log take, so that the log can be bounded in bytes.
//!
//! Entries are counted in runs, which keeps this small. A run that is partly truncated or purged counts as a whole.

use std::collections::VecDeque;

/// A run is closed at this size, which is therefore the precision of every answer.
const RUN_BYTES: u64 = 64 << 10;

#[derive(Debug, Clone, Copy)]
struct Run {
    first: u64,
    last: u64,
    bytes: u64,
}

/// The sizes of a log's entries, oldest first.
#[derive(Debug, Clone, Default)]
pub(crate) struct Sizes(VecDeque<Run>);

impl Sizes {
    /// Counts the entry that continues the log.
    pub(crate) fn push(&mut self, index: u64, bytes: u64) {
        match self.0.back_mut() {
            Some(run) if run.bytes + bytes <= RUN_BYTES => {
                run.last = index;
                run.bytes += bytes;
            }
            _ => self.0.push_back(Run { first: index, last: index, bytes }),
        }
    }

    /// Forgets the entries from `index` on.
    pub(crate) fn truncate_from(&mut self, index: u64) {
        while self.0.back().is_some_and(|run| run.first >= index) {
            self.0.pop_back();
        }
        if let Some(run) = self.0.back_mut() {
            run.last = run.last.min(index - 1);
        }
    }

    /// Forgets the entries up to `index`, inclusive.
    pub(crate) fn purge_to(&mut self, index: u64) {
        while self.0.front().is_some_and(|run| run.last <= index) {
            self.0.pop_front();
        }
    }

    /// Bytes of all entries.
    pub(crate) fn total(&self) -> u64 {
        self.0.iter().map(|run| run.bytes).sum()
    }

    /// Bytes that a purge up to `index` frees.
    pub(crate) fn up_to(&self, index: u64) -> u64 {
        let runs = self.0.iter().take_while(|run| run.last <= index);
        runs.map(|run| run.bytes).sum()
    }

    /// The index to purge up to, so that at most `bytes` remain; `None` if the log is no larger.
    pub(crate) fn cut_keeping(&self, bytes: u64) -> Option<u64> {
        let mut kept = 0;
        let cut = self.0.iter().rev().find(|run| {
            kept += run.bytes;
            kept > bytes
        });
        cut.map(|run| run.last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_follow_appends_truncations_and_purges() {
        let mut sizes = Sizes::default();
        for index in 0..10 {
            sizes.push(index, RUN_BYTES / 2);
        }
        assert_eq!(sizes.total(), 5 * RUN_BYTES);
        assert_eq!(sizes.up_to(4), 2 * RUN_BYTES);
        assert_eq!(sizes.cut_keeping(2 * RUN_BYTES), Some(5));
        assert_eq!(sizes.cut_keeping(5 * RUN_BYTES), None);
        sizes.truncate_from(7);
        assert_eq!(sizes.cut_keeping(0), Some(6));
        sizes.purge_to(3);
        assert_eq!(sizes.total(), 2 * RUN_BYTES);
        sizes.truncate_from(0);
        assert_eq!(sizes.total(), 0);
    }
}
