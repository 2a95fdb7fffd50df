//! Decides whether a backup is part of a cluster's history.
//!
//! A position alone proves nothing: after a disk is rolled back or cloned, the same positions hold other changes. Each head
//! therefore has the hashes of its last changes, and a backup is continued only by a cluster whose log has the same ones.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::sync::Arc;

use serde_bytes::ByteBuf;
use yunbase_docdb_core::Position;
use yunbase_server_proto::{ChangeHash, DescribeHistoryResponse, StoredBackup};

use crate::chain::Chain;
use crate::cluster::{Cluster, Retrying, position};
use crate::error::Result;
use crate::format::{Anchor, TakenBy};
use crate::inventory::Inventory;
use crate::order;
use crate::repository::Repository;

/// How a backup relates to the environment of the same name in a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Relation {
    /// It is part of its history, and continues with the changes after this position.
    Present(Position),
    /// The change log does not reach back far enough to decide.
    Unknown,
    /// It has the same origin, but changes that the cluster does not have.
    Diverged,
    /// It is from another cluster, from before a recovery, or from an earlier environment of that name.
    Foreign,
}

impl Relation {
    pub(crate) fn is_present(self) -> bool {
        matches!(self, Self::Present(_))
    }
}

pub(crate) fn anchor(change: ChangeHash) -> Option<Anchor> {
    (!change.hash.is_empty()).then(|| Anchor { position: position(change.position), hash: ByteBuf::from(change.hash) })
}

pub(crate) async fn relation(cluster: &Retrying, chain: &Chain) -> Result<Relation> {
    let Chain { env, head, lineage, .. } = chain;
    // Where to look, the hash to expect, and where to continue if it is there.
    let mut checks = Vec::new();
    for (anchor, read) in [(&lineage.last_of_group, head.read), (&lineage.last_archived, head.archived)] {
        checks.extend(anchor.as_ref().map(|anchor| (anchor.position, Some(&anchor.hash), read)));
    }
    // Release 0.2.0 stored no hashes, so only the existence of its last position can be checked.
    if lineage.taken_by == TakenBy::Unknown {
        checks.push((head.read, None, head.read));
    }
    let positions: Vec<Position> = checks.iter().map(|check| check.0).collect();
    let live = cluster.history(env, &positions).await?;
    if live.origin != head.origin {
        return Ok(Relation::Foreign);
    }
    let mut answers = live.hashes.iter().zip(checks);
    let Some((found, (_, expected, read))) = answers.find(|(found, _)| !found.is_unknown) else {
        return Ok(Relation::Unknown);
    };
    match expected.map_or(!found.hash.is_empty(), |hash| hash[..] == found.hash) {
        true => Ok(Relation::Present(read)),
        false => Ok(Relation::Diverged),
    }
}

/// The backup that reaches furthest in each timeline, the most recent first.
pub(crate) fn ends(chains: &[Chain]) -> Vec<&Chain> {
    let (mut ends, mut seen) = (Vec::from_iter(chains), HashSet::new());
    ends.sort_by_cached_key(|chain| Reverse(order::reach(chain, chains)));
    ends.retain(|chain| seen.insert(chain.timeline()));
    ends.sort_by_key(|chain| Reverse((chain.head.until_ms, chain.head.from_ms)));
    ends
}

/// The branch that the cluster's next backup belongs to.
pub(crate) async fn present_branch(cluster: &Retrying, chains: &[Chain]) -> Result<u64> {
    let mut of_most_recent = None;
    for end in ends(chains) {
        match relation(cluster, end).await? {
            Relation::Present(_) => return Ok(end.lineage.branch),
            Relation::Unknown => of_most_recent.get_or_insert(end.lineage.branch),
            Relation::Diverged => of_most_recent.get_or_insert_with(rand::random),
            Relation::Foreign => continue,
        };
    }
    Ok(of_most_recent.unwrap_or(0))
}

/// Whether the cluster that a backup is from lacks its environment without having deleted it.
pub(crate) fn is_lost(chain: &Chain, live: &DescribeHistoryResponse) -> bool {
    live.cluster == chain.cluster() && live.origin.is_empty() && live.deletion.is_empty()
}

/// A timeline that an environment has left through a rollback, a clone or a recovery.
pub(crate) struct Left {
    /// Its last backup.
    pub(crate) end: Chain,
    /// It diverged from the present timeline at this time or earlier.
    pub(crate) shared_until_ms: i64,
}

/// The last backup of each timeline that `env` has left through a rollback, a clone or a recovery.
pub async fn diverged(repository: &Repository, env: &str, cluster: Arc<dyn Cluster>) -> Result<Vec<StoredBackup>> {
    let all = left(repository, env, &Retrying(cluster)).await?;
    Ok(all.iter().map(|one| one.end.stored()).collect())
}

pub(crate) async fn left(repository: &Repository, env: &str, cluster: &Retrying) -> Result<Vec<Left>> {
    let chains = Inventory::read(repository, env).await?.chains;
    let (live, branch) = (cluster.history(env, &[]).await?, present_branch(cluster, &chains).await?);
    // An origin ends with the time at which the environment was created.
    let created = live.origin.rsplit('/').next();
    let is_current = |chain: &Chain| chain.head.origin == live.origin && chain.lineage.branch == branch;
    let present_from_ms = chains.iter().filter(|one| is_current(one)).map(|one| one.head.from_ms).min();
    let mut left = Vec::new();
    for end in ends(&chains) {
        let is_same_env = end.cluster() == live.cluster && end.head.origin.rsplit('/').next() == created;
        if (is_same_env || is_lost(end, &live)) && !is_current(end) && !relation(cluster, end).await?.is_present() {
            // A clone goes on beside its original, but the two had diverged before the younger timeline began.
            let from_ms = chains.iter().filter(|one| one.shares_timeline(end)).map(|one| one.head.from_ms).min();
            let younger_from_ms = present_from_ms.unwrap_or(i64::MAX).max(from_ms.unwrap_or(i64::MAX));
            left.push(Left { end: end.clone(), shared_until_ms: end.head.until_ms.min(younger_from_ms) });
        }
    }
    Ok(left)
}
