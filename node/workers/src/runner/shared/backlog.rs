//! Tells an overloaded shared worker from one function that is at its own capacity, although their calls wait in one queue.
//!
//! A call that a worker has passed over waits for an instance of its function. Only the calls after those wait for the worker.

use std::collections::{HashMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use yunbase_load::{Bottleneck, Forecast, Shedder};

use super::Entry;
use crate::call::Version;

#[derive(Debug, Default)]
pub(super) struct Backlog {
    worker: Shedder,
    /// Those that were called recently, by name, each with the version of its latest call.
    functions: HashMap<String, (Arc<Version>, Shedder)>,
    /// A worker has had time for the ordinary calls that were queued until then.
    reached: Option<Instant>,
}

fn calls_of(function: &str, queue: &VecDeque<Entry>, range: Range<usize>) -> usize {
    queue.range(range).filter(|entry| entry.version.function == function).count()
}

impl Backlog {
    fn passed_over(&self, queue: &VecDeque<Entry>) -> Range<usize> {
        let is_reached = |entry: &Entry| !entry.job.is_ordinary() || Some(entry.job.queued) <= self.reached;
        queue.partition_point(|entry| !entry.job.is_ordinary())..queue.partition_point(is_reached)
    }

    fn function(&mut self, version: &Arc<Version>) -> &mut Shedder {
        let known = self.functions.entry(version.function.clone());
        let (latest, shedder) = known.or_insert_with(|| (version.clone(), Shedder::default()));
        latest.clone_from(version);
        shedder
    }

    pub(super) fn offered(&mut self, entry: &Entry) {
        self.worker.offered(entry.job.queued);
        self.function(&entry.version).offered(entry.job.queued);
    }

    pub(super) fn served(&mut self, entry: &Entry, now: Instant) {
        self.worker.served(now);
        self.function(&entry.version).served(now);
        self.reached(entry.job.queued);
    }

    pub(super) fn reached(&mut self, queued: Instant) {
        self.reached = self.reached.max(Some(queued));
    }

    /// `queue` has refused `entry`.
    pub(super) fn overflowed(&mut self, queue: &VecDeque<Entry>, entry: &Entry) {
        let passed = self.passed_over(queue);
        if queue.len() - passed.end >= passed.len() {
            self.worker.overflowed(entry.job.queued);
        }
        if calls_of(&entry.version.function, queue, passed) > 0 {
            self.function(&entry.version).overflowed(entry.job.queued);
        }
    }

    /// Whether to refuse a call of `function`, if the version that runs here `is_meant`.
    pub(super) fn shed(
        &mut self,
        queue: &VecDeque<Entry>,
        function: &str,
        is_meant: impl Fn(&Version) -> bool,
        forecast: Forecast,
    ) -> Option<Bottleneck> {
        let (passed, now) = (self.passed_over(queue), Instant::now());
        let (version, own) = self.functions.get_mut(function)?;
        if !is_meant(version) {
            return None;
        }
        let forecast = forecast.behind(&mut self.worker, queue.len() - passed.end, now);
        let bottleneck = forecast.judge(own, calls_of(function, queue, passed), now)?;
        if bottleneck == Bottleneck::Node {
            self.worker.refused(now);
        }
        Some(bottleneck)
    }

    pub(super) fn forget_idle(&mut self, now: Instant) {
        self.functions.retain(|_, (_, shedder)| !shedder.is_idle(now));
    }
}
