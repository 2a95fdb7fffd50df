//! The long-running tasks of a node: the peer port, and all background work.

use std::sync::Arc;
use yunbase_api::backups::Scheduler;
use yunbase_api::cluster::balancer::Balancer;
use yunbase_api::cluster::divergence::Checker;
use yunbase_api::cluster::moves::Mover;
use yunbase_api::deletions::purge::Purger;

use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use yunbase_api::cluster::node_report::Issue;
use yunbase_api::cluster::standing::{self};
use yunbase_api::cluster::{encryption, join, monitor, reconcile, removal};
use yunbase_api::insight::watch as sampler;
use yunbase_api::peer_port::PeerPort;
use yunbase_auth::audit::{self};
use yunbase_auth::operators::{self};
use yunbase_auth::sweep;
use yunbase_base::clock::now_ms;
use yunbase_files::blobs::server::ChunkService;
use yunbase_insight::PeerInsight;
use yunbase_net::lanes;
use yunbase_router::disk_space::{self, Reserve};
use yunbase_router::forward::ForwardServer;
use yunbase_router::maintenance;

use super::chunks::{self, ChunkDisks};
use super::opened::Opened;
use super::registration::{Registration, register};
use super::replication::Replication;
use super::services::Services;

/// Serves the peer port. Raft's lane runs on Raft's own threads.
pub(super) fn serve_peers(
    node: &Replication,
    services: &Services,
    listener: TcpListener,
    opened: &mut Opened,
) -> anyhow::Result<()> {
    let port = PeerPort::new(
        &node.certificates,
        node.map.clone(),
        opened.stop_peers.subscribe(),
    )?;
    let lanes = lanes::split(listener);
    let membership = join::MembershipService::new(
        services.store.clone(),
        node.map.clone(),
        services.peers.clone(),
        services.audit.clone(),
        now_ms,
    );
    let forward = ForwardServer::new(Arc::new(node.handle()));
    let prompt = port.serve_prompt(lanes.prompt, node.host.peer_service(), forward, membership);
    let files = &services.files;
    let bulk = port.serve_bulk(
        lanes.bulk,
        ChunkService::new(files.blobs().clone(), files.collector().clone()),
        services.functions.peer_service(),
        PeerInsight(node.router.recorder().clone()),
    );
    let raft = node.host.runtime();
    opened.tasks.extend([
        raft.spawn(lanes.accept),
        tokio::spawn(bulk),
        raft.spawn(prompt),
    ]);
    Ok(())
}

/// Starts the background work. A task that finds that the node cannot continue sends the reason to `failed`.
pub(super) fn start(
    node: &Replication,
    services: &Services,
    (disks, issues): (ChunkDisks, Vec<Issue>),
    failed: watch::Sender<Option<String>>,
) -> Vec<JoinHandle<()>> {
    let Replication {
        config,
        map,
        router,
        ..
    } = node;
    let Services { peers, store, .. } = services;
    let stop = || node.stopping.clone();
    let reserve = Reserve(config.disk_reserve_bytes);
    let views = sampler::Views {
        router: router.clone(),
        map: map.clone(),
        host: node.host.clone(),
        chunks: services.chunk_status.clone(),
        realtime: services.realtime.counters(),
    };
    let scheduler = Scheduler {
        cluster: services.backups.clone(),
        lead: router.clone(),
        ages: services.backup_ages.clone(),
    };
    let purger = Purger {
        store: store.clone(),
        documents: services.documents.clone(),
        map: map.clone(),
        lead: router.clone(),
    };
    let checker = Checker {
        peers: peers.clone(),
        host: node.host.clone(),
        audit: services.audit.clone(),
        interval_s: config.security.replica_check_interval_s,
    };
    let mover = Mover {
        router: router.clone(),
        map: map.clone(),
        store: store.clone(),
    };
    let balancer = Balancer {
        peers: peers.clone(),
        map: map.clone(),
        store: store.clone(),
    };
    let jobs = [
        mover.run(stop()),
        balancer.run(stop()),
        checker.run(stop()),
        scheduler.run(stop()),
        purger.run(stop()),
        disk_space::run(
            config.data_dir.clone(),
            reserve,
            node.host.clone(),
            router.recorder().clone(),
            stop(),
        ),
        reconcile::run(router.clone(), map.clone(), stop()),
        removal::run(
            router.clone(),
            map.clone(),
            peers.clone(),
            store.clone(),
            now_ms,
            stop(),
        ),
        standing::run(
            node.identity.node_id,
            node.data.clone(),
            map.clone(),
            router.clone(),
            peers.clone(),
            failed.clone(),
            stop(),
        ),
        encryption::run(
            store.clone(),
            map.clone(),
            router.clone(),
            failed.clone(),
            stop(),
        ),
        monitor::run(peers.clone(), services.reachability.clone(), stop()),
        services.enforcer.clone().run(stop()),
        maintenance::run(router.clone(), failed.clone(), stop()),
        Box::pin(maintenance::watch_log(node.log.clone(), failed)),
        sweep::run(services.auth.clone(), router.clone(), stop()),
        operators::sweep::run(services.operators.clone(), router.clone(), stop()),
        audit::sweep::run(
            services.audit.clone(),
            router.clone(),
            map.clone(),
            config.audit_retention_days,
            stop(),
        ),
        sampler::run(router.recorder().clone(), views, stop()),
    ];
    let mut tasks = Vec::from(jobs.map(tokio::spawn));
    tasks.push(start_registration(node, services, disks, issues));
    tasks.extend(chunks::start(
        &services.files,
        router,
        services.chunk_status.clone(),
        &node.stopping,
    ));
    tasks.extend(services.functions.start(&node.stopping));
    tasks
}

fn start_registration(
    node: &Replication,
    services: &Services,
    disks: ChunkDisks,
    issues: Vec<Issue>,
) -> JoinHandle<()> {
    let registered = register(Registration {
        store: services.store.clone(),
        auth: services.auth.clone(),
        operators: services.operators.clone(),
        map: node.map.clone(),
        identity: node.identity.clone(),
        data: node.data.clone(),
        config: node.config.clone(),
        disks,
        issues,
        key_is_settled: services.key_is_settled.clone(),
    });
    let first_run = operators::first_run::run(
        services.operators.clone(),
        node.data.setup_code(),
        (node.config.public_url.clone()).unwrap_or_else(|| node.config.http_advertise.clone()),
        node.stopping.clone(),
    );
    tokio::spawn(async move {
        // Registration creates the operator that the configuration names; the first-run check must see it.
        registered.await;
        first_run.await;
    })
}
