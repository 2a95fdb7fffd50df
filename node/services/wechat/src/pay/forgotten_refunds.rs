//! Refuses to refund an order whose earlier refunds the environment may not know.
//!
//! A recovery lacks the refunds after its backup, and a copy those of its original. WeChat Pay says whether an order has a refund,
//! but not how many, so somebody must have looked at the order's refunds since.

use bson::doc;
use serde_json::Value;

use super::arguments::Arguments;
use super::client::Client;
use super::reports::state;
use super::results::Refusal;
use crate::error::Result;
use crate::records::{Kind, ORDERS, Order, OrderKey, REFUND_LIFE, REFUNDS, RefundNumbers};
use crate::{Context, Wechat};

impl Wechat {
    /// The time before which the records may lack refunds; `None` if no order of that time can be refunded.
    fn complete_from_ms(&self, env: &str) -> Option<i64> {
        let lifecycle = self.map.lifecycle();
        let restored_ms = lifecycle.restored.get(env).and_then(|last| last.lacks_refunds_before_ms);
        let from_ms = restored_ms.max(lifecycle.recovered_at_ms)?;
        (self.clock.now_unix_ms() - from_ms < REFUND_LIFE.as_millis() as i64).then_some(from_ms)
    }

    async fn is_placed_after(&self, context: &Context, payment: &OrderKey, from_ms: i64) -> Result<bool> {
        let order: Option<Order> = self.collection(context, ORDERS).get(&payment.id()).await?;
        // WeChat Pay refuses to place a paid order again, and then nothing is reported.
        Ok(order.is_some_and(|order| order.first_placed_ms > Some(from_ms) && !order.reported.is_empty()))
    }

    /// Why the refund `key` must not be sent, if it could repeat one that the records lack.
    pub(super) async fn check_forgotten(
        &self,
        context: &Context,
        client: &Client<'_>,
        key: &OrderKey,
        arguments: &Arguments,
    ) -> Result<Option<Refusal>> {
        let Some(from_ms) = self.complete_from_ms(&context.env) else {
            return Ok(None);
        };
        let by = arguments.order_key()?;
        let (name, fen) = (arguments.name(by)?, arguments.fen("total_fee")?);
        let payment = |number: &str| client.order_key(Kind::Payment, number.to_owned(), fen);
        if by == "out_trade_no" && self.is_placed_after(context, &payment(&name), from_ms).await? {
            return Ok(None);
        }
        let order = match client.order(by, &name).await? {
            Ok(order) if state(&order) == "REFUND" => order,
            Err(refusal) if !refusal.is_not_found() => {
                let message =
                    format!("the refund was not sent, because the lookup of its order failed: {}", refusal.message);
                return Ok(Some(Refusal { message, is_definite: true, ..refusal }));
            }
            _ => return Ok(None),
        };
        let numbers = (order["out_trade_no"].as_str(), order["transaction_id"].as_str());
        let checked = doc! {
            "mch_id": &key.mch_id,
            "$or": [
                { "requested_at": { "$gt": bson::DateTime::from_millis(from_ms) } },
                { "queried_at_ms": { "$gt": from_ms } },
            ],
        };
        // Repeating a refund that WeChat Pay has made pays nothing.
        if !self.find_refunds(context, numbers, checked).await?.is_empty()
            || self.is_placed_after(context, &payment(numbers.0.unwrap_or_default()), from_ms).await?
            || client.refund(&key.number).await?.is_ok()
        {
            return Ok(None);
        }
        Ok(Some(Refusal {
            code: "DUPLICATE_REFUND".to_owned(),
            message: format!(
                "the refund `{}` was not sent, because the order already has a refund, and this environment was recovered or copied and may lack some; find the order's refunds on the merchant platform, enter them in the app and query the last by its `outRefundNo`, after which a further refund is accepted",
                key.number
            ),
            is_definite: true,
        }))
    }

    /// Records that the app has asked for `refund` by its number, if the records may have lacked it.
    pub(super) async fn record_query(&self, context: &Context, client: &Client<'_>, refund: &Value) -> Result<()> {
        let (Some(_), Some(number)) = (self.complete_from_ms(&context.env), refund["out_refund_no"].as_str()) else {
            return Ok(());
        };
        let key = client.order_key(Kind::Refund, number.to_owned(), 0);
        self.confirm_refund(context, &key, refund).await?;
        let update = doc! { "$set": { "queried_at_ms": self.clock.now_unix_ms() } };
        self.collection(context, REFUNDS).update(doc! { "_id": RefundNumbers::id_of(&key) }, update).await.map(drop)
    }
}
