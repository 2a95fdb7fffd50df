//! The entries of an index that combines only the values of one array element.

use bson::{RawArray, RawBsonRef, RawDocument};

use super::{Entries, check_count, check_size, combine};
use crate::catalog::Index;
use crate::error::Result;
use crate::value::{IndexValues, Path, field, index_values, malformed};

/// The entries, and whether all fields are missing. `None` unless several fields lie in one array of objects.
pub(super) fn of_document(
    index: &Index,
    paths: &[Path],
    document: &RawDocument,
    id: &[u8],
) -> Result<Option<(Entries, bool)>> {
    let mut shared: Option<&RawArray> = None;
    let mut inner_paths = Vec::with_capacity(paths.len());
    for path in paths {
        let Some((array, depth)) = first_array(document, path)? else {
            inner_paths.push(None);
            continue;
        };
        let is_shared = std::ptr::eq(shared.get_or_insert(array).as_bytes(), array.as_bytes());
        let rest = path.as_str().splitn(depth + 1, '.').nth(depth);
        match rest.filter(|_| is_shared && path.parts()[depth].index.is_none()) {
            Some(rest) => inner_paths.push(Some(Path::parse(rest)?)),
            None => return Ok(None),
        }
    }
    let Some(array) = shared.filter(|_| inner_paths.iter().flatten().count() > 1) else {
        return Ok(None);
    };
    let (mut all, mut bytes, mut is_empty) = (Entries::default(), 0, true);
    for element in array {
        let RawBsonRef::Document(element) = element.map_err(malformed)? else {
            return Ok(None);
        };
        let values_of = |at: usize| match &inner_paths[at] {
            None => index_values(document, &paths[at]),
            Some(inner) => Ok(IndexValues { multikey: true, ..index_values(element, inner)? }),
        };
        let (entries, has_no_field) = combine(index, paths, &values_of, id)?;
        bytes += entries.keys.iter().map(Vec::len).sum::<usize>();
        all.keys.extend(entries.keys);
        all.multikey = entries.multikey;
        is_empty &= has_no_field;
        check_count(index, all.keys.len())?;
        check_size(index, bytes)?;
    }
    all.keys.sort_unstable();
    all.keys.dedup();
    Ok((!all.keys.is_empty()).then_some((all, is_empty)))
}

/// The first array on a path, and the number of components that lead to it.
fn first_array<'a>(mut document: &'a RawDocument, path: &Path) -> Result<Option<(&'a RawArray, usize)>> {
    for (at, part) in path.parts().iter().enumerate() {
        match field::get(document, &part.name)? {
            Some(RawBsonRef::Array(array)) => return Ok(Some((array, at + 1))),
            Some(RawBsonRef::Document(inner)) => document = inner,
            _ => break,
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use bson::doc;

    use crate::ErrorCode;
    use crate::fixture::{COLLECTION, Fixture, count_op, raw};
    use crate::op::{IndexOptions, Op, OpReply};

    #[test]
    fn a_unique_index_pairs_the_fields_of_each_element() {
        for is_current in [true, false] {
            let db = Fixture::at_level_zero();
            if is_current {
                db.raise_level();
            }
            db.create(COLLECTION);
            db.index("i", &doc! { "a.x": 1, "a.y": 1 }, true, IndexOptions::default()).unwrap();
            db.raise_level();
            let insert = |document| {
                let (collection, documents) = (COLLECTION.into(), vec![raw(&document)]);
                db.write(Op::Insert { collection, documents }).map(drop).map_err(|error| error.code)
            };
            insert(doc! { "_id": 1, "a": [{ "x": 1, "y": 1 }, { "x": 2, "y": 2 }] }).unwrap();
            let duplicate = Err(ErrorCode::DuplicateWrite);
            assert_eq!(insert(doc! { "_id": 2, "a": { "x": 2, "y": 2 } }), duplicate);
            // An index of an earlier release keeps its keys, and with them its meaning.
            let crossed = insert(doc! { "_id": 3, "a": [{ "x": 1, "y": 2 }] });
            assert_eq!(crossed, if is_current { Ok(()) } else { duplicate });
            // The two conditions hold for different elements.
            let count = db.read(&count_op(&doc! { "a.x": 2, "a.y": 1, "$hint": "i" }));
            assert_eq!(count, Ok(OpReply::Counted { count: 1 }));
        }
    }
}
