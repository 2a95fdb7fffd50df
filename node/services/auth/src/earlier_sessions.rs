//! Ends the sessions that an unlinked WeChat account or custom id kept under releases before 0.5.0.
//!
//! An unlink now ends them. A session that was stored without `link_checked` is checked once, at its next
//! refresh, so that those of a restored backup are covered too.

use bson::{Document, doc};
use serde::Serialize;
use yunbase_base::call::{LoginType, login_type_of};
use yunbase_base::collections::SESSIONS;

use crate::Auth;
use crate::error::AuthResult;
use crate::records::{IdentityRecord, SessionRecord, USERS, UserRecord};
use crate::store::{PAGE_MAX, Scope, Search};
use crate::users::CUSTOM_PREFIX;

/// Allows for the clocks of nodes, and for concurrent first sign-ins.
const CLOCK_MARGIN_MS: i64 = 60_000;

/// A session as it is stored.
#[derive(Serialize)]
pub(crate) struct StoredSession<'a> {
    #[serde(flatten)]
    session: &'a SessionRecord,
    link_checked: bool,
}

impl<'a> StoredSession<'a> {
    /// The record of a session that begins now.
    pub(crate) fn new(session: &'a SessionRecord) -> Self {
        Self { session, link_checked: true }
    }
}

/// Whether the user still has an identity that can have begun the session.
fn has_origin(session: &SessionRecord, user: &UserRecord, identities: &[IdentityRecord]) -> bool {
    let prefix = match login_type_of(&session.login_type) {
        // An openid or a unionid.
        LoginType::Wechat => "wechat",
        LoginType::Custom => CUSTOM_PREFIX,
        _ => return true,
    };
    // An anonymous session takes the method of a later link.
    let linked_by_ms = match login_type_of(&user.created_from) {
        LoginType::Anonymous => i64::MAX,
        _ => session.created_at_ms + CLOCK_MARGIN_MS,
    };
    identities.iter().any(|one| one.id.starts_with(prefix) && one.created_at_ms <= linked_by_ms)
}

impl Auth {
    /// Checks the user's sessions before an unlink, whose record would afterwards count against them.
    pub(crate) async fn check_earlier_sessions(&self, scope: &Scope, user: &UserRecord) -> AuthResult<()> {
        let search = Search {
            filter: doc! { "uid": &user.uid, "link_checked": { "$exists": false } },
            limit: PAGE_MAX,
            ..Search::default()
        };
        let sessions: Vec<SessionRecord> = self.store.find(scope, SESSIONS, search).await?;
        for session in &sessions {
            if self.may_outlive_link(scope, user, session).await? {
                self.end_session(scope, &session.id).await?;
            }
        }
        Ok(())
    }

    /// Whether `session` may be that of an account which `user` has unlinked. A session that passes is not checked again.
    pub(crate) async fn may_outlive_link(
        &self,
        scope: &Scope,
        user: &UserRecord,
        session: &SessionRecord,
    ) -> AuthResult<bool> {
        if user.anonymous {
            return Ok(false);
        }
        let stored: Option<Document> = self.store.get(scope, SESSIONS, &session.id).await?;
        if stored.is_none_or(|stored| stored.contains_key("link_checked")) {
            return Ok(false);
        }
        // Release 0.4.0 gave the sessions of an unlinked WeChat account another method, so they look like the user's own.
        let account: Option<Document> = self.store.get(scope, USERS, &user.uid).await?;
        let has_unlinked = account.is_some_and(|account| account.contains_key("former_openid"));
        if has_unlinked || !has_origin(session, user, &self.identities(scope, &user.uid).await?) {
            return Ok(true);
        }
        let (filter, set) = (doc! { "_id": &session.id }, doc! { "link_checked": true });
        self.store.set_all(scope, SESSIONS, filter, set).await?;
        Ok(false)
    }
}
