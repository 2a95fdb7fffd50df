//! Timer schedules: seven fields, evaluated in a time zone.
//!
//! The fields are second, minute, hour, day of the month, month, day of the week (0 and 7 are Sunday) and year. If both
//! day fields are set, a match of either is sufficient. `LW` as the day is the month's last weekday. Only the time zones bundled with this build are used, so all
//! nodes compute the same times.
//!
//! When local time shifts forward or back, a timer with specific hours runs as often as on any other day: a skipped time
//! is due at the moment of the shift (several skipped times run once), and a repeated time is due only at its first
//! occurrence. A timer for every hour follows elapsed time instead: it runs again during the repeated hour and ignores
//! the skipped one.

use std::sync::LazyLock;

use chrono::{DateTime, Datelike as _, NaiveDate, Utc};
use croner::Cron;
use croner::parser::{CronParser, Seconds, Year};
use jiff::Timestamp;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone, TimeZoneDatabase};
use yunbase_base::functions::limits::CRON_BYTES_MAX;

/// The default time zone, as in CloudBase.
pub(crate) const DEFAULT_ZONE: &str = "Asia/Shanghai";

static ZONES: LazyLock<TimeZoneDatabase> = LazyLock::new(TimeZoneDatabase::bundled);
static PARSER: LazyLock<CronParser> =
    LazyLock::new(|| CronParser::builder().seconds(Seconds::Required).year(Year::Required).build());

/// A timer's times, in order.
pub(super) struct Schedule {
    cron: Cron,
    /// Whether the day is `LW`, which `cron` cannot express: it then matches every day.
    last_weekday: bool,
    zone: TimeZone,
}

impl Schedule {
    /// Reads the fields and the name of the zone; the error says what is wrong with them.
    pub(super) fn parse(cron: &str, zone: &str) -> Result<Self, String> {
        let fields = cron.split_ascii_whitespace().count();
        if fields != 7 || !cron.is_ascii() || cron.len() > CRON_BYTES_MAX {
            let completed = match fields {
                5 => Some(format!("0 {} *", cron.trim())),
                6 => Some(format!("{} *", cron.trim())),
                _ => None,
            };
            let remedy = completed.filter(|completed| Self::parse(completed, "").is_ok()).map_or_else(
                || "such as `0 30 9 * * * *`".to_owned(),
                |completed| format!("so write `{cron}` as `{completed}`"),
            );
            return Err(format!(
                "a cron expression requires seven fields (second, minute, hour, day, month, day of the week, year), {remedy}; found {fields}"
            ));
        }
        let name = match zone {
            "" => DEFAULT_ZONE,
            zone => zone,
        };
        let mut fields: Vec<&str> = cron.split_ascii_whitespace().collect();
        let last_weekday = fields[3].eq_ignore_ascii_case("LW");
        if last_weekday {
            if !matches!(fields[5], "*" | "?") {
                return Err(format!(
                    "invalid cron expression `{cron}`: with `LW`, the day of the week must be `?` or `*`"
                ));
            }
            fields[3] = "*";
        }
        Ok(Self {
            last_weekday,
            cron: PARSER
                .parse(&fields.join(" "))
                .map_err(|error| format!("invalid cron expression `{cron}`: {error}"))?,
            zone: ZONES.get(name).map_err(|_| {
                let name: String = name.chars().take(64).collect();
                format!("unknown time zone `{name}`; use a name such as {DEFAULT_ZONE}")
            })?,
        })
    }

    /// The first due time after `after_ms`, in milliseconds since 1970.
    pub(super) fn next(&self, after_ms: i64) -> Option<i64> {
        // Times are whole seconds: the next one is after the second that `after_ms` lies in.
        let after = Timestamp::from_second(after_ms.div_euclid(1000)).ok()?;
        let next = match self.cron.pattern.hours.is_all_set() {
            true => self.next_by_time(after),
            false => self.next_by_clock(after),
        }?;
        Some(next.as_millisecond())
    }

    /// The next local time that matches all fields.
    fn next_on_clock(&self, from: DateTime<Utc>, inclusive: bool) -> Option<DateTime<Utc>> {
        let mut found = self.cron.find_next_occurrence(&from, inclusive).ok()?;
        while self.last_weekday && !is_last_weekday(found.date_naive()) {
            let next_day = found.date_naive().succ_opt()?.and_hms_opt(0, 0, 0)?.and_utc();
            found = self.cron.find_next_occurrence(&next_day, true).ok()?;
        }
        Some(found)
    }

    /// The next due time of a timer for every hour: local time determines only which seconds of an hour are due.
    fn next_by_time(&self, after: Timestamp) -> Option<Timestamp> {
        let (mut after, mut inclusive) = (after, false);
        loop {
            let offset = self.zone.to_offset(after);
            let found = on_clock(offset, after)
                .and_then(|from| self.next_on_clock(from, inclusive))
                .and_then(|found| instant(offset, found));
            let change = self.zone.following(after).next();
            match (found, change) {
                (Some(found), Some(change)) if found >= change.timestamp() => {
                    (after, inclusive) = (change.timestamp(), true);
                }
                (found, _) => return found,
            }
        }
    }

    /// The next time of a timer that names its hours.
    fn next_by_clock(&self, after: Timestamp) -> Option<Timestamp> {
        let mut clock = on_clock(self.zone.to_offset(after), after)?;
        loop {
            clock = self.next_on_clock(clock, false)?;
            let wall = Offset::UTC.to_datetime(instant(Offset::UTC, clock)?);
            let found = match self.zone.to_ambiguous_timestamp(wall).offset() {
                AmbiguousOffset::Unambiguous { offset } => instant(offset, clock)?,
                AmbiguousOffset::Fold { before, .. } => instant(before, clock)?,
                AmbiguousOffset::Gap { after, .. } => {
                    // Read with the new offset, the time lies before the change.
                    let before = instant(after, clock)?;
                    self.zone.following(before).next()?.timestamp()
                }
            };
            // False in the second pass of a repeated hour, and when several skipped times map to one transition.
            if found > after {
                return Some(found);
            }
        }
    }
}

/// Whether `day` is the last of its month from Monday to Friday.
fn is_last_weekday(day: NaiveDate) -> bool {
    let rest_of_month = day.iter_days().take_while(|later| later.month() == day.month());
    let weekdays = rest_of_month.filter(|later| later.weekday().number_from_monday() <= 5);
    weekdays.last() == Some(day)
}

/// The local time at `instant` with `offset`, represented as UTC.
fn on_clock(offset: Offset, instant: Timestamp) -> Option<DateTime<Utc>> {
    DateTime::from_timestamp(instant.as_second() + i64::from(offset.seconds()), 0)
}

/// When clocks with `offset` show `clock`.
fn instant(offset: Offset, clock: DateTime<Utc>) -> Option<Timestamp> {
    Timestamp::from_second(clock.timestamp() - i64::from(offset.seconds())).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Due times after `after`, on UTC's clocks.
    fn due(cron: &str, zone: &str, after: &str, count: usize) -> Vec<String> {
        let schedule = Schedule::parse(cron, zone).unwrap();
        let mut at = after.parse::<Timestamp>().unwrap().as_millisecond();
        let mut times = Vec::new();
        while times.len() < count
            && let Some(next) = schedule.next(at)
        {
            assert!(next > at);
            at = next;
            times.push(Timestamp::from_millisecond(at).unwrap().to_string());
        }
        times
    }

    #[test]
    fn times_are_those_of_the_zone_and_shanghai_unless_named() {
        let nine = "0 0 9 * * * *";
        let after = "2026-01-01T00:00:00Z";
        assert_eq!(due(nine, "", after, 1), ["2026-01-01T01:00:00Z"]);
        assert_eq!(due(nine, "UTC", after, 1), ["2026-01-01T09:00:00Z"]);
        assert_eq!(due(nine, "Asia/Kolkata", after, 2), ["2026-01-01T03:30:00Z", "2026-01-02T03:30:00Z"]);
        // A time is not due again within its own second.
        assert_eq!(due(nine, "", "2026-01-01T01:00:00.5Z", 1), ["2026-01-02T01:00:00Z"]);
    }

    #[test]
    fn sunday_is_0_and_7_and_either_day_suffices() {
        let after = "2026-01-01T00:00:00Z";
        for sunday in ["0", "7", "SUN"] {
            let cron = format!("0 0 0 * * {sunday} *");
            assert_eq!(due(&cron, "UTC", after, 1), ["2026-01-04T00:00:00Z"]);
        }
        assert_eq!(
            due("0 0 0 6 * 1 *", "UTC", after, 3),
            ["2026-01-05T00:00:00Z", "2026-01-06T00:00:00Z", "2026-01-12T00:00:00Z"]
        );
        assert_eq!(due("0 0 0 29 2 * 2026-2032", "UTC", after, 9), ["2028-02-29T00:00:00Z", "2032-02-29T00:00:00Z"]);
    }

    #[test]
    fn a_timer_that_names_hours_runs_once_a_day_when_clocks_change() {
        // In Berlin the hour from 2 is skipped on 29 March 2026, and repeated on 25 October.
        let daily = "0 30 2 * * * *";
        assert_eq!(
            due(daily, "Europe/Berlin", "2026-03-28T00:00:00Z", 3),
            ["2026-03-28T01:30:00Z", "2026-03-29T01:00:00Z", "2026-03-30T00:30:00Z"]
        );
        assert_eq!(
            due(daily, "Europe/Berlin", "2026-10-24T12:00:00Z", 2),
            ["2026-10-25T00:30:00Z", "2026-10-26T01:30:00Z"]
        );
        // Several skipped times are due together, once; after the repeated hour's first pass nothing is left of it.
        assert_eq!(
            due("0 */20 2-3 * * * *", "Europe/Berlin", "2026-03-28T12:00:00Z", 4),
            ["2026-03-29T01:00:00Z", "2026-03-29T01:20:00Z", "2026-03-29T01:40:00Z", "2026-03-30T00:00:00Z"]
        );
        assert_eq!(due("0 */30 2 * * * *", "Europe/Berlin", "2026-10-25T00:45:00Z", 1), ["2026-10-26T01:00:00Z"]);
    }

    #[test]
    fn a_timer_of_every_hour_goes_by_time_that_passes() {
        let half_hourly = "0 */30 * * * * *";
        for after in ["2026-03-29T00:00:00Z", "2026-10-24T23:00:00Z"] {
            let times = due(half_hourly, "Europe/Berlin", after, 10);
            let times: Vec<i64> = times.iter().map(|time| time.parse::<Timestamp>().unwrap().as_second()).collect();
            assert!(times.windows(2).all(|pair| pair[1] - pair[0] == 1800));
        }
        // Lord Howe Island shifts its clocks by half an hour.
        let times = due("0 0 * * * * *", "Australia/Lord_Howe", "2026-04-04T13:30:00Z", 3);
        assert_eq!(times, ["2026-04-04T14:00:00Z", "2026-04-04T15:30:00Z", "2026-04-04T16:30:00Z"]);
    }

    #[test]
    fn what_is_no_time_is_refused_and_nothing_panics() {
        for (cron, zone, reason) in [
            ("0 0 9 * * *", "", "found 6"),
            ("@daily", "", "found 1"),
            ("0 0 25 * * * *", "", "invalid cron expression"),
            ("0 0 9 * * * *", "Asia/Nowhere", "unknown time zone"),
        ] {
            let refused = Schedule::parse(cron, zone).err().unwrap();
            assert!(refused.contains(reason), "{refused}");
        }
        let mut seed = 7_u64;
        let mut next = |bound: usize| {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (seed >> 33) as usize % bound
        };
        let letters = b"0123456789*/,-#?+LWSUNJA@";
        for _ in 0..3000 {
            let fields: Vec<String> = (0..7)
                .map(|_| {
                    let length = 1 + next(4);
                    let field = (0..length).map(|_| char::from(letters[next(letters.len())]));
                    field.collect()
                })
                .collect();
            let _ = Schedule::parse(&fields.join(" "), "UTC");
        }
    }

    #[test]
    fn lw_is_the_last_weekday_of_the_month() {
        // In 2026, January and February end on a Saturday, and March on a Tuesday.
        assert_eq!(
            due("0 0 12 LW * ? *", "", "2026-01-01T00:00:00Z", 3),
            ["2026-01-30T04:00:00Z", "2026-02-27T04:00:00Z", "2026-03-31T04:00:00Z"]
        );
        assert!(Schedule::parse("0 0 12 LW * MON *", "").is_err());
    }
}
