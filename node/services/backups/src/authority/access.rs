//! The steps of a reconciliation that keep rotated secrets, the callers of functions and the bans of removed users in force. Each handles one page, and
//! returns where the next begins.

use std::collections::BTreeSet;

use bson::{Bson, Document, doc};
use yunbase_auth::bans::ban_id;
use yunbase_auth::records::{IDENTITIES, USERS};
use yunbase_base::call::{Failure, malformed};
use yunbase_base::clock::now_ms;
use yunbase_base::collections::VERSIONS;
use yunbase_base::state::{BANS, REMOVED_FUNCTIONS};
use yunbase_base::system_store::Changes;
use yunbase_functions::record::{FUNCTIONS, FunctionRecord};
use yunbase_functions::{RemovedFunction, with_callers_limit, with_limit_of_backup};
use yunbase_repository::with_secrets_of;

use super::owners::written;
use super::{PAGE_DOCUMENTS, Reconciliation, is_disabled, text};
use crate::scope;

type Next = Result<Vec<u8>, Failure>;

/// Whether both records are of one function. A name that is deleted and deployed again numbers its versions anew.
fn is_same_function(one: &Document, other: &Document) -> bool {
    one.get("created_at_ms") == other.get("created_at_ms")
}

impl Reconciliation<'_> {
    /// An environment has few functions, so a repetition reads them all again.
    pub(super) async fn revoke_in_removed_functions(&self, env: &str, after: Vec<u8>) -> Next {
        let (store, present) = (self.cluster.documents(), scope(env));
        let page = store.page::<Document>(&self.area.scope, FUNCTIONS, doc! {}, &[], after, PAGE_DOCUMENTS).await?;
        let existing = self.look_up(&present, FUNCTIONS, &page.records, "_id").await?;
        let removed = self.look_up(&present, REMOVED_FUNCTIONS, &page.records, "_id").await?;
        let policy = self.cluster.map.policy(env).filter(|_| env == self.area.env);
        let updated_at_ms = |record: &Document| record.get_i64("updated_at_ms").unwrap_or(0);
        let mut writes = Vec::new();
        for function in &page.records {
            let name = text(function, "_id");
            let successor = existing.get(name);
            if successor.is_some_and(|successor| is_same_function(successor, function)) {
                continue;
            }
            let limited = policy.as_ref().and_then(|policy| with_limit_of_backup(function, &self.policy, policy));
            // The backup is the newer one after a rollback of the disk, or if the target is a stale copy.
            let last =
                removed.get(name).filter(|last| successor.is_none() && updated_at_ms(last) >= updated_at_ms(function));
            let changed = last.and_then(|last| with_secrets_of(limited.as_ref().unwrap_or(function), last));
            if let Some(changed) = changed.or(limited) {
                writes.push(written(FUNCTIONS, name, &changed)?);
            }
        }
        self.cluster.write(self.area, None, writes).await?;
        Ok(page.next)
    }

    /// Also remembers the secrets of the functions that the restore removes.
    pub(super) async fn keep_secrets(&self, env: &str, filter: Document, after: Vec<u8>) -> Next {
        let (store, present) = (self.cluster.documents(), scope(env));
        let page = store.page::<Document>(&present, FUNCTIONS, filter, &[], after, PAGE_DOCUMENTS).await?;
        let restored = self.look_up(&self.area.scope, FUNCTIONS, &page.records, "_id").await?;
        let version_of =
            |function: &Document| format!("{}/{}", text(function, "_id"), function.get_i64("version").unwrap_or(0));
        let ids = Vec::from_iter(restored.values().map(|function| doc! { "_id": version_of(function) }));
        let versions = self.look_up(&present, VERSIONS, &ids, "_id").await?;
        // Only a restore in place keeps the present lists of callers.
        let policy = self.cluster.map.policy(env).filter(|_| env == self.area.env);
        let mut writes = Vec::new();
        for function in &page.records {
            let name = text(function, "_id");
            let Some(earlier) = restored.get(name) else {
                if env == self.area.env {
                    let record: FunctionRecord =
                        bson::deserialize_from_document(function.clone()).map_err(malformed)?;
                    let mut changes = Changes::default();
                    RemovedFunction::remember(&record, now_ms(), &mut changes)?;
                    self.commit_to_present(changes).await?;
                }
                continue;
            };
            let version = versions.get(&version_of(earlier));
            let limiting = policy.as_ref().filter(|_| is_same_function(earlier, function));
            let limited = limiting.and_then(|policy| with_callers_limit(earlier, function, version, policy));
            if let Some(changed) = with_secrets_of(limited.as_ref().unwrap_or(earlier), function).or(limited) {
                writes.push(written(FUNCTIONS, name, &changed)?);
            }
        }
        self.cluster.write(self.area, None, writes).await?;
        Ok(page.next)
    }

    pub(super) async fn copy_bans(&self, env: &str, filter: Document, after: Vec<u8>) -> Next {
        let (store, present) = (self.cluster.documents(), scope(env));
        let page = store.page::<Document>(&present, BANS, filter, &[], after, PAGE_DOCUMENTS).await?;
        let writes = page.records.iter().map(|ban| written(BANS, text(ban, "_id"), ban));
        let writes = writes.collect::<Result<_, _>>()?;
        self.cluster.write(self.area, None, writes).await?;
        Ok(page.next)
    }

    /// A hash does not lead to its identity, so this pages through the restored identities. `filter` selects bans.
    pub(super) async fn apply_bans(&self, env: &str, filter: Document, after: Vec<u8>) -> Next {
        let (store, banning, restored) = (self.cluster.documents(), scope(env), &self.area.scope);
        if store.page::<Document>(&banning, BANS, filter, &[], Vec::new(), 1).await?.records.is_empty() {
            return Ok(Vec::new());
        }
        let page = store.page::<Document>(restored, IDENTITIES, doc! {}, &[], after, PAGE_DOCUMENTS).await?;
        let hashed = |identity: &Document| ban_id(text(identity, "_id"));
        let ids = page.records.iter().map(|identity| Bson::from(hashed(identity))).collect();
        let bans = self.find_all(&banning, BANS, "_id", ids).await?;
        let bans: BTreeSet<&str> = bans.iter().map(|ban| text(ban, "_id")).collect();
        let mut banned = page.records;
        banned.retain(|identity| bans.contains(hashed(identity).as_str()));
        let mut writes = Vec::new();
        for (uid, mut user) in self.look_up(restored, USERS, &banned, "uid").await? {
            if !is_disabled(&user) {
                user.insert("disabled", true);
                writes.push(written(USERS, &uid, &user)?);
            }
        }
        self.cluster.write(self.area, None, writes).await?;
        Ok(page.next)
    }
}
