//! A cursor over a range of a RocksDB snapshot. It leaves out known gaps, and reports the tombstones that it steps over.
//! A long ascending one stops filling the block cache.

use rocksdb::{ColumnFamily, DBRawIterator, Snapshot};

use crate::gaps::{GapsView, TOMBSTONES_MIN, successor};
use crate::kv::{Cursor, Direction, Family, KeyRange, StorageResult};
use crate::reclaim::{Reclaimer, tombstones_skipped};
use crate::rocks::engine;
use crate::rocks_options::{scan_options, stream_options};

/// What the cursors of one view and family read from, and report to.
pub(crate) struct Source<'a> {
    pub(crate) snapshot: &'a Snapshot<'a>,
    pub(crate) family: Family,
    pub(crate) column: Option<&'a ColumnFamily>,
    pub(crate) gaps: GapsView<'a>,
    pub(crate) reclaimer: &'a Reclaimer,
}

pub(crate) struct RocksCursor<'a> {
    source: Source<'a>,
    range: KeyRange,
    direction: Direction,
    /// The parts of the range that have no iterator yet. The next is the last.
    parts: Vec<KeyRange>,
    /// Stands at the current entry, if there is one.
    rows: Option<DBRawIterator<'a>>,
    /// The end of the part that `rows` reads.
    part_end: Vec<u8>,
    /// The bytes that an ascending cursor may still pass before it streams. `None` once it does.
    cached_bytes_left: Option<usize>,
    /// Where the current move began: the lowest key that it can reach, or backwards the first one that it cannot.
    from: Vec<u8>,
    /// How many it has stepped over.
    tombstones: u64,
    /// How many it has stopped at.
    entries: u64,
}

impl<'a> RocksCursor<'a> {
    pub(crate) fn new(source: Source<'a>, range: &KeyRange, direction: Direction, cached_bytes_max: usize) -> Self {
        let parts = source.gaps.parts(source.family, range, direction);
        let from = match direction {
            Direction::Forward => range.start.clone(),
            Direction::Backward => range.end.clone(),
        };
        Self {
            source,
            range: range.clone(),
            direction,
            parts,
            rows: None,
            part_end: Vec::new(),
            cached_bytes_left: Some(cached_bytes_max),
            from,
            tombstones: 0,
            entries: 0,
        }
    }

    /// Continues a move through the further parts until it reaches an entry, and returns whether it has. `skipped` is the
    /// thread's count of tombstones before the move.
    fn settle(&mut self, skipped: u64) -> StorageResult<bool> {
        while !self.rows.as_ref().is_some_and(DBRawIterator::valid) {
            if let Some(rows) = self.rows.take()
                && let Err(error) = rows.status()
            {
                self.parts.clear();
                return Err(engine("scan a range")(error));
            }
            let Some((part, column)) = self.parts.pop().zip(self.source.column) else {
                break;
            };
            let options = if self.cached_bytes_left.is_some() { scan_options(&part) } else { stream_options(&part) };
            let mut rows = self.source.snapshot.raw_iterator_cf_opt(column, options);
            match self.direction {
                Direction::Forward => rows.seek_to_first(),
                Direction::Backward => rows.seek_to_last(),
            }
            (self.rows, self.part_end) = (Some(rows), part.end);
        }
        let tombstones = tombstones_skipped() - skipped;
        self.tombstones += tombstones;
        let reached = self.rows.as_ref().and_then(DBRawIterator::key);
        if tombstones >= TOMBSTONES_MIN {
            let (start, end) = match self.direction {
                Direction::Forward => (self.from.clone(), reached.unwrap_or(&self.range.end).to_vec()),
                Direction::Backward => (reached.map_or_else(|| self.range.start.clone(), successor), self.from.clone()),
            };
            self.source.gaps.found_empty(self.source.family, &KeyRange { start, end }, self.direction, tombstones);
        }
        self.entries += u64::from(reached.is_some());
        Ok(reached.is_some())
    }

    /// Leaves the rest of the current part to a new iterator, because the options of one cannot change.
    fn start_streaming(&mut self) {
        (self.rows, self.cached_bytes_left) = (None, None);
        let rest = KeyRange { start: self.from.clone(), end: std::mem::take(&mut self.part_end) };
        if !rest.is_empty() {
            self.parts.push(rest);
        }
    }
}

impl Drop for RocksCursor<'_> {
    fn drop(&mut self) {
        if self.tombstones == 0 {
            return;
        }
        let (start, end) = (self.range.start.as_slice(), self.range.end.as_slice());
        let reached = self.rows.as_ref().and_then(DBRawIterator::key);
        let walked = match self.direction {
            Direction::Forward => (start, reached.unwrap_or(end)),
            Direction::Backward => (reached.unwrap_or(start), end),
        };
        self.source.reclaimer.scanned(self.source.family, walked, self.tombstones, self.entries);
    }
}

impl Cursor for RocksCursor<'_> {
    fn advance(&mut self) -> StorageResult<bool> {
        let skipped = tombstones_skipped();
        if let Some(rows) = &mut self.rows {
            let (key, value) = rows.item().unwrap_or_default();
            let bytes = key.len() + value.len();
            self.from.clear();
            self.from.extend_from_slice(key);
            match self.direction {
                Direction::Forward => {
                    self.from.push(0);
                    match &mut self.cached_bytes_left {
                        Some(left) if *left < bytes => self.start_streaming(),
                        Some(left) => {
                            *left -= bytes;
                            rows.next();
                        }
                        None => rows.next(),
                    }
                }
                Direction::Backward => rows.prev(),
            }
        }
        self.settle(skipped)
    }

    fn skip_to(&mut self, range: &KeyRange, direction: Direction) -> StorageResult<bool> {
        let skipped = tombstones_skipped();
        let target = match direction {
            Direction::Forward => &range.start,
            Direction::Backward => &range.end,
        };
        if range.is_ahead_of(&self.from, direction) {
            self.from.clone_from(target);
        }
        self.parts.retain_mut(|part| {
            match direction {
                Direction::Forward if part.start < *target => part.start.clone_from(target),
                Direction::Backward if part.end > *target => part.end.clone_from(target),
                _ => {}
            }
            !part.is_empty()
        });
        match (&mut self.rows, direction) {
            (None, _) => {}
            (Some(rows), Direction::Forward) => rows.seek(target),
            (Some(rows), Direction::Backward) => {
                rows.seek_for_prev(target);
                if rows.key() == Some(target.as_slice()) {
                    rows.prev();
                }
            }
        }
        self.settle(skipped)
    }

    fn key(&self) -> &[u8] {
        self.rows.as_ref().and_then(DBRawIterator::key).unwrap_or_default()
    }

    fn value(&self) -> &[u8] {
        self.rows.as_ref().and_then(DBRawIterator::value).unwrap_or_default()
    }
}
