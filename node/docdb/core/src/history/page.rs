//! Bounds a page of a walk through the changes of all documents, and says where the next one begins.
//!
//! A page can end within a document, because a busy counter has millions of changes. The walk's state then travels in the
//! position, which callers treat as opaque bytes.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use super::layout;
use crate::codec;
use crate::error::{Error, Result};
use crate::keys::CollectionId;
use crate::kv::KeyRange;
use crate::limits::HISTORY_PAGE_RECORDS_MAX;
use crate::query::Budget;

/// Begins a position within a document; other positions are encoded `_id`s, which never begin so. Release 0.6.0 takes it for an
/// `_id` that precedes all others, so it repeats work and skips none.
const WITHIN: u8 = 0xff;
/// A record counts once more for each this many bytes.
const RECORD_BYTES: usize = 4096;

/// Where a page begins.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Start<T> {
    /// The encoded `_id`; empty for the first page.
    pub(super) id: ByteBuf,
    /// The first of its changes to read.
    pub(super) number: u64,
    /// What its earlier changes add up to.
    pub(super) state: T,
}

impl<T: Default + Serialize + DeserializeOwned> Start<T> {
    pub(super) fn decode(from: &[u8]) -> Result<Self> {
        match from.split_first() {
            Some((&WITHIN, start)) => codec::decode_compact(start)
                .map_err(|_| Error::invalid("the position in the history is malformed; start again without one")),
            _ => Ok(Self { id: ByteBuf::from(from), ..Self::default() }),
        }
    }

    /// The position of the change `number` of the document with this inverted `_id`.
    pub(super) fn within(inverted_id: &[u8], number: u64, state: T) -> Result<ByteBuf> {
        let start = Self { id: layout::upright(inverted_id).into(), number, state };
        let encoded = codec::encode_compact(&start).map_err(Error::internal)?;
        Ok([&[WITHIN][..], &encoded[..]].concat().into())
    }

    /// The changes from here on.
    pub(super) fn range(&self, collection: CollectionId) -> KeyRange {
        let range = layout::revisions_from(collection, &self.id);
        match self.number {
            0 => range,
            number => KeyRange { start: layout::revision(collection, &self.id, number), ..range },
        }
    }
}

/// What a page has read.
#[derive(Default)]
pub(super) struct Effort {
    records: u64,
    weight: u64,
}

impl Effort {
    pub(super) fn add(&mut self, record: &[u8], budget: &Budget<'_>) -> Result<()> {
        self.records += 1;
        self.weight += 1 + (record.len() / RECORD_BYTES) as u64;
        budget.check_time(self.records)
    }

    /// Whether the page ends before the next document.
    pub(super) fn is_enough(&self) -> bool {
        self.weight >= HISTORY_PAGE_RECORDS_MAX
    }

    /// Whether it ends even within a document.
    pub(super) fn is_exhausted(&self) -> bool {
        self.weight >= 2 * HISTORY_PAGE_RECORDS_MAX
    }
}
