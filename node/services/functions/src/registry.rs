//! Resolves the version that a call runs: the live version of the function, or one that the caller specifies.
//!
//! Each call reads the function's document, from the local replica if there is one, which takes a few microseconds. A
//! deployment or rollback therefore takes effect as soon as the replica has it, with no notification that could be
//! delayed or lost. Version data is immutable and is cached, as is the result for an unchanged function document.
//!
//! A replica that is cut off from its leader would keep serving deleted and restricted functions. It is therefore trusted
//! only for a short time after a linearizable read has shown it to be current.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bson::RawDocumentBuf;
use moka::sync::Cache;
use yunbase_base::call::{Failure, ReadLevel, Retry};
use yunbase_base::collections::VERSIONS;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::failure_kind::FailureKind;
use yunbase_base::functions::paths::{PathRecord, Paths};
use yunbase_base::system_store::{Scope, SystemStore, record};
use yunbase_docdb_core::op::FindOp;
use yunbase_workers::Version;

use crate::access::CallersLimit;
use crate::record::{FUNCTIONS, FunctionRecord, VersionRecord};
use crate::secrets::Secrets;
use crate::sharing;

/// Version cache capacity.
const KNOWN_MAX: u64 = 10_000;
/// Idle time before a cached version expires.
const KNOWN_LIFE: Duration = Duration::from_secs(3600);
/// How long calls rely on the local replica after the start of a linearizable read.
const REPLICA_TRUST: Duration = Duration::from_secs(2);

/// A runnable version. Do not log it: it holds secrets.
pub(crate) struct Runnable {
    /// The stored record.
    pub(crate) version: VersionRecord,
    /// As workers need it.
    pub(crate) worker: Arc<Version>,
    /// Equal for versions that receive the same secrets.
    pub(crate) secrets_digest: String,
    pub(crate) limit: Option<CallersLimit>,
}

/// A function document and its live version.
struct Live {
    document: RawDocumentBuf,
    runnable: Arc<Runnable>,
}

/// Whether this node has a replica of an environment.
pub(crate) type HasReplica = Arc<dyn Fn(&str) -> bool + Send + Sync>;

/// Resolves versions.
#[derive(Clone)]
pub(crate) struct Registry {
    store: SystemStore,
    paths: Paths,
    secrets: Secrets,
    has_replica: HasReplica,
    /// When the local replica was last known to be current, by environment.
    confirmed: Cache<String, Instant>,
    /// By [`worker_id`].
    known: Cache<String, Arc<Runnable>>,
    /// By [`worker_prefix`].
    live: Cache<String, Arc<Live>>,
}

fn cache<T: Clone + Send + Sync + 'static>() -> Cache<String, T> {
    Cache::builder().max_capacity(KNOWN_MAX).time_to_idle(KNOWN_LIFE).build()
}

impl Registry {
    pub(crate) fn new(store: SystemStore, secrets: Secrets, has_replica: HasReplica) -> Self {
        Self {
            paths: Paths::new(store.clone()),
            store,
            secrets,
            has_replica,
            confirmed: cache(),
            known: cache(),
            live: cache(),
        }
    }

    fn read_level(&self, scope: &Scope) -> ReadLevel {
        match (self.has_replica)(&scope.env) {
            true => ReadLevel::Stale,
            false => ReadLevel::Linearizable,
        }
    }

    fn is_confirmed(&self, scope: &Scope) -> bool {
        let confirmed = self.confirmed.get(&scope.env);
        confirmed.is_some_and(|at| at.elapsed() < REPLICA_TRUST)
    }

    /// Awaits a linearizable read, and records that it has brought the local replica up to date.
    async fn confirm_by<T>(&self, scope: &Scope, read: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
        let (began, is_local) = (Instant::now(), (self.has_replica)(&scope.env));
        let found = read.await?;
        if is_local {
            self.confirmed.insert(scope.env.clone(), began);
        }
        Ok(found)
    }

    /// Reads from the local replica, if there is one.
    pub(crate) async fn documents(
        &self,
        scope: &Scope,
        collection: &str,
        find: FindOp,
    ) -> Result<Vec<RawDocumentBuf>, Failure> {
        let level = self.read_level(scope);
        Ok(self.store.find(scope, collection, find, level).await?.0)
    }

    /// Likewise, for one document.
    pub(crate) async fn document(
        &self,
        scope: &Scope,
        collection: &str,
        id: &str,
    ) -> Result<Option<RawDocumentBuf>, Failure> {
        let level = self.read_level(scope);
        self.store.document(scope, collection, id, level).await
    }

    /// The longest path of a function that matches `path`.
    pub(crate) async fn route(&self, scope: &Scope, path: &str) -> Result<Option<PathRecord>, Failure> {
        let (level, is_confirmed) = (self.read_level(scope), self.is_confirmed(scope));
        let lookup = |level| self.paths.route_at(scope, path, level);
        let found = lookup(level).await?;
        // A miss is not confirmed: every page of a site is one, and sites stay up without a quorum.
        if found.is_none() || level != ReadLevel::Stale || is_confirmed {
            return Ok(found);
        }
        Box::pin(self.confirm_by(scope, lookup(ReadLevel::Linearizable))).await
    }

    /// What a call of `function` runs: its live version, or the one of `qualifier`.
    pub(crate) async fn find(
        &self,
        scope: &Scope,
        function: &str,
        qualifier: Option<&str>,
    ) -> Result<Arc<Runnable>, Failure> {
        let lookup = |level| self.store.document(scope, FUNCTIONS, function, level);
        let mut found = None;
        if (self.has_replica)(&scope.env) && self.is_confirmed(scope) {
            found = lookup(ReadLevel::Stale).await?;
        }
        // The replica may also lack a function that was deployed a moment ago, through another node.
        if found.is_none() {
            found = Box::pin(self.confirm_by(scope, lookup(ReadLevel::Linearizable))).await?;
        }
        let document = found.ok_or_else(|| no_function(function))?;
        if let Some(number) = named_version(qualifier) {
            let number = number.parse().map_err(|_| no_version(function, number))?;
            return self.runnable(scope, &record(&document)?, number).await;
        }
        let key = worker_prefix(&scope.env, function);
        if let Some(live) = self.live.get(&key)
            && live.document == document
        {
            return Ok(live.runnable.clone());
        }
        let function: FunctionRecord = record(&document)?;
        let runnable = self.runnable(scope, &function, function.version).await?;
        let live = Live { document, runnable: runnable.clone() };
        self.live.insert(key, Arc::new(live));
        Ok(runnable)
    }

    async fn runnable(&self, scope: &Scope, function: &FunctionRecord, number: i64) -> Result<Arc<Runnable>, Failure> {
        let id = worker_id(&scope.env, function, number);
        if let Some(known) = self.known.get(&id) {
            return Ok(known);
        }
        let version = version_id(&function.name, number);
        let found = self.store.get::<VersionRecord>(scope, VERSIONS, &version);
        let found = found.await?;
        let found = found.ok_or_else(|| no_version(&function.name, &number.to_string()))?;
        let runnable = Arc::new(self.make(&scope.env, function, found.record)?);
        self.known.insert(runnable.worker.id.clone(), runnable.clone());
        Ok(runnable)
    }

    /// A version as it runs with the variables of `function`.
    pub(crate) fn make(
        &self,
        env: &str,
        function: &FunctionRecord,
        version: VersionRecord,
    ) -> Result<Runnable, Failure> {
        let config = &version.config;
        let mut secrets = BTreeMap::new();
        for (name, closed) in &function.secrets {
            let value = self.secrets.open(env, &function.name, name, closed)?;
            secrets.insert(name.clone(), value);
        }
        let secrets_digest = sharing::digest_of(&secrets);
        let mut environment = function.variables.clone();
        environment.extend(secrets);
        // Set last, so they always win.
        for (name, value) in
            [("TENCENTCLOUD_RUNENV", "SCF"), ("TENCENTCLOUD_REGION", REGION), ("SCF_NAMESPACE", env), ("TCB_ENV", env)]
        {
            environment.insert(name.to_owned(), value.to_owned());
        }
        let small = |value: i64| u32::try_from(value).unwrap_or(u32::MAX);
        Ok(Runnable {
            worker: Arc::new(Version {
                id: worker_id(env, function, version.number),
                function: function.name.clone(),
                package: version.digest.clone(),
                module: config.module.clone(),
                member: config.member.clone(),
                timeout: Duration::from_secs(u64::try_from(config.timeout_s).unwrap_or(0)),
                memory_mib: small(config.memory_mib),
                concurrency: small(config.concurrency),
                environment,
                allowed_hosts: config.allowed_hosts.clone(),
            }),
            version,
            secrets_digest,
            limit: function.callers_limit.clone(),
        })
    }
}

/// The region reported to the SDKs. It has no meaning here, but without it they warn on every call.
pub(crate) const REGION: &str = "ap-shanghai";

/// The version that a qualifier names; `None` for the live one.
pub(crate) fn named_version(qualifier: Option<&str>) -> Option<&str> {
    qualifier.filter(|text| !matches!(*text, "" | "$LATEST"))
}

/// The `_id` of a version.
pub(crate) fn version_id(function: &str, number: i64) -> String {
    format!("{function}/{number}")
}

/// The id that distinguishes the workers of a function's versions. Only the generation distinguishes versions with the
/// same number: a rejected deployment and the next one, or a deleted function and its successor.
pub(crate) fn worker_id(env: &str, function: &FunctionRecord, number: i64) -> String {
    format!("{}{number}.{}", worker_prefix(env, &function.name), function.generation)
}

/// The prefix of a function's worker ids. Neither name can contain `/` or `@`.
pub(crate) fn worker_prefix(env: &str, function: &str) -> String {
    format!("{env}/{function}@")
}

pub(crate) fn no_function(name: &str) -> Failure {
    let name: String = name.chars().filter(|c| !c.is_control()).take(64).collect();
    // The vendor's SDKs call these built-in functions, which no project has.
    let built_in = match name.as_str() {
        "lowcode-datasource" => "data models are not supported; use the database API",
        "cloudbase_module" => "cloud modules are not supported; write your own function",
        "httpOverCallFunction" => "`useWxCloud` is not supported; set it to false",
        _ => {
            let message = format!("function `{name}` does not exist; deploy it, or check its name");
            return Failure::new(ErrorCode::FunctionNotFound, message, Retry::Never);
        }
    };
    Failure::new(ErrorCode::FunctionNotFound, built_in, Retry::Never).with_kind(FailureKind::BuiltInFunction)
}

pub(crate) fn no_version(function: &str, number: &str) -> Failure {
    let number: String = number.chars().filter(|c| !c.is_control()).take(32).collect();
    let message = format!("function `{function}` has no version `{number}`");
    Failure::new(ErrorCode::FunctionQualifierNotFound, message, Retry::Never)
}
