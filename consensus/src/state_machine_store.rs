//! The bridge between openraft's state machine and ours: drains committed entries into few large
//! `apply` calls on a thread of its own, keeps the progress with the state, answers each entry in order,
//! and knows up to where the state is durable, which is what the log may be purged to.
//!
//! It never lets an async worker wait for the state machine, and never applies and restores at once.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use futures::{FutureExt, Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use parking_lot::{Mutex, RwLock};

use crate::blocking_thread::{BlockingThread, run_blocking};
use crate::chain::{Head, Run};
use crate::crash_point::{CrashPoint, crash_point};
use crate::log_engine::GroupLog;
use crate::mutant;
use crate::records::Progress;
use crate::snapshot::{self, HistoryFiles, SnapshotData, SnapshotOptions, SnapshotStore};
use crate::state_machine::{Command, StateMachine};
use crate::types::{GroupId, LogId, Replies, StoredMembership, TypeConfig};

type Snapshot = openraft::alias::SnapshotOf<TypeConfig, SnapshotData>;
type SnapshotMeta = openraft::alias::SnapshotMetaOf<TypeConfig>;

/// Free space that a snapshot needs beside the flush: for the files that it copies, and for the log meanwhile.
const SNAPSHOT_MARGIN_BYTES: u64 = 8 << 20;

/// Limits of one `apply` call: large enough to share the cost of a write batch, small enough that
/// replies do not wait for strangers and memory stays bounded. One entry always fits.
#[derive(Debug, Clone)]
pub struct ApplyOptions {
    /// Commands in one call.
    pub apply_commands_max: usize,
    /// Bytes of commands in one call.
    pub apply_bytes_max: usize,
}

impl Default for ApplyOptions {
    fn default() -> Self {
        Self { apply_commands_max: 4_096, apply_bytes_max: 4 << 20 }
    }
}

/// A group's state machine as openraft drives it; clones share it.
#[derive(Clone)]
pub(crate) struct StateMachineStore {
    shared: Arc<Shared>,
    /// The [`Shared::generation`] that this handle was made in.
    generation: u64,
}

struct Shared {
    group: GroupId,
    state_machine: Arc<dyn StateMachine>,
    options: ApplyOptions,
    /// What the state reflects, as of the last apply or restore that returned.
    progress: Mutex<Progress>,
    /// Bytes of commands applied since this was opened.
    applied_bytes: AtomicU64,
    /// Held for writing while the state is replaced: a flush or checkpoint then would meet half of each.
    replacing: RwLock<()>,
    log: GroupLog,
    snapshots: Arc<SnapshotStore>,
    history_files: HistoryFiles,
    /// The runs of the leader that last offered a snapshot.
    offered_runs: Mutex<Vec<Run>>,
    /// Counts the replacements of a stray state. A stopped Raft may still have work queued, which must not reach the new state.
    generation: AtomicU64,
    thread: BlockingThread,
}

impl StateMachineStore {
    /// Opens the bridge over a state machine that was just opened: what it reports is durable.
    /// `snapshot_dir` belongs to this group alone and lies on the state machine's file system. Blocks.
    pub(crate) fn open(
        log: GroupLog,
        state_machine: Arc<dyn StateMachine>,
        snapshot_dir: PathBuf,
        options: ApplyOptions,
        snapshot_options: SnapshotOptions,
    ) -> io::Result<Self> {
        let group = log.id();
        let progress = Progress::decode(state_machine.progress()?.as_deref())?;
        let history_files = HistoryFiles(snapshot_dir.clone());
        let snapshots = SnapshotStore::open(snapshot_dir, group, progress.last_applied, snapshot_options)?;
        log.set_flushed(progress.last_applied)?;
        if let Some(applied) = progress.last_applied {
            log.catch_up_to(applied)?;
        }
        log.anchor_chain(&progress, &history_files.runs())?;
        let thread = BlockingThread::spawn(format!("apply-{group}"))?;
        let progress = Mutex::new(progress);
        Ok(Self {
            shared: Arc::new(Shared {
                group,
                state_machine,
                options,
                progress,
                applied_bytes: AtomicU64::new(0),
                replacing: RwLock::new(()),
                log,
                snapshots: Arc::new(snapshots),
                history_files,
                offered_runs: Mutex::default(),
                generation: AtomicU64::new(0),
                thread,
            }),
            generation: 0,
        })
    }

    /// Whether the replica is marked as stray on disk. Blocks briefly.
    pub(crate) fn is_marked_stray(&self) -> io::Result<bool> {
        self.shared.history_files.is_stray()
    }

    /// Notes the runs that go with a snapshot that is being received.
    pub(crate) fn set_offered_runs(&self, runs: Vec<Run>) {
        *self.shared.offered_runs.lock() = runs;
    }

    /// Marks the replica as stray, and keeps a copy of it in `dir`. Blocks.
    pub(crate) fn discard(&self, dir: &Path) -> io::Result<()> {
        self.shared.history_files.set_stray(true)?;
        snapshot::keep_discarded(dir, &self.shared.log, |into| self.shared.checkpoint(into))
    }

    /// Replaces the state and the log of a stray replica, whose Raft has stopped. Returns the handle for the next Raft.
    pub(crate) async fn replace(&self, snapshot: SnapshotData) -> io::Result<Self> {
        let _no_build = self.shared.snapshots.build_permit().await?;
        let generation = self.shared.generation.fetch_add(1, Ordering::SeqCst) + 1;
        // A restart must never find the new state with the old log or an old snapshot. Either state opens without them.
        let shared = self.shared.clone();
        self.shared.thread.run(move || shared.log.reset()).await??;
        self.shared.log.sync().await?;
        let shared = self.shared.clone();
        let install = move || {
            shared.snapshots.remove_complete()?;
            shared.install(&snapshot.meta(), &snapshot, true)?;
            shared.history_files.set_stray(false)
        };
        self.shared.thread.run(install).await??;
        Ok(Self { shared: self.shared.clone(), generation })
    }

    /// The shared part, unless the state has been replaced since this handle was made.
    fn current(&self) -> io::Result<&Shared> {
        match self.shared.generation.load(Ordering::SeqCst) == self.generation {
            true => Ok(&*self.shared),
            false => Err(io::Error::other("the replica has been rebuilt")),
        }
    }

    /// The group's snapshots: to send the current one, to receive one.
    pub(crate) fn snapshots(&self) -> &Arc<SnapshotStore> {
        &self.shared.snapshots
    }

    /// The last entry that the state reflects. Unlike openraft's metrics, it never lags behind a reply.
    pub(crate) fn applied_index(&self) -> u64 {
        self.shared.progress.lock().last_applied.map_or(0, |applied| applied.index)
    }

    /// Bytes of commands applied since this was opened.
    pub(crate) fn applied_bytes(&self) -> u64 {
        self.shared.applied_bytes.load(Ordering::Relaxed)
    }

    /// Makes everything applied so far durable and lets the log be purged up to there.
    pub(crate) async fn flush(&self) -> io::Result<Option<LogId>> {
        let shared = self.shared.clone();
        blocking(move || shared.flush()).await
    }

    /// Bytes that only the current snapshot keeps on disk, because the state has compacted them away.
    pub(crate) async fn pinned_bytes(&self) -> io::Result<u64> {
        let shared = self.shared.clone();
        run_blocking(move || shared.snapshots.pinned_bytes(|name| shared.state_machine.links_file(name))).await
    }

    /// Whether the disk has room for the flush that a snapshot needs. A failed flush stops the group.
    pub(crate) async fn has_room_for_snapshot(&self) -> io::Result<bool> {
        let shared = self.shared.clone();
        blocking(move || {
            let needed = shared.state_machine.buffered_bytes()? + SNAPSHOT_MARGIN_BYTES;
            Ok(shared.log.engine().free_bytes()? >= needed)
        })
        .await
    }

    /// Replaces the current snapshot by one of the state's present files, if nothing has been applied since.
    pub(crate) async fn refresh_snapshot(&self) -> io::Result<()> {
        let permit = self.shared.snapshots.build_permit().await?;
        let shared = self.shared.clone();
        blocking(move || {
            let refreshed = shared.snapshots.refresh(|into| shared.checkpoint(into));
            drop(permit);
            refreshed.map(drop)
        })
        .await
    }

    /// See [`StateMachine::reclaim`]. Blocks.
    pub(crate) fn reclaim(&self, is_short: bool) -> io::Result<bool> {
        let _beside_apply = self.shared.replacing.read();
        self.shared.state_machine.reclaim(is_short)
    }
}

impl Shared {
    fn flush(&self) -> io::Result<Option<LogId>> {
        let _beside_apply = self.replacing.read();
        let applied = self.progress.lock().last_applied;
        self.state_machine.flush()?;
        self.log.set_flushed(applied)?;
        Ok(applied)
    }

    /// Applies one piece of the log and answers it. Runs on the apply thread.
    fn apply(&self, piece: Piece) -> io::Result<()> {
        let mut progress = self.progress.lock().clone();
        let run_before = progress.head.map(|head| head.run);
        let mut commands = Vec::with_capacity(piece.commands);
        for (entry, _) in &piece.entries {
            progress.head = Head::after(progress.head, entry);
            progress.last_applied = Some(entry.log_id);
            match &entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Membership(membership) => {
                    progress.membership = StoredMembership::new(Some(entry.log_id), membership.clone());
                }
                EntryPayload::Normal(batch) => {
                    for (position, payload) in (0..).zip(batch.commands()) {
                        let log_index = entry.log_id.index;
                        let payload = payload.ok_or_else(|| malformed(self.group, &entry.log_id))?;
                        commands.push(Command { log_index, position, payload });
                    }
                }
            }
        }

        if progress.head.map(|head| head.run) != run_before {
            // First, so that the file is never behind the state.
            self.save_runs();
        }
        crash_point(CrashPoint::ApplyBefore, true);
        let replies = self.state_machine.apply(&commands, &progress.encode()?)?;
        crash_point(CrashPoint::ApplyAfter, true);
        if replies.len() != commands.len() {
            let message = format!("{}: {} replies to {} commands", self.group, replies.len(), commands.len());
            return Err(io::Error::other(message));
        }
        *self.progress.lock() = progress;
        self.applied_bytes.fetch_add(piece.bytes as u64, Ordering::Relaxed);
        piece.answer(replies);
        Ok(())
    }

    fn save_runs(&self) {
        let runs = self.log.chain().runs();
        self.history_files.save_runs(&runs);
    }

    /// `replaces_log` says that no Raft runs, and that the log is to begin after the snapshot.
    fn install(&self, meta: &SnapshotMeta, snapshot: &SnapshotData, replaces_log: bool) -> io::Result<()> {
        let restoring = self.snapshots.prepare_restore(snapshot)?;
        let _alone = self.replacing.write();
        crash_point(CrashPoint::InstallBeforeRestore, true);
        let had_state = self.progress.lock().last_applied.is_some();
        let restored = if mutant::has("partial-snapshot-install") && had_state {
            Progress::decode(self.state_machine.checkpoint_progress(restoring.path())?.as_deref())?
        } else {
            self.state_machine.restore(restoring.path())?;
            Progress::decode(self.state_machine.progress()?.as_deref())?
        };
        crash_point(CrashPoint::InstallAfterRestore, true);
        if restored.last_applied != meta.last_log_id {
            let message = format!("{}: the restored state does not match the snapshot's metadata", self.group);
            return Err(io::Error::new(io::ErrorKind::InvalidData, message));
        }
        self.snapshots.make_current(snapshot)?;
        self.snapshots.set_quarantined(false)?;
        if let Some(applied) = restored.last_applied.filter(|_| replaces_log) {
            // Again, because a flush of the old state may have told the log a position of the old history.
            self.log.reset()?;
            self.log.catch_up_to(applied)?;
        }
        self.log.set_flushed(restored.last_applied)?;
        let mut known = std::mem::take(&mut *self.offered_runs.lock());
        if restored.head.is_none_or(|head| !known.contains(&head.run)) {
            // The snapshot is this replica's own, and was found ahead of the state at the start.
            known = self.log.chain().runs();
        }
        self.log.anchor_chain(&restored, &known)?;
        if restored.head.is_some() {
            self.save_runs();
        }
        *self.progress.lock() = restored;
        Ok(())
    }

    fn checkpoint(&self, into: &Path) -> io::Result<Progress> {
        let _beside_apply = self.replacing.read();
        self.state_machine.checkpoint(into)?;
        crash_point(CrashPoint::BuildAfterCheckpoint, true);
        // Not from the live state, which has moved on.
        Progress::decode(self.state_machine.checkpoint_progress(into)?.as_deref())
    }

    fn build(&self) -> io::Result<SnapshotData> {
        let snapshot = self.snapshots.build(|into| self.checkpoint(into))?;
        // The log is purged below the snapshot next, which needs the live state to be durable up to there.
        self.flush()?;
        Ok(snapshot)
    }
}

fn malformed(group: GroupId, log_id: &LogId) -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        format!("{group}: the commands in entry {log_id} do not match its command count"),
    )
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    run_blocking(work).await?
}

/// Committed entries that are applied in one call.
#[derive(Default)]
struct Piece {
    entries: Vec<EntryResponder<TypeConfig>>,
    commands: usize,
    bytes: usize,
}

impl Piece {
    fn push(&mut self, item: EntryResponder<TypeConfig>) {
        if let EntryPayload::Normal(batch) = &item.0.payload {
            self.commands += batch.len();
            self.bytes += batch.size_bytes();
        }
        self.entries.push(item);
    }

    fn is_full(&self, options: &ApplyOptions) -> bool {
        self.commands >= options.apply_commands_max
            || self.entries.len() >= options.apply_commands_max
            || self.bytes >= options.apply_bytes_max
    }

    fn answer(self, replies: Vec<Bytes>) {
        let mut replies = replies.into_iter();
        for (entry, responder) in self.entries {
            let count = match &entry.payload {
                EntryPayload::Normal(batch) => batch.len(),
                EntryPayload::Blank | EntryPayload::Membership(_) => 0,
            };
            let own = replies.by_ref().take(count).collect();
            if let Some(responder) = responder {
                responder.send(Replies(own));
            }
        }
    }
}

impl RaftStateMachine<TypeConfig> for StateMachineStore {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        let progress = self.shared.progress.lock();
        Ok((progress.last_applied, progress.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        while let Some(first) = entries.next().await {
            let mut piece = Piece::default();
            piece.push(first?);
            while !piece.is_full(&self.shared.options)
                && let Some(Some(next)) = entries.next().now_or_never()
            {
                piece.push(next?);
            }
            let store = self.clone();
            self.shared.thread.run(move || store.current()?.apply(piece)).await??;
        }
        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<Self> {
        (force || self.shared.snapshots.can_build_now()).then(|| self.clone())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotData) -> Result<(), io::Error> {
        // A truncation that cleared the way for this snapshot is not synced by itself. The restore below
        // is durable at once, so the log has to be durable first: a restart must never find a state
        // that is ahead of a log which contradicts it.
        self.shared.log.sync().await?;
        let (store, meta) = (self.clone(), meta.clone());
        self.shared.thread.run(move || store.current()?.install(&meta, &snapshot, false)).await?
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        let current = self.shared.snapshots.current();
        Ok(current.map(|snapshot| Snapshot { meta: snapshot.meta(), snapshot }))
    }
}

impl RaftSnapshotBuilder<TypeConfig> for StateMachineStore {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> Result<Snapshot, io::Error> {
        let permit = self.shared.snapshots.build_permit().await?;
        let store = self.clone();
        blocking(move || {
            let snapshot = store.current()?.build()?;
            drop(permit);
            Ok(Snapshot { meta: snapshot.meta(), snapshot })
        })
        .await
    }
}

#[cfg(test)]
mod tests;
