//! The steps of a reconciliation that keep rotated secrets, the callers of functions and the bans of removed users in force. Each handles one page, and
//! returns where the next begins.

use std::collections::BTreeSet;

use bson::{Bson, Document, doc};
use yunbase_auth::bans::ban_id;
use yunbase_auth::records::{IDENTITIES, USERS};
use yunbase_base::call::Failure;
use yunbase_base::collections::VERSIONS;
use yunbase_base::state::BANS;
use yunbase_functions::record::FUNCTIONS;
use yunbase_functions::with_callers_limit;
use yunbase_repository::with_secrets_of;

use super::owners::written;
use super::{PAGE_DOCUMENTS, Reconciliation, is_disabled, text};
use crate::scope;

type Next = Result<Vec<u8>, Failure>;

impl Reconciliation<'_> {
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
                continue;
            };
            let version = versions.get(&version_of(earlier));
            let limited = policy.as_ref().and_then(|policy| with_callers_limit(earlier, function, version, policy));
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
