//! gRPC through a reverse proxy that speaks only HTTP/1 to the node; `yunbase_protocol::tunnel` has the protocol.
//!
//! A tunnel is one more client connection of the HTTP port: it counts against the same limits, grants nothing, and its
//! calls pass the same routes under the address of the client that opened it. Browsers must never be able to use it.
//! A proxy may send any step to any node, which then asks the node that has the tunnel.

mod pipe;

use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::Router;
use axum::extract::{Path, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode, Version, header};
use axum::response::{IntoResponse as _, Response};
use axum::routing::post;
use bytes::Bytes;
use futures::future::{BoxFuture, Either, FutureExt as _};
use hyper::body::Incoming;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::service::TowerToHyperService;
use tokio::io::DuplexStream;
use tokio::sync::{Semaphore, watch};
use tonic::Status;
use tonic::service::Routes;
use yunbase_base::cluster::map::SharedMap;
use yunbase_net::client_address::ClientAddress;
use yunbase_net::connections::Connections;
use yunbase_net::head::{self, Secure};
use yunbase_net::http::HttpLimits;
use yunbase_net::lanes;
use yunbase_net::limits::Limits;
use yunbase_net::peer_proto::tunnels_client::TunnelsClient;
use yunbase_net::peer_proto::tunnels_server::{self, TunnelsServer};
use yunbase_net::peer_proto::{TunnelReply, TunnelStep};
use yunbase_net::peers::{EndpointFactory, PeerAuth, PeerChannels};
use yunbase_protocol::tunnel::{BODY_BYTES_MAX, CLOSE, ID, OFFSET, OPEN, RECEIVE, RECEIVE_WAIT, SEND};

use self::pipe::{BLOCK_BYTES, Pipe};

/// Their own buffers take at most 48 MiB.
const TUNNELS_MAX: usize = 1024;
/// One address must not take them all. A command leaves up to three behind for a moment when it exits.
const TUNNELS_PER_ADDRESS_MAX: usize = 768;
const BODIES_BYTES_MAX: usize = 64 << 20;
/// The pool for large responses that await their acknowledgement.
const RESPONSES_BYTES_MAX: usize = 16 << 20;
const BODY_TIMEOUT: Duration = Duration::from_secs(50);
/// As on the HTTP port.
const STREAM_WINDOW_BYTES: u32 = 1 << 20;
const CONNECTION_WINDOW_BYTES: u32 = 4 << 20;
const PEER_CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const PEER_TIMEOUT: Duration = RECEIVE_WAIT.saturating_add(Duration::from_secs(10));

/// The open tunnels of a node.
pub struct Tunnels {
    node: u64,
    map: SharedMap,
    peers: PeerChannels,
    connections: Arc<Connections>,
    slots: Arc<Connections>,
    bodies: Arc<Semaphore>,
    response_blocks: Arc<Semaphore>,
    pipes: Mutex<HashMap<String, Arc<Pipe>>>,
    stopping: watch::Receiver<bool>,
}

impl Tunnels {
    /// Tunnels that count as `connections`, and end when `stopping` is set.
    pub fn new(
        node: u64,
        map: SharedMap,
        endpoints: EndpointFactory,
        connections: Arc<Connections>,
        stopping: watch::Receiver<bool>,
    ) -> Arc<Self> {
        Arc::new(Self {
            node,
            map,
            peers: PeerChannels::new(endpoints, |endpoint| {
                lanes::bulk_channel(&endpoint.connect_timeout(PEER_CONNECT_TIMEOUT))
            }),
            connections,
            slots: Connections::new(TUNNELS_MAX, TUNNELS_PER_ADDRESS_MAX),
            bodies: Arc::new(Semaphore::new(BODIES_BYTES_MAX)),
            response_blocks: Arc::new(Semaphore::new(RESPONSES_BYTES_MAX / BLOCK_BYTES)),
            pipes: Mutex::default(),
            stopping,
        })
    }

    /// Adds tunnels to the gRPC services of `routes`.
    pub fn beside(self: Arc<Self>, routes: Router) -> Router {
        let tunnels = Router::new()
            .route("/yunbase.v1.Data/Detect", post(detect))
            .route("/yunbase.v1.Tunnel/{step}", post(serve_step))
            .with_state((self, routes.clone()));
        tunnels.merge(routes)
    }

    /// Adds the service by which other members pass on steps.
    pub fn serve_peers(self: Arc<Self>, routes: Routes) -> Routes {
        let auth = PeerAuth::new(self.map.clone());
        routes.add_service(TunnelsServer::with_interceptor(PeerService(self), auth))
    }

    fn pipes(&self) -> MutexGuard<'_, HashMap<String, Arc<Pipe>>> {
        self.pipes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the id of the new tunnel, or `None` at a limit.
    fn open(self: Arc<Self>, routes: Router, opener: &Parts) -> Option<String> {
        let address = opener.extensions.get::<ClientAddress>().copied();
        let ip = address.map(|ClientAddress(ip)| ip);
        let slots = (self.slots.try_admit(ip)?, self.connections.try_admit(ip)?);
        let id = format!("{}-{:032x}", self.node, rand::random::<u128>());
        let (pipe, stream) = Pipe::new(self.response_blocks.clone());
        let pipe = Arc::new(pipe);
        self.pipes().insert(id.clone(), pipe.clone());
        let secure = opener.extensions.get::<Secure>().copied();
        let connection = serve_connection(stream, routes, address, secure);
        let (key, mut stopping) = (id.clone(), self.stopping.clone());
        tokio::spawn(async move {
            let stopped = async {
                let _ = stopping.wait_for(|stopping| *stopping).await;
            };
            tokio::select! {
                () = connection => {}
                () = pipe.expired() => {}
                () = stopped => {}
            }
            self.pipes().remove(&key);
            drop(slots);
        });
        Some(id)
    }

    /// Carries out a step of a tunnel of this node. `None` if the tunnel has ended.
    async fn step(&self, step: TunnelStep) -> Option<Bytes> {
        let pipe = self.pipes().get(&step.id).cloned()?;
        match step.name.as_str() {
            RECEIVE => return pipe.receive(step.offset).await,
            SEND => pipe.send(step.offset, &step.body).await?,
            _ => pipe.expire_in(Duration::ZERO),
        }
        Some(Bytes::new())
    }

    /// Like [`Self::step`], for a tunnel of any member.
    async fn step_anywhere(&self, step: TunnelStep) -> Option<Bytes> {
        let node: u64 = step.id.split_once('-')?.0.parse().ok()?;
        if node == self.node {
            return self.step(step).await;
        }
        if !self.map.get().nodes.contains_key(&node) {
            return None;
        }
        let mut client = TunnelsClient::new(self.peers.get(node).ok()?);
        match tokio::time::timeout(PEER_TIMEOUT, Box::pin(client.step(step))).await {
            Ok(Ok(reply)) => Some(reply.into_inner()).filter(|reply| reply.is_open).map(|reply| reply.body),
            Ok(Err(_)) | Err(_) => {
                self.peers.forget(node);
                None
            }
        }
    }
}

async fn detect(version: Version) -> Response {
    match version {
        Version::HTTP_2 => [("content-type", "application/grpc"), ("grpc-status", "0")].into_response(),
        _ => StatusCode::OK.into_response(),
    }
}

async fn serve_step(
    State((tunnels, routes)): State<(Arc<Tunnels>, Router)>,
    Path(name): Path<String>,
    request: Request,
) -> Response {
    let (parts, body) = request.into_parts();
    // A page cannot send this header to another origin without a preflight, which fails, nor omit `Origin`.
    let id = head::text(&parts.headers, ID).filter(|_| !parts.headers.contains_key(header::ORIGIN));
    let Some(id) = id.map(str::to_owned) else {
        let reason = "the tunnel is for the yunbase command and the Rust SDK; use the JSON API\n";
        return (StatusCode::FORBIDDEN, reason).into_response();
    };
    if name == OPEN {
        let Some(id) = tunnels.open(routes, &parts) else {
            let reason = "the node has reached its limit of connections; retry later\n";
            return (StatusCode::TOO_MANY_REQUESTS, reason).into_response();
        };
        return [(ID, id)].into_response();
    }
    let offset = head::text(&parts.headers, OFFSET).and_then(|text| text.parse::<u64>().ok());
    let (SEND | RECEIVE | CLOSE, Some(offset)) = (name.as_str(), offset) else {
        let reason = "the step is unknown, or its header yunbase-offset is not a number\n";
        return (StatusCode::BAD_REQUEST, reason).into_response();
    };
    let limits = Limits {
        body_bytes_max: if name == SEND { BODY_BYTES_MAX } else { 0 },
        body_drain_bytes_max: BODY_BYTES_MAX,
        body_idle_timeout: BODY_TIMEOUT,
        ..Limits::default()
    };
    let mut held = match yunbase_net::body::read(body, &limits, &tunnels.bodies).await {
        Ok(held) => held,
        Err(failure) => return (StatusCode::SERVICE_UNAVAILABLE, failure.message).into_response(),
    };
    let step = TunnelStep { id: id.clone(), name, offset, body: std::mem::take(&mut held.bytes).into() };
    match tunnels.step_anywhere(step).await {
        Some(bytes) => ([(ID, id)], bytes).into_response(),
        None => {
            let reason = "the node has stopped or closed the connection; try again\n";
            (StatusCode::GONE, reason).into_response()
        }
    }
}

/// Serves the HTTP/2 connection inside a tunnel.
fn serve_connection(
    stream: DuplexStream,
    routes: Router,
    address: Option<ClientAddress>,
    secure: Option<Secure>,
) -> BoxFuture<'static, ()> {
    let routes = TowerToHyperService::new(routes);
    let service = service_fn(move |mut request: Request<Incoming>| {
        if !is_grpc(request.uri().path(), request.headers()) {
            let refusal = StatusCode::NOT_FOUND.into_response();
            return Either::Left(std::future::ready(Ok::<_, Infallible>(refusal)));
        }
        if let Some(address) = address {
            request.extensions_mut().insert(address);
        }
        if let Some(secure) = secure {
            request.extensions_mut().insert(secure);
        }
        Either::Right(routes.call(request))
    });
    let limits = HttpLimits::default();
    let connection = hyper::server::conn::http2::Builder::new(TokioExecutor::new())
        .max_header_list_size(limits.header_bytes_max as u32)
        .max_concurrent_streams(limits.streams_max)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .serve_connection(TokioIo::new(stream), service);
    // An error concerns only the client, which sees the tunnel end.
    connection.map(drop).boxed()
}

/// Other requests must not bypass the proxy, which may keep paths such as `/metrics` private.
fn is_grpc(path: &str, headers: &HeaderMap) -> bool {
    let media_type = head::text(headers, "content-type").unwrap_or_default();
    path.starts_with("/yunbase.v1.") && media_type.starts_with("application/grpc")
}

struct PeerService(Arc<Tunnels>);

impl tunnels_server::Tunnels for PeerService {
    async fn step(&self, request: tonic::Request<TunnelStep>) -> Result<tonic::Response<TunnelReply>, Status> {
        let body = self.0.step(request.into_inner()).await;
        Ok(tonic::Response::new(TunnelReply { is_open: body.is_some(), body: body.unwrap_or_default() }))
    }
}
