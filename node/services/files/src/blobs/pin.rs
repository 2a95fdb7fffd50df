//! Finds the chunks of an upload that are already stored, and protects them from garbage collection.
//!
//! Only confirmed copies are counted. A node that does not respond counts as having none, so the worst result of not
//! waiting for it is that a chunk is stored again.

use std::collections::{BTreeSet, HashMap};

use futures::stream::{FuturesUnordered, StreamExt as _};
use tokio::time::timeout;
use yunbase_chunkstore::{Chunk, ChunkHash, UploadId};

use super::peers::HolderError;
use super::spread::{WRITE_QUORUM, unavailable};
use super::{Blobs, SPLIT, local};
use crate::error::{StorageError, StorageResult};

/// The positions and sizes of the chunks that one node has, and its failure, if any.
type Pinned = (Vec<(usize, u32)>, Option<(u64, HolderError)>);

impl Blobs {
    /// Pins existing chunks for an upload; returns the sizes of those that are durable on a write quorum.
    pub async fn pin(&self, upload: UploadId, hashes: &[ChunkHash]) -> StorageResult<Vec<Option<u32>>> {
        let layout = self.inner.layout.get();
        let mut needed = WRITE_QUORUM.min(layout.copies());
        let mut copies: Vec<(usize, u32)> = vec![(0, 0); hashes.len()];
        let mut failures = Vec::new();
        let nodes = layout.hosts().len() - layout.idle().count();
        let own = self.inner.node;
        let works_alone = needed > 1 && self.sole_voter() == Some(own) && layout.idle().all(|node| node != own);
        let silent_max = nodes.saturating_sub(1) / if works_alone { 1 } else { 2 };
        // Ask the assigned replicas first, then the nodes that may hold chunks in their place.
        for is_first in [true, false] {
            let mut places: HashMap<u64, Vec<usize>> = HashMap::new();
            for (index, hash) in hashes.iter().enumerate() {
                if copies[index].0 >= needed {
                    continue;
                }
                let (skip, take) = match is_first {
                    true => (0, layout.copies()),
                    false => (layout.copies(), usize::MAX),
                };
                for holder in layout.takers(hash).skip(skip).take(take) {
                    places.entry(holder).or_default().push(index);
                }
            }
            let asks_itself = places.get(&own).is_some_and(|all| all.len() == hashes.len());
            let answers = self.pin_at_responsive(upload, hashes, places, silent_max).await;
            let failed = || answers.iter().filter_map(|(_, failure)| failure.as_ref());
            // As for a write, the copy of the sole voter is enough while no other node answers.
            if works_alone
                && asks_itself
                && answers.len() == failed().count() + 1
                && failed().all(|(node, _)| *node != own)
            {
                needed = 1;
            }
            for (found, failure) in answers {
                for (index, size) in found {
                    copies[index].0 += 1;
                    copies[index].1 = size;
                }
                failures.extend(failure);
            }
        }
        if failures.len() >= nodes {
            return Err(unavailable(&failures, needed));
        }
        let durable = |(count, size)| (count >= needed).then_some(size);
        Ok(copies.into_iter().map(durable).collect())
    }

    /// Asks all nodes of `places`, but waits only briefly for the last `silent_max`, and not at all for suspects.
    async fn pin_at_responsive(
        &self,
        upload: UploadId,
        hashes: &[ChunkHash],
        places: HashMap<u64, Vec<usize>>,
        silent_max: usize,
    ) -> Vec<Pinned> {
        let inner = &self.inner;
        let mut pending: BTreeSet<u64> = places.keys().copied().collect();
        let ask = |(holder, indexes)| async move { (holder, self.pin_at(holder, upload, hashes, indexes).await) };
        let mut requests: FuturesUnordered<_> = places.into_iter().map(ask).collect();
        let mut answers: Vec<Pinned> = Vec::new();
        loop {
            let failed = answers.iter().filter(|(_, failure)| failure.is_some()).count();
            let next = if pending.len() + failed > silent_max || pending.contains(&inner.node) {
                requests.next().await
            } else if pending.iter().all(|node| self.is_suspect(*node)) {
                None
            } else if let Ok(next) = timeout(inner.limits.read_patience, requests.next()).await {
                next
            } else {
                pending.iter().for_each(|node| inner.peers.suspect(*node));
                None
            };
            let Some((holder, answer)) = next else {
                return answers;
            };
            pending.remove(&holder);
            answers.push(answer);
        }
    }

    /// Pins chunks for an upload and makes them durable on a write quorum; returns their sizes. A copy can be lost at
    /// any time, even after an upload has found it, so under-replicated chunks are copied again from any node that has
    /// them.
    pub async fn pin_all(&self, upload: UploadId, hashes: &[ChunkHash]) -> StorageResult<Vec<u32>> {
        let known = self.pin(upload, hashes).await?;
        let lacking = hashes.iter().zip(&known);
        let lacking: Vec<ChunkHash> = lacking.filter_map(|(hash, size)| size.is_none().then_some(*hash)).collect();
        // No second check: an acknowledgement stands even if the replica then fails or finds corruption.
        let mut completed = self.complete(upload, &lacking).await?.into_iter();
        let sizes = known.into_iter();
        Ok(sizes.filter_map(|size| size.or_else(|| completed.next())).collect())
    }

    /// Makes chunks durable on a write quorum, copying from any node that has them; returns their sizes.
    async fn complete(&self, upload: UploadId, hashes: &[ChunkHash]) -> StorageResult<Vec<u32>> {
        let chunks_max = self.inner.limits.batch_bytes / SPLIT.chunk_bytes_max as usize;
        let mut sizes = Vec::with_capacity(hashes.len());
        for part in hashes.chunks(chunks_max.max(1)) {
            let contents = self.fetch(part).await?;
            // A chunk has at most 16 MiB.
            sizes.extend(contents.iter().map(|content| content.len() as u32));
            let chunks: Result<Vec<Chunk>, _> = contents.into_iter().map(Chunk::new).collect();
            let chunks = chunks.map_err(|error| StorageError::Damaged(error.to_string()))?;
            self.put(upload, chunks).await?;
        }
        Ok(sizes)
    }

    /// Pins the `hashes` at the given indexes on one node; returns the sizes of those that it has.
    pub(super) async fn pin_at(
        &self,
        holder: u64,
        upload: UploadId,
        hashes: &[ChunkHash],
        indexes: Vec<usize>,
    ) -> Pinned {
        let mut found = Vec::new();
        for part in indexes.chunks(self.inner.limits.hashes_per_call_max) {
            let names: Vec<ChunkHash> = part.iter().map(|index| hashes[*index]).collect();
            let pinned = if holder == self.inner.node {
                local::pin(&self.inner.store, upload, &names).await
            } else {
                self.inner.peers.pin(holder, upload, &names).await
            };
            match pinned {
                Ok(sizes) => {
                    let known = part.iter().zip(sizes);
                    found.extend(known.filter_map(|(index, size)| Some((*index, size?))));
                }
                Err(error) => return (found, Some((holder, error))),
            }
        }
        (found, None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_fixture::{Fixture, noise};

    #[tokio::test(flavor = "multi_thread")]
    async fn a_silent_node_is_not_waited_for() {
        let cluster = Fixture::hedging(3).await;
        let _silent = cluster.silence(2);
        let (blobs, upload) = (cluster.nodes[0].files.blobs(), UploadId(rand::random()));
        let [stored, missing] = [1, 2].map(|seed| Chunk::new(noise(1000, seed).into()).unwrap());
        let hashes = [stored.hash(), missing.hash()];
        blobs.put(upload, vec![stored]).await.unwrap();

        let places = (1..=3).map(|node| (node, vec![0, 1])).collect();
        let answers = blobs.pin_at_responsive(upload, &hashes, places, 1).await;
        // Waiting for the third node would never end.
        assert_eq!(answers, vec![(vec![(0, 1000)], None); 2]);
        assert_eq!(blobs.pin(upload, &hashes).await, Ok(vec![Some(1000), None]));
    }
}
