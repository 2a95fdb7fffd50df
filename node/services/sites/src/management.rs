//! Keeps the pages of a site away from the management API, which CORS does not protect on the site's own origin.
//!
//! Other clients may use any host name. Otherwise, creating the environment `api` would lock operators out of a cluster
//! at `api.example.com`.

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::{IntoResponse as _, Response};
use yunbase_base::call::KeyDirectory;
use yunbase_net::head;
use yunbase_net::middleware::{self, Next};

/// Makes `routes` refuse the requests that pages on an environment's host name send to that host.
pub fn closed_to_sites(routes: Router, environments: Arc<dyn KeyDirectory>) -> Router {
    middleware::around_matched(routes, move |request, next| refuse_pages(environments.clone(), request, next))
}

async fn refuse_pages(environments: Arc<dyn KeyDirectory>, request: Request, next: Next) -> Response {
    let (parts, body) = request.into_parts();
    if let Some(env) = head::env_of_host(&parts)
        && is_from_page_of(env, &parts)
        && environments.has_env(env)
    {
        let message = format!(
            "Pages of environment `{env}` cannot call the management API. Use the app API, or call it from a server.\n"
        );
        return (StatusCode::FORBIDDEN, message).into_response();
    }
    next.run(Request::from_parts(parts, body)).await
}

/// Browsers send `Origin` with every `POST` (`null` under some referrer policies), and scripts cannot set either header.
fn is_from_page_of(env: &str, parts: &Parts) -> bool {
    let origin = head::text(&parts.headers, "origin").unwrap_or_default();
    origin == "null"
        || origin.contains(&format!("://{env}."))
        || head::text(&parts.headers, "sec-fetch-site") == Some("same-origin")
}
