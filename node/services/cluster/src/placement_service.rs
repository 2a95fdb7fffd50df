//! The gRPC service `Placement`: the number of groups, moves of environments, and balancing.

use std::collections::BTreeSet;

use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::cluster::balance::{Step, Subject};
use yunbase_base::cluster::layout::{BALANCER, BalancerRecord, GROUPS, GroupRecord, MoveRecord, MoveState};
use yunbase_base::cluster::placement::place;
use yunbase_base::cluster::records::{SETTINGS, SETTINGS_ID, SettingsRecord};
use yunbase_base::roles::{Action, Place};
use yunbase_base::system_store::Changes;
use yunbase_consensus::GroupId;
use yunbase_protocol::proto::placement_server::{Placement, PlacementServer};
use yunbase_protocol::proto::{self, Balance, BalanceStep, EnvironmentMove, GroupLoad};

use super::balancer::Balancer;
use super::moves::{self, failed};
use super::votes;

/// Each replica has a RocksDB and a thread of its own.
const REPLICAS_PER_NODE_MAX: usize = 64;
/// Groups that one commit adds.
const ADDED_MAX: usize = 64;
const LISTED_MAX: usize = 100;

/// The service.
pub struct PlacementService {
    /// Knows the cluster.
    pub balancer: Balancer,
    /// Checks the callers.
    pub authenticator: Authenticator,
}

impl PlacementService {
    /// The service as tonic mounts it.
    pub fn into_server(self) -> PlacementServer<Self> {
        PlacementServer::new(self)
    }

    /// Also brings this node's map up to date.
    async fn authorize<T>(&self, request: &Request<T>, method: &str, action: Action) -> Result<Origin, Status> {
        let method = format!("/yunbase.v1.Placement/{method}");
        let (_, origin) = self.authenticator.authorize(request, &method, action, Place::Cluster).await?;
        self.authenticator.catch_up().await;
        Ok(origin)
    }

    async fn commit(&self, mut changes: Changes, origin: &Origin, act: &Act) -> Result<(), Status> {
        changes.tell(self.authenticator.operators().audit().entry(origin, act).map_err(failed)?);
        match self.balancer.store.commit(changes).await.map_err(failed)? {
            true => Ok(()),
            false => Err(Status::aborted("the cluster was changed concurrently; retry")),
        }
    }

    /// The commit that changes the balancer's settings.
    async fn configure(&self, change: impl FnOnce(&mut BalancerRecord)) -> Result<Changes, Status> {
        let (mut changes, mut record) = (Changes::default(), BalancerRecord::default());
        match self.balancer.store.kept_one(BALANCER, BALANCER).await.map_err(failed)? {
            Some(stored) => {
                changes.expect_id(BALANCER, BALANCER, &stored);
                record = stored.record;
            }
            None => changes.expect_none(BALANCER, BALANCER),
        }
        BALANCER.clone_into(&mut record.id);
        change(&mut record);
        changes.put(BALANCER, BALANCER, &record).map_err(failed)?;
        Ok(changes)
    }

    /// Makes `changes` create the groups up to `count`, and returns how many are missing.
    async fn add_groups(&self, count: u32, changes: &mut Changes) -> Result<u32, Status> {
        let Balancer { peers, map, store } = &self.balancer;
        let settings = store.kept_one::<SettingsRecord>(SETTINGS, SETTINGS_ID).await.map_err(failed)?;
        let mut settings = settings.ok_or_else(|| Status::unavailable("the cluster is still being created; retry"))?;
        let sole_voter = BTreeSet::from_iter(votes::sole_voter(peers.router(), map));
        let (map, existing) = (map.get(), settings.record.groups as u32);
        let nodes = map.candidates();
        let capacity = REPLICAS_PER_NODE_MAX * nodes.len() / map.replicas().min(nodes.len()).max(1);
        let limit = capacity.clamp(existing as usize, existing as usize + ADDED_MAX);
        if count == 0 || count as usize > limit {
            return Err(Status::invalid_argument(format!(
                "the number of groups must be between 1 and {limit}, not {count}; a node holds at most {REPLICAS_PER_NODE_MAX} replicas, and one request adds at most {ADDED_MAX} groups"
            )));
        }
        if count <= existing {
            return Ok(0);
        }
        moves::exclude_removals(store, changes).await?;
        if let Some((node, _)) = peers.inspect_all().await.iter().find(|(_, statement)| statement.is_none()) {
            return Err(Status::unavailable(format!(
                "node {node} is unreachable; start or remove it before adding groups"
            )));
        }
        for id in existing + 1..=count {
            let placement = place(GroupId(id), &nodes, map.replicas());
            let voters = votes::keep_sole_voter(placement, nodes.len(), &sole_voter).voters.into_iter();
            let founders = voters.map(|node| (node, map.nodes[&node].peer_address.clone())).collect();
            changes
                .add_numbered(GROUPS, id.into(), &GroupRecord { id, founders, nodes: Vec::new() })
                .map_err(failed)?;
        }
        changes.expect_id(SETTINGS, SETTINGS_ID, &settings);
        settings.record.groups = count.into();
        changes.put(SETTINGS, SETTINGS_ID, &settings.record).map_err(failed)?;
        Ok(count - existing)
    }
}

impl Placement for PlacementService {
    async fn get_balance(&self, request: Request<proto::GetBalanceRequest>) -> Result<Response<Balance>, Status> {
        self.authorize(&request, "GetBalance", Action::ClusterView).await?;
        let plan = self.balancer.plan().await?;
        let groups = plan.before.groups.into_iter();
        let mut groups: Vec<GroupLoad> =
            groups.map(|(group, nodes)| GroupLoad { group, nodes, ..GroupLoad::default() }).collect();
        for env in &plan.before.environments {
            if let Ok(at) = groups.binary_search_by_key(&env.group, |load| load.group) {
                groups[at].environments += 1;
                groups[at].bytes += env.bytes;
                groups[at].operations_per_second += env.rate;
            }
        }
        Ok(Response::new(Balance {
            automatic: self.balancer.map.lifecycle().layout.balancer.automatic,
            group_count: plan.before.group_count,
            groups,
            steps: plan.steps.into_iter().map(wire_step).collect(),
            waiting_for: plan.waiting_for.unwrap_or_default().to_owned(),
        }))
    }

    async fn set_balancing(
        &self,
        request: Request<proto::SetBalancingRequest>,
    ) -> Result<Response<proto::SetBalancingResponse>, Status> {
        let origin = self.authorize(&request, "SetBalancing", Action::ClusterChange).await?;
        let automatic = request.get_ref().automatic;
        let changes = self.configure(|record| record.automatic = automatic).await?;
        let act = Act::new("cluster.set_balancing", if automatic { "on" } else { "off" });
        self.commit(changes, &origin, &act).await?;
        Ok(Response::new(proto::SetBalancingResponse {}))
    }

    async fn set_group_count(
        &self,
        request: Request<proto::SetGroupCountRequest>,
    ) -> Result<Response<proto::SetGroupCountResponse>, Status> {
        let origin = self.authorize(&request, "SetGroupCount", Action::ClusterChange).await?;
        let proto::SetGroupCountRequest { count, dry_run } = request.into_inner();
        let mut changes = self.configure(|record| record.group_count = Some(count)).await?;
        let created = self.add_groups(count, &mut changes).await?;
        if !dry_run {
            self.commit(changes, &origin, &Act::new("cluster.set_groups", count.to_string())).await?;
        }
        Ok(Response::new(proto::SetGroupCountResponse { created }))
    }

    async fn move_environment(
        &self,
        request: Request<proto::MoveEnvironmentRequest>,
    ) -> Result<Response<EnvironmentMove>, Status> {
        let origin = self.authorize(&request, "MoveEnvironment", Action::ClusterChange).await?;
        let proto::MoveEnvironmentRequest { env, group, dry_run } = request.into_inner();
        let Balancer { map, store, .. } = &self.balancer;
        let layout = &map.lifecycle().layout;
        if let Some(open) = layout.moves.get(&env).filter(|last| last.is_open() && last.to == group) {
            return Ok(Response::new(wire_move(open)));
        }
        let count = layout.group_count(&map.get());
        if !(1..=count).contains(&group) {
            return Err(Status::not_found(format!(
                "group {group} is not one of the data groups 1 to {count}; choose another, or add groups with `yunbase cluster groups`"
            )));
        }
        let (record, changes) = moves::prepare(store, &env, group).await?;
        if let Some(changes) = changes.filter(|_| !dry_run) {
            self.commit(changes, &origin, &Act::new("env.move", &env).with(format!("to group {group}"))).await?;
        }
        Ok(Response::new(wire_move(&record)))
    }

    async fn list_moves(
        &self,
        request: Request<proto::ListMovesRequest>,
    ) -> Result<Response<proto::ListMovesResponse>, Status> {
        self.authorize(&request, "ListMoves", Action::ClusterView).await?;
        let (env, lifecycle) = (&request.get_ref().env, self.balancer.map.lifecycle());
        let mut moves: Vec<_> =
            lifecycle.layout.moves.values().filter(|one| env.is_empty() || one.env == *env).collect();
        moves.sort_by_key(|one| std::cmp::Reverse((one.is_open(), one.began_at_ms)));
        let moves = moves.into_iter().take(LISTED_MAX).map(wire_move).collect();
        Ok(Response::new(proto::ListMovesResponse { moves }))
    }
}

fn wire_step(Step { subject, from, to }: Step) -> BalanceStep {
    let (kind, env, group) = match subject {
        Subject::Environment(env) => ("environment", env, 0),
        Subject::Replica(group) => ("replica", String::new(), group),
        Subject::Leader(group) => ("leader", String::new(), group),
    };
    BalanceStep { kind: kind.to_owned(), env, group, from, to }
}

fn wire_move(record: &MoveRecord) -> EnvironmentMove {
    let state = match record.state {
        MoveState::Waiting | MoveState::Copying => "moving",
        MoveState::Done => "done",
        MoveState::Failed => "failed",
    };
    EnvironmentMove {
        env: record.env.clone(),
        from_group: record.from,
        to_group: record.to,
        state: state.to_owned(),
        error: record.error.clone(),
        began_at_ms: record.began_at_ms,
        paused_ms: record.paused_ms,
    }
}
