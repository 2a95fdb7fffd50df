//! The response to a request that is refused for overload, and what the owner learns of it. A refusal has no log line or span of its own.

use std::time::{Duration, Instant};

use axum::body::Body;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response;
use futures::StreamExt as _;
use parking_lot::Mutex;
use yunbase_auth::{AuthError, Reason};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::failure_kind::FailureKind;
use yunbase_load::Bottleneck;
use yunbase_net::limits::Limits;
use yunbase_net::{head, relay};

use super::claim::Protocol;
use crate::{GatewayState, envelope, functions, rest, streams};

const OF_NODE: &str = "this node is overloaded and has not started the request; retry later";
const OF_FUNCTION: &str = "the function gets more calls than it can serve and has not started this one; retry later";
/// How often a lasting overload gets an event and a log line.
const REPORT_EVERY: Duration = Duration::from_secs(600);

/// The refusals since the node started.
#[derive(Default)]
pub struct Refusals(Mutex<[Tally; 2]>);

#[derive(Default)]
struct Tally {
    count: u64,
    latest: Option<Instant>,
    reported: Option<Instant>,
}

impl Refusals {
    /// Their numbers, by the name of the bottleneck.
    pub fn counts(&self) -> [(&'static str, u64); 2] {
        let [node, function] = &*self.0.lock();
        [("node", node.count), ("function", function.count)]
    }

    /// The time since the last one.
    pub fn age(&self) -> Option<Duration> {
        let [node, function] = &*self.0.lock();
        Some(node.latest.max(function.latest)?.elapsed())
    }

    /// Counts one.
    pub(super) fn count(&self, state: &GatewayState, bottleneck: Bottleneck, env: &str, function: &str) {
        let (now, mut tallies) = (Instant::now(), self.0.lock());
        let (tally, env, function) = match bottleneck {
            Bottleneck::Node => (&mut tallies[0], "", ""),
            Bottleneck::Function => (&mut tallies[1], env, function),
        };
        (tally.count, tally.latest) = (tally.count + 1, Some(now));
        if tally.reported.is_none_or(|reported| now - reported >= REPORT_EVERY) {
            tally.reported = Some(now);
            tracing::warn!(env, function, "overloaded; refusing some requests");
            yunbase_insight::overloads::note(&state.recorder, env, function, state.clock.now_unix_ms());
        }
    }
}

pub(super) fn failure(protocol: Protocol, parts: &Parts, bottleneck: Bottleneck) -> Failure {
    // This code promises that the call has not run, so clients start it anew, which is cheaper than a later attempt.
    let code = match protocol {
        Protocol::Functions | Protocol::Http if functions::is_first_attempt(parts) => {
            ErrorCode::FunctionExceedResourceLimit
        }
        Protocol::Stream if bottleneck == Bottleneck::Function => ErrorCode::FunctionExceedResourceLimit,
        _ => ErrorCode::ExceedConcurrentRequestLimit,
    };
    let message = match bottleneck {
        Bottleneck::Node => OF_NODE,
        Bottleneck::Function => OF_FUNCTION,
    };
    Failure::new(code, message, Retry::Safe).with_kind(FailureKind::Overloaded)
}

/// Whether it is from [`failure`].
pub(crate) fn is_refusal(failure: &Failure) -> bool {
    failure.kind() == Some(&FailureKind::Overloaded)
}

/// Counts a request that no handler has seen, and responds as its handler would.
pub(super) fn respond(
    state: &GatewayState,
    protocol: Protocol,
    parts: &Parts,
    env: &str,
    failure: Failure,
) -> Response {
    state.recorder.meter(env).request_ended(Duration::ZERO, true);
    let id = match protocol {
        Protocol::Functions => functions::request_id(parts, state.limits.request_id_bytes_max),
        _ => head::request_id(parts, state.limits.request_id_bytes_max),
    };
    in_form_of(protocol, parts, failure, &id)
}

/// The response to any request of an app while the node serves none. `failure` must be safe to retry.
pub fn refuse_unserved(parts: &Parts, failure: Failure) -> Response {
    let id = head::request_id(parts, Limits::default().request_id_bytes_max);
    let protocol = Protocol::of(&Request::from_parts(parts.clone(), Body::empty()));
    let mut response = in_form_of(protocol.unwrap_or(Protocol::Http), parts, failure, &id);
    // Unlike a timeout, this status tells a proxy that the request has had no effect.
    if response.status() == StatusCode::GATEWAY_TIMEOUT {
        *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
    }
    let headers = response.headers_mut();
    headers.insert(relay::REFUSED, HeaderValue::from_static("unavailable"));
    headers.insert(header::RETRY_AFTER, HeaderValue::from_static(super::RETRY_AFTER_S));
    response
}

fn in_form_of(protocol: Protocol, parts: &Parts, failure: Failure, id: &str) -> Response {
    match protocol {
        Protocol::Admin | Protocol::Web => envelope::respond(&Err(failure), id, &parts.headers),
        Protocol::Database => rest::respond_to_failure(parts, failure, id),
        Protocol::Storages | Protocol::Functions => rest::respond(Err(failure), id),
        Protocol::Stream | Protocol::Http => streams::error_response(failure, id),
        Protocol::SignIn => yunbase_auth::rest::respond(Err(AuthError::new(Reason::Unavailable, failure.message)), id),
    }
}

/// Reads a body to its end. Otherwise the connection would be closed, and a retry would cost a TLS handshake.
pub(super) async fn discard(body: Body, limits: &Limits) {
    let (mut pieces, mut bytes) = (body.into_data_stream(), 0);
    let read = async {
        while bytes <= limits.body_bytes_max
            && let Some(Ok(piece)) = pieces.next().await
        {
            bytes += piece.len();
        }
    };
    let _ = tokio::time::timeout(limits.body_idle_timeout, read).await;
}
