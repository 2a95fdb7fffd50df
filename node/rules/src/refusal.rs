//! The refusals of rules. None holds anything of a document.

use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;

/// The code of everything that rules do not allow.
pub const DENIED: &str = ErrorCode::DatabasePermissionDenied.as_str();

/// Not allowed.
pub fn denied(message: impl Into<String>) -> Failure {
    Failure::new(DENIED, message, Retry::Never)
}
