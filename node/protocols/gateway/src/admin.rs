//! `POST /admin`: handles one signed request of the action protocol.

use std::time::Instant;

use axum::http::request::Parts;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::roles::{Action, Place};
use yunbase_net::body::Members;
use yunbase_net::head;

use crate::actions::{self, CallContext};
use crate::bearer::Identity;
use crate::environment::Named;
use crate::form::{self, Form};
use crate::handler::{Reply, Trace, allow_pause};
use crate::params::Params;
use crate::signature::{self, SignedRequest};
use crate::{GatewayState, functions, operator, storage, wechat, ws_sign};

/// Authenticates the request, settles its environment and carries out its action.
pub(super) async fn answer(
    state: &GatewayState,
    parts: &Parts,
    body: &[u8],
    request_id: &str,
    deadline: Instant,
    trace: &mut Trace,
) -> Result<Reply, Failure> {
    let now_unix_ms = state.clock.now_unix_ms();
    let form = match form::boundary(&parts.headers) {
        Some(boundary) => {
            head::check_header_bytes(&parts.headers, state.limits.header_bytes_max)?;
            Some(Form::parse(body, &boundary, &state.limits)?)
        }
        None => {
            head::check_headers(&parts.headers, state.limits.header_bytes_max)?;
            None
        }
    };
    let (members, binary) = match &form {
        Some(form) => (form.members(), &form.binary[..]),
        None => (Members::parse(body, &state.limits)?, &[][..]),
    };
    let request = SignedRequest {
        method: parts.method.as_str(),
        host: head::host(parts),
        path: parts.uri.path(),
        raw_query: parts.uri.query().unwrap_or_default(),
        headers: &parts.headers,
        body,
        members: &members,
        whole_body: false,
    };
    let params = Params::new(&members, &state.limits, now_unix_ms);
    if form.is_some() {
        wechat::check_action(&params)?;
    }
    let named = || Ok(Named::of(state, parts, params.env_name()?));
    let identity = match operator::identify(state, parts, named).await? {
        Some(identity) => identity,
        None => {
            let (keys, limits) = (&*state.keys, &state.limits);
            let proven = signature::authenticate_form(&request, binary, keys, now_unix_ms, limits)?;
            trace.caller.clone_from(&proven.key_id);
            Identity::administrator(state, proven, named()?)?
        }
    };
    identity.note_browser(state, parts);
    trace.identify(&identity);
    let action = params.action()?;
    trace.name_action(&action);
    trace.name_target(&params);
    // A caller who sends the header relies on it when retrying.
    if parts.headers.contains_key("idempotency-key") {
        let message = "`/admin` does not take the header `Idempotency-Key`; to have a write applied once, send `session` and `sequence` to `Data/Execute`, or call a function on `/v1/functions`";
        return Err(Failure::new(ErrorCode::InvalidParam, message, Retry::Never));
    }
    if action == ws_sign::ACTION {
        // A socket is not behind the gate, so what a role allows would not count there.
        if identity.access.operator().is_some() {
            let message = "watching requires a key; operators may not open a WebSocket";
            return Err(Failure::new(ErrorCode::PermissionDenied, message, Retry::Never));
        }
        return ws_sign::answer(state, parts, &identity, now_unix_ms).map(Reply::Json);
    }
    let access = identity.access.clone();
    let gate = operator::gate(state, parts, identity.access);
    let context = CallContext {
        execute: &gate,
        transactions: &gate,
        caller: identity.caller,
        env: identity.env,
        deadline,
        request_id,
    };
    if let Some(form) = &form {
        return wechat::dispatch(state, parts, &gate, form, &params, &context, trace).await;
    }
    let answer = match &state.auth {
        _ if functions::is_action(&action) => {
            functions::dispatch(state, parts, &gate, &action, &params, &context).await
        }
        _ if storage::is_action(&action) => storage::dispatch(state, parts, &gate, &action, &params, &context).await,
        Some(auth) if action == actions::USER_INFO => {
            access.check(Action::UserView, Place::Environment(&context.env))?;
            actions::user_info(auth, &params, &context).await
        }
        _ => {
            allow_pause(parts, deadline);
            actions::dispatch(&action, params, &context).await
        }
    };
    answer.map(Reply::Json)
}
