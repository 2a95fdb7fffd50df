//! Recognizes the URLs by which a server names itself, and which its caller cannot reach.

use http::Uri;
use http::uri::Authority;

/// What a server on the node may call its host. The last is the host name in the sandbox.
const LOCAL_HOSTS: [&str; 4] = ["localhost", "127.0.0.1", "[::1]", "function"];

/// A response extension: where the node has reached the server.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum ServerAddress {
    /// The port of an HTTP function.
    Local(u16),
    /// The URL of a service.
    Remote(Uri),
}

impl ServerAddress {
    /// Whether a URL with this scheme and authority names the server.
    pub fn is_named_by(&self, scheme: &str, authority: &Authority) -> bool {
        let (host, port) = (authority.host(), authority.port_u16());
        match self {
            _ if matches!(host, "0.0.0.0" | "[::]") => true,
            // Another port may be on the caller's machine, such as the return address of a sign-in.
            Self::Local(own) => LOCAL_HOSTS.contains(&host) && port == Some(*own),
            // A redirect from port 80 to port 443 would otherwise become a loop.
            Self::Remote(url) => {
                let is_upgrade = port.is_none() && scheme == "https" && url.scheme_str() == Some("http");
                url.authority() == Some(authority) && !is_upgrade
            }
        }
    }

    /// What the node puts before the path of each request, without a final slash.
    pub fn base_path(&self) -> &str {
        match self {
            Self::Local(_) => "",
            Self::Remote(url) => url.path().trim_end_matches('/'),
        }
    }
}
