//! Tests the life of automatic indexes, their limits, and what odd documents cost.

use bson::{Document, doc};

use super::*;
use crate::fixture::{COLLECTION, ENV, Fixture, aggregate_op, count_op, fields, find, find_op, raw};

fn shop() -> Fixture {
    let order = |n: i32| doc! { "_id": format!("{n:04}"), "user": 99 - n % 100, "at": n };
    Fixture::with(&(0..1200).map(order).collect::<Vec<_>>())
}

fn names(db: &Fixture) -> Vec<String> {
    let indexes = db.database.automatic_indexes().unwrap();
    indexes.into_iter().map(|index| index.name).collect()
}

fn request(db: &Fixture, keys: &Document) {
    db.request_index(fields(keys), None);
}

fn used(db: &Fixture) -> String {
    let plan = db.explain(count_op(&doc! { "user": 7 }));
    plan.get_str("index").unwrap_or_default().to_owned()
}

#[test]
fn odd_documents_leave_the_index_sorted_and_exact() {
    let db = shop();
    request(&db, &doc! { "user": 1, "at": -1 });
    request(&db, &doc! { "at": -1 });
    db.finish_builds();
    db.insert(&[
        doc! { "_id": "parallel", "user": [7, 8], "at": [1, 1198.5] },
        doc! { "_id": "long", "user": "x".repeat(20_000), "at": 0 },
        doc! { "_id": "array", "user": [9, 10], "at": 0 },
    ]);
    let count = db.explain(count_op(&doc! { "user": 7 }));
    assert_eq!(count.get_i64("documentsReturned").unwrap(), 13);
    assert_eq!(count.get_i64("documentsExamined").unwrap(), 2);
    let newest = find_op(find(&doc! {}, &doc! { "at": -1 }, 0, Some(3)));
    let found = db.documents(&newest).unwrap();
    let ids: Vec<_> = found.iter().map(|it| it.get_str("_id").unwrap()).collect();
    assert_eq!(ids, ["1199", "parallel", "1198"]);
    assert!(db.explain(newest).get_i64("documentsExamined").unwrap() <= 4);
}

#[test]
fn groups_keep_their_order() {
    let (db, users) = (shop(), aggregate_op(&[doc! { "$group": { "_id": "$user" } }]));
    let before = db.documents(&users).unwrap();
    request(&db, &doc! { "user": 1 });
    db.finish_builds();
    assert_eq!(db.documents(&users).unwrap(), before);
}

#[test]
fn a_declared_twin_takes_over_once_it_is_ready() {
    let db = shop();
    request(&db, &doc! { "user": 1 });
    db.finish_builds();
    let collection = COLLECTION.to_owned();
    let listed = db.documents(&Op::ListIndexes { collection: collection.clone() });
    assert_eq!(listed.unwrap().len(), 1, "only that on _openid");
    let index = IndexSpec { name: "own".into(), fields: fields(&doc! { "user": 1 }), unique: false };
    db.write(Op::CreateIndex { collection, index }).unwrap();
    assert_eq!(used(&db), "auto_user_1");
    db.finish_builds();
    request(&db, &doc! { "user": 1 });
    assert_eq!((used(&db), names(&db)), ("own".into(), vec![]));
}

#[test]
fn a_dropped_index_stays_dropped_also_after_a_restore() {
    let db = shop();
    request(&db, &doc! { "user": 1 });
    db.request_index(fields(&doc! { "at": -1 }), Some(u64::MAX));
    let (collection, name) = (COLLECTION.into(), "auto_user_1".into());
    db.write(Op::DropIndex { collection, name }).unwrap();
    let (definition, restored) = (db.documents(&Op::ListCollections).unwrap(), shop());
    for op in crate::definition::operations(COLLECTION, &raw(&definition[0])).unwrap() {
        restored.write(op).unwrap();
    }
    for db in [db, restored] {
        request(&db, &doc! { "user": 1 });
        assert_eq!(names(&db), ["auto_at_-1"]);
        let catalog = db.database.catalog();
        let stored = catalog.get(ENV, COLLECTION).unwrap();
        let read = Collection::decode(stored.id, &stored.encode().unwrap()).unwrap();
        assert_eq!(origins(&read).next().unwrap().2.requester, Some(u64::MAX));
        assert!(declined(&read, &fields(&doc! { "user": 1 }), i64::MAX).is_some());
    }
}

#[test]
fn single_users_cannot_take_the_places_of_the_app() {
    let db = Fixture::with(&[]);
    let ask = |prefix: &str, requester: fn(u64) -> Option<u64>| {
        for n in 0..20 {
            db.request_index(fields(&doc! { format!("{prefix}{n}"): 1 }), requester(n));
        }
        names(&db).len()
    };
    assert_eq!(ask("one", |_| Some(1)), 2);
    assert_eq!(ask("many", Some), 4);
    request(&db, &doc! { "one0": 1 });
    assert_eq!(ask("app", |_| None), 8);
    assert_eq!(ask("late", Some), 8);
    assert_eq!(names(&db)[0], "auto_one0_1");
    assert!(names(&db)[1..].iter().all(|it| it.starts_with("auto_app")));
}

#[test]
fn a_build_needs_level_4_and_does_not_fail_for_lack_of_room() {
    let db = Fixture::at_level_zero();
    db.create(COLLECTION);
    for (level, count) in [(3, 0), (4, 1)] {
        db.raise_level_to(level);
        request(&db, &doc! { "a": 1, "b": 1 });
        request(&db, &doc! { "a": 1 });
        assert_eq!(names(&db).len(), count);
    }
    assert_eq!(db.database.build_failures("full", 0), Some(Ok(vec![])));
}
