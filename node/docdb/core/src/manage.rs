//! Commands that manage a group or an environment as a whole: the feature level, checks, dropped collections, restores and moves.
//!
//! An environment has two hidden areas, which are catalogs of their own in the same group: one for dropped collections,
//! and one that a restore is written to. A collection's data is keyed by its id, so moving it rewrites one record.

use std::sync::Arc;

use bson::rawdoc;
use serde::{Deserialize, Serialize};

use crate::apply::{self, Executed, Place};
use crate::automatic;
use crate::catalog::{Catalog, Collection};
use crate::change_log::{ChangeKind, ChangeRef};
use crate::command::{Command, WriteOp};
use crate::draft::Draft;
use crate::error::Result;
use crate::history;
use crate::kv::StorageResult;
use crate::limits::{DROPPED_LIFE_MS, DROPPED_PER_ENV_MAX};
use crate::moving::{self, MoveStep};
use crate::op::{Op, OpReply};
use crate::owner_index;
use crate::state::State;
use crate::write::Failure;

/// The highest feature level that this release applies. Level 0 is the behavior of release 0.1.0. From level 1, dropped
/// collections are retained, definitions are written to the change log, collections have an index on `_openid`, text
/// indexes exist, and writes use the corrected query semantics. From level 2, new text indexes separate letters from
/// digits, and writes sort place names by their own readings. From level 4, automatic indexes exist. From level 5,
/// the collections of apps have a history. From level 6, it records large arrays in part, and changes outlive the change log
/// until their triggers have handled them. From level 7, a number is stored as the type that its validator names.
/// Levels 2 to 6 also enable formats outside the database.
pub const LEVEL: u32 = 7;

const DROPPED_PREFIX: &str = "_dropped/";
const RESTORE_PREFIX: &str = "_restoring/";

/// The area that holds the dropped collections of `env`.
pub fn dropped_area(env: &str) -> String {
    format!("{DROPPED_PREFIX}{env}")
}

/// The area that a restore of `env` is written to.
pub fn restore_area(env: &str) -> String {
    format!("{RESTORE_PREFIX}{env}")
}

pub(crate) fn is_restore_area(name: &str) -> bool {
    name.starts_with(RESTORE_PREFIX)
}

/// The environment that `area` belongs to; `None` if it is not an area.
pub fn owner_of(area: &str) -> Option<&str> {
    area.strip_prefix(DROPPED_PREFIX).or_else(|| area.strip_prefix(RESTORE_PREFIX))
}

/// The parts of a collection's name in the dropped area.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Dropped<'a> {
    /// When it was dropped, in milliseconds since 1970.
    pub at_ms: i64,
    /// Unique in the group.
    pub id: &'a str,
    /// The name that it had.
    pub name: &'a str,
}

impl<'a> Dropped<'a> {
    /// Splits a name of the dropped area.
    pub fn parse(stored: &'a str) -> Option<Self> {
        let mut parts = stored.splitn(3, '.');
        Some(Self { at_ms: parts.next()?.parse().ok()?, id: parts.next()?, name: parts.next()? })
    }
}

/// The writes of [`Op::Manage`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ManageOp {
    /// Manages the environment or its group.
    Command(Management),
    /// Changes the automatic indexes of a collection.
    Automatic {
        /// Target.
        collection: String,
        /// What to do.
        step: automatic::Step,
    },
    /// Undoes changes of a collection, or deletes from its history.
    History {
        /// Target.
        collection: String,
        /// What to do.
        step: history::Step,
    },
}

impl From<ManageOp> for Op {
    fn from(op: ManageOp) -> Self {
        Self::Manage(Box::new(op))
    }
}

/// A command that only the node itself may issue. Variants are only ever appended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Management {
    /// Applies all later commands of the group under this feature level, unless it is at a higher one.
    RaiseLevel(u32),
    /// Moves a collection from the dropped area back to the environment.
    Undrop {
        /// Its name in the dropped area.
        stored: String,
        /// The name to give it.
        to: String,
    },
    /// Moves all collections from the restore area to the environment. Those that they replace are dropped.
    Adopt {
        /// A collection that must exist in the area, and is deleted. It makes a repeated command fail.
        marker: String,
        /// Whether the other collections of the environment are dropped too.
        is_whole: bool,
        /// Collections of the environment that stay as they are, if they exist.
        keep: Vec<String>,
    },
    /// Deletes the collections of an environment or an area, and of its areas, permanently.
    Erase {
        /// Collections that were created later stay.
        created_until_ms: i64,
    },
    /// Changes nothing, and makes every replica hash its state as of this command.
    Check,
    /// Starts to build the built-in `_openid` index of the collection with this name, if it needs one.
    IndexOwners(String),
    /// Gives a collection another name. A collection that has this name is dropped.
    Replace {
        /// The collection.
        from: String,
        /// Its new name.
        to: String,
    },
    /// Deletes the collection with this name permanently, if it exists.
    Discard(String),
    /// A step of moving the environment to another group.
    Move {
        /// Grows with each attempt.
        epoch: u64,
        /// What to do.
        step: MoveStep,
    },
    /// Deletes the changes of the collection with this name that its triggers have yet to handle and the change log no longer
    /// has. From feature level 6.
    DiscardBacklog(String),
}

impl Management {
    /// The operation that issues the command.
    pub fn into_op(self) -> Op {
        ManageOp::Command(self).into()
    }

    /// The command for the log, for a leader that proposes it without a session.
    pub fn encode(self, env: &str, now_ms: i64) -> Result<Vec<u8>> {
        command(env, now_ms, WriteOp::Manage(self))
    }
}

pub(crate) fn command(env: &str, now_ms: i64, op: WriteOp) -> Result<Vec<u8>> {
    let (env, session) = (env.to_owned(), None);
    let command = Command { env, session, now_ms, op };
    command.encode()
}

/// Commands that delete the dropped collections whose time is over, at most `count_max`.
pub(crate) fn pending_purges(catalog: &Catalog, now_ms: i64, count_max: usize) -> Result<Vec<Vec<u8>>> {
    let is_over = |dropped: Dropped<'_>| now_ms.saturating_sub(dropped.at_ms) > DROPPED_LIFE_MS;
    let over = catalog.all().filter(|collection| {
        collection.env.starts_with(DROPPED_PREFIX) && Dropped::parse(&collection.name).is_some_and(is_over)
    });
    let purge = |dropped: &Arc<Collection>| {
        let collection = dropped.name.to_string();
        command(&dropped.env, now_ms, WriteOp::DropCollection { collection })
    };
    over.take(count_max).map(purge).collect()
}

pub(crate) fn execute(
    state: &mut State,
    draft: &mut Draft<'_>,
    place: &Place,
    env: &str,
    management: &Management,
) -> Result<Executed, Failure> {
    match management {
        Management::Move { epoch, step } => {
            return moving::execute(state, draft, place, env, (*epoch, step));
        }
        Management::RaiseLevel(level) => {
            state.raise_level(draft, *level)?;
            history::begin_all(state, draft, place.now_ms)?;
        }
        Management::DiscardBacklog(name) => crate::backlog::discard(state, draft, env, name)?,
        Management::Check => state.is_check_due = true,
        Management::IndexOwners(name) => owner_index::add_to_existing(state, draft, env, name)?,
        Management::Replace { from, to } => {
            let collection = state.catalog.require(env, from)?.clone();
            // Checked first, because a refusal does not restore the catalog.
            crate::catalog::check_name("collection", to)?;
            if let Some(replaced) = state.catalog.get(env, to).filter(|_| from != to).cloned() {
                drop_collection(state, draft, place, &replaced)?;
            }
            apply::rename_collection(state, draft, place, &collection, to)?;
        }
        Management::Discard(name) => {
            if let Some(collection) = state.catalog.get(env, name).cloned() {
                apply::delete_collection(state, draft, &collection);
                log_drop(state, draft, place, &collection)?;
            }
        }
        Management::Undrop { stored, to } => {
            let dropped = state.catalog.require(&dropped_area(env), stored)?.clone();
            state.catalog.check_create(env, to)?;
            introduce(state, draft, place, &dropped, (env, to))?;
        }
        Management::Adopt { marker, is_whole, keep } => {
            let marker = state.catalog.require(&restore_area(env), marker)?.clone();
            adopt(state, draft, place, env, &marker, (*is_whole, keep))?;
        }
        Management::Erase { created_until_ms } => {
            for name in [env, &dropped_area(env), &restore_area(env)] {
                let mut old = collections(state, name);
                old.retain(|collection| collection.created_ms <= *created_until_ms);
                for collection in old {
                    apply::delete_collection(state, draft, &collection);
                    log_drop(state, draft, place, &collection)?;
                }
            }
        }
    }
    Ok(OpReply::Done.into())
}

fn collections(state: &State, env: &str) -> Vec<Arc<Collection>> {
    state.catalog.collections(env).cloned().collect()
}

fn adopt(
    state: &mut State,
    draft: &mut Draft<'_>,
    place: &Place,
    env: &str,
    marker: &Collection,
    (is_whole, keep): (bool, &[String]),
) -> StorageResult<()> {
    apply::delete_collection(state, draft, marker);
    for present in collections(state, env) {
        let restored = state.catalog.get(&marker.env, &present.name).cloned();
        if keep.iter().any(|name| **name == *present.name) {
            if let Some(restored) = restored {
                apply::delete_collection(state, draft, &restored);
            }
        } else if is_whole || restored.is_some() {
            drop_collection(state, draft, place, &present)?;
        }
    }
    for restored in collections(state, &marker.env) {
        introduce(state, draft, place, &restored, (env, &restored.name))?;
    }
    Ok(())
}

/// Drops a collection. From level 1, a collection of an app is moved to the dropped area instead of being deleted.
pub(crate) fn drop_collection(
    state: &mut State,
    draft: &mut Draft<'_>,
    place: &Place,
    collection: &Collection,
) -> StorageResult<()> {
    let is_system = collection.env.starts_with('_') || collection.name.starts_with("_sys.");
    if state.level() == 0 || is_system {
        apply::delete_collection(state, draft, collection);
        return log_drop(state, draft, place, collection);
    }
    let area = dropped_area(&collection.env);
    // Padded, so that the oldest comes first.
    let (at_ms, id) = (place.now_ms, collection.id.0);
    let stored = format!("{at_ms:015}.{id}.{}", collection.name);
    let earlier = collections(state, &area);
    if earlier.len() >= DROPPED_PER_ENV_MAX {
        apply::delete_collection(state, draft, &earlier[0]);
    }
    relocate(state, draft, collection, (&area, &stored))?;
    log_drop(state, draft, place, collection)
}

fn log_drop(state: &mut State, draft: &mut Draft<'_>, place: &Place, collection: &Collection) -> StorageResult<()> {
    let (env, name) = (&collection.env, &collection.name);
    let change = ChangeRef::new(ChangeKind::DropCollection, env, name, place.now_ms);
    state.log_change_ref(draft, place.log_index, &change)
}

/// Moves a collection out of an area. The change log records a rename to its own name, which tells readers that its
/// documents are not in the log.
fn introduce(
    state: &mut State,
    draft: &mut Draft<'_>,
    place: &Place,
    collection: &Collection,
    (env, name): (&str, &str),
) -> StorageResult<()> {
    relocate(state, draft, collection, (env, name))?;
    if let Some(introduced) = state.catalog.get(env, name) {
        history::begin(state, draft, introduced, place.now_ms)?;
    }
    let to = rawdoc! { "to": name };
    let change = ChangeRef::new(ChangeKind::RenameCollection, env, name, place.now_ms);
    state.log_change_ref(draft, place.log_index, &change.images(None, Some(&to)))
}

fn relocate(
    state: &mut State,
    draft: &mut Draft<'_>,
    collection: &Collection,
    (env, name): (&str, &str),
) -> StorageResult<()> {
    let mut moved = collection.clone();
    (moved.env, moved.name) = (env.into(), name.into());
    state.remove_collection(draft, collection);
    state.put_collection(draft, moved)
}

#[cfg(test)]
mod tests;
