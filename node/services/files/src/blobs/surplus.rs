//! Removes copies that no longer belong on this node, because a new node has taken over a share or because this node
//! substituted for a replica that was down.
//!
//! Nodes whose views of the membership briefly differ must not each rely on the other's copy and delete their own. Before a
//! node removes a copy, it therefore has every replica *pin* the chunk, which counts as a put there. No replica then deletes
//! the chunk until a new grace period has passed, whatever its own view of the layout. If a replica reports that it has
//! already deleted the chunk, the local copy is kept. An upload that looks for the chunk on this node is safe in the same
//! way: either it finds the chunk before the removal, which counts as a put, or it finds the chunk missing afterwards.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use futures::future::join_all;
use parking_lot::Mutex;
use yunbase_chunkstore::placement::Layout;
use yunbase_chunkstore::{ChunkHash, UploadId};

use super::Blobs;
use super::local::Throttle;
use crate::error::{StorageError, StorageResult};

/// Copies that are removed at once.
const STEP: usize = 1024;

/// State of surplus removal.
pub(super) struct Surplus {
    /// The last observed layout and when it was first seen, in Unix milliseconds.
    seen: Mutex<Option<(Arc<Layout>, u64)>>,
    /// Each removal costs every replica a write, so the repair rate limit applies.
    pace: Throttle,
}

impl Surplus {
    pub(super) fn new(bytes_per_second: u64) -> Self {
        Self { seen: Mutex::default(), pace: Throttle::new(bytes_per_second) }
    }

    /// The layout, if it has been stable for long enough and no node is leaving: a leaving node's chunks are copied first.
    pub(super) fn settled_layout(&self, blobs: &Blobs, now_ms: u64) -> Option<Arc<Layout>> {
        let layout = blobs.inner.layout.get();
        let calm_ms = blobs.inner.limits.layout_calm.as_millis() as u64;
        let mut seen = self.seen.lock();
        match &*seen {
            Some((known, since_ms)) if Arc::ptr_eq(known, &layout) => {
                let is_calm = since_ms.saturating_add(calm_ms) <= now_ms;
                let is_settled = is_calm && layout.copies() > 0 && layout.idle().next().is_none();
                is_settled.then_some(layout)
            }
            _ => {
                *seen = Some((layout, now_ms));
                None
            }
        }
    }

    /// Removes the chunks that belong elsewhere, exist on all their replicas, and were last put more than the grace period
    /// before `as_of_ms`. Returns the number removed.
    pub(super) async fn remove(
        &self,
        blobs: &Blobs,
        layout: &Layout,
        hashes: &[ChunkHash],
        as_of_ms: u64,
    ) -> StorageResult<u64> {
        let mut removed = 0;
        // Unresponsive nodes are skipped in later steps.
        let mut silent = HashSet::new();
        for part in hashes.chunks(STEP) {
            let mut places: HashMap<u64, Vec<usize>> = HashMap::new();
            for (number, hash) in part.iter().enumerate() {
                if layout.holders(hash).any(|holder| silent.contains(&holder)) {
                    continue;
                }
                for holder in layout.holders(hash) {
                    places.entry(holder).or_default().push(number);
                }
            }
            let upload = UploadId(rand::random());
            let requests = places.into_iter().map(|(holder, numbers)| blobs.pin_at(holder, upload, part, numbers));
            let mut copies = vec![0; part.len()];
            let mut bytes = 0;
            for (found, failure) in join_all(requests).await {
                for (number, size) in found {
                    if let Some(copies) = copies.get_mut(number) {
                        *copies += 1;
                    }
                    bytes += u64::from(size);
                }
                silent.extend(failure.map(|(holder, _)| holder));
            }
            let known = part.iter().zip(copies);
            let surplus: Vec<ChunkHash> =
                known.filter_map(|(hash, copies)| (copies == layout.copies()).then_some(*hash)).collect();
            // The refreshed put time is enough protection.
            blobs.end(upload);
            if !surplus.is_empty() {
                let collected = blobs.inner.store.collect(&surplus, as_of_ms).await;
                let collected = collected.map_err(|error| StorageError::Unavailable(error.to_string()))?;
                removed += collected.deleted as u64;
            }
            // Each holder has reported the sizes.
            self.pace.pass(bytes / layout.copies().max(1) as u64).await;
        }
        Ok(removed)
    }
}
