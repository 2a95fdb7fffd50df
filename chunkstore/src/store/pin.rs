//! Pinning: an upload asks which of its chunks are there, and relies on the answer until it commits.

use std::collections::HashMap;

use super::{Inner, Store};
use crate::chunk::ChunkHash;
use crate::error::PinError;
use crate::pins::UploadId;
use crate::volume::{Change, Outcome};

impl Store {
    /// Pins chunks for an upload and returns which are present, in the order of `hashes`; those need not be sent. Neither
    /// they nor later puts are collected before the lease ([`StoreOptions::pin_lease`](crate::StoreOptions::pin_lease))
    /// ends. Each call renews the lease for all the upload's pins. Their number is unlimited; see `pins`.
    ///
    /// Chunks are not read; scrubbing and reads detect damage. The put time of each present chunk is durably set to now.
    /// Pins rely on that time, as does protection after a restart loses them: collection then waits for one lease, and
    /// afterwards keeps chunks within their grace period.
    pub async fn pin(&self, upload: UploadId, hashes: &[ChunkHash]) -> Result<Vec<bool>, PinError> {
        let count_max = self.inner.options.hashes_per_call_max;
        if hashes.len() > count_max {
            return Err(PinError::TooManyHashes { count: hashes.len(), count_max });
        }
        // The locks ensure that a collection either deletes a chunk before this lookup or sees the new pins.
        let guards = self.inner.locks.lock_all(hashes).await;
        let put_ms = self.inner.pin([upload]);

        let wanted: Vec<_> = guards.iter().map(|guard| guard.hash()).collect();
        let holders = self
            .blocking(move |inner| {
                let holders = wanted.iter().map(|hash| inner.holder(hash));
                holders.collect::<Vec<_>>()
            })
            .await;
        let mut touches: Vec<Vec<_>> = self.inner.disks.iter().map(|_| Vec::new()).collect();
        for (guard, holder) in guards.into_iter().zip(holders) {
            if let Some(disk) = holder {
                let hash = guard.hash();
                touches[disk].push((Change::Touch { hash, put_ms }, Some(guard)));
            }
        }
        let touched = self.submit_all(touches).await.into_iter();
        // If the disk could not record the put time, the chunk must be sent again.
        let here: HashMap<ChunkHash, bool> =
            touched.map(|(hash, answered)| (hash, answered.result == Ok(Outcome::Done))).collect();
        let is_here = |hash| here.get(hash).copied().unwrap_or(false);
        Ok(hashes.iter().map(is_here).collect())
    }

    /// Renews an upload's lease. Returns `false` if it has expired: the upload must pin its chunks again, and may have to
    /// resend some.
    pub fn renew(&self, upload: UploadId) -> bool {
        let now = self.inner.edges.monotonic();
        self.inner.pins.lock().renew(upload, now)
    }

    /// Releases the pins of a committed or abandoned upload.
    pub fn release(&self, upload: UploadId) {
        self.inner.pins.lock().release(upload);
    }
}

impl Inner {
    /// Registers pins for `uploads`; returns the minimum put time that their chunks must be given.
    pub(super) fn pin(&self, uploads: impl IntoIterator<Item = UploadId>) -> u64 {
        let (now, put_ms) = (self.edges.monotonic(), self.edges.unix_ms());
        self.pins.lock().pin(uploads, now, put_ms);
        put_ms
    }
}
