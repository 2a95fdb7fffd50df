//! A certificate chain with its key, ready to be served.

use std::sync::Arc;

use anyhow::Context as _;
use rustls::ServerConfig;
use rustls::crypto::ring;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};

/// When a certificate is valid, in seconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Validity {
    /// The beginning.
    pub from_s: i64,
    /// The end.
    pub until_s: i64,
}

impl Validity {
    /// Whether less than `1 / divisor` of the lifetime remains at `now_ms`.
    pub fn has_less_left_than(self, divisor: i64, now_ms: i64) -> bool {
        (self.until_s - now_ms / 1000) * divisor < self.until_s - self.from_s
    }
}

pub(crate) struct Certificate {
    pub(crate) config: Arc<ServerConfig>,
    pub(crate) validity: Validity,
}

impl Certificate {
    /// Reads a chain and a key in PEM, and checks that they belong together.
    pub(crate) fn parse(chain: &[u8], key: &[u8]) -> anyhow::Result<Self> {
        let chain = CertificateDer::pem_slice_iter(chain).collect::<Result<Vec<_>, _>>();
        let chain = chain.context("the certificate is not valid PEM")?;
        let leaf = chain.first().context("there is no PEM certificate")?;
        let (_, leaf) = x509_parser::parse_x509_certificate(leaf)
            .context("the first certificate is malformed")?;
        let validity = Validity {
            from_s: leaf.validity().not_before.timestamp(),
            until_s: leaf.validity().not_after.timestamp(),
        };
        // The parser's error could quote a line of the key.
        let key = PrivateKeyDer::from_pem_slice(key).ok();
        let key = key.context("there is no unencrypted PEM private key")?;
        let key = CertifiedKey::from_der(chain, key, &ring::default_provider())
            .context("the key is unusable or does not belong to the first certificate")?;
        Ok(Self {
            config: server_config(key, &[b"h2", b"http/1.1"])?,
            validity,
        })
    }
}

pub(crate) fn server_config(
    key: CertifiedKey,
    protocols: &[&[u8]],
) -> Result<Arc<ServerConfig>, rustls::Error> {
    let mut config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(key)));
    config.alpn_protocols = protocols.iter().map(|name| name.to_vec()).collect();
    Ok(Arc::new(config))
}
