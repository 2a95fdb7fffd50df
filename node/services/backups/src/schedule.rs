//! The stored backup schedule, and the state of each environment that it covers.

use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tonic::Status;
use yunbase_base::call::{Failure, KeyDirectory as _};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::secret_box::SecretBox;
use yunbase_files::BackupProgress;
use yunbase_repository::{CLUSTER, Error, Location, Repository, S3Key, is_later};

use super::{LocalCluster, failed};

/// The collection of the backup schedule, and its `_id`.
pub const SCHEDULE: &str = "backup_schedule";
/// A [`State`] for each environment.
pub(super) const STATES: &str = "backup_states";
const SECRETS_PLACE: &str = "backup:secrets";

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Schedule {
    #[serde(rename = "_id")]
    pub(super) id: String,
    pub(super) repository: String,
    /// Makes a node notice that its folder is not the one that the other nodes have.
    pub(super) fingerprint: String,
    pub(super) environments: Vec<String>,
    pub(super) every_s: u32,
    pub(super) keep_s: u32,
    pub(super) continuous: bool,
    pub(super) encrypted_secrets: String,
    pub(super) set_at_ms: i64,
    /// It was restored from another cluster, which may still use the repository. Setting it again resumes it.
    #[serde(default)]
    pub(super) paused: bool,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Secrets {
    pub(super) password: String,
    pub(super) s3_id: String,
    pub(super) s3_secret: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct State {
    #[serde(rename = "_id")]
    pub(super) env: String,
    /// The repository that the state refers to.
    pub(super) fingerprint: String,
    pub(super) until_ms: i64,
    pub(super) error: String,
    #[serde(default)]
    pub(super) timeline: String,
    /// The last time in the future that a backup was found to have, and when it was found; 0 if never.
    #[serde(default)]
    pub(super) ahead_ms: i64,
    #[serde(default)]
    pub(super) ahead_found_ms: i64,
    /// Content that the backup references and that has not been uploaded yet.
    #[serde(default)]
    pub(super) pending_bytes: u64,
    /// The last `until_ms` at which nothing was pending; 0 if there was none, or an earlier release reported the state.
    #[serde(default)]
    pub(super) complete_until_ms: i64,
    /// Since when its upload fails; 0 if it does not.
    #[serde(default)]
    pub(super) stuck_since_ms: i64,
    /// When the last full backup completed; 0 if an earlier release reported the state.
    #[serde(default)]
    pub(super) full_ms: i64,
}

impl Secrets {
    pub(super) fn encrypt(&self, map: &SharedMap) -> Result<String, Failure> {
        let text = serde_json::to_string(self).expect("strings are JSON");
        SecretBox::of_cluster(map.clone()).encrypt(CLUSTER_ENV, SECRETS_PLACE, &text)
    }

    pub(super) fn location(&self, address: &str) -> Location {
        let key = S3Key { id: self.s3_id.clone(), secret: self.s3_secret.clone(), token: None };
        Location { address: address.to_owned(), s3_key: Some(key).filter(|key| !key.id.is_empty()) }
    }
}

impl Schedule {
    pub(super) fn is_folder(&self) -> bool {
        !self.repository.contains("://")
    }

    pub(super) fn secrets(&self, map: &SharedMap) -> Result<Secrets, Status> {
        let secrets = SecretBox::of_cluster(map.clone());
        let text = secrets.decrypt(CLUSTER_ENV, SECRETS_PLACE, &self.encrypted_secrets);
        serde_json::from_str(&text.map_err(failed)?)
            .map_err(|_| Status::internal("the secrets of the backup schedule are malformed"))
    }

    pub(super) async fn open(&self, map: &SharedMap) -> Result<Repository, Error> {
        let secrets = self.secrets(map)?;
        let missing = || {
            Error::NotFound(format!(
                "this node does not find the scheduled repository at `{}`; check the mount or the bucket, or set the schedule again",
                self.repository
            ))
        };
        match Repository::open(&secrets.location(&self.repository), &secrets.password).await {
            Ok(repository) if repository.fingerprint() == self.fingerprint => Ok(repository),
            Ok(_) | Err(Error::NotFound(_)) => Err(missing()),
            Err(error) => Err(error),
        }
    }

    /// The environments that it covers and that exist.
    pub(super) fn covered(&self, map: &SharedMap) -> Vec<String> {
        let map = map.get();
        let mut all: Vec<String> = map.environments.keys().cloned().collect();
        match self.environments.is_empty() {
            true => all.push(CLUSTER.to_owned()),
            false => all.retain(|env| self.environments.contains(env)),
        }
        all
    }
}

impl BackupProgress for LocalCluster {
    fn has_stored(&self, at_ms: i64) -> BoxFuture<'_, bool> {
        Box::pin(async move { self.is_stored(at_ms).await.unwrap_or(false) })
    }
}

impl LocalCluster {
    pub(super) async fn schedule(&self) -> Result<Option<Schedule>, Failure> {
        let kept = self.store().kept_one(SCHEDULE, SCHEDULE).await?;
        Ok(kept.map(|kept| kept.record))
    }

    pub(super) async fn required_schedule(&self) -> Result<Schedule, Status> {
        let schedule = self.schedule().await.map_err(failed)?;
        schedule.ok_or_else(|| Status::not_found("there is no backup schedule; set one first"))
    }

    /// The time up to which the continuous backup has stored the changes of all its environments; `i64::MAX` if there is
    /// no such backup.
    pub async fn archived_until_ms(&self) -> Result<i64, Failure> {
        let mut until_ms = i64::MAX;
        let schedule = self.schedule().await?;
        if let Some(schedule) = schedule.filter(|one| one.continuous && !one.paused) {
            for env in schedule.covered(&self.map) {
                until_ms = until_ms.min(self.state(&schedule, &env).await?.until_ms);
            }
        }
        Ok(until_ms)
    }

    /// Whether the continuous backup, if there is one, has the changes of all environments up to `at_ms` with their files.
    async fn is_stored(&self, at_ms: i64) -> Result<bool, Failure> {
        if let Some(schedule) = self.schedule().await?.filter(|one| one.continuous && !one.paused) {
            for env in schedule.covered(&self.map).into_iter().filter(|env| env != CLUSTER) {
                let state = self.state(&schedule, &env).await?;
                // A busy environment may have pending files at every look.
                let until_ms = if state.pending_bytes == 0 { state.until_ms } else { state.complete_until_ms };
                if until_ms < at_ms || is_later(until_ms, now_ms()) {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// The state of `env`, unless it is that of another repository or of an earlier environment of that name.
    pub(super) async fn state(&self, schedule: &Schedule, env: &str) -> Result<State, Failure> {
        let created_ms = self.map.env_created_at_ms(env).unwrap_or(0);
        // After the clock was set back, the present environment's backups are dated before its creation too.
        let earlier = 1..if is_later(created_ms, now_ms()) { 0 } else { created_ms };
        let stored = self.store().glance::<State>(STATES, env).await?;
        let stored =
            stored.filter(|state| state.fingerprint == schedule.fingerprint && !earlier.contains(&state.until_ms));
        Ok(stored.unwrap_or_else(|| State {
            env: env.to_owned(),
            fingerprint: schedule.fingerprint.clone(),
            ..State::default()
        }))
    }
}
