//! Applies the rule to an undo, page by page. Notices are held before their documents change, so an undo that is interrupted
//! loses none. Those that are delivered meanwhile are judged afterwards, in `check`.

use std::collections::BTreeSet;

use bson::{DateTime, Document, doc};
use yunbase_base::clock::now_ms;
use yunbase_base::functions::limits::TIMEOUT_S_MAX;
use yunbase_base::mutant;
use yunbase_docdb_core::history::{Extent, Kind, Plan, Request, Reversal, ReversedDocument, Selection, Undo, Write};

use super::check::Undone;
use super::deliveries::Delivery;
use super::orders::number_word;
use super::verdict::{Findings, Reach, Step};
use super::{CLOCK_MARGIN_MS, GoingBack, IDS_AT_ONCE, Result, exclusion};
use crate::records::{ORDERS, Order};

/// How long after the acceptance of a notice the writes of its triggers are looked for.
pub(super) const TRIGGER_DELAY_MS_MAX: i64 = 3_600_000;
/// The quarters of a second for which going back first waits for running calls.
pub(super) const PAUSES_BEFORE_MAX: usize = 8;

/// What one part of an undo does to payments and refunds.
pub struct UndoneMoney<'a> {
    records: GoingBack,
    collection: &'a str,
    undo: &'a Undo,
    is_preview: bool,
    /// Whether the environment has any record of a payment, or can get one; `None` before the first page.
    has_payments: Option<bool>,
    /// Those that can concern changes from `loaded_from_ms` on.
    deliveries: Vec<Delivery>,
    loaded_from_ms: i64,
    /// The refunds after this time are marked.
    marked_after_ms: i64,
    /// The documents of the pages so far. The time of a part bounds them.
    reversed: Vec<ReversedDocument>,
    /// The ids of the stored checks of those pages.
    checks: Vec<String>,
    held: BTreeSet<String>,
}

/// Whether the undo is meant to revert `write`. If a conflict then keeps it, the check before the next delivery finds it.
fn selects(undo: &Undo, write: &Write) -> bool {
    let is_selected = match &undo.selection {
        Selection::Operations(ids) => ids.contains(&write.operation),
        Selection::Period { origin, since_ms, until_ms } => {
            (origin == "function" || *origin == write.origin) && (*since_ms..=*until_ms).contains(&write.at_ms)
        }
    };
    is_selected && undo.fields.is_empty() && (undo.removes_inserted || write.fields != [""])
}

impl<'a> UndoneMoney<'a> {
    /// A preview changes nothing, but is refused in the same cases.
    pub fn new(records: GoingBack, collection: &'a str, undo: &'a Undo, is_preview: bool) -> Self {
        Self {
            records,
            collection,
            undo,
            is_preview,
            has_payments: mutant::has("no-undo-hold").then_some(false),
            deliveries: Vec::new(),
            loaded_from_ms: i64::MAX,
            marked_after_ms: i64::MAX,
            reversed: Vec::new(),
            checks: Vec::new(),
            held: BTreeSet::new(),
        }
    }

    async fn has_payments(&mut self) -> Result<bool> {
        if self.has_payments.is_none() {
            self.has_payments = Some(self.records.has_payments().await?);
        }
        Ok(self.has_payments == Some(true))
    }

    /// Refuses a page, or holds and marks what it takes back. `is_only` is whether the undo has no other page.
    pub async fn before(&mut self, plan: &Plan, is_only: bool) -> Result<()> {
        if plan.candidates.is_empty() || !self.has_payments().await? {
            return Ok(());
        }
        let extent = Extent::Planned { candidates: plan.candidates.clone(), fields: self.undo.fields.clone() };
        let read = Request::Reversal(extent).into_op(self.collection);
        let documents = Reversal::try_from(self.records.store.run(&self.records.scope, read).await?)?.documents;
        let Some(first_ms) = documents.iter().flat_map(|one| &one.changes).map(|change| change.at_ms).min() else {
            return Ok(());
        };
        if first_ms < self.loaded_from_ms {
            // Later pages seldom begin much earlier.
            self.loaded_from_ms = first_ms - TRIGGER_DELAY_MS_MAX;
            let held = doc! { "$or": [{ "undone_by": { "$exists": true } }, { "is_interrupted": true }] };
            let wanted = (first_ms - 2 * TRIGGER_DELAY_MS_MAX, Some(held));
            self.deliveries = self.records.settled_deliveries(self.collection, wanted, PAUSES_BEFORE_MAX).await?;
        }
        let findings = self.judge(&documents, is_only, &self.deliveries).await?;
        let held: BTreeSet<String> = findings.undone.union(&findings.unfinished).cloned().collect();
        if !self.is_preview {
            self.records.hold_for_undo(self.undo.operation, &findings, &self.deliveries).await?;
            self.mark_refunds(first_ms).await?;
            self.mark_removed_orders(&documents, first_ms).await?;
            let page = self.undone(documents, held.clone());
            // The requests that store the record and write the page time out long before it is due.
            let id = self.records.store_check(&page, now_ms() + CLOCK_MARGIN_MS).await?;
            self.checks.push(id);
            self.reversed.extend(page.documents);
        }
        self.held.extend(held);
        Ok(())
    }

    /// Does the same for what was paid or refunded while the pages were written. Returns the notices that the part holds.
    ///
    /// `has_ended` is false if a write has an unknown outcome. It may still be applied, so the stored checks remain.
    pub async fn finish(mut self, has_ended: bool) -> Result<Vec<String>> {
        if !self.checks.is_empty() {
            let documents = std::mem::take(&mut self.reversed);
            let pages = self.undone(documents, self.held.clone());
            let held = self.records.hold_after(&pages, (self.records.now_ms, i64::MAX)).await?;
            self.held.extend(held);
            if has_ended {
                self.records.remove_checks(self.checks).await?;
            }
        }
        Ok(self.held.into_iter().collect())
    }

    fn undone(&self, documents: Vec<ReversedDocument>, held: BTreeSet<String>) -> Undone {
        let resolutions = &self.undo.resolutions;
        Undone {
            collection: self.collection.to_owned(),
            operation: self.undo.operation,
            overwrites_except: resolutions.overwrites.then(|| resolutions.counters.clone()),
            documents,
            held,
            marked_after_ms: self.marked_after_ms,
        }
    }

    /// Fails if the undo must be refused.
    async fn judge(&self, documents: &[ReversedDocument], is_only: bool, deliveries: &[Delivery]) -> Result<Findings> {
        let undo = self.undo;
        let reach = Reach {
            collection: self.collection,
            is_selected: &|write| !is_only && selects(undo, write),
            overwrites_except: undo.resolutions.overwrites.then_some(&undo.resolutions.counters[..]),
        };
        let mut findings = Findings::default();
        let step = Step::new(reach, documents);
        self.records.judge(&step, deliveries, &mut findings).await?;
        if let Some(problem) = findings.problem() {
            let mut ids = BTreeSet::new();
            for delivery in deliveries.iter().filter(|one| findings.partly.contains_key(&one.id)) {
                ids.extend(step.affecting(delivery));
            }
            let option = exclusion::option(&ids, &undo.filter);
            return Err(self.records.refusal(&format!(
                "the undo is refused, because {problem}; exclude the documents that these payments wrote or read with {option} and correct them by hand, or"
            )));
        }
        Ok(findings)
    }

    async fn mark_refunds(&mut self, first_ms: i64) -> Result<()> {
        if first_ms <= self.marked_after_ms {
            self.marked_after_ms = first_ms - 1;
            self.records.mark_refunds(self.marked_after_ms).await?;
        }
        Ok(())
    }

    /// Marks the open orders whose numbers are in documents that the undo removes.
    async fn mark_removed_orders(&self, documents: &[ReversedDocument], first_ms: i64) -> Result<()> {
        let removed = documents.iter().filter(|one| one.changes.first().is_some_and(|it| it.kind == Kind::Insert));
        let words: BTreeSet<u64> = removed.flat_map(|one| &one.words).copied().collect();
        if words.is_empty() {
            return Ok(());
        }
        // A checkout may store its order after it has placed it.
        let since = DateTime::from_millis(first_ms - i64::from(TIMEOUT_S_MAX) * 1000);
        let mut open = payments(doc! { "$gte": since });
        open.insert("reported", doc! { "$size": 0 });
        let (records, mut after) = (&self.records, Vec::new());
        loop {
            let page = records.store.page::<Order>(&records.scope, ORDERS, open.clone(), &[], after, IDS_AT_ONCE);
            let page = page.await?;
            let is_removed = |id: &String| words.contains(&number_word(id));
            let ids: Vec<String> = page.records.into_iter().map(|order| order.id).filter(is_removed).collect();
            if !ids.is_empty() {
                records.mark_orders(doc! { "_id": { "$in": ids } }).await?;
            }
            if page.next.is_empty() {
                return Ok(());
            }
            after = page.next;
        }
    }
}

/// The filter for the records of payments whose time meets the condition `placed_at`.
pub(super) fn payments(placed_at: Document) -> Document {
    doc! { "placed_at": placed_at, "_id": { "$gte": "payment/", "$lt": "payment0" } }
}
