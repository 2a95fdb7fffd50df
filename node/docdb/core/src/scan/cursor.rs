//! Cursors over several key ranges: one after the other, merged, or skipping duplicates.

use std::cmp::Ordering;
use std::collections::BinaryHeap;

use super::ties;
use crate::catalog::Index;
use crate::error::Result;
use crate::index_entries;
use crate::kv::{Cursor, Direction, Family, KeyRange, StorageError, StorageResult, View, after_prefix};

/// Up to this many ranges get a cursor each, which never reads the deleted keys between them. With more, creating the
/// cursors costs more than the scan.
const SEPARATE_CURSORS_MAX: usize = 8;

/// A seek costs about as much as this many steps.
const STEPS_BEFORE_SEEK: usize = 8;

/// After this many seeks in a row, a cursor checks whether the groups have become small.
const SEEK_SERIES_MAX: usize = 64;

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

impl Skipping<'_> {
    /// Moves on until the current entry lies in a range.
    fn settle(&mut self, mut has_entry: bool) -> StorageResult<bool> {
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
}

impl Cursor for Skipping<'_> {
    fn advance(&mut self) -> StorageResult<bool> {
        let has_entry = self.all.advance()?;
        self.settle(has_entry)
    }

    fn skip_to(&mut self, range: &KeyRange, direction: Direction) -> StorageResult<bool> {
        let has_entry = self.all.skip_to(range, direction)?;
        self.settle(has_entry)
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
    current: Option<Box<dyn Cursor + 'a>>,
}

impl<'a> Chained<'a> {
    fn new(view: &'a dyn View, family: Family, ranges: &[KeyRange], direction: Direction) -> Self {
        Self { view, family, direction, remaining: next_last(ranges, direction), current: None }
    }
}

impl Cursor for Chained<'_> {
    fn advance(&mut self) -> StorageResult<bool> {
        loop {
            if let Some(cursor) = &mut self.current
                && cursor.advance()?
            {
                return Ok(true);
            }
            let Some(range) = self.remaining.pop() else {
                return Ok(false);
            };
            let cursor = self.view.scan(self.family, &range, self.direction);
            self.current = Some(cursor);
        }
    }

    fn skip_to(&mut self, range: &KeyRange, direction: Direction) -> StorageResult<bool> {
        loop {
            if let Some(cursor) = &mut self.current
                && cursor.skip_to(range, direction)?
            {
                return Ok(true);
            }
            let has_entry = self.advance()?;
            if !has_entry || !range.is_ahead_of(self.key(), direction) {
                return Ok(has_entry);
            }
        }
    }

    fn key(&self) -> &[u8] {
        self.current.as_ref().map_or(&[], |cursor| cursor.key())
    }

    fn value(&self) -> &[u8] {
        self.current.as_ref().map_or(&[], |cursor| cursor.value())
    }
}

/// Moves a cursor from group to group: by steps while groups are small, and by seeks while they are large.
#[derive(Default)]
pub(crate) struct Leaving {
    /// The length of the current series of seeks. It doubles each time that steps do not leave a group.
    series: usize,
    seeks_left: usize,
}

impl Leaving {
    /// Moves a cursor, which must be at an entry, on until its key does not begin with `prefix`. False at the end.
    pub(crate) fn leave(
        &mut self,
        entries: &mut dyn Cursor,
        prefix: &[u8],
        direction: Direction,
    ) -> StorageResult<bool> {
        let steps_max = if self.seeks_left == 0 { STEPS_BEFORE_SEEK } else { 0 };
        let mut steps = 0;
        while entries.key().starts_with(prefix) {
            if steps == steps_max {
                if self.seeks_left == 0 {
                    self.series = (2 * self.series).clamp(1, SEEK_SERIES_MAX);
                    self.seeks_left = self.series;
                } else {
                    self.seeks_left -= 1;
                }
                // A cursor looks only at the bound that it reaches first.
                let beyond = KeyRange { start: after_prefix(prefix), end: prefix.to_vec() };
                return entries.skip_to(&beyond, direction);
            }
            if !entries.advance()? {
                return Ok(false);
            }
            steps += 1;
        }
        *self = Self::default();
        Ok(true)
    }
}

/// [`index_entries::prefix_length`], with the error of a cursor.
pub(super) fn prefix_length(index: &Index, key: &[u8], fields: usize) -> StorageResult<usize> {
    index_entries::prefix_length(index, key, fields).map_err(|error| StorageError::corrupt(error.message))
}

/// The first entry for each distinct value of the first `fields` fields of an index.
pub(super) fn distinct<'a>(
    view: &'a dyn View,
    index: &'a Index,
    (within, fields): (&[KeyRange], usize),
    direction: Direction,
) -> Box<dyn Cursor + 'a> {
    let entries = ranges(view, Family::Index, within, direction);
    Box::new(Distinct { entries, index, fields, direction, prefix: Vec::new(), leaving: Leaving::default() })
}

struct Distinct<'a> {
    entries: Box<dyn Cursor + 'a>,
    index: &'a Index,
    fields: usize,
    direction: Direction,
    /// The key prefix of the current entry; empty if there is none.
    prefix: Vec<u8>,
    leaving: Leaving,
}

impl Cursor for Distinct<'_> {
    fn advance(&mut self) -> StorageResult<bool> {
        let has_entry = match self.prefix.is_empty() {
            true => self.entries.advance()?,
            false => self.leaving.leave(self.entries.as_mut(), &self.prefix, self.direction)?,
        };
        self.prefix.clear();
        if has_entry {
            let key = self.entries.key();
            key[..prefix_length(self.index, key, self.fields)?].clone_into(&mut self.prefix);
        }
        Ok(has_entry)
    }

    fn key(&self) -> &[u8] {
        self.entries.key()
    }

    fn value(&self) -> &[u8] {
        self.entries.value()
    }
}

/// The entries of ranges that each fix the first `fields` fields of an index, in the order of the rest of their keys.
/// With `turns_ties`, a backward cursor returns the entries of equal values in `_id` order.
pub(super) fn merged<'a>(
    view: &'a dyn View,
    index: &'a Index,
    (ranges, fields): (&[KeyRange], usize),
    direction: Direction,
    turns_ties: bool,
) -> Result<Box<dyn Cursor + 'a>> {
    let mut waiting = BinaryHeap::with_capacity(ranges.len());
    for range in ranges {
        let entries = view.scan(Family::Index, range, direction);
        let mut input = Input {
            prefix_length: index_entries::prefix_length(index, &range.start, fields)?,
            cursor: if turns_ties { ties::forward(view, index, entries) } else { entries },
            direction,
            turned: turns_ties.then_some((index, 0)),
        };
        if input.advance()? {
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
    /// If equal values come in `_id` order despite the direction: the index, and where the current key's values end.
    turned: Option<(&'a Index, usize)>,
}

impl Input<'_> {
    fn advance(&mut self) -> StorageResult<bool> {
        let has_entry = self.cursor.advance()?;
        if has_entry && let Some((index, end)) = &mut self.turned {
            *end = prefix_length(index, self.cursor.key(), index.spec.fields.len())?;
        }
        Ok(has_entry)
    }

    /// The value of an entry is the `_id` where the key does not end with it.
    fn position(&self) -> (Option<&[u8]>, &[u8]) {
        let rest = self.cursor.key().get(self.prefix_length..);
        (rest, self.cursor.value())
    }

    fn turned_values(&self) -> Option<&[u8]> {
        self.cursor.key().get(self.prefix_length..self.turned?.1)
    }
}

impl Ord for Input<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        let ascending = self.position().cmp(&other.position());
        let is_turned = self.turned_values().is_some_and(|values| Some(values) == other.turned_values());
        if self.direction == Direction::Forward || is_turned { ascending.reverse() } else { ascending }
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
            && input.advance()?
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Keys of a group's number and a position in it.
    struct Counting {
        keys: Vec<[u8; 2]>,
        at: usize,
        steps: usize,
        seeks: usize,
    }

    impl Cursor for Counting {
        fn advance(&mut self) -> StorageResult<bool> {
            (self.at, self.steps) = (self.at + 1, self.steps + 1);
            Ok(self.at < self.keys.len())
        }

        fn skip_to(&mut self, range: &KeyRange, direction: Direction) -> StorageResult<bool> {
            self.at = self.keys.partition_point(|key| range.is_ahead_of(key, direction));
            self.seeks += 1;
            Ok(self.at < self.keys.len())
        }

        fn key(&self) -> &[u8] {
            &self.keys[self.at]
        }

        fn value(&self) -> &[u8] {
            &[]
        }
    }

    #[test]
    fn large_groups_are_left_by_seeks_and_small_ones_by_steps() {
        // The number of large groups before the small ones, and the most steps and seeks.
        for (large, steps_max, seeks_max) in [(200, 80, 200), (0, 400, 0), (20, 400, 40)] {
            let group = |group: u8| (0..if group < large { 50 } else { 2 }).map(move |at| [group, at]);
            let mut cursor = Counting { keys: (0..200).flat_map(group).collect(), at: 0, steps: 0, seeks: 0 };
            let mut leaving = Leaving::default();
            for group in 0..200 {
                assert_eq!(cursor.key(), [group, 0]);
                assert_eq!(leaving.leave(&mut cursor, &[group], Direction::Forward).unwrap(), group < 199);
            }
            assert!(cursor.steps <= steps_max && cursor.seeks <= seeks_max, "{}, {}", cursor.steps, cursor.seeks);
        }
    }
}
