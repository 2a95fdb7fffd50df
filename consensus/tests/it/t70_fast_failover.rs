//! Fast failover with the default timings, on a virtual clock.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use yunbase_consensus::{Barrier, Determinism, NodeId, SimFaults};

use crate::cluster::soon;
use crate::sim::Sim;

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// A group that node 1 leads, with fast failover on the nodes `enabled`.
async fn start(nodes: NodeId, enabled: &[NodeId], dir: &Path) -> Sim {
    let sim = Sim::start_nodes(nodes, 1, dir, |_| {}).await;
    for node in enabled {
        sim.hosts[node].enable_fast_failover();
    }
    assert_eq!(sim.leader(&Vec::from_iter(1..=nodes)).await, 1);
    sleep(ms(1000)).await;
    sim
}

/// Cuts node 1 off just after it has renewed its lease, and returns the time until another leader commits.
async fn fail_over(sim: &Sim, others: &[NodeId]) -> Duration {
    sim.propose(1, "a=1", ms(1000)).await.unwrap();
    sim.groups[&1].read_barrier(soon()).await.unwrap();
    sim.network.partition(&BTreeSet::from([1]));
    let began = Instant::now();
    let leader = sim.leader(others).await;
    sim.propose(leader, "a=2", ms(1000)).await.unwrap();
    let took = began.elapsed();
    let stale = sim.groups[&1].read_barrier_by(Barrier::Lease, Instant::now() + ms(10)).await;
    assert!(stale.is_err(), "{stale:?}");
    took
}

fn terms(sim: &Sim) -> Vec<u64> {
    sim.groups.values().map(|group| group.watch_leader().borrow().term).collect()
}

#[tokio::test(start_paused = true)]
async fn a_silent_leader_is_replaced_in_one_election_when_its_read_lease_ends() {
    let _determinism = Determinism::enter(1);
    for others in [&[2, 3][..], &[2, 3, 4, 5]] {
        let dir = tempfile::tempdir().unwrap();
        let sim = start(others.len() as u64 + 1, others, dir.path()).await;
        let term = terms(&sim)[0];
        let took = fail_over(&sim, others).await;
        assert!((ms(550)..ms(750)).contains(&took), "{took:?}");
        assert_eq!(terms(&sim)[1..], vec![term + 1; others.len()]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_voter_without_fast_failover_keeps_the_election_timeout() {
    let _determinism = Determinism::enter(1);
    let dir = tempfile::tempdir().unwrap();
    let sim = start(3, &[1, 3], dir.path()).await;
    let took = fail_over(&sim, &[2, 3]).await;
    assert!(took > ms(1400), "{took:?}");
}

#[tokio::test(start_paused = true)]
async fn short_outages_a_broken_link_and_a_slow_network_cause_no_election() {
    let _determinism = Determinism::enter(1);
    let dir = tempfile::tempdir().unwrap();
    let sim = start(3, &[1, 2, 3], dir.path()).await;
    let before = terms(&sim);
    for phase in 0..20 {
        sim.network.partition(&BTreeSet::from([1]));
        sleep(ms(250)).await;
        sim.network.heal();
        sleep(ms(1000 + 37 * phase)).await;
    }
    assert_eq!(terms(&sim), before);

    sim.network.cut_one_way(1, 3);
    sim.network.cut_one_way(3, 1);
    sleep(ms(5000)).await;
    assert_eq!(terms(&sim), before);

    sim.network.heal();
    sleep(ms(2000)).await;
    sim.network.set_faults(SimFaults { delay_min: ms(120), delay_max: ms(190), ..SimFaults::default() });
    sleep(ms(30_000)).await;
    assert_eq!(terms(&sim), before);
}
