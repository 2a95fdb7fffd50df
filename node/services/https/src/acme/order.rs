//! One ACME order. Its URL and key are stored before the authority is asked to issue, because issued certificates count
//! against a rate limit whether or not they are downloaded.

use std::time::Duration;

use anyhow::Context as _;
use instant_acme::{Account, Identifier, NewOrder, Order, OrderStatus, RetryPolicy};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use serde::{Deserialize, Serialize};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::records::CLUSTER_ENV;

use super::client::{is_busy, is_problem, problem_of, retry_after_of};
use super::records::{ORDER_ID, StoredCertificate};
use super::{Acme, KEY_PLACE, State};

const ORDER_PLACE: &str = "acme:order";

pub(super) const POLLING: RetryPolicy = RetryPolicy::new().timeout(Duration::from_secs(180));
/// A `Retry-After` up to this long is waited for within the attempt, at most [`WAITS_MAX`] times.
const WAIT_MS_MAX: u64 = 10_000;
const WAITS_MAX: u32 = 3;
/// An order that never completes must not block the renewal. These attempts span more than an hour.
const RESUMPTIONS_MAX: u32 = 5;

#[derive(Serialize, Deserialize)]
pub(super) struct StoredOrder {
    /// The serial number of the certificate to replace.
    serial: String,
    directory: String,
    names: Vec<String>,
    url: String,
    encrypted_key: String,
    resumptions: u32,
}

/// Marks an error after which the order cannot yield a certificate.
#[derive(Debug, thiserror::Error)]
#[error("the order cannot be completed")]
struct Unusable;

/// Marks `error` as [`Unusable`] if it is a refusal by the authority.
fn unusable_if_refused(error: instant_acme::Error) -> anyhow::Error {
    let error = anyhow::Error::new(error);
    let is_temporary = is_problem(&error, "badNonce") || is_problem(&error, "orderNotReady");
    if problem_of(&error).is_none() || is_temporary {
        return error;
    }
    error.context(Unusable)
}

impl Acme {
    /// Orders a certificate for `names`.
    pub(super) async fn order(
        &self,
        account: &Account,
        state: &State,
        names: &[String],
    ) -> anyhow::Result<StoredCertificate> {
        tracing::info!(domains = names.join(","), "ordering a TLS certificate");
        let mut order = match create(account, state, names).await {
            Err(error) if is_problem(&error, "accountDoesNotExist") => {
                self.records.remove(&self.account_id()).await?;
                anyhow::bail!("the authority does not know the account; the next attempt creates one")
            }
            order => order.context("failed to create the order")?,
        };
        self.validate(&mut order).await?;
        let key = KeyPair::generate()?.serialize_pem();
        let stored = StoredOrder {
            serial: state.schedule.serial.clone(),
            directory: self.options.directory.clone(),
            names: names.to_vec(),
            url: order.url().to_owned(),
            encrypted_key: self.secrets.encrypt(CLUSTER_ENV, ORDER_PLACE, &key)?,
            resumptions: 0,
        };
        self.records.put(ORDER_ID, &stored).await?;
        self.complete(account, &stored).await
    }

    /// The unfinished order, if it is still worth completing.
    pub(super) async fn stored_order(&self, state: &State) -> anyhow::Result<Option<StoredOrder>> {
        let stored = self.records.get::<StoredOrder>(ORDER_ID).await?;
        Ok(stored.filter(|order| {
            order.serial == state.schedule.serial
                && order.directory == self.options.directory
                && order.names.iter().all(|name| state.domains.contains(name))
                && order.resumptions < RESUMPTIONS_MAX
        }))
    }

    /// Completes the order of an earlier attempt. `None` if a new order is needed.
    pub(super) async fn resume_order(
        &self,
        account: &Account,
        state: &State,
    ) -> anyhow::Result<Option<StoredCertificate>> {
        let Some(mut stored) = self.stored_order(state).await? else {
            return Ok(None);
        };
        tracing::info!(url = stored.url, "resuming an ACME order");
        stored.resumptions += 1;
        self.records.put(ORDER_ID, &stored).await?;
        match self.complete(account, &stored).await {
            Err(error) if error.is::<Unusable>() => {
                tracing::warn!(error = format!("{error:#}"), "abandoning an ACME order");
                Ok(None)
            }
            completed => completed.map(Some),
        }
    }

    async fn complete(&self, account: &Account, stored: &StoredOrder) -> anyhow::Result<StoredCertificate> {
        let mut waits = 0;
        loop {
            let error = match self.finalize_and_download(account, stored).await {
                Ok(certificate) => return Ok(certificate),
                Err(error) => error,
            };
            if error.is::<Unusable>() {
                self.records.remove(ORDER_ID).await?;
            }
            match retry_after_of(&error).map(|time| u64::try_from(time - now_ms()).unwrap_or(0)) {
                Some(wait_ms) if wait_ms <= WAIT_MS_MAX && waits < WAITS_MAX => {
                    tokio::time::sleep(Duration::from_millis(wait_ms)).await;
                    waits += 1;
                }
                _ => return Err(error),
            }
        }
    }

    async fn finalize_and_download(
        &self,
        account: &Account,
        stored: &StoredOrder,
    ) -> anyhow::Result<StoredCertificate> {
        let key = self.secrets.decrypt(CLUSTER_ENV, ORDER_PLACE, &stored.encrypted_key)?;
        let mut order = account.order(stored.url.clone()).await.map_err(unusable_if_refused)?;
        if order.state().status == OrderStatus::Ready {
            let mut params = CertificateParams::new(stored.names.clone())?;
            params.distinguished_name = DistinguishedName::new();
            let request = params.serialize_request(&KeyPair::from_pem(&key)?)?;
            order.finalize_csr(request.der()).await.map_err(unusable_if_refused)?;
        }
        let chain = order.poll_certificate(&POLLING).await;
        let chain = match order.state().status {
            OrderStatus::Invalid => chain.context(Unusable)?,
            _ => chain.context("failed to download the certificate")?,
        };
        let certificate = StoredCertificate {
            directory: stored.directory.clone(),
            domains: stored.names.clone(),
            chain,
            encrypted_key: self.secrets.encrypt(CLUSTER_ENV, KEY_PLACE, &key)?,
        };
        // A response that is no certificate at all may come from a proxy, so it does not end the order.
        crate::Details::of_chain(certificate.chain.as_bytes())?;
        self.check(&certificate).context(Unusable)?;
        Ok(certificate)
    }

    fn check(&self, certificate: &StoredCertificate) -> anyhow::Result<()> {
        let details = self.open(certificate)?.details;
        let missing = details.missing(&certificate.domains).join(", ");
        anyhow::ensure!(missing.is_empty(), "the issued certificate lacks {missing}");
        let is_valid = now_ms() < details.validity.until_s * 1000;
        anyhow::ensure!(is_valid, "the issued certificate has expired");
        Ok(())
    }
}

/// Creates an order that names the certificate which it replaces, since that can exempt it from rate limits.
async fn create(account: &Account, state: &State, names: &[String]) -> anyhow::Result<Order> {
    let identifiers: Vec<Identifier> = names.iter().cloned().map(Identifier::Dns).collect();
    let replaced = state.renewable().filter(|one| one.names.iter().any(|name| names.contains(name)));
    if let Some(id) = replaced.and_then(|one| one.renewal_id.clone()) {
        let order = NewOrder::new(&identifiers).replaces(id);
        match account.new_order(&order).await.map_err(anyhow::Error::new) {
            // The authority may lack the extension, or count the certificate as replaced, or as that of another account.
            Err(error) if !is_busy(&error) => {
                tracing::debug!(%error, "ordering without `replaces`");
            }
            order => return order,
        }
    }
    Ok(account.new_order(&NewOrder::new(&identifiers)).await?)
}
