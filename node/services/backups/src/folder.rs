//! Finds out which nodes have the folder of the schedule, and so which node takes the backups.
//!
//! A server that grows into a cluster is the only one with its folder. Each member therefore looks for the repository and
//! publishes the result. A bucket, and the folder of a single node, need no reports.

mod forward;

use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use yunbase_base::call::Failure;
use yunbase_base::system_store::Changes;
use yunbase_jobs::every;
use yunbase_repository::{Error, Repository};

pub use self::forward::{FolderPeers, serve_peers};
use super::LocalCluster;
use super::schedule::{SCHEDULE, STATES, Schedule};

const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// What a node has found. It is stored beside the states of the environments, whose names have no slash.
#[derive(PartialEq, Eq, Serialize, Deserialize)]
struct Report {
    #[serde(rename = "_id")]
    id: String,
    repository: String,
    fingerprint: String,
    is_present: bool,
}

impl Report {
    fn new(node: u64, schedule: &Schedule, is_present: bool) -> Self {
        Self {
            id: format!("folder/{node}"),
            repository: schedule.repository.clone(),
            fingerprint: schedule.fingerprint.clone(),
            is_present,
        }
    }
}

/// The result of opening a folder, which is slow. It holds until the schedule or the folder's `config` changes.
struct Opened {
    fingerprint: String,
    config: Vec<u8>,
    is_present: bool,
}

/// The members, by what they have reported. All lists are empty if no reports are needed.
#[derive(Default)]
pub(super) struct Folder {
    /// Those that have it, the fittest first.
    holders: Vec<u64>,
    lacking: Vec<u64>,
    /// Those that respond and have no report: they are new.
    unknown: Vec<u64>,
    /// Some lack it, and none that may have it responds.
    pub(super) is_lost: bool,
}

/// The jobs of the schedule that a node runs.
#[derive(Clone, Copy)]
pub(super) enum Duty {
    /// Those of the groups that it leads.
    Led,
    All,
    Nothing,
}

impl Folder {
    /// The nodes that have the folder, if others lack it.
    pub(super) fn only_on(&self) -> &[u64] {
        if self.lacking.is_empty() { &[] } else { &self.holders }
    }

    /// `is_open` says whether `node` already uses the repository.
    pub(super) fn duty(&self, node: u64, is_open: bool) -> Duty {
        match self.only_on().first() {
            Some(holder) if *holder == node => Duty::All,
            Some(_) => Duty::Nothing,
            // Its jobs could report a failure just before the node with the folder is known.
            None if !is_open && !self.unknown.is_empty() && !self.holders.contains(&node) => Duty::Nothing,
            None => Duty::Led,
        }
    }
}

/// How this node reaches the repository.
pub(super) enum Route {
    Local(Repository),
    Through(u64),
}

/// Why nothing can use the folder of `schedule`, and the remedy.
pub(super) fn lost(schedule: &Schedule) -> String {
    format!(
        "no reachable node has the backup folder `{}`; start the node that has it, or schedule backups to another repository",
        schedule.repository
    )
}

impl LocalCluster {
    fn needs_reports(&self, schedule: &Schedule) -> bool {
        schedule.is_folder() && self.map.get().nodes.len() > 1
    }

    /// Whether `node` has the folder; `None` if it has not reported on this one.
    async fn reported(&self, node: u64, schedule: &Schedule) -> Result<Option<bool>, Failure> {
        let id = Report::new(node, schedule, false).id;
        let stored = self.store().glance::<Report>(STATES, &id).await?;
        let current = stored.filter(|report| *report == Report::new(node, schedule, report.is_present));
        Ok(current.map(|report| report.is_present))
    }

    pub(super) fn add_folder_report(
        &self,
        schedule: &Schedule,
        is_present: bool,
        changes: &mut Changes,
    ) -> Result<(), Failure> {
        let report = Report::new(self.peers.node, schedule, is_present);
        changes.put(STATES, &report.id, &report)
    }

    pub(super) async fn folder(&self, schedule: &Schedule) -> Result<Folder, Failure> {
        let mut folder = Folder::default();
        if !self.needs_reports(schedule) {
            return Ok(folder);
        }
        let (own, fitness) = (self.peers.node, self.map.fitness());
        let is_silent = |node: u64| node != own && fitness.is_silent(node);
        let nodes: Vec<u64> = self.map.get().nodes.keys().copied().collect();
        for node in nodes {
            match self.reported(node, schedule).await? {
                Some(true) => folder.holders.push(node),
                Some(false) => folder.lacking.push(node),
                None if is_silent(node) => {}
                None => folder.unknown.push(node),
            }
        }
        folder.holders.sort_by_cached_key(|&node| match node == own {
            true => (false, fitness.is_out_of_service()),
            false => (is_silent(node), !fitness.is_fit(node)),
        });
        folder.is_lost =
            !folder.lacking.is_empty() && folder.unknown.is_empty() && folder.holders.iter().copied().all(is_silent);
        Ok(folder)
    }

    /// The folder of a running schedule, if no reachable node has it.
    pub async fn lost_folder(&self) -> Result<Option<String>, Failure> {
        match self.store().glance::<Schedule>(SCHEDULE, SCHEDULE).await? {
            Some(schedule) if !schedule.paused => {
                let is_lost = self.folder(&schedule).await?.is_lost;
                Ok(is_lost.then_some(schedule.repository))
            }
            _ => Ok(None),
        }
    }

    /// Opens the repository, or else finds another node that has its folder.
    pub(super) async fn route(&self, schedule: &Schedule) -> Result<Route, Error> {
        let error = match schedule.open(&self.map).await {
            Ok(repository) => return Ok(Route::Local(repository)),
            Err(error) => error,
        };
        let holders = self.folder(schedule).await.map_err(super::failed)?.holders;
        let other = holders.into_iter().find(|node| *node != self.peers.node);
        other.map(Route::Through).ok_or(error)
    }

    /// Keeps this node's report current until `stop` is set.
    pub(super) async fn report_folder(&self, stop: watch::Receiver<bool>) {
        let (mut passes, mut opened) = (every(PROBE_INTERVAL, stop).cancel_on_stop(), None);
        loop {
            let pass = async {
                let error = self.probe_folder(&mut opened).await.err()?;
                Some(format!("failed to report whether this node has the backup folder: {error}"))
            };
            if !passes.step(Box::pin(pass)).await {
                return;
            }
        }
    }

    async fn probe_folder(&self, opened: &mut Option<Opened>) -> Result<(), Failure> {
        let schedule = self.store().glance::<Schedule>(SCHEDULE, SCHEDULE).await?;
        let Some(schedule) = schedule.filter(|one| self.needs_reports(one)) else {
            return Ok(());
        };
        let is_present = self.has_folder(&schedule, opened).await;
        if self.reported(self.peers.node, &schedule).await? != Some(is_present) {
            let mut changes = Changes::default();
            self.add_folder_report(&schedule, is_present, &mut changes)?;
            self.store().commit(changes).await?;
        }
        Ok(())
    }

    async fn has_folder(&self, schedule: &Schedule, opened: &mut Option<Opened>) -> bool {
        let Ok(config) = tokio::fs::read(Path::new(&schedule.repository).join("config")).await else {
            *opened = None;
            return false;
        };
        if let Some(last) = opened
            && last.fingerprint == schedule.fingerprint
            && last.config == config
        {
            return last.is_present;
        }
        let is_present = match schedule.open(&self.map).await {
            Ok(_) => true,
            Err(Error::NotFound(_) | Error::WrongPassword) => false,
            Err(_) => return false,
        };
        *opened = Some(Opened { fingerprint: schedule.fingerprint.clone(), config, is_present });
        is_present
    }
}
