//! The rule for payments and refunds when an app's data goes back: by an undo, a restore, a recovery or an exchange of collections.
//!
//! Money does not go back, and neither do the records of this crate. So that the app neither loses nor repeats a payment:
//!
//! * A notice that loses all its writes is *undone*. It is held until an operator delivers it again, and timers wait for it.
//! * Going back is refused if a notice would lose only some of its writes, or has acted on a change that is taken back. An undo is also refused while
//!   a notice has a running call. Where it is too late for that, the notice is *interrupted*: an operator must inspect it, and timers do not wait.
//! * A refund that the app may forget counts as unanswered, so the same refund is refused under another number.
//! * The payment of an open order that the app may lose is held.
//!
//! Every step can be repeated.

pub(crate) mod check;
mod deliveries;
mod exclusion;
mod former_names;
mod moves;
mod names;
mod orders;
mod restore;
pub(crate) mod states;
mod undo;
mod verdict;

use bson::{DateTime, Document, doc};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::failure_kind::FailureKind;
use yunbase_base::functions::results::RUNS;
use yunbase_base::system_store::{Scope, SystemStore, or_empty, raw};
use yunbase_docdb_core::backlog::{Lag, TRIGGERS};
use yunbase_docdb_core::fence::TOKEN;
use yunbase_docdb_core::history::Request;
use yunbase_docdb_core::manage::owner_of;
use yunbase_docdb_core::op::{Op, UpdateOp};

pub(crate) use self::deliveries::effects;
pub use self::names::Exchange;
pub use self::restore::CollectionRestore;
use self::states::Change;
pub use self::undo::UndoneMoney;
use self::verdict::Findings;
use crate::records::{ABANDONED_MS, MERCHANTS, NOTICES, ORDERS, PUSH_APPS, REFUNDS};

/// Allows for the clocks of other nodes, and for a pushed message, whose first attempt starts before it is due.
const CLOCK_MARGIN_MS: i64 = 60_000;
/// The notices of one update.
const IDS_AT_ONCE: usize = 500;
/// The triggers of one collection that are looked at.
const TRIGGERS_MAX: usize = 1000;
/// A trigger stores its position about a second after it has passed a change, so the position is read for a few seconds.
const POSITION_READS_MAX: usize = 16;
const POSITION_PAUSE: std::time::Duration = std::time::Duration::from_millis(250);
/// The notices that a refusal names.
const IDS_SHOWN: usize = 10;

type Result<T> = std::result::Result<T, Failure>;

/// The records of payments in an environment, or in the area of its restore.
pub struct GoingBack {
    /// Reaches the documents.
    pub store: SystemStore,
    /// Whose records.
    pub scope: Scope,
    /// This node's view of the cluster.
    pub map: SharedMap,
    /// The present time.
    pub now_ms: i64,
}

impl GoingBack {
    async fn has_any(&self, collection: &str, filter: Document) -> Result<bool> {
        let first = self.store.page::<Document>(&self.scope, collection, filter, &[], Vec::new(), 1);
        Ok(!first.await?.records.is_empty())
    }

    /// Whether the environment has any record of a payment, or can get one.
    async fn has_payments(&self) -> Result<bool> {
        for collection in [ORDERS, NOTICES, REFUNDS, MERCHANTS, PUSH_APPS] {
            if self.has_any(collection, doc! {}).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn change(&self, collection: &str, (filter, update): Change) -> Result<()> {
        let op = Op::Update {
            collection: collection.to_owned(),
            update: UpdateOp { filter: raw(&filter)?, update: raw(&update)?, multi: true, ..UpdateOp::default() },
        };
        or_empty(self.store.run(&self.scope, op).await.map(drop))
    }

    async fn change_notices(&self, ids: &[String], change: impl Fn(Document) -> Change + Send) -> Result<()> {
        for ids in ids.chunks(IDS_AT_ONCE) {
            let change = change(doc! { "_id": { "$in": ids } });
            self.change(NOTICES, change).await?;
        }
        Ok(())
    }

    /// Selects the times after `at_ms`. A record from the future was written under a wrong clock, and may well be older.
    fn after(&self, at_ms: i64) -> Document {
        let [from, until] = [at_ms, self.now_ms + CLOCK_MARGIN_MS].map(DateTime::from_millis);
        doc! { "$gt": from, "$lte": until }
    }

    /// Marks the refunds that the app may have stored after `at_ms`. With this time, their refusal does not end after a day.
    async fn mark_refunds(&self, at_ms: i64) -> Result<()> {
        let mut periods = vec![doc! { "requested_at": self.after(at_ms) }];
        // The records of an area go to a recovered or copied environment, which looks up each earlier order anyway.
        if owner_of(&self.scope.env).is_none() {
            let requested_at = doc! { "$lte": DateTime::from_millis(at_ms) };
            periods.push(doc! { "requested_at": requested_at, "stored_by_ms": { "$gt": at_ms } });
        }
        // A refund that WeChat Pay has not confirmed is unanswered already.
        let filter = doc! {
            "$or": periods,
            "refund_id": { "$ne": "" },
            "unanswered_at_ms": { "$ne": ABANDONED_MS },
        };
        self.change(REFUNDS, (filter, doc! { "$set": { "unanswered_at_ms": ABANDONED_MS } })).await
    }

    async fn mark_orders(&self, mut filter: Document) -> Result<()> {
        filter.insert("may_be_lost", doc! { "$ne": true });
        self.change(ORDERS, (filter, doc! { "$set": { "may_be_lost": true } })).await
    }

    /// Holds the notices of `findings`. Running attempts are voided first, so that none finishes unseen between the updates.
    async fn hold(&self, findings: &Findings) -> Result<()> {
        let undone = Vec::from_iter(findings.undone.iter().cloned());
        self.change_notices(&undone, |ids| states::undo_attempt(ids, self.now_ms)).await?;
        self.change_notices(&undone, states::hold).await?;
        self.change_notices(&undone, |ids| states::undo_interrupted(ids, self.now_ms)).await?;
        let partly = Vec::from_iter(findings.partly.keys().chain(&findings.unfinished).cloned());
        self.change_notices(&partly, |ids| states::interrupt(ids, states::PARTLY_UNDONE)).await?;
        match undone.is_empty() {
            true => Ok(()),
            false => self.stop_timers().await,
        }
    }

    /// Timers and delayed calls wait for undone notices, but one that is running already could still cancel their orders.
    async fn stop_timers(&self) -> Result<()> {
        self.cut_off(
            doc! { "_id": { "$gte": "system/", "$lt": "system0", "$regex": "^system/[^/]+/(timer|delayed):" } },
        )
        .await
    }

    /// Takes the token from the records of the running calls in `selection`, so that the database refuses their writes.
    async fn cut_off(&self, mut selection: Document) -> Result<()> {
        selection.extend(doc! { "outcome": null, TOKEN: { "$exists": true } });
        self.change(RUNS, (selection, doc! { "$unset": { TOKEN: "" } })).await
    }

    /// Whether a trigger of `collection` is running, or has yet to handle a change that was made until `until_ms`.
    async fn has_pending_trigger(&self, collection: &str, until_ms: i64) -> Result<bool> {
        let filter = doc! { "trigger.collection": collection };
        let triggers =
            self.store.page::<Document>(&self.scope, TRIGGERS, filter, &[], Vec::new(), TRIGGERS_MAX).await?;
        let ids = Vec::from_iter(triggers.records.iter().filter_map(|trigger| trigger.get_str("_id").ok()));
        for id in &ids {
            let Some((function, name)) = id.split_once('/') else {
                continue;
            };
            let prefix = format!("system/{function}/change:{function}:{name}");
            let running = doc! {
                "_id": { "$gte": format!("{prefix}:"), "$lt": format!("{prefix};") },
                "outcome": null,
                "lease_ms": { "$gt": self.now_ms - CLOCK_MARGIN_MS },
            };
            if self.has_any(RUNS, running).await? {
                return Ok(true);
            }
        }
        if ids.is_empty() {
            return Ok(false);
        }
        for _ in 0..POSITION_READS_MAX {
            let request = Request::Lags { before_ms: until_ms + 1 }.into_op(TRIGGERS);
            let lags: Vec<Lag> = self.store.run(&self.scope, request).await?.try_into()?;
            if !lags.iter().any(|lag| lag.oldest_ms <= until_ms && ids.contains(&lag.trigger.as_str())) {
                return Ok(false);
            }
            tokio::time::sleep(POSITION_PAUSE).await;
        }
        Ok(true)
    }

    /// The refusal that begins with `reason`, and ends with the remedies that always exist.
    fn refusal(&self, reason: &str) -> Failure {
        let env = &self.scope.env;
        let message = format!(
            "{reason} restore the whole environment with `yunbase backup restore --env {env} --at TIME`; a copy (`--as NEW`) lacks the writes of these and all other payments and refunds after its moment, so if you take documents from one, apply those writes again by hand"
        );
        Failure::new(ErrorCode::OperationFail, message, Retry::Never).with_kind(FailureKind::SplitsPayments)
    }
}

/// The number of some notices, and the first of their `ids`.
fn listed(mut ids: Vec<&str>) -> String {
    let count = ids.len();
    if count > IDS_SHOWN {
        ids.truncate(IDS_SHOWN);
        ids.push("…");
    }
    format!("{count}: {}", ids.join(", "))
}
