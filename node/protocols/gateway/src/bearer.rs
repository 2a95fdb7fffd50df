//! Authenticates bearer tokens. An API key identifies an administrator, an access token an end user, and a publishable
//! key a visitor.
//!
//! They have different formats. An API key is `<id>.<secret>`. An access token is a JSON Web Token: three parts, the
//! first of which is a base64-encoded JSON object. A token names its environment, but that is only a hint until the
//! [`TokenVerifier`](yunbase_base::call::TokenVerifier) has verified it.

use std::time::Instant;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use yunbase_auth::operators::access::Access;
use yunbase_base::call::{Caller, Failure, Retry};
use yunbase_base::error_code::ErrorCode;

use crate::GatewayState;
use crate::environment::{self, Named};
use crate::signature::{Proven, authenticate_api_key, prove_api_key};

/// Who asks, and of which environment.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Identity {
    pub(super) caller: Caller,
    pub(super) env: String,
    /// What it may do.
    pub(super) access: Access,
}

impl Identity {
    /// The holder of a key, in the environment `named` or the one that follows from the key.
    pub(super) fn administrator(state: &GatewayState, proven: Proven, named: Named) -> Result<Self, Failure> {
        let env = named.settle(state, proven.env.clone())?;
        environment::check(state, &env, proven.env.as_deref())?;
        let access = Access::Key { id: proven.key_id.clone(), env: proven.env, is_read_only: proven.is_read_only };
        let caller = Caller::Administrator { key_id: proven.key_id };
        Ok(Self { caller, env, access })
    }

    /// Records a secret key that comes from a web page.
    pub(super) fn note_browser(&self, state: &GatewayState, parts: &axum::http::request::Parts) {
        if let (Access::Key { id, .. }, Some(auth)) = (&self.access, &state.auth)
            && let Some(origin) = yunbase_net::head::text(&parts.headers, "origin")
            && state.functions.as_ref().is_none_or(|functions| functions.keys.right_of(id).is_none())
        {
            auth.note_browser_key(&self.env, id, origin);
        }
    }

    /// For the access log: the public half of a key, or the id of a user.
    pub(super) fn name(&self) -> &str {
        match &self.caller {
            Caller::Administrator { key_id } => key_id,
            Caller::User(user) if user.is_visitor() => &user.openid,
            Caller::User(user) => &user.uid,
            Caller::System => "",
        }
    }
}

/// Who holds `token`, in the environment `named` or the one that follows from the token.
pub(super) fn identify(state: &GatewayState, token: &str, named: Named, now_unix_ms: i64) -> Result<Identity, Failure> {
    if token.len() > state.limits.access_token_bytes_max {
        let bytes_max = state.limits.access_token_bytes_max;
        let message = format!("the access token is longer than {bytes_max} bytes: sign in again");
        return Err(Failure::new(ErrorCode::InvalidAccessToken, message, Retry::Never));
    }
    if let (Some((id, own)), Some(auth)) = (yunbase_auth::publishable::parse(token), &state.auth) {
        let (address, own) = (named.address, state.keys.resolve_alias(own, None).unwrap_or_else(|| own.to_owned()));
        let env = named.settle(state, Some(own))?;
        environment::check(state, &env, None)?;
        return Ok(Identity {
            caller: Caller::User(auth.visitor(&env, id, address).into()),
            env,
            access: Access::User,
        });
    }
    if !is_access_token(token) {
        let proven = authenticate_api_key(token, &*state.keys, now_unix_ms)?;
        return Identity::administrator(state, proven, named);
    }
    let own = audience(token);
    // A copy has taken over the name, with the sessions. js-sdk renews a token only after this error.
    if let Some(own) = &own
        && state.keys.resolve_alias(own, None).is_some_and(|env| env != *own)
    {
        let message = "the access token was issued by the environment that this one replaced; refresh it";
        return Err(Failure::new(ErrorCode::AccessTokenExpired, message, Retry::Never));
    }
    let env = named.settle(state, own)?;
    environment::check(state, &env, None)?;
    let user = state.tokens.verify(&env, token, now_unix_ms)?;
    Ok(Identity { caller: Caller::User(user), env, access: Access::User })
}

/// Whether `Authorization` holds a secret key of any environment, or the token of an operator.
pub(super) fn has_secret(state: &GatewayState, parts: &axum::http::request::Parts) -> bool {
    let values = parts.headers.get_all("authorization").iter();
    let mut tokens = values.filter_map(|value| value.to_str().ok()?.split_whitespace().next_back());
    tokens.any(|token| {
        yunbase_auth::operators::is_access_token(token)
            || (!is_access_token(token) && prove_api_key(token, &*state.keys).is_ok())
    })
}

/// The holder of a token that should be refreshed but that its session still vouches for; see [`yunbase_auth::Auth::end_user`].
pub(super) async fn identify_by_session(
    state: &GatewayState,
    token: &str,
    named: Named,
    (request_id, deadline): (&str, Instant),
) -> Option<Identity> {
    let auth = state.auth.as_ref()?;
    let env = named.settle(state, audience(token)).ok()?;
    let left = deadline.saturating_duration_since(Instant::now());
    let scope = auth.scope(&env, request_id, left, None).ok()?;
    Some(Identity { caller: Caller::User(auth.end_user(&scope, token).await.ok()?), env, access: Access::User })
}

pub(super) fn is_access_token(token: &str) -> bool {
    // `{"` in base64.
    token.starts_with("eyJ") && token.bytes().filter(|byte| *byte == b'.').count() == 2
}

/// The `aud` of a token, unproven.
pub(super) fn audience(token: &str) -> Option<String> {
    #[derive(serde::Deserialize)]
    struct Claims {
        aud: Audience,
    }
    #[derive(serde::Deserialize)]
    #[serde(untagged)]
    enum Audience {
        One(String),
        Several(Vec<String>),
    }
    let payload = URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    match serde_json::from_slice::<Claims>(&payload).ok()?.aud {
        Audience::One(env) => Some(env),
        Audience::Several(envs) => <[String; 1]>::try_from(envs).ok().map(|[env]| env),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_are_told_apart_by_their_shape() {
        for token in ["eyJhbGciOiJIUzI1NiJ9.e30.c2ln", "eyJ..", "eyJh.b.c"] {
            assert!(is_access_token(token), "{token}");
        }
        for key in ["", "AKIDx.secret", "AKIDx.se.cret", "eyJh.b", "eyJh.b.c.d"] {
            assert!(!is_access_token(key), "{key}");
        }
    }

    #[test]
    fn the_audience_is_one_environment() {
        let with = |payload: &str| format!("eyJh.{}.x", URL_SAFE_NO_PAD.encode(payload));
        assert_eq!(audience(&with(r#"{"aud":"demo"}"#)).as_deref(), Some("demo"));
        assert_eq!(audience(&with(r#"{"aud":["demo"]}"#)).as_deref(), Some("demo"));
        for none in [r#"{"aud":["a","b"]}"#, r#"{"aud":5}"#, "{}", "[", ""] {
            assert_eq!(audience(&with(none)), None, "{none}");
        }
        assert_eq!(audience("eyJh.%%.x"), None);
    }
}
