//! The commands that a leader proposes by itself: steps of builds, expiry, purges and trims.

use super::Database;
use crate::catalog::IndexState;
use crate::command::{Command, WriteOp};
use crate::error::Result;
use crate::keys::Position;
use crate::limits::{EXPIRY_STEPS_MAX, INDEX_STEP_DOCUMENTS_MAX};
use crate::manage::Management;
use crate::query::Budget;
use crate::total::TotalState;
use crate::weight::SMALL_INDEX_STEP_DOCUMENTS;
use crate::{expiry, history, manage, owner_index};

impl Database {
    /// Commands that carry on the builds of indexes and of totals, one for each; the leader proposes them again and
    /// again until there are none. More of them than a build needs are harmless.
    /// Automatic indexes wait unless the disk `has_room`.
    pub fn pending_builds(&self, has_room: bool, now_ms: i64) -> Result<Vec<Vec<u8>>> {
        self.pending_build_steps(has_room, false, now_ms)
    }

    /// The same, in steps that may be small so that other writes do not wait for them.
    pub fn pending_build_steps(&self, has_room: bool, are_small: bool, now_ms: i64) -> Result<Vec<Vec<u8>>> {
        let catalog = self.catalog();
        let documents_max = if are_small { SMALL_INDEX_STEP_DOCUMENTS } else { INDEX_STEP_DOCUMENTS_MAX } as u32;
        let mut commands = Vec::new();
        // One at a time, so that an upgrade does not index all collections at once.
        if self.level() >= 1
            && !catalog.all().any(|collection| owner_index::is_building(collection))
            && let Some(next) = catalog.all().find(|collection| owner_index::is_missing(collection))
        {
            commands.push(Management::IndexOwners(next.name.to_string()).encode(&next.env, now_ms)?);
        }
        for collection in catalog.all() {
            let indexes = collection.indexes.iter();
            let indexes = indexes.filter(|index| matches!(index.state, IndexState::Building { .. }));
            let mut steps: Vec<_> = indexes
                .filter(|index| has_room || !index.is_automatic())
                .map(|index| WriteOp::ContinueBuild { collection: collection.id, index: index.id, documents_max })
                .collect();
            if let Some(total) = &collection.total
                && total.state != TotalState::Ready
            {
                steps.push(WriteOp::ContinueTotal { collection: collection.id, documents_max });
            }
            for op in steps {
                let command = Command { env: collection.env.to_string(), session: None, now_ms, op };
                commands.push(command.encode()?);
            }
        }
        Ok(commands)
    }

    /// Commands that remove documents past the time that time-to-live indexes give them: at most one step of
    /// each index and [`EXPIRY_STEPS_MAX`] in all, beginning with the index numbered `turn` so that each gets
    /// its turn. The leader proposes them now and then; proposing one twice is harmless.
    pub fn pending_expirations(&self, now_ms: i64, turn: usize) -> Result<Vec<Vec<u8>>> {
        self.pending_expirations_unless(now_ms, turn, &|_| false)
    }

    /// The same, without the app's collections in environments for which `is_paused` holds.
    pub fn pending_expirations_unless(
        &self,
        now_ms: i64,
        turn: usize,
        is_paused: &dyn Fn(&str) -> bool,
    ) -> Result<Vec<Vec<u8>>> {
        let has_any = self.published.read().all().any(|collection| expiry::indexes(collection).next().is_some());
        if !has_any {
            return Ok(Vec::new());
        }
        let budget = Budget::new(&|| false);
        self.with_snapshot(&budget, now_ms, |snapshot| expiry::pending(snapshot, turn, EXPIRY_STEPS_MAX, is_paused))
    }

    /// Commands that delete dropped collections whose time is over. Proposing one twice is harmless.
    pub fn pending_purges(&self, now_ms: i64) -> Result<Vec<Vec<u8>>> {
        let catalog = self.catalog();
        manage::pending_purges(&catalog, now_ms, EXPIRY_STEPS_MAX)
    }

    /// Commands that keep the histories of collections within their budget, or clear the large ones on a short disk.
    /// Each of the latter comes with the name of its collection.
    pub fn pending_history_trims(&self, now_ms: i64, is_disk_short: bool) -> Result<Vec<history::PendingTrim>> {
        self.with_snapshot(&Budget::new(&|| false), now_ms, |snapshot| history::pending_trims(snapshot, is_disk_short))
    }

    /// A command that shortens the change log ahead of its retention, by changes up to `up_to` that were made until
    /// `until_ms`. `None` if it would delete nothing, or if the group is below feature level 3.
    pub fn pending_trim(&self, up_to: Position, until_ms: i64, now_ms: i64) -> Result<Option<Vec<u8>>> {
        let last = self.state.lock().log.last_closed(up_to, until_ms);
        let last = last.filter(|_| self.level() >= 3);
        last.map(|last| manage::command("", now_ms, WriteOp::TrimChanges(last))).transpose()
    }
}
