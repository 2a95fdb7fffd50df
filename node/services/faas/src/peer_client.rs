//! The client for the function services of other nodes. It forwards calls that this node cannot run, prepares nodes for
//! versions that are about to go live, and reads their clocks.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tonic::transport::Channel;
use tonic::{Request, Response, Status};
use yunbase_base::call::{Caller, Failure, Retry};
use yunbase_base::clock::Clock;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::{FunctionAnswer, FunctionCall, Source};
use yunbase_base::functions::limits::BACKGROUND_CALL_TIME;
use yunbase_net::lanes;
use yunbase_net::peer_proto::first_attempts_client::FirstAttemptsClient;
use yunbase_net::peer_proto::first_attempts_server::FirstAttempts;
use yunbase_net::peer_proto::functions_client::FunctionsClient;
use yunbase_net::peer_proto::functions_server::Functions;
use yunbase_net::peer_proto::{
    AwaitFirstAttemptRequest, AwaitFirstAttemptResponse, PrepareFunctionsRequest,
    PrepareFunctionsResponse, ReadClockRequest, ReadClockResponse, RunFunctionRequest,
    RunFunctionResponse, SettleFunctionsRequest, SettleFunctionsResponse,
};
use yunbase_net::peers::{EndpointFactory, PeerChannels};

use crate::calls::Calls;
use crate::cluster_clock::PeerClocks;
use crate::deploy::Deployer;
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

const NO_NODE: &str = "no node can run functions";

/// Makes it final that no node can run functions. Timers and triggers retry until one can, but a client should not wait for that.
pub(crate) fn without_waiting(mut failure: Failure) -> Failure {
    if failure.code == ErrorCode::FunctionStatusAbnormal && failure.message.starts_with(NO_NODE) {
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
    channels: PeerChannels,
}

impl PeerClient {
    pub(crate) fn new(node: u64, map: SharedMap, endpoints: EndpointFactory) -> Self {
        Self {
            node,
            map,
            channels: PeerChannels::new(endpoints, connect),
        }
    }

    /// The other nodes, rotated randomly to spread the calls.
    fn nodes(&self) -> Vec<u64> {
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

    /// Forwards a call to another node; `why` is the reason it cannot run here.
    pub(crate) async fn run(
        &self,
        call: &FunctionCall,
        why: &str,
    ) -> Result<FunctionAnswer, Failure> {
        let mut reasons = vec![format!("node {}: {why}", self.node)];
        for node in self.nodes() {
            let Ok(mut client) = self.client(node) else {
                continue;
            };
            // A started function runs to completion even if its caller stops waiting.
            let until = call.deadline.max(Instant::now() + BACKGROUND_CALL_TIME);
            let answer = tokio::time::timeout_at(until.into(), client.run(wire_of(call)));
            let timed_out = |_| Err(Status::deadline_exceeded("request timed out"));
            match answer.await.unwrap_or_else(timed_out) {
                Ok(response) => match ran(response.into_inner()) {
                    Ran::Answered(outcome) => return outcome,
                    Ran::Unable(why) => reasons.push(format!("node {node}: {why}")),
                },
                // Nothing has been sent where no connection could be made.
                Err(status) if is_unsent(&status) => {
                    // Its address may have changed.
                    self.channels.forget(node);
                    reasons.push(format!("node {node} is unreachable"));
                }
                Err(status) => {
                    let message = format!(
                        "node {node} failed while running the function: {}",
                        status.message()
                    );
                    return Err(Failure::new(
                        ErrorCode::SysErr,
                        message,
                        Retry::SameSequence,
                    ));
                }
            }
        }
        let message = format!("{NO_NODE} ({})", reasons.join("; "));
        Err(Failure::new(
            ErrorCode::FunctionStatusAbnormal,
            message,
            Retry::Safe,
        ))
    }

    /// Prepares the other nodes; returns their responses.
    pub(crate) async fn prepare(
        &self,
        env: &str,
        functions: &[Prepared],
    ) -> Vec<PrepareFunctionsResponse> {
        let encoded = functions.iter().filter_map(|prepared| {
            let bytes = bson::serialize_to_vec(prepared).ok()?;
            Some(Bytes::from(bytes))
        });
        let request = PrepareFunctionsRequest {
            env: env.to_owned(),
            functions: encoded.collect(),
        };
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

    /// Waits until no reachable peer runs the first attempt of a call. An unreachable one counts as failed.
    pub(crate) async fn await_first_attempt(&self, key: &str) {
        let requests = self.nodes().into_iter().map(|node| async move {
            // The second try has a new connection, in case the old one broke long ago.
            for _ in 0..2 {
                let began = Instant::now();
                let Ok(mut client) = self.channels.get(node).map(FirstAttemptsClient::new) else {
                    return;
                };
                let request = AwaitFirstAttemptRequest {
                    key: key.to_owned(),
                };
                let Err(status) = client.await_first_attempt(request).await else {
                    return;
                };
                self.channels.forget(node);
                if is_unsent(&status) || began.elapsed() >= KEEPALIVE_TIMEOUT {
                    return;
                }
            }
        });
        futures::future::join_all(requests).await;
    }

    /// Waits until all reachable peers serve the live versions.
    pub(crate) async fn settle(&self, env: &str, functions: &[String]) {
        let requests = self.nodes().into_iter().map(|node| {
            let request = SettleFunctionsRequest {
                env: env.to_owned(),
                functions: functions.to_vec(),
            };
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
    PrepareFunctionsResponse {
        refusals: Vec::new(),
        warnings: vec![text],
    }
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
        address: call
            .address
            .map(|address| address.to_string())
            .unwrap_or_default(),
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
    })
}

/// A day: nobody waits longer.
const MS_MAX: u64 = 86_400_000;

fn ran(response: RunFunctionResponse) -> Ran {
    if response.unable {
        return Ran::Unable(response.message);
    }
    if response.code.is_empty() {
        return Ran::Answered(Ok(FunctionAnswer {
            result: response.result,
            version: response.version,
        }));
    }
    let retry = match response.retry {
        0 => Retry::Never,
        1 => Retry::Safe,
        _ => Retry::SameSequence,
    };
    Ran::Answered(Err(Failure::new(response.code, response.message, retry)))
}

fn to_response(ran: Ran) -> RunFunctionResponse {
    match ran {
        Ran::Answered(Ok(answer)) => RunFunctionResponse {
            result: answer.result,
            version: answer.version,
            ..RunFunctionResponse::default()
        },
        Ran::Answered(Err(failure)) => RunFunctionResponse {
            code: failure.code.into_owned(),
            message: failure.message,
            retry: match failure.retry {
                Retry::Never => 0,
                Retry::Safe => 1,
                Retry::SameSequence => 2,
            },
            ..RunFunctionResponse::default()
        },
        Ran::Unable(why) => RunFunctionResponse {
            unable: true,
            message: why,
            ..RunFunctionResponse::default()
        },
    }
}

/// Serves requests from other nodes.
#[derive(Clone)]
pub struct PeerFunctions {
    calls: Calls,
    deployer: Deployer,
    clock: Arc<dyn Clock>,
}

impl PeerFunctions {
    /// Answers with this node's calls, packages and clock.
    pub fn new(calls: Calls, deployer: Deployer, clock: Arc<dyn Clock>) -> Self {
        Self {
            calls,
            deployer,
            clock,
        }
    }
}

#[tonic::async_trait]
impl Functions for PeerFunctions {
    async fn run(
        &self,
        request: Request<RunFunctionRequest>,
    ) -> Result<Response<RunFunctionResponse>, Status> {
        let call = call_of(request.into_inner()).map_err(Status::invalid_argument)?;
        Ok(Response::new(to_response(
            self.calls.run_forwarded(&call).await,
        )))
    }

    async fn prepare(
        &self,
        request: Request<PrepareFunctionsRequest>,
    ) -> Result<Response<PrepareFunctionsResponse>, Status> {
        let request = request.into_inner();
        let functions: Result<Vec<Prepared>, _> = request
            .functions
            .iter()
            .map(|bytes| bson::deserialize_from_slice(bytes))
            .collect();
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

    async fn read_clock(
        &self,
        _: Request<ReadClockRequest>,
    ) -> Result<Response<ReadClockResponse>, Status> {
        let unix_ms = self.clock.now_unix_ms();
        Ok(Response::new(ReadClockResponse { unix_ms }))
    }
}

#[tonic::async_trait]
impl FirstAttempts for PeerFunctions {
    async fn await_first_attempt(
        &self,
        request: Request<AwaitFirstAttemptRequest>,
    ) -> Result<Response<AwaitFirstAttemptResponse>, Status> {
        self.calls
            .parts()
            .first_attempts
            .close(&request.get_ref().key)
            .await;
        Ok(Response::new(AwaitFirstAttemptResponse {}))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::net::SocketAddr;

    use serde_json::json;
    use tokio::net::{TcpListener, TcpSocket, TcpStream};
    use tokio::time::timeout;
    use tonic::transport::Endpoint;
    use yunbase_base::call::{EndUser, LoginType};
    use yunbase_base::cluster::map::ClusterMap;

    use super::*;

    fn call() -> FunctionCall {
        FunctionCall {
            env: "demo".into(),
            function: "f".into(),
            qualifier: Some("3".into()),
            event: Bytes::from_static(b"{}"),
            source: Source::Timer,
            caller: Caller::User(Arc::new(EndUser {
                uid: "u".into(),
                openid: "o".into(),
                login_type: LoginType::Wechat,
                session: "s".into(),
            })),
            depth: 2,
            address: "::1".parse().ok(),
            request_id: "r".into(),
            once: false,
            deadline: Instant::now() + Duration::from_secs(5),
        }
    }

    /// What comes of a call that only the node at `address` could run.
    async fn outcome(address: SocketAddr) -> Failure {
        let node = json!({
            "_id": 2, "disk_id": "", "peer_address": "", "http_address": "", "zone": "", "joined_at_ms": 0,
        });
        let map = SharedMap::default();
        map.set(ClusterMap {
            nodes: BTreeMap::from([(2, serde_json::from_value(node).unwrap())]),
            ..ClusterMap::default()
        });
        let endpoint = move |_: u64| {
            let endpoint = Endpoint::from_shared(format!("http://{address}"));
            endpoint.map_err(|error| error.to_string())
        };
        let others = PeerClient::new(1, map, Arc::new(endpoint));
        let call = call();
        let ran = timeout(Duration::from_secs(20), others.run(&call, "no Node.js"));
        ran.await.expect("no call hangs").unwrap_err()
    }

    #[tokio::test]
    async fn a_node_that_does_not_take_a_connection_has_not_run_the_call() {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let listener = socket.listen(1).unwrap();
        let address = listener.local_addr().unwrap();
        // Simulates a machine that has vanished: later connection attempts get no response.
        let mut waiting = Vec::new();
        while let Ok(taken) = timeout(Duration::from_millis(300), TcpStream::connect(address)).await
        {
            waiting.push(taken.unwrap());
            assert!(waiting.len() < 100, "the queue has no end");
        }
        let failure = outcome(address).await;
        assert_eq!(failure.retry, Retry::Safe, "{failure}");
        drop(listener);
        let failure = outcome(address).await;
        assert_eq!(failure.retry, Retry::Safe, "{failure}");
    }

    #[tokio::test]
    async fn a_node_that_falls_silent_does_not_hold_a_call() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let silent = tokio::spawn(async move {
            let mut taken = Vec::new();
            while let Ok(connection) = listener.accept().await {
                taken.push(connection);
            }
        });
        let failure = outcome(address).await;
        assert_eq!(failure.retry, Retry::SameSequence, "{failure}");
        silent.abort();
    }

    #[test]
    fn calls_and_their_outcomes_survive_the_journey() {
        let call = call();
        let arrived = call_of(wire_of(&call)).expect("understood");
        assert_eq!(arrived.caller, call.caller);
        assert_eq!((arrived.depth, arrived.address), (2, call.address));
        assert_eq!(
            (arrived.source, arrived.qualifier),
            (Source::Timer, call.qualifier)
        );
        for outcome in [
            Ok(FunctionAnswer {
                result: Bytes::from_static(b"1"),
                version: 7,
            }),
            Err(Failure::new("FULL", "no worker", Retry::Safe)),
            Err(Failure::new("BAD", "threw", Retry::Never)),
        ] {
            let Ran::Answered(arrived) = ran(to_response(Ran::Answered(outcome.clone()))) else {
                panic!("it was answered");
            };
            assert_eq!(arrived, outcome);
        }
        let unable = ran(to_response(Ran::Unable("no Node.js".into())));
        assert!(matches!(unable, Ran::Unable(why) if why == "no Node.js"));
    }
}
