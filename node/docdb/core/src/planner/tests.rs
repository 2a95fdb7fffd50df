//! What the everyday query shapes examine, and that all candidate plans agree.

use std::assert_matches;

use bson::{Bson, DateTime, Document, doc};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::*;
use crate::executor;
use crate::fixture::{COLLECTION, ENV, Fixture, aggregate_op, count_op, fields, find, find_op, raw};
use crate::guard::Guard;
use crate::op::{FindOp, IndexOptions, Op, OpReply};
use crate::query::{Budget, parse_filter};

const ORDERS: i32 = 20_000;

fn at(order: i32) -> DateTime {
    DateTime::from_millis(i64::from(order) * 1000)
}

/// Each owner has 5 orders, each user 100 and each shop about 100. 70% are done.
fn orders() -> Fixture {
    let order = |n: i32| {
        let status = ["new", "paid", "sent", "done"][(n as usize / 7 % 10).min(3)];
        doc! {
            "_id": format!("o{n:06}"), "_openid": format!("w{}", n % (ORDERS / 5)), "userId": n % 200,
            "shopId": n % 199, "status": status, "createdAt": at(n), "orderNo": format!("N{n:06}"), "total": n % 50,
        }
    };
    let fixture = Fixture::with(&(0..ORDERS).map(order).collect::<Vec<_>>());
    for (name, keys) in [
        ("status", doc! { "status": 1, "createdAt": -1 }),
        ("shop", doc! { "shopId": 1, "createdAt": -1 }),
        ("created", doc! { "createdAt": 1 }),
        ("user", doc! { "userId": 1 }),
        ("number", doc! { "orderNo": 1 }),
    ] {
        fixture.index(name, &keys, false, IndexOptions::default()).unwrap();
    }
    fixture
}

#[test]
fn everyday_shapes_examine_what_mongodb_examines() {
    let db = orders();
    let (none, newest) = (doc! {}, doc! { "createdAt": -1 });
    let page = |filter: Document| find_op(find(&filter, &newest, 0, Some(20)));
    let own = doc! { "_openid": "w7" };
    let either = doc! { "$or": [{ "userId": 7 }, { "orderNo": "N000100" }] };
    let done_in_shop = doc! { "shopId": 7, "status": "done" };
    let covered = FindOp {
        projection: raw(&doc! { "orderNo": 1 }),
        ..find(&doc! { "orderNo": { "$gte": "N001" } }, &doc! { "orderNo": 1 }, 0, Some(20))
    };
    let old = doc! { "orderNo": { "$gte": "N001000", "$lt": "N002000" } };
    let skipping = [doc! { "$sort": &newest }, doc! { "$skip": 10_000 }, doc! { "$limit": 20 }];
    // The operation, its stage, and the most keys and documents that it may examine.
    for (op, stage, keys_max, documents_max) in [
        (find_op(find(&own, &none, 0, Some(20))), "index scan", 5, 5),
        (page(own.clone()), "index scan", 5, 5),
        (count_op(&own), "index scan", 5, 0),
        (count_op(&either), "index union", 101, 0),
        (page(either), "index union", 101, 101),
        (page(old), "index scan", 1000, 1000),
        // Without a sort the result is in `_id` order, which at first takes every key of the range.
        (find_op(find(&doc! { "createdAt": { "$gte": at(16_400) } }, &none, 0, Some(20))), "index scan", 3600, 21),
        (count_op(&done_in_shop), "index scan", 101, 101),
        (page(done_in_shop), "index scan", 35, 35),
        (count_op(&doc! { "createdAt": { "$gte": at(100), "$lt": at(1700) } }), "index scan", 1600, 0),
        (count_op(&doc! { "status": { "$in": ["new", "paid"] } }), "index scan", 4004, 0),
        (page(doc! { "shopId": { "$in": [1, 2, 3] } }), "index merge", 20, 20),
        (find_op(find(&none, &newest, 10_000, Some(20))), "index scan", 10_020, 20),
        (aggregate_op(&skipping), "index scan", 10_020, 20),
        (aggregate_op(&[doc! { "$group": { "_id": "$status" } }]), "distinct scan", 4, 0),
        (aggregate_op(&[doc! { "$match": { "userId": 7 } }, doc! { "$count": "n" }]), "index scan", 100, 0),
        (find_op(covered), "index scan", 20, 0),
        (count_op(&none), "stored count", 0, 0),
    ] {
        let plan = db.explain(op);
        assert_eq!(plan.get_str("stage").unwrap(), stage, "{plan}");
        let examined =
            |plan: &Document| (plan.get_i64("keysExamined").unwrap(), plan.get_i64("documentsExamined").unwrap());
        let (keys, documents) = examined(&plan);
        assert!(keys <= keys_max && documents <= documents_max, "{plan}");
        // The plans that lost were given up early.
        let (tried_keys, tried_documents) = plan.get_document("planning").map_or((0, 0), examined);
        assert!(tried_keys + 3 * tried_documents <= 8 * (keys + 3 * documents) + 200, "{plan}");
    }
}

#[test]
fn lists_and_reports_examine_what_they_return() {
    // Each of 20 users has 60 orders, two orders share a time, and each of 100 goods is in 24 orders.
    let order = |n: i32| {
        let items = [n % 50, 50 + n % 50].map(|sku| doc! { "sku": sku }).to_vec();
        doc! { "_id": n, "user": format!("u{}", n % 20), "at": at(n / 2), "good": n % 50, "items": items, "tags": [n % 7, 9] }
    };
    let db = Fixture::with(&(0..1200).map(order).collect::<Vec<_>>());
    for (name, keys) in [
        ("user", doc! { "user": 1, "at": 1 }),
        ("at", doc! { "at": 1 }),
        ("good", doc! { "good": 1 }),
        ("sku", doc! { "items.sku": 1 }),
    ] {
        db.index(name, &keys, false, IndexOptions::default()).unwrap();
    }
    db.request_index(fields(&doc! { "tags": 1 }), None);
    db.finish_builds();
    let join = || doc! { "$lookup": { "from": COLLECTION, "localField": "good", "foreignField": "_id", "as": "j" } };
    let page = |mut stages: Vec<Document>| {
        stages.extend([doc! { "$sort": { "at": -1 } }, doc! { "$skip": 100 }, doc! { "$limit": 10 }]);
        aggregate_op(&stages)
    };
    let unwind = |path: &str, keeps: bool| doc! { "$unwind": { "path": path, "preserveNullAndEmptyArrays": keeps } };
    let by_user = |end: &str| doc! { "$group": { "_id": "$user", "at": { end: "$at" } } };
    let by_id = || doc! { "$sort": { "_id": 1 } };
    let newest_users = |sort: Document, end: &str| {
        aggregate_op(&[doc! { "$sort": sort }, by_user(end), doc! { "$sort": { "at": -1 } }, doc! { "$limit": 3 }])
    };
    let of_goods = |mut lookup: Document| {
        lookup.extend(doc! { "from": COLLECTION, "as": "orders" });
        aggregate_op(&[doc! { "$limit": 5 }, doc! { "$lookup": lookup }])
    };
    let count = || doc! { "$count": "n" };
    let same_good = doc! { "$match": { "$expr": { "$eq": ["$good", "$$id"] } } };
    let sum = doc! { "$group": { "_id": null, "n": { "$sum": 1 } } };
    let late = doc! { "at": { "$gte": at(500) } };
    // The operation, and the most keys and documents that it may examine.
    for (op, keys_max, documents_max) in [
        (page(vec![join(), doc! { "$project": { "at": 1, "j": 1 } }]), 110, 20),
        (page(vec![join(), unwind("$j", true)]), 110, 220),
        (page(vec![join(), unwind("$j", false)]), 110, 220),
        (aggregate_op(&[doc! { "$match": { "good": 3 } }, join(), doc! { "$sort": { "at": 1 } }, count()]), 24, 0),
        (aggregate_op(&[doc! { "$match": &late }, doc! { "$skip": 100 }, doc! { "$limit": 10 }]), 200, 10),
        (aggregate_op(&[doc! { "$sort": { "user": -1, "at": -1 } }, by_user("$first")]), 20, 20),
        (aggregate_op(&[doc! { "$sort": { "user": 1, "at": -1 } }, by_user("$first")]), 20, 20),
        (aggregate_op(&[doc! { "$sort": { "at": -1 } }, by_user("$first")]), 20, 20),
        (aggregate_op(&[doc! { "$sort": { "at": 1 } }, by_user("$last")]), 40, 40),
        (newest_users(doc! { "user": -1, "at": -1 }, "$first"), 20, 3),
        (newest_users(doc! { "at": 1 }, "$last"), 40, 6),
        (aggregate_op(&[by_user("$max"), by_id()]), 20, 20),
        (aggregate_op(&[doc! { "$group": { "_id": null, "at": { "$min": "$at" } } }]), 1, 1),
        (aggregate_op(&[unwind("$user", true), doc! { "$group": { "_id": "$user" } }, by_id()]), 20, 20),
        (count_op(&doc! { "items.sku": 3 }), 24, 0),
        (count_op(&doc! { "items.sku": { "$in": [3, 4, 53] } }), 72, 0),
        (count_op(&doc! { "good": { "$nin": [3, null] } }), 1176, 0),
        (count_op(&doc! { "tags": 3 }), 171, 0),
        (of_goods(doc! { "localField": "_id", "foreignField": "items.sku", "pipeline": [count()] }), 120, 5),
        (of_goods(doc! { "let": { "id": "$_id" }, "pipeline": [same_good, sum] }), 120, 5),
    ] {
        let plan = db.explain(op);
        let (keys, documents) = (plan.get_i64("keysExamined").unwrap(), plan.get_i64("documentsExamined").unwrap());
        assert!(keys <= keys_max && documents <= documents_max, "{plan}");
    }
    // The user has few orders, so the other index in this order gets no trial.
    db.index("good_at", &doc! { "good": 1, "at": 1 }, false, IndexOptions::default()).unwrap();
    let filter = doc! { "user": "u1", "good": { "$in": (10..30).collect::<Vec<_>>() } };
    let plan = db.explain(find_op(find(&filter, &doc! { "at": -1 }, 0, Some(100))));
    assert_eq!(plan.get_document("planning").unwrap().get_i64("documentsExamined").unwrap(), 0, "{plan}");
    // The keys that the planner counts for an unsorted page are not read again.
    let plan = db.explain(find_op(find(&late, &doc! {}, 0, Some(10))));
    let planning = plan.get_document("planning").unwrap().get_i64("keysExamined").unwrap();
    assert_eq!(plan.get_i64("keysExamined").unwrap() + planning, 200, "{plan}");
}

#[test]
fn an_unsorted_page_reads_the_keys_of_a_range_once() {
    let order = |n: i32| doc! { "_id": n, "at": at(n) };
    let db = Fixture::with(&(0..6000).map(order).collect::<Vec<_>>());
    db.index("at", &doc! { "at": 1 }, false, IndexOptions::default()).unwrap();
    // The first `_id` of the page, and the keys and documents that its plans examine.
    let page = |from: i32| {
        let op = find_op(find(&doc! { "at": { "$gte": at(from) } }, &doc! {}, 0, Some(20)));
        let plan = db.explain(op.clone());
        let planning = plan.get_document("planning").unwrap();
        let both = |name: &str| plan.get_i64(name).unwrap() + planning.get_i64(name).unwrap();
        (db.documents(&op).unwrap()[0].get_i32("_id").unwrap(), both("keysExamined"), both("documentsExamined"))
    };
    assert_eq!(page(3000).1, 3000);
    for from in [3000, 3120, 4567] {
        let (first, keys, documents) = page(from);
        assert!(first == from && keys <= 256 && documents <= 250, "{from}: {first}, {keys}, {documents}");
    }
    // Only the stretch that a write has changed is read again.
    db.insert(&[doc! { "_id": -1, "at": at(5000) }]);
    let (first, keys, _) = page(3000);
    assert!(first == -1 && keys <= 3 * 128, "{first}, {keys}");
}

#[test]
fn a_second_index_spares_the_documents_that_are_not_at_hand() {
    // The store in memory has every document at hand, except a large one.
    let order = |n: i32| doc! { "_id": n, "user": n % 10, "status": n % 3, "at": at(n), "text": "x".repeat(17 << 10) };
    let db = Fixture::with(&(0..200).map(order).collect::<Vec<_>>());
    db.insert(&(200..600).map(|n| doc! { "_id": n, "status": 0 }).collect::<Vec<_>>());
    for path in ["user", "status"] {
        db.index(path, &doc! { path: 1, "at": 1 }, false, IndexOptions::default()).unwrap();
    }
    let page = find_op(find(&doc! { "user": 0, "status": 0 }, &doc! { "at": -1 }, 2, Some(20)));
    let ids: Vec<_> = db.documents(&page).unwrap().iter().map(|it| it.get_i32("_id").unwrap()).collect();
    assert_eq!(ids, [120, 90, 60, 30, 0]);
    let plan = db.explain(page);
    assert_eq!((plan.get_i64("keysExamined").unwrap(), plan.get_i64("documentsExamined").unwrap()), (20, 5), "{plan}");
}

#[test]
fn an_end_user_reads_their_own_orders_within_a_small_budget() {
    let db = orders();
    let guard = Guard {
        access_version: db.database.access(ENV, COLLECTION).unwrap().version,
        visible: raw(&doc! { "_openid": "w7" }),
        ..Guard::default()
    };
    let op = find_op(find(&doc! {}, &doc! { "createdAt": -1 }, 0, Some(20))).into();
    let budget = Budget { documents_examined_max: 5, ..Budget::new(&|| false) };
    let reply = db.database.read(ENV, &Op::Guarded { op, guard: guard.into() }, &budget, 0);
    assert_matches!(reply, Ok(OpReply::Found { documents, .. }) if documents.len() == 5);
}

#[test]
fn a_write_with_few_matches_is_planned_in_bounded_steps() {
    let last = crate::limits::STEP_EXAMINED_MAX as i32 + 100;
    let db = Fixture::with(&(0..=last).map(|n| doc! { "_id": n, "n": n % last }).collect::<Vec<_>>());
    let (collection, filter) = (COLLECTION.into(), raw(&doc! { "n": 0 }));
    let remove = Op::Remove { collection, filter, multi: true };
    let mut plan = crate::WritePlan::new(ENV, remove.clone(), None).unwrap().with_documents_examined_max(u64::MAX);
    plan.next(&db.database, 0, &|| false).unwrap();
    assert_eq!(plan.examined().documents, crate::limits::STEP_EXAMINED_MAX);
    assert_eq!(db.write(remove), Ok(OpReply::Removed { removed: 2 }));
}

#[test]
fn a_sample_is_uniform_and_follows_changes() {
    // A gap in the keys, which a random seek would hit most of the time.
    let id = |n: i32| {
        if n < 1000 { Bson::Int32(n) } else { format!("z{n}").into() }
    };
    let db = Fixture::with(&(0..1200).map(|n| doc! { "_id": id(n), "n": n }).collect::<Vec<_>>());
    let sample = |seed| {
        let (collection, pipeline) = (COLLECTION.into(), vec![raw(&doc! { "$sample": { "size": 10 } })]);
        Op::Aggregate { collection, pipeline, seed }
    };
    db.read(&sample(0)).unwrap();
    let (collection, filter) = (COLLECTION.into(), raw(&doc! { "n": { "$lt": 200 } }));
    db.write(Op::Remove { collection, filter, multi: true }).unwrap();
    db.insert(&(1200..1400).map(|n| doc! { "_id": id(n), "n": n }).collect::<Vec<_>>());
    let plan = db.explain(sample(1));
    assert_eq!(plan.get_str("stage").unwrap(), "random cursor");
    assert_eq!(plan.get_i64("documentsExamined").unwrap(), 10);
    assert!(plan.get_i64("keysExamined").unwrap() < 1000, "{plan}");
    let mut drawn = [0; 7];
    for seed in 0..600 {
        let documents = db.documents(&sample(seed)).unwrap();
        let mut numbers: Vec<_> = documents.iter().map(|it| it.get_i32("n").unwrap()).collect();
        numbers.sort_unstable();
        numbers.dedup();
        assert_eq!(numbers.len(), 10);
        for number in numbers {
            drawn[number as usize / 200] += 1;
        }
    }
    assert!(drawn[0] == 0 && drawn[1..].iter().all(|count| (880..1120).contains(count)), "{drawn:?}");
}

#[test]
fn explain_includes_joins_and_a_missing_collection_joins_nothing() {
    let db = orders();
    let join = |from: &str| {
        let lookup = doc! { "from": from, "localField": "_openid", "foreignField": "_openid", "as": "own" };
        aggregate_op(&[doc! { "$limit": 3 }, doc! { "$lookup": lookup }])
    };
    let plan = db.explain(join(COLLECTION));
    assert_eq!(plan.get_i64("documentsExamined").unwrap(), 3 + 15);
    let joined = plan.get_array("joins").unwrap()[0].as_document().unwrap();
    assert_eq!(joined.get_str("index").unwrap(), "_openid_1");
    assert_eq!(joined.get_i64("runs").unwrap(), 3);
    let documents = db.documents(&join("missing")).unwrap();
    assert_eq!(documents[0].get_array("own").unwrap().len(), 0);
}

#[test]
fn a_hint_selects_the_index() {
    let db = orders();
    let hinted = |hint: Bson| count_op(&doc! { "shopId": 7, "status": "done", "$hint": hint });
    let expected = db.read(&count_op(&doc! { "shopId": 7, "status": "done" }));
    for (hint, index) in [
        (Bson::from("status"), Some("status")),
        (doc! { "userId": 1 }.into(), Some("user")),
        (doc! { "$natural": 1 }.into(), None),
    ] {
        assert_eq!(db.explain(hinted(hint.clone())).get_str("index").ok(), index);
        assert_eq!(db.read(&hinted(hint)), expected);
    }
    for (hint, problem) in [("nothing", "matches no index"), ("_openid_1", "omits documents")] {
        let error = db.read(&hinted(hint.into())).unwrap_err();
        assert!(error.message.contains(problem), "{error}");
    }
    db.insert(&[doc! { "_id": "hinted" }]);
    let remove = |hint: &str| {
        db.write(Op::Remove {
            collection: COLLECTION.into(),
            filter: raw(&doc! { "_id": "hinted", "$hint": hint }),
            multi: false,
        })
    };
    assert!(remove("nothing").unwrap_err().message.contains("matches no index"));
    assert_eq!(remove("user"), Ok(OpReply::Removed { removed: 1 }));
    let nested = db.read(&count_op(&doc! { "$or": [{ "$hint": "user" }] }));
    assert!(nested.unwrap_err().message.contains("top level"));
}

#[test]
fn existing_collections_gain_the_owner_index_with_the_feature_level() {
    let db = Fixture::at_level_zero();
    db.create(COLLECTION);
    db.create("_sys.users");
    db.insert(&(0..3000).map(|n| doc! { "_id": n, "_openid": format!("w{n}") }).collect::<Vec<_>>());
    let indexes = |collection: &str| {
        let listed = db.documents(&Op::ListIndexes { collection: collection.into() }).unwrap();
        let describe = |index: &Document| format!("{} {} {}", index["name"], index["state"], index["unique"]);
        listed.iter().map(describe).collect::<Vec<_>>()
    };
    db.finish_builds();
    assert!(indexes(COLLECTION).is_empty());
    db.raise_level();
    db.finish_builds();
    assert_eq!(indexes(COLLECTION), [r#""_openid_1" "ready" false"#]);
    assert!(indexes("_sys.users").is_empty());
    assert_eq!(db.explain(count_op(&doc! { "_openid": "w5" })).get_i64("keysExamined").unwrap(), 1);
    // An app that creates an index of this name gets the one that it asks for.
    db.index("_openid_1", &doc! { "_openid": 1 }, true, IndexOptions::default()).unwrap();
    assert_eq!(indexes(COLLECTION), [r#""_openid_1" "ready" true"#]);
    let (collection, name) = (COLLECTION.into(), "_openid_1".into());
    db.write(Op::DropIndex { collection, name }).unwrap();
    db.finish_builds();
    assert_eq!(indexes(COLLECTION), [r#""_openid_1" "ready" false"#]);
}

#[test]
fn filter_options_and_bit_tests() {
    let names = ["张三", "Anna", "李四", "阿里"];
    let documents =
        (0..).zip(names).map(|(n, name)| doc! { "_id": n, "name": name, "bits": ([5, 6, -1, 8][n as usize]) });
    let db = Fixture::with(&documents.collect::<Vec<_>>());
    db.index("name", &doc! { "name": 1 }, false, IndexOptions::default()).unwrap();
    let ids = |op: Op| -> Vec<i32> { db.documents(&op).unwrap().iter().map(|it| it.get_i32("_id").unwrap()).collect() };
    let (zh, by_name) = (doc! { "$collation": { "locale": "zh" } }, doc! { "name": 1 });
    assert_eq!(ids(find_op(find(&zh, &by_name, 0, None))), [3, 2, 0, 1]);
    assert_eq!(ids(aggregate_op(&[doc! { "$match": &zh }, doc! { "$sort": &by_name }])), [3, 2, 0, 1]);
    assert_eq!(ids(find_op(find(&doc! {}, &by_name, 0, None))), [1, 0, 2, 3]);
    for (filter, expected) in [
        (doc! { "bits": { "$bitsAllSet": [0, 2] } }, vec![0, 2]),
        (doc! { "bits": { "$bitsAllSet": [200] } }, vec![2]),
        (doc! { "bits": { "$bitsAnySet": 9 } }, vec![0, 2, 3]),
        (doc! { "bits": { "$bitsAllClear": 3 } }, vec![3]),
        (doc! { "bits": { "$bitsAnyClear": 6 } }, vec![0, 3]),
        (doc! { "$expr": { "$eq": ["$bits", "$$b"] }, "$let": { "a": 5, "b": { "$add": ["$$a", 1] } } }, vec![1]),
    ] {
        assert_eq!(ids(find_op(find(&filter, &doc! {}, 0, None))), expected, "{filter}");
    }
    let pipeline =
        [doc! { "$match": { "$let": { "n": 2 } } }, doc! { "$limit": 1 }, doc! { "$project": { "_id": "$$n" } }];
    assert_eq!(ids(aggregate_op(&pipeline)), [2]);
    for refused in [
        doc! { "$collation": { "locale": "zh", "strength": 1 } },
        doc! { "$collation": { "locale": "zh" }, "name": { "$gt": "李" } },
        doc! { "$let": { "a": "$bits" } },
        doc! { "$let": { "a": "x".repeat(1 << 20) }, "$expr": vec!["$$a"; 100] },
        doc! { "bits": { "$bitsAllSet": -1 } },
    ] {
        assert!(db.read(&count_op(&refused)).is_err(), "{refused}");
    }
}

const FIELDS: [&str; 3] = ["a", "b", "c"];

fn value(random: &mut StdRng, arrays: bool) -> Bson {
    match random.random_range(0..16) {
        0 => Bson::Null,
        1 => f64::NAN.into(),
        2 => [f64::NEG_INFINITY, -0.0, 1.0, 2.5].choose(random).copied().unwrap().into(),
        3 => Bson::Int64((1 << 53) + random.random_range(0..3)),
        4..=6 => ["", "x", "x\0", "y"].choose(random).copied().unwrap().into(),
        7 => DateTime::from_millis(random.random_range(254..257)).into(),
        8 if arrays => (0..random.random_range(0..3)).map(|_| value(random, false)).collect(),
        _ => random.random_range(0..4).into(),
    }
}

fn filter(random: &mut StdRng, depth: u32) -> Document {
    let mut conditions = Document::new();
    for _ in 0..random.random_range(u32::from(depth > 0)..3) {
        let field = *["a", "a", "b", "b", "c", "_id"].choose(random).unwrap();
        let operator = *["$eq", "$eq", "$lt", "$lte", "$gt", "$gte", "$ne"].choose(random).unwrap();
        let values: Vec<_> = (0..3).map(|_| value(random, false)).collect();
        match random.random_range(0..8) {
            0 | 1 if depth < 2 => conditions.insert("$or", vec![filter(random, depth + 1), filter(random, depth + 1)]),
            2 | 3 => conditions.insert(field, doc! { "$in": values }),
            4 => conditions.insert(field, doc! { "$gte": &values[0], "$lt": &values[1] }),
            _ => conditions.insert(field, doc! { operator: &values[0] }),
        };
    }
    conditions
}

fn keys(random: &mut StdRng, count: usize) -> Document {
    let fields: Vec<_> = FIELDS.sample(random, count).collect();
    let key = |field: &&str| ((*field).to_owned(), Bson::Int32(*[1, -1].choose(random).unwrap()));
    fields.into_iter().map(key).collect()
}

#[test]
fn every_candidate_plan_gives_the_result_of_a_scan() {
    let mut stages = std::collections::BTreeSet::new();
    for seed in 0..12 {
        let random = &mut StdRng::seed_from_u64(seed);
        let document = |id: i32| {
            let mut document = doc! { "_id": id };
            for field in FIELDS {
                if random.random_bool(0.9) {
                    document.insert(field, value(random, field == "a" && seed % 3 == 0));
                }
            }
            document
        };
        let db = Fixture::with(&(0..120).map(document).collect::<Vec<_>>());
        for number in 0..5 {
            let (count, sparse) = (random.random_range(1..4), random.random_bool(0.2));
            let (mut keys, unique) = (keys(random, count), number == 0);
            if unique {
                keys.insert("_id", 1);
            }
            let options = IndexOptions { sparse, ..IndexOptions::default() };
            db.index(&format!("i{number}"), &keys, unique, options).unwrap();
        }
        for _ in 0..120 {
            let (filter, count) = (filter(random, 0), random.random_range(0..3));
            let mut sort = keys(random, count);
            // A total order, so that results can be compared.
            sort.insert("_id", *[1, -1].choose(random).unwrap());
            let limit = random.random_bool(0.7).then(|| random.random_range(1..8));
            let mut find = find(&filter, &sort, random.random_range(0..4), limit);
            if random.random_bool(0.3) {
                find.projection = raw(&doc! { *FIELDS.choose(random).unwrap(): 1 });
            }
            if count == 0 && sort["_id"] == 1.into() && random.random_bool(0.5) {
                find.after = crate::write::encode_id(40.into()).unwrap();
            }
            let context = format!("seed {seed}: {filter} sorted by {sort}, {find:?}");
            let compare = |snapshot: &Snapshot<'_>| compare_plans(snapshot, &find, &context, &mut stages);
            db.database.with_snapshot(&Budget::new(&|| false), 0, compare).unwrap();
        }
    }
    for stage in ["index scan", "index merge", "index union", "id lookup", "id range scan", "covered"] {
        assert!(stages.contains(stage), "no case had the stage {stage}");
    }
}

fn compare_plans(
    snapshot: &Snapshot<'_>,
    find: &FindOp,
    context: &str,
    stages: &mut std::collections::BTreeSet<String>,
) -> Result<()> {
    let collection = snapshot.catalog.require(ENV, COLLECTION)?;
    for query in [Query::parse(find, 0, 1000)?, Query::counting(parse_filter(&find.filter, 0)?)?] {
        let result = |mut scan: Scan<'_>| match query.is_count {
            true => (scan.count(&query).unwrap(), executor::Found::default()),
            false => (0, executor::find(&mut scan, &query).unwrap()),
        };
        let scan = |plan| Scan::new(snapshot, collection, plan, &query);
        let expected = result(scan(Plan::new(whole(collection), query.id_order())));
        assert_eq!(result(snapshot.plan(collection, &query)?), expected, "{context}");
        let indexes = usable(collection, &query.filter);
        let indexes = indexes.map(|(at, index)| Bounds::of(index, &query.filter).plan(at, index, &query));
        for plan in
            indexes.chain(special::union(snapshot, collection, &query, false)?).chain([by_id(collection, &query)])
        {
            let described = crate::explain::describe_access(collection, &plan.access);
            stages.insert(described.get_str("stage").unwrap().to_owned());
            stages.extend(plan.covered.then(|| "covered".to_owned()));
            assert_eq!(result(scan(plan.clone())), expected, "{context} by {plan:?}");
        }
    }
    Ok(())
}
