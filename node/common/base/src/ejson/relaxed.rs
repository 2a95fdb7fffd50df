//! Relaxed Extended JSON, for the command line and for the events of triggers.

use std::ops::RangeInclusive;

use bson::Bson;
use serde_json::Value;

/// The years 0 to 9999 in milliseconds. The `bson` crate prints any later date as the end of 9999.
pub const RFC_3339_MS: RangeInclusive<i64> = -62_167_219_200_000..=253_402_300_799_999;

/// Converts a value to relaxed Extended JSON. Unlike `Bson::into_relaxed_extjson`, it preserves dates after 9999.
pub fn to_relaxed(value: Bson) -> Value {
    match value {
        Bson::Document(fields) => fields.into_iter().map(|(name, value)| (name, to_relaxed(value))).collect(),
        Bson::Array(elements) => elements.into_iter().map(to_relaxed).collect(),
        Bson::DateTime(date) if !RFC_3339_MS.contains(&date.timestamp_millis()) => value.into_canonical_extjson(),
        _ => value.into_relaxed_extjson(),
    }
}
