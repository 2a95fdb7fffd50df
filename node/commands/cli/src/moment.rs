//! Parses and formats human-readable times and durations.

use std::time::Duration;

/// A length of time with a unit, such as `90s`, `30m`, `2h`, `7d`.
pub fn parse_length(text: &str) -> Result<Duration, String> {
    let wrong = || "expected a duration such as 90s, 30m, 2h, 7d".to_owned();
    let units = [("s", 1), ("m", 60), ("h", 3600), ("d", 24 * 3600)];
    let (count, seconds) =
        units.iter().find_map(|(unit, seconds)| Some((text.strip_suffix(*unit)?, *seconds))).ok_or_else(wrong)?;
    let count: u32 = count.parse().map_err(|_| wrong())?;
    if count == 0 {
        return Err(wrong());
    }
    Ok(Duration::from_secs(u64::from(count) * seconds))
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
        for wrong in ["", "5", "h", "0s", "-1s", "1.5h", "1y", "é", "1é"] {
            assert!(parse_length(wrong).is_err(), "{wrong}");
        }
    }
}
