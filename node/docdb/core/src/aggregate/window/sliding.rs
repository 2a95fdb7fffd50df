//! Data structures that follow a window whose ends only move forward.

use std::ops::Range;

use super::partition::Partition;
use crate::error::{Error, Result};
use crate::value::sum::{Deviation, Sum};

/// A summary of consecutive rows. The default summarizes no rows.
pub(super) trait Summary: Copy + Default + PartialEq {
    /// Adds the rows of `other`. Neither summary is empty.
    fn merge_with(&mut self, other: &Self) -> Option<()>;
}

impl Summary for Sum {
    fn merge_with(&mut self, other: &Self) -> Option<()> {
        self.merge(&other.to_bytes())
    }
}

impl Summary for Deviation {
    fn merge_with(&mut self, other: &Self) -> Option<()> {
        self.merge(&other.to_bytes())
    }
}

fn combine<S: Summary>(mut first: S, second: &S) -> Result<S> {
    if first == S::default() {
        return Ok(*second);
    }
    if *second != S::default() {
        let merged = first.merge_with(second);
        merged.ok_or_else(|| Error::internal("window summaries cannot be merged"))?;
    }
    Ok(first)
}

/// The summary of a window in amortized constant time per row, as a queue of two stacks. Nothing is subtracted, so a
/// large or infinite value has no effect after it has left the window.
#[derive(Default)]
pub(super) struct Queue<S> {
    /// Element `i` summarizes the `i + 1` rows before `middle`.
    front: Vec<S>,
    /// Summarizes the rows `middle..end`.
    back: S,
    middle: usize,
    end: usize,
    /// The largest length of `front`, for which memory is reserved.
    reserved: usize,
}

impl<S: Summary> Queue<S> {
    /// Moves to `window` and returns its summary. `single` summarizes one row.
    pub(super) fn advance(
        &mut self,
        window: Range<usize>,
        rows: &Partition<'_>,
        single: impl Fn(usize) -> Result<S>,
    ) -> Result<S> {
        if window.start > self.middle {
            rows.reserve(window.len().saturating_sub(self.reserved) * size_of::<S>())?;
            self.reserved = self.reserved.max(window.len());
            self.front.clear();
            let mut suffix = S::default();
            for row in window.clone().rev() {
                suffix = combine(single(row)?, &suffix)?;
                self.front.push(suffix);
            }
            (self.middle, self.back) = (window.end, S::default());
        } else {
            self.front.truncate(self.middle - window.start);
            for row in self.end..window.end {
                self.back = combine(self.back, &single(row)?)?;
            }
        }
        self.end = window.end;
        combine(self.front.last().copied().unwrap_or_default(), &self.back)
    }
}

/// The rows that leave and the rows that enter when the window moves from `old` to `new`.
pub(super) fn difference(old: &Range<usize>, new: &Range<usize>) -> (Range<usize>, Range<usize>) {
    (old.start..new.start.min(old.end), old.end.max(new.start)..new.end)
}

/// A multiset of numbers with selection by rank in logarithmic time: a Fenwick tree over all possible members.
pub(super) struct RankedSet {
    /// The possible members in ascending order.
    values: Vec<f64>,
    /// Element `i - 1` counts the members among the `i & -i` values that end with `values[i - 1]`.
    counts: Vec<usize>,
    len: usize,
}

impl RankedSet {
    /// Bytes for each possible member.
    pub(super) const VALUE_BYTES: usize = size_of::<f64>() + size_of::<usize>();

    /// An empty set that can hold `values`.
    pub(super) fn new(mut values: Vec<f64>) -> Self {
        values.sort_unstable_by(f64::total_cmp);
        Self { counts: vec![0; values.len()], values, len: 0 }
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Inserts one of the possible members if `change` is 1, and removes a member if it is -1.
    pub(super) fn update(&mut self, value: f64, change: isize) {
        let mut at = 1 + self.values.partition_point(|known| known.total_cmp(&value).is_lt());
        while let Some(count) = self.counts.get_mut(at - 1) {
            *count = count.saturating_add_signed(change);
            at += 1 << at.trailing_zeros();
        }
        self.len = self.len.saturating_add_signed(change);
    }

    /// The member with a zero-based rank below [`len`](Self::len).
    pub(super) fn nth(&self, mut rank: usize) -> f64 {
        let (mut at, mut step) = (0, self.counts.len().next_power_of_two());
        while step > 0 {
            if let Some(count) = self.counts.get(at + step - 1)
                && *count <= rank
            {
                rank -= count;
                at += step;
            }
            step /= 2;
        }
        self.values.get(at).copied().unwrap_or(f64::NAN)
    }
}
