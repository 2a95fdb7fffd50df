//! Keeps a disabled user out after the account has been deleted or erased.
//!
//! Each sign-in identity leaves a hash in [`BANS`], and cannot become the identity of another account. The hash has no key,
//! because the ban must survive restores that replace every key of the environment. A user name identifies nobody, and is free again.

#[cfg(test)]
mod tests;

use bson::{Document, doc};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use yunbase_base::state::BANS;

use crate::Auth;
use crate::error::{AuthError, AuthResult, Reason};
use crate::records::{IdentityRecord, USERS};
use crate::store::Scope;
use crate::users::{Identity, no_user};

/// A field of a user who is disabled only because the account is being removed. That is no ban, also when the removal is repeated.
pub const IS_CLOSING: &str = "is_closing";

/// A document of [`BANS`].
#[derive(Serialize, Deserialize)]
struct Ban {
    #[serde(rename = "_id")]
    id: String,
    /// The removed account.
    uid: String,
    created_at_ms: i64,
}

/// The `_id` of the ban of the identity with this id.
pub fn ban_id(identity: &str) -> String {
    hex::encode(Sha256::digest(identity))
}

fn identifies_person(identity: &IdentityRecord) -> bool {
    let kind = identity.id.split_once(':').map(|(kind, _)| kind);
    identity.provider_user_id.is_some() || matches!(kind, Some("device" | "wechat_anonymous"))
}

impl Auth {
    /// Disables an account that is about to be removed. If an administrator has disabled it, that becomes a ban.
    pub async fn close_account(&self, scope: &Scope, uid: &str) -> AuthResult<()> {
        let enabled = doc! { "_id": uid, "disabled": { "$ne": true } };
        let close = doc! { "disabled": true, IS_CLOSING: true, "updated_at_ms": scope.now_ms };
        self.store.set_all(scope, USERS, enabled, close).await?;
        let user: Document = self.store.get(scope, USERS, uid).await?.ok_or_else(no_user)?;
        if !user.get_bool(IS_CLOSING).unwrap_or(false) {
            let mut identities = self.identities(scope, uid).await?;
            identities.retain(identifies_person);
            for identity in identities {
                let ban = Ban { id: ban_id(&identity.id), uid: uid.to_owned(), created_at_ms: scope.now_ms };
                self.store.put(scope, BANS, &ban.id, &ban).await?;
            }
        }
        self.end_sessions(scope, uid, None).await.map(drop)
    }

    /// The uid of the removed account whose ban covers `identity`.
    pub(crate) async fn banned_as(&self, scope: &Scope, identity: &Identity) -> AuthResult<Option<String>> {
        let legacy_id = match identity {
            Identity::Name(_) => return Ok(None),
            Identity::Contact(contact) => contact.legacy_id(),
            _ => None,
        };
        for id in [Some(identity.id()), legacy_id].into_iter().flatten() {
            if let Some(Ban { uid, .. }) = self.store.get(scope, BANS, &ban_id(&id)).await? {
                return Ok(Some(uid));
            }
        }
        Ok(None)
    }

    /// Refuses a new account for a banned `identity`.
    pub(crate) async fn require_no_ban(&self, scope: &Scope, identity: &Identity) -> AuthResult<()> {
        let Some(uid) = self.banned_as(scope, identity).await? else {
            return Ok(());
        };
        Err(AuthError::new(Reason::UserBlocked, format!("user {uid} has been disabled; contact an administrator")))
    }

    /// Lifts the ban of the removed account that had `id` as its uid, address, openid, unionid or custom id. Returns its uid.
    pub(crate) async fn lift_ban(&self, scope: &Scope, id: &str) -> AuthResult<Option<String>> {
        if self.store.remove(scope, BANS, doc! { "uid": id }, true).await? > 0 {
            return Ok(Some(id.to_owned()));
        }
        let mut uids = Vec::new();
        for (identity, _) in self.identities_named(scope, id).await? {
            if let Identity::Openid { appid, openid } = identity.clone() {
                uids.extend(self.banned_as(scope, &Identity::AnonymousOpenid { appid, openid }).await?);
            }
            uids.extend(self.banned_as(scope, &identity).await?);
        }
        uids.sort_unstable();
        uids.dedup();
        if uids.len() > 1 {
            let users = uids.join(" and ");
            let message =
                format!("`{id:.64}` is ambiguous: it names the banned users {users}; specify the user by uid");
            return Err(AuthError::new(Reason::FailedPrecondition, message));
        }
        if let Some(uid) = uids.first() {
            self.store.remove(scope, BANS, doc! { "uid": uid }, true).await?;
        }
        Ok(uids.pop())
    }

    /// Lifts the bans of an account that a restore has brought back.
    pub(crate) async fn lift_bans_of_account(&self, scope: &Scope, uid: &str) -> AuthResult<()> {
        let identities = self.identities(scope, uid).await?;
        let ids: Vec<String> = identities.iter().map(|identity| ban_id(&identity.id)).collect();
        let filter = doc! { "$or": [{ "uid": uid }, { "_id": { "$in": ids } }] };
        self.store.remove(scope, BANS, filter, true).await.map(drop)
    }
}
