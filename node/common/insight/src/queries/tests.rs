//! Tests of which queries are recorded, their forms, and the merging of results from several nodes.

use std::sync::Arc;
use std::time::Instant;

use bson::rawdoc;
use yunbase_base::call::{Call, Caller, Execute as _, ReadLevel};
use yunbase_base::testing::{ENV, Fixture, OTHER_ENV, START_MS};
use yunbase_docdb_core::Budget;
use yunbase_docdb_core::op::{FindOp, IndexField, IndexSpec, UpdateOp};

use super::*;

fn find(collection: &str, filter: RawDocumentBuf) -> Op {
    Op::Find { collection: collection.into(), find: FindOp { filter, ..FindOp::default() } }
}

/// Records a find with this duration and no results.
fn note(queries: &CostlyQueries, bed: &Fixture, env: &str, op: &Op, took_ms: u64) {
    let ran = Ran {
        database: bed.database(),
        env,
        request_id: "r",
        at_ms: START_MS,
        took: Duration::from_millis(took_ms),
        examined: Examined::default(),
    };
    queries.read(&ran, op, &Ok(OpReply::Counted { count: 0 }), &[]);
}

async fn run(bed: &Arc<Fixture>, op: Op) {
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

/// Runs a find and records what it examined, as if it had been fast.
fn look(queries: &CostlyQueries, bed: &Fixture, filter: RawDocumentBuf) -> Examined {
    let never = || false;
    let budget = Budget::new(&never);
    let op = find("c", filter);
    let outcome = bed.database().read(ENV, &op, &budget, START_MS);
    let examined = budget.examined.get();
    let ran = Ran {
        database: bed.database(),
        env: ENV,
        request_id: "r",
        at_ms: START_MS,
        took: Duration::from_millis(1),
        examined,
    };
    queries.read(&ran, &op, &outcome, &[]);
    examined
}

#[tokio::test]
async fn a_query_that_looks_at_far_more_than_it_finds_is_told_of() {
    let bed = Fixture::new();
    let collection = || "c".to_owned();
    let documents = (0..1_000).map(|n| rawdoc! { "_id": n, "n": n, "k": n % 2 });
    let create = Op::CreateCollection { collection: collection() };
    run(&bed, create).await;
    let insert = Op::Insert { collection: collection(), documents: documents.collect() };
    run(&bed, insert).await;
    let queries = CostlyQueries::default();
    look(&queries, &bed, rawdoc! { "k": 1 });
    assert!(queries.of("", START_MS).is_empty(), "it finds every other");
    look(&queries, &bed, rawdoc! { "n": 5 });
    let reported = queries.of(ENV, START_MS);
    assert_eq!(reported.len(), 1);
    let query = &reported[0];
    assert_eq!((query.examined, query.returned), (1_000, 1));
    assert_eq!((query.form.as_str(), query.index.as_str()), (r#"{"n":"?"}"#, ""));

    let index = IndexSpec {
        name: "n_1".into(),
        fields: vec![IndexField { path: "n".into(), descending: false }],
        unique: false,
    };
    let create = Op::CreateIndex { collection: collection(), index };
    run(&bed, create).await;
    bed.finish_builds();
    let examined = look(&queries, &bed, rawdoc! { "n": 6 });
    assert_eq!(queries.of(ENV, START_MS)[0].count, 1, "now it is quick");

    // A slow disk, perhaps: the index is named all the same.
    let ran = Ran {
        database: bed.database(),
        env: ENV,
        request_id: "later",
        at_ms: START_MS + 1,
        took: SLOW_QUERY,
        examined,
    };
    let op = find("c", rawdoc! { "n": 7 });
    queries.read(&ran, &op, &Ok(OpReply::Counted { count: 1 }), &[]);
    let reported = queries.of(ENV, START_MS).remove(0);
    assert_eq!((reported.count, reported.index.as_str()), (2, "n_1"));
    assert_eq!((reported.total_us, reported.max_us), (51_000, 50_000));
    assert_eq!(reported.last_request_id, "later");
}

#[test]
fn the_pages_of_a_backup_are_not_slow_queries_and_no_client_can_pass_for_one() {
    let bed = Fixture::new();
    let claimed = yunbase_base::ids::adopt_request_id(Some(BACKUP_REQUEST_ID), 64);
    for (request_id, recorded) in [(BACKUP_REQUEST_ID, 0), (claimed.as_str(), 1)] {
        let queries = CostlyQueries::default();
        let ran = Ran {
            database: bed.database(),
            env: ENV,
            request_id,
            at_ms: START_MS,
            took: SLOW_QUERY,
            examined: Examined::default(),
        };
        let page = find("c", rawdoc! {});
        queries.read(&ran, &page, &Ok(OpReply::Counted { count: 0 }), &[]);
        assert_eq!(queries.of(ENV, START_MS).len(), recorded);
    }
}

#[test]
fn slow_queries_of_one_form_are_together_and_those_of_the_system_are_its_own() {
    let bed = Fixture::new();
    let queries = CostlyQueries::default();
    for (collection, value, took_ms) in [("c", 1, 60), ("c", 2, 70), ("d", 1, 80), ("c", 3, 49)] {
        let op = find(collection, rawdoc! { "a": value });
        note(&queries, &bed, ENV, &op, took_ms);
    }
    note(&queries, &bed, ENV, &find("_sys.users", rawdoc! {}), 900);
    note(&queries, &bed, ENV, &Op::ListCollections, 900);
    note(&queries, &bed, OTHER_ENV, &find("c", rawdoc! {}), 100);
    let update = Op::Update {
        collection: "c".into(),
        update: UpdateOp {
            filter: rawdoc! { "a": 1 },
            update: rawdoc! { "$set": { "b": 1 } },
            sort: rawdoc! { "n": -1 },
            ..UpdateOp::default()
        },
    };
    let ran = Ran {
        database: bed.database(),
        env: ENV,
        request_id: "r",
        at_ms: START_MS,
        took: Duration::from_millis(65),
        examined: Examined::default(),
    };
    queries.write(&ran, &WritePlan::new(ENV, update, None).unwrap(), 1, &[]);
    let reported = together(queries.of(ENV, START_MS), usize::MAX);
    let reported = reported.iter().map(|query| {
        let max_ms = query.max_us / 1_000;
        format!("{} {} {} {} {max_ms}", query.operation, query.collection, query.sort, query.count)
    });
    let reported: Vec<String> = reported.collect();
    assert_eq!(reported, ["find c  2 70", "find d  1 80", r#"update c {"n":-1} 1 65"#]);
    assert_eq!(queries.of("", START_MS).len(), 4);
    assert!(queries.of("", START_MS + QUERY_LIFE_MS).is_empty());
}

#[test]
fn the_least_costly_make_way() {
    let bed = Fixture::new();
    let queries = CostlyQueries::default();
    let named = |number: usize| find(&format!("c{number}"), rawdoc! {});
    for number in 0..QUERIES_MAX {
        note(&queries, &bed, ENV, &named(number), 1_000 - number as u64);
    }
    for number in [QUERIES_MAX, QUERIES_MAX + 1] {
        note(&queries, &bed, ENV, &named(number), 60);
    }
    let reported = queries.of("", START_MS);
    assert_eq!(reported.len(), QUERIES_MAX);
    let has = |number: usize| reported.iter().any(|query| query.collection == format!("c{number}"));
    assert!(has(0) && has(QUERIES_MAX - 2) && has(QUERIES_MAX + 1));
    assert!(!has(QUERIES_MAX - 1) && !has(QUERIES_MAX));
}

#[test]
fn what_nodes_tell_is_added_up() {
    let reported = |count, max_us, last_at_ms| SlowQuery {
        form: "{}".into(),
        count,
        total_us: count * max_us,
        max_us,
        last_at_ms,
        last_request_id: last_at_ms.to_string(),
        ..SlowQuery::default()
    };
    let other = SlowQuery { form: "other".into(), total_us: 50, ..SlowQuery::default() };
    let all = together([other, reported(2, 30, 9), reported(3, 20, 5)], 10);
    assert_eq!(all.len(), 2);
    assert_eq!((all[0].count, all[0].total_us, all[0].max_us), (5, 120, 30));
    assert_eq!(all[0].last_request_id, "9");
    assert_eq!(together(all, 1).len(), 1);
}
