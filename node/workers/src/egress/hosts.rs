//! A function's own list of hosts, compared in the one form that DNS knows.

use std::net::IpAddr;

use idna::AsciiDenyList;

use super::dialer::MAIL_PORT;

/// Characters of a name in DNS.
const NAME_MAX: usize = 253;

/// An entry of the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Allowed {
    /// As [`normal`] gives it.
    name: String,
    /// Whether the names below it are meant, not itself.
    is_below: bool,
    /// `None` = all.
    port: Option<u16>,
}

impl Allowed {
    pub(super) fn parse(entry: &str) -> Option<Self> {
        let entry = entry.trim();
        let is_address = entry.parse::<IpAddr>().is_ok();
        let (host, port) = match entry.rsplit_once(':') {
            // An IPv6 address has colons of its own; with a port it is in brackets.
            Some((host, port)) if !is_address && !entry.ends_with(']') => (host, Some(port.parse().ok()?)),
            _ => (entry, None),
        };
        let below = host.strip_prefix("*.");
        Some(Self { name: normal(below.unwrap_or(host))?, is_below: below.is_some(), port })
    }

    /// Whether it lets through to a host in its [`normal`] form.
    pub(super) fn matches(&self, host: &str, port: u16) -> bool {
        self.matches_name(host) && self.port.is_none_or(|only| only == port)
    }

    /// Whether it lets through to some port of that host.
    pub(super) fn matches_name(&self, host: &str) -> bool {
        if self.is_below {
            host.strip_suffix(&self.name).is_some_and(|above| above.ends_with('.'))
        } else {
            host == self.name
        }
    }

    /// Whether it names this port.
    pub(super) fn has_port(&self, port: u16) -> bool {
        self.port == Some(port)
    }
}

/// Checks an entry of a function's list of hosts: `host`, `*.host` or `host:port`. The error says what is wrong.
pub fn check_host(entry: &str) -> Result<(), String> {
    Allowed::parse(entry).map(drop).ok_or_else(|| {
        format!("{entry:?} is not a valid host; use `api.example.com`, `*.example.com` or `api.example.com:443`, without `https://` or a path")
    })
}

/// Whether a function's list of hosts lets it connect to `host:port`, or resolve `host`.
pub fn covers(entries: &[String], target: &str) -> bool {
    let Some(Allowed { name, port, .. }) = Allowed::parse(target) else {
        return false;
    };
    let mut listed = entries.iter().filter_map(|entry| Allowed::parse(entry));
    match port {
        Some(MAIL_PORT) => listed.any(|one| one.matches_name(&name) && one.has_port(MAIL_PORT)),
        _ if entries.is_empty() => true,
        Some(port) => listed.any(|one| one.matches(&name, port)),
        None => listed.any(|one| one.matches_name(&name)),
    }
}

/// A name or address as it is compared and looked up: in small letters, in Punycode, without brackets or the dot at the end. `None` =
/// it is neither.
pub(super) fn normal(host: &str) -> Option<String> {
    let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    if let Ok(address) = bare.unwrap_or(host).parse::<IpAddr>() {
        return Some(address.to_string());
    }
    let name = idna::domain_to_ascii_cow(host.as_bytes(), AsciiDenyList::URL).ok()?;
    let name = name.strip_suffix('.').unwrap_or(&name);
    // DNS knows names with `*`, but nobody has one.
    let is_name = !name.contains('*') && name.len() <= NAME_MAX && name.split('.').all(|label| !label.is_empty());
    is_name.then(|| name.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_match_whatever_form_they_are_written_in() {
        for (entry, host, port, expected) in [
            ("api.example.com", "API.Example.com.", 443, true),
            ("api.example.com", "example.com", 443, false),
            ("例子.cn", "xn--fsqu00a.cn", 443, true),
            ("xn--fsqu00a.cn", "例子.CN", 443, true),
            ("*.example.com", "a.b.example.com", 443, true),
            ("*.example.com", "example.com", 443, false),
            ("*.example.com", "badexample.com", 443, false),
            ("example.com", "example.com.evil.net", 443, false),
            ("example.com:443", "example.com", 443, true),
            ("example.com:443", "example.com", 80, false),
            ("[2606:4700::1111]:443", "[2606:4700:0::1111]", 443, true),
            ("2606:4700::1111", "2606:4700::1111", 443, true),
        ] {
            let allowed = Allowed::parse(entry).unwrap();
            let host = normal(host).unwrap();
            assert_eq!(allowed.matches(&host, port), expected, "{entry} {host}");
        }
    }

    #[test]
    fn what_is_no_host_is_told() {
        for entry in
            ["", "https://a.com", "a.com/b", "a.com:https", "a..com", "*", "a*.com", "u@a.com", "a%2e.com", "*.", "a b"]
        {
            let error = check_host(entry).expect_err(entry);
            assert!(error.contains("*.example.com"), "{error}");
        }
    }
}
