//! Encodes failures as gRPC statuses. The metadata holds the CloudBase error code, the retry advice and the request id.
//!
//! The nodes and the SDK share this module, so encoding and decoding always agree.

use tonic::{Code, Status};

use crate::proto::Retry;

/// Key of the code.
pub const CODE: &str = "yunbase-code";
/// Retry advice key.
pub const RETRY: &str = "yunbase-retry";
/// Key of the request's id.
pub const REQUEST_ID: &str = "yunbase-request-id";

const NEVER: &str = "never";
const SAFE: &str = "safe";
const SAME_SEQUENCE: &str = "same-sequence";

/// A failure as a status of class `class`.
pub fn failed(class: Code, code: &str, message: impl Into<String>, retry: Retry, request_id: &str) -> Status {
    advised(Status::new(class, message), code, retry, request_id)
}

/// Adds the code, retry advice and request id.
pub fn advised(mut status: Status, code: &str, retry: Retry, request_id: &str) -> Status {
    let retry = match retry {
        Retry::Never => NEVER,
        Retry::Safe => SAFE,
        Retry::SameSequence => SAME_SEQUENCE,
    };
    for (key, value) in [(CODE, code), (RETRY, retry), (REQUEST_ID, request_id)] {
        // Skip invalid header values; the message still explains the error.
        if let Ok(value) = value.parse() {
            status.metadata_mut().insert(key, value);
        }
    }
    status
}

/// Error metadata sent by a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct ErrorDetails<'a> {
    /// The CloudBase error code.
    pub code: &'a str,
    /// Whether the request may be repeated.
    pub retry: Retry,
    /// Empty if the node sent none.
    pub request_id: &'a str,
}

/// Reads what [`failed`] wrote; `None` where a status comes from somewhere else, such as a broken connection.
pub fn error_details(status: &Status) -> Option<ErrorDetails<'_>> {
    let text = |key: &str| status.metadata().get(key)?.to_str().ok();
    Some(ErrorDetails {
        code: text(CODE)?,
        retry: match text(RETRY)? {
            NEVER => Retry::Never,
            SAFE => Retry::Safe,
            // Treat unknown advice conservatively.
            _ => Retry::SameSequence,
        },
        request_id: text(REQUEST_ID).unwrap_or_default(),
    })
}

/// Whether anything in the cluster needs attention: a node is down, a group has no leader, or files lack copies.
pub fn is_degraded(status: &crate::proto::StatusResponse) -> bool {
    !status.sentence.starts_with("healthy")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_survive_the_journey() {
        for retry in [Retry::Never, Retry::Safe, Retry::SameSequence] {
            let status = failed(Code::NotFound, "STORAGE_FILE_NONEXIST", "no", retry, "r1");
            let expected = ErrorDetails { code: "STORAGE_FILE_NONEXIST", retry, request_id: "r1" };
            assert_eq!(error_details(&status), Some(expected));
            assert_eq!((status.code(), status.message()), (Code::NotFound, "no"));
        }
    }

    #[test]
    fn what_no_node_has_written_says_nothing() {
        assert_eq!(error_details(&Status::unavailable("broken")), None);
        let odd = failed(Code::Internal, "a\nb", "no", Retry::Safe, "r");
        assert_eq!(error_details(&odd), None);
    }
}
