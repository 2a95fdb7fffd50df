//! The last step for every row: applies `--convert`, `--types` and `--id-field`, and checks the document.

use std::fmt::Display;

use bson::{Bson, Document, RawBsonRef, RawDocument};
use bytes::Bytes;
use yunbase_docdb_core::limits::DOCUMENT_BYTES_MAX;
use yunbase_docdb_core::value::check_document;

use super::convert::convert;
use super::message::message;
use super::types::FieldType;
use super::types::Style;
use super::{Conversion, Message, Options};

/// The size of an ObjectId, the largest `_id` of fixed size.
const FIXED_ID_BYTES: usize = 12;

/// Turns BSON that has been read into documents that the database accepts.
#[derive(Debug, Clone)]
pub struct Finisher {
    id_field: Option<String>,
    types: Vec<FieldType>,
    convert: Vec<Conversion>,
    style: Style,
}

impl Finisher {
    /// A finisher for `options`.
    pub fn new(options: &Options) -> Self {
        Self {
            id_field: options.id_field.clone(),
            types: options.field_types().cloned().collect(),
            convert: options.convert.clone(),
            style: Style::of(options),
        }
    }

    pub(super) fn skip_types(&mut self) {
        self.types.clear();
    }

    /// A finisher for rows that have their `_id` already.
    pub(super) fn without_id_field(&self) -> Self {
        Self { id_field: None, ..self.clone() }
    }

    /// The bytes to store, and the approximate size of their `_id`. `is_checked` says that `bytes` are well formed and have
    /// only supported types.
    pub fn finish(&self, mut bytes: Vec<u8>, mut is_checked: bool) -> Result<(Bytes, Option<usize>), Message> {
        if self.id_field.is_some() || !self.types.is_empty() || !self.convert.is_empty() {
            let document = Document::from_reader(bytes.as_slice()).map_err(not_bson)?;
            let mut document = convert(document, &self.convert);
            for entry in &self.types {
                entry.apply(&mut document, &self.style)?;
            }
            if let Some(field) = &self.id_field {
                copy_id(&mut document, field)?;
            }
            bytes = document.to_vec().map_err(invalid_document)?;
            is_checked = false;
        }
        let raw = RawDocument::from_bytes(&bytes).map_err(not_bson)?;
        if !is_checked || bytes.len() > DOCUMENT_BYTES_MAX {
            check_document(raw).map_err(invalid_document)?;
        }
        let id = raw.get("_id").map_err(not_bson)?;
        let id_bytes = id.map(id_bytes).transpose()?;
        Ok((bytes.into(), id_bytes))
    }
}

fn not_bson(error: impl Display) -> Message {
    let reason = error.to_string();
    message!("not_bson", "is not BSON: {reason}", reason)
}

pub(super) fn invalid_document(error: impl Display) -> Message {
    let reason = error.to_string();
    message!("invalid_document", "{reason}", reason)
}

fn copy_id(document: &mut Document, field: &str) -> Result<(), Message> {
    let id = match document.get(field) {
        Some(id @ (Bson::String(_) | Bson::Int32(_) | Bson::Int64(_) | Bson::Double(_) | Bson::ObjectId(_))) => {
            id.clone()
        }
        Some(_) => {
            return Err(message!(
                "id_field_type",
                "field {field:?} must be a string or a number to be used as _id",
                field
            ));
        }
        None => {
            return Err(message!("id_field_missing", "has no field {field:?} to use as _id", field));
        }
    };
    document.insert("_id", id);
    Ok(())
}

fn id_bytes(id: RawBsonRef<'_>) -> Result<usize, Message> {
    match id {
        RawBsonRef::String(text) => Ok(text.len()),
        RawBsonRef::Binary(binary) => Ok(binary.bytes.len()),
        RawBsonRef::Int32(_)
        | RawBsonRef::Int64(_)
        | RawBsonRef::ObjectId(_)
        | RawBsonRef::DateTime(_)
        | RawBsonRef::Boolean(_) => Ok(FIXED_ID_BYTES),
        RawBsonRef::Double(number) if number.is_finite() => Ok(FIXED_ID_BYTES),
        other => {
            let kind = format!("{:?}", other.element_type());
            Err(message!("id_type", "_id has type {kind}; it must be a string or a number", kind))
        }
    }
}
