//! Finds the payment notices whose delivery a restore undoes: they are accepted now, and were not in the restored data.
//!
//! Records are compared instead of times, so the result also holds for a wrong clock or another history.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use bson::{DateTime, Document, doc};
use futures::TryStreamExt as _;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use yunbase_base::clock::now_ms;
use yunbase_base::state::notices::{ABANDONED_MS, ALL_UNDONE, MARKER_PREFIX, NOTICES, is_financial};
use yunbase_server_proto::RestoreNote;

use super::Restore;
use super::notes::{full_note, note};
use super::payments::ORDERS;
use crate::error::{Result, shown};
use crate::format::{Event, Kind};

/// The kind of the note that counts the notices.
pub(super) const NOTE: &str = "payments";
/// The node holds the notices of one document with one update.
const IDS_PER_DOCUMENT: usize = 500;
/// How long a node keeps a finished notice.
const NOTICE_LIFE_MS: i64 = 7 * 86_400_000;

#[derive(Deserialize)]
pub(super) struct Notice {
    #[serde(rename = "_id")]
    pub(super) id: String,
    pub(super) out_trade_no: String,
    out_refund_no: String,
    pub(super) received_at_ms: i64,
    due_ms: Option<i64>,
    finished_at: Option<DateTime>,
    undone_finish: Option<DateTime>,
    #[serde(default)]
    pub(super) discarded: bool,
}

/// That a function has accepted a notice.
#[derive(Clone, Copy)]
pub(super) struct Acceptance {
    at: DateTime,
    /// Whether an earlier restore has undone it, and still holds the notice.
    is_held: bool,
}

impl Acceptance {
    /// Whether a restore changes nothing about it, given the notice's state at the restored moment.
    fn outlasts(self, restored: Option<Self>) -> bool {
        restored.is_some_and(|then| then.at == self.at && (self.is_held || !then.is_held))
    }
}

impl Notice {
    pub(super) fn acceptance(&self) -> Option<Acceptance> {
        let held = self.undone_finish.filter(|_| self.due_ms == Some(ABANDONED_MS));
        let at = self.finished_at.or(held).filter(|_| !self.discarded)?;
        let is_held = self.finished_at.is_none();
        Some(Acceptance { at, is_held })
    }
}

#[derive(Deserialize)]
pub(super) struct Order {
    #[serde(rename = "_id")]
    id: String,
    pub(super) placed_at: DateTime,
    #[serde(default)]
    pub(super) reported: Vec<String>,
}

impl Order {
    /// The id that the notice of its payment has; `None` for the record of a refund or of a callback.
    pub(super) fn payment_notice(&self) -> Option<String> {
        let parts: Vec<&str> = self.id.splitn(5, '/').collect();
        match parts[..] {
            ["payment", mch_id, _, _, number] => Some(format!("payment/{mch_id}/{number}")),
            _ => None,
        }
    }
}

fn parse<T: DeserializeOwned>(document: &[u8]) -> Option<T> {
    bson::deserialize_from_slice(document).ok()
}

/// The acceptance of each notice that the backup's changes write, as of the restored moment.
#[derive(Default)]
pub(super) struct Deliveries(BTreeMap<String, Option<Acceptance>>);

impl Deliveries {
    pub(super) fn apply(&mut self, event: &Event) {
        if let Kind::Put(item) = &event.kind
            && event.collection == NOTICES
            && let Some(notice) = parse::<Notice>(&item.document)
        {
            let acceptance = notice.acceptance();
            self.0.insert(notice.id, acceptance);
        }
    }
}

impl Restore {
    /// Is in the `last_error` of a held payment whose order was placed after the restored moment. It is part of the stored format.
    pub const LATER_ORDER_MARK: &'static str = "the order was placed after the restored moment";
    /// The whole reason. Only the words after the mark may change.
    pub const LATER_ORDER: &'static str = "the order was placed after the restored moment; if the app no longer has it, enter it again and deliver the notice, or refund it";

    /// How many payment notices the plan undoes.
    pub fn undone_notices(&self) -> u64 {
        let note = self.notes.iter().find(|one| one.kind == NOTE);
        note.map_or(0, |one| one.count)
    }

    /// Visits the records that outlast the restore: those at the end of the timeline, and then the present ones.
    pub(super) async fn visit_kept<T: DeserializeOwned>(
        &self,
        collection: &str,
        mut visit: impl FnMut(T) + Send,
    ) -> Result<()> {
        if let Some(later) = self.payments.get(collection) {
            let records = later.by_id.values().filter_map(|one| parse(one));
            records.for_each(&mut visit);
        }
        if !self.plan.creates_environment {
            let mut pages = self.cluster.documents(&self.plan.target, collection);
            while let Some(page) = pages.try_next().await? {
                let records = page.iter().filter_map(|one| parse(&one.document));
                records.for_each(&mut visit);
            }
        }
        Ok(())
    }

    async fn undone_ids(&self) -> Result<Vec<String>> {
        let (Deliveries(changed), mut undone) = (&self.deliveries, BTreeMap::new());
        self.visit_kept(NOTICES, |one: Notice| {
            if let Some(acceptance) = one.acceptance()
                && is_financial(&one.id, &one.out_trade_no)
                && !acceptance.outlasts(changed.get(&one.id).copied().flatten())
            {
                undone.insert(one.id, acceptance);
            }
        })
        .await?;
        let base = self.base.iter().find(|one| one.name == NOTICES);
        for page in base.map_or(&[][..], |notices| &notices.pages) {
            if undone.is_empty() {
                break;
            }
            // The notices of a damaged page count as undone.
            let items = self.chain.page(page).await;
            for item in items.or_else(|error| error.into_damage().map(|_| Vec::new()))? {
                if let Some(one) = parse::<Notice>(&item.document)
                    && !changed.contains_key(&one.id)
                    && undone.get(&one.id).is_some_and(|now| now.outlasts(one.acceptance()))
                {
                    undone.remove(&one.id);
                }
            }
        }
        Ok(undone.into_keys().collect())
    }

    /// Those of the sorted `ids` whose orders were placed after the moment. Their function may find no order, and still accept them.
    async fn of_later_orders(&self, ids: &[String]) -> Result<BTreeSet<String>> {
        let mut later = BTreeSet::new();
        if ids.is_empty() {
            return Ok(later);
        }
        self.visit_kept(ORDERS, |one: Order| {
            if one.placed_at.timestamp_millis() > self.plan.at_ms {
                later.extend(one.payment_notice().filter(|id| ids.binary_search(id).is_ok()));
            }
        })
        .await?;
        Ok(later)
    }

    /// The numbers of the later payments and refunds whose notices have expired.
    async fn expired_numbers(&self) -> Result<Vec<String>> {
        let (mut seen, mut expired) = (HashSet::new(), Vec::new());
        if now_ms() - self.plan.at_ms < NOTICE_LIFE_MS {
            return Ok(expired);
        }
        self.visit_kept(NOTICES, |one: Notice| {
            seen.insert(match one.out_refund_no.is_empty() {
                true => one.out_trade_no,
                false => one.out_refund_no,
            });
        })
        .await?;
        self.visit_kept(ORDERS, |one: Order| {
            let number = one.id.rsplit('/').next().unwrap_or_default();
            if one.placed_at.timestamp_millis() > self.plan.at_ms
                && !one.reported.is_empty()
                && seen.insert(number.to_owned())
            {
                expired.push(number.to_owned());
            }
        })
        .await?;
        Ok(expired)
    }

    pub(super) async fn effects_on_payments(&self) -> Result<Vec<RestoreNote>> {
        let (target, ids) = (&self.plan.target, self.undone_ids().await?);
        let is_whole = !self.settings.is_empty();
        let text = format!(
            "the writes of later payment callbacks are undone{}; their notices ({}) are held until you run `yunbase wechat notices --retry {ALL_UNDONE} --env {target}`",
            if is_whole { "" } else { " only in this collection" },
            ids.len()
        );
        let later = self.of_later_orders(&ids).await?;
        let mut notes = Vec::from_iter(full_note(NOTE, &text, ids));
        if !is_whole && !notes.is_empty() {
            let text = "delivering those notices repeats what the callbacks wrote to other collections, also through triggers, such as a credit to a wallet, and a callback that finds its order paid there skips the undone writes; restore the whole environment instead, or before the delivery restore each collection that they write to the same moment";
            notes.extend(note("repeated_writes", text, vec![shown(self.plan.at_ms)]));
        }
        let text = "these paid orders were placed after the moment, so the app may lose them; enter them again before you deliver their notices, or refund them";
        notes.extend(full_note("later_orders", text, later));
        let text =
            "notices expire after seven days, so enter these later payments and refunds from the merchant's bill";
        notes.extend(full_note("expired_payments", text, self.expired_numbers().await?));
        notes.extend(Box::pin(self.later_payments()).await?);
        Ok(notes)
    }

    /// The marker's list of notices to hold. It is made anew, because more may have been accepted since the plan.
    pub(super) async fn list_undone(&self) -> Result<Vec<Document>> {
        let ids = self.undone_ids().await?;
        let later = self.of_later_orders(&ids).await?;
        let parts = ids.chunks(IDS_PER_DOCUMENT).enumerate().map(|(number, ids)| {
            let later: Vec<String> = ids.iter().filter(|id| later.contains(*id)).cloned().collect();
            doc! { "_id": format!("{MARKER_PREFIX}{number}"), "ids": ids.to_vec(), "later": later }
        });
        Ok(parts.collect())
    }
}

#[cfg(test)]
mod tests {
    use yunbase_base::state::notices::{PARTLY_UNDONE, PARTLY_UNDONE_MARK};

    use super::Restore;

    #[test]
    fn reasons_begin_with_the_marks_that_every_release_has_stored() {
        assert_eq!(PARTLY_UNDONE_MARK, "only one collection was restored");
        assert_eq!(Restore::LATER_ORDER_MARK, "the order was placed after the restored moment");
        assert!(PARTLY_UNDONE.starts_with(PARTLY_UNDONE_MARK));
        assert!(Restore::LATER_ORDER.starts_with(Restore::LATER_ORDER_MARK));
    }
}
