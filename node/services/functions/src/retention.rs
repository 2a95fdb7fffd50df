//! Limits the size of the function log, the dead letters and the stored results of each environment. The oldest go first.
//!
//! The leader of an environment's group does this with ordinary reads and removals. Expiry by age is the database's job.

mod results;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bson::{doc, rawdoc};
use serde::Deserialize;
use tokio::sync::{Mutex, watch};
use yunbase_base::call::{Failure, ReadLevel};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::policy::names::ENV_RESULT_BYTES;
use yunbase_base::system_store::{Scope, SystemStore, raw, record, unexpected};
use yunbase_docdb_core::op::{FindOp, Op, OpReply};
use yunbase_jobs::every;

use crate::background::Background;
use crate::record::{DEAD_LETTERS, LOGS};

/// About three million calls that print nothing, or 120,000 that print 8 kB each. Counted before compression.
const LOG_BYTES_MAX: i64 = 1 << 30;
/// At least a thousand events of the largest size.
const DEAD_LETTER_BYTES_MAX: i64 = 256 << 20;
const INTERVAL: Duration = Duration::from_secs(60);
/// Records that one step reads and removes: at most about 8 MiB.
const STEP_RECORDS: u64 = 32;

#[derive(Default, Deserialize)]
struct Described {
    count: i64,
    size: i64,
}

#[derive(Deserialize)]
struct Dated {
    #[serde(rename = "_id")]
    id: String,
    at: bson::DateTime,
}

/// Runs until the node stops.
pub(crate) async fn run(background: Arc<Background>, map: SharedMap, stopping: watch::Receiver<bool>) {
    // How far `results::discard` has come in each environment that this node leads.
    let positions = Mutex::new(HashMap::<String, results::Progress>::new());
    let pass = || async {
        let mut errors = Vec::new();
        let mut positions = positions.lock().await;
        let mut earlier = std::mem::take(&mut *positions);
        for led in background.lead.led() {
            trim_environment(&background.store, &led.env, &mut errors).await;
            let scope = Background::scope(&led.env, "function-result-retention");
            let mut progress = earlier.remove(&scope.env).unwrap_or_default();
            let limit = map.policy(&scope.env).and_then(|policy| policy.limit(ENV_RESULT_BYTES));
            let (store, now_ms) = (&background.store, background.clock.now_unix_ms());
            let discarded = results::discard(store, &scope, &mut progress, now_ms, limit);
            if let Err(failure) = discarded.await {
                errors.push(format!("failed to discard old results of {}: {failure}", scope.env));
            }
            positions.insert(scope.env, progress);
        }
        errors
    };
    every(INTERVAL, stopping).cancel_on_stop().run(pass).await;
}

async fn trim_environment(store: &SystemStore, env: &str, errors: &mut Vec<String>) {
    let scope = Background::scope(env, "function-log-retention");
    for (collection, bytes_max) in [(LOGS, LOG_BYTES_MAX), (DEAD_LETTERS, DEAD_LETTER_BYTES_MAX)] {
        match trim(store, &scope, collection, bytes_max).await {
            Ok(removed) if removed > 0 && collection == DEAD_LETTERS => tracing::warn!(
                env,
                removed,
                bytes_max,
                "dead letters exceeded their size limit, and the oldest were removed; fix the failing trigger"
            ),
            Ok(_) => {}
            Err(failure) => errors.push(format!("failed to remove old records from {collection} of {env}: {failure}")),
        }
    }
}

/// Removes the oldest records until `collection` has at most `bytes_max` bytes, and returns how many.
async fn trim(store: &SystemStore, scope: &Scope, collection: &str, bytes_max: i64) -> Result<u64, Failure> {
    let (mut removed, mut from) = (0, bson::DateTime::from_millis(0));
    loop {
        // Measured for each step, because expiry or a new leader may be removing records too.
        let mut excess = describe(store, scope, collection).await?.size - bytes_max;
        if excess <= 0 {
            return Ok(removed);
        }
        let find = FindOp {
            filter: raw(&doc! { "at": { "$gte": from } })?,
            sort: rawdoc! { "at": 1 },
            limit: Some(STEP_RECORDS),
            ..FindOp::default()
        };
        let found = store.find(scope, collection, find, ReadLevel::Linearizable);
        let (oldest, _) = found.await?;
        let mut ids = Vec::new();
        for document in &oldest {
            if excess > 0 {
                let Dated { id, at } = record(document)?;
                excess -= document.as_bytes().len() as i64;
                from = at;
                ids.push(id);
            }
        }
        if ids.is_empty() {
            return Ok(removed);
        }
        let filter = doc! { "_id": { "$in": ids } };
        match store.remove(scope, collection, &filter, true).await? {
            0 => return Ok(removed),
            count => removed += count,
        }
    }
}

/// The number and bytes of a collection's documents, which the database keeps count of.
async fn describe(store: &SystemStore, scope: &Scope, collection: &str) -> Result<Described, Failure> {
    let op = Op::DescribeCollections { collections: vec![collection.to_owned()] };
    let OpReply::Described { documents } = store.run(scope, op).await? else {
        return Err(unexpected());
    };
    let described = documents.first().map(record::<Described>).transpose()?;
    Ok(described.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use yunbase_base::testing::{ENV, Fixture, START_MS};

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_oldest_records_are_removed_until_the_rest_fits() {
        let bed = Fixture::new();
        let store = crate::store::open(bed.clone(), Duration::from_secs(5));
        let scope = Background::scope(ENV, "t");
        for collection in [LOGS, DEAD_LETTERS] {
            assert_eq!(trim(&store, &scope, collection, 0).await, Ok(0));
            for number in 0..100_i64 {
                // The ids of dead letters do not sort by time.
                let one = doc! {
                    "_id": format!("{:03}", 100 - number),
                    "at": bson::DateTime::from_millis(START_MS + number),
                    "event": "x".repeat(10_000),
                };
                store.insert(&scope, collection, &one).await.unwrap();
            }
            assert_eq!(trim(&store, &scope, collection, 2_000_000).await, Ok(0));
            assert_eq!(trim(&store, &scope, collection, 35_000).await, Ok(97));
            let left = bed.documents(ENV, collection);
            let left: Vec<_> = left.iter().map(|one| one.get_str("_id").unwrap()).collect();
            assert_eq!(left, ["001", "002", "003"]);
        }
    }
}
