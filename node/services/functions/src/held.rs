//! Explains a refusal for lack of instances that answered calls still occupy, and remembers it for `doctor`.

use std::time::Duration;

use moka::sync::Cache;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::policy::names::SHARED_WORKERS;
use yunbase_workers::runner::Holder;

use crate::engine::Engine;
use crate::registry::worker_prefix;

const FUNCTIONS_MAX: u64 = 1024;
/// As long as `doctor` reports other overloads.
const REMEMBERED_FOR: Duration = Duration::from_secs(3600);

/// The functions whose calls this node has recently refused for that reason.
#[derive(Clone)]
pub struct Held {
    map: SharedMap,
    engine: Engine,
    /// By environment and function.
    refused: Cache<(String, String), Holder>,
}

impl Held {
    pub(crate) fn new(map: SharedMap, engine: Engine) -> Self {
        let cache = Cache::builder().max_capacity(FUNCTIONS_MAX);
        Self { map, engine, refused: cache.time_to_live(REMEMBERED_FOR).build() }
    }

    /// Adds the cause and the remedy to the `message` of a refused call, if most of the function's busy instances are held.
    pub fn explain(&self, env: &str, function: &str, message: &mut String) {
        let (prefix, runner) = (worker_prefix(env, function), self.engine.started());
        let holder = runner.and_then(|runner| runner.holder(|one| one.id.starts_with(&prefix)));
        let Some(holder) = holder else { return };
        self.refused.insert((env.into(), function.into()), holder);
        message.push_str(match holder {
            Holder::Work => "; its instances are occupied by work or timers that earlier calls did not await; finish or cancel that work before returning",
            Holder::Connection => "; its instances are occupied by a connection, child process or thread that earlier calls left open; close it, or await every reply and set `context.callbackWaitsForEmptyEventLoop = false` in the handler",
        });
        let policy = self.map.policy(env).unwrap_or_default();
        if holder == Holder::Work && !policy.allows(SHARED_WORKERS) {
            message.push_str(", or turn on the policy setting `shared_workers`");
        }
    }

    /// The environment, name and holder of each function, in order.
    pub fn list(&self) -> Vec<(String, String, Holder)> {
        let mut all = Vec::from_iter(&self.refused);
        all.sort_by(|one, other| one.0.cmp(&other.0));
        let owned = all.iter().map(|(key, holder)| (key.0.clone(), key.1.clone(), *holder));
        owned.collect()
    }
}
