//! `yunbase dev --lan`: finds the address at which other devices reach this machine. It asks the kernel and sends nothing.

use std::net::{IpAddr, Ipv4Addr, UdpSocket};

use yunbase_cli::exit::Exit;
use yunbase_cli::say;

use super::Problem;

/// The address to announce: `given`, or else the private address of this machine that is closest to its default gateway.
pub(super) fn address(given: Option<Ipv4Addr>) -> Result<Ipv4Addr, Problem> {
    if let Some(address) = given {
        if address.is_unspecified() || address.is_multicast() || address.is_broadcast() {
            let message = say!(
                "--lan: {address} is not the address of a machine; give the one at which the phone reaches this machine",
                "--lan：{address} 不是主机地址；请填写手机访问本机所用的地址"
            );
            return Err(Problem::new(Exit::Usage, message));
        }
        return Ok(address);
    }
    let table = |name| std::fs::read_to_string(format!("/proc/net/{name}")).unwrap_or_default();
    let found = match cfg!(target_os = "linux") {
        true => choose(&table("fib_trie"), &table("route")),
        false => source_of_default_route().filter(Ipv4Addr::is_private),
    };
    found.ok_or_else(|| {
        Problem::new(
            Exit::Failed,
            say!(
                "--lan: this machine has no private IPv4 address; connect it to the phone's network, or name an address with --lan=ADDRESS",
                "--lan：本机没有内网 IPv4 地址；请连接手机所在的网络，或用 --lan=ADDRESS 指定地址"
            ),
        )
    })
}

/// Connecting a UDP socket only selects a route. The destination is reserved for documentation.
fn source_of_default_route() -> Option<Ipv4Addr> {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
    socket.connect((Ipv4Addr::new(192, 0, 2, 1), 9)).ok()?;
    match socket.local_addr().ok()?.ip() {
        IpAddr::V4(address) => Some(address),
        IpAddr::V6(_) => None,
    }
}

fn choose(fib_trie: &str, route: &str) -> Option<Ipv4Addr> {
    // Each local address is followed by a line that marks it.
    let local = fib_trie.lines().zip(fib_trie.lines().skip(1));
    let local = local.filter(|(_, next)| next.trim() == "/32 host LOCAL");
    let local = local.filter_map(|(line, _)| line.rsplit(' ').next()?.parse::<Ipv4Addr>().ok());
    let gateway = default_gateway(route).unwrap_or(Ipv4Addr::BROADCAST);
    local.filter(Ipv4Addr::is_private).min_by_key(|address| address.to_bits() ^ gateway.to_bits())
}

/// The gateway of the default route with the lowest metric.
fn default_gateway(route: &str) -> Option<Ipv4Addr> {
    let gateways = route.lines().filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let [_, "00000000", gateway, _, _, _, metric, "00000000", ..] = fields[..] else {
            return None;
        };
        let gateway = Ipv4Addr::from(u32::from_str_radix(gateway, 16).ok()?.to_ne_bytes());
        (!gateway.is_unspecified()).then_some((metric.parse::<u32>().ok()?, gateway))
    });
    gateways.min().map(|(_, gateway)| gateway)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trie(addresses: &[&str]) -> String {
        let entry = |address: &&str| format!("   |-- {address}\n      /32 host LOCAL\n");
        let local: String = addresses.iter().map(entry).collect();
        format!("Main:\n   |-- 10.1.2.0\n      /24 link UNICAST\n{local}   |-- 10.1.2.255\n      /32 link BROADCAST\n")
    }

    #[test]
    fn the_network_of_the_default_route_is_chosen() {
        let route = |gateway: [u8; 4], metric: u32| {
            let gateway = u32::from_ne_bytes(gateway);
            format!("eth0\t00000000\t{gateway:08X}\t0003\t0\t0\t{metric}\t00000000\t0\t0\t0\n")
        };
        let routes = route([192, 168, 1, 1], 600) + &route([10, 1, 2, 1], 100);
        let all = trie(&["10.1.2.30", "127.0.0.1", "172.17.0.1", "192.168.1.7"]);
        assert_eq!(choose(&all, &routes), Some(Ipv4Addr::new(10, 1, 2, 30)));
        assert_eq!(choose(&all, ""), Some(Ipv4Addr::new(192, 168, 1, 7)));
        assert_eq!(choose(&trie(&["127.0.0.1", "203.0.113.9"]), &routes), None);
    }

    #[test]
    fn a_given_address_must_be_that_of_a_machine() {
        assert!(address(Some(Ipv4Addr::UNSPECIFIED)).is_err());
        assert!(address(Some(Ipv4Addr::new(192, 168, 1, 7))).is_ok());
    }
}
