//! The time of day at which a schedule takes its full backups, which its drills follow.

use std::str::FromStr;

pub(crate) const DAY_MS: i64 = 86_400_000;

/// Milliseconds after midnight in UTC.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimeOfDay(i64);

impl FromStr for TimeOfDay {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let moment = text
            .split_at_checked(5)
            .and_then(|(time, zone)| bson::DateTime::parse_rfc3339_str(format!("2000-01-02T{time}:00{zone}")).ok());
        let at = moment.map(|moment| Self(moment.timestamp_millis().rem_euclid(DAY_MS)));
        at.ok_or_else(|| {
            format!("the time of day `{text}` is not valid; give it with its zone, such as 03:00+08:00 or 19:00Z")
        })
    }
}

impl TimeOfDay {
    /// The last such time within `every_ms` after `last_ms`. An interval below a day has no time of day.
    pub fn due_ms(self, last_ms: i64, every_ms: i64) -> i64 {
        let latest_ms = last_ms + every_ms;
        match every_ms < DAY_MS {
            true => latest_ms,
            false => self.last_ms(latest_ms),
        }
    }

    /// The last such time at or before `ms`.
    pub(crate) fn last_ms(self, ms: i64) -> i64 {
        ms - (ms - self.0).rem_euclid(DAY_MS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3_600_000;

    #[test]
    fn a_full_backup_is_due_at_the_time_of_day_and_never_later_than_its_interval() {
        let at: TimeOfDay = "03:00+08:00".parse().unwrap();
        assert_eq!("19:00Z".parse(), Ok(at));
        for (last, every, due) in [(10, 24, 19), (19, 24, 43), (20, 24, 43), (20, 48, 67), (10, 6, 16)] {
            assert_eq!(at.due_ms(last * HOUR, every * HOUR), due * HOUR);
        }
        for wrong in ["", "03:00", "3:00+08:00", "25:00Z", "凌晨三点"] {
            assert!(wrong.parse::<TimeOfDay>().is_err(), "{wrong}");
        }
    }
}
