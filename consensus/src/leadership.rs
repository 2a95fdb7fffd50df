//! Publishes who leads a group, on one channel that outlasts a restart of the group's Raft.

use std::sync::{Arc, Weak};

use openraft::alias::WatchReceiverOf;
use openraft::async_runtime::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::raft::RaftHandle;
use crate::status::{self, Leadership};
use crate::types::TypeConfig;

/// The channel closes when the last of these is gone.
pub(crate) type LeadershipSender = Arc<watch::Sender<Leadership>>;

/// The task that follows one Raft.
pub(crate) struct Publisher {
    sender: Weak<watch::Sender<Leadership>>,
    task: Mutex<Option<JoinHandle<()>>>,
}

impl Publisher {
    pub(crate) fn start(raft: &RaftHandle, sender: LeadershipSender, runtime: &Handle) -> Self {
        publish(&sender, status::leadership(&raft.server_metrics().borrow_watched()));
        let weak = Arc::downgrade(&sender);
        Self { sender: weak, task: Mutex::new(Some(runtime.spawn(follow(raft.server_metrics(), sender)))) }
    }

    /// Keeps the channel open; `None` if the Raft has stopped.
    pub(crate) fn sender(&self) -> Option<LeadershipSender> {
        self.sender.upgrade()
    }

    /// Returns when the task publishes nothing any more, so that another can take over.
    pub(crate) async fn end(&self, sender: &LeadershipSender) {
        let task = self.task.lock().take();
        if let Some(task) = task {
            task.abort();
            drop(task.await);
        }
        publish_nobody(sender);
    }
}

/// Follows openraft's view of the leader until the group stops; then nobody leads, as far as this node can tell.
async fn follow(mut changes: WatchReceiverOf<TypeConfig, RaftServerMetrics<TypeConfig>>, sender: LeadershipSender) {
    loop {
        let now = status::leadership(&changes.borrow_and_update());
        publish(&sender, now);
        if changes.changed().await.is_err() {
            return publish_nobody(&sender);
        }
    }
}

fn publish_nobody(sender: &watch::Sender<Leadership>) {
    let term = sender.borrow().term;
    publish(sender, Leadership { leader: None, term, here: false });
}

fn publish(sender: &watch::Sender<Leadership>, now: Leadership) {
    sender.send_if_modified(|published| {
        let changed = *published != now;
        *published = now;
        changed
    });
}
