//! Reads an environment from a replica of the source group, as steps for the target.

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use serde_bytes::ByteBuf;

use super::residence::{History, Status};
use super::tracker::{self, Rewritten, Tracker};
use super::{HISTORY, ID_BLOCK, Key, Manifest, MoveStep, Record, Records, history};
use crate::backlog;
use crate::catalog::Collection;
use crate::change_log::{self, ChangesError};
use crate::codec::{self, Magic};
use crate::database::Database;
use crate::error::{Error, Result};
use crate::keys::{self, Position};
use crate::kv::{Direction, Family, KeyRange};
use crate::limits::CHANGE_LOG_BYTES_MAX;
use crate::query::Budget;
use crate::read::Snapshot;
use crate::session;
use crate::state::load_tally;

/// Bytes read for a page from each of: rewritten keys, the first pass, and the change log.
const PART_BYTES: usize = if cfg!(test) { 4 << 10 } else { 512 << 10 };
const RECORD_OVERHEAD_BYTES: usize = 32;
/// A copy that has not caught up with the rewritten keys after this many further pages is given up.
const CATCH_UP_PAGES_MAX: usize = 10_000;

/// A part of an environment.
pub struct Page {
    /// What to apply in the target, in order.
    pub steps: Vec<MoveStep>,
    /// Whether the pages so far include everything that was applied before this one was read.
    pub is_last: bool,
}

/// A copy in progress. Its methods block, and after an error it must be dropped.
pub struct Export {
    database: Arc<Database>,
    env: String,
    tracker: Arc<Mutex<Tracker>>,
    /// What the first pass has not read yet.
    ranges: VecDeque<(Family, KeyRange)>,
    /// The number, within the target's block, of each id.
    numbers: BTreeMap<u64, u32>,
    history: History,
    history_read: Position,
    /// Bytes of the oldest changes to leave out, so that repeated moves do not grow the history without limit.
    history_excess: u64,
    backlog: backlog::Transfer,
    catch_up_pages: usize,
    /// The records of the current page, with their sizes.
    records: Vec<(Record, usize)>,
}

impl Export {
    /// Starts to track the writes of `env`, and returns the first step for the target.
    pub fn begin(database: Arc<Database>, env: &str) -> Result<(Self, MoveStep)> {
        let tracker = database.track(env);
        let catalog = database.catalog();
        let inherited = catalog.residences.check(env)?.history.map_or(0, |(_, history)| history.bytes);
        let ranges = tracker::ids(&catalog, env).map(|(family, id)| (family, keys::id_block(id, 1)));
        let last_id = database.state().last_id();
        let export = Self {
            database,
            env: env.to_owned(),
            tracker,
            ranges: ranges.chain([(Family::Meta, keys::all_outcomes())]).collect(),
            numbers: BTreeMap::new(),
            history: History::default(),
            history_read: Position::default(),
            history_excess: inherited.saturating_sub(CHANGE_LOG_BYTES_MAX),
            backlog: backlog::Transfer::default(),
            catch_up_pages: 0,
            records: Vec::new(),
        };
        Ok((export, MoveStep::Begin { last_id }))
    }

    /// Reads the next page. Once the replica has applied the fence, the last page ends with the step that activates the
    /// target.
    pub fn next_page(&mut self) -> Result<Page> {
        let (database, budget) = (Arc::clone(&self.database), Budget::new(&|| false));
        // Under the lock of the apply, so that the tracker has seen every batch before a fence.
        let status = database.state().catalog.residences.of(&self.env).status;
        let mut is_last = database
            .with_snapshot(&budget, 0, |snapshot| Ok(self.read_ranges(snapshot)? && self.read_history(snapshot)?))?;
        // After the snapshot, whose values may be older.
        is_last &= self.read_rewritten()?;
        self.catch_up_pages += usize::from(self.ranges.is_empty());
        if self.catch_up_pages > CATCH_UP_PAGES_MAX {
            return Err(tracker::too_busy());
        }
        let activation = match status {
            Status::Fenced(fence) if is_last => Some(self.activation(fence)?),
            Status::Fenced(_) | Status::Serving => None,
            Status::Arriving { .. } | Status::Absent => {
                return Err(Error::internal("another node has moved the environment"));
            }
        };
        let mut steps = self.take_steps();
        steps.extend(activation);
        Ok(Page { steps, is_last })
    }

    /// Continues the first pass, and returns whether it is complete.
    fn read_ranges(&mut self, snapshot: &Snapshot<'_>) -> Result<bool> {
        let mut bytes = 0;
        while let Some((family, range)) = self.ranges.pop_front() {
            let mut cursor = snapshot.view.scan(family, &range, Direction::Forward);
            while cursor.advance()? {
                if bytes >= PART_BYTES {
                    let start = cursor.key().to_vec();
                    self.ranges.push_front((family, KeyRange { start, ..range }));
                    return Ok(false);
                }
                bytes += self.add(family, cursor.key(), Some(cursor.value()), &|key| {
                    Ok(snapshot.view.get(Family::Meta, key)?)
                })?;
            }
        }
        Ok(true)
    }

    /// Copies keys that were written since the copy began, and returns whether none is left.
    fn read_rewritten(&mut self) -> Result<bool> {
        let (database, mut bytes) = (Arc::clone(&self.database), 0);
        while bytes < PART_BYTES {
            let rewritten = self.tracker.lock().take()?;
            let (family, key) = match rewritten {
                Some(Rewritten::Key(family, key)) => (family, key),
                Some(Rewritten::Range(range)) => {
                    bytes += self.delete_range(&range)?;
                    continue;
                }
                None => return Ok(true),
            };
            let value = database.store().get(family, &key)?;
            bytes += self.add(family, &key, value.as_deref(), &|key| Ok(database.store().get(Family::Meta, key)?))?;
        }
        Ok(false)
    }

    /// Adds the deletion of a range of the index family to the page, and returns its size.
    fn delete_range(&mut self, range: &KeyRange) -> Result<usize> {
        let end = keys::split(&range.end).filter(|_| range.end.get(..8) == range.start.get(..8));
        let record =
            Record::DeleteRange(self.key(Family::Index, &range.start)?, end.map(|(_, rest)| ByteBuf::from(rest)));
        let bytes = range.start.len() + range.end.len();
        self.records.push((record, bytes));
        Ok(bytes)
    }

    /// Copies retained changes, and returns whether none is left.
    fn read_history(&mut self, snapshot: &Snapshot<'_>) -> Result<bool> {
        self.backlog.refresh(snapshot, &self.env, self.history_read)?;
        let page = match history::read(snapshot, &self.env, self.history_read, usize::MAX, PART_BYTES) {
            Ok(page) => page,
            Err(ChangesError::TooOld { oldest }) => {
                (self.history_read, self.history.trimmed_to) = (oldest, oldest);
                return Ok(false);
            }
            Err(ChangesError::Storage(error)) => return Err(error.into()),
        };
        let since = snapshot.catalog.residences.of(&self.env).since;
        for (position, change) in page.changes {
            let value = change_log::encode(change)?;
            if let Some(key) = self.backlog.key_of(position, &value)? {
                let key = self.key(Family::Index, &key)?;
                self.set(&key, Some(&value));
            }
            if self.history_excess > 0 && position < since {
                self.history_excess = self.history_excess.saturating_sub(value.len() as u64);
                self.history.trimmed_to = position;
                continue;
            }
            self.history.bytes += value.len() as u64;
            let key = Key { is_index: false, number: HISTORY, rest: keys::change(position).into() };
            self.set(&key, Some(&value));
        }
        self.history_read = page.next;
        Ok(!page.has_more)
    }

    /// Adds a stored entry to the page if it belongs to the environment, and returns the cost of reading it.
    fn add(
        &mut self,
        family: Family,
        key: &[u8],
        value: Option<&[u8]>,
        meta: &impl Fn(&[u8]) -> Result<Option<Vec<u8>>>,
    ) -> Result<usize> {
        if family != Family::Meta {
            let key = self.key(family, key)?;
            self.set(&key, value);
        } else if let Some(outcome) = value.filter(|record| session::is_outcome_of(record, &self.env)) {
            let id = keys::outcome_session(key).ok_or_else(short_key)?;
            if let Some(session) = meta(&keys::session(id))? {
                let record = Record::Session {
                    id,
                    last_used_ms: codec::decode_record(Magic::Session, &session)?,
                    outcome: Some(ByteBuf::from(outcome)),
                };
                self.records.push((record, outcome.len()));
            }
        }
        Ok(key.len() + value.map_or(0, <[u8]>::len) + RECORD_OVERHEAD_BYTES)
    }

    /// A stored key of a document or an index entry, as the target gets it.
    fn key(&mut self, family: Family, stored: &[u8]) -> Result<Key> {
        let (id, rest) = keys::split(stored).ok_or_else(short_key)?;
        Ok(Key { is_index: family == Family::Index, number: self.number(id)?, rest: ByteBuf::from(rest) })
    }

    fn set(&mut self, key: &Key, value: Option<&[u8]>) {
        let mut parts = value.unwrap_or_default().chunks(8 * PART_BYTES);
        let first = parts.next().unwrap_or_default();
        let record = Record::Set(key.clone(), value.map(|_| ByteBuf::from(first)));
        self.records.push((record, key.rest.len() + first.len()));
        self.records.extend(parts.map(|part| (Record::Append(key.clone(), ByteBuf::from(part)), part.len())));
    }

    fn number(&mut self, id: u64) -> Result<u32> {
        let next = HISTORY + 1 + self.numbers.len() as u32;
        if u64::from(next) >= ID_BLOCK {
            return Err(tracker::too_busy());
        }
        Ok(*self.numbers.entry(id).or_insert(next))
    }

    /// The records of the page, in as few commands as their size allows.
    fn take_steps(&mut self) -> Vec<MoveStep> {
        let (mut steps, mut bytes) = (Vec::new(), 0);
        for (record, size) in self.records.drain(..) {
            bytes += size;
            match steps.last_mut() {
                Some(MoveStep::Load(Records(records))) if bytes <= 4 * PART_BYTES => {
                    records.push(record);
                }
                _ => {
                    steps.push(MoveStep::Load(Records(vec![record])));
                    bytes = size;
                }
            }
        }
        steps
    }

    fn activation(&mut self, fence: Position) -> Result<MoveStep> {
        let database = Arc::clone(&self.database);
        // A session may have no outcome for this environment yet, and a write on its way.
        for (last_used_ms, id) in database.state().sessions.most_recent() {
            self.records.push((Record::Session { id, last_used_ms, outcome: None }, RECORD_OVERHEAD_BYTES));
        }
        let last_id = database.state().last_id();
        database.with_snapshot(&Budget::new(&|| false), 0, |snapshot| {
            if let Some((key, header)) = self.backlog.header(snapshot, self.history.trimmed_to)? {
                let key = self.key(Family::Index, &key)?;
                self.set(&key, Some(&header));
            }
            let live: HashSet<u64> = tracker::ids(snapshot.catalog, &self.env).map(|(_, id)| id).collect();
            let deleted = self.numbers.iter().filter(|(id, _)| !live.contains(id));
            let deleted = deleted.map(|(_, number)| *number).collect();
            let mut collections = Vec::new();
            for collection in snapshot.catalog.owned_by(&self.env) {
                let mut collection = Collection::clone(collection);
                for index in &mut collection.indexes {
                    index.id.0 = self.number(index.id.0)?.into();
                }
                let tally = load_tally(snapshot.view, collection.id)?.encode()?;
                collections.push((self.number(collection.id.0)?, collection.encode()?.into(), tally.into()));
            }
            Ok(MoveStep::Activate(Box::new(Manifest {
                collections,
                deleted,
                history: self.history,
                fence,
                last_id,
                level: database.level(),
            })))
        })
    }
}

fn short_key() -> Error {
    Error::internal("a stored key is too short")
}
