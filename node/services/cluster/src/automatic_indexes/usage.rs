//! Decides from this node's counters when the use of an index must be recorded, and when the index is no longer needed.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use yunbase_docdb_core::automatic::{Status, UNUSED_MS};

use super::{Key, key};

/// Each record is a write to the Raft log.
pub(super) const RECORD_INTERVAL: Duration = Duration::from_secs(86_400);
/// How long this node must itself have seen an index idle before it retires it. The recorded times may come from an old backup or a
/// wrong clock.
pub(super) const IDLE_MIN: Duration = Duration::from_secs(3_600);

struct Counter {
    uses: u64,
    idle_since: Instant,
    has_unrecorded_use: bool,
    recorded_at: Option<Instant>,
}

/// The use of the ready indexes on this node.
#[derive(Default)]
pub(super) struct Usage(HashMap<Key, Counter>);

impl Usage {
    /// Reads the counters of `indexes`, and forgets all others.
    pub(super) fn observe(&mut self, indexes: &[Status], now: Instant) {
        let mut earlier = std::mem::take(&mut self.0);
        for index in indexes.iter().filter(|index| index.is_ready) {
            let key = key(index);
            let mut counter = earlier.remove(&key).unwrap_or(Counter {
                uses: 0,
                idle_since: now,
                has_unrecorded_use: false,
                recorded_at: None,
            });
            // The count starts again when a replica is reopened.
            if index.uses != counter.uses && index.uses > 0 {
                (counter.idle_since, counter.has_unrecorded_use) = (now, true);
            }
            counter.uses = index.uses;
            self.0.insert(key, counter);
        }
    }

    /// Whether the index was used here, and no node has recorded a use for a day.
    pub(super) fn must_record(&self, index: &Status, now_ms: i64, now: Instant) -> bool {
        let is_old = |used_ms| Duration::from_millis(now_ms.abs_diff(used_ms)) >= RECORD_INTERVAL;
        // If this node's clock is wrong, every record looks old. The pause is short enough to prevent a retirement.
        let has_paused = |at| now.duration_since(at) >= IDLE_MIN / 2;
        index.used_ms.is_none_or(is_old)
            && self
                .0
                .get(&key(index))
                .is_some_and(|one| one.has_unrecorded_use && one.recorded_at.is_none_or(has_paused))
    }

    pub(super) fn recorded(&mut self, index: &Status, now: Instant) {
        if let Some(counter) = self.0.get_mut(&key(index)) {
            (counter.has_unrecorded_use, counter.recorded_at) = (false, Some(now));
        }
    }

    /// Whether no node has used the index for [`UNUSED_MS`].
    pub(super) fn has_expired(&self, index: &Status, retention_ms: i64, now: Instant) -> bool {
        let needed_ms = index.created_ms.max(index.used_ms.unwrap_or(i64::MIN));
        retention_ms.saturating_sub(needed_ms) >= UNUSED_MS && self.is_idle(index, now)
    }

    /// Whether no node has ever used the index, although each has had time to.
    pub(super) fn never_helped(&self, index: &Status, now: Instant) -> bool {
        index.used_ms.is_none() && self.is_idle(index, now)
    }

    fn is_idle(&self, index: &Status, now: Instant) -> bool {
        self.0.get(&key(index)).is_some_and(|counter| {
            let last = counter.recorded_at.map_or(counter.idle_since, |at| at.max(counter.idle_since));
            !counter.has_unrecorded_use && now.duration_since(last) >= IDLE_MIN
        })
    }
}
