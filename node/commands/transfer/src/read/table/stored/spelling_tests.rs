//! Tests of dates, times and ids that a spreadsheet writes in its own way, and of rows that miss their documents.

use bson::{Bson, Document, doc};

use super::tests::{assert_noted, cell, import, plan, replaced};
use crate::read::{Change, Existing, Place};

#[test]
fn a_cell_is_reformatted_only_if_it_can_denote_the_stored_text() {
    // The second value keeps the field from having a pattern.
    let kept = |stored: &str, text: &str, flags: &str| {
        let flags = format!("--reformatted keep {flags}");
        cell(&[stored.into(), "other".into()], text, &flags).unwrap()
    };
    for (stored, text) in [
        ("09:00", "9:00"),
        ("09:00", "上午9:00:00"),
        ("21:00", "9:00 PM"),
        ("24:00", "24:00:00"),
        ("09:00:30", "9:00"),
        ("2026-03-05", "2026/3/5"),
        ("2026-03-05", "3/5/26"),
        ("2026-03-05", "05.03.2026"),
        ("2026-03-05", "3月5日"),
        ("2026-03-05", "2026/3/5 0:00"),
        ("2026-03", "Mar-26"),
        ("2026-03", "2026/3/1"),
    ] {
        assert_eq!(kept(stored, text, ""), stored.into(), "{text}");
    }
    for (stored, text) in [
        ("09:00", "9:30"),
        ("09:30", "9:00"),
        ("09:00", "21:00:00"),
        ("09:00", "9:00 PM"),
        ("00:00", "12:00:00"),
        ("09:10", "10:09:00"),
        ("09:00", "9:00:30"),
        ("2026-03-05", "2026/5/3"),
        ("2026-03-05", "1926/3/5"),
        ("2026-03-05", "2026/3/5 8:00"),
        ("2026-03-05 08:00", "2026/3/5"),
        ("2026-03", "2026/3/8"),
        ("3-5", "5/3"),
        ("Mar 5", "1-Mar"),
    ] {
        assert_eq!(kept(stored, text, ""), text.into(), "{stored}");
    }
    assert_eq!(kept("2026-03-05", "5/3/2026", "--date-order mdy"), "5/3/2026".into());
}

#[test]
fn an_edited_time_is_written_beside_reformatted_ones() {
    let stored = [doc! {"_id": "a", "open": "09:00"}, doc! {"_id": "b", "open": "10:00"}];
    let file = "_id,open\na,9:30\nb,10:00:00\n";
    let merged = import(file, &stored, Existing::Merge, "--reformatted keep").unwrap();
    assert_eq!(merged.documents(), [doc! {"open": "09:30"}, doc! {}]);
    assert_noted(&merged, "keep their stored values (1 in");
}

#[test]
fn a_date_or_time_takes_the_pattern_of_its_field() {
    let stored = |texts: &[&str]| texts.iter().map(|text| Bson::from(*text)).collect::<Vec<_>>();
    let cases: [(&[&str], &str, &str); 14] = [
        (&["2026-03-05", "2026-11-20"], "2026/3/8", "2026-03-08"),
        (&["2026-11-20", ""], "3/28/2026", "2026-03-28"),
        (&["2026/11/5"], "2026-03-08", "2026/3/8"),
        (&["2026年03月05日"], "2026/3/8", "2026年03月08日"),
        (&["2026-03"], "2026/4/1", "2026-04"),
        (&["2026-03-05 08:00:00"], "2026/3/8 9:30", "2026-03-08 09:30:00"),
        (&["10:00"], "9:30:00 PM", "21:30"),
        (&["9:00"], "08:30:00", "8:30"),
        // Free text, and text in a field without one pattern, stay as typed.
        (&["2026-03-05"], "tomorrow", "tomorrow"),
        (&["2026-03-05", "soon"], "2026/3/8", "2026/3/8"),
        (&["soon", "2026-03-05"], "2026/3/8", "2026/3/8"),
        (&["2026-03-05", "2026/3/6"], "2026.3.8", "2026.3.8"),
        (&["16:10"], "4:3", "4:3"),
        (&["1.2.3"], "1.2.10", "1.2.10"),
    ];
    for (values, text, expected) in cases {
        assert_eq!(cell(&stored(values), text, ""), Ok(expected.into()), "{values:?}");
    }
    let days = [doc! {"_id": "a", "day": "2026-03-05"}];
    let added = import("day\n2026/3/8\n", &days, Existing::Keep, "").unwrap();
    assert_eq!(added.documents(), [doc! {"day": "2026-03-08"}]);
    assert_eq!(added.notes(), ["rows_matched", "cells_respelled"]);
    let declared = import("day\n2026/3/8\n", &days, Existing::Keep, "--types day:string").unwrap().documents();
    assert_eq!(declared, [doc! {"day": "2026/3/8"}]);
    for text in ["3月8日", "3/8/2026", "2026/3/8 9:30", "2026/3", "9:30", "46089"] {
        let named = import(format!("day\n{text}\n"), &days, Existing::Keep, "").unwrap();
        assert_eq!(named.documents(), [doc! {"day": text}]);
        assert_noted(&named, &format!("line 2: column \"day\" has \"{text}\""));
    }
}

#[test]
fn a_repeated_id_stops_a_merge_and_a_replacement() {
    let file = "_id,name\na,green\nb,black\n,new\n,new\na,white\n";
    let stored = [doc! {"_id": "a", "name": "green"}];
    for stored in [&stored[..], &[]] {
        for existing in [Existing::Merge, Existing::Replace] {
            let refusal = import(file, stored, existing, "").unwrap_err();
            assert!(refusal.message.starts_with("lines 2 and 6 have the same _id \"a\""), "{refusal}");
        }
        assert_eq!(import(file, stored, Existing::Keep, "").unwrap().rows.len(), 5);
    }
    let padded = [doc! {"_id": "007", "sku": "007"}];
    let flags = "--id-field sku --reformatted keep";
    let refusal = import("sku\n007\n7\n", &padded, Existing::Merge, flags).unwrap_err();
    assert_eq!(refusal.code, "id_repeated");
}

#[test]
fn a_rewritten_id_does_not_become_a_second_document() {
    for (id, text) in [
        ("2026-01-02", "2026/1/2"),
        ("2026-01-02", "01/02/26"),
        ("2026-01", "Jan-26"),
        ("1-2", "1月2日"),
        ("09:00", "9:00"),
        ("1.50", "1.5"),
        ("+86138", "86138"),
        ("true", "TRUE"),
        ("110101199001011234", "110101199001011000"),
    ] {
        let (stored, file) = ([doc! {"_id": id, "n": 1}], format!("_id,n\n{text},1\n"));
        let refusal = import(file.clone(), &stored, Existing::Merge, "").unwrap_err();
        assert_eq!(refusal.code, "cell_reformatted", "{text}");
        assert_eq!(replaced(file, &stored, "--reformatted keep"), stored);
    }
    // The last of these is not in the sample.
    let day = |year: i32| doc! {"_id": format!("{year}-01-02")};
    let stored: Vec<Document> = (1000..2027).map(day).collect();
    let rows = replaced("_id\n2026/1/2\n2027/1/2\nnew\n", &stored, "--reformatted keep");
    assert_eq!(rows, [day(2026), day(2027), doc! {"_id": "new"}]);
    let refusal = import("_id\n2026/1/2\n", &stored, Existing::Merge, "").unwrap_err();
    assert_eq!(refusal.code, "cell_reformatted");
}

#[test]
fn equal_rows_count_once() {
    let file = "_id,name\na,white\nb,black\na,white\nb,black\n";
    let stored = [doc! {"_id": "a", "name": "green"}];
    for stored in [&stored[..], &[]] {
        let plan = plan(file, stored, Existing::Merge, "--ignore-base").unwrap();
        assert_eq!(plan.findings().notes.last().unwrap().code, "rows_repeated");
        let rows = plan.rows(Place::default()).unwrap();
        let skipped: Vec<bool> = rows.map(|row| matches!(row.unwrap().change, Some(Change::Unchanged))).collect();
        assert_eq!(skipped, [false, false, true, true]);
    }
}

#[test]
fn a_merge_without_ids_is_refused() {
    let stored = [doc! {"_id": "a", "name": "green"}];
    let refusal = |file: &str, existing| import(file, &stored, existing, "").err().map(|refusal| refusal.code);
    for existing in [Existing::Merge, Existing::Replace] {
        assert_eq!(refusal("name\ngreen\n", existing), Some("ids_missing"));
        assert_eq!(refusal("_id,name\n,white\n", existing), None);
    }
    assert_eq!(refusal("name\ngreen\n", Existing::Keep), None);
    assert_eq!(refusal(r#"{"name":"green"}"#, Existing::Merge), Some("ids_missing"));
    assert_eq!(refusal(r#"[{"name":"green"},{"_id":"a"}]"#, Existing::Merge), None);
}

#[test]
fn numbered_columns_are_said_not_to_become_an_array() {
    for (names, is_noted) in [
        ("images[0],images[1]", true),
        ("images.0,images.1", true),
        ("items[0].name,items[0].n", true),
        ("sales.2025,0", false),
    ] {
        let imported = import(format!("_id,{names}\na,x,y\n"), &[], Existing::Keep, "").unwrap();
        assert_eq!(imported.notes().contains(&"columns_numbered"), is_noted, "{names}");
    }
}

#[test]
fn stored_text_decides_the_encoding() {
    let stored = [doc! {"_id": "a", "name": "Zoë"}];
    assert_eq!(replaced("_id,name\na,Zoë\n", &stored, ""), stored);
    let refusal = import("_id,name\na,лл\n", &stored, Existing::Merge, "").unwrap_err();
    assert_eq!(refusal.code, "encoding_undecided");
}
