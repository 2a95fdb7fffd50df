//! Reads the notices whose functions may have written the changes that are taken back, and what they wrote and read.

use std::collections::{HashMap, HashSet};

use bson::{DateTime, Document, doc};
use serde::Deserialize;
use serde_json::Value;
use yunbase_base::functions::results::{CAUSE, RUNS};
use yunbase_base::system_store::{Scope, SystemStore};
use yunbase_docdb_core::fence::TOKEN;
use yunbase_docdb_core::history::{Cause, Effects, Read, Reads, Request, Trace, word};

use super::states::{financial, is_due};
use super::verdict::{Findings, Obstacle, Step, Verdict};
use super::{CLOCK_MARGIN_MS, GoingBack, POSITION_PAUSE, Result};
use crate::records::{ABANDONED_MS, NOTICES};

/// The notices, or the records of calls, in one request.
pub(super) const PAGE: usize = 200;
/// Most notices in memory.
pub(super) const DELIVERIES_MAX: usize = 200_000;

#[derive(Deserialize)]
struct Stored {
    #[serde(rename = "_id")]
    id: String,
    out_trade_no: String,
    out_refund_no: String,
    function: String,
    event: String,
    received_at_ms: i64,
    finished_at: Option<DateTime>,
    undone_finish: Option<DateTime>,
    due_ms: Option<i64>,
    traced_from_ms: Option<i64>,
    #[serde(default)]
    undone_by: Vec<i64>,
    #[serde(default)]
    is_interrupted: bool,
    swapped_at_ms: Option<i64>,
    #[serde(default)]
    written_under: Vec<String>,
}

impl Stored {
    /// Release 0.6.0 recorded no reads, so its deliveries count as having read each document that has a value of their event.
    fn presumed_reads(&self) -> Reads {
        let event: Value = serde_json::from_str(&self.event).unwrap_or_default();
        let members = ["/attach", "/transactionId", "/userInfo/openId", "/OpenId", "/OutTradeNo"];
        let values = members.into_iter().filter_map(|member| event.pointer(member)?.as_str());
        let values = values.chain([self.out_trade_no.as_str(), self.out_refund_no.as_str()]);
        let read_of = |value: &str| Read { words: vec![word(value).cast_signed()], ..Read::all_of("") };
        Reads { list: values.filter(|value| !value.is_empty()).map(read_of).collect(), is_unobserved: false }
    }
}

/// The record of a call that a notice or a change has caused.
#[derive(Deserialize)]
struct Run {
    #[serde(rename = "_id")]
    id: String,
    cause: i64,
    /// Both are absent while it runs.
    reads: Option<Reads>,
    read_until_ms: Option<i64>,
}

/// A notice that a function has accepted, or may be handling.
#[derive(Default)]
pub(super) struct Delivery {
    pub(super) id: String,
    /// The origin of its function's own writes.
    pub(super) origin: String,
    pub(super) received_at_ms: i64,
    /// When it was accepted; `None` while it is being delivered.
    pub(super) accepted_at_ms: Option<i64>,
    /// Whether it is held already.
    pub(super) is_held: bool,
    /// Whether it is held for an operator to inspect.
    pub(super) is_interrupted: bool,
    /// The undos that have taken back its writes.
    pub(super) undone_by: Vec<u64>,
    /// When another collection last took one of the names in `written_under`.
    pub(super) swapped_at_ms: Option<i64>,
    /// The names that collections with its writes have had and left.
    pub(super) written_under: Vec<String>,
    pub(super) traced_from_ms: Option<i64>,
    /// What it wrote. `None` below the feature level that has causes.
    pub(super) trace: Option<Trace>,
    /// Whether the history has all of that.
    pub(super) is_known: bool,
    /// What its calls depended on in the collection that goes back.
    pub(super) reads: Reads,
    /// When the last of those calls ended.
    pub(super) read_until_ms: i64,
    /// The ids of the records of its calls that are running, so that their reads are unknown.
    pub(super) running: Vec<String>,
}

impl Delivery {
    /// The causes of its calls, as their records have them. Only its writes show which calls of triggers belong to it.
    fn causes(&self) -> Vec<i64> {
        let writes = self.trace.iter().flat_map(|trace| &trace.writes);
        let causes = writes.map(|write| Cause::of_change(&write.id, write.at_ms)).chain([Cause::of_notice(&self.id)]);
        causes.map(|cause| cause.operation(0).cast_signed()).collect()
    }

    fn add_run(&mut self, run: &Run, collection: &str) {
        let Some(mut reads) = run.reads.clone() else {
            self.running.push(run.id.clone());
            return;
        };
        reads.list.retain(|read| read.collection.is_empty() || read.collection == collection);
        if !reads.list.is_empty() {
            self.reads.merge(reads);
            self.read_until_ms = self.read_until_ms.max(run.read_until_ms.unwrap_or(i64::MAX));
        }
    }
}

impl From<Stored> for Delivery {
    fn from(notice: Stored) -> Self {
        let is_held = notice.due_ms == Some(ABANDONED_MS);
        let accepted_at = notice.finished_at.or(notice.undone_finish.filter(|_| is_held));
        let accepted_at_ms = accepted_at.map(DateTime::timestamp_millis);
        let (reads, read_until_ms) = match notice.traced_from_ms {
            Some(_) => (Reads::default(), 0),
            None => (notice.presumed_reads(), accepted_at_ms.unwrap_or(i64::MAX)),
        };
        Self {
            origin: format!("function:{}", notice.function),
            id: notice.id,
            received_at_ms: notice.received_at_ms,
            accepted_at_ms,
            is_held,
            is_interrupted: is_held && notice.is_interrupted,
            undone_by: notice.undone_by.into_iter().map(i64::cast_unsigned).collect(),
            swapped_at_ms: notice.swapped_at_ms,
            written_under: notice.written_under,
            traced_from_ms: notice.traced_from_ms,
            trace: None,
            is_known: false,
            reads,
            read_until_ms,
            running: Vec::new(),
        }
    }
}

/// What the notices `ids` have led to.
pub(crate) async fn effects(store: &SystemStore, scope: &Scope, ids: &[&str]) -> Result<Effects> {
    let causes = ids.iter().map(|id| Cause::of_notice(id)).collect();
    Ok(store.run(scope, Request::Effects(causes).into_op(NOTICES)).await?.try_into()?)
}

impl GoingBack {
    /// Like [`Self::deliveries`], once the calls that they are running have ended, or after `pauses_max` pauses. Calls that
    /// begin meanwhile do not count as running, because a busy shop always has one.
    pub(super) async fn settled_deliveries(
        &self,
        collection: &str,
        (from_ms, others): (i64, Option<Document>),
        pauses_max: usize,
    ) -> Result<Vec<Delivery>> {
        let deliveries = self.deliveries(collection, from_ms, others.clone()).await?;
        let mut running: Vec<String> = deliveries.iter().flat_map(|one| &one.running).cloned().collect();
        if running.is_empty() {
            return Ok(deliveries);
        }
        drop(deliveries);
        if self.await_calls(&running, pauses_max).await? {
            running.clear();
        }
        let running: HashSet<String> = running.into_iter().collect();
        let mut deliveries = self.deliveries(collection, from_ms, others).await?;
        for one in &mut deliveries {
            one.running.retain(|id| running.contains(id));
        }
        Ok(deliveries)
    }

    /// Returns whether the calls with these records have ended within `pauses_max` pauses.
    async fn await_calls(&self, ids: &[String], pauses_max: usize) -> Result<bool> {
        let mut filter = self.is_running();
        filter.insert("_id", doc! { "$in": ids });
        for _ in 0..pauses_max {
            tokio::time::sleep(POSITION_PAUSE).await;
            if !self.has_any(RUNS, filter.clone()).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The same for all calls that are running and may write.
    pub(super) async fn await_all_calls(&self, pauses_max: usize) -> Result<bool> {
        let page = self.store.page::<Document>(&self.scope, RUNS, self.is_running(), &[], Vec::new(), PAGE).await?;
        let ids = Vec::from_iter(page.records.iter().filter_map(|run| run.get_str("_id").ok()).map(str::to_owned));
        Ok(ids.is_empty() || (ids.len() < PAGE && self.await_calls(&ids, pauses_max).await?))
    }

    /// The notices that are being delivered, or were accepted from `from_ms` on, and those that `others` selects. Each has its
    /// writes, and its reads in `collection`.
    pub(super) async fn deliveries(
        &self,
        collection: &str,
        from_ms: i64,
        others: Option<Document>,
    ) -> Result<Vec<Delivery>> {
        let mut deliveries = self.notices(from_ms, others).await?;
        for part in deliveries.chunks_mut(PAGE) {
            self.add_writes(part).await?;
            Box::pin(self.add_reads(collection, part)).await?;
        }
        Ok(deliveries)
    }

    pub(super) async fn notices(&self, from_ms: i64, others: Option<Document>) -> Result<Vec<Delivery>> {
        let since = doc! { "$gte": DateTime::from_millis(from_ms) };
        let mut states = vec![is_due(), doc! { "finished_at": &since }, doc! { "undone_finish": since }];
        states.extend(others);
        let filter = doc! { "$and": [{ "$or": states }, financial()], "discarded": { "$ne": true } };
        let (mut found, mut after) = (Vec::new(), Vec::new());
        loop {
            let page = self.store.page::<Stored>(&self.scope, NOTICES, filter.clone(), &[], after, PAGE).await?;
            found.extend(page.records.into_iter().map(Delivery::from));
            if found.len() > DELIVERIES_MAX {
                return Err(self.refusal(&format!(
                    "going back so far is refused, because more than {DELIVERIES_MAX} payment notices would have to be checked;"
                )));
            }
            if page.next.is_empty() {
                return Ok(found);
            }
            after = page.next;
        }
    }

    async fn add_writes(&self, deliveries: &mut [Delivery]) -> Result<()> {
        // A restored collection has no earlier history.
        let restored_ms = self.map.lifecycle().restored.get(&self.scope.env).map_or(0, |last| last.at_ms);
        let ids: Vec<&str> = deliveries.iter().map(|one| one.id.as_str()).collect();
        let Effects { since_ms, traces } = effects(&self.store, &self.scope, &ids).await?;
        for (one, trace) in deliveries.iter_mut().zip(traces) {
            one.is_known = !trace.is_cut && one.traced_from_ms >= Some(since_ms.max(restored_ms));
            one.trace = Some(trace);
        }
        Ok(())
    }

    /// The filter for the records of calls that run and may write.
    fn is_running(&self) -> Document {
        doc! { "outcome": null, TOKEN: { "$exists": true }, "lease_ms": { "$gt": self.now_ms - CLOCK_MARGIN_MS } }
    }

    async fn add_reads(&self, collection: &str, deliveries: &mut [Delivery]) -> Result<()> {
        // Two notices share a cause if they have changed one document in the same millisecond.
        let mut by_cause: HashMap<i64, Vec<usize>> = HashMap::new();
        for (at, one) in deliveries.iter().enumerate() {
            for cause in one.causes() {
                by_cause.entry(cause).or_default().push(at);
            }
        }
        let causes: Vec<i64> = by_cause.keys().copied().collect();
        for part in causes.chunks(PAGE) {
            let states = vec![doc! { "read_until_ms": { "$exists": true } }, self.is_running()];
            let (filter, mut after) = (doc! { CAUSE: { "$in": part.to_vec() }, "$or": states }, Vec::new());
            loop {
                let page = self.store.page::<Run>(&self.scope, RUNS, filter.clone(), &["outcome"], after, PAGE).await?;
                for run in &page.records {
                    for at in by_cause.get(&run.cause).into_iter().flatten() {
                        deliveries[*at].add_run(run, collection);
                    }
                }
                if page.next.is_empty() {
                    break;
                }
                after = page.next;
            }
        }
        Ok(())
    }

    /// Adds what `step` does to `deliveries`.
    pub(super) async fn judge(&self, step: &Step<'_>, deliveries: &[Delivery], findings: &mut Findings) -> Result<()> {
        let verdicts: Vec<Verdict> = deliveries.iter().map(|one| step.verdict(one)).collect();
        let undone = deliveries.iter().zip(&verdicts).filter(|(_, verdict)| **verdict == Verdict::Undone);
        let until_ms = undone.map(|(one, _)| one.accepted_at_ms.unwrap_or(self.now_ms)).max().unwrap_or(self.now_ms);
        let mut is_triggering = None;
        for (one, mut verdict) in deliveries.iter().zip(verdicts) {
            if verdict == Verdict::Undone && one.trace.as_ref().is_some_and(|trace| !trace.writes.is_empty()) {
                if is_triggering.is_none() {
                    is_triggering = Some(self.has_pending_trigger(step.collection(), until_ms).await?);
                }
                if is_triggering == Some(true) {
                    verdict = Verdict::Partly(Obstacle::Running);
                }
            }
            findings.add(one, verdict);
        }
        Ok(())
    }
}
