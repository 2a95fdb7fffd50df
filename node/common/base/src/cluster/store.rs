//! The [`SystemStore`] bound to environment `_cluster`.
//!
//! Only [`ClusterStore::commit`] creates collections here. Other writes to a missing collection fail, which is how a node
//! learns that the cluster has not been bootstrapped yet.

use std::sync::Arc;
use std::time::Duration;

use bson::{Document, RawDocumentBuf, doc};
use futures::future::BoxFuture;
use serde::Serialize;
use serde::de::DeserializeOwned;
use yunbase_docdb_core::op::{FindOp, Op};

use super::records::CLUSTER_ENV;
use crate::audit::record::{CLUSTER_AUDIT, index_by_time};
use crate::call::{Execute, Failure, ReadLevel};
use crate::identity::random_id;
use crate::system_store::{
    Changes, Kept, Layout, Scope, SystemStore, committed, inserted, is_missing, or_empty, raw, record,
};

/// Typed access to environment `_cluster`.
#[derive(Clone)]
pub struct ClusterStore(SystemStore);

impl ClusterStore {
    /// A store over `execute`; each call waits at most `timeout`.
    pub fn new(execute: Arc<dyn Execute>, timeout: Duration) -> Self {
        Self(SystemStore::new(execute, timeout, Arc::new(|_| Layout::default())))
    }

    /// Creates a collection unless it exists.
    pub async fn ensure_collection(&self, collection: &str) -> Result<(), Failure> {
        self.0.create(&scope(), collection).await
    }

    /// Inserts a record; `false` when one with its `_id` exists already.
    pub async fn insert<T: Serialize>(&self, collection: &str, record: &T) -> Result<bool, Failure> {
        let op = Op::Insert { collection: collection.to_owned(), documents: vec![raw(record)?] };
        inserted(self.0.run(&scope(), op).await)
    }

    /// All records that match `filter`.
    pub async fn find<T: DeserializeOwned>(&self, collection: &str, filter: Document) -> Result<Vec<T>, Failure> {
        let found = self.documents(ReadLevel::Linearizable, collection, &filter);
        found.await?.iter().map(record).collect()
    }

    /// All records that match `filter`, each as it must still be for [`ClusterStore::commit`]. None
    /// where there is no such collection yet.
    pub async fn kept<T: DeserializeOwned>(&self, collection: &str, filter: Document) -> Result<Vec<Kept<T>>, Failure> {
        self.kept_at(ReadLevel::Linearizable, collection, filter).await
    }

    /// The records that match `filter`, read at `read_level`.
    pub async fn kept_at<T: DeserializeOwned>(
        &self,
        read_level: ReadLevel,
        collection: &str,
        filter: Document,
    ) -> Result<Vec<Kept<T>>, Failure> {
        let found = or_empty(self.documents(read_level, collection, &filter).await)?;
        found.into_iter().map(Kept::of).collect()
    }

    fn documents<'a>(
        &'a self,
        level: ReadLevel,
        collection: &'a str,
        filter: &'a Document,
    ) -> BoxFuture<'a, Result<Vec<RawDocumentBuf>, Failure>> {
        Box::pin(async move {
            let (mut documents, mut after) = (Vec::new(), Vec::new());
            loop {
                let find = FindOp { filter: raw(filter)?, after, ..FindOp::default() };
                let (page, next) = self.0.find_existing(&scope(), collection, find, level).await?;
                documents.extend(page);
                if next.is_empty() {
                    return Ok(documents);
                }
                after = next;
            }
        })
    }

    /// The record with `id`, likewise.
    pub async fn kept_one<T: DeserializeOwned>(&self, collection: &str, id: &str) -> Result<Option<Kept<T>>, Failure> {
        let found = self.kept(collection, doc! { "_id": id }).await?;
        Ok(found.into_iter().next())
    }

    /// The record with `id` as this node's own replica has it, which may lag: a look that costs no other node anything.
    pub async fn glance<T: DeserializeOwned>(&self, collection: &str, id: &str) -> Result<Option<T>, Failure> {
        let filter = doc! { "_id": id };
        let found = self.kept_at(ReadLevel::Stale, collection, filter).await?;
        Ok(found.into_iter().next().map(|kept: Kept<T>| kept.record))
    }

    /// Carries out all of `changes`, in one commit; `false`, and nothing has happened, when something is not as they
    /// expect it to be. Makes collections that are missing.
    pub fn commit(&self, changes: Changes) -> BoxFuture<'_, Result<bool, Failure>> {
        Box::pin(async move {
            let collections = changes.collections();
            let (scope, op) = (scope(), changes.into_commit());
            let outcome = match self.0.run(&scope, op.clone()).await {
                Err(failure) if is_missing(&failure) => {
                    for collection in collections {
                        self.ensure_collection(&collection).await?;
                        if collection == CLUSTER_AUDIT {
                            let index = index_by_time();
                            self.0.run(&scope, Op::CreateIndex { collection, index }).await?;
                        }
                    }
                    self.0.run(&scope, op).await
                }
                outcome => outcome,
            };
            committed(outcome)
        })
    }

    /// Changes the one record with `id` and returns it as it is then; `None` when there is none.
    pub async fn update<T: DeserializeOwned>(
        &self,
        collection: &str,
        id: impl Into<bson::Bson>,
        update: Document,
    ) -> Result<Option<T>, Failure> {
        let filter = doc! { "_id": id.into() };
        self.0.update(&scope(), collection, &filter, &update).await
    }

    /// Removes the record with `id`; says whether there was one.
    pub async fn remove(&self, collection: &str, id: &str) -> Result<bool, Failure> {
        let filter = doc! { "_id": id };
        Ok(self.0.remove(&scope(), collection, &filter, false).await? > 0)
    }

    /// Removes all records that match `filter`; says how many there were.
    pub async fn remove_all(&self, collection: &str, filter: Document) -> Result<u64, Failure> {
        self.0.remove(&scope(), collection, &filter, true).await
    }
}

fn scope() -> Scope {
    Scope { env: CLUSTER_ENV.to_owned(), request_id: random_id() }
}
