//! Extended JSON, index keys and regular expressions.

use bson::{Document, RawBsonRef, RawDocumentBuf, rawdoc};
use yunbase_base::ejson::{Context, Dialect, Root, decode, write_document};
use yunbase_docdb_core::filter::{Filter, FilterContext};
use yunbase_docdb_core::value::{check_value, compare, decode_value, encode_value, skip_value};

const CONTEXT: Context = Context { now_unix_ms: 1, depth_max: 32, bytes_max: 1 << 20 };

fn decoded(input: &[u8]) -> Option<RawDocumentBuf> {
    let (Root::Document(document) | Root::Array(document)) = decode(str::from_utf8(input).ok()?, &CONTEXT).ok()?;
    Some(document)
}

/// Accepted text must become well-formed BSON, and that must be written as well-formed JSON.
pub(crate) fn ejson(input: &[u8]) -> bool {
    let Some(document) = decoded(input) else {
        return false;
    };
    Document::try_from(&*document).expect("the result is BSON");
    for dialect in [Dialect::Canonical, Dialect::Json] {
        let mut text = String::new();
        write_document(&mut text, &document, dialect).expect("the result can be written");
        serde_json::from_str::<serde_json::Value>(&text).expect("the output is JSON");
    }
    true
}

/// The keys of the values in an Extended JSON array must sort as the values do, and decode to equal values.
pub(crate) fn keys(input: &[u8]) -> bool {
    for descending in [false, true] {
        if let Ok((_, length)) = decode_value(input, descending) {
            assert_eq!(skip_value(input, descending).ok(), Some(length));
        }
    }
    let Some(document) = decoded(input) else {
        return false;
    };
    let values = document.iter().flatten().map(|(_, value)| value);
    let values: Vec<_> = values.filter(|value| check_value(*value).is_ok()).collect();
    for descending in [false, true] {
        let keys: Vec<_> = values.iter().map(|value| key(*value, descending)).collect();
        for (values, keys) in values.windows(2).zip(keys.windows(2)) {
            let order = compare(values[0], values[1]);
            let order = if descending { order.reverse() } else { order };
            assert_eq!(keys[0].cmp(&keys[1]), order, "{values:?}");
        }
    }
    true
}

fn key(value: RawBsonRef<'_>, descending: bool) -> Vec<u8> {
    let mut key = Vec::new();
    encode_value(value, descending, &mut key).expect("a storable value has a key");
    let (again, length) = decode_value(&key, descending).expect("a key decodes");
    let again = RawDocumentBuf::try_from(&bson::doc! { "": again }).expect("the value is BSON");
    let again = again.get("").ok().flatten().expect("the value is there");
    assert!(length == key.len() && compare(value, again).is_eq(), "{value:?} {again:?}");
    key
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    crate::from_texts(&[
        r#"[1, -0.0, 1e300, 9007199254740993, {"$numberLong": "-9223372036854775808"}, {"$numberDouble": "NaN"}, {"$numberInt": "7"}]"#,
        r#"["", "a\u0000b", "\ud83d\ude00", null, true, [], [1, [2]], {"a": {"b": 1}}, {"a": 1, "c": "x"}]"#,
        r#"{"a": {"$date": "2026-01-02T03:04:05.678+08:00"}, "b": {"$date": {"$numberLong": "-1"}}, "c": {"$oid": "0123456789abcdef01234567"}}"#,
        r#"[{"$binary": {"base64": "AAH/", "subType": "04"}}, {"$regularExpression": {"pattern": "^a", "options": "i"}}, {"$timestamp": {"t": 1, "i": 2}}]"#,
    ])
}

/// The input is the pattern, the options and the text, separated by NUL. A pattern and its negation must disagree.
pub(crate) fn regex(input: &[u8]) -> bool {
    let input = String::from_utf8_lossy(input);
    let mut parts = input.splitn(3, '\0');
    let [pattern, options, text] = [(); 3].map(|()| parts.next().unwrap_or_default());
    let condition = rawdoc! { "$regex": pattern, "$options": options };
    let matches = |filter: RawDocumentBuf| {
        let filter = Filter::parse(&filter, &FilterContext { now_ms: 1 }).ok()?;
        filter.matches(&rawdoc! { "text": text }).ok()
    };
    let Some(found) = matches(rawdoc! { "text": condition.clone() }) else {
        return false;
    };
    assert_ne!(matches(rawdoc! { "text": { "$not": condition } }), Some(found));
    true
}

pub(crate) fn regex_seeds() -> Vec<Vec<u8>> {
    crate::from_texts(&[
        "^(?:a|b)+[c-e\\d]{2,3}?\\b.$\0ims\0abcd é",
        "(?<=x)(\\w+)\\1(?!y)(?>z*)\0\0xaazz",
        "\\p{Han} \\x41 # comment\0x\0中A",
    ])
}
