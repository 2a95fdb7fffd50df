//! Operators that tell and change types.

use bson::oid::ObjectId;
use bson::spec::BinarySubtype;
use bson::{DateTime, RawBson};

use super::binary::{self, Format};
use super::date_text::read_any;
use super::function::{Function, list};
use super::{Budget, Computed, is_null, is_true, json, refused, wrong_type};
use crate::error::{Error, Result};
use crate::semantics;
use crate::value::compare::Number;
use crate::value::type_name;

pub(super) static FUNCTIONS: [Function; 12] = [
    list("$type", 1, 1, type_of),
    list("$isNumber", 1, 1, is_number),
    list("$toBool", 1, 1, to_bool),
    list("$toInt", 1, 1, to_int),
    list("$toLong", 1, 1, to_long),
    list("$toDouble", 1, 1, to_double),
    list("$toDate", 1, 1, to_date),
    list("$toObjectId", 1, 1, to_object_id),
    list("$toUUID", 1, 1, to_uuid),
    list("$toObject", 1, 1, |name, operands, budget| to_container(name, &operands[0], "object", budget)),
    list("$toArray", 1, 1, |name, operands, budget| to_container(name, &operands[0], "array", budget)),
    list("$subtype", 1, 1, subtype),
];

fn type_of(_: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    let name = operands[0].as_ref().map_or("missing", |value| type_name(value.as_raw_bson_ref()));
    Ok(Some(RawBson::String(name.to_owned())))
}

fn is_number(_: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    let number = operands[0].as_ref().map(RawBson::as_raw_bson_ref).and_then(Number::of);
    Ok(Some(RawBson::Boolean(number.is_some())))
}

pub(super) fn to_bool(_: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    Ok(Some(if is_null(&operands[0]) { RawBson::Null } else { RawBson::Boolean(is_true(&operands[0])) }))
}

fn cannot_parse(name: &str, text: &str, expected: &str) -> Error {
    refused(format!("'{name}' cannot parse \"{}\" as {expected}", text.chars().take(40).collect::<String>()))
}

fn wrong_length(name: &str, bytes: &[u8]) -> Error {
    refused(format!(
        "'{name}' cannot read a number from {} bytes; an int has 1, 2 or 4, a long also 8, and a double 4 or 8",
        bytes.len()
    ))
}

pub(super) fn to_int(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    to_integer(name, operands, false)
}

pub(super) fn to_long(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    to_integer(name, operands, true)
}

fn to_integer(name: &str, operands: &[Computed], is_long: bool) -> Result<Computed> {
    let value = match &operands[0] {
        value if is_null(value) => return Ok(Some(RawBson::Null)),
        Some(RawBson::Boolean(value)) => Some(i64::from(*value)),
        Some(RawBson::String(text)) => Some(text.parse().map_err(|_| cannot_parse(name, text, "a number"))?),
        Some(RawBson::Binary(data)) if !semantics::is_legacy() => {
            let value = binary::integer(&data.bytes).filter(|_| is_long || data.bytes.len() <= 4);
            Some(value.ok_or_else(|| wrong_length(name, &data.bytes))?)
        }
        Some(RawBson::DateTime(date)) if is_long => Some(date.timestamp_millis()),
        Some(value) => match Number::of(value.as_raw_bson_ref()) {
            Some(number) => number.truncate_i64(),
            None => return Err(wrong_type(name, "a number, bool or string", &operands[0])),
        },
        None => None,
    };
    let out_of_range = || refused(format!("'{name}': the number is out of range"));
    let value = value.ok_or_else(out_of_range)?;
    Ok(Some(if is_long {
        RawBson::Int64(value)
    } else {
        RawBson::Int32(i32::try_from(value).map_err(|_| out_of_range())?)
    }))
}

/// Rejects a number that overflows to infinity or underflows to zero.
fn parse_double(text: &str) -> Option<f64> {
    let value: f64 = text.parse().ok()?;
    let mut mantissa = text.chars().take_while(|next| !matches!(next, 'e' | 'E'));
    let is_lost = (value == 0.0 || value.is_infinite()) && mantissa.any(|next| matches!(next, '1'..='9'));
    (!is_lost || semantics::is_legacy()).then_some(value)
}

pub(super) fn to_double(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    let value = match &operands[0] {
        value if is_null(value) => return Ok(Some(RawBson::Null)),
        Some(RawBson::Boolean(value)) => f64::from(u8::from(*value)),
        Some(RawBson::String(text)) => parse_double(text).ok_or_else(|| cannot_parse(name, text, "a number"))?,
        Some(RawBson::Binary(data)) if !semantics::is_legacy() => {
            binary::double(&data.bytes).ok_or_else(|| wrong_length(name, &data.bytes))?
        }
        Some(RawBson::DateTime(date)) => date.timestamp_millis() as f64,
        value => match value.as_ref().map(RawBson::as_raw_bson_ref).and_then(Number::of) {
            Some(number) => number.as_f64(),
            None => return Err(wrong_type(name, "a number, bool, date or string", value)),
        },
    };
    Ok(Some(RawBson::Double(value)))
}

pub(super) fn to_date(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    let millis = match &operands[0] {
        value if is_null(value) => return Ok(Some(RawBson::Null)),
        Some(RawBson::DateTime(date)) => date.timestamp_millis(),
        Some(RawBson::ObjectId(id)) => id.timestamp().timestamp_millis(),
        Some(RawBson::Timestamp(timestamp)) if !semantics::is_legacy() => i64::from(timestamp.time) * 1000,
        Some(RawBson::String(text)) if !semantics::is_legacy() => read_any(name, text, None)?,
        Some(RawBson::String(text)) => DateTime::parse_rfc3339_str(text)
            .map_err(|_| refused(format!("'{name}' takes dates such as 2024-05-01T10:00:00Z")))?
            .timestamp_millis(),
        Some(RawBson::Int32(_)) | None => {
            return Err(wrong_type(name, "a long, double, string or date", &operands[0]));
        }
        Some(value) => Number::of(value.as_raw_bson_ref())
            .and_then(Number::truncate_i64)
            .ok_or_else(|| wrong_type(name, "a long, double, string or date", &operands[0]))?,
    };
    Ok(Some(RawBson::DateTime(DateTime::from_millis(millis))))
}

pub(super) fn to_object_id(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    Ok(Some(match &operands[0] {
        value if is_null(value) => RawBson::Null,
        Some(RawBson::ObjectId(id)) => RawBson::ObjectId(*id),
        Some(RawBson::String(text)) => RawBson::ObjectId(
            ObjectId::parse_str(text).map_err(|_| cannot_parse(name, text, "an objectId of 24 hexadecimal digits"))?,
        ),
        value => return Err(wrong_type(name, "a string or objectId", value)),
    }))
}

fn to_uuid(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    Ok(Some(match &operands[0] {
        value if is_null(value) => RawBson::Null,
        Some(RawBson::Binary(uuid)) if uuid.subtype == BinarySubtype::Uuid => RawBson::Binary(uuid.clone()),
        Some(RawBson::String(text)) => RawBson::Binary(
            Format::Uuid
                .read(text, BinarySubtype::Uuid)
                .ok_or_else(|| cannot_parse(name, text, "a UUID with hyphens"))?,
        ),
        value => return Err(wrong_type(name, "a string or UUID", value)),
    }))
}

/// Parses a JSON string whose value has the type `target`, which is "object" or "array".
pub(super) fn to_container(name: &str, operand: &Computed, target: &str, budget: &mut Budget) -> Result<Computed> {
    let text = match operand {
        value if is_null(value) => return Ok(Some(RawBson::Null)),
        Some(RawBson::String(text)) => text,
        value => return Err(wrong_type(name, "a JSON string", value)),
    };
    let value = json::parse(name, text, budget)?;
    if type_name(value.as_raw_bson_ref()) == target {
        Ok(Some(value))
    } else {
        Err(cannot_parse(name, text, &format!("a JSON {target}")))
    }
}

fn subtype(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    Ok(Some(match &operands[0] {
        value if is_null(value) => RawBson::Null,
        Some(RawBson::Binary(binary)) => RawBson::Int32(u8::from(binary.subtype).into()),
        value => return Err(wrong_type(name, "binary data", value)),
    }))
}
