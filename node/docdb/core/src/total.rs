//! The total of a collection: the sum of one field over all its documents, kept beside their count.
//!
//! Every write changes it together with the documents, so it costs a look at the field and is read at once. Documents
//! that were there when it was asked for are added by bounded steps that go through the log beside other writes, in
//! `_id` order; until they are done, a write behind the last step leaves the total alone, so each document is in it
//! once. Only whole numbers count: their sum is the same in any order, and what was added can be taken away again.

use std::sync::Arc;

use bson::{Document, RawBsonRef, RawDocument, doc};
use serde::{Deserialize, Serialize};

use crate::apply::{Executed, collection_by_id};
use crate::catalog::Collection;
use crate::draft::Draft;
use crate::error::{Error, Result};
use crate::index_build::next_documents;
use crate::keys::CollectionId;
use crate::limits::{INDEX_STEP_DOCUMENTS_MAX, STEP_DOCUMENTS_MAX};
use crate::op::OpReply;
use crate::state::State;
use crate::value::{Path, field};
use crate::write::{Failure, stored_document};

/// How far a total is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum TotalState {
    /// Documents up to `cursor` (encoded `_id`; empty: none yet) are in it.
    Counting {
        #[serde(with = "serde_bytes")]
        cursor: Vec<u8>,
    },
    /// All documents are.
    Ready,
}

/// What a collection sums up.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Total {
    pub(crate) path: Path,
    pub(crate) state: TotalState,
}

impl Total {
    /// The total of a field from which nothing has been added up yet.
    pub(crate) fn of_field(path: &str) -> Result<Self> {
        let is_name = |part: &str| !part.is_empty() && !part.starts_with('$');
        if !path.split('.').all(is_name) {
            return Err(Error::invalid(format!(
                "cannot compute a total for the field path '{path}'; specify a field name"
            )));
        }
        Ok(Self { path: Path::parse(path)?, state: TotalState::Counting { cursor: Vec::new() } })
    }

    /// The total as statistics tell it; `sum` is what it has come to.
    pub(crate) fn describe(&self, sum: i128) -> Document {
        let path = self.path.as_str();
        match self.state {
            TotalState::Counting { .. } => doc! { "path": path, "state": "building" },
            TotalState::Ready => {
                // A document can hold no larger number.
                let sum = sum.clamp(i64::MIN.into(), i64::MAX.into()) as i64;
                doc! { "path": path, "state": "ready", "sum": sum }
            }
        }
    }

    /// What a document with this encoded `_id` has in the total.
    pub(crate) fn share(&self, id: &[u8], document: &RawDocument) -> Result<i128> {
        match &self.state {
            TotalState::Counting { cursor } if id > cursor.as_slice() => Ok(0),
            _ => self.value(document),
        }
    }

    /// The whole number at the path; nothing where there is none. Arrays are not entered.
    fn value(&self, document: &RawDocument) -> Result<i128> {
        let Some((last, before)) = self.path.parts().split_last() else {
            return Ok(0);
        };
        let mut inner = document;
        for part in before {
            match field::get(inner, &part.name)? {
                Some(RawBsonRef::Document(next)) => inner = next,
                _ => return Ok(0),
            }
        }
        Ok(match field::get(inner, &last.name)? {
            Some(RawBsonRef::Int32(number)) => number.into(),
            Some(RawBsonRef::Int64(number)) => number.into(),
            _ => 0,
        })
    }
}

/// Has a collection keep the total of a field from now on, in place of any other. A small collection's is ready at once.
pub(crate) fn keep(
    state: &mut State,
    draft: &mut Draft<'_>,
    collection: &Arc<Collection>,
    path: &str,
) -> Result<Executed, Failure> {
    let total = Total::of_field(path)?;
    let there = collection.total.as_ref();
    if there.is_none_or(|there| there.path != total.path) {
        add_next(state, draft, collection, total, 0, STEP_DOCUMENTS_MAX)?;
    }
    Ok(OpReply::Done.into())
}

/// Adds the next documents to a total that does not have all of them yet, wherever it stands.
pub(crate) fn step(
    state: &mut State,
    draft: &mut Draft<'_>,
    collection: CollectionId,
    documents_max: usize,
) -> Result<Executed, Failure> {
    let collection = collection_by_id(&state.catalog, collection).cloned();
    if let Some(collection) = collection
        && let Some(total) = collection.total.clone()
    {
        let sum = state.tally(collection.id).total;
        let documents_max = documents_max.clamp(1, INDEX_STEP_DOCUMENTS_MAX);
        add_next(state, draft, &collection, total, sum, documents_max)?;
    }
    Ok(OpReply::Done.into())
}

/// Adds the next documents, at most so many, to `total`, which has come to `sum`, and saves both.
fn add_next(
    state: &mut State,
    draft: &mut Draft<'_>,
    collection: &Arc<Collection>,
    mut total: Total,
    mut sum: i128,
    documents_max: usize,
) -> Result<(), Failure> {
    let TotalState::Counting { cursor } = &total.state else {
        return Ok(());
    };
    let is_new = cursor.is_empty();
    let next = next_documents(draft, collection.id, cursor, documents_max)?;
    for (_, value) in next.documents {
        sum += total.value(&stored_document(value)?)?;
    }
    let is_complete = next.cursor.is_none();
    total.state = match next.cursor {
        Some(cursor) => TotalState::Counting { cursor },
        None => TotalState::Ready,
    };
    // From here on nothing can be refused.
    let mut tally = state.tally(collection.id);
    tally.total = sum;
    state.set_tally(collection.id, tally);
    let mut moved = Collection::clone(collection);
    moved.total = Some(total);
    if is_complete || is_new {
        state.put_collection(draft, moved)?;
    } else {
        state.put_building(draft, moved)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use bson::{RawDocumentBuf, rawdoc};

    use super::*;

    #[test]
    fn only_whole_numbers_in_documents_count() {
        let total = Total::of_field("a.b").unwrap();
        let value = |document: RawDocumentBuf| total.value(&document).unwrap();
        assert_eq!(value(rawdoc! { "a": { "b": -3 } }), -3);
        assert_eq!(value(rawdoc! { "a": { "b": i64::MAX } }), i64::MAX.into());
        for other in [
            rawdoc! {},
            rawdoc! { "a": 3 },
            rawdoc! { "a": { "b": 3.0 } },
            rawdoc! { "a": { "b": [3] } },
            rawdoc! { "a": [{ "b": 3 }] },
        ] {
            assert_eq!(value(other), 0);
        }
    }

    #[test]
    fn a_document_counts_once_the_steps_have_come_to_it() {
        let mut total = Total::of_field("n").unwrap();
        let document = rawdoc! { "n": 5 };
        assert_eq!(total.share(b"a", &document).unwrap(), 0);
        total.state = TotalState::Counting { cursor: b"m".to_vec() };
        assert_eq!(total.share(b"m", &document).unwrap(), 5);
        assert_eq!(total.share(b"n", &document).unwrap(), 0);
        total.state = TotalState::Ready;
        assert_eq!(total.share(b"n", &document).unwrap(), 5);
    }

    #[test]
    fn a_total_needs_the_name_of_a_field() {
        for path in ["", ".", "a.", "$a", "a.$b"] {
            assert!(Total::of_field(path).is_err(), "{path}");
        }
    }
}
