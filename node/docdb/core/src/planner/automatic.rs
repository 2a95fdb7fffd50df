//! Lets automatic indexes compete with the other plans, where they give the same answer.
//!
//! Their plans return whole documents, and equal sort keys in `_id` order, as a scan of the collection does. A declared index
//! can order equal keys otherwise. If one is a candidate, an automatic index is used only for a result without equal keys.

use super::bounds::Bounds;
use super::{Access, Plan, Ties, best, special};
use crate::catalog::{Collection, Index};
use crate::error::Result;
use crate::executor;
use crate::index_entries::entry_id;
use crate::kv::{Direction, Family, KeyRange};
use crate::query::Query;
use crate::read::Snapshot;
use crate::scan::{Scan, cursor};
use crate::write::stored_document;

/// With more irregular entries in its bounds, a plan sorts all its matches instead of merging these into the others.
const MERGED_ENTRIES_MAX: usize = 4096;
/// A longer result is not checked for equal sort keys.
const CHECKED_MATCHES_MAX: u64 = 10_000;

/// The ready automatic indexes, with their positions.
pub(super) fn usable(collection: &Collection) -> impl Iterator<Item = (usize, &Index)> {
    let indexes = collection.indexes.iter().enumerate();
    indexes.filter(|(_, index)| index.is_automatic() && index.is_ready())
}

/// Chooses among the `declared` plans and those of automatic indexes.
pub(super) fn choose<'a>(
    snapshot: &Snapshot<'a>,
    collection: &'a Collection,
    query: &Query,
    declared: Vec<Plan>,
) -> Result<Scan<'a>> {
    let is_settled = |plan: &Plan| plan.is_ideal() || matches!(plan.access, Access::Nothing | Access::Ids(_));
    if usable(collection).next().is_none()
        || query.filter.selects_index()
        || matches!(&declared[..], [only] if is_settled(only))
    {
        return best(snapshot, collection, declared, query);
    }
    let own = candidates(snapshot, collection, query)?;
    let plans = match own.iter().find(|plan| plan.is_ideal()) {
        Some(ideal) => vec![ideal.clone()],
        None => own.into_iter().chain(declared.iter().cloned()).collect(),
    };
    let scan = best(snapshot, collection, plans, query)?;
    if declared.iter().any(|plan| plan.ties != Ties::IdAscending)
        && is_automatic(collection, &scan.plan)
        && may_have_ties(snapshot, &scan, query).unwrap_or(true)
    {
        return best(snapshot, collection, declared, query);
    }
    Ok(scan)
}

fn is_automatic(collection: &Collection, plan: &Plan) -> bool {
    let mut used = plan.access.branches().iter().filter_map(Access::index);
    used.any(|at| collection.indexes[at].is_automatic())
}

fn candidates(snapshot: &Snapshot<'_>, collection: &Collection, query: &Query) -> Result<Vec<Plan>> {
    let mut plans = Vec::new();
    for (at, index) in usable(collection) {
        let bounds = Bounds::of(index, &query.filter);
        let is_bounded = bounds.fields() > 0;
        if !is_bounded && query.sort.is_empty() {
            continue;
        }
        let mut plan = bounds.plan(at, index, query);
        if !is_bounded && !plan.streams() {
            continue;
        }
        let irregular = Bounds::irregular(snapshot.view, index, &query.filter)?;
        if irregular.is_empty() {
            plans.push(plan);
            continue;
        }
        let exact = plan.exact && is_bounded && Bounds::is_irregular_exact(snapshot.view, index, &query.filter)?;
        let counts_keys = exact && query.is_count;
        if !counts_keys
            && plan.streams()
            && let Some(ids) = few_ids(snapshot, index, &irregular, query)?
        {
            plan.irregular = ids;
            plans.push(plan);
        } else if is_bounded {
            let mut ranges = Bounds::of(index, &query.filter).ranges;
            ranges.extend(irregular);
            let access = Access::Index { at, ranges };
            plans.push(match counts_keys {
                true => Plan { exact, repeats: true, ..Plan::new(access, Some(Direction::Forward)) },
                false => Plan::gathering(access, exact, query),
            });
        }
    }
    let union = special::union(snapshot, collection, query, true)?;
    plans.extend(union.filter(|plan| is_automatic(collection, plan)));
    Ok(plans)
}

/// The distinct `_id`s of some entries, unless there are many.
fn few_ids(snapshot: &Snapshot<'_>, index: &Index, ranges: &[KeyRange], query: &Query) -> Result<Option<Vec<Vec<u8>>>> {
    let mut entries = cursor::ranges(snapshot.view, Family::Index, ranges, Direction::Forward);
    let mut ids = Vec::new();
    while entries.advance()? {
        if ids.len() >= MERGED_ENTRIES_MAX {
            return Ok(None);
        }
        ids.push(entry_id(index, entries.key(), entries.value())?.to_vec());
    }
    ids.retain(|id| *id > query.after);
    ids.sort_unstable();
    ids.dedup();
    Ok(Some(ids))
}

/// Whether two sort keys are equal among the result of a scan and the matches directly before and after it.
fn may_have_ties(snapshot: &Snapshot<'_>, scan: &Scan<'_>, query: &Query) -> Result<bool> {
    let wanted = query.wanted().unwrap_or(u64::MAX);
    let mut wider = Query::by_filter(query.filter.clone())?;
    wider.sort = query.sort.clone();
    wider.limit = Some(wanted.min(CHECKED_MATCHES_MAX) + 1);
    let mut trial = Scan::new(snapshot, scan.collection, scan.plan.clone(), &wider);
    let ids = executor::ids(&mut trial, &wider)?;
    if ids.len() as u64 > CHECKED_MATCHES_MAX {
        return Ok(true);
    }
    let mut previous = Vec::new();
    for id in ids.iter().skip(query.skip.saturating_sub(1) as usize) {
        let key = query.sort.key(&stored_document(scan.fetch(id)?)?)?;
        if key == previous {
            return Ok(true);
        }
        previous = key;
    }
    Ok(false)
}
