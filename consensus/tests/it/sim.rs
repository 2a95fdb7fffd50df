//! One group on a simulated network.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;
use yunbase_consensus::{
    Group, GroupId, Host, HostOptions, LogEngine, LogOptions, NodeId, Peer, ProposeError, RaftOptions, RaftRuntime,
    SimFaults, SimNetwork,
};

use crate::cluster::{CLUSTER, test_raft};
use crate::kv::Kv;

pub const GROUP: GroupId = GroupId(0);

pub struct Sim {
    pub network: SimNetwork,
    pub groups: BTreeMap<NodeId, Group>,
    pub states: BTreeMap<NodeId, Arc<Kv>>,
    pub hosts: BTreeMap<NodeId, Host>,
}

impl Sim {
    pub async fn start(seed: u64, dir: &Path) -> Self {
        // A lost append is noticed by its time-out only.
        let raft = RaftOptions { append_timeout: Duration::from_millis(200), ..test_raft() };
        Self::start_with(seed, dir, |options| options.raft = raft.clone()).await
    }

    pub async fn start_with(seed: u64, dir: &Path, tune: impl Fn(&mut HostOptions)) -> Self {
        Self::start_nodes(3, seed, dir, tune).await
    }

    pub async fn start_nodes(nodes: NodeId, seed: u64, dir: &Path, tune: impl Fn(&mut HostOptions)) -> Self {
        let network = SimNetwork::new(seed, SimFaults::default());
        let (mut groups, mut states, mut hosts) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        for node in 1..=nodes {
            let log = LogEngine::in_memory(Arc::default(), &LogOptions::default()).unwrap();
            let folder = dir.join(node.to_string());
            let mut options = HostOptions::new(node, CLUSTER, Arc::new(network.clone()), folder.join("snapshots"));
            options.runtime = RaftRuntime::Current;
            tune(&mut options);
            let host = Host::start(options, log).unwrap();
            network.attach(node, host.peer_handler());
            let state = Arc::new(Kv::open(&folder.join("state")));
            groups.insert(node, host.open_group(GROUP, state.clone()).await.unwrap());
            states.insert(node, state);
            hosts.insert(node, host);
        }
        groups[&1].bootstrap((1..=nodes).map(|node| (node, Peer::default())).collect()).await.unwrap();
        Self { network, groups, states, hosts }
    }

    /// A leader among `nodes` that its peers there agree on.
    pub async fn leader(&self, nodes: &[NodeId]) -> NodeId {
        let deadline = Instant::now() + Duration::from_secs(30);
        loop {
            for node in nodes {
                let leads = self.groups[node].watch_leader().borrow().here;
                let agreed = nodes.iter().all(|other| {
                    let leader = self.groups[other].watch_leader().borrow().leader.clone();
                    leader.is_some_and(|(leader, _)| leader == *node)
                });
                if leads && agreed {
                    return *node;
                }
            }
            assert!(Instant::now() < deadline, "no leader among {nodes:?}");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    pub async fn propose(&self, node: NodeId, command: &str, wait: Duration) -> Result<(), ProposeError> {
        let payload = Bytes::copy_from_slice(command.as_bytes());
        self.groups[&node].propose(payload, Instant::now() + wait).await.map(drop)
    }
}
