//! Who gets a worker: the versions with their workers and waiting calls, behind one lock that is never held across a wait.
//!
//! A call is queued if it can be expected to start in time, and refused at once otherwise. `group` orders the calls of one version,
//! and `room` divides the node among versions.

mod group;
mod place;
mod reuse;
mod room;

use std::collections::HashMap;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout_at};
use yunbase_jobs::pause_end;
use yunbase_load::{Bottleneck, Forecast, Processors};

use self::group::Group;
pub(crate) use self::place::Place;
use self::reuse::Pressure;
use self::room::Start;
use super::budget::{Budget, Charge};
use super::job::Job;
use super::pace::Pace;
use super::prewarm::Prewarmed;
use super::{Findings, Holder, RunnerFacts};
use crate::call::{CallError, Reason, Version};
use crate::inspector::Inspector;
use crate::limits::{
    GROW_AFTER, LOAD_FAILURES_MAX, RunnerLimits, SWEEP_EVERY, WAITING_BYTES_MAX, WAITING_CALLS_MAX,
    WORKERS_PER_DRAINING,
};
use crate::sandbox::Gauge;

/// What became of a call that was handed in.
#[derive(Debug)]
pub(super) enum Placed {
    /// A worker has it.
    Running,
    /// It waits, under this number.
    Waiting(u64),
}

#[derive(Debug, Default)]
struct State {
    groups: HashMap<String, Group>,
    starts: Vec<Start>,
    /// How fast versions without a worker get one.
    cold_pace: Pace,
    /// Whether a version would have another worker if the node had room.
    is_full: bool,
    /// A worker has just given way; its memory counts as free.
    has_vacancy: bool,
    /// When a worker was last ended for another.
    replaced: Option<Instant>,
    /// The memory of workers that were ended for room and have not exited yet.
    leaving: Vec<Weak<Charge>>,
    last_number: u64,
    processors: Processors,
    idle_cores: Option<usize>,
    is_closed: bool,
    tasks: JoinSet<()>,
}

#[derive(Debug)]
pub(super) struct Pool {
    state: Mutex<State>,
    limits: Arc<RunnerLimits>,
    prewarmed: Prewarmed,
    findings: Arc<Findings>,
    /// Workers that have left the pool and are finishing work that was not awaited.
    draining: Semaphore,
    /// Bytes that waiting calls may still hold: ordinary ones, and the others.
    queue_room: [Arc<Semaphore>; 2],
    /// A call has begun to wait.
    queued: Arc<Notify>,
    /// Set on a development node to which a debugger may attach.
    pub(super) inspector: OnceLock<Arc<Inspector>>,
}

/// What callers are told from when the runner is stopped.
fn stopping() -> CallError {
    super::refused(Reason::Unavailable("this node is shutting down".into()))
}

impl State {
    /// The expected wait of a new call, if that is too long.
    fn excessive_wait(&self, group: &Group, job: &Job) -> Option<Duration> {
        let now = job.queued;
        let allowed = job.deadline.saturating_duration_since(now);
        let (pace, (ahead, oldest), allowed) = match (group.slots.len(), group.starting) {
            (0, 0) => {
                let own = group.in_line_since.unwrap_or(now);
                let ahead = self.cold_line().filter(|since| *since <= own).count();
                (&self.cold_pace, (ahead, self.cold_line().min()), allowed)
            }
            // Its first worker is loading, which says nothing about its pace.
            (0, _) => return None,
            // A call that starts at its deadline has little time to run.
            _ => (&group.pace, group.outer_queue(), allowed.mul_f64(0.75)),
        };
        // A function with a long timeout may wait longer, so its queue is judged later too.
        let is_young = |oldest: Instant| now.saturating_duration_since(oldest) < allowed / 3;
        if pace.admits(ahead, oldest, now) || oldest.is_some_and(is_young) {
            return None;
        }
        Some(pace.expected(ahead, oldest, now)).filter(|expected| *expected > allowed)
    }
}

impl Pool {
    pub(super) fn start(prewarmed: Prewarmed, limits: Arc<RunnerLimits>) -> Arc<Self> {
        let pool = Arc::new(Self {
            state: Mutex::default(),
            draining: Semaphore::new(limits.workers_max.div_ceil(WORKERS_PER_DRAINING).min(Semaphore::MAX_PERMITS)),
            queue_room: [(); 2].map(|()| Arc::new(Semaphore::new(WAITING_BYTES_MAX))),
            queued: Arc::default(),
            findings: Arc::default(),
            inspector: OnceLock::new(),
            limits,
            prewarmed,
        });
        let (sweeper, queued) = (Arc::downgrade(&pool), pool.queued.clone());
        let every = (pool.limits.idle_max / 4).clamp(Duration::from_millis(10), SWEEP_EVERY);
        tokio::spawn(async move {
            let (mut sweep_at, mut has_queue) = (pause_end(every), false);
            loop {
                if has_queue || timeout_at(sweep_at, queued.notified()).await.is_ok() {
                    sleep(GROW_AFTER).await;
                }
                let Some(pool) = sweeper.upgrade() else {
                    return;
                };
                if sweep_at <= tokio::time::Instant::now() {
                    sweep_at = pause_end(every);
                    pool.sweep();
                }
                has_queue = pool.schedule(&mut pool.state.lock());
            }
        });
        pool
    }

    pub(super) fn limits(&self) -> &RunnerLimits {
        &self.limits
    }

    fn is_inspected(&self, version: &Version) -> bool {
        self.inspector.get().is_some_and(|inspector| inspector.inspects(version))
    }

    /// The workers that a version may have. A debugger sees one process, and calls in another would miss its breakpoints.
    fn workers_max_of(&self, version: &Version) -> usize {
        if self.is_inspected(version) { 1 } else { self.limits.workers_per_version_max }
    }

    pub(super) fn budget(&self) -> &Arc<Budget> {
        self.prewarmed.budget()
    }

    pub(super) fn findings(&self) -> &Arc<Findings> {
        &self.findings
    }

    pub(super) fn prewarmed(&self) -> &Prewarmed {
        &self.prewarmed
    }

    /// Gives a call to a free worker, or lets it wait for one.
    pub(super) fn submit(self: &Arc<Self>, version: &Arc<Version>, mut job: Job) -> Result<Placed, Reason> {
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
        let Some(job) = group.offer(job, now) else {
            return Ok(Placed::Running);
        };

        if let Some((reason, until)) = &group.failure
            && group.failures >= LOAD_FAILURES_MAX
            && *until > now
        {
            let Reason::NotLoaded(why, fault) = reason else {
                return Err(reason.clone());
            };
            let (failures, left) = (group.failures, (*until - now).as_secs() + 1);
            return Err(Reason::NotLoaded(
                format!("{why} (failed {failures} times in a row; next attempt in {left} s)"),
                fault.clone(),
            ));
        }
        if group.outer_queue().0 >= self.limits.queue_max {
            group.expire(now);
        }
        let room = self.admit(&state, &state.groups[&version.id], &job);
        let room = room.or_else(|_| {
            if let Some(group) = state.groups.get_mut(&version.id) {
                group.reuse(&self.findings, Pressure::Refusing, now);
            }
            self.admit(&state, &state.groups[&version.id], &job)
        });
        let Some(group) = state.groups.get_mut(&version.id) else {
            return Err(stopping().reason);
        };
        let room = room.inspect_err(|_| group.shedder.overflowed(now))?;
        let number = job.number;
        group.push(job, room);
        group.reuse(&self.findings, Pressure::MayGrow, now);
        self.queued.notify_one();
        if group.workers() == 0 && group.in_line_since.is_none() {
            self.schedule(&mut state);
        }
        Ok(Placed::Waiting(number))
    }

    /// Decides whether a call may wait. A nested or urgent one meets only the bound on the node's memory.
    fn admit(&self, state: &State, group: &Group, job: &Job) -> Result<Option<OwnedSemaphorePermit>, Reason> {
        let refuse = |why: &str| {
            let text = format!("{}; {why}; try again later", group.describe());
            Err(Reason::Overloaded(text))
        };
        let max = self.limits.queue_max;
        if job.is_ordinary() && group.outer_queue().0 >= max {
            return refuse(&format!("the queue limit is {max}"));
        }
        if job.is_ordinary()
            && !job.is_preparation()
            && let Some(wait) = state.excessive_wait(group, job)
        {
            let seconds = wait.as_secs();
            return refuse(&format!("a new call would wait {seconds} s for a worker"));
        }
        // Each call counts with a least size, which bounds their number too.
        let calls_max = WAITING_CALLS_MAX.max(max.saturating_add(max / 2));
        let bytes = job.invocation.as_ref().map_or(0, |it| it.event.len());
        let bytes = u32::try_from(bytes.max(WAITING_BYTES_MAX / calls_max)).unwrap_or(u32::MAX);
        let room = self.queue_room[usize::from(!job.is_ordinary())].clone();
        match room.try_acquire_many_owned(bytes) {
            Ok(room) => Ok(Some(room)),
            // Other functions must not shut this one out.
            Err(_) if group.waiting.is_empty() => Ok(None),
            Err(_) => refuse(&format!(
                "the queues of this node are at their limit of {calls_max} calls or {} MiB",
                WAITING_BYTES_MAX >> 20
            )),
        }
    }

    /// Takes back a call that waits; tells why it had to. `None` = it does not wait any more.
    pub(super) fn withdraw(&self, version: &Version, number: u64) -> Option<String> {
        let mut state = self.state.lock();
        let group = state.groups.get_mut(&version.id)?;
        let at = group.waiting.iter().position(|it| it.job.number == number)?;
        let why = group.describe();
        group.waiting.remove(at);
        Some(match group.starting {
            0 => why,
            starting => format!("{why}; {starting} more workers are loading it"),
        })
    }

    /// Ends workers that were idle for long, are old or exceed the limits, and forgets versions that nobody uses.
    fn sweep(&self) {
        self.budget().set_node_kib(Gauge::node_kib());
        self.prewarmed.lapse();
        let now = Instant::now();
        let mut state = self.state.lock();
        while state.tasks.try_join_next().is_some() {}
        let limits = &self.limits;
        state.groups.retain(|_, group| {
            group.expire(now);
            group.slots.retain(|slot| {
                let is_idle = now.duration_since(slot.used) >= limits.idle_max;
                !slot.running.is_empty() || !(is_idle || slot.is_worn(limits, now))
            });
            let is_paused = group.failure.as_ref().is_some_and(|(_, until)| *until > now);
            group.workers() > 0 || !group.waiting.is_empty() || is_paused || group.crashes.are_recent(now)
        });
        if state.cold_line().next().is_none() {
            state.cold_pace = Pace::default();
        }
        self.relieve(&mut state, now);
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
        self.schedule(&mut state);
    }

    pub(super) fn queue_delay(&self, is_meant: impl Fn(&Version) -> bool) -> Duration {
        let state = self.state.lock();
        let groups = state.groups.values().filter(|group| is_meant(&group.version));
        let oldest = groups.filter_map(|group| group.outer_queue().1).min();
        oldest.map_or(Duration::ZERO, |queued| queued.elapsed())
    }

    pub(super) fn shed(&self, is_meant: impl Fn(&Version) -> bool, forecast: Forecast) -> Option<Bottleneck> {
        let mut state = self.state.lock();
        let groups = state.groups.values_mut();
        groups.filter(|group| !group.is_retired && is_meant(&group.version)).find_map(|group| {
            let waiting = group.outer_queue().0;
            forecast.judge(&mut group.shedder, waiting, Instant::now())
        })
    }

    pub(super) fn holder(&self, is_meant: impl Fn(&Version) -> bool) -> Option<Holder> {
        let state = self.state.lock();
        let groups = state.groups.values();
        groups.filter(|group| is_meant(&group.version)).find_map(Group::holder)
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

    pub(super) fn has_unawaited_work(&self, deadline: Instant) -> bool {
        let state = self.state.lock();
        let mut slots = state.groups.values().flat_map(|group| &group.slots);
        slots.any(|slot| slot.holder.is_some() && slot.timer.is_none_or(|due| due < deadline))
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
