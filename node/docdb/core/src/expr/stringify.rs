//! Values as strings. Objects and arrays become JSON.

use std::fmt::Write as _;

use bson::{RawBson, RawBsonRef};

use super::binary::Format;
use super::{Budget, Computed, date, is_null, refused, wrong_type};
use crate::error::Result;
use crate::limits::NESTING_DEPTH_MAX;
use crate::semantics;
use crate::value::malformed;

/// Doubles with a decimal exponent in this range are written without it.
const PLAIN_EXPONENTS: std::ops::Range<i32> = -4..16;

/// `$toString`
pub(super) fn to_string(name: &'static str, operands: &[Computed], budget: &mut Budget) -> Result<Computed> {
    let text = match &operands[0] {
        value if is_null(value) => return Ok(Some(RawBson::Null)),
        Some(value @ (RawBson::Document(_) | RawBson::Array(_))) if !semantics::is_legacy() => {
            let mut json = String::new();
            write_json(value.as_raw_bson_ref(), 1, budget, &mut json)?;
            Some(json)
        }
        value => value.as_ref().and_then(|value| text_of(value.as_raw_bson_ref())),
    };
    match text {
        Some(text) => Ok(Some(RawBson::String(text))),
        None => Err(wrong_type(name, "a number, bool, date or objectId", &operands[0])),
    }
}

/// The text of a value other than null, an object or an array.
pub(super) fn text_of(value: RawBsonRef<'_>) -> Option<String> {
    Some(match value {
        RawBsonRef::String(v) => v.to_owned(),
        RawBsonRef::Int32(v) => v.to_string(),
        RawBsonRef::Int64(v) => v.to_string(),
        RawBsonRef::Double(v) => double(v),
        RawBsonRef::Boolean(v) => v.to_string(),
        RawBsonRef::ObjectId(v) => v.to_hex(),
        RawBsonRef::DateTime(v) => date::format(v.timestamp_millis()),
        _ if semantics::is_legacy() => return None,
        RawBsonRef::Binary(v) => Format::Auto.write(v.bytes, v.subtype)?,
        RawBsonRef::Timestamp(v) => format!("Timestamp({}, {})", v.time, v.increment),
        RawBsonRef::RegularExpression(v) => {
            format!("/{}/{}", v.pattern.as_str(), v.options.as_str())
        }
        RawBsonRef::MinKey => "MinKey".to_owned(),
        RawBsonRef::MaxKey => "MaxKey".to_owned(),
        _ => return None,
    })
}

/// The shortest digits that identify the value.
fn double(value: f64) -> String {
    if value.is_infinite() {
        return if value > 0.0 { "Infinity" } else { "-Infinity" }.to_owned();
    }
    if let Some((digits, exponent)) = format!("{value:e}").split_once('e')
        && let Ok(exponent) = exponent.parse::<i32>()
        && !PLAIN_EXPONENTS.contains(&exponent)
        && !semantics::is_legacy()
    {
        return format!("{digits}e{exponent:+03}");
    }
    value.to_string()
}

fn write_json(value: RawBsonRef<'_>, depth: usize, budget: &Budget, out: &mut String) -> Result<()> {
    match value {
        RawBsonRef::Document(_) | RawBsonRef::Array(_) if depth > NESTING_DEPTH_MAX => {
            return Err(refused(format!(
                "a value nested deeper than {NESTING_DEPTH_MAX} levels cannot be converted to a string; flatten it"
            )));
        }
        RawBsonRef::Document(document) => {
            out.push('{');
            for (position, element) in document.iter().enumerate() {
                let (key, value) = element.map_err(malformed)?;
                out.push_str(if position > 0 { "," } else { "" });
                write_quoted(key.as_str(), budget, out)?;
                out.push(':');
                write_json(value, depth + 1, budget, out)?;
            }
            out.push('}');
        }
        RawBsonRef::Array(array) => {
            out.push('[');
            for (position, element) in array.into_iter().enumerate() {
                out.push_str(if position > 0 { "," } else { "" });
                write_json(element.map_err(malformed)?, depth + 1, budget, out)?;
            }
            out.push(']');
        }
        scalar => {
            let is_bare = match scalar {
                RawBsonRef::Int32(_) | RawBsonRef::Int64(_) | RawBsonRef::Boolean(_) => true,
                RawBsonRef::Double(v) => v.is_finite(),
                _ => false,
            };
            match text_of(scalar) {
                Some(text) if is_bare => out.push_str(&text),
                Some(text) => write_quoted(&text, budget, out)?,
                None => out.push_str("null"),
            }
        }
    }
    budget.check(out.len())
}

fn write_quoted(text: &str, budget: &Budget, out: &mut String) -> Result<()> {
    out.push('"');
    for next in text.chars() {
        match next {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\u{8}' => out.push_str("\\b"),
            '\u{c}' => out.push_str("\\f"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            control if control.is_ascii_control() => {
                let _infallible = write!(out, "\\u{:04x}", u32::from(control));
            }
            plain => out.push(plain),
        }
        budget.check(out.len())?;
    }
    out.push('"');
    Ok(())
}
