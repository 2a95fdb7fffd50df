//! Collection: deleting chunks that nothing needs any more.
//!
//! The caller knows which chunks are unreferenced, but that knowledge may be stale. Each mechanism below closes one of the
//! resulting races:
//!
//! * **The chunk lock**, held by put, pin and collection: a chunk cannot be deleted between being reported present to an
//!   upload and being pinned.
//! * **Pins**, for `pin_lease`: a stored chunk that no manifest references yet is kept while its upload runs, even beyond
//!   `grace`; the upload renews the lease. Everything put since the oldest upload began is kept, so there is no chunk list
//!   that could overflow (`pins`).
//! * **No collection for `pin_lease` after a start**: pins are in memory. Those from before the restart have
//!   expired by then, or have been set again.
//! * **`grace` between the last put and `as_of_ms`**, the start of the caller's scan for unreferenced chunks. The scan misses
//!   a manifest that is committed later or has not reached the caller's replica, but that upload put or pinned its chunks less
//!   than `grace` earlier. Pinning refreshes the put time durably, so this also holds for existing chunks and across restarts.
//!
//! What remains assumed: an upload commits within `grace` of its last put or pin, or renews its pins; and
//! the clock does not jump forward by more than `grace` between a put and the caller's pass. Leases go by the
//! monotonic clock, so a jump does not end them.

use std::time::Duration;

use super::{Inner, Store};
use crate::chunk::ChunkHash;
use crate::error::CollectError;
use crate::hash_locks::HashGuard;
use crate::mutant;
use crate::volume::{Change, Outcome};

/// Candidate counts by outcome.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Collected {
    /// Deleted, durably.
    pub deleted: usize,
    /// Kept: put after a running upload began.
    pub pinned: usize,
    /// Kept: put less than the grace period before.
    pub fresh: usize,
    /// Not here.
    pub absent: usize,
    /// Whether they are deleted is unknown: a disk failed, or is full.
    pub failed: usize,
}

/// Candidates locked at once: enough to share syncs, few enough not to block other callers.
const GROUP: usize = 256;

enum Verdict {
    Pinned,
    Fresh,
    Absent,
    /// To be deleted from these disks.
    Delete(Vec<usize>),
}

impl Store {
    /// Deletes the `candidates` that no upload can rely on and that were last put more than `grace` before `as_of_ms`, the
    /// Unix time in milliseconds at which the caller began its scan for references. A future time counts as now.
    pub async fn collect(&self, candidates: &[ChunkHash], as_of_ms: u64) -> Result<Collected, CollectError> {
        let count_max = self.inner.options.hashes_per_call_max;
        if candidates.len() > count_max {
            return Err(CollectError::TooManyHashes { count: candidates.len(), count_max });
        }
        self.inner.check_pins_have_expired()?;
        let mut collected = Collected::default();
        for group in candidates.chunks(GROUP) {
            let guards = self.inner.locks.lock_all(group).await;
            let grace_ms = match mutant::has("collect-pinned") {
                true => 0,
                false => self.inner.options.grace.as_millis() as u64,
            };
            let as_of_ms = as_of_ms.min(self.inner.edges.unix_ms());
            match as_of_ms.checked_sub(grace_ms) {
                Some(put_ms_max) => {
                    self.collect_group(guards, put_ms_max, None, &mut collected).await;
                }
                None => collected.fresh += guards.len(),
            }
        }
        Ok(collected)
    }

    /// Deletes the `candidates` that were last put before `fence_ms`, regardless of pins and the grace period. The caller
    /// must have established that every upload that began before that time had ended before its scan for references.
    pub async fn collect_before(&self, candidates: &[ChunkHash], fence_ms: u64) -> Collected {
        let mut collected = Collected::default();
        for group in candidates.chunks(GROUP) {
            let guards = self.inner.locks.lock_all(group).await;
            self.collect_group(guards, fence_ms.saturating_sub(1), Some(fence_ms), &mut collected).await;
        }
        collected
    }

    /// The put time since which chunks are pinned; `u64::MAX` without pins.
    pub fn pinned_since_ms(&self) -> u64 {
        self.inner.kept_since_ms()
    }

    /// `fence_ms` takes the place of the pins.
    async fn collect_group(
        &self,
        guards: Vec<HashGuard>,
        put_ms_max: u64,
        fence_ms: Option<u64>,
        collected: &mut Collected,
    ) {
        let now_ms = self.inner.edges.unix_ms();
        let hashes: Vec<_> = guards.iter().map(HashGuard::hash).collect();
        let verdicts = self
            .blocking(move |inner| {
                let kept_since_ms = fence_ms.unwrap_or_else(|| inner.kept_since_ms());
                let judge = |hash| inner.judge(hash, put_ms_max, kept_since_ms);
                hashes.iter().map(judge).collect::<Vec<_>>()
            })
            .await;
        let mut deletions: Vec<Vec<_>> = self.inner.disks.iter().map(|_| Vec::new()).collect();
        let mut doomed = Vec::new();
        for (guard, verdict) in guards.into_iter().zip(verdicts) {
            match verdict {
                Verdict::Pinned => collected.pinned += 1,
                Verdict::Fresh => collected.fresh += 1,
                Verdict::Absent => collected.absent += 1,
                Verdict::Delete(disks) => {
                    doomed.push((guard.hash(), disks.len()));
                    let hash = guard.hash();
                    // The first deletion takes the lock and returns it. If the caller cancels in between, only the put time
                    // guards the deletion from a second disk.
                    let mut guard = Some(guard);
                    for disk in disks {
                        let delete = Change::Delete { hash, put_ms_max, now_ms };
                        deletions[disk].push((delete, guard.take()));
                    }
                }
            }
        }
        let deleted = self.delete(deletions).await;
        for (hash, disks) in doomed {
            self.inner.cache.invalidate(&hash);
            let done = deleted.iter().filter(|done| **done == hash).count();
            if done == disks {
                collected.deleted += 1;
            } else {
                collected.failed += 1;
            }
        }
    }

    /// Applies deletions, grouped by disk; returns those that succeeded. A chunk stays locked until it is deleted from every
    /// disk, or a put could refresh a remaining copy and report it present.
    async fn delete(&self, deletions: Vec<Vec<(Change, Option<HashGuard>)>>) -> Vec<ChunkHash> {
        let answered = self.submit_all(deletions).await;
        let done = answered.iter();
        let done = done.filter(|(_, answered)| answered.result == Ok(Outcome::Done));
        done.map(|(hash, _)| *hash).collect()
    }
}

impl Inner {
    fn check_pins_have_expired(&self) -> Result<(), CollectError> {
        let open = self.edges.monotonic().saturating_sub(self.opened);
        let wait = self.options.pin_lease.saturating_sub(open);
        if wait > Duration::ZERO {
            return Err(CollectError::TooEarly { wait_ms: wait.as_millis().max(1) as u64 });
        }
        Ok(())
    }

    /// Chunks put at or after this time are pinned. An upload that is not registered yet relies on no locked chunk.
    fn kept_since_ms(&self) -> u64 {
        if mutant::has("collect-pinned") {
            return u64::MAX;
        }
        let (now, now_ms) = (self.edges.monotonic(), self.edges.unix_ms());
        self.pins.lock().kept_since_ms(now, now_ms)
    }

    /// Judges a chunk whose lock is held.
    fn judge(&self, hash: &ChunkHash, put_ms_max: u64, kept_since_ms: u64) -> Verdict {
        let mut disks = Vec::new();
        for (number, disk) in self.disks.iter().enumerate() {
            match disk.volume.lookup(hash) {
                Ok(Some(entry)) if entry.put_ms >= kept_since_ms => return Verdict::Pinned,
                Ok(Some(entry)) if entry.put_ms > put_ms_max => return Verdict::Fresh,
                Ok(Some(_)) => disks.push(number),
                Ok(None) => {}
                // Its put time there is unknown.
                Err(_) => return Verdict::Fresh,
            }
        }
        if disks.is_empty() { Verdict::Absent } else { Verdict::Delete(disks) }
    }
}
