//! Authentication and authorization: end users, [`operators`], secret [`keys`], the [`grpc`] authenticator and the
//! [`audit`] log.
//!
//! Users, sessions, signing keys and counters are documents in system collections, so all nodes agree on them at each
//! commit. Memory holds only caches of immutable data. This crate must never log a password, token, session key or secret.
//!
//! | modules | purpose |
//! |---|---|
//! | `users`, `sessions`, `records`, `store` | end users, their sessions and single-use refresh tokens |
//! | `jws`, `signing_keys`, `access_token` | ES256 access tokens and key rotation |
//! | `sign_in`, `tickets`, `wechat`, `wechat_apps` | anonymous, password, custom and WeChat sign-in |
//! | `passwords`, `throttle` | argon2id with bounded concurrency; delays after wrong passwords |
//! | `codes`, `contact` | codes by e-mail and SMS |
//! | `account_changes`, `addresses` | who may change how an account signs in; undoing a changed address |
//! | `owners` | a user's `_openid`, and moving documents when it changes |
//! | `lease` | whether watches, streams, jobs and upload URLs may go on |
//! | `removed_users` | deleting a user, and what is remembered for restores and erasures |
//! | `visits` | last visits and active users by day |
//! | `publishable` | keys for web pages |
//! | `rest`, `web_actions` | `/auth/v1`, `/auth/v2`, and the login actions of js-sdk 1 |
//! | `admin`, `resolve`, `service` | user administration and its gRPC service |

mod access_token;
mod account_changes;
pub mod addresses;
pub mod admin;
pub mod anonymous;
pub mod audit;
pub mod bans;
mod codes;
mod contact;
mod earlier_sessions;
mod error;
pub mod grpc;
mod impersonation;
mod jws;
pub mod keys;
mod known_as;
pub mod lease;
mod limits;
pub mod operators;
pub mod owners;
mod passwords;
pub mod publishable;
mod random;
pub mod records;
pub mod removed_users;
mod resolve;
pub mod rest;
pub mod service;
mod sessions;
mod sign_in;
mod signing_keys;
mod store;
pub mod sweep;
mod throttle;
mod tickets;
mod users;
mod verified_tokens;
pub mod visits;
mod web_actions;
pub(crate) mod wechat;
mod wechat_apps;

use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use moka::sync::Cache;

pub use access_token::AccessTokens;
pub use codes::{CODE_MINUTES, CodeSender};
pub use contact::Contact;
pub use error::{AuthError, AuthResult, Reason};
pub use known_as::KnownAs;
pub use limits::AuthLimits;
pub use random::{Random, SystemRandom};
pub use sessions::Credentials;
pub(crate) use sessions::{RefreshToken, equal, hash, keyed};
pub use signing_keys::new_signing_key;
pub use store::Scope;
pub(crate) use throttle::Counted;
pub use web_actions::{is_login_action, web_login_action};
pub use wechat::PhoneNumbers;
pub use wechat_apps::{WECHAT_PAY_URL, WECHAT_URL};

pub(crate) use passwords::Passwords;
pub(crate) use random::bytes as random_bytes;
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::call::{Execute, KeyDirectory as _};
use yunbase_base::clock::Clock;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::failure_kind::FailureKind;
use yunbase_base::secret_box::SecretBox;

use records::{AuthSettings, SETTINGS, SETTINGS_ID};
use signing_keys::SigningKeys;
use store::AuthStore;
use wechat::WechatClient;

/// Login of all environments, as one node carries it out.
pub struct Auth {
    store: AuthStore,
    audit: audit::Audit,
    map: SharedMap,
    clock: Arc<dyn Clock>,
    random: Arc<dyn Random>,
    limits: AuthLimits,
    verified_tokens: verified_tokens::VerifiedTokens,
    passwords: Passwords,
    signing: SigningKeys,
    wechat: WechatClient,
    secret_box: SecretBox,
    development_sign_in: bool,
    secrets: Cache<String, Arc<[u8]>>,
    code_sender: OnceLock<Weak<dyn CodeSender>>,
    phone_numbers: OnceLock<Weak<dyn PhoneNumbers>>,
    /// The keys that `note_browser_key` has recorded lately.
    browser_keys: Cache<String, ()>,
    /// Held by the one unlink of a user that may search an environment.
    unlink_turn: tokio::sync::Mutex<()>,
}

impl Auth {
    /// Login over the documents that `execute` reaches and the cluster that `map` shows.
    pub fn new(
        execute: Arc<dyn Execute>,
        map: SharedMap,
        clock: Arc<dyn Clock>,
        random: Arc<dyn Random>,
        limits: AuthLimits,
    ) -> Result<Self, rustls::Error> {
        Ok(Self {
            audit: audit::Audit::new(execute.clone(), clock.clone()),
            store: AuthStore::new(execute),
            secret_box: SecretBox::of_cluster(map.clone()),
            development_sign_in: false,
            map,
            clock,
            passwords: Passwords::new(&limits, random.clone()),
            signing: SigningKeys::new(limits.cache_entries_max),
            wechat: WechatClient::new(&limits)?,
            secrets: Cache::new(limits.cache_entries_max),
            code_sender: OnceLock::new(),
            phone_numbers: OnceLock::new(),
            browser_keys: Cache::builder()
                .max_capacity(limits.cache_entries_max)
                .time_to_live(Duration::from_secs(3600))
                .build(),
            unlink_turn: tokio::sync::Mutex::new(()),
            random,
            limits,
            verified_tokens: verified_tokens::VerifiedTokens::default(),
        })
    }

    /// Whether users of a Mini Program that is not configured may sign in without any proof. For development clusters only.
    pub fn with_development_sign_in(mut self, enabled: bool) -> Self {
        self.development_sign_in = enabled;
        self
    }

    /// A scope for work on `env` that has `timeout` left; refuses environments that do not exist or are not for users.
    pub fn scope(&self, env: &str, request_id: &str, timeout: Duration, address: Option<IpAddr>) -> AuthResult<Scope> {
        if env == CLUSTER_ENV || !self.map.has_env(env) {
            return Err(AuthError::argument("the environment does not exist; check the client's `env`")
                .with_kind(FailureKind::EnvironmentUnknown));
        }
        Ok(Scope {
            env: env.to_owned(),
            deadline: Instant::now() + timeout,
            request_id: request_id.to_owned(),
            now_ms: self.clock.now_unix_ms(),
            address: address.unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED)),
        })
    }

    /// What passwords are hashed and checked with: one bound for all that this node works on.
    pub(crate) fn passwords(&self) -> &Passwords {
        &self.passwords
    }

    /// Where unguessable values come from.
    pub(crate) fn random(&self) -> &dyn Random {
        &*self.random
    }

    /// Adds a change that the user `uid` has made to the audit log. The entry outlasts the user, so it has no client address.
    async fn audit_own(&self, scope: &Scope, uid: &str, act: Act) {
        let origin = Origin { by: format!("user:{uid}"), from: String::new(), request_id: scope.request_id.clone() };
        self.audit.record(&scope.env, &origin, act, audit::OK).await;
    }

    /// Makes what login of a new environment needs, so that its first sign-in finds it everywhere.
    pub async fn prepare(&self, scope: &Scope) -> AuthResult<()> {
        self.secret(scope).await?;
        self.signing_key(scope).await.map(drop)
    }

    /// The secret of the environment's login; drawn once in its life.
    async fn secret(&self, scope: &Scope) -> AuthResult<Arc<[u8]>> {
        let incarnation = self.map.incarnation(&scope.env);
        if let Some(secret) = self.secrets.get(&incarnation) {
            return Ok(secret);
        }
        let known: Option<AuthSettings> = self.store.get(scope, SETTINGS, SETTINGS_ID).await?;
        let settings = match known {
            Some(settings) => settings,
            None => {
                let drawn =
                    AuthSettings { id: SETTINGS_ID.to_owned(), secret: random::bytes::<32>(&*self.random).to_vec() };
                if self.store.insert(scope, SETTINGS, &drawn).await? {
                    drawn
                } else {
                    let other = self.store.get(scope, SETTINGS, SETTINGS_ID).await?;
                    other.ok_or_else(|| AuthError::internal("the login settings were not found"))?
                }
            }
        };
        let secret: Arc<[u8]> = settings.secret.into();
        self.secrets.insert(incarnation, secret.clone());
        Ok(secret)
    }
}

#[cfg(test)]
mod attempts_test;
#[cfg(test)]
mod flows_test;
#[cfg(test)]
mod policy_test;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
