//! What is remembered of a user who was deleted, or removed by a restore.
//!
//! A later restore can bring the user back, and must then bring back no revoked credential. An erasure needs the user's
//! `_openid` to find the documents that stayed.

use std::time::Duration;

use bson::{Document, doc};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use yunbase_base::state::unlinks::Unlink;
use yunbase_base::state::{self, REMOVED_USERS, Subject, User};
use yunbase_base::system_store::{Index, Layout};

use crate::Auth;
use crate::error::AuthResult;
use crate::owners::openids;
use crate::records::{IdentityRecord, USERS, UserRecord};
use crate::store::Scope;
use crate::users::{Identity, UNIONID_PREFIX};

/// Longer than backups are usually kept.
const LIFE: Duration = Duration::from_secs(400 * 86_400);

/// A document of [`REMOVED_USERS`]. It has neither a name nor an address.
#[derive(Clone, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RemovedUser {
    /// The user's id.
    #[serde(rename = "_id")]
    pub uid: String,
    /// The values that `_openid` has in the user's documents.
    pub owners: Vec<String>,
    /// An erasure searches the documents for them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    unionids: Vec<String>,
    disabled: bool,
    /// Whether the removal revoked nothing, because the user, a time limit or a restore caused it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    returns_enabled: bool,
    credential_version: i64,
    /// The hash of the last password, if it replaced another.
    password: Option<String>,
    /// Digests of the ids of the user's identities.
    identities: Vec<String>,
    removed_at: bson::DateTime,
    #[serde(default)]
    updated_at_ms: i64,
    /// The last openid that the user gave up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    former_openid: Option<String>,
    /// Who has the documents that the user left under an openid.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heir: Option<Heir>,
}

/// The first user to give up an openid after the removal of another who had it. The documents of both went to this user's uid.
#[derive(Clone, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Heir {
    /// The user's id.
    pub uid: String,
    /// The openid that the documents had.
    pub openid: String,
    at_ms: i64,
}

fn digest(identity: &str) -> String {
    hex::encode(&Sha256::digest(identity)[..8])
}

/// The values that `_openid` can have in the documents of a user.
fn owners(user: &UserRecord, identities: &[IdentityRecord]) -> Vec<String> {
    let mut owners = openids(identities);
    owners.extend([&*user.uid, user.document_owner()]);
    owners.sort_unstable();
    owners.dedup();
    owners.into_iter().map(str::to_owned).collect()
}

/// A sign-in records a unionid that WeChat did not give at first only among the identities.
fn unionids(user: &UserRecord, identities: &[IdentityRecord]) -> Vec<String> {
    let linked = identities.iter().filter_map(|one| one.id.strip_prefix(UNIONID_PREFIX));
    let others = linked.filter(|unionid| user.unionid.as_deref() != Some(*unionid));
    others.map(str::to_owned).chain(user.unionid.clone()).collect()
}

impl RemovedUser {
    /// The record for a user who is about to be removed.
    pub fn of(user: &UserRecord, identities: &[IdentityRecord], now_ms: i64) -> Self {
        Self {
            uid: user.uid.clone(),
            owners: owners(user, identities),
            unionids: unionids(user, identities),
            disabled: user.disabled,
            returns_enabled: true,
            credential_version: user.credential_version,
            password: user.password.clone().filter(|_| user.credential_version > 0),
            identities: identities.iter().map(|one| digest(&one.id)).collect(),
            removed_at: bson::DateTime::from_millis(now_ms),
            updated_at_ms: now_ms,
            former_openid: None,
            heir: None,
        }
    }

    /// Keeps the `former_openid` of the user's stored record.
    #[must_use]
    pub fn with_former_openid(mut self, record: &Document) -> Self {
        self.former_openid = record.get_str("former_openid").ok().map(str::to_owned);
        self
    }

    /// Whether the user was removed by that time, and the heir had not taken the documents from the openid yet.
    pub fn awaited_heir_at(&self, at_ms: i64) -> bool {
        let heir = self.heir.as_ref();
        heir.is_some_and(|heir| (self.removed_at.timestamp_millis()..heir.at_ms).contains(&at_ms))
    }

    /// The indexes of the collection.
    pub fn layout() -> Layout {
        let indexes =
            vec![Index::of("by_owner", &["owners"]), Unlink::index_of_users(), Index::expiry("removed_at", LIFE)];
        Layout { indexes, total: None }
    }

    /// Applies the user's deletion, disabling and password change to the record of a backup.
    pub fn revoke_in(&self, user: &mut Document) {
        if self.disabled || !self.returns_enabled {
            user.insert("disabled", true);
        }
        if self.credential_version > user.get_i64("credential_version").unwrap_or(0) {
            user.insert("credential_version", self.credential_version);
            match &self.password {
                Some(password) => user.insert("password", password),
                None => user.remove("password"),
            };
        }
    }

    /// Whether the user still had the identity with this id.
    pub fn had(&self, identity: &str) -> bool {
        self.identities.contains(&digest(identity))
    }
}

impl Auth {
    /// Removes a user as an administrator does. If a restore brings the account back, it is disabled.
    pub async fn delete_user(&self, scope: &Scope, uid: &str) -> AuthResult<()> {
        self.remove_user(scope, uid, false).await
    }

    /// Removes a user with all sessions and identities; a disabled one stays banned. It can be repeated after a failure.
    pub(crate) async fn remove_user(&self, scope: &Scope, uid: &str, returns_enabled: bool) -> AuthResult<()> {
        let user = self.require_user(scope, uid).await?;
        let removed = RemovedUser::of(&user, &self.identities(scope, uid).await?, scope.now_ms);
        let record: Option<Document> = self.store.get(scope, USERS, uid).await?;
        let removed = RemovedUser { returns_enabled, ..removed.with_former_openid(&record.unwrap_or_default()) };
        self.store.put(scope, REMOVED_USERS, uid, &removed).await?;
        // Nobody may sign in meanwhile. The user's document goes last, so that a repetition finds it.
        self.close_account(scope, uid).await?;
        let subject = Subject::new(vec![user.uid], removed.owners);
        for row in state::of_environments() {
            if let User::Account(select) = row.user {
                self.store.remove(scope, row.name, select(&subject), true).await?;
            }
        }
        Ok(())
    }

    /// Records that `uid` has taken the documents that removed users left under `openid`.
    pub(crate) async fn record_heir(&self, scope: &Scope, openid: &str, uid: &str) -> AuthResult<()> {
        let filter = doc! { "owners": openid, "heir": { "$exists": false } };
        let heir = doc! { "uid": uid, "openid": openid, "at_ms": scope.now_ms };
        let set = doc! { "heir": heir, "updated_at_ms": scope.now_ms };
        self.store.set_all(scope, REMOVED_USERS, filter, set).await
    }

    /// The ids of a user, with those of the removed accounts that had the same `_openid`.
    pub async fn subject_of(&self, scope: &Scope, user: &UserRecord) -> AuthResult<Subject> {
        let owners = owners(user, &self.identities(scope, &user.uid).await?);
        self.with_removed(scope, Subject::new(vec![user.uid.clone()], owners)).await
    }

    /// The unionids of the subject's present and removed accounts, except those that now sign in another user.
    pub async fn unionids_of(&self, scope: &Scope, subject: &Subject) -> AuthResult<Vec<String>> {
        let mut own = Vec::new();
        for uid in &subject.uids {
            let known = match self.user(scope, uid).await? {
                Some(user) => unionids(&user, &self.identities(scope, uid).await?),
                None => {
                    let removed: Option<RemovedUser> = self.store.get(scope, REMOVED_USERS, uid).await?;
                    removed.map(|removed| removed.unionids).unwrap_or_default()
                }
            };
            for unionid in known {
                // The appid is no part of this identity's id.
                let identity = Identity::Unionid { appid: String::new(), unionid: unionid.clone() };
                if self.user_by(scope, &identity).await?.is_none_or(|user| subject.uids.contains(&user.uid)) {
                    own.push(unionid);
                }
            }
        }
        Ok(own)
    }

    /// Adds the ids of the removed accounts that had one of the subject's owners.
    pub async fn with_removed(&self, scope: &Scope, mut subject: Subject) -> AuthResult<Subject> {
        let search = crate::store::Search {
            filter: doc! { "owners": { "$in": &subject.owners } },
            limit: crate::store::PAGE_MAX,
            ..Default::default()
        };
        for removed in self.store.find::<RemovedUser>(scope, REMOVED_USERS, search).await? {
            // A restore may have brought the account back, and it may have given up the openid since.
            if self.user(scope, &removed.uid).await?.is_none() {
                subject.uids.push(removed.uid);
                subject.owners.extend(removed.owners);
            }
        }
        subject.owners.sort_unstable();
        subject.owners.dedup();
        Ok(subject)
    }
}
