//! Text indexes and `$text` searches, for mixed Chinese and Latin text.
//!
//! A text index is an index whose field paths begin with [`PATH_PREFIX`]. It has one entry for each distinct token of a
//! document (`tokens`). A search reads the entries of its tokens, and matches and scores each document again (`search`).

mod score;
mod search;
#[cfg(test)]
mod tests;
mod tokens;

pub(crate) use score::{no_score, project, sort_by_score, split_projection, with_score, with_score_field};
pub(crate) use search::Search;

use bson::{RawBsonRef, RawDocument};

use crate::catalog::{Collection, Index};
use crate::error::{Error, ErrorCode, Result};
use crate::limits::{INDEX_ENTRY_BYTES_PER_DOCUMENT_MAX, TEXT_BYTES_PER_DOCUMENT_MAX, TEXT_TOKENS_PER_DOCUMENT_MAX};
use crate::op::IndexSpec;
use crate::value::{Path, encode_value, values_at};
use crate::{keys, semantics};
use tokens::{Normalized, Tokenizer};

/// Marks a field of an index as text: `$text.title` indexes the words of `title`.
pub const PATH_PREFIX: &str = "$text.";

/// The key encoding of a text index whose tokens also end between a letter and a digit. Values are encoded as in version 1.
pub(crate) const SPLIT_KEY_ENCODING: u8 = 3;

/// The tokenizer that the entries of a text index were made with.
fn tokenizer(index: &Index) -> Tokenizer {
    match index.key_encoding {
        SPLIT_KEY_ENCODING => Tokenizer::SplitWords,
        _ => Tokenizer::WholeWords,
    }
}

pub(crate) fn is_index(spec: &IndexSpec) -> bool {
    spec.fields.first().is_some_and(|field| field.path.starts_with(PATH_PREFIX))
}

/// The path in a document that a field of an index reads.
pub(crate) fn field_path(path: &str) -> &str {
    path.strip_prefix(PATH_PREFIX).unwrap_or(path)
}

/// Refuses an index with text fields that `collection` cannot have.
pub(crate) fn check_index(collection: &Collection, spec: &IndexSpec) -> Result<()> {
    let fields = || spec.fields.iter();
    if !fields().any(|field| field.path.starts_with(PATH_PREFIX)) {
        return Ok(());
    }
    let problem = if semantics::is_legacy() {
        "needs feature level 1, which the group has not reached yet; retry"
    } else if fields().any(|field| field.descending || !field.path.starts_with(PATH_PREFIX)) {
        "can have only ascending text fields; create a separate index for the others"
    } else if collection.indexes.iter().any(Index::is_text) {
        "would be the second one of its collection; drop the first and list all fields in one index"
    } else {
        return Ok(());
    };
    Err(Error::invalid(format!("text index '{}' {problem}", spec.name)))
}

/// The strings of a document at some paths, including those in arrays.
fn strings(document: &RawDocument, paths: &[Path], tokenizer: Tokenizer) -> Result<Vec<Normalized>> {
    let mut strings = Vec::new();
    for path in paths {
        let values = values_at(document, path)?.into_iter();
        strings.extend(values.filter_map(|value| value.as_str()));
    }
    // An empty string counts too, because it takes time.
    let bytes: usize = strings.iter().map(|string| string.len() + 1).sum();
    if bytes > TEXT_BYTES_PER_DOCUMENT_MAX {
        return Err(Error::new(
            ErrorCode::ExceedSize,
            format!(
                "the fields of the text index have {bytes} bytes, which exceeds the limit of {TEXT_BYTES_PER_DOCUMENT_MAX} per document; split the document"
            ),
        ));
    }
    let normalize = |string| tokenizer.normalize(string);
    Ok(strings.into_iter().map(normalize).collect())
}

/// The keys of a document in a text index, ascending.
pub(crate) fn index_keys(index: &Index, paths: &[Path], document: &RawDocument, id: &[u8]) -> Result<Vec<Vec<u8>>> {
    let strings = strings(document, paths, tokenizer(index))?;
    let mut tokens: Vec<&str> = strings.iter().flat_map(Normalized::indexed).collect();
    tokens.sort_unstable();
    tokens.dedup();
    if tokens.len() > TEXT_TOKENS_PER_DOCUMENT_MAX {
        return Err(Error::new(
            ErrorCode::ExceedSize,
            format!(
                "the document has {} distinct tokens in text index '{}', which exceeds the limit of {TEXT_TOKENS_PER_DOCUMENT_MAX}; split it",
                tokens.len(),
                index.spec.name
            ),
        ));
    }
    // The `_id` is part of every key, so a long one multiplies.
    if tokens.len() * id.len() > INDEX_ENTRY_BYTES_PER_DOCUMENT_MAX {
        return Err(Error::new(
            ErrorCode::ExceedSize,
            format!(
                "the entries of the document in text index '{}' exceed {INDEX_ENTRY_BYTES_PER_DOCUMENT_MAX} bytes; shorten its text or its _id",
                index.spec.name
            ),
        ));
    }
    let key = |token| {
        let mut key = keys::index_prefix(index.id);
        encode_value(RawBsonRef::String(token), false, &mut key)?;
        key.extend_from_slice(id);
        Ok(key)
    };
    tokens.into_iter().map(key).collect()
}
