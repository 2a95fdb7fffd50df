//! Starts the timers that serve other members only when a group has one, so that a single node sleeps.
//!
//! A group that shrinks to one member keeps its timers until the node restarts.

use std::sync::Arc;

use openraft::async_runtime::WatchReceiver as _;
use openraft::metrics::RaftServerMetrics;
use tokio::runtime::Handle;
use tokio::sync::{SetOnce, oneshot};

use crate::raft::RaftHandle;
use crate::types::TypeConfig;

/// Set once any group of a host has another member.
pub(crate) type HasPeers = Arc<SetOnce<()>>;

/// Dropping it ends the wait for a second member, which would keep the Raft running.
pub(crate) struct PeerTimers {
    _waiting: oneshot::Sender<()>,
}

impl PeerTimers {
    /// Suspends the heartbeat timer of `raft` until its group has another member, and then sets `has_peers`.
    pub(crate) fn start(raft: RaftHandle, has_peers: HasPeers, runtime: &Handle) -> Self {
        let (waiting, dropped) = oneshot::channel();
        raft.runtime_config().tick(false);
        runtime.spawn(async move {
            let mut metrics = raft.server_metrics();
            tokio::select! {
                biased;
                _ = dropped => {}
                Ok(_) = metrics.wait_until(has_other_member) => {
                    raft.runtime_config().tick(true);
                    let _ = has_peers.set(());
                }
            }
        });
        Self { _waiting: waiting }
    }
}

/// Learners count, and so does a change of members that is not committed yet.
pub(crate) fn has_other_member(metrics: &RaftServerMetrics<TypeConfig>) -> bool {
    metrics.membership_config.membership().nodes().any(|(node, _)| *node != metrics.id)
}
