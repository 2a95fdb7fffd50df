//! Holds the payment notice of a refunded order for the operator, because its function would deliver the goods.
//!
//! The check precedes every attempt: a shop is most likely to refund an order while its callback is failing. After a restore,
//! the payment of an order that the app may have lost is held too, as is a notice of which some writes remain. The notice of a refund
//! never overtakes that of its payment, because its function would take back what the customer has not received.

use std::time::{Duration, Instant};

use bson::doc;
use serde::Deserialize;
use serde_json::Value;
use yunbase_base::call::ReadLevel;

use super::refunds::Refunds;
use super::reports::{payment_id, state};
use crate::error::{Result, excerpt};
use crate::going_back::effects;
use crate::going_back::states::{PARTLY_UNDONE, interrupt};
use crate::records::{ABANDONED_MS, Kind, NOTICES, Notice, ORDERS, Order, OrderKey};
use crate::{Context, Wechat};

/// The `last_error` of a held payment.
pub(super) const REFUNDED: &str = "held because the order has a refund and may be fully refunded; check it on the merchant platform, then deliver it with --retry if the customer should still get the order, or else --discard it";
const UNCONFIRMED: &str = "held because a refund of the order has an unknown outcome; check it on the merchant platform, then deliver it with --retry if the customer should still get the order, or else --discard it";
const UNCHECKED: &str = "held because WeChat Pay could not be asked whether the order has a refund; check it on the merchant platform, then deliver it with --retry if the customer should still get the order, or else --discard it";
const LOST: &str = "held because a restore or an undo may have removed the order from the app; enter it again if so and deliver this notice with --retry, or refund it and --discard the notice";
const LOST_AFTER_A_CALL: &str = "held because its function may have written already, and a restore or an undo may have removed the order from the app; inspect what it wrote, complete its work by hand, enter a missing order as paid, and --discard the notice, because --retry would repeat its writes";
const UNPAID: &str = "held because the payment of its order has not been delivered; deliver this notice with --retry once the app has that payment, or else --discard it";
/// A younger notice of a recent order is delivered without asking WeChat Pay, so that ordinary payments cost no request.
const FRESH_MS: i64 = 5000;
/// The notice of an older order may have been delayed on its way.
const RECENT_ORDER_MS: i64 = 120_000;
/// After this time, an operator must decide on a notice whose check has no result.
const POSTPONEMENT_MS_MAX: i64 = 600_000;
/// Within these bounds, the pause before the next check equals the time for which the notice has been postponed.
const PAUSE_MIN_MS: i64 = 1000;
const PAUSE_MAX_MS: i64 = 30_000;
/// For one request to the records or to WeChat Pay.
const TIMEOUT: Duration = Duration::from_secs(5);

/// What the notice of a refund needs to know about that of its payment.
#[derive(Deserialize)]
struct Payment {
    due_ms: Option<i64>,
    #[serde(default)]
    discarded: bool,
    /// It was undone, and then discarded by its id. The operator may have entered it by hand, or refunded it instead.
    #[serde(default)]
    is_skipped: bool,
}

/// The key of the payment that `notice` or its refund is about. `fen` is the order's total.
fn payment_key(notice: &Notice, event: &Value, fen: i64) -> OrderKey {
    OrderKey {
        kind: Kind::Payment,
        mch_id: notice.mch_id.clone(),
        appid: event["appid"].as_str().unwrap_or_default().to_owned(),
        number: notice.out_trade_no.clone(),
        fen,
    }
}

impl Wechat {
    /// Holds a notice that is about to be repeated although some of its writes remain. Returns whether it must not be delivered now.
    pub(super) async fn hold_if_written(&self, env: &str, notice: &Notice) -> Result<bool> {
        let mut has_writes = notice.was_partly_undone_at_level5();
        if !(notice.may_have_writes || has_writes) {
            return Ok(false);
        }
        let (context, traced_from_ms) = (Context::of_node(env, Instant::now() + TIMEOUT), self.clock.now_unix_ms());
        let (store, scope) = self.store(&context);
        let traces = effects(&store, &scope, &[&notice.id]).await?.traces;
        has_writes |= traces.iter().any(|one| one.is_cut || one.writes.iter().any(|it| !it.fields.is_empty()));
        // `notice` may come from a replica that is behind, and the writes from the delivery that passed this check.
        let mut unchanged = doc! { "_id": &notice.id, "attempts": i64::from(notice.attempts) };
        unchanged.insert("may_have_writes", notice.may_have_writes.then_some(true));
        if has_writes {
            tracing::warn!(env, notice = notice.id, reason = PARTLY_UNDONE, "holding a payment notice");
            let (filter, update) = interrupt(unchanged, PARTLY_UNDONE);
            return self.update_notice(&context, filter, update).await.map(|_| true);
        }
        let update = doc! { "$set": { "traced_from_ms": traced_from_ms }, "$unset": { "may_have_writes": "" } };
        Ok(!self.update_notice(&context, unchanged, update).await?)
    }

    /// Returns whether `notice` must not be delivered now.
    pub(super) async fn hold_if_refunded(&self, env: &str, notice: &Notice) -> Result<bool> {
        if notice.is_push() || !notice.out_refund_no.is_empty() || notice.ignores_refunds {
            return Ok(false);
        }
        let context = || Context::of_node(env, Instant::now() + TIMEOUT);
        let event: Value = serde_json::from_str(&notice.event).unwrap_or_default();
        let payment = payment_key(notice, &event, notice.amount);
        let order: Option<Order> = self.collection(&context(), ORDERS).get(&payment.id()).await?;
        if self.hold_if_lost(&context(), notice, order.as_ref()).await? {
            return Ok(true);
        }
        // Only WeChat Pay knows of refunds on the merchant platform.
        let lookup = match self.is_fresh(notice, order.as_ref()) {
            true => Ok(None),
            false => Box::pin(self.query(&context(), &payment)).await,
        };
        let is_reported =
            event["tradeState"] == "REFUND" || matches!(&lookup, Ok(Some(order)) if state(order) == "REFUND");
        let transaction_id = event["transactionId"].as_str();
        let refunds = self.refunds_of(&context(), &payment, transaction_id, is_reported).await?;

        let now_ms = self.clock.now_unix_ms();
        let since_ms = notice.postponed_at_ms.unwrap_or(now_ms);
        let may_wait = now_ms - since_ms < POSTPONEMENT_MS_MAX;
        let postpone = |reason: &str| {
            let due_ms = now_ms + (now_ms - since_ms).clamp(PAUSE_MIN_MS, PAUSE_MAX_MS);
            let error = excerpt(&format!("postponed because {reason}"));
            doc! { "$set": { "due_ms": due_ms, "last_error": error, "postponed_at_ms": since_ms } }
        };
        let hold = |reason: &str| {
            tracing::warn!(env, notice = notice.id, reason, "holding a payment notice");
            doc! { "$set": { "due_ms": ABANDONED_MS, "last_error": reason, "ignores_refunds": true } }
        };
        let (update, must_wait) = match (refunds, lookup) {
            (Refunds::MaybeFull, _) => (hold(REFUNDED), true),
            // The request may still be in progress, and be refused.
            (Refunds::Unconfirmed, _) if may_wait => (postpone("a refund of the order has an unknown outcome"), true),
            (Refunds::Unconfirmed, _) => (hold(UNCONFIRMED), true),
            // WeChat Pay does not report the sum, so the rest may have been refunded on the merchant platform. A payment that
            // a restore or an undo has taken back only returns the app to the state that it had.
            (Refunds::BelowTotal, _) if is_reported && !notice.was_accepted() => (hold(REFUNDED), true),
            (Refunds::BelowTotal, Err(error)) if may_wait => {
                (postpone(&format!("the check for refunds failed: {error}")), true)
            }
            (Refunds::BelowTotal, Err(_)) => (hold(UNCHECKED), true),
            (Refunds::BelowTotal, Ok(_)) if notice.postponed_at_ms.is_some() => {
                (doc! { "$unset": { "postponed_at_ms": "" } }, false)
            }
            (Refunds::BelowTotal, Ok(_)) => return Ok(false),
        };
        let filter = doc! { "_id": &notice.id, "ignores_refunds": { "$ne": true } };
        self.update_notice(&context(), filter, update).await?;
        Ok(must_wait)
    }

    /// Holds the payment of an order that a restore has marked, once. Its function might find no order and still accept it.
    async fn hold_if_lost(&self, context: &Context, notice: &Notice, order: Option<&Order>) -> Result<bool> {
        let was_held = notice.ignores_loss || notice.undone_finish.is_some();
        if was_held || !order.is_some_and(|order| order.may_be_lost) {
            return Ok(false);
        }
        let has_run = notice.is_interrupted || notice.redelivered_at_ms.is_some();
        let reason = if has_run { LOST_AFTER_A_CALL } else { LOST };
        tracing::warn!(env = context.env, notice = notice.id, reason, "holding a payment notice");
        let filter = doc! { "_id": &notice.id, "ignores_loss": { "$ne": true } };
        let mut fields = doc! { "due_ms": ABANDONED_MS, "last_error": reason, "ignores_loss": true };
        if has_run {
            fields.insert("is_interrupted", true);
        }
        self.update_notice(context, filter, doc! { "$set": fields }).await?;
        Ok(true)
    }

    /// Postpones a refund while its payment is being delivered, and holds it once if that is held, discarded or yet to arrive. Returns
    /// whether it must not be delivered now.
    pub(super) async fn hold_if_unpaid(&self, env: &str, notice: &Notice) -> Result<bool> {
        if notice.is_push() || notice.out_refund_no.is_empty() {
            return Ok(false);
        }
        let context = Context::of_node(env, Instant::now() + TIMEOUT);
        let id = payment_id(&notice.mch_id, &notice.out_trade_no);
        let is_unpaid = match self.collection(&context, NOTICES).get::<Payment>(&id).await? {
            Some(Payment { due_ms: Some(due_ms), .. }) if due_ms < ABANDONED_MS => {
                return self.postpone_behind(&context, notice, &id, Some(due_ms)).await.map(|()| true);
            }
            Some(payment) => payment.due_ms.is_some() || payment.discarded || payment.is_skipped,
            // It may also have expired after its delivery, or the order was placed elsewhere.
            None => self.awaits_payment(&context, notice).await?,
        };
        if !is_unpaid || notice.ignores_refunds {
            return Ok(false);
        }
        tracing::warn!(env, notice = notice.id, reason = UNPAID, "holding a refund notice");
        let filter = doc! { "_id": &notice.id, "ignores_refunds": { "$ne": true } };
        let update = doc! { "$set": { "due_ms": ABANDONED_MS, "last_error": UNPAID, "ignores_refunds": true } };
        self.update_notice(&context, filter, update).await.map(|_| true)
    }

    /// Whether the order of `refund` was placed here, and no notice of its payment has arrived.
    async fn awaits_payment(&self, context: &Context, refund: &Notice) -> Result<bool> {
        let event: Value = serde_json::from_str(&refund.event).unwrap_or_default();
        let payment = payment_key(refund, &event, event["totalFee"].as_i64().unwrap_or_default());
        let order: Option<Order> = self.collection(context, ORDERS).get(&payment.id()).await?;
        Ok(order.is_some_and(|order| order.reported.is_empty()))
    }

    /// Postpones an undone refund while an earlier notice of its order is being delivered, which could mark the order as paid
    /// again. Returns whether it did.
    pub(super) async fn postpone_if_early(&self, env: &str, notice: &Notice) -> Result<bool> {
        let is_refund =
            !notice.out_refund_no.is_empty() || (notice.is_push() && notice.out_trade_no == "xpay_refund_notify");
        let Some(finished_at) = notice.undone_finish.filter(|_| is_refund) else {
            return Ok(false);
        };
        let mut earlier = doc! {
            "due_ms": { "$gte": 0, "$lt": ABANDONED_MS },
            "mch_id": &notice.mch_id,
            "undone_finish": { "$lt": finished_at },
        };
        // The record of a virtual payment has no order number.
        if !notice.is_push() {
            earlier.insert("out_trade_no", &notice.out_trade_no);
        }
        let context = Context::of_node(env, Instant::now() + TIMEOUT);
        let notices = self.collection(&context, NOTICES);
        let found = notices.find::<Notice>(earlier, "due_ms", 1, ReadLevel::Linearizable);
        let Some(first) = found.await?.pop() else {
            return Ok(false);
        };
        self.postpone_behind(&context, notice, &first.id, first.due_ms).await.map(|()| true)
    }

    /// Postpones `notice` until just after the next attempt of the notice `id`, which is at `due_ms`.
    async fn postpone_behind(&self, context: &Context, notice: &Notice, id: &str, due_ms: Option<i64>) -> Result<()> {
        let now_ms = self.clock.now_unix_ms();
        let due_ms = due_ms.unwrap_or(now_ms).clamp(now_ms, now_ms + PAUSE_MAX_MS) + PAUSE_MIN_MS;
        let reason = format!("postponed until the notice {id} is delivered");
        let update = doc! { "$set": { "due_ms": due_ms, "last_error": reason } };
        self.update_notice(context, doc! { "_id": &notice.id }, update).await.map(drop)
    }

    /// Whether the payment is too recent for anyone to have refunded it on the merchant platform.
    fn is_fresh(&self, notice: &Notice, order: Option<&Order>) -> bool {
        let now_ms = self.clock.now_unix_ms();
        now_ms - notice.received_at_ms < FRESH_MS
            && order.is_some_and(|order| now_ms - order.placed_at.timestamp_millis() < RECENT_ORDER_MS)
    }
}
