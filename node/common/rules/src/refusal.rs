//! Errors for operations that the rules deny. They never contain document data.

use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_docdb_core::ErrorKind;

/// The code of everything that rules do not allow.
pub const DENIED: &str = ErrorCode::DatabasePermissionDenied.as_str();

/// Not allowed.
pub fn denied(message: impl Into<String>) -> Failure {
    Failure::new(DENIED, message, Retry::Never)
}

/// Not allowed by the rules that `collection` has now.
pub(crate) fn denied_by_rules(collection: &str, message: String) -> Failure {
    denied(message).with_kind(ErrorKind::RulesRefuse { collection: collection.to_owned(), is_admin_only: false })
}

/// Not allowed to an end user under any rules.
pub fn never_allowed(message: impl Into<String>) -> Failure {
    denied(message).with_kind(ErrorKind::NoRuleAllows)
}
