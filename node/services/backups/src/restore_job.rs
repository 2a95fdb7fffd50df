//! A restore from the schedule's repository that runs on this node, and records its progress in the cluster.

use std::sync::Arc;
use std::time::Duration;

use bson::doc;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tonic::Status;
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::call::Failure;
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::collections::check_env_name;
use yunbase_base::system_store::Changes;
use yunbase_protocol::proto::{self, StartRestoreRequest};
use yunbase_repository::{Repository, Restore, shown};
use yunbase_server_proto::{RunRestoreRequest, RunRestoreResponse};

use super::folder::Route;
use super::{BackupService, LocalCluster, PROBLEMS_MAX, failed};

/// A [`Job`] for each environment that was restored to.
pub(super) const JOBS: &str = "backup_restores";
const HEARTBEAT: Duration = Duration::from_secs(2);
/// A job that has not reported for this long has ended with its node.
const SILENCE_MS_MAX: i64 = 30_000;
const RUNNING: &str = "running";
/// A new restore deletes the records of those that ended longer ago.
const JOB_LIFE_MS: i64 = 7 * 24 * 3600 * 1000;

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Job {
    #[serde(rename = "_id")]
    target: String,
    env: String,
    at_ms: i64,
    collection: String,
    state: String,
    steps_done: i64,
    steps: i64,
    problems: Vec<String>,
    updated_at_ms: i64,
}

impl Job {
    fn state(&self) -> &str {
        match self.state == RUNNING && now_ms() - self.updated_at_ms > SILENCE_MS_MAX {
            true => "interrupted",
            false => &self.state,
        }
    }

    async fn store(&mut self, store: &ClusterStore) -> Result<(), Failure> {
        self.updated_at_ms = now_ms();
        let mut changes = Changes::default();
        changes.put(JOBS, &self.target, self)?;
        store.commit(changes).await.map(drop)
    }

    async fn run(mut self, restore: Restore, store: ClusterStore) {
        let (progress, steps) = watch::channel((0, 0));
        let report = move |done: u64, all: u64| {
            progress.send_modify(|steps| *steps = (done as i64, all as i64));
        };
        let heartbeat = async {
            loop {
                tokio::time::sleep(HEARTBEAT).await;
                (self.steps_done, self.steps) = *steps.borrow();
                // The next heartbeat tries again.
                drop(self.store(&store).await);
            }
        };
        let outcome = tokio::select! {
            outcome = restore.run(&report) => outcome,
            never = heartbeat => never,
        };
        (self.steps_done, self.steps) = *steps.borrow();
        (self.state, self.problems) = match outcome {
            Ok(problems) => ("done".to_owned(), problems),
            Err(error) => ("failed".to_owned(), vec![error.to_string()]),
        };
        self.problems.truncate(PROBLEMS_MAX);
        tracing::info!(env = self.target, state = self.state, "restore ended");
        if let Err(error) = self.store(&store).await {
            tracing::warn!(env = self.target, %error, "failed to record the end of a restore");
        }
    }
}

impl From<Job> for proto::RestoreJob {
    fn from(job: Job) -> Self {
        Self {
            state: job.state().to_owned(),
            request: Some(StartRestoreRequest {
                env: job.env,
                target: job.target,
                at_ms: job.at_ms,
                collection: job.collection,
                dry_run: false,
            }),
            steps_done: job.steps_done.unsigned_abs(),
            steps: job.steps.unsigned_abs(),
            problems: job.problems,
            updated_at_ms: job.updated_at_ms,
        }
    }
}

impl BackupService {
    /// Checks a restore, and starts it on a node that has the repository, unless it is a dry run.
    pub(super) async fn restore(
        &self,
        origin: &Origin,
        options: &RunRestoreRequest,
    ) -> Result<RunRestoreResponse, Status> {
        let request = options.restore.clone().unwrap_or_default();
        check_env_name(&request.env).map_err(failed)?;
        if !request.target.is_empty() {
            check_env_name(&request.target).map_err(failed)?;
        }
        match self.route().await? {
            Route::Local(repository) => {
                let audit = |act| self.audit(origin, act);
                self.cluster.start_restore(&repository, options, audit).await
            }
            Route::Through(node) => self.cluster.peers.restore(node, origin, options).await,
        }
    }
}

impl LocalCluster {
    /// Plans a restore. Unless it is a dry run, calls `audit` and then starts it on this node.
    pub(super) async fn start_restore<F: Future<Output = ()>>(
        self: &Arc<Self>,
        repository: &Repository,
        options: &RunRestoreRequest,
        audit: impl FnOnce(Act) -> F,
    ) -> Result<RunRestoreResponse, Status> {
        let (request, store) = (options.restore.clone().unwrap_or_default(), self.store());
        let restore = Restore::prepare(repository, self.clone(), options).await?;
        let (plan, described) = (restore.plan().clone(), restore.describe());
        let jobs = store.kept::<Job>(JOBS, doc! {}).await.map_err(failed)?;
        let jobs = || jobs.iter().map(|kept| &kept.record);
        if jobs().any(|job| job.target == plan.target && job.state() == RUNNING) {
            return Err(Status::aborted(format!(
                "a restore of environment `{}` is running; wait until it has ended",
                plan.target
            )));
        }
        restore.check_room().await?;
        if !request.dry_run {
            restore.check_access()?;
            let mut detail = format!("from {} at {}", request.env, shown(plan.at_ms));
            if !request.collection.is_empty() {
                detail = format!("only collection {} {detail}", request.collection);
            }
            let mut job = Job {
                target: plan.target.clone(),
                env: request.env,
                at_ms: plan.at_ms,
                collection: request.collection,
                state: RUNNING.to_owned(),
                ..Job::default()
            };
            for old in jobs().filter(|job| now_ms() - job.updated_at_ms > JOB_LIFE_MS) {
                store.remove(JOBS, &old.target).await.map_err(failed)?;
            }
            job.store(&store).await.map_err(failed)?;
            audit(Act::new("backup.restore", &job.target).with(detail)).await;
            tokio::spawn(job.run(restore, store));
        }
        Ok(described)
    }
}
