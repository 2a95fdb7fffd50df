//! A cluster that has nothing, against which a recovery is planned before its node exists.

use tonic::Status;
use yunbase_base::cluster::lifecycle::supported_level;
use yunbase_client::proto;
use yunbase_repository::{Cluster, with_backup_methods};

pub(super) struct Empty;

macro_rules! respond {
    (describe_history) => {
        Ok(yunbase_server_proto::DescribeHistoryResponse { level: supported_level(), ..Default::default() })
    };
    (read_changes) => {
        Ok(proto::ReadChangesResponse::default())
    };
    ($other:ident) => {
        Err(Status::not_found("the new cluster does not exist yet"))
    };
}

macro_rules! implement {
    ($($service:ident, $client:ident, $module:ident { $($name:ident($method:literal): $request:ident => $response:ident;)* })*) => {
        #[tonic::async_trait]
        impl Cluster for Empty {
            $($(async fn $name(&self, _request: $module::$request) -> Result<$module::$response, Status> {
                respond!($name)
            })*)*
        }
    };
}

with_backup_methods!(implement);
