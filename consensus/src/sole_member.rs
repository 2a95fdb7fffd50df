//! Whether a replica is its group's only member, so that its reads need no round through Raft's threads.
//!
//! Such a replica acknowledges a write only after it has applied it, and no other replica can show one earlier. Its state is therefore
//! current once it has passed one barrier, which replays its log after a restart. Only this replica can add a member, and it stops
//! relying on this before it proposes to. A group that shrinks to one member uses rounds until the node restarts.

use std::sync::atomic::{AtomicU8, Ordering::SeqCst};

use openraft::async_runtime::WatchReceiver;

use crate::peer_timers::has_other_member;
use crate::raft::RaftHandle;

const UNKNOWN: u8 = 0;
const ALONE: u8 = 1;
const NOT_ALONE: u8 = 2;

#[derive(Default)]
pub(crate) struct SoleMember(AtomicU8);

impl SoleMember {
    /// A Raft that has stopped no longer leads.
    pub(crate) fn is_current(&self, raft: &RaftHandle) -> bool {
        self.0.load(SeqCst) == ALONE && raft.is_leader()
    }

    /// Call it when the replica has applied the index of a round.
    pub(crate) fn passed_barrier(&self, raft: &RaftHandle) {
        if self.0.load(SeqCst) != UNKNOWN {
            return;
        }
        let metrics = raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let found = match has_other_member(&metrics) {
            true => NOT_ALONE,
            false if metrics.state.is_leader() => ALONE,
            false => UNKNOWN,
        };
        // It fails if a member is being added.
        let _ = self.0.compare_exchange(UNKNOWN, found, SeqCst, SeqCst);
    }

    /// Call it before proposing to add a member.
    pub(crate) fn end(&self) {
        self.0.store(NOT_ALONE, SeqCst);
    }
}
