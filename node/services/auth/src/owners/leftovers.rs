//! Keeps from the next user of a WeChat account what a move leaves under its ids: other fields, an `_id` and the path of a file.
//!
//! An unlink is refused while there are any, because another `_id` would break the app's references and run its triggers. A restore
//! cannot wait until somebody has changed its data, and its area has no triggers, so it replaces the ids everywhere.

use std::collections::BTreeSet;
use std::time::Instant;

use bson::{Bson, Document, RawDocumentBuf, doc};
use yunbase_base::call::{Failure, ReadLevel, Retry};
use yunbase_base::clock::now_ms;
use yunbase_base::collections::FILES;
use yunbase_base::ids::document_id;
use yunbase_base::state::unlinks::replaced_text;
use yunbase_base::system_store::{self, SystemStore, raw, record};
use yunbase_docdb_core::history::Person;
use yunbase_docdb_core::op::{FindOp, Op};
use yunbase_docdb_core::transaction::{Transaction, WrittenDocument};

use super::documents::{DELETED_FILES, Moves, known_fields, move_documents};
use crate::error::{AuthError, AuthResult, Reason};
use crate::records::{IdentityRecord, UserRecord};
use crate::store::Scope;
use crate::users::{OPENID_PREFIX, UNIONID_PREFIX};
use crate::{Auth, Counted};

/// Documents that one read examines.
const PAGE_DOCUMENTS: u64 = 1000;
/// Collections that a refusal names.
const LEFTOVERS_MAX: usize = 10;

/// The openids and unionids among `identities`.
pub(crate) fn wechat_ids(identities: &[&IdentityRecord]) -> Vec<String> {
    identities
        .iter()
        .filter(|one| one.id.starts_with(OPENID_PREFIX) || one.id.starts_with(UNIONID_PREFIX))
        .filter_map(|one| one.provider_user_id.clone())
        .collect()
}

/// No query searches every field, so the documents are read.
async fn page(
    store: &SystemStore,
    scope: &system_store::Scope,
    collection: &str,
    after: Vec<u8>,
) -> Result<(Vec<RawDocumentBuf>, Vec<u8>), Failure> {
    let find = FindOp { limit: Some(PAGE_DOCUMENTS), after, ..FindOp::default() };
    store.find(scope, collection, find, ReadLevel::Linearizable).await
}

impl Auth {
    /// The unlink that a user asks for in `session`. That of WeChat reads the whole environment, so a node runs one at a time, and
    /// a user's failed attempts are throttled.
    pub(crate) async fn unlink_own(
        &self,
        scope: &Scope,
        user: &UserRecord,
        linked: &[&IdentityRecord],
        session: &str,
    ) -> AuthResult<()> {
        if wechat_ids(linked).is_empty() {
            return Box::pin(self.unlink(scope, user, linked, Some(session))).await;
        }
        // The search needs most of the request's time.
        let wait = scope.deadline.saturating_duration_since(Instant::now()) / 6;
        let Ok(_turn) = tokio::time::timeout(wait, self.unlink_turn.lock()).await else {
            return Err(AuthError::new(Reason::Unavailable, "another account is being unlinked; try again"));
        };
        let charged = self.charge(scope, &[Counted::Unlink(user.uid.clone())]).await?;
        // The findings may be other users' documents, so only an operator sees them.
        if !Box::pin(self.leftovers(scope, user, linked)).await?.is_empty() {
            return Err(AuthError::new(
                Reason::FailedPrecondition,
                "the app may have data under this WeChat account that its next user would get; ask an administrator to unlink it",
            ));
        }
        Box::pin(self.unlink(scope, user, linked, Some(session))).await?;
        self.take_back(scope, charged).await;
        Ok(())
    }

    /// Describes a document or file of each collection that would still name the WeChat account after an unlink of `linked`.
    pub(crate) async fn leftovers(
        &self,
        scope: &Scope,
        user: &UserRecord,
        linked: &[&IdentityRecord],
    ) -> AuthResult<Vec<String>> {
        self.search_for(scope, wechat_ids(linked), Some(user.document_owner())).await
    }

    /// Describes a document or file of each collection that has one of `ids`, except where a move would replace `moved`.
    /// A search that runs out of time counts as a finding.
    pub(super) async fn search_for(
        &self,
        scope: &Scope,
        ids: Vec<String>,
        moved: Option<&str>,
    ) -> AuthResult<Vec<String>> {
        if ids.is_empty() {
            return Ok(Vec::new());
        }
        let person = Person { ids, owner_fields: Vec::new() };
        // The move needs the rest of the request's time.
        let until = Instant::now() + scope.deadline.saturating_duration_since(Instant::now()) * 2 / 3;
        let (store, within) = self.store.common(scope);
        let mut found = Vec::new();
        for (collection, fields) in known_fields(&store, &within).await? {
            let mut after = Vec::new();
            loop {
                if Instant::now() >= until {
                    found.push(format!("`{collection}` and later collections, which are too large to search"));
                    return Ok(found);
                }
                let (documents, next) = page(&store, &within, &collection, after).await?;
                if let Some((id, path)) = first_leftover(&documents, &person, &fields, moved)? {
                    found.push(match collection == FILES {
                        true => format!("the file {id:.200}"),
                        false => format!("`{path:.100}` of the document {id:.200} in `{collection}`"),
                    });
                    break;
                }
                if next.is_empty() {
                    break;
                }
                after = next;
            }
            if found.len() == LEFTOVERS_MAX {
                break;
            }
        }
        Ok(found)
    }
}

/// The `_id` of the first document that names `person` even after a move has taken `owner` from its `fields`, and the path there.
fn first_leftover(
    documents: &[RawDocumentBuf],
    person: &Person,
    fields: &BTreeSet<String>,
    owner: Option<&str>,
) -> Result<Option<(String, String)>, Failure> {
    for stored in documents.iter().filter(|one| person.named_at(one).is_some()) {
        let mut document: Document = record(stored)?;
        if let Some(owner) = owner {
            for field in fields {
                clear(&mut document, field, owner);
            }
        }
        if let Some(path) = person.named_at(&raw(&document)?) {
            return Ok(Some((document.get("_id").map(Bson::to_string).unwrap_or_default(), path)));
        }
    }
    Ok(None)
}

/// Takes `owner` from the field at `path` and from its elements.
fn clear(document: &mut Document, path: &str, owner: &str) {
    let (name, rest) = path.split_once('.').map_or((path, None), |(name, rest)| (name, Some(rest)));
    match (document.get_mut(name), rest) {
        (Some(Bson::Document(inner)), Some(rest)) => clear(inner, rest, owner),
        (Some(Bson::Array(items)), None) => items.retain(|item| item.as_str() != Some(owner)),
        (Some(Bson::String(text)), None) if text.as_str() == owner => text.clear(),
        _ => {}
    }
}

/// Applies `moves` to every text, field name, `_id` and file path in the area of a restore. Returns the number of documents whose
/// change the database has refused. It can be repeated after a failure.
pub async fn separate_documents(
    store: &SystemStore,
    scope: &system_store::Scope,
    moves: &Moves,
) -> Result<u64, Failure> {
    if moves.is_empty() {
        return Ok(0);
    }
    // The search below meets the documents that this leaves, and counts them.
    move_documents(store, scope, moves).await?;
    let mut refused = separate_collection(store, scope, DELETED_FILES, moves).await?;
    for (collection, _) in known_fields(store, scope).await? {
        refused += separate_collection(store, scope, &collection, moves).await?;
    }
    Ok(refused)
}

/// Like [`separate_documents`], for one collection of an area.
pub async fn separate_collection(
    store: &SystemStore,
    scope: &system_store::Scope,
    collection: &str,
    moves: &Moves,
) -> Result<u64, Failure> {
    if moves.is_empty() {
        return Ok(0);
    }
    let person = Person { ids: moves.keys().cloned().collect(), owner_fields: Vec::new() };
    let (mut refused, mut after) = (0, Vec::new());
    loop {
        let (documents, next) = page(store, scope, collection, after).await?;
        let named: Vec<RawDocumentBuf> = documents.into_iter().filter(|one| person.named_at(one).is_some()).collect();
        for document in named {
            match rewrite(store, scope, collection, record(&document)?, moves).await {
                Ok(()) => {}
                // The message may quote the document.
                Err(Failure { code, retry: Retry::Never, .. }) => {
                    tracing::warn!(env = scope.env, collection, %code, "failed to replace an unlinked openid in a document; check the collection's unique indexes and schema");
                    refused += 1;
                }
                Err(failure) => return Err(failure),
            }
        }
        if next.is_empty() {
            return Ok(refused);
        }
        after = next;
    }
}

async fn rewrite(
    store: &SystemStore,
    scope: &system_store::Scope,
    collection: &str,
    old: Document,
    moves: &Moves,
) -> Result<(), Failure> {
    let written = |id: &Bson, document: Option<RawDocumentBuf>| -> Result<WrittenDocument, Failure> {
        let id = raw(&doc! { "": id.clone() })?;
        Ok(WrittenDocument { collection: collection.to_owned(), id, document, is_replacement: true })
    };
    let old_id = old.get("_id").cloned().unwrap_or(Bson::Null);
    let (mut id, mut writes) = (replaced(old_id.clone(), moves), Vec::new());
    if id != old_id {
        let filter = raw(&doc! { "_id": { "$eq": id.clone() } })?;
        let find = FindOp { filter, limit: Some(1), ..FindOp::default() };
        let (taken, _) = store.find(scope, collection, find, ReadLevel::Linearizable).await?;
        if !taken.is_empty() {
            // The user has stored one under the uid too, and keeps both.
            let suffix = document_id(now_ms());
            let unique: Moves = moves.iter().map(|(from, to)| (from.clone(), format!("{to}-{suffix}"))).collect();
            id = replaced(old_id.clone(), &unique);
        }
        writes.push(written(&old_id, None)?);
    }
    let mut new = replaced_in(old, moves);
    new.insert("_id", id.clone());
    writes.push(written(&id, Some(raw(&new)?))?);
    store.run(scope, Op::Commit(Box::new(Transaction { reads: Vec::new(), writes }))).await.map(drop)
}

fn replaced_in(document: Document, moves: &Moves) -> Document {
    document.into_iter().map(|(name, value)| (replaced_text(name, moves), replaced(value, moves))).collect()
}

fn replaced(value: Bson, moves: &Moves) -> Bson {
    match value {
        Bson::String(text) => Bson::String(replaced_text(text, moves)),
        Bson::Document(inner) => Bson::Document(replaced_in(inner, moves)),
        Bson::Array(items) => Bson::Array(items.into_iter().map(|item| replaced(item, moves)).collect()),
        other => other,
    }
}
