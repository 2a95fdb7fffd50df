//! Removes a person from a history, after an erasure has removed or detached her documents.
//!
//! Each document that was hers then has a change by which it ceased to be. That change and all earlier ones are emptied, so a
//! revision needs no owner of its own.

use serde::{Deserialize, Serialize};
use serde_bytes::{ByteBuf, Bytes};

use super::Kind;
use super::layout::{self, FAMILY, Revision};
use crate::catalog::Collection;
use crate::draft::Draft;
use crate::error::Result;
use crate::keys::CollectionId;
use crate::kv::{Direction, StorageResult};
use crate::limits::{HISTORY_PAGE_RECORDS_MAX, INDEX_STEP_DOCUMENTS_MAX};
use crate::query::EMPTY_DOCUMENT;
use crate::read::Snapshot;

/// Whose changes to find.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Person {
    /// Her user ids and openids.
    pub ids: Vec<String>,
    /// The fields that say whose a document is. A removed document counts as hers if any top-level field has one of her ids.
    pub owner_fields: Vec<String>,
}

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
    /// Whether the document ceased to be hers.
    fn loses(&self, revision: &Revision<'_>) -> StorageResult<bool> {
        let (before, _) = revision.parts()?;
        Ok(before.iter().flatten().any(|(name, value)| {
            let is_owner = || self.owner_fields.iter().any(|it| it == name.as_str());
            value.as_str().is_some_and(|text| self.ids.iter().any(|id| id == text))
                && (revision.kind == Kind::Remove || is_owner())
        }))
    }
}

pub(super) fn find(snapshot: &Snapshot<'_>, collection: &Collection, person: &Person, from: &[u8]) -> Result<Traces> {
    let range = layout::revisions_from(collection.id, from);
    let mut cursor = snapshot.view.scan(FAMILY, &range, Direction::Forward);
    let (mut traces, mut found, mut examined) = (Traces::default(), 0, 0);
    // The oldest changes of the current document. Its last one of hers goes last, so that a next page finds the rest.
    let (mut document, mut numbers) = (Vec::new(), Vec::new());
    while cursor.advance()? {
        examined += 1;
        snapshot.budget.check_time(examined)?;
        let inverted = layout::inverted_id(cursor.key());
        if inverted != document {
            if examined > HISTORY_PAGE_RECORDS_MAX {
                traces.next = layout::upright(inverted).into();
                break;
            }
            inverted.clone_into(&mut document);
            numbers.clear();
        }
        let revision = Revision::decode(cursor.value())?;
        if !revision.is_erased && numbers.len() < INDEX_STEP_DOCUMENTS_MAX {
            numbers.push(layout::number_in(cursor.key())?);
        }
        if person.loses(&revision)? {
            found += numbers.len();
            let id = ByteBuf::from(layout::upright(&document));
            let numbers = std::mem::take(&mut numbers);
            if found >= INDEX_STEP_DOCUMENTS_MAX {
                traces.next.clone_from(&id);
            }
            traces.documents.push(Erased { id, numbers });
            if !traces.next.is_empty() {
                break;
            }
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
                ..Revision::decode(&record)?
            };
            draft.put(FAMILY, key, revision.encode()?);
        }
    }
    Ok(())
}
