//! A simulated replica's state machine: the real database in memory, and an image of it that stands for its disk. It
//! reports every command and every resulting content to the judge.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use yunbase_consensus::{Command, NodeId, StateMachine};
use yunbase_docdb_core::change_log::Retention;
use yunbase_docdb_core::memory::MemoryStore;
use yunbase_docdb_core::{Database, Entry, Options};

use super::Sabotage;
use super::judge::{CommandId, Judge};
use super::life::Life;
use super::store::HashedStore;

/// The wall-clock time at which every run begins.
pub(super) const EPOCH_MS: i64 = 1_800_000_000_000;

/// The file of a checkpoint that names its state.
const LAST_FILE: &str = "last";

/// One in so many states is flushed unasked, as a full write buffer would be.
const OWN_FLUSH_EVERY: u64 = 32;

/// Small enough for every run to trim its change log.
const RETENTION: Retention = Retention { bytes_max: 16 << 10, age_ms_max: 3_600_000, segment_bytes: 4 << 10 };

/// A database's content, and the last command in it.
#[derive(Debug, Clone, Default)]
pub(super) struct Image {
    content: MemoryStore,
    last: CommandId,
}

/// What survives a crash.
pub(super) type StateDisk = Arc<Mutex<Image>>;

/// What is proposed for a command of the database: its id, and then the command.
pub(super) fn payload(id: CommandId, command: &[u8]) -> Bytes {
    [id.to_le_bytes().as_slice(), command].concat().into()
}

fn split(bytes: &[u8]) -> io::Result<(CommandId, &[u8])> {
    let (id, rest) = bytes.split_first_chunk::<8>().ok_or(io::ErrorKind::InvalidData)?;
    Ok((CommandId::from_le_bytes(*id), rest))
}

/// For a deliberate bug: moves the time that the proposer stamped into `command`.
fn restamp(command: &mut [u8]) {
    let stamp = command.windows(8).enumerate().find_map(|(at, bytes)| {
        let time_ms = i64::from_le_bytes(bytes.try_into().ok()?);
        (EPOCH_MS..EPOCH_MS + 3_600_000).contains(&time_ms).then_some((at, time_ms))
    });
    if let Some((at, time_ms)) = stamp {
        command[at..at + 8].copy_from_slice(&(time_ms + 1).to_le_bytes());
    }
}

/// The state machine in one run of a process.
pub(super) struct SimState {
    node: NodeId,
    life: Arc<Life>,
    judge: Arc<Mutex<Judge>>,
    disk: StateDisk,
    store: HashedStore,
    database: Database,
    last: AtomicU64,
    is_full: AtomicBool,
    sabotage: Option<Sabotage>,
}

impl SimState {
    /// Opens what is on disk.
    pub(super) fn open(
        node: NodeId,
        life: Arc<Life>,
        judge: Arc<Mutex<Judge>>,
        disk: StateDisk,
        sabotage: Option<Sabotage>,
    ) -> io::Result<Self> {
        let Image { content, last } = disk.lock().clone();
        let store = HashedStore::open(content, sabotage)?;
        let database = Database::open(Box::new(store.clone()), Options { retention: RETENTION })?;
        let (last, is_full) = (AtomicU64::new(last), AtomicBool::new(false));
        let state = Self { node, life, judge, disk, store, database, last, is_full, sabotage };
        state.report()?;
        Ok(state)
    }

    /// The database.
    pub(super) fn database(&self) -> &Database {
        &self.database
    }

    /// The last command applied.
    pub(super) fn last(&self) -> CommandId {
        self.last.load(Ordering::Relaxed)
    }

    /// Makes flushes, checkpoints and restores fail for lack of space, or work again.
    pub(super) fn fail_writes(&self, is_full: bool) {
        self.is_full.store(is_full, Ordering::Relaxed);
    }

    fn alive(&self) -> io::Result<()> {
        match self.life.has_ended() {
            true => Err(io::Error::other("this process was killed")),
            false => Ok(()),
        }
    }

    fn writable(&self) -> io::Result<()> {
        match self.is_full.load(Ordering::Relaxed) {
            true => Err(io::ErrorKind::StorageFull.into()),
            false => self.alive(),
        }
    }

    fn report(&self) -> io::Result<()> {
        let progress = self.database.progress()?.unwrap_or_default();
        self.judge.lock().holds(self.node, self.last(), progress, self.store.hash());
        Ok(())
    }
}

impl StateMachine for SimState {
    fn progress(&self) -> io::Result<Option<Vec<u8>>> {
        Ok(self.database.progress()?)
    }

    fn apply(&self, commands: &[Command], progress: &[u8]) -> io::Result<Vec<Bytes>> {
        self.alive()?;
        let mut parts = Vec::with_capacity(commands.len());
        for command in commands {
            let (id, bytes) = split(&command.payload)?;
            let mut bytes = bytes.to_vec();
            if self.sabotage == Some(Sabotage::NodeDependentResult) && self.node == 2 {
                restamp(&mut bytes);
            }
            parts.push((id, (command.log_index, command.position), bytes));
        }
        let entries: Vec<Entry<'_>> = parts
            .iter()
            .map(|(_, place, bytes)| Entry { log_index: place.0, position: place.1, payload: bytes })
            .collect();
        let replies = self.database.apply(&entries, progress)?;
        for ((id, place, _), reply) in parts.iter().zip(&replies) {
            let before = self.last.swap(*id, Ordering::Relaxed);
            self.judge.lock().applied(self.node, before, *id, *place, reply);
        }
        self.report()?;
        if self.last().is_multiple_of(OWN_FLUSH_EVERY) {
            self.flush()?;
        }
        Ok(replies.into_iter().map(Bytes::from).collect())
    }

    fn flush(&self) -> io::Result<()> {
        self.writable()?;
        self.database.flush()?;
        *self.disk.lock() = Image { content: self.store.content(), last: self.last() };
        Ok(())
    }

    fn checkpoint(&self, into: &Path) -> io::Result<()> {
        self.writable()?;
        self.database.checkpoint(into)?;
        std::fs::write(into.join(LAST_FILE), self.last().to_le_bytes())
    }

    fn checkpoint_progress(&self, checkpoint: &Path) -> io::Result<Option<Vec<u8>>> {
        Ok(self.database.checkpoint_progress(checkpoint)?)
    }

    fn restore(&self, from: &Path) -> io::Result<()> {
        self.writable()?;
        let (last, _) = split(&std::fs::read(from.join(LAST_FILE))?)?;
        self.database.restore(from)?;
        self.last.store(last, Ordering::Relaxed);
        self.judge.lock().restored();
        self.report()?;
        self.flush()
    }
}
