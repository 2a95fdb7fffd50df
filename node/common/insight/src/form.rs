//! Normalizes a query to its form. Field names and operators are kept and each value becomes `?`, so queries that
//! differ only in values have the same form, and the form contains no user data.

use bson::{RawBsonRef, RawDocument, RawDocumentBuf};
use serde_json::{Map, Value, json};
use yunbase_docdb_core::advice::is_id;
use yunbase_docdb_core::op::IndexField;

use crate::limits::{FORM_BYTES_MAX, FORM_DEPTH_MAX};

/// Stands for any value.
const ANY: &str = "?";
/// Operators whose arguments are filters again, or conditions on the same field.
const NESTED: [&str; 5] = ["$and", "$or", "$nor", "$not", "$elemMatch"];
/// Stage fields that hold filters.
const FILTERS: [&str; 3] = ["$match", "query", "restrictSearchWithMatch"];

/// The form of a filter as JSON.
pub(crate) fn of_filter(filter: &RawDocument) -> String {
    bounded(|depth| conditions(filter, depth))
}

/// The form of a pipeline as JSON.
pub(crate) fn of_pipeline(pipeline: &[RawDocumentBuf]) -> String {
    bounded(|depth| {
        let stages = pipeline.iter().map(|stage| members(stage, depth));
        Value::Array(stages.collect())
    })
}

/// The fields and directions of a sort, as JSON.
pub(crate) fn of_sort(sort: &RawDocument) -> String {
    let fields = sort.iter().flatten().map(|(path, direction)| {
        let is_descending = matches!(direction, RawBsonRef::Int32(-1) | RawBsonRef::Int64(-1))
            || matches!(direction, RawBsonRef::Double(direction) if direction < 0.0);
        (mask_ids(path.as_str()), json!(if is_descending { -1 } else { 1 }))
    });
    let fields: Map<String, Value> = fields.collect();
    match fields.is_empty() {
        true => String::new(),
        false => bounded(|_| Value::Object(fields.clone())),
    }
}

/// The fields and directions of an index, as JSON.
pub(crate) fn of_index(fields: &[IndexField]) -> String {
    let key = |field: &IndexField| (field.path.clone(), json!(if field.descending { -1 } else { 1 }));
    Value::Object(fields.iter().map(key).collect()).to_string()
}

/// Reduces a form's depth until it fits.
fn bounded(form: impl Fn(usize) -> Value) -> String {
    let depths = [FORM_DEPTH_MAX, 3, 2, 1];
    let texts = depths.into_iter().map(|depth| form(depth).to_string());
    let mut fitting = texts.filter(|text| text.len() <= FORM_BYTES_MAX);
    fitting.next().unwrap_or_else(|| json!(ANY).to_string())
}

/// The form of a filter, or of the conditions on one field. Whatever is neither an operator known to hold conditions nor a field with
/// operators is a value.
fn conditions(filter: &RawDocument, depth: usize) -> Value {
    if depth == 0 {
        return json!(ANY);
    }
    let members = filter.iter().flatten().map(|(name, value)| {
        let name = name.as_str();
        let is_nested = NESTED.contains(&name);
        let form = match value {
            RawBsonRef::Array(branches) if is_nested => {
                let branches = branches.into_iter().flatten();
                alternatives(branches.map(|branch| match branch {
                    RawBsonRef::Document(branch) => conditions(branch, depth - 1),
                    _ => json!(ANY),
                }))
            }
            RawBsonRef::Document(inner) if is_nested || !name.starts_with('$') && has_operators(inner) => {
                conditions(inner, depth - 1)
            }
            _ => json!(ANY),
        };
        (mask_ids(name), form)
    });
    Value::Object(members.collect())
}

fn has_operators(document: &RawDocument) -> bool {
    let first = document.iter().flatten().next();
    first.is_some_and(|(name, _)| name.as_str().starts_with('$'))
}

/// The form of a stage, or of an expression in one. Texts that begin with `$` name fields.
fn members(document: &RawDocument, depth: usize) -> Value {
    if depth == 0 {
        return json!(ANY);
    }
    let members = document.iter().flatten().map(|(name, value)| {
        let form = match (name.as_str(), value) {
            ("$literal", _) => json!(ANY),
            (name, RawBsonRef::Document(filter)) if FILTERS.contains(&name) => conditions(filter, depth - 1),
            (_, value) => expression(value, depth - 1),
        };
        (mask_ids(name.as_str()), form)
    });
    Value::Object(members.collect())
}

fn expression(value: RawBsonRef<'_>, depth: usize) -> Value {
    match value {
        RawBsonRef::Document(document) => members(document, depth),
        RawBsonRef::Array(values) if depth > 0 => {
            let values = values.into_iter().flatten();
            alternatives(values.map(|value| expression(value, depth - 1)))
        }
        RawBsonRef::String(path) if path.starts_with('$') => json!(mask_ids(path)),
        _ => json!(ANY),
    }
}

/// The distinct forms in a list; its length does not affect the form.
fn alternatives(forms: impl Iterator<Item = Value>) -> Value {
    let mut distinct: Vec<Value> = Vec::new();
    // Inspect only the start of a long list, even if it consists of duplicates.
    for form in forms.take(FORM_BYTES_MAX) {
        if distinct.len() * ANY.len() > FORM_BYTES_MAX {
            break;
        }
        if !distinct.contains(&form) {
            distinct.push(form);
        }
    }
    Value::Array(distinct)
}

/// Masks path segments that look like ids.
fn mask_ids(path: &str) -> String {
    let mask = |part| if is_id(part) { ANY } else { part };
    let parts = path.split('.').map(mask);
    parts.collect::<Vec<_>>().join(".")
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;

    use super::*;

    #[test]
    fn a_filter_keeps_its_fields_and_operators_and_no_value() {
        for (filter, form) in [
            (rawdoc! {}, "{}"),
            (rawdoc! { "a.b": 5, "c": "x" }, r#"{"a.b":"?","c":"?"}"#),
            (
                rawdoc! { "a": { "$gt": 1, "$lte": 9 }, "b": { "$in": [1, 2, 3] } },
                r#"{"a":{"$gt":"?","$lte":"?"},"b":{"$in":"?"}}"#,
            ),
            (
                rawdoc! { "$or": [{ "a": 1 }, { "a": 2 }, { "b": { "$exists": true } }] },
                r#"{"$or":[{"a":"?"},{"b":{"$exists":"?"}}]}"#,
            ),
            (
                rawdoc! { "l": { "$elemMatch": { "x": 1, "y": { "$ne": 2 } } }, "m": { "$not": { "$gt": 1 } } },
                r#"{"l":{"$elemMatch":{"x":"?","y":{"$ne":"?"}}},"m":{"$not":{"$gt":"?"}}}"#,
            ),
            // An equality operand is masked whole, with its field names.
            (rawdoc! { "a": { "secret": 1 } }, r#"{"a":"?"}"#),
            (rawdoc! { "a": { "$eq": { "secret": 1 } } }, r#"{"a":{"$eq":"?"}}"#),
            (
                rawdoc! { "scores.oLVPpjqs9BhvzwPjA-vTYAXGLc": 1, "by.13800138000": 1, "items.0.n": 1 },
                r#"{"scores.?":"?","by.?":"?","items.0.n":"?"}"#,
            ),
        ] {
            assert_eq!(of_filter(&filter), form);
        }
    }

    #[test]
    fn a_pipeline_keeps_its_stages_and_the_fields_that_it_names() {
        let pipeline = [
            rawdoc! { "$match": { "city": "Bern", "at": { "$gt": 5 } } },
            rawdoc! { "$group": { "_id": "$country", "n": { "$sum": 1 }, "x": { "$literal": "$secret" } } },
            rawdoc! { "$project": { "a": { "$concat": ["$first", "secret", "secret"] } } },
            rawdoc! { "$limit": 5 },
        ];
        assert_eq!(
            of_pipeline(&pipeline),
            r#"[{"$match":{"city":"?","at":{"$gt":"?"}}},{"$group":{"_id":"$country","n":{"$sum":"?"},"x":{"$literal":"?"}}},{"$project":{"a":{"$concat":["$first","?"]}}},{"$limit":"?"}]"#
        );
    }

    #[test]
    fn an_order_says_which_way() {
        let sort = rawdoc! { "at": -1, "name": 1, "n": -1.0 };
        assert_eq!(of_sort(&sort), r#"{"at":-1,"name":1,"n":-1}"#);
        assert_eq!(of_sort(&rawdoc! {}), "");
    }

    #[test]
    fn a_form_is_bounded_and_stays_json() {
        let mut filter = rawdoc! { "deepest": 1 };
        for _ in 0..100 {
            filter = rawdoc! { "$and": [filter, { "name": 1 }] };
        }
        let mut wide = RawDocumentBuf::new();
        for number in 0..1_000 {
            let name = format!("n{number}");
            wide.append(<&bson::raw::CStr>::try_from(name.as_str()).unwrap(), 1);
        }
        for filter in [filter, wide, rawdoc! { "$or": [{ "a": { "$gt": 1 } }] }] {
            let form = of_filter(&filter);
            assert!(form.len() <= FORM_BYTES_MAX, "{form}");
            assert!(serde_json::from_str::<Value>(&form).is_ok(), "{form}");
        }
    }
}
