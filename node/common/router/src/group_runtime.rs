//! The runtime of one group on this node: executes calls on its database through its Raft group.
//!
//! This file has the group's state, its leadership and its proposals; `read` and `write` run the operations.

mod lag;
mod pace;
mod read;
mod write;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use yunbase_base::call::{Failure, RESOURCE_INSUFFICIENT, Retry, SessionSequence, overloaded};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::scan_threads::ScanThreads;
use yunbase_base::spill::SpillFolder;
use yunbase_consensus::{Admission, Group, GroupId, GroupStatus, Leadership, NodeId, ProposeError, ReadError};
use yunbase_docdb_core::command::{CommandReply, decode_reply, open_portable_session};
use yunbase_docdb_core::history::Author;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_docdb_core::urgency::Urgency;
use yunbase_docdb_core::{Database, limits};
use yunbase_insight::Recorder;

use self::lag::Lag;
use self::pace::Pace;
use crate::confirmations::Confirmations;
use crate::cursors::Cursors;
use crate::disk_space::Reserve;
use crate::requester::Requester;
use crate::scans::{Origin, Scans};

/// Pause between attempts at a barrier while there is no leader; a new one cuts it short.
const BARRIER_PAUSE: Duration = Duration::from_millis(100);
/// From this feature level on, every node can read a log with a hash chain. A held node may lead members that cannot.
const HISTORY_CHECK_LEVEL: u32 = 6;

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
    scans: Arc<Scans>,
    confirmations: Confirmations,
    lag: Lag,
    pub(crate) pace: Pace,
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
            scans: Scans::new(group.id(), database.clone(), recorder.clone(), scan_threads),
            group,
            database,
            leadership,
            applied,
            confirmations: Confirmations::default(),
            lag: Lag::new(Instant::now()),
            pace: Pace::default(),
            pattern_writes: Arc::new(Semaphore::new(1)),
            spill,
            recorder,
            now_ms,
        })
    }

    /// Sets how many documents one operation of an end user may examine. Others are limited only by their deadline.
    pub fn set_user_documents_examined_max(&self, documents: u64) {
        self.user_documents_examined_max.store(documents, Ordering::Relaxed);
    }

    /// Sets the size of the disk reserve that a refused write reports.
    pub fn set_disk_reserve(&self, bytes: u64) {
        self.disk_reserve_bytes.store(bytes, Ordering::Relaxed);
    }

    fn documents_examined_max(&self, op: &Op) -> u64 {
        match op {
            Op::Guarded { .. } | Op::GuardedJoin { .. } => self.user_documents_examined_max.load(Ordering::Relaxed),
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

    /// Where reads run that may take long.
    pub fn scan_threads(&self) -> &ScanThreads {
        &self.scans.threads
    }

    /// Whether a query on this node has just had to do without an index that is being built.
    pub(crate) fn is_index_awaited(&self) -> bool {
        self.scans.is_index_awaited()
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
                    format!("timed out waiting for a leader of group {}; retry", self.id()),
                    Retry::Safe,
                ));
            }
            self.leader_changed(BARRIER_PAUSE).await;
        }
    }

    /// Who leads, as far as this node knows.
    pub fn leader(&self) -> Option<NodeId> {
        self.leadership.borrow().leader.as_ref().map(|(node, _)| *node)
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

    pub(crate) fn origin(&self, env: &str, request_id: &str, requester: Requester) -> Origin {
        Origin { scans: self.scans.clone(), env: env.to_owned(), request_id: request_id.to_owned(), requester }
    }

    /// What a missing read barrier means for a call of which nothing has happened yet.
    fn no_barrier(&self, error: ReadError) -> Attempt<OpReply> {
        match error {
            ReadError::Unavailable { reason } => {
                tracing::debug!(group = %self.id(), reason, "read barrier failed");
                Attempt::NotLeader(None)
            }
            ReadError::Overloaded => Attempt::Done(Err(overloaded("too many reads are waiting for this group"))),
            ReadError::Stopped => Attempt::Done(Err(stopped(self.id()))),
        }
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
        if self.database.level() >= HISTORY_CHECK_LEVEL {
            self.group.enable_history_check();
        }
        let deadline = tokio::time::Instant::from_std(deadline);
        let mut outcome = self.group.propose(command.clone(), deadline).await;
        if matches!(outcome, Err(ProposeError::DiskFull)) {
            let tier = match Urgency::of(&command) {
                Urgency::Ordinary => Admission::All,
                Urgency::User => Admission::Users,
                Urgency::Owner => Admission::Owner,
            };
            outcome = Box::pin(self.group.propose_up_to(tier, command, deadline)).await;
            // Only this node lacks room, so it is handing the group over, and the next leader takes the command.
            if matches!(outcome, Err(ProposeError::DiskFull)) && self.group.majority_admission() <= tier {
                return Attempt::NotLeader(None);
            }
        }
        match outcome {
            Ok(proposed) => Attempt::Done(Ok(proposed.reply)),
            Err(ProposeError::NotLeader { leader }) => Attempt::NotLeader(leader.map(|(node, _)| node)),
            Err(ProposeError::Unknown { reason }) => Attempt::Unknown(reason.to_string()),
            Err(error @ ProposeError::Overloaded { .. }) => Attempt::Done(Err(overloaded(&error.to_string()))),
            Err(error @ ProposeError::TooLarge { .. }) => {
                Attempt::Done(Err(Failure::new(ErrorCode::ExceedRequestSizeLimit, error.to_string(), Retry::Never)))
            }
            Err(ProposeError::DiskFull) => {
                let reserve = Reserve(self.disk_reserve_bytes.load(Ordering::Relaxed));
                Attempt::Done(Err(disk_full(
                    self.recorder.disk_free_bytes(),
                    reserve,
                    crate::author::current().as_deref(),
                )))
            }
            Err(ProposeError::Stopped) => Attempt::Done(Err(stopped(self.id()))),
        }
    }
}

/// A place behind `semaphore`, if one is free before the deadline.
async fn turn(semaphore: Arc<Semaphore>, deadline: Instant) -> Option<OwnedSemaphorePermit> {
    // None of them is ever closed, so that only time can run out.
    tokio::time::timeout_at(deadline.into(), semaphore.acquire_owned()).await.ok()?.ok()
}

pub(crate) fn too_late(group: GroupId, others: &str) -> Failure {
    Failure::new(
        ErrorCode::ServerTimeout,
        format!("too many {others} are queued in group {group}; retry later"),
        Retry::Safe,
    )
}

/// Nothing happened, and reads continue; whether a retry helps is for the operator.
///
/// Only an operator or a key is told the figures. The errors of a function, and of the node's own writes, can reach an end user.
fn disk_full(free_bytes: u64, reserve: Reserve, author: Option<&Author>) -> Failure {
    if !author.is_some_and(|author| author.origin.starts_with("operator:") || author.origin.starts_with("key:")) {
        let message = "the disk is nearly full, so this write is refused; reads are not affected";
        return Failure::new(RESOURCE_INSUFFICIENT, message, Retry::Safe);
    }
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

    #[test]
    fn only_operators_and_keys_are_told_the_figures_of_a_full_disk() {
        let has_figures =
            |author: Option<&Author>| disk_full(60 << 20, Reserve(256 << 20), author).message.contains("MiB");
        for (origin, expected) in
            [("operator:lin", true), ("key:AKID", true), ("user:u1", false), ("function:pay", false)]
        {
            assert_eq!(has_figures(Some(&Author::new(origin.to_owned(), b"request"))), expected, "{origin}");
        }
        assert!(!has_figures(None));
    }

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
        assert_eq!((failure.code.as_ref(), failure.retry), ("SERVER_TIMEOUT", Retry::Safe));
    }
}
