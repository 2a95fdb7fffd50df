//! Turns a stopped node into a cluster of one, after its cluster has lost quorum for good.
//!
//! The groups are opened without a network. Each log gets a membership that has only this node, and the other nodes are
//! recorded as removed, so the peer port refuses them from the first start. A marker file keeps the node from starting in
//! between.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use serde::de::DeserializeOwned;
use yunbase_auth::audit::Audit;
use yunbase_backups::SCHEDULE;
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::call::{Execute, ReadLevel};
use yunbase_base::clock::{SystemClock, now_ms};
use yunbase_base::cluster::layout::{MOVES, MoveRecord};
use yunbase_base::cluster::lifecycle::RECOVERIES;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::records::{
    CLUSTER_ENV, ENVIRONMENTS, EnvRecord, NODES, NodeRecord, REMOVED_NODES, RemovedNode, SETTINGS, SettingsRecord,
};
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::identity::{DataDir, DirLock, Identity, random_id};
use yunbase_base::scan_threads::ScanThreads;
use yunbase_base::spill::SpillFolder;
use yunbase_base::system_store::{Changes, Layout, Scope, SystemStore, record};
use yunbase_base::{data_format, durable_file};
use yunbase_cluster::addresses::forget_others;
use yunbase_consensus::{GroupId, GrpcNetwork, Host, HostOptions, LogEngine, LogOptions, Peer};
use yunbase_docdb::op::FindOp;
use yunbase_docdb::rocks_options::RocksShared;
use yunbase_docdb::{Database, Position};
use yunbase_router::forward::ForwardPool;
use yunbase_router::group_runtime::GroupRuntime;
use yunbase_router::state_bridge::DatabaseState;
use yunbase_router::{Router, RouterHandle};

use crate::node::bootstrap::open_database;

const MARKER: &str = "recovering";
const CACHE_BYTES: usize = 64 << 20;
const TIMEOUT: Duration = Duration::from_secs(60);
const OFFLINE: &str = "the node is offline";

/// The state of the data folder forbids what was asked.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Refused {
    #[error("{} is not the data folder of a node", .0.display())]
    NoNode(PathBuf),
    #[error("this node is not a member of its cluster, or has not received the list of members; recover another node")]
    NoMember,
    #[error("the recovery of {0} was interrupted; run `yunbase cluster recover --data-dir {0} --yes` again")]
    Unfinished(String),
}

/// Fails if a recovery of the folder was interrupted.
pub(crate) fn check_finished(data: &DataDir) -> anyhow::Result<()> {
    match data.path().join(MARKER).try_exists()? {
        true => Err(Refused::Unfinished(data.path().display().to_string()).into()),
        false => Ok(()),
    }
}

/// What this node has of a group.
pub(crate) struct Replica {
    pub(crate) group: u32,
    /// `false` if the group is placed on other nodes. Whatever this node has of it is then old.
    pub(crate) is_member: bool,
    pub(crate) last_change_ms: Option<i64>,
    pub(crate) environments: Vec<String>,
    /// Those of them that a move has taken from this replica, or has not brought to it yet.
    pub(crate) in_transit: Vec<String>,
}

/// A node whose groups are open without a network.
pub(crate) struct Survivor {
    pub(crate) own: NodeRecord,
    pub(crate) others: Vec<NodeRecord>,
    pub(crate) replicas: Vec<Replica>,
    /// The repository of the backup schedule.
    pub(crate) repository: Option<String>,
    offline: Offline,
}

struct Offline {
    data: DataDir,
    identity: Identity,
    host: Host,
    /// The state of group 0.
    cluster: Arc<Database>,
    shared: RocksShared,
    _lock: DirLock,
}

impl Offline {
    async fn open(folder: &Path) -> anyhow::Result<Self> {
        let no_node = || Refused::NoNode(folder.to_owned());
        anyhow::ensure!(folder.is_dir(), no_node());
        let data = DataDir::open(folder)?;
        let identity = data.identity()?.ok_or_else(no_node)?;
        let lock = data.lock().await?;
        data_format::check(&data)??;
        anyhow::ensure!(data.removed()?.is_none(), Refused::NoMember);
        data.claim_log(Some(&identity.disk_id))?;
        let log = LogEngine::open(&data.consensus(), LogOptions::default());
        let log = log.context("failed to open the Raft log")?;
        let network = Arc::new(GrpcNetwork::new(Arc::new(|_, _: &str| Err(OFFLINE.to_owned()))));
        let (node, cluster) = (identity.node_id, identity.cluster_id.parse()?);
        let host = Host::start(HostOptions::new(node, cluster, network, data.snapshots()), log)?;
        let shared = RocksShared::new(CACHE_BYTES, CACHE_BYTES);
        let cluster = open_database(&data, 0, &shared).await?;
        Ok(Self { data, identity, host, cluster, shared, _lock: lock })
    }

    /// Opens group 0, and returns a router that has only that group.
    async fn open_cluster_group(&self) -> anyhow::Result<Arc<dyn Execute>> {
        let pool = ForwardPool::new(Arc::new(|_| Err(OFFLINE.to_owned())));
        let router = Router::new(self.identity.node_id, SharedMap::default(), pool, TIMEOUT);
        let database = self.cluster.clone();
        let state = Arc::new(DatabaseState::new(database.clone()));
        let applied = state.watch_applied();
        let group = self.host.open_group(GroupId(0), state).await?;
        let (spill, recorder) = (SpillFolder::open(self.data.spill())?, router.recorder().clone());
        let threads = ScanThreads::new();
        router.add_group(GroupRuntime::new(group, database, applied, threads, spill, recorder, now_ms));
        Ok(Arc::new(RouterHandle(router)))
    }
}

/// All records of a collection of the cluster.
async fn records<T: DeserializeOwned>(
    execute: &Arc<dyn Execute>,
    collection: &str,
    level: ReadLevel,
) -> anyhow::Result<Vec<T>> {
    let store = SystemStore::new(execute.clone(), TIMEOUT, Arc::new(|_| Layout::default()));
    let scope = Scope { env: CLUSTER_ENV.to_owned(), request_id: MARKER.to_owned() };
    let (mut all, mut find) = (Vec::new(), FindOp::default());
    loop {
        let (page, next) = store.find(&scope, collection, find.clone(), level).await?;
        for document in &page {
            all.push(record(document)?);
        }
        if next.is_empty() {
            return Ok(all);
        }
        find.after = next;
    }
}

/// The highest data group, including those that were added.
async fn last_group(execute: &Arc<dyn Execute>, level: ReadLevel) -> anyhow::Result<u32> {
    let settings = records::<SettingsRecord>(execute, SETTINGS, level).await?.pop();
    Ok(settings.ok_or(Refused::NoMember)?.groups.try_into()?)
}

fn last_change_ms(database: &Database) -> Option<i64> {
    let last = database.last_change().ok()?;
    let before = Position { log_index: last.log_index.checked_sub(1)?, op: u32::MAX - 1 };
    Some(database.changes(before, 1, 0).ok()?.changes.first()?.1.now_ms)
}

/// Whether the replica that should have `env` lacks it because of a move. The groups of a survivor end at different moments.
fn is_in_transit(database: &Database, env: &str, has_moved: bool) -> bool {
    !database.has_log_of(env, Position::MAX) || (has_moved && !database.sizes().contains_key(env))
}

impl Survivor {
    /// Opens a data folder and reads what it has, without changing its content.
    pub(crate) async fn open(folder: &Path) -> anyhow::Result<Self> {
        let offline = Offline::open(folder).await?;
        let execute = offline.open_cluster_group().await?;
        let mut others: Vec<NodeRecord> = records(&execute, NODES, ReadLevel::Stale).await?;
        let environments: Vec<EnvRecord> = records(&execute, ENVIRONMENTS, ReadLevel::Stale).await?;
        let moves: Vec<MoveRecord> = records(&execute, MOVES, ReadLevel::Stale).await?;
        let schedule: Vec<bson::Document> = records(&execute, SCHEDULE, ReadLevel::Stale).await?;
        let repository = schedule.iter().find_map(|one| one.get_str("repository").ok()).map(str::to_owned);
        let own = others.iter().position(|node| node.id.unsigned_abs() == offline.identity.node_id);
        let own = others.remove(own.ok_or(Refused::NoMember)?);

        let mut by_group: BTreeMap<i64, Vec<String>> = BTreeMap::new();
        for env in environments {
            by_group.entry(env.group).or_default().push(env.name);
        }
        let mut replicas = Vec::new();
        for group in 0..=last_group(&execute, ReadLevel::Stale).await? {
            let database = &match group {
                0 => offline.cluster.clone(),
                _ => open_database(&offline.data, group, &offline.shared).await?,
            };
            let (id, state) = (GroupId(group), Arc::new(DatabaseState::new(database.clone())));
            let opened = match offline.host.group(id) {
                Some(opened) => opened,
                None => offline.host.open_group(id, state).await?,
            };
            // Closed first, because a group publishes its members only after its task has started.
            offline.host.close_group(id).await;
            let environments = by_group.remove(&i64::from(group)).unwrap_or_default();
            let mut in_transit = environments.clone();
            in_transit.retain(|env| is_in_transit(database, env, moves.iter().any(|one| one.env == *env)));
            replicas.push(Replica {
                group,
                is_member: opened.is_member(),
                last_change_ms: last_change_ms(database),
                environments,
                in_transit,
            });
            // Opening a group takes its state for durable.
            database.flush()?;
        }
        Ok(Self { own, others, replicas, repository, offline })
    }

    /// Makes the node the only member. It can be run again after an interruption.
    pub(crate) async fn recover(&self) -> anyhow::Result<()> {
        let Offline { data, host, .. } = &self.offline;
        let marker = data.path().join(MARKER);
        durable_file::write(&marker, "marker", 1, &true)?;
        let own = || Peer { address: self.own.peer_address.clone() };
        host.force_single_member(GroupId(0), own()).await?;
        let execute = self.offline.open_cluster_group().await?;
        for group in 1..=last_group(&execute, ReadLevel::Linearizable).await? {
            host.force_single_member(GroupId(group), own()).await?;
        }
        // Read again: the end of the log has only now been committed, and may have added a node.
        let nodes: Vec<NodeRecord> = records(&execute, NODES, ReadLevel::Linearizable).await?;
        let (mut changes, id) = (Changes::default(), random_id());
        for mut node in nodes {
            if node.id == self.own.id {
                node.leaving_since_ms = None;
                changes.put_numbered(NODES, node.id, &node)?;
                continue;
            }
            let removed = RemovedNode { id: node.id, disk_id: node.disk_id, removed_at_ms: now_ms() };
            changes.remove_numbered(NODES, node.id);
            changes.put_numbered(REMOVED_NODES, node.id, &removed)?;
        }
        changes.put(RECOVERIES, &id, &bson::doc! { "_id": &id, "at_ms": now_ms() })?;
        let origin = Origin { by: format!("node:{}", self.own.id), ..Origin::default() };
        let act = Act::new("cluster.recover", format!("node {}", self.own.id));
        changes.tell(Audit::new(execute.clone(), Arc::new(SystemClock)).entry(&origin, &act)?);
        let is_committed = ClusterStore::new(execute, TIMEOUT).commit(changes).await?;
        anyhow::ensure!(is_committed, "failed to remove the other nodes; run the command again");
        host.shutdown().await?;
        forget_others(data.path(), self.offline.identity.node_id, &self.own.peer_address)?;
        std::fs::remove_file(&marker)?;
        Ok(yunbase_os::sync_folder(data.path())?)
    }

    /// Closes the logs of a node that was only examined.
    pub(crate) async fn close(&self) {
        self.offline.host.abandon().await;
    }
}

#[cfg(test)]
mod tests {
    use yunbase_docdb::manage::Management;
    use yunbase_docdb::memory::MemoryStore;
    use yunbase_docdb::moving::MoveStep;
    use yunbase_docdb::{Entry, Options};

    use super::*;

    #[test]
    fn a_replica_with_part_of_a_move_lacks_the_environment() {
        for step in [MoveStep::Release, MoveStep::Begin { last_id: 1 }] {
            let database = Database::open(Box::new(MemoryStore::new()), Options::default()).unwrap();
            assert!(!is_in_transit(&database, "shop", false));
            // Group 0 knows of the move, but nothing has arrived.
            assert!(is_in_transit(&database, "shop", true));
            let payload = &Management::Move { epoch: 1, step }.encode("shop", 0).unwrap();
            database.apply(&[Entry { log_index: 1, position: 0, payload }], b"1").unwrap();
            assert!(is_in_transit(&database, "shop", false));
        }
    }
}
