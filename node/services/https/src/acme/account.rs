//! The cluster's account at the authority.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use instant_acme::{Account, ExternalAccountKey, NewAccount};
use serde::{Deserialize, Serialize};
use yunbase_base::cluster::records::CLUSTER_ENV;

use super::Acme;
use super::client::is_problem;

const ACCOUNT_PLACE: &str = "acme:account";

/// The credentials for external account binding (RFC 8555, section 7.3.4).
#[derive(Clone)]
pub struct ExternalAccount {
    pub(super) key_id: String,
    pub(super) hmac_key: Vec<u8>,
}

impl ExternalAccount {
    /// `None` unless `hmac_key` is in base64url or base64.
    pub fn new(key_id: String, hmac_key: &str) -> Option<Self> {
        let text = hmac_key.trim_end_matches('=').replace('+', "-").replace('/', "_");
        let hmac_key = URL_SAFE_NO_PAD.decode(text).ok()?;
        (!hmac_key.is_empty()).then_some(Self { key_id, hmac_key })
    }
}

impl fmt::Debug for ExternalAccount {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "ExternalAccount({})", self.key_id)
    }
}

#[derive(Serialize, Deserialize)]
struct StoredAccount {
    encrypted_credentials: String,
    external_key_id: Option<String>,
}

impl Acme {
    pub(super) fn account_id(&self) -> String {
        format!("account:{}", self.options.directory)
    }

    /// The account. It is created at its first use, and again for another external account.
    pub(super) async fn account(&self) -> anyhow::Result<Account> {
        let id = self.account_id();
        let builder = Account::builder_with_http(Box::new(self.client.clone()));
        let external = self.external_account.as_ref();
        let external_key_id = external.map(|external| external.key_id.clone());
        if let Some(stored) = self.records.get::<StoredAccount>(&id).await?
            && (external.is_none() || stored.external_key_id == external_key_id)
        {
            let encrypted = &stored.encrypted_credentials;
            let credentials = self.secrets.decrypt(CLUSTER_ENV, ACCOUNT_PLACE, encrypted)?;
            let credentials = serde_json::from_str(&credentials)?;
            return Ok(builder.from_credentials(credentials).await?);
        }
        let contact = self.options.email.as_ref();
        let contact = contact.map(|email| format!("mailto:{email}"));
        let contact = contact.as_deref();
        let new =
            NewAccount { contact: contact.as_slice(), terms_of_service_agreed: true, only_return_existing: false };
        let key = external.map(|one| ExternalAccountKey::new(one.key_id.clone(), &one.hmac_key));
        let created = builder.create(&new, self.options.directory.clone(), key.as_ref());
        let (account, credentials) = match created.await.map_err(anyhow::Error::new) {
            Err(error) if is_problem(&error, "externalAccountRequired") => {
                anyhow::bail!("{error}; set acme_eab_key_id and acme_eab_hmac_key to the values from the authority")
            }
            created => created?,
        };
        let credentials = serde_json::to_string(&credentials)?;
        let stored = StoredAccount {
            encrypted_credentials: self.secrets.encrypt(CLUSTER_ENV, ACCOUNT_PLACE, &credentials)?,
            external_key_id,
        };
        self.records.put(&id, &stored).await?;
        Ok(account)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_is_read_in_both_alphabets_and_never_shown() {
        let parse = |key| ExternalAccount::new("id".to_owned(), key);
        for key in ["-_8", "-_8=", "+/8="] {
            let external = parse(key).unwrap();
            assert_eq!(external.hmac_key, [0xfb, 0xff]);
            assert_eq!(format!("{external:?}"), "ExternalAccount(id)");
        }
        assert!(parse("=").is_none() && parse("a key").is_none());
    }
}
