//! What the function runner needs from the node. It is a crate of its own, so that an edit in the sandbox does not rebuild
//! the network layer and everything above it.

#![forbid(unsafe_code)]

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Instant;

use futures::future::BoxFuture;
use tokio::net::TcpStream;

/// The services that hand out a cloud server's credentials.
pub const METADATA: [IpAddr; 9] = [
    // Most clouds.
    IpAddr::V4(Ipv4Addr::new(169, 254, 169, 254)),
    // Tencent Cloud.
    IpAddr::V4(Ipv4Addr::new(169, 254, 0, 23)),
    IpAddr::V4(Ipv4Addr::new(169, 254, 10, 10)),
    // Alibaba Cloud.
    IpAddr::V4(Ipv4Addr::new(100, 100, 100, 200)),
    // Volcengine.
    IpAddr::V4(Ipv4Addr::new(100, 96, 0, 96)),
    // Azure.
    IpAddr::V4(Ipv4Addr::new(168, 63, 129, 16)),
    // AWS: containers, pods, and IPv6.
    IpAddr::V4(Ipv4Addr::new(169, 254, 170, 2)),
    IpAddr::V4(Ipv4Addr::new(169, 254, 170, 23)),
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254)),
];

/// Where connections go that a function opens to its own cluster: the node serves them like any other of its HTTP port.
pub trait Gateway: fmt::Debug + Send + Sync + 'static {
    /// Serves a connection until it ends.
    fn serve(&self, connection: TcpStream) -> BoxFuture<'static, ()>;

    /// The origin in the file URLs that it gives out, if that is not the address of a node. Workers connect to the gateway instead.
    fn public_url(&self) -> Option<String> {
        None
    }

    /// Carries out an action that a worker has sent over its channel. `None`: nothing has happened, and the worker uses HTTP.
    fn execute(&self, _action: Action) -> Option<BoxFuture<'static, Reply>> {
        None
    }
}

/// The parts of a request to `POST /admin`. The worker chooses all but `since`.
pub struct Action {
    /// The id under which it is logged.
    pub request_id: Vec<u8>,
    /// The value of the `Authorization` header.
    pub authorization: Vec<u8>,
    /// JSON.
    pub body: Vec<u8>,
    /// The worker has learned nothing from outside since then, so a query need not reflect later writes.
    pub since: Instant,
}

/// The response to an [`Action`].
pub struct Reply {
    /// Returns the body. Until then it counts against the node's limit on unsent responses, and may be discarded for others.
    pub body: Box<dyn FnOnce() -> Option<Vec<u8>> + Send>,
    /// The action has changed nothing.
    pub is_read_only: bool,
    /// The body reflects nothing later than this, except for this node's replica, which later reads on this node never lag behind.
    pub informed: Instant,
}
