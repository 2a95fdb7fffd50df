//! Comparison and arithmetic operators.
//!
//! Arithmetic on null or a missing field gives null. Integers that overflow 64 bits become doubles.
//! Replicas on different machines must agree to the bit: what IEEE 754 does not fix is computed in
//! software (`transcendental`).

use std::cmp::Ordering;

use bson::{DateTime, RawBson, RawBsonRef};

use super::function::{Function, MANY, list};
use super::round::round;
use super::{Budget, Computed, is_null, is_true, legacy_null, null_precedes_types, refused, wrong_type};
use crate::error::Result;
use crate::semantics;
use crate::value::arithmetic::{combine, integer_result};
use crate::value::compare;
use crate::value::compare::Number;

pub(super) static FUNCTIONS: [Function; 20] = [
    list("$eq", 2, 2, compare_values),
    list("$ne", 2, 2, compare_values),
    list("$lt", 2, 2, compare_values),
    list("$lte", 2, 2, compare_values),
    list("$gt", 2, 2, compare_values),
    list("$gte", 2, 2, compare_values),
    list("$cmp", 2, 2, compare_values),
    list("$not", 1, 1, not),
    list("$add", 0, MANY, add),
    list("$subtract", 2, 2, subtract),
    list("$multiply", 0, MANY, multiply),
    list("$divide", 2, 2, divide),
    list("$mod", 2, 2, modulo),
    list("$pow", 2, 2, pow),
    list("$abs", 1, 1, abs),
    list("$ceil", 1, 1, round_to_whole),
    list("$floor", 1, 1, round_to_whole),
    list("$round", 1, 2, round),
    list("$trunc", 1, 2, round),
    list("$sqrt", 1, 1, sqrt),
];

/// Missing is below null, as an undefined value is.
pub(super) fn order(a: &Computed, b: &Computed) -> Ordering {
    fn raw(value: &Computed) -> RawBsonRef<'_> {
        value.as_ref().map_or(RawBsonRef::Undefined, RawBson::as_raw_bson_ref)
    }
    compare(raw(a), raw(b))
}

fn compare_values(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    let order = order(&operands[0], &operands[1]);
    Ok(Some(RawBson::Boolean(match name {
        "$eq" => order.is_eq(),
        "$ne" => order.is_ne(),
        "$lt" => order.is_lt(),
        "$lte" => order.is_le(),
        "$gt" => order.is_gt(),
        "$gte" => order.is_ge(),
        _ => return Ok(Some(RawBson::Int32(order as i32))),
    })))
}

fn not(_: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    Ok(Some(RawBson::Boolean(!is_true(&operands[0]))))
}

/// The operand as a number; `None` for null and missing.
pub(super) fn number(name: &str, operand: &Computed) -> Result<Option<Number>> {
    if is_null(operand) {
        return Ok(None);
    }
    let number = operand.as_ref().map(RawBson::as_raw_bson_ref).and_then(Number::of);
    number.map(Some).ok_or_else(|| wrong_type(name, "numbers", operand))
}

/// Two operands as numbers; `None` if one is null or missing.
pub(super) fn numbers(name: &str, operands: &[Computed]) -> Result<Option<(Number, Number)>> {
    if null_precedes_types(operands, &[]) {
        return Ok(None);
    }
    Ok(number(name, &operands[0])?.zip(number(name, &operands[1])?))
}

/// Both as numbers in the type they widen to, with a double in place of an overflow.
fn widen(
    a: &RawBson,
    b: &RawBson,
    integer: fn(i64, i64) -> Option<i64>,
    double: fn(f64, f64) -> f64,
) -> Option<RawBson> {
    let (a, b) = (a.as_raw_bson_ref(), b.as_raw_bson_ref());
    combine(a, b, integer, double)
        .or_else(|| Some(RawBson::Double(double(Number::of(a)?.as_f64(), Number::of(b)?.as_f64()))))
}

fn add(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    let mut date = None;
    let mut sum = RawBson::Int32(0);
    if legacy_null(operands) {
        return Ok(Some(RawBson::Null));
    }
    for operand in operands {
        match operand.as_ref().unwrap_or(&RawBson::Null) {
            RawBson::Null | RawBson::Undefined => return Ok(Some(RawBson::Null)),
            RawBson::DateTime(_) if date.is_some() => {
                return Err(refused("'$add' takes only one date".to_owned()));
            }
            RawBson::DateTime(value) => date = Some(value.timestamp_millis()),
            number => {
                sum = widen(&sum, number, i64::checked_add, |a, b| a + b)
                    .ok_or_else(|| wrong_type(name, "numbers and one date", &Some(number.clone())))?;
            }
        }
    }
    match date {
        None => Ok(Some(sum)),
        Some(date) => shift(date, &sum, 1),
    }
}

/// A date moved by a number of milliseconds.
fn shift(date: i64, millis: &RawBson, sign: i64) -> Result<Computed> {
    let millis = Number::of(millis.as_raw_bson_ref()).and_then(|number| match number {
        Number::Integer(v) => Some(v),
        Number::Double(v) => Number::Double(v.round()).as_exact_i64(),
    });
    let moved = millis.and_then(|millis| millis.checked_mul(sign)).and_then(|millis| date.checked_add(millis));
    let moved = moved.ok_or_else(|| refused("date arithmetic overflows 64 bits".to_owned()))?;
    Ok(Some(RawBson::DateTime(DateTime::from_millis(moved))))
}

fn subtract(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    match (&operands[0], &operands[1]) {
        (a, b) if is_null(a) || is_null(b) => Ok(Some(RawBson::Null)),
        (Some(RawBson::DateTime(a)), Some(RawBson::DateTime(b))) => {
            let millis = a.timestamp_millis().checked_sub(b.timestamp_millis());
            millis
                .map(|millis| Some(RawBson::Int64(millis)))
                .ok_or_else(|| refused("two dates are too far apart".to_owned()))
        }
        (Some(RawBson::DateTime(date)), Some(millis)) if number(name, &operands[1])?.is_some() => {
            shift(date.timestamp_millis(), millis, -1)
        }
        (Some(a), Some(b)) => widen(a, b, i64::checked_sub, |a, b| a - b)
            .map(Some)
            .ok_or_else(|| wrong_type(name, "two numbers, two dates, or a date and a number", &operands[0])),
        _ => Ok(Some(RawBson::Null)),
    }
}

fn multiply(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    if legacy_null(operands) {
        return Ok(Some(RawBson::Null));
    }
    let mut product = RawBson::Int32(1);
    for operand in operands {
        let Some(operand) = operand.as_ref().filter(|_| !is_null(operand)) else {
            return Ok(Some(RawBson::Null));
        };
        product = widen(&product, operand, i64::checked_mul, |a, b| a * b)
            .ok_or_else(|| wrong_type(name, "numbers", &Some(operand.clone())))?;
    }
    Ok(Some(product))
}

fn divide(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    match numbers(name, operands)? {
        Some((_, divisor)) if divisor.as_f64() == 0.0 => Err(refused("'$divide' cannot divide by zero".to_owned())),
        Some((dividend, divisor)) => Ok(Some(RawBson::Double(dividend.as_f64() / divisor.as_f64()))),
        _ => Ok(Some(RawBson::Null)),
    }
}

fn modulo(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    match (numbers(name, operands)?, &operands[0], &operands[1]) {
        (Some((_, divisor)), ..) if divisor.as_f64() == 0.0 => Err(refused("'$mod' cannot divide by zero".to_owned())),
        (Some(_), Some(a), Some(b)) => Ok(widen(a, b, |a, b| Some(a.wrapping_rem(b)), |a, b| a % b)),
        _ => Ok(Some(RawBson::Null)),
    }
}

fn pow(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    let Some((base, exponent)) = numbers(name, operands)? else {
        return Ok(Some(RawBson::Null));
    };
    if base.as_f64() == 0.0 && exponent.as_f64() < 0.0 {
        return Err(refused("'$pow' cannot raise zero to a negative exponent".to_owned()));
    }
    let Some(exponent) = exponent.as_exact_i64() else {
        let result = libm::pow(base.as_f64(), exponent.as_f64());
        return Ok(Some(RawBson::Double(result)));
    };
    if let Number::Integer(base) = base
        && let Some(result) = integer_power(base, exponent)
        && !matches!(operands[1], Some(RawBson::Double(_)))
    {
        let narrow = matches!((&operands[0], &operands[1]), (Some(RawBson::Int32(_)), Some(RawBson::Int32(_))));
        return Ok(Some(integer_result(result, narrow)));
    }
    Ok(Some(RawBson::Double(if semantics::is_legacy() {
        legacy_power(base.as_f64(), exponent)
    } else {
        power(base.as_f64(), exponent)
    })))
}

/// The power, if it is an integer of 64 bits.
fn integer_power(base: i64, exponent: i64) -> Option<i64> {
    match u32::try_from(exponent) {
        Ok(exponent) => base.checked_pow(exponent),
        Err(_) if semantics::is_legacy() || !(-1..=1).contains(&base) => None,
        Err(_) => Some(if exponent % 2 == 0 { base.abs() } else { base }),
    }
}

/// Squares repeatedly with twice the precision of a double. `libm::pow` is often one unit off in the last place, as in
/// 10^-5, so it is used only near the ends of the range, where the additional precision is lost.
fn power(base: f64, exponent: i64) -> f64 {
    // A number is the sum of a high and a low part.
    let multiply = |a: (f64, f64), b: (f64, f64)| {
        let product = a.0 * b.0;
        let error = libm::fma(a.0, b.0, -product) + (a.0 * b.1 + a.1 * b.0);
        let high = product + error;
        (high, error - (high - product))
    };
    let (mut result, mut square) = ((1.0, 0.0), (base, 0.0));
    let mut remaining = exponent.unsigned_abs();
    while remaining > 0 {
        if remaining & 1 == 1 {
            result = multiply(result, square);
        }
        square = multiply(square, square);
        remaining >>= 1;
    }
    let (high, low) = result;
    if !(1e-270..1e270).contains(&high.abs()) {
        libm::pow(base, exponent as f64)
    } else if exponent < 0 {
        let inverse = 1.0 / high;
        inverse + inverse * (libm::fma(-inverse, high, 1.0) - inverse * low)
    } else {
        high
    }
}

/// The power by repeated squaring, as in release 0.1.0. Its rounding errors accumulate.
pub(super) fn legacy_power(base: f64, exponent: i64) -> f64 {
    let mut remaining = exponent.unsigned_abs();
    let mut square = base;
    let mut result = 1.0;
    while remaining > 0 {
        if remaining & 1 == 1 {
            result *= square;
        }
        square *= square;
        remaining >>= 1;
    }
    if exponent < 0 { 1.0 / result } else { result }
}

fn abs(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    Ok(Some(match number(name, &operands[0])? {
        None => RawBson::Null,
        Some(Number::Double(v)) => RawBson::Double(v.abs()),
        Some(Number::Integer(v)) => match v.checked_abs() {
            Some(result) => integer_result(result, matches!(operands[0], Some(RawBson::Int32(_)))),
            None => {
                return Err(refused("'$abs' of the smallest int64 overflows".to_owned()));
            }
        },
    }))
}

fn round_to_whole(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    Ok(match number(name, &operands[0])? {
        None => Some(RawBson::Null),
        Some(Number::Double(v)) => Some(RawBson::Double(if name == "$ceil" { v.ceil() } else { v.floor() })),
        Some(Number::Integer(_)) => operands[0].clone(),
    })
}

fn sqrt(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    match number(name, &operands[0])?.map(Number::as_f64) {
        None => Ok(Some(RawBson::Null)),
        Some(value) if value < 0.0 => Err(refused("'$sqrt' takes a non-negative number".to_owned())),
        Some(value) => Ok(Some(RawBson::Double(value.sqrt()))),
    }
}
