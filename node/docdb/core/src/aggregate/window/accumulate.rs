//! Accumulators and covariance over a window.
//!
//! A window that only grows uses the states of `$group`. In a sliding window, sums take constant time per row, and
//! extremes and percentiles take logarithmic time. Accumulators that return the whole window read it for each row.

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;
use std::rc::Rc;

use bson::{RawBson, RawBsonRef};

use super::partition::Partition;
use super::sliding::{Queue, RankedSet, Summary, difference};
use super::{Column, Frame, column, double_or_null};
use crate::aggregate::accumulator::{Accumulator, Order, State};
use crate::error::Result;
use crate::expr::Expression;
use crate::expr::percentile::{Percentiles, sample};
use crate::value::arithmetic::integer_result;
use crate::value::compare::Number;
use crate::value::sum::{Deviation, Sum};

/// Bytes of an entry in an ordered set, without its key.
const SET_ENTRY_BYTES: usize = 96;

/// The input of an operator for the rows of a partition.
#[derive(Clone, Copy)]
struct Source<'a> {
    input: &'a Expression,
    frame: &'a Frame,
    rows: &'a Partition<'a>,
}

pub(super) fn accumulate<'a>(
    operator: &'a Accumulator,
    input: &'a Expression,
    frame: &'a Frame,
    rows: &'a Partition<'a>,
) -> Result<Column<'a>> {
    let source = Source { input, frame, rows };
    let first = |count: usize| move |window: Range<usize>| window.start..window.start + window.len().min(count);
    let last = |count: usize| move |window: Range<usize>| window.end - window.len().min(count)..window.end;
    let add_to_sum = |sum: &mut Sum, value: RawBsonRef<'_>| {
        sum.add(value);
    };
    let deviation = |is_sample: bool| {
        source.summarize(
            |deviation: &mut Deviation, value| {
                deviation.add(value);
            },
            move |deviation| double_or_null(deviation.value(is_sample)),
        )
    };
    Ok(match operator {
        Accumulator::Percentile(percentiles) => source.percentiles(percentiles)?,
        _ if !frame.slides() => source.with_state(operator, |window| window)?,
        Accumulator::Sum => source.summarize(add_to_sum, |sum| match sum.total() {
            // MongoDB returns a sliding sum in the narrowest integer type.
            RawBson::Int64(total) => integer_result(total, true),
            total => total,
        }),
        Accumulator::Average => source.summarize(add_to_sum, |sum| double_or_null(sum.mean())),
        Accumulator::DeviationOfAll => deviation(false),
        Accumulator::DeviationOfSample => deviation(true),
        Accumulator::First => source.with_state(operator, first(1))?,
        Accumulator::Last => source.with_state(operator, last(1))?,
        Accumulator::Min => source.extremes(operator, &Order::Min, 1),
        Accumulator::Max => source.extremes(operator, &Order::Max, 1),
        Accumulator::Select(selector) => {
            let count = selector.limit(RawBsonRef::Null)?;
            match &selector.order {
                Order::First => source.with_state(operator, first(count))?,
                Order::Last => source.with_state(operator, last(count))?,
                order => source.extremes(operator, order, count),
            }
        }
        Accumulator::Push
        | Accumulator::AddToSet
        | Accumulator::ConcatArrays
        | Accumulator::SetUnion
        | Accumulator::MergeObjects => source.with_state(operator, |window| window)?,
    })
}

pub(super) fn covariance<'a>(
    input: &'a Expression,
    is_sample: bool,
    frame: &'a Frame,
    rows: &'a Partition<'a>,
) -> Column<'a> {
    Source { input, frame, rows }.summarize(Covariance::set, move |covariance| {
        let divisor = covariance.count - f64::from(u8::from(is_sample));
        double_or_null((divisor > 0.0).then(|| covariance.products / divisor))
    })
}

impl<'a> Source<'a> {
    /// Accumulates the part of each window that `narrow` selects. The state is reused while that part only grows.
    fn with_state(
        self,
        operator: &'a Accumulator,
        narrow: impl Fn(Range<usize>) -> Range<usize> + 'a,
    ) -> Result<Column<'a>> {
        let mut windows = self.frame.windows(self.rows);
        let mut state = State::new(operator, RawBsonRef::Null)?;
        let (mut added, mut reserved) = (0..0, 0);
        Ok(Box::new(move |row, name, out| {
            let window = narrow(windows(row)?);
            if window.start != added.start {
                state = State::new(operator, RawBsonRef::Null)?;
                self.rows.release(std::mem::take(&mut reserved));
                added.end = window.start;
            }
            reserved += self.add_rows(&mut state, added.end..window.end)?;
            added = window;
            state.write(name, out)
        }))
    }

    /// Returns the bytes that were reserved for the state.
    fn add_rows(self, state: &mut State<'_>, rows: impl Iterator<Item = usize>) -> Result<usize> {
        let mut reserved = 0;
        for row in rows {
            let grown = state.add(self.input, self.rows.document(row)?)?;
            self.rows.reserve(grown)?;
            reserved += grown;
        }
        Ok(reserved)
    }

    /// `set` puts one value into an empty summary.
    fn summarize<S: Summary + 'a>(
        self,
        set: impl Fn(&mut S, RawBsonRef<'_>) + 'a,
        result: impl Fn(&S) -> RawBson + 'a,
    ) -> Column<'a> {
        let mut windows = self.frame.windows(self.rows);
        let mut queue = Queue::default();
        column(move |row| {
            let summary = queue.advance(windows(row)?, self.rows, |row| {
                let mut summary = S::default();
                if let Some(value) = self.input.value(self.rows.document(row)?)?.get() {
                    set(&mut summary, value);
                }
                Ok(summary)
            })?;
            Ok(result(&summary))
        })
    }

    /// Accumulates the `count` rows of each window that come first in `order`.
    fn extremes(self, operator: &'a Accumulator, order: &'a Order, count: usize) -> Column<'a> {
        let mut windows = self.frame.windows(self.rows);
        let mut ordered: BTreeSet<(Rc<[u8]>, usize)> = BTreeSet::new();
        // The same entries in row order.
        let mut arrived: VecDeque<(Rc<[u8]>, usize)> = VecDeque::new();
        let mut current = 0..0;
        Box::new(move |row, name, out| {
            let window = windows(row)?;
            let expired = arrived.partition_point(|(_, row)| *row < window.start);
            for entry in arrived.drain(..expired) {
                self.rows.release(SET_ENTRY_BYTES + entry.0.len());
                ordered.remove(&entry);
            }
            for row in difference(&current, &window).1 {
                let document = self.rows.document(row)?;
                let value = self.input.value(document)?;
                if let Some(key) = order.key(value.get().unwrap_or(RawBsonRef::Null), document)? {
                    self.rows.reserve(SET_ENTRY_BYTES + key.len())?;
                    let entry = (Rc::from(key), row);
                    ordered.insert(entry.clone());
                    arrived.push_back(entry);
                }
            }
            current = window;
            let mut state = State::new(operator, RawBsonRef::Null)?;
            let best = ordered.iter().take(count).map(|(_, row)| *row);
            self.rows.release(self.add_rows(&mut state, best)?);
            state.write(name, out)
        })
    }

    fn percentiles(self, percentiles: &'a Percentiles) -> Result<Column<'a>> {
        let row_bytes = size_of::<Option<f64>>() + RankedSet::VALUE_BYTES;
        self.rows.reserve(self.rows.len() * row_bytes)?;
        let mut samples = Vec::with_capacity(self.rows.len());
        for row in 0..self.rows.len() {
            let value = self.input.value(self.rows.document(row)?)?;
            samples.push(value.get().and_then(sample));
        }
        let mut set = RankedSet::new(samples.iter().flatten().copied().collect());
        let mut windows = self.frame.windows(self.rows);
        let mut current = 0..0;
        Ok(column(move |row| {
            let window = windows(row)?;
            let (left, entered) = difference(&current, &window);
            for (rows, change) in [(left, -1), (entered, 1)] {
                for value in samples[rows].iter().flatten() {
                    self.rows.check_time()?;
                    set.update(*value, change);
                }
            }
            current = window;
            Ok(percentiles.by_rank(set.len(), |rank| set.nth(rank)))
        }))
    }
}

#[derive(Clone, Copy, Default, PartialEq)]
struct Covariance {
    count: f64,
    mean_x: f64,
    mean_y: f64,
    /// The sum of the products of the deviations from the means.
    products: f64,
}

impl Covariance {
    /// Summarizes one value. Anything but an array of two numbers is ignored.
    fn set(&mut self, pair: RawBsonRef<'_>) {
        let elements = pair.as_array().into_iter().flatten();
        let mut numbers = elements.map(|element| element.ok().and_then(Number::of));
        if let (Some(Some(x)), Some(Some(y)), None) = (numbers.next(), numbers.next(), numbers.next()) {
            (self.count, self.mean_x, self.mean_y) = (1.0, x.as_f64(), y.as_f64());
        }
    }
}

impl Summary for Covariance {
    fn merge_with(&mut self, other: &Self) -> Option<()> {
        let count = self.count + other.count;
        let (dx, dy) = (other.mean_x - self.mean_x, other.mean_y - self.mean_y);
        self.products += other.products + dx * dy * self.count * other.count / count;
        self.mean_x += dx * other.count / count;
        self.mean_y += dy * other.count / count;
        self.count = count;
        Some(())
    }
}
