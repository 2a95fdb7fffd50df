//! Loads the functions that were in use when the node stopped, most used first. It calls none of them.
//!
//! It gives way to calls that wait, and never ends a worker to make room for another.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use futures::{FutureExt as _, StreamExt as _, stream};
use tokio::time::sleep;
use yunbase_base::call::KeyDirectory as _;
use yunbase_workers::Runner;

use super::Deployer;
use super::ready::scope_of;
use crate::in_use::Used;
use crate::peer_client::Prepared;

/// How long the warm-up keeps a node from being ready. Calls that arrive meanwhile are served.
const UNREADY_MAX: Duration = Duration::from_secs(8);
/// By then, calls have loaded whatever is in use.
const WARM_UP_MAX: Duration = Duration::from_secs(60);
/// Enough to keep two cores busy while some loads wait for the same worker.
const LOADS_MAX: usize = 4;
/// Between two looks at what the warm-up waits for.
const PAUSE: Duration = Duration::from_millis(25);

/// The warm-up of a node.
pub(crate) struct WarmUp {
    functions: Vec<Used>,
    began: OnceLock<Instant>,
    is_over: AtomicBool,
    /// The runner counts loads in progress as calls that wait.
    loading: AtomicUsize,
    loaded: AtomicUsize,
}

impl WarmUp {
    pub(crate) fn of(functions: Vec<Used>) -> Self {
        Self {
            is_over: AtomicBool::new(functions.is_empty()),
            functions,
            began: OnceLock::new(),
            loading: AtomicUsize::new(0),
            loaded: AtomicUsize::new(0),
        }
    }

    /// Whether load balancers should still wait for it.
    pub(crate) fn holds_readiness(&self) -> bool {
        let is_recent = |began: &Instant| began.elapsed() < UNREADY_MAX;
        !self.is_over.load(Ordering::Relaxed) && self.began.get().is_none_or(is_recent)
    }

    /// Only the first run does anything.
    pub(crate) async fn run(&self, deployer: &Deployer) {
        let began = Instant::now();
        if self.functions.is_empty() || self.began.set(began).is_err() {
            return;
        }
        let packages = &deployer.0.packages;
        // This needs neither the cluster map nor a leader, so it runs ahead of the loads.
        let verify = async {
            for used in &self.functions {
                packages.verify(&used.package).await;
            }
        };
        let all = async { tokio::join!(verify, self.load_all(deployer)) };
        let _ = tokio::time::timeout(WARM_UP_MAX, Box::pin(all)).await;
        self.is_over.store(true, Ordering::Relaxed);
        packages.forget_rechecks();
        tracing::info!(
            in_use = self.functions.len(),
            loaded = self.loaded.load(Ordering::Relaxed),
            took_ms = began.elapsed().as_millis() as u64,
            "loaded the functions that were in use"
        );
    }

    async fn load_all(&self, deployer: &Deployer) {
        // The runner takes the addresses that functions may not reach from the map.
        while deployer.0.map.get().settings.is_none() {
            sleep(PAUSE).await;
        }
        // Calls will probably be forwarded, and a runner that starts now would not see a repair.
        if deployer.0.engine.missing_runtime().is_some() && deployer.0.map.get().nodes.len() > 1 {
            return;
        }
        let Ok(runner) = deployer.0.engine.runner().await else {
            return;
        };
        let mut steps = Vec::new();
        for used in &self.functions {
            steps.push(self.load(deployer, &runner, used).boxed());
        }
        let mut loads = stream::iter(steps).buffer_unordered(LOADS_MAX).boxed();
        while loads.next().await.is_some() {}
        // The loads have taken the spare workers, whose successors would take a core from the first calls.
        while runner.is_starting_spares() {
            sleep(PAUSE).await;
        }
    }

    /// A function that is gone or cannot be loaded is left out. Its next call reports why.
    async fn load(&self, deployer: &Deployer, runner: &Runner, used: &Used) {
        let (parts, env) = (&deployer.0, used.env.as_str());
        let scope = scope_of(env);
        // The read is linearizable, because the replica may have a version that was replaced while the node was down.
        let (kept, version) = loop {
            if !parts.map.has_env(env) {
                return;
            }
            match deployer.live(&scope, &used.function).await {
                Ok(Some(live)) => break live,
                Ok(None) => return,
                Err(_) => sleep(PAUSE).await,
            }
        };
        if parts.packages.ready(env, &version).await.is_err() {
            return;
        }
        loop {
            let loading = self.loading.load(Ordering::Relaxed);
            match runner.has_room_for(loading + 1) {
                false if loading == 0 => return,
                true if runner.facts().waiting <= loading => break,
                _ => sleep(PAUSE).await,
            }
        }
        let prepared = Prepared { function: kept.record, version };
        self.loading.fetch_add(1, Ordering::Relaxed);
        let (_, outcome) = deployer.load(env, runner, &prepared).await;
        self.loading.fetch_sub(1, Ordering::Relaxed);
        if matches!(outcome, Ok(Ok(()))) {
            self.loaded.fetch_add(1, Ordering::Relaxed);
        }
    }
}
