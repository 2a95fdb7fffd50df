//! Turns an editor's search into a filter: every word must be found in some field of the form.

use bson::{Bson, Document, doc};
use yunbase_docdb_core::limits::REGEXES_PER_FILTER_MAX;

use super::definition::{Field, Kind};
use super::types::Scalar;

const SEARCH_CHARS_MAX: usize = 100;
/// Keeps the filter of the largest form within the database's limit on conditions.
const WORDS_MAX: usize = 12;

/// Also reads full-width digits and thousands separators.
fn number_of(word: &str) -> Option<Bson> {
    let plain = word.chars().filter_map(|character| match character {
        ',' | '，' => None,
        '。' => Some('.'),
        '！'..='～' => char::from_u32(u32::from(character) - 0xfee0),
        _ => Some(character),
    });
    let text: String = plain.collect();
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
        any.push(doc! { &field.name: { "$regex": regex_syntax::escape(word), "$options": "i" } });
    } else if field.kind != Kind::Number {
        return any;
    }
    let mut equal = vec![Bson::from(word)];
    equal.extend(number_of(word));
    for (choice, label) in &field.choice_labels {
        if label.to_lowercase().contains(&word.to_lowercase()) {
            equal.push(choice.as_str().into());
            equal.extend(Scalar::Long.holding(choice));
        }
    }
    any.push(doc! { &field.name: { "$in": equal } });
    any
}

pub(super) fn filter(fields: &[Field], text: &str) -> Result<Document, String> {
    if text.is_empty() {
        return Ok(Document::new());
    }
    if text.chars().count() > SEARCH_CHARS_MAX || text.contains(char::is_control) {
        return Err(format!("a search must be one line of at most {SEARCH_CHARS_MAX} characters"));
    }
    let texts = fields.iter().filter(|field| is_text(field)).count();
    let words_max = (REGEXES_PER_FILTER_MAX / texts.max(1)).clamp(1, WORDS_MAX);
    let mut all = Vec::new();
    // The words beyond the limit are searched as one phrase.
    for word in text.splitn(words_max, char::is_whitespace).map(str::trim).filter(|word| !word.is_empty()) {
        let any: Vec<Document> = fields.iter().flat_map(|field| conditions(field, word)).collect();
        if any.is_empty() {
            return Err("the form has no text or number field to search".to_owned());
        }
        all.push(doc! { "$or": any });
    }
    Ok(doc! { "$and": all })
}
