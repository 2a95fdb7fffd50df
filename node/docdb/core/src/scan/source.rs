//! The entries that a plan reads: documents, index entries, or a list of `_id`s.

use bson::{Bson, Document, RawDocumentBuf};

use super::{GATHERED_ID_OVERHEAD_BYTES, Scan, cursor};
use crate::catalog::Index;
use crate::error::{Error, Result};
use crate::index_entries;
use crate::keys;
use crate::kv::{Cursor, Direction, Family, KeyRange};
use crate::planner::{Access, whole};
use crate::query::Query;
use crate::read::raw;
use crate::value::decode_value;

/// Gathered `_id`s are not cut to the wanted number while there are fewer than this.
const CUT_IDS_MIN: usize = 1024;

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
fn is_preserved_by_key(value: &Bson) -> bool {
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
                return Ok(Source::of_ids(ids, self.plan.direction));
            }
            // With so many matches, a scan of the collection costs no more, and it has the same order.
            self.rejected.push(self.plan.clone());
            self.plan.access = whole(self.collection);
            (self.plan.gathers, self.plan.exact) = (false, false);
        }
        self.source_of(&self.plan.access, self.plan.direction, query)
    }

    fn source_of(&self, access: &Access, direction: Direction, query: &Query) -> Result<Source<'a>> {
        let (view, indexes) = (self.view, &self.collection.indexes);
        let (index, cursor) = match access {
            Access::Nothing => return Ok(Source::of_ids(Vec::new(), direction)),
            Access::Ids(ids) => return Ok(Source::of_ids(ids.clone(), direction)),
            Access::Collection { ranges } => {
                let ranges = self.after(ranges, &query.after);
                let cursor = cursor::ranges(view, Family::Docs, &ranges, direction);
                return Ok(Source::Documents(cursor));
            }
            Access::Index { at, ranges } => (at, cursor::ranges(view, Family::Index, ranges, direction)),
            Access::Merge { at, ranges, fields } => {
                let cursor = cursor::merged(view, &indexes[*at], (ranges, *fields), direction)?;
                (at, cursor)
            }
            Access::Distinct { at, ranges, fields } => (at, cursor::distinct(view, &indexes[*at], ranges, *fields)),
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

    /// The distinct `_id`s of the plan's entries, ascending. `None` if they do not fit into memory.
    fn gather(&mut self, query: &Query) -> Result<Option<Vec<Vec<u8>>>> {
        // If every entry is a match, only the first `_id`s can be part of the result.
        let keeps_first = self.plan.exact && self.plan.ordered;
        let wanted = query.wanted().filter(|_| keeps_first);
        let wanted = wanted.and_then(|wanted| usize::try_from(wanted).ok());
        let is_forward = self.plan.direction == Direction::Forward;
        let (mut ids, mut bytes) = (Vec::<Vec<u8>>::new(), 0);
        let mut worst_kept: Option<Vec<u8>> = None;
        let size = |id: &[u8]| id.len() + GATHERED_ID_OVERHEAD_BYTES;
        for branch in self.plan.access.clone().branches() {
            let mut source = self.source_of(branch, Direction::Forward, query)?;
            while source.advance()? {
                self.count_key()?;
                let id = source.id()?;
                let is_worse = |worst: &[u8]| if is_forward { id > worst } else { id < worst };
                if id <= query.after.as_slice() || worst_kept.as_deref().is_some_and(is_worse) {
                    continue;
                }
                bytes += size(id);
                if bytes > self.budget.memory_bytes_max {
                    return Ok(None);
                }
                ids.push(id.to_vec());
                if let Some(wanted) = wanted
                    && ids.len() >= CUT_IDS_MIN.max(wanted.saturating_mul(2))
                {
                    ids.sort_unstable_by(|a, b| if is_forward { a.cmp(b) } else { b.cmp(a) });
                    ids.dedup();
                    ids.truncate(wanted);
                    worst_kept = ids.last().filter(|_| ids.len() == wanted).cloned();
                    bytes = ids.iter().map(|id| size(id)).sum();
                }
            }
        }
        ids.sort_unstable();
        ids.dedup();
        Ok(Some(ids))
    }
}
