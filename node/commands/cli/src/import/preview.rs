//! Tells the user how a file is read, and shows its first writes in a dry run.

use bson::{Document, doc};
use yunbase_transfer::read::{Change, FileFormat, Findings};

use super::rows::Row;
use crate::ejson;

/// The rows that a dry run shows, and the characters of each.
pub(super) const PREVIEW_ROWS: usize = 5;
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

/// Lines with the column types.
pub(super) fn column_types(findings: &Findings) -> Vec<String> {
    let columns = findings.columns.iter().map(|column| format!("  {}: {}", column.name, column.kind));
    let heading = (!findings.columns.is_empty()).then(|| "column types:".to_owned());
    heading.into_iter().chain(columns).collect()
}

/// A line with what the import writes for `row`, if anything.
///
/// The document of a row that is paired with a stored one is not written: its unedited cells may be out of date.
pub(super) fn write_of(row: &Row) -> Option<String> {
    let document = match &row.change {
        None => Document::from_reader(&**row.document.as_ref().ok()?).ok()?,
        Some(Change::Unchanged | Change::Deleted) => return None,
        Some(Change::Edit(edit)) => {
            let mut document = doc! { "_id": edit.id.clone() };
            document.extend(edit.update.clone());
            document
        }
    };
    let text = ejson::to_json(document).to_string();
    Some(match text.char_indices().nth(PREVIEW_CHARS_MAX) {
        Some((end, _)) => format!("  {}...", &text[..end]),
        None => format!("  {text}"),
    })
}

#[cfg(test)]
mod tests {
    use yunbase_transfer::read::{Input, Options, Place, inspect};

    use super::*;

    #[test]
    fn a_dry_run_shows_the_guesses_the_types_and_the_documents() {
        let options = Options { infer_types: true, ..Options::default() };
        let text = format!("id;n\n{}", "a;1\n".repeat(7));
        let plan = inspect(Input::stream(std::io::Cursor::new(text)), &options).unwrap();
        assert_eq!(
            detected("a.csv", plan.findings())[0],
            "reading a.csv as CSV (UTF-8, separator ';', header on line 1)"
        );
        assert_eq!(column_types(plan.findings()), ["column types:", "  id: string", "  n: int"]);
        let row = plan.rows(Place::default()).unwrap().next().unwrap().unwrap();
        assert_eq!(write_of(&Row::new(row, "c".into())).unwrap(), r#"  {"id":"a","n":1}"#);
    }
}
