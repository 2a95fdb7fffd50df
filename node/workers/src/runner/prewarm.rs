//! Workers that wait without a function. Starting Node.js takes 40 ms and more, loading its usual packages 350; a call shall wait for
//! neither.
//!
//! Ready workers lie in a bounded queue, and whoever fills it waits for a free place there: so there are never too many, and the next
//! one starts when one is taken. Only the first of each kind is kept regardless of demand and of the memory budget.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use parking_lot::Mutex;
use tokio::sync::{Mutex as AsyncMutex, Notify, Semaphore, mpsc};
use tokio::task::JoinSet;

use super::budget::{Budget, Charge};
use super::compiled::CompiledCode;
use super::preload::Preload;
use super::{Gateway, Runner, RunnerOptions, gateway};
use crate::activity::Activity;
use crate::call::Version;
use crate::egress::{Egress, Policy};
use crate::limits::{CRASH_PAUSE, IDLE_START_MAX, RunnerLimits, SPARE_IDLE_MAX, START_PAUSE};
use crate::sandbox::{Launcher, Priority, SandboxError};
use crate::worker::{Network, Start, StartPreload, Worker, scripts};

/// Where a worker in a network of its own finds the way out.
const PROXY_PORT: u16 = 3128;

type Ready = Result<Worker, SandboxError>;

/// How workers are made.
#[derive(Debug)]
struct Maker {
    policy: Arc<Policy>,
    launcher: Launcher,
    limits: Arc<RunnerLimits>,
    gateway: Arc<dyn Gateway>,
    /// Of the listener for workers that share the machine's network.
    gateway_port: u16,
    preload: Option<Preload>,
    compiled: CompiledCode,
    budget: Arc<Budget>,
    /// One start at a time for each core: more would only slow each other, and the calls.
    starts: Semaphore,
    cores: usize,
}

/// Workers of one kind.
#[derive(Debug)]
struct Shelf {
    ready: AsyncMutex<mpsc::Receiver<Ready>>,
    count: Arc<AtomicUsize>,
    stock: Arc<Stock>,
}

/// Decides when a shelf gets another worker.
#[derive(Debug)]
struct Stock {
    /// Workers that are ready or starting, and when a function last asked for one of its own.
    state: Mutex<(usize, Option<Instant>)>,
    changed: Notify,
}

impl Stock {
    fn is_in_demand(&self) -> bool {
        let asked = self.state.lock().1;
        asked.is_some_and(|at| at.elapsed() < SPARE_IDLE_MAX)
    }

    /// Waits until another worker is wanted, and counts it.
    async fn order(&self, budget: &Arc<Budget>) -> Charge {
        loop {
            let changed = self.changed.notified();
            let wants_more = self.is_in_demand() && budget.has_room();
            {
                let mut state = self.state.lock();
                if wants_more || state.0 == 0 {
                    state.0 += 1;
                    return budget.force();
                }
            }
            changed.await;
        }
    }
}

#[derive(Debug)]
pub(super) struct Prewarmed {
    maker: Arc<Maker>,
    egress: Arc<Egress>,
    plain: Shelf,
    /// With packages loaded.
    laden: Option<Shelf>,
    tasks: Mutex<JoinSet<()>>,
}

fn io(what: &'static str) -> impl FnOnce(std::io::Error) -> SandboxError {
    move |error| SandboxError::Io { what, error }
}

impl Maker {
    async fn make(&self, is_ahead: bool) -> Ready {
        let _start = self.starts.acquire().await;
        self.start(is_ahead, Priority::Normal).await
    }

    async fn start(&self, is_ahead: bool, priority: Priority) -> Ready {
        let sandbox = self.launcher.launch_worker(priority).await?;
        let port = match sandbox.gateway {
            Some(_) => gateway::PORT,
            None => self.gateway_port,
        };
        let environment = BTreeMap::from([
            // On Windows a worker inherits the node's.
            #[cfg(unix)]
            ("PATH", "/usr/local/bin:/usr/bin:/bin".to_owned()),
            ("HOME", "/tmp".to_owned()),
            // Where client packages look for the cluster.
            ("TCB_CONTEXT_CNFG", format!(r#"{{"URL":"http://127.0.0.1:{port}/admin"}}"#)),
        ]);
        let proxy_port = sandbox.egress.as_ref().map(|_| PROXY_PORT);
        // A worker in the machine's network reaches the nodes by itself.
        let nodes = self.policy.doors.iter().filter(|_| proxy_port.is_some());
        let origins = nodes.map(|node| format!("http://{node}"));
        let network =
            Network { gateway_port: port, origins: origins.chain(self.gateway.public_url()).collect(), proxy_port };
        let start = Start {
            environment,
            network,
            preload: self.preload.as_ref().map(|preload| StartPreload {
                folder: &preload.folder,
                names: &preload.names,
                is_ahead,
            }),
            python: self.launcher.python(),
            line_bytes_max: self.limits.line_bytes_max,
            log_bytes_max: self.limits.log_bytes_max,
            result_bytes_max: self.limits.result_bytes_max,
        };
        let (to, compiled) = (self.gateway.clone(), is_ahead.then(|| self.compiled.of_packages()));
        let mut worker = Worker::start(sandbox, &start, &self.limits, to.clone(), compiled).await?;
        let activity = worker.activity().clone();
        worker.open_gateway(|listener| Box::pin(gateway::accept(listener, to, activity)));
        Ok(worker)
    }
}

impl Shelf {
    fn fill(maker: &Arc<Maker>, is_ahead: bool, mut first: Option<Worker>, tasks: &mut JoinSet<()>) -> Self {
        let places = maker.limits.prewarmed.max(1);
        let (put, ready) = mpsc::channel(places);
        let count = Arc::new(AtomicUsize::new(0));
        let stock = Arc::new(Stock { state: Mutex::new((0, None)), changed: Notify::new() });
        for _ in 0..places.min(maker.cores) {
            let (put, maker, count) = (put.clone(), maker.clone(), count.clone());
            let (mut first, stock) = (first.take(), stock.clone());
            tasks.spawn(async move {
                while let Ok(place) = put.reserve().await {
                    let charge = stock.order(&maker.budget).await;
                    let mut made = match first.take() {
                        Some(worker) => Ok(worker),
                        None => maker.make(is_ahead).await,
                    };
                    if let Ok(worker) = &mut made {
                        worker.charge_to(charge);
                    }
                    let failed = made.as_ref().err().map(ToString::to_string);
                    count.fetch_add(1, Ordering::Relaxed);
                    place.send(made);
                    if let Some(error) = failed {
                        tracing::warn!(error, "cannot start a function worker; retrying");
                        tokio::time::sleep(START_PAUSE).await;
                    }
                }
            });
        }
        Self { ready: AsyncMutex::new(ready), count, stock }
    }

    /// Takes a worker, and expects that more will be needed.
    async fn take(&self) -> Ready {
        self.stock.state.lock().1 = Some(Instant::now());
        self.take_one().await
    }

    async fn take_one(&self) -> Ready {
        let Some(next) = self.ready.lock().await.recv().await else {
            return Err(SandboxError::Refused("this node is shutting down".into()));
        };
        self.removed();
        next
    }

    fn removed(&self) {
        self.count.fetch_sub(1, Ordering::Relaxed);
        self.stock.state.lock().0 -= 1;
        self.stock.changed.notify_waiters();
    }

    fn lapse(&self, is_over_budget: bool) {
        while (is_over_budget || !self.stock.is_in_demand())
            && self.count.load(Ordering::Relaxed) > 1
            && let Ok(mut ready) = self.ready.try_lock()
            && ready.try_recv().is_ok()
        {
            self.removed();
        }
        // The budget may have room again.
        self.stock.changed.notify_waiters();
    }
}

impl Runner {
    /// Whether it is starting a worker that no call waits for.
    pub fn is_starting_spares(&self) -> bool {
        self.pool.prewarmed().is_restocking()
    }
}

impl Prewarmed {
    /// Begins to start workers; fails if the first one cannot be started.
    pub(super) async fn start(options: RunnerOptions, limits: &Arc<RunnerLimits>) -> Result<Self, SandboxError> {
        let folder = &options.launcher.options().scripts;
        scripts::write(folder).map_err(io("write the worker's scripts"))?;
        let preload = options.preload.as_deref();
        let preload = preload.and_then(|preload| {
            let seen = options.launcher.shared().unwrap_or(preload);
            Preload::open(preload, seen)
        });
        if let (Some(folder), None) = (&options.preload, &preload) {
            tracing::warn!(?folder, "no packages found to preload for functions");
        }
        let listening = gateway::listen().await;
        let (listener, gateway_port) = listening.map_err(io("listen for connections from functions"))?;
        let cores = yunbase_load::cores();
        let policy = Arc::new(options.policy);
        let maker = Arc::new(Maker {
            policy: policy.clone(),
            launcher: options.launcher,
            limits: limits.clone(),
            gateway: options.gateway.clone(),
            gateway_port,
            preload,
            compiled: CompiledCode::new(),
            budget: Arc::default(),
            starts: Semaphore::new(cores),
            cores,
        });
        // The first one tells whether any can be started.
        let first = maker.make(false).await?;

        let mut tasks = JoinSet::new();
        tasks.spawn(gateway::accept(listener, options.gateway, Activity::new(false)));
        let plain = Shelf::fill(&maker, false, Some(first), &mut tasks);
        let laden = maker.preload.is_some();
        let laden = laden.then(|| Shelf::fill(&maker, true, None, &mut tasks));
        Ok(Self { maker, egress: Egress::new(policy), plain, laden, tasks: Mutex::new(tasks) })
    }

    async fn shelf_for(&self, version: &Arc<Version>) -> &Shelf {
        match &self.laden {
            Some(laden) if self.wants_packages(version).await => laden,
            _ => &self.plain,
        }
    }

    /// A worker that suits a version, started if none is ready.
    pub(super) async fn take(&self, version: &Arc<Version>) -> Ready {
        self.shelf_for(version).await.take().await
    }

    /// The same for a shared worker. Those are rarely needed, so no further workers are kept ready for them.
    pub(super) async fn take_to_share(&self, version: &Arc<Version>) -> Ready {
        self.shelf_for(version).await.take_one().await
    }

    /// A worker for an HTTP function, whose server loads packages in a process of its own.
    pub(super) async fn take_plain(&self) -> Ready {
        self.plain.take().await
    }

    /// A worker for a version in a crash loop: see `crashes`.
    pub(super) async fn start_on_probation(&self, version: &Arc<Version>) -> Ready {
        tokio::time::sleep(CRASH_PAUSE).await;
        let is_ahead = self.wants_packages(version).await;
        let start = self.maker.start(is_ahead, Priority::Idle);
        match tokio::time::timeout(IDLE_START_MAX, start).await {
            Ok(started) => started,
            Err(_) => self.take(version).await,
        }
    }

    /// Whether it uses packages that are loaded ahead.
    async fn wants_packages(&self, version: &Arc<Version>) -> bool {
        let (maker, version) = (self.maker.clone(), version.clone());
        let is_wanted = tokio::task::spawn_blocking(move || {
            let package = maker.launcher.options().packages.join(&version.package);
            let preload = maker.preload.as_ref();
            preload.is_some_and(|preload| preload.is_wanted(&package, &version.module))
        });
        is_wanted.await.unwrap_or(false)
    }

    /// Ends all but one of each kind, if nobody has taken any for a while or memory is short.
    pub(super) fn lapse(&self) {
        let is_over_budget = self.maker.budget.excess_kib() > 0;
        for shelf in std::iter::once(&self.plain).chain(&self.laden) {
            shelf.lapse(is_over_budget);
        }
    }

    pub(super) fn compiled(&self) -> &CompiledCode {
        &self.maker.compiled
    }

    pub(super) fn budget(&self) -> &Arc<Budget> {
        &self.maker.budget
    }

    pub(super) fn egress(&self) -> &Arc<Egress> {
        &self.egress
    }

    /// Whether a worker that was ordered for a shelf is not ready yet.
    fn is_restocking(&self) -> bool {
        let mut shelves = std::iter::once(&self.plain).chain(&self.laden);
        shelves.any(|shelf| shelf.stock.state.lock().0 > shelf.count.load(Ordering::Relaxed))
    }

    pub(super) fn len(&self) -> usize {
        let shelves = std::iter::once(&self.plain).chain(&self.laden);
        shelves.map(|shelf| shelf.count.load(Ordering::Relaxed)).sum()
    }

    /// Starts no more, and ends those that are ready.
    pub(super) async fn stop(&self) {
        let mut tasks = std::mem::take(&mut *self.tasks.lock());
        tasks.shutdown().await;
        for shelf in std::iter::once(&self.plain).chain(&self.laden) {
            while shelf.ready.lock().await.recv().await.is_some() {}
            shelf.count.store(0, Ordering::Relaxed);
        }
    }
}
