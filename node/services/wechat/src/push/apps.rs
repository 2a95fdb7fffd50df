//! The push settings of an environment's Mini Programs. The token and the key are stored encrypted, and never returned.

use std::collections::BTreeMap;

use bson::doc;
use serde::{Deserialize, Serialize};
use yunbase_base::call::ReadLevel;
use yunbase_server_proto::{PushRoute, SetPushAppRequest};

use super::envelope::{Envelope, decode_key};
use crate::error::{Error, Result, excerpt};
use crate::records::PUSH_APPS;
use crate::{Context, Wechat};

/// A request is tried with the token of each.
const APPS_MAX: usize = 20;
const ROUTES_MAX: usize = 64;
const NAME_BYTES_MAX: usize = 64;
const OTHER_KINDS: &str = "*";

#[derive(Serialize, Deserialize)]
pub(crate) struct PushApp {
    #[serde(rename = "_id")]
    pub(crate) appid: String,
    encrypted_token: String,
    encrypted_aes_key: String,
    /// The function for each kind of message.
    pub(crate) routes: BTreeMap<String, String>,
    pub(crate) updated_at_ms: i64,
}

impl PushApp {
    /// The function for messages of `kind`.
    pub(super) fn route_for(&self, kind: &str) -> Option<&str> {
        self.routes.get(kind).or_else(|| self.routes.get(OTHER_KINDS)).map(String::as_str)
    }
}

fn check_name(what: &str, name: &str) -> Result<()> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"_-".contains(&byte);
    if (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_plain) {
        return Ok(());
    }
    Err(Error::Argument(format!(
        "the {what} `{}` must be 1 to {NAME_BYTES_MAX} letters, digits, `_` and `-`",
        excerpt(name)
    )))
}

fn routes_of(listed: Vec<PushRoute>) -> Result<BTreeMap<String, String>> {
    if !(1..=ROUTES_MAX).contains(&listed.len()) {
        let count = listed.len();
        return Err(Error::Argument(format!("{count} routes were given; give 1 to {ROUTES_MAX}")));
    }
    let mut routes = BTreeMap::new();
    for PushRoute { kind, function } in listed {
        if kind != OTHER_KINDS {
            check_name("kind of message", &kind)?;
        }
        check_name("function", &function)?;
        if routes.insert(kind.clone(), function).is_some() {
            return Err(Error::Argument(format!("`{kind}` has two routes; keep one")));
        }
    }
    Ok(routes)
}

fn place(appid: &str, secret: &str) -> String {
    format!("push:{appid}:{secret}")
}

impl Wechat {
    pub(crate) async fn set_push_app(&self, context: &Context, request: SetPushAppRequest) -> Result<()> {
        let SetPushAppRequest { appid, token, aes_key, routes, .. } = request;
        let refuse = |message: &str| Err(Error::Argument(message.to_owned()));
        check_name("appid", &appid)?;
        if !aes_key.is_empty() && decode_key(&aes_key).is_none() {
            return refuse("the EncodingAESKey must be the 43 letters and digits that WeChat shows");
        }
        if token.len() > NAME_BYTES_MAX || token.contains(char::is_whitespace) {
            return refuse("the token must have at most 64 characters, and no spaces");
        }
        let apps = self.push_apps(context).await?;
        let stored = apps.iter().find(|app| app.appid == appid);
        if stored.is_none() && apps.len() >= APPS_MAX {
            return refuse(&format!("message push is limited to {APPS_MAX} Mini Programs; remove one first"));
        }
        let encrypted = |name: &str, given: &str, stored: Option<&String>| match (given, stored) {
            ("", Some(stored)) => Ok(stored.clone()),
            ("", None) => Err(Error::Argument(format!(
                "no settings of `{appid}` are stored; give its token and its EncodingAESKey"
            ))),
            _ => Ok(self.secrets.encrypt(&context.env, &place(&appid, name), given)?),
        };
        let record = PushApp {
            encrypted_token: encrypted("token", &token, stored.map(|app| &app.encrypted_token))?,
            encrypted_aes_key: encrypted("aes_key", &aes_key, stored.map(|app| &app.encrypted_aes_key))?,
            appid,
            routes: routes_of(routes)?,
            updated_at_ms: self.clock.now_unix_ms(),
        };
        for function in record.routes.values() {
            self.check_receiver(context, function).await?;
        }
        self.put(context, PUSH_APPS, &record.appid, &record).await
    }

    pub(crate) async fn push_apps(&self, context: &Context) -> Result<Vec<PushApp>> {
        let apps = self.collection(context, PUSH_APPS);
        apps.find(doc! {}, "_id", 2 * APPS_MAX, ReadLevel::Linearizable).await
    }

    pub(super) fn envelope_of(&self, env: &str, app: &PushApp) -> Result<Envelope> {
        let decrypt = |name, encrypted| self.secrets.decrypt(env, &place(&app.appid, name), encrypted);
        let (token, key) = (decrypt("token", &app.encrypted_token)?, decrypt("aes_key", &app.encrypted_aes_key)?);
        Envelope::new(&app.appid, token, &key)
            .ok_or_else(|| Error::NotConfigured("the stored EncodingAESKey is invalid; set it again".to_owned()))
    }
}
