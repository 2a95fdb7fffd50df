//! Reports which members this node can reach, by the verdicts on their fitness, to the log and the metrics.
//!
//! The log gets one line when a peer or a quorum is lost, and one when it returns. Nothing that is safety-critical depends on
//! these observations.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_consensus::{GroupId, NodeId};

use crate::peer::PeerCalls;

const INTERVAL: Duration = Duration::from_millis(500);
/// A silent node is reported after this further time, so that a restart or a moment of load raises no alarm.
const SILENCE_MAX: Duration = Duration::from_secs(3);

/// What this node currently observes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reachability {
    /// Whether each member, this node included, responds.
    pub nodes: BTreeMap<NodeId, bool>,
    /// Whether a majority of the voters of each group responds. Only groups with a replica on this node are listed.
    pub quorums: BTreeMap<GroupId, bool>,
}

impl Reachability {
    fn new(nodes: BTreeMap<NodeId, bool>, voters: &BTreeMap<GroupId, BTreeSet<NodeId>>) -> Self {
        let has_quorum = |voters: &BTreeSet<NodeId>| {
            // A voter that is not in this node's map yet has not been probed.
            let up = voters.iter().filter(|node| nodes.get(node) != Some(&false));
            up.count() * 2 > voters.len()
        };
        let quorums = voters.iter();
        let quorums = quorums.map(|(group, voters)| (*group, has_quorum(voters)));
        Self { quorums: quorums.collect(), nodes }
    }

    fn groups_without_quorum(&self) -> Vec<u32> {
        let lost = self.quorums.iter().filter(|(_, has_quorum)| !**has_quorum);
        lost.map(|(group, _)| group.0).collect()
    }

    fn log_changes_since(&self, before: &Self) {
        for (node, is_up) in &self.nodes {
            match (before.nodes.get(node).unwrap_or(&true), is_up) {
                (true, false) => tracing::warn!(node, "peer is unreachable"),
                (false, true) => tracing::info!(node, "peer is reachable again"),
                _ => {}
            }
        }
        let groups = self.groups_without_quorum();
        match (before.groups_without_quorum().is_empty(), groups.is_empty()) {
            (true, false) => tracing::error!(
                ?groups,
                "quorum lost; these groups are unavailable through this node until more peers are reachable"
            ),
            (false, true) => tracing::info!("quorum restored"),
            _ => {}
        }
    }
}

/// Publishes the state to `observed`, until `stop` is set.
pub fn run(
    peers: Arc<PeerCalls>,
    observed: watch::Sender<Reachability>,
    mut stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let probing = async {
            let mut silent_since = BTreeMap::new();
            loop {
                let now = observe(&peers, &mut silent_since).await;
                now.log_changes_since(&observed.send_replace(now.clone()));
                yunbase_jobs::pause(INTERVAL).await;
            }
        };
        tokio::select! {
            () = probing => {}
            _ = stop.wait_for(|stopping| *stopping) => {}
        }
    })
}

async fn observe(peers: &PeerCalls, silent_since: &mut BTreeMap<NodeId, Instant>) -> Reachability {
    let verdicts = peers.fitness().verdicts();
    let responded = verdicts.nodes.iter().map(|(node, one)| (*node, !one.is_silent));
    let mut responded: BTreeMap<NodeId, bool> = responded.collect();
    // A program that calls `run` itself has no job that computes verdicts.
    if responded.is_empty() {
        let statements = peers.inspect_all().await.into_iter();
        responded.extend(statements.map(|(node, statement)| (node, statement.is_some())));
    }
    let groups = peers.router().groups().into_iter();
    let voters = groups.map(|group| (group.id(), group.status().members.voters));
    let voters = voters.filter(|(_, voters)| !voters.is_empty()).collect();

    silent_since.retain(|node, _| responded.get(node) == Some(&false));
    let nodes = responded.into_iter().map(|(node, responded)| {
        let mut silence = || silent_since.entry(node).or_insert_with(Instant::now).elapsed();
        (node, responded || silence() < SILENCE_MAX)
    });
    Reachability::new(nodes.collect(), &voters)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_needs_more_than_half_of_its_own_voters() {
        let nodes = BTreeMap::from([(1, true), (2, true), (3, false), (4, false)]);
        let voters: [&[NodeId]; 4] = [&[1, 2, 3], &[1, 3, 4], &[1, 3], &[1, 3, 9]];
        let voters = (0..).zip(voters);
        let voters = voters.map(|(id, voters)| (GroupId(id), voters.iter().copied().collect()));
        let observed = Reachability::new(nodes, &voters.collect());
        assert_eq!(observed.groups_without_quorum(), [1, 2]);
    }
}
