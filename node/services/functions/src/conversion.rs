//! Converts the policy of an environment that a release before 0.7.0 has left without declared callers.
//!
//! Those releases protected payment callbacks by searching their source on each call. The conversion gives each such function a
//! list once, in one conditional write that is audited, and changes no document of the environment. No user's call, new order or
//! change of policy is admitted before it. An alert then asks the owner to confirm the lists.
//!
//! Only creation and conversion set the tag `compatibility=0.6`, so restored and undeleted environments take the same
//! path. Nodes convert an environment as soon as it appears, while its logs still show who calls its functions. Notices
//! do not wait for that, because a delivery ignores the list.

mod lists;
mod names;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use bson::Document;
use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use tokio::sync::watch;
use yunbase_auth::audit::Audit;
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::call::{Execute, Failure, Retry};
use yunbase_base::clock::Clock;
use yunbase_base::cluster::lifecycle::RESTORED;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::records::ENVIRONMENTS;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::policy::{POLICIES, Policy, PolicyRecord};
use yunbase_base::system_store::{Changes, Kept, Scope};

pub(crate) use self::lists::Evidence;

/// Attempts while other nodes convert the same policy, or the environment changes.
const ATTEMPTS_MAX: usize = 4;
/// The pause of the background job after a failure.
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// How long a starting node stays out of service for its first conversions, so that the calls of users need not wait for them.
const READINESS_HOLD_MAX: Duration = Duration::from_secs(30);

type Outcome = Result<Arc<Policy>, Failure>;

/// Converts policies, each at most once at a time on this node.
pub(crate) struct Conversions {
    map: SharedMap,
    cluster: ClusterStore,
    audit: Audit,
    node: u64,
    evidence: Evidence,
    /// By environment.
    running: Mutex<HashMap<String, Shared<BoxFuture<'static, Outcome>>>>,
    started: Instant,
    /// Whether the background job has been through all environments once.
    has_tried_all: AtomicBool,
}

impl Conversions {
    pub(crate) fn new(
        (node, map): (u64, SharedMap),
        (execute, timeout): (Arc<dyn Execute>, Duration),
        clock: Arc<dyn Clock>,
        evidence: Evidence,
    ) -> Arc<Self> {
        Arc::new(Self {
            map,
            cluster: ClusterStore::new(execute.clone(), timeout),
            audit: Audit::new(execute, clock),
            node,
            evidence,
            running: Mutex::default(),
            started: Instant::now(),
            has_tried_all: AtomicBool::new(false),
        })
    }

    /// The converted policy of `env`.
    pub(crate) async fn policy(self: &Arc<Self>, env: &str) -> Outcome {
        match self.map.policy(env) {
            Some(policy) if policy.is_converted() => Ok(policy),
            _ => self.join(env).await,
        }
    }

    /// The conversion runs in a task, so that it completes even if it takes longer than any caller waits.
    fn join(self: &Arc<Self>, env: &str) -> Shared<BoxFuture<'static, Outcome>> {
        let start = || {
            let (this, name) = (self.clone(), env.to_owned());
            let task = tokio::spawn(async move { this.convert(&name).await });
            let (this, env) = (self.clone(), env.to_owned());
            let outcome = async move {
                let ended = task.await.map_err(|error| error.to_string());
                this.running.lock().remove(&env);
                ended.and_then(|outcome| outcome.map_err(|failure| failure.message)).map_err(|reason| {
                    let message = format!(
                        "the policy of environment `{env}` is from an earlier release, and could not be converted yet: {reason}; retry"
                    );
                    Failure::new(ErrorCode::Unavailable, message, Retry::Safe)
                })
            };
            let outcome = outcome.boxed().shared();
            // Otherwise the entry would stay, with an outdated outcome, if every caller gave up.
            tokio::spawn(outcome.clone());
            outcome
        };
        self.running.lock().entry(env.to_owned()).or_insert_with(start).clone()
    }

    async fn convert(&self, env: &str) -> Outcome {
        let scope = Scope { env: env.to_owned(), request_id: yunbase_base::ids::request_id() };
        for _ in 0..ATTEMPTS_MAX {
            let mut changes = Changes::default();
            let stored = self.read::<PolicyRecord>(POLICIES, env, &mut changes).await?;
            let before = Policy::from(stored.map(|kept| kept.record).unwrap_or_default());
            if before.is_converted() {
                return Ok(Arc::new(before));
            }
            // The lists must be those of the present functions, which a restore or a deletion replaces.
            self.read::<Document>(RESTORED, env, &mut changes).await?;
            if self.read::<Document>(ENVIRONMENTS, env, &mut changes).await?.is_none() {
                return Err(Failure::new(ErrorCode::InvalidEnv, "the environment does not exist", Retry::Never));
            }
            let lists = self.evidence.lists(&scope, &before).await?;
            let summary = Vec::from_iter(lists.iter().map(|(function, list)| format!("callers.{function}={list}")));
            let summary = summary.join(", ");
            let after = before.converted(lists);
            changes.put(POLICIES, env, &after.record(env))?;
            let origin =
                Origin { by: format!("node:{}", self.node), from: String::new(), request_id: scope.request_id.clone() };
            changes.tell(self.audit.entry(&origin, &Act::new("policy.convert", env).with(summary.clone()))?);
            if self.cluster.commit(changes).await? {
                tracing::info!(env, lists = summary, "converted the policy of an earlier release");
                return Ok(Arc::new(after));
            }
        }
        Err(Failure::new(ErrorCode::ServerTimeout, "the environment is being modified concurrently", Retry::Safe))
    }

    /// Reads the cluster's record of `env`, and makes `changes` depend on it.
    async fn read<T: serde::de::DeserializeOwned>(
        &self,
        collection: &str,
        env: &str,
        changes: &mut Changes,
    ) -> Result<Option<Kept<T>>, Failure> {
        let kept = self.cluster.kept_one(collection, env).await?;
        match &kept {
            Some(kept) => changes.expect_id(collection, env, kept),
            None => changes.expect_none(collection, env),
        }
        Ok(kept)
    }

    pub(crate) fn holds_readiness(&self) -> bool {
        !self.has_tried_all.load(Ordering::Relaxed) && self.started.elapsed() < READINESS_HOLD_MAX
    }

    /// Converts each environment as soon as it appears, while its logs still show who calls its functions.
    pub(crate) async fn run(self: Arc<Self>, mut stopping: watch::Receiver<bool>) {
        let mut changes = self.map.watch();
        let work = async {
            loop {
                let (map, mut has_failed) = (self.map.get(), false);
                for env in map.environments.keys() {
                    if let Err(failure) = self.policy(env).await {
                        tracing::warn!(env, %failure, "failed to convert the policy");
                        has_failed = true;
                    }
                }
                // A map without settings has not been loaded yet.
                self.has_tried_all.fetch_or(map.settings.is_some(), Ordering::Relaxed);
                if has_failed {
                    tokio::time::sleep(RETRY_PAUSE).await;
                } else if changes.changed().await.is_err() {
                    return;
                }
            }
        };
        tokio::select! {
            () = work => {}
            _ = stopping.wait_for(|stopping| *stopping) => {}
        }
    }
}
