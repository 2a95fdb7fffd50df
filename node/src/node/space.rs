//! Measures what takes the node's disks, in the background, so that a request for it only copies the last result.
//!
//! It must work on a full disk: the only file that it writes is the history of growth, and it carries on without that.

mod contents;
mod folders;
mod growth;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, io};

use yunbase_base::durable_file;
use yunbase_consensus::DiskRoom;
use yunbase_files::status::StatusBoard;
use yunbase_insight::space::{FULL, NEARLY_FULL};
use yunbase_server_proto::{BytesOfKind, DiskUse, NodeSpace};

use self::contents::Contents;
use self::folders::Folders;
use self::growth::Growth;
use super::replication::Replication;
use super::services::Services;

const PAUSE: Duration = Duration::from_secs(5);
const SAMPLE_INTERVAL: Duration = Duration::from_secs(3600);
const HISTORY_FILE: &str = "disk-history";
/// A disk with fewer days left is nearly full.
const DAYS_LEFT_MIN: u64 = 7;
/// So is one with less than 5% free, unless that is more than this.
const COMFORTABLE_BYTES: u64 = 2 << 30;

/// Bytes by kind.
type Parts = BTreeMap<&'static str, u64>;

pub(super) fn start(node: &Replication, services: &Services) {
    let (own, chunks) = (Arc::new(node.clone()), services.chunk_status.clone());
    let started = Instant::now();
    node.jobs.spawn("disk-use", move || Box::pin(run(own.clone(), chunks.clone(), started)));
}

async fn run(node: Arc<Replication>, chunks: StatusBoard, started: Instant) {
    let mut stop = node.stopping.clone();
    let history = fs::read(node.data.path().join(HISTORY_FILE)).unwrap_or_default();
    let mut meter = Meter {
        node,
        chunks,
        started,
        folders: Folders::default(),
        // A damaged history is begun anew.
        history: serde_json::from_slice(&history).unwrap_or_default(),
        sampled: Instant::now(),
    };
    let measuring = async move {
        // The first result has no parts, so that the room checks do not wait for a walk through the folders.
        let mut walks = false;
        loop {
            let measured = tokio::task::spawn_blocking(move || {
                if let Err(error) = meter.publish(walks) {
                    tracing::warn!(%error, "failed to measure the disk");
                }
                meter
            });
            // The supervisor reports the failure and starts the job again.
            let Ok(returned) = measured.await else { return };
            meter = returned;
            if walks {
                tokio::time::sleep(PAUSE).await;
            }
            walks = true;
        }
    };
    tokio::select! {
        () = measuring => {}
        _ = stop.wait_for(|stopping| *stopping) => {}
    }
}

struct Meter {
    node: Arc<Replication>,
    chunks: StatusBoard,
    started: Instant,
    folders: Folders,
    /// By the name of the disk.
    history: BTreeMap<String, Growth>,
    sampled: Instant,
}

impl Meter {
    fn publish(&mut self, walks: bool) -> io::Result<()> {
        let node = self.node.clone();
        let (config, data_dir) = (&node.config, node.data.path());
        let yunbase_os::Space { free_bytes, total_bytes } = yunbase_os::space(data_dir)?;
        let mut disks = vec![DiskUse {
            name: "data_dir".to_owned(),
            total_bytes,
            free_bytes,
            reserve_bytes: config.disk_reserve_bytes,
            ..DiskUse::default()
        }];
        let chunk_dirs: Vec<PathBuf> = match config.chunk_dirs.is_empty() {
            true => vec![data_dir.join("chunks")],
            false => config.chunk_dirs.iter().map(PathBuf::from).collect(),
        };
        let device = |path: &Path| Some(yunbase_os::links(path).ok()?.file.device);
        let is_apart = |dir: &PathBuf| device(dir).is_some_and(|id| Some(id) != device(data_dir));
        let chunks = self.chunks.get();
        if chunk_dirs.iter().any(is_apart) && chunks.total_bytes > 0 {
            disks.push(DiskUse {
                name: "chunk_dirs".to_owned(),
                total_bytes: chunks.total_bytes,
                free_bytes: chunks.free_bytes,
                reserve_bytes: config.chunk_reserve_bytes * chunk_dirs.len() as u64,
                ..DiskUse::default()
            });
        }
        let contents = Contents::of(&node.router);
        if walks {
            let chunk_bytes = chunk_dirs.iter().map(|dir| self.folders.size(dir)).sum();
            let of_chunks = Parts::from(contents.of_chunks(chunk_bytes));
            let mut parts = self.parts_of_data_dir(&contents, &chunk_dirs)?;
            match disks.get_mut(1) {
                Some(disk) => set_parts(disk, of_chunks),
                None => parts.extend(of_chunks),
            }
            set_parts(&mut disks[0], parts);
        }
        self.sample(&disks);
        let refuses_writes = node.host.disk_room() != DiskRoom::Enough;
        for (at, disk) in disks.iter_mut().enumerate() {
            let growth = self.history.get(&disk.name).and_then(Growth::bytes_per_day);
            judge(disk, growth, at == 0 && refuses_writes);
        }
        node.router.recorder().set_space(NodeSpace {
            disks,
            environments: contents.environments,
            collections: contents.collections,
            uptime_s: self.started.elapsed().as_secs(),
            ..NodeSpace::default()
        });
        Ok(())
    }

    fn parts_of_data_dir(&mut self, contents: &Contents, chunk_dirs: &[PathBuf]) -> io::Result<Parts> {
        let kinds = ["raft_log", "function_packages", "caches", "node_other"];
        let mut parts = Parts::from(kinds.map(|kind| (kind, 0)));
        for entry in fs::read_dir(self.node.data.path())?.flatten() {
            let path = entry.path();
            if chunk_dirs.iter().any(|dir| dir.starts_with(&path)) {
                continue;
            }
            // A snapshot consists mostly of hard links to the files of the database.
            let bytes = match entry.file_name() == "snapshots" {
                true => self.folders.size_beside(&path, &path.with_file_name("state")),
                false => self.folders.size(&path),
            };
            let kind = match entry.file_name().to_str().unwrap_or_default() {
                "state" => {
                    parts.extend(contents.of_databases(bytes));
                    continue;
                }
                "consensus" => "raft_log",
                "functions" => "function_packages",
                "thumbnails" | "spill" => "caches",
                _ => "node_other",
            };
            *parts.entry(kind).or_default() += bytes;
        }
        Ok(parts)
    }

    /// Adds to the history once in each hour of running.
    fn sample(&mut self, disks: &[DiskUse]) {
        if self.sampled.elapsed() < SAMPLE_INTERVAL {
            return;
        }
        self.sampled = Instant::now();
        for disk in disks {
            let growth = self.history.entry(disk.name.clone()).or_default();
            growth.add(disk.total_bytes.saturating_sub(disk.free_bytes));
        }
        let path = self.node.data.path().join(HISTORY_FILE);
        let saved = serde_json::to_vec(&self.history)
            .map_err(io::Error::other)
            .and_then(|bytes| durable_file::write_bytes(&path, &bytes));
        if let Err(error) = saved {
            tracing::warn!(%error, "failed to save the history of disk use");
        }
    }
}

/// Sets the node's own parts, and attributes the rest of the used space to other programs.
fn set_parts(disk: &mut DiskUse, mut parts: Parts) {
    let used = disk.total_bytes.saturating_sub(disk.free_bytes);
    let own: u64 = parts.values().sum();
    parts.insert("other_programs", used.saturating_sub(own));
    for (kind, bytes) in parts {
        let kind = kind.to_owned();
        disk.parts.push(BytesOfKind { kind, bytes });
    }
    disk.parts.sort_by_key(|part| Reverse(part.bytes));
}

/// Sets the growth, the days left and the state.
fn judge(disk: &mut DiskUse, growth_bytes_per_day: Option<i64>, refuses_writes: bool) {
    let room = disk.free_bytes.saturating_sub(disk.reserve_bytes);
    disk.growth_bytes_per_day = growth_bytes_per_day;
    disk.days_left = growth_bytes_per_day.and_then(|growth| room.checked_div(u64::try_from(growth).ok()?));
    let is_nearly_full = room < disk.reserve_bytes
        || disk.free_bytes < (disk.total_bytes / 20).min(COMFORTABLE_BYTES)
        || disk.days_left.is_some_and(|days| days < DAYS_LEFT_MIN);
    let state = if refuses_writes || disk.free_bytes < disk.reserve_bytes {
        FULL
    } else if is_nearly_full {
        NEARLY_FULL
    } else {
        "ok"
    };
    disk.state = state.to_owned();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_days_left_end_at_the_reserve() {
        for (free_bytes, growth, days_left, state) in [
            (1100, None, None, "ok"),
            (1100, Some(0), None, "ok"),
            (1100, Some(-5), None, "ok"),
            (1100, Some(100), Some(10), "ok"),
            (1100, Some(150), Some(6), NEARLY_FULL),
            (199, None, None, NEARLY_FULL),
            (99, Some(1), Some(0), FULL),
        ] {
            let mut disk = DiskUse { total_bytes: 2000, free_bytes, reserve_bytes: 100, ..DiskUse::default() };
            judge(&mut disk, growth, false);
            assert_eq!((disk.days_left, &*disk.state), (days_left, state));
        }
    }
}
