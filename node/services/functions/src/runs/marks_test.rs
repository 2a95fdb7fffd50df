//! Tests what becomes of a call whose attempt has, or has not, had an effect.

use std::sync::atomic::{AtomicBool, Ordering};

use futures::FutureExt as _;
use tokio::time::sleep;
use yunbase_base::functions::fence::{self, Fence as _, Stamp};
use yunbase_base::functions::results::KeyKind::{Explicit, Numbered};
use yunbase_base::testing::{ENV, Fixture};
use yunbase_docdb_core::fence::Unclaimed;

use super::tests::{answer, call, scope};
use super::*;
use crate::fences::{Attempt, CallFence, Fences};
use crate::record::{CHANGES, TIMERS};
use crate::store;

const CREDITS: &str = "credits";

/// One database, and whether every node but the asking one has left.
struct Cluster {
    database: Arc<Fixture>,
    store: SystemStore,
    has_left: Arc<AtomicBool>,
}

impl Cluster {
    fn new() -> Self {
        let database = Fixture::new();
        Self { store: store::open(database.clone(), LEASE), database, has_left: Arc::default() }
    }

    fn node(&self, node: u64) -> Runs {
        let has_left = self.has_left.clone();
        let runs = Runs::new(self.store.clone(), self.database.clone(), node);
        runs.with_peers(Box::new(move |_, _| Box::pin(std::future::ready(has_left.load(Ordering::SeqCst)))))
    }

    /// The fence of an attempt of the call `r` on node 1.
    fn fence(&self, token: &Token, is_claimed: bool) -> Arc<CallFence> {
        let (id, unclaimed) = (id_of(&call("r")), Unclaimed { node: 1, time_limit_ms: 60_000 });
        let stamp = Stamp { run: id.clone(), token: token.value, unclaimed: (!is_claimed).then_some(unclaimed) };
        Fences::new(self.store.clone(), Arc::new(|| false)).open(scope(), Attempt { id, node: 1, number: 1, stamp })
    }

    async fn credit(&self, fence: &Arc<CallFence>) -> Result<FunctionAnswer, Failure> {
        let credit = doc! { "_id": rand::random::<i64>() };
        fence::scope(fence.clone(), self.store.insert(&scope(), CREDITS, &credit)).await?;
        Ok(answer("credited"))
    }

    fn credits(&self) -> usize {
        self.database.documents(ENV, CREDITS).len()
    }

    /// Repeats the call `r`, whose function credits.
    async fn repeat(&self, runs: &Runs, terms: impl Into<Terms>) -> Result<FunctionAnswer, Failure> {
        let run = |claimed: Claimed| async move { self.credit(&self.fence(&claimed.token, true)).await };
        let deadline = Instant::now().into_std() + 10 * LEASE;
        runs.once(&scope(), &FunctionCall { deadline, ..call("r") }, terms, run).await
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_that_was_cut_off_after_a_write_runs_again_only_if_it_is_repeatable() {
    // The same node after a restart, and another node.
    for node in [1, 2] {
        let cluster = Cluster::new();
        cluster.credit(&cluster.fence(&cluster.node(1).begin(), false)).await.unwrap();
        cluster.has_left.store(true, Ordering::SeqCst);
        let runs = cluster.node(node);
        for kind in [Numbered, Explicit] {
            assert_eq!(cluster.repeat(&runs, kind).await, Err(outcome_unknown()));
        }
        let listed = runs.cut_off(&scope()).await.unwrap();
        assert_eq!(Vec::from_iter(listed.iter().map(|call| (&*call.function, &*call.request_id))), [("pay", "r")]);
        assert_eq!((cluster.credits(), runs.retire(&scope(), &call("r")).await), (1, Ok(Effect::Interrupted)));

        let again = cluster.repeat(&runs, Terms { kind: Numbered, is_repeatable: true }).await;
        assert_eq!((again, cluster.credits()), (Ok(answer("credited")), 2));
        assert_eq!(runs.cut_off(&scope()).await, Ok(Vec::new()));
    }
}

#[tokio::test(start_paused = true)]
async fn the_reads_of_a_call_are_unknown_if_an_earlier_attempt_has_had_an_effect() {
    let (cluster, scope) = (Cluster::new(), scope());
    cluster.credit(&cluster.fence(&cluster.node(1).begin(), false)).await.unwrap();
    cluster.has_left.store(true, Ordering::SeqCst);
    let cause = Some(yunbase_docdb_core::history::Cause::of_notice("n1"));
    let call = FunctionCall { cause, deadline: Instant::now().into_std() + 10 * LEASE, ..call("r") };
    let terms = Terms { kind: Numbered, is_repeatable: true };
    cluster.node(2).once(&scope, &call, terms, |_| async { Ok(answer("again")) }).await.unwrap();
    let record = cluster.store.get::<Document>(&scope, RUNS, &id_of(&call)).await.unwrap().unwrap().record;
    assert_eq!(record.get_document(READS).unwrap(), &document(&Reads::unobserved()).unwrap());
    assert!(record.get_i64("cause").is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_paused_attempt_that_has_had_an_effect_alone_may_finish() {
    let cluster = Cluster::new();
    let (paused, other) = (cluster.node(1), cluster.node(2));
    let token = paused.begin();
    let fence = cluster.fence(&token, false);
    fence.clone().mark().await.unwrap();
    for runs in [&paused, &other] {
        assert!(timeout(3 * LEASE, cluster.repeat(runs, Numbered)).await.is_err(), "it waits for the outcome");
    }
    assert_eq!(other.cut_off(&scope()).await, Ok(Vec::new()));
    cluster.database.pass(60_001);
    assert_eq!(cluster.repeat(&other, Numbered).await, Err(outcome_unknown()));

    cluster.credit(&fence).await.unwrap();
    assert_eq!(paused.keep(&scope(), &call("r"), (&token, true), &Ok(answer("first"))).await, Ok(true));
    assert_eq!((cluster.repeat(&other, Numbered).await, cluster.credits()), (Ok(answer("first")), 1));
    assert_eq!(other.cut_off(&scope()).await, Ok(Vec::new()));
}

#[tokio::test(start_paused = true)]
async fn a_takeover_shuts_out_an_attempt_that_has_had_no_effect() {
    let cluster = Cluster::new();
    let paused = cluster.node(1);
    let token = paused.begin();
    let fence = cluster.fence(&token, false);
    assert_eq!(cluster.repeat(&cluster.node(2), Numbered).await, Ok(answer("credited")));
    assert!(cluster.credit(&fence).await.is_err() && fence.clone().mark().await.is_err());
    assert!(fence.is_superseded());
    assert_eq!(paused.keep(&scope(), &call("r"), (&token, false), &Ok(answer("first"))).await, Ok(false));
    assert_eq!(cluster.credits(), 1);
}

#[tokio::test(start_paused = true)]
async fn renewals_keep_the_mark_of_a_claim() {
    let cluster = &Cluster::new();
    let run = |claimed: Claimed| async move {
        cluster.credit(&cluster.fence(&claimed.token, true)).await?;
        std::future::pending().await
    };
    let (dying, scope, call) = (cluster.node(1), scope(), call("r"));
    assert!(timeout(LEASE, dying.once(&scope, &call, Explicit, run)).await.is_err());
    cluster.has_left.store(true, Ordering::SeqCst);
    assert_eq!((cluster.repeat(&cluster.node(2), Explicit).await, cluster.credits()), (Err(outcome_unknown()), 1));
}

#[tokio::test(start_paused = true)]
async fn retiring_a_failed_call_tells_its_effect_and_refuses_a_late_first_one() {
    for (writes, is_interrupted, expected) in
        [(false, true, Effect::None), (true, false, Effect::Finished), (true, true, Effect::Interrupted)]
    {
        let cluster = &Cluster::new();
        let (runs, (sender, fence)) = (cluster.node(1), tokio::sync::oneshot::channel());
        let run = |claimed: Claimed| async move {
            let fence = cluster.fence(&claimed.token, true);
            if writes {
                cluster.credit(&fence).await?;
            }
            if is_interrupted {
                claimed.token.interrupt();
            }
            drop(sender.send(fence));
            sleep(LEASE).await;
            Err(Failure::new("FAILED", "no", Retry::Never))
        };
        runs.once(&scope(), &call("r"), Explicit, run).await.unwrap_err();
        for _ in 0..2 {
            assert_eq!(runs.retire(&scope(), &call("r")).await, Ok(expected));
        }
        let fence = fence.now_or_never().unwrap().unwrap();
        assert_eq!(cluster.credit(&fence).await.is_ok(), writes);
        assert_eq!(runs.cut_off(&scope()).await, Ok(Vec::new()));
    }
}

#[tokio::test]
async fn the_record_of_a_call_does_not_expire_before_its_trigger_or_timer_has_passed_it() {
    let of_change = crate::changes::attempt(ENV, ("pay", "t", "12.0"), 0, bytes::Bytes::new());
    let of_timer = FunctionCall { request_id: "timer:pay:t:5000".to_owned(), ..of_change.clone() };
    let [due, next] = [5000, 6000].map(bson::DateTime::from_millis);
    let moved =
        doc! { "_id": "new/t", "position": "9.1", "trigger": { "name": "t" }, "handover": { "function": "pay" } };
    for (call, collection, before, after) in [
        (of_change.clone(), CHANGES, doc! { "_id": "pay/t", "position": "9.1" }, doc! { "position": "12.0" }),
        (of_change, CHANGES, moved, doc! { "position": "12.0" }),
        (of_timer, TIMERS, doc! { "_id": "pay/t", "due": due }, doc! { "due": next }),
    ] {
        let cluster = Cluster::new();
        let (runs, scope) = (cluster.node(1), scope());
        cluster.store.insert(&scope, collection, &before).await.unwrap();
        cluster.store.insert(&scope, RUNS, &runs.record(&id_of(&call), 1, &runs.begin())).await.unwrap();
        cluster.database.finish_builds();
        let later_ms = cluster.database.now_unix_ms() + 30 * 86_400_000;
        let expires = || !cluster.database.database().pending_expirations(later_ms, 0).unwrap().is_empty();
        assert!(!expires(), "{collection}");
        let change =
            (raw(&doc! { "_id": before.get_str("_id").unwrap() }).unwrap(), raw(&doc! { "$set": after }).unwrap());
        assert!(cluster.store.change(&scope, collection, change, false).await.unwrap());
        assert!(expires(), "{collection}");
    }
}
