//! Skips the rows of units below a header, and asks about a first row that may be one.

use super::header::is_value;
use super::messages;
use super::record::{Cell, Record};
use super::survey::Survey;
use crate::read::{Decimal, Options, Refusal, numbers};

/// A column with text in the first row, and so far only numbers, dates or booleans below it.
struct Suspect {
    column: usize,
    text: String,
    has_values: bool,
}

/// What the first pass has seen of the rows below the header.
pub(super) struct Units {
    rows_to_skip: u8,
    /// The line of the last skipped row, or 0.
    pub(super) skipped_line: u64,
    /// The next row is the first, and no option says what it is.
    awaits_first: bool,
    first_line: u64,
    suspects: Vec<Suspect>,
}

impl Units {
    pub(super) fn new(has_header: bool, options: &Options) -> Self {
        Self {
            rows_to_skip: options.unit_rows.unwrap_or(0),
            skipped_line: 0,
            awaits_first: has_header && options.unit_rows.is_none(),
            first_line: 0,
            suspects: Vec::new(),
        }
    }

    /// Whether `--unit-rows` skips the next row that has content.
    pub(super) fn skips(&mut self, record: &Record) -> bool {
        let is_skipped = self.rows_to_skip > 0;
        if is_skipped {
            self.rows_to_skip -= 1;
            self.skipped_line = record.line;
        }
        is_skipped
    }

    /// Looks at the next row of data.
    pub(super) fn add(&mut self, record: &Record, surveys: &[Survey]) {
        if std::mem::take(&mut self.awaits_first) {
            self.first_line = record.line;
            self.suspects = suspects(record, surveys);
            return;
        }
        self.suspects.retain_mut(|suspect| {
            let cell = record.cell(suspect.column);
            suspect.has_values |= cell.is_filled();
            !cell.is_filled() || is_number_or_date(cell)
        });
    }

    /// Only the author knows whether such a row is data.
    pub(super) fn conclude(&self, surveys: &[Survey]) -> Result<(), Refusal> {
        match self.suspects.iter().find(|suspect| suspect.has_values) {
            Some(suspect) => Err(messages::units_row(self.first_line, &surveys[suspect.column].name, &suspect.text)),
            None => Ok(()),
        }
    }
}

/// The cells of text in the first row. A row with a number, a date or an `_id` is data, and a declared column checks its own cells.
fn suspects(first: &Record, surveys: &[Survey]) -> Vec<Suspect> {
    let has_id = surveys.iter().zip(first.iter()).any(|(survey, cell)| survey.name == "_id" && cell.is_filled());
    if has_id || first.iter().any(is_number_or_date) {
        return Vec::new();
    }
    let suspect = |column: usize| match first.cell(column) {
        Cell::Text(text) if !text.trim().is_empty() && surveys[column].declared.is_none() => {
            Some(Suspect { column, text: text.to_owned(), has_values: false })
        }
        _ => None,
    };
    (0..surveys.len()).filter_map(suspect).collect()
}

/// Amounts such as `¥12` count as numbers.
fn is_number_or_date(cell: Cell<&str>) -> bool {
    is_value(cell)
        || matches!(cell, Cell::Text(text) if numbers::normalized(&numbers::cleaned(text.trim()), Decimal::Point).is_some())
}
