//! Early collection: deletes unreferenced chunks without the grace period, after a purge or when a disk is short of space.
//!
//! What the grace period assumes is established instead, from the report of every node (`activity`):
//!
//! * **Uploads and restores.** The fence is the start of the oldest one on any node. Whatever they rely on was put or pinned
//!   since, and is kept. Those that began earlier have ended. For commits whose outcome they did not learn, the scan waits
//!   until their requests have timed out, and then for a write in every group, which follows them in the log.
//! * **Unknown environments and nodes.** All nodes must know the same ones.
//! * **Backups.** A backup reads chunks after their manifests, so a pass that nobody asked for waits until no backup is
//!   reading. A purge does not, because a backup can take days. A full copy that misses content starts over.
//! * **The continuous backup** reads content some time after its change, so every pass waits until that backup has stored
//!   all changes up to the end of the scan.
//!
//! A download of a file that has been replaced or purged is not protected, and fails.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use yunbase_chunkstore::ChunkHash;
use yunbase_net::peer_proto::ChunkActivityReport;

use super::{CandidateFilter, Collector};
use crate::error::{StorageError, StorageResult};

/// Longer than the default timeout of a commit.
const SETTLE_TIME: Duration = Duration::from_secs(15);
/// Without a purge, downloads of replaced files get this long to finish.
const DOWNLOAD_TIME: Duration = Duration::from_secs(60);
const BACKUP_POLL: Duration = Duration::from_secs(2);
/// The pause between attempts doubles within these limits while they gain nothing.
const PAUSE_MIN: Duration = Duration::from_secs(15);
const PAUSE_MAX: Duration = Duration::from_secs(900);

/// The outcome of an early pass.
#[derive(Debug)]
pub(super) struct EarlyPass {
    pub(super) deleted: u64,
    /// Unreferenced chunks that an upload or a disk error has kept.
    pub(super) kept: u64,
    /// Chunks put since this time were kept.
    fence_ms: u64,
}

impl Collector {
    /// Serves requests to purge, and relieves a disk that is short of space. Never returns.
    pub(super) async fn collect_early(&self) {
        let mut unfinished = None;
        loop {
            tokio::select! {
                () = self.blobs.inner.activity.purge.notified() => {}
                () = self.between_purges(unfinished) => {}
            }
            let asked_ms = self.now_ms();
            unfinished = (!self.purge(asked_ms).await).then_some(asked_ms);
        }
    }

    /// Retries the purge that was requested at `unfinished`, then watches the disks. Never returns.
    async fn between_purges(&self, mut unfinished: Option<u64>) {
        let mut pause = PAUSE_MIN;
        loop {
            tokio::time::sleep(pause).await;
            let is_done = if let Some(asked_ms) = unfinished {
                let is_done = self.purge(asked_ms).await;
                unfinished = unfinished.filter(|_| !is_done);
                is_done
            } else if self.blobs.inner.store.is_short().await {
                let pass = logged(self.early_pass(SETTLE_TIME, Some(DOWNLOAD_TIME)).await);
                pass.is_some_and(|pass| pass.deleted > 0)
            } else {
                true
            };
            pause = match is_done {
                true => PAUSE_MIN,
                false => PAUSE_MAX.min(2 * pause),
            };
        }
    }

    /// Returns whether everything that was unreferenced at `asked_ms` is deleted.
    async fn purge(&self, asked_ms: u64) -> bool {
        let pass = logged(self.early_pass(SETTLE_TIME, None).await);
        pass.is_some_and(|pass| pass.kept == 0 || asked_ms <= pass.fence_ms)
    }

    /// Waits `settle` before the scan for references. With `linger`, which a purge lacks, waits that long after it, and
    /// then for all backups that are reading.
    pub(super) async fn early_pass(&self, settle: Duration, linger: Option<Duration>) -> StorageResult<EarlyPass> {
        let store = &self.blobs.inner.store;
        let (began, began_ms) = (Instant::now(), self.now_ms());
        let reports = self.all_reports().await?;
        if reports.windows(2).any(|pair| pair[0].view != pair[1].view) {
            return Err(StorageError::Unavailable(
                "the nodes do not know the same nodes and environments yet".to_owned(),
            ));
        }
        let ages = reports.iter().map(|report| report.upload_age_ms);
        let age_ms = ages.max().unwrap_or(0);
        let mut fence_ms = began_ms.saturating_sub(age_ms);
        if age_ms > 0 {
            // Pins still hold if the clock was put forward during an upload. Without an upload, any pin is a leftover.
            fence_ms = fence_ms.min(store.pinned_since_ms());
        }
        tokio::time::sleep(settle).await;
        let (map, mut groups) = (self.map.get(), HashSet::new());
        for (env, group) in &map.environments {
            if groups.insert(*group) {
                self.manifests.settle(env).await?;
            }
        }
        let mut references = Some(self.references().await?);
        let scanned_ms = self.now_ms();
        tokio::time::sleep(linger.unwrap_or_default()).await;
        while !self.is_backed_up(scanned_ms).await {
            tokio::time::sleep(BACKUP_POLL).await;
        }
        if linger.is_some() {
            while self.is_backing_up().await? {
                tokio::time::sleep(BACKUP_POLL).await;
            }
        }
        let (mut deleted, mut kept, mut after) = (0, 0, None);
        loop {
            let (all, next) = self.candidates(after, &CandidateFilter::default()).await?;
            let unnamed = self.unnamed(all, &mut references).await?;
            let unnamed: Vec<ChunkHash> = unnamed.into_iter().collect();
            // If the clock was put back meanwhile, new chunks look older than the fence.
            let ago_ms = began.elapsed().as_millis() as u64 + age_ms;
            let before_ms = fence_ms.min(self.now_ms().saturating_sub(ago_ms));
            let collected = store.collect_before(&unnamed, before_ms).await;
            if collected.failed > 0 {
                return Err(StorageError::Unavailable(format!(
                    "failed to record the deletion of {} chunks: a disk is read-only or has no free space",
                    collected.failed
                )));
            }
            deleted += collected.deleted as u64;
            kept += (collected.pinned + collected.fresh) as u64;
            after = next;
            if after.is_none() {
                return Ok(EarlyPass { deleted, kept, fence_ms });
            }
        }
    }

    async fn is_backing_up(&self) -> StorageResult<bool> {
        let reports = self.all_reports().await?;
        Ok(reports.iter().any(|report| report.is_backing_up))
    }

    async fn all_reports(&self) -> StorageResult<Vec<ChunkActivityReport>> {
        let reports = self.blobs.reports(&self.map, false).await;
        let required = reports.into_iter().map(|(node, report)| {
            report.ok_or_else(|| StorageError::Unavailable(format!("node {node} did not report its uploads")))
        });
        required.collect()
    }
}

fn logged(outcome: StorageResult<EarlyPass>) -> Option<EarlyPass> {
    match &outcome {
        Ok(pass) => tracing::info!(
            deleted = pass.deleted,
            kept = pass.kept,
            "collected unreferenced chunks before the end of their grace period"
        ),
        Err(error) => tracing::warn!(%error, "failed to collect chunks early; retrying later"),
    }
    outcome.ok()
}
