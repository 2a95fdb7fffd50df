//! Connects a Raft group to the database that it replicates.
//!
//! It also notifies the node when the group has applied a change. This is how the cluster map and the consumers of the
//! change log learn of updates.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::watch;
use yunbase_base::priority::Thread;
use yunbase_consensus::{Command, StateMachine};
use yunbase_docdb_core::{Database, Entry};

/// A database as the state machine of a group.
pub struct DatabaseState {
    database: Arc<Database>,
    applied: watch::Sender<u64>,
    check: Mutex<Option<Check>>,
}

/// A thread that hashes the database at the lowest priority. Dropping it cancels the thread, and waits for it.
struct Check {
    is_cancelled: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Check {
    /// Returns when the thread has its view of the store.
    fn start(database: Arc<Database>, at: (u64, u32)) -> io::Result<Self> {
        let is_cancelled = Arc::new(AtomicBool::new(false));
        let (cancelled, (viewing, has_view)) = (is_cancelled.clone(), mpsc::sync_channel(1));
        let hash = move || {
            let mut has_view = || {
                let _ = viewing.try_send(());
                Thread::current().yield_to_others();
            };
            let mut goes_on = || !cancelled.load(Ordering::Relaxed);
            if let Err(error) = database.check(at, &mut has_view, &mut goes_on) {
                tracing::error!(%error, "failed to read a replica for its check");
            }
        };
        let builder = std::thread::Builder::new().name("replica-check".to_owned());
        let thread = Some(builder.spawn(hash)?);
        // It fails only if the thread has ended, and logged why.
        let _ = has_view.recv();
        Ok(Self { is_cancelled, thread })
    }

    fn is_running(&self) -> bool {
        self.thread.as_ref().is_some_and(|one| !one.is_finished())
    }
}

impl Drop for Check {
    fn drop(&mut self) {
        self.is_cancelled.store(true, Ordering::Relaxed);
        drop(self.thread.take().map(JoinHandle::join));
    }
}

impl DatabaseState {
    /// Bridges `database`.
    pub fn new(database: Arc<Database>) -> Self {
        Self { database, applied: watch::Sender::new(0), check: Mutex::new(None) }
    }

    /// Changes whenever something has been applied or restored.
    pub fn watch_applied(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    /// A check is skipped while the previous one runs, so that a large state still completes one.
    fn start_check(&self, at: (u64, u32)) {
        let mut check = self.check.lock();
        if !check.as_ref().is_some_and(Check::is_running) {
            *check = Check::start(self.database.clone(), at)
                .inspect_err(|error| tracing::warn!(%error, "failed to start a replica check"))
                .ok();
        }
    }
}

impl StateMachine for DatabaseState {
    fn progress(&self) -> io::Result<Option<Vec<u8>>> {
        self.database.progress().map_err(io::Error::other)
    }

    fn apply(&self, commands: &[Command], progress: &[u8]) -> io::Result<Vec<Bytes>> {
        let entries: Vec<Entry<'_>> = commands
            .iter()
            .map(|command| Entry {
                log_index: command.log_index,
                position: command.position,
                payload: &command.payload,
            })
            .collect();
        let replies = self
            .database
            .apply_with_checks(&entries, progress, &mut |at| self.start_check(at))
            .map_err(io::Error::other)?;
        if !entries.is_empty() {
            self.applied.send_modify(|version| *version += 1);
        }
        Ok(replies.into_iter().map(Bytes::from).collect())
    }

    fn flush(&self) -> io::Result<()> {
        self.database.flush().map_err(io::Error::other)
    }

    fn checkpoint(&self, into: &Path) -> io::Result<()> {
        self.database.checkpoint(into).map_err(io::Error::other)
    }

    fn checkpoint_progress(&self, checkpoint: &Path) -> io::Result<Option<Vec<u8>>> {
        self.database.checkpoint_progress(checkpoint).map_err(io::Error::other)
    }

    fn restore(&self, from: &Path) -> io::Result<()> {
        drop(self.check.lock().take());
        self.database.restore(from).map_err(io::Error::other)?;
        self.applied.send_modify(|version| *version += 1);
        Ok(())
    }

    fn links_file(&self, name: &str) -> bool {
        name.ends_with(".sst")
    }

    fn buffered_bytes(&self) -> io::Result<u64> {
        Ok(self.database.stats()?.store.buffer_bytes)
    }

    fn reclaim(&self, is_short: bool) -> io::Result<bool> {
        Ok(self.database.reclaim(is_short)?)
    }
}
