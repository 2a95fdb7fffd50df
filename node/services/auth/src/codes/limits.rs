//! Limits how many codes are sent, because an SMS costs money and a flood of them harasses its receiver.
//!
//! Each count is a document of one UTC day, so all nodes share it.

use bson::{Document, doc};

use super::COUNTS;
use crate::Auth;
use crate::contact::Contact;
use crate::error::{AuthError, AuthResult, Reason};
use crate::store::Scope;
use crate::throttle::{keyed_hash, network_of};

const DAY_MS: i64 = 86_400_000;
/// Between two codes for one address, as the SDKs expect.
const PAUSE_MS: i64 = 60_000;
const PER_ADDRESS: i64 = 10;
/// Many people may share the address of a client.
const PER_CLIENT: i64 = 50;

fn exhausted(message: &str, wait_ms: i64) -> AuthError {
    let seconds = wait_ms.max(1).unsigned_abs().div_ceil(1000);
    AuthError {
        reason: Reason::ResourceExhausted,
        message: format!("{message}; wait {seconds} s"),
        retry_after_s: Some(seconds),
        kind: None,
    }
}

fn end_of_day(scope: &Scope) -> i64 {
    (scope.now_ms / DAY_MS + 1) * DAY_MS
}

fn sender_is_exhausted(scope: &Scope, limit: u32) -> AuthError {
    tracing::warn!(env = scope.env, limit, "the daily limit of verification codes is reached");
    let message =
        format!("the environment has sent its {limit} codes of today, which `--daily-limit` of its sender allows");
    exhausted(&message, end_of_day(scope) - scope.now_ms)
}

impl Auth {
    /// Counts a request of the client.
    pub(super) async fn count_client(&self, scope: &Scope, to: &Contact, daily_limit: u32) -> AuthResult<()> {
        // Once nothing can be sent, further clients get no document.
        let id = self.count_id(scope, to.channel()).await?;
        let sent: Option<Document> = self.store.get(scope, COUNTS, &id).await?;
        if sent.is_some_and(|sent| sent.get_i64("count").unwrap_or(0) >= daily_limit.into()) {
            return Err(sender_is_exhausted(scope, daily_limit));
        }
        let client = format!("client:{}", network_of(scope.address));
        match self.count(scope, &client, PER_CLIENT, None).await? {
            Some(wait_ms) => Err(exhausted("too many codes were requested from this network today", wait_ms)),
            None => Ok(()),
        }
    }

    /// Counts a message to an address.
    pub(super) async fn count_message(&self, scope: &Scope, to: &Contact, daily_limit: u32) -> AuthResult<()> {
        if let Some(wait_ms) = self.count(scope, &to.limit_key(), PER_ADDRESS, Some(PAUSE_MS)).await? {
            return Err(exhausted("too many codes were sent to this address", wait_ms));
        }
        match self.count(scope, to.channel(), daily_limit.into(), None).await? {
            Some(_) => Err(sender_is_exhausted(scope, daily_limit)),
            None => Ok(()),
        }
    }

    async fn count_id(&self, scope: &Scope, subject: &str) -> AuthResult<String> {
        let hash = keyed_hash(&self.secret(scope).await?, "count", subject);
        Ok(format!("{}/{}", scope.now_ms / DAY_MS, hex::encode(&hash[..16])))
    }

    /// Adds one to the count of `subject`, or returns how long that must wait.
    async fn count(&self, scope: &Scope, subject: &str, most: i64, pause_ms: Option<i64>) -> AuthResult<Option<i64>> {
        let id = self.count_id(scope, subject).await?;
        let first = doc! { "_id": &id, "count": 1_i64, "last_ms": scope.now_ms, "expires_at_ms": end_of_day(scope) };
        if self.store.insert(scope, COUNTS, &first).await? {
            return Ok(None);
        }
        let mut filter = doc! { "_id": &id, "count": { "$lt": most } };
        if let Some(pause_ms) = pause_ms {
            filter.insert("last_ms", doc! { "$lte": scope.now_ms - pause_ms });
        }
        let add = doc! { "$inc": { "count": 1_i64 }, "$set": { "last_ms": scope.now_ms } };
        if self.store.update::<Document>(scope, COUNTS, filter, add).await?.is_some() {
            return Ok(None);
        }
        let known: Document = self.store.get(scope, COUNTS, &id).await?.unwrap_or_default();
        let until_ms = match (known.get_i64("count"), known.get_i64("last_ms"), pause_ms) {
            (Ok(count), Ok(last_ms), Some(pause_ms)) if count < most => last_ms + pause_ms,
            _ => end_of_day(scope),
        };
        Ok(Some(until_ms - scope.now_ms))
    }
}
