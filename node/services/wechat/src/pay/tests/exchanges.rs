//! Payments that arrive while a collection takes a name. What their notices wrote is unknown.

use yunbase_base::failure_kind::FailureKind;
use yunbase_docdb_core::manage::{LEVEL, Management};
use yunbase_docdb_core::op::Op;

use super::holds::ACCEPT;
use super::*;
use crate::going_back::check::UndoCheck;
use crate::{Exchange, GoingBack};

fn rename(from: &str, to: &str) -> Op {
    Op::RenameCollection { collection: from.to_owned(), to: to.to_owned() }
}

impl Shop {
    async fn with_wallets() -> Self {
        let shop = Self::new().await;
        shop.apply(Management::RaiseLevel(LEVEL).into_op()).await;
        for name in ["old", "wallets"] {
            shop.apply(Op::CreateCollection { collection: name.to_owned() }).await;
        }
        shop
    }

    async fn apply(&self, op: Op) {
        let (store, scope) = self.wechat.store(&context(ENV));
        self.database.pass(1);
        store.run(&scope, op).await.unwrap();
        self.database.pass(1);
    }

    async fn accept_payment(&self) {
        self.respond(200, paid());
        self.notify().await;
        self.attempt(ACCEPT).await;
        self.forget_writes().await;
    }

    async fn begin(&self, from: Option<&str>, to: &str) -> std::result::Result<Exchange, Failure> {
        let (store, scope) = self.wechat.store(&context(ENV));
        let records = GoingBack { store, scope, map: self.database.map(), now_ms: self.database.now_unix_ms() };
        records.before_naming(from, to, Duration::ZERO).await.map(Option::unwrap)
    }

    async fn timers_wait(&self) -> bool {
        crate::backlog::holds_timers(self.wechat.clone(), ENV.to_owned()).await
    }
}

#[tokio::test]
async fn a_payment_between_the_check_and_the_rename_counts_even_if_the_node_dies() {
    for dies in [false, true] {
        let shop = Shop::with_wallets().await;
        let exchange = shop.begin(Some("wallets"), "aside").await.unwrap();
        shop.accept_payment().await;
        shop.apply(rename("wallets", "aside")).await;
        if !dies {
            exchange.finish(None).await;
        }
        assert_eq!(shop.timers_wait().await, dies);
        let refusal = shop.begin(Some("old"), "wallets").await.err().unwrap();
        assert_eq!(refusal.kind(), Some(&FailureKind::SplitsPayments));

        // The collection that may have the payment can return.
        let exchange = shop.begin(Some("aside"), "wallets").await.unwrap();
        shop.apply(rename("aside", "wallets")).await;
        exchange.finish(None).await;
        assert_eq!(shop.status().await, PayStatus::default());
    }
}

#[tokio::test]
async fn the_job_holds_a_payment_that_was_delivered_while_its_collection_was_replaced() {
    let shop = Shop::with_wallets().await;
    let _lost = shop.begin(None, "wallets").await.unwrap();
    shop.apply(Op::CreateCollection { collection: "result".to_owned() }).await;
    shop.accept_payment().await;
    shop.apply(Management::Replace { from: "result".to_owned(), to: "wallets".to_owned() }.into_op()).await;

    let check = shop.wechat.earliest::<UndoCheck>(ENV).await.unwrap().remove(0);
    shop.wechat.finish_check(ENV, &check).await.unwrap();
    assert_eq!((shop.status().await.abandoned_notices, shop.timers_wait().await), (1, false));
}

#[tokio::test]
async fn a_change_of_names_that_fails_holds_nothing() {
    let shop = Shop::with_wallets().await;
    shop.accept_payment().await;
    let exchange = shop.begin(Some("old"), "wallets").await.unwrap();
    exchange.finish(Some(&Failure::new("DATABASE_COLLECTION_ALREADY_EXIST", "taken", Retry::Never))).await;
    assert_eq!((shop.status().await, shop.timers_wait().await), (PayStatus::default(), false));
}
