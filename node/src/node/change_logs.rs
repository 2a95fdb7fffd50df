//! Shortens the change log of a group that has lost most of its documents, or whose disk is nearly full.
//!
//! The log has a copy of each inserted and deleted document, so without this an emptied database would keep up to
//! 256 MiB. Only changes that every trigger has processed and the continuous backup has stored are deleted. Other readers
//! get [`GRACE`] to catch up, and are told if they have not.
//!
//! If the disks of a majority stay short even so, the largest backlog of a trigger is deleted.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use futures::future::BoxFuture;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use yunbase_backups::LocalCluster;
use yunbase_base::clock::now_ms;
use yunbase_base::system_store::record;
use yunbase_consensus::{DiskRoom, GroupId};
use yunbase_docdb::op::{FindOp, Op, OpReply};
use yunbase_docdb::{Budget, Database, ErrorCode, Position};
use yunbase_functions::record::{CHANGES, ChangeRecord};
use yunbase_jobs::every;
use yunbase_router::Router;
use yunbase_router::group_runtime::GroupRuntime;

const PAUSE: Duration = Duration::from_secs(2);
const PROPOSAL_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a change stays at least: for watches, transactions, and backups that are being taken.
const GRACE: Duration = Duration::from_secs(20);
/// A group has shrunk when its documents take this fraction of their peak. Removing the copy of a drill only halves them.
const SHRUNK_DIVISOR: u64 = 4;
const SHRUNK_BYTES_MIN: u64 = 8 << 20;
/// How far the clock of the node that takes the backup may be ahead of the one that stamped a change.
const CLOCK_SKEW_MS: i64 = 2000;

/// How long the disks stay short before each deletion of a backlog. Deleting the histories frees their space within a minute.
const SHORTAGE_BEFORE_DISCARD: Duration = Duration::from_secs(120);

/// What this node has seen of one group.
#[derive(Debug, Default)]
struct History {
    /// The most bytes of documents since the group last shrank.
    peak_bytes: u64,
    shrank_at: Option<Instant>,
    /// Ends of the log that wait for [`GRACE`] to pass, oldest first.
    marks: VecDeque<(Instant, Position)>,
    /// The log is to be deleted up to here.
    target: Option<Position>,
    /// Since when this node has led the group with short disks, and deleted no backlog.
    short_since: Option<Instant>,
}

impl History {
    fn is_discard_due(&mut self, now: Instant, is_majority_short: bool) -> bool {
        self.short_since = is_majority_short.then(|| self.short_since.unwrap_or(now));
        self.short_since.take_if(|since| now >= *since + SHORTAGE_BEFORE_DISCARD).is_some()
    }

    fn observe(&mut self, now: Instant, document_bytes: u64, last: Position, is_short: bool) {
        self.peak_bytes = self.peak_bytes.max(document_bytes);
        if self.peak_bytes - document_bytes >= SHRUNK_BYTES_MIN && document_bytes <= self.peak_bytes / SHRUNK_DIVISOR {
            (self.peak_bytes, self.shrank_at) = (document_bytes, Some(now));
        }
        // A bulk deletion may still be running.
        if is_short || self.shrank_at.is_some_and(|at| now < at + GRACE) {
            self.marks.push_back((now, last));
        }
        while let Some(&(at, position)) = self.marks.front()
            && now >= at + GRACE
        {
            self.target = Some(position);
            self.marks.pop_front();
        }
    }
}

/// Runs until `stop` is set.
pub(super) fn run(
    router: Arc<Router>,
    backups: Arc<LocalCluster>,
    stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut histories = BTreeMap::new();
        let mut passes = every(PAUSE, stop);
        while passes.step(pass(&router, &backups, &mut histories)).await {}
    })
}

async fn pass(router: &Router, backups: &LocalCluster, histories: &mut BTreeMap<GroupId, History>) -> Vec<String> {
    let mut errors = Vec::new();
    // One task for all groups, because each task may start a thread.
    let groups = router.groups().into_iter();
    let measured = spawn_blocking(move || Vec::from_iter(groups.map(|group| (group.database().stats(), group))));
    let measured = match measured.await {
        Ok(measured) => measured,
        Err(error) => return vec![format!("failed to measure the change logs: {error}")],
    };
    let at = Instant::now();
    for (stats, group) in measured {
        let id = group.id();
        let history = histories.entry(id).or_default();
        let looked = async {
            let (stats, is_short) = (stats?, group.group().disk_room() != DiskRoom::Enough);
            history.observe(at, stats.document_bytes, stats.last_change, is_short);
            look(&group, backups, history).await
        };
        if let Err(error) = Box::pin(looked).await {
            errors.push(format!("failed to shorten the change log of group {id}: {error}"));
        }
    }
    errors
}

async fn look(group: &GroupRuntime, backups: &LocalCluster, history: &mut History) -> anyhow::Result<()> {
    if history.is_discard_due(Instant::now(), group.is_leader() && group.group().is_majority_short()) {
        discard_backlog(group).await?;
    }
    let Some(target) = history.target else {
        return Ok(());
    };
    let database = group.database().clone();
    let pending = spawn_blocking(move || database.pending_trim(target, i64::MAX, 0));
    if pending.await??.is_none() {
        history.target = None;
        return Ok(());
    }
    if !group.is_leader() {
        return Ok(());
    }
    let until_ms = backups.archived_until_ms().await? - CLOCK_SKEW_MS;
    let database = group.database().clone();
    let command = spawn_blocking(move || -> anyhow::Result<_> {
        let up_to = target.min(processed_by_triggers(&database)?);
        Ok(database.pending_trim(up_to, until_ms, now_ms())?)
    });
    if let Some(command) = command.await?? {
        // If it fails, the next look finds the same to do.
        group.propose(command.into(), Instant::now() + PROPOSAL_TIMEOUT).await;
    }
    Ok(())
}

async fn discard_backlog(group: &GroupRuntime) -> anyhow::Result<()> {
    let database = group.database().clone();
    let pending = spawn_blocking(move || database.pending_backlog_discard(now_ms())).await??;
    // The search can take long enough for the owner to have freed space.
    if let Some((command, collection)) = pending.filter(|_| group.group().is_majority_short()) {
        tracing::error!(
            group = %group.id(),
            collection,
            "deleting changes that a trigger has not handled, because the disk stays full; a dead letter will mark the gap"
        );
        group.propose(command.into(), Instant::now() + PROPOSAL_TIMEOUT).await;
    }
    Ok(())
}

/// The position that all triggers of a group have passed, including those of paused and deleted environments.
fn processed_by_triggers(database: &Database) -> anyhow::Result<Position> {
    let (mut least, expired) = (Position::MAX, || false);
    for env in database.sizes().into_keys() {
        let mut after = Vec::new();
        loop {
            let op = Op::Find { collection: CHANGES.to_owned(), find: FindOp { after, ..FindOp::default() } };
            let (documents, next) = match database.read(&env, &op, &Budget::new(&expired), now_ms()) {
                Ok(OpReply::Found { documents, next }) => (documents, next),
                Ok(_) => anyhow::bail!("unexpected reply to a read of the triggers"),
                Err(error) if error.code == ErrorCode::CollectionNotExist => break,
                Err(error) => return Err(error.into()),
            };
            for document in &documents {
                let position = record::<ChangeRecord>(document)?.processed();
                least = least.min(position.context("a trigger has no change log position")?);
            }
            if next.is_empty() {
                break;
            }
            after = next;
        }
    }
    Ok(least)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The target after one look for each of `mib` of documents, half of [`GRACE`] apart. Looks are numbered from 0.
    fn target(mib: &[u64], is_short: bool) -> Option<u64> {
        let (mut history, mut now) = (History::default(), Instant::now());
        for (log_index, mib) in (0..).zip(mib) {
            history.observe(now, mib << 20, Position { log_index, op: 0 }, is_short);
            now += GRACE / 2;
        }
        history.target.map(|position| position.log_index)
    }

    #[test]
    fn each_backlog_is_discarded_only_after_an_unbroken_shortage() {
        let (mut history, mut now) = (History::default(), Instant::now());
        let due = [true, true, false, true, true, true, true, true, true].map(|is_short| {
            now += SHORTAGE_BEFORE_DISCARD / 2;
            history.is_discard_due(now, is_short)
        });
        assert_eq!(due, [false, false, false, false, false, true, false, false, true]);
    }

    #[test]
    fn the_log_is_shortened_after_a_purge_or_on_a_short_disk_and_never_at_once() {
        assert_eq!(target(&[72, 0, 0], false), None);
        assert_eq!(target(&[72, 0, 0, 0], false), Some(1));
        assert_eq!(target(&[72, 0, 0, 0, 0, 0, 0], false), Some(2));
        assert_eq!(target(&[144, 72, 72, 72, 72], false), None);
        assert_eq!(target(&[7, 0, 0, 0, 0], false), None);
        assert_eq!(target(&[72, 72, 72, 72, 72], true), Some(2));
    }
}
