//! One group on this node: propose, read, look, change members.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use openraft::async_runtime::WatchReceiver;
use parking_lot::{Mutex, RwLock};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::commit_hold::CommitWanted;
use crate::disk_room::{Admission, DiskRoom, SharedRoom};
use crate::error::{MembershipError, ProposeError, ReadError};
use crate::history_check::HistoryCheck;
use crate::leadership::{LeadershipSender, Publisher};
use crate::log_engine::GroupLog;
use crate::membership::{self, Members, MembershipChange, MembershipVersion};
use crate::metrics::{GroupCounters, GroupMetrics};
use crate::options::ProposalOptions;
use crate::peer_timers::PeerTimers;
use crate::proposer::{Proposed, Proposer};
use crate::quarantine::QUARANTINED;
use crate::raft::RaftHandle;
use crate::raft_network::{GroupPeer, PeerContext};
use crate::read_index::{Barrier, ReadIndex};
use crate::snapshot_transfer::SnapshotReceiver;
use crate::state_machine_store::StateMachineStore;
use crate::status::{self, GroupStatus, Leadership, Role};
use crate::takeover::Lease;
use crate::types::{GroupId, NodeId, Peer};

/// How often a transfer of leadership is asked for again: the first request may find the target
/// a few entries short.
const TRANSFER_RETRY: Duration = Duration::from_millis(300);
/// A follower that has been silent for this long does not count toward the majority that must have disk space.
const SILENCE_MAX: Duration = Duration::from_secs(3);

/// A replica of a group. Clones are the same replica.
#[derive(Clone)]
pub struct Group {
    slot: Arc<Slot>,
}

/// What outlasts the rebuild of a stray replica.
struct Slot {
    id: GroupId,
    leadership: watch::Receiver<Leadership>,
    inner: RwLock<Arc<GroupInner>>,
}

/// What [`GroupInner::start`] puts together.
pub(crate) struct GroupParts {
    pub(crate) id: GroupId,
    pub(crate) raft: RaftHandle,
    pub(crate) log: GroupLog,
    pub(crate) state: StateMachineStore,
    pub(crate) peers: Arc<PeerContext>,
    pub(crate) counters: Arc<GroupCounters>,
    pub(crate) commit_wanted: CommitWanted,
    pub(crate) room: Arc<SharedRoom>,
    pub(crate) lease: Arc<Lease>,
    pub(crate) history: Arc<HistoryCheck>,
    pub(crate) leadership: LeadershipSender,
}

pub(crate) struct GroupInner {
    pub(crate) id: GroupId,
    pub(crate) raft: RaftHandle,
    pub(crate) log: GroupLog,
    pub(crate) state: StateMachineStore,
    pub(crate) counters: Arc<GroupCounters>,
    pub(crate) peers: Arc<PeerContext>,
    pub(crate) receiver: SnapshotReceiver,
    pub(crate) room: Arc<SharedRoom>,
    pub(crate) lease: Arc<Lease>,
    pub(crate) history: Arc<HistoryCheck>,
    pub(crate) publisher: Publisher,
    _peer_timers: PeerTimers,
    /// Whether a rebuilt replica has taken the place of this one. Locked during each step of the rebuild.
    pub(crate) is_replaced: tokio::sync::Mutex<bool>,
    /// Whether the Raft was stopped for that, which is no failure.
    pub(crate) is_restarting: AtomicBool,
    is_confirmed: AtomicBool,
    pub(crate) reads: ReadIndex,
    proposer: Proposer,
    /// The last term in which the room of the majority was checked, and the time of the first check.
    room_checked: Mutex<(u64, Instant)>,
}

impl GroupInner {
    /// Starts the tasks of a group around its running Raft, on `runtime`.
    pub(crate) fn start(parts: GroupParts, proposals: ProposalOptions, runtime: &Handle) -> Self {
        let GroupParts { id, raft, log, state, peers, counters, commit_wanted, room, lease, history, leadership } =
            parts;
        let proposer = Proposer::new(raft.clone(), proposals, counters.clone(), history.clone(), runtime.clone());
        let (reads, rounds) =
            ReadIndex::new(id, raft.clone(), &peers, counters.clone(), history.clone(), commit_wanted, room.clone());
        for round in rounds {
            runtime.spawn(round);
        }
        Self {
            id,
            publisher: Publisher::start(&raft, leadership, runtime),
            _peer_timers: PeerTimers::start(raft.clone(), peers.has_peers.clone(), runtime),
            raft,
            log,
            state,
            counters,
            peers,
            receiver: SnapshotReceiver::default(),
            room,
            lease,
            history,
            is_replaced: tokio::sync::Mutex::new(false),
            is_restarting: AtomicBool::new(false),
            is_confirmed: AtomicBool::new(false),
            proposer,
            reads,
            room_checked: Mutex::new((0, Instant::now())),
        }
    }

    pub(crate) fn is_quarantined(&self) -> bool {
        self.state.snapshots().is_quarantined() || self.history.is_stray()
    }

    /// See [`Group::is_confirmed`]. The first `true` is remembered.
    pub(crate) fn check_confirmed(&self) -> bool {
        if self.is_confirmed.load(Ordering::Relaxed) {
            return true;
        }
        // An election is not enough: until the leader has committed an entry of its own, one with another history can replace it.
        let leader = self.raft.server_metrics().borrow_watched().vote.leader_id;
        let has_committed = self.log.chain().committed_id().is_some_and(|entry| entry.leader_id == leader);
        let is_confirmed = has_committed && (self.history.has_followed() || self.raft.is_leader());
        if is_confirmed {
            self.is_confirmed.store(true, Ordering::Relaxed);
        }
        is_confirmed
    }
}

impl Group {
    pub(crate) fn new(inner: GroupInner, leadership: watch::Receiver<Leadership>) -> Self {
        Self { slot: Arc::new(Slot { id: inner.id, leadership, inner: RwLock::new(Arc::new(inner)) }) }
    }

    /// The running Raft and what belongs to it.
    pub(crate) fn inner(&self) -> Arc<GroupInner> {
        self.slot.inner.read().clone()
    }

    /// Puts a rebuilt replica in the place of a stray one.
    pub(crate) fn set_inner(&self, inner: GroupInner) {
        *self.slot.inner.write() = Arc::new(inner);
    }

    /// The group's id.
    pub fn id(&self) -> GroupId {
        self.slot.id
    }

    /// [`Host::enable_history_check`](crate::Host::enable_history_check) on this replica's host.
    pub fn enable_history_check(&self) {
        self.slot.inner.read().history.enable();
    }

    /// Whether this replica has accepted a leader's message since it started. Until then, a follower names the leader from before.
    pub fn has_followed(&self) -> bool {
        self.inner().history.has_followed()
    }

    /// Whether this replica has, since it started, followed or been a leader that committed an entry in its term. Until then its
    /// state may be of a history that the majority lacks, and must not be read without a barrier.
    pub fn is_confirmed(&self) -> bool {
        self.slot.inner.read().check_confirmed()
    }

    /// The members that this replica has recently seen to have another history than its own.
    pub fn other_histories(&self) -> Vec<NodeId> {
        self.inner().history.observed()
    }

    /// What the disk of this replica has room for.
    pub fn disk_room(&self) -> DiskRoom {
        self.inner().room.get()
    }

    /// Which commands a majority of the voters has room for. Only the leader knows.
    pub fn majority_admission(&self) -> Admission {
        let (answering, voters) = self.admissions();
        Admission::of_majority(answering, voters)
    }

    /// Whether so many voters have reported a short disk that no majority has room. Only the leader knows.
    pub fn is_majority_short(&self) -> bool {
        let (answering, voters) = self.admissions();
        Admission::is_majority_short(&answering, voters)
    }

    /// What the voters that answer have room for, and the number of all voters.
    fn admissions(&self) -> (Vec<Admission>, usize) {
        let inner = self.inner();
        let room = &inner.room;
        let status = self.status();
        // A new leader has heard from nobody yet.
        let term_age = {
            let mut checked = inner.room_checked.lock();
            if checked.0 != status.leadership.term {
                *checked = (status.leadership.term, Instant::now());
            }
            checked.1.elapsed()
        };
        let voters = &status.members.voters;
        let answering = voters.iter().filter_map(|node| {
            if *node == status.node {
                return Some(room.admission());
            }
            let silent_for = status.followers.get(node).and_then(|one| one.silent_for);
            (silent_for.unwrap_or(term_age) < SILENCE_MAX).then(|| room.of_peer(*node))
        });
        (answering.collect(), voters.len())
    }

    /// Which commands the group takes while this node leads it. Its followers learn of a change with the next append.
    pub fn update_admission(&self) -> Admission {
        let room = self.inner().room.clone();
        let majority = match room.has_short_peers() {
            true => self.majority_admission(),
            false => Admission::All,
        };
        room.set_short(self.slot.id, majority != Admission::All);
        majority.max(room.admission())
    }

    /// Has a command committed and applied, and returns the state machine's reply. Only on the leader.
    ///
    /// An error other than [`ProposeError::Unknown`] means that the command has not taken effect and
    /// never will.
    pub async fn propose(&self, payload: Bytes, deadline: Instant) -> Result<Proposed, ProposeError> {
        self.propose_up_to(Admission::All, payload, deadline).await
    }

    /// Like [`Self::propose`], for a command that may use the disk reserve: it is taken until the group's admission is
    /// greater than `tier`.
    pub async fn propose_up_to(
        &self,
        tier: Admission,
        payload: Bytes,
        deadline: Instant,
    ) -> Result<Proposed, ProposeError> {
        let is_leader = {
            let leadership = self.slot.leadership.borrow();
            // Leadership gained is noticed late here, leadership of others is news worth passing on.
            if !leadership.here && leadership.leader.is_some() {
                return Err(ProposeError::NotLeader { leader: leadership.leader.clone() });
            }
            if self.is_quarantined() {
                return Err(ProposeError::NotLeader { leader: None });
            }
            leadership.here
        };
        if is_leader && self.update_admission() > tier {
            return Err(ProposeError::DiskFull);
        }
        self.inner().proposer.propose(payload, deadline).await
    }

    /// Waits until this node's state reflects every command acknowledged anywhere before the call.
    /// Returns the applied index. On any member; waits through elections until the deadline. A follower
    /// that lags and has no room for the entries does not wait: ask the leader then.
    pub async fn read_barrier(&self, deadline: Instant) -> Result<u64, ReadError> {
        self.read_barrier_by(Barrier::Quorum, deadline).await
    }

    /// Like [`Self::read_barrier`], with a choice of what to rely on.
    pub async fn read_barrier_by(&self, barrier: Barrier, deadline: Instant) -> Result<u64, ReadError> {
        let inner = self.inner();
        let in_service = || match inner.is_quarantined() {
            true => Err(ReadError::Unavailable { reason: QUARANTINED.to_owned() }),
            false => Ok(()),
        };
        in_service()?;
        if inner.reads.sole_member.is_current(&inner.raft) {
            GroupCounters::add(&inner.counters.reads, 1);
            // A loop of reads must not keep its thread.
            tokio::task::coop::consume_budget().await;
            return Ok(inner.state.applied_index());
        }
        let passed = inner.reads.barrier(barrier, deadline).await;
        in_service().and(passed)
    }

    /// Whether the local state reflects every acknowledged command without a barrier, because the group has no other member.
    pub fn is_always_current(&self) -> bool {
        let inner = self.inner();
        !inner.is_quarantined() && inner.reads.sole_member.is_current(&inner.raft)
    }

    /// Another member of this group.
    pub(crate) fn peer(&self, node: NodeId, peer: &Peer) -> GroupPeer {
        let inner = self.inner();
        GroupPeer::new(inner.peers.clone(), inner.id, inner.counters.clone(), inner.history.clone(), node, peer)
    }

    /// The group as seen from here.
    pub fn status(&self) -> GroupStatus {
        let leadership = self.slot.leadership.borrow().clone();
        let inner = self.inner();
        let flushed = inner.log.flushed().ok().flatten().map(|id| id.index);
        let mut status = status::status(inner.id, &inner.raft.metrics().borrow_watched(), leadership, flushed);
        if inner.is_restarting.load(Ordering::Acquire) {
            (status.role, status.failure) = (Role::Learner, None);
        }
        status
    }

    /// Whether this node is a member, voting or not. Costs far less than the whole [status](Self::status).
    pub fn is_member(&self) -> bool {
        let metrics = self.inner().raft.metrics();
        let metrics = metrics.borrow_watched();
        let members = metrics.membership_config.membership();
        members.get_node(&metrics.id).is_some()
    }

    /// Counters since the group was opened.
    pub fn metrics(&self) -> GroupMetrics {
        self.inner().counters.read()
    }

    /// Who leads, and every change of it.
    pub fn watch_leader(&self) -> watch::Receiver<Leadership> {
        self.slot.leadership.clone()
    }

    /// Makes this node and `members` the first members of a new group, durably. On one node, once.
    pub async fn bootstrap(&self, members: BTreeMap<NodeId, Peer>) -> Result<(), MembershipError> {
        membership::bootstrap(&self.inner().raft, members).await?;
        // Raft says yes when it has submitted the membership. Lost with the power, it leaves a group in
        // which nobody may stand for election.
        let synced = self.inner().log.sync().await;
        synced.map_err(|_| MembershipError::Stopped)
    }

    /// Changes the members, if they are still the `expected` ones. Only on the leader.
    pub fn change_members(
        &self,
        change: MembershipChange,
        expected: MembershipVersion,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Members, MembershipError>> {
        if matches!(change, MembershipChange::AddLearner(..)) {
            self.inner().reads.sole_member.end();
        }
        Box::pin(async move { membership::change(&self.inner().raft, change, expected, deadline).await })
    }

    /// Starts to send the log to a new member that does not vote yet.
    pub async fn add_learner(
        &self,
        node: NodeId,
        peer: Peer,
        expected: MembershipVersion,
        deadline: Instant,
    ) -> Result<Members, MembershipError> {
        self.change_members(MembershipChange::AddLearner(node, peer), expected, deadline).await
    }

    /// Lets learners vote.
    pub async fn promote(
        &self,
        nodes: BTreeSet<NodeId>,
        expected: MembershipVersion,
        deadline: Instant,
    ) -> Result<Members, MembershipError> {
        self.change_members(MembershipChange::Promote(nodes), expected, deadline).await
    }

    /// Takes a member out.
    pub async fn remove(
        &self,
        node: NodeId,
        expected: MembershipVersion,
        deadline: Instant,
    ) -> Result<Members, MembershipError> {
        self.change_members(MembershipChange::Remove([node].into()), expected, deadline).await
    }

    /// Hands leadership to another voter and waits until it leads. Only on the leader.
    pub async fn transfer_leader(&self, to: NodeId, deadline: Instant) -> Result<(), MembershipError> {
        let mut leadership = self.watch_leader();
        loop {
            {
                let leadership = leadership.borrow_and_update();
                match &leadership.leader {
                    Some((leader, _)) if *leader == to => return Ok(()),
                    Some(_) if !leadership.here => {
                        return Err(MembershipError::NotLeader { leader: leadership.leader.clone() });
                    }
                    _ => {}
                }
            }
            if !self.status().members.voters.contains(&to) {
                return Err(MembershipError::UnknownMember { node: to });
            }
            self.inner().raft.trigger().transfer_leader(to).await.map_err(|_| MembershipError::Stopped)?;
            let retry = Instant::now() + TRANSFER_RETRY;
            let elected = leadership.wait_for(|now| now.leader.as_ref().is_some_and(|(leader, _)| *leader == to));
            match tokio::time::timeout_at(retry.min(deadline), elected).await {
                Ok(Ok(_)) => return Ok(()),
                Ok(Err(_)) => return Err(MembershipError::Stopped),
                Err(_) if Instant::now() >= deadline => {
                    return Err(MembershipError::Unknown { reason: crate::UnknownReason::Deadline });
                }
                Err(_) => {}
            }
        }
    }

    /// Takes a snapshot, after which the log may be purged up to it. Returns before it is complete.
    pub async fn trigger_snapshot(&self) -> Result<(), MembershipError> {
        self.inner().raft.trigger().snapshot().await.map_err(|_| MembershipError::Stopped)
    }

    /// Drops log entries up to `index`, as far as a snapshot holds them.
    pub async fn purge_log(&self, index: u64) -> Result<(), MembershipError> {
        self.inner().raft.trigger().purge_log(index).await.map_err(|_| MembershipError::Stopped)
    }
}
