//! Parses JSON for the conversion of strings to objects and arrays.

use std::collections::BTreeMap;

use bson::raw::CString;
use bson::{RawArrayBuf, RawBson, RawDocumentBuf};

use super::{Budget, refused, size_of};
use crate::error::{Error, Result};
use crate::limits::NESTING_DEPTH_MAX;
use crate::value::arithmetic::integer_result;

/// Parses one JSON value. Each value takes one step of the budget.
pub(super) fn parse(name: &str, text: &str, budget: &mut Budget) -> Result<RawBson> {
    let mut reader = Reader { name, length: text.len(), rest: text, budget };
    let value = reader.value(1)?;
    reader.skip_space();
    if reader.rest.is_empty() { Ok(value) } else { Err(reader.invalid()) }
}

struct Reader<'a> {
    name: &'a str,
    length: usize,
    rest: &'a str,
    budget: &'a mut Budget,
}

impl Reader<'_> {
    fn invalid(&self) -> Error {
        refused(format!(
            "'{}' cannot parse the string near byte {}; pass valid JSON of at most {NESTING_DEPTH_MAX} levels",
            self.name,
            self.length - self.rest.len()
        ))
    }

    fn skip_space(&mut self) {
        self.rest = self.rest.trim_start_matches([' ', '\t', '\n', '\r']);
    }

    fn eat(&mut self, token: &str) -> bool {
        self.skip_space();
        let rest = self.rest.strip_prefix(token);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn expect(&mut self, token: &str) -> Result<()> {
        if self.eat(token) { Ok(()) } else { Err(self.invalid()) }
    }

    fn value(&mut self, depth: usize) -> Result<RawBson> {
        self.budget.take(1, 0)?;
        let may_nest = depth <= NESTING_DEPTH_MAX;
        Ok(if may_nest && self.eat("{") {
            RawBson::Document(self.object(depth)?)
        } else if may_nest && self.eat("[") {
            RawBson::Array(self.array(depth)?)
        } else if self.eat("\"") {
            RawBson::String(self.string().ok_or_else(|| self.invalid())?)
        } else if self.eat("true") {
            RawBson::Boolean(true)
        } else if self.eat("false") {
            RawBson::Boolean(false)
        } else if self.eat("null") {
            RawBson::Null
        } else {
            self.number().ok_or_else(|| self.invalid())?
        })
    }

    /// A repeated name keeps its first position and its last value.
    fn object(&mut self, depth: usize) -> Result<RawDocumentBuf> {
        let mut fields: Vec<(CString, RawBson)> = Vec::new();
        let mut positions = BTreeMap::new();
        let mut bytes = 0;
        while !self.eat("}") {
            if !fields.is_empty() {
                self.expect(",")?;
            }
            self.expect("\"")?;
            let name = self.string().ok_or_else(|| self.invalid())?;
            let key = CString::try_from(name.as_str()).map_err(|_| self.invalid())?;
            self.expect(":")?;
            let value = self.value(depth + 1)?;
            bytes += size_of(&value);
            self.budget.check(bytes)?;
            let position = *positions.entry(name).or_insert(fields.len());
            match fields.get_mut(position) {
                Some(field) => field.1 = value,
                None => fields.push((key, value)),
            }
        }
        Ok(RawDocumentBuf::from_iter(fields))
    }

    fn array(&mut self, depth: usize) -> Result<RawArrayBuf> {
        let mut array = RawArrayBuf::new();
        while !self.eat("]") {
            if !array.is_empty() {
                self.expect(",")?;
            }
            array.push(self.value(depth + 1)?);
            self.budget.check(array.as_bytes().len())?;
        }
        Ok(array)
    }

    fn next(&mut self) -> Option<char> {
        let mut chars = self.rest.chars();
        let next = chars.next();
        self.rest = chars.as_str();
        next
    }

    /// Reads a string after its opening quote.
    fn string(&mut self) -> Option<String> {
        let mut text = String::new();
        loop {
            text.push(match self.next()? {
                '"' => return Some(text),
                '\\' => match self.next()? {
                    plain @ ('"' | '\\' | '/') => plain,
                    'b' => '\u{8}',
                    'f' => '\u{c}',
                    'n' => '\n',
                    'r' => '\r',
                    't' => '\t',
                    'u' => self.code_point()?,
                    _ => return None,
                },
                '\0'..' ' => return None,
                plain => plain,
            });
        }
    }

    /// Reads the digits of a `\u` escape, and the second half of a surrogate pair.
    fn code_point(&mut self) -> Option<char> {
        let first = self.code_unit()?;
        char::from_u32(first.into()).or_else(|| {
            self.rest = self.rest.strip_prefix("\\u")?;
            char::decode_utf16([first, self.code_unit()?]).next()?.ok()
        })
    }

    fn code_unit(&mut self) -> Option<u16> {
        (0..4).try_fold(0, |unit, _| Some(unit << 4 | self.next()?.to_digit(16)? as u16))
    }

    /// An integer takes the narrowest type that holds it.
    fn number(&mut self) -> Option<RawBson> {
        let is_digit = |next: char| next.is_ascii_digit();
        let rest = self.rest.trim_start_matches(|next| is_digit(next) || "+-.eE".contains(next));
        let text = &self.rest[..self.rest.len() - rest.len()];
        let digits = text.strip_prefix('-').unwrap_or(text);
        let has_leading_zero = digits.strip_prefix('0').is_some_and(|rest| rest.starts_with(is_digit));
        if has_leading_zero || !digits.split('.').all(|part| part.starts_with(is_digit)) {
            return None;
        }
        let number = match text.parse() {
            Ok(integer) => integer_result(integer, true),
            Err(_) => RawBson::Double(text.parse().ok().filter(|v: &f64| v.is_finite())?),
        };
        self.rest = rest;
        Some(number)
    }
}
