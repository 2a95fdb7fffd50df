//! Turns on the master key in a cluster that was created without one, and stops a node that has the wrong key.
//!
//! Encryption begins only when every member has reported the same key, so nodes can be given the key one at a time.

use std::sync::Arc;
use std::time::Duration;

use bson::doc;
use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_base::call::{Failure, ReadLevel};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::records::{KEYS, KeyRecord, SETTINGS, SETTINGS_ID, SettingsRecord};
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::leadership::Lead;
use yunbase_base::master_key::{MasterKey, is_encrypted};
use yunbase_base::system_store::Changes;
use yunbase_consensus::GroupId;
use yunbase_jobs::every;

use super::node_report::{NodeReport, reports_of};

const INTERVAL: Duration = Duration::from_secs(2);

/// Runs until `stop` is set. Reports through `failed` that this node cannot decrypt the cluster's secrets.
pub fn run(
    store: ClusterStore,
    map: SharedMap,
    lead: Arc<dyn Lead>,
    failed: watch::Sender<Option<String>>,
    stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut errors = map.watch_master_key_error();
        let pass = || async {
            let key = map.master_key().filter(|_| lead.leads_group(GroupId(0)))?;
            let error = encrypt(&store, &map, key).await.err()?;
            Some(format!("failed to encrypt the cluster's secrets: {error}"))
        };
        tokio::select! {
            Ok(error) = errors.wait_for(Option::is_some) => {
                failed.send_replace(error.map(|error| error.to_string()));
            }
            () = every(INTERVAL, stop).cancel_on_stop().run(pass) => {}
        }
    })
}

async fn encrypt(store: &ClusterStore, map: &SharedMap, key: &MasterKey) -> Result<(), Failure> {
    let mut changes = Changes::default();
    if map.active_master_key().is_some() {
        // A node that has not yet seen the beginning of encryption may store a key at any time.
        let plain = doc! { "secret": { "$not": { "$regex": "^encrypted:" } } };
        // A stale record fails its commit, and the next pass finds one that the replica lacks.
        for kept in store.kept_at::<KeyRecord>(ReadLevel::Stale, KEYS, plain).await? {
            let record = kept.record.clone().encrypted(Some(key));
            let mut changes = Changes::default();
            changes.expect_id(KEYS, &record.id, &kept);
            changes.put(KEYS, &record.id, &record)?;
            store.commit(changes).await?;
        }
        return Ok(());
    }
    // Read before the members: a node that joins afterwards changes the settings, and the commit fails.
    let kept = store.kept_one::<SettingsRecord>(SETTINGS, SETTINGS_ID).await?;
    let Some(kept) = kept.filter(|kept| !is_encrypted(&kept.record.authority_key)) else {
        return Ok(());
    };
    let known = map.get();
    let reports = reports_of(store, known.nodes.keys()).await?;
    let has_key = |report: &NodeReport| report.master_key.as_deref() == Some(key.fingerprint());
    if !known.nodes.keys().all(|node| reports.get(node).is_some_and(has_key)) {
        return Ok(());
    }
    changes.expect_id(SETTINGS, SETTINGS_ID, &kept);
    changes.put(SETTINGS, SETTINGS_ID, &kept.record.clone().encrypted(Some(key)))?;
    if store.commit(changes).await? {
        tracing::info!("all nodes have the master key; the cluster's secrets are now encrypted");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use yunbase_base::cluster::records::{CLUSTER_ENV, NODES, NodeRecord};
    use yunbase_base::testing::Fixture;

    use super::*;
    use crate::founding::ensure_key;

    #[tokio::test]
    async fn secrets_are_encrypted_only_when_every_member_has_the_key() {
        let key = MasterKey::derive(&[b'k'; 32]).unwrap();
        let fixture = Fixture::with_map(SharedMap::with_master_key(Some(key.clone())));
        let (store, map) = (ClusterStore::new(fixture.clone(), INTERVAL), fixture.map());
        let settings = SettingsRecord {
            id: SETTINGS_ID.into(),
            cluster_id: "c".into(),
            groups: 1,
            replicas: 1,
            next_node_id: 3,
            join_secret: "plain-join".into(),
            authority_certificate: String::new(),
            authority_key: "plain-authority".into(),
        };
        store.insert(SETTINGS, &settings).await.unwrap();
        ensure_key(&store, "AKID1", "plain-key", None, 0).await.unwrap();
        for id in [1_i64, 2] {
            let node = doc! { "_id": id, "disk_id": "", "peer_address": "", "http_address": "", "zone": "", "joined_at_ms": 0_i64 };
            let node: NodeRecord = bson::deserialize_from_document(node).unwrap();
            store.insert(NODES, &node).await.unwrap();
        }
        for (node, fingerprint, plain) in [(1, key.fingerprint(), 3), (2, "other", 3), (2, key.fingerprint(), 0)] {
            let report = NodeReport { node, master_key: Some(fingerprint.to_owned()), ..NodeReport::default() };
            report.store(&store).await.unwrap();
            for _ in 0..2 {
                encrypt(&store, &map, &key).await.unwrap();
            }
            let stored = [SETTINGS, KEYS].map(|name| fixture.documents(CLUSTER_ENV, name));
            assert_eq!(format!("{stored:?}").matches("plain-").count(), plain);
            assert!(map.get().settings == Some(settings.clone()));
            assert_eq!(map.get().keys["AKID1"].secret, "plain-key");
        }
    }
}
