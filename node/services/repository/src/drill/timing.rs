//! Decides when the next scheduled drill of an environment begins. It uses only stored values, so a restart changes nothing.

use crate::order::is_later;
use crate::time_of_day::{DAY_MS, TimeOfDay};

const HOUR_MS: i64 = 3_600_000;
/// The pause after one failure. Each further failure multiplies it, up to the interval of the drills.
const RETRY_MS: i64 = HOUR_MS;
const RETRY_FACTOR: i64 = 4;
/// A drill begins within this time after the time of day, or else waits for the next day.
const WINDOW_MS: i64 = 3 * HOUR_MS;
/// For this part of the window, it waits for the full backup. One that keeps failing must not prevent all drills.
const BACKUP_WAIT_MS: i64 = 2 * HOUR_MS;
/// A drill that is this late begins at any time, because the server may be off every night.
const OVERDUE_MS: i64 = 7 * DAY_MS;

/// What the time of the next drill depends on.
#[derive(Debug, Clone, Copy)]
pub struct DrillTiming {
    /// The interval between drills.
    pub every_ms: i64,
    /// The time of day of full backups. Drills that are at least a day apart follow it.
    pub full_at: Option<TimeOfDay>,
    /// When the next full backup is due. It is in the past while that backup runs.
    pub full_due_ms: i64,
    /// When the last drill ended; 0 if there was none.
    pub ended_at_ms: i64,
    /// Consecutive failures, up to the last drill.
    pub failures: u32,
}

impl DrillTiming {
    /// The earliest time of the next drill, which is `now_ms` at the soonest.
    pub fn next_ms(&self, now_ms: i64) -> i64 {
        let due_ms = self.due_ms(now_ms);
        let earliest_ms = due_ms.max(now_ms);
        match self.night(due_ms, now_ms) {
            Some(at) if earliest_ms - at.last_ms(earliest_ms) >= WINDOW_MS => {
                (at.last_ms(earliest_ms) + DAY_MS).min(due_ms + OVERDUE_MS)
            }
            _ => earliest_ms,
        }
    }

    /// Whether the drill should begin now.
    pub fn is_due(&self, now_ms: i64) -> bool {
        let night = self.night(self.due_ms(now_ms), now_ms);
        let awaits_backup =
            self.full_due_ms <= now_ms && night.is_some_and(|at| now_ms - at.last_ms(now_ms) < BACKUP_WAIT_MS);
        self.next_ms(now_ms) == now_ms && !awaits_backup
    }

    /// The time of day that the drill must follow. The first drill follows none, because it proves a new schedule.
    fn night(&self, due_ms: i64, now_ms: i64) -> Option<TimeOfDay> {
        let can_wait = self.ended_at_ms > 0 && now_ms - due_ms < OVERDUE_MS;
        self.full_at.filter(|_| can_wait && self.every_ms >= DAY_MS)
    }

    /// When the pause after the last drill ends.
    fn due_ms(&self, now_ms: i64) -> i64 {
        // A drill that is dated in the future must not hold off the next.
        if is_later(self.ended_at_ms, now_ms) {
            return now_ms;
        }
        let pause_ms = match self.failures.checked_sub(1) {
            Some(repeats) => RETRY_MS.saturating_mul(RETRY_FACTOR.saturating_pow(repeats)).min(self.every_ms),
            None => self.every_ms,
        };
        match self.full_at {
            Some(at) => at.due_ms(self.ended_at_ms, pause_ms),
            None => self.ended_at_ms + pause_ms,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A time in China.
    fn time(day: i64, hour: i64) -> i64 {
        (20_000 + day) * DAY_MS + (hour - 8) * HOUR_MS
    }

    /// The schedule of `setup`, whose first drill ended at 14:00.
    fn weekly() -> DrillTiming {
        DrillTiming {
            every_ms: 7 * DAY_MS,
            full_at: "03:00+08:00".parse().ok(),
            full_due_ms: i64::MAX,
            ended_at_ms: time(0, 14),
            failures: 0,
        }
    }

    /// The times of the next drills, if all of them fail at once.
    fn retries<const N: usize>(mut timing: DrillTiming) -> [i64; N] {
        std::array::from_fn(|_| {
            timing.failures += 1;
            timing.ended_at_ms = timing.next_ms(timing.ended_at_ms);
            timing.ended_at_ms
        })
    }

    #[test]
    fn a_drill_runs_at_night_and_after_a_missed_night_waits_for_the_next() {
        for (now, next) in [
            (time(0, 15), time(7, 3)),
            (time(6, 3), time(7, 3)),
            (time(7, 3), time(7, 3)),
            (time(7, 5), time(7, 5)),
            (time(7, 6), time(8, 3)),
            (time(7, 14), time(8, 3)),
            (time(14, 14), time(14, 14)),
            // The clock was set back.
            (time(-30, 14), time(-29, 3)),
        ] {
            assert_eq!(weekly().next_ms(now), next);
            assert_eq!(weekly().is_due(now), now == next);
        }
    }

    #[test]
    fn a_drill_waits_two_hours_for_the_full_backup() {
        let mut timing = weekly();
        timing.full_due_ms = time(7, 3);
        let due = [3, 4, 5].map(|hour| timing.is_due(time(7, hour)));
        assert_eq!(due, [false, false, true]);
    }

    #[test]
    fn the_first_drill_and_frequent_drills_have_no_time_of_day() {
        let (mut first, mut hourly, mut any_time) = (weekly(), weekly(), weekly());
        (first.ended_at_ms, hourly.every_ms, any_time.full_at) = (0, HOUR_MS, None);
        assert!(first.is_due(time(0, 14)));
        assert_eq!(hourly.next_ms(time(0, 14)), time(0, 15));
        assert_eq!(any_time.next_ms(time(0, 14)), time(7, 14));
    }

    #[test]
    fn a_failing_drill_backs_off_up_to_its_interval() {
        let mut timing = weekly();
        timing.ended_at_ms = time(0, 3);
        let nights = [(0, 4), (1, 3), (2, 3), (4, 3), (11, 3), (18, 3)];
        assert_eq!(retries::<6>(timing), nights.map(|(day, hour)| time(day, hour)));
        timing.full_at = None;
        let hours = [1, 5, 21, 85, 253];
        assert_eq!(retries::<5>(timing), hours.map(|hour| time(0, 3 + hour)));
        timing.failures = u32::MAX;
        assert_eq!(timing.next_ms(time(0, 3)), time(7, 3));
    }
}
