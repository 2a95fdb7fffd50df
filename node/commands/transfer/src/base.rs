//! The base of a workbook: the values that its export saw, from which an import tells the owner's edits.
//!
//! A hidden sheet has an explanation in its first row, and base64 in the first cell of each further row. Together these
//! are a gzip stream of BSON documents: a [`Header`], and then the exported fields of each document. Documents are found by
//! `_id`, so the rows of the visible sheet may be sorted, added and deleted.

use bson::{Bson, Document};
use serde::{Deserialize, Serialize};

/// The name of the hidden sheet.
pub(crate) const SHEET_NAME: &str = "yunbase_base";
/// The version of the stream.
pub(crate) const VERSION: i32 = 1;

/// Tells a collection from those of the same name in other environments and clusters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    /// The name of the collection.
    pub name: String,
    /// When it was created, in milliseconds since 1970.
    pub created_ms: i64,
}

impl Source {
    /// The collection `name` in the result of `listCollections`.
    pub fn find(descriptions: &[Document], name: &str) -> Option<Self> {
        let is_named = |one: &&Document| one.get_str("name").is_ok_and(|own| own == name);
        let created = descriptions.iter().find(is_named)?.get_datetime("createdAt");
        Some(Self { name: name.to_owned(), created_ms: created.map_or(0, |created| created.timestamp_millis()) })
    }
}

/// The first document of the stream.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Header {
    pub(crate) version: i32,
    pub(crate) source: Source,
    /// The paths of the exported fields; none if whole documents were exported.
    pub(crate) paths: Vec<Vec<String>>,
}

impl Header {
    /// `rest`, with the exported fields as they are in `from`, present or not.
    pub(crate) fn overlay(&self, from: Document, mut rest: Document) -> Document {
        if self.paths.is_empty() {
            return from;
        }
        for path in &self.paths {
            put(&mut rest, path, value_at(&from, path));
        }
        rest
    }
}

/// The value at a path that leads through objects.
pub(crate) fn value_at<'a>(document: &'a Document, path: &[String]) -> Option<&'a Bson> {
    let (first, rest) = path.split_first()?;
    rest.iter().try_fold(document.get(first)?, |value, name| value.as_document()?.get(name))
}

/// Sets or removes the value at `path`. Setting it replaces a parent that is not an object.
fn put(document: &mut Document, path: &[String], value: Option<&Bson>) {
    let Some((name, rest)) = path.split_first() else {
        return;
    };
    match (document.get_mut(name), value) {
        (_, Some(value)) if rest.is_empty() => {
            document.insert(name, value.clone());
        }
        (_, None) if rest.is_empty() => {
            document.remove(name);
        }
        (Some(Bson::Document(nested)), _) => put(nested, rest, value),
        (_, Some(_)) => {
            let mut nested = Document::new();
            put(&mut nested, rest, value);
            document.insert(name, nested);
        }
        (_, None) => {}
    }
}
