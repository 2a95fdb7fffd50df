//! Crash loops: a function that dies or hangs in each call costs a whole process for each, and would use up the processor and the prewarmed
//! workers of all others.
//!
//! Such a version is put on probation. Its calls are still served, but by workers that are started for them, after a pause, on
//! processor time that nobody else wants. The first call that a worker survives ends that. So does time, for deaths on probation
//! do not count: a call may have been late only because it had to give way.

use std::time::Instant;

use crate::limits::{CRASHES_COUNT_FOR, CRASHES_MAX};

/// The workers of a version that have died of their first call, in a row.
#[derive(Debug, Default)]
pub(super) struct Crashes {
    count: u32,
    last: Option<Instant>,
}

impl Crashes {
    pub(super) fn add(&mut self, now: Instant) {
        let before = if self.are_recent(now) { self.count } else { 0 };
        self.count = before.saturating_add(1);
        self.last = Some(now);
    }

    pub(super) fn are_recent(&self, now: Instant) -> bool {
        self.last.is_some_and(|last| now.duration_since(last) < CRASHES_COUNT_FOR)
    }

    pub(super) fn are_a_loop(&self, now: Instant) -> bool {
        self.are_recent(now) && self.count >= CRASHES_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crashes_are_a_loop_only_while_they_follow_each_other() {
        let (mut crashes, now) = (Crashes::default(), Instant::now());
        for _ in 0..CRASHES_MAX {
            assert!(!crashes.are_a_loop(now));
            crashes.add(now);
        }
        assert!(crashes.are_a_loop(now));
        let later = now + CRASHES_COUNT_FOR;
        assert!(!crashes.are_a_loop(later));
        crashes.add(later);
        assert!(!crashes.are_a_loop(later));
    }
}
