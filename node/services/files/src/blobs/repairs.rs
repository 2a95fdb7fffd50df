//! Tracks and restores copies that are known to be missing.
//!
//! The set is bounded and kept in memory, because it only anticipates what the next replica check would find. Nodes are
//! repaired in parallel, so a dead, slow or full node neither delays the others nor crowds out their missing copies.

use std::collections::{BTreeMap, HashSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use futures::stream::{FuturesUnordered, StreamExt as _};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use yunbase_chunkstore::{Chunk, ChunkHash, Store};
use yunbase_net::peer_proto::ChunkState;

use super::Blobs;
use super::local::{self, ChunkRead};
use super::peers::HolderError;

/// Repair batch size per replica.
const BATCH: usize = 256;
/// Backoff after a replica fails a repair call: it is probably down.
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// Chunks that a node fetches at once.
const FETCHES_AT_ONCE: usize = 16;

/// Missing copies.
pub struct Repairs {
    /// What each holder lacks.
    holders: Mutex<BTreeMap<u64, RepairQueue>>,
    count_max: usize,
    added: Notify,
    /// Copies made since the start.
    repaired: AtomicU64,
    /// Copies dropped from the full queue since startup.
    forgotten: AtomicU64,
    /// Reports of missing copies since startup.
    reported: AtomicU64,
}

/// What a holder lacks.
#[derive(Default)]
struct RepairQueue {
    missing: HashSet<ChunkHash>,
    /// Copies in progress; the rest wait until these finish.
    in_progress: usize,
    /// End of the backoff.
    retry_at: Option<Instant>,
}

impl RepairQueue {
    fn is_ready(&self, now: Instant) -> bool {
        let is_backing_off = self.retry_at.is_some_and(|retry_at| now < retry_at);
        self.in_progress == 0 && !is_backing_off && !self.missing.is_empty()
    }
}

/// Repair counters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RepairStatus {
    /// Copies known to be missing.
    pub waiting: u64,
    /// Copies made since the start.
    pub repaired: u64,
    /// Copies dropped from the full queue since startup; the next audit finds them.
    pub forgotten: u64,
}

impl Repairs {
    pub(super) fn new(count_max: usize) -> Self {
        Self {
            holders: Mutex::default(),
            count_max,
            added: Notify::new(),
            repaired: AtomicU64::new(0),
            forgotten: AtomicU64::new(0),
            reported: AtomicU64::new(0),
        }
    }

    /// `holder` should have a chunk and does not, or has it damaged.
    pub(super) fn add(&self, hash: ChunkHash, holder: u64) {
        self.reported.fetch_add(1, Ordering::Relaxed);
        let mut holders = self.holders.lock();
        let count = |lacking: &RepairQueue| lacking.missing.len();
        let total: usize = holders.values().map(count).sum();
        let known = holders.get(&holder);
        if known.is_some_and(|lacking| lacking.missing.contains(&hash)) {
            return;
        }
        // A node that stays down must not fill the whole queue with its missing copies.
        if self.count_max <= total || self.count_max / 2 <= known.map_or(0, count) {
            self.forgotten.fetch_add(1, Ordering::Relaxed);
            return;
        }
        holders.entry(holder).or_default().missing.insert(hash);
        drop(holders);
        self.added.notify_one();
    }

    /// The counters.
    pub fn status(&self) -> RepairStatus {
        let holders = self.holders.lock();
        let count = |lacking: &RepairQueue| lacking.missing.len() + lacking.in_progress;
        let waiting = holders.values().map(count);
        RepairStatus {
            waiting: waiting.sum::<usize>() as u64,
            repaired: self.repaired.load(Ordering::Relaxed),
            forgotten: self.forgotten.load(Ordering::Relaxed),
        }
    }

    pub(super) fn reported(&self) -> u64 {
        self.reported.load(Ordering::Relaxed)
    }

    pub(super) fn count_repaired(&self, copies: u64) {
        self.repaired.fetch_add(copies, Ordering::Relaxed);
    }

    /// Takes a batch for each idle replica, starting with the chunks that lack the most copies. The replica gets no further
    /// batch until [`Self::end`].
    fn take(&self, now: Instant) -> Vec<(u64, Vec<ChunkHash>)> {
        let mut holders = self.holders.lock();
        let ready = holders.iter().filter(|(_, lacking)| lacking.is_ready(now));
        let taken: Vec<(u64, Vec<ChunkHash>)> = ready
            .map(|(holder, lacking)| {
                let missing = |hash: &ChunkHash| {
                    let others = holders.values();
                    others.filter(|other| other.missing.contains(hash)).count()
                };
                let hashes = lacking.missing.iter().map(|hash| (missing(hash), *hash));
                let mut hashes: Vec<(usize, ChunkHash)> = hashes.collect();
                hashes.sort_unstable_by(|a, b| b.cmp(a));
                hashes.truncate(BATCH);
                (*holder, hashes.into_iter().map(|(_, hash)| hash).collect())
            })
            .collect();
        for (holder, hashes) in &taken {
            if let Some(lacking) = holders.get_mut(holder) {
                lacking.in_progress = hashes.len();
                for hash in hashes {
                    lacking.missing.remove(hash);
                }
            }
        }
        taken
    }

    /// Finishes a replica's batch. Failed copies are requeued, and the replica is retried after a backoff.
    fn end(&self, holder: u64, failed: Vec<ChunkHash>, now: Instant) {
        let mut holders = self.holders.lock();
        let lacking = holders.entry(holder).or_default();
        lacking.in_progress = 0;
        lacking.retry_at = (!failed.is_empty()).then(|| now + RETRY_PAUSE);
        lacking.missing.extend(failed);
        if lacking.missing.is_empty() {
            holders.remove(&holder);
        }
    }
}

/// Makes missing copies until the node stops.
pub fn run(blobs: Blobs, mut stopping: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        // A run that panicked has left its holders busy. The next replica check finds the copies that it had taken.
        for lacking in blobs.repairs().holders.lock().values_mut() {
            lacking.in_progress = 0;
        }
        let work = async {
            let mut in_progress = FuturesUnordered::new();
            loop {
                let taken = blobs.repairs().take(Instant::now()).into_iter();
                in_progress.extend(taken.map(|(holder, hashes)| blobs.repair(holder, hashes)));
                tokio::select! {
                    Some(()) = in_progress.next() => {}
                    () = blobs.repairs().added.notified() => {}
                    // A backoff may have expired.
                    () = tokio::time::sleep(RETRY_PAUSE) => {}
                }
            }
        };
        tokio::select! {
            () = work => {}
            _ = stopping.wait_for(|stopping| *stopping) => {}
        }
    })
}

impl Blobs {
    /// Creates copies on a replica, and requeues them if the call fails.
    async fn repair(&self, holder: u64, mut hashes: Vec<ChunkHash>) {
        let layout = self.inner.layout.get();
        // The membership may have changed. Local corruption is repaired regardless.
        hashes.retain(|hash| holder == self.inner.node || layout.holds(holder, hash));
        let mut failed = Vec::new();
        if !hashes.is_empty() {
            match self.fetch_at(holder, &hashes).await {
                Ok(states) => {
                    for (hash, state) in hashes.into_iter().zip(states) {
                        match state {
                            ChunkState::Intact => self.inner.repairs.count_repaired(1),
                            // Nobody has it: it was never acknowledged, or was collected meanwhile.
                            ChunkState::Absent => {}
                            ChunkState::Damaged | ChunkState::Unknown => {
                                tracing::debug!(%hash, holder, "failed to create a chunk replica");
                            }
                        }
                    }
                }
                Err(error) => {
                    tracing::debug!(holder, %error, "failed to create chunk replicas");
                    failed = hashes;
                }
            }
        }
        self.inner.repairs.end(holder, failed, Instant::now());
    }

    /// Asks `holder` to fetch chunks from any node that has them; returns their resulting state on `holder`.
    pub(super) async fn fetch_at(&self, holder: u64, hashes: &[ChunkHash]) -> Result<Vec<ChunkState>, HolderError> {
        let layout = self.inner.layout.get();
        let sources: Vec<u64> = layout.hosts().iter().map(|host| host.id).collect();
        if holder != self.inner.node {
            return self.inner.peers.fetch(holder, hashes, &sources).await;
        }
        self.fetch_here(hashes, &sources).await;
        Ok(local::have(&self.inner.store, hashes.to_vec(), false).await)
    }

    /// Fetches missing chunks from `sources` within the repair rate limit.
    pub(super) async fn fetch_here(&self, hashes: &[ChunkHash], sources: &[u64]) {
        let states = local::have(&self.inner.store, hashes.to_vec(), false).await;
        let lacking: Vec<ChunkHash> = hashes
            .iter()
            .zip(states)
            .filter_map(|(hash, state)| (state != ChunkState::Intact).then_some(*hash))
            .collect();
        for part in lacking.chunks(FETCHES_AT_ONCE) {
            let mut wanted = part.to_vec();
            // A dead source would add a timeout to each part.
            let (silent, answering): (Vec<u64>, Vec<u64>) = sources.iter().partition(|id| self.is_suspect(**id));
            for source in answering.iter().chain(&silent) {
                if wanted.is_empty() {
                    break;
                }
                if *source == self.inner.node {
                    continue;
                }
                let Ok(got) = self.inner.peers.get(*source, &wanted).await else {
                    continue;
                };
                let mut arrived = Vec::new();
                for got in got {
                    if let ChunkRead::Bytes(bytes) = got
                        && let Ok(chunk) = Chunk::new(bytes)
                    {
                        arrived.push(chunk);
                    }
                }
                self.keep(&self.inner.store, &mut wanted, arrived).await;
            }
        }
    }

    async fn keep(&self, store: &Store, wanted: &mut Vec<ChunkHash>, arrived: Vec<Chunk>) {
        let bytes: usize = arrived.iter().map(|chunk| chunk.bytes().len()).sum();
        self.inner.repair_pace.pass(bytes as u64).await;
        if let Err(error) = local::put_unpinned(store, arrived.iter()).await {
            tracing::warn!(%error, "failed to store chunk replicas");
            return;
        }
        wanted.retain(|hash| arrived.iter().all(|chunk| chunk.hash() != *hash));
    }

    /// The state of chunks on this node. Chunks that are found to be damaged are repaired.
    pub(super) async fn states_here(&self, hashes: Vec<ChunkHash>, deep: bool) -> Vec<ChunkState> {
        let states = local::have(&self.inner.store, hashes.clone(), deep).await;
        for (hash, state) in hashes.into_iter().zip(&states) {
            if *state == ChunkState::Damaged {
                self.heal(hash);
            }
        }
        states
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(number: u64) -> ChunkHash {
        ChunkHash::of(&number.to_le_bytes())
    }

    #[test]
    fn the_most_dangerous_come_first_and_no_more_than_allowed_are_kept() {
        let repairs = Repairs::new(6);
        repairs.add(name(1), 1);
        repairs.add(name(2), 1);
        repairs.add(name(2), 2);
        repairs.add(name(2), 2);
        repairs.add(name(3), 1);
        // One holder gets no more than half of the room.
        repairs.add(name(4), 1);
        repairs.add(name(4), 2);
        repairs.add(name(5), 3);
        repairs.add(name(6), 4);
        let status = repairs.status();
        assert_eq!((status.waiting, status.forgotten), (6, 2));
        let now = Instant::now();
        let taken = repairs.take(now);
        assert_eq!(taken.len(), 3);
        assert_eq!((taken[0].0, taken[0].1.len()), (1, 3));
        assert_eq!(taken[0].1[0], name(2));
        assert_eq!(taken[1].1[0], name(2));
        assert_eq!(repairs.status().waiting, 6, "none has been made yet");
        for (holder, _) in taken {
            repairs.end(holder, Vec::new(), now);
        }
        assert_eq!(repairs.status().waiting, 0);
        repairs.add(name(4), 1);
        assert_eq!(repairs.status().waiting, 1, "there is room again");
    }

    #[test]
    fn a_dead_holder_keeps_nobody_waiting() {
        let repairs = Repairs::new(10_000);
        let (dead, slow, good) = (1, 2, 3);
        for number in 0..4 * BATCH as u64 {
            // The dead node's chunks are the most at risk.
            repairs.add(name(number), dead);
            repairs.add(name(number), slow);
            repairs.add(name(1_000_000 + number), good);
        }
        let began = Instant::now();
        let mut made = 0;
        for (holder, hashes) in repairs.take(began) {
            if holder == dead {
                repairs.end(dead, hashes, began);
            } else if holder == good {
                made += hashes.len();
                repairs.end(good, Vec::new(), began);
            }
        }
        for _ in 0..3 {
            let taken = repairs.take(began);
            assert_eq!(taken.len(), 1, "the others have to wait");
            assert_eq!(taken[0].0, good);
            made += taken[0].1.len();
            repairs.end(good, Vec::new(), began);
        }
        assert_eq!(made, 4 * BATCH);
        assert!(repairs.take(began).is_empty());
        let again = repairs.take(began + RETRY_PAUSE);
        assert_eq!((again.len(), again[0].0), (1, dead));
        assert_eq!(repairs.status().waiting, 8 * BATCH as u64);
    }
}
