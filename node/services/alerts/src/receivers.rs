//! The receivers of alerts: one document of the cluster, with encrypted URLs and secrets.

use serde::{Deserialize, Serialize};
use yunbase_base::call::Failure;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::secret_box::SecretBox;
use yunbase_base::system_store::Changes;

use crate::message::Message;
use crate::texts::Language;
use crate::webhook::{Format, Webhook};

/// The collection, and the `_id` of its document.
const RECEIVERS: &str = "alert_receivers";

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Receiver {
    pub(crate) name: String,
    /// Distinguishes these settings from earlier ones under the same name.
    pub(crate) set_at_ms: i64,
    pub(crate) format: Format,
    pub(crate) language: Language,
    pub(crate) encrypted_url: String,
    pub(crate) encrypted_secret: Option<String>,
}

#[derive(Default, Serialize, Deserialize)]
struct Stored {
    #[serde(rename = "_id")]
    id: String,
    receivers: Vec<Receiver>,
}

pub(crate) struct Receivers {
    pub(crate) store: ClusterStore,
    pub(crate) secrets: SecretBox,
}

impl Receivers {
    /// The receivers in this node's replica. It needs no quorum.
    pub(crate) async fn local(&self) -> Result<Vec<Receiver>, Failure> {
        let stored = self.store.glance::<Stored>(RECEIVERS, RECEIVERS).await?;
        Ok(stored.unwrap_or_default().receivers)
    }

    /// The current receivers, and the start of a commit that requires them to be unchanged.
    pub(crate) async fn read(&self) -> Result<(Vec<Receiver>, Changes), Failure> {
        let mut changes = Changes::default();
        let Some(kept) = self.store.kept_one::<Stored>(RECEIVERS, RECEIVERS).await? else {
            changes.expect_none(RECEIVERS, RECEIVERS);
            return Ok((Vec::new(), changes));
        };
        changes.expect_id(RECEIVERS, RECEIVERS, &kept);
        Ok((kept.record.receivers, changes))
    }

    /// Returns `false` if the receivers have changed since [`Self::read`].
    pub(crate) async fn write(&self, mut receivers: Vec<Receiver>, mut changes: Changes) -> Result<bool, Failure> {
        receivers.sort_by(|a, b| a.name.cmp(&b.name));
        let id = RECEIVERS.to_owned();
        changes.put(RECEIVERS, RECEIVERS, &Stored { id, receivers })?;
        self.store.commit(changes).await
    }

    pub(crate) fn encrypt(
        &self,
        name: &str,
        language: Language,
        webhook: &Webhook,
        set_at_ms: i64,
    ) -> Result<Receiver, Failure> {
        let encrypt = |field, value: &str| self.secrets.encrypt(CLUSTER_ENV, &place(name, field), value);
        let secret = webhook.secret.as_deref();
        Ok(Receiver {
            name: name.to_owned(),
            set_at_ms,
            format: webhook.format,
            language,
            encrypted_url: encrypt("url", &webhook.url)?,
            encrypted_secret: secret.map(|secret| encrypt("secret", secret)).transpose()?,
        })
    }

    pub(crate) fn decrypt(&self, receiver: &Receiver) -> Result<Webhook, Failure> {
        let decrypt = |field, value: &str| self.secrets.decrypt(CLUSTER_ENV, &place(&receiver.name, field), value);
        let secret = receiver.encrypted_secret.as_deref();
        Ok(Webhook {
            format: receiver.format,
            url: decrypt("url", &receiver.encrypted_url)?,
            secret: secret.map(|secret| decrypt("secret", secret)).transpose()?,
        })
    }

    pub(crate) async fn send(&self, receiver: &Receiver, message: &Message) -> Result<(), String> {
        let webhook = self.decrypt(receiver).map_err(|failure| failure.message)?;
        webhook.send(message).await
    }
}

fn place(name: &str, field: &str) -> String {
    format!("alert-{field}:{name}")
}
