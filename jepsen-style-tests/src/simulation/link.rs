//! Takes a client's requests to the nodes, in place of the SDK and the router. It finds the leader, plans writes there,
//! repeats those whose outcome it does not know, and reads behind a barrier. The judge is told every answer.

use std::time::Duration;

use bytes::Bytes;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::time::Instant;
use yunbase_consensus::{Barrier, NodeId, ProposeError};
use yunbase_docdb_core::command::{decode_reply, open_portable_session};
use yunbase_docdb_core::fence::{Conditions, Fence};
use yunbase_docdb_core::history::Author;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_docdb_core::{Budget, CommandReply, Error, ErrorCode, ErrorKind, SessionSequence, Step, WritePlan};

use super::Sabotage;
use super::state::payload;
use super::store::KEY_PREFIX;
use super::world::{Process, World};

const ENV: &str = "app";

/// The first pause before a request is repeated. It doubles up to the second.
const RETRY_PAUSE_MIN: Duration = Duration::from_millis(15);
const RETRY_PAUSE_MAX: Duration = Duration::from_millis(240);

/// The share of replies that are lost after the command was applied.
const LOST_REPLIES: f64 = 0.1;

/// What keeps a repeated write from being applied twice.
#[derive(Clone, Copy)]
pub(super) enum Name {
    /// A number in the client's session.
    Session,
    /// An idempotency key.
    Key,
    /// Nothing: the write itself must be safe to repeat.
    Nothing,
}

/// A write.
pub(super) struct Write {
    /// What to do.
    pub(super) op: Op,
    /// How it is recognized.
    pub(super) name: Name,
    /// The attempt of a function's call that makes it.
    pub(super) fence: Option<Fence>,
    /// Its author in the collection's history.
    pub(super) author: Option<Author>,
    /// Its first reply is certain to be lost.
    pub(super) loses_reply: bool,
}

impl From<Op> for Write {
    fn from(op: Op) -> Self {
        Self { op, name: Name::Session, fence: None, author: None, loses_reply: false }
    }
}

/// Why a request has no result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Failure {
    /// It had no effect.
    Refused,
    /// It may have had one.
    Unknown,
}

/// Proposes `command` once. The error is the node that is said to lead.
pub(super) async fn propose(
    world: &World,
    process: &Process,
    command: &[u8],
    patience: Duration,
) -> Result<Bytes, Option<NodeId>> {
    let (id, floor) = (world.new_number().unsigned_abs(), world.judge(|judge| judge.floor()));
    let proposed = process.group.propose(payload(id, command), Instant::now() + patience);
    match process.life.lived_through(proposed).await {
        Some(Ok(proposed)) => {
            world.event(format_args!("command {id} done by {} at {}", process.node, proposed.log_index));
            world.judge(|judge| judge.acknowledged(id, floor, proposed.log_index, &proposed.reply));
            Ok(proposed.reply)
        }
        Some(Err(ProposeError::Unknown { .. })) | None => {
            world.event(format_args!("command {id} unknown at {}", process.node));
            world.judge(|judge| judge.unknown());
            Err(None)
        }
        Some(Err(error)) => {
            world.judge(|judge| judge.refused(id));
            match error {
                ProposeError::NotLeader { leader } => Err(leader.map(|(leader, _)| leader)),
                _ => Err(None),
            }
        }
    }
}

/// See the module.
pub(super) struct Link {
    world: World,
    random: StdRng,
    /// It repeats nothing after this.
    until: Instant,
    /// Who was said to lead.
    hint: Option<NodeId>,
    /// The last request of its session.
    session: Option<SessionSequence>,
}

impl Link {
    /// A link without a session.
    pub(super) fn new(world: &World, until: Instant) -> Self {
        let random = StdRng::seed_from_u64(world.draw(|random| random.random()));
        Self { world: world.clone(), random, until, hint: None, session: None }
    }

    /// Any process that takes itself for a member.
    fn any(&mut self) -> Option<Process> {
        let mut processes = self.world.processes();
        processes.retain(|process| process.group.is_member());
        if processes.is_empty() {
            return None;
        }
        let chosen = self.random.random_range(0..processes.len());
        Some(processes.swap_remove(chosen))
    }

    /// Who was said to lead, or anybody.
    fn likely_leader(&mut self) -> Option<Process> {
        let hinted = self.hint.and_then(|hint| self.world.process(hint));
        if hinted.is_some() && self.random.random_bool(0.9) { hinted } else { self.any() }
    }

    /// Waits before a repetition, unless the time is over.
    async fn back_off(&self, pause: &mut Duration) -> Result<(), Failure> {
        tokio::time::sleep(*pause).await;
        *pause = (*pause * 2).min(RETRY_PAUSE_MAX);
        if Instant::now() < self.until { Ok(()) } else { Err(Failure::Unknown) }
    }

    /// Waits until `process` may serve a read, which must follow without another wait.
    pub(super) async fn barrier(&mut self, process: &Process) -> Option<()> {
        let by_lease = self.world.profile().clocks_agree() && self.random.random_bool(0.3);
        let barrier = if by_lease { Barrier::Lease } else { Barrier::Quorum };
        let deadline = Instant::now() + Duration::from_millis(self.random.random_range(100..1500));
        let (node, floor) = (process.node, self.world.judge(|judge| judge.floor()));
        let leadership = |process: &Process| process.group.watch_leader().borrow().clone();
        let before = leadership(process);
        if !self.world.sabotaged_by(Sabotage::ReadsWithoutBarrier) {
            let passed = process.life.lived_through(process.group.read_barrier_by(barrier, deadline)).await;
            if !matches!(passed, Some(Ok(_))) {
                self.world.event(format_args!("no barrier at {node}"));
                self.world.judge(|judge| judge.read_failed());
                return None;
            }
        }
        let leader = before.leader.as_ref().and_then(|(leader, _)| self.world.process(*leader));
        let leader = leader.filter(|leader| {
            let own = leadership(leader);
            own.here && own.term == before.term && leadership(process) == before
        });
        let state = process.state.last();
        self.world.event(format_args!("{node} serves the state after {state} by {barrier:?}"));
        self.world.judge(|judge| judge.read(node, state, floor, leader.map(|leader| leader.state.last())));
        Some(())
    }

    /// Any member that has just passed a barrier.
    pub(super) async fn replica(&mut self) -> Result<Process, Failure> {
        let process = self.any().ok_or(Failure::Refused)?;
        self.barrier(&process).await.ok_or(Failure::Refused)?;
        Ok(process)
    }

    /// Reads from a replica as it is.
    pub(super) fn query(&self, replica: &Process, op: &Op) -> Result<OpReply, Error> {
        replica.state.database().read(ENV, op, &Budget::new(&|| false), self.world.now_ms(replica.node))
    }

    /// Like [`Self::query`], for a read that must succeed.
    pub(super) fn read(&self, replica: &Process, op: &Op) -> Result<OpReply, Failure> {
        self.query(replica, op).map_err(|error| self.unexpected(&error))
    }

    /// Reports an error that no request should get.
    pub(super) fn unexpected(&self, error: &Error) -> Failure {
        self.world.judge(|judge| judge.violated("no unexpected error", error.to_string()));
        Failure::Unknown
    }

    async fn propose(&mut self, process: &Process, command: &[u8]) -> Option<Bytes> {
        let patience = Duration::from_millis(self.random.random_range(50..1500));
        let reply = propose(&self.world, process, command, patience).await;
        self.hint = reply.as_ref().map_or_else(|hint| *hint, |_| Some(process.node));
        reply.ok()
    }

    /// Proposes a command that is safe to repeat until it is acknowledged.
    pub(super) async fn command(&mut self, command: &[u8]) -> Result<CommandReply, Failure> {
        let mut pause = RETRY_PAUSE_MIN;
        loop {
            if let Some(process) = self.likely_leader()
                && let Some(reply) = self.propose(&process, command).await
            {
                return decode_reply(&reply).map_err(|error| self.unexpected(&error));
            }
            self.back_off(&mut pause).await?;
        }
    }

    /// Completes the builds of indexes, as a leader does in the background.
    pub(super) async fn build_indexes(&mut self) -> Result<(), Failure> {
        loop {
            let replica = self.replica().await?;
            let pending = replica.state.database().pending_builds(true, self.world.now_ms(replica.node));
            let commands = pending.map_err(|error| self.unexpected(&error))?;
            if commands.is_empty() {
                return Ok(());
            }
            for command in commands {
                self.command(&command).await?;
            }
        }
    }

    async fn next_in_session(&mut self) -> Result<SessionSequence, Failure> {
        let last = match self.session {
            Some(last) => last,
            None => {
                let command = open_portable_session(self.random.random(), self.world.now_ms(1));
                let command = command.map_err(|error| self.unexpected(&error))?;
                let CommandReply::SessionOpened { session, .. } = self.command(&command).await? else {
                    return Err(self.unexpected(&Error::internal("no session was opened")));
                };
                SessionSequence { session, sequence: 0 }
            }
        };
        Ok(*self.session.insert(SessionSequence { sequence: last.sequence + 1, ..last }))
    }

    /// Repeats a write until its outcome is known, or the time is over.
    pub(super) async fn write(&mut self, mut write: Write) -> Result<OpReply, Failure> {
        let name = match write.name {
            Name::Session => Some(self.next_in_session().await?),
            Name::Key => {
                let prefix = u64::from(u32::from_be_bytes(KEY_PREFIX)) << 32;
                Some(SessionSequence::of_key(prefix | self.world.new_number().unsigned_abs()))
            }
            Name::Nothing => None,
        };
        let (began, mut pause, mut age_ms) = (Instant::now(), RETRY_PAUSE_MIN, None);
        loop {
            if let Some(process) = self.likely_leader() {
                let plan = WritePlan::new(ENV, write.op.clone(), name).map_err(|error| self.unexpected(&error))?;
                let conditions = Conditions { fence: write.fence.clone(), age_ms };
                let plan = plan.with_author(write.author.clone()).with_conditions(conditions);
                if let Some(outcome) = self.attempt(&process, plan, &mut write.loses_reply).await {
                    return outcome.map_err(|error| self.failure(&error));
                }
            }
            self.back_off(&mut pause).await?;
            age_ms = Some(began.elapsed().as_millis() as u64);
        }
    }

    /// Takes a plan to its end on one node; `None` if the write has to be repeated.
    async fn attempt(
        &mut self,
        process: &Process,
        mut plan: WritePlan,
        loses_reply: &mut bool,
    ) -> Option<Result<OpReply, Error>> {
        loop {
            if plan.looks_up() && !plan.is_done() && self.barrier(process).await.is_none() {
                self.hint = None;
                return None;
            }
            let step = plan.next(process.state.database(), self.world.now_ms(process.node), &|| false);
            let command = match step {
                Ok(Step::Propose(command)) => command,
                Ok(Step::Done(reply)) => return Some(Ok(reply)),
                Err(error) => return Some(Err(error)),
            };
            let reply = self.propose(process, &command).await?;
            if std::mem::take(loses_reply) || self.random.random_bool(LOST_REPLIES) {
                return None;
            }
            if let Err(error) = plan.feed(&reply) {
                return Some(Err(error));
            }
        }
    }

    fn failure(&mut self, error: &Error) -> Failure {
        match error.code {
            ErrorCode::TransactionConflict | ErrorCode::DuplicateWrite | ErrorCode::IndexConflict => Failure::Refused,
            _ if error.kind.as_deref() == Some(&ErrorKind::Superseded) => Failure::Refused,
            ErrorCode::SessionExpired if self.world.judge(|judge| judge.counts().returns > 0) => {
                self.session = None;
                Failure::Unknown
            }
            _ => self.unexpected(error),
        }
    }
}
