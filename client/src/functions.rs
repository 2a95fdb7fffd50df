//! Cloud functions of an environment.
//!
//! ```no_run
//! # async fn example(client: yunbase_client::Client) -> yunbase_client::Result<()> {
//! use futures::TryStreamExt;
//! use yunbase_client::functions::LogQuery;
//!
//! let functions = client.functions();
//! let called = functions.invoke("hello", r#"{"name": "Ann"}"#, None).await?;
//! println!("{}", String::from_utf8_lossy(&called.result));
//! let mut calls = std::pin::pin!(functions.logs(LogQuery::of("hello").following()));
//! while let Some(call) = calls.try_next().await? {
//!     println!("{} {}", call.request_id, call.outcome);
//! }
//! # Ok(()) }
//! ```
//!
//! # Guarantees
//! * **At most once.** A change is not retried if it may have arrived; [`is_unknown`](crate::Error::is_unknown) is
//!   then true. A call is retried only if it has a request id, which the cluster uses to run it once.
//! * **Deadlines.** Reads use the client's deadline. A deploy gets at least five minutes, and a call gets its
//!   function's timeout.
//! * **Resumable logs.** After a disconnect, followed logs resume on another node and report each call once.

use std::collections::VecDeque;
use std::time::Instant;

use bytes::Bytes;
use futures::Stream;
use tonic::transport::Channel;
use tonic::{Request, Response, Status, Streaming};

use crate::call::Call;
use crate::client::Client;
use crate::decision::{Class, Next, decide};
use crate::error::{Error, Result};
use crate::limits::{
    FUNCTION_CALL_DEADLINE_MIN, FUNCTION_DEPLOY_DEADLINE_MIN, FUNCTION_LOG_OVERLAP, FUNCTION_LOG_RESUMES_MAX,
    FUNCTION_LOG_SEEN_MAX, MESSAGE_BYTES_MAX,
};
use crate::proto;
use crate::proto::functions_client::FunctionsClient;

pub use crate::proto::{
    ChangeTrigger, DeployFunctionsResponse as Deployed, DeployedFunction, DescribeFunctionResponse as FunctionDetail,
    FunctionConfig, FunctionInfo, FunctionLogEntry, FunctionLogLine, FunctionVersion, InvokeFunctionResponse as Called,
    TimerTrigger,
};

/// Name of the service in the protocol.
const SERVICE: &str = "Functions";

/// Outcome of a call that succeeded, in [`FunctionLogEntry::outcome`].
pub const OK: &str = "ok";

/// The functions of one environment. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Functions {
    client: Client,
}

/// Variables and secrets to set or remove. All others are unchanged.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Settings {
    /// Environment variables by name.
    pub variables: Vec<(String, String)>,
    /// Secrets by name: variables that nobody can read back.
    pub secrets: Vec<(String, String)>,
    /// Names of variables and secrets to remove.
    pub removed: Vec<String>,
}

impl std::fmt::Debug for Settings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let names =
            |pairs: &[(String, String)]| -> Vec<String> { pairs.iter().map(|(name, _)| name.clone()).collect() };
        f.debug_struct("Settings")
            .field("variables", &names(&self.variables))
            .field("secrets", &names(&self.secrets))
            .field("removed", &self.removed)
            .finish()
    }
}

/// A filter for function logs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogQuery {
    /// Function name; empty for all.
    pub function: String,
    /// Only calls after this time, in milliseconds since 1970.
    pub since_ms: i64,
    /// Only calls that ended with an error.
    pub failures: bool,
    /// Only calls with a log line containing this text.
    pub text: String,
    /// Only the call of this id.
    pub request_id: String,
    /// How many recent calls; 0 = 100, at most 1000.
    pub limit: u32,
    /// Keep streaming new entries.
    pub follow: bool,
}

impl LogQuery {
    /// Calls of one function.
    pub fn of(function: impl Into<String>) -> Self {
        Self { function: function.into(), ..Self::default() }
    }

    /// Also streams new entries until the stream is dropped.
    pub fn following(self) -> Self {
        Self { follow: true, ..self }
    }
}

impl Functions {
    pub(crate) fn new(client: Client) -> Self {
        Self { client }
    }

    /// The environment.
    pub fn env(&self) -> &str {
        self.client.env()
    }

    fn env_name(&self) -> String {
        self.client.env().to_owned()
    }

    /// Deploys several functions atomically. With `dry_run`, only validates them.
    ///
    /// Packages are files of the environment: put them with [`Storage`](crate::Storage) first.
    pub async fn deploy(&self, functions: Vec<DeployedFunction>, dry_run: bool) -> Result<Deployed> {
        let call = match dry_run {
            true => self.repeatable("Deploy"),
            // A retry would conflict with the first attempt.
            false => self.once("Deploy"),
        };
        let message = proto::DeployFunctionsRequest { env: self.env_name(), functions, dry_run };
        let call = call.within(FUNCTION_DEPLOY_DEADLINE_MIN).long_running();
        self.call(call, message, |mut client, request| async move { client.deploy(request).await }).await
    }

    /// All functions, by name.
    pub async fn list(&self) -> Result<Vec<FunctionInfo>> {
        let message = proto::ListFunctionsRequest { env: self.env_name() };
        let call = self.repeatable("List");
        let reply = self.call(call, message, |mut client, request| async move { client.list(request).await }).await?;
        Ok(reply.functions)
    }

    /// A function and its versions, the newest first.
    pub async fn describe(&self, name: &str) -> Result<FunctionDetail> {
        let message = proto::DescribeFunctionRequest { env: self.env_name(), name: name.to_owned() };
        let call = self.repeatable("Describe");
        self.call(call, message, |mut client, request| async move { client.describe(request).await }).await
    }

    /// Makes an earlier version live again; `None` = the one that the live one replaced.
    pub async fn rollback(&self, name: &str, number: Option<u64>) -> Result<FunctionInfo> {
        let message = proto::RollbackFunctionRequest {
            env: self.env_name(),
            name: name.to_owned(),
            number: number.unwrap_or_default(),
        };
        let call = self.once("Rollback").within(FUNCTION_DEPLOY_DEADLINE_MIN);
        let reply =
            self.call(call, message, |mut client, request| async move { client.rollback(request).await }).await?;
        required(reply.function)
    }

    /// Removes a function with its versions, triggers, variables and secrets; `false` when there was none.
    pub async fn delete(&self, name: &str) -> Result<bool> {
        let message = proto::DeleteFunctionRequest { env: self.env_name(), name: name.to_owned() };
        let call = self.once("Delete");
        let reply = self.call(call, message, |mut client, request| async move { client.delete(request).await }).await?;
        Ok(reply.existed)
    }

    /// Sets and removes variables and secrets. The code stays as it is.
    pub async fn configure(&self, name: &str, settings: Settings) -> Result<FunctionInfo> {
        let message = proto::ConfigureFunctionRequest {
            env: self.env_name(),
            name: name.to_owned(),
            variables: settings.variables.into_iter().collect(),
            secrets: settings.secrets.into_iter().collect(),
            removed: settings.removed,
        };
        let call = self.once("Configure").within(FUNCTION_DEPLOY_DEADLINE_MIN);
        let reply =
            self.call(call, message, |mut client, request| async move { client.configure(request).await }).await?;
        required(reply.function)
    }

    /// Calls the live version with a JSON event (empty = `{}`). A failure is returned as an error or in the entry's outcome.
    ///
    /// With a `request_id`, the call is retried until its outcome is known, and runs once. Otherwise a lost response yields an
    /// error with [`is_unknown`](Error::is_unknown) set.
    pub async fn invoke(&self, name: &str, event: impl Into<Bytes>, request_id: Option<&str>) -> Result<Called> {
        self.invoke_version(name, 0, event, request_id).await
    }

    /// Calls version `number`; 0 means the live version.
    pub async fn invoke_version(
        &self,
        name: &str,
        number: u64,
        event: impl Into<Bytes>,
        request_id: Option<&str>,
    ) -> Result<Called> {
        let call = match request_id {
            Some(_) => self.repeatable("Invoke"),
            None => self.once("Invoke"),
        };
        let message = proto::InvokeFunctionRequest {
            env: self.env_name(),
            name: name.to_owned(),
            event: event.into(),
            number,
            request_id: request_id.unwrap_or_default().to_owned(),
        };
        let call = call.within(FUNCTION_CALL_DEADLINE_MIN).long_running();
        self.call(call, message, |mut client, request| async move { client.invoke(request).await }).await
    }

    /// The output and outcome of calls, oldest first. With `follow`, only an error ends the stream.
    pub fn logs(&self, query: LogQuery) -> impl Stream<Item = Result<FunctionLogEntry>> + Send + use<> {
        let following = LogStream {
            functions: self.clone(),
            query,
            answer: None,
            opened: Instant::now(),
            seen: VecDeque::new(),
            failures: 0,
        };
        futures::stream::try_unfold(following, |mut following| async move {
            let entry = following.next().await?;
            Ok(entry.map(|entry| (entry, following)))
        })
    }

    async fn open_logs(&self, query: &LogQuery) -> Result<Streaming<FunctionLogEntry>> {
        let message = proto::FunctionLogsRequest {
            env: self.env_name(),
            name: query.function.clone(),
            since_ms: query.since_ms,
            failures: query.failures,
            text: query.text.clone(),
            request_id: query.request_id.clone(),
            limit: query.limit,
            follow: query.follow,
        };
        let call = self.repeatable("Logs");
        self.call(call, message, |mut client, request| async move { client.logs(request).await }).await
    }

    async fn call<Q, A, F>(
        &self,
        call: Call,
        message: Q,
        send: impl Fn(FunctionsClient<Channel>, Request<Q>) -> F,
    ) -> Result<A>
    where
        Q: Clone,
        F: Future<Output = Result<Response<A>, Status>>,
    {
        let send = |channel: Channel, request: Request<Q>| {
            let service = FunctionsClient::new(channel)
                .max_decoding_message_size(MESSAGE_BYTES_MAX)
                .max_encoding_message_size(MESSAGE_BYTES_MAX);
            send(service, request)
        };
        self.client.call(call, message, send).await
    }

    fn repeatable(&self, method: &'static str) -> Call {
        Call::repeatable(SERVICE, method, self.client.deadline())
    }

    fn once(&self, method: &'static str) -> Call {
        Call::once(SERVICE, method, self.client.deadline())
    }
}

fn required(function: Option<FunctionInfo>) -> Result<FunctionInfo> {
    function.ok_or_else(|| Error::malformed("the node's response does not include the function"))
}

/// The state of a log stream.
struct LogStream {
    functions: Functions,
    query: LogQuery,
    answer: Option<Streaming<FunctionLogEntry>>,
    opened: Instant,
    /// Request ids and start times of recent calls, to drop duplicates after a failover.
    seen: VecDeque<(String, i64)>,
    /// Consecutive connections without an entry.
    failures: u32,
}

impl LogStream {
    async fn next(&mut self) -> Result<Option<FunctionLogEntry>> {
        loop {
            let because = match self.receive().await? {
                Ok(Some(entry)) if self.is_new(&entry) => return Ok(Some(entry)),
                Ok(Some(_)) => continue,
                Ok(None) if !self.query.follow => return Ok(None),
                Ok(None) => Error::unavailable("the node closed the log stream"),
                Err(Next::Fail(error)) => return Err(error),
                Err(Next::Again(error)) if !self.query.follow => return Err(error),
                Err(Next::Again(error)) => error,
            };
            self.answer = None;
            if self.opened.elapsed() > FUNCTION_LOG_OVERLAP {
                self.failures = 0;
            }
            self.failures += 1;
            if self.failures > FUNCTION_LOG_RESUMES_MAX {
                return Err(because);
            }
            tracing::debug!(%because, "log stream interrupted; reconnecting");
            let endpoints = &self.functions.client.core().endpoints;
            endpoints.leave(endpoints.pick());
            let pause = crate::retry::pause(self.failures - 1, endpoints.len(), &mut rand::rng());
            tokio::time::sleep(pause).await;
        }
    }

    /// The next entry of the stream. The outer error is final: opening was already retried until the deadline.
    async fn receive(&mut self) -> Result<Result<Option<FunctionLogEntry>, Next>> {
        let answer = match &mut self.answer {
            Some(answer) => answer,
            none => {
                self.opened = Instant::now();
                none.insert(self.functions.open_logs(&self.query).await?)
            }
        };
        // No timeout, since there may be no calls. A dead node is detected by its connection failing.
        let received = answer.message().await;
        Ok(received.map_err(|status| decide(Class::Repeatable, &status)))
    }

    /// Records an entry; `false` if it is a duplicate.
    fn is_new(&mut self, entry: &FunctionLogEntry) -> bool {
        self.failures = 0;
        if !self.query.follow {
            return true;
        }
        let key = (entry.request_id.clone(), entry.started_at_ms);
        if self.seen.contains(&key) {
            return false;
        }
        if self.seen.len() >= FUNCTION_LOG_SEEN_MAX {
            self.seen.pop_front();
        }
        self.seen.push_back(key);
        let ended_ms = entry.started_at_ms.saturating_add((entry.took_us / 1000) as i64);
        let overlap_ms = FUNCTION_LOG_OVERLAP.as_millis() as i64;
        self.query.since_ms = self.query.since_ms.max(ended_ms.saturating_sub(overlap_ms));
        true
    }
}
