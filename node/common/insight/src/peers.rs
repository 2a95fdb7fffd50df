//! Queries all other nodes concurrently and merges their metrics with this node's. Nodes that do not respond in time
//! are omitted.

use std::sync::Arc;
use std::time::Duration;

use prost::Message as _;
use tonic::transport::Channel;
use tonic::{Request, Response, Status};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::map::SharedMap;
use yunbase_net::lanes;
use yunbase_net::peer_proto::insight_client::InsightClient;
use yunbase_net::peer_proto::insight_server::{Insight, InsightServer};
use yunbase_net::peer_proto::{
    CalledFunctionsRequest, CalledFunctionsResponse, CostlyQueriesRequest, CostlyQueriesResponse, NoticedRequest,
    NoticedResponse, StepsRequest, StepsResponse,
};
use yunbase_net::peers::{EndpointFactory, PeerChannels};
use yunbase_protocol::proto::EventsResponse;

use crate::limits::{MESSAGE_BYTES_MAX, PEER_TIMEOUT};
use crate::recorder::Recorder;
use crate::series::Grid;

/// Timeout for connecting to a peer.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(800);

/// The other nodes.
pub struct InsightPeers {
    node: u64,
    map: SharedMap,
    channels: PeerChannels,
}

impl InsightPeers {
    /// The peers of `node`.
    pub fn new(node: u64, map: SharedMap, endpoints: EndpointFactory) -> Self {
        Self {
            node,
            map,
            channels: PeerChannels::new(endpoints, |endpoint| {
                lanes::bulk_channel(&endpoint.connect_timeout(CONNECT_TIMEOUT))
            }),
        }
    }

    /// Queries all other members; returns responses with their node ids.
    pub async fn ask<T, F>(&self, send: impl Fn(InsightClient<Channel>) -> F) -> Vec<(u64, T)>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        self.ask_by(|channel| send(InsightClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX))).await
    }

    /// Like [`Self::ask`], for any service of the peer port.
    pub(crate) async fn ask_by<T, F>(&self, send: impl Fn(Channel) -> F) -> Vec<(u64, T)>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let map = self.map.get();
        let others = map.nodes.keys().copied().filter(|node| *node != self.node);
        let calls = others.map(|node| {
            let answer = self.channels.get(node).map(&send);
            async move {
                let answer = tokio::time::timeout(PEER_TIMEOUT, answer.ok()?).await;
                match answer {
                    Ok(Ok(answer)) => Some((node, answer.into_inner())),
                    Ok(Err(_)) | Err(_) => {
                        // The node may have changed address, or its machine may be gone.
                        self.channels.forget(node);
                        None
                    }
                }
            }
        });
        let answers = futures::future::join_all(calls).await;
        answers.into_iter().flatten().collect()
    }
}

/// Serves this node's metrics to other nodes.
pub struct PeerInsight(pub Arc<Recorder>);

impl PeerInsight {
    /// The service as tonic mounts it.
    pub fn into_server(self) -> InsightServer<Self> {
        InsightServer::new(self)
    }
}

impl Insight for PeerInsight {
    async fn steps(&self, request: Request<StepsRequest>) -> Result<Response<StepsResponse>, Status> {
        let message = request.into_inner();
        let steps = self.0.steps(&message.env, &Grid::requested(&message));
        Ok(Response::new(StepsResponse { steps }))
    }

    async fn costly_queries(
        &self,
        request: Request<CostlyQueriesRequest>,
    ) -> Result<Response<CostlyQueriesResponse>, Status> {
        let report = self.0.queries.report(&request.get_ref().env, now_ms());
        let answer = report.encode_to_vec().into();
        Ok(Response::new(CostlyQueriesResponse { answer }))
    }

    async fn called_functions(
        &self,
        request: Request<CalledFunctionsRequest>,
    ) -> Result<Response<CalledFunctionsResponse>, Status> {
        let message = request.get_ref();
        let functions = self.0.functions.of(&message.env, message.since_ms, now_ms());
        Ok(Response::new(CalledFunctionsResponse { functions }))
    }

    async fn noticed(&self, _: Request<NoticedRequest>) -> Result<Response<NoticedResponse>, Status> {
        let events = self.0.events();
        let answer = EventsResponse { events }.encode_to_vec().into();
        Ok(Response::new(NoticedResponse { answer }))
    }
}
