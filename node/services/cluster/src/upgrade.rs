//! The gRPC service `Upgrades`: the feature level, and whether a node can be stopped.
//!
//! Each node records the highest level that it supports when it starts. Finalizing stores the lowest of them in group 0,
//! and the leader of each group then writes it to the group's log. A cluster below the required level is not finalized, but
//! held (`hold`) until its level has risen by itself (`required`).

mod hold;
mod required;

use std::sync::Arc;

use tonic::{Request, Response, Status};
use yunbase_auth::audit::Audit;
use yunbase_auth::grpc::Authenticator;
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::call::Failure;
use yunbase_base::cluster::lifecycle::{FEATURE_LEVEL, FIRST_LEVEL, LevelRecord};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::fitness::{Fault, Verdict, Verdicts};
use yunbase_base::roles::{Action, Place};
use yunbase_base::system_store::Changes;
use yunbase_net::status::status_of;
use yunbase_protocol::proto::upgrades_server::{Upgrades, UpgradesServer};
use yunbase_protocol::proto::{self, NodeUpgrade, ReplicaStatus, StatusResponse, UpgradeStatus};

pub use self::hold::Hold;
pub use self::required::RequiredUpgrade;
use super::inspect::settled_status;
use super::node_report::reports_of;
use crate::peer::PeerCalls;

/// A replica that lacks more entries would hold up its group while it catches up.
const LAG_MAX: u64 = 1000;

/// Why stopping `node` would make something unavailable; `None` if it would not.
fn stop_blocked_by(status: &StatusResponse, verdicts: &Verdicts, node: u64) -> Option<String> {
    let others = || verdicts.nodes.iter().filter(|(id, _)| **id != node);
    // Two nodes that cannot reach each other are no quorum.
    let fault_of = |one: &Verdict| one.faults.keys().copied().find(|fault| *fault != Fault::Runtime);
    let is_sound = |id| verdicts.nodes.get(&id).is_none_or(|one| one.is_fit() && fault_of(one).is_none());
    for group in &status.groups {
        let voters = group.replicas.iter().filter(|replica| replica.voter);
        let voters: Vec<&ReplicaStatus> = voters.collect();
        let staying = voters.iter().filter(|voter| voter.node != node);
        let ready = staying.clone().filter(|voter| voter.reachable && voter.lag <= LAG_MAX && is_sound(voter.node));
        let (ready, needed) = (ready.count(), voters.len() / 2 + 1);
        if staying.count() < voters.len() && ready < needed {
            let unfit =
                others().find_map(|(id, one)| Some(format!("; node {id} is unfit ({})", fault_of(one)?.as_str())));
            return Some(format!(
                "group {} needs {needed} voters for a quorum, but would have {ready} that are reachable and up to date{}",
                group.id,
                unfit.unwrap_or_default()
            ));
        }
    }
    let runs_functions = |one: &Verdict| one.is_fit() && !one.lacks_runtime;
    if verdicts.nodes.get(&node).is_some_and(runs_functions)
        && !others().any(|(_, one)| runs_functions(one))
        && others().any(|(_, one)| one.lacks_runtime)
    {
        return Some("no other node can run functions; run `yunbase doctor`".to_owned());
    }
    let chunks = status.nodes.iter().filter_map(|node| node.chunks.as_ref());
    let missing: u64 = chunks.map(|chunks| chunks.missing_copies).sum();
    (missing > 0).then(|| format!("{missing} copies of file chunks are still being repaired"))
}

/// The service.
pub struct UpgradeService {
    /// The cluster's documents.
    pub store: ClusterStore,
    /// This node's view of the cluster.
    pub map: SharedMap,
    /// Asks the other nodes.
    pub peers: Arc<PeerCalls>,
    /// Checks the callers.
    pub authenticator: Authenticator,
}

impl UpgradeService {
    /// The service as tonic mounts it.
    pub fn into_server(self) -> UpgradesServer<Self> {
        UpgradesServer::new(self)
    }

    async fn status(&self) -> Result<UpgradeStatus, Failure> {
        self.authenticator.catch_up().await;
        let map = self.map.get();
        let reports = reports_of(&self.store, map.nodes.keys()).await?;
        let status = settled_status(&map, self.map.fitness(), || self.peers.inspect_all()).await;
        let nodes = status.nodes.iter().map(|node| NodeUpgrade {
            id: node.id,
            version: node.version.clone(),
            level: reports.get(&node.id).map_or(0, |one| one.level).max(FIRST_LEVEL),
            stop_blocked_by: stop_blocked_by(&status, &self.map.fitness().verdicts(), node.id).unwrap_or_default(),
        });
        let nodes: Vec<NodeUpgrade> = nodes.collect();
        Ok(UpgradeStatus {
            level: self.map.lifecycle().level(),
            available_level: nodes.iter().map(|node| node.level).min().unwrap_or(FIRST_LEVEL),
            nodes,
        })
    }
}

/// Raises the cluster's level. Returns `false` if it was changed concurrently.
async fn store_level(store: &ClusterStore, audit: &Audit, origin: &Origin, level: u32) -> Result<bool, Failure> {
    let mut changes = Changes::default();
    match store.kept_one::<LevelRecord>(FEATURE_LEVEL, FEATURE_LEVEL).await? {
        Some(kept) if kept.record.level >= level => return Ok(false),
        Some(kept) => changes.expect_id(FEATURE_LEVEL, FEATURE_LEVEL, &kept),
        None => changes.expect_none(FEATURE_LEVEL, FEATURE_LEVEL),
    }
    let id = FEATURE_LEVEL.to_owned();
    changes.put(FEATURE_LEVEL, FEATURE_LEVEL, &LevelRecord { id, level })?;
    let act = Act::new("cluster.finalize_upgrade", format!("level {level}"));
    changes.tell(audit.entry(origin, &act)?);
    store.commit(changes).await
}

impl Upgrades for UpgradeService {
    async fn get_upgrade_status(
        &self,
        request: Request<proto::GetUpgradeStatusRequest>,
    ) -> Result<Response<UpgradeStatus>, Status> {
        let method = "/yunbase.v1.Upgrades/GetUpgradeStatus";
        let (_, origin) = self.authenticator.authorize(&request, method, Action::ClusterView, Place::Anywhere).await?;
        let status = self.status().await;
        Ok(Response::new(status.map_err(|failure| status_of(failure, &origin.request_id))?))
    }

    async fn finalize_upgrade(
        &self,
        request: Request<proto::FinalizeUpgradeRequest>,
    ) -> Result<Response<UpgradeStatus>, Status> {
        let origin = self
            .authenticator
            .authorize_on_cluster(&request, "Upgrades/FinalizeUpgrade", Action::ClusterChange)
            .await?;
        let failed = |failure| status_of(failure, &origin.request_id);
        let mut status = self.status().await.map_err(failed)?;
        let highest = status.nodes.iter().map(|node| node.level).max();
        if highest <= Some(status.level) {
            return Ok(Response::new(status));
        }
        // A node that is down may come back with the previous release.
        let is_behind = |node: &&NodeUpgrade| node.level <= status.level || node.version.is_empty();
        if let Some(node) = status.nodes.iter().find(is_behind) {
            return Err(Status::failed_precondition(format!(
                "node {} is unreachable or has not been upgraded; upgrade or remove it first",
                node.id
            )));
        }
        let audit = self.authenticator.operators().audit();
        if !store_level(&self.store, audit, &origin, status.available_level).await.map_err(failed)? {
            return Err(Status::aborted("the feature level was changed concurrently; retry"));
        }
        self.authenticator.catch_up().await;
        status.level = status.available_level;
        Ok(Response::new(status))
    }
}

#[cfg(test)]
mod tests {
    use yunbase_protocol::proto::GroupStatus;

    use super::*;

    #[test]
    fn a_node_can_stop_only_if_a_current_majority_remains() {
        // Whether each node votes and is reachable, and its lag.
        let can_stop_with = |replicas: &[(bool, bool, u64)], verdicts: &Verdicts, node| {
            let replicas = (1..).zip(replicas).map(|(node, &(voter, reachable, lag))| ReplicaStatus {
                node,
                voter,
                reachable,
                lag,
                applied: 0,
            });
            let group = GroupStatus { replicas: replicas.collect(), ..GroupStatus::default() };
            let status = StatusResponse { groups: vec![group], ..StatusResponse::default() };
            stop_blocked_by(&status, verdicts, node).is_none()
        };
        let can_stop = |replicas: &[_], node| can_stop_with(replicas, &Verdicts::default(), node);
        let (up, down, late, learner) =
            ((true, true, 0), (true, false, 0), (true, true, LAG_MAX + 1), (false, true, 0));
        assert!(can_stop(&[up, up, up], 1));
        assert!(!can_stop(&[up, up, down], 1));
        assert!(can_stop(&[up, up, down], 3));
        assert!(!can_stop(&[up, up, late], 1));
        assert!(!can_stop(&[up, learner], 1));
        assert!(can_stop(&[up, learner], 2));
        let mut hung = Verdicts::default();
        hung.nodes.entry(1).or_default().faults.insert(Fault::Disk, String::new());
        assert_eq!([1, 2].map(|node| can_stop_with(&[up, up, up], &hung, node)), [true, false]);
    }

    #[test]
    fn the_last_node_that_runs_functions_cannot_stop() {
        let can_stop = |lacking: [bool; 3]| {
            let nodes = (1..).zip(lacking.map(|lacks_runtime| Verdict { lacks_runtime, ..Verdict::default() }));
            let verdicts = Verdicts { own: 1, nodes: nodes.collect() };
            [1, 2, 3].map(|node| stop_blocked_by(&StatusResponse::default(), &verdicts, node).is_none())
        };
        assert_eq!(can_stop([true, false, false]), [true; 3]);
        assert_eq!(can_stop([true, true, false]), [true, true, false]);
        assert_eq!(can_stop([true; 3]), [true; 3]);
    }
}
