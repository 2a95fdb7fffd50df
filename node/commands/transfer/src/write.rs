//! Writes documents as a file.
//!
//! JSON and BSON are written as the documents arrive. A table (CSV or xlsx) starts with the names of all fields, so its
//! documents go to a spool file first, and [`Writer::finish`] writes the whole table.

mod base;
mod cell;
mod csv;
mod messages;
mod table;
#[cfg(test)]
pub(crate) mod tests;
mod xlsx;

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use bson::{Bson, Document};
use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use yunbase_base::ejson::to_relaxed;

use crate::read::Message;
use crate::{Source, WorkbookKey};
pub(crate) use cell::cell_text;
use table::Table;
pub(crate) use xlsx::{DOUBLE_FORMAT, LONG_FORMAT, LONG_TYPE, ZONE_NAME, type_name};

/// The most columns of a table. This is the limit of Excel.
pub const COLUMNS_MAX: usize = 16_384;
/// The most bytes in all column names together.
pub const HEADER_BYTES_MAX: usize = 1 << 20;
/// The most documents in a workbook: the rows of an Excel sheet, less the header.
pub const XLSX_DOCUMENTS_MAX: u64 = 1_048_575;
/// The longest text in an Excel cell, in UTF-16 code units.
pub const XLSX_CELL_CHARS_MAX: usize = 32_767;

/// The extensions of table, document and archive formats that cannot be written.
const FOREIGN_EXTENSIONS: &str = "xls xlsm xlsb xlt xltx ods et numbers tsv tab psv dbf \
    parquet avro orc arrow feather sql sqlite sqlite3 xml yaml yml toml html htm md pdf doc docx \
    zip 7z rar tar tgz bz2 xz zst lz4 br";

/// The formats that can be written.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Format {
    /// One JSON object per line
    #[default]
    Jsonl,
    /// One JSON array of objects
    Json,
    /// Comma-separated values with a header line
    Csv,
    /// Concatenated BSON documents, as written by mongodump
    Bson,
    /// An Excel workbook
    Xlsx,
}

impl Format {
    /// The format that a file name selects, given without `.gz`. A name that stands for no format selects JSON lines, and
    /// one that stands for a format that cannot be written is refused.
    pub fn of_file_name(name: &str) -> Result<Self, Message> {
        let extension = name.rsplit_once('.').map_or("", |(_, extension)| extension);
        match extension.to_ascii_lowercase().as_str() {
            "json" => Ok(Self::Json),
            "csv" => Ok(Self::Csv),
            "bson" => Ok(Self::Bson),
            "xlsx" => Ok(Self::Xlsx),
            other if FOREIGN_EXTENSIONS.split(' ').any(|known| known == other) => {
                Err(messages::unsupported_extension(other))
            }
            _ => Ok(Self::Jsonl),
        }
    }

    /// Whether the format has columns.
    pub fn is_table(self) -> bool {
        matches!(self, Self::Csv | Self::Xlsx)
    }

    /// Refuses a number of documents that the format cannot hold.
    pub fn check_count(self, documents: u64) -> Result<(), Error> {
        if self == Self::Xlsx && documents > XLSX_DOCUMENTS_MAX {
            return Err(Error::Limit(messages::too_many_rows()));
        }
        Ok(())
    }
}

/// The mode of Extended JSON, in JSON files and in the cells of a table.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Precision {
    /// Plain numbers and dates
    #[default]
    Relaxed,
    /// Every value with its type
    Canonical,
}

impl Precision {
    fn json(self, value: Bson) -> Value {
        match self {
            Self::Relaxed => to_relaxed(value),
            Self::Canonical => value.into_canonical_extjson(),
        }
    }
}

/// How to write a file.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Options {
    /// The format.
    pub format: Format,
    /// The mode of Extended JSON.
    pub precision: Precision,
    /// The columns of a table; by default, every top-level field. `a.b` is a path, and `a\.b` is a name with a dot.
    pub fields: Vec<String>,
    /// Write CSV without the byte order mark and without apostrophes before formulas.
    pub unguarded: bool,
    /// The time zone of a workbook's date cells, as a name or an offset; by default, this machine's.
    pub timezone: Option<String>,
    /// The collection that the documents are from. With it and `key`, a workbook that has `_id` records its base.
    pub source: Option<Source>,
    /// Encrypts the base.
    #[serde(skip)]
    pub key: Option<WorkbookKey>,
    /// Where temporary files are created; by default, in the system's temporary directory.
    #[serde(skip)]
    pub temporary_directory: Option<PathBuf>,
}

impl Options {
    /// The projection with which to read the documents. It is empty if whole documents are needed.
    pub fn projection(&self) -> Document {
        // A projection cannot name a field that has a dot in its name.
        let has_dot = |field: &String| field.contains("\\.");
        if self.fields.is_empty() || (self.format.is_table() && self.fields.iter().any(has_dot)) {
            return Document::new();
        }
        let included = self.fields.iter().map(|field| (field.clone(), 1.into()));
        let mut projection: Document = included.collect();
        if !projection.contains_key("_id") {
            projection.insert("_id", 0);
        }
        projection
    }
}

/// Why a file cannot be written.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The output or a temporary file failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The documents exceed a limit of the format. Nothing has been written to the output.
    #[error(transparent)]
    Limit(Message),
    /// An option is invalid.
    #[error(transparent)]
    Invalid(Message),
}

/// The result of an export.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Summary {
    /// The number of documents written.
    pub documents: u64,
    /// What the format could not preserve.
    pub notes: Vec<Message>,
    /// The arguments with which `yunbase db import` restores the values of a table.
    pub import_arguments: Vec<String>,
}

/// Writes documents one at a time. Every call must be given the same output.
pub struct Writer {
    format: Format,
    precision: Precision,
    count: u64,
    table: Option<Table>,
}

impl Writer {
    /// Starts a file. The spool of a table is a temporary file that disappears with the writer.
    pub fn new(options: &Options) -> Result<Self, Error> {
        Self::with_spool(options, 0, || match &options.temporary_directory {
            Some(directory) => tempfile::tempfile_in(directory),
            None => tempfile::tempfile(),
        })
    }

    /// Continues after `count` documents, which may be none. A table keeps the first `count` documents of the file `spool`;
    /// the caller deletes that file in the end.
    pub fn resume(options: &Options, count: u64, spool: &Path) -> Result<Self, Error> {
        Self::with_spool(options, count, || {
            let mut file = File::options();
            file.read(true).write(true).create(true).truncate(false);
            file.open(spool)
        })
    }

    fn with_spool(options: &Options, count: u64, open: impl FnOnce() -> io::Result<File>) -> Result<Self, Error> {
        let is_table = options.format.is_table();
        let table = is_table.then(|| Table::new(options, count, open));
        Ok(Self { format: options.format, precision: options.precision, count, table: table.transpose()? })
    }

    /// The number of documents so far.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Adds a document, given as BSON.
    pub fn write(&mut self, out: &mut impl Write, document: &[u8]) -> Result<(), Error> {
        self.count += 1;
        self.format.check_count(self.count)?;
        if let Some(table) = &mut self.table {
            return table.add(document);
        }
        if self.format == Format::Bson {
            return Ok(out.write_all(document)?);
        }
        let document = Document::from_reader(document).map_err(io::Error::other)?;
        let json = self.precision.json(Bson::Document(document));
        match (self.format, self.count) {
            (Format::Json, 1) => write!(out, "[\n{json}")?,
            (Format::Json, _) => write!(out, ",\n{json}")?,
            _ => writeln!(out, "{json}")?,
        }
        Ok(())
    }

    /// Makes the spool durable, so that [`Writer::resume`] can continue after the documents so far.
    pub fn sync(&mut self) -> io::Result<()> {
        self.table.as_mut().map_or(Ok(()), Table::sync)
    }

    /// Completes the file. For a table, this blocks until all rows have been written.
    pub fn finish(self, out: &mut (impl Write + Send)) -> Result<Summary, Error> {
        if let Some(table) = self.table {
            return table.finish(out);
        }
        match (self.format, self.count) {
            (Format::Json, 0) => out.write_all(b"[]\n")?,
            (Format::Json, _) => out.write_all(b"\n]\n")?,
            _ => {}
        }
        Ok(Summary { documents: self.count, ..Summary::default() })
    }
}
