//! The refusals of rules. None holds anything of a document.

use yunbase_base::call::{Failure, Retry};

/// The code of everything that rules do not allow.
pub const DENIED: &str = "DATABASE_PERMISSION_DENIED";

/// Not allowed.
pub fn denied(message: impl Into<String>) -> Failure {
    Failure::new(DENIED, message, Retry::Never)
}
