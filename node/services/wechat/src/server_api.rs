//! For back ends that call WeChat's server APIs at a node: access tokens of the node's own, and the calls that it passes on.
//!
//! A token is a signature over the AppSecret, so it ends when that secret is changed or removed.

use bytes::Bytes;
use futures::future::BoxFuture;
use http::Response;
use subtle::ConstantTimeEq as _;
use yunbase_auth::operators::wechat_sign_in::CodeImages;
use yunbase_auth::{AuthError, AuthResult, PhoneNumbers, Reason};
use yunbase_base::policy::names;
use yunbase_base::signed_token::{Kind, TokenSigner};

use crate::apps::App;
use crate::error::{Error, Result};
use crate::openapi::{Outcome, Outgoing};
use crate::transport::JSON;
use crate::{Context, Wechat};

/// The life of a token, as at WeChat.
pub const TOKEN_LIFE_S: i64 = 7200;
const PREFIX: &str = "yunbase~";

fn refused(errcode: i32, message: impl Into<String>) -> Error {
    Error::Refused { errcode, message: message.into() }
}

/// The environment that issued `token`, if it has the form of [`Wechat::issue_token`]. Nothing of it is verified.
pub fn issuer_of(token: &str) -> Option<&str> {
    token.strip_prefix(PREFIX)?.split('~').next()
}

impl Wechat {
    /// The Mini Program `appid`, if its secret gives access to the environment.
    async fn admitted_app(&self, context: &Context, appid: &str) -> Result<App> {
        if !self.map.policy(&context.env).unwrap_or_default().allows(names::APPSECRET) {
            let message = format!(
                "an AppSecret gives no access to this environment; run `yunbase policy set {}=true`",
                names::APPSECRET
            );
            return Err(refused(48_001, message));
        }
        match self.app(context, if appid.is_empty() { "?" } else { appid }).await {
            Err(Error::NotConfigured(message)) => Err(refused(40_013, message)),
            found => found,
        }
    }

    fn token_of(&self, issuer: &str, app: &App, until_s: i64) -> Result<String> {
        let signed = format!("server API token/{}/{until_s}/{}", app.appid, app.secret);
        let code = TokenSigner::of_cluster(self.map.clone()).key(Kind::Chunks, issuer, signed.as_bytes());
        let code = code
            .ok_or_else(|| Error::Unavailable("this node has not loaded the cluster configuration yet".to_owned()))?;
        Ok(format!("{PREFIX}{issuer}~{}~{until_s}~{}", app.appid, hex::encode(code)))
    }

    /// Exchanges the AppSecret that the environment has for a token.
    pub async fn issue_token(&self, context: &Context, appid: &str, secret: &str) -> Result<String> {
        let app = self.admitted_app(context, appid).await?;
        if !bool::from(app.secret.as_bytes().ct_eq(secret.as_bytes())) {
            return Err(refused(40_125, "the AppSecret is not the one that this environment has"));
        }
        self.token_of(&context.env, &app, self.clock.now_unix_ms() / 1000 + TOKEN_LIFE_S)
    }

    /// The appid of a token that is valid in the environment of `context`.
    pub async fn check_token(&self, context: &Context, token: &str) -> Result<String> {
        let invalid =
            || refused(40_014, "the access token is not valid; request one from this server's /cgi-bin/token");
        let parts: Vec<&str> = token.strip_prefix(PREFIX).unwrap_or_default().splitn(5, '~').collect();
        let [issuer, appid, until_s, _] = parts[..] else {
            return Err(invalid());
        };
        let until_s = until_s.parse().map_err(|_| invalid())?;
        // A copy of an environment has the same AppSecret.
        if issuer != context.env {
            return Err(invalid());
        }
        let app = self.admitted_app(context, appid).await?;
        if !bool::from(self.token_of(issuer, &app, until_s)?.as_bytes().ct_eq(token.as_bytes())) {
            return Err(invalid());
        }
        if until_s <= self.clock.now_unix_ms() / 1000 {
            return Err(refused(42_001, "the access token has expired; request a new one"));
        }
        Ok(app.appid)
    }

    /// Sends a request to WeChat with the real token of `appid`. `body` is the media type and the content of a POST.
    pub async fn pass_on(
        &self,
        context: &Context,
        appid: &str,
        (path, query): (String, Vec<(String, String)>),
        body: Option<(String, Bytes)>,
    ) -> Result<Response<Bytes>> {
        let app = self.app(context, appid).await?;
        self.send(context, &app, &Outgoing { path, query, body }).await
    }
}

fn sign_in_error(error: Error) -> AuthError {
    match error {
        Error::Database(failure) => failure.into(),
        Error::Unavailable(why) => AuthError::new(Reason::Unavailable, why),
        other => AuthError::new(Reason::FailedPrecondition, other.to_string()),
    }
}

impl CodeImages for Wechat {
    fn code_image<'a>(
        &'a self,
        scope: &'a yunbase_auth::Scope,
        appid: &'a str,
        request: serde_json::Value,
    ) -> BoxFuture<'a, AuthResult<(String, Bytes)>> {
        Box::pin(async move {
            let context = Context::of_node(&scope.env, scope.deadline);
            let target = ("/wxa/getwxacodeunlimit".to_owned(), Vec::new());
            let body = (JSON.to_owned(), request.to_string().into());
            let response = self.pass_on(&context, appid, target, Some(body)).await;
            let (head, image) = response.map_err(sign_in_error)?.into_parts();
            let content_type = yunbase_net::head::text(&head.headers, "content-type").unwrap_or_default();
            let why = match Outcome::of(&image).errcode {
                0 if content_type.starts_with("image/") => return Ok((content_type.to_owned(), image)),
                0 => "its response is not an image".to_owned(),
                41_030 => "the released Mini Program has no such page (41030); correct the page, or choose the version `trial`".to_owned(),
                errcode => format!("error code {errcode}; look it up in WeChat's documentation"),
            };
            Err(AuthError::new(Reason::FailedPrecondition, format!("WeChat returned no Mini Program code: {why}")))
        })
    }
}

impl PhoneNumbers for Wechat {
    fn phone_number<'a>(
        &'a self,
        scope: &'a yunbase_auth::Scope,
        appid: &'a str,
        openid: &'a str,
        code: &'a str,
    ) -> BoxFuture<'a, AuthResult<String>> {
        Box::pin(async move {
            let context = Context::of_node(&scope.env, scope.deadline);
            let body = serde_json::json!({ "code": code, "openid": openid }).to_string();
            let target = ("/wxa/business/getuserphonenumber".to_owned(), Vec::new());
            let response = self.pass_on(&context, appid, target, Some((JSON.to_owned(), body.into()))).await;
            let response = response.map_err(sign_in_error)?;
            let answer: serde_json::Value = serde_json::from_slice(response.body()).unwrap_or_default();
            let info = &answer["phone_info"];
            match (Outcome::of(response.body()).errcode, info["purePhoneNumber"].as_str()) {
                // WeChat has sent the calling code both as text and as a number.
                (0, Some(number)) => Ok(format!("+{} {number}", info["countryCode"].to_string().trim_matches('"'))),
                (errcode, _) => Err(AuthError::argument(format!(
                    "WeChat returned no phone number (error code {errcode}); the code may be used or expired, so ask the user again"
                ))),
            }
        })
    }
}
