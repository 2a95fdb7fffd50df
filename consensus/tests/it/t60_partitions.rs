//! Partitions and bad networks, simulated in memory on a virtual clock. Each case prints its seed on failure.

use std::assert_matches;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::time::Instant;
use yunbase_consensus::{
    Barrier, Determinism, HostOptions, NodeId, Parties, PeerHandler, PeerRequest, PeerResponse, ProposeError,
    RaftOptions, SimFaults,
};

use crate::cluster::{soon, test_raft, until};
use crate::sim::{GROUP, Sim};

/// A leader that is cut off neither commits nor serves a read, by quorum or by lease once that has run
/// out; the majority goes on under another leader; after healing all have the same, including what
/// the majority acknowledged.
#[tokio::test(start_paused = true)]
async fn a_leader_that_is_cut_off_neither_commits_nor_reads() {
    let _determinism = Determinism::enter(1);
    let cases = (1..=3).map(|seed| async move {
        eprintln!("seed {seed}");
        let dir = tempfile::tempdir().unwrap();
        let sim = Sim::start(seed, dir.path()).await;
        let old = sim.leader(&[1, 2, 3]).await;
        sim.propose(old, "a=1", Duration::from_secs(5)).await.unwrap();

        sim.network.partition(&BTreeSet::from([old]));
        // A lease outlives the cut by its length at most, and grants reads until then.
        let lease = test_raft().election_max;
        let cut = Instant::now();
        let lost = sim.propose(old, "lost=1", 3 * lease);
        let stale = sim.groups[&old].read_barrier_by(Barrier::Quorum, cut + 3 * lease);
        let (lost, stale) = tokio::join!(lost, stale);
        assert_matches!(lost, Err(ProposeError::Unknown { .. }));
        assert!(stale.is_err(), "{stale:?}");
        let leased = sim.groups[&old].read_barrier_by(Barrier::Lease, Instant::now() + lease).await;
        assert!(leased.is_err(), "{leased:?}");
        let others: Vec<NodeId> = (1..=3).filter(|node| *node != old).collect();
        let new = sim.leader(&others).await;
        sim.propose(new, "b=1", Duration::from_secs(5)).await.unwrap();

        sim.network.heal();
        sim.leader(&[1, 2, 3]).await;
        let deadline = Instant::now() + Duration::from_secs(20);
        for node in 1..=3 {
            sim.groups[&node].read_barrier(deadline).await.unwrap();
            assert_eq!(sim.states[&node].content().applied, ["a=1", "b=1"], "seed {seed} node {node}");
        }
    });
    futures::future::join_all(cases).await;
}

/// A follower has asked its leader for a read index just after that was cut off: it does not wait for the answer once another leads.
#[tokio::test(start_paused = true)]
async fn a_read_turns_to_the_new_leader_at_once() {
    let _determinism = Determinism::enter(1);
    let dir = tempfile::tempdir().unwrap();
    let sim = Sim::start(1, dir.path()).await;
    let old = sim.leader(&[1, 2, 3]).await;
    let others: Vec<NodeId> = (1..=3).filter(|node| *node != old).collect();
    sim.network.partition(&BTreeSet::from([old]));
    let read = async {
        sim.groups[&others[0]].read_barrier(soon()).await.unwrap();
        Instant::now()
    };
    let elected = async {
        sim.leader(&others).await;
        Instant::now()
    };
    let (read, elected) = tokio::join!(read, elected);
    // The election is over within two of these, and the unanswered question would be given up after more than three.
    let waited = read.saturating_duration_since(elected);
    assert!(waited < test_raft().election_max, "{waited:?}");
}

/// Five voters, one gone and the others a chain with the leader at its end: its neighbour, whom every majority needs, must be let go.
#[tokio::test(start_paused = true)]
async fn a_leader_that_reaches_a_minority_lets_the_majority_elect_another() {
    let _determinism = Determinism::enter(1);
    let dir = tempfile::tempdir().unwrap();
    let sim = Sim::start_nodes(5, 1, dir.path(), |options| options.raft = test_raft()).await;
    let mut nodes = [1, 2, 3, 4, 5];
    let old = sim.leader(&nodes).await;
    nodes.sort_by_key(|node| *node != old);
    let [_, second, third, fourth, gone] = nodes;
    sim.network.partition(&BTreeSet::from([gone]));
    for (one, other) in [(old, third), (old, fourth), (second, fourth)] {
        sim.network.cut_one_way(one, other);
        sim.network.cut_one_way(other, one);
    }

    // Clients do not rest: writes make the neighbour's log the longest, and each read asks for heartbeats.
    let (wait, deadline) = (test_raft().election_max, Instant::now() + Duration::from_secs(10));
    loop {
        let read = sim.groups[&old].read_barrier(Instant::now() + wait);
        let writes = [old, second, third].map(|node| sim.propose(node, "a=1", wait));
        let (_, written) = tokio::join!(read, futures::future::join_all(writes));
        if written.iter().any(Result::is_ok) {
            break;
        }
        assert!(Instant::now() < deadline, "nobody serves: {written:?}");
    }
}

/// A member that is started again does not help to elect another leader while the last one may still read by its lease.
#[tokio::test(start_paused = true)]
async fn a_restart_does_not_shorten_the_lease_of_a_leader() {
    let _determinism = Determinism::enter(1);
    let (old, restarted, impatient) = (1, 2, 3);
    let lease = Duration::from_secs(3);
    let tune = |options: &mut HostOptions| {
        options.raft = test_raft();
        if options.node_id != impatient {
            options.raft.election_min = lease;
            options.raft.election_max = lease + Duration::from_millis(100);
        }
    };
    let dir = tempfile::tempdir().unwrap();
    let mut sim = Sim::start_with(1, dir.path(), tune).await;
    assert_eq!(sim.leader(&[1, 2, 3]).await, old);
    sim.propose(old, "a=1", lease).await.unwrap();
    for group in sim.groups.values() {
        group.read_barrier(soon()).await.unwrap();
    }

    sim.network.partition(&BTreeSet::from([old]));
    let host = &sim.hosts[&restarted];
    host.close_group(GROUP).await;
    let group = host.open_group(GROUP, sim.states[&restarted].clone()).await;
    sim.groups.insert(restarted, group.unwrap());
    sim.leader(&[restarted, impatient]).await;

    let deadline = Instant::now() + Duration::from_millis(200);
    let stale = sim.groups[&old].read_barrier_by(Barrier::Lease, deadline).await;
    assert!(stale.is_err(), "{stale:?}");
}

/// Members 320 ms apart, there and back, keep their leader, and a group that has long been idle still reads and writes: a
/// leader that never hears an answer in time would lose its lease, while its followers hear it and elect nobody else.
#[tokio::test(start_paused = true)]
async fn distant_members_serve_after_a_rest() {
    let _determinism = Determinism::enter(1);
    let dir = tempfile::tempdir().unwrap();
    let sim = Sim::start_with(1, dir.path(), |_| {}).await;
    let leader = sim.leader(&[1, 2, 3]).await;
    let one_way = Duration::from_millis(160);
    sim.network.set_faults(SimFaults { delay_min: one_way, delay_max: one_way, ..SimFaults::default() });
    tokio::time::sleep(RaftOptions::default().election_max * 3).await;
    let deadline = Instant::now() + Duration::from_secs(3);
    for node in 1..=3 {
        sim.groups[&node].read_barrier(deadline).await.unwrap();
    }
    sim.propose(leader, "a=1", Duration::from_secs(3)).await.unwrap();
}

/// A follower that takes entries steadily, but would need a minute for all of them, does not keep its leader from
/// shortening the log: it gets a snapshot.
#[tokio::test(start_paused = true)]
async fn a_slow_follower_does_not_hold_the_log_of_its_leader() {
    let _determinism = Determinism::enter(1);
    let (leader, slow) = (1, 3);
    let dir = tempfile::tempdir().unwrap();
    let sim = Sim::start_with(1, dir.path(), |options| {
        options.raft.election_min = Duration::from_secs(20);
        options.raft.election_max = Duration::from_secs(30);
        options.raft.append_max_entries = 1;
        options.raft.append_pipeline = 1;
        options.compaction.keep_entries = 0;
        options.compaction.purge_entries = 1;
    })
    .await;
    assert_eq!(sim.leader(&[1, 2, 3]).await, leader);
    sim.groups[&slow].read_barrier(soon()).await.unwrap();
    let handler = Slow(sim.hosts[&slow].peer_handler());
    sim.network.attach(slow, Arc::new(handler));

    let leading = &sim.groups[&leader];
    let matched = || leading.status().followers[&slow].matched;
    for _ in 0..2 {
        for _ in 0..120 {
            sim.propose(leader, "a=1", Duration::from_secs(5)).await.unwrap();
        }
        let applied = leading.read_barrier(soon()).await.unwrap();
        leading.trigger_snapshot().await.unwrap();
        until(|| leading.status().snapshot == Some(applied)).await;
        let before = matched();
        until(|| matched() > before).await;
    }
    let began = Instant::now();
    until(|| leading.status().purged == leading.status().snapshot).await;
    until(|| sim.states[&slow].content().applied.len() == 240).await;
    assert!(began.elapsed() < Duration::from_secs(20));
}

/// A node that answers each request a quarter of a second late.
struct Slow(Arc<dyn PeerHandler>);

impl PeerHandler for Slow {
    fn admit(&self, parties: Parties) -> Result<(), String> {
        self.0.admit(parties)
    }

    fn connected(&self, peer: NodeId) {
        self.0.connected(peer);
    }

    fn handle(&self, from: NodeId, request: PeerRequest) -> BoxFuture<'static, PeerResponse> {
        let answer = self.0.handle(from, request);
        Box::pin(async {
            tokio::time::sleep(Duration::from_millis(250)).await;
            answer.await
        })
    }
}

/// A network that loses, repeats and reorders messages slows the group down but loses nothing.
#[tokio::test(start_paused = true)]
async fn a_bad_network_loses_nothing() {
    let _determinism = Determinism::enter(1);
    let cases = (1..=3).map(|seed| async move {
        eprintln!("seed {seed}");
        let dir = tempfile::tempdir().unwrap();
        let sim = Sim::start(seed, dir.path()).await;
        sim.leader(&[1, 2, 3]).await;
        let bad = SimFaults { delay_max: Duration::from_millis(30), loss: 0.05, repeat: 0.1, ..SimFaults::default() };
        sim.network.set_faults(bad);
        let mut acknowledged = Vec::new();
        for number in 0..40 {
            let command = format!("k{number}={number}");
            // While there is no leader everybody refuses at once: that is waited for.
            let given_up = Instant::now() + Duration::from_secs(5);
            'tries: while Instant::now() < given_up {
                for node in 1..=3 {
                    let proposed = sim.propose(node, &command, Duration::from_secs(5));
                    if proposed.await.is_ok() {
                        acknowledged.push(command);
                        break 'tries;
                    }
                }
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        }
        sim.network.set_faults(SimFaults::default());
        let deadline = Instant::now() + Duration::from_secs(30);
        assert!(acknowledged.len() >= 20, "only {} acknowledged", acknowledged.len());
        for node in 1..=3 {
            sim.groups[&node].read_barrier(deadline).await.unwrap();
            let applied = sim.states[&node].content().applied;
            for command in &acknowledged {
                assert!(applied.contains(command), "seed {seed}: node {node} lacks {command}");
            }
        }
    });
    futures::future::join_all(cases).await;
}
