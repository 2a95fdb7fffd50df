//! The refusals, row errors and notes of the JSON reader.

use std::fmt::Display;

pub(in crate::read) use crate::read::Message;
use crate::read::message::{excerpt, excerpts, message};
use crate::read::products::Product;
pub(super) use crate::read::{ROW_BYTES_MAX, too_long};

fn listed(names: &[String]) -> String {
    let quoted: Vec<String> = excerpts(names).iter().map(|name| format!("{name:?}")).collect();
    quoted.join(", ")
}

// Refusals of a whole file.

pub(super) fn truncated(line: u64) -> Message {
    message!(
        "json_truncated",
        "the file is truncated: it ends on line {line} before its outer array or object is closed; export or copy it again",
        line
    )
}

pub(super) fn malformed(line: u64) -> Message {
    message!(
        "json_malformed",
        "line {line} has an unmatched quote or bracket, or misplaced punctuation; correct it, or use --layout lines if each line is a document",
        line
    )
}

pub(super) fn leading_text() -> Message {
    Message::new(
        "json_leading_text",
        "a comment or a Markdown code fence precedes the array; remove the lines before `[`",
    )
}

pub(super) fn trailing_text(line: u64) -> Message {
    message!(
        "json_trailing_text",
        "text on line {line} follows the end of the outer array or object; remove it, or put it in a separate file",
        line
    )
}

pub(super) fn value_too_long(line: u64) -> Message {
    let limit = ROW_BYTES_MAX as u64;
    message!(
        "json_value_too_long",
        "the key or value that reaches line {line} is too long; a row may have at most {limit} bytes",
        line,
        limit
    )
}

pub(super) fn duplicate_member(name: &str) -> Message {
    let name = excerpt(name);
    message!(
        "json_duplicate_member",
        "the enclosing object has the key {name:?} twice; merge or rename the two members",
        name
    )
}

pub(super) fn layout_mismatch() -> Message {
    Message::new(
        "json_layout_mismatch",
        "the file does not have the layout that --layout or --from requires; omit the option to detect the layout",
    )
}

pub(super) fn source_not_found(name: &str, names: &[String]) -> Message {
    let (name, names) = (excerpt(name), listed(names));
    message!(
        "json_source_not_found",
        "the file has no collection or member {name:?} with documents; --from accepts: [{names}]",
        name,
        names
    )
}

pub(super) fn several_collections(names: &[String]) -> Message {
    let names = listed(names);
    message!(
        "json_several_collections",
        "the file holds the collections {names}; import one at a time with --from NAME",
        names
    )
}

pub(super) fn too_many_collections(limit: u64) -> Message {
    message!(
        "json_too_many_collections",
        "the file holds more than {limit} collections, or one with a very long name; export the collections separately",
        limit
    )
}

pub(super) fn no_documents() -> Message {
    Message::new(
        "json_no_documents",
        "the file has no documents to import, at most indexes and schemas; create indexes with `yunbase db index create`",
    )
}

pub(in crate::read) fn managed_export() -> Message {
    Message::new(
        "firestore_managed_export",
        "the file is part of a managed Firestore export (gcloud firestore export), a binary format that cannot be imported; export the collection as JSON instead",
    )
}

// Errors of one row. They have no subject, because they follow "row N".

pub(super) fn not_json(error: &dyn Display) -> Message {
    let reason = error.to_string();
    message!("not_json", "is not JSON: {reason}", reason)
}

pub(super) fn invalid_text() -> Message {
    Message::new(
        "invalid_text",
        "has invalid bytes; the encoding of short text cannot always be detected, so name it, as in --encoding gbk or --encoding big5; if the encoding is right, correct the row",
    )
}

pub(super) fn not_extended_json(error: &dyn Display) -> Message {
    let reason = error.to_string();
    message!("not_extended_json", "is not Extended JSON: {reason}", reason)
}

pub(super) fn not_an_object() -> Message {
    Message::new("not_an_object", "must be a JSON object")
}

pub(super) fn not_storable(error: &dyn Display) -> Message {
    let reason = error.to_string();
    message!("not_storable", "cannot be stored: {reason}", reason)
}

pub(super) fn duplicate_key(key: &str) -> Message {
    let key = excerpt(key);
    message!(
        "json_duplicate_key",
        "has the key {key:?} twice in one object; remove or rename one, or keep the last value with `yunbase db import --keep-last-key`",
        key
    )
}

pub(super) fn number_loses_digits(number: &str) -> Message {
    let number = excerpt(number);
    message!(
        "json_number_loses_digits",
        "has the number {number}, which neither a 64-bit integer nor a double can hold; use --long-numbers text or --long-numbers round",
        number
    )
}

pub(super) fn not_finite(name: &str) -> Message {
    message!(
        "json_not_finite",
        "contains {name}, which JSON does not allow; write null or {{\"$numberDouble\": \"{name}\"}}",
        name
    )
}

pub(super) fn not_data() -> Message {
    Message::new("json_not_data", "is a comment or a Markdown code fence, not a document; remove the line")
}

pub(super) fn shell_syntax(name: &str) -> Message {
    let name = excerpt(name);
    message!(
        "json_shell_syntax",
        "contains {name}(...), which is MongoDB shell syntax and not JSON; export the collection with mongoexport",
        name
    )
}

pub(in crate::read) fn two_ids(id: &str) -> Message {
    let id = excerpt(id);
    message!("two_ids", "has the id {id:?} and a different _id field; rename that field", id)
}

pub(in crate::read) fn invalid_value(field: &str, kind: &str) -> Message {
    let (field, kind) = (excerpt(field), excerpt(kind));
    message!(
        "invalid_product_value",
        "field {field:?} is not a valid {kind}; correct it, or use --product none to convert nothing",
        field,
        kind
    )
}

// Notes.

pub(super) fn product(product: Product) -> Message {
    match product {
        Product::None => Message::new("product_none", "no values are converted"),
        Product::WxCloud => {
            Message::new("product_wx_cloud", "wx.cloud export: _id, _openid, dates and geographic values are preserved")
        }
        Product::Leancloud => Message::new(
            "product_leancloud",
            "LeanCloud or Parse export: objectId becomes _id, timestamps become dates, pointers become the id of their target, geographic values become GeoJSON, and bytes become binary data; use --product none to convert nothing",
        ),
        Product::Unicloud => Message::new(
            "product_unicloud",
            "uniCloud export: ObjectIds become strings; use --product none to convert nothing",
        ),
        Product::Mongodb => Message::new(
            "product_mongodb",
            "MongoDB Extended JSON, as written by mongoexport or uniCloud: types are preserved",
        ),
        Product::Firestore => Message::new(
            "product_firestore",
            "Firestore export: the document id, if present, becomes _id, timestamps become dates, references become paths, and geographic points become GeoJSON; use --product none to convert nothing",
        ),
    }
}

pub(super) fn object_ids() -> Message {
    Message::new(
        "object_ids",
        "the _id values are ObjectIds, which the official SDKs cannot read or look up; use --convert object-id to store them as strings",
    )
}

pub(super) fn unwrapped(name: &str) -> Message {
    let name = excerpt(name);
    message!(
        "json_unwrapped",
        "the documents are the elements of {name:?}, and nothing around them is stored; use --layout lines to store the enclosing object as one document",
        name
    )
}

pub(super) fn single_document() -> Message {
    Message::new(
        "json_single_document",
        "the file is one object and is stored as one document; use --from NAME to import the documents in one of its members, or --layout keyed if its keys are ids",
    )
}

pub(super) fn several_wrappers() -> Message {
    Message::new(
        "json_several_wrappers",
        "each top-level object is stored as one document; if the objects are pages of results, put each in a separate file",
    )
}

pub(super) fn more_pages() -> Message {
    Message::new(
        "json_more_pages",
        "the file has a nextPageToken, so it is one page of a longer list; import the other pages too",
    )
}

pub(super) fn other_collections(name: &str, names: &[String]) -> Message {
    let (name, names) = (excerpt(name), listed(names));
    message!(
        "json_other_collections",
        "only the collection {name:?} is imported; use --from NAME to import {names}",
        name,
        names
    )
}

pub(super) fn indexes_not_created() -> Message {
    Message::new(
        "indexes_not_created",
        "the indexes that the file defines are not created; use `yunbase db index create`",
    )
}

pub(super) fn schema_not_imported() -> Message {
    Message::new(
        "schema_not_imported",
        "the schema that the file defines is not imported, so its validation and permissions do not apply; set access rules for the collection",
    )
}

pub(in crate::read) fn acl_not_enforced() -> Message {
    Message::new(
        "acl_not_enforced",
        "ACL is stored as an ordinary field and is not enforced; set access rules for the collection",
    )
}

pub(in crate::read) fn files_not_copied() -> Message {
    Message::new(
        "files_not_copied",
        "file fields keep their names and URLs, but the files are not copied; upload them with `yunbase storage cp`",
    )
}

pub(in crate::read) fn relations_not_included() -> Message {
    Message::new(
        "relations_not_included",
        "a Relation field names only its target class; import the join table of the export as a separate collection",
    )
}

pub(in crate::read) fn subcollections_embedded() -> Message {
    Message::new(
        "subcollections_embedded",
        "subcollections stay inside their parent document, in the field __collections__ or subCollection; export one separately to import it as a collection",
    )
}

pub(in crate::read) fn timestamps_truncated() -> Message {
    Message::new(
        "timestamps_truncated",
        "some timestamps are more precise than a date and are truncated to milliseconds",
    )
}
