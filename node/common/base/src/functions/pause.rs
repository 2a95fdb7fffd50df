//! The time that does not count against a call's time limit, because a query of the call waited for an index.

use std::fmt;
use std::time::Duration;

/// The longest that a call waits for indexes. With its start and the default time limit, it ends before a client gives up at 60 s.
pub const PAUSE_MAX: Duration = Duration::from_secs(45);

/// The pauses of one call.
pub trait Paused: Send + Sync {
    /// Their length so far. It never decreases, and never exceeds [`PAUSE_MAX`].
    fn paused(&self) -> Duration;
}

impl fmt::Debug for dyn Paused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Paused").field(&self.paused()).finish()
    }
}
