//! The results of drills, and the job that runs the scheduled ones on one node, one at a time.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tonic::Status;
use yunbase_base::call::{Failure, KeyDirectory as _};
use yunbase_base::clock::now_ms;
use yunbase_base::system_store::Changes;
use yunbase_protocol::proto::StartRestoreRequest;
use yunbase_repository::{CLUSTER, DrillTiming, Error, SAMPLE_BYTES, drill, is_scratch};
use yunbase_server_proto::{DrillResult, RecordDrillRequest, RecordDrillResponse, RunRestoreRequest};

use super::schedule::{SCHEDULE, Schedule};
use super::scheduler::Plan;
use super::{LocalCluster, PROBLEMS_MAX, failed};

/// A [`Drill`] for each environment.
const DRILLS: &str = "backup_drills";
/// The `_id` of the [`Interval`], beside the schedule.
const INTERVAL: &str = "drills";
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// A drill counts as failed after this many starts without a result, because it may be what stops its node.
const STARTS_MAX: u32 = 3;
/// Leaves the scratch area to a drill that an operator has started.
const YIELD_PAUSE: Duration = Duration::from_secs(3600);
/// A drill whose result could not be stored stays due, and is repeated after this time.
const UNRECORDED_PAUSE: Duration = Duration::from_secs(60);
const PROBLEM_CHARACTERS_MAX: usize = 1000;

#[derive(Serialize, Deserialize)]
struct Interval {
    #[serde(rename = "_id")]
    id: String,
    every_s: u32,
}

/// The last drill of an environment.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Drill {
    #[serde(rename = "_id")]
    env: String,
    /// The repository.
    fingerprint: String,
    /// Distinguishes the environment from an earlier one of the same name.
    env_created_ms: Option<i64>,
    /// 0 if there has been none.
    pub(super) ended_at_ms: i64,
    at_ms: i64,
    documents: u64,
    content_bytes: u64,
    compared_with_live: bool,
    pub(super) problems: Vec<String>,
    pub(super) is_requested: bool,
    #[serde(default)]
    listed_bytes: u64,
    #[serde(default)]
    pending_blocks: u64,
    /// Its problems say nothing about the backup.
    #[serde(default)]
    pub(super) lacked_room: bool,
    /// The drills that failed in a row just before this one.
    #[serde(default)]
    earlier_failures: u32,
    /// How often the schedule has started the next drill.
    #[serde(default)]
    starts: u32,
}

impl Drill {
    /// Consecutive failures, including this drill.
    fn failures(&self) -> u32 {
        match self.problems.is_empty() {
            true => 0,
            false => self.earlier_failures.saturating_add(1),
        }
    }
}

impl From<Drill> for DrillResult {
    fn from(drill: Drill) -> Self {
        let Drill {
            env,
            ended_at_ms,
            at_ms,
            documents,
            content_bytes,
            compared_with_live,
            problems,
            listed_bytes,
            pending_blocks,
            lacked_room,
            ..
        } = drill;
        Self {
            env,
            ended_at_ms,
            at_ms,
            documents,
            content_bytes,
            compared_with_live,
            problems,
            listed_bytes,
            pending_blocks,
            lacked_room,
        }
    }
}

impl LocalCluster {
    /// Seconds between scheduled drills; 0 if there are none.
    pub(super) async fn drill_interval(&self) -> Result<u32, Failure> {
        let stored = self.store().glance::<Interval>(SCHEDULE, INTERVAL).await?;
        Ok(stored.map_or(0, |interval| interval.every_s))
    }

    pub(super) async fn set_drill_interval(&self, every_s: u32) -> Result<(), Status> {
        let (mut changes, id) = (Changes::default(), INTERVAL.to_owned());
        changes.put(SCHEDULE, INTERVAL, &Interval { id, every_s }).map_err(failed)?;
        self.commit(changes).await
    }

    /// The last drill of `env`, unless it was of another repository than the schedule's.
    pub(super) async fn last_drill(&self, schedule: Option<&Schedule>, env: &str) -> Result<Drill, Failure> {
        let (fingerprint, env_created_ms) = (schedule.map(|one| &one.fingerprint), self.map.env_created_at_ms(env));
        let stored = self.store().glance::<Drill>(DRILLS, env).await?;
        let applies = |drill: &Drill| {
            drill.env_created_ms == env_created_ms && fingerprint.is_none_or(|one| *one == drill.fingerprint)
        };
        Ok(stored.filter(applies).unwrap_or_else(|| Drill {
            env: env.to_owned(),
            fingerprint: fingerprint.cloned().unwrap_or_default(),
            env_created_ms,
            ..Drill::default()
        }))
    }

    /// The timing of the drill that follows `last`.
    pub(super) async fn drill_timing(&self, schedule: &Schedule, last: &Drill) -> Result<DrillTiming, Failure> {
        let transfer = self.transfer().await?;
        let full_ms = self.state(schedule, &last.env).await?.full_ms;
        Ok(DrillTiming {
            every_ms: i64::from(self.drill_interval().await?) * 1000,
            full_at: transfer.full_at(),
            full_due_ms: transfer.full_backup_due_ms(full_ms, schedule.every_s),
            ended_at_ms: last.ended_at_ms,
            failures: last.failures(),
        })
    }

    /// Counts a start of the next drill of `env`, and returns its number.
    async fn count_start(&self, schedule: &Schedule, env: &str) -> Result<u32, Status> {
        self.catch_up().await;
        let mut last = self.last_drill(Some(schedule), env).await.map_err(failed)?;
        last.starts = last.starts.saturating_add(1);
        self.store_drill(&last).await?;
        Ok(last.starts)
    }

    pub(super) async fn store_drill(&self, drill: &Drill) -> Result<(), Status> {
        let mut changes = Changes::default();
        changes.put(DRILLS, &drill.env, drill).map_err(failed)?;
        self.commit(changes).await
    }

    pub(super) async fn record_drill(
        &self,
        RecordDrillRequest { result, fingerprint }: RecordDrillRequest,
    ) -> Result<RecordDrillResponse, Status> {
        let DrillResult {
            env,
            at_ms,
            documents,
            content_bytes,
            compared_with_live,
            problems,
            listed_bytes,
            pending_blocks,
            lacked_room,
            ..
        } = result.unwrap_or_default();
        let schedule = self.schedule().await.map_err(failed)?;
        if self.map.has_env(&env) && schedule.as_ref().is_none_or(|schedule| schedule.fingerprint == fingerprint) {
            let last = self.last_drill(schedule.as_ref(), &env).await.map_err(failed)?;
            let problems = problems.iter().take(PROBLEMS_MAX);
            let drill = Drill {
                env_created_ms: self.map.env_created_at_ms(&env),
                env,
                fingerprint,
                ended_at_ms: now_ms(),
                at_ms,
                documents,
                content_bytes,
                compared_with_live,
                problems: problems.map(|one| one.chars().take(PROBLEM_CHARACTERS_MAX).collect()).collect(),
                is_requested: false,
                listed_bytes,
                pending_blocks,
                lacked_room,
                earlier_failures: last.failures(),
                starts: 0,
            };
            self.store_drill(&drill).await?;
        }
        Ok(RecordDrillResponse {})
    }
}

/// Runs the drills that are due, until it is dropped.
pub(super) async fn run(plan: Arc<Plan>) {
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        for env in plan.schedule.covered(&plan.cluster.map) {
            if env != CLUSTER && is_due(&plan, &env).await.unwrap_or(false) {
                run_one(&plan, env).await;
            }
        }
    }
}

async fn is_due(Plan { cluster, schedule, .. }: &Plan, env: &str) -> Result<bool, Failure> {
    let last = cluster.last_drill(Some(schedule), env).await?;
    let timing = cluster.drill_timing(schedule, &last).await?;
    let is_time = timing.every_ms > 0 && timing.is_due(now_ms());
    if last.is_requested || !is_time {
        return Ok(last.is_requested);
    }
    // The first drill waits for the files of the first backup.
    let state = cluster.state(schedule, env).await?;
    Ok(state.until_ms > 0 && (state.pending_bytes == 0 || last.ended_at_ms > 0))
}

async fn run_one(plan: &Plan, env: String) {
    let Plan { cluster, schedule, .. } = plan;
    // Without a leader, the drill could not run either. It stays due.
    let Ok(starts) = cluster.count_start(schedule, &env).await else {
        return;
    };
    tracing::info!(env, attempt = starts, "backup drill started");
    let drilled = async {
        if starts > STARTS_MAX {
            return Err(Error::Invalid(format!(
                "the drill was interrupted {STARTS_MAX} times by restarts or changes of leader; check the nodes' logs, and run `yunbase backup drill --env {env}`"
            )));
        }
        let request = RunRestoreRequest {
            restore: Some(StartRestoreRequest { env: env.clone(), ..Default::default() }),
            timeline: cluster.state(schedule, &env).await.map_err(failed)?.timeline,
            cluster: cluster.cluster_id(),
            ..Default::default()
        };
        // Opened again, as a restore after a disaster would.
        drill(&schedule.open(&cluster.map).await?, cluster.clone(), request, SAMPLE_BYTES).await
    };
    let problems = match drilled.await {
        Ok(result) => result.problems,
        Err(Error::Busy(_)) => return wait_for_result(plan, &env).await,
        Err(error) => {
            let problems = vec![error.to_string()];
            let result = Some(DrillResult { env: env.clone(), problems: problems.clone(), ..Default::default() });
            let fingerprint = schedule.fingerprint.clone();
            let record = RecordDrillRequest { result, fingerprint };
            if let Err(error) = cluster.record_drill(record).await {
                tracing::warn!(env, %error, "failed to record the result of a backup drill");
                tokio::time::sleep(UNRECORDED_PAUSE).await;
            }
            problems
        }
    };
    match problems.first() {
        None => tracing::info!(env, "backup drill passed"),
        Some(problem) => tracing::warn!(env, problem, "backup drill failed"),
    }
}

async fn wait_for_result(plan: &Plan, env: &str) {
    let given_up = tokio::time::Instant::now() + YIELD_PAUSE;
    // A drill that yields to calls can take longer.
    let is_running = || {
        let lifecycle = plan.cluster.map.lifecycle();
        lifecycle.restores.keys().any(|target| is_scratch(target))
    };
    while (tokio::time::Instant::now() < given_up || is_running()) && is_due(plan, env).await.unwrap_or(true) {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
