//! Detects that this node has been removed from its cluster.
//!
//! A removed node may not learn of its removal through its replicas: by then it is a member of no group, or it was down.
//! It therefore queries the other nodes whenever its membership is in doubt, and they reject its certificate if it was
//! removed. It then records the removal, logs it and exits, because it has nothing to serve and would return stale data.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::identity::DataDir;
use yunbase_consensus::{GroupId, NodeId};
use yunbase_router::Router;

use crate::peer::PeerCalls;

/// Polling interval.
const PAUSE: Duration = Duration::from_secs(1);

/// Runs until `stop` is signalled or this node is removed. A removal is reported through `failed`.
pub fn run(
    node: NodeId,
    data: DataDir,
    map: SharedMap,
    router: Arc<Router>,
    peers: Arc<PeerCalls>,
    failed: watch::Sender<Option<String>>,
    mut stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        // After a start nothing is known yet.
        let mut doubts = true;
        loop {
            if doubts && peers.was_removed().await {
                if let Err(error) = data.set_removed(node) {
                    tracing::error!(%error, "failed to record that this node was removed");
                }
                let reason = WasRemoved(node).to_string();
                failed.send_replace(Some(reason));
                return;
            }
            tokio::select! {
                () = yunbase_jobs::pause(PAUSE) => {}
                _ = stop.wait_for(|stopping| *stopping) => return,
            }
            let known = map.get();
            let stays = known.nodes.get(&node).is_some_and(|record| record.leaving_since_ms.is_none());
            let is_led = router.group(GroupId(0)).is_some_and(|group| group.leader().is_some());
            // A leader that has lost its majority still names itself, but cannot confirm the map.
            doubts = !stays || !is_led || !router.has_confirmed_map();
        }
    })
}

/// A removed node's error.
#[derive(Debug, thiserror::Error)]
#[error(
    "node {0} was removed from its cluster and cannot rejoin; to reuse this machine, join it as a new node with an empty data folder"
)]
pub struct WasRemoved(pub NodeId);
