//! Reads concatenated BSON documents, the format in which mongodump writes a collection.

use std::io::{self, BufRead, Read};

use bson::{Bson, Document, RawDocument};
use yunbase_base::ejson::to_relaxed;

use super::rows::TEXT_BYTES_MAX;
use super::{Message, ROW_BYTES_MAX};

/// The shortest document: its length and its end.
const DOCUMENT_BYTES_MIN: usize = 5;

/// The outcome of reading a document.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    /// A complete document.
    Value,
    /// The input ends inside the document.
    Cut,
    /// The input ends before the document.
    End,
}

/// Reads the bytes of the next document without checking them.
pub(super) fn read_document(reader: &mut impl BufRead, document: &mut Vec<u8>) -> io::Result<Next> {
    match read_length(reader, document)? {
        None if document.is_empty() => Ok(Next::End),
        None => Ok(Next::Cut),
        Some(length) => read_rest(reader, length, document),
    }
}

/// Reads the length prefix of a document; `None` if the input ends first.
pub fn read_length(reader: &mut impl BufRead, bytes: &mut Vec<u8>) -> io::Result<Option<i32>> {
    reader.take(4).read_to_end(bytes)?;
    Ok(bytes.as_slice().try_into().ok().map(i32::from_le_bytes))
}

/// Reads what follows the length. An invalid length is an error, because the next document cannot be found.
pub fn read_rest(reader: &mut impl BufRead, length: i32, document: &mut Vec<u8>) -> io::Result<Next> {
    let length = usize::try_from(length)
        .ok()
        .filter(|length| (DOCUMENT_BYTES_MIN..=ROW_BYTES_MAX).contains(length))
        .ok_or_else(|| malformed("expected the start of a BSON document"))?;
    let rest = length - document.len();
    let count = reader.take(rest as u64).read_to_end(document)?;
    Ok(if count == rest { Next::Value } else { Next::Cut })
}

/// An error for input that cannot be read any further.
pub fn malformed(message: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message.into())
}

/// The error of a row for [`Next::Cut`].
pub fn truncated() -> Message {
    Message::new("row_truncated", "is truncated by the end of the file")
}

/// The beginning of a rejected document as Extended JSON, or in hexadecimal if it is not valid BSON.
pub fn shown(document: &[u8]) -> String {
    let read = RawDocument::from_bytes(document).and_then(Document::try_from);
    let text = match read {
        Ok(document) => to_relaxed(Bson::Document(document)).to_string(),
        Err(_) => hex::encode(&document[..document.len().min(TEXT_BYTES_MAX / 2)]),
    };
    text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned()
}
