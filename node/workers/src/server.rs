//! HTTP functions: the worker starts `scf_bootstrap`, and each request leases a place in the server that this runs.
//!
//! A lease counts as a running call of the pool. So a server starts with its first request, gets company when it is full, ends when
//! it is idle, and outlives a deploy until its requests are over.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use http::{Request, Uri};
use http_body_util::combinators::UnsyncBoxBody;
use hyper_util::client::legacy::{Client, ResponseFuture};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use tokio::net::TcpStream;
use tokio::sync::mpsc;

use crate::call::{Ended, Reason};
use crate::limits::{SERVER_BUFFER_BYTES_MAX, SERVER_CONNECTION_IDLE_MAX};
use crate::sandbox::Connector;

/// The body of a request to a server.
pub type Body = UnsyncBoxBody<Bytes, Box<dyn std::error::Error + Send + Sync>>;

/// What the servers of one version need from the node.
pub trait Host: fmt::Debug + Send + Sync + 'static {
    /// The variables of a process that runs for at most `life`, with a key that lasts as long.
    fn variables(&self, life: Duration) -> BTreeMap<&'static str, String>;

    /// Whether the function's environment still exists. If not, its servers are stopped at once.
    fn is_current(&self) -> bool;

    /// Receives what a server has printed, and why it has ended if it did so by itself. It must not block.
    fn printed(&self, output: Ended, exit: Option<&Reason>);
}

/// The connections to one server.
#[derive(Debug)]
pub(crate) struct Endpoint {
    client: Client<Connect, Body>,
    port: u16,
    /// Bounded by the leases, of which the pool gives out no more than the version's concurrency.
    released: mpsc::UnboundedSender<()>,
}

impl Endpoint {
    /// Also returns the channel on which the end of each lease arrives.
    pub(crate) fn new(connector: Connector) -> (Arc<Self>, mpsc::UnboundedReceiver<()>) {
        let port = connector.port;
        let client = Client::builder(TokioExecutor::new())
            .pool_idle_timeout(SERVER_CONNECTION_IDLE_MAX)
            .pool_timer(TokioTimer::new())
            .http1_max_buf_size(SERVER_BUFFER_BYTES_MAX)
            .build(Connect(Arc::new(connector)));
        let (released, releases) = mpsc::unbounded_channel();
        (Arc::new(Self { client, port, released }), releases)
    }
}

/// The place of one request in a running server, until it is dropped.
#[derive(Debug)]
pub struct Lease {
    pub(crate) endpoint: Arc<Endpoint>,
    pub(crate) is_cold: bool,
}

impl Lease {
    /// Whether the request had to wait for the server to start.
    pub fn is_cold(&self) -> bool {
        self.is_cold
    }

    /// The port on which the server listens.
    pub fn port(&self) -> u16 {
        self.endpoint.port
    }

    /// Sends a request, of whose URI only the path and the query count.
    pub fn send(&self, mut request: Request<Body>) -> ResponseFuture {
        let mut uri = std::mem::take(request.uri_mut()).into_parts();
        uri.scheme = Some(http::uri::Scheme::HTTP);
        uri.authority = Some(http::uri::Authority::from_static("localhost"));
        // Without a path the client reports the request as invalid.
        *request.uri_mut() = Uri::from_parts(uri).unwrap_or_default();
        self.endpoint.client.request(request)
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        // The worker may have ended already.
        let _ = self.endpoint.released.send(());
    }
}

#[derive(Debug, Clone)]
struct Connect(Arc<Connector>);

impl tower::Service<Uri> for Connect {
    type Response = TokioIo<TcpStream>;
    type Error = std::io::Error;
    type Future = BoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let connector = self.0.clone();
        Box::pin(async move { connector.connect().await.map(TokioIo::new) })
    }
}
