//! One client connection of a public port: the choice between TLS and plain HTTP, its timeouts, and what each request
//! learns about it.

use std::convert::Infallible;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::Router;
use axum::response::{IntoResponse as _, Response};
use http::{HeaderName, HeaderValue, Request, StatusCode, Version, header};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout_at};
use tower::ServiceExt as _;
use yunbase_base::traffic::Kind;

use super::{HttpLimits, Port, Socket, builder, stopped};
use crate::connections::Counted;
use crate::connections::drain::Phase;
use crate::connections::traffic::{Meter, kind_of_path};
use crate::head::{FromTrustedProxy, Secure};

type Error = Box<dyn std::error::Error + Send + Sync>;

/// The first byte of every TLS handshake. No HTTP request begins with it.
const TLS_HANDSHAKE: u8 = 0x16;
/// Proxies commonly keep idle connections for 60 s. If the node closed them first, a request could be sent into a closing one.
const PROXY_IDLE_TIMEOUT: Duration = Duration::from_secs(75);
/// Probes of load balancers often cannot use TLS.
const PLAIN_PATHS: [&str; 2] = ["/healthz", "/readyz"];
/// How long a new connection may take to send its request after the listener has closed.
const FIRST_REQUEST_WAIT: Duration = Duration::from_secs(1);
const KEEP_ALIVE: HeaderName = HeaderName::from_static("keep-alive");

/// What all connections of a port share.
pub(super) struct Server {
    pub(super) router: Router,
    pub(super) port: Port,
}

/// What all requests of a connection share.
struct Client {
    server: Arc<Server>,
    peer: IpAddr,
    is_proxy: bool,
    is_secure: bool,
    keep_alive: HeaderValue,
    has_sent_request: AtomicBool,
    meter: Arc<Meter>,
}

impl Server {
    /// Serves a connection until it ends. The handshake and the first request head must arrive within the header timeout.
    pub(super) async fn serve(
        self: Arc<Self>,
        socket: Counted,
        peer: IpAddr,
        mut stop: watch::Receiver<bool>,
    ) -> Result<(), Error> {
        let deadline = Instant::now() + self.port.limits.header_timeout;
        let meter = socket.meter.clone();
        let opened = tokio::select! {
            opened = timeout_at(deadline, self.open(socket)) => opened??,
            () = self.closed(|| true) => None,
            () = stopped(&mut stop) => None,
        };
        let Some((socket, is_secure)) = opened else {
            return Ok(());
        };
        // Boxed, so that a connection that has sent nothing yet takes little memory.
        Box::pin(self.serve_requests(socket, meter, peer, is_secure, deadline, stop)).await
    }

    /// Returns when a planned stop closes a connection. The request of a new one is probably on its way.
    async fn closed(&self, is_new: impl FnOnce() -> bool) {
        let drain = self.port.connections.drain();
        drain.reached(Phase::Closed).await;
        if is_new() {
            let _work = drain.start();
            tokio::time::sleep(FIRST_REQUEST_WAIT).await;
        }
    }

    /// Waits for the first byte, and performs the TLS handshake if that is what it begins.
    async fn open(&self, socket: Counted) -> Result<Option<(Box<dyn Socket>, bool)>, Error> {
        socket.stream.set_nodelay(true)?;
        let mut first = [0];
        if socket.stream.peek(&mut first).await? == 0 {
            return Ok(None);
        }
        let socket = Box::new(socket);
        Ok(match &self.port.tls {
            Some(tls) if first == [TLS_HANDSHAKE] => tls.accept(socket).await?.map(|socket| (socket, true)),
            _ => Some((socket, false)),
        })
    }

    async fn serve_requests(
        self: Arc<Self>,
        socket: Box<dyn Socket>,
        meter: Arc<Meter>,
        peer: IpAddr,
        is_secure: bool,
        deadline: Instant,
        mut stop: watch::Receiver<bool>,
    ) -> Result<(), Error> {
        let is_proxy = self.port.proxies.trusts(peer);
        let limits = self.port.limits;
        // In HTTP/1, hyper applies the header timeout to the wait for the next request too.
        let idle_timeout = match is_proxy {
            true => limits.header_timeout.max(PROXY_IDLE_TIMEOUT),
            false => limits.header_timeout,
        };
        let client = Arc::new(Client {
            server: self,
            peer,
            is_proxy,
            is_secure,
            keep_alive: format!("timeout={}", idle_timeout.as_secs()).try_into()?,
            has_sent_request: AtomicBool::new(false),
            meter,
        });
        let builder = builder(HttpLimits { header_timeout: idle_timeout, ..limits });
        let service = service_fn(|request| client.clone().respond(request));
        let mut connection = pin!(builder.serve_connection_with_upgrades(TokioIo::new(socket), service));
        let silent = async {
            sleep_until(deadline).await;
            if client.has_sent_request.load(Ordering::Relaxed) {
                std::future::pending::<()>().await;
            }
        };
        tokio::select! {
            biased;
            ended = &mut connection => return ended,
            () = silent => return Err("no request arrived in time".into()),
            () = client.server.closed(|| !client.has_sent_request.load(Ordering::Relaxed)) => {}
            () = stopped(&mut stop) => {}
        }
        connection.as_mut().graceful_shutdown();
        connection.await
    }
}

impl Client {
    async fn respond(self: Arc<Self>, mut request: Request<Incoming>) -> Result<Response, Infallible> {
        let (Server { router, port }, began) = (&*self.server, Instant::now());
        self.has_sent_request.store(true, Ordering::Relaxed);
        let address = port.proxies.client_of(self.peer, request.headers());
        request.extensions_mut().insert(address);
        if self.is_proxy {
            request.extensions_mut().insert(FromTrustedProxy);
        }
        if self.is_secure {
            request.extensions_mut().insert(Secure);
            add_host(&mut request);
        }
        let is_http1 = request.version() <= Version::HTTP_11;
        let kind = port.counters.traffic.unwrap_or_else(|| kind_of_path(request.uri().path()));
        let drain = port.connections.drain();
        let work = delays_stop(request.uri().path(), kind).then(|| drain.start());
        let needs_tls = port.tls.is_some() && !self.is_secure && !self.is_proxy;
        let mut response = if needs_tls && !PLAIN_PATHS.contains(&request.uri().path()) {
            let message = "this port requires HTTPS; use an https:// URL\n";
            (StatusCode::BAD_REQUEST, message).into_response()
        } else {
            router.clone().oneshot(request).await?
        };
        if is_http1 && !response.headers().contains_key(header::CONNECTION) {
            let headers = response.headers_mut();
            match drain.phase() {
                Phase::Serving => headers.insert(KEEP_ALIVE, self.keep_alive.clone()),
                // Otherwise a request could be sent just as the node closes the idle connection.
                _ => headers.insert(header::CONNECTION, HeaderValue::from_static("close")),
            };
        }
        if let Some(work) = work {
            response = response.map(|body| work.until_sent(body));
        }
        port.counters.responded(response.status(), began.elapsed());
        let kind = response.extensions().get::<Kind>().copied().unwrap_or(kind);
        self.meter.set_kind(kind);
        if !is_http1 {
            response = response.map(|body| self.meter.clone().interleaved(body, kind));
        }
        Ok(response)
    }
}

/// Whether a planned stop waits for a request. The native API has streams and polls that last until the node ends them.
fn delays_stop(path: &str, kind: Kind) -> bool {
    match path.starts_with("/yunbase.v1.") {
        true => matches!(kind, Kind::Files),
        false => !PLAIN_PATHS.contains(&path) && path != "/metrics",
    }
}

/// HTTP/2 carries the host in the URI, but request signatures cover a `Host` header.
fn add_host(request: &mut Request<Incoming>) {
    let authority = request.uri().authority();
    if let Some(Ok(host)) = authority.map(|authority| HeaderValue::from_str(authority.as_str())) {
        request.headers_mut().entry(header::HOST).or_insert(host);
    }
}

#[cfg(test)]
mod tests {
    use futures::future::BoxFuture;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;
    use crate::client_address::TrustedProxies;
    use crate::connections::Connections;
    use crate::http::{Tls, serve_port};
    use crate::port_metrics::PortMetrics;

    /// A handshake that consists of its first byte.
    struct OneByte;

    impl Tls for OneByte {
        fn accept(&self, mut socket: Box<dyn Socket>) -> BoxFuture<'_, std::io::Result<Option<Box<dyn Socket>>>> {
            Box::pin(async move { socket.read_u8().await.map(|_| Some(socket)) })
        }
    }

    /// Sends `bytes` to a port with TLS, and returns all that arrives until the port closes the connection.
    async fn exchange(proxies: &[String], bytes: &[u8]) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let port = Port {
            limits: HttpLimits { header_timeout: Duration::from_secs(1), ..HttpLimits::default() },
            proxies: TrustedProxies::parse(proxies).unwrap(),
            connections: Connections::new(4, 0),
            tls: Some(Arc::new(OneByte)),
            counters: PortMetrics::default().port("http"),
        };
        let router = Router::new().fallback(async |request: axum::extract::Request| {
            format!("secure={}", request.extensions().get::<Secure>().is_some())
        });
        let (_stop, stopping) = watch::channel(false);
        tokio::spawn(serve_port(listener, router, port, stopping));
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(bytes).await.unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).await.unwrap();
        response
    }

    #[tokio::test]
    async fn a_closing_port_serves_the_connections_that_the_kernel_has_accepted() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let port = Port {
            limits: HttpLimits::default(),
            proxies: TrustedProxies::parse(&[] as &[String]).unwrap(),
            connections: Connections::new(16, 0),
            tls: None,
            counters: PortMetrics::default().port("http"),
        };
        let queued = futures::future::try_join_all([address; 8].map(TcpStream::connect));
        let queued = queued.await.unwrap();
        port.connections.drain().advance(Phase::Closed);
        let (_stop, stopping) = watch::channel(false);
        let router = Router::new().fallback(async || "served");
        tokio::spawn(serve_port(listener, router, port, stopping));
        for mut stream in queued {
            stream.write_all(b"GET / HTTP/1.1\r\nhost: a\r\n\r\n").await.unwrap();
            let mut response = String::new();
            stream.read_to_string(&mut response).await.unwrap();
            assert!(response.contains("connection: close") && response.ends_with("served"));
        }
        TcpStream::connect(address).await.unwrap_err();
    }

    #[tokio::test]
    async fn with_tls_only_probes_and_trusted_proxies_may_use_plain_http() {
        let get = |path| format!("GET {path} HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n");
        let refused = exchange(&[], get("/admin").as_bytes()).await;
        assert!(refused.starts_with("HTTP/1.1 400") && refused.contains("requires HTTPS"));
        let probe = exchange(&[], get("/readyz").as_bytes()).await;
        assert!(probe.ends_with("secure=false"), "{probe}");
        let proxied = exchange(&["127.0.0.1".to_owned()], get("/admin").as_bytes()).await;
        assert!(proxied.ends_with("secure=false") && proxied.contains("keep-alive: timeout=75"));
        let secure = exchange(&[], format!("\x16{}", get("/admin")).as_bytes()).await;
        assert!(secure.ends_with("secure=true"), "{secure}");
    }

    #[tokio::test]
    async fn connections_without_a_complete_first_request_are_closed() {
        let proxies = ["127.0.0.1".to_owned()];
        let starts: [&[u8]; 4] = [b"", b"\x16", b"PRI", b"GET / HTTP/1.1\r\n"];
        let ended = futures::future::join_all(starts.map(|start| exchange(&proxies, start)));
        let ended = tokio::time::timeout(PROXY_IDLE_TIMEOUT / 2, ended).await;
        assert_eq!(ended.unwrap(), ["", "", "", ""]);
    }
}
