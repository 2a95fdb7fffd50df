//! Tests of the check before a write to many documents, and of what a later failure reports.

use bson::{Document, doc};

use super::*;
use crate::fixture::{COLLECTION, ENV, Fixture, count_op, raw};
use crate::limits::STEP_DOCUMENTS_MAX;
use crate::op::{IndexOptions, Op, OpReply, UpdateOp, ValidationLevel};
use crate::trigger::{Trigger, TriggerKind};
use crate::{Position, SessionSequence, Step, WritePlan};

const DOCUMENTS: i32 = 3 * STEP_DOCUMENTS_MAX as i32;
/// It is in the last step.
const LATE: i32 = DOCUMENTS - 7;

fn prices() -> Fixture {
    Fixture::with(&Vec::from_iter((0..DOCUMENTS).map(|id| doc! { "_id": id, "price": 2, "rank": id })))
}

fn update(filter: &Document, update: &Document) -> Op {
    let update = UpdateOp { filter: raw(filter), update: raw(update), multi: true, ..UpdateOp::default() };
    Op::Update { collection: COLLECTION.into(), update }
}

fn to_cents() -> Op {
    update(&doc! {}, &doc! { "$mul": { "price": 100 } })
}

fn set_late_price(shop: &Fixture, price: impl Into<bson::Bson>) {
    shop.write(update(&doc! { "_id": LATE }, &doc! { "$set": { "price": price } })).unwrap();
}

fn count(shop: &Fixture, filter: &Document) -> u64 {
    let OpReply::Counted { count } = shop.read(&count_op(filter)).unwrap() else { panic!("no count") };
    count
}

fn rehearsed(shop: &Fixture, write: Op, triggers: Vec<Trigger>) -> crate::Result<Rehearsed> {
    shop.read(&Op::Rehearse(Box::new(Rehearsal { write, triggers, name: None })))?.try_into()
}

/// Expects the write and its rehearsal to fail at the document `id`, and to change nothing.
fn assert_refused(shop: &Fixture, op: Op, id: i32) -> Error {
    let before = shop.database.last_change().unwrap();
    let error = shop.write(op.clone()).unwrap_err();
    let start = format!("nothing was written: cannot change the document with _id {id}: ");
    assert!(error.message.starts_with(&start), "{error}");
    assert_eq!(shop.database.last_change().unwrap(), before);
    assert_eq!(rehearsed(shop, op, Vec::new()), Err(error.clone()));
    error
}

#[test]
fn one_wrong_value_stops_the_update_before_its_first_write() {
    let shop = prices();
    set_late_price(&shop, "12.5");
    assert_refused(&shop, to_cents(), LATE);
    set_late_price(&shop, 2);
    shop.write(to_cents()).unwrap();
    assert_eq!(count(&shop, &doc! { "price": 200 }), DOCUMENTS as u64);
}

#[test]
fn the_check_covers_the_schema_and_matches_that_an_index_finds() {
    let shop = prices();
    shop.index("by_rank", &doc! { "rank": 1 }, false, IndexOptions::default()).unwrap();
    set_late_price(&shop, 9);
    let schema = raw(&doc! { "properties": { "price": { "maximum": 500 } } });
    shop.write(Op::SetValidator { collection: COLLECTION.into(), schema, level: ValidationLevel::Strict }).unwrap();
    let by_rank = doc! { "rank": { "$gte": 100 }, "$hint": "by_rank" };
    let error = assert_refused(&shop, update(&by_rank, &doc! { "$mul": { "price": 100 } }), LATE);
    assert_eq!(error.kind.as_deref(), Some(&ErrorKind::SchemaViolation { field: "price".into() }));
}

#[test]
fn the_check_follows_unique_keys_as_earlier_matches_take_and_release_them() {
    let shop = prices();
    shop.index("by_rank", &doc! { "rank": 1 }, true, IndexOptions::default()).unwrap();
    let wrapped = doc! { "$pipeline": [{ "$set": { "rank": { "$subtract": [-1, { "$mod": ["$rank", LATE] }] } } }] };
    assert_eq!(assert_refused(&shop, update(&doc! {}, &wrapped), LATE).code, ErrorCode::DuplicateWrite);
    assert_refused(&shop, update(&doc! {}, &doc! { "$inc": { "rank": 1 } }), 0);
    shop.write(update(&doc! {}, &doc! { "$inc": { "rank": -1 } })).unwrap();
    assert_eq!(count(&shop, &doc! { "rank": -1 }), 1);
}

#[test]
fn a_failure_after_the_check_is_partial_also_for_a_retry() {
    let shop = prices();
    let author = Author { operation: 0xab, origin: "key:k".into(), on_behalf: String::new() };
    let name = Some(SessionSequence::of_key(1));
    let mut plan = WritePlan::new(ENV, to_cents(), name).unwrap().with_author(Some(author));
    let error = loop {
        let Step::Propose(command) = plan.next(&shop.database, 0, &|| false).unwrap() else { panic!("no failure") };
        if let Err(error) = plan.feed(&shop.apply(&command)) {
            break error;
        }
        set_late_price(&shop, "12.5");
    };
    let changed = count(&shop, &doc! { "price": 200 });
    assert_eq!((error.code, changed), (ErrorCode::PartialWrite, 2 * STEP_DOCUMENTS_MAX as u64));
    for part in [format!("changing {changed} documents"), format!("_id {LATE}:"), "operation 00000000000000ab".into()] {
        assert!(error.message.contains(&part), "{error}");
    }
    assert!(error.message.contains(&format!("the documents after _id {} remain", changed - 1)), "{error}");
    assert_eq!(shop.write_once(to_cents(), name), Err(error));
    let repeated = Rehearsal { write: to_cents(), triggers: Vec::new(), name };
    assert_eq!(Rehearsed::try_from(shop.read(&Op::Rehearse(repeated.into())).unwrap()), Ok(Rehearsed::default()));
}

#[test]
fn attempts_that_each_have_time_for_one_page_finish_the_check() {
    let shop = prices();
    let name = Some(SessionSequence::of_key(1));
    let attempt = || WritePlan::new(ENV, to_cents(), name).unwrap().advance(&shop.database, 0, &|| false).unwrap();
    assert_eq!([(); 3].map(|()| attempt().is_some()), [false, false, true]);
}

#[test]
fn a_check_that_is_interrupted_misses_no_match() {
    let shop = prices();
    shop.index("by_rank", &doc! { "rank": 1 }, true, IndexOptions::default()).unwrap();
    let op = update(&doc! { "rank": { "$gte": 0 }, "$hint": "by_rank" }, &doc! { "$inc": { "rank": -DOCUMENTS } });
    let mut plan = WritePlan::new(ENV, op, None).unwrap();
    let looks = std::cell::Cell::new(0);
    let expired = || looks.replace(looks.get() + 1) % 300 == 299;
    loop {
        match plan.next(&shop.database, 0, &expired) {
            Ok(Step::Propose(command)) => plan.feed(&shop.apply(&command)).unwrap(),
            Ok(Step::Done(_)) => break,
            Err(error) => assert_eq!(error.code, ErrorCode::ExceedBudget, "{error}"),
        }
    }
    assert!(looks.get() > 300);
    assert_eq!(count(&shop, &doc! { "rank": { "$lt": 0, "$gte": -DOCUMENTS } }), DOCUMENTS as u64);
}

#[test]
fn a_rehearsal_counts_the_runs_of_triggers() {
    let shop = Fixture::with(&[doc! { "_id": 1, "paid": true }, doc! { "_id": 2 }, doc! { "_id": 3, "note": "" }]);
    let triggers = [TriggerKind::Update, TriggerKind::Enter, TriggerKind::Remove]
        .map(|kind| Trigger { kinds: vec![kind], filter: raw(&doc! { "paid": true }) });
    let remove = |multi| Op::Remove { collection: COLLECTION.into(), filter: raw(&doc! {}), multi };
    for (write, matched, modified, runs) in [
        (update(&doc! {}, &doc! { "$set": { "note": "" } }), 3, 2, [1, 0, 0]),
        (update(&doc! {}, &doc! { "$set": { "paid": true } }), 3, 2, [2, 2, 0]),
        (update(&doc! { "_id": 2 }, &doc! { "$set": { "paid": true } }), 1, 1, [1, 1, 0]),
        (remove(true), 3, 3, [0, 0, 1]),
        (remove(false), 1, 1, [0, 0, 1]),
    ] {
        let expected = Rehearsed { matched, modified, trigger_runs: runs.into() };
        assert_eq!(rehearsed(&shop, write, triggers.to_vec()), Ok(expected));
    }
}

#[test]
fn triggers_do_not_see_a_write_without_them() {
    let shop = Fixture::with(&[doc! { "_id": 1, "price": 2 }, doc! { "_id": 2, "price": 2 }]);
    let seen = || {
        let all = shop.database.changes(Position::default(), 100, 1 << 20).unwrap().changes;
        all.iter().filter(|(_, change)| change.runs_triggers).count()
    };
    let before = seen();
    let insert = Op::Insert { collection: COLLECTION.into(), documents: vec![raw(&doc! { "_id": 3, "price": 2 })] };
    for op in [insert, to_cents(), update(&doc! { "_id": 1 }, &doc! { "$inc": { "price": 1 } })] {
        shop.write(Op::WithoutTriggers(Box::new(op))).unwrap();
    }
    assert_eq!((seen(), count(&shop, &doc! { "price": 200 })), (before, 2));
    shop.write(to_cents()).unwrap();
    assert_eq!(seen(), before + 3);
}
