//! Tells an overload from a burst or a stall, by whether the delay in a queue stands.
//!
//! As in CoDel, a long queue proves nothing, because a burst makes one too. A queue is overloaded if it is being served and still
//! does not recover. One that is not served is stalled, which refusals would not cure.

use std::time::{Duration, Instant};

/// A shorter queue is never judged, so the speed of a machine does not decide whether it serves a small burst.
const WAITING_MIN: usize = 1536;
const INTERVAL: Duration = Duration::from_millis(500);
/// The delay must stand for this many intervals in a row, which is one more than a burst of a second lasts.
const INTERVALS: u32 = 3;
/// A queue that has changed by less than this share of what it served has neither grown nor shrunk.
const NOISE: f64 = 0.05;
/// Clients that wait for each answer keep a queue at one length. That is an overload only above this delay, or above this
/// length, at which the queue may be steady only because the node has no more connections.
const STEADY_DELAY_MAX_S: f64 = 1.0;
const STEADY_WAITING_MAX: f64 = 4096.0;

/// The recent history of one queue.
#[derive(Debug, Default)]
pub(crate) struct Standing {
    /// When the current interval began, and the length of the queue then. `None` while the queue is short.
    began: Option<(Instant, usize)>,
    /// In the current interval.
    served: usize,
    /// Those in a row in which the delay has stood.
    intervals: u32,
}

impl Standing {
    /// A request has left the queue to be served.
    pub(crate) fn served(&mut self) {
        self.served = self.served.saturating_add(1);
    }

    /// Notes the length of the queue, and returns whether that shows an overload.
    pub(crate) fn observe(&mut self, waiting: usize, now: Instant) -> bool {
        if waiting < WAITING_MIN {
            *self = Self::default();
            return false;
        }
        let mut intervals = 0;
        if let Some((began, before)) = self.began {
            let elapsed = now.saturating_duration_since(began);
            if elapsed < INTERVAL {
                return false;
            }
            // After a longer gap, the arrivals or the process have paused.
            if self.served > 0 && elapsed < 2 * INTERVAL {
                let (waiting, served) = (waiting as f64, self.served as f64);
                let is_long =
                    waiting > STEADY_WAITING_MAX || waiting / served * elapsed.as_secs_f64() > STEADY_DELAY_MAX_S;
                let growth_min = if is_long { -NOISE } else { NOISE };
                if (waiting - before as f64) / served > growth_min {
                    intervals = INTERVALS.min(self.intervals + 1);
                }
            }
        }
        *self = Self { began: Some((now, waiting)), served: 0, intervals };
        intervals == INTERVALS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// When a queue is found overloaded. `step` gives its length at a millisecond, and how many requests it serves then.
    fn detected_ms(step: impl Fn(usize) -> (usize, usize)) -> Option<usize> {
        let (start, mut standing) = (Instant::now(), Standing::default());
        (0..6000).find(|&ms| {
            let (waiting, served) = step(ms);
            (0..served).for_each(|_| standing.served());
            standing.observe(waiting, start + Duration::from_millis(ms as u64))
        })
    }

    #[test]
    fn a_queue_that_grows_or_stays_long_while_it_is_served_is_overloaded() {
        assert_eq!(detected_ms(|ms| (1536 + ms, 5)), Some(1500));
        assert_eq!(detected_ms(|_| (3000, 2)), Some(1500));
        assert_eq!(detected_ms(|_| (8000, 20)), Some(1500));
    }

    #[test]
    fn a_burst_a_stall_a_steady_crowd_and_a_short_queue_are_not() {
        assert_eq!(detected_ms(|ms| (1536 + 10 * ms.min(1000) - ms.saturating_sub(1000), 5)), None);
        assert_eq!(detected_ms(|ms| (1536 + ms, 0)), None);
        assert_eq!(detected_ms(|ms| (3000 + ms % 97, 5)), None);
        assert_eq!(detected_ms(|ms| (ms / 6, usize::from(ms.is_multiple_of(100)))), None);
    }
}
