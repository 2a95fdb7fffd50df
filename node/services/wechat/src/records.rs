//! The system collections of this crate, and the records of payments in them.

mod old_reasons;

use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;
pub(crate) use yunbase_base::state::notices::{ABANDONED_MS, NOTICES};
use yunbase_base::system_store::{Index, Layout};
use yunbase_docdb_core::fence::NOTICES_BY_DUE;

/// The `cloud.openapi` methods that an environment has added.
pub(crate) const METHODS: &str = "_sys.wechat_methods";
/// [`MerchantRecord`]s.
pub(crate) const MERCHANTS: &str = "_sys.pay_merchants";
/// [`Order`]s.
pub(crate) const ORDERS: &str = "_sys.pay_orders";
/// [`Lookup`]s.
pub(crate) const LOOKUPS: &str = "_sys.pay_lookups";
/// [`RefundNumbers`].
pub(crate) const REFUNDS: &str = "_sys.pay_refunds";
/// [`RefusedNotice`]s.
pub(crate) const REFUSALS: &str = "_sys.pay_refusals";
/// [`UndoCheck`](crate::going_back::check::UndoCheck)s.
pub(crate) const UNDO_CHECKS: &str = "_sys.undo_checks";
/// The settings of message push.
pub(crate) const PUSH_APPS: &str = "_sys.wechat_push";
/// The orders, refunds and unacknowledged notices of the test merchant.
pub(crate) const TEST_LEDGER: &str = "_sys.test_merchant";
/// The subscription messages that a development node has received in place of WeChat.
pub(crate) const OUTBOX: &str = "_sys.outbox";

/// Begins the id of a [`Notice`] that holds a pushed message. Its `out_trade_no` is the kind of the message.
pub(crate) const PUSH_ID_PREFIX: &str = "push/";

/// An order can be paid for days, and a refund that needs the merchant's attention can take weeks.
const ORDER_LIFE: Duration = Duration::from_secs(90 * 86_400);
/// How long a finished notice is kept to recognize repetitions, which WeChat Pay sends for a day.
pub(crate) const FINISHED_NOTICE_LIFE: Duration = Duration::from_secs(7 * 86_400);
/// An order can be refunded for a year.
pub(crate) const REFUND_LIFE: Duration = Duration::from_secs(400 * 86_400);
/// Covers a monthly reconciliation.
const REFUSAL_LIFE: Duration = Duration::from_secs(45 * 86_400);
/// As long as the log of the function that sent the message.
const OUTBOX_LIFE: Duration = Duration::from_secs(7 * 86_400);

pub(crate) fn layout(collection: &str) -> Layout {
    let indexes = match collection {
        ORDERS => vec![Index::expiry("placed_at", ORDER_LIFE)],
        NOTICES => vec![Index::of(NOTICES_BY_DUE, &["due_ms"]), Index::expiry("finished_at", FINISHED_NOTICE_LIFE)],
        LOOKUPS => vec![
            Index::of("by_due", &["due_ms"]),
            Index::of("by_failures", &["failures"]),
            Index::expiry("placed_at", ORDER_LIFE),
        ],
        REFUNDS => vec![
            Index::of("by_order", &["out_trade_no"]),
            Index::of("by_transaction", &["transaction_id"]),
            Index::of("by_refund", &["refund_id"]),
            Index::expiry("requested_at", REFUND_LIFE),
        ],
        REFUSALS => vec![Index::expiry("refused_at", REFUSAL_LIFE)],
        TEST_LEDGER => vec![
            Index::of("by_transaction", &["transaction_id"]),
            Index::of("by_due", &["due_ms"]),
            Index::expiry("placed_at", REFUND_LIFE),
        ],
        OUTBOX => vec![Index::expiry("sent_at", OUTBOX_LIFE)],
        _ => Vec::new(),
    };
    Layout { indexes, total: None }
}

/// 24 digits that sort before all that this node has returned earlier, so that a list shows the newest record first.
pub(crate) fn descending_id(now_ms: i64) -> String {
    static NEXT_US: AtomicI64 = AtomicI64::new(0);
    NEXT_US.fetch_max(now_ms * 1000, Ordering::Relaxed);
    let position = 9_999_999_999_999_999 - NEXT_US.fetch_add(1, Ordering::Relaxed);
    format!("{position:016}{:08}", rand::random::<u32>() % 100_000_000)
}

/// The WeChat Pay credentials of a merchant.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct MerchantRecord {
    #[serde(rename = "_id")]
    pub(crate) mch_id: String,
    pub(crate) certificate_serial: String,
    pub(crate) encrypted_private_key: String,
    pub(crate) encrypted_api_v3_key: String,
    /// WeChat Pay's public key, in PEM.
    pub(crate) public_key: String,
    pub(crate) public_key_id: String,
    /// Empty = the default.
    pub(crate) base_url: String,
    pub(crate) updated_at_ms: i64,
}

/// A payment or a refund that a function has requested. It is stored before WeChat Pay hears of it.
///
/// The id contains everything that a notice must match. A request that reuses a number with another amount therefore
/// cannot replace the record of the order that WeChat Pay accepted.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Order {
    #[serde(rename = "_id")]
    pub(crate) id: String,
    pub(crate) appid: String,
    /// The function that receives the notice.
    pub(crate) function: String,
    pub(crate) placed_at: bson::DateTime,
    /// When it was first placed. Releases up to 0.6.0 did not store it.
    pub(crate) first_placed_ms: Option<i64>,
    /// The states for which a notice has been stored.
    #[serde(default)]
    pub(crate) reported: Vec<String>,
    /// The openid of the user who has paid.
    pub(crate) payer: Option<String>,
    /// Set by a restore or an undo that may have removed the order from the app, until the app places it again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) may_be_lost: bool,
}

impl Order {
    pub(crate) fn ordered_at_ms(&self) -> i64 {
        self.first_placed_ms.unwrap_or(self.placed_at.timestamp_millis())
    }
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Kind {
    Payment,
    Refund,
}

/// What identifies an [`Order`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct OrderKey {
    pub(crate) kind: Kind,
    pub(crate) mch_id: String,
    pub(crate) appid: String,
    /// The `out_trade_no` of a payment, or the `out_refund_no` of a refund.
    pub(crate) number: String,
    pub(crate) fen: i64,
}

impl OrderKey {
    pub(crate) fn id(&self) -> String {
        let (mch_id, fen, number) = (&self.mch_id, self.fen, &self.number);
        match self.kind {
            Kind::Payment => format!("payment/{mch_id}/{}/{fen}/{number}", self.appid),
            Kind::Refund => format!("refund/{mch_id}/{fen}/{number}"),
        }
    }
}

/// An order whose outcome is not known yet.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Lookup {
    /// The id of the order.
    #[serde(rename = "_id")]
    pub(crate) id: String,
    pub(crate) key: OrderKey,
    pub(crate) placed_at: bson::DateTime,
    /// The requests to place the order that WeChat Pay has not refused.
    pub(crate) requests: i64,
    pub(crate) due_ms: i64,
    /// Consecutive lookups that have failed.
    pub(crate) failures: u32,
    pub(crate) last_error: String,
}

/// The numbers by which a function can query a refund. One that is not known yet is empty.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RefundNumbers {
    #[serde(rename = "_id")]
    pub(crate) id: String,
    mch_id: String,
    pub(crate) out_refund_no: String,
    pub(crate) refund_id: String,
    pub(crate) out_trade_no: String,
    pub(crate) transaction_id: String,
    pub(crate) requested_at: bson::DateTime,
    /// The refunded amount. Releases up to 0.4.0 did not store it.
    pub(crate) fen: Option<i64>,
    /// The time of the last request, until the app has learned the outcome. Releases up to 0.4.0 ignore it. Going back to an
    /// earlier moment sets it to [`ABANDONED_MS`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) unanswered_at_ms: Option<i64>,
    /// The receipt of the call that got the outcome, until that call has returned or another has asked for the refund.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) run: Option<String>,
}

impl RefundNumbers {
    pub(crate) fn id(mch_id: &str, out_refund_no: &str) -> String {
        format!("{mch_id}/{out_refund_no}")
    }

    pub(crate) fn id_of(key: &OrderKey) -> String {
        Self::id(&key.mch_id, &key.number)
    }

    /// Takes the numbers from the request for a refund, or from its response.
    pub(crate) fn of(key: &OrderKey, refund: &Value, now_ms: i64) -> Self {
        let text = |name: &str| refund[name].as_str().unwrap_or_default().to_owned();
        Self {
            id: Self::id_of(key),
            mch_id: key.mch_id.clone(),
            out_refund_no: key.number.clone(),
            refund_id: text("refund_id"),
            out_trade_no: text("out_trade_no"),
            transaction_id: text("transaction_id"),
            requested_at: bson::DateTime::from_millis(now_ms),
            fen: Some(refund["amount"]["refund"].as_i64().unwrap_or(key.fen)),
            unanswered_at_ms: None,
            run: None,
        }
    }
}

/// A refused notice, or the sum of all unverified requests.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RefusedNotice {
    /// The id that the [`Notice`] would have had, if it could be read.
    #[serde(rename = "_id")]
    pub(crate) id: String,
    /// The id of the order that it describes; empty if it could not be read.
    pub(crate) order: String,
    pub(crate) reason: String,
    pub(crate) refused_at: bson::DateTime,
    pub(crate) count: i64,
}

/// A verified notice from WeChat Pay, or a pushed message.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Notice {
    /// The same for all notices about one event.
    #[serde(rename = "_id")]
    pub(crate) id: String,
    pub(crate) mch_id: String,
    pub(crate) out_trade_no: String,
    /// Empty for a payment.
    pub(crate) out_refund_no: String,
    /// In fen.
    pub(crate) amount: i64,
    /// Empty for a pushed message that waits for a route.
    pub(crate) function: String,
    /// The function's input, as JSON.
    pub(crate) event: String,
    pub(crate) received_at_ms: i64,
    pub(crate) attempts: u32,
    /// When to deliver it next. A finished notice has `finished_at` instead.
    pub(crate) due_ms: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) finished_at: Option<bson::DateTime>,
    pub(crate) last_error: String,
    /// Whether it has been held because of a refund, or as a refund without its payment, so that only an operator can have made it due.
    #[serde(default)]
    pub(crate) ignores_refunds: bool,
    /// The same for a payment that has been held because a restore may have lost its order.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) ignores_loss: bool,
    /// The same for a notice that has been held because it may be that of an earlier user of its openid.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) ignores_unlinks: bool,
    /// Since when it has been unknown whether the order has a refund.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) postponed_at_ms: Option<i64>,
    /// The function's answer to a pushed message, as JSON. Repetitions of the message get it too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) answer: Option<String>,
    /// The `finished_at` of a delivery that a restore or an undo has taken back, until the notice is finished again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) undone_finish: Option<bson::DateTime>,
    /// How often its running attempt has been voided. An attempt counts only if this has not changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) restores: Option<i64>,
    /// Whether the next attempt must first make sure that no write of an earlier one remains.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) may_have_writes: bool,
    /// Its writes that remain were all made from this time on, and have their cause in the history.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) traced_from_ms: Option<i64>,
    /// Set while a restore may have removed its order from the app. Read it with [`Self::has_later_order`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) later_order: Option<bool>,
    /// Whether it has been held for an operator to inspect, until it is finished.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_interrupted: bool,
    /// When an operator last had it delivered again although it was finished, and not undone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) redelivered_at_ms: Option<i64>,
    /// The earliest known time of its order or message, which decides whose openid it has. Releases up to 0.6.0 did not store it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) ordered_at_ms: Option<i64>,
}

impl Notice {
    /// Whether its order was placed after the restored moment. Release 0.6.0 stored this only in the reason.
    pub(crate) fn has_later_order(&self) -> bool {
        self.later_order.unwrap_or_else(|| old_reasons::has_later_order(&self.last_error))
    }

    /// Whether release 0.6.0 held it although some of its writes remain. Later releases refuse such a restore, or interrupt it.
    pub(crate) fn was_partly_undone_at_level5(&self) -> bool {
        old_reasons::has_other_writes(&self.last_error)
    }

    /// Whether a restore, an undo or an interrupted call may have left data that its function does not expect.
    pub(crate) fn meets_unexpected_data(&self) -> bool {
        self.undone_finish.is_some() || self.restores.is_some() || self.ignores_loss
    }

    /// Whether its function is known to have accepted it before it was undone. A voided attempt is undone too, but counts in `restores`.
    pub(crate) fn was_accepted(&self) -> bool {
        self.undone_finish.is_some() && self.restores.is_none()
    }

    pub(crate) fn is_push(&self) -> bool {
        self.id.starts_with(PUSH_ID_PREFIX)
    }
}
