//! Verification codes, which prove that a client receives messages at an address.
//!
//! A code belongs to one address, lasts ten minutes and allows five guesses. The right guess turns it into a token, which is used
//! once. Each step is one conditional write, so concurrent requests gain nothing.
//!
//! js-sdk verifies the code with every attempt to set a password, so a refused attempt lets the code be verified again. Its `signUp`
//! also requests a code with every attempt, so the next request after a refused sign-up gets the same code, without a message.

mod accounts;
mod confirmation;
mod limits;
#[cfg(test)]
mod tests;

use std::sync::{Arc, Weak};

use bson::{Document, doc};
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use yunbase_base::policy::names;

pub(crate) use self::accounts::contact_of;
use crate::contact::{Contact, normalize_typed};
use crate::error::{AuthError, AuthResult, Reason};
use crate::sessions::{equal, token_hash};
use crate::store::Scope;
use crate::throttle::{keyed_hash, network_of};
use crate::users::{Identity, no_user};
use crate::{Auth, random};

/// [`Code`], by the `verification_id`.
pub(crate) const CODES: &str = "_sys.codes";
/// How many codes were asked for; see `limits`.
pub(crate) const COUNTS: &str = "_sys.code_counts";
/// How long a code lasts, and then its token.
pub const CODE_MINUTES: i64 = 10;
const LIFE_MS: i64 = CODE_MINUTES * 60_000;
const GUESSES_MAX: i64 = 5;

/// Delivers codes.
pub trait CodeSender: Send + Sync {
    /// The most codes per day of the sender that serves `to`; `None` if its channel has no sender.
    fn daily_limit<'a>(&'a self, scope: &'a Scope, to: &'a Contact) -> BoxFuture<'a, AuthResult<Option<u32>>>;

    /// Returns when the provider has accepted the message.
    fn send<'a>(&'a self, scope: &'a Scope, to: &'a Contact, code: &'a str) -> BoxFuture<'a, AuthResult<()>>;

    /// Tells `to` that an address of its account has changed.
    fn send_notice<'a>(&'a self, _scope: &'a Scope, _to: &'a Contact) -> BoxFuture<'a, AuthResult<()>> {
        let error = AuthError::new(Reason::Unimplemented, "the sender delivers only codes");
        Box::pin(async { Err(error) })
    }
}

#[derive(Serialize, Deserialize)]
struct Code {
    #[serde(rename = "_id")]
    id: String,
    /// [`Contact::id`].
    contact: String,
    /// Keyed, because a million codes are quickly tried.
    code_hash: String,
    guesses: i64,
    /// Empty until the code is verified.
    token_hash: String,
    /// The user who asked for it, or empty.
    asked_by: String,
    /// The request that it was verified for has been refused.
    #[serde(default)]
    reopened: bool,
    /// The session that it has confirmed, or empty.
    #[serde(default)]
    session: String,
    expires_at_ms: i64,
}

/// Whose address a request expects.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Target {
    Any,
    User,
    NotUser,
    Caller,
}

/// A code that was sent.
pub(crate) struct Sent {
    pub(crate) id: String,
    pub(crate) is_user: bool,
    pub(crate) expires_in_s: i64,
}

fn refused(message: &str) -> AuthError {
    AuthError::new(Reason::InvalidVerificationCode, message)
}

fn invalid_token() -> AuthError {
    refused("the verification token has expired, was already used, or is for another address; request a new code")
}

/// Matches the code of a token that is still valid.
fn by_token(scope: &Scope, token: &str) -> Document {
    let (id, secret) = token.split_once('.').unwrap_or_default();
    doc! { "_id": id, "token_hash": token_hash(secret), "expires_at_ms": { "$gt": scope.now_ms } }
}

impl Auth {
    /// Sets what delivers codes. It is weak, because senders call functions, which need sign-in.
    pub fn send_codes_with(&self, sender: Weak<dyn CodeSender>) {
        self.code_sender.get_or_init(|| sender);
    }

    /// The sender for `to` and its daily limit; `None` on a development cluster without one.
    pub(crate) async fn sender(&self, scope: &Scope, to: &Contact) -> AuthResult<Option<(Arc<dyn CodeSender>, u32)>> {
        if let Some(sender) = self.code_sender.get().and_then(Weak::upgrade)
            && let Some(limit) = sender.daily_limit(scope, to).await?
        {
            return Ok(Some((sender, limit)));
        }
        if self.development_sign_in {
            return Ok(None);
        }
        let channel = to.channel();
        let message = format!(
            "this environment has no sender for codes by {channel}; an administrator must run `yunbase auth sender set {channel}`"
        );
        Err(AuthError::new(Reason::ProviderNotEnabled, message))
    }

    /// Sends a new code. `asked_by` is the signed-in user, if there is one.
    pub(crate) async fn send_code(
        &self,
        scope: &Scope,
        to: &Contact,
        target: Target,
        asked_by: Option<&str>,
    ) -> AuthResult<Sent> {
        self.require_enabled(scope, names::CODE)?;
        let sender = self.sender(scope, to).await?;
        let daily_limit = sender.as_ref().map(|(_, limit)| *limit);
        // Before the lookup, so that this limit also bounds how many addresses a client can test.
        if let Some(limit) = daily_limit {
            self.count_client(scope, to, limit).await?;
        }
        let owner = self.user_by(scope, &Identity::Contact(to.clone())).await?;
        match (target, &owner) {
            (Target::User, None) => return Err(no_user()),
            (Target::NotUser, Some(_)) => return Err(accounts::taken()),
            (Target::Caller, _) if asked_by.is_none() || owner.as_ref().map(|user| &*user.uid) != asked_by => {
                return Err(AuthError::argument("the address is not that of the signed-in user"));
            }
            (Target::Any, None) if asked_by.is_none() => {
                self.require_enabled(scope, names::CODE_SIGN_UP)?;
            }
            _ => {}
        }
        if owner.is_none()
            && let Some(kept) = self.take_kept_code(scope, to, asked_by).await?
        {
            return Ok(Sent { id: kept.id, is_user: false, expires_in_s: (kept.expires_at_ms - scope.now_ms) / 1000 });
        }
        let number = u64::from_be_bytes(random::bytes(&*self.random));
        let (id, code) = (random::hex::<16>(&*self.random), format!("{:06}", number % 1_000_000));
        if let Some(limit) = daily_limit {
            self.count_message(scope, to, limit).await?;
        }
        let record = Code {
            code_hash: self.code_hash(scope, &id, &code).await?,
            id: id.clone(),
            contact: to.id(),
            guesses: 0,
            token_hash: String::new(),
            asked_by: asked_by.unwrap_or_default().to_owned(),
            reopened: false,
            session: String::new(),
            expires_at_ms: scope.now_ms + LIFE_MS,
        };
        self.store.insert(scope, CODES, &record).await?;
        match sender {
            Some((sender, _)) => sender.send(scope, to, &code).await?,
            // `yunbase dev` finds the line by these fields, and prints them.
            None => tracing::warn!(
                recipient = to.to_string(),
                env = scope.env.as_str(),
                verification_code = code.as_str(),
                "verification code for {to} in {}: {code}",
                scope.env
            ),
        }
        Ok(Sent { id, is_user: owner.is_some(), expires_in_s: LIFE_MS / 1000 })
    }

    async fn code_hash(&self, scope: &Scope, id: &str, code: &str) -> AuthResult<String> {
        let secret = self.secret(scope).await?;
        Ok(hex::encode(keyed_hash(&secret, "code", &format!("{id}/{code}"))))
    }

    /// Exchanges the right code for a token.
    pub(crate) async fn verify_code(&self, scope: &Scope, id: &str, code: &str) -> AuthResult<String> {
        let spent =
            || refused("the code has expired, was already used, or had too many wrong guesses; request a new one");
        let open = doc! {
            "_id": id, "$or": [{ "token_hash": "" }, { "reopened": true }], "expires_at_ms": { "$gt": scope.now_ms },
        };
        let mut guessable = open.clone();
        guessable.insert("guesses", doc! { "$lt": GUESSES_MAX });
        let guess = doc! { "$inc": { "guesses": 1_i64 } };
        let record: Option<Code> = self.store.update(scope, CODES, guessable, guess).await?;
        let record = record.ok_or_else(spent)?;
        let code = normalize_typed(code).replace([' ', '-'], "");
        let guessed = self.code_hash(scope, id, &code).await?;
        if !equal(guessed.as_bytes(), record.code_hash.as_bytes()) {
            return Err(refused("the code is wrong"));
        }
        let secret = random::hex::<32>(&*self.random);
        let expires_at_ms = match record.reopened {
            true => record.expires_at_ms,
            false => scope.now_ms + LIFE_MS,
        };
        let verified = doc! {
            "$set": { "token_hash": token_hash(&secret), "expires_at_ms": expires_at_ms, "reopened": false, "session": "" },
            "$inc": { "guesses": -1_i64 },
        };
        let record: Option<Code> = self.store.update(scope, CODES, open, verified).await?;
        record.map(|_| format!("{id}.{secret}")).ok_or_else(spent)
    }

    /// Lets the code of `token` be verified again, unless the token has been used.
    pub(crate) async fn reopen_code(&self, scope: &Scope, token: &str) -> AuthResult<()> {
        self.store.set_all(scope, CODES, by_token(scope, token), doc! { "reopened": true }).await
    }

    /// Like [`Self::reopen_code`], and keeps the code for this client's next request.
    async fn keep_code(&self, scope: &Scope, token: &str) -> AuthResult<()> {
        let client = self.client_hash(scope).await?;
        let kept = doc! { "reopened": true, "kept_for": client };
        self.store.set_all(scope, CODES, by_token(scope, token), kept).await
    }

    /// The code that was kept for this client, if half of its life is left. It is returned once, so that a user who asks again
    /// gets a message. It gains neither time nor guesses.
    async fn take_kept_code(&self, scope: &Scope, to: &Contact, asked_by: Option<&str>) -> AuthResult<Option<Code>> {
        let client = self.client_hash(scope).await?;
        let kept = doc! {
            "contact": to.id(), "kept_for": client, "asked_by": asked_by.unwrap_or_default(), "reopened": true,
            "guesses": { "$lt": GUESSES_MAX }, "expires_at_ms": { "$gt": scope.now_ms + LIFE_MS / 2 },
        };
        let taken = doc! { "$unset": { "kept_for": "" } };
        self.store.update(scope, CODES, kept, taken).await
    }

    async fn client_hash(&self, scope: &Scope) -> AuthResult<String> {
        let secret = self.secret(scope).await?;
        Ok(hex::encode(keyed_hash(&secret, "client", &network_of(scope.address))))
    }

    /// Uses up a token, if it proves `contact`.
    async fn spend_token(&self, scope: &Scope, token: &str, contact: &Contact) -> AuthResult<()> {
        let mut filter = by_token(scope, token);
        filter.insert("contact", contact.id());
        match self.store.remove(scope, CODES, filter, false).await? {
            0 => Err(invalid_token()),
            _ => Ok(()),
        }
    }

    /// Uses up a code that `uid` has asked for and verified. js-sdk sends no token when it changes an address.
    async fn spend_own_code(&self, scope: &Scope, uid: &str, contact: &Contact) -> AuthResult<()> {
        let filter = doc! {
            "contact": contact.id(), "asked_by": uid, "token_hash": { "$ne": "" }, "expires_at_ms": { "$gt": scope.now_ms },
        };
        match self.store.remove(scope, CODES, filter, false).await? {
            0 => Err(refused(
                "this user has not verified the address; request a code while signed in, and verify it first",
            )),
            _ => Ok(()),
        }
    }
}
