//! Connections that the functions of this node open to their cluster. They never leave the machine's memory for a network, and are served
//! by the doors of the HTTP port, but for the console and the pages of operators.

use std::fmt;
use std::sync::Arc;

use axum::Router;
use futures::future::BoxFuture;
use parking_lot::RwLock;
use tokio::net::TcpStream;
use yunbase_functions::Gateway;

use crate::http;

/// What clients outside call this node: a function hands addresses of files on to them, and cannot know it itself.
#[derive(Debug, Clone)]
pub struct PublicHost(pub Arc<str>);

/// Serves functions.
pub struct Inside {
    host: PublicHost,
    /// `None` before the node has them, and when it stops.
    doors: RwLock<Option<Router>>,
}

impl Inside {
    /// For a node that clients reach at `host`, a name or address with its port. It serves once it has its doors.
    pub fn new(host: &str) -> Arc<Self> {
        Arc::new(Self {
            host: PublicHost(host.into()),
            doors: RwLock::default(),
        })
    }

    /// Opens the doors.
    pub fn open(&self, doors: Router) {
        *self.doors.write() = Some(doors);
    }

    /// Closes them, and lets go of everything behind them.
    pub fn close(&self) {
        *self.doors.write() = None;
    }
}

impl fmt::Debug for Inside {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Inside")
            .field("host", &self.host)
            .finish_non_exhaustive()
    }
}

impl Gateway for Inside {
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
