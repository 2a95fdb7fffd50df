//! The complete configuration of a node: [`Config`], whose fields are fixed, and the remaining keys.

use std::num::NonZeroU32;
use std::ops::Deref;
use std::path::PathBuf;

use yunbase_https::acme::ExternalAccount;
use yunbase_net::cors::is_origin;

use super::saved::Origin;
use super::security::external_account;
use super::{Config, ConfigError, Layers, Security};

/// The keys that have no effect on [`Config`].
const OWN_KEYS: &[&str] = &[
    "acme_ca_file",
    "acme_directory",
    "acme_domains",
    "acme_eab_hmac_key",
    "acme_eab_hmac_key_file",
    "acme_eab_key_id",
    "acme_email",
    "alert_delay_s",
    "bootstrap_preset",
    "connections_per_address_max",
    "functions_python",
    "master_key_file",
    "metrics_address",
    "metrics_token",
    "metrics_token_file",
    "public_url",
    "raft_fast_failover",
    "replica_check_interval_s",
    "restrict_wechat_urls",
    "tls_cert_file",
    "tls_key_file",
    "total_memory_mib",
    "user_documents_examined_max",
];

/// The typed form of every configuration key. Dereferences to its [`Config`].
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct NodeConfig {
    /// Addresses, folders, caches and timeouts.
    pub base: Config,
    /// Scheme, host and port of the URLs that the cluster hands out; `None` = those of each request.
    pub public_url: Option<String>,
    /// Whether Mini Program users may sign in without any proof. No key sets it: only `yunbase dev` does.
    pub development_sign_in: bool,
    /// HTTPS, the master key, and the protection of metrics and connections.
    pub security: Security,
    /// Seconds that a condition must hold before its alert begins, and be gone before it ends.
    pub(crate) alert_delay_s: NonZeroU32,
    /// Documents that one query of an end user may examine.
    pub user_documents_examined_max: u64,
    /// Whether a leader on a silent node is replaced before the election timeout.
    pub raft_fast_failover: bool,
    /// Whether only owners may choose a base URL other than WeChat's.
    pub(crate) restrict_wechat_urls: bool,
    /// The interpreter of HTTP functions that are written in Python.
    pub(crate) functions_python: Option<PathBuf>,
    /// The memory of the node and its workers together; `None` if the size of the machine is unknown.
    pub(crate) total_memory_mib: Option<u64>,
    /// The credentials for an ACME authority that requires external account binding.
    pub(crate) acme_external_account: Option<ExternalAccount>,
    /// Shows whether a recovery file is outdated.
    pub(crate) origin: Origin,
}

impl NodeConfig {
    /// Parses and validates all keys.
    pub fn from_layers(layers: &Layers) -> Result<Self, ConfigError> {
        Self::extend(Config::parse(layers)?, layers)
    }

    fn extend(base: Config, layers: &Layers) -> Result<Self, ConfigError> {
        let security = Security::from_layers(layers)?;
        let public_url = layers
            .optional("public_url")
            .map(|url| url.trim_end_matches('/').to_owned())
            .or_else(|| security.acme_url(&base.http_address));
        if let Some(url) = &public_url
            && (url == "*" || url.contains('@') || !is_origin(url))
        {
            let reason = format!("`{url}` is not valid; use the form `https://api.example.com`, without a path");
            return Err(layers.invalid("public_url", reason));
        }
        let functions_python = layers.optional("functions_python").map(PathBuf::from);
        if functions_python.as_ref().is_some_and(|path| !path.is_absolute()) {
            let reason = "use an absolute path, such as /usr/bin/python3";
            return Err(layers.invalid("functions_python", reason));
        }
        Ok(Self {
            base,
            functions_python,
            total_memory_mib: super::memory::total_mib(layers)?,
            public_url,
            development_sign_in: false,
            security,
            alert_delay_s: layers.parse("alert_delay_s")?,
            user_documents_examined_max: layers.parse("user_documents_examined_max")?,
            raft_fast_failover: layers.parse("raft_fast_failover")?,
            restrict_wechat_urls: layers.parse("restrict_wechat_urls")?,
            acme_external_account: external_account(layers)?,
            origin: layers.origin(),
        })
    }
}

impl From<Config> for NodeConfig {
    /// Gives the remaining keys their defaults.
    fn from(base: Config) -> Self {
        Self::extend(base, &Layers::defaults()).expect("the defaults are valid")
    }
}

impl Deref for NodeConfig {
    type Target = Config;

    fn deref(&self) -> &Config {
        &self.base
    }
}

/// Fails if a key is set that [`Config`] would drop, which could leave a node without HTTPS or its master key.
pub(super) fn refuse_keys(layers: &Layers) -> Result<(), ConfigError> {
    let defaults = Layers::defaults();
    match OWN_KEYS.iter().find(|key| layers.text(key) != defaults.text(key)) {
        Some(key) => Err(layers.invalid(key, "`Config` cannot hold it; use `NodeConfig::from_layers`")),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{KEYS, Source};

    #[test]
    fn no_key_is_silently_dropped() {
        let parse = |layers: &Layers| format!("{:?}", Config::from_layers(layers));
        for key in KEYS {
            let mut layers = Layers::defaults();
            layers.set(key.name, "other".to_owned(), Source::File).unwrap();
            assert_ne!(parse(&layers), parse(&Layers::defaults()), "{}", key.name);
        }
    }

    #[test]
    fn a_basic_configuration_gets_the_defaults_of_the_other_keys() {
        let mut layers = Layers::defaults();
        layers.set("zone", "b".to_owned(), Source::File).unwrap();
        let converted = NodeConfig::from(Config::from_layers(&layers).unwrap());
        let parsed = NodeConfig::from_layers(&layers).unwrap();
        assert_eq!(format!("{converted:?}"), format!("{parsed:?}"));
    }
}
