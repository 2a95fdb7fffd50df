//! Keeps one busy environment from filling the queues that all environments share: the runtime's, and the Raft log's.
//!
//! While several environments are active on a node, each has a number of turns, and its further operations wait in its own queue.
//! While the processors are saturated, an environment that takes more CPU time than another steadily active one loses turns, until
//! that one is served quickly or has an equal share. An environment that is alone is neither measured nor limited.

use std::collections::HashMap;
use std::future::poll_fn;
use std::hash::{BuildHasher as _, RandomState};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering::Relaxed};
use std::task::Poll;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout, timeout_at};

use crate::processors::{Processors, cores};

/// The most turns for each core: enough for writes to share their syncs.
const TURNS_PER_CORE_MAX: u32 = 16;
/// A queue's semaphore has this many permits, and a turn takes its fraction of them.
const PERMITS: u32 = 1 << 24;
/// An operation that takes longer is a scan, or waits for something outside. It gives up its turn, so that it cannot block quick ones.
const TURN_MAX: Duration = Duration::from_millis(20);
/// A long upload needs another turn for each such amount of CPU time.
const UPLOAD_SLICE: Duration = Duration::from_millis(1);
/// How long turns are needed after two environments have alternated.
const CONTENTION_MS: u64 = 2_000;
const ADJUST_EVERY: Duration = Duration::from_millis(100);
/// An environment is steadily active if it has an operation in progress for this part of the time. Shortening the rare requests of
/// any other is not worth the throughput that a busy environment would lose.
const STEADY_FRACTION: f64 = 0.25;
/// The processors are saturated if less than this part of their time is idle.
const SATURATED_IDLE_FRACTION: f64 = 0.15;

/// The kinds of work. Each has its own queue, because a function call waits for database operations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Work {
    /// A database operation.
    Database,
    /// A function call.
    Call,
    /// An upload.
    Upload,
}

/// No turn was free before the deadline; the operation has not begun.
#[derive(Debug, PartialEq, Eq)]
pub struct Late;

/// The queues of all environments.
pub struct Shares {
    hasher: RandomState,
    started: Instant,
    /// Hash of the environment of the latest operation; 0 before the first.
    latest: AtomicU64,
    contended_until_ms: AtomicU64,
    state: Mutex<State>,
}

struct State {
    /// Those that were active since the last adjustment.
    environments: HashMap<String, Arc<Environment>>,
    adjusted: Instant,
    processors: Processors,
}

struct Environment {
    queues: [Semaphore; 3],
    turns: AtomicU32,
    /// Each waiting operation holds a clone.
    waiters: Arc<()>,
    /// The following are reset by each adjustment.
    cpu_ns: AtomicU64,
    in_turn_ns: AtomicU64,
    has_queued: AtomicBool,
}

/// The place of one operation. The default is not limited.
#[derive(Default)]
pub struct Share(Option<(Arc<Environment>, Work)>);

impl Default for Shares {
    fn default() -> Self {
        Self {
            hasher: RandomState::new(),
            started: Instant::now(),
            latest: AtomicU64::new(0),
            contended_until_ms: AtomicU64::new(0),
            state: Mutex::new(State {
                environments: HashMap::new(),
                adjusted: Instant::now(),
                processors: Processors::default(),
            }),
        }
    }
}

impl Shares {
    /// How many operations of `env` wait for a turn.
    pub fn waiting(&self, env: &str) -> usize {
        let state = self.state.lock();
        let environment = state.environments.get(env);
        environment.map_or(0, |environment| Arc::strong_count(&environment.waiters) - 1)
    }

    /// Notes an operation of `env`, and returns its place.
    pub fn of(&self, env: &str, work: Work) -> Share {
        let (hash, now) = (self.hasher.hash_one(env), Instant::now());
        let now_ms = (now - self.started).as_millis() as u64;
        let previous = self.latest.swap(hash, Relaxed);
        if previous != hash && previous != 0 {
            self.contended_until_ms.store(now_ms + CONTENTION_MS, Relaxed);
        }
        if now_ms >= self.contended_until_ms.load(Relaxed) {
            return Share(None);
        }
        let mut state = self.state.lock();
        let period = now - state.adjusted;
        if period >= ADJUST_EVERY {
            let idle = state.processors.idle_cores();
            let is_saturated = idle.is_some_and(|idle| idle < SATURATED_IDLE_FRACTION * cores() as f64);
            state.adjusted = now;
            state.adjust(period, is_saturated);
        }
        let environment = match state.environments.get(env) {
            Some(known) => known.clone(),
            None => state.environments.entry(env.to_owned()).or_default().clone(),
        };
        Share(Some((environment, work)))
    }
}

fn turns_min() -> u32 {
    cores() as u32
}

fn turns_max() -> u32 {
    TURNS_PER_CORE_MAX * turns_min()
}

impl State {
    fn adjust(&mut self, period: Duration, is_saturated: bool) {
        self.environments
            .retain(|_, environment| Arc::strong_count(environment) > 1 || environment.in_turn_ns.load(Relaxed) > 0);
        let steady_ns = nanoseconds(period.mul_f64(STEADY_FRACTION));
        let mut fair_ns = u64::MAX;
        let mut used = Vec::with_capacity(self.environments.len());
        for environment in self.environments.values() {
            let cpu_ns = environment.cpu_ns.swap(0, Relaxed);
            // An environment with a queue is a flood itself: others may take up to twice its time.
            let factor = 1 + u64::from(environment.has_queued.swap(false, Relaxed));
            if environment.in_turn_ns.swap(0, Relaxed) >= steady_ns {
                fair_ns = fair_ns.min(factor * cpu_ns);
            }
            used.push((environment, cpu_ns));
        }
        let top_ns = used.iter().map(|(_, cpu_ns)| *cpu_ns).max().unwrap_or(0);
        for (environment, cpu_ns) in used {
            let turns = environment.turns.load(Relaxed);
            let turns = match is_saturated {
                true if cpu_ns > fair_ns && cpu_ns >= top_ns / 2 => turns / 2,
                true => turns + 1,
                false => turns + turns / 4 + 1,
            };
            environment.turns.store(turns.clamp(turns_min(), turns_max()), Relaxed);
        }
    }
}

impl Default for Environment {
    fn default() -> Self {
        Self {
            queues: [(); 3].map(|()| Semaphore::new(PERMITS as usize)),
            turns: AtomicU32::new(turns_max()),
            waiters: Arc::default(),
            cpu_ns: AtomicU64::new(0),
            in_turn_ns: AtomicU64::new(0),
            has_queued: AtomicBool::new(false),
        }
    }
}

impl Environment {
    /// Never `None`, because the semaphores are never closed.
    async fn turn(&self, work: Work) -> Option<SemaphorePermit<'_>> {
        let (queue, permits) = (&self.queues[work as usize], PERMITS / self.turns.load(Relaxed));
        if let Ok(turn) = queue.try_acquire_many(permits) {
            return Some(turn);
        }
        self.has_queued.store(true, Relaxed);
        let _waiter = self.waiters.clone();
        queue.acquire_many(permits).await.ok()
    }

    /// Polls `operation` until it ends or has used `slice` of CPU time.
    fn metered<F: Future + Unpin>(&self, mut operation: F, slice: Duration) -> impl Future<Output = Option<F::Output>> {
        let mut used = Duration::ZERO;
        poll_fn(move |context| {
            let began = std::time::Instant::now();
            let polled = std::pin::Pin::new(&mut operation).poll(context);
            let took = began.elapsed();
            self.cpu_ns.fetch_add(nanoseconds(took), Relaxed);
            used += took;
            match polled {
                Poll::Pending if used >= slice => Poll::Ready(None),
                polled => polled.map(Some),
            }
        })
    }
}

impl Share {
    /// Runs an operation when it has a turn. The time that it takes to poll counts as its CPU time.
    pub async fn run<F: Future>(&self, deadline: std::time::Instant, operation: F) -> Result<F::Output, Late> {
        let mut operation = pin!(operation);
        let Some((environment, work)) = &self.0 else {
            return Ok(operation.await);
        };
        let turn = timeout_at(deadline.into(), environment.turn(*work)).await;
        let mut turn = turn.map_err(|_| Late)?;
        let slice = match work {
            Work::Upload => UPLOAD_SLICE,
            Work::Database | Work::Call => Duration::MAX,
        };
        loop {
            let began = Instant::now();
            let outcome = timeout(TURN_MAX, environment.metered(&mut operation, Duration::MAX)).await;
            drop(turn);
            environment.in_turn_ns.fetch_add(nanoseconds(began.elapsed()).max(1), Relaxed);
            let outcome = match outcome {
                Ok(outcome) => outcome,
                Err(_) => environment.metered(&mut operation, slice).await,
            };
            if let Some(outcome) = outcome {
                return Ok(outcome);
            }
            // It has begun and may hold resources, so it does not wait for long.
            turn = timeout(TURN_MAX, environment.turn(*work)).await.ok().flatten();
        }
    }

    /// Counts CPU time that the operation has used in another process.
    pub fn charge(&self, cpu: Duration) {
        if let Some((environment, _)) = &self.0 {
            environment.cpu_ns.fetch_add(nanoseconds(cpu), Relaxed);
        }
    }
}

fn nanoseconds(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests;
