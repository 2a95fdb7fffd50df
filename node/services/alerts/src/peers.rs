//! Both sides of the peer service `Monitoring`. A node of a release without it reports nothing.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use prost::Message as _;
use serde::{Deserialize, Serialize};
use tonic::service::Routes;
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};
use yunbase_base::cluster::map::SharedMap;
use yunbase_net::lanes;
use yunbase_net::peers::{EndpointFactory, PeerAuth, PeerChannels};
use yunbase_server_proto::{BackgroundJob, NodeJobs};

use self::proto::Payload;
use self::proto::monitoring_client::MonitoringClient;
use self::proto::monitoring_server::{Monitoring, MonitoringServer};
use crate::condition::{Kind, Observation};
use crate::engine::Alerts;
use crate::ledger::Ledger;

#[allow(unreachable_pub, unused_qualifications, clippy::all, clippy::pedantic, reason = "generated code")]
mod proto {
    tonic::include_proto!("yunbase.peer.v1");
}

/// As long as `status` waits for a node.
const TIMEOUT: Duration = Duration::from_millis(1500);

/// What a node tells the others in each round.
#[derive(Serialize, Deserialize)]
pub(crate) struct Report {
    pub(crate) sender: Option<u64>,
    pub(crate) observations: Vec<(Kind, Observation)>,
    pub(crate) ledger: Ledger,
}

pub(crate) struct Peers {
    node: u64,
    map: SharedMap,
    channels: PeerChannels,
}

impl Peers {
    pub(crate) fn new(node: u64, map: SharedMap, endpoints: EndpointFactory) -> Self {
        let channels = PeerChannels::new(endpoints, |endpoint| lanes::bulk_channel(&endpoint.connect_timeout(TIMEOUT)));
        Self { node, map, channels }
    }

    /// The reports of the other members that respond.
    pub(crate) async fn reports(&self) -> BTreeMap<u64, Report> {
        let responses = self.call_all(|mut client| async move { client.report(Payload::default()).await });
        let responses = responses.await.into_iter();
        responses.filter_map(|(node, content)| Some((node, serde_json::from_slice(&content.ok()?).ok()?))).collect()
    }

    pub(crate) async fn publish(&self, ledger: &Ledger) {
        let payload = &json_payload(ledger);
        self.call_all(|mut client| async move { client.merge(payload.clone()).await }).await;
    }

    pub(crate) async fn jobs(&self) -> Vec<NodeJobs> {
        let responses = self.call_all(|mut client| async move { client.jobs(Payload::default()).await });
        let responses = responses.await.into_iter();
        responses.filter_map(|(_, content)| NodeJobs::decode(content.ok()?.as_slice()).ok()).collect()
    }

    async fn call_all<F>(&self, call: impl Fn(MonitoringClient<Channel>) -> F) -> Vec<(u64, Result<Vec<u8>, Code>)>
    where
        F: Future<Output = Result<Response<Payload>, Status>>,
    {
        let mut calls = Vec::new();
        for &node in self.map.get().nodes.keys().filter(|node| **node != self.node) {
            let response = self.channels.get(node).map(MonitoringClient::new).map(&call);
            calls.push(async move {
                let Ok(response) = response else {
                    return (node, Err(Code::Unavailable));
                };
                let code = match tokio::time::timeout(TIMEOUT, response).await {
                    Ok(Ok(response)) => return (node, Ok(response.into_inner().content)),
                    Ok(Err(status)) => status.code(),
                    Err(_) => Code::DeadlineExceeded,
                };
                // The node may have a new address.
                self.channels.forget(node);
                (node, Err(code))
            });
        }
        join_all(calls).await
    }
}

fn json_payload(value: &impl Serialize) -> Payload {
    Payload { content: serde_json::to_vec(value).expect("all maps have string keys") }
}

pub(crate) fn own_jobs(alerts: &Alerts) -> NodeJobs {
    let jobs = alerts.own.jobs.statuses().into_iter().map(|job| BackgroundJob {
        name: job.name.to_owned(),
        state: job.state.as_str().to_owned(),
        state_age_s: job.state_age.as_secs(),
        critical: job.is_critical,
        failures: job.failures,
        failing: job.is_failing,
        last_error: job.last_error,
    });
    NodeJobs { node: alerts.own.node, jobs: jobs.collect() }
}

/// The service for the peer port. It admits only members.
pub fn peer_routes(alerts: Arc<Alerts>) -> Routes {
    let members = PeerAuth::new(alerts.own.map.clone());
    Routes::new(MonitoringServer::with_interceptor(PeerService(alerts), members))
}

struct PeerService(Arc<Alerts>);

impl Monitoring for PeerService {
    async fn report(&self, _: Request<Payload>) -> Result<Response<Payload>, Status> {
        Ok(Response::new(json_payload(&self.0.report())))
    }

    async fn merge(&self, request: Request<Payload>) -> Result<Response<Payload>, Status> {
        let other: Ledger = serde_json::from_slice(&request.get_ref().content)
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        self.0.update(|ledger| ledger.merge(&other));
        Ok(Response::new(Payload::default()))
    }

    async fn jobs(&self, _: Request<Payload>) -> Result<Response<Payload>, Status> {
        Ok(Response::new(Payload { content: own_jobs(&self.0).encode_to_vec() }))
    }
}
