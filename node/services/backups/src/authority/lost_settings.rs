//! The step of a reconciliation that changes the present settings as a lost timeline has changed them.

use bson::{Document, doc};
use serde::Deserialize;
use yunbase_auth::new_signing_key;
use yunbase_auth::records::{KEYS, SigningKeyRecord};
use yunbase_base::call::{Failure, Retry, malformed};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::records::ENVIRONMENTS;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::policy::{POLICIES, Policy, PolicyRecord};
use yunbase_base::state;
use yunbase_base::system_store::{Changes, Scope, raw};
use yunbase_repository::{CLUSTER, LOST_SETTING_PREFIX, LostSetting};

use super::{PAGE_DOCUMENTS, Reconciliation, text};
use crate::scope;

fn overtaken() -> Failure {
    Failure::new(ErrorCode::Unavailable, "a setting was changed during the restore; retry", Retry::Safe)
}

impl Reconciliation<'_> {
    /// Handles one page, and returns where the next begins.
    pub(super) async fn follow_lost_settings(&self, after: Vec<u8>) -> Result<Vec<u8>, Failure> {
        #[derive(Deserialize)]
        struct Note {
            setting: LostSetting,
        }
        let page = self.read_marker::<Note>(LOST_SETTING_PREFIX, after).await?;
        for Note { setting } in page.records {
            match setting {
                LostSetting::Document { collection, present, replacement } => {
                    Box::pin(self.replace_setting(&collection, &present, replacement.as_ref())).await?;
                }
                LostSetting::Policy(lost) => Box::pin(self.revoke_in_policy(lost)).await?,
                LostSetting::SigningKeys(until_ms) => Box::pin(self.withdraw_signing_keys(until_ms)).await?,
            }
        }
        Ok(page.next)
    }

    async fn commit_setting(&self, home: &Scope, changes: Changes) -> Result<(), Failure> {
        self.cluster.documents().commit(home, changes).await?.then_some(()).ok_or_else(overtaken)
    }

    async fn replace_setting(
        &self,
        collection: &str,
        seen: &Document,
        replacement: Option<&Document>,
    ) -> Result<(), Failure> {
        let (env, id) = (self.area.env.as_str(), text(seen, "_id"));
        let is_attached = state::find(CLUSTER, collection).is_some_and(state::State::follows_lost_timeline);
        let home = scope(if is_attached { CLUSTER } else { env });
        let present = self.cluster.documents().get::<Document>(&home, collection, id).await?;
        let Some(present) = present.filter(|kept| kept.record == *seen) else {
            return Ok(());
        };
        let mut changes = Changes::default();
        changes.expect_id(collection, id, &present);
        match replacement {
            Some(replacement) => changes.put(collection, id, replacement)?,
            None => changes.remove(collection, id),
        }
        self.commit_setting(&home, changes).await
    }

    async fn revoke_in_policy(&self, lost: PolicyRecord) -> Result<(), Failure> {
        let (env, mut changes) = (&self.area.env, Changes::default());
        let stored = self.cluster.store().kept_one::<PolicyRecord>(POLICIES, env).await?;
        match &stored {
            Some(kept) => changes.expect_id(POLICIES, env, kept),
            None => changes.expect_none(POLICIES, env),
        }
        let present = Policy::from(stored.map(|kept| kept.record).unwrap_or_default());
        let policy = present.clone().with_revocations_of(&Policy::from(lost), &self.policy);
        if policy.overrides() != present.overrides() {
            changes.put(POLICIES, env, &policy.record(env))?;
            self.commit_setting(&scope(CLUSTER), changes).await?;
            // Later steps read the lists of callers from the map.
            self.cluster.catch_up().await;
        }
        Ok(())
    }

    /// The older records are removed last, so that a repetition completes the work.
    async fn withdraw_signing_keys(&self, until_ms: i64) -> Result<(), Failure> {
        let (store, env) = (self.cluster.documents(), self.area.env.as_str());
        let present = scope(env);
        let keys = store.page::<SigningKeyRecord>(&present, KEYS, doc! {}, &[], Vec::new(), PAGE_DOCUMENTS).await?;
        if keys.records.iter().all(|key| key.active_from_ms > until_ms) {
            return Ok(());
        }
        // Nodes cache private keys by number, so a number is never used again.
        let number = keys.records.iter().map(|key| key.number).max().unwrap_or(0) + 1;
        let key = new_signing_key(&self.cluster.map, env, number, now_ms())
            .map_err(|error| Failure::new(ErrorCode::SysErr, error.message, Retry::Safe))?;
        if !store.insert(&present, KEYS, &key).await? {
            return Err(overtaken());
        }
        // Without a published key, nodes would accept the tokens that the restored sessions know.
        let published = bson::serialize_to_document(&key.public_half()).map_err(malformed)?;
        let update = (raw(&doc! { "_id": env })?, raw(&doc! { "$set": { "signing_keys": [published] } })?);
        store.change(&scope(CLUSTER), ENVIRONMENTS, update, false).await?;
        self.cluster.catch_up().await;
        store.remove_all(&present, KEYS, doc! { "number": { "$lt": number } }).await
    }
}
