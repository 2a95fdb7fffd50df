//! Addresses of the other nodes, and the check of their certificates on the peer port.

use std::sync::Arc;

use tonic::Status;
use tonic::service::Interceptor;
use tonic::transport::Endpoint;
use tonic::transport::server::{TcpConnectInfo, TlsConnectInfo};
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
    /// A door that knows who was removed by `map`.
    pub fn new(map: SharedMap) -> Self {
        Self { map }
    }

    /// Lets the caller of one method of a service in that is not closed as a whole.
    #[allow(clippy::result_large_err)] // The error that tonic's services have.
    pub fn admit(&self, extensions: &tonic::Extensions) -> Result<(), Status> {
        let certificates = extensions
            .get::<TlsConnectInfo<TcpConnectInfo>>()
            .and_then(TlsConnectInfo::peer_certs);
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
            true => Err(Status::permission_denied(format!(
                "node {node} was removed from this cluster"
            ))),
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

/// How this node reaches its peers: by the address in the cluster map, else the one that a group's membership gives,
/// always as the node that is meant.
#[derive(Clone)]
pub struct PeerAddresses {
    certificates: NodeCertificates,
    cluster_id: String,
    map: SharedMap,
}

impl PeerAddresses {
    /// Addresses of the nodes in `map`.
    pub fn new(certificates: NodeCertificates, cluster_id: String, map: SharedMap) -> Self {
        Self {
            certificates,
            cluster_id,
            map,
        }
    }

    /// The endpoint of a node.
    pub fn endpoint(&self, node: NodeId, fallback: Option<&str>) -> Result<Endpoint, String> {
        let map = self.map.get();
        let address = map
            .nodes
            .get(&node)
            .map(|record| record.peer_address.as_str())
            .or(fallback)
            .ok_or_else(|| format!("the address of node {node} is not known yet"))?;
        Endpoint::from_shared(format!("https://{address}"))
            .and_then(|endpoint| {
                endpoint.tls_config(self.certificates.client(&self.cluster_id, node))
            })
            .map_err(|error| format!("{address}: {error}"))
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
        map.set(ClusterMap {
            removed: [3].into(),
            ..ClusterMap::default()
        });
        let refused = door.check(3).expect_err("removed");
        assert_eq!(refused.code(), tonic::Code::PermissionDenied);
        assert!(door.check(4).is_ok());
        let stranger = door.admit(&tonic::Extensions::new());
        let refused = stranger.expect_err("no certificate");
        assert_eq!(refused.code(), tonic::Code::Unauthenticated);
    }
}
