//! The tiers with jobs that only compute, and slow requests through two routers. Holding places stands in for long scans.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::Instant;

use bson::{doc, rawdoc};
use yunbase_base::call::{Call, Caller, Execute as _, Failure, ReadLevel};
use yunbase_base::clock::now_ms;
use yunbase_base::functions::pause::Paused as _;
use yunbase_docdb_core::Examined;
use yunbase_docdb_core::advice::{Advice, Finding};
use yunbase_docdb_core::op::{IndexField, IndexSpec, Op, OpReply};
use yunbase_insight::Ran;
use yunbase_insight::queries::CostlyQueries;
use yunbase_insight::traces::pauses::Terms;
use yunbase_insight::traces::{Span, SpansRequest, fail};
use yunbase_rules::testing::{ENV, count, find, insert, remove, update_all};

use super::forms::Form;
use super::places::Place;
use super::*;
use crate::RouterHandle;
use crate::group_runtime::too_late;
use crate::index_waits::Patience;
use crate::read_cost::ReadCost;
use crate::requester::Requester;
use crate::user::tests::{Pair, Side, as_admin, pair};

const GROUP: GroupId = GroupId(1);
const MINUTE: Duration = Duration::from_secs(60);
const COMMAND: &str = "`yunbase db index create orders no --env";

fn origin(pair: &Pair) -> Origin {
    pair.near.router.group(GROUP).unwrap().origin(ENV, "", Requester::App)
}

fn take_all(places: &Arc<Places>) -> Vec<Place> {
    std::iter::from_fn(|| places.try_take()).collect()
}

async fn until(mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + MINUTE;
    while !holds() {
        assert!(Instant::now() < deadline);
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Computes for some time, and counts its attempts.
struct Spin(Duration, Arc<AtomicU32>);

impl Job for Spin {
    type Output = ();

    fn attempt(&mut self, _: &Database, _: &str, expired: &dyn Fn() -> bool) -> Result<(), Failure> {
        self.1.fetch_add(1, Relaxed);
        let began = Instant::now();
        while began.elapsed() < self.0 {
            if expired() {
                return Err(too_late(GROUP, "attempts"));
            }
        }
        Ok(())
    }

    fn collection(&self) -> Option<&str> {
        None
    }

    fn cause(&self) -> String {
        String::new()
    }

    fn examined(&self) -> Examined {
        Examined::default()
    }

    fn take_findings(&mut self) -> Vec<Finding> {
        Vec::new()
    }

    fn record(&self, _: &CostlyQueries, _: &Ran<'_>, _: &[Finding]) {}
}

fn spin(pair: &Pair, form: &str, time: Duration) -> (Search<Spin>, Arc<AtomicU32>) {
    let profile = Profile::of(ENV, &count(form, doc! {}), ReadCost::Unknown);
    let (attempts, deadline) = (Arc::<AtomicU32>::default(), Instant::now() + 10 * MINUTE);
    (Search::new(Spin(time, attempts.clone()), origin(pair), profile, deadline), attempts)
}

#[tokio::test]
async fn a_medium_scan_passes_long_ones_which_stop_when_they_are_dropped() {
    let (pair, mut tasks, mut counts) = (pair().await, Vec::new(), Vec::new());
    let scans = origin(&pair).scans;
    for _ in 0..20 {
        let (mut long, attempts) = spin(&pair, "long", 10 * MINUTE);
        tasks.push(tokio::spawn(async move { long.run().await }));
        counts.push(attempts);
    }
    until(|| scans.long.try_take().is_none()).await;
    let (mut medium, _) = spin(&pair, "medium", Duration::from_millis(20));
    assert_eq!(tokio::time::timeout(MINUTE, medium.run()).await, Ok(Ok(())));
    tasks.iter().for_each(tokio::task::JoinHandle::abort);
    until(|| take_all(&scans.long).len() == COSTLY_PLACES).await;
    until(|| counts.iter().all(|count| Arc::strong_count(count) == 1)).await;
    // Beside idle places, it needs no second attempt.
    let (mut medium, attempts) = spin(&pair, "medium", Duration::from_millis(20));
    assert_eq!((medium.run().await, attempts.load(Relaxed)), (Ok(()), 1));
}

/// A group with a large and a small collection, in which only brief searches can run.
async fn busy() -> (Pair, Arc<Scans>, [Vec<Place>; 2]) {
    let pair = pair().await;
    for (collection, batches, size) in [("orders", 8, 1000), ("shops", 1, 3)] {
        as_admin(&pair.near, Op::CreateCollection { collection: collection.into() }).await;
        for batch in 0..batches {
            // Each element is compared, which makes a scan slow in any build.
            let document = |n| doc! { "_id": batch * size + n, "no": vec![n; 20] };
            let documents: Vec<_> = (0..size).map(document).collect();
            as_admin(&pair.near, insert(collection, &documents)).await;
        }
    }
    let scans = origin(&pair).scans;
    let held = [take_all(&scans.medium), take_all(&scans.long)];
    (pair, scans, held)
}

fn send(side: &Side, key_id: &str, op: Op, time: Duration) -> tokio::task::JoinHandle<Result<OpReply, Failure>> {
    tokio::spawn(RouterHandle(side.router.clone()).execute(Call {
        caller: Caller::Administrator { key_id: key_id.into() },
        env: ENV.into(),
        op,
        session: None,
        read_level: ReadLevel::Linearizable,
        deadline: Instant::now() + time,
        request_id: key_id.into(),
    }))
}

fn searches(collection: &str) -> [Op; 4] {
    let filter = doc! { "no": -1 };
    [
        find(collection, &filter),
        update_all(collection, &filter, doc! { "$set": { "paid": true } }),
        remove(collection, &filter, false),
        Op::Aggregate {
            collection: "shops".into(),
            pipeline: vec![
                rawdoc! { "$lookup": { "from": collection, "localField": "_id", "foreignField": "no", "as": "x" } },
            ],
            seed: 0,
        },
    ]
}

#[tokio::test]
async fn short_searches_pass_and_a_late_one_names_its_index_to_the_owner() {
    let (pair, scans, [medium, _long]) = busy().await;
    drop(medium);
    for op in searches("shops") {
        as_admin(&pair.near, op).await;
    }
    let (_medium, mut sent) = (take_all(&scans.medium), Vec::new());
    for side in [&pair.near; 3] {
        for op in searches("orders") {
            sent.push(send(side, &format!("AK{}", sent.len()), op, Duration::from_secs(1)));
        }
    }
    for (number, request) in sent.into_iter().enumerate() {
        let failure = request.await.unwrap().unwrap_err();
        assert!(failure.message.contains(COMMAND), "{number}: {failure}");
    }
    // None got beyond its brief attempt.
    until(|| scans.recorder.waste.demands(1).len() == 1).await;
}

#[tokio::test]
async fn searches_stop_with_their_function_and_only_its_trace_names_the_index() {
    let (pair, _, _held) = busy().await;
    let sides = [&pair.near, &pair.far].into_iter();
    let cases = sides.flat_map(|side| searches("orders").map(|op| (side, op)));
    let checks = cases.enumerate().map(|(number, (side, op))| async move {
        let (traces, key) = (&side.router.recorder().traces, format!("fn-{number}"));
        let open = traces.waiters.open_call([key.as_str()].into_iter(), MINUTE, Terms::default());
        let call = traces.waiters.call(traces.waiters.call_id(&key)).unwrap();
        let request = send(side, &key, op, MINUTE);
        until(|| call.hint().is_some()).await;
        assert!(open.time_out(Duration::ZERO).unwrap().text.contains(COMMAND));
        let failure = request.await.unwrap().unwrap_err();
        assert!(failure.message.contains("of its function") && !failure.message.contains("orders"), "{failure}");
        let mut span = Span { request_id: key.clone(), ..Span::default() };
        fail(&mut span, &failure);
        traces.add(ENV, span, Duration::ZERO, now_ms());
        let wanted = SpansRequest { env: ENV.into(), ids: vec![key], ..SpansRequest::default() };
        assert!(traces.find(&wanted, now_ms()).spans[0].message.contains(COMMAND));
    });
    futures::future::join_all(checks).await;
}

#[tokio::test]
async fn a_write_that_has_changed_a_document_outlives_its_function() {
    let (pair, scans, held) = busy().await;
    drop(held);
    let waiters = &scans.recorder.traces.waiters;
    let open = waiters.open_call(["fn-a"].into_iter(), MINUTE, Terms::default());
    let filter = doc! { "_id": { "$lt": 1600 } };
    let update = update_all("orders", &filter, doc! { "$set": { "paid": true } });
    let removal = remove("orders", &filter, true);
    // Their steps then run in the tier that looks for the end of the call.
    for op in [&update, &removal] {
        scans.forms.note(Form::of(ENV, op), |long| long.overruns = true);
    }
    open.time_out(MINUTE);
    // An update that is still checking its matches stops, because that leaves nothing half done.
    assert_eq!(send(&pair.near, "fn-a", update, MINUTE).await.unwrap().unwrap_err().code, "EXCEED_REQUEST_LIMIT");
    assert_eq!(as_admin(&pair.near, count("orders", doc! { "paid": true })).await, OpReply::Counted { count: 0 });
    assert_eq!(send(&pair.near, "fn-a", removal, MINUTE).await.unwrap(), Ok(OpReply::Removed { removed: 1600 }));
}

fn by_no() -> Vec<IndexField> {
    vec![IndexField { path: "no".into(), descending: false }]
}

/// Nothing continues it before [`finish_build`].
async fn begin_build(pair: &Pair) {
    let index = IndexSpec { name: "by_no".into(), fields: by_no(), unique: false };
    as_admin(&pair.near, Op::CreateIndex { collection: "orders".into(), index }).await;
}

async fn finish_build(pair: &Pair) {
    let group = pair.near.router.group(GROUP).unwrap();
    while let Some(step) = group.database().pending_builds(true, now_ms()).unwrap().pop() {
        group.propose(step.into(), Instant::now() + MINUTE).await;
    }
}

#[tokio::test]
async fn a_scan_that_cannot_finish_waits_for_its_index_and_then_uses_it() {
    let (pair, scans, held) = busy().await;
    drop(held);
    begin_build(&pair).await;
    let mut sent = Vec::new();
    for op in searches("orders") {
        scans.forms.note(Form::of(ENV, &op), |long| long.unfinished_after = MINUTE);
        let key = format!("AK{}", sent.len());
        sent.push(send(&pair.near, &key, op, MINUTE));
        let hint = || scans.recorder.traces.waiters.request(ENV, &key)?.hint();
        until(|| hint().is_some_and(|hint| hint.text.contains("`by_no` is being built"))).await;
    }
    let held = take_all(&scans.long);
    assert!(held.len() == COSTLY_PLACES && !sent.iter().any(|one| one.is_finished()));
    finish_build(&pair).await;
    for request in sent {
        request.await.unwrap().unwrap();
    }
}

/// Makes the searches skip the medium tier.
fn note_as_long(scans: &Scans) {
    for op in searches("orders") {
        scans.forms.note(Form::of(ENV, &op), |_| {});
    }
}

#[tokio::test]
async fn calls_on_any_node_pause_until_their_index_is_built() {
    let (pair, scans, held) = busy().await;
    let (mut calls, mut sent) = (Vec::new(), Vec::new());
    for side in [&pair.near, &pair.far] {
        for op in searches("orders") {
            let (waiters, key) = (&side.router.recorder().traces.waiters, format!("fn-{}", sent.len()));
            let owner = waiters.owner(ENV, &key, None);
            let terms = Terms { owner, budget: 10 * MINUTE, ..Terms::default() };
            let open = waiters.open_call([key.as_str()].into_iter(), MINUTE, terms);
            note_as_long(&scans);
            sent.push(send(side, &key, op, MINUTE));
            // The first is already queued for a scan when the build begins.
            if calls.is_empty() {
                until(|| open.waiter().hint().is_some()).await;
                assert_eq!(open.waiter().paused(), Duration::ZERO);
                begin_build(&pair).await;
            }
            until(|| waiters.paused_calls(owner).of_function == 1).await;
            calls.push((waiters, owner, open));
        }
    }
    assert!(!sent.iter().any(tokio::task::JoinHandle::is_finished));
    finish_build(&pair).await;
    drop(held);
    for (request, (waiters, owner, open)) in sent.into_iter().zip(calls) {
        request.await.unwrap().unwrap();
        assert!(!open.waiter().paused().is_zero() && waiters.paused_calls(owner).of_function == 0);
    }
}

#[tokio::test]
async fn a_call_that_has_used_up_its_pauses_scans() {
    let (pair, scans, held) = busy().await;
    begin_build(&pair).await;
    let (waiters, budget) = (&scans.recorder.traces.waiters, Duration::from_nanos(1));
    let open = waiters.open_call(["fn-a"].into_iter(), MINUTE, Terms { budget, ..Terms::default() });
    note_as_long(&scans);
    let request = send(&pair.near, "fn-a", find("orders", doc! { "no": -1 }), MINUTE);
    until(|| open.waiter().paused() == budget && waiters.paused_calls(Terms::default().owner).of_env == 0).await;
    drop(held);
    request.await.unwrap().unwrap();
    assert!(scans.database.is_building(ENV, "orders", "by_no"));
}

/// Scans a collection of this size in vain, until it is stopped.
struct Vain(u64);

impl Job for Vain {
    type Output = ();

    fn attempt(&mut self, _: &Database, _: &str, expired: &dyn Fn() -> bool) -> Result<(), Failure> {
        while !expired() {}
        Err(too_late(GROUP, "attempts"))
    }

    fn collection(&self) -> Option<&str> {
        Some("orders")
    }

    fn cause(&self) -> String {
        String::new()
    }

    fn examined(&self) -> Examined {
        Examined::default()
    }

    fn take_findings(&mut self) -> Vec<Finding> {
        let (collection, advice) = ("orders".into(), Advice::Create(vec![by_no()]));
        vec![Finding { collection, collection_id: 1, documents: self.0, wasted: 100, is_cut_off: true, advice }]
    }

    fn record(&self, _: &CostlyQueries, _: &Ran<'_>, _: &[Finding]) {}
}

#[tokio::test]
async fn the_first_long_scan_of_an_app_in_a_large_collection_demands_its_index() {
    for (documents, requester, patience, expected) in [
        (2_000_000, Requester::App, Patience::Unpaused, Some(None)),
        (2_000_000, Requester::Forwarded(7), Patience::None, Some(Some(7))),
        (2_000_000, Requester::App, Patience::None, None),
        (20_000, Requester::App, Patience::Unpaused, None),
    ] {
        let pair = pair().await;
        let origin = Origin { requester, ..origin(&pair) };
        let (scans, profile) = (origin.scans.clone(), Profile::of(ENV, &count("orders", doc! {}), ReadCost::Unknown));
        let mut search = Search::new(Vain(documents), origin, profile, Instant::now() + 10 * MINUTE);
        let running = tokio::spawn(patience.scope(async move { search.run().await }));
        until(|| take_all(&scans.long).len() < COSTLY_PLACES).await;
        let demands = scans.recorder.waste.demands(1);
        assert_eq!(demands.first().map(|demand| demand.requesters.user()), expected);
        running.abort();
    }
}
