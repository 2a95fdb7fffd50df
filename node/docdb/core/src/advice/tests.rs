//! Tests which index each kind of query gets, and that it then wastes nothing.

use std::assert_matches;

use bson::{Document, bson, doc};

use super::*;
use crate::Budget;
use crate::automatic::Step;
use crate::fixture::{COLLECTION, ENV, Fixture, aggregate_op, count_op, fields, find, find_op};
use crate::op::Op;

fn openid(n: i32) -> String {
    format!("o{n:027}")
}

fn shop() -> Fixture {
    let order = |n: i32| {
        doc! { "_id": n, "user": openid(n % 100), "at": n, "gone": false, "items": [{ "sku": n }], "tags": [n, -n] }
    };
    Fixture::with(&(0..500).map(order).collect::<Vec<_>>())
}

fn advice(db: &Fixture, op: &Op) -> Vec<Advice> {
    db.read(op).unwrap();
    db.findings.take().into_iter().map(|finding| finding.advice).collect()
}

fn newest(filter: &Document) -> Op {
    find_op(find(filter, &doc! { "at": -1 }, 0, Some(5)))
}

#[test]
fn the_advised_indexes_remove_the_waste() {
    let join = |lookup: Document| aggregate_op(&[doc! { "$limit": 2 }, doc! { "$lookup": lookup }]);
    let by_variable = [doc! { "$match": { "$expr": { "$eq": ["$user", "$$u"] } } }].to_vec();
    for (op, indexes) in [
        (newest(&doc! {}), vec![doc! { "at": -1 }]),
        (newest(&doc! { "gone": false, "user": openid(7) }), vec![doc! { "user": 1, "gone": 1, "at": -1 }]),
        (count_op(&doc! { "at": { "$gt": 490 }, "gone": false }), vec![doc! { "gone": 1, "at": 1 }]),
        (count_op(&doc! { "tags": 7 }), vec![doc! { "tags": 1 }]),
        (count_op(&doc! { "items": { "$elemMatch": { "sku": 7 } } }), vec![doc! { "items.sku": 1 }]),
        (newest(&doc! { "$or": [{ "user": openid(7) }, { "tags": 9 }] }), vec![doc! { "user": 1 }, doc! { "tags": 1 }]),
        (
            join(doc! { "from": COLLECTION, "localField": "user", "foreignField": "user", "as": "j" }),
            vec![doc! { "user": 1 }],
        ),
        (
            join(doc! { "from": COLLECTION, "let": { "u": "$user" }, "pipeline": by_variable, "as": "j" }),
            vec![doc! { "user": 1 }],
        ),
    ] {
        let (db, wanted): (_, Vec<_>) = (shop(), indexes.iter().map(fields).collect());
        assert_eq!(advice(&db, &op), [Advice::Create(wanted.clone())]);
        assert_eq!(db.explain(op.clone()).get_array("suggestedIndexes").unwrap().len(), wanted.len());
        for fields in wanted {
            db.request_index(fields, None);
        }
        assert_matches!(advice(&db, &op)[..], [Advice::Building(_)]);
        db.finish_builds();
        assert_eq!(advice(&db, &op), [], "{indexes:?}");
    }
}

#[test]
fn no_index_is_advised_where_none_can_help() {
    let db = shop();
    for filter in [
        doc! { "user": { "$regex": "x" } },
        doc! { "gone": { "$ne": false } },
        doc! { format!("likes.{}", openid(7)): true },
    ] {
        assert_eq!(advice(&db, &count_op(&filter)), [Advice::Nothing]);
    }
    assert_eq!(advice(&db, &aggregate_op(&[doc! { "$match": { "gone": false } }])), []);

    let search = count_op(&doc! { "gone": false, "user": { "$regex": "x" } });
    db.request_index(fields(&doc! { "gone": 1 }), None);
    db.finish_builds();
    let (name, is_unhelpful) = ("auto_gone_1".to_owned(), true);
    assert_eq!(advice(&db, &search), [Advice::Unused(name.clone())]);
    db.write(Step::Retire { name, is_unhelpful }.into_op(COLLECTION)).unwrap();
    assert_eq!(advice(&db, &search), [Advice::Nothing]);
}

#[test]
fn a_scan_that_times_out_has_advice() {
    let (db, budget) = (shop(), Budget::new(&|| true));
    db.database.read(ENV, &newest(&doc! {}), &budget, 0).unwrap_err();
    let findings = budget.advisor.take();
    assert_eq!((findings[0].is_cut_off, findings[0].documents), (true, 500));
    assert_eq!(findings[0].advice, Advice::Create(vec![fields(&doc! { "at": -1 })]));
}

#[test]
fn explain_advises_on_an_empty_collection_and_on_places() {
    let near = doc! { "a": { "$geoWithin": { "$centerSphere": [[116, 40], 0.001] } } };
    for (filter, direction) in [(doc! { "a": 7 }, bson!(1)), (near, bson!("2dsphere"))] {
        let index = doc! { "collection": COLLECTION, "fields": [{ "path": "a", "direction": direction }] };
        assert_eq!(Fixture::with(&[]).explain(count_op(&filter))["suggestedIndexes"], bson!([index]));
    }
}
