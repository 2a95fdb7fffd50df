//! Chooses one sender among the nodes that reach each other. It needs no majority, so each side of a partition has one.
//!
//! A sender keeps its role when a lower node returns, because a handover could repeat a message that is being delivered.

use std::collections::BTreeMap;

/// Rounds without a sender before the lowest node takes over. One slow response must not cause a second sender.
const VACANT_ROUNDS: u32 = 3;

#[derive(Debug, Default)]
pub(crate) struct Election {
    /// This node, or a sender that has responded to it. Hearsay is not passed on, or a dead sender would be remembered forever.
    sender: Option<u64>,
    vacant_rounds: u32,
}

impl Election {
    /// Returns the sender. `claims` has that result from each other node that has responded.
    pub(crate) fn step(&mut self, own: u64, claims: &BTreeMap<u64, Option<u64>>) -> Option<u64> {
        let rival = claims.values().flatten().filter(|node| **node != own).min();
        self.vacant_rounds = match rival {
            Some(_) => 0,
            None => self.vacant_rounds.saturating_add(1),
        };
        let stays = self.sender == Some(own) && rival.is_none_or(|rival| own < *rival);
        let takes_over = self.vacant_rounds >= VACANT_ROUNDS && claims.keys().all(|node| own < *node);
        self.sender = match stays || takes_over {
            true => Some(own),
            false => claims.iter().find_map(|(node, claim)| claim.filter(|sender| sender == node)),
        };
        self.sender
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: &[(u64, u64)] = &[(1, 2), (1, 3), (2, 3)];

    /// The senders after some rounds in which only `links` work.
    fn senders(nodes: &mut BTreeMap<u64, Election>, links: &[(u64, u64)], rounds: u32) -> Vec<u64> {
        for own in (0..rounds).flat_map(|_| 1..=3_u64) {
            let reached = nodes.iter().filter(|(id, _)| links.contains(&(own.min(**id), own.max(**id))));
            let claims = reached.map(|(id, node)| (*id, node.sender)).collect();
            nodes.entry(own).or_default().step(own, &claims);
        }
        (1..=3).filter(|id| nodes[id].sender == Some(*id)).collect()
    }

    #[test]
    fn connected_nodes_have_one_sender() {
        let nodes = &mut BTreeMap::new();
        assert_eq!(senders(nodes, ALL, 5), [1]);
        assert_eq!(senders(nodes, &[], 2), [1], "a short silence");
        assert_eq!(senders(nodes, ALL, 1), [1]);
        assert_eq!(senders(nodes, &[(1, 3), (2, 3)], 9), [1], "one broken link");
        assert_eq!(senders(nodes, &[], 5), [1, 2, 3]);
        assert_eq!(senders(nodes, ALL, 1), [1]);
        assert_eq!(senders(nodes, &[(2, 3)], 5), [1, 2]);
        nodes.remove(&1);
        assert_eq!(senders(nodes, ALL, 9), [2], "node 1 was restarted");
    }
}
