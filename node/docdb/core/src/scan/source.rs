//! The entries that a plan reads: documents, index entries, or a list of `_id`s.

use bson::{Bson, Document, RawDocumentBuf};

use super::{Gathering, Scan, cursor, ties};
use crate::catalog::Index;
use crate::error::{Error, Result};
use crate::index_entries;
use crate::keys;
use crate::kv::{Cursor, Direction, Family, KeyRange};
use crate::planner::{Access, whole};
use crate::query::Query;
use crate::read::raw;
use crate::value::decode_value;

pub(super) enum Source<'a> {
    Documents(Box<dyn Cursor + 'a>),
    Entries(&'a Index, Box<dyn Cursor + 'a>),
    /// The remaining `_id`s and the current one.
    Ids(std::vec::IntoIter<Vec<u8>>, Vec<u8>),
}

impl Source<'_> {
    fn of_ids(mut ascending: Vec<Vec<u8>>, direction: Direction) -> Self {
        if direction == Direction::Backward {
            ascending.reverse();
        }
        Self::Ids(ascending.into_iter(), Vec::new())
    }

    pub(super) fn advance(&mut self) -> Result<bool> {
        match self {
            Self::Documents(cursor) | Self::Entries(_, cursor) => Ok(cursor.advance()?),
            Self::Ids(remaining, current) => Ok(remaining.next().map(|id| *current = id).is_some()),
        }
    }

    /// The encoded `_id` of the current entry.
    pub(super) fn id(&self) -> Result<&[u8]> {
        match self {
            Self::Documents(cursor) => Ok(keys::document_id(cursor.key())),
            Self::Entries(index, cursor) => index_entries::entry_id(index, cursor.key(), cursor.value()),
            Self::Ids(_, current) => Ok(current),
        }
    }

    /// The current key, if this is an index.
    pub(super) fn index_key(&self) -> &[u8] {
        match self {
            Self::Entries(_, cursor) => cursor.key(),
            Self::Documents(_) | Self::Ids(..) => &[],
        }
    }

    /// The fields at `paths` of the current index entry. `None` if the key does not preserve one of them.
    pub(super) fn covered(&self, paths: &[String]) -> Result<Option<RawDocumentBuf>> {
        let Self::Entries(index, cursor) = self else {
            return Ok(None);
        };
        let mut document = Document::new();
        if paths.iter().any(|path| path == "_id") {
            document.insert("_id", decode_value(self.id()?, false)?.0);
        }
        let mut rest = &cursor.key()[index_entries::prefix_length(index, cursor.key(), 0)?..];
        for field in &index.spec.fields {
            let (value, length) = decode_value(rest, field.descending)?;
            rest = &rest[length..];
            if paths.contains(&field.path) {
                document.insert(&field.path, value);
            }
        }
        let is_preserved = document.values().all(is_preserved_by_key);
        is_preserved.then(|| raw(&document)).transpose()
    }
}

/// A key does not tell 1 from 1.0, or null from a missing field.
pub(crate) fn is_preserved_by_key(value: &Bson) -> bool {
    match value {
        Bson::Double(number) => !number.is_nan(),
        Bson::String(_) | Bson::Boolean(_) | Bson::DateTime(_) | Bson::ObjectId(_) => true,
        _ => false,
    }
}

impl<'a> Scan<'a> {
    pub(super) fn open(&mut self, query: &Query) -> Result<Source<'a>> {
        if self.plan.gathers {
            if let Some(ids) = self.gather(query)? {
                return Ok(Source::Ids(ids.into_iter(), Vec::new()));
            }
            // With so many matches, a scan of the collection costs no more, and it has the same order.
            self.rejected.push(self.plan.clone());
            self.plan.access = whole(self.collection);
            (self.plan.gathers, self.plan.exact) = (false, false);
        }
        self.source_of(&self.plan.access, self.plan.direction, query)
    }

    fn source_of(&self, access: &Access, direction: Direction, query: &Query) -> Result<Source<'a>> {
        let (view, indexes, turns_ties) = (self.view, &self.collection.indexes, self.plan.turns_ties);
        let (index, cursor) = match access {
            Access::Nothing => return Ok(Source::of_ids(Vec::new(), direction)),
            Access::Ids(ids) => return Ok(Source::of_ids(ids.clone(), direction)),
            Access::Collection { ranges } => {
                let ranges = self.after(ranges, &query.after);
                let cursor = cursor::ranges(view, Family::Docs, &ranges, direction);
                return Ok(Source::Documents(cursor));
            }
            Access::Index { at, ranges } => {
                let entries = cursor::ranges(view, Family::Index, ranges, direction);
                (at, if turns_ties { ties::forward(view, &indexes[*at], entries) } else { entries })
            }
            Access::Merge { at, ranges, fields } => {
                let cursor = cursor::merged(view, &indexes[*at], (ranges, *fields), direction, turns_ties)?;
                (at, cursor)
            }
            Access::Distinct { at, ranges, fields } => {
                (at, cursor::distinct(view, &indexes[*at], (ranges, *fields), direction))
            }
            Access::Union(_) | Access::Near { .. } => {
                return Err(Error::internal("this query plan has no cursor"));
            }
        };
        Ok(Source::Entries(&indexes[*index], cursor))
    }

    /// The parts of some ranges of document keys that lie after an encoded `_id`.
    fn after(&self, ranges: &[KeyRange], id: &[u8]) -> Vec<KeyRange> {
        let mut ranges = ranges.to_vec();
        if !id.is_empty() {
            let first = keys::documents_after(self.collection.id, id).start;
            for range in ranges.iter_mut().filter(|range| range.start < first) {
                range.start.clone_from(&first);
            }
            ranges.retain(|range| !range.is_empty());
        }
        ranges
    }

    /// The distinct `_id`s of the plan's entries, in its direction. `None` if they do not fit into memory.
    fn gather(&mut self, query: &Query) -> Result<Option<Vec<Vec<u8>>>> {
        let mut ids = Gathering::new(&self.plan, query, self.budget);
        for branch in self.plan.access.clone().branches() {
            let mut source = self.source_of(branch, Direction::Forward, query)?;
            while source.advance()? {
                self.count_key()?;
                if !ids.offer(source.id()?) {
                    return Ok(None);
                }
            }
        }
        Ok(Some(ids.finish()))
    }
}
