//! The place of one shared worker in its lane, through which its task takes calls and reports what it has learned.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::Notify;

use super::suspects::Suspects;
use super::{Entry, Family, LaneId, Shared, State};
use crate::call::{Reason, Version};
use crate::limits::GONE_MAX;
use crate::runner::{Charge, Findings, Holder};

/// The memory limit of a shared worker, unless the budget is smaller.
const WORKER_MIB_MAX: u32 = 768;
/// A lane's further workers take only calls that have waited this long, so that they fall idle when the first one suffices.
const HELP_AFTER: Duration = Duration::from_millis(20);
/// How long those, and the workers of former suspects, stay without a call.
const SPARE_IDLE: Duration = Duration::from_secs(10);
/// How long any worker stays without a call while memory is short.
const SHORTAGE_IDLE: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(crate) struct Seat {
    shared: Arc<Shared>,
    lane: LaneId,
    number: u64,
    /// A call has begun to wait, a version is retired, or the runner is stopping.
    pub(crate) wake: Arc<Notify>,
}

impl Seat {
    pub(super) fn new(shared: Arc<Shared>, lane: LaneId, number: u64, wake: Arc<Notify>) -> Self {
        Self { shared, lane, number, wake }
    }

    pub(crate) fn family(&self) -> &Family {
        &self.lane.0
    }

    pub(crate) fn findings(&self) -> &Arc<Findings> {
        self.shared.pool.findings()
    }

    /// The life of a worker, which is started for a call of `first`.
    pub(super) async fn employ(self, first: &Arc<Version>, charge: Charge) {
        let pool = &self.shared.pool;
        let memory_mib = u32::try_from(pool.budget().total_mib()).unwrap_or(u32::MAX);
        let memory_mib = memory_mib.min(WORKER_MIB_MAX);
        let mut problem = String::new();
        for _ in 0..GONE_MAX {
            let shared = async {
                let mut worker = pool.prewarmed().take_to_share(first).await?;
                let egress = pool.prewarmed().egress();
                worker.share(self.family(), egress, memory_mib).await?;
                Ok::<_, crate::sandbox::SandboxError>(worker)
            };
            match shared.await {
                Ok(mut worker) => {
                    worker.charge_to(charge);
                    return Box::pin(worker.serve_shared(&self, memory_mib)).await;
                }
                Err(error) => problem = error.to_string(),
            }
        }
        let mut state = self.shared.state.lock();
        let lane = state.lanes.get_mut(&self.lane);
        if let Some(lane) = lane.filter(|lane| lane.open == [self.number]) {
            for entry in lane.extract(|_| true) {
                entry.refuse(Reason::Unavailable(problem.clone()));
            }
        }
    }

    /// The first waiting call that `has_room` accepts, and how many calls are left waiting.
    /// With `is_full`, only a nested call is considered.
    pub(crate) fn take(&self, is_full: bool, has_room: impl Fn(&Entry) -> bool) -> (Option<Entry>, usize) {
        let (now, mut state) = (Instant::now(), self.shared.state.lock());
        let Some(lane) = state.lanes.get_mut(&self.lane) else {
            return (None, 0);
        };
        let is_first = lane.open.first() == Some(&self.number);
        let is_due = |entry: &&Entry| {
            let has_waited = is_first || now - entry.job.queued >= HELP_AFTER;
            has_waited && (entry.job.is_nested || !is_full)
        };
        let at = lane
            .waiting
            .iter()
            .take_while(is_due)
            .position(|entry| entry.job.is_wanted(now) && (entry.job.is_nested || has_room(entry)));
        let entry = at.and_then(|at| lane.remove(at));
        let waiting = lane.waiting.len();
        match &entry {
            Some(entry) if entry.job.is_ordinary() => {
                lane.pace.served(now, waiting > 0);
                lane.backlog.served(entry, now);
            }
            None if is_first && !is_full => lane.backlog.reached(now),
            _ => {}
        }
        (entry, waiting)
    }

    /// The worker has been given a version.
    pub(crate) fn defined(&self, version: &Arc<Version>) {
        let mut state = self.shared.state.lock();
        if let Some(lane) = state.lanes.get_mut(&self.lane) {
            lane.pace.loading(Instant::now());
        }
        if let Some(worker) = state.workers.get_mut(&self.number) {
            worker.versions.push(version.clone());
            if !worker.packages.contains(&version.package) {
                worker.packages.push(version.package.clone());
            }
        }
    }

    /// Notes how many calls the worker has. Returns the ids of the versions to forget, or `None` if the runner is stopping.
    pub(crate) fn report(&self, running: usize) -> Option<Vec<String>> {
        let mut state = self.shared.state.lock();
        let is_open = !state.is_closed;
        let worker = state.workers.get_mut(&self.number)?;
        worker.running = running;
        is_open.then(|| std::mem::take(&mut worker.retired))
    }

    /// Notes when the next work of the worker's answered calls is due, and whose instances that work mostly occupies.
    pub(crate) fn report_work(&self, due: Option<Instant>, holders: Vec<(Arc<Version>, Holder)>) {
        if let Some(worker) = self.shared.state.lock().workers.get_mut(&self.number) {
            (worker.work_due, worker.holders) = (due, holders);
        }
    }

    /// Whether the worker should end, having had no call for `idle`.
    pub(crate) fn is_unneeded(&self, idle: Duration) -> bool {
        let pool = &self.shared.pool;
        if idle >= pool.limits().idle_max || (idle >= SHORTAGE_IDLE && pool.budget().is_short()) {
            return true;
        }
        let state = self.shared.state.lock();
        let lane = state.lanes.get(&self.lane);
        let is_first = lane.is_some_and(|lane| lane.open.first() == Some(&self.number));
        let suspects = state.suspects.get(self.family());
        let is_used = self.lane.1 == 0 || suspects.is_some_and(|all| all.has_lane(self.lane.1));
        idle >= SPARE_IDLE && !(is_first && is_used)
    }

    /// The worker has not begun this call.
    pub(crate) fn give_back(&self, entry: Entry) {
        let (family, mut state) = (self.family().clone(), self.shared.state.lock());
        self.shared.place(&mut state, family, entry, false);
    }

    /// From now on `version` runs in processes of its own.
    pub(crate) fn exclude(&self, version: &Arc<Version>, why: String) {
        let mut state = self.shared.state.lock();
        state.exclude(version, why);
        self.shared.rearrange(&mut state, self.family());
    }

    /// The worker takes no more calls, because one of `versions` has harmed it in the way that `why` describes.
    pub(crate) fn blame(&self, mut versions: Vec<Arc<Version>>, why: &str) {
        versions.sort_by(|one, other| one.id.cmp(&other.id));
        versions.dedup_by(|one, other| one.id == other.id);
        let mut state = self.shared.state.lock();
        self.leave_lane(&mut state);
        match &versions[..] {
            [] => {}
            [version] => {
                state.exclude(version, why.to_owned());
                let suspects = state.suspects.get(self.family());
                if suspects.is_some_and(|all| all.lane_of(&version.id).is_some()) {
                    // One crash may have had a cause outside the worker, but this version was a suspect already.
                    self.findings().note_harm(version, why);
                    state.suspects.remove(self.family());
                }
            }
            _ => {
                let count = versions.len();
                tracing::warn!(count, why, "a function has harmed a shared worker; separating the suspects");
                state.last_number += 2;
                let lanes = [state.last_number - 1, state.last_number];
                let ids = versions.iter().map(|version| version.id.clone());
                let suspects = Suspects::divide(ids, lanes, Instant::now());
                state.suspects.insert(self.family().clone(), suspects);
            }
        }
        self.shared.rearrange(&mut state, self.family());
    }

    /// The worker takes no more calls.
    pub(crate) fn close(&self) {
        self.blame(Vec::new(), "");
    }

    fn leave_lane(&self, state: &mut State) {
        if let Some(lane) = state.lanes.get_mut(&self.lane) {
            lane.open.retain(|number| *number != self.number);
        }
    }
}

/// However the worker's task ends, the next sweep replaces the worker.
impl Drop for Seat {
    fn drop(&mut self) {
        let mut state = self.shared.state.lock();
        self.leave_lane(&mut state);
        state.workers.remove(&self.number);
    }
}
