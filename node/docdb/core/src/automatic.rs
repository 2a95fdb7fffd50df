//! Automatic indexes: the commands that create and retire them, and their limits. From feature level 4.
//!
//! They are built and maintained like other indexes, but an app cannot observe them. They refuse no document (`entries`), the
//! planner uses them only for the same answer (`planner::automatic`), and they are listed apart (`describe`).

pub(crate) mod describe;
pub(crate) mod entries;
#[cfg(test)]
mod equivalence_test;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

use crate::catalog::{self, Catalog, Collection, Index};
use crate::draft::Draft;
use crate::error::Result;
use crate::index_build::new_index;
use crate::keys;
use crate::kv::Family;
use crate::manage::ManageOp;
use crate::op::{IndexField, IndexOptions, IndexSpec, Op};
use crate::state::State;
use crate::write::Failure;

pub use describe::Status;

/// An index that has been unused for this long is retired, and one that did not help is not built again for as long.
pub const UNUSED_MS: i64 = 45 * 24 * 3_600_000;

pub(crate) const LEVEL: u32 = 4;
/// Indexes for single users get half of each of these two limits.
const PER_COLLECTION_MAX: usize = 8;
const PER_ENV_MAX: usize = 64;
/// For one user, in a collection and in an environment.
const PER_REQUESTER_MAX: (usize, usize) = (2, 8);
/// Of each kind: dropped by the owner, and unhelpful.
const DECLINED_MAX: usize = 64;
const CAUSE_BYTES_MAX: usize = 1024;
const NAME_BYTES_MAX: usize = 120;

/// What the catalog keeps about an automatic index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Origin {
    cause: String,
    requester: Option<u64>,
    created_ms: i64,
    used_ms: Option<i64>,
}

/// An index that is not to be built.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Declined {
    pub(crate) fields: Vec<IndexField>,
    /// `None` if the owner dropped it.
    pub(crate) until_ms: Option<i64>,
}

/// A change to the automatic indexes of a collection. Variants are only ever appended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Starts a build, unless the index exists, is declined or exceeds a limit. The app takes over a requester's index.
    Create {
        /// The fields of the index.
        fields: Vec<IndexField>,
        /// The form of the query that needs it.
        cause: String,
        /// A hash of the end user who needs it; `None` for the app as a whole.
        requester: Option<u64>,
    },
    /// Drops an index, if it exists.
    Retire {
        /// Its name.
        name: String,
        /// Whether it is also declined for [`UNUSED_MS`].
        is_unhelpful: bool,
    },
    /// Records that indexes have served a query.
    Used {
        /// Their names.
        names: Vec<String>,
    },
    /// Adds what a backup's definition has.
    Restore {
        /// The members of a `Create` for each index.
        indexes: Vec<(Vec<IndexField>, String, Option<u64>)>,
        /// Those that are not to be built.
        declined: Vec<Declined>,
    },
}

impl Step {
    /// The operation that takes the step in `collection`. Only the node itself may issue it.
    pub fn into_op(self, collection: &str) -> Op {
        ManageOp::Automatic { collection: collection.to_owned(), step: self }.into()
    }
}

pub(crate) fn execute(
    state: &mut State,
    draft: &mut Draft<'_>,
    (env, name, now_ms): (&str, &str, i64),
    step: &Step,
) -> Result<(), Failure> {
    let mut collection = Collection::clone(state.catalog.require(env, name)?);
    if state.level() < LEVEL {
        return Ok(());
    }
    collection.declined.retain(|one| one.until_ms.is_none_or(|until| until > now_ms));
    let origin = |cause: &str, requester| Origin {
        cause: shortened(cause, CAUSE_BYTES_MAX).to_owned(),
        requester,
        created_ms: now_ms,
        used_ms: None,
    };
    match step {
        Step::Create { fields, cause, requester } => {
            match admit(&state.catalog, &collection, fields, *requester, now_ms) {
                Admission::Refused => return Ok(()),
                Admission::TakesOver(at) => {
                    if let Some(origin) = &mut collection.indexes[at].automatic {
                        origin.requester = None;
                    }
                }
                Admission::Builds(displaced) => {
                    add(state, &mut collection, fields, origin(cause, *requester))?;
                    match displaced {
                        Some((other, at)) if other.id == collection.id => {
                            remove(draft, &mut collection, at);
                        }
                        Some((mut other, at)) => {
                            remove(draft, &mut other, at);
                            state.put_collection(draft, *other)?;
                        }
                        None => {}
                    }
                }
            }
        }
        Step::Retire { name, is_unhelpful } => {
            if let Some(at) = named(&collection, name) {
                let fields = remove(draft, &mut collection, at).spec.fields;
                if *is_unhelpful {
                    let until_ms = Some(now_ms.saturating_add(UNUSED_MS));
                    decline(&mut collection, Declined { fields, until_ms });
                }
            }
        }
        Step::Used { names } => {
            let indexes = collection.indexes.iter_mut();
            let used = indexes.filter(|index| names.contains(&index.spec.name));
            for origin in used.filter_map(|index| index.automatic.as_mut()) {
                origin.used_ms = Some(now_ms);
            }
        }
        Step::Restore { indexes, declined } => {
            for one in declined {
                decline(&mut collection, one.clone());
            }
            for (fields, cause, requester) in indexes.iter().take(PER_COLLECTION_MAX) {
                if twin(&collection, fields).is_none() && is_valid(fields) {
                    add(state, &mut collection, fields, origin(cause, *requester))?;
                }
            }
        }
    }
    Ok(state.put_collection(draft, collection)?)
}

enum Admission {
    Refused,
    /// The index at this position becomes the app's.
    TakesOver(usize),
    /// With the requester's index that gives up its place.
    Builds(Option<(Box<Collection>, usize)>),
}

fn admit(
    catalog: &Catalog,
    collection: &Collection,
    fields: &[IndexField],
    requester: Option<u64>,
    now_ms: i64,
) -> Admission {
    if let Some(at) = twin(collection, fields) {
        return match (&collection.indexes[at].automatic, requester) {
            (Some(_), None) => Admission::TakesOver(at),
            _ => Admission::Refused,
        };
    }
    // The longer index usually serves both queries. If it does not, the shorter one is requested again.
    let may_serve = |index: &Index| is_complete(index) && !index.is_ready() && index.spec.fields.starts_with(fields);
    if collection.indexes.iter().any(may_serve)
        || declined(collection, fields, now_ms).is_some()
        || !collection.belongs_to_app()
        || !is_valid(fields)
    {
        return Admission::Refused;
    }
    let here: Vec<_> = origins(collection).collect();
    let others = catalog.collections(&collection.env);
    let in_env: Vec<_> = others.flat_map(|one| origins(one)).collect();
    for (present, max, own_max) in
        [(here, PER_COLLECTION_MAX, PER_REQUESTER_MAX.0), (in_env, PER_ENV_MAX, PER_REQUESTER_MAX.1)]
    {
        let of_users = || present.iter().filter(|(.., origin)| origin.requester.is_some());
        if requester.is_some() {
            let own = of_users().filter(|(.., origin)| origin.requester == requester);
            if present.len() >= max || of_users().count() >= max / 2 || own.count() >= own_max {
                return Admission::Refused;
            }
        } else if present.len() >= max {
            return match of_users().min_by_key(|(.., origin)| origin.used_ms) {
                Some(&(other, at, _)) => Admission::Builds(Some((other.clone().into(), at))),
                None => Admission::Refused,
            };
        }
    }
    Admission::Builds(None)
}

/// The automatic indexes of a collection, with their positions.
fn origins(collection: &Collection) -> impl Iterator<Item = (&Collection, usize, &Origin)> {
    let indexes = collection.indexes.iter().enumerate();
    indexes.filter_map(move |(at, index)| Some((collection, at, index.automatic.as_ref()?)))
}

fn is_valid(fields: &[IndexField]) -> bool {
    catalog::check_fields("", fields).is_ok() && !fields.iter().any(|it| it.path.contains('$'))
}

/// Whether an index has, or will have, an ordinary entry for every document.
fn is_complete(index: &Index) -> bool {
    let is_special = index.options.sparse || index.partial.is_some() || index.geo_field().is_some();
    index.is_maintained() && !is_special
}

fn twin(collection: &Collection, fields: &[IndexField]) -> Option<usize> {
    let mut indexes = collection.indexes.iter();
    indexes.position(|index| index.spec.fields == fields && is_complete(index))
}

fn named(collection: &Collection, name: &str) -> Option<usize> {
    let mut indexes = collection.indexes.iter();
    indexes.position(|index| index.is_automatic() && index.spec.name == name)
}

pub(crate) fn declined<'a>(collection: &'a Collection, fields: &[IndexField], now_ms: i64) -> Option<&'a Declined> {
    let mut all = collection.declined.iter();
    all.find(|one| one.fields == fields && one.until_ms.is_none_or(|until| until > now_ms))
}

fn shortened(text: &str, bytes_max: usize) -> &str {
    let mut ends = (0..=bytes_max.min(text.len())).rev();
    ends.find_map(|end| text.get(..end)).unwrap_or_default()
}

fn add(state: &mut State, collection: &mut Collection, fields: &[IndexField], origin: Origin) -> Result<()> {
    let parts = fields.iter().flat_map(|field| {
        let direction = if field.descending { "_-1" } else { "_1" };
        ["_", field.path.as_str(), direction]
    });
    let is_plain = |one: char| one.is_ascii_alphanumeric() || !one.is_ascii() || "-.".contains(one);
    let parts = String::from_iter(parts).replace(|one| !is_plain(one), "_");
    let mut name = format!("auto{}", shortened(&parts, NAME_BYTES_MAX));
    while collection.indexes.iter().any(|it| it.spec.name == name) {
        name.push('_');
    }
    let spec = IndexSpec { name, fields: fields.to_vec(), unique: false };
    collection.push_index(Index { automatic: Some(origin), ..new_index(state, &spec, &IndexOptions::default()) })
}

fn remove(draft: &mut Draft<'_>, collection: &mut Collection, at: usize) -> Index {
    let index = collection.remove_index(at);
    draft.delete_range(Family::Index, keys::index_entries(index.id));
    index
}

fn decline(collection: &mut Collection, new: Declined) {
    let all = &mut collection.declined;
    all.retain(|one| one.fields != new.fields);
    let is_same_kind = |one: &Declined| one.until_ms.is_some() == new.until_ms.is_some();
    if all.iter().filter(|one| is_same_kind(one)).count() >= DECLINED_MAX
        && let Some(oldest) = all.iter().position(is_same_kind)
    {
        all.remove(oldest);
    }
    all.push(new);
}

/// The collection without the automatic index of this name, which is not built again; `None` if it has no such index.
pub(crate) fn without(draft: &mut Draft<'_>, collection: &Collection, name: &str) -> Option<Collection> {
    let at = named(collection, name)?;
    let mut collection = collection.clone();
    let (fields, until_ms) = (remove(draft, &mut collection, at).spec.fields, None);
    decline(&mut collection, Declined { fields, until_ms });
    Some(collection)
}

/// Removes the automatic twin of the index at `at`, which has become ready.
pub(crate) fn replace_twin(draft: &mut Draft<'_>, collection: &mut Collection, at: usize) {
    let ready = &collection.indexes[at];
    let is_twin = |index: &Index| index.is_automatic() && index.spec.fields == ready.spec.fields;
    if !ready.is_automatic()
        && is_complete(ready)
        && let Some(twin) = collection.indexes.iter().position(is_twin)
    {
        remove(draft, collection, twin);
    }
}
