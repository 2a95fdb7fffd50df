//! A reader of a group's change log that all triggers of the group share.
//!
//! Each trigger follows the log at its own pace, so none waits for the function of another. Most triggers are at the end
//! of the log, however, so the entries that the first one reads are cached in memory for the others.

use std::collections::VecDeque;
use std::sync::Arc;

use tokio::sync::{Mutex, watch};
use yunbase_base::functions::limits::{CHANGES_READ_BYTES, CHANGES_READ_MAX, CHANGES_READS_KEPT};
use yunbase_base::leadership::GroupLog;
use yunbase_docdb_core::change_log::{Change, Changes, ChangesError};
use yunbase_docdb_core::kv::StorageError;
use yunbase_docdb_core::{Database, Position};

/// The change log of a group.
pub(super) struct SharedLog {
    log: Arc<dyn GroupLog>,
    /// Held during a read, because other triggers need the same entries.
    reads: Mutex<Reads>,
}

#[derive(Default)]
struct Reads {
    /// Recent non-empty reads, oldest first.
    found: VecDeque<Arc<Read>>,
    /// The last one at the end of the log.
    end: Option<Arc<Read>>,
}

/// Changes that were read at once.
pub(super) struct Read {
    after: Position,
    /// In order. The first ones may precede the position from which a reader continues.
    pub(super) changes: Vec<(Position, Change)>,
    /// The next read starts after this position.
    pub(super) next: Position,
    /// Whether there was more.
    pub(super) has_more: bool,
    /// Bytes of the documents.
    pub(super) bytes: usize,
    /// The notification counter before the read; newer changes may be missing.
    pub(super) as_of: u64,
}

impl SharedLog {
    pub(super) fn new(log: Arc<dyn GroupLog>) -> Arc<Self> {
        Arc::new(Self { log, reads: Mutex::default() })
    }

    /// Whether this is the log of `log`.
    pub(super) fn is_of(&self, log: &Arc<dyn GroupLog>) -> bool {
        std::ptr::addr_eq(Arc::as_ptr(&self.log), Arc::as_ptr(log))
    }

    pub(super) fn database(&self) -> &Database {
        self.log.database()
    }

    /// Changes whenever there may be something to read.
    pub(super) fn news(&self) -> watch::Receiver<u64> {
        self.log.news()
    }

    /// Changes after `after`, which include those of `collection` in `env`. What the log has dropped comes from their backlog.
    pub(super) async fn read(&self, env: &str, collection: &str, after: Position) -> Result<Arc<Read>, ChangesError> {
        let oldest = match self.read_log(env, after).await {
            Err(ChangesError::TooOld { oldest }) => oldest,
            read => return read,
        };
        let (env, collection, as_of) = (env.to_owned(), collection.to_owned(), *self.log.news().borrow());
        self.load(after, as_of, move |log| {
            log.database().backlog((&env, &collection), (after, oldest), CHANGES_READ_MAX, CHANGES_READ_BYTES)
        })
        .await
    }

    async fn read_log(&self, env: &str, after: Position) -> Result<Arc<Read>, ChangesError> {
        let is_shared = || self.log.database().has_log_of(env, after);
        if is_shared() {
            let read = self.read_shared(after).await;
            // Checked again, because positions after a move mean nothing in the environment's next group.
            if is_shared() {
                return read;
            }
        }
        let (env, as_of) = (env.to_owned(), *self.log.news().borrow());
        self.load(after, as_of, move |log| log.database().changes_of(&env, after, CHANGES_READ_MAX, CHANGES_READ_BYTES))
            .await
    }

    async fn load(
        &self,
        after: Position,
        as_of: u64,
        read: impl FnOnce(&dyn GroupLog) -> Result<Changes, ChangesError> + Send + 'static,
    ) -> Result<Arc<Read>, ChangesError> {
        let log = self.log.clone();
        let read = tokio::task::spawn_blocking(move || read(&*log));
        let read = read.await.map_err(|error| StorageError::io("failed to read the change log", error.into()))??;
        let images = read.changes.iter();
        let images = images.flat_map(|(_, change)| [&change.before, &change.after]);
        Ok(Arc::new(Read {
            after,
            next: read.next,
            has_more: read.has_more,
            bytes: images.flatten().map(|image| image.as_bytes().len()).sum(),
            as_of,
            changes: read.changes,
        }))
    }

    async fn read_shared(&self, after: Position) -> Result<Arc<Read>, ChangesError> {
        let mut reads = self.reads.lock().await;
        let as_of = *self.log.news().borrow();
        let mut known = reads.found.iter().rev();
        if let Some(read) = known.find(|read| read.after <= after && after < read.next) {
            return Ok(read.clone());
        }
        let end = reads.end.as_ref();
        if let Some(read) = end.filter(|read| read.after == after && read.as_of == as_of) {
            return Ok(read.clone());
        }
        let read = self.load(after, as_of, move |log| log.changes(after, CHANGES_READ_MAX, CHANGES_READ_BYTES)).await?;
        if read.changes.is_empty() {
            reads.end = Some(read.clone());
            return Ok(read);
        }
        reads.found.push_back(read.clone());
        if reads.found.len() > CHANGES_READS_KEPT {
            reads.found.pop_front();
        }
        Ok(read)
    }
}
