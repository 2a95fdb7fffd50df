//! Runs the moves out of the groups that this node leads. `yunbase_docdb_core::moving` describes the protocol.
//!
//! A node that finds an attempt which it did not start ends that attempt first, so a move survives any failure that the
//! groups survive.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use futures::stream::{FuturesUnordered, StreamExt as _};
use tokio::sync::watch;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::layout::{MOVES, MoveRecord, MoveState};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::records::{ENVIRONMENTS, EnvRecord};
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::system_store::Changes;
use yunbase_consensus::GroupId;
use yunbase_docdb_core::manage::Management;
use yunbase_docdb_core::moving::{COMMITTED, Export, MoveStep};
use yunbase_docdb_core::op::OpReply;
use yunbase_router::Router;
use yunbase_router::group_runtime::GroupRuntime;

const POLL: Duration = Duration::from_millis(100);
/// Copies that one node starts at a time.
const COPIES_MAX: usize = 4;
const ATTEMPTS_MAX: u32 = 10;
const BARRIER_TIMEOUT: Duration = Duration::from_secs(5);
/// A move closes the environment's cursors, so it waits this long for them to end.
const CURSOR_WAIT_MAX: Duration = Duration::from_secs(60);

/// The background task.
pub struct Mover {
    /// This node's groups.
    pub router: Arc<Router>,
    /// This node's view of the cluster.
    pub map: SharedMap,
    /// The cluster's documents.
    pub store: ClusterStore,
}

impl Mover {
    /// Runs until `stop` says so.
    pub fn run(self, mut stop: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let (mut running, mut names) = (FuturesUnordered::new(), HashSet::new());
            let mut maps = self.map.watch();
            loop {
                let mut has_moves = false;
                for open in self.map.lifecycle().layout.open_moves() {
                    has_moves = true;
                    // An interrupted attempt may have left a fence, so it never waits for its turn.
                    if (running.len() < COPIES_MAX || open.state == MoveState::Copying)
                        && let Some(source) = self.router.group(GroupId(open.from))
                        && source.is_leader()
                        && names.insert(open.env.clone())
                    {
                        running.push(self.take_turn(source, open.clone()));
                    }
                }
                tokio::select! {
                    Some(env) = running.next() => drop(names.remove(&env)),
                    () = yunbase_jobs::pause(POLL), if has_moves => {}
                    Ok(()) = maps.changed(), if !has_moves => {}
                    _ = stop.wait_for(|stopping| *stopping) => return,
                }
            }
        })
    }

    async fn take_turn(&self, source: Arc<GroupRuntime>, record: MoveRecord) -> String {
        let env = record.env.clone();
        if let Err(failure) = self.advance(&source, record).await {
            tracing::info!(env, %failure, "a move was interrupted, and will continue");
        }
        // Lets the map show the result.
        tokio::time::sleep(POLL).await;
        env
    }

    /// Runs one attempt to its end, or ends the one in progress.
    async fn advance(&self, source: &GroupRuntime, mut record: MoveRecord) -> Result<(), Failure> {
        let copied = if record.state == MoveState::Waiting {
            let attempt = MoveRecord {
                state: MoveState::Copying,
                // The clock keeps epochs growing even if a recovery has lost the last record.
                epoch: (record.epoch + 1).max(now_ms().unsigned_abs()),
                attempts: record.attempts + 1,
                ..record.clone()
            };
            self.replace(&record, &attempt, Changes::default()).await?;
            record = attempt;
            self.copy(source, &record).await
        } else {
            Err(interrupted("the leader of the source group changed, or a group was unavailable"))
        };
        let mut next = record.clone();
        match copied {
            Err(failure) if self.send(record.to, &record, MoveStep::Cancel).await? != COMMITTED => {
                self.send(record.from, &record, MoveStep::Resume).await?;
                tracing::warn!(env = record.env, %failure, "an attempt to move an environment failed");
                let is_hopeless = failure.code == ErrorCode::ExceedRequestLimit || record.attempts >= ATTEMPTS_MAX;
                next.state = if is_hopeless { MoveState::Failed } else { MoveState::Waiting };
                next.error = failure.message;
            }
            fenced => {
                self.switch_map(&record).await?;
                next.paused_ms = fenced.map_or(0, |at| at.elapsed().as_millis() as u32);
                self.send(record.from, &record, MoveStep::Release).await?;
                tracing::info!(env = record.env, record.from, record.to, next.paused_ms, "environment moved");
                (next.state, next.error) = (MoveState::Done, String::new());
            }
        }
        self.replace(&record, &next, Changes::default()).await
    }

    /// Copies the environment and activates the target. Returns when the source was fenced.
    async fn copy(&self, source: &GroupRuntime, record: &MoveRecord) -> Result<Instant, Failure> {
        let caught_up = || source.caught_up(Instant::now() + BARRIER_TIMEOUT);
        caught_up().await?;
        let (database, env) = (source.database().clone(), record.env.clone());
        let (mut export, begin) = blocking(move || Export::begin(database, &env)).await?;
        self.send(record.to, record, begin).await?;
        (export, _) = self.catch_up(export, record).await?;
        let copied = Instant::now();
        while source.has_cursors(&record.env) && copied.elapsed() < CURSOR_WAIT_MAX {
            tokio::time::sleep(POLL).await;
            (export, _) = self.catch_up(export, record).await?;
        }
        let fenced = Instant::now();
        self.send(record.from, record, MoveStep::Fence).await?;
        caught_up().await?;
        match self.catch_up(export, record).await? {
            (_, true) => Ok(fenced),
            (_, false) => Err(interrupted("another node has cancelled the attempt")),
        }
    }

    /// Sends pages until the target has everything, and returns whether it was activated.
    async fn catch_up(&self, mut export: Export, record: &MoveRecord) -> Result<(Export, bool), Failure> {
        loop {
            let page;
            (page, export) = blocking(move || Ok((export.next_page()?, export))).await?;
            let activates = matches!(page.steps.last(), Some(MoveStep::Activate(_)));
            for step in page.steps {
                self.send(record.to, record, step).await?;
            }
            if page.is_last {
                return Ok((export, activates));
            }
        }
    }

    async fn send(&self, group: u32, record: &MoveRecord, step: MoveStep) -> Result<OpReply, Failure> {
        let command = Management::Move { epoch: record.epoch, step };
        Box::pin(self.router.manage(GroupId(group), &record.env, command)).await
    }

    async fn switch_map(&self, record: &MoveRecord) -> Result<(), Failure> {
        let mut changes = Changes::default();
        if let Some(mut env) = self.store.kept_one::<EnvRecord>(ENVIRONMENTS, &record.env).await? {
            changes.expect_id(ENVIRONMENTS, &record.env, &env);
            env.record.group = record.to.into();
            changes.put(ENVIRONMENTS, &record.env, &env.record)?;
        }
        self.replace(record, record, changes).await
    }

    /// Commits `changes` and stores `next`, if the stored record is still `expected`.
    async fn replace(&self, expected: &MoveRecord, next: &MoveRecord, mut changes: Changes) -> Result<(), Failure> {
        let conflict = || interrupted("the record of the move was changed concurrently");
        let stored = self.store.kept_one::<MoveRecord>(MOVES, &next.env).await?;
        let stored = stored.filter(|stored| stored.record == *expected).ok_or_else(conflict)?;
        changes.expect_id(MOVES, &next.env, &stored);
        changes.put(MOVES, &next.env, next)?;
        self.store.commit(changes).await?.then_some(()).ok_or_else(conflict)
    }
}

async fn blocking<T: Send + 'static>(
    read: impl FnOnce() -> yunbase_docdb_core::Result<T> + Send + 'static,
) -> Result<T, Failure> {
    let read = tokio::task::spawn_blocking(read).await;
    Ok(read.map_err(yunbase_docdb_core::Error::internal)??)
}

fn interrupted(reason: &str) -> Failure {
    Failure::new(ErrorCode::OperationFail, reason, Retry::Safe)
}
