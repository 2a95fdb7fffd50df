//! A scan takes one answer, right or wrong, and yields at most one session. The phone's code and the browser's secret both name
//! its slot, and are stored as hashes.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::system_store::{Changes, Kept};
use yunbase_server_proto::WechatScan;

use super::{CodeImages, LINKS, Link, WECHAT_SCANS};
use crate::operators::access::by_operator;
use crate::operators::records::{OPERATOR_SESSIONS, OPERATORS};
use crate::operators::sessions::signed_in;
use crate::operators::{Operators, SignedIn};
use crate::{AuthError, AuthResult, Reason, equal, hash, random, random_bytes};

/// Lets the Mini Program tell these scenes from its own. With the slot and 12 random bytes, a scene has WeChat's 32 characters.
const SCENE_PREFIX: &str = "yb.";

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Scan {
    #[serde(rename = "_id")]
    id: String,
    #[serde(with = "serde_bytes")]
    code_hash: Vec<u8>,
    #[serde(with = "serde_bytes")]
    secret_hash: Vec<u8>,
    number: String,
    pub(super) browser: String,
    pub(super) from: String,
    until_ms: i64,
    /// The operator's session, if the scan links an account.
    pub(super) linking: Option<String>,
    state: State,
    /// The link that has confirmed a sign-in.
    link: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum State {
    Waiting,
    SignedIn,
    Linked,
    WrongNumber,
    NotLinked,
    LinkedToAnother,
    Revoked,
}

impl State {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::SignedIn => "signed_in",
            Self::Linked => "linked",
            Self::WrongNumber => "wrong_number",
            Self::NotLinked => "not_linked",
            Self::LinkedToAnother => "linked_to_another",
            Self::Revoked => "revoked",
        }
    }
}

fn expired() -> AuthError {
    AuthError::new(Reason::NotFound, "the QR code is unknown or has expired; display a new code in the browser")
}

fn used() -> AuthError {
    AuthError::new(Reason::AlreadyExists, "the QR code has already been used; display a new code in the browser")
}

impl Operators {
    pub(super) async fn begin_wechat_scan(
        &self,
        (origin, address): (&Origin, Option<IpAddr>),
        images: &dyn CodeImages,
        browser: &str,
        linking: Option<&str>,
    ) -> AuthResult<WechatScan> {
        self.check_browser(browser)?;
        let (settings, _) = self.sign_in_app(origin).await?;
        let source = self.auth.random();
        let (code, secret) = (random::hex::<12>(source), random::hex::<16>(source));
        let number = format!("{:04}", u32::from_be_bytes(random_bytes(source)) % 10_000);
        let until_ms = self.clock.now_unix_ms() + self.limits.scan_ms;
        let scan = |id| Scan {
            id,
            code_hash: hash(code.as_bytes()),
            secret_hash: hash(secret.as_bytes()),
            number: number.clone(),
            browser: browser.to_owned(),
            from: origin.from.clone(),
            until_ms,
            linking: linking.map(str::to_owned),
            state: State::Waiting,
            link: String::new(),
        };
        // The slots also limit the requests to WeChat, so one is taken first.
        let slot = self.fill_slot(origin, address, WECHAT_SCANS, scan).await?;
        let scene = format!("{SCENE_PREFIX}{slot}.{code}");
        let (content_type, image) = settings.image(images, &self.scope_in(&settings.env, origin)?, &scene).await?;
        Ok(WechatScan { image, content_type, number, secret: format!("{slot}.{secret}"), until_ms })
    }

    async fn wechat_scan(&self, presented: &str, hash_of: fn(&Scan) -> &[u8]) -> AuthResult<Kept<Scan>> {
        let (slot, proof) = presented.split_once('.').ok_or_else(expired)?;
        let scan = self.store.kept_one::<Scan>(WECHAT_SCANS, slot).await?;
        let now_ms = self.clock.now_unix_ms();
        scan.filter(|scan| equal(&hash(proof.as_bytes()), hash_of(&scan.record)) && now_ms < scan.record.until_ms)
            .ok_or_else(expired)
    }

    pub(super) async fn waiting_scan(&self, scene: &str) -> AuthResult<Kept<Scan>> {
        let code = scene.strip_prefix(SCENE_PREFIX).ok_or_else(expired)?;
        let scan = self.wechat_scan(code, |scan| &scan.code_hash).await?;
        if scan.record.state == State::Waiting { Ok(scan) } else { Err(used()) }
    }

    /// Records the one answer to a scan. Concurrent guesses learn nothing, because only the answer that commits is reported.
    pub(super) async fn answer_wechat_scan(
        &self,
        origin: &Origin,
        scene: &str,
        login_code: &str,
        number: &str,
    ) -> AuthResult<State> {
        let scan = self.waiting_scan(scene).await?;
        let (_, app) = self.sign_in_app(origin).await?;
        let user = self.auth.wechat.code_to_session(&app, login_code).await?;
        let link = format!("{}/{}", app.appid, user.openid);
        let owner = self.valid_link(&link).await?.map(|(link, _)| link.record.operator);
        let mut changes = Changes::default();
        let (state, name) = match (&scan.record.linking, owner) {
            (_, owner) if !equal(number.as_bytes(), scan.record.number.as_bytes()) => (State::WrongNumber, owner),
            (Some(session), owner) => self.link_account(session, &link, owner, &mut changes).await?,
            (None, None) => (State::NotLinked, None),
            (None, owner) => (State::SignedIn, owner),
        };
        let action = match state {
            State::Linked => "operator.wechat_link",
            State::SignedIn => "operator.scan_confirm",
            _ => "operator.scan_refuse",
        };
        let Scan { browser, from, .. } = &scan.record;
        let act = Act::new(action, name.clone().unwrap_or_default())
            .with(format!("WeChat {link}: {}; from {from}: {browser}", state.name()));
        let origin = Origin { by: name.map_or_else(|| origin.by.clone(), |name| by_operator(&name)), ..origin.clone() };
        changes.expect(WECHAT_SCANS, &scan)?;
        changes.put(WECHAT_SCANS, &scan.record.id, &Scan { state, link, ..scan.record.clone() })?;
        changes.tell(self.audit.entry(&origin, &act)?);
        if self.store.commit(changes).await? { Ok(state) } else { Err(used()) }
    }

    /// Adds to `changes` the link `id` for the operator of `session`. `owner` is the operator who has that link now.
    async fn link_account(
        &self,
        session: &str,
        id: &str,
        owner: Option<String>,
        changes: &mut Changes,
    ) -> AuthResult<(State, Option<String>)> {
        let operator = async { self.in_force(&self.live_session(session).await?.record).await };
        let operator = match operator.await {
            Err(error) if error.reason == Reason::Unauthenticated => {
                return Ok((State::Revoked, None));
            }
            operator => operator?,
        };
        let name = operator.record.name.clone();
        match owner {
            Some(owner) if owner == name => return Ok((State::Linked, Some(name))),
            Some(owner) => return Ok((State::LinkedToAnother, Some(owner))),
            None => {}
        }
        let link = Link {
            id: id.to_owned(),
            operator: name.clone(),
            credential_version: operator.record.credential_version,
            linked_at_ms: self.clock.now_unix_ms(),
        };
        for old in self.store.kept::<Link>(LINKS, bson::doc! { "operator": &name, "_id": { "$ne": id } }).await? {
            changes.remove(LINKS, &old.record.id);
        }
        changes.expect(OPERATORS, &operator)?;
        changes.put(LINKS, id, &link)?;
        Ok((State::Linked, Some(name)))
    }

    /// The state of a scan. The commit that creates a confirmed session removes the scan.
    pub(super) async fn take_wechat_scan(
        &self,
        origin: &Origin,
        secret: &str,
    ) -> AuthResult<(State, Option<SignedIn>)> {
        let scan = self.wechat_scan(secret, |scan| &scan.secret_hash).await?;
        if scan.record.state != State::SignedIn {
            return Ok((scan.record.state, None));
        }
        let app = self.wechat_settings().await?.map(|settings| format!("{}/", settings.appid));
        let link = self.valid_link(&scan.record.link).await?;
        let Some((link, operator)) = link.filter(|_| app.is_some_and(|app| scan.record.link.starts_with(&app))) else {
            return Ok((State::Revoked, None));
        };
        let name = operator.record.name.clone();
        let origin = Origin { by: by_operator(&name), ..origin.clone() };
        let (session, refresh) = self.new_session(&operator.record, &origin.from);
        let mut changes = Changes::default();
        changes.expect(WECHAT_SCANS, &scan)?;
        changes.remove(WECHAT_SCANS, &scan.record.id);
        changes.expect(LINKS, &link)?;
        changes.expect(OPERATORS, &operator)?;
        changes.add(OPERATOR_SESSIONS, &session.id, &session)?;
        changes.tell(self.audit.entry(&origin, &Act::new("operator.sign_in", &name).with("by WeChat"))?);
        if !self.store.commit(changes).await? {
            return Ok((State::Waiting, None));
        }
        self.end_surplus(&name).await?;
        Ok((State::SignedIn, Some(signed_in(operator.record, &session, &refresh))))
    }
}
