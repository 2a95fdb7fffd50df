//! Tests of JSON layouts, whole-file faults and invalid rows.

use std::io::BufReader;

use bson::{Bson, doc};

use super::*;

/// A file as the importer reads it. Errors and notes are represented by their codes.
pub(in crate::read) struct Imported {
    pub(in crate::read) plan: JsonPlan,
    pub(in crate::read) rows: Vec<Result<Document, String>>,
    pub(in crate::read) notes: Vec<String>,
}

impl Imported {
    pub(in crate::read) fn documents(&self) -> Vec<Document> {
        self.rows.iter().map(|row| row.clone().unwrap()).collect()
    }
}

/// Reads through a tiny buffer, and checks that resuming after each row gives the remaining rows.
pub(in crate::read) fn import_with(
    text: &str,
    options: &JsonOptions,
    target: Option<&str>,
) -> Result<Imported, Message> {
    let at = |offset: u64| BufReader::with_capacity(3, &text.as_bytes()[offset as usize..]);
    let plan = inspect(&mut |offset| Ok(at(offset)), options, target)?;
    let read_from = |offset: u64| {
        let (mut reader, mut rows, mut ends) = (plan.rows(at(offset)), Vec::new(), Vec::new());
        while let Some(row) = reader.read(&mut Vec::new()).unwrap() {
            let row = row.map(|row| Document::from_reader(row.bytes.as_slice()).unwrap());
            rows.push(row.map_err(|error| error.code.to_owned()));
            ends.push(offset + reader.count());
        }
        (rows, ends)
    };
    let (rows, ends) = read_from(plan.start);
    for (done, end) in ends.iter().enumerate() {
        let rest = read_from(*end).0;
        assert!(rest.iter().flatten().eq(rows[done + 1..].iter().flatten()), "{text}");
    }
    let notes = plan.notes.iter().map(|note| note.code.to_owned()).collect();
    Ok(Imported { plan, rows, notes })
}

pub(in crate::read) fn import(text: &str) -> Imported {
    import_with(text, &JsonOptions::default(), None).unwrap()
}

pub(in crate::read) fn from(name: &str) -> JsonOptions {
    JsonOptions { from: Some(name.to_owned()), ..JsonOptions::default() }
}

fn layout(layout: Layout) -> JsonOptions {
    JsonOptions { layout: Some(layout), ..JsonOptions::default() }
}

fn refusal(text: &str, options: &JsonOptions) -> Message {
    import_with(text, options, None).err().expect(text)
}

const FIRST: &str = r#"{"_id":"a","tags":[{"k":1},{"k":"}\"{]// x"}]}"#;
const SECOND: &str = r#"{"_id":"b"}"#;

#[test]
fn every_layout_gives_the_same_documents() {
    let expected = [doc! {"_id": "a", "tags": [{"k": 1}, {"k": "}\"{]// x"}]}, doc! {"_id": "b"}];
    let indented = FIRST.replace("[{", "[\n    {").replace("{\"_id", "{\n  \"_id");
    for (form, layout) in [
        ("A\nB\n", Layout::Lines),
        ("AB", Layout::Lines),
        ("A,\n\nB", Layout::Lines),
        ("[A,B]", Layout::Array),
        (" [\nA ,\n\n B,\n]\n", Layout::Array),
        ("{\"results\":[A,B]}", Layout::Wrapped),
        ("{\"results\":[\nA,\nB\n],\"count\":2}\n", Layout::Wrapped),
        ("{\"users\":[A,B]}", Layout::Wrapped),
        ("{\"code\":0,\"data\":{\"total\":2,\"list\":[A,B]}}", Layout::Wrapped),
    ] {
        for first in [FIRST, &indented] {
            let text = form.replace('B', SECOND).replace('A', first);
            for text in [format!("\u{feff}{}", text.replace('\n', "\r\n")), text] {
                assert!(is_json(text.as_bytes()));
                let imported = import(&text);
                assert_eq!((imported.plan.layout, imported.documents()), (layout, expected.to_vec()), "{text}");
            }
        }
    }
    for empty in ["", "[]", "{\"results\":[]}"] {
        assert_eq!(import(empty).rows, []);
    }
}

#[test]
fn a_document_that_contains_an_array_is_not_a_wrapper() {
    for (text, notes) in [
        (r#"{"_id":"a","results":[{"k":1}]}"#, &[][..]),
        (r#"{"data":[1,2]}"#, &[]),
        (r#"{"title":"x","items":[{"k":1}]}"#, &["json_single_document"]),
        (r#"{"a":{"k":1},"b":{"k":2}}"#, &["json_single_document"]),
    ] {
        let imported = import(text);
        assert_eq!(imported.documents(), [serde_json::from_str::<Document>(text).unwrap()]);
        assert_eq!(imported.notes, notes, "{text}");
    }
    let pages = import("{\"results\":[{\"k\":1}]}\n{\"results\":[{\"k\":2}]}\n");
    assert_eq!(pages.documents()[1], doc! {"results": [{"k": 2}]});
    assert_eq!(pages.notes, ["json_several_wrappers"]);
}

#[test]
fn options_override_the_layout() {
    let documents = |text, options| import_with(text, &options, None).unwrap().documents();
    let wrapper = r#"{"results":[{"k":1}]}"#;
    assert_eq!(documents(wrapper, layout(Layout::Lines)), [doc! {"results": [{"k": 1}]}]);
    let titled = r#"{"title":"x","items":[{"k":1}]}"#;
    assert_eq!(documents(titled, layout(Layout::Wrapped)), [doc! {"k": 1}]);
    assert_eq!(documents(titled, from("items")), [doc! {"k": 1}]);
    assert_eq!(documents(r#"{"a":{"k":1}}"#, layout(Layout::Keyed)), [doc! {"_id": "a", "k": 1}]);
    assert_eq!(refusal(titled, &from("other")).code, "json_source_not_found");
    assert_eq!(refusal(wrapper, &layout(Layout::Array)).code, "json_layout_mismatch");
    assert_eq!(refusal("[]", &from("items")).code, "json_layout_mismatch");
}

#[test]
fn a_truncated_array_or_wrapper_is_refused() {
    for (opening, closing) in [("[", "]"), ("{\"results\":[", "]}"), ("{\n \"results\": [\n", "\n ]\n}")] {
        let text = format!("{opening}{FIRST},{SECOND}{closing}");
        for length in opening.len()..text.len() {
            let cut = &text[..length];
            // A complete object on the second line is indistinguishable from JSON lines with a bad first line.
            if !cut.ends_with(&format!("\n{FIRST}")) {
                assert_eq!(refusal(cut, &JsonOptions::default()).code, "json_truncated", "{cut}");
            }
        }
    }
}

#[test]
fn other_damage_to_the_enclosing_value_is_refused_with_its_line() {
    for (text, code, cause) in [
        ("[{\"a\":1}]\n[{\"a\":2}]", "json_trailing_text", "line 2"),
        ("{\"results\":[{\"a\":1}]}\n\ndone", "json_trailing_text", "line 3"),
        ("[\n{\"a\":\"open},\n{\"a\":2}]", "json_malformed", "line 2"),
        ("[{\"a\":{\"b\":1}},\n\"c\":{\"d\":2}}]", "json_malformed", "line 2"),
        ("{\"results\":[{\"a\":1}],\"results\":[{\"a\":2}]}", "json_duplicate_member", "results"),
    ] {
        let refusal = refusal(text, &JsonOptions::default());
        assert_eq!(refusal.code, code, "{text}");
        assert!(refusal.message.contains(cause), "{refusal:?}");
    }
}

#[test]
fn a_line_truncated_anywhere_is_one_rejected_row() {
    for line in [r#"{"a":[1,{"b":"x\"y"},[2]],"c":{"d":null}}"#, r#"{"data":[{"k":1},{"k":2}]}"#] {
        for length in 1..line.len() {
            let text = format!("{}\n{{\"n\":1}}\n{{\"n\":2}}\n", &line[..length]);
            let expected = [Err("not_json".to_owned()), Ok(doc! {"n": 1}), Ok(doc! {"n": 2})];
            assert_eq!(import(&text).rows, expected, "{text}");
        }
    }
}

#[test]
fn no_part_of_a_malformed_object_becomes_a_document() {
    for malformed in [
        "{\n  \"a\": \"open,\n  \"tags\": [\n    {\"k\": 1}\n  ]\n}",
        "{\n  \"tags\": [\n    {\"k\": 1}\n    {\"k\": 2}\n  ]\n}",
        "{\n  \"tags\": [\n    {\"k\": 1}\n  ]",
        "{\n  \"a\": {\"x\": 1}},\n  \"tags\": [\n    {\"k\": 1}\n  ]\n}",
        "{\"a\":1} trailing",
    ] {
        let rows = import(&format!("{malformed}\n{{\n  \"n\": 1\n}}\n")).rows;
        assert_eq!(rows, [Err("not_json".to_owned()), Ok(doc! {"n": 1})], "{malformed}");
    }
}

#[test]
fn invalid_elements_are_rejected_one_by_one() {
    let text = r#"[1, "t w", [{"a":1}], {"b":}, {"a":1,"a":2}, {"x":{"$y":1,"$y":2}}, {"c":4}]"#;
    let rows = import(text).rows;
    let codes: Vec<&str> = rows.iter().filter_map(|row| row.as_ref().err()).map(String::as_str).collect();
    assert_eq!(codes[..3], ["not_an_object"; 3]);
    assert_eq!(codes[3..], ["not_json", "json_duplicate_key", "json_duplicate_key"]);
    assert_eq!(rows[6], Ok(doc! {"c": 4}));
}

#[test]
fn common_text_that_is_not_json_is_named() {
    let rows = import("```json\n// teas\n{\"a\":NaN}\n{\"a\":-Infinity}\n").rows;
    let codes = ["json_not_data", "json_not_data", "json_not_finite", "json_not_finite"];
    assert_eq!(rows, codes.map(|code| Err(code.to_owned())));
}

#[test]
fn numbers_are_never_rounded_silently() {
    let read = |number: &str, padding: usize, long_numbers| {
        let options = JsonOptions { long_numbers, ..JsonOptions::default() };
        let text = format!("{{{}\"n\":{number}}}", " ".repeat(padding));
        let row = import_with(&text, &options, None).unwrap().rows.remove(0);
        row.map(|mut document| document.remove("n").unwrap())
    };
    for number in [
        "18446744073709551615",
        "-9223372036854775809",
        "123456789012345678901234567890",
        "9007199254740993.0",
        "3.14159265358979323846",
        "1.23456789012345678",
        "1e400",
        "1e-400",
    ] {
        for padding in 0..20 {
            let rejected = read(number, padding, LongNumbers::Reject);
            assert_eq!(rejected, Err("json_number_loses_digits".to_owned()), "{number}");
        }
        assert_eq!(read(number, 0, LongNumbers::Text), Ok(number.into()));
    }
    assert_eq!(read("3.14159265358979323846", 0, LongNumbers::Round), Ok(std::f64::consts::PI.into()));
    for number in [
        "115.05615130591927",
        "0.10000000000000001",
        "0.10000000000000000555",
        "1.500000000000000000000",
        "12345678901234567000",
        "1e300",
        "5e-324",
        "0.0",
    ] {
        let expected = Bson::Double(number.parse().unwrap());
        assert_eq!(read(number, 0, LongNumbers::Reject), Ok(expected), "{number}");
    }
    assert_eq!(read("9223372036854775807", 0, LongNumbers::Text), Ok(i64::MAX.into()));
}

#[test]
fn random_text_never_panics() {
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};
    let tokens: Vec<&str> =
        "[ ] { } \" , : \\ \n / * 1 - e 茶 ObjectId( ) \"results\": \"data\": \"__collections__\": {}"
            .split(' ')
            .collect();
    let mut rng = StdRng::seed_from_u64(31);
    for _ in 0..3000 {
        let text: String = (0..rng.random_range(0..14)).map(|_| tokens[rng.random_range(0..tokens.len())]).collect();
        let at = |offset: u64| &text.as_bytes()[offset as usize..];
        if let Ok(plan) = inspect(&mut |offset| Ok(at(offset)), &JsonOptions::default(), None) {
            let mut rows = plan.rows(at(plan.start));
            let count = (0..100).take_while(|_| rows.read(&mut Vec::new()).unwrap().is_some()).count();
            assert!(count < 100, "{text}");
        }
    }
}

#[test]
fn an_option_keeps_the_last_value_of_a_repeated_key() {
    let row = r#"{"_id":"7","n":1,"land":{"a":1,"b":0,"a":2},"n":{"$numberInt":"2","$numberInt":"3"}}"#;
    for text in [row.to_owned(), format!("{row}\n{row}"), format!("[{row}]")] {
        let read = |flags| crate::read::tests::import(&text, flags).rows.remove(0);
        assert!(read("").unwrap_err().message.contains("--keep-last-key"));
        assert_eq!(read("--keep-last-key"), Ok(doc! {"_id": "7", "n": 3, "land": {"a": 2, "b": 0}}));
    }
}
