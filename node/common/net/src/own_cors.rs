//! Lets a response keep its own CORS headers, which the node's CORS layer would overwrite.
//!
//! The two sets must never be mixed: the node's allowed origin with a function's `Access-Control-Allow-Credentials` would
//! let any page read responses that depend on the user's cookies.

use axum::Router;
use axum::http::{HeaderName, HeaderValue};
use axum::response::Response;
use tower::util::MapResponseLayer;
use tower_http::cors::CorsLayer;

#[derive(Clone)]
struct OwnHeaders(Vec<(HeaderName, HeaderValue)>);

/// Marks the CORS headers of `response`, if it has any, as the only ones to send.
pub fn keep(response: &mut Response) {
    let own = cors_headers(response);
    if !own.is_empty() {
        response.extensions_mut().insert(OwnHeaders(own));
    }
}

/// Whether [`keep`] has found CORS headers in `response`.
pub fn is_kept(response: &Response) -> bool {
    response.extensions().get::<OwnHeaders>().is_some()
}

/// Applies `cors` to all responses of `routes` that [`keep`] has not marked.
pub fn with_default(routes: Router, cors: CorsLayer) -> Router {
    routes.layer((MapResponseLayer::new(restore), cors))
}

fn restore(mut response: Response) -> Response {
    if let Some(OwnHeaders(own)) = response.extensions_mut().remove() {
        for (name, _) in cors_headers(&response) {
            response.headers_mut().remove(name);
        }
        response.headers_mut().extend(own);
    }
    response
}

fn cors_headers(response: &Response) -> Vec<(HeaderName, HeaderValue)> {
    response
        .headers()
        .iter()
        .filter(|(name, _)| name.as_str().starts_with("access-control-"))
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect()
}
