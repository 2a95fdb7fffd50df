//! Keeps logs short and returns their space: flushes states, takes snapshots, lets the log be purged behind them, and
//! has the log and the states compacted.
//!
//! What to do is a pure function of a group's numbers; a task looks at each group every few seconds.
//! One group at a time, so that a node never has two snapshots under construction.

mod retention;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Weak;
use std::time::Duration;

use tokio::time::Instant;

use self::retention::Retention;
use crate::blocking_thread::run_blocking;
use crate::determinism::is_deterministic;
use crate::disk_room::DiskRoom;
use crate::group::Group;
use crate::host::HostInner;
use crate::membership;
use crate::metrics::GroupCounters;
use crate::options::CompactionOptions;
use crate::status::GroupStatus;

/// Longest wait for a snapshot before the next group is looked at.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(600);
/// A group is idle once it has taken this long to apply [`IDLE_BYTES`].
const IDLE_TIME: Duration = Duration::from_secs(10);
const IDLE_BYTES: u64 = 64 << 10;

/// What a group needs now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Plan {
    flush: bool,
    snapshot: bool,
}

/// Bytes of commands that a group has applied since this node opened it, at two moments.
#[derive(Debug, Clone, Copy, Default)]
struct Marks {
    flush: u64,
    /// When it was last seen to be busy.
    busy: Option<(u64, Instant)>,
}

impl Marks {
    fn is_idle(&mut self, applied_bytes: u64, now: Instant) -> bool {
        match self.busy {
            Some((bytes, at)) if applied_bytes.abs_diff(bytes) < IDLE_BYTES => now >= at + IDLE_TIME,
            _ => {
                self.busy = Some((applied_bytes, now));
                false
            }
        }
    }
}

fn plan(status: &GroupStatus, applied_bytes: u64, marks: Marks, options: &CompactionOptions) -> Plan {
    let since = |from: Option<u64>| {
        status.applied.map_or(0, |applied| (applied + 1).saturating_sub(from.map_or(0, |from| from + 1)))
    };
    let many = since(status.snapshot) >= options.snapshot_entries;
    // A state that was found ahead of its log after a restart took the log's place: what lies between snapshot
    // and log is in neither, and a follower that lacks it can be given nothing.
    let gap = status.purged > status.snapshot;
    Plan {
        flush: since(status.flushed) >= options.flush_entries
            || applied_bytes.saturating_sub(marks.flush) >= options.flush_bytes,
        snapshot: many || gap,
    }
}

/// Looks after the groups of a host until it is gone.
pub(crate) async fn run(host: Weak<HostInner>, options: CompactionOptions) {
    if is_deterministic() {
        // A simulated disk has no space to return.
        return shorten_logs(&host, &options).await;
    }
    // Side by side, so that a long compaction delays no flush.
    let (shorten, reclaim) = (shorten_logs(&host, &options), reclaim(&host, options.interval));
    futures::future::join(Box::pin(shorten), Box::pin(reclaim)).await;
}

fn is_short(group: &Group) -> bool {
    group.disk_room() != DiskRoom::Enough
}

/// Has the log and the states compact what was removed from them, one at a time.
async fn reclaim(host: &Weak<HostInner>, interval: Duration) {
    let mut pause = interval;
    loop {
        tokio::time::sleep(pause).await;
        let Some(groups) = host.upgrade().map(|host| host.groups()) else {
            return;
        };
        let host = host.clone();
        let has_more = run_blocking(move || reclaim_once(&host, &groups)).await.unwrap_or_else(|error| {
            tracing::warn!(%error, "failed to compact the log or a state");
            false
        });
        pause = if has_more { Duration::ZERO } else { interval };
    }
}

/// Takes one step for the log and one for each state, and returns whether the next should follow at once. Blocks.
fn reclaim_once(host: &Weak<HostInner>, groups: &[Group]) -> bool {
    if let Some(group) = groups.first()
        && let Err(error) = group.inner().log.engine().reclaim(is_short(group))
    {
        tracing::warn!(%error, "failed to compact the log");
    }
    let mut has_more = false;
    for group in groups.iter().take_while(|_| host.strong_count() > 0) {
        match group.inner().state.reclaim(is_short(group)) {
            // On a short disk, the snapshot must first let go of the files that were replaced.
            Ok(has_worked) => has_more |= has_worked && !is_short(group),
            Err(error) => tracing::warn!(group = %group.id(), %error, "failed to compact the state"),
        }
    }
    has_more
}

async fn shorten_logs(host: &Weak<HostInner>, options: &CompactionOptions) {
    let mut joint_before = BTreeSet::new();
    let mut marks = BTreeMap::new();
    loop {
        tokio::time::sleep(options.interval).await;
        let Some(groups) = host.upgrade().map(|host| host.groups()) else {
            return;
        };
        // A group that is opened again counts its bytes from zero.
        marks.retain(|id, _| groups.iter().any(|group| group.id() == *id));
        let mut joint_now = BTreeSet::new();
        for group in groups {
            if let Err(error) = look_after(&group, options, marks.entry(group.id()).or_default()).await {
                tracing::error!(group = %group.id(), %error, "failed to flush the state or to shorten the log");
            }
            let status = group.status();
            if status.leadership.here && status.members.changing {
                // Half done twice in a row: whoever began the change is no longer at it.
                if joint_before.contains(&group.id())
                    && let Err(error) = membership::finish_change(&group.inner().raft).await
                {
                    tracing::info!(group = %group.id(), %error, "membership change not finished yet");
                }
                joint_now.insert(group.id());
            }
        }
        joint_before = joint_now;
    }
}

async fn look_after(group: &Group, options: &CompactionOptions, marks: &mut Marks) -> io::Result<()> {
    let status = group.status();
    let applied_bytes = group.inner().state.applied_bytes();
    let plan = plan(&status, applied_bytes, *marks, options);
    if plan.flush {
        group.inner().state.flush().await?;
        marks.flush = applied_bytes;
        GroupCounters::add(&group.inner().counters.flushes, 1);
    }
    if plan.snapshot && !group.is_stray() {
        snapshot(group, status.snapshot).await;
    }
    let retention = match (is_short(group), marks.is_idle(applied_bytes, Instant::now())) {
        (true, _) => Retention::SHORT,
        (false, true) => Retention::IDLE,
        (false, false) => Retention::BUSY,
    };
    limit_bytes(group, retention.at_most(options.snapshot_bytes)).await
}

/// Purges the log, and replaces a snapshot that keeps files which the state has dropped, as far as `retention` asks.
async fn limit_bytes(group: &Group, retention: Retention) -> io::Result<()> {
    let (state, status) = (group.inner().state.clone(), group.status());
    // The log of a group that has just been removed has no sizes.
    let sizes = group.inner().log.sizes().unwrap_or_default();
    let cut = retention.cut(&status, &sizes);
    // The status may not show a snapshot that has just been built.
    let current = state.snapshots().current_index();
    let covered = current.map_or(0, |index| sizes.up_to(index));
    let is_wanted = (cut > current && covered < retention.step)
        || (current.is_some() && state.pinned_bytes().await? >= retention.step.max(1));
    if is_wanted && !group.is_quarantined() && state.has_room_for_snapshot().await? {
        if status.applied > current {
            snapshot(group, current).await;
        } else {
            state.refresh_snapshot().await?;
        }
    }
    if let Some(cut) = cut.min(group.status().snapshot) {
        // It fails only if the group has stopped.
        drop(group.purge_log(cut).await);
    }
    Ok(())
}

/// Takes a snapshot, and waits until there is one beyond `before`.
async fn snapshot(group: &Group, before: Option<u64>) {
    let mut built = group.inner().raft.watch_snapshot_progress();
    if group.trigger_snapshot().await.is_ok() {
        let newer = built.wait_until(|built| built.as_ref().map(|id| id.index) > before);
        let _ = tokio::time::timeout(SNAPSHOT_TIMEOUT, newer).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::{Leadership, Role};
    use crate::types::GroupId;

    pub(super) fn status(applied: u64, flushed: u64, snapshot: Option<u64>) -> GroupStatus {
        GroupStatus {
            group: GroupId(1),
            node: 1,
            role: Role::Leader,
            leadership: Leadership::default(),
            last_log: Some(applied),
            committed: Some(applied),
            applied: Some(applied),
            flushed: Some(flushed),
            snapshot,
            purged: None,
            members: membership::Members::default(),
            followers: BTreeMap::new(),
            failure: None,
        }
    }

    #[test]
    fn what_is_due_follows_entries_and_bytes() {
        let options = CompactionOptions::default();
        let idle = plan(&status(100, 100, None), 0, Marks::default(), &options);
        assert_eq!(idle, Plan { flush: false, snapshot: false });
        let many = plan(&status(options.flush_entries + 10, 0, None), 0, Marks::default(), &options);
        assert!(many.flush && !many.snapshot);
        let large = plan(&status(10, 5, None), options.flush_bytes, Marks::default(), &options);
        assert!(large.flush && !large.snapshot);
        let flushed = Marks { flush: options.flush_bytes, busy: None };
        assert!(!plan(&status(10, 5, None), options.flush_bytes, flushed, &options).flush);
        let long = status(options.snapshot_entries + 1, options.snapshot_entries, Some(0));
        assert!(plan(&long, 0, Marks::default(), &options).snapshot);
        let mut ahead = status(93, 93, Some(77));
        ahead.purged = Some(77);
        assert!(!plan(&ahead, 0, Marks::default(), &options).snapshot);
        ahead.purged = Some(93);
        assert!(
            plan(&ahead, 0, Marks::default(), &options).snapshot,
            "entries 78 to 93 are nowhere: simulation, seed 2269"
        );
    }

    #[test]
    fn a_group_is_idle_while_it_applies_next_to_nothing() {
        let (mut marks, start) = (Marks::default(), Instant::now());
        assert!(!marks.is_idle(0, start));
        assert!(marks.is_idle(IDLE_BYTES - 1, start + IDLE_TIME));
        assert!(!marks.is_idle(IDLE_BYTES, start + IDLE_TIME));
        assert!(marks.is_idle(IDLE_BYTES, start + 2 * IDLE_TIME));
    }
}
