//! The way from a name to a connection that is allowed.

use std::collections::VecDeque;
use std::fmt::{self, Display};
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::pin::Pin;
use std::sync::Arc;

use http::StatusCode;
use ipnet::IpNet;
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};
use yunbase_base::failure_kind::Blocked;

use super::hosts::{Allowed, normal};
use super::limits::Limits;
use super::{OnBlocked, Policy, address, storage};

/// Mail between servers, which is what spam needs; programs hand in their mail on other ports.
pub(super) const MAIL_PORT: u16 = 25;
/// The setting that [`Policy::allowed`] comes from.
const ALLOWED_SETTING: &str = "functions_allowed_networks";

/// Finds the addresses of a name; may take long.
pub(super) type LookUp = dyn Fn(&str, u16) -> io::Result<Vec<SocketAddr>> + Send + Sync;

/// Asks this machine's resolver.
pub(super) fn look_up(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    (host, port).to_socket_addrs().map(Iterator::collect)
}

/// Opens a connection to an address that has been checked.
pub(super) type Connect = dyn Fn(SocketAddr) -> Connecting + Send + Sync;
type Connecting = Pin<Box<dyn Future<Output = io::Result<TcpStream>> + Send>>;

/// Connects over this machine's network.
pub(super) fn connect(address: SocketAddr) -> Connecting {
    Box::pin(TcpStream::connect(address))
}

/// Where a function wants to.
#[derive(Debug, Clone)]
pub(super) struct Target {
    /// As [`normal`] gives it.
    host: String,
    /// 0 where the name is only resolved.
    port: u16,
}

impl Target {
    pub(super) fn new(host: &str, port: u16) -> Result<Self, Refusal> {
        match normal(host) {
            Some(host) if port != 0 => Ok(Self { host, port }),
            _ => Err(Refusal::new(
                StatusCode::BAD_REQUEST,
                format_args!("{host:?} with port {port} is not a valid destination"),
            )),
        }
    }
}

impl Display for Target {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.port == 0 {
            formatter.write_str(&self.host)
        } else if self.host.contains(':') {
            write!(formatter, "[{}]:{}", self.host, self.port)
        } else {
            write!(formatter, "{}:{}", self.host, self.port)
        }
    }
}

/// Why there is no connection, for whoever wrote the function.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Refusal {
    pub(super) status: StatusCode,
    pub(super) why: String,
    /// The `code` of the error that the function gets.
    pub(super) code: &'static str,
    /// Set if the node forbids the connection.
    blocked: Option<Blocked>,
}

impl Refusal {
    pub(super) fn new(status: StatusCode, why: impl Display) -> Self {
        let code = match status {
            StatusCode::FORBIDDEN => "EACCES",
            StatusCode::GATEWAY_TIMEOUT => "ETIMEDOUT",
            StatusCode::BAD_GATEWAY => "ECONNREFUSED",
            _ => "EINVAL",
        };
        let why = why.to_string();
        Self { status, why, code, blocked: None }
    }

    fn not_found(target: &Target, why: impl Display) -> Self {
        Self { code: "ENOTFOUND", ..Self::unreachable(target, why) }
    }

    fn not_listed(target: &Target) -> Self {
        Self::forbidden(
            target,
            Blocked::HostUnlisted,
            format_args!(
                "this host is not in the function's allowed hosts; add {:?} to them and deploy again",
                target.host
            ),
        )
    }

    fn forbidden(target: &Target, blocked: Blocked, why: impl Display) -> Self {
        let why = format_args!("the function is not allowed to connect to {target}: {why}");
        Self { blocked: Some(blocked), ..Self::new(StatusCode::FORBIDDEN, why) }
    }

    /// `rule` says what `address` is.
    fn address(target: &Target, address: IpAddr, rule: &str, is_private: bool) -> Self {
        let mut refusal =
            Self::forbidden(target, Blocked::PrivateNetwork, format_args!("its address is {address}, which is {rule}"));
        if !is_private {
            refusal.blocked = Some(Blocked::SpecialAddress { problem: refusal.why.clone() });
        }
        let net = IpNet::from(address);
        refusal.why = format!("{}. An operator can allow it by adding {net} to {ALLOWED_SETTING}", refusal.why);
        refusal
    }

    /// `why`: what came of it.
    pub(super) fn unreachable(target: &Target, why: impl Display) -> Self {
        Self::new(StatusCode::BAD_GATEWAY, format_args!("cannot connect to {target}: {why}"))
    }
}

/// Connects one worker to what it may reach.
pub(super) struct Dialer {
    policy: Arc<Policy>,
    /// `None` = all hosts.
    hosts: Option<Vec<Allowed>>,
    pub(super) limits: Limits,
    /// The name of the worker, and who is told of its blocked connections.
    pub(super) observer: Option<(String, OnBlocked)>,
    look_up: Arc<LookUp>,
    connect: Arc<Connect>,
    lookups: Arc<Semaphore>,
    /// What [`Dialer::resolve`] has returned, oldest first.
    resolved: Mutex<VecDeque<(IpAddr, String)>>,
}

impl Dialer {
    pub(super) fn new(
        policy: Arc<Policy>,
        hosts: &[String],
        limits: Limits,
        look_up: Arc<LookUp>,
        connect: Arc<Connect>,
    ) -> Self {
        let allowed = || hosts.iter().filter_map(|host| Allowed::parse(host)).collect();
        Self {
            policy,
            hosts: (!hosts.is_empty()).then(allowed),
            lookups: Arc::new(Semaphore::new(limits.lookups_max)),
            resolved: Mutex::default(),
            observer: None,
            limits,
            look_up,
            connect,
        }
    }

    /// Connects, if the host and its address are allowed.
    pub(super) async fn dial(&self, target: &Target) -> Result<TcpStream, Refusal> {
        let is_door = self.policy.doors.contains(&target.to_string());
        if !is_door && !self.has_allowed_name(target) {
            self.check_host(target).map_err(|refusal| self.reported(target, refusal))?;
        }
        let deadline = Instant::now() + self.limits.connect_max;
        let late = || self.late(target);
        let found = timeout_at(deadline, self.addresses(target)).await;
        let mut addresses = found.map_err(|_| late())??;
        if !is_door {
            addresses = self.check_addresses(target, addresses)?;
        }
        let mut refusal = late();
        for (tried, address) in addresses.iter().enumerate() {
            // Each gets its share of the time, so that a dead one does not use up that of the next.
            let left = deadline.saturating_duration_since(Instant::now());
            let share = left / u32::try_from(addresses.len() - tried).unwrap_or(1);
            match tokio::time::timeout(share, (self.connect)(*address)).await {
                Ok(Ok(stream)) => {
                    // Node.js sets it too; without it, small messages wait for each other.
                    let _ = stream.set_nodelay(true);
                    return Ok(stream);
                }
                Ok(Err(error)) => refusal = Refusal::unreachable(target, error),
                Err(_) => {}
            }
        }
        Err(refusal)
    }

    /// The addresses of a name that the function may connect to. Its list of hosts then covers them as it covers the name.
    pub(super) async fn resolve(&self, name: &str) -> Result<Vec<IpAddr>, Refusal> {
        let host = normal(name).ok_or_else(|| {
            let why = format_args!("{name:?} is not a valid host name");
            Refusal::new(StatusCode::BAD_REQUEST, why)
        })?;
        let target = Target { host, port: 0 };
        // A query can carry data to whoever owns the name.
        if let Some(hosts) = &self.hosts
            && !hosts.iter().any(|host| host.matches_name(&target.host))
        {
            return Err(self.reported(&target, Refusal::not_listed(&target)));
        }
        let found = tokio::time::timeout(self.limits.connect_max, self.addresses(&target)).await;
        let found = self.check_addresses(&target, found.map_err(|_| self.late(&target))??)?;
        let found: Vec<_> = found.iter().map(SocketAddr::ip).collect();
        let mut resolved = self.resolved.lock();
        resolved.retain(|(address, name)| !(*name == target.host && found.contains(address)));
        resolved.extend(found.iter().map(|address| (*address, target.host.clone())));
        let excess = resolved.len().saturating_sub(self.limits.resolved_max);
        resolved.drain(..excess);
        Ok(found)
    }

    /// Whether the target is an address that was resolved from a name which is allowed on this port.
    fn has_allowed_name(&self, target: &Target) -> bool {
        let Ok(wanted) = target.host.parse::<IpAddr>() else {
            return false;
        };
        self.resolved.lock().iter().any(|(address, name)| {
            let named = || Target { host: name.clone(), port: target.port };
            *address == wanted && self.check_host(&named()).is_ok()
        })
    }

    /// Whether the target is a cloud's storage: by its name, or by the name that its address was resolved from.
    fn is_storage(&self, target: &Target) -> bool {
        let Ok(wanted) = target.host.parse::<IpAddr>() else {
            return storage::is_endpoint(&target.host, target.port);
        };
        let resolved = self.resolved.lock();
        resolved.iter().any(|(address, name)| *address == wanted && storage::is_endpoint(name, target.port))
    }

    fn reported(&self, target: &Target, refusal: Refusal) -> Refusal {
        if let Some((worker, tell)) = &self.observer
            && let Some(blocked) = &refusal.blocked
        {
            tell(worker, &target.to_string(), &refusal.why, blocked);
        }
        refusal
    }

    fn late(&self, target: &Target) -> Refusal {
        let limit = self.limits.connect_max;
        let why = format_args!("cannot connect to {target} within {limit:?}");
        Refusal::new(StatusCode::GATEWAY_TIMEOUT, why)
    }

    fn check_host(&self, target: &Target) -> Result<(), Refusal> {
        let hosts = self.hosts.as_deref().unwrap_or_default();
        let mut matching = hosts.iter().filter(|allowed| allowed.matches(&target.host, target.port)).peekable();
        if self.hosts.is_some() && matching.peek().is_none() {
            return Err(Refusal::not_listed(target));
        }
        if target.port == MAIL_PORT && !matching.any(|allowed| allowed.has_port(MAIL_PORT)) {
            return Err(Refusal::forbidden(
                target,
                Blocked::MailPort,
                format_args!(
                    "port 25 is blocked because spam sent from it can get the whole machine blocklisted; submit mail on port 465 or \
                     587, or add \"{target}\" to the function's allowed hosts, along with every other host that it needs"
                ),
            ));
        }
        Ok(())
    }

    async fn addresses(&self, target: &Target) -> Result<Vec<SocketAddr>, Refusal> {
        if let Ok(address) = target.host.parse::<IpAddr>() {
            return Ok(vec![SocketAddr::new(address, target.port)]);
        }
        let permit = Arc::clone(&self.lookups).acquire_owned().await;
        let (look_up, asked) = (Arc::clone(&self.look_up), target.clone());
        let found = tokio::task::spawn_blocking(move || {
            // Until the thread is free, not only until nobody waits any more.
            let _permit = permit;
            look_up(&asked.host, asked.port)
        });
        let found = found.await.map_err(io::Error::other).flatten();
        found.map_err(|error| Refusal::not_found(target, error))
    }

    /// Those that may be connected to. If there is none, tells why the first may not.
    fn check_addresses(&self, target: &Target, mut found: Vec<SocketAddr>) -> Result<Vec<SocketAddr>, Refusal> {
        let mut refused = None;
        let refusal_of = match self.is_storage(target) {
            true => address::storage_refusal,
            false => address::refusal,
        };
        found.retain(|found| match refusal_of(found.ip(), &self.policy) {
            Some(rule) => {
                refused.get_or_insert((found.ip(), rule));
                false
            }
            None => true,
        });
        found.truncate(self.limits.addresses_max);
        match refused {
            _ if !found.is_empty() => Ok(found),
            None => Err(Refusal::not_found(target, "the host name does not resolve to any address")),
            Some((address, rule)) => {
                tracing::debug!(%target, %address, rule, "blocked an outbound connection from a function");
                let refusal = Refusal::address(target, address, rule, address::is_private(address, &self.policy));
                Err(self.reported(target, refusal))
            }
        }
    }
}
