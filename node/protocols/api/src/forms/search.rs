//! Turns an editor's search into a filter: every word must be found in some field of the form.

use std::collections::HashMap;

use bson::{Bson, Document, doc};
use yunbase_docdb_core::limits::REGEXES_PER_FILTER_MAX;
use yunbase_server_proto as proto;

use super::definition::{FIELDS_MAX, Field, Kind};
use super::types::Scalar;

const SEARCH_CHARS_MAX: usize = 100;
/// Keeps the filter of the largest form within the database's limit on conditions.
const WORDS_MAX: usize = 12;
/// Each path is repeated for each word in the response.
const PATH_BYTES_MAX: usize = 1024;

/// For each word, the conditions that hold if a reference names a document whose label has it.
pub(super) type Named = HashMap<String, Vec<Document>>;

/// The ASCII character for a full-width one.
fn narrow(character: char) -> char {
    match character {
        '！'..='～' => char::from_u32(u32::from(character) - 0xfee0).unwrap_or(character),
        _ => character,
    }
}

/// Finds the word as it was typed, or with its full-width characters in ASCII.
fn pattern_of(word: &str) -> String {
    let mut forms =
        vec![regex_syntax::escape(word), regex_syntax::escape(&String::from_iter(word.chars().map(narrow)))];
    forms.dedup();
    forms.join("|")
}

/// Also reads full-width digits and thousands separators.
fn number_of(word: &str) -> Option<Bson> {
    let text = String::from_iter(word.chars().map(narrow)).replace(',', "").replace('。', ".");
    let fraction = text.parse::<f64>().ok().filter(|number| number.is_finite());
    text.parse().ok().map(Bson::Int64).or(fraction.map(Bson::Double))
}

fn is_text(field: &Field) -> bool {
    matches!(field.kind, Kind::Text | Kind::LongText | Kind::Choice)
}

/// The conditions of which one holds if the field has the word.
fn conditions(field: &Field, word: &str) -> Vec<Document> {
    let mut any = Vec::new();
    if is_text(field) {
        any.push(doc! { &field.name: { "$regex": pattern_of(word), "$options": "i" } });
    } else if field.kind != Kind::Number {
        return any;
    }
    // The pattern finds the word itself.
    let mut equal = Vec::from_iter(any.is_empty().then(|| Bson::from(word)));
    equal.extend(number_of(word));
    for (choice, label) in &field.choice_labels {
        if label.to_lowercase().contains(&word.to_lowercase()) {
            equal.push(choice.as_str().into());
            equal.extend(Scalar::Long.holding(choice));
        }
    }
    any.extend((!equal.is_empty()).then(|| doc! { &field.name: { "$in": equal } }));
    any
}

/// The words beyond the limit are searched as one phrase.
pub(super) fn words<'a>(fields: &[Field], text: &'a str) -> Result<Vec<&'a str>, String> {
    let text = text.trim();
    if text.chars().count() > SEARCH_CHARS_MAX || text.contains(char::is_control) {
        return Err(format!("a search must be one line of at most {SEARCH_CHARS_MAX} characters"));
    }
    let texts = fields.iter().filter(|field| is_text(field)).count();
    let words_max = (REGEXES_PER_FILTER_MAX / texts.max(1)).clamp(1, WORDS_MAX);
    Ok(text.splitn(words_max, char::is_whitespace).map(str::trim).filter(|word| !word.is_empty()).collect())
}

pub(super) fn filter(fields: &[Field], words: &[&str], named: &Named) -> Result<Document, String> {
    if words.is_empty() {
        return Ok(Document::new());
    }
    let mut all = Vec::new();
    for word in words {
        let mut any: Vec<Document> = fields.iter().flat_map(|field| conditions(field, word)).collect();
        any.extend(named.get(*word).into_iter().flatten().cloned());
        if any.is_empty() {
            return Err("the form has no text or number field to search".to_owned());
        }
        all.push(doc! { "$or": any });
    }
    Ok(doc! { "$and": all })
}

/// The filter for a search in fields that belong to no form.
pub(super) fn filter_of_paths(request: &proto::GetSearchFilterRequest) -> Result<Document, String> {
    let count = request.text_paths.len() + request.exact_paths.len();
    if !(1..=FIELDS_MAX).contains(&count) {
        return Err(format!("the search has {count} paths; give it 1 to {FIELDS_MAX}"));
    }
    let texts = request.text_paths.iter().map(|path| Field::plain(path, Kind::Text));
    let exact = request.exact_paths.iter().map(|path| Field::plain(path, Kind::Number));
    let fields: Vec<Field> = texts.chain(exact).collect();
    let is_path = |path: &str| path.len() <= PATH_BYTES_MAX && !path.starts_with('$') && !path.contains('\0');
    if let Some(field) = fields.iter().find(|field| !is_path(&field.name)) {
        return Err(format!("`{:.100}` is not the path of a field; leave it out", field.name));
    }
    filter(&fields, &words(&fields, &request.search)?, &Named::new())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_paths(search: &str, text: &[&str], exact: &[&str]) -> Result<Document, String> {
        filter_of_paths(&proto::GetSearchFilterRequest {
            env: String::new(),
            search: search.to_owned(),
            text_paths: text.iter().map(|path| (*path).to_owned()).collect(),
            exact_paths: exact.iter().map(|path| (*path).to_owned()).collect(),
        })
    }

    #[test]
    fn a_word_is_part_of_a_text_or_the_whole_of_another_value() {
        let any = vec![
            doc! { "to.name": { "$regex": r"1\.5", "$options": "i" } },
            doc! { "to.name": { "$in": [1.5] } },
            doc! { "total": { "$in": ["1.5", 1.5] } },
        ];
        assert_eq!(of_paths(" 1.5 ", &["to.name"], &["total"]), Ok(doc! { "$and": [{ "$or": any }] }));
        assert_eq!(
            (pattern_of("１２．"), number_of("１，２３４。５")),
            (r"１２．|12\.".to_owned(), Some(Bson::Double(1234.5)))
        );
        for paths in [&[][..], &["$where"], &["a\0"], &["a"; FIELDS_MAX + 1]] {
            assert!(of_paths("a", paths, &[]).is_err(), "{paths:?}");
        }
    }
}
