//! The only way out of a sandbox: a proxy with a policy.
//!
//! A sandbox has a network of its own, in which there is nothing but a listener that is accepted here, outside. The worker tunnels
//! every TCP connection through it with `CONNECT`; child processes may also send whole URLs for plain HTTP. Names are looked up here, each
//! address is checked after that, and the checked address is the one connected to. So a name that changes its address between check
//! and use gains nothing, and a function reaches neither this machine, nor its neighbours, nor the cloud's metadata.
//!
//! What is refused is answered with status 403 and a text that names the host, the address, the rule, and who can change it. Nothing of
//! what is sent is ever logged: no headers, no bodies, no paths.
//!
//! # Map
//! | module | owns |
//! |---|---|
//! | `address` | which addresses are refused |
//! | `hosts` | a function's own list of hosts |
//! | `storage` | the clouds' storage names, which may resolve to internal addresses |
//! | `dialer` | the way from a name to a connection that is allowed |
//! | `proxy` | HTTP: tunnels and forwarded requests |
//! | `handover` | tunnels that start on a second connection |
//! | `metered` | bytes and idle time of a connection |
//! | `limits` | every bound |

mod address;
mod dialer;
mod handover;
mod hosts;
mod limits;
mod metered;
mod proxy;
mod storage;

#[cfg(test)]
mod proxy_test;

use std::fmt;
use std::sync::{Arc, OnceLock};

use ipnet::IpNet;
use tokio::net::TcpListener;
use yunbase_base::failure_kind::Blocked;

use crate::activity::Activity;

pub use hosts::check_host;
pub use hosts::covers;

use dialer::Dialer;
use limits::Limits;

/// What functions may reach.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Policy {
    /// Addresses beside the private, loopback and link-local ones that are refused: those of the cluster.
    pub refused: Vec<IpNet>,
    /// Addresses that are allowed although they are private: a database in the same network. Where `refused` has the same address in
    /// a smaller network, that wins: who allows `10.0.0.0/8` has not thought of the cluster in it.
    pub allowed: Vec<IpNet>,
    /// Where clients outside reach the cluster, as `host:port`: functions may do what any client may.
    pub doors: Vec<String>,
}

/// Is told of a blocked connection: the id of the version or the group of the shared worker, the destination, the message and the reason.
pub type OnBlocked = Arc<dyn Fn(&str, &str, &str, &Blocked) + Send + Sync>;

/// What the proxies of a runner's workers share.
pub(crate) struct Egress {
    policy: Arc<Policy>,
    pub(crate) on_blocked: OnceLock<OnBlocked>,
}

impl Egress {
    pub(crate) fn new(policy: Arc<Policy>) -> Arc<Self> {
        let on_blocked = OnceLock::new();
        Arc::new(Self { policy, on_blocked })
    }
}

impl fmt::Debug for Egress {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.policy.fmt(formatter)
    }
}

/// Serves the proxy of one worker until it is dropped, and all its connections with it. `hosts`: the only ones that its function may
/// reach, as `host`, `*.host` or `host:port`; empty = all that the policy allows. An entry that [`check_host`] refuses allows nothing.
pub async fn serve(listener: TcpListener, policy: Arc<Policy>, hosts: Arc<[String]>) {
    serve_observed(listener, Egress::new(policy), String::new(), hosts, Activity::new(false), None).await;
}

/// Like [`serve`], and records each connection in `activity`. `worker` is the first argument of [`OnBlocked`].
pub(crate) async fn serve_observed(
    listener: TcpListener,
    egress: Arc<Egress>,
    worker: String,
    hosts: Arc<[String]>,
    activity: Arc<Activity>,
    connections_max: Option<usize>,
) {
    let mut limits = Limits::default();
    limits.connections_max = connections_max.unwrap_or(limits.connections_max);
    let (look_up, connect) = (Arc::new(dialer::look_up), Arc::new(dialer::connect));
    let mut dialer = Dialer::new(egress.policy.clone(), &hosts, limits, look_up, connect);
    dialer.observer = egress.on_blocked.get().map(|tell| (worker, tell.clone()));
    proxy::serve(listener, Arc::new(dialer), activity).await;
}
