//! Forbids caches to store a response, unless its handler has said how it may be cached.
//!
//! Some proxies and CDNs give a response without such a header a lifetime of their own, and serve it to other callers.

use axum::http::{HeaderValue, header};
use axum::response::Response;

/// Applies that default to `response`.
pub fn no_store_by_default(response: &mut Response) {
    let headers = response.headers_mut();
    if !headers.contains_key(header::EXPIRES) {
        let no_store = HeaderValue::from_static("no-store");
        headers.entry(header::CACHE_CONTROL).or_insert(no_store);
    }
}
