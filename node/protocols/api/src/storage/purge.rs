//! The gRPC service `FilePurge`: deletes deleted files permanently.

use std::sync::Arc;

use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_backups::LocalCluster;
use yunbase_base::audit::record::Act;
use yunbase_base::clock::now_ms;
use yunbase_base::roles::Action;
use yunbase_base::system_store::Scope;
use yunbase_files::{BackupProgress as _, Files, Held};
use yunbase_server_proto::file_purge_server::{FilePurge, FilePurgeServer};
use yunbase_server_proto::{PurgeFilesRequest, PurgeFilesResponse};

use super::{StorageService, wire};

/// The service.
#[derive(Clone)]
pub(crate) struct PurgeService {
    files: Files,
    backups: Arc<LocalCluster>,
    authenticator: Authenticator,
}

impl StorageService {
    pub(crate) fn purge_server(&self, backups: Arc<LocalCluster>) -> FilePurgeServer<PurgeService> {
        FilePurgeServer::new(PurgeService {
            files: self.files.clone(),
            backups,
            authenticator: self.authenticator.clone(),
        })
    }
}

impl FilePurge for PurgeService {
    async fn purge_files(&self, request: Request<PurgeFilesRequest>) -> Result<Response<PurgeFilesResponse>, Status> {
        let (method, env) = ("/yunbase.v1.FilePurge/PurgeFiles", &request.get_ref().env);
        let refused = yunbase_net::status::status_of;
        let authorized = self.authenticator.authorize_in(&request, method, Action::SchemaChange, env, refused);
        let (_, origin) = authorized.await?;
        let PurgeFilesRequest { env, path, dry_run } = request.into_inner();
        let request_id = origin.request_id.clone();
        let scope = Scope { env, request_id };
        let Self { files, backups, authenticator } = self.clone();
        let waits_for_backup = !backups.has_stored(now_ms()).await;
        // In a task, so that a caller that disconnects leaves no purge without its audit entry.
        let purge = tokio::spawn(async move {
            let mut purged = Held::default();
            let outcome = files.purge(&scope, &path, dry_run, &mut purged).await;
            if !dry_run {
                let detail = format!("{} files, {} bytes", purged.count, purged.bytes);
                let act = Act::new("file.purge", path).with(detail);
                let code = outcome.as_ref().err().map(|error| error.code());
                authenticator.audit(&scope.env, &origin, act, code).await;
            }
            let delays = outcome.map_err(|error| wire::status_of(error, &scope.request_id));
            delays.map(|delays| PurgeFilesResponse {
                files: purged.count,
                bytes: purged.bytes,
                unreachable_nodes: delays.unreachable_nodes,
                waits_for_backup,
            })
        });
        match purge.await {
            Ok(outcome) => outcome.map(Response::new),
            Err(error) => Err(Status::internal(error.to_string())),
        }
    }
}
