//! Connections from this node's functions to their cluster. Their traffic never leaves the machine. They are served
//! by the endpoints of the HTTP port, except for the console and the operator endpoints.

mod fenced;

use std::fmt;
use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::{Request, header};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::RwLock;
use tokio::net::TcpStream;
use tower::ServiceExt as _;
use yunbase_base::cluster::url::ClusterUrl;
use yunbase_base::shared_barrier;
use yunbase_workers_types::{Action, Gateway, Reply};

use self::fenced::FenceOfKey;
use crate::{http, middleware};

/// What clients outside call this node: a function hands addresses of files on to them, and cannot know it itself.
#[derive(Debug, Clone)]
pub struct PublicHost(pub Arc<str>);

/// Serves functions.
pub struct Inside {
    host: PublicHost,
    public_url: ClusterUrl,
    /// `None` before the node has them, and when it stops.
    doors: RwLock<Option<Router>>,
    fence_of: OnceLock<FenceOfKey>,
}

impl Inside {
    /// For a node that clients reach at `host`, a name or address with its port. It serves once it has its routes.
    pub fn new(host: &str) -> Arc<Self> {
        Self::with_public_url(host, ClusterUrl::Fixed(None))
    }

    /// Likewise, and it also serves the requests that functions send to `public_url`.
    pub fn with_public_url(host: &str, public_url: ClusterUrl) -> Arc<Self> {
        Arc::new(Self {
            public_url,
            host: PublicHost(host.into()),
            doors: RwLock::default(),
            fence_of: OnceLock::new(),
        })
    }

    /// Puts requests behind the fences of their keys. Call it before [`Self::open`].
    pub fn fence_with(&self, fence_of: FenceOfKey) {
        self.fence_of.get_or_init(|| fence_of);
    }

    /// Starts serving the given routes.
    pub fn open(&self, doors: Router) {
        let doors = match self.fence_of.get().cloned() {
            Some(fence_of) => {
                middleware::around(doors, move |request, next| fenced::serve(fence_of.clone(), request, next))
            }
            None => doors,
        };
        *self.doors.write() = Some(doors);
    }

    /// Stops serving the routes and drops them.
    pub fn close(&self) {
        *self.doors.write() = None;
    }
}

impl fmt::Debug for Inside {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Inside").field("host", &self.host).finish_non_exhaustive()
    }
}

impl Gateway for Inside {
    fn public_url(&self) -> Option<String> {
        self.public_url.get().as_deref().map(str::to_owned)
    }

    fn execute(&self, action: Action) -> Option<BoxFuture<'static, Reply>> {
        let routes = self.doors.read().clone()?;
        let path = if action.body == fenced::MARK { fenced::MARK_PATH } else { "/admin" };
        let request = Request::post(path)
            .header(header::AUTHORIZATION, action.authorization)
            .header("x-request-id", action.request_id)
            .extension(self.host.clone())
            .body(Body::from(action.body))
            .ok()?;
        Some(Box::pin(async move {
            let served = shared_barrier::backdated(action.since, routes.oneshot(request));
            let (Ok(response), reads) = served.await;
            // The whole body is in memory.
            let body = move || Some(to_bytes(response.into_body(), usize::MAX).now_or_never()?.ok()?.into());
            Reply { body: Box::new(body), is_read_only: reads.is_read_only, informed: reads.informed }
        }))
    }

    fn serve(&self, connection: TcpStream) -> BoxFuture<'static, ()> {
        let (doors, host) = (self.doors.read().clone(), self.host.clone());
        Box::pin(async move {
            // Without them the function learns that its connection broke, as when a node dies.
            if let Some(doors) = doors {
                http::serve_inside(connection, doors, host).await;
            }
        })
    }
}
