//! Checks the URLs of outside servers when they are set.

use hyper::Uri;

/// Whether `uri` has no port or a valid one. `Uri` accepts any text as a port, and a client then uses the scheme's default.
pub fn has_valid_port(uri: &Uri) -> bool {
    let authority = uri.authority().map_or("", |authority| authority.as_str());
    let address = authority.rsplit('@').next().unwrap_or_default();
    uri.port_u16().is_some_and(|port| port > 0) || Some(address.trim_end_matches(':')) == uri.host()
}

/// Checks a URL to which paths are appended. The error does not repeat it, because it may contain a password.
pub fn check_base_url(url: &str) -> Result<(), String> {
    let problem = match url.parse::<Uri>() {
        Err(_) => "is malformed",
        Ok(uri) if !matches!(uri.scheme_str(), Some("http" | "https")) => "must begin with http:// or https://",
        Ok(uri) if uri.host().is_none_or(str::is_empty) => "has no host",
        Ok(uri) if uri.authority().is_some_and(|all| all.as_str().contains('@')) => {
            "has a user name, which would not be sent"
        }
        Ok(uri) if !has_valid_port(&uri) => "has a port that is not a number from 1 to 65535",
        Ok(_) if url.contains(['?', '#']) => "has a query or a fragment",
        Ok(_) => return Ok(()),
    };
    Err(format!("the base URL {problem}; use the form https://HOST[:PORT][/PATH]"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_base_url_is_accepted_only_if_requests_use_all_of_it() {
        for url in ["https://a.test", "http://a.test:/", "http://[::1]", "http://[::1]:81/a@b/"] {
            assert_eq!(check_base_url(url), Ok(()), "{url}");
        }
        for (url, problem) in [
            ("http://a.test ", "malformed"),
            ("a.test", "must begin"),
            ("http://:80", "no host"),
            ("http://u:p@a.test", "user name"),
            ("http://a.test:9900x", "a port"),
            ("http://a.test:0", "a port"),
            ("http://[::1]:99000", "a port"),
            ("http://a.test/?", "query"),
            ("http://a.test/b#", "fragment"),
        ] {
            assert!(check_base_url(url).unwrap_err().contains(problem), "{url}");
        }
    }
}
