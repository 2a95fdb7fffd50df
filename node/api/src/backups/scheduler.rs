//! Takes the scheduled backups. The leader of an environment's group backs it up, and a new leader continues from the
//! head in the repository.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use tokio::sync::{OnceCell, Semaphore, watch};
use tokio::task::{AbortHandle, JoinSet};
use yunbase_backup::{Archive, Error, Lock, Repository, Result, Retention, prune};
use yunbase_base::call::KeyDirectory as _;
use yunbase_base::clock::now_ms;
use yunbase_base::leadership::Lead;
use yunbase_base::system_store::Changes;

use super::LocalCluster;
use super::schedule::{SCHEDULE, STATES, Schedule, State};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Each read that finds changes writes two objects, and S3 services charge for each.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(2);
const RETRY_PAUSE: Duration = Duration::from_secs(10);
/// Each report makes every node reload its cluster map.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

/// How old the last restorable moment of an environment is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Age {
    /// The environment.
    pub env: String,
    /// That moment. Without a backup, it is when the first one became due.
    pub since_ms: i64,
    /// The age that the schedule aims at: 0 if it is continuous.
    pub interval_s: u32,
}

/// Runs the schedule on this node.
pub struct Scheduler {
    /// The cluster to back up.
    pub cluster: Arc<LocalCluster>,
    /// The groups that this node leads.
    pub lead: Arc<dyn Lead>,
    /// Receives the ages of all covered environments.
    pub ages: watch::Sender<Vec<Age>>,
}

/// What the jobs of one schedule share.
struct Plan {
    cluster: Arc<LocalCluster>,
    schedule: Schedule,
    repository: OnceCell<Repository>,
    /// One full backup at a time, which bounds the node's memory and load.
    full: Semaphore,
}

impl Scheduler {
    /// Runs until `stop` is set.
    pub fn run(self, mut stop: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            tokio::select! {
                () = self.supervise() => {}
                _ = stop.wait_for(|stopping| *stopping) => {}
            }
        })
    }

    async fn supervise(&self) {
        let (store, map) = (self.cluster.store(), &self.cluster.map);
        let (mut plan, mut tasks) = (None::<Arc<Plan>>, JoinSet::new());
        let mut jobs: HashMap<String, AbortHandle> = HashMap::new();
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let Ok(schedule) = store.glance::<Schedule>(SCHEDULE, SCHEDULE).await else {
                continue;
            };
            if plan.as_ref().map(|plan| &plan.schedule) != schedule.as_ref() {
                tasks.shutdown().await;
                self.ages.send_replace(Vec::new());
                plan = schedule.map(|schedule| {
                    Arc::new(Plan {
                        cluster: self.cluster.clone(),
                        schedule,
                        repository: OnceCell::new(),
                        full: Semaphore::new(1),
                    })
                });
            }
            let Some(plan) = &plan else { continue };
            let covered = plan.schedule.covered(map);
            while tasks.try_join_next().is_some() {}
            jobs.retain(|env, job| {
                if !covered.contains(env) || !self.lead.leads(env) {
                    job.abort();
                }
                !job.is_finished()
            });
            let mut ages = Vec::new();
            for env in covered {
                let stored = store.glance(STATES, &env).await.unwrap_or_default();
                let state = plan.schedule.state(&env, stored);
                ages.push(plan.age(&state));
                if self.lead.leads(&env) {
                    let start = || tasks.spawn(Job::new(plan.clone(), state).run());
                    jobs.entry(env).or_insert_with(start);
                }
            }
            self.ages.send_replace(ages);
        }
    }
}

impl Plan {
    fn age(&self, state: &State) -> Age {
        let created_ms = self.cluster.map.env_created_at_ms(&state.env);
        let schedule = &self.schedule;
        Age {
            env: state.env.clone(),
            since_ms: match state.until_ms {
                0 => schedule.set_at_ms.max(created_ms.unwrap_or(0)),
                until_ms => until_ms,
            },
            interval_s: if schedule.continuous {
                0
            } else {
                schedule.every_s
            },
        }
    }
}

/// The backups of one environment.
struct Job {
    plan: Arc<Plan>,
    state: State,
    reported_at: Option<Instant>,
    /// Why the last prune failed, if it did.
    prune_error: String,
}

impl Job {
    fn new(plan: Arc<Plan>, state: State) -> Self {
        Self {
            plan,
            state,
            reported_at: None,
            prune_error: String::new(),
        }
    }

    fn holder(&self) -> String {
        format!("cluster-{}", self.plan.cluster.cluster_id())
    }

    async fn run(mut self) {
        loop {
            let pause = match Box::pin(self.attempt()).await {
                Ok(due_ms) => Duration::from_millis((due_ms - now_ms()).max(0).unsigned_abs()),
                Err(error) => {
                    let error = error.to_string();
                    if error != self.state.error {
                        tracing::warn!(env = self.state.env, error, "backup failed; retrying");
                    }
                    self.report(self.state.until_ms, error).await;
                    RETRY_PAUSE
                }
            };
            self.reported_at = None;
            tokio::time::sleep(pause).await;
        }
    }

    /// Works until there is nothing to do, and returns when the next full backup is due.
    async fn attempt(&mut self) -> Result<i64> {
        let plan = self.plan.clone();
        let opened = plan
            .repository
            .get_or_try_init(|| plan.schedule.open(&plan.cluster.map));
        let repository = opened.await?;
        let lock = Lock::for_backup(repository, &self.state.env, &self.holder()).await?;
        let outcome = self.work(&plan, repository, &lock).await;
        lock.release().await;
        outcome
    }

    async fn work(&mut self, plan: &Plan, repository: &Repository, lock: &Lock) -> Result<i64> {
        let schedule = &plan.schedule;
        let mut current = Archive::newest(lock, plan.cluster.clone()).await?;
        loop {
            if let Some(archive) = &mut current {
                let due_ms = archive.info().from_ms + i64::from(schedule.every_s) * 1000;
                if !schedule.continuous && now_ms() < due_ms {
                    self.report_progress(archive).await;
                    return Ok(due_ms);
                }
                self.follow(archive, &|| now_ms() >= due_ms).await?;
            }
            // The previous backup continues until the next is complete, so that no moment is left out.
            let is_done = AtomicBool::new(false);
            let create = async {
                let _turn = plan.full.acquire().await;
                let created = Archive::create(lock, plan.cluster.clone()).await;
                is_done.store(true, Ordering::Release);
                created
            };
            let follow = async {
                match &mut current {
                    Some(archive) => {
                        self.follow(archive, &|| is_done.load(Ordering::Acquire))
                            .await
                    }
                    None => Ok(()),
                }
            };
            let (created, followed) = tokio::join!(create, follow);
            let created = created?;
            followed?;
            let info = created.info();
            tracing::info!(
                env = info.env,
                id = info.id,
                info.documents,
                "full backup completed"
            );
            self.prune(repository).await;
            self.reported_at = None;
            self.report_progress(&created).await;
            current = Some(created);
        }
    }

    /// Stores changes until the backup is closed, or includes a moment at which `ends` held.
    async fn follow(
        &mut self,
        archive: &mut Archive<'_>,
        ends: &(dyn Fn() -> bool + Sync),
    ) -> Result<()> {
        while self.plan.schedule.continuous && !archive.is_closed() {
            let is_last = ends();
            match archive.extend().await {
                Ok(false) if is_last => return archive.save().await,
                Ok(has_more) => {
                    self.report_progress(archive).await;
                    if !has_more {
                        tokio::time::sleep(FOLLOW_INTERVAL).await;
                    }
                }
                Err(Error::Interrupted(reason)) => tracing::warn!(
                    env = self.state.env,
                    reason,
                    "continuous backup starts over; the moments until its full backup completes cannot be restored"
                ),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// A failure is reported, but does not stop the backups.
    async fn prune(&mut self, repository: &Repository) {
        let retention = Retention {
            since_ms: now_ms() - i64::from(self.plan.schedule.keep_s) * 1000,
            last: 1,
            last_of_each_cluster: true,
        };
        let pruned = prune(
            repository,
            (&self.state.env, &self.holder()),
            retention,
            false,
        )
        .await;
        self.prune_error = pruned.map_or_else(
            |error| format!("pruning failed: {error}"),
            |_| String::new(),
        );
    }

    async fn report_progress(&mut self, archive: &Archive<'_>) {
        let until_ms = archive.saved_until_ms();
        let error = match archive.info().damaged_files {
            0 => self.prune_error.clone(),
            files => format!(
                "{files} files are damaged in the cluster and were not backed up; run `yunbase storage verify`"
            ),
        };
        self.report(until_ms, error).await;
    }

    async fn report(&mut self, until_ms: i64, error: String) {
        let is_recent = self
            .reported_at
            .is_some_and(|at| at.elapsed() < REPORT_INTERVAL);
        if is_recent && error == self.state.error {
            return;
        }
        (self.state.until_ms, self.state.error) = (until_ms, error);
        let mut changes = Changes::default();
        if changes.put(STATES, &self.state.env, &self.state).is_ok()
            && self.plan.cluster.store().commit(changes).await.is_ok()
        {
            self.reported_at = Some(Instant::now());
        }
    }
}
