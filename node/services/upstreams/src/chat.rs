//! Passes a request for a chat completion to an AI provider, and charges its tokens.
//!
//! The official SDKs take any response without a top-level `code` for an answer, so every error of a provider becomes a failure.

mod events;
mod reason;
mod request;
mod tally;

use std::sync::Arc;

use axum::body::Body;
use http::{Method, Request, Response, StatusCode, header};
use serde_json::{Value, json};
use yunbase_base::admission::TokenMeter;
use yunbase_base::call::{Caller, Failure};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::FunctionCall;
use yunbase_base::system_store::Scope;
use yunbase_net::connections::Slot;
use yunbase_proxy::{Upstream, headers, relay};

use self::request::Prepared;
use self::tally::Tally;
use crate::records::{PROVIDERS, Provider, seconds};
use crate::{Upstreams, not_found, scope_of};

/// Of an answer that is not streamed, which is parsed as a whole. The longest that models write is about 0.5 MiB.
const ANSWER_BYTES_MAX: usize = 2 << 20;
/// Of a provider's error message that is passed on.
const MESSAGE_CHARS_MAX: usize = 500;
/// For estimates. A token is about four bytes of English, and three of Chinese.
const BYTES_PER_TOKEN: usize = 3;

fn estimate(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(BYTES_PER_TOKEN)).unwrap_or(u32::MAX)
}

/// Why a request has no answer.
#[derive(Debug)]
#[non_exhaustive]
pub struct ChatError {
    /// What the caller is told.
    pub failure: Failure,
    /// The status with which the provider has refused the request, if it has.
    pub provider_status: Option<StatusCode>,
}

impl From<Failure> for ChatError {
    fn from(failure: Failure) -> Self {
        Self { failure, provider_status: None }
    }
}

impl Upstreams {
    /// Fails with `PERMISSION_DENIED` if the rule of its provider no longer admits the caller of `call`.
    pub async fn readmit_chat(&self, call: &FunctionCall) -> Result<(), Failure> {
        let (scope, name) = (scope_of(call), &call.function);
        match self.store.get::<Provider>(&scope, PROVIDERS, name).await? {
            Some(provider) => self.admission.check_user(call, &provider.record.rule).await,
            None => Ok(()),
        }
    }

    /// Answers the request `body` with the provider that `call` names. `path` is what follows that name in the URL.
    /// `usage_by_default` applies to a stream without `stream_options.include_usage`.
    pub async fn chat(
        self: &Arc<Self>,
        (call, slot): (&FunctionCall, Slot),
        path: &str,
        body: &[u8],
        usage_by_default: bool,
    ) -> Result<Response<Body>, ChatError> {
        // The SDKs add each provider's own prefix, and nothing for the format of Tencent's API.
        let is_tencent = path.is_empty();
        if !is_tencent && !path.ends_with("/chat/completions") {
            return Err(not_found(format!(
                "`{path:.80}` is not supported; AI providers serve only text, at /v1/ai/PROVIDER/chat/completions"
            ))
            .into());
        }
        let (scope, name) = (scope_of(call), &call.function);
        let provider = self.store.get::<Provider>(&scope, PROVIDERS, name).await?;
        let provider = provider.map(|kept| kept.record).ok_or_else(|| {
            not_found(format!(
                "there is no AI provider `{name:.64}`; add it with `yunbase ai set NAME --base-url URL --key-file FILE`"
            ))
        })?;
        self.map.check_outside_call(&call.env, "AI providers")?;
        let prepared = request::prepare(body, &provider)?;
        let key = provider.encrypted_key.as_ref();
        let key = key.map(|key| self.secrets.decrypt(&call.env, &provider.key_place(), key));
        let source =
            Source { name: name.clone(), key: key.transpose()?.unwrap_or_default(), timeout_s: provider.timeout_s };
        let admitted = self.admission.admit_tokens(call, &provider.rule, prepared.reserved);
        let mut charge = Charge::new(self, (call, scope), &prepared, admitted.await?);
        let (is_streamed, upstream, client) = (prepared.is_streamed, source.upstream(), self.client()?);
        let wants_usage = prepared.wants_usage.unwrap_or(usage_by_default);
        let request = source.request(&provider.base_url, prepared)?;
        let response = upstream.send(request, |request| client.request(request)).await;
        let response = response.inspect_err(|failure| charge.is_free = failure.code == ErrorCode::UpstreamFailed)?;
        let (status, media_type) = (response.status(), response.headers().get(header::CONTENT_TYPE));
        let has_events = media_type.is_some_and(|kind| kind.as_bytes().starts_with(b"text/event-stream"));
        if status.is_success() && is_streamed && has_events {
            let idle_max = upstream.idle_max;
            let events = events::checked(response.into_body(), source, charge, wants_usage);
            // The stream reports a silent provider itself, and must do so first.
            let body = relay(events, idle_max * 2, slot);
            return Ok(respond("text/event-stream; charset=utf-8", body));
        }
        let body = upstream.read(response.into_body(), ANSWER_BYTES_MAX).await?;
        let mut answer: Value = match status.is_success() {
            true => serde_json::from_slice(&body).unwrap_or_default(),
            false => reason::parse(&body),
        };
        let is_refused =
            answer["choices"].as_array().is_none_or(|choices| choices.is_empty() && reason::is_error(&answer));
        if !status.is_success() || is_refused {
            charge.is_free = true;
            return Err(ChatError { failure: source.refusal(status, &answer), provider_status: Some(status) });
        }
        charge.tally.observe(&answer, "message");
        if is_streamed {
            return Err(upstream.failed("does not stream its answers; use generateText").into());
        }
        answer.as_object_mut().map(|members| members.shift_remove("code"));
        let answer = if is_tencent { json!({ "Response": answer }) } else { answer };
        Ok(respond("application/json; charset=utf-8", answer.to_string().into()))
    }
}

fn respond(media_type: &str, body: Body) -> Response<Body> {
    let mut response = Response::new(body);
    headers::set(response.headers_mut(), "content-type", media_type);
    headers::set(response.headers_mut(), "cache-control", "no-store");
    // Keeps nginx from collecting the events.
    headers::set(response.headers_mut(), "x-accel-buffering", "no");
    response
}

/// The provider of one request.
struct Source {
    name: String,
    /// Empty if it needs none.
    key: String,
    timeout_s: u32,
}

impl Source {
    fn upstream(&self) -> Upstream<'_> {
        Upstream { kind: "AI provider", name: &self.name, idle_max: seconds(self.timeout_s) }
    }

    /// It has none of the caller's headers.
    fn request(&self, base_url: &str, prepared: Prepared) -> Result<Request<Body>, Failure> {
        let mut request = Request::builder()
            .method(Method::POST)
            .uri(format!("{base_url}/chat/completions"))
            .header(header::CONTENT_TYPE, "application/json")
            .header(header::CONTENT_LENGTH, prepared.body.len())
            .header(header::USER_AGENT, concat!("yunbase/", env!("CARGO_PKG_VERSION")));
        if !self.key.is_empty() {
            request = request.header(header::AUTHORIZATION, format!("Bearer {}", self.key));
        }
        let request = request.body(prepared.body.into());
        request.map_err(|_| self.upstream().failed("has an invalid URL or key; set it again"))
    }

    /// The failure for a response or an event that is no answer.
    fn refusal(&self, status: StatusCode, body: &Value) -> Failure {
        // Providers repeat a part of a wrong key in their message.
        if matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) {
            return self.upstream().failed(&format!(
                "refused the configured key with status {status}; an administrator must check it with the provider"
            ));
        }
        let (text, remedy) = match (reason::find(body), status) {
            (Some(text), StatusCode::NOT_FOUND) => (text, "; check the model and the base URL"),
            (Some(text), _) => (text, ""),
            (None, _) => ("its response is not a chat completion".to_owned(), "; check the base URL"),
        };
        let text = match self.key.as_str() {
            "" => text,
            key => text.replace(key, "***"),
        };
        let how = match status.is_success() {
            true => String::new(),
            false => format!(" with status {status}"),
        };
        self.upstream().failed(&format!("failed{how}: {text:.MESSAGE_CHARS_MAX$}{remedy}"))
    }
}

/// The tokens of a request. They are charged when this is dropped, so also if the caller leaves.
struct Charge {
    upstreams: Arc<Upstreams>,
    scope: Scope,
    env_identity: String,
    model: String,
    user: Option<String>,
    meter: Option<TokenMeter>,
    /// The provider has refused the request, or was not reached.
    is_free: bool,
    tally: Tally,
}

impl Charge {
    fn new(
        upstreams: &Arc<Upstreams>,
        (call, scope): (&FunctionCall, Scope),
        prepared: &Prepared,
        meter: TokenMeter,
    ) -> Self {
        Self {
            upstreams: upstreams.clone(),
            env_identity: upstreams.map.env_identity(&scope.env),
            scope,
            model: format!("{}/{}", call.function, prepared.model),
            user: match &call.caller {
                Caller::User(user) => Some(user.openid.clone()),
                Caller::Administrator { .. } | Caller::System => None,
            },
            meter: Some(meter),
            is_free: false,
            tally: Tally::new(prepared.prompt_estimate),
        }
    }

    /// Whether the environment of the request still exists.
    fn is_current(&self) -> bool {
        self.upstreams.map.env_identity(&self.scope.env) == self.env_identity
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        let tokens = self.tally.tokens();
        if let Some(meter) = self.meter.take() {
            meter(if self.is_free { 0 } else { tokens.total() });
        }
        let is_current = self.is_current();
        let (false, true, Ok(runtime)) = (self.is_free, is_current, tokio::runtime::Handle::try_current()) else {
            return;
        };
        let (upstreams, scope) = (self.upstreams.clone(), self.scope.clone());
        let subjects = [("model", Some(std::mem::take(&mut self.model))), ("user", self.user.take())];
        runtime.spawn(async move {
            for (kind, subject) in subjects {
                if let Some(subject) = subject
                    && let Err(failure) = upstreams.count(&scope, (kind, &subject), tokens).await
                {
                    tracing::warn!(env = scope.env, %failure, "failed to record the usage of AI tokens");
                }
            }
        });
    }
}
