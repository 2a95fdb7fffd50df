//! Gives a server's redirects to itself the host and the prefix by which its caller reaches it.

#[cfg(test)]
mod tests;

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::uri::Authority;
use axum::http::{HeaderValue, Response, header};
use yunbase_net::head;
use yunbase_proxy::{ServerAddress, headers};

use super::{WEB_FUNCTION, is_web_function};

/// The paths of the node to which a server has reason to redirect.
const NODE_PATHS: [&str; 6] = ["/auth/v1", "/http", "/storage", "/v1/cloudrun", "/v1/functions", "/v1/storages"];

/// A response extension: the `Location` before it got the prefix. It is restored if the site or a route serves `path`.
#[derive(Clone)]
pub(crate) struct Unprefixed {
    pub(crate) location: HeaderValue,
    pub(crate) host: String,
    pub(crate) path: String,
}

/// How the caller of one request addresses its server.
pub(super) struct Mount {
    host: String,
    is_secure: bool,
    /// The beginning of the caller's path that the server does not see, without a final slash.
    prefix: String,
    /// The rest of the caller's path.
    path: String,
    /// Whether the caller has reached the server by its name, below `/v1`, and not by a route.
    is_call: bool,
    is_web_function: bool,
}

struct Rewritten<'a> {
    location: String,
    /// The original path, if it may have meant another page of the caller's host.
    ambiguous_path: Option<&'a str>,
}

impl Mount {
    /// `parts` has the caller's URI and the headers for the server, which is to see `target`.
    pub(super) fn new(parts: &Parts, target: &str) -> Self {
        let text = |name| head::text(&parts.headers, name).unwrap_or_default();
        let seen = parts.uri.path();
        let is_call = seen.starts_with("/v1/");
        let (prefix, segments_max) = match is_call {
            true => (seen, 3),
            false => (text("x-forwarded-prefix"), usize::MAX),
        };
        // With an empty segment, a location could begin with `//` and so name another host.
        let segments = prefix.split('/').filter(|segment| !segment.is_empty());
        Self {
            host: text("host").to_owned(),
            is_secure: text("x-forwarded-proto") == "https",
            prefix: segments.take(segments_max).flat_map(|segment| ["/", segment]).collect(),
            path: split_before(target, &['?']).0.to_owned(),
            is_call,
            is_web_function: is_call && is_web_function(&parts.uri),
        }
    }

    /// Rewrites the `Location` of a redirect. In other responses it is data for the app.
    pub(super) fn rewrite(self, response: &mut Response<Body>) {
        let location = response.headers().get(header::LOCATION);
        let location = location.filter(|_| response.status().is_redirection());
        let (Some(location), Some(server)) = (location.cloned(), response.extensions().get()) else {
            return;
        };
        let text = std::str::from_utf8(location.as_bytes()).ok();
        let Some(rewritten) = text.and_then(|text| self.locate(text, server)) else {
            return;
        };
        headers::set(response.headers_mut(), "location", &rewritten.location);
        if let Some(path) = rewritten.ambiguous_path.map(str::to_owned) {
            let host = self.host;
            response.extensions_mut().insert(Unprefixed { location, host, path });
        }
    }

    /// `None` if `location` stays as it is.
    fn locate<'a>(&self, location: &'a str, server: &ServerAddress) -> Option<Rewritten<'a>> {
        let (address, tail) = split_before(location, &['?', '#']);
        let (origin, path, is_internal) = match address.split_once("://") {
            Some((scheme @ ("http" | "https"), rest)) => {
                let (authority, path) = split_before(rest, &['/']);
                let authority: Authority = authority.parse().ok()?;
                let is_internal = authority != *self.host;
                if is_internal && !server.is_named_by(scheme, &authority) {
                    return None;
                }
                let is_secure = self.is_secure || (scheme == "https" && !is_internal);
                let scheme = if is_secure { "https" } else { "http" };
                let path = if path.is_empty() { "/" } else { path };
                (format!("{scheme}://{}", self.host), path, is_internal)
            }
            _ if address.starts_with("//") => return None,
            _ if address.starts_with('/') => (String::new(), address, false),
            _ => return self.locate_relative(address, tail),
        };
        let path = below(path, server.base_path())?;
        // Frameworks add or remove a final slash by a redirect.
        let is_same_page = path != self.path && path.trim_end_matches('/') == self.path.trim_end_matches('/');
        // An app that reads `X-Forwarded-Prefix` has added the prefix itself.
        let mut complete = NODE_PATHS.into_iter().chain([self.prefix.as_str()]);
        if !is_same_page && complete.any(|start| below(path, start).is_some()) {
            return Some(Rewritten { location: format!("{origin}{path}{tail}"), ambiguous_path: None });
        }
        Some(Rewritten {
            location: format!("{origin}{}{path}{}", self.prefix, self.marked(tail)),
            ambiguous_path: (!is_internal && !is_same_page && !self.is_call).then_some(path),
        })
    }

    fn locate_relative(&self, address: &str, tail: &str) -> Option<Rewritten<'static>> {
        let has_scheme = split_before(address, &['/']).0.contains(':');
        let folder = self.path.rsplit_once('/')?.0;
        let location = match address {
            "" => format!("{}{}", self.prefix, self.path),
            _ => format!("{}{folder}/{address}", self.prefix),
        };
        (self.is_call && !has_scheme)
            .then(|| Rewritten { location: location + &self.marked(tail), ambiguous_path: None })
    }

    /// The query and fragment `tail`, with the parameter that the node needs to reach the server again.
    fn marked(&self, tail: &str) -> String {
        match split_before(tail, &['#']) {
            _ if !self.is_web_function => tail.to_owned(),
            ("" | "?", fragment) => format!("?{WEB_FUNCTION}{fragment}"),
            (query, fragment) => format!("{query}&{WEB_FUNCTION}{fragment}"),
        }
    }
}

fn split_before<'a>(text: &'a str, marks: &[char]) -> (&'a str, &'a str) {
    text.split_at(text.find(marks).unwrap_or(text.len()))
}

/// The rest of `path`, if it begins with the segments of `start`.
fn below<'a>(path: &'a str, start: &str) -> Option<&'a str> {
    let rest = path.strip_prefix(start)?;
    (rest.is_empty() || rest.starts_with('/')).then_some(rest)
}
