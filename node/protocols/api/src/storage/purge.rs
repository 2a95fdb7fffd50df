//! The gRPC service `FilePurge`: deletes deleted files permanently.

use std::sync::Arc;

use tonic::metadata::MetadataValue;
use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_backups::LocalCluster;
use yunbase_base::audit::record::Act;
use yunbase_base::call::{REASON, REASON_UNSAFE};
use yunbase_base::clock::now_ms;
use yunbase_base::roles::Action;
use yunbase_base::system_store::Scope;
use yunbase_files::{Files, Held};
use yunbase_server_proto::file_purge_server::{FilePurge, FilePurgeServer};
use yunbase_server_proto::{PurgeFilesRequest, PurgeFilesResponse};

use super::{StorageService, wire};

/// A backup that keeps up with an idle environment reports a time that is up to 72 seconds old.
const LAG_MS_MAX: i64 = 90_000;

/// Why a purge could free content that the scheduled backups need, and the remedy.
fn danger_to_backups(pending_bytes: u64, lag_ms: i64) -> Option<String> {
    if pending_bytes > 0 {
        return Some(format!(
            "backups have yet to upload {pending_bytes} bytes of files, which a purge could free; wait until `yunbase backup schedule show` has no `pending_bytes`"
        ));
    }
    (lag_ms > LAG_MS_MAX).then(|| {
        format!(
            "the continuous backup is {} seconds behind, and a purge could free content that it has not read; wait until `yunbase backup schedule show` reports that it has caught up",
            lag_ms / 1000
        )
    })
}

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

#[tonic::async_trait]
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
        // A purge frees the unused content of the whole cluster, also that of overwritten files.
        let pending = backups.pending_bytes().await.map_err(|failure| refused(failure, &scope.request_id))?;
        let until_ms = backups.followed_until_ms().await.map_err(|failure| refused(failure, &scope.request_id))?;
        if !dry_run && let Some(reason) = danger_to_backups(pending, until_ms.map_or(0, |at_ms| now_ms() - at_ms)) {
            let mut refusal =
                Status::failed_precondition(format!("nothing was purged, because {reason}, or remove the schedule"));
            refusal.metadata_mut().insert(REASON, MetadataValue::from_static(REASON_UNSAFE));
            return Err(refusal);
        }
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
            })
        });
        match purge.await {
            Ok(outcome) => outcome.map(Response::new),
            Err(error) => Err(Status::internal(error.to_string())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_purge_is_refused_while_a_backup_has_content_to_upload_or_is_behind() {
        assert_eq!(danger_to_backups(0, 72_000), None);
        assert!(danger_to_backups(1, 0).is_some());
        assert!(danger_to_backups(0, 120_000).is_some());
    }
}
