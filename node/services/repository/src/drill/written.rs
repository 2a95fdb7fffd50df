//! Tracks what was written to the live environment after the moment that a drill restores.
//!
//! The change log is read throughout the drill, because a busy environment trims it sooner than a slowed drill ends.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use futures::future::BoxFuture;
use tonic::Code;
use yunbase_docdb_core::Position;
use yunbase_protocol::proto::BackupChange;
use yunbase_protocol::proto::backup_change::Kind as Changed;

use super::digest::{self, Bucket};
use crate::cluster::position;
use crate::error::Result;
use crate::restore::Restore;
use crate::timeline::{self, Relation};

const FOLLOW_INTERVAL: Duration = Duration::from_secs(2);

pub(super) struct Written<'a> {
    restore: &'a Restore,
    /// How far the log has been read; `None` if some writes are unknown.
    after: Option<Position>,
    buckets: HashMap<String, HashSet<Bucket>>,
    /// Collections that were created, dropped, renamed or restored.
    replaced: HashSet<String>,
}

impl<'a> Written<'a> {
    pub(super) async fn since(restore: &'a Restore) -> Result<Self> {
        let after = match timeline::relation(&restore.cluster, &restore.chain).await? {
            Relation::Present(read) if restore.end == restore.chain.head.archived => Some(read),
            Relation::Present(_) => Some(restore.end),
            _ => None,
        };
        Ok(Self { restore, after, buckets: HashMap::new(), replaced: HashSet::new() })
    }

    /// Whether all writes are known, so that the live environment can be compared.
    pub(super) fn is_complete(&self) -> bool {
        self.after.is_some()
    }

    /// Whether a write explains a difference in this bucket.
    pub(super) fn explains(&self, collection: &str, bucket: Bucket) -> bool {
        let buckets = self.buckets.get(collection);
        self.replaced.contains(collection) || buckets.is_some_and(|all| all.contains(&bucket))
    }

    /// Follows the log during `work`, and then reads it to its end.
    pub(super) async fn during<T>(&mut self, work: BoxFuture<'_, Result<T>>) -> Result<T> {
        let value = tokio::select! {
            outcome = work => outcome?,
            never = self.follow() => match never {},
        };
        self.catch_up().await?;
        Ok(value)
    }

    async fn follow(&mut self) -> std::convert::Infallible {
        loop {
            tokio::time::sleep(FOLLOW_INTERVAL).await;
            // The last read reports an error that persists.
            drop(self.catch_up().await);
        }
    }

    /// It can be cancelled without losing a change.
    async fn catch_up(&mut self) -> Result<()> {
        let Restore { cluster, chain, .. } = self.restore;
        while let Some(after) = self.after {
            let read = match cluster.read_changes(chain.changes_after(after)).await {
                // The environment was deleted.
                Err(error) if error.has_code(Code::NotFound) => {
                    self.after = None;
                    break;
                }
                read => read?,
            };
            self.after = (!read.is_lost).then_some(position(read.next));
            for change in read.changes {
                self.add(change);
            }
            if !read.has_more {
                break;
            }
        }
        Ok(())
    }

    fn add(&mut self, change: BackupChange) {
        let id = match change.kind {
            Some(Changed::Put(put)) => digest::id_of(&put.document),
            Some(Changed::Removed(id)) => digest::of_id(&id),
            Some(Changed::Defined(_)) => return,
            whole => {
                self.replaced.insert(change.collection);
                if let Some(Changed::RenamedTo(name)) = whole {
                    self.replaced.insert(name);
                }
                return;
            }
        };
        let buckets = self.buckets.entry(change.collection).or_default();
        buckets.insert(id as Bucket);
    }
}
