//! Which addresses are refused, and by which rule.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};

use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use yunbase_workers_types::METADATA;

use super::Policy;

const fn v4(a: u8, b: u8, c: u8, d: u8, length: u8) -> Ipv4Net {
    Ipv4Net::new_assert(Ipv4Addr::new(a, b, c, d), length)
}

const fn v6(a: u16, b: u16, c: u16, length: u8) -> Ipv6Net {
    Ipv6Net::new_assert(Ipv6Addr::new(a, b, c, 0, 0, 0, 0, 0), length)
}

/// Where clouds place their own services. The private ranges of RFC 1918 belong to the customer.
const CLOUD_SERVICES: [Ipv4Net; 2] = [v4(169, 254, 0, 0, 16), v4(100, 64, 0, 0, 10)];

/// The networks that an operator may want to open to functions.
const PRIVATE_V4: [Ipv4Net; 3] = [v4(10, 0, 0, 0, 8), v4(172, 16, 0, 0, 12), v4(192, 168, 0, 0, 16)];
const PRIVATE_V6: [Ipv6Net; 3] = [v6(0x64, 0xff9b, 1, 48), v6(0xfec0, 0, 0, 10), v6(0xfc00, 0, 0, 7)];

/// What the registry of special addresses (RFC 6890) keeps from the internet.
const SPECIAL_V4: [(Ipv4Net, &str); 16] = [
    (v4(0, 0, 0, 0, 8), "unspecified (this machine)"),
    (v4(10, 0, 0, 0, 8), "private (RFC 1918)"),
    (v4(100, 64, 0, 0, 10), "in the carrier-grade NAT range (RFC 6598)"),
    (v4(127, 0, 0, 0, 8), "loopback (this machine)"),
    (v4(169, 254, 0, 0, 16), "link-local (used by cloud metadata services)"),
    (v4(172, 16, 0, 0, 12), "private (RFC 1918)"),
    (v4(192, 0, 0, 0, 24), "reserved for protocols"),
    (v4(192, 0, 2, 0, 24), "reserved for documentation"),
    (v4(192, 88, 99, 0, 24), "reserved for 6to4"),
    (v4(192, 168, 0, 0, 16), "private (RFC 1918)"),
    (v4(198, 18, 0, 0, 15), "reserved for benchmarks"),
    (v4(198, 51, 100, 0, 24), "reserved for documentation"),
    (v4(203, 0, 113, 0, 24), "reserved for documentation"),
    (v4(224, 0, 0, 0, 4), "multicast"),
    (v4(255, 255, 255, 255, 32), "broadcast"),
    (v4(240, 0, 0, 0, 4), "reserved"),
];

/// The first that fits decides.
const SPECIAL_V6: [(Ipv6Net, &str); 13] = [
    (Ipv6Net::new_assert(Ipv6Addr::LOCALHOST, 128), "loopback (this machine)"),
    (Ipv6Net::new_assert(Ipv6Addr::UNSPECIFIED, 128), "unspecified (this machine)"),
    (v6(0x64, 0xff9b, 1, 48), "private (RFC 8215)"),
    (v6(0xfe80, 0, 0, 10), "link-local"),
    (v6(0xfec0, 0, 0, 10), "private (site-local)"),
    (v6(0xfc00, 0, 0, 7), "private (RFC 4193)"),
    (v6(0xff00, 0, 0, 8), "multicast"),
    (v6(0x2001, 2, 0, 48), "reserved for benchmarks"),
    (v6(0x2001, 0x10, 0, 28), "reserved for protocols"),
    (v6(0x2001, 0x20, 0, 28), "reserved for protocols"),
    (v6(0x2001, 0xdb8, 0, 32), "reserved for documentation"),
    (v6(0x3fff, 0, 0, 20), "reserved for documentation"),
    (v6(0x5f00, 0, 0, 16), "reserved for protocols"),
];

/// The only part of IPv6 that is on the internet.
const GLOBAL_V6: Ipv6Net = v6(0x2000, 0, 0, 3);
const NAT64: Ipv6Net = v6(0x64, 0xff9b, 0, 96);
const TEREDO: Ipv6Net = v6(0x2001, 0, 0, 32);
const SIX_TO_FOUR: Ipv6Net = v6(0x2002, 0, 0, 16);

/// Why an address is refused, as what follows "which is"; `None` = it may be connected to.
pub(super) fn refusal(address: IpAddr, policy: &Policy) -> Option<&'static str> {
    // An IPv4 address in the clothes of IPv6 is what the kernel connects to.
    let address = address.to_canonical();
    // An allowed network that merely includes such a service does not open it.
    if METADATA.contains(&address) && !policy.allowed.contains(&IpNet::from(address)) {
        return Some("a cloud metadata service that hands out this machine's credentials");
    }
    let allowed = narrowest(&policy.allowed, address);
    let refused = narrowest(&policy.refused, address);
    if allowed.is_some() && allowed >= refused {
        return None;
    }
    if refused.is_some() {
        return Some("an address of the cluster itself");
    }
    let own = || is_own(address).then_some("an address of this machine");
    match address {
        IpAddr::V4(address) => {
            let special = SPECIAL_V4.iter().find(|(net, _)| net.contains(&address));
            special.map(|(_, rule)| *rule).or_else(own)
        }
        IpAddr::V6(address) => {
            let special = SPECIAL_V6.iter().find(|(net, _)| net.contains(&address));
            if let Some((_, rule)) = special {
                return Some(rule);
            }
            if !GLOBAL_V6.contains(&address) && !NAT64.contains(&address) {
                return Some("reserved");
            }
            // Where a gateway sends it on to, it must be allowed as well.
            let within = within(address).into_iter().flatten();
            within.map(IpAddr::V4).find_map(|address| refusal(address, policy)).or_else(own)
        }
    }
}

/// Whether `address` is in a private network, and is neither a metadata service nor the cluster's.
pub(super) fn is_private(address: IpAddr, policy: &Policy) -> bool {
    let address = address.to_canonical();
    let is_listed = match address {
        IpAddr::V4(address) => PRIVATE_V4.iter().any(|net| net.contains(&address)),
        IpAddr::V6(address) => PRIVATE_V6.iter().any(|net| net.contains(&address)),
    };
    is_listed && !METADATA.contains(&address) && narrowest(&policy.refused, address).is_none()
}

/// Like [`refusal`], for an address that the name of a cloud's storage has resolved to.
pub(super) fn storage_refusal(address: IpAddr, policy: &Policy) -> Option<&'static str> {
    let address = address.to_canonical();
    let is_service = CLOUD_SERVICES.iter().any(|net| IpNet::V4(*net).contains(&address));
    let is_closed = METADATA.contains(&address) || narrowest(&policy.refused, address).is_some();
    if is_service && !is_closed {
        return None;
    }
    refusal(address, policy)
}

/// The IPv4 addresses that an IPv6 address stands for.
fn within(address: Ipv6Addr) -> [Option<Ipv4Addr>; 2] {
    let bits = address.to_bits();
    let from = |shift: u32| Ipv4Addr::from_bits((bits >> shift) as u32);
    if NAT64.contains(&address) {
        [Some(from(0)), None]
    } else if SIX_TO_FOUR.contains(&address) {
        [Some(from(80)), None]
    } else if TEREDO.contains(&address) {
        // The server, and the client, which is written inverted.
        [Some(from(64)), Some(Ipv4Addr::from_bits(!(bits as u32)))]
    } else {
        [None, None]
    }
}

/// Whether this machine has the address itself, as one with a public address does: then the way there begins at it. Nothing is sent.
fn is_own(address: IpAddr) -> bool {
    let from: IpAddr = match address {
        IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let way = UdpSocket::bind((from, 0)).and_then(|socket| {
        socket.connect((address, 1))?;
        socket.local_addr()
    });
    way.is_ok_and(|way| way.ip() == address)
}

/// The length of the smallest network that has an address in it.
fn narrowest(nets: &[IpNet], address: IpAddr) -> Option<u8> {
    let around = nets.iter().filter(|net| net.contains(&address));
    around.map(IpNet::prefix_len).max()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_refused(address: &str, policy: &Policy) -> bool {
        refusal(address.parse().unwrap(), policy).is_some()
    }

    #[test]
    fn only_a_network_of_the_customer_is_private() {
        let policy = Policy { refused: vec!["10.0.0.7/32".parse().unwrap()], ..Policy::default() };
        let is = |address: &str| is_private(address.parse().unwrap(), &policy);
        assert!(["10.1.2.3", "::ffff:192.168.0.1", "fd12::1"].into_iter().all(is));
        assert!(!["10.0.0.7", "127.0.0.1", "100.64.0.1"].into_iter().any(is));
        assert!(!METADATA.iter().any(|address| is_private(*address, &policy)));
    }

    #[test]
    fn only_the_internet_is_reached() {
        let policy = Policy::default();
        for address in [
            "0.0.0.0",
            "0.1.2.3",
            "10.1.2.3",
            "100.64.0.1",
            "100.100.100.200",
            "127.0.0.1",
            "127.9.9.9",
            "168.63.129.16",
            "169.254.169.254",
            "172.16.0.1",
            "172.31.255.255",
            "192.0.0.192",
            "192.0.2.1",
            "192.168.1.1",
            "198.19.0.1",
            "198.51.100.1",
            "203.0.113.1",
            "224.0.0.1",
            "240.0.0.1",
            "255.255.255.255",
            "::",
            "::1",
            "::2",
            "::7f00:1",
            "fe80::1",
            "febf::1",
            "fec0::1",
            "fc00::1",
            "fd00:ec2::254",
            "ff02::1",
            "2001:db8::1",
            "2001:2::1",
            "3fff::1",
            "100::1",
            "4000::1",
            "64:ff9b:1::1",
            // The same in other clothes: mapped, NAT64, 6to4, and the two of Teredo.
            "::ffff:127.0.0.1",
            "::ffff:10.0.0.1",
            "64:ff9b::169.254.169.254",
            "2002:7f00:1::",
            "2002:c0a8:101::1",
            "2001:0:a00:1::f7f7:f7f7",
            "2001:0:808:808::80ff:fffe",
        ] {
            assert!(is_refused(address, &policy), "{address}");
        }
        for address in [
            "1.1.1.1",
            "172.32.0.1",
            "100.128.0.1",
            "169.253.0.1",
            "223.255.255.255",
            "2606:4700::1111",
            "::ffff:8.8.8.8",
            "64:ff9b::8.8.8.8",
            "2002:808:808::1",
            "2001:0:808:808::f7f7:f7f7",
        ] {
            assert!(!is_refused(address, &policy), "{address}");
        }
    }

    #[test]
    fn this_machine_is_known_by_its_addresses() {
        assert!(is_own([127, 0, 0, 1].into()));
        assert!(!is_own([1, 1, 1, 1].into()));
    }

    #[test]
    fn the_smaller_network_decides_between_allowed_and_refused() {
        let nets = |nets: &[&str]| nets.iter().map(|net| net.parse().unwrap()).collect();
        let policy = Policy {
            doors: Vec::new(),
            refused: nets(&["10.0.0.1/32", "10.0.0.2/32", "8.8.8.8/32"]),
            allowed: nets(&["10.0.0.0/8", "10.0.0.2/32"]),
        };
        for (address, refused) in [
            ("10.9.9.9", false),
            ("::ffff:10.9.9.9", false),
            ("10.0.0.1", true),
            ("10.0.0.2", false),
            ("8.8.8.8", true),
            ("64:ff9b::8.8.8.8", true),
            ("192.168.0.1", true),
        ] {
            assert_eq!(is_refused(address, &policy), refused, "{address}");
        }
    }
}
