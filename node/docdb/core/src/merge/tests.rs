//! Tests of the three-way merge.

use bson::rawdoc;

use super::*;

fn merged([base, wanted, current]: [RawDocumentBuf; 3], resolution: Resolution) -> (RawDocumentBuf, Vec<String>) {
    let merged = merge(&base, &wanted, &current, &|_| resolution).unwrap();
    let fields = merged.conflicts.into_iter().map(|one| one.field);
    (merged.document, fields.collect())
}

#[test]
fn only_the_edited_fields_are_written() {
    let sides = [
        rawdoc! { "name": "tea", "stock": 50, "size": { "w": 1, "h": 2 }, "old": true },
        rawdoc! { "name": "green tea", "stock": 50, "size": { "w": 3, "h": 2 }, "new": 1 },
        rawdoc! { "_id": "a", "name": "tea", "stock": 48, "size": { "w": 1, "h": 9 }, "old": true },
    ];
    assert_eq!(changed_fields(&sides[0], &sides[1]).unwrap(), ["name", "size.w", "new", "old"]);
    let expected = rawdoc! {
        "_id": "a", "name": "green tea", "stock": 48, "size": { "w": 3, "h": 9 }, "new": 1,
    };
    assert_eq!(merged(sides, Resolution::Report), (expected, vec![]));
}

#[test]
fn a_field_that_both_sides_changed_follows_its_resolution() {
    let sides = || {
        [
            rawdoc! { "stock": 999, "tags": ["a"], "same": 1 },
            rawdoc! { "stock": 50, "tags": ["a", "b"], "same": "x" },
            rawdoc! { "stock": 997, "tags": ["c", "a"], "same": "x" },
        ]
    };
    let [_, wanted, current] = sides();
    let (document, conflicts) = merged(sides(), Resolution::Report);
    assert_eq!(document, current);
    assert_eq!(conflicts, ["stock", "tags"]);
    assert_eq!(merged(sides(), Resolution::Overwrite), (wanted, vec![]));
    let (document, conflicts) = merged(sides(), Resolution::Count);
    assert_eq!(document, rawdoc! { "stock": 48, "tags": ["c", "a"], "same": "x" });
    assert_eq!(conflicts, ["tags"]);
}

#[test]
fn a_removed_field_or_object_is_a_conflict() {
    let sides = [rawdoc! { "price": 1, "size": { "w": 1 } }, rawdoc! { "price": 2, "size": { "w": 2 } }, rawdoc! {}];
    let (document, conflicts) = merged(sides, Resolution::Report);
    assert_eq!(document, rawdoc! {});
    assert_eq!(conflicts, ["price", "size"]);
}

#[test]
fn a_number_of_another_type_is_unchanged_and_nan_equals_itself() {
    let sides = [
        rawdoc! { "price": 12, "ratio": f64::NAN },
        rawdoc! { "price": 13, "ratio": f64::NAN },
        rawdoc! { "price": 12.0, "ratio": 1 },
    ];
    let expected = rawdoc! { "price": 13, "ratio": 1 };
    assert_eq!(merged(sides, Resolution::Report), (expected, vec![]));
}
