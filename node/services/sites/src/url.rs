//! The URL of a site: the environment's name as the first label of the cluster's host name.

use std::net::IpAddr;

use axum::http::uri::Authority;
use yunbase_files::{StorageError, StorageResult};

/// The longest label that DNS allows.
const LABEL_BYTES_MAX: usize = 63;

/// Where a caller reached the cluster.
#[derive(Debug, Clone)]
pub(crate) struct ClusterOrigin {
    pub(crate) is_secure: bool,
    /// Host and optional port.
    pub(crate) authority: String,
}

impl ClusterOrigin {
    /// `None` if the cluster was reached by an IP address, from which no host name follows.
    pub(crate) fn site_url(&self, env: &str, has_env: impl Fn(&str) -> bool) -> Option<String> {
        check_host_label(env).ok()?;
        let authority: Authority = self.authority.parse().ok()?;
        let host = authority.host();
        let domain = match host.trim_matches(['[', ']']).parse::<IpAddr>() {
            // Browsers resolve every name under `localhost` to the loopback address.
            Ok(address) if address.is_loopback() => "localhost",
            Ok(_) => return None,
            Err(_) => match host.split_once('.') {
                Some((label, domain)) if has_env(label) => domain,
                _ => host,
            },
        };
        let scheme = if self.is_secure { "https" } else { "http" };
        let port = authority.port_u16().map_or_else(String::new, |port| format!(":{port}"));
        Some(format!("{scheme}://{env}.{domain}{port}/"))
    }
}

/// Refuses an environment that no browser could address: browsers send host names in lower case, and a numeric first
/// label is taken for an IP address.
pub(crate) fn check_host_label(env: &str) -> StorageResult<()> {
    let is_label = env.len() <= LABEL_BYTES_MAX
        && !env.bytes().any(|byte| byte.is_ascii_uppercase())
        && !env.bytes().all(|byte| byte.is_ascii_digit());
    if is_label {
        return Ok(());
    }
    Err(StorageError::Invalid(format!(
        "environment `{env}` cannot have a site, because its name cannot begin a host name; use an environment whose name has at most {LABEL_BYTES_MAX} characters, no capitals, and not only digits"
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_environment_becomes_the_first_label() {
        let url = |env, is_secure, authority: &str| {
            let origin = ClusterOrigin { is_secure, authority: authority.to_owned() };
            origin.site_url(env, |name| ["demo", "prod"].contains(&name))
        };
        for (is_secure, authority, expected) in [
            (false, "127.0.0.1:7600", "http://demo.localhost:7600/"),
            (false, "[::1]:7600", "http://demo.localhost:7600/"),
            (false, "localhost:7600", "http://demo.localhost:7600/"),
            (true, "db.example.com", "https://demo.db.example.com/"),
            (true, "demo.example.com", "https://demo.example.com/"),
            (true, "prod.example.com:8443", "https://demo.example.com:8443/"),
        ] {
            assert_eq!(url("demo", is_secure, authority).as_deref(), Some(expected));
        }
        assert_eq!(url("demo", false, "10.0.0.1:7600"), None);
        for env in ["Demo", "2024", &"a".repeat(64)] {
            assert!(check_host_label(env).is_err(), "{env}");
        }
    }
}
