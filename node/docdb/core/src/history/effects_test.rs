//! Tests of the requests with which the payments in a history are found.

use bson::doc;

use super::tests::{Shop, undo_of, update};
use super::*;
use crate::fixture::COLLECTION;
use crate::write::encode_id;

fn add_one(shop: &Shop, operation: u64, id: &str) {
    shop.write(operation, update(&doc! { "_id": id }, &doc! { "$inc": { "n": 1 } })).unwrap();
}

fn shop() -> Shop {
    Shop::with(&["order", "wallet", "points"].map(|id| doc! { "_id": id, "n": 0, "of": [{ "number": "n1" }] }))
}

#[test]
fn a_notice_leads_to_the_writes_of_its_nested_calls_and_their_triggers() {
    let (shop, notice) = (shop(), Cause::of_notice("payment/19/n1"));
    let wallet = Cause::of_change(&encode_id("wallet".into()).unwrap(), shop.now_ms.get());
    add_one(&shop, notice.operation(0), "order");
    add_one(&shop, notice.operation(u64::MAX), "wallet");
    shop.now_ms.set(2000);
    add_one(&shop, wallet.operation(1), "points");
    add_one(&shop, Cause::of_notice("payment/19/n2").operation(0), "wallet");
    shop.undo(&undo_of(notice.operation(0))).unwrap();

    let effects: Effects = shop.read(COLLECTION, Request::Effects(vec![notice, Cause::of_notice("none")])).unwrap();
    let writes = effects.traces[0].writes.iter().map(|write| (write.operation, write.fields.len()));
    let expected = [(notice.operation(0), 0), (notice.operation(u64::MAX), 1), (wallet.operation(1), 1)];
    assert_eq!(writes.collect::<Vec<_>>(), expected);
    assert_eq!(effects.traces[1], Trace::default());
}

#[test]
fn the_pages_of_a_reversal_have_each_later_change_once() {
    let shop = shop();
    add_one(&shop, 1, "order");
    shop.now_ms.set(2000);
    for _ in 0..100 {
        add_one(&shop, 2, "wallet");
    }
    let (mut from, mut documents) = (None, Vec::new());
    loop {
        let page: Reversal = shop.read(COLLECTION, Request::Reversal(Extent::After { at_ms: 1000, from })).unwrap();
        documents.extend(page.documents);
        from = page.next;
        if from.is_none() {
            break;
        }
    }
    let changes: Vec<_> = documents.iter().flat_map(|one| &one.changes).collect();
    assert!(documents.len() > 1 && documents.iter().all(|one| one.words.contains(&word("n1"))));
    assert_eq!(changes.len(), 100);
    assert!(changes.is_sorted_by(|a, b| a.number < b.number) && changes.iter().all(|one| one.operation == 2));
}
