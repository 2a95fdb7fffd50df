//! Reconciles the members of each group with its placement. Every leader checks its own group and makes one change at a
//! time, so there is no central planner that could fail.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_base::cluster::map::{ClusterMap, SharedMap};
use yunbase_base::cluster::placement::{Members, Step, next_step};
use yunbase_base::fitness::Verdicts;
use yunbase_consensus::{GroupId, GroupStatus, MembershipChange, NodeId, Peer, Role};
use yunbase_router::Router;
use yunbase_router::group_runtime::GroupRuntime;

/// Pause after a round with nothing to do.
const IDLE_PAUSE: Duration = Duration::from_millis(1000);
/// Pause while steps remain: a new cluster should be ready within a second.
const BUSY_PAUSE: Duration = Duration::from_millis(50);
const STEP_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout of a departing leader's handover.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);
/// A recently heard follower that lags by at most this many entries counts as caught up: it closes the gap within a few
/// round trips.
const CAUGHT_UP_LAG_MAX: u64 = 200;
const CAUGHT_UP_SILENCE_MAX: Duration = Duration::from_secs(2);
/// A leader stays this long after it was elected, so that an unstable preferred node cannot make leadership flap.
const LEADER_REST: Duration = Duration::from_secs(10);

/// Runs until `stop` says so.
pub fn run(router: Arc<Router>, map: SharedMap, mut stop: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut changes = map.watch();
        let mut elected: std::collections::HashMap<(GroupId, u64), Instant> = std::collections::HashMap::new();
        // The membership of each group, and the end of the log when it was first seen.
        let mut memberships = BTreeMap::new();
        loop {
            let mut busy = false;
            let current = map.get();
            let groups = router.groups();
            let leading: Vec<_> = groups.iter().filter(|group| group.is_leader()).collect();
            elected.retain(|(id, term), _| {
                leading.iter().any(|group| group.id() == *id && group.status().leadership.term == *term)
            });
            for group in leading {
                let status = group.status();
                let since = *elected.entry((group.id(), status.leadership.term)).or_insert_with(Instant::now);
                let present = (status.members.version, status.last_log);
                let seen = memberships.entry(group.id()).or_insert(present);
                if seen.0 != present.0 || seen.1 > present.1 {
                    *seen = present;
                }
                if let Some(step) = wanted(&map, &status, seen.1, since.elapsed() > LEADER_REST)
                    && is_advisable(&step, &map.fitness().verdicts())
                {
                    busy = true;
                    take(group, &current, &status, step).await;
                }
            }
            let pause = if busy { BUSY_PAUSE } else { IDLE_PAUSE };
            tokio::select! {
                () = yunbase_jobs::pause(pause) => {}
                _ = changes.changed() => {}
                _ = stop.wait_for(|stopping| *stopping) => return,
            }
        }
    })
}

/// Leadership does not return to a node that would give it up again.
fn is_advisable(step: &Step, verdicts: &Verdicts) -> bool {
    let Step::TransferLeader(to) = step else {
        return true;
    };
    let both = verdicts.nodes.get(to).zip(verdicts.nodes.get(&verdicts.own));
    both.is_none_or(|(to, own)| to.is_fit() && to.bad_links <= own.bad_links)
}

/// The leader, and the followers that have nearly all of its log.
pub(crate) fn caught_up(status: &GroupStatus) -> BTreeSet<NodeId> {
    let followers = status.followers.iter().filter(|(_, follower)| {
        follower.lag <= CAUGHT_UP_LAG_MAX
            && follower.matched.is_some()
            && follower.silent_for.is_some_and(|silence| silence < CAUGHT_UP_SILENCE_MAX)
    });
    followers.map(|(node, _)| *node).chain([status.node]).collect()
}

/// The log up to `members_index` contains the present membership.
fn wanted(map: &SharedMap, status: &GroupStatus, members_index: Option<u64>, rested: bool) -> Option<Step> {
    if status.role != Role::Leader || status.members.changing || map.get().nodes.is_empty() {
        return None;
    }
    let target = crate::votes::target(map, status.group, &status.members.voters)?;
    let mut caught_up = caught_up(status);
    // A learner that died just before another was added still looks caught up, and must not get a vote.
    for (node, follower) in &status.followers {
        if status.members.learners.contains(node) && follower.matched < members_index {
            caught_up.remove(node);
        }
    }
    let members = Members {
        voters: status.members.voters.clone(),
        learners: status.members.learners.clone(),
        caught_up,
        leader: status.node,
    };
    next_step(&target, &members).filter(|step| rested || !matches!(step, Step::TransferLeader(_)))
}

async fn take(group: &GroupRuntime, map: &ClusterMap, status: &GroupStatus, step: Step) {
    let deadline = tokio::time::Instant::now() + STEP_TIMEOUT;
    let expected = status.members.version;
    let id = group.id();
    let outcome = match &step {
        Step::AddLearner(node) => {
            let Some(record) = map.nodes.get(node) else {
                return;
            };
            let peer = Peer { address: record.peer_address.clone() };
            group.group().change_members(MembershipChange::AddLearner(*node, peer), expected, deadline).await.map(drop)
        }
        Step::SetVoters(voters) => group
            .group()
            .change_members(MembershipChange::ReplaceVoters(voters.clone()), expected, deadline)
            .await
            .map(drop),
        Step::Remove(node) => {
            group.group().change_members(MembershipChange::Remove([*node].into()), expected, deadline).await.map(drop)
        }
        Step::TransferLeader(node) => group.group().transfer_leader(*node, deadline).await,
        Step::HandOver(node, voters) => {
            let handing = tokio::time::Instant::now() + HANDOVER_TIMEOUT;
            match group.group().transfer_leader(*node, handing).await {
                Ok(()) => Ok(()),
                Err(error) => {
                    tracing::info!(group = %id, to = node, %error, "leadership transfer failed");
                    let voters = MembershipChange::ReplaceVoters(voters.clone());
                    let changed = group.group().change_members(voters, expected, deadline);
                    changed.await.map(drop)
                }
            }
        }
    };
    match outcome {
        Ok(()) => tracing::info!(group = %id, ?step, "membership change applied"),
        // The next round starts from the actual state.
        Err(error) => tracing::debug!(group = %id, ?step, %error, "membership change failed"),
    }
}
