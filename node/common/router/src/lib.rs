//! Routes each request to the Raft group of its environment. Reads run on the local replica; writes go to the leader,
//! with retries until the deadline while leadership changes.
//!
//! A write gets a session and sequence number before its first attempt, the caller's or this node's, so a retry takes
//! effect once. Requests of end users are checked against the access rules here, before anything is read or planned.
//!
//! This crate also owns each group's runtime, open transactions and index maintenance. It must never parse credentials or
//! a client protocol: it receives an authenticated [`Call`].

mod attempts;
mod author;
mod call_reads;
mod conditional;
mod conditions;
mod confirmations;
mod contact;
mod cursors;
pub mod disk_space;
mod fail_fast;
pub mod forward;
mod forwarded;
pub mod group_runtime;
mod handle;
mod index_waits;
pub mod leader_hints;
mod leadership;
pub mod maintenance;
mod map_lease;
mod map_sync;
mod notes;
mod outcome;
mod output;
mod rates;
mod read_cost;
mod requester;
mod scans;
pub mod sessions;
mod slow_requests;
pub mod state_bridge;
mod transaction;
pub mod transactions;
mod untriggered;
mod user;
mod watch_source;
mod without_rules;

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::RwLock;
use yunbase_base::audit::append_only;
use yunbase_base::call::{Call, Caller, Failure, ReadLevel, Retry, check_collection, check_environment};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::collections::FILES;
use yunbase_base::error_code::ErrorCode;
use yunbase_consensus::{DiskRoom, GroupId, NodeId};
use yunbase_docdb_core::manage::{self, Management};
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_insight::Recorder;
use yunbase_rules::{Denials, RuleCache, Rules};

use crate::forward::ForwardPool;
use crate::group_runtime::GroupRuntime;
use crate::index_waits::IndexWait;
use crate::leader_hints::LeaderHints;
use crate::rates::Rates;
use crate::sessions::SessionPool;
use crate::slow_requests::Followed;
use crate::transactions::{Queues, Registry};

pub use conditional::IfUnchanged;
pub use contact::Contact;
pub use cursors::SortedPage;
pub use fail_fast::FailFast;
pub use handle::{Leaders, OpenSessions, RouterHandle, SessionFuture};
pub use untriggered::WithoutTriggers;
pub use user::decide_watch;

/// Routes calls.
pub struct Router {
    node_id: NodeId,
    map: SharedMap,
    /// When the last confirmed copy of another node's map began. Locked during a copy.
    map_copied_at: tokio::sync::Mutex<Option<Instant>>,
    map_lease: map_lease::MapLease,
    groups: RwLock<HashMap<GroupId, Arc<GroupRuntime>>>,
    added_groups: tokio::sync::watch::Sender<()>,
    contacts: RwLock<HashMap<GroupId, Arc<Contact>>>,
    forward: ForwardPool,
    sessions: SessionPool,
    hints: LeaderHints,
    rates: Rates,
    /// For the probes of contacts.
    this: Weak<Self>,
    rules: RuleCache,
    denials: Denials,
    recorder: Arc<Recorder>,
    transactions: Registry,
    /// For the contended documents of the groups that this node leads.
    queues: Queues,
    timeout: Duration,
}

impl Router {
    /// A router without groups.
    pub fn new(node_id: NodeId, map: SharedMap, forward: ForwardPool, timeout: Duration) -> Arc<Self> {
        Arc::new_cyclic(|this| Self {
            node_id,
            map,
            map_copied_at: tokio::sync::Mutex::default(),
            map_lease: map_lease::MapLease::new(Instant::now()),
            groups: RwLock::default(),
            added_groups: tokio::sync::watch::Sender::new(()),
            contacts: RwLock::default(),
            forward,
            sessions: SessionPool::default(),
            hints: LeaderHints::default(),
            rates: Rates::new(Instant::now()),
            this: this.clone(),
            rules: RuleCache::default(),
            denials: Denials::default(),
            recorder: Arc::new(Recorder::new(node_id)),
            transactions: Registry::default(),
            queues: Queues::default(),
            timeout,
        })
    }

    /// Makes a group of this node known.
    pub fn add_group(self: &Arc<Self>, group: Arc<GroupRuntime>) {
        self.groups.write().insert(group.id(), group);
        self.added_groups.send_replace(());
    }

    /// Forgets a group that is about to be closed. Its requests go to other nodes.
    pub fn remove_group(&self, id: GroupId) {
        self.groups.write().remove(&id);
    }

    /// Lets go of all groups: the node is stopping.
    pub fn close(&self) {
        self.contacts.write().clear();
        self.groups.write().clear();
    }

    /// The groups of this node.
    pub fn groups(&self) -> Vec<Arc<GroupRuntime>> {
        let mut groups: Vec<_> = self.groups.read().values().cloned().collect();
        groups.sort_by_key(|group| group.id());
        groups
    }

    /// One group of this node.
    pub fn group(&self, id: GroupId) -> Option<Arc<GroupRuntime>> {
        self.groups.read().get(&id).cloned()
    }

    /// Whether this node reaches the majority of a group.
    pub fn contact(&self, id: GroupId) -> Option<Arc<Contact>> {
        if let Some(contact) = self.contacts.read().get(&id) {
            return Some(contact.clone());
        }
        if self.group(id).is_none() {
            self.map.get().placement(id)?;
        }
        let open = || Arc::new(Contact::of_group(self.this.clone(), id));
        Some(self.contacts.write().entry(id).or_insert_with(open).clone())
    }

    /// The last refusals by access rules on this node.
    pub fn denials(&self) -> &Denials {
        // A denial that is older than its environment belongs to a purged one of the same name.
        let map = self.map.get();
        self.denials.retain(|denial| {
            let created_ms = map.environments_made_at_ms.get(&denial.env);
            created_ms.is_none_or(|created_ms| *created_ms <= denial.at_ms)
        });
        &self.denials
    }

    /// What this node remembers of its doings.
    pub fn recorder(&self) -> &Arc<Recorder> {
        &self.recorder
    }

    /// Carries out a call, wherever in the cluster that happens.
    pub(crate) async fn run(&self, call: Call) -> Result<OpReply, Failure> {
        let followed = self.followed(&call.caller, &call.env, &call.request_id, &call.op).map(Followed::pausing);
        let is_bulk = call.op.is_bulk();
        let watched = call_reads::Watched::of(&call.op);
        let outcome = self.follow(followed, std::pin::pin!(self.route(call))).await;
        if let Some(watched) = watched {
            watched.end(&outcome);
        }
        outcome.map_err(|failure| if is_bulk { outcome::of_bulk_write(failure) } else { failure })
    }

    async fn route(&self, call: Call) -> Result<OpReply, Failure> {
        // Checked here rather than in each handler, so that no handler can omit it.
        check_collection(&call.caller, &call.op)?;
        check_environment(&call.caller, &call.env)?;
        let group = match self.hidden_group(&call) {
            Some(group) => group,
            None => {
                append_only::check(&call.env, &call.op, now_ms())?;
                self.recorder.operation_began(&call.env, &call.op);
                self.group_of(&call.env)?
            }
        };
        // The node's own reads are mostly polls, which say nothing about load.
        if call.caller != Caller::System || !call.op.is_read() {
            self.rates.count(&call.env);
        }
        if let Some(output) = call.op.split_output()? {
            return Box::pin(self.write_output(group, &call, output)).await;
        }
        if let Caller::User(user) = &call.caller {
            let user = user.clone();
            return Box::pin(self.run_for_user(group, call, &user)).await;
        }
        if let Op::SetAccess { access, .. } = &call.op {
            // Only rules that can be evaluated are ever set.
            let parsed = match call.caller {
                // A restore sets rules that were stored before.
                Caller::System => Rules::parse(access),
                _ => Rules::parse_new(access),
            };
            parsed.map_err(|error| Failure::new(ErrorCode::InvalidParam, error.to_string(), Retry::Never))?;
        }
        if matches!(&call.op, Op::GetAccess { collection } if self.closes_without_rules(&call.env, collection)) {
            return Box::pin(self.access_or_closed(group, call)).await;
        }
        if call.op.is_read() {
            return self.read(group, call).await;
        }
        if matches!(&call.op, Op::SetAccess { collection, .. } if collection == FILES) {
            Box::pin(self.make_files(group, &call)).await?;
        }
        let op = match conditional::expected_of(&call.op) {
            Some(revision) => Op::IfUnchanged { revision, op: Box::new(call.op) },
            None if untriggered::applies_to(&call.op) => Op::WithoutTriggers(Box::new(call.op)),
            None => call.op,
        };
        Box::pin(self.run_write(group, &Call { op, ..call })).await
    }

    /// Makes the collection of files, which else comes to be with the first file: rules may be set before. Its indexes come with
    /// the first file all the same, as those of every system collection that was left without (`system_store`).
    async fn make_files(&self, group: GroupId, call: &Call) -> Result<(), Failure> {
        let make = Call {
            caller: Caller::System,
            op: Op::CreateCollection { collection: FILES.to_owned() },
            session: None,
            ..call.clone()
        };
        match self.run_write(group, &make).await {
            Err(failure) if failure.code != ErrorCode::DatabaseCollectionAlreadyExist => Err(failure),
            _ => Ok(()),
        }
    }

    /// Has a write done. While it waits for an index, it has no name, because all writes share the slots of one session.
    async fn run_write(&self, group: GroupId, call: &Call) -> Result<OpReply, Failure> {
        let (mut wait, mut call) = (IndexWait::new(self, call.deadline), Cow::Borrowed(call));
        loop {
            let outcome = wait.patience.scope(self.write_named(group, &call)).await;
            let Some(index) = outcome.as_ref().err().and_then(index_waits::pending_index) else {
                return outcome;
            };
            Box::pin(wait.wait(group, &call.env, index)).await;
            call.to_mut().deadline = wait.deadline;
        }
    }

    /// Has a write done under its exactly-once name.
    async fn write_named(&self, mut group: GroupId, call: &Call) -> Result<OpReply, Failure> {
        if let Some(session) = call.session {
            return self.write_held(group, call, session).await;
        }
        let request_id = call.request_id.clone();
        let deadline = call.deadline;
        for _ in 0..2 {
            let sequence = self
                .sessions
                .acquire(group, || Box::pin(self.session_opened(group, deadline, request_id.clone())))
                .await?;
            let name = sequence.name();
            match self.write_held(group, call, name).await {
                // No attempt of this call has done anything; after one in doubt it would not be `Safe`.
                Err(failure) if failure.code == ErrorCode::SessionExpired && failure.retry == Retry::Safe => {
                    self.sessions.forget(group, name.session);
                    // The session may have stayed behind in a move. The steps of a move itself name their group.
                    if !call.op.is_management() {
                        group = self.current_group(&call.env, group);
                    }
                }
                outcome => return outcome,
            }
        }
        Err(Failure::new(ErrorCode::SysErr, "the node's internal session expired twice in a row; retry", Retry::Safe))
    }

    /// The group that holds an environment.
    pub(crate) fn group_of(&self, env: &str) -> Result<GroupId, Failure> {
        self.map.get().group_of(env).ok_or_else(|| {
            Failure::new(ErrorCode::InvalidEnv, format!("environment `{env}` does not exist"), Retry::Never)
        })
    }

    /// Where the map places an environment or an area now, which was `earlier` when its request began.
    fn current_group(&self, env: &str, earlier: GroupId) -> GroupId {
        self.map.lifecycle().group_of(env).unwrap_or(earlier)
    }

    /// The group for a call of the node itself to a hidden area, or to an environment that is deleted or being restored.
    /// Such an environment can only be read and managed, so that a late write leaves nothing behind.
    fn hidden_group(&self, call: &Call) -> Option<GroupId> {
        if call.caller != Caller::System || self.map.get().group_of(&call.env).is_some() {
            return None;
        }
        let is_area = manage::owner_of(&call.env).is_some();
        let is_allowed = is_area || call.op.is_read() || call.op.is_management();
        is_allowed.then(|| self.map.lifecycle().group_of(&call.env))?
    }

    /// Whether this node holds a replica of an environment that follows its group.
    pub fn has_replica_of(&self, env: &str) -> bool {
        let group = self.map.get().group_of(env);
        let local = group.and_then(|group| self.group(group));
        local.is_some_and(|local| self.serves_reads(&local))
    }

    /// Applies a management command in `group`, wherever the cluster map places `env`.
    pub async fn manage(&self, group: GroupId, env: &str, command: Management) -> Result<OpReply, Failure> {
        let call = system_call(env, command.into_op(), Instant::now() + self.timeout);
        self.run_write(group, &call).await
    }

    /// The operations per second that this node has recently received, by environment.
    pub fn rates(&self) -> HashMap<String, f64> {
        self.rates.read(Instant::now())
    }

    /// Whether this node holds a replica that follows the group. One that the group has moved away from may not
    /// have learned of it, and would wait for a leader for ever. So would one on a hung disk.
    fn lives_here(&self, local: &GroupRuntime) -> bool {
        local.is_replica() && self.map.get().belongs(local.id(), self.node_id) && !self.map.fitness().has_hung_disk()
    }

    /// Whether the replica here gets what is written. A follower whose disk is full does not, and a read would wait for it in vain.
    pub(crate) fn keeps_up(&self, local: &GroupRuntime) -> bool {
        self.lives_here(local) && (local.group().disk_room() != DiskRoom::Full || local.is_leader())
    }

    /// Whether linearizable reads use the replica here. Otherwise they go to the leader.
    fn serves_reads(&self, local: &GroupRuntime) -> bool {
        self.keeps_up(local) && !local.lags()
    }
}

fn system_call(env: &str, op: Op, deadline: Instant) -> Call {
    Call {
        caller: Caller::System,
        env: env.to_owned(),
        op,
        session: None,
        read_level: ReadLevel::Linearizable,
        deadline,
        request_id: String::new(),
    }
}

/// A read that needs only a leader that serves `env`. Its answer is that there is no such collection.
fn probe(env: &str, deadline: Instant) -> Call {
    system_call(env, Op::GetAccess { collection: String::new() }, deadline)
}
