//! Routes each request to the Raft group of its environment. Reads run on the local replica; writes go to the leader,
//! with retries until the deadline while leadership changes.
//!
//! A write gets a session and sequence number before its first attempt, the caller's or this node's, so a retry takes
//! effect once. Requests of end users are checked against the access rules here, before anything is read or planned.
//!
//! This crate also owns each group's runtime, open transactions and index maintenance. It must never parse credentials or
//! a client protocol: it receives an authenticated [`Call`].

mod contact;
mod cursors;
pub mod disk_space;
mod fail_fast;
pub mod forward;
mod forwarded;
pub mod group_runtime;
mod handle;
pub mod leader_hints;
mod leadership;
pub mod maintenance;
mod outcome;
mod output;
mod read_cost;
pub mod sessions;
pub mod state_bridge;
mod transaction;
pub mod transactions;
mod user;
mod watch_source;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::RwLock;
use yunbase_base::audit::append_only;
use yunbase_base::call::{
    Call, Caller, Failure, ReadLevel, Retry, SessionSequence, check_collection, check_environment,
};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::collections::FILES;
use yunbase_base::error_code::ErrorCode;
use yunbase_consensus::{DiskRoom, GroupId, NodeId};
use yunbase_docdb_core::manage::{self, Management};
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_insight::Recorder;
use yunbase_rules::{Denials, RuleCache, Rules};

use crate::forward::codec::{ForwardBody, ForwardRequest, ForwardResponse, failure, level_code};
use crate::forward::{ForwardError, ForwardPool};
use crate::group_runtime::{Attempt, GroupRuntime, WriteRequest};
use crate::leader_hints::LeaderHints;
use crate::sessions::SessionPool;
use crate::transactions::Registry;

pub use contact::Contact;
pub use fail_fast::FailFast;
pub use handle::{Leaders, OpenSessions, RouterHandle, SessionFuture};

use outcome::{doubt, settle};

/// First pause after an attempt that found no leader; doubles up to the second. A vote takes some
/// milliseconds, so the first retries come soon; a watch on the leader cuts the pause short anyway.
const RETRY_PAUSE_MIN: Duration = Duration::from_millis(5);
const RETRY_PAUSE_MAX: Duration = Duration::from_millis(200);
/// Longest one forwarded attempt may take before it is tried again: a leader that has just been cut off
/// would otherwise hold calls until their deadline.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(3000);

/// Routes calls.
pub struct Router {
    node_id: NodeId,
    map: SharedMap,
    groups: RwLock<HashMap<GroupId, Arc<GroupRuntime>>>,
    contacts: RwLock<HashMap<GroupId, Arc<Contact>>>,
    forward: ForwardPool,
    sessions: SessionPool,
    hints: LeaderHints,
    rules: RuleCache,
    denials: Denials,
    recorder: Arc<Recorder>,
    transactions: Registry,
    timeout: Duration,
}

impl Router {
    /// A router without groups.
    pub fn new(
        node_id: NodeId,
        map: SharedMap,
        forward: ForwardPool,
        timeout: Duration,
    ) -> Arc<Self> {
        Arc::new(Self {
            node_id,
            map,
            groups: RwLock::default(),
            contacts: RwLock::default(),
            forward,
            sessions: SessionPool::default(),
            hints: LeaderHints::default(),
            rules: RuleCache::default(),
            denials: Denials::default(),
            recorder: Arc::new(Recorder::new(node_id)),
            transactions: Registry::default(),
            timeout,
        })
    }

    /// Makes a group of this node known.
    pub fn add_group(self: &Arc<Self>, group: Arc<GroupRuntime>) {
        let contact = Arc::new(Contact::of_group(self, group.id()));
        self.contacts.write().insert(group.id(), contact);
        self.groups.write().insert(group.id(), group);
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
        self.contacts.read().get(&id).cloned()
    }

    /// The last refusals by access rules on this node.
    pub fn denials(&self) -> &Denials {
        &self.denials
    }

    /// What this node remembers of its doings.
    pub fn recorder(&self) -> &Arc<Recorder> {
        &self.recorder
    }

    /// Carries out a call, wherever in the cluster that happens.
    pub(crate) async fn run(&self, call: Call) -> Result<OpReply, Failure> {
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
        if let Some(output) = call.op.split_output()? {
            return Box::pin(self.write_output(group, &call, output)).await;
        }
        if let Caller::User(user) = &call.caller {
            let user = user.clone();
            return self.run_for_user(group, call, &user).await;
        }
        if let Op::SetAccess { access, .. } = &call.op {
            // Only rules that can be evaluated are ever set.
            Rules::parse(access).map_err(|error| {
                Failure::new(ErrorCode::InvalidParam, error.to_string(), Retry::Never)
            })?;
        }
        if call.op.is_read() {
            return self.read(group, call).await;
        }
        if matches!(&call.op, Op::SetAccess { collection, .. } if collection == FILES) {
            self.make_files(group, &call).await?;
        }
        self.run_write(group, &call).await
    }

    /// Makes the collection of files, which else comes to be with the first file: rules may be set before. Its indexes come with
    /// the first file all the same, as those of every system collection that was left without (`system_store`).
    async fn make_files(&self, group: GroupId, call: &Call) -> Result<(), Failure> {
        let make = Call {
            caller: Caller::System,
            op: Op::CreateCollection {
                collection: FILES.to_owned(),
            },
            session: None,
            ..call.clone()
        };
        match self.run_write(group, &make).await {
            Err(failure) if failure.code != ErrorCode::DatabaseCollectionAlreadyExist => {
                Err(failure)
            }
            _ => Ok(()),
        }
    }

    /// Has a write done under its exactly-once name.
    async fn run_write(&self, group: GroupId, call: &Call) -> Result<OpReply, Failure> {
        if let Some(session) = call.session {
            return self.write_held(group, call, session).await;
        }
        let request_id = call.request_id.clone();
        let deadline = call.deadline;
        for _ in 0..2 {
            let sequence = self
                .sessions
                .acquire(group, || {
                    self.session_opened(group, deadline, request_id.clone())
                })
                .await?;
            let name = sequence.name();
            match self.write_held(group, call, name).await {
                // No attempt of this call has done anything; after one in doubt it would not be `Safe`.
                Err(failure)
                    if failure.code == ErrorCode::SessionExpired
                        && failure.retry == Retry::Safe =>
                {
                    self.sessions.forget(group, name.session);
                }
                outcome => return outcome,
            }
        }
        Err(Failure::new(
            ErrorCode::SysErr,
            "the node's internal session expired twice in a row; retry",
            Retry::Safe,
        ))
    }

    /// The group that holds an environment.
    pub(crate) fn group_of(&self, env: &str) -> Result<GroupId, Failure> {
        self.map.get().group_of(env).ok_or_else(|| {
            Failure::new(
                ErrorCode::InvalidEnv,
                format!("environment `{env}` does not exist"),
                Retry::Never,
            )
        })
    }

    /// The group for a call of the node itself to a hidden area, or to an environment that is deleted or being restored.
    /// Such an environment can only be read and managed, so that a late write leaves nothing behind.
    fn hidden_group(&self, call: &Call) -> Option<GroupId> {
        if call.caller != Caller::System || self.map.get().group_of(&call.env).is_some() {
            return None;
        }
        let is_area = manage::owner_of(&call.env).is_some();
        let is_allowed = is_area || call.op.is_read() || Management::is_in(&call.op);
        is_allowed.then(|| self.map.lifecycle().group_of(&call.env))?
    }

    /// Whether this node holds a replica of an environment that follows its group.
    pub fn has_replica_of(&self, env: &str) -> bool {
        let group = self.map.get().group_of(env);
        let local = group.and_then(|group| self.group(group));
        local.is_some_and(|local| self.keeps_up(&local))
    }

    /// The group on this node, whether or not it has a replica here.
    pub(crate) fn local(&self, group: GroupId) -> Result<Arc<GroupRuntime>, Failure> {
        self.group(group).ok_or_else(|| {
            Failure::new(
                ErrorCode::ResourceNotInitial,
                format!("this node has not opened group {group} yet"),
                Retry::Safe,
            )
        })
    }

    async fn read(&self, group: GroupId, mut call: Call) -> Result<OpReply, Failure> {
        let local = self.local(group)?;
        let is_cursor = cursors::named(&mut call.op)?;
        let op = Arc::new(call.op);
        let mut pause = Pause::new(call.deadline);
        loop {
            // A replica that only starts to follow, or has no room to, cannot answer; the leader can.
            let may_lag = call.read_level == ReadLevel::Stale && !local.group().is_quarantined();
            let is_local = match is_cursor {
                true => local.is_leader(),
                false => self.keeps_up(&local) || may_lag,
            };
            let attempt = if is_local {
                let (env, request_id) = (&call.env, &call.request_id);
                local
                    .read(env, op.clone(), call.read_level, call.deadline, request_id)
                    .await
            } else {
                let body = ForwardBody::Read {
                    op: (*op).clone(),
                    level: level_code(call.read_level),
                };
                self.attempt_elsewhere(
                    &local,
                    self.request(group, &call.env, body, None, &call.request_id),
                    call.deadline,
                )
                .await
            };
            match attempt {
                Attempt::Done(outcome) => return outcome,
                Attempt::NotLeader(_) | Attempt::Unknown(_) => pause.wait(&local).await?,
            }
        }
    }

    async fn write(
        &self,
        group: GroupId,
        call: &Call,
        session: SessionSequence,
    ) -> Result<OpReply, Failure> {
        let local = self.local(group)?;
        let mut pause = Pause::new(call.deadline);
        let mut doubtful = false;
        loop {
            let attempt = if local.is_leader() {
                let request = WriteRequest {
                    env: call.env.clone(),
                    op: call.op.clone(),
                    session,
                    deadline: call.deadline,
                };
                local.write(request, &call.request_id).await
            } else {
                let body = ForwardBody::Write(call.op.clone());
                let request = self.request(group, &call.env, body, Some(session), &call.request_id);
                self.attempt_elsewhere(&local, request, call.deadline).await
            };
            match attempt {
                Attempt::Done(outcome) => {
                    return outcome.map_err(|failure| doubt(failure, doubtful));
                }
                Attempt::NotLeader(_) => {}
                Attempt::Unknown(_) => doubtful = true,
            }
            pause
                .wait(&local)
                .await
                .map_err(|failure| doubt(failure, doubtful))?;
        }
    }

    /// Whether this node holds a replica that follows the group. One that the group has moved away from may not
    /// have learned of it, and would wait for a leader for ever.
    fn lives_here(&self, local: &GroupRuntime) -> bool {
        local.is_replica() && self.map.get().belongs(local.id(), self.node_id)
    }

    /// Whether the replica here gets what is written. A follower whose disk is full does not, and a read would wait for it in vain.
    pub(crate) fn keeps_up(&self, local: &GroupRuntime) -> bool {
        self.lives_here(local) && (local.group().disk_room() != DiskRoom::Full || local.is_leader())
    }

    fn request(
        &self,
        group: GroupId,
        env: &str,
        body: ForwardBody,
        session: Option<SessionSequence>,
        request_id: &str,
    ) -> ForwardRequest {
        ForwardRequest {
            env: env.to_owned(),
            group: group.0,
            body,
            key_id: None,
            session: session.map(|name| (name.session, name.sequence)),
            remaining_ms: 0,
            request_id: request_id.to_owned(),
        }
    }

    /// Sends a read-only request to the leader of the group, retrying until the deadline.
    pub(crate) async fn ask_leader(
        &self,
        group: GroupId,
        env: &str,
        body: ForwardBody,
        deadline: Instant,
    ) -> Result<ForwardResponse, Failure> {
        let local = self.local(group)?;
        let mut request = self.request(group, env, body, None, "");
        let mut pause = Pause::new(deadline);
        loop {
            match self
                .forward_to_leader::<()>(&local, &mut request, deadline)
                .await
            {
                Ok(ForwardResponse::Failed {
                    code,
                    message,
                    retry,
                }) => {
                    if let Attempt::Done(outcome) = settle(failure(code, message, retry)) {
                        return outcome;
                    }
                }
                Ok(ForwardResponse::NotLeader { .. }) | Err(_) => {}
                Ok(response) => return Ok(response),
            }
            pause.wait(&local).await?;
        }
    }

    /// One attempt on the node that this one takes for the leader.
    async fn attempt_elsewhere(
        &self,
        local: &GroupRuntime,
        mut request: ForwardRequest,
        deadline: Instant,
    ) -> Attempt<OpReply> {
        match self.forward_to_leader(local, &mut request, deadline).await {
            Ok(ForwardResponse::Replied(reply)) => Attempt::Done(Ok(reply)),
            Ok(ForwardResponse::Failed {
                code,
                message,
                retry,
            }) => settle(failure(code, message, retry)),
            Ok(ForwardResponse::NotLeader { leader }) => Attempt::NotLeader(leader),
            Ok(
                ForwardResponse::SessionOpened { .. }
                | ForwardResponse::Watched { .. }
                | ForwardResponse::Changes { .. }
                | ForwardResponse::TooOld { .. },
            ) => Attempt::Unknown("unexpected reply from the leader".to_owned()),
            Err(attempt) => attempt,
        }
    }

    async fn forward_to_leader<T>(
        &self,
        local: &GroupRuntime,
        request: &mut ForwardRequest,
        deadline: Instant,
    ) -> Result<ForwardResponse, Attempt<T>> {
        let lives_here = self.lives_here(local);
        let leader = self.hints.whom_to_ask(
            local.id(),
            self.node_id,
            lives_here,
            local.leader(),
            &self.map.get(),
        );
        let Some(leader) = leader else {
            return Err(Attempt::NotLeader(None));
        };
        let now = Instant::now();
        let attempt_deadline = deadline.min(now + ATTEMPT_TIMEOUT);
        request.remaining_ms =
            u64::try_from(attempt_deadline.saturating_duration_since(now).as_millis()).unwrap_or(0);
        // A leader that was paused or cut off answers nobody; once another leads there is no need to wait for it.
        let answer = tokio::select! {
            answer = self.forward.call(leader, request, attempt_deadline) => answer,
            () = local.led_by_another(leader), if lives_here => {
                let reason = "the leader has changed".to_owned();
                return Err(Attempt::Unknown(reason));
            }
        };
        self.hints.learn(
            local.id(),
            match &answer {
                Ok(ForwardResponse::NotLeader { leader }) => *leader,
                Ok(_) => Some(leader),
                Err(_) => None,
            },
        );
        answer.map_err(|error| match error {
            ForwardError::NotSent(..) => Attempt::NotLeader(None),
            ForwardError::Unknown(_) => Attempt::Unknown(error.to_string()),
        })
    }

    async fn session_opened(
        &self,
        group: GroupId,
        deadline: Instant,
        request_id: String,
    ) -> Result<(u64, u32), Failure> {
        let local = self.local(group)?;
        let window = local.session_window();
        let mut pause = Pause::new(deadline);
        loop {
            let attempt = if local.is_leader() {
                local.open_session(deadline).await
            } else {
                let mut request =
                    self.request(group, "", ForwardBody::OpenSession, None, &request_id);
                match self.forward_to_leader(&local, &mut request, deadline).await {
                    Ok(ForwardResponse::SessionOpened { session }) => Attempt::Done(Ok(session)),
                    Ok(ForwardResponse::Failed {
                        code,
                        message,
                        retry,
                    }) => settle(failure(code, message, retry)),
                    Ok(ForwardResponse::NotLeader { leader }) => Attempt::NotLeader(leader),
                    Ok(_) => Attempt::Unknown("unexpected reply from the leader".to_owned()),
                    Err(attempt) => attempt,
                }
            };
            match attempt {
                Attempt::Done(outcome) => return outcome.map(|session| (session, window)),
                // A session that was opened without our knowing is simply never used.
                Attempt::NotLeader(_) | Attempt::Unknown(_) => pause.wait(&local).await?,
            }
        }
    }
}

/// The pauses between the attempts of one call.
struct Pause {
    next: Duration,
    deadline: Instant,
}

impl Pause {
    fn new(deadline: Instant) -> Self {
        Self {
            next: RETRY_PAUSE_MIN,
            deadline,
        }
    }

    /// Waits for another leader, at most for the pause; fails once the deadline has come.
    async fn wait(&mut self, group: &GroupRuntime) -> Result<(), Failure> {
        let left = self.deadline.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Err(Failure::new(
                ErrorCode::ServerTimeout,
                format!(
                    "timed out waiting for a response from a leader of group {}; retry",
                    group.id()
                ),
                Retry::Safe,
            ));
        }
        group.leader_changed(self.next.min(left)).await;
        self.next = (self.next * 2).min(RETRY_PAUSE_MAX);
        Ok(())
    }
}
