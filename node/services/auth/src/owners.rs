//! Changes a user's `_openid` when a WeChat account is linked or unlinked, and lets the user's documents follow.
//!
//! A user has one `_openid` at a time: the openid of the linked WeChat account, or else the uid. Rules, `{openid}` and a
//! function's `OPENID` therefore always agree. While documents may remain under the uid, a [`PendingMove`] exists, and the sweep
//! completes it. A user gives up an openid only after the documents have left it, because its next user would own them.

mod documents;
mod hold;
mod leftovers;
mod settling;
#[cfg(test)]
mod tests;

use std::time::{Duration, Instant};

use bson::doc;
use serde::{Deserialize, Serialize};
use yunbase_base::call::LoginType;
use yunbase_base::collections::SESSIONS;

pub use self::documents::{Moves, move_documents};
pub use self::hold::Hold;
pub(crate) use self::leftovers::wechat_ids;
pub use self::leftovers::{separate_collection, separate_documents};
pub(crate) use self::settling::UNSETTLED;
use crate::Auth;
use crate::contact::{EMAIL_PREFIX, PHONE_PREFIX};
use crate::error::{AuthError, AuthResult, Reason};
use crate::records::{IDENTITIES, IdentityRecord, SessionRecord, USERS, UserRecord};
use crate::store::{PAGE_MAX, Scope, Search, with_prefix};
use crate::users::{CUSTOM_PREFIX, OPENID_PREFIX};

/// Followed by the uid, this is the id of a [`PendingMove`].
pub const MOVE_PREFIX: &str = "pending_move:";
/// How long a sign-in waits for its documents.
const INLINE_TIMEOUT: Duration = Duration::from_secs(5);
/// The sweep leaves a move to its request for this long.
const REQUEST_MS: i64 = 60_000;
/// Function calls and uploads that began before a link can still write the uid as `_openid`. All have ended after this time.
const SETTLE_MS: i64 = 3 * 3_600_000;

/// Stored among the user's identities, so that it is deleted with the user. It signs nobody in.
#[derive(Serialize, Deserialize)]
pub struct PendingMove {
    #[serde(rename = "_id")]
    id: String,
    uid: String,
    created_at_ms: i64,
    /// When the sweep looks for documents next.
    due_at_ms: i64,
}

impl PendingMove {
    /// The move of a user's documents that begins now.
    pub fn new(uid: &str, now_ms: i64) -> Self {
        Self {
            id: format!("{MOVE_PREFIX}{uid}"),
            uid: uid.to_owned(),
            created_at_ms: now_ms,
            due_at_ms: now_ms + REQUEST_MS,
        }
    }
}

/// The openids that sign the user in, oldest first.
pub(crate) fn openids(identities: &[IdentityRecord]) -> Vec<&str> {
    let mut linked: Vec<&IdentityRecord> =
        identities.iter().filter(|identity| identity.id.starts_with(OPENID_PREFIX)).collect();
    linked.sort_by_key(|identity| identity.created_at_ms);
    linked.into_iter().filter_map(|identity| identity.provider_user_id.as_deref()).collect()
}

/// How a user signs in without WeChat.
pub(crate) fn other_method(identities: &[IdentityRecord]) -> LoginType {
    [(EMAIL_PREFIX, LoginType::Email), (PHONE_PREFIX, LoginType::Phone), (CUSTOM_PREFIX, LoginType::Custom)]
        .into_iter()
        .find(|(prefix, _)| identities.iter().any(|one| one.id.starts_with(prefix)))
        .map_or(LoginType::Username, |(_, method)| method)
}

impl Auth {
    /// Makes the openid of the user's WeChat account, if there is one, the user's `_openid`.
    pub(crate) async fn adopt_openid(&self, scope: &Scope, uid: &str) -> AuthResult<UserRecord> {
        let user = self.require_user(scope, uid).await?;
        let identities = self.identities(scope, uid).await?;
        let linked = openids(&identities);
        let Some(&openid) = linked.first() else {
            return Ok(user);
        };
        if linked.contains(&user.document_owner()) {
            return Ok(user);
        }
        self.give_up_openid(scope, &user).await?;
        self.free_openid(scope, openid, uid).await?;
        let pending = self.begin_move(scope, uid).await?;
        let filter = doc! { "_id": uid, "openid": { "$exists": false } };
        let set = doc! { "$set": { "openid": openid, "updated_at_ms": scope.now_ms } };
        let adopted: Option<UserRecord> = self.store.update(scope, USERS, filter, set).await?;
        let Some(user) = adopted else {
            return self.require_user(scope, uid).await;
        };
        self.set_owner_of_sessions(scope, &user).await?;
        let left = scope.deadline.saturating_duration_since(Instant::now());
        let inline = Scope { deadline: Instant::now() + INLINE_TIMEOUT.min(left / 2), ..scope.clone() };
        if let Err(error) = self.continue_move(&inline, &pending).await {
            tracing::warn!(env = scope.env, uid, %error, "failed to move a user's documents to the openid; the next sweep continues");
        }
        Ok(user)
    }

    /// Separates `openid` from its earlier users, so that the user `next` can have it. Fails until their unlinks have settled.
    pub(crate) async fn free_openid(&self, scope: &Scope, openid: &str, next: &str) -> AuthResult<()> {
        for former in self.former_holders(scope, openid).await? {
            if former.uid != next {
                self.give_up_openid(scope, &former).await?;
            }
        }
        self.settle_unlinks_of(scope, openid, Some(next)).await
    }

    /// Moves the user's documents to the uid, and makes that the `_openid`. An openid that two accounts share stays, because
    /// their documents cannot be told apart.
    pub(crate) async fn give_up_openid(&self, scope: &Scope, user: &UserRecord) -> AuthResult<()> {
        let Some(openid) = &user.openid else {
            return Ok(());
        };
        let holders = self.holders(scope, openid).await?;
        if holders.iter().any(|holder| holder.uid != user.uid) {
            return Ok(());
        }
        let last_restore = self.require_no_hold(scope).await?;
        // If the move fails halfway, the sweep takes it back.
        self.begin_move(scope, &user.uid).await?;
        self.move_from_openid(scope, openid, &user.uid).await?;
        self.record_unlink(scope, openid, &user.uid).await?;
        self.record_heir(scope, openid, &user.uid).await?;
        // The lasting links of the user's files still name the openid.
        let set = doc! { "former_openid": openid, "updated_at_ms": scope.now_ms };
        let unset = doc! { "$unset": { "openid": "" }, "$set": set };
        let filter = doc! { "_id": &user.uid };
        let changed: Option<UserRecord> = self.store.update(scope, USERS, filter, unset).await?;
        if let Err(error) = self.require_no_restore_since(scope, last_restore).await {
            // Restored documents may have the openid, so the next attempt must move them.
            self.change_user(scope, &user.uid, doc! { "openid": openid }).await?;
            return Err(error);
        }
        match changed {
            Some(user) => self.set_owner_of_sessions(scope, &user).await,
            None => Ok(()),
        }
    }

    /// Fails if a document stays under `openid`.
    async fn move_from_openid(&self, scope: &Scope, openid: &str, uid: &str) -> AuthResult<()> {
        let refused = self.move_documents(scope, openid, uid).await?;
        if refused > 0 {
            let message = format!(
                "{refused} documents cannot be separated from the WeChat account; an administrator finds the cause in the server log"
            );
            return Err(AuthError::new(Reason::FailedPrecondition, message));
        }
        Ok(())
    }

    async fn move_documents(&self, scope: &Scope, from: &str, to: &str) -> AuthResult<u64> {
        let (store, scope) = self.store.common(scope);
        let moves = Moves::from([(from.to_owned(), to.to_owned())]);
        Ok(move_documents(&store, &scope, &moves).await?)
    }

    /// Whether `openid` is the `_openid` of a user who is not anonymous.
    pub async fn has_holder(&self, scope: &Scope, openid: &str) -> AuthResult<bool> {
        Ok(!self.holders(scope, openid).await?.is_empty())
    }

    /// The users whose `_openid` this is, except anonymous ones, whom only that WeChat account signs in.
    async fn holders(&self, scope: &Scope, openid: &str) -> AuthResult<Vec<UserRecord>> {
        let search = Search {
            filter: doc! { "openid": openid, "anonymous": { "$ne": true } },
            limit: PAGE_MAX,
            ..Search::default()
        };
        self.store.find(scope, USERS, search).await
    }

    /// The users who have `openid` as their `_openid` although it does not sign them in, as after a restore.
    pub(crate) async fn former_holders(&self, scope: &Scope, openid: &str) -> AuthResult<Vec<UserRecord>> {
        let mut former = Vec::new();
        for user in self.holders(scope, openid).await? {
            let identities = self.identities(scope, &user.uid).await?;
            // A user whom another request is creating has no such identity yet.
            let has_other = identities.iter().any(|one| !one.id.starts_with("wechat"));
            if has_other && !openids(&identities).contains(&openid) {
                former.push(user);
            }
        }
        Ok(former)
    }

    async fn set_owner_of_sessions(&self, scope: &Scope, user: &UserRecord) -> AuthResult<()> {
        let set = doc! { "openid": user.document_owner() };
        let filter = doc! { "uid": &user.uid };
        self.store.set_all(scope, SESSIONS, filter, set).await
    }

    /// Gives the sessions that began by the method `from` the method `to`, from their next access token on.
    pub(crate) async fn change_method(
        &self,
        scope: &Scope,
        uid: &str,
        from: LoginType,
        to: LoginType,
    ) -> AuthResult<()> {
        let filter = doc! { "uid": uid, "login_type": from.as_str() };
        let set = doc! { "login_type": to.as_str() };
        self.store.set_all(scope, SESSIONS, filter, set).await
    }

    /// `session` with the `_openid` that its next access token must have. A WeChat session needs a real openid, which a user
    /// lacks who linked the account under an earlier release or after the time of a restore.
    pub(crate) async fn with_current_owner(
        &self,
        scope: &Scope,
        user: &UserRecord,
        session: &SessionRecord,
    ) -> AuthResult<SessionRecord> {
        let mut current = session.clone();
        user.document_owner().clone_into(&mut current.openid);
        if session.login_type == LoginType::Wechat.as_str() && user.openid.is_none() {
            let user = self.adopt_openid(scope, &user.uid).await?;
            user.document_owner().clone_into(&mut current.openid);
            let identities = self.identities(scope, &user.uid).await?;
            if openids(&identities).is_empty() {
                current.login_type = other_method(&identities).as_str().to_owned();
            }
        }
        // The stored method stays, because `earlier_sessions` recognizes the session of an unlinked account by it.
        if current.openid != session.openid {
            let set = doc! { "openid": &current.openid };
            let filter = doc! { "_id": &session.id };
            self.store.set_all(scope, SESSIONS, filter, set).await?;
        }
        Ok(current)
    }

    async fn begin_move(&self, scope: &Scope, uid: &str) -> AuthResult<PendingMove> {
        let pending = PendingMove::new(uid, scope.now_ms);
        self.store.put(scope, IDENTITIES, &pending.id, &pending).await?;
        Ok(pending)
    }

    /// Moves what is left under the uid. The move ends with a pass that leaves nothing and begins after [`SETTLE_MS`].
    async fn continue_move(&self, scope: &Scope, pending: &PendingMove) -> AuthResult<()> {
        let user = self.user(scope, &pending.uid).await?;
        let is_over = match user.and_then(|user| user.openid) {
            Some(openid) => {
                let refused = self.move_documents(scope, &pending.uid, &openid).await?;
                refused == 0 && scope.now_ms >= pending.created_at_ms + SETTLE_MS
            }
            None => true,
        };
        let same = doc! { "_id": &pending.id, "created_at_ms": pending.created_at_ms };
        if is_over {
            self.store.remove(scope, IDENTITIES, same, false).await?;
            return Ok(());
        }
        let later = doc! { "due_at_ms": scope.now_ms + SETTLE_MS };
        self.store.set_all(scope, IDENTITIES, same, later).await
    }

    /// Continues the moves that are due, the longest overdue first.
    pub(crate) async fn continue_moves(&self, scope: &Scope) -> AuthResult<()> {
        let search = Search {
            filter: doc! { "_id": with_prefix(MOVE_PREFIX), "due_at_ms": { "$lte": scope.now_ms } },
            sort: doc! { "due_at_ms": 1 },
            limit: PAGE_MAX,
            ..Search::default()
        };
        let due: Vec<PendingMove> = self.store.find(scope, IDENTITIES, search).await?;
        for pending in due {
            self.continue_move(scope, &pending).await?;
        }
        self.settle_due_unlinks(scope).await
    }
}
