//! Exit codes of every command: stable, so that scripts may rely on them.

use std::process::ExitCode;

use yunbase_base::error_code::ErrorCode;

/// How a command ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    /// Done.
    Ok = 0,
    /// It did not work.
    Failed = 1,
    /// The command line makes no sense.
    Usage = 2,
    /// Not authenticated or not allowed.
    Auth = 3,
    /// What was named does not exist.
    NotFound = 4,
    /// It exists already, or was changed meanwhile.
    Conflict = 5,
    /// Refused because it could do damage.
    Unsafe = 6,
    /// Over a limit.
    Limit = 7,
    /// No node, or no quorum, answered.
    Unavailable = 8,
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}

impl Exit {
    /// The exit that suits a failure's code.
    pub fn of_code(code: &str) -> Self {
        match ErrorCode::parse(code) {
            Some(
                ErrorCode::SignParamInvalid
                | ErrorCode::PermissionDenied
                | ErrorCode::InvalidCredentials
                | ErrorCode::InvalidAccessToken
                | ErrorCode::DatabasePermissionDenied
                | ErrorCode::StorageExceedAuthority,
            ) => Self::Auth,
            Some(
                ErrorCode::DatabaseCollectionNotExist
                | ErrorCode::InvalidEnv
                | ErrorCode::DocumentNotFound
                | ErrorCode::StorageFileNonexist
                | ErrorCode::FunctionNotFound
                | ErrorCode::FunctionQualifierNotFound
                | ErrorCode::PositionTooOld,
            ) => Self::NotFound,
            Some(
                ErrorCode::DatabaseCollectionAlreadyExist
                | ErrorCode::DatabaseCollectionInUse
                | ErrorCode::DatabaseDuplicateWrite
                | ErrorCode::ObjectAlreadyExist
                | ErrorCode::StorageConditionFailed
                | ErrorCode::FunctionConflict
                | ErrorCode::PositionInvalidated,
            ) => Self::Conflict,
            Some(ErrorCode::TriggersUndecided) => Self::Unsafe,
            Some(
                ErrorCode::ResourceInsufficient
                | ErrorCode::ExceedRequestLimit
                | ErrorCode::ExceedRatelimit
                | ErrorCode::ExceedRequestSizeLimit
                | ErrorCode::ExceedConcurrentRequestLimit
                | ErrorCode::DatabaseCollectionExceedLimit
                | ErrorCode::FunctionExceedResourceLimit
                | ErrorCode::FunctionMemoryLimitExceeded
                | ErrorCode::FunctionTimeLimitExceeded,
            ) => Self::Limit,
            Some(
                ErrorCode::ServerTimeout
                | ErrorCode::Unavailable
                | ErrorCode::ResourceUnavailable
                | ErrorCode::ResourceNotInitial,
            ) => Self::Unavailable,
            _ => Self::Failed,
        }
    }
}
