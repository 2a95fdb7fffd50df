//! Writes chunks to their replicas. Each chunk is durable on two nodes before it is acknowledged.
//!
//! A batch of chunks is sent to all its replicas at once. A chunk is complete when it is durable on two of them. The third
//! write continues in the background, within limits, and is left to repair if it fails. If replicas fail or do not respond,
//! the next nodes in the ranking are used instead; readers also look there, and repair later moves the chunks to their
//! replicas. A leaving node receives no chunks and is not counted, so acknowledged data is durable without it.
//!
//! While one node has all votes, it commits manifests alone, and a learner must not make it less available. Its copy is then
//! enough if the other nodes fail, are suspect or are late.

use std::collections::HashMap;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::{FuturesUnordered, StreamExt as _};
use yunbase_base::mutant;
use yunbase_chunkstore::{Chunk, ChunkHash, UploadId};
use yunbase_net::peer_proto::ChunkState;

use super::peers::HolderError;
use super::{Blobs, local};
use crate::error::{StorageError, StorageResult};

/// Write quorum: durable copies needed to acknowledge a chunk, if there are that many nodes.
pub(super) const WRITE_QUORUM: usize = 2;
/// Up to this size, a batch is sent directly with others. A larger one first checks which chunks exist.
const SMALL_BATCH_BYTES_MAX: usize = 64 << 10;

impl Blobs {
    /// Makes chunks durable on a write quorum and pins them for `upload`.
    pub async fn put(&self, upload: UploadId, chunks: Vec<Chunk>) -> StorageResult<()> {
        let are_missing = self.look_new(&chunks).await;
        self.spread(upload, chunks, are_missing).await
    }

    /// Whether this node should hold some chunks of a large batch and has none of them. Asking the other holders what they
    /// have would then almost always waste a call to each.
    async fn look_new(&self, chunks: &[Chunk]) -> bool {
        if chunks.iter().map(|chunk| chunk.bytes().len()).sum::<usize>() <= SMALL_BATCH_BYTES_MAX {
            return false;
        }
        let layout = self.inner.layout.get();
        let is_own = |hash: &ChunkHash| layout.holders(hash).any(|holder| holder == self.inner.node);
        let own = chunks.iter().map(Chunk::hash).filter(is_own).collect();
        let states = local::have(&self.inner.store, own, false).await;
        !states.is_empty() && states.iter().all(|state| *state == ChunkState::Absent)
    }

    /// Like `put`, for chunks just found to be missing: skips the existence check on the replicas.
    pub async fn put_missing(&self, upload: UploadId, chunks: Vec<Chunk>) -> StorageResult<()> {
        self.spread(upload, chunks, true).await
    }

    async fn spread(&self, upload: UploadId, chunks: Vec<Chunk>, are_missing: bool) -> StorageResult<()> {
        let layout = self.inner.layout.get();
        let is_mutant = mutant::has("acknowledge-one-copy");
        let needed = match is_mutant {
            true => 1,
            false => WRITE_QUORUM.min(layout.copies()),
        };
        if layout.copies() == 0 {
            return Err(StorageError::Unavailable(
                "this node has not loaded the chunk layout yet; retry later".to_owned(),
            ));
        }
        let mut wanted: HashMap<u64, Vec<usize>> = HashMap::new();
        let mut rankings: Vec<std::vec::IntoIter<u64>> = Vec::with_capacity(chunks.len());
        for (index, chunk) in chunks.iter().enumerate() {
            let hash = chunk.hash();
            let first = if is_mutant { 1 } else { layout.copies() };
            for holder in layout.holders(&hash).take(first) {
                wanted.entry(holder).or_default().push(index);
            }
            let rest: Vec<u64> = layout.takers(&hash).skip(layout.copies()).collect();
            rankings.push(rest.into_iter());
        }
        let mut batch = Batch {
            upload,
            are_missing,
            copies: vec![0; chunks.len()],
            sole_voter: (needed > 1).then(|| self.sole_voter()).flatten(),
            on_sole_voter: 0,
            needed,
            chunks,
            pending: HashMap::new(),
            last_write_id: 0,
        };
        let mut sent = FuturesUnordered::new();
        for (holder, indexes) in wanted {
            sent.push(self.send(batch.part(holder, indexes)));
        }
        let mut timeout = Box::pin(tokio::time::sleep(self.inner.limits.write_patience));
        let mut is_patient = true;
        let mut failures: Vec<(u64, HolderError)> = Vec::new();
        while !batch.is_done() {
            if batch.on_sole_voter == batch.chunks.len() {
                let mut pending = batch.pending.values().map(|part| part.holder);
                if !is_patient {
                    // The next batches do not wait for them again.
                    pending.for_each(|node| self.inner.peers.suspect(node));
                    break;
                } else if pending.all(|node| self.is_suspect(node)) {
                    break;
                }
            }
            let failed = tokio::select! {
                outcome = sent.next() => match outcome {
                    Some((id, Ok(()))) => {
                        batch.arrived(id);
                        continue;
                    }
                    Some((id, Err(error))) => {
                        let Some(part) = batch.pending.remove(&id) else {
                            continue;
                        };
                        failures.push((part.holder, error));
                        self.queue_repairs(&batch.chunks, &part);
                        part.indexes
                    }
                    None => return Err(unavailable(&failures, needed)),
                },
                () = &mut timeout, if is_patient => {
                    is_patient = false;
                    batch.lacking()
                }
            };
            // Fall back to the next nodes in the ranking.
            let mut instead: HashMap<u64, Vec<usize>> = HashMap::new();
            for index in failed {
                if batch.copies[index] < needed
                    && let Some(next) = rankings[index].next()
                {
                    instead.entry(next).or_default().push(index);
                }
            }
            for (holder, indexes) in instead {
                sent.push(self.send(batch.part(holder, indexes)));
            }
        }
        if !sent.is_empty() {
            self.finish_in_background(sent, batch);
        }
        Ok(())
    }

    /// Whether acknowledged writes still have copies in flight.
    #[cfg(test)]
    pub(crate) fn has_stragglers(&self) -> bool {
        self.inner.stragglers.available_permits() < self.inner.limits.straggling_bytes_max
    }

    /// Finishes the remaining writes in the background, within the byte budget.
    fn finish_in_background(&self, mut sent: FuturesUnordered<PendingWrite>, mut batch: Batch) {
        let bytes: usize = batch.chunks.iter().map(|chunk| chunk.bytes().len()).sum();
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
        let stragglers = self.inner.stragglers.clone();
        let permit = stragglers.try_acquire_many_owned(bytes).ok();
        let blobs = self.clone();
        tokio::spawn(async move {
            // Without a permit the memory budget is exhausted, so unfinished writes are left to repair.
            let timeout = match &permit {
                Some(_) => blobs.inner.limits.call_timeout,
                None => Duration::ZERO,
            };
            let deadline = tokio::time::Instant::now() + timeout;
            while let Ok(Some((id, outcome))) = tokio::time::timeout_at(deadline, sent.next()).await {
                if outcome.is_ok() {
                    batch.arrived(id);
                }
            }
            for part in batch.pending.values() {
                blobs.queue_repairs(&batch.chunks, part);
            }
            drop(permit);
        });
    }

    /// Queues repairs for copies this replica may lack.
    fn queue_repairs(&self, chunks: &[Chunk], part: &Part) {
        for index in &part.indexes {
            let hash = chunks[*index].hash();
            self.expect_at(hash, part.holder);
        }
    }

    fn send(&self, (id, parcel): (usize, Parcel)) -> PendingWrite {
        let blobs = self.clone();
        Box::pin(async move { (id, blobs.deliver(parcel).await) })
    }

    async fn deliver(&self, parcel: Parcel) -> Result<(), HolderError> {
        let Parcel { holder, puts, .. } = parcel;
        let inner = &self.inner;
        let bytes: usize = puts.iter().map(|(_, chunk)| chunk.bytes().len()).sum();
        if bytes <= SMALL_BATCH_BYTES_MAX {
            return self.put_batched(holder, puts).await;
        }
        if holder == inner.node {
            return local::put(&inner.store, &puts).await;
        }
        if parcel.are_missing {
            return inner.peers.put(holder, &puts).await;
        }
        let hashes: Vec<ChunkHash> = puts.iter().map(|(_, chunk)| chunk.hash()).collect();
        let present = inner.peers.pin(holder, parcel.upload, &hashes).await?;
        let missing = puts.into_iter().zip(present);
        let missing: Vec<_> = missing.filter_map(|(put, size)| size.is_none().then_some(put)).collect();
        if missing.is_empty() {
            return Ok(());
        }
        inner.peers.put(holder, &missing).await
    }

    /// Releases the pins of a finished upload.
    pub fn end(&self, upload: UploadId) {
        self.inner.store.release(upload);
        self.inner.activity.unstage(upload);
        self.inner.releases.add(upload);
    }
}

/// A write in flight to one replica; yields its id and result.
type PendingWrite = BoxFuture<'static, (usize, Result<(), HolderError>)>;

/// What is sent to one holder.
struct Parcel {
    holder: u64,
    upload: UploadId,
    /// Whether to skip the existence check.
    are_missing: bool,
    puts: Vec<(UploadId, Chunk)>,
}

/// What goes to one holder.
struct Part {
    holder: u64,
    /// Places in the batch.
    indexes: Vec<usize>,
}

/// Chunks on their way.
struct Batch {
    upload: UploadId,
    /// Whether to skip the existence check.
    are_missing: bool,
    chunks: Vec<Chunk>,
    /// On how many nodes each is durable.
    copies: Vec<usize>,
    needed: usize,
    sole_voter: Option<u64>,
    /// How many chunks are durable on that node.
    on_sole_voter: usize,
    /// Outstanding writes, by id.
    pending: HashMap<usize, Part>,
    last_write_id: usize,
}

impl Batch {
    /// Registers a write of some chunks to a replica.
    fn part(&mut self, holder: u64, indexes: Vec<usize>) -> (usize, Parcel) {
        let chunks = indexes.iter().map(|index| &self.chunks[*index]);
        let parcel = Parcel {
            holder,
            upload: self.upload,
            are_missing: self.are_missing,
            puts: chunks.map(|chunk| (self.upload, chunk.clone())).collect(),
        };
        self.last_write_id += 1;
        self.pending.insert(self.last_write_id, Part { holder, indexes });
        (self.last_write_id, parcel)
    }

    fn arrived(&mut self, id: usize) {
        if let Some(part) = self.pending.remove(&id) {
            if Some(part.holder) == self.sole_voter {
                self.on_sole_voter += part.indexes.len();
            }
            for index in part.indexes {
                self.copies[index] += 1;
            }
        }
    }

    fn lacking(&self) -> Vec<usize> {
        (0..self.chunks.len()).filter(|index| self.copies[*index] < self.needed).collect()
    }

    fn is_done(&self) -> bool {
        self.copies.iter().all(|copies| *copies >= self.needed)
    }
}

pub(super) fn unavailable(failures: &[(u64, HolderError)], needed: usize) -> StorageError {
    let reasons: Vec<String> = failures.iter().map(|(node, error)| format!("node {node}: {error}")).collect();
    let text = format!("too few storage nodes stored the content; {needed} required: {}", reasons.join("; "));
    if failures.iter().any(|(_, error)| *error == HolderError::Full) {
        StorageError::Full(text)
    } else {
        StorageError::Unavailable(text)
    }
}
