//! Programs written against release 0.1.0 must keep compiling.

#![allow(deprecated)]

mod paths;

use std::sync::Arc;

use tokio::sync::watch;
use yunbase::call::{Failure, KeyDirectory, Retry};
use yunbase::config::Config;
use yunbase::functions::{EngineOptions, FunctionParts, NodeFunctions};
use yunbase::identity::DataDir;
use yunbase::realtime::Realtime;
use yunbase::router::{Router, RouterHandle};

/// Calls, with the argument types of 0.1.0, the functions whose parameters have since become traits.
fn call_with_released_types(
    (config, data, parts): (&Config, &DataDir, FunctionParts),
    keys: Arc<dyn KeyDirectory>,
    stop: &watch::Receiver<bool>,
) -> anyhow::Result<(EngineOptions, NodeFunctions, Realtime)> {
    let router: Arc<Router> = parts.router.clone();
    drop(yunbase::auth::sweep::run(parts.auth.clone(), router.clone(), stop.clone()));
    drop(parts.files.auditor().clone().run(router.clone(), stop.clone()));
    drop(yunbase::cluster::join::join(config, data));
    let realtime = Realtime::new(
        RouterHandle(router),
        Arc::new(yunbase::realtime::access::KeysOnly(keys.clone())),
        keys,
        yunbase::seal::Seal::of_cluster(parts.map.clone()),
        yunbase::realtime::limits::Limits::default(),
        yunbase::scan_threads::ScanThreads::new(),
        stop.clone(),
    );
    Ok((EngineOptions::of(config, data), NodeFunctions::new(parts)?, realtime))
}

/// A pattern without `..` compiles only while a struct literal of 0.1.0 does.
fn start_with_released_fields(config: Config) {
    let Config {
        data_dir: _,
        http_address: _,
        peer_address: _,
        s3_address: _,
        peer_advertise: _,
        http_advertise: _,
        bootstrap: _,
        join: _,
        join_token: _,
        groups: _,
        replicas: _,
        zone: _,
        bootstrap_env: _,
        bootstrap_secret_id: _,
        bootstrap_secret_key: _,
        bootstrap_operator: _,
        bootstrap_operator_password: _,
        audit_retention_days: _,
        log_level: _,
        log_format: _,
        block_cache_bytes: _,
        write_buffer_bytes: _,
        disk_reserve_bytes: _,
        chunk_dirs: _,
        chunk_cache_bytes: _,
        chunk_reserve_bytes: _,
        chunk_grace: _,
        chunk_pin_lease: _,
        chunk_collect_interval: _,
        chunk_audit_interval: _,
        file_retention: _,
        functions_runtime: _,
        functions_node: _,
        functions_isolation: _,
        functions_workers_max: _,
        functions_allowed_networks: _,
        concurrent_requests_max: _,
        connections_max: _,
        trusted_proxies: _,
        body_bytes_max: _,
        cors_origins: _,
        request_timeout: _,
        drain_timeout: _,
        raft_heartbeat: _,
        raft_election_min: _,
        raft_election_max: _,
    } = config;
    drop(yunbase::node::Node::start(config, async {}));
}

#[test]
fn released_signatures_compile_and_error_codes_are_still_text() {
    let _compiles = (call_with_released_types, start_with_released_fields);
    let failure = Failure::new(yunbase::transactions::CONFLICT, "retry", Retry::Never);
    assert_eq!(failure.code, "DATABASE_TRANSACTION_CONFLICT");
    assert_eq!(failure.to_string(), "DATABASE_TRANSACTION_CONFLICT: retry");
}
