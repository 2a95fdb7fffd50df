//! Memory and time of the N and percentile accumulators and of `$setWindowFields`.

#![allow(clippy::unwrap_used)]

use std::cell::Cell;

use bson::spec::BinarySubtype;
use bson::{Binary, Document, doc};

use super::aggregate_test::Db;
use crate::error::ErrorCode;
use crate::query::Budget;
use crate::spill::MemorySpill;

fn numbers(count: i32) -> Db {
    let documents: Vec<_> =
        (0..count).map(|n| doc! { "_id": n, "k": n * 7919 % 1000, "g": n % 30, "l": [n % 7, n % 11] }).collect();
    let mut db = Db::new();
    db.collection("c", &documents);
    db
}

fn small_budget() -> Budget<'static> {
    Budget { aggregate_memory_bytes_max: 30_000, ..Budget::new(&|| false) }
}

fn check_spilled(db: &Db, pipeline: &[Document]) {
    let error = db.try_within(&small_budget(), "c", pipeline).unwrap_err();
    assert_eq!(error.code, ErrorCode::ExceedBudget, "{pipeline:?}");
    let spilling = small_budget().with_spill(&MemorySpill);
    let spilled = db.try_within(&spilling, "c", pipeline).unwrap();
    assert_eq!(spilled, db.run("c", pipeline), "{pipeline:?}");
}

#[test]
fn spilled_accumulators_return_the_same_result() {
    let db = numbers(6000);
    for accumulator in [
        doc! { "$firstN": { "input": "$k", "n": 40 } },
        doc! { "$lastN": { "input": "$k", "n": { "$add": ["$g", 20] } } },
        doc! { "$minN": { "input": "$k", "n": 40 } },
        doc! { "$maxN": { "input": "$k", "n": 40 } },
        doc! { "$topN": { "output": "$_id", "sortBy": { "l": -1 }, "n": 40 } },
        doc! { "$bottomN": { "output": "$_id", "sortBy": { "l": 1 }, "n": 40 } },
        doc! { "$percentile": { "input": "$k", "p": [0.1, 0.9], "method": "approximate" } },
        doc! { "$concatArrays": "$l" },
        doc! { "$setUnion": { "$concatArrays": ["$l", ["$k"]] } },
    ] {
        let group = doc! {
            "_id": { "g": "$g" },
            "value": accumulator,
            "bottom": { "$bottom": { "output": "$_id", "sortBy": { "k": 1 } } },
        };
        check_spilled(&db, &[doc! { "$group": group }, doc! { "$sort": { "_id": 1 } }]);
    }
}

#[test]
fn replaced_values_do_not_count_as_memory() {
    let pipeline = [doc! { "$group": { "_id": null, "l": { "$lastN": { "input": "$$ROOT", "n": 2 } } } }];
    assert!(numbers(3000).try_within(&small_budget(), "c", &pipeline).is_ok());
}

/// A group of about `megabytes` MiB of sort keys, whose result is small.
fn large_group(megabytes: i32) -> [Document; 4] {
    [
        doc! { "$set": { "i": { "$range": [0, megabytes] } } },
        doc! { "$unwind": "$i" },
        doc! { "$set": { "key": Binary { subtype: BinarySubtype::Generic, bytes: vec![1; 1 << 20] } } },
        doc! { "$group": { "_id": null, "i": { "$topN": { "output": "$i", "sortBy": { "key": 1 }, "n": 1000 } } } },
    ]
}

#[test]
fn a_spilled_group_may_exceed_the_document_size_but_not_the_group_limit() {
    let db = numbers(1);
    let budget = Budget { aggregate_memory_bytes_max: 40 << 20, ..Budget::new(&|| false).with_spill(&MemorySpill) };
    let result = db.try_within(&budget, "c", &large_group(45)).unwrap();
    assert_eq!(result[0].get_array("i").unwrap().len(), 45);
    let error = db.try_within(&budget, "c", &large_group(101)).unwrap_err();
    assert!(error.message.contains("one group"), "{error}");
}

#[test]
fn windows_spill_their_input_and_hold_one_partition() {
    let db = numbers(3000);
    let window = |partition: &str| {
        let output = doc! { "sum": { "$sum": "$k", "window": { "documents": [-3, 3] } } };
        [
            doc! { "$setWindowFields": { "partitionBy": partition, "sortBy": { "k": 1 }, "output": output } },
            doc! { "$sort": { "sum": 1 } },
            doc! { "$limit": 1000 },
        ]
    };
    check_spilled(&db, &window("$g"));
    let spilling = small_budget().with_spill(&MemorySpill);
    let error = db.try_within(&spilling, "c", &window("all")).unwrap_err();
    assert_eq!(error.code, ErrorCode::ExceedBudget);
    assert!(error.message.contains("30000 bytes of memory for one partition"), "{error}");
}

/// The deadline is checked at a fixed interval of document accesses, so the number of checks measures the work.
fn deadline_checks(db: &Db, field: &Document, allowed: u64) -> Option<u64> {
    let checks = Cell::new(0);
    let expired = || checks.replace(checks.get() + 1) >= allowed;
    let pipeline =
        [doc! { "$setWindowFields": { "sortBy": { "_id": 1 }, "output": { "value": field } } }, doc! { "$count": "n" }];
    match db.try_within(&Budget::new(&expired), "c", &pipeline) {
        Ok(_) => Some(checks.get()),
        Err(error) => {
            assert!(error.message.contains("time limit"), "{error}");
            None
        }
    }
}

#[test]
fn window_work_is_linear_and_stops_at_the_deadline() {
    let db = numbers(2000);
    for operator in [
        doc! { "$sum": "$k" },
        doc! { "$stdDevSamp": "$k" },
        doc! { "$max": "$k" },
        doc! { "$last": "$k" },
        doc! { "$firstN": { "input": "$k", "n": 2 } },
        doc! { "$bottomN": { "output": "$k", "sortBy": { "k": 1 }, "n": 2 } },
        doc! { "$median": { "input": "$k", "method": "approximate" } },
        doc! { "$covariancePop": ["$k", "$g"] },
        doc! { "$integral": { "input": "$k" } },
    ] {
        for window in [
            doc! { "documents": ["unbounded", "current"] },
            doc! { "documents": ["current", "unbounded"] },
            doc! { "range": [-500, 500] },
        ] {
            let mut field = operator.clone();
            field.insert("window", window);
            assert!(deadline_checks(&db, &field, 400).is_some(), "{field}");
        }
    }
    let gap = doc! { "$linearFill": { "$cond": ["$_id", null, 1] } };
    assert!(deadline_checks(&db, &gap, 400).is_some());
    let quadratic = doc! { "$addToSet": "$g", "window": { "documents": [0, "unbounded"] } };
    assert_eq!(deadline_checks(&db, &quadratic, 400), None);
}
