//! Notices that are undone or interrupted.

use bson::doc;
use yunbase_base::state::notices::{ALL_UNDONE, LATER_ORDER};
use yunbase_docdb_core::history::{self, ReversedChange, ReversedDocument};

use super::holds::ACCEPT;
use super::*;
use crate::GoingBack;
use crate::going_back::check::{UndoCheck, Undone};
use crate::going_back::states::{Change, FAILED_AGAIN, accept, hold, void_attempts};

const PAYMENT: &str = "payment/19/n1";
const REFUND: &str = "refund/19/r1/SUCCESS";

impl Shop {
    async fn delivered() -> Self {
        let shop = Self::new().await;
        shop.respond(200, paid());
        shop.notify().await;
        shop.attempt(ACCEPT).await;
        shop
    }

    async fn change(&self, (filter, update): Change) {
        let notices = self.wechat.collection(&context(ENV), NOTICES);
        notices.update_all(filter, update).await.unwrap();
    }

    /// Returns the number of undone notices.
    async fn restore(&self) -> u64 {
        self.change(hold(doc! {})).await;
        self.status().await.undone_notices
    }

    async fn retry_undone(&self) -> bool {
        self.wechat.retry_notice(&context(ENV), ALL_UNDONE).await.unwrap()
    }

    async fn discard(&self, id: &str) -> bool {
        self.wechat.discard_notice(&context(ENV), id).await.unwrap()
    }

    /// Sends the notice of a refund of `fen`.
    async fn notify_refund(&self, fen: i64) {
        self.record(&OrderKey { kind: Kind::Refund, number: "r1".into(), fen, ..order() }).await;
        let refund = json!({
            "mchid": "19", "out_trade_no": "n1", "out_refund_no": "r1", "refund_id": "50", "refund_status": "SUCCESS",
            "amount": { "total": 990, "refund": fen },
        });
        self.send(ENV, &self.notice(&refund, API_V3_KEY)).await.unwrap();
    }

    /// Attempts one notice, and returns the calls of the function and the held notices.
    async fn attempt_one(&self, id: &str) -> (usize, u64) {
        self.wechat.attempt(ENV, &self.stored(id).await).await.unwrap();
        self.calls_and_holds().await
    }

    async fn stored(&self, id: &str) -> Notice {
        let notices = self.wechat.collection(&context(ENV), NOTICES);
        notices.get(id).await.unwrap().unwrap()
    }

    /// Makes the writes of the payment unknown, as after they have left the history. The stand-in for its function has none.
    pub(super) async fn forget_writes(&self) {
        self.change((doc! { "_id": PAYMENT }, doc! { "$unset": { "traced_from_ms": "" } })).await;
    }
}

#[tokio::test]
async fn the_job_holds_a_payment_that_was_delivered_during_an_undo_that_never_ended() {
    let shop = Shop::new().await;
    let (now_ms, (store, scope)) = (shop.database.now_unix_ms(), shop.wechat.store(&context(ENV)));
    let change = ReversedChange {
        number: 1,
        operation: 1,
        origin: "function:paid".to_owned(),
        at_ms: now_ms,
        kind: history::Kind::Insert,
        fields: vec![String::new()],
    };
    let documents = vec![ReversedDocument { changes: vec![change], ..ReversedDocument::default() }];
    let page = Undone { collection: "orders".to_owned(), operation: u64::MAX, documents, ..Undone::default() };
    let records = GoingBack { store, scope, map: shop.database.map(), now_ms };
    records.store_check(&page, now_ms + 60_000).await.unwrap();

    shop.respond(200, paid());
    shop.notify().await;
    shop.attempt(ACCEPT).await;
    shop.forget_writes().await;
    assert_eq!(shop.stored(PAYMENT).await.due_ms, None);
    assert!(crate::backlog::holds_timers(shop.wechat.clone(), ENV.to_owned()).await);

    shop.database.pass(60_000);
    let check = shop.wechat.earliest::<UndoCheck>(ENV).await.unwrap().remove(0);
    shop.wechat.finish_check(ENV, &check).await.unwrap();
    assert_eq!(shop.stored(PAYMENT).await.due_ms, Some(ABANDONED_MS));
    assert!(shop.wechat.earliest::<UndoCheck>(ENV).await.unwrap().is_empty());
}

#[tokio::test]
async fn an_undone_notice_does_not_expire_and_runs_its_function_again() {
    let shop = Shop::delivered().await;
    shop.restore().await;
    // The node raises its alert from this status.
    let expected =
        PayStatus { undelivered_notices: 1, abandoned_notices: 1, undone_notices: 1, ..PayStatus::default() };
    assert_eq!(shop.status().await, expected);
    assert!(shop.discard(ALL_UNDONE).await);
    assert_eq!(shop.status().await, PayStatus::default());

    assert_eq!(shop.restore().await, 1);
    assert!(!shop.has_expired_records_after(50));
    assert_eq!(shop.calls_and_holds().await, (1, 1));
    assert!(shop.retry_undone().await);
    shop.attempt(ACCEPT).await;
    assert_eq!(shop.status().await, PayStatus::default());
    let calls = shop.function.calls.lock().clone();
    assert_ne!(calls[0].request_id, calls[1].request_id);

    shop.restore().await;
    assert!(shop.wechat.redeliver_notice(&context(ENV), PAYMENT).await.unwrap());
}

#[tokio::test]
async fn a_refunded_or_discarded_payment_is_not_delivered_with_the_undone_ones() {
    let shop = Shop::delivered().await;
    shop.refund().await;
    shop.restore().await;
    assert!(shop.retry_undone().await);
    shop.attempt(ACCEPT).await;
    assert!(!shop.retry_undone().await && !shop.discard(ALL_UNDONE).await);
    assert_eq!(shop.calls_and_holds().await, (1, 1));
    assert!(shop.discard(PAYMENT).await);
    assert_eq!(shop.restore().await, 0);
}

#[tokio::test]
async fn an_accepted_payment_is_delivered_again_until_its_refunds_reach_the_total() {
    let shop = Shop::delivered().await;
    shop.database.pass(60_000);
    for (fen, expected) in [(100, (2, 0)), (100, (3, 0)), (889, (4, 0)), (1, (4, 1))] {
        shop.refund_part(fen).await;
        shop.restore().await;
        assert!(shop.retry_undone().await);
        shop.attempt(ACCEPT).await;
        assert_eq!(shop.calls_and_holds().await, expected, "{fen}");
    }
}

#[tokio::test]
async fn the_notices_of_a_later_order_wait_until_its_payment_is_retried_by_its_id() {
    // Release 0.6.0 stored the mark only in the reason.
    for mark in [doc! { "later_order": true }, doc! { "last_error": LATER_ORDER }] {
        let shop = with_undone_refund().await;
        shop.change((doc! { "_id": PAYMENT }, doc! { "$set": mark })).await;
        assert!(shop.retry_undone().await);
        assert_eq!(shop.calls_and_holds().await, (2, 2));
        assert!(shop.wechat.retry_notice(&context(ENV), PAYMENT).await.unwrap());
        assert_eq!(shop.calls_and_holds().await, (2, 1));
        assert!(shop.retry_undone().await);
        assert_eq!(shop.calls_and_holds().await, (2, 0));
    }
}

/// A shop in which a restore has undone a payment and its refund.
async fn with_undone_refund() -> Shop {
    let shop = Shop::delivered().await;
    shop.database.pass(1000);
    shop.notify_refund(100).await;
    shop.attempt(ACCEPT).await;
    assert_eq!(shop.restore().await, 2);
    shop
}

#[tokio::test]
async fn an_undone_refund_follows_its_payment() {
    let shop = with_undone_refund().await;
    assert!(shop.retry_undone().await);
    for (id, calls) in [(REFUND, 2), (PAYMENT, 3), (REFUND, 4)] {
        assert_eq!(shop.attempt_one(id).await, (calls, 0));
    }
}

#[tokio::test]
async fn a_refund_is_held_with_its_payment_until_the_operator_retries_both() {
    let shop = Shop::delivered().await;
    shop.refund().await;
    shop.notify_refund(990).await;
    assert_eq!(shop.attempt_one(REFUND).await, (2, 0));
    assert_eq!(shop.restore().await, 2);
    assert!(shop.retry_undone().await);
    assert_eq!(shop.attempt_one(PAYMENT).await, (2, 1));
    assert_eq!(shop.attempt_one(REFUND).await, (2, 2));
    assert!(!shop.retry_undone().await);
    for id in [PAYMENT, REFUND] {
        assert!(shop.wechat.retry_notice(&context(ENV), id).await.unwrap());
    }
    for (id, calls) in [(REFUND, 2), (PAYMENT, 3), (REFUND, 4)] {
        assert_eq!(shop.attempt_one(id).await, (calls, 0));
    }
}

#[tokio::test]
async fn a_refund_is_held_if_it_arrives_before_its_payment() {
    let shop = Shop::new().await;
    shop.respond(200, paid());
    shop.notify_refund(100).await;
    assert_eq!(shop.attempt_one(REFUND).await, (0, 1));
}

#[tokio::test]
async fn a_refund_is_held_if_its_undone_payment_was_discarded_by_its_id() {
    for (id, expected) in [(PAYMENT, (1, 1)), (ALL_UNDONE, (2, 0))] {
        let shop = Shop::delivered().await;
        shop.restore().await;
        assert!(shop.discard(id).await);
        shop.notify_refund(100).await;
        assert_eq!(shop.attempt_one(REFUND).await, expected, "{id}");
    }
}

#[tokio::test]
async fn an_attempt_that_overlaps_a_restore_is_repeated() {
    let shop = Shop::new().await;
    shop.notify().await;
    let running = shop.stored(PAYMENT).await;
    shop.change(void_attempts(shop.database.now_unix_ms())).await;
    *shop.function.result.lock() = ACCEPT;
    shop.wechat.attempt(ENV, &running).await.unwrap();
    assert_eq!(shop.status().await.undelivered_notices, 1);
    shop.attempt(ACCEPT).await;
    assert_eq!(shop.status().await.undelivered_notices, 0);
}

#[tokio::test]
async fn timers_wait_until_undone_notices_are_delivered_or_discarded() {
    let shop = Shop::delivered().await;
    let holds_timers = || crate::holds_timers(shop.wechat.clone(), ENV.to_owned());
    assert!(!holds_timers().await);
    shop.restore().await;
    assert!(holds_timers().await);
    shop.retry_undone().await;
    shop.attempt(THROW).await;
    assert!(holds_timers().await);
    shop.attempt(ACCEPT).await;
    assert!(!holds_timers().await);

    shop.restore().await;
    shop.discard(ALL_UNDONE).await;
    assert!(!holds_timers().await);
}

#[tokio::test]
async fn a_later_order_is_known_by_its_field_or_by_the_reason_of_an_earlier_release() {
    let shop = Shop::delivered().await;
    shop.restore().await;
    assert!(!shop.stored(PAYMENT).await.has_later_order());
    for fields in [
        doc! { "last_error": "the order was placed after the restored moment; if the app no longer has it" },
        doc! { "last_error": "reworded", "later_order": true },
    ] {
        shop.change((doc! {}, doc! { "$set": fields })).await;
        assert!(shop.stored(PAYMENT).await.has_later_order());
    }
    shop.discard(ALL_UNDONE).await;
    assert!(!shop.stored(PAYMENT).await.has_later_order());
}

#[tokio::test]
async fn a_notice_that_an_earlier_release_held_for_one_collection_is_not_delivered_with_the_others() {
    let shop = Shop::delivered().await;
    shop.restore().await;
    shop.change((doc! {}, doc! { "$set": { "last_error": "only one collection was restored, so" } })).await;
    assert!(shop.retry_undone().await);
    shop.attempt(ACCEPT).await;
    assert_eq!((shop.calls_and_holds().await, shop.status().await.undone_notices), ((1, 1), 0));
    assert!(shop.wechat.retry_notice(&context(ENV), PAYMENT).await.unwrap());
    shop.attempt(ACCEPT).await;
    assert_eq!(shop.calls_and_holds().await, (2, 0));
}

#[tokio::test]
async fn a_delivery_is_held_only_if_it_was_interrupted_after_an_effect() {
    let shop = Shop::new().await;
    shop.respond(200, paid());
    shop.notify().await;
    for effect in [Effect::None, Effect::Repeatable, Effect::Finished] {
        *shop.function.effect.lock() = Some(effect);
        assert!(shop.attempt(THROW).await.is_some(), "{effect:?}");
    }
    *shop.function.effect.lock() = Some(Effect::Interrupted);
    assert_eq!(shop.attempt(THROW).await, None);
    // The node raises its alert from this status.
    let expected = PayStatus { undelivered_notices: 1, abandoned_notices: 1, ..PayStatus::default() };
    assert_eq!(shop.status().await, expected);
    assert!(!crate::holds_timers(shop.wechat.clone(), ENV.to_owned()).await && !shop.retry_undone().await);

    assert!(shop.wechat.retry_notice(&context(ENV), PAYMENT).await.unwrap());
    shop.attempt(ACCEPT).await;
    assert_eq!(shop.status().await, PayStatus::default());
    let calls = shop.function.calls.lock().clone();
    assert_ne!(calls[3].request_id, calls[4].request_id);
}

#[tokio::test]
async fn an_undone_notice_is_held_if_its_function_fails_after_an_effect() {
    let shop = Shop::delivered().await;
    shop.restore().await;
    assert!(shop.retry_undone().await);
    for effect in [Effect::None, Effect::Repeatable] {
        *shop.function.effect.lock() = Some(effect);
        assert!(shop.attempt(THROW).await.is_some(), "{effect:?}");
    }
    *shop.function.effect.lock() = Some(Effect::Finished);
    assert_eq!(shop.attempt(THROW).await, None);
    assert!(shop.stored(PAYMENT).await.last_error.starts_with(FAILED_AGAIN));
    assert!(!shop.retry_undone().await);

    assert!(shop.wechat.retry_notice(&context(ENV), PAYMENT).await.unwrap());
    assert_eq!(shop.attempt("{}").await, None);
    assert_eq!(shop.calls_and_holds().await, (5, 1));
    // The next restore takes back what the operator has entered by hand.
    assert!(shop.discard(PAYMENT).await);
    assert_eq!(shop.restore().await, 1);
}

#[tokio::test]
async fn an_attempt_ends_when_a_restore_brings_back_the_writes_of_its_notice() {
    let shop = Shop::delivered().await;
    let at_ms = shop.database.now_unix_ms();
    shop.restore().await;
    assert!(shop.retry_undone().await);
    shop.attempt(THROW).await;
    shop.change(accept(doc! {}, at_ms)).await;
    assert_eq!(shop.status().await, PayStatus::default());
    assert_eq!(shop.restore().await, 1);
}

#[tokio::test]
async fn a_call_without_an_outcome_is_made_again_under_its_request_id() {
    let shop = Shop::new().await;
    shop.notify().await;
    assert_eq!(shop.attempt(UNDECIDED).await, Some(1000));
    shop.attempt(ACCEPT).await;
    let calls = shop.function.calls.lock().clone();
    assert_eq!(calls[0].request_id, calls[1].request_id);
}
