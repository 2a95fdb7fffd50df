//! Runs each request of a function behind the fence of its call.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use serde_json::json;
use yunbase_base::functions::fence::{self, Fence};
use yunbase_base::functions::keys::FunctionKeys;

use crate::head::text;
use crate::middleware::Next;

/// A request that waits checks its fence this often, which tells the fence whether the cluster is the cause.
const RECHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Finds the fence of a function's key by the key's id.
pub(super) type FenceOfKey = Arc<dyn Fn(&str) -> Option<Arc<dyn Fence>> + Send + Sync>;

/// The key is not verified here: a fence can only refuse a request.
fn key_id(authorization: &str) -> Option<&str> {
    authorization.split([' ', '=', '.', '/']).find(|word| FunctionKeys::is_id(word))
}

pub(super) async fn serve(fence_of: FenceOfKey, request: Request, next: Next) -> Response {
    let key = text(request.headers(), "authorization").and_then(key_id);
    let Some(fence) = key.and_then(|id| fence_of(id)) else {
        return next.run(request).await;
    };
    if let Err(failure) = fence.check().await {
        // The SDKs expect the errors of actions with status 200.
        let status = match request.uri().path() {
            "/admin" => StatusCode::OK,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        let body = json!({ "code": failure.code, "message": failure.message });
        return (status, Json(body)).into_response();
    }
    let recheck = async {
        loop {
            tokio::time::sleep(RECHECK_INTERVAL).await;
            let _ = fence.check().await;
        }
    };
    tokio::select! {
        biased;
        response = fence::scope(fence.clone(), next.run(request)) => response,
        never = recheck => never,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_is_found_in_a_token_and_in_a_signature() {
        let signed = "TC3-HMAC-SHA256 Credential=fn-a_B-1/2026-01-02/tcb/tc3_request, Signature=0";
        assert_eq!(key_id(signed), Some("fn-a_B-1"));
        assert_eq!(key_id("Bearer fn-a_B-1.secret"), Some("fn-a_B-1"));
        assert_eq!(key_id("Bearer AKID.secret"), None);
    }
}
