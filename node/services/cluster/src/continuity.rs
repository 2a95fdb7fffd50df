//! Records since when the cluster has run without a break.
//!
//! Disks can return to snapshots only while their nodes are stopped, and the data shows no trace of it afterwards. An acknowledged write
//! is lost only if a majority returns. So each node checks at its start whether enough others have kept running, and otherwise records a
//! break. A watch that began before the last break cannot resume by the number of its last event.
//!
//! All nodes must decide alike, because a whole result takes an event number that the change log does not have.

use std::sync::Arc;
use std::time::Instant;

use serde::{Deserialize, Serialize};
use tokio::sync::OnceCell;
use yunbase_base::call::{Failure, overloaded};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::system_store::Changes;
use yunbase_consensus::NodeId;

use crate::node_report::NODE_REPORTS;
use crate::peer::PeerCalls;

/// The id of the record. It lies beside the reports that nodes store at their start, whose ids are numbers.
const ID: &str = "continuity";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Record {
    /// The end of the last break. It never decreases, because a watch must stay on the same side of it.
    since_ms: i64,
    /// When a starting node last checked for a break.
    checked_ms: i64,
}

#[derive(Serialize, Deserialize)]
struct Stored {
    #[serde(rename = "_id")]
    id: String,
    continuity: Record,
}

impl Record {
    /// The record after a check at `now_ms`. `starts` has the start of each member, or `None` if it does not respond.
    fn checked(self, starts: &[Option<i64>], now_ms: i64) -> Self {
        let mut running: Vec<i64> = starts.iter().flatten().copied().collect();
        running.sort_unstable();
        // Every majority includes one of this many members.
        let needed = starts.len().div_ceil(2);
        let running_since_ms = running.into_iter().take(needed).next_back().unwrap_or(now_ms);
        // A snapshot has only checks from before the nodes that returned to it were started.
        let has_break = running_since_ms > self.checked_ms;
        let since_ms = if has_break { self.since_ms.max(running_since_ms) } else { self.since_ms };
        Self { since_ms, checked_ms: now_ms }
    }
}

/// One node's access to the record.
pub struct Continuity {
    node: NodeId,
    store: ClusterStore,
    peers: Arc<PeerCalls>,
    started: Instant,
    checked: OnceCell<()>,
}

impl Continuity {
    /// Creates it for a node that is starting.
    pub fn new(node: NodeId, store: ClusterStore, peers: Arc<PeerCalls>) -> Self {
        Self { node, store, peers, started: Instant::now(), checked: OnceCell::new() }
    }

    /// Records whether this node's start ends a break, unless that has been done.
    pub async fn check_start(&self) -> Result<(), Failure> {
        self.checked.get_or_try_init(|| Box::pin(self.check())).await.copied()
    }

    /// The end of the last break, in milliseconds since 1970, or 0 if none is recorded.
    pub async fn since_ms(&self) -> Result<i64, Failure> {
        self.check_start().await?;
        let kept = self.store.kept_one::<Stored>(NODE_REPORTS, ID).await?;
        Ok(kept.map_or(0, |kept| kept.record.continuity.since_ms))
    }

    async fn check(&self) -> Result<(), Failure> {
        let kept = self.store.kept_one::<Stored>(NODE_REPORTS, ID).await?;
        let (starts, mut changes) = (self.starts().await, Changes::default());
        if starts.is_empty() {
            return Err(overloaded("this node does not know the members of the cluster yet"));
        }
        match &kept {
            Some(kept) => changes.expect_id(NODE_REPORTS, ID, kept),
            None => changes.expect_none(NODE_REPORTS, ID),
        }
        let continuity = kept.map(|kept| kept.record.continuity).unwrap_or_default().checked(&starts, now_ms());
        changes.put(NODE_REPORTS, ID, &Stored { id: ID.to_owned(), continuity })?;
        match self.store.commit(changes).await? {
            true => Ok(()),
            false => Err(overloaded("another node is recording its start")),
        }
    }

    /// When each member started, by this node's clock.
    async fn starts(&self) -> Vec<Option<i64>> {
        let (asked_ms, own_ms) = (now_ms(), self.started.elapsed().as_millis() as i64);
        let statements = self.peers.inspect_all().await.into_iter();
        let starts = statements.map(|(node, statement)| match node == self.node {
            true => Some(asked_ms - own_ms),
            // Peers report whole seconds. Rounding up keeps a start from seeming later than its own check.
            false => statement.map(|statement| asked_ms - (statement.uptime_s.cast_signed() + 1) * 1000),
        });
        starts.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STORED: Record = Record { since_ms: 10, checked_ms: 50 };

    #[test]
    fn restarts_of_one_node_at_a_time_are_no_break() {
        let first = STORED.checked(&[Some(100), Some(10), Some(20)], 101);
        let second = first.checked(&[Some(100), Some(200), Some(20)], 201);
        let third = second.checked(&[Some(100), Some(200), Some(300)], 301);
        assert_eq!(third, Record { since_ms: 10, checked_ms: 301 });
    }

    #[test]
    fn a_restart_of_a_majority_is_a_break_that_later_starts_do_not_move() {
        assert_eq!(STORED.checked(&[Some(110)], 111).since_ms, 110);
        for third in [None, Some(20), Some(120)] {
            let record = STORED.checked(&[Some(110), Some(110), third], 121);
            assert_eq!(record.since_ms, 110);
            assert_eq!(record.checked(&[Some(110), Some(110), Some(200)], 201).since_ms, 110);
        }
    }
}
