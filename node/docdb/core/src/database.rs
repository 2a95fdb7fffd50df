//! The database: opens a store, applies replicated commands, answers reads.
//!
//! One thread applies, any number read. Readers share the catalog as it was written together with the
//! view that they read; a change of the catalog and its batch become visible together.

mod pending;
mod replica;
pub mod space;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use bson::RawDocumentBuf;
use parking_lot::{Mutex, MutexGuard, RecursiveRwLock};

use crate::catalog::{Access, Catalog, Collection, IndexState};
use crate::change_log::{self, Changes, ChangesError, Retention};
use crate::command::{Command, WriteOp};
use crate::digest::Checked;
use crate::draft::Draft;
use crate::error::Result;
use crate::keys::{self, IndexId, Position};
use crate::kv::{Family, StorageError, StorageResult, Store, StoreSize};
use crate::limits::{
    APPLY_BATCH_BYTES_MAX, APPLY_REPLY_BYTES_MAX, CHANGE_LOG_AGE_MS_MAX, CHANGE_LOG_BYTES_MAX, CHANGE_SEGMENT_BYTES,
    OUTCOME_BYTES_MAX,
};
use crate::moving::tracker::Tracker;
use crate::op::{Op, OpReply};
use crate::partial_apply::PartialApply;
use crate::query::Budget;
use crate::read::Snapshot;
use crate::state::{Counters, State};
use crate::write::encode_id;
use crate::{apply, manage, mutant, point_read};

/// A hash of all content, and the `progress` that it belongs to.
pub type ContentAt = ([u8; 32], Option<Vec<u8>>);

/// What all replicas of a group must have the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Options {
    /// How much of the change log is kept.
    pub retention: Retention,
}

impl Default for Options {
    fn default() -> Self {
        let retention = Retention {
            bytes_max: CHANGE_LOG_BYTES_MAX,
            age_ms_max: CHANGE_LOG_AGE_MS_MAX,
            segment_bytes: CHANGE_SEGMENT_BYTES,
        };
        Self { retention }
    }
}

/// One committed command.
#[derive(Debug, Clone, Copy)]
pub struct Entry<'a> {
    /// Raft log index of the entry that carried it.
    pub log_index: u64,
    /// Its position inside that entry.
    pub position: u32,
    /// The command as the proposer encoded it.
    pub payload: &'a [u8],
}

/// Numbers about a database, for operators.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Stats {
    /// Collections of all environments.
    pub collections: u64,
    /// Documents of all collections.
    pub documents: u64,
    /// Bytes of all documents.
    pub document_bytes: u64,
    /// Sessions that can retry.
    pub sessions: u64,
    /// Bytes of changes kept.
    pub change_log_bytes: u64,
    /// The last change.
    pub last_change: Position,
    /// What the store occupies.
    pub store: StoreSize,
}

/// What applied commands did beside what they were asked for, since the database was opened.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct AppliedEffects {
    /// Documents that time-to-live indexes removed.
    pub expired_documents: u64,
    /// Documents stored although they break a schema whose level is to warn.
    pub validation_warnings: u64,
}

/// Commands in one apply that come together only when a replica catches up, as far as the chaos harness goes.
const CATCHING_UP_MIN: usize = 64;

/// For a deliberate bug: a write to one document that the session's memory does not recognize any more.
fn without_session(payload: &[u8]) -> Option<Vec<u8>> {
    let (mut command, _) = Command::decode(payload).ok()?.split_author();
    command.session = None;
    match command.op {
        WriteOp::WriteOne(_) => command.encode().ok(),
        _ => None,
    }
}

/// A document database over a store.
pub struct Database {
    store: Box<dyn Store>,
    options: Options,
    /// The applying side. Held during an apply, so that there is one at a time.
    state: Mutex<State>,
    /// What readers see. Taken alone only while a batch that changes the catalog is written.
    published: RecursiveRwLock<Arc<Catalog>>,
    /// A batch could not be written: memory may be ahead of the store.
    is_poisoned: AtomicBool,
    is_restoring: AtomicBool,
    restores: AtomicU64,
    /// The level of `state`, readable during an apply.
    level: AtomicU32,
    supported_level: AtomicU32,
    checked: Mutex<Option<Checked>>,
    /// One for each environment that is being copied from this replica.
    trackers: Mutex<Vec<Weak<Mutex<Tracker>>>>,
    pub(crate) bulk_checks: crate::bulk::Checks,
}

impl Database {
    /// Opens the database that `store` holds; an empty store is an empty database.
    pub fn open(store: Box<dyn Store>, options: Options) -> StorageResult<Self> {
        let state = load(&*store, options)?;
        let published = RecursiveRwLock::new(Arc::clone(&state.catalog));
        Ok(Self {
            store,
            options,
            level: AtomicU32::new(state.level()),
            supported_level: AtomicU32::new(manage::LEVEL),
            checked: Mutex::new(None),
            bulk_checks: crate::bulk::Checks::default(),
            trackers: Mutex::default(),
            state: Mutex::new(state),
            published,
            is_poisoned: AtomicBool::new(false),
            is_restoring: AtomicBool::new(false),
            restores: AtomicU64::new(0),
        })
    }

    /// The feature level under which commands are applied.
    pub fn level(&self) -> u32 {
        self.level.load(Ordering::Acquire)
    }

    /// Sets the highest feature level that may be applied, which is [`manage::LEVEL`] by default. Fails if the store is
    /// at a higher one.
    pub fn support_level(&self, level: u32) -> StorageResult<()> {
        self.supported_level.store(level, Ordering::Release);
        self.accept_level(self.level())
    }

    fn accept_level(&self, level: u32) -> StorageResult<()> {
        let supported = self.supported_level.load(Ordering::Acquire);
        if level > supported {
            return Err(StorageError::Engine {
                action: "check the feature level",
                message: format!(
                    "the cluster is at feature level {level}, but this release supports levels up to {supported}; upgrade this node"
                ),
            });
        }
        self.level.store(level, Ordering::Release);
        Ok(())
    }

    /// The `progress` that the last `apply` stored; `None` when there was none.
    pub fn progress(&self) -> StorageResult<Option<Vec<u8>>> {
        self.store.get(Family::Meta, &keys::progress())
    }

    /// Applies commands in order and stores `progress` with their effects, or with the last of them where they are
    /// more than [`APPLY_BATCH_BYTES_MAX`].
    ///
    /// Returns one reply a command. A command that is refused is a reply; an error here means that the
    /// store failed or a command could not be decoded, after which the database refuses everything.
    pub fn apply(&self, entries: &[Entry<'_>], progress: &[u8]) -> StorageResult<Vec<Vec<u8>>> {
        self.apply_with_checks(entries, progress, &mut |_| {})
    }

    /// Like [`Self::apply`], and calls `on_check` for each `Management::Check`, while the store is exactly as that command
    /// left it. `on_check` should start [`Self::check`] on another thread, and wait until it has its view.
    pub fn apply_with_checks(
        &self,
        entries: &[Entry<'_>],
        progress: &[u8],
        on_check: &mut dyn FnMut((u64, u32)),
    ) -> StorageResult<Vec<Vec<u8>>> {
        self.check_poison()?;
        let mut state = self.state.lock();
        let applied = self.apply_locked(&mut state, entries, progress, on_check);
        if applied.is_err() {
            self.is_poisoned.store(true, Ordering::Release);
        }
        applied
    }

    fn apply_locked(
        &self,
        state: &mut State,
        entries: &[Entry<'_>],
        progress: &[u8],
        on_check: &mut dyn FnMut((u64, u32)),
    ) -> StorageResult<Vec<Vec<u8>>> {
        let mut draft = Draft::new(&*self.store);
        let is_doubled = mutant::has("apply-twice-after-restart") && entries.len() >= CATCHING_UP_MIN;
        let mut replies = Vec::with_capacity(entries.len());
        let mut reply_bytes = 0;
        for entry in entries {
            let reached = PartialApply::up_to(entry);
            if state.partial_apply >= Some(reached) {
                replies.push(apply::reply_lost());
                continue;
            }
            let mut reply = apply::command(state, &mut draft, entry.log_index, entry.payload)?;
            if state.level() != self.level() {
                self.accept_level(state.level())?;
            }
            reply_bytes += reply.len();
            if reply_bytes > APPLY_REPLY_BYTES_MAX && reply.len() > OUTCOME_BYTES_MAX {
                reply = apply::reply_too_large("too many other large replies were requested at the same time");
            }
            replies.push(reply);
            if is_doubled && let Some(again) = without_session(entry.payload) {
                apply::command(state, &mut draft, entry.log_index, &again)?;
            }
            let is_check = std::mem::take(&mut state.is_check_due);
            if is_check || draft.bytes() >= APPLY_BATCH_BYTES_MAX {
                reached.save(&mut draft)?;
                state.partial_apply = Some(reached);
                self.write(state, draft)?;
                draft = Draft::new(&*self.store);
            }
            if is_check {
                on_check((entry.log_index, entry.position));
            }
        }
        let reached = entries.last().map(PartialApply::up_to);
        if state.partial_apply.is_some() && state.partial_apply <= reached {
            state.partial_apply = None;
            draft.delete(Family::Meta, keys::partial_apply());
        }
        draft.put(Family::Meta, keys::progress(), progress.to_vec());
        self.write(state, draft)?;
        Ok(replies)
    }

    fn write(&self, state: &mut State, mut draft: Draft<'_>) -> StorageResult<()> {
        state.save(&mut draft)?;
        let batch = &draft.into_batch();
        let builds_moved = std::mem::take(&mut state.builds_moved);
        let catalog_changed = std::mem::take(&mut state.catalog_changed);
        if catalog_changed {
            let mut published = self.published.write();
            self.store.write(batch)?;
            *published = Arc::clone(&state.catalog);
        } else {
            self.store.write(batch)?;
            if builds_moved {
                *self.published.write() = Arc::clone(&state.catalog);
            }
        }
        self.for_trackers(|tracker| {
            tracker.record(batch, catalog_changed.then_some(&state.catalog));
        });
        Ok(())
    }

    /// Records the keys of `env` that are written from now on, until the tracker is dropped.
    pub(crate) fn track(&self, env: &str) -> Arc<Mutex<Tracker>> {
        let state = self.state.lock();
        let tracker = Arc::new(Mutex::new(Tracker::new(env, &state.catalog)));
        self.trackers.lock().push(Arc::downgrade(&tracker));
        tracker
    }

    fn for_trackers(&self, notify: impl Fn(&mut Tracker)) {
        let mut trackers = self.trackers.lock();
        trackers.retain(|tracker| tracker.upgrade().map(|tracker| notify(&mut tracker.lock())).is_some());
    }

    /// Waits for the current apply. No view may be open on this thread.
    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub(crate) fn store(&self) -> &dyn Store {
        &*self.store
    }

    pub(crate) fn catalog(&self) -> Arc<Catalog> {
        Arc::clone(&self.published.read())
    }

    /// Answers a reading operation from one consistent view. `now_ms` is the time that the query sees.
    pub fn read(&self, env: &str, op: &Op, budget: &Budget<'_>, now_ms: i64) -> Result<OpReply> {
        let (inner, guard) = match op {
            Op::Guarded { op, guard } => (&**op, Some(&**guard)),
            op => (op, None),
        };
        if let Op::Find { collection, find } = inner
            && let Some(id) = point_read::id_of(find)
        {
            self.check_poison()?;
            let found = self.collection(env, collection)?;
            let answer = point_read::read(&*self.store, &found, find, &id, guard, now_ms);
            if let Some(guard) = guard {
                // Afterwards, since document and catalog were not read in one view: while the version is still
                // the guard's, the document was read before any later rules came into force.
                guard.check_version(&*self.collection(env, collection)?)?;
            }
            // The document may be missing only because the environment has just moved away.
            self.published.read().residences.check(env)?;
            return answer;
        }
        self.with_snapshot(budget, now_ms, |snapshot| snapshot.read(env, op))
    }

    /// The document with the `_id` `id`, as a find for it would return it. A missing collection has none.
    pub fn document(&self, env: &str, collection: &str, id: &str) -> Result<Option<RawDocumentBuf>> {
        self.check_poison()?;
        let collection = {
            let catalog = self.published.read();
            catalog.residences.check(env)?;
            catalog.get(env, collection).map(|found| found.id)
        };
        let Some(collection) = collection else {
            return Ok(None);
        };
        let document = point_read::stored(&*self.store, collection, &encode_id(id.into())?);
        // The document may be missing only because the environment has just moved away.
        self.published.read().residences.check(env)?;
        document
    }

    fn collection(&self, env: &str, name: &str) -> Result<Arc<Collection>> {
        let catalog = self.published.read();
        Ok(Arc::clone(catalog.require(env, name)?))
    }

    /// The name of an index that a query has used; `None` when it has been dropped since.
    pub fn index_name(&self, env: &str, collection: &str, index: IndexId) -> Option<String> {
        let collection = self.collection(env, collection).ok()?;
        let mut indexes = collection.indexes.iter();
        let used = indexes.find(|known| known.id == index)?;
        Some(used.spec.name.clone())
    }

    /// Whether the index `name`, declared or automatic, is being built.
    pub fn is_building(&self, env: &str, collection: &str, name: &str) -> bool {
        self.collection(env, collection).is_ok_and(|collection| {
            collection
                .indexes
                .iter()
                .any(|index| index.spec.name == name && matches!(index.state, IndexState::Building { .. }))
        })
    }

    /// The name of an index of all documents that begins with `fields` and is being built.
    pub fn building_on(&self, env: &str, collection: &str, fields: &[crate::op::IndexField]) -> Option<String> {
        let collection = self.collection(env, collection).ok()?;
        let building = collection.indexes.iter().find(|index| {
            matches!(index.state, IndexState::Building { .. })
                && index.partial.is_none()
                && index.spec.fields.starts_with(fields)
        })?;
        Some(building.spec.name.clone())
    }

    /// The access document of a collection as this replica has it now.
    pub fn access(&self, env: &str, collection: &str) -> Result<Access> {
        Ok(self.collection(env, collection)?.access())
    }

    /// Like [`Self::read`], with the position of the last change that the answer reflects: whoever follows
    /// [`Self::changes`] from there misses nothing and sees nothing twice.
    pub fn read_with_position(
        &self,
        env: &str,
        op: &Op,
        budget: &Budget<'_>,
        now_ms: i64,
    ) -> Result<(OpReply, Position)> {
        self.with_snapshot(budget, now_ms, |snapshot| {
            let position = Counters::load(snapshot.view)?.last_change;
            Ok((snapshot.read(env, op)?, position))
        })
    }

    /// See [`Store::is_stuck`].
    pub fn is_stuck(&self) -> bool {
        self.store.is_stuck()
    }

    /// See [`Store::reclaim`].
    pub fn reclaim(&self, is_short: bool) -> StorageResult<bool> {
        self.store.reclaim(is_short)
    }

    /// Changes behind `after`: at most `count_max`, and but for the first at most `bytes_max` bytes.
    pub fn changes(&self, after: Position, count_max: usize, bytes_max: usize) -> Result<Changes, ChangesError> {
        let mut changes = None;
        self.store.with_view(&mut |view| {
            let read = |view| {
                let trimmed_to = Counters::load(view)?.trimmed_to;
                change_log::read(view, after, trimmed_to, count_max, bytes_max)
            };
            changes = Some(read(view));
        })?;
        changes.unwrap_or(Err(ChangesError::Storage(StorageError::Poisoned)))
    }

    /// The position of the last change, to start following from here.
    pub fn last_change(&self) -> StorageResult<Position> {
        Ok(Counters::read(self.store.get(Family::Meta, &keys::counters())?)?.last_change)
    }

    /// Makes everything applied so far durable.
    pub fn flush(&self) -> StorageResult<()> {
        self.check_poison()?;
        self.store.flush()
    }

    /// What was done here beside what was asked for.
    pub fn applied_effects(&self) -> AppliedEffects {
        self.state.lock().effects
    }

    /// Numbers for operators.
    pub fn stats(&self) -> StorageResult<Stats> {
        let store = self.store.size_bytes()?;
        let state = self.state.lock();
        let mut stats = Stats {
            sessions: state.sessions.len() as u64,
            change_log_bytes: state.log.bytes(),
            last_change: state.last_change(),
            store,
            ..Stats::default()
        };
        for collection in state.catalog.all() {
            let tally = state.tally(collection.id);
            stats.collections += 1;
            stats.documents += tally.documents;
            stats.document_bytes += tally.bytes;
        }
        Ok(stats)
    }

    /// The bytes of the documents of each environment, including its areas.
    pub fn sizes(&self) -> BTreeMap<String, u64> {
        let (state, mut sizes) = (self.state.lock(), BTreeMap::new());
        for collection in state.catalog.all() {
            let env = manage::owner_of(&collection.env).unwrap_or(&collection.env);
            *sizes.entry(env.to_owned()).or_default() += state.tally(collection.id).bytes;
        }
        sizes
    }

    /// Runs `read` over one view and the catalog that was written with it.
    pub(crate) fn with_snapshot<T>(
        &self,
        budget: &Budget<'_>,
        now_ms: i64,
        read: impl FnOnce(&Snapshot<'_>) -> Result<T>,
    ) -> Result<T> {
        self.check_poison()?;
        let (mut read, mut answer) = (Some(read), None);
        // Held until the view exists: a change of the catalog waits, so the two belong together.
        let mut published = Some(self.published.read());
        self.store.with_view(&mut |view| {
            if let (Some(read), Some(published)) = (read.take(), published.take()) {
                let catalog = Arc::clone(&published);
                drop(published);
                answer = Some(read(&Snapshot { view, catalog: &catalog, budget, now_ms }));
            }
        })?;
        answer.unwrap_or_else(|| Err(StorageError::Poisoned.into()))
    }

    fn check_poison(&self) -> StorageResult<()> {
        if self.is_poisoned.load(Ordering::Acquire) { Err(StorageError::Poisoned) } else { Ok(()) }
    }
}

fn load(store: &dyn Store, options: Options) -> StorageResult<State> {
    let mut state = None;
    store.with_view(&mut |view| state = Some(State::load(view, options.retention)))?;
    state.unwrap_or(Err(StorageError::Poisoned))
}
