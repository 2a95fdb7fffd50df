//! `$setWindowFields`: adds fields that are computed from the neighbors of a document in its partition.
//!
//! The input is sorted by partition and sort key, and can spill. One partition at a time is then held in memory. Each
//! output field is a [`Column`], which produces its values in document order.

mod accumulate;
mod calculus;
mod frame;
mod partition;
mod sequence;
mod sliding;

use bson::{RawBson, RawBsonRef, RawDocument};

use super::accumulator::Accumulator;
use super::chain::{Chain, Flow, Operator};
use super::resources::Resources;
use super::shape::Shape;
use super::sorter::Sorter;
use crate::error::{Error, ErrorCode, Result};
use crate::expr::Expression;
use crate::filter::WorkScope;
use crate::limits::DOCUMENT_BYTES_MAX;
use crate::sort::Sort;
use crate::value::encode_value;
use crate::value::writer::{Writer, index_name};
pub(super) use calculus::Curve;
pub(super) use frame::{Axis, Bound, Frame};
use partition::Partition;
pub(super) use sequence::Ranking;

#[derive(Debug, Clone)]
pub(super) struct Window {
    pub(super) partition_by: Expression,
    pub(super) sort: Sort,
    pub(super) functions: Vec<Function>,
    /// Sets the output fields from a document that has the result of function `i` in the field named `i`.
    pub(super) targets: Shape,
}

/// A window operator with its arguments.
#[derive(Debug, Clone)]
pub(super) enum Function {
    Accumulate(Accumulator, Expression, Frame),
    Covariance {
        pair: Expression,
        is_sample: bool,
        frame: Frame,
    },
    Derivative(Curve, Frame),
    Integral(Curve, Frame),
    Rank(Ranking),
    Shift {
        output: Expression,
        by: i64,
        default: RawBson,
    },
    /// `$locf`
    CarryForward(Expression),
    LinearFill(Expression, Axis),
    /// `$expMovingAvg`, with the weight of the current value.
    MovingAverage(Expression, f64),
}

/// Appends the value of a row under the given name. It is called once for each row of a partition, in order.
type Column<'a> = Box<dyn FnMut(usize, &[u8], &mut Writer) -> Result<()> + 'a>;

/// A column of the values that `value` returns for each row.
fn column<'a>(mut value: impl FnMut(usize) -> Result<RawBson> + 'a) -> Column<'a> {
    Box::new(move |row, name, out| out.value(name, value(row)?.as_raw_bson_ref()))
}

fn double_or_null(value: Option<f64>) -> RawBson {
    value.map_or(RawBson::Null, RawBson::Double)
}

/// An error caused by the data.
fn failed(problem: &str) -> Error {
    Error::new(ErrorCode::RequestFailed, format!("stage '$setWindowFields': {problem}"))
}

impl Function {
    fn column<'a>(&'a self, sort: &'a Sort, rows: &'a Partition<'a>) -> Result<Column<'a>> {
        Ok(match self {
            Self::Accumulate(operator, input, frame) => accumulate::accumulate(operator, input, frame, rows)?,
            Self::Covariance { pair, is_sample, frame } => accumulate::covariance(pair, *is_sample, frame, rows),
            Self::Derivative(curve, frame) => calculus::derivative(curve, frame, rows),
            Self::Integral(curve, frame) => calculus::integral(curve, frame, rows),
            Self::Rank(ranking) => sequence::rank(*ranking, sort, rows),
            Self::Shift { output, by, default } => sequence::shift(output, *by, default, rows),
            Self::CarryForward(input) => sequence::carry_forward(input, rows),
            Self::LinearFill(input, axis) => calculus::linear_fill(input, axis, rows),
            Self::MovingAverage(input, alpha) => sequence::moving_average(input, *alpha, rows),
        })
    }
}

pub(super) struct Windowing<'p> {
    spec: &'p Window,
    resources: &'p Resources<'p>,
    /// The payload of a row is the length of the partition key, that key and the document.
    sorter: Option<Sorter<'p>>,
    key: Vec<u8>,
    payload: Vec<u8>,
}

impl<'p> Windowing<'p> {
    pub(super) fn new(spec: &'p Window, resources: &'p Resources<'p>) -> Self {
        Self { spec, resources, sorter: Some(Sorter::new(resources, None)), key: Vec::new(), payload: Vec::new() }
    }

    fn emit(&self, rows: &Partition<'_>, next: &mut Chain<'_, '_>) -> Result<Flow> {
        if rows.len() == 0 {
            return Ok(Flow::More);
        }
        let functions = self.spec.functions.iter();
        let columns = functions.map(|function| function.column(&self.spec.sort, rows));
        let mut columns = columns.collect::<Result<Vec<_>>>()?;
        let (mut results, mut out) = (Writer::default(), Writer::default());
        for row in 0..rows.len() {
            results.begin();
            for (index, column) in columns.iter_mut().enumerate() {
                rows.check_time()?;
                column(row, index_name(index, &mut [0; 20]), &mut results)?;
                results_fit(&results)?;
            }
            out.begin();
            let targets = &self.spec.targets;
            targets.apply_from(rows.document(row)?, results.finish()?, &mut out)?;
            if next.push(out.finish()?)? == Flow::Enough {
                return Ok(Flow::Enough);
            }
        }
        Ok(Flow::More)
    }
}

fn results_fit(results: &Writer) -> Result<()> {
    if results.len() > DOCUMENT_BYTES_MAX {
        return Err(Error::new(
            ErrorCode::ExceedSize,
            format!(
                "the fields that '$setWindowFields' adds to one document exceed {DOCUMENT_BYTES_MAX} bytes; use smaller windows or fewer fields"
            ),
        ));
    }
    Ok(())
}

impl Operator for Windowing<'_> {
    fn push(&mut self, document: &RawDocument, _: &mut Chain<'_, '_>) -> Result<Flow> {
        let _shared = WorkScope::open();
        let spec = self.spec;
        let partition = spec.partition_by.value(document)?;
        let partition = partition.get().unwrap_or(RawBsonRef::Null);
        if let RawBsonRef::Array(_) = partition {
            return Err(failed("'partitionBy' is an array; unwind it or partition by a single value"));
        }
        self.key.clear();
        encode_value(partition, false, &mut self.key)?;
        self.payload.clear();
        self.payload.extend(self.key.len().to_le_bytes());
        self.payload.extend_from_slice(&self.key);
        self.payload.extend_from_slice(document.as_bytes());
        self.key.extend(spec.sort.key(document)?);
        if let Some(sorter) = &mut self.sorter {
            sorter.push(&self.key, &self.payload)?;
        }
        Ok(Flow::More)
    }

    fn finish(&mut self, next: &mut Chain<'_, '_>) -> Result<()> {
        let Some(sorter) = self.sorter.take() else {
            return Ok(());
        };
        let mut sorted = sorter.finish()?;
        let mut rows = Partition::new(self.resources);
        let mut current = Vec::new();
        while let Some(payload) = sorted.next()? {
            let (key, document) = payload
                .split_first_chunk()
                .and_then(|(length, rest)| rest.split_at_checked(usize::from_le_bytes(*length)))
                .ok_or_else(|| Error::internal("a sorted document cannot be read back"))?;
            if key != current {
                if self.emit(&rows, next)? == Flow::Enough {
                    return Ok(());
                }
                rows.clear();
                key.clone_into(&mut current);
            }
            rows.push(document)?;
        }
        self.emit(&rows, next).map(drop)
    }
}
