//! Lets a response keep its own CORS headers, which the node's CORS layer would overwrite.
//!
//! The two sets must never be mixed: the node's allowed origin with a function's `Access-Control-Allow-Credentials` would
//! let any page read responses that depend on the user's cookies.

use std::convert::Infallible;
use std::sync::Arc;

use axum::Router;
use axum::http::{HeaderName, HeaderValue, Method, header};
use axum::response::Response;
use futures::FutureExt as _;
use tower::{Layer as _, ServiceExt as _, service_fn};
use tower_http::cors::CorsLayer;

use crate::middleware;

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
///
/// A `POST` without an `Origin`, as from a Mini Program, gets no CORS headers: no browser has sent it, and no cache keeps its response.
pub fn with_default(routes: Router, cors: CorsLayer) -> Router {
    let cors = Arc::new(cors);
    middleware::around(routes, move |request, next| {
        if request.method() == Method::POST && !request.headers().contains_key(header::ORIGIN) {
            return next.run(request).left_future();
        }
        let inner = service_fn(move |request| next.run(request).map(Ok::<_, Infallible>));
        let response = Box::pin(cors.layer(inner).oneshot(request));
        response.map(|Ok(response)| restore(response)).right_future()
    })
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

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use axum::http::Request;
    use axum::routing::any;

    use super::*;
    use crate::cors::for_apps;
    use crate::member_origins::MemberOrigins;

    #[tokio::test]
    async fn only_a_post_without_an_origin_gets_no_cors_headers() {
        let cors = for_apps(&["*".to_owned()], MemberOrigins::of(&[]));
        let routes = with_default(Router::new().route("/", any(|| async {})), cors);
        for (request, varies, is_allowed) in [
            (Request::post("/"), false, false),
            (Request::get("/"), true, false),
            (Request::post("/").header("origin", "null"), true, true),
            (Request::options("/").header("origin", "null"), true, true),
        ] {
            let request = request.body(Body::empty()).unwrap();
            let response = routes.clone().oneshot(request).await.unwrap();
            let has = |name| response.headers().contains_key(name);
            assert_eq!(has(header::VARY), varies);
            assert_eq!(has(header::ACCESS_CONTROL_ALLOW_ORIGIN), is_allowed);
        }
    }
}
