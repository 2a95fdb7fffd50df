//! Takes the scheduled backups of one environment, and reports what the repository has of it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tonic::Code;
use yunbase_base::call::KeyDirectory as _;
use yunbase_base::clock::now_ms;
use yunbase_base::system_store::Changes;
use yunbase_repository::{Archive, CLUSTER, Error, Repository, Result, Selection, TakenBy, is_later, prune, shown};

use super::schedule::{STATES, State};
use super::scheduler::Plan;

/// Each read that finds changes writes two objects, and S3 services charge for each.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(2);
/// Segments that are merged into one: 5 minutes of steady writes, so a day leaves 288 and those since the last merge.
const MERGE_SEGMENTS: u32 = 150;
/// A schedule with a short interval merges sooner: about this often between two full backups.
const MERGES_PER_BACKUP_MIN: u32 = 4;
/// One of the current backup, and the last one of the backup that it has replaced.
const MERGES_MAX: usize = 2;
const RETRY_PAUSE: Duration = Duration::from_secs(10);
/// A prune that meets a lock is repeated, because a daily drill could meet it every day. Each attempt delays changes by seconds.
const PRUNE_ATTEMPTS_PER_BACKUP: u32 = 6;
/// A full backup yields to calls for this part of its interval. It would count as overdue after a tenth.
const YIELD_DIVISOR: u32 = 12;
/// How long a job that is stopped may take to save its head.
const STOP_TIME: Duration = Duration::from_secs(2);
/// Each report makes every node reload its cluster map.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

pub(super) struct Archiver {
    plan: Arc<Plan>,
    /// As the cluster has it.
    state: State,
    reported_at: Option<Instant>,
    /// The backup that is being continued.
    current: Option<Archive>,
    /// As in [`State`], but also from the moments between two reports.
    complete_until_ms: i64,
    /// What went wrong in the last prune.
    prune_error: String,
    /// When the prune is due that was put off.
    prune_at: Option<Instant>,
    /// They run beside the backup, so that they never delay a change.
    merges: JoinSet<()>,
}

impl Archiver {
    pub(super) fn new(plan: Arc<Plan>, state: State) -> Self {
        Self {
            plan,
            complete_until_ms: state.complete_until_ms,
            state,
            reported_at: None,
            current: None,
            prune_error: String::new(),
            prune_at: None,
            merges: JoinSet::new(),
        }
    }

    pub(super) async fn run(mut self, stop: oneshot::Receiver<()>) {
        let work = async {
            loop {
                let Err(error) = Box::pin(self.work()).await;
                let pause = self.recover(&error).await;
                tokio::time::sleep(pause).await;
            }
        };
        tokio::select! {
            () = work => {}
            _ = stop => {}
        }
        self.let_go().await;
    }

    async fn let_go(&mut self) {
        if let Some(archive) = &mut self.current {
            // Without it, the backup only ends a little earlier.
            drop(tokio::time::timeout(STOP_TIME, archive.save_idle_time()).await);
        }
        self.current = None;
    }

    /// Reports a failure, and returns how long to wait.
    async fn recover(&mut self, error: &Error) -> Duration {
        self.let_go().await;
        // Another leader has written to the backup, or the environment has just been deleted.
        if matches!(error, Error::Superseded) || error.has_code(Code::NotFound) {
            return FOLLOW_INTERVAL;
        }
        let mut state = State { error: error.to_string(), ..self.state.clone() };
        if matches!(error, Error::NotFound(_) | Error::Damaged { .. }) {
            state.until_ms = 0;
        }
        if state.error != self.state.error {
            tracing::warn!(env = state.env, error = state.error, "backup failed; retrying");
        }
        self.report(state).await;
        match error {
            Error::Busy(_) => FOLLOW_INTERVAL,
            _ => RETRY_PAUSE,
        }
    }

    async fn work(&mut self) -> Result<std::convert::Infallible> {
        let (plan, env) = (self.plan.clone(), self.state.env.clone());
        let Plan { cluster, schedule, .. } = &*plan;
        let repository = plan.repository.get_or_try_init(|| schedule.open(&cluster.map)).await?;
        repository.use_idle_line();
        if let Ok(transfer) = cluster.transfer().await {
            repository.set_rate_limit(transfer.rate_limit());
        }
        self.current = Archive::resume(repository, &env, cluster.clone(), schedule.set_at_ms).await?;
        if self.current.is_none() && self.state.until_ms > 0 {
            tracing::warn!(env, "the repository has no backup of this cluster's history; taking a full backup");
            self.report(State { until_ms: 0, ..self.state.clone() }).await;
        }
        loop {
            let created_ms = cluster.map.env_created_at_ms(&env);
            while !self.is_full_backup_due(created_ms).await {
                self.step().await?;
                if self.prune_at.is_some_and(|at| at <= Instant::now()) {
                    self.prune(repository).await;
                }
            }
            self.check_clock().await;
            // The previous backup continues until the next is complete, so that no moment is left out.
            let is_done = AtomicBool::new(false);
            // If there is none, new changes must not wait for the files of this one.
            let defers_files = schedule.continuous && !self.is_open();
            let every = Duration::from_secs(schedule.every_s.into());
            let (queue, yields_until) = match self.is_open() {
                true => (&plan.full, Instant::now() + every / YIELD_DIVISOR),
                false => (&plan.urgent, Instant::now()),
            };
            let create = async {
                let _turn = queue.acquire().await;
                let created = match defers_files {
                    true => Archive::create_files_later(repository, &env, cluster.clone()).await,
                    false => {
                        let left = yields_until.saturating_duration_since(Instant::now());
                        Archive::create(repository, &env, cluster.clone(), TakenBy::Schedule, left).await
                    }
                };
                is_done.store(true, Ordering::Release);
                created
            };
            let follow = async {
                while self.is_open() && !is_done.load(Ordering::Acquire) {
                    self.step().await?;
                }
                self.catch_up().await
            };
            let (created, followed) = tokio::join!(create, follow);
            let created = created?;
            self.merge(true);
            let info = self.current.insert(created).info();
            tracing::info!(env, id = info.id, info.documents, "full backup completed");
            // Restores take the backup that reaches furthest.
            self.catch_up().await?;
            if self.prune_at.is_none_or(|at| at <= Instant::now()) {
                self.prune(repository).await;
            }
            self.reported_at = None;
            self.report_progress().await;
            followed?;
        }
    }

    /// Whether there is a backup that the schedule can go on with.
    fn is_open(&self) -> bool {
        self.current.as_ref().is_some_and(|archive| !self.plan.schedule.continuous || !archive.is_closed())
    }

    /// `created_ms` identifies the environment that the current backup is of.
    async fn is_full_backup_due(&self, created_ms: Option<i64>) -> bool {
        let (Plan { cluster, schedule, .. }, env) = (&*self.plan, &self.state.env);
        let Some(archive) = self.current.as_ref().filter(|_| self.is_open()) else {
            return true;
        };
        let (from_ms, drill) = (archive.info().from_ms, cluster.last_drill(Some(schedule), env).await);
        let transfer = cluster.transfer().await.unwrap_or_default();
        let now_ms = now_ms();
        now_ms >= transfer.full_backup_due_ms(from_ms, schedule.every_s)
            || is_later(archive.saved_until_ms(), now_ms)
            || archive.is_unverified()
            || cluster.map.env_created_at_ms(env) != created_ms
            || drill.is_ok_and(|drill| {
                !drill.problems.is_empty()
                    && !drill.lacked_room
                    && drill.ended_at_ms > from_ms
                    && !is_later(drill.ended_at_ms, now_ms)
            })
    }

    /// Reports a backup that is dated in the future.
    async fn check_clock(&mut self) {
        let Some(archive) = &self.current else { return };
        let (now_ms, ahead_ms) = (now_ms(), archive.saved_until_ms());
        if is_later(ahead_ms, now_ms) {
            tracing::warn!(
                env = self.state.env,
                until = shown(ahead_ms),
                "the last backup is dated in the future, so the clock is or was wrong; taking a full backup"
            );
            self.reported_at = None;
            self.report(State { ahead_ms, ahead_found_ms: now_ms, ..self.state.clone() }).await;
        }
    }

    /// Stores the next changes, and pauses unless there are more.
    async fn step(&mut self) -> Result<()> {
        if !self.advance().await? && self.is_open() {
            tokio::time::sleep(FOLLOW_INTERVAL).await;
        }
        Ok(())
    }

    /// Makes the present restorable from the current backup.
    async fn catch_up(&mut self) -> Result<()> {
        while self.is_open() && self.advance().await? {}
        match &mut self.current {
            Some(archive) => archive.save_idle_time().await,
            None => Ok(()),
        }
    }

    /// Returns whether there are more changes. A schedule of full backups only checks that the repository has its backup.
    async fn advance(&mut self) -> Result<bool> {
        let has_more = match &mut self.current {
            Some(archive) if self.plan.schedule.continuous => archive.extend().await,
            Some(archive) => archive.observe().await.map(|()| false),
            None => Ok(false),
        };
        if let Err(Error::Interrupted(reason)) = has_more {
            tracing::warn!(
                env = self.state.env,
                reason,
                "continuous backup starts over; the moments until its full backup completes cannot be restored"
            );
            return Ok(false);
        }
        let has_more = has_more?;
        self.merge(false);
        self.report_progress().await;
        Ok(has_more)
    }

    /// Starts to merge the segments of the current backup if that is due, or if they are its last.
    fn merge(&mut self, is_last: bool) {
        while self.merges.try_join_next().is_some() {}
        let steps = self.plan.schedule.every_s / FOLLOW_INTERVAL.as_secs() as u32;
        let (segments_min, running_max) = match is_last {
            true => (1, MERGES_MAX),
            false => (MERGE_SEGMENTS.min(steps / MERGES_PER_BACKUP_MIN), 1),
        };
        if self.merges.len() >= running_max {
            return;
        }
        let Some(merge) = self.current.as_mut().and_then(|one| one.merge(segments_min)) else {
            return;
        };
        let (plan, env) = (self.plan.clone(), self.state.env.clone());
        self.merges.spawn(async move {
            let _turn = plan.merging.acquire().await;
            if let Err(error) = merge.await {
                tracing::warn!(env, %error, "failed to merge the segments of a backup; the next merge tries again");
            }
        });
    }

    /// A failure is reported, but does not stop the backups. The job of the cluster also prunes the deleted environments.
    async fn prune(&mut self, repository: &Repository) {
        // Older backups may have the only versions of the files that are still being uploaded.
        if self.current.as_ref().is_some_and(|archive| archive.pending_bytes() > 0) {
            self.prune_at = Some(Instant::now());
            return;
        }
        let Plan { cluster, schedule, .. } = &*self.plan;
        let (before_ms, cluster_id) = (now_ms() - i64::from(schedule.keep_s) * 1000, cluster.cluster_id());
        let mut environments = vec![self.state.env.clone()];
        if self.state.env == CLUSTER {
            environments.extend(cluster.map.lifecycle().deleted.keys().cloned());
        }
        self.prune_error.clear();
        self.prune_at = None;
        for env in environments {
            // A deleted environment gets no later backups.
            let keep_last =
                if env == self.state.env { (schedule.keep_s / schedule.every_s.max(1)) as usize } else { 1 };
            let selection =
                Selection::Scheduled { before_ms, keep_last, cluster: &cluster_id, set_at_ms: schedule.set_at_ms };
            let problem = match prune(repository, &env, selection, false).await {
                Ok(pruned) => pruned.warning,
                Err(Error::Busy(_)) => {
                    let pause = Duration::from_secs(schedule.every_s.into()) / PRUNE_ATTEMPTS_PER_BACKUP;
                    self.prune_at = (pause >= RETRY_PAUSE).then(|| Instant::now() + pause);
                    None
                }
                Err(error) => Some(error.to_string()),
            };
            if let Some(problem) = problem {
                self.prune_error = format!("pruning failed: {problem}");
            }
        }
    }

    async fn report_progress(&mut self) {
        let Some(archive) = &self.current else { return };
        if archive.pending_bytes() == 0 {
            self.complete_until_ms = archive.saved_until_ms();
        }
        let state = State {
            until_ms: archive.saved_until_ms(),
            complete_until_ms: self.complete_until_ms,
            full_ms: archive.info().from_ms,
            timeline: archive.stored().timeline,
            pending_bytes: archive.pending_bytes(),
            stuck_since_ms: match self.state.stuck_since_ms {
                _ if archive.pending_bytes() == 0 || archive.pending_problem().is_none() => 0,
                0 => now_ms(),
                since_ms => since_ms,
            },
            error: match archive.info().damaged_files {
                0 => archive.pending_problem().unwrap_or_else(|| self.prune_error.clone()),
                files => format!(
                    "{files} files are damaged in the cluster and were not backed up; run `yunbase storage verify`"
                ),
            },
            ..self.state.clone()
        };
        self.report(state).await;
    }

    async fn report(&mut self, state: State) {
        let is_news = state.error != self.state.error || (state.until_ms == 0) != (self.state.until_ms == 0);
        let is_due = self.reported_at.is_none_or(|at| at.elapsed() >= REPORT_INTERVAL && state != self.state);
        let mut changes = Changes::default();
        if (is_news || is_due)
            && changes.put(STATES, &state.env, &state).is_ok()
            && self.plan.cluster.store().commit(changes).await.is_ok()
        {
            (self.state, self.reported_at) = (state, Some(Instant::now()));
        }
    }
}
