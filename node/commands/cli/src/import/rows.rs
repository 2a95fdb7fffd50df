//! The rows of a file or of a mongodump archive, with what batching needs to know about them.

use std::io::BufRead;
use std::sync::Arc;

use bytes::Bytes;
use yunbase_transfer::read::{self, Change, Finisher, Message, Refusal, bson_rows};

use super::archive::{Blocks, Step};

/// What the response to an insert holds for an `_id` besides its value, and the size of an `_id` that the node makes.
const REPLY_FRAME_BYTES: usize = 20;
const REPLY_MADE_ID_BYTES: usize = 60;

/// Rows, up to an error that ends the reading.
pub(super) type Rows = Box<dyn Iterator<Item = Result<Row, Refusal>> + Send>;

/// One row.
#[derive(Debug)]
pub(super) struct Row {
    /// From 1.
    pub(super) number: u64,
    /// The line on which a row of a table starts.
    pub(super) line: Option<u64>,
    pub(super) collection: Arc<str>,
    /// The document as BSON, or why the row is invalid.
    pub(super) document: Result<Bytes, Message>,
    pub(super) change: Option<Change>,
    /// The beginning of an invalid row.
    pub(super) text: String,
    /// The memory that the row takes.
    pub(super) size_bytes: usize,
    /// The size of its part of the response to an insert.
    pub(super) reply_bytes: usize,
    /// Where the next row begins.
    pub(super) end_offset: u64,
}

impl Row {
    pub(super) fn new(row: read::Row, collection: Arc<str>) -> Self {
        let (size_bytes, reply_bytes) = match &row.document {
            Ok(bytes) => (
                bytes.len() + row.change.as_ref().map_or(0, Change::size_bytes),
                row.id_bytes.unwrap_or(REPLY_MADE_ID_BYTES) + REPLY_FRAME_BYTES,
            ),
            Err(_) => (row.text.len(), 0),
        };
        Self {
            number: row.number,
            line: row.line,
            collection,
            document: row.document,
            change: row.change,
            text: row.text,
            size_bytes,
            reply_bytes,
            end_offset: row.end_offset,
        }
    }
}

/// The rows of an archive whose prelude has been read from `reader`, except the first `skip`.
pub(super) fn of_archive(
    mut reader: impl BufRead + Send + 'static,
    mut blocks: Blocks,
    finisher: Finisher,
    skip: u64,
) -> Rows {
    let (mut bytes, mut number, mut end_offset) = (Vec::new(), 0, 0);
    let mut next = move || loop {
        let (collection, is_whole) = match blocks.next(&mut reader, &mut bytes)? {
            Step::Document(collection) => (collection, true),
            Step::Cut(collection) => (collection, false),
            Step::End => return Ok(None),
        };
        number += 1;
        // An archive resumes by row number; the offset only shows progress.
        end_offset += bytes.len() as u64;
        if number > skip {
            let finished = if is_whole { finisher.finish(bytes.clone(), false) } else { Err(bson_rows::truncated()) };
            let row = read::Row { end_offset, ..read::Row::new(number, finished, || bson_rows::shown(&bytes)) };
            return Ok(Some(Row::new(row, collection)));
        }
    };
    Box::new(std::iter::from_fn(move || next().transpose()))
}
