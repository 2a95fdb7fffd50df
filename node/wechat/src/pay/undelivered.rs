//! The notices that their function has not accepted yet, as operators list, retry and discard them.

use bson::{Document, doc};
use yunbase_base::call::ReadLevel;
use yunbase_base::system_store::{or_empty, raw, record};
use yunbase_docdb_core::op::FindOp;

use crate::error::Result;
use crate::records::{NOTICES, Notice};
use crate::{Context, Wechat};

/// The update that ends the delivery of a notice. The record then expires.
pub(super) fn finish(now_ms: i64) -> Document {
    let now = bson::DateTime::from_millis(now_ms);
    doc! { "$set": { "finished_at": now }, "$unset": { "due_ms": "" } }
}

/// The condition on `due_ms` that only undelivered notices meet.
pub(super) fn is_set() -> Document {
    doc! { "$gte": 0 }
}

impl Wechat {
    /// Up to `limit` undelivered notices whose ids follow `after`.
    pub(crate) async fn undelivered(
        &self,
        context: &Context,
        after: &str,
        limit: usize,
    ) -> Result<Vec<Notice>> {
        let filter = doc! { "_id": { "$gt": after }, "due_ms": is_set() };
        self.find_notices(context, &filter, "_id", limit, ReadLevel::Linearizable)
            .await
    }

    /// Makes a notice due now. Returns whether it was undelivered.
    pub(crate) async fn retry_notice(&self, context: &Context, id: &str) -> Result<bool> {
        let update = doc! { "$set": { "due_ms": self.clock.now_unix_ms() } };
        self.update_notice(context, doc! { "_id": id }, &update)
            .await
    }

    /// Ends the delivery of a notice. Returns whether it was undelivered.
    pub(crate) async fn discard_notice(&self, context: &Context, id: &str) -> Result<bool> {
        let update = finish(self.clock.now_unix_ms());
        self.update_notice(context, doc! { "_id": id }, &update)
            .await
    }

    /// Updates the undelivered notice that matches `filter`, and returns whether there was one.
    pub(super) async fn update_notice(
        &self,
        context: &Context,
        mut filter: Document,
        update: &Document,
    ) -> Result<bool> {
        filter.insert("due_ms", is_set());
        let (store, scope) = self.store(context);
        let updated = store.update::<Notice>(&scope, NOTICES, &filter, update);
        Ok(or_empty(updated.await)?.is_some())
    }

    pub(super) async fn find_notices(
        &self,
        context: &Context,
        filter: &Document,
        sort_by: &str,
        limit: usize,
        level: ReadLevel,
    ) -> Result<Vec<Notice>> {
        let find = FindOp {
            filter: raw(filter)?,
            sort: raw(&doc! { sort_by: 1 })?,
            limit: Some(limit as u64),
            ..FindOp::default()
        };
        let (store, scope) = self.store(context);
        let (documents, _) = store.find(&scope, NOTICES, find, level).await?;
        documents.iter().map(|one| Ok(record(one)?)).collect()
    }
}
