//! Nodes return to disk snapshots of different ages. No replica ever shows a mix of two histories.

use std::assert_matches;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use tokio::time::{Instant, sleep, sleep_until};
use yunbase_consensus::{
    Determinism, DiscardedReplica, DiskRoom, Group, Host, HostOptions, LogEngine, LogOptions, MemoryDisk, NodeId, Peer,
    ProposeError, RaftOptions, RaftRuntime, SimFaults, SimNetwork, StateMachine as _, discarded_replicas,
};

use crate::cluster::{CLUSTER, soon, test_raft};
use crate::kv::Kv;
use crate::sim::GROUP;

const ALL: [NodeId; 3] = [1, 2, 3];
const POLL: Duration = Duration::from_millis(10);
/// Time for many elections.
const LONG: Duration = Duration::from_secs(10);

struct Node {
    host: Host,
    group: Group,
    state: Arc<Kv>,
}

struct DiskSnapshot {
    node: NodeId,
    log: MemoryDisk,
    files: tempfile::TempDir,
}

/// Three nodes with one group, whose disks outlast them.
struct World {
    network: SimNetwork,
    disks: BTreeMap<NodeId, Arc<MemoryDisk>>,
    nodes: BTreeMap<NodeId, Node>,
    checks_history: bool,
    dir: tempfile::TempDir,
    _determinism: Determinism,
}

fn copy_folder(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for item in fs::read_dir(from).unwrap().map(Result::unwrap) {
        if item.file_type().unwrap().is_dir() {
            copy_folder(&item.path(), &to.join(item.file_name()));
        } else {
            fs::copy(item.path(), to.join(item.file_name())).unwrap();
        }
    }
}

async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = soon();
    while !holds() {
        assert!(Instant::now() < deadline, "timed out waiting until {what}");
        sleep(POLL).await;
    }
}

impl World {
    /// All nodes run, and have `stock=50`.
    async fn new(seed: u64, checks_history: bool) -> Self {
        let mut world = Self {
            _determinism: Determinism::enter(seed),
            network: SimNetwork::new(seed, SimFaults::default()),
            disks: ALL.map(|node| (node, Arc::default())).into(),
            nodes: BTreeMap::new(),
            checks_history,
            dir: tempfile::tempdir().unwrap(),
        };
        world.start(&ALL).await;
        world.nodes[&1].group.bootstrap(ALL.map(|node| (node, Peer::default())).into()).await.unwrap();
        world.write(&ALL, "stock=50").await;
        world
    }

    fn folder(&self, node: NodeId) -> PathBuf {
        self.dir.path().join(node.to_string())
    }

    async fn start(&mut self, nodes: &[NodeId]) {
        for &node in nodes {
            let process = self.process(node, self.disks[&node].clone(), &self.folder(node)).await;
            self.nodes.insert(node, process);
        }
    }

    /// Starts a process, which from now on gets what is sent to `node`.
    async fn process(&self, node: NodeId, disk: Arc<MemoryDisk>, folder: &Path) -> Node {
        let log = LogEngine::in_memory(disk, &LogOptions::default()).unwrap();
        let mut options = HostOptions::new(node, CLUSTER, Arc::new(self.network.clone()), folder.join("snapshots"));
        options.runtime = RaftRuntime::Current;
        options.raft = RaftOptions { append_timeout: Duration::from_millis(200), ..test_raft() };
        let host = Host::start(options, log).unwrap();
        if self.checks_history {
            host.enable_history_check();
        }
        let state = Arc::new(Kv::open(&folder.join("state")));
        let group = host.open_group(GROUP, state.clone()).await.unwrap();
        self.network.attach(node, host.peer_handler());
        Node { host, group, state }
    }

    async fn stop(&mut self, nodes: &[NodeId]) {
        for node in nodes {
            self.network.detach(*node);
            self.nodes.remove(node).unwrap().host.abandon().await;
        }
    }

    /// Of a running node. Its log may not say yet that the last entry is committed.
    fn snapshot(&self, node: NodeId) -> DiskSnapshot {
        let files = tempfile::tempdir().unwrap();
        copy_folder(&self.folder(node), files.path());
        DiskSnapshot { node, log: self.disks[&node].copy(), files }
    }

    /// Stops the nodes, and returns their disks to the snapshots.
    async fn restore(&mut self, snapshots: &[DiskSnapshot]) {
        for DiskSnapshot { node, log, files } in snapshots {
            self.stop(&[*node]).await;
            self.disks[node].restore(log);
            fs::remove_dir_all(self.folder(*node)).unwrap();
            copy_folder(files.path(), &self.folder(*node));
        }
    }

    async fn leader(&self, nodes: &[NodeId]) -> NodeId {
        let agreed = || {
            let known = |node: &NodeId| self.nodes[node].group.status().leadership.leader.map(|(leader, _)| leader);
            let leader = known(&nodes[0]).filter(|leader| nodes.contains(leader))?;
            let leads = self.nodes[&leader].group.status().leadership.here;
            (leads && nodes.iter().all(|node| known(node) == Some(leader))).then_some(leader)
        };
        until("there is a leader", || agreed().is_some()).await;
        agreed().unwrap()
    }

    /// Returns when all of `nodes` have applied the command.
    async fn write(&self, nodes: &[NodeId], command: &str) {
        let leader = &self.nodes[&self.leader(nodes).await].group;
        leader.read_barrier(soon()).await.unwrap();
        leader.propose(Bytes::copy_from_slice(command.as_bytes()), soon()).await.unwrap();
        for node in nodes {
            self.nodes[node].group.read_barrier(soon()).await.unwrap();
        }
    }

    async fn sell(&self, nodes: &[NodeId], what: &str, count: u32) {
        for sold in 1..=count {
            self.write(nodes, &format!("{what}={sold}")).await;
        }
    }

    async fn lead(&self, nodes: &[NodeId], next: NodeId) {
        let leader = self.leader(nodes).await;
        self.nodes[&leader].group.transfer_leader(next, soon()).await.unwrap();
    }

    async fn purge(&self, nodes: &[NodeId]) {
        for node in nodes {
            let group = &self.nodes[node].group;
            let applied = group.status().applied;
            group.trigger_snapshot().await.unwrap();
            until("there is a snapshot", || group.status().snapshot >= applied).await;
            group.purge_log(applied.unwrap()).await.unwrap();
            until("the log is purged", || group.status().purged >= applied).await;
        }
    }

    /// Sells teas on all nodes and cups on nodes 1 and 2, which have returned to before the teas. Node 3 has the teas,
    /// and is stopped. It has seen `elections` more.
    async fn diverge(&mut self, teas: u32, elections: usize, cups: u32) {
        let (one, two) = (self.snapshot(1), self.snapshot(2));
        for next in [3, 1, 2].into_iter().cycle().take(elections) {
            self.lead(&ALL, next).await;
            self.write(&ALL, "election=held").await;
        }
        self.sell(&ALL, "teas", teas).await;
        let three = self.snapshot(3);
        self.restore(&[one, two, three]).await;
        self.start(&[1, 2]).await;
        self.sell(&[1, 2], "cups", cups).await;
    }

    /// Reads from `node` until it answers. Its first answer must be the state of `model`.
    async fn first_read_equals(&self, node: NodeId, model: NodeId) {
        let deadline = soon();
        while self.nodes[&node].group.read_barrier(deadline).await.is_err() {
            assert!(Instant::now() < deadline, "node {node} serves no read");
            sleep(POLL).await;
        }
        self.nodes[&model].group.read_barrier(soon()).await.unwrap();
        assert_eq!(self.nodes[&node].state.content().applied, self.nodes[&model].state.content().applied);
    }

    /// The last command in each copy that `node` has kept.
    fn kept(&self, node: NodeId) -> Vec<String> {
        let last_command = |folder: &PathBuf| {
            let copy = DiscardedReplica::read(folder).unwrap();
            let state = Kv::open(&copy.checkpoint);
            state.apply(&copy.commands, b"").unwrap();
            state.content().applied.pop().unwrap()
        };
        discarded_replicas(&self.folder(node).join("discarded")).unwrap().iter().map(last_command).collect()
    }

    /// Node 3 has the history of the others, and a copy of its own. It votes and leads again, and survives a restart.
    async fn assert_rebuilt(&mut self, teas: u32) {
        self.first_read_equals(3, 1).await;
        assert_eq!(self.nodes[&3].state.get("teas"), None);
        assert_eq!(ALL.map(|node| self.kept(node)), [vec![], vec![], vec![format!("teas={teas}")]]);
        self.write(&ALL, "pots=1").await;
        self.lead(&ALL, 3).await;
        self.stop(&[1]).await;
        self.write(&[2, 3], "pots=2").await;
        self.stop(&[3]).await;
        self.start(&[1, 3]).await;
        self.write(&ALL, "pots=3").await;
        self.first_read_equals(3, 1).await;
        assert_eq!(self.kept(3).len(), 1);
    }
}

/// Node 3 is behind the leader, level with it, and ahead of it; in an earlier term, the same, and a later one.
#[tokio::test(start_paused = true)]
async fn a_stray_follower_serves_no_read_until_it_is_rebuilt() {
    for (seed, (teas, cups)) in (1..).zip([(3, 10), (3, 2), (3, 3), (15, 1)]) {
        for elections in [0, 2, 6] {
            let mut world = World::new(seed, true).await;
            world.diverge(teas, elections, cups).await;
            world.start(&[3]).await;
            world.assert_rebuilt(teas).await;
            assert_eq!(world.nodes[&3].state.get("cups"), Some(cups.to_string()));
        }
    }
}

/// By its log id, node 3 is the better candidate.
#[tokio::test(start_paused = true)]
async fn a_stray_node_wins_no_election() {
    let mut world = World::new(1, true).await;
    world.diverge(15, 6, 2).await;
    world.stop(&[2]).await;
    world.start(&[3]).await;
    let end = Instant::now() + LONG;
    while Instant::now() < end {
        assert!(!world.nodes[&3].group.status().leadership.here);
        sleep(POLL).await;
    }
    assert!(world.nodes[&3].group.read_barrier(Instant::now() + LONG).await.is_err());
    assert!(world.kept(1).is_empty() && world.kept(3).is_empty(), "one against one decides nothing");
    assert_eq!(world.nodes[&1].group.other_histories(), [3]);
    world.start(&[2]).await;
    world.assert_rebuilt(15).await;
    sleep(2 * LONG).await;
    assert!(world.nodes.values().all(|node| node.group.other_histories().is_empty()));
}

#[tokio::test(start_paused = true)]
async fn a_replica_is_confirmed_only_in_the_history_of_the_majority() {
    let mut world = World::new(1, true).await;
    world.diverge(3, 0, 10).await;
    world.network.partition(&BTreeSet::from([3]));
    world.start(&[3]).await;
    sleep(LONG).await;
    assert_eq!(ALL.map(|node| world.nodes[&node].group.is_confirmed()), [true, true, false]);
    world.network.heal();
    until("node 3 is confirmed", || world.nodes[&3].group.is_confirmed()).await;
    assert_eq!(world.nodes[&3].state.get("teas"), None);
    world.stop(&[1, 2]).await;
    sleep(LONG).await;
    assert!(world.nodes[&3].group.is_confirmed(), "it stays confirmed without a leader");
}

/// No later entry takes the commit position of the only tea to the disk, whether node 3 leads or follows.
#[tokio::test(start_paused = true)]
async fn the_last_acknowledged_write_is_kept() {
    for leader in [1, 3] {
        let mut world = World::new(1, true).await;
        world.lead(&ALL, leader).await;
        world.write(&ALL, "election=held").await;
        let (one, two) = (world.snapshot(1), world.snapshot(2));
        world.sell(&ALL, "teas", 1).await;
        sleep(Duration::from_millis(250)).await;
        let three = world.snapshot(3);
        world.restore(&[one, two, three]).await;
        world.start(&[1, 2]).await;
        world.sell(&[1, 2], "cups", 1).await;
        world.start(&[3]).await;
        world.assert_rebuilt(1).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_write_that_was_never_committed_leaves_no_copy() {
    let mut world = World::new(1, true).await;
    world.lead(&ALL, 3).await;
    world.write(&ALL, "election=held").await;
    world.network.partition(&BTreeSet::from([3]));
    let proposed = world.nodes[&3].group.propose(Bytes::from_static(b"teas=1"), Instant::now() + LONG).await;
    assert_matches!(proposed, Err(ProposeError::Unknown { .. }));
    world.stop(&[3]).await;
    world.sell(&[1, 2], "cups", 1).await;
    world.network.heal();
    world.start(&[3]).await;
    world.first_read_equals(3, 1).await;
    assert!(world.kept(3).is_empty());
}

/// This network knows no incarnations, like members that each have met only one of the processes. The address of node 1 leads
/// to each in turn, and every process is asked to write.
#[tokio::test(start_paused = true)]
async fn two_processes_that_run_as_one_node_mix_no_histories() {
    for seed in 1..=8 {
        let mut world = World::new(seed, true).await;
        world.lead(&ALL, 1).await;
        world.write(&ALL, "election=held").await;
        let DiskSnapshot { log, files, .. } = world.snapshot(1);
        world.stop(&[1]).await;
        world.start(&[1]).await;
        let copy = world.process(1, Arc::new(log), files.path()).await;
        let processes: Vec<&Node> = world.nodes.values().chain([&copy]).collect();
        let mut before = BTreeMap::new();
        for step in 0..120 {
            let reached = [&world.nodes[&1], &copy][step / 20 % 2];
            world.network.attach(1, reached.host.peer_handler());
            world.network.heal();
            if step < 80 {
                world.network.partition(&BTreeSet::from([2 + (step as NodeId / 20) % 2]));
            }
            let deadline = Instant::now() + Duration::from_millis(100);
            let writes = processes.iter().enumerate();
            join_all(writes.map(|(k, node)| node.group.propose(format!("sold={step}-{k}").into(), deadline))).await;
            sleep_until(deadline).await;
            for node in &processes {
                for pair in node.state.content().applied.windows(2) {
                    let first = before.entry(pair[1].clone()).or_insert_with(|| pair[0].clone());
                    assert_eq!(*first, pair[0], "{} follows two commands with seed {seed}", pair[1]);
                }
            }
        }
        assert!(before.keys().any(|command| command.starts_with("sold")));
    }
}

/// Node 3 keeps running and leading, in a later term than the others reach.
#[tokio::test(start_paused = true)]
async fn a_leader_that_a_majority_contradicts_is_rebuilt() {
    let mut world = World::new(1, true).await;
    let snapshots = [world.snapshot(1), world.snapshot(2)];
    for next in [2, 1, 2, 1, 3] {
        world.lead(&ALL, next).await;
        world.write(&ALL, "election=held").await;
    }
    world.sell(&ALL, "teas", 3).await;
    world.network.partition(&BTreeSet::from([3]));
    world.restore(&snapshots).await;
    world.start(&[1, 2]).await;
    world.sell(&[1, 2], "cups", 10).await;
    assert!(world.nodes[&3].group.status().leadership.here);
    world.network.heal();
    world.assert_rebuilt(3).await;
}

/// Either history may win, but only one.
#[tokio::test(start_paused = true)]
async fn nodes_that_start_together_agree() {
    for seed in 1..=7 {
        let mut world = World::new(seed, true).await;
        let (one, two) = (world.snapshot(1), world.snapshot(2));
        world.sell(&ALL, "teas", 3).await;
        let three = world.snapshot(3);
        world.restore(&[one, two, three]).await;
        world.start(&ALL).await;
        sleep(LONG).await;
        world.sell(&ALL, "cups", 10).await;
        world.first_read_equals(3, 1).await;
        let has_teas = world.nodes[&1].state.get("teas").is_some();
        assert_eq!(world.kept(3).is_empty(), has_teas, "the teas are served or kept");
    }
}

#[tokio::test(start_paused = true)]
async fn a_stray_node_is_copied_although_the_log_is_purged() {
    let mut world = World::new(1, true).await;
    world.diverge(3, 0, 10).await;
    world.purge(&[1, 2]).await;
    world.stop(&[1, 2]).await;
    world.start(&[1, 2]).await;
    world.write(&[1, 2], "cups=11").await;
    world.start(&[3]).await;
    world.assert_rebuilt(3).await;
}

/// A full disk holds the rebuild up after the verdict.
#[tokio::test(start_paused = true)]
async fn a_stray_replica_stays_out_of_service_across_a_restart() {
    let mut world = World::new(1, true).await;
    world.diverge(3, 0, 10).await;
    world.start(&[3]).await;
    world.nodes[&3].host.set_disk_room(DiskRoom::Low);
    until("node 3 has kept a copy", || !world.kept(3).is_empty()).await;
    world.stop(&[3]).await;
    world.start(&[3]).await;
    assert!(world.nodes[&3].group.is_stray() && world.nodes[&3].group.is_quarantined());
    world.assert_rebuilt(3).await;
}

/// The leader stays, and so sees the log of a follower go back.
#[tokio::test(start_paused = true)]
async fn one_node_on_an_older_snapshot_catches_up() {
    let mut world = World::new(1, true).await;
    world.lead(&ALL, 1).await;
    world.write(&ALL, "election=held").await;
    let (three, leadership) = (world.snapshot(3), world.nodes[&1].group.status().leadership);
    world.sell(&ALL, "teas", 3).await;
    world.restore(&[three]).await;
    world.start(&[3]).await;
    world.first_read_equals(3, 1).await;
    assert_eq!(world.nodes[&1].group.status().leadership, leadership);
    assert!(world.kept(3).is_empty());
}

/// The nodes return one after another. The first hears how much the old leader has committed, but gets none of it.
#[tokio::test(start_paused = true)]
async fn a_commit_of_a_lost_history_is_not_applied_to_the_new_one() {
    let mut world = World::new(1, true).await;
    let (one, two) = (world.snapshot(1), world.snapshot(2));
    world.lead(&ALL, 3).await;
    world.sell(&ALL, "teas", 10).await;
    world.restore(&[one]).await;
    world.start(&[1]).await;
    world.nodes[&1].host.set_disk_room(DiskRoom::Full);
    until("node 1 has heard from the old leader", || {
        world.nodes[&1].group.status().leadership.leader.is_some_and(|(leader, _)| leader == 3)
    })
    .await;
    world.stop(&[3]).await;
    world.restore(&[two]).await;
    sleep(LONG).await;
    world.nodes[&1].host.set_disk_room(DiskRoom::Enough);
    world.start(&[2]).await;
    world.write(&[1, 2], "cups=1").await;
    world.first_read_equals(1, 2).await;
}

/// The leader vouches for an old position after elections, a purge and a restart, and so does a node that got its
/// state as a snapshot.
#[tokio::test(start_paused = true)]
async fn a_node_that_is_only_far_behind_is_not_taken_for_stray() {
    let mut world = World::new(1, true).await;
    world.sell(&ALL, "teas", 3).await;
    let two = world.snapshot(2);
    world.stop(&[3]).await;
    for next in [1, 2, 1, 2, 1] {
        world.lead(&[1, 2], next).await;
        world.write(&[1, 2], "election=held").await;
    }
    world.purge(&[1, 2]).await;
    world.stop(&[1, 2]).await;
    world.start(&ALL).await;
    world.first_read_equals(3, 1).await;
    world.write(&ALL, "cups=1").await;
    world.lead(&ALL, 3).await;
    world.write(&ALL, "cups=2").await;
    world.restore(&[two]).await;
    world.start(&[2]).await;
    world.first_read_equals(2, 3).await;
    assert!(ALL.iter().all(|node| world.kept(*node).is_empty()));
}

/// The leader's vote requests and appends do not go back that far.
#[tokio::test(start_paused = true)]
async fn a_node_that_has_missed_hundreds_of_elections_catches_up() {
    let mut world = World::new(1, true).await;
    world.stop(&[3]).await;
    for next in [1, 2].into_iter().cycle().take(300) {
        world.lead(&[1, 2], next).await;
        world.write(&[1, 2], "election=held").await;
    }
    world.purge(&[1, 2]).await;
    world.stop(&[1, 2]).await;
    world.start(&ALL).await;
    world.first_read_equals(3, 1).await;
    assert!(world.kept(3).is_empty());
}

/// The version of the progress record shows whether any entry had a stamp, and so whether messages have new fields.
#[tokio::test(start_paused = true)]
async fn nothing_changes_until_the_check_is_enabled_and_then_it_stays() {
    let mut world = World::new(1, false).await;
    let versions = |world: &World| ALL.map(|node| world.nodes[&node].state.progress().unwrap().unwrap()[1]);
    assert_eq!(versions(&world), [1; 3]);
    assert!(!world.folder(1).join("snapshots/0/runs").exists());
    world.nodes[&world.leader(&ALL).await].host.enable_history_check();
    world.write(&ALL, "level=6").await;
    assert_eq!(versions(&world), [2; 3]);
    world.diverge(3, 0, 10).await;
    world.start(&[3]).await;
    world.assert_rebuilt(3).await;
}
