//! The gRPC services `BackupData` and `RestoreData`, and the same calls for the node's own use.

use tonic::{Request, Response, Status};
use yunbase_base::audit::record::Act;
use yunbase_base::call::is_system;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_protocol::proto;
use yunbase_protocol::proto::backup_data_server::BackupData;
use yunbase_repository::{Cluster, is_scratch, with_backup_methods};
use yunbase_server_proto::restore_data_server::RestoreData;
use yunbase_server_proto::{CancelRestoreRequest, RecordDrillRequest};

use super::{BackupService, LocalCluster};

/// The audit log gets the beginning of a backup, and the end of a restore or a drill.
fn act_of(request: &dyn std::any::Any) -> Option<Act> {
    if let Some(proto::BeginBackupRequest { env }) = request.downcast_ref() {
        return Some(Act::new("backup.read", env));
    }
    if let Some(CancelRestoreRequest { env, dry_run, .. }) = request.downcast_ref() {
        return (!dry_run && !is_scratch(env)).then(|| Act::new("backup.cancel", env));
    }
    if let Some(RecordDrillRequest { result, .. }) = request.downcast_ref() {
        return Some(Act::new("backup.drill", &result.as_ref()?.env));
    }
    let finish: &proto::FinishRestoreRequest = request.downcast_ref()?;
    let act = Act::new("backup.restore", &finish.restore.as_ref()?.env);
    let scope = if finish.settings.is_empty() { "only one collection " } else { "" };
    Some(act.with(format!("{scope}from {}", finish.source)))
}

/// The request, if it finishes the restore of one collection.
fn finish_of_collection(request: &dyn std::any::Any) -> Option<&proto::FinishRestoreRequest> {
    request.downcast_ref::<proto::FinishRestoreRequest>().filter(|finish| finish.settings.is_empty())
}

impl LocalCluster {
    /// The collection that a restore has loaded into its area; `None` if an earlier attempt has moved it into place.
    async fn loaded_collection(&self, finish: &proto::FinishRestoreRequest) -> Option<String> {
        let (area, store) = (self.area(finish.restore.clone()).await.ok()?, self.documents());
        let OpReply::Described { documents } = store.run(&area.scope, Op::ListCollections).await.ok()? else {
            return None;
        };
        let mut names = documents.iter().filter_map(|described| described.get_str("name").ok());
        names.find(|name| !is_system(name) && *name != area.marker).map(str::to_owned)
    }
}

macro_rules! implement {
    ($($service:ident, $client:ident, $module:ident { $($name:ident($method:literal): $request:ident => $response:ident;)* })*) => {
        #[tonic::async_trait]
        impl Cluster for LocalCluster {
            $($(async fn $name(&self, request: $module::$request) -> Result<$module::$response, Status> {
                Self::$name(self, request).await
            })*)*
        }

        $(impl $service for BackupService {
            $(async fn $name(&self, request: Request<$module::$request>) -> Result<Response<$module::$response>, Status> {
                let origin = self.authorize(&request, concat!(stringify!($service), "/", $method)).await?;
                let mut act = act_of(request.get_ref());
                let finish = finish_of_collection(request.get_ref());
                if let Some(finish) = finish
                    && let Some(name) = Box::pin(self.cluster.loaded_collection(finish)).await
                {
                    act = act.map(|act| act.with(format!("only collection {name} from {}", finish.source)));
                }
                let response = Cluster::$name(&*self.cluster, request.into_inner()).await?;
                if let Some(act) = act {
                    self.audit(&origin, act).await;
                }
                Ok(Response::new(response))
            })*
        })*
    };
}

with_backup_methods!(implement);
