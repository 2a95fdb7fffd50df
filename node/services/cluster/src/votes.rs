//! Keeps a new node from voting until three nodes can vote.
//!
//! Placement alone would divide the groups between two nodes, so that the cluster needs both. Nothing is stored for this rule:
//! it only leaves a vote where it is, so two nodes that already share the votes keep them.

use std::collections::BTreeSet;

use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::placement::Placement;
use yunbase_consensus::{GroupId, NodeId};
use yunbase_router::Router;

/// Where `group` belongs, given its present `voters`.
pub(crate) fn target(map: &SharedMap, group: GroupId, voters: &BTreeSet<NodeId>) -> Option<Placement> {
    let current = map.get();
    let placement = current.placement(group)?.clone();
    Some(keep_sole_voter(placement, current.candidates().len(), voters))
}

/// With fewer than three nodes, the only voter of a group keeps its vote for as long as it has a replica.
pub(crate) fn keep_sole_voter(mut placement: Placement, node_count: usize, voters: &BTreeSet<NodeId>) -> Placement {
    if node_count < 3 && voters.len() == 1 && *voters == placement.learners {
        std::mem::swap(&mut placement.voters, &mut placement.learners);
        placement.preferred_leader = voters.first().copied();
    }
    placement
}

/// Whether `node` is about to get a vote in `group`. It is not while another future voter is silent.
pub fn awaits_vote(map: &SharedMap, group: GroupId, voters: &BTreeSet<NodeId>, node: NodeId) -> bool {
    target(map, group, voters).is_some_and(|target| {
        let future = &target.voters - voters;
        let is_absent = |other: &NodeId| *other != node && map.fitness().is_silent(*other);
        future.contains(&node) && (voters.is_empty() || !future.iter().any(is_absent))
    })
}

/// The node that is the only voter of every group, as the replicas of `router` know it. It needs no other node to commit.
pub fn sole_voter(router: &Router, map: &SharedMap) -> Option<NodeId> {
    common_voter((0..map.get().placements.len() as u32).map(|id| {
        let members = router.group(GroupId(id))?.status().members;
        (!members.changing).then_some(members.voters)
    }))
}

/// A group whose voters are unknown is `None`.
fn common_voter(mut groups: impl Iterator<Item = Option<BTreeSet<NodeId>>>) -> Option<NodeId> {
    let first = groups.next()??;
    let is_common = first.len() == 1 && groups.all(|voters| voters.as_ref() == Some(&first));
    first.first().copied().filter(|_| is_common)
}

#[cfg(test)]
mod tests {
    use yunbase_base::cluster::placement::{Candidate, Members, Step, next_step, place};

    use super::*;

    /// The voters that the next step gives `group`, of which all `nodes` are members.
    fn next_voters(group: u32, nodes: &[NodeId], voters: &[NodeId], caught_up: &[NodeId]) -> Vec<NodeId> {
        let set = |ids: &[NodeId]| ids.iter().copied().collect::<BTreeSet<_>>();
        let candidate = |&id: &NodeId| Candidate { id, zone: String::new() };
        let candidates: Vec<_> = nodes.iter().map(candidate).collect();
        let target = keep_sole_voter(place(GroupId(group), &candidates, 3), nodes.len(), &set(voters));
        assert_eq!(set(&target.nodes()), set(nodes), "every node has a copy");
        let members = Members {
            voters: set(voters),
            learners: &set(nodes) - &set(voters),
            caught_up: set(caught_up),
            leader: voters[0],
        };
        match next_step(&target, &members) {
            Some(Step::SetVoters(next) | Step::HandOver(_, next)) => next.into_iter().collect(),
            _ => voters.to_vec(),
        }
    }

    #[test]
    fn votes_move_only_when_three_nodes_have_caught_up() {
        for group in 0..=8 {
            assert_eq!(next_voters(group, &[1, 2], &[1], &[1, 2]), [1]);
            assert_eq!(next_voters(group, &[1, 2, 3], &[1], &[1, 3]), [1]);
            assert_eq!(next_voters(group, &[1, 2, 3], &[1], &[1, 2, 3]), [1, 2, 3]);
        }
    }

    #[test]
    fn two_nodes_keep_the_votes_that_they_have_and_a_leaving_node_does_not() {
        for group in 0..=8 {
            assert_eq!(next_voters(group, &[1, 2], &[2], &[1, 2]), [2]);
            assert_eq!(next_voters(group, &[1, 2], &[1, 2, 3], &[1, 2]), [1, 2]);
            assert_eq!(next_voters(group, &[1, 2], &[1, 2], &[1, 2]), [1, 2]);
            assert_eq!(next_voters(group, &[2], &[1], &[1, 2]), [2]);
        }
    }

    #[test]
    fn a_node_works_alone_only_with_every_vote() {
        let of = |groups: [&[NodeId]; 2]| {
            common_voter(groups.into_iter().map(|voters| Some(voters.iter().copied().collect())))
        };
        assert_eq!(of([&[1], &[1]]), Some(1));
        assert_eq!(of([&[2], &[1]]), None);
        assert_eq!(of([&[1, 2], &[1, 2]]), None);
        assert_eq!(of([&[1], &[1, 2, 3]]), None);
        assert_eq!(common_voter([Some([1].into()), None].into_iter()), None);
    }
}
