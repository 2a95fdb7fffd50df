//! The servers on the peer port. Both are behind mutual TLS, and all services but joining require a member's certificate.

use crate::balancer::LoadService;
use crate::divergence::CheckService;
use std::time::Duration;
use yunbase_net::peer_proto::loads_server::LoadsServer;
use yunbase_net::peer_proto::pulse_server::PulseServer;
use yunbase_net::peer_proto::replica_checks_server::ReplicaChecksServer;

use futures::TryStreamExt as _;
use futures::future::BoxFuture;
use tokio::sync::watch;
use tonic::service::Routes;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Server;
use tonic::{Request, Status};
use yunbase_base::cluster::map::SharedMap;
use yunbase_consensus::PeerService;
use yunbase_files::blobs::server::ChunkService;
use yunbase_functions::PeerFunctions;
use yunbase_insight::PeerInsight;
use yunbase_net::addresses_proto::addresses_server::AddressesServer;
use yunbase_net::connections::traffic::PeerSocket;
use yunbase_net::joining_proto::joining_server::JoiningServer;
use yunbase_net::lanes::Incoming;
use yunbase_net::peer_proto::{chunks_server, forward_server, functions_server, membership_server};
use yunbase_net::peers::PeerAuth;
use yunbase_net::tls::NodeCertificates;
use yunbase_router::forward::ForwardServer;

use crate::addresses::{AddressService, Fence};
use crate::join::JoiningService;
use crate::upgrade::Hold;

/// Largest message between peers.
const MESSAGE_BYTES_MAX: usize = 64 << 20;

/// Builds the server of each lane of the peer port.
pub struct PeerPort {
    server: Server,
    auth: PeerAuth,
    hold: Hold,
    stopping: watch::Receiver<bool>,
}

impl PeerPort {
    /// Servers that present `certificates`, refuse the nodes that `map` lists as removed, and run until `stopping` is set.
    pub fn new(
        certificates: &NodeCertificates,
        map: SharedMap,
        hold: Hold,
        stopping: watch::Receiver<bool>,
    ) -> Result<Self, tonic::transport::Error> {
        let server = Server::builder()
            .tls_config(certificates.server())?
            .http2_keepalive_interval(Some(Duration::from_secs(5)))
            .http2_keepalive_timeout(Some(Duration::from_secs(5)))
            .initial_stream_window_size(8 << 20)
            .initial_connection_window_size(16 << 20);
        Ok(Self { server, auth: PeerAuth::new(map), hold, stopping })
    }

    /// Serves Raft, forwarded requests and membership.
    pub fn serve_prompt(
        &self,
        lane: Incoming,
        raft: PeerService,
        forward: ForwardServer,
        joining: JoiningService,
    ) -> BoxFuture<'static, ()> {
        let forward = forward_server::ForwardServer::new(forward)
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX);
        let membership = joining.membership.clone();
        let checks = CheckService(membership.peers.router().clone());
        let loads = LoadService(membership.peers.router().clone());
        let raft = InterceptedService::new(raft, Fence(joining.addresses.clone()));
        let routes = Routes::new(self.for_members(raft))
            .add_service(self.for_members(AddressesServer::new(AddressService(joining.addresses.clone()))))
            .add_service(self.for_members(LoadsServer::new(loads)))
            .add_service(self.for_members(PulseServer::from_arc(membership.peers.pulses.clone())))
            .add_service(self.for_members(forward))
            .add_service(self.for_members(ReplicaChecksServer::new(checks)))
            .add_service(membership_server::MembershipServer::from_arc(membership))
            .add_service(JoiningServer::new(joining));
        self.serve("raft", lane, routes)
    }

    /// Serves chunks, function calls and metrics, which must not delay Raft. `others` must admit only members.
    pub fn serve_bulk(
        &self,
        lane: Incoming,
        chunks: ChunkService,
        functions: PeerFunctions,
        insight: PeerInsight,
        others: Routes,
    ) -> BoxFuture<'static, ()> {
        let chunk_activity = chunks.activity_server();
        let chunks = chunks_server::ChunksServer::new(chunks)
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX);
        let functions = functions_server::FunctionsServer::new(functions)
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX);
        // A member of an earlier release may still serve apps, and forward their calls.
        let hold = self.hold.clone();
        let functions = InterceptedService::new(functions, move |request: Request<()>| match hold.is_active() {
            true => Err(Status::unavailable(hold.reason())),
            false => Ok(request),
        });
        let routes = others
            .add_service(self.for_members(chunks))
            .add_service(self.for_members(chunk_activity))
            .add_service(self.for_members(functions))
            .add_service(self.for_members(insight.into_server()));
        self.serve("bulk", lane, routes)
    }

    fn for_members<S>(&self, service: S) -> InterceptedService<S, PeerAuth> {
        InterceptedService::new(service, self.auth.clone())
    }

    fn serve(&self, name: &'static str, lane: Incoming, routes: Routes) -> BoxFuture<'static, ()> {
        let mut stopping = self.stopping.clone();
        let stopped = async move {
            let _ = stopping.wait_for(|stopping| *stopping).await;
        };
        let server = self.server.clone().add_routes(routes);
        let lane = lane.map_ok(PeerSocket);
        Box::pin(async move {
            if let Err(error) = server.serve_with_incoming_shutdown(lane, stopped).await {
                tracing::error!(lane = name, %error, "the peer server failed");
            }
        })
    }
}
