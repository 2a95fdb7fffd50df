//! Function endpoints: `functions.invokeFunction` on `/admin` and `/web`, `POST /v1/functions/{name}`, and the paths
//! under `/http/{env}` that functions serve.
//!
//! A call can last as long as its function, which may be minutes. The gateway waits that long for no other request.

pub(crate) mod caller;
pub(crate) mod http_access;
mod http_event;

use std::num::NonZeroU32;
use std::time::{Duration, Instant};

use axum::http::HeaderValue;
use axum::http::request::Parts;
use bytes::Bytes;
use serde_json::value::RawValue;

use yunbase_auth::operators::gate::Gate;
use yunbase_base::call::{Caller, Failure, Retry};
use yunbase_base::ejson::depth::check_depth;
use yunbase_base::ejson::write_json_string;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::{Arrival, FunctionBackend, FunctionCall, Source};
use yunbase_base::functions::limits::TIMEOUT_S_MAX;
use yunbase_net::body::Members;
use yunbase_net::client_address::ClientAddress;
use yunbase_net::head;

use self::caller::{Callee, Verified, verify};
use crate::actions::{self, CallContext};
use crate::envelope::Answer;
use crate::handler::{DeadlineExtension, Trace};
use crate::params::{Params, wrong};
use crate::rest::{Proving, credentials, method};
use crate::{GatewayState, operator, overload, wechat};

/// The one action.
pub(crate) const INVOKE: &str = "functions.invokeFunction";
/// The longest that the gateway waits for a function: its time limit, plus time for a worker to become free.
pub(crate) const CALL_MAX: Duration = Duration::from_secs(TIMEOUT_S_MAX as u64 + 30);
/// Makes a call run once, even if any client repeats it with the same value.
const IDEMPOTENCY_KEY: &str = "idempotency-key";
/// Numbers the attempts that a client makes with one key, from 1.
pub(crate) const ATTEMPT: &str = "x-yunbase-attempt";

/// Whether an action is about functions.
pub(super) fn is_action(name: &str) -> bool {
    name.starts_with("functions.")
}

/// Carries out the action named `name`. It checks the session of an end user.
pub(super) async fn dispatch(
    state: &GatewayState,
    parts: &Parts,
    gate: &Gate,
    name: &str,
    params: &Params<'_>,
    context: &CallContext<'_>,
) -> Result<Answer, Failure> {
    if name != INVOKE {
        return Err(actions::unknown(name));
    }
    let function = params.text("function_name")?;
    let function = function.ok_or_else(|| wrong("function_name", "a function name"))?;
    overload::admit_call(parts, &context.env, &function)?;
    let verified = verify_in(state, gate, context, &function).await?;
    let event = match params.raw("request_data") {
        None => Bytes::new(),
        // Text of JSON; what is JSON itself is taken too.
        Some(raw) if raw.starts_with('"') => params.text("request_data")?.unwrap_or_default().into(),
        Some(raw) => Bytes::copy_from_slice(raw.as_bytes()),
    };
    let calling =
        Calling { state, parts, context, verified, qualifier: params.text("qualifier")?, cloud_ids: Vec::new() };
    let result = calling.call(event).await.map_err(as_actions_spell_it)?;
    let result = text_of(result);
    let parsed = head::query_value(parts.uri.query(), "parse") == Some("true");
    Ok(Answer::object(|out| {
        out.push_str(r#""response_data":"#);
        match parsed {
            true => out.push_str(&result),
            false => write_json_string(out, &result),
        }
    }))
}

/// `POST /v1/functions/{name}`: the body is the event, the answer is the result.
pub(super) async fn answer(
    state: &GatewayState,
    parts: &Parts,
    body: &[u8],
    request_id: &str,
    deadline: Instant,
    trace: &mut Trace,
) -> Result<Answer, Failure> {
    head::check_headers(&parts.headers, state.limits.header_bytes_max)?;
    let credentials = credentials(parts)?;
    let none = Members::from_entries(Vec::new());
    let proving = Proving { state, parts, body, credentials, members: &none, now_unix_ms: state.clock.now_unix_ms() };
    let identity = proving.unchecked_identity(trace).await?;
    let name = parts.uri.path().strip_prefix("/v1/functions/");
    let name = name.unwrap_or_default();
    trace.name_action(INVOKE);
    name.clone_into(&mut trace.target);
    let gate = operator::gate(state, parts, identity.access);
    let context = CallContext {
        execute: &gate,
        transactions: &gate,
        caller: identity.caller,
        env: identity.env,
        deadline,
        request_id,
    };
    overload::admit_call(parts, &context.env, name)?;
    let verified = verify_in(state, &gate, &context, name).await?;
    if name.is_empty() || name.contains('/') {
        let message =
            "functions are called at `/v1/functions/{name}`; for a path of an HTTP function, add `?webfn=true`";
        return Err(Failure::new(ErrorCode::PathNotFound, message, Retry::Never));
    }
    if method(parts) != "POST" {
        let message = "functions must be called with POST; to use other methods, give the function a path and use `/http/{env}/{path}`";
        return Err(Failure::new(ErrorCode::MethodNotAllowed, message, Retry::Never));
    }
    let calling = Calling {
        state,
        parts,
        context: &context,
        verified,
        qualifier: head::text(&parts.headers, "x-qualifier").map(str::to_owned),
        cloud_ids: wechat::cloud_id_members(parts)?,
    };
    let result = calling.call(Bytes::copy_from_slice(body)).await?;
    Ok(Answer::of(text_of(result)))
}

/// Whether no earlier request can have run this call.
pub(crate) fn is_first_attempt(Parts { headers, .. }: &Parts) -> bool {
    !headers.contains_key(IDEMPOTENCY_KEY) || headers.get(ATTEMPT).is_some_and(|attempt| attempt == "1")
}

/// Verifies the caller of `context` for a call of the function `name`.
pub(crate) async fn verify_in<'a>(
    state: &GatewayState,
    gate: &Gate,
    context: &'a CallContext<'_>,
    name: &'a str,
) -> Result<Verified<'a>, Failure> {
    let callee = Callee { env: &context.env, name, request_id: context.request_id, deadline: context.deadline };
    verify(state, gate, context.caller.clone(), callee).await
}

/// When the request with this deadline reached the gateway.
fn arrival_of(state: &GatewayState, deadline: Instant) -> Instant {
    deadline - state.limits.request_deadline
}

/// A call that the gateway makes for a client.
struct Calling<'a> {
    state: &'a GatewayState,
    parts: &'a Parts,
    context: &'a CallContext<'a>,
    verified: Verified<'a>,
    qualifier: Option<String>,
    /// The members of the event that are cloud IDs.
    cloud_ids: Vec<String>,
}

impl Calling<'_> {
    async fn call(self, event: Bytes) -> Result<Bytes, Failure> {
        let request_id = self.context.request_id;
        let door = door(self.state)?;
        check_event(&event, self.state.limits.json_depth_max)?;
        let (state, parts, context) = (self.state, self.parts, self.context);
        let event = wechat::open_cloud_ids(state, parts, context, &self.cloud_ids, event).await?;
        let key = self.parts.headers.get(IDEMPOTENCY_KEY);
        let key = key.filter(|key| !key.is_empty());
        let limits = &self.state.limits;
        let sender = self.verified.sender(state);
        let call = FunctionCall {
            qualifier: self.qualifier,
            event,
            request_id: match key {
                Some(key) => request_id_of(key, limits.request_id_bytes_max),
                None => request_id.to_owned(),
            },
            once: key.is_some(),
            deadline: wait_longer(parts),
            ..self.verified.into_call(state, Source::Call, address_of(parts))?
        };
        let arrival = Arrival {
            at: arrival_of(state, context.deadline),
            attempt: attempt_of(parts)?,
            request_id: (call.request_id != request_id).then(|| request_id.to_owned()),
            parent_id: parent_id(state, &context.caller),
        };
        Ok(door.calls.call_from(sender, call, arrival).await?.result)
    }
}

/// The id of a request below `/v1/functions`. Unless the client names another, it is the id of the call, so that the client's error
/// still finds the function's log after the spans have expired.
pub(crate) fn request_id(parts: &Parts, bytes_max: usize) -> String {
    let key = parts.headers.get(IDEMPOTENCY_KEY).filter(|key| !key.is_empty());
    match key.filter(|_| !parts.headers.contains_key("x-request-id")) {
        Some(key) => request_id_of(key, bytes_max),
        None => head::request_id(parts, bytes_max),
    }
}

/// The request id of the function call whose key `caller` has.
pub(crate) fn parent_id(state: &GatewayState, caller: &Caller) -> Option<String> {
    match caller {
        Caller::Administrator { key_id } => state.functions.as_ref()?.keys.call_of(key_id),
        Caller::User(_) | Caller::System => None,
    }
}

fn attempt_of(parts: &Parts) -> Result<Option<NonZeroU32>, Failure> {
    let parse = |value: &HeaderValue| value.to_str().unwrap_or_default().parse();
    let number = parts.headers.get(ATTEMPT).map(parse).transpose();
    number.map_err(|_| {
        let message = "the header `X-Yunbase-Attempt` is not a number from 1 on; correct or omit it";
        Failure::new(ErrorCode::InvalidParam, message, Retry::Never)
    })
}

/// The result as text. It is copied at most once, and never parsed.
fn text_of(result: Bytes) -> String {
    String::from_utf8(result.into()).unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned())
}

/// The request id of a call with an idempotency key: the key itself where it is fit for one, else its digest. A new one would have the
/// call run again.
fn request_id_of(key: &HeaderValue, bytes_max: usize) -> String {
    let text = key.to_str().ok();
    let adopted = yunbase_base::ids::adopt_request_id(text, bytes_max);
    match text == Some(adopted.as_str()) {
        true => adopted,
        false => blake3::hash(key.as_bytes()).to_hex().to_string(),
    }
}

pub(crate) fn door(state: &GatewayState) -> Result<&FunctionBackend, Failure> {
    state.functions.as_ref().ok_or_else(|| {
        let message = "functions are not available on this node; use another node, or retry after this one has started";
        Failure::new(ErrorCode::ResourceNotInitial, message, Retry::Safe)
    })
}

pub(crate) fn address_of(parts: &Parts) -> Option<std::net::IpAddr> {
    let address = parts.extensions.get::<ClientAddress>();
    address.map(|ClientAddress(address)| *address)
}

/// Extends the request's deadline for a function call, and returns the new deadline.
pub(crate) fn wait_longer(parts: &Parts) -> Instant {
    let until = Instant::now() + CALL_MAX;
    if let Some(patience) = parts.extensions.get::<DeadlineExtension>() {
        patience.extend(until);
    }
    until
}

/// Rejects an event that is not JSON: the function would receive something other than what its caller sent.
pub(crate) fn check_event(event: &[u8], depth_max: usize) -> Result<(), Failure> {
    let bad = |why: String| {
        let message = format!("the function input is not valid JSON: {why}");
        Failure::new(ErrorCode::FunctionParamInvalid, message, Retry::Never)
    };
    if event.trim_ascii().is_empty() {
        return Ok(());
    }
    let text = std::str::from_utf8(event).map_err(|error| bad(error.to_string()))?;
    check_depth(text, depth_max).map_err(|error| bad(error.to_string()))?;
    let checked: Result<&RawValue, _> = serde_json::from_str(text);
    checked.map(drop).map_err(|error| bad(error.to_string()))
}

/// The clients of the actions know one code for everything that a function can do wrong.
fn as_actions_spell_it(failure: Failure) -> Failure {
    if !failure.code.starts_with("FUNCTION_") {
        return failure;
    }
    let code = match failure.known_code() {
        Some(ErrorCode::FunctionExceedResourceLimit) => ErrorCode::ExceedConcurrentRequestLimit,
        _ => ErrorCode::FunctionsExecuteFail,
    };
    let message = format!("{} ({})", failure.message, failure.code);
    Failure::new(code, message, failure.retry)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_idempotency_key_names_one_call() {
        let id = |key: &str| {
            let key = HeaderValue::from_bytes(key.as_bytes()).unwrap();
            request_id_of(&key, 64)
        };
        assert_eq!(id("order-1"), "order-1");
        // As the draft of the header has them, and longer than an id may be.
        for key in ["\"8e03978e\"", "订单 1", &"k".repeat(65)] {
            assert_eq!(id(key), id(key), "{key}");
            assert_ne!(id(key), id(&format!("{key}1")), "{key}");
        }
    }
}
