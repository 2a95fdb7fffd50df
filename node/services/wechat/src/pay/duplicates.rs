//! Refuses a refund that may be the retry of another one under a new number, which WeChat Pay would pay out twice.
//!
//! A request is stored as unanswered before it is sent. It stays so until the app gets the refund in a result or accepts its
//! notice; a lookup does not change that. An interrupted request therefore errs towards a refusal.

use bson::doc;

use super::arguments::Arguments;
use super::client::Client;
use super::lookups::ARRIVAL_MS_MAX;
use super::reports::state;
use super::results::Refusal;
use crate::error::Result;
use crate::records::{OrderKey, REFUNDS, RefundNumbers};
use crate::{Context, Wechat};

/// Covers a retry by hand on the next morning. A later request is taken for a further refund.
const RETRY_MS_MAX: i64 = 86_400_000;

impl Wechat {
    /// The refusal of the refund `key`, if an unanswered one of the same order and amount was or may have been made.
    pub(super) async fn check_duplicate(
        &self,
        context: &Context,
        client: &Client<'_>,
        key: &OrderKey,
        arguments: &Arguments,
    ) -> Result<Option<Refusal>> {
        let (id, now_ms) = (RefundNumbers::id_of(key), self.clock.now_unix_ms());
        let own: Option<RefundNumbers> = self.collection(context, REFUNDS).get(&id).await?;
        // Repeating a refund that WeChat Pay has made pays nothing. Any other stored request may itself be a duplicate,
        // whose node died before it could refuse it.
        if own.is_some_and(|own| !own.refund_id.is_empty() || own.unanswered_at_ms.is_none()) {
            return Ok(None);
        }
        let filter = doc! {
            "mch_id": &key.mch_id,
            "fen": key.fen,
            "unanswered_at_ms": { "$gt": now_ms - RETRY_MS_MAX },
        };
        let out_trade_no = arguments.text("out_trade_no")?;
        let transaction_id = arguments.text("transaction_id")?;
        let numbers = (out_trade_no.as_deref(), transaction_id.as_deref());
        let mut others = self.find_refunds(context, numbers, filter).await?;
        others.retain(|other| other.id != id);
        for other in others {
            let may_arrive =
                (other.unanswered_at_ms).is_some_and(|ms| now_ms - ms < ARRIVAL_MS_MAX);
            let is_made = match client.refund(&other.out_refund_no).await {
                // An abnormal refund is not closed: it can still succeed.
                Ok(Ok(refund)) if state(&refund) == "CLOSED" => continue,
                Ok(Ok(_)) => true,
                Ok(Err(refusal)) if refusal.is_not_found() && !may_arrive => continue,
                _ => !other.refund_id.is_empty(),
            };
            return Ok(Some(refusal(key, &other.out_refund_no, is_made)));
        }
        Ok(None)
    }

    /// Records that the app has the outcome of the refunds `numbers`. A failure is only logged, because the app must still
    /// get that outcome.
    pub(super) async fn mark_answered(&self, context: &Context, mch_id: &str, numbers: &[&str]) {
        let ids: Vec<String> = (numbers.iter())
            .map(|number| RefundNumbers::id(mch_id, number))
            .collect();
        let filter = doc! { "_id": { "$in": ids }, "unanswered_at_ms": { "$exists": true } };
        let update = doc! { "$unset": { "unanswered_at_ms": "" } };
        let refunds = self.collection(context, REFUNDS);
        if let Err(error) = refunds.update_all(filter, update).await {
            tracing::warn!(env = context.env, ?numbers, %error, "failed to mark refunds as answered");
        }
    }
}

fn refusal(key: &OrderKey, earlier: &str, is_made: bool) -> Refusal {
    let (number, fen) = (&key.number, key.fen);
    let outcome = match is_made {
        true => "was made, but the app has not received its result",
        false => "is in progress or still has an unknown outcome",
    };
    Refusal {
        code: "DUPLICATE_REFUND".to_owned(),
        message: format!(
            "the refund `{number}` was not sent, because the refund `{earlier}` of {fen} fen for the same order {outcome}; repeat or query the `outRefundNo` `{earlier}`, and once that succeeds a further refund is accepted"
        ),
        is_definite: true,
    }
}
