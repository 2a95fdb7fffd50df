//! Creates the identity of a new node, and opens its Raft host and its databases.

use std::sync::Arc;
use yunbase_base::cluster::lifecycle::supported_level;
use yunbase_base::retention;
use yunbase_docdb::rocks_options::RocksShared;

use anyhow::Context as _;
use yunbase_base::identity::{DataDir, Identity, random_id};
use yunbase_base::{durable_file, threads};
use yunbase_consensus::{ClusterId, GrpcNetwork, Host, HostOptions, LogEngine, RaftOptions, RaftRuntime};
use yunbase_docdb::rocks::RocksStore;
use yunbase_docdb::{Database, Options as DatabaseOptions};
use yunbase_net::peers::PeerAddresses;
use yunbase_net::tls::{Authority, NewKey, NodeCertificates};

use crate::config::Config;

/// Makes the first node of a new cluster: identity, authority and certificate, durable in an order in which a
/// crash leaves either nothing that matters or all of it.
pub(super) fn found(config: &Config, data: &DataDir) -> anyhow::Result<Identity> {
    let disk_id = data.claim_new_log()?;
    let cluster_id = random_id();
    let authority = Authority::create(&cluster_id)?;
    let key = NewKey::generate()?;
    let certificate = authority.sign(&key.request, &cluster_id, 1)?;
    let certificates = NodeCertificates { authority: authority.certificate.clone(), certificate, key: key.key };
    certificates.store(&data.tls())?;
    durable_file::write(&data.tls().join("authority"), "authority", 1, &authority)?;
    let identity = Identity { cluster_id, node_id: 1, disk_id, groups: config.groups + 1 };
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
    let network = GrpcNetwork::new(Arc::new(move |node, address: &str| match addresses.is_raft_muted() {
        true => Err("this node's address is not confirmed yet".to_owned()),
        false => addresses.endpoint(node, Some(address)),
    }));
    let cluster_id: ClusterId = identity.cluster_id.parse().context("failed to read the cluster id")?;
    let raft = RaftOptions {
        heartbeat: config.raft_heartbeat,
        election_min: config.raft_election_min,
        election_max: config.raft_election_max,
        ..RaftOptions::default()
    };
    let mut options = HostOptions::new(identity.node_id, cluster_id, Arc::new(network), data.snapshots());
    options.raft = raft;
    options.runtime = RaftRuntime::Own { threads: threads::raft() };
    let host = Host::start(options, log)?;
    if config.raft_fast_failover {
        host.enable_fast_failover();
    }
    Ok(host)
}

/// Opens the state of a group.
pub(crate) async fn open_database(data: &DataDir, group: u32, shared: &RocksShared) -> anyhow::Result<Arc<Database>> {
    let (folder, shared) = (data.state(group), shared.clone());
    let opened = tokio::task::spawn_blocking(move || {
        let store =
            RocksStore::open(&folder, shared).with_context(|| format!("failed to open {}", folder.display()))?;
        let mut options = DatabaseOptions::default();
        options.retention.age_ms_max = retention::limited_ms(options.retention.age_ms_max);
        let database = Database::open(Box::new(store), options)?;
        database.support_level(supported_level())?;
        Ok(Arc::new(database))
    });
    opened.await?
}
