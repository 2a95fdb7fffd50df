//! Converts JSON text directly to BSON bytes, without an intermediate tree. An import spends most of its time on this step.
//!
//! Embedded Extended JSON values are parsed individually by the `bson` crate. Unusual input (a duplicate name, or `$` in
//! the middle of an object) and invalid input take the slow path, which also produces the error message.

use std::borrow::Cow;
use std::cell::Cell;

use bson::spec::ElementType;
use bson::{Bson, Document, doc};
use serde::de::{DeserializeSeed, Deserializer, Error as _, MapAccess, SeqAccess, Visitor};

use super::messages::{self, Message};
use super::rewrite::{self, Strict};
use super::{LongNumbers, extended, numbers};

/// Objects with more names take the slow path, because the fast path compares each name with all before it.
const NAMES_MAX: usize = 64;

/// The choices that affect how the text of a row is read.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Dialect {
    pub(super) long_numbers: LongNumbers,
    pub(super) keep_last_key: bool,
    /// `{"$regex": ..., "$options": ...}` is a regular expression.
    pub(super) legacy_regex: bool,
}

/// A row as BSON.
#[derive(Debug)]
pub(in crate::read) struct Transcoded {
    pub(in crate::read) bytes: Vec<u8>,
    /// It holds only JSON types, dates and ObjectIds, so its types need no further check.
    pub(in crate::read) is_plain: bool,
}

impl Transcoded {
    pub(super) fn of(document: &Document) -> Result<Self, Message> {
        Ok(Self { bytes: document.to_vec().map_err(|error| messages::not_storable(&error))?, is_plain: false })
    }
}

/// The document that `text` describes in Extended JSON.
pub(super) fn to_bson(text: &[u8], dialect: Dialect) -> Result<Transcoded, Message> {
    let mut output = Output {
        bytes: Vec::with_capacity(text.len() + text.len() / 4 + 32),
        names: Vec::new(),
        dialect,
        is_plain: true,
        has_double: false,
        has_suspect_number: false,
    };
    let mut json = serde_json::Deserializer::from_slice(text);
    let element = ValueSeed(&mut output).deserialize(&mut json);
    let element = element.and_then(|element| json.end().map(|()| element));
    let is_document = element.is_ok_and(|element| element == ElementType::EmbeddedDocument as u8);
    let may_be_rounded = output.has_suspect_number || (output.has_double && numbers::has_long_run(text));
    if !is_document || (may_be_rounded && !needs_no_rewrite(text, dialect)) {
        return slow_path(text, dialect);
    }
    Ok(Transcoded { bytes: output.bytes, is_plain: output.is_plain })
}

fn needs_no_rewrite(text: &[u8], dialect: Dialect) -> bool {
    std::str::from_utf8(text)
        .is_ok_and(|text| matches!(rewrite::rewrite(text, dialect.long_numbers), Ok(Cow::Borrowed(_))))
}

fn slow_path(text: &[u8], dialect: Dialect) -> Result<Transcoded, Message> {
    match extended::to_bson(rewrite::parse(text, dialect)?, dialect) {
        Ok(Bson::Document(document)) => Transcoded::of(&document),
        Ok(_) => Err(messages::not_an_object()),
        Err(error) => Err(messages::not_extended_json(&error)),
    }
}

struct Output {
    bytes: Vec<u8>,
    /// Where the names of the open objects stand: start and end.
    names: Vec<(usize, usize)>,
    dialect: Dialect,
    is_plain: bool,
    has_double: bool,
    has_suspect_number: bool,
}

impl Output {
    /// Begins a document or array; its length is filled in by `close`.
    fn open(&mut self) -> usize {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(&[0; 4]);
        start
    }

    fn close<E: serde::de::Error>(&mut self, start: usize) -> Result<(), E> {
        self.bytes.push(0);
        let length = i32::try_from(self.bytes.len() - start).map_err(E::custom)?;
        self.bytes[start..start + 4].copy_from_slice(&length.to_le_bytes());
        Ok(())
    }

    fn text<E: serde::de::Error>(&mut self, text: &str) -> Result<(), E> {
        let length = i32::try_from(text.len() + 1).map_err(E::custom)?;
        self.bytes.extend_from_slice(&length.to_le_bytes());
        self.bytes.extend_from_slice(text.as_bytes());
        self.bytes.push(0);
        Ok(())
    }

    /// A value that was read as Extended JSON.
    fn value<E: serde::de::Error>(&mut self, value: Bson) -> Result<u8, E> {
        self.is_plain &= matches!(value, Bson::DateTime(_) | Bson::ObjectId(_) | Bson::Int32(_) | Bson::Int64(_));
        // The numbers inside it did not pass through `visit_f64`.
        self.has_suspect_number |= matches!(value, Bson::Document(_));
        let wrapped = doc! {"": value}.to_vec().map_err(E::custom)?;
        // A length, the type, an empty name, the value, the end.
        let [_, _, _, _, element, 0, value @ .., 0] = wrapped.as_slice() else {
            return Err(E::custom("a value without bytes"));
        };
        self.bytes.extend_from_slice(value);
        Ok(*element)
    }
}

/// Writes a value behind its name, and gives its type.
struct ValueSeed<'a>(&'a mut Output);

impl<'de> DeserializeSeed<'de> for ValueSeed<'_> {
    type Value = u8;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<u8, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for ValueSeed<'_> {
    type Value = u8;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_bool<E: serde::de::Error>(self, value: bool) -> Result<u8, E> {
        self.0.bytes.push(u8::from(value));
        Ok(ElementType::Boolean as u8)
    }

    fn visit_i64<E: serde::de::Error>(self, value: i64) -> Result<u8, E> {
        if let Ok(value) = i32::try_from(value) {
            self.0.bytes.extend_from_slice(&value.to_le_bytes());
            return Ok(ElementType::Int32 as u8);
        }
        self.0.bytes.extend_from_slice(&value.to_le_bytes());
        Ok(ElementType::Int64 as u8)
    }

    fn visit_u64<E: serde::de::Error>(self, value: u64) -> Result<u8, E> {
        match i64::try_from(value) {
            Ok(value) => self.visit_i64(value),
            Err(_) => self.visit_f64(value as f64),
        }
    }

    fn visit_f64<E: serde::de::Error>(self, value: f64) -> Result<u8, E> {
        self.0.has_double = true;
        self.0.has_suspect_number |= numbers::is_suspect(value);
        self.0.bytes.extend_from_slice(&value.to_le_bytes());
        Ok(ElementType::Double as u8)
    }

    fn visit_str<E: serde::de::Error>(self, value: &str) -> Result<u8, E> {
        self.0.text(value)?;
        Ok(ElementType::String as u8)
    }

    fn visit_unit<E: serde::de::Error>(self) -> Result<u8, E> {
        Ok(ElementType::Null as u8)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<u8, A::Error> {
        use std::io::Write as _;
        let output = self.0;
        let start = output.open();
        for index in 0_u32.. {
            let at = output.bytes.len();
            // Writing into memory does not fail.
            write!(output.bytes, "\0{index}\0").map_err(A::Error::custom)?;
            match elements.next_element_seed(ValueSeed(output))? {
                Some(element) => output.bytes[at] = element,
                None => {
                    output.bytes.truncate(at);
                    break;
                }
            }
        }
        output.close(start)?;
        Ok(ElementType::Array as u8)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<u8, A::Error> {
        let output = self.0;
        let start = output.open();
        let first = output.names.len();
        while let Some(at) = members.next_key_seed(NameSeed { output, first })? {
            let (name, _) = output.names[output.names.len() - 1];
            if output.bytes[name] == b'$' {
                if output.names.len() > first + 1 {
                    return Err(A::Error::custom("Extended JSON in the middle of an object"));
                }
                output.names.truncate(first);
                let name = name_at(&output.bytes, name).to_owned();
                output.bytes.truncate(start);
                return dollar_object(output, name, members);
            }
            let element = members.next_value_seed(ValueSeed(output))?;
            output.bytes[at] = element;
        }
        output.names.truncate(first);
        output.close(start)?;
        Ok(ElementType::EmbeddedDocument as u8)
    }
}

fn name_at(bytes: &[u8], start: usize) -> &str {
    let end = bytes.len() - 1;
    std::str::from_utf8(&bytes[start..end]).unwrap_or_default()
}

/// An object whose first name begins with `$`.
fn dollar_object<'de, A: MapAccess<'de>>(output: &mut Output, name: String, mut members: A) -> Result<u8, A::Error> {
    let duplicate = Cell::new(None);
    let strict = Strict(Some(&duplicate));
    let mut object = serde_json::Map::new();
    object.insert(name, members.next_value_seed(strict)?);
    let object = strict.members(object, members)?;
    let value = extended::to_bson(object, output.dialect).map_err(A::Error::custom)?;
    output.value(value)
}

/// Writes the place of a type and a name, and gives where that is.
struct NameSeed<'a> {
    output: &'a mut Output,
    /// The first name of this object.
    first: usize,
}

impl<'de> DeserializeSeed<'de> for NameSeed<'_> {
    type Value = usize;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<usize, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for NameSeed<'_> {
    type Value = usize;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a name")
    }

    fn visit_str<E: serde::de::Error>(self, name: &str) -> Result<usize, E> {
        let Output { bytes, names, .. } = self.output;
        let name = name.as_bytes();
        let is_known = names[self.first..].iter().any(|(start, end)| &bytes[*start..*end] == name);
        if is_known || name.contains(&0) || names.len() - self.first >= NAMES_MAX {
            return Err(E::custom("an unusual name"));
        }
        let at = bytes.len();
        bytes.push(0);
        names.push((at + 1, at + 1 + name.len()));
        bytes.extend_from_slice(name);
        bytes.push(0);
        Ok(at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fast(text: &str) -> Result<Vec<u8>, String> {
        bytes(to_bson(text.as_bytes(), Dialect::default()))
    }

    fn slow(text: &str) -> Result<Vec<u8>, String> {
        bytes(slow_path(text.as_bytes(), Dialect::default()))
    }

    fn bytes(outcome: Result<Transcoded, Message>) -> Result<Vec<u8>, String> {
        outcome.map(|row| row.bytes).map_err(|error| format!("{error:?}"))
    }

    fn same(text: &str) {
        assert_eq!(fast(text), slow(text), "{text}");
    }

    #[test]
    fn the_fast_path_agrees_with_the_slow_path() {
        for text in [
            "{}",
            r#"{"a":1,"b":-1,"c":2147483648,"d":-2147483649,"e":18446744073709551616,"f":1.5,"g":1e300,"h":-0.0}"#,
            r#"{"s":"é\u0000\"\n","t":true,"f":false,"n":null,"":{"":[]}}"#,
            r#"{"a":[1,[2,{"b":[]}],"x",null,{}],"d":{"e":{"f":{}}}}"#,
            r#" {"at":{"$date":"2020-01-02T03:04:05.678Z"},"id":{"$oid":"507f1f77bcf86cd799439011"},"l":{"$numberLong":"7"}} "#,
            r#"{"a":{"$numberDecimal":"1.5"},"b":{"$binary":{"base64":"AQ==","subType":"00"}},"c":{"$minKey":1}}"#,
            r#"{"a":{"$ref":"c","$id":1},"b":{"$foo":{"x":1}},"c":{"$symbol":"s"}}"#,
            r#"{"a":{"x":1,"$oid":"507f1f77bcf86cd799439011"}}"#,
            r#"{"x":1,"$y":2}"#,
            r#"{"cut\ud83d":"\ude00"}"#,
            r#"{"a":1,"b":2,"a":3}"#,
            r#"{"a":{"$oid":"nonsense"}}"#,
            r#"{"$oid":"507f1f77bcf86cd799439011"}"#,
            r#"{"a":1} x"#,
            r#"{"a":1"#,
            "[1]",
            "7",
            "",
            "{\"a\":\"\u{1}\"}",
        ] {
            same(text);
        }
        let many: Vec<String> = (0..200).map(|n| format!("\"n{n}\":{n}")).collect();
        same(&format!("{{{}}}", many.join(",")));
        same(&format!("{}1{}", "{\"a\":".repeat(100), "}".repeat(100)));
        same(&format!("{}1{}", "{\"a\":".repeat(200), "}".repeat(200)));
    }

    #[test]
    fn it_tells_which_documents_need_no_further_check() {
        let is_plain = |text: &str| to_bson(text.as_bytes(), Dialect::default()).unwrap().is_plain;
        assert!(is_plain(r#"{"a":[1,"x",{"b":null}],"at":{"$date":"2020-01-02T03:04:05Z"}}"#));
        assert!(!is_plain(r#"{"a":{"$numberDecimal":"1"}}"#));
        assert!(!is_plain(r#"{"a":{"$symbol":"s"}}"#));
    }

    /// Random JSON, well-formed more often than not: both paths give the same result.
    #[test]
    fn random_objects_are_the_same_either_way() {
        use rand::rngs::StdRng;
        use rand::{RngExt, SeedableRng};
        fn value(rng: &mut StdRng, depth: u32) -> String {
            const LEAVES: [&str; 14] = [
                "18446744073709551617",
                "0.12345678901234567891",
                "1",
                "-2.5e3",
                "\"x\\u00e9\"",
                "null",
                "true",
                "99999999999",
                "{}",
                "[]",
                "{\"$numberInt\":\"3\"}",
                "{\"$date\":{\"$numberLong\":\"5\"}}",
                "{\"$numberDouble\":\"NaN\"}",
                "{\"$uuid\":\"zz\"}",
            ];
            const NAMES: [&str; 6] = ["a", "b", "c", "$d", "", "$oid"];
            match rng.random_range(0..if depth == 0 { 2 } else { 5 }) {
                0 | 1 => LEAVES[rng.random_range(0..LEAVES.len())].to_owned(),
                2 => {
                    let elements: Vec<String> = (0..rng.random_range(0..4)).map(|_| value(rng, depth - 1)).collect();
                    format!("[{}]", elements.join(","))
                }
                _ => {
                    let members: Vec<String> = (0..rng.random_range(0..4))
                        .map(|_| {
                            let name = NAMES[rng.random_range(0..NAMES.len())];
                            format!("\"{name}\":{}", value(rng, depth - 1))
                        })
                        .collect();
                    format!("{{{}}}", members.join(","))
                }
            }
        }
        let seed: u64 = rand::random();
        let mut rng = StdRng::seed_from_u64(seed);
        for _ in 0..5000 {
            let mut text = value(&mut rng, 4);
            if rng.random_bool(0.1) {
                text.truncate(text.len() / 2);
            }
            assert_eq!(fast(&text), slow(&text), "seed {seed}: {text}");
        }
    }
}
