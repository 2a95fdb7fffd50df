//! Which functions an order, a refund or a push route may name.

use yunbase_base::policy::Preset;
use yunbase_server_proto::{PushRoute, SetPushAppRequest};

use super::holds::ACCEPT;
use super::*;
use crate::records::{LOOKUPS, ORDERS, PUSH_APPS, REFUNDS};

/// Names the function `ship` in each of the three ways.
async fn name_receiver(shop: &Shop) -> Vec<Result<()>> {
    let context = context(ENV);
    let request = json!({
        "body": "tea", "openid": "o1", "out_trade_no": "n2", "out_refund_no": "r1", "total_fee": 990, "refund_fee": 100,
        "function_name": "ship",
    });
    let (request, mut outcomes) = (request.to_string(), Vec::new());
    for method in ["unifiedOrder", "refund"] {
        let result = shop.wechat.pay_action(&context, None, method, b"", request.as_bytes());
        outcomes.push(result.await.map(drop));
    }
    let settings = SetPushAppRequest {
        appid: "wx1".into(),
        token: "token".into(),
        aes_key: "A".repeat(43),
        routes: vec![PushRoute { kind: "*".into(), function: "ship".into() }],
        ..SetPushAppRequest::default()
    };
    outcomes.push(shop.wechat.set_push_app(&context, settings).await);
    outcomes
}

#[tokio::test]
async fn only_new_orders_and_routes_need_a_function_that_admits_wechat() {
    let shop = Shop::with_paid_order().await;
    shop.respond(200, json!({ "prepay_id": "p", "refund_id": "50" }));
    let stored = || [ORDERS, LOOKUPS, REFUNDS, PUSH_APPS].map(|name| shop.database.documents(ENV, name));
    let before = (stored(), shop.requests());
    for (setting, line) in [
        (("callers.ship", "@users"), r#""ship": {"callers": ["@users", "@wechat"]}"#),
        (("callers.other", "@wechat"), r#""ship": {"callers": ["@wechat"]}"#),
    ] {
        shop.database.set_policy(Preset::Open, &[setting]);
        for outcome in name_receiver(&shop).await {
            let message = outcome.unwrap_err().to_string();
            assert!(message.contains(line), "{message}");
        }
        assert_eq!((stored(), shop.requests()), before);
    }

    // The function of the earlier order has no list either.
    shop.attempt(ACCEPT).await;
    assert_eq!(shop.function.calls.lock().len(), 1);

    shop.database.set_policy(Preset::Open, &[("callers.ship", "@wechat")]);
    let before = shop.requests();
    assert_eq!(name_receiver(&shop).await, [Ok(()), Ok(()), Ok(())]);
    assert_eq!(shop.requests(), before + 2);
}
