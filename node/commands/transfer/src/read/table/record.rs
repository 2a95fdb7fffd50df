//! A row of a table before it has names and types. Its buffers are reused from row to row.

use std::fmt::Write as _;

use bson::Bson;
use jiff::civil::DateTime;

/// The most columns of a table, which is also Excel's limit.
pub(super) const COLUMNS_MAX: usize = 16_384;

/// A cell whose text is a `T`.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Cell<T> {
    Empty,
    /// Text that may stand for a value of another type.
    Text(T),
    /// Text that was marked as such with an apostrophe.
    Guarded(T),
    /// A spreadsheet error, such as `#N/A`.
    Error(T),
    Number(f64),
    Bool(bool),
    Date(DateTime),
}

impl<T> Cell<T> {
    fn map<U>(self, convert: impl FnOnce(T) -> U) -> Cell<U> {
        match self {
            Self::Empty => Cell::Empty,
            Self::Text(text) => Cell::Text(convert(text)),
            Self::Guarded(text) => Cell::Guarded(convert(text)),
            Self::Error(text) => Cell::Error(convert(text)),
            Self::Number(number) => Cell::Number(number),
            Self::Bool(truth) => Cell::Bool(truth),
            Self::Date(date) => Cell::Date(date),
        }
    }
}

impl Cell<&str> {
    /// Whether the cell shows anything.
    pub(super) fn is_filled(&self) -> bool {
        match self {
            Self::Empty => false,
            Self::Text(text) => !text.trim_start().is_empty(),
            _ => true,
        }
    }

    pub(super) fn to_text(self) -> String {
        match self {
            Self::Empty => String::new(),
            Self::Text(text) | Self::Guarded(text) | Self::Error(text) => text.to_owned(),
            Self::Number(number) => number.to_string(),
            Self::Bool(truth) => truth.to_string(),
            Self::Date(date) if date.time() == jiff::civil::Time::midnight() => date.date().to_string(),
            Self::Date(date) => date.to_string(),
        }
    }
}

/// The type of a whole number, as an export records it in the format of its cell.
#[derive(Debug, Clone, Copy)]
pub(super) enum Marked {
    Long,
    Double,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Record {
    /// The text of all cells.
    pub(super) text: String,
    /// The cells, with ranges of `text`.
    pub(super) cells: Vec<Cell<(usize, usize)>>,
    /// The columns whose cells have a recorded type, in ascending order.
    pub(super) marks: Vec<(usize, Marked)>,
    /// The line or sheet row on which the record starts, from 1.
    pub(super) line: u64,
    /// Where the record starts and ends: bytes of the text, or rows of the sheet.
    pub(super) start: u64,
    pub(super) end: u64,
    /// No cell has content. In CSV, `""` is content.
    pub(super) is_blank: bool,
    /// The file ends in this record, without a line end.
    pub(super) is_unterminated: bool,
}

impl Record {
    pub(super) fn cell(&self, column: usize) -> Cell<&str> {
        let cell = self.cells.get(column).copied().unwrap_or(Cell::Empty);
        cell.map(|(start, end)| &self.text[start..end])
    }

    pub(super) fn mark(&self, column: usize) -> Option<Marked> {
        let at = self.marks.binary_search_by_key(&column, |(marked, _)| *marked).ok()?;
        Some(self.marks[at].1)
    }

    /// Gives `value`, which was read from the cell at `column`, the type that is recorded for that cell.
    pub(super) fn as_marked(&self, column: usize, value: Bson) -> Bson {
        match (self.mark(column), &value, self.cell(column)) {
            (Some(Marked::Long), Bson::Int32(number), _) => Bson::Int64(i64::from(*number)),
            (Some(Marked::Double), Bson::Int32(_) | Bson::Int64(_), Cell::Number(number)) => Bson::Double(number),
            _ => value,
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Cell<&str>> {
        (0..self.cells.len()).map(|column| self.cell(column))
    }

    /// Sets the cell at `column`, and adds empty cells before it as needed.
    pub(super) fn put(&mut self, column: usize, cell: Cell<&str>) {
        if self.cells.len() <= column {
            self.cells.resize(column + 1, Cell::Empty);
        }
        self.cells[column] = cell.map(|text| {
            self.text.push_str(text);
            (self.text.len() - text.len(), self.text.len())
        });
    }

    /// Whether the record opens or closes a Markdown code block.
    pub(super) fn is_fence(&self) -> bool {
        let language = self.text.trim().strip_prefix("```").filter(|_| self.cells.len() == 1);
        language.is_some_and(|language| language.chars().all(|next| next.is_ascii_alphabetic()))
    }

    /// The number of cells that show anything.
    pub(super) fn filled(&self) -> usize {
        self.iter().filter(Cell::is_filled).count()
    }

    /// At most `bytes_max` bytes of the record as a line of CSV.
    pub(super) fn shown(&self, separator: char, bytes_max: usize) -> String {
        let mut line = String::new();
        for (column, cell) in self.iter().enumerate() {
            line.extend((column > 0).then_some(separator));
            let text = cell.to_text();
            if text.contains([separator, '"', '\r', '\n']) {
                let _ = write!(line, "\"{}\"", text.replace('"', "\"\""));
            } else {
                line.push_str(&text);
            }
        }
        line[..line.floor_char_boundary(bytes_max)].to_owned()
    }
}

/// The letters of a column in a spreadsheet, given its index from 0.
pub(super) fn column_letters(column: usize) -> String {
    let mut letters = match column / 26 {
        0 => String::new(),
        before => column_letters(before - 1),
    };
    letters.push(char::from(b'A' + (column % 26) as u8));
    letters
}
