//! Cursors: results of any size, read page by page from one snapshot.
//!
//! A cursor lives on the leader of its group, so a request through any node reaches it. Its snapshot is held by a thread
//! (`worker`), which ends with the last page, after [`IDLE_TIMEOUT`] without a request, or when the replica is replaced.
//! Requests are idempotent: asking for the latest page again returns it again.

mod offset;
mod request;
mod worker;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::mpsc::{self, SyncSender};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::oneshot;
use yunbase_base::call::{Failure, Retry, overloaded};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::scan_threads::ScanThreads;
use yunbase_base::spill::SpillFolder;
use yunbase_docdb_core::Database;
use yunbase_docdb_core::op::OpReply;

pub use offset::SortedPage;
use request::Id;
pub(crate) use request::{Request, named, opening};
use worker::{Ask, Worker};

use crate::scans::Origin;

/// Snapshots that the cursors of one group may hold at once.
const SNAPSHOTS_MAX: usize = 16;
/// Requests that may wait for one cursor.
const WAITING_MAX: usize = 8;
/// A cursor expires after this time without a request. Computing one page may take as long.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

type Open = Arc<Mutex<HashMap<(String, Id), SyncSender<Ask>>>>;

/// The cursors of one group on this node.
pub(crate) struct Cursors {
    database: Arc<Database>,
    threads: ScanThreads,
    spill: SpillFolder,
    open: Open,
}

impl Cursors {
    pub(crate) fn new(database: Arc<Database>, threads: ScanThreads, spill: SpillFolder) -> Self {
        Self { database, threads, spill, open: Open::default() }
    }

    pub(crate) fn has_any(&self, env: &str) -> bool {
        self.open.lock().keys().any(|(owner, _)| owner == env)
    }

    /// Returns the page that `request` asks for. A new snapshot sees the time `now_ms`.
    pub(crate) async fn page(
        &self,
        origin: Origin,
        request: Request,
        now_ms: i64,
        deadline: Instant,
    ) -> Result<OpReply, Failure> {
        let worker = self.worker(&origin.env, &request, now_ms)?;
        let (reply, replied) = oneshot::channel();
        match worker.try_send(Ask { origin, request, reply }) {
            Ok(()) => {}
            Err(mpsc::TrySendError::Full(_)) => {
                return Err(overloaded("too many requests are waiting for this cursor"));
            }
            Err(mpsc::TrySendError::Disconnected(_)) => return Err(lost()),
        }
        match tokio::time::timeout_at(deadline.into(), replied).await {
            Ok(reply) => reply.unwrap_or_else(|_| Err(lost())),
            Err(_) => Err(Failure::new(
                ErrorCode::ServerTimeout,
                "the next page of the cursor is not ready yet; repeat the request",
                Retry::Safe,
            )),
        }
    }

    fn worker(&self, env: &str, request: &Request, now_ms: i64) -> Result<SyncSender<Ask>, Failure> {
        let key = (env.to_owned(), request.snapshot);
        let mut open = self.open.lock();
        if let Some(worker) = open.get(&key) {
            return Ok(worker.clone());
        }
        if !request.takes_snapshot() {
            return Err(lost());
        }
        if open.len() >= SNAPSHOTS_MAX {
            return Err(Failure::new(
                ErrorCode::ExceedRequestLimit,
                format!(
                    "the group has reached the limit of {SNAPSHOTS_MAX} open cursors; read one to its end, or retry after {} seconds",
                    IDLE_TIMEOUT.as_secs()
                ),
                Retry::Never,
            ));
        }
        let (sender, asks) = mpsc::sync_channel(WAITING_MAX);
        let worker = Worker {
            database: self.database.clone(),
            threads: self.threads.clone(),
            spill: self.spill.clone(),
            open: self.open.clone(),
            key: key.clone(),
            asks,
        };
        // The worker removes itself from `open` when it is dropped, which may happen at once.
        open.insert(key, sender.clone());
        drop(open);
        let thread = std::thread::Builder::new().name("cursor".to_owned());
        match thread.spawn(move || worker.run(now_ms)) {
            Ok(_) => Ok(sender),
            Err(_) => Err(overloaded("no thread is available for a cursor")),
        }
    }
}

fn lost() -> Failure {
    Failure::new(
        ErrorCode::DatabaseRequestFailed,
        format!(
            "the cursor is closed: it ended, was idle for {} seconds, or its leader changed; run the query again",
            IDLE_TIMEOUT.as_secs()
        ),
        Retry::Never,
    )
}

#[cfg(test)]
mod tests;
