//! Reads the notices whose functions may have written the changes that are taken back, and what they wrote.

use std::collections::HashMap;

use bson::{DateTime, Document, doc};
use serde::Deserialize;
use serde_json::Value;
use yunbase_base::functions::results::{MISSED, RUNS};
use yunbase_base::system_store::{Scope, SystemStore};
use yunbase_docdb_core::history::{Cause, Effects, Request, Trace, word};

use super::states::{financial, is_due};
use super::verdict::{Findings, Obstacle, Step, Verdict};
use super::{GoingBack, Result};
use crate::records::{ABANDONED_MS, NOTICES};

/// The notices of one request.
const PAGE: usize = 200;
/// The records of calls in one request.
const MISSES_PAGE: usize = 1000;
/// Most notices in memory, and most misses.
const DELIVERIES_MAX: usize = 200_000;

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
}

/// The record of a call in which a request matched nothing.
#[derive(Deserialize)]
struct Miss {
    cause: i64,
    missed_ms: i64,
}

/// When the last call with a miss ended, by the first operation of its cause.
type Misses = HashMap<u64, i64>;

/// A notice that a function has accepted, or may be handling.
#[derive(Default)]
pub(super) struct Delivery {
    pub(super) id: String,
    /// The origin of its function's own writes.
    pub(super) origin: String,
    /// The [`word`] of the number of its payment or refund.
    pub(super) number: u64,
    /// Those of all the values by which its function can find a document.
    pub(super) keys: Vec<u64>,
    pub(super) received_at_ms: i64,
    /// When it was accepted; `None` while it is being delivered.
    pub(super) accepted_at_ms: Option<i64>,
    /// Whether it is held already.
    pub(super) is_held: bool,
    /// Whether it is held for an operator to inspect.
    pub(super) is_interrupted: bool,
    /// The undos that have taken back its writes.
    pub(super) undone_by: Vec<u64>,
    pub(super) traced_from_ms: Option<i64>,
    /// What it wrote, once that has been read.
    pub(super) trace: Option<Trace>,
    /// Whether the history has all of that.
    pub(super) is_known: bool,
    /// The last time at which one of its calls may have found nothing in the collection that goes back.
    pub(super) missed_ms: Option<i64>,
}

impl Delivery {
    fn last_miss(&self, misses: &Misses) -> Option<i64> {
        let writes = self.trace.iter().flat_map(|trace| &trace.writes);
        let causes = writes.map(|write| Cause::of_change(&write.id, write.at_ms)).chain([Cause::of_notice(&self.id)]);
        causes.filter_map(|cause| misses.get(&cause.operation(0)).copied()).max()
    }
}

impl From<Stored> for Delivery {
    fn from(notice: Stored) -> Self {
        let event: Value = serde_json::from_str(&notice.event).unwrap_or_default();
        let number = match notice.out_refund_no.is_empty() {
            // The event of a virtual payment has the number, and its record the kind of the message.
            true => event["OutTradeNo"].as_str().unwrap_or(&notice.out_trade_no),
            false => &notice.out_refund_no,
        };
        let members = [&event["attach"], &event["transactionId"], &event["userInfo"]["openId"], &event["OpenId"]];
        let keys = members.into_iter().filter_map(Value::as_str).chain([number, &notice.out_trade_no]);
        let is_held = notice.due_ms == Some(ABANDONED_MS);
        let accepted_at = notice.finished_at.or(notice.undone_finish.filter(|_| is_held));
        Self {
            origin: format!("function:{}", notice.function),
            number: word(number),
            keys: keys.filter(|key| !key.is_empty()).map(word).collect(),
            id: notice.id,
            received_at_ms: notice.received_at_ms,
            accepted_at_ms: accepted_at.map(DateTime::timestamp_millis),
            is_held,
            is_interrupted: is_held && notice.is_interrupted,
            undone_by: notice.undone_by.into_iter().map(i64::cast_unsigned).collect(),
            traced_from_ms: notice.traced_from_ms,
            trace: None,
            is_known: false,
            missed_ms: None,
        }
    }
}

/// What the notices `ids` have led to.
pub(crate) async fn effects(store: &SystemStore, scope: &Scope, ids: &[&str]) -> Result<Effects> {
    let causes = ids.iter().map(|id| Cause::of_notice(id)).collect();
    Ok(store.run(scope, Request::Effects(causes).into_op(NOTICES)).await?.try_into()?)
}

impl GoingBack {
    /// The notices that are being delivered, or were accepted from `from_ms` on, and those that `others` selects.
    pub(super) async fn deliveries(&self, from_ms: i64, others: Option<Document>) -> Result<Vec<Delivery>> {
        let since = doc! { "$gte": DateTime::from_millis(from_ms) };
        let mut states = vec![is_due(), doc! { "finished_at": &since }, doc! { "undone_finish": since }];
        states.extend(others);
        let filter = doc! { "$and": [{ "$or": states }, financial()], "discarded": { "$ne": true } };
        let (mut found, mut after) = (Vec::new(), Vec::new());
        loop {
            let page = self.store.page::<Stored>(&self.scope, NOTICES, filter.clone(), &[], after, PAGE).await?;
            found.extend(page.records.into_iter().map(Delivery::from));
            if found.len() > DELIVERIES_MAX {
                let notices = format!("more than {DELIVERIES_MAX} payment notices");
                return Err(self.refusal("going back so far", &notices, Obstacle::Unknown));
            }
            if page.next.is_empty() {
                return Ok(found);
            }
            after = page.next;
        }
    }

    /// Reads the writes of those `deliveries` that are wanted, unless it has done so before.
    pub(super) async fn trace(
        &self,
        deliveries: &mut [Delivery],
        is_wanted: impl Fn(&Delivery) -> bool + Send,
    ) -> Result<()> {
        if !self.knows_causes() {
            return Ok(());
        }
        // A restored collection has no earlier history.
        let restored_ms = self.map.lifecycle().restored.get(&self.scope.env).map_or(0, |last| last.at_ms);
        let mut wanted: Vec<_> = deliveries.iter_mut().filter(|one| one.trace.is_none() && is_wanted(one)).collect();
        for part in wanted.chunks_mut(PAGE) {
            let ids: Vec<&str> = part.iter().map(|one| one.id.as_str()).collect();
            let Effects { since_ms, traces } = effects(&self.store, &self.scope, &ids).await?;
            for (one, trace) in part.iter_mut().zip(traces) {
                one.is_known = !trace.is_cut && one.traced_from_ms >= Some(since_ms.max(restored_ms));
                one.trace = Some(trace);
            }
        }
        Ok(())
    }

    /// The calls that found nothing in the collection of `step`, while it had a change that is taken back.
    async fn misses(&self, step: &Step<'_>) -> Result<Misses> {
        let (mut misses, mut after) = (Misses::new(), Vec::new());
        let Some(from_ms) = step.hides_from_ms().filter(|_| self.knows_causes()) else {
            return Ok(misses);
        };
        let filter = doc! { MISSED: step.collection(), "missed_ms": { "$gte": from_ms } };
        loop {
            let page = self.store.page::<Miss>(&self.scope, RUNS, filter.clone(), &["outcome"], after, MISSES_PAGE);
            let page = page.await?;
            for Miss { cause, missed_ms } in page.records {
                let last_ms = misses.entry(cause.cast_unsigned()).or_insert(missed_ms);
                *last_ms = missed_ms.max(*last_ms);
            }
            if misses.len() > DELIVERIES_MAX {
                return Err(self.refusal("going back so far", "payment notices", Obstacle::Unknown));
            }
            if page.next.is_empty() {
                return Ok(misses);
            }
            after = page.next;
        }
    }

    /// Adds what `step` does to `deliveries`.
    pub(super) async fn judge(
        &self,
        step: &Step<'_>,
        deliveries: &mut [Delivery],
        findings: &mut Findings,
    ) -> Result<()> {
        if deliveries.is_empty() {
            return Ok(());
        }
        let misses = Box::pin(self.misses(step)).await?;
        // Only its writes show which calls of triggers belong to a notice.
        self.trace(deliveries, |one| !misses.is_empty() || step.may_concern(one)).await?;
        for one in &mut *deliveries {
            one.missed_ms = one.last_miss(&misses);
        }
        let concerned = deliveries.iter().filter(|one| step.may_concern(one));
        let until_ms = concerned.map(|one| one.accepted_at_ms.unwrap_or(self.now_ms)).max().unwrap_or(self.now_ms);
        let mut is_triggering = None;
        for one in &*deliveries {
            let mut verdict = if step.may_concern(one) { step.verdict(one) } else { Verdict::Unaffected };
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
