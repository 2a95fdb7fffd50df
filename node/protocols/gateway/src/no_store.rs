//! Forbids caches to store a response, unless its handler has said how it may be cached.
//!
//! Some proxies and CDNs give a response without such a header a lifetime of their own, and serve it to other callers.

use axum::Router;
use axum::http::{HeaderValue, header};
use axum::response::Response;
use tower::util::MapResponseLayer;

/// Applies the default to all of `routes`, and to unknown paths.
pub fn with_no_store(routes: Router) -> Router {
    routes.layer(MapResponseLayer::new(by_default))
}

fn by_default(mut response: Response) -> Response {
    let headers = response.headers_mut();
    if !headers.contains_key(header::EXPIRES) {
        let no_store = HeaderValue::from_static("no-store");
        headers.entry(header::CACHE_CONTROL).or_insert(no_store);
    }
    response
}
