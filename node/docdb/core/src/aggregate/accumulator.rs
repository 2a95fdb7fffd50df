//! Accumulators: what a group makes of the values of its documents.
//!
//! The state of each can be written down and merged, so that groups can be spilled: merging the states
//! of two parts of the input, in order, gives the state of the whole.

mod selection;
mod states;

use std::collections::HashSet;
use std::sync::Arc;

use bson::spec::BinarySubtype;
use bson::{RawBinaryRef, RawBson, RawBsonRef, RawDocument, RawDocumentBuf};

use crate::error::{Error, ErrorCode, Result};
use crate::expr::percentile::{Percentiles, sample};
use crate::expr::{Computed, Expression};
use crate::limits::DOCUMENT_BYTES_MAX;
use crate::value::element::elements;
use crate::value::sum::{Deviation, Sum};
use crate::value::writer::{Writer, index_name};
use crate::value::{compare, encode_value, malformed, type_name};
use selection::Selection;
pub(super) use selection::{Count, Order, Selector};
pub(super) use states::States;

/// One field of a group.
#[derive(Debug, Clone)]
pub(super) struct Accumulation {
    pub(super) name: Box<str>,
    pub(super) operator: Accumulator,
    pub(super) argument: Expression,
}

#[derive(Debug, Clone)]
pub(super) enum Accumulator {
    Sum,
    Average,
    Min,
    Max,
    First,
    Last,
    Push,
    AddToSet,
    DeviationOfAll,
    DeviationOfSample,
    MergeObjects,
    ConcatArrays,
    SetUnion,
    Select(Arc<Selector>),
    Percentile(Arc<Percentiles>),
}

/// What one accumulator has gathered so far.
pub(super) enum State<'p> {
    Sum(Sum),
    Average(Sum),
    Min(Option<RawBson>),
    Max(Option<RawBson>),
    First(Option<Computed>),
    Last(Computed),
    Push(Array),
    AddToSet(Array, HashSet<Box<[u8]>>),
    Deviation(Deviation, bool),
    Merge(RawDocumentBuf),
    Concat(Array),
    Union(Array, HashSet<Box<[u8]>>),
    Select(Selection<'p>),
    Percentile(&'p Percentiles, Vec<f64>),
}

/// An array under construction.
#[derive(Default)]
pub(super) struct Array {
    /// The elements, without what stands around them.
    elements: Writer,
    count: usize,
}

impl Array {
    fn push(&mut self, value: RawBsonRef<'_>) -> Result<usize> {
        let before = self.elements.len();
        self.elements.value(index_name(self.count, &mut [0; 20]), value)?;
        self.count += 1;
        if self.elements.len() > DOCUMENT_BYTES_MAX {
            return Err(too_large());
        }
        Ok(self.elements.len() - before)
    }

    /// Appends the array as an element.
    fn write(&self, name: &[u8], out: &mut Writer) -> Result<()> {
        let start = out.open_array(name);
        out.raw(self.elements.bytes());
        out.close(start)
    }
}

fn too_large() -> Error {
    Error::new(
        ErrorCode::ExceedSize,
        format!(
            "a group accumulates more than {DOCUMENT_BYTES_MAX} bytes in one array; accumulate fewer fields or use a count"
        ),
    )
}

fn broken() -> Error {
    Error::internal("a spilled group cannot be read back")
}

fn binary(bytes: &[u8]) -> RawBsonRef<'_> {
    RawBsonRef::Binary(RawBinaryRef { subtype: BinarySubtype::Generic, bytes })
}

/// Completes the document in `out` without the limit on document size, which does not apply to spilled states.
fn spill_record(out: &Writer) -> Vec<u8> {
    let length = (out.len() as u32 + 1).to_le_bytes();
    [&length, out.bytes().get(length.len()..).unwrap_or_default(), &[0]].concat()
}

/// Bytes of a value outside of its state.
fn size_of_value(value: &RawBson) -> usize {
    match value {
        RawBson::String(text) => text.len(),
        RawBson::Document(document) => document.as_bytes().len(),
        RawBson::Array(array) => array.as_bytes().len(),
        RawBson::Binary(binary) => binary.bytes.len(),
        _ => 0,
    }
}

impl<'p> State<'p> {
    /// The state of an empty group with the key `id`.
    pub(super) fn new(accumulator: &'p Accumulator, id: RawBsonRef<'_>) -> Result<Self> {
        Ok(match accumulator {
            Accumulator::Sum => Self::Sum(Sum::default()),
            Accumulator::Average => Self::Average(Sum::default()),
            Accumulator::Min => Self::Min(None),
            Accumulator::Max => Self::Max(None),
            Accumulator::First => Self::First(None),
            Accumulator::Last => Self::Last(None),
            Accumulator::Push => Self::Push(Array::default()),
            Accumulator::AddToSet => Self::AddToSet(Array::default(), HashSet::new()),
            Accumulator::DeviationOfAll => Self::Deviation(Deviation::default(), false),
            Accumulator::DeviationOfSample => Self::Deviation(Deviation::default(), true),
            Accumulator::MergeObjects => Self::Merge(RawDocumentBuf::new()),
            Accumulator::ConcatArrays => Self::Concat(Array::default()),
            Accumulator::SetUnion => Self::Union(Array::default(), HashSet::new()),
            Accumulator::Select(selector) => Self::Select(Selection::new(selector, id)?),
            Accumulator::Percentile(percentiles) => Self::Percentile(percentiles, Vec::new()),
        })
    }

    /// Adds the value of `argument` for one document. Returns by how many bytes the state has grown.
    pub(super) fn add(&mut self, argument: &Expression, document: &RawDocument) -> Result<usize> {
        let value = argument.value(document)?;
        match self {
            Self::Select(selection) => selection.add(value.get().unwrap_or(RawBsonRef::Null), document),
            _ => self.add_value(value.get()),
        }
    }

    fn add_value(&mut self, value: Option<RawBsonRef<'_>>) -> Result<usize> {
        match self {
            Self::Sum(sum) | Self::Average(sum) => {
                if let Some(value) = value {
                    sum.add(value);
                }
                Ok(0)
            }
            Self::Deviation(deviation, _) => {
                if let Some(value) = value {
                    deviation.add(value);
                }
                Ok(0)
            }
            Self::Min(least) => Ok(extreme(least, value, std::cmp::Ordering::is_lt)),
            Self::Max(most) => Ok(extreme(most, value, std::cmp::Ordering::is_gt)),
            Self::First(Some(_)) => Ok(0),
            Self::First(first) => {
                let value: Computed = value.map(Into::into);
                let grown = value.as_ref().map_or(0, size_of_value);
                *first = Some(value);
                Ok(grown)
            }
            Self::Last(last) => {
                let before = last.as_ref().map_or(0, size_of_value);
                *last = value.map(Into::into);
                Ok(last.as_ref().map_or(0, size_of_value).saturating_sub(before))
            }
            Self::Push(array) => value.map_or(Ok(0), |value| array.push(value)),
            Self::AddToSet(array, known) => value.map_or(Ok(0), |value| insert(array, known, value)),
            Self::Merge(merged) => merge_object(merged, value),
            Self::Concat(array) => add_elements("$concatArrays", value, |value| array.push(value)),
            Self::Union(array, known) => add_elements("$setUnion", value, |value| insert(array, known, value)),
            Self::Percentile(_, samples) => {
                let before = samples.capacity();
                samples.extend(value.and_then(sample));
                Ok((samples.capacity() - before) * size_of::<f64>())
            }
            Self::Select(_) => Err(Error::internal("a selected value needs its document")),
        }
    }

    /// Appends the result as a field.
    pub(super) fn write(&mut self, name: &[u8], out: &mut Writer) -> Result<()> {
        let optional = |value: Option<f64>| value.map_or(RawBsonRef::Null, RawBsonRef::Double);
        match self {
            Self::Sum(sum) => out.value(name, sum.total().as_raw_bson_ref()),
            Self::Average(sum) => out.value(name, optional(sum.mean())),
            Self::Deviation(deviation, is_sample) => out.value(name, optional(deviation.value(*is_sample))),
            Self::Min(value) | Self::Max(value) | Self::Last(value) | Self::First(Some(value)) => {
                let value = value.as_ref().map(RawBson::as_raw_bson_ref);
                out.value(name, value.unwrap_or(RawBsonRef::Null))
            }
            Self::First(None) => out.value(name, RawBsonRef::Null),
            Self::Push(array) | Self::AddToSet(array, _) | Self::Concat(array) | Self::Union(array, _) => {
                array.write(name, out)
            }
            Self::Select(selection) => selection.write(name, out),
            Self::Percentile(percentiles, samples) => out.value(name, percentiles.of(samples).as_raw_bson_ref()),
            Self::Merge(merged) => out.value(name, RawBsonRef::Document(merged)),
        }
    }

    /// Appends everything about the state as an element; undefined stands for nothing.
    fn write_state(&mut self, out: &mut Writer) -> Result<()> {
        match self {
            Self::Sum(sum) | Self::Average(sum) => out.value(b"", binary(&sum.to_bytes())),
            Self::Deviation(deviation, _) => out.value(b"", binary(&deviation.to_bytes())),
            Self::Select(selection) => out.value(b"", binary(&selection.to_bytes()?)),
            Self::Percentile(_, samples) => {
                let bytes: Vec<u8> = samples.iter().flat_map(|sample| sample.to_le_bytes()).collect();
                out.value(b"", binary(&bytes))
            }
            Self::Min(value) | Self::Max(value) | Self::Last(value) => {
                let value = value.as_ref().map(RawBson::as_raw_bson_ref);
                out.value(b"", value.unwrap_or(RawBsonRef::Undefined))
            }
            Self::First(value) => {
                let value = value.as_ref().and_then(Option::as_ref);
                let value = value.map(RawBson::as_raw_bson_ref);
                out.value(b"", value.unwrap_or(RawBsonRef::Undefined))
            }
            Self::Push(_) | Self::AddToSet(..) | Self::Merge(_) | Self::Concat(_) | Self::Union(..) => {
                self.write(b"", out)
            }
        }
    }

    /// Takes in the state of a later part of the input.
    fn merge(&mut self, state: RawBsonRef<'_>) -> Result<()> {
        let value = (state != RawBsonRef::Undefined).then_some(state);
        match (self, state) {
            (Self::Sum(sum) | Self::Average(sum), RawBsonRef::Binary(binary)) => {
                sum.merge(binary.bytes).ok_or_else(broken)
            }
            (Self::Deviation(deviation, _), RawBsonRef::Binary(binary)) => {
                deviation.merge(binary.bytes).ok_or_else(broken)
            }
            (Self::Select(selection), RawBsonRef::Binary(binary)) => selection.merge(binary.bytes),
            (Self::Percentile(_, samples), RawBsonRef::Binary(binary)) => {
                let (written, _) = binary.bytes.as_chunks();
                samples.extend(written.iter().copied().map(f64::from_le_bytes));
                Ok(())
            }
            (Self::Push(array), RawBsonRef::Array(values)) => {
                for value in values {
                    array.push(value.map_err(malformed)?)?;
                }
                Ok(())
            }
            (Self::AddToSet(array, known), RawBsonRef::Array(values)) => {
                for value in values {
                    insert(array, known, value.map_err(malformed)?)?;
                }
                Ok(())
            }
            (
                state @ (Self::Min(_)
                | Self::Max(_)
                | Self::First(_)
                | Self::Last(_)
                | Self::Merge(_)
                | Self::Concat(_)
                | Self::Union(..)),
                _,
            ) => state.add_value(value).map(|_| ()),
            _ => Err(broken()),
        }
    }
}

/// Passes the elements of an array to `add` and returns the sum of its results. A missing value is ignored.
fn add_elements(
    operator: &str,
    value: Option<RawBsonRef<'_>>,
    mut add: impl FnMut(RawBsonRef<'_>) -> Result<usize>,
) -> Result<usize> {
    match value {
        None => Ok(0),
        Some(RawBsonRef::Array(array)) => array.into_iter().map(|element| add(element.map_err(malformed)?)).sum(),
        Some(other) => Err(Error::new(
            ErrorCode::RequestFailed,
            format!(
                "accumulator '{operator}' takes arrays, not {}; use '$ifNull' or filter out such documents",
                type_name(other)
            ),
        )),
    }
}

/// Null and missing do not count. Returns by how many bytes the kept value has grown.
fn extreme(
    kept: &mut Option<RawBson>,
    value: Option<RawBsonRef<'_>>,
    is_better: fn(std::cmp::Ordering) -> bool,
) -> usize {
    let value = match value {
        None | Some(RawBsonRef::Null | RawBsonRef::Undefined) => return 0,
        Some(value) => value,
    };
    if kept.as_ref().is_some_and(|kept| !is_better(compare(value, kept.as_raw_bson_ref()))) {
        return 0;
    }
    let before = kept.as_ref().map_or(0, size_of_value);
    let value: RawBson = value.into();
    let grown = size_of_value(&value).saturating_sub(before);
    *kept = Some(value);
    grown
}

fn insert(array: &mut Array, known: &mut HashSet<Box<[u8]>>, value: RawBsonRef<'_>) -> Result<usize> {
    let mut key = Vec::with_capacity(16);
    encode_value(value, false, &mut key)?;
    if known.contains(key.as_slice()) {
        return Ok(0);
    }
    let bytes = key.len() + size_of::<Box<[u8]>>();
    known.insert(key.into());
    Ok(array.push(value)? + bytes)
}

/// Fields keep the place where they came first and the value that came last.
fn merge_object(merged: &mut RawDocumentBuf, value: Option<RawBsonRef<'_>>) -> Result<usize> {
    let object = match value {
        None | Some(RawBsonRef::Null | RawBsonRef::Undefined) => return Ok(0),
        Some(RawBsonRef::Document(object)) => object,
        Some(other) => {
            return Err(Error::new(
                ErrorCode::RequestFailed,
                format!("accumulator '$mergeObjects' takes objects, not {}", type_name(other)),
            ));
        }
    };
    let before = merged.as_bytes().len();
    let mut out = Writer::default();
    out.begin();
    for element in elements(merged) {
        let element = element?;
        match find(object, element.name)? {
            Some(newer) => out.raw(newer),
            None => out.raw(element.whole),
        }
    }
    for element in elements(object) {
        let element = element?;
        if find(merged, element.name)?.is_none() {
            out.raw(element.whole);
        }
    }
    *merged = out.into_document()?;
    Ok(merged.as_bytes().len().saturating_sub(before))
}

fn find<'a>(document: &'a RawDocument, name: &[u8]) -> Result<Option<&'a [u8]>> {
    for element in elements(document) {
        let element = element?;
        if element.name == name {
            return Ok(Some(element.whole));
        }
    }
    Ok(None)
}
