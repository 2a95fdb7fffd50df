//! The `Joining` service of the peer port: what a member does for a new node before that joins.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use futures::future::try_join_all;
use tokio::net::TcpListener;
use tokio::sync::{Mutex, mpsc};
use tonic::{Code, Request, Response, Status};
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::cluster::records::NODES;
use yunbase_base::system_store::Changes;
use yunbase_consensus::NodeId;
use yunbase_net::joining_proto::joining_client::JoiningClient;
use yunbase_net::joining_proto::joining_server::Joining;
use yunbase_net::joining_proto::{
    DialBackRequest, DialBackResponse, FetchRequest, FetchResponse, InviteRequest, InviteResponse,
};
use yunbase_net::tls::node_of;

use super::{MembershipService, check_level, check_protocol, links, unavailable};
use crate::addresses::{Addresses, Advertised};

const NODES_WANTED: usize = 3;

/// The service.
pub struct JoiningService {
    node: NodeId,
    pub(crate) membership: Arc<MembershipService>,
    pub(crate) addresses: Arc<Addresses>,
    listeners: mpsc::Sender<TcpListener>,
    /// The addresses that were added since the start. Each is a bound socket.
    added: Mutex<Vec<SocketAddr>>,
}

impl JoiningService {
    /// The service of `node`, whose peer port also serves the sockets that are sent to `listeners`.
    pub fn new(
        node: NodeId,
        membership: MembershipService,
        addresses: Arc<Addresses>,
        listeners: mpsc::Sender<TcpListener>,
    ) -> Self {
        Self { node, membership: Arc::new(membership), addresses, listeners, added: Mutex::default() }
    }

    /// Moves the only node to other addresses without a restart. It keeps listening on the old ones.
    async fn advertise(&self, peer_address: &str, http_address: &str) -> Result<(), Status> {
        let cannot_listen =
            |reason: String| Status::invalid_argument(format!("cannot listen on {peer_address}: {reason}"));
        let address = peer_address.parse::<SocketAddr>();
        let address = address.map_err(|error| cannot_listen(error.to_string()))?;
        let mut added = self.added.lock().await;
        if !added.contains(&address) {
            let listener = TcpListener::bind(address).await;
            let listener = listener.map_err(|error| cannot_listen(error.to_string()))?;
            let sent = self.listeners.send(listener).await;
            sent.map_err(|_| Status::unavailable("the node is stopping"))?;
            added.push(address);
            tracing::info!(%address, "listening for peers");
        }
        let advertised = Advertised { peer: peer_address.to_owned(), http: http_address.to_owned(), is_bound: true };
        let stored = self.addresses.advertise(advertised).await;
        stored.map_err(|error| Status::unavailable(format!("failed to store the address: {error}")))?;
        let set = bson::doc! { "$set": { "peer_address": peer_address, "http_address": http_address } };
        let store = &self.membership.store;
        let updated = store.update::<bson::Document>(NODES, self.node.cast_signed(), set);
        updated.await.map(drop).map_err(unavailable)
    }

    async fn audit(&self, count: usize) -> Result<(), Status> {
        let origin = Origin {
            by: format!("node:{}", self.node),
            request_id: yunbase_base::ids::request_id(),
            ..Origin::default()
        };
        let act = Act::new("cluster.join_token", "").with(format!("setup --grow: {count}, with the master key"));
        let mut changes = Changes::default();
        changes.tell(self.membership.audit.entry(&origin, &act).map_err(unavailable)?);
        self.membership.store.commit(changes).await.map(drop).map_err(unavailable)
    }

    async fn dial_here(&self, request: &DialBackRequest) -> Result<(), Status> {
        let (node, address) = (self.node, &request.peer_address);
        links::dial(address, &request.greeting).await.map_err(|error| {
            Status::failed_precondition(format!(
                "node {node} cannot connect to the new node at {address}: {error}; open that TCP port to the other servers, or correct peer_address or peer_advertise"
            ))
        })
    }

    /// Whether `node` has reached the new node. One that does not respond must not block its own replacement.
    async fn dial_from(&self, node: NodeId, request: &DialBackRequest) -> Result<bool, Status> {
        if node == self.node {
            return self.dial_here(request).await.map(|()| true);
        }
        let Ok(channel) = self.membership.peers.connect(node).await else {
            return Ok(false);
        };
        let mut client = JoiningClient::new(channel);
        match tokio::time::timeout(2 * links::CONNECT_TIMEOUT, client.dial_back(request.clone())).await {
            Ok(Ok(_)) => Ok(true),
            Ok(Err(status)) if status.code() == Code::FailedPrecondition => {
                Err(Status::failed_precondition(status.message()))
            }
            _ => Ok(false),
        }
    }
}

impl Joining for JoiningService {
    async fn invite(&self, request: Request<InviteRequest>) -> Result<Response<InviteResponse>, Status> {
        let caller = request.peer_certs().and_then(|chain| node_of(chain.first()?));
        if caller != Some(self.node) {
            return Err(Status::unauthenticated("this node's own certificate is required"));
        }
        let (mut request, member) = (request.into_inner(), &self.membership);
        let is_alone = member.map.get().nodes.len() == 1;
        if !request.peer_address.is_empty() {
            if !is_alone {
                return Err(Status::failed_precondition(
                    "other nodes use this node's address; give that address, or change peer_address and restart the node",
                ));
            }
            self.advertise(&request.peer_address, &request.http_address).await?;
        }
        let reports = member.peers.inspect_all().await;
        let silent = reports.iter().filter(|(_, report)| report.is_none());
        let silent: Vec<NodeId> = silent.map(|(node, _)| *node).collect();
        let missing = NODES_WANTED.saturating_sub(reports.len() - silent.len());
        request.invitations.truncate(missing.max(1));
        let accepted = request.invitations.len();
        self.audit(accepted).await?;
        member.invitations.replace(request.invitations, Instant::now());
        Ok(Response::new(InviteResponse { accepted: accepted as u32, silent }))
    }

    async fn fetch(&self, request: Request<FetchRequest>) -> Result<Response<FetchResponse>, Status> {
        let invitations = &self.membership.invitations;
        invitations.fetch(request.get_ref(), Instant::now()).map(Response::new)
    }

    async fn dial_back(&self, request: Request<DialBackRequest>) -> Result<Response<DialBackResponse>, Status> {
        let ((metadata, extensions, mut request), member) = (request.into_parts(), &self.membership);
        if member.peer_auth.admit(&extensions).is_ok() {
            self.dial_here(&request).await?;
            return Ok(Response::new(DialBackResponse::default()));
        }
        // The other members must not learn it.
        let secret = std::mem::take(&mut request.secret);
        if !member.invitations.contains(&secret, Instant::now()) {
            member.check_token(&secret).await?;
        }
        check_protocol(&metadata)?;
        check_level(&metadata, member.map.lifecycle().level())?;
        let (map, request) = (member.map.get(), &request);
        let mut dials = Vec::new();
        for (&node, record) in &map.nodes {
            if record.leaving_since_ms.is_none() {
                dials.push(async move {
                    let has_connected = self.dial_from(node, request).await?;
                    Ok::<_, Status>(has_connected.then(|| record.peer_address.clone()))
                });
            }
        }
        let members = try_join_all(dials).await?.into_iter().flatten().collect();
        Ok(Response::new(DialBackResponse { members }))
    }
}
