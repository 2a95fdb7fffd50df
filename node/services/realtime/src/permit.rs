//! Keeps a watch within a read rule that depends on `get()`, `now` or the policy `access_without_rules`. Other watches have no permit.
//!
//! The rule is evaluated again when the change log shows a change of a field that it has read, or when a time that it compares
//! has come. That precedes the delivery of any later change. A watch that cannot be confirmed gets nothing and is asked to
//! resume, which decides afresh.

mod inputs;
mod review;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bson::RawDocumentBuf;
use yunbase_base::call::Failure;
use yunbase_docdb_core::filter::{Filter, FilterContext, within_write_budget};
use yunbase_rules::enforce::watch::Decision;

pub(crate) use self::inputs::Inputs;
pub(crate) use self::review::Review;
use crate::event::Event;
use crate::query::WatchQuery;

/// The latest decision about one watch.
#[derive(Debug)]
pub(crate) struct Permit {
    decision: Decision,
    /// Set by [`Inputs`]. Each decision has its own flag, so the entries of earlier ones are dead.
    is_stale: Arc<AtomicBool>,
    /// Whether [`Inputs`] has the flag.
    is_indexed: bool,
    /// The restriction in the watch's query may allow more than the decision does.
    checks_documents: bool,
    /// When a document of the result may stop being readable.
    expiry_ms: Option<i64>,
}

impl Permit {
    /// `expiry_ms` is the [`first_expiry`] of the watch's first result.
    pub(crate) fn new(decision: Decision, expiry_ms: Option<i64>) -> Box<Self> {
        Box::new(Self {
            // Its documents may have changed before the position from which the watch follows the log.
            is_stale: Arc::new(AtomicBool::new(!decision.documents.is_empty())),
            is_indexed: false,
            checks_documents: decision.is_timed(),
            expiry_ms,
            decision,
        })
    }

    /// Whether it must be confirmed even without events.
    pub(crate) fn is_due(&self, query: &WatchQuery, review: &Review) -> bool {
        has_come(self.decision.until_ms, review.now_ms)
            || has_come(self.expiry_ms, review.now_ms)
            || review.has_lapsed(&self.decision, query)
    }

    /// Whether the user may still read the result of `query`, and `events`. Fails if the rule refuses or cannot be evaluated.
    pub(crate) fn confirm(
        &mut self,
        query: &WatchQuery,
        events: &[Arc<Event>],
        review: &Review,
    ) -> Result<bool, Failure> {
        if review.has_lapsed(&self.decision, query) {
            return Ok(false);
        }
        let now_ms = review.now_ms;
        let mut checks_result = has_come(self.expiry_ms, now_ms);
        if self.is_stale.load(Ordering::Relaxed) || has_come(self.decision.until_ms, now_ms) {
            let renewed = review.renew(&self.decision, query)?;
            if renewed.restriction(now_ms)? != self.decision.restriction(now_ms)? {
                (checks_result, self.checks_documents) = (true, true);
            }
            (self.decision, self.is_stale, self.is_indexed) = (renewed, Arc::default(), false);
        }
        if !self.checks_documents || (events.is_empty() && !checks_result) {
            return Ok(true);
        }
        let mut result = Vec::new();
        if checks_result {
            (result, self.expiry_ms) = (review.result(query)?, None);
        }
        let restriction = self.decision.restriction(now_ms)?;
        let readable = Filter::parse(&restriction, &FilterContext { now_ms })?;
        let sent = events.iter().filter_map(|event| event.document());
        for document in sent.map(Arc::as_ref).chain(&result) {
            if !within_write_budget(|| readable.matches(document))? {
                return Ok(false);
            }
            let expiry_ms = self.decision.expiry_of(document, now_ms);
            self.expiry_ms = self.expiry_ms.into_iter().chain(expiry_ms).min();
        }
        Ok(true)
    }
}

/// The first time after `time_ms` at which one of `documents` may stop being readable.
pub(crate) fn first_expiry(decision: &Decision, documents: &[RawDocumentBuf], time_ms: i64) -> Option<i64> {
    let expiry_of = |document: &RawDocumentBuf| decision.expiry_of(document, time_ms);
    documents.iter().filter_map(expiry_of).min()
}

fn has_come(time_ms: Option<i64>, now_ms: i64) -> bool {
    time_ms.is_some_and(|time_ms| time_ms <= now_ms)
}
