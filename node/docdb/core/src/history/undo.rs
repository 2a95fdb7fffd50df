//! Applies one page of an undo.
//!
//! Each document is checked again and written in the command that marks its changes as undone. An undo that is repeated, or runs
//! twice at once, therefore subtracts from a counter only once.

use std::sync::Arc;

use bson::RawDocument;
use serde::{Deserialize, Serialize};

use super::Kind;
use super::layout::{self, FAMILY, Revision, WHOLE};
use super::plan::Candidate;
use super::revert::{Case, Reason, Resolutions, remaining};
use crate::apply::Place;
use crate::catalog::Collection;
use crate::change_log::ChangeKind;
use crate::draft::Draft;
use crate::error::ErrorCode;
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
}

pub(super) fn apply(
    state: &mut State,
    draft: &mut Draft<'_>,
    place: &Place,
    collection: &Arc<Collection>,
    candidates: &[Candidate],
    how: &How<'_>,
) -> Result<Reverted, Failure> {
    let mut writer = Writer::new(draft, state, collection, place.now_ms);
    writer.runs_triggers = how.runs_triggers;
    let mut reverted = Reverted::default();
    for (at, candidate) in (0..).zip(candidates) {
        let reason = match writer.attempt(|writer| revert(writer, candidate, how)) {
            Ok(Ok(write)) => {
                reverted.counts.add(write);
                continue;
            }
            Ok(Err(reason)) => reason,
            Err(Failure::Refused(error)) if error.code == ErrorCode::DuplicateWrite => Reason::Duplicate,
            Err(Failure::Refused(_)) => Reason::Refused,
            Err(failure) => return Err(failure),
        };
        reverted.conflicts.push((at, reason));
    }
    writer.commit(state, place.log_index)?;
    Ok(reverted)
}

/// Returns the write that it has made, if any, or why the document stays.
fn revert(
    writer: &mut Writer<'_, '_>,
    candidate: &Candidate,
    how: &How<'_>,
) -> Result<Result<Option<Kind>, Reason>, Failure> {
    let id = candidate.id.as_slice();
    let (mut changes, mut marks) = (Vec::new(), Vec::new());
    for number in &candidate.changes {
        let key = layout::revision(writer.collection.id, id, *number);
        // The budget has deleted it since the plan.
        let Some(record) = writer.draft.get(FAMILY, &key)? else {
            return Ok(Err(Reason::Changed));
        };
        let mut revision = Revision::decode(&record)?;
        if revision.is_erased {
            return Ok(Err(Reason::Erased));
        }
        let parts = remaining(&revision, how.fields)?;
        if !parts.fields.is_empty() {
            revision.undone.extend(parts.fields.iter().map(String::as_str));
            marks.push((key, revision.encode()?));
            changes.push((revision.kind, parts));
        }
    }
    let current = writer.get(id)?;
    // The merge sees what was written since the plan, but the undo of an insert merges nothing.
    let is_blind = changes.iter().any(|(kind, _)| *kind == Kind::Insert)
        && current.as_deref().map(fingerprint) != candidate.fingerprint;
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
        Err(conflict) => return Ok(Err(conflict.reason)),
    };
    let write = Counts::kind_of(current.as_deref(), result.as_deref());
    match (&current, &result) {
        (None, Some(after)) => writer.insert(after)?,
        (Some(before), None) => writer.remove(id, before)?,
        (Some(before), Some(after)) if write.is_some() => {
            writer.change(ChangeKind::Update, id, before, after)?;
        }
        _ => {}
    }
    for (key, record) in marks {
        writer.draft.put(FAMILY, key, record);
    }
    Ok(Ok(write))
}
