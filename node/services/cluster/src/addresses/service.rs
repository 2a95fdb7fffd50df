//! What a member does for the others: the `Addresses` service, and the fence in front of Raft.

use std::sync::Arc;

use tonic::service::Interceptor;
use tonic::{Request, Response, Status};
use yunbase_consensus::{NodeId, StreamPermit};
use yunbase_net::addresses_proto::{
    Address, IdentifyRequest, IdentifyResponse, LocateRequest, LocateResponse, addresses_server,
};
use yunbase_net::peers::generation_of;
use yunbase_net::tls::node_of;

use super::Addresses;
use super::book::Entry;

#[allow(clippy::result_large_err, reason = "the error of tonic's services")]
fn caller<T>(request: &Request<T>) -> Result<NodeId, Status> {
    let node = request.peer_certs().and_then(|chain| node_of(chain.first()?));
    node.ok_or_else(|| Status::unauthenticated("a node certificate is required"))
}

/// Ends the Raft streams of a process once its node has moved to another.
#[derive(Clone)]
pub(crate) struct Fence(pub(crate) Arc<Addresses>);

impl Interceptor for Fence {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        let (node, addresses) = (caller(&request)?, self.0.clone());
        let generation = generation_of(request.metadata());
        if addresses.peers.is_raft_muted() {
            return Err(Status::unavailable("this node's address is not confirmed yet"));
        }
        let is_valid = move || !addresses.peers.is_raft_muted() && generation >= addresses.book.lock().generation(node);
        if !is_valid() {
            return Err(Status::failed_precondition(format!("node {node} has moved to another address")));
        }
        request.extensions_mut().insert(StreamPermit(Arc::new(is_valid)));
        Ok(request)
    }
}

pub(crate) struct AddressService(pub(crate) Arc<Addresses>);

impl addresses_server::Addresses for AddressService {
    async fn identify(&self, _: Request<IdentifyRequest>) -> Result<Response<IdentifyResponse>, Status> {
        Ok(Response::new(IdentifyResponse { process: self.0.process.clone() }))
    }

    async fn locate(&self, request: Request<LocateRequest>) -> Result<Response<LocateResponse>, Status> {
        let (node, map, mut book) = (caller(&request)?, self.0.map.get(), self.0.book());
        book.follow(self.0.node, &map);
        let known = book.get(node).cloned();
        let process = match &known {
            Some(known) => self.0.probe(node, &known.address).await,
            None => None,
        };
        let stays = |member: NodeId| map.nodes.get(&member).is_none_or(|record| record.leaving_since_ms.is_none());
        let members = book.others(node).filter(|(member, _)| stays(*member));
        Ok(Response::new(LocateResponse {
            known: known.map(Address::from),
            process: process.unwrap_or_default(),
            members: members.map(|(member, entry)| (member, entry.address.clone())).collect(),
        }))
    }

    async fn claim(&self, request: Request<Address>) -> Result<Response<Address>, Status> {
        let node = caller(&request)?;
        if node == self.0.node {
            return Err(Status::invalid_argument("a node cannot claim an address from itself"));
        }
        let claimed = Entry::from(request.into_inner());
        let is_move = claimed.generation > self.0.book.lock().generation(node);
        let stored = self.0.change(move |book| book.claim(node, &claimed)).await;
        stored.map_err(|error| Status::unavailable(format!("failed to store the address: {error}")))?;
        let known = self.0.book().get(node).cloned().unwrap_or_default();
        if is_move {
            tracing::info!(node, address = known.address, "a node has moved to another address");
        }
        Ok(Response::new(known.into()))
    }
}
