//! Turns what WeChat Pay reports about an order, in a notice or in response to a query, into one stored notice.
//!
//! Both ways compute the same id, so only one insert succeeds. The order is marked afterwards, which recognizes a
//! repetition when the notice has expired. The lookup is removed last, so it repeats these steps if a node dies between them.

use bson::doc;
use serde_json::Value;

use super::holds::REFUNDED;
use super::refunds::Refunds;
use super::results;
use crate::error::{Error, Result, excerpt};
use crate::records::{ABANDONED_MS, Kind, LOOKUPS, NOTICES, Notice, ORDERS, Order, OrderKey, REFUSALS};
use crate::{Context, Wechat};

/// A payment, or the outcome of a refund.
pub(super) struct Report {
    /// The id of its notice.
    pub(super) id: String,
    /// WeChat Pay names no appid for a refund.
    pub(super) key: OrderKey,
    status: String,
    resource: Value,
}

/// The state of an order or a refund. Responses and notices name it differently.
pub(super) fn state(resource: &Value) -> &str {
    let mut names = ["refund_status", "status", "trade_state"].into_iter();
    names.find_map(|name| resource[name].as_str()).unwrap_or_default()
}

/// The id of the notice of an order's payment.
pub(super) fn payment_id(mch_id: &str, out_trade_no: &str) -> String {
    format!("payment/{mch_id}/{out_trade_no}")
}

impl Report {
    /// `None` if `resource` reports nothing that a function is called for.
    pub(super) fn of(mch_id: &str, resource: &Value) -> Option<Self> {
        let text = |name: &str| resource[name].as_str().unwrap_or_default();
        let (kind, number, amount, status) = match (text("out_refund_no"), state(resource)) {
            // An order in the state `REFUND` has been paid too.
            ("", "SUCCESS" | "REFUND") => (Kind::Payment, text("out_trade_no"), "total", "SUCCESS"),
            ("", _) | (_, "" | "PROCESSING") => return None,
            (number, status) => (Kind::Refund, number, "refund", status),
        };
        Some(Self {
            id: match kind {
                Kind::Payment => payment_id(mch_id, number),
                Kind::Refund => format!("refund/{mch_id}/{number}/{status}"),
            },
            key: OrderKey {
                kind,
                mch_id: mch_id.to_owned(),
                appid: text("appid").to_owned(),
                number: number.to_owned(),
                fen: resource["amount"][amount].as_i64().unwrap_or_default(),
            },
            status: status.to_owned(),
            resource: resource.clone(),
        })
    }

    /// An abnormal refund can still succeed, which is a second event.
    pub(super) fn is_final(&self) -> bool {
        self.status != "ABNORMAL"
    }

    /// Whether `order` has had its notice about this event.
    pub(super) fn is_known_to(&self, order: &Order) -> bool {
        order.reported.contains(&self.status)
    }

    fn out_trade_no(&self) -> String {
        self.resource["out_trade_no"].as_str().unwrap_or_default().to_owned()
    }
}

fn payer(transaction: &Value) -> Option<String> {
    transaction["payer"]["openid"].as_str().map(str::to_owned)
}

impl Wechat {
    /// The order that `report` is about.
    pub(super) async fn order_of(&self, context: &Context, report: &Report) -> Result<Order> {
        let id = report.key.id();
        let order = self.collection(context, ORDERS).get(&id).await?;
        order.ok_or_else(|| {
            Error::Argument(format!(
                "no order with its number, appid and amount was placed in this environment ({})",
                excerpt(&id)
            ))
        })
    }

    /// Stores the notice for a verified report, unless there has been one.
    pub(super) async fn store_report(&self, context: &Context, report: &Report) -> Result<()> {
        let order = self.order_of(context, report).await?;
        let by_id = || doc! { "_id": &order.id };
        if matches!(report.key.kind, Kind::Refund) {
            self.confirm_refund(context, &report.key, &report.resource).await?;
        }
        if !report.is_known_to(&order) {
            let notice = self.notice(context, report, &order).await?;
            self.collection(context, NOTICES).insert(&notice).await?;
            let mark = doc! {
                "$addToSet": { "reported": &report.status },
                "$set": { "payer": payer(&report.resource) },
            };
            self.collection(context, ORDERS).update(by_id(), mark).await?;
        }
        let refusals = self.collection(context, REFUSALS);
        refusals.remove(doc! { "_id": &report.id, "order": &order.id }).await?;
        if report.is_final() {
            self.collection(context, LOOKUPS).remove(by_id()).await?;
        }
        Ok(())
    }

    async fn notice(&self, context: &Context, report: &Report, order: &Order) -> Result<Notice> {
        let Report { key, resource, .. } = report;
        let (appid, mch_id) = (&order.appid, &key.mch_id);
        // The test merchant reports the id by which the function has called it.
        let named = resource["sub_mchid"].as_str().unwrap_or(mch_id);
        let (event, out_refund_no, ordered_at_ms) = match key.kind {
            Kind::Payment => {
                (results::payment_event(appid, named, resource), String::new(), Some(order.ordered_at_ms()))
            }
            Kind::Refund => {
                let (payer, ordered_at_ms) = self.refunded_payer(context, report, appid).await?;
                let event = results::refund_event(appid, named, resource, payer.as_deref());
                (event, key.number.clone(), ordered_at_ms)
            }
        };
        let (transaction_id, is_reported) = (resource["transaction_id"].as_str(), state(resource) == "REFUND");
        let is_held = matches!(key.kind, Kind::Payment)
            && self.refunds_of(context, key, transaction_id, is_reported).await? == Refunds::MaybeFull;
        if is_held {
            let (env, notice) = (&context.env, &report.id);
            tracing::warn!(env, notice, "held the payment notice of a refunded order");
        }
        let now_ms = self.clock.now_unix_ms();
        Ok(Notice {
            id: report.id.clone(),
            mch_id: mch_id.clone(),
            out_trade_no: report.out_trade_no(),
            out_refund_no,
            amount: key.fen,
            event: event.to_string(),
            function: order.function.clone(),
            received_at_ms: now_ms,
            attempts: 0,
            due_ms: Some(if is_held { ABANDONED_MS } else { now_ms }),
            finished_at: None,
            last_error: if is_held { REFUNDED } else { "" }.to_owned(),
            ignores_refunds: is_held,
            ignores_loss: false,
            ignores_unlinks: false,
            postponed_at_ms: None,
            answer: None,
            undone_finish: None,
            restores: None,
            may_have_writes: false,
            traced_from_ms: Some(self.clock.now_unix_ms()),
            later_order: None,
            is_interrupted: false,
            redelivered_at_ms: None,
            ordered_at_ms,
        })
    }

    /// The payer, and the time of the payment's order. WeChat Pay names neither in a refund, and the record of the payment may have expired.
    async fn refunded_payer(
        &self,
        context: &Context,
        refund: &Report,
        appid: &str,
    ) -> Result<(Option<String>, Option<i64>)> {
        let payment = OrderKey {
            kind: Kind::Payment,
            mch_id: refund.key.mch_id.clone(),
            appid: appid.to_owned(),
            number: refund.out_trade_no(),
            fen: refund.resource["amount"]["total"].as_i64().unwrap_or_default(),
        };
        let order: Option<Order> = self.collection(context, ORDERS).get(&payment.id()).await?;
        let ordered_at_ms = order.as_ref().map(Order::ordered_at_ms);
        if let Some(known) = order.and_then(|order| order.payer) {
            return Ok((Some(known), ordered_at_ms));
        }
        let transaction = self.query(context, &payment).await?.unwrap_or_default();
        let paid_at = transaction["success_time"].as_str().and_then(|time| time.parse::<jiff::Timestamp>().ok());
        Ok((payer(&transaction), ordered_at_ms.or(paid_at.map(jiff::Timestamp::as_millisecond))))
    }
}
