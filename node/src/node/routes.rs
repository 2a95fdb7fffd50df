//! The last stage of a start: the routes of the HTTP port, and the S3 port.

use std::sync::Arc;

use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use yunbase_api::aliases::AliasesService;
use yunbase_api::cluster::service::ClusterService;
use yunbase_api::data_service::DataService;
use yunbase_api::insight::service::InsightService;
use yunbase_api::routes::GrpcServices;
use yunbase_api::rules::RulesService;
use yunbase_api::storage::StorageService;
use yunbase_auth::audit::service::AuditService;
use yunbase_auth::grpc::Authenticator;
use yunbase_auth::operators::service::OperatorsService;
use yunbase_auth::operators::{self};
use yunbase_auth::rest;
use yunbase_auth::service::AuthService;
use yunbase_base::call::KeyDirectory;
use yunbase_base::clock::{SystemClock, now_ms};
use yunbase_base::signed_token::TokenSigner;
use yunbase_files::links::Links;
use yunbase_files::transfer::{self, TransferState};
use yunbase_files::{FileService, StorageAccess};
use yunbase_gateway as gateway;
use yunbase_insight::peers::InsightPeers;
use yunbase_net::head::PublicUrl;
use yunbase_net::member_origins::MemberOrigins;
use yunbase_net::{cors, health, http};
use yunbase_realtime as realtime;
use yunbase_s3 as s3;
use yunbase_s3::S3Service;

use super::replication::Replication;
use super::services::Services;
use super::{sites, wechat};
use crate::console;
use crate::metrics::{NodeHealth, Wanted};

/// Background work that ends when the node stops.
pub(super) type Job = futures::future::BoxFuture<'static, ()>;

/// What a feature adds to the HTTP port.
pub(super) struct Mounted {
    /// The routes for apps that the feature was given, with its own.
    pub(super) routes: axum::Router,
    /// Its gRPC services.
    pub(super) grpc: axum::Router,
    pub(super) jobs: Vec<Job>,
}

/// Serves both public ports until the node stops.
pub(super) fn serve(
    node: &Replication,
    services: &Services,
    http_listener: TcpListener,
    s3_listener: Option<TcpListener>,
) -> anyhow::Result<JoinHandle<()>> {
    let Replication {
        config,
        map,
        stopping,
        ..
    } = node;
    let (web, jobs) = routes(node, services)?;
    let limits = http::HttpLimits {
        connections_max: config.connections_max,
        drain_timeout: config.drain_timeout,
        ..http::HttpLimits::default()
    };
    let s3 = s3_listener.map(|listener| {
        let (files, keys) = (services.files.clone(), services.keys.clone());
        let service = S3Service::new(files, keys, map.clone(), Arc::new(SystemClock));
        s3::serve(listener, service, limits, stopping.clone())
    });
    let proxies = config.trusted_proxies.clone();
    let http = http::serve(http_listener, web, limits, proxies, stopping.clone());
    Ok(tokio::spawn(async move {
        let jobs = futures::future::join_all(jobs);
        tokio::join!(http, futures::future::OptionFuture::from(s3), jobs);
    }))
}

fn routes(node: &Replication, services: &Services) -> anyhow::Result<(axum::Router, Vec<Job>)> {
    let links = Links::of_cluster(node.map.clone());
    let members = MemberOrigins::new(node.map.clone());
    let authenticator = Authenticator::new(services.keys.clone(), services.operators.clone());
    let app_routes = app_routes(node, services, links.clone())?;
    let wechat = wechat::mount(node, services, authenticator.clone(), app_routes)?;
    services
        .inside
        .open(with_public_url(node, wechat.routes.clone()));
    let for_apps = (wechat.routes)
        .merge(services.realtime.routes())
        .merge(crate::sdk::router())
        .layer(cors::for_apps(&node.config.cors_origins, members.clone()));
    let sites = sites::mount(node, services, authenticator, for_apps)?;
    let for_operators = grpc_services(node, services, links)
        .into_routes(wechat.grpc.merge(sites.grpc))?
        .merge(operators::http::router(services.operators.clone()))
        .merge(health::router(Arc::new(node_health(node, services))))
        .layer(cors::for_operators(members.clone()));
    let map = node.map.clone();
    let console = console::pages(members, Box::new(move |env| map.has_env(env)));
    // The last router answers unknown paths, and apps must be able to read that response.
    let routes = for_operators.merge(console).merge(sites.routes);
    let jobs = wechat.jobs.into_iter().chain(sites.jobs).collect();
    Ok((with_public_url(node, routes), jobs))
}

fn with_public_url(node: &Replication, routes: axum::Router) -> axum::Router {
    match &node.config.public_url {
        Some(url) => routes.layer(axum::Extension(PublicUrl(url.as_str().into()))),
        None => routes,
    }
}

fn grpc_services(node: &Replication, services: &Services, links: Links) -> GrpcServices {
    let Replication { map, execute, .. } = node;
    let Services {
        auth, store, peers, ..
    } = services;
    let (timeout, recorder) = (node.config.request_timeout, node.router.recorder());
    let authenticator = || Authenticator::new(services.keys.clone(), services.operators.clone());
    let router = Arc::new(node.handle());
    let others = InsightPeers::new(node.identity.node_id, map.clone(), node.endpoints.clone());
    GrpcServices {
        data: DataService::new(
            execute.clone(),
            router.clone(),
            router.clone(),
            router,
            services.realtime.clone(),
            recorder.clone(),
            authenticator(),
            timeout,
            node.stopping.clone(),
        ),
        rules: RulesService::new(
            execute.clone(),
            authenticator(),
            node.scan_threads.clone(),
            timeout,
        ),
        cluster: ClusterService::new(
            store.clone(),
            map.clone(),
            peers.clone(),
            auth.clone(),
            authenticator(),
            now_ms,
        ),
        aliases: AliasesService::new(store.clone(), authenticator()),
        auth: AuthService::new(auth.clone(), authenticator(), timeout),
        operators: OperatorsService::new(authenticator()),
        audit: AuditService::new(authenticator()),
        storage: StorageService::new(services.files.clone(), links, authenticator(), now_ms),
        functions: services.functions.service(authenticator()),
        insight: InsightService::new(
            recorder.clone(),
            others,
            map.clone(),
            authenticator(),
            now_ms,
        ),
    }
}

/// The routes that apps and functions call: the CloudBase protocol, file transfers and sign-in.
fn app_routes(
    node: &Replication,
    services: &Services,
    links: Links,
) -> anyhow::Result<axum::Router> {
    let config = &node.config;
    let clock = Arc::new(SystemClock);
    let access = StorageAccess::new(node.execute.clone(), config.request_timeout);
    let files = FileService::new(services.files.clone(), links, access);
    let transfers = TransferState::new(files.clone(), services.keys.clone(), clock.clone());
    let signer = TokenSigner::of_cluster(node.map.clone());
    let state = gateway::GatewayState {
        execute: node.execute.clone(),
        keys: services.keys.clone(),
        files: Some(files),
        transfers: Some(transfers.clone()),
        functions: Some(services.functions.door()),
        tokens: Arc::new(services.auth.verifier()),
        transactions: Arc::new(node.handle()),
        auth: Some(services.auth.clone()),
        operators: Some(services.operators.clone()),
        tickets: realtime::Tickets::new(signer, &realtime::limits::Limits::default()),
        large_requests: Arc::new(yunbase_net::large::LargeRequests::start()?),
        recorder: node.router.recorder().clone(),
        clock,
        limits: yunbase_net::limits::Limits {
            requests_in_flight_max: config.concurrent_requests_max,
            body_bytes_max: config.body_bytes_max,
            request_deadline: config.request_timeout,
            ..Default::default()
        },
    };
    Ok(gateway::router(state)
        .merge(transfer::router(transfers))
        .merge(rest::router(services.auth.clone())))
}

fn node_health(node: &Replication, services: &Services) -> NodeHealth {
    NodeHealth {
        node_id: node.identity.node_id,
        router: node.router.clone(),
        map: node.map.clone(),
        host: node.host.clone(),
        log: node.log.clone(),
        realtime: services.realtime.counters(),
        functions: services.functions.clone(),
        wanted: Wanted {
            env: node.config.bootstrap_env.clone(),
            key: node.config.bootstrap_secret_id.clone(),
        },
    }
}
