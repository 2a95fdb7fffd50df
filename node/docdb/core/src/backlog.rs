//! The changes that triggers have yet to handle, once the change log has dropped them. From feature level 6.
//!
//! Before an apply trims a segment of the log, it copies each change that a trigger of its collection has not passed. A slow or
//! paused trigger therefore costs only the space of its own collection's changes, and no other write can displace them. They are
//! deleted as the triggers' stored positions advance, or when the disk has no room; a reader then learns of the gap.
//!
//! | what | file |
//! |---|---|
//! | keys, the header, and the positions of triggers | `layout` |
//! | reading a backlog, and measuring it | `read` |
//! | what a move adds to it | `transfer` |

mod layout;
mod read;
#[cfg(test)]
pub(crate) mod tests;
mod transfer;

use std::collections::BTreeMap;

use self::layout::{FAMILY, Header, Slowest};
pub use self::read::Lag;
pub(crate) use self::read::lags;
pub(crate) use self::transfer::Transfer;
use crate::catalog::Collection;
use crate::change_log::{self, ChangeRef};
use crate::draft::Draft;
use crate::keys::{self, CollectionId, Position};
use crate::kv::StorageResult;
use crate::manage;
use crate::state::State;

/// The feature level from which backlogs are kept.
pub(crate) const LEVEL: u32 = 6;
/// The system collection of an environment's change triggers. The database reads `trigger.collection` and `position` of each.
pub const TRIGGERS: &str = "_sys.function_changes";

fn has_triggers(collection: &Collection) -> bool {
    &*collection.name == TRIGGERS && manage::owner_of(&collection.env).is_none()
}

/// The group's own log has every change of `env` after this position.
fn log_start(state: &State, env: &str) -> Position {
    state.trimmed_to().max(state.catalog.residences.of(env).since)
}

/// Copies what triggers have not handled of the log's oldest changes, which end at `last`. Returns whether it had to search them.
pub(crate) fn keep(state: &State, draft: &mut Draft<'_>, last: Position) -> StorageResult<bool> {
    let mut behind = BTreeMap::new();
    for triggers in state.catalog.all().filter(|collection| has_triggers(collection)) {
        let (id, start) = (triggers.id, log_start(state, &triggers.env));
        let (mut slowest, stored) = (Slowest::in_draft(draft, id)?, Header::in_draft(draft, id)?);
        let mut header = stored.clone();
        release_finished(draft, id, &mut header, &slowest, start.max(last));
        slowest.0.retain(|_, position| *position < last);
        for (name, position) in &slowest.0 {
            let complete_after = header.0.entry(name.clone()).or_insert(start.max(*position));
            if *complete_after < *position {
                draft.delete_range(FAMILY, layout::up_to(id, name, *position));
                *complete_after = *position;
            }
        }
        if header != stored {
            header.save(draft, id)?;
        }
        if !slowest.0.is_empty() {
            behind.insert(&*triggers.env, (id, slowest));
        }
    }
    if behind.is_empty() {
        return Ok(false);
    }
    let range = keys::changes(state.trimmed_to().next(), last.next());
    for (position, record) in change_log::first_records(draft, &range, usize::MAX, usize::MAX)? {
        if let Some(change) = ChangeRef::for_triggers(&record)?
            && let Some((id, slowest)) = behind.get(change.env)
            && slowest.is_before(change.collection, position)
        {
            let key = layout::change(*id, change.collection, position);
            draft.put(FAMILY, key, record);
        }
    }
    Ok(true)
}

/// Deletes the backlogs that a write to `collection` has finished, by advancing or deleting triggers.
pub(crate) fn after_write(state: &State, draft: &mut Draft<'_>, collection: &Collection) -> StorageResult<()> {
    if state.level() < LEVEL || !has_triggers(collection) {
        return Ok(());
    }
    let mut header = Header::in_draft(draft, collection.id)?;
    let count = header.0.len();
    if count > 0 {
        let slowest = Slowest::in_draft(draft, collection.id)?;
        release_finished(draft, collection.id, &mut header, &slowest, log_start(state, &collection.env));
    }
    if header.0.len() < count {
        header.save(draft, collection.id)?;
    }
    Ok(())
}

/// Deletes the backlogs whose triggers are all gone, or have reached `log_start`.
fn release_finished(
    draft: &mut Draft<'_>,
    id: CollectionId,
    header: &mut Header,
    slowest: &Slowest,
    log_start: Position,
) {
    header.0.retain(|name, _| {
        let handled = slowest.0.get(name).copied().unwrap_or(Position::MAX);
        // A move repeats this deletion in its target, whose backlog may go further, so the range ends at what was handled.
        if handled >= log_start {
            draft.delete_range(FAMILY, layout::up_to(id, name, handled));
        }
        handled < log_start
    });
}

/// Deletes the backlog of the collection `name`, although its triggers have not handled it.
pub(crate) fn discard(state: &State, draft: &mut Draft<'_>, env: &str, name: &str) -> StorageResult<()> {
    let Some(triggers) = state.catalog.get(env, TRIGGERS) else {
        return Ok(());
    };
    let mut header = Header::in_draft(draft, triggers.id)?;
    let Some(complete_after) = header.0.get_mut(name) else {
        return Ok(());
    };
    *complete_after = log_start(state, env).max(*complete_after);
    draft.delete_range(FAMILY, layout::up_to(triggers.id, name, *complete_after));
    header.save(draft, triggers.id)
}
