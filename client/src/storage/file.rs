//! Types for stored and new files. Responses from nodes are validated before use.

use std::collections::BTreeMap;

use crate::error::{Error, Result};
use crate::proto;

/// A file's metadata.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredFile {
    /// The path reported by the cluster. Validate it before using it as a local path.
    pub path: String,
    /// Size.
    pub bytes: u64,
    /// Media type.
    pub content_type: String,
    /// Changes with the content.
    pub etag: String,
    /// Changes with each put and copy.
    pub version: String,
    /// The owner's openid.
    pub owner: Option<String>,
    /// User-defined metadata.
    pub metadata: BTreeMap<String, String>,
    /// Milliseconds since 1970.
    pub modified_at_ms: i64,
    /// See [`Fingerprint::content_hash`](super::Fingerprint); `None` in listings.
    pub content_hash: Option<[u8; 32]>,
}

impl From<proto::StoredFile> for StoredFile {
    fn from(file: proto::StoredFile) -> Self {
        Self {
            path: file.path,
            bytes: file.bytes,
            content_type: file.content_type,
            etag: file.etag,
            version: file.version,
            owner: Some(file.owner).filter(|owner| !owner.is_empty()),
            metadata: file.metadata.into_iter().collect(),
            modified_at_ms: file.modified_at_ms,
            content_hash: file.content_hash[..].try_into().ok(),
        }
    }
}

/// Fails if a response has no file.
pub(super) fn required(file: Option<proto::StoredFile>) -> Result<StoredFile> {
    file.map(StoredFile::from).ok_or_else(|| Error::malformed("the node's response does not include a file"))
}

/// A deleted file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeletedFile {
    /// Its last metadata. Restore it by its version.
    pub file: StoredFile,
    /// Milliseconds since 1970.
    pub deleted_at_ms: i64,
}

/// A page of deleted files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeletedPage {
    /// In unspecified order.
    pub files: Vec<DeletedFile>,
    /// Where the next page begins; `None` = this is the last.
    pub next: Option<String>,
}

impl TryFrom<proto::ListDeletedResponse> for DeletedPage {
    type Error = Error;

    fn try_from(reply: proto::ListDeletedResponse) -> Result<Self> {
        let files = reply
            .files
            .into_iter()
            .map(|deleted| Ok(DeletedFile { file: required(deleted.file)?, deleted_at_ms: deleted.deleted_at_ms }));
        Ok(Self { files: files.collect::<Result<_>>()?, next: Some(reply.next).filter(|next| !next.is_empty()) })
    }
}

/// A precondition that is checked atomically with a write.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Condition {
    /// Nothing.
    #[default]
    None,
    /// There is no file of this name.
    Absent,
    /// The file of this name has this version.
    Version(String),
    /// It has this etag; `*` = any.
    Etag(String),
}

impl From<Condition> for Option<proto::FileCondition> {
    fn from(condition: Condition) -> Self {
        use proto::file_condition::Is;
        let is = match condition {
            Condition::None => return None,
            Condition::Absent => Is::Absent(true),
            Condition::Version(version) => Is::Version(version),
            Condition::Etag(etag) => Is::Etag(etag),
        };
        Some(proto::FileCondition { is: Some(is) })
    }
}

/// A new file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NewFile {
    pub(super) path: String,
    pub(super) content_type: Option<String>,
    pub(super) metadata: BTreeMap<String, String>,
    pub(super) owner: Option<String>,
    pub(super) condition: Condition,
}

impl NewFile {
    /// A file at `path`. By default it replaces any existing file.
    pub fn at(path: impl Into<String>) -> Self {
        Self { path: path.into(), ..Self::default() }
    }

    /// Sets the media type; the default depends on the file extension.
    pub fn content_type(mut self, content_type: impl Into<String>) -> Self {
        self.content_type = Some(content_type.into());
        self
    }

    /// Adds a metadata entry.
    pub fn metadata(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.metadata.insert(name.into(), value.into());
        self
    }

    /// Sets the owner's openid.
    pub fn owner(mut self, openid: impl Into<String>) -> Self {
        self.owner = Some(openid.into());
        self
    }

    /// Sets a condition.
    pub fn condition(mut self, condition: Condition) -> Self {
        self.condition = condition;
        self
    }

    /// Only if there is no file of this name.
    pub fn if_absent(self) -> Self {
        self.condition(Condition::Absent)
    }

    /// Only if the file of this name has this version.
    pub fn if_version(self, version: impl Into<String>) -> Self {
        self.condition(Condition::Version(version.into()))
    }
}

impl From<&str> for NewFile {
    fn from(path: &str) -> Self {
        Self::at(path)
    }
}

impl From<String> for NewFile {
    fn from(path: String) -> Self {
        Self::at(path)
    }
}

impl From<NewFile> for proto::NewStoredFile {
    fn from(file: NewFile) -> Self {
        Self {
            path: file.path,
            content_type: file.content_type.unwrap_or_default(),
            metadata: file.metadata.into_iter().collect(),
            owner: file.owner.unwrap_or_default(),
            condition: file.condition.into(),
        }
    }
}

/// The result of an upload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stored {
    /// The file.
    pub file: StoredFile,
    /// How much of its content was sent; the rest was in the cluster already.
    pub sent_bytes: u64,
}

/// What to list.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FileQuery {
    /// Only paths that begin with this.
    pub prefix: String,
    /// Groups paths into common prefixes, which end with the first delimiter after `prefix`.
    pub delimiter: Option<String>,
    /// Only what comes after this; the `next` of an earlier page.
    pub after: String,
    /// Maximum files and prefixes per page; 0 = the largest page size.
    pub limit: u32,
}

impl FileQuery {
    /// Everything whose path begins with `prefix`.
    pub fn below(prefix: impl Into<String>) -> Self {
        Self { prefix: prefix.into(), ..Self::default() }
    }

    /// One level of a folder: `prefix` is empty or ends with `/`.
    pub fn level(prefix: impl Into<String>) -> Self {
        Self { delimiter: Some("/".to_owned()), ..Self::below(prefix) }
    }
}

/// A page of a listing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FilePage {
    /// Files.
    pub files: Vec<StoredFile>,
    /// Common prefixes, with their delimiter.
    pub prefixes: Vec<String>,
    /// Where the next page begins; `None` = this is the last.
    pub next: Option<String>,
}

impl From<proto::ListFilesResponse> for FilePage {
    fn from(reply: proto::ListFilesResponse) -> Self {
        Self {
            files: reply.files.into_iter().map(StoredFile::from).collect(),
            prefixes: reply.prefixes,
            next: Some(reply.next).filter(|next| !next.is_empty()),
        }
    }
}

/// A temporary URL for one file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileLink {
    /// The URL. Keep it secret: anyone who has it can read the file.
    pub url: String,
    /// Expiry, in seconds since 1970.
    pub until_s: i64,
}
