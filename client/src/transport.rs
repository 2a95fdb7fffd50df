//! Connects to a node: over HTTP/2 where that reaches it, and otherwise through a tunnel of HTTP/1.1 requests.
//!
//! A request that does nothing decides between the two before any other is sent, so the choice never repeats a write.
//! Both give the same kind of channel. This module is for the `yunbase` command and is not part of the SDK's API.

mod refusal;
mod tunnel;

use std::error::Error;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use tonic::Status;
use tonic::transport::{Channel, Endpoint};
use tower::ServiceExt as _;
use yunbase_protocol::tunnel::DETECT_PATH;

use self::refusal::Refusal;
use self::tunnel::{Connector, Proxy};
use crate::limits::{FILE_CONNECTION_WINDOW_BYTES, FILE_STREAM_WINDOW_BYTES};
use crate::tls::causes;

/// A ping waits behind whole request bodies, and each one adds lines to the proxy's log.
const TUNNEL_KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(20);
const TUNNEL_KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(60);

/// An open connection. It reconnects in the same way when it has been lost.
#[derive(Debug)]
#[non_exhaustive]
pub struct Connected {
    /// The channel, for generated clients.
    pub channel: Channel,
    /// Whether it goes through the tunnel.
    pub is_tunnel: bool,
}

/// Connects to `direct`. Each of the two ways may take `timeout`.
///
/// `ca_certificate_pem` and `request_timeout` repeat the settings of `direct` for the tunnel. The error is
/// `DeadlineExceeded` if nothing answered, `PermissionDenied` if a proxy denies access, and otherwise `Unavailable`.
pub async fn connect(
    direct: &Endpoint,
    ca_certificate_pem: Option<&str>,
    timeout: Duration,
    request_timeout: Option<Duration>,
) -> Result<Connected, Status> {
    let started = Instant::now();
    let failure = match tokio::time::timeout(timeout, Box::pin(detect(direct))).await {
        Ok(Ok(Some(channel))) => {
            return Ok(Connected { channel, is_tunnel: false });
        }
        Ok(Ok(None)) => None,
        Ok(Err(error)) if is_unreachable(&error) => {
            return Err(Status::unavailable(causes(&error)));
        }
        Ok(Err(error)) if started.elapsed() < timeout => Some(error),
        Ok(Err(_)) | Err(_) => return Err(Status::deadline_exceeded("connection timed out")),
    };
    let proxy = Proxy::new(direct.uri(), ca_certificate_pem).map_err(Status::unavailable)?;
    match Box::pin(through_tunnel(proxy, timeout, request_timeout)).await {
        Ok(channel) => Ok(Connected { channel, is_tunnel: true }),
        Err(error) => Err(match find_cause::<Refusal>(&error) {
            Some(refusal) => refusal.to_status(),
            None => Status::unavailable(causes(failure.as_ref().unwrap_or(&error))),
        }),
    }
}

/// Returns a channel if gRPC reaches the node, and `None` if something else answers over HTTP/2.
async fn detect(direct: &Endpoint) -> Result<Option<Channel>, tonic::transport::Error> {
    let channel = direct.connect().await?;
    let mut request = http::Request::new(tonic::body::Body::empty());
    *request.method_mut() = http::Method::POST;
    *request.uri_mut() = http::Uri::from_static(DETECT_PATH);
    for (name, value) in [("content-type", "application/grpc"), ("te", "trailers")] {
        let value = http::HeaderValue::from_static(value);
        request.headers_mut().insert(name, value);
    }
    let response = channel.clone().oneshot(request).await?;
    let is_grpc = response.headers().contains_key("grpc-status");
    Ok(is_grpc.then_some(channel))
}

async fn through_tunnel(
    proxy: Proxy,
    timeout: Duration,
    request_timeout: Option<Duration>,
) -> Result<Channel, tonic::transport::Error> {
    // TLS is outside of the tunnel.
    let mut endpoint = Endpoint::from_shared(format!("http://{}", proxy.authority()))?
        .connect_timeout(timeout)
        .initial_stream_window_size(FILE_STREAM_WINDOW_BYTES)
        .initial_connection_window_size(FILE_CONNECTION_WINDOW_BYTES)
        .http2_keep_alive_interval(TUNNEL_KEEP_ALIVE_INTERVAL)
        .keep_alive_timeout(TUNNEL_KEEP_ALIVE_TIMEOUT);
    if let Some(request_timeout) = request_timeout {
        endpoint = endpoint.timeout(request_timeout);
    }
    let connector = Connector(Arc::new(proxy));
    endpoint.connect_with_connector(connector).await
}

/// Whether there was no TCP connection, so that HTTP/1.1 would fail as well.
fn is_unreachable(error: &tonic::transport::Error) -> bool {
    find_cause::<io::Error>(error).is_some_and(|error| {
        matches!(
            error.kind(),
            ErrorKind::ConnectionRefused
                | ErrorKind::TimedOut
                | ErrorKind::HostUnreachable
                | ErrorKind::NetworkUnreachable
        )
    })
}

fn find_cause<'a, T: Error + 'static>(error: &'a (dyn Error + 'static)) -> Option<&'a T> {
    std::iter::successors(Some(error), |&error| error.source()).find_map(|error| error.downcast_ref::<T>())
}
