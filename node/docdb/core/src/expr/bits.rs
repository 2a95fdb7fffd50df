//! Bitwise operators on integers.

use bson::RawBson;

use super::function::{Function, MANY, list};
use super::{Budget, Computed, is_null, wrong_type};
use crate::error::Result;
use crate::value::arithmetic::integer_result;

pub(super) static FUNCTIONS: [Function; 4] = [
    list("$bitAnd", 0, MANY, combine),
    list("$bitOr", 0, MANY, combine),
    list("$bitXor", 0, MANY, combine),
    list("$bitNot", 1, 1, combine),
];

/// The result is a long if any operand is a long.
fn combine(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    let (mut result, apply): (i64, fn(i64, i64) -> i64) = match name {
        "$bitAnd" => (-1, |a, b| a & b),
        "$bitOr" => (0, |a, b| a | b),
        "$bitXor" => (0, |a, b| a ^ b),
        _ => (-1, |a, b| a ^ b),
    };
    let mut narrow = true;
    for operand in operands {
        let value = match operand {
            Some(RawBson::Int32(value)) => i64::from(*value),
            Some(RawBson::Int64(value)) => {
                narrow = false;
                *value
            }
            value if is_null(value) => return Ok(Some(RawBson::Null)),
            value => return Err(wrong_type(name, "int or long operands", value)),
        };
        result = apply(result, value);
    }
    Ok(Some(integer_result(result, narrow)))
}
