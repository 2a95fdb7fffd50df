//! Decides whether a shared worker's event loop is blocked.
//!
//! A worker that has been silent is pinged. It is blocked if it uses much CPU time without answering. Waiting for a core uses none,
//! so an overloaded machine blames no function.

use std::time::{Duration, Instant};

const CHECK_EVERY: Duration = Duration::from_millis(200);
/// CPU time without an answer, and the checks after which none is needed. Counting checks ignores a pause of the node itself.
const CALL_MAX: (Duration, u32) = (Duration::from_secs(1), 50);
/// The same while modules are loaded, which can include a version of the SDK.
const LOAD_MAX: (Duration, u32) = (Duration::from_secs(10), 150);

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Fine,
    Ping,
    Blocked,
}

#[derive(Debug, Default)]
pub(super) struct Watchdog {
    checked: Option<Instant>,
    has_heard: bool,
    /// Since the unanswered ping: the worker's CPU time then, and the number of checks.
    silence: Option<(Duration, u32)>,
}

impl Watchdog {
    /// The worker's event loop has turned.
    pub(super) fn heard(&mut self) {
        (self.has_heard, self.silence) = (true, None);
    }

    /// Whether a ping has been unanswered since an earlier check.
    pub(super) fn is_doubtful(&self) -> bool {
        self.silence.is_some_and(|(_, checks)| checks > 0)
    }

    pub(super) fn check(&mut self, now: Instant, is_loading: bool, cpu_time: impl FnOnce() -> Duration) -> Verdict {
        if self.checked.is_some_and(|at| now - at < CHECK_EVERY) {
            return Verdict::Fine;
        }
        self.checked = Some(now);
        if std::mem::take(&mut self.has_heard) {
            return Verdict::Fine;
        }
        let Some((before, checks)) = &mut self.silence else {
            self.silence = Some((cpu_time(), 0));
            return Verdict::Ping;
        };
        *checks += 1;
        let (cpu_max, checks_max) = if is_loading { LOAD_MAX } else { CALL_MAX };
        match *checks >= checks_max || cpu_time().saturating_sub(*before) >= cpu_max {
            true => Verdict::Blocked,
            false => Verdict::Fine,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The check at which a silent worker that gets this share of a core counts as blocked.
    fn blocked_at(percent: u32, is_loading: bool) -> u32 {
        let (start, mut watchdog) = (Instant::now(), Watchdog::default());
        assert_eq!(watchdog.check(start, is_loading, || Duration::ZERO), Verdict::Ping);
        let is_blocked = |check: &u32| {
            let elapsed = CHECK_EVERY * *check;
            watchdog.check(start + elapsed, is_loading, || elapsed * percent / 100) == Verdict::Blocked
        };
        (1..1000).find(is_blocked).unwrap()
    }

    #[test]
    fn a_worker_is_judged_by_the_cpu_time_that_it_gets() {
        assert_eq!([100, 20, 0].map(|percent| blocked_at(percent, false)), [5, 25, 50]);
        assert_eq!([100, 0].map(|percent| blocked_at(percent, true)), [50, 150]);
    }
}
