//! The errors of backups.

use tonic::metadata::MetadataValue;
use tonic::{Code, Status};
use yunbase_base::call::{REASON, REASON_UNSAFE};
use yunbase_base::failure_kind::FailureKind;
use yunbase_protocol::status::kind_json;

/// The result of a backup operation.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// Why a backup operation failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// An argument is not valid.
    #[error("{0}")]
    Invalid(String),
    /// The repository, the backup or the moment does not exist.
    #[error("{0}")]
    NotFound(String),
    /// The password does not open the repository.
    #[error("the password does not open the repository; use the one that it was created with")]
    WrongPassword,
    /// An object is missing or altered.
    #[error(
        "the repository is damaged: `{path}` {problem}; run `yunbase backup verify`, and use another backup or a copy of the repository, or skip damaged objects"
    )]
    Damaged {
        /// The object.
        path: String,
        /// What is wrong with it.
        problem: &'static str,
    },
    /// Another operation holds the lock or the name.
    #[error("{0}")]
    Busy(String),
    /// The operation could lose data or restore the wrong data.
    #[error("{0}")]
    Unsafe(String),
    /// Another writer has continued or deleted the backup.
    #[error("the backup was changed in the repository by another writer; retry")]
    Superseded,
    /// The changes since the full backup cannot be followed any further.
    #[error("the backup cannot continue because {0}; take a new one")]
    Interrupted(&'static str),
    /// The folder or the S3 service failed.
    #[error("cannot access the repository: {0}")]
    Store(#[from] object_store::Error),
    /// The cluster refused or failed.
    #[error("{}", .0.message())]
    Cluster(Box<Status>),
}

impl Error {
    /// Whether the cluster answered with `code`.
    pub fn has_code(&self, code: Code) -> bool {
        matches!(self, Self::Cluster(status) if status.code() == code)
    }

    /// Whether the cluster has refused to take back a part of a payment.
    pub(crate) fn splits_payments(&self) -> bool {
        matches!(self, Self::Cluster(status) if FailureKind::from_json(kind_json(status)) == Some(FailureKind::SplitsPayments))
    }

    /// The description of a damaged object. Any other error is returned as it is.
    pub(crate) fn into_damage(self) -> Result<String> {
        match self {
            Self::Damaged { path, problem } => Ok(format!("`{path}` {problem}")),
            other => Err(other),
        }
    }
}

impl From<Status> for Error {
    fn from(status: Status) -> Self {
        Self::Cluster(Box::new(status))
    }
}

impl From<Error> for Status {
    fn from(error: Error) -> Self {
        let message = error.to_string();
        match error {
            Error::Invalid(_) | Error::WrongPassword => Self::invalid_argument(message),
            Error::NotFound(_) => Self::not_found(message),
            Error::Busy(_) | Error::Interrupted(_) | Error::Superseded => Self::aborted(message),
            Error::Unsafe(_) => {
                let mut status = Self::failed_precondition(message);
                status.metadata_mut().insert(REASON, MetadataValue::from_static(REASON_UNSAFE));
                status
            }
            Error::Damaged { .. } | Error::Store(_) => Self::data_loss(message),
            Error::Cluster(status) => *status,
        }
    }
}

/// A moment in the form that `--at` accepts.
pub fn shown(ms: i64) -> String {
    let time = bson::DateTime::from_millis(ms).try_to_rfc3339_string();
    time.unwrap_or_else(|_| ms.to_string())
}
