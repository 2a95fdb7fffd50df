//! The client's end of the tunnel: a byte stream whose two directions are series of HTTP/1.1 requests.
//!
//! A failed request is repeated with the same offset, so the node reads each byte once. When that does not help, the
//! stream fails like a lost connection, with the proxy's refusal as the reason.

use std::error::Error;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, FutureExt as _};
use http::{HeaderValue, Request, Response, StatusCode, Uri, header};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::{TokioExecutor, TokioIo};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use tokio::io::{
    AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, DuplexStream, ReadBuf, ReadHalf, WriteHalf,
};
use yunbase_protocol::tunnel::{BODY_BYTES_MAX, CLOSE, GATHER_WAIT, ID, OFFSET, OPEN, PATH_PREFIX, RECEIVE, SEND};

use super::refusal::{REASON_BYTES_MAX, Refusal};

type BoxError = Box<dyn Error + Send + Sync>;

/// Enough for a full body at 100 kbit/s.
const STEP_TIMEOUT: Duration = Duration::from_secs(50);
const ATTEMPTS_MAX: u32 = 5;
/// The pause grows by this after each failed attempt.
const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// Bodies shrink to this size for a proxy that refuses larger ones.
const BODY_BYTES_MIN: usize = 16 << 10;
/// Some firewalls refuse requests without one.
const USER_AGENT: &str = concat!("yunbase/", env!("CARGO_PKG_VERSION"));

/// HTTP/1.1 connections to one address.
pub(super) struct Proxy {
    scheme: &'static str,
    authority: String,
    client: Client<HttpsConnector<HttpConnector>, Full<Bytes>>,
}

impl Proxy {
    /// Trusts the same authorities as [`crate::tls::config`].
    pub(super) fn new(uri: &Uri, ca_certificate_pem: Option<&str>) -> Result<Self, String> {
        let is_https = uri.scheme_str() == Some("https");
        let mut roots = rustls::RootCertStore::empty();
        if let Some(pem) = ca_certificate_pem {
            roots.add_parsable_certificates(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten());
        } else if is_https {
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        }
        #[expect(deprecated, reason = "the provider with post-quantum key exchange needs a second library of ciphers")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let tls = rustls::ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| format!("cannot set up TLS: {error}"))?
            .with_root_certificates(roots)
            .with_no_client_auth();
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        let connector =
            HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http().enable_http1().wrap_connector(tcp);
        Ok(Self {
            scheme: if is_https { "https" } else { "http" },
            authority: uri.authority().map(ToString::to_string).unwrap_or_default(),
            client: Client::builder(TokioExecutor::new()).build(connector),
        })
    }

    pub(super) fn authority(&self) -> &str {
        &self.authority
    }

    /// Sends one step. Anything but a node's consent is an error.
    async fn step(&self, name: &str, id: &HeaderValue, offset: u64, body: Bytes) -> Result<Response<Bytes>, BoxError> {
        let url = format!("{}://{}{PATH_PREFIX}{name}", self.scheme, self.authority);
        let request = Request::post(url)
            .header(ID, id)
            .header(OFFSET, offset)
            .header(header::USER_AGENT, USER_AGENT)
            .header(header::CONTENT_TYPE, "application/octet-stream")
            .header(header::CONTENT_LENGTH, body.len())
            .body(Full::new(body))?;
        match tokio::time::timeout(STEP_TIMEOUT, self.exchange(request)).await {
            Ok(result) => result,
            Err(_) => Err(format!("no response from the proxy within {STEP_TIMEOUT:?}").into()),
        }
    }

    async fn exchange(&self, request: Request<Full<Bytes>>) -> Result<Response<Bytes>, BoxError> {
        let (head, body) = self.client.request(request).await?.into_parts();
        if head.status == StatusCode::OK && head.headers.contains_key(ID) {
            let body = Limited::new(body, BODY_BYTES_MAX).collect().await?;
            return Ok(Response::from_parts(head, body.to_bytes()));
        }
        let media_type = head.headers.get(header::CONTENT_TYPE);
        let mut reason = Bytes::new();
        if media_type.is_some_and(|value| value.as_bytes().starts_with(b"text/plain"))
            && let Ok(body) = Limited::new(body, REASON_BYTES_MAX).collect().await
        {
            reason = body.to_bytes();
        }
        Err(Refusal::new(head.status, &String::from_utf8_lossy(&reason)).into())
    }
}

/// Opens tunnels. Each ends when its stream is dropped.
pub(super) struct Connector(pub(super) Arc<Proxy>);

impl tower::Service<Uri> for Connector {
    type Response = TokioIo<Stream>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<TokioIo<Stream>, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        Box::pin(open(self.0.clone()))
    }
}

async fn open(proxy: Arc<Proxy>) -> Result<TokioIo<Stream>, BoxError> {
    let new = HeaderValue::from_static("new");
    let opened = proxy.step(OPEN, &new, 0, Bytes::new()).await?;
    let id = opened.headers().get(ID).cloned().unwrap_or(new);
    let (pipe, far_end) = tokio::io::duplex(BODY_BYTES_MAX);
    let failure = Arc::new(OnceLock::new());
    tokio::spawn(Tunnel { proxy, id }.run(far_end, failure.clone()));
    Ok(TokioIo::new(Stream { pipe, failure }))
}

struct Tunnel {
    proxy: Arc<Proxy>,
    id: HeaderValue,
}

impl Tunnel {
    async fn run(self, pipe: DuplexStream, failure: Arc<OnceLock<String>>) {
        let (mut outgoing, mut incoming) = tokio::io::split(pipe);
        let ended = tokio::select! {
            ended = self.send_all(&mut outgoing) => ended,
            ended = self.receive_all(&mut incoming) => ended,
        };
        if let Err(error) = ended {
            let _ = failure.set(format!("the connection was lost: {}", root_cause(&*error)));
        }
        drop((outgoing, incoming));
        // If this fails, the tunnel expires on the node.
        let _ = self.proxy.step(CLOSE, &self.id, 0, Bytes::new()).await;
    }

    async fn send_all(&self, outgoing: &mut ReadHalf<DuplexStream>) -> Result<(), BoxError> {
        let (mut offset, mut bytes_max) = (0, BODY_BYTES_MAX);
        while let Ok(first) = outgoing.read_u8().await {
            tokio::time::sleep(GATHER_WAIT).await;
            let mut gathered = Vec::with_capacity(BODY_BYTES_MAX);
            gathered.push(first);
            let _ = outgoing.read_buf(&mut gathered).now_or_never();
            let (mut unsent, mut failures) = (Bytes::from(gathered), 0);
            while !unsent.is_empty() {
                let length = unsent.len().min(bytes_max);
                let body = unsent.slice(..length);
                match self.proxy.step(SEND, &self.id, offset, body).await {
                    Ok(_) => {
                        (unsent, failures) = (unsent.slice(length..), 0);
                        offset += length as u64;
                    }
                    Err(error) if length > BODY_BYTES_MIN && may_be_too_large(&error) => {
                        bytes_max = BODY_BYTES_MIN.max(length / 2);
                    }
                    Err(error) => pause_or_fail(error, &mut failures).await?,
                }
            }
        }
        Ok(())
    }

    async fn receive_all(&self, incoming: &mut WriteHalf<DuplexStream>) -> Result<(), BoxError> {
        let (mut offset, mut failures) = (0, 0);
        loop {
            let received = self.proxy.step(RECEIVE, &self.id, offset, Bytes::new());
            match received.await {
                Ok(response) => {
                    if incoming.write_all(response.body()).await.is_err() {
                        return Ok(());
                    }
                    offset += response.body().len() as u64;
                    failures = 0;
                }
                // The proxy waits less long than the node. Sending finds out whether the node is gone.
                Err(error) if status_of(&error) == Some(StatusCode::GATEWAY_TIMEOUT) => {
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
                Err(error) => pause_or_fail(error, &mut failures).await?,
            }
        }
    }
}

fn root_cause(error: &(dyn Error + 'static)) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}

fn status_of(error: &BoxError) -> Option<StatusCode> {
    Some(error.downcast_ref::<Refusal>()?.status)
}

/// A proxy may close the connection before its refusal can be read, and a slow link may time out.
fn may_be_too_large(error: &BoxError) -> bool {
    status_of(error).is_none_or(|status| status == StatusCode::PAYLOAD_TOO_LARGE)
}

async fn pause_or_fail(error: BoxError, failures: &mut u32) -> Result<(), BoxError> {
    *failures += 1;
    let is_transient = (error.downcast_ref::<Refusal>()).is_none_or(Refusal::is_transient);
    if !is_transient || *failures >= ATTEMPTS_MAX {
        return Err(error);
    }
    tokio::time::sleep(RETRY_PAUSE * *failures).await;
    Ok(())
}

/// The byte stream of a tunnel.
pub(super) struct Stream {
    pipe: DuplexStream,
    /// Why the tunnel has ended. It is set before the pipe closes.
    failure: Arc<OnceLock<String>>,
}

impl Stream {
    fn check(&self) -> io::Result<()> {
        match self.failure.get() {
            Some(reason) => Err(io::Error::other(reason.clone())),
            None => Ok(()),
        }
    }
}

impl AsyncRead for Stream {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before = into.filled().len();
        ready!(Pin::new(&mut self.pipe).poll_read(context, into))?;
        if into.filled().len() == before {
            self.check()?;
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Stream {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.check()?;
        Pin::new(&mut self.pipe).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.pipe).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.pipe).poll_shutdown(context)
    }
}
