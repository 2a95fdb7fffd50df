//! Tests that each delayed call runs once and on time, on a paused clock.

use std::assert_matches;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use futures::FutureExt as _;
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use tokio::time::sleep;
use yunbase_base::call::{Failure, LoginType};
use yunbase_base::clock::Clock as _;
use yunbase_base::functions::call::DelayedCall;
use yunbase_base::functions::keys::{FunctionKeys, Grant, Right};
use yunbase_base::state::unlinks::{UNLINKS, Unlink};
use yunbase_base::testing::{ENV, OTHER_ENV};

use super::restore::{Evidence, hold_restored, hold_started};
use super::*;
use crate::record::RUNS;
use crate::runs::id_of;
use crate::timers;
use crate::trigger_fixture::{Behaviour, Fixture, Functions, Node, START_MS, move_leadership, scope};

const YEAR_MS: i64 = 365 * 86_400_000;

fn intake(bed: &Arc<Fixture>) -> Intake {
    Intake { store: bed.store(), keys: FunctionKeys::fixed([1; 32]), clock: bed.clone() }
}

fn request(event: &str, delay_s: f64) -> DelayedCall {
    DelayedCall { scope: scope(ENV), key_id: "k".into(), function: "f".into(), event: event.into(), delay_s }
}

async fn store(bed: &Arc<Fixture>, env: &str, record: &DelayedRecord) -> Result<(), Failure> {
    intake(bed).store(&scope(env), record).await.inspect(|()| bed.finish_builds())
}

async fn add(bed: &Arc<Fixture>, number: usize, delay_s: f64) -> DelayedRecord {
    let record = intake(bed).record(request(&format!(r#"{{"n":{number}}}"#), delay_s)).unwrap();
    store(bed, ENV, &record).await.unwrap();
    record
}

fn node(bed: &Arc<Fixture>, functions: &Arc<Functions>) -> Node {
    let node = Node::new(bed, functions, |background, stopping| timers::run(background, stopping).boxed());
    node.lead(true);
    node
}

fn instant() -> Arc<Functions> {
    Functions::new(0, |_, _| (Behaviour::Returns, Duration::ZERO))
}

/// The numbers of the calls that have run, sorted.
fn ran(functions: &Functions) -> Vec<u64> {
    let mut numbers = Vec::from_iter(functions.runs().iter().filter_map(|run| run.event["n"].as_u64()));
    numbers.sort_unstable();
    numbers
}

fn held(bed: &Fixture, env: &str) -> Vec<bool> {
    bed.documents(env, DELAYED_CALLS).iter().map(|one| one.contains_key("held")).collect()
}

async fn pass(seconds: u64) {
    sleep(Duration::from_secs(seconds)).await;
}

#[tokio::test(start_paused = true)]
async fn arguments_and_the_quota_are_checked() {
    let bed = Fixture::new();
    let large = format!(r#"{{"a":"{}"}}"#, "x".repeat(64 << 10));
    for (event, delay_s) in [("{}", 5.9), ("{}", 2_592_001.0), ("[]", 6.0), ("{", 6.0), (large.as_str(), 6.0)] {
        assert!(intake(&bed).record(request(event, delay_s)).is_err(), "{event:.10} {delay_s}");
    }
    let small = add(&bed, 0, 2_592_000.0).await;
    let rest = DelayedRecord { id: "rest".into(), bytes: (1 << 30) - small.bytes, ..small.clone() };
    store(&bed, ENV, &rest).await.unwrap();
    let next = DelayedRecord { id: "next".into(), ..small.clone() };
    assert!(store(&bed, ENV, &next).await.unwrap_err().message.contains("limit"));
    assert_eq!(manage::cancel(&bed.store(), &scope(ENV), &[small.id]).await.unwrap(), 1);
    store(&bed, ENV, &next).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn each_call_runs_once_whichever_node_leads() {
    for seed in 0..3 {
        let bed = Fixture::new();
        let functions = Functions::new(seed, |_, random| {
            let all = [Behaviour::Returns, Behaviour::Fails, Behaviour::NoWorker, Behaviour::Silent];
            (all[rand::RngExt::random_range(random, 0..all.len())], Duration::from_secs(3))
        });
        let count = 2 * dispatcher::AT_ONCE;
        for number in 0..count {
            add(&bed, number, 6.0 + (number % 3 * 20) as f64).await;
        }
        let mut nodes = [node(&bed, &functions), node(&bed, &functions)];
        move_leadership(&mut nodes, &mut StdRng::seed_from_u64(seed), Duration::from_secs(90)).await;
        pass(600).await;
        assert_eq!(ran(&functions), Vec::from_iter(0..count as u64), "seed {seed}");
        let failed = functions.runs().iter().filter(|run| !run.succeeded).count();
        assert_eq!(held(&bed, ENV), vec![true; failed], "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_pending_call_costs_no_read_and_waits_for_its_time_and_for_a_leader() {
    let (bed, functions) = (Fixture::new(), instant());
    add(&bed, 1, 900.0).await;
    add(&bed, 2, 1000.0).await;
    let node = node(&bed, &functions);
    pass(15).await;
    let reads = bed.calls.load(Relaxed);
    pass(880).await;
    assert_eq!((bed.calls.load(Relaxed), functions.runs().len()), (reads, 0));
    pass(6).await;
    assert_eq!(ran(&functions), [1]);
    node.lead(false);
    pass(1000).await;
    assert_eq!(ran(&functions), [1]);
    node.lead(true);
    pass(3).await;
    assert_eq!(ran(&functions), [1, 2]);
}

#[tokio::test(start_paused = true)]
async fn a_clock_that_is_set_back_neither_strands_a_call_nor_runs_it_early() {
    let (bed, functions) = (Fixture::new(), instant());
    let _node = node(&bed, &functions);
    bed.skew_ms.store(YEAR_MS, Relaxed);
    add(&bed, 1, 900.0).await;
    pass(5).await;
    bed.skew_ms.store(0, Relaxed);
    pass(890).await;
    assert!(ran(&functions).is_empty());
    pass(20).await;
    assert_eq!(ran(&functions), [1]);

    let record = add(&bed, 2, 900.0).await;
    for skew_ms in [-YEAR_MS, 0] {
        bed.skew_ms.store(skew_ms, Relaxed);
        pass(100).await;
    }
    assert!(bed.now_unix_ms() < record.due_at_ms);
    assert_eq!(ran(&functions), [1]);
    pass(705).await;
    assert_eq!(ran(&functions), [1, 2]);
}

#[tokio::test(start_paused = true)]
async fn a_call_follows_a_user_who_has_unlinked_wechat() {
    let bed = Fixture::new();
    let functions = Functions::new(0, |call, _| {
        assert_matches!(&call.caller, Caller::User(user) if user.openid == "ann");
        (Behaviour::Returns, Duration::ZERO)
    });
    let user = EndUser { uid: "ann".into(), openid: "o-1".into(), login_type: LoginType::Wechat, session: "s".into() };
    let right = Right { env: ENV.into(), until_ms: 0, depth: 3, user: Some(user) };
    let grant = Grant { right, source: "wx_client".into(), openapi: Vec::new(), cause: None };
    let key_id = intake(&bed).keys.issue_grant(&grant).unwrap().id;
    let record = intake(&bed).record(DelayedCall { key_id, ..request(r#"{"to":"o-1"}"#, 6.0) }).unwrap();
    store(&bed, ENV, &record).await.unwrap();
    let unlink = Unlink::new("o-1", "ann", START_MS + 1);
    bed.put(ENV, UNLINKS, &unlink.id, &unlink).await;
    let _node = node(&bed, &functions);
    pass(10).await;
    assert_eq!(functions.runs()[0].event["to"], "ann");
}

#[tokio::test(start_paused = true)]
async fn a_restore_holds_what_may_have_run_until_it_is_released() {
    let (bed, functions) = (Fixture::new(), instant());
    let (system, restored, original) = (bed.store(), scope(ENV), scope(OTHER_ENV));
    let mut records = Vec::new();
    for number in 0..4 {
        records.push(add(&bed, number, 10.0 * (number + 1) as f64).await);
    }
    let evidence = Evidence { original: None, elsewhere_until_ms: Some(records[0].due_at_ms) };
    hold_restored(&system, &restored, evidence).await.unwrap();
    assert_eq!(held(&bed, ENV), [true, false, false, false]);
    for record in &records[2..] {
        store(&bed, OTHER_ENV, &DelayedRecord { due: NEVER, ..record.clone() }).await.unwrap();
    }
    hold_restored(&system, &restored, Evidence { original: Some(&original), elsewhere_until_ms: None }).await.unwrap();
    assert_eq!(held(&bed, ENV), [true, true, false, false]);
    let run = id_of(&records[2].call(ENV));
    bed.put(ENV, RUNS, &run, &doc! { "_id": &run }).await;
    hold_started(&system, &restored).await.unwrap();
    assert_eq!(manage::count_held(&system, &restored).await.unwrap(), 3);

    let _node = node(&bed, &functions);
    pass(60).await;
    assert_eq!(ran(&functions), [3]);
    assert_eq!(manage::release(&system, &restored, &[records[1].id.clone()]).await.unwrap(), 1);
    pass(3).await;
    assert_eq!(ran(&functions), [1, 3]);
}
