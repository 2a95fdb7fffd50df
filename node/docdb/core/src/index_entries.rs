//! Which entries a document has in an index, and how an entry names its document.
//!
//! A compound index holds every combination of the fields' values, also when two fields lie in the same array, so that a
//! query can use the ranges of all fields. That would make a unique index too strict. From feature level 1, a new one
//! therefore combines only the values of one array element (`paired`).

mod paired;

use bson::{RawBsonRef, RawDocument};

use crate::automatic::entries::{ARRAYS, MARKER_AT, OVERFLOW, placed};
use crate::catalog::Index;
use crate::error::{Error, ErrorCode, Result};
use crate::geo::{Geometry, cell};
use crate::keys;
use crate::limits::{INDEX_ENTRIES_PER_DOCUMENT_MAX, INDEX_ENTRY_BYTES_PER_DOCUMENT_MAX, INDEX_KEY_BYTES_MAX};
use crate::text;
use crate::value::key::encoded;
use crate::value::{IndexValues, Path, encode_value, field, index_values, skip_value, type_name};

/// The key encoding of an index that pairs the fields of an array element by element. Values are encoded as in version 1.
pub(crate) const PAIRED_KEY_ENCODING: u8 = 2;

/// Room for a key that is not reallocated while it grows.
const KEY_BYTES_USUAL: usize = 80;

/// The entries of one document in one index.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Entries {
    /// Keys, ascending, without duplicates.
    pub(crate) keys: Vec<Vec<u8>>,
    /// Fields (by position) on whose path the document has an array.
    pub(crate) multikey: Vec<usize>,
}

/// The entries of `document`, whose encoded `_id` is `id`.
pub(crate) fn of_document(index: &Index, paths: &[Path], document: &RawDocument, id: &[u8]) -> Result<Entries> {
    if index.is_automatic() {
        let entries = combine(index, paths, &|at| index_values(document, &paths[at]), id);
        return Ok(placed(index, entries.map(|(entries, _)| entries), document, id));
    }
    if let Some(partial) = &index.partial
        && !partial.matches(document)?
    {
        return Ok(Entries::default());
    }
    if index.is_text() {
        let keys = text::index_keys(index, paths, document, id)?;
        let multikey = if keys.len() > 1 { vec![0] } else { Vec::new() };
        return Ok(Entries { keys, multikey });
    }
    // Every collection has a sparse index on `_openid`, which most imported documents lack.
    if index.options.sparse
        && let [path] = paths
        && let [part] = path.parts()
        && field::get(document, &part.name)?.is_none()
    {
        return Ok(Entries::default());
    }
    let paired = match index.is_paired() {
        true => paired::of_document(index, paths, document, id)?,
        false => None,
    };
    let (entries, is_empty) = match paired {
        Some(paired) => paired,
        None => combine(index, paths, &|at| index_values(document, &paths[at]), id)?,
    };
    Ok(match is_empty && index.options.sparse {
        true => Entries::default(),
        false => entries,
    })
}

/// An entry for each combination of the values that `values_of` gives for the fields, and whether all are missing.
fn combine<'d>(
    index: &Index,
    paths: &[Path],
    values_of: &dyn Fn(usize) -> Result<IndexValues<'d>>,
    id: &[u8],
) -> Result<(Entries, bool)> {
    let (mut is_empty, mut is_too_long) = (true, false);
    // Most keys are short and grow by a value and the `_id`.
    let mut first = Vec::with_capacity(KEY_BYTES_USUAL);
    first.extend_from_slice(&keys::index_prefix(index.id));
    let mut keys = vec![first];
    let mut multikey: Vec<usize> = Vec::new();
    for (at, (path, field)) in paths.iter().zip(&index.spec.fields).enumerate() {
        let found = values_of(at)?;
        if index.geo_field() == Some(at) {
            let cells = cells(index, path, &found.values)?;
            if cells.is_empty() {
                return Ok((Entries::default(), true));
            }
            if found.multikey || cells.len() > 1 {
                multikey.push(at);
            }
            is_empty = false;
            keys = combinations(index, &keys, &cells)?;
            continue;
        }
        if found.multikey {
            check_parallel(index, paths, &multikey, path)?;
            multikey.push(at);
        }
        is_empty &= found.values.iter().all(Option::is_none);
        let mut encoded = Vec::with_capacity(found.values.len());
        for value in found.values {
            let mut bytes = Vec::with_capacity(16);
            encode_value(value.unwrap_or(RawBsonRef::Null), field.descending, &mut bytes)?;
            encoded.push(bytes);
        }
        if encoded.len() > 1 {
            encoded.sort_unstable();
            encoded.dedup();
        }
        if longest(&keys) + longest(&encoded) > INDEX_KEY_BYTES_MAX {
            // Too long for one key, so it must not be copied into thousands of them before that is said.
            is_too_long = true;
            continue;
        }
        keys = match encoded.as_slice() {
            [only] => {
                check_bytes(index, &keys, &encoded)?;
                keys.iter_mut().for_each(|key| key.extend_from_slice(only));
                keys
            }
            many => combinations(index, &keys, many)?,
        };
    }
    if is_too_long {
        return Err(Error::new(
            ErrorCode::ExceedSize,
            format!(
                "the indexed fields of '{}' exceed {INDEX_KEY_BYTES_MAX} bytes; shorten them or drop the index",
                index.spec.name
            ),
        ));
    }
    if !index.spec.unique {
        keys.iter_mut().for_each(|key| key.extend_from_slice(id));
    }
    Ok((Entries { keys, multikey }, is_empty))
}

/// The encoded cells of the geometries at a path, ascending. Nothing and null are no geometry; anything else is refused.
fn cells(index: &Index, path: &Path, values: &[Option<RawBsonRef<'_>>]) -> Result<Vec<Vec<u8>>> {
    let mut cells = Vec::new();
    for value in values.iter().flatten() {
        match value {
            RawBsonRef::Null | RawBsonRef::Undefined => {}
            RawBsonRef::Document(document) => {
                let geometry = Geometry::parse(document).map_err(|error| {
                    Error::new(
                        ErrorCode::RequestFailed,
                        format!("field '{path}' of 2dsphere index '{}': {}", index.spec.name, error.message),
                    )
                })?;
                cells.extend(cell::of_geometry(&geometry));
            }
            other => {
                return Err(Error::new(
                    ErrorCode::RequestFailed,
                    format!(
                        "field '{path}' of 2dsphere index '{}' is a {}; store GeoJSON such as {{type: \"Point\", coordinates: [longitude, latitude]}}",
                        index.spec.name,
                        type_name(*other)
                    ),
                ));
            }
        }
    }
    cells.sort_unstable();
    cells.dedup();
    cells.into_iter().map(|cell| encoded(RawBsonRef::Int64(cell))).collect()
}

fn longest(parts: &[Vec<u8>]) -> usize {
    parts.iter().map(Vec::len).max().unwrap_or_default()
}

/// Refuses what would be too much as combinations of `keys` and `values`.
fn check_bytes(index: &Index, keys: &[Vec<u8>], values: &[Vec<u8>]) -> Result<()> {
    let bytes = |parts: &[Vec<u8>]| parts.iter().map(Vec::len).sum::<usize>();
    check_size(index, bytes(keys) * values.len() + bytes(values) * keys.len())
}

fn check_size(index: &Index, bytes: usize) -> Result<()> {
    if bytes > INDEX_ENTRY_BYTES_PER_DOCUMENT_MAX {
        return Err(Error::new(
            ErrorCode::ExceedSize,
            format!(
                "the entries of the document in index '{}' exceed {INDEX_ENTRY_BYTES_PER_DOCUMENT_MAX} bytes; shorten its arrays or the other indexed fields",
                index.spec.name
            ),
        ));
    }
    Ok(())
}

fn check_count(index: &Index, entries: usize) -> Result<()> {
    if entries > INDEX_ENTRIES_PER_DOCUMENT_MAX {
        return Err(Error::new(
            ErrorCode::ExceedSize,
            format!(
                "the document has more than {INDEX_ENTRIES_PER_DOCUMENT_MAX} entries in index '{}'; shorten its arrays",
                index.spec.name
            ),
        ));
    }
    Ok(())
}

fn combinations(index: &Index, keys: &[Vec<u8>], values: &[Vec<u8>]) -> Result<Vec<Vec<u8>>> {
    check_count(index, keys.len().saturating_mul(values.len()))?;
    check_bytes(index, keys, values)?;
    Ok(keys.iter().flat_map(|key| values.iter().map(move |value| [key.as_slice(), value].concat())).collect())
}

/// Fields of a compound index may lie in the same array, not in two: the product of two arrays would
/// make an entry of each pair.
fn check_parallel(index: &Index, paths: &[Path], earlier: &[usize], path: &Path) -> Result<()> {
    let array = |path: &Path| path.as_str().split('.').next().map(str::to_owned);
    match earlier
        .iter()
        .filter(|&&at| index.geo_field() != Some(at))
        .map(|&at| &paths[at])
        .find(|other| array(other) != array(path))
    {
        None => Ok(()),
        Some(other) => Err(Error::new(
            ErrorCode::RequestFailed,
            format!(
                "index '{}' cannot index parallel arrays: '{other}' and '{path}'; make one of them a single value",
                index.spec.name
            ),
        )),
    }
}

/// The value of an entry for the document with this encoded `_id`.
pub(crate) fn entry_value(index: &Index, id: &[u8]) -> Vec<u8> {
    if index.spec.unique { id.to_vec() } else { Vec::new() }
}

/// The encoded `_id` of the document that an entry belongs to.
pub(crate) fn entry_id<'a>(index: &Index, key: &'a [u8], value: &'a [u8]) -> Result<&'a [u8]> {
    if index.spec.unique {
        return Ok(value);
    }
    let fields = if index.is_text() { 1 } else { index.spec.fields.len() };
    let key = match key.get(MARKER_AT).filter(|_| index.is_automatic()) {
        Some(&OVERFLOW) => return Ok(&key[MARKER_AT + 1..]),
        // The values begin one byte later.
        Some(&ARRAYS) => &key[1..],
        _ => key,
    };
    Ok(&key[prefix_length(index, key, fields)?..])
}

/// The length of the part of a key that ends with its first `fields` fields.
pub(crate) fn prefix_length(index: &Index, key: &[u8], fields: usize) -> Result<usize> {
    let mut length = size_of_val(&index.id.0).min(key.len());
    for field in &index.spec.fields[..fields] {
        length += skip_value(&key[length..], field.descending)?;
    }
    Ok(length)
}

#[cfg(test)]
mod tests {
    use bson::{RawDocumentBuf, doc};

    use super::*;
    use crate::catalog::{IndexState, Noted};
    use crate::keys::IndexId;
    use crate::op::{IndexField, IndexOptions, IndexSpec};

    fn index(fields: &[(&str, bool)], unique: bool) -> (Index, Vec<Path>) {
        let paths = fields.iter().map(|(path, _)| Path::parse(path).unwrap()).collect();
        let fields: Vec<_> = fields
            .iter()
            .map(|(path, descending)| IndexField { path: (*path).into(), descending: *descending })
            .collect();
        let index = Index {
            id: IndexId(3),
            multikey: vec![false; fields.len()],
            spec: IndexSpec { name: "i".into(), fields, unique },
            state: IndexState::Ready,
            key_encoding: 1,
            options: IndexOptions::default(),
            partial: None,
            automatic: None,
            noted: Noted::default(),
        };
        (index, paths)
    }

    fn entries(index: &(Index, Vec<Path>), document: &bson::Document) -> Result<Entries> {
        let document = RawDocumentBuf::try_from(document).unwrap();
        of_document(&index.0, &index.1, &document, b"id")
    }

    fn bytes_of(value: RawBsonRef<'_>, descending: bool) -> Vec<u8> {
        let mut out = Vec::new();
        encode_value(value, descending, &mut out).unwrap();
        out
    }

    #[test]
    fn an_entry_is_the_index_its_fields_and_the_id() {
        let plain = index(&[("a", false), ("b", true)], false);
        let found = entries(&plain, &doc! { "a": 1 }).unwrap();
        let (one, null) = (RawBsonRef::Int32(1), RawBsonRef::Null);
        let fields = [keys::index_prefix(IndexId(3)), bytes_of(one, false), bytes_of(null, true)].concat();
        assert_eq!(found.keys, [[fields.as_slice(), b"id"].concat()]);
        assert_eq!(entry_id(&plain.0, &found.keys[0], &[]).unwrap(), b"id");
        let unique = index(&[("a", false), ("b", true)], true);
        assert_eq!(entries(&unique, &doc! { "a": 1 }).unwrap().keys, [fields]);
        assert_eq!(entry_value(&unique.0, b"id"), b"id");
    }

    #[test]
    fn an_array_has_an_entry_for_each_distinct_element() {
        let plain = index(&[("a", false), ("b", false)], false);
        let found = entries(&plain, &doc! { "a": [2, 1, 2.0], "b": 5 }).unwrap();
        assert_eq!((found.keys.len(), found.multikey), (2, vec![0]));
        assert!(found.keys.is_sorted());
        assert!(entries(&plain, &doc! { "a": [1], "b": [1] }).is_err());
    }

    #[test]
    fn entries_are_bounded_in_number_and_length() {
        let plain = index(&[("a", false)], false);
        let many: Vec<_> = (0..=INDEX_ENTRIES_PER_DOCUMENT_MAX as i32).collect();
        assert_eq!(entries(&plain, &doc! { "a": many }).unwrap_err().code, ErrorCode::ExceedSize);
        let long = "x".repeat(INDEX_KEY_BYTES_MAX);
        assert_eq!(entries(&plain, &doc! { "a": long }).unwrap_err().code, ErrorCode::ExceedSize);
    }
}
