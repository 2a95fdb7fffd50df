//! Sort specifications and the bytes that documents are sorted by.
//!
//! A missing field sorts as null, and an empty array before null. An array sorts by its smallest element in ascending
//! order and by its largest in descending order; see `arrays`. The caller breaks ties.

mod arrays;

#[cfg(test)]
mod sort_test;

use bson::{RawBsonRef, RawDocument};

use crate::collation;
use crate::error::{Error, Result};
use crate::limits::SORT_FIELDS_MAX;
use crate::op::IndexField;
use crate::semantics;
use crate::value::compare::Number;
use crate::value::path::overlaps;
use crate::value::{Path, check_document, compare, encode_value, index_values, malformed};
use arrays::Place;

/// A parsed sort specification.
#[derive(Debug, Clone, Default)]
pub struct Sort {
    fields: Vec<SortField>,
    /// Arrays are compared as whole values.
    whole_arrays: bool,
    /// Strings are ordered by pinyin.
    is_collated: bool,
    /// Equal keys must keep the order of their `_id`s, whatever the plan.
    is_stable: bool,
}

/// One field of a sort, in order of significance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SortField {
    /// What to sort by.
    pub path: Path,
    /// Largest first.
    pub descending: bool,
}

impl Sort {
    /// Parses `{path: 1 | -1, ...}`; empty means no order.
    pub fn parse(sort: &RawDocument) -> Result<Self> {
        check_document(sort)?;
        let mut fields: Vec<SortField> = Vec::new();
        for element in sort.iter() {
            let (path, direction) = element.map_err(malformed)?;
            let path = path.as_str();
            let descending = match Number::of(direction).and_then(Number::as_exact_i64) {
                Some(1) => false,
                Some(-1) => true,
                _ => {
                    return Err(Error::invalid(format!("sort field '{path}' has no valid direction; use 1 or -1")));
                }
            };
            if path.split('.').any(|part| part.is_empty() || part.starts_with('$')) {
                return Err(Error::invalid(format!("'{path}' is not a valid sort field; use a dotted path")));
            }
            if fields.iter().any(|field| field.path.as_str() == path) {
                return Err(Error::invalid(format!("sort field '{path}' is given twice; keep one")));
            }
            if fields.len() >= SORT_FIELDS_MAX {
                return Err(Error::invalid(format!("the sort has more than {SORT_FIELDS_MAX} fields; remove some")));
            }
            fields.push(SortField { path: Path::parse(path)?, descending });
        }
        Ok(Self { fields, ..Self::default() })
    }

    /// The order of an index.
    pub fn of_index(fields: &[IndexField]) -> Result<Self> {
        let fields =
            fields.iter().map(|field| Ok(SortField { path: Path::parse(&field.path)?, descending: field.descending }));
        Ok(Self { fields: fields.collect::<Result<_>>()?, ..Self::default() })
    }

    /// The order that `$push` gives to the elements of an array. It compares arrays in them as whole values.
    pub(crate) fn with_whole_arrays(self) -> Self {
        Self { whole_arrays: true, ..self }
    }

    /// The same sort with strings in Chinese order.
    pub(crate) fn collated(self) -> Self {
        Self { is_collated: !self.is_empty(), ..self }
    }

    pub(crate) fn is_collated(&self) -> bool {
        self.is_collated
    }

    /// The same sort, which an index may serve only with equal keys in `_id` order.
    pub(crate) fn stable(self) -> Self {
        Self { is_stable: true, ..self }
    }

    pub(crate) fn is_stable(&self) -> bool {
        self.is_stable
    }

    /// The fields, most significant first.
    pub fn fields(&self) -> &[SortField] {
        &self.fields
    }

    /// Whether any order will do.
    pub fn is_empty(&self) -> bool {
        self.fields.is_empty()
    }

    /// Bytes whose `memcmp` order is the sort order. Fails if the fields are in parallel arrays of the document.
    pub fn key(&self, document: &RawDocument) -> Result<Vec<u8>> {
        let mut key = Vec::with_capacity(16 * self.fields.len());
        self.write_key(document, &mut key)?;
        Ok(key)
    }

    /// Like [`Self::key`], into a buffer whose content it replaces.
    pub(crate) fn write_key(&self, document: &RawDocument, key: &mut Vec<u8>) -> Result<()> {
        key.clear();
        for field in &self.fields {
            let value = match field.place(document)? {
                Place::Value(value) => value,
                Place::Array(..) if semantics::is_legacy() => field.legacy_value(document)?,
                place if self.whole_arrays => arrays::whole_value(place)?,
                Place::Array(..) => {
                    return self.key_with_arrays(document).map(|whole| *key = whole);
                }
            };
            self.encode(field, value, key)?;
        }
        Ok(())
    }

    /// Appends one value of a key. Every part of every key is encoded here.
    fn encode(&self, field: &SortField, value: RawBsonRef<'_>, key: &mut Vec<u8>) -> Result<()> {
        match value {
            RawBsonRef::String(text) if self.is_collated => {
                encode_value(RawBsonRef::String(&collation::key(text)), field.descending, key)
            }
            value => encode_value(value, field.descending, key),
        }
    }

    /// Whether the order depends on the field at `path`.
    pub fn touches(&self, path: &str) -> bool {
        self.fields.iter().any(|field| overlaps(field.path.as_str(), path))
    }
}

impl SortField {
    fn place<'a>(&'a self, document: &'a RawDocument) -> Result<Place<'a>> {
        arrays::follow(RawBsonRef::Document(document), self.path.parts())
    }

    /// Release 0.1.0 took the smallest or largest value of each field independently.
    fn legacy_value<'a>(&self, document: &'a RawDocument) -> Result<RawBsonRef<'a>> {
        let values = index_values(document, &self.path)?.values.into_iter();
        let values = values.map(|value| value.unwrap_or(RawBsonRef::Null));
        let value =
            if self.descending { values.max_by(|a, b| compare(*a, *b)) } else { values.min_by(|a, b| compare(*a, *b)) };
        Ok(value.unwrap_or(RawBsonRef::Null))
    }
}
