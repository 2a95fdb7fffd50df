//! Operators: the people who administer the cluster or develop on it, through the command line or the console.
//!
//! Operators are documents in the cluster's own environment, so at each commit all nodes agree on the operators, their
//! permissions and their valid sessions. Every operator request reads both the operator and the session. Passwords are
//! hashed with argon2id; tokens are random and stored as hashes. Neither is ever logged.
//!
//! | module | purpose |
//! |---|---|
//! | `access` | the authenticated caller and its permission check |
//! | `gate` | applies that check to operations on environments and writes audit entries |
//! | `records`, `limits` | the documents; lifetimes and limits |
//! | `sessions` | sign-in, single-use refresh tokens, revocation that takes effect at its commit |
//! | `manage` | adding, changing and removing operators; the last owner cannot be removed |
//! | `first_run` | creating the first operator with a setup code |
//! | `qr_login` | signing in a browser from a phone that is already signed in |
//! | `wechat_sign_in` | signing in a browser from a linked WeChat account |
//! | `scan_slots` | the limit on pending scans of both kinds |
//! | `service`, `http` | the `Operators` gRPC service; HTTP sign-in for scripts |
//! | `sweep` | removes expired records |
//!
//! The permissions of each role are in [`yunbase_base::roles`]. [`crate::grpc`] identifies the caller from the metadata
//! of a call.

pub mod access;
pub mod first_run;
pub mod gate;
pub mod http;
pub mod limits;
pub mod manage;
pub mod qr_login;
pub mod records;
mod scan_slots;
pub mod service;
mod sessions;
pub mod sweep;
pub mod wechat_sign_in;

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use moka::sync::Cache;
use tokio::sync::Semaphore;

pub use limits::OperatorLimits;
pub use sessions::{SignedIn, is_access_token};

use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::call::Failure;
use yunbase_base::clock::Clock;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::roles::Action;

use crate::audit::Audit;
use crate::{Auth, AuthError, AuthResult, Reason, Scope};
use access::Operator;

/// The operators of a cluster, as one node knows them.
pub struct Operators {
    store: ClusterStore,
    pub(crate) auth: Arc<Auth>,
    audit: Arc<Audit>,
    clock: Arc<dyn Clock>,
    limits: OperatorLimits,
    timeout: Duration,
    /// Refused changes that were written down a moment ago.
    refusals: Cache<String, ()>,
    /// Whether this node has seen one.
    has_operators: AtomicBool,
    /// Places for browsers that wait to be let in.
    scans_waiting: Semaphore,
}

impl Operators {
    /// Operators whose documents are in `store`; `auth` hashes their passwords and slows down who guesses them. Each
    /// request takes at most `timeout`.
    pub fn new(
        store: ClusterStore,
        auth: Arc<Auth>,
        audit: Arc<Audit>,
        clock: Arc<dyn Clock>,
        limits: OperatorLimits,
        timeout: Duration,
    ) -> Self {
        Self {
            store,
            auth,
            audit,
            clock,
            refusals: Cache::builder()
                .max_capacity(limits.refusals_max)
                .time_to_live(Duration::from_secs(limits.refusal_interval_s))
                .build(),
            has_operators: AtomicBool::new(false),
            scans_waiting: Semaphore::new(limits.scans_waiting_max),
            limits,
            timeout,
        }
    }

    /// The audit log.
    pub fn audit(&self) -> &Arc<Audit> {
        &self.audit
    }

    /// A scope for the counters of wrong passwords, which are kept where operators are.
    fn scope(&self, request_id: &str, address: Option<IpAddr>) -> Scope {
        Scope {
            env: CLUSTER_ENV.to_owned(),
            deadline: Instant::now() + self.timeout,
            request_id: request_id.to_owned(),
            now_ms: self.clock.now_unix_ms(),
            address: address.unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED)),
        }
    }

    /// Writes down that an operator was refused a change, once in a while for each kind.
    pub async fn refused(
        &self,
        origin: &Origin,
        operator: &Operator,
        action: Action,
        env: Option<&str>,
        failure: &Failure,
    ) {
        if !action.is_change() {
            return;
        }
        let env = env.unwrap_or(CLUSTER_ENV);
        let key = format!("{}\n{}\n{env}", operator.name, action.name());
        if self.refusals.contains_key(&key) {
            return;
        }
        self.refusals.insert(key, ());
        let act = Act::new("operator.refused", action.name()).with(format!("in {env}"));
        self.audit.record(CLUSTER_ENV, origin, act, &failure.code).await;
    }
}

fn unavailable(message: &str) -> AuthError {
    AuthError::new(Reason::Unavailable, message)
}

/// What the clients get for a change that another one came in between of again and again.
fn busy<T>() -> AuthResult<T> {
    Err(unavailable("operators are being modified by another request; try again"))
}

#[cfg(test)]
mod log_test;
#[cfg(test)]
mod manage_test;
#[cfg(test)]
mod qr_login_test;
#[cfg(test)]
mod sessions_test;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
