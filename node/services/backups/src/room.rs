//! The free disk space of the nodes, which a restore asks for first, and which stops it above the reserve.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::Mutex;
use tonic::Status;
use yunbase_insight::{InsightPeers, Recorder, space};
use yunbase_server_proto::{NodeRoom, NodeSpace};

use super::LocalCluster;

/// How long the reports of the nodes are used while a restore writes.
const REPORT_LIFE: Duration = Duration::from_millis(250);
/// A restore stops a quarter above the reserve, but at most this much. It covers what is written between two checks.
const MARGIN_BYTES_MAX: u64 = 64 << 20;
const MIB: u64 = 1 << 20;

/// Asks the nodes about their disks.
pub struct Disks {
    recorder: Arc<Recorder>,
    peers: InsightPeers,
    /// Of this node. Nodes whose chunks are on the data disk do not report theirs.
    chunk_reserve_bytes: u64,
    /// The last reports, and until when they are used.
    last: Mutex<(Vec<NodeSpace>, Instant)>,
}

impl Disks {
    /// The disks of the node of `recorder`, and of its peers.
    pub fn new(recorder: Arc<Recorder>, peers: InsightPeers, chunk_reserve_bytes: u64) -> Self {
        Self { recorder, peers, chunk_reserve_bytes, last: Mutex::new((Vec::new(), Instant::now())) }
    }

    async fn reports(&self) -> Vec<NodeSpace> {
        let (mut last, began) = (self.last.lock().await, Instant::now());
        if last.1 <= began {
            let reports = space::of_cluster(&self.recorder, &self.peers).await;
            // Waiting for a node that is down must not take most of a restore's time.
            *last = (reports, Instant::now() + REPORT_LIFE.max(began.elapsed() * 4));
        }
        last.0.clone()
    }

    /// The bytes that the nodes have sent in answer to calls.
    pub(super) async fn call_bytes(&self) -> u64 {
        space::call_bytes(&self.reports().await)
    }

    fn room(&self, report: &NodeSpace) -> Option<NodeRoom> {
        let (data, chunks) = (report.disks.first()?, report.disks.last()?);
        let shares_disk = report.disks.len() == 1;
        let content = chunks.parts.iter().filter(|part| part.kind.ends_with("files"));
        Some(NodeRoom {
            node: report.node,
            holds_documents: false,
            free_bytes: data.free_bytes,
            kept_bytes: data.reserve_bytes + (data.reserve_bytes / 4).min(MARGIN_BYTES_MAX),
            shares_disk,
            chunk_free_bytes: chunks.free_bytes,
            chunk_kept_bytes: match shares_disk {
                true => self.chunk_reserve_bytes,
                false => chunks.reserve_bytes,
            },
            content_bytes: match chunks.parts.is_empty() {
                true => u64::MAX,
                false => content.map(|part| part.bytes).sum(),
            },
            content_percent: 0,
        })
    }
}

impl LocalCluster {
    /// The room on each node that responds, for a restore into `env`.
    pub(super) async fn rooms(&self, env: &str) -> Vec<NodeRoom> {
        let reports = self.disks.reports().await;
        let map = self.map.get();
        let mut group = map.group_of(env).unwrap_or_else(|| map.emptiest_group());
        if let Some(open) = self.map.lifecycle().restores.get(env) {
            group.0 = open.group;
        }
        let content_percent = (100 * map.replicas() / map.nodes.len().max(1)).min(100) as u32;
        let rooms = reports.iter().filter_map(|report| {
            Some(NodeRoom {
                holds_documents: map.belongs(group, report.node),
                content_percent,
                ..self.disks.room(report)?
            })
        });
        rooms.collect()
    }

    /// Fails if a restore into `env` must stop.
    pub(super) async fn require_room(&self, env: &str) -> Result<(), Status> {
        let rooms = self.rooms(env).await;
        let is_short = |room: &&NodeRoom| room.holds_documents && room.free_bytes < room.kept_bytes;
        let Some(room) = rooms.iter().find(is_short) else {
            return Ok(());
        };
        Err(Status::resource_exhausted(format!(
            "the restore was stopped, because node {} has {} MiB of free disk space and must keep {} MiB (`disk_reserve_mib` and a safety margin); delete and purge data, or enlarge the disk",
            room.node,
            room.free_bytes / MIB,
            room.kept_bytes.div_ceil(MIB)
        )))
    }

    /// The same for chunks, whose request names no restore. It fails if all open restores must stop.
    pub(super) async fn require_room_for_chunks(&self) -> Result<(), Status> {
        let open: Vec<String> = self.map.lifecycle().restores.keys().cloned().collect();
        let mut outcome = Ok(());
        for env in open {
            outcome = self.require_room(&env).await;
            if outcome.is_ok() {
                break;
            }
        }
        outcome
    }
}
