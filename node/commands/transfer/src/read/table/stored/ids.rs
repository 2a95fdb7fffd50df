//! Finds the stored ids that a spreadsheet may have rewritten as a cell, so that the row is not taken for a new one.

use std::collections::{BTreeSet, HashMap};

use super::compare::quantities;
use super::kinds::is_padded;
use super::moment::{self, MINUTE_MS};
use super::pattern::Pattern;

/// A longer id does not survive as a number at all.
const PADDED_BYTES_MAX: usize = 32;
/// These bound the ids that are looked up for one row.
const PATTERNS_MAX: usize = 8;
const IDS_PER_VALUE_MAX: usize = 8;

/// What a sample of the stored text ids looks like.
#[derive(Default)]
pub(super) struct IdForms {
    /// The lengths of those that are digits with a leading zero.
    padded_lengths: BTreeSet<usize>,
    /// The patterns of those that are dates or times.
    patterns: Vec<Pattern>,
    /// The ids by the values that a spreadsheet takes them for.
    by_value: HashMap<String, Vec<String>>,
}

impl IdForms {
    /// Learns only the length of `id`, if it is like `007`.
    pub(super) fn add_padded(&mut self, id: &str) {
        if is_padded(id) && is_digits(id) && id.len() <= PADDED_BYTES_MAX {
            self.padded_lengths.insert(id.len());
        }
    }

    pub(super) fn add(&mut self, id: &str) {
        self.add_padded(id);
        for value in values(id) {
            let ids = self.by_value.entry(value).or_default();
            if ids.len() < IDS_PER_VALUE_MAX {
                ids.push(id.to_owned());
            }
        }
        let Some(pattern) = Pattern::of(id) else {
            return;
        };
        for known in &mut self.patterns {
            if let Some(joined) = known.joined(&pattern) {
                *known = joined;
                return;
            }
        }
        if self.patterns.len() < PATTERNS_MAX {
            self.patterns.push(pattern);
        }
    }

    /// The ids that `text` may have been. The caller compares it with those that exist.
    pub(super) fn originals(&self, text: &str) -> BTreeSet<String> {
        let mut ids = BTreeSet::new();
        if is_digits(text) {
            let lengths = self.padded_lengths.range(text.len() + 1..);
            ids.extend(lengths.map(|&length| format!("{text:0>length$}")));
        }
        // A cell that is written like stored ids has not been rewritten.
        let is_known = |own: Pattern| self.patterns.iter().any(|one| one.joined(&own).is_some());
        if self.by_value.is_empty() || Pattern::of(text).is_some_and(is_known) {
            return ids;
        }
        for moment in moment::readings(text, None) {
            ids.extend(self.patterns.iter().filter_map(|pattern| pattern.write(&moment)));
        }
        for value in values(text) {
            ids.extend(self.by_value.get(&value).into_iter().flatten().cloned());
        }
        ids
    }
}

fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

/// What remains of `text` in every form that a spreadsheet saves it in.
fn values(text: &str) -> BTreeSet<String> {
    let numbers = quantities(text).map(|number| format!("{number:.12e}"));
    let moments = moment::readings(text, None).into_iter().map(|moment| {
        let day = moment.day.map(|day| (day.month, day.day.unwrap_or(1)));
        format!("{day:?} {}", moment.time_ms / MINUTE_MS)
    });
    let truth = Some(text.to_ascii_lowercase()).filter(|text| text == "true" || text == "false");
    numbers.chain(moments).chain(truth).collect()
}
