//! Cursors over several key ranges: one after the other, merged, or skipping duplicates.

use std::cmp::Ordering;
use std::collections::BinaryHeap;

use crate::catalog::Index;
use crate::error::Result;
use crate::index_entries;
use crate::kv::{Cursor, Direction, Family, KeyRange, StorageError, StorageResult, View, after_prefix};

/// Up to this many ranges get a cursor each, which never reads the deleted keys between them. With more, creating the
/// cursors costs more than the scan.
const SEPARATE_CURSORS_MAX: usize = 8;

/// The entries of ascending, disjoint ranges.
pub(crate) fn ranges<'a>(
    view: &'a dyn View,
    family: Family,
    ranges: &[KeyRange],
    direction: Direction,
) -> Box<dyn Cursor + 'a> {
    match ranges {
        [only] => view.scan(family, only, direction),
        [first, .., last] if ranges.len() > SEPARATE_CURSORS_MAX => {
            let (start, end) = (first.start.clone(), last.end.clone());
            Box::new(Skipping {
                all: view.scan(family, &KeyRange { start, end }, direction),
                remaining: next_last(ranges, direction),
                direction,
            })
        }
        _ => Box::new(Chained::new(view, family, ranges, direction)),
    }
}

/// Ascending ranges, ordered so that a cursor in `direction` pops them off the end.
fn next_last(ranges: &[KeyRange], direction: Direction) -> Vec<KeyRange> {
    let mut ranges = ranges.to_vec();
    if direction == Direction::Forward {
        ranges.reverse();
    }
    ranges
}

/// One cursor over all ranges that skips the gaps between them.
struct Skipping<'a> {
    all: Box<dyn Cursor + 'a>,
    /// The current range is the last.
    remaining: Vec<KeyRange>,
    direction: Direction,
}

impl Cursor for Skipping<'_> {
    fn advance(&mut self) -> StorageResult<bool> {
        let mut has_entry = self.all.advance()?;
        while has_entry && let Some(range) = self.remaining.last() {
            if range.contains(self.all.key()) {
                return Ok(true);
            }
            if range.is_ahead_of(self.all.key(), self.direction) {
                has_entry = self.all.skip_to(range, self.direction)?;
            } else {
                self.remaining.pop();
            }
        }
        Ok(false)
    }

    fn key(&self) -> &[u8] {
        self.all.key()
    }

    fn value(&self) -> &[u8] {
        self.all.value()
    }
}

struct Chained<'a> {
    view: &'a dyn View,
    family: Family,
    direction: Direction,
    /// The next range is the last.
    remaining: Vec<KeyRange>,
    current: Option<(KeyRange, Box<dyn Cursor + 'a>)>,
}

impl<'a> Chained<'a> {
    fn new(view: &'a dyn View, family: Family, ranges: &[KeyRange], direction: Direction) -> Self {
        Self { view, family, direction, remaining: next_last(ranges, direction), current: None }
    }
}

impl Cursor for Chained<'_> {
    fn advance(&mut self) -> StorageResult<bool> {
        loop {
            if let Some((_, cursor)) = &mut self.current
                && cursor.advance()?
            {
                return Ok(true);
            }
            let Some(range) = self.remaining.pop() else {
                return Ok(false);
            };
            let cursor = self.view.scan(self.family, &range, self.direction);
            self.current = Some((range, cursor));
        }
    }

    fn key(&self) -> &[u8] {
        self.current.as_ref().map_or(&[], |(_, cursor)| cursor.key())
    }

    fn value(&self) -> &[u8] {
        self.current.as_ref().map_or(&[], |(_, cursor)| cursor.value())
    }
}

/// The first entry for each distinct value of the first `fields` fields of an index.
pub(super) fn distinct<'a>(
    view: &'a dyn View,
    index: &'a Index,
    ranges: &[KeyRange],
    fields: usize,
) -> Box<dyn Cursor + 'a> {
    Box::new(Distinct {
        entries: Chained::new(view, Family::Index, ranges, Direction::Forward),
        index,
        fields,
        prefix: Vec::new(),
    })
}

struct Distinct<'a> {
    entries: Chained<'a>,
    index: &'a Index,
    fields: usize,
    /// The key prefix of the current entry; empty before the first.
    prefix: Vec<u8>,
}

impl Cursor for Distinct<'_> {
    fn advance(&mut self) -> StorageResult<bool> {
        while self.entries.advance()? {
            let key = self.entries.key();
            if self.prefix.is_empty() || !key.starts_with(&self.prefix) {
                let length = index_entries::prefix_length(self.index, key, self.fields)
                    .map_err(|error| StorageError::corrupt(error.message))?;
                self.prefix = key[..length].to_vec();
                return Ok(true);
            }
            // A step is cheaper than a seek, so the seek happens only once a value repeats.
            if let Some((range, _)) = self.entries.current.take() {
                let start = after_prefix(&self.prefix);
                let rest = KeyRange { start, ..range };
                self.entries.remaining.extend((!rest.is_empty()).then_some(rest));
            }
        }
        Ok(false)
    }

    fn key(&self) -> &[u8] {
        self.entries.key()
    }

    fn value(&self) -> &[u8] {
        self.entries.value()
    }
}

/// The entries of ranges that each fix the first `fields` fields of an index, in the order of the rest of their keys.
pub(super) fn merged<'a>(
    view: &'a dyn View,
    index: &Index,
    (ranges, fields): (&[KeyRange], usize),
    direction: Direction,
) -> Result<Box<dyn Cursor + 'a>> {
    let mut waiting = BinaryHeap::with_capacity(ranges.len());
    for range in ranges {
        let mut input = Input {
            prefix_length: index_entries::prefix_length(index, &range.start, fields)?,
            cursor: view.scan(Family::Index, range, direction),
            direction,
        };
        if input.cursor.advance()? {
            waiting.push(input);
        }
    }
    let current = None;
    Ok(Box::new(Merged { waiting, current }))
}

struct Merged<'a> {
    waiting: BinaryHeap<Input<'a>>,
    current: Option<Input<'a>>,
}

/// One range of a merge. The input whose entry comes next is the greatest.
struct Input<'a> {
    cursor: Box<dyn Cursor + 'a>,
    prefix_length: usize,
    direction: Direction,
}

impl Input<'_> {
    /// The value of an entry is the `_id` where the key does not end with it.
    fn position(&self) -> (Option<&[u8]>, &[u8]) {
        let rest = self.cursor.key().get(self.prefix_length..);
        (rest, self.cursor.value())
    }
}

impl Ord for Input<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        let ascending = self.position().cmp(&other.position());
        match self.direction {
            Direction::Forward => ascending.reverse(),
            Direction::Backward => ascending,
        }
    }
}

impl PartialOrd for Input<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Input<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Input<'_> {}

impl Cursor for Merged<'_> {
    fn advance(&mut self) -> StorageResult<bool> {
        if let Some(mut input) = self.current.take()
            && input.cursor.advance()?
        {
            self.waiting.push(input);
        }
        self.current = self.waiting.pop();
        Ok(self.current.is_some())
    }

    fn key(&self) -> &[u8] {
        self.current.as_ref().map_or(&[], |input| input.cursor.key())
    }

    fn value(&self) -> &[u8] {
        self.current.as_ref().map_or(&[], |input| input.cursor.value())
    }
}
