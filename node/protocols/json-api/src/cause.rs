//! The kind and parameters of a common error, so that a client can show it in another language.
//!
//! Errors cross nodes and are stored in the log as a code and a message. The parameters are therefore recovered here, by
//! matching the message against the templates of `catalog`. A test fails when a template no longer matches its message.

mod catalog;

use std::collections::BTreeMap;

use serde::Serialize;
use yunbase_base::error_code::ErrorCode;

/// The protocol message that reports an error inside a response. Its JSON form has a `cause` too.
pub(super) const FAILURE: &str = "yunbase.v1.Failure";
/// The parameter that holds another error message.
const NESTED: &str = "cause";
/// Most levels of nested causes.
const DEPTH_MAX: usize = 4;
/// Longer messages have no cause, because it would repeat them.
const MESSAGE_BYTES_MAX: usize = 16 << 10;

/// A recognized error; `ErrorCause` in the OpenAPI document.
#[derive(Debug, Serialize)]
pub(super) struct Cause<'a> {
    kind: &'static str,
    parameters: BTreeMap<&'static str, &'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cause: Option<Box<Cause<'a>>>,
}

impl<'a> Cause<'a> {
    /// The cause of an error with this code and message, if the message is in the catalog.
    pub(super) fn of(code: &str, message: &'a str) -> Option<Self> {
        // The message of this code is whatever the function threw.
        if code == ErrorCode::FunctionInvocationFailed || message.len() > MESSAGE_BYTES_MAX {
            return None;
        }
        Self::find(message, DEPTH_MAX)
    }

    fn find(message: &'a str, levels: usize) -> Option<Self> {
        let levels = levels.checked_sub(1)?;
        catalog::TEMPLATES.iter().find_map(|&(kind, template)| {
            let parameters = catalog::parameters(template, message)?;
            let nested = parameters.get(NESTED).copied();
            let cause = nested.and_then(|text| Self::find(text, levels));
            Some(Self { kind, parameters, cause: cause.map(Box::new) })
        })
    }
}

#[cfg(test)]
mod tests;
