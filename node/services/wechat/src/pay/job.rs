//! The background job: starts the deliveries, lookups and checks of undos that are due, on the leader of each environment's group.
//!
//! All state is in the records, so the next leader, or the restarted job, continues where the last one stopped.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bson::doc;
use futures::future::BoxFuture;
use serde::de::DeserializeOwned;
use tokio::sync::watch;
use tokio::task::{self, JoinSet};
use yunbase_base::call::ReadLevel;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::leadership::Lead;

use super::test_merchant::notices::TestNotice;
use super::undelivered::is_set;
use crate::error::{Error, Result};
use crate::going_back::check::UndoCheck;
use crate::records::{LOOKUPS, Lookup, NOTICES, Notice, UNDO_CHECKS};
use crate::{Context, Wechat};

/// The longest delay before a due record is seen.
const TICK: Duration = Duration::from_millis(500);
/// Between attempts while the disk is full. The notice stays due.
const FULL_DISK_PAUSE: Duration = Duration::from_secs(2);
/// For one read of the records.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// Unverified requests cause one update per environment in this time, however many arrive.
const UNVERIFIED_INTERVAL: Duration = Duration::from_secs(5);

/// Looks up orders and delivers notices until `stop` is set. Dropping the future ends all of its tasks, and the function
/// can then be called again.
pub fn deliver_notices(
    wechat: Arc<Wechat>,
    lead: Arc<dyn Lead>,
    mut stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let count_unverified = async {
            loop {
                tokio::time::sleep(UNVERIFIED_INTERVAL).await;
                wechat.record_unverified().await;
            }
        };
        tokio::select! {
            () = Scheduler::default().run::<Notice>(&wechat, &*lead) => {}
            () = Scheduler::default().run::<Lookup>(&wechat, &*lead) => {}
            () = Scheduler::default().run::<UndoCheck>(&wechat, &*lead) => {}
            () = Scheduler::default().run::<TestNotice>(&wechat, &*lead), if wechat.is_development => {}
            () = count_unverified => {}
            _ = stop.wait_for(|stopping| *stopping) => {}
        }
    })
}

/// A record that calls for work at the time in its field `due_ms`.
pub(super) trait Task: DeserializeOwned + Send + Sync + 'static {
    const COLLECTION: &'static str;
    /// Tasks in progress for one environment, so that a slow one does not delay the others.
    const PER_ENV_MAX: usize;
    const PER_NODE_MAX: usize;

    fn id(&self) -> &str;
    fn due_ms(&self) -> i64;
    /// Fails only if the outcome could not be recorded.
    fn run<'a>(&'a self, wechat: &'a Wechat, env: &'a str) -> BoxFuture<'a, Result<()>>;
}

impl Task for Notice {
    const COLLECTION: &'static str = NOTICES;
    const PER_ENV_MAX: usize = 8;
    const PER_NODE_MAX: usize = 128;

    fn id(&self) -> &str {
        &self.id
    }

    fn due_ms(&self) -> i64 {
        self.due_ms.unwrap_or(i64::MAX)
    }

    fn run<'a>(&'a self, wechat: &'a Wechat, env: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            match wechat.attempt(env, self).await {
                Err(Error::Database(failure)) if failure.code == ErrorCode::ResourceInsufficient => {
                    tokio::time::sleep(FULL_DISK_PAUSE).await;
                    Ok(())
                }
                outcome => outcome.map(drop),
            }
        })
    }
}

impl Task for Lookup {
    const COLLECTION: &'static str = LOOKUPS;
    const PER_ENV_MAX: usize = 4;
    const PER_NODE_MAX: usize = 16;

    fn id(&self) -> &str {
        &self.id
    }

    fn due_ms(&self) -> i64 {
        self.due_ms
    }

    fn run<'a>(&'a self, wechat: &'a Wechat, env: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(wechat.look_up(env, self))
    }
}

impl Task for UndoCheck {
    const COLLECTION: &'static str = UNDO_CHECKS;
    const PER_ENV_MAX: usize = 1;
    const PER_NODE_MAX: usize = 4;

    fn id(&self) -> &str {
        &self.id
    }

    fn due_ms(&self) -> i64 {
        self.due_ms
    }

    fn run<'a>(&'a self, wechat: &'a Wechat, env: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(wechat.finish_check(env, self))
    }
}

impl Wechat {
    /// Reads this node's replica. If that is behind, a task is repeated, which runs no function again.
    pub(super) async fn earliest<T: Task>(&self, env: &str) -> Result<Vec<T>> {
        let context = Context::of_node(env, Instant::now() + READ_TIMEOUT);
        let (filter, limit) = (doc! { "due_ms": is_set() }, T::PER_ENV_MAX + 1);
        let tasks = self.collection(&context, T::COLLECTION);
        tasks.find(filter, "due_ms", limit, ReadLevel::Stale).await
    }
}

/// What the last read of an environment's tasks found. An idle environment is not read again.
struct Scan {
    /// The state of the group's replica before the read.
    news: (u32, u64),
    next_due_ms: i64,
}

/// Runs the tasks of one kind.
#[derive(Default)]
struct Scheduler {
    scans: HashMap<String, Scan>,
    tasks: JoinSet<()>,
    /// The environment and the record of each task.
    running: HashMap<task::Id, (String, String)>,
}

impl Scheduler {
    async fn run<T: Task>(mut self, wechat: &Arc<Wechat>, lead: &dyn Lead) {
        loop {
            let mut previous = std::mem::take(&mut self.scans);
            for led in lead.led() {
                let news = (led.group, *led.log.news().borrow());
                let now_ms = wechat.clock.now_unix_ms();
                let scan = match previous.remove(&led.env) {
                    Some(scan) if scan.news == news && now_ms < scan.next_due_ms => scan,
                    _ => Scan { news, next_due_ms: self.scan::<T>(wechat, &led.env, now_ms).await },
                };
                self.scans.insert(led.env, scan);
            }
            self.wait().await;
        }
    }

    /// Starts the due tasks of `env`, and returns when the next one is due.
    async fn scan<T: Task>(&mut self, wechat: &Arc<Wechat>, env: &str, now_ms: i64) -> i64 {
        let collection = T::COLLECTION;
        let tasks = match wechat.earliest::<T>(env).await {
            Ok(tasks) => tasks,
            Err(error) => {
                tracing::debug!(env, collection, %error, "failed to read the payment tasks");
                return now_ms;
            }
        };
        for task in tasks {
            let own = || self.running.values().filter(|(own, _)| own == env);
            if own().any(|(_, id)| id == task.id()) {
                continue;
            }
            let is_full = own().count() >= T::PER_ENV_MAX || self.running.len() >= T::PER_NODE_MAX;
            if is_full || task.due_ms() > now_ms {
                return task.due_ms();
            }
            let (wechat, env) = (wechat.clone(), env.to_owned());
            let key = (env.clone(), task.id().to_owned());
            let handle = self.tasks.spawn(async move {
                if let Err(error) = task.run(&wechat, &env).await {
                    tracing::warn!(env, collection, id = task.id(), %error, "failed to record the outcome of a payment task");
                    // The task is still due, and must not run in a tight loop.
                    tokio::time::sleep(TICK).await;
                }
            });
            self.running.insert(handle.id(), key);
        }
        i64::MAX
    }

    /// Waits for the next tick, or for a task to end. The panic of a task becomes that of the job, so that it is reported.
    async fn wait(&mut self) {
        tokio::select! {
            () = yunbase_jobs::pause(TICK) => {}
            Some(ended) = self.tasks.join_next_with_id() => {
                let task = match ended {
                    Ok((id, ())) => id,
                    Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
                    Err(error) => error.id(),
                };
                if let Some((env, _)) = self.running.remove(&task) {
                    self.scans.remove(&env);
                }
            }
        }
    }
}
