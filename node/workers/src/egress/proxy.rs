//! The proxy itself: `CONNECT` makes a tunnel, a whole URL forwards one request, and `GET /addresses/NAME` resolves a name.

use std::convert::Infallible;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use http::header::{self, HeaderMap, HeaderName, HeaderValue};
use http::{Method, Request, Response, StatusCode, Uri, Version};
use http_body_util::{Either, Full};
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper::ext::ReasonPhrase;
use hyper::service::service_fn;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::{TokioIo, TokioTimer};
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, oneshot};
use tokio::task::JoinSet;
use tokio_util::task::AbortOnDropHandle;

use super::dialer::{Dialer, Refusal, Target};
use super::handover::{self, Handovers};
use super::metered::Metered;
use crate::activity::Activity;

/// After a failed `accept`, which is mostly for want of file descriptors.
const ACCEPT_PAUSE: std::time::Duration = std::time::Duration::from_millis(100);
/// Headers that are between two neighbours, not between the ends. `Upgrade` is one: WebSockets go through tunnels.
const HOP_HEADERS: [HeaderName; 8] = [
    header::CONNECTION,
    header::PROXY_AUTHENTICATE,
    header::PROXY_AUTHORIZATION,
    header::TE,
    header::TRANSFER_ENCODING,
    header::UPGRADE,
    HeaderName::from_static("keep-alive"),
    HeaderName::from_static("proxy-connection"),
];

/// Response headers for the worker: the code that Node.js gives such an error, and the address that a tunnel leads to.
const ERROR_HEADER: HeaderName = HeaderName::from_static("yunbase-error");
const ADDRESS_HEADER: HeaderName = HeaderName::from_static("yunbase-address");

type Answer = Response<Either<Full<Bytes>, Forwarded>>;

/// A `CONNECT` that has been granted.
struct Tunnel {
    upgrade: OnUpgrade,
    upstream: TcpStream,
    /// The connection that is to carry it, if that is not the one that asked.
    second: Option<oneshot::Receiver<TcpStream>>,
}

/// What the connections of one worker share.
struct Shared {
    dialer: Arc<Dialer>,
    places: Semaphore,
    handovers: Handovers,
}

/// Serves all connections of a worker; they end with this future.
pub(super) async fn serve(listener: TcpListener, dialer: Arc<Dialer>, activity: Arc<Activity>) {
    let limits = &dialer.limits;
    let shared = Arc::new(Shared {
        dialer: Arc::clone(&dialer),
        places: Semaphore::new(limits.connections_max),
        handovers: Handovers::default(),
    });
    let mut connections = JoinSet::new();
    loop {
        let has_room = connections.len() < limits.connections_max + limits.waiting_max;
        tokio::select! {
            accepted = listener.accept(), if has_room => match accepted {
                Ok((stream, source)) => {
                    let _ = stream.set_nodelay(true);
                    if let Some(stream) = shared.handovers.offer(source.ip(), stream) {
                        let open = activity.connected(false);
                        let served = connection(stream, source.ip(), Arc::clone(&shared));
                        connections.spawn(async move {
                            served.await;
                            drop(open);
                        });
                    }
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection from a function");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            },
            Some(_) = connections.join_next() => {}
        }
    }
}

async fn connection(mut stream: TcpStream, source: IpAddr, shared: Arc<Shared>) {
    let limits = &shared.dialer.limits;
    let Ok(Ok(_place)) = tokio::time::timeout(limits.wait_max, shared.places.acquire()).await else {
        let text = format!(
            "the function has reached its limit of {} open connections; close or reuse some\n",
            limits.connections_max
        );
        let head = "HTTP/1.1 503 Too many connections\r\nconnection: close\r\ncontent-type: text/plain";
        let answer = format!("{head}\r\n{ERROR_HEADER}: EMFILE\r\ncontent-length: {}\r\n\r\n{text}", text.len());
        // It fits into the buffer of any socket, so nothing waits; nobody there is as good.
        let _ = stream.write_all(answer.as_bytes()).await;
        return;
    };
    let (stream, meter) = Metered::new(stream, limits.bytes_max);
    let handed_over = tokio::select! {
        handed_over = talk(stream, source, &shared) => handed_over,
        () = meter.idle(limits.idle_max) => None,
    };
    let Some((stream, mut upstream)) = handed_over else {
        return;
    };
    let (mut stream, meter) = Metered::new(stream, limits.bytes_max);
    tokio::select! {
        _ = tokio::io::copy_bidirectional(&mut stream, &mut upstream) => {}
        () = meter.idle(limits.idle_max) => tracing::debug!("closed an idle function connection"),
    }
}

/// Answers requests until one of them makes a tunnel, then carries that. If the tunnel is for a second connection, returns that
/// connection and the one to the remote host instead.
async fn talk(stream: Metered, source: IpAddr, shared: &Arc<Shared>) -> Option<(TcpStream, TcpStream)> {
    let dialer = &shared.dialer;
    let tunnel: Arc<Mutex<Option<Tunnel>>> = Arc::default();
    let service = service_fn(|mut request: Request<Incoming>| {
        let (shared, tunnel) = (Arc::clone(shared), Arc::clone(&tunnel));
        async move {
            let dialer = &shared.dialer;
            let answer = if request.method() == Method::CONNECT {
                let upgrade = hyper::upgrade::on(&mut request);
                let wants_second = request.headers().contains_key(handover::HEADER);
                connect(dialer, request.uri()).await.map(|upstream| {
                    let response = granted(&upstream);
                    let second = wants_second.then(|| shared.handovers.expect(source));
                    *tunnel.lock() = Some(Tunnel { upgrade, upstream, second });
                    response
                })
            } else if let Some(name) = name_to_resolve(request.uri()) {
                addresses(dialer, name).await
            } else {
                forward(dialer, request).await
            };
            Ok::<_, Infallible>(answer.unwrap_or_else(refuse))
        }
    });
    let served = hyper::server::conn::http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(dialer.limits.head_max)
        .max_buf_size(dialer.limits.head_bytes_max)
        .serve_connection(TokioIo::new(stream), service)
        .with_upgrades()
        .await;
    served.ok()?;
    let mut tunnel = tunnel.lock().take()?;
    let mut client = TokioIo::new(tunnel.upgrade.await.ok()?);
    let Some(second) = tunnel.second else {
        // However it ends, both sides are closed, which is all that they can be told.
        let _ = tokio::io::copy_bidirectional(&mut client, &mut tunnel.upstream).await;
        return None;
    };
    tokio::select! {
        biased;
        stream = second => Some((stream.ok()?, tunnel.upstream)),
        // The worker cancels by closing the first connection.
        _ = client.read_u8() => None,
    }
}

fn granted(upstream: &TcpStream) -> Answer {
    let mut response = Response::new(Either::Left(Full::default()));
    if let Ok(address) = upstream.peer_addr()
        && let Ok(address) = HeaderValue::try_from(address.ip().to_string())
    {
        response.headers_mut().insert(ADDRESS_HEADER, address);
    }
    response
}

fn name_to_resolve(uri: &Uri) -> Option<&str> {
    let name = uri.path().strip_prefix("/addresses/");
    name.filter(|_| uri.host().is_none())
}

/// The addresses of a name, one on each line.
async fn addresses(dialer: &Dialer, name: &str) -> Result<Answer, Refusal> {
    let found = dialer.resolve(name).await?;
    let lines: Vec<_> = found.iter().map(IpAddr::to_string).collect();
    Ok(Response::new(Either::Left(Full::from(lines.join("\n")))))
}

async fn connect(dialer: &Dialer, uri: &Uri) -> Result<TcpStream, Refusal> {
    let (Some(host), Some(port)) = (uri.host(), uri.port_u16()) else {
        return Err(Refusal::new(StatusCode::BAD_REQUEST, "CONNECT needs a host and a port"));
    };
    dialer.dial(&Target::new(host, port)?).await
}

/// Sends one request on, over a connection of its own.
async fn forward(dialer: &Dialer, mut request: Request<Incoming>) -> Result<Answer, Refusal> {
    let uri = request.uri();
    let (Some("http"), Some(host)) = (uri.scheme_str(), uri.host()) else {
        return Err(Refusal::new(
            StatusCode::BAD_REQUEST,
            "this is a proxy; send CONNECT, or a request with an absolute http:// URL",
        ));
    };
    let port = uri.port_u16().unwrap_or(80);
    let target = Target::new(host, port)?;
    // Without a name and password, which the authority may have.
    let named = uri.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
    let failed = |error: hyper::Error| Refusal::unreachable(&target, error);
    let named = HeaderValue::from_str(&named).map_err(|error| Refusal::new(StatusCode::BAD_REQUEST, error))?;
    let path = uri.path_and_query().map_or("/", |path| path.as_str());
    let path = path.parse::<Uri>().map_err(|error| Refusal::new(StatusCode::BAD_REQUEST, error))?;

    let stream = dialer.dial(&target).await?;
    let (mut sender, connection) = hyper::client::conn::http1::Builder::new()
        .max_buf_size(dialer.limits.head_bytes_max)
        .handshake(TokioIo::new(stream))
        .await
        .map_err(failed)?;
    let connection = AbortOnDropHandle::new(tokio::spawn(async move {
        // Its errors reach whoever waits for the response.
        let _ = connection.await;
    }));
    *request.uri_mut() = path;
    *request.version_mut() = Version::HTTP_11;
    remove_hop_headers(request.headers_mut());
    // What was asked for decides, not what the function writes there.
    request.headers_mut().insert(header::HOST, named);
    let mut response = sender.send_request(request).await.map_err(failed)?;
    remove_hop_headers(response.headers_mut());
    Ok(response.map(|body| Either::Right(Forwarded { body, _connection: connection })))
}

fn remove_hop_headers(headers: &mut HeaderMap) {
    let named: Vec<HeaderName> = headers
        .get_all(header::CONNECTION)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','))
        .filter_map(|name| name.trim().parse().ok())
        .collect();
    for name in HOP_HEADERS.iter().chain(&named) {
        headers.remove(name);
    }
}

/// The reason stands in the first line too: for a failed tunnel, Node.js shows no more than that.
fn refuse(refusal: Refusal) -> Answer {
    let mut response = Response::new(Either::Left(Full::from(format!("{}\n", refusal.why))));
    *response.status_mut() = refusal.status;
    let text = HeaderValue::from_static("text/plain; charset=utf-8");
    response.headers_mut().insert(header::CONTENT_TYPE, text);
    let code = HeaderValue::from_static(refusal.code);
    response.headers_mut().insert(ERROR_HEADER, code);
    if let Ok(reason) = ReasonPhrase::try_from(refusal.why) {
        response.extensions_mut().insert(reason);
    }
    response
}

/// The body of a response, with the connection that it comes from.
struct Forwarded {
    body: Incoming,
    _connection: AbortOnDropHandle<()>,
}

impl Body for Forwarded {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
