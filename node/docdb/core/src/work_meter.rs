//! Charges positional updates, update pipelines and projection expressions to the budget of the open [`WorkScope`].
//!
//! These repeat work for each array element, field or stage, so the limits on a single expression do not bound them.
//! Steps depend only on the request and the document, so all replicas reach the same result.

use std::cell::Cell;

use crate::error::{Error, ErrorCode, Result};
use crate::filter::WorkScope;

/// Copying this many bytes costs one step.
const BYTES_PER_STEP: usize = 256;

thread_local! {
    static ACTIVE: Cell<bool> = const { Cell::new(false) };
}

/// Enables [`charge`] on this thread until it is dropped.
#[must_use = "metering ends when it is dropped"]
pub(crate) struct Meter {
    was_active: bool,
    _scope: WorkScope,
}

impl Meter {
    pub(crate) fn start(scope: WorkScope) -> Self {
        Self { was_active: ACTIVE.replace(true), _scope: scope }
    }
}

impl Drop for Meter {
    fn drop(&mut self) {
        ACTIVE.set(self.was_active);
    }
}

/// Charges `steps` and the copying of `bytes`. Does nothing unless a [`Meter`] is active.
#[inline]
pub(crate) fn charge(steps: u64, bytes: usize) -> Result<()> {
    if !ACTIVE.get() {
        return Ok(());
    }
    WorkScope::spend(steps.saturating_add((bytes / BYTES_PER_STEP) as u64)).map_err(|max| {
        Error::new(
            ErrorCode::ExceedBudget,
            format!(
                "the update or projection takes more than {max} steps; simplify it, or apply it to fewer array elements or documents"
            ),
        )
    })
}
