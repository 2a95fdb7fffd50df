//! Collects what a restore leaves out because the repository is damaged.

use std::sync::{Mutex, PoisonError};

use crate::error::{Error, Result};

/// Losses that are described one by one.
const DESCRIBED_MAX: usize = 50;

pub(super) struct Losses {
    are_allowed: bool,
    /// The descriptions, and the number of all losses.
    found: Mutex<(Vec<String>, usize)>,
}

impl Losses {
    pub(super) fn new(are_allowed: bool) -> Self {
        Self { are_allowed, found: Mutex::default() }
    }

    /// Records that `what` is lost. Returns `error` unless it is damage that the restore may skip.
    pub(super) fn accept(&self, error: Error, what: &str) -> Result<()> {
        if !self.are_allowed {
            return Err(error);
        }
        let damage = error.into_damage()?;
        let (described, count) = &mut *self.found.lock().unwrap_or_else(PoisonError::into_inner);
        *count += 1;
        if described.len() < DESCRIBED_MAX {
            described.push(format!("it lacks {what}, because {damage}"));
        }
        Ok(())
    }

    pub(super) fn describe(&self) -> Vec<String> {
        let (mut described, count) = self.found.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if count > described.len() {
            let more = count - described.len();
            described.push(format!("{more} more objects are damaged, which `yunbase backup verify` lists"));
        }
        described
    }
}
