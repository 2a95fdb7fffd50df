//! The order `n1` is paid at time 100, and its notice is accepted at 200.

use yunbase_docdb_core::history::{Trace, word};

use super::Obstacle::{Missed, Returns, Split, Unknown};
use super::Verdict::{Partly, Unaffected, Undone};
use super::*;

const MISTAKE: u64 = 7;

fn names(fields: &[&str]) -> Vec<String> {
    fields.iter().map(|field| (*field).to_owned()).collect()
}

fn write(collection: &str, id: &str, fields: &[&str]) -> Write {
    Write {
        collection: collection.into(),
        id: id.as_bytes().to_vec().into(),
        number: 150,
        at_ms: 150,
        fields: names(fields),
        ..Write::default()
    }
}

fn delivery(writes: &[Write]) -> Delivery {
    Delivery {
        origin: "function:paid".into(),
        number: word("n1"),
        keys: vec![word("n1"), word("o-ann")],
        received_at_ms: 100,
        accepted_at_ms: Some(200),
        trace: Some(Trace { writes: writes.to_vec(), is_cut: false }),
        is_known: true,
        ..Delivery::default()
    }
}

/// A document whose `_id` is its only word, with one change whose number is its time.
fn changed(id: &str, origin: &str, at_ms: i64, fields: &[&str]) -> ReversedDocument {
    let change = ReversedChange {
        number: at_ms.cast_unsigned(),
        operation: MISTAKE,
        origin: origin.into(),
        at_ms,
        kind: Kind::Update,
        fields: names(fields),
    };
    ReversedDocument { id: id.as_bytes().to_vec().into(), changes: vec![change], words: BTreeSet::from([word(id)]) }
}

fn verdict_of(document: ReversedDocument, overwrites_except: Option<&[String]>, delivery: &Delivery) -> Verdict {
    let documents = [document];
    let step = Step::new(Reach { collection: "orders", is_selected: &|_| false, overwrites_except }, &documents);
    let verdict = step.verdict(delivery);
    assert!(verdict == Unaffected || step.may_concern(delivery));
    verdict
}

fn verdict(document: ReversedDocument, writes: &[Write]) -> Verdict {
    verdict_of(document, None, &delivery(writes))
}

#[test]
fn a_notice_is_undone_only_if_it_loses_all_its_writes() {
    let callback = || changed("n1", "function:paid", 150, &["paid"]);
    let order = || write("orders", "n1", &["paid"]);
    assert_eq!(verdict(callback(), &[order()]), Undone);
    assert_eq!(verdict(callback(), &[order(), write("wallets", "o-ann", &[])]), Undone);
    assert_eq!(verdict(callback(), &[order(), write("wallets", "o-ann", &["fen"])]), Partly(Split));
    assert_eq!(verdict(callback(), &[order(), write("orders", "sum", &["fen"])]), Partly(Split));
    assert_eq!(verdict(callback(), &[write("orders", "n1", &["paid", "at"])]), Partly(Split));
    assert_eq!(verdict(changed("n2", "function:paid", 151, &["paid"]), &[order()]), Unaffected);
}

#[test]
fn a_notice_that_missed_its_order_is_undone_unless_it_wrote_elsewhere() {
    let closed = |id, at_ms| changed(id, "operator:ann", at_ms, &["state"]);
    let wallet = [write("wallets", "o-ann", &["fen"])];
    assert_eq!(verdict(closed("n1", 50), &[]), Undone);
    assert_eq!(verdict(closed("o-ann", 50), &[]), Undone);
    assert_eq!(verdict(closed("n1", 50), &wallet), Partly(Missed));
    assert_eq!(verdict(closed("o-ann", 50), &wallet), Unaffected);
    assert_eq!(verdict(closed("n1", 250), &wallet), Unaffected);
    assert_eq!(verdict(closed("n2", 50), &[]), Unaffected);
    // The undo reports a conflict for a field that the callback has changed, but not for one that it has set to the same value.
    assert_eq!(verdict(closed("n1", 50), &[write("orders", "n1", &["state"])]), Unaffected);
    assert_eq!(verdict(closed("n1", 50), &[write("orders", "n1", &["paidAt"])]), Partly(Missed));
}

#[test]
fn a_request_that_matched_nothing_may_have_meant_any_document_that_was_hidden() {
    let hidden = |at_ms| changed("7", "operator:ann", at_ms, &[""]);
    let wallet = [write("wallets", "o-ann", &["fen"])];
    let missed = |missed_ms, writes: &[Write]| Delivery { missed_ms: Some(missed_ms), ..delivery(writes) };
    assert_eq!(verdict_of(hidden(50), None, &missed(190, &wallet)), Partly(Missed));
    assert_eq!(verdict_of(hidden(50), None, &missed(190, &[])), Undone);
    assert_eq!(verdict_of(hidden(250), None, &missed(190, &wallet)), Unaffected);
    // A trigger runs after the acceptance.
    assert_eq!(verdict_of(hidden(250), None, &missed(300, &wallet)), Partly(Missed));
    let running = Delivery { accepted_at_ms: None, ..delivery(&wallet) };
    assert_eq!(verdict_of(changed("o-ann", "operator:ann", 50, &[""]), None, &running), Partly(Missed));
}

#[test]
fn overwriting_a_payment_is_refused_unless_its_field_is_a_counter() {
    let (mistake, paid) = (|| changed("sum", "key:k", 50, &["fen"]), delivery(&[write("orders", "sum", &["fen"])]));
    assert_eq!(verdict_of(mistake(), Some(&[]), &paid), Partly(Split));
    assert_eq!(verdict_of(mistake(), Some(&names(&["fen"])), &paid), Unaffected);
}

#[test]
fn writes_that_the_history_lacks_count_as_made_elsewhere() {
    let untraced = Delivery { is_known: false, ..delivery(&[]) };
    assert_eq!(verdict_of(changed("x", "function:grant", 150, &["n"]), None, &untraced), Partly(Unknown));
    assert_eq!(verdict_of(changed("n1", "key:k", 50, &["n"]), None, &untraced), Partly(Unknown));
    assert_eq!(verdict_of(changed("x", "key:k", 150, &["n"]), None, &untraced), Unaffected);
    assert_eq!(verdict_of(changed("x", "key:k", 50, &["n"]), Some(&[]), &untraced), Partly(Unknown));
    assert_eq!(verdict(changed("x", "function:paid", 150, &["paid"]), &[]), Partly(Unknown));
}

#[test]
fn the_undo_of_a_payment_cannot_be_undone() {
    let held = Delivery { undone_by: vec![MISTAKE], ..delivery(&[write("orders", "sum", &[])]) };
    assert_eq!(verdict_of(changed("sum", "undo", 300, &["fen"]), None, &held), Partly(Returns));
}

#[test]
fn an_interrupted_notice_is_affected_only_by_the_undo_of_its_writes() {
    let held = |writes: &[Write]| Delivery { accepted_at_ms: None, is_interrupted: true, ..delivery(writes) };
    let (callback, order) = (|| changed("n1", "function:paid", 150, &["paid"]), || write("orders", "n1", &["paid"]));
    assert_eq!(verdict_of(callback(), None, &held(&[order()])), Undone);
    assert_eq!(verdict_of(callback(), None, &held(&[order(), write("wallets", "o-ann", &["fen"])])), Partly(Split));
    assert_eq!(verdict_of(changed("n1", "operator:ann", 50, &[""]), None, &held(&[])), Unaffected);
}
