//! Recognizes the exports of other products and converts their values to those that the official SDKs store.
//!
//! Recognition needs evidence that ordinary data does not have. A file whose documents have an `_id` is never taken for
//! LeanCloud or Firestore, so exporting and importing a collection does not change it.

mod firestore;
mod leancloud;
#[cfg(test)]
mod tests;

use bson::{Bson, Document, bson, doc};
use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::json::messages::{self, Message};
pub(super) use firestore::refuse_managed_export;

/// A product whose exports can be imported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Product {
    /// Plain Extended JSON; convert nothing
    None,
    /// wx.cloud and CloudBase
    WxCloud,
    /// LeanCloud and Parse
    Leancloud,
    /// uniCloud
    Unicloud,
    /// mongoexport
    Mongodb,
    /// Firestore
    Firestore,
}

/// Features of an export that need the user's attention.
#[derive(Debug, Default)]
pub(super) struct Seen {
    acl: bool,
    files: bool,
    relations: bool,
    subcollections: bool,
    nanoseconds: bool,
}

impl Seen {
    pub(super) fn notes(&self) -> impl Iterator<Item = Message> {
        let notes = [
            self.acl.then(messages::acl_not_enforced),
            self.files.then(messages::files_not_copied),
            self.relations.then(messages::relations_not_included),
            self.subcollections.then(messages::subcollections_embedded),
            self.nanoseconds.then(messages::timestamps_truncated),
        ];
        notes.into_iter().flatten()
    }
}

impl Product {
    /// Whether [`Self::convert`] can change a document.
    pub(super) fn converts(self) -> bool {
        matches!(self, Self::Leancloud | Self::Unicloud | Self::Firestore)
    }

    /// Whether [`Self::convert`] can record anything in [`Seen`].
    pub(super) fn has_caveats(self) -> bool {
        matches!(self, Self::Leancloud | Self::Firestore)
    }

    pub(super) fn convert(self, document: Document, seen: &mut Seen) -> Result<Document, Message> {
        match self {
            Self::Leancloud => leancloud::convert(document, seen),
            Self::Firestore => firestore::convert(document, seen),
            // uniCloud's API presents every ObjectId as a string.
            Self::Unicloud => map_fields(document, &mut |_, value| Ok(ids_as_text(value))),
            Self::None | Self::WxCloud | Self::Mongodb => Ok(document),
        }
    }
}

/// The product that wrote the documents in `sample`.
pub(super) fn recognize(sample: &[Value]) -> Option<Product> {
    let has = |key: &str| sample.iter().any(|document| document.get(key).is_some());
    let is_legacy = |value: &Value| {
        value.get("$date").is_some_and(Value::is_number)
            || (value.get("$binary").is_some() && value.get("$type").is_some())
    };
    let is_extended = |one: &Value| has_object_id(one) || contains(one, &is_legacy);
    if sample.is_empty() {
        None
    } else if !has("_id") && leancloud::recognize(sample) {
        Some(Product::Leancloud)
    } else if !has("_id") && firestore::recognize(sample) {
        Some(Product::Firestore)
    } else if has("_openid") {
        Some(Product::WxCloud)
    } else {
        sample.iter().any(is_extended).then_some(Product::Mongodb)
    }
}

pub(super) fn has_object_id(document: &Value) -> bool {
    document["_id"].get("$oid").is_some()
}

/// `document` with `id` as its first field. A different `_id` in the document is an error.
pub(super) fn with_id(id: String, mut document: Document) -> Result<Document, Message> {
    match document.remove("_id") {
        Some(own) if own.as_str() != Some(id.as_str()) => Err(messages::two_ids(&id)),
        _ => {
            let mut result = doc! {"_id": id};
            result.extend(document);
            Ok(result)
        }
    }
}

/// Whether `test` holds for a value inside `value`, at any depth.
fn contains(value: &Value, test: &dyn Fn(&Value) -> bool) -> bool {
    let check = |inner: &Value| test(inner) || contains(inner, test);
    match value {
        Value::Array(elements) => elements.iter().any(check),
        Value::Object(members) => members.values().any(check),
        _ => false,
    }
}

fn map_fields(
    document: Document,
    convert: &mut dyn FnMut(&str, Bson) -> Result<Bson, Message>,
) -> Result<Document, Message> {
    let fields = document.into_iter().map(|(name, value)| {
        let value = convert(&name, value)?;
        Ok((name, value))
    });
    fields.collect()
}

fn ids_as_text(value: Bson) -> Bson {
    match value {
        Bson::ObjectId(id) => Bson::String(id.to_hex()),
        Bson::Array(elements) => Bson::Array(elements.into_iter().map(ids_as_text).collect()),
        Bson::Document(fields) => {
            let fields = fields.into_iter().map(|(name, value)| (name, ids_as_text(value)));
            Bson::Document(fields.collect())
        }
        other => other,
    }
}

fn number(value: &Bson) -> Option<f64> {
    match value {
        Bson::Int32(number) => Some(f64::from(*number)),
        Bson::Int64(number) => Some(*number as f64),
        Bson::Double(number) => Some(*number),
        _ => None,
    }
}

/// A GeoJSON position, if both coordinates are in range.
fn position(longitude: &Bson, latitude: &Bson) -> Option<Bson> {
    let is_valid = number(longitude)?.abs() <= 180.0 && number(latitude)?.abs() <= 90.0;
    is_valid.then(|| Bson::Array(vec![longitude.clone(), latitude.clone()]))
}

/// A point as `db.Geo.Point` stores it.
fn point(longitude: &Bson, latitude: &Bson) -> Option<Bson> {
    let coordinates = position(longitude, latitude)?;
    Some(bson!({"type": "Point", "coordinates": coordinates}))
}

fn binary(base64: &str) -> Option<Bson> {
    bson::Binary::from_base64(base64, None).ok().map(Bson::Binary)
}
