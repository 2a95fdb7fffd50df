//! Why a request failed, and whether its outcome is known.
//!
//! A request that timed out may still have taken effect; [`Error`] reports when that is possible.

use std::borrow::Cow;
use std::fmt;

use tonic::{Code, Status};
use yunbase_protocol::status::kind_json;

/// Result of an SDK call.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// The category of a failure, for deciding how to handle it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ErrorKind {
    /// The database refused the request; [`Error::code`] says why. The same request fails the same way.
    Refused,
    /// The credentials are missing, wrong or not allowed to do this.
    Unauthenticated,
    /// No endpoint could serve the request.
    Unavailable,
    /// The deadline passed before an answer came.
    DeadlineExceeded,
    /// The cluster no longer knows the client's session, so it cannot tell whether an earlier attempt took effect.
    SessionExpired,
    /// The caller passed an invalid argument.
    InvalidArgument,
    /// A node's response violates the protocol.
    Malformed,
    /// A document cannot be deserialized into the requested type.
    Decode,
    /// The changes after the position of a feed are not retained. Open a feed without a position, and read the collection again.
    PositionTooOld,
    /// The position of a feed precedes a restore, a drop or a rename, or is from another collection, environment or cluster.
    /// Open a feed without a position, and read the collection again.
    PositionInvalidated,
}

/// A failed request.
///
/// ```
/// # #[tokio::main(flavor = "current_thread")] async fn main() -> yunbase_client::Result<()> {
/// # let server = yunbase_client::testing::DevServer::start(1)?;
/// # let client = server.client().await?;
/// # client.create_collection("books").await?;
/// use yunbase_client::ErrorKind;
/// use yunbase_client::bson::doc;
///
/// let books = client.collection("books");
/// books.insert_one(&doc! {"_id": "isbn-1"}).await?;
/// let error = books.insert_one(&doc! {"_id": "isbn-1"}).await.unwrap_err();
/// assert_eq!(error.kind(), ErrorKind::Refused);
/// assert_eq!(error.code(), "DATABASE_DUPLICATE_WRITE");
/// assert!(!error.is_unknown(), "it certainly did not happen");
/// # Ok(()) }
/// ```
#[derive(Debug, Clone, thiserror::Error)]
pub struct Error {
    kind: ErrorKind,
    code: Cow<'static, str>,
    message: String,
    request_id: String,
    unknown: bool,
    /// The request writes many documents, and is not atomic.
    is_bulk: bool,
    detail: Detail,
}

/// What the CLI needs of a failure beyond the released code.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Detail {
    kind_json: Box<str>,
    is_forbidden: bool,
}

impl Detail {
    pub(crate) fn of(status: &Status) -> Self {
        Self { kind_json: kind_json(status).into(), is_forbidden: status.code() == Code::PermissionDenied }
    }

    pub(crate) fn of_kind(kind_json: String) -> Self {
        Self { kind_json: kind_json.into(), is_forbidden: false }
    }
}

impl Error {
    pub(crate) fn new(kind: ErrorKind, code: impl Into<Cow<'static, str>>, message: impl Into<String>) -> Self {
        Self {
            kind,
            code: code.into(),
            message: message.into(),
            request_id: String::new(),
            unknown: false,
            is_bulk: false,
            detail: Detail::default(),
        }
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::InvalidArgument, "INVALID_PARAM", message)
    }

    pub(crate) fn malformed(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Malformed, "MALFORMED_ANSWER", message)
    }

    pub(crate) fn decode(error: &bson::error::Error) -> Self {
        Self::new(
            ErrorKind::Decode,
            "DECODE",
            format!("cannot deserialize a document into the requested type: {error}"),
        )
    }

    pub(crate) fn unavailable(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Unavailable, "UNAVAILABLE", message)
    }

    pub(crate) fn with_request_id(mut self, request_id: &str) -> Self {
        if self.request_id.is_empty() {
            request_id.clone_into(&mut self.request_id);
        }
        self
    }

    pub(crate) fn with_unknown(mut self, unknown: bool) -> Self {
        self.unknown = unknown;
        self
    }

    pub(crate) fn with_bulk(mut self, is_bulk: bool) -> Self {
        self.is_bulk = is_bulk;
        self
    }

    pub(crate) fn with_detail(mut self, detail: Detail) -> Self {
        self.detail = detail;
        self
    }

    /// The node's kind of the failure, as JSON; empty if it sent none.
    #[doc(hidden)]
    pub fn kind_json(&self) -> &str {
        &self.detail.kind_json
    }

    /// Whether the credentials are valid but lack a permission. The code can be `UNAUTHENTICATED` all the same.
    #[doc(hidden)]
    pub fn is_forbidden(&self) -> bool {
        self.detail.is_forbidden
    }

    /// The error category.
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// The CloudBase error code, such as `DATABASE_DUPLICATE_WRITE`.
    pub fn code(&self) -> &str {
        &self.code
    }

    /// One sentence that names what is wrong and what to do.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// The request's id in the nodes' logs.
    pub fn request_id(&self) -> &str {
        &self.request_id
    }

    /// Whether the request may have taken effect although it failed, wholly or in part. `false` means that it certainly did not.
    pub fn is_unknown(&self) -> bool {
        self.unknown || self.is_partial()
    }

    /// Whether a write to many documents has stopped after changing some of them. The message says how many, and how to
    /// continue.
    pub fn is_partial(&self) -> bool {
        self.code == "DATABASE_PARTIAL_WRITE"
    }

    /// Whether a transaction was not committed because of a concurrent write or a failed node. Running it again can succeed.
    pub fn is_conflict(&self) -> bool {
        self.code == "DATABASE_TRANSACTION_CONFLICT"
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code, self.message)?;
        if self.unknown && !self.is_partial() {
            f.write_str(match self.is_bulk {
                true => " (the write may be partial: it may have changed all, some or none of the matching documents)",
                false => " (it may have taken effect)",
            })?;
        }
        if !self.request_id.is_empty() {
            write!(f, " [request {}]", self.request_id)?;
        }
        Ok(())
    }
}
