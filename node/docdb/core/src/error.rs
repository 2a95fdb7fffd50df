//! What the database refuses, with the code that the official CloudBase clients know.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Why a request failed, as the clients spell it (`compat`: the misspelling in
/// `DATABASE_INVALID_OPERRATOR` is part of the protocol).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ErrorCode {
    /// A parameter has the wrong type or an impossible value.
    InvalidParam,
    /// An operator is unknown, misplaced or not supported.
    InvalidOperator,
    /// The collection does not exist.
    CollectionNotExist,
    /// The collection exists already.
    CollectionAlreadyExist,
    /// A named limit on collections or indexes is reached.
    CollectionExceedLimit,
    /// A unique index (or `_id`) holds the value already.
    DuplicateWrite,
    /// The request is well-formed but cannot be carried out (the clients' catch-all).
    RequestFailed,
    /// A query went over its budget of documents, bytes, memory or time.
    ExceedBudget,
    /// The request, a document or a result is larger than its limit.
    ExceedSize,
    /// An index of that name exists with another definition, or does not exist.
    IndexConflict,
    /// The session is unknown or expired; the outcome of a retried request is unknown.
    SessionExpired,
    /// What leader planned no longer holds at apply; plan again. Never leaves the node.
    Replan,
    /// The environment is unknown.
    InvalidEnv,
    /// Our own fault: storage failed or an invariant broke.
    Internal,
    /// The collection's access rules do not allow it.
    PermissionDenied,
    /// The access rules that the request was compiled under have changed: compile it again. Nothing of the
    /// request happened; the node that took it does so, so clients never see this.
    AccessChanged,
    /// A document that a transaction had read is no longer as it was.
    TransactionConflict,
    /// A repeated write was not applied, because its first attempt may have been.
    OutcomeUnknown,
    /// A write to many documents has failed after changing some of them. Stored from feature level 6.
    PartialWrite,
    /// A collection is no longer as the caller has read it. Stored from feature level 6.
    RevisionChanged,
}

impl ErrorCode {
    /// The text that goes over the wire.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::InvalidParam => "INVALID_PARAM",
            Self::InvalidOperator => "DATABASE_INVALID_OPERRATOR",
            Self::CollectionNotExist => "DATABASE_COLLECTION_NOT_EXIST",
            Self::CollectionAlreadyExist => "DATABASE_COLLECTION_ALREADY_EXIST",
            Self::CollectionExceedLimit => "DATABASE_COLLECTION_EXCEED_LIMIT",
            Self::DuplicateWrite => "DATABASE_DUPLICATE_WRITE",
            Self::RequestFailed | Self::IndexConflict | Self::Replan => "DATABASE_REQUEST_FAILED",
            Self::ExceedBudget => "EXCEED_REQUEST_LIMIT",
            Self::ExceedSize => "EXCEED_REQUEST_SIZE_LIMIT",
            Self::SessionExpired => "SESSION_EXPIRED",
            Self::InvalidEnv => "INVALID_ENV",
            Self::Internal => "SYS_ERR",
            Self::PermissionDenied => "DATABASE_PERMISSION_DENIED",
            Self::AccessChanged => "ACCESS_CHANGED",
            Self::TransactionConflict => "DATABASE_TRANSACTION_CONFLICT",
            Self::OutcomeUnknown => "OUTCOME_UNKNOWN",
            Self::PartialWrite => "DATABASE_PARTIAL_WRITE",
            Self::RevisionChanged => "REVISION_CHANGED",
        }
    }
}

impl fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// What callers decide by where the code says too little. Add a kind only for an error on which something branches.
///
/// Kinds travel between nodes as bincode, so append variants. They are never stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ErrorKind {
    /// A collection does not exist.
    CollectionMissing {
        /// For a join, this is not the collection of the request.
        collection: String,
    },
    /// The access rules refuse a request that other rules could allow.
    RulesRefuse {
        /// The collection that has those rules.
        collection: String,
        /// Whether they are the preset `ADMINONLY`.
        is_admin_only: bool,
    },
    /// No access rule can allow the request to an end user.
    NoRuleAllows,
    /// A unique index holds the value already.
    DuplicateKey {
        /// Its name.
        index: String,
    },
    /// A document violates the schema of its collection.
    SchemaViolation {
        /// The path of the value at fault; empty for the whole document.
        field: String,
    },
    /// A query exceeds a limit that an index could help it keep.
    ScanLimit {
        /// The message without its general advice.
        problem: String,
        /// Whether the limit is that on time, which waiting for other work also uses up.
        is_time: bool,
    },
    /// A query cannot run without a text index or a 2dsphere index.
    IndexMissing {
        /// The collection that lacks it.
        collection: String,
    },
    /// The write belongs to an attempt of a call that may no longer write.
    Superseded,
    /// An index has an entry for a document that does not exist.
    IndexCorrupt,
    /// The access rules refuse the document that would result from an update.
    ResultRefused {
        /// The collection that has those rules.
        collection: String,
    },
}

/// A refusal: what is wrong, where, and what to do about it. Part of replicated replies, so equal on all nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{code}: {message}")]
pub struct Error {
    /// The class of the failure.
    pub code: ErrorCode,
    /// One sentence in lower case that names the field and says what to do.
    pub message: String,
    /// Not serialized: outcomes and failed indexes store errors, and their bytes are the same in every release. An error that was
    /// read back from the store therefore has no kind.
    #[serde(skip)]
    pub kind: Option<Box<ErrorKind>>,
}

impl Error {
    /// An error of class `code`.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), kind: None }
    }

    /// The same error with a kind.
    pub fn with_kind(self, kind: ErrorKind) -> Self {
        Self { kind: Some(Box::new(kind)), ..self }
    }

    /// A parameter with the wrong type or value.
    pub fn invalid(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::InvalidParam, message)
    }

    /// An operator that is unknown, misplaced or unsupported.
    pub fn operator(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::InvalidOperator, message)
    }

    /// A storage failure or a broken invariant.
    pub fn internal(message: impl fmt::Display) -> Self {
        Self::new(ErrorCode::Internal, message.to_string())
    }
}

/// Result of a database call.
pub type Result<T, E = Error> = std::result::Result<T, E>;

impl From<crate::kv::StorageError> for Error {
    fn from(error: crate::kv::StorageError) -> Self {
        Self::internal(error)
    }
}
