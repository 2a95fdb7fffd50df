//! Remembers the lowest and the highest `_id` in stretches of the indexes, so that a page in `_id` order reads few keys of a range.
//!
//! A store numbers its writes to indexes, and a view notes the number of the last finished one before it takes its snapshot. A write
//! removes each stretch in which it changes a key, before the change is visible. So a remembered stretch has not changed since it was
//! added, and it is the same in every view that is not older than that. A write may have overlapped the scan that added it. Its `_id`s
//! are then known only once such a view has read it again. Stretches are in memory only, and never change a result.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

use parking_lot::Mutex;

use crate::kv::{Family, KeyRange, WriteBatch};

/// Holds about five whole indexes of any size. Beyond this, the half that was used least recently is forgotten.
const BYTES_MAX: usize = 4 << 20;
/// What the map and the allocator need for a stretch.
const OVERHEAD_BYTES: usize = 224;

/// A range of index keys.
#[derive(Debug)]
pub(crate) struct Stretch {
    pub(crate) range: KeyRange,
    /// The lowest and the highest encoded `_id` of its entries, if it has any.
    pub(crate) ids: Option<[Vec<u8>; 2]>,
}

impl Stretch {
    fn bytes(&self) -> usize {
        let ids: usize = self.ids.iter().flatten().map(Vec::len).sum();
        self.range.start.len() + 2 * self.range.end.len() + ids + OVERHEAD_BYTES
    }
}

#[derive(Debug)]
struct Entry {
    stretch: Arc<Stretch>,
    /// No write after this one has changed a key in the range.
    since: u64,
    /// Whether the `_id`s are those after that write.
    is_known: bool,
    /// The number of the last lookup that has found it.
    used: u64,
}

#[derive(Debug, Default)]
struct State {
    /// The number of the last write that has begun.
    begun: u64,
    lookups: u64,
    /// Disjoint stretches, by their ends.
    entries: BTreeMap<Vec<u8>, Entry>,
    bytes: usize,
}

impl State {
    /// The entries that end after `key`, in order.
    fn after(&mut self, key: &[u8]) -> impl Iterator<Item = &mut Entry> {
        self.entries.range_mut::<[u8], _>((Bound::Excluded(key), Bound::Unbounded)).map(|(_, entry)| entry)
    }

    fn remove(&mut self, stretch: &Stretch) {
        self.entries.remove(&stretch.range.end);
        self.bytes -= stretch.bytes();
    }

    fn retain(&mut self, stays: impl Fn(&Entry) -> bool) {
        self.entries.retain(|_, entry| stays(entry));
        self.bytes = self.entries.values().map(|entry| entry.stretch.bytes()).sum();
    }

    fn insert(&mut self, stretch: Stretch, since: u64, is_known: bool) {
        self.bytes += stretch.bytes();
        let end = stretch.range.end.clone();
        self.entries.insert(end, Entry { stretch: stretch.into(), since, is_known, used: self.lookups });
        while self.bytes > BYTES_MAX {
            let mut uses: Vec<_> = self.entries.values().map(|entry| entry.used).collect();
            uses.sort_unstable();
            let median = uses[uses.len() / 2];
            self.retain(|entry| entry.used > median);
        }
    }
}

/// The stretches of one store.
#[derive(Debug, Default)]
pub struct Stretches {
    state: Mutex<State>,
    finished: AtomicU64,
}

impl Stretches {
    /// Runs `write`, which stores `batch`. Writes must not overlap.
    pub fn write<T>(&self, batch: &WriteBatch, write: impl FnOnce() -> T) -> T {
        let deleted = || batch.deleted_ranges.iter().filter(|(family, _)| *family == Family::Index);
        let changes = batch.family(Family::Index);
        if changes.is_empty() && deleted().next().is_none() {
            return write();
        }
        let mut state = self.state.lock();
        state.begun += 1;
        let number = state.begun;
        for (_, range) in deleted() {
            state.retain(|entry| entry.stretch.range.end <= range.start || range.end <= entry.stretch.range.start);
        }
        for key in changes.keys() {
            let next = state.after(key).next().filter(|entry| entry.stretch.range.start <= *key);
            if let Some(changed) = next.map(|entry| Arc::clone(&entry.stretch)) {
                state.remove(&changed);
            }
        }
        drop(state);
        let outcome = write();
        self.finished.store(number, SeqCst);
        outcome
    }

    /// The stretches for a view. Call this before taking its snapshot.
    pub fn view(&self) -> StretchesView<'_> {
        StretchesView { stretches: self, finished: self.finished.load(SeqCst) }
    }
}

/// The stretches as one view may use them.
#[derive(Clone, Copy)]
pub struct StretchesView<'a> {
    stretches: &'a Stretches,
    /// The view has at least the writes up to this one.
    finished: u64,
}

impl StretchesView<'_> {
    /// The stretches that overlap `range`, in order, each with whether its `_id`s are those of the view.
    pub(crate) fn overlapping(self, range: &KeyRange) -> Vec<(Arc<Stretch>, bool)> {
        let mut state = self.stretches.state.lock();
        state.lookups += 1;
        let (lookup, mut found) = (state.lookups, Vec::new());
        for entry in state.after(&range.start).take_while(|entry| entry.stretch.range.start < range.end) {
            entry.used = lookup;
            found.push((Arc::clone(&entry.stretch), entry.is_known && entry.since <= self.finished));
        }
        found
    }

    /// Notes a stretch that was read from the view. Its range must not be empty.
    pub(crate) fn remember(self, stretch: Stretch) {
        let (mut state, range) = (self.stretches.state.lock(), &stretch.range);
        let begun = state.begun;
        let Some(entry) = state.after(&range.start).next().filter(|entry| entry.stretch.range.start < range.end) else {
            return state.insert(stretch, begun, begun == self.finished);
        };
        let (earlier, since) = (Arc::clone(&entry.stretch), entry.since);
        let is_inside = earlier.range.start <= range.start && range.end <= earlier.range.end;
        if is_inside && !entry.is_known && since <= self.finished {
            state.remove(&earlier);
            state.insert(stretch, since, true);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(start: u32, end: u32) -> KeyRange {
        KeyRange { start: start.to_be_bytes().to_vec(), end: end.to_be_bytes().to_vec() }
    }

    fn stretch(start: u32, end: u32) -> Stretch {
        Stretch { range: keys(start, end), ids: None }
    }

    fn put(key: u32) -> WriteBatch {
        let mut batch = WriteBatch::default();
        batch.put(Family::Index, key.to_be_bytes().to_vec(), Vec::new());
        batch
    }

    fn known(view: StretchesView<'_>) -> Vec<bool> {
        view.overlapping(&keys(0, 100)).into_iter().map(|(_, is_known)| is_known).collect()
    }

    #[test]
    fn a_write_removes_the_stretches_that_it_changes_before_it_is_visible() {
        let stretches = Stretches::default();
        for start in [10, 20, 30, 40] {
            stretches.view().remember(stretch(start, start + 10));
        }
        stretches.write(&put(50), || assert_eq!(known(stretches.view()), [true; 4]));
        stretches.write(&put(10), || assert_eq!(known(stretches.view()), [true; 3]));
        let batch = WriteBatch { deleted_ranges: vec![(Family::Index, keys(29, 40))], ..WriteBatch::default() };
        stretches.write(&batch, || assert_eq!(known(stretches.view()), [true]));
    }

    #[test]
    fn a_stretch_is_known_only_from_and_to_views_that_have_all_its_writes() {
        let stretches = Stretches::default();
        let old = stretches.view();
        stretches.write(&put(15), || {
            stretches.view().remember(stretch(10, 20));
            stretches.view().remember(stretch(10, 20));
        });
        old.remember(stretch(10, 20));
        let new = stretches.view();
        // Only the old range is known to be unchanged.
        new.remember(stretch(10, 21));
        assert_eq!(known(new), [false]);
        stretches.write(&put(70), || new.remember(stretch(10, 20)));
        assert_eq!((known(old), known(new)), (vec![false], vec![true]));
    }

    #[test]
    fn memory_is_bounded_and_keeps_what_is_used() {
        let stretches = Stretches::default();
        let view = stretches.view();
        view.remember(stretch(0, 100));
        for start in 100..40_000 {
            view.remember(stretch(start, start + 1));
            assert_eq!(known(view), [true]);
        }
        assert!(stretches.state.lock().entries.len() <= BYTES_MAX / OVERHEAD_BYTES);
    }
}
