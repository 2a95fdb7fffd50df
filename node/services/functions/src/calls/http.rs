//! Sends requests to the servers of HTTP functions.
//!
//! Every request is counted, but only failed ones are logged: a server prints its own access log if it wants one.

use std::time::{Duration, Instant};

use axum::body::Body;
use axum::http::{HeaderMap, Request, Response};
use futures::future::BoxFuture;
use yunbase_base::call::{Caller, Failure, Retry};
use yunbase_base::ejson::well_formed_bytes;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::{FunctionAnswer, FunctionCall, Source};
use yunbase_base::functions::fence;
use yunbase_base::functions::paths::{AUTH_PREFIX, bare};
use yunbase_base::policy::callers::USERS;
use yunbase_base::system_store::Scope;
use yunbase_proxy::{Forwarded, HttpFunctions, Route, ServerAddress, Upstream, headers, visitor_refused};
use yunbase_workers::{Ended, Runner};

use super::{Calls, completed, ended_call, scope_of};
use crate::access::refusal;
use crate::logs::OK;
use crate::record::LogRecord;
use crate::registry::Runnable;

/// Longest that a request waits for a server: the time that one may take to start.
const START_MAX: Duration = Duration::from_secs(30);
/// The same as for the result of a handler.
const RESULT_BYTES_MAX: usize = 6 << 20;
/// Of the response in the error of a call.
const EXCERPT_CHARS_MAX: usize = 200;

fn upstream(runnable: &Runnable) -> Upstream<'_> {
    Upstream { kind: "function", name: &runnable.version.function, idle_max: runnable.worker.timeout }
}

impl Calls {
    async fn exchange(
        &self,
        runner: &Runner,
        (call, runnable): (&FunctionCall, &Runnable),
        request: Request<Body>,
        held: impl Send + 'static,
    ) -> Result<Response<Body>, Failure> {
        let parts = &self.0;
        let begun = self.begun(call, runnable, parts.clock.now_unix_ms());
        let (began, mut ended) = (Instant::now(), Ended::default());
        let (method, uri) = (request.method().clone(), request.uri().clone());
        let outcome = async {
            parts.packages.ready(&call.env, &runnable.version).await?;
            parts.in_use.count(&call.env, &runnable.worker);
            let host = parts.hosts.of(&call.env, &runnable.version).await;
            let lease = runner.lease(&runnable.worker, host, began + START_MAX);
            let lease = lease.await.map_err(|error| {
                ended = error.ended.map(|ended| *ended).unwrap_or_default();
                self.explained(&error.reason)
            })?;
            ended.is_cold = lease.is_cold();
            // A server's requests do not name their call, so whatever it does counts as an effect.
            fence::mark().await?;
            let lease = std::sync::Arc::new(lease);
            let (send, held) = (|request| lease.send(request), (held, lease.clone()));
            let mut response = upstream(runnable).forward(request, send, held).await?;
            let address = ServerAddress::Local(lease.port());
            response.extensions_mut().insert(address);
            Ok::<_, Failure>(response)
        };
        let outcome = outcome.await;
        ended.took = began.elapsed();
        let problem = match &outcome {
            Ok(response) if response.status().is_server_error() => Some((
                ErrorCode::FunctionInvocationFailed.as_str(),
                format!("the server responded with status {}", response.status()),
            )),
            Ok(_) => None,
            Err(failure) => Some((failure.code.as_ref(), failure.message.clone())),
        };
        let code = problem.as_ref().map_or(OK, |(code, _)| code);
        let record = completed(begun, ended, code);
        parts.metrics.count(&call.env, &record);
        parts.recorder.function_ended(&call.env, &ended_call(&record));
        if let Some((_, why)) = problem {
            // Without the query, which may hold a token.
            let message = format!("{method} {:.200}: {why}", uri.path());
            parts.log.add_for(&call.env, LogRecord { message, ..record }, &call.caller);
        }
        outcome
    }

    /// Runs a call that has an event, such as `callFunction` or a timer, as `POST /`. The result is the body of the response.
    pub(super) async fn post_event(
        &self,
        runner: &Runner,
        call: &FunctionCall,
        runnable: &Runnable,
    ) -> Result<FunctionAnswer, Failure> {
        let event = match call.event.trim_ascii() {
            b"" => Body::from("{}"),
            _ => Body::from(call.event.clone()),
        };
        let length = axum::body::HttpBody::size_hint(&event).lower();
        let mut request = Request::new(event);
        *request.method_mut() = axum::http::Method::POST;
        let own = request.headers_mut();
        *own = self.0.identities.headers(call).await?;
        headers::set(own, "content-type", "application/json");
        headers::set(own, "content-length", length.to_string());
        let exchanged = async {
            let response = self.exchange(runner, (call, runnable), request, ()).await?;
            let (server, status) = (upstream(runnable), response.status());
            let body = server.read(response.into_body(), RESULT_BYTES_MAX).await?;
            if status.is_success() {
                return Ok(body);
            }
            let text = String::from_utf8_lossy(&body);
            Err(server.failed(&format!(
                "is an HTTP function, and answered POST / with status {status}: {text:.EXCERPT_CHARS_MAX$}"
            )))
        };
        let body = exchanged.await.map_err(as_error_of_call)?;
        let result = match serde_json::from_slice::<serde::de::IgnoredAny>(&body) {
            Ok(_) if std::str::from_utf8(&body).is_ok() => well_formed_bytes(body),
            _ if body.is_empty() => "null".into(),
            _ => serde_json::json!(String::from_utf8_lossy(&body)).to_string().into(),
        };
        let version = runnable.version.number;
        Ok(FunctionAnswer { result, version })
    }
}

/// Whether the result of an HTTP trigger has a status of 500 or more, which is how a framework reports that its handler has thrown.
pub(super) fn is_server_error(result: &[u8]) -> bool {
    let result: serde_json::Value = serde_json::from_slice(result).unwrap_or_default();
    let status = &result["statusCode"];
    status.as_u64().or_else(|| status.as_str()?.parse().ok()).is_some_and(|status| status >= 500)
}

/// Callers and triggers know only the codes of functions.
fn as_error_of_call(mut failure: Failure) -> Failure {
    failure.code = match failure.known_code() {
        Some(ErrorCode::UpstreamFailed) => ErrorCode::FunctionInvocationFailed.into(),
        Some(ErrorCode::UpstreamTimeout) => ErrorCode::FunctionTimeLimitExceeded.into(),
        _ => return failure,
    };
    failure
}

/// Whether a version with `http_paths` requires credentials at `path`; `None` if it does not have that path.
fn needs_credentials(http_paths: &[String], path: &str) -> Option<bool> {
    let listed = http_paths.iter().filter(|listed| bare(listed) == path);
    listed.map(|listed| listed.starts_with(AUTH_PREFIX)).max()
}

impl HttpFunctions for Calls {
    fn route<'a>(&'a self, scope: &'a Scope, path: &'a str) -> BoxFuture<'a, Result<Option<Route>, Failure>> {
        Box::pin(async move {
            // A deployment between the two reads can remove the path, and with it the need for credentials.
            for _ in 0..2 {
                let Some(record) = self.0.registry.route(scope, path).await? else {
                    break;
                };
                let runnable = self.0.registry.find(scope, &record.function, None).await?;
                let config = &runnable.version.config;
                if let Some(needs_credentials) = needs_credentials(&config.http_paths, &record.path) {
                    return Ok(Some(Route { is_server: config.is_server(), needs_credentials, record }));
                }
            }
            Ok(None)
        })
    }

    fn identity_headers<'a>(&'a self, call: &'a FunctionCall) -> BoxFuture<'a, HeaderMap> {
        Box::pin(async { self.0.identities.headers(call).await.unwrap_or_default() })
    }

    fn try_identity_headers<'a>(&'a self, call: &'a FunctionCall) -> BoxFuture<'a, Result<HeaderMap, Failure>> {
        Box::pin(self.0.identities.headers(call))
    }

    fn readmit<'a>(&'a self, call: &'a FunctionCall) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let (parts, scope, function) = (&self.0, scope_of(call), &call.function);
            let policy = parts.map.policy(&call.env).unwrap_or_default();
            let callers = policy.callers(function);
            if callers.is_some_and(|list| !list.admits(USERS)) {
                let problem = format!("`{function}` no longer accepts calls from users");
                return Err(refusal(&problem, function, USERS, false));
            }
            let Some(admission) = parts.admission.get() else {
                return Ok(());
            };
            let version = &parts.registry.find(&scope, function, None).await?.version;
            let is_triggered =
                version.config.has_triggers() || parts.is_closed_as_sender(&scope, &policy, function).await?;
            admission.readmit_call(call, is_triggered).await
        })
    }

    fn forward(&self, forwarded: Forwarded) -> BoxFuture<'_, Result<Response<Body>, Failure>> {
        Box::pin(async move {
            let Forwarded { call, sender, request, slot } = forwarded;
            let resolved = self.admit(&scope_of(&call), &call, sender).await?;
            let (name, runnable) = (&call.function, resolved.runnable);
            if !runnable.version.config.is_server() {
                let message = format!(
                    "`{name}` is not an HTTP function; call it with callFunction, or deploy it with an scf_bootstrap script"
                );
                return Err(Failure::new(ErrorCode::InvalidParam, message, Retry::Never));
            }
            // `/v1/functions/NAME/PATH` reaches the same page as the function's own path.
            let is_visitor = matches!(&call.caller, Caller::User(user) if user.is_visitor());
            if is_visitor && call.depth == 0 && call.source == Source::Call {
                let (scope, path) = (scope_of(&call), request.uri().path().to_owned());
                let is_closed = |route: Route| {
                    let is_same_page = route.record.event_path(&path) == path;
                    route.needs_credentials && route.record.function == *name && is_same_page
                };
                if self.route(&scope, &path).await?.is_some_and(is_closed) {
                    return Err(visitor_refused());
                }
            }
            let runner = self.0.engine.runner().await.map_err(|why| {
                let message = format!("this node cannot run HTTP function `{name}`: {why}");
                Failure::new(ErrorCode::ResourceUnavailable, message, Retry::Safe)
            })?;
            let runner = runner.at_depth(call.depth.into());
            self.exchange(&runner, (&call, &runnable), request, slot).await
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_status_from_500_reports_a_failure() {
        let results = [r#"{"statusCode":500}"#, r#"{"statusCode":"502"}"#, r#"{"statusCode":404}"#, "500", "{}"];
        assert_eq!(results.map(|result| is_server_error(result.as_bytes())), [true, true, false, false, false]);
    }

    #[test]
    fn a_path_that_the_version_lacks_is_not_open() {
        let paths = ["/open".to_owned(), format!("{AUTH_PREFIX}/member")];
        assert_eq!(needs_credentials(&paths, "/open"), Some(false));
        assert_eq!(needs_credentials(&paths, "/member"), Some(true));
        assert_eq!(needs_credentials(&paths, "/removed"), None);
    }
}
