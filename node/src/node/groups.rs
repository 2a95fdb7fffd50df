//! Opens the groups that the cluster map places on this node, and closes those that have moved away.
//!
//! A closed replica keeps its files. Raft requires a member to remember its log and its vote, and the group may return.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use tokio::sync::watch;
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::refresh;
use yunbase_base::durable_file;
use yunbase_base::spill::SpillFolder;
use yunbase_cluster::addresses::StartRefused;
use yunbase_cluster::inspect::own_views_of_leaders;
use yunbase_cluster::peer::PeerCalls;
use yunbase_consensus::{Admission, GroupId, MembershipError, NodeId, Peer};
use yunbase_docdb::Database;
use yunbase_docdb::rocks_options::RocksShared;
use yunbase_router::group_runtime::GroupRuntime;
use yunbase_router::state_bridge::DatabaseState;

use super::bootstrap::open_database;
use super::opened::Opened;
use super::replication::Replication;
use super::starting::Starting;

const POLL: Duration = Duration::from_secs(1);
/// How long a replica stays open after it has left the map, and the pause between attempts to close it.
const LINGER: Duration = Duration::from_secs(10);

/// The replicas of this node.
pub(super) struct Groups {
    node: Replication,
    shared: RocksShared,
    spill: SpillFolder,
    /// Since when the map has placed each open group elsewhere.
    misplaced: BTreeMap<GroupId, Instant>,
    /// A request may still hold the database of a closed replica, which cannot be opened twice.
    closed: BTreeMap<GroupId, Weak<Database>>,
}

impl Groups {
    /// Opens group 0, which has the map, and every group with files here: each may still need this node's vote.
    /// First waits until no other process can vote as this node.
    pub(super) async fn open(node: &Replication, opened: &mut Opened, starting: &Starting) -> anyhow::Result<Self> {
        let Replication { config, data, identity, .. } = node;
        let spill = SpillFolder::open(data.spill())
            .with_context(|| format!("failed to create folder {}", data.spill().display()))?;
        let groups = Self {
            node: node.clone(),
            shared: opened.shared.clone(),
            spill,
            misplaced: BTreeMap::new(),
            closed: BTreeMap::new(),
        };
        // Data of release 0.6.0 has its addresses only in group 0, and after a crash only in its log.
        if node.members.is_empty() && data.state(0).exists() {
            node.addresses.set_raft_muted(true);
            let cluster = groups.open_one(GroupId(0)).await?;
            refresh::refresh(cluster.database(), &node.map).await;
        }
        match Box::pin(node.members.confirm(|reason| starting.waits_for(reason))).await {
            Ok(()) => {}
            Err(StartRefused::Copy(error)) => return Err(error.into()),
            Err(StartRefused::Removed(error)) => {
                data.set_removed(identity.node_id)?;
                return Err(error.into());
            }
            Err(StartRefused::Io(error)) => return Err(error).context("failed to store the members' addresses"),
        }
        starting.proceeds();
        node.addresses.set_raft_muted(false);
        let marker = data.path().join("founded");
        let is_founding =
            config.bootstrap && identity.node_id == 1 && durable_file::read::<bool>(&marker, "marker", 1)?.is_none();
        let mut ids: BTreeSet<u32> = data.stored_groups().context("failed to list the stored groups")?;
        ids.extend(node.log.groups().into_iter().map(|group| group.0));
        ids.extend(0..if is_founding { identity.groups } else { 1 });
        for id in ids {
            let group = match node.router.group(GroupId(id)) {
                Some(group) => group,
                None => groups.open_one(GroupId(id)).await?,
            };
            if id == 0 {
                let (database, map) = (group.database().clone(), node.map.clone());
                let (applied, stop) = (group.watch_applied(), node.stopping.clone());
                node.jobs.spawn("cluster-map", move || {
                    refresh::run(database.clone(), map.clone(), applied.clone(), stop.clone())
                });
            }
            if is_founding {
                bootstrap(&group, &[(identity.node_id, config.peer_advertise.clone())]).await?;
            }
        }
        if is_founding {
            durable_file::write(&marker, "marker", 1, &true)?;
        }
        Ok(groups)
    }

    async fn open_one(&self, id: GroupId) -> anyhow::Result<Arc<GroupRuntime>> {
        let Replication { config, data, host, router, scan_threads, .. } = &self.node;
        let database = open_database(data, id.0, &self.shared).await?;
        let state = Arc::new(DatabaseState::new(database.clone()));
        let applied = state.watch_applied();
        let group = host.open_group(id, state).await.with_context(|| format!("failed to open group {id}"))?;
        let (threads, spill, recorder) = (scan_threads.clone(), self.spill.clone(), router.recorder().clone());
        let runtime = GroupRuntime::new(group, database, applied, threads, spill, recorder, now_ms);
        runtime.set_user_documents_examined_max(config.user_documents_examined_max);
        runtime.set_disk_reserve(config.disk_reserve_bytes);
        router.add_group(runtime.clone());
        Ok(runtime)
    }

    /// Follows the map until `stop` says so.
    pub(super) async fn run(mut self, peers: Arc<PeerCalls>, mut stop: watch::Receiver<bool>) {
        let mut maps = self.node.map.watch();
        loop {
            for id in (1..self.node.map.get().placements.len() as u32).map(GroupId) {
                if !*stop.borrow()
                    && let Err(error) = self.follow(id).await
                {
                    tracing::warn!(group = %id, "failed to start a replica; retrying: {error:#}");
                }
            }
            self.close_departed(&peers).await;
            tokio::select! {
                () = yunbase_jobs::pause(POLL) => {}
                _ = maps.changed() => {}
                _ = stop.wait_for(|stopping| *stopping) => return,
            }
        }
    }

    async fn follow(&mut self, id: GroupId) -> anyhow::Result<()> {
        let (own, lifecycle) = (self.node.identity.node_id, self.node.map.lifecycle());
        let founders = lifecycle.layout.groups.get(&id.0).map(|record| &record.founders);
        // A founder is a voter from the start, wherever the map places the group by now.
        let founders = founders.filter(|founders| founders.iter().any(|(node, _)| *node == own));
        let belongs = self.node.map.get().belongs(id, own);
        let group = match (self.node.router.group(id), self.closed.get(&id)) {
            (Some(group), _) => group,
            // The map is also updated while the disk has no room for a new replica.
            (None, _) if self.node.host.admission() == Admission::Nothing => return Ok(()),
            (None, None) if belongs || founders.is_some() => self.open_one(id).await?,
            (None, Some(database)) if belongs && database.strong_count() == 0 => self.open_one(id).await?,
            (None, _) => return Ok(()),
        };
        if belongs {
            self.misplaced.remove(&id);
        } else {
            self.misplaced.entry(id).or_insert_with(Instant::now);
        }
        match founders {
            Some(founders) => bootstrap(&group, founders).await,
            None => Ok(()),
        }
    }

    /// Closes the replicas that their leaders have removed.
    async fn close_departed(&mut self, peers: &PeerCalls) {
        let due: Vec<_> = self.misplaced.extract_if(.., |_, since| since.elapsed() >= LINGER).collect();
        if due.is_empty() {
            return;
        }
        let Replication { identity, host, router, map, .. } = &self.node;
        let (own, statements) = (identity.node_id, peers.inspect_all().await);
        let views = own_views_of_leaders(&statements);
        for (id, _) in due {
            if let Some((group, view)) = router.group(id).zip(views.get(&id.0))
                && !view.voters.contains(&own)
                && !view.learners.contains(&own)
                && !map.get().belongs(id, own)
            {
                router.remove_group(id);
                host.close_group(id).await;
                self.closed.insert(id, Arc::downgrade(group.database()));
                let flushed = tokio::task::spawn_blocking(move || group.database().flush()).await;
                tracing::info!(group = %id, flushed = matches!(flushed, Ok(Ok(()))), "closed a replica that has moved to another node");
            }
        }
    }
}

/// Gives a replica that has never had members its first ones.
async fn bootstrap(group: &GroupRuntime, founders: &[(NodeId, String)]) -> anyhow::Result<()> {
    if !group.status().members.voters.is_empty() {
        return Ok(());
    }
    let members = founders.iter().cloned().map(|(node, address)| (node, Peer { address }));
    match group.group().bootstrap(members.collect()).await {
        // Another founder has asked for its vote.
        Err(MembershipError::AlreadyBootstrapped) => Ok(()),
        outcome => outcome.with_context(|| format!("failed to bootstrap group {}", group.id())),
    }
}
