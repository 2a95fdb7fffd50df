//! What is remembered of a function that was deleted, or removed by a restore.
//!
//! A later restore can bring the function back, and must not bring back a secret that was replaced after the last backup.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;
use yunbase_base::call::Failure;
use yunbase_base::state::REMOVED_FUNCTIONS;
use yunbase_base::system_store::{Changes, Index, Layout};

use crate::record::FunctionRecord;

/// Longer than backups are usually kept.
const LIFE: Duration = Duration::from_secs(400 * 86_400);

/// A document of [`REMOVED_FUNCTIONS`].
#[derive(Serialize)]
pub struct RemovedFunction<'a> {
    #[serde(rename = "_id")]
    name: &'a str,
    /// Encrypted, as in the function's record.
    secrets: &'a BTreeMap<String, String>,
    /// That of the function's last record.
    updated_at_ms: i64,
    removed_at: bson::DateTime,
}

impl<'a> RemovedFunction<'a> {
    /// Adds the record of `function` to `commit`.
    pub fn remember(function: &'a FunctionRecord, now_ms: i64, commit: &mut Changes) -> Result<(), Failure> {
        let removed = Self {
            name: &function.name,
            secrets: &function.secrets,
            updated_at_ms: function.updated_at_ms,
            removed_at: bson::DateTime::from_millis(now_ms),
        };
        commit.put(REMOVED_FUNCTIONS, removed.name, &removed)
    }

    /// The indexes of the collection.
    pub fn layout() -> Layout {
        Layout { indexes: vec![Index::expiry("removed_at", LIFE)], total: None }
    }
}
