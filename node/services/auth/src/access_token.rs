//! Access tokens: their claims, and verification within the process.
//!
//! A token proves who signed in and when. Whether that sign-in is still valid is checked against its session
//! ([`Auth::check_session`]), because a revocation must take effect at its commit, not when the token expires.

use std::sync::Arc;

use bson::doc;
use serde::{Deserialize, Serialize};
use yunbase_base::call::{EndUser, Failure, TokenVerifier, login_type_of};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::collections::SESSIONS;

use crate::Auth;
use crate::error::{AuthError, AuthResult, Reason};
use crate::limits::AuthLimits;
use crate::records::{SessionRecord, UserRecord};
use crate::sessions::{equal, session_ended, token_hash};
use crate::store::Scope;
use crate::verified_tokens::{Verified, VerifiedTokens};

/// Who gives out the tokens.
const ISSUER: &str = "yunbase";
/// Scope of a user whom nobody has proved to be; the clients look for this word.
pub(super) const ANONYMOUS: &str = "anonymous";
/// Scope of every other user.
pub(super) const USER: &str = "user";

/// What an access token says.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Claims {
    pub(super) iss: String,
    /// The environment, and nothing but one: a list would let a token open several.
    pub(super) aud: String,
    /// The user's id.
    pub(super) sub: String,
    /// Seconds since 1970, as the standard wants.
    pub(super) iat: i64,
    pub(super) exp: i64,
    pub(super) scope: String,
    /// The session.
    pub(super) sid: String,
    pub(super) login_type: String,
    pub(super) openid: String,
}

impl Auth {
    /// A new access token under `session`.
    pub(super) async fn access_token(
        &self,
        scope: &Scope,
        user: &UserRecord,
        session: &SessionRecord,
    ) -> AuthResult<String> {
        let key = self.signing_key(scope).await?;
        let claims = Claims {
            iss: ISSUER.to_owned(),
            aud: scope.env.clone(),
            sub: user.uid.clone(),
            iat: scope.now_ms / 1000,
            exp: (scope.now_ms + self.limits.access_token_ms) / 1000,
            scope: if user.anonymous { ANONYMOUS } else { USER }.to_owned(),
            sid: session.id.clone(),
            login_type: session.login_type.clone(),
            openid: session.openid.clone(),
        };
        let token = key.sign(&claims).map_err(AuthError::internal)?;
        if token.len() > self.limits.access_token_bytes_max {
            return Err(AuthError::internal("the access token is too long"));
        }
        // For `restored_claims`.
        let issued = doc! { "access_hash": token_hash(&token) };
        let filter = doc! { "_id": &session.id };
        self.store.set_all(scope, SESSIONS, filter, issued).await?;
        Ok(token)
    }

    /// The user that holds `token`, if its session is valid. Handlers call this before they serve an end user.
    ///
    /// It also accepts two kinds of token that the [`verifier`](Self::verifier) and [`Self::check_session`] ask to be
    /// refreshed: one with a former `_openid`, and one from the cluster that a restore has replaced.
    pub async fn end_user(&self, scope: &Scope, token: &str) -> AuthResult<Arc<EndUser>> {
        let verifier = self.verifier();
        let claims = match verifier.prove(&scope.env, token) {
            Err(error) if error.reason == Reason::TokenExpired => {
                self.restored_claims(scope, token).await?.ok_or(error)?
            }
            proved => proved?.claims.clone(),
        };
        verifier.check_time(&claims, scope.now_ms)?;
        let session = self.live_session(scope, &claims.sid).await?;
        let session = session.filter(|session| session.uid == claims.sub);
        let session = session.ok_or_else(session_ended)?;
        Ok(Arc::new(EndUser {
            uid: session.uid,
            openid: session.openid,
            login_type: login_type_of(&session.login_type),
            session: session.id,
        }))
    }

    /// The claims of a token whose signing key was lost, if a restored session has the token's hash. No backup holds that key.
    async fn restored_claims(&self, scope: &Scope, token: &str) -> AuthResult<Option<Claims>> {
        // A rotation withdraws the first key, and must revoke these tokens too.
        let keys = self.published_keys(&scope.env);
        let is_rotated = keys.first().is_some_and(|key| key.number > 1);
        // A copy's sessions know the tokens of the original. One for this name is therefore from an earlier environment.
        let is_copy = self.map.lifecycle().restored.get(&scope.env).is_some_and(|last| last.has_copied_sessions);
        let Some(claims) = unproven(token).filter(|_| !is_rotated && !is_copy) else {
            return Ok(None);
        };
        let session: Option<bson::Document> = self.store.get(scope, SESSIONS, &claims.sid).await?;
        let session = session.unwrap_or_default();
        let known = session.get_str("access_hash").unwrap_or_default();
        Ok(equal(known.as_bytes(), token_hash(token).as_bytes()).then_some(claims))
    }

    /// Checks tokens by what this node knows of the cluster.
    pub fn verifier(&self) -> AccessTokens {
        AccessTokens { map: self.map.clone(), limits: self.limits.clone(), verified: self.verified_tokens.clone() }
    }
}

/// Checks access tokens against the keys in the cluster map.
#[derive(Clone)]
pub struct AccessTokens {
    map: SharedMap,
    limits: AuthLimits,
    verified: VerifiedTokens,
}

impl AccessTokens {
    /// Checks by the keys in `map`.
    pub fn new(map: SharedMap, limits: AuthLimits) -> Self {
        Self { map, limits, verified: VerifiedTokens::default() }
    }

    /// A token that this environment has signed, however long ago.
    pub(super) fn prove(&self, env: &str, token: &str) -> AuthResult<Arc<Verified>> {
        if token.len() > self.limits.access_token_bytes_max {
            return Err(refused());
        }
        let map = self.map.get();
        let keys = map.signing_keys.get(env);
        let verified = keys.and_then(|keys| self.verified.verify(token, keys));
        let verified = verified.ok_or_else(|| self.unverified(env, token))?;
        if verified.claims.iss != ISSUER || verified.claims.aud != env {
            return Err(refused());
        }
        Ok(verified)
    }

    /// The refusal of a token that none of the keys has signed. One from before a restore may be from the cluster that made the
    /// backup, and clients use their refresh tokens only if it counts as expired.
    fn unverified(&self, env: &str, token: &str) -> AuthError {
        let restored_ms = self.map.lifecycle().restored.get(env).map(|last| last.at_ms);
        match (unproven(token), restored_ms) {
            (Some(claims), Some(restored_ms))
                if claims.aud == env && claims.iat <= (restored_ms + self.limits.clock_skew_ms) / 1000 =>
            {
                let message = "the access token was issued before the environment was restored; refresh it";
                AuthError::new(Reason::TokenExpired, message)
            }
            _ => refused(),
        }
    }

    fn check_time(&self, claims: &Claims, now_ms: i64) -> AuthResult<()> {
        let skew_s = self.limits.clock_skew_ms / 1000;
        let now_s = now_ms / 1000;
        if claims.iat > now_s + skew_s {
            return Err(refused());
        }
        if claims.exp + skew_s <= now_s {
            return Err(AuthError::new(Reason::TokenExpired, "the access token has expired: refresh it"));
        }
        Ok(())
    }
}

impl TokenVerifier for AccessTokens {
    fn verify(&self, env: &str, token: &str, now_ms: i64) -> Result<Arc<EndUser>, Failure> {
        let verified = self.prove(env, token)?;
        self.check_time(&verified.claims, now_ms)?;
        Ok(verified.user.clone())
    }
}

fn refused() -> AuthError {
    AuthError::unauthenticated("the access token is not valid in this environment: sign in again")
}

/// What a token says; nothing of it is proved.
fn unproven(token: &str) -> Option<Claims> {
    jsonwebtoken::dangerous::insecure_decode_claims(token).ok()
}

/// The environment that a token claims to be for; nothing of it is proved.
pub(super) fn claimed_env(token: &str) -> Option<String> {
    #[derive(Deserialize)]
    struct Audience {
        aud: String,
    }
    jsonwebtoken::dangerous::insecure_decode_claims::<Audience>(token).ok().map(|claims| claims.aud)
}
