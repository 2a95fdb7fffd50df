//! One ACME order, and the account that places it.

use anyhow::Context as _;
use instant_acme::{
    Account, AuthorizationStatus, ChallengeType, Identifier, NewAccount, NewOrder, Order,
    OrderStatus, RetryPolicy,
};
use serde::{Deserialize, Serialize};
use yunbase_base::cluster::records::CLUSTER_ENV;

use super::{Acme, COLLECTION, Challenges, ORDER_TIMEOUT, put};

const ACCOUNT_PLACE: &str = "acme:account";

#[derive(Serialize, Deserialize)]
struct StoredAccount {
    #[serde(rename = "_id")]
    id: String,
    encrypted_credentials: String,
}

impl Acme {
    /// Orders a certificate, and returns its chain and its key in PEM.
    pub(super) async fn order(&self) -> anyhow::Result<(String, String)> {
        let account = self.account().await.context("failed to use the account")?;
        let domains = self.options.domains.iter().cloned();
        let identifiers: Vec<Identifier> = domains.map(Identifier::Dns).collect();
        let mut order = match account.new_order(&NewOrder::new(&identifiers)).await {
            Err(instant_acme::Error::Api(problem)) if is_unknown_account(&problem) => {
                self.store.remove(COLLECTION, &self.account_id()).await?;
                anyhow::bail!(
                    "the authority does not know the account; the next attempt creates one"
                )
            }
            order => order.context("failed to create the order")?,
        };
        self.answer_challenges(&mut order).await?;
        let polling = RetryPolicy::new().timeout(ORDER_TIMEOUT);
        if order.poll_ready(&polling).await? != OrderStatus::Ready {
            anyhow::bail!("validation failed: {}", problems(&mut order).await?);
        }
        let key = order.finalize().await?;
        Ok((order.poll_certificate(&polling).await?, key))
    }

    async fn answer_challenges(&self, order: &mut Order) -> anyhow::Result<()> {
        let challenges = Challenges(self.store.clone());
        let mut authorizations = order.authorizations();
        while let Some(authorization) = authorizations.next().await {
            let mut authorization = authorization?;
            if authorization.status == AuthorizationStatus::Valid {
                continue;
            }
            let challenge = authorization.challenge(ChallengeType::TlsAlpn01);
            let mut challenge = challenge.context("the authority does not offer TLS-ALPN-01")?;
            let domain = challenge.identifier().to_string();
            let digest = challenge.key_authorization().digest().as_ref().to_vec();
            challenges.publish(&domain, &digest).await?;
            challenge.set_ready().await?;
        }
        Ok(())
    }

    fn account_id(&self) -> String {
        format!("account:{}", self.options.directory)
    }

    /// The cluster's account at the authority; created at its first use.
    async fn account(&self) -> anyhow::Result<Account> {
        let id = self.account_id();
        let builder = Account::builder_with_http(Box::new(self.client.clone()));
        if let Some(stored) = self
            .store
            .kept_one::<StoredAccount>(COLLECTION, &id)
            .await?
        {
            let encrypted = &stored.record.encrypted_credentials;
            let credentials = self
                .secrets
                .decrypt(CLUSTER_ENV, ACCOUNT_PLACE, encrypted)?;
            let credentials = serde_json::from_str(&credentials)?;
            return Ok(builder.from_credentials(credentials).await?);
        }
        let contact = self.options.email.as_ref();
        let contact = contact.map(|email| format!("mailto:{email}"));
        let contact = contact.as_deref();
        let new = NewAccount {
            contact: contact.as_slice(),
            terms_of_service_agreed: true,
            only_return_existing: false,
        };
        let directory = self.options.directory.clone();
        let (account, credentials) = builder.create(&new, directory, None).await?;
        let credentials = serde_json::to_string(&credentials)?;
        let stored = StoredAccount {
            id: id.clone(),
            encrypted_credentials: self.secrets.encrypt(
                CLUSTER_ENV,
                ACCOUNT_PLACE,
                &credentials,
            )?,
        };
        put(&self.store, &id, &stored).await?;
        Ok(account)
    }
}

fn is_unknown_account(problem: &instant_acme::Problem) -> bool {
    problem.r#type.as_deref() == Some("urn:ietf:params:acme:error:accountDoesNotExist")
}

/// What the authority reports about the failed challenges of an order.
async fn problems(order: &mut Order) -> anyhow::Result<String> {
    let mut problems = Vec::new();
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        let challenges = authorization.refresh().await?.challenges.iter();
        let errors = challenges.filter_map(|challenge| challenge.error.as_ref());
        problems.extend(errors.map(ToString::to_string));
    }
    Ok(problems.join("; "))
}
