//! Enforces the [policy](yunbase_base::policy) of each environment: invoke rules, quotas, and a fair share of the node.
//! `yunbase-auth` applies the sign-in switches.
//!
//! Quotas are checked in memory before a request runs, so they cost no round trip, and they are approximate: see `tallies`.
//! This crate must never limit the node's own requests, and never limits a deletion by a storage quota.
//!
//! | module | purpose |
//! |---|---|
//! | `invoke` | who may call a function |
//! | `tallies`, `usage` | usage in memory; what is stored, and the daily usage that nodes share |
//! | `requests`, `admission` | the quotas of database operations; of function calls, uploads and AI tokens |
//! | `results` | the quotas of the stored results of calls |
//! | `service` | the gRPC service `Policies` |

mod admission;
mod invoke;
mod missing_collection;
mod requests;
mod results;
mod service;
mod tallies;
mod usage;

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_base::call::{EndUser, Execute, Failure, LoginType};
use yunbase_base::clock::Clock;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::system_store::{Layout, Scope, SystemStore};
use yunbase_jobs::every;
use yunbase_load::Shares;

pub use self::requests::Enforced;
pub use self::service::PolicyService;

/// How often a node adds its daily usage to that of the cluster. Each active user changes up to four totals in this time.
const SAVE_INTERVAL: Duration = Duration::from_secs(5);
/// An id that no rule or document names.
const NEW_USER: &str = "new-user";

/// The policies of all environments, as one node enforces them.
pub struct Enforcer {
    map: SharedMap,
    execute: Arc<dyn Execute>,
    invoke_rules: invoke::InvokeRules,
    tallies: tallies::Tallies,
    result_totals: results::Totals,
    shares: Shares,
}

impl Enforcer {
    /// Enforces the policies in `map`. Its own requests go to `execute` and wait at most `timeout`.
    pub fn new(map: SharedMap, execute: Arc<dyn Execute>, clock: Arc<dyn Clock>, timeout: Duration) -> Arc<Self> {
        let store = SystemStore::new(execute.clone(), timeout, Arc::new(|_| Layout::default()));
        Arc::new(Self {
            map: map.clone(),
            execute,
            invoke_rules: invoke::InvokeRules::new(store.clone(), clock.clone(), map.advice().clone()),
            tallies: tallies::Tallies::new(map, store, clock),
            result_totals: results::Totals::default(),
            shares: Shares::default(),
        })
    }

    /// How many operations of `env` wait for its fair share.
    pub fn waiting(&self, env: &str) -> usize {
        self.shares.waiting(env)
    }

    /// Whether an invoke rule admits `user`.
    pub async fn admits(&self, scope: &Scope, rule: &str, user: &EndUser) -> Result<bool, Failure> {
        Ok(rule == "true" || self.invoke_rules.holds(rule, user, scope.clone()).await?)
    }

    /// Whether an invoke rule admits a new user who has signed in by one of `login_types`.
    pub async fn admits_any(&self, scope: &Scope, rule: &str, login_types: &[LoginType]) -> Result<bool, Failure> {
        for &login_type in login_types {
            let user =
                EndUser { uid: NEW_USER.to_owned(), openid: NEW_USER.to_owned(), login_type, session: String::new() };
            if self.invoke_rules.holds(rule, &user, scope.clone()).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Shares this node's daily usage with the other nodes until `stop` is set.
    pub fn run(self: Arc<Self>, stop: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
        let passes = every(SAVE_INTERVAL, stop).cancel_on_stop();
        Box::pin(async move { passes.run(|| self.tallies.save()).await })
    }
}

#[cfg(test)]
mod tests;
