//! Starts and stops the jobs of the backup schedule. The leader of an environment's group backs it up, and the leader of group 0
//! runs the drills. If some nodes lack the schedule's folder, one node that has it does everything.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::{OnceCell, Semaphore, oneshot, watch};
use tokio::task::JoinSet;
use yunbase_base::call::Failure;
use yunbase_base::leadership::Lead;
use yunbase_jobs::every;
use yunbase_repository::{CLUSTER, Repository};

use super::archiver::Archiver;
use super::folder::Duty;
use super::health::Age;
use super::recovery_file::OwnNode;
use super::schedule::{SCHEDULE, Schedule};
use super::{LocalCluster, drills, scratch};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Each check reads the configuration and the files that it names.
const RECOVERY_FILE_INTERVAL: Duration = Duration::from_secs(3);

/// Runs the schedule on this node.
pub struct Scheduler {
    /// The cluster to back up.
    pub cluster: Arc<LocalCluster>,
    /// The groups that this node leads.
    pub lead: Arc<dyn Lead>,
    /// Receives the ages of all environments; `None` until they have been read.
    pub ages: watch::Sender<Option<Vec<Age>>>,
    /// The node whose recovery file it checks.
    pub node: Arc<OwnNode>,
}

/// What the jobs of one schedule share.
pub(super) struct Plan {
    pub(super) cluster: Arc<LocalCluster>,
    pub(super) schedule: Schedule,
    /// Opened once, because deriving its key is slow. The archives check that it is still there.
    pub(super) repository: OnceCell<Repository>,
    /// One full backup at a time, which bounds the node's memory and load.
    pub(super) full: Semaphore,
    /// The same for environments without a current backup, which must not wait for a backup that yields to calls.
    pub(super) urgent: Semaphore,
    /// One merge of segments at a time, for the same reason.
    pub(super) merging: Semaphore,
}

/// The jobs that run on this node. Each ends when its sender is dropped.
#[derive(Default)]
struct Jobs {
    plan: Option<Arc<Plan>>,
    /// The version of the cluster map for which the ages were read. They depend only on group 0.
    ages_version: Option<u64>,
    tasks: JoinSet<()>,
    archivers: HashMap<String, oneshot::Sender<()>>,
    drills: Option<oneshot::Sender<()>>,
}

impl Jobs {
    async fn stop(&mut self) {
        let Self { tasks, archivers, drills, .. } = std::mem::take(self);
        drop((archivers, drills));
        tasks.join_all().await;
    }
}

impl Scheduler {
    /// Runs until `stop` is set. It panics if one of its jobs does.
    pub fn run(self, stop: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut jobs = Jobs::default();
            let schedule = |interval| every(interval, stop.clone()).cancel_on_stop();
            let work = async {
                let mut passes = schedule(POLL_INTERVAL);
                while passes.step(self.pass(&mut jobs)).await {}
            };
            let check = || async {
                let reported = self.cluster.report_recovery_file(self.node.clone());
                let error = reported.await.err()?;
                Some(format!("failed to report the state of the recovery file: {error}"))
            };
            tokio::select! {
                () = work => {}
                () = schedule(RECOVERY_FILE_INTERVAL).run(check) => {}
                () = self.cluster.report_folder(stop.clone()) => {}
                () = scratch::sweep(&self.cluster, &*self.lead, stop.clone()) => {}
            }
            jobs.stop().await;
        })
    }

    async fn pass(&self, jobs: &mut Jobs) -> Option<String> {
        let error = self.update(jobs).await.err()?;
        Some(format!("failed to read the backup schedule: {error}"))
    }

    async fn update(&self, jobs: &mut Jobs) -> Result<(), Failure> {
        while let Some(ended) = jobs.tasks.try_join_next() {
            if let Err(Ok(panic)) = ended.map_err(tokio::task::JoinError::try_into_panic) {
                std::panic::resume_unwind(panic);
            }
        }
        let cluster = &self.cluster;
        let version = Some(*cluster.map.watch().borrow());
        let schedule = cluster.store().glance::<Schedule>(SCHEDULE, SCHEDULE).await?;
        if jobs.ages_version != version {
            self.ages.send_replace(Some(cluster.ages(schedule.as_ref()).await?));
            jobs.ages_version = version;
        }
        let schedule = schedule.filter(|schedule| !schedule.paused);
        if jobs.plan.as_ref().map(|plan| &plan.schedule) != schedule.as_ref() {
            jobs.stop().await;
            jobs.plan = schedule.map(|schedule| {
                Arc::new(Plan {
                    cluster: cluster.clone(),
                    schedule,
                    repository: OnceCell::new(),
                    full: Semaphore::new(1),
                    urgent: Semaphore::new(1),
                    merging: Semaphore::new(1),
                })
            });
        }
        let Some(plan) = &jobs.plan else {
            return Ok(());
        };
        if let Some(repository) = plan.repository.get() {
            repository.set_rate_limit(cluster.transfer().await?.rate_limit());
        }
        let folder = cluster.folder(&plan.schedule).await?;
        let duty = folder.duty(self.node.id, plan.repository.initialized());
        let runs_here = |env: &str| match duty {
            Duty::Led => self.lead.leads(env),
            Duty::All => true,
            Duty::Nothing => false,
        };
        let mut own = plan.schedule.covered(&cluster.map);
        own.retain(|env| runs_here(env));
        jobs.archivers.retain(|env, _| own.contains(env));
        own.retain(|env| !jobs.archivers.contains_key(env));
        for env in own {
            let (state, (sender, stop)) = (cluster.state(&plan.schedule, &env).await?, oneshot::channel());
            jobs.tasks.spawn(Archiver::new(plan.clone(), state).run(stop));
            jobs.archivers.insert(env, sender);
        }
        if !runs_here(CLUSTER) {
            jobs.drills = None;
        } else if jobs.drills.is_none() {
            let (sender, stop) = oneshot::channel();
            let drills = futures::future::select(Box::pin(drills::run(plan.clone())), stop);
            jobs.tasks.spawn(async { drop(drills.await) });
            jobs.drills = Some(sender);
        }
        Ok(())
    }
}
