//! Recognizes an event that imitates a payment notice or a pushed message.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::value::RawValue;
use yunbase_base::ejson::well_formed;

const RESULT_CODES: [&str; 2] = ["resultCode", "returnCode"];
/// Apps use these for their own purposes too, so they count only together with one of [`ORDER_NUMBERS`].
const STATUSES: [&str; 6] =
    ["tradeState", "refundStatus", "result_code", "return_code", "trade_state", "refund_status"];
const ORDER_NUMBERS: [&str; 7] =
    ["outTradeNo", "outRefundNo", "transactionId", "refundId", "attach", "out_trade_no", "out_refund_no"];
const MESSAGE_MEMBERS: [&str; 6] = ["MsgType", "Event", "FromUserName", "OutTradeNo", "GoodsInfo", "WeChatPayInfo"];
/// Members that functions unwrap, as in `event.body ? JSON.parse(event.body) : event`.
const WRAPPERS: [&str; 4] = ["body", "data", "queryStringParameters", "__proto__"];
/// An event as a string, with a body as a string, which has `data`.
const DEPTH_MAX: u8 = 5;

/// For each kind of event, a member by which a function could take this one for it.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Shape {
    /// A status that may say that a payment or refund has ended.
    pub(crate) notice: Option<&'static str>,
    /// A status with any value, beside an order number.
    pub(crate) status: Option<&'static str>,
    pub(crate) message: Option<&'static str>,
    /// An order number, with or without a status.
    pub(crate) order: Option<&'static str>,
}

impl Shape {
    pub(crate) fn of(event: &[u8]) -> Self {
        let mut shape = Self::default();
        shape.read_json(&String::from_utf8_lossy(event), false, 0);
        shape
    }

    fn read_json(&mut self, json: &str, may_be_base64: bool, depth: u8) {
        if depth >= DEPTH_MAX {
            return;
        }
        match json.trim_start().bytes().next() {
            Some(b'{') => {
                let members: BTreeMap<String, &RawValue> = serde_json::from_str(json).unwrap_or_default();
                self.note(|name| members.get(name).map(|value| Outcome::of(value.get())));
                let may_be_base64 = members.contains_key("isBase64Encoded");
                for inner in WRAPPERS.iter().filter_map(|name| members.get(*name)) {
                    self.read_json(inner.get(), may_be_base64, depth + 1);
                }
            }
            Some(b'"') => {
                let text: String = serde_json::from_str(json).unwrap_or_default();
                match may_be_base64.then(|| STANDARD.decode(&text)) {
                    Some(Ok(bytes)) => self.read_body(&String::from_utf8_lossy(&bytes), depth),
                    _ => self.read_body(&text, depth),
                }
            }
            _ => {}
        }
    }

    /// Reads `text` as JSON and as a form.
    fn read_body(&mut self, text: &str, depth: u8) {
        self.read_json(&well_formed(text), false, depth + 1);
        let known = [&RESULT_CODES[..], &STATUSES, &ORDER_NUMBERS, &MESSAGE_MEMBERS].concat();
        let fields = form_urlencoded::parse(text.as_bytes()).filter(|(_, value)| !value.is_empty());
        let mut found = BTreeMap::new();
        for (name, value) in fields.filter(|(name, _)| known.iter().any(|one| name == one)) {
            let outcome = found.entry(name).or_insert(Outcome::Other);
            *outcome = Outcome::of(&value).max(*outcome);
        }
        self.note(|name| found.get(name).copied());
    }

    /// For each member that is present, `member` tells what its value may mean.
    fn note(&mut self, member: impl Fn(&str) -> Option<Outcome>) {
        let has = |name: &str| member(name).is_some();
        let first = |names: &[&'static str]| names.iter().copied().find(|name| has(name));
        let has_order = first(&ORDER_NUMBERS).is_some();
        let success =
            |names: &[&'static str]| names.iter().copied().find(|name| member(name) == Some(Outcome::Success));
        let status = first(&RESULT_CODES).or(first(&STATUSES));
        let code = first(&RESULT_CODES).filter(|_| has_order);
        let notice = success(&RESULT_CODES).or(code).or(success(&STATUSES).filter(|_| has_order));
        self.notice = self.notice.or(notice);
        self.status = self.status.or(status.filter(|_| has_order));
        self.message = self.message.or(first(&MESSAGE_MEMBERS));
        self.order = self.order.or(first(&ORDER_NUMBERS));
    }
}

/// What a function may take the value of a status for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Other,
    Success,
}

impl Outcome {
    /// JavaScript also takes `["SUCCESS"]` for that string, and escapes can spell it.
    fn of(value: &str) -> Self {
        let value = value.to_uppercase();
        if value.contains('\\') || value.contains("SUCCESS") { Self::Success } else { Self::Other }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_notice_is_found_in_any_spelling_and_wrapper() {
        let deep = format!("{}{}", "[".repeat(500), "]".repeat(500));
        let notice = format!(r#"{{"a":1e999,"b":{deep},"\u0072esultCode":["SUCCESS"]}}"#);
        let wrapped = [
            json!(notice),
            json!({ "body": notice }),
            json!({ "body": r#" {"\ud800":1,"resultCode":"\u0053UCCESS"}"# }),
            json!({ "body": STANDARD.encode(&notice), "isBase64Encoded": true }),
            json!({ "body": "a=1&%72esultCode=SUCCESS" }),
            json!({ "queryStringParameters": { "resultCode": "SUCCESS" } }),
            json!({ "data": { "resultCode": "SUCCESS" } }),
        ];
        for event in wrapped.map(|event| event.to_string()).iter().chain([&notice]) {
            assert_eq!(Shape::of(event.as_bytes()).notice, Some("resultCode"), "{event}");
        }
        let refund = Shape::of(br#"{"refundStatus":"SUCCESS","outRefundNo":"1"}"#);
        assert_eq!(refund.notice, Some("refundStatus"));
        assert_eq!(Shape::of(br#"{"Event":"a"}"#).message, Some("Event"));
    }

    #[test]
    fn ordinary_events_imitate_nothing() {
        for event in [
            json!({ "action": "refund", "outTradeNo": "1", "transactionId": "2", "totalFee": 9 }),
            json!({ "action": "list", "refundStatus": "SUCCESS" }),
            json!({ "lastPayment": { "resultCode": "SUCCESS" }, "body": "Event" }),
            json!({ "action": "return", "returnCode": "SF123" }),
            json!({ "outTradeNo": "1", "refundStatus": "requested" }),
            json!(null),
        ] {
            let shape = Shape::of(event.to_string().as_bytes());
            assert_eq!((shape.notice, shape.message), (None, None), "{event}");
        }
    }
}
