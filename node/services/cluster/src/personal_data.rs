//! Finds and removes the documents of one person, in an environment or in the area of a restore.
//!
//! The app's documents are those whose `_openid` is the person's, and those that name the person in a collection that the owner
//! has chosen. The table of state says which system documents are. Every step can be repeated.

mod history;
mod mentions;
mod tenures;

use bson::{Bson, Document, doc};
use serde::{Deserialize, Serialize};
use yunbase_base::call::{Failure, ReadLevel, is_system};
use yunbase_base::state::{self, Selector, Subject, User};
use yunbase_base::system_store::{Scope, SystemStore, or_empty, raw, record, unexpected};
use yunbase_docdb_core::manage::{self, Dropped, dropped_area};
use yunbase_docdb_core::op::{FindOp, Op, OpReply, UpdateOp};

pub use self::mentions::Mention;
use self::tenures::Tenures;

/// Documents that one write changes. A document of the function log can have hundreds of kilobytes.
const BATCH_DOCUMENTS: u64 = 50;

/// A document of `_sys.erasures`.
///
/// A restore applies it unless the restored data has it as done. What the person writes after returning is therefore not
/// erased, whatever the clocks say.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Erasure {
    /// Its id.
    #[serde(rename = "_id")]
    pub id: String,
    /// Whom it erases.
    pub subject: Subject,
    /// The collections whose documents are detached instead of removed.
    pub keep: Vec<String>,
    /// The collections in which it also removes the documents that name the person in another field.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remove: Vec<String>,
    /// Hashes of the person's addresses. A finished erasure has them only if a restore must search the collections of `remove`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub address_hashes: Vec<String>,
    /// The person's unionids, which are kept for as long as those hashes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unionids: Vec<String>,
    /// If it keeps any: the app's other collections at the time.
    #[serde(default)]
    pub others: Vec<String>,
    /// Whom it erased at first, if a restore has adapted `subject` to its own data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_subject: Option<Subject>,
    /// Milliseconds since 1970.
    pub erased_at_ms: i64,
    /// Whether all documents are gone.
    pub is_done: bool,
    /// The plan of a restore that has applied it again. Removing this field notifies the triggers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repeated_by: Option<String>,
    /// Set if that restore replaced only this collection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored_collection: Option<String>,
}

/// What an erasure does with a person's documents in one collection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Treatment {
    /// It removes them.
    Remove,
    /// It removes the person's items from the list in this field.
    RemoveItems(&'static str),
    /// It gives them an `_openid` that no user has.
    Detach,
    /// It leaves them, for this reason.
    Retain(&'static str),
}

/// A collection that may have documents of a person.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Holding {
    /// Its name, as the app knows it.
    pub name: String,
    /// Whether it is dropped, and can still be brought back.
    pub is_dropped: bool,
    /// Whether an export has its documents.
    pub is_exported: bool,
    /// What an erasure does with them.
    pub treatment: Treatment,
    scope: Scope,
    stored_name: String,
    filter: Document,
}

async fn collections(store: &SystemStore, scope: &Scope) -> Result<Vec<String>, Failure> {
    let OpReply::Described { documents } = store.run(scope, Op::ListCollections).await? else {
        return Err(unexpected());
    };
    let names = documents.iter().flat_map(|one| one.get_str("name"));
    Ok(names.map(str::to_owned).collect())
}

impl Erasure {
    /// The collections of `scope` that may have documents of the person. The account is last, so that an erasure that fails
    /// can be repeated with the same id.
    pub async fn holdings(&self, store: &SystemStore, scope: &Scope) -> Result<Vec<Holding>, Failure> {
        let (subject, names) = (&self.subject, collections(store, scope).await?);
        // In restored data, a kept collection may have had another name. It is then one that the erasure did not know.
        let is_restored = manage::owner_of(&scope.env).is_some();
        let lacks_kept = is_restored && self.keep.iter().any(|kept| !names.contains(kept));
        let is_kept = |name: &str| {
            self.keep.iter().any(|kept| kept == name) || (lacks_kept && !self.others.iter().any(|other| other == name))
        };
        let of_app = |scope: &Scope, stored_name: &str, name: &str| Holding {
            name: name.to_owned(),
            is_dropped: stored_name != name,
            is_exported: stored_name == name,
            treatment: match is_kept(name) {
                true => Treatment::Detach,
                false => Treatment::Remove,
            },
            scope: scope.clone(),
            stored_name: stored_name.to_owned(),
            // A document with several owners is not the person's alone.
            filter: doc! { "_openid": { "$in": &subject.owners, "$not": { "$type": "array" } } },
        };
        let own = names.iter().filter(|name| !is_system(name));
        let mut holdings: Vec<Holding> = own.map(|name| of_app(scope, name, name)).collect();
        if !is_restored {
            let area = Scope { env: dropped_area(&scope.env), ..scope.clone() };
            for stored in collections(store, &area).await? {
                holdings.extend(Dropped::parse(&stored).map(|one| of_app(&area, &stored, one.name)));
            }
        }

        let mut rows: Vec<_> = state::of_environments().collect();
        rows.retain(|row| names.iter().any(|name| name == row.name));
        rows.sort_by_key(|row| matches!(row.user, User::Account(_)));
        let tenures = Box::pin(Tenures::read(store, scope, subject)).await?;
        for row in rows {
            let found_by = |select: Selector| tenures.filter(row.name, select);
            let (filter, treatment, is_exported) = match row.user {
                User::Account(select) | User::Content(select) => (found_by(select), Treatment::Remove, true),
                User::Residue(select) => (found_by(select), Treatment::Remove, false),
                User::Items(list) => (subject.by_uid(&format!("{list}.user")), Treatment::RemoveItems(list), false),
                User::Retain(select, reason) => (found_by(select), Treatment::Retain(reason), true),
                _ => continue,
            };
            holdings.push(Holding { is_exported, treatment, filter, ..of_app(scope, row.name, row.name) });
        }
        Ok(holdings)
    }

    /// Erases the person from one collection.
    pub async fn apply(&self, store: &SystemStore, holding: &Holding) -> Result<(), Failure> {
        let update = match holding.treatment {
            Treatment::Retain(_) => return Ok(()),
            Treatment::Remove => None,
            Treatment::RemoveItems(list) => Some(doc! { "$pull": { list: self.subject.by_uid("user") } }),
            Treatment::Detach => Some(doc! { "$set": { "_openid": format!("erased:{}", self.id) } }),
        };
        if self.remove.contains(&holding.name) {
            Box::pin(self.remove_mentions(store, holding)).await?;
        }
        let mut after = Vec::new();
        loop {
            let (found, next) = holding.page(store, &doc! { "_id": 1 }, after).await?;
            let ids: Vec<Bson> = found.into_iter().filter_map(|mut one| one.remove("_id")).collect();
            if !ids.is_empty() {
                let filter = raw(&doc! { "_id": { "$in": ids }, "$and": [&holding.filter] })?;
                let (collection, multi) = (holding.stored_name.clone(), true);
                let op = match &update {
                    None => Op::Remove { collection, filter, multi },
                    Some(update) => Op::Update {
                        collection,
                        update: UpdateOp { filter, update: raw(update)?, multi, ..UpdateOp::default() },
                    },
                };
                or_empty(store.run(&holding.scope, op).await.map(drop))?;
            }
            if next.is_empty() {
                return Ok(());
            }
            after = next;
        }
    }
}

impl Holding {
    /// The number of the person's documents.
    pub async fn count(&self, store: &SystemStore) -> Result<u64, Failure> {
        let op = Op::Count { collection: self.stored_name.clone(), filter: raw(&self.filter)? };
        or_empty(store.run(&self.scope, op).await.and_then(|reply| match reply {
            OpReply::Counted { count } => Ok(count),
            _ => Err(unexpected()),
        }))
    }

    /// A page of the person's documents, and where the next begins.
    pub async fn page(
        &self,
        store: &SystemStore,
        projection: &Document,
        after: Vec<u8>,
    ) -> Result<(Vec<Document>, Vec<u8>), Failure> {
        let find = FindOp {
            filter: raw(&self.filter)?,
            projection: raw(projection)?,
            limit: Some(BATCH_DOCUMENTS),
            after,
            ..FindOp::default()
        };
        let found = store.find(&self.scope, &self.stored_name, find, ReadLevel::Linearizable);
        let (documents, next) = found.await?;
        Ok((documents.iter().map(record).collect::<Result<_, _>>()?, next))
    }
}
