//! Puts a function in front of routes.
//!
//! axum clones a route for each request, and its own `from_fn` then clones all layers inside it. These layers share what is inside.

use std::convert::Infallible;
use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::response::Response;
use axum::routing::Route;
use futures::FutureExt as _;
use tower::layer::layer_fn;
use tower::{Service, service_fn};

/// What serves a request after a function in front of it.
#[derive(Clone)]
pub struct Next(Arc<Route>);

impl Next {
    /// Serves `request`.
    pub fn run(&self, request: Request) -> impl Future<Output = Response> + use<> {
        let response = Route::clone(&self.0).call(request);
        response.map(|Ok(response)| response)
    }
}

/// Puts `serve` in front of `routes`, and of their responses to an unknown path or method.
pub fn around<S, F>(routes: Router, serve: S) -> Router
where
    S: Fn(Request, Next) -> F + Clone + Send + Sync + 'static,
    F: Future<Output = Response> + Send + 'static,
{
    routes.layer(layer_fn(move |inner| service(serve.clone(), inner)))
}

/// Like [`around`], but only for the paths that `routes` has.
pub fn around_matched<S, F>(routes: Router, serve: S) -> Router
where
    S: Fn(Request, Next) -> F + Clone + Send + Sync + 'static,
    F: Future<Output = Response> + Send + 'static,
{
    routes.route_layer(layer_fn(move |inner| service(serve.clone(), inner)))
}

fn service<S, F>(
    serve: S,
    inner: Route,
) -> impl Service<Request, Response = Response, Error = Infallible, Future: Send> + Clone + Send + Sync
where
    S: Fn(Request, Next) -> F + Clone + Send + Sync + 'static,
    F: Future<Output = Response> + Send + 'static,
{
    let next = Next(Arc::new(inner));
    service_fn(move |request| serve(request, next.clone()).map(Ok))
}
