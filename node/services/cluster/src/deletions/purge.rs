//! Frees deleted environments and abandoned restores, on the leader of group 0.

use std::sync::Arc;
use std::time::Duration;

use bson::doc;
use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_auth::operators::records::{OPERATORS, OperatorRecord};
use yunbase_base::call::{Failure, KeyDirectory as _};
use yunbase_base::clock::{Clock, now_ms};
use yunbase_base::cluster::aliases::{ALIASES, AliasRecord, PINNED_ALIASES, PinnedAlias};
use yunbase_base::cluster::lifecycle::{DELETED, DeletedEnv, Deletion, OpenRestore, RESTORES};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::records::{KEYS, KeyRecord, REVOKED_KEYS, RevokedKey};
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::identity::random_id;
use yunbase_base::leadership::Lead;
use yunbase_base::state::{self, Home};
use yunbase_base::system_store::{Changes, Scope, SystemStore, unexpected};
use yunbase_base::token_salt::{TOKEN_SALTS, TokenSalt};
use yunbase_consensus::GroupId;
use yunbase_docdb_core::limits::DROPPED_LIFE_MS;
use yunbase_docdb_core::manage::{self, Management, dropped_area, restore_area};
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_jobs::every;

const INTERVAL: Duration = Duration::from_millis(500);
/// Keys, and operators, that one commit changes. It keeps the commit within the limit of a transaction.
const REVOCATIONS_MAX: usize = 200;

/// The collections that an environment or an area had when it was read.
pub struct Contents {
    scope: Scope,
    created_until_ms: i64,
}

impl Contents {
    /// Lists the collections of the environment or area `name`.
    pub async fn of(store: &SystemStore, name: &str) -> Result<Self, Failure> {
        let scope = |env: &str| Scope { env: env.to_owned(), request_id: "purge".to_owned() };
        let mut parts = vec![name.to_owned()];
        if manage::owner_of(name).is_none() {
            parts.extend([dropped_area(name), restore_area(name)]);
        }
        let mut created_until_ms = i64::MIN;
        for part in parts {
            let listed = store.run(&scope(&part), Op::ListCollections).await?;
            let OpReply::Described { documents } = listed else {
                return Err(unexpected());
            };
            for created in documents.iter().flat_map(|one| one.get_datetime("createdAt")) {
                created_until_ms = created_until_ms.max(created.timestamp_millis());
            }
        }
        let scope = scope(name);
        Ok(Self { scope, created_until_ms })
    }

    /// Deletes them. Newer collections stay, so a delayed command cannot harm a successor of the same name.
    pub async fn erase(self, store: &SystemStore) -> Result<(), Failure> {
        let created_until_ms = self.created_until_ms;
        let erase = Management::Erase { created_until_ms }.into_op();
        store.run(&self.scope, erase).await.map(drop)
    }
}

/// The job.
pub struct Purger {
    /// The cluster's documents.
    pub store: ClusterStore,
    /// The documents of environments.
    pub documents: SystemStore,
    /// Lists what is due.
    pub map: SharedMap,
    /// Whether this node leads group 0.
    pub lead: Arc<dyn Lead>,
    /// The time by which retention ends.
    pub clock: Arc<dyn Clock>,
}

fn is_over(since_ms: i64, clock: &dyn Clock) -> bool {
    clock.now_unix_ms().saturating_sub(since_ms) > DROPPED_LIFE_MS
}

fn is_due(deleted: &DeletedEnv, clock: &dyn Clock) -> bool {
    match deleted.state {
        Deletion::Retained => is_over(deleted.deleted_at_ms, clock),
        Deletion::Purging => true,
        Deletion::Purged => false,
    }
}

impl Purger {
    /// Runs until `stop` is set.
    pub fn run(self, stop: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
        let passes = every(INTERVAL, stop).cancel_on_stop();
        Box::pin(async move { passes.run(|| self.pass()).await })
    }

    async fn pass(&self) -> Vec<String> {
        let mut errors = Vec::new();
        if !self.lead.leads_group(GroupId(0)) {
            return errors;
        }
        let lifecycle = self.map.lifecycle();
        for (env, deleted) in &lifecycle.deleted {
            if is_due(deleted, &*self.clock)
                && let Err(error) = self.purge(env).await
            {
                errors.push(format!("failed to purge deleted environment {env}: {error}"));
            }
        }
        for (env, restore) in &lifecycle.restores {
            if is_over(restore.began_at_ms, &*self.clock)
                && !restore.holds_name()
                && let Err(error) = self.abandon(env).await
            {
                errors.push(format!("failed to delete the abandoned restore of {env}: {error}"));
            }
        }
        errors
    }

    /// Takes the next step. The contents are read before the record, which proves that they are the deleted environment's.
    async fn purge(&self, env: &str) -> Result<(), Failure> {
        let contents = Contents::of(&self.documents, env).await?;
        let kept = self.store.kept_one::<DeletedEnv>(DELETED, env).await?;
        let Some(kept) = kept.filter(|kept| is_due(&kept.record, &*self.clock)) else {
            return Ok(());
        };
        let (mut changes, mut record) = (Changes::default(), kept.record.clone());
        changes.expect_id(DELETED, env, &kept);
        if record.state == Deletion::Retained {
            record.state = Deletion::Purging;
        } else {
            contents.erase(&self.documents).await?;
            if self.revoke_access(env, &mut changes).await? {
                return self.store.commit(changes).await.map(drop);
            }
            self.retire_names(env, &mut changes).await?;
            self.remove_attached(env, &mut changes).await?;
            record.state = Deletion::Purged;
            record.record.signing_keys.clear();
        }
        changes.put(DELETED, env, &record)?;
        if self.store.commit(changes).await? && record.state == Deletion::Purged {
            tracing::info!(env, "purged a deleted environment");
        }
        Ok(())
    }

    /// Revokes the keys of `env`, so that no restore brings them back, and removes the roles that operators have in it.
    /// Returns whether more remain for another commit.
    async fn revoke_access(&self, env: &str, changes: &mut Changes) -> Result<bool, Failure> {
        let keys = self.store.kept::<KeyRecord>(KEYS, doc! { "env": env }).await?;
        let filter = doc! { "grants.env": env };
        let operators = self.store.kept::<OperatorRecord>(OPERATORS, filter).await?;
        let has_more = keys.len().max(operators.len()) > REVOCATIONS_MAX;
        for key in keys.iter().take(REVOCATIONS_MAX) {
            let id = &key.record.id;
            changes.remove(KEYS, id);
            if key.record.expires_at_ms.is_none() {
                changes.put(REVOKED_KEYS, id, &RevokedKey { id: id.clone() })?;
            }
        }
        for kept in operators.into_iter().take(REVOCATIONS_MAX) {
            changes.expect(OPERATORS, &kept)?;
            let mut operator = kept.record;
            operator.grants.retain(|grant| grant.env.as_deref() != Some(env));
            operator.updated_at_ms = now_ms();
            changes.put(OPERATORS, &operator.name, &operator)?;
        }
        Ok(has_more)
    }

    /// Removes the documents of the cluster that belong to `env`.
    async fn remove_attached(&self, env: &str, changes: &mut Changes) -> Result<(), Failure> {
        // Keys are removed as they are revoked.
        for row in state::TABLE.iter().filter(|row| row.name != KEYS) {
            if let Home::Attached(field) = row.home {
                for kept in self.store.kept::<bson::Document>(row.name, doc! { field: env }).await? {
                    changes.remove(row.name, kept.record.get_str("_id").unwrap_or_default());
                }
            }
        }
        Ok(())
    }

    /// Keeps the apps and the signed tokens of `env` from reaching another environment.
    async fn retire_names(&self, env: &str, changes: &mut Changes) -> Result<(), Failure> {
        let mut names = vec![env.to_owned()];
        let aliases = self.store.kept::<AliasRecord>(ALIASES, doc! { "env": env });
        for kept in aliases.await? {
            let alias = kept.record.alias;
            if self.map.resolve_alias(&alias, None).as_deref() == Some(env) {
                names.push(alias);
            }
        }
        for alias in names {
            let env = env.to_owned();
            let pin = PinnedAlias { alias, env };
            changes.put(PINNED_ALIASES, &pin.alias, &pin)?;
        }
        let salt = TokenSalt { env: env.to_owned(), salt: random_id() };
        changes.put(TOKEN_SALTS, env, &salt)?;
        Ok(())
    }

    /// Takes the next step. Clearing the plan first keeps the restore from finishing with an emptied area.
    async fn abandon(&self, env: &str) -> Result<(), Failure> {
        let contents = Contents::of(&self.documents, &restore_area(env)).await?;
        let kept = self.store.kept_one::<OpenRestore>(RESTORES, env).await?;
        let Some(kept) = kept.filter(|kept| is_over(kept.record.began_at_ms, &*self.clock)) else {
            return Ok(());
        };
        let (mut changes, mut record) = (Changes::default(), kept.record.clone());
        changes.expect_id(RESTORES, env, &kept);
        if record.plan.is_empty() {
            contents.erase(&self.documents).await?;
            changes.remove(RESTORES, env);
        } else {
            record.plan.clear();
            changes.put(RESTORES, env, &record)?;
        }
        self.store.commit(changes).await.map(drop)
    }
}
