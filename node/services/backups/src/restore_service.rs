//! The gRPC service `Restores`: timelines, restores with options, drills, and the settings of uploads.

use tonic::{Request, Response, Status};
use yunbase_base::audit::record::Act;
use yunbase_base::clock::now_ms;
use yunbase_repository::{CLUSTER, is_scratch};
use yunbase_server_proto as proto;
use yunbase_server_proto::restores_server::Restores;

use super::service::EVERY_S_MIN;
use super::{BackupService, failed};

impl Restores for BackupService {
    async fn list_stored_backups(
        &self,
        request: Request<proto::ListStoredBackupsRequest>,
    ) -> Result<Response<proto::StoredBackups>, Status> {
        self.authorize(&request, "Restores/ListStoredBackups").await?;
        self.stored_backups().await.map(Response::new)
    }

    async fn run_restore(
        &self,
        request: Request<proto::RunRestoreRequest>,
    ) -> Result<Response<proto::RunRestoreResponse>, Status> {
        let origin = self.authorize(&request, "Restores/RunRestore").await?;
        self.restore(&origin, request.get_ref()).await.map(Response::new)
    }

    async fn list_open_restores(
        &self,
        request: Request<proto::ListOpenRestoresRequest>,
    ) -> Result<Response<proto::ListOpenRestoresResponse>, Status> {
        self.authorize(&request, "Restores/ListOpenRestores").await?;
        self.cluster.catch_up().await;
        let lifecycle = self.cluster.map.lifecycle();
        let open = lifecycle.restores.values().filter(|open| !is_scratch(&open.env) && !open.plan.is_empty());
        let restores =
            open.map(|open| proto::OpenRestoreInfo { env: open.env.clone(), began_at_ms: open.began_at_ms }).collect();
        Ok(Response::new(proto::ListOpenRestoresResponse { restores }))
    }

    async fn list_drills(
        &self,
        request: Request<proto::ListDrillsRequest>,
    ) -> Result<Response<proto::ListDrillsResponse>, Status> {
        self.authorize(&request, "Restores/ListDrills").await?;
        let schedule = self.cluster.schedule().await.map_err(failed)?;
        let every_s = self.cluster.drill_interval().await.map_err(failed)?;
        let mut response = proto::ListDrillsResponse { every_s, ..Default::default() };
        let active = schedule.as_ref().filter(|one| !one.paused && every_s > 0);
        let covered = active.map(|one| one.covered(&self.cluster.map)).unwrap_or_default();
        for env in self.cluster.map.get().environments.keys() {
            let drill = self.cluster.last_drill(schedule.as_ref(), env).await.map_err(failed)?;
            if drill.is_requested && schedule.is_some() {
                response.requested.push(env.clone());
            }
            if let Some(schedule) = active.filter(|_| covered.contains(env)) {
                let timing = self.cluster.drill_timing(schedule, &drill).await;
                response
                    .next
                    .push(proto::NextDrill { env: env.clone(), at_ms: timing.map_err(failed)?.next_ms(now_ms()) });
            }
            if drill.ended_at_ms > 0 {
                response.drills.push(drill.into());
            }
        }
        Ok(Response::new(response))
    }

    async fn set_drill_interval(
        &self,
        request: Request<proto::SetDrillIntervalRequest>,
    ) -> Result<Response<proto::SetDrillIntervalResponse>, Status> {
        let origin = self.authorize(&request, "Restores/SetDrillInterval").await?;
        let every_s = request.get_ref().every_s;
        if (1..EVERY_S_MIN).contains(&every_s) {
            let message = format!("the interval between drills is {every_s} s; it must be at least {EVERY_S_MIN} s");
            return Err(Status::invalid_argument(message));
        }
        self.schedule().await?;
        if self.cluster.drill_interval().await.map_err(failed)? != every_s {
            self.cluster.set_drill_interval(every_s).await?;
            self.audit(&origin, Act::new("backup.schedule", "drills").with(format!("every {every_s} s"))).await;
        }
        Ok(Response::new(proto::SetDrillIntervalResponse {}))
    }

    async fn request_drill(
        &self,
        request: Request<proto::RequestDrillRequest>,
    ) -> Result<Response<proto::RequestDrillResponse>, Status> {
        let origin = self.authorize(&request, "Restores/RequestDrill").await?;
        let (env, schedule) = (&request.get_ref().env, self.schedule().await?);
        if env == CLUSTER || !schedule.covered(&self.cluster.map).contains(env) {
            return Err(Status::not_found(format!("the backup schedule does not cover environment `{env}`")));
        }
        let mut drill = self.cluster.last_drill(Some(&schedule), env).await.map_err(failed)?;
        drill.is_requested = true;
        self.cluster.store_drill(&drill).await?;
        self.audit(&origin, Act::new("backup.drill", env)).await;
        Ok(Response::new(proto::RequestDrillResponse {}))
    }

    async fn get_transfer_settings(
        &self,
        request: Request<proto::GetTransferSettingsRequest>,
    ) -> Result<Response<proto::GetTransferSettingsResponse>, Status> {
        self.authorize(&request, "Restores/GetTransferSettings").await?;
        let (mut pending, mut folder_nodes) = (Vec::new(), Vec::new());
        if let Some(schedule) = self.cluster.schedule().await.map_err(failed)? {
            let folder = self.cluster.folder(&schedule).await.map_err(failed)?;
            folder_nodes = folder.only_on().to_vec();
            for env in schedule.covered(&self.cluster.map) {
                let state = self.cluster.state(&schedule, &env).await.map_err(failed)?;
                let bytes = state.pending_bytes;
                pending.extend((bytes > 0).then_some(proto::PendingFiles { env, bytes }));
            }
        }
        let settings = Some(self.cluster.transfer().await.map_err(failed)?.into());
        Ok(Response::new(proto::GetTransferSettingsResponse { settings, pending, folder_nodes }))
    }

    async fn set_transfer_settings(
        &self,
        request: Request<proto::SetTransferSettingsRequest>,
    ) -> Result<Response<proto::SetTransferSettingsResponse>, Status> {
        let origin = self.authorize(&request, "Restores/SetTransferSettings").await?;
        let settings = request.into_inner().settings.unwrap_or_default();
        self.schedule().await?;
        let detail = format!("{} {}", settings.rate_limit, settings.full_at);
        if self.cluster.set_transfer(settings).await? {
            let act = Act::new("backup.schedule", "transfer").with(detail.trim().to_owned());
            self.audit(&origin, act).await;
        }
        Ok(Response::new(proto::SetTransferSettingsResponse {}))
    }
}
