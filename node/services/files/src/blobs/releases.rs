//! Notifies every node of finished uploads. Notifications are batched, so that a small file does not cost an extra
//! message to each node.
//!
//! If a node misses a notification, the only effect is that it keeps the chunks until the lease of their pins expires.

use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use yunbase_chunkstore::UploadId;
use yunbase_jobs::every;

use super::Blobs;

/// How long finished uploads are batched.
const INTERVAL: Duration = Duration::from_millis(100);
/// Queue capacity; further pins are left to expire.
const WAITING_MAX: usize = 65_536;
/// Maximum number of uploads in one message.
pub(super) const MESSAGE_UPLOADS_MAX: usize = 4096;

/// Finished uploads that have not been announced to other nodes.
#[derive(Default)]
pub(super) struct Releases {
    waiting: Mutex<Vec<UploadId>>,
    added: Notify,
}

impl Releases {
    pub(super) fn add(&self, upload: UploadId) {
        let mut waiting = self.waiting.lock();
        if waiting.len() < WAITING_MAX {
            waiting.push(upload);
        }
        self.added.notify_one();
    }

    /// Waits until an upload has been added.
    async fn take(&self) -> Vec<UploadId> {
        self.added.notified().await;
        std::mem::take(&mut self.waiting.lock())
    }
}

/// Announces finished uploads until the node stops.
pub fn run(blobs: Blobs, stopping: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let pass = || async {
            let ended = blobs.inner.releases.take().await;
            for part in ended.chunks(MESSAGE_UPLOADS_MAX) {
                blobs.announce(part).await;
            }
            None
        };
        every(INTERVAL, stopping).cancel_on_stop().run(pass).await;
    })
}

impl Blobs {
    async fn announce(&self, ended: &[UploadId]) {
        let layout = self.inner.layout.get();
        let requests = layout.hosts().iter().map(|host| async move {
            // An unfit node that responds still stores chunks, so it must hear of their release.
            let is_silent = self.inner.layout.map.fitness().is_silent(host.id) || self.inner.peers.is_suspect(host.id);
            if host.id != self.inner.node && !is_silent {
                let _ = self.inner.peers.release(host.id, ended).await;
            }
        });
        futures::future::join_all(requests).await;
    }
}
