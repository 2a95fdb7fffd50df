//! Tests of the questions and their answers.

use super::*;
use crate::testing::Project;

/// The chosen members, and what was printed.
fn answer(typed: &[u8], language: Language) -> (Vec<String>, String) {
    let page = "for (const name of ['goods', 'notes', 'posts', 'ruled', 'seeded']) db.collection(name).get()
        db.collection('goods').count(); wx.cloud.uploadFile({})";
    let function = "exports.main = async () => { cloud.uploadFile({ cloudPath }); db.collection('logs').get()
        await db.createCollection('seeded'); await db.collection('seeded').add({}) }";
    let report = Project::with(&[
        ("a.js", page),
        ("cloudfunctions/f/index.js", function),
        ("yunbase.json", r#"{"collections": {"ruled": {"rules": "PRIVATE"}}}"#),
    ])
    .migrate();
    let mut output = Vec::new();
    let edits = ask(&report, language, &mut &*typed, &mut output).unwrap();
    let chosen = edits.iter().map(|it| format!("{} {}", it.name(), it.value().as_str().unwrap()));
    (chosen.collect(), String::from_utf8(output).unwrap())
}

#[test]
fn each_collection_of_pages_and_the_files_are_asked_for_once() {
    for language in [Language::English, Language::Chinese] {
        let (chosen, printed) = answer(b"3\n\n readonly\r\n2\n4\n", language);
        assert_eq!(chosen, ["goods ADMINWRITE", "posts READONLY", "files PRIVATE"]);
        assert_eq!(printed.matches("2  PRIVATE     仅创建者可读写").count(), 4);
        assert!(printed.contains("[4/4]") && printed.contains("a.js:2"));
        assert_eq!(printed.contains("Every"), language == Language::English);
    }
}

#[test]
fn a_wrong_answer_is_asked_again_and_the_end_of_input_chooses_nothing() {
    let (chosen, printed) = answer(b"0\n5\ny\n1 2\n\xff\n4\n", Language::English);
    assert_eq!(chosen, ["goods ADMINONLY"]);
    assert_eq!(printed.matches("Type 1 to 4").count(), 7);
}
