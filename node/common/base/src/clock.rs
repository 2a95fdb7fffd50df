//! Wall-clock time. Components take a [`Clock`], so that tests can control it.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

/// A clock that differs by more from those of the majority is wrong. Tokens and signatures tolerate this much.
pub const SKEW_MS_MAX: u64 = 30_000;

/// The time of the majority minus [`monotonic_ms`]; 0 while there is no majority.
static AGREED_OFFSET_MS: AtomicI64 = AtomicI64::new(0);

/// A source of wall-clock time.
pub trait Clock: Send + Sync + 'static {
    /// Milliseconds since the Unix epoch.
    fn now_unix_ms(&self) -> i64;
}

/// The clock of [`now_ms`].
#[derive(Debug, Clone, Copy, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    fn now_unix_ms(&self) -> i64 {
        now_ms()
    }
}

/// The UTC date of `unix_seconds` as `YYYY-MM-DD`, the scope of a TC3 signature.
pub fn utc_date(unix_seconds: u64) -> String {
    // Howard Hinnant's civil_from_days: years begin in March, so the leap day is the last of a year.
    let days = unix_seconds / 86_400 + 719_468;
    let era = days / 146_097;
    let day_of_era = days % 146_097;
    let year_of_era = (day_of_era - day_of_era / 1460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let shifted_month = (5 * day_of_year + 2) / 153;
    let day = day_of_year - (153 * shifted_month + 2) / 5 + 1;
    let month = if shifted_month < 10 { shifted_month + 3 } else { shifted_month - 9 };
    let year = year_of_era + era * 400 + u64::from(month <= 2);
    format!("{year:04}-{month:02}-{day:02}")
}

/// Milliseconds since 1970: the clock that commands are stamped with. If the machine's clock is wrong, this is the time of the
/// majority of the nodes, from the first reading after a step.
pub fn now_ms() -> i64 {
    let (own, offset) = (machine_ms(), AGREED_OFFSET_MS.load(Ordering::Relaxed));
    let agreed = (offset != 0).then(|| monotonic_ms().saturating_add(offset));
    agreed.filter(|agreed| agreed.abs_diff(own) > SKEW_MS_MAX).unwrap_or(own)
}

/// Sets the time on which a majority of the nodes agree, as its distance from [`monotonic_ms`].
pub fn set_agreed_offset(offset_ms: Option<i64>) {
    AGREED_OFFSET_MS.store(offset_ms.unwrap_or(0), Ordering::Relaxed);
}

/// Milliseconds since the first call, whatever happens to the wall clock.
pub fn monotonic_ms() -> i64 {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    i64::try_from(ORIGIN.elapsed().as_millis()).unwrap_or(i64::MAX)
}

/// Milliseconds since 1970 by the machine's own clock.
pub fn machine_ms() -> i64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |elapsed| i64::try_from(elapsed.as_millis()).unwrap_or(i64::MAX))
}

#[cfg(test)]
mod tests {
    use super::utc_date;

    #[test]
    fn dates_follow_the_calendar() {
        assert_eq!(utc_date(0), "1970-01-01");
        assert_eq!(utc_date(86_399), "1970-01-01");
        assert_eq!(utc_date(951_782_400), "2000-02-29");
        assert_eq!(utc_date(1_700_000_000), "2023-11-14");
        assert_eq!(utc_date(4_107_542_400), "2100-03-01");
    }
}
