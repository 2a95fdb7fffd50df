//! Client configuration: endpoints, credentials, environment, timeouts.

use std::path::Path;
use std::time::Duration;

use crate::auth::Credentials;
use crate::client::{Client, Core};
use crate::dev_json::DevJson;
use crate::endpoint::{Endpoint, Endpoints};
use crate::error::{Error, Result};
use crate::limits::{ENDPOINTS_MAX, Options};

/// Whether change triggers see the writes of a client.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Triggers {
    /// They run, as for any write of an app.
    #[default]
    Run,
    /// They do not see them, as a migration of data may need.
    Skip,
    /// They run, but an `update_many` that would run one fails with `TRIGGERS_UNDECIDED`.
    Ask,
}

impl Triggers {
    /// The value of the header `yunbase-triggers`, where one is needed.
    pub(crate) fn header(self) -> Option<&'static str> {
        match self {
            Self::Run => None,
            Self::Skip => Some("skip"),
            Self::Ask => Some("ask"),
        }
    }
}

/// Client settings; finish with [`connect`](Self::connect).
#[derive(Debug, Clone, Default)]
pub struct ClientBuilder {
    endpoints: Vec<String>,
    credentials: Option<Credentials>,
    env: String,
    ca_certificate_pem: Option<String>,
    first_endpoint: Option<usize>,
    options: Options,
    retry_if: Option<fn(&Error, Duration) -> bool>,
    triggers: Triggers,
}

impl ClientBuilder {
    /// Adds the address of a node, for example `http://127.0.0.1:7600`. Any node will do; with several, the
    /// client moves to another when one fails.
    pub fn endpoint(mut self, uri: impl Into<String>) -> Self {
        self.endpoints.push(uri.into());
        self
    }

    /// Adds several addresses.
    pub fn endpoints<U: Into<String>>(mut self, uris: impl IntoIterator<Item = U>) -> Self {
        self.endpoints.extend(uris.into_iter().map(Into::into));
        self
    }

    /// Signs with a secret key, which is itself never sent.
    pub fn credentials(mut self, secret_id: impl Into<String>, secret_key: impl Into<String>) -> Self {
        self.credentials = Some(Credentials::SecretKey { secret_id: secret_id.into(), secret_key: secret_key.into() });
        self
    }

    /// Sends an API key.
    pub fn api_key(mut self, key: impl Into<String>) -> Self {
        self.credentials = Some(Credentials::ApiKey(key.into()));
        self
    }

    /// The environment to act on.
    pub fn env(mut self, env: impl Into<String>) -> Self {
        self.env = env.into();
        self
    }

    /// Sets the timeout of a request, including retries.
    pub fn deadline(mut self, deadline: Duration) -> Self {
        self.options.deadline = deadline;
        self
    }

    /// Sets all timeouts.
    pub fn options(mut self, options: Options) -> Self {
        self.options = options;
        self
    }

    /// Calls `retry_if` before a request or a connection is retried, with the last error and the time since the first
    /// attempt. If it returns `false`, the request fails with that error. By default, retries continue until the deadline.
    pub fn retry_if(mut self, retry_if: fn(&Error, Duration) -> bool) -> Self {
        self.retry_if = Some(retry_if);
        self
    }

    /// Chooses whether change triggers see this client's writes. By default they do.
    pub fn triggers(mut self, triggers: Triggers) -> Self {
        self.triggers = triggers;
        self
    }

    /// Trusts this authority for `https` endpoints, instead of the authorities of the system.
    pub fn ca_certificate_pem(mut self, pem: impl Into<String>) -> Self {
        self.ca_certificate_pem = Some(pem.into());
        self
    }

    /// Starts with the endpoint at this index. The default is random, to spread clients over the nodes.
    pub fn first_endpoint(mut self, index: usize) -> Self {
        self.first_endpoint = Some(index);
        self
    }

    /// Takes addresses, environment and key from the `dev.json` of a development cluster (the file or its folder).
    pub fn dev_json(self, path: impl AsRef<Path>) -> Result<Self> {
        let dev = DevJson::read(path)?;
        Ok(self.endpoints(dev.http).env(dev.env).credentials(dev.secret_id, dev.secret_key))
    }

    /// Builds the client and connects. Fails if no endpoint is reachable by the deadline.
    pub async fn connect(self) -> Result<Client> {
        let client = self.connect_lazily()?;
        client.connect().await?;
        Ok(client)
    }

    /// Makes the client; it connects with its first request.
    pub fn connect_lazily(self) -> Result<Client> {
        if self.endpoints.is_empty() {
            return Err(Error::invalid("a client requires at least one endpoint"));
        }
        if self.endpoints.len() > ENDPOINTS_MAX {
            return Err(Error::invalid(format!("a client accepts at most {ENDPOINTS_MAX} endpoints")));
        }
        if self.env.is_empty() {
            return Err(Error::invalid("no environment is set; call env()"));
        }
        let ca_certificate_pem = self.ca_certificate_pem.as_deref();
        let endpoints: Result<Vec<Endpoint>> = self
            .endpoints
            .iter()
            .map(|uri| Ok(Endpoint::new(uri, ca_certificate_pem, &self.options)?.with_triggers(self.triggers)))
            .collect();
        let first = self.first_endpoint.unwrap_or_else(|| usize::from(rand::random::<u16>()));
        let retry_if = self.retry_if.unwrap_or(|_, _| true);
        let core = Core::new(Endpoints::new(endpoints?, first), self.credentials, retry_if);
        Ok(Client::new(core, self.env, self.options.deadline))
    }
}

impl Client {
    /// A client of the development cluster that `path` describes: a `dev.json` or its folder.
    ///
    /// ```no_run
    /// # async fn example() -> yunbase_client::Result<()> {
    /// use yunbase_client::{Client, bson::Document, filter::eq};
    ///
    /// let client = Client::from_dev_json("my-app/.yunbase").await?;
    /// let orders = client.collection::<Document>("orders");
    /// let paid = orders.find(eq("state", "paid")).sort_by("createdAt").all().await?;
    /// println!("{} orders to ship", paid.len());
    /// # Ok(()) }
    /// ```
    pub async fn from_dev_json(path: impl AsRef<Path>) -> Result<Self> {
        Self::builder().dev_json(path)?.connect().await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_missing_is_named() {
        let message = |builder: ClientBuilder| builder.connect_lazily().unwrap_err().message().to_owned();
        assert!(message(Client::builder().env("e")).contains("endpoint"));
        assert!(message(Client::builder().endpoint("http://a:1")).contains("env()"));
        assert!(message(Client::builder().env("e").endpoint("a:1")).contains("http://"));
        let many = Client::builder().env("e").endpoints((0..100).map(|n| format!("http://a:{n}")));
        assert!(message(many).contains("at most"));
    }

    #[test]
    fn the_builder_shows_no_secret() {
        let text = format!("{:?}", Client::builder().credentials("id", "hush"));
        assert!(text.contains("id") && !text.contains("hush"), "{text}");
    }
}
