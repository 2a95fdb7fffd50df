//! Parses and formats human-readable times and durations.

use std::time::Duration;

use jiff::SpanRelativeTo;
use jiff::fmt::friendly::SpanParser;

/// Parses a length of time of at least a second, such as `90s`, `30m`, `2h`, `7d`.
/// Months and years have no fixed length, and are refused.
pub fn parse_length(text: &str) -> Result<Duration, String> {
    let span = SpanParser::new().parse_span(text);
    let length =
        span.and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours())).and_then(Duration::try_from);
    let length = length.ok().filter(|length| *length >= Duration::from_secs(1));
    length.ok_or_else(|| "expected a duration such as 90s, 30m, 2h, 7d".to_owned())
}

/// A moment given in milliseconds since 1970, in UTC.
pub fn shown(ms: i64) -> String {
    let time = bson::DateTime::from_millis(ms);
    time.try_to_rfc3339_string().unwrap_or_else(|_| ms.to_string())
}

/// The same for a person, in the local time zone.
pub(crate) fn local(ms: i64) -> String {
    match jiff::Timestamp::from_millisecond(ms) {
        Ok(time) => time.to_zoned_datetime(jiff::tz::TimeZone::system()).strftime("%F %T%.3f %Z").to_string(),
        Err(_) => ms.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_are_numbers_with_a_unit() {
        assert_eq!(parse_length("90s"), Ok(Duration::from_secs(90)));
        assert_eq!(parse_length("2h"), Ok(Duration::from_secs(7200)));
        assert_eq!(parse_length("7d"), Ok(Duration::from_secs(604_800)));
        assert_eq!(parse_length("2w"), parse_length("14 days"));
        assert_eq!(parse_length("1h30m"), parse_length("90m"));
        for wrong in ["", "5", "h", "0", "0s", "500ms", "-1s", "1h ago", "1y", "500000000000d", "é", "1é"] {
            assert!(parse_length(wrong).is_err(), "{wrong}");
        }
    }
}
