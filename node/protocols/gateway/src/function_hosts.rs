//! Takes two kinds of request to functions before the routes for apps see them.
//!
//! * On an environment's own host name, the paths of its HTTP functions are served at the root, so that the links, redirects and
//!   cookies of a web app work unchanged. They come before the site, and after the routes for apps. The paths of event
//!   functions, other than `/`, get the requests that the site has no file for, except navigations to its fallback page.
//! * `OPTIONS` on a function's path goes to the function. The node answers a preflight only if the function sends no CORS headers.
//!
//! Only this module knows all pages of a host, so it also lets a function's redirect lead to the site or to another route.

mod sdk_calls;

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{MatchedPath, Request};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::response::Response;
use tower::ServiceExt as _;
use yunbase_base::call::KeyDirectory;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::system_store::Scope;
use yunbase_base::traffic::Kind;
use yunbase_net::{head, own_cors};
use yunbase_proxy::{HttpFunctions, headers};

use self::sdk_calls::is_sdk_call;
use crate::functions::http_access::ROOT;
use crate::streams::Unprefixed;

/// A request extension: the client has addressed the function at the root of its host, not below [`ROOT`].
#[derive(Clone, Copy)]
pub(crate) struct AtRoot;

/// A request extension: with another `Accept`, the site's fallback page would have served this URL.
#[derive(Clone, Copy)]
struct PastFallback;

/// The paths of functions on the host names of environments.
pub struct FunctionHosts {
    /// The sites in front of the routes for apps.
    pub with_sites: Router,
    /// The routes for apps.
    pub without_cors: Router,
    /// The same with the node's CORS headers.
    pub with_cors: Router,
    /// Finds the function of a path.
    pub functions: Arc<dyn HttpFunctions>,
    /// Knows the environments.
    pub environments: Arc<dyn KeyDirectory>,
}

/// Whether no route for apps needs this request.
fn is_free(parts: &Parts) -> bool {
    let path = parts.uri.path();
    match path.strip_prefix("/auth/") {
        Some(rest) => !rest.starts_with("v1/") && !rest.starts_with("v2/"),
        None if matches!(path, "/admin" | "/web") => !matches!(parts.method, Method::POST | Method::OPTIONS),
        None => path == "/" || parts.extensions.get::<MatchedPath>().is_none(),
    }
}

impl FunctionHosts {
    /// The response of a function, if the request is one of those two kinds. Otherwise the request is unchanged.
    pub async fn respond(&self, parts: &mut Parts, body: &mut Body) -> Option<Response> {
        // Boxed, so that the requests of apps do not carry these large futures.
        let is_free = match (&parts.method, parts.uri.path()) {
            (&Method::POST, "/admin" | "/web") => {
                self.scope_of(parts).is_some() && !Box::pin(is_sdk_call(parts, body)).await
            }
            _ => is_free(parts),
        };
        let is_moved = is_free && Box::pin(self.move_below_root(parts)).await;
        let is_options = parts.method == Method::OPTIONS && parts.uri.path().starts_with(ROOT);
        if !is_moved && !is_options {
            return None;
        }
        let mut response = Box::pin(self.serve(parts.clone(), std::mem::take(body))).await;
        if parts.extensions.get::<PastFallback>().is_some() {
            let accept = HeaderValue::from_static("accept");
            response.headers_mut().append(header::VARY, accept);
        }
        response.extensions_mut().insert(Kind::Functions);
        Some(response)
    }

    /// Removes the prefix that a function's redirect was given, if the host has a page at the original path.
    pub async fn restore_redirect(&self, response: &mut Response) {
        if let Some(original) = response.extensions_mut().remove::<Unprefixed>()
            && Box::pin(self.has_page(&original.host, &original.path)).await
        {
            let headers = response.headers_mut();
            headers.insert(header::LOCATION, original.location);
        }
    }

    /// The environment whose own host name the request has.
    fn scope_of(&self, parts: &Parts) -> Option<Scope> {
        let env = head::env_of_host(parts).filter(|env| self.environments.has_env(env))?;
        Some(Scope { env: env.to_owned(), request_id: "functions".to_owned() })
    }

    /// Whether an HTTP function or the site serves `path` at the root of `host`.
    async fn has_page(&self, host: &str, path: &str) -> bool {
        let request = Request::head(path).header(header::HOST, host).header(header::ACCEPT, "text/html");
        let Ok((parts, ())) = request.body(()).map(Request::into_parts) else {
            return false;
        };
        let Some(scope) = self.scope_of(&parts) else {
            return false;
        };
        if matches!(self.functions.route(&scope, path).await, Ok(Some(route)) if route.is_server) {
            return true;
        }
        let request = Request::from_parts(parts, Body::empty());
        let Ok(response) = self.with_sites.clone().oneshot(request).await;
        response.extensions().get() == Some(&Kind::Sites) && !response.status().is_client_error()
    }

    /// Whether the site, if there is one, has nothing for the request. Its fallback page keeps navigations, because a
    /// single-page app may have a page at the path of a function, such as `/login`.
    async fn is_left_by_site(&self, parts: &mut Parts) -> bool {
        if parts.method != Method::GET && parts.method != Method::HEAD {
            return true;
        }
        let mut probe = Request::new(Body::empty());
        *probe.method_mut() = Method::HEAD;
        *probe.uri_mut() = parts.uri.clone();
        *probe.headers_mut() = parts.headers.clone();
        let Ok(response) = self.with_sites.clone().oneshot(probe).await;
        let varies_by = response.headers().get_all(header::VARY);
        let is_fallback = varies_by.iter().any(|name| name == "accept");
        let accept = head::text(&parts.headers, "accept").unwrap_or_default();
        if is_fallback && !accept.contains("text/html") {
            parts.extensions.insert(PastFallback);
            return true;
        }
        matches!(response.status(), StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED)
    }

    /// Rewrites a request for a function at the root of its host, and returns whether it was one.
    async fn move_below_root(&self, parts: &mut Parts) -> bool {
        let Some(scope) = self.scope_of(parts) else {
            return false;
        };
        let env = &scope.env;
        let route = self.functions.route(&scope, parts.uri.path()).await;
        let target = parts.uri.path_and_query().map_or("/", |target| target.as_str());
        let Ok(uri) = format!("{ROOT}{env}{target}").parse() else {
            return false;
        };
        let is_moved = match route {
            Ok(Some(route)) => {
                // At `/`, an event function would replace the site's page for unknown paths.
                let is_root = route.record.path.trim_matches(['/', '*']).is_empty();
                route.is_server || (!is_root && self.is_left_by_site(parts).await)
            }
            // Without a quorum, the caller of a function must get a retryable error, not the site's 404.
            Err(failure) if failure.code == ErrorCode::ServerTimeout => self.is_left_by_site(parts).await,
            Ok(None) | Err(_) => false,
        };
        if is_moved {
            // HTTP/2 has the host only in the URI.
            let host = head::host(parts).to_owned();
            headers::set(&mut parts.headers, "host", host);
            parts.uri = uri;
            parts.extensions.insert(AtRoot);
        }
        is_moved
    }

    async fn serve(&self, parts: Parts, mut body: Body) -> Response {
        if parts.method == Method::OPTIONS {
            let request = Request::from_parts(parts.clone(), std::mem::take(&mut body));
            let Ok(response) = self.without_cors.clone().oneshot(request).await;
            let is_preflight = parts.headers.contains_key(header::ACCESS_CONTROL_REQUEST_METHOD);
            if !is_preflight || own_cors::is_kept(&response) {
                return response;
            }
        }
        let request = Request::from_parts(parts, body);
        let Ok(response) = self.with_cors.clone().oneshot(request).await;
        response
    }
}
