//! Blocks that are uploaded after the records that reference them, so that large files do not hold up the changes.
//!
//! Before such a record is stored, its missing blocks are listed in a batch below `backups/ID/pending`. A batch is deleted
//! once its blocks are stored. A missing block is therefore either in a batch, and has not arrived yet, or it is damage.
//! Batches are uploaded newest first, so new files do not wait for the files of a first backup.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use object_store::path::Path;
use serde::{Deserialize, Serialize};
use serde_bytes::{ByteBuf, Bytes};
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use yunbase_protocol::proto::{Extent, ReadBlockRequest};

use crate::chain::Chain;
use crate::cluster::Retrying;
use crate::error::{Error, Result};
use crate::format::{Content, Id, encode, object_path};
use crate::repository::Repository;

/// As in the file service.
const BLOCK_BYTES: u64 = 4 << 20;
/// A piece of an extent is a hash, and then a size of four bytes.
const PIECE_BYTES: usize = 36;
/// The limits of a batch. The next one is chosen when it has been uploaded.
const BATCH_BLOCKS_MAX: usize = 500;
const BATCH_BYTES_MAX: u64 = 64 << 20;
const BLOCKS_AT_ONCE: usize = 8;
const BATCHES_AT_ONCE: usize = 8;
const RETRY_PAUSE: Duration = Duration::from_secs(10);
const PENDING: &str = "pending";
/// Ends the name of a batch whose blocks the cluster lost before they were uploaded.
const LOST: &str = "-lost";

/// Blocks of one extent.
#[derive(Clone, Serialize, Deserialize)]
struct Entry {
    pieces: ByteBuf,
    is_list: bool,
    blocks: u32,
    missing: Vec<u32>,
}

impl Entry {
    fn extent(&self) -> Extent {
        Extent { pieces: self.pieces.to_vec().into(), is_list: self.is_list, blocks: self.blocks }
    }

    fn of(extent: &Extent, block: u32) -> Self {
        Self {
            pieces: ByteBuf::from(extent.pieces.to_vec()),
            is_list: extent.is_list,
            blocks: extent.blocks,
            missing: vec![block],
        }
    }
}

/// The name of each block of a batch, and the request that reads it from the cluster.
fn blocks_of(repository: &Repository, entries: &[Entry]) -> Vec<(Id, ReadBlockRequest)> {
    let mut blocks = Vec::new();
    for entry in entries {
        let extent = entry.extent();
        let content = Content::of(repository, &extent);
        for &block in &entry.missing {
            let extent = Some(extent.clone());
            blocks.push((content.block(block), ReadBlockRequest { extent, block }));
        }
    }
    blocks
}

/// About the size of a block.
fn block_bytes(extent: &Extent, block: u32) -> u64 {
    let (pieces, _) = extent.pieces.as_chunks::<PIECE_BYTES>();
    let sizes = pieces.iter().map(|piece| {
        let [.., a, b, c, d] = *piece;
        u64::from(u32::from_le_bytes([a, b, c, d]))
    });
    let before = u64::from(block) * BLOCK_BYTES;
    sizes.sum::<u64>().saturating_sub(before).min(BLOCK_BYTES)
}

/// The name of a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Batch {
    number: u64,
    bytes: u64,
    /// Keeps the batches of two leaders apart.
    random: u64,
}

impl Batch {
    fn path(self, chain: &Chain) -> String {
        let (number, bytes, random) = (self.number, self.bytes, self.random);
        chain.path(&format!("{PENDING}/{number:x}-{bytes:x}-{random:x}"))
    }

    fn parse(name: &str) -> Option<Self> {
        let parts = name.split('-').map(|part| u64::from_str_radix(part, 16).ok());
        let [number, bytes, random] = parts.collect::<Option<Vec<u64>>>()?[..] else {
            return None;
        };
        Some(Self { number, bytes, random })
    }
}

async fn read_batch(repository: &Repository, path: &str) -> Result<Vec<Entry>> {
    let found = repository.find(path, |record| bincode::deserialize::<Vec<Entry>>(record).ok());
    // The blocks of a damaged batch count as damage, and the next full backup stores them.
    let found = found.await.or_else(|error| error.into_damage().map(|_| None))?;
    Ok(found.unwrap_or_default())
}

/// A block that the repository may not have.
pub(crate) struct Awaited {
    pub(crate) request: ReadBlockRequest,
    /// It will never arrive.
    pub(crate) is_lost: bool,
}

/// The blocks of `chain` that may not have arrived. Read them before looking for a block.
pub(crate) async fn awaited(chain: &Chain) -> Result<HashMap<Id, Awaited>> {
    let (repository, mut all) = (&chain.repository, HashMap::new());
    let files = repository.files(&chain.path(PENDING)).await?;
    let paths: Vec<String> = files.iter().map(|file| file.location.to_string()).collect();
    let reads = stream::iter(paths).map(|path| async move {
        let entries = read_batch(repository, &path).await?;
        Ok::<_, Error>((entries, path.ends_with(LOST)))
    });
    let mut reads = reads.buffered(BATCHES_AT_ONCE).boxed();
    while let Some((entries, is_lost)) = reads.try_next().await? {
        for (id, request) in blocks_of(repository, &entries) {
            all.insert(id, Awaited { request, is_lost });
        }
    }
    Ok(all)
}

#[derive(Default)]
struct State {
    /// Blocks that are in no batch yet, with their sizes.
    unlisted: Vec<(Extent, u32, u64)>,
    /// The batches in the repository, oldest first.
    batches: Vec<Batch>,
    has_lost: bool,
    error: Option<String>,
}

/// The blocks that one backup has put off.
#[derive(Default)]
pub(crate) struct Backlog {
    state: Mutex<State>,
    /// Bytes that the present step has uploaded, or has considered to.
    spent: AtomicU64,
    listed: Notify,
}

/// Uploads a backlog until it is dropped.
pub(crate) struct Uploader(JoinHandle<()>);

impl Drop for Uploader {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Backlog {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes over the batches that an earlier run has left.
    pub(crate) async fn load(&self, chain: &Chain) -> Result<()> {
        let files = chain.repository.files(&chain.path(PENDING)).await?;
        let names = || files.iter().filter_map(|file| file.location.filename());
        let mut state = self.state();
        state.has_lost = names().any(|name| name.ends_with(LOST));
        state.batches = names().filter_map(Batch::parse).collect();
        state.batches.sort();
        Ok(())
    }

    /// The bytes that wait to be uploaded; 0 only if nothing does.
    pub(crate) fn bytes(&self) -> u64 {
        let state = self.state();
        state.batches.iter().map(|batch| batch.bytes.max(1)).sum()
    }

    /// Whether the cluster has lost a block before it was uploaded.
    pub(crate) fn has_lost(&self) -> bool {
        self.state().has_lost
    }

    /// Why the last upload failed.
    pub(crate) fn error(&self) -> Option<String> {
        self.state().error.clone()
    }

    /// Begins a step, which uploads blocks at once for as long as that takes little time.
    pub(crate) fn begin_step(&self) {
        self.spent.store(0, Ordering::Relaxed);
    }

    /// Puts off a block that the repository lacks, unless it can be uploaded quickly. Returns whether it did.
    pub(crate) async fn defer(&self, repository: &Repository, extent: &Extent, block: u32) -> bool {
        let bytes = block_bytes(extent, block);
        let spent = self.spent.fetch_add(bytes, Ordering::Relaxed) + bytes;
        if self.bytes() == 0 && repository.line.is_quick(&*repository.store, spent).await {
            return false;
        }
        self.state().unlisted.push((extent.clone(), block, bytes));
        true
    }

    /// Lists the blocks that were put off in the repository. No record that references them may be stored earlier.
    pub(crate) async fn list(&self, chain: &Chain) -> Result<()> {
        let unlisted = std::mem::take(&mut self.state().unlisted);
        let (mut entries, mut blocks, mut bytes) = (Vec::<Entry>::new(), 0, 0);
        let count = unlisted.len();
        for (number, (extent, block, size)) in unlisted.into_iter().enumerate() {
            match entries.last_mut() {
                Some(last) if last.pieces[..] == extent.pieces[..] && last.is_list == extent.is_list => {
                    last.missing.push(block);
                }
                _ => entries.push(Entry::of(&extent, block)),
            }
            (blocks, bytes) = (blocks + 1, bytes + size);
            if blocks >= BATCH_BLOCKS_MAX || bytes >= BATCH_BYTES_MAX || number + 1 == count {
                let last = self.state().batches.last().map_or(0, |last| last.number);
                let batch = Batch { number: last + 1, bytes, random: rand::random() };
                let record = encode(&std::mem::take(&mut entries));
                chain.repository.put(&batch.path(chain), record).await?;
                self.state().batches.push(batch);
                self.listed.notify_one();
                (blocks, bytes) = (0, 0);
            }
        }
        Ok(())
    }

    /// Starts to upload. It needs no lock: a prune keeps the blocks that a stored record references.
    pub(crate) fn upload(self: Arc<Self>, chain: Chain, cluster: Retrying) -> Uploader {
        Uploader(tokio::spawn(async move {
            loop {
                let newest = self.state().batches.last().copied();
                let Some(batch) = newest else {
                    self.listed.notified().await;
                    continue;
                };
                let outcome = upload_batch(&chain, &cluster, batch).await;
                self.state().error = outcome.as_ref().err().map(Error::to_string);
                match outcome {
                    Ok(has_lost) => self.remove(batch, has_lost),
                    Err(_) => tokio::time::sleep(RETRY_PAUSE).await,
                }
            }
        }))
    }

    fn remove(&self, batch: Batch, has_lost: bool) {
        let mut state = self.state();
        state.batches.retain(|other| *other != batch);
        state.has_lost |= has_lost;
    }
}

/// Returns whether the cluster has lost some of the blocks.
async fn upload_batch(chain: &Chain, cluster: &Retrying, batch: Batch) -> Result<bool> {
    let (repository, path) = (&chain.repository, batch.path(chain));
    let blocks = blocks_of(repository, &read_batch(repository, &path).await?);
    let uploads = stream::iter(blocks).map(|(id, request)| upload_block(chain, cluster, id, request));
    let lost: Vec<Option<Entry>> = uploads.buffer_unordered(BLOCKS_AT_ONCE).boxed().try_collect().await?;
    let lost: Vec<Entry> = lost.into_iter().flatten().collect();
    if !lost.is_empty() {
        let record = encode(&lost);
        repository.put(&format!("{path}{LOST}"), record).await?;
    }
    repository.delete(&Path::from(path)).await?;
    Ok(!lost.is_empty())
}

/// Returns the block if the cluster has lost it.
async fn upload_block(chain: &Chain, cluster: &Retrying, id: Id, request: ReadBlockRequest) -> Result<Option<Entry>> {
    let path = object_path(&chain.env, &id);
    if chain.repository.can_read(&path).await? {
        return Ok(None);
    }
    let read = cluster.read_block(request.clone()).await?;
    if read.is_lost {
        let extent = request.extent.unwrap_or_default();
        return Ok(Some(Entry::of(&extent, request.block)));
    }
    let chunks: Vec<&Bytes> = read.chunks.iter().map(|one| Bytes::new(one)).collect();
    chain.repository.put(&path, encode(&chunks)).await?;
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_size_of_a_block_follows_from_the_pieces() {
        let piece = [&[7_u8; 32][..], &(3_u32 << 20).to_le_bytes()[..]].concat();
        let extent = Extent { pieces: piece.repeat(2).into(), is_list: false, blocks: 2 };
        assert_eq!(block_bytes(&extent, 0), 4 << 20);
        assert_eq!(block_bytes(&extent, 1), 2 << 20);
    }

    #[test]
    fn a_batch_of_lost_blocks_is_not_uploaded_again() {
        let batch = Batch { number: 1, bytes: 16, random: 255 };
        assert_eq!(Batch::parse("1-10-ff"), Some(batch));
        assert_eq!(Batch::parse("1-10-ff-lost"), None);
    }
}
