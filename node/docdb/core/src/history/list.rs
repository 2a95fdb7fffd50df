//! Lists the operations of a collection, and the changes of one document.

use std::cmp::Reverse;
use std::collections::HashSet;

use bson::RawDocumentBuf;
use serde::{Deserialize, Serialize};

use super::Kind;
use super::layout::{self, Batch, FAMILY, Header, Revision};
use crate::catalog::Collection;
use crate::error::Result;
use crate::keys::CollectionId;
use crate::kv::Direction;
use crate::limits::{HISTORY_FIELDS_MAX, HISTORY_PAGE_BYTES_MAX, HISTORY_PAGE_RECORDS_MAX};
use crate::raw_bson;
use crate::read::Snapshot;
use crate::value::path::overlaps;

/// Which operations come first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Order {
    /// Those that wrote last.
    #[default]
    Newest,
    /// Those with the most changes.
    Largest,
}

/// Which operations to list.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Search {
    /// An origin, or a kind of origin such as `function`; empty = all.
    pub origin: String,
    /// A field that they updated; empty = all.
    pub field: String,
    /// They wrote at or after this time.
    pub since_ms: Option<i64>,
    /// They wrote at or before this time.
    pub until_ms: Option<i64>,
    /// Which come first.
    pub order: Order,
    /// The most operations.
    pub limit: u32,
    /// The `next` of the previous answer; 0 at first.
    pub from: u64,
}

/// What one operation changed in a collection.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    /// Its id.
    pub id: u64,
    /// As in [`Author`](super::Author).
    pub origin: String,
    /// As in [`Author`](super::Author).
    pub on_behalf: String,
    /// The time of its first change.
    pub first_ms: i64,
    /// The time of its last change.
    pub last_ms: i64,
    /// Its changes by `Kind as usize`.
    pub counts: [u64; 3],
    /// The first of the fields that it updated.
    pub fields: Vec<String>,
    /// Its earliest changes are no longer in the history.
    pub is_partial: bool,
    /// The number of its last batch.
    last: u64,
}

/// The first operations of a part of a history.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operations {
    /// The history has every change from this time on.
    pub since_ms: i64,
    /// In the order of the search.
    pub operations: Vec<Operation>,
    /// Where the search continues, if a part of the history is left.
    pub next: Option<u64>,
}

/// One change of a document.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DocumentChange {
    /// Its place among the changes of the collection.
    pub number: u64,
    /// Who made it.
    pub author: super::Author,
    /// When.
    pub at_ms: i64,
    /// What it did.
    pub kind: Kind,
    /// The changed fields as they were, or the removed document.
    #[serde(with = "raw_bson")]
    pub before: RawDocumentBuf,
    /// The changed fields as they became.
    #[serde(with = "raw_bson")]
    pub after: RawDocumentBuf,
    /// An undo has reverted it, or some of its fields.
    pub is_undone: bool,
    /// The arrays of which `before` has only the removed elements, and `after` only the added ones.
    pub partial_arrays: Vec<String>,
}

/// Changes of a document, newest first.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct DocumentChanges {
    /// The history has every change from this time on.
    pub since_ms: i64,
    /// The changes.
    pub changes: Vec<DocumentChange>,
    /// There are earlier ones.
    pub has_more: bool,
}

/// Whether `origin` is `wanted`, or of that kind.
pub(super) fn is_from(origin: &str, wanted: &str) -> bool {
    origin.strip_prefix(wanted).is_some_and(|rest| rest.is_empty() || rest.starts_with(':'))
}

impl Search {
    fn wants(&self, operation: &Operation) -> bool {
        let has_field = || {
            operation.fields.len() >= HISTORY_FIELDS_MAX
                || operation.fields.iter().any(|field| overlaps(field, &self.field))
        };
        (self.origin.is_empty() || is_from(&operation.origin, &self.origin))
            && (self.field.is_empty() || has_field())
            && self.since_ms.is_none_or(|ms| operation.last_ms >= ms)
            && self.until_ms.is_none_or(|ms| operation.first_ms <= ms)
    }

    /// Sorts `operations`, and keeps the first.
    pub fn keep_first(&self, operations: &mut Vec<Operation>) {
        operations.sort_by_key(|one| match self.order {
            Order::Newest => Reverse((0, one.last)),
            Order::Largest => Reverse((one.counts.iter().sum::<u64>(), one.last)),
        });
        operations.truncate(self.limit as usize);
    }
}

impl Operation {
    fn starting(id: u64, batch: &Batch<'_>) -> Self {
        Self {
            id,
            origin: batch.origin.to_owned(),
            on_behalf: batch.on_behalf.to_owned(),
            first_ms: batch.at_ms,
            is_partial: batch.is_cut,
            ..Self::default()
        }
    }

    fn add(&mut self, number: u64, batch: &Batch<'_>) {
        (self.last, self.last_ms) = (number, batch.at_ms);
        for (sum, count) in self.counts.iter_mut().zip(batch.counts) {
            *sum += u64::from(count);
        }
        for field in &batch.fields {
            if self.fields.len() < HISTORY_FIELDS_MAX && !self.fields.iter().any(|it| it == field) {
                self.fields.push((*field).to_owned());
            }
        }
    }
}

/// The extent of a collection's history, which is empty below the feature level.
pub(super) fn header(snapshot: &Snapshot<'_>, collection: CollectionId) -> Result<Header> {
    let header = Header::in_view(snapshot.view, collection)?;
    Ok(header.unwrap_or(Header::starting(snapshot.now_ms)))
}

/// The operation with this id, if it has changes in the history.
pub(super) fn operation(
    snapshot: &Snapshot<'_>,
    collection: CollectionId,
    header: &Header,
    id: u64,
) -> Result<Option<Operation>> {
    let range = layout::batches_of(collection, id, header.first);
    let mut cursor = snapshot.view.scan(FAMILY, &range, Direction::Forward);
    let mut found = None;
    while cursor.advance()? {
        snapshot.budget.check_time_now()?;
        let batch = Batch::decode(cursor.value())?;
        let operation = found.get_or_insert_with(|| Operation::starting(id, &batch));
        operation.add(layout::number_in(cursor.key())?, &batch);
    }
    Ok(found)
}

pub(super) fn operations(snapshot: &Snapshot<'_>, collection: &Collection, search: &Search) -> Result<Operations> {
    let header = header(snapshot, collection.id)?;
    let unfiltered = Search { limit: search.limit, ..Search::default() };
    let (operations, next) = match *search == unfiltered {
        true => (newest(snapshot, collection.id, &header, search)?, None),
        false => searched(snapshot, collection.id, &header, search)?,
    };
    Ok(Operations { since_ms: header.since_ms, operations, next })
}

/// Reads the timeline backwards, which costs no more than the operations that it returns.
fn newest(
    snapshot: &Snapshot<'_>,
    collection: CollectionId,
    header: &Header,
    search: &Search,
) -> Result<Vec<Operation>> {
    let range = layout::timeline(collection, header.first);
    let mut cursor = snapshot.view.scan(FAMILY, &range, Direction::Backward);
    let (mut seen, mut found) = (HashSet::new(), Vec::new());
    while found.len() < search.limit as usize && cursor.advance()? {
        snapshot.budget.check_time_now()?;
        let id = layout::number_in(cursor.value())?;
        if seen.insert(id) {
            found.extend(operation(snapshot, collection, header, id)?);
        }
    }
    Ok(found)
}

/// Reads a page of all batches, in which those of one operation are adjacent.
fn searched(
    snapshot: &Snapshot<'_>,
    collection: CollectionId,
    header: &Header,
    search: &Search,
) -> Result<(Vec<Operation>, Option<u64>)> {
    let range = layout::batches_from(collection, search.from);
    let mut cursor = snapshot.view.scan(FAMILY, &range, Direction::Forward);
    let (mut found, mut open, mut next) = (Vec::new(), None::<Operation>, None);
    let mut examined = 0;
    while cursor.advance()? {
        examined += 1;
        snapshot.budget.check_time(examined)?;
        let (id, number) = (layout::operation_in(cursor.key())?, layout::number_in(cursor.key())?);
        if let Some(complete) = open.take_if(|open| open.id != id) {
            found.extend(search.wants(&complete).then_some(complete));
            if found.len() > 2 * search.limit as usize {
                search.keep_first(&mut found);
            }
            if examined > HISTORY_PAGE_RECORDS_MAX {
                next = Some(id);
                break;
            }
        }
        if number >= header.first {
            let batch = Batch::decode(cursor.value())?;
            open.get_or_insert_with(|| Operation::starting(id, &batch)).add(number, &batch);
        }
    }
    found.extend(open.filter(|last| search.wants(last)));
    search.keep_first(&mut found);
    Ok((found, next))
}

pub(super) fn document(
    snapshot: &Snapshot<'_>,
    collection: &Collection,
    id: &[u8],
    before: u64,
    limit: u32,
) -> Result<DocumentChanges> {
    let header = header(snapshot, collection.id)?;
    let range = layout::revisions_of(collection.id, id, header.first..before.max(header.first));
    let mut cursor = snapshot.view.scan(FAMILY, &range, Direction::Backward);
    let mut page = DocumentChanges { since_ms: header.since_ms, ..DocumentChanges::default() };
    let mut bytes = 0;
    while cursor.advance()? {
        bytes += cursor.value().len();
        let is_full = bytes > HISTORY_PAGE_BYTES_MAX && !page.changes.is_empty();
        if is_full || page.changes.len() >= limit as usize {
            page.has_more = true;
            break;
        }
        let revision = Revision::decode(cursor.value())?;
        // All earlier ones are erased too.
        if revision.is_erased {
            break;
        }
        let (before, after) = revision.parts()?;
        page.changes.push(DocumentChange {
            number: layout::number_in(cursor.key())?,
            author: super::Author {
                operation: revision.operation,
                origin: revision.origin.to_owned(),
                on_behalf: revision.on_behalf.to_owned(),
            },
            at_ms: revision.at_ms,
            kind: revision.kind,
            before: before.to_owned(),
            after: after.to_owned(),
            is_undone: !revision.undone.is_empty(),
            partial_arrays: revision.splices.into_iter().map(|splice| splice.field).collect(),
        });
    }
    Ok(page)
}
