//! Lets an administrator act as an end user. The user gets a short session that has no tokens, because every layer checks a user's
//! session.

use bson::doc;
use yunbase_base::call::{EndUser, LoginType, login_type_of};
use yunbase_base::collections::SESSIONS;

use crate::admin::Named;
use crate::error::{AuthError, AuthResult, Reason};
use crate::records::{SessionRecord, UserRecord};
use crate::store::Scope;
use crate::{Auth, random};

/// The session ends after this time even if its node fails. It exceeds the time limit of every function.
const LIFE_MS: i64 = 20 * 60_000;

impl Auth {
    /// Begins a session as the user with the id, user name, address or openid `name`.
    #[doc(hidden)]
    pub async fn begin_impersonation(&self, scope: &Scope, name: &str) -> AuthResult<EndUser> {
        let user = self.user_by_any(scope, name).await?;
        if user.disabled {
            let message =
                format!("user `{name:.64}` is disabled; enable the user, or choose another");
            return Err(AuthError::argument(message));
        }
        let login_type = match login_type_of(&user.created_from) {
            // The user has since chosen a name or verified an address.
            LoginType::Anonymous if !user.anonymous => LoginType::Username,
            login_type => login_type,
        };
        let session = SessionRecord {
            id: random::hex::<16>(&*self.random),
            openid: user.document_owner().to_owned(),
            uid: user.uid,
            login_type: login_type.as_str().to_owned(),
            credential_version: user.credential_version,
            rotates: false,
            generation: 0,
            // No secret has an empty hash.
            refresh_hash: Vec::new(),
            seed: Vec::new(),
            created_at_ms: scope.now_ms,
            refreshed_at_ms: scope.now_ms,
            expires_at_ms: scope.now_ms + LIFE_MS,
            ends_at_ms: Some(scope.now_ms + LIFE_MS),
            sudo_hash: Vec::new(),
            sudo_until_ms: 0,
        };
        self.store.insert(scope, SESSIONS, &session).await?;
        Ok(EndUser {
            uid: session.uid,
            openid: session.openid,
            login_type,
            session: session.id,
        })
    }

    /// Ends a session of [`Self::begin_impersonation`].
    #[doc(hidden)]
    pub async fn end_impersonation(&self, scope: &Scope, user: &EndUser) -> AuthResult<()> {
        self.end_session(scope, &user.session).await.map(drop)
    }

    /// Users choose their own names, so a name that equals another user's id or openid comes last.
    async fn user_by_any(&self, scope: &Scope, name: &str) -> AuthResult<UserRecord> {
        let is_missing = |found: &AuthResult<UserRecord>| matches!(found, Err(error) if error.reason == Reason::UserNotFound);
        let mut found = self.named(scope, Named::Uid(name)).await;
        if is_missing(&found) {
            found = self.first_user(scope, doc! { "openid": name }).await;
        }
        if is_missing(&found) {
            found = self.named(scope, Named::Username(name)).await;
        }
        if is_missing(&found) {
            let message = format!(
                "no user has the id, openid, name or address `{name:.64}`; see `yunbase user list`"
            );
            return Err(AuthError::new(Reason::UserNotFound, message));
        }
        found
    }
}
