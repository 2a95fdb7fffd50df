//! The configuration keys that follow from the answers and from the size of the machine.
//!
//! Keys are only ever added. One that is asked for and already has another value is a conflict.

use std::net::{IpAddr, SocketAddr};

use axum::http::Uri;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;

use super::host::Settings;

/// From this budget, which is that of a machine of 4 GiB, larger caches still leave the functions a gigabyte.
const LARGE_CACHES_FROM_MIB: u64 = 2560;
const TOTAL_MIB_MIN: u64 = 512;

/// The address that apps use.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct PublicUrl {
    /// Without a default port, which WeChat would take for another address.
    pub(super) text: String,
    pub(super) is_https: bool,
    host: String,
    pub(super) port: u16,
}

impl PublicUrl {
    /// A domain alone stands for its HTTPS URL.
    pub(super) fn parse(given: &str) -> Result<Self, CliError> {
        let parse = || {
            let given = given.trim().trim_end_matches('/').to_ascii_lowercase();
            let (scheme, rest) = given.split_once("://").unwrap_or(("https", given.as_str()));
            let default_port = match scheme {
                "https" => 443,
                "http" => 80,
                _ => return None,
            };
            let uri: Uri = format!("{scheme}://{rest}").parse().ok()?;
            let (host, port) = (uri.host()?, uri.port_u16().unwrap_or(default_port));
            let is_whole = rest == host || rest == format!("{host}:{port}");
            (is_whole && !host.is_empty() && port != 0).then(|| Self {
                text: match port == default_port {
                    true => format!("{scheme}://{host}"),
                    false => format!("{scheme}://{host}:{port}"),
                },
                is_https: scheme == "https",
                host: host.to_owned(),
                port,
            })
        };
        parse().ok_or_else(|| {
            CliError::usage(say!(
                "`{given}` is not an address such as https://api.example.com or http://192.0.2.1:7600, without a path",
                "`{given}` 不是有效的地址；应形如 https://api.example.com 或 http://192.0.2.1:7600，且不带路径",
            ))
        })
    }

    fn ip(&self) -> Option<IpAddr> {
        self.host.trim_matches(['[', ']']).parse().ok()
    }

    /// Where a node listens that serves this address itself.
    fn listen_address(&self) -> SocketAddr {
        let ip = match self.ip() {
            Some(ip) if ip.is_loopback() => ip,
            Some(IpAddr::V6(_)) => [0_u16; 8].into(),
            None if self.host == "localhost" => [127, 0, 0, 1].into(),
            _ => [0, 0, 0, 0].into(),
        };
        SocketAddr::new(ip, self.port)
    }
}

/// The address at which this machine reaches a port that listens on `address`.
pub(super) fn reachable(mut address: SocketAddr) -> SocketAddr {
    if address.ip().is_unspecified() {
        address.set_ip([127, 0, 0, 1].into());
    }
    address
}

fn add_default(wanted: &mut Settings, name: &str, value: String) {
    wanted.entry(name.to_owned()).or_insert(value);
}

/// The keys that `written` lacks for the flags and the address.
pub(super) fn requested(
    written: &Settings,
    flags: &Settings,
    url: Option<&PublicUrl>,
    has_proxy: bool,
) -> Result<Settings, CliError> {
    let mut wanted = flags.clone();
    let is_set = |name: &str| {
        let value = flags.get(name).or(written.get(name));
        value.is_some_and(|value| !value.is_empty())
    };
    let has_certificate = is_set("acme_domains") || is_set("tls_cert_file");
    if has_certificate && (has_proxy || url.is_some_and(|url| !url.is_https)) {
        let message = say!(
            "a node with its own certificate serves neither a proxy nor a trial; first remove acme_domains or tls_cert_file",
            "节点已配置自己的证书，不能再用于反向代理或 HTTP 试用；请先去掉 acme_domains 或 tls_cert_file",
        );
        return Err(CliError::new(Exit::Conflict, message));
    }
    if let Some(url) = url {
        wanted.insert("public_url".to_owned(), url.text.clone());
    }
    // With a public URL in the file, the way to serve it has been chosen.
    if let Some(url) = url.filter(|_| !has_proxy && !written.contains_key("public_url")) {
        if url.is_https && !has_certificate {
            if url.ip().is_some() || url.port != 443 && !is_set("acme_directory") {
                return Err(CliError::usage(say!(
                    "Let's Encrypt needs a domain and port 443; otherwise add --proxy, or --tls-cert-file and --tls-key-file",
                    "Let's Encrypt 需要域名和 443 端口；否则请加上 --proxy，或 --tls-cert-file 和 --tls-key-file",
                )));
            }
            add_default(&mut wanted, "acme_domains", url.host.clone());
        }
        add_default(&mut wanted, "http_address", url.listen_address().to_string());
    }
    let listens = wanted.get("http_address").map(|text| text.parse::<SocketAddr>());
    if let Some(Ok(address)) = listens
        && reachable(address) != address
        && !written.contains_key("http_address")
        && !written.contains_key("http_advertise")
    {
        add_default(&mut wanted, "http_advertise", reachable(address).to_string());
    }
    for (name, value) in &wanted {
        if let Some(present) = written.get(name).filter(|present| *present != value) {
            let message = say!(
                "the configuration has {name} = `{present}`, and `setup` replaces no setting; to use `{value}`, remove that line and run the command again",
                "配置文件中已有 {name} = `{present}`，而 `setup` 不会替换任何设置；如要改用 `{value}`，请删除该行后再次运行本命令",
            );
            return Err(CliError::new(Exit::Conflict, message));
        }
    }
    wanted.retain(|name, _| !written.contains_key(name));
    Ok(wanted)
}

/// The memory keys of a new node. `auto_mib` is what `auto` gives, and `free_mib` what other programs have left.
pub(super) fn memory(auto_mib: u64, free_mib: u64) -> Vec<(&'static str, String)> {
    // A number would stay behind when the machine grows, so it is written only where `auto` does not fit.
    if free_mib < auto_mib {
        let total_mib = (free_mib / 64 * 64).max(TOTAL_MIB_MIN);
        return vec![("total_memory_mib", total_mib.to_string())];
    }
    let mut keys = vec![("total_memory_mib", "auto".to_owned())];
    keys.extend((auto_mib >= LARGE_CACHES_FROM_MIB).then(|| ("memory_mib", "auto".to_owned())));
    keys
}

/// The memory that can be used without swapping.
pub(super) fn free_mib() -> Option<u64> {
    let meminfo = std::fs::read_to_string("/proc/meminfo").ok()?;
    let mut lines = meminfo.lines();
    let free = lines.find_map(|line| line.strip_prefix("MemAvailable:"))?;
    Some(free.trim_end_matches("kB").trim().parse::<u64>().ok()? >> 10)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in crate::command::setup) fn settings(text: &str) -> Settings {
        let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
        pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    fn added(written: &str, url: &str, has_proxy: bool) -> Result<Settings, Exit> {
        let url = PublicUrl::parse(url).unwrap();
        requested(&settings(written), &Settings::new(), Some(&url), has_proxy).map_err(|error| error.exit)
    }

    #[test]
    fn an_address_is_normalized_or_refused() {
        for (given, text) in [
            (" API.example.com ", "https://api.example.com"),
            ("https://api.example.com:443/", "https://api.example.com"),
            ("http://[::1]:7600", "http://[::1]:7600"),
        ] {
            assert_eq!(PublicUrl::parse(given).unwrap().text, text);
        }
        for given in ["", "a b", "ftp://a", "a/b", "a?b", "u@a", "a:0", "a:70000"] {
            assert!(PublicUrl::parse(given).is_err(), "{given}");
        }
    }

    #[test]
    fn each_way_to_serve_has_its_keys() {
        for (url, has_proxy, expected) in [
            (
                "a.cn",
                false,
                "public_url=https://a.cn acme_domains=a.cn http_address=0.0.0.0:443 http_advertise=127.0.0.1:443",
            ),
            ("a.cn", true, "public_url=https://a.cn"),
            (
                "http://192.0.2.1:7600",
                false,
                "public_url=http://192.0.2.1:7600 http_address=0.0.0.0:7600 http_advertise=127.0.0.1:7600",
            ),
            ("http://localhost:81", false, "public_url=http://localhost:81 http_address=127.0.0.1:81"),
        ] {
            assert_eq!(added("", url, has_proxy), Ok(settings(expected)), "{url}");
        }
        assert_eq!(added("", "192.0.2.1", false), Err(Exit::Usage));
        assert_eq!(added("", "a.cn:8443", false), Err(Exit::Usage));
    }

    #[test]
    fn a_written_key_is_never_replaced() {
        let edited = "public_url=https://a.cn http_address=10.0.0.1:8443 acme_domains=a.cn,b.cn";
        assert_eq!(added(edited, "a.cn", false), Ok(Settings::new()));
        assert_eq!(added(edited, "b.cn", false), Err(Exit::Conflict));
        assert_eq!(added(edited, "a.cn", true), Err(Exit::Conflict));
        let local = "http_address=127.0.0.1:7600";
        assert_eq!(added(local, "a.cn", false), Err(Exit::Conflict));
    }

    #[test]
    fn functions_keep_their_memory_on_a_small_or_shared_machine() {
        let keys = |auto_mib, free_mib| {
            let keys = memory(auto_mib, free_mib).into_iter();
            let keys = keys.map(|(name, value)| format!("{name}={value}"));
            keys.collect::<Vec<_>>().join(" ")
        };
        assert_eq!(keys(1400, 1600), "total_memory_mib=auto");
        assert_eq!(keys(2800, 3400), "total_memory_mib=auto memory_mib=auto");
        assert_eq!(keys(1400, 1000), "total_memory_mib=960");
        assert_eq!(keys(1400, 100), "total_memory_mib=512");
    }
}
