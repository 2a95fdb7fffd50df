//! Access token signing keys: creation, publication, rotation and withdrawal.
//!
//! The private key is a document in the environment. The public key is in the cluster map, which every node follows, so
//! tokens are verified locally and a withdrawal takes effect at its commit. A private key is cached by its id, but used
//! only while the map lists it. A successor is published some minutes before it starts signing.

use std::sync::Arc;

use bson::doc;
use moka::sync::Cache;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::records::{CLUSTER_ENV, ENVIRONMENTS, PublishedKey};
use yunbase_base::master_key::is_encrypted;
use yunbase_docdb_core::op::{Op, OpReply, UpdateOp};

use crate::Auth;
use crate::error::{AuthError, AuthResult, Reason};
use crate::jws::SigningKey;
use crate::records::{KEYS, SigningKeyRecord};
use crate::store::{PAGE_MAX, Scope, Search, raw, unexpected};

/// Nodes that make the first key at the same time draw the same number; one of them wins each round.
const ROUNDS_MAX: usize = 8;

/// Private keys by environment and id.
pub(super) struct SigningKeys(Cache<(String, String), Arc<SigningKey>>);

impl SigningKeys {
    pub(super) fn new(entries_max: u64) -> Self {
        Self(Cache::new(entries_max))
    }
}

impl Auth {
    /// The key that signs now; makes the environment's first one, and a successor for one that has grown old.
    pub(super) async fn signing_key(&self, scope: &Scope) -> AuthResult<Arc<SigningKey>> {
        let published = self.published_keys(&scope.env);
        let Some(current) = current(&published, scope.now_ms) else {
            let first = self.add_signing_key(scope, scope.now_ms, true).await?;
            return self.private_key(scope, &first).await;
        };
        let newest = published.last().unwrap_or(current);
        let due = newest.active_from_ms + self.limits.signing_key_ms - self.limits.signing_key_lead_ms;
        if scope.now_ms >= due {
            let from = scope.now_ms + self.limits.signing_key_lead_ms;
            // The present key continues to sign, so a sign-in does not fail for this.
            if let Err(error) = self.succeed(scope, current, from).await {
                tracing::warn!(env = scope.env, %error, "failed to create a new signing key");
            }
        }
        self.private_key(scope, &current.kid).await
    }

    /// Withdraws all keys, after making a new one that signs at once; answers its id. Tokens that are out are refused
    /// from then on, and clients fetch new ones with their refresh tokens.
    pub async fn rotate_signing_key(&self, scope: &Scope) -> AuthResult<String> {
        let kid = self.add_signing_key(scope, scope.now_ms, false).await?;
        let keep = doc! { "$ne": &kid };
        self.store.remove(scope, KEYS, doc! { "_id": &keep }, true).await?;
        self.publish(scope, doc! { "$pull": { "signing_keys": { "kid": keep } } }, doc! {}).await?;
        Ok(kid)
    }

    /// The environment's keys as this node knows them, oldest first.
    pub(super) fn published_keys(&self, env: &str) -> Arc<[PublishedKey]> {
        let map = self.map.get();
        map.signing_keys.get(env).cloned().unwrap_or_else(|| Arc::from([]))
    }

    /// Adds a successor and removes keys that no valid token is signed with.
    async fn succeed(&self, scope: &Scope, current: &PublishedKey, active_from_ms: i64) -> AuthResult<()> {
        self.add_signing_key(scope, active_from_ms, true).await?;
        let last_use = current.active_from_ms + self.limits.access_token_ms;
        if scope.now_ms > last_use + self.limits.clock_skew_ms {
            let older = doc! { "number": { "$lt": current.number } };
            self.store.remove(scope, KEYS, older.clone(), true).await?;
            self.publish(scope, doc! { "$pull": { "signing_keys": older } }, doc! {}).await?;
        }
        Ok(())
    }

    /// Makes and publishes a key and waits until this node knows it. With `or_known`, a key that this node does not know
    /// yet, because another one has just made it or its maker broke off, is as good.
    async fn add_signing_key(&self, scope: &Scope, active_from_ms: i64, or_known: bool) -> AuthResult<String> {
        for _ in 0..ROUNDS_MAX {
            let search = Search { sort: doc! { "number": -1 }, limit: 1, ..Search::default() };
            let newest: Option<SigningKeyRecord> = self.store.find(scope, KEYS, search).await?.pop();
            let published = self.published_keys(&scope.env);
            if let Some(unpublished) =
                newest.as_ref().filter(|newest| published.iter().all(|key| key.kid != newest.kid))
            {
                self.publish_key(scope, unpublished).await?;
                if or_known && unpublished.active_from_ms <= active_from_ms {
                    return Ok(unpublished.kid.clone());
                }
                continue;
            }
            let number = newest.map_or(1, |newest| newest.number + 1);
            let record = new_signing_key(&self.map, &scope.env, number, active_from_ms)?;
            if self.store.insert(scope, KEYS, &record).await? {
                self.publish_key(scope, &record).await?;
                return Ok(record.kid);
            }
        }
        Err(AuthError::new(Reason::Unavailable, "other nodes are creating signing keys; try again"))
    }

    async fn publish_key(&self, scope: &Scope, record: &SigningKeyRecord) -> AuthResult<()> {
        let key = bson::serialize_to_document(&record.public_half()).map_err(AuthError::internal)?;
        self.publish(
            scope,
            doc! { "$push": { "signing_keys": key } },
            doc! { "signing_keys.kid": { "$ne": &record.kid } },
        )
        .await?;
        self.wait_for_key(scope, &record.kid).await
    }

    /// Changes the environment's record in the cluster map, if `condition` holds.
    async fn publish(&self, scope: &Scope, update: bson::Document, condition: bson::Document) -> AuthResult<()> {
        let mut filter = doc! { "_id": &scope.env };
        filter.extend(condition);
        let update = UpdateOp { filter: raw(&filter)?, update: raw(&update)?, ..UpdateOp::default() };
        let op = Op::Update { collection: ENVIRONMENTS.to_owned(), update };
        match self.store.run(scope, CLUSTER_ENV, op).await? {
            OpReply::Updated { .. } => Ok(()),
            other => Err(unexpected(&other)),
        }
    }

    async fn wait_for_key(&self, scope: &Scope, kid: &str) -> AuthResult<()> {
        let mut changes = self.map.watch();
        let seen = async {
            while !self.published_keys(&scope.env).iter().any(|key| key.kid == kid) {
                if changes.changed().await.is_err() {
                    return;
                }
            }
        };
        tokio::time::timeout_at(scope.deadline.into(), seen).await.map_err(|_| {
            AuthError::new(Reason::Unavailable, "this node is not in sync with the cluster metadata group; try again")
        })
    }

    async fn private_key(&self, scope: &Scope, kid: &str) -> AuthResult<Arc<SigningKey>> {
        let name = (self.map.incarnation(&scope.env), kid.to_owned());
        if let Some(key) = self.signing.0.get(&name) {
            return Ok(key);
        }
        let record: SigningKeyRecord = self
            .store
            .get(scope, KEYS, kid)
            .await?
            .ok_or_else(|| AuthError::new(Reason::Unavailable, "the signing key is being rotated; try again"))?;
        let private_key = match encrypted_text(&record.private_key) {
            Some(stored) => {
                let plain = self.map.decrypt(&place(&scope.env), stored);
                hex::decode(plain.map_err(AuthError::internal)?).map_err(AuthError::internal)?
            }
            None => record.private_key,
        };
        let key = Arc::new(SigningKey::new(kid, &private_key));
        self.signing.0.insert(name, key.clone());
        Ok(key)
    }

    /// Encrypts the keys that were stored before the cluster had a master key.
    pub(crate) async fn encrypt_signing_keys(&self, scope: &Scope) -> AuthResult<()> {
        if self.map.active_master_key().is_none() {
            return Ok(());
        }
        let search = Search { limit: PAGE_MAX, ..Search::default() };
        let keys: Vec<SigningKeyRecord> = self.store.find(scope, KEYS, search).await?;
        for key in keys {
            if encrypted_text(&key.private_key).is_some() {
                continue;
            }
            let stored = bson::Binary {
                subtype: bson::spec::BinarySubtype::Generic,
                bytes: stored_form(&self.map, &scope.env, key.private_key),
            };
            let update = doc! { "$set": { "private_key": stored } };
            self.store.update::<SigningKeyRecord>(scope, KEYS, doc! { "_id": key.kid }, update).await?;
        }
        Ok(())
    }
}

/// Generates a signing key. Once it is stored as the newest, the first node that finds no published key publishes it.
pub fn new_signing_key(map: &SharedMap, env: &str, number: i64, active_from_ms: i64) -> AuthResult<SigningKeyRecord> {
    let (private_key, public_key) = SigningKey::generate()
        .ok_or_else(|| AuthError::internal("failed to generate random bytes for a signing key"))?;
    let private_key = stored_form(map, env, private_key);
    Ok(SigningKeyRecord { kid: format!("k{number}"), number, private_key, public_key, active_from_ms })
}

/// A private key as it is stored: encrypted if the cluster uses a master key.
fn stored_form(map: &SharedMap, env: &str, private_key: Vec<u8>) -> Vec<u8> {
    match map.active_master_key() {
        Some(key) => key.encrypt(&place(env), &hex::encode(private_key)).into(),
        None => private_key,
    }
}

fn place(env: &str) -> String {
    format!("signing-key:{env}")
}

/// The stored key as text, if a master key has encrypted it.
fn encrypted_text(stored: &[u8]) -> Option<&str> {
    str::from_utf8(stored).ok().filter(|text| is_encrypted(text))
}

/// The newest key that signs already.
fn current(published: &[PublishedKey], now_ms: i64) -> Option<&PublishedKey> {
    published.iter().rev().find(|key| key.active_from_ms <= now_ms)
}
