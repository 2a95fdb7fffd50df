//! Copies blocks to the cluster, and decides about the files whose blocks had not reached the repository.
//!
//! Such a block is taken from the cluster if that still has it. Otherwise the write of the file is left out, so that the
//! version before it stays, and the restore names the file. A file is never restored without its bytes.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};

use bson::RawDocument;
use bytes::Bytes;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_bytes::ByteBuf;
use yunbase_base::collections::FILES;
use yunbase_protocol::proto::WriteChunksRequest;
use yunbase_server_proto::RestoreNote;

use super::load::Loader;
use crate::backlog::{self, Awaited};
use crate::chain::Chain;
use crate::drill::sample::{Sample, hash_of_chunks};
use crate::error::Result;
use crate::format::{Id, Kind, object_path};

const WRITES_AT_ONCE: usize = 4;
/// Files that are named one by one.
const NAMED_MAX: usize = 50;

/// What a restore knows about the blocks of its backup.
pub(crate) struct Blocks {
    awaited: HashMap<Id, Awaited>,
    /// The collection and the `_id` of each document whose last write was left out.
    left_out: Mutex<BTreeSet<(String, Bytes)>>,
    /// Set for a drill.
    pub(crate) sample: Option<Sample>,
}

impl Blocks {
    pub(super) async fn of(chain: &Chain) -> Result<Self> {
        Ok(Self { awaited: backlog::awaited(chain).await?, left_out: Mutex::default(), sample: None })
    }

    fn left_out(&self) -> MutexGuard<'_, BTreeSet<(String, Bytes)>> {
        self.left_out.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// `None` if all blocks have arrived.
    pub(super) fn note(&self) -> Option<RestoreNote> {
        let count = self.awaited.len() as u64;
        (count > 0).then(|| RestoreNote {
            kind: "pending_files".to_owned(),
            text: format!(
                "up to {count} blocks of files have not reached the repository; a file that this cluster does not have either keeps its earlier version or is left out, and the restore names it"
            ),
            subjects: Vec::new(),
            count,
        })
    }

    /// Names the files that were left out.
    pub(super) fn describe(&self) -> Vec<String> {
        let (left_out, mut described) = (self.left_out(), Vec::new());
        for (collection, id) in left_out.iter().take(NAMED_MAX) {
            let name = RawDocument::from_bytes(id).and_then(|id| id.get_str(""));
            let name = name.unwrap_or_default();
            let what = match collection == FILES {
                true => format!("file `{name}`"),
                false => format!("`{name}` in `{collection}`"),
            };
            described.push(format!(
                "the content of {what} had not reached the repository, so it has its earlier version or is missing"
            ));
        }
        if left_out.len() > NAMED_MAX {
            let more = left_out.len() - NAMED_MAX;
            described.push(format!("the content of {more} more files had not reached the repository"));
        }
        described
    }
}

impl Loader<'_> {
    /// Loads the awaited blocks of `writes`, and drops the writes that lack one.
    pub(super) async fn arrived<'w>(&self, writes: Vec<(&'w str, Kind)>) -> Result<Vec<(&'w str, Kind)>> {
        if self.blocks.awaited.is_empty() || self.blocks.sample.is_some() {
            return Ok(writes);
        }
        let mut loads = Vec::new();
        for (_, kind) in &writes {
            loads.push(self.load_awaited(kind));
        }
        let loads = stream::iter(loads).buffered(WRITES_AT_ONCE).boxed();
        let are_whole: Vec<bool> = loads.try_collect().await?;
        let mut whole = Vec::new();
        for ((collection, kind), is_whole) in writes.into_iter().zip(are_whole) {
            let key = (collection.to_owned(), self.id_of(&kind)?);
            if is_whole {
                self.blocks.left_out().remove(&key);
                whole.push((collection, kind));
            } else {
                self.blocks.left_out().insert(key);
            }
        }
        Ok(whole)
    }

    /// Returns `false` if neither the repository nor the cluster has one of the awaited blocks.
    async fn load_awaited(&self, kind: &Kind) -> Result<bool> {
        let mut ids: Vec<Id> = Vec::new();
        if let Kind::Put(item) = kind {
            for content in item.contents.iter().filter(|content| !content.is_lost) {
                ids.extend(content.all_blocks());
            }
        }
        for id in ids {
            let Some(awaited) = self.blocks.awaited.get(&id) else {
                continue;
            };
            let chunks = match self.read_block(id).await {
                Ok(chunks) => chunks,
                Err(error) => {
                    error.into_damage()?;
                    let read = self.cluster.read_block(awaited.request.clone()).await?;
                    if read.is_lost {
                        return Ok(false);
                    }
                    read.chunks
                }
            };
            self.cluster.write_chunks(WriteChunksRequest { chunks }).await?;
        }
        Ok(true)
    }

    async fn read_block(&self, id: Id) -> Result<Vec<Bytes>> {
        let path = object_path(&self.chain.env, &id);
        let chunks: Vec<ByteBuf> = self.chain.repository.get(&path).await?;
        Ok(chunks.into_iter().map(|one| one.into_vec().into()).collect())
    }

    /// Loads a block. Returns `false` if a drill leaves it out.
    pub(super) async fn block(&self, id: Id) -> Result<bool> {
        let (awaited, sample) = (self.blocks.awaited.get(&id), self.blocks.sample.as_ref());
        let is_pending = awaited.is_some_and(|awaited| !awaited.is_lost);
        match sample {
            Some(sample) if !sample.takes(id, is_pending) => return Ok(false),
            // `arrived` has loaded it.
            None if awaited.is_some() => return Ok(true),
            _ => {}
        }
        let chunks = self.read_block(id).await?;
        if let Some(sample) = sample {
            sample.record(id, hash_of_chunks(chunks.iter().map(|chunk| &chunk[..])));
        }
        self.cluster.write_chunks(WriteChunksRequest { chunks }).await?;
        Ok(true)
    }
}
