//! Stops the clock of a function call, and of the calls above it, while one of its queries waits for an index.
//!
//! Each call has a budget for such pauses, and one end user has few paused calls. The ledger of waste limits the builds that she
//! can cause, and a pause needs one.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use yunbase_base::functions::pause::Paused;

use super::scans::{Waiter, Waiters};

/// The paused calls of one end user. A phone has ten requests at a time, and each may make nested calls.
const OF_USER_MAX: usize = 32;

/// Whose call it is. Each field is a hash that includes the environment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Owner {
    env: u64,
    function: u64,
    user: Option<u64>,
}

impl Owner {
    /// Stands for the function.
    pub fn function(self) -> u64 {
        self.function
    }
}

/// On what terms a call may pause. By default it may not.
#[derive(Debug, Clone, Copy, Default)]
pub struct Terms {
    /// Whose call it is.
    pub owner: Owner,
    /// The longest that all its pauses take.
    pub budget: Duration,
    /// A hash of its request id.
    pub id: u64,
    /// That of the call that waits for it.
    pub parent: Option<u64>,
    /// How many calls wait for it.
    pub depth: u8,
}

impl Terms {
    fn is_parent_of(&self, child: &Self) -> bool {
        child.parent == Some(self.id)
            && self.owner.env == child.owner.env
            && child.depth.checked_sub(1) == Some(self.depth)
    }
}

/// How many calls are paused on this node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PausedCalls {
    /// Of one function.
    pub of_function: usize,
    /// Of its environment.
    pub of_env: usize,
}

/// Measures the time in which a call has had any pause.
#[derive(Default)]
pub(super) struct Clock {
    pauses: u32,
    total: Duration,
    /// No earlier time is added to `total`.
    counted_until: Option<Instant>,
}

impl Clock {
    /// Returns whether it is the only pause.
    fn begin(&mut self, since: Instant) -> bool {
        if self.pauses == 0 {
            self.counted_until = self.counted_until.max(Some(since));
        }
        self.pauses += 1;
        self.pauses == 1
    }

    /// Returns whether it was the last pause.
    fn end(&mut self, now: Instant) -> bool {
        (self.total, self.counted_until) = (self.read(now), Some(now));
        self.pauses -= 1;
        self.pauses == 0
    }

    fn read(&self, now: Instant) -> Duration {
        let since = self.counted_until.filter(|_| self.pauses > 0);
        self.total + since.map_or(Duration::ZERO, |since| now.saturating_duration_since(since))
    }
}

impl Paused for Waiter {
    fn paused(&self) -> Duration {
        self.clock.lock().read(Instant::now()).min(self.terms.budget)
    }
}

impl Waiter {
    /// How much longer its call may pause.
    pub fn pause_left(&self) -> Duration {
        match self.ended_at() {
            Some(_) => Duration::ZERO,
            None => self.terms.budget - self.paused(),
        }
    }
}

/// The owner of each paused call. The running calls bound it.
#[derive(Default)]
pub(super) struct Owners(Mutex<Vec<Owner>>);

/// Lasts until it is dropped.
pub struct Pause<'a> {
    owners: &'a Owners,
    calls: Vec<Arc<Waiter>>,
}

impl Waiters {
    /// The owner of a call of `function` for the end user `openid`.
    pub fn owner(&self, env: &str, function: &str, openid: Option<&str>) -> Owner {
        let env = self.hash(env);
        Owner { env, function: self.hash((env, function)), user: openid.map(|openid| self.hash((env, openid))) }
    }

    /// Pauses `call` and the calls above it, with effect from `since`. `None` if its budget or its user's share is used up.
    pub fn pause(&self, call: &Arc<Waiter>, since: Instant) -> Option<Pause<'_>> {
        if call.pause_left().is_zero() {
            return None;
        }
        let parent_of = |child: &Arc<Waiter>| {
            child.terms.parent.and_then(|_| self.running_call(|other| other.terms.is_parent_of(&child.terms)))
        };
        let calls: Vec<_> = std::iter::successors(Some(call.clone()), parent_of).collect();
        let (user, mut owners) = (call.terms.owner.user, self.paused.0.lock());
        if user.is_some() && owners.iter().filter(|owner| owner.user == user).count() >= OF_USER_MAX {
            // A further query of a paused call takes no further place.
            let is_paused = call.clock.lock().pauses > 0;
            if !is_paused {
                return None;
            }
        }
        for call in &calls {
            if call.clock.lock().begin(since) {
                owners.push(call.terms.owner);
            }
        }
        Some(Pause { owners: &self.paused, calls })
    }

    /// The paused calls of the function and the environment of `owner`.
    pub fn paused_calls(&self, owner: Owner) -> PausedCalls {
        let owners = self.paused.0.lock();
        PausedCalls {
            of_function: owners.iter().filter(|other| other.function == owner.function).count(),
            of_env: owners.iter().filter(|other| other.env == owner.env).count(),
        }
    }
}

impl Drop for Pause<'_> {
    fn drop(&mut self) {
        let (mut owners, now) = (self.owners.0.lock(), Instant::now());
        for call in &self.calls {
            if call.clock.lock().end(now)
                && let Some(at) = owners.iter().position(|owner| *owner == call.terms.owner)
            {
                owners.swap_remove(at);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::traces::scans::OpenCall;

    const HOUR: Duration = Duration::from_secs(3600);

    fn open(waiters: &Waiters, terms: Terms) -> OpenCall<'_> {
        waiters.open_call([format!("fn-{}", terms.id).as_str()].into_iter(), HOUR, terms)
    }

    #[test]
    fn overlapping_pauses_count_once() {
        let (mut clock, start) = (Clock::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        assert!(clock.begin(at(1)) && !clock.begin(at(2)));
        assert!(!clock.end(at(3)) && clock.end(at(5)));
        assert_eq!(clock.read(at(9)).as_secs(), 4);
        assert!(clock.begin(at(2)));
        assert_eq!(clock.read(at(9)).as_secs(), 8);
    }

    #[test]
    fn a_pause_reaches_the_calls_above_and_ends_with_the_budget() {
        let (waiters, budget) = (Waiters::default(), Duration::from_nanos(1));
        let terms = |env, id: u64, parent, depth| Terms {
            owner: waiters.owner(env, &id.to_string(), None),
            budget,
            id,
            parent,
            depth,
        };
        let all =
            [terms("a", 1, None, 0), terms("a", 2, Some(1), 1), terms("a", 3, Some(2), 2), terms("a", 4, None, 0)];
        let calls = all.map(|terms| open(&waiters, terms));
        let foreign = open(&waiters, terms("b", 5, Some(4), 1));
        let counts = || all.map(|terms| waiters.paused_calls(terms.owner).of_function);
        let pauses = [&calls[2], &foreign].map(|call| waiters.pause(call.waiter(), Instant::now()).unwrap());
        assert_eq!((counts(), waiters.paused_calls(all[0].owner).of_env), ([1, 1, 1, 0], 3));
        std::thread::sleep(Duration::from_millis(1));
        drop(pauses);
        assert_eq!(counts(), [0; 4]);
        assert_eq!(calls.each_ref().map(|call| call.waiter().paused()), [budget, budget, budget, Duration::ZERO]);
        assert!(waiters.pause(calls[2].waiter(), Instant::now()).is_none());
    }

    #[test]
    fn one_user_has_few_paused_calls() {
        let waiters = Waiters::default();
        let mut pauses = Vec::new();
        for (user, expected) in [(Some("a"), OF_USER_MAX), (Some("b"), OF_USER_MAX), (None, 100)] {
            let terms = Terms { owner: waiters.owner("shop", "list", user), budget: HOUR, ..Terms::default() };
            let before = pauses.len();
            pauses.extend((0..100).filter_map(|_| waiters.pause(open(&waiters, terms).waiter(), Instant::now())));
            assert_eq!(pauses.len() - before, expected);
        }
    }
}
