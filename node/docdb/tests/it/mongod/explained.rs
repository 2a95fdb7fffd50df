//! The accepted differences from MongoDB. Each predicate must be as narrow as its reason.

use std::collections::BTreeSet;

use bson::Bson;

use super::difference::{Aspect, Difference, compare};
use super::notation::show;
use super::server::INVALID_UTF8;

/// The reason for a case on which MongoDB agrees with yunbase once its optimizations are off.
pub(super) const OPTIMIZER: &str = "MongoDB's result depends on its optimizer, and equals yunbase's without it";

type Predicate = fn(&Difference) -> bool;

const EXPLAINED: [(&str, Predicate); 22] = [
    ("MongoDB reports an error in a constant expression even if no document reaches it", unreached_constant_error),
    (
        "an upsert whose filter can match nothing keeps its equalities; MongoDB drops them, including _id",
        upsert_of_impossible_filter,
    ),
    (
        "$group by an object keeps null and missing apart; MongoDB merges them only if the object has one field",
        group_by_object_of_one_field,
    ),
    ("a double used as a string keeps all its digits; MongoDB keeps six", double_as_string),
    ("\\u escapes in patterns, time zone names in lower case and U+3000 in $trim are understood", more_lenient_text),
    ("the minimum or maximum of equal numbers of different types is any of them", extreme_of_equal_numbers),
    (
        "a field that is removed and set again comes last; MongoDB may reuse its former position",
        position_of_recreated_field,
    ),
    (
        "null or an object as _id, Decimal128, and top-level names that begin with $ cannot be stored",
        unstorable_document,
    ),
    ("sums, logarithms and statistics of doubles can differ in the last digit or in the type of zero", last_digit),
    (
        "a null operand beside an invalid one gives null or an error, depending on the order of evaluation",
        null_beside_invalid,
    ),
    (
        "a 64-bit array index, $expr beside a positional projection, and numeric names in an indexed array are accepted",
        more_lenient_input,
    ),
    (
        "an array element that is not an object adds no null key to an index on a nested field",
        scalar_under_unique_index,
    ),
    ("an upsert adds the fields of a nested $and in the order of the filter", order_of_upserted_fields),
    (
        "MongoDB's largest percentile of numbers that are not positive is 2.2e-308, which is not among them",
        percentile_of_no_positive_number,
    ),
    (
        "$replaceAll of an empty string inserts between characters; MongoDB inserts between bytes, which gives invalid UTF-8",
        replacement_between_bytes,
    ),
    ("an invalid constant n of an accumulator is refused even if no document reaches it", unreached_invalid_n),
    ("$inc and $mul of NaN change nothing; MongoDB counts the document as modified", arithmetic_on_nan),
    (
        "an error in a field that a later stage of an update removes is reported; MongoDB does not compute the field",
        error_in_removed_field,
    ),
    ("a compound index accepts two arrays below the same top-level field", sibling_arrays_in_index),
    ("$round of a 32-bit integer past its range gives a 64-bit integer; MongoDB overflows", overflow_in_round),
    (
        "the standard deviation of equal numbers in a window is 0; MongoDB keeps a rounding error from earlier windows",
        residue_in_window,
    ),
    ("$sum keeps the digits of a double beside large integers that cancel; MongoDB can lose them", cancellation_in_sum),
];

pub(super) fn reason(difference: &Difference) -> Option<&'static str> {
    let entry = EXPLAINED.iter().find(|(_, applies)| applies(difference));
    entry.map(|(reason, _)| *reason)
}

fn unreached_constant_error(difference: &Difference) -> bool {
    matches!(&difference.ours, Ok(Bson::Array(documents)) if documents.is_empty())
        && matches!(&difference.theirs, Err(refusal) if refusal.message.starts_with("Failed to optimize"))
}

fn upsert_of_impossible_filter(difference: &Difference) -> bool {
    let upserted = |outcome: &Bson| {
        let flag = outcome.as_document().and_then(|it| it.get("upserted"));
        flag == Some(&Bson::Boolean(true))
    };
    let mut answers = [&difference.ours, &difference.theirs].into_iter().flatten();
    let has_negation = difference.case.uses(&["$not", "$nor"]);
    answers.all(upserted)
        && difference.case.has(|name, value| {
            (["$in", "$all"].contains(&name) || (name == "$nin" && has_negation))
                && value.as_array().is_some_and(Vec::is_empty)
        })
}

fn group_by_object_of_one_field(difference: &Difference) -> bool {
    difference.aspect == Aspect::Value
        && difference.case.has(|name, value| {
            let key = value.as_document().and_then(|it| it.get_document("_id").ok());
            name == "$group" && key.is_some_and(|it| it.len() == 1 && it.keys().all(|it| !it.starts_with('$')))
        })
}

fn double_as_string(difference: &Difference) -> bool {
    let operators = ["$substr", "$substrBytes", "$substrCP", "$toLower", "$toUpper"];
    let needs_more_digits = |it: f64| it.abs() >= 1e6 || format!("{it:.5e}").parse() != Ok(it);
    difference.aspect == Aspect::Value
        && difference.case.has(|name, value| {
            let input = value.as_array().and_then(|it| it.first()).unwrap_or(value);
            operators.contains(&name) && input.as_f64().is_some_and(needs_more_digits)
        })
}

fn more_lenient_text(difference: &Difference) -> bool {
    let case = &difference.case;
    let has_text = |part| case.has(|_, value| value.as_str().is_some_and(|it| it.contains(part)));
    match &difference.theirs {
        Err(refusal) => {
            (has_text("\\u") && refusal.message.contains("\\u")) || refusal.message.contains("asia/shanghai")
        }
        Ok(_) => {
            difference.aspect == Aspect::Value && has_text("\u{3000}") && case.uses(&["$trim", "$ltrim", "$rtrim"])
        }
    }
}

fn extreme_of_equal_numbers(difference: &Difference) -> bool {
    difference.aspect == Aspect::NumberType
        && difference.case.op() == "aggregate"
        && difference.case.uses(&["$min", "$max", "$minN", "$maxN"])
}

fn position_of_recreated_field(difference: &Difference) -> bool {
    let stages = difference.case.pipeline();
    let mut names = stages.iter().flat_map(|stage| stage.keys());
    // `$set` removes a field if the value is missing.
    let removing = ["$project", "$unset", "$unwind", "$set", "$addFields"];
    difference.aspect == Aspect::FieldOrder
        && names.any(|name| removing.contains(&&**name))
        && names.any(|name| ["$set", "$addFields"].contains(&&**name))
}

fn unstorable_document(difference: &Difference) -> bool {
    let case = &difference.case;
    let document = case.document("document");
    matches!(difference.aspect, Aspect::OnlyYunbaseRefuses(_))
        && (matches!(document.get("_id"), Some(Bson::Null | Bson::Document(_)))
            || document.keys().any(|name| name.starts_with('$'))
            || case.has(|_, value| matches!(value, Bson::Decimal128(_))))
}

fn last_digit(difference: &Difference) -> bool {
    let case = &difference.case;
    match difference.aspect {
        Aspect::Rounding => {
            case.op() == "aggregate" || case.uses(&["$pipeline", "$ln", "$exp", "$pow", "$sum", "$avg"])
        }
        Aspect::NumberType => case.uses(&["$stdDevPop", "$stdDevSamp", "$covariancePop", "$covarianceSamp"]),
        // MongoDB does not store the product if it differs from the old value only by the sign of zero.
        Aspect::Value => {
            case.uses(&["$mul"])
                && contains(&difference.ours, &|it| it.as_f64().is_some_and(|it| it.to_bits() == (-0.0_f64).to_bits()))
        }
        _ => false,
    }
}

fn null_beside_invalid(difference: &Difference) -> bool {
    let is_null = |value: &Bson| *value == Bson::Null;
    match (&difference.ours, &difference.theirs) {
        (Err(ours), Ok(_)) => {
            ours.message.starts_with("expression operator")
                && ours.message.contains(" takes ")
                && contains(&difference.theirs, &is_null)
        }
        (Ok(_), Err(theirs)) => {
            theirs.message.contains("can't convert from BSON type")
                && difference.case.uses(&["timezone"])
                && contains(&difference.ours, &is_null)
        }
        _ => false,
    }
}

fn more_lenient_input(difference: &Difference) -> bool {
    let accepted = ["as a 32-bit integer", "$expr is not allowed in this context", "Ambiguous field name"];
    difference.ours.is_ok()
        && matches!(&difference.theirs, Err(refusal) if accepted.iter().any(|it| refusal.message.contains(it)))
}

fn scalar_under_unique_index(difference: &Difference) -> bool {
    let case = &difference.case;
    let is_nested_unique = |index: &bson::Document| {
        let keys = index.get_document("key").into_iter().flat_map(|key| key.keys());
        index.get_bool("unique").unwrap_or_default() && keys.into_iter().any(|path| path.contains('.'))
    };
    let is_mixed = |elements: &Vec<Bson>| {
        let objects = elements.iter().filter(|it| it.as_document().is_some()).count();
        objects > 0 && objects < elements.len()
    };
    case.documents("indexes").iter().any(is_nested_unique)
        && case.has(|_, value| value.as_array().is_some_and(is_mixed))
}

fn order_of_upserted_fields(difference: &Difference) -> bool {
    difference.aspect == Aspect::FieldOrder && difference.case.flag("upsert") && difference.case.uses(&["$and"])
}

fn percentile_of_no_positive_number(difference: &Difference) -> bool {
    let is_smallest = |value: &Bson| *value == Bson::Double(f64::MIN_POSITIVE);
    difference.case.uses(&["$percentile"]) && contains(&difference.theirs, &is_smallest)
}

/// Whether an answer contains a value that satisfies `test`.
fn contains(answer: &super::difference::Answer, test: &dyn Fn(&Bson) -> bool) -> bool {
    fn within(value: &Bson, test: &dyn Fn(&Bson) -> bool) -> bool {
        match value {
            Bson::Array(values) => values.iter().any(|it| within(it, test)),
            Bson::Document(fields) => fields.values().any(|it| within(it, test)),
            value => test(value),
        }
    }
    answer.as_ref().is_ok_and(|value| within(value, test))
}

fn replacement_between_bytes(difference: &Difference) -> bool {
    difference.aspect == Aspect::OnlyMongoDbRefuses(INVALID_UTF8.to_string()) && difference.case.uses(&["$replaceAll"])
}

fn unreached_invalid_n(difference: &Difference) -> bool {
    matches!(&difference.theirs, Ok(Bson::Array(documents)) if documents.is_empty())
        && matches!(&difference.ours, Err(refusal) if refusal.message.starts_with("'n' of '$"))
}

fn arithmetic_on_nan(difference: &Difference) -> bool {
    let (Ok(Bson::Document(ours)), Ok(Bson::Document(theirs))) = (&difference.ours, &difference.theirs) else {
        return false;
    };
    let [ours, theirs] = [ours, theirs].map(|outcome| {
        let mut outcome = outcome.clone();
        outcome.remove("modified");
        show(&Bson::Document(outcome))
    });
    difference.case.uses(&["$inc", "$mul"]) && ours == theirs && ours.contains("NaN")
}

fn error_in_removed_field(difference: &Difference) -> bool {
    let update = difference.case.document("update");
    let stages = update.get_array("$pipeline").into_iter().flatten();
    let stages: Vec<_> = stages.filter_map(Bson::as_document).collect();
    let (Err(refusal), Ok(_)) = (&difference.ours, &difference.theirs) else {
        return false;
    };
    let Some(operator) = refusal.message.split('\'').nth(1).filter(|it| it.starts_with('$')) else {
        return false;
    };
    stages.iter().enumerate().any(|(at, stage)| {
        let mut fields = stage.values().filter_map(Bson::as_document).flatten();
        fields.any(|(name, expression)| {
            let is_name = |it: &Bson| it.as_str() == Some(name);
            let mut removed = stages[at + 1..].iter().filter_map(|it| it.get("$unset"));
            show(expression).contains(operator) && removed.any(|it| contains(&Ok(it.clone()), &is_name))
        })
    })
}

fn sibling_arrays_in_index(difference: &Difference) -> bool {
    let (Ok(Bson::Array(ours)), Ok(Bson::Array(theirs))) = (&difference.ours, &difference.theirs) else {
        return false;
    };
    let indexes = difference.case.documents("indexes");
    let is_refused = |document: &Bson| {
        indexes.iter().flat_map(|index| index.get_document("key")).any(|key| {
            let arrays: BTreeSet<_> = key.keys().filter_map(|path| first_array(document, path)).collect();
            arrays.len() > 1
        })
    };
    let accepted = ours.iter().filter(|document| !is_refused(document));
    ours.len() > theirs.len() && accepted.map(show).eq(theirs.iter().map(show))
}

/// The beginning of `path` up to the first array on it.
fn first_array<'a>(mut value: &Bson, path: &'a str) -> Option<Vec<&'a str>> {
    let mut parts = Vec::new();
    for part in path.split('.') {
        value = value.as_document()?.get(part)?;
        parts.push(part);
        if value.as_array().is_some() {
            return Some(parts);
        }
    }
    None
}

fn overflow_in_round(difference: &Difference) -> bool {
    difference.case.uses(&["$round"])
        && contains(&difference.ours, &|ours| match ours {
            Bson::Int64(wide) if i32::try_from(*wide).is_err() && wide.unsigned_abs() < 1 << 32 => {
                contains(&difference.theirs, &|theirs| *theirs == Bson::Int32(*wide as i32))
            }
            _ => false,
        })
}

fn map_doubles(value: &Bson, map: fn(f64) -> f64) -> Bson {
    match value {
        Bson::Array(values) => values.iter().map(|it| map_doubles(it, map)).collect(),
        Bson::Document(fields) => {
            let fields = fields.iter();
            let fields = fields.map(|(name, it)| (name.clone(), map_doubles(it, map)));
            Bson::Document(fields.collect())
        }
        Bson::Double(number) => Bson::Double(map(*number)),
        other => other.clone(),
    }
}

fn cancellation_in_sum(difference: &Difference) -> bool {
    let (Ok(ours), Ok(theirs)) = (&difference.ours, &difference.theirs) else {
        return false;
    };
    let case = &difference.case;
    let has_integer = |number| case.has(|_, value| contains(&Ok(value.clone()), &|it| *it == Bson::Int32(number)));
    // A double beside 2^31 keeps six decimal places.
    let rounded = |value| show(&map_doubles(value, |it| (it * 1e6).round()));
    case.uses(&["$sum"]) && has_integer(i32::MIN) && has_integer(i32::MAX) && rounded(ours) == rounded(theirs)
}

fn residue_in_window(difference: &Difference) -> bool {
    let cleared = |value| map_doubles(value, |it| if it > 0.0 && it < 1e-6 { 0.0 } else { it });
    let (Ok(ours), Ok(theirs)) = (&difference.ours, &difference.theirs) else {
        return false;
    };
    difference.case.uses(&["$setWindowFields"])
        && difference.case.uses(&["$stdDevPop", "$stdDevSamp"])
        && compare(ours, &cleared(theirs)) <= Some(Aspect::Rounding)
}
