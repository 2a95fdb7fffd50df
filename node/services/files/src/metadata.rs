//! The metadata map of a file. It holds the user's metadata and, under names that begin with `:`, system entries: the
//! response headers, the ACL, the checksum, the part sizes and the tags.
//!
//! System entries do not count towards the limit on user metadata. Only the gRPC API shows some of them: the headers.

use std::collections::BTreeMap;

use axum::http::{HeaderName, HeaderValue, header};
use yunbase_base::collections::FILES;
use yunbase_base::system_store::Scope;

use crate::error::{StorageError, StorageResult};
use crate::files::{ATTEMPTS_MAX, Files, busy};
use crate::limits::{METADATA_BYTES_MAX, STORED_HEADER_BYTES_MAX};
use crate::path::FilePath;
use crate::record::{CACHE_CONTROL, FileRecord};

/// The metadata map.
pub type Metadata = BTreeMap<String, String>;

/// The response headers that are stored with a file, each with the name of its entry.
pub const STORED_HEADERS: [(HeaderName, &str); 5] = [
    (header::CACHE_CONTROL, CACHE_CONTROL),
    (header::CONTENT_DISPOSITION, ":content-disposition"),
    (header::CONTENT_ENCODING, ":content-encoding"),
    (header::CONTENT_LANGUAGE, ":content-language"),
    (header::EXPIRES, ":expires"),
];
/// Present, with the value [`PRIVATE`], if the storage rules must not grant access to the file.
pub const ACL: &str = ":acl";
/// The only value of [`ACL`].
pub const PRIVATE: &str = "private";
/// The S3 checksum of the content.
pub const CHECKSUM: &str = ":checksum";
/// The sizes and checksums of the parts of a multipart upload. Listings omit this entry, which can be large.
pub const PARTS: &str = ":parts";
/// The S3 tags.
pub const TAGS: &str = ":tags";

/// Whether an entry belongs to the system rather than the user.
pub fn is_system(name: &str) -> bool {
    name.starts_with(':')
}

/// Whether an entry is one of the [`STORED_HEADERS`].
pub fn is_stored_header(name: &str) -> bool {
    STORED_HEADERS.iter().any(|(_, entry)| *entry == name)
}

/// Whether only the node itself reads and writes an entry.
pub fn is_internal(name: &str) -> bool {
    [ACL, CHECKSUM, PARTS, TAGS].contains(&name)
}

/// Refuses a map that exceeds the limit on user metadata or on stored headers.
pub fn check(metadata: &Metadata) -> StorageResult<()> {
    let bytes_of = |is_counted: fn(&str) -> bool| -> usize {
        let counted = metadata.iter().filter(|(name, _)| is_counted(name));
        counted.map(|(name, value)| name.len() + value.len()).sum()
    };
    let bytes = bytes_of(|name| !is_internal(name) && !is_stored_header(name));
    if bytes > METADATA_BYTES_MAX {
        return Err(StorageError::Invalid(format!(
            "the file metadata is {bytes} bytes; the limit is {METADATA_BYTES_MAX}"
        )));
    }
    let bytes = bytes_of(is_stored_header);
    if bytes > STORED_HEADER_BYTES_MAX {
        return Err(StorageError::Invalid(format!(
            "the headers to store with the file are {bytes} bytes; the limit is {STORED_HEADER_BYTES_MAX}"
        )));
    }
    Ok(())
}

impl FileRecord {
    /// The metadata without the system entries.
    pub fn user_metadata(&self) -> impl Iterator<Item = (&String, &String)> {
        self.metadata.iter().filter(|(name, _)| !is_system(name))
    }

    /// The response headers that were stored with the file.
    pub fn stored_headers(&self) -> impl Iterator<Item = (HeaderName, HeaderValue)> {
        STORED_HEADERS.into_iter().filter_map(|(name, entry)| {
            let value = HeaderValue::from_bytes(self.metadata.get(entry)?.as_bytes()).ok()?;
            Some((name, value))
        })
    }

    /// Whether the file was stored as private: it is never served unsigned, and to no end user except its owner.
    pub fn is_private(&self) -> bool {
        self.metadata.contains_key(ACL)
    }

    /// Adds to `copy` the entries that a copy keeps even if its metadata is replaced.
    pub fn pass_on(&self, copy: &mut Metadata) {
        for name in [ACL, CHECKSUM, PARTS] {
            if let Some(value) = self.metadata.get(name) {
                copy.insert(name.to_owned(), value.clone());
            }
        }
    }
}

impl Files {
    /// Sets or removes one system entry of a file. The content and the modification time do not change.
    pub async fn set_system_entry(
        &self,
        scope: &Scope,
        path: &FilePath,
        name: &'static str,
        value: Option<&str>,
    ) -> StorageResult<()> {
        for _ in 0..ATTEMPTS_MAX {
            let found = self.stat(scope, path).await?;
            let mut record = found.ok_or_else(|| StorageError::NotFound(path.to_string()))?;
            let previous = match value {
                Some(value) => record.metadata.insert(name.to_owned(), value.to_owned()),
                None => record.metadata.remove(name),
            };
            if previous.as_deref() == value {
                return Ok(());
            }
            // With a new version, a concurrent copy of the file onto itself cannot undo the change.
            let version = hex::encode(rand::random::<[u8; 16]>());
            let read = std::mem::replace(&mut record.version, version);
            let (store, id) = (&self.inner().store, path.as_str());
            let unchanged = bson::doc! { "_id": id, "version": read };
            // No content is added, so quotas do not apply.
            if store.replace(scope, FILES, id, unchanged, &record, false).await? {
                return Ok(());
            }
        }
        Err(busy(path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn system_entries_do_not_count_as_user_metadata() {
        let entry = |name: &str, bytes| (name.to_owned(), "x".repeat(bytes));
        let full =
            Metadata::from([entry("a", METADATA_BYTES_MAX - 1), entry(CACHE_CONTROL, 100), entry(PARTS, 100_000)]);
        assert_eq!(check(&full), Ok(()));
        for large in [
            entry("a", METADATA_BYTES_MAX),
            entry(":other", METADATA_BYTES_MAX),
            entry(CACHE_CONTROL, STORED_HEADER_BYTES_MAX),
        ] {
            assert!(check(&Metadata::from([large])).is_err());
        }
    }
}
