//! Says why a command is retrying, and ends the retries that cannot succeed until the user acts.

use std::fmt::Display;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use yunbase_base::call::RESOURCE_INSUFFICIENT;
use yunbase_client::Error;

use crate::language::Language;
use crate::output::print_note;

/// An election or a failover usually ends within this time, and needs no note.
const QUIET_TIME: Duration = Duration::from_secs(2);
/// Within this time, a leader whose disk is full hands over to a node that has room.
const FULL_DISK_TIME: Duration = Duration::from_secs(3);
/// Many requests may be retrying at once.
const NOTE_INTERVAL: Duration = Duration::from_secs(10);

/// Whether to retry a request that has been failing for `elapsed`.
pub(crate) fn allow(error: &Error, elapsed: Duration) -> bool {
    if error.code() == RESOURCE_INSUFFICIENT {
        return elapsed < FULL_DISK_TIME;
    }
    if elapsed >= QUIET_TIME {
        note(error.message());
    }
    true
}

/// Prints the reason of a retry, unless one was printed recently.
pub(crate) fn note(reason: impl Display) {
    static PRINTED: Mutex<Option<Instant>> = Mutex::new(None);
    let mut printed = PRINTED.lock().unwrap_or_else(PoisonError::into_inner);
    if printed.is_none_or(|at| at.elapsed() >= NOTE_INTERVAL) {
        *printed = Some(Instant::now());
        let prefix = Language::of_messages().pick("retrying: ", "正在重试：");
        print_note(format_args!("{prefix}{reason}"));
    }
}
