//! The status of this node's chunks, sampled periodically so that status requests do not wait for disks.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_chunkstore::DiskState;
use yunbase_net::peer_proto::ChunksReport;

use crate::Files;

/// How old an answer may be.
const INTERVAL: Duration = Duration::from_secs(2);

/// The last look.
#[derive(Clone, Default)]
pub struct StatusBoard {
    last: Arc<ArcSwap<ChunksReport>>,
}

impl StatusBoard {
    /// The last look.
    pub fn get(&self) -> ChunksReport {
        ChunksReport::clone(&self.last.load())
    }

    /// Looks from time to time until the node stops.
    pub fn run(self, files: Files, mut stopping: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let work = async {
                let mut audits = files.auditor().watch();
                loop {
                    self.last.store(Arc::new(look(&files).await));
                    // Node removal waits for the results of replica checks, so refresh as soon as they change.
                    tokio::select! {
                        _ = tokio::time::timeout_at(yunbase_jobs::pause_end(INTERVAL), audits.changed()) => {}
                        () = files.auditor().joined.notified() => {}
                    }
                }
            };
            tokio::select! {
                () = work => {}
                _ = stopping.wait_for(|stopping| *stopping) => {}
            }
        })
    }
}

async fn look(files: &Files) -> ChunksReport {
    let store = files.blobs().store().status().await;
    let repairs = files.blobs().repairs().status();
    let audits = files.auditor().status();
    let problem = |state: &DiskState| match state {
        DiskState::Writable => None,
        DiskState::Full => Some("the disk is full and accepts no new chunks".to_owned()),
        DiskState::ReadOnly { reason } => Some(format!("the disk is read-only: {reason}")),
        DiskState::Absent { reason } => Some(format!("the disk could not be opened: {reason}")),
    };
    let sum = |of: fn(&yunbase_chunkstore::DiskStatus) -> u64| store.disks.iter().map(of).sum();
    let chunks = sum(|disk| disk.chunks);
    ChunksReport {
        chunks,
        plain_bytes: sum(|disk| disk.plain_bytes),
        stored_bytes: files.blobs().store().disk_bytes(),
        free_bytes: sum(|disk| disk.space.free_bytes),
        total_bytes: sum(|disk| disk.space.total_bytes),
        damaged_chunks: sum(|disk| disk.corrupt_chunks),
        missing_copies: repairs.waiting.max(files.auditor().missing_copies(chunks)),
        repaired_copies: repairs.repaired,
        audits: audits.finished,
        audited_files: audits.files,
        lost_chunks: audits.last.lost_chunks,
        problems: store
            .disks
            .iter()
            .filter_map(|disk| Some(format!("{}: {}", disk.name, problem(&disk.state)?)))
            .collect(),
        groups: audits.groups,
    }
}
