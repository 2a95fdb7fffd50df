//! The state of the backups, for metrics, alerts and `doctor`.

use std::sync::Arc;
use std::time::Duration;

use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use yunbase_base::call::{Failure, KeyDirectory as _};
use yunbase_base::clock::now_ms;
use yunbase_repository::{CLUSTER, Error, Repository, diverged, is_later, is_scratch, list, shown};

use super::LocalCluster;
use super::folder::Route;
use super::schedule::{Schedule, State};
use yunbase_cluster::node_report::Issue;

/// The same margin as in the alert rules.
const OVERDUE_MS: i64 = 600_000;
/// The age at which a drill is reported as old, unless drills are scheduled less often.
const DRILL_AGE_MS_MAX: i64 = 31 * 24 * 3_600_000;
/// Below the default timeout of the command line.
const REPOSITORY_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a backup that was dated in the future is reported after it has been replaced.
const AHEAD_REPORTED_MS: i64 = 3_600_000;
const ENVIRONMENTS_AT_ONCE: usize = 16;

/// How old the last restorable moment of an environment is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Age {
    /// The environment.
    pub env: String,
    /// Whether the schedule covers it. If not, the next two fields are 0.
    pub is_scheduled: bool,
    /// That moment. Without a backup, it is when the first one became due.
    pub since_ms: i64,
    /// The age that the schedule aims at: 0 if it is continuous.
    pub interval_s: u32,
    /// When its last drill ended; 0 if there was none.
    pub drilled_at_ms: i64,
    /// The first problem that this drill found.
    pub drill_problem: Option<String>,
    /// The last time in the future that a backup was found to have; 0 if never.
    pub ahead_ms: i64,
    /// When it was found.
    pub ahead_found_ms: i64,
}

impl Age {
    /// The time of a backup that is dated in the future, or was within the last hour.
    pub fn dated_ahead(&self, now_ms: i64) -> Option<i64> {
        if is_later(self.since_ms, now_ms) {
            return Some(self.since_ms);
        }
        ((now_ms - self.ahead_found_ms).abs() < AHEAD_REPORTED_MS).then_some(self.ahead_ms)
    }
}

/// Findings, each with its environment or an empty name.
pub(super) type Findings = Vec<(String, Issue)>;

impl LocalCluster {
    pub(super) async fn ages(&self, schedule: Option<&Schedule>) -> Result<Vec<Age>, Failure> {
        let covered = schedule.filter(|one| !one.paused).map(|one| one.covered(&self.map)).unwrap_or_default();
        let mut names: Vec<String> = self.map.get().environments.keys().cloned().collect();
        names.extend(covered.iter().filter(|env| *env == CLUSTER).cloned());
        let mut ages = Vec::new();
        for env in names {
            let drill = self.last_drill(schedule, &env).await?;
            let (is_scheduled, mut since_ms, mut interval_s) = (covered.contains(&env), 0, 0);
            let mut state = State::default();
            if let Some(schedule) = schedule.filter(|_| is_scheduled) {
                state = self.state(schedule, &env).await?;
                since_ms = match state.until_ms {
                    0 => schedule.set_at_ms.max(self.map.env_created_at_ms(&env).unwrap_or(0)),
                    // A backup whose files cannot be uploaded grows old, although its changes are stored.
                    until_ms if state.stuck_since_ms > 0 => until_ms.min(state.stuck_since_ms),
                    until_ms => until_ms,
                };
                interval_s = if schedule.continuous { 0 } else { schedule.every_s };
            }
            let (drilled_at_ms, drill_problem) = (drill.ended_at_ms, drill.problems.into_iter().next());
            ages.push(Age {
                env,
                is_scheduled,
                since_ms,
                interval_s,
                drilled_at_ms,
                drill_problem,
                ahead_ms: state.ahead_ms,
                ahead_found_ms: state.ahead_found_ms,
            });
        }
        Ok(ages)
    }

    /// What is wrong with the schedule, the drills, the repository and the restores.
    pub async fn diagnose(self: &Arc<Self>) -> Result<Findings, Failure> {
        let (schedule, mut findings) = (self.schedule().await?, Findings::new());
        for (env, open) in &self.map.lifecycle().restores {
            if !is_scratch(env) && !open.plan.is_empty() {
                let problem = format!("a restore that began at {} has not finished", shown(open.began_at_ms));
                let fix =
                    format!("unless it is still running, run it again or run `yunbase backup cancel --env {env}`");
                findings.push((env.clone(), Issue::new("restore_unfinished", problem, fix)));
            }
        }
        for age in self.ages(schedule.as_ref()).await? {
            let issues = self.diagnose_environment(schedule.as_ref(), &age).await?;
            findings.extend(issues.into_iter().map(|issue| (age.env.clone(), issue)));
        }
        let recovery_file = self.diagnose_recovery_file(schedule.as_ref()).await?;
        findings.extend(recovery_file.map(|issue| (String::new(), issue)));
        let Some(schedule) = schedule else {
            let fix =
                "run `yunbase backup schedule set --all --repo REPOSITORY --drill-every 7d --full-at 03:00+08:00`";
            findings.push((String::new(), Issue::new("backup_schedule", "the cluster has no backup schedule", fix)));
            return Ok(findings);
        };
        if schedule.paused {
            let problem = "the backup schedule was restored from another cluster, and is paused";
            let fix = "once that cluster has stopped, run `yunbase backup schedule resume`";
            findings.push((String::new(), Issue::new("backup_paused", problem, fix)));
        }
        let folder = self.folder(&schedule).await?;
        if !folder.only_on().is_empty() {
            let nodes: Vec<String> = folder.only_on().iter().map(u64::to_string).collect();
            let nodes = nodes.join(", ");
            let problem = format!(
                "the backup folder `{}` is only on node {nodes}, so backups stop without that server",
                schedule.repository
            );
            let fix = "schedule backups to a bucket, or mount the folder on all nodes";
            findings.push((String::new(), Issue::new("backup_folder_local", problem, fix).about(nodes)));
        }
        let read = tokio::time::timeout(REPOSITORY_TIMEOUT, Box::pin(self.diagnose_repository(&schedule))).await;
        let late = || format!("the backup repository could not be read within {} s", REPOSITORY_TIMEOUT.as_secs());
        match read.map_or_else(|_| Err(late()), |read| read.map_err(|error| error.to_string())) {
            Ok(more) => findings.extend(more),
            Err(problem) => {
                let fix = "repair the repository, or schedule backups to another one";
                findings
                    .push((String::new(), Issue::new("backup_repository", problem, fix).about(schedule.repository)));
            }
        }
        Ok(findings)
    }

    async fn diagnose_environment(&self, schedule: Option<&Schedule>, age: &Age) -> Result<Vec<Issue>, Failure> {
        let (env, mut issues) = (&age.env, Vec::new());
        let drill = format!("`yunbase backup drill --env {env}`");
        if let Some(problem) = &age.drill_problem {
            let fix = match self.last_drill(schedule, env).await?.lacked_room {
                true => format!("free disk space; then run {drill}, or wait for the next scheduled drill"),
                false => format!(
                    "run `yunbase backup verify` and delete the corrupt objects that it names, because new backups reuse them; then take a new backup, and run {drill}"
                ),
            };
            issues.push(Issue::new("backup_drill_failed", format!("the last backup drill failed: {problem}"), fix));
        }
        let Some(schedule) = schedule.filter(|one| !one.paused) else {
            return Ok(issues);
        };
        if !age.is_scheduled {
            let fix = "run `yunbase backup schedule set --all`";
            issues.push(Issue::new("backup_uncovered", "the backup schedule does not cover this environment", fix));
            return Ok(issues);
        }
        let (error, fix) = (
            self.state(schedule, env).await?.error,
            "remove the cause; `yunbase backup schedule show` has the current state",
        );
        if !error.is_empty() {
            issues.push(Issue::new("backup_failing", format!("the scheduled backup fails: {error}"), fix));
        } else if now_ms() - age.since_ms > i64::from(age.interval_s) * 1100 + OVERDUE_MS {
            issues.push(Issue::new(
                "backup_old",
                format!("nothing after {} can be restored", shown(age.since_ms)),
                fix,
            ));
        }
        if let Some(ahead_ms) = age.dated_ahead(now_ms()) {
            issues.push(Issue::new(
                "backup_ahead",
                format!("a backup is dated {}, so the clock of a node is or was wrong", shown(ahead_ms)),
                "synchronize the clocks of the nodes; the schedule takes a new backup, and the finding ends an hour later",
            ));
        }
        let age_ms_max = DRILL_AGE_MS_MAX.max(i64::from(self.drill_interval().await?) * 1100);
        if env != CLUSTER && now_ms() - age.drilled_at_ms > age_ms_max {
            let problem = format!("no backup drill has run in the last {} days", age_ms_max / 86_400_000);
            issues.push(Issue::new(
                "backup_drill_old",
                problem,
                format!("run {drill}, or set the schedule with --drill-every 7d"),
            ));
        }
        Ok(issues)
    }

    async fn diagnose_repository(self: &Arc<Self>, schedule: &Schedule) -> Result<Findings, Error> {
        match self.route(schedule).await? {
            Route::Local(repository) => self.diagnose_contents(&repository, schedule).await,
            Route::Through(node) => Ok(self.peers.diagnose(node).await?),
        }
    }

    pub(super) async fn diagnose_contents(
        self: &Arc<Self>,
        repository: &Repository,
        schedule: &Schedule,
    ) -> Result<Findings, Error> {
        schedule.secrets(&self.map)?.location(&schedule.repository).check_outside(self.clone()).await?;
        let checks =
            stream::iter(repository.environments().await?).map(|env| self.diagnose_backups(repository, schedule, env));
        checks.buffered(ENVIRONMENTS_AT_ONCE).boxed().try_concat().await
    }

    async fn diagnose_backups(
        self: &Arc<Self>,
        repository: &Repository,
        schedule: &Schedule,
        env: String,
    ) -> Result<Findings, Error> {
        let mut issues = Vec::new();
        for damaged in list(repository, std::slice::from_ref(&env)).await?.damaged {
            let problem = format!("a backup is damaged: {}", damaged.problem);
            let fix = format!("put the file back, or run `yunbase backup delete {} --env {env} --yes`", damaged.id);
            issues.push(Issue::new("backup_damaged", problem, fix).about(damaged.id));
        }
        for left in diverged(repository, &env, self.clone()).await? {
            let (timeline, until_ms) = (left.timeline, left.info.unwrap_or_default().until_ms);
            if env != CLUSTER && now_ms() - until_ms < i64::from(schedule.keep_s) * 1000 {
                let problem = format!(
                    "after a rollback, a clone or a recovery, timeline {timeline} may have writes until {} that the cluster lacks",
                    shown(until_ms)
                );
                let fix = format!(
                    "compare with `yunbase backup restore --env {env} --timeline {timeline} --as COPY --yes`; the finding ends with the retention, or when that timeline's backups are deleted"
                );
                issues.push(Issue::new("backup_timeline", problem, fix).about(timeline));
            }
        }
        Ok(issues.into_iter().map(|issue| (env.clone(), issue)).collect())
    }
}
