//! A certificate chain with its key, ready to be served.

use std::net::IpAddr;
use std::sync::Arc;

use anyhow::Context as _;
use instant_acme::CertificateIdentifier;
use rustls::ServerConfig;
use rustls::crypto::ring;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use x509_parser::extensions::{GeneralName, ParsedExtension};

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

    pub(crate) fn lifetime_ms(self) -> i64 {
        (self.until_s - self.from_s) * 1000
    }

    /// The time at which `1 / divisor` of the lifetime remains.
    pub(crate) fn time_with_left_ms(self, divisor: i64) -> i64 {
        self.until_s * 1000 - self.lifetime_ms() / divisor
    }
}

/// What a certificate says about itself.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Details {
    /// Its domains, in lower case, and its IP addresses.
    pub names: Vec<String>,
    /// Its serial number in hexadecimal.
    pub serial: String,
    /// When it is valid.
    pub validity: Validity,
    /// Its identifier under RFC 9773; `None` if it does not name the key of its authority.
    pub(crate) renewal_id: Option<CertificateIdentifier<'static>>,
}

impl Details {
    /// Reads the first certificate of a chain in PEM.
    pub(crate) fn of_chain(chain: &[u8]) -> anyhow::Result<Self> {
        let leaf = CertificateDer::pem_slice_iter(chain).next();
        let leaf = leaf.context("there is no PEM certificate")?;
        let leaf = leaf.context("the certificate is not valid PEM")?;
        let (_, leaf) = x509_parser::parse_x509_certificate(&leaf).context("the first certificate is malformed")?;
        let (mut names, mut renewal_id) = (Vec::new(), None);
        for extension in leaf.extensions() {
            match extension.parsed_extension() {
                ParsedExtension::SubjectAlternativeName(subject) => {
                    names.extend(subject.general_names.iter().filter_map(host_name));
                }
                ParsedExtension::AuthorityKeyIdentifier(authority) => {
                    let (key, serial) = (authority.key_identifier.as_ref(), leaf.raw_serial());
                    renewal_id = key.map(|key| CertificateIdentifier::new(key.0.into(), serial.into()));
                }
                _ => {}
            }
        }
        Ok(Self {
            names,
            serial: hex::encode_upper(leaf.serial.to_bytes_be()),
            validity: Validity {
                from_s: leaf.validity().not_before.timestamp(),
                until_s: leaf.validity().not_after.timestamp(),
            },
            renewal_id,
        })
    }

    /// Those of `names` that the certificate lacks.
    pub(crate) fn missing(&self, names: &[String]) -> Vec<String> {
        let missing = names.iter().filter(|name| !self.names.contains(name));
        missing.cloned().collect()
    }
}

fn host_name(name: &GeneralName<'_>) -> Option<String> {
    match *name {
        GeneralName::DNSName(domain) => Some(domain.to_lowercase()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            let v6 = <[u8; 16]>::try_from(bytes).map(IpAddr::from);
            Some(v4.or(v6).ok()?.to_string())
        }
        _ => None,
    }
}

pub(crate) struct Certificate {
    pub(crate) config: Arc<ServerConfig>,
    pub(crate) details: Details,
}

impl Certificate {
    /// Reads a chain and a key in PEM, and checks that they belong together.
    pub(crate) fn parse(chain: &[u8], key: &[u8]) -> anyhow::Result<Self> {
        let details = Details::of_chain(chain)?;
        let chain = CertificateDer::pem_slice_iter(chain).collect::<Result<Vec<_>, _>>();
        let chain = chain.context("the certificate is not valid PEM")?;
        // The parser's error could quote a line of the key.
        let key = PrivateKeyDer::from_pem_slice(key).ok();
        let key = key.context("there is no unencrypted PEM private key")?;
        let key = CertifiedKey::from_der(chain, key, &provider())
            .context("the key is unusable or does not belong to the first certificate")?;
        Ok(Self { config: server_config(key, &[b"h2", b"http/1.1"])?, details })
    }
}

#[expect(deprecated, reason = "the provider with post-quantum key exchange needs a second library of ciphers")]
fn provider() -> rustls::crypto::CryptoProvider {
    ring::default_provider()
}

pub(crate) fn server_config(key: CertifiedKey, protocols: &[&[u8]]) -> Result<Arc<ServerConfig>, rustls::Error> {
    let mut config = ServerConfig::builder_with_provider(Arc::new(provider()))
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(key)));
    config.alpn_protocols = protocols.iter().map(|name| name.to_vec()).collect();
    Ok(Arc::new(config))
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyIdMethod, KeyPair};

    use super::*;

    #[test]
    fn the_renewal_id_is_that_of_the_example_in_rfc_9773() {
        let mut params = CertificateParams::new(["A.test", "10.0.0.1", "::1"].map(str::to_owned)).unwrap();
        let key_id = hex::decode("69885B6B87464041E1B37B847BA0AE2CDE01C8D4").unwrap();
        params.key_identifier_method = KeyIdMethod::PreSpecified(key_id);
        params.use_authority_key_identifier_extension = true;
        params.serial_number = Some(0x8765_4321_u64.into());
        let certificate = params.self_signed(&KeyPair::generate().unwrap()).unwrap();
        let details = Details::of_chain(certificate.pem().as_bytes()).unwrap();
        assert_eq!(details.names, ["a.test", "10.0.0.1", "::1"]);
        assert_eq!(details.serial, "87654321");
        assert_eq!(details.renewal_id.unwrap().to_string(), "aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE");
    }
}
