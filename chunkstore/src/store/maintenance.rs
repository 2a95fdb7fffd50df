//! Maintenance in steps: compaction and scrubbing. Each step does a bounded amount of work; what paces them is
//! [`background`](crate::background).

use std::io;

use super::{Damaged, Inner, Store};
use crate::chunk::ChunkHash;
use crate::disk::DiskId;
use crate::volume::{Change, CommitError, START, ScrubPart};

/// Segment bytes per compaction step on each disk. Bounds the memory for moved records.
const COMPACTION_STEP_BYTES: u64 = 8 << 20;

/// Bytes verified per blocking call, so that other calls can run in between.
const VERIFY_STEP_BYTES: u64 = 32 << 20;

/// What a step of compaction did.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CompactionStep {
    /// Bytes of segments dealt with; 0 when there is nothing to do.
    pub bytes: u64,
    /// Segments removed.
    pub removed: usize,
}

/// What a step of scrubbing found.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ScrubStep {
    /// Bytes of segments dealt with.
    pub bytes: u64,
    /// Chunks verified.
    pub chunks: u64,
    /// Damaged chunks, now quarantined. Fetch them from elsewhere and put them again.
    pub corrupt: Vec<ChunkHash>,
    /// Fully scrubbed disks; their next step starts over.
    pub finished: Vec<DiskId>,
}

impl Store {
    /// Compacts part of one segment on each disk, without blocking reads or writes. A failing disk does not stop
    /// the others; its error is in [`status`](Self::status).
    pub async fn compact_step(&self) -> CompactionStep {
        let mut step = CompactionStep::default();
        for disk in 0..self.inner.disks.len() {
            if let Err(error) = self.compact_disk(disk, &mut step).await {
                let disk = self.inner.disks[disk].volume.name();
                tracing::warn!(disk, %error, "compaction step failed");
            }
        }
        step
    }

    async fn compact_disk(&self, disk: usize, step: &mut CompactionStep) -> io::Result<()> {
        let mounted = &self.inner.disks[disk];
        let mut slot = mounted.compaction.lock().await;
        let compaction = match slot.take() {
            Some(compaction) => Some(compaction),
            None => self.blocking(move |inner| inner.disks[disk].volume.begin_compaction()).await?,
        };
        let Some(mut compaction) = compaction else {
            return Ok(());
        };
        let number = compaction.number();
        let (part, compaction) = self
            .blocking(move |inner| {
                let volume = &inner.disks[disk].volume;
                let part = volume.compact_part(&mut compaction, COMPACTION_STEP_BYTES);
                (part, compaction)
            })
            .await;
        let part = part?;
        step.bytes += part.bytes.max(1);
        self.rewrite(disk, part.changes).await?;
        if !part.is_last {
            *slot = Some(compaction);
            return Ok(());
        }
        drop(compaction);
        if !mounted.volume.is_emptied(number) {
            let stragglers = move |inner: &Inner| inner.disks[disk].volume.stragglers(number);
            let stragglers = self.blocking(stragglers).await?;
            self.rewrite(disk, stragglers).await?;
        }
        let remove = move |inner: &Inner| inner.disks[disk].volume.remove_segment(number);
        if self.blocking(remove).await? {
            step.removed += 1;
        }
        Ok(())
    }

    /// Rewrites a segment's live records. All must be durable before the segment is removed.
    async fn rewrite(&self, disk: usize, changes: Vec<Change>) -> io::Result<()> {
        let changes = changes.into_iter().map(|change| (change, None)).collect();
        let answered = self.inner.disks[disk].queue.submit_all(changes).await;
        let failed = answered.into_iter().find_map(|answered| answered.result.err());
        failed.map_or(Ok(()), |error: CommitError| Err(io::Error::other(error)))
    }

    /// Scrubs about `bytes_max` on each disk, resuming after the last step, even across restarts.
    pub async fn scrub_step(&self, bytes_max: u64) -> ScrubStep {
        let mut step = ScrubStep::default();
        for disk in 0..self.inner.disks.len() {
            let scrub = move |inner: &Inner| inner.disks[disk].volume.scrub_part(bytes_max);
            let part = self.blocking(scrub).await;
            self.take_scrubbed(disk, part, &mut step).await;
        }
        step
    }

    /// Reads and verifies every chunk on every disk, without throttling. Does not move the cursor of the
    /// incremental scrub.
    pub async fn verify(&self) -> ScrubStep {
        let mut total = ScrubStep::default();
        for disk in 0..self.inner.disks.len() {
            let mut next = Some(START);
            while let Some(cursor) = next {
                let scrub = move |inner: &Inner| {
                    let volume = &inner.disks[disk].volume;
                    volume.scrub_from(cursor, VERIFY_STEP_BYTES)
                };
                let part = self.blocking(scrub).await;
                next = part.as_ref().ok().and_then(|part| part.next);
                self.take_scrubbed(disk, part, &mut total).await;
            }
        }
        total
    }

    /// Adds a disk's results and quarantines damaged records.
    async fn take_scrubbed(&self, disk: usize, part: io::Result<ScrubPart>, total: &mut ScrubStep) {
        let volume = &self.inner.disks[disk].volume;
        let part = match part {
            Ok(part) => part,
            Err(error) => {
                tracing::warn!(disk = volume.name(), %error, "scrub step failed");
                return;
            }
        };
        total.bytes += part.bytes;
        total.chunks += part.chunks;
        if part.next.is_none() {
            total.finished.push(volume.id());
        }
        let hashes = part.corrupt.iter().map(|(hash, _)| *hash);
        total.corrupt.extend(hashes);
        let damaged = |(hash, at)| Damaged { disk, hash, at };
        self.quarantine(part.corrupt.into_iter().map(damaged).collect()).await;
    }
}
