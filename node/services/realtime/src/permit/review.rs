//! The blocking reads with which permits are confirmed. They come from the source of the changes, so they are no older than
//! any change that was read before, and a replica needs no leader for them.

use std::collections::HashMap;
use std::future::ready;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bson::{Bson, RawDocumentBuf, doc};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use yunbase_base::call::{Failure, malformed, overloaded};
use yunbase_base::error_code::ErrorCode;
use yunbase_docdb_core::op::FindOp;
use yunbase_rules::enforce::watch::Decision;
use yunbase_rules::refusal::denied;
use yunbase_rules::{Collections, Documents, Rules};

use crate::limits::Limits;
use crate::query::WatchQuery;
use crate::source::ChangeSource;

/// All watches of the group wait for a review. Those that it has not confirmed after this time resume instead.
const REVIEW_TIMEOUT: Duration = Duration::from_secs(2);
/// Bytes of documents that a review keeps for other permits.
const CACHE_BYTES_MAX: usize = 16 << 20;

/// Serves the permits after one read of the change log, and must not be used after the next.
pub(crate) struct Review {
    source: Arc<dyn ChangeSource>,
    limits: Arc<Limits>,
    pub(crate) now_ms: i64,
    deadline: OnceLock<Instant>,
    cache: Mutex<Cache>,
}

#[derive(Default)]
struct Cache {
    /// By environment, collection and filter.
    documents: HashMap<(String, String, Vec<u8>), Option<RawDocumentBuf>>,
    bytes: usize,
}

impl Review {
    pub(crate) fn new(source: Arc<dyn ChangeSource>, limits: Arc<Limits>, now_ms: i64) -> Self {
        Self { source, limits, now_ms, deadline: OnceLock::new(), cache: Mutex::default() }
    }

    /// Decides again about the watch of `query`.
    pub(super) fn renew(&self, decision: &Decision, query: &WatchQuery) -> Result<Decision, Failure> {
        self.deadline()?;
        let documents = Environment(self, query);
        let renewed = decision.renew(self.now_ms, &documents).now_or_never();
        renewed.expect("the reads of a review block")
    }

    /// Whether a change of the policy has ended `decision` about the watch of `query`.
    pub(super) fn has_lapsed(&self, decision: &Decision, query: &WatchQuery) -> bool {
        decision.depends_on_policy() && self.source.closes_without_rules(query)
    }

    /// The current result of `query`.
    pub(super) fn result(&self, query: &WatchQuery) -> Result<Vec<RawDocumentBuf>, Failure> {
        let mut documents = self.find(query, query.find(self.limits.documents_max, 0))?;
        documents.truncate(query.limit.unwrap_or(usize::MAX));
        Ok(documents)
    }

    fn document(&self, watched: &WatchQuery, collection: &str, id: &Bson) -> Result<Option<RawDocumentBuf>, Failure> {
        let filter = RawDocumentBuf::try_from(&doc! { "_id": id }).map_err(malformed)?;
        let key = (watched.env.clone(), collection.to_owned(), filter.as_bytes().to_vec());
        let mut cache = self.cache.lock();
        if let Some(document) = cache.documents.get(&key) {
            return Ok(document.clone());
        }
        let query = WatchQuery { collection: collection.to_owned(), ..watched.clone() };
        let find = FindOp { filter, limit: Some(1), ..FindOp::default() };
        let document = match self.find(&query, find) {
            Err(failure) if failure.code == ErrorCode::DatabaseCollectionNotExist => None,
            found => found?.pop(),
        };
        cache.bytes += key.2.len() + document.as_ref().map_or(0, |found| found.as_bytes().len());
        if cache.bytes <= CACHE_BYTES_MAX {
            cache.documents.insert(key, document.clone());
        }
        Ok(document)
    }

    fn find(&self, query: &WatchQuery, find: FindOp) -> Result<Vec<RawDocumentBuf>, Failure> {
        let deadline = self.deadline()?;
        Ok(self.source.find(query, find, &self.limits, deadline)?.0)
    }

    fn deadline(&self) -> Result<Instant, Failure> {
        let now = Instant::now();
        let deadline = *self.deadline.get_or_init(|| now + REVIEW_TIMEOUT);
        if now >= deadline {
            return Err(overloaded("too many watches are being checked at once"));
        }
        Ok(deadline)
    }
}

/// The documents in the environment of a query.
pub(super) struct Environment<'a>(pub(super) &'a Review, pub(super) &'a WatchQuery);

impl Documents for Environment<'_> {
    fn document<'a>(
        &'a self,
        collection: &'a str,
        id: &'a Bson,
    ) -> BoxFuture<'a, Result<Option<RawDocumentBuf>, Failure>> {
        Box::pin(ready(self.0.document(self.1, collection, id)))
    }
}

impl Collections for Environment<'_> {
    fn rules<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Result<(u64, Arc<Rules>), Failure>> {
        Box::pin(ready(Err(denied("a watch cannot join collections"))))
    }
}
