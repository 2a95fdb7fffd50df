//! The tokens of the attempts that this process runs. They tell such an attempt from one that an earlier process has left behind.

use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use yunbase_docdb_core::history::Reads;

/// Bounded by the limits on requests, timers and triggers.
#[derive(Clone, Default)]
pub(super) struct Tokens(Arc<Mutex<HashSet<i64>>>);

/// Identifies one attempt of a call.
pub(crate) struct Token {
    pub(crate) value: i64,
    is_interrupted: AtomicBool,
    /// What its requests have depended on, for the record.
    pub(crate) reads: OnceLock<Reads>,
    all: Tokens,
}

impl Tokens {
    pub(super) fn issue(&self) -> Token {
        let value = rand::random();
        self.0.lock().insert(value);
        Token { value, is_interrupted: AtomicBool::new(false), reads: OnceLock::new(), all: self.clone() }
    }

    pub(super) fn is_held(&self, value: i64) -> bool {
        self.0.lock().contains(&value)
    }
}

impl Token {
    /// Notes for the record that the attempt's own code has not decided its outcome alone.
    pub(crate) fn interrupt(&self) {
        self.is_interrupted.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_interrupted(&self) -> bool {
        self.is_interrupted.load(Ordering::Relaxed)
    }
}

impl Drop for Token {
    fn drop(&mut self) {
        self.all.0.lock().remove(&self.value);
    }
}
