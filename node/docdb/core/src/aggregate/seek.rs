//! Recognizes the `$group` stages whose result a few documents of each group decide. `planner::groups` finds those in
//! an index, and the stages run on them unchanged.

use super::accumulator::Accumulator;
use super::stage::{Group, GroupKey, Stage};
use crate::catalog::Collection;
use crate::error::Result;
use crate::planner::groups::{self, Key};
use crate::query::Query;
use crate::read::Snapshot;
use crate::scan::Scan;
use crate::state::load_tally;

/// Below this size, a collection is grouped by a scan, which keeps the groups in the order of their first documents.
const DISTINCT_DOCUMENTS_MIN: u64 = 1000;

/// An ordered scan that can replace the sorted matches of `all` before a group with only `$first` and `$last`.
pub(super) fn sorted<'p>(
    snapshot: &Snapshot<'p>,
    all: &Scan<'p>,
    query: &Query,
    group: &Group,
) -> Result<Option<Scan<'p>>> {
    let operators = || group.fields.iter().map(|field| &field.operator);
    let needs_last = operators().any(|it| matches!(it, Accumulator::Last));
    match key_of(group) {
        Some(key) if operators().all(|it| matches!(it, Accumulator::First | Accumulator::Last)) => {
            groups::ends(snapshot, all, query, &key, needs_last)
        }
        _ => Ok(None),
    }
}

/// A scan that can replace the matches of `query` before `stages`.
pub(super) fn unsorted<'p>(
    snapshot: &Snapshot<'p>,
    collection: &'p Collection,
    query: &mut Query,
    stages: &[Stage],
) -> Result<Option<Scan<'p>>> {
    let (before, group, tail) = match stages {
        [Stage::Group(group), tail @ ..] => (&stages[..0], group, tail),
        [Stage::Unwind(_), Stage::Group(group), tail @ ..] => (&stages[..1], group, tail),
        [Stage::Unwind(_), Stage::Match(_), Stage::Group(group), tail @ ..] => (&stages[..2], group, tail),
        _ => return Ok(None),
    };
    match (before, key_of(group), &group.fields[..]) {
        ([], Some(Key::Field(path)), []) => {
            if load_tally(snapshot.view, collection.id)?.documents < DISTINCT_DOCUMENTS_MIN {
                return Ok(None);
            }
            query.reads = Some(vec![path.clone()]);
            Ok(groups::distinct(snapshot, collection, query, &path))
        }
        // Groups come in the order of their first documents, which the extremes do not show.
        ([], Some(key), [first, ..]) if matches!(key, Key::Constant) || hides_order(tail) => {
            let Some(path) = first.argument.field_path() else {
                return Ok(None);
            };
            let (mut needs_min, mut needs_max) = (false, false);
            for field in &group.fields {
                match (&field.operator, field.argument.field_path().as_ref() == Some(&path)) {
                    (Accumulator::Min, true) => needs_min = true,
                    (Accumulator::Max, true) => needs_max = true,
                    _ => return Ok(None),
                }
            }
            groups::extremes(snapshot, collection, query, (&key, &path), (needs_min, needs_max))
        }
        ([_, ..], Some(Key::Field(path)), []) if before.iter().all(|stage| yields_elements(stage, &path)) => {
            groups::elements(snapshot, collection, query, &path, !hides_order(tail))
        }
        _ => Ok(None),
    }
}

fn key_of(group: &Group) -> Option<Key> {
    let GroupKey::Value(key) = &group.key else {
        return None;
    };
    key.field_path().map(Key::Field).or_else(|| key.fold().ok().flatten().map(|_| Key::Constant))
}

/// Whether a stage does no more than unwind a top-level field, or drop the documents without it.
fn yields_elements(stage: &Stage, field: &str) -> bool {
    match stage {
        Stage::Unwind(unwind) => unwind.index_path().is_empty() && matches!(unwind.path(), [only] if **only == *field),
        Stage::Match(filter) => filter.is_existence_of(field),
        _ => false,
    }
}

/// Whether these stages give the same result for any order of groups whose `_id`s are not arrays.
fn hides_order(stages: &[Stage]) -> bool {
    match stages.first() {
        Some(Stage::Sort(sort, _)) => !sort.is_collated() && sort.fields().iter().any(|it| it.path.as_str() == "_id"),
        first => matches!(first, Some(Stage::Count(_))),
    }
}
