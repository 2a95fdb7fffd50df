//! Tracks what this node is doing with chunks that no manifest may reference, and asks other nodes for theirs.
//!
//! The grace period exists because a node does not know what the others are doing. With a report from every node,
//! collection can do without it (`collect::early`), and the replica check can tell that nothing has happened.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use futures::future::join_all;
use parking_lot::Mutex;
use tokio::sync::Notify;
use yunbase_base::cluster::map::SharedMap;
use yunbase_chunkstore::UploadId;
use yunbase_net::peer_proto::ChunkActivityReport;

use super::Blobs;

/// An upload that spans several requests counts as abandoned after this long without one.
const STAGED_IDLE: Duration = Duration::from_secs(300);
/// Further such uploads share one entry.
const STAGED_MAX: usize = 4096;
/// That entry.
const SHARED_UPLOAD: UploadId = UploadId(0);
/// The entry of all restores, whose requests name no upload.
pub(crate) const RESTORES: UploadId = UploadId(1);
/// That entry outlasts its last request by this much if no restore is open, because this node's map may be behind.
const RESTORE_LAG: Duration = Duration::from_secs(15);
/// A backup counts as running for this long after a read, plus the time to send what it has read on a slow line.
const BACKUP_IDLE: Duration = Duration::from_secs(20);
const BACKUP_BYTES_PER_SECOND: u64 = 64 << 10;
const BACKUP_IDLE_MAX: Duration = Duration::from_secs(300);

/// This node's activity.
#[derive(Default)]
pub(super) struct Activity {
    /// When each operation began that will commit a manifest, by a number.
    naming: Mutex<HashMap<u64, Instant>>,
    next_number: AtomicU64,
    /// The first and the last request of each upload that sends its chunks before its commit.
    staged: Mutex<HashMap<UploadId, (Instant, Instant)>>,
    backup_until: Mutex<Option<Instant>>,
    /// Signals a request to purge.
    pub(super) purge: Notify,
    /// The nodes that have not received a request to purge that was made through this node.
    missed_purge: Mutex<HashSet<u64>>,
}

impl Activity {
    pub(super) fn begin(&self) -> u64 {
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        self.naming.lock().insert(number, Instant::now());
        number
    }

    pub(super) fn end(&self, number: u64) {
        self.naming.lock().remove(&number);
    }

    fn stage(&self, upload: UploadId, now: Instant) {
        let mut staged = self.staged.lock();
        if staged.len() >= STAGED_MAX {
            staged.retain(|_, (_, last)| now < *last + STAGED_IDLE);
        }
        let has_room = staged.len() < STAGED_MAX || upload == RESTORES || staged.contains_key(&upload);
        let key = if has_room { upload } else { SHARED_UPLOAD };
        let (first, last) = staged.entry(key).or_insert((now, now));
        if *last + STAGED_IDLE <= now && [SHARED_UPLOAD, RESTORES].contains(&key) {
            *first = now;
        }
        *last = now;
    }

    /// The upload has been committed or given up.
    pub(super) fn unstage(&self, upload: UploadId) {
        if ![SHARED_UPLOAD, RESTORES].contains(&upload) {
            self.staged.lock().remove(&upload);
        }
    }

    /// No restore is open.
    fn end_restores(&self, now: Instant) {
        let mut staged = self.staged.lock();
        let entry = staged.get(&RESTORES);
        if entry.is_some_and(|(_, last)| *last + RESTORE_LAG <= now) {
            staged.remove(&RESTORES);
        }
    }

    /// The age of the oldest upload, rounded up; 0 if there is none.
    fn upload_age_ms(&self, now: Instant) -> u64 {
        // In this order, because an upload that commits is in `naming` before it leaves `staged`.
        let staged = self.staged.lock();
        let active = staged.values().filter(|(_, last)| now < *last + STAGED_IDLE);
        let staged_since = active.map(|(first, _)| *first).min();
        drop(staged);
        let naming_since = self.naming.lock().values().min().copied();
        let since = staged_since.into_iter().chain(naming_since).min();
        since.map_or(0, |since| now.duration_since(since).as_millis() as u64 + 1)
    }

    fn note_backup(&self, bytes: u64, now: Instant) {
        let mut until = self.backup_until.lock();
        let sending = Duration::from_millis(bytes * 1000 / BACKUP_BYTES_PER_SECOND);
        let from = until.unwrap_or(now).max(now + BACKUP_IDLE);
        *until = Some((from + sending).min(now + BACKUP_IDLE_MAX));
    }

    fn is_backing_up(&self, now: Instant) -> bool {
        self.backup_until.lock().is_some_and(|until| now < until)
    }
}

/// The report of each node; `None` if it did not respond, or runs a release without reports.
pub(crate) type Reports = BTreeMap<u64, Option<ChunkActivityReport>>;

impl Blobs {
    /// Notes a request of an upload that finds or stores chunks now and commits in a later request.
    pub(crate) fn note_staged(&self, upload: UploadId) {
        self.inner.activity.stage(upload, Instant::now());
    }

    /// Notes that a backup has read `bytes` of chunks, or documents whose chunks it will read next.
    pub fn note_backup(&self, bytes: u64) {
        self.inner.activity.note_backup(bytes, Instant::now());
    }

    /// This node's report. With `purge`, also starts an early collection.
    pub(super) fn report(&self, map: &SharedMap, purge: bool) -> ChunkActivityReport {
        let (inner, now) = (&self.inner, Instant::now());
        if purge {
            inner.activity.purge.notify_one();
        }
        if map.lifecycle().restores.is_empty() {
            inner.activity.end_restores(now);
        }
        let mut view = blake3::Hasher::new();
        for node in map.get().nodes.keys() {
            view.update(&node.to_be_bytes());
        }
        for (env, _) in map.with_chunks() {
            view.update(env.as_bytes()).update(&[0]);
        }
        let mut digest = [0; 8];
        view.finalize_xof().fill(&mut digest);
        let incidents = inner.repairs.reported() + inner.peers.failures();
        ChunkActivityReport {
            upload_age_ms: inner.activity.upload_age_ms(now),
            is_backing_up: inner.activity.is_backing_up(now),
            view: u64::from_be_bytes(digest),
            incidents: inner.incarnation.wrapping_add(incidents),
        }
    }

    /// The reports of all nodes, including this one. A node that misses `purge` gets it with each later call until it responds.
    pub(crate) async fn reports(&self, map: &SharedMap, purge: bool) -> Reports {
        let inner = &self.inner;
        let mut others: Vec<u64> = map.get().nodes.keys().copied().collect();
        others.retain(|node| *node != inner.node);
        let missed = &inner.activity.missed_purge;
        if purge {
            missed.lock().extend(&others);
        }
        let ask = |node: u64| async move {
            let is_due = purge || missed.lock().contains(&node);
            let report = inner.peers.activity(node, is_due).await.ok();
            if is_due && report.is_some() {
                missed.lock().remove(&node);
            }
            (node, report)
        };
        let asked = join_all(others.into_iter().map(ask)).await;
        let mut reports: Reports = asked.into_iter().collect();
        reports.insert(inner.node, Some(self.report(map, purge)));
        reports
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn a_staged_upload_counts_from_its_first_request_until_it_ends_or_is_abandoned() {
        let (activity, start) = (Activity::default(), Instant::now());
        assert_eq!(activity.upload_age_ms(start), 0);
        activity.stage(UploadId(3), start);
        activity.stage(UploadId(2), start + SECOND);
        activity.stage(UploadId(3), start + 2 * SECOND);
        assert_eq!(activity.upload_age_ms(start + 3 * SECOND), 3001);
        activity.unstage(UploadId(3));
        assert_eq!(activity.upload_age_ms(start + 3 * SECOND), 2001);
        assert_eq!(activity.upload_age_ms(start + SECOND + STAGED_IDLE), 0);
    }

    #[test]
    fn a_restore_stops_counting_soon_after_it_has_ended() {
        let (activity, start) = (Activity::default(), Instant::now());
        activity.stage(RESTORES, start);
        activity.end_restores(start + SECOND);
        assert_eq!(activity.upload_age_ms(start + 60 * SECOND), 60_001);
        activity.end_restores(start + RESTORE_LAG);
        assert_eq!(activity.upload_age_ms(start + 60 * SECOND), 0);
    }

    #[test]
    fn a_backup_counts_as_running_while_it_may_be_sending() {
        let (activity, start) = (Activity::default(), Instant::now());
        assert!(!activity.is_backing_up(start));
        activity.note_backup(10 * BACKUP_BYTES_PER_SECOND, start);
        assert!(activity.is_backing_up(start + BACKUP_IDLE + 9 * SECOND));
        assert!(!activity.is_backing_up(start + BACKUP_IDLE + 10 * SECOND));
        activity.note_backup(1 << 30, start);
        assert!(!activity.is_backing_up(start + BACKUP_IDLE_MAX));
    }
}
