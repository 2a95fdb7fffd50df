//! What a version's calls do with the timers that they leave behind, and so whether an instance that waits for one may be reused.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The wait that `js/holds.js` reports for work that may never end, such as a loop that refreshes a token.
const OPEN_ENDED: Duration = Duration::from_secs(24 * 3600);
/// Once any wait has led to a request, waits of this length are needed too.
const NEEDED_MIN: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Timers {
    /// Those that are not needed are taken to be forgotten: at capacity, their instances get further calls.
    pub(crate) are_forgotten: bool,
    /// The longest wait after which a call has sent a request.
    needed_ms: Option<u32>,
    /// One has sent a request after a later call had begun. All are then needed, and intervals too.
    pub(crate) was_late: bool,
}

impl Timers {
    pub(crate) const FORGOTTEN: Self = Self { are_forgotten: true, needed_ms: None, was_late: false };

    pub(super) fn and(self, other: Self) -> Self {
        Self {
            are_forgotten: self.are_forgotten || other.are_forgotten,
            needed_ms: self.needed_ms.max(other.needed_ms),
            was_late: self.was_late || other.was_late,
        }
    }

    /// Whether an instance keeps its call for this wait, even at capacity.
    pub(crate) fn needs(self, wait: Duration) -> bool {
        let is_like = |ms: u32| wait <= (Duration::from_millis(ms.into()) * 2).max(NEEDED_MIN);
        wait < OPEN_ENDED && (self.was_late || self.needed_ms.is_some_and(is_like))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_timer_that_is_needed_does_not_make_long_or_endless_waits_needed() {
        let waits = [Duration::from_millis(900), Duration::from_secs(3), OPEN_ENDED];
        for (found, expected) in [
            ("{}", [false, false, false]),
            (r#"{"neededMs": 100}"#, [true, false, false]),
            (r#"{"neededMs": 2000}"#, [true, true, false]),
            (r#"{"wasLate": true}"#, [true, true, false]),
        ] {
            let timers = Timers::FORGOTTEN.and(serde_json::from_str(found).unwrap());
            assert_eq!(waits.map(|wait| timers.needs(wait)), expected, "{found}");
        }
    }
}
