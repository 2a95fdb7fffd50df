//! One version in the pool: its workers, and the calls that wait for them.
//!
//! Deeper calls go first. A nested call may wait for a call that is at least as deep, since that cannot be its ancestor. If there is
//! none, it is *stalled*: it gets another worker, and shallower calls leave one place free from then on, or they would take that too.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use tokio::sync::{OwnedSemaphorePermit, mpsc};
use yunbase_load::Shedder;

use crate::activity::Activity;
use crate::call::{CallError, Reason, Version};
use crate::limits::{GROW_AFTER, NESTED_PLACE_FOR, NESTED_STALL, RunnerLimits};
use crate::runner::budget::Charge;
use crate::runner::crashes::Crashes;
use crate::runner::growth::{self, Busy, Cores};
use crate::runner::pace::Pace;
use crate::runner::{HeldCounts, Holder, Job, refused};
use crate::server::Host;

/// A worker with its function loaded.
#[derive(Debug)]
pub(super) struct Slot {
    pub(super) id: u64,
    /// Dropping it lets the worker end after its calls.
    pub(super) jobs: mpsc::Sender<Job>,
    pub(super) activity: Arc<Activity>,
    pub(super) charge: Weak<Charge>,
    /// A server keeps sessions and sockets, so its worker decides when it is old.
    pub(super) is_server: bool,
    /// The depths of its calls, ascending. The deepest is taken to end first.
    pub(super) running: Vec<u32>,
    /// Set if its call has been answered, and has left work.
    pub(super) holder: Option<Holder>,
    /// Set if that call only waits for a timer, which is due then.
    pub(super) timer: Option<Instant>,
    pub(super) calls: u64,
    pub(super) since: Instant,
    pub(super) used: Instant,
}

/// A call in the queue, with its part of the node's bound on queues.
#[derive(Debug)]
pub(super) struct Waiting {
    pub(super) job: Job,
    _room: Option<OwnedSemaphorePermit>,
}

/// A version with its workers and waiting calls.
#[derive(Debug)]
pub(super) struct Group {
    pub(super) version: Arc<Version>,
    /// Set for an HTTP function.
    pub(super) host: Option<Arc<dyn Host>>,
    pub(super) slots: Vec<Slot>,
    /// Workers that are being loaded.
    pub(super) starting: usize,
    /// By priority, descending, then in the order of arrival.
    pub(super) waiting: VecDeque<Waiting>,
    pub(super) pace: Pace,
    pub(super) shedder: Shedder,
    /// The depths for which a place is kept, and when each was last needed.
    kept: BTreeMap<u32, Instant>,
    /// Since when it has waited for the node to start a worker.
    pub(super) in_line_since: Option<Instant>,
    /// Loads that failed, in a row; the last one's reason, and until when none is tried.
    pub(super) failures: u32,
    pub(super) failure: Option<(Reason, Instant)>,
    pub(super) crashes: Crashes,
    pub(super) is_retired: bool,
    /// When a call last got a worker that was waiting for a timer.
    pub(super) reused: Option<Instant>,
}

impl Slot {
    pub(super) fn is_worn(&self, limits: &RunnerLimits, now: Instant) -> bool {
        let is_old = now.duration_since(self.since) >= limits.age_max;
        !self.is_server && (self.calls >= limits.calls_max || is_old)
    }

    pub(super) fn begin(&mut self, depth: u32) {
        let at = self.running.partition_point(|other| *other <= depth);
        self.running.insert(at, depth);
    }

    /// The depths of its calls, without one that only waits for a timer.
    pub(super) fn active(&self) -> &[u32] {
        match self.timer {
            Some(_) => &[],
            None => &self.running,
        }
    }

    /// Returns the call if the worker cannot take it.
    pub(super) fn send(&mut self, job: Job, now: Instant) -> Option<Job> {
        let depth = job.depth;
        if self.timer.take().is_some() {
            // The entry that remains after the earlier call has ended must have the new depth.
            self.running.fill(depth);
        }
        self.used = now;
        match self.jobs.try_send(job) {
            Ok(()) => {
                self.begin(depth);
                None
            }
            Err(error) => Some(error.into_inner()),
        }
    }
}

impl Group {
    pub(super) fn new(version: &Arc<Version>) -> Self {
        Self {
            version: version.clone(),
            host: None,
            slots: Vec::new(),
            starting: 0,
            waiting: VecDeque::new(),
            pace: Pace::default(),
            shedder: Shedder::default(),
            kept: BTreeMap::new(),
            in_line_since: None,
            failures: 0,
            failure: None,
            crashes: Crashes::default(),
            is_retired: false,
            reused: None,
        }
    }

    pub(super) fn workers(&self) -> usize {
        self.slots.len() + self.starting
    }

    pub(super) fn concurrency(&self) -> usize {
        self.version.concurrency.max(1) as usize
    }

    pub(super) fn running(&self) -> usize {
        self.slots.iter().map(|slot| slot.active().len()).sum()
    }

    /// Whether a call of at least this depth runs.
    pub(super) fn runs_as_deep(&self, depth: u32) -> bool {
        let mut deepest = self.slots.iter().filter_map(|slot| slot.active().last());
        deepest.any(|deepest| *deepest >= depth)
    }

    /// How many ordinary calls wait, and when the first of them came.
    pub(super) fn outer_queue(&self) -> (usize, Option<Instant>) {
        let first = self.waiting.partition_point(|it| !it.job.is_ordinary());
        let oldest = self.waiting.get(first).map(|it| it.job.queued);
        (self.waiting.len() - first, oldest)
    }

    /// Whether its running calls would stall again if it lost a worker.
    pub(super) fn needs_all_workers(&self) -> bool {
        !self.kept.is_empty() && self.slots.len() <= self.kept.len() + 1 && self.running() > 0
    }

    /// The depth of a nested call that may be waiting for its own ancestors. A place is then kept for that depth.
    pub(super) fn stalled(&mut self, now: Instant) -> Option<u32> {
        let first = &self.waiting.front()?.job;
        let (depth, waited) = (first.depth, now.duration_since(first.queued));
        if depth == 0 || self.runs_as_deep(depth) {
            return None;
        }
        if !self.slots.is_empty() {
            if waited < NESTED_STALL {
                return None;
            }
            self.kept.insert(depth, now);
        }
        Some(depth)
    }

    /// Whether calls need another worker, and one would help.
    pub(super) fn wants_worker(&self, cores: Cores, now: Instant) -> bool {
        let pause = match self.workers() {
            0 => Duration::ZERO,
            _ => GROW_AFTER,
        };
        let in_need = self.waiting.iter();
        let mut in_need = in_need.filter(|it| now.duration_since(it.job.queued) >= pause);
        if in_need.nth(self.starting * self.concurrency()).is_none() {
            return false;
        }
        let busy = self.slots.iter().filter(|slot| !slot.running.is_empty());
        let busy = busy.map(|slot| Busy::of(slot.activity.doing(), now - slot.used, slot.calls == 0, now));
        let youngest = self.slots.iter().map(|slot| now - slot.since).min();
        self.starting < growth::starts_max(busy, youngest.unwrap_or_default(), cores)
    }

    /// Whether a call of this depth would leave the places that are kept for deeper ones.
    fn may_begin(&self, depth: u32) -> bool {
        let kept = self.kept.keys().filter(|kept| **kept > depth).count();
        kept == 0 || self.running() + kept < self.slots.len() * self.concurrency() || !self.runs_as_deep(depth)
    }

    /// Gives a new call to a free worker; gives it back if it has to wait.
    pub(super) fn offer(&mut self, job: Job, now: Instant) -> Option<Job> {
        if let Some(needed) = self.kept.get_mut(&job.depth) {
            *needed = now;
        }
        let is_first = self.waiting.front().is_none_or(|first| first.job.depth < job.depth);
        match is_first && self.may_begin(job.depth) {
            true => self.run(job, now),
            false => Some(job),
        }
    }

    /// The free worker that was used last, so that the others can end.
    fn free_slot(&mut self) -> Option<&mut Slot> {
        let concurrency = self.concurrency();
        let free = self.slots.iter_mut();
        let free = free.filter(|slot| slot.running.len() < concurrency && !slot.jobs.is_closed());
        free.max_by_key(|slot| slot.used)
    }

    fn run(&mut self, job: Job, now: Instant) -> Option<Job> {
        match self.free_slot() {
            Some(slot) => slot.send(job, now),
            None => Some(job),
        }
    }

    /// Gives waiting calls to free workers.
    pub(super) fn dispatch(&mut self, now: Instant) {
        while !self.waiting.is_empty()
            && self.free_slot().is_some()
            && let Some(job) = self.next(now)
        {
            if let Some(job) = self.run(job, now) {
                self.put_back(job);
                return;
            }
        }
    }

    pub(super) fn push(&mut self, job: Job, room: Option<OwnedSemaphorePermit>) {
        if self.waiting.is_empty() {
            self.pace = Pace::default();
        }
        if job.is_ordinary() {
            self.shedder.offered(job.queued);
        }
        let at = self.waiting.partition_point(|it| it.job.priority() >= job.priority());
        self.waiting.insert(at, Waiting { job, _room: room });
    }

    /// Makes a call the first of its priority.
    pub(super) fn put_back(&mut self, job: Job) {
        let at = self.waiting.partition_point(|it| it.job.priority() > job.priority());
        self.waiting.insert(at, Waiting { job, _room: None });
    }

    /// The next call that somebody still waits for, if it may take a free place.
    pub(super) fn next(&mut self, now: Instant) -> Option<Job> {
        while self.may_begin(self.waiting.front()?.job.depth) {
            let job = self.waiting.pop_front()?.job;
            if !job.is_wanted(now) {
                refuse_late(job);
                continue;
            }
            if job.is_ordinary() {
                self.shedder.served(now);
                self.pace.served(now, !self.waiting.is_empty());
            }
            return Some(job);
        }
        None
    }

    /// Answers calls that wait and whose time is over, and frees the places that nested calls no longer need.
    pub(super) fn expire(&mut self, now: Instant) {
        self.kept.retain(|_, needed| now.duration_since(*needed) < NESTED_PLACE_FOR);
        if self.waiting.iter().all(|it| it.job.is_wanted(now)) {
            return;
        }
        for waiting in std::mem::take(&mut self.waiting) {
            match waiting.job.is_wanted(now) {
                true => self.waiting.push_back(waiting),
                false => refuse_late(waiting.job),
            }
        }
    }

    /// Answers all calls that wait.
    pub(super) fn refuse(&mut self, error: &CallError) {
        for waiting in self.waiting.drain(..) {
            waiting.job.answer(Err(error.clone()));
        }
    }

    pub(super) fn holder(&self) -> Option<Holder> {
        let mut counts = HeldCounts::default();
        for holder in self.slots.iter().filter_map(|slot| slot.holder) {
            *counts.of(holder) += 1;
        }
        counts.main_holder(self.running())
    }

    pub(super) fn describe(&self) -> String {
        format!(
            "the function {} has {} calls running in {} workers and {} waiting",
            self.version.function,
            self.running(),
            self.slots.len(),
            self.waiting.len(),
        )
    }
}

fn refuse_late(job: Job) {
    let why = "its deadline has passed, or its caller has disconnected".to_owned();
    job.answer(Err(refused(Reason::NotStarted(why))));
}
