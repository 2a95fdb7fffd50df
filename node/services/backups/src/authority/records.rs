//! The steps of a reconciliation that read or write other records than the users of both sides. Each handles one page, and
//! returns where the next begins.

use std::collections::HashSet;

use bson::{Bson, Document, doc, rawdoc};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use yunbase_auth::records::{IDENTITIES, IdentityRecord, USERS};
use yunbase_auth::removed_users::RemovedUser;
use yunbase_base::call::{Failure, Retry, malformed};
use yunbase_base::clock::now_ms;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::state::{ERASURES, REMOVED_USERS};
use yunbase_base::system_store::{Changes, Page, Scope, raw, unexpected};
use yunbase_cluster::personal_data::Erasure;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_docdb_core::transaction::WrittenDocument;
use yunbase_repository::{ERASURE_PREFIX, REVOKED_PREFIX, Returning, UNHANDLED_PREFIX, Unhandled, records_of_ban};

use super::owners::written;
use super::{Reconciliation, text};
use crate::scope;

/// Smaller than other pages, because each of its documents may cause requests, and a stored outcome can be large.
const PAGE_DOCUMENTS: usize = 100;
/// Keeps a commit within the limit of a transaction.
const COMMIT_BYTES_MAX: usize = 2 << 20;

type Next = Result<Vec<u8>, Failure>;

fn parsed<T: DeserializeOwned>(document: &Document) -> Result<T, Failure> {
    bson::deserialize_from_document(document.clone()).map_err(malformed)
}

fn ids<'a>(records: impl IntoIterator<Item = &'a Document>) -> Vec<Bson> {
    records.into_iter().filter_map(|one| one.get("_id").cloned()).collect()
}

impl Reconciliation<'_> {
    async fn read<T: DeserializeOwned>(
        &self,
        (scope, collection): (&Scope, &str),
        filter: Document,
        after: Vec<u8>,
    ) -> Result<Page<T>, Failure> {
        let store = self.cluster.documents();
        store.page(scope, collection, filter, &[], after, PAGE_DOCUMENTS).await
    }

    /// The documents of the marker whose ids begin with `prefix`, which ends with a slash.
    pub(super) async fn read_marker<T: DeserializeOwned>(
        &self,
        prefix: &str,
        after: Vec<u8>,
    ) -> Result<Page<T>, Failure> {
        let filter = doc! { "_id": { "$gte": prefix, "$lt": prefix.replace('/', "0") } };
        self.read((&self.area.scope, &self.area.marker), filter, after).await
    }

    /// Commits to the environment that is replaced, unless the area has been cleared or adopted meanwhile.
    pub(super) async fn commit_to_present(&self, changes: Changes) -> Result<(), Failure> {
        self.cluster.write(self.area, None, vec![self.area.claim()]).await?;
        match self.cluster.documents().commit(&scope(&self.area.env), changes).await? {
            true => Ok(()),
            false => {
                Err(Failure::new(ErrorCode::Unavailable, "a record was written during the restore; retry", Retry::Safe))
            }
        }
    }

    pub(super) async fn revoke_removed(&self, env: &str, filter: Document, after: Vec<u8>) -> Next {
        let (present, restored) = (&scope(env), &self.area.scope);
        let page = self.read::<Document>((present, REMOVED_USERS), filter, after).await?;
        let returned = self.look_up(present, USERS, &page.records, "_id").await?;
        let mut users = self.look_up(restored, USERS, &page.records, "_id").await?;
        users.retain(|uid, _| !returned.contains_key(uid));
        let identities = self.find_all(restored, IDENTITIES, "uid", ids(users.values())).await?;
        let mut writes = Vec::new();
        let mut write = |collection: &str, id: &str, document| {
            writes.push(WrittenDocument {
                collection: collection.to_owned(),
                id: rawdoc! { "": id },
                document,
                is_replacement: true,
            });
        };
        for record in &page.records {
            let removed: RemovedUser = parsed(record)?;
            let Some(mut user) = users.remove(&removed.uid) else {
                continue;
            };
            removed.revoke_in(&mut user);
            write(USERS, &removed.uid, Some(raw(&user)?));
            for identity in identities.iter().filter(|one| text(one, "uid") == removed.uid) {
                if !removed.had(text(identity, "_id")) {
                    write(IDENTITIES, text(identity, "_id"), None);
                }
            }
        }
        self.cluster.write(self.area, None, writes).await?;
        Ok(page.next)
    }

    /// `users` are disabled in `present`, and the area lacks them.
    pub(super) async fn keep_bans(&self, present: &Scope, users: &[Document]) -> Result<(), Failure> {
        let identities = self.find_all(present, IDENTITIES, "uid", ids(users)).await?;
        let returning = self.returning(present, &identities).await?;
        let (mut writes, mut seen) = (Vec::new(), HashSet::new());
        for user in users {
            for (collection, record) in records_of_ban(user, &identities, &returning, &self.area.plan) {
                let id = text(&record, "_id");
                if seen.insert((collection, id.to_owned())) {
                    writes.push(written(collection, id, &record)?);
                }
            }
        }
        self.cluster.write(self.area, None, writes).await
    }

    /// The users who have one of `identities` in the area, and whom `present` has removed.
    async fn returning(&self, present: &Scope, identities: &[Document]) -> Result<Returning, Failure> {
        let area = &self.area.scope;
        let restored = self.find_all(area, IDENTITIES, "_id", ids(identities)).await?;
        let removed = self.look_up(present, REMOVED_USERS, &restored, "uid").await?;
        let existing = self.look_up(present, USERS, &restored, "uid").await?;
        let mut users = self.look_up(area, USERS, &restored, "uid").await?;
        users.retain(|uid, _| removed.contains_key(uid) && !existing.contains_key(uid));
        Ok(restored
            .iter()
            .filter_map(|one| Some((text(one, "_id").to_owned(), users.get(text(one, "uid"))?.clone())))
            .collect())
    }

    pub(super) async fn remember_removed(&self, filter: Document, after: Vec<u8>) -> Next {
        let present = &scope(&self.area.env);
        let mut page = self.read::<Document>((present, USERS), filter, after).await?;
        let restored = self.look_up(&self.area.scope, USERS, &page.records, "_id").await?;
        page.records.retain(|user| !restored.contains_key(text(user, "_id")));
        if page.records.is_empty() {
            return Ok(page.next);
        }
        let identities = self.find_all(present, IDENTITIES, "uid", ids(&page.records)).await?;
        let mut changes = Changes::default();
        for user in &page.records {
            let own = identities.iter().filter(|one| text(one, "uid") == text(user, "_id"));
            let own: Vec<IdentityRecord> = own.map(parsed).collect::<Result<_, _>>()?;
            let removed = RemovedUser::of(&parsed(user)?, &own, now_ms()).with_former_openid(user);
            changes.put(REMOVED_USERS, &removed.uid, &removed)?;
        }
        self.commit_to_present(changes).await?;
        Ok(page.next)
    }

    pub(super) async fn erase(&self, env: &str, filter: Document, after: Vec<u8>) -> Next {
        let page = self.read::<Erasure>((&scope(env), ERASURES), filter, after).await?;
        for erasure in page.records {
            // The restore records an interrupted erasure as done, and the collections that it replaces remain as dropped ones.
            if self.is_whole && !erasure.is_done && env == self.area.env {
                let (store, present) = (self.cluster.documents(), scope(env));
                for holding in erasure.holdings(&store, &present).await? {
                    erasure.apply(&store, &holding).await?;
                }
            }
            self.cluster.erase_again(self.area, erasure, self.is_whole).await?;
        }
        Ok(page.next)
    }

    pub(super) async fn erase_later(&self, after: Vec<u8>) -> Next {
        #[derive(Deserialize)]
        struct Note {
            erasure: Erasure,
        }
        let page = self.read_marker::<Note>(ERASURE_PREFIX, after).await?;
        for Note { erasure } in page.records {
            self.cluster.erase_again(self.area, erasure, self.is_whole).await?;
        }
        Ok(page.next)
    }

    pub(super) async fn remove_revoked(&self, after: Vec<u8>) -> Next {
        #[derive(Deserialize)]
        struct Note {
            collection: String,
            ids: Vec<String>,
        }
        let page = self.read_marker::<Note>(REVOKED_PREFIX, after).await?;
        let (store, present) = (self.cluster.documents(), scope(&self.area.env));
        for Note { collection, ids } in page.records {
            store.remove_all(&present, &collection, doc! { "_id": { "$in": ids } }).await?;
        }
        Ok(page.next)
    }

    pub(super) async fn list_unhandled(&self, after: Vec<u8>) -> Next {
        #[derive(Deserialize)]
        struct Note {
            change: Unhandled,
        }
        let page = self.read_marker::<Note>(UNHANDLED_PREFIX, after).await?;
        let changes: Vec<Unhandled> = page.records.into_iter().map(|note| note.change).collect();
        if !changes.is_empty() {
            self.cluster.list_unhandled(self.area, &changes).await?;
        }
        Ok(page.next)
    }

    /// Whether the environment that is replaced has a collection.
    pub(super) async fn is_present(&self, collection: &str) -> Result<bool, Failure> {
        let collections = vec![collection.to_owned()];
        let (store, scope) = (self.cluster.documents(), scope(&self.area.env));
        match store.run(&scope, Op::DescribeCollections { collections }).await? {
            OpReply::Described { documents } => Ok(!documents.is_empty()),
            _ => Err(unexpected()),
        }
    }

    /// The present stays in use meanwhile, so it is the one that receives the records.
    pub(super) async fn merge(&self, collection: &str, after: Vec<u8>) -> Next {
        let page = self.read::<Document>((&self.area.scope, collection), doc! {}, after).await?;
        let known = self.look_up(&scope(&self.area.env), collection, &page.records, "_id").await?;
        let (mut changes, mut bytes) = (Changes::default(), 0);
        for record in &page.records {
            // Only the jobs of `/tcb` have other ids, and they have ended with their cluster.
            let Some(id) = record.get_str("_id").ok().filter(|id| !known.contains_key(*id)) else {
                continue;
            };
            let size = raw(record)?.as_bytes().len();
            if bytes > 0 && bytes + size > COMMIT_BYTES_MAX {
                self.commit_to_present(std::mem::take(&mut changes)).await?;
                bytes = 0;
            }
            changes.add(collection, id, record)?;
            bytes += size;
        }
        if bytes > 0 {
            self.commit_to_present(changes).await?;
        }
        Ok(page.next)
    }
}
