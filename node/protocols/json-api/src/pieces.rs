//! Parses JSON objects and arrays one member at a time. Each value is returned as its source text, so only the converted
//! result is kept in memory.

use std::borrow::Cow;
use std::fmt;

use serde::Deserialize;
use serde::de::{Deserializer as _, Error as _, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

/// What is wrong with a request, and where.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Invalid {
    place: String,
    reason: String,
}

impl Invalid {
    pub(super) fn new(reason: impl fmt::Display) -> Self {
        Self { place: String::new(), reason: reason.to_string() }
    }

    /// Prefixes the error's path with `outer`.
    pub(super) fn inside(mut self, outer: impl fmt::Display) -> Self {
        self.place = match self.place.as_str() {
            "" => outer.to_string(),
            place => format!("{outer}.{place}"),
        };
        self
    }
}

impl fmt::Display for Invalid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.place.as_str() {
            "" => f.write_str(&self.reason),
            place => write!(f, "`{place}`: {}", self.reason),
        }
    }
}

/// Calls `each` with the name and the value of every member of an object.
pub(super) fn members<'a>(
    text: &'a str,
    each: impl FnMut(Cow<'a, str>, &'a str) -> Result<(), Invalid>,
) -> Result<(), Invalid> {
    let mut refusal = None;
    let mut json = serde_json::Deserializer::from_str(text);
    let visitor = Members { each, refusal: &mut refusal };
    let outcome = json.deserialize_map(visitor).and_then(|()| json.end());
    refused(outcome, refusal)
}

/// Calls `each` with the index and the value of every element of an array.
pub(super) fn elements<'a>(
    text: &'a str,
    each: impl FnMut(usize, &'a str) -> Result<(), Invalid>,
) -> Result<(), Invalid> {
    let mut refusal = None;
    let mut json = serde_json::Deserializer::from_str(text);
    let visitor = Elements { each, refusal: &mut refusal };
    let outcome = json.deserialize_seq(visitor).and_then(|()| json.end());
    refused(outcome, refusal)
}

/// Returns the callback's error, which serde's errors cannot carry, or else the syntax error.
fn refused(outcome: serde_json::Result<()>, refusal: Option<Invalid>) -> Result<(), Invalid> {
    refusal.map_or_else(|| outcome.map_err(Invalid::new), Err)
}

struct Members<'r, F> {
    each: F,
    refusal: &'r mut Option<Invalid>,
}

#[derive(Deserialize)]
struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

impl<'de, F> Visitor<'de> for Members<'_, F>
where
    F: FnMut(Cow<'de, str>, &'de str) -> Result<(), Invalid>,
{
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<(), A::Error> {
        while let Some(Name(name)) = map.next_key()? {
            let value: &'de RawValue = map.next_value()?;
            if let Err(refusal) = (self.each)(name, value.get()) {
                *self.refusal = Some(refusal);
                return Err(A::Error::custom("refused"));
            }
        }
        Ok(())
    }
}

struct Elements<'r, F> {
    each: F,
    refusal: &'r mut Option<Invalid>,
}

impl<'de, F> Visitor<'de> for Elements<'_, F>
where
    F: FnMut(usize, &'de str) -> Result<(), Invalid>,
{
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut sequence: A) -> Result<(), A::Error> {
        let mut index = 0;
        while let Some(value) = sequence.next_element::<&'de RawValue>()? {
            if let Err(refusal) = (self.each)(index, value.get()) {
                *self.refusal = Some(refusal);
                return Err(A::Error::custom("refused"));
            }
            index += 1;
        }
        Ok(())
    }
}
