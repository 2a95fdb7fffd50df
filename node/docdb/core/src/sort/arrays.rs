//! Sort keys of documents that have an array on a sort path.
//!
//! Such a document has one candidate key for each array element and sorts by the first of them in sort order. All
//! fields whose paths enter an array are read from the same element. Paths that enter two different arrays have no
//! common element, which is an error.

use bson::{RawArray, RawBsonRef, RawDocument};

use super::Sort;
use crate::error::{Error, ErrorCode, Result};
use crate::value::path::Part;
use crate::value::{field, malformed};

/// Where a path ends, or the first array on it.
#[derive(Clone, Copy)]
pub(super) enum Place<'a> {
    /// Null if the path does not exist.
    Value(RawBsonRef<'a>),
    /// An array and the remainder of the path.
    Array(&'a RawArray, &'a [Part]),
}

/// Encoded values with the positions of their sort fields, in the order of those positions.
type Key = Vec<(usize, Vec<u8>)>;

/// An array, with the position of the first sort field that enters it.
type Entered<'a> = Option<(usize, &'a RawArray)>;

/// Follows a path through embedded documents.
pub(super) fn follow<'a>(mut value: RawBsonRef<'a>, mut parts: &'a [Part]) -> Result<Place<'a>> {
    loop {
        match (value, parts.split_first()) {
            (RawBsonRef::Array(array), _) => return Ok(Place::Array(array, parts)),
            (_, None) => return Ok(Place::Value(value)),
            (RawBsonRef::Document(document), Some((first, rest))) => {
                value = field::get(document, &first.name)?.unwrap_or(RawBsonRef::Null);
                parts = rest;
            }
            _ => return Ok(Place::Value(RawBsonRef::Null)),
        }
    }
}

/// The value at a path that enters an array only by a numeric component. Null if the path does not exist.
pub(super) fn whole_value<'a>(mut place: Place<'a>) -> Result<RawBsonRef<'a>> {
    loop {
        place = match place {
            Place::Value(value) => return Ok(value),
            Place::Array(array, []) => return Ok(RawBsonRef::Array(array)),
            Place::Array(array, parts) => by_index(array, parts)?.unwrap_or(Place::Value(RawBsonRef::Null)),
        };
    }
}

/// Follows a path whose first component is the index of an existing element. An array that the last component selects
/// is one value.
fn by_index<'a>(array: &'a RawArray, parts: &'a [Part]) -> Result<Option<Place<'a>>> {
    let Some((Some(index), rest)) = parts.split_first().map(|(first, rest)| (first.index, rest)) else {
        return Ok(None);
    };
    match array.get(index).map_err(malformed)? {
        None => Ok(None),
        Some(element) if rest.is_empty() => Ok(Some(Place::Value(element))),
        Some(element) => follow(element, rest).map(Some),
    }
}

/// Follows a path in one element of an array. An array directly inside an array is not entered.
fn in_element<'a>(element: RawBsonRef<'a>, parts: &'a [Part]) -> Result<Place<'a>> {
    match element {
        _ if parts.is_empty() => Ok(Place::Value(element)),
        RawBsonRef::Document(_) => follow(element, parts),
        _ => Ok(Place::Value(RawBsonRef::Null)),
    }
}

impl Sort {
    pub(super) fn key_with_arrays(&self, document: &RawDocument) -> Result<Vec<u8>> {
        let mut places = Vec::with_capacity(self.fields.len());
        for (at, field) in self.fields.iter().enumerate() {
            places.push((at, field.place(document)?));
        }
        let key = self.first_key(&places, None)?;
        Ok(key.into_iter().flat_map(|(_, bytes)| bytes).collect())
    }

    /// The first candidate key of some of the fields. They may enter only one array, which must be `entered` if that
    /// is given. Each level of recursion consumes a path component.
    fn first_key<'a>(&self, places: &[(usize, Place<'a>)], mut entered: Entered<'a>) -> Result<Key> {
        let mut key = Key::with_capacity(places.len());
        let (mut indexed, mut iterated) = (Vec::new(), Vec::new());
        // The array below `entered` that an index leads to.
        let mut nested = None;
        for &(at, place) in places {
            let (array, parts) = match place {
                Place::Value(value) => {
                    key.push(self.encoded(at, value)?);
                    continue;
                }
                Place::Array(array, parts) => (array, parts),
            };
            self.enter(&mut entered, at, array)?;
            match by_index(array, parts)? {
                Some(mut place) => {
                    if let Place::Array(inner, _) | Place::Value(RawBsonRef::Array(inner)) = place {
                        self.enter(&mut nested, at, inner)?;
                        if inner.is_empty() && matches!(place, Place::Value(_)) {
                            place = Place::Value(RawBsonRef::Undefined);
                        }
                    }
                    indexed.push((at, place));
                }
                None if !array.is_empty() => iterated.push((at, parts)),
                None if parts.is_empty() => key.push(self.encoded(at, RawBsonRef::Undefined)?),
                None => key.push(self.encoded(at, RawBsonRef::Null)?),
            }
        }
        if !indexed.is_empty() {
            key.extend(self.first_key(&indexed, None)?);
        }
        if let Some((_, array)) = entered
            && !iterated.is_empty()
        {
            key.extend(self.first_element_key(array, &iterated, nested)?);
        }
        key.sort_unstable_by_key(|(at, _)| *at);
        Ok(key)
    }

    fn first_element_key<'a>(
        &self,
        array: &'a RawArray,
        paths: &[(usize, &'a [Part])],
        nested: Entered<'a>,
    ) -> Result<Key> {
        let mut first = Key::new();
        let mut places = Vec::with_capacity(paths.len());
        for element in array {
            let element = element.map_err(malformed)?;
            places.clear();
            for &(at, parts) in paths {
                places.push((at, in_element(element, parts)?));
            }
            let candidate = self.first_key(&places, nested)?;
            if first.is_empty() || candidate < first {
                first = candidate;
            }
        }
        Ok(first)
    }

    fn encoded(&self, at: usize, value: RawBsonRef<'_>) -> Result<(usize, Vec<u8>)> {
        let mut bytes = Vec::with_capacity(16);
        self.encode(&self.fields[at], value, &mut bytes)?;
        Ok((at, bytes))
    }

    /// Records that field `at` enters `array`. Fails if another field has entered a different array.
    fn enter<'a>(&self, entered: &mut Entered<'a>, at: usize, array: &'a RawArray) -> Result<()> {
        let (other, known) = *entered.get_or_insert((at, array));
        if std::ptr::eq(known.as_bytes(), array.as_bytes()) {
            return Ok(());
        }
        Err(Error::new(
            ErrorCode::RequestFailed,
            format!(
                "cannot sort by parallel arrays: '{}' and '{}' are in different arrays of one document; sort by only one of them",
                self.fields[other].path, self.fields[at].path
            ),
        ))
    }
}
