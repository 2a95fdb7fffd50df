//! Background maintenance. Leaders build indexes and remove expired documents incrementally, and every node monitors
//! its groups for failure.

mod changes;

use std::sync::Arc;
use std::time::{Duration, Instant};
use yunbase_base::call::KeyDirectory as _;
use yunbase_base::clock::{Clock, now_ms};
use yunbase_base::cluster::drills::is_scratch_area;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::policy::names::TRIGGERS;
use yunbase_docdb_core::command::env_of;
use yunbase_docdb_core::manage::Management;
use yunbase_docdb_core::weight::Weight;

use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_consensus::{Admission, LogEngine, Role};
use yunbase_insight::space::Room;
use yunbase_jobs::pause_end;

use self::changes::Changes;
use crate::Router;
use crate::group_runtime::{Attempt, GroupRuntime};

/// Pause between checks for a stopped group while nothing changes.
const IDLE_PAUSE: Duration = Duration::from_secs(1);
const STEP_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause between looks for expired documents. Each look takes at most one step of each time-to-live index, so this is
/// also the pace at which a backlog is worked off.
const EXPIRY_PAUSE: Duration = Duration::from_secs(1);
/// Looks for expired documents between two looks at the histories. Each of those reads a record of every collection.
const HISTORY_TURNS: usize = 10;
/// How long one look builds indexes, before other groups have their turn.
const BUILD_TURN: Duration = Duration::from_millis(500);
/// Steps of one build that are under way at once: while one is applied, the next is replicated.
const BUILD_STEPS: usize = 2;
/// While the cluster answers calls, each step of a build in a drill's copy earns a pause of this many times its duration.
const DRILL_PAUSE_FACTOR: u32 = 5;
const DRILL_PAUSE_MAX: Duration = Duration::from_secs(2);

/// Runs until `stop` says so. `retention` is the clock by which documents expire and dropped collections are purged.
pub fn run(router: Arc<Router>, retention: Arc<dyn Clock>, mut stop: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut next_expiry = tokio::time::Instant::now();
        let mut next_drill_step = Instant::now();
        let mut turn = 0_usize;
        loop {
            let mut changes = Changes::of(&router);
            let expires = tokio::time::Instant::now() >= next_expiry;
            if expires {
                next_expiry = pause_end(EXPIRY_PAUSE);
                turn = turn.wrapping_add(1);
                router.rates.advance(Instant::now());
            }
            let mut builds = false;
            for group in router.groups() {
                if group.is_leader() {
                    if group.group().update_admission() == Admission::All {
                        raise_level(&group, router.map.lifecycle().level()).await;
                    } else {
                        changes.poll();
                    }
                    let has_calls = router.recorder().cluster_has_calls();
                    builds |= build_indexes(&group, router.recorder().room(), has_calls).await;
                    if Instant::now() < next_drill_step {
                        changes.poll();
                    } else if has_calls {
                        let pause = build_for_drill(&group, router.recorder().room()).await;
                        next_drill_step = Instant::now() + pause;
                    }
                    if expires {
                        expire_documents(&group, &router.map, retention.now_unix_ms(), turn).await;
                        trim_histories(&group, retention.now_unix_ms(), turn).await;
                    }
                }
            }
            tokio::select! {
                () = yunbase_jobs::pause(Duration::ZERO), if builds => {}
                () = changes.wait(next_expiry) => {}
                _ = stop.wait_for(|stopping| *stopping) => return,
            }
        }
    })
}

/// Reports a log that cannot continue through `failed`, at once.
pub async fn watch_log(log: LogEngine, failed: watch::Sender<Option<String>>) {
    let error = log.failed().await;
    failed.send_replace(Some(error.to_string()));
}

/// Reports a group that cannot continue through `failed`. Runs until then, or until `stop` says so.
pub fn watch_groups(
    router: Arc<Router>,
    failed: watch::Sender<Option<String>>,
    mut stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        loop {
            let changes = Changes::of(&router);
            for group in router.groups() {
                // A group that has left the router was closed on purpose.
                if let Some(reason) = broken(&group)
                    && router.group(group.id()).is_some()
                {
                    // Storage that failed once is not trusted again: the process ends, and a restart recovers from the log.
                    failed.send_replace(Some(format!("group {} has stopped: {reason}", group.id())));
                    return;
                }
            }
            tokio::select! {
                () = changes.wait(pause_end(IDLE_PAUSE)) => {}
                _ = stop.wait_for(|stopping| *stopping) => return,
            }
        }
    })
}

fn broken(group: &GroupRuntime) -> Option<String> {
    let status = group.status();
    (status.role == Role::Stopped).then(|| status.failure.unwrap_or_else(|| "no reason given".to_owned()))
}

/// Until when a command gives way to short writes. A build does not while queries wait for an index, because those may time out.
fn patient_until(group: &GroupRuntime, weight: Weight) -> Instant {
    let is_urgent = weight == Weight::Step && group.is_index_awaited();
    Instant::now() + if is_urgent { Duration::ZERO } else { BUILD_TURN }
}

/// Builds indexes for a turn; says whether there is more to do.
async fn build_indexes(group: &GroupRuntime, room: Room, skips_drills: bool) -> bool {
    if let Err(failure) = room.check_index(0) {
        // In a group that has not recorded the cluster's level yet, builds can only wait for room.
        let Some(failures) = group.database().build_failures(&failure.message, now_ms()) else {
            return false;
        };
        let has_builds = !failures.as_ref().is_ok_and(Vec::is_empty);
        let can_write = group.group().update_admission() != Admission::Nothing;
        if has_builds && can_write && !propose(group, "removal of a half-built index", failures).await {
            return false;
        }
    }
    if group.group().update_admission() != Admission::All {
        return false;
    }
    let has_room = room.check_index(0).is_ok();
    let until = Instant::now() + BUILD_TURN;
    let lines = (0..BUILD_STEPS).map(|_| async {
        loop {
            let are_small = group.pace.gives_way(patient_until(group, Weight::Step));
            let pending = group.database().pending_build_steps(has_room, are_small, now_ms());
            let pending = pending.map(|mut steps| {
                steps.retain(|step| !(skips_drills && is_of_drill(step)));
                steps
            });
            if !propose(group, "index build", pending).await {
                return false;
            }
            if Instant::now() >= until {
                return true;
            }
        }
    });
    futures::future::join_all(lines).await.contains(&true)
}

fn is_of_drill(step: &[u8]) -> bool {
    env_of(step).is_ok_and(|env| is_scratch_area(&env))
}

/// Takes one step of one build in a drill's copy, and returns the pause before the next.
async fn build_for_drill(group: &GroupRuntime, room: Room) -> Duration {
    if room.check_index(0).is_err() || group.group().update_admission() != Admission::All {
        return Duration::ZERO;
    }
    let pending = group.database().pending_builds(true, now_ms());
    let Some(step) = pending.into_iter().flatten().find(|step| is_of_drill(step)) else {
        return Duration::ZERO;
    };
    let began = Instant::now();
    propose(group, "index build", Ok(vec![step])).await;
    (began.elapsed() * DRILL_PAUSE_FACTOR).min(DRILL_PAUSE_MAX)
}

/// Takes one step of each time-to-live index that has expired documents.
async fn expire_documents(group: &GroupRuntime, map: &SharedMap, at_ms: i64, turn: usize) {
    // A restored environment has its documents before the map has its policy.
    let is_paused = |env: &str| !map.has_env(env) || !map.allows(env, TRIGGERS);
    let pending = group.database().pending_expirations_unless(at_ms, turn, &is_paused);
    propose(group, "removal of expired documents", pending).await;
    let pending = group.database().pending_purges(at_ms);
    propose(group, "removal of dropped collections", pending).await;
}

/// Shortens the histories of collections: now and then, and at every look while the disks of a majority are short.
/// The leader's own disk does not decide, because a deletion reaches every replica.
async fn trim_histories(group: &GroupRuntime, at_ms: i64, turn: usize) {
    let is_short = group.group().is_majority_short();
    if !is_short && !turn.is_multiple_of(HISTORY_TURNS) {
        return;
    }
    let until = Instant::now() + BUILD_TURN;
    loop {
        let pending = group.database().pending_history_trims(at_ms, is_short);
        let pending = pending.map(|trims| {
            let mut commands = Vec::new();
            for (command, cleared) in trims {
                if let Some(collection) = cleared {
                    tracing::warn!(
                        group = %group.id(),
                        collection,
                        "deleting a history because the disk is short; its changes can then be reverted only from a backup"
                    );
                }
                commands.push(command);
            }
            commands
        });
        let has_trimmed = propose(group, "shortening of a history", pending).await;
        if !has_trimmed || Instant::now() >= until {
            return;
        }
    }
}

/// Records the cluster's feature level in the group's own log, so that every replica changes its behavior at the same entry.
pub async fn raise_level(group: &GroupRuntime, level: u32) {
    if group.database().level() < level {
        let command = Management::RaiseLevel(level).encode("", now_ms());
        propose(group, "feature level change", command.map(|one| vec![one])).await;
    }
}

/// Proposes commands one after the other; says whether there were any and all were carried out.
async fn propose(group: &GroupRuntime, what: &str, pending: Result<Vec<Vec<u8>>, yunbase_docdb_core::Error>) -> bool {
    let pending = match pending {
        Ok(pending) => pending,
        Err(error) => {
            tracing::warn!(group = %group.id(), %error, "failed to check for pending work: {what}");
            return false;
        }
    };
    let mut is_done = !pending.is_empty();
    for command in pending {
        let weight = Weight::of(&command);
        let _turn = group.pace.turn(weight, patient_until(group, weight)).await;
        match group.propose(command.into(), Instant::now() + STEP_TIMEOUT).await {
            Attempt::Done(Ok(_)) => {}
            Attempt::Done(Err(failure)) => {
                tracing::warn!(group = %group.id(), %failure, "{what} failed");
                is_done = false;
            }
            _ => is_done = false,
        }
    }
    is_done
}
