//! Tests the fences of attempts that are taken over or cut off.

use std::sync::atomic::{AtomicBool, Ordering};

use futures::FutureExt as _;
use yunbase_base::call::{Call, CallFuture, Execute};
use yunbase_base::functions::results::KeyKind;
use yunbase_base::testing::Fixture;
use yunbase_docdb_core::fence::Unclaimed;

use super::*;
use crate::runs::tests::{answer, call, scope};
use crate::runs::{Runs, id_of};
use crate::store;

/// The link of node 1 to the database.
struct Link {
    database: Arc<Fixture>,
    is_cut: AtomicBool,
}

impl Execute for Link {
    fn execute(&self, call: Call) -> CallFuture {
        match self.is_cut.load(Ordering::SeqCst) {
            true => Box::pin(std::future::pending()),
            false => self.database.execute(call),
        }
    }
}

impl Link {
    async fn take_over(&self, node: u64) {
        let store = store::open(self.database.clone(), STALL_MAX);
        let runs = Runs::new(store, self.database.clone(), node);
        let run = |_| async { Ok(answer("second")) };
        runs.once(&scope(), &call("r"), KeyKind::Numbered, run).await.unwrap();
    }
}

/// A first attempt that has started on node 1, with the key `key`.
async fn started() -> (Arc<Link>, Arc<Fences>, Arc<CallFence>) {
    let link = Arc::new(Link { database: Fixture::new(), is_cut: false.into() });
    let (store, seen) = (store::open(link.clone(), STALL_MAX), link.clone());
    let fences = Fences::new(store, Arc::new(move || seen.is_cut.load(Ordering::SeqCst)));
    let (id, node, number) = (id_of(&call("r")), 1, 1);
    let stamp = Stamp { run: id.clone(), token: 7, unclaimed: Some(Unclaimed { node: 1, time_limit_ms: 60_000 }) };
    let fence = fences.open(scope(), Attempt { id, node, number, stamp });
    assert_eq!(fence.is_first(Instant::now()).await, Ok(true));
    fences.cover(&fence, "key");
    (link, fences, fence)
}

#[tokio::test(start_paused = true)]
async fn an_attempt_that_was_taken_over_neither_continues_nor_starts() {
    for node in [1, 2] {
        let (link, fences, fence) = started().await;
        let attempt = async {
            sleep(STALL_MAX).await;
            assert_eq!(fence.check().await, Ok(()));
            link.take_over(node).await;
            assert!(fence.clone().mark().await.is_err());
            (Ok(answer("first")), Observed::default())
        };
        assert_eq!(fences.run(&fence, Box::pin(attempt)).await.0, Err(taken_over()));
        fences.cover(&fence, "nested");
        for key in ["key", "nested"] {
            assert_eq!(fences.of_key(key).unwrap().check().await, Err(taken_over()));
        }
        assert_eq!(fence.is_first(Instant::now()).await, Ok(false));
    }
}

#[tokio::test(start_paused = true)]
async fn the_keys_of_an_abandoned_attempt_stay_fenced() {
    let (link, fences, fence) = started().await;
    assert!(fences.run(&fence, std::future::pending()).now_or_never().is_none());
    link.take_over(2).await;
    assert!(fences.of_key("key").unwrap().mark().await.is_err() && fence.is_superseded());
    assert!(fences.running.lock().is_empty());
}

#[tokio::test(start_paused = true)]
async fn only_an_outcome_that_the_node_may_have_caused_is_retried() {
    let failed = |code: ErrorCode| Err(Failure::new(code, "no", Retry::Never));
    let threw = || failed(ErrorCode::FunctionInvocationFailed);
    let late = || failed(ErrorCode::FunctionTimeLimitExceeded);
    for (fault, outcome, is_repeatable, is_retried) in [
        ("none", Ok(answer("read")), true, false),
        ("none", threw(), false, false),
        ("none", late(), false, false),
        ("cut", threw(), false, true),
        ("cut", late(), false, true),
        ("cut", Ok(answer("fallback")), true, true),
        ("cut", Ok(answer("ordered")), false, false),
        ("pause", late(), false, true),
        ("pause", threw(), false, false),
    ] {
        let (link, fences, fence) = started().await;
        let attempt = async {
            match fault {
                "pause" => tokio::time::advance(STALL_MAX).await,
                _ => sleep(STALL_MAX).await,
            }
            link.is_cut.store(fault == "cut", Ordering::SeqCst);
            assert_eq!(fence.check().await.is_err(), fault == "cut");
            let sent_away = timeout(2 * STALL, fences.until_cut_off(&scope())).await;
            assert_eq!(sent_away.is_ok(), fault == "cut");
            link.is_cut.store(false, Ordering::SeqCst);
            let observed = Observed { is_repeatable, ..Observed::default() };
            (outcome.clone(), observed)
        };
        let (actual, _) = fences.run(&fence, Box::pin(attempt)).await;
        assert_eq!(actual, if is_retried { Err(cut_off()) } else { outcome }, "{fault}");
        assert_eq!(fences.of_key("key").is_some(), is_retried || !is_repeatable);
    }
}
