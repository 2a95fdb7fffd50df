//! The query semantics of release 0.1.0, where later releases return a corrected result.
//!
//! Filters and updates are evaluated when a command is applied, so a command must keep the result that it had under its
//! feature level. Writes at level 0 are therefore planned and applied inside a [`Scope`]. Reads always use the corrected
//! semantics. A command is evaluated by one thread, so the scope belongs to the thread.
//!
//! What the catalog keeps in parsed form, such as a schema, outlives the scope. It must call [`is_active`] when it is
//! evaluated, not when it is parsed.

use std::cell::Cell;
use std::marker::PhantomData;

thread_local! {
    static ACTIVE: Cell<bool> = const { Cell::new(false) };
}

/// Selects the semantics of a feature level until it is dropped.
#[must_use = "the scope ends when it is dropped"]
pub(crate) struct Scope {
    was_active: bool,
    thread: PhantomData<*const ()>,
}

impl Scope {
    pub(crate) fn of_level(level: u32) -> Self {
        Self {
            was_active: ACTIVE.replace(level == 0),
            thread: PhantomData,
        }
    }
}

impl Drop for Scope {
    fn drop(&mut self) {
        ACTIVE.set(self.was_active);
    }
}

/// Whether the result of release 0.1.0 is required.
pub(crate) fn is_active() -> bool {
    ACTIVE.get()
}
