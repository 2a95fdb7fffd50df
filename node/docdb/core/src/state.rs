//! What the applying side keeps in memory between commands: catalog, tallies, sessions, the shape of
//! the change log, counters. All of it is also in the store and is read from there at open.
//!
//! Only `apply` changes it, under its lock. When the batch that carries a change cannot be written,
//! the database closes itself, so memory never runs ahead of the store for a later command.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::backlog;
use crate::catalog::{Catalog, Collection};
use crate::change_log::{ChangeLog, ChangeRef, Retention};
use crate::codec::{self, Magic};
use crate::database::AppliedEffects;
use crate::draft::Draft;
use crate::history::Author;
use crate::keys::{self, CollectionId, Position};
use crate::kv::{Direction, Family, StorageError, StorageResult, View};
use crate::moving::residence::Residence;
use crate::partial_apply::PartialApply;
use crate::session::Sessions;

/// How many documents a collection has, how large they are together, and what its total has come to.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    pub(crate) documents: u64,
    pub(crate) bytes: u64,
    /// Wide enough for as many of the largest numbers as there can be documents. Zero without a total.
    pub(crate) total: i128,
}

/// The version of tallies with a total other than zero; others are in the first, without one.
const WITH_TOTAL: u8 = 2;

impl Tally {
    pub(crate) fn decode(record: &[u8]) -> StorageResult<Self> {
        let (documents, bytes, total) = if codec::record_version(record) == Some(WITH_TOTAL) {
            codec::decode_record_as(Magic::Tally, WITH_TOTAL, record)?
        } else {
            let (documents, bytes) = codec::decode_record(Magic::Tally, record)?;
            (documents, bytes, 0)
        };
        Ok(Self { documents, bytes, total })
    }

    pub(crate) fn encode(&self) -> StorageResult<Vec<u8>> {
        match self.total {
            0 => codec::encode_record(Magic::Tally, &(self.documents, self.bytes)),
            total => {
                let record = (self.documents, self.bytes, total);
                codec::encode_record_as(Magic::Tally, WITH_TOTAL, &record)
            }
        }
    }
}

/// Numbers of the store as a whole.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Counters {
    /// The last id given to a collection, index or session.
    pub(crate) last_id: u64,
    /// The latest stamped time: the clock of everything that ages.
    pub(crate) clock_ms: i64,
    /// The last change in the log.
    pub(crate) last_change: Position,
    /// The last change that was trimmed from the log.
    pub(crate) trimmed_to: Position,
}

impl Counters {
    pub(crate) fn load(view: &dyn View) -> StorageResult<Self> {
        Self::read(view.get(Family::Meta, &keys::counters())?)
    }

    /// The counters in their record; zero when there is none yet.
    pub(crate) fn read(record: Option<Vec<u8>>) -> StorageResult<Self> {
        record.map_or_else(|| Ok(Self::default()), |record| codec::decode_record(Magic::Counters, &record))
    }
}

/// Reads a collection's tally as a view holds it.
pub(crate) fn load_tally(view: &dyn View, collection: CollectionId) -> StorageResult<Tally> {
    match view.get(Family::Meta, &keys::tally(collection))? {
        Some(record) => Tally::decode(&record),
        None => Ok(Tally::default()),
    }
}

/// Reads the feature level as a view holds it.
pub(crate) fn load_level(view: &dyn View) -> StorageResult<u32> {
    let record = view.get(Family::Meta, &keys::level())?;
    record.map_or(Ok(0), |record| codec::decode_record(Magic::Level, &record))
}

/// The state of the applying side.
#[derive(Debug)]
pub(crate) struct State {
    pub(crate) catalog: Arc<Catalog>,
    /// The catalog differs from what readers have.
    pub(crate) catalog_changed: bool,
    /// It differs in nothing that readers look at: how far builds of indexes are.
    pub(crate) builds_moved: bool,
    /// The last command asked for a digest.
    pub(crate) is_check_due: bool,
    pub(crate) sessions: Sessions,
    pub(crate) log: ChangeLog,
    pub(crate) retention: Retention,
    pub(crate) partial_apply: Option<PartialApply>,
    /// For operators; not in the store.
    pub(crate) effects: AppliedEffects,
    /// Of the current command, if it names one.
    pub(crate) author: Option<Author>,
    /// Bytes of the change log that the current command may still search for the backlogs of triggers. That bounds its time and
    /// memory when a day's changes expire at once.
    search_allowance: u64,
    level: u32,
    /// Added to log indexes to give change positions.
    position_offset: u64,
    counters: Counters,
    saved_counters: Counters,
    tallies: BTreeMap<CollectionId, Tally>,
    unsaved_tallies: BTreeSet<CollectionId>,
}

impl State {
    pub(crate) fn load(view: &dyn View, retention: Retention) -> StorageResult<Self> {
        let mut tallies = BTreeMap::new();
        let mut cursor = view.scan(Family::Meta, &keys::tallies(), Direction::Forward);
        while cursor.advance()? {
            let id = keys::meta_number(cursor.key())
                .ok_or_else(|| StorageError::corrupt("a counter key has an invalid length"))?;
            tallies.insert(CollectionId(id), Tally::decode(cursor.value())?);
        }
        let counters = Counters::load(view)?;
        let offset = view.get(Family::Meta, &keys::position_offset())?;
        let offset = offset.map(|record| codec::decode_record(Magic::PositionOffset, &record));
        Ok(Self {
            position_offset: offset.transpose()?.unwrap_or(0),
            level: load_level(view)?,
            search_allowance: 0,
            catalog: Arc::new(Catalog::load(view)?),
            catalog_changed: false,
            builds_moved: false,
            is_check_due: false,
            sessions: Sessions::load(view)?,
            log: ChangeLog::load(view, counters.trimmed_to)?,
            retention,
            partial_apply: PartialApply::load(view)?,
            effects: AppliedEffects::default(),
            author: None,
            saved_counters: counters.clone(),
            counters,
            tallies,
            unsaved_tallies: BTreeSet::new(),
        })
    }

    /// The feature level under which commands are applied.
    pub(crate) fn level(&self) -> u32 {
        self.level
    }

    pub(crate) fn raise_level(&mut self, draft: &mut Draft<'_>, level: u32) -> StorageResult<()> {
        if level > self.level {
            let record = codec::encode_record(Magic::Level, &level)?;
            draft.put(Family::Meta, keys::level(), record);
            self.level = level;
        }
        Ok(())
    }

    /// An id that was never given out before.
    pub(crate) fn new_id(&mut self) -> u64 {
        self.counters.last_id += 1;
        self.counters.last_id
    }

    pub(crate) fn last_id(&self) -> u64 {
        self.counters.last_id
    }

    /// Reserves `count` consecutive ids greater than `above`, and returns the first.
    pub(crate) fn reserve_ids(&mut self, above: u64, count: u64) -> u64 {
        let last = self.counters.last_id.max(above);
        self.counters.last_id = last + count;
        last + 1
    }

    /// Gives all further changes, from the entry at `log_index` on, positions after `position`.
    pub(crate) fn continue_positions_after(
        &mut self,
        draft: &mut Draft<'_>,
        position: Position,
        log_index: u64,
    ) -> StorageResult<()> {
        let needed = (position.log_index + 1).saturating_sub(log_index);
        self.position_offset = self.position_offset.max(needed);
        let record = codec::encode_record(Magic::PositionOffset, &self.position_offset)?;
        draft.put(Family::Meta, keys::position_offset(), record);
        Ok(())
    }

    pub(crate) fn put_residence(
        &mut self,
        draft: &mut Draft<'_>,
        env: &str,
        residence: Residence,
    ) -> StorageResult<()> {
        let record = codec::encode_record(Magic::Residence, &(env, residence))?;
        draft.put(Family::Meta, keys::residence(env), record);
        Arc::make_mut(&mut self.catalog).residences.0.insert(env.to_owned(), residence);
        self.catalog_changed = true;
        Ok(())
    }

    /// Begins a command, and moves the clock on to its stamped time. The clock never goes back.
    pub(crate) fn tick(&mut self, now_ms: i64) {
        self.counters.clock_ms = self.counters.clock_ms.max(now_ms);
        self.search_allowance = self.retention.segment_bytes;
    }

    pub(crate) fn clock_ms(&self) -> i64 {
        self.counters.clock_ms
    }

    pub(crate) fn last_change(&self) -> Position {
        self.counters.last_change
    }

    /// The last change that is no longer in the log.
    pub(crate) fn trimmed_to(&self) -> Position {
        self.counters.trimmed_to
    }

    pub(crate) fn tally(&self, collection: CollectionId) -> Tally {
        self.tallies.get(&collection).copied().unwrap_or_default()
    }

    pub(crate) fn set_tally(&mut self, collection: CollectionId, tally: Tally) {
        self.tallies.insert(collection, tally);
        self.unsaved_tallies.insert(collection);
    }

    pub(crate) fn remove_tally(&mut self, draft: &mut Draft<'_>, collection: CollectionId) {
        self.tallies.remove(&collection);
        self.unsaved_tallies.remove(&collection);
        draft.delete(Family::Meta, keys::tally(collection));
    }

    /// Adds or replaces a collection, in memory and in the draft.
    pub(crate) fn put_collection(&mut self, draft: &mut Draft<'_>, collection: Collection) -> StorageResult<()> {
        draft.put(Family::Meta, keys::collection(collection.id), collection.encode()?);
        Arc::make_mut(&mut self.catalog).put(collection);
        self.catalog_changed = true;
        Ok(())
    }

    /// Replaces a collection of which only the build of an index has moved on.
    pub(crate) fn put_building(&mut self, draft: &mut Draft<'_>, collection: Collection) -> StorageResult<()> {
        let catalog_changed = self.catalog_changed;
        self.put_collection(draft, collection)?;
        self.catalog_changed = catalog_changed;
        self.builds_moved = true;
        Ok(())
    }

    pub(crate) fn remove_collection(&mut self, draft: &mut Draft<'_>, collection: &Collection) {
        draft.delete(Family::Meta, keys::collection(collection.id));
        Arc::make_mut(&mut self.catalog).remove(&collection.env, &collection.name);
        self.catalog_changed = true;
    }

    /// Logs one change made by the entry at `log_index`.
    pub(crate) fn log_change(&mut self, draft: &mut Draft<'_>, log_index: u64, change: Vec<u8>) -> StorageResult<()> {
        let log_index = log_index + self.position_offset;
        let last = self.counters.last_change;
        let position = if last.log_index == log_index { last.next() } else { Position { log_index, op: 0 } };
        self.counters.last_change = position;
        let now_ms = self.counters.clock_ms;
        self.search_allowance = self.search_allowance.saturating_add(change.len() as u64);
        self.log.append(draft, position, now_ms, change, self.retention, self.level)?;
        self.trim_changes(draft, None)
    }

    /// Deletes the changes that are beyond the retention, and the segments that end at or before `up_to`.
    pub(crate) fn trim_changes(&mut self, draft: &mut Draft<'_>, up_to: Option<Position>) -> StorageResult<()> {
        let now_ms = self.counters.clock_ms;
        while let Some((trimmed_to, bytes)) = self.log.due(now_ms, self.retention, up_to) {
            if self.level >= backlog::LEVEL {
                if self.search_allowance < self.retention.segment_bytes {
                    break;
                }
                if backlog::keep(self, draft, trimmed_to)? {
                    self.search_allowance = self.search_allowance.saturating_sub(bytes);
                }
            }
            self.log.trim_oldest(draft);
            self.counters.trimmed_to = trimmed_to;
            // What an environment brought from other groups is older still.
            for (env, mut residence) in self.catalog.residences.0.clone() {
                if residence.history.is_some() && residence.since < trimmed_to {
                    residence.delete_history(draft);
                    self.put_residence(draft, &env, residence)?;
                }
            }
        }
        Ok(())
    }

    /// Logs a change given in parts.
    pub(crate) fn log_change_ref(
        &mut self,
        draft: &mut Draft<'_>,
        log_index: u64,
        change: &ChangeRef<'_>,
    ) -> StorageResult<()> {
        self.log_change(draft, log_index, change.encode()?)
    }

    /// Writes the records that change with almost every command, once for all commands of a batch.
    pub(crate) fn save(&mut self, draft: &mut Draft<'_>) -> StorageResult<()> {
        for collection in std::mem::take(&mut self.unsaved_tallies) {
            let record = self.tally(collection).encode()?;
            draft.put(Family::Meta, keys::tally(collection), record);
        }
        if self.counters != self.saved_counters {
            draft.put(Family::Meta, keys::counters(), codec::encode_record(Magic::Counters, &self.counters)?);
            self.saved_counters = self.counters.clone();
        }
        self.log.save(draft)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// These bytes are on disk, and in what replicas compare.
    #[test]
    fn tallies_have_their_golden_bytes() {
        let hex = |tally: &Tally| -> String {
            let record = tally.encode().unwrap();
            assert_eq!(Tally::decode(&record).unwrap(), *tally);
            record.iter().map(|byte| format!("{byte:02x}")).collect()
        };
        let mut tally = Tally { documents: 2, bytes: 3, total: 0 };
        assert_eq!(hex(&tally), "c40102000000000000000300000000000000");
        tally.total = -1;
        let golden = "c40202000000000000000300000000000000ffffffffffffffffffffffffffffffff";
        assert_eq!(hex(&tally), golden);
    }
}
