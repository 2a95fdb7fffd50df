//! The HTTP client for requests to outside services such as WeChat. It trusts the machine's certificate authorities.
//!
//! URLs and bodies may contain secrets, so neither appears in an error. Callers limit the duration and number of requests.
//! Developers can set some of the URLs, so no request is sent to a cloud metadata service.

use std::net::IpAddr;
use std::time::Duration;

use axum::body::Bytes;
use http::{HeaderValue, Request, Response, Uri, header};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tower::util::BoxCloneSyncService;
use tower::{BoxError, ServiceExt as _};
pub use yunbase_outbound::check_base_url;
use yunbase_outbound::{Client, ClientBuilder, has_valid_port, public_client_config};
use yunbase_workers_types::METADATA;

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

type Connector = BoxCloneSyncService<Uri, TokioIo<TcpStream>, BoxError>;

/// Checks the address of the open socket, so that it does not matter how a name is written or resolved.
async fn connect(tcp: HttpConnector, uri: Uri, metadata: &'static [IpAddr]) -> Result<TokioIo<TcpStream>, BoxError> {
    let socket = tcp.oneshot(uri).await?;
    let address = socket.inner().peer_addr()?.ip().to_canonical();
    if metadata.contains(&address) {
        return Err(format!("{address} is a cloud metadata service; use another URL").into());
    }
    Ok(socket)
}

/// A pool of HTTP and HTTPS connections.
pub struct Outbound(Client<Full<Bytes>, Connector>);

impl Outbound {
    /// Loads the machine's certificate authorities.
    pub fn new() -> Result<Self, rustls::Error> {
        Self::refusing(&METADATA)
    }

    fn refusing(metadata: &'static [IpAddr]) -> Result<Self, rustls::Error> {
        let client = ClientBuilder::new(public_client_config()?).idle_timeout(IDLE_TIMEOUT);
        Ok(Self(
            client.build_with(|tcp| {
                Connector::new(tower::service_fn(move |uri: Uri| connect(tcp.clone(), uri, metadata)))
            }),
        ))
    }

    /// Returns the whole response, whatever its status.
    pub async fn send(
        &self,
        mut request: Request<Bytes>,
        response_bytes_max: usize,
    ) -> Result<Response<Bytes>, OutboundError> {
        // Earlier releases stored such URLs, and the secrets would go to the default port.
        if !has_valid_port(request.uri()) {
            let reason = "the port of the URL is not a number from 1 to 65535; set the URL again";
            return Err(OutboundError::Unreachable(reason.to_owned()));
        }
        let user_agent = HeaderValue::from_static(USER_AGENT);
        request.headers_mut().insert(header::USER_AGENT, user_agent);
        let response = self.0.request(request.map(Full::new)).await;
        let response = response.map_err(|error| OutboundError::Unreachable(root_cause(&error).to_string()))?;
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

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    #[tokio::test]
    async fn an_invalid_port_opens_no_connection() {
        let client = ClientBuilder::new(public_client_config().unwrap()).build_with(|_| {
            Connector::new(tower::service_fn(|_: Uri| async {
                Err::<TokioIo<TcpStream>, BoxError>("tried to connect".into())
            }))
        });
        let outbound = Outbound(client);
        for (port, reason) in [("9900", "tried to connect"), ("99000", "the port of")] {
            let request = Request::get(format!("http://a.test:{port}/")).body(Bytes::new());
            let outcome = outbound.send(request.unwrap(), 100).await;
            assert!(format!("{outcome:?}").contains(reason), "{outcome:?}");
        }
    }

    #[tokio::test]
    async fn a_metadata_service_is_refused_however_its_address_is_written() {
        const LOOPBACK: [IpAddr; 1] = [IpAddr::V4(Ipv4Addr::LOCALHOST)];
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let service = axum::Router::new().fallback(async || "credentials");
        tokio::spawn(axum::serve(listener, service).into_future());
        for host in ["127.0.0.1", "2130706433"] {
            let request = || Request::get(format!("http://{host}:{port}/")).body(Bytes::new()).unwrap();
            let refused = Outbound::refusing(&LOOPBACK).unwrap().send(request(), 100).await;
            assert!(format!("{refused:?}").contains("is a cloud metadata service"), "{refused:?}");
            let served = Outbound::new().unwrap().send(request(), 100).await;
            assert_eq!(served.unwrap().body(), "credentials");
        }
    }
}
