//! A certificate from an ACME authority, shared by all nodes.
//!
//! The leader of group 0 orders and renews it, and stores it in the cluster's documents, from which every node loads it. Two
//! nodes that both act as the leader for a moment order two certificates, and either is valid.

mod challenges;
mod client;
mod order;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::leadership::Lead;
use yunbase_base::secret_box::SecretBox;
use yunbase_base::system_store::Changes;
use yunbase_consensus_types::GroupId;

pub(crate) use self::challenges::{Challenges, PROTOCOL};
use self::client::Client;
use crate::Https;
use crate::certificate::Certificate;

/// The certificate, the accounts and the pending challenges, in environment `_cluster`.
const COLLECTION: &str = "acme";
const CERTIFICATE_ID: &str = "certificate";
const KEY_PLACE: &str = "acme:certificate";

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Shorter, because a node that has just joined fails every handshake until it has a certificate.
const FIRST_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Renewal begins with a third of the lifetime left, as Let's Encrypt recommends.
const RENEWAL_DIVISOR: i64 = 3;
const ORDER_TIMEOUT: Duration = Duration::from_secs(180);
/// The pause after a failure grows fourfold from here, so that an hour has at most the five failed validations that Let's
/// Encrypt allows.
const RETRY_MIN: Duration = Duration::from_secs(15);
const RETRY_MAX: Duration = Duration::from_secs(3600);

/// Which certificate to order, and where.
#[derive(Debug, Clone)]
pub struct AcmeOptions {
    /// The names in the certificate, in lower case.
    pub domains: Vec<String>,
    /// The URL of the authority's directory.
    pub directory: String,
    /// The contact address of the account.
    pub email: Option<String>,
    /// The authorities to trust for `directory`; `None` = those of the system.
    pub ca_file: Option<PathBuf>,
}

#[derive(Serialize, Deserialize)]
struct StoredCertificate {
    #[serde(rename = "_id")]
    id: String,
    directory: String,
    domains: Vec<String>,
    chain: String,
    encrypted_key: String,
}

/// Obtains, renews and loads the cluster's certificate.
pub struct Acme {
    options: AcmeOptions,
    client: Client,
    store: ClusterStore,
    secrets: SecretBox,
    https: Arc<Https>,
}

impl Acme {
    /// Prepares to keep the certificate in `store`, with its keys encrypted by `secrets`.
    pub fn new(
        options: AcmeOptions,
        store: ClusterStore,
        secrets: SecretBox,
    ) -> anyhow::Result<Self> {
        let https = Https {
            challenges: Some(Challenges(store.clone())),
            ..Https::default()
        };
        Ok(Self {
            client: Client::new(options.ca_file.as_deref())?,
            options,
            store,
            secrets,
            https: Arc::new(https),
        })
    }

    /// What serves the certificate.
    pub fn https(&self) -> Arc<Https> {
        self.https.clone()
    }

    /// Runs until `stop` is set.
    pub fn run(
        self,
        lead: Arc<dyn Lead>,
        mut stop: watch::Receiver<bool>,
    ) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            tokio::select! {
                () = self.follow() => {}
                () = self.renew(&*lead) => {}
                _ = stop.wait_for(|stopping| *stopping) => {}
            }
        })
    }

    /// Loads each new certificate from this node's own replica, so that a node without a quorum still serves TLS.
    async fn follow(&self) {
        let mut loaded = String::new();
        loop {
            let stored = self
                .store
                .glance::<StoredCertificate>(COLLECTION, CERTIFICATE_ID);
            if let Ok(Some(stored)) = stored.await
                && stored.chain != loaded
                && let Ok(certificate) = self.open(&stored)
            {
                self.https.install(certificate);
                loaded = stored.chain;
            }
            let pause = if loaded.is_empty() {
                FIRST_POLL_INTERVAL
            } else {
                POLL_INTERVAL
            };
            tokio::time::sleep(pause).await;
        }
    }

    fn open(&self, stored: &StoredCertificate) -> anyhow::Result<Certificate> {
        let key = (self.secrets).decrypt(CLUSTER_ENV, KEY_PLACE, &stored.encrypted_key)?;
        Certificate::parse(stored.chain.as_bytes(), key.as_bytes())
    }

    async fn renew(&self, lead: &dyn Lead) {
        let mut retry = RETRY_MIN;
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            if !lead.leads_group(GroupId(0)) || !self.is_due().await {
                continue;
            }
            let domains = self.options.domains.join(",");
            tracing::info!(domains, "ordering a TLS certificate");
            let ordered = tokio::time::timeout(ORDER_TIMEOUT, Box::pin(self.replace())).await;
            if let Err(error) = ordered.unwrap_or_else(|late| Err(late.into())) {
                let (error, retry_s) = (format!("{error:#}"), retry.as_secs());
                tracing::warn!(
                    domains,
                    error,
                    retry_s,
                    "failed to obtain a TLS certificate; each domain must resolve to this cluster and reach its HTTP port at port 443"
                );
                tokio::time::sleep(retry).await;
                retry = (retry * 4).min(RETRY_MAX);
            } else {
                retry = RETRY_MIN;
                // A clock that is far ahead makes every certificate look old.
                tokio::time::sleep(RETRY_MIN).await;
            }
        }
    }

    async fn is_due(&self) -> bool {
        let is_wanted = |stored: Option<StoredCertificate>| {
            let Some(stored) = stored else { return true };
            let AcmeOptions {
                domains, directory, ..
            } = &self.options;
            stored.directory != *directory
                || domains
                    .iter()
                    .any(|domain| !stored.domains.contains(domain))
                || self.open(&stored).is_ok_and(|certificate| {
                    (certificate.validity).has_less_left_than(RENEWAL_DIVISOR, now_ms())
                })
        };
        let local = self.store.glance(COLLECTION, CERTIFICATE_ID).await;
        if !local.is_ok_and(is_wanted) {
            return false;
        }
        // A new leader may not have applied the last renewal yet.
        let latest = self.store.kept_one(COLLECTION, CERTIFICATE_ID).await;
        let can_encrypt = self.secrets.encrypt(CLUSTER_ENV, KEY_PLACE, "").is_ok();
        can_encrypt && latest.is_ok_and(|latest| is_wanted(latest.map(|kept| kept.record)))
    }

    async fn replace(&self) -> anyhow::Result<()> {
        let (chain, key) = self.order().await?;
        let stored = StoredCertificate {
            id: CERTIFICATE_ID.to_owned(),
            directory: self.options.directory.clone(),
            domains: self.options.domains.clone(),
            chain,
            encrypted_key: self.secrets.encrypt(CLUSTER_ENV, KEY_PLACE, &key)?,
        };
        self.open(&stored)?;
        put(&self.store, CERTIFICATE_ID, &stored).await
    }
}

async fn put(
    store: &ClusterStore,
    id: &str,
    record: &(impl Serialize + Sync),
) -> anyhow::Result<()> {
    let mut changes = Changes::default();
    changes.put(COLLECTION, id, record)?;
    anyhow::ensure!(
        store.commit(changes).await?,
        "`{id}` was changed concurrently"
    );
    Ok(())
}
