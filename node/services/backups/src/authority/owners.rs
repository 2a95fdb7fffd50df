//! Gives the restored documents the present `_openid` of those who owned them, while the area is still hidden.
//!
//! The `openid` of a user's record in the area says where the user's documents are, so the step can be repeated. Documents always
//! pass through the uid: an openid is left before its record says so, and is recorded before anything moves to it.

mod heirs;

use std::collections::{BTreeMap, BTreeSet};

use bson::{Bson, Document, doc, rawdoc};
use yunbase_auth::owners::{MOVE_PREFIX, Moves, PendingMove, move_documents, separate_documents};
use yunbase_auth::records::{IDENTITIES, USERS};
use yunbase_base::call::{Failure, LoginType, Retry};
use yunbase_base::clock::now_ms;
use yunbase_base::collections::SESSIONS;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::state::REMOVED_USERS;
use yunbase_base::system_store::{or_empty, raw};
use yunbase_docdb_core::op::{Op, UpdateOp};
use yunbase_docdb_core::transaction::WrittenDocument;
use yunbase_repository::{ERASURES_LOADED, GAVE_UP_OPENID, KEPT_BY};

use super::{PAGE_DOCUMENTS, Reconciliation, text};
use crate::scope;

/// What has become of a restored user.
enum Fate {
    /// The user exists, with this openid.
    Exists(Option<String>),
    /// The user has unlinked the WeChat account, and is in no present environment.
    Unlinked,
    /// The user was deleted without unlinking it.
    Deleted,
    Unknown,
}

/// A user in the area.
struct Account {
    record: Document,
    fate: Fate,
    /// The unionid in the record, if the user no longer has it.
    lost_unionid: Option<String>,
    is_changed: bool,
}

/// By uid.
type Accounts = BTreeMap<String, Account>;

impl Account {
    /// The openid that the user's documents have in the area.
    fn held(&self) -> Option<&str> {
        self.record.get_str("openid").ok()
    }

    /// The openid that the user has now, unless the documents have it.
    fn wanted(&self) -> Option<&str> {
        match &self.fate {
            Fate::Exists(Some(openid)) if self.held() != Some(openid.as_str()) => Some(openid),
            _ => None,
        }
    }

    fn is_anonymous(&self) -> bool {
        self.record.get_bool("anonymous").unwrap_or(false)
    }

    /// Whether the user is gone, and is the same person as the next user of the WeChat account.
    fn is_succeeded(&self) -> bool {
        let origin = text(&self.record, "created_from");
        let is_plain = origin == LoginType::Wechat.as_str()
            || (origin == LoginType::Anonymous.as_str() && !self.record.contains_key("username"));
        is_plain && matches!(self.fate, Fate::Deleted | Fate::Unknown)
    }

    /// The openid that the user must give up. `claimed` has those that other restored users are about to get.
    fn leaves(&self, claimed: &BTreeSet<String>, is_whole: bool) -> Option<&str> {
        self.held().filter(|held| match &self.fate {
            Fate::Exists(openid) => openid.as_deref() != Some(*held),
            Fate::Unlinked => true,
            // A whole restore brings the user back, with the WeChat account.
            Fate::Deleted if !is_whole && !self.is_succeeded() => true,
            Fate::Deleted | Fate::Unknown => claimed.contains(*held) && !self.is_anonymous(),
        })
    }
}

pub(super) fn written(collection: &str, id: &str, record: &impl serde::Serialize) -> Result<WrittenDocument, Failure> {
    Ok(WrittenDocument {
        collection: collection.to_owned(),
        id: rawdoc! { "": id },
        document: Some(raw(record)?),
        is_replacement: true,
    })
}

fn claimed_by(accounts: &Accounts) -> BTreeSet<String> {
    let wanted = accounts.values().filter_map(Account::wanted);
    wanted.map(str::to_owned).collect()
}

impl Reconciliation<'_> {
    /// The marker's document which says that the command line has loaded the users for one collection.
    async fn loaded(&self) -> Result<Option<Document>, Failure> {
        let (store, area) = (self.cluster.documents(), self.area);
        let found = store.get::<Document>(&area.scope, &area.marker, ERASURES_LOADED);
        Ok(found.await?.map(|kept| kept.record))
    }

    /// Checks one page of the present or the removed users, unless the area has the users of its moment.
    pub(super) async fn require_users(
        &self,
        env: &str,
        collection: &str,
        mut filter: Document,
        after: Vec<u8>,
    ) -> Result<Vec<u8>, Failure> {
        if self.loaded().await?.is_some() {
            return Ok(Vec::new());
        }
        filter.insert("former_openid", doc! { "$exists": true });
        let (store, present) = (self.cluster.documents(), scope(env));
        let page = store.page::<Document>(&present, collection, filter, &[], after, 1).await?;
        if page.records.is_empty() {
            return Ok(page.next);
        }
        let message = format!(
            "a user of environment `{env}` has unlinked a WeChat account, and this release of the command line could restore the user's documents to its next user; upgrade the command line"
        );
        Err(Failure::new(ErrorCode::InvalidParam, message, Retry::Never))
    }

    /// Handles one page of the restored users or, if there is a `filter`, of the present users that match it.
    pub(super) async fn move_owners(
        &self,
        presents: &[String],
        filter: Document,
        after: Vec<u8>,
    ) -> Result<Vec<u8>, Failure> {
        let (store, restored) = (self.cluster.documents(), &self.area.scope);
        let collection = self.area.users(self.is_whole);
        let (users, next) = if filter.is_empty() {
            // The marker has other documents too.
            let all = doc! { "created_from": { "$exists": true } };
            let page = store.page::<Document>(restored, collection, all, &[], after, PAGE_DOCUMENTS).await?;
            (page.records, page.next)
        } else if let Some(env) = presents.last() {
            let page = store.page::<Document>(&scope(env), USERS, filter, &[], after, PAGE_DOCUMENTS).await?;
            let users = self.look_up(restored, collection, &page.records, "_id").await?;
            (users.into_values().collect(), page.next)
        } else {
            return Ok(Vec::new());
        };
        self.move_users(presents, users).await?;
        Ok(next)
    }

    /// Gives the documents of some restored users their present `_openid`.
    async fn move_users(&self, presents: &[String], users: Vec<Document>) -> Result<(), Failure> {
        let (restored, collection) = (&self.area.scope, self.area.users(self.is_whole));
        let mut accounts = self.accounts(presents, users).await?;
        let uids: Vec<String> = accounts.keys().cloned().collect();

        // Those who have one of the openids that change hands may be on another page.
        let claimed = claimed_by(&accounts);
        let left = accounts.values().filter_map(|one| one.leaves(&claimed, self.is_whole));
        let openids: Vec<Bson> = left.chain(claimed.iter().map(String::as_str)).map(Bson::from).collect();
        let holders = self.find_all(restored, collection, "openid", openids).await?;
        accounts.extend(self.accounts(presents, holders).await?);

        self.leave_openids(&mut accounts, &claimed).await?;
        accounts.retain(|uid, _| uids.binary_search(uid).is_ok());
        self.take_openids(&mut accounts).await
    }

    async fn accounts(&self, presents: &[String], users: Vec<Document>) -> Result<Accounts, Failure> {
        let mut known = Vec::new();
        for env in presents.iter().rev() {
            let present = &scope(env);
            let existing = self.look_up(present, USERS, &users, "_id").await?;
            let removed = self.look_up(present, REMOVED_USERS, &users, "_id").await?;
            known.push((existing, removed));
        }
        let mut accounts = Accounts::new();
        for mut record in users {
            let is_unlinked = record.remove(GAVE_UP_OPENID).is_some();
            let uid = text(&record, "_id").to_owned();
            let existing = known.iter().find_map(|(existing, _)| existing.get(&uid));
            let removed = known.iter().find_map(|(_, removed)| removed.get(&uid));
            let had_openid = |removed: &Document| {
                let owners = removed.get_array("owners");
                owners.is_ok_and(|owners| owners.iter().any(|one| Some(one) == record.get("openid")))
            };
            let fate = match (existing, removed) {
                // The WeChat account of a user who is kept for a ban may have stayed with a restored one.
                _ if text(&record, KEPT_BY) == self.area.plan => Fate::Unknown,
                (Some(user), _) => Fate::Exists(user.get_str("openid").ok().map(str::to_owned)),
                _ if is_unlinked => Fate::Unlinked,
                (None, Some(removed)) if had_openid(removed) => Fate::Deleted,
                (None, Some(_)) => Fate::Unlinked,
                (None, None) => Fate::Unknown,
            };
            let passed = record.remove(super::LOST_UNIONID);
            let is_lost = |unionid: &&str| existing.is_none_or(|user| text(user, "unionid") != *unionid);
            let unionid = passed.as_ref().or(record.get("unionid")).and_then(Bson::as_str);
            let lost_unionid = unionid.filter(is_lost).map(str::to_owned);
            let account = Account { record, fate, lost_unionid, is_changed: is_unlinked || passed.is_some() };
            accounts.insert(uid, account);
        }
        Ok(accounts)
    }

    /// Moves the documents of the users who have given up their openid to the uid.
    async fn leave_openids(&self, accounts: &mut Accounts, claimed: &BTreeSet<String>) -> Result<(), Failure> {
        // The documents of users who share an openid cannot be told apart, so they stay with the one who keeps it.
        let kept: BTreeSet<String> = accounts
            .values()
            .filter(|one| !one.is_anonymous() && matches!(one.fate, Fate::Exists(_)))
            .filter(|one| one.leaves(claimed, self.is_whole).is_none())
            .filter_map(|one| one.held().map(str::to_owned))
            .collect();
        let mut moves = Moves::new();
        for (uid, account) in accounts.iter_mut() {
            let Some(openid) = account.leaves(claimed, self.is_whole).map(str::to_owned) else {
                continue;
            };
            if !account.is_succeeded() && !kept.contains(&openid) {
                moves.insert(openid.clone(), uid.clone());
                moves.extend(account.lost_unionid.take().map(|unionid| (unionid, uid.clone())));
            }
            if !matches!(account.fate, Fate::Exists(_)) {
                account.record.remove("unionid");
            }
            account.record.remove("openid");
            account.record.insert("former_openid", openid);
            account.is_changed = true;
        }
        self.move_from_openids(&moves).await?;
        self.record_changes(accounts, Vec::new()).await
    }

    /// Fails if a document stays under its openid.
    async fn move_from_openids(&self, moves: &Moves) -> Result<(), Failure> {
        if moves.is_empty() {
            return Ok(());
        }
        // Fails if another restore has taken over the area.
        self.cluster.write(self.area, None, vec![self.area.claim()]).await?;
        let store = self.cluster.documents();
        let refused = Box::pin(separate_documents(&store, &self.area.scope, moves)).await?;
        if refused > 0 {
            let message = format!(
                "a unique index or a schema keeps {refused} restored documents under an openid that their owner has unlinked since; see the server log for the collection, and choose another moment"
            );
            return Err(Failure::new(ErrorCode::InvalidParam, message, Retry::Never));
        }
        Ok(())
    }

    /// Moves the documents of the users who have an openid there. Refused ones stay under the uid, where nobody else reads them.
    async fn take_openids(&self, accounts: &mut Accounts) -> Result<(), Failure> {
        let mut pending = Vec::new();
        for (uid, account) in accounts.iter_mut() {
            let Some(openid) = account.wanted().map(str::to_owned) else {
                continue;
            };
            account.record.insert("openid", openid);
            account.is_changed = true;
            if self.is_whole {
                let id = format!("{MOVE_PREFIX}{uid}");
                pending.push(written(IDENTITIES, &id, &PendingMove::new(uid, now_ms()))?);
            } else {
                // Linking ended it, but only a whole restore applies the present credentials.
                account.record.remove("anonymous");
            }
        }
        self.record_changes(accounts, pending).await?;

        // A move may have been unfinished at the restored moment. Only a whole restore has the records that tell.
        let mut moves = Moves::new();
        for (uid, account) in accounts.iter() {
            let began_with_openid = text(&account.record, "created_from") == LoginType::Wechat.as_str()
                && !account.record.contains_key("former_openid");
            if let Fate::Exists(Some(openid)) = &account.fate
                && !began_with_openid
            {
                moves.insert(uid.clone(), openid.clone());
            }
        }
        if self.is_whole {
            let ids: Vec<Bson> = moves.keys().map(|uid| Bson::String(format!("{MOVE_PREFIX}{uid}"))).collect();
            let unfinished = self.find_all(&self.area.scope, IDENTITIES, "_id", ids).await?;
            moves.retain(|uid, _| unfinished.iter().any(|one| text(one, "uid") == uid.as_str()));
        }
        self.move_in_area(&moves).await
    }

    async fn move_in_area(&self, moves: &Moves) -> Result<(), Failure> {
        if moves.is_empty() {
            return Ok(());
        }
        // Fails if another restore has taken over the area.
        self.cluster.write(self.area, None, vec![self.area.claim()]).await?;
        let store = self.cluster.documents();
        Box::pin(move_documents(&store, &self.area.scope, moves)).await.map(drop)
    }

    /// Writes `writes` and then the changed users. Their restored sessions get the same `_openid`.
    async fn record_changes(&self, accounts: &mut Accounts, mut writes: Vec<WrittenDocument>) -> Result<(), Failure> {
        let (store, collection) = (self.cluster.documents(), self.area.users(self.is_whole));
        for (uid, account) in accounts.iter_mut() {
            if !std::mem::take(&mut account.is_changed) {
                continue;
            }
            writes.push(written(collection, uid, &account.record)?);
            if self.is_whole {
                let owner = account.held().unwrap_or(uid.as_str());
                let op = Op::Update {
                    collection: SESSIONS.to_owned(),
                    update: UpdateOp {
                        filter: rawdoc! { "uid": uid.as_str() },
                        update: rawdoc! { "$set": { "openid": owner } },
                        multi: true,
                        ..UpdateOp::default()
                    },
                };
                or_empty(store.run(&self.area.scope, op).await.map(drop))?;
            }
        }
        self.cluster.write(self.area, None, writes).await
    }
}
