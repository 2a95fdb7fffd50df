//! Mixes a mistake with customers' writes, corrections by hand and an erasure, and undoes it in pages, with more writes in between and interruptions.
//!
//! The model is a second collection that gets every write except the mistake. A document without a conflict must end as it is there,
//! and one with a conflict as it would be without the undo.

use std::collections::{BTreeMap, BTreeSet};

use bson::{Bson, Document, doc};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_bytes::ByteBuf;

use super::Author;
use super::tests::{Report, Shop, counting, insert, remove, undo_of, update};
use crate::op::{IndexOptions, Op};

const DOCUMENTS: i32 = 40;
const MISTAKE: u64 = 1;

struct Run {
    random: StdRng,
    real: Shop,
    /// Never sees the mistake.
    ideal: Shop,
    /// Never sees the undo.
    untouched: Shop,
    operation: u64,
    /// Documents whose field `price` or `size.w` the mistake has written, and those that it has removed.
    written: BTreeSet<(i32, &'static str)>,
    removed: BTreeSet<i32>,
    /// Documents in which another write has met the mistake.
    contested: BTreeSet<i32>,
    erased: BTreeSet<i32>,
}

fn shop() -> Shop {
    let good = |id: i32| {
        doc! { "_id": id, "_openid": format!("u{id}"), "no": id, "price": 10, "stock": 50, "size": { "w": 1, "h": 2 } }
    };
    let shop = Shop::with(&(0..DOCUMENTS).map(good).collect::<Vec<_>>());
    let options = IndexOptions::default();
    shop.fixture.index("no", &doc! { "no": 1 }, true, options).unwrap();
    shop
}

fn by_id(shop: &Shop) -> BTreeMap<i32, BTreeMap<String, Bson>> {
    let documents = shop.documents().into_iter();
    let keyed = |one: Document| (one.get_i32("_id").unwrap(), one.into_iter().collect());
    documents.map(keyed).collect()
}

impl Run {
    fn mistake(&mut self) {
        let id = self.random.random_range(0..DOCUMENTS);
        let is_fresh = !self.written.iter().any(|(written, _)| *written == id);
        if !is_fresh || !by_id(&self.real).contains_key(&id) {
            return;
        }
        let filter = doc! { "_id": id };
        let (op, field) = match self.random.random_range(0..4) {
            0 => (remove(&filter), ""),
            1 => (update(&filter, &doc! { "$unset": { "size.w": "" } }), "size.w"),
            _ => (update(&filter, &doc! { "$set": { "price": 1, "stock": 999 } }), "price"),
        };
        self.written.insert((id, field));
        self.removed.extend(field.is_empty().then_some(id));
        for shop in [&self.real, &self.untouched] {
            shop.write(MISTAKE, op.clone()).unwrap();
        }
    }

    /// Every value that it writes is new, so no write is without effect.
    fn customer(&mut self, is_undoing: bool) {
        self.operation += 1;
        let (id, value) = (self.random.random_range(0..DOCUMENTS), self.operation as i32);
        let filter = doc! { "_id": id };
        let set = |field: &str| update(&filter, &doc! { "$set": { field: value } });
        let (op, field): (Op, _) = match self.random.random_range(0..12) {
            _ if self.removed.contains(&id) && is_undoing => return,
            // It takes the unique value of a removed document.
            0 if self.removed.contains(&id) && !self.erased.contains(&id) => {
                self.contested.insert(id);
                let taker = insert(&doc! { "_id": 1000 + id, "no": id });
                for shop in [&self.real, &self.untouched] {
                    let _ = shop.write(self.operation, taker.clone());
                }
                return;
            }
            1 if !is_undoing => return self.erase(id),
            _ if self.removed.contains(&id) => return,
            8 if self.written.contains(&(id, "price")) => return self.correct(id),
            2 => (remove(&filter), ""),
            3 => (set("price"), "price"),
            4 => (set("size.w"), "size.w"),
            5..=7 => (set("size.h"), "size.h"),
            _ => (update(&filter, &doc! { "$inc": { "stock": -1 } }), "stock"),
        };
        let meets = |(written, its): &(i32, &str)| *written == id && (field.is_empty() || *its == field);
        self.contested.extend(self.written.iter().any(meets).then_some(id));
        for shop in [&self.real, &self.ideal, &self.untouched] {
            shop.write(self.operation, op.clone()).unwrap();
        }
    }

    /// An operator counts the stock that the mistake has overwritten.
    fn correct(&mut self, id: i32) {
        self.contested.insert(id);
        let author = Author { operation: self.operation, origin: "operator:ann".to_owned(), on_behalf: String::new() };
        let op = update(&doc! { "_id": id }, &doc! { "$set": { "stock": self.operation as i32 } });
        for shop in [&self.real, &self.ideal, &self.untouched] {
            shop.write_as(author.clone(), op.clone()).unwrap();
        }
    }

    fn erase(&mut self, id: i32) {
        self.erased.insert(id);
        for shop in [&self.real, &self.ideal, &self.untouched] {
            shop.write(self.operation, remove(&doc! { "_id": id })).unwrap();
        }
        self.real.forget(&format!("u{id}"));
    }

    /// Undoes the mistake, and starts again after an interruption. Returns the conflicts of the last, complete pass.
    fn undo(&mut self) -> BTreeSet<i32> {
        let undo = counting("stock", undo_of(MISTAKE));
        let (mut from, mut report) = (ByteBuf::new(), Report::default());
        loop {
            let plan = self.real.plan(&undo, &from).unwrap();
            for _ in 0..self.random.random_range(0..4) {
                self.customer(true);
            }
            self.real.carry_out(&undo, &plan, &mut report);
            from = plan.next;
            if self.random.random_ratio(1, 6) {
                (from, report) = Default::default();
            } else if from.is_empty() {
                let conflicts = report.conflicts.iter();
                return conflicts.map(|(id, ..)| id.as_i32().unwrap()).collect();
            }
        }
    }
}

#[test]
fn an_undo_leaves_the_documents_as_if_the_mistake_had_not_happened() {
    let mut all_conflicts = 0;
    for seed in 0..25 {
        let mut run = Run {
            random: StdRng::seed_from_u64(seed),
            real: shop(),
            ideal: shop(),
            untouched: shop(),
            operation: 2000,
            written: BTreeSet::new(),
            removed: BTreeSet::new(),
            contested: BTreeSet::new(),
            erased: BTreeSet::new(),
        };
        for _ in 0..30 {
            run.mistake();
            for _ in 0..run.random.random_range(0..5) {
                run.customer(false);
            }
        }
        let certain: BTreeSet<i32> = run.contested.difference(&run.erased).copied().collect();
        let conflicts = run.undo();
        assert!(conflicts.is_superset(&certain), "seed {seed}: {conflicts:?} lacks some of {certain:?}");
        assert!(conflicts.is_subset(&run.contested), "seed {seed}: {conflicts:?} has more than {:?}", run.contested);
        let (real, ideal, untouched) = (by_id(&run.real), by_id(&run.ideal), by_id(&run.untouched));
        for id in (0..DOCUMENTS).chain(1000..1000 + DOCUMENTS) {
            let expected = match conflicts.contains(&id) || id >= 1000 {
                true => &untouched,
                false => &ideal,
            };
            assert_eq!(real.get(&id), expected.get(&id), "seed {seed}, document {id}");
        }
        all_conflicts += conflicts.len();
    }
    assert!(all_conflicts > 50, "only {all_conflicts} conflicts were tried");
}
