//! One accumulator with its arguments, in a grouping stage or in `$setWindowFields`.

use std::sync::Arc;

use bson::{RawBson, RawBsonRef, RawDocument};

use super::{Parser, optional, sort};
use crate::aggregate::accumulator::{Accumulator, Count, Order, Selector};
use crate::error::{Error, Result};
use crate::expr::Expression;
use crate::expr::percentile::Percentiles;
use crate::value::{malformed, type_name};

/// The named arguments of an operator.
pub(super) struct Arguments<'v> {
    operator: &'v str,
    spec: &'v RawDocument,
}

impl<'v> Arguments<'v> {
    /// Checks that `value` is an object whose members are all `known`.
    pub(super) fn new(operator: &'v str, value: RawBsonRef<'v>, known: &[&str]) -> Result<Self> {
        let spec = value.as_document().ok_or_else(|| {
            Error::invalid(format!(
                "'{operator}' takes an object such as {{{}}}, not a {}",
                known.join(", "),
                type_name(value)
            ))
        })?;
        for member in spec.iter_elements() {
            let name = member.map_err(malformed)?.key().as_str();
            if !known.contains(&name) {
                return Err(Error::invalid(format!("'{operator}' does not support the argument '{name}'; remove it")));
            }
        }
        Ok(Self { operator, spec })
    }

    pub(super) fn optional(&self, name: &str) -> Result<Option<RawBsonRef<'v>>> {
        optional(self.spec, name)
    }

    pub(super) fn required(&self, name: &str) -> Result<RawBsonRef<'v>> {
        self.optional(name)?.ok_or_else(|| Error::invalid(format!("'{}' needs '{name}'", self.operator)))
    }
}

impl Parser<'_> {
    /// Parses the accumulator `name` of the output field `field`.
    pub(super) fn accumulator(
        &self,
        stage: &str,
        field: &str,
        name: &str,
        argument: RawBsonRef<'_>,
    ) -> Result<(Accumulator, Expression)> {
        let place = || format!("field '{field}' of stage '{stage}': '{name}'");
        let operator = match name {
            "$sum" => Accumulator::Sum,
            "$avg" => Accumulator::Average,
            "$min" => Accumulator::Min,
            "$max" => Accumulator::Max,
            "$first" => Accumulator::First,
            "$last" => Accumulator::Last,
            "$push" => Accumulator::Push,
            "$addToSet" => Accumulator::AddToSet,
            "$concatArrays" => Accumulator::ConcatArrays,
            "$setUnion" => Accumulator::SetUnion,
            "$stdDevPop" => Accumulator::DeviationOfAll,
            "$stdDevSamp" => Accumulator::DeviationOfSample,
            "$mergeObjects" => Accumulator::MergeObjects,
            "$count" if argument.as_document().is_some_and(RawDocument::is_empty) => {
                return Ok((Accumulator::Sum, self.expression(RawBsonRef::Int32(1))?));
            }
            "$count" => {
                return Err(Error::invalid(format!("{} takes an empty object", place())));
            }
            "$firstN" | "$lastN" | "$minN" | "$maxN" | "$top" | "$topN" | "$bottom" | "$bottomN" => {
                return self.selector(stage, name, argument);
            }
            "$median" | "$percentile" => return self.percentile(name, argument),
            "$accumulator" | "$function" => {
                return Err(Error::operator(format!(
                    "{} is not supported because it runs JavaScript; use the built-in accumulators",
                    place()
                )));
            }
            _ => {
                return Err(Error::operator(format!("{} is not an accumulator; check its spelling", place())));
            }
        };
        if matches!(argument, RawBsonRef::Array(_)) && stage != "$setWindowFields" {
            return Err(Error::invalid(format!("{} takes one expression here, not a list", place())));
        }
        Ok((operator, self.expression(argument)?))
    }

    fn selector(&self, stage: &str, name: &str, argument: RawBsonRef<'_>) -> Result<(Accumulator, Expression)> {
        let known: &[&str] = match name {
            "$top" | "$bottom" => &["output", "sortBy"],
            "$topN" | "$bottomN" => &["output", "sortBy", "n"],
            _ => &["input", "n"],
        };
        let arguments = Arguments::new(name, argument, known)?;
        let sort_by = || match arguments.required("sortBy")? {
            RawBsonRef::Document(spec) if !spec.is_empty() => sort(spec),
            _ => Err(Error::invalid(format!(
                "'sortBy' of '{name}' must be an object with at least one field, such as {{score: -1}}"
            ))),
        };
        let order = match name {
            "$firstN" => Order::First,
            "$lastN" => Order::Last,
            "$minN" => Order::Min,
            "$maxN" => Order::Max,
            "$top" | "$topN" => Order::Top(sort_by()?),
            _ => Order::Bottom(sort_by()?),
        };
        let count = if known.contains(&"n") {
            let n = self.expression(arguments.required("n")?)?;
            match n.fold()? {
                None if matches!(stage, "$group" | "$bucket") => Count::ByGroup(n),
                n => Count::Constant(Count::check(name, n.as_ref().map(RawBson::as_raw_bson_ref))?),
            }
        } else {
            Count::Single
        };
        let selector = Selector { name: name.into(), order, count };
        let value = self.expression(arguments.required(known[0])?)?;
        Ok((Accumulator::Select(Arc::new(selector)), value))
    }

    fn percentile(&self, name: &str, argument: RawBsonRef<'_>) -> Result<(Accumulator, Expression)> {
        let known: &[&str] = match name {
            "$median" => &["input", "method"],
            _ => &["input", "p", "method"],
        };
        let arguments = Arguments::new(name, argument, known)?;
        let p = match arguments.optional("p")? {
            Some(p) => Some(self.constant(name, "p", p)?),
            None => None,
        };
        let p = p.as_ref().map(RawBson::as_raw_bson_ref);
        let percentiles = Percentiles::parse(name, arguments.optional("method")?, p)?;
        let input = self.expression(arguments.required("input")?)?;
        Ok((Accumulator::Percentile(Arc::new(percentiles)), input))
    }
}
