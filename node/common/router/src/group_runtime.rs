//! The runtime of one group on this node: executes calls on its database through its Raft group.
//!
//! Reads wait for a barrier and then read the local replica. Writes are planned here, on the leader, and proposed as
//! one or more commands. The state machine detects duplicate commands.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use yunbase_base::call::{
    Failure, RESOURCE_INSUFFICIENT, ReadLevel, Retry, SessionSequence, overloaded,
};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::scan_threads::{ScanError, ScanThreads};
use yunbase_base::shared_barrier;
use yunbase_base::spill::SpillFolder;
use yunbase_consensus::{
    Admission, Barrier, Group, GroupId, GroupStatus, Leadership, NodeId, ProposeError, ReadError,
};
use yunbase_docdb_core::command::{
    CommandReply, SessionSequence as StateSequence, decode_reply, open_portable_session,
};
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_docdb_core::urgency::Urgency;
use yunbase_docdb_core::{Budget, Database, Step, WritePlan, limits};
use yunbase_insight::{Ran, Recorder};

use crate::confirmations::Confirmations;
use crate::cursors::{self, Cursors};
use crate::disk_space::Reserve;
use crate::read_cost::ReadCost;
use crate::scan_places::{Limit, ScanPlaces};

/// How long a query may run on a request thread before it starts again on a scan thread. Handing a short query to
/// another thread costs more than the query.
const INLINE_TIME_MAX: Duration = Duration::from_micros(500);

/// Pause between attempts at a barrier while there is no leader; a new one cuts it short.
const BARRIER_PAUSE: Duration = Duration::from_millis(100);

type ReadOutcome = Result<OpReply, yunbase_docdb_core::Error>;

/// What came of one attempt at a call.
#[derive(Debug)]
pub enum Attempt<T> {
    /// It is settled, one way or the other.
    Done(Result<T, Failure>),
    /// Nothing happened: another node leads, perhaps this one.
    NotLeader(Option<NodeId>),
    /// It may have happened.
    Unknown(String),
}

/// A write under its exactly-once name.
pub struct WriteRequest {
    /// The environment.
    pub env: String,
    /// The operation.
    pub op: Op,
    /// The name.
    pub session: SessionSequence,
    /// When its caller stops waiting.
    pub deadline: Instant,
}

/// A group and its database on this node.
pub struct GroupRuntime {
    group: Group,
    database: Arc<Database>,
    leadership: watch::Receiver<Leadership>,
    applied: watch::Receiver<u64>,
    scans: ScanPlaces,
    /// The last plain query took longer than [`INLINE_TIME_MAX`], so the next one goes to a scan thread. While queries
    /// wait for the disk, they thus stay off the request threads.
    was_slow: AtomicBool,
    confirmations: Confirmations,
    /// One at a time.
    pattern_writes: Arc<Semaphore>,
    spill: SpillFolder,
    cursors: Cursors,
    user_documents_examined_max: AtomicU64,
    disk_reserve_bytes: AtomicU64,
    recorder: Arc<Recorder>,
    now_ms: fn() -> i64,
}

impl GroupRuntime {
    /// Puts group and database together; `applied` changes with the database, large queries use `scan_threads` and
    /// `spill`, costly ones are reported to `recorder`, and `now_ms` is what commands are stamped with.
    pub fn new(
        group: Group,
        database: Arc<Database>,
        applied: watch::Receiver<u64>,
        scan_threads: ScanThreads,
        spill: SpillFolder,
        recorder: Arc<Recorder>,
        now_ms: fn() -> i64,
    ) -> Arc<Self> {
        let leadership = group.watch_leader();
        Arc::new(Self {
            cursors: Cursors::new(database.clone(), scan_threads.clone(), spill.clone()),
            user_documents_examined_max: AtomicU64::new(limits::READ_DOCUMENTS_EXAMINED_MAX),
            disk_reserve_bytes: AtomicU64::new(0),
            scans: ScanPlaces::new(group.id(), scan_threads),
            group,
            database,
            leadership,
            applied,
            was_slow: AtomicBool::new(false),
            confirmations: Confirmations::default(),
            pattern_writes: Arc::new(Semaphore::new(1)),
            spill,
            recorder,
            now_ms,
        })
    }

    /// Sets how many documents one operation of an end user may examine. Others are limited only by their deadline.
    pub fn set_user_documents_examined_max(&self, documents: u64) {
        (self.user_documents_examined_max).store(documents, Ordering::Relaxed);
    }

    /// Sets the size of the disk reserve that a refused write reports.
    #[doc(hidden)]
    pub fn set_disk_reserve(&self, bytes: u64) {
        self.disk_reserve_bytes.store(bytes, Ordering::Relaxed);
    }

    fn documents_examined_max(&self, op: &Op) -> u64 {
        match op {
            Op::Guarded { .. } | Op::GuardedJoin { .. } => {
                self.user_documents_examined_max.load(Ordering::Relaxed)
            }
            Op::Positioned(op) => self.documents_examined_max(op),
            _ => u64::MAX,
        }
    }

    /// The group's id.
    pub fn id(&self) -> GroupId {
        self.group.id()
    }

    /// The Raft group.
    pub fn group(&self) -> &Group {
        &self.group
    }

    /// The database.
    pub fn database(&self) -> &Arc<Database> {
        &self.database
    }

    /// The group as seen from here.
    pub fn status(&self) -> GroupStatus {
        self.group.status()
    }

    /// Unanswered writes that a session may have.
    pub fn session_window(&self) -> u32 {
        u32::from(limits::SESSION_WINDOW)
    }

    /// Where reads run that may take long.
    pub fn scan_threads(&self) -> &ScanThreads {
        self.scans.threads()
    }

    /// Whether `env` has open cursors on this node.
    pub fn has_cursors(&self, env: &str) -> bool {
        self.cursors.has_any(env)
    }

    /// Changes whenever the database has applied or restored something.
    pub fn watch_applied(&self) -> watch::Receiver<u64> {
        self.applied.clone()
    }

    /// Waits until this replica reflects every write acknowledged before the call, through elections.
    pub async fn caught_up(&self, deadline: Instant) -> Result<(), Failure> {
        let late = tokio::time::Instant::from_std(deadline);
        loop {
            let error = match self.group.read_barrier(late).await {
                Ok(_) => return Ok(()),
                Err(error) => error,
            };
            match self.no_barrier(error) {
                Attempt::Done(outcome) => return outcome.map(drop),
                Attempt::NotLeader(_) | Attempt::Unknown(_) => {}
            }
            if Instant::now() >= deadline {
                return Err(Failure::new(
                    ErrorCode::ServerTimeout,
                    format!(
                        "timed out waiting for a leader of group {}; retry",
                        self.id()
                    ),
                    Retry::Safe,
                ));
            }
            self.leader_changed(BARRIER_PAUSE).await;
        }
    }

    /// Who leads, as far as this node knows.
    pub fn leader(&self) -> Option<NodeId> {
        self.leadership
            .borrow()
            .leader
            .as_ref()
            .map(|(node, _)| *node)
    }

    /// Whether this node leads.
    pub fn is_leader(&self) -> bool {
        self.leadership.borrow().here
    }

    /// Whether this node holds a replica that can serve reads.
    pub fn is_replica(&self) -> bool {
        self.group.is_member() && !self.group.is_quarantined()
    }

    /// Returns when the leader has changed, at the latest after `pause`.
    pub async fn leader_changed(&self, pause: Duration) {
        let mut leadership = self.leadership.clone();
        leadership.mark_unchanged();
        // Either way the caller looks again.
        let _ = tokio::time::timeout(pause, leadership.changed()).await;
    }

    /// Returns once this node knows a leader other than `node`.
    pub async fn led_by_another(&self, node: NodeId) {
        let mut leadership = self.leadership.clone();
        let is_another = |now: &Leadership| now.leader.as_ref().is_some_and(|(id, _)| *id != node);
        if leadership.wait_for(is_another).await.is_err() {
            // The group has ended here; whatever waits for more than this ends otherwise.
            std::future::pending::<()>().await;
        }
    }

    /// Carries out a read on this node's replica; `request_id` is what it is remembered by should it be costly.
    pub async fn read(
        &self,
        env: &str,
        op: Arc<Op>,
        level: ReadLevel,
        deadline: Instant,
        request_id: &str,
    ) -> Attempt<OpReply> {
        let late = tokio::time::Instant::from_std(deadline);
        let cursor = match cursors::Request::of(&op) {
            Ok(Some(_)) if !self.is_leader() => return Attempt::NotLeader(self.leader()),
            Ok(cursor) => cursor,
            Err(failure) => return Attempt::Done(Err(failure)),
        };
        let barrier = match level {
            _ if cursor
                .as_ref()
                .is_some_and(|cursor| !cursor.takes_snapshot()) =>
            {
                None
            }
            ReadLevel::Stale => None,
            _ if shared_barrier::has_passed(self.id()) => None,
            _ if shared_barrier::backdated_to()
                .is_some_and(|since| self.confirmations.has(env, since)) =>
            {
                shared_barrier::pass(self.id());
                None
            }
            ReadLevel::Lease => Some(Barrier::Lease),
            ReadLevel::Linearizable => Some(Barrier::Quorum),
        };
        let began = Instant::now();
        if let Some(barrier) = barrier
            && let Err(error) = self.group.read_barrier_by(barrier, late).await
        {
            return self.no_barrier(error);
        }
        if barrier == Some(Barrier::Quorum) {
            shared_barrier::pass(self.id());
            self.confirmations.add(env, began);
        }
        let now_ms = (self.now_ms)();
        if let Some(request) = cursor {
            return Attempt::Done(
                Box::pin(self.cursors.page(env, request, now_ms, deadline)).await,
            );
        }
        let cost = ReadCost::of(&op);
        let inline = match cost {
            ReadCost::Point => Some(
                self.database
                    .read(env, &op, &Budget::new(&|| false), now_ms),
            ),
            ReadCost::Plain => self.try_inline(env, &op, now_ms, request_id),
            ReadCost::Unknown => None,
        };
        if let Some(outcome) = inline {
            return Attempt::Done(outcome.map_err(Failure::from));
        }
        let scanned = Box::pin(self.scan(env, op, cost, now_ms, deadline, request_id)).await;
        Attempt::Done(scanned.and_then(|(outcome, took)| {
            if cost == ReadCost::Plain {
                self.was_slow
                    .store(took > INLINE_TIME_MAX, Ordering::Relaxed);
            }
            Ok(outcome?)
        }))
    }

    /// Runs a query on this thread. Returns `None` if it takes too long for that.
    fn try_inline(&self, env: &str, op: &Op, now_ms: i64, request_id: &str) -> Option<ReadOutcome> {
        if self.was_slow.load(Ordering::Relaxed) {
            return None;
        }
        let began = Instant::now();
        let expired = || began.elapsed() > INLINE_TIME_MAX;
        let budget = Budget {
            documents_examined_max: self.documents_examined_max(op),
            ..Budget::new(&expired)
        };
        let outcome = self.database.read(env, op, &budget, now_ms);
        let took = began.elapsed();
        if took > INLINE_TIME_MAX {
            self.was_slow.store(true, Ordering::Relaxed);
            if outcome.is_err() {
                return None;
            }
        }
        let ran = Ran {
            database: &self.database,
            env,
            request_id,
            at_ms: now_ms,
            took,
            examined: budget.examined.get(),
        };
        self.recorder.queries.read(&ran, op, &outcome);
        Some(outcome)
    }

    /// Runs a query on a scan thread, and returns its outcome and duration.
    async fn scan(
        &self,
        env: &str,
        op: Arc<Op>,
        cost: ReadCost,
        now_ms: i64,
        deadline: Instant,
        request_id: &str,
    ) -> Result<(ReadOutcome, Duration), Failure> {
        let (database, env, spill) = (self.database.clone(), env.to_owned(), self.spill.clone());
        let (recorder, request_id) = (self.recorder.clone(), request_id.to_owned());
        let documents_examined_max = self.documents_examined_max(&op);
        let scan = move |limit: &Limit<'_>| {
            let expired = || limit.is_reached();
            let budget = Budget {
                documents_examined_max,
                ..Budget::new(&expired).with_spill(&spill)
            };
            let began = Instant::now();
            let outcome = database.read(&env, &op, &budget, now_ms);
            let ran = Ran {
                database: &database,
                env: &env,
                request_id: &request_id,
                at_ms: now_ms,
                took: began.elapsed(),
                examined: budget.examined.get(),
            };
            if !limit.restarts() {
                recorder.queries.read(&ran, &op, &outcome);
            }
            (outcome, ran.took)
        };
        match cost {
            ReadCost::Plain => self.scans.run_plain(deadline, scan).await,
            ReadCost::Point | ReadCost::Unknown => self.scans.run(deadline, scan).await,
        }
    }

    /// What a missing read barrier means for a call of which nothing has happened yet.
    fn no_barrier(&self, error: ReadError) -> Attempt<OpReply> {
        match error {
            ReadError::Unavailable { reason } => {
                tracing::debug!(group = %self.id(), reason, "read barrier failed");
                Attempt::NotLeader(None)
            }
            ReadError::Overloaded => {
                Attempt::Done(Err(overloaded("too many reads are waiting for this group")))
            }
            ReadError::Stopped => Attempt::Done(Err(stopped(self.id()))),
        }
    }

    /// Carries out a write: plans it here and proposes it, step by step. `request_id` is what it is remembered by should it be costly
    /// to find its documents.
    pub async fn write(&self, request: WriteRequest, request_id: &str) -> Attempt<OpReply> {
        let session = StateSequence {
            session: request.session.session,
            sequence: request.session.sequence,
        };
        if let Some(bytes) = self.database.index_bytes(&request.env, &request.op)
            && let Err(failure) = self.recorder.room().check_index(bytes)
        {
            return Attempt::Done(Err(failure));
        }
        let documents_examined_max = self.documents_examined_max(&request.op);
        let plan = match WritePlan::new(&request.env, request.op, Some(session)) {
            Ok(plan) => plan.with_documents_examined_max(documents_examined_max),
            Err(error) => return Attempt::Done(Err(error.into())),
        };
        let (cheap, has_patterns) = (!plan.looks_up(), plan.has_patterns());
        let mut searched = Duration::ZERO;
        let mut plan = Some(plan);
        if !cheap {
            // The plan looks documents up here, so this replica must be as new as a read would demand.
            let late = tokio::time::Instant::from_std(request.deadline);
            if let Err(error) = self.group.read_barrier(late).await {
                return self.no_barrier(error);
            }
        }
        // Once a step was carried out, a later one that did nothing must not read as "nothing happened".
        let mut has_begun = false;
        let refused = |failure: Failure, has_begun: bool| match has_begun {
            true if failure.code == ErrorCode::ServerTimeout || failure.retry == Retry::Safe => {
                Attempt::Unknown(failure.message)
            }
            _ => Attempt::Done(Err(failure)),
        };
        loop {
            let next = self.next_step(&mut plan, cheap, request.deadline, &mut searched);
            let step = match next.await {
                Ok(step) => step,
                Err(failure) => {
                    self.remember(plan.as_ref(), &request.env, request_id, searched, 0);
                    return refused(failure, has_begun);
                }
            };
            let command = match step {
                Step::Done(reply) => {
                    let changed = changed(&reply);
                    self.remember(plan.as_ref(), &request.env, request_id, searched, changed);
                    return Attempt::Done(Ok(reply));
                }
                Step::Propose(command) => command,
            };
            // Those of others find at most one of these before them in the log.
            let turn = match has_patterns {
                true => match turn(self.pattern_writes.clone(), request.deadline).await {
                    Some(turn) => Some(turn),
                    None => {
                        let failure = too_late(self.id(), "writes with regular expressions");
                        return refused(failure, has_begun);
                    }
                },
                false => None,
            };
            let proposed = self.propose(command.into(), request.deadline).await;
            drop(turn);
            let reply = match proposed {
                Attempt::Done(Ok(reply)) => reply,
                Attempt::Done(Err(failure)) => return refused(failure, has_begun),
                Attempt::NotLeader(_) if has_begun => {
                    let reason = "the leader changed between two steps of this write";
                    return Attempt::Unknown(reason.to_owned());
                }
                Attempt::NotLeader(leader) => return Attempt::NotLeader(leader),
                Attempt::Unknown(reason) => return Attempt::Unknown(reason),
            };
            if let Some(Err(error)) = plan.as_mut().map(|plan| plan.feed(&reply)) {
                let failure = Failure::from(error);
                let is_interrupted = has_begun && failure.is_moved();
                return refused(failure, is_interrupted);
            }
            has_begun = true;
        }
    }

    /// Records a write that had to look for its documents, in case that was costly.
    fn remember(
        &self,
        plan: Option<&WritePlan>,
        env: &str,
        request_id: &str,
        searched: Duration,
        changed: u64,
    ) {
        let Some(plan) = plan.filter(|plan| plan.looks_up()) else {
            return;
        };
        let ran = Ran {
            database: &self.database,
            env,
            request_id,
            at_ms: (self.now_ms)(),
            took: searched,
            examined: plan.examined(),
        };
        self.recorder.queries.write(&ran, plan, changed);
    }

    /// The plan's next command. Finding documents may scan, which is not for the threads that serve everybody; `searched` grows by the
    /// time that it takes.
    async fn next_step(
        &self,
        plan: &mut Option<WritePlan>,
        cheap: bool,
        deadline: Instant,
        searched: &mut Duration,
    ) -> Result<Step, Failure> {
        let now_ms = (self.now_ms)();
        let mut moved = plan.take().ok_or(ScanError::Broken)?;
        if cheap {
            let step = moved
                .next(&self.database, now_ms, &|| false)
                .map_err(Failure::from);
            *plan = Some(moved);
            return step;
        }
        let database = self.database.clone();
        let scan = self.scans.run(deadline, move |limit| {
            let expired = || limit.is_reached();
            let began = Instant::now();
            let step = moved.next(&database, now_ms, &expired);
            (moved, step, began.elapsed())
        });
        let (moved, step, took) = scan.await?;
        *plan = Some(moved);
        *searched += took;
        step.map_err(Failure::from)
    }

    /// Opens an exactly-once session in the group.
    pub async fn open_session(&self, deadline: Instant) -> Attempt<u64> {
        let command = match open_portable_session(rand::random(), (self.now_ms)()) {
            Ok(command) => command,
            Err(error) => return Attempt::Done(Err(error.into())),
        };
        match self.propose(command.into(), deadline).await {
            Attempt::Done(Ok(reply)) => Attempt::Done(match decode_reply(&reply) {
                Ok(CommandReply::SessionOpened { session, .. }) => Ok(session),
                Ok(_) => Err(Failure::new(
                    ErrorCode::SysErr,
                    "unexpected reply from the group: expected a session",
                    Retry::Never,
                )),
                Err(error) => Err(error.into()),
            }),
            Attempt::Done(Err(failure)) => Attempt::Done(Err(failure)),
            Attempt::NotLeader(leader) => Attempt::NotLeader(leader),
            Attempt::Unknown(reason) => Attempt::Unknown(reason),
        }
    }

    /// Has one command committed and applied. While the disk is nearly full, only urgent commands are.
    pub async fn propose(&self, command: Bytes, deadline: Instant) -> Attempt<Bytes> {
        let deadline = tokio::time::Instant::from_std(deadline);
        let mut outcome = self.group.propose(command.clone(), deadline).await;
        if matches!(outcome, Err(ProposeError::DiskFull)) {
            let tier = match Urgency::of(&command) {
                Urgency::Ordinary => Admission::All,
                Urgency::User => Admission::Users,
                Urgency::Owner => Admission::Owner,
            };
            outcome = Box::pin(self.group.propose_up_to(tier, command, deadline)).await;
        }
        match outcome {
            Ok(proposed) => Attempt::Done(Ok(proposed.reply)),
            Err(ProposeError::NotLeader { leader }) => {
                Attempt::NotLeader(leader.map(|(node, _)| node))
            }
            Err(ProposeError::Unknown { reason }) => Attempt::Unknown(reason.to_string()),
            Err(error @ ProposeError::Overloaded { .. }) => {
                Attempt::Done(Err(overloaded(&error.to_string())))
            }
            Err(error @ ProposeError::TooLarge { .. }) => Attempt::Done(Err(Failure::new(
                ErrorCode::ExceedRequestSizeLimit,
                error.to_string(),
                Retry::Never,
            ))),
            Err(ProposeError::DiskFull) => {
                let reserve = Reserve(self.disk_reserve_bytes.load(Ordering::Relaxed));
                Attempt::Done(Err(disk_full(self.recorder.disk_free_bytes(), reserve)))
            }
            Err(ProposeError::Stopped) => Attempt::Done(Err(stopped(self.id()))),
        }
    }
}

/// Documents that a write has found.
fn changed(reply: &OpReply) -> u64 {
    match reply {
        OpReply::Updated { matched, .. } => *matched,
        OpReply::Removed { removed } => *removed,
        _ => 0,
    }
}

/// A place behind `semaphore`, if one is free before the deadline.
pub(crate) async fn turn(
    semaphore: Arc<Semaphore>,
    deadline: Instant,
) -> Option<OwnedSemaphorePermit> {
    // None of them is ever closed, so that only time can run out.
    tokio::time::timeout_at(deadline.into(), semaphore.acquire_owned())
        .await
        .ok()?
        .ok()
}

pub(crate) fn too_late(group: GroupId, others: &str) -> Failure {
    Failure::new(
        ErrorCode::ServerTimeout,
        format!("too many {others} are queued in group {group}; retry later"),
        Retry::Safe,
    )
}

/// Nothing happened, and reads continue; whether a retry helps is for the operator.
fn disk_full(free_bytes: u64, reserve: Reserve) -> Failure {
    let (free, needed) = (free_bytes >> 20, reserve.resume_bytes().div_ceil(1 << 20));
    Failure::new(
        RESOURCE_INSUFFICIENT,
        format!(
            "the disk is nearly full, so this write is refused: the leader has {free} MiB free, and writes resume when it and most nodes have {needed} MiB (see `disk_reserve_mib`); delete files outside the data directory, delete and purge data, or enlarge the disk; reads are not affected"
        ),
        Retry::Safe,
    )
}

fn stopped(group: GroupId) -> Failure {
    Failure::new(
        ErrorCode::ResourceNotInitial,
        format!("group {group} does not run on this node; use another node"),
        Retry::Safe,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn nobody_waits_for_a_turn_beyond_the_deadline() {
        let semaphore = Arc::new(Semaphore::new(1));
        let soon = || Instant::now() + Duration::from_millis(20);
        let held = turn(semaphore.clone(), soon()).await;
        assert!(held.is_some());
        let began = Instant::now();
        assert!(turn(semaphore.clone(), soon()).await.is_none());
        assert!(began.elapsed() >= Duration::from_millis(20));
        drop(held);
        // Also one whose time is over has a turn that is free.
        assert!(turn(semaphore, Instant::now()).await.is_some());
        let failure = too_late(GroupId(3), "queries");
        assert_eq!(
            (failure.code.as_ref(), failure.retry),
            ("SERVER_TIMEOUT", Retry::Safe)
        );
    }
}
