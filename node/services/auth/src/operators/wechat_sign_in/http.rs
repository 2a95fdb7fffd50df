//! The routes that the Mini Program calls. They are under `/auth`, so they work where the management API is not public.

use std::sync::Arc;

use axum::extract::rejection::JsonRejection;
use axum::extract::{DefaultBodyLimit, Extension, State};
use axum::response::Response;
use axum::routing::post;
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use yunbase_base::audit::record::Origin;
use yunbase_net::client_address::ClientAddress;

use super::scans::State as ScanState;
use crate::operators::access::Access;
use crate::operators::{Operators, unavailable};
use crate::{AuthError, AuthResult};

const BODY_BYTES_MAX: usize = 1024;
const REQUESTS_MAX: usize = 64;

struct Endpoint {
    operators: Arc<Operators>,
    requests: Semaphore,
}

#[derive(Deserialize)]
struct Scanned {
    scene: String,
}

#[derive(Deserialize)]
struct Answer {
    scene: String,
    /// From `wx.login`.
    code: String,
    number: String,
}

type Address = Option<Extension<ClientAddress>>;
type Body<T> = Result<Json<T>, JsonRejection>;

/// The routes.
pub fn router(operators: Arc<Operators>) -> Router {
    Router::new()
        .route("/auth/v1/console/describe", post(describe))
        .route("/auth/v1/console/confirm", post(confirm))
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .with_state(Arc::new(Endpoint { operators, requests: Semaphore::new(REQUESTS_MAX) }))
}

async fn describe(State(endpoint): State<Arc<Endpoint>>, address: Address, body: Body<Scanned>) -> Response {
    let work = async |_: &Origin, body: Scanned| {
        let scan = endpoint.operators.waiting_scan(&body.scene).await?.record;
        let purpose = if scan.linking.is_some() { "link" } else { "sign_in" };
        Ok(json!({ "purpose": purpose, "browser": scan.browser, "from": scan.from }))
    };
    endpoint.respond(address, body, work).await
}

async fn confirm(State(endpoint): State<Arc<Endpoint>>, address: Address, body: Body<Answer>) -> Response {
    let work = async |origin: &Origin, body: Answer| {
        let state = endpoint.operators.answer_wechat_scan(origin, &body.scene, &body.code, &body.number).await?;
        Ok(json!({ "confirmed": matches!(state, ScanState::SignedIn | ScanState::Linked), "state": state.name() }))
    };
    endpoint.respond(address, body, work).await
}

impl Endpoint {
    async fn respond<T>(
        &self,
        address: Address,
        body: Body<T>,
        work: impl AsyncFnOnce(&Origin, T) -> AuthResult<Value>,
    ) -> Response {
        let address = address.map(|Extension(ClientAddress(address))| address);
        let origin = Access::User.origin(address, &yunbase_base::ids::request_id());
        let outcome = match (self.requests.try_acquire(), body) {
            (Err(_), _) => Err(unavailable("too many concurrent operator sign-ins; retry later")),
            (_, Err(rejection)) => Err(AuthError::argument(rejection.body_text())),
            (Ok(_permit), Ok(Json(body))) => work(&origin, body).await,
        };
        crate::rest::respond(outcome, &origin.request_id)
    }
}
