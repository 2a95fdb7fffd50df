//! The keys that protect a node: HTTPS, the master key, secrets in files, access to metrics, and checks of replicas.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use yunbase_api::doctor::SECRET_BYTES_MIN;
use yunbase_base::master_key::{MATERIAL_BYTES_MIN, MasterKey};
use yunbase_base::policy::Preset;
use yunbase_https::acme::{AcmeOptions, ExternalAccount};

use super::{Config, ConfigError, KEYS, Layers, Source};

/// Where `/metrics` is served without a token. The HTTP port cannot tell a local client from one behind a local proxy.
pub(crate) const PRIVATE_METRICS_ADDRESS: &str = "127.0.0.1:7603";

/// Where the certificate of the public ports comes from.
#[derive(Debug, Clone)]
pub(crate) enum CertificateSource {
    /// Files on this node.
    Files {
        /// The chain.
        chain: PathBuf,
        /// The private key.
        key: PathBuf,
    },
    /// An ACME authority.
    Acme(AcmeOptions),
}

/// The typed form of these keys.
#[derive(Debug, Clone, Default)]
pub(crate) struct Security {
    /// `None` = plain HTTP.
    pub certificate: Option<CertificateSource>,
    /// Encrypts the cluster's secrets.
    pub master_key: Option<MasterKey>,
    /// A separate address for `/metrics`.
    pub metrics_address: Option<String>,
    /// The token that `/metrics` requires.
    pub metrics_token: Option<String>,
    /// Most connections from one address; 0 = no limit.
    pub connections_per_address_max: usize,
    /// The time between two comparisons of replicas; 0 = none.
    pub replica_check_interval_s: u64,
    /// The preset of `bootstrap_env`.
    pub bootstrap_preset: Preset,
    /// The secret keys of the configuration that were given as flags, where other users can see them.
    pub secrets_in_flags: Vec<&'static str>,
}

impl Security {
    pub(super) fn from_layers(layers: &Layers) -> Result<Self, ConfigError> {
        let master_key = layers.file("master_key_file")?.map(|material| {
            MasterKey::derive(&material).ok_or_else(|| {
                let reason = format!(
                    "the file has fewer than {MATERIAL_BYTES_MIN} bytes; create it with `openssl rand -hex 32`"
                );
                layers.invalid("master_key_file", reason)
            })
        });
        let secrets = KEYS.iter().filter(|key| key.secret).map(|key| key.name);
        Ok(Self {
            certificate: certificate_source(layers)?,
            master_key: master_key.transpose()?,
            metrics_address: layers.optional("metrics_address"),
            metrics_token: layers.secret("metrics_token")?,
            connections_per_address_max: layers.parse("connections_per_address_max")?,
            replica_check_interval_s: layers.parse("replica_check_interval_s")?,
            bootstrap_preset: Preset::parse(layers.text("bootstrap_preset"))
                .map_err(|reason| layers.invalid("bootstrap_preset", reason))?,
            secrets_in_flags: secrets.filter(|name| layers.source(name) == Source::Flag).collect(),
        })
    }

    /// The default of `public_url` under ACME: the first domain, with the port that the node listens on.
    pub(super) fn acme_url(&self, http_address: &str) -> Option<String> {
        let Some(CertificateSource::Acme(options)) = &self.certificate else {
            return None;
        };
        let domain = options.domains.first()?;
        Some(match http_address.rsplit_once(':')?.1 {
            "443" => format!("https://{domain}"),
            port => format!("https://{domain}:{port}"),
        })
    }
}

fn certificate_source(layers: &Layers) -> Result<Option<CertificateSource>, ConfigError> {
    let path = |name| layers.optional(name).map(PathBuf::from);
    let domains = layers.list("acme_domains");
    let domains: Vec<String> = domains.iter().map(|name| name.to_lowercase()).collect();
    let is_domain = |name: &str| {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
        let is_label = |label: &str| !label.is_empty() && label.bytes().all(is_plain);
        name.split('.').all(is_label) && name.parse::<IpAddr>().is_err()
    };
    if let Some(name) = domains.iter().find(|name| !is_domain(name)) {
        let reason = format!(
            "`{name}` is not a domain such as api.example.com; for wildcards and IP addresses, use tls_cert_file"
        );
        return Err(layers.invalid("acme_domains", reason));
    }
    let directory = layers.text("acme_directory").to_owned();
    if !directory.starts_with("https://") {
        return Err(layers.invalid("acme_directory", "must be an https:// URL"));
    }
    match (path("tls_cert_file"), path("tls_key_file"), domains.is_empty()) {
        (None, None, true) => Ok(None),
        (Some(chain), Some(key), true) => Ok(Some(CertificateSource::Files { chain, key })),
        (None, None, false) => Ok(Some(CertificateSource::Acme(AcmeOptions {
            domains,
            directory,
            email: layers.optional("acme_email"),
            ca_file: path("acme_ca_file"),
        }))),
        (_, _, true) => {
            let reason = "tls_cert_file and tls_key_file must be set together";
            Err(layers.invalid("tls_key_file", reason))
        }
        (_, _, false) => {
            let reason = "set either acme_domains, or tls_cert_file and tls_key_file";
            Err(layers.invalid("acme_domains", reason))
        }
    }
}

pub(super) fn external_account(layers: &Layers) -> Result<Option<ExternalAccount>, ConfigError> {
    let key_id = layers.optional("acme_eab_key_id");
    match (key_id, layers.secret("acme_eab_hmac_key")?) {
        (None, None) => Ok(None),
        (Some(key_id), Some(key)) => ExternalAccount::new(key_id, &key).map(Some).ok_or_else(|| {
            let reason = "the key is not in base64url; copy it as the authority shows it";
            layers.invalid("acme_eab_hmac_key", reason)
        }),
        _ => {
            let reason = "acme_eab_key_id and acme_eab_hmac_key must be set together";
            Err(layers.invalid("acme_eab_key_id", reason))
        }
    }
}

impl Layers {
    /// The content of the file that the key `name` names.
    pub(super) fn file(&self, name: &str) -> Result<Option<Vec<u8>>, ConfigError> {
        let read = |path: String| {
            std::fs::read(&path).map_err(|error| self.invalid(name, format!("cannot read {path}: {error}")))
        };
        self.optional(name).map(read).transpose()
    }

    /// The secret `name`, given directly or by the key `{name}_file`.
    pub(super) fn secret(&self, name: &str) -> Result<Option<String>, ConfigError> {
        let file_key = format!("{name}_file");
        let Some(content) = self.file(&file_key)? else {
            return Ok(self.optional(name));
        };
        if self.optional(name).is_some() {
            return Err(self.invalid(&file_key, format!("set only one of {name} and {file_key}")));
        }
        let text = yunbase_base::text::read(&content[..], u64::MAX).unwrap_or_default();
        // A cluster may have stored its first key and password with white space.
        let secret = match name {
            "bootstrap_secret_key" | "bootstrap_operator_password" => text.trim_end_matches(['\r', '\n']),
            // A scraper can send a leading space in its header, but not a trailing one.
            "metrics_token" => text.trim_start_matches(['\r', '\n']).trim_end(),
            _ => text.trim(),
        };
        match secret {
            "" => Err(self.invalid(&file_key, "the file is empty or is not UTF-8 text")),
            secret => Ok(Some(secret.to_owned())),
        }
    }
}

impl Config {
    /// `/metrics` names environments and functions, so it needs a token there. A development cluster admits anybody anyway.
    pub(crate) fn has_metrics_on_http_port(&self) -> bool {
        self.security.metrics_address.is_none() && (self.security.metrics_token.is_some() || self.development_sign_in)
    }

    /// Keys whose values are wrong, each with the reason. A new node refuses them. Release 0.1.0 accepted them, so an
    /// existing node only warns.
    pub(crate) fn mistakes(&self) -> Vec<(&'static str, String)> {
        let mut mistakes = Vec::new();
        for (key, address) in [("peer_advertise", &self.peer_advertise), ("http_advertise", &self.http_advertise)] {
            if address.contains('/') {
                let reason =
                    format!("`{address}` is not of the form HOST:PORT; a URL with a scheme belongs in public_url");
                mistakes.push((key, reason));
            }
        }
        let peer = self.peer_advertise.parse::<SocketAddr>();
        if peer.is_ok_and(|address| address.ip().is_unspecified()) {
            let reason = format!(
                "other nodes cannot connect to `{}`; set peer_advertise to an address of this machine",
                self.peer_advertise
            );
            mistakes.push(("peer_advertise", reason));
        }
        if self.has_weak_bootstrap_key() {
            let reason = format!(
                "the secret has fewer than {SECRET_BYTES_MIN} characters; generate one with `openssl rand -hex 16`"
            );
            mistakes.push(("bootstrap_secret_key", reason));
        }
        mistakes
    }

    fn has_weak_bootstrap_key(&self) -> bool {
        let secret = self.bootstrap_secret_key.as_ref();
        secret.is_some_and(|secret| secret.len() < SECRET_BYTES_MIN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(values: &[(&str, &str)]) -> Result<Config, ConfigError> {
        let mut layers = Layers::defaults();
        for (name, value) in values {
            layers.set(name, (*value).to_owned(), Source::Flag)?;
        }
        Config::from_layers(&layers)
    }

    #[test]
    fn every_secret_can_come_from_a_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let path = file.path().to_str().unwrap();
        for key in KEYS.iter().filter(|key| key.secret) {
            let (mut layers, file_key) = (Layers::defaults(), format!("{}_file", key.name));
            layers.set(&file_key, path.to_owned(), Source::File).unwrap();
            std::fs::write(path, "\n").unwrap();
            assert!(layers.secret(key.name).is_err());
            std::fs::write(path, " pass word \r\n").unwrap();
            let expected = match key.name {
                "bootstrap_secret_key" | "bootstrap_operator_password" => " pass word ",
                "metrics_token" => " pass word",
                _ => "pass word",
            };
            assert_eq!(layers.secret(key.name).unwrap().unwrap(), expected);
            layers.set(key.name, "other".to_owned(), Source::File).unwrap();
            assert!(layers.secret(key.name).is_err());
        }
        let short = config(&[("master_key_file", path)]).unwrap_err();
        assert!(short.to_string().contains("fewer than 32 bytes"), "{short}");
        let flags = config(&[("metrics_token", "t")]).unwrap().security;
        assert_eq!(flags.secrets_in_flags, ["metrics_token"]);
    }

    #[test]
    fn certificate_keys_must_fit_together_and_acme_implies_the_public_url() {
        for values in [
            &[("tls_cert_file", "a")][..],
            &[("tls_cert_file", "a"), ("tls_key_file", "b"), ("acme_domains", "a.example")],
            &[("acme_domains", "*.example.com")],
            &[("acme_domains", "10.0.0.1")],
            &[("acme_directory", "http://acme.example")],
            &[("acme_eab_key_id", "id")],
            &[("acme_eab_hmac_key", "c2VjcmV0")],
            &[("acme_eab_key_id", "id"), ("acme_eab_hmac_key", "a key")],
        ] {
            assert!(config(values).is_err(), "{values:?}");
        }
        let acme = [("acme_domains", "API.example.com, b.example"), ("http_address", "[::]:443")];
        assert_eq!(config(&acme).unwrap().public_url.unwrap(), "https://api.example.com");
    }

    #[test]
    fn metrics_are_on_the_http_port_only_behind_a_token() {
        let (token, address) = (("metrics_token", "t"), ("metrics_address", "10.0.0.1:9000"));
        for (values, expected) in [(&[][..], false), (&[token], true), (&[address], false), (&[token, address], false)]
        {
            assert_eq!(config(values).unwrap().has_metrics_on_http_port(), expected, "{values:?}");
        }
    }

    #[test]
    fn unreachable_addresses_and_guessable_secrets_are_mistakes() {
        let keys = |values: &[(&str, &str)]| -> Vec<&str> {
            let mistakes = config(values).unwrap().mistakes();
            mistakes.into_iter().map(|(key, _)| key).collect()
        };
        let everywhere = ("peer_address", "0.0.0.0:7701");
        assert_eq!(keys(&[everywhere]), ["peer_advertise"]);
        assert!(keys(&[everywhere, ("peer_advertise", "db1:7701")]).is_empty());
        assert_eq!(keys(&[("http_advertise", "https://host:8443")]), ["http_advertise"]);
        let weak = [("bootstrap_secret_id", "AKID"), ("bootstrap_secret_key", "1")];
        assert_eq!(keys(&weak), ["bootstrap_secret_key"]);
    }
}
