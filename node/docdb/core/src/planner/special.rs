//! Plans for particular query shapes: `$or`, `$text`, `$near` and counts with negations.

use std::cmp::Reverse;

use super::bounds::{Bounds, extended, intervals, is_too_large};
use super::{Access, Plan, automatic, holds_all_matches, id_access, usable, whole};
use crate::catalog::Collection;
use crate::error::{Error, ErrorCode, ErrorKind, Result};
use crate::filter::{Bounded, Filter};
use crate::keys;
use crate::kv::{Direction, Family, KeyRange, View};
use crate::limits::{PLANNER_PROBE_KEYS_MAX, PLANNER_UNION_BRANCHES_MAX};
use crate::query::Query;
use crate::read::Snapshot;
use crate::scan::cursor;
use crate::text::Search;

/// The union of one index for each branch of an `$or`, if every branch has one.
pub(super) fn union(
    snapshot: &Snapshot<'_>,
    collection: &Collection,
    query: &Query,
    uses_automatic: bool,
) -> Result<Option<Plan>> {
    'alternatives: for branches in query.filter.alternatives(PLANNER_UNION_BRANCHES_MAX) {
        let (mut parts, mut exact) = (Vec::with_capacity(branches.len()), true);
        for branch in &branches {
            let Some((access, is_exact)) = best_for_branch(snapshot.view, collection, branch, uses_automatic)? else {
                continue 'alternatives;
            };
            exact &= is_exact;
            // Conditions outside the `$or` can give several branches the same ranges.
            if access != Access::Nothing && !parts.contains(&access) {
                parts.push(access);
            }
        }
        return Ok(Some(Plan::gathering(Access::Union(parts), exact, query)));
    }
    Ok(None)
}

/// The access that a short probe finds smallest, and whether it is exact.
fn best_for_branch(
    view: &dyn View,
    collection: &Collection,
    filter: &Filter,
    uses_automatic: bool,
) -> Result<Option<(Access, bool)>> {
    let by_id = id_access(collection, filter);
    if !matches!(by_id, Access::Collection { .. }) {
        return Ok(Some((by_id, false)));
    }
    let automatic = automatic::usable(collection).filter(|_| uses_automatic);
    let indexes = usable(collection, filter).chain(automatic);
    let bounds = indexes.map(|(at, index)| (at, Bounds::of(index, filter)));
    let bounded: Vec<_> = bounds.filter(|(_, bounds)| bounds.fields() > 0).collect();
    let mut ranked = Vec::with_capacity(bounded.len());
    for (_, bounds) in &bounded {
        let keys = match bounded.len() {
            1 => 0,
            _ => probe(view, &bounds.ranges)?,
        };
        ranked.push((keys, Reverse(bounds.points), Reverse(bounds.fields())));
    }
    let best = bounded.into_iter().zip(ranked).min_by_key(|(_, rank)| *rank);
    let Some(((at, bounds), _)) = best else {
        return Ok((by_id != whole(collection)).then_some((by_id, false)));
    };
    let irregular = Bounds::irregular(view, &collection.indexes[at], filter)?;
    let exact = irregular.is_empty() && bounds.is_exact(&collection.indexes[at], filter);
    let mut ranges = bounds.ranges;
    ranges.extend(irregular);
    Ok(Some((Access::Index { at, ranges }, exact)))
}

/// Counts the keys in some ranges, up to a small limit.
pub(super) fn probe(view: &dyn View, ranges: &[KeyRange]) -> Result<u64> {
    let mut cursor = cursor::ranges(view, Family::Index, ranges, Direction::Forward);
    let mut keys = 0;
    while keys < PLANNER_PROBE_KEYS_MAX && cursor.advance()? {
        keys += 1;
    }
    Ok(keys)
}

/// A plan that counts by keys alone, also for `$ne`, `$nin` and null. Such conditions match most documents, so they
/// would not help a query that fetches them.
pub(super) fn count(collection: &Collection, query: &Query) -> Option<Plan> {
    usable(collection, &query.filter).find_map(|(at, index)| {
        let bounds = Bounds::with_negations(index, &query.filter);
        (bounds.fields() > 0).then(|| bounds.plan(at, index, query)).filter(Plan::is_ideal)
    })
}

/// The plan of a text search, which always uses the text index.
pub(super) fn text(collection: &Collection, search: &Search, query: &Query) -> Result<Plan> {
    if query.filter.near().is_some() || query.filter.hint().is_some() {
        return Err(Error::invalid("'$text' cannot be combined with '$near' or a hint; remove one of them"));
    }
    let at = search.bind(collection)?;
    let ranges = search.ranges(&keys::index_prefix(collection.indexes[at].id))?;
    Ok(Plan::gathering(Access::Index { at, ranges }, false, query))
}

/// The plan that returns documents by distance. It needs an index, because any other plan would read everything.
pub(super) fn near(collection: &Collection, path: &str, query: &Query) -> Result<Plan> {
    'indexes: for (at, index) in collection.indexes.iter().enumerate() {
        let Some(field) = index.geo_field() else {
            continue;
        };
        if !index.is_ready() || index.spec.fields[field].path != path || !holds_all_matches(index, &query.filter) {
            continue;
        }
        let mut prefixes = vec![keys::index_prefix(index.id)];
        for position in 0..field {
            let intervals = intervals(index, position, &query.filter, Bounded::Value);
            if !intervals.iter().all(|interval| interval.point) || is_too_large(&prefixes, &intervals) {
                continue 'indexes;
            }
            prefixes = extended(&prefixes, &intervals);
        }
        let access = Access::Near { at, prefixes };
        return Ok(Plan::new(access, Some(Direction::Forward)));
    }
    Err(Error::new(
        ErrorCode::RequestFailed,
        format!(
            "a query by distance needs a 2dsphere index on '{path}' that is ready, and collection '{}' has none; create one",
collection.name
),
).with_kind(ErrorKind::IndexMissing { collection: collection.name.to_string() }))
}
