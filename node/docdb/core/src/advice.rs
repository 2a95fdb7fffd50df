//! The index advisor. It measures the work that scans waste, and names the index that would save it.
//!
//! Every query ends in a scan, so one place covers finds, counts, the searches of writes, pipelines and joins. Findings are
//! collected in the [`Budget`](crate::Budget) of the read.

mod design;
#[cfg(test)]
mod tests;

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use bson::{Document, doc};

use crate::automatic::describe;
use crate::catalog::Collection;
use crate::error::{Error, ErrorCode};
use crate::filter::Interval;
use crate::op::IndexField;
use crate::planner::{Access, FETCH_COST, SCAN_COST};
use crate::query::Query;
use crate::read::Snapshot;
use crate::scan::Scan;
use crate::state::load_tally;
use design::Situation;
pub use design::is_id;

/// Building an index costs as much as this many scans of its collection.
pub const BUILD_COST: u64 = 5;

/// A scan is wasteful if it costs this multiple of what the best index would.
const WASTE_FACTOR: u64 = 4;
/// Scans that cost less than reading this many documents are ignored, except by Explain.
const DOCUMENTS_MIN: u64 = 100;
const FINDINGS_MAX: usize = 8;

/// A scan that was wasteful or did not finish.
#[derive(Debug, Clone, PartialEq)]
pub struct Finding {
    /// The name of its collection.
    pub collection: Arc<str>,
    /// Unique in the group.
    pub collection_id: u64,
    /// The size of the collection.
    pub documents: u64,
    /// The avoidable work, in documents of a collection scan.
    pub wasted: u64,
    /// Whether its time or its budget stopped it.
    pub is_cut_off: bool,
    /// What would help.
    pub advice: Advice,
}

/// What would make a query cheap.
#[derive(Debug, Clone, PartialEq)]
pub enum Advice {
    /// These indexes; an `$or` needs one for each branch.
    Create(Vec<Vec<IndexField>>),
    /// The index with this name, once it is built.
    Building(String),
    /// The automatic index with this name fits the query, but the planner did not take it.
    Unused(String),
    /// No further index.
    Nothing,
}

/// Collects the findings of scans. Those with equal advice are summed.
#[derive(Default)]
pub struct Advisor {
    findings: RefCell<Vec<Finding>>,
    /// Explain advises on small collections too.
    reports_all: Cell<bool>,
}

impl Advisor {
    /// Removes and returns the findings so far.
    pub fn take(&self) -> Vec<Finding> {
        self.findings.take()
    }

    /// Runs `work`, and discards the findings of its scans.
    pub(crate) fn ignore<T>(&self, work: impl FnOnce() -> T) -> T {
        self.collect_apart(false, work).0
    }

    /// Runs `work`, and describes the indexes that its scans lack. They cause no automatic index.
    pub(crate) fn suggest<T>(&self, work: impl FnOnce() -> T) -> (T, Vec<Document>) {
        let (result, findings) = self.collect_apart(true, work);
        let mut suggested = Vec::new();
        for finding in findings {
            if let Advice::Create(indexes) = &finding.advice {
                suggested.extend(indexes.iter().map(|fields| {
                    doc! { "collection": &*finding.collection, "fields": describe::fields(fields) }
                }));
            }
        }
        (result, suggested)
    }

    fn collect_apart<T>(&self, reports_all: bool, work: impl FnOnce() -> T) -> (T, Vec<Finding>) {
        let (earlier, reported_all) = (self.take(), self.reports_all.replace(reports_all));
        let result = work();
        self.reports_all.set(reported_all);
        (result, self.findings.replace(earlier))
    }
}

/// Describes the geospatial index that a scan lacks. Such an index refuses some documents, so it is never automatic.
pub(crate) fn geo_index(scan: &Scan<'_>, query: &Query) -> Option<Document> {
    let mut paths = query.filter.compared_paths(design::PATHS_MAX).into_iter();
    let path = paths.find(|path| !query.filter.geo_constraints(path).iter().any(Interval::is_all))?;
    let mut indexes = scan.collection.indexes.iter();
    let exists = indexes.any(|it| it.geo_field().is_some_and(|at| it.spec.fields[at].path == path));
    let field = doc! { "path": path, "direction": "2dsphere" };
    (!exists && matches!(scan.plan.access, Access::Collection { .. }))
        .then(|| doc! { "collection": &*scan.collection.name, "fields": [field] })
}

/// Records a scan that has ended, with its error if it failed.
pub(crate) fn note_scan(scan: &Scan<'_>, query: &Query, error: Option<&Error>) {
    let (effort, plan) = (scan.effort, &scan.plan);
    let document_cost = match plan.access {
        Access::Nothing | Access::Ids(_) => return,
        Access::Collection { .. } => SCAN_COST,
        _ => FETCH_COST,
    };
    let spent = effort.keys_examined + effort.documents_examined * document_cost;
    let needed = effort.documents_matched.min(query.wanted().unwrap_or(u64::MAX));
    let least = needed * if query.is_count { 1 } else { 1 + FETCH_COST };
    let situation = Situation { collection: scan.collection, query, plan: Some(plan), now_ms: scan.now_ms };
    note(&scan.budget.advisor, scan.view, &situation, (spent, least), error);
}

/// Records that a join has read `documents` documents to answer queries like `query`.
pub(crate) fn note_join(
    snapshot: &Snapshot<'_>,
    collection: &Collection,
    (query, documents): (&Query, u64),
    error: Option<&Error>,
) {
    let situation = Situation { collection, query, plan: None, now_ms: snapshot.now_ms };
    note(&snapshot.budget.advisor, snapshot.view, &situation, (documents * SCAN_COST, 0), error);
}

fn note(
    advisor: &Advisor,
    view: &dyn crate::kv::View,
    situation: &Situation<'_>,
    (spent, least): (u64, u64),
    error: Option<&Error>,
) {
    let collection = situation.collection;
    if !collection.belongs_to_app() {
        return;
    }
    let is_cut_off = error.is_some_and(|error| error.code == ErrorCode::ExceedBudget);
    let sorts = situation.plan.is_some_and(|plan| !plan.ordered);
    // A sort would have had to read the rest too.
    let is_wasteful = spent >= least * WASTE_FACTOR || (is_cut_off && sorts);
    let is_large = spent >= DOCUMENTS_MIN * SCAN_COST;
    let has_index = situation.plan.is_some_and(|it| it.access.index().is_some());
    let advice = if (advisor.reports_all.get() && !has_index) || (is_large && is_wasteful) {
        situation.advice()
    } else if is_large && is_cut_off {
        Advice::Nothing
    } else {
        return;
    };
    let (mut findings, wasted) = (advisor.findings.borrow_mut(), spent.saturating_sub(least) / SCAN_COST);
    let is_same = |it: &&mut Finding| it.collection_id == collection.id.0 && it.advice == advice;
    if let Some(known) = findings.iter_mut().find(is_same) {
        known.wasted += wasted;
        known.is_cut_off |= is_cut_off;
    } else if findings.len() < FINDINGS_MAX {
        findings.push(Finding {
            collection: collection.name.clone(),
            collection_id: collection.id.0,
            documents: load_tally(view, collection.id).map_or(0, |tally| tally.documents),
            wasted,
            is_cut_off,
            advice,
        });
    }
}
