//! The cluster as backups see it, and the retries that carry a backup through a change of leader.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bson::RawDocumentBuf;
use futures::stream::{self, BoxStream, StreamExt as _};
use tonic::{Code, Status};
use yunbase_base::cluster::lifecycle::REQUIRED_LEVEL;
use yunbase_docdb_core::Position;
use yunbase_protocol::proto::{self, BackupDocument, BeginBackupRequest, ChangePosition, ReadDocumentsRequest};
use yunbase_server_proto::{DescribeHistoryRequest, DescribeHistoryResponse};

use crate::error::{Error, Result};

/// The name under which the operators and the keys for all environments are backed up.
pub const CLUSTER: &str = "_cluster";
/// The largest message of the service `BackupData`: a page, and one more document of the largest size.
pub const MESSAGE_BYTES_MAX: usize = 64 << 20;

const RETRY_PAUSE: Duration = Duration::from_millis(250);
const RETRY_TIME: Duration = Duration::from_secs(60);

/// Passes the services of backups to a macro, as `Service, Client, module { name("Method"): Request => Response; }`. The
/// caller must have the modules `proto` and `yunbase_server_proto` in scope.
#[macro_export]
macro_rules! with_backup_methods {
    ($callback:ident) => {
        $callback! {
            BackupData, BackupDataClient, proto {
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
            RestoreData, RestoreDataClient, yunbase_server_proto {
                describe_history("DescribeHistory"): DescribeHistoryRequest => DescribeHistoryResponse;
                find_object("FindObject"): FindObjectRequest => FindObjectResponse;
                reconcile_restore("ReconcileRestore"): ReconcileRestoreRequest => ReconcileRestoreResponse;
                cancel_restore("CancelRestore"): CancelRestoreRequest => CancelRestoreResponse;
                record_drill("RecordDrill"): RecordDrillRequest => RecordDrillResponse;
            }
        }
    };
}

macro_rules! declare {
    ($($service:ident, $client:ident, $module:ident { $($name:ident($method:literal): $request:ident => $response:ident;)* })*) => {
        /// The services `BackupData` and `RestoreData`, in this process or over the network. Every call may be repeated.
        #[async_trait::async_trait]
        pub trait Cluster: Send + Sync {
            $($(
                #[doc = concat!("`", stringify!($service), ".", $method, "`.")]
                async fn $name(&self, request: $module::$request) -> Result<$module::$response, Status>;
            )*)*
        }

        impl Retrying {
            $($(
                pub(crate) async fn $name(&self, request: $module::$request) -> Result<$module::$response> {
                    let given_up = Instant::now() + RETRY_TIME;
                    loop {
                        match self.0.$name(request.clone()).await {
                            Err(status) if is_transient(&status) && Instant::now() < given_up => {}
                            outcome => return Ok(outcome?),
                        }
                        tokio::time::sleep(RETRY_PAUSE).await;
                    }
                }
            )*)*
        }
    };
}

/// A cluster whose calls are repeated while it is unavailable.
#[derive(Clone)]
pub(crate) struct Retrying(pub(crate) Arc<dyn Cluster>);

with_backup_methods!(declare);

impl Retrying {
    /// Describes the history of `env`. Fails for a cluster that an earlier release serves below the required level, because
    /// its nodes could not read what a backup writes, and would ignore parts of a restore.
    pub(crate) async fn history(&self, env: &str, positions: &[Position]) -> Result<DescribeHistoryResponse> {
        let request = DescribeHistoryRequest {
            env: env.to_owned(),
            positions: positions.iter().copied().map(wire).collect(),
            ..DescribeHistoryRequest::default()
        };
        let live = self.describe_history(request).await?;
        if live.level < REQUIRED_LEVEL {
            return Err(Error::Unsafe(format!(
                "the cluster is at feature level {}, and this release needs level {REQUIRED_LEVEL}; finalize or upgrade the cluster, or use the command line of its release",
                live.level
            )));
        }
        Ok(live)
    }

    /// The description of each collection of `env`, by name.
    pub(crate) async fn collections(&self, env: &str) -> Result<BTreeMap<String, RawDocumentBuf>> {
        let env = env.to_owned();
        let described = self.begin_backup(BeginBackupRequest { env }).await?.collections;
        let named = described.into_iter().filter_map(|one| {
            let one = RawDocumentBuf::from_bytes(one.into()).ok()?;
            Some((one.get_str("name").ok()?.to_owned(), one))
        });
        Ok(named.collect())
    }

    /// All documents of a collection, page by page.
    pub(crate) fn documents(&self, env: &str, collection: &str) -> BoxStream<'static, Result<Vec<BackupDocument>>> {
        let first =
            ReadDocumentsRequest { env: env.to_owned(), collection: collection.to_owned(), after: bytes::Bytes::new() };
        let pages = stream::try_unfold((self.clone(), Some(first)), |(cluster, request)| async move {
            let Some(request) = request else {
                return Ok(None);
            };
            let read = cluster.read_documents(request.clone()).await?;
            let after = Some(read.next).filter(|after| !after.is_empty());
            let next = after.map(|after| ReadDocumentsRequest { after, ..request });
            Ok(Some((read.documents, (cluster, next))))
        });
        pages.boxed()
    }
}

/// The id of the cluster that an origin names.
pub(crate) fn cluster_of(origin: &str) -> &str {
    origin.split('/').next().unwrap_or_default()
}

pub(crate) fn wire(Position { log_index, op }: Position) -> ChangePosition {
    ChangePosition { log_index, op }
}

pub(crate) fn position(wire: Option<ChangePosition>) -> Position {
    let ChangePosition { log_index, op } = wire.unwrap_or_default();
    Position { log_index, op }
}

fn is_transient(status: &Status) -> bool {
    // tonic reports a connection that breaks as `Unknown`, and its own timeout as `Cancelled`.
    matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled | Code::Unknown)
}
