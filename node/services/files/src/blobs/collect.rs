//! Garbage collection: deletes unreferenced chunks, and copies that belong on other nodes (`surplus`).
//!
//! Each node collects its own store. It reads every manifest of every environment once (`references`), lists its chunks and
//! collects those that are not referenced. `early` does so without the grace period. Races and failures are handled as follows:
//!
//! * **A manifest is committed after the scan for it.** Its chunks were stored or pinned shortly before. The store never
//!   collects a chunk that was put less than the grace period before the pass began, or one that an upload has pinned.
//! * **A new manifest references old chunks**, as with a file copy, a completed multipart upload, or chunks that an
//!   upload found already stored. The writer pins all the chunks before the commit, which counts as a put.
//! * **A file is replaced during a download.** A chunk that is found unreferenced for the first time is only recorded
//!   (`found`). It is deleted if it is still unreferenced after the maximum download time.
//! * **The continuous backup is behind** (`backup`). What a pass has found is kept until that backup has passed it.
//! * **A record moves during the scan**: parts become a file, or a file is deleted and remains restorable. Collections
//!   are read in the order of such moves, so a record that has left one is found in the next. Chunks that became a file
//!   were also pinned.
//! * **A manifest cannot be read**, or an environment does not respond. The pass ends without collecting anything.
//! * **A chunk list is lost**: every node responds, and none has it. That part of the file can never be read again, so
//!   the pass continues without it. Otherwise one such file would block collection on all nodes forever.
//! * **An environment is not yet known on this node.** Either the environment is younger than the grace period, or the
//!   cluster map is older than that. Only a partitioned node has such an old map, and it cannot read manifests either.

mod backup;
mod early;

use std::collections::HashSet;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::watch;
use yunbase_base::clock::Clock;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::mutant;
use yunbase_chunkstore::placement::Layout;
use yunbase_chunkstore::{ChunkHash, CollectError, Listed};
use yunbase_jobs::every;

pub use self::backup::BackupProgress;
use super::Blobs;
use super::found::Found;
use super::references::References;
use super::surplus::Surplus;
use crate::error::{StorageError, StorageResult};
use crate::manifests::Manifests;

/// Chunks that the store lists, or collects, at once.
const STEP: usize = 4096;
/// Candidates that are in memory at once.
const BATCH: usize = 16 * STEP;
/// Delay before the first pass, in which the groups elect their leaders.
const FIRST_PAUSE: Duration = Duration::from_secs(5);
/// A shorter grace period implies a setup, such as a test, that expects prompt deletion and has no long downloads.
const GRACE_OF_TESTS: Duration = Duration::from_secs(300);

/// Finds unreferenced chunks.
pub struct Collector {
    pub(super) blobs: Blobs,
    manifests: Manifests,
    pub(super) map: SharedMap,
    clock: Arc<dyn Clock>,
    grace: Duration,
    /// How long a chunk must stay unreferenced.
    unreferenced_for: Duration,
    /// Candidates from the last pass that was allowed to delete.
    found: Mutex<Arc<Found>>,
    surplus: Surplus,
    /// Weak, because the backups hold the files.
    backup: OnceLock<Weak<dyn BackupProgress>>,
}

/// Unreferenced chunk counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Unnamed {
    /// Neither the grace period, a download nor the continuous backup keeps them: the next pass deletes them.
    pub past_grace: u64,
    /// The rest: recently put, only recently unreferenced, or not backed up yet.
    pub within_grace: u64,
}

/// Selects the local chunks to examine.
#[derive(Default)]
struct CandidateFilter {
    /// Chunks past their grace period at this Unix time in milliseconds.
    past_grace_at_ms: Option<u64>,
    /// Those that belong elsewhere in this layout.
    surplus_in: Option<Arc<Layout>>,
}

impl Collector {
    /// A collector for this node's chunks. Chunks are kept for `grace` even if they are reported as unreferenced.
    pub fn new(blobs: Blobs, manifests: Manifests, map: SharedMap, clock: Arc<dyn Clock>, grace: Duration) -> Self {
        let limits = &blobs.inner.limits;
        let unreferenced_for = match grace < GRACE_OF_TESTS {
            true => Duration::ZERO,
            false => limits.download_time.min(grace),
        };
        Self {
            surplus: Surplus::new(limits.repair_bytes_per_second),
            blobs,
            manifests,
            map,
            clock,
            grace,
            unreferenced_for,
            found: Mutex::default(),
            backup: OnceLock::new(),
        }
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.clock.now_unix_ms()).unwrap_or(0)
    }

    /// Collects until the node stops.
    pub fn run(self: Arc<Self>, stopping: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let pass = || async {
                match self.pass().await {
                    Ok(0) => {}
                    Ok(deleted) => tracing::info!(deleted, "deleted unreferenced chunks"),
                    Err(error) => return Some(format!("chunk garbage collection failed: {error}")),
                }
                None
            };
            let passes = every(self.blobs.inner.limits.collect_interval, stopping);
            tokio::select! {
                () = passes.first_after(FIRST_PAUSE).cancel_on_stop().run(pass) => {}
                () = Box::pin(self.collect_early()) => {}
            }
        })
    }

    /// Runs one pass over the local chunks; returns the number of unreferenced ones deleted.
    pub async fn pass(&self) -> StorageResult<u64> {
        let began_ms = self.now_ms();
        let mut known = self.found.lock().clone();
        if known.ended_ms > began_ms {
            // The clock moved backwards, so the age of the last pass is unknown.
            known = Arc::default();
        }
        // The store deletes nothing until the pins from before its start have expired. Candidates can be recorded meanwhile.
        let probe = self.blobs.inner.store.collect(&[], began_ms).await;
        let may_delete = !matches!(probe, Err(CollectError::TooEarly { .. }));
        let is_prompt = self.is_prompt().await;
        let only_records = known.ended_ms == 0 && !is_prompt;
        let is_due = (may_delete || only_records) && self.is_due(&known, began_ms).await;
        let layout = self.surplus.settled_layout(&self.blobs, began_ms);
        // Where every node holds every chunk, no copy is surplus.
        let layout = layout.filter(|layout| may_delete && layout.hosts().len() > layout.copies());
        if !is_due && layout.is_none() {
            return Ok(0);
        }
        let mut found = Found::default();
        let (mut deleted, mut removed) = (0, 0);
        let (mut after, mut references) = (None, None);
        loop {
            let wanted = CandidateFilter {
                past_grace_at_ms: Some(began_ms),
                // Unreferenced chunks are deleted on any node.
                surplus_in: layout.clone().filter(|_| !is_due),
            };
            let (candidates, next) = self.candidates(after, &wanted).await?;
            let mut surplus: Vec<ChunkHash> = match &layout {
                Some(layout) => {
                    let node = self.blobs.inner.node;
                    let names = candidates.iter().copied();
                    names.filter(|hash| !layout.holds(node, hash)).collect()
                }
                None => Vec::new(),
            };
            let unnamed = self.unnamed(candidates, &mut references).await?;
            surplus.retain(|hash| !unnamed.contains(hash));
            if is_due {
                let awaited = (!is_prompt).then_some(&*known);
                deleted += self.delete(unnamed, began_ms, awaited, &mut found).await?;
            }
            if let Some(layout) = &layout {
                let surplus = self.surplus.remove(&self.blobs, layout, &surplus, began_ms);
                removed += surplus.await?;
            }
            match next {
                Some(next) => after = Some(next),
                None => break,
            }
        }
        if is_due {
            found.ended_ms = self.now_ms();
            *self.found.lock() = Arc::new(found);
        }
        if removed > 0 {
            tracing::info!(removed, "removed chunk replicas that belong on other nodes");
        }
        Ok(deleted)
    }

    /// Whether a pass starting at `began_ms` may delete `found`.
    async fn is_due(&self, found: &Found, began_ms: u64) -> bool {
        let unreferenced_for_ms = self.unreferenced_for.as_millis() as u64;
        found.ended_ms.saturating_add(unreferenced_for_ms) <= began_ms
            && (found.ended_ms == 0 || self.is_backed_up(found.ended_ms).await)
    }

    /// Whether one pass both finds and deletes a chunk, because neither downloads nor a continuous backup are awaited.
    async fn is_prompt(&self) -> bool {
        self.unreferenced_for.is_zero() && self.is_backed_up(u64::MAX).await
    }

    /// Deletes the chunks that the last pass also found, and records the rest. Without `known`, deletes all.
    async fn delete(
        &self,
        unnamed: HashSet<ChunkHash>,
        began_ms: u64,
        known: Option<&Found>,
        found: &mut Found,
    ) -> StorageResult<u64> {
        let (known_ones, new): (Vec<ChunkHash>, Vec<ChunkHash>) =
            unnamed.into_iter().partition(|hash| known.is_none_or(|known| known.has(hash)));
        found.add(new.into_iter());
        // A chunk put since the last pass was referenced in between, possibly until a moment ago.
        let as_of_ms = match known {
            None => began_ms,
            Some(known) => {
                let grace_ms = self.grace.as_millis() as u64;
                began_ms.min(known.ended_ms.saturating_add(grace_ms))
            }
        };
        let mut deleted = 0;
        for part in known_ones.chunks(STEP) {
            let collected = self.blobs.inner.store.collect(part, as_of_ms).await;
            let collected = collected.map_err(|error| StorageError::Unavailable(error.to_string()))?;
            deleted += collected.deleted as u64;
        }
        Ok(deleted)
    }

    /// Counts the currently unreferenced chunks.
    pub async fn count(&self) -> StorageResult<Unnamed> {
        let mut counted = Unnamed::default();
        let found = self.found.lock().clone();
        let began_ms = self.now_ms();
        let is_due = self.is_due(&found, began_ms).await;
        let is_prompt = self.is_prompt().await;
        let (mut after, mut references) = (None, None);
        loop {
            let (all, next) = self.candidates(after, &CandidateFilter::default()).await?;
            let unnamed = self.unnamed(all, &mut references).await?;
            let names: Vec<ChunkHash> = unnamed.into_iter().collect();
            for part in names.chunks(STEP) {
                let infos = self.blobs.inner.store.infos(part.to_vec()).await;
                let infos = infos.map_err(|error| StorageError::Unavailable(error.to_string()))?;
                for (hash, info) in part.iter().zip(infos) {
                    let Some(info) = info else {
                        continue;
                    };
                    let is_past = self.is_past_grace(info.put_ms, began_ms);
                    if is_past && is_due && (is_prompt || found.has(hash)) {
                        counted.past_grace += 1;
                    } else {
                        counted.within_grace += 1;
                    }
                }
            }
            match next {
                Some(next) => after = Some(next),
                None => return Ok(counted),
            }
        }
    }

    fn is_past_grace(&self, put_ms: u64, now_ms: u64) -> bool {
        let past = put_ms.saturating_add(self.grace.as_millis() as u64) <= now_ms;
        past || mutant::has("collect-pinned")
    }

    fn is_wanted(&self, listed: &Listed, wanted: &CandidateFilter) -> bool {
        let is_old = |now_ms| self.is_past_grace(listed.info.put_ms, now_ms);
        let is_surplus = |layout: &Arc<Layout>| !layout.holds(self.blobs.inner.node, &listed.hash);
        wanted.past_grace_at_ms.is_none_or(is_old) && wanted.surplus_in.as_ref().is_none_or(is_surplus)
    }

    /// Some chunks after `after`, and the position to continue from.
    async fn candidates(
        &self,
        mut after: Option<ChunkHash>,
        wanted: &CandidateFilter,
    ) -> StorageResult<(HashSet<ChunkHash>, Option<ChunkHash>)> {
        let mut candidates = HashSet::new();
        while candidates.len() < BATCH {
            let listed = self.blobs.inner.store.list(after, STEP).await;
            let listed = listed.map_err(|error| StorageError::Unavailable(error.to_string()))?;
            let Some(last) = listed.last() else {
                return Ok((candidates, None));
            };
            after = Some(last.hash);
            let is_wanted = |listed: &&Listed| self.is_wanted(listed, wanted);
            let chosen = listed.iter().filter(is_wanted);
            candidates.extend(chosen.map(|listed| listed.hash));
        }
        Ok((candidates, after))
    }

    /// The `candidates` that no manifest references. The first call of a pass that has candidates reads the manifests.
    async fn unnamed(
        &self,
        mut candidates: HashSet<ChunkHash>,
        references: &mut Option<References>,
    ) -> StorageResult<HashSet<ChunkHash>> {
        if references.is_none() && !candidates.is_empty() {
            *references = Some(self.references().await?);
        }
        if let Some(references) = references {
            candidates.retain(|hash| !references.may_have(hash));
        }
        Ok(candidates)
    }

    /// Reads every manifest of every environment.
    async fn references(&self) -> StorageResult<References> {
        let inner = &self.blobs.inner;
        let status = inner.store.status().await;
        let here: u64 = status.disks.iter().map(|disk| disk.chunks).sum();
        let layout = inner.layout.get();
        let shares = layout.hosts().len().div_ceil(layout.copies().max(1)).max(1);
        let bytes_max = inner.limits.candidates_max.saturating_mul(64);
        let mut references = References::new(here * shares as u64, bytes_max);
        let mut lost = 0_u64;
        for (env, _) in self.map.with_chunks() {
            let mut contents = self.manifests.contents(&env);
            while let Some(page) = contents.next().await? {
                for (_, content) in page {
                    let mut parts = self.blobs.parts(&content)?;
                    loop {
                        let list = parts.next_list();
                        let named = match parts.next().await {
                            Ok(None) => break,
                            Ok(Some((_, pieces))) => pieces,
                            Err(error) => {
                                self.check_lost(list, error).await?;
                                lost += 1;
                                Vec::new()
                            }
                        };
                        for hash in named.iter().map(|piece| piece.hash).chain(list) {
                            references.add(&hash);
                        }
                    }
                }
            }
        }
        if lost > 0 {
            tracing::warn!(
                lists = lost,
                "no node has an intact copy of some chunk lists: parts of files are lost, and \
                 chunks referenced only by these lists are deleted; run `yunbase storage verify` \
                 to list the affected files"
            );
        }
        Ok(references)
    }

    /// Returns the error from reading a chunk list, unless the list is lost: every node responds and none has an intact
    /// copy. The list is fetched again because deletion is irreversible, and a list that is readable but fails to decode is
    /// not lost.
    async fn check_lost(&self, list: Option<ChunkHash>, error: StorageError) -> StorageResult<()> {
        let (StorageError::Damaged(_), Some(list)) = (&error, list) else {
            return Err(error);
        };
        match self.blobs.fetch(&[list]).await {
            Err(StorageError::Damaged(_)) => Ok(()),
            Err(other) => Err(other),
            Ok(_) => Err(error),
        }
    }
}

#[cfg(test)]
mod tests;
