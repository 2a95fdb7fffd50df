//! Removes a node from the cluster, whether it is running or not.
//!
//! The node is first marked as leaving. Placement then excludes it, so the leader of each group moves its replica to
//! other nodes step by step (`reconcile`), and its file chunks are copied to the remaining nodes (`files_left`).
//! Meanwhile it serves requests and follows group 0. When it is a member of no other group and no file depends on it, the
//! leader of group 0 replaces its record with one that permanently bans its id and its disk. Both marks are committed, so
//! the removal continues if any node fails in between. Only one node leaves at a time; otherwise two planners together
//! could remove a majority, or all copies of a chunk.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_base::audit::record::Entry;
use yunbase_base::call::Failure;
use yunbase_base::cluster::map::{ClusterMap, SharedMap};
use yunbase_base::cluster::placement::{Candidate, Placement, place_preferring, voters_to_be};
use yunbase_base::cluster::records::{NODES, NodeRecord, REMOVED_NODES, RemovedNode};
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::system_store::{Changes, Kept};
use yunbase_consensus::{GroupId, NodeId};
use yunbase_jobs::every;
use yunbase_router::Router;

use super::files_left::{FilesLeft, files_left, files_left_in, room_lacking};
use super::inspect::{Statements, best_views, own_views_of_leaders};
use crate::peer::PeerCalls;
use crate::votes::keep_sole_voter;

/// How often the leader of group 0 checks whether a removal can finish.
const PAUSE: Duration = Duration::from_millis(250);

/// Why a removal was refused. Nothing has changed.
#[derive(Debug, thiserror::Error)]
pub enum RemovalError {
    /// There is no such node.
    #[error("node {node} does not exist")]
    Unknown {
        /// The node.
        node: NodeId,
    },
    /// It is the only one.
    #[error("node {node} is the last node of the cluster and cannot be removed")]
    LastNode {
        /// The node.
        node: NodeId,
    },
    /// Another node is being removed, or the membership changed concurrently.
    #[error("another membership change is in progress: {what}; retry when it has finished")]
    UnderWay {
        /// The other change.
        what: String,
    },
    /// A group lacks a quorum before or after the removal.
    #[error(
        "removing node {node} would leave group {group} without a quorum: of its voters {voters:?} only {alive:?} are reachable; start or replace the unreachable nodes first"
    )]
    WouldLoseQuorum {
        /// The node.
        node: NodeId,
        /// The group.
        group: GroupId,
        /// The current voters or, if those have a quorum, the voters after removal.
        voters: BTreeSet<NodeId>,
        /// Those of them that answer.
        alive: BTreeSet<NodeId>,
    },
    /// The replacement node is unreachable.
    #[error(
        "node {substitute} must replace node {node} in group {group} but is unreachable; start it, or remove it first"
    )]
    NoSubstitute {
        /// The node.
        node: NodeId,
        /// The group.
        group: GroupId,
        /// The replacement.
        substitute: NodeId,
    },
    /// Its files have no room elsewhere.
    #[error(
        "the other nodes need {lacking_mib} MiB more disk space to store the files of node {node}; free disk space or add a node first"
    )]
    NoRoom {
        /// The node.
        node: NodeId,
        /// The shortfall, rounded up.
        lacking_mib: u64,
    },
    /// No node reports the members of a group.
    #[error("group {group} currently has no leader; retry later")]
    NoLeader {
        /// The group.
        group: GroupId,
    },
    /// The cluster's documents could not be read or written.
    #[error(transparent)]
    Failed(#[from] Failure),
}

/// The progress of a removal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Removal {
    /// It is possible; nothing has been done.
    Possible,
    /// The removal is in progress.
    Leaving {
        /// These groups still have the node.
        groups: BTreeSet<GroupId>,
        /// These files may still need it.
        files: FilesLeft,
    },
    /// It is done.
    Removed,
}

/// Checks whether `node` can be removed, given the cluster's `nodes` and their current reports.
pub fn check(
    map: &ClusterMap,
    nodes: &BTreeMap<NodeId, NodeRecord>,
    statements: &Statements,
    node: NodeId,
) -> Result<(), RemovalError> {
    if !nodes.contains_key(&node) {
        return Err(RemovalError::Unknown { node });
    }
    let answers = |id: &NodeId| statements.get(id).is_some_and(Option::is_some);
    let leaving = nodes.iter().find(|(id, record)| record.leaving_since_ms.is_some() && **id != node);
    // A leaving node's handover may wait on a dead node, so the dead one must be removable too.
    if let Some((other, _)) = leaving
        && answers(&node)
    {
        let what = format!("node {other} is being removed");
        return Err(RemovalError::UnderWay { what });
    }
    let staying: Vec<Candidate> = nodes
        .iter()
        .filter(|(id, record)| **id != node && record.leaving_since_ms.is_none())
        .map(|(id, record)| Candidate { id: *id, zone: record.zone.clone() })
        .collect();
    if staying.is_empty() {
        return Err(RemovalError::LastNode { node });
    }
    let views = best_views(statements);
    for group in (0..u32::try_from(map.placements.len()).unwrap_or(u32::MAX)).map(GroupId) {
        let Some(view) = views.get(&group.0) else {
            return Err(RemovalError::NoLeader { group });
        };
        let now: BTreeSet<NodeId> = view.voters.iter().copied().collect();
        // The balancer may have chosen the present nodes of a data group.
        let present = map.placement(group).filter(|_| group.0 > 0).map(Placement::nodes).unwrap_or_default();
        let target = place_preferring(group, &staying, map.replicas(), &present);
        let then = voters_to_be(&keep_sole_voter(target, staying.len(), &now), &now);
        // Both majorities must agree to the change.
        for voters in [&now, &then] {
            let alive: BTreeSet<NodeId> = voters.iter().copied().filter(answers).collect();
            if alive.len() * 2 <= voters.len() {
                return Err(RemovalError::WouldLoseQuorum { node, group, voters: voters.clone(), alive });
            }
        }
        if let Some(substitute) = then.difference(&now).find(|id| !answers(id)) {
            return Err(RemovalError::NoSubstitute { node, group, substitute: *substitute });
        }
    }
    match room_lacking(map, statements, node) {
        0 => Ok(()),
        lacking_bytes => Err(RemovalError::NoRoom { node, lacking_mib: lacking_bytes.div_ceil(1 << 20) }),
    }
}

/// Starts removing a node, or returns the progress of its removal: call it again to poll. A dry run changes nothing.
/// `entry` is written to the audit log in the same commit.
pub async fn remove(
    store: &ClusterStore,
    map: &ClusterMap,
    peers: &PeerCalls,
    node: NodeId,
    now_ms: i64,
    entry: Option<Entry>,
) -> Result<Removal, RemovalError> {
    let id = i64::try_from(node).map_err(|_| RemovalError::Unknown { node })?;
    let Some(records) = nodes_unless_removed(store, id).await? else {
        return Ok(Removal::Removed);
    };
    let nodes: BTreeMap<NodeId, NodeRecord> =
        records.iter().filter_map(|kept| Some((u64::try_from(kept.record.id).ok()?, kept.record.clone()))).collect();
    let statements = peers.inspect_all().await;
    let mut record = match nodes.get(&node) {
        Some(record) if record.leaving_since_ms.is_some() => {
            return Ok(progress(map, &statements, node));
        }
        Some(record) => record.clone(),
        None => return Err(RemovalError::Unknown { node }),
    };
    check(map, &nodes, &statements, node)?;
    let Some(entry) = entry else {
        return Ok(Removal::Possible);
    };
    record.leaving_since_ms = Some(now_ms);
    let mut changes = Changes::default();
    for kept in &records {
        // A concurrent join, move or removal invalidates the check above.
        changes.expect(NODES, kept)?;
    }
    changes.put_numbered(NODES, id, &record)?;
    changes.tell(entry);
    if !store.commit(changes).await? {
        let what = "the node list was modified concurrently".to_owned();
        return Err(RemovalError::UnderWay { what });
    }
    tracing::info!(node, "removing node from the cluster");
    Ok(progress(map, &statements, node))
}

/// The records of all nodes; `None` when node `id` has been removed.
async fn nodes_unless_removed(store: &ClusterStore, id: i64) -> Result<Option<Vec<Kept<NodeRecord>>>, Failure> {
    // Read in the order in which a record moves; otherwise one that moves between the reads would be missed.
    let records = store.kept(NODES, bson::doc! {}).await?;
    let gone = store.kept::<RemovedNode>(REMOVED_NODES, bson::doc! { "_id": id });
    Ok(gone.await?.is_empty().then_some(records))
}

fn progress(map: &ClusterMap, statements: &Statements, node: NodeId) -> Removal {
    Removal::Leaving { groups: remaining(map, statements, node), files: files_left(map, statements, node) }
}

/// Whether neither groups nor files need a leaving node any longer.
fn may_finish(map: &ClusterMap, statements: &Statements, node: NodeId) -> bool {
    remaining(map, statements, node).is_empty() && files_left(map, statements, node).groups.is_empty()
}

/// The groups that still include `node`, or whose leader has not confirmed otherwise. It may stay a learner of group 0.
fn remaining(map: &ClusterMap, statements: &Statements, node: NodeId) -> BTreeSet<GroupId> {
    let views = own_views_of_leaders(statements);
    (0..u32::try_from(map.placements.len()).unwrap_or(u32::MAX))
        .filter(|group| {
            views.get(group).is_none_or(|view| {
                let follows = view.learners.contains(&node);
                view.voters.contains(&node) || (follows && *group > 0)
            })
        })
        .map(GroupId)
        .collect()
}

/// Completes removals on the leader of group 0 until `stop` is set.
pub fn run(
    router: Arc<Router>,
    map: SharedMap,
    peers: Arc<PeerCalls>,
    store: ClusterStore,
    now_ms: fn() -> i64,
    stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let pass = || async {
            let mut errors = Vec::new();
            let current = map.get();
            let leaving: Vec<NodeId> = current
                .nodes
                .iter()
                .filter(|(_, record)| record.leaving_since_ms.is_some())
                .map(|(id, _)| *id)
                .collect();
            let leads = router.group(GroupId(0)).is_some_and(|group| group.is_leader());
            if leaving.is_empty() || current.placements.is_empty() || !leads {
                return errors;
            }
            let statements = peers.inspect_all().await;
            for node in leaving {
                // A group may have files although it has only deleted environments.
                let groups = map.with_chunks().into_iter().map(|(_, group)| group);
                let hidden = files_left_in(groups.collect(), &current, &statements, node);
                if !may_finish(&current, &statements, node) || !hidden.groups.is_empty() {
                    continue;
                }
                match finish(&store, node, now_ms()).await {
                    Ok(true) => tracing::info!(node, "node removed from the cluster"),
                    // Another leader was faster, or will be.
                    Ok(false) => {}
                    Err(failure) => errors.push(format!("failed to complete the removal of node {node}: {failure}")),
                }
            }
            errors
        };
        every(PAUSE, stop).run(pass).await;
    })
}

async fn finish(store: &ClusterStore, node: NodeId, now_ms: i64) -> Result<bool, Failure> {
    let Ok(id) = i64::try_from(node) else {
        return Ok(false);
    };
    let found: Vec<Kept<NodeRecord>> = store.kept(NODES, bson::doc! { "_id": id }).await?;
    let Some(kept) = found.first() else {
        return Ok(false);
    };
    let removed = RemovedNode { id, disk_id: kept.record.disk_id.clone(), removed_at_ms: now_ms };
    let mut changes = Changes::default();
    changes.expect(NODES, kept)?;
    changes.remove_numbered(NODES, id);
    changes.add_numbered(REMOVED_NODES, id, &removed)?;
    store.commit(changes).await
}

#[cfg(test)]
mod tests;
