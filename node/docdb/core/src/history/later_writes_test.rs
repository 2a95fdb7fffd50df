//! Tests of writes that come after a mistake or during its undo: filters, corrected counters, and busy documents.

use bson::{Bson, Document, doc};

use super::tests::{Report, Shop, counting, insert, remove, undo_of, update};
use super::*;
use crate::fixture::{COLLECTION, Fixture, raw};
use crate::limits::HISTORY_PAGE_RECORDS_MAX;

fn seats(count: i32) -> Shop {
    let shop = Shop::with(&(0..count).map(|id| doc! { "_id": id, "left": 120 }).collect::<Vec<_>>());
    shop.write(1, update(&doc! {}, &doc! { "$set": { "left": 0 } })).unwrap();
    shop
}

fn set_left(shop: &Shop, (origin, operation): (&str, u64), id: i32, left: i32) {
    let author = Author { operation, origin: origin.to_owned(), on_behalf: String::new() };
    shop.write_as(author, update(&doc! { "_id": id }, &doc! { "$set": { "left": left } })).unwrap();
}

fn left(shop: &Shop) -> Vec<i32> {
    shop.documents().iter().map(|one| one.get_i32("left").unwrap()).collect()
}

fn corrected(id: i32, field: &str) -> (Bson, Reason, String) {
    (id.into(), Reason::Corrected, field.to_owned())
}

#[test]
fn the_write_tests_the_filter_again() {
    let order = |id: i32, shipped: bool| doc! { "_id": id, "shipped": shipped };
    let shop = Shop::with(&[order(0, false), order(1, false), order(2, false)]);
    shop.write(1, update(&doc! {}, &doc! { "$set": { "shipped": true } })).unwrap();
    let undo = Undo { filter: raw(&doc! { "waybill": { "$exists": false } }), ..undo_of(1) };
    let plan = shop.plan(&undo, &ByteBuf::new()).unwrap();
    shop.set(2, 0, &doc! { "$set": { "shipped": true, "waybill": 7 } });
    shop.set(3, 1, &doc! { "$set": { "note": 1 } });
    let mut report = Report::default();
    shop.carry_out(&undo, &plan, &mut report);
    let is_shipped = |one: &Document| one.get_bool("shipped").unwrap();
    assert_eq!(shop.documents().iter().map(is_shipped).collect::<Vec<_>>(), [true, false, false]);
    assert_eq!((report.counts.reverted, report.conflicts), (2, vec![]));
    assert!(shop.changes_of(0).iter().all(|change| !change.is_undone));
}

#[test]
fn an_undo_in_a_log_of_level_5_is_applied() {
    let shop = Shop { fixture: Fixture::at_level_zero(), now_ms: 0.into() };
    shop.fixture.raise_level_to(LEVEL);
    shop.fixture.create(COLLECTION);
    shop.write(2, insert(&doc! { "_id": 0, "left": 120 })).unwrap();
    shop.set(1, 0, &doc! { "$set": { "left": 0 } });
    let undo = undo_of(1);
    let candidates = shop.plan(&undo, &ByteBuf::new()).unwrap().candidates;
    let (author, fields, resolutions) = (tests::author(9), undo.fields, undo.resolutions);
    let step = Step::Undo { author, candidates, fields, resolutions, runs_triggers: true };
    shop.write(0, step.into_op(COLLECTION)).unwrap();
    assert_eq!(left(&shop), [120]);
}

#[test]
fn a_counter_that_an_operator_or_a_key_has_changed_is_a_conflict() {
    let shop = seats(5);
    set_left(&shop, ("operator:ann", 2), 0, 120);
    set_left(&shop, ("key:k", 3), 1, 120);
    shop.set(4, 1, &doc! { "$inc": { "left": -1 } });
    set_left(&shop, ("user:u", 5), 2, 2);
    // A correction that was undone is none, until that undo is undone.
    for (operation, id) in [(6, 3), (7, 4)] {
        set_left(&shop, ("operator:ann", operation), id, 120);
        shop.undo(&undo_of(operation)).unwrap();
    }
    shop.undo(&undo_of(1007)).unwrap();
    let mut undo = counting("left", undo_of(1));
    for overwrites in [false, true] {
        undo.resolutions.overwrites = overwrites;
        assert_eq!(shop.undo(&undo).unwrap().conflicts, [4, 1, 0].map(|id| corrected(id, "left")));
        assert_eq!(left(&shop), [120, 119, 122, 120, 120]);
    }
}

#[test]
fn a_correction_after_the_plan_is_a_conflict_too() {
    let shop = seats(3);
    let undo = counting("left", undo_of(1));
    let plan = shop.plan(&undo, &ByteBuf::new()).unwrap();
    set_left(&shop, ("operator:ann", 2), 0, 120);
    shop.set(3, 1, &doc! { "$inc": { "left": 2 } });
    let author = Author { operation: 4, origin: "operator:ann".to_owned(), on_behalf: String::new() };
    shop.write_as(author, update(&doc! { "_id": 2 }, &doc! { "$set": { "title": "t" } })).unwrap();
    let mut report = Report::default();
    shop.carry_out(&undo, &plan, &mut report);
    assert_eq!((left(&shop), report.conflicts), (vec![120, 122, 120], vec![corrected(0, "")]));
}

#[test]
fn a_plan_reads_a_busy_document_in_pages() {
    let shop = seats(2);
    let sales = 10 * HISTORY_PAGE_RECORDS_MAX as i32;
    for id in 0..2 {
        for sale in 0..sales {
            shop.set(if sale % 50 == 0 { 1 } else { 2 }, id, &doc! { "$inc": { "left": 1 } });
        }
    }
    set_left(&shop, ("operator:ann", 3), 0, 500);
    let (undo, mut from, mut pages) = (counting("left", undo_of(1)), ByteBuf::new(), 0);
    let mut report = Report::default();
    while pages == 0 || !from.is_empty() {
        let plan = shop.plan(&undo, &from).unwrap();
        shop.carry_out(&undo, &plan, &mut report);
        (from, pages) = (plan.next, pages + 1);
    }
    assert!(pages >= 10, "{pages} pages");
    assert_eq!((left(&shop), report.conflicts), (vec![500, 120 + sales - sales / 50], vec![corrected(0, "left")]));
    assert!(shop.plan(&undo, &ByteBuf::from([0xff, 0xfc])).is_err());
}

#[test]
fn an_erasure_reads_a_busy_document_in_pages_and_completes_after_an_interruption() {
    let shop = Shop::with(&[doc! { "_id": 0, "_openid": "ann" }, doc! { "_id": 1, "_openid": "bob" }]);
    let visits = 10 * HISTORY_PAGE_RECORDS_MAX as usize;
    for _ in 0..visits {
        shop.write(1, update(&doc! {}, &doc! { "$inc": { "visits": 1 } })).unwrap();
    }
    shop.write(2, remove(&doc! {})).unwrap();
    let person = Person { ids: vec!["ann".to_owned()], owner_fields: vec!["_openid".to_owned()] };
    let (mut traces, mut pages) = (Traces::default(), 0);
    while traces.documents.is_empty() {
        traces = shop.read(COLLECTION, Request::Traces { person: person.clone(), from: traces.next }).unwrap();
        pages += 1;
    }
    assert!(pages >= 10, "{pages} pages");
    shop.write(0, Step::Erase(traces.documents).into_op(COLLECTION)).unwrap();
    assert!((1..visits).contains(&shop.changes_of(0).len()));
    shop.forget("ann");
    assert_eq!((shop.changes_of(0).len(), shop.changes_of(1).len()), (0, visits + 2));
    assert_eq!(shop.undo(&undo_of(2)).unwrap().counts.restored, 1);
}

#[test]
fn a_listing_cuts_the_long_values_of_a_large_change() {
    let album = |text: &str, n: i32| doc! { "n": n, "page": { "text": text.repeat(500_000), "tags": vec![n; 2000] } };
    let shop = Shop::with(&[doc! { "_id": 0 }]);
    shop.set(1, 0, &doc! { "$set": album("a", 1) });
    assert_eq!(shop.changes_of(0)[0].cut().unwrap(), [""; 0]);
    shop.set(2, 0, &doc! { "$set": album("图", 2) });
    let mut change = shop.changes_of(0).remove(0);
    assert_eq!(change.cut().unwrap(), ["page.tags", "page.text"]);
    let page = change.after.get_document("page").unwrap();
    assert_eq!((change.after.get_i32("n").unwrap(), page.get_str("text").unwrap()), (2, &*"图".repeat(341)));
    assert!(change.before.as_bytes().len() + change.after.as_bytes().len() < 5000);

    let wide: Document = (0..2000).map(|n| (format!("f{n}"), Bson::String("x".repeat(1000)))).collect();
    shop.set(3, 0, &doc! { "$set": { "wide": wide } });
    let mut change = shop.changes_of(0).remove(0);
    assert_eq!(change.cut().unwrap(), ["wide"]);
    assert!(change.after.as_bytes().len() < 300_000);
}
