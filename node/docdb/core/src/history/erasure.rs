//! Removes a person from a history, after an erasure has removed or detached her documents.
//!
//! Each document that was hers or named her then has a change by which that ended. That change and all earlier ones are emptied,
//! so a revision needs no owner of its own.

use serde::{Deserialize, Serialize};
use serde_bytes::{ByteBuf, Bytes};

use super::layout::{self, FAMILY, Revision};
use super::page::{Effort, Start};
use super::person::Person;
use crate::catalog::Collection;
use crate::draft::Draft;
use crate::error::Result;
use crate::keys::CollectionId;
use crate::kv::{Direction, StorageResult};
use crate::limits::INDEX_STEP_DOCUMENTS_MAX;
use crate::query::EMPTY_DOCUMENT;
use crate::read::Snapshot;

/// Changes of one document that are to be emptied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Erased {
    id: ByteBuf,
    numbers: Vec<u64>,
}

/// A page of a person's changes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traces {
    /// What to pass to [`Step::Erase`](super::Step::Erase).
    pub documents: Vec<Erased>,
    /// Where to continue once they are emptied; empty after the last page.
    pub next: ByteBuf,
}

impl Person {
    /// Whether the document ceased to be hers, or to name her.
    fn loses(&self, revision: &Revision<'_>) -> StorageResult<bool> {
        let (before, after) = revision.parts()?;
        let mut owners = self.owner_fields.iter().filter_map(|field| before.get_str(field).ok());
        let was_hers = owners.any(|owner| self.ids.iter().any(|id| id == owner));
        Ok(was_hers || (self.named_at(before).is_some() && self.named_at(after).is_none()))
    }
}

/// How far a walk has come in one document.
#[derive(Default, Serialize, Deserialize)]
struct Progress {
    /// The oldest change that it has passed without knowing whether it is hers.
    undecided_from: Option<u64>,
    /// The changes up to this one are hers.
    hers_to: Option<u64>,
}

/// Finds the changes of a document oldest first. The one that shows them to be hers is emptied last, so that an erasure that is
/// interrupted finds the rest again.
pub(super) fn find(snapshot: &Snapshot<'_>, collection: &Collection, person: &Person, from: &[u8]) -> Result<Traces> {
    let start = Start::<Progress>::decode(from)?;
    let mut cursor = snapshot.view.scan(FAMILY, &start.range(collection.id), Direction::Forward);
    let (mut document, mut progress, mut effort) = (layout::upright(&start.id), start.state, Effort::default());
    let (mut traces, mut found) = (Traces::default(), 0);
    // The undecided changes that this page has read.
    let mut numbers = Vec::new();
    while cursor.advance()? {
        let (inverted, number) = (layout::inverted_id(cursor.key()), layout::number_in(cursor.key())?);
        let is_full = found >= INDEX_STEP_DOCUMENTS_MAX;
        if inverted != document {
            if is_full || effort.is_enough() {
                traces.next = layout::upright(inverted).into();
                break;
            }
            inverted.clone_into(&mut document);
            progress = Progress::default();
            numbers.clear();
        } else if is_full || effort.is_exhausted() {
            traces.next = Start::within(&document, number, progress)?;
            break;
        }
        effort.add(cursor.value(), snapshot.budget)?;
        let revision = Revision::decode(cursor.value())?;
        if revision.is_erased {
            continue;
        }
        numbers.push(number);
        let oldest = *progress.undecided_from.get_or_insert(number);
        if Some(number) > progress.hers_to && !person.loses(&revision)? {
            continue;
        }
        if numbers.first() != Some(&oldest) || found + numbers.len() > INDEX_STEP_DOCUMENTS_MAX {
            let progress = Progress { undecided_from: None, hers_to: Some(number) };
            traces.next = Start::within(&document, oldest, progress)?;
            break;
        }
        found += numbers.len();
        progress.undecided_from = None;
        let id = ByteBuf::from(layout::upright(&document));
        match traces.documents.last_mut().filter(|last| last.id == id) {
            Some(last) => last.numbers.append(&mut numbers),
            None => traces.documents.push(Erased { id, numbers: std::mem::take(&mut numbers) }),
        }
    }
    Ok(traces)
}

pub(super) fn apply(draft: &mut Draft<'_>, collection: CollectionId, documents: &[Erased]) -> StorageResult<()> {
    let empty = Bytes::new(EMPTY_DOCUMENT);
    for Erased { id, numbers } in documents {
        for number in numbers {
            let key = layout::revision(collection, id, *number);
            let Some(record) = draft.get(FAMILY, &key)? else {
                continue;
            };
            let revision = Revision {
                before: empty,
                after: empty,
                undone: Vec::new(),
                is_erased: true,
                splices: Vec::new(),
                ..Revision::decode(&record)?
            };
            draft.put(FAMILY, key, revision.encode()?);
        }
    }
    Ok(())
}
