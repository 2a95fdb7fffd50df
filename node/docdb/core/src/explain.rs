//! How a query is carried out, as a document: the plan, its bounds in readable form, what it examined,
//! and the plans that were not taken.

use bson::{Bson, Document, RawDocument, doc};

use crate::advice;
use crate::aggregate::{self, Request};
use crate::automatic::entries::{ARRAYS, OVERFLOW};
use crate::catalog::{Collection, Index};
use crate::error::{Error, Result};
use crate::executor;
use crate::index_options;
use crate::keys;
use crate::kv::{Direction, KeyRange, after_prefix};
use crate::limits::CANDIDATES_MAX;
use crate::op::{Op, OpReply};
use crate::planner::{Access, Plan};
use crate::query::{EMPTY_DOCUMENT, Query, parse_filter};
use crate::read::{Snapshot, raw};
use crate::scan::Scan;
use crate::sort::Sort;
use crate::state::load_tally;
use crate::value::decode_value;

/// Ranges shown at most; a long `$in` would make the answer unreadable.
const RANGES_SHOWN_MAX: usize = 20;

/// Explains a find, count, update, remove or aggregate by carrying out its reading part.
pub(crate) fn explain(snapshot: &Snapshot<'_>, env: &str, op: &Op) -> Result<OpReply> {
    let (plan, suggested) = snapshot.budget.advisor.suggest(|| execute(snapshot, env, op));
    let mut plan = plan?;
    if !suggested.is_empty() {
        plan.insert("suggestedIndexes", suggested);
    }
    let documents = vec![raw(&plan)?];
    Ok(OpReply::Described { documents })
}

fn execute(snapshot: &Snapshot<'_>, env: &str, op: &Op) -> Result<Document> {
    let name = op.collection().ok_or_else(|| Error::invalid("only an operation on a collection can be explained"))?;
    if let Op::Aggregate { pipeline, seed, .. } = op {
        let request = Request {
            env,
            collection: name,
            pipeline,
            visible: RawDocument::from_bytes(EMPTY_DOCUMENT).map_err(Error::internal)?,
            seed: *seed,
            joined: None,
        };
        return aggregate::explain(snapshot, &request);
    }
    let collection = snapshot.catalog.require(env, name)?;
    let query = explained_query(snapshot, op)?;
    let (mut plan, returned) = if query.is_count && query.filter.is_empty() {
        let documents = load_tally(snapshot.view, collection.id)?.documents;
        (stored_count(documents), documents)
    } else {
        let mut scan = snapshot.plan(collection, &query)?;
        let returned = match op {
            Op::Find { .. } => executor::find(&mut scan, &query)?.documents.len() as u64,
            _ if query.limit.is_some() => executor::ids(&mut scan, &query)?.len().min(1) as u64,
            Op::Count { .. } => scan.count(&query)?,
            _ => {
                scan.run(&query, &mut |_, _| Ok(true))?;
                scan.effort.documents_matched
            }
        };
        let mut plan = plan(&scan, &query);
        if let Some(index) = advice::geo_index(&scan, &query) {
            plan.insert("suggestedIndexes", vec![index]);
        }
        (plan, returned)
    };
    plan.insert("documentsReturned", returned as i64);
    Ok(plan)
}

/// The plan of a scan that has run, what it examined, and the plans that lost against it.
pub(crate) fn plan(scan: &Scan<'_>, query: &Query) -> Document {
    let mut plan = describe(scan.collection, &scan.plan);
    plan.insert("sort", sort_text(query, &scan.plan));
    plan.insert("covered", scan.plan.covered || (scan.plan.exact && query.is_count));
    plan.insert("keysExamined", scan.effort.keys_examined as i64);
    plan.insert("documentsExamined", scan.effort.documents_examined as i64);
    plan.insert("documentsMatched", scan.effort.documents_matched as i64);
    let planning = doc! {
        "keysExamined": scan.planning.keys_examined as i64,
        "documentsExamined": scan.planning.documents_examined as i64,
    };
    plan.insert("planning", planning);
    let others = scan.rejected.iter();
    let others: Vec<_> = others.map(|other| describe(scan.collection, other)).collect();
    plan.insert("otherPlans", others);
    plan
}

/// The plan of an operation that uses no query plan.
pub(crate) fn without_scan(stage: &str, matched: u64) -> Document {
    doc! {
        "stage": stage,
        "sort": "none needed",
        "keysExamined": 0_i64,
        "documentsExamined": 0_i64,
        "documentsMatched": matched as i64,
        "otherPlans": [],
    }
}

/// The plan of a count of all documents.
pub(crate) fn stored_count(documents: u64) -> Document {
    without_scan("stored count", documents)
}

fn explained_query(snapshot: &Snapshot<'_>, op: &Op) -> Result<Query> {
    let (filter, sort, multi) = match op {
        Op::Find { find, .. } => return snapshot.query(find),
        Op::Count { filter, .. } => return Query::counting(parse_filter(filter, snapshot.now_ms)?),
        Op::Remove { filter, multi, .. } => (filter, Sort::default(), multi),
        Op::Update { update, .. } => (&update.filter, Sort::parse(&update.sort)?, &update.multi),
        _ => {
            return Err(Error::invalid("only find, count, update, remove and aggregate can be explained"));
        }
    };
    let mut query = Query::by_filter(parse_filter(filter, snapshot.now_ms)?)?;
    if !multi {
        query.set_sort(sort);
        query.limit = Some(CANDIDATES_MAX as u64);
    }
    Ok(query)
}

fn sort_text(query: &Query, plan: &Plan) -> &'static str {
    match (&plan.access, plan.ordered, query.sort.is_empty()) {
        (_, false, _) => "in memory",
        (Access::Near { .. }, true, _) => "by distance",
        _ if query.is_count => "none needed",
        (access, true, _) if access.index().is_some() && !plan.gathers => "by index",
        (_, true, true) => "by _id",
        (_, true, false) => "none needed",
    }
}

fn describe(collection: &Collection, plan: &Plan) -> Document {
    let mut document = describe_access(collection, &plan.access);
    let direction = match plan.direction {
        Direction::Forward => "forward",
        Direction::Backward => "backward",
    };
    document.insert("direction", direction);
    document.insert("expectedExamined", plan.examined as i64);
    document.insert("cost", plan.cost as f64);
    document
}

/// The stage, index and bounds of an access.
pub(crate) fn describe_access(collection: &Collection, access: &Access) -> Document {
    match access {
        Access::Union(branches) => {
            let shown = branches.iter().take(RANGES_SHOWN_MAX);
            let shown: Vec<_> = shown.map(|branch| describe_access(collection, branch)).collect();
            doc! { "stage": "index union", "branches": shown }
        }
        Access::Near { at, .. } => {
            let index = &collection.indexes[*at];
            let mut scan = doc! { "stage": "near", "index": &index.spec.name };
            index_options::describe(&index.options, &mut scan);
            scan
        }
        Access::Nothing => doc! { "stage": "nothing" },
        Access::Ids(ids) => {
            let shown = ids.iter().take(RANGES_SHOWN_MAX);
            let shown: Vec<_> = shown.map(|id| decode_value(id, false).map_or(Bson::Null, |(id, _)| id)).collect();
            doc! { "stage": "id lookup", "count": ids.len() as i64, "ids": shown }
        }
        Access::Collection { ranges } if *ranges == [keys::documents(collection.id)] => {
            doc! { "stage": "collection scan" }
        }
        Access::Collection { ranges } => {
            doc! { "stage": "id range scan", "ranges": ranges.len() as i64 }
        }
        Access::Index { at, ranges } | Access::Merge { at, ranges, .. } | Access::Distinct { at, ranges, .. } => {
            let index = &collection.indexes[*at];
            let stage = match access {
                Access::Merge { .. } => "index merge",
                Access::Distinct { .. } => "distinct scan",
                _ if index.is_text() => "text search",
                _ => "index scan",
            };
            let bounds: Vec<_> = ranges.iter().take(RANGES_SHOWN_MAX).map(|range| range_text(index, range)).collect();
            let mut scan = doc! {
                "stage": stage,
                "index": &index.spec.name,
                "multikey": index.is_multikey(),
                "ranges": ranges.len() as i64,
                "bounds": bounds,
            };
            index_options::describe(&index.options, &mut scan);
            scan
        }
    }
}

/// The values that a range admits: `a: 1` for one value, `[a: 1 .. a: 5)` for several.
fn range_text(index: &Index, range: &KeyRange) -> String {
    let prefix = keys::index_prefix(index.id).len();
    let start = range.start.get(prefix..).unwrap_or_default();
    match (start, range.end.get(prefix..)) {
        ([ARRAYS, ..], _) => return "documents with arrays".into(),
        ([OVERFLOW], _) => return "documents that the index cannot hold".into(),
        ([], Some([ARRAYS])) => return "all".into(),
        _ => {}
    }
    if after_prefix(&range.start) == range.end {
        return if start.is_empty() { "all".into() } else { bound(index, start).0 };
    }
    let (from, is_behind) = bound(index, start);
    let open = if is_behind { '(' } else { '[' };
    // The end of an index's last range is the beginning of the next index.
    if range.end.get(..prefix) != range.start.get(..prefix) {
        return format!("{open}{from} .. )");
    }
    let (to, is_including) = bound(index, range.end.get(prefix..).unwrap_or_default());
    let close = if is_including { ']' } else { ')' };
    format!("{open}{from} .. {to}{close}")
}

/// The values at a bound, and whether the bound lies right behind all keys that begin with them.
///
/// Bytes right behind a number are often a number too, but one with a longer text: the shorter of the
/// two is the one that the query named.
fn bound(index: &Index, bytes: &[u8]) -> (String, bool) {
    let mut before = bytes.to_vec();
    if let Some(last) = before.last_mut() {
        *last = last.wrapping_sub(1);
    }
    match (values(index, bytes), values(index, &before)) {
        (Some(at), Some(behind)) if behind.len() < at.len() => (behind, true),
        (Some(at), _) => (at, false),
        (None, Some(behind)) => (behind, true),
        (None, None) => {
            let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
            (format!("0x{hex}"), false)
        }
    }
}

/// The values that `bytes` consist of; the last may be only the beginning of all values of a type.
fn values(index: &Index, mut bytes: &[u8]) -> Option<String> {
    let mut parts = Vec::new();
    for field in &index.spec.fields {
        match bytes {
            [] => break,
            [_] if decode_value(bytes, field.descending).is_err() => {
                parts.push(format!("{}: the next type", field.path));
                bytes = &[];
            }
            _ => {
                let (value, length) = decode_value(bytes, field.descending).ok()?;
                parts.push(format!("{}: {value}", field.path));
                bytes = bytes.get(length..)?;
            }
        }
    }
    bytes.is_empty().then(|| parts.join(", "))
}
