//! Estimates how long a call would wait in a queue, from how fast calls have recently left it.
//!
//! A burst is always admitted: the first seconds of a queue, with cold code, few workers and a node that is busy reading it, say little about the next ones.

use std::time::{Duration, Instant};

/// The longest expected wait that is admitted. A call has 10 s to start, and the estimate may be low.
const WAIT_MAX: Duration = Duration::from_secs(8);
/// A queue whose oldest call is younger than this is taken for a burst.
const BURST: Duration = Duration::from_secs(3);
/// A pace that was measured for a shorter time is not used.
const MEASURED_MIN: Duration = Duration::from_secs(1);
/// Once the measurement covers both this time and this many calls, its weight is halved.
const HALVE_AFTER: (Duration, f64) = (Duration::from_secs(2), 16.0);

/// The pace of one queue since it was last empty.
#[derive(Debug, Default)]
pub(crate) struct Pace {
    /// When a call last left others behind.
    last: Option<Instant>,
    /// So many calls left in so much time, up to `last`.
    calls: f64,
    time: Duration,
    /// When a worker last began to load a function.
    loaded: Option<Instant>,
}

impl Pace {
    /// A call has left the queue to be served. `has_queue`: whether others still wait.
    pub(crate) fn served(&mut self, now: Instant, has_queue: bool) {
        if !has_queue {
            *self = Self::default();
            return;
        }
        if let Some(last) = self.last.replace(now) {
            self.calls += 1.0;
            self.time += now.saturating_duration_since(last);
        }
        if self.time >= HALVE_AFTER.0 && self.calls >= HALVE_AFTER.1 {
            self.calls /= 2.0;
            self.time /= 2;
        }
    }

    /// A worker begins to load a function. The pace so far says little about the calls that will find it loaded.
    pub(crate) fn loading(&mut self, now: Instant) {
        *self = Self::default();
        self.loaded = Some(now);
    }

    /// Whether a long wait may be due to a cold start, which ends by itself.
    pub(crate) fn is_cold(&self, now: Instant) -> bool {
        self.loaded.is_some_and(|loaded| now < loaded + BURST)
    }

    /// The wait behind `waiting` calls, the first of which came at `oldest`.
    pub(crate) fn expected(&self, waiting: usize, oldest: Option<Instant>, now: Instant) -> Duration {
        let Some(oldest) = oldest else {
            return Duration::ZERO;
        };
        let waited = now.saturating_duration_since(oldest);
        // The queue may have been emptied by its callers since `last`.
        let pause = self.last.map_or(Duration::ZERO, |last| now.saturating_duration_since(last).min(waited));
        let time = self.time + pause;
        if waited < BURST || time < MEASURED_MIN || self.calls < 1.0 || self.is_cold(now) {
            return waited;
        }
        time.mul_f64(waiting as f64 / self.calls)
    }

    /// Whether one more call would start in time.
    pub(crate) fn admits(&self, waiting: usize, oldest: Option<Instant>, now: Instant) -> bool {
        self.expected(waiting, oldest, now) <= WAIT_MAX
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    /// Offers a call each millisecond for `offered_ms`, to a server that begins after `cold_ms` and then takes one each `every_ms`.
    /// Returns how many were refused, and the longest wait.
    fn simulate(offered_ms: u64, cold_ms: u64, every_ms: u64) -> (u64, Duration) {
        let (start, mut pace, mut queue) = (Instant::now(), Pace::default(), VecDeque::new());
        let (mut refused, mut longest) = (0, Duration::ZERO);
        for ms in 0..offered_ms + 20_000 {
            let now = start + Duration::from_millis(ms);
            if ms < offered_ms {
                match pace.admits(queue.len(), queue.front().copied(), now) {
                    true => queue.push_back(now),
                    false => refused += 1,
                }
            }
            if ms >= cold_ms
                && ms % every_ms == 0
                && let Some(queued) = queue.pop_front()
            {
                longest = longest.max(now - queued);
                pace.served(now, !queue.is_empty());
            }
        }
        assert!(queue.is_empty());
        (refused, longest)
    }

    #[test]
    fn a_burst_and_a_cold_start_are_queued() {
        assert_eq!(simulate(1000, 1500, 8).0, 0);
        assert_eq!(simulate(20_000, 4000, 1).0, 0);
    }

    #[test]
    fn loading_many_functions_is_not_taken_for_the_pace_of_calls() {
        let (start, mut pace) = (Instant::now(), Pace::default());
        // 100 calls arrive each second, and each of 100 functions takes 70 ms to load.
        for loaded in 1..=100 {
            let now = start + Duration::from_millis(70) * loaded;
            assert!(pace.admits(6 * loaded as usize, Some(start), now));
            pace.served(now, true);
            pace.loading(now);
            assert!(pace.is_cold(now) && !pace.is_cold(now + BURST));
        }
        // The worker is still loading what it has been sent.
        let after = |ms: u64| start + Duration::from_millis(7000 + ms);
        pace.served(after(0), true);
        pace.served(after(1500), true);
        assert!(pace.admits(600, Some(start + BURST), after(1500)));
        assert!(!pace.admits(600, Some(start + BURST), after(3000)));
    }

    #[test]
    fn past_capacity_every_admitted_call_starts_in_time() {
        let (refused, longest) = simulate(60_000, 0, 3);
        assert!((36_000..40_000).contains(&refused), "{refused}");
        assert!(longest < Duration::from_secs(10), "{longest:?}");
    }

    #[test]
    fn a_queue_that_does_not_move_is_closed_until_it_is_empty() {
        let (start, pace) = (Instant::now(), Pace::default());
        assert!(pace.admits(500, Some(start), start + WAIT_MAX));
        assert!(!pace.admits(1, Some(start), start + WAIT_MAX + BURST));
        assert!(pace.admits(0, None, start + WAIT_MAX + BURST));
    }
}
