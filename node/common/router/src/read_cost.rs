//! Classifies reads and the searches of writes by their syntax, to decide which may run on the threads that serve all requests.

use bson::{RawBsonRef, RawDocument};
use yunbase_docdb_core::op::Op;

/// A larger query can take long to parse and plan, which no deadline interrupts.
const PLAIN_QUERY_BYTES_MAX: usize = 1024;
/// Each stage may copy every document.
const PLAIN_STAGES_MAX: usize = 6;

/// What is known about the cost of a read before it runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReadCost {
    /// It reads at most one document.
    Point,
    /// It may read many documents but does little with each, so a deadline stops it promptly.
    Plain,
    /// Even one document may take long.
    Unknown,
}

impl ReadCost {
    pub(crate) fn of(op: &Op) -> Self {
        let filter = match op {
            Op::Find { find, .. } if only_selects(&find.projection) => &find.filter,
            Op::Count { filter, .. } | Op::Remove { filter, .. } => filter,
            Op::Update { update, .. } => &update.filter,
            Op::Aggregate { pipeline, .. }
                if op.query_bytes() <= PLAIN_QUERY_BYTES_MAX
                    && pipeline.len() <= PLAIN_STAGES_MAX
                    && pipeline.iter().all(|stage| is_plain_stage(stage)) =>
            {
                return Self::Plain;
            }
            Op::GetAccess { .. } => return Self::Point,
            Op::Positioned(op) | Op::WithoutTriggers(op) => return Self::of(op),
            Op::Guarded { op, guard } => {
                return match Self::of(op) {
                    Self::Plain if !is_plain(&guard.visible) || !is_plain(&guard.before) => Self::Unknown,
                    cost => cost,
                };
            }
            _ => return Self::Unknown,
        };
        if names_one(filter) {
            Self::Point
        } else if is_plain(filter) && op.query_bytes() <= PLAIN_QUERY_BYTES_MAX {
            Self::Plain
        } else {
            Self::Unknown
        }
    }
}

fn is_plain(filter: &RawDocument) -> bool {
    filter.as_bytes().len() <= PLAIN_QUERY_BYTES_MAX && is_quick(filter, QUICK_DEPTH_MAX)
}

/// Whether a stage evaluates no expression, and neither joins nor multiplies documents.
fn is_plain_stage(stage: &RawDocument) -> bool {
    let is_operand = |value: RawBsonRef<'_>| !matches!(value, RawBsonRef::Document(_) | RawBsonRef::Array(_));
    let is_sum = |accumulator: &RawDocument| {
        accumulator.iter().flatten().all(|(name, value)| matches!(name.as_str(), "$sum" | "$avg") && is_operand(value))
    };
    stage.iter().flatten().all(|(name, value)| match (name.as_str(), value.as_document()) {
        ("$sort" | "$skip" | "$limit" | "$count", _) => true,
        ("$match", Some(filter)) => is_plain(filter),
        ("$project", Some(projection)) => only_selects(projection),
        ("$group", Some(fields)) => {
            fields.iter().flatten().all(|(_, value)| is_operand(value) || value.as_document().is_some_and(is_sum))
        }
        _ => false,
    })
}

/// Whether a projection has no operator or expression.
fn only_selects(projection: &RawDocument) -> bool {
    let mut fields = projection.into_iter().flatten();
    fields.all(|(_, value)| !matches!(value, RawBsonRef::Document(_) | RawBsonRef::Array(_) | RawBsonRef::String(_)))
}

/// How deep a filter is looked into before it is taken for one that is not quick.
const QUICK_DEPTH_MAX: usize = 8;

/// Whether a filter fixes `_id` to one value, and says nothing else that may take long on that document.
fn names_one(filter: &RawDocument) -> bool {
    fixes_id(filter) && is_quick(filter, QUICK_DEPTH_MAX)
}

/// Anything else a filter says can only narrow that down.
fn fixes_id(filter: &RawDocument) -> bool {
    filter.into_iter().flatten().any(|(name, value)| {
        name == "_id"
            && match value {
                RawBsonRef::String(_) | RawBsonRef::Int32(_) | RawBsonRef::Int64(_) | RawBsonRef::Double(_) => true,
                RawBsonRef::Document(inner) => inner.into_iter().flatten().any(|(operator, _)| operator == "$eq"),
                _ => false,
            }
    })
}

/// Whether it has neither a regular expression nor an expression, each of which may be tried on many elements.
fn is_quick(filter: &RawDocument, depth: usize) -> bool {
    filter.into_iter().flatten().all(|(name, value)| {
        !matches!(name.as_str(), "$regex" | "$expr" | "$text" | "$hint" | "$let" | "$jsonSchema")
            && match value {
                RawBsonRef::RegularExpression(_) => false,
                RawBsonRef::Document(inner) => depth > 0 && is_quick(inner, depth - 1),
                RawBsonRef::Array(inner) => {
                    depth > 0
                        && inner.into_iter().flatten().all(|element| match element {
                            RawBsonRef::RegularExpression(_) => false,
                            RawBsonRef::Document(inner) => is_quick(inner, depth - 1),
                            // An array in an array is a value and no condition.
                            _ => true,
                        })
                }
                _ => true,
            }
    })
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;
    use yunbase_docdb_core::op::FindOp;

    use super::*;

    #[test]
    fn expressions_and_large_filters_stay_off_the_request_threads() {
        let schema = rawdoc! { "properties": { "s": { "pattern": "(a|aa)+$" } } };
        for (filter, projection, expected) in [
            (rawdoc! { "_id": 1 }, rawdoc! { "a": 1 }, ReadCost::Point),
            (rawdoc! { "n": { "$gt": 1 } }, rawdoc! {}, ReadCost::Plain),
            (rawdoc! { "_id": 1 }, rawdoc! { "a": { "$range": [0, 99_999] } }, ReadCost::Unknown),
            (rawdoc! { "_id": 1, "$jsonSchema": schema }, rawdoc! {}, ReadCost::Unknown),
            (rawdoc! { "s": "x".repeat(2000) }, rawdoc! {}, ReadCost::Unknown),
        ] {
            let find = FindOp { filter, projection, ..FindOp::default() };
            let op = Op::Find { collection: "c".to_owned(), find };
            assert_eq!(ReadCost::of(&op), expected, "{op:?}");
        }
    }

    #[test]
    fn only_simple_stages_are_plain() {
        for (stage, expected) in [
            (rawdoc! { "$match": { "a": 1 } }, true),
            (rawdoc! { "$group": { "_id": "$a", "n": { "$sum": 1 } } }, true),
            (rawdoc! { "$group": { "_id": 1, "n": { "$sum": { "$range": [0, 9] } } } }, false),
            (rawdoc! { "$match": { "a": { "$regex": "a" } } }, false),
            (rawdoc! { "$unwind": "$a" }, false),
        ] {
            assert_eq!(is_plain_stage(&stage), expected, "{stage:?}");
        }
    }

    #[test]
    fn only_what_names_its_document_is_cheap() {
        assert!(names_one(&rawdoc! { "_id": "a" }));
        assert!(names_one(&rawdoc! { "n": 1, "_id": { "$eq": 5 } }));
        assert!(!names_one(&rawdoc! { "_id": { "$gt": 5 } }));
        assert!(!names_one(&rawdoc! { "$or": [{ "_id": 1 }] }));
        assert!(!names_one(&rawdoc! {}));
        assert!(names_one(&rawdoc! { "_id": 1, "o": { "a": [1, [2]] }, "$or": [{ "n": 1 }] }));
        let pattern = || bson::Regex { pattern: bson::raw::cstr!("a").into(), options: bson::raw::cstr!("").into() };
        for slow in [
            rawdoc! { "_id": 1, "s": { "$regex": "(a|aa)+$" } },
            rawdoc! { "_id": 1, "s": { "$not": { "$regex": "a" } } },
            rawdoc! { "_id": 1, "s": pattern() },
            rawdoc! { "_id": 1, "s": { "$in": [pattern()] } },
            rawdoc! { "_id": 1, "$and": [{ "s": { "$elemMatch": { "t": pattern() } } }] },
            rawdoc! { "_id": 1, "$expr": { "$gt": ["$a", 1] } },
        ] {
            assert!(!names_one(&slow), "{slow:?}");
        }
    }
}
