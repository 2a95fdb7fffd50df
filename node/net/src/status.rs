//! Failures behind the doors as gRPC statuses.

use tonic::{Code, Status};
use yunbase_base::call::{Failure, Retry};
use yunbase_client::proto;
use yunbase_client::status::failed;

/// A failure as a status of the class that it belongs to, with its code and what may be done about it.
#[allow(clippy::needless_pass_by_value)] // The shape that `map_err` wants.
pub fn status_of(failure: Failure, request_id: &str) -> Status {
    let class = match failure.code.as_ref() {
        "INVALID_PARAM" | "DATABASE_INVALID_OPERRATOR" => Code::InvalidArgument,
        "INVALID_ENV" | "DATABASE_COLLECTION_NOT_EXIST" => Code::NotFound,
        "INVALID_ACCESS_TOKEN" | "ACCESS_TOKEN_EXPIRED" => Code::Unauthenticated,
        "PERMISSION_DENIED" | "DATABASE_PERMISSION_DENIED" | "COLLECTION_PERMISSION_DENIED" => {
            Code::PermissionDenied
        }
        "EXCEED_REQUEST_LIMIT"
        | "EXCEED_REQUEST_SIZE_LIMIT"
        | "EXCEED_CONCURRENT_REQUEST_LIMIT"
        | "RESOURCE_INSUFFICIENT" => Code::ResourceExhausted,
        "SERVER_TIMEOUT" | "RESOURCE_NOT_INITIAL" | "WATCH_INTERRUPTED" => Code::Unavailable,
        _ => Code::Internal,
    };
    let retry = match failure.retry {
        Retry::Never => proto::Retry::Never,
        Retry::Safe => proto::Retry::Safe,
        Retry::SameSequence => proto::Retry::SameSequence,
    };
    failed(class, &failure.code, failure.message, retry, request_id)
}
