//! Translates the responses and notices of WeChat Pay API v3 into the API v2 members that functions read.
//!
//! Results are in snake_case, which the SDK converts. Events reach a function directly, so they are in camelCase.

use jiff::Timestamp;
use jiff::tz::{self, Offset};
use serde_json::{Map, Value, json};

use crate::transport::nonce;

/// API v2 gives all times in Beijing time.
const BEIJING: Offset = tz::offset(8);

/// A refusal by WeChat Pay.
#[derive(Debug)]
pub(super) struct Refusal {
    pub(super) code: String,
    pub(super) message: String,
    /// Whether the request has certainly had no effect. After an internal error or a rate limit, that is not known.
    pub(super) is_definite: bool,
}

impl Refusal {
    pub(super) fn is_not_found(&self) -> bool {
        matches!(&*self.code, "ORDER_NOT_EXIST" | "ORDERNOTEXIST" | "RESOURCE_NOT_EXISTS")
    }
}

/// A successful result with `members`. Functions know their merchant as a sub-merchant of the vendor, so both sets of
/// names are given.
pub(super) fn success(appid: &str, mch_id: &str, members: Value) -> Value {
    let common = json!({
        "return_code": "SUCCESS",
        "return_msg": "OK",
        "result_code": "SUCCESS",
        "appid": appid,
        "mch_id": mch_id,
        "sub_appid": appid,
        "sub_mch_id": mch_id,
        "nonce_str": nonce(),
    });
    without_nulls(merged(common, members))
}

/// The result of a request that was not understood or not authenticated.
pub(super) fn malformed(message: &str) -> Value {
    json!({ "return_code": "FAIL", "return_msg": message })
}

/// The result of a request that WeChat Pay refused. `missing` is the v2 code for something that does not exist.
pub(super) fn refused(appid: &str, mch_id: &str, refusal: &Refusal, missing: &str) -> Value {
    let code = match &*refusal.code {
        "PARAM_ERROR" | "SIGN_ERROR" => return malformed(&refusal.message),
        "RESOURCE_NOT_EXISTS" => missing,
        "ORDER_NOT_EXIST" => "ORDERNOTEXIST",
        "ORDER_CLOSED" => "ORDERCLOSED",
        "SYSTEM_ERROR" => "SYSTEMERROR",
        "NOT_ENOUGH" => "NOTENOUGH",
        "NO_AUTH" => "NOAUTH",
        same => same,
    };
    let members = json!({ "result_code": "FAIL", "err_code": code, "err_code_des": refusal.message });
    success(appid, mch_id, members)
}

/// The members of an order.
pub(super) fn transaction(v3: &Value) -> Value {
    let (amount, openid) = (&v3["amount"], &v3["payer"]["openid"]);
    json!({
        "out_trade_no": v3["out_trade_no"],
        "transaction_id": v3["transaction_id"],
        "trade_type": v3["trade_type"],
        "trade_state": v3["trade_state"],
        "trade_state_desc": v3["trade_state_desc"],
        "bank_type": v3["bank_type"],
        "attach": v3["attach"],
        "openid": openid,
        "sub_openid": openid,
        "total_fee": amount["total"],
        "fee_type": amount["currency"],
        "cash_fee": amount["payer_total"],
        "cash_fee_type": amount["payer_currency"],
        "device_info": v3["scene_info"]["device_id"],
        "time_end": beijing_time(&v3["success_time"], "%Y%m%d%H%M%S"),
    })
}

/// The members of a refund.
pub(super) fn refund(v3: &Value) -> Value {
    let amount = &v3["amount"];
    // Responses and notices name the status differently.
    let status = v3["status"].as_str().or(v3["refund_status"].as_str());
    json!({
        "out_trade_no": v3["out_trade_no"],
        "transaction_id": v3["transaction_id"],
        "out_refund_no": v3["out_refund_no"],
        "refund_id": v3["refund_id"],
        "refund_channel": v3["channel"],
        "refund_status": status.map(|status| match status {
            "CLOSED" => "REFUNDCLOSE",
            "ABNORMAL" => "CHANGE",
            same => same,
        }),
        "refund_fee": amount["refund"],
        "total_fee": amount["total"],
        "fee_type": amount["currency"],
        "cash_fee": amount["payer_total"],
        "cash_refund_fee": amount["payer_refund"],
        "settlement_refund_fee": amount["settlement_refund"],
        "refund_recv_accout": v3["user_received_account"], // The misspelling is API v2's.
        "success_time": beijing_time(&v3["success_time"], "%Y-%m-%d %H:%M:%S"),
    })
}

/// The members of `queryRefund` for a page of an order's `total` refunds. The vendor's manual numbers the members of each
/// refund, and its service returns lists, so both are given.
pub(super) fn refund_list(v3: &[Value], total: usize) -> Value {
    let refunds: Vec<Value> = v3.iter().map(refund).collect();
    let mut members = into_members(refunds.first().cloned().unwrap_or_default());
    if total > 1 {
        // The state of one refund must not pass for that of all.
        members.retain(|name, _| !name.contains("refund") && name != "success_time");
    }
    for (name, source) in [
        ("out_refund_no", "out_refund_no"),
        ("refund_id", "refund_id"),
        ("refund_channel", "refund_channel"),
        ("refund_status", "refund_status"),
        ("refund_fee", "refund_fee"),
        ("refund_recv_accout", "refund_recv_accout"),
        ("refund_success_time", "success_time"),
    ] {
        let values = refunds.iter().map(|one| one[source].clone());
        let numbered = values.clone().enumerate();
        members.extend(numbered.map(|(index, value)| (format!("{name}_{index}"), value)));
        let listed = values.map(|value| if value.is_null() { json!("") } else { value });
        members.insert(format!("{name}_list"), listed.collect());
    }
    let counts = json!({ "refund_count": refunds.len(), "total_refund_count": total });
    merged(Value::Object(members), counts)
}

/// The event of a function that receives the notice of a payment.
pub(super) fn payment_event(appid: &str, mch_id: &str, v3: &Value) -> Value {
    event(appid, mch_id, transaction(v3), v3["payer"]["openid"].as_str())
}

/// The same for a refund. As in API v2 it has no `resultCode`, by which functions recognize a payment.
pub(super) fn refund_event(appid: &str, mch_id: &str, v3: &Value, payer: Option<&str>) -> Value {
    let members = merged(refund(v3), json!({ "result_code": null }));
    event(appid, mch_id, members, payer)
}

/// The function runs for the user in `userInfo`.
fn event(appid: &str, mch_id: &str, members: Value, payer: Option<&str>) -> Value {
    let user = without_nulls(json!({ "appId": appid, "openId": payer }));
    let all = into_members(success(appid, mch_id, members)).into_iter();
    let renamed = all.map(|(name, value)| (camel_case(&name), value));
    Value::Object(renamed.chain([("userInfo".to_owned(), user)]).collect())
}

fn beijing_time(rfc3339: &Value, format: &str) -> Option<String> {
    let time: Timestamp = rfc3339.as_str()?.parse().ok()?;
    Some(BEIJING.to_datetime(time).strftime(format).to_string())
}

pub(super) fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let mut converted = words.next().unwrap_or_default().to_owned();
    for mut letters in words.map(str::chars) {
        converted.extend(letters.next().map(|first| first.to_ascii_uppercase()));
        converted.extend(letters);
    }
    converted
}

/// Neither version of the API has `null`: a member without a value is left out.
pub(super) fn without_nulls(value: Value) -> Value {
    match value {
        Value::Object(members) => {
            let present = members.into_iter().filter(|(_, value)| !value.is_null());
            Value::Object(present.map(|(name, value)| (name, without_nulls(value))).collect())
        }
        Value::Array(items) => items.into_iter().map(without_nulls).collect(),
        other => other,
    }
}

fn merged(first: Value, second: Value) -> Value {
    let mut members = into_members(first);
    members.extend(into_members(second));
    Value::Object(members)
}

fn into_members(object: Value) -> Map<String, Value> {
    match object {
        Value::Object(members) => members,
        _ => Map::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_payment_becomes_the_event_that_functions_expect() {
        let v3 = json!({
            "out_trade_no": "n1", "transaction_id": "42", "trade_type": "JSAPI", "bank_type": "OTHERS",
            "success_time": "2026-01-01T16:30:05Z", "payer": { "openid": "o1" },
            "amount": { "total": 990, "payer_total": 900, "currency": "CNY" },
        });
        let mut event = into_members(payment_event("wx1", "19", &v3));
        assert_eq!(event.remove("nonceStr").unwrap().as_str().unwrap().len(), 32);
        let expected = json!({
            "returnCode": "SUCCESS", "returnMsg": "OK", "resultCode": "SUCCESS", "appid": "wx1", "mchId": "19",
            "subAppid": "wx1", "subMchId": "19", "outTradeNo": "n1", "transactionId": "42", "tradeType": "JSAPI",
            "bankType": "OTHERS", "openid": "o1", "subOpenid": "o1", "totalFee": 990, "feeType": "CNY", "cashFee": 900,
            "timeEnd": "20260102003005", "userInfo": { "appId": "wx1", "openId": "o1" },
        });
        assert_eq!(Value::Object(event), expected);
    }

    #[test]
    fn refund_states_and_error_codes_get_their_v2_names() {
        let listed = refund_list(&[json!({ "status": "ABNORMAL", "amount": { "refund": 5 } })], 1);
        assert_eq!(listed["refund_status_0"], "CHANGE");
        assert_eq!(listed["refund_fee_0"], 5);
        let notified = refund(&json!({ "refund_status": "CLOSED" }));
        assert_eq!(notified["refund_status"], "REFUNDCLOSE");

        let result = |code: &str| {
            let (code, message) = (code.to_owned(), "why".to_owned());
            refused("wx1", "19", &Refusal { code, message, is_definite: true }, "REFUNDNOTEXIST")
        };
        assert_eq!(result("SIGN_ERROR"), malformed("why"));
        let missing = result("RESOURCE_NOT_EXISTS");
        let codes = ["return_code", "result_code", "err_code"].map(|name| missing[name].clone());
        assert_eq!(codes, ["SUCCESS", "FAIL", "REFUNDNOTEXIST"]);
    }
}
