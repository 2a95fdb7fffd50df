//! The first attempts of idempotent calls that run on this node without a claim in the database.
//!
//! Nearly every call is attempted once, and a claim would cost each of them two writes. So a client numbers its attempts.
//! The first runs at once, and is noted only here. A later one waits on every node until the first has ended or can no longer start,
//! and then takes the usual way of [`Runs::once`](crate::runs::Runs::once). There it finds the outcome, unless the first attempt
//! changed nothing or its node has failed.

use std::collections::HashMap;
use std::time::Duration;

use moka::policy::EvictionPolicy;
use moka::sync::Cache;
use parking_lot::Mutex;
use tokio::sync::watch;

/// About 6 MiB.
const CLOSED_MAX: u64 = 20_000;
/// Longer than a request can be delayed on its way.
const CLOSED_LIFE: Duration = Duration::from_secs(600);

pub(super) struct FirstAttempts {
    /// Bounded by the gateway's limit on requests and the runner's queues. Each sender is dropped when its attempt ends.
    running: Mutex<HashMap<String, watch::Sender<()>>>,
    /// Calls that have a later attempt.
    closed: Cache<String, ()>,
}

/// A running first attempt.
pub(crate) struct FirstAttempt<'a> {
    all: &'a FirstAttempts,
    key: String,
}

impl Default for FirstAttempts {
    fn default() -> Self {
        let closed = Cache::builder().max_capacity(CLOSED_MAX).time_to_live(CLOSED_LIFE);
        Self { running: Mutex::default(), closed: closed.eviction_policy(EvictionPolicy::lru()).build() }
    }
}

impl FirstAttempts {
    /// `None` if this node has seen another attempt of the call.
    pub(super) fn begin(&self, key: String) -> Option<FirstAttempt<'_>> {
        let mut running = self.running.lock();
        if running.contains_key(&key) || self.closed.contains_key(&key) {
            return None;
        }
        running.insert(key.clone(), watch::Sender::new(()));
        Some(FirstAttempt { all: self, key })
    }

    /// Prevents the first attempt from starting here, and waits for its end if it has started.
    pub(super) async fn close(&self, key: &str) {
        self.closed.insert(key.to_owned(), ());
        let running = self.running.lock().get(key).map(watch::Sender::subscribe);
        if let Some(mut running) = running {
            let _ = running.changed().await;
        }
    }
}

impl FirstAttempt<'_> {
    /// Whether a later attempt waits for its outcome.
    pub(crate) fn is_awaited(&self) -> bool {
        let running = self.all.running.lock();
        running.get(&self.key).is_some_and(|ended| !ended.is_closed())
    }
}

impl Drop for FirstAttempt<'_> {
    fn drop(&mut self) {
        self.all.running.lock().remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_later_attempt_waits_for_the_first_or_prevents_it() {
        let attempts = FirstAttempts::default();
        let first = attempts.begin("a".into()).unwrap();
        assert!(attempts.begin("a".into()).is_none());
        assert!(!first.is_awaited());
        let mut later = Box::pin(attempts.close("a"));
        assert_eq!((&mut later).now_or_never(), None);
        assert!(first.is_awaited());
        drop(first);
        later.await;

        attempts.close("overtaken").await;
        assert!(attempts.begin("overtaken".into()).is_none());
        drop(attempts.begin("read".into()));
        assert!(attempts.begin("read".into()).is_some());
    }
}
