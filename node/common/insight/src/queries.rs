//! Expensive queries, grouped by form. Checking a cheap query takes a few nanoseconds. Query values are never retained.

use std::time::Duration;

use bson::{RawDocument, RawDocumentBuf};
use parking_lot::Mutex;
use yunbase_base::audit::record::bounded;
use yunbase_base::call::is_system;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::ids::BACKUP_REQUEST_ID;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_docdb_core::{Database, Error, Examined, WritePlan};
use yunbase_protocol::proto::SlowQuery;

use crate::form;
use crate::limits::{
    QUERIES_MAX, QUERY_LIFE_MS, REQUEST_ID_BYTES_MAX, SLOW_QUERY, WASTE_FACTOR, WASTED_MIN,
};

/// A query that this node has executed.
pub struct Ran<'a> {
    /// The database that ran it.
    pub database: &'a Database,
    /// Its environment.
    pub env: &'a str,
    /// Its request id.
    pub request_id: &'a str,
    /// When it began, in milliseconds since 1970.
    pub at_ms: i64,
    /// How long it ran.
    pub took: Duration,
    /// The keys and documents that it read.
    pub examined: Examined,
}

/// The parts of a query.
struct QueryParts<'a> {
    operation: &'static str,
    collection: &'a str,
    by: Criteria<'a>,
    sort: Option<&'a RawDocument>,
}

enum Criteria<'a> {
    Filter(&'a RawDocument),
    Pipeline(&'a [RawDocumentBuf]),
}

impl<'a> QueryParts<'a> {
    /// `None` unless a query.
    fn by(op: &'a Op) -> Option<Self> {
        let (operation, by, sort) = match op {
            Op::Find { find, .. } => {
                let filter = Criteria::Filter(&find.filter);
                ("find", filter, Some(&*find.sort))
            }
            Op::Count { filter, .. } => ("count", Criteria::Filter(filter), None),
            Op::Aggregate { pipeline, .. } => ("aggregate", Criteria::Pipeline(pipeline), None),
            Op::Guarded { op, .. } | Op::GuardedJoin { op, .. } | Op::Positioned(op) => {
                return Self::by(op);
            }
            _ => return None,
        };
        Some(Self {
            operation,
            collection: op.collection()?,
            by,
            sort,
        })
    }
}

/// The costly queries of a node.
#[derive(Default)]
pub struct CostlyQueries(Mutex<Vec<SlowQuery>>);

impl CostlyQueries {
    /// Records a finished read.
    pub fn read(&self, ran: &Ran<'_>, op: &Op, outcome: &Result<OpReply, Error>) {
        let returned = outcome.as_ref().map_or(0, found);
        let Some(parts) = QueryParts::by(op) else {
            return;
        };
        self.note(ran, &parts, returned);
    }

    /// Records a write whose search found `changed` documents.
    pub fn write(&self, ran: &Ran<'_>, plan: &WritePlan, changed: u64) {
        let Some(search) = plan.search() else {
            return;
        };
        let parts = QueryParts {
            operation: if search.removes { "remove" } else { "update" },
            collection: search.collection,
            by: Criteria::Filter(search.filter),
            sort: search.sort,
        };
        self.note(ran, &parts, changed);
    }

    fn note(&self, ran: &Ran<'_>, parts: &QueryParts<'_>, returned: u64) {
        let examined = ran.examined.keys.max(ran.examined.documents);
        // Aggregations normally reduce many documents to a few.
        let is_wasteful = parts.operation != "aggregate"
            && examined >= WASTED_MIN
            && examined / WASTE_FACTOR >= returned.max(1);
        // Apps cannot tune internal queries.
        let is_internal = ran.env == CLUSTER_ENV
            || is_system(parts.collection)
            || ran.request_id == BACKUP_REQUEST_ID;
        if ran.took < SLOW_QUERY && !is_wasteful || is_internal {
            return;
        }
        let index = ran.examined.index;
        let index =
            index.and_then(|index| ran.database.index_name(ran.env, parts.collection, index));
        let took_us = u64::try_from(ran.took.as_micros()).unwrap_or(u64::MAX);
        let query = SlowQuery {
            env: ran.env.to_owned(),
            collection: parts.collection.to_owned(),
            operation: parts.operation.to_owned(),
            form: match parts.by {
                Criteria::Filter(filter) => form::of_filter(filter),
                Criteria::Pipeline(stages) => form::of_pipeline(stages),
            },
            index: index.unwrap_or_default(),
            count: 1,
            total_us: took_us,
            max_us: took_us,
            examined,
            returned,
            last_at_ms: ran.at_ms,
            last_request_id: bounded(ran.request_id, REQUEST_ID_BYTES_MAX),
            sort: parts.sort.map(form::of_sort).unwrap_or_default(),
        };
        let mut queries = self.0.lock();
        add(&mut queries, query);
        if queries.len() > QUERIES_MAX {
            evict(&mut queries, ran.at_ms);
        }
    }

    /// Forgets the queries of environments that do not exist, so that a successor of the same name does not show them.
    pub(crate) fn retain(&self, exists: impl Fn(&str) -> bool) {
        self.0.lock().retain(|query| exists(&query.env));
    }

    /// Those of an environment, or all if `env` is empty.
    pub fn of(&self, env: &str, now_ms: i64) -> Vec<SlowQuery> {
        let queries = self.0.lock();
        let matching = queries.iter().filter(|query| {
            (env.is_empty() || query.env == env) && query.last_at_ms > now_ms - QUERY_LIFE_MS
        });
        matching.cloned().collect()
    }
}

/// Documents that a read has found.
fn found(reply: &OpReply) -> u64 {
    match reply {
        OpReply::Found { documents, .. } => documents.len() as u64,
        OpReply::Counted { count } => *count,
        OpReply::Positioned { reply, .. } => found(reply),
        _ => 0,
    }
}

/// Evicts expired forms, or else the least costly one. The last entry is new and is kept.
fn evict(queries: &mut Vec<SlowQuery>, now_ms: i64) {
    queries.retain(|query| query.last_at_ms > now_ms - QUERY_LIFE_MS);
    if queries.len() > QUERIES_MAX {
        let known = queries.iter().take(QUERIES_MAX).enumerate();
        if let Some((least, _)) = known.min_by_key(|(_, query)| query.total_us) {
            queries.remove(least);
        }
    }
}

/// Adds a query to those of its form.
fn add(queries: &mut Vec<SlowQuery>, query: SlowQuery) {
    let is_same = |known: &&mut SlowQuery| {
        known.form == query.form
            && known.collection == query.collection
            && known.operation == query.operation
            && known.sort == query.sort
            && known.env == query.env
    };
    let Some(known) = queries.iter_mut().find(is_same) else {
        queries.push(query);
        return;
    };
    known.count += query.count;
    known.total_us += query.total_us;
    known.max_us = known.max_us.max(query.max_us);
    if query.last_at_ms >= known.last_at_ms {
        known.last_at_ms = query.last_at_ms;
        known.last_request_id = query.last_request_id;
        known.index = query.index;
        known.examined = query.examined;
        known.returned = query.returned;
    }
}

/// Merges the reports of several nodes: queries grouped by form, the costliest first.
pub fn together(reports: impl IntoIterator<Item = SlowQuery>, limit: usize) -> Vec<SlowQuery> {
    let mut queries = Vec::new();
    for query in reports {
        add(&mut queries, query);
    }
    queries.sort_by_key(|query| std::cmp::Reverse(query.total_us));
    queries.truncate(limit);
    queries
}

#[cfg(test)]
mod tests;
