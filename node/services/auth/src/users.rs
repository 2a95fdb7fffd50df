//! Users and their sign-in identities.
//!
//! Each sign-in method of a user is an identity: a document whose `_id` is the name, device, ticket id or openid, so
//! the database enforces uniqueness. The user document is written before the identity. A crash in between leaves an
//! unreachable user, never an unusable name.

use bson::doc;
use yunbase_base::call::LoginType;
use yunbase_base::ids::document_id;

use crate::bans::IS_CLOSING;
use crate::contact::Contact;
use crate::error::{AuthError, AuthResult, Reason};
use crate::limits::AuthLimits;
use crate::records::{IDENTITIES, IdentityRecord, Profile, USERS, UserRecord};
use crate::store::{PAGE_MAX, Scope, Search};
use crate::throttle::keyed_hash;
use crate::{Auth, random};

pub(super) const OPENID_PREFIX: &str = "wechat:";
pub(super) const UNIONID_PREFIX: &str = "wechat_union:";
pub(super) const CUSTOM_PREFIX: &str = "custom:";

/// What a user signs in with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Identity {
    /// A user name; upper and lower case are the same.
    Name(String),
    /// The secret id of a device, by its keyed hash.
    Device(String),
    /// The id that the developer's own server knows the user by.
    Custom(String),
    /// A WeChat user in one Mini Program.
    Openid { appid: String, openid: String },
    /// A WeChat user across an owner's Mini Programs.
    Unionid { appid: String, unionid: String },
    /// A WeChat user in one Mini Program who wants to stay anonymous.
    AnonymousOpenid { appid: String, openid: String },
    /// A verified address.
    Contact(Contact),
}

impl Identity {
    /// A device, of which only a hash is kept: its id alone signs in.
    pub(super) fn device(secret: &[u8], id: &str) -> Self {
        Self::Device(hex::encode(keyed_hash(secret, "device", id)))
    }

    /// What a user types to sign in: an address, or else a user name, which never looks like one.
    pub(super) fn typed(text: &str) -> Self {
        Contact::parse(text).map_or_else(|_| Self::Name(text.to_owned()), Self::Contact)
    }

    pub(super) fn id(&self) -> String {
        match self {
            Self::Contact(contact) => contact.id(),
            Self::Name(name) => format!("name:{}", name.to_lowercase()),
            Self::Device(hash) => format!("device:{hash}"),
            Self::Custom(id) => format!("{CUSTOM_PREFIX}{id}"),
            Self::Openid { appid, openid } => format!("{OPENID_PREFIX}{appid}:{openid}"),
            Self::Unionid { unionid, .. } => format!("{UNIONID_PREFIX}{unionid}"),
            Self::AnonymousOpenid { appid, openid } => {
                format!("wechat_anonymous:{appid}:{openid}")
            }
        }
    }

    fn provider(&self) -> (Option<String>, Option<String>) {
        match self {
            Self::Openid { appid, openid } => (Some(appid.clone()), Some(openid.clone())),
            Self::Unionid { appid, unionid } => (Some(appid.clone()), Some(unionid.clone())),
            Self::Custom(id) => (Some("custom".to_owned()), Some(id.clone())),
            Self::Contact(contact) => (None, Some(contact.to_string())),
            _ => (None, None),
        }
    }
}

impl Auth {
    /// The user with this id.
    pub(super) async fn user(&self, scope: &Scope, uid: &str) -> AuthResult<Option<UserRecord>> {
        self.store.get(scope, USERS, uid).await
    }

    /// The user with this id, or the refusal.
    pub(super) async fn require_user(&self, scope: &Scope, uid: &str) -> AuthResult<UserRecord> {
        self.user(scope, uid).await?.ok_or_else(no_user)
    }

    /// The user who signs in with `identity`.
    pub(super) async fn user_by(&self, scope: &Scope, identity: &Identity) -> AuthResult<Option<UserRecord>> {
        match self.owner_of(scope, &identity.id()).await? {
            None => self.legacy_owner_of(scope, identity).await,
            user => Ok(user),
        }
    }

    async fn owner_of(&self, scope: &Scope, identity_id: &str) -> AuthResult<Option<UserRecord>> {
        let known: Option<IdentityRecord> = self.store.get(scope, IDENTITIES, identity_id).await?;
        match known {
            Some(known) => self.user(scope, &known.uid).await,
            None => Ok(None),
        }
    }

    /// The user who has an address under its [`Contact::legacy_id`].
    async fn legacy_owner_of(&self, scope: &Scope, identity: &Identity) -> AuthResult<Option<UserRecord>> {
        if let Identity::Contact(contact) = identity
            && let Some(id) = contact.legacy_id()
        {
            return self.owner_of(scope, &id).await;
        }
        Ok(None)
    }

    /// A new user, not yet written.
    pub(super) fn new_user(&self, scope: &Scope, created_from: LoginType) -> UserRecord {
        UserRecord {
            uid: document_id(scope.now_ms),
            anonymous: created_from == LoginType::Anonymous,
            created_from: created_from.as_str().to_owned(),
            created_at_ms: scope.now_ms,
            updated_at_ms: scope.now_ms,
            ..UserRecord::default()
        }
    }

    /// Writes a new user who signs in with `identity`. When somebody has it already: `None`, and nothing was written.
    pub(super) async fn add_user(
        &self,
        scope: &Scope,
        user: &UserRecord,
        identity: &Identity,
    ) -> AuthResult<Option<UserRecord>> {
        self.require_no_ban(scope, identity).await?;
        if !self.store.insert(scope, USERS, user).await? {
            return Err(AuthError::internal("the generated user id already exists"));
        }
        let claimed = self.claim(scope, identity, &user.uid).await;
        if matches!(claimed, Ok(true)) {
            return Ok(Some(user.clone()));
        }
        let filter = doc! { "_id": &user.uid };
        self.store.remove(scope, USERS, filter, false).await?;
        claimed.map(|_| None)
    }

    /// The user with `identity`, made by `make` when there is none.
    pub(super) async fn user_by_or_new(
        &self,
        scope: &Scope,
        identity: &Identity,
        make: impl Fn() -> UserRecord,
    ) -> AuthResult<UserRecord> {
        if let Some(known) = self.user_by(scope, identity).await? {
            return Ok(known);
        }
        if let Some(new) = self.add_user(scope, &make(), identity).await? {
            return Ok(new);
        }
        // Another request of the same user was faster.
        self.user_by(scope, identity).await?.ok_or_else(|| {
            AuthError::new(Reason::Unavailable, "the user is being modified by another request; try again")
        })
    }

    /// Makes `identity` lead to `uid`; `false` when it leads to another user, or is banned.
    pub(super) async fn claim(&self, scope: &Scope, identity: &Identity, uid: &str) -> AuthResult<bool> {
        let legacy_owner = self.legacy_owner_of(scope, identity).await?;
        if legacy_owner.is_some_and(|owner| owner.uid != uid) || self.banned_as(scope, identity).await?.is_some() {
            return Ok(false);
        }
        let (provider, provider_user_id) = identity.provider();
        let record = IdentityRecord {
            id: identity.id(),
            uid: uid.to_owned(),
            provider,
            provider_user_id,
            created_at_ms: scope.now_ms,
        };
        if self.store.insert(scope, IDENTITIES, &record).await? {
            return Ok(true);
        }
        let known: Option<IdentityRecord> = self.store.get(scope, IDENTITIES, &record.id).await?;
        let Some(known) = known else {
            return Ok(false);
        };
        if known.uid == uid {
            return Ok(true);
        }
        if self.user(scope, &known.uid).await?.is_some() {
            return Ok(false);
        }
        // Left over from a deletion that broke off: the user it led to is gone.
        let filter = doc! { "_id": &record.id, "uid": &known.uid };
        let taken: Option<IdentityRecord> =
            self.store.update(scope, IDENTITIES, filter, doc! { "$set": { "uid": uid } }).await?;
        Ok(taken.is_some())
    }

    /// Takes the identity with this `_id` away from `uid`.
    pub(super) async fn release(&self, scope: &Scope, id: &str, uid: &str) -> AuthResult<()> {
        let filter = doc! { "_id": id, "uid": uid };
        self.store.remove(scope, IDENTITIES, filter, false).await.map(drop)
    }

    /// What a user signs in with.
    pub(super) async fn identities(&self, scope: &Scope, uid: &str) -> AuthResult<Vec<IdentityRecord>> {
        let search = Search { filter: doc! { "uid": uid }, limit: PAGE_MAX, ..Search::default() };
        self.store.find(scope, IDENTITIES, search).await
    }

    /// Changes a user's document.
    pub(super) async fn change_user(
        &self,
        scope: &Scope,
        uid: &str,
        mut set: bson::Document,
    ) -> AuthResult<UserRecord> {
        set.insert("updated_at_ms", scope.now_ms);
        self.store.update(scope, USERS, doc! { "_id": uid }, doc! { "$set": set }).await?.ok_or_else(no_user)
    }

    /// Gives a user another name to sign in with, or the first one. An anonymous user is one no longer, and the
    /// device that it began on opens it no longer.
    pub(super) async fn rename_user(&self, scope: &Scope, user: &UserRecord, username: &str) -> AuthResult<()> {
        check_username(username, &self.limits)?;
        if user.username.as_deref() == Some(username) {
            return Ok(());
        }
        let identity = Identity::Name(username.to_owned());
        if !self.claim(scope, &identity, &user.uid).await? {
            return Err(AuthError::new(Reason::AlreadyExists, "the user name is already taken; choose another"));
        }
        let set = doc! { "username": username, "anonymous": false };
        self.change_user(scope, &user.uid, set).await?;
        if let Some(old) = &user.username
            && !old.eq_ignore_ascii_case(username)
        {
            let old = Identity::Name(old.clone()).id();
            self.release(scope, &old, &user.uid).await?;
        }
        self.forget_devices(scope, &user.uid).await
    }

    /// Takes away the ways in that prove nothing.
    pub(super) async fn forget_devices(&self, scope: &Scope, uid: &str) -> AuthResult<()> {
        let filter = doc! { "uid": uid, "$or": [
            { "_id": { "$gte": "device:", "$lt": "device;" } },
            { "_id": { "$gte": "wechat_anonymous:", "$lt": "wechat_anonymous;" } },
        ] };
        self.store.remove(scope, IDENTITIES, filter, true).await.map(drop)
    }

    /// Sets a password; all sessions but `keep` end.
    pub(super) async fn set_password(
        &self,
        scope: &Scope,
        uid: &str,
        password: &str,
        keep: Option<&str>,
    ) -> AuthResult<()> {
        crate::passwords::check_new(password, &self.limits)?;
        let hash = self.passwords.hash(password.to_owned()).await?;
        let change = Box::pin(self.store_password(scope, uid, hash, keep));
        self.outside_restore((&scope.env, &scope.request_id), change).await
    }

    async fn store_password(&self, scope: &Scope, uid: &str, hash: String, keep: Option<&str>) -> AuthResult<()> {
        let user: UserRecord = self
            .store
            .update(
                scope,
                USERS,
                doc! { "_id": uid },
                doc! {
                    "$set": { "password": hash, "updated_at_ms": scope.now_ms },
                    "$inc": { "credential_version": 1_i64 },
                },
            )
            .await?
            .ok_or_else(no_user)?;
        if let Some(keep) = keep {
            let set = doc! { "$set": { "credential_version": user.credential_version } };
            let filter = doc! { "_id": keep, "uid": uid };
            self.store.update::<bson::Document>(scope, yunbase_base::collections::SESSIONS, filter, set).await?;
        }
        self.end_sessions(scope, uid, keep).await.map(drop)
    }

    /// Lets a user sign in or not; ends all sessions of one that may not.
    pub async fn set_disabled(&self, scope: &Scope, uid: &str, disabled: bool) -> AuthResult<UserRecord> {
        if !disabled {
            self.lift_bans_of_account(scope, uid).await?;
        }
        let set = doc! { "disabled": disabled, "updated_at_ms": scope.now_ms };
        let update = doc! { "$set": set, "$unset": { IS_CLOSING: "" } };
        let user = self.store.update(scope, USERS, doc! { "_id": uid }, update).await?.ok_or_else(no_user)?;
        if disabled {
            self.end_sessions(scope, uid, None).await?;
        }
        Ok(user)
    }

    /// Writes what a user says of itself; members that are `None` stay as they are.
    pub(super) async fn edit_profile(&self, scope: &Scope, uid: &str, profile: &Profile) -> AuthResult<UserRecord> {
        self.change_user(scope, uid, self.profile_changes(profile)?).await
    }

    /// Validates a profile, and returns the fields that it sets.
    pub(super) fn profile_changes(&self, profile: &Profile) -> AuthResult<bson::Document> {
        let members = bson::serialize_to_document(profile).map_err(AuthError::internal)?;
        let mut set = bson::Document::new();
        for (name, value) in members {
            let chars = value.as_str().map_or(0, |text| text.chars().count());
            if chars > self.limits.profile_chars_max {
                return Err(AuthError::argument(format!(
                    "`{name}` may have at most {} characters",
                    self.limits.profile_chars_max
                )));
            }
            set.insert(format!("profile.{name}"), value);
        }
        Ok(set)
    }

    /// A new secret id for a device that has none.
    pub(super) fn new_device_id(&self) -> String {
        random::hex::<16>(&*self.random)
    }
}

pub(super) fn no_user() -> AuthError {
    AuthError::new(Reason::UserNotFound, "the user does not exist")
}

/// User names are short and plain, and cannot be taken for a phone number or an e-mail address.
pub(super) fn check_username(name: &str, limits: &AuthLimits) -> AuthResult<()> {
    let plain = name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.'));
    let lettered = name.chars().any(|c| c.is_ascii_alphabetic());
    if plain && lettered && limits.username_chars.contains(&name.len()) {
        return Ok(());
    }
    Err(AuthError::argument(format!(
        "a user name must consist of {} to {} letters, digits, `_`, `-` and `.`, including at least one letter",
        limits.username_chars.start(),
        limits.username_chars.end()
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_names_are_plain() {
        let limits = AuthLimits::default();
        for good in ["alice", "user_1", "a.b-c1"] {
            assert!(check_username(good, &limits).is_ok(), "{good}");
        }
        for bad in ["abcd", "12345678", "a@example.com", "+86 138", "$alice", "\u{e9}lise", &"a".repeat(25)] {
            assert!(check_username(bad, &limits).is_err(), "{bad}");
        }
    }
}
