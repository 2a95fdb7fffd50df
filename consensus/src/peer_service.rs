//! The gRPC transport's receiving half: reads a stream of requests and writes their answers.
//!
//! Requests are handed over in the order of arrival and answered in the order of completion. How
//! many may be under way on one stream is bounded; beyond that the stream is simply not read, and
//! HTTP/2 holds the sender back.

use std::pin::Pin;
use std::sync::Arc;

use futures::stream::FuturesUnordered;
use futures::{Stream, StreamExt};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use crate::grpc_network::MESSAGE_MAX_BYTES;
use crate::incarnations::{Incarnations, REPLACED};
use crate::peer_network::{ClusterId, Parties, PeerHandler, PeerRequest};
use crate::wire::proto::peer_server::{Peer, PeerServer};
use crate::wire::{PROTOCOL, PROTOCOL_MISMATCH_REMEDY, Reason, RequestBody, ResponseBody, proto, refused};

/// Requests under way on one stream.
const STREAM_MAX_REQUESTS: usize = 256;

/// Answers that wait to be written to one stream.
const ANSWER_QUEUE: usize = 256;

/// The tonic service that a node mounts on its peer port.
pub type PeerService = PeerServer<PeerEndpoint>;

/// An extension of the request that opens a stream. The stream ends at the first message for which it returns `false`.
#[derive(Clone)]
pub struct StreamPermit(pub Arc<dyn Fn() -> bool + Send + Sync>);

/// Serves a host's groups to its peers.
pub struct PeerEndpoint {
    handler: Arc<dyn PeerHandler>,
    incarnations: Arc<Incarnations>,
    /// Streams are served here, apart from whatever runtime the node's server runs on.
    runtime: Handle,
}

pub(crate) fn peer_service(
    handler: Arc<dyn PeerHandler>,
    incarnations: Arc<Incarnations>,
    runtime: Handle,
) -> PeerService {
    PeerServer::new(PeerEndpoint { handler, incarnations, runtime })
        .max_decoding_message_size(MESSAGE_MAX_BYTES)
        .max_encoding_message_size(MESSAGE_MAX_BYTES)
}

type Answers = Pin<Box<dyn Stream<Item = Result<proto::Response, Status>> + Send>>;

impl Peer for PeerEndpoint {
    type ExchangeStream = Answers;

    async fn exchange(
        &self,
        request: tonic::Request<Streaming<proto::Request>>,
    ) -> Result<tonic::Response<Answers>, Status> {
        let (sender, receiver) = mpsc::channel(ANSWER_QUEUE);
        let permit = request.extensions().get::<StreamPermit>().cloned();
        let (handler, incarnations) = (self.handler.clone(), self.incarnations.clone());
        self.runtime.spawn(serve_stream(handler, incarnations, permit, request.into_inner(), sender));
        Ok(tonic::Response::new(Box::pin(ReceiverStream::new(receiver))))
    }
}

async fn serve_stream(
    handler: Arc<dyn PeerHandler>,
    incarnations: Arc<Incarnations>,
    permit: Option<StreamPermit>,
    mut requests: Streaming<proto::Request>,
    answers: mpsc::Sender<Result<proto::Response, Status>>,
) {
    let admitted = match requests.message().await {
        Ok(Some(first)) => admit(handler.as_ref(), &incarnations, first),
        Ok(None) | Err(_) => return,
    };
    let (sender, welcome) = match admitted {
        Ok(sender) => (Some(sender), ResponseBody::Welcome(proto::Welcome { incarnation: incarnations.own })),
        Err(refusal) => (None, refusal),
    };
    let welcome = proto::Response { id: 0, body: Some(welcome) };
    if answers.send(Ok(welcome)).await.is_err() {
        return;
    }
    let Some((from, incarnation)) = sender else { return };

    let mut under_way = FuturesUnordered::new();
    loop {
        tokio::select! {
            // Answers first: they free memory, and `under_way` polls its newest member here, which
            // is what keeps requests in order.
            biased;
            Some(response) = under_way.next() => {
                if answers.send(Ok(response)).await.is_err() {
                    return;
                }
            }
            request = requests.message(), if under_way.len() < STREAM_MAX_REQUESTS => match request {
                Ok(Some(_)) if permit.as_ref().is_some_and(|permit| !(permit.0)()) => return,
                Ok(Some(_)) if !incarnations.may_continue(from, incarnation) => return,
                Ok(Some(request)) => {
                    let id = request.id;
                    let handled = handler.handle(from, PeerRequest(request));
                    under_way.push(async move {
                        let mut response = handled.await.0;
                        response.id = id;
                        response
                    });
                }
                Ok(None) | Err(_) => return,
            },
        }
    }
}

/// Checks the first message; returns the node that speaks, and its incarnation.
fn admit(
    handler: &dyn PeerHandler,
    incarnations: &Incarnations,
    first: proto::Request,
) -> Result<(u64, u64), ResponseBody> {
    let Some(RequestBody::Hello(hello)) = first.body else {
        return Err(refused(Reason::Invalid, "the first message on a peer connection must be hello"));
    };
    if hello.protocol != PROTOCOL {
        let detail =
            format!("this node uses peer protocol {PROTOCOL}, not {}: {PROTOCOL_MISMATCH_REMEDY}", hello.protocol);
        return Err(refused(Reason::WrongProtocol, detail));
    }
    let Ok(cluster) = <[u8; 16]>::try_from(hello.cluster_id.as_ref()) else {
        return Err(refused(Reason::WrongCluster, "the cluster id must be 16 bytes long"));
    };
    let parties = Parties { cluster: ClusterId(cluster), from: hello.from, to: hello.to };
    handler.admit(parties).map_err(|detail| refused(Reason::WrongCluster, detail))?;
    if incarnations.refused_by().is_some() {
        return Err(refused(Reason::Stopped, REPLACED));
    }
    if !incarnations.accept(hello.from, hello.incarnation) {
        return Err(refused(Reason::Replaced, format!("a later process has been accepted as node {}", hello.from)));
    }
    handler.connected(parties.from);
    Ok((hello.from, hello.incarnation))
}

#[cfg(test)]
mod tests;
