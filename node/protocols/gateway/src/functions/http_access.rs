//! `/http/{env}/{path}`: finds the function that owns a path and the caller, if the request names one.

use std::sync::Arc;
use std::time::Instant;

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Response, header};
use serde_json::Value;
use yunbase_auth::lease::Holder;
use yunbase_base::call::{Caller, Failure, Retry};
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::{Arrival, FunctionCall, Source};
use yunbase_base::system_store::Scope;
use yunbase_files::caching::make_private;
use yunbase_net::{head, own_cors};
use yunbase_proxy::headers::{self, CREDENTIALS};
use yunbase_proxy::{Route, check_path, visitor_refused};

use super::caller::{Callee, Verified, verify};
use super::http_event::{event, response};
use super::{address_of, door, wait_longer};
use crate::environment::Named;
use crate::function_hosts::AtRoot;
use crate::handler::Trace;
use crate::streams::{Server, Stream, names_another_user, with_query};
use crate::{Backends, GatewayState, bearer, operator, overload, rest};

/// Where such paths begin.
pub(crate) const ROOT: &str = "/http/";
/// Keeps pages of functions from acting as the console, which has the same address: they get an origin of their own. Where the
/// environment has a host of its own (`demo.example.com`), there is no console.
const SANDBOX: &str = "sandbox allow-scripts allow-forms allow-popups allow-modals allow-downloads";

/// A request whose function is known.
pub(crate) struct Resolved {
    /// Without an event.
    call: FunctionCall,
    /// The function that makes the call.
    sender: Option<String>,
    /// The credential of the request.
    holder: Holder,
    /// What the function sees.
    path: String,
    pub(crate) is_server: bool,
    /// Whether `Authorization` must not reach the function, because it holds a secret of the cluster or names another user.
    hides_authorization: bool,
}

/// Finds the function of a request, and its caller.
pub(crate) async fn resolve(
    state: &GatewayState,
    parts: &Parts,
    request_id: &str,
    deadline: Instant,
    trace: &mut Trace,
) -> Result<Resolved, Failure> {
    head::check_header_bytes(&parts.headers, state.limits.header_bytes_max)?;
    let below = parts.uri.path().strip_prefix(ROOT).unwrap_or_default();
    let (env, path) = below.split_once('/').unwrap_or((below, ""));
    let aliased = state.keys.resolve_alias(env, None);
    let env = aliased.as_deref().unwrap_or(env);
    let is_name = env.len() <= state.limits.name_bytes_max;
    if !is_name || env == CLUSTER_ENV || !state.keys.has_env(env) {
        let message = "the environment does not exist; function paths have the form `/http/{env}/{path}`";
        return Err(Failure::new(ErrorCode::InvalidEnv, message, Retry::Never));
    }
    env.clone_into(&mut trace.env);
    let scope = Scope { env: env.to_owned(), request_id: request_id.to_owned() };
    let path = format!("/{path}");
    let route = route(state, parts, &scope, &path).await;
    let route = route.inspect_err(|_| trace.target.clone_from(&path))?;
    trace.target.clone_from(&route.record.function);
    overload::admit_call(parts, env, &route.record.function)?;
    let callee = Callee { env, name: &route.record.function, request_id, deadline };
    let verified = match (caller(state, parts, callee).await, route.needs_credentials) {
        (Ok(verified), true) => match verified.caller() {
            Caller::User(user) if user.is_visitor() => return Err(visitor_refused()),
            _ => verified,
        },
        (Err(failure), true) => return Err(failure),
        (Ok(verified), false) if matches!(verified.caller(), Caller::User(_)) => verified,
        // An open path may use the header for purposes of its own.
        (_, false) => Verified::stranger(callee),
    };
    let (sender, holder) = (verified.sender(state), Holder::of(verified.caller(), None));
    let call = verified.into_call(state, Source::Http, address_of(parts))?;
    let hides_authorization = bearer::has_secret(state, parts)
        || (route.needs_credentials && names_another_user(state, parts, &call).await?);
    Ok(Resolved {
        sender,
        holder,
        call,
        hides_authorization,
        path: route.record.event_path(&path),
        is_server: route.is_server,
    })
}

async fn route(state: &GatewayState, parts: &Parts, scope: &Scope, path: &str) -> Result<Route, Failure> {
    let route = match parts.extensions.get::<Arc<Backends>>() {
        Some(backends) => backends.functions.route(scope, path).await?,
        None => door(state)?.paths.route(scope, path).await?.map(|record| Route {
            record,
            is_server: false,
            needs_credentials: false,
        }),
    };
    let route = route.ok_or_else(|| {
        let message = "no function is mapped to this path; set a path when deploying the function";
        Failure::new(ErrorCode::PathNotFound, message, Retry::Never)
    })?;
    if route.needs_credentials {
        check_path(path)?;
    }
    Ok(route)
}

/// The user or the key whose bearer token is in the request.
async fn caller<'a>(state: &GatewayState, parts: &Parts, callee: Callee<'a>) -> Result<Verified<'a>, Failure> {
    let credentials = head::text(&parts.headers, CREDENTIALS).map_or_else(|| rest::credentials(parts), Ok)?;
    let token = credentials.strip_prefix("Bearer ").unwrap_or(credentials).trim();
    let named = Named::stating(callee.env.to_owned(), parts);
    let identity = bearer::identify(state, token, named, state.clock.now_unix_ms())?;
    let gate = operator::gate(state, parts, identity.access);
    verify(state, &gate, identity.caller, callee).await
}

impl Resolved {
    /// Calls a function that handles events.
    pub(crate) async fn call(
        self,
        state: &GatewayState,
        parts: &Parts,
        body: &[u8],
    ) -> Result<Response<Body>, Failure> {
        let (env, request_id) = (self.call.env.clone(), self.call.request_id.clone());
        let mut event = event(parts, &self.path, body, &env, &request_id)?;
        if self.hides_authorization {
            for member in ["headers", "multiValueHeaders"] {
                event[member].as_object_mut().map(|all| all.shift_remove("authorization"));
            }
        }
        let has_credentials = self.call.caller != Caller::System;
        let call = FunctionCall { event: event.to_string().into(), deadline: wait_longer(parts), ..self.call };
        let calls = &door(state)?.calls;
        let answer = calls.call_from(self.sender, call, Arrival::now()).await?;
        let mut response = response(serde_json::from_slice(&answer.result).unwrap_or(Value::Null))?;
        if has_credentials {
            make_private(response.headers_mut());
        }
        confine(&mut response, &request_id, head::env_of_host(parts) == Some(&env));
        Ok(response)
    }

    /// The request to a function that is a server.
    pub(crate) fn into_stream(self, state: &GatewayState, parts: &Parts) -> Stream {
        let mut seen = parts.uri.path();
        if parts.extensions.get::<AtRoot>().is_some() {
            seen = &seen[ROOT.len() + self.call.env.len()..];
        }
        Stream {
            server: Server::Function,
            lease: Server::Function.lease(state, &self.call, self.holder),
            hides_authorization: self.hides_authorization,
            prefix: seen.strip_suffix(&self.path).unwrap_or(seen).to_owned(),
            target: with_query(self.path, parts.uri.query().unwrap_or_default()),
            call: self.call,
            sender: self.sender,
        }
    }
}

/// Completes the response of a function or a service, whose own CORS headers stay as they are.
pub(crate) fn confine(response: &mut Response<Body>, request_id: &str, is_own_host: bool) {
    own_cors::keep(response);
    headers::set(response.headers_mut(), "x-request-id", request_id);
    if !is_own_host {
        let sandbox = HeaderValue::from_static(SANDBOX);
        response.headers_mut().append(header::CONTENT_SECURITY_POLICY, sandbox);
    }
}
