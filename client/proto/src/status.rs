//! Encodes failures as gRPC statuses. The metadata holds the CloudBase error code, the retry advice and the request id.
//!
//! The nodes and the SDK share this module, so encoding and decoding always agree.

use tonic::metadata::MetadataValue;
use tonic::{Code, Status};

use crate::proto::Retry;

/// Key of the code.
pub const CODE: &str = "yunbase-code";
/// Retry advice key.
pub const RETRY: &str = "yunbase-retry";
/// Key of the request's id.
pub const REQUEST_ID: &str = "yunbase-request-id";

/// Key of the kind of a failure, as JSON.
const KIND: &str = "yunbase-kind-bin";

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

/// Adds the kind of a failure, as JSON. Kinds are internal to the nodes and the CLI.
#[doc(hidden)]
pub fn with_kind(mut status: Status, kind: &str) -> Status {
    status.metadata_mut().insert_bin(KIND, MetadataValue::from_bytes(kind.as_bytes()));
    status
}

/// Reads what [`with_kind`] wrote; empty if there is no kind.
#[doc(hidden)]
pub fn kind_json(status: &Status) -> String {
    let bytes = status.metadata().get_bin(KIND).and_then(|value| value.to_bytes().ok());
    bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).unwrap_or_default()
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

/// The state of a cluster.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Health {
    Healthy,
    Repairing,
    Degraded,
    Damaged,
    Electing,
    Unavailable,
}

impl Health {
    /// Its name in `ClusterCondition`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Healthy => "healthy",
            Self::Repairing => "repairing",
            Self::Degraded => "degraded",
            Self::Damaged => "damaged",
            Self::Electing => "electing",
            Self::Unavailable => "unavailable",
        }
    }
}

impl std::fmt::Display for Health {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name())
    }
}

/// Whether anything in the cluster needs attention: a node is down, a group has no leader, or files lack copies.
pub fn is_degraded(status: &crate::proto::StatusResponse) -> bool {
    status.condition.as_ref().is_none_or(|condition| condition.state != Health::Healthy.name())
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
