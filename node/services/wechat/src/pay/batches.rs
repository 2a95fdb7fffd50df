//! Puts in turn the equal refunds that one function call requests together, as with `Promise.all`.
//!
//! Each is still checked for duplicates when its turn comes, so none follows a refund whose outcome is unknown.

use std::sync::{Arc, Mutex, PoisonError, Weak};

use super::duplicates::Unanswered;

/// A later request may be the retry of a function that has stopped waiting, and must find the first one unanswered.
pub(super) const JOIN_MS_MAX: i64 = 250;

/// What the refunds of a batch have in common.
#[derive(PartialEq, Eq)]
pub(super) struct BatchKey {
    pub(super) call: String,
    pub(super) order: String,
    pub(super) fen: i64,
}

/// Locked by the refund in progress. Holds the reason for which one was refused: it applies to the rest too, or the second call of
/// a double tap could send them once the first call has finished.
type Batch = tokio::sync::Mutex<Option<Unanswered>>;

/// The batches and their start times. There is at most one for each request that was in progress when the last one joined.
#[derive(Default)]
pub(crate) struct Batches(Mutex<Vec<(BatchKey, i64, Weak<Batch>)>>);

impl Batches {
    pub(super) fn join(&self, key: BatchKey, now_ms: i64) -> Arc<Batch> {
        let mut open = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        open.retain(|(_, started_ms, batch)| (now_ms - started_ms).abs() <= JOIN_MS_MAX && batch.strong_count() > 0);
        let mut same = open.iter().filter(|(other, ..)| *other == key);
        if let Some(batch) = same.find_map(|(.., batch)| batch.upgrade()) {
            return batch;
        }
        let batch = Arc::default();
        open.push((key, now_ms, Arc::downgrade(&batch)));
        batch
    }
}
