//! The gRPC service `Backups`: the schedule, and restores from its repository.

use std::path::Path;
use std::sync::Arc;

use bson::doc;
use tonic::service::Routes;
use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::call::KeyDirectory as _;
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::roles::Action;
use yunbase_base::system_store::{Changes, or_empty};
use yunbase_protocol::proto::backup_data_server::BackupDataServer;
use yunbase_protocol::proto::backups_server::{Backups, BackupsServer};
use yunbase_protocol::proto::{self, BackupSchedule, StartRestoreRequest};
use yunbase_repository::{CLUSTER, Error, Repository, list};
use yunbase_server_proto::restore_data_server::RestoreDataServer;
use yunbase_server_proto::restores_server::RestoresServer;
use yunbase_server_proto::{RunRestoreRequest, StoredBackups, TransferSettings};

use super::folder::{self, Route};
use super::restore_job::{JOBS, Job};
use super::schedule::{SCHEDULE, Schedule, Secrets};
use super::{LocalCluster, failed};

pub(super) const EVERY_S_MIN: u32 = 60;
const MESSAGE_BYTES_MAX: usize = 256 << 10;

/// The services `Backups`, `Restores`, `BackupData` and `RestoreData`.
pub struct BackupService {
    /// The cluster to restore to.
    pub cluster: Arc<LocalCluster>,
    /// Admits owners only: a backup contains every secret of an environment.
    pub authenticator: Authenticator,
}

impl BackupService {
    /// Adds the services to `routes`.
    pub fn mount(self, routes: Routes) -> Routes {
        let (service, data_bytes_max) = (Arc::new(self), yunbase_repository::MESSAGE_BYTES_MAX);
        routes
            .add_service(BackupsServer::from_arc(service.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX))
            .add_service(RestoresServer::from_arc(service.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX))
            .add_service(BackupDataServer::from_arc(service.clone()).max_decoding_message_size(data_bytes_max))
            .add_service(RestoreDataServer::from_arc(service))
    }

    pub(super) async fn authorize<T>(&self, request: &Request<T>, method: &str) -> Result<Origin, Status> {
        self.authenticator.authorize_on_cluster(request, method, Action::ClusterChange).await
    }

    pub(super) async fn audit(&self, origin: &Origin, act: Act) {
        self.authenticator.audit(CLUSTER_ENV, origin, act, None).await;
    }

    pub(super) async fn schedule(&self) -> Result<Schedule, Status> {
        self.cluster.required_schedule().await
    }

    pub(super) async fn route(&self) -> Result<Route, Status> {
        Ok(self.cluster.route(&self.schedule().await?).await?)
    }

    pub(super) async fn stored_backups(&self) -> Result<StoredBackups, Status> {
        match self.route().await? {
            Route::Local(repository) => Ok(list(&repository, &repository.environments().await?).await?),
            Route::Through(node) => self.cluster.peers.list(node).await,
        }
    }

    /// Whether `address` names the folder of `stored`, and only other nodes have that.
    async fn is_elsewhere(&self, stored: &Schedule, address: &str) -> Result<bool, Status> {
        if !stored.is_folder()
            || Path::new(&stored.repository) != Path::new(address)
            || self.cluster.map.get().nodes.len() == 1
        {
            return Ok(false);
        }
        match self.cluster.route(stored).await {
            Err(Error::Cluster(status)) => Err(*status),
            route => Ok(matches!(route, Ok(Route::Through(_)))),
        }
    }

    /// The reason to refuse a schedule, if there is one.
    fn refusal(&self, schedule: &BackupSchedule, listed: &[String]) -> Option<String> {
        let BackupSchedule { repository, every_s, .. } = schedule;
        // One that is listed already may have been deleted. It stays, so that it is backed up again once it is restored.
        let mut environments = schedule.environments.iter().filter(|env| !listed.contains(env));
        if let Some(env) = environments.find(|env| *env == CLUSTER || !self.cluster.map.has_env(env)) {
            Some(format!("environment `{env}` does not exist"))
        } else if !repository.contains("://") && !Path::new(repository).is_absolute() {
            Some(format!("the repository `{repository}` must be an absolute path on the nodes, or an s3:// URL"))
        } else if *every_s < EVERY_S_MIN {
            Some(format!("the interval between full backups is {every_s} s; it must be at least {EVERY_S_MIN} s"))
        } else if schedule.keep_s == 0 {
            Some("the retention must be at least 1 s".to_owned())
        } else {
            None
        }
    }
}

impl Backups for BackupService {
    async fn get_backup_schedule(
        &self,
        request: Request<proto::GetBackupScheduleRequest>,
    ) -> Result<Response<proto::GetBackupScheduleResponse>, Status> {
        self.authorize(&request, "Backups/GetBackupSchedule").await?;
        let Some(schedule) = self.cluster.schedule().await.map_err(failed)? else {
            return Ok(Response::new(proto::GetBackupScheduleResponse::default()));
        };
        let folder = self.cluster.folder(&schedule).await.map_err(failed)?;
        let mut states = Vec::new();
        for env in schedule.covered(&self.cluster.map) {
            let state = self.cluster.state(&schedule, &env).await.map_err(failed)?;
            let error = if schedule.paused {
                "the schedule is paused".to_owned()
            } else if folder.is_lost {
                folder::lost(&schedule)
            } else {
                state.error
            };
            let until_ms = state.until_ms;
            states.push(proto::BackupState { env, until_ms, error });
        }
        let paused = Some(schedule.paused);
        let schedule = Some(BackupSchedule {
            repository: schedule.repository,
            environments: schedule.environments,
            every_s: schedule.every_s,
            keep_s: schedule.keep_s,
            continuous: schedule.continuous,
        });
        Ok(Response::new(proto::GetBackupScheduleResponse { schedule, states, paused }))
    }

    async fn set_backup_schedule(
        &self,
        request: Request<proto::SetBackupScheduleRequest>,
    ) -> Result<Response<proto::SetBackupScheduleResponse>, Status> {
        let origin = self.authorize(&request, "Backups/SetBackupSchedule").await?;
        let (request, map) = (request.into_inner(), &self.cluster.map);
        let wanted = request.schedule.unwrap_or_default();
        self.authenticator.catch_up().await;
        let stored = self.cluster.schedule().await.map_err(failed)?;
        let listed = stored.as_ref().map(|stored| stored.environments.as_slice()).unwrap_or_default();
        if let Some(reason) = self.refusal(&wanted, listed) {
            return Err(Status::invalid_argument(reason));
        }
        let mut secrets = match &stored {
            Some(stored) => stored.secrets(map)?,
            None => Secrets::default(),
        };
        if !request.password.is_empty() {
            secrets.password = request.password;
        }
        if !request.s3_access_key_id.is_empty() {
            (secrets.s3_id, secrets.s3_secret) = (request.s3_access_key_id, request.s3_secret_access_key);
        }
        let location = secrets.location(&wanted.repository);
        location.check_outside(self.cluster.clone()).await?;
        let (repository, fingerprint, is_here) = match stored {
            // Creating the folder here would silently abandon the backups on the other node.
            Some(stored) if self.is_elsewhere(&stored, &wanted.repository).await? => {
                if secrets.password != stored.secrets(map)?.password {
                    return Err(Error::WrongPassword.into());
                }
                (stored.repository, stored.fingerprint, false)
            }
            _ => {
                let opened = Repository::open_or_create(&location, &secrets.password).await?;
                (wanted.repository, opened.fingerprint(), true)
            }
        };
        let schedule = Schedule {
            id: SCHEDULE.to_owned(),
            repository,
            fingerprint,
            environments: wanted.environments,
            every_s: wanted.every_s,
            keep_s: wanted.keep_s,
            continuous: wanted.continuous,
            encrypted_secrets: secrets.encrypt(map).map_err(failed)?,
            set_at_ms: now_ms(),
            paused: false,
        };
        let mut changes = Changes::default();
        changes.put(SCHEDULE, SCHEDULE, &schedule).map_err(failed)?;
        if schedule.is_folder() {
            self.cluster.add_folder_report(&schedule, is_here, &mut changes).map_err(failed)?;
        }
        self.cluster.store().commit(changes).await.map_err(failed)?;
        self.audit(&origin, Act::new("backup.schedule", &schedule.repository)).await;
        Ok(Response::new(proto::SetBackupScheduleResponse {}))
    }

    async fn remove_backup_schedule(
        &self,
        request: Request<proto::RemoveBackupScheduleRequest>,
    ) -> Result<Response<proto::RemoveBackupScheduleResponse>, Status> {
        let origin = self.authorize(&request, "Backups/RemoveBackupSchedule").await?;
        let removed = self.cluster.store().remove(SCHEDULE, SCHEDULE).await;
        let removed = or_empty(removed).map_err(failed)?;
        if removed {
            self.cluster.set_drill_interval(0).await?;
            self.cluster.set_transfer(TransferSettings::default()).await?;
            self.audit(&origin, Act::new("backup.unschedule", "")).await;
        }
        Ok(Response::new(proto::RemoveBackupScheduleResponse { removed }))
    }

    async fn list_backups(
        &self,
        request: Request<proto::ListBackupsRequest>,
    ) -> Result<Response<proto::ListBackupsResponse>, Status> {
        self.authorize(&request, "Backups/ListBackups").await?;
        let stored = self.stored_backups().await?.backups;
        let backups = stored.into_iter().filter_map(|one| one.info).collect();
        Ok(Response::new(proto::ListBackupsResponse { backups }))
    }

    async fn start_restore(
        &self,
        request: Request<StartRestoreRequest>,
    ) -> Result<Response<proto::RestorePlan>, Status> {
        let origin = self.authorize(&request, "Backups/StartRestore").await?;
        let request = RunRestoreRequest { restore: Some(request.into_inner()), ..Default::default() };
        let plan = self.restore(&origin, &request).await?.plan.unwrap_or_default();
        Ok(Response::new(plan))
    }

    async fn list_restores(
        &self,
        request: Request<proto::ListRestoresRequest>,
    ) -> Result<Response<proto::ListRestoresResponse>, Status> {
        self.authorize(&request, "Backups/ListRestores").await?;
        let jobs = self.cluster.store().kept::<Job>(JOBS, doc! {}).await;
        let restores = jobs.map_err(failed)?.into_iter().map(|kept| kept.record.into());
        let restores = restores.collect();
        Ok(Response::new(proto::ListRestoresResponse { restores }))
    }
}
