//! Tests that small changes to large documents take little space, and that every reader still gets their whole images.

use bson::{Bson, bson, doc};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::*;
use crate::backlog::TRIGGERS;
use crate::backlog::tests::store_trigger;
use crate::fixture::{COLLECTION, ENV, Fixture};
use crate::history::tests::{Shop, insert, remove, update};
use crate::moving::tests::relocate;
use crate::op::Op;
use crate::{Database, Options};

const HOUR_MS: i64 = 3_600_000;

type Log = Vec<(Position, Change)>;

fn comment(n: i32) -> Bson {
    bson!({ "n": n, "likes": 0, "text": "t".repeat(170) })
}

fn post(id: i32, comments: i32) -> Op {
    let comments: Vec<Bson> = (0..comments).map(comment).collect();
    insert(&doc! { "_id": id, "views": 0, "comments": comments, "about": { "text": "a".repeat(300) } })
}

fn group(level: u32, retention: Retention) -> Shop {
    let fixture = Fixture::with_options(Options { retention });
    fixture.raise_level_to(level);
    Shop { fixture, now_ms: 1000.into() }
}

/// The number and the bytes of the values in a range.
fn stored(shop: &Shop, family: Family, range: &KeyRange) -> (usize, usize) {
    let entries = Draft::new(shop.fixture.database.store()).first_entries(family, range, usize::MAX, usize::MAX);
    entries.unwrap().iter().fold((0, 0), |(count, bytes), (_, value)| (count + 1, bytes + value.len()))
}

fn trimmed_to(database: &Database) -> Position {
    database.state().trimmed_to()
}

/// The changes of posts in all pages from `after` on.
fn pages(mut after: Position, read: impl Fn(Position) -> Result<Changes, ChangesError>) -> Log {
    let mut all = Log::new();
    loop {
        let page = read(after).unwrap();
        all.extend(page.changes.into_iter().filter(|(_, change)| is_of_post(change)));
        if !page.has_more {
            return all;
        }
        after = page.next;
    }
}

fn is_of_post(change: &Change) -> bool {
    change.collection == COLLECTION && !change.kind.is_of_collection()
}

fn edit(random: &mut StdRng, n: i32) -> Op {
    let (id, at): (i32, i32) = (random.random_range(0..2), random.random_range(0..20));
    let one = doc! { "_id": id };
    match random.random_range(0..30) {
        0 => remove(&one),
        1 => update(&one, &doc! { "$set": { "about.text": "b".repeat(at as usize * 1500) } }),
        2..6 => update(&one, &doc! { "$push": { "comments": { "$each": [comment(n)], "$position": at } } }),
        6..9 => update(&one, &doc! { "$pop": { "comments": -1 } }),
        9..13 => update(&one, &doc! { "$inc": { format!("comments.{at}.likes"): 1 } }),
        13..17 => update(&doc! {}, &doc! { "$inc": { "views": 1 } }),
        17..22 => post(id, 50),
        _ => update(&one, &doc! { "$push": { "comments": comment(n) } }),
    }
}

#[test]
fn comments_on_a_large_post_are_stored_at_a_small_part_of_its_size() {
    let shop = Shop::with(&[]);
    shop.write(1, post(0, 1000)).unwrap();
    for n in 0..100 {
        shop.set(2, 0, &doc! { "$push": { "comments": comment(n) } });
    }
    let whole = shop.fixture.database.stats().unwrap().change_log_bytes as usize;
    let everything = keys::id_block(0, u64::MAX);
    let (log, history) = (stored(&shop, Family::Changes, &everything).1, stored(&shop, Family::Index, &everything).1);
    assert!(whole > 40_000_000 && log < whole / 25, "the log stores {log} of {whole} bytes");
    assert!(history < 100_000, "the history has {history} bytes");
}

#[test]
fn every_reader_gets_the_images_of_whole_records() {
    let retention = Retention { bytes_max: 300_000, age_ms_max: 3 * HOUR_MS, segment_bytes: 50_000 };
    let mut spared = 0;
    for seed in 0..3 {
        let mut random = StdRng::seed_from_u64(seed);
        let [shop, replica] = [(); 2].map(|()| group(bases::LEVEL, retention));
        let plain = group(bases::LEVEL - 1, Options::default().retention);
        let (database, groups) = (&shop.fixture.database, [&shop, &replica, &plain]);
        for group in groups {
            group.fixture.create(COLLECTION);
            group.fixture.create(TRIGGERS);
            store_trigger(group, "f/t", COLLECTION, Position::default());
        }
        let mut expected = Log::new();
        for n in 0..100 {
            let ops = match n {
                0 => vec![post(0, 50), post(1, 50)],
                60 => {
                    let drop = Op::DropCollection { collection: COLLECTION.into() };
                    vec![drop, Op::CreateCollection { collection: COLLECTION.into() }, post(0, 60), post(1, 45)]
                }
                _ => vec![edit(&mut random, n)],
            };
            let pause_ms = if random.random_range(0..25) == 0 { 2 * HOUR_MS } else { 1000 };
            let [logged, _, whole] = groups.map(|group| {
                let after = group.fixture.database.last_change().unwrap();
                group.now_ms.set(group.now_ms.get() + pause_ms);
                for op in &ops {
                    // Only the insertion of a post that exists is refused.
                    assert!(group.write(1, op.clone()).is_ok() || matches!(op, Op::Insert { .. }));
                }
                pages(after, |after| group.fixture.database.changes(after, 10, usize::MAX))
            });
            assert!(logged.iter().map(|one| &one.1).eq(whole.iter().map(|one| &one.1)), "seed {seed}, step {n}");
            expected.extend(logged);
            if n % 10 != 9 {
                continue;
            }
            // The replica forgets what it has in memory, and must go on to store the same.
            let folder = tempfile::tempdir().unwrap();
            replica.fixture.database.checkpoint(folder.path()).unwrap();
            replica.fixture.database.restore(folder.path()).unwrap();
            assert_eq!(database.digest().unwrap(), replica.fixture.database.digest().unwrap(), "seed {seed}");

            let oldest = trimmed_to(database);
            let retained = &expected[expected.partition_point(|(position, _)| *position <= oldest)..];
            assert!(pages(oldest, |after| database.changes_of(ENV, after, 3, 50_000)) == retained, "seed {seed}");
            let range = keys::changes(oldest.next(), Position::MAX);
            let in_apply = first_records(&Draft::new(database.store()), &range, 100, 50_000).unwrap();
            let in_apply: Log = in_apply.iter().map(|(at, record)| (*at, decode(record).unwrap())).collect();
            assert!(in_apply == database.changes(oldest, 100, 50_000).unwrap().changes, "seed {seed}");
            spared += stored(&shop, Family::Changes, &keys::changes(Position::default(), oldest.next())).0;
        }
        let target = group(bases::LEVEL, retention);
        relocate(&replica.fixture, &target.fixture, 1);
        for database in [database, &target.fixture.database] {
            let of_trigger = |after| match database.changes_of(ENV, after, 7, usize::MAX) {
                Err(ChangesError::TooOld { oldest }) => {
                    database.backlog((ENV, COLLECTION), (after, oldest), 7, usize::MAX)
                }
                page => page,
            };
            assert!(pages(Position::default(), of_trigger) == expected, "seed {seed}");
        }

        for id in 10..50 {
            shop.write(1, post(id, 100)).unwrap();
        }
        let trimmed = keys::changes(Position::default(), trimmed_to(database).next());
        assert_eq!(stored(&shop, Family::Changes, &trimmed), (0, 0));
        assert_eq!(stored(&shop, Family::Meta, &keys::bases()), (0, 0));
    }
    assert!(spared > 0, "no base outlived its segment");
}
