//! The processor time that a worker has used, as the machine's `/proc` reports it.

use std::fs;
use std::time::Duration;

use super::tree;

/// The unit of `/proc/PID/stat`, which is the same on all supported architectures.
const TICK: Duration = Duration::from_millis(10);

/// Of the main threads of `root` and its descendants. Other threads collect garbage and compile, and block no event loop.
pub(super) fn time(root: u32) -> Duration {
    let ticks = tree::processes(root).into_iter().filter_map(|process| {
        let stat = fs::read_to_string(format!("/proc/{process}/task/{process}/stat")).ok()?;
        // User and system time are fields 14 and 15. Field 2, the name, may contain spaces.
        let fields = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(2);
        fields.map(|ticks| ticks.parse::<u64>().ok()).sum::<Option<u64>>()
    });
    TICK.mul_f64(ticks.sum::<u64>() as f64)
}
