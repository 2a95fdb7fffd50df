//! What a worker is doing, and when it last had contact with anything outside.
//!
//! The worker's task and the tasks of its connections record this. The pool decides by it whether another worker would help, and the
//! node whether a query needs its own read barrier and whether a call can be repeated.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::limits::{BACKDATE_MAX, WRITER_FOR};

/// What a worker with calls is doing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Doing {
    /// It runs code, or waits for a core.
    Computing,
    /// It waits for a reply over its channel, and has not written recently.
    Querying,
    /// It waits for any other response from the cluster.
    AwaitingCluster,
    /// It has waited for something else, such as a timer or an outside server, since then.
    AwaitingOutside(Instant),
}

/// A state of a worker's counters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Counters {
    /// Changes with everything that may have had an effect. `None` while an effect could go unnoticed.
    pub(crate) effects: Option<u64>,
    /// The time that it has spent computing.
    pub(crate) computed: Duration,
}

#[derive(Debug)]
pub(crate) struct Activity(Mutex<State>);

#[derive(Debug)]
struct State {
    /// Whether all its connections pass through this node.
    is_observed: bool,
    /// When it was given a call or a reply that it has not responded to.
    computing_since: Option<Instant>,
    computed: Duration,
    changed: Instant,
    /// Requests and connections to the cluster.
    awaited: u32,
    connections: u32,
    /// Calls of other functions over its channel.
    nested: u32,
    /// When it last received information that this node's replica may not have had.
    informed: Instant,
    effects: u64,
    wrote: Option<Instant>,
}

/// An open connection of a worker.
#[derive(Debug)]
pub(crate) struct Connection {
    activity: Arc<Activity>,
    is_to_cluster: bool,
}

/// A call that a worker has made over its channel. Unlike a query, it may wait for anything.
#[derive(Debug)]
pub(crate) struct NestedCall(Arc<Activity>);

impl Activity {
    pub(crate) fn new(is_observed: bool) -> Arc<Self> {
        let now = Instant::now();
        Arc::new(Self(Mutex::new(State {
            is_observed,
            computing_since: None,
            computed: Duration::ZERO,
            changed: now,
            awaited: 0,
            connections: 0,
            nested: 0,
            informed: now,
            effects: 0,
            wrote: None,
        })))
    }

    /// It is given a call whose request reached the node at `arrived`.
    pub(crate) fn called(&self, arrived: Instant) {
        let mut state = self.0.lock();
        state.informed = state.informed.max(arrived);
        state.computing_since.get_or_insert_with(Instant::now);
    }

    /// It has answered a call, or says that it waits.
    pub(crate) fn paused(&self) {
        self.0.lock().pause();
    }

    /// It has sent a request. Returns the time to which a query may be backdated.
    pub(crate) fn requested(&self) -> Instant {
        let mut state = self.0.lock();
        state.pause();
        state.awaited += 1;
        state.last_news(state.changed)
    }

    /// The latest time at which it may have received news from outside. An answer can pass that news on to its caller.
    pub(crate) fn informed(&self) -> Instant {
        self.0.lock().last_news(Instant::now())
    }

    /// It is given the reply to a request, with news up to `informed`.
    pub(crate) fn replied(&self, is_read_only: bool, informed: Instant) {
        let (mut state, now) = (self.0.lock(), Instant::now());
        state.awaited -= 1;
        state.computing_since.get_or_insert(now);
        if !is_read_only {
            state.effects += 1;
            state.wrote = Some(now);
        }
        state.informed = state.informed.max(informed);
    }

    pub(crate) fn connected(self: &Arc<Self>, is_to_cluster: bool) -> Connection {
        let mut state = self.0.lock();
        state.connections += 1;
        state.awaited += u32::from(is_to_cluster);
        Connection { activity: self.clone(), is_to_cluster }
    }

    /// One of its requests is a call of another function, until the result is dropped.
    pub(crate) fn nested_call(self: &Arc<Self>) -> NestedCall {
        self.0.lock().nested += 1;
        NestedCall(self.clone())
    }

    pub(crate) fn doing(&self) -> Doing {
        let state = self.0.lock();
        let is_writer = state.wrote.is_some_and(|wrote| wrote.elapsed() < WRITER_FOR);
        match (state.computing_since, state.awaited) {
            (Some(_), _) => Doing::Computing,
            (None, 0) => Doing::AwaitingOutside(state.changed),
            (None, _) if state.connections == 0 && state.nested == 0 && !is_writer => Doing::Querying,
            (None, _) => Doing::AwaitingCluster,
        }
    }

    pub(crate) fn counters(&self) -> Counters {
        let state = self.0.lock();
        Counters { effects: state.sees_everything().then_some(state.effects), computed: state.computed }
    }
}

impl State {
    /// What passes through an open connection is unknown.
    fn sees_everything(&self) -> bool {
        self.is_observed && self.connections == 0
    }

    fn last_news(&self, now: Instant) -> Instant {
        match self.sees_everything() {
            true => self.informed.max(now.checked_sub(BACKDATE_MAX).unwrap_or(now)),
            false => now,
        }
    }

    fn pause(&mut self) {
        self.changed = Instant::now();
        if let Some(since) = self.computing_since.take() {
            self.computed += self.changed - since;
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        let (mut state, now) = (self.activity.0.lock(), Instant::now());
        state.connections -= 1;
        state.effects += 1;
        state.informed = now;
        if self.is_to_cluster {
            state.awaited -= 1;
            state.changed = now;
        }
    }
}

impl Drop for NestedCall {
    fn drop(&mut self) {
        self.0.0.lock().nested -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether a query that is sent now must reflect what was written before `moment`.
    fn covers(activity: &Activity, moment: Instant) -> bool {
        let since = activity.requested();
        activity.replied(true, since);
        since >= moment
    }

    /// Later than all earlier readings of the clock.
    fn moment() -> Instant {
        std::thread::sleep(Duration::from_micros(10));
        Instant::now()
    }

    #[test]
    fn a_query_is_backdated_to_the_last_news_from_outside() {
        let activity = Activity::new(true);
        let arrived = moment();
        activity.called(arrived);
        activity.called(arrived - Duration::from_millis(1));
        assert!(covers(&activity, arrived));
        assert!(!covers(&activity, moment()) || arrived.elapsed() >= BACKDATE_MAX);

        activity.requested();
        let written = moment();
        activity.replied(false, written);
        assert!(covers(&activity, written));

        let connection = activity.connected(false);
        assert!(covers(&activity, moment()));
        let received = moment();
        drop(connection);
        assert!(covers(&activity, received));

        let slept = moment();
        std::thread::sleep(BACKDATE_MAX);
        assert!(covers(&activity, slept));
        assert!(covers(&Activity::new(false), moment()));
    }

    #[test]
    fn a_nested_call_passes_on_only_the_news_of_its_worker() {
        let (caller, callee) = (Activity::new(true), Activity::new(true));
        // Whether the caller's next query must reflect what is written during a call, in which the callee does `work`.
        let call = |work: &dyn Fn()| {
            callee.called(caller.requested());
            let written = moment();
            work();
            caller.replied(true, callee.informed());
            (covers(&caller, written), written)
        };
        let (is_covered, written) = call(&|| {});
        assert!(!is_covered || written.elapsed() >= BACKDATE_MAX);
        assert!(call(&|| callee.called(moment())).0);
        assert!(call(&|| drop(callee.connected(false))).0);
        let _open = callee.connected(false);
        assert!(call(&|| {}).0);
    }

    #[test]
    fn writes_and_connections_count_as_effects() {
        let activity = Activity::new(true);
        let effects = || activity.counters().effects;
        for (is_read_only, expected) in [(true, 0), (false, 1)] {
            activity.requested();
            activity.replied(is_read_only, Instant::now());
            assert_eq!(effects(), Some(expected));
        }
        let connection = activity.connected(true);
        assert_eq!(effects(), None);
        drop(connection);
        assert_eq!(effects(), Some(2));
        assert_eq!(Activity::new(false).counters().effects, None);
    }
}
