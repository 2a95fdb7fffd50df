//! The idle time of the machine's processors, from `/proc/stat`.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

/// The kernel counts in hundredths of a second, so a shorter period would be too coarse.
const PERIOD_MIN: Duration = Duration::from_millis(90);
/// A longer period says little about the present.
const PERIOD_MAX: Duration = Duration::from_secs(1);
const TICKS_PER_SECOND: f64 = 100.0;

/// The cores that this process may use.
pub fn cores() -> usize {
    static CORES: LazyLock<usize> = LazyLock::new(|| std::thread::available_parallelism().map_or(1, usize::from));
    *CORES
}

/// Measures idle time between calls.
#[derive(Debug, Default)]
pub struct Processors {
    sample: Option<(Instant, u64)>,
    /// Of the last two periods, the later one first.
    idle_cores: [Option<f64>; 2],
}

impl Processors {
    /// How many cores were idle on average, in the busier of the last two periods, so that one stall does not count. `None` until it
    /// has been asked for a fifth of a second, and where the system does not report it.
    pub fn idle_cores(&mut self) -> Option<f64> {
        if cfg!(not(target_os = "linux")) {
            return None;
        }
        self.measure(Instant::now(), || std::fs::read_to_string("/proc/stat").ok())
    }

    fn measure(&mut self, now: Instant, read: impl FnOnce() -> Option<String>) -> Option<f64> {
        if self.sample.is_none_or(|(at, _)| now - at >= PERIOD_MIN) {
            let ticks = idle_ticks(&read()?)?;
            let earlier = self.sample.replace((now, ticks));
            let recent = earlier.filter(|(at, _)| now - *at <= PERIOD_MAX);
            let latest = recent.map(|(at, earlier)| {
                ticks.saturating_sub(earlier) as f64 / TICKS_PER_SECOND / (now - at).as_secs_f64()
            });
            self.idle_cores = [latest, self.idle_cores[0]];
        }
        Some(self.idle_cores[0]?.min(self.idle_cores[1]?))
    }
}

/// The sum of `idle` and `iowait` in the line of all processors.
fn idle_ticks(stat: &str) -> Option<u64> {
    let fields = stat.strip_prefix("cpu ")?.split_whitespace();
    fields.skip(3).take(2).map(|ticks| ticks.parse::<u64>().ok()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_time_is_measured_over_a_recent_period() {
        let (mut processors, start) = (Processors::default(), Instant::now());
        for (ms, idle, expected) in [
            (0, 900, None),
            (500, 1000, None),
            (1000, 1075, Some(1.5)),
            (1010, 1075, Some(1.5)),
            (1500, 1075, Some(0.0)),
            (2000, 1175, Some(0.0)),
            (9000, 2000, None),
        ] {
            let read = || Some(format!("cpu  7 0 7 {idle} 3 0 0\ncpu0 1 1 1 1 1\n"));
            let now = start + Duration::from_millis(ms);
            assert_eq!(processors.measure(now, read), expected, "{ms}");
        }
    }
}
