//! The answers about a history that have gained members since 0.6.0. Below feature level 6 those are always empty.
//!
//! That release does not know [`Reason::Corrected`], so it gets the nearest reason.

use bson::RawDocumentBuf;
use serde::{Deserialize, Serialize};
use yunbase_docdb_core::history::{
    Author, Candidate, Conflict, Counts, DocumentChange, DocumentChanges, Kind, Plan, Reason,
};
use yunbase_docdb_core::raw_bson;

#[derive(Serialize, Deserialize)]
pub(super) struct WirePlan {
    since_ms: i64,
    candidates: Vec<Candidate>,
    counts: Counts,
    conflicts: Vec<Conflict>,
    kept: u64,
    undone_before: u64,
    trigger_runs: Vec<u64>,
    other_collections: Vec<String>,
    next: Vec<u8>,
}

impl From<Plan> for WirePlan {
    fn from(plan: Plan) -> Self {
        let Plan {
            since_ms,
            candidates,
            counts,
            mut conflicts,
            kept,
            undone_before,
            trigger_runs,
            other_collections,
            next,
            ..
        } = plan;
        for conflict in conflicts.iter_mut().filter(|conflict| conflict.reason == Reason::Corrected) {
            conflict.reason = Reason::Changed;
        }
        let next = next.into_vec();
        Self { since_ms, candidates, counts, conflicts, kept, undone_before, trigger_runs, other_collections, next }
    }
}

impl From<WirePlan> for Plan {
    fn from(plan: WirePlan) -> Self {
        let WirePlan {
            since_ms,
            candidates,
            counts,
            conflicts,
            kept,
            undone_before,
            trigger_runs,
            other_collections,
            next,
        } = plan;
        let (next, basis) = (next.into(), None);
        Self {
            since_ms,
            candidates,
            counts,
            conflicts,
            kept,
            undone_before,
            trigger_runs,
            other_collections,
            next,
            basis,
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct WireChanges {
    since_ms: i64,
    changes: Vec<WireChange>,
    has_more: bool,
}

#[derive(Serialize, Deserialize)]
struct WireChange {
    number: u64,
    author: Author,
    at_ms: i64,
    kind: Kind,
    #[serde(with = "raw_bson")]
    before: RawDocumentBuf,
    #[serde(with = "raw_bson")]
    after: RawDocumentBuf,
    is_undone: bool,
}

impl From<DocumentChanges> for WireChanges {
    fn from(DocumentChanges { since_ms, changes, has_more }: DocumentChanges) -> Self {
        let changes = changes.into_iter().map(|change| {
            let DocumentChange { number, author, at_ms, kind, before, after, is_undone, .. } = change;
            WireChange { number, author, at_ms, kind, before, after, is_undone }
        });
        Self { since_ms, changes: changes.collect(), has_more }
    }
}

impl From<WireChanges> for DocumentChanges {
    fn from(WireChanges { since_ms, changes, has_more }: WireChanges) -> Self {
        let changes = changes.into_iter().map(|change| {
            let WireChange { number, author, at_ms, kind, before, after, is_undone } = change;
            DocumentChange { number, author, at_ms, kind, before, after, is_undone, partial_arrays: Vec::new() }
        });
        Self { since_ms, changes: changes.collect(), has_more }
    }
}
