//! The base of a workbook: the values that its export saw, from which an import tells the owner's edits.
//!
//! The base is a gzip stream of BSON documents: a [`Header`], and then the exported fields of each document. Documents are
//! found by `_id`, so the rows of the visible sheet may be sorted, added and deleted.
//!
//! A hidden sheet has an explanation in its first row, a [label](WorkbookKey::label) in the second, and one encrypted piece
//! of the stream in each further row, as base64. Whoever gets the workbook thus cannot read the rows and columns that were
//! deleted from it. Version 1 has no label, and its pieces are not encrypted.

use std::{fmt, io};

use bson::{Bson, Document};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use serde::{Deserialize, Serialize};
use yunbase_base::clock::now_ms;
use yunbase_base::ids::document_id;

/// The name of the hidden sheet.
pub(crate) const SHEET_NAME: &str = "yunbase_base";
/// The version that is written.
pub(crate) const VERSION: i32 = 2;
/// The hexadecimal digits of the time at the start of a salt.
const TIME_DIGITS: usize = 12;

/// Identifies a collection in its environment.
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

    /// Whether this is `exported` at a later time. A rename keeps the time of creation, and a restore keeps the name.
    pub(crate) fn continues(&self, exported: &Self) -> bool {
        self.name == exported.name || self.created_ms == exported.created_ms
    }
}

/// Encrypts the base of one workbook. The cluster derives it from the salt and from a key that never leaves the cluster.
#[derive(Clone)]
pub struct WorkbookKey {
    /// Stored in the workbook. No two exports may share one, because the nonces are the numbers of the pieces.
    pub salt: String,
    /// The key itself.
    pub bytes: [u8; 32],
}

impl fmt::Debug for WorkbookKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("WorkbookKey").field("salt", &self.salt).finish_non_exhaustive()
    }
}

impl WorkbookKey {
    /// The salt for a new workbook: the time and 80 random bits.
    pub fn new_salt() -> String {
        document_id(now_ms())
    }

    /// When the workbook was exported, in milliseconds since 1970.
    pub(crate) fn exported_ms(&self) -> Option<i64> {
        i64::from_str_radix(self.salt.get(..TIME_DIGITS)?, 16).ok()
    }

    /// The version, the salt, and an empty piece, which tells another environment's workbook from a damaged one.
    pub(crate) fn label(&self) -> io::Result<String> {
        let mut check = Vec::new();
        self.encrypt(0, &mut check)?;
        Ok(format!("{VERSION} {} {}", self.salt, hex::encode(check)))
    }

    /// Encrypts the piece with this number. Those of the stream count from 1.
    pub(crate) fn encrypt(&self, number: u32, piece: &mut Vec<u8>) -> io::Result<()> {
        self.cipher()?.seal_in_place_append_tag(nonce(number), Aad::empty(), piece).map_err(io::Error::other)
    }

    pub(crate) fn decrypt(&self, number: u32, piece: &mut Vec<u8>) -> io::Result<()> {
        let opened = self.cipher()?.open_in_place(nonce(number), Aad::empty(), piece);
        let length = opened.map_err(|_| io::Error::other("a cell has been changed"))?.len();
        piece.truncate(length);
        Ok(())
    }

    fn cipher(&self) -> io::Result<LessSafeKey> {
        UnboundKey::new(&CHACHA20_POLY1305, &self.bytes).map(LessSafeKey::new).map_err(io::Error::other)
    }
}

fn nonce(number: u32) -> Nonce {
    let mut bytes = [0; NONCE_LEN];
    bytes[..size_of::<u32>()].copy_from_slice(&number.to_le_bytes());
    Nonce::assume_unique_for_key(bytes)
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
