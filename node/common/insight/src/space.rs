//! What takes this node's disk space, as last measured, the same of the other nodes, and the room checks for bulk work.
//!
//! Imports and index builds stop a margin above the reserve, so that they are never what makes a node refuse writes.
//! The reports also have each node's traffic, from which a drill learns whether the cluster answers calls.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use prost::Message as _;
use tonic::service::Routes;
use tonic::{Request, Response, Status};
use yunbase_base::call::{Failure, RESOURCE_INSUFFICIENT, Retry};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::traffic::Kind;
use yunbase_net::peers::PeerAuth;
use yunbase_server_proto::{BytesOfKind, NodeSpace};

use self::proto::disks_client::DisksClient;
use self::proto::disks_server::{Disks, DisksServer};
use self::proto::{ReportRequest, ReportResponse};
use crate::{InsightPeers, Recorder};

#[allow(unreachable_pub, unused_qualifications, missing_docs, clippy::all, clippy::pedantic, reason = "generated code")]
mod proto {
    tonic::include_proto!("yunbase.peer.space.v1");
}

/// The `state` of a disk on which writes are refused.
pub const FULL: &str = "full";
/// The `state` of a disk that will soon be full.
pub const NEARLY_FULL: &str = "nearly_full";

/// Imported data is in the Raft log and in the database at the same time.
const IMPORT_FACTOR: u64 = 2;
const MIB: u64 = 1 << 20;
/// The most that an import still adds to the disk after it has stopped, when write buffers are flushed.
const BUFFERED_BYTES_MAX: u64 = 256 * MIB;
/// How long a sample of the cluster's calls counts as recent.
const CALLS_LIFE: Duration = Duration::from_secs(10);
/// Between two samples. The pings of idle connections count as their traffic, but are no calls.
const IDLE_BYTES_MAX: u64 = 128;

/// The last measurements.
#[derive(Default)]
pub(crate) struct Measured {
    own: Mutex<Option<NodeSpace>>,
    calls: Mutex<Calls>,
}

/// The last sample of [`call_bytes`].
#[derive(Default)]
struct Calls {
    bytes: u64,
    expires_at: Option<Instant>,
    busy_until: Option<Instant>,
}

impl Calls {
    fn recent_bytes(&self, now: Instant) -> Option<u64> {
        (self.expires_at > Some(now)).then_some(self.bytes)
    }

    fn note(&mut self, bytes: u64, now: Instant) {
        if self.recent_bytes(now).is_some_and(|last| last.abs_diff(bytes) > IDLE_BYTES_MAX) {
            self.busy_until = Some(now + CALLS_LIFE);
        }
        (self.bytes, self.expires_at) = (bytes, Some(now + CALLS_LIFE));
    }
}

/// The bytes that `nodes` have sent in answer to function and database calls.
pub fn call_bytes(nodes: &[NodeSpace]) -> u64 {
    let kinds = [Kind::Functions.name(), Kind::Database.name()];
    let sent = nodes.iter().flat_map(|node| &node.sent);
    sent.filter(|sent| kinds.contains(&sent.kind.as_str())).map(|sent| sent.bytes).sum()
}

/// The free space on a node's data disk.
#[derive(Debug, Clone, Copy)]
pub struct Room {
    node: u64,
    free_bytes: u64,
    /// The reserve, and a margin for what is written between two checks.
    kept_bytes: u64,
}

impl Room {
    fn new(node: u64, free_bytes: u64, reserve_bytes: u64) -> Self {
        Self { node, free_bytes, kept_bytes: reserve_bytes.saturating_add(reserve_bytes / 4) }
    }

    /// The room that a node has reported.
    pub fn of(space: &NodeSpace) -> Option<Self> {
        let disk = space.disks.first()?;
        Some(Self::new(space.node, disk.free_bytes, disk.reserve_bytes))
    }

    /// Fails unless an import of a file of this size fits.
    pub fn check_import(self, file_bytes: u64) -> Result<(), Failure> {
        let stored = file_bytes.saturating_mul(IMPORT_FACTOR);
        self.check("import", stored.saturating_add(buffered(file_bytes)))
    }

    /// Fails if an import that has sent this much must stop.
    pub fn check_running_import(mut self, sent_bytes: u64) -> Result<(), Failure> {
        self.kept_bytes = self.kept_bytes.saturating_add(buffered(sent_bytes));
        self.check("import", 0)
    }

    /// Fails unless an index of this size fits. With 0, fails if a build must stop.
    pub fn check_index(self, bytes: u64) -> Result<(), Failure> {
        self.check("index build", bytes)
    }

    fn check(self, work: &str, needed_bytes: u64) -> Result<(), Failure> {
        if self.free_bytes >= self.kept_bytes.saturating_add(needed_bytes) {
            return Ok(());
        }
        let (node, needed) = (self.node, needed_bytes.div_ceil(MIB));
        let (free, kept) = (self.free_bytes / MIB, self.kept_bytes.div_ceil(MIB));
        let message = match needed {
            0 => format!(
                "the {work} was stopped, because node {node} has {free} MiB of free disk space and must keep {kept} MiB; delete and purge data, or enlarge the disk"
            ),
            _ => format!(
                "the {work} needs about {needed} MiB, but node {node} has {free} MiB of free disk space and must keep {kept} MiB; delete and purge data, or enlarge the disk"
            ),
        };
        Err(Failure::new(RESOURCE_INSUFFICIENT, message, Retry::Never))
    }
}

fn buffered(imported_bytes: u64) -> u64 {
    imported_bytes.saturating_mul(IMPORT_FACTOR).min(BUFFERED_BYTES_MAX)
}

impl Recorder {
    /// Replaces the last measurement.
    pub fn set_space(&self, space: NodeSpace) {
        *self.space.own.lock() = Some(space);
    }

    /// Whether any node has recently answered calls. It is known only while some node collects reports, as during a drill.
    pub fn cluster_has_calls(&self) -> bool {
        self.space.calls.lock().busy_until > Some(Instant::now())
    }

    /// The size of the data disk, once the node has measured it.
    pub fn disk_total_bytes(&self) -> Option<u64> {
        Some(self.space.own.lock().as_ref()?.disks.first()?.total_bytes)
    }

    /// The present room. It is unlimited until the node has measured its disk.
    pub fn room(&self) -> Room {
        let space = self.space.own.lock();
        match space.as_ref().and_then(|space| space.disks.first()) {
            Some(disk) => Room::new(self.node(), self.disk_free_bytes(), disk.reserve_bytes),
            None => Room::new(self.node(), u64::MAX, 0),
        }
    }

    /// The last measurement, with the present free space and traffic.
    fn space(&self) -> NodeSpace {
        let mut space = self.space.own.lock().clone().unwrap_or_default();
        space.node = self.node();
        if let Some(disk) = space.disks.first_mut() {
            disk.free_bytes = self.disk_free_bytes();
        }
        let sent = Kind::ALL.map(|kind| BytesOfKind { kind: kind.name().to_owned(), bytes: kind.sent() });
        space.sent = sent.into();
        space
    }
}

/// The reports of this node and of the others that respond, by node. A release without the service counts as silent.
pub async fn of_cluster(recorder: &Recorder, peers: &InsightPeers) -> Vec<NodeSpace> {
    let calls = &recorder.space.calls;
    let request = ReportRequest { call_bytes: calls.lock().recent_bytes(Instant::now()).unwrap_or(0) };
    let responses = peers.ask_by(|channel| async move { DisksClient::new(channel).report(request).await });
    let responses: Vec<(u64, ReportResponse)> = responses.await;
    let mut nodes = vec![recorder.space()];
    for (_, response) in responses {
        nodes.extend(NodeSpace::decode(&*response.space).ok());
    }
    nodes.sort_by_key(|space| space.node);
    calls.lock().note(call_bytes(&nodes), Instant::now());
    nodes
}

/// Adds the peer service to `routes`, for the members of `map`.
pub fn serve_peers(routes: Routes, recorder: Arc<Recorder>, map: SharedMap) -> Routes {
    routes.add_service(DisksServer::with_interceptor(PeerService(recorder), PeerAuth::new(map)))
}

struct PeerService(Arc<Recorder>);

impl Disks for PeerService {
    async fn report(&self, request: Request<ReportRequest>) -> Result<Response<ReportResponse>, Status> {
        let bytes = request.get_ref().call_bytes;
        if bytes > 0 {
            self.0.space.calls.lock().note(bytes, Instant::now());
        }
        let space = self.0.space().encode_to_vec();
        Ok(Response::new(ReportResponse { space }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_change_between_recent_samples_counts_as_calls() {
        let (mut calls, start) = (Calls::default(), Instant::now());
        for (second, bytes, is_busy) in
            [(0, 5, false), (1, 22, false), (2, 600, true), (11, 600, true), (12, 600, false), (60, 900, false)]
        {
            let now = start + Duration::from_secs(second);
            calls.note(bytes, now);
            assert_eq!(calls.busy_until > Some(now), is_busy, "{second}");
        }
    }

    #[tokio::test]
    async fn a_node_learns_of_the_calls_that_other_nodes_answer() {
        let service = PeerService(Arc::new(Recorder::new(1)));
        for (call_bytes, has_calls) in [(5, false), (0, false), (5, false), (600, true)] {
            let request = Request::new(ReportRequest { call_bytes });
            service.report(request).await.unwrap();
            assert_eq!(service.0.cluster_has_calls(), has_calls);
        }
    }

    #[test]
    fn bulk_work_stops_a_quarter_above_the_reserve() {
        let room = |free_mib: u64| Room::new(2, free_mib * MIB, 256 * MIB);
        assert!(room(420).check_import(25 * MIB).is_ok());
        let refused = room(419).check_import(25 * MIB).unwrap_err().message;
        let expected =
            "the import needs about 100 MiB, but node 2 has 419 MiB of free disk space and must keep 320 MiB;";
        assert!(refused.starts_with(expected), "{refused}");
        assert!(room(576).check_running_import(1 << 40).is_ok());
        assert!(room(339).check_running_import(10 * MIB).is_err());
        assert!(room(320).check_index(0).is_ok());
        let stopped = room(319).check_index(0).unwrap_err().message;
        assert!(stopped.starts_with("the index build was stopped"));
        assert!(room(420).check_import(u64::MAX).is_err());
        assert!(Recorder::new(1).room().check_import(1 << 40).is_ok());
    }
}
