//! The gRPC service `Backups`: the schedule, and restores from its repository that run on this node.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bson::doc;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_backup::{CLUSTER, Repository, Restore, list, shown};
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::call::{Failure, KeyDirectory as _};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::collections::check_env_name;
use yunbase_base::roles::{Action, Place};
use yunbase_base::system_store::{Changes, or_empty};
use yunbase_client::proto::backups_server::{Backups, BackupsServer};
use yunbase_client::proto::{self, BackupSchedule, StartRestoreRequest};

use super::schedule::{SCHEDULE, STATES, Schedule, Secrets};
use super::{LocalCluster, failed};

/// A [`Job`] for each environment that was restored to.
const JOBS: &str = "backup_restores";
const EVERY_S_MIN: u32 = 60;
const MESSAGE_BYTES_MAX: usize = 256 << 10;
const HEARTBEAT: Duration = Duration::from_secs(2);
/// A job that has not reported for this long has ended with its node.
const SILENCE_MS_MAX: i64 = 30_000;
const RUNNING: &str = "running";
const PROBLEMS_MAX: usize = 100;
/// A new restore deletes the records of those that ended longer ago.
const JOB_LIFE_MS: i64 = 7 * 24 * 3600 * 1000;

#[derive(Clone, Default, Serialize, Deserialize)]
struct Job {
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
            outcome = Box::pin(restore.run(&report)) => outcome,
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

/// The service.
pub struct BackupService {
    /// The cluster to restore to.
    pub cluster: Arc<LocalCluster>,
    /// Admits owners only.
    pub authenticator: Authenticator,
}

impl BackupService {
    /// The service as tonic mounts it.
    pub fn into_server(self) -> BackupsServer<Self> {
        BackupsServer::new(self).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    async fn authorize<T>(&self, request: &Request<T>, method: &str) -> Result<Origin, Status> {
        let (method, action) = (
            format!("/yunbase.v1.Backups/{method}"),
            Action::ClusterChange,
        );
        let authorized = (self.authenticator).authorize(request, &method, action, Place::Cluster);
        Ok(authorized.await?.1)
    }

    async fn audit(&self, origin: &Origin, act: Act) {
        self.authenticator
            .audit(CLUSTER_ENV, origin, act, None)
            .await;
    }

    async fn schedule(&self) -> Result<Option<Schedule>, Status> {
        let kept = self.cluster.store().kept_one(SCHEDULE, SCHEDULE).await;
        Ok(kept.map_err(failed)?.map(|kept| kept.record))
    }

    async fn repository(&self) -> Result<Repository, Status> {
        let none = || Status::not_found("there is no backup schedule; set one first");
        let schedule = self.schedule().await?.ok_or_else(none)?;
        Ok(schedule.open(&self.cluster.map).await?)
    }

    /// The reason to refuse a schedule, if there is one.
    fn refusal(&self, schedule: &BackupSchedule) -> Option<String> {
        let BackupSchedule {
            repository,
            every_s,
            ..
        } = schedule;
        let mut environments = schedule.environments.iter();
        if let Some(env) =
            environments.find(|env| *env == CLUSTER || !self.cluster.map.has_env(env))
        {
            Some(format!("environment `{env}` does not exist"))
        } else if !repository.contains("://") && !Path::new(repository).is_absolute() {
            Some(format!(
                "the repository `{repository}` must be an absolute path on the nodes, or an s3:// URL"
            ))
        } else if *every_s < EVERY_S_MIN {
            Some(format!(
                "the interval between full backups is {every_s} s; it must be at least {EVERY_S_MIN} s"
            ))
        } else if schedule.keep_s == 0 {
            Some("the retention must be at least 1 s".to_owned())
        } else {
            None
        }
    }
}

#[tonic::async_trait]
impl Backups for BackupService {
    async fn get_backup_schedule(
        &self,
        request: Request<proto::GetBackupScheduleRequest>,
    ) -> Result<Response<proto::GetBackupScheduleResponse>, Status> {
        self.authorize(&request, "GetBackupSchedule").await?;
        let Some(schedule) = self.schedule().await? else {
            return Ok(Response::new(proto::GetBackupScheduleResponse::default()));
        };
        let (store, mut states) = (self.cluster.store(), Vec::new());
        for env in schedule.covered(&self.cluster.map) {
            let state = schedule.state(&env, store.glance(STATES, &env).await.map_err(failed)?);
            let (until_ms, error) = (state.until_ms, state.error);
            states.push(proto::BackupState {
                env,
                until_ms,
                error,
            });
        }
        let schedule = Some(BackupSchedule {
            repository: schedule.repository,
            environments: schedule.environments,
            every_s: schedule.every_s,
            keep_s: schedule.keep_s,
            continuous: schedule.continuous,
        });
        Ok(Response::new(proto::GetBackupScheduleResponse {
            schedule,
            states,
        }))
    }

    async fn set_backup_schedule(
        &self,
        request: Request<proto::SetBackupScheduleRequest>,
    ) -> Result<Response<proto::SetBackupScheduleResponse>, Status> {
        let origin = self.authorize(&request, "SetBackupSchedule").await?;
        let (request, map) = (request.into_inner(), &self.cluster.map);
        let wanted = request.schedule.unwrap_or_default();
        self.authenticator.catch_up().await;
        if let Some(reason) = self.refusal(&wanted) {
            return Err(Status::invalid_argument(reason));
        }
        let mut secrets = match self.schedule().await? {
            Some(stored) => stored.secrets(map)?,
            None => Secrets::default(),
        };
        if !request.password.is_empty() {
            secrets.password = request.password;
        }
        if !request.s3_access_key_id.is_empty() {
            (secrets.s3_id, secrets.s3_secret) =
                (request.s3_access_key_id, request.s3_secret_access_key);
        }
        let location = secrets.location(&wanted.repository);
        let repository = Repository::open_or_create(&location, &secrets.password).await?;
        let schedule = Schedule {
            id: SCHEDULE.to_owned(),
            repository: wanted.repository,
            fingerprint: repository.fingerprint(),
            environments: wanted.environments,
            every_s: wanted.every_s,
            keep_s: wanted.keep_s,
            continuous: wanted.continuous,
            encrypted_secrets: secrets.encrypt(map).map_err(failed)?,
            set_at_ms: now_ms(),
        };
        let mut changes = Changes::default();
        changes.put(SCHEDULE, SCHEDULE, &schedule).map_err(failed)?;
        self.cluster.store().commit(changes).await.map_err(failed)?;
        self.audit(&origin, Act::new("backup.schedule", &schedule.repository))
            .await;
        Ok(Response::new(proto::SetBackupScheduleResponse {}))
    }

    async fn remove_backup_schedule(
        &self,
        request: Request<proto::RemoveBackupScheduleRequest>,
    ) -> Result<Response<proto::RemoveBackupScheduleResponse>, Status> {
        let origin = self.authorize(&request, "RemoveBackupSchedule").await?;
        let removed = self.cluster.store().remove(SCHEDULE, SCHEDULE).await;
        let removed = or_empty(removed).map_err(failed)?;
        if removed {
            self.audit(&origin, Act::new("backup.unschedule", "")).await;
        }
        Ok(Response::new(proto::RemoveBackupScheduleResponse {
            removed,
        }))
    }

    async fn list_backups(
        &self,
        request: Request<proto::ListBackupsRequest>,
    ) -> Result<Response<proto::ListBackupsResponse>, Status> {
        self.authorize(&request, "ListBackups").await?;
        let (repository, mut backups) = (self.repository().await?, Vec::new());
        for env in repository.environments().await? {
            backups.extend(list(&repository, &env).await?);
        }
        Ok(Response::new(proto::ListBackupsResponse { backups }))
    }

    async fn start_restore(
        &self,
        request: Request<StartRestoreRequest>,
    ) -> Result<Response<proto::RestorePlan>, Status> {
        let origin = self.authorize(&request, "StartRestore").await?;
        let request = request.into_inner();
        check_env_name(&request.env).map_err(failed)?;
        if !request.target.is_empty() {
            check_env_name(&request.target).map_err(failed)?;
        }
        let (repository, store) = (self.repository().await?, self.cluster.store());
        let restore = Restore::prepare(&repository, self.cluster.clone(), &request).await?;
        let plan = restore.plan().clone();
        let jobs = store.kept::<Job>(JOBS, doc! {}).await.map_err(failed)?;
        let jobs = || jobs.iter().map(|kept| &kept.record);
        if jobs().any(|job| job.target == plan.target && job.state() == RUNNING) {
            return Err(Status::aborted(format!(
                "a restore of environment `{}` is running; wait until it has ended",
                plan.target
            )));
        }
        if !request.dry_run {
            let detail = format!("from {} at {}", request.env, shown(plan.at_ms));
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
            self.audit(
                &origin,
                Act::new("backup.restore", &job.target).with(detail),
            )
            .await;
            tokio::spawn(job.run(restore, store));
        }
        Ok(Response::new(plan))
    }

    async fn list_restores(
        &self,
        request: Request<proto::ListRestoresRequest>,
    ) -> Result<Response<proto::ListRestoresResponse>, Status> {
        self.authorize(&request, "ListRestores").await?;
        let jobs = self.cluster.store().kept::<Job>(JOBS, doc! {}).await;
        let restores = jobs
            .map_err(failed)?
            .into_iter()
            .map(|kept| kept.record.into());
        let restores = restores.collect();
        Ok(Response::new(proto::ListRestoresResponse { restores }))
    }
}
