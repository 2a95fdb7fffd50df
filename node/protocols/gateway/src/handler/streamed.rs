//! The wrapper around requests that may become streams. The gateway's permits and deadline cover only their admission; after that
//! the proxy's own limits apply.

use std::sync::Arc;
use std::time::Instant;

use axum::body::Body;
use axum::extract::Request;
use axum::http::Response;
use yunbase_base::call::Failure;
use yunbase_base::error_code::ErrorCode;
use yunbase_net::{compression, head};

use super::{DeadlineExtension, Gateway, Trace, log};
use crate::functions::http_access::{self, Resolved};
use crate::streams;

/// How a request for a path goes on.
enum Next {
    Respond(Response<Body>),
    Stream(Box<Resolved>, Body),
}

impl Gateway {
    /// Has a function answer a request for one of its paths.
    pub(super) async fn access(self: Arc<Self>, request: Request) -> Response<Body> {
        let began = Instant::now();
        let (mut parts, body) = request.into_parts();
        let patience = DeadlineExtension::default();
        parts.extensions.insert(patience.clone());
        let (state, limits) = (&self.state, &self.state.limits);
        let request_id = head::request_id(&parts, limits.request_id_bytes_max);
        let (id, deadline) = (request_id.as_str(), began + limits.request_deadline);
        let mut trace = Trace::default();
        trace.name_action("functions.http");
        let work = async {
            let mut resolved = http_access::resolve(state, &parts, id, deadline, &mut trace).await;
            if is_unknown_env(&resolved) {
                state.keys.catch_up(deadline).await;
                resolved = http_access::resolve(state, &parts, id, deadline, &mut trace).await;
            }
            match resolved {
                Ok(resolved) if resolved.is_server => Ok(Next::Stream(Box::new(resolved), body)),
                resolved => {
                    // Also before an error, which a client that is still writing might not read.
                    let (body, _) = self.receive(body, &patience).await?;
                    let called = Box::pin(resolved?.call(state, &parts, &body.bytes));
                    called.await.map(Next::Respond)
                }
            }
        };
        let outcome = match Box::pin(self.bounded(&parts, id, deadline, &patience, work)).await {
            Ok(Next::Respond(response)) => self.outgoing.hold(response).await,
            Ok(Next::Stream(resolved, body)) => {
                let stream = resolved.into_stream(state, &parts);
                stream.open(parts, body, &[], &self.polls).await
            }
            Err(failure) => Err(failure),
        };
        self.finish(outcome, id, &trace, began)
    }

    /// Streams a request below `/v1` to its server.
    pub(super) async fn stream(self: Arc<Self>, request: Request) -> Response<Body> {
        let began = Instant::now();
        let (parts, mut body) = request.into_parts();
        let (state, limits) = (&self.state, &self.state.limits);
        let request_id = head::request_id(&parts, limits.request_id_bytes_max);
        let (id, deadline) = (request_id.as_str(), began + limits.request_deadline);
        let (mut trace, mut held) = (Trace::default(), None);
        let patience = DeadlineExtension::default();
        let work = async {
            let mut deadline = deadline;
            if streams::needs_body(&parts) {
                let (read, later) = self.receive(std::mem::take(&mut body), &patience).await?;
                (held, deadline) = (Some(read), later);
            }
            let request = (&parts, held.as_ref().map_or(&[][..], |held| &held.bytes));
            let admitted = streams::admit(state, request, id, deadline, &mut trace).await;
            if !is_unknown_env(&admitted) {
                return admitted;
            }
            state.keys.catch_up(deadline).await;
            streams::admit(state, request, id, deadline, &mut trace).await
        };
        let outcome = match Box::pin(self.bounded(&parts, id, deadline, &patience, work)).await {
            Ok(stream) => {
                // `held` keeps its share of the memory for bodies until the response begins.
                let read = held.as_mut().map(|held| bytes::Bytes::from(std::mem::take(&mut held.bytes)));
                let body = read.clone().map_or(body, Body::from);
                stream.open(parts, body, &read.unwrap_or_default(), &self.polls).await
            }
            Err(failure) => Err(failure),
        };
        self.finish(outcome, id, &trace, began)
    }

    fn finish(
        &self,
        outcome: Result<Response<Body>, Failure>,
        request_id: &str,
        trace: &Trace,
        began: Instant,
    ) -> Response<Body> {
        // The refusal of an AI provider is a response already.
        let failure = match &outcome {
            Ok(response) => response.extensions().get::<Failure>(),
            Err(failure) => Some(failure),
        };
        log(&self.state, failure.map_or(Ok(0), Err), request_id, trace, began);
        let mut response = outcome.unwrap_or_else(|failure| streams::error_response(failure, request_id));
        compression::allow(&mut response);
        response
    }
}

/// Another node may have created the environment a moment ago.
fn is_unknown_env<T>(outcome: &Result<T, Failure>) -> bool {
    matches!(outcome, Err(failure) if failure.code == ErrorCode::InvalidEnv)
}
