//! The services `BackupData` and `RestoreData` over the network. After a failure, the next call goes to the next node of the target.

use std::sync::Arc;

use tokio::sync::Mutex;
use tonic::{Code, Status};
use yunbase_client::proto;
use yunbase_client::proto::backup_data_client::BackupDataClient;
use yunbase_repository::{Cluster, MESSAGE_BYTES_MAX, with_backup_methods};
use yunbase_server_proto::restore_data_client::RestoreDataClient;

use crate::failure::CliError;
use crate::management::Management;
use crate::target::Target;

pub(crate) struct Remote(Mutex<(Target, Option<Arc<Management>>)>);

impl Remote {
    pub(crate) async fn connect(target: Target) -> Result<Arc<Self>, CliError> {
        let management = Arc::new(Management::of(&target).await?);
        Ok(Arc::new(Self(Mutex::new((target, Some(management))))))
    }

    async fn connection(&self) -> Result<Arc<Management>, Status> {
        let (target, connection) = &mut *self.0.lock().await;
        if let Some(connection) = connection {
            return Ok(connection.clone());
        }
        target.endpoints.rotate_left(1);
        let management = Management::of(target).await;
        let management = management.map_err(|error| Status::unavailable(error.message));
        let management = management.inspect_err(note_retry)?;
        Ok(connection.insert(Arc::new(management)).clone())
    }

    async fn forget(&self, failed: &Arc<Management>) {
        let (_, connection) = &mut *self.0.lock().await;
        connection.take_if(|current| Arc::ptr_eq(current, failed));
    }
}

/// `yunbase_repository` repeats the calls that end with these codes.
fn note_retry(status: &Status) {
    if matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled | Code::Unknown) {
        crate::retries::note(status.message());
    }
}

macro_rules! implement {
    ($($service:ident, $client:ident, $module:ident { $($name:ident($method:literal): $request:ident => $response:ident;)* })*) => {
        #[tonic::async_trait]
        impl Cluster for Remote {
            $($(async fn $name(&self, message: $module::$request) -> Result<$module::$response, Status> {
                let management = self.connection().await?;
                let request = management.signed(concat!(stringify!($service), "/", $method), message)?;
                let mut client = $client::new(management.channel()).max_decoding_message_size(MESSAGE_BYTES_MAX);
                let outcome = client.$name(request).await;
                if outcome.as_ref().is_err_and(|status| status.code() != Code::NotFound) {
                    self.forget(&management).await;
                }
                outcome.inspect_err(note_retry).map(tonic::Response::into_inner)
            })*)*
        }
    };
}

with_backup_methods!(implement);
