//! The node's chunk storage: its disks, access to the chunks of other nodes, and the background tasks.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use tokio::sync::{mpsc, watch};
use yunbase_base::identity::DataDir;
use yunbase_chunkstore::background::{self, Pace};
use yunbase_chunkstore::{Store, StoreOptions, initialize_disk};
use yunbase_cluster::votes;
use yunbase_files::blobs::layout::SharedLayout;
use yunbase_files::blobs::peers::ChunkPeers;
use yunbase_files::blobs::{BlobLimits, Blobs, releases, repairs};
use yunbase_files::{Files, StorageLimits};
use yunbase_net::lanes;

use super::replication::Replication;
use super::tasks::Spawner;
use crate::config::Config;

/// Damaged chunks that a scrub may report before somebody listens.
const CORRUPT_QUEUE: usize = 1024;

/// What the cluster shall know of a node's disks for chunks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ChunkDisks {
    /// Their size in GiB.
    pub(super) weight: i64,
    /// Their markers.
    pub(super) markers: Vec<String>,
}

/// Opens the disks for chunks. A folder that is empty or missing becomes a new disk: what belonged on it is fetched from others.
pub(super) async fn open_store(config: &Config, data: &DataDir) -> anyhow::Result<Store> {
    let dirs: Vec<PathBuf> = match config.chunk_dirs.is_empty() {
        true => vec![data.path().join("chunks")],
        false => config.chunk_dirs.iter().map(PathBuf::from).collect(),
    };
    for dir in &dirs {
        let is_new = match std::fs::read_dir(dir) {
            Ok(mut entries) => entries.next().is_none(),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => true,
            Err(error) => {
                return Err(error).with_context(|| format!("failed to inspect {}", dir.display()));
            }
        };
        if is_new {
            let disk = initialize_disk(dir)
                .with_context(|| format!("failed to initialize {} as a chunk disk", dir.display()))?;
            tracing::info!(dir = %dir.display(), %disk, "initialized a new chunk disk");
        }
    }
    let options = StoreOptions {
        cache_bytes: config.chunk_cache_bytes,
        reserve_bytes: config.chunk_reserve_bytes,
        grace: config.chunk_grace,
        pin_lease: config.chunk_pin_lease,
        ..StoreOptions::default()
    };
    Store::open(&dirs, options).await.context("failed to open the chunk disks")
}

/// The description of the store's disks that is reported to the cluster.
pub(super) async fn disks_of(store: &Store) -> ChunkDisks {
    let status = store.status().await;
    let disks = status.disks.iter().filter(|disk| disk.id.is_some());
    let bytes: u64 = disks.clone().map(|disk| disk.space.total_bytes).sum();
    ChunkDisks {
        weight: i64::try_from(bytes >> 30).unwrap_or(i64::MAX).max(1),
        markers: disks.filter_map(|disk| disk.id).map(|id| id.to_string()).collect(),
    }
}

/// Files over the store.
pub(super) fn files(node: &Replication, store: Store) -> Files {
    let Replication { config, identity, map, .. } = node;
    let usual = BlobLimits::default();
    let limits = BlobLimits {
        audit_interval: config.chunk_audit_interval,
        collect_interval: config.chunk_collect_interval,
        // If the grace period for chunks is short, surplus copies should not be kept longer than that.
        layout_calm: usual.layout_calm.min(config.chunk_grace),
        ..usual
    };
    let peers = ChunkPeers::new(node.endpoints.clone(), lanes::bulk_channel, limits.call_timeout, limits.suspicion);
    let layout = SharedLayout::new(map.clone());
    let blobs = Blobs::new(identity.node_id, store, layout, peers, limits);
    let (router, members) = (Arc::downgrade(&node.router), map.clone());
    blobs.find_sole_voter_with(move || votes::sole_voter(&*router.upgrade()?, &members));
    let limits = StorageLimits {
        request_timeout: config.request_timeout,
        retention: config.file_retention,
        ..StorageLimits::default()
    };
    let clock = Arc::new(yunbase_base::clock::SystemClock);
    Files::new(node.execute.clone(), blobs, map.clone(), clock, limits, config.chunk_grace)
}

/// Starts the background tasks: compaction, scrubbing, repair, replica checks and garbage collection.
pub(super) fn start(jobs: &Spawner) {
    jobs.spawn("chunk-compaction", |node, services, stop| {
        let store = services.files.blobs().store().clone();
        // Collection makes the work, so compaction looks for it at least as often.
        let interval = node.config.chunk_collect_interval.max(Duration::from_secs(1));
        let pace = Pace { idle: Pace::COMPACTION.idle.min(interval), ..Pace::COMPACTION };
        Box::pin(async move { background::compact(&store, &pace, stopped(stop)).await })
    });
    jobs.spawn("chunk-scrub", |_, services, stop| Box::pin(scrub(services.files.blobs().clone(), stop)));
    jobs.spawn("chunk-repair", |_, services, stop| repairs::run(services.files.blobs().clone(), stop));
    jobs.spawn("chunk-release", |_, services, stop| releases::run(services.files.blobs().clone(), stop));
    jobs.spawn("chunk-check", |node, services, stop| {
        let auditor = services.files.auditor().clone();
        auditor.run(node.router.clone(), stop)
    });
    jobs.spawn("chunk-collection", |_, services, stop| services.files.collector().clone().run(stop));
    jobs.spawn("chunk-status", |_, services, stop| {
        let status = services.chunk_status.clone();
        status.run(services.files.clone(), stop)
    });
}

/// Finds corrupt chunks and queues their repair.
async fn scrub(blobs: Blobs, stop: watch::Receiver<bool>) {
    let (corrupt, mut found) = mpsc::channel(CORRUPT_QUEUE);
    let healing = async {
        while let Some(hash) = found.recv().await {
            blobs.heal(hash);
        }
    };
    tokio::select! {
        () = background::scrub(blobs.store(), &Pace::SCRUB, &corrupt, stopped(stop)) => {}
        () = healing => {}
    }
}

async fn stopped(mut stop: watch::Receiver<bool>) {
    let _ = stop.wait_for(|stopping| *stopping).await;
}

/// Whether two sizes are different enough to move chunks for it.
pub(super) fn is_resized(known: Option<i64>, weight: i64) -> bool {
    known.is_none_or(|known| known.abs_diff(weight) > known.unsigned_abs() / 10)
}

/// How long a stop waits for the store.
pub(super) const CLOSE_TIMEOUT: Duration = Duration::from_secs(3);
