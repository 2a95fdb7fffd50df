//! Tests of each product's export, and of ordinary data that resembles one.

use bson::oid::ObjectId;
use bson::{DateTime, Regex};
use serde_json::json;

use super::*;
use crate::read::json::JsonOptions;
use crate::read::json::tests::{from, import, import_with};

const HEX: &str = "66a0c1000000000000000007";
const TIME: &str = "2024-07-01T02:30:00.250Z";

fn time() -> DateTime {
    DateTime::from_millis(1_719_801_000_250)
}

fn place() -> Document {
    doc! {"type": "Point", "coordinates": [104.06, 30.67]}
}

fn forced(product: Product) -> JsonOptions {
    JsonOptions { product: Some(product), ..JsonOptions::default() }
}

#[test]
fn wx_cloud_is_stored_as_it_is() {
    let imported = import(&json!({"_id": "a", "_openid": "o1", "at": {"$date": TIME}, "loc": place()}).to_string());
    assert_eq!(imported.documents(), [doc! {"_id": "a", "_openid": "o1", "at": time(), "loc": place()}]);
    assert_eq!(imported.notes, ["product_wx_cloud"]);
}

#[test]
fn leancloud_and_parse_values_are_converted() {
    let object = json!({
        "objectId": HEX, "createdAt": TIME, "updatedAt": TIME, "ACL": {"*": {"read": true}},
        "days": [{"__type": "Date", "iso": TIME}],
        "loc": {"__type": "GeoPoint", "latitude": 30.67, "longitude": 104.06},
        "area": {"__type": "Polygon", "coordinates": [[30, 104], [30, 105], [31, 105]]},
        "owner": {"__type": "Pointer", "className": "_User", "objectId": "u1"},
        "shop": {"__type": "Object", "className": "Shop", "objectId": "s1", "createdAt": TIME},
        "photo": {"__type": "File", "name": "a.png", "url": "https://files.example/a.png"},
        "raw": {"__type": "Bytes", "base64": "AQI="},
        "likes": {"__type": "Relation", "className": "_User"},
        "own": {"__type": "Shape", "createdAt": TIME},
    });
    let expected = doc! {
        "_id": HEX, "createdAt": time(), "updatedAt": time(), "ACL": {"*": {"read": true}},
        "days": [time()], "loc": place(),
        "area": {"type": "Polygon", "coordinates": [[[104, 30], [105, 30], [105, 31], [104, 30]]]},
        "owner": "u1",
        "shop": {"_id": "s1", "className": "Shop", "createdAt": time()},
        "photo": {"name": "a.png", "url": "https://files.example/a.png"},
        "raw": bson::Binary { subtype: bson::spec::BinarySubtype::Generic, bytes: vec![1, 2] },
        "likes": {"__type": "Relation", "className": "_User"},
        "own": {"__type": "Shape", "createdAt": TIME},
    };
    let part = format!("#filetype:JSON-streaming {{\"type\":\"Class\",\"class\":\"Tea\"}}\n{object}\n");
    for text in [part.repeat(2), format!("{object}\n{object}"), json!({"results": [object, object]}).to_string()] {
        let mut imported = import(&text);
        assert_eq!(imported.documents(), [expected.clone(), expected.clone()]);
        imported.notes.retain(|code| code != "json_unwrapped");
        assert_eq!(
            imported.notes,
            ["product_leancloud", "acl_not_enforced", "files_not_copied", "relations_not_included"]
        );
    }
    let unchanged = import_with(&part, &forced(Product::None), None).unwrap();
    assert_eq!(unchanged.documents(), [serde_json::from_value::<Document>(object).unwrap()]);
}

#[test]
fn an_invalid_typed_value_rejects_its_row() {
    for value in [
        json!({"__type": "Date", "iso": "tomorrow"}),
        json!({"__type": "GeoPoint", "latitude": 104.06, "longitude": 30.67}),
        json!({"__type": "Polygon", "coordinates": []}),
    ] {
        let rows = import(&json!({"objectId": "a", "value": value}).to_string()).rows;
        assert_eq!(rows, [Err("invalid_product_value".to_owned())]);
    }
    let two_ids = import_with(r#"{"objectId":"a","_id":"b"}"#, &forced(Product::Leancloud), None);
    assert_eq!(two_ids.unwrap().rows, [Err("two_ids".to_owned())]);
}

#[test]
fn ordinary_documents_are_not_converted() {
    for document in [
        json!({"objectId": "door-7", "createdAt": TIME, "updatedAt": TIME}),
        json!({"objectId": HEX, "createdAt": TIME}),
        json!({"_id": "a", "objectId": HEX, "createdAt": TIME, "updatedAt": TIME}),
        json!({"at": {"__type": "Date", "iso": TIME}}),
        json!({"_id": "a", "at": {"_seconds": 1, "_nanoseconds": 0}}),
        json!({"n": 1, "at": {"_seconds": 1, "_nanoseconds": 0, "label": "lap"}}),
        json!({"name": "form", "fields": {"a": {"stringValue": "x"}}}),
        json!({"chart": {"data": [{"x": 1}], "title": "t"}}),
    ] {
        let imported = import(&document.to_string());
        assert_eq!(imported.plan.product, None, "{document}");
        assert_eq!(imported.documents(), [serde_json::from_value::<Document>(document).unwrap()]);
    }
    let query = import(r#"{"_id":"q","name":{"$regex":"^a","$options":"i"}}"#);
    assert_eq!(query.documents(), [doc! {"_id": "q", "name": {"$regex": "^a", "$options": "i"}}]);
}

#[test]
fn db_init_gives_the_named_or_the_only_collection() {
    let teas = format!(
        "\"teas\": {{ // the shop's \"teas\n\"data\": [{{\"_id\": {{\"$oid\": \"{HEX}\"}} /* }} */}}],\n\"index\": [{{\"IndexName\": \"n\"}}], \"schema\": {{}}}}"
    );
    let only = import(&format!("{{{teas}}}"));
    assert_eq!(only.documents(), [doc! {"_id": HEX}]);
    assert_eq!(only.notes, ["indexes_not_created", "schema_not_imported", "product_unicloud"]);

    let two = format!("{{{teas}, \"cups\": {{\"data\": [{{\"n\": 1}}]}}}}");
    let refusal = import_with(&two, &JsonOptions::default(), Some("other")).err().unwrap();
    assert_eq!(
        refusal.message,
        "the file holds the collections \"teas\", \"cups\"; import one at a time with --from NAME"
    );
    for (options, target) in [(from("cups"), "teas"), (JsonOptions::default(), "cups")] {
        let cups = import_with(&two, &options, Some(target)).unwrap();
        assert_eq!(cups.documents(), [doc! {"n": 1}]);
        assert_eq!(cups.notes, ["json_other_collections", "product_unicloud"]);
    }
    let truncated = import_with(&two[..two.len() - 4], &JsonOptions::default(), None);
    assert_eq!(truncated.err().unwrap().code, "json_truncated");
}

#[test]
fn mongoexport_of_every_age_and_shell_output() {
    let id = ObjectId::parse_str(HEX).unwrap();
    for (at, count) in [
        (format!("{{\"$date\":\"{TIME}\"}}"), "{\"$numberLong\":\"7\"}"),
        ("{\"$date\":{\"$numberLong\":\"1719801000250\"}}".to_owned(), "{\"$numberLong\":7}"),
        ("{\"$date\":1719801000250}".to_owned(), "NumberLong(7)"),
        ("{\"$date\":1.71980100025E12}".to_owned(), "NumberLong(\"7\")"),
        ("{\"$date\":\"2024-07-01T10:30:00.250+0800\"}".to_owned(), "{\"$numberLong\":\"7\"}"),
        (format!("ISODate(\"{TIME}\")"), "NumberLong(7)"),
    ] {
        for oid in [format!("{{\"$oid\":\"{HEX}\"}}"), format!("ObjectId(\"{HEX}\")")] {
            let imported = import(&format!("{{\"_id\":{oid},\"at\":{at},\"n\":{count},\"s\":\"ObjectId(1)\"}}"));
            assert_eq!(imported.documents(), [doc! {"_id": id, "at": time(), "n": 7_i64, "s": "ObjectId(1)"}]);
            assert_eq!(imported.notes, ["product_mongodb", "object_ids"]);
        }
    }
    let legacy = import(r#"{"b":{"$binary":"AQI=","$type":"0"},"r":{"$regex":"^a","$options":"i"}}"#);
    let regex = Regex { pattern: "^a".try_into().unwrap(), options: "i".try_into().unwrap() };
    assert_eq!(legacy.documents(), [doc! {"b": binary("AQI=").unwrap(), "r": regex}]);
    assert_eq!(import(r#"{"t":Timestamp(1, 2)}"#).rows, [Err("json_shell_syntax".to_owned())]);
    let without_zone = import(r#"{"at":{"$date":"2024-07-01T10:30:00"}}"#);
    assert_eq!(without_zone.rows, [Err("not_extended_json".to_owned())]);

    let line = json!({"_id": {"$oid": HEX}, "tags": [{"$oid": HEX}]}).to_string();
    let unicloud = import_with(&line, &forced(Product::Unicloud), None).unwrap();
    assert_eq!(unicloud.documents(), [doc! {"_id": HEX, "tags": [HEX]}]);
    assert_eq!(unicloud.notes, ["product_unicloud"]);
}

#[test]
fn firestore_maps_keep_ids_values_and_subcollections() {
    let at = json!({"_seconds": 1_719_801_000, "_nanoseconds": 250_000_900});
    let loc = json!({"_latitude": 30.67, "_longitude": 104.06});
    let tagged = json!({"t1": {
        "at": {"__datatype__": "timestamp", "value": at},
        "loc": {"__datatype__": "geopoint", "value": loc},
        "shop": {"__datatype__": "documentReference", "value": "shops/s1"},
        "__collections__": {"notes": {"n1": {"at": at, "__collections__": {}}}},
    }});
    for text in [json!({"__collections__": {"teas": tagged}}), json!({"teas": tagged}), tagged.clone()] {
        let imported = import(&text.to_string());
        let expected = doc! {
            "_id": "t1", "at": time(), "loc": place(), "shop": "shops/s1",
            "__collections__": {"notes": {"n1": {"at": time()}}},
        };
        assert_eq!(imported.documents(), [expected], "{text}");
        assert_eq!(imported.notes, ["product_firestore", "subcollections_embedded", "timestamps_truncated"]);
    }
    let plain = json!({"t1": {"at": at, "loc": loc}});
    let expected = [doc! {"_id": "t1", "at": time(), "loc": place()}];
    assert_eq!(import(&plain.to_string()).documents(), expected);
    let two = json!({"cups": {"c1": {"n": 1}}, "teas": plain}).to_string();
    assert_eq!(import_with(&two, &from("teas"), None).unwrap().documents(), expected);
    let refusal = import_with(&two, &JsonOptions::default(), None).err().unwrap();
    assert_eq!(refusal.code, "json_several_collections");
}

#[test]
fn firestore_rest_documents_are_unwrapped() {
    let root = "projects/p/databases/(default)/documents";
    let resource = json!({"name": format!("{root}/teas/t1"), "createTime": TIME, "fields": {
        "name": {"stringValue": "龙井"}, "n": {"integerValue": "9007199254740993"}, "price": {"doubleValue": 2},
        "none": {"nullValue": null}, "at": {"timestampValue": TIME}, "raw": {"bytesValue": "AQI="},
        "loc": {"geoPointValue": {"latitude": 30.67, "longitude": 104.06}},
        "shop": {"referenceValue": format!("{root}/shops/s1")},
        "list": {"arrayValue": {"values": [{"mapValue": {"fields": {"ok": {"booleanValue": true}}}}, {"arrayValue": {}}]}},
    }});
    let expected = [doc! {
        "_id": "t1", "name": "龙井", "n": 9_007_199_254_740_993_i64, "price": 2.0, "none": null, "at": time(),
        "raw": binary("AQI=").unwrap(), "loc": place(), "shop": "shops/s1", "list": [{"ok": true}, []],
        "_createTime": time(),
    }];
    let page = import(&json!({"documents": [resource], "nextPageToken": "x"}).to_string());
    assert_eq!(page.documents(), expected);
    assert_eq!(page.notes, ["json_unwrapped", "json_more_pages", "product_firestore"]);
    assert_eq!(import(&json!([{"document": resource, "readTime": TIME}]).to_string()).documents(), expected);
    let nested = json!({"name": format!("{root}/teas/t1/notes/n1"), "fields": {}});
    assert_eq!(import(&nested.to_string()).documents(), [doc! {"_id": "teas:t1:notes:n1"}]);
}

#[test]
fn a_managed_firestore_export_is_refused_by_name() {
    // The first record of an `overall_export_metadata` file.
    let record = b"\xb8\x6d\x44\x4e\x01\x00\x01\x33";
    assert_eq!(refuse_managed_export(record).unwrap_err().code, "firestore_managed_export");
    assert!(refuse_managed_export(b"\xb8\x6d\x44\x4f\x01\x00\x01\x33").is_ok());
    assert!(refuse_managed_export(b"a,b\n").is_ok());
}
