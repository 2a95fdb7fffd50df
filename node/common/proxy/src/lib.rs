//! Streams requests to a server behind the node, and its responses back: HTTP functions, outside services and AI providers.
//!
//! Each direction holds a few buffers, so a slow reader slows its writer down. Silence on either side ends the exchange. A request
//! that may have reached the server is never repeated. This crate must never decide who a caller is or what it may call.

mod address;
mod body;
mod ending;
mod exchange;
pub mod headers;
mod progress;
mod tunnel;

use axum::body::Body;
use futures::future::BoxFuture;
use http::{HeaderMap, Request, Response};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::FunctionCall;
use yunbase_base::functions::paths::PathRecord;
use yunbase_base::system_store::Scope;
use yunbase_net::connections::Slot;

pub use self::address::ServerAddress;
pub use self::body::{BoxError, Outgoing, relay};
pub use self::ending::Ending;
pub use self::exchange::{Upstream, check_path};

/// An authenticated request on its way to a server.
pub struct Forwarded {
    /// Who calls, and the name of what is called. It has no event.
    pub call: FunctionCall,
    /// The function that makes the call.
    pub sender: Option<String>,
    /// Its URI is the path and query that the server is to see, and its identity headers are true.
    pub request: Request<Body>,
    /// Its place among the open streams of the node.
    pub slot: Slot,
}

/// The function that serves a path.
#[derive(Debug, Clone)]
pub struct Route {
    /// The path that matched.
    pub record: PathRecord,
    /// Whether the function is an HTTP server instead of a handler of events.
    pub is_server: bool,
    /// Whether the path is closed to callers without credentials.
    pub needs_credentials: bool,
}

/// The refusal of a visitor on a path that [needs credentials](Route::needs_credentials).
pub fn visitor_refused() -> Failure {
    let message = "a publishable key does not open this path; sign in and send the access token, or send a secret key";
    Failure::new(ErrorCode::MissingCredentials, message, Retry::Never)
}

/// The part of the function tier that speaks HTTP. `yunbase-functions` implements it.
pub trait HttpFunctions: Send + Sync + 'static {
    /// The longest route that matches `path`, by this node's replica. A deploy waits until the replicas have its routes.
    fn route<'a>(&'a self, scope: &'a Scope, path: &'a str) -> BoxFuture<'a, Result<Option<Route>, Failure>>;

    /// The headers that describe the caller of `call` to a server.
    fn identity_headers<'a>(&'a self, call: &'a FunctionCall) -> BoxFuture<'a, HeaderMap>;

    /// Like [`Self::identity_headers`], but fails if the caller's ids cannot be read.
    fn try_identity_headers<'a>(&'a self, call: &'a FunctionCall) -> BoxFuture<'a, Result<HeaderMap, Failure>> {
        let headers = self.identity_headers(call);
        Box::pin(async { Ok(headers.await) })
    }

    /// Fails with `PERMISSION_DENIED` if the function no longer admits the user, visitor or stranger who made `call` directly.
    fn readmit<'a>(&'a self, _call: &'a FunctionCall) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Applies the invoke rule and quotas, starts the function's server if none runs, and returns its response as it begins.
    fn forward(&self, forwarded: Forwarded) -> BoxFuture<'_, Result<Response<Body>, Failure>>;
}
