//! Writes the rows of a table as an Excel workbook with one visible sheet.
//!
//! A value gets a number, boolean or date cell only if Excel holds it exactly. Every other value gets a text cell.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::ops::{Range, RangeInclusive};
use std::panic::{AssertUnwindSafe, catch_unwind};

use bson::{Bson, Document};
use jiff::Timestamp;
use jiff::fmt::temporal::DateTimeParser;
use jiff::tz::TimeZone;
use rust_xlsxwriter::{Format, Workbook, Worksheet, XlsxError};

use super::cell::{self, Classes, Type};
use super::table::{Column, Row, Rows};
use super::{Error, Options, Precision, XLSX_CELL_CHARS_MAX, base, messages};
use crate::base::{Header, WorkbookKey};

/// The defined name that holds the time zone of the date cells. Spreadsheets keep it when they save the workbook.
pub(crate) const ZONE_NAME: &str = "yunbase_timezone";
/// The recorded type of a column of 64-bit integers. The others are those of `--types`.
pub(crate) const LONG_TYPE: &str = "long";
/// The number formats that record the type of a whole number, if neither its value nor its column does.
/// A format moves with its cell when rows are sorted, and both show a typed fraction.
pub(crate) const LONG_FORMAT: &str = "General_L";
pub(crate) const DOUBLE_FORMAT: &str = "0.0##############";
/// The significant digits that Excel shows and keeps when a cell is edited.
pub(super) const DIGITS_MAX: u32 = 15;
/// The magnitudes that Excel accepts, apart from zero.
const MAGNITUDES: RangeInclusive<f64> = 1e-307..=1e307;
/// The whole numbers that the General format abbreviates although Excel holds them. Only these get the format `0`, which
/// would hide a fraction that is typed into the cell.
const ABBREVIATED: Range<f64> = 1e11..1e15;
/// An import reads a larger number as a double.
const EXACT_LIMIT: f64 = (1_u64 << f64::MANTISSA_DIGITS) as f64;
const DAY_MS: i64 = 86_400_000;
/// Excel's day number of 1970-01-01.
const EPOCH_DAY: i64 = 25_569;
/// 1900-03-01 to 9999-12-31. Excel's earlier day numbers count a 29 February 1900.
const DAYS: RangeInclusive<i64> = 61..=2_958_465;
/// Column widths in characters. A date or number that does not fit is shown as `####`.
const WIDTH: u8 = 18;
const DATE_WIDTH: u8 = 20;
/// Beyond 4 GiB, a member of a zip file needs the ZIP64 extension, which not every spreadsheet program reads.
const ZIP_BYTES_MAX: u64 = u32::MAX as u64;
/// Upper bounds of the XML for a cell without its text, and for one byte of text.
const CELL_XML_BYTES: u64 = 400;
const TEXT_XML_BYTES: u64 = 7;

/// The time zone of date cells, which have none of their own.
pub(super) struct Zone {
    zone: TimeZone,
    /// The value for `--timezone`.
    pub(super) name: String,
}

impl Zone {
    /// The zone of this name or offset. The default is the machine's zone, or UTC if that has no name.
    pub(super) fn new(name: Option<&str>) -> Result<Self, Error> {
        let system = TimeZone::system();
        let name = name.or(system.iana_name()).unwrap_or("UTC");
        let zone = DateTimeParser::new().parse_time_zone(name);
        Ok(Self { zone: zone.map_err(|_| Error::Invalid(messages::unknown_zone(name)))?, name: name.to_owned() })
    }

    /// Excel's number for an instant, unless it is out of range or its local time occurs twice.
    fn serial(&self, ms: i64) -> Option<f64> {
        let instant = Timestamp::from_millisecond(ms).ok()?;
        let offset = self.zone.to_offset(instant);
        let local = self.zone.to_ambiguous_timestamp(offset.to_datetime(instant));
        let serial_ms = ms + i64::from(offset.seconds()) * 1000 + EPOCH_DAY * DAY_MS;
        (!local.is_ambiguous() && DAYS.contains(&serial_ms.div_euclid(DAY_MS)))
            .then(|| serial_ms as f64 / DAY_MS as f64)
    }
}

/// What the written sheet contains.
#[derive(Default)]
pub(super) struct Written {
    pub(super) has_dates: bool,
    /// An upper bound.
    xml_bytes: u64,
}

/// The defined name that holds the type of a column. It has a hash, because a column's name may be too long for it, and
/// because it stays in the workbook when the column is deleted.
pub(crate) fn type_name(column: &str) -> String {
    format!("yunbase_type_{}", hex::encode(&blake3::hash(column.trim().as_bytes()).as_bytes()[..8]))
}

/// The defined names and the types of the columns that are not text.
fn recorded_types(columns: &[Column], precision: Precision) -> BTreeMap<String, &'static str> {
    let types = columns.iter().filter_map(|column| {
        let kind = match column.classes.column_type(precision) {
            Type::Text => return None,
            Type::Int if !column.classes.has_int32 => LONG_TYPE,
            kind => kind.name(),
        };
        Some((type_name(&column.name), kind))
    });
    types.collect()
}

pub(super) fn fits_cell(number: i64) -> bool {
    number.unsigned_abs() < 10_u64.pow(DIGITS_MAX)
}

pub(super) fn write(
    out: &mut (impl Write + Send),
    columns: &[Column],
    rows: Rows<'_>,
    base: Option<(Header, &WorkbookKey, impl Iterator<Item = io::Result<Document>>)>,
    options: &Options,
    zone: &Zone,
) -> Result<Written, Error> {
    let write = || {
        let mut workbook = Workbook::new();
        if let Some(directory) = &options.temporary_directory {
            workbook.set_tempdir(directory).map_err(failed)?;
        }
        let cells = workbook.add_worksheet_with_constant_memory();
        let mut sheet = Sheet {
            cells: cells.map_err(failed)?,
            columns,
            precision: options.precision,
            zone,
            text: Format::new().set_num_format("@"),
            integer: Format::new().set_num_format("0"),
            long: Format::new().set_num_format(LONG_FORMAT),
            double: Format::new().set_num_format(DOUBLE_FORMAT),
            date: Format::new().set_num_format("yyyy-mm-dd hh:mm:ss"),
            written: Written::default(),
        };
        sheet.write_header()?;
        for (number, row) in (1..).zip(rows) {
            sheet.write_row(number, &row?)?;
        }
        let written = sheet.written;
        if let Some((header, key, documents)) = base {
            base::write(&mut workbook, &header, key, documents)?;
        }
        if written.has_dates {
            let formula = format!("=\"{}\"", zone.name);
            workbook.define_name(ZONE_NAME, &formula).map_err(failed)?;
        }
        for (name, kind) in recorded_types(columns, options.precision) {
            workbook.define_name(name, &format!("=\"{kind}\"")).map_err(failed)?;
        }
        workbook.use_zip_large_file(written.xml_bytes > ZIP_BYTES_MAX);
        workbook.save_to_writer(out).map_err(failed)?;
        Ok(written)
    };
    // The library panics if it cannot write its temporary file.
    catch_unwind(AssertUnwindSafe(write)).unwrap_or_else(|_| {
        let message = "cannot write the temporary file of the sheet; check the free disk space";
        Err(io::Error::other(message).into())
    })
}

struct Sheet<'a> {
    cells: &'a mut Worksheet,
    columns: &'a [Column],
    precision: Precision,
    zone: &'a Zone,
    text: Format,
    integer: Format,
    long: Format,
    double: Format,
    date: Format,
    written: Written,
}

impl Sheet<'_> {
    fn write_header(&mut self) -> Result<(), Error> {
        let bold = self.text.clone().set_bold();
        self.cells.set_freeze_panes(1, 0).map_err(failed)?;
        for (at, column) in (0..).zip(self.columns) {
            let is_date = column.classes.column_type(self.precision) == Type::Date;
            let width = if is_date { DATE_WIDTH } else { WIDTH };
            self.cells.set_column_width(at, width).map_err(failed)?;
            // What is typed into an empty cell or a new row then keeps its leading zeros.
            if column.classes.is_only_text() {
                self.cells.set_column_format(at, &self.text).map_err(failed)?;
            }
            if let Some(length) = excess_length(&column.name) {
                let message = messages::cell_too_long(&column.name, 1, None, length);
                return Err(Error::Limit(message));
            }
            write_text(self.cells, (0, at), &column.name, &bold).map_err(failed)?;
        }
        Ok(())
    }

    fn write_row(&mut self, number: u32, row: &Row) -> Result<(), Error> {
        for (index, value) in row {
            let column = &self.columns[*index];
            let wanted = column.classes.column_type(self.precision);
            let at = (number, *index as u16);
            self.written.xml_bytes += CELL_XML_BYTES;
            if self.write_native(at, value, &column.classes).map_err(failed)? {
                continue;
            }
            let precision = if has_short_long(value) { Precision::Canonical } else { self.precision };
            let text = cell::text(value, wanted, precision);
            if let Some(length) = excess_length(&text) {
                let id = row.iter().find(|(at, _)| self.columns[*at].name == "_id");
                let id = id.map(|(_, id)| Precision::Relaxed.json(id.clone()).to_string());
                let message = messages::cell_too_long(&column.name, number + 1, id.as_deref(), length);
                return Err(Error::Limit(message));
            }
            self.written.xml_bytes += TEXT_XML_BYTES * text.len() as u64;
            write_text(self.cells, at, &text, &self.text).map_err(failed)?;
        }
        Ok(())
    }

    /// Writes a number, boolean or date cell. Returns false if `value` needs a text cell.
    fn write_native(&mut self, (row, column): (u32, u16), value: &Bson, classes: &Classes) -> Result<bool, XlsxError> {
        let wanted = classes.column_type(self.precision);
        let number = match *value {
            _ if wanted == Type::Json && self.precision == Precision::Canonical => {
                return Ok(false);
            }
            Bson::Int32(number) => f64::from(number),
            Bson::Int64(number) if fits_cell(number) => number as f64,
            Bson::Double(number) if number.to_bits() == 0 || MAGNITUDES.contains(&number.abs()) => number,
            Bson::Boolean(value) => {
                self.cells.write_boolean(row, column, value)?;
                return Ok(true);
            }
            Bson::DateTime(date) => {
                let Some(serial) = self.zone.serial(date.timestamp_millis()) else {
                    return Ok(false);
                };
                self.written.has_dates = true;
                self.cells.write_number_with_format(row, column, serial, &self.date)?;
                return Ok(true);
            }
            _ => return Ok(false),
        };
        let is_whole = number.fract() == 0.0 && number.abs() < EXACT_LIMIT;
        let format = match value {
            Bson::Int64(_) if has_short_long(value) && (wanted != Type::Int || classes.has_int32) => Some(&self.long),
            Bson::Double(_) if is_whole && wanted != Type::Double => Some(&self.double),
            _ => (is_whole && ABBREVIATED.contains(&number.abs())).then_some(&self.integer),
        };
        match format {
            Some(format) => self.cells.write_number_with_format(row, column, number, format)?,
            None => self.cells.write_number(row, column, number)?,
        };
        Ok(true)
    }
}

/// Whether `value` is or contains a 64-bit integer that fits in 32 bits, whose type relaxed JSON loses.
fn has_short_long(value: &Bson) -> bool {
    match value {
        Bson::Int64(number) => i32::try_from(*number).is_ok(),
        Bson::Document(fields) => fields.values().any(has_short_long),
        Bson::Array(elements) => elements.iter().any(has_short_long),
        _ => false,
    }
}

/// The length of `text` as Excel counts it, if that is too long for a cell.
fn excess_length(text: &str) -> Option<usize> {
    let length = (text.len() > XLSX_CELL_CHARS_MAX).then(|| text.encode_utf16().count());
    length.filter(|length| *length > XLSX_CELL_CHARS_MAX)
}

/// The library writes a control character as `_xHHHH_`, whose first underscore would complete an escape in text such as
/// `_x0041`. Such text is split into runs, which are escaped separately.
fn write_text(cells: &mut Worksheet, (row, column): (u32, u16), text: &str, format: &Format) -> Result<(), XlsxError> {
    let is_escaped = |next: char| next < ' ' || matches!(next, '\u{fffe}' | '\u{ffff}');
    let ends = text.match_indices("_x").filter_map(|(start, _)| {
        let end = start + "_xHHHH".len();
        let digits = text.get(start + "_x".len()..end)?;
        let is_hex = digits.bytes().all(|byte| byte.is_ascii_hexdigit());
        (is_hex && text[end..].starts_with(is_escaped)).then_some(end)
    });
    let mut runs = Vec::new();
    let mut start = 0;
    for end in ends {
        runs.push((format, &text[start..end]));
        start = end;
    }
    if runs.is_empty() {
        cells.write_string_with_format(row, column, text, format)?;
    } else {
        runs.push((format, &text[start..]));
        cells.write_rich_string_with_format(row, column, &runs, format)?;
    }
    Ok(())
}

fn failed(error: XlsxError) -> Error {
    match error {
        XlsxError::IoError(error) => Error::Io(error),
        other => Error::Io(io::Error::other(other.to_string())),
    }
}
