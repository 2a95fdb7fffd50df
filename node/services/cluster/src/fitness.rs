//! Computes the verdicts of [`yunbase_base::fitness`], and moves leadership away from a node that is worse off than another.
//!
//! `pulse` and `disk` observe, and `judge` decides without I/O. Time is counted in ticks of this job, so a node that was paused
//! suspects nobody. It runs on Raft's threads, where requests do not delay it.

mod disk;
mod judge;
mod pulse;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::watch;
use tokio::task::JoinSet;
use yunbase_base::clock::{machine_ms, monotonic_ms, set_agreed_offset};
use yunbase_base::cluster::map::{ClusterMap, SharedMap};
use yunbase_base::fitness::Verdict;
use yunbase_consensus::{DiskRoom, GroupId, Host, LogEngine, NodeId};
use yunbase_net::peers::EndpointFactory;
use yunbase_router::Router;

use self::disk::Disk;
use self::judge::{Group, Judge, Observed};
pub(crate) use self::pulse::Pulses;
use crate::peer::PeerCalls;
use crate::reconcile::caught_up;

const TICK: Duration = Duration::from_millis(250);
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);

/// What the job needs from its node.
pub struct FitnessJob {
    /// Has the router, and what other nodes have sent.
    pub peers: Arc<PeerCalls>,
    /// Has the members, and receives the verdicts.
    pub map: SharedMap,
    /// Reaches other nodes.
    pub endpoints: EndpointFactory,
    /// The Raft groups.
    pub host: Host,
    /// Their log, whose syncs are timed.
    pub log: LogEngine,
    /// Where to test the disk while the log is idle.
    pub folder: PathBuf,
}

impl FitnessJob {
    /// Runs until `stop` is set.
    pub fn run(self, mut stop: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            tokio::select! {
                () = self.tick_forever() => {}
                _ = stop.wait_for(|stopping| *stopping) => {}
            }
        })
    }

    async fn tick_forever(&self) {
        let (own, fitness, pulses) = (self.host.node_id(), self.map.fitness(), &self.peers.pulses);
        let (mut judge, mut disk) = (Judge::default(), Disk::new(self.log.clone(), self.folder.clone()));
        let (mut dialers, mut handovers) = (BTreeMap::new(), JoinSet::new());
        loop {
            let map = self.map.get();
            let others: BTreeSet<NodeId> = map.nodes.keys().copied().filter(|id| *id != own).collect();
            let outcome = judge.step(&Observed {
                own,
                peers: pulses.tick(&others),
                groups: groups(own, &map, self.peers.router()),
                stalled_ticks: disk.tick(!others.is_empty()),
                is_disk_full: self.host.disk_room() != DiskRoom::Enough,
                clock_offset_ms: machine_ms() - monotonic_ms(),
                reported: fitness.reported(),
            });
            set_agreed_offset(outcome.agreed_offset_ms);
            pulses.send(outcome.vitals);
            // Dropping a set ends its task.
            dialers.retain(|node, _| others.contains(node));
            for node in others {
                let dial = || [pulses.clone().dial(node, self.endpoints.clone())].into_iter().collect::<JoinSet<()>>();
                dialers.entry(node).or_insert_with(dial);
            }
            while handovers.try_join_next().is_some() {}
            if handovers.is_empty() && !outcome.successors.is_empty() {
                self.hand_over(&outcome.successors, &mut handovers);
            }
            let before = fitness.verdicts().nodes.get(&own).cloned().unwrap_or_default();
            let now = outcome.verdicts.nodes[&own].clone();
            fitness.publish(outcome.verdicts);
            log_changes(&before, &now);
            tokio::time::sleep(TICK).await;
        }
    }

    /// Spreads the groups that this node leads over `successors`.
    fn hand_over(&self, successors: &BTreeSet<NodeId>, handovers: &mut JoinSet<()>) {
        for (turn, group) in self.host.groups().into_iter().enumerate() {
            let status = group.status();
            let able = &(&caught_up(&status) & &status.members.voters) & successors;
            if status.leadership.here
                && let Some(to) = able.iter().copied().cycle().nth(turn)
            {
                handovers.spawn(async move {
                    let outcome = group.transfer_leader(to, tokio::time::Instant::now() + HANDOVER_TIMEOUT).await;
                    tracing::debug!(group = %group.id(), to, ?outcome, "handed leadership to a node that is better off");
                });
            }
        }
    }
}

/// Group 0, and the groups that have an environment.
fn groups(own: NodeId, map: &ClusterMap, router: &Router) -> Vec<Group> {
    let needed: BTreeSet<GroupId> = map.environments.values().copied().chain([GroupId(0)]).collect();
    let group = |id: GroupId| {
        let local = router.group(id).filter(|local| local.is_replica() && map.belongs(id, own));
        let (voters, leader) = match local {
            Some(local) => (local.status().members.voters, local.leader()),
            None => (map.placement(id)?.voters.clone(), None),
        };
        let reads_fail = router.contact(id).is_some_and(|contact| contact.is_isolated());
        (!voters.is_empty()).then_some(Group { id: id.0, voters, leader, reads_fail })
    };
    needed.into_iter().filter_map(group).collect()
}

fn log_changes(before: &Verdict, now: &Verdict) {
    for (fault, detail) in &now.faults {
        if !before.faults.contains_key(fault) {
            tracing::warn!(fault = fault.as_str(), "this node is unfit: {detail}");
        }
    }
    match (before.is_withdrawn, now.is_withdrawn) {
        (false, true) => tracing::info!("this node is out of service"),
        (true, false) => tracing::info!("this node is in service again"),
        _ => {}
    }
}
