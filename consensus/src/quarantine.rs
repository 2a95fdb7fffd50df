//! Takes a replica whose state is wrong out of service, and replaces that state with the leader's.
//!
//! The replica keeps its log and its vote, so Raft's guarantees hold throughout. It stores no further entries, serves no
//! barrier and stands for no election, which to its group is the same as being slow. Raft installs only a snapshot that is
//! ahead of a replica, so the leader first commits an entry that the replica has refused. A replica whose log is wrong
//! too, and which may be ahead of the leader, is the matter of `stray`.

use std::io;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;

use crate::blocking_thread::run_blocking;
use crate::group::Group;
use crate::raft_network::GroupPeer;
use crate::snapshot_transfer;
use crate::types::{Batch, LogId, NodeId};

const SNAPSHOT_POLL: Duration = Duration::from_millis(100);
pub(crate) const QUARANTINED: &str = "this replica has diverged, and is waiting to be rebuilt";

impl Group {
    /// Takes this replica out of service, durably, until it has installed a snapshot. A leader refuses proposals and
    /// reads from then on, and should [hand over](crate::Host::hand_over).
    pub async fn quarantine(&self) -> io::Result<()> {
        self.inner().raft.runtime_config().elect(false);
        let snapshots = self.inner().state.snapshots().clone();
        run_blocking(move || snapshots.set_quarantined(true)).await?
    }

    /// Whether this replica is out of service: quarantined, or [stray](Self::is_stray).
    pub fn is_quarantined(&self) -> bool {
        self.inner().is_quarantined()
    }

    /// Whether this replica holds another history than its group. Its leader rebuilds it without being asked.
    pub fn is_stray(&self) -> bool {
        self.inner().history.is_stray()
    }

    /// Sends a new snapshot to a quarantined member, and returns when it is installed. Only on the leader. A call that
    /// fails or is dropped may be repeated.
    pub async fn rebuild(&self, node: NodeId) -> io::Result<()> {
        let peer = self.member(node)?;
        let written = self.commit_empty_entry().await?;
        self.send_snapshot(&peer, written.index, None).await
    }

    pub(crate) fn member(&self, node: NodeId) -> io::Result<GroupPeer> {
        let peer = self.status().members.peers.remove(&node);
        let peer = peer.ok_or_else(|| io::Error::other(format!("node {node} is not a member")))?;
        Ok(self.peer(node, &peer))
    }

    pub(crate) async fn commit_empty_entry(&self) -> io::Result<LogId> {
        let inner = self.inner();
        let batch = Batch::pack_stamped([], inner.history.proposal_stamp());
        Ok(inner.raft.client_write(batch).await.map_err(io::Error::other)?.log_id)
    }

    /// Sends a snapshot that includes the entry at `index`. `replaces` is the stamp of a stray member.
    pub(crate) async fn send_snapshot(&self, peer: &GroupPeer, index: u64, replaces: Option<u64>) -> io::Result<()> {
        let inner = self.inner();
        let snapshot = loop {
            let snapshots = inner.state.snapshots();
            if snapshots.current_index() >= Some(index)
                && let Some(snapshot) = snapshots.current()
            {
                break snapshot;
            }
            self.trigger_snapshot().await.map_err(io::Error::other)?;
            tokio::time::sleep(SNAPSHOT_POLL).await;
        };
        let vote = inner.raft.metrics().borrow_watched().vote;
        let leads = vote.committed && vote.leader_id.node_id == inner.peers.node_id;
        if !leads || inner.is_quarantined() {
            return Err(io::Error::other("this node no longer leads the group"));
        }
        let meta = snapshot.meta();
        let sent = snapshot_transfer::send(peer, vote, openraft::Snapshot { meta, snapshot }, replaces);
        sent.await.map(drop).map_err(io::Error::other)
    }
}
