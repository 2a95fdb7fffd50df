//! Assembles the function subsystem of a node, and starts and stops its background tasks.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use futures::future::BoxFuture;
use prometheus_client::registry::Registry as MetricsRegistry;
use tokio::sync::watch;
use yunbase_auth::Auth;
use yunbase_auth::grpc::Authenticator;
use yunbase_base::admission::{Admission, Declarations};
use yunbase_base::call::{Execute, Failure};
use yunbase_base::clock::Clock;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::functions::call::{CallFunctions, FunctionBackend};
use yunbase_base::functions::keys::FunctionKeys;
use yunbase_base::functions::paths::Paths;
use yunbase_base::leadership::Lead;
use yunbase_base::system_store::Scope;
use yunbase_files::Files;
use yunbase_insight::Recorder;
use yunbase_net::connections::drain::Drain;
use yunbase_net::inside::Inside;
use yunbase_net::peer_proto::FunctionsReport;
use yunbase_net::peers::EndpointFactory;
use yunbase_proxy::HttpFunctions;
use yunbase_workers::Gateway;

use crate::access::{DeployedFunctions, Exposure, Receivers};
use crate::background::Background;
use crate::calls::{self, Calls};
use crate::catch_up::Progress;
use crate::clock_steps::{ClockSteps, Earliest, Latest};
use crate::cluster_clock::ClusterClock;
use crate::conversion::{Conversions, Evidence};
use crate::debugger::{Debugger, Inspected};
use crate::delayed::Intake;
use crate::deploy::{self, Deployer, Live, WarmUp};
use crate::deployed::{Deployed, describe};
use crate::engine::{Engine, EngineOptions};
use crate::fences::{Fences, isolation_of};
use crate::hosts::{self, Hosts};
use crate::identity::Identities;
use crate::in_use::InUse;
use crate::logs::CallLog;
use crate::metrics::CallMetrics;
use crate::packages::Packages;
use crate::peer_client::PeerClient;
use crate::permissions::Permissions;
use crate::registry::Registry;
use crate::runs::{CutOffCall, Runs};
use crate::secrets::Secrets;
use crate::sharing::{Alone, Sharing};
use crate::{FunctionService, PeerFunctions, changes, retention, store, timers};

/// The components that [`NodeFunctions`] is built from.
pub struct FunctionDependencies {
    /// This node.
    pub node: u64,
    /// Executes document operations.
    pub execute: Arc<dyn Execute>,
    /// The groups that this node leads.
    pub lead: Arc<dyn Lead>,
    /// Counts calls.
    pub recorder: Arc<Recorder>,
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
    /// Serves functions' requests to the cluster.
    pub gateway: Arc<dyn Gateway>,
    /// Timeout of a document operation.
    pub timeout: Duration,
}

/// The functions of a node.
#[derive(Clone)]
pub struct NodeFunctions {
    calls: Calls,
    pub(crate) deployer: Deployer,
    engine: Engine,
    packages: Packages,
    log: CallLog,
    keys: FunctionKeys,
    paths: Paths,
    pub(crate) background: Arc<Background>,
    cluster_clock: Arc<ClusterClock>,
    warm_up: Arc<WarmUp>,
}

type StartJob = fn(NodeFunctions, watch::Receiver<bool>) -> BoxFuture<'static, ()>;

impl NodeFunctions {
    /// The background tasks by name, for a supervisor. Each can be started again after a panic.
    pub const JOBS: &'static [(&'static str, StartJob)] = &[
        ("function-logs", |this, stop| Box::pin(this.log.run(stop))),
        ("function-log-retention", |this, stop| {
            let map = this.calls.parts().map.clone();
            Box::pin(retention::run(this.background, map, stop))
        }),
        ("function-packages", |this, stop| Box::pin(this.packages.run(this.engine, stop))),
        ("function-sharing", |this, stop| Box::pin(this.calls.parts().sharing.clone().run(stop))),
        ("function-warm-up", |this, stop| Box::pin(this.keep_warm(stop))),
        ("policy-conversion", |this, stop| Box::pin(this.calls.parts().conversions.clone().run(stop))),
        ("cluster-clock", |this, stop| Box::pin(this.cluster_clock.run(stop))),
        ("timers", |this, stop| Box::pin(this.run_timers(stop))),
        ("triggers", |this, stop| Box::pin(changes::run(this.background, stop))),
    ];

    /// Functions over these parts.
    pub fn new(parts: FunctionDependencies) -> anyhow::Result<Self> {
        let FunctionDependencies {
            node,
            execute,
            lead,
            recorder,
            map,
            endpoints,
            files,
            auth,
            clock,
            options,
            gateway,
            timeout,
        } = parts;
        let store = store::open(execute.clone(), timeout);
        let secrets = Secrets::of_cluster(map.clone());
        let has_replica = {
            let lead = lead.clone();
            Arc::new(move |env: &str| lead.has_replica_of(env))
        };
        let registry = Registry::new(store.clone(), secrets.clone(), has_replica);
        let permissions = Permissions::new(options.packages());
        let packages = Packages::open(files, options.packages(), options.isolation_min);
        let packages =
            packages.with_context(|| format!("failed to open the packages in {}", options.packages().display()))?;
        let in_use = InUse::open(options.folder.join("in-use"));
        let warm_up = Arc::new(WarmUp::of(in_use.list()));
        let engine = Engine::new(options, map.clone(), gateway);
        engine.trace_blocked(recorder.clone());
        let sharing = Sharing::new(map.clone(), packages.clone(), engine.clone());
        let keys = FunctionKeys::of_cluster(map.clone());
        let steps = ClockSteps::of(clock.clone());
        let log = CallLog::new(store.clone(), clock.clone(), node);
        let paths = Paths::new(store.clone());
        let others = Arc::new(PeerClient::new(node, map.clone(), endpoints));
        let hosts = Hosts(Arc::new(hosts::Parts {
            map: map.clone(),
            keys: keys.clone(),
            permissions: permissions.clone(),
            log: log.clone(),
            clock: clock.clone(),
            node,
        }));
        let is_silent = {
            let map = map.clone();
            move |peer| peer != node && map.fitness().is_silent(peer)
        };
        let has_left = {
            let others = others.clone();
            move |peer, token| -> BoxFuture<'static, bool> {
                let others = others.clone();
                Box::pin(async move { others.has_left(peer, token).await })
            }
        };
        let cluster_clock = ClusterClock::new(Arc::new(Earliest(steps.clone())), others.clone());
        let reader = execute.clone();
        let position = Arc::new(move |env: String| -> BoxFuture<'static, _> {
            let execute = reader.clone();
            Box::pin(async move {
                let deadline = Instant::now() + timeout;
                changes::position(&*execute, &env, deadline).await
            })
        });
        let deployer = Deployer::new(deploy::Parts {
            map: map.clone(),
            hosts: hosts.clone(),
            store: store.clone(),
            registry: registry.clone(),
            packages: packages.clone(),
            engine: engine.clone(),
            sharing: sharing.clone(),
            secrets,
            others: others.clone(),
            position,
            clock: cluster_clock.clone(),
        });
        let evidence = Evidence {
            store: store.clone(),
            registry: registry.clone(),
            packages: packages.clone(),
            deployer: deployer.clone(),
        };
        let conversions = Conversions::new((node, map.clone()), (execute, timeout), clock.clone(), evidence);
        let calls = Calls::new(calls::Parts {
            hosts,
            registry,
            packages: packages.clone(),
            engine: engine.clone(),
            sharing,
            in_use,
            identities: Identities::new(keys.clone(), permissions, Some(auth), Arc::new(Latest(steps))),
            runs: Runs::new(store.clone(), clock.clone(), node).with_silence(is_silent).with_peers(Box::new(has_left)),
            fences: Fences::new(store.clone(), isolation_of(node, map.clone())),
            drain: Arc::default(),
            map: map.clone(),
            log: log.clone(),
            refusals: calls::Refusals::default(),
            lines: calls::Lines::default(),
            metrics: CallMetrics::default(),
            recorder,
            others: others.clone(),
            clock,
            node,
            receivers: Receivers::new(store.clone()),
            conversions,
            delayed: Intake { store: store.clone(), keys: keys.clone(), clock: cluster_clock.clone() },
            admission: OnceLock::new(),
        });
        let processors = parking_lot::Mutex::new(yunbase_load::Processors::default());
        let background = Arc::new(Background {
            store,
            functions: Arc::new(calls.clone()),
            lead,
            clock: cluster_clock.clone(),
            payments: OnceLock::new(),
            progress: Progress::default(),
            idle_cores: Box::new(move || processors.lock().idle_cores()),
        });
        Ok(Self { calls, deployer, engine, packages, log, keys, paths, background, cluster_clock, warm_up })
    }

    /// Subjects all calls to the invoke rules and quotas of `admission`. Only the first call has an effect.
    pub fn admit_with(&self, admission: Arc<dyn Admission>) {
        self.calls.parts().runs.admit_with(admission.clone());
        self.calls.parts().admission.get_or_init(|| admission);
    }

    /// Waits for the clock comparison first: times skipped by a wrong clock are lost.
    async fn run_timers(self, mut stopping: watch::Receiver<bool>) {
        tokio::select! {
            () = self.cluster_clock.compared() => {}
            _ = stopping.wait_for(|stopping| *stopping) => return,
        }
        timers::run(self.background, stopping).await;
    }

    /// Loads the functions that the last process had in use, and lists those of this one for the next. Probes the host after
    /// the loading, which readiness waits for.
    async fn keep_warm(self, mut stopping: watch::Receiver<bool>) {
        let listing = self.calls.parts().in_use.clone().run(stopping.clone());
        let work = async {
            self.warm_up.run(&self.deployer).await;
            self.probe_host().await;
            self.engine.watch_for_repair().await;
        };
        let loading = async {
            tokio::select! {
                () = Box::pin(work) => {}
                _ = stopping.wait_for(|stopping| *stopping) => {}
            }
        };
        tokio::join!(listing, loading);
    }

    /// Finds out what this host lacks for functions, for [`Self::report`]. Does nothing once the answer cannot change.
    pub async fn probe_host(&self) {
        Box::pin(self.engine.probe()).await;
    }

    /// Whether the node has just started, and is still loading the functions that were in use, or converting policies.
    pub fn is_warming_up(&self) -> bool {
        self.warm_up.holds_readiness() || self.calls.parts().conversions.holds_readiness()
    }

    /// The functions of an environment, or `only` that one, each with the reason why it has its own processes on this node.
    pub async fn sharing(&self, scope: &Scope, only: Option<&str>) -> Result<Vec<(String, Option<Alone>)>, Failure> {
        let lives = match only {
            None => self.deployer.list(scope).await?,
            Some(name) => {
                let live = self.deployer.live(scope, name).await?;
                let live = live.map(|(kept, version)| Live { function: kept.record, version });
                live.into_iter().collect()
            }
        };
        Ok(self.calls.parts().sharing.list(&scope.env, lives).await)
    }

    /// The backend through which endpoints call functions.
    pub fn door(&self) -> FunctionBackend {
        FunctionBackend { calls: Arc::new(self.calls.clone()), keys: self.keys.clone(), paths: self.paths.clone() }
    }

    /// Runs functions.
    pub fn calls(&self) -> Arc<dyn CallFunctions> {
        Arc::new(self.calls.clone())
    }

    /// Routes paths to functions, and streams requests to HTTP functions.
    pub fn http(&self) -> Arc<dyn HttpFunctions> {
        Arc::new(self.calls.clone())
    }

    /// Lets HTTP functions use a Python interpreter. Call it before any function runs.
    pub fn use_python(&self, interpreter: PathBuf) {
        self.engine.use_python(interpreter);
    }

    /// Listens for a debugger of one function. Only a development node may call it, and before any function runs.
    pub fn debugger(&self, inspected: &Inspected) -> anyhow::Result<Debugger> {
        Debugger::listen(self.calls.clone(), inspected)
    }

    /// Bounds the memory of the node and its workers together. Call it before any function runs.
    pub fn limit_memory(&self, total_mib: u64) {
        self.engine.limit_memory(total_mib);
    }

    /// Describes the live functions of an environment for `doctor`. `with_openid` also searches their code.
    pub async fn exposures(&self, scope: &Scope, with_openid: bool) -> Result<Vec<Exposure>, Failure> {
        let functions = self.deployer.list(scope).await?;
        Box::pin(self.calls.parts().exposures(scope, &functions, with_openid)).await
    }

    /// The live functions of an environment, with the exposure of those in `examined`.
    pub async fn deployed(&self, scope: &Scope, examined: &[String]) -> Result<Vec<Deployed>, Failure> {
        let lives = self.deployer.list(scope).await?;
        Box::pin(describe(self.calls.parts(), scope, lives, examined)).await
    }

    /// Whether a function has the invoke rule of triggered functions, because it sends sign-in codes.
    pub async fn is_closed_as_sender(&self, scope: &Scope, name: &str) -> Result<bool, Failure> {
        let parts = self.calls.parts();
        parts.is_closed_as_sender(scope, &parts.map.policy(&scope.env).unwrap_or_default(), name).await
    }

    /// The list of callers of a function, without the entries that a rollback or a restore withholds.
    pub async fn admitted_callers(&self, scope: &Scope, name: &str) -> Result<Option<String>, Failure> {
        self.deployer.admitted_callers(scope, name).await
    }

    /// The functions that payment notices or pushed messages have reached.
    pub fn notice_receivers<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<BTreeSet<String>, Failure>> {
        Box::pin(self.calls.parts().notice_receivers(scope))
    }

    /// Converts policies, and checks their changes against the deployed functions.
    pub fn declarations(&self) -> Arc<dyn Declarations> {
        let (calls, deployer) = (self.calls.clone(), self.deployer.clone());
        Arc::new(DeployedFunctions { calls, deployer })
    }

    /// The functions whose timers have sent a request during a later call on this node.
    pub async fn with_late_timers(&self, scope: &Scope) -> Result<Vec<String>, Failure> {
        let lives = self.deployer.list(scope).await?;
        let sharing = &self.calls.parts().sharing;
        Ok(sharing.with_late_timers(&scope.env, lives))
    }

    /// The functions whose answered calls keep further calls out.
    pub fn held(&self) -> &crate::Held {
        self.calls.parts().sharing.held()
    }

    /// The calls of an environment that were cut off after an effect in the last day, newest first.
    pub fn cut_off_calls<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<Vec<CutOffCall>, Failure>> {
        Box::pin(self.calls.parts().runs.cut_off(scope))
    }

    /// The gRPC service.
    pub fn service(&self, door: Authenticator) -> FunctionService {
        FunctionService::new(self.calls.clone(), self.deployer.clone(), door)
    }

    /// The peer service.
    pub fn peer_service(&self) -> PeerFunctions {
        PeerFunctions::new(self.calls.clone(), self.deployer.clone(), self.cluster_clock.own())
    }

    /// How functions run here.
    pub fn report(&self) -> FunctionsReport {
        self.engine.report()
    }

    /// Adds this node's function metrics to a metrics page.
    pub fn register_metrics(&self, page: &mut MetricsRegistry) {
        let metrics = &self.calls.parts().metrics;
        metrics.register(page, &self.engine.facts());
    }

    /// Makes `inside` run the requests of functions behind the fences of their calls.
    pub fn fence(&self, inside: &Inside) {
        let fences = self.calls.parts().fences.clone();
        inside.fence_with(Arc::new(move |key_id: &str| fences.of_key(key_id)));
    }

    /// The calls in progress. Once it is closed, no calls of peers, timers, triggers or notices start.
    pub fn drain(&self) -> &Drain {
        &self.calls.parts().drain
    }

    /// Whether an answered call has work in progress, or a timer that is due before `deadline`.
    pub fn has_unawaited_work(&self, deadline: Instant) -> bool {
        self.engine.started().is_some_and(|runner| runner.has_unawaited_work(deadline))
    }

    /// Writes the log entries of the calls that have ended. Returns whether all were written.
    pub fn flush_log(&self) -> BoxFuture<'_, bool> {
        Box::pin(self.log.write())
    }

    /// Stops all workers; running calls have until `deadline`.
    pub async fn stop(&self, deadline: Instant) {
        self.engine.stop(deadline).await;
    }
}
