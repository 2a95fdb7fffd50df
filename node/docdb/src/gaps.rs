//! Remembers the key ranges in which scans have found only tombstones, so that later scans leave them out.
//!
//! A compaction removes tombstones, but is too costly to follow a job queue, which reads behind its own deletions all day.
//!
//! A store numbers its writes, and a view notes the number of the last finished one before it takes its snapshot. A write cuts its keys
//! out of all gaps before RocksDB has them. A range that a scan has found empty is therefore only watched at first, because a write
//! may have filled it during the scan. It is known to be empty once a view that is not older than the watch finds it so.

use std::ops::Bound;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

use parking_lot::Mutex;

use crate::kv::{Direction, Family, KeyRange, WriteBatch};

/// Stepping over this many tombstones costs about as much as opening another iterator behind them.
pub(crate) const TOMBSTONES_MIN: u64 = 64;
/// Each scan and each write looks at all gaps. Beyond this, the oldest is forgotten.
const GAPS_MAX: usize = 128;
/// Gaps are joined only after this many writes, because older views cannot use the result.
const WRITES_BEFORE_JOIN: u64 = 16;

struct Gap {
    family: Family,
    range: KeyRange,
    /// No write after this one has put a key into the range.
    since: u64,
    /// Whether the range was empty after that write. Otherwise it is only watched.
    is_known: bool,
    /// The direction of the scan that has found it.
    direction: Direction,
    /// An estimate of its tombstones.
    tombstones: u64,
}

impl Gap {
    fn overlaps(&self, family: Family, range: &KeyRange) -> bool {
        self.family == family && self.range.start < range.end && range.start < self.range.end
    }

    /// Ends the gap before the keys that `batch` puts into it, and returns the part behind them.
    fn cut(&mut self, batch: &WriteBatch) -> Option<Self> {
        let bounds = (Bound::Included(self.range.start.as_slice()), Bound::Excluded(self.range.end.as_slice()));
        let changes = batch.family(self.family).range::<[u8], _>(bounds);
        let mut keys = changes.filter(|(_, value)| value.is_some()).map(|(key, _)| key);
        let first = keys.next()?;
        let last = keys.next_back().unwrap_or(first);
        let below = KeyRange { start: self.range.start.clone(), end: first.clone() };
        let above = KeyRange { start: successor(last), end: self.range.end.clone() };
        let (near, far) = match self.direction {
            Direction::Forward => (below, above),
            Direction::Backward => (above, below),
        };
        self.range = near;
        // Each new job of a queue cuts the far part again. Halving its estimate ends that after a few parts.
        Some(Self { range: far, tombstones: self.tombstones / 2, ..*self })
    }
}

#[derive(Default)]
struct State {
    /// The number of the last write that has begun.
    begun: u64,
    /// In the order of their families and starts. None is empty, but they may overlap.
    gaps: Vec<Gap>,
}

impl State {
    fn tidy(&mut self) {
        self.gaps.retain(|gap| !gap.range.is_empty() && gap.tombstones >= TOMBSTONES_MIN);
        if self.gaps.len() > GAPS_MAX {
            self.gaps.sort_by_key(|gap| std::cmp::Reverse(gap.since));
            self.gaps.truncate(GAPS_MAX);
        }
        self.gaps.sort_by(|a, b| (a.family as usize, &a.range.start).cmp(&(b.family as usize, &b.range.start)));
        let begun = self.begun;
        let may_join = |gap: &Gap| gap.is_known && gap.since + WRITES_BEFORE_JOIN <= begun;
        self.gaps.dedup_by(|next, gap| {
            let touch = gap.family == next.family && next.range.start <= gap.range.end;
            let joins = touch && may_join(gap) && may_join(next);
            if joins {
                if next.range.end > gap.range.end {
                    gap.range.end = std::mem::take(&mut next.range.end);
                }
                gap.since = gap.since.max(next.since);
                gap.tombstones = gap.tombstones.max(next.tombstones);
            }
            joins
        });
    }
}

/// The gaps of one database.
#[derive(Default)]
pub(crate) struct Gaps {
    state: Mutex<State>,
    finished: AtomicU64,
}

impl Gaps {
    /// Runs `write`, which stores `batch`. Writes must not overlap.
    pub(crate) fn write<T>(&self, batch: &WriteBatch, write: impl FnOnce() -> T) -> T {
        let mut state = self.state.lock();
        state.begun += 1;
        let number = state.begun;
        let parts: Vec<Gap> = state.gaps.iter_mut().filter_map(|gap| gap.cut(batch)).collect();
        if !parts.is_empty() || number.is_multiple_of(WRITES_BEFORE_JOIN) {
            state.gaps.extend(parts);
            state.tidy();
        }
        drop(state);
        let outcome = write();
        self.finished.store(number, SeqCst);
        outcome
    }

    /// The gaps for a view. Call this before taking its snapshot.
    pub(crate) fn view(&self) -> GapsView<'_> {
        GapsView { gaps: self, finished: self.finished.load(SeqCst) }
    }

    #[cfg(test)]
    pub(crate) fn forget(&self) {
        self.state.lock().gaps.clear();
    }
}

/// The gaps as one view may use them.
#[derive(Clone, Copy)]
pub(crate) struct GapsView<'a> {
    gaps: &'a Gaps,
    /// The view has at least the writes up to this one.
    finished: u64,
}

impl GapsView<'_> {
    /// The parts of `range` that may have entries. The one that a scan in `direction` reads first is the last.
    pub(crate) fn parts(self, family: Family, range: &KeyRange, direction: Direction) -> Vec<KeyRange> {
        let (mut parts, mut rest) = (Vec::new(), range.clone());
        for gap in &self.gaps.state.lock().gaps {
            if gap.is_known && gap.since <= self.finished && gap.overlaps(family, &rest) {
                let start = std::mem::replace(&mut rest.start, gap.range.end.clone());
                parts.push(KeyRange { start, end: gap.range.start.clone() });
            }
        }
        parts.push(rest);
        parts.retain(|part| !part.is_empty());
        if direction == Direction::Forward {
            parts.reverse();
        }
        parts
    }

    /// Notes that the view has no entry in `range`, and that a scan has stepped over `tombstones` there.
    pub(crate) fn found_empty(self, family: Family, range: &KeyRange, direction: Direction, tombstones: u64) {
        let mut state = self.gaps.state.lock();
        let (since, mut is_watched) = (state.begun, false);
        for gap in state.gaps.iter_mut().filter(|gap| !gap.is_known && gap.overlaps(family, range)) {
            is_watched = true;
            if gap.since <= self.finished {
                let start = range.start.as_slice().max(gap.range.start.as_slice()).to_vec();
                let end = range.end.as_slice().min(gap.range.end.as_slice()).to_vec();
                (gap.range, gap.since, gap.is_known) = (KeyRange { start, end }, since, true);
            }
        }
        if !is_watched {
            let is_known = since == self.finished;
            state.gaps.push(Gap { family, range: range.clone(), since, is_known, direction, tombstones });
        }
        state.tidy();
    }
}

/// The first key after `key`.
pub(crate) fn successor(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::kv::{Store, View};
    use crate::reclaim::tombstones_skipped;
    use crate::rocks::RocksStore;
    use crate::rocks_options::RocksShared;

    fn open(dir: &tempfile::TempDir) -> RocksStore {
        RocksStore::open(dir.path(), RocksShared::new(8 << 20, 64 << 20)).unwrap()
    }

    fn keys(start: u64, end: u64) -> KeyRange {
        KeyRange { start: start.to_be_bytes().to_vec(), end: end.to_be_bytes().to_vec() }
    }

    fn write(store: &RocksStore, numbers: impl IntoIterator<Item = u64>, stays: bool) {
        let mut batch = WriteBatch::default();
        for number in numbers {
            batch.changes[Family::Index as usize].insert(number.to_be_bytes().to_vec(), stays.then(Vec::new));
        }
        store.write(&batch).unwrap();
    }

    fn number_of(key: &[u8]) -> u64 {
        u64::from_be_bytes(key.try_into().unwrap())
    }

    fn read(view: &dyn View, range: &KeyRange, direction: Direction, limit: usize) -> Vec<u64> {
        let (mut cursor, mut found) = (view.scan(Family::Index, range, direction), Vec::new());
        while found.len() < limit && cursor.advance().unwrap() {
            found.push(number_of(cursor.key()));
        }
        found
    }

    #[test]
    fn a_queue_does_not_pay_again_for_its_tombstones() {
        const END: u64 = 10_000;
        for direction in [Direction::Forward, Direction::Backward] {
            let dir = tempfile::tempdir().unwrap();
            let store = open(&dir);
            let job = |place: u64| if direction == Direction::Forward { place } else { END - 1 - place };
            // The first job is stuck, so the tombstones are in the middle of each scan.
            write(&store, (0..6000).map(job), true);
            write(&store, (1..5000).map(job), false);
            let before = tombstones_skipped();
            for round in 0..200 {
                let next = 5000 + 2 * round;
                let viewed = store.with_view(&mut |view| {
                    // Every scan overlaps a write.
                    write(&store, [job(6000 + round)], true);
                    assert_eq!(read(view, &keys(0, END), direction, 3), [0, next, next + 1].map(job));
                });
                viewed.unwrap();
                write(&store, [next, next + 1].map(job), false);
            }
            let steps = tombstones_skipped() - before;
            assert!(steps < 2 * 5000 + 200 * TOMBSTONES_MIN, "{direction:?}: {steps}");
        }
    }

    #[test]
    fn old_and_new_views_read_the_same_with_gaps() {
        const END: u64 = 1000;
        let dir = tempfile::tempdir().unwrap();
        let (store, mut live, mut seed) = (open(&dir), BTreeSet::new(), 1_u64);
        let mut random = |below: u64| {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (seed >> 33) % below
        };
        let check = |view: &dyn View, live: &BTreeSet<u64>, [start, middle, end]: [u64; 3]| {
            let mut expected: Vec<u64> = live.range(start..end).copied().collect();
            for (direction, target) in
                [(Direction::Forward, keys(middle, end)), (Direction::Backward, keys(start, middle))]
            {
                assert_eq!(read(view, &keys(start, end), direction, usize::MAX), expected);
                let mut cursor = view.scan(Family::Index, &keys(start, end), direction);
                if cursor.advance().unwrap() && target.is_ahead_of(cursor.key(), direction) {
                    let found = cursor.skip_to(&target, direction).unwrap().then(|| number_of(cursor.key()));
                    assert_eq!(found, expected.iter().copied().find(|one| target.contains(&one.to_be_bytes())));
                }
                expected.reverse();
            }
        };
        for _ in 0..200 {
            let (from, added, earlier) = (random(END), [random(END), random(END)], live.clone());
            let mut bounds = [random(END), random(END), random(END)];
            bounds.sort_unstable();
            let viewed = store.with_view(&mut |old| {
                write(&store, from..from + 150, false);
                live.retain(|one| !(from..from + 150).contains(one));
                store.with_view(&mut |new| check(new, &live, [0, bounds[1], END])).unwrap();
                check(old, &earlier, bounds);
                write(&store, added, true);
                live.extend(added);
                check(old, &earlier, [0, bounds[1], END]);
                store.with_view(&mut |new| check(new, &live, bounds)).unwrap();
            });
            viewed.unwrap();
        }
    }
}
