//! The wrapper around requests in the form of WeChat's server APIs.

use std::sync::Arc;
use std::time::Instant;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::Response;
use yunbase_base::error_code::ErrorCode;
use yunbase_net::{compression, head};

use super::{DeadlineExtension, Gateway, Trace, log};
use crate::tcb;

/// `/tcb/{name}`, the two token endpoints, and everything below [`tcb::BASE`].
pub(crate) async fn server_api(State(gateway): State<Arc<Gateway>>, request: Request) -> Response<Body> {
    let (began, patience) = (Instant::now(), DeadlineExtension::default());
    let (mut parts, body) = request.into_parts();
    parts.extensions.insert(patience.clone());
    let (state, limits) = (&gateway.state, &gateway.state.limits);
    let request_id = &head::request_id(&parts, limits.request_id_bytes_max);
    let (deadline, mut trace) = (began + limits.request_deadline, Trace::default());
    let work = async {
        let (body, deadline) = gateway.receive(body, &patience).await?;
        let request = tcb::Request { state, parts: &parts, body: &body.bytes, request_id, deadline };
        let mut outcome = request.answer(&mut trace).await;
        // Another node may have created the environment a moment ago.
        if matches!(&outcome, Err(refusal) if refusal.failure.code == ErrorCode::InvalidEnv) {
            state.keys.catch_up(deadline).await;
            outcome = request.answer(&mut trace).await;
        }
        Ok(match outcome {
            Ok(response) => Ok(gateway.outgoing.hold(response).await?),
            refused => refused,
        })
    };
    let outcome = Box::pin(gateway.bounded(&parts, request_id, deadline, &patience, work)).await;
    let outcome = outcome.unwrap_or_else(|failure| Err(failure.into()));
    let logged = outcome.as_ref().map(|_| 0).map_err(|refusal| &refusal.failure);
    log(state, logged, request_id, &trace, began);
    let mut response = outcome.unwrap_or_else(|refusal| refusal.response(request_id));
    if trace.allows_compression() {
        compression::allow(&mut response);
    }
    response
}
