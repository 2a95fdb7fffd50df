//! A seeded property test: rearranged pipelines, seeks for groups, keys that prove a match and remembered stretches give the answer of the plain
//! execution, byte for byte.

use std::collections::BTreeMap;

use bson::{Bson, Document, bson, doc};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::fixture::{COLLECTION, ENV, Fixture, aggregate_op, count_op, fields, find, find_op, raw};
use crate::op::{FindOp, IndexOptions, Op, UpdateOp};
use crate::query::Budget;
use crate::read::Snapshot;
use crate::write::encode_id;

struct Generator {
    random: StdRng,
    /// The share of values that are null, missing or of another type.
    odd_share: f64,
}

impl Generator {
    fn below(&mut self, end: i32) -> i32 {
        self.random.random_range(0..end)
    }

    fn one_of<T: Clone>(&mut self, options: &[T]) -> T {
        options.choose(&mut self.random).unwrap().clone()
    }

    fn sign(&mut self) -> i32 {
        self.one_of(&[1, -1])
    }

    /// `g` and `k` have long runs of equal values, and `at` short ones.
    fn value(&mut self, path: &str) -> Bson {
        let n = self.below(match path {
            "at" => 40,
            "k" => 3,
            _ => 6,
        });
        match self.random.random_bool(self.odd_share) {
            true => self.one_of(&[Bson::Null, f64::from(n).into(), n.into(), f64::NAN.into(), bson!({ "x": n })]),
            false if path == "g" => format!("g{n}").into(),
            false => n.into(),
        }
    }

    fn document(&mut self, id: i32) -> Document {
        let tags: Vec<_> = (0..self.below(4)).map(|_| self.value("tags")).collect();
        let items: Vec<_> = (0..self.below(3)).map(|_| doc! { "x": self.value("x"), "y": self.value("y") }).collect();
        let mut document = doc! { "_id": id, "tags": &tags, "items": items };
        if self.random.random_bool(self.odd_share) {
            document.insert("tags", self.one_of(&[bson!([tags]), bson!(2), Bson::Null]));
        }
        for path in ["g", "k", "at"] {
            if !self.random.random_bool(self.odd_share) {
                document.insert(path, self.value(path));
            }
        }
        document
    }

    fn condition(&mut self) -> Document {
        let path = self.one_of(&["g", "k", "k", "at", "tags", "tags", "items.x", "items.y"]);
        let (one, other) = (self.value(path), self.value(path));
        match self.below(13) {
            0 => doc! { path: { "$gte": one, "$lte": other } },
            1 => doc! { path: { "$gt": one } },
            2 => doc! { path: { "$all": [one, other] } },
            3 => doc! { "$or": [{ path: one }, { path: { "$lt": other } }] },
            4 => doc! { "$expr": { "$eq": [format!("${path}"), { "$literal": one }] } },
            5 | 6 => doc! { path: { "$in": [one, other] } },
            7 => doc! { path: { "$ne": one } },
            8 => doc! { path: { "$nin": [one, Bson::Null], "$ne": other } },
            _ => doc! { path: one },
        }
    }

    fn filter(&mut self) -> Document {
        match self.below(5) {
            0 | 1 => doc! {},
            2 | 3 => self.condition(),
            _ => doc! { "$and": [self.condition(), self.condition()] },
        }
    }

    fn sort(&mut self) -> Document {
        let paths = self.one_of(&["at", "at", "g at", "g at", "at g", "g", "k", "_id", "at _id", "k at"]);
        self.signed(paths)
    }

    fn signed(&mut self, paths: &str) -> Document {
        paths.split(' ').map(|path| (path.to_owned(), Bson::from(self.sign()))).collect()
    }

    /// Stages that a sort or a count may pass, and some that it may not.
    fn passed(&mut self) -> Vec<Document> {
        let foreign = self.one_of(&["_id", "_id", "at", "tags"]);
        let join = doc! { "$lookup": { "from": COLLECTION, "localField": "at", "foreignField": foreign, "as": "j" } };
        let unwind =
            |path: &str, keeps: bool| doc! { "$unwind": { "path": path, "preserveNullAndEmptyArrays": keeps } };
        let options = [
            vec![join.clone()],
            vec![join.clone(), unwind("$j", true)],
            vec![join.clone(), unwind("$j", false)],
            vec![join, doc! { "$match": { "j.k": 1 } }],
            vec![unwind("$tags", true)],
            vec![unwind("$tags", false)],
            vec![doc! { "$addFields": { "n": "$k" } }],
            vec![doc! { "$addFields": { "at": "$k" } }],
            vec![doc! { "$project": { "at": 1, "g": 1, "tags": 1 } }],
        ];
        (0..=self.below(2)).flat_map(|_| self.one_of(&options)).collect()
    }

    /// A kind of pipeline, and its stages after the filter.
    fn stages(&mut self) -> (&'static str, Vec<Document>) {
        let key = self.one_of(&[bson!("$g"), bson!("$g"), bson!("$k"), Bson::Null]);
        let (skip, limit) = (doc! { "$skip": self.below(3) * 9 }, doc! { "$limit": 1 + self.below(25) });
        let after = self.one_of(&[vec![], vec![doc! { "$sort": { "_id": 1 } }]]);
        match self.below(13) {
            0..3 => ("page", [self.passed(), vec![doc! { "$sort": self.sort() }, skip, limit]].concat()),
            3..6 => {
                let end = self.one_of(&["$first", "$last"]);
                let group = doc! { "_id": key, "one": { "$first": "$_id" }, "other": { end: "$$ROOT" } };
                ("ends", vec![doc! { "$sort": self.sort() }, doc! { "$group": group }])
            }
            6 => {
                let end = self.one_of(&["$min", "$max"]);
                let group = doc! { "_id": key, "one": { "$max": "$at" }, "other": { end: "$at" } };
                ("extremes", [vec![doc! { "$group": group }], after].concat())
            }
            7 => {
                let path = self.one_of(&["g", "k", "tags"]);
                let (field, keeps) = (format!("${path}"), self.below(2) == 0);
                let mut stages = vec![doc! { "$unwind": { "path": &field, "preserveNullAndEmptyArrays": keeps } }];
                stages.extend(self.one_of(&[None, Some(doc! { "$match": { path: { "$exists": true } } })]));
                ("elements", [stages, vec![doc! { "$group": { "_id": field } }], after].concat())
            }
            8 => {
                let count = self.one_of(&[doc! { "$count": "n" }, doc! { "$group": { "_id": 7, "n": { "$sum": 1 } } }]);
                ("count", [self.passed(), vec![count]].concat())
            }
            9 => ("unsorted", vec![skip, limit]),
            _ => {
                let (end, other) = (self.one_of(&["$first", "$last"]), self.one_of(&["$first", "$first", "$last"]));
                let group = doc! { "_id": key, "at": { end: "$at" }, "k": { other: "$k" }, "id": { "$first": "$_id" } };
                let paths = self.one_of(&["at", "at", "at", "_id", "at _id", "k at", "id"]);
                let (top, limit) = (self.signed(paths), doc! { "$limit": 1 + self.below(4) });
                let skip = doc! { "$skip": self.below(2) };
                (
                    "top",
                    vec![doc! { "$sort": self.sort() }, doc! { "$group": group }, doc! { "$sort": top }, skip, limit],
                )
            }
        }
    }

    /// A write to a collection of `count` documents whose `at` is about their `_id`.
    fn write(&mut self, count: i32) -> Op {
        let (collection, id, at) = (COLLECTION.into(), self.below(count), self.below(count));
        match self.below(3) {
            0 => Op::Remove { collection, filter: raw(&doc! { "_id": { "$gte": id, "$lt": id + 30 } }), multi: true },
            kind => {
                // The upserts add the lowest and the highest `_id`s.
                let id = if kind == 1 { id } else { self.one_of(&[-id, count + id]) };
                let update = raw(&doc! { "$set": { "at": at, "k": 1, "n": -id, "tags": [at, at + 200] } });
                let update = UpdateOp { filter: raw(&doc! { "_id": id }), update, upsert: true, ..UpdateOp::default() };
                Op::Update { collection, update }
            }
        }
    }

    /// A page in `_id` order of a long range in such a collection.
    fn page(&mut self, count: i32) -> Op {
        let from = self.below(count / 2);
        let range = doc! { "$gte": from, "$lt": from + count / 4 + self.below(count) };
        let filter = match self.below(6) {
            0 => doc! { "k": { "$in": [0, 1] }, "at": range },
            1 => doc! { "n": { "$lte": -from } },
            2 => doc! { "tags": { "$gte": from } },
            3 => doc! { "$or": [{ "at": range }, { "n": { "$lt": -from - 300 } }] },
            _ => doc! { "at": range },
        };
        let (skip, limit) = (self.one_of(&[0, 0, 150]), Some(self.one_of(&[1, 5, 20])));
        find_op(match self.below(4) {
            0 => find(&filter, &doc! { "_id": -1 }, skip, limit),
            1 => FindOp { after: encode_id(self.below(count).into()).unwrap(), ..find(&filter, &doc! {}, skip, limit) },
            _ => find(&filter, &doc! {}, skip, limit),
        })
    }
}

/// Adds, for each kind of query, how often it examined fewer documents than the plain execution.
fn compare(seed: u64, savings: &mut BTreeMap<&'static str, u64>) {
    let mut generator = Generator { random: StdRng::seed_from_u64(seed), odd_share: [0.0, 0.08][seed as usize % 2] };
    let documents: Vec<_> = (0..120).map(|id| generator.document(id)).collect();
    let (bare, db) = (Fixture::with(&documents), Fixture::with(&documents));
    for paths in ["at", "g at", "k at", "k g at", "g", "tags", "tags at", "items.x items.y", "k tags"] {
        let keys = generator.signed(paths);
        let options = IndexOptions { sparse: generator.below(10) == 0, ..IndexOptions::default() };
        match generator.below(6) {
            0 => {}
            1 => db.request_index(fields(&keys), None),
            _ => db.index(&paths.replace([' ', '.'], "_"), &keys, false, options).unwrap(),
        }
    }
    db.finish_builds();
    let run = |db: &Fixture, op: &Op, optimize: bool| {
        let budget = Budget { optimize, ..Budget::new(&|| false) };
        (db.database.read(ENV, op, &budget, 0).unwrap(), budget.examined.get().documents)
    };
    for _ in 0..60 {
        let (filter, (kind, stages)) = (generator.filter(), generator.stages());
        let pipeline = [vec![doc! { "$match": &filter }], stages].concat();
        // The ties of a leading sort depend on the indexes. No other answer does.
        let plain = if matches!(kind, "ends" | "top") { &db } else { &bare };
        for (kind, op, plain) in [
            (kind, aggregate_op(&pipeline), plain),
            ("keys", count_op(&filter), &bare),
            ("find", find_op(find(&filter, &doc! {}, 2, Some(5))), &bare),
        ] {
            let ((found, examined), (expected, plain_examined)) = (run(&db, &op, true), run(plain, &op, false));
            assert!(found == expected, "seed {seed}, {kind}: {pipeline:?} by {}", db.explain(op));
            *savings.entry(kind).or_default() += u64::from(examined < plain_examined);
        }
    }
}

/// `YUNBASE_TEST_SEEDS` sets the number of seeds.
#[test]
fn rewrites_and_seeks_give_the_plain_answer() {
    let seeds = std::env::var("YUNBASE_TEST_SEEDS").map_or(12, |count| count.parse().unwrap());
    let mut savings = BTreeMap::new();
    for seed in 0..seeds {
        compare(seed, &mut savings);
    }
    assert!(savings.values().all(|count| *count > 0), "{savings:?}");
}

#[test]
fn remembered_stretches_give_the_plain_page_beside_writes() {
    const COUNT: i32 = 1200;
    let seeds = std::env::var("YUNBASE_TEST_SEEDS").map_or(2, |count| count.parse().unwrap());
    let mut savings = 0;
    for seed in 0..seeds {
        let mut generator = Generator { random: StdRng::seed_from_u64(seed), odd_share: 0.0 };
        let document = |id: i32| {
            let at = id + generator.below(40);
            doc! { "_id": id, "at": at, "k": id % 3, "n": -id, "tags": [at, at + 9] }
        };
        let documents: Vec<_> = (0..COUNT).map(document).collect();
        let (bare, db) = (Fixture::with(&documents), Fixture::with(&documents));
        for (paths, unique) in [("at", false), ("k at", false), ("n", true)] {
            db.index(&paths.replace(' ', "_"), &generator.signed(paths), unique, IndexOptions::default()).unwrap();
        }
        db.request_index(fields(&doc! { "tags": 1 }), None);
        db.finish_builds();
        for _ in 0..30 {
            let (page, write) = (generator.page(COUNT), generator.write(COUNT));
            let before = bare.read(&page).unwrap();
            bare.write(write.clone()).unwrap();
            let after = bare.read(&page).unwrap();
            // A view from before the write and views from after it take turns, so each meets what the others remember.
            let alternate = |old: &Snapshot<'_>| {
                db.write(write).unwrap();
                let mut keys = Vec::new();
                for _ in 0..2 {
                    assert!(old.read(ENV, &page)? == before, "seed {seed}: {page:?}");
                    let budget = Budget::new(&|| false);
                    assert!(db.database.read(ENV, &page, &budget, 0)? == after, "seed {seed}: {page:?}");
                    keys.push(budget.examined.get().keys);
                }
                Ok(keys[1] < keys[0])
            };
            savings += u64::from(db.database.with_snapshot(&Budget::new(&|| false), 0, alternate).unwrap());
        }
    }
    assert!(savings > 0);
}

#[test]
fn a_second_index_rules_out_only_what_the_filter_does() {
    let seeds = std::env::var("YUNBASE_TEST_SEEDS").map_or(4, |count| count.parse().unwrap());
    let mut savings = 0;
    for seed in 0..seeds {
        let mut generator =
            Generator { random: StdRng::seed_from_u64(seed), odd_share: [0.0, 0.08][seed as usize % 2] };
        let mut documents: Vec<_> = (0..120).map(|id| generator.document(id)).collect();
        // The store in memory has every document at hand, except a large one.
        for document in documents.iter_mut().filter(|_| generator.below(4) > 0) {
            document.insert("text", "x".repeat(17 << 10));
        }
        let (bare, db) = (Fixture::with(&documents), Fixture::with(&documents));
        for path in ["g", "k"] {
            let mut keys = generator.signed(path);
            db.index(path, &keys, false, IndexOptions::default()).unwrap();
            keys.insert("at", 1);
            db.index(&format!("{path}_at"), &keys, false, IndexOptions::default()).unwrap();
        }
        for _ in 0..60 {
            let owners = vec![generator.value("g"), generator.value("g")];
            let owner = generator.one_of(&[owners[0].clone(), bson!({ "$in": &owners })]);
            let filter = doc! { "g": owner, "k": generator.value("k"), "$and": [generator.filter()] };
            let sort = generator.one_of(&[doc! {}, doc! { "at": 1, "_id": 1 }, doc! { "at": -1, "_id": -1 }]);
            let op = find_op(find(&filter, &sort, generator.one_of(&[0, 2]), Some(generator.one_of(&[1, 3, 20]))));
            let budget = Budget::new(&|| false);
            assert!(db.database.read(ENV, &op, &budget, 0) == bare.read(&op), "seed {seed}: {op:?}");
            savings += u64::from(budget.examined.get().documents < budget.examined.get().keys);
        }
    }
    assert!(savings > 0);
}
