//! Keeps a node usable on a full disk: the reserve, the ballast file, and the restart after a write ran out of space.
//!
//! Storage whose write has failed is not trusted until it has been opened again. The node therefore restarts, as after a
//! crash, and recovers from its logs.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_chunkstore::{DiskState, Store};
use yunbase_consensus::LogEngine;
use yunbase_router::Router;
use yunbase_router::disk_space::{self, Reserve};

use super::ballast::Ballast;
use super::replication::Replication;
use crate::config::Config;

const NO_SPACE: &str = "No space left on device";
const PAUSE: Duration = Duration::from_secs(1);
/// A database that is stuck at this many checks in a row will not recover.
const STUCK_CHECKS: u32 = 5;
/// Sizes the ballast of a chunk disk, which a start needs only to open the index.
const CHUNK_DISK_RESERVE: Reserve = Reserve(32 << 20);
const CHUNK_DISKS_PAUSE: Duration = Duration::from_secs(5);
/// The free space with which a chunk disk is opened again.
const REOPEN_BYTES: u64 = 64 << 20;

/// Whether `failure` reports ENOSPC. RocksDB and Raft pass the error on only as text.
pub(crate) fn is_out_of_space(failure: &str) -> bool {
    failure.contains(NO_SPACE)
}

/// One ballast for the data folder, and one for each chunk disk on another file system.
fn ballasts(config: &Config) -> Vec<Ballast> {
    let (reserve, is_development) = (Reserve(config.disk_reserve_bytes), config.development_sign_in);
    let device = |folder: &Path| Some(yunbase_os::links(folder).ok()?.file.device);
    let own = device(&config.data_dir);
    // In the folder of the index, so that a disk that was emptied or unmounted gets none.
    let folders = config.chunk_dirs.iter().map(|dir| Path::new(dir).join("index"));
    let others = folders.filter(|folder| device(folder).is_some_and(|other| Some(other) != own));
    let others = others.map(|folder| Ballast::new(&folder, CHUNK_DISK_RESERVE, is_development));
    let data = Ballast::new(&config.data_dir, reserve, is_development);
    std::iter::once(data).chain(others).collect()
}

/// Returns once the disk has room for a start, after releasing the ballast if necessary.
pub(super) async fn make_room(config: &Config) -> anyhow::Result<()> {
    for ballast in ballasts(config) {
        if let Err(error) = ballast.prepare_start() {
            tracing::warn!(%error, "failed to release the ballast file");
        }
    }
    let reserve = Reserve(config.disk_reserve_bytes);
    disk_space::wait_for_room(&config.data_dir, reserve).await?;
    Ok(())
}

/// The free space of the data folder.
pub(super) async fn free_bytes(config: &Config) -> anyhow::Result<u64> {
    let folder = &config.data_dir;
    let free = disk_space::free_bytes(folder).await;
    free.with_context(|| format!("failed to check the free space of {}", folder.display()))
}

/// Starts the job that watches the disks.
pub(super) fn start(node: &Replication, chunks: Store) {
    let (jobs, node) = (&node.jobs, node.clone());
    jobs.spawn("disk-space", move || -> BoxFuture<'static, ()> {
        let reserve = disk_space::run(
            node.config.data_dir.clone(),
            Reserve(node.config.disk_reserve_bytes),
            node.host.clone(),
            node.router.recorder().clone(),
            node.stopping.clone(),
        );
        let keeping = keep_ballasts(ballasts(&node.config).into());
        let stuck = report_stuck(node.router.clone(), node.log.clone(), node.jobs.failure());
        let reopening = reopen_chunk_disks(chunks.clone(), node.jobs.failure());
        Box::pin(async move {
            tokio::select! {
                () = reserve => {}
                () = keeping => {}
                () = stuck => {}
                () = reopening => {}
            }
        })
    });
}

async fn keep_ballasts(ballasts: Arc<[Ballast]>) {
    let mut has_warned = false;
    loop {
        let ballasts = ballasts.clone();
        let adjusted = tokio::task::spawn_blocking(move || ballasts.iter().try_for_each(Ballast::adjust));
        if let Ok(Err(error)) = adjusted.await
            && !std::mem::replace(&mut has_warned, true)
        {
            tracing::warn!(%error, "failed to resize the ballast file");
        }
        yunbase_jobs::pause(PAUSE).await;
    }
}

/// Asks for a restart through `failed` when a write waits for a flush that ran out of space. RocksDB fails the write
/// after other errors. After this one it retries the flush, which in turn waits for the write, so neither ever ends.
async fn report_stuck(router: Arc<Router>, log: LogEngine, failed: watch::Sender<Option<String>>) {
    let mut checks = 0;
    loop {
        yunbase_jobs::pause(PAUSE).await;
        let (groups, log) = (router.groups(), log.clone());
        let is_stuck = tokio::task::spawn_blocking(move || {
            log.is_stuck() || groups.iter().any(|group| group.database().is_stuck())
        });
        checks = match is_stuck.await {
            Ok(true) => checks + 1,
            _ => 0,
        };
        if checks == STUCK_CHECKS {
            failed.send_replace(Some(format!("a database cannot flush: {NO_SPACE}")));
        }
    }
}

/// Asks for a restart through `failed` once a chunk disk that failed for lack of space has room again.
async fn reopen_chunk_disks(chunks: Store, failed: watch::Sender<Option<String>>) {
    // A disk that could not be opened although it had room would fail again after a restart.
    let mut were_short = BTreeSet::new();
    let mut pause = Duration::ZERO;
    loop {
        yunbase_jobs::pause(std::mem::replace(&mut pause, CHUNK_DISKS_PAUSE)).await;
        let status = chunks.status().await;
        for disk in status.disks {
            let (reason, was_open) = match disk.state {
                DiskState::ReadOnly { reason } => (reason, true),
                DiskState::Absent { reason } => (reason, false),
                DiskState::Writable | DiskState::Full => continue,
            };
            if !is_out_of_space(&reason) {
                continue;
            }
            let free = disk_space::free_bytes(Path::new(&disk.name)).await;
            if free.unwrap_or(0) < REOPEN_BYTES {
                were_short.insert(disk.name);
            } else if was_open || were_short.contains(&disk.name) {
                let failure = format!("chunk disk {} has room again after: {reason}", disk.name);
                failed.send_replace(Some(failure));
            }
        }
    }
}
