//! The errors and notes of an export.

use super::{COLUMNS_MAX, HEADER_BYTES_MAX, XLSX_CELL_CHARS_MAX, XLSX_DOCUMENTS_MAX};
use crate::read::Message;

/// Column names that a note lists.
const LISTED_MAX: usize = 10;
/// Characters of a name or an `_id` that a message quotes.
const QUOTED_CHARS_MAX: usize = 60;

pub(super) fn unsupported_extension(extension: &str) -> Message {
    let message = format!(
        "cannot write a .{extension} file; use the extension .jsonl, .json, .csv, .xlsx or .bson, or choose one of these formats with --format"
    );
    Message::new("export_unsupported_extension", message).with("extension", extension)
}

pub(super) fn too_many_rows() -> Message {
    let message = format!(
        "an Excel sheet holds at most {XLSX_DOCUMENTS_MAX} documents; export fewer with --filter or --limit, or use CSV"
    );
    Message::new("export_too_many_rows", message).with("limit", XLSX_DOCUMENTS_MAX)
}

pub(super) fn too_many_columns() -> Message {
    let message = format!(
        "the documents have more than {COLUMNS_MAX} different fields; choose columns with --fields, or use JSON lines"
    );
    Message::new("export_too_many_columns", message).with("limit", COLUMNS_MAX)
}

pub(super) fn header_too_long() -> Message {
    let message = format!(
        "the field names take more than {HEADER_BYTES_MAX} bytes together; choose columns with --fields, or use JSON lines"
    );
    Message::new("export_header_too_long", message).with("limit", HEADER_BYTES_MAX)
}

/// `id` is the document's `_id` as JSON, if the table has that column.
pub(super) fn cell_too_long(column: &str, row: u32, id: Option<&str>, length: usize) -> Message {
    let (column, id) = (excerpt(column), id.map(excerpt));
    let document = id.as_ref().map(|id| format!(" (_id {id})"));
    let message = format!(
        "column {column:?} has {length} characters in row {row}{}, but an Excel cell holds at most {XLSX_CELL_CHARS_MAX}; omit the field with --fields, or use CSV",
        document.unwrap_or_default()
    );
    Message::new("export_cell_too_long", message)
        .with("column", column)
        .with("row", row)
        .with("id", id)
        .with("length", length)
        .with("limit", XLSX_CELL_CHARS_MAX)
}

pub(super) fn unknown_zone(zone: &str) -> Message {
    let zone = excerpt(zone);
    let message = format!("{zone:?} is not a time zone; use a name such as Asia/Shanghai or an offset such as +08:00");
    Message::new("export_unknown_timezone", message).with("zone", zone)
}

pub(super) fn dates_in_zone(zone: &str) -> Message {
    let message = format!("date cells are in the time zone {zone}; use --timezone to override");
    Message::new("export_timezone", message).with("zone", zone)
}

pub(super) fn empty_rows(count: u64) -> Message {
    let message = format!("an import skips rows that have no value; this file has {count}");
    Message::new("export_empty_rows", message).with("count", count)
}

/// Something that a table does not preserve in a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Loss {
    Null,
    MixedTypes,
    EmptyText,
    Digits,
    ArrayInPath,
    Name,
}

impl Loss {
    pub(super) fn note(self, columns: &[&str]) -> Message {
        let (code, what, remedy) = match self {
            Self::Null => (
                "export_nulls",
                "null is written as an empty cell and is imported into another collection as a missing field",
                "use --precision canonical or JSON lines to keep it",
            ),
            Self::MixedTypes => (
                "export_mixed_types",
                "values that share a column with text are imported into an empty collection as text",
                "use --precision canonical or JSON lines to keep their types",
            ),
            Self::EmptyText => (
                "export_empty_text",
                "empty text is written as an empty cell and is imported into another collection as a missing field",
                "use --precision canonical, CSV or JSON lines to keep it",
            ),
            Self::Digits => (
                "export_digits",
                "Excel drops leading zeros and rounds to 15 digits when it opens CSV",
                "use xlsx to see these values unchanged",
            ),
            Self::ArrayInPath => (
                "export_array_in_path",
                "a path that leads into an array gives an empty cell",
                "name the array itself in --fields",
            ),
            Self::Name => (
                "export_column_names",
                "a column name that is empty or has spaces around it is not imported as it is",
                "use JSON lines to keep it",
            ),
        };
        let listed = columns.iter().take(LISTED_MAX);
        let listed: Vec<String> = listed.map(|name| excerpt(name)).collect();
        let quoted: Vec<String> = listed.iter().map(|name| format!("{name:?}")).collect();
        let mut names = quoted.join(", ");
        if columns.len() > LISTED_MAX {
            names = format!("{names} and {} more", columns.len() - LISTED_MAX);
        }
        let noun = if columns.len() == 1 { "column" } else { "columns" };
        Message::new(code, format!("{noun} {names}: {what}; {remedy}"))
            .with("columns", listed)
            .with("count", columns.len())
    }
}

fn excerpt(text: &str) -> String {
    match text.char_indices().nth(QUOTED_CHARS_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}
