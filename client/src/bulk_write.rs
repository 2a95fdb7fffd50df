//! Bulk writes: many writes to a collection in few requests, with a result for each.

use std::marker::PhantomData;

use bson::Bson;
use bytes::Bytes;
use serde::Serialize;

use crate::collection::{Collection, Updated};
use crate::documents::Work;
use crate::error::{Error, ErrorKind, Result};
use crate::filter::Filter;
use crate::find::unexpected;
use crate::limits::{BULK_BYTES_MAX, BULK_ITEMS_MAX};
use crate::proto::bulk_item::Op;
use crate::proto::{self, request, response};
use crate::update::Update;
use crate::wire;

/// One write of [`Collection::bulk_write`]. Each constructor corresponds to the method of [`Collection`] with its name.
#[derive(Debug)]
pub struct Write<T> {
    /// Without its collection. A value that cannot be encoded becomes the result of this write.
    op: Result<Op>,
    documents: PhantomData<fn(T) -> T>,
}

/// What one write of a bulk write did.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub enum Written {
    /// The `_id` of the inserted document.
    Inserted(Bson),
    /// The result of an update, a replacement or an upsert.
    Updated(Updated),
    /// The number of deleted documents.
    Deleted(u64),
}

impl<T> Write<T> {
    fn new(op: Result<Op>) -> Self {
        Self { op, documents: PhantomData }
    }

    /// An update with the flags of `flags`.
    fn change(filter: Result<Bytes>, update: Result<Bytes>, flags: proto::Update) -> Self {
        Self::new(filter.and_then(|filter| Ok(Op::Update(proto::Update { filter, update: update?, ..flags }))))
    }

    fn with_operators(filter: &Filter, update: &Update, flags: proto::Update) -> Self {
        Self::change(wire::from_document(&filter.0, "filter"), wire::from_document(&update.0, "update"), flags)
    }

    fn delete(filter: &Filter, multi: bool) -> Self {
        let filter = wire::from_document(&filter.0, "filter");
        Self::new(filter.map(|filter| Op::Remove(proto::Remove { collection: String::new(), filter, multi })))
    }

    /// Changes the first match.
    pub fn update_one(filter: impl Into<Filter>, update: impl Into<Update>) -> Self {
        Self::with_operators(&filter.into(), &update.into(), proto::Update::default())
    }

    /// Changes all matches.
    pub fn update_many(filter: impl Into<Filter>, update: impl Into<Update>) -> Self {
        Self::with_operators(&filter.into(), &update.into(), proto::Update { multi: true, ..proto::Update::default() })
    }

    /// Changes the first match, or creates a document from filter and update when nothing matches.
    pub fn upsert(filter: impl Into<Filter>, update: impl Into<Update>) -> Self {
        Self::with_operators(&filter.into(), &update.into(), proto::Update { upsert: true, ..proto::Update::default() })
    }

    /// Deletes the first match.
    pub fn delete_one(filter: impl Into<Filter>) -> Self {
        Self::delete(&filter.into(), false)
    }

    /// Deletes all matches.
    pub fn delete_many(filter: impl Into<Filter>) -> Self {
        Self::delete(&filter.into(), true)
    }

    fn into_op(self, name: &str) -> Result<Op> {
        let mut op = self.op?;
        let (Op::Insert(proto::Insert { collection, .. })
        | Op::Update(proto::Update { collection, .. })
        | Op::Remove(proto::Remove { collection, .. })) = &mut op;
        name.clone_into(collection);
        Ok(op)
    }
}

impl<T: Serialize> Write<T> {
    /// Inserts a document. The node generates its `_id` if it is missing.
    pub fn insert_one(document: &T) -> Self {
        let insert = |bytes| Op::Insert(proto::Insert { collection: String::new(), documents: vec![bytes] });
        Self::new(wire::from_value(document).map(insert))
    }

    /// Replaces the first match with `document`, keeping its `_id`.
    pub fn replace_one(filter: impl Into<Filter>, document: &T) -> Self {
        let flags = proto::Update { replace: true, ..proto::Update::default() };
        Self::change(wire::from_document(&filter.into().0, "filter"), wire::from_value(document), flags)
    }

    /// Inserts or replaces the document with this `_id`.
    pub fn put(id: impl Into<Bson>, document: &T) -> Self {
        let flags = proto::Update { replace: true, upsert: true, ..proto::Update::default() };
        Self::change(wire::id_filter(&id.into()), wire::from_value(document), flags)
    }
}

impl<T> Collection<T> {
    /// Sends writes in requests of up to 500, and returns a result for each, in order.
    ///
    /// Each write is atomic and takes effect once. A refused write does not stop the others. The client's deadline applies to each
    /// request; once one has failed, the remaining writes are not sent, and fail with its error.
    ///
    /// The writes run in order, but consecutive ones that select different values of the same fields, such as `_id`, run together and
    /// share entries of the replicated log. In a transaction, each write is a request.
    ///
    /// ```no_run
    /// # async fn example(client: yunbase_client::Client) -> yunbase_client::Result<()> {
    /// use yunbase_client::bson::Document;
    /// use yunbase_client::{Write, filter::id, update::inc};
    ///
    /// let delivery = [("tea", 40), ("rice", 25)];
    /// let writes = delivery.map(|(product, count)| Write::upsert(id(product), inc("stock", count)));
    /// for result in client.collection::<Document>("products").bulk_write(writes).await {
    ///     println!("{:?}", result?);
    /// }
    /// # Ok(()) }
    /// ```
    #[must_use = "any of the writes may have failed"]
    pub async fn bulk_write(&self, writes: impl IntoIterator<Item = Write<T>>) -> Vec<Result<Written>> {
        let ops: Vec<Result<Op>> = writes.into_iter().map(|write| write.into_op(self.name())).collect();
        let client = self.client().as_one_operation();
        let mut results = Vec::with_capacity(ops.len());
        if client.is_in_transaction() {
            for op in ops {
                results.push(match op {
                    Ok(op) => client.execute(single(op)).await.and_then(written),
                    Err(error) => Err(error),
                });
            }
            return results;
        }
        let mut stopped: Option<Error> = None;
        for part in parts(ops) {
            let outcomes = match &stopped {
                Some(error) => vec![Err(error.clone()); part.iter().flatten().count()],
                None => {
                    let valid: Vec<Op> = part.iter().flatten().cloned().collect();
                    client.send_items(Work::Writes(valid)).await
                }
            };
            let mut outcomes = outcomes.into_iter();
            for op in part {
                let outcome = op.and_then(|_| outcomes.next().unwrap_or_else(|| Err(unexpected("bulk write"))));
                if let Err(error) = &outcome
                    && stopped.is_none()
                    && !matches!(error.kind(), ErrorKind::Refused | ErrorKind::InvalidArgument)
                {
                    let message = format!("not sent, because an earlier write failed: {}", error.message());
                    stopped = Some(Error::new(error.kind(), error.code().to_owned(), message));
                }
                results.push(outcome.and_then(written));
            }
        }
        results
    }
}

/// Splits writes into those of one request each.
fn parts(ops: Vec<Result<Op>>) -> Vec<Vec<Result<Op>>> {
    let (mut parts, mut part, mut part_bytes) = (Vec::new(), Vec::new(), 0);
    for op in ops {
        let bytes = op.as_ref().map_or(0, Op::encoded_len);
        if part.len() == BULK_ITEMS_MAX || (!part.is_empty() && part_bytes + bytes > BULK_BYTES_MAX) {
            parts.push(std::mem::take(&mut part));
            part_bytes = 0;
        }
        part_bytes += bytes;
        part.push(op);
    }
    parts.push(part);
    parts
}

fn single(op: Op) -> request::Op {
    match op {
        Op::Insert(insert) => request::Op::Insert(insert),
        Op::Update(update) => request::Op::Update(update),
        Op::Remove(remove) => request::Op::Remove(remove),
    }
}

fn written(result: response::Result) -> Result<Written> {
    let written = match result {
        response::Result::Inserted(inserted) if inserted.ids.len() == 1 => {
            wire::to_id(&inserted.ids[0]).map(Written::Inserted)
        }
        response::Result::Updated(proto::Updated { matched, modified, upserted_id, .. }) => {
            let upserted_id = upserted_id.map(|id| wire::to_id(&id)).transpose();
            upserted_id.map(|upserted_id| Written::Updated(Updated { matched, modified, upserted_id }))
        }
        response::Result::Removed(removed) => Ok(Written::Deleted(removed.removed)),
        _ => Err(unexpected("bulk write")),
    };
    written.map_err(|error| error.with_unknown(true))
}

#[cfg(test)]
mod tests {
    use bson::{Document, doc};

    use super::*;

    fn sizes(documents: &[Document]) -> Vec<usize> {
        let ops = documents.iter().map(|document| Write::insert_one(document).into_op("c"));
        parts(ops.collect()).iter().map(Vec::len).collect()
    }

    #[test]
    fn requests_are_bounded_by_count_and_bytes() {
        assert_eq!(sizes(&vec![doc! {}; 2 * BULK_ITEMS_MAX + 1]), [BULK_ITEMS_MAX, BULK_ITEMS_MAX, 1]);
        let large = doc! { "text": "x".repeat(BULK_BYTES_MAX) };
        assert_eq!(sizes(&[large.clone(), doc! {}, doc! {}, large]), [1, 2, 1]);
    }
}
