//! The record of refused notices.
//!
//! A notice that WeChat Pay has signed or encrypted gets one entry, which repetitions do not renew. Anyone can send other
//! requests, so those are counted in memory and added to a single entry at intervals.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bson::doc;
use yunbase_base::call::ReadLevel;

use crate::error::{Error, Result, excerpt};
use crate::records::{REFUSALS, RefusedNotice};
use crate::{Context, Wechat};

/// The id of the entry for all requests with no proof that WeChat Pay sent them.
pub(super) const UNVERIFIED: &str = "unverified";
/// Entries of one environment. The oldest make room.
pub(super) const REFUSALS_MAX: u64 = 1000;
const STORE_TIMEOUT: Duration = Duration::from_secs(5);

/// The number of requests and the latest reason, by the name and incarnation of an environment that has a merchant.
/// All other requests share the key `None`, and are only logged.
type Counts = HashMap<Option<(String, String)>, (i64, String)>;

/// The unverified requests that this node has not recorded yet.
#[derive(Default)]
pub(crate) struct Unverified(Mutex<Counts>);

impl Unverified {
    fn lock(&self) -> MutexGuard<'_, Counts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Wechat {
    /// Counts a request that anyone may have sent, and returns its error.
    pub(crate) fn refuse_unverified(&self, env: Option<&str>, reason: String) -> Error {
        let key = env.map(|env| (env.to_owned(), self.map.incarnation(env)));
        let mut counts = self.unverified.lock();
        let entry = counts.entry(key).or_default();
        *entry = (entry.0 + 1, reason.clone());
        Error::Argument(reason)
    }

    /// Logs and stores the counts since the last call.
    pub(super) async fn record_unverified(&self) {
        let counts = std::mem::take(&mut *self.unverified.lock());
        for (key, (count, reason)) in counts {
            let env = key.as_ref().map(|(env, _)| env);
            tracing::warn!(env, count, reason, "refused unverified payment notices");
            let Some((env, _)) = key.filter(|(env, then)| self.map.incarnation(env) == *then) else {
                continue;
            };
            let entry = RefusedNotice { count, ..self.refusal(UNVERIFIED, "", &reason) };
            let update = doc! {
                "$set": { "reason": &entry.reason, "refused_at": entry.refused_at },
                "$inc": { "count": count },
            };
            let context = Context::of_node(&env, Instant::now() + STORE_TIMEOUT);
            let refusals = self.collection(&context, REFUSALS);
            if let Err(error) = refusals.upsert(UNVERIFIED, &entry, update).await {
                tracing::warn!(env, %error, "failed to count unverified payment notices");
            }
        }
    }

    /// Records the first refusal of a notice from WeChat Pay.
    pub(crate) async fn record_refusal(&self, context: &Context, id: &str, order: &str, reason: &str) -> Result<()> {
        // The notice may have been refused because its own deadline had passed.
        let env = &context.env;
        let context = Context::of_node(env, Instant::now() + STORE_TIMEOUT);
        let (refusals, entry) = (self.collection(&context, REFUSALS), self.refusal(id, order, reason));
        if refusals.get::<RefusedNotice>(&entry.id).await?.is_some() {
            return Ok(());
        }
        tracing::warn!(env, notice = entry.id, reason, "refused a payment notice");
        refusals.insert(&entry).await?;
        let excess = refusals.count(doc! {}).await?.saturating_sub(REFUSALS_MAX) as usize;
        if excess > 0 {
            let oldest = refusals.find::<RefusedNotice>(doc! {}, "refused_at", excess, ReadLevel::Linearizable);
            for old in oldest.await? {
                refusals.remove(doc! { "_id": old.id }).await?;
            }
        }
        Ok(())
    }

    fn refusal(&self, id: &str, order: &str, reason: &str) -> RefusedNotice {
        RefusedNotice {
            id: excerpt(id),
            order: excerpt(order),
            reason: excerpt(reason),
            refused_at: bson::DateTime::from_millis(self.clock.now_unix_ms()),
            count: 1,
        }
    }
}
