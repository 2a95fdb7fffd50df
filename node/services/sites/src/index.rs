//! The index of a version: its files with their chunks, and its settings. It is immutable and stored as chunks.

use serde::{Deserialize, Serialize};
use yunbase_files::record::{Content, Piece};
use yunbase_files::{StorageError, StorageResult};

/// The file that a directory's URL serves.
pub(crate) const DIRECTORY_INDEX: &str = "index.html";

/// The files and settings of a version.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Index {
    /// Sorted by path, without duplicates.
    pub(crate) files: Vec<File>,
    pub(crate) fallback: Option<String>,
    pub(crate) not_found: Option<String>,
}

/// A file of a version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct File {
    pub(crate) path: String,
    pub(crate) size: i64,
    pub(crate) content: Content,
    /// Set if a cache rule matched the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) cache_control: Option<String>,
    /// Whether its name looks hashed, but its content has changed. `cache_control` is then not from a rule.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_edited: bool,
}

/// Numbers of files that differ between two versions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Difference {
    pub(crate) added: u32,
    pub(crate) changed: u32,
    pub(crate) removed: u32,
}

impl File {
    /// Depends only on the content, so a browser's copy stays valid across deploys and rollbacks.
    pub(crate) fn etag(&self) -> String {
        blake3::hash(&self.content.pieces).to_hex()[..32].to_owned()
    }
}

impl Index {
    pub(crate) fn get(&self, path: &str) -> Option<&File> {
        let found = self.files.binary_search_by(|file| file.path.as_str().cmp(path));
        found.ok().map(|position| &self.files[position])
    }

    pub(crate) fn bytes(&self) -> i64 {
        self.files.iter().map(|file| file.size).sum()
    }

    /// The chunks of all files, with repetitions.
    pub(crate) fn pieces(&self) -> StorageResult<Vec<Piece>> {
        let mut pieces = Vec::new();
        for file in &self.files {
            pieces.extend(file.content.pieces()?);
        }
        Ok(pieces)
    }

    pub(crate) fn difference_from(&self, before: &Self) -> Difference {
        let mut difference = Difference::default();
        for file in &self.files {
            match before.get(&file.path) {
                None => difference.added += 1,
                Some(old) if old != file => difference.changed += 1,
                Some(_) => {}
            }
        }
        let kept = self.files.len() as u32 - difference.added;
        difference.removed = before.files.len() as u32 - kept;
        difference
    }

    pub(crate) fn encode(&self) -> StorageResult<Vec<u8>> {
        bson::serialize_to_vec(self)
            .map_err(|error| StorageError::Invalid(format!("failed to encode the site's file list: {error}")))
    }

    pub(crate) fn decode(bytes: &[u8]) -> StorageResult<Self> {
        bson::deserialize_from_slice(bytes)
            .map_err(|error| StorageError::Damaged(format!("failed to decode the site's file list: {error}")))
    }
}

#[cfg(test)]
mod tests {
    use bson::spec::BinarySubtype;
    use bson::{Binary, doc};

    use super::*;

    #[test]
    fn the_stored_form_stays_readable() {
        let pieces = Binary { subtype: BinarySubtype::Generic, bytes: vec![7; Piece::BYTES] };
        let stored = doc! {
            "files": [{ "path": "a", "size": 5_i64, "content": { "pieces": pieces }, "cache_control": "no-store" }],
            "fallback": "a",
            "not_found": null,
        };
        let stored = stored.to_vec().unwrap();
        let index = Index::decode(&stored).unwrap();
        let file = index.get("a").unwrap();
        assert_eq!(file.cache_control.as_deref(), Some("no-store"));
        assert_eq!(index.bytes(), 5);
        assert_eq!(index.encode().unwrap(), stored);
    }
}
