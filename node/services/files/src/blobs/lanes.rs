//! Batches small puts to the same node: puts that arrive while calls are in flight are sent with the next call.
//!
//! A small file is one chunk for each of its replicas, and a call costs the receiver more than a chunk does. Callers
//! that would wait anyway therefore share calls, as they share syncs. A single put is sent immediately.

use std::collections::{HashMap, VecDeque};

use parking_lot::Mutex;
use tokio::sync::oneshot;
use yunbase_chunkstore::{Chunk, UploadId};

use super::peers::HolderError;
use super::{Blobs, local};

/// Concurrent calls per replica: one is in transit while another is synced.
const CALLS_MAX: usize = 2;
/// Maximum bytes per call, unless the first put is larger.
const CALL_BYTES_MAX: usize = 1 << 20;
/// Maximum chunks per call, below the receiver's limit.
const CALL_CHUNKS_MAX: usize = 1024;
/// Queue length at which cancelled puts are dropped. Only they use memory that no caller holds anyway.
const SWEEP_THRESHOLD: usize = 1024;

/// Pending puts, by replica.
#[derive(Default)]
pub(super) struct Lanes(Mutex<HashMap<u64, Lane>>);

#[derive(Default)]
struct Lane {
    waiting: VecDeque<Waiting>,
    calls: usize,
    /// Queue length that triggers a sweep.
    sweep_at: usize,
}

struct Waiting {
    puts: Vec<(UploadId, Chunk)>,
    answer: oneshot::Sender<Result<(), HolderError>>,
}

impl Waiting {
    fn bytes(&self) -> usize {
        self.puts.iter().map(|(_, chunk)| chunk.bytes().len()).sum()
    }
}

impl Lanes {
    /// Queues a put; returns whether to start another call.
    fn add(&self, holder: u64, put: Waiting) -> bool {
        let mut lanes = self.0.lock();
        let lane = lanes.entry(holder).or_default();
        if lane.waiting.len() >= lane.sweep_at.max(SWEEP_THRESHOLD) {
            lane.waiting.retain(|put| !put.answer.is_closed());
            // Sweep again when the queue has doubled.
            lane.sweep_at = 2 * lane.waiting.len();
        }
        lane.waiting.push_back(put);
        let is_due = lane.calls < CALLS_MAX;
        lane.calls += usize::from(is_due);
        is_due
    }

    /// Takes the next call's puts. If none, the sender must exit.
    fn next(&self, holder: u64) -> Vec<Waiting> {
        let mut lanes = self.0.lock();
        let Some(lane) = lanes.get_mut(&holder) else {
            return Vec::new();
        };
        let (mut next, mut bytes, mut chunks) = (Vec::new(), 0, 0);
        while let Some(put) = lane.waiting.pop_front() {
            if put.answer.is_closed() {
                continue;
            }
            bytes += put.bytes();
            chunks += put.puts.len();
            if !next.is_empty() && (bytes > CALL_BYTES_MAX || chunks > CALL_CHUNKS_MAX) {
                lane.waiting.push_front(put);
                break;
            }
            next.push(put);
        }
        if next.is_empty() {
            lane.calls -= 1;
            if lane.calls == 0 {
                lanes.remove(&holder);
            }
        }
        next
    }

    /// Takes all puts queued for an unreachable replica.
    fn give_up(&self, holder: u64) -> VecDeque<Waiting> {
        let mut lanes = self.0.lock();
        let lane = lanes.get_mut(&holder);
        lane.map(|lane| std::mem::take(&mut lane.waiting)).unwrap_or_default()
    }
}

impl Blobs {
    /// Stores a small put durably on a replica, batched with concurrent puts. An error fails the whole batch.
    pub(super) async fn put_batched(&self, holder: u64, puts: Vec<(UploadId, Chunk)>) -> Result<(), HolderError> {
        let (answer, answered) = oneshot::channel();
        if self.inner.lanes.add(holder, Waiting { puts, answer }) {
            let blobs = self.clone();
            tokio::spawn(async move { blobs.serve_lane(holder).await });
        }
        answered.await.unwrap_or_else(|_| Err(HolderError::Unreachable("this node is shutting down".to_owned())))
    }

    /// Calls a replica until its queue is empty.
    async fn serve_lane(&self, holder: u64) {
        loop {
            let mut batch = self.inner.lanes.next(holder);
            if batch.is_empty() {
                return;
            }
            let taken = batch.iter_mut().map(|put| std::mem::take(&mut put.puts));
            let puts: Vec<(UploadId, Chunk)> = taken.flatten().collect();
            let outcome = match holder == self.inner.node {
                true => local::put(&self.inner.store, &puts).await,
                false => self.inner.peers.put(holder, &puts).await,
            };
            let mut answered = VecDeque::from(batch);
            if let Err(HolderError::Unreachable(_)) = &outcome {
                // Queued puts would fail the same way after another timeout.
                answered.extend(self.inner.lanes.give_up(holder));
            }
            for put in answered {
                // The caller may have cancelled.
                let _ = put.answer.send(outcome.clone());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(bytes: usize) -> (Waiting, oneshot::Receiver<Result<(), HolderError>>) {
        let (answer, answered) = oneshot::channel();
        let chunk = Chunk::new(vec![0; bytes].into()).unwrap();
        let puts = vec![(UploadId(1), chunk)];
        (Waiting { puts, answer }, answered)
    }

    #[test]
    fn what_waits_goes_together_and_within_bounds() {
        let lanes = Lanes::default();
        let mut callers = Vec::new();
        let mut add = |bytes| {
            let (put, caller) = put(bytes);
            callers.push(caller);
            lanes.add(7, put)
        };
        assert!(add(10), "one alone goes at once");
        assert_eq!(lanes.next(7).len(), 1);
        assert!(add(20));
        assert!(!add(30), "two calls are enough");
        assert!(!add(CALL_BYTES_MAX));
        assert!(!add(40));
        drop(callers.remove(2));
        assert_eq!(lanes.next(7).len(), 1, "one has gone, the next is too much");
        assert_eq!(lanes.next(7).len(), 1);
        assert_eq!(lanes.next(7).len(), 1);
        for _ in 0..CALLS_MAX {
            assert!(lanes.next(7).is_empty());
        }
        assert!(lanes.0.lock().is_empty());
    }

    #[test]
    fn who_has_gone_is_forgotten_before_too_many_wait() {
        let lanes = Lanes::default();
        let mut callers = Vec::new();
        for number in 0..3 * SWEEP_THRESHOLD {
            let (put, caller) = put(1);
            lanes.add(7, put);
            if number % 8 == 0 {
                callers.push(caller);
            }
        }
        let waiting = lanes.0.lock()[&7].waiting.len();
        assert!(waiting >= callers.len() && waiting < 2 * SWEEP_THRESHOLD, "{waiting}");
    }
}
