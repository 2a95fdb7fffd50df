//! Removes the headers that a caller must not choose, and adds the true address and origin of a request.

use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Version, header};
use yunbase_net::client_address::ClientAddress;
use yunbase_net::head::{self, Secure};

/// Carries the caller's credentials when `Authorization` belongs to the server behind the node.
pub const CREDENTIALS: &str = "x-yunbase-authorization";
/// Marks a response as the node's own error. Its value is the error code.
pub const NODE_ERROR: &str = "x-yunbase-error";

/// Headers that servers trust because the platform sets them.
const TRUSTED: [&str; 21] = [
    "forwarded",
    "x-authmethod",
    "x-cloudbase-context",
    "x-forwarded-for",
    "x-forwarded-host",
    "x-forwarded-prefix",
    "x-forwarded-proto",
    "x-original-forwarded-for",
    "x-real-ip",
    "x-tcb-integration-id",
    "x-wx-appid",
    "x-wx-cloudbase-access-token",
    "x-wx-env",
    "x-wx-from-appid",
    "x-wx-from-openid",
    "x-wx-from-unionid",
    "x-wx-openid",
    "x-wx-platform",
    "x-wx-source",
    "x-wx-unionid",
    CREDENTIALS,
];

/// Headers that concern one connection.
const HOP_BY_HOP: [&str; 9] = [
    "connection",
    "expect",
    "keep-alive",
    "proxy-authorization",
    "proxy-connection",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];

/// CGI and WSGI servers do not distinguish `_`, and some not `.`, from `-`.
fn is_trusted(name: &HeaderName) -> bool {
    let name = name.as_str().as_bytes();
    let is_same = |(given, own): (&u8, u8)| match own {
        b'-' => !given.is_ascii_alphanumeric(),
        _ => *given == own,
    };
    TRUSTED.iter().any(|own| own.len() == name.len() && name.iter().zip(own.bytes()).all(is_same))
}

/// The headers of a request as a function or a service may see them: without any claimed identity, with the client's true
/// address, and with its cookies in one header, which HTTP/2 splits.
pub fn sanitized(parts: &Parts) -> HeaderMap {
    let mut headers = HeaderMap::with_capacity(parts.headers.len() + 12);
    for (name, value) in &parts.headers {
        if name != header::COOKIE && !is_trusted(name) {
            headers.append(name, value.clone());
        }
    }
    let cookies = parts.headers.get_all(header::COOKIE).iter();
    let cookies: Vec<&[u8]> = cookies.map(HeaderValue::as_bytes).collect();
    set(&mut headers, "cookie", cookies.join(&b"; "[..]));
    set(&mut headers, "host", head::host(parts));
    set(&mut headers, "x-forwarded-host", head::host(parts));
    // Only a proxy that terminates TLS knows the scheme. A client that lies about it harms only itself.
    let claimed = head::text(&parts.headers, "x-forwarded-proto").unwrap_or_default();
    let is_secure = claimed.starts_with("https") || parts.extensions.get::<Secure>().is_some();
    let scheme = if is_secure { "https" } else { "http" };
    set(&mut headers, "x-forwarded-proto", scheme);
    if let Some(ClientAddress(address)) = parts.extensions.get() {
        let address = address.to_string();
        for name in ["x-forwarded-for", "x-original-forwarded-for", "x-real-ip"] {
            set(&mut headers, name, &address);
        }
    }
    headers
}

/// Sets a header, unless `value` is empty or cannot be the value of one.
pub fn set(headers: &mut HeaderMap, name: &'static str, value: impl AsRef<[u8]>) {
    let value = HeaderValue::from_bytes(value.as_ref()).ok();
    if let Some(value) = value.filter(|value| !value.is_empty()) {
        headers.insert(HeaderName::from_static(name), value);
    }
}

/// Whether the request opens a WebSocket. No other upgrade is passed on: HTTP/2 inside a tunnel could carry any header.
pub fn is_websocket(version: Version, headers: &HeaderMap) -> bool {
    let protocol = headers.get(header::UPGRADE);
    version == Version::HTTP_11 && protocol.is_some_and(|name| name.as_bytes().eq_ignore_ascii_case(b"websocket"))
}

/// Removes the headers of one connection. Those that `Connection` names stay: a caller could otherwise remove its own identity.
pub(crate) fn remove_hop_by_hop(headers: &mut HeaderMap, is_websocket: bool) {
    for name in HOP_BY_HOP {
        headers.remove(name);
    }
    if is_websocket {
        set(headers, "connection", "upgrade");
        set(headers, "upgrade", "websocket");
    }
}

#[cfg(test)]
mod tests {
    use http::Request;

    use super::*;

    #[test]
    fn claims_are_removed_in_every_spelling_and_other_headers_stay() {
        let mut request = Request::get("http://shop.example/")
            .extension(ClientAddress([192, 0, 2, 7].into()))
            .header("cookie", "a=1")
            .header("cookie", "b=2")
            .header("x-wx-skey", "own");
        for name in TRUSTED {
            for separator in ["-", "_", "."] {
                request = request.header(name.replace('-', separator), "forged");
            }
        }
        let headers = sanitized(&request.body(()).unwrap().into_parts().0);
        assert!(headers.values().all(|value| value != "forged"), "{headers:?}");
        for (name, value) in [
            ("cookie", "a=1; b=2"),
            ("host", "shop.example"),
            ("x-forwarded-for", "192.0.2.7"),
            ("x-forwarded-proto", "http"),
            ("x-wx-skey", "own"),
        ] {
            assert_eq!(headers[name], value);
        }
    }
}
