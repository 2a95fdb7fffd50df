//! Links scans to the function calls and requests that wait for them.
//!
//! A scan learns here that its function has timed out, and a timeout learns which index was missing. The advice names collections
//! and fields, so it goes to logs, traces and administrators, and never to an end user or to a function's code.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, Hash, RandomState};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use yunbase_base::failure_kind::FailureKind;

use super::Span;
use super::pauses::{Clock, Owners, Terms};

/// Beyond this, the scans of further calls are neither stopped nor explained.
const ENTRIES_MAX: usize = 32_768;
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);
/// How long an entry outlives its call's time limit, or its last use by a request.
const LINGER: Duration = Duration::from_secs(5);
/// The id of a function's key begins with its signature, which is unique.
const KEY_PREFIX_BYTES: usize = 32;
/// Scans explain a timeout if the call has waited for them for a third of its time.
const CAUSE_DIVISOR: u32 = 3;

/// What a query scans, and the remedy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hint {
    /// The size of the collection, or zero if no index can help. Of several hints, the largest is kept.
    pub documents: u64,
    /// Continues a sentence whose subject is the query.
    pub text: Arc<str>,
    /// The collection for which `text` has the command that creates an index.
    pub unindexed: Option<String>,
}

/// The scans of one call or request.
#[derive(Default)]
pub struct Waiter {
    /// The time limit of a call.
    pub timeout: Option<Duration>,
    pub(super) terms: Terms,
    pub(super) clock: Mutex<Clock>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    ends_at: Option<Instant>,
    hint: Option<Hint>,
    /// The scans in progress, and since when there have been any.
    running: Option<(u32, Instant)>,
    waited: Duration,
    explained: Option<Explained>,
}

/// A failure whose span says more than its caller was told.
struct Explained {
    /// Tells this failure from others of the same request id.
    told: String,
    full: String,
    kind: String,
}

/// A scan in progress.
pub struct Waiting(pub Arc<Waiter>);

impl Waiter {
    /// Counts the time until the result is dropped.
    pub fn wait(self: Arc<Self>) -> Waiting {
        self.state.lock().running.get_or_insert((0, Instant::now())).0 += 1;
        Waiting(self)
    }

    /// Stops the scans that are in progress.
    pub fn stop(&self) {
        self.state.lock().ends_at = Some(Instant::now());
    }

    /// When its scans were stopped or its time ran out.
    pub fn ended_at(&self) -> Option<Instant> {
        self.state.lock().ends_at.filter(|at| *at <= Instant::now())
    }

    /// Records what a scan has found out.
    pub fn advise(&self, hint: &Hint) {
        let known = &mut self.state.lock().hint;
        if known.as_ref().is_none_or(|known| known.documents <= hint.documents) {
            *known = Some(hint.clone());
        }
    }

    /// The hint for its largest scan.
    pub fn hint(&self) -> Option<Hint> {
        self.state.lock().hint.clone()
    }

    /// Makes the span of a request that fails with the message `told` show `full` and `kind`.
    pub fn trace_as(&self, told: &str, full: &str, kind: Option<&FailureKind>) {
        let kind = kind.map(FailureKind::to_json).unwrap_or_default();
        self.state.lock().explained = Some(Explained { told: told.to_owned(), full: full.to_owned(), kind });
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        match state.running.take() {
            Some((1, since)) => state.waited += since.elapsed(),
            running => state.running = running.map(|(count, since)| (count - 1, since)),
        }
    }
}

/// Stands for the key of a call.
#[derive(Clone, Copy)]
pub struct CallId(u64);

/// The calls and slow requests of a node.
#[derive(Default)]
pub struct Waiters {
    hasher: RandomState,
    entries: Mutex<Entries>,
    pub(super) paused: Owners,
}

#[derive(Default)]
struct Entries {
    /// Each with the time after which it is removed; `None` while its call runs.
    by_id: HashMap<u64, (Arc<Waiter>, Option<Instant>)>,
    swept: Option<Instant>,
}

impl Entries {
    fn insert(&mut self, id: u64, waiter: &Arc<Waiter>, until: Option<Instant>) {
        let now = Instant::now();
        if self.swept.is_none_or(|at| now - at >= SWEEP_INTERVAL) {
            self.swept = Some(now);
            self.by_id.retain(|_, (waiter, until)| {
                if waiter.timeout.is_none() && Arc::strong_count(waiter) > 1 {
                    *until = Some(now + LINGER);
                }
                until.is_none_or(|until| until > now)
            });
        }
        // Running calls have their own bound.
        if until.is_none() || self.by_id.len() < ENTRIES_MAX {
            self.by_id.insert(id, (waiter.clone(), until));
        }
    }
}

/// A running call. After it is dropped, work that it has not awaited may scan for the length of its time limit.
pub struct OpenCall<'a> {
    waiters: &'a Waiters,
    waiter: Arc<Waiter>,
    ids: Vec<CallId>,
    /// Whether it is known to have left no work behind.
    pub is_settled: bool,
}

impl Waiters {
    pub(super) fn hash(&self, value: impl Hash) -> u64 {
        self.hasher.hash_one(value)
    }

    /// The call that a function's key belongs to.
    pub fn call_id(&self, key_id: &str) -> CallId {
        let prefix = key_id.get(..KEY_PREFIX_BYTES).unwrap_or(key_id);
        CallId(self.hasher.hash_one(prefix))
    }

    /// Registers a call under the ids of its keys.
    pub fn open_call<'k>(
        &self,
        key_ids: impl Iterator<Item = &'k str>,
        timeout: Duration,
        terms: Terms,
    ) -> OpenCall<'_> {
        let ids: Vec<CallId> = key_ids.map(|id| self.call_id(id)).collect();
        let waiter = Arc::new(Waiter { timeout: Some(timeout), terms, ..Waiter::default() });
        let mut entries = self.entries.lock();
        ids.iter().for_each(|id| entries.insert(id.0, &waiter, None));
        OpenCall { waiters: self, waiter, ids, is_settled: false }
    }

    /// A call that runs on this node, or has just ended.
    pub fn call(&self, id: CallId) -> Option<Arc<Waiter>> {
        Some(self.entries.lock().by_id.get(&id.0)?.0.clone())
    }

    /// A running call that `is_meant` accepts. It looks at every entry.
    pub(super) fn running_call(&self, is_meant: impl Fn(&Waiter) -> bool) -> Option<Arc<Waiter>> {
        let entries = self.entries.lock();
        let (waiter, _) = entries.by_id.values().find(|(waiter, until)| until.is_none() && is_meant(waiter))?;
        Some(waiter.clone())
    }

    /// Registers a request, unless it is known or has no id.
    pub fn open_request(&self, env: &str, request_id: &str) -> Arc<Waiter> {
        let waiter = self.request(env, request_id).unwrap_or_default();
        if !request_id.is_empty() {
            let (id, until) = (self.hasher.hash_one((env, request_id)), Instant::now() + LINGER);
            self.entries.lock().insert(id, &waiter, Some(until));
        }
        waiter
    }

    /// A request that has recently had a slow or failed scan on this node.
    pub fn request(&self, env: &str, request_id: &str) -> Option<Arc<Waiter>> {
        let id = self.hasher.hash_one((env, request_id));
        Some(self.entries.lock().by_id.get(&id)?.0.clone())
    }

    /// Gives a failed span the advice that its caller did not get.
    pub(super) fn explain(&self, env: &str, span: &mut Span) {
        let id = if span.call_id.is_empty() { &span.request_id } else { &span.call_id };
        if let Some(waiter) = self.request(env, id)
            && let Some(Explained { told, full, kind }) = &waiter.state.lock().explained
            && *told == span.message
        {
            span.message.clone_from(full);
            span.kind.clone_from(kind);
        }
    }
}

impl OpenCall<'_> {
    /// Its scans and pauses.
    pub fn waiter(&self) -> &Arc<Waiter> {
        &self.waiter
    }

    /// Stops the scans of a call that has timed out after `limit`. Returns a hint if they were the cause.
    pub fn time_out(self, limit: Duration) -> Option<Hint> {
        self.waiter.stop();
        let state = self.waiter.state.lock();
        let running = state.running.map_or(Duration::ZERO, |(_, since)| since.elapsed());
        state.hint.clone().filter(|_| state.waited + running >= limit / CAUSE_DIVISOR)
    }
}

impl Drop for OpenCall<'_> {
    fn drop(&mut self) {
        let limit = Instant::now() + self.waiter.timeout.unwrap_or_default();
        let ends_at = *self.waiter.state.lock().ends_at.get_or_insert(limit);
        let mut entries = self.waiters.entries.lock();
        for id in &self.ids {
            entries.by_id.remove(&id.0);
            // Half of the room is left for requests.
            if !self.is_settled && entries.by_id.len() < ENTRIES_MAX / 2 {
                entries.insert(id.0, &self.waiter, Some(ends_at + LINGER));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    #[test]
    fn work_that_is_not_awaited_may_scan_until_the_time_limit() {
        let waiters = Waiters::default();
        for (timeout, is_settled, has_ended) in
            [(HOUR, false, Some(false)), (Duration::ZERO, false, Some(true)), (HOUR, true, None)]
        {
            let mut open = waiters.open_call(["fn-a", "fn-b"].into_iter(), timeout, Terms::default());
            open.is_settled = is_settled;
            let ended = || Some(waiters.call(waiters.call_id("fn-b"))?.ended_at().is_some());
            assert_eq!(ended(), Some(false));
            drop(open);
            assert_eq!(ended(), has_ended);
        }
    }

    #[test]
    fn a_timeout_is_blamed_on_the_largest_scan_only_if_scans_took_the_time() {
        let (waiters, took) = (Waiters::default(), Duration::from_millis(3));
        for (limit, expected) in [(took, Some(9)), (HOUR, None)] {
            let open = waiters.open_call(["fn-a"].into_iter(), limit, Terms::default());
            let scan = waiters.call(waiters.call_id("fn-a")).unwrap().wait();
            for documents in [1, 9, 5] {
                scan.0.advise(&Hint { documents, text: "scans".into(), unindexed: None });
            }
            std::thread::sleep(took);
            assert_eq!(open.time_out(limit).map(|hint| hint.documents), expected);
            assert!(scan.0.ended_at().is_some());
        }
    }
}
