//! After the faults: everything is healed, and the group must serve soon, replace what is lost, and end
//! with the same state everywhere. Half of what goes wrong in such systems is that they do not come back.

use std::time::Duration;

use rand::RngExt;
use tokio::time::Instant;
use yunbase_consensus::{DiskRoom, MembershipChange, NodeId};
use yunbase_docdb_core::command::open_session;

use super::SimulationOptions;
use super::faults::{self, VOTERS_WANTED};
use super::link::propose;
use super::world::{Process, World};

const PAUSE: Duration = Duration::from_millis(20);

/// How long a new cluster may take to elect its first leader.
const FORM_WITHIN: Duration = Duration::from_secs(5);

/// Waits until the voters have the first membership: what an operator waits for before using a cluster.
pub(super) async fn form(world: &World) {
    let deadline = Instant::now() + FORM_WITHIN;
    let has_formed = |process: Process| process.group.status().committed >= Some(1);
    while Instant::now() < deadline {
        if (1..=world.profile().voters).all(|node| world.process(node).is_some_and(has_formed)) {
            return;
        }
        tokio::time::sleep(PAUSE).await;
    }
    world.judge(|judge| judge.violated("forms", "no first leader was elected".to_owned()));
}

/// Heals the world and waits until it serves; returns how long that took.
pub(super) async fn heal(world: &World, options: &SimulationOptions) -> Duration {
    world.heal_network();
    for node in world.damaged() {
        world.lose(node);
    }
    world.reap();
    let healed = Instant::now();
    for node in world.machines() {
        if let Some(disk) = world.log_disk(node) {
            disk.clear_failures();
        }
        world.set_room(node, DiskRoom::Enough);
        if world.process(node).is_none() {
            world.start(node).await;
        }
    }
    world.event(format_args!("healed"));
    let served = serve(world, healed, options.serve_within).await;
    if served.is_none() {
        let leader = world.leader().map(|leader| leader.node);
        let detail = format!(
            "no write was acknowledged within {:?} after all faults ended; leader {leader:?}",
            options.serve_within
        );
        world.judge(|judge| judge.violated("serves soon after faults end", detail));
    }
    served.unwrap_or(options.serve_within)
}

/// Writes until a write is acknowledged.
async fn serve(world: &World, healed: Instant, within: Duration) -> Option<Duration> {
    while healed.elapsed() < within {
        tokio::time::sleep(PAUSE).await;
        world.inspect();
        restart(world).await;
        let Some(leader) = world.leader() else {
            continue;
        };
        let command = open_session(world.now_ms(leader.node)).ok()?;
        if propose(world, &leader, &command, Duration::from_millis(500)).await.is_ok() {
            return Some(healed.elapsed());
        }
    }
    None
}

/// A sync or read failure that was ordered before the healing may show only now.
async fn restart(world: &World) {
    world.reap();
    for node in world.stopped() {
        world.start(node).await;
    }
}

/// Takes lost machines out of the group, completes its growth, then waits until all its members hold the same.
pub(super) async fn converge(world: &World, deadline: Instant) {
    let mut obstacle = "nobody leads".to_owned();
    while Instant::now() < deadline {
        world.inspect();
        restart(world).await;
        if let Some(leader) = world.leader() {
            match is_converged(world, &leader).await {
                Ok(()) => {
                    world.event(format_args!("converged"));
                    return compare(world, &leader);
                }
                Err(now) => obstacle = now,
            }
        }
        tokio::time::sleep(5 * PAUSE).await;
    }
    world.judge(|judge| judge.violated("converges after faults end", obstacle));
}

async fn is_converged(world: &World, leader: &Process) -> Result<(), String> {
    let soon = Instant::now() + Duration::from_millis(800);
    let barrier = leader.life.lived_through(leader.group.read_barrier(soon));
    let Some(Ok(_)) = barrier.await else {
        return Err(format!("leader {} gives no barrier", leader.node));
    };
    let status = leader.group.status();
    let gone = |node: &NodeId| world.process(*node).is_none();
    if let Some(lost) = status.members.peers.keys().find(|node| gone(node)) {
        let changed = replace(world, leader, *lost).await;
        return Err(format!("lost member {lost} is being replaced: {changed}"));
    }
    if status.members.changing {
        return Err("a change of members is half done".to_owned());
    }
    if status.members.voters.len() < VOTERS_WANTED {
        if let Some(step) = faults::growth_step(world, &status) {
            faults::change(world, leader, &status, step).await;
        }
        return Err(format!("the voters are {:?}", status.members.voters));
    }
    let mut processes = Vec::new();
    for node in status.members.peers.keys() {
        let process = world.process(*node).ok_or_else(|| format!("node {node} is down"))?;
        let barrier = process.life.lived_through(process.group.read_barrier(soon)).await;
        if !matches!(barrier, Some(Ok(_))) {
            return Err(format!(
                "node {node} gives no barrier; the leader sees {:?}, its snapshot is at {:?}, its log purged to {:?}",
                status.followers.get(node),
                status.snapshot,
                status.purged
            ));
        }
        processes.push(process);
    }
    let last = leader.state.last();
    match processes.iter().find(|process| process.state.last() != last) {
        Some(other) => Err(format!("node {} is at command {}, the leader at {last}", other.node, other.state.last())),
        None => Ok(()),
    }
}

/// One step of taking a lost member out: put a new one beside it where there are too few, then remove it.
async fn replace(world: &World, leader: &Process, lost: NodeId) -> String {
    let status = leader.group.status();
    let members = status.members;
    let votes = members.voters.contains(&lost);
    let change = if votes && members.voters.len() <= 3 {
        let learner = members.learners.iter().find(|node| world.process(**node).is_some());
        match learner {
            Some(node) => MembershipChange::Promote([*node].into()),
            None => {
                let spare = world
                    .machines()
                    .into_iter()
                    .find(|node| !members.peers.contains_key(node) && world.process(*node).is_some());
                let spare = match spare {
                    Some(spare) => spare,
                    None => {
                        let spare = world.add_machine();
                        world.start(spare).await;
                        spare
                    }
                };
                MembershipChange::AddLearner(spare, world.peer(spare))
            }
        }
    } else {
        MembershipChange::Remove([lost].into())
    };
    // A learner needs some time to catch up, which is part of what is measured.
    let patience = world.draw(|random| random.random_range(1000..2000));
    let deadline = Instant::now() + Duration::from_millis(patience);
    let changed = leader.group.change_members(change.clone(), members.version, deadline);
    let changed = leader.life.lived_through(changed).await;
    let text = match changed {
        Some(Ok(_)) => format!("{change:?} done"),
        Some(Err(error)) => format!("{change:?}: {error}"),
        None => "the leader died".to_owned(),
    };
    world.event(format_args!("replacing {lost}: {text}"));
    text
}

/// The members hold the latest state, and the database's own digest agrees that they are equal.
fn compare(world: &World, leader: &Process) {
    let members = leader.group.status().members.peers;
    // A removed member may not know it, and would keep the final reads waiting.
    for node in world.machines().into_iter().filter(|node| !members.contains_key(node)) {
        world.lose(node);
    }
    let processes = members.keys().filter_map(|node| world.process(*node));
    let digests: Vec<_> = processes.map(|process| (process.node, process.state.database().digest().ok())).collect();
    world.judge(|judge| {
        if let Some((node, _)) = digests.iter().find(|(_, digest)| digest.is_none() || *digest != digests[0].1) {
            judge.violated("state-machine equality", format!("node {node} ends with another digest"));
        }
        judge.converged(leader.state.last());
    });
}
