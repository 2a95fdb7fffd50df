//! Keeps private responses out of shared caches, and makes public ones the same for all clients.
//!
//! Proxies and CDNs store a response by its URL, often even if the request had credentials, and serve it after its signature
//! has expired. Only `private` and `no-store` stop them.

use axum::http::header::{ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS, CACHE_CONTROL, ETAG};
use axum::http::{HeaderMap, HeaderValue};
use axum::response::Response;
use yunbase_net::own_cors;

/// The directives that permit or configure shared caches. `private="field"` permits them to store the rest.
const SHARED: [&str; 4] = ["public", "private", "s-maxage", "proxy-revalidate"];

/// Rewrites `Cache-Control` so that only the client may store the response. The client's own directives stay.
pub fn make_private(headers: &mut HeaderMap) {
    let values = headers.get_all(CACHE_CONTROL).iter();
    let directives = values.flat_map(|value| value.to_str().unwrap_or_default().split(','));
    let is_for_client = |directive: &&str| {
        let name = directive.split('=').next().unwrap_or_default().trim();
        let is_shared = SHARED.iter().any(|one| name.eq_ignore_ascii_case(one));
        // A quoted list of fields has been split at its commas.
        !name.is_empty() && !is_shared && !directive.contains('"')
    };
    let kept: Vec<&str> = directives.map(str::trim).filter(is_for_client).collect();
    let is_stored = !kept.iter().any(|one| one.eq_ignore_ascii_case("no-store"));
    let text = match (is_stored, kept.is_empty()) {
        (false, _) => kept.join(", "),
        (true, false) => format!("private, {}", kept.join(", ")),
        (true, true) if headers.contains_key(ETAG) => "private, no-cache".to_owned(),
        (true, true) => "no-store".to_owned(),
    };
    let value = HeaderValue::try_from(text).unwrap_or(HeaderValue::from_static("no-store"));
    headers.insert(CACHE_CONTROL, value);
}

/// Lets every page read `response`, whatever the request's `Origin`. Some CDNs ignore `Vary`, and give a page the response
/// that they stored for a phone or for another origin.
pub(crate) fn allow_all_origins(response: &mut Response) {
    let headers = response.headers_mut();
    headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    let exposed = HeaderValue::from_static("x-request-id,etag");
    headers.insert(ACCESS_CONTROL_EXPOSE_HEADERS, exposed);
    own_cors::keep(response);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_stored_value_lets_a_shared_cache_keep_the_response() {
        for (stored, sent) in [
            (&[][..], "no-store"),
            (&["max-age=3600"], "private, max-age=3600"),
            (&["Public,max-age=5, S-MaxAge=9"], "private, max-age=5"),
            (&["public", "immutable"], "private, immutable"),
            (&["private=\"a, b\", max-age=5"], "private, max-age=5"),
            (&["private, no-cache"], "private, no-cache"),
            (&["public, no-store"], "no-store"),
            (&["public, 图"], "no-store"),
        ] {
            let mut headers = HeaderMap::new();
            for value in stored {
                let value = HeaderValue::from_bytes(value.as_bytes()).unwrap();
                headers.append(CACHE_CONTROL, value);
            }
            make_private(&mut headers);
            let all: Vec<_> = headers.get_all(CACHE_CONTROL).iter().collect();
            assert_eq!(all, [sent], "{stored:?}");
        }
    }
}
