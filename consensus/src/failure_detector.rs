//! Detects leaders whose node has stopped responding, and starts a [takeover] of their groups.
//!
//! Any request from a node shows that it is running. A leader's node that has been quiet for a moment is also probed, so
//! the interval between heartbeats does not count as silence. A probe is answered without Raft or the disk.
//!
//! Silence is counted in ticks of this task and not by the clock: a node that was paused itself suspects nobody.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;

use crate::group::Group;
use crate::host::HostInner;
use crate::options::RaftOptions;
use crate::peer_network::Lane;
use crate::takeover;
use crate::types::{NodeId, Peer};
use crate::wire::{RequestBody, proto};

/// Ticks in a read lease. A node that is silent for longer is suspected.
const LEASE_TICKS: u32 = 11;

/// Ticks between two probes of a quiet node.
const PROBE_TICKS: u32 = 3;

/// The number of ticks since each leader's node was last heard.
#[derive(Default)]
pub(crate) struct FailureDetector(Mutex<BTreeMap<NodeId, u32>>);

impl FailureDetector {
    pub(crate) fn heard(&self, node: NodeId) {
        if let Some(ticks) = self.0.lock().get_mut(&node) {
            *ticks = 0;
        }
    }

    pub(crate) fn suspects(&self, node: NodeId) -> bool {
        self.0.lock().get(&node).is_some_and(|ticks| *ticks > LEASE_TICKS)
    }

    /// Counts one tick for each of `leaders`, forgets all other nodes, and returns the counts.
    fn tick(&self, leaders: impl Iterator<Item = NodeId>) -> BTreeMap<NodeId, u32> {
        let mut silence = self.0.lock();
        let next = |node| (node, silence.get(&node).map_or(1, |ticks| ticks.saturating_add(1)));
        *silence = leaders.map(next).collect();
        silence.clone()
    }
}

/// Watches the leaders of a host's groups until the host is dropped.
pub(crate) async fn run(host: Weak<HostInner>, options: RaftOptions) {
    let mut is_following = true;
    loop {
        // A host that follows nobody only has to notice when it begins to.
        let ticks = if is_following { 1 } else { LEASE_TICKS / 2 };
        tokio::time::sleep(options.read_lease() / LEASE_TICKS * ticks).await;
        let Some(host) = host.upgrade() else {
            return;
        };
        let followed = followed_groups(&host);
        is_following = !followed.is_empty();
        for (leader, ticks) in host.peers.detector.tick(followed.keys().copied()) {
            let (peer, groups) = &followed[&leader];
            if ticks % PROBE_TICKS == 0 {
                probe(&groups[0], leader, peer, options.election_min);
            }
            // Later attempts would only compete with ordinary elections.
            if (LEASE_TICKS + 1..=2 * LEASE_TICKS).contains(&ticks) {
                for group in groups {
                    tokio::spawn(takeover::attempt(group.clone()));
                }
            }
        }
    }
}

/// The groups that other nodes lead, by leader.
fn followed_groups(host: &HostInner) -> BTreeMap<NodeId, (Peer, Vec<Group>)> {
    let mut followed = BTreeMap::new();
    for group in host.groups() {
        let leader = group.watch_leader().borrow().leader.clone();
        if let Some((leader, peer)) = leader.filter(|(id, _)| *id != host.peers.node_id) {
            followed.entry(leader).or_insert((peer, Vec::new())).1.push(group);
        }
    }
    followed
}

/// Any response counts, including the refusal of a release that does not know probes.
fn probe(group: &Group, node: NodeId, peer: &Peer, timeout: Duration) {
    let request = RequestBody::Probe(proto::Probe {});
    let response = group.peer(node, peer).call(Lane::Control, request, timeout);
    let peers = Arc::clone(&group.inner().peers);
    tokio::spawn(async move {
        if response.await.is_ok() {
            peers.detector.heard(node);
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_leader_that_is_silent_for_a_whole_lease_is_suspected() {
        let detector = FailureDetector::default();
        for _ in 0..LEASE_TICKS {
            detector.tick([1, 2, 3].into_iter());
        }
        assert!(!detector.suspects(1));
        detector.heard(2);
        detector.tick([1, 2].into_iter());
        assert_eq!([1, 2, 3].map(|node| detector.suspects(node)), [true, false, false]);
    }
}
