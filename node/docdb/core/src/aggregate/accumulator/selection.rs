//! Accumulators that keep the best `n` values: `$firstN`, `$lastN`, `$minN`, `$maxN`, `$top(N)` and `$bottom(N)`.
//!
//! Each value has a key, and the `n` smallest keys are kept. Of values with equal keys, the earlier one is kept.

use std::cmp::Ordering;
use std::collections::BinaryHeap;

use bson::{RawBson, RawBsonRef, RawDocument};

use super::{binary, broken, size_of_value, spill_record};
use crate::error::{Error, Result};
use crate::expr::Expression;
use crate::sort::Sort;
use crate::value::compare::Number;
use crate::value::key::invert;
use crate::value::writer::{Writer, index_name};
use crate::value::{encode_value, malformed};

/// Which values are kept.
#[derive(Debug)]
pub(in crate::aggregate) enum Order {
    First,
    Last,
    Min,
    Max,
    Top(Sort),
    Bottom(Sort),
}

/// How many values are kept.
#[derive(Debug)]
pub(in crate::aggregate) enum Count {
    /// One value, which is not wrapped in an array.
    Single,
    Constant(usize),
    /// An expression over the fields of the group key.
    ByGroup(Expression),
}

#[derive(Debug)]
pub(in crate::aggregate) struct Selector {
    pub(in crate::aggregate) name: Box<str>,
    pub(in crate::aggregate) order: Order,
    pub(in crate::aggregate) count: Count,
}

impl Order {
    /// The key of `value`, which was computed from `document`. `None` if the value is ignored.
    pub(in crate::aggregate) fn key(&self, value: RawBsonRef<'_>, document: &RawDocument) -> Result<Option<Vec<u8>>> {
        let mut key = Vec::new();
        match self {
            Self::First | Self::Last => {}
            Self::Min | Self::Max if matches!(value, RawBsonRef::Null | RawBsonRef::Undefined) => {
                return Ok(None);
            }
            Self::Min | Self::Max => encode_value(value, false, &mut key)?,
            Self::Top(sort) | Self::Bottom(sort) => key = sort.key(document)?,
        }
        if matches!(self, Self::Max | Self::Bottom(_)) {
            invert(&mut key);
        }
        Ok(Some(key))
    }
}

impl Count {
    /// Checks a value of the argument `n` of the operator `name`.
    pub(in crate::aggregate) fn check(name: &str, n: Option<RawBsonRef<'_>>) -> Result<usize> {
        n.and_then(Number::of)
            .and_then(Number::as_exact_i64)
            .and_then(|n| usize::try_from(n).ok())
            .filter(|n| *n > 0)
            .ok_or_else(|| {
                Error::invalid(format!(
                    "'n' of '{name}' must be a positive integer; only in '$group' can it refer to fields, which are those of the group key"
                ))
            })
    }
}

impl Selector {
    /// How many values are kept for the group with the key `id`.
    pub(in crate::aggregate) fn limit(&self, id: RawBsonRef<'_>) -> Result<usize> {
        match &self.count {
            Count::Single => Ok(1),
            Count::Constant(count) => Ok(*count),
            Count::ByGroup(expression) => {
                let empty = bson::RawDocumentBuf::new();
                let value = expression.value(id.as_document().unwrap_or(&empty))?;
                Count::check(&self.name, value.get())
            }
        }
    }
}

struct Entry {
    key: Vec<u8>,
    /// Orders entries with equal keys: the position in the input, negated for `$lastN`.
    tie: i64,
    value: RawBson,
}

impl Entry {
    fn bytes(&self) -> usize {
        size_of::<Self>() + self.key.capacity() + size_of_value(&self.value)
    }
}

impl Ord for Entry {
    fn cmp(&self, other: &Self) -> Ordering {
        (&self.key, self.tie).cmp(&(&other.key, other.tie))
    }
}

impl PartialOrd for Entry {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Entry {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Entry {}

/// The values kept so far.
pub(in crate::aggregate) struct Selection<'p> {
    selector: &'p Selector,
    limit: usize,
    /// The worst entry is on top.
    entries: BinaryHeap<Entry>,
    seen: i64,
    bytes: usize,
    peak_bytes: usize,
}

impl<'p> Selection<'p> {
    pub(super) fn new(selector: &'p Selector, id: RawBsonRef<'_>) -> Result<Self> {
        Ok(Self { selector, limit: selector.limit(id)?, entries: BinaryHeap::new(), seen: 0, bytes: 0, peak_bytes: 0 })
    }

    pub(super) fn peak_bytes(&self) -> usize {
        self.peak_bytes
    }

    /// Adds the value of a document. Returns the increase of the peak size.
    pub(super) fn add(&mut self, value: RawBsonRef<'_>, document: &RawDocument) -> Result<usize> {
        let before = self.peak_bytes;
        if let Some(key) = self.selector.order.key(value, document)? {
            self.insert(key, value);
        }
        Ok(self.peak_bytes - before)
    }

    fn insert(&mut self, key: Vec<u8>, value: RawBsonRef<'_>) {
        self.seen += 1;
        let tie = match self.selector.order {
            Order::Last => -self.seen,
            _ => self.seen,
        };
        if self.entries.len() >= self.limit {
            let is_better = |worst: &Entry| (&key, tie) < (&worst.key, worst.tie);
            if !self.entries.peek().is_some_and(is_better) {
                return;
            }
            self.bytes -= self.entries.pop().map_or(0, |worst| worst.bytes());
        }
        let value = value.into();
        let entry = Entry { key, tie, value };
        self.bytes += entry.bytes();
        self.peak_bytes = self.peak_bytes.max(self.bytes);
        self.entries.push(entry);
    }

    fn in_input_order(&self) -> Vec<&Entry> {
        let mut entries: Vec<&Entry> = self.entries.iter().collect();
        entries.sort_unstable_by_key(|entry| entry.tie.abs());
        entries
    }

    /// Appends the result as a field.
    pub(super) fn write(&self, name: &[u8], out: &mut Writer) -> Result<()> {
        if matches!(self.selector.count, Count::Single) {
            let only = self.entries.peek();
            let value = only.map(|entry| entry.value.as_raw_bson_ref());
            return out.value(name, value.unwrap_or(RawBsonRef::Null));
        }
        let mut entries = self.in_input_order();
        match self.selector.order {
            Order::Bottom(_) => entries.sort_by(|a, b| b.key.cmp(&a.key)),
            _ => entries.sort_by(|a, b| a.key.cmp(&b.key)),
        }
        let start = out.open_array(name);
        for (index, entry) in entries.into_iter().enumerate() {
            let value = entry.value.as_raw_bson_ref();
            out.value(index_name(index, &mut [0; 20]), value)?;
        }
        out.close(start)
    }

    /// Serializes the entries as a document of alternating keys and values.
    pub(super) fn to_bytes(&self) -> Result<Vec<u8>> {
        let mut out = Writer::default();
        out.begin();
        for entry in self.in_input_order() {
            out.value(b"", binary(&entry.key))?;
            out.value(b"", entry.value.as_raw_bson_ref())?;
        }
        Ok(spill_record(&out))
    }

    /// Adds the serialized entries of a later part of the input.
    pub(super) fn merge(&mut self, bytes: &[u8]) -> Result<()> {
        let mut written = RawDocument::from_bytes(bytes).map_err(malformed)?.iter();
        while let Some(key) = written.next() {
            let (Ok((_, RawBsonRef::Binary(key))), Some(Ok((_, value)))) = (key, written.next()) else {
                return Err(broken());
            };
            self.insert(key.bytes.to_vec(), value);
        }
        Ok(())
    }
}
