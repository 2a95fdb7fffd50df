//! The slow path from the text of a row to a JSON value: rewrites what is not plain JSON, then parses it strictly.
//!
//! It handles comments, MongoDB shell constructors, numbers that would lose digits, and duplicate keys.

use std::borrow::Cow;
use std::cell::Cell;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value, json};
use yunbase_base::ejson::well_formed;

use super::messages::{self, Message};
use super::transcode::Dialect;
use super::{LongNumbers, is_remark, numbers};

/// The JSON value of `text`.
pub(super) fn parse(text: &[u8], dialect: Dialect) -> Result<Value, Message> {
    // `rewrite` removes the comments of JavaScript, which a document may follow.
    if is_remark(text) && !text.starts_with(b"//") {
        return Err(messages::not_data());
    }
    let text = std::str::from_utf8(text).map_err(|_| messages::invalid_text())?;
    let text = rewrite(text, dialect.long_numbers)?;
    if text.trim().is_empty() {
        return Err(messages::not_data());
    }
    let text = well_formed(&text);
    let duplicate = Cell::new(None);
    let mut json = serde_json::Deserializer::from_str(&text);
    let value = Strict((!dialect.keep_last_key).then_some(&duplicate)).deserialize(&mut json);
    value.and_then(|value| json.end().map(|()| value)).map_err(|error| match duplicate.take() {
        Some(key) => messages::duplicate_key(&key),
        None => messages::not_json(&error),
    })
}

/// `text` as Extended JSON; borrowed if it needs no change.
pub(super) fn rewrite(text: &str, long_numbers: LongNumbers) -> Result<Cow<'_, str>, Message> {
    let mut output = String::new();
    let (mut copied, mut at) = (0, 0);
    while let Some(rest) = text.get(at..).filter(|rest| !rest.is_empty()) {
        let (length, replacement) = token(rest, long_numbers)?;
        if let Some(replacement) = replacement {
            output.push_str(&text[copied..at]);
            output.push_str(&replacement);
            copied = at + length;
        }
        at += length;
    }
    Ok(match copied {
        0 => Cow::Borrowed(text),
        _ => Cow::Owned(output + &text[copied..]),
    })
}

/// The length of the first token of `text`, and what replaces it.
fn token(text: &str, long_numbers: LongNumbers) -> Result<(usize, Option<String>), Message> {
    let span = |belongs: fn(char) -> bool| text.find(|c| !belongs(c)).unwrap_or(text.len());
    let comment = |length: usize| Ok((length, Some(" ".to_owned())));
    match text.as_bytes() {
        [b'"', rest @ ..] => {
            let mut escaped = false;
            let end = rest.iter().position(|&byte| {
                let is_end = byte == b'"' && !escaped;
                escaped = byte == b'\\' && !escaped;
                is_end
            });
            Ok((end.map_or(text.len(), |end| end + 2), None))
        }
        [b'/', b'/', ..] => comment(span(|c| c != '\n')),
        [b'/', b'*', ..] => match text[2..].find("*/") {
            Some(end) => comment(end + 4),
            None => Ok((text.len(), None)),
        },
        [b'-' | b'0'..=b'9', ..] => {
            let number = &text[..span(|c| matches!(c, '0'..='9' | '-' | '+' | '.' | 'e' | 'E'))];
            let replacement = match long_numbers {
                LongNumbers::Reject if numbers::loses_digits(number) => {
                    return Err(messages::number_loses_digits(number));
                }
                LongNumbers::Text if numbers::is_long_integer(number) || numbers::loses_digits(number) => {
                    Some(format!("\"{number}\""))
                }
                _ => None,
            };
            Ok((number.len(), replacement))
        }
        [b'A'..=b'Z', ..] => {
            let (name, rest) = text.split_at(span(|c| c.is_ascii_alphanumeric()));
            if matches!(name, "NaN" | "Infinity") {
                return Err(messages::not_finite(name));
            }
            let Some(rest) = rest.strip_prefix('(') else {
                return Ok((name.len(), None));
            };
            let (argument, value) = rest
                .split_once(')')
                .and_then(|(argument, _)| Some((argument, constructor(name, argument)?)))
                .ok_or_else(|| messages::shell_syntax(name))?;
            Ok((name.len() + argument.len() + 2, Some(value.to_string())))
        }
        _ => Ok((text.chars().next().map_or(1, char::len_utf8), None)),
    }
}

/// The Extended JSON form of the shell expression `name(argument)`.
fn constructor(name: &str, argument: &str) -> Option<Value> {
    let key = match name {
        "ObjectId" => "$oid",
        "ISODate" => "$date",
        "NumberInt" => "$numberInt",
        "NumberLong" => "$numberLong",
        "NumberDecimal" => "$numberDecimal",
        "UUID" => "$uuid",
        _ => return None,
    };
    Some(json!({key: argument.trim().trim_matches(['"', '\''])}))
}

/// Builds a JSON value. It fails at a duplicate key, which it leaves in the cell. Without a cell, the last value counts.
#[derive(Clone, Copy)]
pub(super) struct Strict<'a>(pub(super) Option<&'a Cell<Option<String>>>);

impl Strict<'_> {
    /// Adds the remaining members of an object to `object`.
    pub(super) fn members<'de, A: MapAccess<'de>>(
        self,
        mut object: Map<String, Value>,
        mut members: A,
    ) -> Result<Value, A::Error> {
        while let Some(key) = members.next_key::<String>()? {
            if let Some(duplicate) = self.0.filter(|_| object.contains_key(&key)) {
                duplicate.set(Some(key));
                return Err(A::Error::custom("duplicate key"));
            }
            object.insert(key, members.next_value_seed(self)?);
        }
        Ok(Value::Object(object))
    }
}

impl<'de> DeserializeSeed<'de> for Strict<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Strict<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<Value, A::Error> {
        let mut array = Vec::new();
        while let Some(element) = elements.next_element_seed(self)? {
            array.push(element);
        }
        Ok(Value::Array(array))
    }

    fn visit_map<A: MapAccess<'de>>(self, members: A) -> Result<Value, A::Error> {
        self.members(Map::new(), members)
    }
}
