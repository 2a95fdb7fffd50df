//! Adapts the addresses of a saved configuration to this machine.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr, UdpSocket};

use yunbase_cli::failure::CliError;
use yunbase_cli::output::print_warning;

const LISTENING: [&str; 4] = ["http_address", "peer_address", "s3_address", "metrics_address"];
const ADVERTISED: [&str; 2] = ["http_advertise", "peer_advertise"];

pub(in crate::command) fn is_local(host: &str) -> bool {
    UdpSocket::bind((host.trim_matches(['[', ']']), 0)).is_ok()
}

/// Gives `address` to the keys whose host is not this machine.
pub(super) fn adapt(
    settings: &mut BTreeMap<String, String>,
    address: Option<IpAddr>,
    is_local: impl Fn(&str) -> bool,
) -> Result<(), CliError> {
    if let Some(address) = address.filter(|address| !is_local(&address.to_string())) {
        return Err(CliError::usage(format!(
            "--address {address} is not an address of this machine; `ip address` lists them"
        )));
    }
    for name in LISTENING.into_iter().chain(ADVERTISED) {
        let Some(value) = settings.get_mut(name) else {
            continue;
        };
        let foreign = value.rsplit_once(':').filter(|(host, _)| !is_local(host));
        let Some(port) = foreign.and_then(|(_, port)| port.parse::<u16>().ok()) else {
            continue;
        };
        match address {
            Some(address) => {
                let adapted = SocketAddr::new(address, port).to_string();
                eprintln!("change {name} from {value} to {adapted}");
                *value = adapted;
            }
            // It may be that of a router or a proxy.
            None if ADVERTISED.contains(&name) => print_warning(format_args!(
                "{name} is {value}, which is not an address of this machine; --address replaces it"
            )),
            None => {
                return Err(CliError::usage(format!(
                    "{name} is {value}, which is not an address of this machine; give the new one with --address IP"
                )));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_hosts_of_the_lost_machine_are_replaced() {
        let settings = |values: [&str; 4]| -> BTreeMap<String, String> {
            let names = ["http_address", "peer_address", "peer_advertise", "s3_address"];
            names.map(str::to_owned).into_iter().zip(values.map(str::to_owned)).collect()
        };
        let is_local = |host: &str| ["0.0.0.0", "fd00::2"].contains(&host);
        let mut saved = settings(["0.0.0.0:443", "10.0.0.1:7601", "db1:7601", ""]);
        for address in [None, "10.0.0.9".parse().ok()] {
            let refused = adapt(&mut saved, address, is_local).unwrap_err();
            assert!(refused.message.contains("--address"), "{refused}");
        }
        adapt(&mut saved, "fd00::2".parse().ok(), is_local).unwrap();
        assert_eq!(saved, settings(["0.0.0.0:443", "[fd00::2]:7601", "[fd00::2]:7601", ""]));
    }
}
