//! Expensive queries, grouped by form. Checking a cheap query takes a few nanoseconds. Query values are never retained.

use std::time::Duration;

use bson::{RawDocument, RawDocumentBuf};
use parking_lot::Mutex;
use prost::Message as _;
use yunbase_base::audit::record::bounded;
use yunbase_base::call::is_system;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::ids::BACKUP_REQUEST_ID;
use yunbase_docdb_core::advice::{Advice, Finding};
use yunbase_docdb_core::manage;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_docdb_core::{Database, Error, Examined, WritePlan};
use yunbase_net::peer_proto::CostlyQueriesRequest;
use yunbase_protocol::proto::SlowQuery;
use yunbase_server_proto::{AdvisedQuery, SuggestedIndex};

use crate::limits::{
    FORM_BYTES_MAX, QUERIES_MAX, QUERY_LIFE_MS, REQUEST_ID_BYTES_MAX, SLOW_QUERY, WASTE_FACTOR, WASTED_MIN,
};
use crate::{InsightPeers, Recorder, form};

/// Suggested indexes of one form.
const SUGGESTIONS_MAX: usize = 8;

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
        Some(Self { operation, collection: op.collection()?, by, sort })
    }

    /// `None` unless the write searches for its documents.
    fn of_write(plan: &'a WritePlan) -> Option<Self> {
        let search = plan.search()?;
        Some(Self {
            operation: if search.removes { "remove" } else { "update" },
            collection: search.collection,
            by: Criteria::Filter(search.filter),
            sort: search.sort,
        })
    }

    fn form(&self) -> String {
        match self.by {
            Criteria::Filter(filter) => form::of_filter(filter),
            Criteria::Pipeline(stages) => form::of_pipeline(stages),
        }
    }

    fn cause(&self) -> String {
        let (operation, form) = (self.operation, self.form());
        match self.sort.map(form::of_sort).filter(|sort| !sort.is_empty()) {
            Some(sort) => format!("{operation} {form} sort {sort}"),
            None => format!("{operation} {form}"),
        }
    }
}

/// Describes a read without its values, such as `find {"openid":"?"} sort {"at":-1}`.
pub fn cause_of_read(op: &Op) -> String {
    QueryParts::by(op).map_or_else(|| "read".to_owned(), |parts| parts.cause())
}

/// Describes the search of a write without its values.
pub fn cause_of_write(plan: &WritePlan) -> String {
    QueryParts::of_write(plan).map_or_else(|| "write".to_owned(), |parts| parts.cause())
}

/// Whether a query is the node's own, which an app cannot tune. Restores and drills work in hidden areas.
pub(crate) fn is_internal(env: &str, collection: &str, request_id: &str) -> bool {
    env == CLUSTER_ENV || manage::owner_of(env).is_some() || is_system(collection) || request_id == BACKUP_REQUEST_ID
}

/// The queries of one form.
#[derive(Clone, PartialEq, prost::Message)]
struct Entry {
    #[prost(message, required, tag = "1")]
    query: SlowQuery,
    #[prost(message, repeated, tag = "2")]
    suggested_indexes: Vec<SuggestedIndex>,
}

/// What a node reports to another. Tag 1 is reserved.
#[derive(prost::Message)]
pub(crate) struct Report {
    #[prost(message, repeated, tag = "2")]
    entries: Vec<Entry>,
}

/// The costly queries of a node.
#[derive(Default)]
pub struct CostlyQueries(Mutex<Vec<Entry>>);

impl CostlyQueries {
    /// Records a finished read, with the advisor's findings.
    pub fn read(&self, ran: &Ran<'_>, op: &Op, outcome: &Result<OpReply, Error>, findings: &[Finding]) {
        if let Some(parts) = QueryParts::by(op) {
            self.note(ran, &parts, outcome.as_ref().map_or(0, found), findings);
        }
    }

    /// Records a write whose search found `changed` documents.
    pub fn write(&self, ran: &Ran<'_>, plan: &WritePlan, changed: u64, findings: &[Finding]) {
        if let Some(parts) = QueryParts::of_write(plan) {
            self.note(ran, &parts, changed, findings);
        }
    }

    fn note(&self, ran: &Ran<'_>, parts: &QueryParts<'_>, returned: u64, findings: &[Finding]) {
        let examined = ran.examined.keys.max(ran.examined.documents);
        // Aggregations normally reduce many documents to a few.
        let is_wasteful =
            parts.operation != "aggregate" && examined >= WASTED_MIN && examined / WASTE_FACTOR >= returned.max(1);
        let lacks_index = findings.iter().any(|finding| {
            matches!(finding.advice, Advice::Create(_)) && (finding.wasted >= WASTED_MIN || finding.is_cut_off)
        });
        let is_costly = ran.took >= SLOW_QUERY || is_wasteful || lacks_index;
        if !is_costly || is_internal(ran.env, parts.collection, ran.request_id) {
            return;
        }
        let index = ran.examined.index;
        let index = index.and_then(|index| ran.database.index_name(ran.env, parts.collection, index));
        let took_us = u64::try_from(ran.took.as_micros()).unwrap_or(u64::MAX);
        let query = SlowQuery {
            env: ran.env.to_owned(),
            collection: parts.collection.to_owned(),
            operation: parts.operation.to_owned(),
            form: parts.form(),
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
        let entry = Entry { query, suggested_indexes: suggestions(findings) };
        let mut queries = self.0.lock();
        add(&mut queries, entry);
        if queries.len() > QUERIES_MAX {
            evict(&mut queries, ran.at_ms);
        }
    }

    /// Forgets the queries of environments that do not exist, so that a successor of the same name does not show them.
    pub(crate) fn retain(&self, exists: impl Fn(&str) -> bool) {
        self.0.lock().retain(|entry| exists(&entry.query.env));
    }

    /// Those of an environment, or all if `env` is empty.
    pub fn of(&self, env: &str, now_ms: i64) -> Vec<SlowQuery> {
        self.report(env, now_ms).entries.into_iter().map(|entry| entry.query).collect()
    }

    pub(crate) fn report(&self, env: &str, now_ms: i64) -> Report {
        let all = self.0.lock();
        let matching = all.iter().filter(|Entry { query, .. }| {
            (env.is_empty() || query.env == env) && query.last_at_ms > now_ms - QUERY_LIFE_MS
        });
        Report { entries: matching.cloned().collect() }
    }
}

fn suggestions(findings: &[Finding]) -> Vec<SuggestedIndex> {
    let mut suggested = Vec::new();
    for finding in findings {
        let Advice::Create(indexes) = &finding.advice else {
            continue;
        };
        for fields in indexes {
            let index = SuggestedIndex { collection: finding.collection.to_string(), keys: form::of_index(fields) };
            if index.keys.len() <= FORM_BYTES_MAX && !suggested.contains(&index) {
                suggested.push(index);
            }
        }
    }
    suggested.truncate(SUGGESTIONS_MAX);
    suggested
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
fn evict(queries: &mut Vec<Entry>, now_ms: i64) {
    queries.retain(|entry| entry.query.last_at_ms > now_ms - QUERY_LIFE_MS);
    if queries.len() > QUERIES_MAX {
        let known = queries.iter().take(QUERIES_MAX).enumerate();
        if let Some((least, _)) = known.min_by_key(|(_, entry)| entry.query.total_us) {
            queries.remove(least);
        }
    }
}

/// Adds a query to those of its form.
fn add(queries: &mut Vec<Entry>, entry: Entry) {
    let is_same = |known: &SlowQuery, query: &SlowQuery| {
        known.form == query.form
            && known.collection == query.collection
            && known.operation == query.operation
            && known.sort == query.sort
            && known.env == query.env
    };
    let Some(same) = queries.iter_mut().find(|one| is_same(&one.query, &entry.query)) else {
        queries.push(entry);
        return;
    };
    let (known, query) = (&mut same.query, entry.query);
    known.count += query.count;
    known.total_us += query.total_us;
    known.max_us = known.max_us.max(query.max_us);
    if query.last_at_ms >= known.last_at_ms {
        known.last_at_ms = query.last_at_ms;
        known.last_request_id = query.last_request_id;
        known.index = query.index;
        known.examined = query.examined;
        known.returned = query.returned;
        same.suggested_indexes = entry.suggested_indexes;
    }
}

/// Merges the reports of several nodes: queries grouped by form, the costliest first.
pub fn together(reports: impl IntoIterator<Item = SlowQuery>, limit: usize) -> Vec<SlowQuery> {
    let merged = merge(reports.into_iter().map(|query| Entry { query, suggested_indexes: Vec::new() }), limit);
    merged.into_iter().map(|entry| entry.query).collect()
}

/// The costliest queries of this node and of the others that respond, in `env` or, if it is empty, in all environments.
pub async fn of_cluster(
    recorder: &Recorder,
    peers: &InsightPeers,
    env: &str,
    now_ms: i64,
    limit: usize,
) -> Vec<AdvisedQuery> {
    let responses = peers.ask(|mut peer| {
        let env = env.to_owned();
        async move { peer.costly_queries(CostlyQueriesRequest { env }).await }
    });
    let entries = responses
        .await
        .into_iter()
        .filter_map(|(_, response)| Report::decode(response.answer).ok())
        .chain([recorder.queries.report(env, now_ms)])
        .flat_map(|report| report.entries);
    let advised = merge(entries, limit)
        .into_iter()
        .map(|entry| AdvisedQuery { query: Some(entry.query), suggested_indexes: entry.suggested_indexes });
    advised.collect()
}

fn merge(reports: impl Iterator<Item = Entry>, limit: usize) -> Vec<Entry> {
    let mut queries = Vec::new();
    for query in reports {
        add(&mut queries, query);
    }
    queries.sort_by_key(|entry| std::cmp::Reverse(entry.query.total_us));
    queries.truncate(limit);
    queries
}

#[cfg(test)]
mod tests;
