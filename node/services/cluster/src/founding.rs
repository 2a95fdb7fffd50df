//! Bootstraps a cluster: its collections, its settings, its first member, and the objects that its configuration requests.
//!
//! Every step is idempotent, so the next start completes a bootstrap that a crash interrupted.

use yunbase_auth::keys;
use yunbase_base::audit::record::Entry;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::cluster::aliases::{ALIASES, AliasRecord, PINNED_ALIASES, PinnedAlias};
use yunbase_base::cluster::layout::{MOVES, MoveRecord, MoveState};
use yunbase_base::cluster::lifecycle::{DELETED, DeletedEnv, Deletion, OpenRestore, RESTORES};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::records::{ENVIRONMENTS, EnvRecord, KEYS, KeyRecord, SETTINGS, SETTINGS_ID, SettingsRecord};
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::collections::check_env_name;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::master_key::{is_encrypted, key_place};
use yunbase_base::policy::{POLICIES, Policy, Preset};
use yunbase_base::system_store::Changes;

/// Creates an environment unless it exists; returns whether it was created, and its group. Its policy and the audit entry
/// are written in the same commit, so it is never served without a policy.
pub async fn ensure_env(
    store: &ClusterStore,
    map: &SharedMap,
    name: &str,
    preset: Preset,
    now_ms: i64,
    entry: Option<Entry>,
) -> Result<(bool, u32), Failure> {
    check_env_name(name)?;
    if let Some(present) = store.find::<EnvRecord>(ENVIRONMENTS, bson::doc! { "_id": name }).await?.into_iter().next() {
        return Ok((false, u32::try_from(present.group).unwrap_or(0)));
    }
    let mut changes = Changes::default();
    if let Some(open) = store.kept_one::<OpenRestore>(RESTORES, name).await? {
        if open.record.holds_name() {
            let message =
                format!("the name `{name}` has the data of a restore that has not completed; run the restore again");
            return Err(Failure::new(ErrorCode::ObjectAlreadyExist, message, Retry::Never));
        }
        changes.expect_id(RESTORES, name, &open);
    }
    let group = claim_name(store, map, name, &mut changes).await?;
    let record =
        EnvRecord { name: name.to_owned(), group: i64::from(group), created_at_ms: now_ms, signing_keys: Vec::new() };
    changes.add(ENVIRONMENTS, name, &record)?;
    changes.put(POLICIES, name, &Policy::new(preset).record(name))?;
    changes.remove(DELETED, name);
    if let Some(entry) = entry {
        changes.tell(entry);
    }
    let created = store.commit(changes).await?;
    Ok((created, group))
}

/// Refuses the name of a new environment if apps reach another one by it, because the new one would take them over.
pub(crate) async fn check_no_alias(store: &ClusterStore, name: &str) -> Result<(), Failure> {
    let holders = store.kept::<AliasRecord>(ALIASES, bson::doc! { "alias": name }).await?;
    // An environment comes before the aliases of its name, also while it is deleted.
    if holders.is_empty()
        || store.kept_one::<EnvRecord>(ENVIRONMENTS, name).await?.is_some()
        || store.kept_one::<DeletedEnv>(DELETED, name).await?.is_some_and(|kept| kept.record.state != Deletion::Purged)
    {
        return Ok(());
    }
    let pin = store.kept_one::<PinnedAlias>(PINNED_ALIASES, name).await?;
    let reached = holders
        .iter()
        .map(|kept| &kept.record)
        .filter(|holder| pin.as_ref().is_none_or(|pin| pin.record.env == holder.env))
        .min_by_key(|holder| holder.added_at_ms);
    let Some(AliasRecord { env, .. }) = reached else {
        return Ok(());
    };
    let message = format!(
        "`{name}` is an alias of environment `{env}`; choose another name, or first run `yunbase env alias remove {name} --env {env}`"
    );
    Err(Failure::new(ErrorCode::NameExists, message, Retry::Never))
}

/// Chooses the group for a new environment, and makes `changes` depend on its name being free.
pub async fn claim_name(
    store: &ClusterStore,
    map: &SharedMap,
    name: &str,
    changes: &mut Changes,
) -> Result<u32, Failure> {
    match store.kept_one::<DeletedEnv>(DELETED, name).await? {
        None => changes.expect_none(DELETED, name),
        Some(kept) if kept.record.state == Deletion::Purged => {
            changes.expect_id(DELETED, name, &kept);
        }
        Some(_) => {
            let message = format!(
                "the name `{name}` belongs to a deleted environment; run `yunbase env restore {name}` or `yunbase env purge {name} --yes`"
            );
            return Err(Failure::new(ErrorCode::ObjectAlreadyExist, message, Retry::Never));
        }
    }
    // An unfinished restore has already written to a group.
    let restore = store.kept_one::<OpenRestore>(RESTORES, name).await?;
    if let Some(kept) = restore {
        return Ok(kept.record.group);
    }
    // Other groups may refuse the name of an environment that has moved.
    let (map, lifecycle) = (map.get(), map.lifecycle());
    Ok(match store.kept_one::<MoveRecord>(MOVES, name).await? {
        Some(kept) if kept.record.state == MoveState::Done => kept.record.to,
        Some(kept) => kept.record.from,
        None => map.emptiest_of(lifecycle.layout.group_count(&map)).0,
    })
}

/// Creates a key unless one with its id exists.
pub async fn ensure_key(
    store: &ClusterStore,
    id: &str,
    secret: &str,
    env: Option<String>,
    now_ms: i64,
) -> Result<(), Failure> {
    let record = KeyRecord {
        id: id.to_owned(),
        secret: secret.to_owned(),
        env,
        created_at_ms: now_ms,
        session_token: None,
        expires_at_ms: None,
        is_read_only: false,
    };
    store.insert(KEYS, &record).await.map(drop)
}

/// Creates the key that a node's configuration names, unless it exists or was revoked. Returns `false` if it was revoked.
pub async fn ensure_bootstrap_key(
    store: &ClusterStore,
    map: &SharedMap,
    (id, secret): (&str, &str),
    now_ms: i64,
) -> Result<bool, Failure> {
    if store.kept_one::<KeyRecord>(KEYS, id).await?.is_some() {
        return Ok(true);
    }
    if keys::was_revoked(store, id).await? {
        return Ok(false);
    }
    // This node's map may not show yet that a new cluster uses a master key.
    let settings = store.kept_one::<SettingsRecord>(SETTINGS, SETTINGS_ID);
    let encrypts = settings.await?.is_some_and(|kept| is_encrypted(&kept.record.authority_key));
    let secret = match map.master_key().filter(|_| encrypts) {
        Some(key) => key.encrypt(&key_place(id), secret),
        None => secret.to_owned(),
    };
    ensure_key(store, id, &secret, None, now_ms).await?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use yunbase_auth::audit::Audit;
    use yunbase_base::audit::record::Origin;
    use yunbase_base::cluster::records::REVOKED_KEYS;
    use yunbase_base::testing::Fixture;

    use super::*;

    #[tokio::test]
    async fn a_new_environment_has_its_policy_from_the_start_and_an_existing_one_keeps_it() {
        let fixture = Fixture::new();
        let (store, map) = (ClusterStore::new(fixture.clone(), Duration::from_secs(5)), fixture.map());
        for (preset, is_created) in [(Preset::Production, true), (Preset::Open, false)] {
            assert_eq!(ensure_env(&store, &map, "shop", preset, 0, None).await.unwrap().0, is_created);
            assert_eq!(*map.policy("shop").unwrap(), Policy::new(Preset::Production));
        }
    }

    #[tokio::test]
    async fn a_revoked_bootstrap_key_is_not_created_again() {
        let fixture = Fixture::new();
        let store = ClusterStore::new(fixture.clone(), Duration::from_secs(5));
        let audit = Arc::new(Audit::new(fixture.clone(), fixture.clone()));
        let map = fixture.map();
        let start = || ensure_bootstrap_key(&store, &map, ("AKIDfirst", "secret"), 0);
        assert!(start().await.unwrap() && map.get().keys.contains_key("AKIDfirst"));
        let revoked = keys::delete(&store, &audit, &Origin::default(), "AKIDfirst").await;
        assert!(revoked.unwrap());
        assert!(!start().await.unwrap());
        // As release 0.1.0 left it: with the entry in the audit log alone.
        assert!(store.remove(REVOKED_KEYS, "AKIDfirst").await.unwrap());
        assert!(!start().await.unwrap() && map.get().keys.is_empty());
    }
}
