//! An HTTP/1.1 client on rustls. It offers no ALPN protocol and follows no redirect.

use std::time::Duration;

use hyper::body::Body;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::{self, connect::Connect, connect::HttpConnector};
use hyper_util::rt::{TokioExecutor, TokioTimer};

/// A pool of connections for requests with bodies of type `B`.
pub type Client<B, C = HttpConnector> = legacy::Client<HttpsConnector<C>, B>;

/// The settings of a [`Client`].
#[non_exhaustive]
pub struct ClientBuilder {
    /// Socket options and the connect timeout.
    pub tcp: HttpConnector,
    /// The limits of the pool and of its buffers.
    pub http: legacy::Builder,
    /// Whether `http:` URLs are refused.
    pub https_only: bool,
    tls: rustls::ClientConfig,
}

impl ClientBuilder {
    /// Starts from hyper's defaults.
    pub fn new(tls: rustls::ClientConfig) -> Self {
        Self { tcp: HttpConnector::new(), http: legacy::Client::builder(TokioExecutor::new()), https_only: false, tls }
    }

    /// Closes connections that have been idle for `timeout`.
    pub fn idle_timeout(mut self, timeout: Duration) -> Self {
        self.http.pool_idle_timeout(timeout);
        self.http.pool_timer(TokioTimer::new());
        self
    }

    /// Creates the client, which connects on demand.
    pub fn build<B: Body<Data: Send> + Send>(self) -> Client<B> {
        self.build_with(|tcp| tcp)
    }

    /// Like [`Self::build`], with the connector that `wrap` makes of the one for TCP.
    pub fn build_with<B, C>(mut self, wrap: impl FnOnce(HttpConnector) -> C) -> Client<B, C>
    where
        B: Body<Data: Send> + Send,
        HttpsConnector<C>: Connect + Clone,
    {
        // The TLS connector checks the scheme.
        self.tcp.enforce_http(false);
        let tls = HttpsConnectorBuilder::new().with_tls_config(self.tls);
        let tls = match self.https_only {
            true => tls.https_only(),
            false => tls.https_or_http(),
        };
        self.http.build(tls.enable_http1().wrap_connector(wrap(self.tcp)))
    }
}

/// TLS settings for servers outside the cluster, which are verified against this machine's certificate authorities.
pub fn public_client_config() -> Result<rustls::ClientConfig, rustls::Error> {
    let found = rustls_native_certs::load_native_certs();
    for error in &found.errors {
        tracing::warn!(%error, "failed to load the system CA certificates");
    }
    let mut roots = rustls::RootCertStore::empty();
    roots.add_parsable_certificates(found.certs);
    client_config(roots)
}

/// TLS settings for servers that are verified against `roots`.
pub fn client_config(roots: rustls::RootCertStore) -> Result<rustls::ClientConfig, rustls::Error> {
    #[expect(deprecated, reason = "the provider with post-quantum key exchange needs a second library of ciphers")]
    let provider = std::sync::Arc::new(rustls::crypto::ring::default_provider());
    let builder = rustls::ClientConfig::builder_with_provider(provider);
    Ok(builder.with_safe_default_protocol_versions()?.with_root_certificates(roots).with_no_client_auth())
}
