//! What projections keep and what they refuse.

#![allow(clippy::unwrap_used, clippy::needless_pass_by_value)]

use bson::{Document, RawDocumentBuf, doc};

use super::Projection;
use crate::error::{ErrorCode, Result};
use crate::filter::{Filter, FilterContext};

fn raw(document: &Document) -> RawDocumentBuf {
    RawDocumentBuf::try_from(document).unwrap()
}

fn project(projection: Document, document: Document) -> Document {
    let parsed = Projection::parse(&raw(&projection)).unwrap();
    Document::try_from(parsed.apply(&raw(&document)).unwrap()).unwrap()
}

#[test]
fn including_and_excluding() {
    let document = doc! { "_id": 1, "a": 2, "b": { "c": 3, "d": 4 }, "e": 5 };
    assert_eq!(project(doc! {}, document.clone()), document);
    assert_eq!(project(doc! { "a": 1 }, document.clone()), doc! { "_id": 1, "a": 2 });
    assert_eq!(project(doc! { "a": true, "_id": 0 }, document.clone()), doc! { "a": 2 });
    assert_eq!(project(doc! { "_id": 1 }, document.clone()), doc! { "_id": 1 });
    assert_eq!(project(doc! { "_id": 0 }, document.clone()), doc! { "a": 2, "b": { "c": 3, "d": 4 }, "e": 5 });
    assert_eq!(project(doc! { "a": 0, "b.c": 0 }, document.clone()), doc! { "_id": 1, "b": { "d": 4 }, "e": 5 });
    assert_eq!(
        project(doc! { "a": 0, "_id": 1 }, document.clone()),
        doc! { "_id": 1, "b": { "c": 3, "d": 4 }, "e": 5 }
    );
    assert_eq!(project(doc! { "b": { "d": 1 } }, document.clone()), doc! { "_id": 1, "b": { "d": 4 } });
    // Fields stay in the document's order.
    assert_eq!(project(doc! { "e": 1, "a": 1 }, document), doc! { "_id": 1, "a": 2, "e": 5 });
}

#[test]
fn paths_enter_arrays() {
    let document = doc! { "a": [1, { "b": 2, "c": 3 }, [{ "b": 4 }], {}] };
    assert_eq!(project(doc! { "a.b": 1 }, document.clone()), doc! { "a": [{ "b": 2 }, [{ "b": 4 }], {}] });
    assert_eq!(project(doc! { "a.b": 0 }, document), doc! { "a": [1, { "c": 3 }, [{}], {}] });
    assert_eq!(project(doc! { "a.b": 1 }, doc! { "a": 5 }), doc! {});
    assert_eq!(project(doc! { "a.b": 1 }, doc! { "a": {} }), doc! { "a": {} });
}

#[test]
fn slices() {
    let document = doc! { "x": 1, "a": [1, 2, 3, 4] };
    let slice = |operand: bson::Bson| project(doc! { "a": { "$slice": operand } }, document.clone());
    assert_eq!(slice(2.into()), doc! { "x": 1, "a": [1, 2] });
    assert_eq!(slice((-3).into()), doc! { "x": 1, "a": [2, 3, 4] });
    assert_eq!(slice(0.into()), doc! { "x": 1, "a": [] });
    assert_eq!(slice(bson::bson!([1, 2])), doc! { "x": 1, "a": [2, 3] });
    assert_eq!(slice(bson::bson!([-2, 5])), doc! { "x": 1, "a": [3, 4] });
    assert_eq!(slice(bson::bson!([-9, 1])), doc! { "x": 1, "a": [1] });
    assert_eq!(slice(bson::bson!([9, 1])), doc! { "x": 1, "a": [] });
    assert_eq!(project(doc! { "x": 1, "a": { "$slice": 1 } }, document.clone()), doc! { "x": 1, "a": [1] });
    assert_eq!(project(doc! { "a": { "$slice": 1 } }, doc! { "a": "text" }), doc! { "a": "text" });
    assert_eq!(
        project(doc! { "d.a": { "$slice": 1 } }, doc! { "d": { "a": [1, 2], "b": 3 } }),
        doc! { "d": { "a": [1], "b": 3 } }
    );
}

#[test]
fn first_matching_elements() {
    let document = doc! { "_id": 7, "x": 1, "a": [{ "b": 1 }, { "b": 2, "c": 1 }, { "b": 2 }], "n": [1, 5, 9] };
    assert_eq!(
        project(doc! { "a": { "$elemMatch": { "b": 2 } } }, document.clone()),
        doc! { "_id": 7, "a": [{ "b": 2, "c": 1 }] }
    );
    assert_eq!(
        project(doc! { "a": { "$elemMatch": { "b": 9 } }, "x": 1 }, document.clone()),
        doc! { "_id": 7, "x": 1 }
    );
    assert_eq!(project(doc! { "n": { "$elemMatch": { "$gt": 3 } }, "_id": 0 }, document), doc! { "n": [5] });
}

/// Compared as bytes, so the order of fields matters. The expected values are those of MongoDB 8.3.
fn project_sample(filter: Document, projection: &Document) -> Result<RawDocumentBuf> {
    let document = doc! {
        "_id": 1, "a": [{ "b": 1, "c": 1 }, { "b": 2, "c": 2 }], "n": [4, 5], "c": 3, "o": { "a": [1, 2], "z": 1 },
    };
    let filter = Filter::parse(&raw(&filter), &FilterContext::default())?;
    Projection::for_query(&raw(projection), &filter, 0)?.apply(&raw(&document))
}

#[test]
fn computed_fields_and_first_matches_follow_stored_fields() {
    let first = doc! { "$elemMatch": { "b": 1 } };
    for (projection, expected) in [
        (doc! { "a": &first, "c": 1 }, doc! { "_id": 1, "c": 3, "a": [{ "b": 1, "c": 1 }] }),
        (doc! { "a": &first, "n": 0, "o": 0 }, doc! { "_id": 1, "a": [{ "b": 1, "c": 1 }], "c": 3 }),
        (
            doc! { "y": "$c", "a": &first, "x": "$c", "c": 1 },
            doc! { "_id": 1, "c": 3, "y": 3, "a": [{ "b": 1, "c": 1 }], "x": 3 },
        ),
        (
            doc! { "x": "text", "y": null, "z": [1, "$c"], "w": { "$literal": 1 }, "_id": 0 },
            doc! { "x": "text", "y": null, "z": [1, 3], "w": 1 },
        ),
        (
            doc! { "a": &first, "n": { "$slice": 1 } },
            doc! { "_id": 1, "a": [{ "b": 1, "c": 1 }], "n": [4], "c": 3, "o": { "a": [1, 2], "z": 1 } },
        ),
        (doc! { "c.x": "$c", "o.z": 1 }, doc! { "_id": 1, "c": { "x": 3 }, "o": { "z": 1 } }),
        (doc! { "_id": "$c", "n": 1 }, doc! { "n": [4, 5], "_id": 3 }),
        (doc! { "a.x": "$c", "a.b": 1 }, doc! { "_id": 1, "a": [{ "b": 1, "x": 3 }, { "b": 2, "x": 3 }] }),
        (doc! { "c.x": "$c", "n.x": "$c" }, doc! { "_id": 1, "n": [{ "x": 3 }, { "x": 3 }], "c": { "x": 3 } }),
        (doc! { "x": "$gone", "q.x": "$gone" }, doc! { "_id": 1, "q": {} }),
        (doc! { "x": { "$slice": ["$n", 1, 1] }, "n": { "$slice": 1 } }, doc! { "_id": 1, "n": [4], "x": [5] }),
    ] {
        let projected = project_sample(doc! {}, &projection);
        assert_eq!(projected, Ok(raw(&expected)), "{projection}");
    }
}

#[test]
fn positional_fields() {
    for (filter, projection, expected) in [
        (doc! { "a.b": 2 }, doc! { "a.$": 1 }, doc! { "_id": 1, "a": [{ "b": 2, "c": 2 }] }),
        (doc! { "a.b": 2 }, doc! { "a.b.$": 1 }, doc! { "_id": 1, "a": [{ "b": 2 }] }),
        (doc! { "o.a": 2 }, doc! { "o.a.$": true }, doc! { "_id": 1, "o": { "a": [2] } }),
        (doc! { "n": 5 }, doc! { "n.$": 1, "x": "$n" }, doc! { "_id": 1, "n": [5], "x": [4, 5] }),
        (doc! { "c": 3 }, doc! { "c.$": 1 }, doc! { "_id": 1, "c": 3 }),
        (doc! { "n": 5 }, doc! { "q.$": 1 }, doc! { "_id": 1 }),
    ] {
        let projected = project_sample(filter, &projection);
        assert_eq!(projected, Ok(raw(&expected)), "{projection}");
    }
    let unmatched = project_sample(doc! { "c": 3 }, &doc! { "a.$": 1 });
    assert_eq!(unmatched.unwrap_err().code, ErrorCode::RequestFailed);
}

#[test]
fn computed_fields_are_limited_in_size() {
    let document = raw(&doc! { "a": vec![0; 100_000], "text": "x".repeat(1 << 20) });
    let projection = Projection::parse(&raw(&doc! { "a.b": "$text" })).unwrap();
    let refused = projection.apply(&document).unwrap_err();
    assert_eq!(refused.code, ErrorCode::ExceedSize);
}

#[test]
fn only_a_plain_inclusion_has_included_paths() {
    let paths = |projection: Document| {
        let paths = Projection::parse(&raw(&projection)).unwrap().included_paths();
        paths.map(|paths| paths.join(" "))
    };
    assert_eq!(paths(doc! { "b": { "c": 1 }, "a": 1 }).unwrap(), "_id a b.c");
    assert_eq!(paths(doc! { "a": 1, "_id": 0 }).unwrap(), "a");
    assert_eq!(paths(doc! { "_id": 1 }).unwrap(), "_id");
    for projection in [
        doc! {},
        doc! { "_id": 0 },
        doc! { "a": 0 },
        doc! { "a.$": 1 },
        doc! { "a": 1, "b.c": "$a" },
        doc! { "a": 1, "b": { "$slice": 1 } },
        doc! { "a": { "$elemMatch": {} } },
    ] {
        assert_eq!(paths(projection), None);
    }
}

#[test]
fn impossible_projections_are_refused() {
    let refused = |projection: Document| Projection::parse(&raw(&projection)).unwrap_err();
    for projection in [
        doc! { "a": 1, "b": 0 },
        doc! { "a": 1, "a.b": 1 },
        doc! { "a.b": 1, "a": 1 },
        doc! { "a": "x", "b": 0 },
        doc! { "a": "x", "a.b": 1 },
        doc! { "a.$": 0 },
        doc! { "a.$": "$b" },
        doc! { "a.$": 1, "b.$": 1 },
        doc! { "a.$": 1, "b": 0 },
        doc! { "a.$": 1, "a": 1 },
        doc! { "a.$": 1, "b": { "$elemMatch": {} } },
        doc! { "a": {} },
        doc! { "a..b": 1 },
        doc! { "a": { "$slice": "x" } },
        doc! { "a": { "$slice": [1, 0] } },
        doc! { "a": { "$slice": [1] } },
        doc! { "a": { "$elemMatch": 1 } },
    ] {
        assert_eq!(refused(projection.clone()).code, ErrorCode::InvalidParam, "{projection}");
    }
    for projection in [
        doc! { "a.$.b": 1 },
        doc! { "a.$[]": 1 },
        doc! { "a": { "$unknown": 1 } },
        doc! { "a": { "$meta": "x" } },
        doc! { "a.b": { "$elemMatch": {} } },
    ] {
        assert_eq!(refused(projection.clone()).code, ErrorCode::InvalidOperator, "{projection}");
    }
}
