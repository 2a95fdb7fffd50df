//! The gRPC service `BackupData`, and the same calls for the node's own use.

use std::sync::Arc;

use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_backup::{Cluster, MESSAGE_BYTES_MAX, with_backup_methods};
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::roles::{Action, Place};
use yunbase_client::proto;
use yunbase_client::proto::backup_data_server::{BackupData, BackupDataServer};

use super::LocalCluster;

/// The service.
pub struct BackupDataService {
    /// Does the work.
    pub cluster: Arc<LocalCluster>,
    /// Admits owners only: a backup contains every secret of an environment.
    pub authenticator: Authenticator,
}

impl BackupDataService {
    /// The service as tonic mounts it.
    pub fn into_server(self) -> BackupDataServer<Self> {
        BackupDataServer::new(self).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    async fn authorize<T>(&self, request: &Request<T>, method: &str) -> Result<Origin, Status> {
        let (method, action) = (
            format!("/yunbase.v1.BackupData/{method}"),
            Action::ClusterChange,
        );
        let authorized = (self.authenticator).authorize(request, &method, action, Place::Cluster);
        Ok(authorized.await?.1)
    }
}

/// The audit log gets the beginning of a backup and the end of a restore.
fn act_of(request: &dyn std::any::Any) -> Option<Act> {
    if let Some(proto::BeginBackupRequest { env }) = request.downcast_ref() {
        return Some(Act::new("backup.read", env));
    }
    let finish: &proto::FinishRestoreRequest = request.downcast_ref()?;
    let act = Act::new("backup.restore", &finish.restore.as_ref()?.env);
    Some(act.with(format!("from {}", finish.source)))
}

macro_rules! implement {
    ($($name:ident($method:literal): $request:ident => $response:ident;)*) => {
        #[tonic::async_trait]
        impl Cluster for LocalCluster {
            $(async fn $name(&self, request: proto::$request) -> Result<proto::$response, Status> {
                Self::$name(self, request).await
            })*
        }

        #[tonic::async_trait]
        impl BackupData for BackupDataService {
            $(async fn $name(&self, request: Request<proto::$request>) -> Result<Response<proto::$response>, Status> {
                let origin = self.authorize(&request, $method).await?;
                let act = act_of(request.get_ref());
                let response = Cluster::$name(&*self.cluster, request.into_inner()).await?;
                if let Some(act) = act {
                    self.authenticator.audit(CLUSTER_ENV, &origin, act, None).await;
                }
                Ok(Response::new(response))
            })*
        }
    };
}

with_backup_methods!(implement);
