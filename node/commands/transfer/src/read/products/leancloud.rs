//! LeanCloud and Parse: objects have an `objectId`, and typed values are objects with a `__type`.

use bson::{Bson, Document, bson};
use serde_json::Value;

use super::{Seen, binary, contains, map_fields, point, position, with_id};
use crate::read::json::date;
use crate::read::json::messages::{self, Message};

const TYPES: [&str; 7] = ["Date", "Pointer", "File", "GeoPoint", "Bytes", "Relation", "Polygon"];
/// These are exported as plain strings although they are dates.
const TIMESTAMPS: [&str; 2] = ["createdAt", "updatedAt"];

/// Every object must have an `objectId`, and there must be a typed value, or generated ids and both timestamps.
pub(super) fn recognize(sample: &[Value]) -> bool {
    let is_typed = |value: &Value| value["__type"].as_str().is_some_and(|name| TYPES.contains(&name));
    let has_system_fields = |object: &Value| {
        let is_date = |name: &&str| object[*name].as_str().and_then(date).is_some();
        object["objectId"].as_str().is_some_and(is_generated_id) && TIMESTAMPS.iter().all(is_date)
    };
    sample.iter().all(|object| object["objectId"].is_string())
        && (sample.iter().all(has_system_fields) || sample.iter().any(|object| contains(object, &is_typed)))
}

/// Parse generates 10 letters and digits, LeanCloud 24 hexadecimal digits.
fn is_generated_id(id: &str) -> bool {
    matches!(id.len(), 10 | 24) && id.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

pub(super) fn convert(mut object: Document, seen: &mut Seen) -> Result<Document, Message> {
    seen.acl |= object.contains_key("ACL");
    if let Ok(id) = object.get_str("objectId").map(str::to_owned) {
        object.remove("objectId");
        object = with_id(id, object)?;
    }
    map_fields(object, &mut |name, value| match value {
        Bson::String(text) if TIMESTAMPS.contains(&name) => {
            date(&text).map(Bson::DateTime).ok_or_else(|| messages::invalid_value(name, "Date"))
        }
        other => convert_value(name, other, seen),
    })
}

fn convert_value(field: &str, value: Bson, seen: &mut Seen) -> Result<Bson, Message> {
    let mut object = match value {
        Bson::Document(object) => object,
        Bson::Array(elements) => {
            let elements = elements.into_iter().map(|inner| convert_value(field, inner, seen));
            return elements.collect::<Result<_, _>>().map(Bson::Array);
        }
        other => return Ok(other),
    };
    let name = object.get_str("__type").unwrap_or_default().to_owned();
    // An object with further members is not the plain value, and converting it would lose them.
    let converted = match (name.as_str(), object.len()) {
        ("Date", 2) => object.get_str("iso").ok().and_then(date).map(Bson::DateTime),
        ("Bytes", 2) => object.get_str("base64").ok().and_then(binary),
        ("Polygon", 2) => polygon(&object),
        ("GeoPoint", 3) => object
            .get("longitude")
            .zip(object.get("latitude"))
            .and_then(|(longitude, latitude)| point(longitude, latitude)),
        ("Pointer", 3) => object.get_str("objectId").ok().map(Bson::from),
        // A pointer whose target was included in the query.
        ("Pointer" | "Object", _) if object.contains_key("objectId") => {
            object.remove("__type");
            return convert(object, seen).map(Bson::Document);
        }
        _ => {
            seen.relations |= name == "Relation";
            if name == "File" {
                seen.files = true;
                object.remove("__type");
            }
            let fields = map_fields(object, &mut |name, inner| convert_value(name, inner, seen));
            return fields.map(Bson::Document);
        }
    };
    converted.ok_or_else(|| messages::invalid_value(field, &name))
}

/// Parse lists `[latitude, longitude]` pairs and need not close the ring; GeoJSON differs in both.
fn polygon(object: &Document) -> Option<Bson> {
    let corners = object.get_array("coordinates").ok()?.iter().map(|corner| match corner.as_array()?.as_slice() {
        [latitude, longitude] => position(longitude, latitude),
        _ => None,
    });
    let mut ring: Vec<Bson> = corners.collect::<Option<_>>()?;
    if ring.first() != ring.last() {
        ring.push(ring.first()?.clone());
    }
    (ring.len() >= 4).then(|| bson!({"type": "Polygon", "coordinates": [ring]}))
}
