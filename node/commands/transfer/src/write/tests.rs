//! Tests of exported files, and of importing them again.

use std::io::Cursor;

use bson::oid::ObjectId;
use bson::spec::BinarySubtype;
use bson::{Binary, DateTime, doc};
use clap::Parser;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use super::*;
use crate::read::{self, Input, Place, inspect};

#[derive(Parser)]
struct Flags {
    #[command(flatten)]
    options: read::Options,
}

pub(crate) fn options(format: Format) -> Options {
    Options { format, timezone: Some("Europe/Berlin".to_owned()), ..Options::default() }
}

pub(crate) fn export(documents: &[Document], options: &Options) -> Result<(Vec<u8>, Summary), Error> {
    let (mut writer, mut out) = (Writer::new(options)?, Vec::new());
    for document in documents {
        writer.write(&mut out, &document.to_vec().unwrap())?;
    }
    let summary = writer.finish(&mut out)?;
    Ok((out, summary))
}

fn text(documents: &[Document], options: &Options) -> String {
    String::from_utf8(export(documents, options).unwrap().0).unwrap()
}

/// Exports `documents`, and imports them with the arguments that the export reports.
fn round_trip(documents: &[Document], options: &Options) -> Result<Vec<Document>, Message> {
    let (file, summary) = export(documents, options).unwrap();
    let words = std::iter::once("import".to_owned()).chain(summary.import_arguments);
    let name = format!("file.{:?}", options.format);
    let input = Input::stream(Cursor::new(file)).named(&name);
    let rows = inspect(input, &Flags::parse_from(words).options)?.rows(Place::default())?;
    rows.map(|row| Ok(Document::from_reader(&*row?.document?).unwrap())).collect()
}

pub(crate) const NAMES: [&str; 9] = ["name", "姓名", "phone", "a.b", "No.", "=sum", "a b", "x;y", "say \"x\""];
const PIECES: [&str; 24] = [
    "a",
    "茶",
    "😀",
    " ",
    ",",
    ";",
    "\"",
    "'",
    "\n",
    "\r",
    "\t",
    "=",
    "+",
    "-",
    "@",
    "0",
    "1",
    ".",
    "E",
    "true",
    "2024-03-05",
    "{",
    "\\",
    "_x0041_",
];
/// Relaxed mode preserves the kinds of value below this number.
const KINDS: u8 = 10;

pub(crate) fn value(rng: &mut StdRng, kind: u8) -> Bson {
    match kind {
        0 | 1 => (0..rng.random_range(1..6)).map(|_| *PIECES.choose(rng).unwrap()).collect::<String>().into(),
        2 => rng.random::<i32>().into(),
        3 => rng.random_range(1 << 31..i64::MAX).into(),
        4 => (rng.random_range(-1e3..1e3) * 10_f64.powi(rng.random_range(-30..30))).into(),
        5 => rng.random::<bool>().into(),
        6 => DateTime::from_millis(rng.random_range(0..4_000_000_000_000)).into(),
        7 => ObjectId::from_bytes(rng.random()).into(),
        8 => vec![any_value(rng, 8), any_value(rng, 8)].into(),
        9 => doc! {"inner": any_value(rng, 9), "null": Bson::Null}.into(),
        10 => Bson::Null,
        11 => "".into(),
        12 => i64::from(rng.random::<i8>()).into(),
        13 => (*[f64::NAN, f64::INFINITY, -0.0, 5e-324, 3.0].choose(rng).unwrap()).into(),
        14 => DateTime::from_millis(rng.random::<i64>() >> 12).into(),
        _ => Bson::Binary(Binary { subtype: BinarySubtype::Generic, bytes: rng.random::<[u8; 5]>().to_vec() }),
    }
}

pub(crate) fn any_value(rng: &mut StdRng, kinds: u8) -> Bson {
    let kind = rng.random_range(0..kinds);
    value(rng, kind)
}

/// Canonical mode gets any value in any column. Relaxed mode gets one kind of value in each column.
fn documents(rng: &mut StdRng, precision: Precision) -> Vec<Document> {
    let kinds = NAMES.map(|_| rng.random_range(0..KINDS));
    let mut documents = Vec::new();
    for number in 0..rng.random_range(1..12) {
        let mut document = doc! {"_id": format!("{number:03}")};
        for (name, kind) in NAMES.into_iter().zip(kinds) {
            match (rng.random_bool(0.6), precision) {
                (false, _) => None,
                (true, Precision::Relaxed) => document.insert(name, value(rng, kind)),
                (true, Precision::Canonical) => document.insert(name, any_value(rng, 16)),
            };
        }
        documents.push(document);
    }
    documents
}

#[test]
fn an_import_returns_the_exported_documents() {
    // Canonical JSON tells all values apart, and makes NaN equal to itself.
    let exact = |documents: &[Document]| Bson::from(documents).into_canonical_extjson();
    for seed in 0..60 {
        let mut rng = StdRng::seed_from_u64(seed);
        for &precision in Precision::value_variants() {
            let documents = documents(&mut rng, precision);
            for &format in Format::value_variants() {
                for unguarded in [false, true].into_iter().take(1 + usize::from(format == Format::Csv)) {
                    let options = Options { precision, unguarded, ..options(format) };
                    let imported = round_trip(&documents, &options).map(|found| exact(&found));
                    assert_eq!(imported, Ok(exact(&documents)), "seed {seed}, {options:?}");
                }
            }
        }
    }
}

#[test]
fn csv_has_all_fields_and_guards_formulas() {
    let documents = [
        doc! {"_id": "a", "note": "=1+2", "phone": "+86138", "nick": "@小明", "face": "-_-", "debt": -3},
        doc! {"_id": "b", "late": "only here"},
    ];
    let mut options = options(Format::Csv);
    assert_eq!(
        text(&documents, &options),
        "\u{feff}_id,note,phone,nick,face,debt,late\na,'=1+2,'+86138,'@小明,'-_-,-3,\nb,,,,,,only here\n"
    );
    assert_eq!(round_trip(&documents, &options).unwrap(), documents);
    options.unguarded = true;
    assert!(text(&documents, &options).starts_with("_id,note,phone,nick,face,debt,late\na,=1+2,"));
}

#[test]
fn chosen_columns_may_be_nested_or_absent() {
    let options =
        Options { fields: ["d.n", "at", "no"].map(str::to_owned).into(), unguarded: true, ..options(Format::Csv) };
    let documents = [doc! {"_id": 1, "at": DateTime::from_millis(0), "d": {"n": 2}}];
    assert_eq!(text(&documents, &options), "d.n,at,no\n2,1970-01-01T00:00:00Z,\n");
    assert_eq!(text(&[], &options), "d.n,at,no\n");
}

#[test]
fn what_a_table_loses_is_reported() {
    let documents = [doc! {"a": "x", "b": Bson::Null, "zip": "010"}, doc! {"a": 1}];
    let (_, summary) = export(&documents, &options(Format::Csv)).unwrap();
    let codes: Vec<_> = summary.notes.iter().map(|note| note.code).collect();
    assert_eq!(codes, ["export_nulls", "export_mixed_types", "export_digits"]);
}

#[test]
fn a_workbook_refuses_what_excel_cannot_hold() {
    let long = [doc! {"_id": "a", "text": "x".repeat(XLSX_CELL_CHARS_MAX + 1)}];
    let error = export(&long, &options(Format::Xlsx)).unwrap_err();
    assert!(error.to_string().contains("row 2 (_id \"a\")"), "{error}");
    assert!(Format::Xlsx.check_count(XLSX_DOCUMENTS_MAX).is_ok());
    assert!(Format::Xlsx.check_count(XLSX_DOCUMENTS_MAX + 1).is_err());
}

#[test]
fn a_table_resumes_after_the_synced_documents() {
    let folder = tempfile::tempdir().unwrap();
    let (spool, options) = (folder.path().join("spool"), options(Format::Csv));
    let mut out = Vec::new();
    let mut writer = Writer::resume(&options, 0, &spool).unwrap();
    for document in [doc! {"a": 1}, doc! {"lost": 1}] {
        writer.write(&mut out, &document.to_vec().unwrap()).unwrap();
    }
    writer.sync().unwrap();
    drop(writer);
    let mut writer = Writer::resume(&options, 1, &spool).unwrap();
    writer.write(&mut out, &doc! {"b": 2}.to_vec().unwrap()).unwrap();
    writer.finish(&mut out).unwrap();
    assert_eq!(String::from_utf8(out).unwrap(), "\u{feff}a,b\n1,\n,2\n");
}

#[test]
fn an_empty_json_array_is_valid() {
    assert_eq!(text(&[], &options(Format::Json)), "[]\n");
}

#[test]
fn the_extension_of_an_unsupported_format_is_refused() {
    for (name, format) in [
        ("a.json", Format::Json),
        ("a.xls.CSV", Format::Csv),
        ("a.bson", Format::Bson),
        ("a.xlsx", Format::Xlsx),
        ("a.jsonl", Format::Jsonl),
        ("a.ndjson", Format::Jsonl),
        ("a.txt", Format::Jsonl),
        ("a.2025-01-09", Format::Jsonl),
        ("xls", Format::Jsonl),
    ] {
        assert_eq!(Format::of_file_name(name), Ok(format), "{name}");
    }
    for name in ["a.xls", "a.TSV", "a.parquet", "a.csv.zip"] {
        let refusal = Format::of_file_name(name).unwrap_err();
        assert!(refusal.message.contains(".jsonl, .json, .csv, .xlsx or .bson"), "{name}");
    }
}

#[test]
fn short_text_that_could_be_gbk_is_imported_again() {
    let documents = [doc! {"price": "¥12"}];
    for unguarded in [false, true] {
        assert_eq!(round_trip(&documents, &Options { unguarded, ..options(Format::Csv) }).unwrap(), documents);
    }
}

#[test]
fn the_printed_types_name_every_column() {
    let documents = [doc! {"price, net": 1.5, "a:int,b": 2, "two\nlines": true, "x\\,": 3}];
    for format in [Format::Csv, Format::Xlsx] {
        assert_eq!(round_trip(&documents, &options(format)).unwrap(), documents);
    }
    let arguments = export(&documents, &options(Format::Csv)).unwrap().1.import_arguments;
    assert!(!arguments.concat().contains('\n'), "{arguments:?}");
}

#[test]
fn a_workbook_brings_its_types_and_its_time_zone() {
    let documents = [doc! {"_id": ObjectId::new(), "size": {"w": 2}, "tags": ["a"], "n": i64::MAX, "small": 5_i64,
    "p": 30.0, "phone": 13_800_000_001_i64, "zip": 100, "at": DateTime::from_millis(1_800_000_000_000)}];
    let options = options(Format::Xlsx);
    assert!(export(&documents, &options).unwrap().1.import_arguments.is_empty());
    assert_eq!(round_trip(&documents, &options).unwrap(), documents);
}

#[test]
fn numbers_keep_their_types_in_a_workbook_column_that_mixes_them() {
    let documents = [
        doc! {"n": 5, "p": 13, "any": "sold out", "size": {"w": 2_i64, "h": 3, "d": 4.0}},
        doc! {"n": 5_i64, "p": 30.0, "any": 7_i64, "size": {"w": [1_i64]}},
        doc! {"n": 1_i64 << 40, "p": 12.5, "any": 2.0, "size": {"w": 1}},
        doc! {"n": i64::MAX, "p": -4_i64, "any": 3},
        doc! {"n": 0_i64, "p": 3e12},
    ];
    assert_eq!(round_trip(&documents, &options(Format::Xlsx)).unwrap(), documents);
}
