//! Repeats a request, here or on the leader, until it has an outcome: through elections, and through moves of its
//! environment.

use std::sync::Arc;
use std::time::{Duration, Instant};

use yunbase_base::call::{Call, Failure, Found, Lookup, ReadLevel, Retry, SessionSequence, is_system};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::fitness::Fitness;
use yunbase_base::functions::fence;
use yunbase_base::transact::Step;
use yunbase_consensus::{GroupId, NodeId};
use yunbase_docdb_core::fence::Conditions;
use yunbase_docdb_core::limits::SESSION_WINDOW;
use yunbase_docdb_core::manage;
use yunbase_docdb_core::op::OpReply;

use crate::forward::ForwardError;
use crate::forward::codec::{ForwardBody, ForwardRequest, ForwardResponse};
use crate::group_runtime::{Attempt, GroupRuntime, WriteRequest};
use crate::index_waits::{IndexWait, Patience, pending_index};
use crate::outcome::{doubt, settle};
use crate::{Router, author, conditions, cursors, requester};

/// First pause after an attempt that found no leader; doubles up to the second. A vote takes some
/// milliseconds, so the first retries come soon; a watch on the leader cuts the pause short anyway.
const RETRY_PAUSE_MIN: Duration = Duration::from_millis(5);
const RETRY_PAUSE_MAX: Duration = Duration::from_millis(200);
/// Longest one forwarded attempt may take before it is tried again: a leader that has just been cut off
/// would otherwise hold calls until their deadline.
pub(crate) const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(3000);

impl Router {
    /// The part of [`Self::read`] that needs no waiting. Each request of an end user begins with such a read, of her session.
    pub(crate) fn find_at_once(&self, lookup: Lookup<'_>) -> Option<Found> {
        let (env, collection) = (lookup.env, lookup.collection);
        let local = self.group(self.map.get().group_of(env)?)?;
        let is_current = match lookup.level {
            ReadLevel::Stale => self.lives_here(&local) && local.serves_stale_reads(),
            ReadLevel::Lease | ReadLevel::Linearizable => self.serves_reads(&local) && local.needs_no_barrier(env),
        };
        // Other collections are counted in the figures of their environment.
        (is_current && is_system(collection)).then(|| local.database().document(env, collection, lookup.id).ok())?
    }

    pub(crate) async fn read(&self, mut group: GroupId, mut call: Call) -> Result<OpReply, Failure> {
        let is_cursor = cursors::named(&mut call.op)?;
        let (op, env, request_id) = (Arc::new(call.op), &call.env, &call.request_id);
        let (mut pause, mut wait) = (Pause::new(self, call.deadline), IndexWait::new(self, call.deadline));
        loop {
            let patience = if is_cursor { Patience::None } else { wait.patience };
            // A replica that only starts to follow, or has no room to, cannot answer; the leader can.
            let local = self.group(group).filter(|local| match call.read_level {
                _ if is_cursor => local.is_leader(),
                // Without group 0, a node knows no other node to ask.
                ReadLevel::Stale if group.0 == 0 => !local.group().is_quarantined(),
                ReadLevel::Stale => self.lives_here(local) && local.serves_stale_reads(),
                ReadLevel::Lease | ReadLevel::Linearizable => self.serves_reads(local),
            });
            let attempt = if let Some(local) = local {
                let read = patience.scope(local.read(env, op.clone(), call.read_level, wait.deadline, request_id));
                tokio::select! {
                    biased;
                    attempt = read => attempt,
                    () = self.until_removed(&local), if !is_cursor => Attempt::NotLeader(None),
                    () = self.map.fitness().until(Fitness::has_hung_disk), if !is_cursor && call.read_level != ReadLevel::Stale => Attempt::NotLeader(None),
                }
            } else {
                let body = ForwardBody::Read { op: (*op).clone(), level: call.read_level };
                let request = ForwardRequest { patience, ..self.request(group, env, body, None, request_id) };
                let attempt = Box::pin(self.attempt_elsewhere(request, wait.deadline));
                self.follow_forwarded(group, env, request_id, attempt).await
            };
            match attempt {
                Attempt::Done(Err(failure)) if failure.is_moved() => {
                    Box::pin(pause.follow(env, &mut group)).await?;
                }
                Attempt::Done(outcome) => {
                    let Some(index) = outcome.as_ref().err().and_then(pending_index) else {
                        return outcome;
                    };
                    Box::pin(wait.wait(group, env, index)).await;
                    pause.deadline = wait.deadline;
                }
                Attempt::NotLeader(_) | Attempt::Unknown(_) => Box::pin(pause.wait(group)).await?,
            }
        }
    }

    pub(crate) async fn write(
        &self,
        mut group: GroupId,
        call: &Call,
        session: SessionSequence,
    ) -> Result<OpReply, Failure> {
        let mut pause = Pause::new(self, call.deadline);
        let mut doubtful = false;
        let fence = fence::current();
        let is_stamped = fence.as_ref().is_some_and(|fence| fence.stamp(&call.env).is_some());
        // The record of a call cannot change together with another environment. What is written to an area takes effect only later.
        if !is_stamped && manage::owner_of(&call.env).is_none() {
            fence::mark().await?;
        }
        loop {
            if let Some(fence) = &fence {
                fence.check().await.map_err(|failure| doubt(failure, doubtful))?;
            }
            // A write that has waited gets a new name, under which it could be applied again.
            let patience = if doubtful { Patience::None } else { Patience::current() };
            let attempt = if let Some(local) = self.leading(group) {
                let request =
                    WriteRequest { env: call.env.clone(), op: call.op.clone(), session, deadline: call.deadline };
                tokio::select! {
                    biased;
                    attempt = Box::pin(patience.scope(local.write(request, &call.request_id))) => attempt,
                    () = self.map.fitness().until(Fitness::has_hung_disk) => Attempt::Unknown("the disk hangs".to_owned()),
                }
            } else {
                let body = ForwardBody::Write(call.op.clone());
                let request = ForwardRequest {
                    patience,
                    ..self.request(group, &call.env, body, Some(session), &call.request_id)
                };
                let attempt = Box::pin(self.attempt_elsewhere(request, call.deadline));
                self.follow_forwarded(group, &call.env, &call.request_id, attempt).await
            };
            doubtful |= matches!(attempt, Attempt::Unknown(_));
            let waited = match attempt {
                Attempt::Done(Err(failure)) if failure.is_moved() => {
                    Box::pin(pause.follow(&call.env, &mut group)).await
                }
                Attempt::Done(outcome) => {
                    // Under the caller's own name, the reply may be that to another attempt.
                    if let Some(fence) =
                        fence.as_ref().filter(|_| is_stamped && outcome.is_ok() && call.session.is_none())
                    {
                        fence.note_write();
                    }
                    return outcome.map_err(|failure| doubt(failure, doubtful));
                }
                Attempt::NotLeader(_) | Attempt::Unknown(_) => Box::pin(pause.wait(group)).await,
            };
            waited.map_err(|failure| doubt(failure, doubtful))?;
        }
    }

    /// The replica of `group` on this node, if it leads. On a hung disk, it cannot record that it has handed over.
    pub(crate) fn leading(&self, group: GroupId) -> Option<Arc<GroupRuntime>> {
        self.group(group).filter(|local| local.is_leader() && !self.map.fitness().has_hung_disk())
    }

    /// Returns when the map takes a replica off this node. It may then never receive what a read is waiting for.
    async fn until_removed(&self, local: &GroupRuntime) {
        let mut maps = self.map.watch();
        while maps.changed().await.is_ok() && self.map.get().belongs(local.id(), self.node_id) {}
    }

    pub(crate) fn request(
        &self,
        group: GroupId,
        env: &str,
        body: ForwardBody,
        session: Option<SessionSequence>,
        request_id: &str,
    ) -> ForwardRequest {
        let conditions = match body {
            ForwardBody::Write(_) | ForwardBody::Transaction { step: Step::Commit, .. } => conditions::current(env),
            _ => Conditions::default(),
        };
        ForwardRequest {
            env: env.to_owned(),
            group: group.0,
            body,
            conditions,
            author: author::current().map(Arc::unwrap_or_clone),
            requester: requester::current().id(),
            patience: Patience::None,
            session,
            remaining_ms: 0,
            request_id: request_id.to_owned(),
        }
    }

    /// Sends a request to another node, once.
    pub(crate) fn ask_node<'a>(
        &'a self,
        node: NodeId,
        request: &'a ForwardRequest,
        deadline: Instant,
    ) -> impl Future<Output = Result<ForwardResponse, ForwardError>> {
        self.forward.call(node, request, deadline)
    }

    /// Sends a read-only request to the leader of the group, retrying until the deadline.
    pub(crate) async fn ask_leader(
        &self,
        group: GroupId,
        env: &str,
        body: ForwardBody,
        deadline: Instant,
    ) -> Result<ForwardResponse, Failure> {
        let mut request = self.request(group, env, body, None, "");
        let mut pause = Pause::new(self, deadline);
        loop {
            match self.forward_to_leader::<()>(&mut request, deadline).await {
                Ok(ForwardResponse::Failed(failure)) => {
                    if let Attempt::Done(outcome) = settle(failure) {
                        return outcome;
                    }
                }
                Ok(ForwardResponse::NotLeader { .. }) | Err(_) => {}
                Ok(response) => return Ok(response),
            }
            pause.wait(group).await?;
        }
    }

    /// One attempt on the node that this one takes for the leader.
    async fn attempt_elsewhere(&self, mut request: ForwardRequest, deadline: Instant) -> Attempt<OpReply> {
        match self.forward_to_leader(&mut request, deadline).await {
            Ok(ForwardResponse::Replied(reply)) => Attempt::Done(Ok(reply)),
            Ok(ForwardResponse::Failed(failure)) => settle(failure),
            Ok(ForwardResponse::NotLeader { leader }) => Attempt::NotLeader(leader),
            Ok(
                ForwardResponse::SessionOpened { .. }
                | ForwardResponse::Watched { .. }
                | ForwardResponse::Changes { .. }
                | ForwardResponse::TooOld { .. }
                | ForwardResponse::Turns { .. }
                | ForwardResponse::ScanHint(_)
                | ForwardResponse::Map { .. },
            ) => Attempt::Unknown("unexpected reply from the leader".to_owned()),
            Err(attempt) => attempt,
        }
    }

    pub(crate) async fn forward_to_leader<T>(
        &self,
        request: &mut ForwardRequest,
        deadline: Instant,
    ) -> Result<ForwardResponse, Attempt<T>> {
        let group = GroupId(request.group);
        let local = self.group(group);
        let known = local.as_ref().and_then(|local| local.leader());
        let local = local.filter(|local| self.lives_here(local));
        let map = self.map.get();
        let leader = match self.hints.whom_to_ask(group, self.node_id, local.is_some(), known, &map) {
            // No member asks itself, but a replica that is leaving may still lead.
            _ if self.leading(group).is_some() => Some(self.node_id),
            leader => leader,
        };
        let Some(leader) = leader else {
            return Err(Attempt::NotLeader(None));
        };
        let now = Instant::now();
        let attempt_deadline = deadline.min(now + ATTEMPT_TIMEOUT);
        request.remaining_ms = u64::try_from(attempt_deadline.saturating_duration_since(now).as_millis()).unwrap_or(0);
        if leader == self.node_id {
            return Ok(Box::pin(self.lead_group(request.clone(), deadline)).await);
        }
        let replaced = async {
            match &local {
                Some(local) => local.led_by_another(leader).await,
                None => std::future::pending().await,
            }
        };
        // A leader that was paused or cut off answers nobody; once another leads there is no need to wait for it.
        let answer = tokio::select! {
            answer = self.ask_node(leader, request, attempt_deadline) => answer,
            () = replaced => {
                let reason = "the leader has changed".to_owned();
                return Err(Attempt::Unknown(reason));
            }
        };
        match &answer {
            Ok(ForwardResponse::NotLeader { leader }) => self.hints.learn(group, *leader),
            Ok(_) => self.hints.confirm(group, leader),
            Err(_) => self.hints.learn(group, None),
        }
        answer.map_err(|error| match error {
            ForwardError::NotSent(..) => Attempt::NotLeader(None),
            ForwardError::Unknown(_) => Attempt::Unknown(error.to_string()),
        })
    }

    pub(crate) async fn session_opened(
        &self,
        group: GroupId,
        deadline: Instant,
        request_id: String,
    ) -> Result<(u64, u32), Failure> {
        let window = u32::from(SESSION_WINDOW);
        let mut pause = Pause::new(self, deadline);
        loop {
            let attempt = if let Some(local) = self.leading(group) {
                local.open_session(deadline).await
            } else {
                let mut request = self.request(group, "", ForwardBody::OpenSession, None, &request_id);
                match self.forward_to_leader(&mut request, deadline).await {
                    Ok(ForwardResponse::SessionOpened { session }) => Attempt::Done(Ok(session)),
                    Ok(ForwardResponse::Failed(failure)) => settle(failure),
                    Ok(ForwardResponse::NotLeader { leader }) => Attempt::NotLeader(leader),
                    Ok(_) => Attempt::Unknown("unexpected reply from the leader".to_owned()),
                    Err(attempt) => attempt,
                }
            };
            match attempt {
                Attempt::Done(outcome) => return outcome.map(|session| (session, window)),
                // A session that was opened without our knowing is simply never used.
                Attempt::NotLeader(_) | Attempt::Unknown(_) => pause.wait(group).await?,
            }
        }
    }
}

/// The pauses between the attempts of one call.
struct Pause<'a> {
    router: &'a Router,
    next: Duration,
    deadline: Instant,
}

impl<'a> Pause<'a> {
    fn new(router: &'a Router, deadline: Instant) -> Self {
        Self { router, next: RETRY_PAUSE_MIN, deadline }
    }

    /// Waits for another leader, at most for the pause.
    async fn wait(&mut self, group: GroupId) -> Result<(), Failure> {
        let pause = self.take(|| format!("a response from a leader of group {group}"))?;
        match self.router.group(group) {
            Some(local) => local.leader_changed(pause).await,
            None => tokio::time::sleep(pause).await,
        }
        Ok(())
    }

    /// Waits for the map to name another group for `env`, at most for the pause: the move may also be cancelled.
    async fn follow(&mut self, env: &str, group: &mut GroupId) -> Result<(), Failure> {
        let pause = self.take(|| format!("environment `{env}` to move to another group"))?;
        let mut maps = self.router.map.watch();
        if self.router.current_group(env, *group) == *group {
            let _ = tokio::time::timeout(pause, maps.changed()).await;
        }
        let earlier = std::mem::replace(group, self.router.current_group(env, *group));
        if earlier != *group {
            self.next = RETRY_PAUSE_MIN;
        }
        Ok(())
    }

    /// The next pause; fails once the deadline has come.
    fn take(&mut self, awaited: impl FnOnce() -> String) -> Result<Duration, Failure> {
        let pause = self.next.min(self.deadline.saturating_duration_since(Instant::now()));
        if pause.is_zero() {
            let message = format!("timed out waiting for {}; retry", awaited());
            return Err(Failure::new(ErrorCode::ServerTimeout, message, Retry::Safe));
        }
        self.next = (self.next * 2).min(RETRY_PAUSE_MAX);
        Ok(pause)
    }
}
