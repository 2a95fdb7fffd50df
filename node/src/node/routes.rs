//! The last stage of a start: the routes of the HTTP port, and the S3 port.

use std::sync::Arc;
use yunbase_backups::BackupService;
use yunbase_cluster::balancer::Balancer;
use yunbase_cluster::deletions::DeletionService;
use yunbase_cluster::placement_service::PlacementService;
use yunbase_cluster::upgrade::UpgradeService;

use tokio::task::JoinHandle;
use tonic::service::Routes;
use yunbase_api::aliases::AliasesService;
use yunbase_api::certificates::CertificateService;
use yunbase_api::data_service::{Choice, DataService, Dependents};
use yunbase_api::doctor::{DoctorService, echo};
use yunbase_api::file_links::FileLinkService;
use yunbase_api::forms::FormService;
use yunbase_api::history::HistoryService;
use yunbase_api::insight::service::InsightService;
use yunbase_api::personal_data::PersonalDataService;
use yunbase_api::routes::GrpcServices;
use yunbase_api::rules::RulesService;
use yunbase_api::space::SpaceService;
use yunbase_api::storage::StorageService;
use yunbase_api::traces::TraceService;
use yunbase_api::transfers::Transfers;
use yunbase_api::workbooks::WorkbookService;
use yunbase_api::workers::WorkersService;
use yunbase_auth::audit::service::AuditService;
use yunbase_auth::grpc::Authenticator;
use yunbase_auth::operators::service::OperatorsService;
use yunbase_auth::operators::{self};
use yunbase_auth::rest;
use yunbase_auth::service::AuthService;
use yunbase_base::call::KeyDirectory;
use yunbase_base::clock::{SystemClock, now_ms};
use yunbase_base::signed_token::TokenSigner;
use yunbase_cluster::join_tokens::JoinTokenService;
use yunbase_cluster::routes::ClusterServices;
use yunbase_cluster::service::ClusterService;
use yunbase_files::links::Links;
use yunbase_files::transfer::{self, Thumbnails, TransferState};
use yunbase_files::{FileService, StorageAccess};
use yunbase_gateway as gateway;
use yunbase_insight::peers::InsightPeers;
use yunbase_net::connections::Connections;
use yunbase_net::http::{HttpLimits, Port, Tls, serve_port};
use yunbase_net::member_origins::MemberOrigins;
use yunbase_net::{cors, health, own_cors};
use yunbase_policy::{Enforced, PolicyService};
use yunbase_realtime as realtime;
use yunbase_s3 as s3;
use yunbase_s3::S3Service;
use yunbase_sites::SiteServer;
use yunbase_upstreams::Upstreams;

use super::entrance::{Admission, Entrance, Needs, around_s3, with_public_url, with_response_defaults};
use super::hold::{self, Gate};
use super::ports::Ports;
use super::replication::Replication;
use super::services::Services;
use super::{certificate, notes, sites, wechat};
use crate::console;
use crate::metrics::{NodeHealth, Traffic, Wanted};

/// What a feature adds to the HTTP port.
pub(super) struct Mounted {
    /// The routes for apps that the feature was given, with its own.
    pub(super) routes: axum::Router,
    /// Its gRPC services.
    pub(super) grpc: axum::Router,
}

/// The read buffer of an S3 connection, which is also its limit on headers. A smaller one slows uploads down.
const S3_READ_BYTES_MAX: usize = 256 << 10;
/// Scrapers and probes. They do not share the limit of clients, so that an overloaded node can still be observed.
const METRICS_CONNECTIONS_MAX: usize = 32;

/// Serves the ports for clients until the node stops.
pub(super) fn serve(node: &Replication, services: &Services, ports: Ports) -> anyhow::Result<JoinHandle<()>> {
    let config = &node.config;
    let limits = HttpLimits {
        connections_max: config.connections_max,
        drain_timeout: config.drain_timeout,
        ..HttpLimits::default()
    };
    let port = |name| Port {
        limits,
        proxies: config.trusted_proxies.clone(),
        connections: services.connections.clone(),
        tls: services.https.clone().map(|https| https as Arc<dyn Tls>),
        counters: services.port_metrics.port(name),
    };
    let serve = |name, listener, routes, port| {
        let serving = serve_port(listener, routes, port, node.stopping.clone());
        node.jobs.critical(name, serving)
    };
    let health = Arc::new(node_health(node, services));
    let metrics = health::metrics(health.clone(), config.security.metrics_token.as_deref());
    let probes = health::probes(health);
    let monitoring = probes.clone().merge(metrics);
    let on_http_port = if config.has_metrics_on_http_port() { monitoring.clone() } else { probes };
    let web = routes(node, services, on_http_port)?;
    let web = web.merge(echo::routes()).merge(crate::costs::routes(node.router.clone()));
    let web = with_response_defaults(services.tunnels.clone().beside(web));
    let mut jobs = vec![serve("http-port", ports.http, web, port("http"))];
    if let Some(listener) = ports.s3 {
        let (files, keys) = (services.files.clone(), services.keys.clone());
        let service = S3Service::new(files, keys, node.map.clone(), Arc::new(SystemClock));
        let mut port = port("s3");
        port.limits.header_bytes_max = S3_READ_BYTES_MAX;
        let gate = gate(node, |_, failure| s3::refuse_unserved(failure));
        let routes = around_s3(services.keys.clone(), s3::router_with_cors(service, &config.cors_origins));
        jobs.push(serve("s3-port", listener, gate.around(routes), port));
    }
    if let Some(listener) = ports.metrics {
        let port = Port { connections: Connections::new(METRICS_CONNECTIONS_MAX, 0), tls: None, ..port("metrics") };
        let monitoring = with_response_defaults(monitoring);
        jobs.push(serve("metrics-port", listener, monitoring, port));
    }
    node.map.fitness().begin_serving();
    Ok(tokio::spawn(async move {
        futures::future::join_all(jobs).await;
    }))
}

fn routes(node: &Replication, services: &Services, monitoring: axum::Router) -> anyhow::Result<axum::Router> {
    let links = Links::of_cluster(node.map.clone());
    let access = StorageAccess::new(node.fail_fast(), node.config.request_timeout)
        .with_policies(node.map.clone())
        .with_observer(notes::file_observer(node));
    let files = FileService::new(services.files.clone(), links, access);
    let members = MemberOrigins::new(node.map.clone());
    let authenticator = authenticator(node, services);
    let backends = backends(node, services);
    let upstreams = yunbase_upstreams::grpc_routes(backends.upstreams.clone(), authenticator.clone());
    let thumbnails = thumbnails(node);
    let (app_routes, state) = app_routes(node, services, files.clone(), thumbnails.clone())?;
    let overload = overload(node, services, state.clone()).start();
    let trials =
        gateway::trial_routes(state, script_writes(node, services), services.auth.clone(), authenticator.clone());
    let traces = TraceService {
        recorder: node.router.recorder().clone(),
        others: InsightPeers::new(node.identity.node_id, node.map.clone(), node.endpoints.clone()),
        map: node.map.clone(),
        functions: services.functions.service(authenticator.clone()),
        deployed: services.functions.clone(),
        enforcer: services.enforcer.clone(),
        documents: services.documents.clone(),
        authenticator: authenticator.clone(),
    };
    let wechat = wechat::mount(node, services, authenticator.clone(), app_routes);
    let needs = Needs { backends, wechat: services.wechat.clone() };
    let inside = gateway::with_named_errors(wechat.routes.clone());
    services.inside.open(needs.clone().around(inside, node.public_url()));
    let admission = Admission { fitness: node.map.fitness().clone(), keys: services.keys.clone(), overload, needs };
    let (sites, sites_grpc) = sites::start(node, services, authenticator.clone(), thumbnails.clone());
    let admitted = admission.around(wechat.routes.merge(services.realtime.routes()));
    let for_apps = for_apps(node, services, admitted, sites, members.clone());
    let transfers = Transfers::new(
        authenticator.clone(),
        Enforced::new(services.enforcer.clone(), Arc::new(node.handle())),
        files.clone(),
        node.data.spill(),
        node.router.recorder().clone(),
        node.config.disk_reserve_bytes,
    );
    let alerts = yunbase_alerts::grpc_routes(services.alerts.clone(), authenticator.clone());
    let functions = yunbase_functions::grpc_routes(&services.functions, authenticator.clone());
    let senders = yunbase_senders::grpc_routes(services.senders.clone(), authenticator.clone());
    let publishable = yunbase_auth::publishable::grpc_routes(services.auth.clone(), authenticator.clone());
    let visits = yunbase_auth::visits::service::grpc_routes(services.auth.clone(), authenticator.clone());
    let addresses = yunbase_auth::addresses::grpc_routes(services.auth.clone(), authenticator.clone());
    let scans = operators::wechat_sign_in::grpc_routes(authenticator.clone(), services.wechat.clone());
    let forms = FormService {
        execute: Enforced::new(services.enforcer.clone(), Arc::new(node.handle())),
        store: services.store.clone(),
        files: files.clone(),
        thumbnails,
        public_url: node.public_url(),
        map: node.map.clone(),
        authenticator: authenticator.clone(),
        timeout: node.config.request_timeout,
    };
    let personal_data = PersonalDataService {
        auth: services.auth.clone(),
        documents: services.documents.clone(),
        recorder: node.router.recorder().clone(),
        others: Arc::new(InsightPeers::new(node.identity.node_id, node.map.clone(), node.endpoints.clone())),
        map: node.map.clone(),
        authenticator: authenticator.clone(),
        timeout: node.config.request_timeout,
    };
    let history = HistoryService {
        documents: services.documents.clone(),
        map: node.map.clone(),
        authenticator: authenticator.clone(),
    };
    let space = SpaceService {
        recorder: node.router.recorder().clone(),
        others: InsightPeers::new(node.identity.node_id, node.map.clone(), node.endpoints.clone()),
        map: node.map.clone(),
        authenticator: authenticator.clone(),
    };
    let policies = PolicyService::new(services.store.clone(), authenticator, services.functions.declarations());
    let policies = Routes::new(policies.into_server()).into_axum_router();
    let for_operators = grpc_services(node, services, files)
        .into_routes(
            wechat
                .grpc
                .merge(sites_grpc)
                .merge(alerts)
                .merge(functions)
                .merge(upstreams)
                .merge(senders)
                .merge(publishable)
                .merge(trials)
                .merge(visits)
                .merge(addresses)
                .merge(scans)
                .merge(history.into_routes())
                .merge(forms.into_routes())
                .merge(traces.into_routes())
                .merge(space.into_routes())
                .merge(personal_data.into_routes())
                .merge(policies.reset_fallback()),
        )?
        .merge(transfers.into_routes())
        .merge(operators::http::router(services.operators.clone()));
    let for_operators = hold::around_operators(node.hold.clone(), for_operators);
    let for_operators = yunbase_sites::closed_to_sites(for_operators, Arc::new(node.map.clone())).merge(monitoring);
    let for_operators = own_cors::with_default(for_operators, cors::for_operators(members.clone()));
    let map = node.map.clone();
    let console = console::pages(members, Box::new(move |env| map.has_env(env)));
    let for_operators = with_public_url(node.public_url(), for_operators.merge(console));
    // The last router answers unknown paths, and apps must be able to read that response.
    Ok(for_operators.merge(for_apps))
}

/// All that apps and the visitors of sites reach, behind the entrance. Other nodes relay to the same routes.
fn for_apps(
    node: &Replication,
    services: &Services,
    admitted: axum::Router,
    sites: Arc<SiteServer>,
    members: MemberOrigins,
) -> axum::Router {
    let console_sign_in = operators::wechat_sign_in::router(services.operators.clone());
    let sdk = crate::sdk::router().merge(notes::client_errors(node));
    let without_cors = gateway::with_named_errors(admitted.merge(console_sign_in).merge(sdk));
    let cors = cors::for_apps(&node.config.cors_origins, members);
    let with_cors = own_cors::with_default(without_cors.clone(), cors);
    let map = node.map.clone();
    let home = console::home(Box::new(move |env| map.has_env(env)));
    // Merged last, `with_cors` keeps its response for unknown paths.
    let routes = gateway::with_named_errors(home).reset_fallback().merge(with_cors.clone());
    let entrance = Entrance {
        gate: gate(node, gateway::refuse_unserved),
        relay: services.relay.clone(),
        hosts: gateway::FunctionHosts {
            with_sites: sites.clone().around(routes.clone()).with_state(()),
            without_cors: without_cors.with_state(()),
            with_cors: with_cors.with_state(()),
            functions: services.functions.http(),
            environments: Arc::new(node.map.clone()),
        },
        sites,
        missing_paths: notes::MissingPaths::of(node),
        public_url: node.public_url(),
    };
    let routes = entrance.around(routes);
    services.relay.offer(routes.clone());
    routes
}

fn gate(node: &Replication, respond: hold::Respond) -> Gate {
    let cors = cors::for_apps(&node.config.cors_origins, MemberOrigins::new(node.map.clone()));
    Gate { hold: node.hold.clone(), refusals: hold::refusals(node.hold.clone(), respond).layer(cors) }
}

fn overload(node: &Replication, services: &Services, state: gateway::GatewayState) -> gateway::Overload {
    let (enforcer, connections) = (services.enforcer.clone(), services.connections.clone());
    let connections_max = node.config.connections_max.min(connections.total_max());
    let held = services.functions.held().clone();
    gateway::Overload {
        state,
        salt: node.identity.cluster_id.clone(),
        sharing: Box::new(move |env| enforcer.waiting(env)),
        lacks_connections: Box::new(move || connections.open() > connections_max / 4 * 3),
        explain: Box::new(move |env, function, message| held.explain(env, function, message)),
        refusals: services.refusals.clone(),
    }
}

fn backends(node: &Replication, services: &Services) -> Arc<gateway::Backends> {
    let upstreams = Upstreams::new(
        (node.fail_fast(), node.config.request_timeout),
        node.map.clone(),
        services.enforcer.clone(),
        services.functions.http(),
        Arc::new(SystemClock),
    );
    Arc::new(gateway::Backends { functions: services.functions.http(), upstreams, streams: services.streams.clone() })
}

fn authenticator(node: &Replication, services: &Services) -> Authenticator {
    Authenticator::new(services.keys.clone(), services.operators.clone())
        .restricting_wechat_urls(node.config.restrict_wechat_urls)
}

fn dependents(node: &Replication, services: &Services) -> Dependents {
    Dependents { documents: services.documents.clone(), store: services.store.clone(), map: node.map.clone() }
}

fn script_writes(node: &Replication, services: &Services) -> gateway::ScriptWrites {
    let dependents = dependents(node, services);
    let execute = Enforced::new(services.enforcer.clone(), node.fail_fast());
    gateway::ScriptWrites {
        asking: dependents.checking(execute.clone(), Choice::Ask),
        skipping: dependents.checking(execute.clone(), Choice::Skip),
        trigger_runs: Box::new(move |call| {
            let (dependents, execute) = (dependents.clone(), execute.clone());
            Box::pin(async move { dependents.trigger_runs(&*execute, &call).await })
        }),
    }
}

fn grpc_services(node: &Replication, services: &Services, files: Arc<FileService>) -> GrpcServices {
    let Replication { map, execute, .. } = node;
    let Services { auth, store, peers, .. } = services;
    let (timeout, recorder) = (node.config.request_timeout, node.router.recorder());
    let authenticator = || authenticator(node, services);
    let router = Arc::new(node.handle());
    let enforced = Enforced::new(services.enforcer.clone(), router.clone());
    let https = services.https.clone();
    let others = InsightPeers::new(node.identity.node_id, map.clone(), node.endpoints.clone());
    let cluster = ClusterServices {
        cluster: ClusterService::new(
            store.clone(),
            map.clone(),
            node.hold.clone(),
            peers.clone(),
            auth.clone(),
            authenticator(),
            now_ms,
        ),
        join_tokens: JoinTokenService::new(store.clone(), map.clone(), authenticator()),
        deletions: DeletionService {
            store: store.clone(),
            documents: services.documents.clone(),
            map: map.clone(),
            authenticator: authenticator(),
        },
        placement: PlacementService {
            balancer: Balancer { peers: peers.clone(), map: map.clone(), store: store.clone() },
            authenticator: authenticator(),
        },
        upgrades: UpgradeService {
            store: store.clone(),
            map: map.clone(),
            peers: peers.clone(),
            authenticator: authenticator(),
        },
    };
    GrpcServices {
        data: DataService::new(
            enforced.clone(),
            router.clone(),
            router,
            enforced,
            dependents(node, services),
            services.realtime.clone(),
            recorder.clone(),
            authenticator(),
            timeout,
            node.stopping.clone(),
        ),
        rules: RulesService::new(execute.clone(), authenticator(), node.scan_threads.clone(), timeout),
        cluster,
        aliases: AliasesService::new(store.clone(), authenticator()),
        certificates: CertificateService::new(https.clone(), store.clone(), authenticator()),
        auth: AuthService::new(auth.clone(), authenticator(), timeout),
        operators: OperatorsService::new(authenticator()),
        audit: AuditService::new(authenticator()),
        storage: StorageService::new(files.files.clone(), files.links.clone(), authenticator(), now_ms),
        file_links: FileLinkService::new(files.clone(), authenticator()),
        workbooks: WorkbookService::new(files, authenticator()),
        functions: services.functions.service(authenticator()),
        workers: WorkersService { functions: services.functions.clone(), authenticator: authenticator() },
        insight: InsightService::new(recorder.clone(), others, map.clone(), authenticator(), now_ms),
        backups: BackupService { cluster: services.backups.clone(), authenticator: authenticator() },
        doctor: DoctorService {
            recorder: recorder.clone(),
            others: InsightPeers::new(node.identity.node_id, map.clone(), node.endpoints.clone()),
            functions: services.functions.clone(),
            enforcer: services.enforcer.clone(),
            wechat: services.wechat.clone(),
            backups: services.backups.clone(),
            cluster: store.clone(),
            environments: services.documents.clone(),
            map: map.clone(),
            peers: peers.clone(),
            authenticator: authenticator(),
            public_url: node.public_url(),
            has_certificate: https.is_some(),
            certificate: Box::new(move || certificate::issue(https.as_ref()?)),
            discarded: {
                let alerts = services.alerts.clone();
                Box::new(move || alerts.firing(yunbase_alerts::Kind::ReplicaDiscarded))
            },
        },
    }
}

fn thumbnails(node: &Replication) -> Arc<Thumbnails> {
    let recorder = node.router.recorder().clone();
    let reserve = node.config.disk_reserve_bytes;
    let has_room = move || recorder.disk_free_bytes() > reserve;
    Thumbnails::start(node.config.total_memory_mib, node.data.thumbnails(), has_room)
}

/// The routes that apps and functions call: the CloudBase protocol, file transfers and sign-in.
fn app_routes(
    node: &Replication,
    services: &Services,
    files: Arc<FileService>,
    thumbnails: Arc<Thumbnails>,
) -> anyhow::Result<(axum::Router, gateway::GatewayState)> {
    let config = &node.config;
    let clock = Arc::new(SystemClock);
    let enforced = Enforced::new(services.enforcer.clone(), node.fail_fast());
    let transfers = TransferState::new(files.clone(), services.keys.clone(), clock.clone())
        .with_cors_origins(&config.cors_origins)
        .with_thumbnails(thumbnails);
    let signer = TokenSigner::of_cluster(node.map.clone());
    let state = gateway::GatewayState {
        // The writes of an app run triggers without asking.
        execute: dependents(node, services).checking(enforced.clone(), Choice::Run),
        keys: services.keys.clone(),
        files: Some(files),
        transfers: Some(transfers.clone()),
        functions: Some(services.functions.door()),
        tokens: Arc::new(services.auth.verifier()),
        transactions: enforced,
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
    let sign_in = gateway::with_traced_sign_ins(rest::router(services.auth.clone()), state.recorder.clone());
    let routes = gateway::router(state.clone()).merge(transfer::router(transfers));
    Ok((routes.merge(sign_in), state))
}

fn node_health(node: &Replication, services: &Services) -> NodeHealth {
    NodeHealth {
        node_id: node.identity.node_id,
        router: node.router.clone(),
        map: node.map.clone(),
        hold: node.hold.clone(),
        host: node.host.clone(),
        log: node.log.clone(),
        realtime: services.realtime.counters(),
        functions: services.functions.clone(),
        traffic: Traffic {
            connections: services.connections.clone(),
            connections_max: node.config.connections_max,
            refusals: services.refusals.clone(),
            ports: services.port_metrics.clone(),
            https: services.https.clone(),
            reachability: services.reachability.subscribe(),
        },
        chunks: services.chunk_status.clone(),
        payments: wechat::watch_payments(node, services),
        backup_ages: services.backup_ages.subscribe(),
        key_is_settled: services.key_is_settled.clone(),
        jobs: node.jobs.clone(),
        was_ready: false.into(),
        wanted: Wanted { env: node.config.bootstrap_env.clone(), key: node.config.bootstrap_secret_id.clone() },
    }
}
