//! Converts a protocol message to JSON, including all its fields.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bson::RawDocument;
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MapKey, ReflectMessage as _, Value};
use serde_json::value::RawValue;
use yunbase_base::ejson::{Dialect, write_document, write_json_string};

use super::bytes_form::{BytesForm, BytesForms};
use super::cause::{Cause, FAILURE};

/// Why a message cannot be converted to JSON.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unwritable {
    #[error("the response is larger than {0} bytes as JSON; request less data")]
    TooLarge(usize),
    #[error("`{0}` cannot be read: {1}")]
    Damaged(String, String),
}

/// Writes one message.
pub(super) struct Writer<'a> {
    forms: &'a BytesForms,
    bytes_max: usize,
    out: String,
}

impl<'a> Writer<'a> {
    /// The JSON text of `message`. It may exceed `bytes_max` by the last value.
    pub(super) fn write(
        forms: &'a BytesForms,
        message: &DynamicMessage,
        bytes_max: usize,
    ) -> Result<String, Unwritable> {
        let mut writer = Self { forms, bytes_max, out: String::new() };
        writer.message(message)?;
        Ok(writer.out)
    }

    fn message(&mut self, message: &DynamicMessage) -> Result<(), Unwritable> {
        let descriptor = message.descriptor();
        self.out.push('{');
        let mut is_first = true;
        for field in descriptor.fields() {
            if field.supports_presence() && !message.has_field(&field) {
                continue;
            }
            let value = message.get_field(&field);
            if self.is_nothing(&field, &value) {
                continue;
            }
            self.separate(&mut is_first);
            write_json_string(&mut self.out, field.json_name());
            self.out.push(':');
            self.value(&field, &value)?;
        }
        if descriptor.full_name() == FAILURE {
            self.cause(message);
        }
        self.out.push('}');
        Ok(())
    }

    /// Appends the member `cause` to the fields of a `Failure`.
    fn cause(&mut self, failure: &DynamicMessage) {
        let [code, message] = ["code", "message"].map(|name| failure.get_field_by_name(name));
        let [code, message] = [&code, &message].map(|field| field.as_deref().and_then(Value::as_str));
        let cause = Cause::of(code.unwrap_or_default(), message.unwrap_or_default());
        if let Some(json) = cause.and_then(|cause| serde_json::to_string(&cause).ok()) {
            self.out.push_str(",\"cause\":");
            self.out.push_str(&json);
        }
    }

    /// Whether a document or JSON field has no bytes. JSON can express that only by omitting it.
    fn is_nothing(&self, field: &FieldDescriptor, value: &Value) -> bool {
        matches!(value, Value::Bytes(bytes) if bytes.is_empty()) && self.forms.get(field) != BytesForm::Base64
    }

    fn separate(&mut self, is_first: &mut bool) {
        if !std::mem::take(is_first) {
            self.out.push(',');
        }
    }

    fn value(&mut self, field: &FieldDescriptor, value: &Value) -> Result<(), Unwritable> {
        match value {
            Value::Bool(value) => self.plain(value),
            Value::I32(value) => self.plain(value),
            Value::I64(value) => self.plain(value),
            Value::U32(value) => self.plain(value),
            Value::U64(value) => self.plain(value),
            Value::F32(value) => self.double((*value).into()),
            Value::F64(value) => self.double(*value),
            Value::String(text) => write_json_string(&mut self.out, text),
            Value::Bytes(bytes) => self.bytes(field, bytes)?,
            Value::EnumNumber(number) => {
                let kind = field.kind();
                match kind.as_enum().and_then(|held| held.get_value(*number)) {
                    Some(value) => write_json_string(&mut self.out, value.name()),
                    // From a newer node.
                    None => self.plain(number),
                }
            }
            Value::Message(message) => self.message(message)?,
            Value::List(values) => {
                self.out.push('[');
                let mut is_first = true;
                for value in values {
                    self.separate(&mut is_first);
                    self.value(field, value)?;
                }
                self.out.push(']');
            }
            Value::Map(entries) => {
                let mut entries: Vec<(&MapKey, &Value)> = entries.iter().collect();
                entries.sort_unstable_by_key(|(key, _)| *key);
                let Kind::Message(entry) = field.kind() else {
                    return Err(damaged(field, "it is not a map"));
                };
                let value_field = entry.map_entry_value_field();
                self.out.push('{');
                let mut is_first = true;
                for (key, value) in entries {
                    self.separate(&mut is_first);
                    write_json_string(&mut self.out, &name_of(key));
                    self.out.push(':');
                    self.value(&value_field, value)?;
                }
                self.out.push('}');
            }
        }
        if self.out.len() > self.bytes_max {
            return Err(Unwritable::TooLarge(self.bytes_max));
        }
        Ok(())
    }

    fn plain(&mut self, value: impl std::fmt::Display) {
        self.out.push_str(&value.to_string());
    }

    /// A non-finite value, such as a rate for a period without data, is `null`.
    fn double(&mut self, value: f64) {
        if value.is_finite() {
            self.plain(value);
        } else {
            self.out.push_str("null");
        }
    }

    fn bytes(&mut self, field: &FieldDescriptor, bytes: &[u8]) -> Result<(), Unwritable> {
        match self.forms.get(field) {
            BytesForm::Base64 => {
                self.out.push('"');
                STANDARD.encode_string(bytes, &mut self.out);
                self.out.push('"');
            }
            BytesForm::Document => {
                let document = RawDocument::from_bytes(bytes).map_err(|error| damaged(field, error))?;
                write_document(&mut self.out, document, Dialect::Canonical).map_err(|error| damaged(field, error))?;
            }
            BytesForm::Json => {
                let value: &RawValue = serde_json::from_slice(bytes).map_err(|error| damaged(field, error))?;
                self.out.push_str(value.get());
            }
        }
        Ok(())
    }
}

fn damaged(field: &FieldDescriptor, reason: impl std::fmt::Display) -> Unwritable {
    Unwritable::Damaged(field.json_name().to_owned(), reason.to_string())
}

fn name_of(key: &MapKey) -> String {
    match key {
        MapKey::Bool(key) => key.to_string(),
        MapKey::I32(key) => key.to_string(),
        MapKey::I64(key) => key.to_string(),
        MapKey::U32(key) => key.to_string(),
        MapKey::U64(key) => key.to_string(),
        MapKey::String(key) => key.clone(),
    }
}
