//! A certificate from an ACME authority, shared by all nodes.
//!
//! The leader of group 0 orders and renews it, and stores it in the cluster's documents, from which every node loads it. The
//! schedule and an unfinished order are documents too, so that a restart or a new leader costs no further order. Two nodes
//! that both act as the leader for a moment may order two certificates, and either is valid.

mod account;
mod challenges;
mod client;
mod order;
mod records;
mod renewal;
mod renewal_info;
mod schedule;
mod validation;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::leadership::Lead;
use yunbase_base::secret_box::SecretBox;

pub use self::account::ExternalAccount;
pub(crate) use self::challenges::{Challenges, PROTOCOL};
use self::client::Client;
use self::records::{CERTIFICATE_ID, COLLECTION, SCHEDULE_ID, StoredCertificate};
pub use self::records::{Records, State};
use self::schedule::Schedule;
use crate::Https;
use crate::certificate::Certificate;

const KEY_PLACE: &str = "acme:certificate";

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Shorter, because a node that has just joined fails every handshake until it has a certificate.
const FIRST_POLL_INTERVAL: Duration = Duration::from_millis(50);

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

impl AcmeOptions {
    /// Fails if `ca_file` is set and cannot be loaded.
    pub fn check_ca_file(&self) -> anyhow::Result<()> {
        let path = self.ca_file.as_deref();
        path.map_or(Ok(()), |path| Client::new(Some(path)).map(drop))
    }
}

/// Obtains, renews and loads the cluster's certificate.
#[derive(Clone)]
pub struct Acme {
    options: AcmeOptions,
    external_account: Option<ExternalAccount>,
    client: Client,
    records: Records,
    secrets: SecretBox,
    https: Arc<Https>,
}

impl Acme {
    /// Prepares to keep the certificate in `store`, with its keys encrypted by `secrets`.
    pub fn new(
        options: AcmeOptions,
        external_account: Option<ExternalAccount>,
        store: ClusterStore,
        secrets: SecretBox,
    ) -> anyhow::Result<Self> {
        let records = Records { store, options: options.clone() };
        let https = Https { acme: Some(records.clone()), ..Https::default() };
        Ok(Self {
            client: Client::new(options.ca_file.as_deref())?,
            options,
            external_account,
            records,
            secrets,
            https: Arc::new(https),
        })
    }

    /// What serves the certificate.
    pub fn https(&self) -> Arc<Https> {
        self.https.clone()
    }

    /// Runs until `stop` is set. A clone can continue an interrupted run.
    pub fn run(self, lead: Arc<dyn Lead>, mut stop: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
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
        let store = &self.records.store;
        let mut loaded = String::new();
        loop {
            let stored = store.glance::<StoredCertificate>(COLLECTION, CERTIFICATE_ID);
            if let Ok(Some(stored)) = stored.await
                && stored.chain != loaded
                && let Ok(certificate) = self.open(&stored)
            {
                self.https.install(certificate);
                loaded = stored.chain;
            }
            let Some(served) = self.https.details() else {
                tokio::time::sleep(FIRST_POLL_INTERVAL).await;
                continue;
            };
            if let Ok(schedule) = store.glance::<Schedule>(COLLECTION, SCHEDULE_ID).await {
                let failing = schedule.filter(|one| one.serial == served.serial && one.keeps_failing());
                self.https.renewal_error.store(failing.map(|one| Arc::new(one.error)));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    fn open(&self, stored: &StoredCertificate) -> anyhow::Result<Certificate> {
        let key = self.secrets.decrypt(CLUSTER_ENV, KEY_PLACE, &stored.encrypted_key)?;
        Certificate::parse(stored.chain.as_bytes(), key.as_bytes())
    }
}
