//! Tests that no change is missed or reordered across restarts, leader changes and function failures.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bson::{Document, RawDocumentBuf, doc};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use tokio::time::sleep;
use yunbase_base::functions::limits::{CHANGES_BURST, CHANGES_PER_SECOND};
use yunbase_base::leadership::GroupLog as _;
use yunbase_base::testing::ENV;
use yunbase_docdb_core::Position;
use yunbase_docdb_core::manage::{LEVEL, Management};
use yunbase_docdb_core::op::UpdateOp;

use super::matching::KINDS;
use super::*;
use crate::record::{CHANGES, DEAD_LETTERS};
use crate::trigger_fixture::{Behaviour, Fixture, Functions, Node, Run, move_leadership};

fn trigger(kinds: &[&str], filter: &str, retries: i64) -> ChangeTrigger {
    ChangeTrigger {
        name: "t".to_owned(),
        collection: "c".to_owned(),
        kinds: kinds.iter().map(|kind| (*kind).to_owned()).collect(),
        filter: filter.to_owned(),
        retries,
        states_default_retries: false,
    }
}

async fn deploy(bed: &Arc<Fixture>, trigger: &ChangeTrigger) {
    let position = place::text(bed.last_change());
    let record = record("f", trigger, None, &position);
    bed.put(ENV, CHANGES, &record.id, &record).await;
}

fn node(bed: &Arc<Fixture>, functions: &Arc<Functions>) -> Node {
    Node::new(bed, functions, |background, stopping| Box::pin(run(background, stopping)))
}

async fn write(bed: &Arc<Fixture>, op: Op) {
    let call = Call {
        caller: Caller::System,
        env: ENV.to_owned(),
        op,
        session: None,
        read_level: ReadLevel::Linearizable,
        deadline: Instant::now() + Duration::from_secs(5),
        request_id: String::new(),
    };
    bed.execute(call).await.unwrap();
}

fn raw(document: &Document) -> RawDocumentBuf {
    RawDocumentBuf::try_from(document).unwrap()
}

/// Makes or replaces a document.
async fn put(bed: &Arc<Fixture>, id: &str, n: i32) {
    let update = UpdateOp {
        filter: raw(&doc! { "_id": id }),
        update: raw(&doc! { "_id": id, "n": n }),
        replace: true,
        upsert: true,
        upsert_id: id.to_owned(),
        ..UpdateOp::default()
    };
    let collection = "c".to_owned();
    write(bed, Op::Update { collection, update }).await;
}

async fn remove(bed: &Arc<Fixture>, id: &str) {
    let op = Op::Remove { collection: "c".to_owned(), filter: raw(&doc! { "_id": id }), multi: false };
    write(bed, op).await;
}

async fn bed() -> Arc<Fixture> {
    let bed = Fixture::new();
    let collection = "c".to_owned();
    write(&bed, Op::CreateCollection { collection }).await;
    bed
}

/// A summary of the function's event: the operation, the document, and its number after or before the change.
fn summary(run: &Run) -> String {
    let event = &run.event;
    let image = match &event["Document"] {
        Value::Null => &event["Before"],
        document => document,
    };
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    format!("{} {} {}", text(&event["Operation"]), text(&event["DocumentId"]), image["n"])
}

fn summaries(functions: &Functions) -> Vec<String> {
    functions.runs().iter().map(summary).collect()
}

/// Moves the trigger of `f` to `g`, as a deploy does.
async fn hand_over(bed: &Arc<Fixture>, trigger: &ChangeTrigger) {
    let (store, scope) = (bed.store(), crate::trigger_fixture::scope(ENV));
    let mut former = store.get::<ChangeRecord>(&scope, CHANGES, "f/t").await.unwrap().unwrap().record;
    former.handover = Some(Handover { function: "f".to_owned(), version: 7, until: None });
    let mut commit = yunbase_base::system_store::Changes::default();
    commit.remove(CHANGES, "f/t");
    commit.put(CHANGES, "g/t", &record("g", trigger, Some(&former), "")).unwrap();
    assert!(store.commit(&scope, commit).await.unwrap());
}

#[tokio::test(start_paused = true)]
async fn a_trigger_that_moves_gives_each_change_to_one_function() {
    for seed in 0..4 {
        let bed = bed().await;
        let called = Arc::new(parking_lot::Mutex::new(BTreeMap::new()));
        let noted = called.clone();
        let functions = Functions::new(seed, move |call, random| {
            let event: Value = serde_json::from_slice(&call.event).unwrap();
            let n = event["Document"]["n"].as_i64().unwrap();
            noted.lock().insert(n, (call.function.clone(), call.qualifier.clone()));
            (Behaviour::Returns, Duration::from_millis(random.random_range(0..3000)))
        });
        let trigger = trigger(&KINDS, "", 0);
        deploy(&bed, &trigger).await;
        let mut nodes = [(); 3].map(|()| node(&bed, &functions));
        let mut random = StdRng::seed_from_u64(seed);
        for n in 0..200 {
            put(&bed, &format!("d{}", n % 5), n).await;
            sleep(Duration::from_millis(random.random_range(0..200))).await;
            match n % 40 {
                0 => move_leadership(&mut nodes, &mut random, Duration::from_secs(5)).await,
                20 if n == 60 => hand_over(&bed, &trigger).await,
                _ => {}
            }
        }
        sleep(Duration::from_secs(300)).await;
        put(&bed, "last", 200).await;
        sleep(Duration::from_secs(10)).await;
        let called = called.lock().clone();
        assert_eq!((functions.runs().len(), called.len()), (201, 201), "seed {seed}");
        assert!(called.values().map(|(function, _)| function).is_sorted(), "seed {seed}: {called:?}");
        assert_eq!(called[&60].0, "f", "seed {seed}");
        assert!(called.values().any(|(_, version)| version.as_deref() == Some("7")), "seed {seed}");
        assert_eq!(called[&200], ("g".to_owned(), None), "seed {seed}");
        assert!(!bed.documents(ENV, CHANGES)[0].contains_key("handover"), "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn no_change_is_missed_or_out_of_order_whoever_leads() {
    for seed in 0..8 {
        let bed = bed().await;
        let functions = Functions::new(seed, |_, random| {
            let behaviour = match random.random_range(0..20) {
                0 => Behaviour::NoWorker,
                1 => Behaviour::Silent,
                2 => Behaviour::Fails,
                _ => Behaviour::Returns,
            };
            (behaviour, Duration::from_millis(random.random_range(0..300)))
        });
        deploy(&bed, &trigger(&KINDS, "", 50)).await;
        let mut nodes = [(); 3].map(|()| node(&bed, &functions));
        let mut random = StdRng::seed_from_u64(seed);
        let mut expected: BTreeMap<String, Vec<String>> = BTreeMap::new();
        let mut present = BTreeMap::new();
        for round in 0..30 {
            for step in 0..20 {
                let (id, n) = (format!("d{}", random.random_range(0..6)), round * 100 + step);
                let what = match present.get(&id) {
                    Some(old) if random.random_bool(0.2) => {
                        let what = format!("delete {id} {old}");
                        remove(&bed, &id).await;
                        present.remove(&id);
                        what
                    }
                    known => {
                        let what = if known.is_some() { "update" } else { "insert" };
                        put(&bed, &id, n).await;
                        present.insert(id.clone(), n);
                        format!("{what} {id} {n}")
                    }
                };
                expected.entry(id).or_default().push(what);
                sleep(Duration::from_millis(random.random_range(0..100))).await;
            }
            move_leadership(&mut nodes, &mut random, Duration::from_secs(5)).await;
        }
        sleep(Duration::from_secs(200)).await;
        let mut taken: BTreeMap<String, Vec<String>> = BTreeMap::new();
        let mut ends = BTreeMap::new();
        for run in functions.runs() {
            let id = run.event["DocumentId"].as_str().unwrap().to_owned();
            if let Some(Some(end)) = ends.insert(id.clone(), run.ended) {
                assert!(run.began >= end, "seed {seed}: {run:?} overlaps");
            }
            if run.succeeded {
                taken.entry(id).or_default().push(summary(&run));
            }
        }
        assert_eq!(taken, expected, "seed {seed}");
        assert_eq!(bed.documents(ENV, DEAD_LETTERS).len(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_change_that_keeps_failing_becomes_a_dead_letter_and_the_next_one_is_given() {
    let bed = bed().await;
    let functions = Functions::new(0, |call, _| {
        let fails = String::from_utf8_lossy(&call.event).contains(r#""n":13"#);
        let behaviour = if fails { Behaviour::Fails } else { Behaviour::Returns };
        (behaviour, Duration::from_millis(5))
    });
    deploy(&bed, &trigger(&["insert", "update"], "", 2)).await;
    let node = node(&bed, &functions);
    node.lead(true);
    put(&bed, "a", 13).await;
    remove(&bed, "a").await;
    put(&bed, "a", 1).await;
    put(&bed, "b", 2).await;
    sleep(Duration::from_secs(30)).await;
    assert_eq!(summaries(&functions), ["insert a 13", "insert b 2", "insert a 13", "insert a 13", "insert a 1"]);
    let letters = bed.documents(ENV, DEAD_LETTERS);
    assert_eq!(letters.len(), 1);
    assert_eq!(letters[0].get_i64("attempts").unwrap(), 3);
    let event: Value = serde_json::from_str(letters[0].get_str("event").unwrap()).unwrap();
    assert_eq!(event["Document"], json!({ "_id": "a", "n": 13 }));
}

#[tokio::test(start_paused = true)]
async fn what_the_log_no_longer_has_is_told_and_the_trigger_goes_on() {
    let bed = bed().await;
    let functions = Functions::new(0, |_, _| (Behaviour::Returns, Duration::ZERO));
    deploy(&bed, &trigger(&KINDS, "", 2)).await;
    let node = node(&bed, &functions);
    put(&bed, "a", 1).await;
    *bed.trimmed_to.lock() = bed.last_change();
    put(&bed, "a", 2).await;
    node.lead(true);
    sleep(Duration::from_secs(5)).await;
    assert_eq!(summaries(&functions), ["update a 2"]);
    let letters = bed.documents(ENV, DEAD_LETTERS);
    let event: Value = serde_json::from_str(letters[0].get_str("event").unwrap()).unwrap();
    assert_eq!(event["Lost"]["UpTo"], place::text(*bed.trimmed_to.lock()));
    assert_eq!(letters.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn queued_changes_are_dropped_once_a_restore_has_moved_the_position_past_them() {
    let bed = bed().await;
    let functions = Functions::new(0, |_, _| (Behaviour::Returns, Duration::from_secs(10)));
    let trigger = trigger(&KINDS, "", 2);
    deploy(&bed, &trigger).await;
    let node = node(&bed, &functions);
    node.lead(true);
    for n in 1..=3 {
        put(&bed, "a", n).await;
    }
    sleep(Duration::from_secs(5)).await;
    // A restore stores the present position, as a first deploy does.
    deploy(&bed, &trigger).await;
    put(&bed, "a", 4).await;
    sleep(Duration::from_secs(60)).await;
    assert_eq!(summaries(&functions), ["insert a 1", "update a 4"]);
}

#[tokio::test(start_paused = true)]
async fn a_deploy_changes_a_trigger_without_losing_changes() {
    let bed = bed().await;
    let functions = Functions::new(0, |_, _| (Behaviour::Returns, Duration::ZERO));
    deploy(&bed, &trigger(&KINDS, r#"{"n":{"$lt":10}}"#, 2)).await;
    let node = node(&bed, &functions);
    node.lead(true);
    put(&bed, "a", 1).await;
    put(&bed, "b", 11).await;
    sleep(Duration::from_secs(5)).await;
    let before = bed.documents(ENV, CHANGES).remove(0);
    let before: ChangeRecord = bson::deserialize_from_document(before).unwrap();
    let now = place::text(bed.last_change());
    let after = record("f", &trigger(&KINDS, r#"{"n":{"$gt":10}}"#, 2), Some(&before), &now);
    assert_eq!(after.position, before.position);
    bed.put(ENV, CHANGES, &after.id, &after).await;
    sleep(Duration::from_secs(5)).await;
    put(&bed, "a", 2).await;
    put(&bed, "a", 12).await;
    sleep(Duration::from_secs(5)).await;
    assert_eq!(summaries(&functions), ["insert a 1", "update a 12"]);
    // A removed trigger gets no further calls.
    let gone = doc! { "_id": &after.id };
    let scope = crate::trigger_fixture::scope(ENV);
    bed.store().remove_all(&scope, CHANGES, gone).await.unwrap();
    sleep(Duration::from_secs(5)).await;
    put(&bed, "a", 13).await;
    sleep(Duration::from_secs(5)).await;
    assert_eq!(functions.runs().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn changes_that_no_trigger_has_made_are_not_limited_and_share_their_writes_of_the_position() {
    let bed = bed().await;
    let functions = Functions::new(0, |_, _| (Behaviour::Returns, Duration::ZERO));
    deploy(&bed, &trigger(&KINDS, "", 2)).await;
    // At the rate of a chain, they would take three seconds.
    let count = CHANGES_BURST + 3 * CHANGES_PER_SECOND;
    for n in 0..count.cast_signed() {
        put(&bed, &format!("d{}", n % 100), n).await;
    }
    let (node, written) = (node(&bed, &functions), bed.last_change().log_index);
    node.lead(true);
    sleep(Duration::from_secs(10)).await;
    let runs = functions.runs();
    assert_eq!(runs.len(), count as usize);
    // The paused clock advances only while the trigger waits.
    let waited = runs[runs.len() - 1].began - runs[0].began;
    assert!(waited < Duration::from_secs(1), "{waited:?}");
    assert!(bed.last_change().log_index - written < 20);
}

/// A restore would list the write as unhandled for as long as the stored position is before it.
#[tokio::test(start_paused = true)]
async fn a_write_without_triggers_runs_nothing_and_the_stored_position_soon_passes_it() {
    let bed = bed().await;
    write(&bed, Management::RaiseLevel(LEVEL).into_op()).await;
    let functions = Functions::new(0, |_, _| (Behaviour::Returns, Duration::ZERO));
    deploy(&bed, &trigger(&KINDS, "", 2)).await;
    let node = node(&bed, &functions);
    node.lead(true);
    sleep(Duration::from_secs(5)).await;
    let insert = Op::Insert { collection: "c".to_owned(), documents: vec![raw(&doc! { "_id": "a", "n": 1 })] };
    write(&bed, Op::WithoutTriggers(Box::new(insert))).await;
    let written = bed.database().last_change().unwrap();
    sleep(Duration::from_secs(5)).await;
    let position = bed.documents(ENV, CHANGES)[0].get_str("position").unwrap().to_owned();
    assert!(place::parse(&position) >= Some(written), "{position}");
    assert_eq!(summaries(&functions), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_quiet_trigger_hardly_writes() {
    let bed = bed().await;
    let functions = Functions::new(0, |_, _| (Behaviour::Returns, Duration::ZERO));
    deploy(&bed, &trigger(&KINDS, "", 2)).await;
    let node = node(&bed, &functions);
    node.lead(true);
    put(&bed, "a", 1).await;
    sleep(Duration::from_secs(5)).await;
    let before = bed.calls.load(Ordering::Relaxed);
    sleep(Duration::from_secs(3600)).await;
    let calls = bed.calls.load(Ordering::Relaxed) - before;
    // One checkpoint every five minutes, each followed by a trigger reload.
    assert!(calls <= 40, "{calls}");
    let position = bed.documents(ENV, CHANGES)[0].get_str("position").unwrap().to_owned();
    assert!(place::parse(&position) > Some(Position::default()));
}

#[test]
fn a_trigger_that_can_never_run_is_refused() {
    assert_eq!(check(&trigger(&KINDS, r#"{"n":1}"#, 2)), Ok(()));
    assert_eq!(check(&trigger(&["enter"], "", 2)), Ok(()));
    let system = ChangeTrigger { collection: "_sys.users".into(), ..trigger(&KINDS, "", 2) };
    for wrong in
        [trigger(&[], "", 2), trigger(&["write"], "", 2), trigger(&KINDS, "{", 2), trigger(&KINDS, "", -1), system]
    {
        assert!(check(&wrong).is_err(), "{wrong:?}");
    }
}
