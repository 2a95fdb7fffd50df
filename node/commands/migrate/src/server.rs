//! The address of a cluster, as the app uses it.

use std::net::IpAddr;
use std::str::FromStr;

/// An HTTP origin. It contains no character that is special in a JavaScript string.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ServerUrl {
    is_https: bool,
    host: String,
    port: Option<u16>,
}

impl FromStr for ServerUrl {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str =
            "expected http:// or https://, a host and an optional port, such as https://api.example.com";
        let text = text.to_ascii_lowercase();
        let (is_https, rest) = match text.split_once("://") {
            Some(("https", rest)) => (true, rest),
            Some(("http", rest)) => (false, rest),
            _ => return Err(EXPECTED),
        };
        let authority = rest.trim_end_matches('/');
        let (host, port) = match authority.rsplit_once(':') {
            Some((host, port)) if !port.ends_with(']') => (host, Some(port.parse().map_err(|_| EXPECTED)?)),
            _ => (authority, None),
        };
        let is_name = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
        let is_valid = match host.strip_prefix('[').and_then(|ip| ip.strip_suffix(']')) {
            Some(address) => address.parse::<std::net::Ipv6Addr>().is_ok(),
            None => !host.is_empty() && host.chars().all(is_name),
        };
        if !is_valid || port == Some(0) {
            return Err(EXPECTED);
        }
        let host = host.to_owned();
        Ok(Self { is_https, host, port })
    }
}

impl ServerUrl {
    pub(crate) fn http(&self) -> String {
        self.with_scheme("http")
    }

    pub(crate) fn socket(&self) -> String {
        self.with_scheme("ws")
    }

    /// WeChat's domain lists take only HTTPS and public host names.
    pub(crate) fn can_be_registered(&self) -> bool {
        let is_local = [".localhost", ".local"].iter().any(|end| self.host.ends_with(end));
        self.is_https && self.host.contains('.') && !is_local && self.host.parse::<IpAddr>().is_err()
    }

    fn with_scheme(&self, scheme: &str) -> String {
        let secure = if self.is_https { "s" } else { "" };
        let port = self.port.map(|port| format!(":{port}")).unwrap_or_default();
        format!("{scheme}{secure}://{}{port}", self.host)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_origins_are_accepted() {
        let url: ServerUrl = "HTTPS://Api.Example.com:8443/".parse().unwrap();
        assert_eq!(url.http(), "https://api.example.com:8443");
        assert_eq!(url.socket(), "wss://api.example.com:8443");
        assert!(url.can_be_registered());
        for local in ["http://a.com", "https://10.0.0.1", "https://localhost", "https://[::1]:7600"] {
            assert!(!local.parse::<ServerUrl>().unwrap().can_be_registered());
        }
        for wrong in [
            "a.com",
            "ftp://a.com",
            "https://",
            "https://a.com/x",
            "https://a'b.com",
            "https://u:p@a.com",
            "https://a.com:70000",
            "https://a.com?x",
        ] {
            assert!(wrong.parse::<ServerUrl>().is_err(), "{wrong}");
        }
    }
}
