//! The `Insight` gRPC service: merges the data recorded by all nodes and returns it to authorized callers.

use std::collections::BTreeMap;
use std::sync::Arc;

use prost::Message as _;
use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_auth::operators::access::Access;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::roles::{Action, Place};
use yunbase_insight::limits::{EVENTS, EVENTS_MAX, QUERIES, QUERIES_MAX};
use yunbase_insight::peers::InsightPeers;
use yunbase_insight::recorder::Recorder;
use yunbase_insight::series::{Grid, series};
use yunbase_insight::{called, events, queries};
use yunbase_net::peer_proto::{CalledFunctionsRequest, Figures, NoticedRequest};
use yunbase_protocol::proto;
use yunbase_protocol::proto::insight_server::{Insight, InsightServer};
use yunbase_server_proto::query_advice_server::{QueryAdvice, QueryAdviceServer};
use yunbase_server_proto::{AdvisedQueries, AdvisedQuery};

/// Largest request: none holds more than a name and some numbers.
const MESSAGE_BYTES_MAX: usize = 16 << 10;

/// The service.
#[derive(Clone)]
pub struct InsightService {
    recorder: Arc<Recorder>,
    others: Arc<InsightPeers>,
    map: SharedMap,
    authenticator: Authenticator,
    now_ms: fn() -> i64,
}

impl InsightService {
    /// A service that admits callers through `authenticator`, returns the data of `recorder` and of the other nodes, and
    /// reads the time from `now_ms`.
    pub fn new(
        recorder: Arc<Recorder>,
        others: InsightPeers,
        map: SharedMap,
        authenticator: Authenticator,
        now_ms: fn() -> i64,
    ) -> Self {
        Self { recorder, others: Arc::new(others), map, authenticator, now_ms }
    }

    /// The service as tonic mounts it.
    pub fn into_server(self) -> InsightServer<Self> {
        InsightServer::new(self).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    pub(crate) fn advice_server(&self) -> QueryAdviceServer<Self> {
        QueryAdviceServer::new(self.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    async fn advised_queries(
        &self,
        request: Request<proto::SlowQueriesRequest>,
        method: &str,
    ) -> Result<Vec<AdvisedQuery>, Status> {
        let env = &request.get_ref().env;
        let actions = (Action::DataRead, Action::DataRead);
        self.admit(&request, method, env, actions).await?;
        let limit = limit(request.get_ref().limit, QUERIES, QUERIES_MAX);
        Ok(queries::of_cluster(&self.recorder, &self.others, env, (self.now_ms)(), limit).await)
    }

    /// Authorizes `of_env` in `env`, or `of_all` on the cluster if `env` is empty.
    async fn admit<T>(
        &self,
        request: &Request<T>,
        method: &str,
        env: &str,
        (of_env, of_all): (Action, Action),
    ) -> Result<(), Status> {
        let (action, place) = match env {
            "" => (of_all, Place::Cluster),
            env => (of_env, Place::Environment(env)),
        };
        self.authorize(request, method, action, place).await?;
        if !env.is_empty() && !self.authenticator.keys().has_env(env) {
            return Err(Status::not_found(format!("environment `{env}` does not exist")));
        }
        Ok(())
    }

    async fn authorize<T>(
        &self,
        request: &Request<T>,
        method: &str,
        action: Action,
        place: Place<'_>,
    ) -> Result<Access, Status> {
        let method = format!("/yunbase.v1.{method}");
        let (admitted, _) = self.authenticator.authorize(request, &method, action, place).await?;
        Ok(admitted.access)
    }
}

/// The number of items to return for a `requested` limit.
fn limit(requested: u32, usual: usize, most: usize) -> usize {
    match requested as usize {
        0 => usual,
        requested => requested.min(most),
    }
}

impl QueryAdvice for InsightService {
    async fn list_advised_queries(
        &self,
        request: Request<proto::SlowQueriesRequest>,
    ) -> Result<Response<AdvisedQueries>, Status> {
        let method = "QueryAdvice/ListAdvisedQueries";
        let queries = self.advised_queries(request, method).await?;
        Ok(Response::new(AdvisedQueries { queries }))
    }
}

impl Insight for InsightService {
    async fn series(&self, request: Request<proto::SeriesRequest>) -> Result<Response<proto::SeriesResponse>, Status> {
        let env = &request.get_ref().env;
        let actions = (Action::SchemaView, Action::ClusterView);
        self.admit(&request, "Insight/Series", env, actions).await?;
        let requested = request.into_inner();
        let grid = Grid::of(&requested, (self.now_ms)());
        let question = grid.request(&requested.env);
        let answers = self.others.ask(|mut other| {
            let question = question.clone();
            async move { other.steps(question).await }
        });
        let answers = answers.await.into_iter();
        let mut nodes: BTreeMap<u64, Vec<Figures>> = answers.map(|(node, answer)| (node, answer.steps)).collect();
        let own = self.recorder.steps(&requested.env, &grid);
        nodes.insert(self.recorder.node(), own);
        let answer = series(grid, &nodes, requested.by_node, !requested.env.is_empty());
        Ok(Response::new(answer))
    }

    async fn slow_queries(
        &self,
        request: Request<proto::SlowQueriesRequest>,
    ) -> Result<Response<proto::SlowQueriesResponse>, Status> {
        let advised = self.advised_queries(request, "Insight/SlowQueries").await?;
        let queries = advised.into_iter().filter_map(|one| one.query).collect();
        Ok(Response::new(proto::SlowQueriesResponse { queries }))
    }

    async fn function_figures(
        &self,
        request: Request<proto::FunctionFiguresRequest>,
    ) -> Result<Response<proto::FunctionFiguresResponse>, Status> {
        let env = &request.get_ref().env;
        let actions = (Action::DataRead, Action::DataRead);
        self.admit(&request, "Insight/FunctionFigures", env, actions).await?;
        if env.is_empty() {
            return Err(Status::invalid_argument("`env` is missing"));
        }
        let requested = request.into_inner();
        let question = CalledFunctionsRequest { env: requested.env.clone(), since_ms: requested.since_ms };
        let answers = self.others.ask(|mut other| {
            let question = question.clone();
            async move { other.called_functions(question).await }
        });
        let answers = answers.await.into_iter();
        let reported = answers.flat_map(|(_, reported)| reported.functions);
        let functions = &self.recorder.functions;
        let own = functions.of(&requested.env, requested.since_ms, (self.now_ms)());
        Ok(Response::new(proto::FunctionFiguresResponse { functions: called::together(reported.chain(own)) }))
    }

    async fn events(&self, request: Request<proto::EventsRequest>) -> Result<Response<proto::EventsResponse>, Status> {
        let access = self.authorize(&request, "Insight/Events", Action::ClusterView, Place::Anywhere).await?;
        let requested = request.into_inner();
        let answers = self.others.ask(|mut other| async move { other.noticed(NoticedRequest {}).await });
        let answers = answers.await.into_iter();
        let reported = answers.filter_map(|(_, reported)| {
            let reported = proto::EventsResponse::decode(reported.answer).ok()?;
            Some(reported.events)
        });
        let mut all: Vec<proto::ClusterEvent> = reported.flatten().collect();
        all.extend(self.recorder.events());
        all.extend(events::joined(&self.map.get()));
        // A caller with access to only some environments sees nothing from the others.
        let sees = |env: &str| access.allows(Action::SchemaView, Place::Environment(env));
        all.retain(|event| event.env.is_empty() || sees(&event.env));
        let limit = limit(requested.limit, EVENTS, EVENTS_MAX);
        Ok(Response::new(proto::EventsResponse { events: events::together(all, requested.since_ms, limit) }))
    }
}

#[cfg(test)]
mod tests;
