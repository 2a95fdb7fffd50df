//! `POST /web`: handles one action protocol request from an app, with an access token in its body.
//!
//! Serves `@cloudbase/js-sdk` 1 and 2, and a few calls of version 3. Signatures are ignored here: a client with a key
//! uses `/admin`, or sends the key as its access token.

mod keyed;

use std::time::Instant;

use axum::http::request::Parts;
use yunbase_auth::{Auth, Scope, is_login_action, web_login_action};
use yunbase_base::call::{Caller, EndUser, Failure, Retry};
use yunbase_base::ejson::well_formed;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::shared_barrier;
use yunbase_net::body::Members;
use yunbase_net::client_address::ClientAddress;
use yunbase_net::head;

use crate::actions::{self, CallContext};
use crate::envelope::Answer;
use crate::environment::Named;
use crate::handler::Trace;
use crate::params::Params;
use crate::{GatewayState, bearer, functions, operator, storage, ws_sign};

/// Actions that never write.
const QUERIES: [&str; 4] =
    ["database.getDocument", "database.queryDocument", "database.calculateDocument", "database.countDocument"];

/// Finds out who asks, and carries out the action.
pub(super) async fn answer(
    state: &GatewayState,
    parts: &Parts,
    body: &[u8],
    request_id: &str,
    deadline: Instant,
    trace: &mut Trace,
) -> Result<Answer, Failure> {
    let now_unix_ms = state.clock.now_unix_ms();
    head::check_headers(&parts.headers, state.limits.header_bytes_max)?;
    let members = Members::parse(body, &state.limits)?;
    let params = Params::new(&members, &state.limits, now_unix_ms);
    let action = params.action()?;
    trace.name_action(&action);
    trace.name_target(&params);
    if QUERIES.contains(&&*action) {
        shared_barrier::declare_read_only();
    }
    let named = Named::of(state, parts, params.text("env")?);
    let token = params.text("access_token")?.filter(|token| !token.is_empty());
    if let (None, Some(auth), true) = (&token, &state.auth, is_login_action(&action)) {
        let env = named.settle(state, None)?;
        trace.env.clone_from(&env);
        let scope = scope(auth, &env, parts, request_id, deadline)?;
        return Box::pin(login(auth, &scope, &action, body, None)).await;
    }
    let token = token.ok_or_else(|| {
        let message = "the request has no access token; sign in first";
        Failure::new(ErrorCode::CheckLoginFailed, message, Retry::Never)
    })?;
    let checked = async {
        let identity = bearer::identify(state, &token, named, now_unix_ms)?;
        identity.note_browser(state, parts);
        trace.identify(&identity);
        // Also for a function call, which verifies its caller again: an outdated token must be noticed here.
        state.check_session(&identity.caller, &identity.env, request_id, deadline).await?;
        Ok::<_, Failure>(identity)
    };
    let identity = match checked.await {
        // js-sdk 2 does not refresh its token after an error from this endpoint.
        Err(failure) if failure.code == ErrorCode::AccessTokenExpired => {
            let named = Named::of(state, parts, params.text("env")?);
            let found = bearer::identify_by_session(state, &token, named, (request_id, deadline));
            let identity = Box::pin(found).await.ok_or(failure)?;
            trace.identify(&identity);
            identity
        }
        checked => checked?,
    };
    if let (Some(auth), true) = (&state.auth, is_login_action(&action)) {
        let scope = scope(auth, &identity.env, parts, request_id, deadline)?;
        let user = match &identity.caller {
            Caller::User(user) => Some(&**user).filter(|user| !user.is_visitor()),
            Caller::Administrator { .. } | Caller::System => None,
        };
        return Box::pin(login(auth, &scope, &action, body, user)).await;
    }
    if action == ws_sign::ACTION {
        return ws_sign::answer(state, parts, &identity, now_unix_ms);
    }
    let keyed = keyed::Keyed {
        name: keyed::name_of(parts, &identity, &members),
        age_ms: keyed::age_of(parts)?,
        inner: operator::gate(state, parts, identity.access),
    };
    let gate = &keyed.inner;
    let context = CallContext {
        execute: &keyed,
        transactions: gate,
        caller: identity.caller,
        env: identity.env,
        deadline,
        request_id,
    };
    if functions::is_action(&action) {
        return Box::pin(functions::dispatch(state, parts, gate, &action, &params, &context)).await;
    }
    if storage::is_action(&action) {
        return Box::pin(storage::dispatch(state, parts, gate, &action, &params, &context)).await;
    }
    actions::dispatch(&action, params, &context).await
}

fn scope(auth: &Auth, env: &str, parts: &Parts, request_id: &str, deadline: Instant) -> Result<Scope, Failure> {
    let address = parts.extensions.get::<ClientAddress>().map(|from| from.0);
    let left = deadline.saturating_duration_since(Instant::now());
    Ok(auth.scope(env, request_id, left, address)?)
}

/// Carries out an action of login, which answers beside `data`.
async fn login(
    auth: &Auth,
    scope: &Scope,
    action: &str,
    body: &[u8],
    user: Option<&EndUser>,
) -> Result<Answer, Failure> {
    let members = serde_json::from_str(&well_formed(&String::from_utf8_lossy(body))).map_err(|error| {
        let message = format!("the body is not a JSON object: {error}");
        Failure::new(ErrorCode::InvalidParam, message, Retry::Never)
    })?;
    let answer = web_login_action(auth, scope, action, &members, user).await?;
    Ok(Answer::beside(&answer))
}
