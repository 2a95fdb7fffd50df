//! Makes a revocation take effect on all nodes before it is acknowledged.
//!
//! A node admits requests by its cluster map only for [`LEASE`] after the start of a refresh that a majority has confirmed. A
//! revocation is acknowledged once every node has it, or once the leases from before it have ended. A node that was paused or
//! cut off therefore refreshes its map, or refuses the request.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use futures::future::join_all;
use tokio::time::{sleep, timeout_at};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::fitness::Fitness;

use crate::Router;
use crate::forward::codec::ForwardResponse;

/// Longer than most elections, so that requests seldom wait for one.
const LEASE: Duration = Duration::from_secs(2);
/// Allows for clocks that run at different rates.
const DRIFT: Duration = Duration::from_millis(20);
/// The pause before a refresh, or a question to another node, is repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// How long a node that knows that it is cut off holds a request, so that clients do not retry in a tight loop.
const REFUSAL_DELAY: Duration = Duration::from_millis(200);

/// Until when this node may rely on its map.
pub(crate) struct MapLease {
    origin: Instant,
    /// Since `origin`.
    end_ms: AtomicU64,
}

impl MapLease {
    /// A lease that has ended.
    pub(crate) fn new(now: Instant) -> Self {
        Self { origin: now, end_ms: AtomicU64::new(0) }
    }

    fn millis(&self, at: Instant) -> u64 {
        u64::try_from(at.saturating_duration_since(self.origin).as_millis()).unwrap_or(u64::MAX)
    }

    /// Records that the map has every change that was acknowledged before `began`.
    pub(crate) fn renew(&self, began: Instant) {
        self.end_ms.fetch_max(self.millis(began + LEASE), Ordering::AcqRel);
    }

    fn is_valid(&self, now: Instant) -> bool {
        self.millis(now) < self.end_ms.load(Ordering::Acquire)
    }
}

fn unconfirmed() -> Failure {
    Failure::new(
        ErrorCode::ServerTimeout,
        "this node cannot reach a majority of the cluster, so it cannot verify keys and policies; use another node, or see `yunbase status`",
        Retry::Safe,
    )
}

impl Router {
    /// Whether the map has every revocation that has been acknowledged.
    pub fn has_confirmed_map(&self) -> bool {
        self.map_lease.is_valid(Instant::now()) || self.is_only_member()
    }

    /// A node that is joining can have an old map whose only member is another node.
    pub(crate) fn is_only_member(&self) -> bool {
        let nodes = &self.map.get().nodes;
        nodes.len() == 1 && nodes.contains_key(&self.node_id)
    }

    /// Refreshes the map for a request that has arrived. It waits through elections, but not on a node that is cut off.
    pub async fn confirm_map(&self) -> Result<(), Failure> {
        let deadline = Instant::now() + self.timeout;
        let refreshed = async {
            while !(self.has_confirmed_map() || self.refresh_map(deadline).await) {
                sleep(RETRY_PAUSE).await;
            }
        };
        let cut_off = async {
            sleep(REFUSAL_DELAY).await;
            let _ = timeout_at(deadline.into(), self.map.fitness().until(Fitness::is_detached)).await;
        };
        tokio::select! {
            () = refreshed => Ok(()),
            // The periodic refresh may have succeeded meanwhile.
            () = cut_off => self.has_confirmed_map().then_some(()).ok_or_else(unconfirmed),
        }
    }

    /// Returns when no other node admits a request by a map from before `committed`. This node's map must be refreshed since then.
    pub async fn publish_map(&self, committed: Instant) {
        let (deadline, map, request) = (committed + LEASE + DRIFT, self.map.get(), &self.map_request());
        let others = map.nodes.keys().filter(|&&node| node != self.node_id);
        let refreshes = others.map(|&node| async move {
            while !matches!(
                self.ask_node(node, request, deadline).await,
                Ok(ForwardResponse::Map { is_confirmed: true, .. })
            ) {
                sleep(RETRY_PAUSE).await;
            }
        });
        let _ = timeout_at(deadline.into(), join_all(refreshes)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_counts_from_the_start_of_the_latest_refresh() {
        let start = Instant::now();
        let (lease, at) = (MapLease::new(start), |ms| start + Duration::from_millis(ms));
        assert!(!lease.is_valid(start));
        lease.renew(at(500));
        // A refresh that began earlier may end later.
        lease.renew(at(100));
        assert!(lease.is_valid(at(2499)));
        assert!(!lease.is_valid(at(2500)));
    }
}
