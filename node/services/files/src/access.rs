//! End-user access to files: evaluates an environment's storage rules for one file at a time.
//!
//! The rules are the access document of [`FILES`], in the same format as for collections. They are read for every check, so
//! a change takes effect on all nodes at its commit. If no rules were ever set, files are READONLY: everyone can read a
//! file, and the user who stored it can replace and delete it. This is CloudBase's default for a new environment, and apps
//! whose users see each other's pictures depend on it. Collections, in contrast, default to PRIVATE.
//!
//! A rule sees a file as the document `{_id, path, openid, _openid, size, type, modifiedAt, metadata}`, under the name
//! `resource` or `doc`. A file stored by an administrator belongs to no user.
//!
//! A private file ([`FileRecord::is_private`]) is refused to every end user except its owner, whatever the rules say.
//!
//! A decision is valid only at the time of the check. Callers pass anything that must still be true when the file
//! changes as a condition; see [`crate::links::UploadTicket`].

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bson::{Bson, Document, RawDocumentBuf, doc};
use futures::future::BoxFuture;
use yunbase_base::call::{Call, Caller, EndUser, Execute, Failure, ReadLevel, Retry};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::collections::FILES;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::policy::names::UNSIGNED_URLS;
use yunbase_base::system_store::Scope;
use yunbase_docdb_core::op::{FindOp, Op, OpReply};
use yunbase_rules::access::Permission;
use yunbase_rules::refusal::DENIED;
use yunbase_rules::trial::{Trial, everyone_reads, test};
use yunbase_rules::{Action, Documents, Principal, RuleCache, Rules};

use crate::error::{StorageError, StorageResult};
use crate::files::Files;
use crate::issuers::Issuers;
use crate::path::FilePath;
use crate::reader::Reader;
use crate::record::FileRecord;

/// Gets each decision of the rules: the environment, the user, the action, the file if it exists, and the reason of a refusal.
pub type Observer = dyn Fn(&str, &EndUser, Action, Option<&FileRecord>, Option<&str>) + Send + Sync;

/// The rules of files of all environments.
#[derive(Clone)]
pub struct StorageAccess {
    execute: Arc<dyn Execute>,
    compiled: Arc<RuleCache>,
    /// Those of an environment that has set none.
    default: Arc<Rules>,
    /// How long one read of the database may take.
    timeout: Duration,
    /// Has the policies of environments.
    map: SharedMap,
    /// Checks the credentials behind upload tickets and view tokens.
    pub(crate) issuers: Arc<OnceLock<Arc<dyn Issuers>>>,
    observer: Option<Arc<Observer>>,
}

impl StorageAccess {
    /// Rules that are read through `execute`.
    pub fn new(execute: Arc<dyn Execute>, timeout: Duration) -> Self {
        Self {
            execute,
            compiled: Arc::new(RuleCache::default()),
            default: Arc::new(Rules::ReadOnly),
            timeout,
            map: SharedMap::default(),
            issuers: Arc::default(),
            observer: None,
        }
    }

    /// Also applies the setting `unsigned_file_urls` of the policies in `map`.
    pub fn with_policies(self, map: SharedMap) -> Self {
        Self { map, ..self }
    }

    /// Reports the requests of end users to `observer`.
    pub fn with_observer(self, observer: Option<Arc<Observer>>) -> Self {
        Self { observer, ..self }
    }

    /// Refuses what `caller` may not do with the file at `path`, which is `record` if there is one.
    pub async fn check(
        &self,
        scope: &Scope,
        caller: &Caller,
        action: Action,
        path: &FilePath,
        record: Option<&FileRecord>,
    ) -> StorageResult<()> {
        match caller {
            Caller::Administrator { .. } | Caller::System => Ok(()),
            Caller::User(user) => self.check_user(scope, user, action, path, record).await,
        }
    }

    /// Refuses a request of `user` that the current rules do not allow.
    pub(crate) async fn check_user(
        &self,
        scope: &Scope,
        user: &EndUser,
        action: Action,
        path: &FilePath,
        record: Option<&FileRecord>,
    ) -> StorageResult<()> {
        let rules = self.rules(scope).await?;
        let judged = self.judge(scope, &rules, user, action, path, record).await;
        // No rule opens a private file.
        if let Some(observer) = &self.observer
            && !record.is_some_and(FileRecord::is_private)
        {
            match &judged {
                Ok(()) => observer(&scope.env, user, action, record, None),
                Err(StorageError::DeniedByRules(why)) => {
                    observer(&scope.env, user, action, record, Some(why));
                }
                Err(_) => {}
            }
        }
        judged
    }

    /// Refuses what `user` may not do under `rules`.
    pub async fn judge(
        &self,
        scope: &Scope,
        rules: &Rules,
        user: &EndUser,
        action: Action,
        path: &FilePath,
        record: Option<&FileRecord>,
    ) -> StorageResult<()> {
        if let Some(record) = record {
            Reader::User(self, user).check_private(record)?;
        }
        let before = record.map(document_of).transpose()?;
        // What is announced of the new content is its place and whose it will be.
        let owner = match record {
            Some(record) => record.owner.as_deref(),
            None => Some(user.openid.as_str()),
        };
        let after = raw(&announced(path, owner))?;
        let trial = match action {
            Action::Read | Action::Delete => Trial { action, before: before.as_deref(), after: None, data: None },
            Action::Create => Trial { action, before: None, after: Some(&*after), data: None },
            Action::Update => Trial { action, before: before.as_deref(), after: None, data: Some(&*after) },
        };
        if trial.before.is_none() && trial.after.is_none() {
            return Err(StorageError::NotFound(path.to_string()));
        }
        let asker = Principal { user, now_ms: now_ms() };
        let documents = EnvironmentDocuments { access: self, scope };
        let verdict = test(rules, asker, trial, &documents).await.map_err(of_rules)?;
        if verdict.allowed {
            return Ok(());
        }
        Err(StorageError::DeniedByRules(format!("denied by the storage rules: {}", verdict.reason)))
    }

    /// Whether `rules` let every user read `record`, whoever asks and whenever.
    pub(crate) async fn is_for_everyone(
        &self,
        scope: &Scope,
        rules: &Rules,
        record: &FileRecord,
    ) -> StorageResult<bool> {
        if record.is_private() {
            return Ok(false);
        }
        let documents = EnvironmentDocuments { access: self, scope };
        let document = document_of(record)?;
        let verdict = everyone_reads(rules, &document, &documents).await;
        verdict.map_err(of_rules)
    }

    /// Whether everyone reads every file, signed in or not.
    pub async fn is_public(&self, scope: &Scope) -> StorageResult<bool> {
        if !self.map.allows(&scope.env, UNSIGNED_URLS) {
            return Ok(false);
        }
        let rules = self.rules(scope).await?;
        Ok(rules.permission(Action::Read) == Permission::Everyone)
    }

    /// See [`unsigned_refusal`].
    pub(crate) fn unsigned_refusal(&self, scope: &Scope, message: &str) -> String {
        unsigned_refusal(&self.map, &scope.env, message)
    }

    /// The current rules.
    pub async fn rules(&self, scope: &Scope) -> StorageResult<Arc<Rules>> {
        let (version, access) = self.read(scope).await?;
        if access.is_empty() {
            return Ok(self.default.clone());
        }
        self.compiled.compiled(&scope.env, FILES, version, &access).map_err(of_rules)
    }

    /// The access document; empty when none was set, which means READONLY.
    pub async fn get(&self, scope: &Scope) -> StorageResult<RawDocumentBuf> {
        Ok(self.read(scope).await?.1)
    }

    /// Sets the access document: effective on every node when this returns. Empty = as if none had ever been set.
    pub async fn set(&self, scope: &Scope, access: RawDocumentBuf) -> StorageResult<()> {
        let op = Op::SetAccess { collection: FILES.to_owned(), access };
        self.run(scope, op).await?;
        Ok(())
    }

    /// The access document and its version.
    async fn read(&self, scope: &Scope) -> StorageResult<(u64, RawDocumentBuf)> {
        access_document(self.run(scope, get_access()).await)
    }

    async fn run(&self, scope: &Scope, op: Op) -> Result<OpReply, Failure> {
        let call = Call {
            caller: Caller::System,
            env: scope.env.clone(),
            op,
            session: None,
            read_level: ReadLevel::Linearizable,
            deadline: Instant::now() + self.timeout,
            request_id: scope.request_id.clone(),
        };
        self.execute.execute(call).await
    }
}

impl Files {
    /// Whether the storage rules let everyone read every file that is not private.
    pub async fn is_public(&self, scope: &Scope) -> StorageResult<bool> {
        let is_allowed = self.inner().map.allows(&scope.env, UNSIGNED_URLS);
        Ok(is_allowed && self.everyone_reads(scope).await?)
    }

    /// The message with which a request is refused because the files of `env` are not public.
    pub fn unsigned_refusal(&self, env: &str, message: &str) -> String {
        unsigned_refusal(&self.inner().map, env, message)
    }

    /// Like [`Self::is_public`], for signed-in users, whom the policy on unsigned URLs does not concern.
    pub(crate) async fn everyone_reads(&self, scope: &Scope) -> StorageResult<bool> {
        let (version, access) = access_document(self.inner().store.run(scope, get_access()).await)?;
        if access.is_empty() {
            return Ok(true);
        }
        let rules = RuleCache::default().compiled(&scope.env, FILES, version, &access);
        Ok(rules.map_err(of_rules)?.permission(Action::Read) == Permission::Everyone)
    }
}

/// If the policy is what keeps files from being public, a development cluster adds the way to change that to `message`.
fn unsigned_refusal(map: &SharedMap, env: &str, message: &str) -> String {
    match map.allows(env, UNSIGNED_URLS) {
        true => message.to_owned(),
        false => map.advice().with_line(message.to_owned(), UNSIGNED_URLS, true),
    }
}

fn get_access() -> Op {
    Op::GetAccess { collection: FILES.to_owned() }
}

/// The version and the access document in the reply to [`get_access`].
fn access_document(reply: Result<OpReply, Failure>) -> StorageResult<(u64, RawDocumentBuf)> {
    let documents = match reply {
        Ok(OpReply::Described { documents }) => documents,
        Ok(_) => return Err(unexpected()),
        // Nobody has stored a file or set rules yet.
        Err(failure) if failure.code == ErrorCode::DatabaseCollectionNotExist => {
            return Ok((0, RawDocumentBuf::new()));
        }
        Err(failure) => return Err(failure.into()),
    };
    let document = documents.first().ok_or_else(unexpected)?;
    let version =
        document.get_i64("version").ok().and_then(|version| u64::try_from(version).ok()).ok_or_else(unexpected)?;
    let access = document.get_document("access").map_err(|_| unexpected())?.to_owned();
    Ok((version, access))
}

/// Documents of the environment, for `get()` in rules.
struct EnvironmentDocuments<'a> {
    access: &'a StorageAccess,
    scope: &'a Scope,
}

impl Documents for EnvironmentDocuments<'_> {
    fn document<'a>(
        &'a self,
        collection: &'a str,
        id: &'a Bson,
    ) -> BoxFuture<'a, Result<Option<RawDocumentBuf>, Failure>> {
        Box::pin(async move {
            let filter = RawDocumentBuf::try_from(&doc! { "_id": id.clone() })
                .map_err(|error| Failure::new(ErrorCode::InvalidParam, error.to_string(), Retry::Never))?;
            let op = Op::Find {
                collection: collection.to_owned(),
                find: FindOp { filter, limit: Some(1), ..FindOp::default() },
            };
            match self.access.run(self.scope, op).await {
                Ok(OpReply::Found { documents, .. }) => Ok(documents.into_iter().next()),
                Ok(_) => Ok(None),
                Err(failure) if failure.code == ErrorCode::DatabaseCollectionNotExist => Ok(None),
                Err(failure) => Err(failure),
            }
        })
    }
}

/// A file as rules see it.
fn document_of(record: &FileRecord) -> StorageResult<RawDocumentBuf> {
    let mut document = Document::new();
    document.insert("_id", record.path.as_str());
    document.insert("path", record.path.as_str());
    own(&mut document, record.owner.as_deref());
    document.insert("size", record.size);
    document.insert("type", record.content_type.as_str());
    document.insert("modifiedAt", bson::DateTime::from_millis(record.modified_at_ms));
    let metadata: Document =
        record.user_metadata().map(|(name, value)| (name.clone(), Bson::String(value.clone()))).collect();
    document.insert("metadata", metadata);
    raw(&document)
}

/// A file as rules see it before its content is there.
fn announced(path: &FilePath, owner: Option<&str>) -> Document {
    let mut document = doc! { "_id": path.as_str(), "path": path.as_str() };
    own(&mut document, owner);
    document
}

fn own(document: &mut Document, owner: Option<&str>) {
    if let Some(owner) = owner {
        // The name in rules of CloudBase, and the one that all documents have.
        document.insert("openid", owner);
        document.insert("_openid", owner);
    }
}

fn raw(document: &Document) -> StorageResult<RawDocumentBuf> {
    RawDocumentBuf::try_from(document)
        .map_err(|error| StorageError::Damaged(format!("the file record is malformed: {error}")))
}

/// Refusals of rules are spelt as those of files.
fn of_rules(failure: Failure) -> StorageError {
    if failure.code == DENIED {
        return StorageError::DeniedByRules(failure.message);
    }
    failure.into()
}

fn unexpected() -> StorageError {
    StorageError::Database(Failure::new(
        ErrorCode::SysErr,
        "unexpected reply from the database: expected an access document",
        Retry::Safe,
    ))
}

#[cfg(test)]
mod tests;
