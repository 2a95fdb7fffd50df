//! Syncs the commit position of a group that has become idle.
//!
//! Raft does not need that position on disk, so it is otherwise synced only with the next entry. But in a disk snapshot it is
//! all that tells an acknowledged entry, which must be [kept](crate::stray), from one that Raft may truncate.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::sleep;

use crate::host::HostInner;
use crate::types::{GroupId, LogId};

/// A position is synced once two checks in a row have found it, so a busy group pays nothing.
const INTERVAL: Duration = Duration::from_millis(100);

/// Runs until the host is dropped. While all positions are synced, it waits for `moved`.
pub(crate) async fn run(host: Weak<HostInner>, moved: Arc<Notify>) {
    // Each group's position at the last check, and whether it has been synced.
    let mut seen: BTreeMap<GroupId, (LogId, bool)> = BTreeMap::new();
    loop {
        if seen.values().all(|(_, is_synced)| *is_synced) {
            moved.notified().await;
        } else {
            sleep(INTERVAL).await;
        }
        let Some(groups) = host.upgrade().map(|host| host.groups()) else {
            return;
        };
        let (before, mut idle) = (std::mem::take(&mut seen), None);
        for group in groups {
            let log = group.inner().log.clone();
            let Ok(Some(committed)) = log.committed() else {
                continue;
            };
            let unchanged = before.get(&group.id()).filter(|(position, _)| *position == committed);
            seen.insert(group.id(), (committed, unchanged.is_some()));
            if unchanged.is_some_and(|(_, is_synced)| !is_synced) {
                idle = Some(log);
            }
        }
        // All groups share one log, which reports its own failure.
        if let Some(log) = idle {
            drop(log.sync().await);
        }
    }
}
