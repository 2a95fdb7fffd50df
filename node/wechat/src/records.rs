//! The system collections of this crate, and the records of payments in them.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use yunbase_base::system_store::{Index, Layout};

/// The `cloud.openapi` methods that an environment has added.
pub(crate) const METHODS: &str = "_sys.wechat_methods";
/// [`MerchantRecord`]s.
pub(crate) const MERCHANTS: &str = "_sys.pay_merchants";
/// [`Order`]s.
pub(crate) const ORDERS: &str = "_sys.pay_orders";
/// [`Notice`]s.
pub(crate) const NOTICES: &str = "_sys.pay_notices";

/// An order can be paid for days, and a refund that needs the merchant's attention can take weeks.
const ORDER_LIFE: Duration = Duration::from_secs(90 * 86_400);
/// How long a finished notice is kept to recognize repetitions, which WeChat Pay sends for a day.
const FINISHED_NOTICE_LIFE: Duration = Duration::from_secs(7 * 86_400);

pub(crate) fn layout(collection: &str) -> Layout {
    let indexes = match collection {
        ORDERS => vec![Index::expiry("placed_at", ORDER_LIFE)],
        NOTICES => vec![
            Index::of("by_due", &["due_ms"]),
            Index::expiry("finished_at", FINISHED_NOTICE_LIFE),
        ],
        _ => Vec::new(),
    };
    Layout {
        indexes,
        total: None,
    }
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
}

impl Order {
    pub(crate) fn payment_id(mch_id: &str, appid: &str, out_trade_no: &str, fen: i64) -> String {
        format!("payment/{mch_id}/{appid}/{fen}/{out_trade_no}")
    }

    pub(crate) fn refund_id(mch_id: &str, out_refund_no: &str, fen: i64) -> String {
        format!("refund/{mch_id}/{fen}/{out_refund_no}")
    }
}

/// A verified notice from WeChat Pay.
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
    pub(crate) function: String,
    /// The function's input, as JSON.
    pub(crate) event: String,
    pub(crate) received_at_ms: i64,
    pub(crate) attempts: u32,
    /// When to deliver it next. A finished notice has `finished_at` instead.
    pub(crate) due_ms: Option<i64>,
    pub(crate) last_error: String,
}
