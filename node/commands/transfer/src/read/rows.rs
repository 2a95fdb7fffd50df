//! Reads the rows of a file in order, in bounded memory.

use bytes::Bytes;

use super::bson_rows::{self, Next};
use super::json::JsonRows;
use super::table::TableRows;
use super::{Change, Content, Finisher, Message, Plan, Position, Reader, Refusal};

/// How much of the text of an invalid row is kept.
pub(super) const TEXT_BYTES_MAX: usize = 4096;

/// A position between two rows. The default is the start of the file.
#[derive(Debug, Clone, Copy, Default)]
pub struct Place {
    /// The `end_offset` of the row before it.
    pub offset: u64,
    /// The number of rows before it.
    pub rows: u64,
}

/// One row.
#[derive(Debug)]
pub struct Row {
    /// Counts from 1. A row of empty cells is skipped but has a number.
    pub number: u64,
    /// The line or sheet row on which a row of a table starts.
    pub line: Option<u64>,
    /// The document as BSON, or why the row is invalid.
    pub document: Result<Bytes, Message>,
    /// If this is set, it says what to write, and `document` must not be inserted. Otherwise a merge sets the top-level fields
    /// of `document`.
    pub change: Option<Change>,
    /// The beginning of the row if it is invalid, otherwise empty.
    pub text: String,
    /// The approximate size of the document's `_id`, if it has one.
    pub id_bytes: Option<usize>,
    /// Where reading resumes after this row.
    pub end_offset: u64,
}

impl Row {
    /// A row without a line or an offset. `text` is called only if the row is invalid.
    pub fn new(number: u64, finished: Result<(Bytes, Option<usize>), Message>, text: impl FnOnce() -> String) -> Self {
        let (document, id_bytes, text) = match finished {
            Ok((bytes, id_bytes)) => (Ok(bytes), id_bytes, String::new()),
            Err(error) => (Err(error), None, text()),
        };
        Self { number, line: None, change: None, document, text, id_bytes, end_offset: 0 }
    }
}

/// The rows of a file. An error ends the iteration.
pub struct Rows {
    source: Option<Source>,
    finisher: Finisher,
    position: Option<Position>,
    /// Where the reader started for JSON; the end of the last row for BSON.
    offset: u64,
    number: u64,
    text: Vec<u8>,
}

enum Source {
    Json(JsonRows<Reader>),
    Bson(Reader),
    Table(Box<TableRows>),
}

impl Rows {
    pub(super) fn new(plan: &Plan, finisher: Finisher, place: Place) -> Result<Self, Refusal> {
        let mut offset = place.offset;
        let source = match &plan.content {
            Content::Json(json) => {
                offset = offset.max(json.start);
                Source::Json(json.rows(plan.text.open(offset)?))
            }
            Content::Bson => Source::Bson(plan.text.open(offset)?),
            Content::Table(table) => Source::Table(Box::new(table.rows(&plan.text, offset)?)),
        };
        let has_file_offsets = plan.text.is_verbatim() && plan.findings.sheet.is_none();
        Ok(Self {
            source: Some(source),
            finisher,
            position: (!has_file_offsets).then(|| plan.text.input.position()),
            offset,
            number: place.rows,
            text: Vec::new(),
        })
    }

    /// How far the file has been read, if the offsets of rows are not offsets in the file.
    pub fn position(&self) -> Option<Position> {
        self.position.clone()
    }

    fn read(&mut self) -> Result<Option<Row>, Refusal> {
        let text = &mut self.text;
        self.number += 1;
        match &mut self.source {
            None => Ok(None),
            Some(Source::Table(table)) => table.read(&self.finisher),
            Some(Source::Json(json)) => Ok(json.read(text)?.map(|read| {
                let finished = read.and_then(|read| self.finisher.finish(read.bytes, read.is_plain));
                let shown = || {
                    let text = &text[..text.len().min(TEXT_BYTES_MAX)];
                    String::from_utf8_lossy(text).trim_end().to_owned()
                };
                Row { end_offset: self.offset + json.count(), ..Row::new(self.number, finished, shown) }
            })),
            Some(Source::Bson(reader)) => {
                text.clear();
                let finished = match bson_rows::read_document(reader, text)? {
                    Next::Value => self.finisher.finish(text.clone(), false),
                    Next::Cut => Err(bson_rows::truncated()),
                    Next::End => return Ok(None),
                };
                self.offset += text.len() as u64;
                Ok(Some(Row { end_offset: self.offset, ..Row::new(self.number, finished, || bson_rows::shown(text)) }))
            }
        }
    }
}

impl Iterator for Rows {
    type Item = Result<Row, Refusal>;

    fn next(&mut self) -> Option<Self::Item> {
        let row = self.read().transpose();
        if !matches!(row, Some(Ok(_))) {
            self.source = None;
        }
        row
    }
}
