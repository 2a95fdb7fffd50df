//! The event that a function receives for a change.
//!
//! Documents use relaxed Extended JSON v2: numbers, strings and arrays are plain JSON, a date is
//! `{"$date":"2026-01-02T03:04:05Z"}` and an ObjectId is `{"$oid":"…"}`. `EJSON.parse` from the `bson` package parses it.

use bson::{Bson, Document, RawDocumentBuf, doc};
use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Map, Value};
use yunbase_base::ejson::to_relaxed;
use yunbase_base::functions::limits::EVENT_BYTES_MAX;
use yunbase_docdb_core::change_log::Change;
use yunbase_docdb_core::history::Cause;
use yunbase_docdb_core::transaction::id_key;

use super::matching::kind;
use crate::background::time_text;

/// The JSON event for a change. If it is too large, `Before` is omitted first, then `Document`, and `Truncated` is set.
pub(super) fn event(trigger: &str, change: &Change) -> Bytes {
    let id = change.id().and_then(|id| Bson::try_from(id).ok());
    let mut event = Map::new();
    let mut set = |name: &str, value: Value| event.insert(name.to_owned(), value);
    set("Type", "Database".into());
    set("TriggerName", trigger.into());
    set("Collection", change.collection.as_str().into());
    set("Operation", kind(change).into());
    set("DocumentId", id.map_or(Value::Null, to_relaxed));
    let mut is_cut = false;
    for (name, document) in [("Document", &change.after), ("Before", &change.before)] {
        let image = document.as_ref().map(image);
        is_cut |= image == Some(None);
        set(name, image.flatten().unwrap_or(Value::Null));
    }
    set("Time", time_text(change.now_ms).into());
    if is_cut {
        set("Truncated", true.into());
    }
    let mut text = text(&event);
    for name in ["Before", "Document"] {
        if text.len() <= EVENT_BYTES_MAX {
            break;
        }
        event.insert(name.to_owned(), Value::Null);
        event.insert("Truncated".to_owned(), true.into());
        text = self::text(&event);
    }
    Bytes::from(text)
}

/// The change that an event describes. A dead letter has only the event.
pub(super) fn cause(event: &[u8]) -> Option<Cause> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Identity {
        document_id: Value,
        time: String,
    }
    let Identity { document_id, time } = serde_json::from_slice(event).ok()?;
    let id = RawDocumentBuf::try_from(&doc! { "": Bson::try_from(document_id).ok()? }).ok()?;
    Some(Cause::of_change(&id_key(&id).ok()?, time.parse::<jiff::Timestamp>().ok()?.as_millisecond()))
}

fn text(event: &Map<String, Value>) -> String {
    // Cannot fail: keys are strings and values are plain JSON.
    serde_json::to_string(event).unwrap_or_default()
}

/// A document as JSON; `None` if it is certain to be too large.
fn image(document: &RawDocumentBuf) -> Option<Value> {
    // BSON uses up to eight bytes for a one-digit number, and stores keys for array elements.
    if document.as_bytes().len() > 8 * EVENT_BYTES_MAX {
        return None;
    }
    let document = Document::try_from(document).ok()?;
    Some(to_relaxed(Bson::Document(document)))
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;
    use yunbase_docdb_core::change_log::ChangeKind;

    use super::*;

    fn parsed_event(before: Option<RawDocumentBuf>, after: Option<RawDocumentBuf>) -> Value {
        let change = Change {
            kind: match after {
                Some(_) => ChangeKind::Update,
                None => ChangeKind::Remove,
            },
            env: "e".into(),
            collection: "c".into(),
            now_ms: 1_700_000_000_500,
            before,
            after,
            runs_triggers: true,
        };
        let event = event("t", &change);
        assert!(event.len() <= EVENT_BYTES_MAX);
        serde_json::from_slice(&event).unwrap()
    }

    #[test]
    fn an_event_identifies_its_change_as_the_history_does() {
        let ids = [rawdoc! { "": "a" }, rawdoc! { "": 7_i64 }, rawdoc! { "": bson::oid::ObjectId::new() }];
        for id in ids {
            let document = [(bson::cstr!("_id"), id.get("").unwrap().unwrap())].into_iter().collect();
            let event = parsed_event(None, Some(document)).to_string();
            assert_eq!(cause(event.as_bytes()), Some(Cause::of_change(&id_key(&id).unwrap(), 1_700_000_000_500)));
        }
    }

    #[test]
    fn events_have_both_documents_in_relaxed_extended_json() {
        let at = bson::DateTime::from_millis(1_700_000_000_000);
        let event =
            parsed_event(Some(rawdoc! { "_id": "a", "n": 1 }), Some(rawdoc! { "_id": "a", "n": 2_i64, "at": at }));
        let expected = serde_json::json!({
            "Type": "Database",
            "TriggerName": "t",
            "Collection": "c",
            "Operation": "update",
            "DocumentId": "a",
            "Document": { "_id": "a", "n": 2, "at": { "$date": "2023-11-14T22:13:20Z" } },
            "Before": { "_id": "a", "n": 1 },
            "Time": "2023-11-14T22:13:20.5Z",
        });
        assert_eq!(event, expected);
    }

    #[test]
    fn documents_that_are_too_large_are_left_out_and_never_the_event() {
        let of = |kib: usize| Some(rawdoc! { "_id": "a", "text": "x".repeat(kib << 10) });
        let small = parsed_event(of(100), of(100));
        assert_eq!(small.get("Truncated"), None);
        let cut = parsed_event(of(200), of(200));
        assert_eq!((&cut["Truncated"], &cut["Before"]), (&true.into(), &Value::Null));
        assert_eq!(cut["Document"]["_id"], "a");
        for kib in [300, 5000] {
            let gone = parsed_event(of(kib), None);
            assert_eq!(gone["Truncated"], true);
            assert_eq!((&gone["DocumentId"], &gone["Before"]), (&"a".into(), &Value::Null));
        }
    }
}
