//! A fixture for trigger tests: several nodes share one database. The test controls leadership, time advances whenever
//! all tasks are idle, and functions are fakes that keep the guarantees of `once`.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde::Serialize;
use serde_json::Value;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use yunbase_base::call::{Call, CallFuture, Execute, Failure, Retry};
use yunbase_base::clock::Clock;
use yunbase_base::functions::call::{CallFunctions, FunctionAnswer, FunctionCall, Source};
use yunbase_base::leadership::{GroupLog, Lead, Led};
use yunbase_base::system_store::{Scope, SystemStore};
use yunbase_base::testing::{ENV, Fixture as Documents, OTHER_ENV};
use yunbase_docdb_core::Position;
use yunbase_docdb_core::change_log::{Changes, ChangesError};

use crate::background::Background;
use crate::catch_up::{PaymentBacklog, Progress};

/// What time it is when a test begins: 2026-01-01T00:00:00Z.
pub(super) const START_MS: i64 = 1_767_225_600_000;

/// One database, and the time.
pub(super) struct Fixture {
    documents: Arc<Documents>,
    news: watch::Sender<u64>,
    began: Instant,
    /// How far the wall clock is ahead of elapsed time.
    pub(super) skew_ms: AtomicI64,
    /// Calls of the database.
    pub(super) calls: AtomicU64,
    /// Changes up to here are gone.
    pub(super) trimmed_to: Mutex<Position>,
}

impl Fixture {
    pub(super) fn new() -> Arc<Self> {
        Arc::new(Self {
            documents: Documents::new(),
            news: watch::Sender::new(0),
            began: Instant::now(),
            skew_ms: AtomicI64::new(0),
            calls: AtomicU64::new(0),
            trimmed_to: Mutex::new(Position::default()),
        })
    }

    pub(super) fn store(self: &Arc<Self>) -> SystemStore {
        crate::store::open(self.clone(), Duration::from_secs(5))
    }

    /// Writes a record of the system, as a deploy does.
    pub(super) async fn put<T: Serialize>(self: &Arc<Self>, env: &str, collection: &str, id: &str, record: &T) {
        let (store, scope) = (self.store(), scope(env));
        let present = bson::doc! { "_id": id };
        let put = store.replace(&scope, collection, id, present, record, true);
        put.await.unwrap();
    }

    pub(super) fn documents(&self, env: &str, collection: &str) -> Vec<bson::Document> {
        self.documents.documents(env, collection)
    }

    pub(super) fn last_change(&self) -> Position {
        self.documents.database().last_change().unwrap()
    }

    pub(super) fn finish_builds(&self) {
        self.documents.finish_builds();
    }
}

pub(super) fn scope(env: &str) -> Scope {
    Scope { env: env.to_owned(), request_id: "test".to_owned() }
}

impl Execute for Fixture {
    fn execute(&self, call: Call) -> CallFuture {
        self.calls.fetch_add(1, Ordering::Relaxed);
        let is_read = call.op.is_read();
        let outcome = self.documents.execute(call);
        if !is_read {
            self.news.send_modify(|version| *version += 1);
        }
        outcome
    }
}

impl Clock for Fixture {
    fn now_unix_ms(&self) -> i64 {
        START_MS + self.began.elapsed().as_millis() as i64 + self.skew_ms.load(Ordering::Relaxed)
    }
}

impl GroupLog for Fixture {
    fn database(&self) -> &yunbase_docdb_core::Database {
        self.documents.database()
    }

    fn news(&self) -> watch::Receiver<u64> {
        self.news.subscribe()
    }

    fn changes(&self, after: Position, count_max: usize, bytes_max: usize) -> Result<Changes, ChangesError> {
        let oldest = *self.trimmed_to.lock();
        if after < oldest {
            return Err(ChangesError::TooOld { oldest });
        }
        let database = self.documents.database();
        database.changes(after, count_max, bytes_max)
    }
}

/// A node's leadership view.
struct Belief {
    bed: Arc<Fixture>,
    leads: AtomicBool,
}

impl Lead for Belief {
    fn led(&self) -> Vec<Led> {
        let environments = [ENV, OTHER_ENV].into_iter();
        let led = environments.filter(|env| self.leads(env)).map(|env| Led {
            env: env.to_owned(),
            group: 1,
            log: self.bed.clone(),
        });
        led.collect()
    }

    fn leads(&self, _env: &str) -> bool {
        self.leads.load(Ordering::Relaxed)
    }

    fn leads_group(&self, _group: yunbase_consensus_types::GroupId) -> bool {
        self.leads(ENV)
    }

    fn has_replica_of(&self, _env: &str) -> bool {
        true
    }
}

/// A node that runs one kind of loop.
pub(super) struct Node {
    belief: Arc<Belief>,
    background: Arc<Background>,
    process: Option<JoinHandle<()>>,
    start: fn(Arc<Background>, watch::Receiver<bool>) -> BoxFuture<'static, ()>,
    stopping: watch::Sender<bool>,
}

impl Node {
    pub(super) fn new(
        bed: &Arc<Fixture>,
        functions: &Arc<Functions>,
        start: fn(Arc<Background>, watch::Receiver<bool>) -> BoxFuture<'static, ()>,
    ) -> Self {
        let belief = Arc::new(Belief { bed: bed.clone(), leads: AtomicBool::new(false) });
        let background = Arc::new(Background {
            store: bed.store(),
            functions: functions.clone(),
            lead: belief.clone(),
            clock: bed.clone(),
            payments: std::sync::OnceLock::new(),
            progress: Progress::default(),
            idle_cores: Box::new(|| None),
        });
        let mut node = Self { belief, background, process: None, start, stopping: watch::Sender::new(false) };
        node.restart();
        node
    }

    pub(super) fn lead(&self, leads: bool) {
        self.belief.leads.store(leads, Ordering::Relaxed);
    }

    pub(super) fn background(&self) -> Arc<Background> {
        self.background.clone()
    }

    pub(super) fn wait_for(&self, payments: Box<dyn PaymentBacklog>) {
        self.background.payments.get_or_init(|| payments);
    }

    /// Simulates a crash and a restart.
    pub(super) fn restart(&mut self) {
        let start = (self.start)(self.background.clone(), self.stopping.subscribe());
        if let Some(process) = self.process.replace(tokio::spawn(start)) {
            process.abort();
        }
    }

    /// Shuts down gracefully.
    pub(super) async fn stop(mut self) {
        self.stopping.send_replace(true);
        self.process.take().unwrap().await.unwrap();
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if let Some(process) = &self.process {
            process.abort();
        }
    }
}

/// Moves leadership between nodes at random for some time: to one, to two at once or to none, and has processes die.
pub(super) async fn move_leadership(nodes: &mut [Node], random: &mut StdRng, time: Duration) {
    let end = Instant::now() + time;
    while Instant::now() < end {
        for node in nodes.iter_mut() {
            node.lead(random.random_bool(0.4));
            if random.random_bool(0.1) {
                node.restart();
            }
        }
        let pause = random.random_range(10..8000);
        tokio::time::sleep(Duration::from_millis(pause)).await;
    }
    nodes.iter().for_each(|node| node.lead(false));
    nodes[0].lead(true);
}

/// A run's outcome.
#[derive(Debug, Clone, Copy)]
pub(super) enum Behaviour {
    Returns,
    /// The function fails.
    Fails,
    /// Nobody can run it.
    NoWorker,
    /// It runs, but the caller receives no response.
    Silent,
}

/// A run of a function.
#[derive(Debug, Clone)]
pub(super) struct Run {
    pub(super) event: Value,
    pub(super) began: Instant,
    pub(super) ended: Option<Instant>,
    pub(super) succeeded: bool,
}

type Outcome = Result<FunctionAnswer, Failure>;
type Behave = dyn Fn(&FunctionCall, &mut StdRng) -> (Behaviour, Duration) + Send + Sync;

/// Functions of all nodes.
pub(super) struct Functions {
    behave: Box<Behave>,
    random: Mutex<StdRng>,
    outcomes: Mutex<HashMap<String, watch::Receiver<Option<Outcome>>>>,
    runs: Arc<Mutex<Vec<Run>>>,
}

impl Functions {
    pub(super) fn new(
        seed: u64,
        behave: impl Fn(&FunctionCall, &mut StdRng) -> (Behaviour, Duration) + Send + Sync + 'static,
    ) -> Arc<Self> {
        Arc::new(Self {
            behave: Box::new(behave),
            random: Mutex::new(StdRng::seed_from_u64(seed)),
            outcomes: Mutex::default(),
            runs: Arc::default(),
        })
    }

    /// Every run so far, in the order in which they began.
    pub(super) fn runs(&self) -> Vec<Run> {
        self.runs.lock().clone()
    }

    /// Lets the stored outcomes expire, so that a repeated call runs again.
    pub(super) fn forget_outcomes(&self) {
        self.outcomes.lock().clear();
    }

    /// Runs a call at most once; fails if there is no worker.
    fn begin(&self, call: &FunctionCall) -> Result<watch::Receiver<Option<Outcome>>, Failure> {
        assert!(call.once && (call.caller == yunbase_base::call::Caller::System || call.source == Source::Delayed));
        let key = format!("{}/{}/{}", call.env, call.function, call.request_id);
        let mut outcomes = self.outcomes.lock();
        if let Some(outcome) = outcomes.get(&key) {
            return Ok(outcome.clone());
        }
        let (behaviour, time) = (self.behave)(call, &mut self.random.lock());
        if let Behaviour::NoWorker = behaviour {
            return Err(Failure::new("NO_WORKER", "try again", Retry::Safe));
        }
        let (settle, outcome) = watch::channel(None);
        outcomes.insert(key, outcome.clone());
        let number = {
            let mut runs = self.runs.lock();
            runs.push(Run {
                event: serde_json::from_slice(&call.event).unwrap(),
                began: Instant::now(),
                ended: None,
                succeeded: false,
            });
            runs.len() - 1
        };
        let runs = self.runs.clone();
        // The caller may die meanwhile.
        tokio::spawn(async move {
            tokio::time::sleep(time).await;
            let succeeded = !matches!(behaviour, Behaviour::Fails);
            let mut runs = runs.lock();
            runs[number].ended = Some(Instant::now());
            runs[number].succeeded = succeeded;
            settle.send_replace(Some(match succeeded {
                true => Ok(FunctionAnswer { result: "null".into(), version: 1 }),
                false => Err(Failure::new("FUNCTION_INVOCATION_FAILED", "it threw", Retry::Never)),
            }));
        });
        if let Behaviour::Silent = behaviour {
            return Err(Failure::new("SERVER_TIMEOUT", "ask again", Retry::SameSequence));
        }
        Ok(outcome)
    }
}

impl CallFunctions for Functions {
    fn call(&self, call: FunctionCall) -> BoxFuture<'_, Outcome> {
        Box::pin(async move {
            let mut outcome = self.begin(&call)?;
            let settled = outcome.wait_for(Option::is_some).await.unwrap();
            settled.clone().unwrap()
        })
    }
}
