//! Leases: whether work that was admitted a while ago may go on.
//!
//! Watches, streams, jobs, upload URLs and view tokens outlast the request that authenticated them. Each has a [`Lease`], which
//! ends with its credential, its environment or its target. A check that gets no answer, as without a quorum, is
//! [`Lapse::Unknown`]: it admits nothing new, and must never be reported as a sign-out.

mod polls;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use yunbase_base::call::{Caller, EndUser, Failure, KeyDirectory, LoginType, Retry, SecretKey};
use yunbase_base::clock::now_ms;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::policy::names::APPSECRET;
use yunbase_base::roles::{Action, Place};

pub use self::polls::Polls;
use crate::operators::Operators;
use crate::operators::access::{Access, Operator};
use crate::{Auth, AuthError, Reason, Scope, keyed};

/// Followed by an appid, this is the key id of a caller who has proved to know that Mini Program's AppSecret.
pub const APPID_PREFIX: &str = "appid:";

/// Longest that a check waits for the database.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);
/// Longest that a check waits to learn of a key or an environment that another node has just created.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);

/// The credential that a lease depends on. It has no secret, so a signed token may carry it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Holder {
    /// None that can be revoked.
    Nobody,
    /// The session of an end user, or a publishable key.
    User {
        /// Empty for a publishable key.
        uid: String,
        /// The user's `_openid`. Work that was admitted under it ends when the user gives it up.
        openid: String,
        /// With this, the serialized form is an [`EndUser`], to whom an upload applies the storage rules again. The tickets of
        /// release 0.5.0 and earlier lack it.
        login_type: Option<LoginType>,
        /// The session's id.
        session: String,
    },
    /// The id of a secret key.
    Key(String),
    /// The session of an operator.
    Operator {
        /// The operator's name.
        name: String,
        /// The session's id.
        session: String,
    },
    /// The AppSecret of a Mini Program.
    AppSecret {
        /// The Mini Program.
        appid: String,
        /// Changes when the secret is replaced.
        fingerprint: String,
    },
}

impl Holder {
    /// The credential of `caller`, who has signed in as `operator` if that is given.
    pub fn of(caller: &Caller, operator: Option<&Arc<Operator>>) -> Self {
        match (caller, operator) {
            (_, Some(operator)) => Self::Operator { name: operator.name.clone(), session: operator.session.clone() },
            (Caller::User(user), None) => Self::of_user(user),
            (Caller::Administrator { key_id }, None) => Self::Key(key_id.clone()),
            (Caller::System, None) => Self::Nobody,
        }
    }

    /// The session of `user`.
    pub fn of_user(user: &EndUser) -> Self {
        Self::User {
            uid: user.uid.clone(),
            openid: user.openid.clone(),
            login_type: Some(user.login_type),
            session: user.session.clone(),
        }
    }
}

/// What the work is done with, such as a function. It exists while one of `collections` has a document of its name.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Target {
    /// System collections of the environment.
    pub collections: &'static [&'static str],
    /// The `_id` of the document.
    pub name: String,
}

/// Why a lease is not known to be valid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Lapse {
    /// The work must stop.
    Ended(Failure),
    /// The cluster gave no answer. Open work may go on, and the failure is retryable.
    Unknown(Failure),
}

impl From<Lapse> for Failure {
    fn from(lapse: Lapse) -> Self {
        let (Lapse::Ended(failure) | Lapse::Unknown(failure)) = lapse;
        failure
    }
}

impl From<AuthError> for Lapse {
    fn from(error: AuthError) -> Self {
        match error.reason {
            Reason::Unauthenticated | Reason::TokenExpired | Reason::UserBlocked => Self::Ended(error.into()),
            _ => Self::Unknown(Failure::new(
                ErrorCode::ServerTimeout,
                format!("cannot verify the caller's access: {}", error.message),
                Retry::Safe,
            )),
        }
    }
}

fn ended(code: ErrorCode, message: impl Into<String>) -> Lapse {
    Lapse::Ended(Failure::new(code, message, Retry::Never))
}

/// Grants leases, and looks up their credentials.
#[derive(Clone)]
pub struct Leases {
    /// Secret keys and environments.
    pub keys: Arc<dyn KeyDirectory>,
    /// `None` where nobody signs in. End users, AppSecrets and targets are then not checked.
    pub auth: Option<Arc<Auth>>,
    /// `None` where no operator is admitted.
    pub operators: Option<Arc<Operators>>,
}

impl Leases {
    /// A lease for `holder` to do `action` in the environment that is named `env` now.
    pub fn grant(&self, env: &str, holder: Holder, action: Action) -> Lease {
        Lease {
            leases: self.clone(),
            terms: Terms {
                env: env.to_owned(),
                env_created_at_ms: self.keys.env_created_at_ms(env),
                holder,
                action,
                target: None,
            },
        }
    }

    /// The credential that is the present AppSecret of `appid`.
    pub async fn app_secret(&self, env: &str, appid: &str) -> Result<Holder, Lapse> {
        let Some((auth, scope)) = self.scope(env)? else {
            return Ok(Holder::Nobody);
        };
        let is_allowed = auth.map.policy(env).unwrap_or_default().allows(APPSECRET);
        let app = auth.wechat_app(&scope, appid).await?;
        let app = app.filter(|_| is_allowed).ok_or_else(app_secret_revoked)?;
        // Keyed with the environment's own secret, so that guesses cannot be tested against it.
        let key = auth.secret(&scope).await?;
        let digest = keyed(&key, &[b"AppSecret fingerprint:", app.secret.as_bytes()]);
        Ok(Holder::AppSecret { appid: app.appid, fingerprint: hex::encode(&digest[..8]) })
    }

    fn scope(&self, env: &str) -> Result<Option<(&Auth, Scope)>, Lapse> {
        let Some(auth) = self.auth.as_deref() else {
            return Ok(None);
        };
        let scope = auth.scope(env, "lease", CHECK_TIMEOUT, None);
        Ok(Some((auth, scope.map_err(|_| env_deleted(env))?)))
    }
}

/// The key with this id, unless it has been revoked or has expired.
pub(crate) async fn key_in_force(keys: &Arc<dyn KeyDirectory>, id: &str) -> Result<SecretKey, Lapse> {
    let confirmed = keys.until_confirmed().await;
    let mut key = keys.find(id);
    if key.is_none() {
        keys.catch_up(Instant::now() + CATCH_UP_TIMEOUT).await;
        key = keys.find(id);
    }
    let key = key.filter(|key| key.in_force(now_ms()));
    let key = key.ok_or_else(|| ended(ErrorCode::InvalidAccessToken, "the key has been revoked"))?;
    confirmed.map(|()| key).map_err(Lapse::Unknown)
}

fn env_deleted(env: &str) -> Lapse {
    let message = format!("environment `{env}` has been deleted");
    ended(ErrorCode::InvalidEnv, message)
}

fn app_secret_revoked() -> Lapse {
    let message = "the AppSecret has been replaced, or no longer gives access to the environment";
    ended(ErrorCode::InvalidAccessToken, message)
}

/// Everything that a lease depends on.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Terms {
    env: String,
    /// Distinguishes the environment from a later one of its name.
    env_created_at_ms: Option<i64>,
    holder: Holder,
    /// What an operator's roles must still allow.
    action: Action,
    target: Option<Target>,
}

/// The right to go on with one piece of open work.
#[derive(Clone)]
pub struct Lease {
    leases: Leases,
    terms: Terms,
}

impl Lease {
    /// The same lease, which also ends when `target` is deleted.
    pub fn with_target(mut self, target: Target) -> Self {
        self.terms.target = Some(target);
        self
    }

    /// Whether the lease is valid at this moment. Sessions are read linearizably, and keys from this node's confirmed cluster map.
    pub async fn check(&self) -> Result<(), Lapse> {
        self.check_env()?;
        self.check_holder().await?;
        self.check_target().await
    }

    fn check_env(&self) -> Result<(), Lapse> {
        let (keys, env) = (&self.leases.keys, &self.terms.env);
        if keys.has_env(env) && keys.env_created_at_ms(env) == self.terms.env_created_at_ms {
            return Ok(());
        }
        Err(env_deleted(env))
    }

    async fn check_holder(&self) -> Result<(), Lapse> {
        let (leases, env) = (&self.leases, self.terms.env.as_str());
        let access = match &self.terms.holder {
            Holder::Nobody => return Ok(()),
            Holder::User { uid, openid, session, .. } => {
                let Some((auth, scope)) = leases.scope(env)? else {
                    return Ok(());
                };
                let user = EndUser {
                    uid: uid.clone(),
                    openid: openid.clone(),
                    login_type: LoginType::Anonymous,
                    session: session.clone(),
                };
                return Ok(auth.check_session(&scope, &user).await?);
            }
            Holder::AppSecret { appid, .. } => {
                let is_same = leases.app_secret(env, appid).await? == self.terms.holder;
                return is_same.then_some(()).ok_or_else(app_secret_revoked);
            }
            Holder::Key(id) => {
                let SecretKey { id, env, is_read_only, .. } = key_in_force(&leases.keys, id).await?;
                Access::Key { id, env, is_read_only }
            }
            Holder::Operator { name, session } => {
                let operators = leases.operators.as_ref().ok_or_else(|| {
                    let message = "operators may not use this endpoint; use a key";
                    ended(ErrorCode::PermissionDenied, message)
                })?;
                let operator = Operator { name: name.clone(), grants: Vec::new(), session: session.clone() };
                Access::Operator(operators.again(&operator).await?)
            }
        };
        let allowed = access.check(self.terms.action, Place::Environment(env));
        allowed.map_err(Lapse::Ended)
    }

    async fn check_target(&self) -> Result<(), Lapse> {
        #[derive(Deserialize)]
        struct Present {}

        let Some(Target { collections, name }) = &self.terms.target else {
            return Ok(());
        };
        let Some((auth, scope)) = self.leases.scope(&self.terms.env)? else {
            return Ok(());
        };
        for collection in *collections {
            let found: Option<Present> = auth.store.get(&scope, collection, name).await?;
            if found.is_some() {
                return Ok(());
            }
        }
        let message = format!("`{name:.64}` has been deleted");
        Err(ended(ErrorCode::PathNotFound, message))
    }
}
