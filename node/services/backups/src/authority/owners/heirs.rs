//! The documents that a deleted user left under an openid go to the user who took them over and has unlinked that account since.
//!
//! They move to the heir's uid before any restored user takes the openid, and to the heir's present openid afterwards.

use std::collections::BTreeSet;

use bson::{Bson, Document, doc};
use yunbase_auth::owners::Moves;
use yunbase_auth::records::USERS;
use yunbase_auth::removed_users::RemovedUser;
use yunbase_base::call::Failure;
use yunbase_base::state::REMOVED_USERS;
use yunbase_base::system_store::Page;

use crate::authority::{PAGE_DOCUMENTS, Reconciliation, text};
use crate::scope;

impl Reconciliation<'_> {
    /// One page of the removed users that match `filter` or, if it is empty, that have an heir.
    async fn removed_users(
        &self,
        env: &str,
        mut filter: Document,
        after: Vec<u8>,
    ) -> Result<Page<RemovedUser>, Failure> {
        if filter.is_empty() {
            filter.insert("heir", doc! { "$exists": true });
        }
        let (store, present) = (self.cluster.documents(), scope(env));
        store.page(&present, REMOVED_USERS, filter, &[], after, PAGE_DOCUMENTS).await
    }

    /// The users in the area whose `field` is one of `values`.
    async fn restored_users(&self, field: &str, values: Vec<Bson>) -> Result<Vec<Document>, Failure> {
        let collection = self.area.users(self.is_whole);
        self.find_all(&self.area.scope, collection, field, values).await
    }

    pub(in crate::authority) async fn inherit(
        &self,
        env: &str,
        presents: &[String],
        filter: Document,
        after: Vec<u8>,
    ) -> Result<Vec<u8>, Failure> {
        let page = self.removed_users(env, filter, after).await?;
        let (uids, openids): (Vec<Bson>, Vec<Bson>) = page
            .records
            .iter()
            .filter_map(|removed| removed.heir.as_ref())
            .map(|heir| (Bson::from(heir.uid.as_str()), Bson::from(heir.openid.as_str())))
            .unzip();
        let at_ms = self.loaded().await?.and_then(|note| note.get_i64("at_ms").ok());
        let heirs = self.restored_users("_id", uids).await?;
        let holders = self.restored_users("openid", openids.clone()).await?;
        let holders = self.accounts(presents, holders).await?;
        let successors = self.find_all(&scope(env), USERS, "openid", openids).await?;

        let mut moves = Moves::new();
        for removed in &page.records {
            let Some(heir) = &removed.heir else {
                continue;
            };
            let openid = heir.openid.as_str();
            // The documents of another holder follow that user.
            let has_other_holder = holders
                .iter()
                .any(|(uid, one)| *uid != removed.uid && one.held() == Some(openid) && !one.is_anonymous());
            let is_inherited = match holders.get(&removed.uid) {
                Some(account) if account.held() == Some(openid) => {
                    // A whole restore may remove the heir. The user then returns with the documents, unless another has the openid.
                    let keeps = self.is_whole
                        && heirs.iter().all(|one| text(one, "_id") != heir.uid)
                        && successors.iter().all(|one| text(one, "openid") != openid);
                    account.is_succeeded() && !keeps
                }
                _ => at_ms.is_some_and(|at_ms| removed.awaited_heir_at(at_ms)),
            };
            if is_inherited && !has_other_holder {
                moves.insert(heir.openid.clone(), heir.uid.clone());
            }
        }
        self.move_from_openids(&moves).await?;
        Ok(page.next)
    }

    pub(in crate::authority) async fn move_heirs(
        &self,
        env: &str,
        presents: &[String],
        filter: Document,
        after: Vec<u8>,
    ) -> Result<Vec<u8>, Failure> {
        let is_repeated = !filter.is_empty();
        let page = self.removed_users(env, filter, after).await?;
        if is_repeated {
            // They may have unlinked and been deleted during the restore.
            let uids: Vec<Bson> = page.records.iter().map(|one| Bson::from(one.uid.as_str())).collect();
            let users = self.restored_users("_id", uids).await?;
            self.move_users(presents, users).await?;
        }
        let uids: BTreeSet<String> = page.records.into_iter().filter_map(|removed| Some(removed.heir?.uid)).collect();
        let ids: Vec<Bson> = uids.iter().cloned().map(Bson::String).collect();
        let mut heirs = self.restored_users("_id", ids.clone()).await?;
        // A user who is newer than the collection needs a record, which says where the documents are.
        for uid in uids.iter().filter(|_| !self.is_whole) {
            if heirs.iter().all(|one| text(one, "_id") != uid.as_str()) {
                heirs.push(
                    doc! { "_id": uid.as_str(), "created_from": "", "created_at_ms": 0_i64, "updated_at_ms": 0_i64 },
                );
            }
        }
        self.move_users(presents, heirs).await?;

        // An heir may have had the present openid all along.
        let mut moves = Moves::new();
        for heir in self.restored_users("_id", ids).await? {
            if let Ok(openid) = heir.get_str("openid") {
                moves.insert(text(&heir, "_id").to_owned(), openid.to_owned());
            }
        }
        self.move_in_area(&moves).await?;
        Ok(page.next)
    }
}
