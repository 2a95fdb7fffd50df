//! A node's status report, and the cluster status that is assembled from the reports of all nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::{Instant, sleep};
use yunbase_base::cluster::map::ClusterMap;
use yunbase_base::fitness::{Fault, Fitness, Verdicts};
use yunbase_consensus::NodeId;
use yunbase_net::peer_proto::{AttacksReport, ChunksReport, FunctionsReport, InspectResponse, Replica};
use yunbase_protocol::proto::{
    AttacksStatus, ChunksStatus, ClusterCondition, FunctionsStatus, GroupStatus, NodeFault, NodeStatus,
    ProtectionStatus, ReplicaStatus, StatusResponse, SucceededAttack,
};
use yunbase_protocol::status::Health::{self, Damaged, Degraded, Electing, Healthy, Repairing, Unavailable};

use super::files_left::files_left;

/// How long a status request waits for an election to end.
const ELECTION_WAIT: Duration = Duration::from_secs(2);
const ELECTION_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long a follower's response confirms its leader. Many heartbeats, so that a busy machine does not count as an outage.
const CONFIRMATION_LIFE: Duration = Duration::from_secs(5);

/// Provides this node's own state.
pub trait Inspect: Send + Sync + 'static {
    /// This node's report.
    fn inspect(&self) -> InspectResponse;
}

/// Each node's report; `None` if it did not respond.
pub type Statements = BTreeMap<u64, Option<InspectResponse>>;

/// The leader that a replica knows, unless that is itself and no majority has confirmed it recently.
///
/// Raft keeps such a leader in office, even across a restart, although it can neither read nor write.
pub fn working_leader(status: &yunbase_consensus::GroupStatus) -> Option<NodeId> {
    let leader = status.leadership.leader.as_ref()?.0;
    let silence = |voter: &NodeId| status.followers.get(voter)?.silent_for;
    let confirms = |voter: &&NodeId| **voter == leader || silence(voter).is_some_and(|time| time < CONFIRMATION_LIFE);
    let voters = &status.members.voters;
    (leader != status.node || voters.iter().filter(confirms).count() * 2 > voters.len()).then_some(leader)
}

/// The most reliable report per group: the latest term wins, then a leader over a follower.
pub fn best_views(statements: &Statements) -> BTreeMap<u32, &Replica> {
    let best = best_reports(statements).into_iter();
    best.map(|(group, (_, view))| (group, view)).collect()
}

/// Each group's report from its leader, unless a node knows a later term.
pub fn own_views_of_leaders(statements: &Statements) -> BTreeMap<u32, &Replica> {
    let best = best_reports(statements).into_iter();
    best.filter(|(_, (node, view))| view.leader == *node).map(|(group, (_, view))| (group, view)).collect()
}

/// The most reliable report per group, and its node.
fn best_reports(statements: &Statements) -> BTreeMap<u32, (u64, &Replica)> {
    let rank = |node: u64, view: &Replica| (view.term, view.leader == node, view.committed);
    let mut best: BTreeMap<u32, (u64, &Replica)> = BTreeMap::new();
    for (node, statement) in statements {
        for replica in statement.iter().flat_map(|statement| &statement.replicas) {
            let known = best.entry(replica.group).or_insert((*node, replica));
            if rank(*node, replica) > rank(known.0, known.1) {
                *known = (*node, replica);
            }
        }
    }
    best
}

/// The cluster status, after waiting up to two seconds for groups that have a quorum to elect a leader.
///
/// A group has no leader for a moment during every planned transfer of leadership. Requests wait for the new leader, so
/// reporting that moment as an outage would be a false alarm. So would a fault of the connections to a node that has just started.
pub async fn settled_status<F>(map: &ClusterMap, fitness: &Fitness, inspect_all: impl Fn() -> F) -> StatusResponse
where
    F: Future<Output = Statements>,
{
    let deadline = Instant::now() + ELECTION_WAIT;
    loop {
        let status = assemble(map, &inspect_all().await);
        let is_electing = !status.healthy && status.groups.iter().all(has_quorum);
        let verdicts = fitness.verdicts();
        let mut faults = verdicts.nodes.values().flat_map(|one| one.faults.keys());
        let is_connecting = status.healthy && faults.any(|fault| matches!(fault, Fault::Peers | Fault::Network));
        if !(is_electing || is_connecting) || Instant::now() >= deadline {
            return with_faults(status, &verdicts);
        }
        sleep(ELECTION_POLL_INTERVAL).await;
    }
}

/// Sets the state, and the sentence that begins with it.
pub(crate) fn set_state(status: &mut StatusResponse, state: Health, details: &str) {
    status.sentence = format!("{state}: {details}");
    status.condition.get_or_insert_default().state = state.to_string();
}

/// Adds the faults of the nodes.
fn with_faults(mut status: StatusResponse, verdicts: &Verdicts) -> StatusResponse {
    let faults = verdicts.nodes.iter().flat_map(|(node, one)| {
        one.faults.iter().map(move |(fault, detail)| format!("node {node} is unfit ({}): {detail}", fault.as_str()))
    });
    let faults = faults.collect::<Vec<_>>().join("; ");
    if faults.is_empty() {
        return status;
    }
    let syncs = |node| verdicts.nodes.get(&node).is_none_or(|one| !one.faults.contains_key(&Fault::Disk));
    let stalled = status.groups.iter().filter(|group| has_quorum(group) && !has_quorum_of(group, syncs));
    let stalled: Vec<String> = stalled.map(|group| group.id.to_string()).collect();
    status.healthy &= stalled.is_empty();
    let condition = status.condition.get_or_insert_default();
    for (node, one) in &verdicts.nodes {
        let own = one.faults.keys().map(|fault| NodeFault { node: *node, fault: fault.as_str().to_owned() });
        condition.faults.extend(own);
    }
    let is_mild = [Healthy, Repairing].iter().any(|state| condition.state == state.name());
    if !stalled.is_empty() {
        let details = format!("too few nodes can store writes in {}; {faults}", named("group", &stalled));
        set_state(&mut status, Unavailable, &details);
    } else if is_mild {
        set_state(&mut status, Degraded, &faults);
    } else {
        status.sentence = format!("{}; {faults}", status.sentence);
    }
    status
}

/// Merges the reports of all nodes (`None` = unreachable).
pub fn assemble(map: &ClusterMap, statements: &Statements) -> StatusResponse {
    let reachable: BTreeSet<u64> =
        statements.iter().filter(|(_, statement)| statement.is_some()).map(|(node, _)| *node).collect();
    let mut views: BTreeMap<u32, BTreeMap<u64, &Replica>> = BTreeMap::new();
    for (node, statement) in statements {
        for replica in statement.iter().flat_map(|statement| &statement.replicas) {
            views.entry(replica.group).or_default().insert(*node, replica);
        }
    }
    let groups: Vec<GroupStatus> = views.iter().map(|(id, views)| group_status(map, *id, views, &reachable)).collect();
    let nodes = map.nodes.iter().map(|(id, node)| {
        let statement = statements.get(id).and_then(Option::as_ref);
        NodeStatus {
            id: *id,
            http_address: node.http_address.clone(),
            peer_address: node.peer_address.clone(),
            zone: node.zone.clone(),
            reachable: statement.is_some(),
            version: statement.map(|statement| statement.version.clone()).unwrap_or_default(),
            uptime_s: statement.map_or(0, |statement| statement.uptime_s),
            resident_bytes: statement.map_or(0, |statement| statement.resident_bytes),
            groups_led: groups.iter().filter(|group| group.leader == *id).count() as u32,
            leaving: node.leaving_since_ms.is_some(),
            chunks: statement.and_then(|statement| statement.chunks.clone()).map(chunks_status),
            functions: statement.and_then(|statement| statement.functions.clone()).map(functions_status),
        }
    });
    let nodes: Vec<NodeStatus> = nodes.collect();
    let full = statements.iter().filter(|(_, statement)| statement.as_ref().is_some_and(|one| one.is_disk_full));
    let full_nodes: Vec<u64> = full.map(|(node, _)| *node).collect();
    let (state, mut details) = judge(&nodes, &groups, &full_nodes, statements);
    let healthy = !matches!(state, Unavailable | Electing);
    if healthy && let Some(moving) = judge_leaving(map, statements) {
        details = format!("{details}; {moving}");
    }
    let cluster_id = map.settings.as_ref().map(|settings| settings.cluster_id.clone()).unwrap_or_default();
    let condition = Some(ClusterCondition { full_nodes, ..ClusterCondition::default() });
    let mut status = StatusResponse { cluster_id, healthy, sentence: String::new(), nodes, groups, condition };
    set_state(&mut status, state, &details);
    status
}

fn chunks_status(report: ChunksReport) -> ChunksStatus {
    ChunksStatus {
        chunks: report.chunks,
        plain_bytes: report.plain_bytes,
        stored_bytes: report.stored_bytes,
        free_bytes: report.free_bytes,
        total_bytes: report.total_bytes,
        damaged_chunks: report.damaged_chunks,
        missing_copies: report.missing_copies,
        repaired_copies: report.repaired_copies,
        audits: report.audits,
        audited_files: report.audited_files,
        lost_chunks: report.lost_chunks,
        problems: report.problems,
    }
}

fn functions_status(report: FunctionsReport) -> FunctionsStatus {
    let protections = report.protections.into_iter();
    let protections = protections.map(|protection| ProtectionStatus {
        name: protection.name,
        state: protection.state,
        why: protection.why,
        fix: protection.fix,
    });
    FunctionsStatus {
        isolation: report.isolation,
        protections: protections.collect(),
        problem: report.problem,
        prewarmed: report.prewarmed,
        assigned: report.assigned,
        running: report.running,
        waiting: report.waiting,
        attacks: report.attacks.map(attacks_status),
    }
}

fn attacks_status(report: AttacksReport) -> AttacksStatus {
    let succeeded = report.succeeded.into_iter();
    let succeeded = succeeded.map(|attack| SucceededAttack { name: attack.name, detail: attack.detail });
    AttacksStatus {
        tried: report.tried,
        stopped: report.stopped,
        succeeded: succeeded.collect(),
        problem: report.problem,
    }
}

fn group_status(map: &ClusterMap, id: u32, views: &BTreeMap<u64, &Replica>, reachable: &BTreeSet<u64>) -> GroupStatus {
    // Prefer the latest term, then a leader over a follower.
    let best = views.iter().max_by_key(|(node, view)| (view.term, view.leader == **node, view.committed));
    let Some((reporter, best)) = best else {
        return GroupStatus { id, ..GroupStatus::default() };
    };
    // Only the leader knows whether a majority confirms it.
    let leader = if *reporter == best.leader { best.leader } else { 0 };
    let committed = views.values().map(|view| view.committed).max().unwrap_or(0);
    let replica = |node: &u64, voter: bool| {
        let applied = views.get(node).map_or(0, |view| view.applied);
        ReplicaStatus {
            node: *node,
            voter,
            reachable: reachable.contains(node),
            applied,
            lag: committed.saturating_sub(applied),
        }
    };
    let replicas = best
        .voters
        .iter()
        .map(|node| replica(node, true))
        .chain(best.learners.iter().map(|node| replica(node, false)))
        .collect();
    let environments =
        map.environments.iter().filter(|(_, group)| group.0 == id).map(|(name, _)| name.clone()).collect();
    GroupStatus { id, leader, term: best.term, committed, replicas, environments }
}

fn has_quorum(group: &GroupStatus) -> bool {
    has_quorum_of(group, |_| true)
}

fn has_quorum_of(group: &GroupStatus, counts: impl Fn(u64) -> bool) -> bool {
    let voters = || group.replicas.iter().filter(|replica| replica.voter);
    voters().filter(|replica| replica.reachable && counts(replica.node)).count() * 2 > voters().count()
}

fn judge(
    nodes: &[NodeStatus],
    groups: &[GroupStatus],
    full_nodes: &[u64],
    statements: &Statements,
) -> (Health, String) {
    let down: Vec<String> = nodes.iter().filter(|node| !node.reachable).map(|node| node.id.to_string()).collect();
    let without_quorum: Vec<String> =
        groups.iter().filter(|group| !has_quorum(group)).map(|group| group.id.to_string()).collect();
    let leaderless = groups.iter().filter(|group| group.leader == 0).count();
    let full: Vec<String> = full_nodes.iter().map(u64::to_string).collect();
    if !without_quorum.is_empty() {
        let details = format!(
            "no quorum in {}; start {}, or run `yunbase cluster recover` on a surviving node if the loss is permanent",
            named("group", &without_quorum),
            named("node", &down)
        );
        (Unavailable, details)
    } else if leaderless > 0 {
        let mut details = format!("{leaderless} of {} groups have no leader that a majority confirms", groups.len());
        let histories = judge_histories(groups, statements);
        if let Some(histories) = &histories {
            details = format!("{details}; {histories}, as after a return to disk snapshots");
        }
        if !down.is_empty() {
            let warning = if histories.is_some() { " and remove no node" } else { "" };
            details = format!("{details}; if this lasts, start {}{warning}", named("node", &down));
        }
        (Electing, details)
    } else if !full.is_empty() {
        let details = format!(
            "the disk is full on {}, where new data is refused; delete files outside the data directory, delete and purge data, or enlarge the disk",
            named("node", &full)
        );
        (Degraded, details)
    } else if !down.is_empty() {
        (Degraded, format!("{} cannot be reached; all groups are available, with fewer replicas", named("node", &down)))
    } else if let Some(judgement) = judge_chunks(nodes) {
        judgement
    } else {
        let plural = if nodes.len() == 1 { "" } else { "s" };
        (Healthy, format!("{} node{plural}, {} groups, all with a leader", nodes.len(), groups.len()))
    }
}

/// The different histories that nodes have observed in the groups without a leader.
fn judge_histories(groups: &[GroupStatus], statements: &Statements) -> Option<String> {
    let mut found: BTreeMap<String, BTreeSet<u32>> = BTreeMap::new();
    for (&node, statement) in statements {
        let replicas = statement.iter().flat_map(|statement| &statement.replicas);
        for replica in replicas.filter(|own| groups.iter().any(|group| group.id == own.group && group.leader == 0)) {
            let pairs = replica.other_histories.iter();
            let pairs = pairs
                .map(|&other| format!("nodes {} and {} have different histories", node.min(other), node.max(other)));
            let stray = replica.is_stray.then(|| format!("node {node} has another history than the majority"));
            for finding in pairs.chain(stray) {
                found.entry(finding).or_default().insert(replica.group);
            }
        }
    }
    let describe = |(finding, groups): (String, BTreeSet<u32>)| {
        let groups: Vec<String> = groups.iter().map(u32::to_string).collect();
        format!("{finding} in {}", named("group", &groups))
    };
    let findings: Vec<String> = found.into_iter().map(describe).collect();
    (!findings.is_empty()).then(|| findings.join(", and "))
}

/// `node 1`, or `nodes 1, 2`.
fn named(what: &str, ids: &[String]) -> String {
    let plural = if ids.len() == 1 { "" } else { "s" };
    format!("{what}{plural} {}", ids.join(", "))
}

/// What nodes that are being removed still have to hand over.
fn judge_leaving(map: &ClusterMap, statements: &Statements) -> Option<String> {
    let leaving = map.nodes.iter().filter(|(_, record)| record.leaving_since_ms.is_some());
    let descriptions = leaving.map(|(id, _)| {
        let left = files_left(map, statements, *id);
        match left.groups.is_empty() {
            true => format!("node {id} is being removed"),
            false => format!("node {id} is being removed, and files may still need it"),
        }
    });
    let descriptions: Vec<String> = descriptions.collect();
    (!descriptions.is_empty()).then(|| descriptions.join("; "))
}

/// File storage problems while all nodes are reachable.
fn judge_chunks(nodes: &[NodeStatus]) -> Option<(Health, String)> {
    let with = |wrong: fn(&ChunksStatus) -> bool| -> Vec<String> {
        nodes.iter().filter(|node| node.chunks.as_ref().is_some_and(wrong)).map(|node| node.id.to_string()).collect()
    };
    let lost = nodes.iter().filter_map(|node| node.chunks.as_ref());
    let lost: u64 = lost.map(|chunks| chunks.lost_chunks).sum();
    let failed = with(|chunks| !chunks.problems.is_empty());
    let missing = with(|chunks| chunks.missing_copies > 0 || chunks.damaged_chunks > 0);
    if lost > 0 {
        let details =
            format!("{lost} file chunks have no intact copy; run `yunbase storage verify` to list the affected files");
        return Some((Damaged, details));
    }
    if !failed.is_empty() {
        let nodes = named("node", &failed);
        return Some((
            Degraded,
            format!("the file storage disks of {nodes} accept no new data; all groups are available"),
        ));
    }
    if !missing.is_empty() {
        return Some((Repairing, "some file chunks are under-replicated; all groups are available".to_owned()));
    }
    None
}

#[cfg(test)]
mod tests {
    use yunbase_base::cluster::records::NodeRecord;
    use yunbase_consensus::{FollowerStatus, GroupId, Leadership, Members, Peer, Role};

    use super::*;

    fn statement(leader: u64) -> InspectResponse {
        let replica = Replica {
            group: 1,
            term: 3,
            leader,
            committed: 9,
            applied: 7,
            voters: vec![1, 2, 3],
            ..Replica::default()
        };
        InspectResponse {
            version: "0".into(),
            uptime_s: 1,
            resident_bytes: 1,
            replicas: vec![replica],
            ..InspectResponse::default()
        }
    }

    fn map() -> ClusterMap {
        let node = |id: i64| NodeRecord {
            id,
            disk_id: String::new(),
            peer_address: String::new(),
            http_address: String::new(),
            zone: String::new(),
            joined_at_ms: 0,
            leaving_since_ms: None,
            storage_weight: None,
            chunk_disks: Vec::new(),
            public_url: None,
        };
        ClusterMap { nodes: (1..=3).map(|id| (id as u64, node(id))).collect(), ..ClusterMap::default() }
    }

    #[test]
    fn the_sentence_says_how_it_is() {
        let all = BTreeMap::from([(1, Some(statement(1))), (2, Some(statement(1))), (3, Some(statement(1)))]);
        let status = assemble(&map(), &all);
        assert!(status.healthy && status.sentence.starts_with("healthy"), "{}", status.sentence);
        assert_eq!(status.groups[0].replicas[0].lag, 2);

        let one_down = BTreeMap::from([(1, Some(statement(1))), (2, Some(statement(1))), (3, None)]);
        let status = assemble(&map(), &one_down);
        assert!(status.healthy && status.sentence.starts_with("degraded: node 3"), "{}", status.sentence);

        let mut full = all.clone();
        full.insert(2, Some(InspectResponse { is_disk_full: true, ..statement(1) }));
        let status = assemble(&map(), &full);
        assert!(status.sentence.starts_with("degraded: the disk is full on node 2,"));
        let condition = status.condition.unwrap();
        assert_eq!((condition.state.as_str(), condition.full_nodes), ("degraded", vec![2]));

        let leader_down = BTreeMap::from([(1, None), (2, Some(statement(1))), (3, Some(statement(1)))]);
        assert!(assemble(&map(), &leader_down).sentence.starts_with("electing"));

        let two_down = BTreeMap::from([(1, Some(statement(1))), (2, None), (3, None)]);
        let status = assemble(&map(), &two_down);
        assert!(!status.healthy && status.sentence.starts_with("unavailable"), "{}", status.sentence);

        let mut leaving = map();
        leaving.nodes.get_mut(&3).unwrap().leaving_since_ms = Some(1);
        let sentence = assemble(&leaving, &all).sentence;
        assert!(sentence.ends_with("; node 3 is being removed"), "{sentence}");
        leaving.environments.insert("a".into(), GroupId(1));
        let sentence = assemble(&leaving, &all).sentence;
        assert!(sentence.ends_with("files may still need it"), "{sentence}");
    }

    #[test]
    fn a_leader_needs_a_recent_response_from_a_majority() {
        let leader_at = |node, silences: &[Option<u64>]| {
            let follower = |seconds: &Option<u64>| FollowerStatus {
                matched: None,
                lag: 0,
                silent_for: seconds.map(Duration::from_secs),
            };
            working_leader(&yunbase_consensus::GroupStatus {
                group: GroupId(1),
                node,
                role: Role::Leader,
                leadership: Leadership { leader: Some((1, Peer::default())), term: 3, here: node == 1 },
                last_log: None,
                committed: None,
                applied: None,
                flushed: None,
                snapshot: None,
                purged: None,
                members: Members { voters: (1..=silences.len() as u64 + 1).collect(), ..Members::default() },
                followers: (2..).zip(silences.iter().map(follower)).collect(),
                failure: None,
            })
        };
        assert_eq!(leader_at(1, &[]), Some(1));
        assert_eq!(leader_at(1, &[None, Some(1)]), Some(1));
        assert_eq!(leader_at(1, &[None, None]), None);
        assert_eq!(leader_at(1, &[Some(60), Some(5)]), None);
        assert_eq!(leader_at(1, &[Some(0), None, None, None]), None);
        assert_eq!(leader_at(2, &[None, None]), Some(1));
    }

    #[test]
    fn a_group_is_not_available_on_the_word_of_a_follower() {
        let status = assemble(&map(), &BTreeMap::from([(1, Some(statement(3))), (2, None), (3, Some(statement(0)))]));
        assert_eq!((status.healthy, status.groups[0].leader), (false, 0));
        assert!(status.sentence.ends_with("confirms; if this lasts, start node 2"), "{}", status.sentence);
    }

    #[test]
    fn observed_histories_explain_a_missing_leader() {
        let sentence = |leader, other_histories, is_stray| {
            let mut third = statement(leader);
            (third.replicas[0].other_histories, third.replicas[0].is_stray) = (other_histories, is_stray);
            assemble(&map(), &BTreeMap::from([(1, Some(statement(leader))), (2, None), (3, Some(third))])).sentence
        };
        let advice = "in group 1, as after a return to disk snapshots; if this lasts, start node 2 and remove no node";
        assert!(sentence(0, vec![1], false).ends_with(&format!("; nodes 1 and 3 have different histories {advice}")));
        assert!(
            sentence(0, vec![], true).ends_with(&format!("; node 3 has another history than the majority {advice}"))
        );
        assert!(!sentence(1, vec![1], true).contains("histor"));
    }

    #[test]
    fn a_hung_disk_is_named_and_counts_for_no_quorum() {
        let mut verdicts = Verdicts::default();
        verdicts.nodes.entry(1).or_default().faults.insert(Fault::Disk, "it hangs".into());
        for (third, is_healthy, beginning) in [
            (Some(statement(2)), true, "degraded:"),
            (None, false, "unavailable: too few nodes can store writes in group 1;"),
        ] {
            let all = BTreeMap::from([(1, Some(statement(2))), (2, Some(statement(2))), (3, third)]);
            let status = with_faults(assemble(&map(), &all), &verdicts);
            assert_eq!(status.sentence, format!("{beginning} node 1 is unfit (disk): it hangs"));
            assert_eq!(status.healthy, is_healthy);
            let condition = status.condition.unwrap();
            assert_eq!(condition.state, if is_healthy { "degraded" } else { "unavailable" });
            assert_eq!(condition.faults, [NodeFault { node: 1, fault: "disk".into() }]);
        }
    }

    /// The sentence and the time taken, if the nodes report `before` for `duration` and then that node 2 leads.
    async fn settle(before: [Option<u64>; 3], duration: Duration) -> (String, Duration) {
        let started = Instant::now();
        let inspect_all = || async {
            let leaders = match started.elapsed() < duration {
                true => before,
                false => [Some(2); 3],
            };
            let statements = leaders.map(|leader| leader.map(statement));
            (1..).zip(statements).collect()
        };
        let status = settled_status(&map(), &Fitness::default(), inspect_all).await;
        (status.sentence, started.elapsed())
    }

    #[tokio::test(start_paused = true)]
    async fn a_transfer_of_leadership_is_not_reported_as_an_outage() {
        let transfer = Duration::from_millis(200);
        let (sentence, elapsed) = settle([Some(0); 3], transfer).await;
        assert!(sentence.starts_with("healthy"), "{sentence}");
        assert_eq!(elapsed, transfer);
    }

    #[tokio::test(start_paused = true)]
    async fn only_an_election_delays_the_status_and_the_delay_is_bounded() {
        for (before, expected, delay) in [
            ([Some(0); 3], "electing", ELECTION_WAIT),
            ([Some(0), None, None], "unavailable", Duration::ZERO),
            ([Some(1), Some(1), None], "degraded", Duration::ZERO),
        ] {
            let (sentence, elapsed) = settle(before, Duration::MAX).await;
            assert!(sentence.starts_with(expected), "{sentence}");
            assert_eq!(elapsed, delay, "{sentence}");
        }
    }
}
