//! Authenticates the requests that are streamed to a server, and gives them their true identity.
//!
//! | route | server |
//! |---|---|
//! | `/v1/functions/NAME/PATH?webfn=true`, and the paths under `/http` | an HTTP function |
//! | `/v1/cloudrun/NAME/PATH` | a service, or else an HTTP function |
//! | `/v1/ai/PROVIDER/PATH` | an AI provider |
//!
//! A stream ends with its lease: within seconds after its caller has signed out, or its server has been deleted. A client's
//! WebSocket, and a response after its first minute, also end when the server's rule or list of callers stops admitting that client.

mod claims;
mod redirects;

use std::sync::Arc;
use std::time::Instant;

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, Request, Response, StatusCode, Uri, header};
use serde_json::json;
use yunbase_auth::lease::{Holder, Lease, Polls, Target};
use yunbase_base::call::{Caller, Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::{FunctionCall, Source};
use yunbase_base::functions::fence;
use yunbase_base::roles::Action;
use yunbase_files::caching::make_private;
use yunbase_net::body::Members;
use yunbase_net::connections::{Connections, Slot};
use yunbase_net::head;
use yunbase_proxy::headers::{self, CREDENTIALS, NODE_ERROR};
use yunbase_proxy::{Forwarded, HttpFunctions, check_path};
use yunbase_upstreams::{ChatError, Upstreams};

pub(crate) use self::claims::names_another_user;
use self::redirects::Mount;
pub(crate) use self::redirects::Unprefixed;
use crate::bearer::{self, Identity};
use crate::environment::Named;
use crate::functions::address_of;
use crate::functions::caller::{Callee, verify};
use crate::functions::http_access::confine;
use crate::handler::Trace;
use crate::leases::unless_function;
use crate::rest::{self, Proving};
use crate::{GatewayState, operator};

/// The parameter that makes `/v1/functions/NAME` a stream.
const WEB_FUNCTION: &str = "webfn=true";
/// The header in which the official SDKs name themselves.
pub(crate) const SDK_VERSION: &str = "x-sdk-version";

/// What streams need from the node.
pub struct Backends {
    /// Routes paths, and runs HTTP functions.
    pub functions: Arc<dyn HttpFunctions>,
    /// Services and AI providers.
    pub upstreams: Arc<Upstreams>,
    /// Limits the open streams, each of which holds a connection to its server.
    pub streams: Arc<Connections>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Server {
    Function,
    Service,
    Model,
}

impl Server {
    /// The lease of a stream on which `holder` makes `call`.
    pub(crate) fn lease(self, state: &GatewayState, call: &FunctionCall, holder: Holder) -> Lease {
        let collections: &[&str] = match self {
            Self::Function => &["_sys.functions"],
            Self::Service => &["_sys.services", "_sys.functions"],
            Self::Model => &["_sys.ai_providers"],
        };
        let holder = holder_of_stream(call.depth, &call.caller, holder);
        let name = call.function.clone();
        let lease = state.leases().grant(&call.env, holder, Action::DataWrite);
        lease.with_target(Target { collections, name })
    }
}

/// What a stream ends with, if it is opened with `credential` by a call at `depth` that runs for `caller`.
fn holder_of_stream(depth: u8, caller: &Caller, credential: Holder) -> Holder {
    match (depth, caller) {
        (0, _) => unless_function(credential),
        // The function's key expires after its call. A stream that carried the user's identity for longer could outlast her unlink.
        (_, Caller::User(_)) => credential,
        _ => Holder::Nobody,
    }
}

/// An authenticated request for a server.
pub(crate) struct Stream {
    pub(crate) server: Server,
    pub(crate) call: FunctionCall,
    /// The function that makes the call.
    pub(crate) sender: Option<String>,
    pub(crate) lease: Lease,
    /// The path and the query that the server is to see.
    pub(crate) target: String,
    /// The beginning of the client's path that `target` lacks.
    pub(crate) prefix: String,
    /// Whether `Authorization` must not reach the server, because it is only for the node or names another user.
    pub(crate) hides_authorization: bool,
}

pub(crate) fn is_web_function(uri: &Uri) -> bool {
    uri.query().is_some_and(|query| query.split('&').any(|pair| pair == WEB_FUNCTION))
}

/// Whether the body must be read first: a signature covers it, or it is for a model.
pub(crate) fn needs_body(parts: &Parts) -> bool {
    let is_signed = head::text(&parts.headers, "authorization").is_some_and(|value| value.starts_with("TC3-"));
    (is_signed && !parts.headers.contains_key(CREDENTIALS)) || parts.uri.path().starts_with("/v1/ai/")
}

/// Authenticates a request below `/v1`. `body` is empty unless it [`needs_body`].
pub(crate) async fn admit(
    state: &GatewayState,
    (parts, body): (&Parts, &[u8]),
    request_id: &str,
    deadline: Instant,
    trace: &mut Trace,
) -> Result<Stream, Failure> {
    head::check_header_bytes(&parts.headers, state.limits.header_bytes_max)?;
    let mut segments = parts.uri.path().splitn(5, '/').skip(2);
    let (server, action) = match segments.next() {
        Some("ai") => (Server::Model, "ai.chat"),
        Some("cloudrun") => (Server::Service, "services.http"),
        _ => (Server::Function, "functions.http"),
    };
    trace.name_action(action);
    let identity = identify(state, parts, body, trace).await?;
    let holder = Holder::of(&identity.caller, identity.access.operator());
    let gate = operator::gate(state, parts, identity.access);
    let callee = Callee { env: &identity.env, name: segments.next().unwrap_or_default(), request_id, deadline };
    callee.name.clone_into(&mut trace.target);
    let verified = verify(state, &gate, identity.caller, callee).await?;
    let path = segments.next().map(|path| format!("/{path}"));
    let target = match server {
        Server::Model if parts.method != Method::POST => {
            let message = "AI providers take only POST /v1/ai/PROVIDER/chat/completions";
            return Err(Failure::new(ErrorCode::MethodNotAllowed, message, Retry::Never));
        }
        Server::Model => path.unwrap_or_default(),
        Server::Function | Server::Service => {
            let pairs = parts.uri.query().into_iter().flat_map(|query| query.split('&'));
            let pairs: Vec<&str> = pairs.filter(|pair| *pair != WEB_FUNCTION).collect();
            with_query(path.unwrap_or_else(|| "/".to_owned()), &pairs.join("&"))
        }
    };
    let sender = verified.sender(state);
    let call = FunctionCall {
        qualifier: head::text(&parts.headers, "x-qualifier").map(str::to_owned),
        ..verified.into_call(state, Source::Call, address_of(parts))?
    };
    let hides_authorization = is_only_for_node(server, parts)
        || bearer::has_secret(state, parts)
        || names_another_user(state, parts, &call).await?;
    Ok(Stream {
        server,
        lease: server.lease(state, &call, holder),
        call,
        sender,
        target,
        prefix: String::new(),
        hides_authorization,
    })
}

/// Whether `Authorization` has credentials that are only for the node. A user's token also goes to a function, which may decode it,
/// but never to a server outside the cluster.
fn is_only_for_node(server: Server, parts: &Parts) -> bool {
    let token = head::text(&parts.headers, "authorization").and_then(|value| value.strip_prefix("Bearer "));
    let is_for_function =
        matches!(server, Server::Function) && token.map(str::trim).is_some_and(bearer::is_access_token);
    !parts.headers.contains_key(CREDENTIALS) && !is_for_function
}

async fn identify(state: &GatewayState, parts: &Parts, body: &[u8], trace: &mut Trace) -> Result<Identity, Failure> {
    let credentials = head::text(&parts.headers, CREDENTIALS).map_or_else(|| rest::credentials(parts), Ok)?;
    let now_unix_ms = state.clock.now_unix_ms();
    let token = credentials.strip_prefix("Bearer ").map(str::trim);
    // A user's token names its environment, so a parameter `env` belongs to the server.
    if let Some(token) = token.filter(|token| bearer::is_access_token(token))
        && let Ok(identity) = bearer::identify(state, token, Named::default(), now_unix_ms)
    {
        trace.identify(&identity);
        return Ok(identity);
    }
    let proving = Proving { state, parts, body, credentials, members: &Members::from_entries(Vec::new()), now_unix_ms };
    proving.unchecked_identity(trace).await
}

pub(crate) fn with_query(path: String, query: &str) -> String {
    match query {
        "" => path,
        query => format!("{path}?{query}"),
    }
}

impl Stream {
    /// Sends the request to its server, and returns the response as it begins. `read` is the body if that has been read.
    pub(crate) async fn open(
        self,
        mut parts: Parts,
        body: Body,
        read: &[u8],
        polls: &Polls,
    ) -> Result<Response<Body>, Failure> {
        let ending = self.ending(polls, &parts);
        parts.extensions.insert(ending.clone());
        let has_credentials = self.call.caller != Caller::System;
        let mut response = tokio::select! {
            biased;
            response = Box::pin(self.exchange(parts, ending.limit(body), read)) => response?,
            failure = ending.wait() => return Err(failure),
        };
        if has_credentials {
            make_private(response.headers_mut());
        }
        Ok(response.map(|body| ending.limit(body)))
    }

    async fn exchange(self, mut parts: Parts, body: Body, read: &[u8]) -> Result<Response<Body>, Failure> {
        let backends = parts.extensions.get::<Arc<Backends>>().cloned().ok_or_else(|| {
            let message = "HTTP functions, services and AI providers are not available on this node";
            Failure::new(ErrorCode::ResourceNotInitial, message, Retry::Never)
        })?;
        let slot = backends.slot(&self.call)?;
        // If a function makes this request, the server may do anything with it.
        fence::mark().await?;
        let is_own_host = head::env_of_host(&parts) == Some(&self.call.env);
        let request_id = self.call.request_id.clone();
        let mut response = if self.server == Server::Model {
            // The official SDKs and the Mini Program client read the usage without asking for it.
            let is_sdk = parts.headers.contains_key(SDK_VERSION) || parts.headers.contains_key(CREDENTIALS);
            let chat = backends.upstreams.chat((&self.call, slot), &self.target, read, is_sdk);
            Box::pin(chat).await.or_else(|error| provider_refusal(error, &request_id))?
        } else {
            check_path(parts.uri.path())?;
            parts.headers = self.headers(&parts, &*backends.functions).await?;
            let mount = Mount::new(&parts, &self.target);
            parts.uri = self
                .target
                .parse()
                .map_err(|_| Failure::new(ErrorCode::InvalidParam, "the path is not valid", Retry::Never))?;
            let forwarded =
                Forwarded { call: self.call, sender: self.sender, request: Request::from_parts(parts, body), slot };
            let mut response = match self.server {
                Server::Service => Box::pin(backends.upstreams.forward(forwarded)).await?,
                _ => backends.functions.forward(forwarded).await?,
            };
            mount.rewrite(&mut response);
            response
        };
        confine(&mut response, &request_id, is_own_host);
        Ok(response)
    }

    async fn headers(&self, parts: &Parts, functions: &dyn HttpFunctions) -> Result<HeaderMap, Failure> {
        let mut own = headers::sanitized(parts);
        if self.hides_authorization {
            own.remove(header::AUTHORIZATION);
        }
        headers::set(&mut own, "x-forwarded-prefix", &self.prefix);
        own.extend(functions.try_identity_headers(&self.call).await?);
        Ok(own)
    }
}

impl Backends {
    fn slot(&self, call: &FunctionCall) -> Result<Slot, Failure> {
        self.streams.try_admit(call.address).ok_or_else(|| {
            let message = format!(
                "this node has reached its limit of {} open streams, or that for one address; close some or retry later",
                self.streams.total_max()
            );
            Failure::new(ErrorCode::ExceedConcurrentRequestLimit, message, Retry::Safe)
        })
    }
}

/// The response to a request that its provider would refuse again. OpenAI's clients retry a plain 502.
fn provider_refusal(error: ChatError, request_id: &str) -> Result<Response<Body>, Failure> {
    let status = match error.provider_status.map(u16::from) {
        Some(400 | 413 | 422) => StatusCode::BAD_REQUEST,
        // These concern the provider's settings. An SDK would take them for its own credentials.
        Some(401..=405) => StatusCode::BAD_GATEWAY,
        _ => return Err(error.failure),
    };
    let mut response = error_response(error.failure.clone(), request_id);
    *response.status_mut() = status;
    headers::set(response.headers_mut(), "x-should-retry", "false");
    response.extensions_mut().insert(error.failure);
    Ok(response)
}

/// An error of the node, which a client can tell from a response of the server. OpenAI's clients read the member `error`.
pub(crate) fn error_response(failure: Failure, request_id: &str) -> Response<Body> {
    let failure = rest::respond::as_rest_spells_it(failure);
    let error = json!({ "code": failure.code, "message": failure.message });
    let body = json!({ "code": failure.code, "message": failure.message, "requestId": request_id, "error": error });
    let code = failure.code.clone();
    let mut response = rest::respond(Err(failure), request_id).map(|_| body.to_string().into());
    headers::set(response.headers_mut(), NODE_ERROR, &*code);
    response
}

#[cfg(test)]
mod tests {
    use yunbase_base::call::{EndUser, LoginType};

    use super::*;

    #[test]
    fn a_stream_that_a_function_opens_for_a_user_ends_with_the_key_of_its_call() {
        let user =
            EndUser { uid: "ann".into(), openid: "o-1".into(), login_type: LoginType::Wechat, session: "s".into() };
        let key = Holder::Key("k".into());
        assert_eq!(holder_of_stream(1, &Caller::User(user.into()), key.clone()), key);
        assert_eq!(holder_of_stream(1, &Caller::Administrator { key_id: "k".into() }, key), Holder::Nobody);
    }
}
