//! Finds the documents of an undo, a page at a time, and what it would do with each. It only reads.
//!
//! The page is both the preview and the content of one command. All long work is done here, so that the apply reads only the
//! selected changes of each document.

use std::collections::BTreeSet;

use bson::{RawDocument, RawDocumentBuf};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use super::layout::{self, FAMILY, Header, Revision, WHOLE};
use super::list::{self, is_from};
use super::parts::Parts;
use super::revert::{Case, Conflict, Reason, Resolutions, enclosing, remaining};
use super::undo::Counts;
use super::{Kind, UNDO};
use crate::catalog::Collection;
use crate::error::{Error, Result};
use crate::filter::{Filter, FilterContext};
use crate::keys;
use crate::kv::{Direction, Family};
use crate::limits::{
    HISTORY_FIELDS_MAX, HISTORY_PAGE_RECORDS_MAX, STEP_BYTES_MAX, STEP_DOCUMENTS_MAX, UNDO_CHANGE_BYTES_MAX,
    UNDO_CHANGES_MAX,
};
use crate::raw_bson;
use crate::read::Snapshot;
use crate::transaction::fingerprint;
use crate::write::stored_document;

/// Which changes to undo.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Selection {
    /// Those of these operations.
    Operations(Vec<u64>),
    /// Those of an origin, or of a kind of origin, between two times inclusive.
    Period {
        /// As in [`Search`](super::Search), but not empty.
        origin: String,
        /// Milliseconds since 1970.
        since_ms: i64,
        /// Milliseconds since 1970.
        until_ms: i64,
    },
}

/// A change trigger of the collection.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Trigger {
    /// The changes that it runs for.
    pub kinds: Vec<Kind>,
    /// What the document must match after the change, or before its removal.
    #[serde(with = "raw_bson")]
    pub filter: RawDocumentBuf,
}

/// An undo.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Undo {
    /// Its own operation, whose changes it never selects.
    pub operation: u64,
    /// Which changes.
    pub selection: Selection,
    /// Only these fields of updates; empty = all changes.
    pub fields: Vec<String>,
    /// Only documents that match now, or did when they were removed.
    #[serde(with = "raw_bson")]
    pub filter: RawDocumentBuf,
    /// Whether inserted documents are removed.
    pub removes_inserted: bool,
    /// What to do about other writes.
    pub resolutions: Resolutions,
    /// The triggers whose runs are counted.
    pub triggers: Vec<Trigger>,
}

/// A document that had no conflict when it was planned.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Candidate {
    /// Its encoded `_id`.
    pub id: ByteBuf,
    /// The numbers of the changes to revert, ascending.
    pub(super) changes: Vec<u64>,
    /// The fields that other writes have changed since the first of them.
    pub(super) others: Vec<String>,
    /// The document as it was planned.
    pub(super) fingerprint: Option<[u8; 32]>,
}

/// A page of an undo.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Plan {
    /// The history has every change from this time on.
    pub since_ms: i64,
    /// What to pass to [`Step::Undo`](super::Step::Undo).
    pub candidates: Vec<Candidate>,
    /// What that would do.
    pub counts: Counts,
    /// The documents that stay as they are.
    pub conflicts: Vec<Conflict>,
    /// Inserted documents that stay, because their removal was not asked for.
    pub kept: u64,
    /// Documents whose selected changes have all been undone before.
    pub undone_before: u64,
    /// How often each trigger would run.
    pub trigger_runs: Vec<u64>,
    /// On the first page: the other collections that the selected operations changed.
    pub other_collections: Vec<String>,
    /// Where the next page begins; empty after the last.
    pub next: ByteBuf,
}

/// What the changes of one document add up to.
#[derive(Default)]
struct Trail {
    numbers: Vec<u64>,
    changes: Vec<(Kind, Parts)>,
    bytes: usize,
    /// Why the document cannot be reverted whatever its values are, and the field if there is one.
    obstacle: Option<(Reason, String)>,
    others: BTreeSet<String>,
    /// The operation that inserted the document, if that insert is selected but stays.
    kept_insert: Option<u64>,
    has_undone: bool,
}

impl Undo {
    fn selects(&self, revision: &Revision<'_>) -> bool {
        revision.operation != self.operation
            && match &self.selection {
                Selection::Operations(ids) => ids.contains(&revision.operation),
                Selection::Period { origin, since_ms, until_ms } => {
                    is_from(revision.origin, origin) && (*since_ms..=*until_ms).contains(&revision.at_ms)
                }
            }
    }
}

impl Trail {
    fn add(&mut self, undo: &Undo, number: u64, record: &[u8]) -> Result<()> {
        let revision = Revision::decode(record)?;
        if revision.is_erased {
            if undo.selects(&revision) && revision.kind == Kind::Update {
                self.obstacle = Some((Reason::Erased, String::new()));
            }
            return Ok(());
        }
        if !undo.selects(&revision) || self.kept_insert == Some(revision.operation) {
            return self.add_other(&revision);
        }
        if let Some(object) = enclosing(&revision, &undo.fields)? {
            self.obstacle = Some((Reason::Enclosed, object));
        }
        let parts = remaining(&revision, &undo.fields)?;
        if parts.fields.is_empty() {
            self.has_undone |= !revision.undone.is_empty();
            // An insert or a removal that is left out is like another write.
            return match revision.kind {
                Kind::Update => Ok(()),
                Kind::Insert | Kind::Remove => self.add_other(&revision),
            };
        }
        // An insert after a selected removal has replaced that document.
        let replaces = matches!(self.changes.last(), Some((Kind::Remove, _)));
        if revision.kind == Kind::Insert && !undo.removes_inserted && !replaces {
            self.kept_insert = Some(revision.operation);
            return self.add_other(&revision);
        }
        self.bytes += record.len();
        if self.numbers.len() >= UNDO_CHANGES_MAX || self.bytes > UNDO_CHANGE_BYTES_MAX {
            self.obstacle = Some((Reason::TooMany, String::new()));
        } else {
            self.numbers.push(number);
            self.changes.push((revision.kind, parts));
        }
        Ok(())
    }

    /// A change and its undo cancel each other, until that undo is undone.
    fn add_other(&mut self, revision: &Revision<'_>) -> Result<()> {
        if self.numbers.is_empty() || self.others.contains(WHOLE) {
            return Ok(());
        }
        match revision.origin == UNDO {
            true => self.others.extend(revision.undone.iter().map(|it| (*it).to_owned())),
            false => self.others.extend(remaining(revision, &[])?.fields),
        }
        if self.others.len() > 4 * HISTORY_FIELDS_MAX {
            self.others = BTreeSet::from([WHOLE.to_owned()]);
        }
        Ok(())
    }
}

struct Planner<'a> {
    snapshot: &'a Snapshot<'a>,
    collection: &'a Collection,
    undo: &'a Undo,
    filter: Filter,
    triggers: Vec<Filter>,
    plan: Plan,
    /// What applying the plan would read.
    bytes: usize,
    changes: usize,
}

pub(super) fn page(snapshot: &Snapshot<'_>, collection: &Collection, undo: &Undo, from: &[u8]) -> Result<Plan> {
    let header = list::header(snapshot, collection.id)?;
    check_reach(snapshot, collection, &header, &undo.selection)?;
    let now_ms = snapshot.now_ms;
    let parse = |filter: &RawDocument| Filter::parse(filter, &FilterContext { now_ms });
    let triggers = undo.triggers.iter().map(|trigger| parse(&trigger.filter));
    let mut planner = Planner {
        snapshot,
        collection,
        undo,
        filter: parse(&undo.filter)?,
        triggers: triggers.collect::<Result<_>>()?,
        plan: Plan { since_ms: header.since_ms, trigger_runs: vec![0; undo.triggers.len()], ..Plan::default() },
        bytes: 0,
        changes: 0,
    };
    planner.filter.bind(collection)?;
    if let (Selection::Operations(ids), []) = (&undo.selection, from) {
        planner.plan.other_collections = others_changed(snapshot, collection, ids)?;
    }
    planner.walk(&header, from)?;
    Ok(planner.plan)
}

impl Planner<'_> {
    fn walk(&mut self, header: &Header, from: &[u8]) -> Result<()> {
        let snapshot = self.snapshot;
        let range = layout::revisions_from(self.collection.id, from);
        let mut cursor = snapshot.view.scan(FAMILY, &range, Direction::Forward);
        let (mut document, mut trail, mut examined) = (Vec::new(), Trail::default(), 0);
        while cursor.advance()? {
            examined += 1;
            snapshot.budget.check_time(examined)?;
            let inverted = layout::inverted_id(cursor.key());
            if inverted != document {
                self.decide(&document, std::mem::take(&mut trail))?;
                if self.is_full() || examined > HISTORY_PAGE_RECORDS_MAX {
                    self.plan.next = layout::upright(inverted).into();
                    return Ok(());
                }
                inverted.clone_into(&mut document);
            }
            let number = layout::number_in(cursor.key())?;
            if number >= header.first {
                trail.add(self.undo, number, cursor.value())?;
            }
        }
        self.decide(&document, trail)
    }

    fn is_full(&self) -> bool {
        self.plan.candidates.len() + self.plan.conflicts.len() >= STEP_DOCUMENTS_MAX
            || self.bytes >= STEP_BYTES_MAX
            || self.changes >= UNDO_CHANGES_MAX
    }

    fn decide(&mut self, inverted_id: &[u8], trail: Trail) -> Result<()> {
        let has_changes = !trail.numbers.is_empty() || trail.obstacle.is_some();
        if !has_changes && trail.kept_insert.is_none() && !trail.has_undone {
            return Ok(());
        }
        self.snapshot.budget.check_time_now()?;
        let id = layout::upright(inverted_id);
        let key = keys::document(self.collection.id, &id);
        let current = self.snapshot.view.get(Family::Docs, &key)?;
        let current = current.map(stored_document).transpose()?;
        let mut removals = trail.changes.iter().rev();
        let removed = removals.find(|(kind, _)| *kind == Kind::Remove);
        let is_wanted = match current.as_ref().or(removed.map(|(_, parts)| &parts.before)) {
            Some(document) => self.filter.matches(document)?,
            None => self.undo.filter.is_empty(),
        };
        if !is_wanted {
            return Ok(());
        }
        self.plan.kept += u64::from(trail.kept_insert.is_some() && current.is_some());
        if !has_changes {
            self.plan.undone_before += u64::from(trail.has_undone);
            return Ok(());
        }
        let others: Vec<String> = trail.others.into_iter().collect();
        let case = Case {
            id: &id,
            current: current.as_deref(),
            changes: &trail.changes,
            others: &others,
            resolutions: &self.undo.resolutions,
        };
        let outcome = match trail.obstacle {
            // The erasure has removed the document too, so nothing is left to repair.
            Some((Reason::Erased, _)) if current.is_none() => return Ok(()),
            Some((reason, field)) => Err(Conflict { field, ..Conflict::new(&id, reason) }),
            None => case.outcome()?,
        };
        match outcome {
            Err(conflict) => self.plan.conflicts.push(conflict),
            Ok(result) => {
                self.count(current.as_deref(), result.as_deref());
                self.bytes += trail.bytes + current.as_ref().map_or(0, |it| it.as_bytes().len());
                self.changes += trail.numbers.len();
                self.plan.candidates.push(Candidate {
                    id: id.into(),
                    changes: trail.numbers,
                    others,
                    fingerprint: current.as_deref().map(fingerprint),
                });
            }
        }
        Ok(())
    }

    fn count(&mut self, current: Option<&RawDocument>, result: Option<&RawDocument>) {
        let kind = Counts::kind_of(current, result);
        self.plan.counts.add(kind);
        let (Some(kind), Some(document)) = (kind, result.or(current)) else {
            return;
        };
        let triggers = self.undo.triggers.iter().zip(&self.triggers);
        for ((trigger, filter), runs) in triggers.zip(&mut self.plan.trigger_runs) {
            // As in a trigger, a filter that fails counts as a match.
            let is_run = trigger.kinds.contains(&kind) && filter.matches(document).unwrap_or(true);
            *runs += u64::from(is_run);
        }
    }
}

/// Refuses a selection of which any part is not in the history.
fn check_reach(snapshot: &Snapshot<'_>, collection: &Collection, header: &Header, selection: &Selection) -> Result<()> {
    let beyond = |what: String| {
        let since = bson::DateTime::from_millis(header.since_ms).try_to_rfc3339_string();
        Err(Error::invalid(format!(
            "{what} the history of collection '{}', which begins at {}; a drop, a restore or a full disk begins it anew; check the selection with `yunbase db history`, or for older changes restore a copy with `yunbase backup restore --as NEW --at TIME` and export the documents from it",
            collection.name,
            since.unwrap_or_default(),
        )))
    };
    match selection {
        Selection::Period { since_ms, .. } if *since_ms < header.since_ms => {
            return beyond("the period begins before".to_owned());
        }
        Selection::Period { .. } => {}
        Selection::Operations(ids) => {
            for id in ids {
                let range = layout::batches_of(collection.id, *id, header.first);
                let mut batches = snapshot.view.scan(FAMILY, &range, Direction::Forward);
                if !batches.advance()? {
                    return beyond(format!("operation {id:016x} is not in"));
                }
                if layout::Batch::decode(batches.value())?.is_cut {
                    return beyond(format!("a part of operation {id:016x} is older than"));
                }
            }
        }
    }
    Ok(())
}

fn others_changed(snapshot: &Snapshot<'_>, own: &Collection, ids: &[u64]) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for other in snapshot.catalog.collections(&own.env) {
        if other.id == own.id || !other.belongs_to_app() {
            continue;
        }
        snapshot.budget.check_time_now()?;
        for id in ids {
            let range = layout::batches_of(other.id, *id, 0);
            if snapshot.view.scan(FAMILY, &range, Direction::Forward).advance()? {
                names.push(other.name.to_string());
                break;
            }
        }
    }
    Ok(names)
}
