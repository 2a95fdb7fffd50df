//! Compares two answers.

use std::fmt;

use bson::Bson;
use yunbase_docdb::ErrorCode;

use super::case::Case;
use super::notation::show;

/// Doubles differ only by rounding if their relative difference, or their difference from zero, is below this.
const ROUNDING: f64 = 1e-12;

#[derive(Debug)]
pub(super) struct Refusal {
    pub(super) code: String,
    pub(super) message: String,
}

/// Documents, a count, or the outcome of a write followed by the whole collection.
pub(super) type Answer = Result<Bson, Refusal>;

/// How two answers differ, from the least to the most serious.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Aspect {
    FieldOrder,
    /// Equal numbers of different types, or zeros of different signs.
    NumberType,
    Rounding,
    Value,
    /// With MongoDB's error code.
    OnlyMongoDbRefuses(String),
    /// With the first words of the message.
    OnlyYunbaseRefuses(String),
    InternalError,
}

impl Aspect {
    pub(super) fn of(ours: &Answer, theirs: &Answer) -> Option<Self> {
        match (ours, theirs) {
            (Err(ours), _) if ours.code == ErrorCode::Internal.as_str() => Some(Self::InternalError),
            (Err(_), Err(_)) => None,
            (Err(ours), Ok(_)) => Some(Self::OnlyYunbaseRefuses(first_words(&ours.message))),
            (Ok(_), Err(theirs)) => Some(Self::OnlyMongoDbRefuses(theirs.code.clone())),
            (Ok(ours), Ok(theirs)) => compare(ours, theirs),
        }
    }
}

/// The beginning of a message, without the paths and values that vary between cases.
fn first_words(message: &str) -> String {
    let is_word = |word: &&str| {
        let is_operator = word.trim_start_matches('`').starts_with('$');
        is_operator || (word.len() > 1 && word.chars().all(char::is_alphabetic))
    };
    let words: Vec<_> = message.split(' ').filter(is_word).take(6).collect();
    words.join(" ")
}

pub(super) fn compare(ours: &Bson, theirs: &Bson) -> Option<Aspect> {
    match (ours, theirs) {
        (Bson::Array(ours), Bson::Array(theirs)) if ours.len() == theirs.len() => {
            let pairs = ours.iter().zip(theirs);
            pairs.filter_map(|(a, b)| compare(a, b)).max()
        }
        (Bson::Document(ours), Bson::Document(theirs)) if ours.len() == theirs.len() => {
            let fields = ours.iter().filter_map(|(name, a)| match theirs.get(name) {
                Some(b) => compare(a, b),
                None => Some(Aspect::Value),
            });
            let order = ours.keys().ne(theirs.keys()).then_some(Aspect::FieldOrder);
            fields.max().max(order)
        }
        (Bson::Double(a), Bson::Double(b)) => {
            // MongoDB computes some results as decimals, which leaves a remainder of 1e-34 in place of zero.
            let scale = if *a == 0.0 || b.abs() < 1e-30 { 1.0 } else { a.abs() };
            if a.to_bits() == b.to_bits() || (a.is_nan() && b.is_nan()) {
                None
            } else if a == b {
                Some(Aspect::NumberType)
            } else if (a - b).abs() < ROUNDING * scale {
                Some(Aspect::Rounding)
            } else {
                Some(Aspect::Value)
            }
        }
        (Bson::Int64(a), Bson::Int64(b)) => (a != b).then_some(Aspect::Value),
        _ if ours == theirs => None,
        _ if number(ours).is_some() && number(ours) == number(theirs) => Some(Aspect::NumberType),
        _ => Some(Aspect::Value),
    }
}

fn number(value: &Bson) -> Option<f64> {
    match value {
        Bson::Int32(number) => Some(f64::from(*number)),
        Bson::Int64(number) => Some(*number as f64),
        _ => value.as_f64(),
    }
}

pub(super) struct Difference {
    pub(super) case: Case,
    pub(super) aspect: Aspect,
    pub(super) ours: Answer,
    pub(super) theirs: Answer,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "  case     {}", show(&self.case.0.clone().into()))?;
        for (side, answer) in [("yunbase", &self.ours), ("MongoDB", &self.theirs)] {
            match answer {
                Ok(value) => writeln!(f, "  {side}  {}", show(value))?,
                Err(Refusal { code, message }) => writeln!(f, "  {side}  error {code}: {message}")?,
            }
        }
        Ok(())
    }
}
