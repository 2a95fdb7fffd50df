//! Extends the backlogs of a moving environment up to its fence.
//!
//! The target deletes the changes that a move has brought all at once, which is too much for one apply to search. The move
//! therefore also stores those that a trigger has not handled in the target's backlog.

use std::collections::BTreeMap;

use super::layout::{self, Header, Slowest};
use super::{LEVEL, TRIGGERS};
use crate::change_log::ChangeRef;
use crate::keys::{CollectionId, Position};
use crate::kv::StorageResult;
use crate::read::Snapshot;
use crate::state::load_level;

/// The backlogs' part in one copy of an environment. Its keys are of the index family, and have the source's ids.
#[derive(Default)]
pub(crate) struct Transfer {
    /// The collection of the triggers.
    id: Option<CollectionId>,
    slowest: Slowest,
    /// For each collection, where the copy of the log stood when it first saw a trigger.
    followed_after: BTreeMap<String, Position>,
}

impl Transfer {
    /// Reads the triggers, before the changes after `after` are copied.
    pub(crate) fn refresh(&mut self, snapshot: &Snapshot<'_>, env: &str, after: Position) -> StorageResult<()> {
        let is_kept = load_level(snapshot.view)? >= LEVEL;
        let id = snapshot.catalog.get(env, TRIGGERS).map(|triggers| triggers.id).filter(|_| is_kept);
        if id != self.id {
            *self = Self { id, ..Self::default() };
        }
        if let Some(id) = id {
            self.slowest = Slowest::in_view(snapshot.view, id)?;
            for name in self.slowest.0.keys() {
                self.followed_after.entry(name.clone()).or_insert(after);
            }
        }
        Ok(())
    }

    /// The key of a change in the backlog, if it belongs there.
    pub(crate) fn key_of(&self, position: Position, record: &[u8]) -> StorageResult<Option<Vec<u8>>> {
        let (Some(id), Some(change)) = (self.id, ChangeRef::for_triggers(record)?) else {
            return Ok(None);
        };
        Ok(self.slowest.is_before(change.collection, position).then(|| layout::change(id, change.collection, position)))
    }

    /// The key and the record of the target's header. The copy of the log is complete after `copied_after`.
    pub(crate) fn header(
        &self,
        snapshot: &Snapshot<'_>,
        copied_after: Position,
    ) -> StorageResult<Option<(Vec<u8>, Vec<u8>)>> {
        let Some(id) = self.id.filter(|_| !self.followed_after.is_empty()) else {
            return Ok(None);
        };
        let mut header = Header::in_view(snapshot.view, id)?;
        for (name, followed_after) in &self.followed_after {
            let complete_after = header.0.entry(name.clone()).or_insert(copied_after);
            *complete_after = (*complete_after).max(*followed_after);
        }
        Ok(Some((Header::key(id), header.encode()?)))
    }
}
