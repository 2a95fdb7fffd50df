//! Window operators that depend only on the order of the documents.

use bson::{RawBson, RawBsonRef};

use super::partition::Partition;
use super::{Column, column, double_or_null};
use crate::expr::{Expression, Value};
use crate::sort::Sort;
use crate::value::arithmetic::integer_result;
use crate::value::compare::Number;

/// How documents with equal sort keys are numbered.
#[derive(Debug, Clone, Copy)]
pub(in crate::aggregate) enum Ranking {
    /// `$rank`: 1, 1, 3
    Sparse,
    /// `$denseRank`: 1, 1, 2
    Dense,
    /// `$documentNumber`: 1, 2, 3
    Position,
}

pub(super) fn rank<'a>(ranking: Ranking, sort: &'a Sort, rows: &'a Partition<'a>) -> Column<'a> {
    let (mut rank, mut previous) = (0, Vec::new());
    column(move |row| {
        let key = sort.key(rows.document(row)?)?;
        rank = match ranking {
            Ranking::Sparse | Ranking::Dense if key == previous => rank,
            Ranking::Dense => rank + 1,
            Ranking::Sparse | Ranking::Position => row as i64 + 1,
        };
        previous = key;
        Ok(integer_result(rank, true))
    })
}

pub(super) fn shift<'a>(output: &'a Expression, by: i64, default: &'a RawBson, rows: &'a Partition<'a>) -> Column<'a> {
    column(move |row| {
        let value = match usize::try_from((row as i64).saturating_add(by)) {
            Ok(other) if other < rows.len() => output.value(rows.document(other)?)?.into_computed(),
            _ => None,
        };
        Ok(value.unwrap_or_else(|| default.clone()))
    })
}

pub(super) fn carry_forward<'a>(input: &'a Expression, rows: &'a Partition<'a>) -> Column<'a> {
    let mut last = Value::Missing;
    Box::new(move |row, name, out| {
        let value = input.value(rows.document(row)?)?;
        if !is_null(value.get()) {
            last = value;
        }
        out.value(name, last.get().unwrap_or(RawBsonRef::Null))
    })
}

pub(super) fn moving_average<'a>(input: &'a Expression, alpha: f64, rows: &'a Partition<'a>) -> Column<'a> {
    let mut average: Option<f64> = None;
    column(move |row| {
        let value = input.value(rows.document(row)?)?;
        if let Some(value) = value.get().and_then(Number::of).map(Number::as_f64) {
            average = Some(average.map_or(value, |before| value * alpha + before * (1.0 - alpha)));
        }
        Ok(double_or_null(average))
    })
}

pub(super) fn is_null(value: Option<RawBsonRef<'_>>) -> bool {
    matches!(value, None | Some(RawBsonRef::Null | RawBsonRef::Undefined))
}
