//! Schedules calls on shared workers, which hold instances of many functions (`worker/js/instances.js`).
//!
//! Versions that may share a process form a family. A family's calls wait in one lane, from which its workers take them as they have
//! time. While the cause of a failure is being sought, the suspects run in two further lanes (`suspects`). A call of a version that
//! cannot share is returned to the caller, who takes it to the pool.

mod backlog;
mod seat;
mod suspects;

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};
use tokio::task::JoinSet;
use yunbase_load::{Bottleneck, Forecast, Processors};

use self::backlog::Backlog;
pub(crate) use self::seat::Seat;
use self::suspects::Suspects;
use super::pace::Pace;
use super::pool::Pool;
use super::{Group, Holder, Job, RunnerFacts, refused};
use crate::call::{Reason, Version};

/// Variables that Node.js applies to a whole process. Only functions with equal values share one.
pub(crate) const PROCESS_VARIABLES: [&str; 4] = ["LANG", "LC_ALL", "NODE_TLS_REJECT_UNAUTHORIZED", "TZ"];
/// A function whose memory limit is higher keeps its own processes: a shared worker could not give it that much.
const FUNCTION_MIB_MAX: u32 = 512;
/// Bounds of one lane's queue, nested calls included. Its expected wait or `queue_max` usually ends admission earlier.
const WAITING_MAX: usize = 8192;
const WAITING_BYTES_MAX: usize = 64 << 20;
/// With this many waiting calls a lane is crowded, and the gateway holds further ones, so that a burst does not overflow it.
const CROWDED_CALLS: usize = 512;
/// A lane whose first call has waited longer is slow or stalled. Holding its calls would only delay those of other functions.
const CROWDED_WAIT_MAX: Duration = Duration::from_secs(2);
/// A lane gets a further worker when a call has waited this long or it is half crowded, a core is idle, and its newest worker has had
/// time to warm up.
const GROW_AFTER: Duration = Duration::from_millis(250);
const WARM_AFTER: Duration = Duration::from_secs(10);
const SWEEP_EVERY: Duration = Duration::from_millis(250);
/// Versions whose exclusion is remembered. One that is forgotten is tried again.
const EXCLUDED_MAX: usize = 8192;

/// A call that has not begun.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) version: Arc<Version>,
    pub(crate) job: Job,
    /// Returns the job if the version cannot share. Dropping it says that the job is answered from here.
    back: oneshot::Sender<Job>,
}

/// What the functions in one worker have in common.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Family {
    /// Stands for the environment and the secrets.
    group: Group,
    pub(crate) allowed_hosts: Vec<String>,
    pub(crate) variables: BTreeMap<&'static str, String>,
}

/// A family and the number of one of its lanes; 0 unless it is for suspects.
type LaneId = (Family, u64);

#[derive(Debug, Default)]
struct Lane {
    waiting: VecDeque<Entry>,
    waiting_bytes: usize,
    pace: Pace,
    backlog: Backlog,
    /// The workers that take calls or are starting, oldest first.
    open: Vec<u64>,
}

/// What the scheduler knows of a live worker.
#[derive(Debug)]
struct Occupant {
    since: Instant,
    wake: Arc<Notify>,
    versions: Vec<Arc<Version>>,
    /// The ids of versions that it has yet to forget.
    retired: Vec<String>,
    packages: Vec<String>,
    running: usize,
    /// When the next work of its answered calls is due.
    work_due: Option<Instant>,
    /// The versions whose busy instances are mostly held.
    holders: Vec<(Arc<Version>, Holder)>,
}

#[derive(Debug, Default)]
struct State {
    lanes: HashMap<LaneId, Lane>,
    workers: HashMap<u64, Occupant>,
    /// The versions that cannot share, by id, and why.
    excluded: HashMap<String, (Arc<Version>, String)>,
    suspects: HashMap<Family, Suspects>,
    last_number: u64,
    processors: Processors,
    is_closed: bool,
    tasks: JoinSet<()>,
}

#[derive(Debug)]
pub(super) struct Shared {
    state: Mutex<State>,
    pool: Arc<Pool>,
}

impl Family {
    pub(crate) fn group(&self) -> &str {
        &self.group.0
    }

    fn of(group: &Group, version: &Version) -> Self {
        let value = |name: &'static str| Some((name, version.environment.get(name)?.clone()));
        let mut allowed_hosts = version.allowed_hosts.clone();
        allowed_hosts.sort();
        Self {
            group: group.clone(),
            allowed_hosts,
            variables: PROCESS_VARIABLES.into_iter().filter_map(value).collect(),
        }
    }
}

impl Entry {
    /// When its caller stops waiting.
    pub(crate) fn deadline(&self) -> Instant {
        let invocation = self.job.invocation.as_ref();
        invocation.map_or(self.job.deadline, |invocation| invocation.deadline)
    }

    fn bytes(&self) -> usize {
        let invocation = self.job.invocation.as_ref();
        invocation.map_or(0, |invocation| invocation.event.len())
    }

    fn refuse(self, reason: Reason) {
        self.job.answer(Err(refused(reason)));
    }
}

impl Lane {
    fn oldest(&self) -> Option<Instant> {
        let admitted = self.waiting.iter().find(|entry| entry.job.is_ordinary());
        admitted.map(|entry| entry.job.queued)
    }

    /// `free`: the places that the queues of all lanes leave. A lane takes at most half of what the others leave.
    fn has_place(&self, free: usize, now: Instant) -> bool {
        let waiting = self.waiting.len();
        waiting < free.max(1) && self.pace.admits(waiting, self.oldest(), now)
    }

    fn admits(&self, entry: &Entry, free: usize, now: Instant) -> bool {
        self.waiting.len() < WAITING_MAX
            && self.waiting_bytes + entry.bytes() <= WAITING_BYTES_MAX
            && (!entry.job.is_ordinary() || self.has_place(free, now))
    }

    /// Nested calls go first, since their parents hold places. Urgent ones follow.
    fn push(&mut self, entry: Entry) {
        self.waiting_bytes += entry.bytes();
        let rank = |job: &Job| (!job.is_nested, !job.is_urgent, job.queued);
        let before = |other: &Entry| rank(&other.job) <= rank(&entry.job);
        let at = self.waiting.partition_point(before);
        self.waiting.insert(at, entry);
    }

    fn remove(&mut self, at: usize) -> Option<Entry> {
        let entry = self.waiting.remove(at)?;
        self.waiting_bytes -= entry.bytes();
        Some(entry)
    }

    fn extract(&mut self, is_meant: impl Fn(&Entry) -> bool) -> VecDeque<Entry> {
        if !self.waiting.iter().any(&is_meant) {
            return VecDeque::new();
        }
        let meant: VecDeque<Entry>;
        (meant, self.waiting) = self.waiting.drain(..).partition(is_meant);
        self.waiting_bytes -= meant.iter().map(Entry::bytes).sum::<usize>();
        meant
    }
}

impl State {
    fn exclude(&mut self, version: &Arc<Version>, why: String) {
        if self.excluded.len() >= EXCLUDED_MAX {
            self.excluded.clear();
        }
        if !self.excluded.contains_key(&version.id) {
            let function = version.function.as_str();
            tracing::info!(function, why, "a function runs in processes of its own");
            self.excluded.insert(version.id.clone(), (version.clone(), why));
        }
    }

    fn lane_of(&self, family: Family, version: &Version) -> LaneId {
        let suspects = self.suspects.get(&family);
        let number = suspects.and_then(|suspects| suspects.lane_of(&version.id));
        (family, number.unwrap_or(0))
    }
}

fn shutting_down() -> Reason {
    Reason::Unavailable("this node is shutting down".into())
}

impl Shared {
    pub(super) fn start(pool: Arc<Pool>) -> Arc<Self> {
        let state = Mutex::default();
        let shared = Arc::new(Self { state, pool });
        tokio::spawn(Self::sweep_regularly(Arc::downgrade(&shared)));
        shared
    }

    async fn sweep_regularly(shared: Weak<Self>) {
        loop {
            yunbase_jobs::pause(SWEEP_EVERY).await;
            let Some(shared) = shared.upgrade() else {
                return;
            };
            shared.sweep();
        }
    }

    /// Has a shared worker answer `job`, or returns it if its version cannot share.
    pub(super) async fn offer(self: &Arc<Self>, group: &Group, version: &Arc<Version>, job: Job) -> Option<Job> {
        let (back, returned) = oneshot::channel();
        let (family, version) = (Family::of(group, version), version.clone());
        {
            let mut state = self.state.lock();
            if version.memory_mib > FUNCTION_MIB_MAX {
                let why = format!("its memory limit is above {FUNCTION_MIB_MAX} MiB");
                state.exclude(&version, why);
            }
            if let Some(why) = self.pool.findings().harm(&version.id, &version.package) {
                state.exclude(&version, why);
            }
            self.place(&mut state, family, Entry { version, job, back }, true);
        }
        returned.await.ok()
    }

    /// Each waiting call holds one of the node's concurrent requests, and other requests must find one too.
    fn free_places(&self, state: &State) -> usize {
        let places = self.pool.limits().queue_max.saturating_mul(3) / 2;
        places.saturating_sub(state.lanes.values().map(|lane| lane.waiting.len()).sum())
    }

    /// Puts a call where its version runs now. Only one that `is_new` can be refused for the length of the queue.
    fn place(self: &Arc<Self>, state: &mut State, family: Family, entry: Entry, is_new: bool) {
        if state.is_closed {
            return entry.refuse(shutting_down());
        }
        if state.excluded.contains_key(&entry.version.id) {
            // Without a caller, nobody needs the call.
            let _ = entry.back.send(entry.job);
            return;
        }
        let id = state.lane_of(family, &entry.version);
        let free = self.free_places(state);
        let lane = state.lanes.entry(id.clone()).or_default();
        if is_new && !lane.admits(&entry, free, Instant::now()) {
            let waiting = lane.waiting.len();
            if waiting >= free || !lane.pace.is_cold(entry.job.queued) {
                lane.backlog.overflowed(&lane.waiting, &entry);
            }
            return entry.refuse(Reason::Overloaded(format!(
                "this node is at its capacity: {waiting} calls are waiting for a shared worker; retry later"
            )));
        }
        if entry.job.is_ordinary() {
            lane.backlog.offered(&entry);
        }
        lane.push(entry);
        if lane.open.is_empty() {
            return self.add_worker(state, &id);
        }
        for worker in lane.open.iter().filter_map(|id| state.workers.get(id)) {
            worker.wake.notify_one();
        }
    }

    /// Moves the waiting calls of a family to where their versions run now.
    fn rearrange(self: &Arc<Self>, state: &mut State, family: &Family) {
        let lanes = state.lanes.iter_mut().filter(|(id, _)| id.0 == *family);
        let mut entries = Vec::new();
        for (_, lane) in lanes {
            // The pace so far may be that of a function that is leaving.
            lane.pace = Pace::default();
            entries.extend(lane.extract(|_| true));
        }
        for entry in entries {
            self.place(state, family.clone(), entry, false);
        }
    }

    /// Starts a worker for a lane with waiting calls, if the memory budget allows it.
    fn add_worker(self: &Arc<Self>, state: &mut State, id: &LaneId) {
        let Some(lane) = state.lanes.get_mut(id) else {
            return;
        };
        let Some(first) = lane.waiting.front() else {
            return;
        };
        let budget = self.pool.budget();
        // The processes of a function that has harmed a worker must not take the memory for that worker's successor.
        let versions = state.workers.values().flat_map(|worker| &worker.versions);
        let is_successor = versions.filter(|one| one.id == first.version.id).count() == 1;
        let is_needed = lane.open.is_empty() && (first.job.is_nested || is_successor || state.workers.is_empty());
        let Some(charge) = budget.reserve().or_else(|| is_needed.then(|| budget.force())) else {
            return;
        };
        state.last_number += 1;
        let (number, wake) = (state.last_number, Arc::new(Notify::new()));
        lane.open.push(number);
        let occupant = Occupant {
            since: Instant::now(),
            wake: wake.clone(),
            versions: Vec::new(),
            retired: Vec::new(),
            packages: Vec::new(),
            running: 0,
            work_due: None,
            holders: Vec::new(),
        };
        state.workers.insert(number, occupant);
        let (shared, id, version) = (self.clone(), id.clone(), first.version.clone());
        // The seat is made inside the task, because dropping it takes the lock that is held here.
        state.tasks.spawn(async move {
            let seat = Seat::new(shared, id, number, wake);
            seat.employ(&version, charge).await;
        });
    }

    /// Refuses calls whose time is over, starts the workers that are missing, and forgets what is not used.
    fn sweep(self: &Arc<Self>) {
        let (now, mut state) = (Instant::now(), self.state.lock());
        while state.tasks.try_join_next().is_some() {}
        state.suspects.retain(|_, suspects| !suspects.are_old(now));
        let mut queued = Vec::new();
        state.lanes.retain(|id, lane| {
            for late in lane.extract(|entry| !entry.job.is_wanted(now)) {
                let why = "the node's shared workers are busy with calls or with work that calls did not await, or it has no memory for another";
                late.refuse(Reason::NotStarted(why.into()));
            }
            lane.backlog.forget_idle(now);
            if let Some(first) = lane.waiting.front() {
                let (workers, newest) = (lane.open.len(), lane.open.last().copied());
                let is_behind = now - first.job.queued >= GROW_AFTER || lane.waiting.len() >= CROWDED_CALLS / 2;
                queued.push((id.clone(), is_behind, workers, newest));
            }
            !lane.waiting.is_empty() || !lane.open.is_empty()
        });
        for (id, is_behind, workers, newest) in queued {
            let newest = newest.and_then(|number| state.workers.get(&number));
            let is_warm = newest.is_some_and(|worker| now - worker.since >= WARM_AFTER);
            let would_help = is_warm
                && is_behind
                && workers < yunbase_load::cores()
                && state.processors.idle_cores().is_some_and(|idle| idle >= 1.0);
            if workers == 0 || would_help {
                self.add_worker(&mut state, &id);
            }
        }
    }

    pub(super) fn retire(&self, is_over: impl Fn(&Version) -> bool) {
        let mut state = self.state.lock();
        state.excluded.retain(|_, (version, _)| !is_over(version));
        for worker in state.workers.values_mut() {
            let over = worker.versions.extract_if(.., |version| is_over(version));
            worker.retired.extend(over.map(|version| version.id.clone()));
            worker.wake.notify_one();
        }
    }

    pub(super) fn why_alone(&self, version_id: &str) -> Option<String> {
        let state = self.state.lock();
        state.excluded.get(version_id).map(|(_, why)| why.clone())
    }

    pub(super) fn packages(&self) -> Vec<String> {
        let state = self.state.lock();
        let workers = state.workers.values();
        workers.flat_map(|worker| worker.packages.clone()).collect()
    }

    /// The wait in the lane whose workers know such a version.
    pub(super) fn queue_delay(&self, is_meant: impl Fn(&Version) -> bool) -> Duration {
        let (now, state) = (Instant::now(), self.state.lock());
        let is_served = |version: &Arc<Version>| is_meant(version) && !state.excluded.contains_key(&version.id);
        let serves = |lane: &&Lane| {
            let mut workers = lane.open.iter().filter_map(|id| state.workers.get(id));
            !lane.waiting.is_empty() && workers.any(|worker| worker.versions.iter().any(is_served))
        };
        let oldest = state.lanes.values().find(serves).and_then(Lane::oldest);
        oldest.map_or(Duration::ZERO, |queued| now.saturating_duration_since(queued))
    }

    pub(super) fn shed(
        &self,
        function: &str,
        is_meant: impl Fn(&Version) -> bool,
        forecast: Forecast,
    ) -> Option<Bottleneck> {
        let mut state = self.state.lock();
        let State { lanes, excluded, .. } = &mut *state;
        let is_served = |version: &Version| is_meant(version) && !excluded.contains_key(&version.id);
        lanes.values_mut().find_map(|lane| lane.backlog.shed(&lane.waiting, function, is_served, forecast))
    }

    pub(super) fn is_crowded(&self, is_meant: impl Fn(&Version) -> bool, now: Instant) -> bool {
        let state = self.state.lock();
        state.lanes.values().any(|lane| {
            lane.waiting.len() >= CROWDED_CALLS
                && lane.oldest().is_some_and(|queued| now < queued + CROWDED_WAIT_MAX)
                && lane.waiting.iter().any(|entry| is_meant(&entry.version))
        })
    }

    pub(super) fn holder(&self, is_meant: impl Fn(&Version) -> bool) -> Option<Holder> {
        let state = self.state.lock();
        let mut holders = state.workers.values().flat_map(|worker| &worker.holders);
        holders.find_map(|(version, holder)| is_meant(version).then_some(*holder))
    }

    /// Adds its workers and calls to those of the pool.
    pub(super) fn count(&self, mut facts: RunnerFacts) -> RunnerFacts {
        let state = self.state.lock();
        facts.assigned += state.workers.len();
        facts.running += state.workers.values().map(|one| one.running).sum::<usize>();
        facts.waiting += state.lanes.values().map(|one| one.waiting.len()).sum::<usize>();
        facts
    }

    pub(super) fn has_unawaited_work(&self, deadline: Instant) -> bool {
        let state = self.state.lock();
        state.workers.values().any(|one| one.work_due.is_some_and(|due| due < deadline))
    }

    /// Takes no more calls, and lets all workers end after those they have. Returns the tasks of the workers.
    pub(super) fn close(&self) -> JoinSet<()> {
        let mut state = self.state.lock();
        state.is_closed = true;
        for entry in state.lanes.drain().flat_map(|(_, lane)| lane.waiting) {
            entry.refuse(shutting_down());
        }
        for worker in state.workers.values() {
            worker.wake.notify_one();
        }
        std::mem::take(&mut state.tasks)
    }
}
