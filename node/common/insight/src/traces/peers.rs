//! Both sides of the peer service `Spans`. A node of a release without it counts as silent.

use std::sync::Arc;

use prost::Message as _;
use tonic::service::Routes;
use tonic::{Request, Response, Status};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::map::SharedMap;
use yunbase_net::peers::PeerAuth;
use yunbase_server_proto::{Span, Trace};

use self::proto::spans_client::SpansClient;
use self::proto::spans_server::{Spans, SpansServer};
use self::proto::{ForgetRequest, ForgetResponse, SpansResponse};
pub use self::proto::{Note, Notes, SpansRequest};
use crate::limits::MESSAGE_BYTES_MAX;
use crate::{InsightPeers, Recorder};

#[allow(unreachable_pub, unused_qualifications, missing_docs, clippy::all, clippy::pedantic, reason = "generated code")]
mod proto {
    tonic::include_proto!("yunbase.peer.v1");
}

/// Spans, each with the number of requests that it stands for.
type Counted = Vec<(Span, u32)>;

/// The spans of the other nodes that respond, with the id of each node.
pub async fn of_peers(peers: &InsightPeers, query: &SpansRequest) -> Vec<(u64, Trace)> {
    let answers = ask(peers, query).await.into_iter();
    answers.map(|(node, trace, _)| (node, trace)).collect()
}

/// [`super::Traces::refusals`] and the notes of the other nodes that respond.
pub async fn refusals_of_peers(peers: &InsightPeers, env: &str) -> Vec<(u64, Counted, Notes)> {
    let query = SpansRequest { env: env.to_owned(), refusals: true, ..SpansRequest::default() };
    let answers = ask(peers, &query).await.into_iter();
    let counted = answers.map(|(node, trace, response)| {
        let (counts, notes) = (response.counts, response.notes.unwrap_or_default());
        (node, trace.spans.into_iter().zip(counts).collect(), notes)
    });
    counted.collect()
}

async fn ask(peers: &InsightPeers, query: &SpansRequest) -> Vec<(u64, Trace, SpansResponse)> {
    let answers = peers.ask_by(|channel| {
        let (mut client, query) =
            (SpansClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX), query.clone());
        async move { client.find(query).await }
    });
    let decoded =
        |(node, response): (u64, SpansResponse)| Some((node, Trace::decode(&*response.answer).ok()?, response));
    answers.await.into_iter().filter_map(decoded).collect()
}

/// Has the other nodes remove the spans of these users, and returns the nodes that have done so.
pub async fn forget_on_peers(peers: &InsightPeers, env: &str, uids: &[String]) -> Vec<u64> {
    let answers = peers.ask_by(|channel| {
        let (env, uids) = (env.to_owned(), uids.to_vec());
        async move { SpansClient::new(channel).forget(ForgetRequest { env, uids }).await }
    });
    answers.await.into_iter().map(|(node, _)| node).collect()
}

/// Adds the service to `routes`, for the members of `map`.
pub fn serve_peers(routes: Routes, recorder: Arc<Recorder>, map: SharedMap) -> Routes {
    routes.add_service(SpansServer::with_interceptor(PeerService(recorder), PeerAuth::new(map)))
}

struct PeerService(Arc<Recorder>);

impl Spans for PeerService {
    async fn find(&self, request: Request<SpansRequest>) -> Result<Response<SpansResponse>, Status> {
        let (traces, query) = (&self.0.traces, request.get_ref());
        let (trace, counts) = if query.refusals {
            let (spans, counts) = traces.refusals(&query.env, now_ms()).into_iter().unzip();
            (Trace { spans, ..Trace::default() }, counts)
        } else {
            (traces.find(query, now_ms()), Vec::new())
        };
        let answer = trace.encode_to_vec();
        let notes = query.refusals.then(|| traces.notes(&query.env, now_ms()));
        Ok(Response::new(SpansResponse { answer, counts, notes }))
    }

    async fn forget(&self, request: Request<ForgetRequest>) -> Result<Response<ForgetResponse>, Status> {
        let ForgetRequest { env, uids } = request.get_ref();
        self.0.traces.forget(env, uids);
        Ok(Response::new(ForgetResponse {}))
    }
}
