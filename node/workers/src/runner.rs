//! Workers: prewarmed, assigned, reused, recycled; queues and their bounds.
//!
//! A call goes to a free worker of its version. If none is free, it waits, and `growth` decides whether another is taken from the
//! prewarmed ones. `pool` is plain data behind a lock; each worker is a task. `shared` schedules the calls that share workers.

mod budget;
mod compiled;
#[cfg(test)]
mod connections_test;
mod crashes;
mod findings;
#[cfg(test)]
mod functions_test;
mod gateway;
mod growth;
mod holder;
mod job;
#[cfg(test)]
mod kit_test;
#[cfg(test)]
mod neighbours_test;
mod pace;
#[cfg(test)]
mod pauses_test;
mod pool;
#[cfg(test)]
mod pool_test;
mod preload;
mod prewarm;
mod shared;
mod timers;
#[cfg(test)]
mod unawaited_test;

use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use tokio::sync::oneshot;
use tokio::time::timeout_at;
use yunbase_base::functions::pause::Paused;
use yunbase_load::{Bottleneck, Forecast};
pub use yunbase_workers_types::Gateway;

pub(crate) use self::budget::Charge;
pub(crate) use self::compiled::Compiled;
pub(crate) use self::findings::Findings;
pub(crate) use self::holder::HeldCounts;
pub use self::holder::Holder;
use self::job::Answer;
pub(crate) use self::job::Job;
pub(crate) use self::pool::Place;
use self::pool::{Placed, Pool};
use self::prewarm::Prewarmed;
use self::shared::Shared;
pub(crate) use self::shared::{Entry, Family, PROCESS_VARIABLES, Seat};
pub(crate) use self::timers::Timers;
use crate::call::{CallError, Completion, Invocation, LateOutput, Observed, Reason, Version};
use crate::egress::{OnBlocked, Policy};
use crate::inspector::Inspector;
use crate::limits::RunnerLimits;
use crate::sandbox::{Gauge, Launcher, SandboxError};
use crate::server::{Host, Lease};

/// What a runner needs.
#[derive(Debug)]
pub struct RunnerOptions {
    /// Starts its workers.
    pub launcher: Launcher,
    /// Its bounds.
    pub limits: RunnerLimits,
    /// What functions may reach outside.
    pub policy: Policy,
    /// The way to the cluster.
    pub gateway: Arc<dyn Gateway>,
    /// A folder whose `node_modules` has the packages that most functions use, such as `wx-server-sdk`: some workers load
    /// them ahead. They are those that its `package.json` depends on. It is the folder that the launcher's workers share.
    /// `None` = functions bring their own.
    pub preload: Option<PathBuf>,
}

/// What a runner is doing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RunnerFacts {
    /// Workers without a function.
    pub prewarmed: usize,
    /// Workers with one.
    pub assigned: usize,
    /// Calls that run.
    pub running: usize,
    /// Calls that wait for a worker.
    pub waiting: usize,
}

/// Runs functions.
#[derive(Debug, Clone)]
pub struct Runner {
    pool: Arc<Pool>,
    shared: Arc<Shared>,
    /// Whose shared workers run the calls made through this handle.
    group: Option<Group>,
    /// How many running calls are above those made through this handle.
    depth: u32,
    is_urgent: bool,
    caller: Option<Weak<()>>,
    pauses: Option<Arc<dyn Paused>>,
}

/// Derived from secrets, so it is never shown.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Group(Arc<str>);

impl std::fmt::Debug for Group {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Group").finish_non_exhaustive()
    }
}

/// A call that was not taken by any worker.
fn refused(reason: Reason) -> CallError {
    CallError { reason, ended: None }
}

/// A call whose worker was taken away without an answer: it may have begun.
fn cut_off() -> CallError {
    CallError { reason: Reason::CutOff, ended: Some(Box::default()) }
}

fn unobserved(error: CallError) -> (Answer, Observed) {
    (Err(error), Observed::default())
}

impl Runner {
    /// Starts a runner with its first workers.
    pub async fn start(options: RunnerOptions) -> Result<Self, SandboxError> {
        let limits = Arc::new(options.limits.clone());
        let prewarmed = Prewarmed::start(options, &limits).await?;
        let pool = Pool::start(prewarmed, limits);
        Ok(Self {
            shared: Shared::start(pool.clone()),
            pool,
            group: None,
            depth: 0,
            is_urgent: false,
            caller: None,
            pauses: None,
        })
    }

    /// Bounds the memory of this process and its workers together. Call it before any function runs.
    pub fn limit_memory(&self, total_mib: u64) {
        let budget = self.pool.budget();
        budget.limit(total_mib);
        budget.set_node_kib(Gauge::node_kib());
        Launcher::size_tmp(total_mib);
        let workers_mib = budget.total_mib();
        tracing::info!(total_mib, workers_mib, "memory budget for function workers");
    }

    /// Reports the connections that it blocks. Call it before any function runs.
    pub fn on_blocked(&self, tell: OnBlocked) {
        self.pool.prewarmed().egress().on_blocked.get_or_init(|| tell);
    }

    /// Lets a debugger attach through `inspector`. No function then shares a worker, because any may have to wait for a paused one.
    /// Call it before any function runs.
    pub fn inspect(&self, inspector: Arc<Inspector>) {
        self.pool.inspector.get_or_init(|| inspector);
    }

    /// Keeps what it learns about versions in `file`, across restarts. Call it before any function runs.
    pub fn keep_findings_in(&self, file: PathBuf) {
        self.pool.findings().open(file);
    }

    /// What a version has done to a shared worker, also before a restart.
    pub fn harm_of(&self, version_id: &str, package: &str) -> Option<String> {
        self.pool.findings().harm(version_id, package)
    }

    /// Whether a timer of a version has sent a request after a later call had taken its instance.
    pub fn has_late_timer(&self, version_id: &str, package: &str) -> bool {
        self.pool.findings().has_late_timer(version_id, package)
    }

    /// The same runner, for calls that have `depth` running calls above them.
    #[must_use]
    pub fn at_depth(&self, depth: u32) -> Self {
        let mut runner = self.clone();
        runner.depth = depth;
        runner
    }

    /// The same runner, for calls that go before others of their depth, even into a full queue. The caller bounds their number.
    #[must_use]
    pub fn urgent(self, is_urgent: bool) -> Self {
        Self { is_urgent, ..self }
    }

    /// The same runner, for calls that do not start after a long wait if `caller` is gone.
    #[must_use]
    pub fn awaited_by(self, caller: Option<Weak<()>>) -> Self {
        Self { caller, ..self }
    }

    /// The same runner, for a call whose `pauses` count against neither its time limit nor its deadline.
    #[must_use]
    pub fn pausing(self, pauses: Arc<dyn Paused>) -> Self {
        Self { pauses: Some(pauses), ..self }
    }

    /// The same runner, for versions that may share workers with the others of `group`. They must be of one environment and have the
    /// same secrets. With `None`, or where a version cannot share, it runs in processes of its own.
    #[must_use]
    pub fn sharing(&self, group: Option<&str>) -> Self {
        let mut runner = self.clone();
        runner.group = group.filter(|_| self.pool.inspector.get().is_none()).map(|group| Group(group.into()));
        runner
    }

    /// Why a version does not run in shared workers, once that has been tried.
    pub fn why_alone(&self, version_id: &str) -> Option<String> {
        match self.pool.inspector.get() {
            Some(_) => Some("the node was started with --inspect".to_owned()),
            None => self.shared.why_alone(version_id),
        }
    }

    /// The packages that shared workers may still read, also of retired versions.
    pub fn packages_in_use(&self) -> Vec<String> {
        self.shared.packages()
    }

    fn job(&self, deadline: Instant) -> (Job, oneshot::Receiver<(Answer, Observed)>) {
        let (mut job, answer) = Job::new(deadline);
        (job.is_nested, job.depth) = (self.depth > 0, self.depth);
        (job.is_urgent, job.caller) = (self.is_urgent, self.caller.clone());
        job.pauses.clone_from(&self.pauses);
        (job, answer)
    }

    /// Runs a function once. The call goes on and is counted when this is dropped.
    pub async fn call(&self, version: &Arc<Version>, invocation: Invocation) -> Result<Completion, CallError> {
        self.call_with(version, invocation, None).await
    }

    /// The same. What the call prints after its answer goes to `late_output`, or without one into the output of the next call.
    pub async fn call_with(
        &self,
        version: &Arc<Version>,
        invocation: Invocation,
        late_output: Option<LateOutput>,
    ) -> Result<Completion, CallError> {
        let called = self.call_observed(version, invocation, late_output, Instant::now());
        called.await.0
    }

    /// The same, for a call whose request reached the node at `arrived`.
    pub async fn call_observed(
        &self,
        version: &Arc<Version>,
        invocation: Invocation,
        late_output: Option<LateOutput>,
        arrived: Instant,
    ) -> (Result<Completion, CallError>, Observed) {
        let (bytes, bytes_max) = (invocation.event.len(), self.pool.limits().event_bytes_max);
        if bytes > bytes_max {
            return unobserved(refused(Reason::EventTooLarge { bytes, bytes_max }));
        }
        // A call that starts too late to finish would be killed with its worker, and the start of another would delay the rest.
        let left = invocation.deadline.saturating_duration_since(Instant::now());
        let (mut job, answer) = self.job(invocation.deadline - left.min(version.timeout) / 2);
        (job.invocation, job.late_output, job.arrived) = (Some(invocation), late_output, arrived);
        self.run(version, job, answer).await
    }

    /// Loads a version, so that its first call is warm; tells why it cannot be loaded.
    pub async fn prepare(&self, version: &Arc<Version>, deadline: Instant) -> Result<(), CallError> {
        let (job, answer) = self.job(deadline);
        self.run(version, job, answer).await.0.map(|_| ())
    }

    /// Loads the native addons in the package of `version` in a worker of their own, and says which this Node.js cannot use.
    pub async fn check_addons(&self, version: &Version, deadline: Instant) -> Option<String> {
        // `addons.js` knows this name.
        let module = ":addons".to_owned();
        let probe = Arc::new(Version { id: format!("{}{module}", version.id), module, ..version.clone() });
        let outcome = self.sharing(None).prepare(&probe, deadline).await;
        self.retire(|one| one.id == probe.id);
        match outcome.err()?.reason {
            Reason::NotLoaded(why, _) => Some(why),
            _ => None,
        }
    }

    /// A place for one request in a server of the HTTP function `version`, which is started if none has room.
    pub async fn lease(
        &self,
        version: &Arc<Version>,
        host: Arc<dyn Host>,
        deadline: Instant,
    ) -> Result<Lease, CallError> {
        let ((mut job, answer), (sender, lease)) = (self.job(deadline), oneshot::channel());
        job.request = Some((host, sender));
        self.run(version, job, answer).await.0?;
        lease.await.map_err(|_| cut_off())
    }

    async fn run(
        &self,
        version: &Arc<Version>,
        mut job: Job,
        mut answer: oneshot::Receiver<(Answer, Observed)>,
    ) -> (Answer, Observed) {
        if let Some(group) = self.group.as_ref().filter(|_| job.request.is_none()) {
            job = match self.shared.offer(group, version, job).await {
                Some(job) => job,
                None => return answer.await.unwrap_or_else(|_| unobserved(cut_off())),
            };
        }
        let deadline = job.deadline;
        match self.pool.submit(version, job) {
            Err(reason) => return unobserved(refused(reason)),
            Ok(Placed::Running) => {}
            Ok(Placed::Waiting(number)) => {
                // Once a worker has it, that worker watches the time.
                if let Ok(answer) = timeout_at(deadline.into(), &mut answer).await {
                    return answer.unwrap_or_else(|_| unobserved(cut_off()));
                }
                if let Some(why) = self.pool.withdraw(version, number) {
                    return unobserved(refused(Reason::NotStarted(why)));
                }
            }
        }
        answer.await.unwrap_or_else(|_| unobserved(cut_off()))
    }

    /// Ends the workers of versions that `is_over` says so of, each after its running calls.
    pub fn retire(&self, is_over: impl Fn(&Version) -> bool) {
        self.shared.retire(&is_over);
        self.pool.retire(is_over);
    }

    /// How long the oldest call has waited for a worker, among the versions that `is_meant` accepts.
    pub fn queue_delay(&self, is_meant: impl Fn(&Version) -> bool) -> Duration {
        let shared = self.shared.queue_delay(&is_meant);
        shared.max(self.pool.queue_delay(is_meant))
    }

    /// Whether to refuse a call of `function` that has the queues in `forecast` before it. `is_meant` accepts its versions.
    pub fn shed(&self, function: &str, is_meant: impl Fn(&Version) -> bool, forecast: Forecast) -> Option<Bottleneck> {
        let shared = self.shared.shed(function, &is_meant, forecast);
        shared.or_else(|| self.pool.shed(is_meant, forecast))
    }

    /// Whether a version that `is_meant` accepts has calls in a long queue of shared workers that is moving.
    pub fn is_crowded(&self, is_meant: impl Fn(&Version) -> bool) -> bool {
        self.shared.is_crowded(is_meant, Instant::now())
    }

    /// What occupies most busy instances of a version that `is_meant` accepts, unless running calls do.
    pub fn holder(&self, is_meant: impl Fn(&Version) -> bool) -> Option<Holder> {
        let shared = self.shared.holder(&is_meant);
        shared.or_else(|| self.pool.holder(is_meant))
    }

    /// What it is doing.
    pub fn facts(&self) -> RunnerFacts {
        self.shared.count(self.pool.facts())
    }

    /// Whether an answered call has work in progress, or a timer that is due before `deadline`.
    pub fn has_unawaited_work(&self, deadline: Instant) -> bool {
        self.pool.has_unawaited_work(deadline) || self.shared.has_unawaited_work(deadline)
    }

    /// Takes no more calls, waits for those that run until `deadline`, and ends all workers.
    pub async fn stop(&self, deadline: Instant) {
        for mut tasks in [self.shared.close(), self.pool.close()] {
            let all = async { while tasks.join_next().await.is_some() {} };
            let _ = timeout_at(deadline.into(), all).await;
            // Those that are left kill their processes when they are dropped.
            tasks.shutdown().await;
        }
        self.pool.prewarmed().stop().await;
    }
}
