//! Status reporting.

use super::Store;
use crate::disk::{DiskId, DiskSpace};
use crate::record::HEADER_BYTES;
use crate::volume::DiskState;

/// A disk and what is on it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiskStatus {
    /// Its directory.
    pub name: String,
    /// Its identity; `None` when it could not be opened.
    pub id: Option<DiskId>,
    /// Its health.
    pub state: DiskState,
    /// Disk space.
    pub space: DiskSpace,
    /// Its segment files.
    pub segments: u64,
    /// Chunks that are intact as far as is known.
    pub chunks: u64,
    /// Their bytes.
    pub plain_bytes: u64,
    /// Their bytes as they are stored.
    pub stored_bytes: u64,
    /// Unused segment bytes, which compaction reclaims.
    pub dead_bytes: u64,
    /// Chunks that were found damaged and have not been put again.
    pub corrupt_chunks: u64,
    /// Reads that the device refused since the start.
    pub read_errors: u64,
}

/// The store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreStatus {
    /// Every disk, those that could not be opened last.
    pub disks: Vec<DiskStatus>,
    /// Uploads that have pins.
    pub uploads: usize,
}

impl Store {
    /// Current status.
    pub async fn status(&self) -> StoreStatus {
        let mut disks = self
            .blocking(|inner| {
                let status = |disk: &super::Mounted| disk_status(&disk.volume);
                inner.disks.iter().map(status).collect::<Vec<_>>()
            })
            .await;
        disks.extend(self.inner.absent.iter().map(absent_status));
        let now = self.inner.edges.monotonic();
        let uploads = self.inner.pins.lock().count(now);
        StoreStatus { disks, uploads }
    }

    /// The space that the segments of all disks take, including deleted chunks that have not been reclaimed.
    pub fn disk_bytes(&self) -> u64 {
        let disks = self.inner.disks.iter();
        disks.map(|disk| disk.volume.disk_bytes()).sum()
    }

    /// Whether a disk has less free space than twice its reserve.
    pub async fn is_short(&self) -> bool {
        self.blocking(|inner| inner.disks.iter().any(|disk| disk.volume.is_short())).await
    }
}

fn disk_status(volume: &crate::volume::Volume) -> DiskStatus {
    let totals = volume.totals();
    let headers = totals.segments * HEADER_BYTES as u64;
    DiskStatus {
        name: volume.name().to_owned(),
        id: Some(volume.id()),
        state: volume.state(),
        space: volume.space().unwrap_or_default(),
        segments: totals.segments,
        chunks: totals.live.live_chunks,
        plain_bytes: totals.live.live_plain_bytes,
        stored_bytes: totals.live.live_stored_bytes,
        dead_bytes: totals.file_bytes.saturating_sub(totals.live.live_record_bytes + headers),
        corrupt_chunks: volume.quarantined(),
        read_errors: volume.read_errors(),
    }
}

fn absent_status(absent: &super::Absent) -> DiskStatus {
    DiskStatus {
        name: absent.name.clone(),
        id: None,
        state: DiskState::Absent { reason: absent.reason.clone() },
        space: DiskSpace::default(),
        segments: 0,
        chunks: 0,
        plain_bytes: 0,
        stored_bytes: 0,
        dead_bytes: 0,
        corrupt_chunks: 0,
        read_errors: 0,
    }
}
