//! The specification of `$setWindowFields`.

use bson::{RawBson, RawBsonRef, RawDocument, rawdoc};

use super::accumulator::Arguments;
use super::shape::insert;
use super::{Parser, check_members, object, optional, required, sort};
use crate::aggregate::accumulator::Accumulator;
use crate::aggregate::shape::{Field, Kind, Level, Shape};
use crate::aggregate::window::{Axis, Bound, Curve, Frame, Function, Ranking, Window};
use crate::error::{Error, Result};
use crate::limits::GROUP_FIELDS_MAX;
use crate::sort::Sort;
use crate::value::compare::Number;
use crate::value::malformed;

const STAGE: &str = "$setWindowFields";

/// The time units with a fixed length, in milliseconds.
const FIXED_UNITS: [(&str, i64); 6] = [
    ("week", 604_800_000),
    ("day", 86_400_000),
    ("hour", 3_600_000),
    ("minute", 60_000),
    ("second", 1_000),
    ("millisecond", 1),
];
const CALENDAR_UNITS: [&str; 3] = ["year", "quarter", "month"];

/// One output field while it is parsed.
struct Output<'a> {
    parser: &'a Parser<'a>,
    sort: &'a Sort,
    field: &'a str,
    operator: &'a str,
    argument: RawBsonRef<'a>,
    window: Option<RawBsonRef<'a>>,
}

impl Parser<'_> {
    pub(super) fn window(&self, spec: &RawDocument) -> Result<Window> {
        check_members(STAGE, spec, &["partitionBy", "sortBy", "output"])?;
        let partition_by = optional(spec, "partitionBy")?.unwrap_or(RawBsonRef::Null);
        let sort = match optional(spec, "sortBy")? {
            Some(RawBsonRef::Document(fields)) if fields.is_empty() => Sort::default(),
            Some(fields) => sort(object(STAGE, fields)?)?,
            None => Sort::default(),
        };
        let (mut functions, mut targets) = (Vec::new(), Level::default());
        for member in object(STAGE, required(STAGE, spec, "output")?)? {
            let (field, value) = member.map_err(malformed)?;
            let field = field.as_str();
            if functions.len() >= GROUP_FIELDS_MAX {
                return Err(Error::invalid(format!(
                    "stage '{STAGE}' has more than {GROUP_FIELDS_MAX} fields; remove some"
                )));
            }
            let result = self.expression(RawBsonRef::String(&format!("${}", functions.len())))?;
            insert(STAGE, &mut targets, field, Field::Computed(result))?;
            functions.push(Output::new(self, &sort, field, value)?.function()?);
        }
        Ok(Window {
            partition_by: self.expression(partition_by)?,
            sort,
            functions,
            targets: Shape::new(STAGE, Kind::Add, targets),
        })
    }
}

impl<'a> Output<'a> {
    fn new(parser: &'a Parser<'a>, sort: &'a Sort, field: &'a str, value: RawBsonRef<'a>) -> Result<Self> {
        let invalid = || {
            Error::invalid(format!(
                "field '{field}' of stage '{STAGE}' must be an object with one window operator and an optional 'window', such as {{$sum: '$amount'}}"
            ))
        };
        let (mut call, mut window) = (None, None);
        for member in value.as_document().ok_or_else(invalid)? {
            let (name, value) = member.map_err(malformed)?;
            match name.as_str() {
                "window" if window.is_none() => window = Some(value),
                name if name.starts_with('$') && call.is_none() => call = Some((name, value)),
                _ => return Err(invalid()),
            }
        }
        let (operator, argument) = call.ok_or_else(invalid)?;
        Ok(Self { parser, sort, field, operator, argument, window })
    }

    fn invalid(&self, problem: &str) -> Error {
        Error::invalid(format!("field '{}' of stage '{STAGE}': '{}' {problem}", self.field, self.operator))
    }

    fn function(&self) -> Result<Function> {
        let input = || self.parser.expression(self.argument);
        let function = match self.operator {
            "$rank" => self.rank(Ranking::Sparse)?,
            "$denseRank" => self.rank(Ranking::Dense)?,
            "$documentNumber" => self.rank(Ranking::Position)?,
            "$shift" => self.shift()?,
            "$expMovingAvg" => self.moving_average()?,
            "$locf" => Function::CarryForward(input()?),
            "$linearFill" => Function::LinearFill(input()?, self.axis()?),
            _ => return self.function_with_window(),
        };
        if self.window.is_some() {
            return Err(self.invalid("does not take a 'window'; remove it"));
        }
        Ok(function)
    }

    fn function_with_window(&self) -> Result<Function> {
        match self.operator {
            "$derivative" | "$integral" => self.calculus(),
            "$covariancePop" | "$covarianceSamp" => Ok(Function::Covariance {
                pair: self.parser.expression(self.argument)?,
                is_sample: self.operator == "$covarianceSamp",
                frame: self.frame()?,
            }),
            "$minMaxScaler" => Err(Error::operator(
                "window operator '$minMaxScaler' is not supported; compute it from '$min' and '$max'",
            )),
            name => {
                let (operator, input) = self.parser.accumulator(STAGE, self.field, name, self.argument)?;
                let frame = self.frame()?;
                if matches!(operator, Accumulator::MergeObjects) && frame.slides() {
                    return Err(self.invalid("needs a window whose lower bound is \"unbounded\""));
                }
                Ok(Function::Accumulate(operator, input, frame))
            }
        }
    }

    fn require_sort(&self) -> Result<()> {
        if self.sort.is_empty() {
            return Err(self.invalid("needs 'sortBy'"));
        }
        Ok(())
    }

    /// The only sort field.
    fn axis(&self) -> Result<Axis> {
        let [field] = self.sort.fields() else {
            return Err(self.invalid("needs 'sortBy' with exactly one field"));
        };
        let path = format!("${}", field.path);
        Ok(Axis { value: self.parser.expression(RawBsonRef::String(&path))?, path })
    }

    fn rank(&self, ranking: Ranking) -> Result<Function> {
        if !self.argument.as_document().is_some_and(RawDocument::is_empty) {
            return Err(self.invalid("takes an empty object"));
        }
        self.axis()?;
        Ok(Function::Rank(ranking))
    }

    fn constant_number(&self, member: &str, value: RawBsonRef<'_>) -> Result<Option<Number>> {
        let value = self.parser.constant(self.operator, member, value)?;
        Ok(Number::of(value.as_raw_bson_ref()))
    }

    fn shift(&self) -> Result<Function> {
        self.require_sort()?;
        let arguments = Arguments::new(self.operator, self.argument, &["output", "by", "default"])?;
        let by = self.constant_number("by", arguments.required("by")?)?;
        let by = by.and_then(Number::as_exact_i64);
        Ok(Function::Shift {
            output: self.parser.expression(arguments.required("output")?)?,
            by: by.ok_or_else(|| self.invalid("takes an integer as 'by'"))?,
            default: match arguments.optional("default")? {
                Some(value) => self.parser.constant(self.operator, "default", value)?,
                None => RawBson::Null,
            },
        })
    }

    fn moving_average(&self) -> Result<Function> {
        self.require_sort()?;
        let arguments = Arguments::new(self.operator, self.argument, &["input", "N", "alpha"])?;
        let alpha = match (arguments.optional("N")?, arguments.optional("alpha")?) {
            (Some(count), None) => Number::of(count)
                .and_then(Number::as_exact_i64)
                .filter(|count| *count > 0)
                .map(|count| 2.0 / (count as f64 + 1.0)),
            (None, Some(alpha)) => Number::of(alpha).map(Number::as_f64).filter(|alpha| *alpha > 0.0 && *alpha < 1.0),
            _ => None,
        };
        let alpha = alpha.ok_or_else(|| {
            self.invalid("needs either 'N', a positive integer, or 'alpha', a number greater than 0 and less than 1")
        })?;
        let input = self.parser.expression(arguments.required("input")?)?;
        Ok(Function::MovingAverage(input, alpha))
    }

    fn calculus(&self) -> Result<Function> {
        let arguments = Arguments::new(self.operator, self.argument, &["input", "unit"])?;
        let unit_ms = arguments.optional("unit")?.map(|unit| {
            fixed_unit(unit)
                .ok_or_else(|| self.invalid("takes week, day, hour, minute, second or millisecond as 'unit'"))
        });
        let curve = Curve {
            input: self.parser.expression(arguments.required("input")?)?,
            axis: self.axis()?,
            unit_ms: unit_ms.transpose()?,
        };
        match self.operator {
            "$integral" => Ok(Function::Integral(curve, self.frame()?)),
            _ if self.window.is_none() => Err(self.invalid("needs a 'window', such as {documents: [-1, 0]}")),
            _ => Ok(Function::Derivative(curve, self.frame()?)),
        }
    }

    fn frame(&self) -> Result<Frame> {
        let Some(window) = self.window else {
            return Ok(Frame::default());
        };
        let window = Arguments::new("window", window, &["documents", "range", "unit"])?;
        let documents = window.optional("documents")?;
        match (documents, window.optional("range")?, window.optional("unit")?) {
            (None, None, None) => Ok(Frame::default()),
            (Some(bounds), None, None) => self.document_frame(bounds),
            (None, Some(bounds), unit) => self.range_frame(bounds, unit),
            _ => Err(self.invalid("takes a window with either 'documents', or 'range' and an optional 'unit'")),
        }
    }

    fn document_frame(&self, bounds: RawBsonRef<'_>) -> Result<Frame> {
        let [lower, upper] = self.bounds(bounds, |offset| {
            let offset = offset.as_exact_i64().map(Bound::Offset);
            offset.ok_or_else(|| self.invalid("takes integers as the bounds of 'documents'"))
        })?;
        if !matches!((&lower, &upper), (Bound::Unbounded, Bound::Unbounded)) {
            self.require_sort()?;
        }
        Ok(Frame { lower, upper, axis: None })
    }

    fn range_frame(&self, bounds: RawBsonRef<'_>, unit: Option<RawBsonRef<'_>>) -> Result<Frame> {
        if !matches!(self.sort.fields(), [field] if !field.descending) {
            return Err(self.invalid("has a 'range' window, which needs 'sortBy' with one ascending field"));
        }
        let axis = self.axis()?;
        let is_unit = |unit: RawBsonRef<'_>| {
            let is_calendar = |name: &str| CALENDAR_UNITS.contains(&name);
            fixed_unit(unit).is_some() || unit.as_str().is_some_and(is_calendar)
        };
        if !unit.is_none_or(is_unit) {
            return Err(self.invalid(
                "takes year, quarter, month, week, day, hour, minute, second or millisecond as the 'unit' of its window",
            ));
        }
        let path = axis.path.as_str();
        let [lower, upper] = self.bounds(bounds, |offset| {
            let limit = match (unit.and_then(RawBsonRef::as_str), offset.as_exact_i64()) {
                (None, Some(offset)) => rawdoc! { "$add": [path, offset] },
                (None, None) => rawdoc! { "$add": [path, offset.as_f64()] },
                (Some(unit), Some(amount)) => {
                    rawdoc! { "$dateAdd": { "startDate": path, "unit": unit, "amount": amount } }
                }
                (Some(_), None) => {
                    return Err(self.invalid("takes integers as the bounds of a 'range' with a 'unit'"));
                }
            };
            let limit = self.parser.expression(RawBsonRef::Document(&limit))?;
            Ok(Bound::Value(limit))
        })?;
        Ok(Frame { lower, upper, axis: Some((axis, unit.is_some())) })
    }

    /// Parses `[lower, upper]`. `numeric` converts a bound that is a number.
    fn bounds(&self, bounds: RawBsonRef<'_>, numeric: impl Fn(Number) -> Result<Bound>) -> Result<[Bound; 2]> {
        let invalid = || {
            self.invalid(
                "takes two window bounds, each \"unbounded\", \"current\" or a number, such as [-1, \"current\"]",
            )
        };
        let mut list = bounds.as_array().ok_or_else(invalid)?.into_iter();
        let (Some(lower), Some(upper), None) = (list.next(), list.next(), list.next()) else {
            return Err(invalid());
        };
        let parse = |bound: RawBsonRef<'_>| -> Result<(Bound, Option<Number>)> {
            Ok(match bound {
                RawBsonRef::String("unbounded") => (Bound::Unbounded, None),
                RawBsonRef::String("current") => (Bound::Offset(0), Some(Number::Integer(0))),
                _ => {
                    let offset = self.constant_number("window", bound)?.ok_or_else(invalid)?;
                    (numeric(offset)?, Some(offset))
                }
            })
        };
        let (lower, from) = parse(lower.map_err(malformed)?)?;
        let (upper, to) = parse(upper.map_err(malformed)?)?;
        if from.zip(to).is_some_and(|(from, to)| from.compare(to).is_gt()) {
            return Err(self.invalid("has a window whose lower bound exceeds its upper bound; swap them"));
        }
        Ok([lower, upper])
    }
}

fn fixed_unit(unit: RawBsonRef<'_>) -> Option<i64> {
    let name = unit.as_str()?;
    let found = FIXED_UNITS.iter().find(|(known, _)| *known == name);
    found.map(|(_, milliseconds)| *milliseconds)
}
