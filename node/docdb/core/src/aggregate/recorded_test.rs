//! Pipelines with the results that MongoDB 8.3 returned for them.
//!
//! Each line of a file in `recorded/` is extended JSON. A line with `documents` sets the collection. Any other line has a
//! `pipeline` and either its `result` or, if MongoDB returned an error, a part of our `error` message.

#![allow(clippy::unwrap_used)]

use bson::{Bson, Document};

use super::aggregate_test::Db;

/// Types and field order must match. Doubles may differ by rounding.
fn is_same(a: &Bson, b: &Bson) -> bool {
    match (a, b) {
        (Bson::Double(a), Bson::Double(b)) => a == b || (a.is_nan() && b.is_nan()) || (a / b - 1.0).abs() < 1e-14,
        (Bson::Array(a), Bson::Array(b)) => a.len() == b.len() && a.iter().zip(b).all(|(a, b)| is_same(a, b)),
        (Bson::Document(a), Bson::Document(b)) => {
            a.keys().eq(b.keys()) && a.values().zip(b.values()).all(|(a, b)| is_same(a, b))
        }
        _ => a == b,
    }
}

fn documents(list: &Bson) -> Vec<Document> {
    let list = list.as_array().unwrap().iter();
    list.map(|value| value.as_document().unwrap().clone()).collect()
}

fn check(recorded: &str) {
    let mut db = Db::new();
    let mut differences = Vec::new();
    for line in recorded.lines() {
        let json: serde_json::Value = serde_json::from_str(line).unwrap();
        let case = Bson::try_from(json).unwrap();
        let case = case.as_document().unwrap();
        if let Some(list) = case.get("documents") {
            db = Db::new();
            db.collection("c", &documents(list));
            continue;
        }
        let ours = db.try_run("c", &documents(case.get("pipeline").unwrap())).map(Bson::from);
        let agrees = match (&ours, case.get("result"), case.get_str("error")) {
            (Ok(ours), Some(theirs), _) => is_same(ours, theirs),
            (Err(error), _, Ok(part)) => error.message.contains(part),
            _ => false,
        };
        if !agrees {
            let ours = ours.map(|ours| ours.into_relaxed_extjson().to_string());
            differences.push(format!("{line}\n  ours: {ours:?}"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn accumulators() {
    check(include_str!("recorded/accumulators.jsonl"));
}

#[test]
fn windows() {
    check(include_str!("recorded/windows.jsonl"));
}

#[test]
fn granularity() {
    check(include_str!("recorded/granularity.jsonl"));
}

#[test]
fn sorts_and_added_fields() {
    check(include_str!("recorded/stages.jsonl"));
}
