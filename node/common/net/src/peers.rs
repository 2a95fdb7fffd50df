//! Addresses of the other nodes, connections to them, and the check of their certificates on the peer port.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;
use tonic::Status;
use tonic::metadata::MetadataMap;
use tonic::service::Interceptor;
use tonic::transport::server::{TcpConnectInfo, TlsConnectInfo};
use tonic::transport::{Channel, Endpoint};
use yunbase_base::cluster::map::SharedMap;
use yunbase_consensus_types::NodeId;

use crate::tls::{NodeCertificates, node_of};

/// Makes the endpoint (address, TLS) of a peer. A seam for tests.
pub type EndpointFactory = Arc<dyn Fn(u64) -> Result<Endpoint, String> + Send + Sync>;

/// Lets calls through only from callers with a certificate of the cluster's authority, which TLS has verified by then,
/// and not from nodes that were removed: their certificates stay as good as any.
#[derive(Clone)]
pub struct PeerAuth {
    map: SharedMap,
}

impl PeerAuth {
    /// Creates an authenticator that uses `map` to recognize removed nodes.
    pub fn new(map: SharedMap) -> Self {
        Self { map }
    }

    /// Lets the caller of one method of a service in that is not closed as a whole.
    #[allow(clippy::result_large_err)] // The error that tonic's services have.
    pub fn admit(&self, extensions: &tonic::Extensions) -> Result<(), Status> {
        let certificates = extensions.get::<TlsConnectInfo<TcpConnectInfo>>().and_then(TlsConnectInfo::peer_certs);
        let node = certificates
            .iter()
            .flat_map(|certificates| certificates.iter())
            .next()
            .and_then(|certificate| node_of(certificate))
            .ok_or_else(|| Status::unauthenticated("a node certificate is required"))?;
        self.check(node)
    }

    #[allow(clippy::result_large_err)] // As above.
    fn check(&self, node: NodeId) -> Result<(), Status> {
        match self.map.get().removed.contains(&node) {
            true => Err(Status::permission_denied(format!("node {node} was removed from this cluster"))),
            false => Ok(()),
        }
    }
}

impl Interceptor for PeerAuth {
    fn call(&mut self, request: tonic::Request<()>) -> Result<tonic::Request<()>, Status> {
        self.admit(request.extensions())?;
        Ok(request)
    }
}

/// Precedes the generation of the caller's address in `user-agent`, the one header that an endpoint adds to every request.
const GENERATION_PREFIX: &str = "yunbase-generation/";

/// The generation of the address of the process that has sent a request.
pub fn generation_of(metadata: &MetadataMap) -> u64 {
    let agent = metadata.get("user-agent").and_then(|value| value.to_str().ok()).unwrap_or_default();
    agent.split(' ').find_map(|product| product.strip_prefix(GENERATION_PREFIX)?.parse().ok()).unwrap_or(0)
}

/// How this node reaches its peers: by the address that one has moved to, else that in the cluster map, else the one that
/// a group's membership gives, always as the node that is meant.
#[derive(Clone)]
pub struct PeerAddresses {
    certificates: NodeCertificates,
    cluster_id: String,
    map: SharedMap,
    moved: Arc<Mutex<HashMap<NodeId, String>>>,
    generation: Arc<AtomicU64>,
    is_raft_muted: Arc<AtomicBool>,
}

impl PeerAddresses {
    /// Addresses of the nodes in `map`.
    pub fn new(certificates: NodeCertificates, cluster_id: String, map: SharedMap) -> Self {
        Self {
            certificates,
            cluster_id,
            map,
            moved: Arc::default(),
            generation: Arc::default(),
            is_raft_muted: Arc::default(),
        }
    }

    /// Reaches `node` at `address`, whatever the map says.
    pub fn set_moved(&self, node: NodeId, address: String) {
        self.moved.lock().insert(node, address);
    }

    /// States the generation of this node's own address on later connections.
    pub fn set_generation(&self, generation: u64) {
        self.generation.store(generation, Ordering::Release);
    }

    /// While this is set, Raft must neither dial nor hear other nodes.
    pub fn set_raft_muted(&self, is_muted: bool) {
        self.is_raft_muted.store(is_muted, Ordering::Release);
    }

    /// See [`Self::set_raft_muted`].
    pub fn is_raft_muted(&self) -> bool {
        self.is_raft_muted.load(Ordering::Acquire)
    }

    /// The endpoint of a node.
    pub fn endpoint(&self, node: NodeId, fallback: Option<&str>) -> Result<Endpoint, String> {
        let (map, moved) = (self.map.get(), self.moved.lock().get(&node).cloned());
        let address = moved
            .as_deref()
            .or_else(|| map.nodes.get(&node).map(|record| record.peer_address.as_str()))
            .or(fallback)
            .ok_or_else(|| format!("the address of node {node} is not known yet"))?;
        self.endpoint_at(node, address)
    }

    /// The endpoint of a node at a given address.
    pub fn endpoint_at(&self, node: NodeId, address: &str) -> Result<Endpoint, String> {
        let agent = format!("{GENERATION_PREFIX}{}", self.generation.load(Ordering::Acquire));
        Endpoint::from_shared(format!("https://{address}"))
            .and_then(|endpoint| endpoint.user_agent(agent))
            .and_then(|endpoint| endpoint.tls_config(self.certificates.client(&self.cluster_id, node)))
            .map_err(|error| format!("{address}: {error}"))
    }
}

/// One lazily connected channel for each peer.
pub struct PeerChannels {
    endpoints: EndpointFactory,
    connect: Box<dyn Fn(Endpoint) -> Channel + Send + Sync>,
    channels: Mutex<HashMap<NodeId, Channel>>,
}

impl PeerChannels {
    /// Channels to `endpoints`. `connect` applies the caller's timeouts and must not block.
    pub fn new(endpoints: EndpointFactory, connect: impl Fn(Endpoint) -> Channel + Send + Sync + 'static) -> Self {
        Self { endpoints, connect: Box::new(connect), channels: Mutex::default() }
    }

    /// The channel to `node`. Fails if the node's address is unknown.
    pub fn get(&self, node: NodeId) -> Result<Channel, String> {
        let mut channels = self.channels.lock();
        if let Some(channel) = channels.get(&node) {
            return Ok(channel.clone());
        }
        let channel = (self.connect)((self.endpoints)(node)?);
        channels.insert(node, channel.clone());
        Ok(channel)
    }

    /// Drops the channel to `node` after a failure, so that the next call looks its address up again.
    pub fn forget(&self, node: NodeId) {
        self.channels.lock().remove(&node);
    }
}

#[cfg(test)]
mod tests {
    use yunbase_base::cluster::map::ClusterMap;

    use super::*;

    #[test]
    fn a_removed_node_is_not_let_in_and_a_stranger_is_neither() {
        let map = SharedMap::default();
        let door = PeerAuth::new(map.clone());
        assert!(door.check(3).is_ok());
        map.set(ClusterMap { removed: [3].into(), ..ClusterMap::default() });
        let refused = door.check(3).expect_err("removed");
        assert_eq!(refused.code(), tonic::Code::PermissionDenied);
        assert!(door.check(4).is_ok());
        let stranger = door.admit(&tonic::Extensions::new());
        let refused = stranger.expect_err("no certificate");
        assert_eq!(refused.code(), tonic::Code::Unauthenticated);
    }

    #[tokio::test]
    async fn an_address_is_looked_up_again_only_after_a_failure() {
        let lookups = Arc::new(Mutex::new(Vec::new()));
        let seen = lookups.clone();
        let endpoints = Arc::new(move |node| {
            seen.lock().push(node);
            match node {
                9 => Err("unknown".to_owned()),
                _ => Ok(Endpoint::from_static("http://127.0.0.1:1")),
            }
        });
        let channels = PeerChannels::new(endpoints, |endpoint| endpoint.connect_lazy());
        for node in [1, 2, 1] {
            channels.get(node).unwrap();
        }
        channels.forget(1);
        for node in [1, 2] {
            channels.get(node).unwrap();
        }
        assert_eq!(channels.get(9).unwrap_err(), "unknown");
        assert_eq!(*lookups.lock(), [1, 2, 1, 9]);
    }
}
