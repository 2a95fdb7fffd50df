//! Tracks the changes that a trigger has read but not finished. This is a plain data structure, without clocks or tasks.
//!
//! Changes to one document are processed sequentially, and changes to different documents concurrently. The durable
//! position precedes the first unfinished change, so a consumer that resumes there redelivers some changes, under the
//! same request ids, and misses none.

use std::collections::{BTreeMap, HashMap, VecDeque};

use bytes::Bytes;
use yunbase_base::functions::limits::{CHANGES_OPEN_BYTES, CHANGES_OPEN_MAX};
use yunbase_docdb_core::Position;
use yunbase_docdb_core::change_log::Change;

/// A change to be delivered to a function.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PendingChange {
    pub(super) position: Position,
    /// The document key.
    pub(super) document: Vec<u8>,
    pub(super) event: Bytes,
    /// How many triggered calls in a row have led to it.
    pub(super) depth: u8,
}

impl PendingChange {
    pub(super) fn new(position: Position, change: &Change, event: Bytes, depth: u8) -> Self {
        let id = change.id().map(bson::RawBson::from);
        let document = id.map(|id| bson::rawdoc! { "": id }.into_bytes());
        Self { position, document: document.unwrap_or_default(), event, depth }
    }
}

/// Pending changes.
pub(super) struct Ledger {
    read: Position,
    /// Maps each pending change to the preceding read position.
    open: BTreeMap<Position, Position>,
    /// Per document, the changes queued behind the one in progress.
    waiting: HashMap<Vec<u8>, VecDeque<PendingChange>>,
    bytes: usize,
}

impl Ledger {
    /// A ledger with every change up to `position` finished.
    pub(super) fn at(position: Position) -> Self {
        Self { read: position, open: BTreeMap::new(), waiting: HashMap::new(), bytes: 0 }
    }

    /// How far the log was read.
    pub(super) fn read(&self) -> Position {
        self.read
    }

    /// Every change up to here has ended.
    pub(super) fn ended(&self) -> Position {
        self.open.values().next().copied().unwrap_or(self.read)
    }

    /// Whether more may be read.
    pub(super) fn has_room(&self) -> bool {
        self.open.len() < CHANGES_OPEN_MAX && self.bytes < CHANGES_OPEN_BYTES
    }

    /// Adds the next matching change. Returns it if it can be delivered now.
    pub(super) fn add(&mut self, pending: PendingChange) -> Option<PendingChange> {
        self.open.insert(pending.position, self.read);
        self.read = pending.position;
        self.bytes += pending.event.len();
        if let Some(waiting) = self.waiting.get_mut(&pending.document) {
            waiting.push_back(pending);
            return None;
        }
        self.waiting.insert(pending.document.clone(), VecDeque::new());
        Some(pending)
    }

    /// Advances the read position past changes that do not match.
    pub(super) fn pass(&mut self, position: Position) {
        self.read = self.read.max(position);
    }

    /// Finishes a change; returns the next one to deliver for its document.
    pub(super) fn end(&mut self, pending: &PendingChange) -> Option<PendingChange> {
        self.open.remove(&pending.position);
        self.bytes = self.bytes.saturating_sub(pending.event.len());
        let next = self.waiting.get_mut(&pending.document)?.pop_front();
        if next.is_none() {
            self.waiting.remove(&pending.document);
        }
        next
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pending(log_index: u64, document: u8) -> PendingChange {
        PendingChange { position: at(log_index), document: vec![document], event: Bytes::from_static(b"{}"), depth: 0 }
    }

    fn at(log_index: u64) -> Position {
        Position { log_index, op: 0 }
    }

    #[test]
    fn the_position_stays_before_the_first_change_that_has_not_ended() {
        let mut ledger = Ledger::at(at(5));
        let first = ledger.add(pending(10, 1)).unwrap();
        ledger.pass(at(12));
        let second = ledger.add(pending(20, 2)).unwrap();
        assert_eq!(ledger.add(pending(30, 1)), None);
        ledger.pass(at(40));
        assert_eq!((ledger.ended(), ledger.read()), (at(5), at(40)));
        assert_eq!(ledger.end(&second), None);
        assert_eq!(ledger.ended(), at(5));
        let third = ledger.end(&first).unwrap();
        assert_eq!((third.position, ledger.ended()), (at(30), at(20)));
        assert_eq!(ledger.end(&third), None);
        assert_eq!(ledger.ended(), at(40));
        // The document is free again.
        assert!(ledger.add(pending(50, 1)).is_some());
    }

    #[test]
    fn nothing_more_is_read_while_too_much_is_open() {
        let mut ledger = Ledger::at(at(0));
        let open: Vec<_> = (1..=CHANGES_OPEN_MAX as u64)
            .filter_map(|log_index| ledger.add(pending(log_index, log_index as u8)))
            .collect();
        assert!(!ledger.has_room());
        ledger.end(&open[0]);
        assert!(ledger.has_room());
        let event = Bytes::from(vec![b'x'; CHANGES_OPEN_BYTES]);
        let large = PendingChange { event, ..pending(9999, 3) };
        ledger.add(large);
        assert!(!ledger.has_room());
    }
}
