//! Applies one page of an undo.
//!
//! Each document is checked again and written in the command that marks its changes as undone. An undo that is repeated, or runs
//! twice at once, therefore subtracts from a counter only once.

use std::sync::Arc;

use bson::RawDocument;
use serde::{Deserialize, Serialize};

use super::Kind;
use super::arrays;
use super::layout::{self, FAMILY, Revision, WHOLE};
use super::plan::{Basis, Candidate};
use super::revert::{Case, Reason, Resolutions, Selected, corrected, filtered};
use crate::apply::Place;
use crate::catalog::Collection;
use crate::change_log::ChangeKind;
use crate::draft::Draft;
use crate::error::ErrorCode;
use crate::filter::{Filter, FilterContext};
use crate::limits::{INDEX_STEP_DOCUMENTS_MAX, STEP_BYTES_MAX};
use crate::state::State;
use crate::transaction::fingerprint;
use crate::write::{Failure, Writer};

/// Documents by what an undo does with them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// Their fields get their earlier values.
    pub reverted: u64,
    /// They were removed, and are added again.
    pub restored: u64,
    /// They were inserted, and are removed.
    pub removed: u64,
    /// They already are as the undo would leave them.
    pub unchanged: u64,
}

/// What one command of an undo did.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reverted {
    /// The documents that it wrote.
    pub counts: Counts,
    /// The positions of the candidates that it left as they are. A session stores this reply, so it has no values and no text.
    pub conflicts: Vec<(u32, Reason)>,
}

impl Counts {
    /// The write that turns `current` into `result`, if they differ.
    pub(super) fn kind_of(current: Option<&RawDocument>, result: Option<&RawDocument>) -> Option<Kind> {
        match (current, result) {
            (None, None) => None,
            (None, Some(_)) => Some(Kind::Insert),
            (Some(_), None) => Some(Kind::Remove),
            (Some(old), Some(new)) => (old.as_bytes() != new.as_bytes()).then_some(Kind::Update),
        }
    }

    pub(super) fn add(&mut self, write: Option<Kind>) {
        *match write {
            Some(Kind::Update) => &mut self.reverted,
            Some(Kind::Insert) => &mut self.restored,
            Some(Kind::Remove) => &mut self.removed,
            None => &mut self.unchanged,
        } += 1;
    }
}

pub(super) struct How<'a> {
    pub(super) fields: &'a [String],
    pub(super) resolutions: &'a Resolutions,
    pub(super) runs_triggers: bool,
    /// The filter and the basis of the plan. `None` for [`Step::Undo`](super::Step::Undo).
    pub(super) checks: Option<(&'a RawDocument, &'a Basis)>,
}

/// What became of one candidate.
enum Fate {
    /// Its changes are undone, by this write if one was needed.
    Undone(Option<Kind>),
    Conflict(Reason),
    /// It no longer matches the filter, so it is left out like a document that never did.
    Excluded,
}

pub(super) fn apply(
    state: &mut State,
    draft: &mut Draft<'_>,
    place: &Place,
    collection: &Arc<Collection>,
    candidates: &[Candidate],
    how: &How<'_>,
) -> Result<Reverted, Failure> {
    let filter = how.checks.map(|(filter, _)| filter).filter(|filter| !filter.is_empty());
    let filter = filter.map(|filter| Filter::parse(filter, &FilterContext { now_ms: place.now_ms })).transpose()?;
    if let Some(filter) = &filter {
        filter.bind(collection)?;
    }
    let mut writer = Writer::new(draft, state, collection, place.now_ms);
    writer.runs_triggers = how.runs_triggers;
    let mut reverted = Reverted::default();
    for (at, candidate) in (0..).zip(candidates) {
        let reason = match writer.attempt(|writer| revert(writer, candidate, how, filter.as_ref())) {
            Ok(Fate::Undone(write)) => {
                reverted.counts.add(write);
                continue;
            }
            Ok(Fate::Excluded) => continue,
            Ok(Fate::Conflict(reason)) => reason,
            Err(Failure::Refused(error)) if error.code == ErrorCode::DuplicateWrite => Reason::Duplicate,
            Err(Failure::Refused(_)) => Reason::Refused,
            Err(failure) => return Err(failure),
        };
        reverted.conflicts.push((at, reason));
    }
    writer.commit(state, place.log_index)?;
    Ok(reverted)
}

/// Why the counters of the `selected` changes cannot be counted, in view of the document's changes from `unseen` on.
fn correction_since(
    writer: &Writer<'_, '_>,
    (id, unseen): (&[u8], u64),
    selected: &[Selected],
    resolutions: &Resolutions,
) -> Result<Option<Reason>, Failure> {
    let is_written = |counter: &&String| selected.iter().any(|one| one.parts.fields.contains(counter));
    let counters: Vec<&String> = resolutions.counters.iter().filter(is_written).collect();
    if counters.is_empty() {
        return Ok(None);
    }
    let from = |number| layout::revisions_of(writer.collection.id, id, number..u64::MAX);
    let mut next = unseen;
    for (key, record) in writer.draft.first_entries(FAMILY, &from(next), INDEX_STEP_DOCUMENTS_MAX, STEP_BYTES_MAX)? {
        if corrected(&Revision::decode(&record)?, counters.iter().copied())?.is_some() {
            return Ok(Some(Reason::Corrected));
        }
        next = layout::number_in(&key)? + 1;
    }
    // What is too much for an apply is left to the next plan.
    let is_read = writer.draft.first_entries(FAMILY, &from(next), 1, 0)?.is_empty();
    Ok((!is_read).then_some(Reason::Changed))
}

fn revert(
    writer: &mut Writer<'_, '_>,
    candidate: &Candidate,
    how: &How<'_>,
    filter: Option<&Filter>,
) -> Result<Fate, Failure> {
    let id = candidate.id.as_slice();
    let (mut selected, mut marks) = (Vec::new(), Vec::new());
    for number in &candidate.changes {
        let key = layout::revision(writer.collection.id, id, *number);
        // The budget has deleted it since the plan.
        let Some(record) = writer.draft.get(FAMILY, &key)? else {
            return Ok(Fate::Conflict(Reason::Changed));
        };
        let mut revision = Revision::decode(&record)?;
        if revision.is_erased {
            return Ok(Fate::Conflict(Reason::Erased));
        }
        if let Some(change) = Selected::of(*number, &revision, how.fields)? {
            revision.undone.extend(change.parts.fields.iter().map(String::as_str));
            marks.push((key, revision.encode()?));
            selected.push(change);
        }
    }
    let current = writer.get(id)?;
    let is_as_planned = || current.as_deref().map(fingerprint) == candidate.fingerprint;
    let basis = how.checks.map(|(_, basis)| basis);
    if let Some(basis) = basis
        && (filter.is_some() || !how.resolutions.counters.is_empty())
        && !selected.is_empty()
        && !is_as_planned()
    {
        if let (Some(filter), Some(document)) = (filter, filtered(current.as_deref(), &selected))
            && !filter.matches(document)?
        {
            return Ok(Fate::Excluded);
        }
        if let Some(reason) = correction_since(writer, (id, basis.unseen), &selected, how.resolutions)? {
            return Ok(Fate::Conflict(reason));
        }
    }
    let Some(changes) = arrays::complete(selected, basis.map_or(&[][..], |basis| &basis.arrays[..]))? else {
        return Ok(Fate::Conflict(Reason::Changed));
    };
    // The merge sees what was written since the plan, but the undo of an insert merges nothing.
    let is_blind = changes.iter().any(|(kind, _)| *kind == Kind::Insert) && !is_as_planned();
    let whole = [WHOLE.to_owned()];
    let case = Case {
        id,
        current: current.as_deref(),
        changes: &changes,
        others: if is_blind { &whole } else { &candidate.others },
        resolutions: how.resolutions,
    };
    let result = match case.outcome()? {
        Ok(result) => result,
        Err(conflict) => return Ok(Fate::Conflict(conflict.reason)),
    };
    let write = Counts::kind_of(current.as_deref(), result.as_deref());
    match (&current, &result) {
        (None, Some(after)) => drop(writer.insert(after)?),
        (Some(before), None) => writer.remove(id, before)?,
        (Some(before), Some(after)) if write.is_some() => {
            writer.change(ChangeKind::Update, id, before, after)?;
        }
        _ => {}
    }
    for (key, record) in marks {
        writer.draft.put(FAMILY, key, record);
    }
    Ok(Fate::Undone(write))
}
