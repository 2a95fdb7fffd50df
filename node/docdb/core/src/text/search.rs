//! The operand of `$text`: which documents it matches, how well, and where the index has them.

use std::sync::OnceLock;

use bson::{RawBsonRef, RawDocument};

use super::tokens::{self, Needle, Normalized, Tokenizer};
use super::{strings, tokenizer};
use crate::catalog::Collection;
use crate::error::{Error, ErrorCode, ErrorKind, Result};
use crate::filter::WorkScope;
use crate::kv::KeyRange;
use crate::limits::TEXT_SEARCH_BYTES_MAX;
use crate::value::key::string_prefix;
use crate::value::{Path, malformed, type_name};

/// Searching this many bytes for one needle costs one step.
const BYTES_PER_STEP: usize = 64;
/// Normalizing a text costs as much as searching it for this many needles.
const NORMALIZING_PASSES: usize = 8;

/// A search. Its terms depend on the tokenizer, so they are known only once it is bound to an index.
#[derive(Debug, Clone)]
pub(crate) struct Search {
    text: String,
    bound: OnceLock<Bound>,
}

/// What a search takes from the collection's text index.
#[derive(Debug, Clone)]
struct Bound {
    paths: Vec<Path>,
    tokenizer: Tokenizer,
    terms: Terms,
}

/// A document matches if it contains every phrase (without phrases: any token) and nothing that is excluded.
#[derive(Debug, Clone, Default)]
struct Terms {
    /// The distinct tokens of terms and phrases, which make up the score. A split word counts as one.
    tokens: Vec<Needle>,
    phrases: Vec<Needle>,
    excluded: Vec<Needle>,
    /// Tokens of which every match has at least one.
    looked_up: Vec<String>,
}

impl Terms {
    /// Terms are separated by white space. Quotes make a phrase, and a leading `-` excludes a term or a phrase.
    fn parse(text: &str, tokenizer: Tokenizer) -> Self {
        let mut search = Self::default();
        let (mut tokens, mut of_phrases) = (Vec::new(), Vec::new());
        let mut excludes_phrase = false;
        let phrase = |text| tokenizer.normalize(text).phrase();
        // The parts of a split word stay together, so that `iPhone15` does not find `iPhone14`.
        let words = |text| -> Vec<String> {
            let split = |word: &str| tokenizer.split_words(word.to_owned());
            Normalized::new(text).searched().map(split).collect()
        };
        for (number, part) in text.split(['"', '“', '”']).enumerate() {
            if number % 2 == 1 {
                if excludes_phrase {
                    search.excluded.extend(phrase(part));
                } else {
                    search.phrases.extend(phrase(part));
                    of_phrases.extend(words(part));
                }
                continue;
            }
            let terms = part.split([' ', '\t', '\n', '\r', '\u{3000}']);
            excludes_phrase = terms.clone().next_back() == Some("-");
            for term in terms {
                if term.starts_with('-') {
                    search.excluded.extend(phrase(term));
                } else {
                    tokens.extend(words(term));
                }
            }
        }
        tokens.extend(of_phrases.iter().cloned());
        tokens.sort_unstable();
        tokens.dedup();
        search.tokens = tokens.iter().map(|token| Needle::new(token)).collect();
        // A match has every token of every phrase, and the longest is likely to be the rarest.
        let longest = of_phrases.into_iter().max_by_key(String::len);
        let required = longest.map_or(tokens, |longest| vec![longest]);
        search.looked_up = required.iter().map(|word| rarest_part(word)).collect();
        search.looked_up.sort_unstable();
        search.looked_up.dedup();
        search
    }
}

/// The part of a split word that is likely to have the fewest entries. A number is rarer than a word of its length.
fn rarest_part(word: &str) -> String {
    let rarity = |part: &&str| match part.starts_with(|c: char| c.is_ascii_digit()) {
        true => part.len() * 2,
        false => part.len(),
    };
    word.split(' ').max_by_key(rarity).unwrap_or(word).to_owned()
}

impl Search {
    pub(crate) fn parse(operand: RawBsonRef<'_>) -> Result<Self> {
        let usage = "specify {$search: \"words\"}";
        let RawBsonRef::Document(options) = operand else {
            let found = type_name(operand);
            return Err(Error::operator(format!("'$text' takes an object, not a value of type {found}; {usage}")));
        };
        let mut search = None;
        for element in options {
            let (name, value) = element.map_err(malformed)?;
            match (name.as_str(), value) {
                ("$search", RawBsonRef::String(text)) => search = Some(text),
                // There is no stemming, so the language makes no difference. The SDKs send null for an omitted option.
                ("$language", RawBsonRef::String(_) | RawBsonRef::Null)
                | ("$caseSensitive" | "$diacriticSensitive", RawBsonRef::Boolean(false) | RawBsonRef::Null) => {}
                (name, _) => {
                    return Err(Error::operator(format!(
                        "this value of '{name}' in '$text' is not supported; {usage}"
                    )));
                }
            }
        }
        match search {
            None => Err(Error::invalid(format!("'$text' has no '$search'; {usage}"))),
            Some(text) if text.len() > TEXT_SEARCH_BYTES_MAX => Err(Error::invalid(format!(
                "'$search' is {} bytes, which exceeds the limit of {TEXT_SEARCH_BYTES_MAX}; shorten it",
                text.len()
            ))),
            Some(text) => Ok(Self { text: text.to_owned(), bound: OnceLock::new() }),
        }
    }

    /// Takes the fields and the tokenizer from the collection's text index, and returns the position of that index.
    pub(crate) fn bind(&self, collection: &Collection) -> Result<usize> {
        let mut indexes = collection.indexes.iter();
        let Some(at) = indexes.position(|index| index.is_text() && index.is_ready()) else {
            return Err(Error::new(
                ErrorCode::RequestFailed,
                format!(
                    "'$text' needs a text index that is ready, and collection '{}' has none; create one",
                    collection.name
                ),
            )
            .with_kind(ErrorKind::IndexMissing { collection: collection.name.to_string() }));
        };
        let tokenizer = tokenizer(&collection.indexes[at]);
        self.bound.get_or_init(|| Bound {
            paths: collection.index_paths[at].clone(),
            tokenizer,
            terms: Terms::parse(&self.text, tokenizer),
        });
        Ok(at)
    }

    /// The ranges of the index with this key prefix in which every match has an entry, ascending and disjoint.
    pub(crate) fn ranges(&self, index_prefix: &[u8]) -> Result<Vec<KeyRange>> {
        let mut ranges: Vec<KeyRange> = Vec::new();
        for token in &self.bound()?.terms.looked_up {
            let end: &[u8] = if tokens::is_prefix(token) { &[] } else { &[0, 0] };
            let range = KeyRange::prefix(&[index_prefix, &string_prefix(token), end].concat());
            if !ranges.last().is_some_and(|last| last.contains(&range.start)) {
                ranges.push(range);
            }
        }
        Ok(ranges)
    }

    fn bound(&self) -> Result<&Bound> {
        self.bound.get().ok_or_else(|| {
            Error::operator(
                "'$text' is allowed only in the filter of a query or a write, and in the first '$match' stage of a pipeline; move it there",
            )
        })
    }

    fn strings(&self, document: &RawDocument) -> Result<Vec<Normalized>> {
        let Bound { paths, tokenizer, terms } = self.bound()?;
        let strings = strings(document, paths, *tokenizer)?;
        // A write matches documents on every replica, so this shares the budget of regular expressions.
        let bytes: usize = strings.iter().map(|string| string.bytes() + 16).sum();
        let passes = NORMALIZING_PASSES + terms.tokens.len() + terms.phrases.len() + terms.excluded.len();
        WorkScope::spend((bytes * passes / BYTES_PER_STEP) as u64).map_err(|max| {
            Error::new(
                ErrorCode::ExceedBudget,
                format!("the text search takes more than {max} steps; search for fewer words"),
            )
        })?;
        Ok(strings)
    }

    pub(crate) fn matches(&self, document: &RawDocument) -> Result<bool> {
        let (strings, terms) = (self.strings(document)?, &self.bound()?.terms);
        let contains = |needle: &Needle| strings.iter().any(|string| string.count(needle) > 0);
        Ok(terms.tokens.iter().any(contains)
            && terms.phrases.iter().all(contains)
            && !terms.excluded.iter().any(contains))
    }

    /// Each token that a string contains adds between 0.5 and 2: more if it repeats, and more in a short string.
    pub(super) fn score(&self, document: &RawDocument) -> Result<f64> {
        let mut score = 0.0;
        for string in self.strings(document)? {
            let length = string.searched().count().max(1) as f64;
            for token in &self.bound()?.terms.tokens {
                let count = string.count(token) as f64;
                let repetition = 2.0 - libm::exp2(1.0 - count);
                score += repetition * (0.5 + 0.5 * (count / length).min(1.0));
            }
        }
        Ok(score)
    }
}
