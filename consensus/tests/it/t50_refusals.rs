//! What a group refuses: too much at once, what the disk has no room for, and strangers.

use std::assert_matches;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::time::Instant;
use yunbase_consensus::{
    Admission, ClusterId, Determinism, DiskRoom, Group, GroupId, GrpcNetwork, Host, HostOptions, Lane, LogEngine,
    LogOptions, Parties, Peer, PeerError, PeerNetwork, PeerRequest, PeerResponse, ProposeError, ReadError, SimFaults,
    UnknownReason, plain_endpoints,
};

use crate::cluster::{CLUSTER, Cluster, soon, test_raft, until};
use crate::kv::Kv;
use crate::sim::Sim;

/// Beyond the limit of what may be under way a proposal is refused at once; what was taken is done.
#[tokio::test(start_paused = true)]
async fn overload_is_refused_at_once() {
    let _determinism = Determinism::enter(1);
    let dir = tempfile::tempdir().unwrap();
    let sim = Sim::start_with(1, dir.path(), |options| {
        options.proposals.in_flight_max_commands = 10;
        options.proposals.command_max_bytes = 100;
    })
    .await;
    let leading = sim.groups[&sim.leader(&[1, 2, 3]).await].clone();
    settled(&leading).await;
    let proposals = (0..30).map(|number| {
        let leading = leading.clone();
        async move { leading.propose(Bytes::from(format!("k{number}=1")), soon()).await }
    });
    let outcomes = futures::future::join_all(proposals).await;
    let taken = outcomes.iter().filter(|outcome| outcome.is_ok()).count();
    let refused = outcomes.iter().filter(|outcome| matches!(outcome, Err(ProposeError::Overloaded { .. }))).count();
    assert_eq!((taken, refused), (10, 20));
    let large = leading.propose(Bytes::from(vec![b'x'; 101]), soon()).await;
    assert_eq!(large, Err(ProposeError::TooLarge { bytes: 101, max_bytes: 100 }));
    settled(&leading).await;
}

/// A leader without room refuses commands, serves reads, and hands over when asked; with room it goes on.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_disk_is_nearly_full_refuses_commands() {
    let cluster = Cluster::start(3, 1).await;
    let group = GroupId(0);
    cluster.put(group, "a=1").await;
    let leader = cluster.leader(group).await;
    let host = &cluster.nodes[&leader].host;
    let leading = cluster.group(leader, group);
    for room in [DiskRoom::Low, DiskRoom::Full] {
        host.set_disk_room(room);
        let refused = leading.propose(Bytes::from_static(b"b=1"), soon()).await;
        assert_eq!(refused, Err(ProposeError::DiskFull));
        leading.read_barrier(soon()).await.unwrap();
    }
    host.set_disk_room(DiskRoom::Enough);
    let done = leading.propose(Bytes::from_static(b"b=1"), soon()).await;
    assert!(done.is_ok());
    host.set_disk_room(DiskRoom::Low);
    host.hand_over(&[group]).await;
    let next = cluster.leader(group).await;
    assert_ne!(next, leader);
    cluster.put(group, "c=1").await;
    // It follows, and has what the others have.
    assert_eq!(cluster.converge(group).await.len(), 3);
}

/// A follower whose disk is full stores nothing, deposes nobody, and catches up when there is room.
#[tokio::test(start_paused = true)]
async fn a_follower_whose_disk_is_full_waits_for_room() {
    let _determinism = Determinism::enter(1);
    let dir = tempfile::tempdir().unwrap();
    let sim = Sim::start(1, dir.path()).await;
    let leader = sim.leader(&[1, 2, 3]).await;
    let follower = 1 + leader % 3;
    let (leading, following) = (&sim.groups[&leader], &sim.groups[&follower]);
    following.read_barrier(soon()).await.unwrap();
    let term = leading.status().leadership.term;
    sim.hosts[&follower].set_disk_room(DiskRoom::Full);
    let before = following.status().last_log;
    for _ in 0..20 {
        leading.propose(Bytes::from("a=1"), soon()).await.unwrap();
    }
    tokio::time::sleep(5 * test_raft().election_max).await;
    assert_eq!(following.status().last_log, before);
    assert_eq!(leading.status().leadership.term, term);
    sim.hosts[&follower].set_disk_room(DiskRoom::Enough);
    until(|| sim.states[&follower].content().applied.len() == 20).await;
    assert_eq!(leading.status().leadership.term, term);
}

/// A read that a follower could only serve with entries that it refuses fails at once, so that the leader can be asked.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_whose_disk_is_full_holds_no_read() {
    let cluster = Cluster::start(3, 1).await;
    let group = GroupId(0);
    cluster.put(group, "a=1").await;
    cluster.converge(group).await;
    let follower = 1 + cluster.leader(group).await % 3;
    let following = cluster.group(follower, group);
    cluster.nodes[&follower].host.set_disk_room(DiskRoom::Full);
    // It lacks nothing yet.
    following.read_barrier(soon()).await.unwrap();
    cluster.put(group, "b=1").await;
    let deadline = soon();
    let refused = following.read_barrier(deadline).await.unwrap_err();
    assert!(refused.to_string().contains("disk"), "{refused}");
    assert!(Instant::now() < deadline);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_waits_for_entries_that_a_follower_stores_in_its_reserve() {
    let cluster = Cluster::start(3, 1).await;
    let group = GroupId(0);
    cluster.put(group, "a=1").await;
    cluster.converge(group).await;
    let leader = cluster.leader(group).await;
    let follower = 1 + leader % 3;
    let (leading, following) = (cluster.group(leader, group), cluster.group(follower, group));
    let set_admission = |node, admission| cluster.nodes[&node].host.set_admission(admission);
    let write = |text| leading.propose_up_to(Admission::Owner, Bytes::from_static(text), soon());
    set_admission(leader, Admission::Owner);
    set_admission(follower, Admission::Owner);
    write(b"b=1").await.unwrap();
    cluster.converge(group).await;

    *cluster.state(follower, group).apply_delay.lock().unwrap() = Duration::from_millis(300);
    write(b"c=1").await.unwrap();
    let written = leading.read_barrier(soon()).await.unwrap();
    assert!(following.read_barrier(soon()).await.unwrap() >= written);

    // With room on a majority, the leader sends ordinary entries, which the follower refuses.
    set_admission(leader, Admission::All);
    cluster.put(group, "d=1").await;
    let refused = following.read_barrier(soon()).await.unwrap_err();
    assert!(refused.to_string().contains("disk"), "{refused}");
}

/// Waits until nothing is under way: a proposal's place is given back a moment after its answer.
async fn settled(group: &Group) {
    let given_up = soon();
    loop {
        let metrics = group.metrics();
        if (metrics.in_flight_commands, metrics.in_flight_bytes) == (0, 0) {
            return;
        }
        assert!(Instant::now() < given_up, "still under way: {metrics:?}");
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// A proposal that is not answered in time may have happened, and says so.
#[tokio::test(start_paused = true)]
async fn a_passed_deadline_leaves_the_outcome_unknown() {
    let _determinism = Determinism::enter(1);
    let dir = tempfile::tempdir().unwrap();
    let sim = Sim::start(1, dir.path()).await;
    let leader = sim.leader(&[1, 2, 3]).await;
    let one_way = Duration::from_millis(30);
    sim.network.set_faults(SimFaults { delay_min: one_way, delay_max: one_way, ..SimFaults::default() });
    let outcome = sim.propose(leader, "b=1", one_way).await;
    assert_eq!(outcome, Err(ProposeError::Unknown { reason: UnknownReason::Deadline }));
    until(|| sim.states.values().all(|state| state.content().applied == ["b=1"])).await;
}

/// The network of a stranger, and how each of its requests ended.
struct Overheard {
    network: GrpcNetwork,
    endings: Arc<Mutex<Vec<Result<(), PeerError>>>>,
}

impl PeerNetwork for Overheard {
    fn call(
        &self,
        parties: Parties,
        address: &str,
        lane: Lane,
        request: PeerRequest,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<PeerResponse, PeerError>> {
        let answer = self.network.call(parties, address, lane, request, timeout);
        let endings = self.endings.clone();
        Box::pin(async move {
            let answer = answer.await;
            let ending = answer.as_ref().map(|_| ()).map_err(Clone::clone);
            endings.lock().unwrap().push(ending);
            answer
        })
    }

    fn run_on(&self, runtime: Handle) {
        self.network.run_on(runtime);
    }
}

/// A node of another cluster, or one that is mistaken for another, gets no word with ours: not one of its requests
/// is answered, it is told why, and our group neither follows it nor holds anything of its.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn strangers_are_refused() {
    let cluster = Cluster::start(3, 1).await;
    let group = GroupId(0);
    cluster.put(group, "a=1").await;
    let dir = tempfile::tempdir().unwrap();
    // One claims another cluster, one addresses node 1 by the name of node 9.
    let other_cluster = ClusterId([8; 16]);
    for (name, cluster_id, first, reason) in
        [("cluster", other_cluster, 1, "belongs to cluster"), ("node", CLUSTER, 9, "this is node 1, not 9")]
    {
        let log = LogEngine::open(&dir.path().join(name), LogOptions::default()).unwrap();
        crate::exit::skip_global_destructors();
        let endings = Arc::new(Mutex::new(Vec::new()));
        let network =
            Arc::new(Overheard { network: GrpcNetwork::new(plain_endpoints()), endings: Arc::clone(&endings) });
        let options = HostOptions::new(7, cluster_id, network, dir.path().join(format!("{name}-snapshots")));
        let host = Host::start(options, log).unwrap();
        let state = Arc::new(Kv::open(&dir.path().join(format!("{name}-state"))));
        let stranger = host.open_group(group, state.clone()).await.unwrap();
        let members = [(7, Peer { address: "127.0.0.1:1".to_owned() }), (first, cluster.peer(1))];
        stranger.bootstrap(members.into()).await.unwrap();
        let told = |ending: &Result<(), PeerError>| matches!(ending, Err(error) if error.to_string().contains(reason));
        until(|| endings.lock().unwrap().iter().any(told)).await;
        let read = stranger.read_barrier(Instant::now() + Duration::from_millis(2500)).await;
        assert_matches!(read, Err(ReadError::Unavailable { .. }), "{name}: {read:?}");
        assert!(!stranger.watch_leader().borrow().here);
        assert_eq!(state.content().applied, [""; 0], "{name} learned of ours");

        let endings = std::mem::take(&mut *endings.lock().unwrap());
        assert!(endings.iter().all(Result::is_err), "{name} got a word: {endings:?}");
    }
    cluster.put(group, "a=2").await;
    assert_eq!(cluster.converge(group).await, ["a=1", "a=2"]);
    for node in cluster.nodes.keys() {
        let members = cluster.group(*node, group).status().members;
        assert_eq!(members.voters, [1, 2, 3].into(), "node {node}");
    }
}
