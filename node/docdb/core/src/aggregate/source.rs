//! Plans where the documents of a pipeline come from, and which leading stages that makes unnecessary.
//!
//! Whatever plan is chosen, documents flow in the same order: that of a leading sort if an index has it, that of
//! distance after `$geoNear`, and otherwise that of `_id`. A distinct scan is the exception.

use super::chain::Link;
use super::geo_near::Measuring;
use super::seek;
use super::stage::{GeoNear, Stage};
use super::stream::{Counting, Limiting};
use crate::catalog::Collection;
use crate::error::Result;
use crate::filter::Filter;
use crate::geo::near::only_path;
use crate::query::Query;
use crate::read::Snapshot;
use crate::scan::Scan;
use crate::state::load_tally;
use crate::value::Path;
use crate::{sample, text};

pub(super) enum Source<'p> {
    /// The matches of a query. The scan of a count has already run.
    Scan(Box<Scan<'p>>, Box<Query>),
    /// No documents, because only their number is needed.
    StoredCount(u64),
    /// `size` random documents of a collection of `documents`.
    Sample { size: u64, documents: u64 },
}

/// The source, the operators that replace the leading stages, and the remaining stages.
type Planned<'p> = (Source<'p>, Vec<Link<'p>>, &'p [Stage]);

pub(super) fn plan<'p>(
    snapshot: &'p Snapshot<'p>,
    collection: &'p Collection,
    (stages, needs_score): (&'p [Stage], bool),
    mut filter: Filter,
    examined_before: u64,
) -> Result<Planned<'p>> {
    let mut rest = stages;
    while let [Stage::Match(condition), tail @ ..] = rest {
        // A filter on the score must wait until the scan has added it.
        if needs_score && condition.has_expression() {
            let conditions = condition.clone().into_conditions().into_iter();
            filter = conditions.filter(|it| !it.has_expression()).fold(filter, Filter::and);
            break;
        }
        filter = filter.and(condition.clone());
        rest = tail;
    }
    if needs_score && filter.text().is_none() {
        return Err(text::no_score());
    }
    // A stage that stays in the pipeline can contain the text search as well.
    if let [Stage::Match(condition), ..] = rest {
        condition.bind(collection)?;
    }
    let documents = || Ok::<_, crate::Error>(load_tally(snapshot.view, collection.id)?.documents);
    let mut query = Query::by_filter(filter)?;
    query.needs_score = needs_score;
    let optimizes = snapshot.budget.optimize;
    if let [stage, tail @ ..] = rest
        && (optimizes || matches!(stage, Stage::Count(_)))
        && let Some(result) = stage.counted()
    {
        let (source, count) = count(snapshot, collection, query, documents()?, examined_before)?;
        return Ok((source, vec![Link::new(stage.name(), Counting::with(result, count))], tail));
    }
    match rest {
        [Stage::GeoNear(stage), tail @ ..] => {
            return near(snapshot, collection, stage, tail, query);
        }
        [Stage::Sample(size), tail @ ..] if query.filter.is_empty() && optimizes => {
            let (size, documents) = (*size, documents()?);
            if sample::is_worthwhile(size, documents) {
                return Ok((Source::Sample { size, documents }, Vec::new(), tail));
            }
        }
        [Stage::Group(_) | Stage::Unwind(_), ..] if optimizes => {
            if let Some(scan) = seek::unsorted(snapshot, collection, &mut query, rest)? {
                return Ok((Source::Scan(scan.into(), query.into()), Vec::new(), rest));
            }
        }
        // A stable sort of the matches of `$near` keeps equal keys in the order of distance.
        [Stage::Sort(sort, limit), tail @ ..] if !sort.is_stable() || query.filter.near().is_none() => {
            query.set_sort(sort.clone());
            let tail = match tail {
                [Stage::Skip(count), tail @ ..] => {
                    query.skip = *count;
                    tail
                }
                _ => tail,
            };
            query.limit = limit.map(|limit| limit.saturating_sub(query.skip));
            let mut scan = snapshot.plan(collection, &query)?;
            if let [Stage::Sort(_, None), Stage::Group(group), later @ ..] = rest
                && optimizes
                && let Some(shorter) = seek::sorted(snapshot, &scan, &query, group, later)?
            {
                scan = shorter;
            }
            let (links, rest) = match (scan.plan.ordered, query.limit) {
                (true, Some(limit)) => (vec![Link::new("$limit", Limiting(limit))], tail),
                (true, None) => (Vec::new(), tail),
                (false, _) => (Vec::new(), rest),
            };
            return Ok((Source::Scan(scan.into(), query.into()), links, rest));
        }
        [Stage::Limit(limit), ..] => query.limit = Some(*limit),
        [Stage::Skip(count), tail @ ..] if optimizes => {
            query.skip = *count;
            if let [Stage::Limit(limit), ..] = tail {
                query.limit = Some(*limit);
            }
            rest = tail;
        }
        _ => {}
    }
    let scan = snapshot.plan(collection, &query)?;
    Ok((Source::Scan(scan.into(), query.into()), Vec::new(), rest))
}

fn count<'p>(
    snapshot: &'p Snapshot<'p>,
    collection: &'p Collection,
    mut query: Query,
    documents: u64,
    examined_before: u64,
) -> Result<(Source<'p>, u64)> {
    if query.filter.is_empty() {
        return Ok((Source::StoredCount(documents), documents));
    }
    query.is_count = true;
    let mut scan = snapshot.plan(collection, &query)?;
    scan.examined_before = examined_before;
    let count = scan.count(&query)?;
    Ok((Source::Scan(scan.into(), query.into()), count))
}

/// A pipeline that begins with the nearest matches.
fn near<'p>(
    snapshot: &'p Snapshot<'p>,
    collection: &'p Collection,
    stage: &'p GeoNear,
    rest: &'p [Stage],
    mut query: Query,
) -> Result<Planned<'p>> {
    let key = match &stage.key {
        Some(key) => key.clone(),
        None => Path::parse(only_path(collection)?)?,
    };
    let filter = query.filter.and(stage.query.clone());
    query.filter = filter.and_near(key.clone(), stage.near.clone())?;
    let scan = snapshot.plan(collection, &query)?;
    let links = vec![Link::new("$geoNear", Measuring::new(stage, key))];
    Ok((Source::Scan(scan.into(), query.into()), links, rest))
}
