//! The HTTP client for the ACME authority.

use std::path::Path;

use anyhow::Context as _;
use bytes::Bytes;
use futures::future::BoxFuture;
use http::{HeaderValue, Request, header};
use http_body_util::Limited;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::{self, connect::HttpConnector};
use hyper_util::rt::TokioExecutor;
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use yunbase_net::tls::{client_config, public_client_config};

/// The largest response is a certificate chain of a few kilobytes.
const RESPONSE_BYTES_MAX: usize = 1 << 20;
/// RFC 8555 requires one.
const USER_AGENT: &str = concat!("yunbase/", env!("CARGO_PKG_VERSION"));

#[derive(Clone)]
pub(super) struct Client(legacy::Client<HttpsConnector<HttpConnector>, BodyWrapper<Bytes>>);

impl Client {
    /// Trusts the authorities in `ca_file`, or those of the system.
    pub(super) fn new(ca_file: Option<&Path>) -> anyhow::Result<Self> {
        let config = match ca_file {
            None => public_client_config()?,
            Some(path) => client_config(
                roots_in(path)
                    .with_context(|| format!("failed to load acme_ca_file {}", path.display()))?,
            )?,
        };
        let connector = HttpsConnectorBuilder::new().with_tls_config(config);
        let connector = connector.https_only().enable_http1().build();
        // Requests are weeks apart.
        let mut builder = legacy::Client::builder(TokioExecutor::new());
        Ok(Self(builder.pool_max_idle_per_host(0).build(connector)))
    }
}

fn roots_in(path: &Path) -> anyhow::Result<RootCertStore> {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_file_iter(path)? {
        roots.add(certificate?)?;
    }
    anyhow::ensure!(!roots.is_empty(), "there is no PEM certificate");
    Ok(roots)
}

impl HttpClient for Client {
    fn request(
        &self,
        mut request: Request<BodyWrapper<Bytes>>,
    ) -> BoxFuture<'static, Result<BytesResponse, Error>> {
        let agent = HeaderValue::from_static(USER_AGENT);
        request.headers_mut().insert(header::USER_AGENT, agent);
        let response = self.0.request(request);
        Box::pin(async move {
            // As text, because the library's error does not show the causes.
            let with_causes =
                |error| Error::Other(format!("{:#}", anyhow::Error::new(error)).into());
            let response = response.await.map_err(with_causes)?;
            Ok(response
                .map(|body| Limited::new(body, RESPONSE_BYTES_MAX))
                .into())
        })
    }
}
