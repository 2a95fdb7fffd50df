//! The fences of the attempts that run on this node, found by the keys of their functions.
//!
//! The database decides which attempt may write ([`yunbase_docdb_core::fence`]). A fence gives the router its attempt's stamp, stores the
//! mark before an effect outside, and observes whether a fault of the node or the cluster has had a part in the outcome.

use std::any::Any;
use std::collections::HashMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use moka::policy::EvictionPolicy;
use moka::sync::Cache;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep, timeout};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::FunctionAnswer;
use yunbase_base::functions::fence::{self, Fence, Stamp};
use yunbase_base::functions::limits::BACKGROUND_CALL_TIME;
use yunbase_base::shared_barrier;
use yunbase_base::system_store::{Scope, SystemStore};
use yunbase_docdb_core::ErrorKind;
use yunbase_docdb_core::history::Reads;
use yunbase_docdb_core::op::Op;
use yunbase_workers::call::Observed;

use crate::record::{RUNS, RunRecord};
use crate::runs::taken_over;

/// A read that an isolated node has not completed after this time shows that it is cut off.
const STALL: Duration = Duration::from_secs(1);
/// After a stall of this length, requests of the function may have failed.
const FAILING_STALL: Duration = Duration::from_secs(3);
/// As long as the router lets the requests of an isolated node wait.
const STALL_MAX: Duration = Duration::from_secs(4);
/// A call that has waited longer does not share the barrier of its session check, which may predate another attempt.
const BARRIER_AGE_MAX: Duration = Duration::from_millis(500);
const POLL: Duration = Duration::from_millis(250);
/// A poll that takes this long shows that the node was paused.
const PAUSE_MIN: Duration = Duration::from_secs(2);
/// Several times the keys of all calls that a node can run at once.
const ENDED_KEYS_MAX: u64 = 20_000;
/// Of one attempt and its nested calls. The keys of further ones go to the cache.
const RUNNING_KEYS_MAX: usize = 256;

/// Whether this node has a fault of its own that may keep it from the database.
pub(crate) type IsIsolated = Arc<dyn Fn() -> bool + Send + Sync>;

pub(crate) fn isolation_of(node: u64, map: SharedMap) -> IsIsolated {
    Arc::new(move || {
        let (cluster, fitness) = (map.get(), map.fitness());
        let peers = cluster.nodes.keys().filter(|peer| **peer != node);
        let silent = peers.filter(|peer| fitness.is_silent(**peer)).count();
        2 * silent >= cluster.nodes.len().max(1) || fitness.is_withdrawn()
    })
}

/// An attempt, as the record of its call names it. Nodes of release 0.7.0 require every field in a forwarded call.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Attempt {
    pub(crate) id: String,
    pub(crate) node: u64,
    pub(crate) number: i64,
    /// What its writes carry.
    pub(crate) stamp: Stamp,
}

/// The fences of this node, by the hashes of their keys' ids.
pub(crate) struct Fences {
    store: SystemStore,
    is_isolated: IsIsolated,
    running: Mutex<HashMap<blake3::Hash, Arc<CallFence>>>,
    /// Of attempts that were not released. Their functions may still be working.
    ended: Cache<blake3::Hash, Arc<CallFence>>,
}

/// The fence of one attempt and its nested calls.
pub(crate) struct CallFence {
    pub(crate) attempt: Attempt,
    scope: Scope,
    store: SystemStore,
    is_isolated: IsIsolated,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Whether the call's record is known to have this attempt's mark.
    is_marked: bool,
    /// Whether a function of the attempt has timed out, crashed or met an error of the cluster.
    is_interrupted: bool,
    /// What its requests depend on, if that is recorded.
    reads: Option<Reads>,
    verdict: Option<Verdict>,
    /// The longest wait for a read while the node was isolated.
    stalled: Duration,
    /// Its keys in [`Fences::running`].
    keys: Vec<blake3::Hash>,
    has_ended: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Verdict {
    /// The call belongs to another attempt.
    Superseded,
    /// It has ended without an outcome, so its caller will ask again.
    Abandoned,
    /// It has ended, and what it did not await cannot come between another attempt's effects.
    Released,
}

/// Ends an attempt, also if its future is dropped.
struct Running<'a>(&'a Fences, &'a Arc<CallFence>);

impl Fences {
    pub(crate) fn new(store: SystemStore, is_isolated: IsIsolated) -> Arc<Self> {
        let ended = Cache::builder().max_capacity(ENDED_KEYS_MAX).time_to_live(BACKGROUND_CALL_TIME);
        Arc::new(Self {
            store,
            is_isolated,
            running: Mutex::default(),
            ended: ended.eviction_policy(EvictionPolicy::lru()).build(),
        })
    }

    pub(crate) fn open(&self, scope: Scope, attempt: Attempt) -> Arc<CallFence> {
        Arc::new(CallFence {
            attempt,
            scope,
            store: self.store.clone(),
            is_isolated: self.is_isolated.clone(),
            state: Mutex::default(),
        })
    }

    /// Puts the requests that are made with a key behind `fence`.
    pub(crate) fn cover(&self, fence: &Arc<CallFence>, key_id: &str) {
        let (key, mut state) = (blake3::hash(key_id.as_bytes()), fence.state.lock());
        if !state.has_ended && state.keys.len() < RUNNING_KEYS_MAX {
            state.keys.push(key);
            self.running.lock().insert(key, fence.clone());
        } else if state.verdict != Some(Verdict::Released) {
            self.ended.insert(key, fence.clone());
        }
    }

    pub(crate) fn of_key(&self, key_id: &str) -> Option<Arc<dyn Fence>> {
        let key = blake3::hash(key_id.as_bytes());
        let running = self.running.lock().get(&key).cloned();
        Some(running.or_else(|| self.ended.get(&key))?)
    }

    /// Runs the attempt of `fence`. An outcome that a fault of this node may have caused becomes a failure that can be retried.
    pub(crate) async fn run(
        &self,
        fence: &Arc<CallFence>,
        attempt: impl Future<Output = (Result<FunctionAnswer, Failure>, Observed)> + Unpin,
    ) -> (Result<FunctionAnswer, Failure>, Observed) {
        let _running = Running(self, fence);
        let ((outcome, observed), was_paused) = noticing_pauses(attempt).await;
        let is_harmless = observed.is_repeatable || matches!(&outcome, Err(failure) if failure.retry == Retry::Safe);
        // Work that an unmarked attempt has left behind must still get past the fence.
        let may_release = is_harmless || fence.is_marked();
        let mut state = fence.state.lock();
        let is_suspect = match &outcome {
            // The function may have caught the error of a query.
            Ok(_) => observed.is_repeatable && state.stalled >= FAILING_STALL,
            Err(failure) if failure.retry == Retry::Never => {
                state.stalled >= STALL || (was_paused && failure.code == ErrorCode::FunctionTimeLimitExceeded)
            }
            Err(_) => false,
        };
        let outcome = match state.verdict {
            Some(Verdict::Superseded) => return (Err(taken_over()), observed),
            _ if is_suspect => Err(cut_off()),
            _ => outcome,
        };
        state.verdict = match &outcome {
            Err(failure) if failure.retry == Retry::SameSequence => Some(Verdict::Abandoned),
            _ => may_release.then_some(Verdict::Released),
        };
        (outcome, observed)
    }

    /// Returns once this node is cut off from the database of `scope`, so that a client had better ask another node.
    pub(crate) async fn until_cut_off(&self, scope: &Scope) -> Failure {
        loop {
            sleep(POLL).await;
            if (self.is_isolated)() {
                let probe = Box::pin(self.store.get::<RunRecord>(scope, RUNS, "probe"));
                if timeout(STALL, probe).await.is_err() {
                    return cut_off();
                }
            }
        }
    }
}

/// Also returns whether this process was paused meanwhile.
async fn noticing_pauses<F: Future + Unpin>(mut work: F) -> (F::Output, bool) {
    let mut was_paused = false;
    loop {
        let began = Instant::now();
        let polled = timeout(POLL, &mut work).await;
        was_paused |= began.elapsed() >= PAUSE_MIN;
        if let Ok(output) = polled {
            return (output, was_paused);
        }
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        let Self(fences, fence) = *self;
        let mut state = fence.state.lock();
        state.has_ended = true;
        for key in std::mem::take(&mut state.keys) {
            if state.verdict != Some(Verdict::Released) {
                fences.ended.insert(key, fence.clone());
            }
            fences.running.lock().remove(&key);
        }
    }
}

impl CallFence {
    /// The fence of the function that makes the current request.
    pub(crate) fn current() -> Option<Arc<Self>> {
        let fence: Arc<dyn Any + Send + Sync> = fence::current()?;
        fence.downcast().ok()
    }

    /// Whether the call has no record, so that a first attempt may start. The read shares the barrier of the caller's session check.
    pub(crate) async fn is_first(&self, arrived: Instant) -> Result<bool, Failure> {
        let since = match arrived.elapsed() < BARRIER_AGE_MAX {
            true => arrived,
            false => Instant::now(),
        };
        Ok(Box::pin(self.record(since)).await?.is_none())
    }

    /// The call's record as of `since` or later.
    async fn record(&self, since: Instant) -> Result<Option<RunRecord>, Failure> {
        let read = Box::pin(self.store.get::<RunRecord>(&self.scope, RUNS, &self.attempt.id));
        let mut read = pin!(shared_barrier::read_since(since.into_std(), read));
        let mut waited = Duration::ZERO;
        loop {
            if let Ok(found) = timeout(POLL, &mut read).await {
                return Ok(found?.map(|found| found.record));
            }
            waited += POLL;
            if (self.is_isolated)() {
                let mut state = self.state.lock();
                state.stalled = state.stalled.max(waited);
                if waited >= STALL_MAX {
                    state.is_interrupted = true;
                    return Err(cut_off());
                }
            }
        }
    }

    pub(crate) fn is_marked(&self) -> bool {
        self.state.lock().is_marked
    }

    pub(crate) fn is_superseded(&self) -> bool {
        self.state.lock().verdict == Some(Verdict::Superseded)
    }

    pub(crate) fn is_interrupted(&self) -> bool {
        self.state.lock().is_interrupted
    }

    /// Notes that a function of the attempt has timed out, crashed or met an error of the cluster.
    pub(crate) fn interrupt(&self) {
        self.state.lock().is_interrupted = true;
    }

    /// Begins to record what requests depend on.
    pub(crate) fn record_reads(&self) {
        self.state.lock().reads = Some(Reads::default());
    }

    /// Ends that, and returns it.
    pub(crate) fn take_reads(&self) -> Option<Reads> {
        self.state.lock().reads.take()
    }
}

impl Fence for CallFence {
    fn check(&self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async {
            let verdict = self.state.lock().verdict;
            match verdict {
                Some(Verdict::Superseded | Verdict::Abandoned) => Err(taken_over()),
                Some(Verdict::Released) => Ok(()),
                // Only the duration of the read matters.
                None if (self.is_isolated)() => Box::pin(self.record(Instant::now())).await.map(drop),
                None => Ok(()),
            }
        })
    }

    fn mark(self: Arc<Self>) -> BoxFuture<'static, Result<(), Failure>> {
        Box::pin(async move {
            self.check().await?;
            if self.is_marked() {
                return Ok(());
            }
            // A transaction without writes has no effect but its mark.
            let marking = Box::pin(self.store.run(&self.scope, Op::Commit(Box::default())));
            fence::scope(self.clone(), marking).await.inspect_err(|failure| self.note_failure(failure))?;
            self.note_write();
            Ok(())
        })
    }

    fn stamp(&self, env: &str) -> Option<&Stamp> {
        (env == self.scope.env).then_some(&self.attempt.stamp)
    }

    fn note_write(&self) {
        self.state.lock().is_marked = true;
    }

    fn records_reads(&self) -> bool {
        self.state.lock().reads.is_some()
    }

    fn note_reads(&self, reads: Reads) {
        if let Some(own) = self.state.lock().reads.as_mut() {
            own.merge(reads);
        }
    }

    fn note_failure(&self, failure: &Failure) {
        if failure.database_kind() == Some(&ErrorKind::Superseded) {
            self.state.lock().verdict.get_or_insert(Verdict::Superseded);
        } else if failure.retry != Retry::Never
            || matches!(
                failure.known_code(),
                Some(ErrorCode::SysErr | ErrorCode::ServerTimeout | ErrorCode::ResourceInsufficient)
            )
        {
            self.interrupt();
        }
    }
}

fn cut_off() -> Failure {
    let message =
        "this node lost contact with its cluster during the call; retry on another node with the same idempotency key";
    Failure::new(ErrorCode::ServerTimeout, message, Retry::SameSequence)
}

#[cfg(test)]
mod tests;
