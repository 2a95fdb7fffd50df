//! Tests which attempt may write, and what its writes leave in the record of its call.

use bson::{Document, doc};

use super::*;
use crate::fixture::{COLLECTION, ENV, Fixture, count_op, fields, raw};
use crate::history::Author;
use crate::limits::STEP_DOCUMENTS_MAX;
use crate::op::{FindOp, IndexOptions, IndexSpec, Op, OpReply, UpdateOp};
use crate::transaction::{Transaction, WrittenDocument};
use crate::{Step, WritePlan};

fn first(token: i64) -> Fence {
    Fence { run: "r".into(), token, unclaimed: Some(Unclaimed { node: 3, time_limit_ms: 5000 }) }
}

fn claimed(token: i64) -> Fence {
    Fence { unclaimed: None, ..first(token) }
}

fn plan(fence: Fence, op: Op) -> WritePlan {
    WritePlan::new(ENV, op, None).unwrap().with_conditions(Conditions { fence: Some(fence), age_ms: None })
}

fn run(db: &Fixture, mut plan: WritePlan) -> Result<OpReply> {
    loop {
        match plan.next(&db.database, 0, &|| false)? {
            Step::Done(reply) => return Ok(reply),
            Step::Propose(command) => plan.feed(&db.apply(&command))?,
        }
    }
}

fn insert(collection: &str, document: &Document) -> Op {
    Op::Insert { collection: collection.into(), documents: vec![raw(document)] }
}

fn update(collection: &str, update: &Document) -> Op {
    let update = UpdateOp { update: raw(update), multi: true, ..UpdateOp::default() };
    Op::Update { collection: collection.into(), update }
}

fn records(db: &Fixture) -> Vec<Document> {
    db.documents(&Op::Find { collection: RUNS.into(), find: FindOp::default() }).unwrap_or_default()
}

fn is_superseded(outcome: Result<OpReply>) -> bool {
    outcome.is_err_and(|error| error.kind.as_deref() == Some(&ErrorKind::Superseded))
}

#[test]
fn the_first_write_of_any_kind_marks_the_call_and_shuts_out_other_attempts() {
    let written = WrittenDocument {
        collection: COLLECTION.into(),
        id: rawdoc! { "": 2 },
        document: Some(rawdoc! { "_id": 2 }),
        is_replacement: false,
    };
    for op in [
        insert(COLLECTION, &doc! { "_id": 2 }),
        update(COLLECTION, &doc! { "$inc": { "n": 100 } }),
        Op::Remove { collection: COLLECTION.into(), filter: rawdoc! { "_id": 1 }, multi: false },
        Op::Commit(Box::new(Transaction { reads: Vec::new(), writes: vec![written] })),
        Op::Commit(Box::default()),
        Op::DropCollection { collection: COLLECTION.into() },
    ] {
        let db = Fixture::with(&[doc! { "_id": 1, "n": 0 }]);
        run(&db, plan(first(7), op.clone())).unwrap();
        let record = doc! {
            "_id": "r", "at": DateTime::from_millis(0), "node": 3_i64, "attempt": 1_i64, "lease_ms": 5000_i64,
            "token": 7_i64, "effect": "", "unfinished": true,
        };
        assert_eq!(records(&db), [record], "{op:?}");
        assert!(is_superseded(run(&db, plan(first(8), op))));
    }
}

#[test]
fn a_refused_write_leaves_no_mark() {
    let db = Fixture::with(&[doc! { "_id": 1 }]);
    let refused = run(&db, plan(first(7), insert(COLLECTION, &doc! { "_id": 1 })));
    assert_eq!(refused.unwrap_err().code, ErrorCode::DuplicateWrite);
    assert_eq!(records(&db), []);
    run(&db, plan(first(8), insert(COLLECTION, &doc! { "_id": 2 }))).unwrap();
}

#[test]
fn a_claim_admits_only_its_attempt_and_gets_the_first_operation() {
    let db = Fixture::with(&[]);
    let add = |fence, id: i32| plan(fence, insert(COLLECTION, &doc! { "_id": id }));
    let author = |operation| Some(Author { operation, origin: "function:f".into(), on_behalf: String::new() });
    assert!(is_superseded(run(&db, add(claimed(8), 1))), "the claim has been removed");
    db.create(RUNS);
    db.write(insert(RUNS, &doc! { "_id": "r", "token": 8_i64, "outcome": {} })).unwrap();
    assert!(is_superseded(run(&db, add(first(7), 1))));
    run(&db, add(claimed(8), 1)).unwrap();
    for id in [2, 3] {
        run(&db, add(claimed(8), id).with_author(author(id as u64))).unwrap();
    }
    assert_eq!(records(&db), [doc! { "_id": "r", "token": 8_i64, "outcome": {}, "effect": "0000000000000002" }]);
}

#[test]
fn a_takeover_stops_a_bulk_write_between_its_steps() {
    let documents: Vec<_> = (0..=STEP_DOCUMENTS_MAX as i32).map(|id| doc! { "_id": id }).collect();
    let db = Fixture::with(&documents);
    let mut bulk = plan(first(7), update(COLLECTION, &doc! { "$inc": { "n": 1 } }));
    let Ok(Step::Propose(step)) = bulk.next(&db.database, 0, &|| false) else { panic!("there is no step") };
    bulk.feed(&db.apply(&step)).unwrap();
    db.write(update(RUNS, &doc! { "$set": { "token": 8_i64 } })).unwrap();
    assert!(run(&db, bulk).is_err());
    let count = STEP_DOCUMENTS_MAX as u64;
    assert_eq!(db.read(&count_op(&doc! { "n": 1 })), Ok(OpReply::Counted { count }));
}

#[test]
fn the_record_of_a_delivery_expires_only_after_its_notice_has_passed_it() {
    for has_index in [true, false] {
        let db = Fixture::with(&[]);
        let create_index = |collection: &str, name: &str, keys: Document, expire_after_seconds| {
            let index = IndexSpec { name: name.into(), fields: fields(&keys), unique: false };
            let options = IndexOptions { expire_after_seconds, ..IndexOptions::default() };
            db.write(Op::CreateIndexWith { collection: collection.into(), index, options }).unwrap();
            db.finish_builds();
        };
        db.create(RUNS);
        db.create(NOTICES);
        create_index(RUNS, "expiry", doc! { "at": 1 }, Some(86_400));
        if has_index {
            create_index(NOTICES, NOTICES_BY_DUE, doc! { "due_ms": 1 }, None);
        }
        let run_of = |prefix: &str, notice: &str| format!("system/paid/{prefix}-{}", notice_attempt(notice, 0));
        for (prefix, notice) in [
            ("pay", doc! { "_id": "due", "attempts": 0_i64, "due_ms": 0_i64 }),
            ("push", doc! { "_id": "push/held", "attempts": 0, "due_ms": 253_370_764_800_000_i64 }),
            ("pay", doc! { "_id": "retried", "attempts": 1_i64, "due_ms": 5_i64 }),
            ("pay", doc! { "_id": "finished", "attempts": 0_i64 }),
        ] {
            let id = run_of(prefix, notice.get_str("_id").unwrap());
            db.write(insert(RUNS, &doc! { "_id": id, "at": DateTime::from_millis(0), "effect": "" })).unwrap();
            db.write(insert(NOTICES, &notice)).unwrap();
        }
        let left_after_a_week = || {
            for command in db.database.pending_expirations(7 * 86_400_000, 0).unwrap() {
                db.apply(&command);
            }
            records(&db).iter().map(|record| record.get_str("_id").unwrap().to_owned()).collect::<Vec<_>>()
        };
        assert_eq!(left_after_a_week(), [run_of("pay", "due"), run_of("push", "push/held")]);
        db.write(update(NOTICES, &doc! { "$unset": { "due_ms": "" } })).unwrap();
        assert_eq!(left_after_a_week(), Vec::<String>::new());
    }
}
