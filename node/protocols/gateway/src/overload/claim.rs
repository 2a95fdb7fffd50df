//! What a request says about itself, read as cheaply as possible. None of it is verified.

use std::future::ready;
use std::net::IpAddr;
use std::time::Duration;

use axum::body::{Body, HttpBody as _};
use axum::extract::Request;
use axum::http::request::Parts;
use bytes::Bytes;
use futures::{StreamExt as _, stream};
use memchr::{memchr, memmem};
use yunbase_auth::publishable;
use yunbase_net::head;
use yunbase_proxy::headers::CREDENTIALS;

use crate::functions::http_access::ROOT;
use crate::functions::{ATTEMPT, address_of};
use crate::{GatewayState, bearer, storage, streams};

/// A request whose body begins later is ranked by its address.
const BODY_WAIT_MAX: Duration = Duration::from_secs(1);
const TOKEN_MEMBER: &[u8] = br#""access_token":""#;

/// The routes under overload control, by the form of their errors.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Protocol {
    Admin,
    Web,
    Database,
    Storages,
    Functions,
    /// Services, AI providers, and HTTP functions by name.
    Stream,
    /// The paths of functions.
    Http,
    SignIn,
}

impl Protocol {
    pub(super) fn of(request: &Request) -> Option<Self> {
        let mut segments = request.uri().path().split('/').skip(1);
        Some(match (segments.next()?, segments.next()) {
            ("admin", None) => Self::Admin,
            ("web", None) => Self::Web,
            ("v1", Some("database")) => Self::Database,
            ("v1", Some("storages")) if !storage::is_content(request) => Self::Storages,
            ("v1", Some("functions")) if !streams::is_web_function(request.uri()) => Self::Functions,
            ("v1", Some("functions" | "cloudrun" | "ai")) => Self::Stream,
            ("http", _) => Self::Http,
            ("auth", _) => Self::SignIn,
            _ => return None,
        })
    }
}

/// What stays the same in the requests of one user.
#[derive(Clone, Copy, Hash)]
pub(super) enum User<'a> {
    /// The signature of a token, or the id of a device.
    Named(&'a str),
    Address(Option<IpAddr>),
}

pub(super) struct Claim<'a> {
    /// An environment that exists, or empty.
    pub(super) env: String,
    pub(super) user: User<'a>,
    /// It has the credentials of the owner, or looks like a payment notice that a function verifies itself.
    pub(super) has_priority: bool,
}

impl<'a> Claim<'a> {
    /// `start` is from [`start_of_body`].
    pub(super) fn of(state: &GatewayState, protocol: Protocol, parts: &'a Parts, start: &'a [u8]) -> Self {
        let header = |name: &str| head::text(&parts.headers, name);
        let offered = match protocol {
            Protocol::Web => [token_in(start), None],
            _ => [CREDENTIALS, "authorization"].map(|name| Some(header(name)?.trim_start_matches("Bearer ").trim())),
        };
        let offered = || offered.into_iter().flatten();
        let token =
            offered().find(|one| one.len() <= state.limits.access_token_bytes_max && bearer::is_access_token(one));
        let visited = offered().find_map(publishable::parse);
        let env = match (parts.uri.path().strip_prefix(ROOT), token) {
            (Some(below), _) => below.split('/').next().map(str::to_owned),
            (None, Some(token)) => bearer::audience(token),
            (None, None) => visited.map(|(_, env)| env.to_owned()),
        };
        let name = match protocol {
            Protocol::SignIn => header("x-device-id"),
            _ => token.and_then(|token| token.rsplit('.').next()),
        };
        let has_priority = match protocol {
            Protocol::Web | Protocol::SignIn => false,
            Protocol::Http => header("wechatpay-signature").is_some(),
            Protocol::Admin => true,
            _ => offered().next().is_some(),
        };
        Self {
            env: env.filter(|env| state.keys.has_env(env)).unwrap_or_default(),
            user: name.map_or_else(|| User::Address(address_of(parts)), User::Named),
            has_priority: has_priority && token.is_none() && visited.is_none(),
        }
    }
}

/// The function that the path names.
pub(super) fn function_of(parts: &Parts) -> Option<&str> {
    parts.uri.path().strip_prefix("/v1/functions/")?.split('/').next()
}

/// Whether the client says that it has sent this call or write before.
pub(super) fn is_repetition(Parts { headers, .. }: &Parts) -> bool {
    headers.contains_key("x-yunbase-age") || headers.get(ATTEMPT).is_some_and(|attempt| attempt != "1")
}

/// The first piece of a body that has the token. It also stays in `body`.
pub(super) async fn start_of_body(protocol: Protocol, body: &mut Body) -> Bytes {
    if protocol != Protocol::Web {
        return Bytes::new();
    }
    let mut rest = std::mem::take(body).into_data_stream();
    let start;
    (start, *body) = match tokio::time::timeout(BODY_WAIT_MAX, rest.next()).await {
        Ok(Some(Ok(first))) if rest.is_end_stream() => (first.clone(), Body::from(first)),
        Ok(Some(first)) => {
            (first.as_ref().cloned().unwrap_or_default(), Body::from_stream(stream::once(ready(first)).chain(rest)))
        }
        Ok(None) => (Bytes::new(), Body::empty()),
        Err(_) => (Bytes::new(), Body::from_stream(rest)),
    };
    start
}

fn token_in(body: &[u8]) -> Option<&str> {
    let rest = &body[memmem::find(body, TOKEN_MEMBER)? + TOKEN_MEMBER.len()..];
    std::str::from_utf8(&rest[..memchr(b'"', rest)?]).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_token_is_read_without_changing_the_body() {
        let pieces = [r#"{"access_token":"a.b.c","#, r#""env":"demo"}"#];
        let split = Body::from_stream(stream::iter(pieces.map(Ok::<_, axum::Error>)));
        for mut body in [split, Body::from(pieces.concat())] {
            let start = start_of_body(Protocol::Web, &mut body).await;
            assert_eq!(token_in(&start), Some("a.b.c"));
            assert_eq!(axum::body::to_bytes(body, 100).await.unwrap(), pieces.concat());
        }
        assert_eq!(token_in(TOKEN_MEMBER), None);
    }

    #[test]
    fn notices_never_wait_with_the_requests_of_apps() {
        for path in ["/wechat/pay/demo", "/wechat/push/demo"] {
            assert_eq!(Protocol::of(&Request::post(path).body(Body::empty()).unwrap()), None);
        }
    }
}
