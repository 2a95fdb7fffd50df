//! A seeded property test: two databases get the same operations, and only one has automatic indexes. Their replies must be equal
//! byte for byte.

use bson::{Bson, Document, bson, doc};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};

use crate::advice::Advice;
use crate::fixture::{COLLECTION, Fixture, aggregate_op, count_op, fields, find, find_op, raw};
use crate::op::{FindOp, IndexOptions, Op, OpReply, UpdateOp};

const PATHS: [&str; 4] = ["a", "b", "c", "n.x"];

struct Generator {
    random: StdRng,
    /// The share of values that are not plain.
    odd_share: f64,
    /// With few distinct values, most sort keys are equal.
    distinct: i32,
}

impl Generator {
    fn below(&mut self, end: i32) -> i32 {
        self.random.random_range(0..end)
    }

    fn path(&mut self) -> &'static str {
        PATHS.choose(&mut self.random).unwrap()
    }

    fn value(&mut self, path: &str) -> Bson {
        let n = self.below(if path == "c" { self.distinct } else { 8 });
        if !self.random.random_bool(self.odd_share) {
            return if path == "b" { format!("t{n}").into() } else { n.into() };
        }
        match self.below(40) {
            0 => "t".repeat(17_000).into(),
            1 => (0..200).collect::<Vec<_>>().into(),
            2..6 => Bson::Null,
            6..9 => bson!([]),
            9..13 => f64::from(n).into(),
            13 => f64::NAN.into(),
            14..17 => bson!({ "x": n }),
            _ => vec![self.value(path), self.value(path)].into(),
        }
    }

    fn document(&mut self) -> Document {
        let mut document = doc! { "_id": format!("{:09}", self.below(1_000_000_000)) };
        let mut paths = PATHS;
        paths.shuffle(&mut self.random);
        for path in paths {
            let value = self.value(path);
            match (path, self.below(20)) {
                (_, 0) => None,
                ("n.x", 1) if self.odd_share > 0.0 => document.insert("n", bson!([{ "x": value }, {}, 1])),
                ("n.x", _) => document.insert("n", doc! { "x": value }),
                _ => document.insert(path, value),
            };
        }
        document
    }

    fn condition(&mut self) -> Document {
        let path = self.path();
        let (one, other) = (self.value(path), self.value(path));
        match self.below(16) {
            0 => doc! { path: null },
            1 => doc! { path: { "$ne": one } },
            2 => doc! { path: { "$gte": one, "$lt": other } },
            3 => doc! { path: { "$gt": one } },
            4 => doc! { path: { "$all": [one, other] } },
            5 => doc! { path: { "$elemMatch": { "$lte": one } } },
            6 => doc! { "b": { "$regex": "^t1" } },
            7 => doc! { "$or": [self.condition(), self.condition()] },
            8 => doc! { "$expr": { "$eq": [format!("${path}"), { "$literal": one }] } },
            9 | 10 => doc! { path: { "$in": [one, other] } },
            _ => doc! { path: one },
        }
    }

    fn keys(&mut self, count: i32) -> Document {
        let key = |_| {
            let path = if self.below(12) == 0 { "_id" } else { self.path() };
            (path.to_owned(), Bson::from(1 - 2 * self.below(2)))
        };
        (0..count).map(key).collect()
    }

    fn op(&mut self, sorts: &[Document]) -> Op {
        let conditions = [0, 1, 1, 1, 2][self.below(5) as usize];
        let filter: Document = (0..conditions).flat_map(|_| self.condition()).collect();
        let (sort, path) = (sorts.choose(&mut self.random).unwrap(), self.path());
        let (skip, limit) = (self.below(3) * 2, 1 + self.below(6));
        let page = find(&filter, sort, skip as u64, Some(limit as u64));
        let (collection, first) = (COLLECTION.to_owned(), doc! { "$match": &filter });
        let join = doc! { "from": COLLECTION, "localField": path, "foreignField": self.path(), "as": "j" };
        match self.below(16) {
            0 => Op::Insert { collection, documents: vec![raw(&self.document())] },
            1 => Op::Remove { collection, filter: raw(&filter), multi: conditions == 2 },
            2 | 3 => {
                let multi = conditions == 2;
                let update = UpdateOp {
                    filter: raw(&filter),
                    update: raw(&doc! { "$set": { path: self.value(path) } }),
                    sort: if multi { raw(&doc! {}) } else { raw(sort) },
                    multi,
                    ..UpdateOp::default()
                };
                Op::Update { collection, update }
            }
            4 | 5 => count_op(&filter),
            6 => aggregate_op(&[first, doc! { "$group": { "_id": format!("${path}") } }]),
            7 => aggregate_op(&[first, doc! { "$limit": 2 }, doc! { "$lookup": join }]),
            8 => aggregate_op(&[first, doc! { "$sort": sort }, doc! { "$skip": skip }, doc! { "$limit": limit }]),
            9 => aggregate_op(&[first, doc! { "$sort": sort }]),
            10 => find_op(FindOp { projection: raw(&doc! { "b": 1, path: 1 }), ..page }),
            11 | 12 => find_op(FindOp { sort: raw(&doc! {}), ..page }),
            _ => find_op(page),
        }
    }
}

/// Returns how often an automatic index was used.
fn compare(seed: u64) -> u64 {
    let mut generator = Generator {
        random: StdRng::seed_from_u64(seed),
        odd_share: [0.0, 0.03, 0.25][seed as usize % 3],
        distinct: [3, 10_000][seed as usize / 2 % 2],
    };
    let documents: Vec<_> = (0..160).map(|_| generator.document()).collect();
    let (plain, indexed) = (Fixture::with(&documents), Fixture::with(&documents));
    let sorts = [doc! { "c": -1 }, generator.keys(1), generator.keys(2)];
    if seed % 2 == 1 {
        for (name, keys) in [("one", doc! { "c": 1 }), ("two", generator.keys(2))] {
            let declare = |db: &Fixture| db.index(name, &keys, false, IndexOptions::default());
            assert_eq!(declare(&plain), declare(&indexed));
        }
    }
    for keys in [doc! { "a": 1, "c": -1 }, generator.keys(1), generator.keys(3)] {
        indexed.request_index(fields(&keys), None);
    }
    for step in 0..150 {
        let mut op = generator.op(&sorts);
        for _page in 0..3 {
            let run = |db: &Fixture| match op {
                Op::Insert { .. } | Op::Update { .. } | Op::Remove { .. } => db.write(op.clone()),
                _ => db.read(&op),
            };
            let (reply, findings) = (run(&indexed), indexed.findings.take());
            assert!(
                reply == run(&plain),
                "seed {seed}, step {step}: {:?}",
                indexed.documents(&Op::Explain(op.clone().into()))
            );
            for finding in findings {
                if let Advice::Create(mut indexes) = finding.advice {
                    indexed.request_index(indexes.remove(0), None);
                }
            }
            match (reply, &mut op) {
                (Ok(OpReply::Found { next, .. }), Op::Find { find, .. }) if !next.is_empty() => {
                    find.after = next;
                }
                _ => break,
            }
        }
        if step % 5 == 4 {
            indexed.finish_builds();
        }
    }
    let all = aggregate_op(&[]);
    assert!(plain.read(&all).unwrap() == indexed.read(&all).unwrap(), "seed {seed}");
    let indexes = indexed.database.automatic_indexes().unwrap();
    indexes.iter().map(|index| index.uses).sum()
}

/// `YUNBASE_TEST_SEEDS` sets the number of seeds.
#[test]
fn automatic_indexes_change_no_answer_and_refuse_no_write() {
    let seeds = std::env::var("YUNBASE_TEST_SEEDS").map_or(12, |count| count.parse().unwrap());
    let uses: u64 = (0..seeds).map(compare).sum();
    assert!(uses > 40 * seeds, "only {uses} queries used an automatic index");
}
