//! The HTTP port: the CloudBase protocol, public gRPC and health checks on one listener, over HTTP/1.1 and HTTP/2.
//!
//! Every resource that an unauthenticated client can consume is limited here: connections, header bytes, the time to
//! send headers, and streams per connection. Bodies and requests in progress are limited where they are read.

mod connection;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use futures::future::BoxFuture;
use hyper::body::Incoming;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use hyper_util::service::TowerToHyperService;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::task::JoinSet;
use tower::ServiceExt as _;

use self::connection::Server;
use crate::client_address::TrustedProxies;
use crate::connections::Connections;
use crate::connections::drain::Phase;
use crate::inside::PublicHost;
use crate::port_metrics::{PortCounters, PortMetrics};

/// Bounds of the HTTP port.
#[derive(Debug, Clone, Copy)]
pub struct HttpLimits {
    /// Most open connections; more wait in the kernel's queue.
    pub connections_max: usize,
    /// Longest that the head of a request may take: a slow client must not hold a connection for nothing.
    pub header_timeout: Duration,
    /// Most bytes of headers, several times what any official client sends.
    pub header_bytes_max: usize,
    /// Most concurrent streams of one HTTP/2 connection.
    pub streams_max: u32,
    /// Longest that connections may finish their requests at a stop.
    pub drain_timeout: Duration,
}

impl Default for HttpLimits {
    fn default() -> Self {
        Self {
            connections_max: 8192,
            header_timeout: Duration::from_secs(10),
            header_bytes_max: 64 << 10,
            streams_max: 1024,
            drain_timeout: Duration::from_secs(5),
        }
    }
}

/// HTTP/2 windows: a full frame of answers must not wait for the client's acknowledgement.
const STREAM_WINDOW_BYTES: u32 = 1 << 20;
const CONNECTION_WINDOW_BYTES: u32 = 4 << 20;
/// A peer that vanished without a word is noticed after the sum of these.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(20);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause after a failed accept (out of file descriptors): trying at once would only burn the processor.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// The length of a listener's queue in the kernel.
const BACKLOG_MAX: usize = 1024;

/// A client connection, with or without TLS.
pub trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

/// Terminates TLS.
pub trait Tls: Send + Sync + 'static {
    /// Performs the handshake. `None` if the connection has served its purpose with that.
    fn accept(&self, socket: Box<dyn Socket>) -> BoxFuture<'_, io::Result<Option<Box<dyn Socket>>>>;
}

/// The settings of one public port.
pub struct Port {
    /// The limits of this port.
    pub limits: HttpLimits,
    /// The proxies whose `X-Forwarded-For` is trusted. They have no limit per address, and may use plain HTTP beside TLS.
    pub proxies: TrustedProxies,
    /// The limits that all ports share.
    pub connections: Arc<Connections>,
    /// `None` = plain HTTP only.
    pub tls: Option<Arc<dyn Tls>>,
    /// Where responses are counted.
    pub counters: PortCounters,
}

/// Serves `router` on `listener` until `stop` says so, then lets requests in progress finish.
pub fn serve(
    listener: TcpListener,
    router: Router,
    limits: HttpLimits,
    proxies: TrustedProxies,
    stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    let port = Port {
        limits,
        proxies,
        connections: Connections::new(usize::MAX, 0),
        tls: None,
        counters: PortMetrics::default().port("http"),
    };
    serve_port(listener, router, port, stop)
}

/// Like [`serve`], with all settings of a port.
pub fn serve_port(
    listener: TcpListener,
    router: Router,
    port: Port,
    mut stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let limits = port.limits;
        let slots = Arc::new(Semaphore::new(limits.connections_max));
        let server = Arc::new(Server { router, port });
        let Port { connections, .. } = &server.port;
        // They end with this future, whichever way it ends: what they hold must be free before the process ends.
        let mut serving = JoinSet::new();
        let reserve = || async {
            let slot = slots.clone().acquire_owned().await.ok()?;
            Some([slot, connections.reserve().await?])
        };
        let mut closed = std::pin::pin!(connections.drain().reached(Phase::Closed));
        loop {
            let next = async { Some((reserve().await?, listener.accept().await)) };
            let next = tokio::select! {
                next = next => next,
                Some(_) = serving.join_next() => continue,
                () = &mut closed => None,
                () = stopped(&mut stop) => None,
            };
            match next {
                Some((permits, Ok(client))) => spawn(&mut serving, &server, client, permits, &stop),
                Some((_, Err(error))) => {
                    tracing::warn!(%error, "failed to accept a client connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
                None => break,
            }
        }
        let room = connections.total_max() - connections.open();
        for client in close(listener, room.min(BACKLOG_MAX)) {
            let permits = tokio::select! {
                Some(permits) = reserve() => permits,
                () = stopped(&mut stop) => break,
            };
            spawn(&mut serving, &server, client, permits, &stop);
        }
        stopped(&mut stop).await;
        let drained = async { while serving.join_next().await.is_some() {} };
        if tokio::time::timeout(limits.drain_timeout, drained).await.is_err() {
            tracing::info!("some clients kept their connections open past the drain time");
        }
    })
}

/// Serves a connection in a task of `serving`, unless its address has too many.
fn spawn(
    serving: &mut JoinSet<()>,
    server: &Arc<Server>,
    (stream, peer): (TcpStream, SocketAddr),
    [slot, reserved]: [OwnedSemaphorePermit; 2],
    stop: &watch::Receiver<bool>,
) {
    let peer = peer.ip().to_canonical();
    let limited = Some(peer).filter(|peer| !server.port.proxies.trusts(*peer));
    let Some(socket) = server.port.connections.admit(stream, limited, reserved) else {
        tracing::debug!(%peer, "too many connections from one address");
        server.port.counters.refused.inc();
        return;
    };
    let (server, stop) = (server.clone(), stop.clone());
    serving.spawn(async move {
        if let Err(error) = server.serve(socket, peer, stop).await {
            tracing::debug!(%error, "client connection ended");
        }
        drop(slot);
    });
}

/// Closes `listener`, and returns the connections in its queue. The kernel would reset them, perhaps after a request was sent.
fn close(listener: TcpListener, count_max: usize) -> Vec<(TcpStream, SocketAddr)> {
    let Ok(listener) = listener.into_std() else {
        return Vec::new();
    };
    let next = || {
        let (stream, peer) = listener.accept().ok()?;
        stream.set_nonblocking(true).ok()?;
        Some((TcpStream::from_std(stream).ok()?, peer))
    };
    std::iter::from_fn(next).take(count_max).collect()
}

/// Serves one connection of a function until it ends. `host`: what clients call this node.
pub async fn serve_inside(stream: TcpStream, router: Router, host: PublicHost) {
    let service = router.map_request(move |mut request: http::Request<Incoming>| {
        request.extensions_mut().insert(host.clone());
        request
    });
    let service = TowerToHyperService::new(service);
    let builder = builder(HttpLimits::default());
    let connection = builder.serve_connection_with_upgrades(TokioIo::new(stream), service);
    if let Err(error) = connection.await {
        tracing::debug!(%error, "function connection ended");
    }
}

/// Returns once the node is stopping.
async fn stopped(stop: &mut watch::Receiver<bool>) {
    // An error means that the node has gone, which comes to the same.
    let _ = stop.wait_for(|stopping| *stopping).await;
}

fn builder(limits: HttpLimits) -> auto::Builder<TokioExecutor> {
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(TokioTimer::new())
        .header_read_timeout(limits.header_timeout)
        .max_buf_size(limits.header_bytes_max);
    builder
        .http2()
        .timer(TokioTimer::new())
        .max_header_list_size(u32::try_from(limits.header_bytes_max).unwrap_or(u32::MAX))
        .max_concurrent_streams(limits.streams_max)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .keep_alive_interval(KEEPALIVE_INTERVAL)
        .keep_alive_timeout(KEEPALIVE_TIMEOUT);
    builder
}
