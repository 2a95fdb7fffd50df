//! Finds the version that harms a shared worker, and keeps its computing from using up the time limits of other calls.
//!
//! The process reports whose code is about to run (`js/turns.js`), so the node knows that even if the process never answers again.

use std::time::{Duration, Instant};

use super::Session;
use crate::worker::channel::Request;

pub(super) const COMPUTES: &str = "it computes for over a second with hardly a pause";
/// A version leaves when its long turns exceed this fraction of the time between them by [`EXCESS_MAX`].
const SHARE_DIVISOR: u32 = 3;
const EXCESS_MAX: Duration = Duration::from_secs(1);
/// The most time that work which was not awaited gets back before its worker ends.
pub(super) const DRAIN_EXTENSION_MAX: Duration = Duration::from_secs(10);

/// The CPU time of a version's long turns that exceeds its share.
#[derive(Debug, Default)]
pub(super) struct Excess {
    time: Duration,
    updated: Option<Instant>,
}

impl Excess {
    /// Counts a turn, and returns whether the version must leave.
    fn add(&mut self, cpu: Duration, elapsed: Duration, now: Instant) -> bool {
        let since = self.updated.replace(now).map(|updated| now - updated);
        let share = since.unwrap_or_default().saturating_sub(elapsed) / SHARE_DIVISOR;
        self.time = self.time.saturating_sub(share) + cpu;
        self.time >= EXCESS_MAX
    }
}

impl Session<'_> {
    /// From now on, also after a restart, the version with this number runs in processes of its own.
    pub(super) fn expel(&self, number: usize, why: &str) {
        if let Some(known) = self.versions.get(number) {
            self.seat.findings().note_harm(&known.version, why);
            self.seat.exclude(&known.version, why.to_owned());
        }
    }

    /// Takes no more calls, and expels the version whose code is running.
    pub(super) fn blame_running(&mut self, why: &str) {
        match self.running {
            Some(number) => {
                self.expel(number, why);
                self.close();
            }
            None => self.blame(why, false),
        }
    }

    /// Takes no more calls, and has the scheduler separate the versions that have calls; all of them if `is_anyone`.
    pub(super) fn blame(&mut self, why: &str, is_anyone: bool) {
        let with_calls = self.version_of.values().chain(&self.late);
        let mut numbers: Vec<usize> = with_calls.copied().collect();
        if is_anyone || numbers.is_empty() {
            numbers = self.numbers.values().copied().collect();
        }
        if let Some(loading) = self.loading.filter(|_| !is_anyone) {
            numbers = vec![loading];
        }
        let known = numbers.into_iter().filter_map(|number| self.versions.get(number));
        let versions = known.filter(|known| known.loaded.is_some() || self.loading.is_some());
        let versions = versions.map(|known| known.version.clone()).collect();
        if std::mem::take(&mut self.is_open) {
            self.seat.blame(versions, why);
        }
    }

    /// Code of the version with this number has run for `elapsed` without a pause.
    pub(super) fn note_long_turn(&mut self, number: usize, cpu: Duration, elapsed: Duration) {
        for (id, _) in self.version_of.iter().filter(|(_, of)| **of != number) {
            self.calls.extend(*id, elapsed);
        }
        if self.is_open || self.is_blocked {
            let until = &mut self.worker.answered.until;
            *until = (*until).max(Some(Instant::now() + elapsed.min(DRAIN_EXTENSION_MAX)));
        }
        let known = self.versions.get_mut(number);
        if known.is_some_and(|known| known.excess.add(cpu, elapsed, Instant::now())) {
            self.expel(number, COMPUTES);
            // Its other calls here will compute too.
            if self.version_of.values().any(|of| *of == number) {
                self.close();
            }
        }
    }

    /// The calls whose time is over. While another version may be blocking a call, the process is pinged first: it reports a long
    /// turn before it answers.
    pub(super) fn timed_out_calls(&mut self, now: Instant) -> Vec<u32> {
        let (mut over, mut needs_ping) = (Vec::new(), false);
        for (id, call) in self.calls.late(now) {
            let is_own_turn = self.version_of.get(&id) == self.running.as_ref();
            if is_own_turn || self.ponged >= call.until || now >= call.deadline() {
                over.push(id);
            } else {
                needs_ping = true;
            }
        }
        if needs_ping {
            self.worker.link.send(Request::Ping, 0, b"", b"");
        }
        over
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_leaves_for_one_very_long_turn_or_for_many_in_a_row() {
        let leaves_at = |cpu_ms: u64, elapsed_ms: u64, every_ms: u64| {
            let (start, mut excess) = (Instant::now(), Excess::default());
            (1..1000).find(|turn| {
                let now = start + Duration::from_millis(turn * every_ms);
                excess.add(Duration::from_millis(cpu_ms), Duration::from_millis(elapsed_ms), now)
            })
        };
        assert_eq!(leaves_at(1000, 1000, 60_000), Some(1));
        assert_eq!(leaves_at(100, 100, 100), Some(10));
        assert_eq!(leaves_at(100, 900, 900), Some(10));
        assert_eq!(leaves_at(100, 100, 400), None);
    }
}
