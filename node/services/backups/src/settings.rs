//! The parts of a backup that are stored in group 0. Secrets are in plain form here, because only the repository's password
//! may be needed to restore them.

use bson::doc;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use yunbase_auth::keys::was_revoked;
use yunbase_auth::operators::records::{OPERATORS, OperatorRecord};
use yunbase_base::call::{Failure, KeyDirectory as _, Retry};
use yunbase_base::cluster::records::{KEYS, KeyRecord, REVOKED_KEYS};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::policy::names::{APPSECRET, FILES_URL, OUTSIDE_CALLS, TRIGGERS};
use yunbase_base::policy::{POLICIES, Policy, PolicyRecord};
use yunbase_base::secret_box::SecretBox;
use yunbase_base::system_store::{Changes, raw};
use yunbase_repository::{CLUSTER, LostTimeline, restored_policy};

use super::LocalCluster;
use super::aliases::Precedence;
use super::carried::{Carried, Destination};

/// Stored in repositories as BSON, so a new field needs a default.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Settings {
    pub(super) cluster_id: String,
    /// Permanent keys: those of the environment, or those for all environments.
    keys: Vec<KeyRecord>,
    /// Format 6 stores them apart from `keys`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    read_only_keys: Vec<KeyRecord>,
    pub(super) policy: PolicyRecord,
    aliases: Vec<String>,
    /// Those of them that led to another environment. Releases up to 0.5.0 did not record it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    outranked: Option<Precedence>,
    /// Decrypts the secrets in the environment's documents.
    pub(super) secret_key: String,
    operators: Vec<OperatorRecord>,
    /// In the settings of the cluster: the environments that exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    environments: Option<Vec<String>>,
    /// The history of the environment; empty in backups of releases before feature level 3.
    #[serde(default)]
    origin: String,
    /// The other documents of the cluster that the table of state declares.
    #[serde(default)]
    documents: Carried,
    /// Never in a repository: a restore adds the timelines whose revocations the cluster must repeat.
    #[serde(default, skip_serializing)]
    lost_timelines: Vec<LostTimeline>,
}

fn invalid(message: String) -> Failure {
    Failure::new(ErrorCode::InvalidParam, message, Retry::Never)
}

impl Settings {
    /// `None` for no bytes, which the restore of one collection sends.
    pub(super) fn decode(bytes: &[u8]) -> Result<Option<Self>, Failure> {
        (!bytes.is_empty())
            .then(|| bson::deserialize_from_slice(bytes))
            .transpose()
            .map_err(|_| invalid("the settings of the backup are malformed".to_owned()))
    }
}

impl LocalCluster {
    pub(super) fn cluster_id(&self) -> String {
        let settings = self.map.get().settings.clone();
        settings.map(|one| one.cluster_id).unwrap_or_default()
    }

    pub(super) async fn export_settings(&self, env: &str, origin: String) -> Result<Bytes, Failure> {
        let map = self.map.get();
        let is_own = |key: &&KeyRecord| key.env.as_deref().unwrap_or(CLUSTER) == env && key.expires_at_ms.is_none();
        let mut keys: Vec<KeyRecord> = map.keys.values().filter(is_own).cloned().collect();
        keys.sort_by(|a, b| a.id.cmp(&b.id));
        let (read_only_keys, keys) = keys.into_iter().partition(|key| key.is_read_only);
        let mut settings = Settings {
            cluster_id: self.cluster_id(),
            keys,
            read_only_keys,
            origin,
            documents: self.export_carried(env).await?,
            ..Settings::default()
        };
        if env == CLUSTER {
            let operators = self.store().kept(OPERATORS, doc! {}).await?;
            settings.operators = operators.into_iter().map(|kept| kept.record).collect();
            settings.environments = Some(map.environments.keys().cloned().collect());
        } else {
            settings.policy = self.map.policy(env).unwrap_or_default().record(env);
            settings.aliases = self.map.aliases_of(env);
            settings.outranked = Some(self.outranked(env, &settings.aliases).await?);
            settings.secret_key = SecretBox::of_cluster(self.map.clone()).export_key(env)?;
        }
        Ok(raw(&settings)?.into_bytes().into())
    }

    /// Whether the backup is from the past of `env`. An older backup is taken to be if it is from this cluster.
    pub(super) async fn is_same_history(&self, env: &str, settings: &Settings) -> bool {
        settings.cluster_id == self.cluster_id()
            && (settings.origin.is_empty() || self.origin(env).await.is_ok_and(|now| now == settings.origin))
    }

    /// Whether `env` exists and has the encryption key of the backup, as its source does and whatever was restored from that.
    pub(super) fn descends_from(&self, env: &str, settings: &Settings) -> Result<bool, Failure> {
        Ok(self.map.has_env(env) && self.has_key_of(env, settings)?)
    }

    /// Whether `env`, which may be deleted, encrypts its secrets with the key of the backup.
    pub(super) fn has_key_of(&self, env: &str, settings: &Settings) -> Result<bool, Failure> {
        Ok(SecretBox::of_cluster(self.map.clone()).export_key(env)? == settings.secret_key)
    }

    /// Adds the keys that neither exist nor were revoked.
    async fn import_keys(&self, keys: Vec<KeyRecord>, changes: &mut Changes) -> Result<(), Failure> {
        let store = self.store();
        for key in keys {
            let exists = store.kept_one::<KeyRecord>(KEYS, &key.id).await?.is_some();
            if !exists && !was_revoked(&store, &key.id).await? {
                let key = key.encrypted(self.map.active_master_key());
                changes.add(KEYS, &key.id, &key)?;
            }
        }
        Ok(())
    }

    /// Adds the operators, keys and settings of another cluster. In the cluster that they came from, a missing one has been
    /// removed on purpose. Revocations hold in any cluster.
    pub(super) async fn import_cluster(&self, settings: Settings, changes: &mut Changes) -> Result<(), Failure> {
        let (store, is_own) = (self.store(), settings.cluster_id == self.cluster_id());
        Box::pin(self.revoke_lost(&settings.lost_timelines, changes)).await?;
        let revoked = settings.documents.get(REVOKED_KEYS).into_iter().flatten();
        let revoked: Vec<_> = revoked.filter_map(|key| key.get("_id").cloned()).collect();
        let mut imported = self.imported_from(&settings.cluster_id).await?;
        self.import_for_cluster(settings.documents, is_own, &mut imported).await?;
        for key in store.kept::<KeyRecord>(KEYS, doc! { "_id": { "$in": revoked } }).await? {
            changes.remove(KEYS, &key.record.id);
        }
        if is_own {
            return Ok(());
        }
        for operator in &settings.operators {
            let present = store.kept_one::<OperatorRecord>(OPERATORS, &operator.name);
            if imported.is_first(OPERATORS, &operator.name) && present.await?.is_none() {
                changes.add(OPERATORS, &operator.name, operator)?;
            }
        }
        imported.store(changes)?;
        self.import_keys([settings.keys, settings.read_only_keys].concat(), changes).await
    }

    /// Gives `env` the settings that `source` had. A new environment or a copy starts with its triggers paused; any other
    /// keeps its present switch. `created_at_ms` is given for an environment that the restore creates.
    pub(super) async fn import_settings(
        &self,
        (source, env): (&str, &str),
        created_at_ms: Option<i64>,
        settings: Settings,
        changes: &mut Changes,
    ) -> Result<(), Failure> {
        let (is_own, descends) = (settings.cluster_id == self.cluster_id(), self.descends_from(env, &settings)?);
        let is_same = self.is_same_history(env, &settings).await;
        let mut policy = restored_policy(settings.policy, source != env);
        let is_in_place = created_at_ms.is_none() && source == env;
        let present = self.store().kept_one::<PolicyRecord>(POLICIES, env).await?;
        // A pause that is set meanwhile must not be overwritten.
        match &present {
            Some(kept) => changes.expect_id(POLICIES, env, kept),
            None => changes.expect_none(POLICIES, env),
        }
        let present = Policy::from(present.map(|kept| kept.record).unwrap_or_default());
        if created_at_ms.is_none() {
            policy = policy.with_lists_of(&present);
            match present.allows(OUTSIDE_CALLS) {
                true => policy.unset(OUTSIDE_CALLS).map_err(invalid)?,
                false => policy.set(OUTSIDE_CALLS, present.value(OUTSIDE_CALLS)).map_err(invalid)?,
            }
        }
        // The environment gets the merchants and senders of another one. If it had them already, its owner has chosen.
        if source != env && !descends {
            policy.set(OUTSIDE_CALLS, "false").map_err(invalid)?;
        }
        match is_in_place && present.allows(TRIGGERS) {
            true => policy.unset(TRIGGERS).map_err(invalid)?,
            false => policy.set(TRIGGERS, "false").map_err(invalid)?,
        }
        // The AppSecret in the backup may have been revoked since, and a copy starts without administrator credentials.
        if source != env {
            policy.unset(APPSECRET).map_err(invalid)?;
        }
        // A CDN pulls from one cluster, perhaps for one name, and the host in the backup may have been given up since.
        if created_at_ms.is_none() || source != env {
            match present.files_url().filter(|_| created_at_ms.is_none()) {
                Some(url) => policy.set(FILES_URL, url).map_err(invalid)?,
                None => policy.unset(FILES_URL).map_err(invalid)?,
            }
        }
        changes.put(POLICIES, env, &policy.record(env))?;
        let was_purged = self.map.lifecycle().deleted.contains_key(env);
        // What it lacks was removed on purpose.
        if !(is_in_place && (is_same || (!is_own && descends))) {
            let destination = Destination {
                env,
                source,
                identity: created_at_ms.map_or_else(|| self.map.env_identity(env), |at_ms| format!("{env}/{at_ms}")),
                is_successor: source == env && !was_purged && !(is_own && is_in_place),
            };
            self.import_for_environment(settings.documents, &destination, changes).await?;
        }
        if is_in_place && is_own {
            return Ok(());
        }

        // The old name stays in file ids and in code.
        let mut aliases = settings.aliases;
        aliases.push(source.to_owned());
        let outranked = settings.outranked.filter(|_| source == env && !is_own);
        self.import_aliases(env, aliases, &outranked.unwrap_or_default(), changes).await?;
        // A key belongs to one environment, so a copy gets none. A purge ends the keys for good.
        if source == env && !was_purged {
            self.import_keys([settings.keys, settings.read_only_keys].concat(), changes).await?;
        }
        Ok(())
    }
}
