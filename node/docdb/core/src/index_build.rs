//! Indexes come and go: created over an empty or small collection at once, over a large one by
//! bounded steps that go through the log beside other writes.
//!
//! From its creation on, every write maintains the index; the steps enter the documents that were
//! there before, in `_id` order. So when the last step is done the index holds all documents, on every
//! replica at the same place of the log. A document that cannot be entered fails the build for good.

use std::sync::Arc;

use crate::apply::{Executed, Place, collection_by_id};
use crate::automatic;
use crate::catalog::{self, Collection, Index, IndexState, Noted};
use crate::draft::Draft;
use crate::error::{Error, ErrorCode, Result};
use crate::index_entries::PAIRED_KEY_ENCODING;
use crate::index_options;
use crate::keys::{self, CollectionId, IndexId};
use crate::kv::{Family, StorageResult};
use crate::limits::{STEP_BYTES_MAX, STEP_DOCUMENTS_MAX, STEP_WRITTEN_BYTES_MAX};
use crate::op::{IndexOptions, IndexSpec, OpReply};
use crate::owner_index;
use crate::state::State;
use crate::text;
use crate::value::key::KEY_ENCODING_VERSION;
use crate::write::{Failure, Writer, stored_document};

/// Creates an index. Over a collection that one step can enter it is ready at once, and refused at
/// once when a document cannot be entered.
pub(crate) fn create(
    state: &mut State,
    draft: &mut Draft<'_>,
    place: &Place,
    collection: &Arc<Collection>,
    (spec, options): (&IndexSpec, &IndexOptions),
) -> Result<Executed, Failure> {
    let mut with_index = Collection::clone(collection);
    if let Some(at) = owner_index::replaced_by(collection, spec, options) {
        let replaced = with_index.remove_index(at);
        draft.delete_range(Family::Index, keys::index_entries(replaced.id));
    } else if let Some(at) = collection.index_named(&spec.name) {
        let there = &collection.indexes[at];
        return if there.spec == *spec && there.options == *options && there.is_maintained() {
            Ok(OpReply::Done.into())
        } else {
            Err(Failure::Refused(Error::new(
                ErrorCode::IndexConflict,
                format!(
                    "index '{}' already exists with a different definition, or its build failed; drop it first",
                    spec.name
                ),
            )))
        };
    }
    catalog::check_index(&with_index, spec)?;
    index_options::check(spec, options)?;
    with_index.push_index(new_index(state, spec, options))?;
    let at = with_index.indexes.len() - 1;
    let with_index = Arc::new(with_index);
    enter_next(state, draft, place, &with_index, (at, STEP_DOCUMENTS_MAX))?;
    Ok(OpReply::Done.into())
}

/// An index whose build has not entered a document yet.
pub(crate) fn new_index(state: &mut State, spec: &IndexSpec, options: &IndexOptions) -> Index {
    let nested = spec.fields.iter().filter(|field| field.path.contains('.'));
    let is_paired = spec.unique && nested.count() > 1 && state.level() >= 1;
    Index {
        id: IndexId(state.new_id()),
        spec: spec.clone(),
        state: IndexState::Building { cursor: Vec::new() },
        multikey: vec![false; spec.fields.len()],
        key_encoding: if text::is_index(spec) && state.level() >= 2 {
            text::SPLIT_KEY_ENCODING
        } else if is_paired {
            PAIRED_KEY_ENCODING
        } else {
            KEY_ENCODING_VERSION
        },
        options: options.clone(),
        partial: None,
        automatic: None,
        noted: Noted { entered: Some(0), ..Noted::default() },
    }
}

/// One step of a build.
pub(crate) struct BuildStep<'a> {
    pub(crate) collection: CollectionId,
    pub(crate) index: IndexId,
    /// Where the build must stand; `None`: anywhere.
    pub(crate) behind: Option<&'a [u8]>,
    pub(crate) documents_max: usize,
}

impl BuildStep<'_> {
    fn carries_on(&self, index: &Index) -> bool {
        let IndexState::Building { cursor } = &index.state else {
            return false;
        };
        index.id == self.index && self.behind.is_none_or(|behind| behind == cursor)
    }
}

/// Carries on a build, if it still goes on.
pub(crate) fn step(
    state: &mut State,
    draft: &mut Draft<'_>,
    place: &Place,
    step: &BuildStep<'_>,
) -> Result<Executed, Failure> {
    let Some(collection) = collection_by_id(&state.catalog, step.collection).cloned() else {
        return Ok(OpReply::Done.into());
    };
    let mut indexes = collection.indexes.iter();
    let Some(at) = indexes.position(|index| step.carries_on(index)) else {
        return Ok(OpReply::Done.into());
    };
    match enter_next(state, draft, place, &collection, (at, step.documents_max)) {
        Ok(()) => {}
        Err(Failure::Refused(reason)) => {
            draft.rollback();
            let mut failed = Collection::clone(&collection);
            draft.delete_range(Family::Index, keys::index_entries(step.index));
            failed.indexes[at].state = IndexState::Failed { reason };
            state.put_collection(draft, failed)?;
        }
        Err(storage) => return Err(storage),
    }
    Ok(OpReply::Done.into())
}

/// Ends a build as failed, if it still goes on.
pub(crate) fn fail(
    state: &mut State,
    draft: &mut Draft<'_>,
    (collection, index): (CollectionId, IndexId),
    reason: &str,
) -> Result<Executed, Failure> {
    let Some(collection) = collection_by_id(&state.catalog, collection).cloned() else {
        return Ok(OpReply::Done.into());
    };
    let is_it = |one: &Index| one.id == index && matches!(one.state, IndexState::Building { .. });
    if let Some(at) = collection.indexes.iter().position(is_it) {
        let mut failed = Collection::clone(&collection);
        let reason = Error::new(ErrorCode::RequestFailed, reason.to_owned());
        draft.delete_range(Family::Index, keys::index_entries(index));
        failed.indexes[at].state = IndexState::Failed { reason };
        state.put_collection(draft, failed)?;
    }
    Ok(OpReply::Done.into())
}

/// Enters the next documents, at most so many, into the index at `at` of `collection`, and saves the collection.
fn enter_next(
    state: &mut State,
    draft: &mut Draft<'_>,
    place: &Place,
    collection: &Arc<Collection>,
    (at, documents_max): (usize, usize),
) -> Result<(), Failure> {
    let IndexState::Building { cursor } = &collection.indexes[at].state else {
        return Ok(());
    };
    let next = next_documents(draft, collection.id, cursor, documents_max)?;
    let (mut entered, mut rest) = (0, next.cursor);
    let mut writer = Writer::new(draft, state, collection, place.now_ms);
    let mut documents = next.documents.into_iter().peekable();
    while let Some((key, value)) = documents.next() {
        let id = keys::document_id(&key);
        writer.enter(at, id, &stored_document(value)?)?;
        entered += 1;
        if writer.written_bytes() > STEP_WRITTEN_BYTES_MAX && documents.peek().is_some() {
            rest = Some(id.to_vec());
            break;
        }
    }
    let multikey = writer.multikey_of(at);
    let is_complete = rest.is_none();
    let mut moved = Collection::clone(collection);
    let index = &mut moved.indexes[at];
    for field in multikey {
        index.multikey[field] = true;
    }
    index.noted.entered = index.noted.entered.map(|before| before + entered);
    index.state = match rest {
        Some(cursor) => IndexState::Building { cursor },
        None => IndexState::Ready,
    };
    if is_complete {
        automatic::replace_twin(draft, &mut moved, at);
    }
    // Readers do not look at an index that is being built, so they need not wait for each step of it.
    let is_new = cursor.is_empty();
    if is_complete || is_new {
        state.put_collection(draft, moved)?;
    } else {
        state.put_building(draft, moved)?;
    }
    Ok(())
}

/// What a step over the documents of a collection has to do.
pub(crate) struct NextDocuments {
    /// Keys and values.
    pub(crate) documents: Vec<(Vec<u8>, Vec<u8>)>,
    /// The encoded `_id` of the last of them; `None`: there are no more behind it.
    pub(crate) cursor: Option<Vec<u8>>,
}

/// The next documents behind `cursor` (encoded `_id`; empty: from the first on), at most so many.
pub(crate) fn next_documents(
    draft: &Draft<'_>,
    collection: CollectionId,
    cursor: &[u8],
    documents_max: usize,
) -> StorageResult<NextDocuments> {
    let range = if cursor.is_empty() { keys::documents(collection) } else { keys::documents_after(collection, cursor) };
    let documents = draft.first_entries(Family::Docs, &range, documents_max, STEP_BYTES_MAX)?;
    let cursor = match documents.last() {
        Some((key, _)) => {
            let done_to = keys::document_id(key);
            let rest = keys::documents_after(collection, done_to);
            let rest = draft.first_entries(Family::Docs, &rest, 1, 0)?;
            (!rest.is_empty()).then(|| done_to.to_vec())
        }
        None => None,
    };
    Ok(NextDocuments { documents, cursor })
}

/// Removes an index with its entries.
pub(crate) fn drop_index(
    state: &mut State,
    draft: &mut Draft<'_>,
    collection: &Arc<Collection>,
    name: &str,
) -> Result<Executed, Failure> {
    let Some(at) = collection.index_named(name) else {
        if let Some(without) = automatic::without(draft, collection, name) {
            state.put_collection(draft, without)?;
            return Ok(OpReply::Done.into());
        }
        return Err(Failure::Refused(Error::new(
            ErrorCode::IndexConflict,
            format!("index '{name}' does not exist in collection '{}'", collection.name),
        )));
    };
    let mut without = Collection::clone(collection);
    let index = without.remove_index(at);
    draft.delete_range(Family::Index, keys::index_entries(index.id));
    state.put_collection(draft, without)?;
    Ok(OpReply::Done.into())
}
