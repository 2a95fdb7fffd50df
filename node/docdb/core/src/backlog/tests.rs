//! Tests that a trigger gets every change of its collection, however much else is written, and the fixture that moves share.

use bson::{Document, doc};

use super::*;
use crate::change_log::{ChangesError, Retention};
use crate::fixture::{COLLECTION, ENV, Fixture, raw};
use crate::history::Request;
use crate::history::tests::Shop;
use crate::kv::Direction;
use crate::op::Op;
use crate::{Budget, Options};

const LOG_BYTES: u64 = 20_000;
const AGE_MS: i64 = 1_000_000;
const ARTICLES: &str = "articles";

/// An empty group with a small change log.
pub(crate) fn group(level: u32) -> Shop {
    let retention = Retention { bytes_max: LOG_BYTES, age_ms_max: AGE_MS, segment_bytes: 2000 };
    let fixture = Fixture::with_options(Options { retention });
    fixture.raise_level_to(level);
    Shop { fixture, now_ms: 1000.into() }
}

/// A group whose collection has the trigger `f/t`, and that trigger's position.
pub(crate) fn with_trigger(level: u32) -> (Shop, Position) {
    let shop = group(level);
    for name in [COLLECTION, ARTICLES, TRIGGERS] {
        shop.fixture.create(name);
    }
    let position = shop.fixture.database.last_change().unwrap();
    store_trigger(&shop, "f/t", COLLECTION, position);
    (shop, position)
}

fn insert(shop: &Shop, collection: &str, document: &Document) {
    shop.write(1, Op::Insert { collection: collection.into(), documents: vec![raw(document)] }).unwrap();
}

fn delete_trigger(shop: &Shop, id: &str) {
    shop.write(1, Op::Remove { collection: TRIGGERS.into(), filter: raw(&doc! { "_id": id }), multi: false }).unwrap();
}

pub(crate) fn store_trigger(shop: &Shop, id: &str, collection: &str, position: Position) {
    let record = doc! { "trigger": { "collection": collection }, "position": position.to_text() };
    let update = crate::op::UpdateOp {
        filter: raw(&doc! { "_id": id }),
        update: raw(&doc! { "$set": record }),
        upsert: true,
        upsert_id: id.to_owned(),
        ..Default::default()
    };
    shop.write(1, Op::Update { collection: TRIGGERS.into(), update }).unwrap();
}

pub(crate) fn pay(shop: &Shop, ids: std::ops::Range<i32>) {
    for id in ids {
        insert(shop, COLLECTION, &doc! { "_id": id, "note": "p".repeat(100) });
    }
}

/// Writes more to another collection than the log keeps.
pub(crate) fn flood(shop: &Shop) {
    let first = shop.fixture.database.last_change().unwrap().log_index as i64 * 100;
    let articles = (first..first + 50).map(|id| raw(&doc! { "_id": id, "text": "a".repeat(1000) }));
    shop.write(1, Op::Insert { collection: ARTICLES.into(), documents: articles.collect() }).unwrap();
}

/// The payments that a trigger reads after `after`, with their positions, and the number of gaps that it is told of.
pub(crate) fn followed(shop: &Shop, mut after: Position) -> (Vec<(Position, i32)>, usize) {
    let (database, mut seen, mut gaps) = (&shop.fixture.database, Vec::new(), 0);
    loop {
        let page = match database.changes_of(ENV, after, 7, usize::MAX) {
            Err(ChangesError::TooOld { oldest }) => database.backlog((ENV, COLLECTION), (after, oldest), 7, usize::MAX),
            page => page,
        };
        let page = match page {
            Err(ChangesError::TooOld { oldest }) => {
                (after, gaps) = (oldest, gaps + 1);
                continue;
            }
            page => page.unwrap(),
        };
        let own = page.changes.iter().filter(|(_, change)| change.collection == COLLECTION && change.runs_triggers);
        seen.extend(own.filter_map(|(position, change)| Some((*position, change.id()?.as_i32()?))));
        if !page.has_more {
            return (seen, gaps);
        }
        after = page.next;
    }
}

pub(crate) fn payments(shop: &Shop, after: Position) -> (Vec<i32>, usize) {
    let (seen, gaps) = followed(shop, after);
    (seen.into_iter().map(|(_, id)| id).collect(), gaps)
}

/// The keys that the backlogs take, with their header.
pub(crate) fn stored_keys(shop: &Shop) -> usize {
    let database = &shop.fixture.database;
    let range = keys::id_block(database.catalog().get(ENV, TRIGGERS).unwrap().id.0, 1);
    let mut count = 0;
    let mut read = |view: &dyn crate::kv::View| {
        let mut cursor = view.scan(FAMILY, &range, Direction::Forward);
        while cursor.advance().unwrap() {
            count += 1;
        }
    };
    database.store().with_view(&mut read).unwrap();
    count
}

fn lags_before(shop: &Shop, before_ms: i64) -> Vec<(String, i64)> {
    let op = Request::Lags { before_ms }.into_op(TRIGGERS);
    let reply = shop.fixture.database.read(ENV, &op, &Budget::new(&|| false), 0).unwrap();
    let lags: Vec<Lag> = reply.try_into().unwrap();
    lags.into_iter().map(|lag| (lag.trigger, lag.oldest_ms)).collect()
}

#[test]
fn writes_to_another_collection_displace_no_change_and_are_not_kept() {
    let (shop, start) = with_trigger(LEVEL);
    for first in [0, 100] {
        pay(&shop, first..first + 100);
        flood(&shop);
    }
    pay(&shop, 200..210);
    assert_eq!(payments(&shop, start), ((0..210).collect(), 0));
    assert_eq!(stored_keys(&shop), 200 + 1);
    assert!(shop.fixture.database.stats().unwrap().change_log_bytes <= LOG_BYTES + 4000);
}

#[test]
fn a_backlog_shrinks_with_its_slowest_trigger_and_ends_with_the_last() {
    let (shop, start) = with_trigger(LEVEL);
    store_trigger(&shop, "g/t", COLLECTION, start);
    pay(&shop, 0..100);
    flood(&shop);
    let (seen, _) = followed(&shop, start);
    store_trigger(&shop, "f/t", COLLECTION, seen[79].0);
    store_trigger(&shop, "g/t", COLLECTION, seen[29].0);
    flood(&shop);
    assert_eq!(stored_keys(&shop), 70 + 1);
    assert_eq!(payments(&shop, seen[79].0), ((80..100).collect(), 0));
    // A new leader may have read the position before the old one stored its last.
    assert_eq!(payments(&shop, start), ((30..100).collect(), 0));

    store_trigger(&shop, "f/t", COLLECTION, shop.fixture.database.last_change().unwrap());
    assert_eq!(stored_keys(&shop), 70 + 1);
    delete_trigger(&shop, "g/t");
    assert_eq!(stored_keys(&shop), 0);
}

#[test]
fn expired_changes_are_kept_a_segment_at_a_time() {
    let (shop, start) = with_trigger(LEVEL);
    pay(&shop, 0..80);
    shop.now_ms.set(2 * AGE_MS);
    pay(&shop, 80..81);
    assert!((2..20).contains(&stored_keys(&shop)), "{}", stored_keys(&shop));
    pay(&shop, 81..100);
    assert!(stored_keys(&shop) > 60);
    assert_eq!(payments(&shop, start), ((0..100).collect(), 0));
}

#[test]
fn what_was_dropped_below_the_feature_level_is_a_gap() {
    let (shop, start) = with_trigger(LEVEL - 1);
    pay(&shop, 0..10);
    flood(&shop);
    assert_eq!(stored_keys(&shop), 0);
    pay(&shop, 10..20);
    shop.fixture.raise_level();
    flood(&shop);
    assert_eq!(payments(&shop, start), ((10..20).collect(), 1));
}

#[test]
fn a_full_disk_gives_up_only_a_large_backlog_and_the_largest_first() {
    let (shop, start) = with_trigger(LEVEL);
    let pending = || shop.fixture.database.pending_backlog_discard(0).unwrap();
    pay(&shop, 0..10);
    flood(&shop);
    assert_eq!(pending(), None);

    store_trigger(&shop, "g/t", ARTICLES, shop.fixture.database.last_change().unwrap());
    pay(&shop, 10..500);
    for _ in 0..8 {
        flood(&shop);
    }
    let (command, name) = pending().unwrap();
    assert_eq!(name, format!("{ENV}/{ARTICLES}"));
    shop.fixture.apply(&command);
    assert_eq!(payments(&shop, start), ((0..500).collect(), 0));

    shop.fixture.apply(&pending().unwrap().0);
    pay(&shop, 500..510);
    flood(&shop);
    assert_eq!(payments(&shop, start), ((500..510).collect(), 1));
}

#[test]
fn a_trigger_is_behind_if_a_change_of_its_own_collection_is_old_or_its_backlog_is_large() {
    let (shop, _) = with_trigger(LEVEL);
    insert(&shop, ARTICLES, &doc! { "_id": "first" });
    shop.now_ms.set(2000);
    assert_eq!(lags_before(&shop, 9000), []);
    pay(&shop, 0..1);
    for _ in 0..2 {
        assert_eq!(lags_before(&shop, 2000), []);
        assert_eq!(lags_before(&shop, 2001), [("f/t".to_owned(), 2000)]);
        flood(&shop);
    }
    pay(&shop, 1..500);
    flood(&shop);
    assert_eq!(lags_before(&shop, 0), [("f/t".to_owned(), 2000)]);
    store_trigger(&shop, "f/t", COLLECTION, shop.fixture.database.last_change().unwrap());
    assert_eq!(lags_before(&shop, 9000), []);
}
