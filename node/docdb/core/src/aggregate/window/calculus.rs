//! Window operators that treat their input as a function of the sort field.

use bson::{RawBson, RawBsonRef};

use super::partition::Partition;
use super::sequence::is_null;
use super::sliding::Queue;
use super::{Axis, Column, Frame, column, double_or_null, failed};
use crate::error::{Error, Result};
use crate::expr::Expression;
use crate::value::compare::Number;
use crate::value::sum::Sum;
use crate::value::type_name;

/// The arguments of `$derivative` and `$integral`.
#[derive(Debug, Clone)]
pub(in crate::aggregate) struct Curve {
    pub(in crate::aggregate) input: Expression,
    pub(in crate::aggregate) axis: Axis,
    /// The length of the time unit, if the sort field holds dates.
    pub(in crate::aggregate) unit_ms: Option<i64>,
}

#[derive(Clone, Copy)]
struct Point {
    x: Number,
    y: Number,
}

/// `to - from`. Integers are subtracted before they are rounded.
fn distance(from: Number, to: Number) -> f64 {
    match (from, to) {
        (Number::Integer(from), Number::Integer(to)) => (i128::from(to) - i128::from(from)) as f64,
        _ => to.as_f64() - from.as_f64(),
    }
}

fn slope(from: Point, to: Point) -> Option<f64> {
    let run = distance(from.x, to.x);
    (run != 0.0).then(|| distance(from.y, to.y) / run)
}

/// A number, or a date in milliseconds.
fn number_or_date(value: Option<RawBsonRef<'_>>) -> Option<Number> {
    match value? {
        RawBsonRef::DateTime(date) => Some(Number::Integer(date.timestamp_millis())),
        other => Number::of(other),
    }
}

fn wrong_input(operator: &str, found: Option<RawBsonRef<'_>>) -> Error {
    failed(&format!(
        "the input of '{operator}' must be a number, but is {}; filter out such documents",
        found.map_or("missing", type_name)
    ))
}

impl Curve {
    fn point(&self, operator: &str, rows: &Partition<'_>, row: usize) -> Result<Point> {
        let document = rows.document(row)?;
        let value = self.input.value(document)?;
        let y = match operator {
            "$derivative" => number_or_date(value.get()),
            _ => value.get().and_then(Number::of),
        };
        Ok(Point {
            x: self.axis.position(document, self.unit_ms.is_some())?,
            y: y.ok_or_else(|| wrong_input(operator, value.get()))?,
        })
    }

    fn unit(&self) -> f64 {
        self.unit_ms.unwrap_or(1) as f64
    }
}

/// The slope between the first and the last row of each window.
pub(super) fn derivative<'a>(curve: &'a Curve, frame: &'a Frame, rows: &'a Partition<'a>) -> Column<'a> {
    let mut windows = frame.windows(rows);
    column(move |row| {
        let window = windows(row)?;
        if window.is_empty() {
            return Ok(RawBson::Null);
        }
        let point = |row| curve.point("$derivative", rows, row);
        let slope = slope(point(window.start)?, point(window.end - 1)?);
        Ok(double_or_null(slope.map(|slope| slope * curve.unit())))
    })
}

/// The area under the curve in each window, by the trapezoidal rule.
pub(super) fn integral<'a>(curve: &'a Curve, frame: &'a Frame, rows: &'a Partition<'a>) -> Column<'a> {
    let mut windows = frame.windows(rows);
    let mut queue = Queue::default();
    column(move |row| {
        let window = windows(row)?;
        if window.is_empty() {
            return Ok(RawBson::Null);
        }
        let point = |row| curve.point("$integral", rows, row);
        // A window of one row has no trapezoid, but its types are still checked.
        point(window.start)?;
        let area = queue.advance(window.start..window.end - 1, rows, |left| {
            let (left, right) = (point(left)?, point(left + 1)?);
            let heights = left.y.as_f64() + right.y.as_f64();
            let mut area = Sum::default();
            area.add(RawBsonRef::Double(heights * distance(left.x, right.x) / 2.0));
            Ok(area)
        })?;
        Ok(match area.total() {
            RawBson::Double(area) => RawBson::Double(area / curve.unit()),
            _ if curve.unit_ms.is_some() => RawBson::Double(0.0),
            zero => zero,
        })
    })
}

/// Replaces null and missing values by linear interpolation between the nearest numbers.
pub(super) fn linear_fill<'a>(input: &'a Expression, axis: &'a Axis, rows: &'a Partition<'a>) -> Column<'a> {
    // Returns the sort value, whether that is a date, and the input unless it is null.
    let read = move |row: usize| -> Result<(Number, bool, Option<Number>)> {
        let document = rows.document(row)?;
        let (x, y) = (axis.value.value(document)?, input.value(document)?);
        let (x, y) = (x.get(), y.get());
        let position = number_or_date(x).ok_or_else(|| axis.wrong_type(x, "a number or a date"))?;
        let value = y.and_then(Number::of);
        if value.is_none() && !is_null(y) {
            return Err(wrong_input("$linearFill", y));
        }
        Ok((position, matches!(x, Some(RawBsonRef::DateTime(_))), value))
    };
    let mut previous: Option<(Number, bool)> = None;
    let (mut before, mut after): (Option<Point>, Option<Point>) = (None, None);
    // The first row that the search for `after` has not read.
    let mut searched = 0;
    column(move |row| {
        let (x, is_date, y) = read(row)?;
        if let Some((last, was_date)) = previous.replace((x, is_date))
            && (was_date != is_date || last.compare(x).is_eq())
        {
            return Err(failed(&format!(
                "'$linearFill' needs distinct values of one type in the sort field '{}' within a partition; group or filter the documents first",
                axis.path
            )));
        }
        if let Some(y) = y {
            (before, after, searched) = (Some(Point { x, y }), None, row + 1);
            let value = input.value(rows.document(row)?)?.into_computed();
            return Ok(value.unwrap_or(RawBson::Null));
        }
        let Some(before) = before else {
            return Ok(RawBson::Null);
        };
        while after.is_none() && searched < rows.len() {
            let (x, _, y) = read(searched)?;
            after = y.map(|y| Point { x, y });
            searched += 1;
        }
        let slope = after.and_then(|after| slope(before, after));
        Ok(double_or_null(slope.map(|slope| before.y.as_f64() + distance(before.x, x) * slope)))
    })
}
