//! Gives the function tier its options from the node's configuration.

use yunbase_base::identity::DataDir;
use yunbase_functions::EngineOptions;
use yunbase_workers::limits::RunnerLimits;

use crate::config::Config;

impl Config {
    pub(crate) fn engine_options(&self, data: &DataDir) -> EngineOptions {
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
