//! Tests of what all formats share: encodings, other kinds of file, options and resuming.

use std::io::Cursor;

use bson::{Document, doc};
use clap::Parser;
use encoding_rs::{BIG5, EUC_KR, GB18030, WINDOWS_1252};

use super::*;

#[derive(Parser)]
pub(super) struct Flags {
    #[command(flatten)]
    pub(super) options: Options,
}

/// A file as the importer reads it.
#[derive(Debug)]
pub(super) struct Imported {
    pub(super) findings: Findings,
    pub(super) rows: Vec<Result<Document, Message>>,
}

impl Imported {
    pub(super) fn documents(&self) -> Vec<Document> {
        self.rows.iter().map(|row| row.clone().unwrap()).collect()
    }

    pub(super) fn notes(&self) -> Vec<&str> {
        self.findings.notes.iter().map(|note| note.code).collect()
    }

    pub(super) fn errors(&self) -> Vec<&str> {
        let errors = self.rows.iter().filter_map(|row| row.as_ref().err());
        errors.map(|error| error.code).collect()
    }
}

/// Reads `bytes` as a stream. Also checks that a file resumes correctly after each of its first rows.
pub(super) fn try_import(bytes: impl AsRef<[u8]>, flags: &str) -> Result<Imported, Refusal> {
    let words = ["import"].into_iter().chain(flags.split_whitespace());
    let options = Flags::parse_from(words).options;
    let plan = inspect(Input::stream(Cursor::new(bytes.as_ref().to_vec())), &options)?;
    let rows: Vec<Row> = plan.rows(Place::default())?.collect::<Result<_, _>>()?;

    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, bytes).unwrap();
    let again = inspect(Input::file(file.path()), &options).unwrap();
    let essence = |row: &Row| (row.number, row.line, row.document.clone().ok());
    for (done, row) in (1..).zip(&rows).take(3) {
        let place = Place { offset: row.end_offset, rows: done as u64 };
        let rest = again.rows(place).unwrap().map(|row| essence(&row.unwrap()));
        assert!(rest.eq(rows[done..].iter().map(essence)), "after {done}");
    }
    let decode = |bytes: bytes::Bytes| Document::from_reader(&*bytes).unwrap();
    Ok(Imported {
        findings: plan.findings().clone(),
        rows: rows.into_iter().map(|row| row.document.map(decode)).collect(),
    })
}

#[track_caller]
pub(super) fn import(bytes: impl AsRef<[u8]>, flags: &str) -> Imported {
    try_import(bytes, flags).unwrap()
}

/// Asserts that a file is refused with `code` and a message that contains `detail`.
#[track_caller]
pub(super) fn assert_refused(bytes: impl AsRef<[u8]>, flags: &str, code: &str, detail: &str) {
    let refusal = try_import(bytes, flags).unwrap_err();
    assert_eq!(refusal.code, code, "{refusal}");
    assert!(refusal.message.contains(detail), "{refusal}");
}

fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(unit).collect()
}

#[test]
fn every_encoding_gives_the_same_documents() {
    let expected = [doc! {"姓名": "王小明", "城市": "台北"}, doc! {"姓名": "林美玲", "城市": "高雄"}];
    for text in [
        "姓名,城市\r\n王小明,台北\r\n林美玲,高雄\r\n",
        "姓名\t城市\r\n王小明\t台北\r\n林美玲\t高雄\r\n",
        "{\"姓名\":\"王小明\",\"城市\":\"台北\"}\n{\"姓名\":\"林美玲\",\"城市\":\"高雄\"}\n",
        "[{\"姓名\":\"王小明\",\"城市\":\"台北\"},{\"姓名\":\"林美玲\",\"城市\":\"高雄\"}]",
    ] {
        let marked = format!("\u{feff}{text}");
        for (name, bytes) in [
            ("UTF-8", text.as_bytes().to_vec()),
            ("UTF-8", marked.as_bytes().to_vec()),
            ("UTF-16LE", utf16(&marked, u16::to_le_bytes)),
            ("UTF-16BE", utf16(&marked, u16::to_be_bytes)),
            ("gb18030", GB18030.encode(text).0.into_owned()),
            ("Big5", BIG5.encode(text).0.into_owned()),
        ] {
            let imported = import(bytes, "");
            assert_eq!(imported.findings.encoding, Some(name), "{text}");
            assert_eq!(imported.documents(), expected, "{name}: {text}");
        }
        for (label, bytes) in [("utf-16le", utf16(text, u16::to_le_bytes)), ("utf-16be", utf16(text, u16::to_be_bytes))]
        {
            assert_refused(&bytes, "", "binary_file", label);
            assert_eq!(import(bytes, &format!("--encoding {label}")).documents(), expected, "{label}: {text}");
        }
    }
}

#[test]
fn two_rows_of_gbk_are_enough() {
    for (text, last) in [
        ("姓名,年龄\r\n张三,十八\r\n", doc! {"姓名": "张三", "年龄": "十八"}),
        ("name,city\n张三,北京\n李四,上海\n", doc! {"name": "李四", "city": "上海"}),
    ] {
        assert_eq!(import(GB18030.encode(text).0, "").documents().pop(), Some(last));
    }
}

/// The detector takes each of these for another encoding.
#[test]
fn short_text_that_would_be_misread_needs_its_encoding() {
    for (encoding, city, code) in [
        (BIG5, "高雄", "encoding_ambiguous"),
        (GB18030, "嘉義", "encoding_ambiguous"),
        (GB18030, "陈静", "invalid_bytes"),
    ] {
        let bytes = encoding.encode(&format!("city,zone\r\n{city},a\r\n")).0.into_owned();
        assert_refused(&bytes, "", code, "--encoding");
        let imported = import(&bytes, &format!("--encoding {}", encoding.name()));
        assert_eq!(imported.documents(), [doc! {"city": city, "zone": "a"}]);
    }
}

/// The detector takes these for EUC-JP. With the hint `cn`, it would take Japanese, Korean and Latin text for GBK too.
#[test]
fn short_gbk_that_is_not_detected_is_refused_with_the_remedy() {
    for (text, column) in
        [("名称,价格\n龙井茶,12\n茶杯,5\n", "名称"), ("商品名称,价格,库存\n龙井茶,12,3\n茶杯,5,4\n", "商品名称")]
    {
        let bytes = GB18030.encode(text).0.into_owned();
        assert_refused(&bytes, "", "invalid_bytes", "cannot always be detected, so name it, as in --encoding gbk");
        let documents = import(&bytes, "--encoding gbk").documents();
        let names: Vec<&str> = documents.iter().map(|document| document.get_str(column).unwrap()).collect();
        assert_eq!(names, ["龙井茶", "茶杯"]);
    }
}

#[test]
fn korean_is_never_read_as_chinese() {
    for word in ["서울", "부산", "김민수", "사과", "커피", "배", "고기", "대구", "감자", "우유"] {
        let bytes = EUC_KR.encode(&format!("id,note\r\n1,{word}\r\n")).0.into_owned();
        let refusal = inspect(Input::stream(Cursor::new(bytes.clone())), &Options::default()).err();
        assert!(refusal.is_some_and(|refusal| refusal.message.contains("--encoding")), "{word}");
        assert_eq!(import(&bytes, "--encoding euc-kr").documents(), [doc! {"id": "1", "note": word}]);
    }
}

#[test]
fn chinese_that_is_valid_utf8_by_chance_needs_its_encoding() {
    let simplified = [
        "谢谢",
        "学校",
        "女",
        "3楼",
        "茅台",
        "Kitty猫",
        "MLB帽",
        "a猫b",
        "PE膜",
        "肖笑笑",
        "號",
        "菈",
        "谢菈",
        "Amy脩",
        "窦博",
    ];
    let cases = simplified.map(|word| (GB18030, word)).into_iter().chain([(BIG5, "簿"), (BIG5, "撣語")]);
    for (encoding, word) in cases {
        let bytes = encoding.encode(&format!("id,note\r\n1,{word}\r\n")).0.into_owned();
        assert!(std::str::from_utf8(&bytes).is_ok(), "{word}");
        assert_refused(&bytes, "", "encoding_undecided", "--encoding");
        let imported = import(&bytes, &format!("--encoding {}", encoding.name()));
        assert_eq!(imported.documents(), [doc! {"id": "1", "note": word}]);
    }
    let thanks = GB18030.encode("note\n谢谢\n").0;
    assert_refused(thanks, "", "encoding_undecided", r#""лл" if it is UTF-8, but "谢谢" if it is gb18030"#);
}

#[test]
fn no_single_character_of_gbk_or_big5_passes_for_utf8() {
    for character in '\u{80}'..'\u{800}' {
        let text = format!("note\n{character}\n");
        assert!(encoding::doubt(text.as_bytes()).unwrap().is_some(), "{character:?}");
    }
}

#[test]
fn utf8_that_cannot_be_chinese_text_needs_no_option() {
    let late = format!("{}茶", "¥".repeat(encoding::SAMPLE_BYTES));
    let european = ["José", "Müller", "MÜLLER", "Straße", "École", "Łódź", "Привет", "Αθήνα", "l’eau"];
    for text in ["谢谢", "你好", "张三", "茶", "😀", &late].into_iter().chain(european) {
        assert_eq!(import(format!("id,note\n1,{text}\n"), "").documents(), [doc! {"id": "1", "note": text}]);
    }
    assert_eq!(import("name\nZoë\nJosé\n", "").documents(), [doc! {"name": "Zoë"}, doc! {"name": "José"}]);
}

#[test]
fn a_mark_an_option_or_json_decides_for_utf8() {
    assert_refused("note\n¥12\n", "", "encoding_undecided", "楼12");
    for (file, flags) in [("\u{feff}note\n¥12\n", ""), ("note\n¥12\n", "--encoding utf-8"), (r#"{"note":"¥12"}"#, "")]
    {
        assert_eq!(import(file, flags).documents(), [doc! {"note": "¥12"}]);
    }
}

#[test]
fn the_encoding_of_a_table_is_found_after_any_amount_of_ascii() {
    let filler = format!("1,{}\n", "x".repeat(1000)).repeat(300);
    let imported = import(GB18030.encode(&format!("id,name\n{filler}2,张三\n3,李四\n")).0, "");
    assert_eq!(imported.documents()[300], doc! {"id": "2", "name": "张三"});
}

#[test]
fn invalid_bytes_are_never_replaced() {
    let damaged = ["名字,城市\n小红,南京\n小".as_bytes(), b"\xff,x\n"].concat();
    assert_refused(&damaged, "", "invalid_bytes", "line 3");
    let mixed = ["商品,数量\r\n咖啡,27\r\n".as_bytes(), &GB18030.encode("咖啡,27\n").0].concat();
    assert_refused(&mixed, "", "invalid_bytes", "line 3");
    let mut cut = GB18030.encode("名字,城市\n小红,南京").0.into_owned();
    cut.pop();
    assert_refused(&cut, "--encoding gb18030", "invalid_bytes", "line 2");
    let mut odd = utf16("\u{feff}a,b\n1,2", u16::to_le_bytes);
    odd.pop();
    assert_refused(&odd, "", "invalid_bytes", "UTF-16LE");
    let latin = WINDOWS_1252.encode("name,city\nMüller,Köln\n").0;
    assert_refused(&latin, "", "invalid_bytes", "--encoding");
    let documents = import(&latin, "--encoding windows-1252").documents();
    assert_eq!(documents, [doc! {"name": "Müller", "city": "Köln"}]);
    let lines = import(b"{\"a\":\"x\xff\"}\n{\"a\":1}\n", "");
    assert_eq!(lines.errors(), ["invalid_text"]);
    assert_eq!(lines.rows[1], Ok(doc! {"a": 1}));
}

#[test]
fn other_kinds_of_file_are_refused_by_name() {
    assert_refused(b"\xd0\xcf\x11\xe0\xa1\xb1", "", "xls_file", ".xls");
    assert_refused("%PDF-1.7\n", "", "unsupported_file", "PDF");
    assert_refused("<html><table>", "", "unsupported_file", "HTML");
    assert_refused(b"\x6d\xe2\x99\x81", "", "mongodump_archive", "--dump");
    let bson = doc! {"a": 1}.to_vec().unwrap();
    assert_refused(bson, "", "binary_file", "--format bson");
    assert_refused("a,b\n", "--format xlsx", "not_a_workbook", ".xlsx");
}

#[test]
fn the_content_tells_the_format() {
    assert_eq!(import("  [{\"a\":1}]", "").documents(), [doc! {"a": 1}]);
    assert_eq!(import("{\"a\":1}\n", "").documents(), [doc! {"a": 1}]);
    assert_eq!(import("a\n1\n", "").documents(), [doc! {"a": "1"}]);
    for flags in ["", "--format csv", "--format json", "--format bson"] {
        assert!(import("", flags).rows.is_empty());
    }
}

#[test]
fn json_after_a_comment_is_not_read_as_csv() {
    let array = |remark: &str| format!("{remark}\n[\n {{\n  \"a\": 1\n }}\n]\n");
    assert_eq!(import(array("// exported"), "").documents(), [doc! {"a": 1}]);
    for remark in ["# exported", "```json"] {
        assert_refused(array(remark), "", "json_leading_text", "before `[`");
        let lines = import(format!("{remark}\n{{\"a\": 1}}\n"), "");
        assert_eq!(lines.errors(), ["json_not_data"]);
        assert_eq!(lines.rows[1].as_ref().unwrap(), &doc! {"a": 1});
    }
}

#[test]
fn a_phone_number_with_a_zero_fraction_stays_text() {
    let documents = import("a,b\n13800000001.0,2.0\n", "--infer-types").documents();
    assert_eq!(documents, [doc! {"a": "13800000001.0", "b": 2.0}]);
}

#[test]
fn invalid_bson_documents_are_rejected_one_by_one() {
    let good = doc! {"_id": 1, "s": "x"};
    let decimal = doc! {"_id": 2, "d": "1.5".parse::<bson::Decimal128>().unwrap()};
    let documents = [&good, &decimal, &doc! {"_id": ["a"]}, &good];
    let mut bytes = documents.map(|one| one.to_vec().unwrap()).concat();
    bytes.truncate(bytes.len() - 2);
    let imported = import(&bytes, "--format bson");
    assert_eq!(imported.rows[0], Ok(good));
    let errors = ["invalid_document", "id_type", "row_truncated"];
    assert_eq!(imported.errors(), errors);
    let converted = import(&bytes, "--format bson --convert decimal");
    assert_eq!(converted.rows[1], Ok(doc! {"_id": 2, "d": 1.5}));
    assert!(bson_rows::shown(&decimal.to_vec().unwrap()).contains("$numberDecimal"));
    assert_refused(b"\x01\0\0\0rest", "--format bson", "unreadable", "BSON");
}

#[test]
fn ids_are_taken_from_a_field() {
    let imported = import("{\"k\":\"x\"}\n{\"a\":2}\n{\"k\":[1]}\n", "--id-field k");
    assert_eq!(imported.rows[0], Ok(doc! {"k": "x", "_id": "x"}));
    assert_eq!(imported.errors(), ["id_field_missing", "id_field_type"]);
}

#[test]
fn a_declared_type_must_match_a_field_of_some_document() {
    let text = "{\"a\":1}\n{\"b\":{\"c\":\"2\"}}\n";
    let documents = import(text, "--types b.c:int").documents();
    assert_eq!(documents, [doc! {"a": 1}, doc! {"b": {"c": 2}}]);
    assert_refused(text, "--types c:int", "type_field_unknown", "\"c\"");
}

#[test]
fn a_declared_name_may_have_a_comma() {
    let options = Flags::parse_from(["import", "--types", "price, net:double,n:int"]).options;
    let plan = inspect(Input::stream(&b"\"price, net\",n\n1.5,2\n"[..]), &options).unwrap();
    let kinds: Vec<&str> = plan.findings().columns.iter().map(|column| column.kind).collect();
    assert_eq!(kinds, ["double", "int"]);
}

#[test]
fn options_can_be_given_as_json() {
    let json = serde_json::json!({"separator": "tab", "encoding": "big5", "types": ["a:int"],
        "timezone": "+08:00", "date_order": "dmy", "header_row": 2, "layout": "keyed"});
    let options: Options = serde_json::from_value(json).unwrap();
    assert_eq!(options.separator, Some(Separator(b'\t')));
    assert_eq!(options.json.layout, Some(Layout::Keyed));
}

#[test]
fn random_bytes_never_panic() {
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};
    let seed: u64 = rand::random();
    println!("seed {seed}");
    let mut rng = StdRng::seed_from_u64(seed);
    let pieces = "[ ] { } \" \" , , ; : . \\ ' = \n \r \t \0 a 1 2024 - / e 年 \u{feff} sep=";
    let mut pieces: Vec<&[u8]> = pieces.split(' ').map(str::as_bytes).collect();
    pieces.extend([&b" "[..], b"\xff", b"\xd5\xc5"]);
    for round in 0..1500 {
        let bytes: Vec<u8> =
            (0..rng.random_range(0..30)).flat_map(|_| pieces[rng.random_range(0..pieces.len())].to_vec()).collect();
        let options = Options {
            format: [None, Some(FileFormat::Csv), Some(FileFormat::Bson)][round % 3],
            infer_types: true,
            infer_dates: true,
            ..Options::default()
        };
        if let Ok(plan) = inspect(Input::stream(Cursor::new(bytes)), &options) {
            assert!(plan.rows(Place::default()).unwrap().take(100).count() < 100);
        }
    }
}
