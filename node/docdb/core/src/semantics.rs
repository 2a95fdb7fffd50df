//! The query semantics of earlier feature levels, where later releases return a corrected result.
//!
//! Filters and updates are evaluated when a command is applied, so a command must keep the result that it had under its
//! feature level. Writes are therefore planned and applied inside a [`Scope`]. Reads always use the corrected
//! semantics. A command is evaluated by one thread, so the scope belongs to the thread.
//!
//! What the catalog keeps in parsed form, such as a schema, outlives the scope. It must call [`is_legacy`] when it is
//! evaluated, not when it is parsed.

use std::cell::Cell;
use std::marker::PhantomData;

thread_local! {
    static LEVEL: Cell<u32> = const { Cell::new(u32::MAX) };
}

/// Selects the semantics of a feature level until it is dropped.
#[must_use = "the scope ends when it is dropped"]
pub(crate) struct Scope {
    outer_level: u32,
    thread: PhantomData<*const ()>,
}

impl Scope {
    pub(crate) fn of_level(level: u32) -> Self {
        Self { outer_level: LEVEL.replace(level), thread: PhantomData }
    }
}

impl Drop for Scope {
    fn drop(&mut self) {
        LEVEL.set(self.outer_level);
    }
}

/// Whether the result of release 0.1.0 is required.
pub(crate) fn is_legacy() -> bool {
    is_below(1)
}

/// Whether the result of a feature level below `level` is required.
pub(crate) fn is_below(level: u32) -> bool {
    LEVEL.get() < level
}
