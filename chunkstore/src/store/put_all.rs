//! Batched puts of small chunks from many uploads. Equivalent to [`Store::pin`] and [`Store::put`] for each chunk, but
//! with one index pass and one wait for the disks.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use super::Store;
use super::put::Plan;
use crate::chunk::{Chunk, ChunkHash};
use crate::error::{PinError, PutError};
use crate::pins::UploadId;
use crate::volume::{Change, Outcome};

impl Store {
    /// Pins each chunk for its upload, as [`pin`](Self::pin) does, and stores it, as [`put`](Self::put) does. Outcomes are
    /// in the order of `puts`. An error means that nothing was stored.
    pub async fn put_all(&self, puts: &[(UploadId, Chunk)]) -> Result<Vec<Result<(), PutError>>, PinError> {
        let count_max = self.inner.options.hashes_per_call_max;
        if puts.len() > count_max {
            return Err(PinError::TooManyHashes { count: puts.len(), count_max });
        }
        let hashes: Vec<ChunkHash> = puts.iter().map(|(_, chunk)| chunk.hash()).collect();
        // The locks ensure that a collection either deletes a chunk before this lookup or sees the new pins.
        let guards = self.inner.locks.lock_all(&hashes).await;
        let put_ms = self.inner.pin(puts.iter().map(|(upload, _)| *upload));

        let by_hash: HashMap<ChunkHash, &Chunk> = puts.iter().map(|(_, chunk)| (chunk.hash(), chunk)).collect();
        let chunks: Vec<Chunk> = guards.iter().map(|guard| by_hash[&guard.hash()].clone()).collect();
        let planned = self
            .blocking(move |inner| {
                let plan = |chunk| (inner.plan(&chunk), chunk);
                chunks.into_iter().map(plan).collect::<Vec<_>>()
            })
            .await;
        let mut changes: Vec<Vec<_>> = self.inner.disks.iter().map(|_| Vec::new()).collect();
        for (guard, (plan, chunk)) in guards.into_iter().zip(planned) {
            let (disk, change) = match plan {
                Plan::Refresh(disk) => {
                    let hash = chunk.hash();
                    (Some(disk), Change::Touch { hash, put_ms })
                }
                Plan::Write(disks, encoded) => (disks.first().copied(), encoded.change(&chunk, put_ms)),
            };
            // If no disk is usable, `put` below reports why.
            if let Some(disk) = disk {
                changes[disk].push((change, Some(guard)));
            }
        }
        let mut outcomes = HashMap::new();
        for (hash, answered) in self.submit_all(changes).await {
            if let Ok(Outcome::Done | Outcome::Refreshed) = answered.result {
                outcomes.insert(hash, Ok(()));
            }
        }
        for (_, chunk) in puts {
            // The first disk failed, so try the others in turn. The chunk is pinned, so it may be unlocked in between.
            if let Entry::Vacant(outcome) = outcomes.entry(chunk.hash()) {
                outcome.insert(self.put(chunk).await.map(drop));
            }
        }
        Ok(hashes.iter().map(|hash| outcomes[hash].clone()).collect())
    }
}
