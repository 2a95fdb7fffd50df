//! The node interfaces and helpers that timers and database triggers share.
//!
//! The leader of an environment's group runs that environment's triggers. Two nodes can briefly both act as leader. Every
//! call is therefore made with `once`, under a request id that both would compute, and every state change is a
//! compare-and-set.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::task::{AbortHandle, JoinSet};
use yunbase_base::clock::Clock;
use yunbase_base::functions::call::CallFunctions;
use yunbase_base::functions::limits::{RETRY_PAUSE_MAX, RETRY_PAUSE_MIN};
use yunbase_base::leadership::Lead;
use yunbase_base::system_store::{Scope, SystemStore};

use crate::catch_up::{PaymentBacklog, Progress};

/// The dependencies of background tasks.
pub(crate) struct Background {
    /// The collections of functions.
    pub(crate) store: SystemStore,
    /// Runs functions.
    pub(crate) functions: Arc<dyn CallFunctions>,
    /// The groups this node leads.
    pub(crate) lead: Arc<dyn Lead>,
    /// The clock that determines which times are due.
    pub(crate) clock: Arc<dyn Clock>,
    /// What triggers wait for after an interruption.
    pub(crate) payments: OnceLock<Box<dyn PaymentBacklog>>,
    /// What timers then wait for.
    pub(crate) progress: Progress,
    /// How many cores of this machine have been idle lately, if that is known.
    pub(crate) idle_cores: Box<dyn Fn() -> Option<f64> + Send + Sync>,
}

impl Background {
    /// For reads and writes on behalf of `request_id`.
    pub(super) fn scope(env: &str, request_id: &str) -> Scope {
        Scope { env: env.to_owned(), request_id: request_id.to_owned() }
    }
}

/// At most one task per key. Aborted on drop.
pub(super) struct Tasks<K> {
    tasks: JoinSet<()>,
    by_key: HashMap<K, AbortHandle>,
}

impl<K> Default for Tasks<K> {
    fn default() -> Self {
        Self { tasks: JoinSet::new(), by_key: HashMap::new() }
    }
}

impl<K: Eq + Hash> Tasks<K> {
    /// Removes finished tasks; returns whether there were any.
    pub(super) fn sweep(&mut self) -> bool {
        while let Some(ended) = self.tasks.try_join_next() {
            if let Err(error) = ended {
                tracing::error!(%error, "background trigger task failed; restarting");
            }
        }
        let before = self.by_key.len();
        self.by_key.retain(|_, task| !task.is_finished());
        self.by_key.len() < before
    }

    /// Whether the task of `key` runs, as far as the last sweep knows.
    pub(super) fn has(&self, key: &K) -> bool {
        self.by_key.contains_key(key)
    }

    /// Starts a task, unless the one of this key still runs.
    pub(super) fn start<F>(&mut self, key: K, task: impl FnOnce() -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        if !self.by_key.contains_key(&key) {
            let handle = self.tasks.spawn(task());
            self.by_key.insert(key, handle);
        }
    }
}

/// Capped exponential backoff with per-task jitter, so that tasks that fail together do not retry together.
pub(super) struct Backoff {
    next: Duration,
    salt: blake3::Hash,
}

impl Backoff {
    /// The pauses for the task called `name`.
    pub(super) fn of(name: &str) -> Self {
        Self { next: RETRY_PAUSE_MIN, salt: blake3::hash(name.as_bytes()) }
    }

    /// The next delay: 50% to 100% of the current backoff.
    pub(super) fn next(&mut self) -> Duration {
        let pause = self.next;
        self.next = (pause * 2).min(RETRY_PAUSE_MAX);
        self.salt = blake3::hash(self.salt.as_bytes());
        let [byte, ..] = self.salt.as_bytes();
        pause.mul_f64(0.5 + f64::from(*byte) / 510.0)
    }
}

/// Formats an event time: `2026-01-02T03:04:05Z`, with a fraction if nonzero.
pub(super) fn time_text(ms: i64) -> String {
    let time = jiff::Timestamp::from_millisecond(ms);
    time.map(|time| time.to_string()).unwrap_or_default()
}

/// Validates a trigger name by CloudBase's rules.
pub(super) fn check_name(name: &str) -> Result<(), String> {
    let is_fine = name.starts_with(|first: char| first.is_ascii_alphabetic())
        && name.len() <= 60
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'));
    if is_fine {
        return Ok(());
    }
    Err(format!(
        "invalid trigger name `{}`: use at most 60 letters, digits, `-` and `_`, beginning with a letter",
        name.chars().take(60).collect::<String>()
    ))
}

#[cfg(test)]
mod tests {
    use yunbase_base::testing::ENV;

    use super::*;
    use crate::record::{TIMERS, TimerRecord};
    use crate::trigger_fixture::{Fixture, START_MS, scope};

    #[tokio::test(start_paused = true)]
    async fn a_record_is_swapped_again_without_being_read_and_only_as_it_is() {
        let bed = Fixture::new();
        let store = bed.store();
        let timer = crate::record::Timer {
            name: "t".into(),
            cron: "0 * * * * * *".into(),
            time_zone: String::new(),
            missed: crate::record::Missed::Skip,
            message: String::new(),
        };
        let first = crate::timers::record("f", &timer, None, START_MS);
        bed.put(ENV, TIMERS, &first.id, &first).await;
        let scope = scope(ENV);
        let read = store.get::<TimerRecord>(&scope, TIMERS, &first.id).await;
        let read = read.unwrap().unwrap();
        let taken = TimerRecord { taken: Some(first.due), ..first.clone() };
        let swap = |kept, record| {
            let (store, scope, id) = (store.clone(), scope.clone(), first.id.clone());
            async move { store.swap(&scope, TIMERS, &id, &kept, record).await.unwrap() }
        };
        let second = swap(read.clone(), taken.clone()).await.unwrap();
        assert!(swap(second, first.clone()).await.is_some());
        assert!(swap(read, taken.clone()).await.is_some());
        let stale = store.get::<TimerRecord>(&scope, TIMERS, &first.id).await;
        let stale = stale.unwrap().unwrap();
        swap(stale.clone(), first.clone()).await.unwrap();
        assert!(swap(stale, taken).await.is_none());
    }

    #[test]
    fn pauses_grow_up_to_their_bound_and_differ_between_callers() {
        let backoff = |name| {
            let mut backoff = Backoff::of(name);
            (0..12).map(|_| backoff.next()).collect::<Vec<_>>()
        };
        let (one, other) = (backoff("a"), backoff("b"));
        assert_ne!(one, other);
        assert!(one[0] <= RETRY_PAUSE_MIN && one[0] >= RETRY_PAUSE_MIN / 2);
        for pause in &one[10..] {
            assert!(*pause <= RETRY_PAUSE_MAX && *pause >= RETRY_PAUSE_MAX / 2);
        }
    }
}
