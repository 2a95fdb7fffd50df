//! The keys and records of a history. Each change of a collection has a number, in the order of the log.
//!
//! | key, after the collection's id | value |
//! |---|---|
//! | `d`, the inverted `_id`, the change's number | a [`Revision`] |
//! | `h` | the [`Header`] |
//! | `o`, the operation, the number of a batch's first change | a [`Batch`] |
//! | `t`, the same number | the operation |
//!
//! The `_id` is inverted, so that an undo meets documents in descending order. A bulk write goes in ascending order, and only its
//! reverse is sure to pass the unique indexes again.

use bson::RawDocument;
use serde::{Deserialize, Serialize};
use serde_bytes::Bytes;

use super::Kind;
use super::splice::Splice;
use crate::codec::{self, Magic};
use crate::draft::Draft;
use crate::keys::{self, CollectionId};
use crate::kv::{Family, KeyRange, StorageError, StorageResult, View};

/// The family that holds histories.
pub(super) const FAMILY: Family = Family::Index;
/// Stands for the whole document in a list of fields.
pub(super) const WHOLE: &str = "";

const REVISIONS: u8 = b'd';
const HEADER: u8 = b'h';
const BATCHES: u8 = b'o';
const TIMELINE: u8 = b't';
/// The collection's id and the letter.
const PREFIX_BYTES: usize = 9;
/// The version of a revision that is followed by its splices. From feature level 6.
const WITH_SPLICES: u8 = 2;

/// The extent of a history.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Header {
    /// Changes with a lower number are gone. A move of release 0.6.0 may have copied some just before, so readers skip them.
    pub(super) first: u64,
    /// The number of the next change.
    pub(super) next: u64,
    /// Every change from this time on is there.
    pub(super) since_ms: i64,
    /// Operations that write before this time may have begun before the history was cleared.
    pub(super) cut_until_ms: i64,
    /// Bytes of all changes, apart from those of undos.
    pub(super) bytes: u64,
    /// Bytes of the changes of undos. They are outside the budget, so that an undo does not displace what it reverts.
    pub(super) undo_bytes: u64,
}

/// The changes of one command in one collection.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Batch<'a> {
    pub(super) origin: &'a str,
    pub(super) on_behalf: &'a str,
    pub(super) at_ms: i64,
    /// Earlier batches of its operation are gone.
    pub(super) is_cut: bool,
    /// Documents by `Kind as usize`.
    pub(super) counts: [u32; 3],
    /// What it adds to the header.
    pub(super) bytes: u64,
    /// The first of the updated fields.
    #[serde(borrow)]
    pub(super) fields: Vec<&'a str>,
    /// The encoded `_id` of each change.
    #[serde(borrow)]
    pub(super) ids: Vec<&'a Bytes>,
}

/// One change of one document.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Revision<'a> {
    pub(super) operation: u64,
    pub(super) origin: &'a str,
    pub(super) on_behalf: &'a str,
    pub(super) at_ms: i64,
    pub(super) kind: Kind,
    /// The changed fields as they were, or the removed document.
    #[serde(borrow)]
    pub(super) before: &'a Bytes,
    /// The changed fields as they became.
    #[serde(borrow)]
    pub(super) after: &'a Bytes,
    /// The fields that an undo has put back.
    #[serde(borrow)]
    pub(super) undone: Vec<&'a str>,
    /// An erasure has emptied `before` and `after`. The rest stays, so that an undo can say what it lacks.
    pub(super) is_erased: bool,
    /// The arrays of which `before` and `after` have only the differing elements.
    #[serde(skip)]
    pub(super) splices: Vec<Splice>,
}

impl Header {
    pub(super) fn starting(now_ms: i64) -> Self {
        Self { since_ms: now_ms, ..Self::default() }
    }

    fn decode(record: Option<Vec<u8>>) -> StorageResult<Option<Self>> {
        record.map(|record| codec::decode_record(Magic::HistoryHeader, &record)).transpose()
    }

    pub(super) fn in_view(view: &dyn View, id: CollectionId) -> StorageResult<Option<Self>> {
        Self::decode(view.get(FAMILY, &key(id, HEADER, &[]))?)
    }

    pub(super) fn in_draft(draft: &Draft<'_>, id: CollectionId) -> StorageResult<Option<Self>> {
        Self::decode(draft.get(FAMILY, &key(id, HEADER, &[]))?)
    }

    pub(super) fn save(&self, draft: &mut Draft<'_>, id: CollectionId) -> StorageResult<()> {
        let record = codec::encode_record(Magic::HistoryHeader, self)?;
        draft.put(FAMILY, key(id, HEADER, &[]), record);
        Ok(())
    }

    /// The count that the changes of `origin` belong to.
    pub(super) fn bytes_of(&mut self, origin: &str) -> &mut u64 {
        match origin == super::UNDO {
            true => &mut self.undo_bytes,
            false => &mut self.bytes,
        }
    }
}

impl<'a> Batch<'a> {
    pub(super) fn decode(record: &'a [u8]) -> StorageResult<Self> {
        codec::decode_borrowed(Magic::HistoryBatch, record)
    }

    pub(super) fn encode(&self) -> StorageResult<Vec<u8>> {
        codec::encode_record(Magic::HistoryBatch, self)
    }
}

impl<'a> Revision<'a> {
    pub(super) fn decode(record: &'a [u8]) -> StorageResult<Self> {
        if codec::record_version(record) != Some(WITH_SPLICES) {
            return codec::decode_borrowed(Magic::HistoryRevision, record);
        }
        let (revision, splices): (Self, _) = codec::decode_borrowed_as(Magic::HistoryRevision, WITH_SPLICES, record)?;
        Ok(Self { splices, ..revision })
    }

    pub(super) fn encode(&self) -> StorageResult<Vec<u8>> {
        match self.splices.is_empty() {
            true => codec::encode_record(Magic::HistoryRevision, self),
            false => codec::encode_record_as(Magic::HistoryRevision, WITH_SPLICES, &(self, &self.splices)),
        }
    }

    /// `before` and `after` as documents.
    pub(super) fn parts(&self) -> StorageResult<(&'a RawDocument, &'a RawDocument)> {
        let part = |bytes: &'a Bytes| {
            RawDocument::from_bytes::<[u8]>(bytes)
                .map_err(|error| StorageError::corrupt(format!("a document's history: {error}")))
        };
        Ok((part(self.before)?, part(self.after)?))
    }
}

fn key(id: CollectionId, letter: u8, numbers: &[u64]) -> Vec<u8> {
    let mut key = keys::joined(id.0, &[letter]);
    key.extend(numbers.iter().flat_map(|number| number.to_be_bytes()));
    key
}

/// From `start` to the end of its letter.
fn rest_of(id: CollectionId, letter: u8, start: Vec<u8>) -> KeyRange {
    let end = key(id, letter + 1, &[]);
    KeyRange { start, end }
}

/// The whole history.
pub(super) fn everything(id: CollectionId) -> KeyRange {
    keys::id_block(id.0, 1)
}

fn document_prefix(id: CollectionId, document: &[u8]) -> Vec<u8> {
    let mut key = Vec::with_capacity(PREFIX_BYTES + document.len() + 8);
    key.extend_from_slice(&id.0.to_be_bytes());
    key.push(REVISIONS);
    key.extend(document.iter().map(|byte| !byte));
    key
}

pub(super) fn revision(id: CollectionId, document: &[u8], number: u64) -> Vec<u8> {
    let mut key = document_prefix(id, document);
    key.extend_from_slice(&number.to_be_bytes());
    key
}

/// The changes of one document with these numbers.
pub(super) fn revisions_of(id: CollectionId, document: &[u8], numbers: std::ops::Range<u64>) -> KeyRange {
    KeyRange { start: revision(id, document, numbers.start), end: revision(id, document, numbers.end) }
}

/// The changes of all documents from this one on, or of all if it is empty.
pub(super) fn revisions_from(id: CollectionId, document: &[u8]) -> KeyRange {
    rest_of(id, REVISIONS, document_prefix(id, document))
}

/// The inverted `_id` in the key of a revision.
pub(super) fn inverted_id(key: &[u8]) -> &[u8] {
    let end = key.len().saturating_sub(8);
    key.get(PREFIX_BYTES..end).unwrap_or_default()
}

/// The encoded `_id` for an inverted one.
pub(super) fn upright(inverted: &[u8]) -> Vec<u8> {
    inverted.iter().map(|byte| !byte).collect()
}

pub(super) fn batch(id: CollectionId, operation: u64, number: u64) -> Vec<u8> {
    key(id, BATCHES, &[operation, number])
}

/// The batches of one operation, from the change `first` on.
pub(super) fn batches_of(id: CollectionId, operation: u64, first: u64) -> KeyRange {
    KeyRange { start: batch(id, operation, first), end: batch(id, operation, u64::MAX) }
}

/// The batches of all operations from this one on.
pub(super) fn batches_from(id: CollectionId, operation: u64) -> KeyRange {
    rest_of(id, BATCHES, key(id, BATCHES, &[operation]))
}

/// The operation in the key of a batch.
pub(super) fn operation_in(key: &[u8]) -> StorageResult<u64> {
    number_in(key.get(..PREFIX_BYTES + 8).unwrap_or_default())
}

pub(super) fn moment(id: CollectionId, number: u64) -> Vec<u8> {
    key(id, TIMELINE, &[number])
}

/// The batches in their order, from the change `first` on.
pub(super) fn timeline(id: CollectionId, first: u64) -> KeyRange {
    rest_of(id, TIMELINE, moment(id, first))
}

/// The number that a key, or a value of the timeline, ends with.
pub(super) fn number_in(bytes: &[u8]) -> StorageResult<u64> {
    let last = bytes.last_chunk().copied();
    last.map(u64::from_be_bytes).ok_or_else(|| StorageError::corrupt("a history key is too short"))
}
