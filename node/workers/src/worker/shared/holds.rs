//! The instances of a shared worker that still belong to a call that has been answered. `js/holds.js` reports them.

use std::collections::HashMap;
use std::time::Instant;

use crate::runner::{HeldCounts, Holder};

/// Instances of all versions that may wait for a timer before the worker counts as being at capacity.
const TIMERS_MAX: usize = 128;

#[derive(Debug, Default)]
pub(super) struct Holds {
    /// The number of each call's version, and what holds the call.
    version_of: HashMap<u32, (usize, Holder)>,
    /// For each version that has a held call.
    counts: HashMap<usize, HeldCounts>,
    /// For each version, the calls that only wait for a timer, and when that is due.
    timers: HashMap<usize, HashMap<u32, Instant>>,
    timer_count: usize,
}

impl Holds {
    pub(super) fn version_of(&self, id: u32) -> Option<usize> {
        self.version_of.get(&id).map(|(number, _)| *number)
    }

    pub(super) fn counts(&self) -> impl Iterator<Item = (usize, HeldCounts)> {
        self.counts.iter().map(|(number, counts)| (*number, *counts))
    }

    pub(super) fn len(&self) -> usize {
        self.version_of.len()
    }

    /// How many instances cannot be reused.
    pub(super) fn working(&self) -> usize {
        self.version_of.len() - self.timer_count
    }

    /// When the next work is due, which is now if any is in progress.
    pub(super) fn next_due(&self) -> Option<Instant> {
        match self.working() {
            0 => self.timers.values().flat_map(HashMap::values).min().copied(),
            _ => Some(Instant::now()),
        }
    }

    pub(super) fn has_many_timers(&self) -> bool {
        self.timer_count >= TIMERS_MAX
    }

    /// When the timers of a version are due.
    pub(super) fn timers(&self, number: usize) -> Option<impl ExactSizeIterator<Item = Instant>> {
        let timers = self.timers.get(&number).filter(|all| !all.is_empty())?;
        Some(timers.values().copied())
    }

    /// Returns whether the call was not held before.
    pub(super) fn insert(&mut self, id: u32, number: usize, holder: Holder, timer: Option<Instant>) -> bool {
        let is_new = self.remove(id).is_none();
        self.version_of.insert(id, (number, holder));
        *self.counts.entry(number).or_default().of(holder) += 1;
        if let Some(due) = timer {
            self.timers.entry(number).or_default().insert(id, due);
            self.timer_count += 1;
        }
        is_new
    }

    /// Returns the number of the call's version.
    pub(super) fn remove(&mut self, id: u32) -> Option<usize> {
        let (number, holder) = self.version_of.remove(&id)?;
        let counts = self.counts.get_mut(&number)?;
        *counts.of(holder) -= 1;
        if *counts == HeldCounts::default() {
            self.counts.remove(&number);
        }
        let timer = self.timers.get_mut(&number).and_then(|all| all.remove(&id));
        self.timer_count -= usize::from(timer.is_some());
        Some(number)
    }
}
