//! Runs each request of a function behind the fence of its call, and stores the call's mark when its worker asks for that.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use serde_json::json;
use yunbase_base::call::Failure;
use yunbase_base::functions::fence::{self, Fence};
use yunbase_base::functions::keys::FunctionKeys;

use crate::head::text;
use crate::middleware::Next;

/// A request that waits checks its fence this often, which tells the fence whether the cluster is the cause.
const RECHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The body of the action by which a worker asks for the mark of a call that is about to send something; see `effects.js`.
pub(super) const MARK: &[u8] = b"mark";
/// The same request over HTTP.
pub(super) const MARK_PATH: &str = "/mark";

/// Finds the fence of a function's key by the key's id.
pub(super) type FenceOfKey = Arc<dyn Fn(&str) -> Option<Arc<dyn Fence>> + Send + Sync>;

/// The key is not verified here: a fence can only refuse a request, and a mark only keeps a call from being repeated.
fn key_id(authorization: &str) -> Option<&str> {
    authorization.split([' ', '=', '.', '/']).find(|word| FunctionKeys::is_id(word))
}

pub(super) async fn serve(fence_of: FenceOfKey, request: Request, next: Next) -> Response {
    let key = text(request.headers(), "authorization").and_then(key_id);
    let fence = key.and_then(|id| fence_of(id));
    if request.uri().path() == MARK_PATH {
        return mark(fence).await;
    }
    let Some(fence) = fence else {
        return next.run(request).await;
    };
    if let Err(failure) = fence.check().await {
        // The SDKs expect the errors of actions with status 200.
        let status = match request.uri().path() {
            "/admin" => StatusCode::OK,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        return refusal(status, &failure);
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

/// A call without a fence is never repeated, and needs no mark.
async fn mark(fence: Option<Arc<dyn Fence>>) -> Response {
    if let Some(fence) = fence
        && let Err(failure) = fence.mark().await
    {
        return refusal(StatusCode::SERVICE_UNAVAILABLE, &failure);
    }
    Json(json!({})).into_response()
}

fn refusal(status: StatusCode, failure: &Failure) -> Response {
    (status, Json(json!({ "code": failure.code, "message": failure.message }))).into_response()
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};
    use std::time::Instant;

    use axum::Router;
    use axum::routing::post;
    use futures::future::BoxFuture;
    use yunbase_base::call::Retry;
    use yunbase_base::error_code::ErrorCode;
    use yunbase_workers_types::{Action, Gateway as _};

    use super::*;
    use crate::inside::Inside;
    use crate::large::LargeRequests;

    /// Grants its first mark, and refuses later ones.
    #[derive(Default)]
    struct MarksOnce(AtomicU32);

    impl Fence for MarksOnce {
        fn check(&self) -> BoxFuture<'_, Result<(), Failure>> {
            Box::pin(async { Ok(()) })
        }

        fn mark(self: Arc<Self>) -> BoxFuture<'static, Result<(), Failure>> {
            let outcome = match self.0.fetch_add(1, Ordering::Relaxed) {
                0 => Ok(()),
                _ => Err(Failure::new(ErrorCode::ServerTimeout, "taken over", Retry::SameSequence)),
            };
            Box::pin(async { outcome })
        }
    }

    #[tokio::test]
    async fn a_worker_learns_whether_the_mark_of_its_call_was_stored() {
        let (inside, fence) = (Inside::new("node"), Arc::new(MarksOnce::default()) as Arc<dyn Fence>);
        inside.fence_with(Arc::new(move |id: &str| (id == "fn-keyed").then(|| fence.clone())));
        inside.open(Router::new().route("/admin", post(|| async { "served" })));
        for (key, is_granted) in [("fn-keyed", true), ("fn-keyed", false), ("fn-unkeyed", true)] {
            let authorization = format!("Bearer {key}").into_bytes();
            let action =
                Action { request_id: b"r".to_vec(), authorization, body: MARK.to_vec(), since: Instant::now() };
            let reply = inside.execute(action).unwrap().await;
            let response: serde_json::Value = serde_json::from_slice(&(reply.body)().unwrap()).unwrap();
            assert_eq!(response.get("code").is_none(), is_granted, "{response}");
        }
    }

    #[tokio::test]
    async fn a_large_request_stays_behind_its_fence() {
        let (threads, counting) = (LargeRequests::start().unwrap(), Arc::new(MarksOnce::default()));
        fence::scope(counting.clone(), threads.run(fence::mark())).await.unwrap().unwrap();
        assert_eq!(counting.0.load(Ordering::Relaxed), 1);
    }

    #[test]
    fn the_key_is_found_in_a_token_and_in_a_signature() {
        let signed = "TC3-HMAC-SHA256 Credential=fn-a_B-1/2026-01-02/tcb/tc3_request, Signature=0";
        assert_eq!(key_id(signed), Some("fn-a_B-1"));
        assert_eq!(key_id("Bearer fn-a_B-1.secret"), Some("fn-a_B-1"));
        assert_eq!(key_id("Bearer AKID.secret"), None);
    }
}
