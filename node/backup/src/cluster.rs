//! The cluster as backups see it, and the retries that carry a backup through a change of leader.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tonic::{Code, Status};
use yunbase_client::proto;

use crate::error::Result;

/// The name under which the operators and the keys for all environments are backed up.
pub const CLUSTER: &str = "_cluster";
/// The largest message of the service `BackupData`: a page, and one more document of the largest size.
pub const MESSAGE_BYTES_MAX: usize = 64 << 20;

const RETRY_PAUSE: Duration = Duration::from_millis(250);
const RETRY_TIME: Duration = Duration::from_secs(60);

/// Passes the methods of the service `BackupData` to a macro, as `name("Method"): Request => Response;`.
#[macro_export]
macro_rules! with_backup_methods {
    ($callback:ident) => {
        $callback! {
            begin_backup("BeginBackup"): BeginBackupRequest => BeginBackupResponse;
            read_documents("ReadDocuments"): ReadDocumentsRequest => ReadDocumentsResponse;
            read_changes("ReadChanges"): ReadChangesRequest => ReadChangesResponse;
            read_block("ReadBlock"): ReadBlockRequest => ReadBlockResponse;
            begin_restore("BeginRestore"): BeginRestoreRequest => BeginRestoreResponse;
            write_chunks("WriteChunks"): WriteChunksRequest => WriteChunksResponse;
            write_documents("WriteDocuments"): WriteDocumentsRequest => WriteDocumentsResponse;
            define_collection("DefineCollection"): DefineCollectionRequest => DefineCollectionResponse;
            finish_restore("FinishRestore"): FinishRestoreRequest => FinishRestoreResponse;
        }
    };
}

macro_rules! declare {
    ($($name:ident($method:literal): $request:ident => $response:ident;)*) => {
        /// The service `BackupData`, in this process or over the network. Every call may be repeated.
        #[async_trait::async_trait]
        pub trait Cluster: Send + Sync {
            $(
                #[doc = concat!("`BackupData.", $method, "`.")]
                async fn $name(&self, request: proto::$request) -> Result<proto::$response, Status>;
            )*
        }

        impl Retrying {
            $(
                pub(crate) async fn $name(&self, request: proto::$request) -> Result<proto::$response> {
                    let given_up = Instant::now() + RETRY_TIME;
                    loop {
                        match self.0.$name(request.clone()).await {
                            Err(status) if is_transient(&status) && Instant::now() < given_up => {}
                            outcome => return Ok(outcome?),
                        }
                        tokio::time::sleep(RETRY_PAUSE).await;
                    }
                }
            )*
        }
    };
}

/// A cluster whose calls are repeated while it is unavailable.
#[derive(Clone)]
pub(crate) struct Retrying(pub(crate) Arc<dyn Cluster>);

with_backup_methods!(declare);

fn is_transient(status: &Status) -> bool {
    // tonic reports a connection that breaks as `Unknown`, and its own timeout as `Cancelled`.
    matches!(
        status.code(),
        Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled | Code::Unknown
    )
}
