//! Tests of the conversion with real documents, packages and logs.

use bson::{Bson, DateTime, doc};
use yunbase_base::admission::Declarations as _;
use yunbase_base::audit::record::{CLUSTER_AUDIT, ENV_AUDIT};
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::policy::Preset;
use yunbase_base::testing::ENV;

use super::*;
use crate::handlers::ORDERS;
use crate::record::LOGS;
use crate::testing::{Kit, scope};

const BOTH: &str = "@users,@wechat";
const WECHAT: &str = "@wechat";

/// A shop as an earlier release has left it.
async fn shop(preset: Preset, overrides: &[(&str, &str)]) -> Kit {
    let kit = Kit::new().await;
    for (name, source) in [
        ("checkout", "cloud.cloudPay.unifiedOrder({ functionName: 'paid' })"),
        ("paid", "cloud.callFunction({ name: 'settle' })"),
        ("settle", "cloud.callFunction({ name: 'notify' })"),
        ("notify", ""),
        ("refunded", ""),
        ("goods", ""),
    ] {
        kit.deploy_source(name, source).await;
    }
    // Without the record `callback/NAME`, as release 0.3.0 stored it.
    let order = doc! { "_id": "refund/19/990/r1", "function": "refunded", "placed_at": DateTime::MIN };
    kit.store.insert(&scope(), ORDERS, &order).await.unwrap();
    let app = doc! { "_id": "wx1", "routes": { "*": "pushed" } };
    kit.store.insert(&scope(), "_sys.wechat_push", &app).await.unwrap();
    let overrides = overrides.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect();
    kit.documents.store_policy(&PolicyRecord { preset, overrides, ..PolicyRecord::default() }.into());
    kit
}

async fn lists(kit: &Kit) -> Vec<(String, String)> {
    let policy = kit.conversions().policy(ENV).await.unwrap();
    assert_eq!(kit.documents.map().policy(ENV), Some(policy.clone()));
    policy.lists().map(|(function, list)| (function.to_owned(), list.0.to_owned())).collect()
}

#[tokio::test]
async fn receivers_are_closed_unless_a_rule_had_opened_them() {
    let (none, closed) = (&[][..], [("paid", WECHAT), ("pushed", WECHAT), ("refunded", WECHAT)]);
    let with_helpers = [("notify", WECHAT), closed[0], closed[1], closed[2], ("settle", WECHAT)];
    let own = [("invoke.paid", "auth != null"), ("invoke.pushed", "false"), ("callers.refunded", "checkout")];
    for (preset, overrides, expected) in [
        (Preset::Production, none, &closed[..]),
        (Preset::Open, &own[1..2], &[("paid", BOTH), ("pushed", WECHAT), ("refunded", BOTH)]),
        (Preset::Production, &[("compatibility", "0.5")], &with_helpers),
        (Preset::Production, &own, &[("paid", BOTH), ("pushed", WECHAT), ("refunded", "checkout")]),
        (Preset::Production, &[("compatibility", "0.6")], &[]),
    ] {
        let found = lists(&shop(preset, overrides).await).await;
        let found = Vec::from_iter(found.iter().map(|(function, list)| (function.as_str(), list.as_str())));
        assert_eq!(found, expected, "{preset:?} {overrides:?}");
    }
}

fn call(function: &str, request_id: &str, user: Option<&str>, outcome: &str, started_at_ms: i64) -> Document {
    let mut call = doc! {
        "function": function, "version": 1_i64, "request_id": request_id, "outcome": outcome, "source": "call",
        "started_at_ms": started_at_ms, "took_us": 10_000_i64,
    };
    call.extend(user.map(|user| ("user".to_owned(), Bson::from(user))));
    call
}

#[tokio::test]
async fn only_a_successful_call_by_a_user_herself_keeps_a_callback_open() {
    let mei = Some("mei");
    for (calls, expected) in [
        (vec![call("paid", "r1", mei, "ok", 5)], BOTH),
        (vec![call("paid", "r1", mei, "ok", 5), call("settle", "r1", mei, "ok", 6)], BOTH),
        (vec![call("paid", "r1", mei, "FUNCTION_INVOCATION_FAILED", 5)], WECHAT),
        (vec![call("paid", "r1", None, "ok", 5)], WECHAT),
        (vec![call("paid", "r1", Some("payer:wx1:o1"), "ok", 5)], WECHAT),
        (vec![call("paid", "r1-19a_1", mei, "ok", 5)], WECHAT),
        (vec![call("paid", "r1", mei, "ok", 5), call("checkout", "r1", mei, "ok", 4)], WECHAT),
        (vec![call("paid", "r1", None, "ok", 5), call("goods", "r2", mei, "ok", 5)], WECHAT),
    ] {
        let kit = shop(Preset::Production, &[]).await;
        // The batch that decides is not on the first page.
        for number in 0..60 {
            let calls = if number == 0 { calls.clone() } else { vec![call("paid", "notice", None, "ok", 9)] };
            let batch = doc! { "_id": format!("{number:013}"), "functions": ["paid"], "calls": calls };
            kit.store.insert(&scope(), LOGS, &batch).await.unwrap();
        }
        assert_eq!(lists(&kit).await[0], ("paid".to_owned(), expected.to_owned()), "{calls:?}");
    }
}

#[tokio::test]
async fn a_call_from_before_the_callback_may_have_been_closed_does_not_open_it() {
    let change =
        |at_ms: i64, outcome: &str| doc! { "_id": "a", "at_ms": at_ms, "action": "policy.update", "outcome": outcome };
    let order = |at_ms| doc! { "_id": "payment/1", "function": "paid", "placed_at": DateTime::from_millis(at_ms) };
    for (collection, document, is_redeployed, expected) in [
        (ENV_AUDIT, change(900, "ok"), false, BOTH),
        (ENV_AUDIT, change(900, "ok"), true, WECHAT),
        (ENV_AUDIT, change(1_100, "ok"), false, WECHAT),
        (ENV_AUDIT, change(1_100, "INVALID_PARAM"), false, BOTH),
        // The call itself has placed this one.
        (ORDERS, order(1_005), false, BOTH),
        (ORDERS, order(1_100), false, WECHAT),
    ] {
        let kit = shop(Preset::Production, &[]).await;
        let batch = doc! { "_id": "1", "functions": ["paid"], "calls": [call("paid", "r1", Some("mei"), "ok", 1_000)] };
        kit.store.insert(&scope(), LOGS, &batch).await.unwrap();
        kit.store.insert(&scope(), collection, &document).await.unwrap();
        if is_redeployed {
            kit.deploy_source("paid", "").await;
        }
        assert_eq!(lists(&kit).await[0], ("paid".to_owned(), expected.to_owned()), "{document}");
    }
}

#[tokio::test]
async fn closing_an_open_environment_needs_a_decision_on_the_lists_that_admit_users() {
    let kit = shop(Preset::Open, &[("callers.pushed", BOTH), ("invoke.refunded", "false")]).await;
    let before = kit.conversions().policy(ENV).await.unwrap();
    let mut after = Policy::clone(&before);
    after.set("sign_up", "false").unwrap();
    kit.declarations().check_change(&scope(), &before, &after).await.unwrap();

    after.preset = Preset::Production;
    let refusal = kit.declarations().check_change(&scope(), &before, &after).await.unwrap_err();
    assert!(refusal.message.contains("`yunbase policy set callers.paid=@wechat --env"), "{refusal}");
    after.set("callers.paid", BOTH).unwrap();
    kit.declarations().check_change(&scope(), &before, &after).await.unwrap();
}

#[tokio::test]
async fn concurrent_calls_convert_once_and_the_lists_are_audited() {
    let kit = shop(Preset::Production, &[]).await;
    let conversions = kit.conversions();
    let (one, other) = tokio::join!(conversions.policy(ENV), conversions.convert(ENV));
    assert_eq!(one.unwrap(), other.unwrap());
    let [entry] = &kit.documents.documents(CLUSTER_ENV, CLUSTER_AUDIT)[..] else {
        panic!("there must be one entry");
    };
    let detail = "callers.paid=@wechat, callers.pushed=@wechat, callers.refunded=@wechat";
    assert_eq!((entry.get_str("action").unwrap(), entry.get_str("detail").unwrap()), ("policy.convert", detail));
}

#[tokio::test]
async fn a_failed_conversion_admits_nothing_and_is_tried_again() {
    let kit = shop(Preset::Production, &[]).await;
    let unreadable = doc! { "_id": "payment/1", "function": 7 };
    kit.store.insert(&scope(), ORDERS, &unreadable).await.unwrap();
    let failure = kit.conversions().policy(ENV).await.unwrap_err();
    assert!(failure.code == ErrorCode::Unavailable && failure.retry == Retry::Safe, "{failure:?}");
    assert!(!kit.documents.map().policy(ENV).unwrap().is_converted());

    let (filter, order) =
        (doc! { "_id": "payment/1" }, doc! { "_id": "payment/1", "function": "paid", "placed_at": DateTime::MIN });
    kit.store.replace(&scope(), ORDERS, "payment/1", filter, &order, false).await.unwrap();
    assert_eq!(lists(&kit).await.len(), 3);
}
