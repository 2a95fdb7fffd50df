//! What the documents of a collection must be like: a JSON schema and what happens to writes that break it.
//!
//! Checked for each document that a write would store, on every replica alike. Documents that were there before
//! stay, and are checked when they are changed. A number of the wrong type is converted if that keeps its value.

use std::sync::Arc;

use bson::{RawDocument, RawDocumentBuf};

use crate::error::{Error, ErrorCode, ErrorKind, Result};
use crate::filter::schema::Schema;
use crate::limits::VALIDATOR_BYTES_MAX;
use crate::op::ValidationLevel;
use crate::semantics;
use crate::value::check_document;

/// A path can be nearly as long as its document, and the replies of one apply share a limit.
const FIELD_BYTES_MAX: usize = 1 << 10;

/// The feature level from which numbers are stored as the types of the schema.
const NUMBER_TYPES_LEVEL: u32 = 7;

/// A document that may be stored.
#[derive(Debug, Default)]
pub(crate) struct Accepted {
    /// What to store in its place, if its numbers had to be converted.
    pub(crate) converted: Option<RawDocumentBuf>,
    /// Whether it violates a schema that only warns.
    pub(crate) is_warned: bool,
}

/// A collection's schema, parsed, with its level; never `Off`.
#[derive(Debug, Clone)]
pub(crate) struct Validator {
    pub(crate) document: RawDocumentBuf,
    pub(crate) level: ValidationLevel,
    schema: Arc<Schema>,
}

/// Whether a collection may have `schema` as its validator.
pub fn check_schema(schema: RawDocumentBuf) -> Result<()> {
    Validator::new(schema, ValidationLevel::Strict).map(drop)
}

impl Validator {
    /// Parses a schema; `None` when nothing is to be checked.
    pub(crate) fn new(document: RawDocumentBuf, level: ValidationLevel) -> Result<Option<Self>> {
        check_document(&document)?;
        let size = document.as_bytes().len();
        if size > VALIDATOR_BYTES_MAX {
            return Err(Error::new(
                ErrorCode::ExceedSize,
                format!("the schema is {size} bytes, which exceeds the limit of {VALIDATOR_BYTES_MAX}; simplify it"),
            ));
        }
        let schema = Arc::new(Schema::parse(&document)?);
        let checks = level != ValidationLevel::Off && !document.is_empty();
        Ok(checks.then_some(Self { document, level, schema }))
    }

    /// Refuses a document that violates a strict schema even with its numbers converted.
    pub(crate) fn check(&self, collection: &str, document: &RawDocument) -> Result<Accepted> {
        let (mut violation, mut converted) = (self.schema.violation(document)?, None);
        if violation.is_some() && !semantics::is_below(NUMBER_TYPES_LEVEL) {
            converted = self.schema.with_number_types(document)?;
            if let Some(converted) = &converted {
                violation = self.schema.violation(converted)?;
            }
        }
        match violation {
            None => Ok(Accepted { converted, is_warned: false }),
            Some(_) if self.level == ValidationLevel::Warn => Ok(Accepted { converted, is_warned: true }),
            Some(violation) => {
                let message =
                    format!("{violation}, according to the schema of collection '{collection}'; correct the document");
                let field = violation.path[..violation.path.floor_char_boundary(FIELD_BYTES_MAX)].to_owned();
                Err(Error::new(ErrorCode::RequestFailed, message).with_kind(ErrorKind::SchemaViolation { field }))
            }
        }
    }
}

#[cfg(test)]
mod tests;
