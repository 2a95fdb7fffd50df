//! Adds the changes of a command to its collection's history.

use bson::{RawDocument, RawDocumentBuf};
use serde_bytes::Bytes;

use super::layout::{self, Batch, FAMILY, Header, Revision};
use super::splice::{self, Splice};
use super::{Author, Kind, LEVEL, parts};
use crate::catalog::Collection;
use crate::draft::Draft;
use crate::error::Result;
use crate::keys::CollectionId;
use crate::kv::StorageResult;
use crate::limits::HISTORY_FIELDS_MAX;
use crate::state::State;

/// About what the two keys and the fixed members of a batch take.
const BATCH_OVERHEAD_BYTES: usize = 160;

struct Change {
    id: Vec<u8>,
    kind: Kind,
    before: RawDocumentBuf,
    after: RawDocumentBuf,
    fields: Vec<String>,
    splices: Vec<Splice>,
}

/// The changes that a command has made so far in one collection.
pub(crate) struct Recorder {
    now_ms: i64,
    may_splice: bool,
    changes: Vec<Change>,
}

fn is_kept(state: &State, collection: &Collection) -> bool {
    state.level() >= LEVEL && collection.belongs_to_app()
}

/// Notes that the collection's history is complete from now on, unless it has one.
pub(crate) fn begin(state: &State, draft: &mut Draft<'_>, collection: &Collection, now_ms: i64) -> StorageResult<()> {
    if is_kept(state, collection) && Header::in_draft(draft, collection.id)?.is_none() {
        Header::starting(now_ms).save(draft, collection.id)?;
    }
    Ok(())
}

/// The same for all collections of the group.
pub(crate) fn begin_all(state: &State, draft: &mut Draft<'_>, now_ms: i64) -> StorageResult<()> {
    state.catalog.all().try_for_each(|collection| begin(state, draft, collection, now_ms))
}

impl Recorder {
    /// `None` if the collection has no history.
    pub(crate) fn of(state: &State, collection: &Collection, now_ms: i64) -> Option<Self> {
        let (may_splice, changes) = (state.level() >= splice::LEVEL, Vec::new());
        is_kept(state, collection).then_some(Self { now_ms, may_splice, changes })
    }

    /// Notes a change of the document with this encoded `_id`.
    pub(crate) fn add(&mut self, id: &[u8], before: Option<&RawDocument>, after: Option<&RawDocument>) -> Result<()> {
        let none = RawDocumentBuf::new;
        let (kind, before, after, fields, splices) = match (before, after) {
            (None, _) => (Kind::Insert, none(), none(), Vec::new(), Vec::new()),
            (Some(before), None) => (Kind::Remove, before.to_owned(), none(), Vec::new(), Vec::new()),
            (Some(before), Some(after)) => {
                let (parts, splices) = parts::recorded(before, after, self.may_splice)?;
                (Kind::Update, parts.before, parts.after, parts.fields, splices)
            }
        };
        self.changes.push(Change { id: id.to_vec(), kind, before, after, fields, splices });
        Ok(())
    }

    /// Writes the changes as one batch.
    pub(crate) fn commit(
        self,
        draft: &mut Draft<'_>,
        collection: CollectionId,
        author: Option<&Author>,
    ) -> StorageResult<()> {
        if self.changes.is_empty() {
            return Ok(());
        }
        let unknown;
        let author = match author {
            Some(author) => author,
            None => {
                unknown = Author::of_background("system", self.now_ms);
                &unknown
            }
        };
        let header = Header::in_draft(draft, collection)?;
        let mut header = header.unwrap_or(Header::starting(self.now_ms));
        let mut batch = Batch {
            origin: &author.origin,
            on_behalf: &author.on_behalf,
            at_ms: self.now_ms,
            is_cut: self.now_ms < header.cut_until_ms,
            counts: [0; 3],
            bytes: (BATCH_OVERHEAD_BYTES + author.origin.len() + author.on_behalf.len()) as u64,
            fields: Vec::new(),
            ids: Vec::with_capacity(self.changes.len()),
        };
        for (number, change) in (header.next..).zip(&self.changes) {
            let revision = Revision {
                operation: author.operation,
                origin: batch.origin,
                on_behalf: batch.on_behalf,
                at_ms: self.now_ms,
                kind: change.kind,
                before: Bytes::new(change.before.as_bytes()),
                after: Bytes::new(change.after.as_bytes()),
                undone: Vec::new(),
                is_erased: false,
                splices: change.splices.clone(),
            };
            let key = layout::revision(collection, &change.id, number);
            let record = revision.encode()?;
            // The `_id` is in the key and in the batch.
            batch.bytes += (2 * key.len() + record.len()) as u64;
            draft.put(FAMILY, key, record);
            batch.counts[change.kind as usize] += 1;
            batch.ids.push(Bytes::new(&change.id));
            for field in &change.fields {
                if batch.fields.len() < HISTORY_FIELDS_MAX && !batch.fields.contains(&&**field) {
                    batch.fields.push(field);
                    batch.bytes += field.len() as u64;
                }
            }
        }
        let key = layout::batch(collection, author.operation, header.next);
        draft.put(FAMILY, key, batch.encode()?);
        let operation = author.operation.to_be_bytes().to_vec();
        draft.put(FAMILY, layout::moment(collection, header.next), operation);
        header.next += self.changes.len() as u64;
        *header.bytes_of(batch.origin) += batch.bytes;
        header.save(draft, collection)
    }
}
