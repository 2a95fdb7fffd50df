//! Starts jobs, observes how they end, and aborts them when the node closes.

use std::any::Any;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::{Arc, OnceLock};

use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};
use tokio_util::task::AbortOnDropHandle;

use crate::record::{CURRENT, Record, State, Status};

type Run = BoxFuture<'static, ()>;
type Delay = Box<dyn Fn(&'static str) -> Run + Send + Sync>;

/// The jobs of one node.
#[derive(Clone)]
pub struct Supervisor(Arc<Shared>);

struct Shared {
    records: Mutex<Vec<Arc<Mutex<Record>>>>,
    tasks: Mutex<JoinSet<()>>,
    stopping: watch::Receiver<bool>,
    failure: watch::Sender<Option<String>>,
    faulty: Option<String>,
    delay: OnceLock<Delay>,
}

impl Supervisor {
    /// Jobs may return once `stopping` is set. The job named `faulty` panics at each start, for tests of a whole node.
    pub fn new(stopping: watch::Receiver<bool>, faulty: Option<String>) -> Self {
        Self(Arc::new(Shared {
            records: Mutex::default(),
            tasks: Mutex::default(),
            stopping,
            failure: watch::Sender::new(None),
            faulty,
            delay: OnceLock::new(),
        }))
    }

    /// Makes each job that is spawned from now on await `delay` of its name before its first start. Only the first call counts.
    pub fn delay_starts(&self, delay: impl Fn(&'static str) -> Run + Send + Sync + 'static) {
        self.0.delay.get_or_init(|| Box::new(delay));
    }

    /// The reason why the node cannot continue. A job may set it and then return.
    pub fn failure(&self) -> watch::Sender<Option<String>> {
        self.0.failure.clone()
    }

    /// Runs a job until the node stops, and calls `start` again after each failure.
    pub fn spawn(&self, name: &'static str, start: impl FnMut() -> Run + Send + 'static) {
        self.spawn_restarting(name, false, Box::new(start));
    }

    /// Like [`Self::spawn`], for a job that returns when its work is done.
    pub fn spawn_finite(&self, name: &'static str, start: impl FnMut() -> Run + Send + 'static) {
        self.spawn_restarting(name, true, Box::new(start));
    }

    /// Takes over a running task as a critical job.
    pub fn adopt_critical(&self, name: &'static str, task: JoinHandle<()>) {
        let task = AbortOnDropHandle::new(task);
        let run = task.map(|ended| {
            if let Err(Ok(panic)) = ended.map_err(|error| error.try_into_panic()) {
                resume_unwind(panic);
            }
        });
        let watched = self.critical(name, run.boxed());
        self.0.tasks.lock().spawn(watched);
    }

    /// Wraps a job whose failure stops the node. The caller must poll the result.
    pub fn critical(&self, name: &'static str, run: Run) -> Run {
        let (this, record) = (self.clone(), self.register(name, true));
        Box::pin(async move {
            let Err(reason) = this.attempt(name, false, || run).await else {
                record.lock().enter(State::Finished);
                return;
            };
            record.lock().fail();
            tracing::error!(job = name, reason, "critical background job failed");
            this.0.failure.send_modify(|first| {
                first.get_or_insert_with(|| format!("background job `{name}` {reason}"));
            });
        })
    }

    /// All jobs, by name.
    pub fn statuses(&self) -> Vec<Status> {
        let records = self.0.records.lock();
        let mut all: Vec<_> = records.iter().map(|one| one.lock().status()).collect();
        all.sort_by_key(|status| status.name);
        all
    }

    /// Aborts the jobs that were spawned or adopted.
    pub async fn abort(&self) {
        let mut tasks = std::mem::take(&mut *self.0.tasks.lock());
        tasks.shutdown().await;
    }

    fn register(&self, name: &'static str, is_critical: bool) -> Arc<Mutex<Record>> {
        let record = Arc::new(Mutex::new(Record::new(name, is_critical)));
        self.0.records.lock().push(record.clone());
        record
    }

    fn spawn_restarting(&self, name: &'static str, is_finite: bool, mut start: Box<dyn FnMut() -> Run + Send>) {
        let (this, record) = (self.clone(), self.register(name, false));
        let mut stopping = self.0.stopping.clone();
        let delay = self.0.delay.get().map(|delay| delay(name));
        let job = CURRENT.scope(record.clone(), async move {
            if let Some(delay) = delay {
                tokio::select! {
                    biased;
                    () = delay => {}
                    _ = stopping.wait_for(|stopping| *stopping) => return record.lock().enter(State::Finished),
                }
            }
            while let Err(reason) = this.attempt(name, is_finite, &mut start).await {
                let pause = record.lock().fail();
                let pause_s = pause.as_secs();
                tracing::error!(job = name, reason, pause_s, "background job failed; restarting");
                tokio::select! {
                    () = tokio::time::sleep(pause) => record.lock().enter(State::Running),
                    _ = stopping.wait_for(|stopping| *stopping) => break,
                }
            }
            record.lock().enter(State::Finished);
        });
        self.0.tasks.lock().spawn(job);
    }

    /// Runs a job once. The error says how it failed.
    async fn attempt(&self, name: &str, is_finite: bool, start: impl FnOnce() -> Run) -> Result<(), String> {
        let run = async {
            assert!(self.0.faulty.as_deref() != Some(name), "injected fault");
            start().await;
        };
        match AssertUnwindSafe(run).catch_unwind().await {
            Err(panic) => Err(format!("panicked: {}", message_of(&*panic))),
            Ok(()) if is_finite || self.is_node_ending() => Ok(()),
            Ok(()) => Err("returned while the node was running".to_owned()),
        }
    }

    fn is_node_ending(&self) -> bool {
        let Shared { stopping, failure, .. } = &*self.0;
        let is_dropped = stopping.has_changed().is_err();
        is_dropped || *stopping.borrow() || failure.borrow().is_some()
    }
}

fn message_of(panic: &(dyn Any + Send)) -> &str {
    let owned = panic.downcast_ref::<String>().map(String::as_str);
    let fixed = panic.downcast_ref::<&str>().copied();
    owned.or(fixed).unwrap_or("no message")
}
