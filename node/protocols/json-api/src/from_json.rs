//! Converts a JSON request to a protocol message.

use std::borrow::Cow;
use std::collections::HashMap;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bson::{RawArrayBuf, RawDocumentBuf};
use bytes::Bytes;
use prost_reflect::{DynamicMessage, EnumDescriptor, FieldDescriptor, Kind, MapKey, MessageDescriptor, Value};
use yunbase_base::ejson::{self, Root};

use super::bytes_form::{BytesForm, BytesForms};
use super::pieces::{Invalid, elements, members};

/// Maximum values per request; a document counts as one. A value takes many times the memory of its text.
const VALUES_MAX: usize = 100_000;

/// The field in which an array stands for a pipeline update.
const UPDATE_FIELD: &str = "yunbase.v1.Update.update";

/// Members that a request must have. Their default would erase a stored setting, and an undefined variable is enough to omit one.
const EXPLICIT_FIELDS: [&str; 9] = [
    "yunbase.v1.SetAccess.access",
    "yunbase.v1.SetBalancingRequest.automatic",
    "yunbase.v1.SetDrillIntervalRequest.every_s",
    "yunbase.v1.SetOperatorRolesRequest.roles",
    "yunbase.v1.SetTransferSettingsRequest.settings",
    "yunbase.v1.SetUserDisabledRequest.disabled",
    "yunbase.v1.SetValidator.level",
    "yunbase.v1.SetValidator.schema",
    "yunbase.v1.SetWechatRequest.secret",
];

/// Reads one request.
pub(super) struct Reader<'a> {
    forms: &'a BytesForms,
    documents: ejson::Context,
    values: usize,
}

impl<'a> Reader<'a> {
    /// A reader that applies the limits of `documents` to BSON.
    pub(super) fn new(forms: &'a BytesForms, documents: ejson::Context) -> Self {
        Self { forms, documents, values: 0 }
    }

    /// Parses `text` as a message. A `null` member counts as absent. An unknown member is rejected, because it would otherwise
    /// be silently ignored.
    pub(super) fn message(&mut self, descriptor: &MessageDescriptor, text: &str) -> Result<DynamicMessage, Invalid> {
        let mut message = DynamicMessage::new(descriptor.clone());
        let mut missing =
            Vec::from_iter(descriptor.fields().filter(|field| EXPLICIT_FIELDS.contains(&field.full_name())));
        members(text, |name, value| {
            let field = descriptor
                .get_field_by_json_name(&name)
                .ok_or_else(|| Invalid::new(format!("`{}` has no field `{name}`", descriptor.name())))?;
            if value == "null" {
                return Ok(());
            }
            missing.retain(|other| *other != field);
            let chosen =
                field.containing_oneof().and_then(|choice| choice.fields().find(|other| message.has_field(other)));
            if let Some(other) = chosen {
                let other = other.json_name();
                return Err(Invalid::new(format!("`{other}` and `{name}` are mutually exclusive")));
            }
            let value = self.field(&field, value).map_err(|error| error.inside(&name))?;
            message.set_field(&field, value);
            Ok(())
        })?;
        match missing.first().map(FieldDescriptor::json_name) {
            Some(name) => Err(Invalid::new(format!(
                "`{name}` is missing or null, which would erase the stored setting; send its present or its new value"
            ))),
            None => Ok(message),
        }
    }

    fn field(&mut self, field: &FieldDescriptor, text: &str) -> Result<Value, Invalid> {
        match field.kind() {
            Kind::Message(entry) if field.is_map() => {
                let (key, value) = (entry.map_entry_key_field(), entry.map_entry_value_field());
                let mut entries = HashMap::new();
                members(text, |name, text| {
                    let outer = |error: Invalid| error.inside(&name);
                    let key = map_key(&key.kind(), &name).map_err(outer)?;
                    entries.insert(key, self.value(&value, text).map_err(outer)?);
                    Ok(())
                })?;
                Ok(Value::Map(entries))
            }
            _ if field.is_list() => {
                let mut values = Vec::new();
                elements(text, |index, text| {
                    let value = self.value(field, text);
                    values.push(value.map_err(|error| error.inside(index))?);
                    Ok(())
                })?;
                Ok(Value::List(values))
            }
            _ => self.value(field, text),
        }
    }

    /// One value of a field.
    fn value(&mut self, field: &FieldDescriptor, text: &str) -> Result<Value, Invalid> {
        self.values += 1;
        if self.values > VALUES_MAX {
            let reason = format!("the request has more than {VALUES_MAX} values; split it into several requests");
            return Err(Invalid::new(reason));
        }
        Ok(match field.kind() {
            Kind::Double => Value::F64(number(text)?),
            Kind::Float => Value::F32(number(text)?),
            Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => Value::I32(number(text)?),
            Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => Value::I64(number(text)?),
            Kind::Uint32 | Kind::Fixed32 => Value::U32(number(text)?),
            Kind::Uint64 | Kind::Fixed64 => Value::U64(number(text)?),
            Kind::Bool => Value::Bool(text.parse().map_err(|_| Invalid::new("expected `true` or `false`"))?),
            Kind::String => Value::String(string(text)?.into_owned()),
            Kind::Bytes => Value::Bytes(self.bytes(field, text)?),
            Kind::Message(descriptor) => Value::Message(self.message(&descriptor, text)?),
            Kind::Enum(descriptor) => Value::EnumNumber(enum_number(&descriptor, text)?),
        })
    }

    fn bytes(&self, field: &FieldDescriptor, text: &str) -> Result<Bytes, Invalid> {
        match self.forms.get(field) {
            BytesForm::Base64 => STANDARD
                .decode(string(text)?.as_bytes())
                .map(Bytes::from)
                .map_err(|error| Invalid::new(format!("expected base64: {error}"))),
            BytesForm::Json => Ok(Bytes::copy_from_slice(text.as_bytes())),
            BytesForm::Document => match ejson::decode(text, &self.documents) {
                Ok(Root::Document(document)) => Ok(document.into_bytes().into()),
                Ok(Root::Array(stages)) if field.full_name() == UPDATE_FIELD => {
                    Ok(pipeline_update(&stages)?.into_bytes().into())
                }
                Ok(Root::Array(_)) => Err(Invalid::new("expected an object")),
                Err(error) => Err(Invalid::new(error)),
            },
        }
    }
}

/// The update document for `stages`, which is an array in the form of a document.
fn pipeline_update(stages: &RawDocumentBuf) -> Result<RawDocumentBuf, Invalid> {
    let mut array = RawArrayBuf::new();
    for stage in stages {
        array.push(stage.map_err(Invalid::new)?.1);
    }
    let mut update = RawDocumentBuf::new();
    update.append(bson::cstr!("$pipeline"), array);
    Ok(update)
}

/// Parses a number, optionally quoted: other tools quote 64-bit integers.
fn number<T: FromStr>(text: &str) -> Result<T, Invalid> {
    let plain = text.strip_prefix('"').and_then(|text| text.strip_suffix('"'));
    plain.unwrap_or(text).parse().map_err(|_| {
        let kind = std::any::type_name::<T>();
        Invalid::new(format!("expected a number ({kind})"))
    })
}

fn string(text: &str) -> Result<Cow<'_, str>, Invalid> {
    yunbase_net::body::string_of(text).ok_or_else(|| Invalid::new("expected a string"))
}

/// The number of an enumeration's value, which is given by name or as that number.
fn enum_number(descriptor: &EnumDescriptor, text: &str) -> Result<i32, Invalid> {
    if let Ok(number) = text.parse() {
        return Ok(number);
    }
    let name = string(text)?;
    if let Some(value) = descriptor.get_value_by_name(&name) {
        return Ok(value.number());
    }
    let names: Vec<String> = descriptor.values().map(|value| format!("`{}`", value.name())).collect();
    Err(Invalid::new(format!("expected one of {}", names.join(", "))))
}

/// Parses a map key, which is always a JSON string.
fn map_key(kind: &Kind, name: &str) -> Result<MapKey, Invalid> {
    Ok(match kind {
        Kind::Bool => MapKey::Bool(number(name)?),
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => MapKey::I32(number(name)?),
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => MapKey::I64(number(name)?),
        Kind::Uint32 | Kind::Fixed32 => MapKey::U32(number(name)?),
        Kind::Uint64 | Kind::Fixed64 => MapKey::U64(number(name)?),
        _ => MapKey::String(name.to_owned()),
    })
}
