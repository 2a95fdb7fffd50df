//! Replaces a leader whose node is silent, without waiting for the election timeout.
//!
//! 1. A follower that suspects the leader polls the other voters with a pre-vote. It continues only if a quorum agrees and
//!    nobody objects. A voter objects if it hears the leader or is the better candidate, so no random delay is needed.
//! 2. It starts an election as if the leader had handed over, which is openraft's only way to bypass its leader lease.
//!
//! An election is safe for the log at any time. Lease reads, however, require that no voter votes within a read lease of
//! acknowledging the leader. The [`Lease`] of each voter enforces that. The vote requests are therefore sent as
//! `takeover`, never as `leadership_transfer`; a release without this module treats them as ordinary requests.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::future::join_all;
use openraft::alias::{LogIdOf, VoteOf};
use openraft::async_runtime::WatchReceiver as _;
use openraft::raft::{TransferLeaderRequest, VoteRequest, VoteResponse};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::group::Group;
use crate::peer_network::Lane;
use crate::types::{NodeId, TypeConfig};
use crate::wire::{self, RequestBody, ResponseBody, proto};

/// The read lease that one replica has granted to its leader.
pub(crate) struct Lease {
    duration: Duration,
    /// When it ends, and how many [`Expired`] exist.
    state: Mutex<(Instant, usize)>,
    /// The term of the last takeover that this replica has started.
    takeover_term: AtomicU64,
}

/// Proof that a lease has expired. It cannot be renewed until this is dropped.
pub(crate) struct Expired<'a>(&'a Lease);

impl Drop for Expired<'_> {
    fn drop(&mut self) {
        self.0.state.lock().1 -= 1;
    }
}

impl Lease {
    /// A lease that starts now, because the replica may have granted one just before a restart.
    pub(crate) fn new(duration: Duration) -> Self {
        Self { duration, state: Mutex::new((Instant::now() + duration, 0)), takeover_term: AtomicU64::new(0) }
    }

    /// Call before passing a leader's request to Raft. If it returns false, the request must be refused.
    pub(crate) fn renew(&self) -> bool {
        let (end, holders) = &mut *self.state.lock();
        *end = Instant::now() + self.duration;
        *holders == 0
    }

    /// Hold the result until Raft has received the vote.
    pub(crate) fn expired(&self) -> Option<Expired<'_>> {
        let (end, holders) = &mut *self.state.lock();
        (Instant::now() >= *end).then(|| {
            *holders += 1;
            Expired(self)
        })
    }

    /// Encodes a vote request of this replica.
    pub(crate) fn vote_to_wire(&self, request: &VoteRequest<TypeConfig>) -> proto::Vote {
        let mut vote = wire::vote_request_to_wire(request);
        if request.vote.leader_id.term <= self.takeover_term.load(Ordering::SeqCst) {
            vote.takeover = std::mem::take(&mut vote.leadership_transfer);
        }
        vote
    }
}

/// Runs for election if the other voters agree. The ordinary election follows if this fails.
pub(crate) async fn attempt(group: Group) {
    let inner = group.inner();
    let own = inner.peers.node_id;
    let vote = current_vote(&group);
    if group.is_quarantined() || !is_suspected(&group, &vote) || !poll(&group, &vote).await {
        return;
    }
    let Some(_expired) = inner.lease.expired() else {
        return;
    };
    let term = vote.leader_id.term + 1;
    if inner.lease.takeover_term.fetch_max(term, Ordering::SeqCst) < term {
        tracing::info!(group = %inner.id, leader = vote.leader_id.node_id, "the leader is not responding; starting an election");
        // Raft ignores this if its vote has changed.
        let transfer = TransferLeaderRequest::new(vote, own, None);
        drop(inner.raft.handle_transfer_leader(transfer).await);
    }
}

/// Whether a quorum agrees to replace the leader of `vote` with this replica, and no voter objects.
async fn poll(group: &Group, vote: &VoteOf<TypeConfig>) -> bool {
    let inner = group.inner();
    let (peers, own) = (&inner.peers, inner.peers.node_id);
    let stored = inner.raft.server_metrics().borrow_watched().membership_config.clone();
    let members = stored.membership();
    if !members.voter_ids().any(|voter| voter == own) {
        return false;
    }
    let ballot = VoteOf::<TypeConfig>::new(vote.leader_id.term + 1, own);
    let plain = wire::vote_request_to_wire(&VoteRequest::new(ballot, last_log(group)));
    let request = &proto::Vote { takeover: true, lineage: inner.history.lineage(), ..plain };
    let ask = |voter: NodeId| async move {
        let peer = group.peer(voter, members.get_node(&voter)?);
        match peer.call(Lane::Control, RequestBody::PreVote(request.clone()), peers.raft.heartbeat).await {
            Ok(ResponseBody::Vote(reply)) => Some((voter, reply.granted)),
            _ => None,
        }
    };
    let others = members.voter_ids().filter(|voter| ![own, vote.leader_id.node_id].contains(voter));
    let mut agreed = BTreeSet::from([own]);
    for (voter, granted) in join_all(others.map(ask)).await.into_iter().flatten() {
        if !granted {
            return false;
        }
        agreed.insert(voter);
    }
    let mut configs = members.get_joint_config().iter();
    configs.all(|voters| 2 * voters.intersection(&agreed).count() > voters.len())
}

/// Answers a candidate's [`poll`]. The answer promises nothing.
pub(crate) fn answer_poll(group: &Group, request: &VoteRequest<TypeConfig>) -> VoteResponse<TypeConfig> {
    let (vote, last_log) = (current_vote(group), last_log(group));
    let candidate = request.vote.leader_id;
    let granted = is_suspected(group, &vote)
        && candidate.term > vote.leader_id.term
        && (request.last_log_id, candidate.node_id) > (last_log, group.inner().peers.node_id);
    VoteResponse::new(vote, last_log, granted)
}

/// Whether `vote` is that of an elected leader whose node is silent.
fn is_suspected(group: &Group, vote: &VoteOf<TypeConfig>) -> bool {
    vote.committed && group.inner().peers.detector.suspects(vote.leader_id.node_id)
}

pub(crate) fn current_vote(group: &Group) -> VoteOf<TypeConfig> {
    group.inner().raft.server_metrics().borrow_watched().vote
}

pub(crate) fn last_log(group: &Group) -> Option<LogIdOf<TypeConfig>> {
    group.inner().raft.data_metrics().borrow_watched().last_log
}

#[cfg(test)]
mod tests {
    use super::*;

    const DURATION: Duration = Duration::from_millis(550);

    #[tokio::test(start_paused = true)]
    async fn a_replica_never_both_votes_and_acknowledges_within_a_lease() {
        let lease = Lease::new(DURATION);
        assert!(lease.expired().is_none());
        tokio::time::advance(DURATION / 2).await;
        assert!(lease.renew());
        tokio::time::advance(DURATION / 2).await;
        assert!(lease.expired().is_none());
        tokio::time::advance(DURATION / 2).await;
        let expired = lease.expired().expect("the lease has expired");
        assert!(!lease.renew());
        drop(expired);
        assert!(lease.renew());
    }

    #[test]
    fn a_takeover_is_not_sent_as_a_leadership_transfer() {
        let lease = Lease::new(DURATION);
        lease.takeover_term.store(5, Ordering::SeqCst);
        let flags = |term| {
            let mut request = VoteRequest::new(VoteOf::<TypeConfig>::new(term, 1), None);
            request.leadership_transfer_from = Some(VoteOf::<TypeConfig>::new_committed(term - 1, 2));
            let vote = lease.vote_to_wire(&request);
            (vote.takeover, vote.leadership_transfer)
        };
        assert_eq!([flags(5), flags(6)], [(true, false), (false, true)]);
    }
}
