//! The HTTP client for requests to outside services such as WeChat. It trusts the machine's certificate authorities.
//!
//! URLs and bodies may contain secrets, so neither appears in an error. Callers limit the duration and number of requests.

use std::time::Duration;

use axum::body::Bytes;
use http::{HeaderValue, Request, Response, header};
use http_body_util::{BodyExt as _, Full, Limited};
use yunbase_outbound::{Client, ClientBuilder, public_client_config};

/// Shorter than the idle timeouts of common proxies, so that a pooled connection is still open.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// WeChat Pay refuses requests without one.
const USER_AGENT: &str = concat!("yunbase/", env!("CARGO_PKG_VERSION"));

/// Why a request has no response.
#[derive(Debug)]
pub enum OutboundError {
    /// The connection or the request failed, for this reason.
    Unreachable(String),
    /// The response is incomplete or over the limit.
    Body,
}

/// A pool of HTTP and HTTPS connections.
pub struct Outbound(Client<Full<Bytes>>);

impl Outbound {
    /// Loads the machine's certificate authorities.
    pub fn new() -> Result<Self, rustls::Error> {
        let client = ClientBuilder::new(public_client_config()?).idle_timeout(IDLE_TIMEOUT);
        Ok(Self(client.build()))
    }

    /// Returns the whole response, whatever its status.
    pub async fn send(
        &self,
        mut request: Request<Bytes>,
        response_bytes_max: usize,
    ) -> Result<Response<Bytes>, OutboundError> {
        let user_agent = HeaderValue::from_static(USER_AGENT);
        request.headers_mut().insert(header::USER_AGENT, user_agent);
        let response = self.0.request(request.map(Full::new)).await;
        let response =
            response.map_err(|error| OutboundError::Unreachable(root_cause(&error).to_string()))?;
        let (head, body) = response.into_parts();
        let body = Limited::new(body, response_bytes_max).collect().await;
        let body = body.map_err(|_| OutboundError::Body)?;
        Ok(Response::from_parts(head, body.to_bytes()))
    }
}

/// The innermost error. The outer ones only name the step that failed.
pub fn root_cause<'a>(error: &'a (dyn std::error::Error + 'static)) -> &'a dyn std::error::Error {
    let causes = std::iter::successors(Some(error), |error| error.source());
    causes.last().unwrap_or(error)
}
