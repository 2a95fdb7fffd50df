//! Rearranging a pipeline where the result plainly stays the same.
//!
//! Filters move forward past stages that do not touch what they look at, so that fewer documents go
//! through and the planner may use them; limits move forward past stages that turn one document into
//! one; a sort that a limit follows keeps only the first documents, and moves forward too. A document that
//! a later filter or limit removes may no longer cause an error in a stage that it used to pass, as in MongoDB.

use super::stage::Stage;
use crate::filter::Filter;
use crate::sort::Sort;

/// A sort that keeps more documents stays behind a projection, without which they might exceed its limits.
const WHOLE_DOCUMENTS_MAX: u64 = 10_000;

/// Whether the source of a pipeline delivers the matches of a filter in an order without sorting them.
type HasOrder<'h> = dyn Fn(Filter, Sort) -> bool + 'h;

/// Rearranges a pipeline whose source is not known.
pub(super) fn optimize(stages: &mut Vec<Stage>) {
    optimize_with(stages, &|_, _| false);
}

pub(super) fn optimize_with(stages: &mut Vec<Stage>, has_order: &HasOrder<'_>) {
    for stage in stages.iter_mut() {
        match stage {
            Stage::Facet(facets) => facets.iter_mut().for_each(|(_, inner)| optimize(inner)),
            Stage::UnionWith(_, inner) => optimize(inner),
            Stage::Lookup(lookup) => {
                if let Some(inner) = lookup.pipeline.as_mut().and_then(|pipeline| pipeline.constant.as_mut()) {
                    optimize(inner);
                }
            }
            _ => {}
        }
    }
    move_filters(stages);
    move_limits(stages);
    merge_limits(stages);
    limit_sorts(stages);
    move_sorts(stages, has_order);
    move_limits(stages);
    shorten_counts(stages);
}

/// Moves each condition as far forward as it goes, and merges filters that have come together.
fn move_filters(stages: &mut Vec<Stage>) {
    let mut moved: Vec<Stage> = Vec::with_capacity(stages.len());
    for stage in stages.drain(..) {
        let Stage::Match(filter) = stage else {
            moved.push(stage);
            continue;
        };
        for condition in filter.into_conditions() {
            if condition.is_empty() {
                continue;
            }
            let at = place_of(&condition, &moved);
            let beside = [Some(at), at.checked_sub(1)].into_iter().flatten();
            let known =
                beside.into_iter().find(|at| moved.get(*at).is_some_and(|stage| matches!(stage, Stage::Match(_))));
            match known.map(|known| &mut moved[known]) {
                Some(Stage::Match(known)) => {
                    let before = std::mem::replace(known, Filter::everything());
                    *known = before.and(condition);
                }
                _ => moved.insert(at, Stage::Match(condition)),
            }
        }
    }
    *stages = moved;
}

/// Before which stage a filter may stand.
fn place_of(condition: &Filter, stages: &[Stage]) -> usize {
    let mut at = stages.len();
    if let Some(paths) = condition.paths() {
        let fields: Vec<&str> = paths.iter().map(|path| path.split('.').next().unwrap_or(path)).collect();
        let may_refuse = condition.has_expression();
        while at > 0 && stages[at - 1].commutes_with(&fields, may_refuse) {
            at -= 1;
        }
    }
    at
}

fn move_limits(stages: &mut [Stage]) {
    for position in 1..stages.len() {
        let mut at = position;
        while at > 0 && matches!(stages[at], Stage::Limit(_) | Stage::Skip(_)) && stages[at - 1].is_one_to_one() {
            stages.swap(at - 1, at);
            at -= 1;
        }
    }
}

fn merge_limits(stages: &mut Vec<Stage>) {
    stages.dedup_by(|next, kept| match (kept, next) {
        (Stage::Limit(kept), Stage::Limit(next)) => {
            *kept = (*kept).min(*next);
            true
        }
        (Stage::Skip(kept), Stage::Skip(next)) => match kept.checked_add(*next) {
            Some(sum) => {
                *kept = sum;
                true
            }
            None => false,
        },
        _ => false,
    });
}

fn limit_sorts(stages: &mut Vec<Stage>) {
    let mut at = 0;
    while at < stages.len() {
        if matches!(stages[at], Stage::Sort(_, None)) {
            let (skipped, behind) = match stages.get(at + 1) {
                Some(Stage::Skip(count)) => (*count, at + 2),
                _ => (0, at + 1),
            };
            if let Some(Stage::Limit(count)) = stages.get(behind) {
                let wanted = count.saturating_add(skipped);
                stages.remove(behind);
                if let Stage::Sort(_, limit) = &mut stages[at] {
                    *limit = Some(wanted);
                }
            }
        }
        at += 1;
    }
}

/// Moves each sort with a limit forward, so that an index may serve it and fewer documents pass the stages before it.
fn move_sorts(stages: &mut Vec<Stage>, has_order: &HasOrder<'_>) {
    for position in (1..stages.len()).rev() {
        let Stage::Sort(sort, Some(limit)) = &stages[position] else {
            continue;
        };
        // In its old place, the sort met equal keys in the order of the source.
        let (sort, limit) = (sort.clone().stable(), *limit);
        let at = place_of_sort(&sort, limit, &stages[..position], has_order);
        if at == position {
            continue;
        }
        let passed = &stages[at..position];
        let own_limit = passed.iter().all(Stage::drops_nothing).then_some(limit);
        if passed.iter().all(Stage::is_one_to_one) {
            stages.remove(position);
        } else {
            stages[position] = Stage::Limit(limit);
        }
        stages.insert(at, Stage::Sort(sort, own_limit));
    }
}

/// Before which stage a sort should stand.
fn place_of_sort(sort: &Sort, limit: u64, stages: &[Stage], has_order: &HasOrder<'_>) -> usize {
    let fields: Vec<&str> = sort.fields().iter().map(|field| &*field.path.parts()[0].name).collect();
    let commutes = |stage: &Stage| !matches!(stage, Stage::Sort(..)) && stage.commutes_with(&fields, false);
    let is_cheaper_before = |stage: &Stage| {
        let may_shrink = matches!(stage, Stage::Shape(shape) if shape.removes_fields());
        commutes(stage) && stage.drops_nothing() && (limit <= WHOLE_DOCUMENTS_MAX || !may_shrink)
    };
    let at = stages.iter().rposition(|stage| !is_cheaper_before(stage)).map_or(0, |at| at + 1);
    let (filter, first) = match stages {
        [Stage::Match(filter), ..] => (Some(filter), 1),
        _ => (None, 0),
    };
    // A sort that the source does holds nothing. Before a stage that drops documents, it may fetch all of them one by
    // one, which is worth it only if that can save joins.
    let passed = &stages[first..];
    let is_free = at > first
        && passed.iter().all(commutes)
        && (passed.iter().all(Stage::drops_nothing) || passed.iter().any(|stage| matches!(stage, Stage::Lookup(_))))
        && has_order(filter.cloned().unwrap_or_else(Filter::everything), sort.clone());
    if is_free { first } else { at }
}

/// Removes the stages before a count that change no number and evaluate no expression.
fn shorten_counts(stages: &mut Vec<Stage>) {
    for at in (1..stages.len()).rev() {
        let is_idle = match &stages[at - 1] {
            Stage::Shape(shape) => !shape.computes(),
            Stage::Lookup(lookup) => lookup.pipeline.is_none(),
            Stage::Sort(_, limit) => limit.is_none(),
            _ => false,
        };
        if is_idle && stages[at].counted().is_some() {
            stages.remove(at - 1);
        }
    }
}
