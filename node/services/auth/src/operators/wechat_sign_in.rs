//! Signs a browser in from a WeChat account that an operator has linked, by a code of the cluster's own Mini Program.
//!
//! The browser shows the code and a number. The Mini Program sends that number with a fresh code of `wx.login`, and WeChat
//! says whose code that is. Tokens of end users prove nothing here, because developers can act as any end user.
//!
//! | module | purpose |
//! |---|---|
//! | this one | the chosen Mini Program, and the links |
//! | `scans` | a scan from its start to the session or link that it yields |
//! | `service`, `http` | the gRPC service for browsers; the routes for the Mini Program |

mod http;
mod scans;
mod service;

use bson::doc;
use bytes::Bytes;
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::system_store::{Changes, Kept};

pub use self::http::router;
pub use self::service::grpc_routes;
use super::records::{OPERATORS, OperatorRecord};
use super::{Operators, busy};
use crate::records::WechatRecord;
use crate::{AuthError, AuthResult, Reason, Scope};

pub(super) const WECHAT_SCANS: &str = "operator_wechat_scans";
const LINKS: &str = "operator_wechat_links";
const SETTINGS: &str = "operator_wechat_settings";
const SETTINGS_ID: &str = "app";

/// Asks WeChat for Mini Program codes.
pub trait CodeImages: Send + Sync {
    /// Sends `request` to `getwxacodeunlimit`, and returns the media type and the image.
    fn code_image<'a>(
        &'a self,
        scope: &'a Scope,
        appid: &'a str,
        request: serde_json::Value,
    ) -> BoxFuture<'a, AuthResult<(String, Bytes)>>;
}

#[derive(Serialize, Deserialize)]
struct Settings {
    #[serde(rename = "_id")]
    id: String,
    env: String,
    /// Keeps a later environment of the same name from taking its place.
    env_identity: String,
    appid: String,
    /// Developers may change the environment's own base URL, to a server that would vouch for any openid.
    base_url: String,
    page: String,
    version: String,
    /// Tells a restore whether these settings are newer than a lost timeline.
    #[serde(default)]
    updated_at_ms: i64,
}

impl Settings {
    async fn image(&self, images: &dyn CodeImages, scope: &Scope, scene: &str) -> AuthResult<(String, Bytes)> {
        // WeChat can check only the pages of a released version.
        let mut request =
            serde_json::json!({ "scene": scene, "env_version": self.version, "check_path": self.version == "release" });
        if !self.page.is_empty() {
            request["page"] = self.page.as_str().into();
        }
        images.code_image(scope, &self.appid, request).await
    }
}

#[derive(Serialize, Deserialize)]
struct Link {
    /// `APPID/OPENID`, so that an account belongs to one operator.
    #[serde(rename = "_id")]
    id: String,
    operator: String,
    /// A new password ends the link.
    credential_version: i64,
    linked_at_ms: i64,
}

fn precondition(message: String) -> AuthError {
    AuthError::new(Reason::FailedPrecondition, message)
}

impl Operators {
    async fn wechat_settings(&self) -> AuthResult<Option<Settings>> {
        Ok(self.store.kept_one(SETTINGS, SETTINGS_ID).await?.map(|kept| kept.record))
    }

    fn scope_in(&self, env: &str, origin: &Origin) -> AuthResult<Scope> {
        self.auth.scope(env, &origin.request_id, self.timeout, None)
    }

    /// The chosen Mini Program, if it is still as the owner approved it.
    async fn sign_in_app(&self, origin: &Origin) -> AuthResult<(Settings, WechatRecord)> {
        let refusal = |why: &str| {
            precondition(format!("sign-in with WeChat {why}; an owner must run `yunbase operator wechat set`"))
        };
        let settings = self.wechat_settings().await?.ok_or_else(|| refusal("is off"))?;
        if self.auth.map.env_identity(&settings.env) != settings.env_identity {
            return Err(refusal("uses an environment that has been deleted"));
        }
        let scope = self.scope_in(&settings.env, origin)?;
        match self.auth.wechat_app(&scope, &settings.appid).await? {
            Some(app) if app.base_url == settings.base_url => Ok((settings, app)),
            Some(_) => Err(refusal("uses a Mini Program whose base URL has changed")),
            None => Err(refusal("uses a Mini Program that has been removed from its environment")),
        }
    }

    /// Checks the settings with a test code, and stores them unless this is a dry run.
    async fn set_wechat_sign_in(
        &self,
        origin: &Origin,
        images: &dyn CodeImages,
        app: Option<yunbase_server_proto::WechatSignInApp>,
        dry_run: bool,
    ) -> AuthResult<()> {
        let mut changes = Changes::default();
        let mut act = Act::new("operator.wechat_set", "off");
        match app {
            None => changes.remove(SETTINGS, SETTINGS_ID),
            Some(app) => {
                let settings = self.checked_settings(origin, app).await?;
                settings.image(images, &self.scope_in(&settings.env, origin)?, "test").await?;
                act = Act::new(act.action, &settings.appid)
                    .with(format!("in {}, at {}", settings.env, settings.base_url));
                changes.put(SETTINGS, SETTINGS_ID, &settings)?;
            }
        }
        changes.tell(self.audit.entry(origin, &act)?);
        if dry_run || self.store.commit(changes).await? { Ok(()) } else { busy() }
    }

    async fn checked_settings(
        &self,
        origin: &Origin,
        app: yunbase_server_proto::WechatSignInApp,
    ) -> AuthResult<Settings> {
        let yunbase_server_proto::WechatSignInApp { env, appid, page, version } = app;
        let version = match version.as_str() {
            "" => "release".to_owned(),
            "release" | "trial" | "develop" => version,
            other => {
                return Err(AuthError::argument(format!(
                    "the version `{other:.32}` is unknown; use release, trial or develop"
                )));
            }
        };
        if page.starts_with('/') || page.contains('?') {
            return Err(AuthError::argument(
                "the page must have the form `pages/index/index`, without a leading `/` or a query",
            ));
        }
        let missing = |what: String| AuthError::new(Reason::NotFound, what);
        let scope =
            self.scope_in(&env, origin).map_err(|_| missing(format!("environment `{env:.64}` does not exist")))?;
        let record = self.auth.wechat_app(&scope, &appid).await?.ok_or_else(|| {
            missing(format!(
                "Mini Program `{appid:.64}` is not configured in environment `{env}`; run `yunbase wechat set`"
            ))
        })?;
        Ok(Settings {
            id: SETTINGS_ID.to_owned(),
            env_identity: self.auth.map.env_identity(&env),
            env,
            appid,
            base_url: record.base_url,
            page,
            version,
            updated_at_ms: scope.now_ms,
        })
    }

    /// The link `id` with its operator, if the link still counts.
    async fn valid_link(&self, id: &str) -> AuthResult<Option<(Kept<Link>, Kept<OperatorRecord>)>> {
        let Some(link) = self.store.kept_one::<Link>(LINKS, id).await? else {
            return Ok(None);
        };
        let operator = self.store.kept_one::<OperatorRecord>(OPERATORS, &link.record.operator).await?;
        let operator = operator.filter(|operator| operator.record.credential_version == link.record.credential_version);
        Ok(operator.map(|operator| (link, operator)))
    }

    /// The links that count with `appid`.
    async fn wechat_links(&self, appid: &str) -> AuthResult<Vec<yunbase_server_proto::WechatLink>> {
        let operators = self.list().await?;
        let links: Vec<Kept<Link>> = self.store.kept(LINKS, doc! {}).await?;
        let shown = |link: Link| {
            let openid = link.id.strip_prefix(appid)?.strip_prefix('/')?.to_owned();
            let is_its =
                |one: &OperatorRecord| one.name == link.operator && one.credential_version == link.credential_version;
            operators.iter().any(is_its).then_some(yunbase_server_proto::WechatLink {
                operator: link.operator,
                openid,
                linked_at_ms: link.linked_at_ms,
            })
        };
        Ok(links.into_iter().filter_map(|link| shown(link.record)).collect())
    }

    /// Adds the removal of an operator's link to `changes`, and returns whether there is one.
    pub(super) async fn remove_wechat_link(&self, name: &str, changes: &mut Changes) -> AuthResult<bool> {
        let links: Vec<Kept<Link>> = self.store.kept(LINKS, doc! { "operator": name }).await?;
        for link in &links {
            changes.expect(LINKS, link)?;
            changes.remove(LINKS, &link.record.id);
        }
        Ok(!links.is_empty())
    }

    async fn unlink_wechat(&self, origin: &Origin, name: &str) -> AuthResult<()> {
        let mut changes = Changes::default();
        if !self.remove_wechat_link(name, &mut changes).await? {
            return Err(AuthError::new(
                Reason::NotFound,
                format!("operator `{name:.64}` has no linked WeChat account"),
            ));
        }
        changes.tell(self.audit.entry(origin, &Act::new("operator.wechat_unlink", name))?);
        if self.store.commit(changes).await? { Ok(()) } else { busy() }
    }
}
