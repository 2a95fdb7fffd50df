//! Reads and writes of this crate's system collections. A collection that does not exist counts as empty.

use bson::{Document, doc};
use serde::Serialize;
use serde::de::DeserializeOwned;
use yunbase_base::call::ReadLevel;
use yunbase_base::system_store::{Scope, SystemStore, or_empty, raw, record, unexpected};
use yunbase_docdb_core::op::{FindOp, Op, OpReply, UpdateOp};

use crate::error::Result;
use crate::{Context, Wechat};

/// One collection, for the duration of one call.
pub(crate) struct Collection {
    store: SystemStore,
    scope: Scope,
    name: &'static str,
}

impl Wechat {
    pub(crate) fn collection(&self, context: &Context, name: &'static str) -> Collection {
        let (store, scope) = self.store(context);
        Collection { store, scope, name }
    }
}

impl Collection {
    pub(crate) async fn get<T: DeserializeOwned>(&self, id: &str) -> Result<Option<T>> {
        let kept = self.store.get(&self.scope, self.name, id).await?;
        Ok(kept.map(|kept| kept.record))
    }

    /// The first `limit` records that match, in the order of the field `sort_by`.
    pub(crate) async fn find<T: DeserializeOwned>(
        &self,
        filter: Document,
        sort_by: &str,
        limit: usize,
        level: ReadLevel,
    ) -> Result<Vec<T>> {
        let find = FindOp {
            filter: raw(&filter)?,
            sort: raw(&doc! { sort_by: 1 })?,
            limit: Some(limit as u64),
            ..FindOp::default()
        };
        let (documents, _) = self.store.find(&self.scope, self.name, find, level).await?;
        documents.iter().map(|one| Ok(record(one)?)).collect()
    }

    pub(crate) async fn count(&self, filter: Document) -> Result<u64> {
        let (collection, filter) = (self.name.to_owned(), raw(&filter)?);
        let reply = self.store.run(&self.scope, Op::Count { collection, filter });
        let count = reply.await.and_then(|reply| match reply {
            OpReply::Counted { count } => Ok(count),
            _ => Err(unexpected()),
        });
        Ok(or_empty(count)?)
    }

    /// Returns `false`, and changes nothing, if a record has that id.
    pub(crate) async fn insert<T: Serialize>(&self, record: &T) -> Result<bool> {
        Ok(self.store.insert(&self.scope, self.name, record).await?)
    }

    /// Inserts `record`, or applies `update` to the record that has its `id`.
    pub(crate) async fn upsert<T: Serialize>(&self, id: &str, record: &T, update: Document) -> Result<()> {
        // The other record can be removed between the two steps. The call's deadline ends the loop.
        loop {
            if self.insert(record).await? || self.update(doc! { "_id": id }, update.clone()).await? {
                return Ok(());
            }
        }
    }

    /// Updates the first record that matches, and returns whether there was one.
    pub(crate) async fn update(&self, filter: Document, update: Document) -> Result<bool> {
        let updated = self.store.update::<Document>(&self.scope, self.name, &filter, &update);
        Ok(or_empty(updated.await)?.is_some())
    }

    /// Updates all records that match, and returns whether there were any.
    pub(crate) async fn update_all(&self, filter: Document, update: Document) -> Result<bool> {
        let op = Op::Update {
            collection: self.name.to_owned(),
            update: UpdateOp { filter: raw(&filter)?, update: raw(&update)?, multi: true, ..UpdateOp::default() },
        };
        let reply = self.store.run(&self.scope, op).await;
        Ok(or_empty(reply.and_then(|reply| match reply {
            OpReply::Updated { matched, .. } => Ok(matched > 0),
            _ => Err(unexpected()),
        }))?)
    }

    /// Removes the first record that matches, and returns whether there was one.
    pub(crate) async fn remove(&self, filter: Document) -> Result<bool> {
        let removed = self.store.remove(&self.scope, self.name, &filter, false);
        Ok(or_empty(removed.await)? > 0)
    }
}
