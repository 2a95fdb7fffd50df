//! The order `n1` is paid at time 100, and its notice is accepted at 200.

use yunbase_docdb_core::history::{Kind, Reads, Trace, word};

use super::Obstacle::{Missed, Returns, Split, Unfinished, Unknown};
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
        received_at_ms: 100,
        accepted_at_ms: Some(200),
        trace: Some(Trace { writes: writes.to_vec(), is_cut: false }),
        is_known: true,
        ..Delivery::default()
    }
}

/// A request that looks at `fields` of the document `id`.
fn read(id: &str, fields: &[&str]) -> Read {
    Read { ids: vec![id_word(id.as_bytes())], fields: names(fields), ..Read::all_of("orders") }
}

fn reading(reads: impl Into<Reads>, writes: &[Write]) -> Delivery {
    Delivery { reads: reads.into(), read_until_ms: 190, ..delivery(writes) }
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
    ReversedDocument {
        id: id.as_bytes().to_vec().into(),
        changes: vec![change],
        words: BTreeSet::from([word(id)]),
        has_other_words: false,
    }
}

fn verdict_of(document: ReversedDocument, overwrites_except: Option<&[String]>, delivery: &Delivery) -> Verdict {
    let documents = [document];
    let step = Step::new(Reach { collection: "orders", is_selected: &|_| false, overwrites_except }, &documents);
    step.verdict(delivery)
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
fn a_notice_that_read_a_change_is_undone_unless_it_wrote_elsewhere() {
    let closed = |id, at_ms| changed(id, "operator:ann", at_ms, &["state"]);
    let (got, wallet) = (|| read("7", &[""]), [write("wallets", "o-ann", &["fen"])]);
    assert_eq!(verdict_of(closed("7", 50), None, &reading(got(), &[])), Undone);
    assert_eq!(verdict_of(closed("7", 50), None, &reading(got(), &wallet)), Partly(Missed));
    assert_eq!(verdict_of(closed("8", 50), None, &reading(got(), &wallet)), Unaffected);
    assert_eq!(verdict_of(closed("7", 250), None, &reading(got(), &wallet)), Unaffected);
    // A trigger runs after the acceptance.
    let late = Delivery { read_until_ms: 300, ..reading(got(), &wallet) };
    assert_eq!(verdict_of(closed("7", 250), None, &late), Partly(Missed));
}

#[test]
fn a_change_counts_only_if_a_request_looked_at_its_field() {
    let mistake = |field| changed("7", "operator:ann", 50, &[field]);
    let paid = |field| reading(read("7", &["_id", "state"]), &[write("orders", "7", &[field])]);
    assert_eq!(verdict_of(mistake("note"), None, &paid("paidAt")), Unaffected);
    assert_eq!(verdict_of(mistake(""), None, &paid("paidAt")), Partly(Missed));
    // The undo reports a conflict for a field that the callback has changed, but not for one that it has set to the same value.
    assert_eq!(verdict_of(mistake("state"), None, &paid("state")), Unaffected);
    assert_eq!(verdict_of(mistake("state"), None, &paid("paidAt")), Partly(Missed));
}

#[test]
fn a_query_counts_for_each_document_that_may_have_had_its_values() {
    let removed = |id| changed(id, "operator:ann", 50, &[""]);
    let by_number = reading(Read { words: vec![word("n1").cast_signed()], ..Read::all_of("orders") }, &[]);
    assert_eq!(verdict_of(removed("n1"), None, &by_number), Undone);
    assert_eq!(verdict_of(removed("n2"), None, &by_number), Unaffected);
    assert_eq!(verdict_of(ReversedDocument { has_other_words: true, ..removed("n2") }, None, &by_number), Undone);
    assert_eq!(verdict_of(removed("n2"), None, &reading(Read::all_of("orders"), &[])), Undone);
    assert_eq!(verdict_of(removed("n2"), None, &reading(Reads::unobserved(), &[])), Partly(Unknown));
}

#[test]
fn a_running_call_is_a_reason_to_refuse() {
    let running = Delivery { accepted_at_ms: None, running: names(&["system/paid/pay-1"]), ..delivery(&[]) };
    let mut findings = Findings::default();
    findings.add(&running, verdict_of(changed("7", "operator:ann", 50, &[""]), None, &running));
    assert_eq!(findings.partly.get(&running.id), Some(&Unfinished));
}

#[test]
fn overwriting_a_payment_is_refused_unless_its_field_is_a_counter() {
    let (mistake, paid) = (|| changed("sum", "key:k", 50, &["fen"]), delivery(&[write("orders", "sum", &["fen"])]));
    assert_eq!(verdict_of(mistake(), Some(&[]), &paid), Partly(Split));
    assert_eq!(verdict_of(mistake(), Some(&names(&["fen"])), &paid), Unaffected);
}

#[test]
fn writes_that_the_history_lacks_count_as_made_elsewhere() {
    let untraced = Delivery { is_known: false, ..reading(read("n1", &[""]), &[]) };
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
    let held = |writes: &[Write]| Delivery {
        accepted_at_ms: None,
        is_interrupted: true,
        ..reading(read("n1", &[""]), writes)
    };
    let (callback, order) = (|| changed("n1", "function:paid", 150, &["paid"]), || write("orders", "n1", &["paid"]));
    assert_eq!(verdict_of(callback(), None, &held(&[order()])), Undone);
    assert_eq!(verdict_of(callback(), None, &held(&[order(), write("wallets", "o-ann", &["fen"])])), Partly(Split));
    assert_eq!(verdict_of(changed("n1", "operator:ann", 50, &[""]), None, &held(&[])), Unaffected);
}
