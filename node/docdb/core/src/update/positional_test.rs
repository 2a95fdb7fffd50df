//! Positional updates. The expected values are those of MongoDB 8.3.

#![allow(clippy::unwrap_used, clippy::needless_pass_by_value)]

use bson::{Bson, Document, RawDocumentBuf, bson, doc};

use super::{Update, UpdateContext};
use crate::error::{ErrorCode, Result};

fn raw(document: &Document) -> RawDocumentBuf {
    RawDocumentBuf::try_from(document).unwrap()
}

fn run(before: &Document, filter: Document, update: Document) -> Result<Document> {
    let update = Update::parse_for(&raw(&update), &raw(&filter), &UpdateContext::default())?;
    let after = update.apply(&raw(before), false)?;
    Ok(after.map_or_else(|| before.clone(), |after| after.try_into().unwrap()))
}

/// The index that `a.$` selects.
fn position(before: &Document, filter: Document) -> Option<usize> {
    match run(before, filter, doc! { "$set": { "a.$": "here" } }) {
        Ok(after) => {
            let mut elements = after.get_array("a").unwrap().iter();
            elements.position(|element| element.as_str() == Some("here"))
        }
        Err(error) => {
            assert!(error.message.contains("matched no array"), "{error}");
            None
        }
    }
}

fn assert_refused(result: Result<Document>, text: &str) {
    let error = result.unwrap_err();
    assert!(error.message.contains(text), "{error}");
}

#[test]
fn the_filter_determines_the_position() {
    let before = doc! { "a": [1, 2, 3], "b": [5, 6, 7] };
    for (filter, expected) in [
        (doc! {}, None),
        (doc! { "a": 2 }, Some(1)),
        (doc! { "a": { "$gt": 1, "$lt": 3 } }, Some(1)),
        (doc! { "b": 7, "a": 2 }, Some(2)),
        (doc! { "b": 7, "a": { "$elemMatch": { "$gt": 1 } } }, Some(2)),
        (doc! { "a": { "$elemMatch": { "$gt": 1 } } }, Some(1)),
        (doc! { "a": { "$all": [3, 2] } }, Some(1)),
        (doc! { "a": { "$in": [3, 2] } }, Some(1)),
        (doc! { "a": { "$exists": true } }, Some(0)),
        (doc! { "$and": [{ "a": 2 }, { "a": 3 }] }, Some(2)),
        (doc! { "$or": [{ "a": 3 }] }, Some(2)),
        (doc! { "$or": [{ "a": 3 }, { "a": 2 }] }, Some(1)),
        (doc! { "$or": [{ "a": 3 }, { "x": 2 }] }, None),
        (doc! { "a": 3, "$or": [{ "b": 5 }, { "x": 1 }] }, Some(2)),
        (doc! { "a": { "$ne": 7 } }, None),
        (doc! { "a": { "$size": 3 } }, None),
        (doc! { "a": [1, 2, 3] }, None),
        (doc! { "a.1": 2 }, None),
        (doc! { "$expr": { "$in": [2, "$a"] } }, None),
    ] {
        assert_eq!(position(&before, filter.clone()), expected, "{filter}");
    }
    let before = doc! { "a": [{ "b": [1, 2], "c": 1 }, { "b": [3, 4], "c": 2 }, 5] };
    for (filter, expected) in [
        (doc! { "a.b": 3 }, Some(1)),
        (doc! { "a.b.1": 4 }, Some(1)),
        (doc! { "a.1.b": 4 }, Some(1)),
        (doc! { "a.1.c": 2 }, None),
        (doc! { "a.x": null }, Some(0)),
        (doc! { "a.b": { "$size": 2 } }, Some(0)),
        (doc! { "a": { "$elemMatch": { "b": 3 } } }, Some(1)),
    ] {
        assert_eq!(position(&before, filter.clone()), expected, "{filter}");
    }
}

#[test]
fn selectors_expand_to_elements() {
    let nested = bson!([{ "b": [1, 2] }, { "b": [3, 4] }]);
    let cases: [(Bson, Document, Bson); 9] = [
        (bson!([1, 2]), doc! { "$inc": { "a.$[]": 1 } }, bson!([2, 3])),
        (bson!([]), doc! { "$set": { "a.$[].b": 1 } }, bson!([])),
        (bson!([[1], [2]]), doc! { "$inc": { "a.$[].$[]": 1 } }, bson!([[2], [3]])),
        (bson!([1, { "b": 1 }]), doc! { "$unset": { "a.$[].b": 1 } }, bson!([1, {}])),
        (nested.clone(), doc! { "$set": { "a.$.b.$[]": 9 } }, bson!([{ "b": [1, 2] }, { "b": [9, 9] }])),
        (nested, doc! { "$unset": { "a.$": 1 } }, bson!([{ "b": [1, 2] }, null])),
        (bson!([[1, 2], [3], 2]), doc! { "$set": { "a.$[i]": 9 }, "$arrayFilters": [{ "i": 2 }] }, bson!([9, [3], 9])),
        (
            bson!([1, 2, 3]),
            doc! { "$set": { "a.$[i]": 9, "a.$[j]": 8 }, "$arrayFilters": [{ "$or": [{ "i": 1 }, { "i": 3 }] }, { "j": 2 }] },
            bson!([9, 8, 9]),
        ),
        (
            bson!([{ "k": 1 }]),
            doc! { "$set": { "a.$[].z": 9, "a.$[i].y": 8, "a.$[].k": 2 }, "$arrayFilters": [{ "i.k": 1 }] },
            bson!([{ "k": 2, "y": 8, "z": 9 }]),
        ),
    ];
    for (before, update, expected) in cases {
        let after = run(&doc! { "a": before }, doc! { "a.b": 3 }, update.clone()).unwrap();
        assert_eq!(raw(&after), raw(&doc! { "a": expected }), "{update}");
    }
}

#[test]
fn invalid_positional_updates_are_refused() {
    let before = doc! { "a": [1, 2, 3], "n": null };
    let filtered = |filters: Bson| doc! { "$set": { "a.$[i]": 9 }, "$arrayFilters": filters };
    for (update, text) in [
        (doc! { "$set": { "$[]": 1 } }, "begin the path"),
        (doc! { "$set": { "a.$.b.$": 1 } }, "only once"),
        (doc! { "$set": { "a.$x": 1 } }, "not a field name"),
        (doc! { "$rename": { "a.$": "x" } }, "rename whole"),
        (doc! { "$rename": { "n": "a.$[]" } }, "rename whole"),
        (doc! { "$set": { "a.$": 1, "a.1": 1 } }, "overlap"),
        (doc! { "$set": { "a.$[]": 1, "a": 1 } }, "overlap"),
        (doc! { "$set": { "a.$[].x": 1, "a.0.y": 1 } }, "different ways"),
        (doc! { "$set": { "a.$[]": 1, "a.$": 1 } }, "different ways"),
        (doc! { "$unset": { "x.$[]": 1 } }, "'x', which is missing"),
        (doc! { "$setOnInsert": { "n.$[]": 1 } }, "of type null"),
        (doc! { "$set": { "a.$[].b": 1 } }, "cannot create"),
        (doc! { "$pop": { "a.$[].b": 1 } }, "cannot follow"),
        (doc! { "$set": { "a.$[i]": 1 } }, "no array filter"),
        (doc! { "$set": { "a.$[i]": 1, "a.$[]": 1 }, "$arrayFilters": [{ "i": 1 }] }, "overlap"),
        (filtered(bson!({})), "array of objects"),
        (filtered(bson!([1])), "array of objects"),
        (filtered(bson!([{}])), "names the element"),
        (filtered(bson!([{ "$jsonSchema": {} }])), "names the element"),
        (filtered(bson!([{ "i": 1 }, { "i": 2 }])), "two array filters"),
        (filtered(bson!([{ "i": 1 }, { "j": 2 }])), "not used"),
        (filtered(bson!([{ "i": 1, "j": 2 }])), "'i' and 'j'"),
        (filtered(bson!([{ "I": 1 }])), "valid identifier"),
        (filtered(bson!([{ "i_1": 1 }])), "valid identifier"),
    ] {
        assert_refused(run(&before, doc! { "a": 2 }, update), text);
    }
}

/// MongoDB refuses `$expr` in an array filter.
#[test]
fn array_filters_accept_expressions() {
    let filter = doc! { "$expr": { "$gt": ["$i.x", "$i.y"] } };
    let update = doc! { "$set": { "a.$[i]": 0 }, "$arrayFilters": [filter] };
    let before = doc! { "a": [{ "x": 2, "y": 1 }, { "x": 1, "y": 2 }] };
    assert_eq!(run(&before, doc! {}, update).unwrap(), doc! { "a": [0, { "x": 1, "y": 2 }] });
}

#[test]
fn work_is_bounded() {
    let all = |length: usize, value: Bson| {
        let before = doc! { "a": vec![0; length] };
        run(&before, doc! {}, doc! { "$max": { "a.$[]": value } })
    };
    assert!(all(100_000, 1.into()).is_ok());
    assert!(all(100_000, 0.into()).is_ok());
    for refused in [all(400_000, 1.into()), all(1000, "x".repeat(1 << 20).into())] {
        assert_eq!(refused.unwrap_err().code, ErrorCode::ExceedBudget);
    }
    let mut wide: Document = (0..20_000).map(|n| (format!("f{n}"), Bson::Null)).collect();
    wide.insert("a", vec![0; 20_000]);
    let refused = run(&wide, doc! {}, doc! { "$set": { "a.$[]": 1 } });
    assert_eq!(refused.unwrap_err().code, ErrorCode::ExceedBudget);
}

#[test]
fn a_selector_touches_every_element() {
    let update = raw(&doc! { "$set": { "a.$[].b": 1 } });
    let update = Update::parse(&update, &UpdateContext::default()).unwrap();
    for (path, touched) in [("a", true), ("a.3.b.c", true), ("a.3.c", false), ("b", false)] {
        assert_eq!(update.touches(path), touched, "{path}");
    }
}
