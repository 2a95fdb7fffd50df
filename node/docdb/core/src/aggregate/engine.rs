//! Executes the pipelines of one request: pushes the documents of a source through the operators of the stages.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, HashMap};

use bson::{Document, RawBsonRef, RawDocument, doc};

use super::Request;
use super::bucket::Bucketing;
use super::chain::{Chain, Flow, Link, Sink};
use super::facet::{Faceting, Uniting};
use super::graph_lookup::Exploring;
use super::group::Grouping;
use super::lookup::LookingUp;
use super::redact::Redacting;
use super::resources::Resources;
use super::shape::Shaping;
use super::source::{self, Source};
use super::stage::Stage;
use super::stream::{Counting, Limiting, Matching, Replacing, Sampling, Skipping, Sorting, next_random};
use super::unwind::Unwinding;
use super::window::Windowing;
use crate::advice;
use crate::catalog::Collection;
use crate::error::{Error, Result};
use crate::explain;
use crate::filter::Filter;
use crate::guard::{Joined, denied};
use crate::planner::{self, Plan};
use crate::query::{Query, parse_filter};
use crate::read::Snapshot;
use crate::sample;
use crate::scan::{Effort, Scan};
use crate::value::Path;

/// Carries out the pipelines of one request.
pub(super) struct Engine<'a> {
    snapshot: &'a Snapshot<'a>,
    env: &'a str,
    resources: Resources<'a>,
    random: Cell<u64>,
    /// Documents examined by all pipelines of the request.
    examined: Cell<u64>,
    /// What may be seen of each collection that is joined; `None`: everything of all.
    visible: Option<HashMap<&'a str, Filter>>,
    /// For `explain`: the plan, the number of runs and the effort of joins, by collection and index.
    joins: Option<RefCell<Joins>>,
}

type Joins = BTreeMap<(String, Option<usize>), (Document, u64, Effort)>;

impl<'a> Engine<'a> {
    pub(super) fn new(snapshot: &'a Snapshot<'a>, request: &Request<'a>, explains: bool) -> Result<Self> {
        let parse = |joined: &'a Joined| {
            let filter = parse_filter(&joined.visible, snapshot.now_ms)?;
            Ok::<_, Error>((joined.collection.as_str(), filter))
        };
        let visible = request.joined.map(|joined| joined.iter().map(parse).collect());
        Ok(Self {
            snapshot,
            env: request.env,
            resources: Resources::new(snapshot.budget),
            random: Cell::new(request.seed),
            examined: Cell::new(0),
            visible: visible.transpose()?,
            joins: explains.then(RefCell::default),
        })
    }

    pub(super) fn resources(&self) -> &Resources<'a> {
        &self.resources
    }

    pub(super) fn now_ms(&self) -> i64 {
        self.snapshot.now_ms
    }

    /// A joined collection. One that does not exist is empty, except for an end user, because it has no rules.
    pub(super) fn collection(&self, name: &str) -> Result<Option<&Collection>> {
        let catalog = self.snapshot.catalog;
        match self.visible {
            Some(_) => Ok(Some(catalog.require(self.env, name)?)),
            None => Ok(catalog.get(self.env, name).map(AsRef::as_ref)),
        }
    }

    /// Pushes the result of a pipeline over a collection that is joined, of which only documents that satisfy
    /// `filter` and may be seen take part.
    pub(super) fn run(
        &self,
        collection: Option<&Collection>,
        stages: &[Stage],
        filter: Option<Filter>,
        sink: &mut dyn Sink,
    ) -> Result<()> {
        let Some(collection) = collection else {
            return Chain::new(&mut self.links(stages)?, sink).finish();
        };
        let filter = match &self.visible {
            None => filter,
            Some(visible) => {
                let what = "this aggregation to join that collection";
                let visible = visible.get(&*collection.name).cloned();
                let visible = visible.ok_or_else(|| denied(what, &collection.name))?;
                // First, so that no condition of the request is evaluated on what it cannot see.
                Some(match filter {
                    Some(filter) => visible.and(filter),
                    None => visible,
                })
            }
        };
        let filter = filter.unwrap_or_else(Filter::everything);
        let (source, _) = self.execute(collection, (stages, false), filter, sink)?;
        if let (Some(joins), Source::Scan(scan, _)) = (&self.joins, &source) {
            note_join(&mut joins.borrow_mut(), collection, &scan.plan, scan.effort);
        }
        Ok(())
    }

    /// Pushes the documents that have `value` at `path`, if [`planner::equal`] has a plan and the whole collection may be seen.
    /// Returns whether it has.
    pub(super) fn run_equal(
        &self,
        collection: &Collection,
        path: &Path,
        value: RawBsonRef<'_>,
        sink: &mut dyn Sink,
    ) -> Result<bool> {
        let is_open = self.visible.as_ref().is_none_or(|all| all.get(&*collection.name).is_some_and(Filter::is_empty));
        if !is_open || !self.snapshot.budget.optimize {
            return Ok(false);
        }
        let Some(plan) = planner::equal(collection, path, value)? else {
            return Ok(false);
        };
        let query = Query::by_filter(Filter::everything())?;
        let mut scan = Scan::new(self.snapshot, collection, plan, &query);
        self.run_scan(&mut scan, &query, &mut |document| Ok(sink.take(document)? == Flow::More))?;
        if let Some(joins) = &self.joins {
            note_join(&mut joins.borrow_mut(), collection, &scan.plan, scan.effort);
        }
        Ok(true)
    }

    /// Pushes a whole collection, because it has no index for filters like `join`.
    pub(super) fn read_for_join(
        &self,
        collection: &Collection,
        join: Result<Filter>,
        sink: &mut dyn Sink,
    ) -> Result<()> {
        let examined = || self.snapshot.budget.examined.get().documents;
        let before = examined();
        // The scan's own finding is discarded, since it knows nothing of the join.
        let outcome = self.snapshot.budget.advisor.ignore(|| self.run(Some(collection), &[], None, sink));
        if let Ok(query) = join.and_then(Query::by_filter) {
            let read = (&query, examined() - before);
            advice::note_join(self.snapshot, collection, read, outcome.as_ref().err());
        }
        outcome
    }

    /// Runs the pipeline of the request itself. Returns its plan if the engine explains, and else an empty document.
    pub(super) fn run_outermost(
        &self,
        collection: &Collection,
        stages: (&[Stage], bool),
        filter: Filter,
        sink: &mut dyn Sink,
    ) -> Result<Document> {
        let before = self.snapshot.budget.examined.get();
        let (source, links) = self.execute(collection, stages, filter, sink)?;
        let Some(joins) = &self.joins else {
            return Ok(Document::new());
        };
        let mut plan = match &source {
            Source::Scan(scan, query) => explain::plan(scan, query),
            Source::StoredCount(documents) => explain::stored_count(*documents),
            Source::Sample { size, .. } => explain::without_scan("random cursor", *size),
        };
        let after = self.snapshot.budget.examined.get();
        plan.insert("keysExamined", (after.keys - before.keys) as i64);
        plan.insert("documentsExamined", (after.documents - before.documents) as i64);
        let stages = links.iter().map(|link| doc! { "stage": link.name, "documentsIn": link.taken as i64 });
        plan.insert("stages", stages.collect::<Vec<_>>());
        let joins = joins.take().into_values().map(|(mut join, runs, effort)| {
            join.insert("runs", runs as i64);
            join.insert("keysExamined", effort.keys_examined as i64);
            join.insert("documentsExamined", effort.documents_examined as i64);
            join
        });
        plan.insert("joins", joins.collect::<Vec<_>>());
        plan.insert("spilledBytes", self.resources.spilled_bytes() as i64);
        Ok(plan)
    }

    fn execute<'p>(
        &'p self,
        collection: &'p Collection,
        (stages, needs_score): (&'p [Stage], bool),
        filter: Filter,
        sink: &mut dyn Sink,
    ) -> Result<(Source<'p>, Vec<Link<'p>>)> {
        let (mut source, mut links, rest) =
            source::plan(self.snapshot, collection, (stages, needs_score), filter, self.examined.get())?;
        links.extend(self.links(rest)?);
        let mut chain = Chain::new(&mut links, sink);
        let mut push = |document: &RawDocument| Ok(chain.push(document)? == Flow::More);
        match &mut source {
            Source::Scan(scan, query) => self.run_scan(scan, query, &mut push)?,
            Source::StoredCount(_) => {}
            Source::Sample { size, documents } => {
                let mut state = self.next_seed();
                let mut random = || next_random(&mut state);
                sample::draw(self.snapshot, collection, (*size, *documents), &mut random, &mut push)?;
            }
        }
        chain.finish()?;
        Ok((source, links))
    }

    /// Pushes the matches of a scan, unless it has counted them, and charges its documents to the request.
    fn run_scan(
        &self,
        scan: &mut Scan<'_>,
        query: &Query,
        push: &mut dyn FnMut(&RawDocument) -> Result<bool>,
    ) -> Result<()> {
        if !query.is_count {
            scan.examined_before = self.examined.get();
            scan.run(query, &mut |_, document| push(document))?;
        }
        self.examined.set(self.examined.get() + scan.effort.documents_examined);
        Ok(())
    }

    fn next_seed(&self) -> u64 {
        let mut random = self.random.get();
        let seed = next_random(&mut random);
        self.random.set(random);
        seed
    }

    /// The operators of some stages.
    pub(super) fn links<'p>(&'p self, stages: &'p [Stage]) -> Result<Vec<Link<'p>>> {
        stages.iter().map(|stage| self.link(stage)).collect()
    }

    fn link<'p>(&'p self, stage: &'p Stage) -> Result<Link<'p>> {
        let (name, resources) = (stage.name(), &self.resources);
        Ok(match stage {
            Stage::Match(filter) => Link::new(name, Matching(filter)),
            Stage::GeoNear(_) => {
                return Err(Error::internal("'$geoNear' is not the first stage"));
            }
            Stage::Shape(shape) => Link::new(name, Shaping::new(shape)),
            Stage::Unwind(unwind) => Link::new(name, Unwinding::new(unwind)),
            Stage::ReplaceRoot(root) => Link::new(name, Replacing(root)),
            Stage::Limit(limit) => Link::new(name, Limiting(*limit)),
            Stage::Skip(count) => Link::new(name, Skipping(*count)),
            Stage::Sort(sort, limit) => Link::new(name, Sorting::new(sort, *limit, resources)),
            Stage::Group(group) => Link::new(name, Grouping::new(group, resources)),
            Stage::BucketAuto(buckets) => Link::new(name, Bucketing::new(buckets, resources)),
            Stage::Window(window) => Link::new(name, Windowing::new(window, resources)),
            Stage::Count(field) => Link::new(name, Counting::new(field)),
            Stage::Sample(size) => Link::new(name, Sampling::new(*size, self.next_seed(), resources)),
            Stage::Facet(facets) => Link::new(name, Faceting::new(facets, self)?),
            Stage::Lookup(lookup) => Link::new(name, LookingUp::new(lookup, self)?),
            Stage::UnionWith(collection, stages) => Link::new(name, Uniting::new(collection, stages, self)),
            Stage::GraphLookup(lookup) => Link::new(name, Exploring::new(lookup, self)?),
            Stage::Redact(expression) => Link::new(name, Redacting::new(expression)),
        })
    }
}

fn note_join(joins: &mut Joins, collection: &Collection, plan: &Plan, effort: Effort) {
    let key = (collection.name.to_string(), plan.access.index());
    let (_, runs, total) = joins.entry(key).or_insert_with(|| {
        let mut join = doc! { "collection": &*collection.name };
        join.extend(explain::describe_access(collection, &plan.access));
        (join, 0, Effort::default())
    });
    *runs += 1;
    total.keys_examined += effort.keys_examined;
    total.documents_examined += effort.documents_examined;
}
