//! Finds the payment notices whose delivery a restore undoes: they are accepted now, and were not in the restored data.
//!
//! Records are compared instead of times, so the result also holds for a wrong clock or another history. For one collection,
//! the node decides from the history of the documents.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use bson::{DateTime, Document};
use futures::TryStreamExt as _;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use yunbase_base::clock::now_ms;
use yunbase_base::state::notices::{
    ABANDONED_MS, ALL_UNDONE, MARKER_PREFIX, NOTICES, RestoredNotices, UnfinishedNotice, is_financial,
};
use yunbase_server_proto::{DescribeHistoryRequest, RestoreNote};

use super::Restore;
use super::notes::full_note;
use super::payments::{MERCHANTS, ORDERS};
use crate::error::{Error, Result};
use crate::format::{Event, Kind};

/// The kind of the note that counts the notices.
pub(super) const NOTE: &str = "payments";
/// The node holds the notices of one document with one update.
const IDS_PER_DOCUMENT: usize = 500;
/// How long a node keeps a finished notice.
const NOTICE_LIFE_MS: i64 = 7 * 86_400_000;
/// How long after its outcome a node surely has an order. It keeps one for 90 days, and a refund can take weeks.
const ORDER_KNOWN_MS: i64 = 60 * 86_400_000;
/// The settings of message push.
const PUSH_APPS: &str = "_sys.wechat_push";

#[derive(Deserialize)]
pub(super) struct Notice {
    #[serde(rename = "_id")]
    pub(super) id: String,
    pub(super) out_trade_no: String,
    pub(super) received_at_ms: i64,
    due_ms: Option<i64>,
    finished_at: Option<DateTime>,
    undone_finish: Option<DateTime>,
    #[serde(default)]
    pub(super) discarded: bool,
    function: String,
    attempts: u32,
    #[serde(default)]
    is_interrupted: bool,
    redelivered_at_ms: Option<i64>,
    traced_from_ms: Option<i64>,
}

/// That a function has accepted a notice.
#[derive(Clone, Copy)]
pub(super) struct Acceptance {
    at: DateTime,
    /// Whether an earlier restore has undone it, and still holds the notice.
    is_held: bool,
    redelivered_at_ms: Option<i64>,
}

/// What the restored data has of a notice's writes.
#[derive(Clone)]
enum Restored {
    Accepted(Acceptance),
    Interrupted,
    /// The node finds out whether its call had written.
    Due(UnfinishedNotice),
    /// It was held or abandoned.
    Undelivered,
    Nothing,
}

impl Restored {
    /// Whether it lacks some writes that a later delivery may have made.
    fn is_incomplete(&self) -> bool {
        match self {
            Self::Accepted(acceptance) => acceptance.is_held,
            Self::Interrupted | Self::Due(_) | Self::Undelivered => true,
            Self::Nothing => false,
        }
    }
}

impl Notice {
    fn into_restored(self) -> (String, Restored) {
        let state = match (self.acceptance(), self.due_ms) {
            _ if !is_financial(&self.id, &self.out_trade_no) => Restored::Nothing,
            (Some(acceptance), _) => Restored::Accepted(acceptance),
            _ if self.is_interrupted => Restored::Interrupted,
            (_, Some(..ABANDONED_MS)) => Restored::Due(UnfinishedNotice {
                id: self.id.clone(),
                function: self.function,
                attempts: self.attempts,
            }),
            (_, Some(_)) => Restored::Undelivered,
            (_, None) => Restored::Nothing,
        };
        (self.id, state)
    }

    pub(super) fn acceptance(&self) -> Option<Acceptance> {
        let held = self.undone_finish.filter(|_| self.due_ms == Some(ABANDONED_MS));
        let at = self.finished_at.or(held).filter(|_| !self.discarded)?;
        let is_held = self.finished_at.is_none();
        Some(Acceptance { at, is_held, redelivered_at_ms: self.redelivered_at_ms })
    }

    /// Whether an operator may have had it delivered on top of `then`. A delivery after an undo or a restore only replaces
    /// another, so data that has either is complete.
    fn may_be_redelivered_since(&self, then: Acceptance) -> bool {
        match self.redelivered_at_ms {
            Some(_) => self.redelivered_at_ms != then.redelivered_at_ms,
            // Release 0.6.0 recorded neither time.
            None => self.traced_from_ms.is_none() && self.acceptance().is_none_or(|now| now.at != then.at),
        }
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

    /// The id of the notice of each state in `reported`.
    fn notices(&self) -> Vec<String> {
        let parts: Vec<&str> = self.id.splitn(4, '/').collect();
        let notice = |state: &String| match parts[..] {
            ["refund", mch_id, _, number] => Some(format!("refund/{mch_id}/{number}/{state}")),
            _ => self.payment_notice(),
        };
        self.reported.iter().filter_map(notice).collect()
    }
}

#[derive(Deserialize)]
struct PushApp {
    routes: BTreeMap<String, String>,
}

/// How an environment can be paid.
#[derive(Default)]
struct Means {
    has_merchants: bool,
    takes_virtual: bool,
}

impl Means {
    fn add_app(&mut self, app: &PushApp) {
        self.takes_virtual |= app.routes.keys().any(|kind| kind == "*" || kind.starts_with("xpay_"));
    }

    /// Describes the payments of the last `age_ms` whose records may have expired.
    fn unrecorded(&self, age_ms: i64) -> Option<&'static str> {
        if self.has_merchants && age_ms >= ORDER_KNOWN_MS {
            return Some("payments of more than 60 days ago, whose records may have expired");
        }
        (self.takes_virtual && age_ms >= NOTICE_LIFE_MS)
            .then_some("virtual payments, which have a route and leave no record after seven days")
    }
}

fn parse<T: DeserializeOwned>(document: &[u8]) -> Option<T> {
    bson::deserialize_from_slice(document).ok()
}

/// What the backup's changes write, as of the restored moment.
#[derive(Default)]
pub(super) struct Deliveries {
    /// The state of each notice.
    notices: BTreeMap<String, Restored>,
    /// The ids of the notices that the records of orders name as stored.
    reported: HashSet<String>,
}

impl Deliveries {
    pub(super) fn apply(&mut self, event: &Event) {
        let Kind::Put(item) = &event.kind else {
            return;
        };
        if event.collection == NOTICES {
            self.notices.extend(parse::<Notice>(&item.document).map(Notice::into_restored));
        } else if event.collection == ORDERS {
            self.reported.extend(parse::<Order>(&item.document).iter().flat_map(Order::notices));
        }
    }
}

impl Restore {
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

    /// Visits the records of the backup's base. Those of a damaged page are left out, and so count as undone.
    async fn visit_base<T: DeserializeOwned>(&self, collection: &str, mut visit: impl FnMut(T) + Send) -> Result<()> {
        let base = self.base.iter().find(|one| one.name == collection);
        for page in base.map_or(&[][..], |records| &records.pages) {
            let items = self.chain.page(page).await.or_else(|error| error.into_damage().map(|_| Vec::new()))?;
            items.iter().filter_map(|item| parse(&item.document)).for_each(&mut visit);
        }
        Ok(())
    }

    /// Visits the state of each notice at the restored moment.
    async fn visit_restored(&self, mut visit: impl FnMut((String, Restored)) + Send) -> Result<()> {
        let changed = &self.deliveries.notices;
        changed.clone().into_iter().for_each(&mut visit);
        self.visit_base(NOTICES, |one: Notice| {
            if !changed.contains_key(&one.id) {
                visit(one.into_restored());
            }
        })
        .await
    }

    /// The notices that the restore holds or releases, without `later`, and whether the app keeps its later orders. `ids` is sorted.
    async fn compare_notices(&self) -> Result<(RestoredNotices, bool)> {
        let mut list = RestoredNotices::default();
        if let Some(name) = &self.only {
            let request = DescribeHistoryRequest {
                env: self.plan.target.clone(),
                restored_collection: name.clone(),
                restored_at_ms: self.plan.at_ms,
                ..DescribeHistoryRequest::default()
            };
            let answer = self.cluster.describe_history(request).await?;
            return Ok((RestoredNotices { ids: answer.undone_notices, ..list }, answer.keeps_orders));
        }
        let mut accepted = BTreeMap::new();
        // A lost timeline and the present may each have a record of one notice.
        let mut kept: BTreeMap<String, Vec<Notice>> = BTreeMap::new();
        self.visit_kept(NOTICES, |one: Notice| {
            if let Some(acceptance) = one.acceptance().filter(|_| is_financial(&one.id, &one.out_trade_no)) {
                accepted.insert(one.id.clone(), acceptance);
            }
            if !one.discarded {
                kept.entry(one.id.clone()).or_default().push(one);
            }
        })
        .await?;
        let compare = |(id, state): (String, Restored)| match (state, accepted.get(&id).copied()) {
            (Restored::Accepted(then), _) if !then.is_held => {
                accepted.remove(&id);
                let records = kept.remove(&id).unwrap_or_default();
                if records.iter().any(|one| one.may_be_redelivered_since(then)) {
                    list.doubtful.push(id);
                } else if records.iter().any(|one| one.finished_at.is_none()) {
                    list.returned.push(id);
                }
            }
            (Restored::Accepted(then), Some(now)) if now.is_held && now.at == then.at => {
                accepted.remove(&id);
            }
            (Restored::Interrupted, _) => {
                accepted.remove(&id);
                list.doubtful.push(id);
            }
            (Restored::Due(attempt), _) => list.unfinished.push(attempt),
            _ => {}
        };
        self.visit_restored(compare).await?;
        Ok((RestoredNotices { ids: accepted.into_keys().collect(), ..list }, false))
    }

    /// Those of the sorted `ids` whose orders were placed after the moment. Their function may find no order, and still accept them.
    async fn of_later_orders(&self, ids: &[String], keeps_orders: bool) -> Result<BTreeSet<String>> {
        let mut later = BTreeSet::new();
        if ids.is_empty() || keeps_orders {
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

    /// The ids of the notices that have expired, and whose writes the restored data lacks.
    async fn expired_notices(&self) -> Result<Vec<String>> {
        if now_ms() - self.plan.at_ms < NOTICE_LIFE_MS {
            return Ok(Vec::new());
        }
        let mut lacking = BTreeSet::new();
        self.visit_kept(ORDERS, |one: Order| lacking.extend(one.notices())).await?;
        lacking.retain(|id| !self.deliveries.reported.contains(id));
        self.visit_base(ORDERS, |one: Order| {
            for id in one.notices() {
                lacking.remove(&id);
            }
        })
        .await?;
        // Without later records of the same environment, an absent notice need not have expired.
        if self.chain.env == self.plan.target && (!self.plan.creates_environment || !self.payments.is_empty()) {
            self.visit_restored(|(id, state)| lacking.extend(state.is_incomplete().then_some(id))).await?;
        }
        self.visit_kept(NOTICES, |one: Notice| {
            lacking.remove(&one.id);
        })
        .await?;
        Ok(lacking.into_iter().collect())
    }

    /// Describes the payments after the moment of which no record may be left, if there can have been any.
    async fn unrecorded_payments(&self) -> Result<Option<&'static str>> {
        let mut means = Means::default();
        let age_ms = now_ms() - self.plan.at_ms;
        if age_ms >= NOTICE_LIFE_MS {
            self.visit_kept(MERCHANTS, |_: Document| means.has_merchants = true).await?;
            self.visit_kept(PUSH_APPS, |app: PushApp| means.add_app(&app)).await?;
        }
        Ok(means.unrecorded(age_ms))
    }

    pub(super) async fn effects_on_payments(&self) -> Result<Vec<RestoreNote>> {
        let target = &self.plan.target;
        let (RestoredNotices { ids, .. }, keeps_orders) = self.compare_notices().await?;
        let text = format!(
            "the writes of later payment callbacks are undone; their notices ({}) are held until you run `yunbase wechat notices --retry {ALL_UNDONE} --env {target}`",
            ids.len()
        );
        let later = self.of_later_orders(&ids, keeps_orders).await?;
        let mut notes = Vec::from_iter(full_note(NOTE, &text, ids));
        let expired = Box::pin(self.expired_notices()).await?;
        // No notice could be held, so timers would go on without these payments. A copy starts with its timers stopped.
        let is_in_place = !self.plan.creates_environment && self.chain.env == *target;
        if let Some(first) = expired.first().filter(|_| is_in_place) {
            return Err(Error::Unsafe(format!(
                "the restore is refused, because it would lose payments or refunds whose notices have expired after seven days ({}, such as `{first}`); restore a copy with `--as NEW`, which lacks the later payments and refunds, and enter them from the merchant's bill before you take documents from it or it replaces `{target}`",
                expired.len()
            )));
        }
        if is_in_place && let Some(payments) = Box::pin(self.unrecorded_payments()).await? {
            return Err(Error::Unsafe(format!(
                "the restore is refused, because it could lose {payments}; restore a copy with `--as NEW`, which lacks the later payments and refunds, and enter them from the merchant's bill before you take documents from it or it replaces `{target}`"
            )));
        }
        let text =
            "notices expire after seven days, so enter these later payments and refunds from the merchant's bill";
        notes.extend(full_note("expired_payments", text, expired));
        notes.extend(Box::pin(self.later_payments(later, keeps_orders)).await?);
        Ok(notes)
    }

    /// The marker's list of notices to hold. It is made anew, because more may have been accepted since the plan.
    pub(super) async fn list_undone(&self) -> Result<Vec<Document>> {
        let (all, keeps_orders) = self.compare_notices().await?;
        let later = self.of_later_orders(&all.ids, keeps_orders).await?;
        let longest = all.ids.len().max(all.returned.len()).max(all.doubtful.len()).max(all.unfinished.len());
        let documents = (0..longest.div_ceil(IDS_PER_DOCUMENT)).map(|number| {
            let ids = part(&all.ids, number);
            let list = RestoredNotices {
                later: ids.iter().filter(|id| later.contains(*id)).cloned().collect(),
                ids,
                returned: part(&all.returned, number),
                doubtful: part(&all.doubtful, number),
                unfinished: part(&all.unfinished, number),
            };
            let mut document = bson::serialize_to_document(&list).map_err(|error| Error::Invalid(error.to_string()))?;
            document.insert("_id", format!("{MARKER_PREFIX}{number}"));
            Ok(document)
        });
        documents.collect()
    }
}

fn part<T: Clone>(all: &[T], number: usize) -> Vec<T> {
    all.chunks(IDS_PER_DOCUMENT).nth(number).unwrap_or_default().to_vec()
}

#[cfg(test)]
mod tests {
    use bson::{DateTime, Document, doc, rawdoc};

    use super::{Means, NOTICE_LIFE_MS, Notice, ORDER_KNOWN_MS, parse};

    #[test]
    fn only_a_delivery_on_top_of_the_restored_one_is_doubtful() {
        let accepted = |at_ms: i64, fields: Document| -> Notice {
            let mut record = doc! {
                "_id": "payment/19/n1",
                "out_trade_no": "n1",
                "received_at_ms": 1_i64,
                "function": "paid",
                "attempts": 0,
                "finished_at": DateTime::from_millis(at_ms),
            };
            record.extend(fields);
            parse(&bson::serialize_to_vec(&record).unwrap()).unwrap()
        };
        let then = accepted(2, doc! {}).acceptance().unwrap();
        assert!(!accepted(9, doc! { "traced_from_ms": 8_i64 }).may_be_redelivered_since(then));
        let redelivered = accepted(9, doc! { "traced_from_ms": 1_i64, "redelivered_at_ms": 8_i64 });
        assert!(redelivered.may_be_redelivered_since(then));
        assert!(!redelivered.may_be_redelivered_since(redelivered.acceptance().unwrap()));
        assert!(accepted(9, doc! {}).may_be_redelivered_since(then));
        assert!(!accepted(2, doc! {}).may_be_redelivered_since(then));
    }

    #[test]
    fn a_restore_is_refused_beyond_the_records_of_the_payments_that_an_environment_takes() {
        let routed = |app: bson::RawDocumentBuf| {
            let mut means = Means::default();
            means.add_app(&parse(app.as_bytes()).unwrap());
            means
        };
        for app in [rawdoc! { "routes": { "xpay_coin_pay_notify": "f" } }, rawdoc! { "routes": { "*": "f" } }] {
            let means = routed(app);
            assert_eq!(means.unrecorded(NOTICE_LIFE_MS - 1), None);
            assert!(means.unrecorded(NOTICE_LIFE_MS).is_some());
        }
        assert_eq!(routed(rawdoc! { "routes": { "text": "f" } }).unrecorded(ORDER_KNOWN_MS), None);
        let merchant = Means { has_merchants: true, takes_virtual: false };
        assert_eq!(merchant.unrecorded(ORDER_KNOWN_MS - 1), None);
        assert!(merchant.unrecorded(ORDER_KNOWN_MS).is_some());
    }
}
