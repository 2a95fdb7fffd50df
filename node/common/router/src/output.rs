//! `$out` and `$merge`: the pipeline is read through a cursor, and its pages are written with ordinary operations.
//!
//! `$out` fills a temporary collection, which then replaces the target in one command. `$merge` writes to the target
//! directly, so a failure is reported as a partial write once it has written a document.

use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Instant;

use bson::oid::ObjectId;
use bson::{RawDocumentBuf, rawdoc};
use futures::StreamExt as _;
use yunbase_base::call::{Call, Caller, Failure, Retry, check_collection};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::identity::random_id;
use yunbase_consensus::GroupId;
use yunbase_docdb_core::manage::Management;
use yunbase_docdb_core::op::{FindOp, Op, OpReply};
use yunbase_docdb_core::output::{Merge, Output, Unmatched};
use yunbase_docdb_core::{Error, definition};
use yunbase_rules::refusal::never_allowed;

use crate::{Router, cursors, outcome};

/// Documents of a `$merge` that are written at the same time.
const MERGE_CONCURRENCY: usize = 32;
/// Documents in one insert.
const INSERT_DOCUMENTS_MAX: usize = 500;

/// One aggregation that writes its result.
struct Writing<'a> {
    router: &'a Router,
    group: GroupId,
    call: &'a Call,
    /// Documents that it has inserted or changed.
    written: AtomicU64,
}

impl Router {
    /// Runs `source`, which is the aggregation of `call` without its last stage, and writes the result.
    pub(crate) async fn write_output(
        &self,
        group: GroupId,
        call: &Call,
        (source, output): (Op, Output),
    ) -> Result<OpReply, Failure> {
        if matches!(call.caller, Caller::User(_)) {
            return Err(never_allowed(
                "'$out' and '$merge' are restricted to administrators; use a secret key or a cloud function",
            ));
        }
        let collection = output.collection.clone();
        check_collection(&call.caller, &Op::CreateCollection { collection })?;
        let (router, target) = (self, output.collection.as_str());
        let writing = Writing { router, group, call, written: AtomicU64::new(0) };
        match &output.merge {
            None => writing.out(source, target).await?,
            Some(merge) => writing.merge(source, target, merge).await.map_err(|failure| {
                match (writing.written.load(Relaxed), failure.retry) {
                    (0, Retry::Never | Retry::Safe) => failure,
                    // No client may repeat such a request by itself.
                    (written, _) => outcome::partial(failure, written),
                }
            })?,
        }
        Ok(OpReply::Found { documents: Vec::new(), next: Vec::new() })
    }
}

impl Writing<'_> {
    async fn run(&self, op: Op) -> Result<OpReply, Failure> {
        self.run_until(op, self.call.deadline).await
    }

    async fn run_until(&self, op: Op, deadline: Instant) -> Result<OpReply, Failure> {
        let call = Call {
            caller: Caller::System,
            env: self.call.env.clone(),
            op,
            session: None,
            read_level: self.call.read_level,
            deadline,
            request_id: self.call.request_id.clone(),
        };
        if call.op.is_read() {
            return self.router.read(self.group, call).await;
        }
        let op =
            if crate::untriggered::applies_to(&call.op) { Op::WithoutTriggers(Box::new(call.op)) } else { call.op };
        let reply = self.router.run_write(self.group, &Call { op, ..call }).await?;
        let written = match &reply {
            OpReply::Inserted { ids } => ids.len() as u64,
            OpReply::Updated { modified, upserted_id, .. } => modified + u64::from(upserted_id.is_some()),
            _ => 0,
        };
        self.written.fetch_add(written, Relaxed);
        Ok(reply)
    }

    /// Reads a page, and returns it with the request for the next one.
    async fn page(&self, op: Op) -> Result<(Vec<RawDocumentBuf>, Option<Op>), Failure> {
        let collection = op.collection().unwrap_or_default().to_owned();
        let OpReply::Found { documents, next } = self.run(op).await? else {
            return Err(Error::internal("a cursor returned no page").into());
        };
        let find = (!next.is_empty()).then(|| FindOp { after: next, ..FindOp::default() });
        Ok((documents, find.map(|find| Op::Find { collection, find })))
    }

    /// The description of a collection, if it exists.
    async fn describe(&self, collection: &str) -> Result<Option<RawDocumentBuf>, Failure> {
        let collections = vec![collection.to_owned()];
        match self.run(Op::DescribeCollections { collections }).await? {
            OpReply::Described { mut documents } => Ok(documents.pop()),
            _ => Err(Error::internal("a collection was not described").into()),
        }
    }

    async fn insert(&self, collection: &str, documents: Vec<RawDocumentBuf>) -> Result<(), Failure> {
        for documents in documents.chunks(INSERT_DOCUMENTS_MAX) {
            let collection = collection.to_owned();
            let documents = documents.iter().map(with_id).collect::<Result<_, _>>()?;
            self.run(Op::Insert { collection, documents }).await?;
        }
        Ok(())
    }

    async fn out(&self, source: Op, target: &str) -> Result<(), Failure> {
        let temporary = format!("tmp.out.{}", random_id());
        let collection = temporary.clone();
        self.run(Op::CreateCollection { collection }).await?;
        let outcome = self.fill_and_replace(source, &temporary, target).await;
        if outcome.is_err() {
            let discard = Management::Discard(temporary).into_op();
            if let Err(failure) = self.run_until(discard, Instant::now() + self.router.timeout).await {
                tracing::warn!(%failure, "failed to remove the temporary collection of '$out'");
            }
        }
        outcome
    }

    async fn fill_and_replace(&self, source: Op, temporary: &str, target: &str) -> Result<(), Failure> {
        if let Some(described) = self.describe(target).await? {
            for op in definition::operations(temporary, &described)? {
                self.run(op).await?;
            }
        }
        let mut request = Some(cursors::opening(source, None, false));
        while let Some(op) = request {
            let (documents, next) = self.page(op).await?;
            self.insert(temporary, documents).await?;
            request = next;
        }
        let (from, to) = (temporary.to_owned(), target.to_owned());
        self.run(Management::Replace { from, to }.into_op()).await.map(drop)
    }

    async fn merge(&self, source: Op, target: &str, merge: &Merge) -> Result<(), Failure> {
        let described = self.describe(target).await?;
        merge.check_index(described.as_deref())?;
        // The first page comes first, so that an invalid pipeline creates nothing.
        let (mut documents, mut next) = self.page(cursors::opening(source, None, false)).await?;
        if described.is_none() {
            let collection = target.to_owned();
            match self.run(Op::CreateCollection { collection }).await {
                Err(failure) if failure.code != ErrorCode::DatabaseCollectionAlreadyExist => {
                    return Err(failure);
                }
                _ => {}
            }
        }
        loop {
            self.merge_page(target, merge, documents).await?;
            let Some(op) = next else {
                return Ok(());
            };
            (documents, next) = self.page(op).await?;
        }
    }

    /// Documents with different keys are written together, and those with the same key in their order.
    async fn merge_page(&self, target: &str, merge: &Merge, documents: Vec<RawDocumentBuf>) -> Result<(), Failure> {
        let (mut batch, mut keys) = (Vec::new(), HashSet::new());
        for document in documents {
            let document = match merge.is_on_id() {
                true => with_id(&document)?,
                false => document,
            };
            let key = merge.key(&document)?;
            if keys.contains(&key) {
                self.merge_batch(target, merge, std::mem::take(&mut batch)).await?;
                keys.clear();
            }
            keys.insert(key);
            batch.push(document);
        }
        self.merge_batch(target, merge, batch).await
    }

    async fn merge_batch(&self, target: &str, merge: &Merge, documents: Vec<RawDocumentBuf>) -> Result<(), Failure> {
        // After a failure, no write begins, but those under way are awaited, so that they are counted.
        let has_failed = &AtomicBool::new(false);
        let merges = documents.into_iter().map(|document| async move {
            if has_failed.load(Relaxed) {
                return Ok(None);
            }
            self.merge_one(target, merge, document).await.inspect_err(|_| has_failed.store(true, Relaxed))
        });
        let merges = futures::stream::iter(merges.collect::<Vec<_>>()).buffered(MERGE_CONCURRENCY);
        let outcomes: Vec<_> = merges.collect().await;
        let unmatched: Vec<Option<RawDocumentBuf>> = outcomes.into_iter().collect::<Result<_, _>>()?;
        self.insert(target, unmatched.into_iter().flatten().collect()).await
    }

    /// Applies a document to its match. Returns the document if it is to be inserted instead.
    async fn merge_one(
        &self,
        target: &str,
        merge: &Merge,
        document: RawDocumentBuf,
    ) -> Result<Option<RawDocumentBuf>, Failure> {
        let reply = self.run(merge.operation(target, &document)?).await?;
        Ok((merge.outcome(&reply)? == Some(Unmatched::Insert)).then_some(document))
    }
}

/// The document with its `_id` as the first field; a missing one is generated.
fn with_id(document: &RawDocumentBuf) -> Result<RawDocumentBuf, Failure> {
    let mut with_id = match document.get("_id").map_err(Error::internal)? {
        Some(id) => rawdoc! { "_id": bson::RawBson::from(id) },
        None => rawdoc! { "_id": ObjectId::new().to_hex() },
    };
    for element in document {
        let (name, value) = element.map_err(Error::internal)?;
        if name.as_str() != "_id" {
            with_id.append(name, value);
        }
    }
    Ok(with_id)
}
