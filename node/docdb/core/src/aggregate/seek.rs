//! Recognizes the `$group` stages whose result a few documents of each group decide. `planner::groups` finds those in
//! an index, and the stages run on them unchanged.

use super::accumulator::Accumulator;
use super::stage::{Group, GroupKey, Stage};
use crate::catalog::Collection;
use crate::error::Result;
use crate::planner::groups::{self, Key};
use crate::planner::top::{Top, TopField};
use crate::query::Query;
use crate::read::Snapshot;
use crate::scan::Scan;
use crate::sort::SortField;
use crate::state::load_tally;

/// Below this size, a collection is grouped by a scan, which keeps the groups in the order of their first documents.
const DISTINCT_DOCUMENTS_MIN: u64 = 1000;

/// An ordered scan that can replace the sorted matches of `all` before a group with only `$first` and `$last`.
pub(super) fn sorted<'p>(
    snapshot: &Snapshot<'p>,
    all: &Scan<'p>,
    query: &Query,
    group: &Group,
    later: &[Stage],
) -> Result<Option<Scan<'p>>> {
    let operators = || group.fields.iter().map(|field| &field.operator);
    let needs_last = operators().any(|it| matches!(it, Accumulator::Last));
    match key_of(group) {
        Some(key) if operators().all(|it| matches!(it, Accumulator::First | Accumulator::Last)) => {
            groups::ends(snapshot, all, query, &key, needs_last, top_of(query, group, later).as_ref())
        }
        _ => Ok(None),
    }
}

/// The sort with a limit that follows a group with only `$first` and `$last`, if it compares only the group's key and
/// fields that `query` sorts by. An index that finds the ends of the groups has those in its keys.
fn top_of(query: &Query, group: &Group, later: &[Stage]) -> Option<Top> {
    let ([Stage::Sort(sort, Some(count)), ..], Some(Key::Field(key))) = (later, key_of(group)) else {
        return None;
    };
    let is_sorted = |path: &str| path != "_id" && query.sort.fields().iter().any(|it| it.path.as_str() == path);
    let source = |field: &SortField| {
        let (path, is_of_last) = match field.path.as_str() {
            "_id" => (key.clone(), false),
            name => {
                let output = group.fields.iter().find(|it| *it.name == *name)?;
                let path = output.argument.field_path().filter(|path| is_sorted(path))?;
                (path, matches!(output.operator, Accumulator::Last))
            }
        };
        // An expression and an index read a number in a dotted path differently.
        (!path.contains('.')).then_some(TopField { path, is_of_last, descending: field.descending })
    };
    let fields = sort.fields().iter().map(source).collect::<Option<_>>()?;
    (!sort.is_collated()).then_some(Top { fields, count: *count })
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
