//! Plans the restore of all environments that existed at a moment.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::Deserialize;
use yunbase_base::policy::names::TRIGGERS;
use yunbase_base::policy::{Policy, PolicyRecord};
use yunbase_server_proto::RunRestoreRequest;

use super::losses::Losses;
use super::notes::Settings;
use super::{Restore, names, settings_at};
use crate::chain::Chain;
use crate::cluster::{CLUSTER, Cluster, Retrying};
use crate::error::{Error, Result};
use crate::inventory::Inventory;
use crate::repository::Repository;
use crate::timeline;

/// The restores of a whole cluster.
#[derive(Default)]
pub struct Everything {
    /// One for each environment, after the one for the operators and keys.
    pub restores: Vec<Restore>,
    /// The environments that are left out on purpose, with the reason.
    pub skipped: Vec<(String, &'static str)>,
    /// The environments that existed, and of which the repository has no complete backup.
    pub missing: Vec<String>,
}

/// A schedule records the creation or deletion of an environment at most this much later.
const ROSTER_DELAY_MS: i64 = 10_000;

impl Restore {
    /// Whether the environment ran its timers and triggers at the restored moment. A new one starts with them paused.
    pub fn had_triggers(&self) -> bool {
        self.allowed(TRIGGERS)
    }

    /// Whether the switch `setting` of the environment's policy was on at the restored moment.
    pub fn allowed(&self, setting: &str) -> bool {
        #[derive(Deserialize)]
        struct WithPolicy {
            policy: PolicyRecord,
        }
        let stored = bson::deserialize_from_slice::<WithPolicy>(&self.settings);
        self.chain.env != CLUSTER && stored.is_ok_and(|one| Policy::from(one.policy).allows(setting))
    }
}

/// The environments that a cluster certainly had at a moment.
struct Roster {
    cluster: String,
    at_ms: i64,
    names: Vec<String>,
}

impl Roster {
    /// `None` unless `restore` is that of [`CLUSTER`], from a backup that lists the environments.
    async fn of(restore: &Restore) -> Result<Option<Self>> {
        let Some(mut names) = Settings::decode(&restore.settings).environments else {
            return Ok(None);
        };
        let at_ms = restore.plan.at_ms;
        let later = settings_at(&restore.chain, at_ms + ROSTER_DELAY_MS, &Losses::new(true)).await?;
        let later = Settings::decode(&later).environments.unwrap_or_default();
        names.retain(|name| later.contains(name));
        let cluster = restore.chain.cluster().to_owned();
        Ok(Some(Self { cluster, at_ms, names }))
    }
}

/// Whether the environment that has these backups existed at the moment.
fn existed(env: &str, chains: &[Chain], at_ms: Option<i64>, roster: Option<&Roster>) -> bool {
    let periods = || chains.iter().map(|chain| chain.head.from_ms..=chain.head.until_ms);
    match (roster, at_ms) {
        (Some(roster), _) if roster.names.iter().any(|name| name == env) => true,
        (Some(roster), None) => periods().any(|period| *period.start() > roster.at_ms),
        (Some(_), Some(at_ms)) => periods().any(|period| period.contains(&at_ms)),
        (None, Some(at_ms)) => {
            periods().any(|period| *period.start() <= at_ms) && periods().any(|period| *period.end() >= at_ms)
        }
        (None, None) => true,
    }
}

/// Fails if `env` is absent from the list of `cluster` only because it belongs to another one.
fn check_same_cluster(env: &str, chains: &[Chain], cluster: &str) -> Result<()> {
    match chains.last() {
        Some(last) if chains.iter().all(|chain| chain.cluster() != cluster) => Err(Error::Unsafe(format!(
            "the repository has several histories: that of cluster {cluster}, and environment `{env}` of cluster {}; choose one with --cluster",
            last.cluster()
        ))),
        _ => Ok(()),
    }
}

impl Everything {
    /// Prepares `request` for each environment. Each of `timelines` applies to the environment that has it.
    pub async fn prepare(
        repository: &Repository,
        cluster: Arc<dyn Cluster>,
        request: &RunRestoreRequest,
        timelines: &[String],
    ) -> Result<Self> {
        let at_ms = request.restore.as_ref().map(|one| one.at_ms).filter(|at_ms| *at_ms != 0);
        let mut stored = repository.environments().await?;
        stored.sort_by_key(|env| env != CLUSTER);
        let mut unused: BTreeSet<&String> = timelines.iter().collect();
        let (mut everything, mut roster) = (Self::default(), None);
        for env in &stored {
            let Inventory { mut chains, broken, .. } = Inventory::read(repository, env).await?;
            chains.retain(|chain| request.cluster.is_empty() || request.cluster == chain.cluster());
            let mut request = request.clone();
            request.restore.get_or_insert_default().env.clone_from(env);
            request.timeline = chains.iter().map(Chain::timeline).find(|one| unused.remove(one)).unwrap_or_default();
            if chains.is_empty() && broken.is_empty() {
                continue;
            }
            everything.missing.retain(|missing| missing != env);
            let live = Retrying(cluster.clone()).history(env, &[]).await?;
            let is_lost = at_ms.is_none() && chains.iter().any(|chain| timeline::is_lost(chain, &live));
            let (is_wanted, deletion) = (env == CLUSTER || is_lost || !request.timeline.is_empty(), live.deletion);
            let reason = if !is_wanted && !existed(env, &chains, at_ms, roster.as_ref()) {
                match &roster {
                    Some(Roster { cluster, .. }) if at_ms.is_none() => {
                        if timelines.is_empty() {
                            check_same_cluster(env, &chains, cluster)?;
                        }
                        "it did not exist at the last backup of the cluster, or was deleted; `yunbase backup restore --env NAME` restores it"
                    }
                    Some(_) => "it did not exist at that moment",
                    None => "its backups do not include that moment",
                }
            } else if deletion == "retained" {
                "it is deleted in this cluster; `yunbase env restore` brings it back"
            } else if deletion == "purged" && at_ms.is_none() {
                "it was purged from this cluster; `yunbase backup restore --env NAME` restores it"
            } else {
                let restore = match Restore::prepare(repository, cluster.clone(), &request).await {
                    Err(Error::NotFound(_) | Error::Damaged { .. }) if request.skips_damaged => {
                        everything.missing.push(env.clone());
                        continue;
                    }
                    restore => restore?,
                };
                if let Some(found) = Roster::of(&restore).await? {
                    everything.missing.clone_from(&found.names);
                    roster = Some(found);
                }
                everything.restores.push(restore);
                continue;
            };
            everything.skipped.push((env.clone(), reason));
        }
        names::note_unrecorded_precedence(&mut everything.restores);
        // These may revoke the caller's own access, so they wait for the restore of the cluster, which runs last.
        if let [first, others @ ..] = everything.restores.as_mut_slice()
            && first.chain.env == CLUSTER
        {
            for lost in others.iter_mut().filter_map(|other| other.lost.of_cluster.take()) {
                first.lost.of_cluster = Some(lost);
            }
        }
        match unused.first() {
            None => Ok(everything),
            Some(timeline) => Err(Error::NotFound(format!(
                "timeline `{timeline}` is unknown, or is the second one named for its environment; `yunbase backup list` shows the timelines"
            ))),
        }
    }
}
