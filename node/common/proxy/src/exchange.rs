//! One request to a server and its response.

use std::time::Duration;

use axum::body::{Body, HttpBody as _};
use futures::TryStreamExt as _;
use http::{Request, Response, StatusCode, Version};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper_util::client::legacy::ResponseFuture;
use percent_encoding::percent_decode_str;
use tokio::time::{sleep, timeout};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_net::outbound::root_cause;

use crate::body::{BoxError, Outgoing, relay};
use crate::ending::Ending;
use crate::headers::{NODE_ERROR, is_websocket, remove_hop_by_hop};
use crate::progress::Progress;
use crate::tunnel;

/// A response of a known length up to this is sent in one write with its head, and needs no task.
const WHOLE_BYTES_MAX: u64 = 64 << 10;
/// Longest that a request may take until its response begins, however steadily it is uploaded.
const UPLOAD_MAX: Duration = Duration::from_secs(1800);
/// A WebSocket may be silent for at least this long. Common libraries send a ping far more often.
const WEBSOCKET_IDLE_MIN: Duration = Duration::from_secs(300);

/// A server behind the node.
pub struct Upstream<'a> {
    /// `function`, `service` or `AI provider`, for messages.
    pub kind: &'static str,
    /// Its name.
    pub name: &'a str,
    /// Longest that no byte may pass.
    pub idle_max: Duration,
}

impl Upstream<'_> {
    /// Passes `request` on through `send`, and returns the response as it begins. `held` is dropped when the exchange is over.
    pub async fn forward(
        &self,
        mut request: Request<Body>,
        send: impl FnOnce(Request<Outgoing>) -> ResponseFuture,
        held: impl Send + 'static,
    ) -> Result<Response<Body>, Failure> {
        let upgrade = is_websocket(request.version(), request.headers());
        let upgrade = upgrade.then(|| hyper::upgrade::on(&mut request));
        let ending = request.extensions_mut().remove::<Ending>();
        remove_hop_by_hop(request.headers_mut(), upgrade.is_some());
        let mut response = self.send(request, send).await?;
        let is_switching = response.status() == StatusCode::SWITCHING_PROTOCOLS;
        remove_hop_by_hop(response.headers_mut(), is_switching);
        response.headers_mut().remove(NODE_ERROR);
        // Some servers answer with HTTP/1.0, which would close the client's connection.
        *response.version_mut() = Version::default();
        if is_switching {
            let client = upgrade.ok_or_else(|| self.failed("switched protocols unasked"))?;
            let server = hyper::upgrade::on(&mut response);
            let idle_max = self.idle_max.max(WEBSOCKET_IDLE_MIN);
            tokio::spawn(async move {
                tunnel::run(client, server, idle_max, ending).await;
                drop(held);
            });
            return Ok(response.map(|_| Body::empty()));
        }
        let (head, body) = response.into_parts();
        let body = match body.size_hint().exact() {
            Some(..=WHOLE_BYTES_MAX) => self.read(body, WHOLE_BYTES_MAX as usize).await?.into(),
            _ => {
                let pieces = body.into_data_stream().map_err(BoxError::from);
                relay(pieces, self.idle_max, held)
            }
        };
        Ok(Response::from_parts(head, body))
    }

    /// Sends `request` as it is, and waits for the head of the response. Dropping the response ends the request.
    pub async fn send(
        &self,
        mut request: Request<Body>,
        send: impl FnOnce(Request<Outgoing>) -> ResponseFuture,
    ) -> Result<Response<Incoming>, Failure> {
        *request.version_mut() = Version::HTTP_11;
        let progress = Progress::start();
        let uploading = progress.clone();
        let request = request.map(|body| {
            let body = body.map_frame(move |frame| {
                uploading.record();
                frame
            });
            body.map_err(BoxError::from).boxed_unsync()
        });
        tokio::select! {
            biased;
            response = send(request) => response.map_err(|error| {
                let what = if error.is_connect() { "cannot be reached" } else { "did not respond" };
                self.failed(&format!("{what} ({})", root_cause(&error)))
            }),
            () = progress.stalled(self.idle_max) => Err(self.timed_out(self.idle_max)),
            () = sleep(UPLOAD_MAX) => Err(self.timed_out(UPLOAD_MAX)),
        }
    }

    /// Reads a whole body of at most `bytes_max`.
    pub async fn read<B>(&self, body: B, bytes_max: usize) -> Result<bytes::Bytes, Failure>
    where
        B: hyper::body::Body,
        B::Error: Into<BoxError>,
    {
        let whole = http_body_util::Limited::new(body, bytes_max).collect();
        match timeout(self.idle_max, whole).await {
            Ok(Ok(whole)) => Ok(whole.to_bytes()),
            Ok(Err(error)) if error.is::<http_body_util::LengthLimitError>() => {
                Err(self.failed(&format!("sent a response of more than {bytes_max} bytes")))
            }
            Ok(Err(_)) => Err(self.failed("closed the connection during its response")),
            Err(_) => Err(self.timed_out(self.idle_max)),
        }
    }

    /// The error for a server that `what`, such as "did not respond".
    pub fn failed(&self, what: &str) -> Failure {
        let Self { kind, name, .. } = self;
        let message = format!("{kind} `{name}` {what}");
        Failure::new(ErrorCode::UpstreamFailed, message, Retry::Never)
    }

    /// The error for an exchange that made no progress within `limit`.
    pub fn timed_out(&self, limit: Duration) -> Failure {
        let (Self { kind, name, .. }, seconds) = (self, limit.as_secs());
        let message = format!(
            "the request to {kind} `{name}` timed out after {seconds} s, and may have taken effect; raise its timeout if it needs longer"
        );
        Failure::new(ErrorCode::UpstreamTimeout, message, Retry::Never)
    }
}

/// Refuses a path that a server could resolve to one outside its route.
pub fn check_path(path: &str) -> Result<(), Failure> {
    let decoded = percent_decode_str(path).decode_utf8_lossy();
    let mut segments = decoded.split(['/', '\\', ';']);
    if segments.any(|segment| matches!(segment, "." | "..")) {
        let message = "the path has a `.` or `..` segment; resolve it before sending the request";
        return Err(Failure::new(ErrorCode::InvalidParam, message, Retry::Never));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dot_segments_are_refused_in_any_encoding() {
        for path in ["/a/../b", "/%2e%2E/b", "/a/..%2fb", "/a/..;/b", "/.", "/..%5Cb"] {
            assert!(check_path(path).is_err(), "{path}");
        }
        for path in ["/", "/.well-known/a", "/a..b/c.", "/%E4%BA%91"] {
            assert_eq!(check_path(path), Ok(()), "{path}");
        }
    }
}
