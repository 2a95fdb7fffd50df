//! Decides whether a signed-in user may change how the account signs in: its name, password, addresses and linked accounts.
//!
//! Such a change outlasts the session, so a session alone is not enough. It also ends anonymity, so it is a sign-up.

use bson::doc;
use yunbase_base::call::LoginType;
use yunbase_base::collections::SESSIONS;
use yunbase_base::policy::names;

use crate::Auth;
use crate::error::{AuthError, AuthResult, Reason};
use crate::records::UserRecord;
use crate::store::Scope;

/// What is added, replaced or removed.
#[derive(Clone, Copy)]
pub(crate) enum Change {
    Name,
    Password,
    Address,
    Wechat,
    CustomId,
}

impl Auth {
    /// Refuses `change` unless the user has signed in or confirmed the session recently, or gives the `password`. An anonymous
    /// user has nothing to prove, but needs the sign-up that gives the same account.
    pub(crate) async fn authorize_change(
        &self,
        scope: &Scope,
        (user, session): (&UserRecord, &str),
        change: Change,
        password: Option<&str>,
    ) -> AuthResult<()> {
        if user.anonymous {
            self.require_sign_up(scope, change)?;
            // A sign-up can take several requests, and the user may be anonymous only in the first.
            let confirmed = doc! { "sudo_until_ms": scope.now_ms + self.limits.sudo_ms };
            let filter = doc! { "_id": session };
            return self.store.set_all(scope, SESSIONS, filter, confirmed).await;
        }
        self.require_recent_proof(scope, (user, session), password).await
    }

    /// Refuses unless the user has signed in or confirmed the session recently, or gives the `password`.
    pub(crate) async fn require_recent_proof(
        &self,
        scope: &Scope,
        (user, session): (&UserRecord, &str),
        password: Option<&str>,
    ) -> AuthResult<()> {
        // js-sdk sends neither a password nor a `sudo_token` with most of these requests.
        let is_recent = self.live_session(scope, session).await?.is_some_and(|session| {
            let after_sign_in_ms = session.created_at_ms + self.limits.sudo_ms;
            scope.now_ms < after_sign_in_ms.max(session.sudo_until_ms)
        });
        match password {
            _ if is_recent => Ok(()),
            Some(password) if user.password.is_some() => self.prove_password(scope, user, password).await,
            _ => Err(AuthError::new(
                Reason::PermissionDenied,
                format!(
                    "this change requires a sign-in within the last {} minutes; sign in again, or confirm the session with /auth/v1/user/sudo",
                    self.limits.sudo_ms / 60_000
                ),
            )),
        }
    }

    fn require_sign_up(&self, scope: &Scope, change: Change) -> AuthResult<()> {
        match change {
            Change::Address => self.require_enabled(scope, names::CODE_SIGN_UP),
            // It signs in only together with a name or an address.
            Change::Password if self.map.allows(&scope.env, names::CODE_SIGN_UP) => Ok(()),
            Change::Name | Change::Password => {
                self.require_enabled(scope, names::SIGN_UP)?;
                self.require_method(scope, LoginType::Username)
            }
            Change::Wechat => self.require_method(scope, LoginType::Wechat),
            Change::CustomId => self.require_method(scope, LoginType::Custom),
        }
    }
}
