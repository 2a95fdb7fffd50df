//! Keeps the calls of a function from the workers while too many of its running calls wait for an index.
//!
//! In a worker's queue they would time out, fill the places of other functions, and be taken for an overload. Nothing is refused
//! here: a call that finds no room, or has waited for its whole budget, goes on to that queue.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};
use yunbase_insight::traces::pauses::PausedCalls;

/// The paused calls of an environment from which their functions get no further ones: a quarter of a shared worker's places.
const PAUSED_MAX: usize = 100;
/// With a longer queue, the function's workers have no room. Overload control allows every user twice as much.
const QUEUE_DELAY_MAX: Duration = Duration::from_millis(50);
/// The places in all lines. Each call holds one of the node's 4,096 requests.
const PLACES: usize = 3072;
/// A call takes a further place for so many bytes of its event.
const PLACE_BYTES: usize = 32 << 10;
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Between two calls that leave a line, so that each finds the last one in the workers' queue.
const SPACING: Duration = Duration::from_millis(1);

type Line = tokio::sync::Mutex<()>;

/// What a function's calls are waiting for.
#[derive(Clone, Copy, Default)]
pub(super) struct Pressure {
    pub(super) paused: PausedCalls,
    pub(super) queue_delay: Duration,
}

impl Pressure {
    fn has_room(self) -> bool {
        self.queue_delay < QUEUE_DELAY_MAX && (self.paused.of_function == 0 || self.paused.of_env < PAUSED_MAX)
    }
}

/// One line for each function that has waiting calls.
pub(crate) struct Lines {
    by_function: Mutex<HashMap<u64, Weak<Line>>>,
    places: Semaphore,
}

impl Default for Lines {
    fn default() -> Self {
        Self { by_function: Mutex::default(), places: Semaphore::new(PLACES) }
    }
}

impl Lines {
    /// Waits until the workers have room for a call with an event of `bytes`, at most for `budget`. Call it only while the function
    /// has paused calls.
    pub(super) async fn wait(&self, function: u64, bytes: usize, budget: Duration, look: impl Fn() -> Pressure) {
        if look().has_room() {
            return;
        }
        let places = u32::try_from(1 + bytes / PLACE_BYTES).unwrap_or(u32::MAX);
        let Ok(_places) = self.places.try_acquire_many(places) else {
            return;
        };
        let line = self.line(function);
        let turn = async {
            let _first = line.lock().await;
            sleep(SPACING).await;
            while !look().has_room() {
                sleep(POLL_INTERVAL).await;
            }
        };
        let _ = timeout(budget, turn).await;
    }

    fn line(&self, function: u64) -> Arc<Line> {
        let mut lines = self.by_function.lock();
        lines.get(&function).and_then(Weak::upgrade).unwrap_or_else(|| {
            let line = Arc::default();
            lines.retain(|_, other| other.strong_count() > 0);
            lines.insert(function, Arc::downgrade(&line));
            line
        })
    }

    /// Whether a queue of `function` is due to an index rather than to an overload, and further calls can wait here.
    pub(super) fn absorbs(&self, function: u64, paused: PausedCalls) -> bool {
        let has_line = || self.by_function.lock().get(&function).is_some_and(|line| line.strong_count() > 0);
        self.places.available_permits() > 0 && (paused.of_function > 0 || has_line())
    }
}

#[cfg(test)]
mod tests {
    use std::cell::{Cell, RefCell};

    use futures::future::join_all;

    use super::*;

    const BUDGET: Duration = Duration::from_secs(45);

    fn pressure(of_function: usize, of_env: usize, queue_delay: Duration) -> Pressure {
        Pressure { paused: PausedCalls { of_function, of_env }, queue_delay }
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_waits_only_without_room_and_within_the_bounds() {
        let lines = Lines::default();
        for (pressure, bytes, waits) in [
            (pressure(PAUSED_MAX - 1, PAUSED_MAX - 1, Duration::ZERO), 0, false),
            (pressure(1, PAUSED_MAX, Duration::ZERO), 0, true),
            (pressure(1, 1, QUEUE_DELAY_MAX), 0, true),
            (pressure(1, 1, QUEUE_DELAY_MAX), PLACES * PLACE_BYTES, false),
        ] {
            let began = tokio::time::Instant::now();
            lines.wait(1, bytes, BUDGET, || pressure).await;
            assert_eq!(began.elapsed().as_secs(), if waits { BUDGET.as_secs() } else { 0 });
        }
    }

    #[tokio::test(start_paused = true)]
    async fn calls_leave_in_order_and_are_an_overload_only_in_full_lines() {
        for count in [50, PLACES] {
            let (lines, left) = (Lines::default(), RefCell::new(Vec::new()));
            let (now, none) = (Cell::new(pressure(1, PAUSED_MAX, Duration::ZERO)), PausedCalls::default());
            let (lines, left, now) = (&lines, &left, &now);
            let calls = (0..count).map(|number| async move {
                lines.wait(1, 0, BUDGET, || now.get()).await;
                left.borrow_mut().push(number);
            });
            let build = async {
                sleep(Duration::from_secs(20)).await;
                assert!(left.borrow().is_empty());
                assert_eq!((lines.absorbs(1, none), lines.absorbs(2, none)), (count < PLACES, false));
                now.set(Pressure::default());
            };
            tokio::join!(join_all(calls), build);
            assert_eq!(*left.borrow(), Vec::from_iter(0..count));
            assert!(!lines.absorbs(1, none));
        }
    }
}
