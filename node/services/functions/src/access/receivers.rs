//! Records the functions that payment notices and pushed messages reach, also through other functions.
//!
//! The records only inform `doctor`. They decide no call.

use std::collections::BTreeSet;
use std::time::Duration;

use bson::doc;
use moka::sync::Cache;
use yunbase_base::call::Failure;
use yunbase_base::system_store::{Scope, SystemStore};
use yunbase_docdb_core::op::FindOp;

use crate::calls::Parts;
use crate::store::NOTICE_RECEIVERS;

/// A node writes the record of a function at most this often, whether or not that succeeds.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(3600);
/// Functions whose last write is remembered. Forgetting one costs only another write.
const RENEWED_MAX: u64 = 10_000;

pub(crate) struct Receivers {
    store: SystemStore,
    /// By the identity of an environment and the name of a function.
    renewed: Cache<String, ()>,
}

impl Receivers {
    pub(crate) fn new(store: SystemStore) -> Self {
        let renewed = Cache::builder().max_capacity(RENEWED_MAX).time_to_live(RENEWAL_INTERVAL).build();
        Self { store, renewed }
    }
}

impl Parts {
    pub(crate) async fn record_receiver(&self, scope: &Scope, function: &str) {
        let Receivers { store, renewed } = &self.receivers;
        let key = format!("{}/{function}", self.map.env_identity(&scope.env));
        if renewed.contains_key(&key) {
            return;
        }
        renewed.insert(key, ());
        let at = bson::DateTime::from_millis(self.clock.now_unix_ms());
        let (filter, record) = (doc! { "_id": function }, doc! { "_id": function, "at": at });
        let stored = store.replace(scope, NOTICE_RECEIVERS, function, filter, &record, true);
        if let Err(failure) = stored.await {
            tracing::debug!(env = scope.env, function, %failure, "failed to record the receiver of a notice");
        }
    }

    pub(crate) async fn notice_receivers(&self, scope: &Scope) -> Result<BTreeSet<String>, Failure> {
        let records = self.registry.documents(scope, NOTICE_RECEIVERS, FindOp::default()).await?;
        let names = records.iter().filter_map(|one| one.get_str("_id").ok());
        Ok(names.map(str::to_owned).collect())
    }
}
