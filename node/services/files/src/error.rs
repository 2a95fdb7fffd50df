//! File storage errors, classified by how the caller can react. Each protocol maps them to its own format.

use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::failure_kind::FailureKind;
use yunbase_chunkstore::ChunkHash;

/// Outcome of everything that has to do with files.
pub type StorageResult<T> = Result<T, StorageError>;

/// Why something could not be done.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StorageError {
    /// There is no such file.
    #[error("file `{0}` does not exist")]
    NotFound(String),
    /// There is no such upload in parts.
    #[error("upload `{0}` does not exist; it was completed or aborted, or has expired")]
    NoSuchUpload(String),
    /// There is a file of this name already, and the caller wanted none.
    #[error("file `{0}` already exists")]
    Exists(String),
    /// The file is not as the caller expected it.
    #[error("file `{0}` does not meet the precondition")]
    ConditionFailed(String),
    /// The caller may not.
    #[error("{0}")]
    Denied(String),
    /// The storage rules do not allow it, but others could.
    #[error("{0}")]
    DeniedByRules(String),
    /// Something in the request is wrong.
    #[error("{0}")]
    Invalid(String),
    /// The content is larger than allowed.
    #[error("the file is larger than {bytes_max} bytes")]
    TooLarge {
        /// What is allowed.
        bytes_max: u64,
    },
    /// The content that arrived is not what was announced.
    #[error("{0}")]
    BadContent(String),
    /// No node has a chunk that the upload was told is stored.
    #[error("a chunk of the file is not stored; query the missing chunks and send them ({0})")]
    Vanished(String),
    /// The caller names a chunk whose content it has not shown to have, whether there is such a chunk or not.
    #[error("chunk {0} was neither found nor sent in this upload; query the missing chunks and send them")]
    Unproven(ChunkHash),
    /// The content did not arrive in time, or its sender went away.
    #[error("{0}")]
    Aborted(String),
    /// As many as allowed are under way.
    #[error("{0}")]
    TooMany(String),
    /// Nodes have no room.
    #[error("{0}")]
    Full(String),
    /// Too few nodes answer.
    #[error("{0}")]
    Unavailable(String),
    /// No intact copy of a part of the file can be found.
    #[error("{0}")]
    Damaged(String),
    /// The document database refused.
    #[error("{0}")]
    Database(Failure),
}

impl From<Failure> for StorageError {
    fn from(failure: Failure) -> Self {
        Self::Database(failure)
    }
}

impl StorageError {
    /// The code that the CloudBase clients know.
    pub fn code(&self) -> &str {
        match self {
            Self::NotFound(_) | Self::NoSuchUpload(_) => ErrorCode::StorageFileNonexist.as_str(),
            Self::Exists(_) => ErrorCode::ObjectAlreadyExist.as_str(),
            Self::ConditionFailed(_) => ErrorCode::StorageConditionFailed.as_str(),
            Self::Denied(_) | Self::DeniedByRules(_) => ErrorCode::StorageExceedAuthority.as_str(),
            Self::Invalid(_) => ErrorCode::InvalidParam.as_str(),
            Self::TooLarge { .. } => ErrorCode::ExceedRequestSizeLimit.as_str(),
            Self::BadContent(_) | Self::Vanished(_) | Self::Unproven(_) | Self::Aborted(_) => {
                ErrorCode::StorageRequestFail.as_str()
            }
            Self::TooMany(_) => ErrorCode::ExceedConcurrentRequestLimit.as_str(),
            Self::Full(_) => ErrorCode::ResourceInsufficient.as_str(),
            Self::Unavailable(_) => ErrorCode::ResourceUnavailable.as_str(),
            Self::Damaged(_) => ErrorCode::StorageFileDamaged.as_str(),
            Self::Database(failure) => &failure.code,
        }
    }

    /// Whether to try again may help.
    pub fn retry(&self) -> Retry {
        match self {
            Self::Aborted(_) | Self::TooMany(_) | Self::Unavailable(_) | Self::Damaged(_) => Retry::Safe,
            Self::Database(failure) => failure.retry,
            _ => Retry::Never,
        }
    }
}

impl From<StorageError> for Failure {
    fn from(error: StorageError) -> Self {
        match error {
            StorageError::Database(failure) => failure,
            StorageError::DeniedByRules(message) => {
                Self::new(ErrorCode::StorageExceedAuthority, message, Retry::Never).with_kind(FailureKind::FileRules)
            }
            other => Self::new(other.code().to_owned(), other.to_string(), other.retry()),
        }
    }
}
