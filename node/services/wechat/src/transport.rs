//! HTTP requests to WeChat, with limits on their number, duration and response size.
//!
//! URLs contain access tokens and bodies contain secrets, so neither appears in a log or in an error.

use std::time::{Duration, Instant};

use bytes::Bytes;
use http::Response;
use tokio::sync::Semaphore;
use yunbase_net::outbound::{Outbound, OutboundError};

use crate::error::{Error, Result};

/// The media type of request bodies.
pub(crate) const JSON: &str = "application/json";

/// Requests in progress on one node. Others wait, because a function may send hundreds of messages at once.
const REQUESTS_MAX: usize = 64;
/// Below the gateway's deadline, so that the caller learns that the delay was WeChat's.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// The largest responses are images of a few hundred kilobytes.
pub(crate) const RESPONSE_BYTES_MAX: usize = 4 << 20;

/// Sends requests to WeChat.
pub(crate) struct Transport {
    client: Outbound,
    permits: Semaphore,
}

impl Transport {
    pub(crate) fn new() -> std::result::Result<Self, rustls::Error> {
        Ok(Self { client: Outbound::new()?, permits: Semaphore::new(REQUESTS_MAX) })
    }

    /// Returns the whole response, whatever its status.
    pub(crate) async fn send(
        &self,
        request: http::request::Builder,
        body: Bytes,
        deadline: Instant,
    ) -> Result<Response<Bytes>> {
        self.send_limited(request, body, deadline, RESPONSE_BYTES_MAX).await
    }

    /// The same, for a response of up to `bytes_max`.
    pub(crate) async fn send_limited(
        &self,
        request: http::request::Builder,
        body: Bytes,
        deadline: Instant,
        bytes_max: usize,
    ) -> Result<Response<Bytes>> {
        let request = request
            .body(body)
            .map_err(|error| Error::Argument(format!("cannot build the request to WeChat: {error}")))?;
        let host = request.uri().host().unwrap_or_default().to_owned();
        let exchange = async {
            let _permit = self.permits.acquire().await;
            let response = self.client.send(request, bytes_max).await;
            response.map_err(|error| match error {
                OutboundError::Unreachable(cause) => {
                    Error::Unavailable(format!("cannot reach WeChat at {host}: {cause}"))
                }
                OutboundError::Body => Error::Unavailable(format!(
                    "the response from {host} is incomplete or larger than {bytes_max} bytes"
                )),
            })
        };
        let deadline = deadline.min(Instant::now() + REQUEST_TIMEOUT);
        let outcome = tokio::time::timeout_at(deadline.into(), exchange).await;
        outcome.unwrap_or_else(|_| {
            Err(Error::Unavailable(format!(
                "WeChat at {host} did not respond in time; the request may or may not have taken effect"
            )))
        })
    }
}

/// Refuses a base URL to which a path cannot be appended.
pub(crate) fn check_base_url(url: &str) -> Result<()> {
    yunbase_net::outbound::check_base_url(url).map_err(Error::Argument)
}

/// 32 random hexadecimal digits.
pub(crate) fn nonce() -> String {
    hex::encode(rand::random::<[u8; 16]>())
}
