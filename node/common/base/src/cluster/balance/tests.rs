//! Tests of the planner, and a simulation of the balancing of 100 nodes.

use std::collections::BTreeSet;

use yunbase_consensus_types::GroupId;

use super::*;
use crate::cluster::placement::{place, place_preferring};

/// Idle environments in the first `used` of `group_count` groups, which are placed by their hashes.
fn cluster(nodes: u64, zones: u64, (used, group_count): (u32, u32), environments: u32) -> Cluster {
    let nodes: Vec<_> = (1..=nodes).map(|id| Candidate { id, zone: (id % zones).to_string() }).collect();
    let environment =
        |n| Environment { name: format!("e{n}"), group: 1 + n % used, bytes: 0, rate: 0.0, is_fixed: false };
    Cluster {
        groups: (1..=group_count).map(|group| (group, place(GroupId(group), &nodes, 3).nodes())).collect(),
        environments: (0..environments).map(environment).collect(),
        nodes,
        group_count,
    }
}

/// The heaviest group, node and leader, as multiples of the means.
fn peaks(cluster: &Cluster) -> [f64; 3] {
    let of_nodes = |count| totals(cluster.node_ids(), &cluster.replica_items(count).1);
    let of_groups = totals(1..=cluster.group_count.into(), &cluster.environment_items());
    [of_groups, of_nodes(usize::MAX), of_nodes(1)]
        .map(|loads| loads.values().copied().fold(0.0, f64::max) * loads.len() as f64 / loads.values().sum::<f64>())
}

#[test]
fn simulation_of_100_nodes_and_10000_environments() {
    let mut cluster = cluster(100, 5, (200, 400), 10_000);
    // Pareto-distributed with shape 1.2, up to 200 times the least.
    let pareto = |seed: String| {
        let hash = u32::from_le_bytes(*blake3::hash(seed.as_bytes()).as_bytes().first_chunk().unwrap());
        (f64::from(u32::MAX) / f64::from(hash)).powf(1.0 / 1.2).min(200.0)
    };
    for env in &mut cluster.environments {
        env.bytes = (50e6 * pareto(format!("size {}", env.name))) as u64;
        env.rate = 5.0 * pareto(format!("rate {}", env.name));
    }
    let (before, steps) = (peaks(&cluster), cluster.balance());
    let kinds = steps.chunk_by(|a, b| std::mem::discriminant(&a.subject) == std::mem::discriminant(&b.subject));
    let (after, counts) = (peaks(&cluster), kinds.map(<[Step]>::len).collect::<Vec<_>>());
    println!("environments, replicas, leaders: before {before:.2?}, after {after:.2?}, steps {counts:?}");
    assert!(after[0] <= 1.15 && after[1] <= 1.15 && after[2] < 1.4);
    assert!(counts[0] < 5000);
    assert_eq!(cluster.balance(), []);
}

#[test]
fn the_chosen_nodes_keep_the_zones_and_are_what_placement_gives() {
    for (nodes, zones) in [(1, 1), (2, 1), (4, 2), (6, 1), (7, 2), (7, 3), (9, 5)] {
        let mut cluster = cluster(nodes, zones, (8, 16), 200);
        cluster.balance();
        for (group, chosen) in &cluster.groups {
            let placed = place_preferring(GroupId(*group), &cluster.nodes, 3, chosen);
            assert_eq!(BTreeSet::from_iter(placed.nodes()), chosen.iter().copied().collect());
            assert_eq!(placed.preferred_leader, Some(chosen[0]));
            let used: BTreeSet<_> = chosen.iter().map(|node| node % zones).collect();
            assert_eq!(used.len() as u64, zones.min(3));
        }
        assert_eq!(cluster.balance(), []);
    }
}

#[test]
fn a_busy_or_large_environment_gets_a_group_to_itself() {
    let mut cluster = cluster(3, 1, (4, 4), 20);
    cluster.environments[0].rate = 5000.0;
    cluster.environments[4].bytes = 50 << 30;
    cluster.balance();
    for heavy in [0, 4] {
        let group = cluster.environments[heavy].group;
        assert_eq!(cluster.environments.iter().filter(|env| env.group == group).count(), 1);
    }
}

#[test]
fn surplus_groups_are_emptied_except_for_fixed_environments() {
    let mut cluster = cluster(3, 1, (4, 4), 20);
    cluster.group_count = 2;
    cluster.environments[3].is_fixed = true;
    cluster.balance();
    let left = cluster.environments.iter().filter(|env| env.group > 2);
    assert_eq!(left.map(|env| env.name.as_str()).collect::<Vec<_>>(), ["e3"]);
}

#[test]
fn nothing_moves_without_a_gain() {
    assert_eq!(Cluster::default().balance(), []);
    assert_eq!(cluster(1, 1, (8, 8), 9).balance(), []);
}
