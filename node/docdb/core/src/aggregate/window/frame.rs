//! Window bounds: which rows of a partition belong to the window of a row.

use std::cmp::Ordering;
use std::ops::Range;

use bson::{RawBsonRef, RawDocument};

use super::failed;
use super::partition::Partition;
use crate::error::{Error, Result};
use crate::expr::Expression;
use crate::value::compare::Number;
use crate::value::{compare, type_name};

/// The only sort field, for windows and operators that compute with its value.
#[derive(Debug, Clone)]
pub(in crate::aggregate) struct Axis {
    /// The field path, with the leading `$`.
    pub(in crate::aggregate) path: String,
    pub(in crate::aggregate) value: Expression,
}

impl Axis {
    /// The value of the sort field, which must be a date if `is_time` and a number otherwise. A date is returned in
    /// milliseconds.
    pub(super) fn position(&self, document: &RawDocument, is_time: bool) -> Result<Number> {
        let value = self.value.value(document)?;
        match (value.get(), is_time) {
            (Some(RawBsonRef::DateTime(date)), true) => Ok(Number::Integer(date.timestamp_millis())),
            (value, true) => Err(self.wrong_type(value, "a date when 'unit' is specified")),
            (value, false) => value
                .and_then(Number::of)
                .ok_or_else(|| self.wrong_type(value, "a number, or a date with 'unit' specified")),
        }
    }

    pub(super) fn wrong_type(&self, found: Option<RawBsonRef<'_>>, expected: &str) -> Error {
        failed(&format!(
            "the sort field '{}' must be {expected}, but is {}; filter out such documents",
            self.path,
            found.map_or("missing", type_name)
        ))
    }
}

#[derive(Debug, Clone, Default)]
pub(in crate::aggregate) enum Bound {
    #[default]
    Unbounded,
    /// A number of rows after the current row.
    Offset(i64),
    /// An inclusive limit for the sort field, computed from the current document.
    Value(Expression),
}

/// The default is the whole partition.
#[derive(Debug, Clone, Default)]
pub(in crate::aggregate) struct Frame {
    pub(in crate::aggregate) lower: Bound,
    pub(in crate::aggregate) upper: Bound,
    /// For a range window, the sort field and whether it holds dates.
    pub(in crate::aggregate) axis: Option<(Axis, bool)>,
}

impl Frame {
    /// Whether rows can leave the window.
    pub(in crate::aggregate) fn slides(&self) -> bool {
        !matches!(self.lower, Bound::Unbounded)
    }

    /// Returns a function from each row, in order, to its window. Neither end of the window ever moves backward.
    pub(super) fn windows<'a>(&'a self, rows: &'a Partition<'a>) -> impl FnMut(usize) -> Result<Range<usize>> + 'a {
        let (mut start, mut end) = (0, 0);
        move |row| {
            if let Some((axis, is_time)) = &self.axis {
                axis.position(rows.document(row)?, *is_time)?;
            }
            let clamp = |offset: i64| {
                let position = (row as i64).saturating_add(offset);
                position.clamp(0, rows.len() as i64) as usize
            };
            start = match &self.lower {
                Bound::Unbounded => 0,
                Bound::Offset(offset) => clamp(*offset),
                Bound::Value(limit) => self.skip(rows, row, limit, start, Ordering::is_lt)?,
            };
            end = match &self.upper {
                Bound::Unbounded => rows.len(),
                Bound::Offset(offset) => clamp(offset.saturating_add(1)),
                Bound::Value(limit) => self.skip(rows, row, limit, end, Ordering::is_le)?,
            };
            Ok(start..end.max(start))
        }
    }

    /// The first row from `from` on whose sort value does not compare to the limit of `row` as `is_before` requires.
    fn skip(
        &self,
        rows: &Partition<'_>,
        row: usize,
        limit: &Expression,
        from: usize,
        is_before: fn(Ordering) -> bool,
    ) -> Result<usize> {
        let limit = limit.value(rows.document(row)?)?;
        let (Some((axis, _)), Some(limit)) = (&self.axis, limit.get()) else {
            return Err(Error::internal("a range window has no sort value"));
        };
        for other in from..rows.len() {
            let value = axis.value.value(rows.document(other)?)?;
            if !is_before(compare(value.get().unwrap_or(RawBsonRef::Null), limit)) {
                return Ok(other);
            }
        }
        Ok(rows.len())
    }
}
