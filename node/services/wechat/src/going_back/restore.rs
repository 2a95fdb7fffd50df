//! Applies the rule to the restore of a collection or an environment, which includes copies and recoveries.
//!
//! Deliveries continue during a restore. Most notices are held before the data is replaced, and the rest afterwards.

use bson::{DateTime, Document, doc};
use yunbase_base::call::ReadLevel;
use yunbase_base::functions::limits::TIMEOUT_S_MAX;
use yunbase_base::functions::results::RUNS;
use yunbase_base::state::notices::{LATER_ORDER, RestoredNotices};
use yunbase_base::system_store::{Scope, is_missing};
use yunbase_docdb_core::fence::EFFECT;
use yunbase_docdb_core::history::{Extent, Request, Reversal, Write};

use super::deliveries::Delivery;
use super::undo::{PAUSES_BEFORE_MAX, TRIGGER_DELAY_MS_MAX, payments};
use super::verdict::{Findings, Obstacle, Reach, Step, Verdict};
use super::{CLOCK_MARGIN_MS, GoingBack, Result, states};
use crate::pay::delivery::request_id;
use crate::pay::undelivered::is_undone;
use crate::records::{FINISHED_NOTICE_LIFE, NOTICES, ORDERS};

/// What the restore of one collection would do.
pub struct CollectionRestore {
    /// The ids of the notices that it would hold.
    pub undone_notices: Vec<String>,
    /// Whether the app has none of the orders after the moment in that collection.
    pub keeps_orders: bool,
}

impl GoingBack {
    /// Judges the restore of one collection to `at_ms`, or refuses it.
    pub async fn check_restore(&self, collection: &str, at_ms: i64) -> Result<CollectionRestore> {
        let refusal = |problem: &str| {
            self.refusal(&format!("the restore of collection `{collection}` is refused, because {problem};"))
        };
        let findings = self.judge_restore(collection, at_ms).await?;
        if let Some(problem) = findings.problem() {
            return Err(refusal(&problem));
        }
        let expired_ms = self.now_ms - FINISHED_NOTICE_LIFE.as_millis() as i64;
        if at_ms < expired_ms {
            // An order that was placed before the moment may have been paid, or its notice accepted, after it.
            let paid = doc! { "placed_at": { "$lt": DateTime::from_millis(expired_ms) }, "reported": "SUCCESS" };
            if self.has_any(ORDERS, paid).await? {
                return Err(refusal(
                    "payment notices that have expired may have written both to this collection and to others, which the history does not show",
                ));
            }
        }
        let keeps_orders = !self.may_lose_orders(&self.scope, collection, at_ms).await?;
        Ok(CollectionRestore { undone_notices: findings.undone.into_iter().collect(), keeps_orders })
    }

    /// Marks the orders and refunds, and holds the notices, for a restore of one collection that can no longer be refused.
    pub async fn hold_for_collection(&self, collection: &str, at_ms: i64) -> Result<()> {
        // A checkout may store its order after it has placed it.
        let has_orders = self.has_any(ORDERS, payments(self.after(at_ms))).await?;
        if has_orders && !self.await_all_calls(PAUSES_BEFORE_MAX).await? {
            let running_ms = self.now_ms - i64::from(TIMEOUT_S_MAX) * 1000;
            self.mark_orders(payments(self.after(at_ms.max(running_ms)))).await?;
        }
        match self.may_lose_orders(&self.scope, collection, at_ms).await? {
            true => self.mark_after(at_ms).await?,
            false => self.mark_refunds(at_ms).await?,
        }
        self.hold(&self.judge_restore(collection, at_ms).await?).await
    }

    async fn judge_restore(&self, collection: &str, at_ms: i64) -> Result<Findings> {
        let undone = doc! { "$or": [{ "undone_by": { "$exists": true } }, is_undone()] };
        let mut deliveries = self.deliveries(collection, at_ms - TRIGGER_DELAY_MS_MAX, Some(undone)).await?;
        // A restore cuts off the running calls, and `hold_concurrent` deals with their notices.
        for one in &mut deliveries {
            one.running.clear();
            // The restore takes back the undo, but also the writes that the undo took back, so none of them returns.
            let mut writes = one.trace.iter().flat_map(|trace| &trace.writes);
            let is_later = one.received_at_ms > at_ms && writes.all(|write| write.at_ms > at_ms);
            if is_later {
                one.undone_by.clear();
            }
        }
        let mut findings = Findings::default();
        for one in &deliveries {
            // The backup has another collection under this name than the one whose history is judged.
            let was_swapped =
                one.swapped_at_ms > Some(at_ms) && one.written_under.iter().any(|name| name == collection);
            if was_swapped && one.received_at_ms <= at_ms {
                findings.add(one, Verdict::Partly(Obstacle::Unknown));
            }
        }
        if deliveries.is_empty() {
            return Ok(findings);
        }
        let extent = Extent::After { at_ms, from: None };
        let Some(mut page) = self.reversal(&self.scope, collection, extent, at_ms).await? else {
            for one in &deliveries {
                // The restored collection may have writes of a notice that is held or unfinished now.
                let is_affected = match one.accepted_at_ms {
                    Some(accepted_ms) => accepted_ms > at_ms || one.is_held || !one.undone_by.is_empty(),
                    None => one.received_at_ms <= at_ms,
                };
                findings.add(one, if is_affected { Verdict::Partly(Obstacle::Unknown) } else { Verdict::Unaffected });
            }
            return Ok(findings);
        };
        let is_selected = |write: &Write| write.at_ms > at_ms;
        let reach = Reach { collection, is_selected: &is_selected, overwrites_except: None };
        loop {
            self.judge(&Step::new(reach, &page.documents), &deliveries, &mut findings).await?;
            let Some(from) = page.next.take() else { break };
            let read = Request::Reversal(Extent::After { at_ms, from: Some(from) }).into_op(collection);
            page = self.store.run(&self.scope, read).await?.try_into()?;
        }
        // The restored collection has no history, so no later check would find these writes.
        let is_unfinished = |one: &Delivery| one.accepted_at_ms.is_none();
        let stays = |write: &Write| write.collection == collection && !is_selected(write);
        for one in deliveries.iter().filter(|one| is_unfinished(one)) {
            if one.trace.iter().flat_map(|trace| &trace.writes).any(stays) {
                findings.add(one, Verdict::Partly(Obstacle::Split));
            }
        }
        Ok(findings)
    }

    /// `None` unless the history has all changes of the collection after `at_ms`, with their causes.
    pub(super) async fn reversal(
        &self,
        scope: &Scope,
        collection: &str,
        extent: Extent,
        at_ms: i64,
    ) -> Result<Option<Reversal>> {
        match self.store.run(scope, Request::Reversal(extent).into_op(collection)).await {
            Err(failure) if is_missing(&failure) => Ok(None),
            reply => Ok(Some(Reversal::try_from(reply?)?).filter(|page| page.since_ms <= at_ms)),
        }
    }

    /// Marks the orders and refunds after `at_ms`. Their records remain, but the app may have lost its own.
    pub async fn mark_after(&self, at_ms: i64) -> Result<()> {
        self.mark_orders(payments(self.after(at_ms))).await?;
        self.mark_refunds(at_ms).await
    }

    /// Holds the notices that differ from those of the restored data, which is in `area` and is as of `at_ms`.
    pub async fn hold_listed(&self, list: &RestoredNotices, area: &Scope, at_ms: i64) -> Result<()> {
        self.change_notices(&list.ids, states::hold).await?;
        if !list.ids.is_empty() {
            self.stop_timers().await?;
        }
        self.change_notices(&list.returned, |ids| states::release(undone(ids))).await?;
        // The others are being delivered again, or are held after such an attempt.
        self.change_notices(&list.returned, |ids| states::accept(ids, at_ms)).await?;
        let mut interrupted = list.doubtful.clone();
        for attempt in &list.unfinished {
            let run = format!("system/{}/{}", attempt.function, request_id(&attempt.id, attempt.attempts));
            let record = self.store.document(area, RUNS, &run, ReadLevel::Linearizable).await?;
            if record.is_some_and(|record| record.get_str(EFFECT).is_ok()) {
                interrupted.push(attempt.id.clone());
            }
        }
        self.change_notices(&interrupted, |ids| states::interrupt(ids, states::PARTLY_UNDONE)).await
    }

    /// Tells the operator which of the undone notices may find no order.
    pub async fn explain_later_orders(&self, ids: &[String]) -> Result<()> {
        let update = || doc! { "$set": { "last_error": LATER_ORDER, "later_order": true } };
        self.change_notices(ids, |ids| (undone(ids), update())).await
    }

    /// Once the data is replaced, does the same for what has happened since `from_ms`. Running attempts are voided before the
    /// accepted ones are held, so that none finishes unseen between the updates.
    pub async fn hold_concurrent(&self, from_ms: i64, is_whole: bool) -> Result<()> {
        // A running call may have lost its earlier writes. A checkout would then take the money for an order that is gone.
        if is_whole || self.has_any(ORDERS, doc! {}).await? {
            self.cut_off(doc! {}).await?;
        }
        self.change(NOTICES, states::void_attempts(self.now_ms + CLOCK_MARGIN_MS)).await?;
        self.mark_after(from_ms - 1).await?;
        self.change(NOTICES, states::hold(doc! { "finished_at": self.after(from_ms - 1) })).await
    }
}

fn undone(selection: Document) -> Document {
    doc! { "$and": [selection, is_undone()] }
}
