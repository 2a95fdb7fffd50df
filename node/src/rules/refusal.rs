//! The refusals of rules. None holds anything of a document.

pub(crate) use crate::call::malformed;
use crate::call::{Failure, Retry};

/// The code of everything that rules do not allow.
pub const DENIED: &str = "DATABASE_PERMISSION_DENIED";

/// Not allowed.
pub fn denied(message: impl Into<String>) -> Failure {
    Failure::new(DENIED, message, Retry::Never)
}
