//! Splits UTF-8 JSON text into documents, whatever its layout.
//!
//! [`inspect`] finds the documents and refuses a file whose enclosing array or object is damaged. [`JsonPlan::rows`] then
//! reads them from the start or from the end of any row.

mod cursor;
mod detect;
mod extended;
pub(super) mod messages;
mod numbers;
mod outline;
mod rewrite;
mod sequence;
#[cfg(test)]
pub(super) mod tests;
mod transcode;

use std::io::{self, BufRead};

use bson::{Bson, Document};
use clap::{Args, ValueEnum};
use serde::{Deserialize, Serialize};

use super::products::{self, Product, Seen};
use cursor::{Cursor, Entry};
pub(super) use detect::inspect;
pub(super) use extended::date;
use messages::Message;
pub(super) use numbers::loses_digits;
use sequence::Sequence;
use transcode::Dialect;
pub(super) use transcode::Transcoded;

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";
/// The first line of a LeanCloud export starts with this.
const LEANCLOUD_HEADER: &[u8] = b"#filetype:JSON-streaming";

/// How the documents of a JSON file are arranged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Layout {
    /// Objects one after another: one per line, or indented
    Lines,
    /// One array of objects
    Array,
    /// An array inside an object, such as {"results": [...]}
    Wrapped,
    /// An object whose keys are ids and whose values are documents
    Keyed,
}

/// What to do with a number that neither a 64-bit integer nor a double can hold.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LongNumbers {
    /// Reject the row
    #[default]
    Reject,
    /// Store the digits as a string
    Text,
    /// Store the nearest double
    Round,
}

/// Overrides for what is detected in a JSON file.
#[derive(Debug, Clone, Default, PartialEq, Args, Serialize, Deserialize)]
#[serde(default)]
pub struct JsonOptions {
    /// Arrangement of the documents in a JSON file [default: detected]
    #[arg(long, value_enum)]
    pub layout: Option<Layout>,
    /// Product that exported the JSON file, or `none` to convert nothing [default: detected]
    #[arg(long, value_enum)]
    pub product: Option<Product>,
    /// Collection or member of the JSON file that holds the documents, such as `users` or `data.list`
    #[arg(long, value_name = "NAME")]
    pub from: Option<String>,
    /// What to do with a JSON number that would lose digits
    #[arg(long, value_enum, default_value_t)]
    pub long_numbers: LongNumbers,
    /// If a JSON object repeats a key, keep the last value, as JSON.parse does, instead of rejecting the row
    #[arg(long)]
    pub keep_last_key: bool,
}

/// The object, array or quoted string in a cell, unless reading it as Extended JSON would lose anything.
pub(super) fn cell(text: &str) -> Option<Bson> {
    let text = Some(text.trim()).filter(|text| text.starts_with(['{', '[', '"']))?;
    let value = rewrite::parse(text.as_bytes(), Dialect::default()).ok()?;
    extended::to_bson(value, Dialect::default()).ok()
}

/// Whether text that starts with `beginning` is JSON, possibly after comments or a Markdown code fence.
pub(super) fn is_json(beginning: &[u8]) -> bool {
    let text = content(beginning);
    matches!(first_data_line(text), Some([b'{' | b'[', ..])) || text.starts_with(LEANCLOUD_HEADER)
}

/// Whether a line is a comment or a Markdown code fence.
fn is_remark(line: &[u8]) -> bool {
    matches!(line, [b'/', b'/', ..] | [b'#', ..] | [b'`', b'`', b'`', ..])
}

fn first_data_line(text: &[u8]) -> Option<&[u8]> {
    let mut lines = text.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    lines.find(|line| !line.is_empty() && !is_remark(line))
}

/// `text` without a leading byte order mark and white space.
fn content(text: &[u8]) -> &[u8] {
    let text = text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(text);
    text.trim_ascii_start()
}

/// Where the documents of a file are, and how to convert them.
#[derive(Debug, Clone)]
pub(super) struct JsonPlan {
    pub(super) layout: Layout,
    pub(super) product: Option<Product>,
    /// The collection or member that holds the documents.
    pub(super) source: Option<String>,
    /// The offset at which the first row starts.
    pub(super) start: u64,
    pub(super) notes: Vec<Message>,
    long_numbers: LongNumbers,
    keep_last_key: bool,
}

impl JsonPlan {
    /// The rows of `reader`, which must be positioned at `start` or at the end of a row.
    pub(super) fn rows<R: BufRead>(&self, reader: R) -> JsonRows<R> {
        JsonRows {
            source: match self.layout {
                Layout::Lines => Source::Sequence(Sequence::new(reader)),
                Layout::Array | Layout::Wrapped => Source::Elements(Cursor::new(reader)),
                Layout::Keyed => Source::Members(Cursor::new(reader)),
            },
            product: self.product,
            dialect: Dialect {
                long_numbers: self.long_numbers,
                keep_last_key: self.keep_last_key,
                legacy_regex: self.product == Some(Product::Mongodb),
            },
            seen: Seen::default(),
        }
    }
}

/// Reads the rows of a JSON file as BSON.
pub(super) struct JsonRows<R> {
    source: Source<R>,
    product: Option<Product>,
    dialect: Dialect,
    seen: Seen,
}

enum Source<R> {
    Sequence(Sequence<R>),
    Elements(Cursor<R>),
    Members(Cursor<R>),
}

impl<R: BufRead> JsonRows<R> {
    /// Bytes that belong to the rows read so far.
    pub(super) fn count(&self) -> u64 {
        match &self.source {
            Source::Sequence(sequence) => sequence.count(),
            Source::Elements(cursor) | Source::Members(cursor) => cursor.offset(),
        }
    }

    /// The next document, or why its row is invalid. Replaces `text` with the text of the row.
    pub(super) fn read(&mut self, text: &mut Vec<u8>) -> io::Result<Option<Result<Transcoded, Message>>> {
        let Some(Entry { key }) = self.read_text(text)? else {
            return Ok(None);
        };
        let transcoded = transcode::to_bson(text, self.dialect);
        if key.is_none() && !self.product.is_some_and(Product::converts) {
            return Ok(Some(transcoded));
        }
        Ok(Some(transcoded.and_then(|row| self.convert(&row, key))))
    }

    fn read_text(&mut self, text: &mut Vec<u8>) -> io::Result<Option<Entry>> {
        text.clear();
        match &mut self.source {
            Source::Sequence(sequence) => {
                // Concatenated LeanCloud exports have a header line for each part.
                while sequence.read(text)? {
                    if !text.starts_with(LEANCLOUD_HEADER) {
                        return Ok(Some(Entry { key: None }));
                    }
                    text.clear();
                }
                Ok(None)
            }
            Source::Elements(cursor) => Ok(cursor.entry(b']', text)?),
            Source::Members(cursor) => Ok(cursor.entry(b'}', text)?),
        }
    }

    fn convert(&mut self, row: &Transcoded, key: Option<String>) -> Result<Transcoded, Message> {
        let mut document =
            Document::from_reader(row.bytes.as_slice()).map_err(|error| messages::not_storable(&error))?;
        if let Some(key) = key {
            document = products::with_id(key, document)?;
        }
        if let Some(product) = self.product {
            document = product.convert(document, &mut self.seen)?;
        }
        Transcoded::of(&document)
    }
}
