//! Lets a loop over the groups of a node sleep while neither they nor the cluster map change.

use std::time::Duration;

use futures::future::{BoxFuture, select_all};
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use crate::Router;

/// The pause between passes while changes keep arriving.
const PAUSE: Duration = Duration::from_millis(100);

/// The events that call for another pass. Create it before a pass, so that a change during the pass counts.
pub(super) struct Changes(Vec<BoxFuture<'static, ()>>);

impl Changes {
    /// A new map or group, and a group that applies a command, changes its leader or stops.
    pub(super) fn of(router: &Router) -> Self {
        let mut events = vec![change(router.map.watch()), change(router.added_groups.subscribe())];
        for group in router.groups() {
            events.extend([change(group.watch_applied()), change(group.group().watch_leader())]);
        }
        Self(events)
    }

    /// Asks for another pass as after a change, for work that waits for something without an event.
    pub(super) fn poll(&mut self) {
        self.0.push(Box::pin(std::future::ready(())));
    }

    /// Returns at most [`PAUSE`] after the first change, or at `latest` if there is none.
    pub(super) async fn wait(self, latest: Instant) {
        let has_changed = timeout_at(latest, select_all(self.0)).await.is_ok();
        if has_changed {
            yunbase_jobs::pause(PAUSE).await;
        }
    }
}

/// A closed channel counts as a change. That of the leader closes when its group stops.
fn change<T: Send + Sync + 'static>(mut receiver: watch::Receiver<T>) -> BoxFuture<'static, ()> {
    receiver.mark_unchanged();
    Box::pin(async move {
        let _ = receiver.changed().await;
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const LATEST: Duration = Duration::from_secs(60);

    async fn ends_early(changes: Changes) -> bool {
        let began = Instant::now();
        changes.wait(began + LATEST).await;
        began.elapsed() <= 2 * PAUSE
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_change_since_the_pass_began_ends_the_wait() {
        let (sender, receiver) = watch::channel(0);
        let begin = || Changes(vec![change(receiver.clone())]);
        sender.send_replace(1);
        assert!(!ends_early(begin()).await);

        let changes = begin();
        sender.send_replace(2);
        assert!(ends_early(changes).await);

        let mut changes = begin();
        changes.poll();
        assert!(ends_early(changes).await);

        drop(sender);
        assert!(ends_early(begin()).await);
    }
}
