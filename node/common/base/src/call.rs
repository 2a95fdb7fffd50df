//! A request as the layers behind the gateway see it: the caller, environment, operation and deadline.
//!
//! The endpoint authenticates the caller. Code behind the endpoints never parses a token or a signature.

use std::borrow::Cow;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;

use serde::{Deserialize, Serialize};
use yunbase_docdb_core::ErrorKind;
pub use yunbase_docdb_core::SessionSequence;
use yunbase_docdb_core::op::{Op, OpReply};

use crate::cluster::records::CLUSTER_ENV;
use crate::collections::FILES;
use crate::error_code::ErrorCode;
use crate::failure_kind::FailureKind;
use crate::joins::joined_by;

/// The caller, as authenticated by the endpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Caller {
    /// Holds a secret key of the environment (or of the whole cluster): collection rules do not apply.
    Administrator {
        /// The public half of the key, for logs and audit.
        key_id: String,
    },
    /// An end user of the environment: its collection rules decide.
    User(Arc<EndUser>),
    /// The node itself: import of its own metadata, index builders.
    System,
}

/// An end user as an access token proves it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndUser {
    /// The `_id` of the user's document.
    pub uid: String,
    /// What `_openid` of the user's documents is: the WeChat openid where there is one, else `uid`.
    pub openid: String,
    /// How the user signed in.
    pub login_type: LoginType,
    /// The `_id` of the sign-in session. A session that was revoked opens nothing any more.
    pub session: String,
}

/// How the `openid` of a visitor begins.
pub const VISITOR_PREFIX: &str = "visitor:";

impl EndUser {
    /// Whether the caller has a publishable key instead of an account.
    pub fn is_visitor(&self) -> bool {
        self.uid.is_empty() && self.openid.starts_with(VISITOR_PREFIX)
    }
}

/// How an end user signed in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum LoginType {
    /// Without any proof of identity.
    Anonymous,
    /// User name and password.
    Username,
    /// E-mail address.
    Email,
    /// Phone number.
    Phone,
    /// A ticket of the developer's own server.
    Custom,
    /// WeChat Mini Program login.
    Wechat,
}

impl LoginType {
    /// All of them.
    pub const ALL: [Self; 6] = [Self::Anonymous, Self::Username, Self::Email, Self::Phone, Self::Custom, Self::Wechat];

    /// As rules (`auth.loginType`) and `auth.getUserInfo` spell it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Anonymous => "ANONYMOUS",
            Self::Username => "USERNAME",
            Self::Email => "EMAIL",
            Self::Phone => "PHONE",
            Self::Custom => "CUSTOM",
            Self::Wechat => "WECHAT",
        }
    }
}

/// How fresh a read must be.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReadLevel {
    /// Sees every write acknowledged before it began.
    #[default]
    Linearizable,
    /// From the leader under its lease.
    Lease,
    /// From this node's replica as it is.
    Stale,
}

/// One authenticated request.
#[derive(Debug, Clone)]
pub struct Call {
    /// Who asks.
    pub caller: Caller,
    /// The environment to act on.
    pub env: String,
    /// What to do.
    pub op: Op,
    /// The caller's own exactly-once name; without it the node uses a session of its own.
    pub session: Option<SessionSequence>,
    /// Freshness of reads.
    pub read_level: ReadLevel,
    /// When the caller stops waiting.
    pub deadline: Instant,
    /// Travels through logs and into every error.
    pub request_id: String,
}

/// What a caller may do after a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Retry {
    /// The same request fails the same way.
    Never,
    /// Nothing happened: try again.
    Safe,
    /// Unknown outcome: only a retry under the same session and sequence settles it.
    SameSequence,
}

/// A failed request, ready for any surface.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{code}: {message}")]
pub struct Failure {
    /// The code that the CloudBase clients know.
    pub code: Cow<'static, str>,
    /// One sentence that says what to do. It is only for people: decide by the code or the kind.
    pub message: String,
    /// Whether a retry makes sense.
    pub retry: Retry,
    /// What went wrong, where something decides by more than the code.
    pub kind: Option<Box<FailureKind>>,
}

impl Failure {
    /// A failure of class `code`.
    pub fn new(code: impl Into<Cow<'static, str>>, message: impl Into<String>, retry: Retry) -> Self {
        Self { code: code.into(), message: message.into(), retry, kind: None }
    }

    /// The same failure with a kind.
    pub fn with_kind(self, kind: impl Into<FailureKind>) -> Self {
        Self { kind: Some(Box::new(kind.into())), ..self }
    }

    /// The kind, if it has one.
    pub fn kind(&self) -> Option<&FailureKind> {
        self.kind.as_deref()
    }

    /// The kind, if it is one of the database's.
    pub fn database_kind(&self) -> Option<&ErrorKind> {
        match self.kind()? {
            FailureKind::Database(kind) => Some(kind),
            _ => None,
        }
    }

    /// The code, if this release knows it.
    pub fn known_code(&self) -> Option<ErrorCode> {
        ErrorCode::parse(&self.code)
    }
}

impl Failure {
    /// Whether a group refused the request because its environment is moving or has moved. The node retries such requests.
    pub fn is_moved(&self) -> bool {
        self.code == ErrorCode::InvalidEnv && self.retry == Retry::Safe
    }
}

impl From<yunbase_docdb_core::Error> for Failure {
    fn from(error: yunbase_docdb_core::Error) -> Self {
        let retry = match error.code {
            // The state machine did not know the session, so this attempt did nothing. The caller must track whether an
            // earlier attempt took effect.
            yunbase_docdb_core::ErrorCode::SessionExpired => Retry::Safe,
            // Nothing happened; the router compiles the rules again and tries again.
            yunbase_docdb_core::ErrorCode::AccessChanged => Retry::Safe,
            // Nothing happened; the environment is in another group.
            yunbase_docdb_core::ErrorCode::InvalidEnv => Retry::Safe,
            _ => Retry::Never,
        };
        let kind = error.kind.map(|kind| Box::new(FailureKind::Database(*kind)));
        Self { kind, ..Self::new(error.code.as_str(), error.message, retry) }
    }
}

/// The future of a running call.
pub type CallFuture = Pin<Box<dyn Future<Output = Result<OpReply, Failure>> + Send>>;

/// Executes calls. Implemented by this node's router, and by fakes in tests.
pub trait Execute: Send + Sync + 'static {
    /// Carries out `call`, wherever in the cluster that happens, and answers by its deadline.
    fn execute(&self, call: Call) -> CallFuture;

    /// Reads one of the node's own documents, if this node's replica is known to be as current as `lookup` asks. `None` leaves the
    /// read, and any error, to [`Self::execute`].
    fn find_at_once(&self, _lookup: Lookup<'_>) -> Option<Found> {
        None
    }
}

/// A read of a system collection by `_id`.
#[derive(Clone, Copy)]
pub struct Lookup<'a> {
    /// The environment.
    pub env: &'a str,
    /// The system collection.
    pub collection: &'a str,
    /// The `_id` of the document.
    pub id: &'a str,
    /// How current the answer must be.
    pub level: ReadLevel,
}

/// The document of a [`Lookup`], if it exists.
pub type Found = Option<bson::RawDocumentBuf>;

/// Prefixes of the names of system collections.
const SYSTEM_PREFIXES: [&str; 2] = ["_sys.", "_cluster."];

/// Whether a collection of this name is the system's.
pub fn is_system(collection: &str) -> bool {
    SYSTEM_PREFIXES.iter().any(|prefix| collection.starts_with(prefix))
}

/// Whether an operation is about collections of the system, or is one that only the node may issue.
fn concerns_system(op: &Op) -> bool {
    match op {
        Op::Commit(transaction) => transaction.collections().any(is_system),
        Op::CommitChecked(checked) => checked.collections().any(is_system),
        Op::RenameCollection { collection, to } => is_system(collection) || is_system(to),
        Op::DescribeCollections { collections } => collections.iter().any(|name| is_system(name)),
        Op::History { .. } | Op::Manage(_) => true,
        Op::Explain(inner)
        | Op::Guarded { op: inner, .. }
        | Op::GuardedJoin { op: inner, .. }
        | Op::Positioned(inner) => concerns_system(inner),
        op => op.collection().is_some_and(is_system),
    }
}

/// Whether an operation joins collections of the system to another.
fn joins_system(op: &Op) -> Result<bool, Failure> {
    match op {
        Op::Aggregate { pipeline, .. } => Ok(joined_by(pipeline)?.iter().any(|name| is_system(name))),
        Op::Explain(inner)
        | Op::Guarded { op: inner, .. }
        | Op::GuardedJoin { op: inner, .. }
        | Op::Positioned(inner) => joins_system(inner),
        _ => Ok(false),
    }
}

/// Whether an operation is the system's housekeeping, rather than about the data of an app.
pub fn is_housekeeping(env: &str, op: &Op) -> bool {
    env == CLUSTER_ENV || concerns_system(op)
}

/// Refuses system collections to everybody but the node itself: they hold password hashes and signing keys, and what
/// they say is believed. The same goes for [`Op::History`] and [`Op::Manage`], which obey no rule or role.
pub fn check_collection(caller: &Caller, op: &Op) -> Result<(), Failure> {
    // What end users may do with files is for administrators to say, as with any collection of theirs.
    if let (Caller::Administrator { .. }, Op::SetAccess { .. } | Op::GetAccess { .. }) = (caller, op)
        && op.collection() == Some(FILES)
    {
        return Ok(());
    }
    if *caller != Caller::System && (concerns_system(op) || joins_system(op)?) {
        return Err(Failure::new(
            ErrorCode::DatabasePermissionDenied,
            "collections whose names begin with `_sys.` or `_cluster.` are reserved for the system; use the corresponding management API",
Retry::Never,
).with_kind(ErrorKind::NoRuleAllows));
    }
    Ok(())
}

/// Refuses the cluster's own environment to everybody but the node itself: it holds the keys of all others.
pub fn check_environment(caller: &Caller, env: &str) -> Result<(), Failure> {
    if env == CLUSTER_ENV && *caller != Caller::System {
        return Err(Failure::new(ErrorCode::InvalidEnv, format!("environment `{env}` does not exist"), Retry::Never));
    }
    Ok(())
}

/// A secret key in the form that authentication needs.
#[derive(Clone)]
pub struct SecretKey {
    /// The public half.
    pub id: String,
    /// The secret half. Never logged: this type has no `Debug`.
    pub secret: String,
    /// The one environment the key opens, or `None` for all.
    pub env: Option<String>,
    /// What must come with every request made with a temporary key; `None` for a permanent one.
    pub session_token: Option<String>,
    /// When the key ceases to open anything, in milliseconds since 1970; `None` = never.
    pub expires_at_ms: Option<i64>,
    /// Whether the key can only read.
    pub is_read_only: bool,
}

impl SecretKey {
    /// Whether the key still opens anything at `now_ms`.
    pub fn in_force(&self, now_ms: i64) -> bool {
        self.expires_at_ms.is_none_or(|end| now_ms < end)
    }
}

/// Looks up secret keys and environments. Answers from this node's replica, so a lookup never leaves the process.
pub trait KeyDirectory: Send + Sync + 'static {
    /// The key with this public half.
    fn find(&self, id: &str) -> Option<SecretKey>;
    /// Whether an environment of this name exists.
    fn has_env(&self, env: &str) -> bool;
    /// Learns of everything that was acknowledged anywhere before the call, as far as that is possible until `deadline`:
    /// what is still unknown then does not exist.
    fn catch_up(&self, _deadline: Instant) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        Box::pin(std::future::ready(()))
    }

    /// Whether the answers reflect every revocation that has been acknowledged. If not, [`Self::confirm`] must precede them.
    fn is_confirmed(&self) -> bool {
        true
    }

    /// Learns of every revocation that was acknowledged before the call. It waits through an election, and fails retryably if this
    /// node reaches no majority.
    fn confirm(&self) -> Pin<Box<dyn Future<Output = Result<(), Failure>> + Send + '_>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// The environment that `name` is an alias of, for a caller whose credentials are limited to `own`.
    fn resolve_alias(&self, _name: &str, _own: Option<&str>) -> Option<String> {
        None
    }

    /// The aliases of an environment.
    fn aliases_of(&self, _env: &str) -> Vec<String> {
        Vec::new()
    }

    /// When the environment of this name was made, in milliseconds since 1970, where that is known.
    fn env_created_at_ms(&self, _env: &str) -> Option<i64> {
        None
    }
    /// What a request means that names no environment: the only one there is, else `None`.
    fn only_env(&self) -> Option<String> {
        None
    }
}

impl dyn KeyDirectory {
    /// Returns once the directory may decide a request that has arrived. That costs a healthy node one reading of the clock.
    pub async fn until_confirmed(&self) -> Result<(), Failure> {
        if self.is_confirmed() { Ok(()) } else { self.confirm().await }
    }
}

/// Checks access tokens of end users.
pub trait TokenVerifier: Send + Sync + 'static {
    /// The user that holds `token`, if it is one of `env`'s, correctly signed and valid at `now_ms`.
    ///
    /// Refuses with `ACCESS_TOKEN_EXPIRED` when only its time has passed (clients then refresh it), and with
    /// `INVALID_ACCESS_TOKEN` otherwise. Says nothing about revocation, which is checked with each call's data.
    fn verify(&self, env: &str, token: &str, now_ms: i64) -> Result<Arc<EndUser>, Failure>;
}

/// Reads [`LoginType::as_str`] back.
pub fn login_type_of(text: &str) -> LoginType {
    match text {
        "USERNAME" => LoginType::Username,
        "EMAIL" => LoginType::Email,
        "PHONE" => LoginType::Phone,
        "CUSTOM" => LoginType::Custom,
        "WECHAT" => LoginType::Wechat,
        // The least of all: what cannot be read must not give more.
        _ => LoginType::Anonymous,
    }
}

/// The failure for BSON that cannot be parsed.
#[allow(clippy::needless_pass_by_value, reason = "its shape is that of `map_err`")]
pub fn malformed(error: bson::error::Error) -> Failure {
    Failure::new(ErrorCode::InvalidParam, format!("malformed bson: {error}; send a well-formed document"), Retry::Never)
}

/// Code of a write that the disk has no room for.
pub const RESOURCE_INSUFFICIENT: &str = ErrorCode::ResourceInsufficient.as_str();

/// The failure for a request that was not started because the node is busy.
pub fn overloaded(reason: &str) -> Failure {
    Failure::new(ErrorCode::ExceedConcurrentRequestLimit, format!("{reason}; retry later"), Retry::Safe)
}

/// Key of the metadata of a refusal that say more than its code.
pub const REASON: &str = "yunbase-reason";

/// Refused because it could do damage.
pub const REASON_UNSAFE: &str = "unsafe";

#[cfg(test)]
mod tests {
    use bson::rawdoc;
    use yunbase_docdb_core::history;
    use yunbase_docdb_core::manage::Management;

    use super::*;

    #[test]
    fn system_collections_are_for_the_node_alone() {
        let count =
            |collection: &str| Op::Count { collection: collection.to_owned(), filter: bson::RawDocumentBuf::new() };
        let administrator = Caller::Administrator { key_id: "k".into() };
        let user = Caller::User(Arc::new(EndUser {
            uid: "u".into(),
            openid: "u".into(),
            login_type: LoginType::Username,
            session: "s".into(),
        }));
        for name in ["_sys.users", "_sys.", "_cluster.nodes"] {
            assert_eq!(check_collection(&Caller::System, &count(name)), Ok(()));
            for caller in [&administrator, &user] {
                for op in [count(name), Op::Explain(Box::new(count(name)))] {
                    let refused = check_collection(caller, &op).unwrap_err();
                    assert_eq!(refused.code, "DATABASE_PERMISSION_DENIED");
                }
            }
        }
        let get_access = |collection: &str| Op::GetAccess { collection: collection.to_owned() };
        assert_eq!(check_collection(&administrator, &get_access(FILES)), Ok(()));
        assert!(check_collection(&user, &get_access(FILES)).is_err());
        assert!(check_collection(&administrator, &count(FILES)).is_err());
        assert!(check_collection(&administrator, &get_access("_sys.users")).is_err());
        for name in ["users", "sys.users", "_sysusers", "x_sys."] {
            assert_eq!(check_collection(&administrator, &count(name)), Ok(()));
        }
        assert_eq!(check_environment(&Caller::System, CLUSTER_ENV), Ok(()));
        for caller in [&administrator, &user] {
            assert!(check_environment(caller, CLUSTER_ENV).is_err());
            assert_eq!(check_environment(caller, "demo"), Ok(()));
        }
        let rename =
            |collection: &str, to: &str| Op::RenameCollection { collection: collection.to_owned(), to: to.to_owned() };
        for op in [rename("a", "_sys.keys"), rename("_cluster.nodes", "a")] {
            assert!(check_collection(&administrator, &op).is_err());
        }
        assert_eq!(check_collection(&administrator, &rename("a", "b")), Ok(()));
    }

    #[test]
    fn histories_and_management_are_for_the_node_alone() {
        let user = EndUser { uid: "u".into(), openid: "u".into(), login_type: LoginType::Email, session: "s".into() };
        let read = history::Request::Operations(history::Search::default());
        for op in [read.into_op("a"), history::Step::Clear.into_op("a"), Management::Discard("a".into()).into_op()] {
            for op in [Op::Explain(op.clone().into()), Op::Positioned(op.clone().into()), op] {
                assert_eq!(check_collection(&Caller::System, &op), Ok(()));
                for caller in [Caller::Administrator { key_id: "k".into() }, Caller::User(user.clone().into())] {
                    assert_eq!(check_collection(&caller, &op).unwrap_err().code, "DATABASE_PERMISSION_DENIED");
                }
            }
        }
    }

    #[test]
    fn nobody_joins_a_system_collection_to_another() {
        let administrator = Caller::Administrator { key_id: "k".into() };
        let joins = |collection: &str| {
            let lookup = rawdoc! { "$lookup": { "from": collection, "pipeline": [], "as": "x" } };
            [
                lookup.clone(),
                rawdoc! { "$graphLookup": { "from": collection, "as": "x" } },
                rawdoc! { "$unionWith": collection },
                rawdoc! { "$unionWith": { "coll": collection } },
                rawdoc! { "$facet": { "a": [{ "$unionWith": { "coll": "b", "pipeline": [lookup] } }] } },
            ]
        };
        let aggregate =
            |stage| Op::Aggregate { collection: "a".into(), pipeline: vec![rawdoc! { "$limit": 1 }, stage], seed: 0 };
        for stage in joins("_sys.keys") {
            for op in [aggregate(stage.clone()), Op::Explain(Box::new(aggregate(stage)))] {
                let refused = check_collection(&administrator, &op).unwrap_err();
                assert_eq!(refused.code, "DATABASE_PERMISSION_DENIED", "{op:?}");
                assert_eq!(check_collection(&Caller::System, &op), Ok(()));
            }
        }
        for stage in joins("orders") {
            assert_eq!(check_collection(&administrator, &aggregate(stage)), Ok(()));
        }
    }
}
