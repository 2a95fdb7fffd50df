//! Moves what a user's calls and uploads have written under her openid after she gave it up.
//!
//! A function writes the openid as a plain value, so no write can be refused for it. The move is therefore repeated once: before the
//! openid gets its next user, or else when those calls have ended.

use std::time::Instant;

use bson::{Document, doc};
use yunbase_base::state::unlinks::{UNLINKS, Unlink};

use super::SETTLE_MS;
use crate::Auth;
use crate::error::{AuthError, AuthResult, Reason};
use crate::records::{USERS, UserRecord};
use crate::store::{PAGE_MAX, Scope, Search};

/// A claim outlasts its request by this time, for writes in flight and the clocks of other nodes.
const CLAIM_MARGIN_MS: i64 = 5000;

impl Auth {
    /// Must precede giving `openid` to a user: to the user `next`, or to a new one.
    pub(crate) async fn settle_unlinks_of(&self, scope: &Scope, openid: &str, next: Option<&str>) -> AuthResult<()> {
        let filter = doc! { "former": openid, "due_at_ms": { "$exists": true } };
        for unlink in self.unlinks(scope, filter).await? {
            Box::pin(self.settle(scope, &unlink, next)).await?;
        }
        Ok(())
    }

    /// Settles the unlinks whose calls have ended, so that a much later sign-in has nothing to move.
    pub(super) async fn settle_due_unlinks(&self, scope: &Scope) -> AuthResult<()> {
        for unlink in self.unlinks(scope, doc! { "due_at_ms": { "$lte": scope.now_ms } }).await? {
            // One that fails must not hold up the others in the next sweep.
            let filter = doc! { "_id": &unlink.id, "due_at_ms": { "$exists": true } };
            self.store.set_all(scope, UNLINKS, filter, doc! { "due_at_ms": scope.now_ms + SETTLE_MS }).await?;
            Box::pin(self.settle(scope, &unlink, None)).await?;
        }
        Ok(())
    }

    async fn unlinks(&self, scope: &Scope, filter: Document) -> AuthResult<Vec<Unlink>> {
        self.store.find(scope, UNLINKS, Search { filter, limit: PAGE_MAX, ..Search::default() }).await
    }

    /// The record is claimed first, because a second move could outlast this one and take the next user's first documents.
    async fn settle(&self, scope: &Scope, unlink: &Unlink, next: Option<&str>) -> AuthResult<()> {
        let now_ms = self.clock.now_unix_ms();
        let left_ms = scope.deadline.saturating_duration_since(Instant::now()).as_millis() as i64;
        let until_ms = now_ms + left_ms + CLAIM_MARGIN_MS;
        let free = doc! { "_id": &unlink.id, "claimed_until_ms": { "$lte": now_ms } };
        let claim = doc! { "$set": { "claimed_until_ms": until_ms } };
        let Some(claimed) = self.store.update::<Unlink>(scope, UNLINKS, free, claim).await? else {
            let message = "the data of this WeChat account's previous user is being moved; try again";
            return Err(AuthError::new(Reason::Unavailable, message));
        };
        let moved = match claimed.due_at_ms.is_some() && next != Some(claimed.uid.as_str()) {
            true => self.move_late_writes(scope, &claimed).await,
            false => Ok(()),
        };
        let mut release = doc! { "$set": { "claimed_until_ms": 0_i64 } };
        if moved.is_ok() {
            release.insert("$unset", doc! { "due_at_ms": "" });
        }
        let own = doc! { "_id": &unlink.id, "claimed_until_ms": until_ms };
        let released = self.store.update::<Unlink>(scope, UNLINKS, own, release).await;
        moved.and(released.map(drop))
    }

    async fn move_late_writes(&self, scope: &Scope, unlink: &Unlink) -> AuthResult<()> {
        // The documents may be those of an anonymous user of the account, or of one whom a node of release 0.6.0 has signed in.
        let search = Search { filter: doc! { "openid": &unlink.former }, limit: 1, ..Search::default() };
        let holders: Vec<UserRecord> = self.store.find(scope, USERS, search).await?;
        if !holders.is_empty() {
            return Ok(());
        }
        self.move_from_openid(scope, &unlink.former, &unlink.uid).await
    }
}
