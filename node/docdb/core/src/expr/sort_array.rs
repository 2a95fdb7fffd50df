//! `$sortArray`. Unlike a sort of documents, it compares an array in a sort field as a whole.

use std::cmp::Ordering;

use bson::{RawBson, RawBsonRef};

use super::array::{array, elements};
use super::{Budget, Computed};
use crate::error::{Error, Result};
use crate::limits::{PATH_PARTS_MAX, SORT_FIELDS_MAX};
use crate::value::compare::Number;
use crate::value::{compare, field, malformed};

/// The `sortBy` argument.
#[derive(Debug, Clone)]
pub(super) struct Order(Vec<Key>);

#[derive(Debug, Clone)]
struct Key {
    /// Empty for the element itself.
    path: Vec<Box<str>>,
    descending: bool,
}

impl Order {
    pub(super) fn parse(sort_by: RawBsonRef<'_>) -> Result<Self> {
        let RawBsonRef::Document(fields) = sort_by else {
            return Ok(Self(vec![Key::new(Vec::new(), sort_by)?]));
        };
        let count = fields.iter_elements().count();
        if !(1..=SORT_FIELDS_MAX).contains(&count) {
            return Err(Error::invalid(format!(
                "'sortBy' of '$sortArray' has {count} fields; specify 1 to {SORT_FIELDS_MAX}"
            )));
        }
        let mut keys = Vec::with_capacity(count);
        for element in fields {
            let (name, direction) = element.map_err(malformed)?;
            let name = name.as_str();
            let path: Vec<Box<str>> = name.split('.').map(Into::into).collect();
            if path.len() > PATH_PARTS_MAX || path.iter().any(|part| part.is_empty()) {
                return Err(Error::invalid(format!(
                    "'{name}' in 'sortBy' of '$sortArray' is not a field path; use 1 to {PATH_PARTS_MAX} non-empty names separated by dots"
                )));
            }
            keys.push(Key::new(path, direction)?);
        }
        Ok(Self(keys))
    }

    /// Sorts stably.
    pub(super) fn sort(&self, input: &Computed, budget: &mut Budget) -> Result<Computed> {
        let Some(elements) = elements("$sortArray", input)? else {
            return Ok(Some(RawBson::Null));
        };
        budget.take((elements.len() * self.0.len()) as u64, 0)?;
        let mut rows = Vec::with_capacity(elements.len());
        for element in elements {
            let values: Result<Vec<_>> = self.0.iter().map(|key| key.value_in(element)).collect();
            rows.push((values?, element));
        }
        rows.sort_by(|(a, _), (b, _)| {
            let mut orders = self.0.iter().zip(a.iter().zip(b)).map(|(key, (a, b))| {
                let order = compare(*a, *b);
                if key.descending { order.reverse() } else { order }
            });
            orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
        });
        Ok(array(rows.into_iter().map(|(_, element)| element)))
    }
}

impl Key {
    fn new(path: Vec<Box<str>>, direction: RawBsonRef<'_>) -> Result<Self> {
        match Number::of(direction).and_then(Number::as_exact_i64) {
            Some(sign @ (1 | -1)) => Ok(Self { path, descending: sign < 0 }),
            _ => Err(Error::invalid(
                "'sortBy' of '$sortArray' has an invalid direction; specify 1, -1 or an object such as {price: -1}",
            )),
        }
    }

    /// A missing field sorts as null. A path enters an array only by index, and never an element that is an array.
    fn value_in<'a>(&self, element: RawBsonRef<'a>) -> Result<RawBsonRef<'a>> {
        let mut value = element;
        for (depth, part) in self.path.iter().enumerate() {
            let inner = match value {
                RawBsonRef::Document(document) => field::get(document, part)?,
                RawBsonRef::Array(array) if depth > 0 => match part.parse() {
                    Ok(index) => array.get(index).map_err(malformed)?,
                    Err(_) => None,
                },
                _ => None,
            };
            value = inner.unwrap_or(RawBsonRef::Null);
        }
        Ok(value)
    }
}
