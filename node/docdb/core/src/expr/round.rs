//! `$round` and `$trunc`, which work on the decimal expansion of a number.

use bson::RawBson;

use super::arithmetic::{legacy_power, number};
use super::{Budget, Computed, refused};
use crate::error::Result;
use crate::semantics;
use crate::value::arithmetic::integer_result;
use crate::value::compare::Number;

/// Significant digits of a double that are considered, as in MongoDB. They fit in an `i128`.
const DIGITS: u32 = 34;

/// Rounds half to even, or truncates, at a decimal place from -20 to 100.
pub(super) fn round(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    if !semantics::is_legacy() && number(name, &operands[0])?.is_none() {
        return Ok(Some(RawBson::Null));
    }
    let place = match operands.get(1) {
        None => 0,
        Some(place) => match number(name, place)?.map(Number::as_exact_i64) {
            None => return Ok(Some(RawBson::Null)),
            Some(Some(place @ -20..=100)) => place as i32,
            Some(_) => {
                return Err(refused(format!("'{name}' takes a decimal place from -20 to 100")));
            }
        },
    };
    let to_nearest = name == "$round";
    Ok(match number(name, &operands[0])? {
        None => Some(RawBson::Null),
        // Without scaling, binary arithmetic is exact.
        Some(Number::Double(v)) if place == 0 || semantics::is_legacy() => {
            Some(RawBson::Double(round_scaled(v, place, to_nearest)))
        }
        Some(Number::Double(v)) => Some(RawBson::Double(round_decimal(v, place, to_nearest).unwrap_or(v))),
        Some(Number::Integer(_)) if place >= 0 => operands[0].clone(),
        Some(Number::Integer(v)) => {
            let unit = 10_i128.pow(place.unsigned_abs());
            let rounded = divide(v.into(), unit, to_nearest) * unit;
            let narrow = matches!(operands[0], Some(RawBson::Int32(_)));
            Some(match i64::try_from(rounded) {
                Ok(rounded) => integer_result(rounded, narrow),
                Err(_) if semantics::is_legacy() => RawBson::Double(rounded as f64),
                Err(_) => {
                    return Err(refused(format!(
                        "'{name}' of {v} is {rounded}, which is not a 64-bit integer; convert it with '$toDouble' first"
                    )));
                }
            })
        }
    })
}

/// Divides, and rounds the quotient half to even or towards zero.
fn divide(value: i128, unit: i128, to_nearest: bool) -> i128 {
    let (whole, twice_rest) = (value / unit, (value % unit).abs() * 2);
    let away = to_nearest && (twice_rest > unit || (twice_rest == unit && whole % 2 != 0));
    whole + if away { value.signum() } else { 0 }
}

/// Returns `None` if the value is not finite or has no digits after `place`.
fn round_decimal(value: f64, place: i32, to_nearest: bool) -> Option<f64> {
    let decimals = DIGITS as usize - 1;
    let text = format!("{:.decimals$e}", value.abs());
    let (digits, exponent) = text.split_once('e')?;
    let digits: i128 = digits.replace('.', "").parse().ok()?;
    let dropped = u32::try_from(decimals as i32 - exponent.parse::<i32>().ok()? - place).ok()?;
    let kept = divide(digits, 10_i128.pow(dropped.min(DIGITS + 1)), to_nearest);
    let rounded: f64 = format!("{kept}e{}", -place).parse().ok()?;
    Some(rounded.copysign(value))
}

/// Rounds the product with a power of ten. The product is itself rounded, so it can appear to be a tie.
fn round_scaled(value: f64, place: i32, to_nearest: bool) -> f64 {
    let whole = if to_nearest { f64::round_ties_even } else { f64::trunc };
    let scale = legacy_power(10.0, i64::from(place.abs()));
    let result = if place < 0 { whole(value / scale) * scale } else { whole(value * scale) / scale };
    if result.is_finite() { result } else { value }
}
