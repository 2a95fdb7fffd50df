//! The job that turns this node's wasted scans into automatic indexes, records their use and retires them.
//!
//! Every node runs it and decides alone. The database ignores a request that another node has already made, and enforces the
//! limits on the number of indexes.
//!
//! Indexes are never merged. The longest is built first, and a shorter one only if its queries are still wasteful. A
//! node retires an index only after it has itself seen it idle for an hour, whatever the recorded times say.

mod disk;
mod usage;

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_base::call::Failure;
use yunbase_base::clock::{Clock, now_ms};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::policy::names::AUTO_INDEXES;
use yunbase_base::system_store::{Scope, SystemStore};
use yunbase_docdb_core::automatic::{Status, Step};
use yunbase_docdb_core::op::IndexField;
use yunbase_insight::InsightPeers;
use yunbase_insight::events::kind;
use yunbase_insight::space::{self, Room};
use yunbase_insight::waste::{ANONYMOUS, Demand, Requesters, Subject};
use yunbase_jobs::every;
use yunbase_protocol::proto::ClusterEvent;
use yunbase_router::Router;
use yunbase_router::group_runtime::GroupRuntime;

use self::usage::Usage;

/// The level from which a group applies the commands of automatic indexes. A new group reaches it a moment after its election.
const FEATURE_LEVEL: u32 = 4;

/// Calls may be timing out while a demand waits.
const INTERVAL: Duration = Duration::from_millis(250);
const REVIEW_INTERVAL: Duration = Duration::from_secs(5);
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);
/// Requests that are remembered until their index appears. One that the database has ignored never does.
const REQUESTED_MAX: usize = 64;
/// The shortest time between warnings that an index has no room.
const WARNING_INTERVAL: Duration = Duration::from_secs(600);

/// The job.
pub struct Indexer {
    /// This node's groups and its ledger of waste.
    pub router: Arc<Router>,
    /// Sends commands to the leaders.
    pub documents: SystemStore,
    /// The cluster map.
    pub map: SharedMap,
    /// The other nodes, whose disks must also have room.
    pub peers: InsightPeers,
    /// The retention clock.
    pub clock: Arc<dyn Clock>,
}

#[derive(Default)]
struct State {
    /// The automatic indexes that this node stores.
    indexes: Vec<Status>,
    /// The indexes that this node has asked for and not yet seen, oldest first.
    requested: Vec<Demand>,
    usage: Usage,
    /// The room of each node, asked for at most once a pass.
    rooms: Option<Vec<(u64, Room)>>,
    reviewed_at: Option<Instant>,
    warned_at: Option<Instant>,
}

/// Why an index is retired.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reason {
    Unused,
    NeverHelped,
    TooLarge,
}

impl Indexer {
    /// Runs until `stop` is set.
    pub fn run(self, stop: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut state = State::default();
            let mut passes = every(INTERVAL, stop).cancel_on_stop();
            while passes.step(self.pass(&mut state)).await {}
        })
    }

    async fn pass(&self, state: &mut State) -> Vec<String> {
        let waste = &self.router.recorder().waste;
        let demands = waste.demands(self.map.get().nodes.len());
        let reviews = is_due(&mut state.reviewed_at, REVIEW_INTERVAL);
        if demands.is_empty() && !reviews {
            return Vec::new();
        }
        if let Err(failure) = self.refresh(state) {
            return vec![format!("failed to list automatic indexes: {failure}")];
        }
        state.rooms = None;
        let mut failures = Vec::new();
        for demand in demands {
            failures.extend(self.decide(state, &demand).await.err());
            // Also after a failure: queries that still need the index will ask again.
            waste.settle(&demand);
        }
        if reviews {
            for index in &state.indexes {
                let reviewed = self.review(&mut state.usage, &state.indexes, index);
                failures.extend(reviewed.await.err());
            }
        }
        let describe = |failure| format!("failed to change an automatic index: {failure}");
        failures.into_iter().map(describe).collect()
    }

    fn refresh(&self, state: &mut State) -> Result<(), Failure> {
        let (map, mut indexes) = (self.map.get(), Vec::new());
        for group in self.router.groups() {
            // Leaves out deleted environments and the copies of restores and moves.
            let is_live = |index: &Status| map.group_of(&index.env) == Some(group.id());
            let stored = group.database().automatic_indexes()?;
            indexes.extend(stored.into_iter().filter(is_live));
        }
        self.router.recorder().waste.track(&indexes);
        state.usage.observe(&indexes, Instant::now());
        state.requested.retain(|demand| {
            let Some(index) = find(&indexes, demand) else {
                return true;
            };
            tracing::info!(
                env = demand.env,
                collection = &*demand.collection,
                index = index.name,
                cause = demand.cause,
                "building an automatic index"
            );
            self.notice(kind::INDEX_CREATED, index, index.created_ms);
            false
        });
        state.indexes = indexes;
        Ok(())
    }

    /// The replica of `env` on this node, if its group can take commands for automatic indexes now.
    fn replica(&self, env: &str) -> Option<Arc<GroupRuntime>> {
        let group = self.router.group(self.map.get().group_of(env)?)?;
        let is_ready =
            self.router.has_replica_of(env) && group.leader().is_some() && group.database().level() >= FEATURE_LEVEL;
        is_ready.then_some(group)
    }

    fn is_enabled(&self, env: &str) -> bool {
        self.map.policy(env).is_some_and(|policy| policy.allows(AUTO_INDEXES))
    }

    async fn decide(&self, state: &mut State, demand: &Demand) -> Result<(), Failure> {
        let Some(group) = self.replica(&demand.env).filter(|_| self.is_enabled(&demand.env)) else {
            return Ok(());
        };
        let is_of_app = demand.requesters == Requesters::App;
        match (&demand.subject, find(&state.indexes, demand)) {
            (Subject::Missing(fields), None) => self.create(state, &group, demand, fields).await,
            (Subject::Missing(_), Some(index)) if is_of_app && index.requester.is_some() => self.promote(index).await,
            // A user's useless index keeps her place. She can thus cause no further build, nor have an index declined.
            (Subject::Unused(_), Some(index)) if is_of_app && state.usage.never_helped(index, Instant::now()) => {
                self.retire(index, Reason::NeverHelped).await
            }
            _ => Ok(()),
        }
    }

    async fn create(
        &self,
        state: &mut State,
        group: &GroupRuntime,
        demand: &Demand,
        fields: &[IndexField],
    ) -> Result<(), Failure> {
        let (env, collection) = (demand.env.as_str(), &*demand.collection);
        let estimate = |requester| {
            let bytes = group.database().automatic_index_bytes(env, collection, fields, requester)?;
            Some((requester, bytes))
        };
        let admitted = match demand.requesters.user() {
            // An app may have only anonymous users, so together they get the places of two.
            Some(ANONYMOUS) => estimate(Some(ANONYMOUS)).or_else(|| estimate(Some(ANONYMOUS + 1))),
            requester => estimate(requester),
        };
        let Some((requester, bytes)) = admitted else {
            return Ok(());
        };
        if let Err(reason) = self.check_disks(state, group, requester, bytes).await {
            if is_due(&mut state.warned_at, WARNING_INTERVAL) {
                tracing::warn!(env, collection, reason, "an automatic index was not built");
            }
            return Ok(());
        }
        let step = Step::Create { fields: fields.to_vec(), cause: demand.cause.clone(), requester };
        // The request may take effect although it times out.
        if !state.requested.contains(demand) {
            if state.requested.len() >= REQUESTED_MAX {
                state.requested.remove(0);
            }
            state.requested.push(demand.clone());
        }
        self.send(env, collection, step).await?;
        // The next demand must find this index counted against the limits.
        group.caught_up(Instant::now() + CATCH_UP_TIMEOUT).await?;
        self.refresh(state)
    }

    /// Fails unless a new index fits into its share of this node's disk, and on every replica that responds.
    async fn check_disks(
        &self,
        state: &mut State,
        group: &GroupRuntime,
        requester: Option<u64>,
        bytes: u64,
    ) -> Result<(), String> {
        let recorder = self.router.recorder();
        let disk_bytes = recorder.disk_total_bytes().ok_or("the node has not measured its disk yet")?;
        disk::check_share(&state.indexes, requester.is_some(), bytes, disk_bytes)?;
        if state.rooms.is_none() {
            let reports = space::of_cluster(recorder, &self.peers).await;
            let rooms = reports.iter().filter_map(|one| Some((one.node, Room::of(one)?)));
            state.rooms = Some(rooms.collect());
        }
        let needed = bytes.saturating_add(disk::unwritten_bytes(&state.indexes));
        let map = self.map.get();
        state
            .rooms
            .iter()
            .flatten()
            .filter(|(node, _)| map.belongs(group.id(), *node))
            .try_for_each(|(_, room)| room.check_index(needed))
            .map_err(|failure| failure.message)
    }

    async fn review(&self, usage: &mut Usage, all: &[Status], index: &Status) -> Result<(), Failure> {
        let recorder = self.router.recorder();
        let Some(group) = self.replica(&index.env) else {
            return Ok(());
        };
        // A nearly full disk admits only removals.
        let has_room = recorder.room().check_index(0).is_ok();
        if has_room && usage.must_record(index, now_ms(), Instant::now()) {
            let names = vec![index.name.clone()];
            self.send(&index.env, &index.collection, Step::Used { names }).await?;
            usage.recorded(index, Instant::now());
        }
        if !self.is_enabled(&index.env) {
            return Ok(());
        }
        if recorder.waste.is_needed_by_app(index) {
            return if has_room { self.promote(index).await } else { Ok(()) };
        }
        if recorder.disk_total_bytes().is_some_and(|disk| disk::has_outgrown(all, index, disk)) {
            return self.retire(index, Reason::TooLarge).await;
        }
        if group.is_leader() && usage.has_expired(index, self.clock.now_unix_ms(), Instant::now()) {
            return self.retire(index, Reason::Unused).await;
        }
        Ok(())
    }

    /// Makes a user's index the app's. It keeps its cause.
    async fn promote(&self, index: &Status) -> Result<(), Failure> {
        let step = Step::Create { fields: index.fields.clone(), cause: String::new(), requester: None };
        self.send(&index.env, &index.collection, step).await
    }

    async fn retire(&self, index: &Status, reason: Reason) -> Result<(), Failure> {
        let (env, collection) = (&*index.env, &*index.collection);
        let step = Step::Retire { name: index.name.clone(), is_unhelpful: reason != Reason::Unused };
        self.send(env, collection, step).await?;
        tracing::info!(env, collection, index = index.name, ?reason, "removed an automatic index");
        self.notice(kind::INDEX_RETIRED, index, now_ms());
        Ok(())
    }

    async fn send(&self, env: &str, collection: &str, step: Step) -> Result<(), Failure> {
        let scope = Scope { env: env.to_owned(), request_id: String::new() };
        let op = step.into_op(collection);
        self.documents.run(&scope, op).await.map(drop)
    }

    fn notice(&self, kind: &str, index: &Status, at_ms: i64) {
        self.router.recorder().notice(ClusterEvent {
            at_ms,
            kind: kind.to_owned(),
            env: index.env.to_string(),
            detail: format!("{}.{}", index.collection, index.name),
            ..ClusterEvent::default()
        });
    }
}

/// The index that a demand is about, if it exists.
fn find<'a>(indexes: &'a [Status], demand: &Demand) -> Option<&'a Status> {
    indexes.iter().filter(|index| *index.env == *demand.env && index.collection == demand.collection).find(|index| {
        match &demand.subject {
            Subject::Missing(fields) => index.fields == *fields,
            Subject::Unused(name) => index.name == *name,
        }
    })
}

/// Whether `interval` has passed since `last`, which is then set to now.
fn is_due(last: &mut Option<Instant>, interval: Duration) -> bool {
    let is_due = last.is_none_or(|at| at.elapsed() >= interval);
    if is_due {
        *last = Some(Instant::now());
    }
    is_due
}

/// The environment, collection, name and creation time of an index.
type Key = (Arc<str>, Arc<str>, String, i64);

fn key(index: &Status) -> Key {
    (index.env.clone(), index.collection.clone(), index.name.clone(), index.created_ms)
}

#[cfg(test)]
mod tests;
