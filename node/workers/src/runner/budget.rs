//! The memory that the node and its workers may hold together.
//!
//! Each worker has a [`Charge`]: an estimate while it starts, then its measured private memory and the files in its `/tmp`. Workers
//! get what the node itself leaves, so they give way to its caches and thumbnails. The budget only counts; schedulers act on it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::Runner;

/// What a worker is charged until it is measured: about that of a process with the SDK loaded.
pub(crate) const WORKER_KIB: u64 = 48 << 10;
/// Workers get this much however large the node is, so that functions still run.
const WORKERS_KIB_MIN: u64 = 256 << 10;
/// How long a refused reservation counts as a shortage.
const SHORT_FOR: Duration = Duration::from_secs(3);

/// Unlimited by default.
#[derive(Debug, Default)]
pub(crate) struct Budget(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    limit_kib: Option<u64>,
    node_kib: u64,
    charged_kib: u64,
    refused: Option<Instant>,
}

/// One worker's part of a budget. Dropping it returns that part.
#[derive(Debug)]
pub(crate) struct Charge {
    budget: Arc<Budget>,
    kib: Mutex<u64>,
}

impl State {
    fn total_kib(&self) -> u64 {
        self.limit_kib.map_or(u64::MAX, |limit| limit.saturating_sub(self.node_kib).max(WORKERS_KIB_MIN))
    }

    /// Leaves a margin, so that a worker that grows a little does not cost another its place.
    fn has_room(&self, kib: u64) -> bool {
        self.charged_kib + kib + WORKER_KIB <= self.total_kib()
    }
}

impl Budget {
    /// Sets the memory of the node and its workers together.
    pub(crate) fn limit(&self, mib: u64) {
        self.0.lock().limit_kib = Some(mib.saturating_mul(1024));
    }

    /// Notes what the node itself holds.
    pub(crate) fn set_node_kib(&self, kib: u64) {
        self.0.lock().node_kib = kib;
    }

    /// What all workers together may hold at present.
    pub(crate) fn total_mib(&self) -> u64 {
        self.0.lock().total_kib() >> 10
    }

    /// Whether one more worker would fit.
    pub(crate) fn has_room(&self) -> bool {
        self.0.lock().has_room(WORKER_KIB)
    }

    /// Room for one more worker, if there is any.
    pub(crate) fn reserve(self: &Arc<Self>) -> Option<Charge> {
        self.reserve_kib(WORKER_KIB)
    }

    /// The same for a worker whose size is known.
    pub(crate) fn reserve_kib(self: &Arc<Self>, kib: u64) -> Option<Charge> {
        let mut state = self.0.lock();
        if !state.has_room(kib) {
            state.refused = Some(Instant::now());
            return None;
        }
        Some(self.charge(&mut state, kib))
    }

    /// Charges a worker that must start even without room: for a nested call, in place of another, or as the only one.
    pub(crate) fn force(self: &Arc<Self>) -> Charge {
        self.charge(&mut self.0.lock(), WORKER_KIB)
    }

    fn charge(self: &Arc<Self>, state: &mut State, kib: u64) -> Charge {
        state.charged_kib += kib;
        Charge { budget: self.clone(), kib: Mutex::new(kib) }
    }

    /// By how much the workers are over the budget.
    pub(crate) fn excess_kib(&self) -> u64 {
        let state = self.0.lock();
        state.charged_kib.saturating_sub(state.total_kib())
    }

    /// Whether idle workers should end: the budget is exceeded, or has refused a worker in the last seconds.
    pub(crate) fn is_short(&self) -> bool {
        let refused = self.0.lock().refused;
        refused.is_some_and(|at| at.elapsed() < SHORT_FOR) || self.excess_kib() > 0
    }
}

impl Runner {
    /// Whether this many more workers can start without ending any.
    pub fn has_room_for(&self, workers: usize) -> bool {
        let kib = workers as u64 * WORKER_KIB;
        self.facts().assigned + workers <= self.pool.limits().workers_max && self.pool.budget().0.lock().has_room(kib)
    }
}

impl Charge {
    pub(crate) fn kib(&self) -> u64 {
        *self.kib.lock()
    }

    /// Replaces the amount by a measured one, even beyond the budget.
    pub(crate) fn set_kib(&self, kib: u64) {
        let mut state = self.budget.0.lock();
        let before = std::mem::replace(&mut *self.kib.lock(), kib);
        state.charged_kib = state.charged_kib - before + kib;
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.set_kib(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn budget(mib: u64) -> Arc<Budget> {
        let budget = Arc::new(Budget::default());
        budget.limit(mib);
        budget
    }

    #[test]
    fn reservations_stay_within_the_budget_and_are_returned() {
        let budget = budget(480);
        let mut charges: Vec<_> = (0..9).map(|_| budget.reserve().unwrap()).collect();
        assert!(!budget.has_room() && !budget.is_short());
        assert!(budget.reserve().is_none());
        assert!(budget.is_short());
        assert_eq!(budget.excess_kib(), 0);
        charges.pop();
        assert!(budget.reserve_kib(2 * WORKER_KIB).is_none());
        assert!(budget.reserve().is_some());
    }

    #[test]
    fn workers_get_what_the_node_leaves() {
        let budget = budget(1536);
        let charge = budget.force();
        charge.set_kib(1000 << 10);
        for (node_mib, total_mib, excess_mib) in [(200, 1336, 0), (600, 936, 64), (2000, 256, 744)] {
            budget.set_node_kib(node_mib << 10);
            assert_eq!(budget.total_mib(), total_mib);
            assert_eq!(budget.excess_kib(), excess_mib << 10);
            assert_eq!(budget.is_short(), excess_mib > 0);
        }
        drop(charge);
        assert!(!budget.is_short());
    }
}
