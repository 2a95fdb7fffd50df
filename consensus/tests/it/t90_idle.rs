//! A host whose groups have no other member sleeps, and resumes its timers when there is work for them.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::runtime::Handle;
use tokio::time::sleep;
use yunbase_consensus::{
    Determinism, Group, Host, HostOptions, LogEngine, LogOptions, NodeId, Peer, RaftOptions, RaftRuntime, SimFaults,
    SimNetwork,
};

use crate::cluster::{CLUSTER, soon};
use crate::kv::Kv;
use crate::sim::GROUP;

const IDLE: Duration = Duration::from_secs(60);

async fn start(node: NodeId, network: &SimNetwork, dir: &Path) -> (Host, Group, LogEngine) {
    let log = LogEngine::in_memory(Arc::default(), &LogOptions::default()).unwrap();
    let folder = dir.join(node.to_string());
    let mut options = HostOptions::new(node, CLUSTER, Arc::new(network.clone()), folder.join("snapshots"));
    options.runtime = RaftRuntime::Current;
    options.compaction.interval = 100 * IDLE;
    let host = Host::start(options, log.clone()).unwrap();
    host.enable_fast_failover();
    network.attach(node, host.peer_handler());
    let group = host.open_group(GROUP, Arc::new(Kv::open(&folder.join("state")))).await.unwrap();
    (host, group, log)
}

#[tokio::test(start_paused = true)]
async fn a_sole_member_sleeps_until_it_has_a_commit_to_sync_or_a_learner() {
    let _determinism = Determinism::enter(1);
    let (dir, network) = (tempfile::tempdir().unwrap(), SimNetwork::new(1, SimFaults::default()));
    let (_host, group, log) = start(1, &network, dir.path()).await;
    group.bootstrap([(1, Peer::default())].into()).await.unwrap();
    sleep(IDLE).await;

    let wakings = || Handle::current().metrics().worker_park_count(0);
    let before = wakings();
    sleep(IDLE).await;
    // The timer of the test passes through the levels of Tokio's wheel.
    assert!(wakings() - before <= 6, "{} wakings", wakings() - before);

    group.propose(Bytes::from_static(b"a=1"), soon()).await.unwrap();
    sleep(Duration::from_millis(10)).await;
    let syncs = log.stats().syncs;
    sleep(Duration::from_millis(200)).await;
    assert_eq!(log.stats().syncs, syncs + 1);

    let _learner = start(2, &network, dir.path()).await;
    group.add_learner(2, Peer::default(), group.status().members.version, soon()).await.unwrap();
    sleep(IDLE).await;
    let silent_for = group.status().followers[&2].silent_for.unwrap();
    assert!(silent_for < 2 * RaftOptions::default().heartbeat, "{silent_for:?}");
}
