//! `POST /auth/v1/token/clientCredential`: exchanges a signed request for a bearer token, as node-sdk does before it calls a model.

use std::time::Instant;

use axum::http::request::Parts;
use serde_json::json;
use yunbase_auth::operators::access::Access;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::keys::{Grant, Right};
use yunbase_base::roles::{Action, Place};
use yunbase_net::body::Members;

use crate::GatewayState;
use crate::envelope::Answer;
use crate::functions::door;
use crate::handler::Trace;
use crate::rest::{Proving, credentials};

pub(super) const PATH: &str = "/auth/v1/token/clientCredential";
/// The token cannot be revoked. The SDK fetches one for each call.
const LIFE_MS: i64 = 60_000;

pub(super) async fn answer(
    state: &GatewayState,
    parts: &Parts,
    body: &[u8],
    request_id: &str,
    deadline: Instant,
    trace: &mut Trace,
) -> Result<Answer, Failure> {
    let now_unix_ms = state.clock.now_unix_ms();
    let proving = Proving {
        state,
        parts,
        body,
        credentials: credentials(parts)?,
        members: &Members::from_entries(Vec::new()),
        now_unix_ms,
    };
    let identity = proving.identity(request_id, deadline, trace).await?;
    trace.name_action("auth.clientCredential");
    let Access::Key { id, .. } = &identity.access else {
        let message = "only a secret key can be exchanged for a token; use the token that you have";
        return Err(Failure::new(ErrorCode::PermissionDenied, message, Retry::Never));
    };
    // The token has full rights in its environment.
    identity.access.check(Action::DataWrite, Place::Environment(&identity.env))?;
    let keys = &door(state)?.keys;
    // A function's token keeps its name and its user. No token outlives the key that it was issued for.
    let mut grant = keys.grant_of(id).unwrap_or_else(|| Grant {
        right: Right {
            env: identity.env.clone(),
            until_ms: state.keys.find(id).and_then(|key| key.expires_at_ms).unwrap_or(i64::MAX),
            depth: 0,
            user: None,
        },
        source: String::new(),
        openapi: Vec::new(),
        cause: None,
    });
    grant.right.until_ms = grant.right.until_ms.min(now_unix_ms.saturating_add(LIFE_MS));
    let key = keys.issue_to(keys.function_of(id).as_deref(), &grant, None);
    let key = key.ok_or_else(|| {
        let message = "this node has not loaded the cluster configuration yet; retry later";
        Failure::new(ErrorCode::ResourceNotInitial, message, Retry::Safe)
    })?;
    let token = json!({
        "token_type": "Bearer",
        "access_token": format!("{}.{}", key.id, key.secret),
        "expires_in": (grant.right.until_ms - now_unix_ms) / 1000,
    });
    Ok(Answer::of(token.to_string()))
}
