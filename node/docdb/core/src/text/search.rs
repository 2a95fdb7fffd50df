//! The operand of `$text`: which documents it matches, how well, and where the index has them.

use std::sync::OnceLock;

use bson::{RawBsonRef, RawDocument};

use super::strings;
use super::tokens::{self, Needle, Normalized};
use crate::catalog::Collection;
use crate::error::{Error, ErrorCode, Result};
use crate::filter::WorkScope;
use crate::kv::KeyRange;
use crate::limits::TEXT_SEARCH_BYTES_MAX;
use crate::value::key::string_prefix;
use crate::value::{Path, malformed, type_name};

/// Searching this many bytes for one needle costs one step.
const BYTES_PER_STEP: usize = 64;
/// Normalizing a text costs as much as searching it for this many needles.
const NORMALIZING_PASSES: usize = 8;

/// A document matches if it contains every phrase (without phrases: any token) and nothing that is excluded.
#[derive(Debug, Clone, Default)]
pub(crate) struct Search {
    /// The distinct tokens of terms and phrases, which make up the score.
    tokens: Vec<Needle>,
    phrases: Vec<Needle>,
    excluded: Vec<Needle>,
    /// Tokens of which every match has at least one.
    looked_up: Vec<String>,
    /// The fields of the collection's text index.
    paths: OnceLock<Vec<Path>>,
}

impl Search {
    pub(crate) fn parse(operand: RawBsonRef<'_>) -> Result<Self> {
        let usage = "specify {$search: \"words\"}";
        let RawBsonRef::Document(options) = operand else {
            let found = type_name(operand);
            return Err(Error::operator(format!(
                "'$text' takes an object, not a value of type {found}; {usage}"
            )));
        };
        let mut search = None;
        for element in options {
            let (name, value) = element.map_err(malformed)?;
            match (name.as_str(), value) {
                ("$search", RawBsonRef::String(text)) => search = Some(text),
                // There is no stemming, so the language makes no difference. The SDKs send null for an omitted option.
                ("$language", RawBsonRef::String(_) | RawBsonRef::Null)
                | (
                    "$caseSensitive" | "$diacriticSensitive",
                    RawBsonRef::Boolean(false) | RawBsonRef::Null,
                ) => {}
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
            Some(text) => Ok(Self::of_text(text)),
        }
    }

    /// Terms are separated by white space. Quotes make a phrase, and a leading `-` excludes a term or a phrase.
    fn of_text(text: &str) -> Self {
        let mut search = Self::default();
        let (mut tokens, mut of_phrases) = (Vec::new(), Vec::new());
        let mut excludes_phrase = false;
        for (number, part) in text.split(['"', '“', '”']).enumerate() {
            if number % 2 == 1 {
                let phrase = Normalized::new(part);
                if excludes_phrase {
                    search.excluded.extend(phrase.phrase());
                } else {
                    search.phrases.extend(phrase.phrase());
                    of_phrases.extend(phrase.searched().map(str::to_owned));
                }
                continue;
            }
            let terms = part.split([' ', '\t', '\n', '\r', '\u{3000}']);
            excludes_phrase = terms.clone().next_back() == Some("-");
            for term in terms {
                let normalized = Normalized::new(term);
                if term.starts_with('-') {
                    search.excluded.extend(normalized.phrase());
                } else {
                    tokens.extend(normalized.searched().map(str::to_owned));
                }
            }
        }
        tokens.extend(of_phrases.iter().cloned());
        tokens.sort_unstable();
        tokens.dedup();
        search.tokens = tokens.iter().map(|token| Needle::new(token)).collect();
        // A match has every token of every phrase, and the longest is likely to be the rarest.
        let longest = of_phrases.into_iter().max_by_key(String::len);
        search.looked_up = longest.map_or(tokens, |longest| vec![longest]);
        search
    }

    /// Takes the fields from the collection's text index, and returns the position of that index.
    pub(crate) fn bind(&self, collection: &Collection) -> Result<usize> {
        let mut indexes = collection.indexes.iter();
        let Some(at) = indexes.position(|index| index.is_text() && index.is_ready()) else {
            return Err(Error::new(
                ErrorCode::RequestFailed,
                format!(
                    "'$text' needs a text index that is ready, and collection '{}' has none; create one",
                    collection.name
                ),
            ));
        };
        self.paths
            .get_or_init(|| collection.index_paths[at].clone());
        Ok(at)
    }

    /// The ranges of the index with this key prefix in which every match has an entry, ascending and disjoint.
    pub(crate) fn ranges(&self, index_prefix: &[u8]) -> Vec<KeyRange> {
        let mut ranges: Vec<KeyRange> = Vec::new();
        for token in &self.looked_up {
            let end: &[u8] = if tokens::is_prefix(token) {
                &[]
            } else {
                &[0, 0]
            };
            let range = KeyRange::prefix(&[index_prefix, &string_prefix(token), end].concat());
            if !ranges
                .last()
                .is_some_and(|last| last.contains(&range.start))
            {
                ranges.push(range);
            }
        }
        ranges
    }

    fn strings(&self, document: &RawDocument) -> Result<Vec<Normalized>> {
        let Some(paths) = self.paths.get() else {
            return Err(Error::operator(
                "'$text' is allowed only in the filter of a query or a write, and in the first '$match' stage of a pipeline; move it there",
            ));
        };
        let strings = strings(document, paths)?;
        // A write matches documents on every replica, so this shares the budget of regular expressions.
        let bytes: usize = strings.iter().map(|string| string.bytes() + 16).sum();
        let passes =
            NORMALIZING_PASSES + self.tokens.len() + self.phrases.len() + self.excluded.len();
        WorkScope::spend((bytes * passes / BYTES_PER_STEP) as u64).map_err(|max| {
            Error::new(
                ErrorCode::ExceedBudget,
                format!("the text search takes more than {max} steps; search for fewer words"),
            )
        })?;
        Ok(strings)
    }

    pub(crate) fn matches(&self, document: &RawDocument) -> Result<bool> {
        let strings = self.strings(document)?;
        let contains = |needle: &Needle| strings.iter().any(|string| string.count(needle) > 0);
        Ok(self.tokens.iter().any(contains)
            && self.phrases.iter().all(contains)
            && !self.excluded.iter().any(contains))
    }

    /// Each token that a string contains adds between 0.5 and 2: more if it repeats, and more in a short string.
    pub(super) fn score(&self, document: &RawDocument) -> Result<f64> {
        let mut score = 0.0;
        for string in self.strings(document)? {
            let length = string.searched().count().max(1) as f64;
            for token in &self.tokens {
                let count = string.count(token) as f64;
                let repetition = 2.0 - libm::exp2(1.0 - count);
                score += repetition * (0.5 + 0.5 * (count / length).min(1.0));
            }
        }
        Ok(score)
    }
}
