//! The test merchant as a function sees it, and its records on a node that is not for development.

use std::assert_matches;

use super::*;
use crate::pay::job::Task as _;
use crate::pay::test_merchant::notices::TestNotice;
use crate::records::{LOOKUPS, Lookup};

const NUMBER: &str = "order-1";

struct Node {
    database: Arc<Fixture>,
    function: Arc<Function>,
    wechat: Arc<Wechat>,
}

/// `object` with the members of `changes`.
fn with(mut object: Value, changes: &Value) -> Value {
    object.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    object
}

impl Node {
    fn development() -> Self {
        Self::on(Fixture::new(), true)
    }

    fn on(database: Arc<Fixture>, is_development: bool) -> Self {
        let function = Arc::<Function>::default();
        *function.result.lock() = r#"{"errcode":0}"#;
        let wechat = Arc::new(node(&database, &function).with_development(is_development));
        Self { database, function, wechat }
    }

    async fn call(&self, method: &str, request: &Value) -> Result<Value> {
        let request = with(json!({ "out_trade_no": NUMBER, "total_fee": 990, "sub_mch_id": "19" }), request);
        let result = self.wechat.pay_action(&context(ENV), None, method, b"", request.to_string().as_bytes()).await?;
        Ok(serde_json::from_slice(&result).unwrap())
    }

    /// `SUCCESS`, the code of a refusal, or the message of a malformed request.
    async fn outcome(&self, method: &str, request: &Value) -> String {
        let result = self.call(method, request).await.unwrap();
        let mut names = ["err_code", "result_code", "return_msg"].into_iter();
        names.find_map(|name| result[name].as_str()).unwrap().to_owned()
    }

    async fn order(&self, changes: &Value) -> String {
        let order = json!({ "body": "tea", "openid": "o1", "function_name": "paid" });
        self.outcome("unifiedOrder", &with(order, changes)).await
    }

    async fn refund(&self, number: &str, fen: i64) -> Value {
        let request = json!({ "out_refund_no": number, "refund_fee": fen, "function_name": "paid" });
        self.call("refund", &request).await.unwrap()
    }

    async fn pay(&self, number: &str) -> Result<()> {
        self.wechat.pay_test_order(&context(ENV), number).await.map(drop)
    }

    async fn state(&self) -> Value {
        self.call("queryOrder", &json!({})).await.unwrap()["trade_state"].clone()
    }

    /// Makes one attempt for each stored notice, and returns the events that the function has got.
    async fn deliver(&self) -> Vec<Value> {
        for notice in self.wechat.earliest::<Notice>(ENV).await.unwrap() {
            notice.run(&self.wechat, ENV).await.unwrap();
        }
        self.function.calls.lock().drain(..).map(|call| serde_json::from_slice(&call.event).unwrap()).collect()
    }

    async fn look_up(&self) {
        for lookup in self.wechat.earliest::<Lookup>(ENV).await.unwrap() {
            lookup.run(&self.wechat, ENV).await.unwrap();
        }
    }
}

#[tokio::test]
async fn a_payment_and_its_refund_reach_the_function_once_with_the_merchant_that_it_named() {
    let node = Node::development();
    assert_eq!(node.order(&json!({ "attach": "a" })).await, "SUCCESS");
    node.look_up().await;
    assert_eq!((node.state().await, node.deliver().await.len()), (json!("NOTPAY"), 0));

    node.pay(NUMBER).await.unwrap();
    node.pay(NUMBER).await.unwrap();
    let [paid] = node.deliver().await.try_into().unwrap();
    let members = ["resultCode", "subMchId", "outTradeNo", "totalFee", "openid", "attach"];
    assert_eq!(json!(members.map(|name| &paid[name])), json!(["SUCCESS", "19", NUMBER, 990, "o1", "a"]));
    let by_id = json!({ "transaction_id": paid["transactionId"], "sub_mch_id": "20" });
    let found = node.call("queryOrder", &by_id).await.unwrap();
    assert_eq!([&found["trade_state"], &found["sub_mch_id"]], ["SUCCESS", "20"]);

    assert_eq!(node.refund("r1", 990).await["refund_status"], "PROCESSING");
    let [notice] = node.wechat.earliest::<TestNotice>(ENV).await.unwrap().try_into().ok().unwrap();
    for _ in 0..2 {
        notice.run(&node.wechat, ENV).await.unwrap();
    }
    let [refunded] = node.deliver().await.try_into().unwrap();
    assert_eq!([&refunded["refundStatus"], &refunded["subMchId"]], ["SUCCESS", "19"]);
    assert_eq!(refunded["userInfo"], paid["userInfo"]);
    assert_eq!(node.state().await, "REFUND");
    assert!(node.wechat.earliest::<TestNotice>(ENV).await.unwrap().is_empty());
    assert_eq!(
        node.wechat.status(&context(ENV)).await.unwrap(),
        PayStatus { development: true, ..PayStatus::default() }
    );
}

#[tokio::test]
async fn orders_follow_the_rules_of_wechat_pay() {
    let node = Node::development();
    for (changes, argument) in [
        (json!({ "out_trade_no": "short" }), "`outTradeNo`"),
        (json!({ "out_trade_no": "n".repeat(33) }), "`outTradeNo`"),
        (json!({ "out_trade_no": "order/1" }), "`outTradeNo`"),
        (json!({ "body": "茶".repeat(43) }), "`body`"),
        (json!({ "attach": "a".repeat(129) }), "`attach`"),
        (json!({ "fee_type": "USD" }), "`feeType`"),
    ] {
        assert!(node.order(&changes).await.starts_with(argument), "{changes}");
    }
    let none = json!({});
    assert_eq!(node.outcome("queryOrder", &none).await, "ORDERNOTEXIST");
    assert_matches!(node.pay(NUMBER).await, Err(Error::NotConfigured(_)));
    assert_eq!(node.order(&none).await, "SUCCESS");
    assert_eq!(node.order(&json!({ "total_fee": 1 })).await, "OUT_TRADE_NO_USED");

    node.database.pass(2 * 3_600_000 + 1);
    assert!(node.pay(NUMBER).await.unwrap_err().to_string().contains("has expired"));
    assert_eq!(node.order(&none).await, "SUCCESS");
    node.pay(NUMBER).await.unwrap();
    assert_eq!([node.order(&none).await, node.outcome("closeOrder", &none).await], ["ORDERPAID"; 2]);

    let [closed, forgotten] = ["closed|1", "forgotten"].map(|number| json!({ "out_trade_no": number }));
    assert_eq!([node.order(&closed).await, node.order(&forgotten).await], ["SUCCESS"; 2]);
    assert_eq!(node.outcome("closeOrder", &closed).await, "SUCCESS");
    assert!(node.pay("closed|1").await.unwrap_err().to_string().contains("is closed"));
    node.database.pass(8 * DAY_MS);
    assert_eq!([node.order(&closed).await, node.order(&forgotten).await], ["ORDERCLOSED"; 2]);
}

#[tokio::test]
async fn refunds_follow_the_rules_of_wechat_pay() {
    let node = Node::development();
    node.order(&json!({})).await;
    assert_eq!(node.refund("r0", 1).await["err_code"], "ORDERNOTEXIST");
    node.pay(NUMBER).await.unwrap();
    let wrong_total = json!({ "out_refund_no": "r0", "refund_fee": 1, "total_fee": 991 });
    assert_eq!(node.outcome("refund", &wrong_total).await, "INVALID_REQUEST");

    let first = node.refund("r1", 400).await;
    assert_eq!(node.refund("r1", 400).await["refund_id"], first["refund_id"].as_str().unwrap());
    assert_eq!(node.refund("r1", 401).await["err_code"], "INVALID_REQUEST");
    assert_eq!(node.refund("r2", 591).await["err_code_des"], "申请退款金额超过订单可退金额");
    assert_eq!(node.refund("r3", 590).await["err_code"], "FREQUENCY_LIMITED");
    node.database.pass(60_000);
    assert_eq!(node.refund("r3", 590).await["result_code"], "SUCCESS");
    assert_eq!(node.refund("r4", 1).await["err_code_des"], "订单已全额退款");
    let listed = node.call("queryRefund", &json!({})).await.unwrap();
    assert_eq!(listed["refund_fee_list"], json!([400, 590]));
    assert_eq!(node.outcome("queryRefund", &json!({ "out_refund_no": "r4" })).await, "REFUNDNOTEXIST");
}

#[tokio::test]
async fn a_node_that_is_not_for_development_makes_and_delivers_no_test_payment() {
    let development = Node::development();
    for number in [NUMBER, "unpaid"] {
        development.order(&json!({ "out_trade_no": number })).await;
    }
    development.pay(NUMBER).await.unwrap();
    development.refund("r1", 1).await;

    let node = Node::on(development.database.clone(), false);
    assert!(node.pay("unpaid").await.unwrap_err().to_string().contains("only on a development node"));
    for mch_id in ["19", "test-merchant"] {
        let refused = node.call("queryOrder", &json!({ "sub_mch_id": mch_id })).await;
        assert_matches!(refused, Err(Error::NotConfigured(_)));
    }
    let [pending] = node.wechat.earliest::<TestNotice>(ENV).await.unwrap().try_into().ok().unwrap();
    assert!(pending.run(&node.wechat, ENV).await.is_err());
    node.look_up().await;
    assert!(node.database.documents(ENV, LOOKUPS).is_empty());
    assert!(node.deliver().await.is_empty());
    assert!(node.wechat.redeliver_notice(&context(ENV), "payment/test-merchant/order-1").await.unwrap());
    assert!(node.deliver().await.is_empty());
    assert_eq!(node.wechat.status(&context(ENV)).await.unwrap(), PayStatus::default());
}

#[tokio::test]
async fn a_real_merchant_replaces_the_test_merchant_and_can_use_its_order_numbers() {
    let shop = Shop::new().await;
    let (node, context) = (Node::on(shop.database.clone(), true), context(ENV));
    node.wechat.remove_merchant(&context, "19").await.unwrap();
    node.order(&json!({})).await;
    node.pay(NUMBER).await.unwrap();
    node.look_up().await;
    assert_eq!((node.deliver().await.len(), shop.requests()), (1, 0));
    // The order of the removed merchant is not looked up at the test merchant, which would not find it.
    let [open] = node.wechat.earliest::<Lookup>(ENV).await.unwrap().try_into().unwrap();
    assert!(open.last_error.contains("has no WeChat Pay merchant `19`"), "{open:?}");

    node.wechat.set_merchant(&context, shop.credentials.clone()).await.unwrap();
    assert!(node.call("queryOrder", &json!({ "sub_mch_id": "test-merchant" })).await.is_err());
    shop.respond(200, json!({ "prepay_id": "real" }));
    assert_eq!((&*node.order(&json!({})).await, shop.requests()), ("SUCCESS", 1));
    let real = with(paid(), &json!({ "out_trade_no": NUMBER }));
    shop.send(ENV, &shop.notice(&real, API_V3_KEY)).await.unwrap();
    assert_eq!(node.deliver().await.len(), 1);
}
