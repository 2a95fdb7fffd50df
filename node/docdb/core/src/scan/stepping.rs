//! Reaches documents with a cursor while their `_id`s ascend and lie close together.
//!
//! That is so for a common value of an index, if the `_id`s are sorted first or grow with time. A cursor then reads each block once,
//! and adds nothing to the document cache. It is closed when its steps cost more than the lookups that they replace.

use crate::error::Result;
use crate::keys::{self, CollectionId};
use crate::kv::{Cursor, Direction, Family, KeyRange, View};

/// A lookup costs about as much as stepping over one block.
const LOOKUP_BYTES: usize = 8 << 10;
/// What the step over a smaller document counts as.
const STEP_BYTES_MIN: usize = 512;
/// The longest gap that a new cursor crosses, and the longest that any does.
const CREDIT_BYTES_FIRST: usize = 4 * LOOKUP_BYTES;
const CREDIT_BYTES_MAX: usize = 16 * LOOKUP_BYTES;
/// The lookups before each attempt with a cursor. They cost many times as much as one that fails.
const LOOKUPS_BEFORE_CURSOR: u32 = 128;

/// The cursor of one scan, if it has one.
#[derive(Default)]
pub(super) struct Stepping<'a> {
    /// Is at a document.
    cursor: Option<Box<dyn Cursor + 'a>>,
    /// What the cursor may still step over.
    credit_bytes: usize,
    lookups: u32,
}

impl<'a> Stepping<'a> {
    /// Tries to move to the document with this encoded `_id`. False means that the caller must look it up, not that it is absent.
    pub(super) fn reach(&mut self, view: &'a dyn View, collection: CollectionId, id: &[u8]) -> Result<bool> {
        let mut cursor = match self.cursor.take() {
            Some(cursor) => cursor,
            None if self.lookups < LOOKUPS_BEFORE_CURSOR => {
                self.lookups += 1;
                return Ok(false);
            }
            None => {
                (self.lookups, self.credit_bytes) = (0, CREDIT_BYTES_FIRST);
                let rest = KeyRange { start: keys::document(collection, id), ..keys::documents(collection) };
                let mut cursor = view.scan(Family::Docs, &rest, Direction::Forward);
                if !cursor.advance()? {
                    return Ok(false);
                }
                cursor
            }
        };
        let mut order = keys::document_id(cursor.key()).cmp(id);
        while order.is_lt() {
            let credit = self.credit_bytes.checked_sub(cursor.value().len().max(STEP_BYTES_MIN));
            match credit {
                Some(credit) if cursor.advance()? => self.credit_bytes = credit,
                _ => return Ok(false),
            }
            order = keys::document_id(cursor.key()).cmp(id);
        }
        if order.is_eq() {
            self.credit_bytes = CREDIT_BYTES_MAX.min(self.credit_bytes + LOOKUP_BYTES);
        }
        self.cursor = Some(cursor);
        Ok(order.is_eq())
    }

    /// The document that [`Self::reach`] has reached.
    pub(super) fn document(&self) -> Option<&[u8]> {
        Some(self.cursor.as_ref()?.value())
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::super::prefetch::Prefetching;
    use super::super::source::Source;
    use super::*;
    use crate::kv::{StorageResult, Store as _, WriteBatch};
    use crate::memory::MemoryStore;
    use crate::stretches::StretchesView;

    const COLLECTION: CollectionId = CollectionId(7);
    const DOCUMENTS: u32 = 100_000;

    /// Has nothing cached, and counts the steps of its cursors.
    struct Cold<'a>(&'a dyn View, Cell<usize>);

    struct Counted<'a>(Box<dyn Cursor + 'a>, &'a Cell<usize>);

    impl View for Cold<'_> {
        fn get(&self, family: Family, key: &[u8]) -> StorageResult<Option<Vec<u8>>> {
            self.0.get(family, key)
        }

        fn scan<'a>(&'a self, family: Family, range: &KeyRange, direction: Direction) -> Box<dyn Cursor + 'a> {
            Box::new(Counted(self.0.scan(family, range, direction), &self.1))
        }

        fn stretches(&self) -> StretchesView<'_> {
            self.0.stretches()
        }
    }

    impl Cursor for Counted<'_> {
        fn advance(&mut self) -> StorageResult<bool> {
            self.1.update(|steps| steps + 1);
            self.0.advance()
        }

        fn key(&self) -> &[u8] {
            self.0.key()
        }

        fn value(&self) -> &[u8] {
            self.0.value()
        }
    }

    /// Each document is its own `_id`, and every thousandth is absent.
    fn store() -> MemoryStore {
        let (store, mut batch) = (MemoryStore::default(), WriteBatch::default());
        for id in (0..DOCUMENTS).filter(|id| id % 1000 != 500).map(u32::to_be_bytes) {
            batch.put(Family::Docs, keys::document(COLLECTION, &id), id.into());
        }
        store.write(&batch).unwrap();
        store
    }

    /// Returns the lookups that remain, and the steps.
    fn fetch(store: &MemoryStore, ids: impl Iterator<Item = u32>) -> (usize, usize) {
        let (ids, mut work) = (Vec::from_iter(ids.map(|id| id.to_be_bytes().to_vec())), (0, 0));
        let mut read = |view: &dyn View| {
            let view = Cold(view, Cell::new(0));
            let mut source = Prefetching::new(Source::Ids(ids.clone().into_iter(), Vec::new()));
            for id in &ids {
                assert!(source.advance().unwrap());
                source.prefetch(&view, COLLECTION, u64::MAX).unwrap();
                match source.document() {
                    Some(document) => assert_eq!(document, id.as_slice()),
                    None => work.0 += 1,
                }
            }
            work.1 = view.1.get();
        };
        store.with_view(&mut read).unwrap();
        work
    }

    #[test]
    fn close_documents_need_few_lookups_and_others_few_steps() {
        let store = store();
        let (lookups, steps) = fetch(&store, (0..DOCUMENTS + 100).step_by(10));
        assert!(lookups < 300 && steps <= DOCUMENTS as usize, "{lookups} lookups, {steps} steps");
        let (lookups, _) = fetch(&store, (0..5000).chain(90_000..95_000));
        assert!(lookups < 400, "{lookups} lookups around a gap");

        let sparse = fetch(&store, (0..DOCUMENTS).step_by(100));
        let descending = fetch(&store, (0..1000).rev());
        let scattered = fetch(&store, (0..1000).map(|n| n * 61_803 % DOCUMENTS));
        for (_, steps) in [sparse, descending, scattered] {
            assert!(steps < 1000, "{steps} steps for 1,000 documents");
        }
    }
}
