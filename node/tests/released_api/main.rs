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
    drop(yunbase::auth::sweep::run(
        parts.auth.clone(),
        router.clone(),
        stop.clone(),
    ));
    drop(
        parts
            .files
            .auditor()
            .clone()
            .run(router.clone(), stop.clone()),
    );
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
    Ok((
        EngineOptions::of(config, data),
        NodeFunctions::new(parts)?,
        realtime,
    ))
}

#[test]
fn released_signatures_compile_and_error_codes_are_still_text() {
    let _compiles = call_with_released_types;
    let failure = Failure::new(yunbase::transactions::CONFLICT, "retry", Retry::Never);
    assert_eq!(failure.code, "DATABASE_TRANSACTION_CONFLICT");
    assert_eq!(failure.to_string(), "DATABASE_TRANSACTION_CONFLICT: retry");
}
