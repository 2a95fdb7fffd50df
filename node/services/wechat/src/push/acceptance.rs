//! Decides whether a function's result accepts a pushed message, and whether it is an answer for WeChat.

use serde_json::Value;

/// WeChat takes an acknowledgment of these events as proof that the goods were delivered.
const VIRTUAL_PAYMENT_PREFIX: &str = "xpay_";
/// Its answer is a recommendation, with or without `ErrCode`.
const REFUND_QUERY: &str = "xpay_subscribe_ios_refund_query_notify";
const RECOMMENDATION_MEMBERS: [&str; 2] = ["IosRefundQueryResponse", "result_code"];
/// WeChat withholds a shop's money if these are ignored.
const TRADE_PREFIXES: [&str; 2] = ["trade_manage_remind_", "wxa_trade_controlled"];

pub(crate) fn is_virtual_payment(kind: &str) -> bool {
    kind.starts_with(VIRTUAL_PAYMENT_PREFIX)
}

pub(crate) fn is_shipping_reminder(kind: &str) -> bool {
    TRADE_PREFIXES.iter().any(|start| kind.starts_with(start))
}

/// Whether a message without a route is stored until it has one.
pub(super) fn needs_route(kind: &str) -> bool {
    is_virtual_payment(kind) || is_shipping_reminder(kind)
}

fn has_any(result: &Value, members: &[&str]) -> bool {
    members.iter().any(|member| result.get(member).is_some())
}

/// Whether `result` is meant for WeChat.
pub(crate) fn is_answer(result: &Value) -> bool {
    has_any(result, &["MsgType", "ErrCode"]) || has_any(result, &RECOMMENDATION_MEMBERS)
}

/// Whether `result` accepts a message of `kind`.
pub(crate) fn is_accepted(kind: &str, result: &Value) -> bool {
    match result.get("ErrCode") {
        Some(code) => code == 0,
        None => !is_virtual_payment(kind) || (kind == REFUND_QUERY && has_any(result, &RECOMMENDATION_MEMBERS)),
    }
}
