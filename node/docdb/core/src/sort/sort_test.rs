//! Orders of documents.

#![allow(clippy::unwrap_used, clippy::needless_pass_by_value)]

use bson::{Bson, Document, RawDocumentBuf, doc};

use super::Sort;
use crate::error::ErrorCode;
use crate::semantics::Scope;
use crate::update::{Update, UpdateContext};

fn raw(document: &Document) -> RawDocumentBuf {
    RawDocumentBuf::try_from(document).unwrap()
}

/// Checks that documents given in order sort in that order.
fn check(sort: &Document, documents: &[Document]) {
    let sort = Sort::parse(&raw(sort)).unwrap();
    let keys: Vec<Vec<u8>> = documents.iter().map(|document| sort.key(&raw(document)).unwrap()).collect();
    for (i, pair) in keys.windows(2).enumerate() {
        assert!(pair[0] < pair[1], "{} before {}", documents[i], documents[i + 1]);
    }
}

#[test]
fn types_have_an_order() {
    let ascending = [
        doc! { "a": Bson::MinKey },
        doc! { "a": [] },
        doc! {},
        doc! { "a": f64::NAN },
        doc! { "a": -1 },
        doc! { "a": 0.5 },
        doc! { "a": "" },
        doc! { "a": "b" },
        doc! { "a": { "x": 1 } },
        doc! { "a": [[1]] },
        doc! { "a": false },
        doc! { "a": true },
        doc! { "a": bson::DateTime::from_millis(-5) },
        doc! { "a": Bson::MaxKey },
    ];
    check(&doc! { "a": 1 }, &ascending);
    let descending: Vec<Document> = ascending.into_iter().rev().collect();
    check(&doc! { "a": -1 }, &descending);
}

#[test]
fn arrays_sort_by_their_smallest_or_largest() {
    check(&doc! { "a": 1 }, &[doc! { "a": [9, 1] }, doc! { "a": 2 }, doc! { "a": [3, 4] }]);
    check(&doc! { "a": -1 }, &[doc! { "a": [9, 1] }, doc! { "a": [3, 4] }, doc! { "a": 2 }]);
    check(&doc! { "a.b": 1 }, &[doc! {}, doc! { "a": [{ "b": 3 }, { "b": 1 }] }, doc! { "a": { "b": 2 } }]);
}

#[test]
fn later_fields_break_ties() {
    check(
        &doc! { "a": 1, "b": -1 },
        &[doc! { "a": "x", "b": 2 }, doc! { "a": "x", "b": 1 }, doc! { "a": "xa", "b": 3 }],
    );
    let sort = Sort::parse(&raw(&doc! { "a.b": 1, "c": -1 })).unwrap();
    assert!(sort.touches("a") && sort.touches("a.b.c") && sort.touches("c") && !sort.touches("ab"));
    assert_eq!(sort.fields().len(), 2);
}

#[test]
fn impossible_sorts_are_refused() {
    for sort in
        [doc! { "a": 2 }, doc! { "a": "asc" }, doc! { "": 1 }, doc! { "a..b": 1 }, doc! { "a": { "$meta": "x" } }]
    {
        assert_eq!(Sort::parse(&raw(&sort)).unwrap_err().code, ErrorCode::InvalidParam, "{sort}");
    }
    let many: Document = (0..40).map(|i| (format!("f{i}"), Bson::Int32(1))).collect();
    assert!(Sort::parse(&raw(&many)).is_err());
}

#[test]
fn fields_of_one_array_sort_element_by_element() {
    let sort = doc! { "a.x": 1, "a.y": 1 };
    let one = doc! { "a": [{ "x": 1, "y": 5 }] };
    let two = doc! { "a": [{ "x": 1, "y": 9 }, { "x": 2, "y": 0 }] };
    check(&sort, &[one.clone(), two.clone()]);
    let _level = Scope::of_level(0);
    check(&sort, &[two, one]);
}

#[test]
fn a_scalar_in_an_array_on_the_path_sorts_as_null() {
    let (mixed, zero) = (doc! { "a": [{ "b": 1 }, 2] }, doc! { "a": { "b": 0 } });
    check(&doc! { "a.b": 1 }, &[mixed.clone(), zero.clone()]);
    let _level = Scope::of_level(0);
    check(&doc! { "a.b": 1 }, &[zero, mixed]);
}

#[test]
fn parallel_arrays_are_an_error() {
    let sort = Sort::parse(&raw(&doc! { "a": 1, "b": 1 })).unwrap();
    let document = raw(&doc! { "a": [1], "b": [1] });
    let error = sort.key(&document).unwrap_err();
    assert_eq!(error.code, ErrorCode::RequestFailed);
    assert!(error.message.contains("'a' and 'b'"), "{error}");
    let _level = Scope::of_level(0);
    assert!(sort.key(&document).is_ok());
}

#[test]
fn push_compares_arrays_as_whole_values() {
    let document = raw(&doc! { "l": [
        { "i": 0, "a": [1, 9], "b": [1] }, { "i": 1, "a": 5 }, { "i": 2, "a": [0] }, { "i": 3, "a": [] },
        { "i": 4, "a": [{ "b": 1 }] }, { "i": 5, "a": { "b": 0 } },
    ] });
    let order = |sort: Document| -> Vec<i32> {
        let push = raw(&doc! { "$push": { "l": { "$each": [], "$sort": sort } } });
        let update = Update::parse(&push, &UpdateContext::default()).unwrap();
        let after = update.apply(&document, false).unwrap().unwrap();
        let elements = after.get_array("l").unwrap().into_iter();
        elements.map(|element| element.unwrap().as_document().unwrap().get_i32("i").unwrap()).collect()
    };
    assert_eq!(order(doc! { "a": 1, "b": 1 }), [1, 5, 3, 2, 0, 4]);
    assert_eq!(order(doc! { "a.b": -1 }), [5, 0, 1, 2, 3, 4]);
    assert_eq!(order(doc! { "a.0": -1 }), [4, 0, 2, 1, 3, 5]);
    let _level = Scope::of_level(0);
    assert_eq!(order(doc! { "a": 1, "b": 1 }), [3, 2, 0, 1, 5, 4]);
}
