//! The aggregation pipeline: typed stages through which documents flow one by one, over one consistent view.
//!
//! `parse` makes stages of a client's pipeline and `optimize` moves filters, sorts and limits forward where that
//! plainly changes nothing. `engine` lets the planner choose how the leading filter and sort are carried
//! out and pushes each document through a chain of operators (`chain`); those that must see all of their
//! input first hold it within the query's memory and spill what is beyond (`resources`, `runs`, `sorter`).
//! Semantics are MongoDB's; groups come in the order of their first document unless they were spilled.

mod accumulator;
mod bucket;
mod chain;
mod edit;
mod engine;
mod facet;
mod geo_near;
mod granularity;
mod graph_lookup;
mod group;
mod lookup;
mod optimize;
mod parse;
mod redact;
mod resources;
mod runs;
mod seek;
mod shape;
mod sorter;
mod source;
mod stage;
mod stream;
mod unwind;
mod update_pipeline;
mod window;

#[cfg(test)]
mod aggregate_test;
#[cfg(test)]
mod carry_out_test;
#[cfg(test)]
mod recorded_test;
#[cfg(test)]
mod resources_test;

use bson::{Document, RawDocument, RawDocumentBuf};

use crate::error::Result;
use crate::expr::Bindings;
use crate::filter::Filter;
use crate::guard::Joined;
use crate::op::OpReply;
use crate::planner;
use crate::query::{Budget, Query, exceeded, parse_filter};
use crate::read::Snapshot;
use crate::reader::Emit;
use crate::scan::Scan;
use crate::text;
use crate::value::{check_document, malformed};
use chain::{Flow, Sink};
use engine::Engine;
use stage::Stage;
pub(crate) use update_pipeline::UpdatePipeline;

/// What an aggregation asks for.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Request<'a> {
    pub(crate) env: &'a str,
    pub(crate) collection: &'a str,
    pub(crate) pipeline: &'a [RawDocumentBuf],
    /// Documents of the collection that do not match are to this request as if they did not exist. Empty: all do.
    pub(crate) visible: &'a RawDocument,
    /// What `$sample` draws from.
    pub(crate) seed: u64,
    /// The other collections that it may read and what of them; `None`: all of everything.
    pub(crate) joined: Option<&'a [Joined]>,
}

/// Carries out an aggregation.
pub(crate) fn aggregate(snapshot: &Snapshot<'_>, request: &Request<'_>) -> Result<OpReply> {
    let mut result = Collected::new(snapshot.budget);
    run(snapshot, request, &mut result, false)?;
    Ok(OpReply::Found { documents: result.documents, next: Vec::new() })
}

/// Passes the result of an aggregation to `emit`, whatever its size.
pub(crate) fn stream(snapshot: &Snapshot<'_>, request: &Request<'_>, emit: &mut Emit<'_>) -> Result<()> {
    struct Emitting<'e, 'f>(&'e mut Emit<'f>);
    impl Sink for Emitting<'_, '_> {
        fn take(&mut self, document: &RawDocument) -> Result<Flow> {
            check_document(document)?;
            Ok(if (self.0)(&[], document)? { Flow::More } else { Flow::Enough })
        }
    }
    run(snapshot, request, &mut Emitting(emit), false).map(drop)
}

/// Passes the wanted matches of an unordered scan to `emit` in the query's order, spilling what exceeds the memory.
pub(crate) fn sort_with_spill(scan: &mut Scan<'_>, query: &Query, emit: &mut Emit<'_>) -> Result<()> {
    let resources = resources::Resources::new(scan.budget);
    let mut sorter = sorter::Sorter::new(&resources, query.wanted());
    scan.run(query, &mut |_, document| {
        sorter.push(&query.sort.key(document)?, document.as_bytes())?;
        Ok(true)
    })?;
    let (mut sorted, mut count) = (sorter.finish()?, 0);
    while let Some(document) = sorted.next()? {
        count += 1;
        resources.budget.check_time(count)?;
        if count > query.skip && !emit(&[], RawDocument::from_bytes(document).map_err(malformed)?)? {
            break;
        }
    }
    Ok(())
}

/// Carries out an aggregation and tells how.
pub(crate) fn explain(snapshot: &Snapshot<'_>, request: &Request<'_>) -> Result<Document> {
    let mut result = Collected::new(snapshot.budget);
    let mut plan = run(snapshot, request, &mut result, true)?;
    plan.insert("documentsReturned", result.documents.len() as i64);
    Ok(plan)
}

/// Returns the plan if `explains`, and an empty document otherwise.
fn run(snapshot: &Snapshot<'_>, request: &Request<'_>, sink: &mut dyn Sink, explains: bool) -> Result<Document> {
    let (mut stages, needs_score) = parsed(request.pipeline, snapshot.now_ms)?;
    let collection = snapshot.catalog.require(request.env, request.collection)?;
    let visible = parse_filter(request.visible, snapshot.now_ms)?;
    if snapshot.budget.optimize {
        optimize::optimize_with(&mut stages, &|filter, sort| {
            Query::by_filter(visible.clone().and(filter)).is_ok_and(|mut query| {
                query.set_sort(sort);
                planner::has_order(snapshot, collection, &query)
            })
        });
    }
    let engine = Engine::new(snapshot, request, explains)?;
    engine.run_outermost(collection, (&stages, needs_score), visible, sink)
}

/// Refuses a pipeline that is wrong whatever the database holds.
pub(crate) fn check(pipeline: &[RawDocumentBuf], now_ms: i64) -> Result<()> {
    parsed(pipeline, now_ms).map(drop)
}

/// The stages, and whether they read the text score. `$let` and `$collation` of a first `$match` apply to all of them.
fn parsed(pipeline: &[RawDocumentBuf], now_ms: i64) -> Result<(Vec<Stage>, bool)> {
    let scored = text::with_score_field(pipeline)?;
    let pipeline = scored.as_deref().unwrap_or(pipeline);
    let first = pipeline.first().and_then(|stage| stage.get_document("$match").ok());
    let has = |filter: &RawDocument, name| filter.get(name).is_ok_and(|value| value.is_some());
    let options = match first.filter(|first| has(first, "$let") || has(first, "$collation")) {
        Some(first) => parse_filter(first, now_ms)?,
        None => Filter::everything(),
    };
    crate::filter::check_references(options.variables(), pipeline.iter().map(AsRef::as_ref))?;
    let bindings = Bindings { now_ms, variables: options.variables(), parts: false };
    let mut stages = parse::Parser::new(bindings).pipeline(pipeline)?;
    if options.is_collated() {
        collate(&mut stages);
    }
    Ok((stages, scored.is_some()))
}

fn collate(stages: &mut [Stage]) {
    for stage in stages {
        match stage {
            Stage::Sort(sort, _) => *sort = std::mem::take(sort).collated(),
            Stage::Facet(facets) => facets.iter_mut().for_each(|(_, inner)| collate(inner)),
            _ => {}
        }
    }
}

/// A result that is returned in one piece.
struct Collected<'a> {
    budget: &'a Budget<'a>,
    bytes: usize,
    documents: Vec<RawDocumentBuf>,
}

impl<'a> Collected<'a> {
    fn new(budget: &'a Budget<'a>) -> Self {
        Self { budget, bytes: 0, documents: Vec::new() }
    }
}

impl Sink for Collected<'_> {
    fn take(&mut self, document: &RawDocument) -> Result<Flow> {
        if self.documents.len() as u64 >= self.budget.result_documents_max {
            let limit = format!("the limit of {} documents in a result", self.budget.result_documents_max);
            return Err(exceeded(&limit, "add a '$limit' or '$group' stage, or use a cursor"));
        }
        // Stages may nest documents deeper than any stored one.
        check_document(document)?;
        self.bytes += document.as_bytes().len();
        if self.bytes > self.budget.result_bytes_max {
            let limit = format!("the limit of {} bytes in a result", self.budget.result_bytes_max);
            return Err(exceeded(&limit, "add a '$limit' or '$project' stage"));
        }
        self.documents.push(document.to_owned());
        Ok(Flow::More)
    }
}
