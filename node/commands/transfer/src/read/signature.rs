//! Identifies the format and the encoding of an input from its name and its first bytes.

use encoding_rs::UTF_8;

use super::encoding::{self, SAMPLE_BYTES};
use super::input::Text;
use super::message::message;
use super::{FileFormat, Input, Options, Refusal, json, products};

const ZIP_MAGIC: &[u8] = b"PK\x03\x04";
const OLE_MAGIC: &[u8] = b"\xd0\xcf\x11\xe0";
const MONGODUMP_MAGIC: &[u8] = b"\x6d\xe2\x99\x81";
/// The first bytes of files that cannot be imported.
const OTHER_FILES: [(&[u8], &str); 11] = [
    (b"%PDF-", "PDF"),
    (b"\x89PNG", "PNG"),
    (b"\xff\xd8\xff", "JPEG"),
    (b"SQLite format 3\0", "SQLite"),
    (b"\x28\xb5\x2f\xfd", "Zstandard"),
    (b"\xfd7zXZ\0", "xz"),
    (b"BZh91AY&SY", "bzip2"),
    (b"7z\xbc\xaf", "7z"),
    (b"Rar!\x1a", "RAR"),
    (b"\xff\xfe\0\0", "UTF-32"),
    (b"\0\0\xfe\xff", "UTF-32"),
];
/// Many programs export such markup under the name `.xls`.
const MARKUP: [&[u8]; 4] = [b"<!doctype", b"<html", b"<table", b"<?xml"];

/// The format of `input`, and its content in the right encoding. The layout of JSON is detected later.
pub(super) fn identify(input: Input, options: &Options) -> Result<(FileFormat, Text), Refusal> {
    let named = match input.extension() {
        "jsonl" | "ndjson" => Some(FileFormat::Json),
        "csv" | "tsv" => Some(FileFormat::Csv),
        "bson" => Some(FileFormat::Bson),
        _ => None,
    };
    let is_bson = options.format.or(named) == Some(FileFormat::Bson);
    let mut text = Text::new(input, is_bson)?;
    if is_bson {
        return Ok((FileFormat::Bson, text));
    }
    let raw = text.beginning(SAMPLE_BYTES)?;
    if raw.starts_with(ZIP_MAGIC) {
        return match (text.is_gzip, options.format) {
            (false, None | Some(FileFormat::Xlsx)) => Ok((FileFormat::Xlsx, text)),
            _ => Err(Refusal::new(
                "zip_not_expected",
                "the file is a workbook or a ZIP archive; import it without gzip and without --format",
            )),
        };
    }
    refuse_other_files(&raw)?;
    if options.format == Some(FileFormat::Xlsx) || (raw.is_empty() && text.input.extension() == "xlsx") {
        return Err(Refusal::new(
            "not_a_workbook",
            "the file is empty or is not an .xlsx workbook; save it again from the spreadsheet program",
        ));
    }

    let marked = encoding_rs::Encoding::for_bom(&raw).map(|(encoding, _)| encoding);
    let known = options.encoding.map(|given| given.0).or(marked);
    if known.is_none() && is_binary(&raw) {
        return Err(Refusal::new(
            "binary_file",
            "the file has zero bytes; for UTF-16 without a byte order mark, use --encoding utf-16le or utf-16be; for BSON, use --format bson; otherwise import JSON, CSV or .xlsx",
        ));
    }
    text.encoding = known.unwrap_or(UTF_8);
    let beginning = text.beginning(SAMPLE_BYTES)?;
    let content = beginning.strip_prefix(b"\xef\xbb\xbf");
    let content = content.unwrap_or(&beginning).trim_ascii_start();
    let format = match (options.format, named) {
        (Some(format), _) => format,
        _ if is_markup(content) => return Err(unsupported("HTML or XML")),
        (_, Some(FileFormat::Csv)) if !is_surely_json(content) => FileFormat::Csv,
        (_, None) if !json::is_json(content) && !content.is_empty() => FileFormat::Csv,
        _ => FileFormat::Json,
    };
    if known.is_none() {
        // JSON lines are not read twice. A row with invalid bytes is rejected when it is reached.
        let sample = if format == FileFormat::Csv { encoding::sample(text.open(0)?)? } else { raw };
        text.encoding = encoding::detect(&sample)?;
        // The standard of JSON prescribes UTF-8.
        if format == FileFormat::Csv && text.encoding == UTF_8 && !sample.is_empty() {
            text.doubt = encoding::doubt(text.open(0)?)?;
        }
    }
    Ok((format, text))
}

fn refuse_other_files(beginning: &[u8]) -> Result<(), Refusal> {
    products::refuse_managed_export(beginning)?;
    if beginning.starts_with(OLE_MAGIC) {
        return Err(Refusal::new(
            "xls_file",
            "the file is an Excel 97-2003 workbook (.xls) or is protected by a password; save it as .xlsx without a password, or as CSV",
        ));
    }
    if beginning.starts_with(MONGODUMP_MAGIC) {
        return Err(Refusal::new(
            "mongodump_archive",
            "the file is a mongodump archive; import it with `yunbase db import --dump FILE`",
        ));
    }
    let mut others = OTHER_FILES.iter();
    match others.find(|(magic, _)| beginning.starts_with(magic)) {
        Some((_, kind)) => Err(unsupported(kind)),
        None => Ok(()),
    }
}

pub(super) fn unsupported(kind: &str) -> Refusal {
    message!(
        "unsupported_file",
        "the file is in {kind} format, which cannot be imported; convert or extract it to JSON, CSV or .xlsx",
        kind
    )
}

/// A value in UTF-8 text may have a zero byte, but a header may not.
fn is_binary(beginning: &[u8]) -> bool {
    let first_line = beginning.split(|byte| *byte == b'\n').next().unwrap_or_default();
    first_line.contains(&0) || (beginning.contains(&0) && !encoding::is_utf8(beginning))
}

fn is_markup(content: &[u8]) -> bool {
    MARKUP.iter().any(|tag| {
        let start = content.get(..tag.len());
        start.is_some_and(|start| start.eq_ignore_ascii_case(tag))
    })
}

/// Whether text is JSON in spite of its file name. A column name can start with a bracket too.
fn is_surely_json(content: &[u8]) -> bool {
    let inner = content.strip_prefix(b"[").unwrap_or(content);
    let inner = inner.trim_ascii_start().strip_prefix(b"{");
    inner.is_some_and(|inner| inner.trim_ascii_start().starts_with(b"\""))
}
