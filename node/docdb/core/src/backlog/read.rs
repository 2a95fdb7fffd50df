//! Reads a backlog for its triggers, and finds the triggers that are behind and the backlog that a full disk gives up.

use serde::{Deserialize, Serialize};

use super::layout::{self, FAMILY, Header, Slowest, Trigger};
use super::{TRIGGERS, has_triggers};
use crate::catalog::Collection;
use crate::change_log::{self, Changes, ChangesError};
use crate::database::Database;
use crate::error::Result;
use crate::keys::{CollectionId, Position};
use crate::kv::Direction;
use crate::limits::BACKLOG_LARGE_BYTES;
use crate::manage::Management;
use crate::moving;
use crate::query::Budget;
use crate::read::Snapshot;

/// The search for a trigger's next change reads at most this many pages of the log. A running trigger stores a position less
/// than 512 changes or 1 MiB before it, and the changes of one that does not run reach the backlog.
const SEARCH_PAGES_MAX: usize = 16;
const SEARCH_PAGE_CHANGES: usize = 64;
const SEARCH_PAGE_BYTES: usize = 256 * 1024;

/// A trigger that is behind.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lag {
    /// `FUNCTION/TRIGGER`.
    pub trigger: String,
    /// The time of the oldest change of its collection that it has not passed.
    pub oldest_ms: i64,
}

impl Database {
    /// Changes of `collection` after `after`, for a trigger that has found the log to begin after `oldest`. The last page ends there.
    pub fn backlog(
        &self,
        (env, collection): (&str, &str),
        (after, oldest): (Position, Position),
        count_max: usize,
        bytes_max: usize,
    ) -> Result<Changes, ChangesError> {
        self.read_log(|snapshot| {
            if snapshot.catalog.residences.check(env).is_err() {
                return Ok(Changes::none_after(after));
            }
            let Some(id) = snapshot.catalog.get(env, TRIGGERS).map(|triggers| triggers.id) else {
                return Err(ChangesError::TooOld { oldest });
            };
            // An earlier leader has handled more than this reader knows.
            let handled = Slowest::in_view(snapshot.view, id)?.0.remove(collection);
            if let Some(handled) = handled.filter(|handled| after < *handled) {
                return Ok(Changes { has_more: true, ..Changes::none_after(handled) });
            }
            let complete_after = Header::in_view(snapshot.view, id)?.0.remove(collection).unwrap_or(oldest);
            if after < complete_after {
                return Err(ChangesError::TooOld { oldest: complete_after.min(oldest) });
            }
            let range = layout::between(id, collection, after, oldest);
            let page = change_log::read_page(snapshot.view, (FAMILY, &range), after, count_max, bytes_max)?;
            Ok(Changes { next: if page.has_more { page.next } else { oldest }, has_more: true, ..page })
        })
    }

    /// The command that deletes about the largest backlog, and its collection as `ENV/NAME`. `None` if none is large enough to
    /// free space that matters.
    pub fn pending_backlog_discard(&self, now_ms: i64) -> Result<Option<(Vec<u8>, String)>> {
        self.with_snapshot(&Budget::new(&|| false), now_ms, |snapshot| {
            let mut candidates = Vec::new();
            let is_served = |one: &Collection| snapshot.catalog.residences.check(&one.env).is_ok();
            for triggers in snapshot.catalog.all().filter(|one| has_triggers(one) && is_served(one)) {
                let names = Header::in_view(snapshot.view, triggers.id)?.0.into_keys();
                candidates.extend(names.map(|name| (triggers, name)));
            }
            // Doubling the bound reads no backlog much further than the second largest goes.
            let (mut largest, mut bytes) = (None, BACKLOG_LARGE_BYTES);
            while !candidates.is_empty() && (largest.is_none() || candidates.len() > 1) {
                for (triggers, name) in std::mem::take(&mut candidates) {
                    if has_bytes(snapshot, triggers.id, (&name, Position::default()), bytes)? {
                        candidates.push((triggers, name));
                    }
                }
                largest = candidates.first().cloned().or(largest);
                bytes *= 2;
            }
            let Some((triggers, name)) = largest else {
                return Ok(None);
            };
            let shown = format!("{}/{name}", triggers.env);
            Ok(Some((Management::DiscardBacklog(name).encode(&triggers.env, now_ms)?, shown)))
        })
    }
}

/// Whether the backlog of `collection` has at least this many bytes after `after`.
fn has_bytes(
    snapshot: &Snapshot<'_>,
    id: CollectionId,
    (collection, after): (&str, Position),
    bytes_min: u64,
) -> Result<bool> {
    let range = layout::between(id, collection, after, Position::MAX);
    let mut cursor = snapshot.view.scan(FAMILY, &range, Direction::Forward);
    let (mut bytes, mut count) = (0, 0);
    while bytes < bytes_min && cursor.advance()? {
        count += 1;
        snapshot.budget.check_time(count)?;
        bytes += cursor.value().len() as u64;
    }
    Ok(bytes >= bytes_min)
}

/// The triggers that have a large backlog, or have not passed a change from before `before_ms`.
pub(crate) fn lags(snapshot: &Snapshot<'_>, triggers: &Collection, before_ms: i64) -> Result<Vec<Lag>> {
    let mut found = Vec::new();
    for trigger in Trigger::in_view(snapshot.view, triggers.id)? {
        snapshot.budget.check_time_now()?;
        let range = layout::between(triggers.id, &trigger.collection, trigger.position, Position::MAX);
        let mut cursor = snapshot.view.scan(FAMILY, &range, Direction::Forward);
        let (oldest_ms, is_large) = match cursor.advance()? {
            true => (
                Some(change_log::decode(cursor.value())?.now_ms),
                has_bytes(snapshot, triggers.id, (&trigger.collection, trigger.position), BACKLOG_LARGE_BYTES)?,
            ),
            false => (oldest_in_log(snapshot, &triggers.env, &trigger, before_ms)?, false),
        };
        if let Some(oldest_ms) = oldest_ms.filter(|ms| is_large || *ms < before_ms) {
            found.push(Lag { trigger: trigger.id, oldest_ms });
        }
    }
    Ok(found)
}

/// The time of the trigger's next change in the log, if that is before `before_ms`.
fn oldest_in_log(snapshot: &Snapshot<'_>, env: &str, trigger: &Trigger, before_ms: i64) -> Result<Option<i64>> {
    let mut after = trigger.position;
    for _ in 0..SEARCH_PAGES_MAX {
        let page = match moving::history::read(snapshot, env, after, SEARCH_PAGE_CHANGES, SEARCH_PAGE_BYTES) {
            Ok(page) => page,
            Err(ChangesError::TooOld { oldest }) => Changes { has_more: true, ..Changes::none_after(oldest) },
            Err(ChangesError::Storage(error)) => return Err(error.into()),
        };
        for (_, change) in &page.changes {
            if change.now_ms >= before_ms {
                return Ok(None);
            }
            if change.collection == trigger.collection && change.runs_triggers && !change.kind.is_of_collection() {
                return Ok(Some(change.now_ms));
            }
        }
        if !page.has_more {
            break;
        }
        after = page.next;
    }
    Ok(None)
}
