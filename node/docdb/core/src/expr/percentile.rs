//! `$median` and `$percentile`: the expressions, and the rules that they share with the accumulators.
//!
//! A percentile is the input value at the nearest rank, without interpolation. The result is always exact.

use bson::{RawArrayBuf, RawBson, RawBsonRef};

use super::function::{Function, named};
use super::{Budget, Computed};
use crate::error::{Error, Result};
use crate::value::compare::Number;
use crate::value::malformed;

pub(super) static FUNCTIONS: [Function; 2] = [
    named("$median", &[("input", false), ("method", false)], call),
    named("$percentile", &[("input", false), ("method", false), ("p", false)], call),
];

/// The percentiles to compute.
#[derive(Debug)]
pub(crate) enum Percentiles {
    Median,
    /// Fractions from 0 to 1.
    List(Vec<f64>),
}

impl Percentiles {
    /// Checks the arguments `method` and `p` of the operator `name`.
    pub(crate) fn parse(name: &str, method: Option<RawBsonRef<'_>>, p: Option<RawBsonRef<'_>>) -> Result<Self> {
        if method != Some(RawBsonRef::String("approximate")) {
            return Err(Error::invalid(format!("'method' of '{name}' must be \"approximate\"")));
        }
        if name == "$median" {
            return Ok(Self::Median);
        }
        let invalid = || {
            Error::invalid(format!(
                "'p' of '{name}' must be an array of one or more numbers from 0 to 1, such as [0.5, 0.95]"
            ))
        };
        let list = p.and_then(RawBsonRef::as_array);
        let mut fractions = Vec::new();
        for element in list.filter(|list| !list.is_empty()).ok_or_else(invalid)? {
            let fraction = sample(element.map_err(malformed)?);
            let fraction = fraction.filter(|fraction| (0.0..=1.0).contains(fraction));
            fractions.push(fraction.ok_or_else(invalid)?);
        }
        Ok(Self::List(fractions))
    }

    /// The result for `samples`, which are sorted in place.
    pub(crate) fn of(&self, samples: &mut [f64]) -> RawBson {
        samples.sort_unstable_by(f64::total_cmp);
        self.by_rank(samples.len(), |rank| samples[rank])
    }

    /// The result for `count` samples. `nth` returns the sample with a zero-based rank below `count`.
    pub(crate) fn by_rank(&self, count: usize, nth: impl Fn(usize) -> f64) -> RawBson {
        let value = |fraction: f64| {
            if count == 0 {
                return RawBson::Null;
            }
            let rank = (fraction * count as f64).ceil() as usize;
            RawBson::Double(nth(rank.clamp(1, count) - 1))
        };
        match self {
            Self::Median => value(0.5),
            Self::List(fractions) => RawBson::Array(RawArrayBuf::from_iter(fractions.iter().copied().map(value))),
        }
    }
}

/// The value as a sample. NaN and values that are not numbers are ignored.
pub(crate) fn sample(value: RawBsonRef<'_>) -> Option<f64> {
    Number::of(value).map(Number::as_f64).filter(|number| !number.is_nan())
}

fn call(name: &'static str, operands: &[Computed], budget: &mut Budget) -> Result<Computed> {
    let operand = |at: usize| Some(operands.get(at)?.as_ref()?.as_raw_bson_ref());
    let percentiles = Percentiles::parse(name, operand(1), operand(2))?;
    let mut samples = Vec::new();
    match operand(0) {
        Some(RawBsonRef::Array(array)) => {
            for element in array {
                samples.extend(sample(element.map_err(malformed)?));
            }
        }
        other => samples.extend(other.and_then(sample)),
    }
    budget.take(samples.len() as u64, 0)?;
    Ok(Some(percentiles.of(&mut samples)))
}
