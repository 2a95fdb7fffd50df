//! Key and environment lookup for the endpoints. It uses this node's cluster map first and, on a miss, the latest state
//! that the cluster has acknowledged.
//!
//! Without the second lookup, a client that has just had its environment or key confirmed by one node would be rejected
//! by another until the change propagated.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;

use yunbase_base::call::{Failure, KeyDirectory, SecretKey};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::functions::keys::FunctionKeys;
use yunbase_router::Router;

/// The directory of a node.
pub(crate) struct Directory {
    map: SharedMap,
    functions: FunctionKeys,
    router: Arc<Router>,
}

impl Directory {
    /// Looks up in `map`, and catches up through `router`.
    pub(crate) fn new(map: SharedMap, router: Arc<Router>) -> Self {
        Self { functions: FunctionKeys::of_cluster(map.clone()), map, router }
    }
}

impl KeyDirectory for Directory {
    fn find(&self, id: &str) -> Option<SecretKey> {
        self.map.find(id).or_else(|| self.functions.find(id))
    }

    fn has_env(&self, env: &str) -> bool {
        self.map.has_env(env)
    }

    fn resolve_alias(&self, name: &str, own: Option<&str>) -> Option<String> {
        self.map.resolve_alias(name, own)
    }

    fn aliases_of(&self, env: &str) -> Vec<String> {
        self.map.aliases_of(env)
    }

    fn env_created_at_ms(&self, env: &str) -> Option<i64> {
        self.map.env_created_at_ms(env)
    }

    fn only_env(&self) -> Option<String> {
        self.map.only_env()
    }

    fn catch_up(&self, deadline: Instant) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        Box::pin(async move {
            // Without a quorum, nothing new can have been acknowledged either, as far as this node can determine.
            self.router.refresh_map(deadline).await;
        })
    }

    fn is_confirmed(&self) -> bool {
        self.router.has_confirmed_map()
    }

    fn confirm(&self) -> Pin<Box<dyn Future<Output = Result<(), Failure>> + Send + '_>> {
        Box::pin(self.router.confirm_map())
    }
}
