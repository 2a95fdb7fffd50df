//! Creates the identity of a new node, and opens a node's groups.

use std::collections::BTreeMap;
use std::sync::Arc;
use yunbase_base::cluster::lifecycle::supported_level;
use yunbase_docdb::rocks_options::RocksShared;

use anyhow::Context as _;
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::refresh;
use yunbase_base::identity::{DataDir, Identity, random_id};
use yunbase_base::spill::SpillFolder;
use yunbase_base::{durable_file, threads};
use yunbase_consensus::{
    ClusterId, GroupId, GrpcNetwork, Host, HostOptions, LogEngine, Peer, RaftOptions, RaftRuntime,
};
use yunbase_docdb::rocks::RocksStore;
use yunbase_docdb::{Database, Options as DatabaseOptions};
use yunbase_net::peers::PeerAddresses;
use yunbase_net::tls::{Authority, NewKey, NodeCertificates};
use yunbase_router::Router;
use yunbase_router::group_runtime::GroupRuntime;
use yunbase_router::state_bridge::DatabaseState;

use super::opened::Opened;
use super::replication::Replication;
use crate::config::Config;

/// Makes the first node of a new cluster: identity, authority and certificate, durable in an order in which a
/// crash leaves either nothing that matters or all of it.
pub(super) fn found(config: &Config, data: &DataDir) -> anyhow::Result<Identity> {
    let disk_id = data.claim_new_log()?;
    let cluster_id = random_id();
    let authority = Authority::create(&cluster_id)?;
    let key = NewKey::generate()?;
    let certificate = authority.sign(&key.request, &cluster_id, 1)?;
    let certificates = NodeCertificates {
        authority: authority.certificate.clone(),
        certificate,
        key: key.key,
    };
    certificates.store(&data.tls())?;
    durable_file::write(&data.tls().join("authority"), "authority", 1, &authority)?;
    let identity = Identity {
        cluster_id,
        node_id: 1,
        disk_id,
        groups: config.groups + 1,
    };
    data.set_identity(&identity)?;
    Ok(identity)
}

pub(super) fn start_host(
    config: &Config,
    data: &DataDir,
    identity: &Identity,
    addresses: &PeerAddresses,
    log: LogEngine,
) -> anyhow::Result<Host> {
    let addresses = addresses.clone();
    let network = GrpcNetwork::new(Arc::new(move |node, address: &str| {
        addresses.endpoint(node, Some(address))
    }));
    let cluster_id: ClusterId = identity
        .cluster_id
        .parse()
        .context("failed to read the cluster id")?;
    let raft = RaftOptions {
        heartbeat: config.raft_heartbeat,
        election_min: config.raft_election_min,
        election_max: config.raft_election_max,
        ..RaftOptions::default()
    };
    let mut options = HostOptions::new(
        identity.node_id,
        cluster_id,
        Arc::new(network),
        data.snapshots(),
    );
    options.raft = raft;
    options.runtime = RaftRuntime::Own {
        threads: threads::raft(),
    };
    Ok(Host::start(options, log)?)
}

/// Opens the state of a group.
pub(crate) async fn open_database(
    data: &DataDir,
    group: u32,
    shared: &RocksShared,
) -> anyhow::Result<Arc<Database>> {
    let (folder, shared) = (data.state(group), shared.clone());
    let opened = tokio::task::spawn_blocking(move || {
        let store = RocksStore::open(&folder, shared)
            .with_context(|| format!("failed to open {}", folder.display()))?;
        let database = Database::open(Box::new(store), DatabaseOptions::default())?;
        database.support_level(supported_level())?;
        Ok(Arc::new(database))
    });
    opened.await?
}

/// Opens all groups, group 0 first, since the map of everything else comes from it.
pub(super) async fn open_groups(node: &Replication, opened: &mut Opened) -> anyhow::Result<()> {
    let Replication {
        data,
        identity,
        host,
        router,
        map,
        scan_threads,
        stopping,
        ..
    } = node;
    let Opened { shared, tasks, .. } = opened;
    let spill = SpillFolder::open(data.spill())
        .with_context(|| format!("failed to create folder {}", data.spill().display()))?;
    for id in 0..identity.groups {
        let database = open_database(data, id, shared).await?;
        let state = Arc::new(DatabaseState::new(database.clone()));
        let applied = state.watch_applied();
        let group = host
            .open_group(GroupId(id), state)
            .await
            .with_context(|| format!("failed to open group {id}"))?;
        let runtime = GroupRuntime::new(
            group,
            database.clone(),
            applied.clone(),
            scan_threads.clone(),
            spill.clone(),
            router.recorder().clone(),
            now_ms,
        );
        runtime.set_user_documents_examined_max(node.config.user_documents_examined_max);
        router.add_group(runtime);
        if id == 0 {
            tasks.push(tokio::spawn(refresh::run(
                database,
                map.clone(),
                applied,
                stopping.clone(),
            )));
        }
    }
    Ok(())
}

/// Makes this node the first member of each group of a new cluster, once in the cluster's life.
pub(super) async fn found_groups(
    config: &Config,
    data: &DataDir,
    identity: &Identity,
    router: &Arc<Router>,
) -> anyhow::Result<()> {
    let marker = data.path().join("founded");
    if !config.bootstrap
        || identity.node_id != 1
        || durable_file::read::<bool>(&marker, "marker", 1)?.is_some()
    {
        return Ok(());
    }
    for group in router.groups() {
        if group.status().members.voters.is_empty() {
            let members = BTreeMap::from([(
                identity.node_id,
                Peer {
                    address: config.peer_advertise.clone(),
                },
            )]);
            group
                .group()
                .bootstrap(members)
                .await
                .with_context(|| format!("failed to bootstrap group {}", group.id()))?;
        }
    }
    Ok(durable_file::write(&marker, "marker", 1, &true)?)
}
