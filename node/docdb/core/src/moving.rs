//! Moves an environment from one group to another while it is in use.
//!
//! | Step | Group | Effect |
//! |---|---|---|
//! | `Begin` | target | Reserves a block of ids |
//! | `Load`, repeated | target | Stores keys of the source under those ids, where nothing reads them |
//! | `Fence` | source | Refuses all requests of the environment; a last `Load` follows |
//! | `Activate` | target | Adds the collections to the catalog. This is the commit point. |
//! | `Release` | source | Deletes the old copy |
//!
//! To end an interrupted attempt, send `Cancel` to the target. It reports that the attempt was committed, or makes sure
//! that it never will be; `Release` or `Resume` follows. Each attempt has a higher epoch, and a group refuses the steps of
//! earlier ones, so at most one group serves an environment however many coordinators run.
//!
//! The outcomes of writes move too, so retries stay exactly-once, and so do the retained changes (`history`).

mod export;
pub(crate) mod history;
pub(crate) mod residence;
pub(crate) mod tracker;

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

pub use self::export::{Export, Page};
use self::residence::{History, Residence, Status};
use crate::apply::{self, Executed, Place};
use crate::catalog::Collection;
use crate::change_log::{ChangeKind, ChangeRef};
use crate::draft::Draft;
use crate::error::{Error, ErrorCode};
use crate::keys::{self, CollectionId, Position};
use crate::kv::{Family, KeyRange, StorageResult};
use crate::op::OpReply;
use crate::state::{State, Tally};
use crate::write::Failure;

/// The reply to a [`MoveStep::Cancel`] that came after the commit point.
pub const COMMITTED: OpReply = OpReply::Counted { count: 1 };
/// Ids reserved for one move; more than an environment can have collections and indexes.
const ID_BLOCK: u64 = 1 << 24;
/// The number, within the block, under which the history is stored.
const HISTORY: u32 = 0;

/// A step of a move. Variants are only ever appended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum MoveStep {
    /// Prepares the target.
    Begin {
        /// The source's last id. Ids are also versions of access rules, which must keep growing.
        last_id: u64,
    },
    /// Stores a part of the environment in the target.
    Load(Records),
    /// Stops the source from serving.
    Fence,
    /// Makes the target serve.
    Activate(Box<Manifest>),
    /// Deletes the environment from the source.
    Release,
    /// Deletes what the target has loaded, unless it replies [`COMMITTED`].
    Cancel,
    /// Makes the source serve again.
    Resume,
}

/// Stored entries on their way to the target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Records(Vec<Record>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Record {
    /// `None` deletes the key.
    Set(Key, Option<ByteBuf>),
    /// Continues a value that is too large for one command.
    Append(Key, ByteBuf),
    Session {
        id: u64,
        last_used_ms: i64,
        outcome: Option<ByteBuf>,
    },
    /// Deletes the keys from this one up to the given rest, or all further keys of its id. From feature level 6.
    DeleteRange(Key, Option<ByteBuf>),
}

/// The key of a document or an index entry, with a number within the reserved block in place of its id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Key {
    is_index: bool,
    number: u32,
    rest: ByteBuf,
}

impl Key {
    fn stored(&self, base: u64) -> (Family, Vec<u8>) {
        let family = if self.is_index { Family::Index } else { Family::Docs };
        (family, keys::joined(base + u64::from(self.number), &self.rest))
    }
}

/// The catalog of an environment at its fence. Its ids are numbers within the reserved block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The id, the catalog record and the tally of each collection.
    collections: Vec<(u32, ByteBuf, ByteBuf)>,
    /// Collections and indexes that were deleted during the copy.
    deleted: Vec<u32>,
    history: History,
    fence: Position,
    last_id: u64,
    /// The source's feature level, which a new group may not have recorded yet.
    level: u32,
}

pub(crate) fn execute(
    state: &mut State,
    draft: &mut Draft<'_>,
    place: &Place,
    env: &str,
    (epoch, step): (u64, &MoveStep),
) -> Result<Executed, Failure> {
    let before = state.catalog.residences.of(env);
    let is_first = epoch > before.epoch;
    let mut after = Residence { epoch, ..before };
    let is_empty = state.catalog.owned_by(env).next().is_none();
    match (step, before.status) {
        _ if epoch < before.epoch => return Err(out_of_order(env, epoch, before).into()),
        (MoveStep::Begin { last_id }, _) if is_first && is_empty => {
            discard(state, draft, env, &mut after);
            let base = state.reserve_ids(last_id + ID_BLOCK, ID_BLOCK);
            after.status = Status::Arriving { base };
        }
        (MoveStep::Load(records), Status::Arriving { base }) if !is_first => {
            load(state, draft, base, records)?;
        }
        (MoveStep::Fence, Status::Serving) if is_first => {
            after.status = Status::Fenced(state.last_change());
        }
        (MoveStep::Activate(manifest), Status::Arriving { base }) if !is_first && manifest.last_id < base => {
            activate(state, draft, base, manifest)?;
            state.continue_positions_after(draft, manifest.fence, place.log_index)?;
            log_move(state, draft, place, env)?;
            after.status = Status::Serving;
            after.since = state.last_change();
            after.history = Some((CollectionId(base + u64::from(HISTORY)), manifest.history));
        }
        (MoveStep::Release, _) => {
            discard(state, draft, env, &mut after);
            log_move(state, draft, place, env)?;
        }
        (MoveStep::Cancel, Status::Serving) if !is_first => return Ok(COMMITTED.into()),
        (MoveStep::Cancel, _) if is_empty => discard(state, draft, env, &mut after),
        // `Begin` was refused, and the collections are not this move's.
        (MoveStep::Cancel, _) => after = before,
        (MoveStep::Resume, _) => after.status = Status::Serving,
        _ => return Err(out_of_order(env, epoch, before).into()),
    }
    if after != before {
        state.put_residence(draft, env, after)?;
    }
    Ok(OpReply::Done.into())
}

fn out_of_order(env: &str, epoch: u64, Residence { epoch: known, status, .. }: Residence) -> Error {
    let message = format!(
        "the group refused a step of move {epoch} of environment '{env}', which is {status:?} there after move {known}; start the move again"
    );
    Error::new(ErrorCode::RequestFailed, message)
}

fn load(state: &mut State, draft: &mut Draft<'_>, base: u64, records: &Records) -> StorageResult<()> {
    for record in &records.0 {
        match record {
            Record::Set(key, value) => match (key.stored(base), value) {
                ((family, key), Some(value)) => draft.put(family, key, value.to_vec()),
                ((family, key), None) => draft.delete(family, key),
            },
            Record::Append(key, more) => {
                let (family, key) = key.stored(base);
                let mut value = draft.get(family, &key)?.unwrap_or_default();
                value.extend_from_slice(more);
                draft.put(family, key, value);
            }
            Record::DeleteRange(first, end) => {
                let (id, (family, start)) = (base + u64::from(first.number), first.stored(base));
                let end = end.as_ref().map_or_else(|| keys::id_block(id, 1).end, |rest| keys::joined(id, rest));
                draft.delete_range(family, KeyRange { start, end });
            }
            Record::Session { id, last_used_ms, outcome } => {
                let outcome = outcome.as_ref().map(|record| record.as_slice());
                state.sessions.adopt(draft, *id, *last_used_ms, outcome)?;
            }
        }
    }
    Ok(())
}

fn activate(state: &mut State, draft: &mut Draft<'_>, base: u64, manifest: &Manifest) -> StorageResult<()> {
    state.raise_level(draft, manifest.level)?;
    for (number, record, tally) in &manifest.collections {
        let mut collection = Collection::decode(CollectionId(base + u64::from(*number)), record)?;
        for index in &mut collection.indexes {
            index.id.0 += base;
        }
        state.set_tally(collection.id, Tally::decode(tally)?);
        state.put_collection(draft, collection)?;
    }
    for number in &manifest.deleted {
        delete_ids(draft, base + u64::from(*number), 1);
    }
    Ok(())
}

/// Deletes the group's copy of `env`, complete or not.
fn discard(state: &mut State, draft: &mut Draft<'_>, env: &str, residence: &mut Residence) {
    for collection in state.catalog.owned_by(env).cloned().collect::<Vec<_>>() {
        apply::delete_collection(state, draft, &collection);
    }
    if let Status::Arriving { base } = residence.status {
        delete_ids(draft, base, ID_BLOCK);
    }
    residence.delete_history(draft);
    residence.status = Status::Absent;
}

fn delete_ids(draft: &mut Draft<'_>, first: u64, count: u64) {
    for family in [Family::Docs, Family::Index] {
        draft.delete_range(family, keys::id_block(first, count));
    }
}

fn log_move(state: &mut State, draft: &mut Draft<'_>, place: &Place, env: &str) -> StorageResult<()> {
    let change = ChangeRef::new(ChangeKind::Move, env, "", place.now_ms);
    state.log_change_ref(draft, place.log_index, &change)
}

#[cfg(test)]
pub(crate) mod tests;
