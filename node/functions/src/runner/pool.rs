//! Who gets a worker: the versions with their workers and waiting calls, behind one lock that is never held across a wait.
//!
//! Within a version calls are served in order. Between versions: when all workers that the node may have are busy, a version that waits
//! for one gets it from a version that has more.

mod place;

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout_at};
use yunbase_load::Processors;

pub(crate) use self::place::Place;
use super::RunnerFacts;
use super::budget::Budget;
use super::crashes::Crashes;
use super::growth::{self, Busy, Cores};
use super::job::{Answer, Job};
use super::prewarm::Prewarmed;
use crate::activity::Activity;
use crate::call::{CallError, Reason, Version};
use crate::limits::{
    FAIR_AFTER, GROW_AFTER, LOAD_FAILURES_MAX, RunnerLimits, SWEEP_EVERY, WORKERS_PER_DRAINING,
};
use crate::server::Host;

/// What became of a call that was handed in.
#[derive(Debug)]
pub(super) enum Placed {
    /// A worker has it.
    Running,
    /// It waits, under this number.
    Waiting(u64),
}

/// A worker with its function loaded.
#[derive(Debug)]
struct Slot {
    id: u64,
    /// Dropping it lets the worker end after its calls.
    jobs: mpsc::Sender<Job>,
    activity: Arc<Activity>,
    /// A server keeps sessions and sockets, so its worker decides when it is old.
    is_server: bool,
    running: u32,
    calls: u64,
    since: Instant,
    used: Instant,
}

/// A version with its workers and waiting calls.
#[derive(Debug)]
struct Group {
    version: Arc<Version>,
    /// Set for an HTTP function.
    host: Option<Arc<dyn Host>>,
    slots: Vec<Slot>,
    /// Workers that are being loaded.
    starting: usize,
    waiting: VecDeque<Job>,
    /// Loads that failed, in a row; the last one's reason, and until when none is tried.
    failures: u32,
    failure: Option<(Reason, Instant)>,
    crashes: Crashes,
    is_retired: bool,
}

#[derive(Debug, Default)]
struct State {
    groups: HashMap<String, Group>,
    /// Versions that would have another worker if the node had room.
    hungry: VecDeque<String>,
    last_number: u64,
    processors: Processors,
    is_closed: bool,
    tasks: JoinSet<()>,
}

#[derive(Debug)]
pub(super) struct Pool {
    state: Mutex<State>,
    limits: Arc<RunnerLimits>,
    prewarmed: Prewarmed,
    /// Workers that have left the pool and are finishing work that was not awaited.
    draining: Semaphore,
    /// A call has begun to wait.
    queued: Arc<Notify>,
}

impl Group {
    fn new(version: &Arc<Version>) -> Self {
        Self {
            version: version.clone(),
            host: None,
            slots: Vec::new(),
            starting: 0,
            waiting: VecDeque::new(),
            failures: 0,
            failure: None,
            crashes: Crashes::default(),
            is_retired: false,
        }
    }

    fn workers(&self) -> usize {
        self.slots.len() + self.starting
    }

    /// Calls that want another worker: those that have waited for a busy one long enough, or all when there is none.
    fn in_need(&self, now: Instant) -> usize {
        let waits = |job: &&Job| now.duration_since(job.queued) >= GROW_AFTER;
        match self.workers() {
            0 => self.waiting.len(),
            _ => self.waiting.iter().filter(waits).count(),
        }
    }

    /// Whether calls need another worker, and one would help.
    fn wants_worker(&self, cores: Cores, now: Instant) -> bool {
        let busy = self
            .slots
            .iter()
            .map(|slot| Busy::of(slot.activity.doing(), now - slot.used, slot.calls == 0, now));
        let youngest = self.slots.iter().map(|slot| now - slot.since).min();
        self.in_need(now) > self.starting * self.version.concurrency.max(1) as usize
            && self.starting < growth::starts_max(busy, youngest.unwrap_or_default(), cores)
    }

    fn running(&self) -> usize {
        self.slots.iter().map(|slot| slot.running as usize).sum()
    }

    /// Gives a call to the free worker that was used last, so that the others can end; gives it back if none is free.
    fn run(&mut self, job: Job, now: Instant) -> Option<Job> {
        let concurrency = self.version.concurrency.max(1);
        let free = self.slots.iter_mut();
        let free = free.filter(|slot| slot.running < concurrency && !slot.jobs.is_closed());
        let Some(slot) = free.max_by_key(|slot| slot.used) else {
            return Some(job);
        };
        slot.used = now;
        match slot.jobs.try_send(job) {
            Ok(()) => {
                slot.running += 1;
                None
            }
            Err(error) => Some(error.into_inner()),
        }
    }

    /// The next call that somebody still waits for.
    fn next(&mut self, now: Instant) -> Option<Job> {
        while let Some(job) = self.waiting.pop_front() {
            if job.is_wanted(now) {
                return Some(job);
            }
            job.answer(too_late());
        }
        None
    }

    /// Answers calls that wait and whose time is over. Mostly their callers have withdrawn them before.
    fn refuse_late(&mut self, now: Instant) {
        if self.waiting.iter().all(|job| job.is_wanted(now)) {
            return;
        }
        for job in std::mem::take(&mut self.waiting) {
            if job.is_wanted(now) {
                self.waiting.push_back(job);
            } else {
                job.answer(too_late());
            }
        }
    }

    /// Answers all calls that wait.
    fn refuse(&mut self, error: &CallError) {
        for job in self.waiting.drain(..) {
            job.answer(Err(error.clone()));
        }
    }

    fn describe(&self) -> String {
        format!(
            "the function {} has {} calls running in {} workers and {} waiting",
            self.version.function,
            self.running(),
            self.slots.len(),
            self.waiting.len(),
        )
    }
}

fn too_late() -> Answer {
    let why = "its deadline has passed".to_owned();
    Err(super::refused(Reason::NotStarted(why)))
}

/// What callers are told from when the runner is stopped.
fn stopping() -> CallError {
    super::refused(Reason::Unavailable("this node is shutting down".into()))
}

impl Pool {
    pub(super) fn start(prewarmed: Prewarmed, limits: Arc<RunnerLimits>) -> Arc<Self> {
        let pool = Arc::new(Self {
            state: Mutex::default(),
            draining: Semaphore::new(
                limits
                    .workers_max
                    .div_ceil(WORKERS_PER_DRAINING)
                    .min(Semaphore::MAX_PERMITS),
            ),
            queued: Arc::default(),
            limits,
            prewarmed,
        });
        let (sweeper, queued) = (Arc::downgrade(&pool), pool.queued.clone());
        let every = (pool.limits.idle_max / 4).clamp(Duration::from_millis(10), SWEEP_EVERY);
        tokio::spawn(async move {
            let (mut sweep_at, mut has_queue) = (Instant::now() + every, false);
            loop {
                if has_queue || timeout_at(sweep_at.into(), queued.notified()).await.is_ok() {
                    sleep(GROW_AFTER).await;
                }
                let Some(pool) = sweeper.upgrade() else {
                    return;
                };
                if sweep_at <= Instant::now() {
                    sweep_at = Instant::now() + every;
                    pool.sweep();
                }
                has_queue = pool.grow();
            }
        });
        pool
    }

    pub(super) fn limits(&self) -> &RunnerLimits {
        &self.limits
    }

    pub(super) fn budget(&self) -> &Arc<Budget> {
        self.prewarmed.budget()
    }

    pub(super) fn prewarmed(&self) -> &Prewarmed {
        &self.prewarmed
    }

    /// Gives a call to a free worker, or lets it wait for one.
    pub(super) fn submit(
        self: &Arc<Self>,
        version: &Arc<Version>,
        mut job: Job,
    ) -> Result<Placed, Reason> {
        let now = job.queued;
        let mut state = self.state.lock();
        if state.is_closed {
            return Err(stopping().reason);
        }
        state.last_number += 1;
        job.number = state.last_number;
        if !state.groups.contains_key(&version.id) {
            let group = Group::new(version);
            state.groups.insert(version.id.clone(), group);
        }
        let Some(group) = state.groups.get_mut(&version.id) else {
            return Err(stopping().reason);
        };
        group.is_retired = false;
        group.host = job.request.as_ref().map(|(host, _)| host.clone());
        let Some(job) = group.run(job, now) else {
            return Ok(Placed::Running);
        };

        if let Some((reason, until)) = &group.failure
            && group.failures >= LOAD_FAILURES_MAX
            && *until > now
        {
            let Reason::NotLoaded(why) = reason else {
                return Err(reason.clone());
            };
            let (failures, left) = (group.failures, (*until - now).as_secs() + 1);
            return Err(Reason::NotLoaded(format!(
                "{why} (failed {failures} times in a row; next attempt in {left} s)"
            )));
        }
        if group.waiting.len() >= self.limits.queue_max {
            group.waiting.retain(|job| job.is_wanted(now));
        }
        if group.waiting.len() >= self.limits.queue_max {
            let (state, max) = (group.describe(), self.limits.queue_max);
            return Err(Reason::Overloaded(format!(
                "{state}; the queue limit is {max}; try again later"
            )));
        }
        let number = job.number;
        group.waiting.push_back(job);
        self.queued.notify_one();
        if group.workers() == 0 {
            self.add_workers(&mut state, &version.id);
        }
        Ok(Placed::Waiting(number))
    }

    /// Starts workers for the calls that have waited, where that helps. Returns whether any call waits.
    fn grow(self: &Arc<Self>) -> bool {
        let mut state = self.state.lock();
        let queued = state
            .groups
            .iter()
            .filter(|(_, group)| !group.waiting.is_empty());
        let queued: Vec<String> = queued.map(|(id, _)| id.clone()).collect();
        queued
            .iter()
            .for_each(|id| self.add_workers(&mut state, id));
        !queued.is_empty()
    }

    /// Takes back a call that waits; tells why it had to. `None` = it does not wait any more.
    pub(super) fn withdraw(&self, version: &Version, number: u64) -> Option<String> {
        let mut state = self.state.lock();
        let group = state.groups.get_mut(&version.id)?;
        let at = group.waiting.iter().position(|job| job.number == number)?;
        let why = group.describe();
        group.waiting.remove(at);
        Some(match group.starting {
            0 => why,
            starting => format!("{why}; {starting} more workers are loading it"),
        })
    }

    fn add_workers(self: &Arc<Self>, state: &mut State, id: &str) {
        let now = Instant::now();
        let cores = Cores {
            all: yunbase_load::cores(),
            idle: state
                .processors
                .idle_cores()
                .map_or(0, |idle| idle.round() as usize),
        };
        loop {
            let all = state.groups.values().map(Group::workers).sum::<usize>();
            let Some(group) = state.groups.get_mut(id) else {
                return;
            };
            if !group.wants_worker(cores, now)
                || group.workers() >= self.limits.workers_per_version_max
                || state.is_closed
            {
                return;
            }
            if all >= self.limits.workers_max && !state.end_least_used() {
                if !state.hungry.iter().any(|hungry| hungry == id) {
                    state.hungry.push_back(id.to_owned());
                }
                return;
            }
            let Some(group) = state.groups.get_mut(id) else {
                return;
            };
            group.starting += 1;
            state.last_number += 1;
            let place = Place::new(self.clone(), group, state.last_number, now);
            state.tasks.spawn(place.employ());
        }
    }

    /// There may be room: gives it to those that wait for it, first to who has least.
    fn feed(self: &Arc<Self>, state: &mut State) {
        let mut hungry = std::mem::take(&mut state.hungry);
        let workers = |id: &String| state.groups.get(id).map_or(0, Group::workers);
        hungry.make_contiguous().sort_by_key(workers);
        for id in hungry {
            self.add_workers(state, &id);
        }
    }

    /// Ends workers that were idle for long or are old, and forgets versions that nobody uses.
    fn sweep(self: &Arc<Self>) {
        let now = Instant::now();
        let mut state = self.state.lock();
        while state.tasks.try_join_next().is_some() {}
        let limits = &self.limits;
        state.groups.retain(|_, group| {
            group.refuse_late(now);
            group.slots.retain(|slot| {
                let is_idle = now.duration_since(slot.used) >= limits.idle_max;
                slot.running > 0 || !(is_idle || slot.is_worn(limits, now))
            });
            let is_paused = group
                .failure
                .as_ref()
                .is_some_and(|(_, until)| *until > now);
            group.workers() > 0
                || !group.waiting.is_empty()
                || is_paused
                || group.crashes.are_recent(now)
        });
        self.feed(&mut state);
    }

    pub(super) fn retire(self: &Arc<Self>, is_over: impl Fn(&Version) -> bool) {
        let mut state = self.state.lock();
        for group in state.groups.values_mut() {
            if is_over(&group.version) {
                group.is_retired = true;
                if group.waiting.is_empty() {
                    group.slots.clear();
                }
            }
        }
        self.feed(&mut state);
    }

    pub(super) fn queue_delay(&self, is_meant: impl Fn(&Version) -> bool) -> Duration {
        let state = self.state.lock();
        let groups = state
            .groups
            .values()
            .filter(|group| is_meant(&group.version));
        let oldest = groups
            .filter_map(|group| Some(group.waiting.front()?.queued))
            .min();
        oldest.map_or(Duration::ZERO, |queued| queued.elapsed())
    }

    pub(super) fn facts(&self) -> RunnerFacts {
        let state = self.state.lock();
        let sum = |of: fn(&Group) -> usize| state.groups.values().map(of).sum();
        RunnerFacts {
            prewarmed: self.prewarmed.len(),
            assigned: sum(Group::workers),
            running: sum(Group::running),
            waiting: sum(|group| group.waiting.len()),
        }
    }

    /// Takes no more calls, and lets all workers end after those they have. Gives the tasks of the workers.
    pub(super) fn close(&self) -> JoinSet<()> {
        let mut state = self.state.lock();
        state.is_closed = true;
        let stopping = stopping();
        for (_, mut group) in state.groups.drain() {
            group.refuse(&stopping);
        }
        std::mem::take(&mut state.tasks)
    }
}

impl State {
    /// Ends the idle worker that was not used for longest; tells whether there was one.
    fn end_least_used(&mut self) -> bool {
        let idle = self.groups.values().flat_map(|group| {
            let idle = group.slots.iter().filter(|slot| slot.running == 0);
            idle.map(move |slot| (slot.used, slot.id, &group.version.id))
        });
        let Some((_, slot, group)) = idle.min() else {
            return false;
        };
        let group = group.clone();
        if let Some(group) = self.groups.get_mut(&group) {
            group.slots.retain(|other| other.id != slot);
        }
        true
    }

    /// Whether a version that has fewer workers than `workers` has waited for room long enough.
    fn is_unfair(&self, workers: usize, now: Instant) -> bool {
        let waits = |job: &Job| now.duration_since(job.queued) >= FAIR_AFTER;
        let mut hungry = self.hungry.iter().filter_map(|id| self.groups.get(id));
        hungry.any(|group| group.workers() < workers && group.waiting.front().is_some_and(waits))
    }
}

impl Slot {
    fn is_worn(&self, limits: &RunnerLimits, now: Instant) -> bool {
        let is_old = now.duration_since(self.since) >= limits.age_max;
        !self.is_server && (self.calls >= limits.calls_max || is_old)
    }
}
