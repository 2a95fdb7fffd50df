//! A client's endpoints: selection and connections.
//!
//! Selection is a pure function of endpoint state. Connections are opened on first use, by one caller while the others
//! wait.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use tokio::sync::OnceCell;
use tonic::codegen::Service as _;
use tonic::transport::{Channel, Endpoint as TonicEndpoint};
use tonic::{Code, Status};

use crate::auth::Credentials;
use crate::builder::Triggers;
use crate::error::{Error, Result};
use crate::limits::{
    FILE_CONNECTION_WINDOW_BYTES, FILE_KEEP_ALIVE_INTERVAL, FILE_KEEP_ALIVE_TIMEOUT, FILE_STREAM_WINDOW_BYTES,
    NEXT_ENDPOINT_DELAY, Options, RECONNECT_MAX, RECONNECT_MIN, WINDOW_BYTES,
};
use crate::link::{Link, LinkError};
use crate::proto::DocumentsRequest;
use crate::tls::{self, causes};
use crate::transport;

/// Opening a stream through the tunnel takes about this many times as many round trips.
const TUNNEL_TIMEOUT_FACTOR: u32 = 5;

/// One address.
pub(crate) struct Endpoint {
    /// As the caller gave it, without a slash at the end.
    pub(crate) uri: String,
    transport: TonicEndpoint,
    ca_certificate_pem: Option<String>,
    connect_timeout: Duration,
    triggers: Triggers,
    state: Mutex<State>,
    /// Held by the one caller that connects.
    connecting: tokio::sync::Mutex<()>,
    /// The stream for transactions and bulk writes. Locked while it is opened.
    documents: tokio::sync::Mutex<Option<Arc<Link<DocumentsRequest>>>>,
    /// The connection for files.
    files: OnceCell<Channel>,
    /// Whether the node has responded on that connection since its last failure.
    has_responded: AtomicBool,
}

#[derive(Default)]
struct State {
    link: Option<Arc<Link>>,
    failures: u32,
    backoff_until: Option<Instant>,
    /// Why the last attempt failed.
    reason: String,
}

impl Endpoint {
    pub(crate) fn new(uri: &str, ca_certificate_pem: Option<&str>, options: &Options) -> Result<Self> {
        let uri = uri.trim_end_matches('/').to_owned();
        let refuse = |error: tonic::transport::Error| {
            Error::invalid(format!("endpoint {uri:?} must be an address like http://host:7600: {error}"))
        };
        if !uri.starts_with("http://") && !uri.starts_with("https://") {
            return Err(Error::invalid(format!("endpoint {uri:?} must begin with http:// or https://")));
        }
        let mut transport = TonicEndpoint::from_shared(uri.clone())
            .map_err(refuse)?
            .connect_timeout(options.connect_timeout)
            .tcp_nodelay(true)
            .initial_stream_window_size(WINDOW_BYTES)
            .initial_connection_window_size(WINDOW_BYTES)
            .http2_keep_alive_interval(options.keep_alive_interval)
            .keep_alive_timeout(options.keep_alive_timeout)
            .keep_alive_while_idle(true);
        if uri.starts_with("https://") {
            let configured = transport.tls_config(tls::config(ca_certificate_pem));
            transport = configured
                .map_err(|error| Error::invalid(format!("cannot set up TLS for {uri}: {}", causes(&error))))?;
        }
        Ok(Self {
            uri,
            transport,
            ca_certificate_pem: ca_certificate_pem.map(str::to_owned),
            connect_timeout: options.connect_timeout,
            triggers: Triggers::default(),
            state: Mutex::new(State::default()),
            connecting: tokio::sync::Mutex::new(()),
            documents: tokio::sync::Mutex::new(None),
            files: OnceCell::new(),
            has_responded: AtomicBool::new(false),
        })
    }

    pub(crate) fn with_triggers(self, triggers: Triggers) -> Self {
        Self { triggers, ..self }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // The state stays consistent even if a lock holder panics.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn live(&self) -> Option<Arc<Link>> {
        let mut state = self.state();
        if state.link.as_ref().is_some_and(|link| !link.is_live()) {
            state.link = None;
        }
        state.link.clone()
    }

    fn backoff_until(&self) -> Option<Instant> {
        self.state().backoff_until
    }

    /// The connection for files, which connects and reconnects on demand. It is separate so that document requests do
    /// not queue behind file data.
    pub(crate) async fn files(&self) -> Result<Channel, Status> {
        let connect = || async move {
            let direct = self
                .transport
                .clone()
                .initial_stream_window_size(FILE_STREAM_WINDOW_BYTES)
                .initial_connection_window_size(FILE_CONNECTION_WINDOW_BYTES)
                .http2_keep_alive_interval(FILE_KEEP_ALIVE_INTERVAL)
                .keep_alive_timeout(FILE_KEEP_ALIVE_TIMEOUT);
            let connected = self.connect(direct, FILE_KEEP_ALIVE_TIMEOUT).await;
            connected.map(|connected| connected.channel)
        };
        self.files.get_or_try_init(connect).await.cloned()
    }

    fn connect(&self, direct: TonicEndpoint, timeout: Duration) -> BoxFuture<'_, Result<transport::Connected, Status>> {
        Box::pin(async move { transport::connect(&direct, self.ca_certificate_pem.as_deref(), timeout, None).await })
    }

    async fn open_link(&self, credentials: Option<&Credentials>) -> Result<Link, LinkError> {
        let connecting = self.connect(self.transport.clone(), self.connect_timeout);
        let connected = connecting.await.map_err(|status| match status.code() {
            Code::PermissionDenied => LinkError::from(status),
            _ => LinkError::Broken(status.message().to_owned()),
        })?;
        let timeout = match connected.is_tunnel {
            true => self.connect_timeout.saturating_mul(TUNNEL_TIMEOUT_FACTOR),
            false => self.connect_timeout,
        };
        let opened = tokio::time::timeout(timeout, Link::open(connected.channel, credentials, self.triggers)).await;
        opened.unwrap_or_else(|_| Err(LinkError::Broken("connection timed out".to_owned())))
    }

    /// Whether the node responds on the connection for files. The kernel accepts connections even for a stopped process.
    async fn responds(&self) -> bool {
        let Ok(mut channel) = self.files().await else {
            return false;
        };
        let mut request = http::Request::new(tonic::body::Body::empty());
        *request.uri_mut() = http::Uri::from_static("/healthz");
        let is_ready = std::future::poll_fn(|context| channel.poll_ready(context)).await.is_ok();
        let responds = is_ready && channel.call(request).await.is_ok();
        self.has_responded.store(responds, Ordering::Relaxed);
        responds
    }

    /// The stream of the `Documents` service, on the connection of [`Self::link`].
    pub(crate) async fn documents(
        &self,
        credentials: Option<&Credentials>,
    ) -> Result<Arc<Link<DocumentsRequest>>, LinkError> {
        let mut current = self.documents.lock().await;
        if let Some(link) = current.as_ref().filter(|link| link.is_live()) {
            return Ok(link.clone());
        }
        let channel = self.link(credentials).await?.channel.clone();
        let opening = Link::<DocumentsRequest>::open(channel, credentials, self.triggers);
        let link = match tokio::time::timeout(self.connect_timeout, opening).await {
            Ok(Ok(link)) => Arc::new(link),
            Ok(Err(LinkError::Broken(text))) => return Err(LinkError::Broken(format!("{}: {text}", self.uri))),
            Ok(Err(refused)) => return Err(refused),
            Err(_) => return Err(LinkError::Broken(format!("{}: connection timed out", self.uri))),
        };
        *current = Some(link.clone());
        Ok(link)
    }

    /// The live connection, made now if there is none.
    pub(crate) async fn link(&self, credentials: Option<&Credentials>) -> Result<Arc<Link>, LinkError> {
        if let Some(link) = self.live() {
            return Ok(link);
        }
        let _one_at_a_time = self.connecting.lock().await;
        if let Some(link) = self.live() {
            return Ok(link);
        }
        if self.backoff_until().is_some_and(|until| until > Instant::now()) {
            return Err(LinkError::Broken(format!(
                "{} was unreachable on a recent attempt: {}",
                self.uri,
                self.state().reason
            )));
        }
        let opened = self.open_link(credentials).await;
        let mut state = self.state();
        match opened {
            Ok(link) => {
                let link = Arc::new(link);
                *state = State { link: Some(link.clone()), ..State::default() };
                Ok(link)
            }
            Err(reason) => {
                tracing::debug!(endpoint = %self.uri, ?reason, "cannot connect");
                let pause = RECONNECT_MIN.saturating_mul(1 << state.failures.min(10)).min(RECONNECT_MAX);
                state.failures = state.failures.saturating_add(1);
                state.backoff_until = Some(Instant::now() + pause);
                let (LinkError::Broken(text) | LinkError::Unauthenticated(text, _)) = &reason;
                state.reason.clone_from(text);
                Err(match reason {
                    LinkError::Broken(text) => LinkError::Broken(format!("{}: {text}", self.uri)),
                    refused @ LinkError::Unauthenticated(..) => refused,
                })
            }
        }
    }
}

/// All endpoints of a client and the one it prefers now.
pub(crate) struct Endpoints {
    list: Vec<Endpoint>,
    preferred: AtomicUsize,
}

impl Endpoints {
    pub(crate) fn new(list: Vec<Endpoint>, first: usize) -> Self {
        let preferred = AtomicUsize::new(first % list.len().max(1));
        Self { list, preferred }
    }

    pub(crate) fn len(&self) -> usize {
        self.list.len()
    }

    pub(crate) fn get(&self, index: usize) -> &Endpoint {
        &self.list[index]
    }

    /// Which endpoint the next attempt should use.
    pub(crate) fn pick(&self) -> usize {
        let preferred = self.preferred.load(Ordering::Relaxed);
        if self.list[preferred].backoff_until().is_none() {
            return preferred;
        }
        let backoffs: Vec<Option<Instant>> = self.list.iter().map(Endpoint::backoff_until).collect();
        pick(preferred, &backoffs, Instant::now())
    }

    /// Like [`Self::pick`], but prefers another endpoint if that one stays silent on first use. A request that has been
    /// sent to a silent node can only wait, and may end with an unknown outcome.
    pub(crate) async fn pick_responsive(&self) -> usize {
        let first = self.pick();
        if self.len() == 1 || self.list[first].has_responded.load(Ordering::Relaxed) {
            return first;
        }
        let candidates = (0..self.len()).map(|offset| {
            Box::pin(async move {
                let index = (first + offset) % self.len();
                tokio::time::sleep(NEXT_ENDPOINT_DELAY * offset as u32).await;
                // If the first one fails, the request itself reports why.
                if !self.list[index].responds().await && index != first {
                    std::future::pending::<()>().await;
                }
                index
            })
        });
        let (index, ..) = futures::future::select_all(candidates).await;
        if index != first {
            self.preferred.store(index, Ordering::Relaxed);
        }
        index
    }

    /// Moves on from an endpoint that failed, unless another caller has done so already.
    pub(crate) fn leave(&self, failed: usize) {
        self.list[failed].has_responded.store(false, Ordering::Relaxed);
        let next = (failed + 1) % self.list.len();
        let _ = self.preferred.compare_exchange(failed, next, Ordering::Relaxed, Ordering::Relaxed);
    }

    /// Finds a configured endpoint by address. Credentials are never sent elsewhere.
    pub(crate) fn find(&self, address: &str) -> Option<usize> {
        if address.is_empty() {
            return None;
        }
        self.list.iter().position(|endpoint| authority(&endpoint.uri) == authority(address))
    }

    /// Whether an endpoint is out of its reconnect backoff.
    pub(crate) fn is_available(&self, index: usize) -> bool {
        self.list[index].backoff_until().is_none_or(|until| until <= Instant::now())
    }

    /// Switches to the endpoint in a node's hint, if configured.
    pub(crate) fn follow(&self, hint: &str) -> bool {
        let found = self.find(hint);
        if let Some(index) = found {
            self.preferred.store(index, Ordering::Relaxed);
        }
        found.is_some()
    }
}

fn authority(uri: &str) -> &str {
    uri.split_once("://").map_or(uri, |(_, rest)| rest).trim_end_matches('/')
}

/// The first endpoint from `preferred` on that is not in backoff, or else the one whose backoff ends first.
fn pick(preferred: usize, backoff_until: &[Option<Instant>], now: Instant) -> usize {
    let count = backoff_until.len();
    let from_preferred = || (0..count).map(|offset| (preferred + offset) % count);
    let available = from_preferred().find(|&index| backoff_until[index].is_none_or(|until| until <= now));
    available.or_else(|| from_preferred().min_by_key(|&index| backoff_until[index])).unwrap_or(preferred)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pick_prefers_then_rotates_then_takes_the_shortest_rest() {
        let now = Instant::now();
        let later = |ms| Some(now + Duration::from_millis(ms));
        assert_eq!(pick(1, &[None, None, None], now), 1);
        assert_eq!(pick(1, &[None, later(5), None], now), 2);
        assert_eq!(pick(2, &[None, None, later(5)], now), 0);
        assert_eq!(pick(0, &[later(9), later(3), later(5)], now), 1);
        assert_eq!(pick(0, &[Some(now), None, None], now), 0);
    }

    #[test]
    fn hints_lead_only_to_configured_endpoints() {
        let endpoint = |uri| Endpoint::new(uri, None, &Options::default()).unwrap();
        let endpoints = Endpoints::new(vec![endpoint("http://a:1"), endpoint("http://b:2/")], 0);
        assert!(endpoints.follow("http://b:2"));
        assert_eq!(endpoints.pick(), 1);
        assert!(endpoints.follow("a:1"));
        assert_eq!(endpoints.pick(), 0);
        assert!(!endpoints.follow("http://evil:2"));
        assert_eq!(endpoints.pick(), 0);
    }

    #[test]
    fn only_the_first_who_saw_a_failure_moves_on() {
        let endpoint = |uri| Endpoint::new(uri, None, &Options::default()).unwrap();
        let endpoints = Endpoints::new(vec![endpoint("http://a:1"), endpoint("http://b:2"), endpoint("http://c:3")], 0);
        endpoints.leave(0);
        endpoints.leave(0);
        assert_eq!(endpoints.pick(), 1);
    }

    #[test]
    fn endpoints_must_be_urls() {
        for wrong in ["", "127.0.0.1:7600", "http://", "ftp://a"] {
            assert!(Endpoint::new(wrong, None, &Options::default()).is_err(), "{wrong}");
        }
    }
}
