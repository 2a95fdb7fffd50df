//! BSON to EJSON text.

use std::fmt::{NumBuffer, Write as _};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bson::{RawBsonRef, RawDocument};

use super::Error;

/// Deepest nesting written; stored documents are held to less.
const DEPTH_MAX: usize = 256;

/// How values are spelt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    /// Each number and date with its type: `{"$numberInt":"1"}`.
    Canonical,
    /// Plain finite numbers, dates as `{"$date": ms}`: what the older clients read.
    Json,
}

/// Appends the text of a document.
pub fn write_document(out: &mut String, document: &RawDocument, dialect: Dialect) -> Result<(), Error> {
    Writer::<false> { out, dialect }.object(document, DEPTH_MAX)
}

/// Appends a JSON string that contains the text of a document.
pub fn write_document_as_string(out: &mut String, document: &RawDocument, dialect: Dialect) -> Result<(), Error> {
    out.push('"');
    Writer::<true> { out, dialect }.object(document, DEPTH_MAX)?;
    out.push('"');
    Ok(())
}

/// Appends the text of one value.
pub fn write_value(out: &mut String, value: RawBsonRef<'_>, dialect: Dialect) -> Result<(), Error> {
    Writer::<false> { out, dialect }.value(value, DEPTH_MAX)
}

/// Appends `text` as a JSON string.
pub fn write_json_string(out: &mut String, text: &str) {
    out.push('"');
    escape(out, text);
    out.push('"');
}

/// Writes JSON. With `IN_STRING` it escapes its output as the content of a JSON string, which saves a second pass.
struct Writer<'a, const IN_STRING: bool> {
    out: &'a mut String,
    dialect: Dialect,
}

impl<const IN_STRING: bool> Writer<'_, IN_STRING> {
    fn object(&mut self, document: &RawDocument, depth_left: usize) -> Result<(), Error> {
        self.out.push('{');
        for (index, field) in document.iter().enumerate() {
            let (name, value) = field.map_err(unreadable)?;
            if index > 0 {
                self.out.push(',');
            }
            self.string(name.as_str());
            self.out.push(':');
            self.value(value, depth_left)?;
        }
        self.out.push('}');
        Ok(())
    }

    fn value(&mut self, value: RawBsonRef<'_>, depth_left: usize) -> Result<(), Error> {
        let depth_left =
            depth_left.checked_sub(1).ok_or_else(|| Error("a stored document is nested too deeply".into()))?;
        match value {
            RawBsonRef::Document(document) => self.object(document, depth_left)?,
            RawBsonRef::Array(array) => {
                self.out.push('[');
                for (index, element) in array.into_iter().enumerate() {
                    if index > 0 {
                        self.out.push(',');
                    }
                    self.value(element.map_err(unreadable)?, depth_left)?;
                }
                self.out.push(']');
            }
            RawBsonRef::String(text) => self.string(text),
            RawBsonRef::Boolean(value) => self.out.push_str(if value { "true" } else { "false" }),
            RawBsonRef::Null | RawBsonRef::Undefined => self.out.push_str("null"),
            RawBsonRef::Int32(value) => self.integer("$numberInt", value.into()),
            RawBsonRef::Int64(value) => self.integer("$numberLong", value),
            RawBsonRef::Double(value) => self.double(value),
            RawBsonRef::DateTime(date) => {
                self.open("$date");
                self.integer("$numberLong", date.timestamp_millis());
                self.out.push('}');
            }
            RawBsonRef::ObjectId(id) => self.typed("$oid", &id.to_hex()),
            RawBsonRef::RegularExpression(regex) => {
                let (open, middle, close) = match self.dialect {
                    Dialect::Canonical => (r#"{"$regularExpression":{"pattern":"#, r#","options":"#, "}}"),
                    Dialect::Json => (r#"{"$regex":"#, r#","$options":"#, "}"),
                };
                self.json(open);
                self.string(regex.pattern.as_str());
                self.json(middle);
                self.string(regex.options.as_str());
                self.json(close);
            }
            RawBsonRef::Binary(binary) => {
                self.json(r#"{"$binary":{"base64":""#);
                STANDARD.encode_string(binary.bytes, self.out);
                let subtype = u8::from(binary.subtype);
                self.json(&format!(r#"","subType":"{subtype:02x}"}}}}"#));
            }
            // The rest has one notation in all dialects, and bson knows it.
            rare => self.json(&serde_json::to_string(&rare).map_err(unreadable)?),
        }
        Ok(())
    }

    fn integer(&mut self, notation: &str, value: i64) {
        self.number(notation, value.format_into(&mut NumBuffer::new()));
    }

    fn double(&mut self, value: f64) {
        match value {
            f64::INFINITY => self.typed("$numberDouble", "Infinity"),
            f64::NEG_INFINITY => self.typed("$numberDouble", "-Infinity"),
            _ if value.is_nan() => self.typed("$numberDouble", "NaN"),
            _ => self.number("$numberDouble", &format!("{value:?}")),
        }
    }

    fn number(&mut self, notation: &str, digits: &str) {
        match self.dialect {
            Dialect::Canonical => self.typed(notation, digits),
            Dialect::Json => self.out.push_str(digits),
        }
    }

    /// Writes `{"notation":"text"}`.
    fn typed(&mut self, notation: &str, text: &str) {
        self.open(notation);
        self.quoted(text);
        self.out.push('}');
    }

    fn open(&mut self, notation: &str) {
        self.out.push('{');
        self.quoted(notation);
        self.out.push(':');
    }

    fn string(&mut self, text: &str) {
        if !needs_escape(text) {
            self.quoted(text);
        } else if IN_STRING {
            let mut inner = String::with_capacity(text.len() + 16);
            write_json_string(&mut inner, text);
            self.json(&inner);
        } else {
            write_json_string(self.out, text);
        }
    }

    /// Writes a string that needs no escaping.
    fn quoted(&mut self, text: &str) {
        let quote = if IN_STRING { "\\\"" } else { "\"" };
        self.out.push_str(quote);
        self.out.push_str(text);
        self.out.push_str(quote);
    }

    /// Writes text that is already JSON.
    fn json(&mut self, text: &str) {
        match IN_STRING {
            true => escape(self.out, text),
            false => self.out.push_str(text),
        }
    }
}

fn unreadable(error: impl std::fmt::Display) -> Error {
    Error(format!("a stored document cannot be read: {error}"))
}

/// Does not stop at the first match, so that the compiler can vectorize it.
fn needs_escape(text: &str) -> bool {
    let is_special = |byte: u8| (byte < 0x20) | (byte == b'"') | (byte == b'\\');
    text.bytes().fold(false, |found, byte| found | is_special(byte))
}

fn escape(out: &mut String, text: &str) {
    let mut plain_from = 0;
    for (index, byte) in text.bytes().enumerate() {
        let escape = match byte {
            b'"' => "\\\"",
            b'\\' => "\\\\",
            b'\n' => "\\n",
            b'\r' => "\\r",
            b'\t' => "\\t",
            0..=0x1f => "",
            _ => continue,
        };
        out.push_str(&text[plain_from..index]);
        if escape.is_empty() {
            // Writing to a String cannot fail.
            let _ = write!(out, "\\u{byte:04x}");
        } else {
            out.push_str(escape);
        }
        plain_from = index + 1;
    }
    out.push_str(&text[plain_from..]);
}
