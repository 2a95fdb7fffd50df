//! Readiness and metrics of a node, computed on request.

mod backups;
mod jobs;
mod payments;
mod storage;
mod traffic;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use tokio::sync::watch;
use yunbase_backups::Age;
use yunbase_consensus::GroupId;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::registry::{Registry, Unit};
use yunbase_base::cluster::map::{ClusterMap, SharedMap};
use yunbase_cluster::peer::resident_bytes;
use yunbase_cluster::upgrade::Hold;
use yunbase_consensus::{DiskRoom, Host, LogEngine, NodeId};
use yunbase_files::status::StatusBoard;
use yunbase_functions::NodeFunctions;
use yunbase_jobs::Supervisor;
use yunbase_net::health::Health;
use yunbase_realtime::metrics::Counters;
use yunbase_router::Router;

pub(crate) use self::traffic::Traffic;

/// The node as `/readyz` and `/metrics` show it.
pub(crate) struct NodeHealth {
    pub(crate) node_id: NodeId,
    pub(crate) router: Arc<Router>,
    pub(crate) map: SharedMap,
    pub(crate) hold: Hold,
    pub(crate) host: Host,
    pub(crate) log: LogEngine,
    pub(crate) realtime: Arc<Counters>,
    pub(crate) functions: NodeFunctions,
    pub(crate) traffic: Traffic,
    pub(crate) chunks: StatusBoard,
    pub(crate) backup_ages: watch::Receiver<Option<Vec<Age>>>,
    pub(crate) payments: watch::Receiver<std::collections::BTreeMap<String, yunbase_server_proto::PayStatus>>,
    pub(crate) key_is_settled: Arc<AtomicBool>,
    pub(crate) jobs: Supervisor,
    pub(crate) wanted: Wanted,
    pub(crate) was_ready: AtomicBool,
}

/// What the configuration asks the cluster to have.
#[derive(Debug, Clone, Default)]
pub(crate) struct Wanted {
    /// An environment.
    pub env: Option<String>,
    /// The public half of a key.
    pub key: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct GroupLabel {
    group: u32,
}

type GroupGauge = Family<GroupLabel, Gauge<i64, AtomicI64>>;
type GroupCounter = Family<GroupLabel, Counter>;

fn gauge(value: impl TryInto<i64>) -> ConstGauge {
    ConstGauge::new(value.try_into().unwrap_or(i64::MAX))
}

impl NodeHealth {
    /// Whether the groups of a starting node are usable. Later, its fitness alone decides.
    fn check_groups(&self, map: &ClusterMap) -> Result<(), String> {
        for id in (0..map.placements.len() as u32).map(GroupId) {
            if !map.belongs(id, self.node_id) {
                continue;
            }
            let group = self.router.group(id).ok_or_else(|| format!("group {id} has not been opened yet"))?;
            let status = group.status();
            let leader = yunbase_cluster::inspect::working_leader(&status);
            if !leader.is_some_and(|leader| leader == self.node_id || group.group().has_followed()) {
                return Err(format!("group {id} has no leader"));
            }
            let members = status.members;
            if yunbase_cluster::votes::awaits_vote(&self.map, id, &members.voters, self.node_id) {
                return Err(format!("group {id} is still being copied to this node"));
            }
            if members.changing {
                return Err(format!("group {id} has a membership change in progress"));
            }
        }
        Ok(())
    }
}

impl Health for NodeHealth {
    fn ready(&self) -> Result<(), String> {
        let map = self.map.get();
        if map.settings.is_none() {
            return Err("the cluster map has not been received yet".to_owned());
        }
        if self.hold.is_active() {
            return Err(self.hold.reason());
        }
        if !map.nodes.contains_key(&self.node_id) {
            return Err("this node is not in the cluster map yet".to_owned());
        }
        // What this node's own configuration asks for; a cluster without environments is ready for its first one.
        if let Some(env) = &self.wanted.env
            && map.group_of(env).is_none()
            && !self.map.lifecycle().deleted.contains_key(env)
        {
            return Err(format!("environment {env} has not been created yet"));
        }
        // Once it is settled, a missing key has been revoked.
        if let Some(key) = &self.wanted.key
            && !map.keys.contains_key(key)
            && !self.key_is_settled.load(Ordering::Acquire)
        {
            return Err("the access key from the configuration has not been created yet".to_owned());
        }
        let fitness = self.map.fitness();
        if fitness.is_stopping() {
            return Err("this node is stopping".to_owned());
        }
        if let Some(reason) = fitness.withdrawal() {
            return Err(reason);
        }
        if !self.was_ready.load(Ordering::Relaxed) {
            self.check_groups(&map)?;
            self.was_ready.store(true, Ordering::Relaxed);
        }
        if self.functions.is_warming_up() {
            return Err("the functions that were in use are still being loaded".to_owned());
        }
        Ok(())
    }

    fn has_silent_peer(&self) -> bool {
        let verdicts = self.map.fitness().verdicts();
        !self.map.fitness().is_withdrawn()
            && verdicts.nodes.values().any(|one| one.is_silent && !one.is_heard_by_others)
    }

    fn metrics(&self) -> String {
        let mut registry = Registry::with_prefix("yunbase");
        let process: Gauge<i64, AtomicI64> = Gauge::default();
        process.set(i64::try_from(resident_bytes()).unwrap_or(i64::MAX));
        registry.register_with_unit("resident_memory", "Resident memory of the process", Unit::Bytes, process);
        let room: Gauge<i64, AtomicI64> = Gauge::default();
        room.set(match self.host.disk_room() {
            DiskRoom::Enough => 0,
            DiskRoom::Low => 1,
            DiskRoom::Full => 2,
        });
        registry.register(
            "disk_shortage",
            "0 = enough free space, 1 = ordinary writes are refused, 2 = end users' sign-in too",
            room,
        );
        let ready: Gauge<i64, AtomicI64> = Gauge::default();
        ready.set(i64::from(self.ready().is_ok()));
        registry.register("ready", "Whether the node is ready to serve requests", ready);
        self.group_metrics(&mut registry);
        self.log_metrics(&mut registry);
        let recorder = self.router.recorder();
        recorder.register_metrics(&mut registry);
        self.traffic.register(&mut registry);
        backups::register(&mut registry, self.backup_ages.borrow().as_deref().unwrap_or_default());
        payments::register(&mut registry, &self.payments.borrow());
        storage::register(&mut registry, recorder.disk_free_bytes(), &self.chunks.get());
        jobs::register(&mut registry, &self.jobs.statuses());
        self.realtime.register(&mut registry);
        self.functions.register_metrics(&mut registry);
        let mut text = String::new();
        match encode(&mut text, &registry) {
            Ok(()) => text,
            // Writing to a string does not fail; an empty page would at least be noticed.
            Err(_) => String::new(),
        }
    }
}

impl NodeHealth {
    fn group_metrics(&self, registry: &mut Registry) {
        let leading = GroupGauge::default();
        let term = GroupGauge::default();
        let committed = GroupGauge::default();
        let applied = GroupGauge::default();
        let commands = GroupCounter::default();
        let entries = GroupCounter::default();
        let reads = GroupCounter::default();
        let expired = GroupCounter::default();
        let warnings = GroupCounter::default();
        let signed = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
        for group in self.router.groups() {
            let label = GroupLabel { group: group.id().0 };
            let status = group.status();
            leading.get_or_create(&label).set(i64::from(group.is_leader()));
            term.get_or_create(&label).set(signed(status.leadership.term));
            committed.get_or_create(&label).set(signed(status.committed.unwrap_or(0)));
            applied.get_or_create(&label).set(signed(status.applied.unwrap_or(0)));
            let counted = group.group().metrics();
            commands.get_or_create(&label).inc_by(counted.commands);
            entries.get_or_create(&label).inc_by(counted.entries);
            reads.get_or_create(&label).inc_by(counted.reads);
            let effects = group.database().applied_effects();
            expired.get_or_create(&label).inc_by(effects.expired_documents);
            warnings.get_or_create(&label).inc_by(effects.validation_warnings);
        }
        registry.register("group_leading", "Whether this node is the leader of the group", leading);
        registry.register("group_term", "Raft term of the group", term);
        registry.register("group_committed_index", "Last committed log index known to this node", committed);
        registry.register("group_applied_index", "Last log index applied on this node", applied);
        registry.register("group_commands", "Commands proposed on this node", commands);
        registry.register("group_entries", "Log entries that carried the commands proposed on this node", entries);
        registry.register("group_reads", "Read barriers requested on this node", reads);
        registry.register(
            "group_validation_warnings",
            "Documents stored on this node that violate a collection schema in warn-only mode",
            warnings,
        );
        registry.register("group_expired_documents", "Documents removed by TTL indexes on this node", expired);
    }

    fn log_metrics(&self, registry: &mut Registry) {
        let stats = self.log.stats();
        let syncs = Counter::<u64>::default();
        syncs.inc_by(stats.syncs);
        registry.register("log_syncs", "Times the Raft log was synced to disk", syncs);
        let entries = Counter::<u64>::default();
        entries.inc_by(stats.entries);
        registry.register("log_entries", "Entries written to the Raft log", entries);
    }
}
