//! Refunds that are retried under a new number.

use bson::doc;
use futures::FutureExt as _;
use yunbase_base::call::{Call, CallFuture, Execute};
use yunbase_base::cluster::lifecycle::RECOVERIES;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::system_store::SystemStore;

use super::holds::ACCEPT;
use super::*;
use crate::records::{LOOKUPS, REFUNDS};

const MADE: &str = "was made, and the app may not know";
const UNKNOWN: &str = "still has an unknown outcome";

/// The arguments of a refund of 100 fen.
fn request(number: &str) -> Value {
    json!({ "out_trade_no": "n1", "out_refund_no": number, "total_fee": 990, "refund_fee": 100 })
}

fn with(mut object: Value, name: &str, value: impl Into<Value>) -> Value {
    object[name] = value.into();
    object
}

/// WeChat Pay's description of that refund.
fn refund(number: &str, status: &str) -> Value {
    json!({
        "mchid": "19", "out_trade_no": "n1", "transaction_id": "t1", "out_refund_no": number, "refund_id": "50",
        "status": status, "amount": { "total": 990, "refund": 100 },
    })
}

/// Yields before each operation, so that joined requests advance in step.
struct Interleaved(Arc<Fixture>);

impl Execute for Interleaved {
    fn execute(&self, call: Call) -> CallFuture {
        let database = self.0.clone();
        Box::pin(async move {
            tokio::task::yield_now().await;
            database.execute(call).await
        })
    }
}

impl Shop {
    async fn interleaved() -> Self {
        let mut shop = Self::with_paid_order().await;
        // This creates the collections, which would put one request behind the others.
        shop.respond(200, refund("r0", "PROCESSING"));
        shop.assert_sent(&request("r0")).await;
        shop.upstream.lock().posts = 0;
        let execute = Arc::new(Interleaved(shop.database.clone()));
        let store = SystemStore::new(execute, Duration::ZERO, Arc::new(crate::records::layout));
        Arc::get_mut(&mut shop.wechat).unwrap().store = store;
        shop
    }

    async fn call(&self, method: &str, arguments: &Value) -> Value {
        self.call_in("call", method, arguments).await
    }

    /// Requests refunds at once, each given by its call and its number. Returns the numbers that succeeded.
    async fn refund_together<'a>(&self, refunds: &[(&str, &'a str)]) -> Vec<&'a str> {
        let results = refunds.iter().map(|&(call, number)| async move {
            let result = self.call_in(call, "refund", &request(number)).await;
            (result["result_code"] == "SUCCESS").then_some(number)
        });
        let results = futures::future::join_all(results).await;
        results.into_iter().flatten().collect()
    }

    async fn call_in(&self, call: &str, method: &str, arguments: &Value) -> Value {
        let (context, arguments) = (context(ENV), arguments.to_string());
        let result = self.wechat.pay_action(&context, Some(call), method, b"", arguments.as_bytes());
        serde_json::from_slice(&result.await.unwrap()).unwrap()
    }

    fn posts(&self) -> usize {
        self.upstream.lock().posts
    }

    fn respond_not_found(&self) {
        self.respond(404, json!({ "code": "RESOURCE_NOT_EXISTS" }));
    }

    /// Requests a refund, and gets an unknown outcome.
    async fn lose(&self, arguments: &Value) {
        self.respond(429, json!({ "code": "FREQUENCY_LIMITED" }));
        let result = self.call("refund", arguments).await;
        assert_eq!(result["outcome_unknown"], true, "{result}");
    }

    async fn assert_sent(&self, arguments: &Value) {
        let before = self.posts();
        let result = self.call("refund", arguments).await;
        assert_eq!(self.posts(), before + 1, "{result}");
    }

    /// Checks that the refund is refused because of `earlier`, and that nothing is sent or stored.
    async fn assert_refused(&self, arguments: &Value, earlier: &str, outcome: &str) {
        let effects = || {
            let stored = [REFUNDS, LOOKUPS].map(|name| self.database.documents(ENV, name));
            (self.posts(), stored)
        };
        let before = effects();
        let result = self.call("refund", arguments).await;
        assert_eq!(result["result_code"], "FAIL", "{result}");
        assert!(result["outcome_unknown"].is_null(), "{result}");
        let description = result["err_code_des"].as_str().unwrap();
        let remedy = format!("repeat or query the `outRefundNo` `{earlier}`");
        assert!(description.contains(outcome), "{description}");
        assert!(description.contains(&remedy), "{description}");
        assert_eq!(effects(), before);
    }
}

#[tokio::test]
async fn a_new_number_is_refused_until_a_result_has_the_earlier_refund() {
    let shop = Shop::with_paid_order().await;
    let by_order = json!({ "out_trade_no": "n1" });
    for (earlier, method, arguments) in [
        ("r1", "queryRefund", by_order.clone()),
        ("r2", "queryRefund", json!({ "out_refund_no": "r2" })),
        ("r3", "refund", request("r3")),
    ] {
        let retry = request(&format!("{earlier}-retry"));
        shop.lose(&request(earlier)).await;
        shop.assert_refused(&retry, earlier, UNKNOWN).await;

        shop.respond(200, refund(earlier, "PROCESSING"));
        shop.assert_refused(&retry, earlier, MADE).await;
        // Neither the lookup nor a page without the refund tells the app.
        shop.look_up().await.unwrap();
        if arguments == by_order {
            let page = shop.call(method, &with(by_order.clone(), "offset", 1)).await;
            assert_eq!(page["refund_count"], 0);
        }
        let by_transaction = with(retry.clone(), "out_trade_no", Value::Null);
        let by_transaction = with(by_transaction, "transaction_id", "t1");
        shop.assert_refused(&by_transaction, earlier, MADE).await;

        shop.call(method, &arguments).await;
        shop.assert_sent(&retry).await;
    }
}

#[tokio::test]
async fn a_request_with_both_numbers_of_its_order_blocks_a_retry_with_either() {
    let shop = Shop::with_paid_order().await;
    let both = |number| with(request(number), "transaction_id", "t1");
    shop.lose(&both("r1")).await;
    for omitted in ["out_trade_no", "transaction_id"] {
        let retry = with(both("r2"), omitted, Value::Null);
        shop.assert_refused(&retry, "r1", UNKNOWN).await;
    }
}

#[tokio::test]
async fn a_retry_that_names_the_order_by_its_other_number_is_refused() {
    let shop = Shop::with_paid_order().await;
    shop.lose(&request("r1")).await;
    let by_transaction = |id: &str| with(with(request("r2"), "out_trade_no", Value::Null), "transaction_id", id);
    // The lookup of the order fails too.
    shop.assert_refused(&by_transaction("t1"), "r1", UNKNOWN).await;
    shop.respond(200, refund("r1", "PROCESSING"));
    shop.assert_refused(&by_transaction("t1"), "r1", MADE).await;
    let other_order = with(refund("r2", "PROCESSING"), "out_trade_no", "n2");
    shop.respond(200, with(other_order, "transaction_id", "t2"));
    shop.assert_sent(&by_transaction("t2")).await;
}

#[tokio::test]
async fn only_an_accepted_notice_answers_a_refund() {
    let shop = Shop::with_paid_order().await;
    shop.attempt(ACCEPT).await;
    shop.lose(&with(request("r1"), "function_name", "paid")).await;
    shop.respond(200, refund("r1", "SUCCESS"));
    let notice = shop.notice(&refund("r1", "SUCCESS"), API_V3_KEY);
    shop.send(ENV, &notice).await.unwrap();
    shop.attempt(THROW).await;
    shop.assert_refused(&request("r2"), "r1", MADE).await;
    shop.attempt(ACCEPT).await;
    shop.assert_sent(&request("r2")).await;
}

#[tokio::test]
async fn a_missing_refund_blocks_until_its_last_request_cannot_arrive() {
    let shop = Shop::with_paid_order().await;
    for _ in 0..2 {
        shop.lose(&request("r1")).await;
        shop.database.pass(599_999);
    }
    shop.respond_not_found();
    shop.call("queryRefund", &json!({ "out_refund_no": "r1" })).await;
    shop.assert_refused(&request("r2"), "r1", UNKNOWN).await;
    shop.database.pass(1);
    shop.assert_sent(&request("r2")).await;
}

#[tokio::test]
async fn a_refund_blocks_until_it_is_answered_or_closed() {
    let shop = Shop::with_paid_order().await;
    shop.lose(&request("r1")).await;
    shop.respond(200, refund("r1", "CLOSED"));
    shop.assert_sent(&request("r2")).await;

    shop.database.pass(30 * DAY_MS);
    shop.respond(200, refund("r1", "ABNORMAL"));
    shop.assert_refused(&request("r3"), "r1", MADE).await;
    shop.respond(200, refund("r1", "SUCCESS"));
    shop.call("queryRefund", &json!({ "out_refund_no": "r1" })).await;
    shop.assert_sent(&request("r3")).await;
}

#[tokio::test]
async fn other_refunds_are_sent_without_a_query() {
    let shop = Shop::with_paid_order().await;
    let of_release_0_4_0 = doc! {
        "_id": "19/old", "mch_id": "19", "out_refund_no": "old", "refund_id": "", "out_trade_no": "n1",
        "transaction_id": "", "requested_at": bson::DateTime::from_millis(shop.database.now_unix_ms()),
    };
    let refunds = shop.wechat.collection(&context(ENV), REFUNDS);
    assert!(refunds.insert(&of_release_0_4_0).await.unwrap());
    shop.respond(403, json!({ "code": "NOT_ENOUGH" }));
    shop.assert_sent(&request("refused")).await;
    for number in ["r1", "r2"] {
        shop.respond(200, refund(number, "PROCESSING"));
        shop.assert_sent(&request(number)).await;
    }
    // The app already has the outcome of the first.
    for number in ["r2", "r3"] {
        shop.lose(&request(number)).await;
    }
    shop.respond(200, refund("r1", "PROCESSING"));
    for arguments in [
        request("r1"),
        request("old"),
        with(request("r4"), "refund_fee", 101),
        with(request("r5"), "out_trade_no", "n2"),
    ] {
        shop.assert_sent(&arguments).await;
    }
    assert_eq!(shop.requests(), shop.posts());
}

#[tokio::test]
async fn only_one_of_two_concurrent_retries_is_sent() {
    let shop = Shop::with_paid_order().await;
    shop.lose(&request("r1")).await;
    shop.database.pass(600_000);
    // Both wait for the query of `r1` before either is stored.
    shop.respond_not_found();
    let limited = json!({ "code": "FREQUENCY_LIMITED" });
    shop.upstream.lock().post_response = Some((StatusCode::TOO_MANY_REQUESTS, limited));
    let before = shop.posts();
    shop.refund_together(&[("a", "r2"), ("b", "r3")]).await;
    // The node repeats the one that it sends, and keeps nothing of the other.
    assert_eq!(shop.posts(), before + 2);
    for name in [REFUNDS, LOOKUPS] {
        assert_eq!(shop.database.documents(ENV, name).len(), 2, "{name}");
    }
}

#[tokio::test]
async fn an_interrupted_request_blocks_a_new_number_and_does_not_exempt_its_own() {
    let shop = Shop::with_paid_order().await;
    shop.respond_not_found();
    // The call is dropped while it waits for WeChat Pay.
    assert!(shop.call("refund", &request("r1")).now_or_never().is_none());
    shop.assert_refused(&request("r2"), "r1", UNKNOWN).await;

    // What a concurrent request leaves if its node dies before the second check.
    let mut duplicate = shop.database.documents(ENV, REFUNDS).remove(0);
    duplicate.extend(doc! { "_id": "19/r2", "out_refund_no": "r2" });
    let refunds = shop.wechat.collection(&context(ENV), REFUNDS);
    assert!(refunds.insert(&duplicate).await.unwrap());
    shop.assert_refused(&request("r2"), "r1", UNKNOWN).await;
}

#[tokio::test]
async fn equal_refunds_of_one_call_are_sent_in_turn_until_one_is_unanswered() {
    let shop = Shop::interleaved().await;
    let made = shop.refund_together(&[("a", "r2"), ("a", "r1"), ("a", "r3")]).await;
    assert_eq!((made, shop.posts()), (vec!["r2", "r1", "r3"], 3));

    shop.respond(429, json!({ "code": "FREQUENCY_LIMITED" }));
    shop.refund_together(&[("a", "r4"), ("a", "r5")]).await;
    // The first and its repetition.
    assert_eq!(shop.posts(), 5);
    shop.assert_refused(&request("r5"), "r4", UNKNOWN).await;
}

#[tokio::test]
async fn one_of_several_simultaneous_calls_sends_its_refund() {
    let shop = Shop::interleaved().await;
    let made = shop.refund_together(&[("a", "r2"), ("b", "r1"), ("c", "r3"), ("c", "r4")]).await;
    assert_eq!((made, shop.posts()), (vec!["r1"], 1));
    assert_eq!(shop.database.documents(ENV, REFUNDS).len(), 2);
    assert_eq!(shop.database.documents(ENV, LOOKUPS).len(), 0);

    // A number that was requested twice is not withdrawn, because either request may have been sent.
    shop.refund_together(&[("a", "r6"), ("b", "r6"), ("c", "r5")]).await;
    let refunds = shop.database.documents(ENV, REFUNDS);
    assert!(refunds.iter().all(|one| one.get_str("_id").unwrap() != "19/r5"));
}

#[tokio::test]
async fn a_call_that_stops_waiting_cannot_retry_under_a_new_number() {
    let shop = Shop::with_paid_order().await;
    shop.respond(200, refund("r1", "PROCESSING"));
    let first = request("r1");
    let mut slow = Box::pin(shop.call("refund", &first));
    assert!(slow.as_mut().now_or_never().is_none());
    shop.database.pass(batches::JOIN_MS_MAX + 1);
    let retry = shop.call("refund", &request("r2")).await;
    assert_eq!(retry["result_code"], "FAIL");
    assert_eq!(slow.await["result_code"], "SUCCESS");
    assert_eq!(shop.posts(), 1);
}

#[tokio::test]
async fn after_a_recovery_an_order_with_a_refund_gets_no_other_until_one_is_queried() {
    let shop = Shop::with_paid_order().await;
    shop.database.pass(1000);
    let (store, cluster) = shop.wechat.store(&context(CLUSTER_ENV));
    let recovery = doc! { "_id": "1", "at_ms": shop.database.now_unix_ms() };
    store.insert(&cluster, RECOVERIES, &recovery).await.unwrap();
    shop.database.pass(1000);
    let respond_refunded = || {
        shop.respond(200, with(paid(), "trade_state", "REFUND"));
        shop.upstream.lock().next = Some((StatusCode::NOT_FOUND, json!({ "code": "RESOURCE_NOT_EXISTS" })));
    };
    respond_refunded();
    let result = shop.call("refund", &request("r2")).await;
    assert!(result["err_code_des"].as_str().unwrap().contains("already has a refund"), "{result}");
    assert_eq!((shop.posts(), shop.database.documents(ENV, REFUNDS).len()), (0, 0));

    shop.respond(200, refund("lost", "SUCCESS"));
    shop.call("queryRefund", &json!({ "out_refund_no": "lost" })).await;
    respond_refunded();
    shop.assert_sent(&request("r2")).await;
}
