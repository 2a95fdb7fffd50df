//! Tells the user how a file is read, and shows its first documents in a dry run.

use bson::Document;
use yunbase_transfer::read::{FileFormat, Findings};

use super::rows::Rows;
use crate::ejson;

/// The rows that a dry run shows, and the characters of each.
const PREVIEW_ROWS: usize = 5;
const PREVIEW_CHARS_MAX: usize = 1000;

/// A line on what was detected in the file `name`, and a line for each note.
pub(super) fn detected(name: &str, findings: &Findings) -> Vec<String> {
    let format = match findings.format {
        FileFormat::Bson => return Vec::new(),
        FileFormat::Jsonl => "JSON lines",
        FileFormat::Json => "JSON",
        FileFormat::Csv => "CSV",
        FileFormat::Xlsx => "an Excel workbook",
    };
    let details = [
        findings.encoding.map(str::to_owned),
        findings.separator.map(|separator| format!("separator {separator:?}")),
        findings.sheet.as_ref().map(|sheet| format!("sheet {sheet:?}")),
        findings.header_row.map(|line| format!("header on line {line}")),
        findings.source.as_ref().map(|source| format!("documents in {source:?}")),
        findings.timezone.as_ref().map(|zone| format!("time zone {zone}")),
    ];
    let details: Vec<String> = details.into_iter().flatten().collect();
    let summary = format!("reading {name} as {format} ({})", details.join(", "));
    let notes = findings.notes.iter().map(|note| {
        let label = if note.is_warning() { "warning" } else { "note" };
        format!("{label}: {note}")
    });
    std::iter::once(summary).chain(notes).collect()
}

/// Lines with the column types and the first documents, and the same rows again.
pub(super) fn first_documents(findings: &Findings, mut rows: Rows) -> (Vec<String>, Rows) {
    let mut lines = Vec::new();
    if !findings.columns.is_empty() {
        lines.push("column types:".to_owned());
        let columns = findings.columns.iter();
        lines.extend(columns.map(|column| format!("  {}: {}", column.name, column.kind)));
    }
    let first: Vec<_> = rows.by_ref().take(PREVIEW_ROWS).collect();
    let documents = first.iter().flatten().flat_map(|row| &row.document);
    let documents = documents.flat_map(|bytes| Document::from_reader(&**bytes));
    for (index, document) in documents.enumerate() {
        lines.extend((index == 0).then(|| "first documents:".to_owned()));
        let text = ejson::to_json(document).to_string();
        lines.push(match text.char_indices().nth(PREVIEW_CHARS_MAX) {
            Some((end, _)) => format!("  {}...", &text[..end]),
            None => format!("  {text}"),
        });
    }
    (lines, Box::new(first.into_iter().chain(rows)))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use yunbase_transfer::read::{Input, Options, Place, inspect};

    use super::super::rows::Row;
    use super::*;

    #[test]
    fn a_dry_run_shows_the_guesses_the_types_and_the_first_documents() {
        let options = Options { infer_types: true, ..Options::default() };
        let text = format!("id;n\n{}", "a;1\n".repeat(7));
        let plan = inspect(Input::stream(std::io::Cursor::new(text)), &options).unwrap();
        assert_eq!(
            detected("a.csv", plan.findings())[0],
            "reading a.csv as CSV (UTF-8, separator ';', header on line 1)"
        );
        let rows = plan.rows(Place::default()).unwrap();
        let rows = rows.map(|row| row.map(|row| Row::new(row, Arc::from("c"))));
        let (lines, rows) = first_documents(plan.findings(), Box::new(rows));
        assert_eq!(lines[..3], ["column types:", "  id: string", "  n: int"]);
        assert_eq!(lines[4..], [r#"  {"id":"a","n":1}"#; PREVIEW_ROWS]);
        assert_eq!(rows.count(), 7);
    }
}
