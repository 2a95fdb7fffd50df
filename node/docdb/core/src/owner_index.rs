//! The built-in index on `_openid`, which every query of an end user under the default rule filters by.
//!
//! From feature level 1, a new collection gets it at once, and the leader adds it to any collection that has no
//! equivalent index. It is sparse, so documents without an owner cost nothing.

use crate::catalog::{Collection, Index, IndexState};
use crate::draft::Draft;
use crate::error::Result;
use crate::index_build::new_index;
use crate::op::{IndexField, IndexOptions, IndexSpec};
use crate::state::State;
use crate::write::Failure;

const NAME: &str = "_openid_1";
const PATH: &str = "_openid";

fn definition() -> (IndexSpec, IndexOptions) {
    let field = IndexField { path: PATH.to_owned(), descending: false };
    let spec = IndexSpec { name: NAME.to_owned(), fields: vec![field], unique: false };
    let options = IndexOptions { sparse: true, ..IndexOptions::default() };
    (spec, options)
}

/// Whether these are the settings of the built-in index.
pub fn is_definition(spec: &IndexSpec, options: &IndexOptions) -> bool {
    spec.name == NAME && options.sparse && {
        let (own_spec, own_options) = definition();
        *spec == own_spec && *options == own_options
    }
}

pub(crate) fn is_built_in(index: &Index) -> bool {
    is_definition(&index.spec, &index.options)
}

/// Whether an app's collection has neither an index of this name nor another that serves the same queries.
pub(crate) fn is_missing(collection: &Collection) -> bool {
    let serves = |index: &Index| {
        let is_on_owner = matches!(&index.spec.fields[..], [only] if only.path == PATH);
        let is_complete = index.is_maintained() && index.partial.is_none();
        index.spec.name == NAME || (is_on_owner && is_complete && index.geo_field().is_none())
    };
    collection.belongs_to_app() && !collection.listed_indexes().any(serves)
}

pub(crate) fn is_building(collection: &Collection) -> bool {
    let mut indexes = collection.indexes.iter();
    indexes.any(|index| matches!(index.state, IndexState::Building { .. }) && is_built_in(index))
}

/// The position of the built-in index, if a user's index with this definition takes its name.
pub(crate) fn replaced_by(collection: &Collection, spec: &IndexSpec, options: &IndexOptions) -> Option<usize> {
    let at = collection.index_named(&spec.name)?;
    let replaces = is_built_in(&collection.indexes[at]) && !is_definition(spec, options);
    (replaces && !crate::semantics::is_legacy()).then_some(at)
}

/// Adds the index to a collection without documents.
pub(crate) fn add_to_new(state: &mut State, collection: &mut Collection) -> Result<()> {
    if state.level() == 0 || !is_missing(collection) {
        return Ok(());
    }
    let (spec, options) = definition();
    collection.push_index(Index { state: IndexState::Ready, ..new_index(state, &spec, &options) })
}

/// Starts to build the index. A document that cannot be indexed fails the build, which then is not repeated.
pub(crate) fn add_to_existing(state: &mut State, draft: &mut Draft<'_>, env: &str, name: &str) -> Result<(), Failure> {
    let collection = state.catalog.get(env, name);
    let Some(collection) = collection.filter(|collection| is_missing(collection)) else {
        return Ok(());
    };
    let mut collection = Collection::clone(collection);
    let (spec, options) = definition();
    collection.push_index(new_index(state, &spec, &options))?;
    Ok(state.put_collection(draft, collection)?)
}
