//! The `Functions` gRPC service: deployments, calls and logs for administrators and operators, used by the command line,
//! the console and the Rust SDK.
//!
//! This module contains no policy. The `Authenticator` checks permissions; `deploy`, `calls` and `logs` do the work; and
//! `wire` converts to and from protocol messages.

mod platform;
mod routes;
mod wire;

use std::collections::BTreeMap;
use std::pin::Pin;
use std::time::{Duration, Instant};

use futures::Stream;
use futures::stream::{self, StreamExt as _};
use tonic::{Request, Response, Status};
use yunbase_auth::grpc::{Authenticator, Call, address_of};
use yunbase_base::audit::record::Act;
use yunbase_base::call::Failure;
use yunbase_base::functions::call::{CallFunctions as _, FunctionCall, Source};
use yunbase_base::functions::limits::TIMEOUT_S_MAX;
use yunbase_base::functions::platform::PLATFORM_HEADER;
use yunbase_base::roles::{Action, Place};
use yunbase_base::system_store::Scope;
use yunbase_protocol::proto;
use yunbase_protocol::proto::functions_server::{Functions, FunctionsServer};

use crate::calls::{Calls, Parts};
use crate::config::refused;
use crate::deploy::{Deployer, Live};
use crate::logs::{LogCursor, LogQuery};
use crate::record::LogRecord;
use platform::LocalPlatform;
pub use routes::grpc_routes;
use wire::{shown_call, shown_version, status_of};

/// Largest message: an event, a result or a zipped function, plus overhead.
const MESSAGE_BYTES_MAX: usize = 16 << 20;

/// Maximum and default number of calls per log query.
const LOG_CALLS_MAX: usize = 1000;
const LOG_CALLS: usize = 100;
/// Log entries with one request id that a trace shows. Only retries share an id.
const TRACED_ENTRIES_MAX: usize = 3;
/// Polling interval for new calls.
const FOLLOW_PAUSE: Duration = Duration::from_millis(400);
/// How long the log of a call that has just ended is waited for.
const ENTRY_WAIT: Duration = Duration::from_secs(2);

/// The service.
pub struct FunctionService {
    calls: Calls,
    deployer: Deployer,
    authenticator: Authenticator,
    platform: LocalPlatform,
}

/// Whether the caller may read the values that functions receive, such as their variables.
fn reads_data(call: &Call) -> bool {
    let place = Place::Environment(&call.scope.env);
    call.admitted.access.allows(Action::FunctionRead, place)
}

impl FunctionService {
    /// Checks callers with `authenticator`.
    pub fn new(calls: Calls, deployer: Deployer, authenticator: Authenticator) -> Self {
        Self {
            calls,
            deployer,
            authenticator: authenticator.with_status(status_of),
            platform: LocalPlatform::default(),
        }
    }

    /// The service as tonic mounts it.
    pub fn into_server(self) -> FunctionsServer<Self> {
        FunctionsServer::new(self)
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX)
    }

    /// Finishes a call that makes another version live.
    async fn finish_deployment<T>(&self, call: &Call, act: Act, outcome: Result<T, Failure>) -> Result<T, Status> {
        if outcome.is_ok() {
            let Parts { recorder, clock, .. } = self.calls.parts();
            recorder.deployed(&call.scope.env, &act.target, clock.now_unix_ms());
        }
        call.finish(act, outcome).await
    }

    fn shown(&self, live: Live, reads_data: bool) -> proto::FunctionInfo {
        let now_ms = self.calls.parts().clock.now_unix_ms();
        let Live { function, version } = live;
        proto::FunctionInfo {
            name: function.name,
            version: Some(shown_version(version, now_ms)),
            variables: match reads_data {
                true => function.variables.into_iter().collect(),
                false => std::collections::HashMap::new(),
            },
            secrets: function.secrets.into_keys().collect(),
            updated_at_ms: function.updated_at_ms,
        }
    }

    /// The log entries with a request id that were written since `since_ms`. The caller must have authorized the read.
    pub async fn entries(
        &self,
        scope: &Scope,
        request_id: &str,
        since_ms: i64,
    ) -> Result<Vec<proto::FunctionLogEntry>, Failure> {
        let query = LogQuery { request_id: request_id.to_owned(), since_ms, ..LogQuery::default() };
        let mut cursor = LogCursor::default();
        let found = self.calls.parts().log.last(scope, &query, TRACED_ENTRIES_MAX, &mut cursor);
        Ok(found.await?.into_iter().map(shown_call).collect())
    }

    /// The latest log entries before `until_ms` that match, and the `until_ms` with which to continue if the search stopped early.
    /// The caller must have authorized the read.
    pub async fn search(
        &self,
        scope: &Scope,
        args: proto::FunctionLogsRequest,
        until_ms: i64,
    ) -> Result<(Vec<proto::FunctionLogEntry>, Option<i64>), Failure> {
        let (query, limit) = log_query(args, until_ms);
        let (log, mut cursor) = (&self.calls.parts().log, LogCursor::default());
        let (calls, rest) = log.search(scope, &query, limit, &mut cursor).await?;
        Ok((calls.into_iter().map(shown_call).collect(), rest))
    }

    /// Waits briefly for the log entry of a call that has just ended.
    async fn entry(&self, scope: &Scope, function: &str, request_id: &str) -> Option<LogRecord> {
        let query =
            LogQuery { function: function.to_owned(), request_id: request_id.to_owned(), ..LogQuery::default() };
        let wait_until = Instant::now() + ENTRY_WAIT;
        loop {
            let mut log_cursor = LogCursor::default();
            let found = self.calls.parts().log.last(scope, &query, 1, &mut log_cursor).await;
            match found {
                Ok(mut calls) if !calls.is_empty() => return calls.pop(),
                Ok(_) if Instant::now() < wait_until => {
                    tokio::time::sleep(FOLLOW_PAUSE / 4).await;
                }
                _ => return None,
            }
        }
    }
}

/// The query of a request, and how many calls it returns.
fn log_query(args: proto::FunctionLogsRequest, until_ms: i64) -> (LogQuery, usize) {
    let limit = match args.limit as usize {
        0 => LOG_CALLS,
        limit => limit.min(LOG_CALLS_MAX),
    };
    let query = LogQuery {
        function: args.name,
        since_ms: args.since_ms,
        until_ms,
        failures: args.failures,
        text: args.text,
        request_id: args.request_id,
    };
    (query, limit)
}

type Entries = Pin<Box<dyn Stream<Item = Result<proto::FunctionLogEntry, Status>> + Send>>;

impl Functions for FunctionService {
    async fn deploy(
        &self,
        request: Request<proto::DeployFunctionsRequest>,
    ) -> Result<Response<proto::DeployFunctionsResponse>, Status> {
        let env = &request.get_ref().env;
        let call = self.authenticator.begin(&request, "Functions/Deploy", Action::FunctionChange, env).await?;
        let args = request.into_inner();
        let names: Vec<String> = args.functions.iter().map(|one| one.name.clone()).collect();
        let deployed = async {
            let deployments = args.functions.into_iter().map(wire::deployment);
            let deployments = deployments.collect::<Result<_, _>>()?;
            let by = &call.origin.by;
            let deployer = &self.deployer;
            deployer.deploy(&call.scope, deployments, by, args.dry_run).await
        };
        let deployed = deployed.await;
        let (lives, warnings) = match args.dry_run {
            true => deployed.map_err(|failure| call.status(failure))?,
            false => {
                let act = Act::new("function.deploy", names.join(","));
                self.finish_deployment(&call, act, deployed).await?
            }
        };
        let shown = lives.into_iter().map(|live| self.shown(live, true));
        Ok(Response::new(wire::deployed(shown.collect(), warnings)))
    }

    async fn list(
        &self,
        request: Request<proto::ListFunctionsRequest>,
    ) -> Result<Response<proto::ListFunctionsResponse>, Status> {
        let env = &request.get_ref().env;
        let call = self.authenticator.begin(&request, "Functions/List", Action::SchemaView, env).await?;
        let lives = self.deployer.list(&call.scope).await;
        let lives = lives.map_err(|failure| call.status(failure))?;
        let shown = lives.into_iter().map(|live| self.shown(live, reads_data(&call)));
        let mut response = Response::new(proto::ListFunctionsResponse { functions: shown.collect() });
        let node = self.calls.parts().engine.node_binary();
        if let Ok(platform) = self.platform.with(node).await.to_string().parse() {
            response.metadata_mut().insert(PLATFORM_HEADER, platform);
        }
        Ok(response)
    }

    async fn describe(
        &self,
        request: Request<proto::DescribeFunctionRequest>,
    ) -> Result<Response<proto::DescribeFunctionResponse>, Status> {
        let args = request.get_ref();
        let method = "Functions/Describe";
        let call = self.authenticator.begin(&request, method, Action::SchemaView, &args.env).await?;
        let described = async {
            let live = self.deployer.live(&call.scope, &args.name).await?;
            let (function, version) = live.ok_or_else(|| crate::registry::no_function(&args.name))?;
            let versions = self.deployer.versions(&call.scope, &args.name).await?;
            let function = function.record;
            Ok((Live { function, version }, versions))
        };
        let described = described.await;
        let (live, versions) = described.map_err(|failure| call.status(failure))?;
        let now_ms = self.calls.parts().clock.now_unix_ms();
        let function = self.shown(live, reads_data(&call));
        let versions = versions.into_iter().map(|version| shown_version(version, now_ms));
        Ok(Response::new(proto::DescribeFunctionResponse { function: Some(function), versions: versions.collect() }))
    }

    async fn source(
        &self,
        request: Request<proto::FunctionSourceRequest>,
    ) -> Result<Response<proto::FunctionSourceResponse>, Status> {
        let args = request.get_ref();
        // Code can be as sensitive as documents, and may contain hard-coded keys.
        let call = self.authenticator.begin(&request, "Functions/Source", Action::FunctionRead, &args.env).await?;
        let number = i64::try_from(args.number).unwrap_or(i64::MAX);
        let scope = &call.scope;
        let read = self.deployer.source(scope, &args.name, number).await;
        let (number, source) = read.map_err(|failure| status_of(failure, &scope.request_id))?;
        Ok(Response::new(wire::shown_source(number, source)))
    }

    async fn deploy_source(
        &self,
        request: Request<proto::DeploySourceRequest>,
    ) -> Result<Response<proto::DeployFunctionsResponse>, Status> {
        let env = &request.get_ref().env;
        let method = "Functions/DeploySource";
        let call = self.authenticator.begin(&request, method, Action::FunctionChange, env).await?;
        let args = request.into_inner();
        let act = Act::new("function.deploy", &args.name);
        let deployed = async {
            let (scope, by) = (&call.scope, &call.origin.by);
            let deployment = wire::source_deployment(args)?;
            self.deployer.deploy_source(scope, deployment, by).await
        };
        let (live, warnings) = self.finish_deployment(&call, act, deployed.await).await?;
        Ok(Response::new(wire::deployed(vec![self.shown(live, true)], warnings)))
    }

    async fn rollback(
        &self,
        request: Request<proto::RollbackFunctionRequest>,
    ) -> Result<Response<proto::RollbackFunctionResponse>, Status> {
        let env = &request.get_ref().env;
        let call = self.authenticator.begin(&request, "Functions/Rollback", Action::FunctionChange, env).await?;
        let args = request.into_inner();
        let number = i64::try_from(args.number).unwrap_or(i64::MAX);
        let rolled = self.deployer.rollback(&call.scope, &args.name, number).await;
        let act = Act::new("function.rollback", &args.name);
        let live = self.finish_deployment(&call, act, rolled).await?;
        Ok(Response::new(proto::RollbackFunctionResponse { function: Some(self.shown(live, true)) }))
    }

    async fn delete(
        &self,
        request: Request<proto::DeleteFunctionRequest>,
    ) -> Result<Response<proto::DeleteFunctionResponse>, Status> {
        let env = &request.get_ref().env;
        let call = self.authenticator.begin(&request, "Functions/Delete", Action::FunctionChange, env).await?;
        let name = request.into_inner().name;
        let deleted = self.deployer.delete(&call.scope, &name).await;
        let act = Act::new("function.delete", &name);
        let existed = call.finish(act, deleted).await?;
        Ok(Response::new(proto::DeleteFunctionResponse { existed }))
    }

    async fn configure(
        &self,
        request: Request<proto::ConfigureFunctionRequest>,
    ) -> Result<Response<proto::ConfigureFunctionResponse>, Status> {
        let env = &request.get_ref().env;
        let call = self.authenticator.begin(&request, "Functions/Configure", Action::FunctionChange, env).await?;
        let args = request.into_inner();
        let variables: BTreeMap<String, String> = args.variables.into_iter().collect();
        let secrets: BTreeMap<String, String> = args.secrets.into_iter().collect();
        // Names only: values may be secrets.
        let named = variables.keys().chain(secrets.keys()).chain(&args.removed);
        let named: Vec<&str> = named.map(String::as_str).collect();
        let act = Act::new("function.configure", &args.name).with(named.join(","));
        let configured = self.deployer.configure(&call.scope, &args.name, variables, &secrets, &args.removed);
        let live = call.finish(act, call.outside_restore(configured).await).await?;
        Ok(Response::new(proto::ConfigureFunctionResponse { function: Some(self.shown(live, true)) }))
    }

    async fn invoke(
        &self,
        request: Request<proto::InvokeFunctionRequest>,
    ) -> Result<Response<proto::InvokeFunctionResponse>, Status> {
        let env = &request.get_ref().env;
        let call = self.authenticator.begin(&request, "Functions/Invoke", Action::DataWrite, env).await?;
        let address = address_of(&request);
        let args = request.into_inner();
        let request_id = match args.request_id.is_empty() {
            true => call.scope.request_id.clone(),
            false => wire::request_id(&args.request_id).map_err(|failure| call.status(failure))?,
        };
        let checked = match args.event.trim_ascii() {
            b"" => Ok(()),
            event => serde_json::from_slice::<serde::de::IgnoredAny>(event)
                .map(drop)
                .map_err(|error| refused(format!("the event is not JSON: {error}"))),
        };
        checked.map_err(|failure| status_of(failure, &request_id))?;
        let outcome = self.calls.call(FunctionCall {
            env: call.scope.env.clone(),
            function: args.name.clone(),
            qualifier: Some(args.number).filter(|number| *number > 0).map(|n| n.to_string()),
            event: args.event,
            source: Source::Invoke,
            caller: call.admitted.caller.clone(),
            depth: 0,
            address,
            request_id: request_id.clone(),
            once: !args.request_id.is_empty(),
            deadline: Instant::now() + Duration::from_secs(u64::from(TIMEOUT_S_MAX) + 30),
            cause: None,
        });
        let answer = outcome
            .await
            .map_err(crate::peer_client::without_waiting)
            .map_err(|failure| status_of(failure, &request_id))?;
        let entry = self.entry(&call.scope, &args.name, &request_id).await;
        Ok(Response::new(proto::InvokeFunctionResponse { result: answer.result, entry: entry.map(shown_call) }))
    }

    type LogsStream = Entries;

    async fn logs(&self, request: Request<proto::FunctionLogsRequest>) -> Result<Response<Self::LogsStream>, Status> {
        let env = &request.get_ref().env;
        let call = self.authenticator.begin(&request, "Functions/Logs", Action::FunctionRead, env).await?;
        let args = request.into_inner();
        let follows = args.follow;
        let (query, limit) = log_query(args, 0);
        let (log, scope) = (self.calls.parts().log.clone(), call.scope);
        let mut cursor = LogCursor::default();
        let first = log.last(&scope, &query, limit, &mut cursor).await;
        let first = first.map_err(|failure| status_of(failure, &scope.request_id))?;
        let shown = |calls: Vec<LogRecord>| {
            let shown = calls.into_iter().map(|call| Ok(shown_call(call)));
            stream::iter(shown.collect::<Vec<Result<_, Status>>>())
        };
        if !follows {
            return Ok(Response::new(Box::pin(shown(first))));
        }
        let (authenticator, begun) = (self.authenticator.clone(), (call.admitted, cursor));
        let rest = stream::unfold(Some(begun), move |state| {
            let (log, scope, query) = (log.clone(), scope.clone(), query.clone());
            let authenticator = authenticator.clone();
            async move {
                let (mut standing, mut cursor) = state?;
                loop {
                    tokio::time::sleep(FOLLOW_PAUSE).await;
                    let still = authenticator.still(&mut standing, Action::FunctionRead, &scope.env);
                    if let Err(failure) = still.await {
                        let refused = Err(status_of(failure, &scope.request_id));
                        return Some((stream::iter(vec![refused]), None));
                    }
                    match log.next(&scope, &query, &mut cursor).await {
                        Ok(calls) if calls.is_empty() => {}
                        Ok(calls) => return Some((shown(calls), Some((standing, cursor)))),
                        // Possibly a leader change; the next poll misses nothing.
                        Err(failure) => {
                            tracing::debug!(%failure, "failed to follow the function log");
                        }
                    }
                }
            }
        });
        Ok(Response::new(Box::pin(shown(first).chain(rest.flatten()))))
    }
}

#[cfg(test)]
mod tests;
