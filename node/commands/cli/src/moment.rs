//! Parses and formats human-readable times and durations.

use std::time::Duration;

/// Callers count milliseconds back from now in an `i64`, which this many days cannot overflow.
const LENGTH_MAX: Duration = Duration::from_secs(u32::MAX as u64 * 24 * 3600);

/// A length of time of at least a second, such as `90s`, `30m`, `2h`, `7d`.
pub fn parse_length(text: &str) -> Result<Duration, String> {
    let length = humantime::parse_duration(text).ok();
    let length = length.filter(|length| (Duration::from_secs(1)..=LENGTH_MAX).contains(length));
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
        assert_eq!(parse_length("1h30m"), parse_length("90m"));
        for wrong in ["", "5", "h", "0", "0s", "500ms", "-1s", "500000000000y", "é", "1é"] {
            assert!(parse_length(wrong).is_err(), "{wrong}");
        }
    }
}
