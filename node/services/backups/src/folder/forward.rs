//! Both sides of the peer service `BackupFolder`, which runs a request on a node that has the folder of the schedule.

use std::error::Error as _;
use std::sync::Arc;
use std::time::Duration;

use prost::Message as _;
use tonic::service::Routes;
use tonic::transport::Channel;
use tonic::{Request, Response, Status};
use yunbase_auth::audit::{Audit, OK};
use yunbase_base::audit::record::Origin;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_net::lanes;
use yunbase_net::peers::{EndpointFactory, PeerAuth};
use yunbase_repository::{MESSAGE_BYTES_MAX, Repository, list};
use yunbase_server_proto::{RunRestoreRequest, RunRestoreResponse, StoredBackups};

use self::proto::backup_folder_client::BackupFolderClient;
use self::proto::backup_folder_server::{BackupFolder, BackupFolderServer};
use self::proto::{Encoded, ForwardedRestore};
use crate::LocalCluster;
use crate::health::Findings;
use crate::schedule::Schedule;

#[allow(unreachable_pub, unused_qualifications, clippy::all, clippy::pedantic, reason = "generated code")]
mod proto {
    tonic::include_proto!("yunbase.peer.v1");
}

/// For connecting and for each ping. A large repository may take long to read, but its node still answers pings.
const SILENCE_MAX: Duration = Duration::from_secs(5);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(600);

/// Calls the nodes that have the backup folder.
pub struct FolderPeers {
    /// This node.
    pub node: u64,
    /// The addresses of the others.
    pub endpoints: EndpointFactory,
}

impl FolderPeers {
    pub(crate) async fn list(&self, node: u64) -> Result<StoredBackups, Status> {
        let send = |mut client: Client| async move { client.list(Encoded::default()).await };
        StoredBackups::decode(&*self.call(node, send).await?).map_err(malformed)
    }

    pub(crate) async fn diagnose(&self, node: u64) -> Result<Findings, Status> {
        let send = |mut client: Client| async move { client.diagnose(Encoded::default()).await };
        serde_json::from_slice(&self.call(node, send).await?).map_err(malformed)
    }

    pub(crate) async fn restore(
        &self,
        node: u64,
        origin: &Origin,
        request: &RunRestoreRequest,
    ) -> Result<RunRestoreResponse, Status> {
        let Origin { by, from, request_id } = origin.clone();
        let request = ForwardedRestore { request: request.encode_to_vec(), by, from, request_id };
        let send = |mut client: Client| async move { client.restore(request).await };
        RunRestoreResponse::decode(&*self.call(node, send).await?).map_err(malformed)
    }

    /// Such calls are rare, so each has its own connection.
    async fn call<F>(&self, node: u64, send: impl FnOnce(Client) -> F) -> Result<Vec<u8>, Status>
    where
        F: Future<Output = Result<Response<Encoded>, Status>>,
    {
        let unreachable = || {
            Status::unavailable(format!(
                "the backup folder is on node {node}, which does not respond; start it, or schedule backups to another repository"
            ))
        };
        let endpoint = (self.endpoints)(node)
            .map_err(|_| unreachable())?
            .connect_timeout(SILENCE_MAX)
            .http2_keep_alive_interval(SILENCE_MAX)
            .keep_alive_timeout(SILENCE_MAX);
        let client = Client::new(lanes::bulk_channel(&endpoint)).max_decoding_message_size(MESSAGE_BYTES_MAX);
        match tokio::time::timeout(REQUEST_TIMEOUT, send(client)).await {
            Ok(Ok(response)) => Ok(response.into_inner().content),
            // Only an error of the transport has a source.
            Ok(Err(status)) if status.source().is_none() => Err(status),
            _ => Err(unreachable()),
        }
    }
}

type Client = BackupFolderClient<Channel>;

fn malformed(error: impl std::fmt::Display) -> Status {
    Status::internal(format!("a message between nodes about the backup folder is malformed: {error}"))
}

/// Adds the service to the routes of the peer port. It admits only members.
pub fn serve_peers(routes: Routes, cluster: Arc<LocalCluster>, audit: Arc<Audit>) -> Routes {
    let members = PeerAuth::new(cluster.map.clone());
    routes.add_service(BackupFolderServer::with_interceptor(Service { cluster, audit }, members))
}

struct Service {
    cluster: Arc<LocalCluster>,
    audit: Arc<Audit>,
}

impl Service {
    /// It never forwards again, so outdated reports cannot cause a loop.
    async fn open(&self) -> Result<(Repository, Schedule), Status> {
        let schedule = self.cluster.required_schedule().await?;
        Ok((schedule.open(&self.cluster.map).await?, schedule))
    }
}

impl BackupFolder for Service {
    async fn list(&self, _: Request<Encoded>) -> Result<Response<Encoded>, Status> {
        let (repository, _) = self.open().await?;
        let stored = list(&repository, &repository.environments().await?).await?;
        let content = stored.encode_to_vec();
        Ok(Response::new(Encoded { content }))
    }

    async fn diagnose(&self, _: Request<Encoded>) -> Result<Response<Encoded>, Status> {
        let (repository, schedule) = self.open().await?;
        let findings = self.cluster.diagnose_contents(&repository, &schedule).await?;
        let content = serde_json::to_vec(&findings).map_err(malformed)?;
        Ok(Response::new(Encoded { content }))
    }

    async fn restore(&self, request: Request<ForwardedRestore>) -> Result<Response<Encoded>, Status> {
        let ForwardedRestore { request, by, from, request_id } = request.into_inner();
        let request = RunRestoreRequest::decode(&*request).map_err(malformed)?;
        let origin = Origin { by, from, request_id };
        let (repository, _) = self.open().await?;
        let audit = |act| self.audit.record(CLUSTER_ENV, &origin, act, OK);
        let started = self.cluster.start_restore(&repository, &request, audit);
        let content = started.await?.encode_to_vec();
        Ok(Response::new(Encoded { content }))
    }
}
