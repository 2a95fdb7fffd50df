//! Bootstraps a cluster: its collections, its settings, its first member, and the objects that its configuration requests.
//!
//! Every step is idempotent, so the next start completes a bootstrap that a crash interrupted.

use yunbase_base::audit::record::Entry;
use yunbase_base::call::Failure;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::records::{ENVIRONMENTS, EnvRecord, KEYS, KeyRecord};
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::collections::check_env_name;
use yunbase_base::system_store::Changes;

/// Creates an environment unless it exists; says whether it did and where the environment lives. An entry of the audit log
/// becomes part of the commit that creates it.
pub async fn ensure_env(
    store: &ClusterStore,
    map: &SharedMap,
    name: &str,
    now_ms: i64,
    entry: Option<Entry>,
) -> Result<(bool, u32), Failure> {
    check_env_name(name)?;
    if let Some(present) = store
        .find::<EnvRecord>(ENVIRONMENTS, bson::doc! { "_id": name })
        .await?
        .into_iter()
        .next()
    {
        return Ok((false, u32::try_from(present.group).unwrap_or(0)));
    }
    let group = map.get().emptiest_group().0;
    let record = EnvRecord {
        name: name.to_owned(),
        group: i64::from(group),
        created_at_ms: now_ms,
        signing_keys: Vec::new(),
    };
    let mut changes = Changes::default();
    changes.add(ENVIRONMENTS, name, &record)?;
    if let Some(entry) = entry {
        changes.tell(entry);
    }
    let created = store.commit(changes).await?;
    Ok((created, group))
}

/// Creates a key unless one with its public half exists.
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
    };
    store.insert(KEYS, &record).await.map(drop)
}
