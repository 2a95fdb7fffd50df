//! Writes a record as BSON, without an intermediate document.

use bson::spec::ElementType;
use bson::{Bson, doc};

use super::messages;
use super::names::Field;
use super::record::{Cell, Marked, Record};
use super::survey::Reading;
use crate::read::finish::invalid_document;
use crate::read::types::{Fault, Type};
use crate::read::{Message, numbers};

/// What an element takes besides its name and text: a type, a length and two terminators, or a type and a number.
pub(super) const ELEMENT_BYTES: usize = 10;

/// Whether a cell gives a value. Empty text does so only where the value is text.
fn has_value(cell: Cell<&str>, reading: &Reading) -> bool {
    match reading.wanted {
        None | Some(Type::String) => cell != Cell::Empty,
        Some(_) => cell.is_filled(),
    }
}

/// The value of a cell, if it has one.
pub(super) fn value(cell: Cell<&str>, reading: &Reading) -> Result<Option<Bson>, Message> {
    let Reading { wanted, style, name } = reading;
    let value = match (cell, *wanted) {
        _ if !has_value(cell, reading) => return Ok(None),
        (Cell::Empty | Cell::Text(_) | Cell::Guarded(_), None) | (_, Some(Type::String)) => Ok(cell.to_text().into()),
        (Cell::Error(error), _) => return Err(messages::error_cell(name, error)),
        (Cell::Text(text) | Cell::Guarded(text), Some(wanted)) => style.parse(text, wanted),
        (Cell::Number(number), None | Some(Type::Number | Type::Json)) => Ok(numbers::of_cell(number)),
        (Cell::Number(number), Some(Type::Double)) => Ok(Bson::Double(number)),
        (Cell::Number(number), Some(Type::Int)) => {
            numbers::exact_integer(number).map(numbers::narrowed).ok_or(Fault::Invalid)
        }
        (Cell::Number(number), Some(Type::Long)) => {
            numbers::exact_integer(number).map(Bson::Int64).ok_or(Fault::Invalid)
        }
        (Cell::Bool(truth), None) => Ok(Bson::Boolean(truth)),
        (Cell::Date(local), None | Some(Type::Date | Type::Json)) => {
            style.zone.instant(local).map(Bson::DateTime).ok_or(Fault::AmbiguousTime)
        }
        (_, Some(wanted)) => style.parse(&cell.to_text(), wanted),
    };
    let explain = |fault: Fault| fault.message(name, &cell.to_text(), wanted.unwrap_or(Type::Date));
    value.map(Some).map_err(explain)
}

/// Like [`value`], with the type that an export has recorded for the cell, unless the column's type excludes that.
pub(super) fn marked_value(record: &Record, column: usize, reading: &Reading) -> Result<Option<Bson>, Message> {
    let is_integer = matches!(reading.wanted, Some(Type::Int | Type::Long));
    let plain = value(record.cell(column), reading)?;
    Ok(plain.map(|plain| match record.mark(column) {
        Some(Marked::Double) if is_integer => plain,
        _ => record.as_marked(column, plain),
    }))
}

/// Writes the cells of one record.
pub(super) struct Encoder<'a> {
    pub(super) record: &'a Record,
    pub(super) readings: &'a [Reading],
    pub(super) bytes: Vec<u8>,
}

impl Encoder<'_> {
    /// Writes the children of `parent` as a document, in the order of their first filled cells.
    pub(super) fn document(&mut self, parent: &Field) -> Result<(), Message> {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(&[0; 4]);
        if parent.is_interleaved {
            let mut children: Vec<&Field> = parent.children.iter().collect();
            children.sort_by_key(|child| child.columns.iter().find(|column| self.has(**column)));
            children.iter().try_for_each(|child| self.field(child))?;
        } else {
            parent.children.iter().try_for_each(|child| self.field(child))?;
        }
        self.bytes.push(0);
        let length = i32::try_from(self.bytes.len() - start).map_err(invalid_document)?;
        self.bytes[start..start + 4].copy_from_slice(&length.to_le_bytes());
        Ok(())
    }

    fn has(&self, column: usize) -> bool {
        has_value(self.record.cell(column), &self.readings[column])
    }

    fn field(&mut self, field: &Field) -> Result<(), Message> {
        let own = field.column.filter(|column| self.has(*column));
        let is_nested = |column: &usize| Some(*column) != field.column && self.has(*column);
        match (own, field.columns.iter().any(is_nested)) {
            (Some(_), true) => Err(messages::value_and_document(&field.name)),
            (Some(column), false) => self.cell(&field.name, column),
            (None, true) => {
                self.key(ElementType::EmbeddedDocument, &field.name);
                self.document(field)
            }
            (None, false) => Ok(()),
        }
    }

    fn cell(&mut self, name: &str, column: usize) -> Result<(), Message> {
        let (cell, reading) = (self.record.cell(column), &self.readings[column]);
        match (cell, reading.wanted) {
            (Cell::Text(text) | Cell::Guarded(text), None | Some(Type::String)) => self.text(name, text),
            _ => marked_value(self.record, column, reading)?.map_or(Ok(()), |value| self.value(name, value)),
        }
    }

    fn key(&mut self, kind: ElementType, name: &str) {
        self.bytes.push(kind as u8);
        self.bytes.extend_from_slice(name.as_bytes());
        self.bytes.push(0);
    }

    fn text(&mut self, name: &str, text: &str) -> Result<(), Message> {
        let length = i32::try_from(text.len() + 1).map_err(invalid_document)?;
        self.key(ElementType::String, name);
        self.bytes.extend_from_slice(&length.to_le_bytes());
        self.bytes.extend_from_slice(text.as_bytes());
        self.bytes.push(0);
        Ok(())
    }

    fn value(&mut self, name: &str, value: Bson) -> Result<(), Message> {
        self.key(value.element_type(), name);
        match value {
            Bson::Int32(number) => self.bytes.extend(number.to_le_bytes()),
            Bson::Int64(number) => self.bytes.extend(number.to_le_bytes()),
            Bson::Double(number) => self.bytes.extend(number.to_le_bytes()),
            Bson::Boolean(truth) => self.bytes.push(u8::from(truth)),
            Bson::DateTime(date) => self.bytes.extend(date.timestamp_millis().to_le_bytes()),
            other => {
                // The value follows a length, a type and an empty name, and precedes a terminator.
                let wrapped = doc! {"": other}.to_vec().map_err(invalid_document)?;
                self.bytes.extend_from_slice(&wrapped[6..wrapped.len() - 1]);
            }
        }
        Ok(())
    }
}
