//! The route that `doctor` requests through `public_url`. Its response says what a proxy did to the request.
//!
//! Anybody may call it, so it answers with yes or no and never reveals an address or a header.

use axum::Router;
use axum::http::request::Parts;
use axum::response::{IntoResponse as _, Response};
use axum::routing::any;
use yunbase_net::head::{self, FromTrustedProxy};

/// The route has any name after this, because proxies treat some file extensions specially.
pub(super) const PATH_PREFIX: &str = "/yunbase-echo/";
/// The request header that repeats the `Host` that was sent.
pub(super) const SENT_HOST: &str = "yunbase-sent-host";
/// The `X-Forwarded-For` of the request: an address that is reserved for documentation.
pub(super) const CLAIMED_ADDRESS: &str = "192.0.2.1";

/// The response header that differs in each response.
pub(super) const NONCE: &str = "yunbase-nonce";
/// The response header that is `kept` or `changed`.
pub(super) const HOST: &str = "yunbase-host";
/// The response header that is `known`, `missing` or `untrusted`.
pub(super) const ADDRESS: &str = "yunbase-address";

/// The route.
pub fn routes() -> Router {
    Router::new().route("/yunbase-echo/{name}", any(echo))
}

async fn echo(parts: Parts) -> Response {
    let sent_host = head::text(&parts.headers, SENT_HOST).unwrap_or_default();
    let is_kept = sent_host.eq_ignore_ascii_case(head::host(&parts));
    let nonce = rand::random::<u64>().to_string();
    let headers =
        [(NONCE, nonce.as_str()), (HOST, if is_kept { "kept" } else { "changed" }), (ADDRESS, address(&parts))];
    (headers, "ok\n").into_response()
}

fn address(parts: &Parts) -> &'static str {
    let forwarded = parts.headers.get_all("x-forwarded-for").iter().next_back();
    let forwarded = forwarded.and_then(|value| value.to_str().ok());
    let is_set = forwarded.is_some_and(|hops| !hops.ends_with(CLAIMED_ADDRESS));
    // Every HTTP proxy removes this header.
    let is_direct = parts.headers.contains_key("keep-alive");
    match (is_set, parts.extensions.get::<FromTrustedProxy>()) {
        (true, Some(_)) => "known",
        (true, None) => "untrusted",
        (false, _) if is_direct => "known",
        (false, _) => "missing",
    }
}
