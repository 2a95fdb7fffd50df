//! Finds the first `_id`s among the entries of index ranges that are not in `_id` order.
//!
//! It reads the keys of which the store knows nothing, and summarizes them for later queries. Then it reads the known
//! [stretches](crate::stretches), the most promising first, until no other can hold one of the first `_id`s.

use std::sync::Arc;

use super::summary::{Part, Summary};
use super::{Gathering, Scan, cursor};
use crate::catalog::Index;
use crate::error::Result;
use crate::index_entries::entry_id;
use crate::kv::{Cursor, Direction, Family, KeyRange, View};
use crate::planner::Access;
use crate::query::{Query, exceeded};
use crate::stretches::Stretch;

/// Reading this many keys takes about as long as fetching the documents of a page.
const STRETCH_KEYS_MIN: u64 = 128;
/// A larger collection gets longer stretches, because a query looks at all those of its ranges.
const STRETCHES_PER_INDEX_MAX: u64 = 2048;

pub(crate) struct FirstIds<'a> {
    view: &'a dyn View,
    ids: Gathering,
    stretch_keys: u64,
    ranges: Vec<(&'a Index, KeyRange)>,
    /// For each branch of the plan, the parts of its ranges outside the known stretches.
    unknown: Vec<(&'a Index, Vec<Part>)>,
    /// Stretches with entries, and the positions of their ranges. The next is the last.
    known: Vec<(Arc<Stretch>, usize)>,
    current: Option<Reading<'a>>,
}

struct Reading<'a> {
    index: &'a Index,
    entries: Box<dyn Cursor + 'a>,
    summary: Summary<'a>,
}

impl<'a> FirstIds<'a> {
    /// `None` unless the scan gathers few `_id`s from indexes. Its collection has `documents` documents.
    pub(crate) fn new(scan: &Scan<'a>, query: &Query, documents: u64) -> Option<Self> {
        let ids = Gathering::new(&scan.plan, query, scan.budget);
        if !scan.plan.gathers || !ids.is_bounded() {
            return None;
        }
        let mut first = Self {
            view: scan.view,
            ids,
            stretch_keys: STRETCH_KEYS_MIN.max(documents / STRETCHES_PER_INDEX_MAX),
            ranges: Vec::new(),
            unknown: Vec::new(),
            known: Vec::new(),
            current: None,
        };
        let collection = scan.collection;
        for branch in scan.plan.access.branches() {
            let Access::Index { at, ranges } = branch else {
                return None;
            };
            let (index, mut parts) = (&collection.indexes[*at], Vec::new());
            for range in ranges.iter().filter(|range| !range.is_empty()) {
                first.divide(index, range, &mut parts);
            }
            first.unknown.push((index, parts));
        }
        let ids = &first.ids;
        first.known.sort_by(|(a, _), (b, _)| ids.order(ids.first_of(b), ids.first_of(a)));
        Some(first)
    }

    /// Adds the known stretches of a range to `self`, and the rest of it to `parts`.
    fn divide(&mut self, index: &'a Index, range: &KeyRange, parts: &mut Vec<Part>) {
        let stretches = self.view.stretches().overlapping(range);
        let mut from = &range.start;
        for (stretch, is_known) in &stretches {
            if *from < stretch.range.start {
                let between = KeyRange { start: from.clone(), end: stretch.range.start.clone() };
                parts.push(Part { range: between, is_enclosed: *from != range.start });
            }
            if !is_known {
                let shared = stretch.range.intersection(range);
                parts.push(Part { is_enclosed: shared == stretch.range, range: shared });
            } else if self.ids.first_of(stretch).is_some() {
                self.known.push((Arc::clone(stretch), self.ranges.len()));
            }
            from = &stretch.range.end;
        }
        if *from < range.end {
            parts.push(Part { range: KeyRange { start: from.clone(), end: range.end.clone() }, is_enclosed: false });
        }
        self.ranges.push((index, range.clone()));
    }

    /// Reads one more key. False if the first `_id`s have been found.
    pub(crate) fn advance(&mut self) -> Result<bool> {
        loop {
            if let Some(Reading { index, entries, summary }) = &mut self.current {
                if entries.advance()? {
                    let key = entries.key();
                    let id = entry_id(index, key, entries.value())?;
                    summary.add(key, id);
                    return match self.ids.offer(id) {
                        true => Ok(true),
                        false => Err(exceeded("the memory for the _ids of its matches", "lower the limit")),
                    };
                }
                summary.finish();
            }
            self.current = self.next_reading();
            if self.current.is_none() {
                return Ok(false);
            }
        }
    }

    fn next_reading(&mut self) -> Option<Reading<'a>> {
        let (index, ranges, parts) = match self.unknown.pop() {
            Some((index, parts)) => (index, parts.iter().map(|part| part.range.clone()).collect(), parts),
            None => {
                let (stretch, at) = self.known.pop()?;
                let first = self.ids.first_of(&stretch)?;
                if !self.ids.would_keep(first) {
                    return None;
                }
                let (index, range) = &self.ranges[at];
                (*index, vec![stretch.range.intersection(range)], Vec::new())
            }
        };
        let view = self.view;
        let entries = cursor::ranges(view, Family::Index, &ranges, Direction::Forward);
        Some(Reading { index, entries, summary: Summary::new(view.stretches(), self.stretch_keys, parts) })
    }

    /// The distinct `_id`s, in the plan's direction.
    pub(crate) fn finish(self) -> Vec<Vec<u8>> {
        self.ids.finish()
    }
}
