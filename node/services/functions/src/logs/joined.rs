//! Joins the records of each call into one while the log is read backwards.

use std::collections::HashMap;

use crate::record::LogRecord;

/// What all records of one call have in common: request, function, node, start and duration.
type Key = (String, String, i64, i64, i64);

/// A bounded number of calls, the latest first.
pub(super) struct Joined {
    calls: Vec<LogRecord>,
    places: HashMap<Key, usize>,
    limit: usize,
    /// When the earliest of them was answered. No record of theirs was written before that.
    earliest_ms: i64,
}

impl Joined {
    pub(super) fn new(limit: usize) -> Self {
        Self { calls: Vec::new(), places: HashMap::new(), limit, earliest_ms: i64::MAX }
    }

    /// Adds a record that was written before those added so far: to its call, or as a new call if it `is_wanted` and there is room.
    pub(super) fn add_earlier(&mut self, is_wanted: bool, mut record: LogRecord) {
        let key =
            (record.request_id.clone(), record.function.clone(), record.node, record.started_at_ms, record.took_us);
        let place = self.places.get(&key);
        if let Some(later) = place.and_then(|place| self.calls.get_mut(*place)) {
            record.lines.append(&mut later.lines);
            record.cut_bytes = record.cut_bytes.saturating_add(later.cut_bytes);
            if record.message.is_empty() {
                record.message = std::mem::take(&mut later.message);
            }
            *later = record;
        } else if is_wanted && self.calls.len() < self.limit {
            let answered_ms = record.started_at_ms.saturating_add(record.took_us / 1000);
            self.earliest_ms = self.earliest_ms.min(answered_ms);
            self.places.insert(key, self.calls.len());
            self.calls.push(record);
        }
    }

    /// Whether batches that were written at this time or before can add nothing.
    pub(super) fn is_complete_at(&self, written_ms: i64) -> bool {
        self.calls.len() >= self.limit && written_ms < self.earliest_ms
    }

    /// The calls, in the order in which they were written.
    pub(super) fn into_calls(mut self) -> Vec<LogRecord> {
        self.calls.reverse();
        self.calls
    }
}
