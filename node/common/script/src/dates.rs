//! The arguments of `new Date`. Local time is UTC, as in a sandboxed function, so all nodes read a date alike.

use jiff::Timestamp;
use jiff::civil::{Date, Time};
use jiff::fmt::strtime::BrokenDownTime;
use jiff::tz::Offset;
use serde_json::Value as Json;

/// The range of a JavaScript date, on either side of 1970.
const MS_MAX: f64 = 8.64e15;
const DAY_FORMATS: [&str; 8] =
    ["%Y-%m-%d", "%Y/%m/%d", "%m/%d/%Y", "%a %b %d %Y", "%a, %d %b %Y", "%b %d %Y", "%b %d, %Y", "%B %d, %Y"];
const TIME_FORMATS: [&str; 3] = ["%I:%M:%S %p", "%H:%M:%S%.f", "%H:%M"];
const OFFSET_FORMATS: [&str; 2] = ["%:z", "%z"];

/// Milliseconds since 1970.
pub(crate) fn date(arguments: &[Json], now_ms: i64) -> Result<i64, String> {
    let ms = match arguments {
        [] => Some(now_ms),
        [Json::String(text)] => text.parse().ok().or_else(|| from_text(text)).map(Timestamp::as_millisecond),
        [number] => number.as_i64().or_else(|| truncated(number)),
        parts => from_parts(parts),
    };
    ms.ok_or_else(|| "`Date` takes milliseconds, a year and a month with optional further parts, or a valid date such as \"2026-01-31T08:00:00+08:00\"".to_owned())
}

fn truncated(number: &Json) -> Option<i64> {
    number.as_f64().filter(|n| n.abs() <= MS_MAX).map(|n| n as i64)
}

/// Reads the beginning of `text` in the first format that `convert` accepts. Returns the rest too.
fn read_prefix<'a, T>(
    text: &'a str,
    formats: &[&str],
    convert: fn(&BrokenDownTime) -> Option<T>,
) -> Option<(T, &'a str)> {
    formats.iter().find_map(|format| {
        let (fields, length) = BrokenDownTime::parse_prefix(format, text).ok()?;
        Some((convert(&fields)?, text.get(length..)?))
    })
}

fn from_text(text: &str) -> Option<Timestamp> {
    // `toString()` ends with the name of the zone in parentheses.
    let named = text.strip_suffix(')').and_then(|text| text.split_once('('));
    let text = named.map_or(text, |(before, _)| before).trim();
    // A short year leaves the order of the parts open.
    let (day, rest) = read_prefix(text, &DAY_FORMATS, |fields| fields.to_date().ok().filter(|day| day.year() >= 1000))?;
    let (time, zone) = match rest {
        "" => (Time::midnight(), ""),
        _ => read_prefix(rest.strip_prefix([' ', 'T', ','])?.trim_start(), &TIME_FORMATS, |fields| {
            fields.to_time().ok()
        })?,
    };
    let zone = zone.trim_start();
    let after_name = ["GMT", "UTC", "Z"].iter().find_map(|name| zone.strip_prefix(name));
    let (offset, rest) = match after_name.unwrap_or(zone) {
        "" => (Offset::UTC, ""),
        offset => read_prefix(offset, &OFFSET_FORMATS, BrokenDownTime::offset)?,
    };
    offset.to_timestamp(day.to_datetime(time)).ok().filter(|_| rest.is_empty())
}

/// Months count from 0, and a part beyond its range carries over: day 0 is the last of the month before.
fn from_parts(given: &[Json]) -> Option<i64> {
    let mut parts = [0, 0, 1, 0, 0, 0, 0];
    for (index, number) in given.iter().enumerate() {
        // With 32 bits for each part, the sum cannot overflow.
        *parts.get_mut(index)? = i64::from(i32::try_from(truncated(number)?).ok()?);
    }
    let [year, month, day, hour, minute, second, ms]: [i64; 7] = parts;
    let year = if (0..100).contains(&year) { year + 1900 } else { year };
    let year = i16::try_from(year + month.div_euclid(12)).ok()?;
    let first = Date::new(year, month.rem_euclid(12) as i8 + 1, 1).ok()?;
    let start = Offset::UTC.to_timestamp(first.to_datetime(Time::midnight())).ok()?;
    let total = start.as_millisecond() + ((((day - 1) * 24 + hour) * 60 + minute) * 60 + second) * 1000 + ms;
    (total.abs() <= MS_MAX as i64).then_some(total)
}
