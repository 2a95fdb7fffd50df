//! Tests of large arrays, of which a history records only the differing elements, and which an undo treats as single values.

use bson::{Bson, Document, doc};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::tests::{Report, Shop, insert, remove, undo_of, update};
use super::*;
use crate::fixture::{COLLECTION, Fixture, raw};

fn users(count: usize) -> Vec<String> {
    (0..count).map(|n| format!("user-{n:020}")).collect()
}

fn post(likes: &[String]) -> Document {
    doc! { "_id": 0, "votes": { "likes": likes.to_vec(), "count": 0 } }
}

fn like(shop: &Shop, operation: u64, user: &str) {
    shop.set(operation, 0, &doc! { "$push": { "votes.likes": user }, "$inc": { "votes.count": 1 } });
}

fn overwriting(mut undo: Undo) -> Undo {
    undo.resolutions.overwrites = true;
    undo
}

#[test]
fn appends_record_only_their_elements_and_are_undone_together() {
    let shop = Shop::with(&[post(&users(1000))]);
    // Recorded whole, 15 of these would exceed the budget.
    for n in 0..200 {
        like(&shop, 1, &format!("new-{n}"));
    }
    shop.trim(false);
    let changes = shop.changes_of(0);
    let votes = |likes: &[&str], count: i32| raw(&doc! { "votes": { "likes": likes.to_vec(), "count": count } });
    assert_eq!((&changes[0].before, &changes[0].after), (&votes(&[], 199), &votes(&["new-199"], 200)));
    assert_eq!((changes.len(), &changes[0].partial_arrays), (201, &vec!["votes.likes".to_owned()]));

    let liked = shop.documents();
    assert_eq!(shop.undo(&undo_of(1)).unwrap().counts.reverted, 1);
    assert_eq!(shop.documents(), [post(&users(1000))]);
    shop.undo(&undo_of(1001)).unwrap();
    assert_eq!(shop.documents(), liked);
}

#[test]
fn a_later_change_of_the_array_is_a_conflict_also_after_the_plan() {
    let shop = Shop::with(&[post(&users(100))]);
    like(&shop, 1, "mistake");
    let undo = Undo { fields: vec!["votes.likes".to_owned()], ..undo_of(1) };
    let plan = shop.plan(&undo, &ByteBuf::new()).unwrap();
    like(&shop, 2, "later");
    let (liked, mut report) = (shop.documents(), Report::default());
    shop.carry_out(&undo, &plan, &mut report);
    assert_eq!(report.conflicts, [(0.into(), Reason::Changed, String::new())]);
    assert_eq!(shop.undo(&undo).unwrap().conflicts, [(0.into(), Reason::Changed, "votes.likes".to_owned())]);
    assert_eq!(shop.documents(), liked);
    shop.undo(&overwriting(undo_of(1))).unwrap();
    assert_eq!(shop.documents(), [post(&users(100))]);
}

#[test]
fn a_plan_is_a_conflict_once_another_undo_has_reverted_a_part_of_it() {
    let shop = Shop::with(&[post(&users(100))]);
    like(&shop, 1, "one");
    like(&shop, 2, "two");
    let both = Undo { selection: Selection::Operations(vec![1, 2]), ..undo_of(1) };
    let (plan, mut report) = (shop.plan(&both, &ByteBuf::new()).unwrap(), Report::default());
    shop.undo(&undo_of(2)).unwrap();
    shop.carry_out(&both, &plan, &mut report);
    assert_eq!(report.conflicts.len(), 1);
    shop.undo(&both).unwrap();
    assert_eq!(shop.documents(), [post(&users(100))]);
}

/// The model is a database at level 5, which records arrays whole.
#[test]
fn an_undo_gives_the_result_that_whole_arrays_give() {
    let (mut partial, mut reverted, mut conflicts) = (0, 0, 0);
    for seed in 0..60 {
        let mut random = StdRng::seed_from_u64(seed);
        let shops = [splice::LEVEL, LEVEL].map(|level| {
            let shop = Shop { fixture: Fixture::at_level_zero(), now_ms: 0.into() };
            shop.fixture.raise_level_to(level);
            shop.fixture.create(COLLECTION);
            shop.write(9, insert(&post(&users(80)))).unwrap();
            shop
        });
        for step in 0..random.random_range(1..12) {
            let now = shops[0].documents().remove(0);
            let mut likes = now.get_document("votes").unwrap().get_array("likes").unwrap().clone();
            let (at, new) = (random.random_range(0..likes.len()), Bson::String(format!("new-{step}")));
            let kind = random.random_range(0..9);
            match kind {
                0 => likes.insert(at, new),
                1 => likes[at] = new,
                2 => _ = likes.remove(at),
                3 => likes.rotate_left(1),
                4 => likes.reverse(),
                _ => likes.push(new),
            }
            let operation = if step == 0 || random.random_ratio(4, 5) { 1 } else { 2 };
            let change = doc! { "$set": { "votes.likes": likes } };
            for shop in &shops {
                shop.set(operation, 0, &change);
                if kind == 5 {
                    let document = shop.documents().remove(0);
                    shop.write(operation, remove(&doc! {})).unwrap();
                    shop.write(operation, insert(&document)).unwrap();
                }
                shop.write(3, update(&doc! {}, &doc! { "$inc": { "views": i32::from(kind == 6) } })).unwrap();
            }
        }
        let partial_in = |shop: &Shop| shop.changes_of(0).iter().filter(|one| !one.partial_arrays.is_empty()).count();
        assert_eq!(partial_in(&shops[1]), 0);
        partial += partial_in(&shops[0]);
        for undo in [undo_of(1), overwriting(undo_of(1))] {
            let [real, model] = shops.each_ref().map(|shop| {
                let report = shop.undo(&undo).unwrap();
                (report.counts, report.conflicts, shop.documents())
            });
            assert_eq!(real, model, "seed {seed}");
            reverted += real.0.reverted;
            conflicts += real.1.len();
        }
    }
    assert!(partial > 100 && reverted > 40 && conflicts > 10, "{partial}, {reverted}, {conflicts}");
}
