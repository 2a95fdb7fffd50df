//! The gRPC service `Traces`: joins the spans of all nodes with the function log and the access rules.

mod edits;
mod fix;
mod outcomes;
mod refusals;
mod running;
mod unfixed;

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures::stream::{self, BoxStream, StreamExt as _};
use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_base::call::Failure;
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::functions::limits::LOG_PAUSE;
use yunbase_base::roles::{Action, Place};
use yunbase_base::system_store::{Scope, SystemStore};
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_functions::{FunctionService, NodeFunctions};
use yunbase_insight::traces::{FUNCTION, SPANS_MAX, SpansRequest, ids_of, importance, of_peers, refusals_of_peers};
use yunbase_insight::{InsightPeers, Recorder};
use yunbase_net::status::status_of;
use yunbase_policy::Enforcer;
use yunbase_protocol::proto::{FunctionLogEntry, FunctionLogsRequest};
use yunbase_server_proto::traces_server::{Traces, TracesServer};
use yunbase_server_proto::{
    GetTraceRequest, ListFailedRequestsRequest, ListFailedRequestsResponse, ListRefusalsRequest, ListRefusalsResponse,
    SearchFunctionLogsRequest, SearchFunctionLogsResponse, Span, Trace,
};

const REQUEST_BYTES_MAX: usize = 4096;
const FAILURES_DEFAULT: usize = 50;
/// The function calls whose output a trace includes.
const LOGGED_CALLS_MAX: usize = 10;
/// Allows for the difference between the clocks of two nodes.
const CLOCK_SKEW_MS: i64 = 5000;

/// The service.
#[allow(missing_docs, reason = "the types say what the fields are")]
pub struct TraceService {
    pub recorder: Arc<Recorder>,
    pub others: InsightPeers,
    pub map: SharedMap,
    pub functions: FunctionService,
    pub deployed: NodeFunctions,
    pub enforcer: Arc<Enforcer>,
    /// Reads the documents of environments.
    pub documents: SystemStore,
    pub authenticator: Authenticator,
}

impl TraceService {
    /// The routes of the gRPC service.
    pub fn into_routes(self) -> axum::Router {
        let server = TracesServer::new(self).max_decoding_message_size(REQUEST_BYTES_MAX);
        tonic::service::Routes::new(server).into_axum_router().reset_fallback()
    }

    /// Returns a query for the spans that the caller may see.
    async fn admit<T>(&self, request: &Request<T>, method: &str, env: &str) -> Result<(SpansRequest, Scope), Status> {
        let call = self.authenticator.begin(request, method, Action::FunctionRead, env).await?;
        let query = SpansRequest {
            env: env.to_owned(),
            with_unplaced: call.admitted.access.allows(Action::FunctionRead, Place::Cluster),
            ..SpansRequest::default()
        };
        Ok((query, call.scope))
    }

    fn other_nodes(&self) -> BTreeSet<u64> {
        let mut nodes: BTreeSet<u64> = self.map.get().nodes.keys().copied().collect();
        nodes.remove(&self.recorder.node());
        nodes
    }

    /// The spans of all nodes, one for each request.
    async fn gather(&self, query: &SpansRequest) -> Trace {
        let parts = of_peers(&self.others, query).await;
        let mut silent = self.other_nodes();
        let mut trace = self.recorder.traces.find(query, now_ms());
        for (node, part) in parts {
            silent.remove(&node);
            trace.spans.extend(part.spans);
            trace.omitted = trace.omitted.saturating_add(part.omitted);
        }
        trace.silent_nodes = silent.into_iter().collect();
        trace.keeps_payloads = self.recorder.traces.keeps_payloads(&query.env);
        // The gateway also records a request whose function call failed.
        let calls = trace.spans.iter().filter(|span| span.action == FUNCTION);
        let calls: HashSet<_> = calls.map(|span| (span.node, span.request_id.clone())).collect();
        trace.spans.retain(|span| {
            !span.action.starts_with("functions.") || !calls.contains(&(span.node, span.request_id.clone()))
        });
        for span in &mut trace.spans {
            fix::name(span);
            if !trace.keeps_payloads || query.ids.is_empty() {
                (span.event, span.result) = Default::default();
            }
        }
        trace
    }

    async fn trace(&self, mut query: SpansRequest, scope: &Scope, id: String) -> Result<Trace, Failure> {
        query.ids.push(id.clone());
        let mut trace = self.gather(&query).await;
        // A retry or a forwarded call continues on a node that does not know the first id.
        let calls = trace.spans.iter().filter(|span| span.action == FUNCTION);
        let others: BTreeSet<_> = calls.flat_map(ids_of).filter(|other| **other != id).cloned().collect();
        if !others.is_empty() {
            query.ids.extend(others.into_iter().take(SPANS_MAX));
            trace = self.gather(&query).await;
        }
        trace.spans.sort_by_key(importance);
        let surplus = trace.spans.len().saturating_sub(SPANS_MAX);
        trace.omitted = trace.omitted.saturating_add(u32::try_from(surplus).unwrap_or(u32::MAX));
        trace.spans.truncate(SPANS_MAX);
        trace.calls = self.output(scope, &id, &trace.spans).await?;
        // Within one millisecond, a call precedes the shorter requests that it made.
        trace.spans.sort_by_key(|span| (span.started_at_ms, !span.parent_id.is_empty(), Reverse(span.took_us)));
        self.add_rules(scope, &mut trace.spans).await;
        self.keep_handlers_closed(scope, &mut trace.spans).await;
        Ok(trace)
    }

    /// The log entries of the function calls among `spans`, or those with `id` if the spans have expired.
    async fn output(&self, scope: &Scope, id: &str, spans: &[Span]) -> Result<Vec<FunctionLogEntry>, Failure> {
        if spans.is_empty() {
            return self.functions.entries(scope, id, 0).await;
        }
        let (mut entries, mut seen) = (Vec::new(), HashSet::new());
        let calls = spans.iter().filter(|span| span.action == FUNCTION && seen.insert(&span.call_id));
        for call in calls.take(LOGGED_CALLS_MAX).collect::<Vec<_>>() {
            // The log is written in batches, so the entry of a call that has just ended is not there yet.
            let ended_ms = call.started_at_ms.saturating_add_unsigned(call.took_us / 1000);
            let age = Duration::from_millis(u64::try_from(now_ms() - ended_ms).unwrap_or(0));
            let mut patience = (10 * LOG_PAUSE).saturating_sub(age);
            let since_ms = call.started_at_ms - CLOCK_SKEW_MS;
            loop {
                let found = self.functions.entries(scope, &call.call_id, since_ms).await?;
                if !found.is_empty() || patience.is_zero() || !call.fix.is_empty() {
                    entries.extend(found);
                    break;
                }
                tokio::time::sleep(LOG_PAUSE / 2).await;
                patience = patience.saturating_sub(LOG_PAUSE / 2);
            }
        }
        entries.sort_by_key(|entry| entry.started_at_ms);
        Ok(entries)
    }

    async fn add_rules(&self, scope: &Scope, spans: &mut [Span]) {
        let mut known = HashMap::new();
        for span in spans {
            let collection = match span.fix.as_str() {
                fix::RULES | fix::FILE_RULES => span.subject.clone(),
                _ => continue,
            };
            if !known.contains_key(&collection) {
                let rules = self.rules(scope, collection.clone()).await;
                known.insert(collection.clone(), rules.unwrap_or_default());
            }
            span.rules.clone_from(&known[&collection]);
        }
    }

    /// `None` if the collection no longer exists or cannot be read now. The trace is useful without its rules.
    async fn rules(&self, scope: &Scope, collection: String) -> Option<String> {
        let reply = self.documents.run(scope, Op::GetAccess { collection }).await;
        let OpReply::Described { documents } = reply.ok()? else {
            return None;
        };
        match documents.first().and_then(|document| document.get_document("access").ok()) {
            Some(access) => serde_json::to_string(&bson::Document::try_from(access).ok()?).ok(),
            None => Some(r#"{"mode":"PRIVATE"}"#.to_owned()),
        }
    }
}

impl Traces for TraceService {
    async fn get_trace(&self, request: Request<GetTraceRequest>) -> Result<Response<Trace>, Status> {
        let (query, scope) = self.admit(&request, "Traces/GetTrace", &request.get_ref().env).await?;
        let id = request.get_ref().request_id.trim();
        if id.is_empty() {
            return Err(Status::invalid_argument("the request id is empty; copy it from the client's error"));
        }
        let trace = self.trace(query, &scope, id.to_owned()).await;
        trace.map(Response::new).map_err(|failure| status_of(failure, &scope.request_id))
    }

    type SearchFunctionLogsStream = BoxStream<'static, Result<SearchFunctionLogsResponse, Status>>;

    async fn search_function_logs(
        &self,
        request: Request<SearchFunctionLogsRequest>,
    ) -> Result<Response<Self::SearchFunctionLogsStream>, Status> {
        let env = &request.get_ref().env;
        let (_, scope) = self.admit(&request, "Traces/SearchFunctionLogs", env).await?;
        let args = request.into_inner();
        if args.until_ms < 0 || (args.until_ms > 0 && args.until_ms < args.since_ms) {
            return Err(Status::invalid_argument(
                "the period ends before it begins; choose a later end or an earlier beginning",
            ));
        }
        let query = FunctionLogsRequest {
            env: args.env,
            name: args.name,
            since_ms: args.since_ms,
            failures: args.failures,
            text: args.text,
            request_id: args.request_id,
            limit: args.limit,
            follow: false,
        };
        let found = self.functions.search(&scope, query, args.until_ms).await;
        let (entries, rest) = found.map_err(|failure| status_of(failure, &scope.request_id))?;
        let entries =
            entries.into_iter().map(|entry| SearchFunctionLogsResponse { entry: Some(entry), continue_until_ms: 0 });
        let rest = rest.map(|continue_until_ms| SearchFunctionLogsResponse { entry: None, continue_until_ms });
        let messages: Vec<Result<_, Status>> = entries.chain(rest).map(Ok).collect();
        Ok(Response::new(stream::iter(messages).boxed()))
    }

    async fn list_refusals(
        &self,
        request: Request<ListRefusalsRequest>,
    ) -> Result<Response<ListRefusalsResponse>, Status> {
        let env = &request.get_ref().env;
        let (_, scope) = self.admit(&request, "Traces/ListRefusals", env).await?;
        let mut silent = self.other_nodes();
        let mut spans = self.recorder.traces.refusals(env, now_ms());
        let mut notes = vec![self.recorder.traces.notes(env, now_ms())];
        for (node, part, noted) in refusals_of_peers(&self.others, env).await {
            silent.remove(&node);
            spans.extend(part);
            notes.push(noted);
        }
        let is_development = self.recorder.traces.is_development();
        spans.retain_mut(|(span, _)| {
            fix::name(span);
            if is_development {
                fix::name_failure(span);
            }
            refusals::LISTED.contains(&span.fix.as_str())
        });
        let unfixed = Box::pin(self.unfixed(&scope, spans)).await;
        let unfixed = unfixed.map_err(|failure| status_of(failure, &scope.request_id))?;
        let (refusals, omitted) = refusals::list(&unfixed);
        let app = match is_development && self.recorder.traces.is_on(env) {
            true => Box::pin(self.running_app(&scope, &notes)).await.map(Some),
            false => Ok(None),
        };
        Ok(Response::new(ListRefusalsResponse {
            app: app.map_err(|failure| status_of(failure, &scope.request_id))?,
            refusals,
            omitted,
            silent_nodes: silent.into_iter().collect(),
        }))
    }

    async fn list_failed_requests(
        &self,
        request: Request<ListFailedRequestsRequest>,
    ) -> Result<Response<ListFailedRequestsResponse>, Status> {
        let ListFailedRequestsRequest { env, limit } = request.get_ref();
        let (query, scope) = self.admit(&request, "Traces/ListFailedRequests", env).await?;
        let Trace { mut spans, silent_nodes, .. } = self.gather(&query).await;
        spans.sort_by_key(|span| Reverse(span.started_at_ms));
        spans.truncate(match *limit as usize {
            0 => FAILURES_DEFAULT,
            limit => limit.min(SPANS_MAX),
        });
        self.keep_handlers_closed(&scope, &mut spans).await;
        Ok(Response::new(ListFailedRequestsResponse { spans, silent_nodes }))
    }
}
