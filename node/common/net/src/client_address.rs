//! Determines the client address of a request: the connection's peer, or the address that a trusted proxy reports.
//!
//! `X-Forwarded-For` is accepted only from configured proxies. It is read from the right, one hop per proxy; entries
//! further left are untrusted.

use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;
use std::sync::Arc;

use axum::http::HeaderMap;
use ipnet::IpNet;

/// The address of a request's sender, put into its extensions by the HTTP port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClientAddress(pub IpAddr);

/// The proxies whose `X-Forwarded-For` is believed.
#[derive(Debug, Clone, Default)]
pub struct TrustedProxies(Arc<[IpNet]>);

/// Most proxies between a client and a node.
const HOPS_MAX: usize = 8;

impl TrustedProxies {
    /// Proxies at these addresses or in these networks.
    pub fn parse(texts: &[String]) -> Result<Self, String> {
        let network = |text: &String| {
            IpNet::from_str(text)
                .or_else(|_| IpAddr::from_str(text).map(IpNet::from))
                .map_err(|_| format!("`{text}` is not an IP address or network such as 10.0.0.1 or 10.0.0.0/24"))
        };
        texts.iter().map(network).collect::<Result<Vec<_>, _>>().map(|networks| Self(networks.into()))
    }

    /// Whether `address` is one of the proxies.
    pub(crate) fn trusts(&self, address: IpAddr) -> bool {
        self.0.iter().any(|network| network.contains(&address))
    }

    /// Who sent a request with these headers over a connection from `peer`.
    pub fn client_of(&self, peer: IpAddr, headers: &HeaderMap) -> ClientAddress {
        let mut client = peer.to_canonical();
        if !self.trusts(client) {
            return ClientAddress(client);
        }
        let values = headers.get_all("x-forwarded-for");
        let mut hops: Vec<&str> =
            values.iter().filter_map(|value| value.to_str().ok()).flat_map(|value| value.split(',')).collect();
        for _ in 0..HOPS_MAX {
            let Some(hop) = hops.pop().and_then(|hop| address_of(hop.trim())) else {
                break;
            };
            client = hop.to_canonical();
            if !self.trusts(client) {
                break;
            }
        }
        ClientAddress(client)
    }
}

/// Some proxies append the client's port, or put brackets around an IPv6 address.
fn address_of(hop: &str) -> Option<IpAddr> {
    let with_port = hop.parse::<SocketAddr>().map(|address| address.ip());
    let bare = || hop.trim_start_matches('[').trim_end_matches(']').parse();
    with_port.or_else(|_| bare()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(proxies: &[&str], peer: &str, forwarded: &str) -> String {
        let proxies: Vec<String> = proxies.iter().map(|text| (*text).to_owned()).collect();
        let proxies = TrustedProxies::parse(&proxies).unwrap();
        let mut headers = HeaderMap::new();
        headers.insert("x-forwarded-for", forwarded.parse().unwrap());
        let ClientAddress(address) = proxies.client_of(peer.parse().unwrap(), &headers);
        address.to_string()
    }

    #[test]
    fn only_trusted_proxies_are_believed() {
        assert_eq!(client(&[], "10.0.0.9", "1.2.3.4"), "10.0.0.9");
        let lan = ["10.0.0.0/24"];
        assert_eq!(client(&lan, "10.0.0.9", "1.2.3.4"), "1.2.3.4");
        assert_eq!(client(&lan, "::ffff:10.0.0.9", "1.2.3.4"), "1.2.3.4");
        assert_eq!(client(&lan, "192.168.0.1", "1.2.3.4"), "192.168.0.1");
        assert_eq!(
            client(&lan, "10.0.0.9", "6.6.6.6, 1.2.3.4, 10.0.0.8"),
            "1.2.3.4",
            "what the client itself wrote is further left"
        );
        assert_eq!(client(&lan, "10.0.0.9", "203.0.113.9:5555"), "203.0.113.9");
        for hop in ["[2001:db8::1]:5555", "[2001:db8::1]", "2001:db8::1"] {
            assert_eq!(client(&lan, "10.0.0.9", hop), "2001:db8::1");
        }
        assert_eq!(client(&lan, "10.0.0.9", "nonsense"), "10.0.0.9");
        assert!(TrustedProxies::parse(&["proxy".to_owned()]).is_err());
    }
}
