//! Finds the documents of an undo, a page at a time, and what it would do with each. It only reads.
//!
//! The page is both the preview and the content of one command. All long work is done here, so that the apply reads only the
//! selected changes of each document.

use bson::{RawDocument, RawDocumentBuf};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use super::arrays::{self, Obstacle, WholeArray};
use super::layout::{self, FAMILY, Header, Revision};
use super::page::{Effort, Start};
use super::revert::{Case, Conflict, Reason, Resolutions, Selected, filtered};
use super::trail::Trail;
use super::undo::Counts;
use super::{Author, Person, Step, list};
use crate::catalog::Collection;
use crate::error::{Error, Result};
use crate::filter::{Filter, FilterContext};
use crate::keys;
use crate::kv::{Direction, Family};
use crate::limits::{STEP_BYTES_MAX, STEP_DOCUMENTS_MAX, UNDO_CHANGE_BYTES_MAX, UNDO_CHANGES_MAX};
use crate::raw_bson;
use crate::read::Snapshot;
use crate::transaction::fingerprint;
use crate::trigger::{Trigger, runs_for};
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

/// An openid or a unionid that a user has given up, and that may now be another's.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostId {
    /// The id.
    pub id: String,
    /// It may have been hers before any change up to this time.
    pub until_ms: i64,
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

/// What the apply needs besides the candidates.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Basis {
    /// The number of the first change that the plan has not seen.
    pub(super) unseen: u64,
    pub(super) arrays: Vec<WholeArray>,
}

/// A page of an undo.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Plan {
    /// The history has every change from this time on.
    pub since_ms: i64,
    /// The documents that [`Plan::step`] reverts.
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
    /// Always present in a page. It is optional because nodes of release 0.7.0 encode it so.
    pub basis: Option<Basis>,
}

impl Plan {
    /// The write that carries out this page of `undo`.
    pub fn step(&self, undo: &Undo, author: Author, runs_triggers: bool) -> Result<Step> {
        let (candidates, fields, resolutions) =
            (self.candidates.clone(), undo.fields.clone(), undo.resolutions.clone());
        let basis = self.basis.clone().ok_or_else(|| Error::internal("the plan of an undo has no basis"))?;
        let filter = undo.filter.clone();
        Ok(Step::CheckedUndo { author, candidates, fields, resolutions, runs_triggers, filter, basis })
    }
}

struct Planner<'a> {
    snapshot: &'a Snapshot<'a>,
    collection: &'a Collection,
    undo: &'a Undo,
    lost: &'a [LostId],
    filter: Filter,
    triggers: Vec<Filter>,
    plan: Plan,
    arrays: Vec<WholeArray>,
    /// What applying the plan would read.
    bytes: usize,
    changes: usize,
}

pub(super) fn page(
    snapshot: &Snapshot<'_>,
    collection: &Collection,
    undo: &Undo,
    from: &[u8],
    lost: &[LostId],
) -> Result<Plan> {
    let header = list::header(snapshot, collection.id)?;
    check_reach(snapshot, collection, &header, &undo.selection)?;
    let now_ms = snapshot.now_ms;
    let parse = |filter: &RawDocument| Filter::parse(filter, &FilterContext { now_ms });
    let triggers = undo.triggers.iter().map(|trigger| parse(&trigger.filter));
    let mut planner = Planner {
        snapshot,
        collection,
        undo,
        lost,
        filter: parse(&undo.filter)?,
        triggers: triggers.collect::<Result<_>>()?,
        plan: Plan { since_ms: header.since_ms, trigger_runs: vec![0; undo.triggers.len()], ..Plan::default() },
        arrays: Vec::new(),
        bytes: 0,
        changes: 0,
    };
    planner.filter.bind(collection)?;
    if let (Selection::Operations(ids), []) = (&undo.selection, from) {
        planner.plan.other_collections = others_changed(snapshot, collection, ids)?;
    }
    planner.walk(&header, from)?;
    let basis = Basis { unseen: header.next, arrays: planner.arrays };
    Ok(Plan { basis: Some(basis), ..planner.plan })
}

impl Planner<'_> {
    fn walk(&mut self, header: &Header, from: &[u8]) -> Result<()> {
        let snapshot = self.snapshot;
        let start = Start::<Trail>::decode(from)?;
        let mut cursor = snapshot.view.scan(FAMILY, &start.range(self.collection.id), Direction::Forward);
        let (mut document, mut trail, mut effort) = (layout::upright(&start.id), start.state, Effort::default());
        while cursor.advance()? {
            let (inverted, number) = (layout::inverted_id(cursor.key()), layout::number_in(cursor.key())?);
            if inverted != document {
                self.decide(&document, std::mem::take(&mut trail))?;
                if self.is_full() || effort.is_enough() {
                    self.plan.next = layout::upright(inverted).into();
                    return Ok(());
                }
                inverted.clone_into(&mut document);
            } else if effort.is_exhausted() {
                self.plan.next = Start::within(&document, number, trail)?;
                return Ok(());
            }
            effort.add(cursor.value(), snapshot.budget)?;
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

    /// The records of these changes of a document, or `None` if the budget has deleted one since an earlier page.
    fn records(&self, id: &[u8], numbers: &[u64]) -> Result<Option<Vec<Vec<u8>>>> {
        let (mut records, mut bytes) = (Vec::new(), 0);
        for number in numbers {
            let record = self.snapshot.view.get(FAMILY, &layout::revision(self.collection.id, id, *number))?;
            bytes += record.as_ref().map_or(0, Vec::len);
            // The numbers come from the caller's position, so their bound is checked again.
            match record.filter(|_| bytes <= UNDO_CHANGE_BYTES_MAX) {
                Some(record) => records.push(record),
                None => return Ok(None),
            }
        }
        Ok(Some(records))
    }

    /// Reads the selected changes again, if earlier pages have found some of them.
    fn reload(&self, id: &[u8], trail: &mut Trail) -> Result<()> {
        if trail.selected.len() == trail.numbers.len() {
            return Ok(());
        }
        trail.selected.clear();
        let Some(records) = self.records(id, &trail.numbers)? else {
            trail.obstacle = Some((Reason::Changed, String::new()));
            return Ok(());
        };
        for (number, record) in trail.numbers.iter().zip(&records) {
            let revision = Revision::decode(record)?;
            match revision.is_erased {
                true => trail.obstacle = Some((Reason::Erased, String::new())),
                false => trail.selected.extend(Selected::of(*number, &revision, &self.undo.fields)?),
            }
        }
        Ok(())
    }

    fn whole_arrays(
        &self,
        id: &[u8],
        current: Option<&RawDocument>,
        trail: &Trail,
    ) -> Result<Result<Vec<WholeArray>, Obstacle>> {
        let Some(records) = self.records(id, &trail.array_changes)? else {
            return Ok(Err((Reason::Changed, String::new())));
        };
        let mut changes = Vec::new();
        for (number, record) in trail.array_changes.iter().zip(&records) {
            changes.push((*number, Revision::decode(record)?));
        }
        arrays::restore(current, &changes, &trail.selected, self.snapshot.budget)
    }

    /// The field in which `document`, as it was before the changes `numbers`, has an id that its user has given up since.
    fn lost_field(&self, id: &[u8], numbers: &[u64], document: Option<&RawDocument>) -> Result<Option<String>> {
        let (Some(document), Some(first), false) = (document, numbers.first(), self.lost.is_empty()) else {
            return Ok(None);
        };
        let at_ms = match self.snapshot.view.get(FAMILY, &layout::revision(self.collection.id, id, *first))? {
            Some(record) => Revision::decode(&record)?.at_ms,
            None => i64::MIN,
        };
        let ids = self.lost.iter().filter(|lost| at_ms <= lost.until_ms).map(|lost| lost.id.clone());
        Ok(Person { ids: ids.collect(), owner_fields: Vec::new() }.named_at(document))
    }

    fn decide(&mut self, inverted_id: &[u8], mut trail: Trail) -> Result<()> {
        let has_changes = !trail.numbers.is_empty() || trail.obstacle.is_some();
        if !has_changes && trail.kept_insert.is_none() && !trail.has_undone {
            return Ok(());
        }
        self.snapshot.budget.check_time_now()?;
        let id = layout::upright(inverted_id);
        let key = keys::document(self.collection.id, &id);
        let current = self.snapshot.view.get(Family::Docs, &key)?;
        let current = current.map(stored_document).transpose()?;
        self.reload(&id, &mut trail)?;
        let is_wanted = match filtered(current.as_deref(), &trail.selected) {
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
        let whole = match trail.obstacle.take() {
            // The erasure has removed the document too, so nothing is left to repair.
            Some((Reason::Erased, _)) if current.is_none() => return Ok(()),
            Some(obstacle) => Err(obstacle),
            None => self.whole_arrays(&id, current.as_deref(), &trail)?,
        };
        let whole = match whole {
            Ok(whole) => whole,
            Err((reason, field)) => {
                self.plan.conflicts.push(Conflict { field, ..Conflict::new(&id, reason) });
                return Ok(());
            }
        };
        let others: Vec<String> = trail.others.into_iter().collect();
        let resolutions = &self.undo.resolutions;
        let outcome = match arrays::complete(trail.selected, &whole)? {
            Some(changes) => {
                Case { id: &id, current: current.as_deref(), changes: &changes, others: &others, resolutions }
                    .outcome()?
            }
            None => Err(Conflict::new(&id, Reason::Changed)),
        };
        match outcome {
            Err(conflict) => self.plan.conflicts.push(conflict),
            Ok(result) => {
                if let Some(field) = self.lost_field(&id, &trail.numbers, result.as_deref())? {
                    self.plan.conflicts.push(Conflict { field, ..Conflict::new(&id, Reason::Unlinked) });
                    return Ok(());
                }
                self.count(current.as_deref(), result.as_deref());
                self.bytes += trail.bytes + current.as_ref().map_or(0, |it| it.as_bytes().len());
                self.bytes += whole.iter().map(WholeArray::bytes).sum::<usize>();
                self.arrays.extend(whole);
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
        if kind.is_none() {
            return;
        }
        let triggers = self.undo.triggers.iter().zip(&self.triggers);
        for ((trigger, filter), runs) in triggers.zip(&mut self.plan.trigger_runs) {
            let is_run = runs_for(&trigger.kinds, (current, result), |document| filter.matches(document).ok());
            *runs += u64::from(is_run);
        }
    }
}

/// Refuses a selection of which any part is not in the history.
fn check_reach(snapshot: &Snapshot<'_>, collection: &Collection, header: &Header, selection: &Selection) -> Result<()> {
    let beyond = |what: String| {
        let since = bson::DateTime::from_millis(header.since_ms).try_to_rfc3339_string();
        Err(Error::invalid(format!(
            "{what} the history of collection '{}', which begins at {}; a drop, a restore or a full disk begins it anew; check the selection with `yunbase db history`, or for older changes restore a copy with `yunbase backup restore --as NEW --at TIME`; a copy lacks the writes of all payments and refunds after its moment, so if you take documents from it, apply those writes again by hand",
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
