//! Orders whose notice is late or lost.

use yunbase_base::policy::Preset;

use super::*;
use crate::records::Lookup;

impl Shop {
    /// Waits for the next lookup, runs it, and returns how many milliseconds it waited.
    pub(super) async fn look_up(&self) -> Option<i64> {
        let lookup = self.wechat.earliest::<Lookup>(ENV).await.unwrap().pop()?;
        let wait_ms = (lookup.due_ms - self.database.now_unix_ms()).max(0);
        self.database.pass(wait_ms);
        self.wechat.look_up(ENV, &lookup).await.unwrap();
        Some(wait_ms)
    }
}

#[tokio::test]
async fn two_leaders_and_a_late_notice_deliver_a_payment_once() {
    let shop = Shop::new().await;
    shop.respond(200, paid());
    let lookup = shop.wechat.earliest::<Lookup>(ENV).await.unwrap().remove(0);
    let look_up = || Box::pin(shop.wechat.look_up(ENV, &lookup));
    let notice = shop.notice(&paid(), API_V3_KEY);
    tokio::try_join!(look_up(), look_up(), shop.send(ENV, &notice)).unwrap();
    assert_eq!(shop.attempt(r#"{"errcode":0}"#).await, None);
    assert_eq!(shop.look_up().await, None);

    // The notice has expired, and the order is placed again with an unknown outcome.
    let notices = shop.wechat.collection(&context(ENV), NOTICES);
    assert!(notices.remove(bson::doc! {}).await.unwrap());
    shop.record(&order()).await;
    shop.look_up().await.unwrap();
    assert_eq!((shop.stored_notices(), shop.look_up().await), (0, None));
}

#[tokio::test]
async fn lookups_slow_down_and_end_when_the_order_cannot_be_paid() {
    let shop = Shop::new().await;
    let mut other_amount = paid();
    other_amount["amount"]["total"] = 5.into();
    for (status, response, expected) in [
        (200, json!({ "trade_state": "NOTPAY" }), 20),
        (200, json!({ "trade_state": "CLOSED" }), 1),
        (404, json!({ "code": "ORDER_NOT_EXIST" }), 7),
        (200, other_amount, 1),
    ] {
        shop.record(&order()).await;
        shop.respond(status, response);
        assert_eq!(shop.look_up().await, Some(15_000));
        for _ in 1..expected {
            shop.look_up().await.unwrap();
        }
        assert_eq!((shop.stored_notices(), shop.look_up().await), (0, None));
    }
}

#[tokio::test]
async fn overdue_and_failing_lookups_are_counted_until_one_succeeds() {
    let shop = Shop::new().await;
    assert_eq!(shop.status().await, PayStatus::default());
    shop.database.pass(10 * DAY_MS);
    assert_eq!(shop.status().await.overdue_lookups, 1);
    for (status, code, failing) in [(500, "SYSTEM_ERROR", 0), (401, "SIGN_ERROR", 0), (200, "", 1)] {
        shop.respond(status, json!({ "code": code }));
        shop.look_up().await.unwrap();
        assert_eq!(shop.status().await.failing_lookups, failing);
    }
    shop.respond(200, paid());
    assert_eq!(shop.look_up().await, Some(300_000));
    let expected = PayStatus { undelivered_notices: 1, ..PayStatus::default() };
    assert_eq!(shop.status().await, expected);
}

#[tokio::test]
async fn an_order_is_looked_up_unless_every_request_for_it_was_refused() {
    let shop = Shop::new().await;
    let request = br#"{"body":"tea","out_trade_no":"n1","total_fee":990,"openid":"o1","function_name":"paid"}"#;
    let context = context(ENV);
    assert!(shop.wechat.discard_lookup(&context, &order().id()).await.unwrap());
    for (status, code, open) in [(400, "ORDERPAID", 0), (500, "SYSTEM_ERROR", 1), (400, "ORDERPAID", 1)] {
        shop.respond(status, json!({ "code": code }));
        shop.wechat.pay_action(&context, None, "unifiedOrder", b"", request).await.unwrap();
        assert_eq!(shop.wechat.earliest::<Lookup>(ENV).await.unwrap().len(), open);
    }
}

#[tokio::test]
async fn an_order_without_a_response_is_sent_again_and_stays_looked_up() {
    let (shop, context) = (Shop::new().await, context(ENV));
    let request = br#"{"body":"tea","out_trade_no":"n1","total_fee":990,"openid":"o1","function_name":"paid"}"#;
    for (status, second) in
        [(StatusCode::OK, json!({ "prepay_id": "p1" })), (StatusCode::BAD_REQUEST, json!({ "code": "ORDERPAID" }))]
    {
        shop.wechat.discard_lookup(&context, &order().id()).await.unwrap();
        shop.respond(502, json!({}));
        shop.upstream.lock().next = Some((status, second));
        let placed = shop.wechat.pay_action(&context, None, "unifiedOrder", b"", request);
        assert_eq!(placed.await.is_ok(), status.is_success());
        assert_eq!(shop.wechat.earliest::<Lookup>(ENV).await.unwrap().len(), 1);
    }
}

#[tokio::test]
async fn a_refund_is_followed_through_an_abnormal_state() {
    let shop = Shop::new().await;
    shop.send(ENV, &shop.notice(&paid(), API_V3_KEY)).await.unwrap();
    shop.record(&OrderKey { kind: Kind::Refund, number: "r1".into(), ..order() }).await;
    for (status, notices) in [("PROCESSING", 1), ("ABNORMAL", 2), ("ABNORMAL", 2), ("SUCCESS", 3)] {
        let amount = json!({ "total": 990, "refund": 990 });
        let refund = json!({ "out_trade_no": "n1", "out_refund_no": "r1", "status": status, "amount": amount });
        shop.respond(200, refund);
        shop.look_up().await.unwrap();
        assert_eq!(shop.stored_notices(), notices);
    }
    assert_eq!(shop.look_up().await, None);
}

#[tokio::test]
async fn a_paused_environment_asks_wechat_pay_nothing() {
    let shop = Shop::new().await;
    shop.respond(200, paid());
    shop.database.set_policy(Preset::Open, &[("triggers", "false")]);
    shop.look_up().await.unwrap();
    shop.send(ENV, &shop.certificate_notice(API_V3_KEY)).await.unwrap_err();
    assert_eq!((shop.stored_notices(), shop.requests()), (0, 0));
    assert!(shop.status().await.paused);
}

#[tokio::test]
async fn a_payment_that_a_lookup_finds_refunded_waits_for_the_operator() {
    let shop = Shop::new().await;
    let mut refunded = paid();
    refunded["trade_state"] = "REFUND".into();
    shop.respond(200, refunded);
    shop.look_up().await.unwrap();
    let late_notice = shop.notice(&paid(), API_V3_KEY);
    shop.send(ENV, &late_notice).await.unwrap();
    let [held] = shop.wechat.earliest::<Notice>(ENV).await.unwrap().try_into().unwrap();
    assert_eq!(held.due_ms, Some(ABANDONED_MS));
    assert!(held.last_error.contains("refunded"), "{}", held.last_error);
    assert_eq!(shop.status().await.abandoned_notices, 1);
    assert_eq!(shop.look_up().await, None);

    assert!(shop.wechat.retry_notice(&context(ENV), &held.id).await.unwrap());
    assert_eq!(shop.attempt(r#"{"errcode":0}"#).await, None);
}

#[tokio::test]
async fn an_outage_hastens_the_lookups_of_orders_that_were_payable_at_their_last_one() {
    let shop = Shop::new().await;
    shop.respond(200, json!({ "trade_state": "NOTPAY" }));
    let hastened = async || {
        shop.wechat.hasten_lookups(&context(ENV)).await.unwrap();
        shop.look_up().await.unwrap() == 0
    };
    // The request that places the order may still be under way.
    assert!(!hastened().await);
    assert!(hastened().await);
    shop.database.pass(119 * 60_000);
    shop.look_up().await;
    shop.database.pass(118 * 60_000);
    assert!(hastened().await);
    shop.database.pass(10 * 60_000);
    assert!(!hastened().await);
}
