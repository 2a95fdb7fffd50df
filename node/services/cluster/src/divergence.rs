//! Finds a replica whose state differs from that of the others, and has it rebuilt.
//!
//! The leader of each group periodically proposes a check, at which every replica hashes its state. Each replica then asks
//! the voters for their digests. One that a majority contradicts quarantines itself, and asks the leader for a snapshot.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::{BoxFuture, join_all};
use futures::stream::{FuturesUnordered, StreamExt as _};
use tokio::sync::watch;
use tonic::{Request, Response, Status};
use yunbase_auth::audit::{Audit, OK};
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_consensus::{GroupId, Host, NodeId};
use yunbase_docdb_core::Checked;
use yunbase_docdb_core::manage::Management;
use yunbase_net::peer_proto::replica_checks_client::ReplicaChecksClient;
use yunbase_net::peer_proto::replica_checks_server::ReplicaChecks;
use yunbase_net::peer_proto::{CheckedRequest, CheckedResponse, RebuildRequest, RebuildResponse};
use yunbase_router::Router;
use yunbase_router::group_runtime::GroupRuntime;

use crate::peer::PeerCalls;

const PAUSE: Duration = Duration::from_secs(1);
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// Makes a daily check start at 20:00 UTC, which is night in China.
const OFFSET_S: u64 = 4 * 3600;

#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    /// Too few voters have a digest yet.
    Open,
    Agrees,
    Diverged,
    /// All voters have a digest, and none has a majority.
    Disputed,
}

/// Compares `own` with what each voter has.
fn verdict(own: Checked, voters: &[Option<Checked>]) -> Verdict {
    let comparable = voters.iter().flatten().filter(|one| one.at == own.at);
    let digests: Vec<[u8; 32]> = comparable.map(|one| one.digest).collect();
    let votes = |digest: &[u8; 32]| digests.iter().filter(|other| *other == digest).count();
    match digests.iter().find(|one| votes(one) * 2 > voters.len()) {
        Some(majority) if *majority == own.digest => Verdict::Agrees,
        Some(_) => Verdict::Diverged,
        None if digests.len() == voters.len() => Verdict::Disputed,
        None => Verdict::Open,
    }
}

/// Runs the checks of this node's replicas.
pub struct Checker {
    /// Asks the other nodes.
    pub peers: Arc<PeerCalls>,
    /// The groups.
    pub host: Host,
    /// Records what was found.
    pub audit: Arc<Audit>,
    /// The time between two checks; 0 = none.
    pub interval_s: u64,
}

impl Checker {
    /// Runs until `stop` is set.
    pub fn run(self, mut stop: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let (mut watches, mut watched) = (FuturesUnordered::new(), BTreeSet::new());
            loop {
                let opened = self.peers.router().groups().into_iter().filter(|group| watched.insert(group.id()));
                watches.extend(opened.map(|group| self.watch(group)));
                tokio::select! {
                    Some(closed) = watches.next() => drop(watched.remove(&closed)),
                    () = yunbase_jobs::pause(PAUSE) => {}
                    _ = stop.wait_for(|stopping| *stopping) => return,
                }
            }
        })
    }

    /// By the wall clock, so that restarts and changes of leader do not postpone a check.
    fn period(&self) -> Option<u64> {
        (now_ms().unsigned_abs() / 1000 + OFFSET_S).checked_div(self.interval_s)
    }

    /// Checks a replica until it is closed.
    async fn watch(&self, group: Arc<GroupRuntime>) -> GroupId {
        let group = &*group;
        let (mut period, mut settled) = (self.period(), None);
        loop {
            yunbase_jobs::pause(PAUSE).await;
            if self.peers.router().group(group.id()).is_none() {
                return group.id();
            }
            if group.group().is_stray() {
                // Its leader rebuilds it unasked.
                continue;
            }
            if group.group().is_quarantined() {
                self.rebuild(group).await;
                continue;
            }
            let own = group.database().checked();
            if let Some(own) = own.filter(|own| Some(*own) != settled)
                && self.compare(group, own).await
            {
                settled = Some(own);
                continue;
            }
            let is_due = std::mem::replace(&mut period, self.period()) != period;
            if is_due
                && group.is_leader()
                && group.status().members.peers.len() > 1
                && let Ok(check) = Management::Check.encode("", now_ms())
            {
                // If it fails, the next period has another.
                group.propose(check.into(), Instant::now() + CALL_TIMEOUT).await;
            }
        }
    }

    /// Returns `false` if it is too early to tell.
    async fn compare(&self, group: &GroupRuntime, own: Checked) -> bool {
        let (id, voters): (GroupId, BTreeSet<NodeId>) = (group.id(), group.status().members.voters);
        if !group.is_replica() {
            return true;
        }
        let requests = voters.iter().map(|node| async move {
            if *node == self.host.node_id() {
                return Some(own);
            }
            let answer = tokio::time::timeout(CALL_TIMEOUT, self.ask(*node, id));
            answer.await.ok().flatten()
        });
        let (voters, log_index) = (join_all(requests).await, own.at.0);
        match verdict(own, &voters) {
            Verdict::Open => return false,
            Verdict::Agrees => tracing::info!(group = %id, log_index, "replica check passed"),
            Verdict::Disputed => {
                tracing::error!(group = %id, log_index, "the replicas differ, and no majority agrees; restore the group's environments from a backup");
                self.record("cluster.replicas_differ", id).await;
            }
            Verdict::Diverged => {
                tracing::error!(group = %id, log_index, "this replica differs from the majority, and is being rebuilt; check this machine's memory and disk");
                if let Err(error) = group.group().quarantine().await {
                    tracing::error!(group = %id, %error, "failed to record the quarantine of a replica");
                }
                self.host.hand_over(&[id]).await;
                self.record("cluster.quarantine", id).await;
            }
        }
        true
    }

    async fn ask(&self, node: NodeId, group: GroupId) -> Option<Checked> {
        let mut client = ReplicaChecksClient::new(self.peers.connect(node).await.ok()?);
        let answer = client.checked(CheckedRequest { group: group.0 }).await;
        let answer = answer.ok()?.into_inner();
        Some(Checked { at: (answer.log_index, answer.position), digest: answer.digest[..].try_into().ok()? })
    }

    async fn rebuild(&self, group: &GroupRuntime) {
        let (id, node) = (group.id(), self.host.node_id());
        let Some(leader) = group.leader().filter(|leader| *leader != node) else {
            return self.host.hand_over(&[id]).await;
        };
        let rebuilt = async {
            let mut client = ReplicaChecksClient::new(self.peers.connect(leader).await?);
            let answer = client.rebuild(RebuildRequest { group: id.0, node }).await;
            answer.map_err(|status| status.message().to_owned())
        };
        tokio::select! {
            outcome = rebuilt => if let Err(error) = outcome {
                tracing::warn!(group = %id, error, "failed to rebuild a replica; retrying");
            },
            () = group.led_by_another(leader) => {}
        }
        if !group.group().is_quarantined() {
            tracing::info!(group = %id, "replica rebuilt");
        }
    }

    async fn record(&self, action: &'static str, group: GroupId) {
        let origin = Origin { by: format!("node:{}", self.host.node_id()), ..Origin::default() };
        let act = Act::new(action, format!("group {}", group.0));
        self.audit.record(CLUSTER_ENV, &origin, act, OK).await;
    }
}

/// Answers the [`Checker`]s of other nodes.
pub(crate) struct CheckService(pub(crate) Arc<Router>);

impl CheckService {
    fn group(&self, id: u32) -> Result<Arc<GroupRuntime>, Status> {
        let group = self.0.group(GroupId(id));
        group.ok_or_else(|| Status::unavailable(format!("group {id} is not open on this node")))
    }
}

impl ReplicaChecks for CheckService {
    async fn checked(&self, request: Request<CheckedRequest>) -> Result<Response<CheckedResponse>, Status> {
        let checked = self.group(request.get_ref().group)?.database().checked();
        let response = checked.map(|Checked { at, digest }| CheckedResponse {
            log_index: at.0,
            position: at.1,
            digest: digest.to_vec().into(),
        });
        Ok(Response::new(response.unwrap_or_default()))
    }

    async fn rebuild(&self, request: Request<RebuildRequest>) -> Result<Response<RebuildResponse>, Status> {
        let RebuildRequest { group, node } = request.into_inner();
        let rebuilt = self.group(group)?.group().rebuild(node).await;
        rebuilt.map_err(|error| Status::unavailable(error.to_string()))?;
        Ok(Response::new(RebuildResponse {}))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_majority_at_the_same_check_decides() {
        let checked = |log_index, digest| Checked { at: (log_index, 0), digest: [digest; 32] };
        let own = checked(5, 1);
        let [same, other, third, old] = [own, checked(5, 2), checked(5, 3), checked(4, 2)].map(Some);
        assert_eq!(verdict(own, &[same, same, None]), Verdict::Agrees);
        assert_eq!(verdict(own, &[same, other, other]), Verdict::Diverged);
        assert_eq!(verdict(own, &[same, other, None]), Verdict::Open);
        assert_eq!(verdict(own, &[same, old, old]), Verdict::Open);
        assert_eq!(verdict(own, &[same, other, third]), Verdict::Disputed);
        assert_eq!(verdict(own, &[same, other]), Verdict::Disputed);
    }
}
