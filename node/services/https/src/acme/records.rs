//! The ACME documents in environment `_cluster`, and the state that they describe.
//!
//! The schedule, a request and an unfinished order each name the serial number of the certificate that they concern. They
//! become void when it is replaced, also by a node whose release does not know these documents.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use yunbase_base::call::Failure;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::system_store::Changes;

use super::AcmeOptions;
use super::schedule::Schedule;
use crate::Details;

pub(super) const COLLECTION: &str = "acme";
pub(super) const CERTIFICATE_ID: &str = "certificate";
pub(super) const SCHEDULE_ID: &str = "schedule";
pub(super) const REQUEST_ID: &str = "request";
pub(super) const ORDER_ID: &str = "order";

#[derive(Serialize, Deserialize)]
pub(super) struct StoredCertificate {
    pub(super) directory: String,
    pub(super) domains: Vec<String>,
    pub(super) chain: String,
    pub(super) encrypted_key: String,
}

/// An operator's request to renew at once. The next attempt removes it.
#[derive(Serialize, Deserialize)]
struct Request {
    serial: String,
}

/// The cluster's certificate and its renewal at one moment.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct State {
    /// The configured names.
    pub domains: Vec<String>,
    /// `None` until the first is issued.
    pub certificate: Option<Details>,
    /// Whether an operator's request to renew still awaits the end of an attempt.
    pub is_requested: bool,
    /// Whether the configured authority issued the certificate.
    pub(super) is_same_authority: bool,
    pub(super) schedule: Schedule,
}

impl State {
    /// The configured names that the certificate lacks.
    pub fn left_out(&self) -> Vec<String> {
        let certificate = self.certificate.as_ref();
        certificate.map_or_else(Vec::new, |one| one.missing(&self.domains))
    }

    /// When the last attempt was made; 0 if none is recorded.
    pub fn last_attempt_ms(&self) -> i64 {
        self.schedule.attempted_at_ms
    }

    /// Why the last attempt failed or left names out; empty if it did not.
    pub fn last_error(&self) -> &str {
        &self.schedule.error
    }

    /// The time until which the authority has asked to wait, unless it has passed.
    pub fn retry_after_ms(&self, now_ms: i64) -> Option<i64> {
        self.schedule.retry_after_ms.filter(|time| *time > now_ms)
    }

    /// Adds a request to renew at once to `changes`.
    pub fn request_renewal(&mut self, changes: &mut Changes) -> Result<(), Failure> {
        self.is_requested = true;
        let serial = self.schedule.serial.clone();
        put_in(changes, REQUEST_ID, &Request { serial })
    }
}

/// Reads and writes the documents.
#[derive(Clone)]
pub struct Records {
    pub(super) store: ClusterStore,
    pub(crate) options: AcmeOptions,
}

impl Records {
    /// The latest state. Needs a quorum.
    pub async fn state(&self) -> Result<State, Failure> {
        // In this order: once the request is gone, the other two show its outcome.
        let request = self.get(REQUEST_ID).await?;
        let certificate = self.get(CERTIFICATE_ID).await?;
        Ok(self.assemble(request, certificate, self.get(SCHEDULE_ID).await?))
    }

    /// The state in this node's replica, which may lag.
    pub(super) async fn local_state(&self) -> Result<State, Failure> {
        Ok(self.assemble(
            self.store.glance(COLLECTION, REQUEST_ID).await?,
            self.store.glance(COLLECTION, CERTIFICATE_ID).await?,
            self.store.glance(COLLECTION, SCHEDULE_ID).await?,
        ))
    }

    fn assemble(
        &self,
        request: Option<Request>,
        stored: Option<StoredCertificate>,
        schedule: Option<Schedule>,
    ) -> State {
        let certificate = stored.as_ref().and_then(|one| Details::of_chain(one.chain.as_bytes()).ok());
        let serial = certificate.as_ref().map_or_else(String::new, |one| one.serial.clone());
        let schedule = schedule.filter(|schedule| schedule.serial == serial);
        State {
            domains: self.options.domains.clone(),
            certificate,
            is_requested: request.is_some_and(|request| request.serial == serial),
            is_same_authority: stored.is_some_and(|one| one.directory == self.options.directory),
            schedule: schedule.unwrap_or_else(|| Schedule { serial, ..Schedule::default() }),
        }
    }

    pub(super) async fn get<T: DeserializeOwned>(&self, id: &str) -> Result<Option<T>, Failure> {
        let kept = self.store.kept_one(COLLECTION, id).await?;
        Ok(kept.map(|kept| kept.record))
    }

    pub(super) async fn put(&self, id: &str, record: &(impl Serialize + Sync)) -> anyhow::Result<()> {
        let mut changes = Changes::default();
        put_in(&mut changes, id, record)?;
        self.commit(changes).await
    }

    pub(super) async fn remove(&self, id: &str) -> Result<(), Failure> {
        self.store.remove(COLLECTION, id).await.map(drop)
    }

    pub(super) async fn commit(&self, changes: Changes) -> anyhow::Result<()> {
        let is_committed = self.store.commit(changes).await?;
        anyhow::ensure!(is_committed, "the ACME documents were changed concurrently");
        Ok(())
    }
}

/// Adds a write of `record` with the `_id` `id` to `changes`.
pub(super) fn put_in(changes: &mut Changes, id: &str, record: &impl Serialize) -> Result<(), Failure> {
    #[derive(Serialize)]
    struct Document<'a, T> {
        #[serde(rename = "_id")]
        id: &'a str,
        #[serde(flatten)]
        record: &'a T,
    }
    changes.put(COLLECTION, id, &Document { id, record })
}
