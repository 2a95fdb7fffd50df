//! The client for the function services of other nodes. It forwards calls that this node cannot run, prepares nodes for
//! versions that are about to go live, and reads their clocks.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tonic::metadata::MetadataValue;
use tonic::transport::Channel;
use tonic::{Request, Response, Status};
use yunbase_base::call::{Caller, Failure, Retry};
use yunbase_base::clock::Clock;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::failure_kind::FailureKind;
use yunbase_base::functions::call::{FunctionAnswer, FunctionCall, Source};
use yunbase_base::functions::fence::Fence as _;
use yunbase_base::functions::limits::BACKGROUND_CALL_TIME;
use yunbase_docdb_core::history::{Cause, Reads};
use yunbase_net::lanes;
use yunbase_net::peer_proto::functions_client::FunctionsClient;
use yunbase_net::peer_proto::functions_server::Functions;
use yunbase_net::peer_proto::{
    FindAttemptRequest, FindAttemptResponse, PrepareFunctionsRequest, PrepareFunctionsResponse, ReadClockRequest,
    ReadClockResponse, RunFunctionRequest, RunFunctionResponse, SettleFunctionsRequest, SettleFunctionsResponse,
};
use yunbase_net::peers::{EndpointFactory, PeerChannels};

use crate::calls::Calls;
use crate::cluster_clock::PeerClocks;
use crate::deploy::Deployer;
use crate::fences::{Attempt, CallFence};
use crate::record::{FunctionRecord, VersionRecord};

/// Longest that a node may take to connect.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(800);
/// A silent node times out after the sum of these, so a vanished machine cannot hold calls. This is longer than for document requests,
/// because it aborts a function that may have run for minutes.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(1);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a node may take to be ready for new versions: it fetches their packages and starts workers.
const PREPARE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a node may take to learn what is live: less than a deploy's caller waits.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(3);
/// How often a node that waits for a peer checks whether that is silent, and how long a silent one has to show that it is not.
const SILENCE_POLL: Duration = Duration::from_millis(100);
const LAST_PING_TIMEOUT: Duration = Duration::from_millis(500);
/// The metadata of a forwarded call that holds its [`Context`] as JSON.
const CONTEXT: &str = "yunbase-call-bin";
/// Largest message: an event or result plus overhead.
pub(crate) const MESSAGE_BYTES_MAX: usize = 16 << 20;

/// The outcome of a call on one node.
#[derive(Debug)]
pub(crate) enum Ran {
    /// It was run, or refused.
    Answered(Result<FunctionAnswer, Failure>),
    /// The node runs no functions, for this reason; nothing has happened.
    Unable(String),
}

/// What a forwarded call carries beside its message.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Context {
    pub(crate) attempt: Option<Attempt>,
    /// The function that makes the call.
    pub(crate) sender: Option<String>,
    /// Of the calling function, if that has no user. It tells whether a stranger began the chain of calls.
    key_id: Option<String>,
    /// The fence of `attempt` on the node that forwards the call.
    #[serde(skip)]
    fence: Option<Arc<CallFence>>,
    cause: Option<Cause>,
}

impl Context {
    pub(crate) fn of(call: &FunctionCall, attempt: Option<Attempt>, sender: Option<String>) -> Self {
        let key_id = match &call.caller {
            Caller::Administrator { key_id } if call.depth > 0 => Some(key_id.clone()),
            _ => None,
        };
        Self { attempt, sender, key_id, fence: None, cause: call.cause }
    }

    /// Has `fence` learn what the call has read on the other node, and whether it was interrupted.
    pub(crate) fn reporting_to(self, fence: Option<&Arc<CallFence>>) -> Self {
        Self { fence: fence.cloned(), ..self }
    }

    fn note_reads(&self, reads: Reads) {
        if let Some(fence) = &self.fence {
            fence.note_reads(reads);
        }
    }
}

/// The `reads` of the response to a forwarded call.
fn encode_reads(reads: Option<&Reads>) -> String {
    reads.and_then(|reads| serde_json::to_string(reads).ok()).unwrap_or_default()
}

/// `None` if the other node has recorded none. A description that cannot be read stands for any document.
fn decode_reads(text: &str) -> Option<Reads> {
    (!text.is_empty()).then(|| serde_json::from_str(text).unwrap_or_else(|_| Reads::unobserved()))
}

/// Makes it final that no node can run functions. Timers and triggers retry until one can, but a client should not wait for that.
pub(crate) fn without_waiting(mut failure: Failure) -> Failure {
    if failure.kind() == Some(&FailureKind::NoNodeRuns) {
        failure.retry = Retry::Never;
    }
    failure
}

/// A function with a version that is about to become live.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Prepared {
    pub(crate) function: FunctionRecord,
    pub(crate) version: VersionRecord,
}

fn connect(endpoint: tonic::transport::Endpoint) -> Channel {
    let endpoint = endpoint
        .connect_timeout(CONNECT_TIMEOUT)
        .http2_keep_alive_interval(KEEPALIVE_INTERVAL)
        .keep_alive_timeout(KEEPALIVE_TIMEOUT)
        // So that the next call finds no connection to a machine that has vanished meanwhile.
        .keep_alive_while_idle(true);
    lanes::bulk_channel(&endpoint)
}

/// The other nodes.
pub(crate) struct PeerClient {
    node: u64,
    map: SharedMap,
    pub(crate) channels: PeerChannels,
}

impl PeerClient {
    pub(crate) fn new(node: u64, map: SharedMap, endpoints: EndpointFactory) -> Self {
        Self { node, map, channels: PeerChannels::new(endpoints, connect) }
    }

    /// The other nodes, rotated randomly to spread the calls.
    pub(crate) fn nodes(&self) -> Vec<u64> {
        let map = self.map.get();
        let others = map.nodes.keys().copied().filter(|node| *node != self.node);
        let mut others: Vec<u64> = others.collect();
        if !others.is_empty() {
            let first = rand::random_range(0..others.len());
            others.rotate_left(first);
        }
        others
    }

    fn client(&self, node: u64) -> Result<FunctionsClient<Channel>, String> {
        let channel = self.channels.get(node)?;
        Ok(FunctionsClient::new(channel)
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX))
    }

    /// The peers that may take a call, best first.
    fn candidates(&self) -> Vec<u64> {
        let (mut nodes, fitness) = (self.nodes(), self.map.fitness());
        nodes.retain(|node| !fitness.is_silent(*node));
        nodes.sort_by_cached_key(|node| (!fitness.runs_functions(*node), !fitness.is_fit(*node)));
        nodes
    }

    fn with_runtime(&self) -> Vec<u64> {
        let mut nodes = self.candidates();
        nodes.retain(|node| self.map.fitness().runs_functions(*node));
        nodes
    }

    /// Whether a peer can run every function.
    pub(crate) fn has_runtime(&self) -> bool {
        !self.with_runtime().is_empty()
    }

    /// Forwards a call to such a peer; `None` if none has taken it.
    pub(crate) async fn run_with_runtime(
        &self,
        call: &FunctionCall,
        context: &Context,
    ) -> Option<Result<FunctionAnswer, Failure>> {
        self.run_on(self.with_runtime(), call, context, &mut Vec::new()).await
    }

    /// Forwards a call to any peer; `why` is the reason it cannot run here.
    pub(crate) async fn run(
        &self,
        call: &FunctionCall,
        context: &Context,
        why: &str,
    ) -> Result<FunctionAnswer, Failure> {
        self.map.fitness().need_runtime();
        let (nodes, mut reasons) = (self.candidates(), vec![format!("node {}: {why}", self.node)]);
        for node in self.nodes().iter().filter(|node| !nodes.contains(node)) {
            reasons.push(format!("node {node} is unreachable"));
        }
        let outcome = self.run_on(nodes, call, context, &mut reasons).await;
        outcome.unwrap_or_else(|| {
            let message = format!("no node can run functions ({})", reasons.join("; "));
            Err(Failure::new(ErrorCode::FunctionStatusAbnormal, message, Retry::Safe)
                .with_kind(FailureKind::NoNodeRuns))
        })
    }

    /// Returns once a peer is silent. It is asked once more, because a mistake would give up a running call, and a node that was itself
    /// paused has not heard from anyone.
    async fn until_silent(&self, node: u64) {
        loop {
            if self.map.fitness().is_silent(node) {
                let ping = tokio::time::timeout(LAST_PING_TIMEOUT, self.time_of(node)).await;
                if !matches!(ping, Ok(Some(_))) && self.map.fitness().is_silent(node) {
                    return;
                }
            }
            tokio::time::sleep(SILENCE_POLL).await;
        }
    }

    /// The outcome from the first of `nodes` that takes the call. Adds to `reasons` why the others have not.
    async fn run_on(
        &self,
        nodes: Vec<u64>,
        call: &FunctionCall,
        context: &Context,
        reasons: &mut Vec<String>,
    ) -> Option<Result<FunctionAnswer, Failure>> {
        // Other callers cannot retry safely, or are in no hurry.
        let is_urgent = call.once && call.caller != Caller::System;
        for node in nodes {
            let Ok(mut client) = self.client(node) else {
                continue;
            };
            // A started function runs to completion even if its caller stops waiting.
            let until = call.deadline.max(Instant::now() + BACKGROUND_CALL_TIME);
            let answer = tokio::time::timeout_at(until.into(), client.run(request_of(call, context)));
            let timed_out = |_| Err(Status::deadline_exceeded("request timed out"));
            let answer = tokio::select! {
                biased;
                answer = answer => answer.unwrap_or_else(timed_out),
                () = self.until_silent(node), if is_urgent => Err(Status::unavailable("it has stopped responding")),
            };
            match answer {
                Ok(response) => {
                    if let Some(fence) = context.fence.as_ref().filter(|_| response.get_ref().is_interrupted) {
                        fence.interrupt();
                    }
                    if let Some(reads) = decode_reads(&response.get_ref().reads) {
                        context.note_reads(reads);
                    }
                    match ran(response.into_inner()) {
                        Ran::Answered(outcome) => return Some(outcome),
                        Ran::Unable(why) => reasons.push(format!("node {node}: {why}")),
                    }
                }
                // Nothing has been sent where no connection could be made.
                Err(status) if is_unsent(&status) => {
                    // Its address may have changed.
                    self.channels.forget(node);
                    reasons.push(format!("node {node} is unreachable"));
                }
                Err(status) => {
                    context.note_reads(Reads::unobserved());
                    let message = format!("node {node} failed while running the function: {}", status.message());
                    return Some(Err(Failure::new(ErrorCode::SysErr, message, Retry::SameSequence)));
                }
            }
        }
        None
    }

    /// Prepares the other nodes; returns their responses.
    pub(crate) async fn prepare(&self, env: &str, functions: &[Prepared]) -> Vec<PrepareFunctionsResponse> {
        let encoded = functions.iter().filter_map(|prepared| {
            let bytes = bson::serialize_to_vec(prepared).ok()?;
            Some(Bytes::from(bytes))
        });
        let request = PrepareFunctionsRequest { env: env.to_owned(), functions: encoded.collect() };
        let requests = self.nodes().into_iter().map(|node| {
            let request = request.clone();
            async move {
                let answer = async {
                    let mut client = self.client(node)?;
                    let answer = client.prepare(request).await;
                    answer.map_err(|status| status.message().to_owned())
                };
                match tokio::time::timeout(PREPARE_TIMEOUT, answer).await {
                    Ok(Ok(response)) => response.into_inner(),
                    Ok(Err(why)) => warning(format!("node {node} is not ready: {why}")),
                    Err(_) => warning(format!("node {node} is not ready yet")),
                }
            }
        });
        futures::future::join_all(requests).await
    }

    /// Whether `node` cannot be reached, or says that it does not run the attempt with this token.
    pub(crate) async fn has_left(&self, node: u64, token: i64) -> bool {
        let Ok(mut client) = self.client(node) else {
            return true;
        };
        let answer = tokio::select! {
            biased;
            answer = client.find_attempt(FindAttemptRequest { token }) => answer,
            () = self.until_silent(node) => return true,
        };
        match answer {
            Ok(response) => !response.into_inner().is_running,
            Err(status) => {
                // The next question gets a new connection, in case this one broke long ago.
                self.channels.forget(node);
                is_unsent(&status)
            }
        }
    }

    /// Waits until all reachable peers serve the live versions.
    pub(crate) async fn settle(&self, env: &str, functions: &[String]) {
        let requests = self.nodes().into_iter().map(|node| {
            let request = SettleFunctionsRequest { env: env.to_owned(), functions: functions.to_vec() };
            async move {
                if let Ok(mut client) = self.client(node) {
                    // A node that does not respond is not serving calls either, or sees the change a moment later.
                    let _ = tokio::time::timeout(SETTLE_TIMEOUT, client.settle(request)).await;
                }
            }
        });
        futures::future::join_all(requests).await;
    }
}

impl PeerClocks for PeerClient {
    fn peer_ids(&self) -> Option<Vec<u64>> {
        let is_known = self.map.get().nodes.contains_key(&self.node);
        is_known.then(|| self.nodes())
    }

    fn time_of(&self, node: u64) -> BoxFuture<'_, Option<i64>> {
        Box::pin(async move {
            let mut client = self.client(node).ok()?;
            let answer = client.read_clock(ReadClockRequest {}).await;
            if answer.as_ref().is_err_and(is_unsent) {
                // Its address may have changed.
                self.channels.forget(node);
            }
            Some(answer.ok()?.into_inner().unix_ms)
        })
    }
}

fn warning(text: String) -> PrepareFunctionsResponse {
    PrepareFunctionsResponse { warnings: vec![text], ..PrepareFunctionsResponse::default() }
}

/// Whether a call failed to connect, and so was never sent.
fn is_unsent(status: &Status) -> bool {
    let mut source = std::error::Error::source(status);
    while let Some(error) = source {
        if error.is::<hyper::Error>() {
            // The connection was established.
            return false;
        }
        if error.is::<tonic::ConnectError>() {
            return true;
        }
        // A connect timeout has no error type of its own.
        let io = error.downcast_ref::<std::io::Error>();
        if io.is_some_and(|error| error.kind() == std::io::ErrorKind::TimedOut) {
            return true;
        }
        source = error.source();
    }
    false
}

fn request_of(call: &FunctionCall, context: &Context) -> Request<RunFunctionRequest> {
    let context = serde_json::to_vec(context).unwrap_or_default();
    let mut request = Request::new(wire_of(call));
    request.metadata_mut().insert_bin(CONTEXT, MetadataValue::from_bytes(&context));
    request
}

fn forwarded(request: Request<RunFunctionRequest>) -> Result<(FunctionCall, Context), String> {
    let context = request.metadata().get_bin(CONTEXT);
    let context = context.and_then(|value| serde_json::from_slice::<Context>(&value.to_bytes().ok()?).ok());
    let mut context = context.ok_or("the forwarded call has no valid context")?;
    let mut call = call_of(request.into_inner())?;
    call.cause = context.cause;
    if let Some(key_id) = context.key_id.take() {
        call.caller = Caller::Administrator { key_id };
    }
    Ok((call, context))
}

fn wire_of(call: &FunctionCall) -> RunFunctionRequest {
    let user = match &call.caller {
        Caller::User(user) => serde_json::to_vec(&**user).unwrap_or_default(),
        Caller::Administrator { .. } | Caller::System => Vec::new(),
    };
    // The other node would take a call without a user for a payment notice.
    let source = match (&call.caller, call.source) {
        (Caller::Administrator { .. }, Source::Call) => Source::Invoke,
        (_, source) => source,
    };
    let left = call.deadline.saturating_duration_since(Instant::now());
    RunFunctionRequest {
        env: call.env.clone(),
        function: call.function.clone(),
        qualifier: call.qualifier.clone().unwrap_or_default(),
        event: call.event.clone(),
        source: source.as_str().to_owned(),
        user: user.into(),
        depth: u32::from(call.depth),
        address: call.address.map(|address| address.to_string()).unwrap_or_default(),
        request_id: call.request_id.clone(),
        remaining_ms: u64::try_from(left.as_millis()).unwrap_or(u64::MAX),
    }
}

fn call_of(request: RunFunctionRequest) -> Result<FunctionCall, String> {
    let caller = match request.user.is_empty() {
        true => Caller::System,
        false => {
            let user = serde_json::from_slice(&request.user);
            Caller::User(Arc::new(user.map_err(|error| error.to_string())?))
        }
    };
    Ok(FunctionCall {
        env: request.env,
        function: request.function,
        qualifier: Some(request.qualifier).filter(|text| !text.is_empty()),
        event: request.event,
        source: Source::of(&request.source).ok_or("unknown call source")?,
        caller,
        depth: u8::try_from(request.depth).unwrap_or(u8::MAX),
        address: request.address.parse().ok(),
        request_id: request.request_id,
        once: false,
        deadline: Instant::now() + Duration::from_millis(request.remaining_ms.min(MS_MAX)),
        cause: None,
    })
}

/// A day: nobody waits longer.
const MS_MAX: u64 = 86_400_000;

fn ran(response: RunFunctionResponse) -> Ran {
    if response.unable {
        return Ran::Unable(response.message);
    }
    if response.code.is_empty() {
        return Ran::Answered(Ok(FunctionAnswer { result: response.result, version: response.version }));
    }
    let retry = match response.retry {
        0 => Retry::Never,
        1 => Retry::Safe,
        _ => Retry::SameSequence,
    };
    let kind = FailureKind::from_json(&response.kind).map(Box::new);
    Ran::Answered(Err(Failure { kind, ..Failure::new(response.code, response.message, retry) }))
}

fn to_response(ran: Ran) -> RunFunctionResponse {
    match ran {
        Ran::Answered(Ok(answer)) => {
            RunFunctionResponse { result: answer.result, version: answer.version, ..RunFunctionResponse::default() }
        }
        Ran::Answered(Err(failure)) => RunFunctionResponse {
            kind: failure.kind().map(FailureKind::to_json).unwrap_or_default(),
            code: failure.code.into_owned(),
            message: failure.message,
            retry: match failure.retry {
                Retry::Never => 0,
                Retry::Safe => 1,
                Retry::SameSequence => 2,
            },
            ..RunFunctionResponse::default()
        },
        Ran::Unable(why) => RunFunctionResponse { unable: true, message: why, ..RunFunctionResponse::default() },
    }
}

/// Serves requests from other nodes.
#[derive(Clone)]
pub struct PeerFunctions {
    pub(crate) calls: Calls,
    deployer: Deployer,
    clock: Arc<dyn Clock>,
}

impl PeerFunctions {
    /// Answers with this node's calls, packages and clock.
    pub fn new(calls: Calls, deployer: Deployer, clock: Arc<dyn Clock>) -> Self {
        Self { calls, deployer, clock }
    }
}

impl Functions for PeerFunctions {
    async fn run(&self, request: Request<RunFunctionRequest>) -> Result<Response<RunFunctionResponse>, Status> {
        let (call, context) = forwarded(request).map_err(Status::invalid_argument)?;
        let (ran, is_interrupted, reads) = self.calls.run_forwarded(&call, context).await;
        let reads = encode_reads(reads.as_ref());
        Ok(Response::new(RunFunctionResponse { is_interrupted, reads, ..to_response(ran) }))
    }

    async fn prepare(
        &self,
        request: Request<PrepareFunctionsRequest>,
    ) -> Result<Response<PrepareFunctionsResponse>, Status> {
        let request = request.into_inner();
        let functions: Result<Vec<Prepared>, _> =
            request.functions.iter().map(|bytes| bson::deserialize_from_slice(bytes)).collect();
        let functions = functions.map_err(|error| Status::invalid_argument(error.to_string()))?;
        let report = self.deployer.prepare_here(&request.env, &functions).await;
        Ok(Response::new(report))
    }

    async fn settle(
        &self,
        request: Request<SettleFunctionsRequest>,
    ) -> Result<Response<SettleFunctionsResponse>, Status> {
        let request = request.into_inner();
        let settled = self.deployer.settle_here(&request.env, &request.functions);
        let settled = settled.await;
        settled.map_err(|failure| Status::unavailable(failure.message))?;
        Ok(Response::new(SettleFunctionsResponse {}))
    }

    async fn read_clock(&self, _: Request<ReadClockRequest>) -> Result<Response<ReadClockResponse>, Status> {
        let unix_ms = self.clock.now_unix_ms();
        Ok(Response::new(ReadClockResponse { unix_ms }))
    }

    async fn find_attempt(
        &self,
        request: Request<FindAttemptRequest>,
    ) -> Result<Response<FindAttemptResponse>, Status> {
        let is_running = self.calls.parts().runs.is_running(request.get_ref().token);
        Ok(Response::new(FindAttemptResponse { is_running }))
    }
}

#[cfg(test)]
mod tests;
