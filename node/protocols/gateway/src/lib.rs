//! The CloudBase HTTP protocol, as the official SDKs speak it: actions on `POST /admin` and `POST /web`, the REST
//! endpoints under `/v1`, HTTP access to functions, WeChat's API under `/tcb`, and streams to HTTP functions, services and AI providers.
//!
//! This crate turns an HTTP request into an authenticated [`Call`](yunbase_base::call::Call): it checks limits, signatures
//! and tokens, and converts between EJSON and BSON. Each action is answered with HTTP 200 and one JSON object that carries
//! a request id; each REST call with its own status and the same object.
//!
//! It must never access Raft or chunks directly. All work goes through the interfaces in [`GatewayState`].

mod actions;
mod admin;
mod bearer;
mod client_credential;
mod envelope;
mod environment;
mod form;
mod function_hosts;
mod functions;
mod handler;
mod leases;
mod no_store;
mod operator;
mod outgoing;
mod overload;
mod params;
mod rest;
mod signature;
mod statements;
mod storage;
mod streams;
mod tcb;
mod trials;
mod unknown;
mod web;
mod wechat;
mod ws_sign;

use std::sync::Arc;
use std::time::Instant;

use axum::Router;
use axum::routing::{any, post};
use yunbase_auth::Auth;
use yunbase_auth::operators::Operators;
use yunbase_base::call::{Caller, Execute, Failure, KeyDirectory, TokenVerifier};
use yunbase_base::clock::Clock;
use yunbase_base::functions::call::FunctionBackend;
use yunbase_base::transact::Transact;
use yunbase_files::FileService;
use yunbase_files::transfer::TransferState;
use yunbase_insight::Recorder;
use yunbase_net::large::LargeRequests;
use yunbase_net::limits::Limits;
use yunbase_realtime::Tickets;

pub use self::function_hosts::FunctionHosts;
pub use self::handler::with_traced_sign_ins;
pub use self::no_store::no_store_by_default;
pub use self::overload::{Control as OverloadControl, Overload, Refusals, refuse_unserved};
pub use self::streams::Backends;
pub use self::trials::{ScriptWrites, trial_routes};
pub use self::unknown::with_named_errors;

/// What the gateway needs from the node around it.
#[derive(Clone)]
pub struct GatewayState {
    /// Carries out authenticated calls.
    pub execute: Arc<dyn Execute>,
    /// Knows keys and environments.
    pub keys: Arc<dyn KeyDirectory>,
    /// Judges the access tokens of end users.
    pub tokens: Arc<dyn TokenVerifier>,
    /// End users, for the actions that ask about them; `None` where there is no login.
    pub auth: Option<Arc<Auth>>,
    /// Operators and the audit log; `None` where there is no cluster.
    pub operators: Option<Arc<Operators>>,
    /// Keeps transactions.
    pub transactions: Arc<dyn Transact>,
    /// Files; `None` where there is no cluster.
    pub files: Option<Arc<FileService>>,
    /// Content of files, for the calls that carry it; `None` where there is no cluster.
    pub transfers: Option<TransferState>,
    /// Functions; `None` where there is no cluster.
    pub functions: Option<FunctionBackend>,
    /// Gives out tickets for sockets.
    pub tickets: Tickets,
    /// Where requests with a large body run.
    pub large_requests: Arc<LargeRequests>,
    /// Counts requests.
    pub recorder: Arc<Recorder>,
    /// The time source for signature windows and server dates.
    pub clock: Arc<dyn Clock>,
    /// Every bound of the gateway.
    pub limits: Limits,
}

impl GatewayState {
    /// Refuses an end user whose session has ended, on whatever node that was.
    async fn check_session(
        &self,
        caller: &Caller,
        env: &str,
        request_id: &str,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let (Some(auth), Caller::User(user)) = (&self.auth, caller) else {
            return Ok(());
        };
        let left = deadline.saturating_duration_since(Instant::now());
        let scope = auth.scope(env, request_id, left, None)?;
        Ok(auth.check_session(&scope, user).await?)
    }
}

/// The gateway's routes: `POST /admin`, `POST /web`, everything under `/v1/database`, `/v1/storages`, `/v1/functions`,
/// `/v1/cloudrun` and `/v1/ai`, and the paths of functions under `/http`. Calls to WeChat need an `Arc<yunbase_wechat::Wechat>` as
/// a request extension, and streams an `Arc<Backends>`.
pub fn router(state: GatewayState) -> Router {
    if let Some(files) = &state.files {
        yunbase_files::issuers::check_with(files, Arc::new(leases::FileLeases(state.leases())));
    }
    let door = Arc::new(handler::Gateway::new(state));
    Router::new()
        .route("/admin", post(handler::admin))
        .route("/web", post(handler::web))
        .route("/v1/database/{*path}", any(handler::rest))
        .route("/v1/storages/{*path}", any(handler::storages))
        .route("/v1/functions/{name}", any(handler::functions))
        .route("/v1/functions/{name}/", any(handler::functions))
        .route("/v1/functions/{name}/{*path}", any(handler::functions))
        .route("/v1/cloudrun/{*path}", any(handler::stream))
        .route("/v1/ai/{*path}", any(handler::stream))
        .route(client_credential::PATH, post(handler::client_credential))
        .route("/tcb/{name}", any(handler::server_api))
        .route("/cgi-bin/token", any(handler::server_api))
        .route("/cgi-bin/stable_token", any(handler::server_api))
        .route("/wechat/api/{env}/{*path}", any(handler::server_api))
        .route("/http/{env}", any(handler::http_access))
        .route("/http/{env}/", any(handler::http_access))
        .route("/http/{env}/{*path}", any(handler::http_access))
        .with_state(door)
}

#[cfg(test)]
mod documents_test;
#[cfg(test)]
mod fake_backend;
#[cfg(test)]
mod fuzz_test;
#[cfg(test)]
mod rest_test;
#[cfg(test)]
mod router_test;
#[cfg(test)]
mod web_test;
