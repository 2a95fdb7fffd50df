//! Converts Extended JSON to BSON, including the version 1 forms that older releases of mongoexport write.

use bson::{Bson, DateTime};
use serde_json::{Value, json};

use super::transcode::Dialect;

/// The BSON value of `value`.
pub(super) fn to_bson(mut value: Value, dialect: Dialect) -> bson::error::Result<Bson> {
    upgrade(&mut value, dialect);
    Bson::try_from(value)
}

/// An ISO 8601 date and time with an offset, which may lack the colon.
pub(in crate::read) fn date(text: &str) -> Option<DateTime> {
    let time: jiff::Timestamp = text.parse().ok()?;
    let milliseconds = time.as_nanosecond().div_euclid(1_000_000);
    i64::try_from(milliseconds).ok().map(DateTime::from_millis)
}

/// Replaces version 1 forms with those of version 2.
fn upgrade(value: &mut Value, dialect: Dialect) {
    if let Some(upgraded) = upgraded(value, dialect) {
        *value = upgraded;
        return;
    }
    match value {
        Value::Array(elements) => elements.iter_mut().for_each(|inner| upgrade(inner, dialect)),
        Value::Object(members) => members.values_mut().for_each(|inner| upgrade(inner, dialect)),
        _ => {}
    }
}

fn upgraded(value: &Value, dialect: Dialect) -> Option<Value> {
    let object = value.as_object()?;
    let text = |key: &str| object.get(key)?.as_str();
    let mut members = object.iter().map(|(key, value)| (key.as_str(), value));
    match (members.next()?, object.len()) {
        (("$date", Value::String(time)), 1) if !has_standard_offset(time) => {
            Some(json!({"$date": date(time)?.timestamp_millis()}))
        }
        (("$date", Value::Number(time)), 1) if time.is_f64() => {
            let time = time.as_f64().filter(|time| time.fract() == 0.0 && time.abs() < 9e15)?;
            Some(json!({"$date": time as i64}))
        }
        (("$numberLong", Value::Number(number)), 1) => Some(json!({"$numberLong": number.as_i64()?.to_string()})),
        (("$binary" | "$type", _), 2) => {
            let subtype = format!("{:0>2}", text("$type")?);
            Some(json!({"$binary": {"base64": text("$binary")?, "subType": subtype}}))
        }
        // A stored query has the same form, so this applies only to files from mongoexport.
        (("$regex" | "$options", _), 2) if dialect.legacy_regex => {
            Some(json!({"$regularExpression": {"pattern": text("$regex")?, "options": text("$options")?}}))
        }
        _ => None,
    }
}

/// Whether `time` ends as RFC 3339 requires: with `Z`, or with an offset that has a colon.
fn has_standard_offset(time: &str) -> bool {
    matches!(time.as_bytes(), [.., b'Z' | b'z'] | [.., b':', _, _])
}
