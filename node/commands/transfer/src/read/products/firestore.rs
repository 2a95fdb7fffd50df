//! Firestore: the JSON that export tools write from Admin SDK values, and the documents of the REST API.

use bson::{Bson, DateTime, Document, doc};
use crc::{CRC_32_ISCSI, Crc};
use serde_json::Value;

use super::{Seen, binary, contains, map_fields, point, with_id};
use crate::read::json::date;
use crate::read::json::messages::{self, Message};

/// The fields in which export tools put the subcollections of a document.
const SUBCOLLECTIONS: [&str; 2] = ["__collections__", "subCollection"];
const DATATYPES: [&str; 3] = ["timestamp", "geopoint", "documentReference"];
const TIMESTAMP: [&str; 2] = ["_seconds", "_nanoseconds"];
const GEO_POINT: [&str; 2] = ["_latitude", "_longitude"];

/// Refuses the output of `gcloud firestore export`, given its first 32 KiB. Such a file is a LevelDB log: each record
/// starts with a masked CRC-32C, a length and a type.
pub(in crate::read) fn refuse_managed_export(beginning: &[u8]) -> Result<(), Message> {
    const CRC: Crc<u32> = Crc::<u32>::new(&CRC_32_ISCSI);
    const MASK_DELTA: u32 = 0xa282_ead8;
    if let &[a, b, c, d, low, high, 1 | 2, ..] = beginning
        && let Some(record) = beginning.get(6..7 + usize::from(u16::from_le_bytes([low, high])))
        && CRC.checksum(record).rotate_right(15).wrapping_add(MASK_DELTA) == u32::from_le_bytes([a, b, c, d])
    {
        return Err(messages::managed_export());
    }
    Ok(())
}

pub(super) fn recognize(sample: &[Value]) -> bool {
    let is_typed = |value: &Value| {
        let is_pair = |keys: [&str; 2]| keys.iter().all(|key| value[*key].is_number());
        let has_datatype = value["__datatype__"].as_str().is_some_and(|name| DATATYPES.contains(&name));
        value.as_object().is_some_and(|object| object.len() == 2)
            && (is_pair(TIMESTAMP) || is_pair(GEO_POINT) || has_datatype)
    };
    sample.iter().any(|document| {
        let resource = document.get("document").unwrap_or(document);
        resource["name"].as_str().and_then(document_path).is_some()
            && (resource["fields"].is_object() || resource["createTime"].is_string())
            || document["__collections__"].is_object()
            || contains(document, &is_typed)
    })
}

pub(super) fn convert(document: Document, seen: &mut Seen) -> Result<Document, Message> {
    // `runQuery` wraps each document.
    let resource = match document.get_document("document") {
        Ok(inner) if document.contains_key("readTime") => inner,
        _ => &document,
    };
    let is_resource_field = |name: &String| matches!(name.as_str(), "name" | "fields" | "createTime" | "updateTime");
    match resource.get_str("name").ok().and_then(document_path) {
        Some(path) if resource.keys().all(is_resource_field) => rest_document(path, resource, seen),
        _ => sdk_fields(document, seen),
    }
}

/// The part of a resource name after `projects/P/databases/D/documents/`.
fn document_path(name: &str) -> Option<&str> {
    match name.splitn(6, '/').collect::<Vec<_>>()[..] {
        ["projects", _, "databases", _, "documents", path] => Some(path),
        _ => None,
    }
}

fn sdk_fields(mut fields: Document, seen: &mut Seen) -> Result<Document, Message> {
    if fields.get_document("__collections__").is_ok_and(Document::is_empty) {
        fields.remove("__collections__");
    }
    seen.subcollections |= SUBCOLLECTIONS.iter().any(|name| fields.get_document(name).is_ok());
    map_fields(fields, &mut |name, value| sdk_value(name, value, seen))
}

fn sdk_value(field: &str, value: Bson, seen: &mut Seen) -> Result<Bson, Message> {
    let object = match value {
        Bson::Document(object) => object,
        Bson::Array(elements) => {
            let elements = elements.into_iter().map(|inner| sdk_value(field, inner, seen));
            return elements.collect::<Result<_, _>>().map(Bson::Array);
        }
        other => return Ok(other),
    };
    let pair = |[first, second]: [&str; 2]| object.get(first).zip(object.get(second)).filter(|_| object.len() == 2);
    if let Some((seconds, nanoseconds)) = pair(TIMESTAMP) {
        timestamp(seconds, nanoseconds, seen).ok_or_else(|| messages::invalid_value(field, "timestamp"))
    } else if let Some((latitude, longitude)) = pair(GEO_POINT) {
        point(longitude, latitude).ok_or_else(|| messages::invalid_value(field, "geopoint"))
    } else if let Some((Bson::String(name), inner)) = pair(["__datatype__", "value"])
        && DATATYPES.contains(&name.as_str())
    {
        sdk_value(field, inner.clone(), seen)
    } else {
        sdk_fields(object, seen).map(Bson::Document)
    }
}

fn timestamp(seconds: &Bson, nanoseconds: &Bson, seen: &mut Seen) -> Option<Bson> {
    let nanoseconds = integer(nanoseconds).filter(|count| (0..1_000_000_000).contains(count))?;
    seen.nanoseconds |= nanoseconds % 1_000_000 != 0;
    let milliseconds = integer(seconds)?.checked_mul(1000)?.checked_add(nanoseconds / 1_000_000)?;
    Some(Bson::DateTime(DateTime::from_millis(milliseconds)))
}

fn integer(value: &Bson) -> Option<i64> {
    match value {
        Bson::String(digits) => digits.parse().ok(),
        other => other.as_i64().or_else(|| other.as_i32().map(i64::from)),
    }
}

fn rest_document(path: &str, resource: &Document, seen: &mut Seen) -> Result<Document, Message> {
    let mut document = rest_fields("fields", resource, seen)?;
    for (source, name) in [("createTime", "_createTime"), ("updateTime", "_updateTime")] {
        if let Some(time) = resource.get_str(source).ok().and_then(date) {
            document.entry(name.to_owned()).or_insert(Bson::DateTime(time));
        }
    }
    // The last segment is unique only within its parent, so a document of a subcollection keeps the whole path.
    let id = match path.split_once('/') {
        Some((_, id)) if !id.contains('/') => id.to_owned(),
        _ => path.replace('/', ":"),
    };
    with_id(id, document)
}

/// The `fields` of a document or of a `mapValue`. The API omits them if there are none.
fn rest_fields(field: &str, parent: &Document, seen: &mut Seen) -> Result<Document, Message> {
    let fields = match parent.get("fields") {
        None => return Ok(doc! {}),
        Some(Bson::Document(fields)) => fields,
        Some(_) => return Err(messages::invalid_value(field, "mapValue")),
    };
    let fields = fields.iter().map(|(name, value)| Ok((name.clone(), rest_value(name, value, seen)?)));
    fields.collect()
}

fn rest_value(field: &str, value: &Bson, seen: &mut Seen) -> Result<Bson, Message> {
    let (name, inner) = value
        .as_document()
        .filter(|typed| typed.len() == 1)
        .and_then(|typed| typed.iter().next())
        .ok_or_else(|| messages::invalid_value(field, "Value"))?;
    let converted = match (name.as_str(), inner) {
        ("nullValue", _) => Some(Bson::Null),
        ("stringValue", Bson::String(_)) | ("booleanValue", Bson::Boolean(_)) => Some(inner.clone()),
        ("integerValue", _) => {
            integer(inner).map(|number| i32::try_from(number).map_or(Bson::Int64(number), Bson::Int32))
        }
        ("doubleValue", Bson::String(text)) => text.parse().ok().map(Bson::Double),
        ("doubleValue", _) => super::number(inner).map(Bson::Double),
        ("timestampValue", Bson::String(text)) => {
            let exact = text.parse::<jiff::Timestamp>();
            seen.nanoseconds |= exact.is_ok_and(|time| time.as_nanosecond() % 1_000_000 != 0);
            date(text).map(Bson::DateTime)
        }
        ("bytesValue", Bson::String(base64)) => binary(base64),
        ("referenceValue", Bson::String(name)) => document_path(name).map(Bson::from),
        ("geoPointValue", Bson::Document(place)) => {
            // The API omits a coordinate that is zero.
            let coordinate = |name: &str| place.get(name).cloned().unwrap_or(Bson::Int32(0));
            point(&coordinate("longitude"), &coordinate("latitude"))
        }
        ("mapValue", Bson::Document(map)) => Some(Bson::Document(rest_fields(field, map, seen)?)),
        ("arrayValue", Bson::Document(array)) => match array.get("values") {
            None => Some(Bson::Array(Vec::new())),
            Some(Bson::Array(values)) => {
                let values = values.iter().map(|value| rest_value(field, value, seen));
                Some(Bson::Array(values.collect::<Result<_, _>>()?))
            }
            Some(_) => None,
        },
        _ => None,
    };
    converted.ok_or_else(|| messages::invalid_value(field, name))
}
