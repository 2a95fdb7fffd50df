//! Connects the function tier to the node's configuration and router.

use std::sync::Arc;
use std::time::Duration;

use yunbase_auth::Auth;
use yunbase_base::call::Execute;
use yunbase_base::clock::Clock;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::identity::DataDir;
use yunbase_files::Files;
use yunbase_functions::{EngineConfig, EngineOptions, FunctionDependencies};
use yunbase_net::peers::EndpointFactory;
use yunbase_router::Router;
use yunbase_workers::Gateway;
use yunbase_workers::limits::RunnerLimits;

use crate::config::Config;

/// [`FunctionDependencies`] with the router in place of the interfaces that it provides.
pub struct FunctionParts {
    /// This node.
    pub node: u64,
    /// Carries out what is asked of documents.
    pub execute: Arc<dyn Execute>,
    /// Knows the groups of this node.
    pub router: Arc<Router>,
    /// The cluster.
    pub map: SharedMap,
    /// Reaches other nodes.
    pub endpoints: EndpointFactory,
    /// Has the packages.
    pub files: Files,
    /// Knows users.
    pub auth: Arc<Auth>,
    /// The time source.
    pub clock: Arc<dyn Clock>,
    /// How functions run here.
    pub options: EngineOptions,
    /// Serves what functions ask of their cluster.
    pub gateway: Arc<dyn Gateway>,
    /// Longest that a question about documents waits.
    pub timeout: Duration,
}

impl From<FunctionParts> for FunctionDependencies {
    fn from(parts: FunctionParts) -> Self {
        Self {
            node: parts.node,
            execute: parts.execute,
            recorder: parts.router.recorder().clone(),
            lead: parts.router,
            map: parts.map,
            endpoints: parts.endpoints,
            files: parts.files,
            auth: parts.auth,
            clock: parts.clock,
            options: parts.options,
            gateway: parts.gateway,
            timeout: parts.timeout,
        }
    }
}

impl EngineConfig for Config {
    fn engine_options(&self, data: &DataDir) -> EngineOptions {
        let defaults = RunnerLimits::default();
        EngineOptions {
            node: self.functions_node.clone(),
            runtime: self.functions_runtime.clone(),
            folder: data.path().join("functions"),
            isolation_min: self.functions_isolation,
            limits: RunnerLimits {
                workers_max: self.functions_workers_max,
                // The expected wait decides who is queued. This only keeps one function from holding all requests.
                queue_max: defaults.queue_max.max(self.concurrent_requests_max / 2),
                ..defaults
            },
            allowed_networks: self.functions_allowed_networks.clone(),
        }
    }
}
