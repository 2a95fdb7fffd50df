//! Measures the cluster for the planner, and runs the plan on the leader of group 0 while balancing is on.
//!
//! A step only changes a record in group 0; `moves` and `reconcile` do the work. Each round plans again from what is there.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bson::doc;
use futures::future::{BoxFuture, join_all};
use tokio::sync::watch;
use tonic::{Request, Response, Status};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::balance::{Cluster, Environment, Step, Subject};
use yunbase_base::cluster::layout::{GROUPS, GroupRecord, MoveState};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::placement::voters_to_be;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::leadership::Lead as _;
use yunbase_base::system_store::Changes;
use yunbase_consensus::{GroupId, NodeId};
use yunbase_jobs::every;
use yunbase_net::peer_proto::loads_client::LoadsClient;
use yunbase_net::peer_proto::loads_server::Loads;
use yunbase_net::peer_proto::{LoadReport, LoadRequest};
use yunbase_router::Router;

use super::inspect::{Statements, own_views_of_leaders};
use super::moves::{self, failed};
use crate::peer::PeerCalls;
use crate::votes;

const ROUND_PAUSE: Duration = Duration::from_secs(1);
/// The pause while the cluster is balanced and its map does not change.
const IDLE_PAUSE: Duration = Duration::from_secs(30);
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);
/// Environments, or groups, that move at a time.
const STEPS_MAX: usize = 4;
/// The balancer leaves an environment alone for this long after a move began.
const REST_MS: i64 = 10 * 60 * 1000;

/// Reports this node's load to its peers.
pub(crate) struct LoadService(pub(crate) Arc<Router>);

impl Loads for LoadService {
    async fn report(&self, _: Request<LoadRequest>) -> Result<Response<LoadReport>, Status> {
        let router = self.0.clone();
        let report = tokio::task::spawn_blocking(move || {
            let led = router.groups().into_iter().filter(|group| group.is_leader());
            LoadReport { bytes: led.flat_map(|group| group.database().sizes()).collect(), rates: router.rates() }
        });
        report.await.map(Response::new).map_err(|error| Status::internal(error.to_string()))
    }
}

/// The cluster once its open moves have finished, and how to balance it.
pub(super) struct Plan {
    pub(super) before: Cluster,
    after: Cluster,
    pub(super) steps: Vec<Step>,
    pub(super) waiting_for: Option<&'static str>,
}

/// The background task, and the source of the plan that operators see.
pub struct Balancer {
    /// Asks the other nodes.
    pub peers: Arc<PeerCalls>,
    /// This node's view of the cluster.
    pub map: SharedMap,
    /// The cluster's documents.
    pub store: ClusterStore,
}

impl Balancer {
    /// Runs until `stop` says so.
    pub fn run(self, stop: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let pass = || async {
                if !self.map.lifecycle().layout.balancer.automatic || !self.peers.router().leads_group(GroupId(0)) {
                    return None;
                }
                let mut maps = self.map.watch();
                let round = self.round().await;
                if matches!(round, Ok(true)) {
                    drop(tokio::time::timeout(IDLE_PAUSE, maps.changed()).await);
                }
                let status = round.err()?;
                Some(format!("a balancing step was postponed: {}", status.message()))
            };
            every(ROUND_PAUSE, stop).cancel_on_stop().run(pass).await;
        })
    }

    /// Starts the next steps, and returns whether the cluster is balanced.
    async fn round(&self) -> Result<bool, Status> {
        let plan = self.plan().await?;
        if plan.waiting_for.is_some() {
            return Ok(false);
        }
        let mut moving = self.map.lifecycle().layout.open_moves().count();
        let mut groups = BTreeSet::new();
        for step in &plan.steps {
            match &step.subject {
                Subject::Environment(env) if moving < STEPS_MAX => {
                    moving += 1;
                    if let (_, Some(changes)) = moves::prepare(&self.store, env, step.to as u32).await? {
                        self.store.commit(changes).await.map_err(failed)?;
                    }
                }
                // A new leader would start the copy of a moving environment again.
                Subject::Replica(group) | Subject::Leader(group) if moving == 0 && groups.len() < STEPS_MAX => {
                    groups.insert(*group);
                }
                _ => break,
            }
        }
        for group in groups {
            self.place(group, &plan.after.groups[&group]).await?;
        }
        Ok(plan.steps.is_empty())
    }

    async fn place(&self, id: u32, nodes: &[NodeId]) -> Result<(), Status> {
        let stored = self.store.kept::<GroupRecord>(GROUPS, doc! { "_id": id }).await.map_err(failed)?.pop();
        let founders = stored.map(|stored| stored.record.founders).unwrap_or_default();
        let mut changes = Changes::default();
        changes
            .put_numbered(GROUPS, id.into(), &GroupRecord { id, founders, nodes: nodes.to_vec() })
            .map_err(failed)?;
        self.store.commit(changes).await.map_err(failed)?;
        tracing::info!(group = id, ?nodes, "group rebalanced");
        Ok(())
    }

    pub(super) async fn plan(&self) -> Result<Plan, Status> {
        let members = self.map.get();
        let reports = join_all(members.nodes.keys().map(|node| self.report_of(*node)));
        let (reports, statements) = tokio::join!(reports, self.peers.inspect_all());
        let waiting_for = match reports.iter().all(Option::is_some) {
            true => obstacle(&self.map, &statements),
            false => Some("unreachable_node"),
        };
        let map = self.map.clone();
        let planned = tokio::task::spawn_blocking(move || {
            let before = model(&map, &reports.into_iter().flatten().collect::<Vec<_>>());
            let mut after = before.clone();
            Plan { steps: after.balance(), before, after, waiting_for }
        });
        planned.await.map_err(|error| Status::internal(error.to_string()))
    }

    async fn report_of(&self, node: NodeId) -> Option<LoadReport> {
        let (router, request) = (self.peers.router(), Request::new(LoadRequest {}));
        let call = async {
            match node == router.recorder().node() {
                true => LoadService(router.clone()).report(request).await.ok(),
                false => LoadsClient::new(self.peers.connect(node).await.ok()?).report(request).await.ok(),
            }
        };
        Some(tokio::time::timeout(REPORT_TIMEOUT, call).await.ok()??.into_inner())
    }
}

fn obstacle(shared: &SharedMap, statements: &Statements) -> Option<&'static str> {
    let map = shared.get();
    if map.nodes.values().any(|node| node.leaving_since_ms.is_some()) {
        return Some("leaving_node");
    }
    let views = own_views_of_leaders(statements);
    let is_settled = (0..map.placements.len() as u32).all(|group| {
        let voters = views.get(&group).map(|view| view.voters.iter().copied().collect());
        voters.is_some_and(|voters: BTreeSet<NodeId>| {
            votes::target(shared, GroupId(group), &voters)
                .is_some_and(|target| voters_to_be(&target, &voters) == voters)
        })
    });
    (!is_settled).then_some("replicas_changing")
}

fn model(map: &SharedMap, reports: &[LoadReport]) -> Cluster {
    let (map, lifecycle) = (map.get(), map.lifecycle());
    let group_count = lifecycle.layout.group_count(&map);
    let environments = map.environments.iter().map(|(name, group)| {
        let last = lifecycle.layout.moves.get(name);
        let open = last.filter(|last| last.is_open());
        let is_resting = last.is_some_and(|last| {
            now_ms() - last.began_at_ms < REST_MS && (group.0 <= group_count || last.state == MoveState::Failed)
        });
        Environment {
            name: name.clone(),
            group: open.map_or(group.0, |open| open.to),
            bytes: reports.iter().filter_map(|report| report.bytes.get(name).copied()).max().unwrap_or(0),
            rate: reports.iter().filter_map(|report| report.rates.get(name)).sum(),
            is_fixed: open.is_some() || is_resting || lifecycle.restores.contains_key(name),
        }
    });
    let groups = (0..).zip(&map.placements).skip(1);
    Cluster {
        nodes: map.candidates(),
        groups: groups.map(|(group, placement)| (group, placement.nodes())).collect(),
        group_count,
        environments: environments.collect(),
    }
}
