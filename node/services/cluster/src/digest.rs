//! Replica digests. Replicas that have applied the log up to the same entry have equal digests, unless one is corrupt.
//!
//! Computing a digest reads the whole state of a group once, at the lowest priority. Only one is computed at a time.

use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::sync::Semaphore;
use yunbase_base::scan_threads::ScanError;
use yunbase_consensus::applied_index;
use yunbase_router::group_runtime::GroupRuntime;

/// Timeout of a digest, including queueing. A large state on a slow disk gets no digest.
pub const DIGEST_TIMEOUT: Duration = Duration::from_secs(120);

/// The state of a replica at a log index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaState {
    /// The last log index that it reflects; 0 = none.
    pub applied: u64,
    /// BLAKE3 of all replicated content.
    pub digest: Bytes,
}

/// Why there is no digest.
#[derive(Debug, thiserror::Error)]
pub enum DigestError {
    /// The group has no replica here.
    #[error("the group has no replica on this node")]
    NoReplica,
    /// A timeout, a partly applied large write, or a node shutdown.
    #[error("the digest did not finish within {} s, or a large write was only partly applied; retry", DIGEST_TIMEOUT.as_secs())]
    Late,
    /// The scan thread failed.
    #[error(transparent)]
    Scan(#[from] ScanError),
    /// The state cannot be read.
    #[error("failed to read the state: {0}")]
    Storage(String),
}

/// Makes digests, one at a time.
#[derive(Debug)]
pub struct Digests {
    alone: Semaphore,
}

impl Default for Digests {
    fn default() -> Self {
        Self { alone: Semaphore::new(1) }
    }
}

impl Digests {
    /// The digest of a replica at the time its scan starts.
    pub async fn of(&self, group: &GroupRuntime) -> Result<ReplicaState, DigestError> {
        if !group.is_replica() {
            return Err(DigestError::NoReplica);
        }
        let deadline = Instant::now() + DIGEST_TIMEOUT;
        let Ok(Ok(_turn)) = tokio::time::timeout_at(deadline.into(), self.alone.acquire()).await else {
            return Err(DigestError::Late);
        };
        let (database, threads) = (group.database().clone(), group.scan_threads().clone());
        let read = group.scan_threads().run(move || {
            let mut goes_on = || !threads.is_stopping() && Instant::now() < deadline;
            database.digest_while(&mut goes_on)
        });
        let storage = |error: &dyn std::fmt::Display| DigestError::Storage(error.to_string());
        let read = read.await?.map_err(|error| storage(&error))?;
        let (digest, progress) = read.ok_or(DigestError::Late)?;
        let applied = applied_index(progress.as_deref()).map_err(|error| storage(&error))?;
        Ok(ReplicaState { applied: applied.unwrap_or(0), digest: Bytes::copy_from_slice(&digest) })
    }
}
