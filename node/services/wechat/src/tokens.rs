//! The access tokens of Mini Programs, cached on each node.
//!
//! They come from `stable_token`, which gives every node the same token and does not disturb the app's own use of
//! `/cgi-bin/token`. One request per Mini Program is in progress at a time, and those who waited for it share its outcome.

use std::sync::Arc;
use std::time::Duration;

use http::{Request, header};
use moka::sync::Cache;
use serde::Deserialize;
use serde_json::json;
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::apps::App;
use crate::error::{Error, Result, excerpt};
use crate::transport::{JSON, Transport};

/// Mini Programs whose token a node keeps.
const APPS_MAX: u64 = 10_000;
/// WeChat issues no token for longer.
const LIFE_MAX: Duration = Duration::from_secs(7200);
/// WeChat issues the next token only in the last five minutes of the current one.
const RENEW_BEFORE: Duration = Duration::from_secs(240);
/// Pause after a failed renewal, while the current token is still valid.
const RENEW_RETRY: Duration = Duration::from_secs(10);

/// WeChat rejects the appid or the secret.
pub(crate) const WRONG_CREDENTIALS: [i32; 5] = [40_001, 40_013, 40_125, 41_002, 41_004];
/// The server's address is not on the Mini Program's allowlist.
const ADDRESS_NOT_ALLOWED: i32 = 40_164;

/// A token as WeChat issues it.
pub(crate) struct Issued {
    token: String,
    life: Duration,
}

struct Token {
    value: String,
    renew_at: Instant,
    expires_at: Instant,
}

#[derive(Default)]
struct Slot {
    token: Option<Token>,
    /// The last failed request, and when it ended.
    failure: Option<(Error, Instant)>,
}

/// The cache.
pub(crate) struct Tokens(Cache<blake3::Hash, Arc<Mutex<Slot>>>);

impl Tokens {
    pub(crate) fn new() -> Self {
        let cache = Cache::builder().max_capacity(APPS_MAX);
        Self(cache.time_to_idle(LIFE_MAX).build())
    }

    /// A token of `app`. `request` is awaited only if there is none, it is about to expire, or it is the `rejected` one.
    pub(crate) async fn get(
        &self,
        app: &App,
        rejected: Option<&str>,
        request: impl Future<Output = Result<Issued>>,
    ) -> Result<String> {
        // The secret is part of the key: knowing the appid of another environment must not yield its token.
        let key = json!([app.base_url, app.appid, app.secret]).to_string();
        let slot = self.0.get_with(blake3::hash(key.as_bytes()), Arc::default);
        let arrived = Instant::now();
        let mut slot = slot.lock().await;
        let now = Instant::now();
        slot.token.take_if(|token| Some(&*token.value) == rejected || token.expires_at <= now);
        match (&slot.token, &slot.failure) {
            (Some(token), _) if now < token.renew_at => return Ok(token.value.clone()),
            (None, Some((error, ended))) if *ended > arrived => return Err(error.clone()),
            _ => {}
        }
        match request.await {
            Ok(Issued { token, life }) => {
                slot.token = Some(Token {
                    value: token.clone(),
                    renew_at: now + life.saturating_sub(RENEW_BEFORE).max(life / 2),
                    expires_at: now + life,
                });
                Ok(token)
            }
            Err(error) => {
                let now = Instant::now();
                slot.failure = Some((error.clone(), now));
                let token = slot.token.as_mut().filter(|token| now < token.expires_at);
                let token = token.ok_or(error)?;
                token.renew_at = now + RENEW_RETRY;
                Ok(token.value.clone())
            }
        }
    }
}

/// Asks WeChat for the token of `app`.
pub(crate) async fn request(transport: &Transport, app: &App, deadline: std::time::Instant) -> Result<Issued> {
    #[derive(Deserialize, Default)]
    #[serde(default)]
    struct Reply {
        access_token: String,
        expires_in: u64,
        errcode: i32,
        errmsg: String,
    }
    let body = json!({ "grant_type": "client_credential", "appid": app.appid, "secret": app.secret });
    let request = Request::post(format!("{}/cgi-bin/stable_token", app.base_url)).header(header::CONTENT_TYPE, JSON);
    let response = transport.send(request, body.to_string().into(), deadline);
    let response = response.await?;
    let reply: Reply = serde_json::from_slice(response.body()).unwrap_or_default();
    if reply.errcode != 0 {
        return Err(refusal(app, reply.errcode, &reply.errmsg));
    }
    if reply.access_token.is_empty() {
        return Err(Error::Unavailable(format!(
            "WeChat's response (HTTP status {}) contains no access token; check the base URL of Mini Program `{}`",
            response.status().as_u16(),
            app.appid
        )));
    }
    Ok(Issued { token: reply.access_token, life: Duration::from_secs(reply.expires_in).min(LIFE_MAX) })
}

fn refusal(app: &App, errcode: i32, errmsg: &str) -> Error {
    let remedy = match errcode {
        ADDRESS_NOT_ALLOWED => "; add the public address of every node to the Mini Program's IP allowlist",
        _ if WRONG_CREDENTIALS.contains(&errcode) => {
            "; copy the AppID and the AppSecret from the Mini Program's development settings"
        }
        _ => "",
    };
    let (appid, errmsg) = (excerpt(&app.appid), excerpt(errmsg));
    let message = format!("WeChat refused an access token for `{appid}` ({errcode} {errmsg}){remedy}");
    Error::Refused { errcode, message }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use futures::future::join_all;
    use tokio::time::{advance, sleep};

    use super::*;

    fn app(secret: &str) -> App {
        App { appid: "wx1".into(), secret: secret.into(), base_url: "http://wechat.test".into() }
    }

    /// Counts requests, and numbers its tokens by them.
    #[derive(Default)]
    struct Issuer(AtomicU32);

    impl Issuer {
        async fn issue(&self) -> Result<Issued> {
            let number = self.0.fetch_add(1, Ordering::Relaxed) + 1;
            sleep(Duration::from_millis(50)).await;
            Ok(Issued { token: format!("t{number}"), life: LIFE_MAX })
        }

        async fn fail(&self) -> Result<Issued> {
            self.issue().await?;
            Err(Error::Unavailable("down".into()))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_callers_share_one_request_and_one_replacement() {
        let (tokens, issuer, app) = (Tokens::new(), Issuer::default(), app("s"));
        for (rejected, expected) in [(None, "t1"), (Some("t1"), "t2")] {
            let all = (0..20).map(|_| tokens.get(&app, rejected, issuer.issue()));
            assert_eq!(join_all(all).await, vec![Ok(expected.to_owned()); 20]);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_failure_is_shared_with_waiters_but_not_kept() {
        let (tokens, issuer, app) = (Tokens::new(), Issuer::default(), app("s"));
        let all = join_all((0..20).map(|_| tokens.get(&app, None, issuer.fail()))).await;
        assert!(all.iter().all(Result::is_err));
        assert_eq!(tokens.get(&app, None, issuer.issue()).await.unwrap(), "t2");
    }

    #[tokio::test(start_paused = true)]
    async fn a_token_is_renewed_early_and_outlasts_a_failed_renewal() {
        let (tokens, issuer, app) = (Tokens::new(), Issuer::default(), app("s"));
        assert_eq!(tokens.get(&app, None, issuer.issue()).await.unwrap(), "t1");
        advance(Duration::from_secs(6900)).await;
        assert_eq!(tokens.get(&app, None, issuer.issue()).await.unwrap(), "t1");
        advance(Duration::from_secs(100)).await;
        assert_eq!(tokens.get(&app, None, issuer.fail()).await.unwrap(), "t1");
        advance(RENEW_RETRY).await;
        assert_eq!(tokens.get(&app, None, issuer.issue()).await.unwrap(), "t3");
        advance(LIFE_MAX).await;
        assert!(tokens.get(&app, None, issuer.fail()).await.is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn another_secret_does_not_get_the_cached_token() {
        let (tokens, issuer) = (Tokens::new(), Issuer::default());
        tokens.get(&app("s"), None, issuer.issue()).await.unwrap();
        assert!(tokens.get(&app("x"), None, issuer.fail()).await.is_err());
    }
}
