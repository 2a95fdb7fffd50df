//! The errors of this crate, and the numbers by which `wx-server-sdk` knows them.

use yunbase_base::audit::record::bounded;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;

/// Longest text from a caller or from WeChat that a message repeats.
const EXCERPT_BYTES_MAX: usize = 300;

/// Why a call to WeChat failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The caller must change the request.
    #[error("{0}")]
    Argument(String),
    /// There is no such method.
    #[error("{0}")]
    UnknownMethod(String),
    /// The function has not declared the method.
    #[error("{0}")]
    NotPermitted(String),
    /// An administrator must change the configuration.
    #[error("{0}")]
    NotConfigured(String),
    /// WeChat gave no usable response. The request may have taken effect.
    #[error("{0}")]
    Unavailable(String),
    /// WeChat refused the request.
    #[error("{message}")]
    Refused {
        /// WeChat's error code.
        errcode: i32,
        /// WeChat's text, with the remedy if one is known.
        message: String,
    },
    /// The cluster's database failed.
    #[error(transparent)]
    Database(#[from] Failure),
}

/// The result of a call to WeChat.
pub type Result<T> = std::result::Result<T, Error>;

impl Error {
    /// The `errCode` that a function sees.
    pub fn errcode(&self) -> i32 {
        match self {
            Self::Argument(_) => -601_002,
            Self::UnknownMethod(_) => -604_100,
            Self::NotPermitted(_) => -604_101,
            Self::NotConfigured(_) => -601_001,
            Self::Unavailable(_) => -601_003,
            Self::Refused { errcode, .. } => *errcode,
            Self::Database(_) => -501_001,
        }
    }
}

impl From<yunbase_auth::AuthError> for Error {
    fn from(error: yunbase_auth::AuthError) -> Self {
        Self::Database(error.into())
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let (code, retry) = match error {
            Error::Database(failure) => return failure,
            Error::Argument(_) | Error::UnknownMethod(_) => (ErrorCode::InvalidParam, Retry::Never),
            Error::NotPermitted(_) => (ErrorCode::PermissionDenied, Retry::Never),
            Error::NotConfigured(_) | Error::Refused { .. } => (ErrorCode::OperationFail, Retry::Never),
            Error::Unavailable(_) => (ErrorCode::ResourceUnavailable, Retry::SameSequence),
        };
        Self::new(code, error.to_string(), retry)
    }
}

/// Text from outside, shortened for a message.
pub(crate) fn excerpt(text: &str) -> String {
    let ellipsis = if text.len() > EXCERPT_BYTES_MAX { "…" } else { "" };
    bounded(text, EXCERPT_BYTES_MAX) + ellipsis
}
