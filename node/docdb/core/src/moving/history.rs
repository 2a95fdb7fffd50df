//! The changes of one environment as a single sequence, across all its moves.
//!
//! An environment brings its retained changes with their positions, and the target numbers all later changes higher. A
//! position that a watch, a trigger, a transaction or a backup took in one group is therefore valid in the next.

use super::residence::Status;
use crate::change_log::{self, Changes, ChangesError};
use crate::database::Database;
use crate::keys::{self, Position};
use crate::kv::{Family, StorageError};
use crate::query::Budget;
use crate::read::Snapshot;
use crate::state::Counters;

impl Database {
    /// Like [`Self::changes`], for one environment. A page may be empty although more follow. The position does not
    /// advance in a group that the environment has left.
    pub fn changes_of(
        &self,
        env: &str,
        after: Position,
        count_max: usize,
        bytes_max: usize,
    ) -> Result<Changes, ChangesError> {
        self.read_log(|snapshot| read(snapshot, env, after, count_max, bytes_max))
    }

    pub(crate) fn read_log(
        &self,
        read: impl FnOnce(&Snapshot<'_>) -> Result<Changes, ChangesError>,
    ) -> Result<Changes, ChangesError> {
        let read = self.with_snapshot(&Budget::new(&|| false), 0, |snapshot| Ok(read(snapshot)));
        read.map_err(|error| StorageError::Engine { action: "read the change log", message: error.message })?
    }

    /// Whether what [`Self::changes`] has returned so far includes every change of `env` after `after`.
    pub fn has_log_of(&self, env: &str, after: Position) -> bool {
        let residence = self.catalog().residences.of(env);
        residence.status == Status::Serving && residence.since <= after
    }
}

pub(crate) fn read(
    snapshot: &Snapshot<'_>,
    env: &str,
    after: Position,
    count_max: usize,
    bytes_max: usize,
) -> Result<Changes, ChangesError> {
    let (view, residence) = (snapshot.view, snapshot.catalog.residences.of(env));
    let end = match residence.status {
        Status::Serving => Position::MAX,
        Status::Fenced(fence) if after < fence => fence,
        _ => return Ok(Changes::none_after(after)),
    };
    let trimmed_to = Counters::load(view)?.trimmed_to.max(residence.since).min(end);
    if let Some((id, history)) = residence.history.filter(|_| after < residence.since) {
        if after < history.trimmed_to {
            return Err(ChangesError::TooOld { oldest: history.trimmed_to });
        }
        let range = keys::documents_after(id, &keys::change(after));
        let mut page = change_log::read_page(view, (Family::Docs, &range), after, count_max, bytes_max)?;
        if !page.has_more {
            (page.next, page.has_more) = (residence.since, true);
        }
        return Ok(page);
    }
    let mut page = change_log::read(view, after, trimmed_to, count_max, bytes_max)?;
    page.changes.retain(|(_, change)| change.env == env);
    if page.next >= end {
        (page.next, page.has_more) = (end, false);
    }
    Ok(page)
}
