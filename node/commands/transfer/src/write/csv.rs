//! Writes the rows of a table as CSV.
//!
//! The `csv` crate cannot write these records: an empty string must be quoted, and a missing field must not be.

use std::io::{self, BufWriter, Write};

use bson::Bson;

use super::table::{Column, Rows};
use super::{Error, Options, cell};

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// Returns whether all text is ASCII.
pub(super) fn write(
    out: &mut impl Write,
    columns: &[Column],
    rows: Rows<'_>,
    options: &Options,
) -> Result<bool, Error> {
    if columns.is_empty() {
        return Ok(true);
    }
    let guards = !options.unguarded;
    let mut is_ascii = columns.iter().all(|column| column.name.is_ascii());
    let mut out = BufWriter::new(out);
    if guards {
        out.write_all(BYTE_ORDER_MARK)?;
    }
    for (index, column) in columns.iter().enumerate() {
        if index > 0 {
            out.write_all(b",")?;
        }
        write_cell(&mut out, &column.name, guards)?;
    }
    out.write_all(b"\n")?;
    for row in rows {
        let mut separators = 0;
        for (index, value) in row? {
            write_separators(&mut out, index - separators)?;
            separators = index;
            let column = columns[index].classes.column_type(options.precision);
            let text = cell::text(&value, column, options.precision);
            is_ascii = is_ascii && text.is_ascii();
            write_cell(&mut out, &text, guards && matches!(value, Bson::String(_)))?;
        }
        write_separators(&mut out, columns.len() - 1 - separators)?;
        out.write_all(b"\n")?;
    }
    out.flush()?;
    Ok(is_ascii)
}

fn write_separators(out: &mut impl Write, count: usize) -> io::Result<()> {
    (0..count).try_for_each(|_| out.write_all(b","))
}

fn write_cell(out: &mut impl Write, text: &str, guards: bool) -> io::Result<()> {
    let guard = if guards && needs_guard(text) { "'" } else { "" };
    if needs_quotes(text) {
        write!(out, "\"{guard}{}\"", text.replace('"', "\"\""))
    } else {
        write!(out, "{guard}{text}")
    }
}

/// Whether a spreadsheet would evaluate `text`, or an import would remove an apostrophe from it.
fn needs_guard(text: &str) -> bool {
    text.trim_start_matches('\'').starts_with(['=', '+', '-', '@', '\t', '\r'])
}

/// Other common separators are quoted too, for readers that detect the separator.
fn needs_quotes(text: &str) -> bool {
    text.is_empty()
        || text.contains([',', '"', '\r', '\n', ';', '\t', '|'])
        || text.starts_with(|first: char| first.is_whitespace() || first == '\u{feff}')
        || text.ends_with(char::is_whitespace)
}
