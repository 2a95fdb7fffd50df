//! The types that a field has in a collection, and the conversion of a cell to one of them.

use bson::Bson;
use bson::spec::ElementType;

use super::pattern::Pattern;
use super::{Column, messages};
use crate::read::table::messages::digits_lost;
use crate::read::table::record::Cell;
use crate::read::types::{Fault, Style, Type, evident_bool};
use crate::read::{Decimal, Refusal, json, numbers};

/// The kind of all numbers: JavaScript stores 12 as an integer and 12.5 as a double in the same field.
pub(super) const NUMBER: ElementType = ElementType::Double;

/// The types of the values of a field, apart from null.
#[derive(Debug, Default)]
pub(super) struct Kinds {
    kinds: Vec<ElementType>,
    number_types: Vec<ElementType>,
    /// Apps store `""` for a missing value of any type, so it counts only if there is nothing else.
    has_empty_text: bool,
    /// The way in which all other texts write a date or a time, if they do.
    pattern: Option<Pattern>,
}

pub(super) fn kind_of(value: &Bson) -> ElementType {
    as_double(value).map_or(value.element_type(), |_| NUMBER)
}

pub(super) fn name_of(kind: ElementType) -> &'static str {
    match kind {
        ElementType::String => "string",
        NUMBER => "number",
        ElementType::Boolean => "bool",
        ElementType::DateTime => "date",
        ElementType::ObjectId => "objectid",
        ElementType::Array => "array",
        ElementType::EmbeddedDocument => "object",
        _ => "json",
    }
}

impl Kinds {
    pub(super) fn add(&mut self, value: &Bson) {
        let kind = kind_of(value);
        if let Some(text) = value.as_str().filter(|text| !text.is_empty()) {
            self.pattern = match &self.pattern {
                Some(pattern) => Pattern::of(text).and_then(|own| pattern.joined(&own)),
                None if self.kinds.contains(&kind) => None,
                None => Pattern::of(text),
            };
        }
        if value.as_str() == Some("") {
            self.has_empty_text = true;
        } else if kind != ElementType::Null && !self.kinds.contains(&kind) {
            self.kinds.push(kind);
        }
        if kind == NUMBER && !self.number_types.contains(&value.element_type()) {
            self.number_types.push(value.element_type());
        }
    }

    fn all(&self) -> &[ElementType] {
        match self.kinds.as_slice() {
            [] if self.has_empty_text => &[ElementType::String],
            kinds => kinds,
        }
    }

    pub(super) fn pattern(&self) -> Option<&Pattern> {
        self.pattern.as_ref()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all().is_empty()
    }

    pub(super) fn has_other_than(&self, kind: ElementType) -> bool {
        self.all().iter().any(|other| *other != kind)
    }

    pub(super) fn has_text(&self) -> bool {
        self.all().contains(&ElementType::String)
    }

    pub(super) fn has_numbers(&self) -> bool {
        self.kinds.contains(&NUMBER)
    }

    pub(super) fn has_dates(&self) -> bool {
        self.kinds.contains(&ElementType::DateTime)
    }

    /// The name for [`crate::read::Column`].
    pub(super) fn type_name(&self) -> &'static str {
        match self.all() {
            [ElementType::Array | ElementType::EmbeddedDocument] => "json",
            [kind] => name_of(*kind),
            _ => "mixed",
        }
    }

    pub(super) fn names(&self) -> String {
        let names: Vec<&str> = self.all().iter().copied().map(name_of).collect();
        names.join("/")
    }
}

/// The value of an edited or new cell, which replaces `old`.
pub(super) fn convert(cell: Cell<&str>, line: u64, old: Option<&Bson>, column: &Column) -> Result<Bson, Refusal> {
    let (text, name, kinds) = (cell.to_text(), &column.name, &column.kinds);
    let is_rounded = match cell {
        Cell::Number(number) => (1e15..1e32).contains(&number.abs()),
        _ => !column.is_sheet && is_abbreviated(&text),
    };
    if is_rounded {
        return Err(digits_lost(line, name, &text));
    }
    let mismatch = || messages::type_mismatch(line, name, &text, &kinds.names());
    if text == "null" && (column.is_json || !kinds.has_text()) {
        return Ok(Bson::Null);
    }
    let mut readings = Vec::new();
    for kind in kinds.all() {
        match read_as(cell, &text, *kind, column) {
            Ok(value) => readings.push(value),
            Err(Fault::Invalid) => {}
            Err(fault) => return Err(fault.message(name, &text, Type::String).at_line(line)),
        }
    }
    if readings.len() > 1 {
        let preferred = preferred(cell, old, column);
        readings.retain(|value| Some(kind_of(value)) == preferred);
        if readings.is_empty() {
            return Err(messages::type_ambiguous(line, name, &text, &kinds.names()));
        }
    }
    let mut value = readings.pop().ok_or_else(mismatch)?;
    // Extended JSON may state the types of its numbers.
    if !text.contains("\"$number") {
        match (old, kinds.number_types.as_slice()) {
            (Some(old), _) if kind_of(old) == kind_of(&value) => keep_number_types(&mut value, old),
            (_, [only]) => set_number_type(&mut value, *only),
            _ => {}
        }
    }
    Ok(value)
}

/// The kind of a cell that can be read as several of the kinds of its field.
fn preferred(cell: Cell<&str>, old: Option<&Bson>, column: &Column) -> Option<ElementType> {
    let is_only_text = |text: &str| {
        let mut others = column.kinds.all().iter().filter(|kind| **kind != ElementType::String);
        others.all(|kind| read_as(Cell::Text(text), text, *kind, column).is_err())
    };
    // The change from "sold out" to 12 does not say that 12 is text, as the change from "11" does.
    let old = old.filter(|old| **old != Bson::Null && !old.as_str().is_some_and(is_only_text));
    let inferred = column.inferred.as_ref().map(|inferred| inferred.kind);
    match (cell, old) {
        (Cell::Number(_), _) => Some(NUMBER),
        (Cell::Bool(_), _) => Some(ElementType::Boolean),
        (Cell::Date(_), _) => Some(ElementType::DateTime),
        (Cell::Guarded(_), _) => Some(ElementType::String),
        _ if inferred.is_some_and(|kind| column.kinds.all().contains(&kind)) => inferred,
        (_, Some(old)) => Some(kind_of(old)),
        (_, None) => column.infers.then_some(ElementType::String),
    }
}

fn read_as(cell: Cell<&str>, text: &str, kind: ElementType, column: &Column) -> Result<Bson, Fault> {
    let style = &column.style;
    // Text may be typed without quotes in a column of Extended JSON too.
    let is_bare_text =
        || json::cell(text).is_none_or(|value| value.as_str().is_none() && column.kinds.all().len() == 1);
    let plain = match (kind, cell) {
        (ElementType::String, _) if !column.is_json || is_bare_text() => Ok(text.into()),
        (NUMBER, Cell::Number(number)) => Ok(numbers::of_cell(number)),
        (NUMBER, _) if is_padded(text.trim()) && column.is_sheet && matches!(cell, Cell::Guarded(_)) => {
            // The zeros are only the format of a number cell.
            style.parse(text, Type::Int)
        }
        (NUMBER, _) => number(text, style),
        (ElementType::Boolean, _) if column.kinds.all().len() > 1 => {
            evident_bool(text.trim()).map(Bson::Boolean).ok_or(Fault::Invalid)
        }
        (ElementType::Boolean, _) => style.parse(text, Type::Bool),
        (ElementType::DateTime, _) => style.parse(text, Type::Date),
        (ElementType::ObjectId, _) => style.parse(text, Type::ObjectId),
        _ => Err(Fault::Invalid),
    };
    plain.or_else(|fault| json::cell(text).filter(|value| kind_of(value) == kind).ok_or(fault))
}

/// `text` as a number, unless that would drop a digit.
pub(super) fn number(text: &str, style: &Style) -> Result<Bson, Fault> {
    let text = numbers::cleaned(text.trim());
    let read = |mark| numbers::normalized(&text, style.decimal.unwrap_or(mark));
    match (read(Decimal::Point), read(Decimal::Comma)) {
        (Some(one), Some(other)) if one != other => Err(Fault::AmbiguousNumber),
        (one, other) => one
            .or(other)
            .filter(|number| !is_padded(number) && !json::loses_digits(number))
            .and_then(|number| numbers::value(&number))
            .ok_or(Fault::Invalid),
    }
}

/// Whether `text` starts like `007`.
pub(super) fn is_padded(text: &str) -> bool {
    matches!(text.as_bytes(), [b'0', b'0'..=b'9', ..])
}

/// Whether `text` is like `1.10101E+17`, which is how a spreadsheet shortens a number of 12 or more digits.
pub(super) fn is_abbreviated(text: &str) -> bool {
    text.split_once("E+").is_some_and(|(mantissa, exponent)| {
        mantissa.replace(',', ".").parse::<f64>().is_ok()
            && exponent.parse::<u16>().is_ok_and(|exponent| exponent >= 11)
    })
}

pub(super) fn as_double(value: &Bson) -> Option<f64> {
    match value {
        Bson::Int32(number) => Some(f64::from(*number)),
        Bson::Int64(number) => Some(*number as f64),
        _ => value.as_f64(),
    }
}

fn as_integer(value: &Bson) -> Option<i64> {
    value.as_i64().or_else(|| numbers::exact_integer(as_double(value)?))
}

pub(super) fn same_number(one: &Bson, other: &Bson) -> bool {
    as_integer(one) == as_integer(other) && as_double(one) == as_double(other)
}

/// Gives a number the type `wanted` if that holds it exactly.
fn set_number_type(value: &mut Bson, wanted: ElementType) {
    let converted = match wanted {
        ElementType::Double => as_double(value).map(Bson::Double),
        ElementType::Int64 => as_integer(value).map(Bson::Int64),
        ElementType::Int32 => as_integer(value).map(numbers::narrowed),
        _ => None,
    };
    if let Some(converted) = converted.filter(|converted| same_number(converted, value)) {
        *value = converted;
    }
}

/// Gives each number in `value` the type of the number at the same place in `old`.
fn keep_number_types(value: &mut Bson, old: &Bson) {
    match (value, old) {
        (Bson::Document(fields), Bson::Document(old)) => {
            for (name, value) in fields.iter_mut() {
                if let Some(old) = old.get(name) {
                    keep_number_types(value, old);
                }
            }
        }
        (Bson::Array(elements), Bson::Array(old)) => {
            for (value, old) in elements.iter_mut().zip(old) {
                keep_number_types(value, old);
            }
        }
        (value, old) => set_number_type(value, old.element_type()),
    }
}
