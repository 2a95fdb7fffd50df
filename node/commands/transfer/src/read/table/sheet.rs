//! Reads the records of a sheet.
//!
//! The cell reader of `calamine` borrows its workbook, so both live on a thread that sends the records.

use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use calamine::{DataRef, ExcelDateTime};
use jiff::SignedDuration;
use jiff::civil::DateTime;

use super::merged::Filler;
use super::record::{COLUMNS_MAX, Cell, Marked, Record};
use super::{messages, workbook};
use crate::read::dates::EPOCH;
use crate::read::{Input, ROW_BYTES_MAX, Refusal};
use crate::write::{DOUBLE_FORMAT, LONG_FORMAT};

/// A batch of records is sent once it takes this much memory.
const BATCH_BYTES: usize = 256 << 10;
const DAY_MS: f64 = 86_400_000.0;
/// What Excel shows for a date that it cannot represent.
const INVALID_DATE: &str = "########";

/// Records, or `None` after the last.
type Batch = Result<Option<Vec<Record>>, Refusal>;

pub(super) struct Sheet {
    /// `None` after the last batch.
    batches: Option<Receiver<Batch>>,
    current: std::vec::IntoIter<Record>,
    filler: Option<Box<Filler>>,
}

impl Sheet {
    pub(super) fn open(input: &Input, name: &str) -> Result<Self, Refusal> {
        let (sender, batches) = sync_channel(1);
        let (input, name) = (input.clone(), name.to_owned());
        std::thread::Builder::new().spawn(move || {
            let outcome = send_records(&input, &name, &sender);
            // The receiver is gone if the reading has been abandoned.
            let _ = sender.send(outcome.map(|()| None));
        })?;
        Ok(Self { batches: Some(batches), current: Vec::new().into_iter(), filler: None })
    }

    /// Fills the merged cells of the rows that are read from now on.
    pub(super) fn fill_merged(&mut self, filler: Filler) {
        self.filler = Some(Box::new(filler));
    }

    /// Reads the next row that has a value into `record`; false at the end.
    pub(super) fn read(&mut self, record: &mut Record) -> Result<bool, Refusal> {
        while let Some(batches) = &self.batches {
            if let Some(next) = self.current.next() {
                *record = next;
                if let Some(filler) = &mut self.filler {
                    filler.fill(record)?;
                }
                return Ok(true);
            }
            match batches.recv().map_err(messages::workbook_damaged)?? {
                Some(batch) => self.current = batch.into_iter(),
                None => self.batches = None,
            }
        }
        Ok(false)
    }
}

fn send_records(input: &Input, name: &str, sender: &SyncSender<Batch>) -> Result<(), Refusal> {
    let mut workbook = workbook::open(input)?;
    let is_1904 = workbook.has_1904_epoch();
    let mut cells = workbook.worksheet_cells_reader(name).map_err(messages::workbook_damaged)?;
    let formats: Vec<(usize, Option<Marked>)> = cells
        .styles()
        .iter()
        .map(|style| style.number_format.as_ref().map_or("", |format| &*format.format_code))
        .map(|format| (width(format), mark(format)))
        .collect();
    let (mut batch, mut batch_bytes) = (Vec::new(), 0);
    let mut record = Record::default();
    loop {
        let next = cells.next_cell_with_style_id().map_err(messages::workbook_damaged)?;
        let line = next.as_ref().map(|(cell, _)| u64::from(cell.get_position().0) + 1);
        if line != Some(record.line) {
            if line.is_some_and(|line| line < record.line) {
                return Err(messages::workbook_damaged("its rows are out of order"));
            }
            let mut complete = std::mem::take(&mut record);
            if !complete.cells.is_empty() {
                complete.is_blank = complete.filled() == 0;
                (complete.start, complete.end) = (complete.line - 1, complete.line);
                batch_bytes += complete.text.len() + size_of_val(complete.cells.as_slice());
                batch_bytes += size_of_val(complete.marks.as_slice());
                batch.push(complete);
            }
            if batch_bytes >= BATCH_BYTES || line.is_none() {
                batch_bytes = 0;
                if sender.send(Ok(Some(std::mem::take(&mut batch)))).is_err() {
                    return Ok(());
                }
            }
        }
        let (Some((cell, style)), Some(line)) = (next, line) else {
            return Ok(());
        };
        record.line = line;
        let column = cell.get_position().1 as usize;
        if column >= COLUMNS_MAX {
            return Err(messages::too_many_columns(line));
        } else if column < record.cells.len() {
            return Err(messages::workbook_damaged("its cells are out of order"));
        }
        let (width, marked) = formats.get(style).copied().unwrap_or((0, None));
        put(&mut record, column, cell.get_value(), width, is_1904);
        if matches!(record.cell(column), Cell::Number(_)) {
            record.marks.extend(marked.map(|marked| (column, marked)));
        }
        if record.text.len() > ROW_BYTES_MAX {
            return Err(messages::row_too_long(line));
        }
    }
}

/// The number of digits of a format such as `000000`, which shows codes with leading zeros; otherwise 0.
fn width(format: &str) -> usize {
    let is_padding = (2..=32).contains(&format.len()) && format.bytes().all(|byte| byte == b'0');
    if is_padding { format.len() } else { 0 }
}

fn mark(format: &str) -> Option<Marked> {
    match format {
        LONG_FORMAT => Some(Marked::Long),
        DOUBLE_FORMAT => Some(Marked::Double),
        _ => None,
    }
}

fn put(record: &mut Record, column: usize, value: &DataRef<'_>, width: usize, is_1904: bool) {
    let text;
    let cell = match value {
        DataRef::Empty => return,
        DataRef::SharedString(text) => Cell::Text(*text),
        DataRef::String(text) | DataRef::DurationIso(text) => Cell::Text(text.as_str()),
        DataRef::Bool(truth) => Cell::Bool(*truth),
        DataRef::Int(number) => Cell::Number(*number as f64),
        DataRef::Float(number) if !number.is_finite() => Cell::Error("#NUM!"),
        DataRef::Float(number) if width > 0 && number.fract() == 0.0 && *number < 1e15 => {
            text = format!("{number:0width$}");
            Cell::Guarded(text.as_str())
        }
        DataRef::Float(number) => Cell::Number(*number),
        DataRef::DateTimeIso(text) => match text.trim_end_matches('Z').parse() {
            Ok(date) => Cell::Date(date),
            Err(_) => Cell::Text(text.as_str()),
        },
        DataRef::DateTime(serial) if is_time(serial, is_1904) => {
            text = clock(serial.as_f64());
            Cell::Text(text.as_str())
        }
        DataRef::DateTime(serial) => date(serial.as_f64(), is_1904).map_or(Cell::Error(INVALID_DATE), Cell::Date),
        DataRef::Error(error) => {
            text = error.to_string();
            Cell::Error(text.as_str())
        }
    };
    record.put(column, cell);
}

/// Whether a value is a duration or a time of day. In the 1904 system, 0 is also a day.
fn is_time(serial: &ExcelDateTime, is_1904: bool) -> bool {
    let days = serial.as_f64();
    serial.is_duration() || ((0.0..1.0).contains(&days) && !(is_1904 && days == 0.0))
}

fn clock(days: f64) -> String {
    let sign = if days < 0.0 { "-" } else { "" };
    let milliseconds = (days.abs() * DAY_MS).round() as u64;
    let seconds = milliseconds / 1000;
    let (hours, minutes) = (seconds / 3600, seconds / 60 % 60);
    let clock = format!("{sign}{hours:02}:{minutes:02}:{:02}", seconds % 60);
    match milliseconds % 1000 {
        0 => clock,
        fraction => format!("{clock}.{fraction:03}"),
    }
}

/// The date of a serial number. The 1900 system counts a 29 February 1900, which did not exist.
fn date(days: f64, is_1904: bool) -> Option<DateTime> {
    let (year, month, day) = match days {
        _ if is_1904 => (1904, 1, 1),
        61.0.. => (1899, 12, 30),
        1.0..60.0 => (1899, 12, 31),
        _ => return None,
    };
    let elapsed = SignedDuration::from_millis((days * DAY_MS).round() as i64);
    let epoch = DateTime::new(year, month, day, 0, 0, 0, 0).ok()?;
    // `jiff` adds at most the days from 1970 to 9999, which is too few to get there from 1900.
    let since_1970 = epoch.duration_since(EPOCH).checked_add(elapsed)?;
    EPOCH.checked_add(since_1970).ok()
}
