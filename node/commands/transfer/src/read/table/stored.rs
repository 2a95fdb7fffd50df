//! Reads a table against the documents of the collection that it is imported into.
//!
//! A cell that shows the stored value gives exactly that value, and any other cell takes the type of its field. The table
//! is read once to learn the types and once to check every cell, so a cell that does not fit refuses the whole file.
//! If a workbook has a base, "stored" means as it was at the export.
//! A declared type takes precedence. So does an inferred one, except in a merge, and for `_id`, by which rows find their documents.

mod assemble;
mod base;
#[cfg(test)]
mod base_tests;
mod check;
mod compare;
mod ids;
mod kinds;
mod learn;
mod lookup;
mod messages;
mod moment;
mod new_rows;
mod pattern;
#[cfg(test)]
mod spelling_tests;
#[cfg(test)]
mod tests;

use bson::spec::ElementType;
use bson::{Bson, Document};

use super::delimited::is_guarded;
use super::record::{Cell, Record};
use super::survey::Reading;
use super::{TablePlan, encode};
use crate::base::{Header, value_at};
use crate::read::finish::invalid_document;
use crate::read::types::Style;
use crate::read::{Destination, Existing, Message, Reformatted, Refusal, Zone};
pub(super) use base::Base;
use compare::Likeness;
use ids::IdForms;
use kinds::Kinds;
pub(super) use learn::Sample;
pub(super) use lookup::{Pair, Pairs, key};
pub(super) use new_rows::NewRows;
use pattern::Fit;

/// What is known about the fields of a table in its destination.
pub(super) struct Matcher {
    destination: Destination,
    /// One for each column of the table, and one more for `_id` with `--id-field`.
    columns: Vec<Column>,
    /// The index of `_id` in `columns`.
    id: Option<usize>,
    id_forms: IdForms,
    base: Option<Base>,
    /// `--ignore-base` is set.
    pub(super) ignores_base: bool,
    reformatted: Option<Reformatted>,
    /// The apostrophes of an export are still there, although the byte order mark is not.
    has_guards: bool,
    /// The file has an empty cell without quotes, so `""` is deliberate.
    has_empty_cells: bool,
    /// A column name or a cell that is not ASCII is stored as it was read.
    pub(super) confirms_encoding: bool,
    /// The zone of `--timezone`.
    given_zone: Option<Zone>,
}

struct Column {
    /// The index of the cell in a record.
    index: usize,
    name: String,
    path: Vec<String>,
    /// Set if `--types` names the column.
    declared: Option<Reading>,
    kinds: Kinds,
    /// The kind other than text that inference gives the column, if it was asked for.
    inferred: Option<Inferred>,
    /// Inference also converts values of another kind. A merge keeps the stored types.
    converts: bool,
    /// `--infer-types` is set, so a column without an inferred kind is text.
    infers: bool,
    /// The cells are Extended JSON, so text is in quotes.
    is_json: bool,
    is_sheet: bool,
    /// The zone of `style` is the one that the export recorded.
    is_zone_certain: bool,
    style: Style,
}

/// How a column would be read in an empty collection.
struct Inferred {
    kind: ElementType,
    reading: Reading,
}

/// What a cell stands for.
enum Meaning<'a> {
    /// The stored value, or its absence.
    Unchanged(Option<&'a Bson>),
    /// The same, although a spreadsheet has rewritten the cell.
    Restored(Option<&'a Bson>),
    /// Nothing, although a value is stored.
    Cleared,
    Edited(Bson),
    /// An edited date or time, written like the other texts of its field.
    Respelled(Bson),
    /// One that cannot be written that way.
    Misfit(Bson),
    /// What it would be in an empty collection.
    Plain,
}

impl Meaning<'_> {
    fn into_value(self, record: &Record, column: usize, reading: &Reading) -> Result<Option<Bson>, Message> {
        match self {
            Self::Unchanged(value) | Self::Restored(value) => Ok(value.cloned()),
            Self::Cleared => Ok(None),
            Self::Edited(value) | Self::Respelled(value) | Self::Misfit(value) => Ok(Some(value)),
            Self::Plain => encode::marked_value(record, column, reading),
        }
    }
}

impl Column {
    fn is_typed(&self) -> bool {
        self.declared.is_none() && !self.kinds.is_empty()
    }

    /// The inferred reading, if the field would give `cell` another kind.
    fn conversion(&self, cell: Cell<&str>, stored: Option<&Document>) -> Option<&Reading> {
        let Inferred { kind, reading } = self.inferred.as_ref().filter(|_| self.converts)?;
        let old = stored.and_then(|document| self.value(document));
        let is_converted = cell.is_filled()
            && !matches!(cell, Cell::Error(_))
            && self.kinds.has_other_than(*kind)
            && old.is_none_or(|old| kinds::kind_of(old) != *kind)
            && !stored.is_some_and(|document| self.leads_into_array(document));
        is_converted.then_some(reading)
    }

    fn value<'a>(&self, document: &'a Document) -> Option<&'a Bson> {
        value_at(document, &self.path)
    }

    /// Whether a parent of the field is neither a document nor null.
    fn leads_into_value(&self, document: &Document) -> bool {
        (1..self.path.len())
            .filter_map(|end| value_at(document, &self.path[..end]))
            .any(|parent| !matches!(parent, Bson::Document(_) | Bson::Null))
    }

    fn leads_into_array(&self, document: &Document) -> bool {
        (1..self.path.len()).any(|end| matches!(value_at(document, &self.path[..end]), Some(Bson::Array(_))))
    }
}

impl Matcher {
    /// Whether the collection decides the type of a column.
    pub(super) fn is_typed(&self, column: usize) -> bool {
        self.columns[column].is_typed()
    }

    pub(super) fn existing(&self) -> Existing {
        self.destination.existing
    }

    pub(super) fn base_header(&self) -> Option<&Header> {
        self.base.as_ref().map(|base| &base.header)
    }

    /// Whether every field has a base.
    pub(super) fn has_whole_base(&self) -> bool {
        self.base_header().is_some_and(|header| header.paths.is_empty())
    }

    /// The document of a row as BSON, and whether it has its final `_id`.
    pub(super) fn encode(&self, pair: &Pair, plan: &TablePlan) -> Result<(Vec<u8>, bool), Message> {
        let (record, stored) = (&pair.record, pair.stored.clone()?);
        let mut values = Vec::with_capacity(self.columns.len());
        for (index, column) in self.columns.iter().enumerate() {
            let meaning = self.meaning(index, record, stored.as_deref())?;
            values.push(meaning.into_value(record, column.index, &plan.readings[column.index])?);
        }
        let new_row = plan.new_rows.get(record.line);
        let id = self.id.and_then(|index| values[index].clone()).or_else(|| new_row.map(|row| row.id().into()));
        let mut document = assemble::row(&plan.root, &mut values, stored.as_deref())?;
        let has_id = id.is_some();
        if let Some(id) = id {
            document.insert("_id", id);
        }
        Ok((document.to_vec().map_err(invalid_document)?, has_id))
    }

    fn meaning<'a>(&self, index: usize, record: &Record, stored: Option<&'a Document>) -> Result<Meaning<'a>, Refusal> {
        let column = &self.columns[index];
        if column.declared.is_some() {
            return Ok(Meaning::Plain);
        }
        let cell = record.cell(column.index);
        let mut meaning = self.read(column, cell, record.line, stored);
        let is_kept = self.reformatted == Some(Reformatted::Keep) && matches!(meaning, Ok(Meaning::Restored(_)));
        if !is_kept
            && Some(index) != self.id
            && let Some(reading) = column.conversion(cell, stored)
        {
            let value = encode::value(cell, reading).map_err(|fault| fault.at_line(record.line));
            meaning = value.map(|value| value.map_or(Meaning::Cleared, Meaning::Edited));
        }
        if stored.is_none()
            && let Ok(Meaning::Edited(value)) = &mut meaning
        {
            *value = record.as_marked(column.index, std::mem::take(value));
        }
        // A row that will not be written must not stop the others.
        let is_unused = stored.is_some() && self.destination.existing == Existing::Keep;
        match meaning {
            Err(_) if is_unused && Some(index) != self.id => Ok(Meaning::Plain),
            meaning => meaning,
        }
    }

    fn read<'a>(
        &self,
        column: &Column,
        cell: Cell<&str>,
        line: u64,
        stored: Option<&'a Document>,
    ) -> Result<Meaning<'a>, Refusal> {
        let old = stored.and_then(|document| column.value(document));
        let is_void = matches!(old, None | Some(Bson::Null));
        let takes_text = column.kinds.is_empty() || column.kinds.has_text();
        let is_blank = cell == Cell::Empty || !(cell.is_filled() || takes_text);
        let likeness = match old {
            _ if is_blank && is_void => Likeness::Same,
            // Some programs quote every cell.
            _ if cell == Cell::Text("") && is_void && stored.is_some() && !self.has_empty_cells => {
                Likeness::Reformatted
            }
            Some(old) => compare::likeness(cell, old, column),
            None => Likeness::Different,
        };
        if let Some(Bson::DateTime(old)) = old
            && self.given_zone.is_none()
            && !column.is_zone_certain
            && compare::is_in_other_zone(&cell.to_text(), *old, column)
        {
            return Err(messages::zone_unknown(line, &column.name, &cell.to_text(), &column.style.zone.name()));
        }
        match (likeness, self.reformatted) {
            (Likeness::Exact | Likeness::Same, _) => return Ok(Meaning::Unchanged(old)),
            (Likeness::Different, _) | (_, Some(Reformatted::Import)) => {}
            (Likeness::Close, _) | (_, Some(Reformatted::Keep)) => {
                return Ok(Meaning::Restored(old));
            }
            (Likeness::Reformatted, None) => {
                let old = compare::exported(old.unwrap_or(&Bson::Null));
                return Err(messages::cell_reformatted(line, &column.name, &cell.to_text(), &old));
            }
        }
        if is_blank {
            return Ok(Meaning::Cleared);
        }
        if stored.is_some_and(|document| column.leads_into_array(document)) {
            return Err(messages::path_into_array(line, &column.name));
        }
        let cell = match cell {
            Cell::Error(_) => return Ok(Meaning::Plain),
            _ if column.kinds.is_empty() => return Ok(Meaning::Plain),
            Cell::Text(text) if self.has_guards && is_guarded(text) => Cell::Guarded(&text[1..]),
            cell => cell,
        };
        if let (Cell::Date(local), Some(given)) = (cell, &self.given_zone)
            && given.instant(local) != column.style.zone.instant(local)
        {
            return Err(messages::zone_differs(line, &column.name, &column.style.zone.name()));
        }
        let value = kinds::convert(cell, line, old, column)?;
        let fit = match (value.as_str(), column.kinds.pattern()) {
            _ if self.reformatted == Some(Reformatted::Import) => Fit::AsTyped,
            (Some(text), Some(pattern)) => pattern.fit(text, column.style.order),
            _ => Fit::AsTyped,
        };
        Ok(match fit {
            Fit::AsTyped => Meaning::Edited(value),
            Fit::Respelled(text) => Meaning::Respelled(text.into()),
            Fit::Misfit => Meaning::Misfit(value),
        })
    }
}
