//! Fetches the documents of consecutive entries in one lookup, which is cheaper than a lookup for each. If they are not cached,
//! it leaves them to [`Stepping`].

use std::collections::VecDeque;

use super::LARGE_DOCUMENT_BYTES;
use super::source::Source;
use super::stepping::Stepping;
use crate::error::Result;
use crate::keys::{self, CollectionId};
use crate::kv::{Family, View};

/// RocksDB splits larger batches.
const BATCH_DOCUMENTS_MAX: u64 = 32;

/// A source that may have been read beyond its current entry.
pub(super) struct Prefetching<'a> {
    /// Is at the current entry only if [`Self::prefetch`] is never called.
    pub(super) source: Source<'a>,
    /// The document keys of the current and following entries, with the documents that were cached.
    batch: VecDeque<(Vec<u8>, Option<Vec<u8>>)>,
    /// The index keys of `batch`, if it was started while `keeps_index_keys` was set.
    index_keys: VecDeque<Vec<u8>>,
    pub(super) keeps_index_keys: bool,
    is_exhausted: bool,
    /// Set when most of a batch was not cached, so that further batches would only add work.
    is_cold: bool,
    stepping: Stepping<'a>,
    /// Whether `stepping` is at the document of the current entry.
    is_reached: bool,
}

impl<'a> Prefetching<'a> {
    pub(super) fn new(source: Source<'a>) -> Self {
        Self {
            source,
            batch: VecDeque::new(),
            index_keys: VecDeque::new(),
            keeps_index_keys: false,
            is_exhausted: false,
            is_cold: false,
            stepping: Stepping::default(),
            is_reached: false,
        }
    }

    pub(super) fn advance(&mut self) -> Result<bool> {
        self.index_keys.pop_front();
        self.batch.pop_front();
        self.is_reached = false;
        Ok(!self.batch.is_empty() || self.advance_source()?)
    }

    fn advance_source(&mut self) -> Result<bool> {
        self.is_exhausted = self.is_exhausted || !self.source.advance()?;
        Ok(!self.is_exhausted)
    }

    /// The index key of the current entry. Needs `keeps_index_keys`.
    pub(super) fn index_key(&self) -> &[u8] {
        self.index_keys.front().map_or_else(|| self.source.index_key(), Vec::as_slice)
    }

    /// The encoded `_id` of the current entry.
    pub(super) fn id(&self) -> Result<&[u8]> {
        match self.batch.front() {
            Some((key, _)) => Ok(keys::document_id(key)),
            None => self.source.id(),
        }
    }

    /// The document of the current entry, if it has been prefetched.
    pub(super) fn document(&self) -> Option<&[u8]> {
        if self.is_reached { self.stepping.document() } else { self.batch.front()?.1.as_deref() }
    }

    /// Starts a batch of at most `wanted` entries at the current one, unless that is already part of a batch.
    pub(super) fn prefetch(&mut self, view: &'a dyn View, collection: CollectionId, wanted: u64) -> Result<()> {
        if self.is_cold && self.batch.is_empty() {
            self.is_reached = self.stepping.reach(view, collection, self.source.id()?)?;
            return Ok(());
        }
        if wanted < 2 || !self.batch.is_empty() {
            return Ok(());
        }
        let count = wanted.min(BATCH_DOCUMENTS_MAX) as usize;
        let mut keys = Vec::with_capacity(count);
        while keys.len() < count && (keys.is_empty() || self.advance_source()?) {
            keys.push(keys::document(collection, self.source.id()?));
            self.index_keys.extend(self.keeps_index_keys.then(|| self.source.index_key().to_vec()));
        }
        let documents = view.get_cached(Family::Docs, &keys, LARGE_DOCUMENT_BYTES);
        self.is_cold = 2 * documents.iter().flatten().count() < keys.len();
        self.batch.extend(keys.into_iter().zip(documents));
        Ok(())
    }
}
