//! Error responses. A refusal has the member `refusal`, whose code and parameters the console translates.

use std::fmt::Display;
use std::io;

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde_json::json;
use tonic::Status;
use yunbase_transfer::read::Message;
use yunbase_transfer::write;

use super::{FILE_BYTES_MAX, IDLE_TIMEOUT, REQUEST_TIMEOUT, REQUESTS_MAX, RESULT_BYTES_MAX};

/// Why a request fails.
#[derive(Debug)]
pub(super) enum Error {
    Status(Status),
    /// The file or the documents cannot be converted.
    Refused(Message),
    Limit(Limit),
}

/// The limits of the endpoints.
#[derive(Debug, Clone, Copy, thiserror::Error)]
pub(super) enum Limit {
    #[error("the request is larger than {} MiB; use `yunbase db import` or `db export`", FILE_BYTES_MAX >> 20)]
    Size,
    #[error("the result is larger than {} MiB; use `yunbase db import` or `db export`", RESULT_BYTES_MAX >> 20)]
    Result,
    #[error("the node is already converting {REQUESTS_MAX} files; try again later")]
    Requests,
    #[error("the node has no disk space for temporary files; free some, or use the CLI")]
    Disk,
    #[error("the request took longer than {REQUEST_TIMEOUT:?}; use the CLI")]
    Time,
    #[error("the client sent nothing for {IDLE_TIMEOUT:?}; try again")]
    Idle,
}

impl Limit {
    pub(super) fn refusal(self) -> Message {
        let message = |code| Message::new(code, self.to_string());
        match self {
            Self::Size => message("transfer_too_large").with("limit_mib", FILE_BYTES_MAX >> 20),
            Self::Result => message("transfer_too_large").with("limit_mib", RESULT_BYTES_MAX >> 20),
            Self::Requests => message("transfer_busy"),
            Self::Disk => message("transfer_disk_full"),
            Self::Time | Self::Idle => message("transfer_timeout"),
        }
    }
}

impl Error {
    pub(super) fn invalid(reason: impl Display) -> Self {
        Self::Status(Status::invalid_argument(reason.to_string()))
    }
}

impl From<Status> for Error {
    fn from(status: Status) -> Self {
        Self::Status(status)
    }
}

impl From<Limit> for Error {
    fn from(limit: Limit) -> Self {
        Self::Limit(limit)
    }
}

impl From<Message> for Error {
    fn from(refusal: Message) -> Self {
        Self::Refused(refusal)
    }
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        match error.downcast::<Limit>() {
            Ok(limit) => limit.into(),
            Err(error) if error.kind() == io::ErrorKind::StorageFull => Limit::Disk.into(),
            Err(error) => Status::internal(format!("cannot convert the file: {error}")).into(),
        }
    }
}

impl From<write::Error> for Error {
    fn from(error: write::Error) -> Self {
        match error {
            write::Error::Io(error) => error.into(),
            write::Error::Limit(refusal) | write::Error::Invalid(refusal) => refusal.into(),
        }
    }
}

impl IntoResponse for Error {
    fn into_response(self) -> Response {
        let (status, code, refusal) = match self {
            Self::Status(status) => return yunbase_json_api::error_response(&status),
            Self::Refused(refusal) => (StatusCode::BAD_REQUEST, "invalid_argument", refusal),
            Self::Limit(limit) => (StatusCode::TOO_MANY_REQUESTS, "resource_exhausted", limit.refusal()),
        };
        let body = json!({"code": code, "message": refusal.message, "refusal": refusal});
        (status, Json(body)).into_response()
    }
}
