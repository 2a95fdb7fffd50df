//! TLS for the public ports, with a certificate from files or from an ACME authority such as Let's Encrypt.
//!
//! A new certificate applies to new connections, without a restart. This crate must never replace a working certificate with
//! one that does not load, and never logs a private key. The peer port has its own authority; see `yunbase_net::tls`.

pub mod acme;
mod certificate;
pub mod files;

use std::io;
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use futures::future::BoxFuture;
use rustls::server::Acceptor;
use tokio::io::AsyncWriteExt as _;
use tokio_rustls::LazyConfigAcceptor;
use yunbase_net::http::{Socket, Tls};

use self::acme::{Challenges, Records};
use self::certificate::Certificate;
pub use self::certificate::{Details, Validity};

/// Accepts TLS connections with the node's current certificate.
#[derive(Default)]
pub struct Https {
    certificate: ArcSwapOption<Certificate>,
    acme: Option<Records>,
    renewal_error: ArcSwapOption<String>,
}

impl Https {
    /// The validity of the current certificate; `None` until an ACME authority has issued the first.
    pub fn validity(&self) -> Option<Validity> {
        let certificate = self.certificate.load();
        certificate.as_ref().map(|one| one.details.validity)
    }

    /// The current certificate, likewise.
    pub fn details(&self) -> Option<Details> {
        let certificate = self.certificate.load();
        certificate.as_ref().map(|one| one.details.clone())
    }

    /// The cluster's ACME documents; `None` if the certificate comes from files.
    pub fn acme(&self) -> Option<&Records> {
        self.acme.as_ref()
    }

    /// The names in `acme_domains` that the current certificate lacks.
    pub fn left_out(&self) -> Vec<String> {
        match (&self.acme, self.details()) {
            (Some(acme), Some(details)) => details.missing(&acme.options.domains),
            _ => Vec::new(),
        }
    }

    /// The last error, if several attempts in a row have failed to renew the current certificate.
    pub fn renewal_error(&self) -> Option<Arc<String>> {
        self.renewal_error.load_full()
    }

    fn install(&self, certificate: Certificate) {
        let expires = bson::DateTime::from_millis(certificate.details.validity.until_s * 1000);
        tracing::info!(%expires, "loaded a TLS certificate");
        self.certificate.store(Some(Arc::new(certificate)));
    }
}

impl Tls for Https {
    fn accept(&self, socket: Box<dyn Socket>) -> BoxFuture<'_, io::Result<Option<Box<dyn Socket>>>> {
        Box::pin(async move {
            let handshake = LazyConfigAcceptor::new(Acceptor::default(), socket).await?;
            let challenged = {
                let hello = handshake.client_hello();
                let mut protocols = hello.alpn().into_iter().flatten();
                let is_challenge = protocols.any(|protocol| protocol == acme::PROTOCOL);
                let domain = hello.server_name().filter(|_| is_challenge);
                domain.map(str::to_owned)
            };
            if let Some((records, domain)) = self.acme().zip(challenged) {
                let config = Challenges(records).response(&domain).await;
                let config = config.map_err(io::Error::other)?;
                handshake.into_stream(config).await?.shutdown().await?;
                return Ok(None);
            }
            let certificate = self.certificate.load_full();
            let certificate = certificate.ok_or_else(|| io::Error::other("no certificate yet"))?;
            let stream = handshake.into_stream(certificate.config.clone()).await?;
            Ok(Some(Box::new(stream) as Box<dyn Socket>))
        })
    }
}
