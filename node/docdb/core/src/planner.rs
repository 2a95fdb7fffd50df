//! Chooses how a query is executed: by `_id`, through one or more indexes, or by scanning the collection.
//!
//! The filter gives key ranges for each index (`bounds`), and each usable index is a candidate. The candidates then
//! compete on the actual data (`race`), so there are no statistics that could be outdated. Every plan returns the same
//! documents: ranges never exclude a match, and a document is matched again unless its key proves the match.

mod automatic;
mod bounds;
#[cfg(test)]
mod equivalence_test;
pub(crate) mod groups;
mod race;
mod special;
#[cfg(test)]
mod tests;
pub(crate) mod top;
mod witness;

use bson::RawBsonRef;

pub(crate) use bounds::ranges;
pub(crate) use race::{FETCH_COST, SCAN_COST};

use crate::catalog::{Collection, Index};
use crate::error::{Error, Result};
use crate::filter::{Filter, Hint, Interval};
use crate::keys;
use crate::kv::{Direction, KeyRange, after_prefix};
use crate::query::Query;
use crate::read::Snapshot;
use crate::scan::Scan;
use crate::value::key::encoded;
use crate::value::{Path, encode_value};
use bounds::Bounds;
use witness::Witness;

/// Where documents come from. `at` is the position of an index in the catalog. Ranges are ascending and disjoint.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Access {
    /// Nothing can match.
    Nothing,
    /// The documents with these encoded `_id`s, ascending.
    Ids(Vec<Vec<u8>>),
    /// The documents in some ranges of document keys.
    Collection { ranges: Vec<KeyRange> },
    /// The entries of an index, one range after the other.
    Index { at: usize, ranges: Vec<KeyRange> },
    /// The entries of an index, merged in the order of what follows the first `fields` fields.
    Merge { at: usize, ranges: Vec<KeyRange>, fields: usize },
    /// One entry for each distinct value of the first `fields` fields.
    Distinct { at: usize, ranges: Vec<KeyRange>, fields: usize },
    /// The documents of any of the branches, which are `Ids`, `Collection` or `Index`.
    Union(Vec<Access>),
    /// The entries of a geo index, by distance from the point that the filter names.
    Near {
        at: usize,
        /// The key prefixes that agree with the filter on the fields before the geometry.
        prefixes: Vec<Vec<u8>>,
    },
}

impl Access {
    /// The position of the index that is used; of a union, the first.
    pub(crate) fn index(&self) -> Option<usize> {
        match self {
            Self::Index { at, .. } | Self::Merge { at, .. } | Self::Distinct { at, .. } | Self::Near { at, .. } => {
                Some(*at)
            }
            Self::Union(branches) => branches.iter().find_map(Self::index),
            Self::Nothing | Self::Ids(_) | Self::Collection { .. } => None,
        }
    }

    /// The parts of a union, or the access itself.
    pub(crate) fn branches(&self) -> &[Self] {
        match self {
            Self::Union(branches) => branches,
            other => std::slice::from_ref(other),
        }
    }
}

/// The order of documents with equal sort keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ties {
    IdAscending,
    IdDescending,
    /// By further fields of an index.
    OtherFields,
}

/// How a query is executed.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Plan {
    pub(crate) access: Access,
    pub(crate) direction: Direction,
    /// Documents come in the order that the query asks for.
    pub(crate) ordered: bool,
    /// All `_id`s are collected and sorted before the first document is fetched.
    pub(crate) gathers: bool,
    /// Every entry belongs to a match, so counting and skipping need no documents.
    pub(crate) exact: bool,
    /// The query reads only fields that the index holds.
    pub(crate) covered: bool,
    /// A document may have several entries in the ranges.
    pub(crate) repeats: bool,
    /// An index is read backward, but the entries of each key forward.
    pub(crate) turns_ties: bool,
    ties: Ties,
    pub(crate) witness: Option<Witness>,
    /// The `_id`s of possible matches that an automatic index holds outside its order.
    pub(crate) irregular: Vec<Vec<u8>>,
    /// Entries that planning has counted or tried. A lower bound for a plan that lost.
    pub(crate) examined: u64,
    /// The cost of those entries; reading one index key costs 1.
    pub(crate) cost: u64,
}

impl Plan {
    pub(crate) fn new(access: Access, order: Option<Direction>) -> Self {
        Self {
            access,
            direction: order.unwrap_or(Direction::Forward),
            ordered: order.is_some(),
            gathers: false,
            exact: false,
            covered: false,
            repeats: false,
            turns_ties: false,
            ties: Ties::IdAscending,
            witness: None,
            irregular: Vec::new(),
            examined: 0,
            cost: 0,
        }
    }

    /// A plan that fetches the documents of some index entries in `_id` order.
    fn gathering(access: Access, exact: bool, query: &Query) -> Self {
        Self { gathers: true, exact, ..Self::new(access, query.id_order()) }
    }

    /// Whether documents are produced in the requested order without reading ahead.
    pub(crate) fn streams(&self) -> bool {
        self.ordered && !self.gathers
    }

    /// No plan reads less than one that reads only matches, each once, in the requested order.
    fn is_ideal(&self) -> bool {
        self.exact && self.streams() && !self.repeats && self.irregular.is_empty()
    }
}

/// Plans a query and returns its scan, which may already hold the first matches.
pub(crate) fn choose<'a>(snapshot: &Snapshot<'a>, collection: &'a Collection, query: &Query) -> Result<Scan<'a>> {
    let declared = candidates(snapshot, collection, query)?;
    automatic::choose(snapshot, collection, query, declared)
}

/// The plan for the documents that have `value` at `path`, if it takes no filter: the value is a common kind of key, and the path
/// is `_id` or the only field of an index. A join asks for this once for each document.
pub(crate) fn equal(collection: &Collection, path: &Path, value: RawBsonRef<'_>) -> Result<Option<Plan>> {
    use RawBsonRef as V;
    let is_key = matches!(value, V::String(_) | V::ObjectId(_) | V::Int32(_) | V::Int64(_));
    if !is_key || path.parts().iter().any(|part| part.index.is_some()) {
        return Ok(None);
    }
    let serves = |index: &Index| {
        let has_values = index.is_ready() && !index.is_text() && !index.is_automatic() && index.geo_field().is_none();
        has_values && index.partial.is_none() && matches!(&index.spec.fields[..], [only] if only.path == path.as_str())
    };
    let access = if path.as_str() == "_id" {
        Access::Ids(vec![encoded(value)?])
    } else if let Some(at) = collection.indexes.iter().position(serves) {
        let index = &collection.indexes[at];
        let mut key = keys::index_prefix(index.id);
        encode_value(value, index.spec.fields[0].descending, &mut key)?;
        Access::Index { at, ranges: vec![KeyRange { end: after_prefix(&key), start: key }] }
    } else {
        return Ok(None);
    };
    Ok(Some(Plan { exact: true, ..Plan::new(access, Some(Direction::Forward)) }))
}

/// Whether a query is certain to get its order without a sort.
pub(crate) fn has_order(snapshot: &Snapshot<'_>, collection: &Collection, query: &Query) -> bool {
    query.filter.near().is_none()
        && candidates(snapshot, collection, query).is_ok_and(|plans| plans.iter().all(Plan::streams))
}

fn best<'a>(
    snapshot: &Snapshot<'a>,
    collection: &'a Collection,
    mut plans: Vec<Plan>,
    query: &Query,
) -> Result<Scan<'a>> {
    if plans.len() == 1 {
        return Ok(Scan::new(snapshot, collection, plans.remove(0), query));
    }
    race::run(snapshot, collection, plans, query)
}

/// The plans that may be the best one without automatic indexes; at least one.
fn candidates(snapshot: &Snapshot<'_>, collection: &Collection, query: &Query) -> Result<Vec<Plan>> {
    if let Some(search) = query.filter.text() {
        return Ok(vec![special::text(collection, search, query)?]);
    }
    if let Some((path, _)) = query.filter.near() {
        let near = special::near(collection, path, query)?;
        if query.sort.is_empty() {
            return Ok(vec![near]);
        }
    }
    let by_id = by_id(collection, query);
    if let Some(hint) = query.filter.hint() {
        return Ok(vec![hinted(collection, hint, query)?.unwrap_or(by_id)]);
    }
    if !matches!(by_id.access, Access::Collection { .. }) {
        return Ok(vec![by_id]);
    }
    let (mut bounded, mut unbounded) = (Vec::new(), Vec::new());
    for (at, index) in usable(collection, &query.filter) {
        let bounds = Bounds::of(index, &query.filter);
        if bounds.ranges.is_empty() {
            return Ok(vec![Plan::new(Access::Nothing, Some(Direction::Forward))]);
        }
        if bounds.fields() > 0 {
            bounded.push((bounds.points, &index.spec.fields[..bounds.fields()], bounds.plan(at, index, query)));
        } else if !query.is_count {
            unbounded.extend(Some(bounds.plan(at, index, query)).filter(Plan::streams));
        }
    }
    let all = bounded.iter().map(|(_, _, plan)| plan).chain(&unbounded);
    if let Some(ideal) = all.filter(|it| it.is_ideal()).max_by_key(|plan| plan.covered) {
        return Ok(vec![ideal.clone()]);
    }
    if query.is_count
        && let Some(plan) = special::count(collection, query)
    {
        return Ok(vec![plan]);
    }
    // An index in the requested order reads a subset of what one with fewer of the same bounds would have to sort.
    let ordered = bounded.iter().filter(|(_, _, plan)| plan.streams() && !plan.repeats);
    let ordered: Vec<_> = ordered.map(|(_, fields, _)| *fields).collect();
    bounded.retain(|(_, fields, plan)| {
        let is_partial = plan.access.index().is_some_and(|at| collection.indexes[at].partial.is_some());
        plan.streams() || is_partial || !ordered.iter().any(|longer| longer.starts_with(fields))
    });
    let union = special::union(snapshot, collection, query, false)?;
    if let ([(1.., _, only)], None) = (bounded.as_slice(), &union)
        && only.streams()
        && by_id.access == whole(collection)
    {
        return Ok(vec![only.clone()]);
    }
    // A bounded index in the requested order reads a subset of what an unbounded one reads.
    if bounded.iter().any(|(_, _, plan)| plan.streams()) {
        unbounded.clear();
    }
    for (_, _, plan) in &mut bounded {
        plan.witness = Witness::find(collection, plan, query)?;
    }
    let bounded = bounded.into_iter().map(|(_, _, plan)| plan);
    let indexed = bounded.chain(union).chain(unbounded);
    Ok(indexed.chain([by_id]).collect())
}

/// The plan that a hint asks for; `None` for the `_id` order.
fn hinted(collection: &Collection, hint: &Hint, query: &Query) -> Result<Option<Plan>> {
    if hint.is_id_order() {
        return Ok(None);
    }
    let mut indexes = collection.indexes.iter();
    let Some(at) = indexes.position(|index| hint.names(&index.spec) && !index.is_automatic()) else {
        return Err(Error::invalid(format!(
            "the hint {hint} matches no index of collection '{}'; use the name or the fields of an existing index",
            collection.name
        )));
    };
    let Some((_, index)) = usable(collection, &query.filter).find(|(usable, _)| *usable == at) else {
        return Err(Error::invalid(format!(
            "the index of the hint {hint} is not ready or omits documents that the filter can match; remove the hint"
        )));
    };
    Ok(Some(Bounds::of(index, &query.filter).plan(at, index, query)))
}

/// The ready declared indexes, with their positions, in which every match of `filter` has an entry.
fn usable<'a>(collection: &'a Collection, filter: &'a Filter) -> impl Iterator<Item = (usize, &'a Index)> {
    let indexes = collection.indexes.iter().enumerate();
    indexes.filter(|(_, index)| {
        index.is_ready() && !index.is_text() && !index.is_automatic() && holds_all_matches(index, filter)
    })
}

/// Decides by what the filter implies, so it may reject an index that would do, but never accepts one that would not.
pub(crate) fn holds_all_matches(index: &Index, filter: &Filter) -> bool {
    let fields = &index.spec.fields;
    let in_part = index.partial.as_ref().is_none_or(|partial| filter.implies(partial));
    let is_present = !index.options.sparse || fields.iter().any(|field| filter.requires(&field.path));
    // A geo index holds only documents with a geometry, and only a geo condition guarantees one.
    let has_geometry = index.geo_field().is_none_or(|field| {
        let constraints = filter.geo_constraints(&fields[field].path);
        !constraints.iter().any(Interval::is_all)
    });
    in_part && is_present && has_geometry
}

/// The plan that uses no index.
pub(crate) fn by_id(collection: &Collection, query: &Query) -> Plan {
    let access = id_access(collection, &query.filter);
    let order = match &access {
        Access::Nothing => Some(Direction::Forward),
        Access::Ids(ids) if ids.len() == 1 => Some(Direction::Forward),
        _ => query.id_order(),
    };
    Plan::new(access, order)
}

fn id_access(collection: &Collection, filter: &Filter) -> Access {
    // No `_id` is an array, so all conditions on it concern one value.
    let intervals = filter.constraints("_id", false);
    if intervals.is_empty() {
        Access::Nothing
    } else if intervals.iter().all(|interval| interval.point) {
        Access::Ids(intervals.into_iter().map(|point| point.start).collect())
    } else if intervals.iter().any(Interval::is_all) {
        whole(collection)
    } else {
        let prefix = keys::document(collection.id, &[]);
        Access::Collection { ranges: ranges(&[prefix], &intervals) }
    }
}

/// All documents of a collection.
pub(crate) fn whole(collection: &Collection) -> Access {
    Access::Collection { ranges: vec![keys::documents(collection.id)] }
}
