//! Usage in the database: what an environment stores, and the daily totals of all nodes.

use std::collections::HashMap;
use std::time::Instant;

use bson::{Document, RawDocumentBuf, doc};
use yunbase_base::call::{Failure, ReadLevel, Retry, is_system};
use yunbase_base::collections::FILES;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::results::{EXPLICIT_BYTES, RUNS};
use yunbase_base::policy::names;
use yunbase_base::shared_barrier;
use yunbase_base::system_store::{Changes, Kept, Scope, SystemStore, raw, unexpected};
use yunbase_docdb_core::op::{FindOp, Op, OpReply};

use crate::tallies::Key;

/// Daily totals: `{_id: "DAY/SETTING/OPENID", used}`.
pub(crate) const USAGE: &str = "_sys.usage";
/// An attempt fails only if another node's succeeds, and each node changes a total once in a save.
const ADD_ATTEMPTS_MAX: usize = 32;

fn scope(key: &Key) -> Scope {
    Scope { env: key.env.clone(), request_id: "quota".to_owned() }
}

/// The day is padded so that ids sort by it.
fn id_of(key: &Key) -> String {
    format!("{:08}/{}/{}", key.period, key.setting, key.user)
}

fn used_of(total: Option<&RawDocumentBuf>) -> i64 {
    total.map_or(0, |total| total.get_i64("used").unwrap_or(0))
}

/// The environment's documents, or the bytes of its documents and files.
pub(crate) async fn stored(store: &SystemStore, key: &Key) -> Result<i64, Failure> {
    let listed = store.run(&scope(key), Op::ListCollections).await?;
    let OpReply::Described { documents } = listed else {
        return Err(unexpected());
    };
    let in_bytes = key.setting == names::ENV_BYTES;
    let amounts = documents.iter().filter_map(|collection| match collection.get_str("name").ok()? {
        FILES if in_bytes => collection.get_document("total").ok()?.get_i64("sum").ok(),
        name if is_system(name) => None,
        _ if in_bytes => collection.get_i64("size").ok(),
        _ => collection.get_i64("count").ok(),
    });
    Ok(amounts.sum())
}

/// The bytes of the results that are stored for explicit idempotency keys.
pub(crate) async fn results(store: &SystemStore, key: &Key) -> Result<i64, Failure> {
    let (scope, collections) = (scope(key), vec![RUNS.to_owned()]);
    let described = store.run(&scope, Op::DescribeCollections { collections });
    let OpReply::Described { documents } = described.await? else {
        return Err(unexpected());
    };
    match documents.first().map(|runs| runs.get_document("total").ok()) {
        Some(Some(total)) => Ok(total.get_i64("sum").unwrap_or(0)),
        // An earlier release created the collection.
        Some(None) => store.keep_total(&scope, RUNS, EXPLICIT_BYTES).await.map(|()| 0),
        None => Ok(0),
    }
}

/// The cluster's total of a daily quota.
pub(crate) async fn daily(store: &SystemStore, key: &Key) -> Result<i64, Failure> {
    let (scope, id) = (scope(key), id_of(key));
    let since = shared_barrier::sent_at().unwrap_or_else(Instant::now);
    let read = Box::pin(store.document(&scope, USAGE, &id, ReadLevel::Linearizable));
    let total = shared_barrier::read_since(since, read).await?;
    Ok(used_of(total.as_ref()))
}

/// Adds to several such totals of one environment in one commit, and returns the sums.
pub(crate) async fn add(store: &SystemStore, amounts: &[(&Key, i64)]) -> Result<Vec<i64>, Failure> {
    let Some((first, _)) = amounts.first() else {
        return Ok(Vec::new());
    };
    let scope = scope(first);
    let ids: Vec<String> = amounts.iter().map(|(key, _)| id_of(key)).collect();
    let filter = raw(&doc! { "_id": { "$in": ids.clone() } })?;
    for _ in 0..ADD_ATTEMPTS_MAX {
        let find = FindOp { filter: filter.clone(), limit: Some(ids.len() as u64), ..FindOp::default() };
        let (found, _) = store.find(&scope, USAGE, find, ReadLevel::Linearizable).await?;
        let mut totals = HashMap::new();
        for total in found {
            let id = total.get_str("_id").unwrap_or_default().to_owned();
            totals.insert(id, total);
        }
        let (mut changes, mut sums) = (Changes::default(), Vec::new());
        for (id, (_, amount)) in ids.iter().zip(amounts) {
            let total = totals.remove(id);
            let sum = used_of(total.as_ref()).saturating_add(*amount);
            match total {
                Some(total) => changes.expect_id(USAGE, id, &Kept::<Document>::of(total)?),
                None => changes.expect_none(USAGE, id),
            }
            changes.put(USAGE, id, &doc! { "_id": id, "used": sum })?;
            sums.push(sum);
        }
        if store.commit(&scope, changes).await? {
            return Ok(sums);
        }
    }
    let message = "other nodes keep changing the same totals; the next save includes this usage";
    Err(Failure::new(ErrorCode::DatabaseTransactionConflict, message, Retry::Safe))
}

/// Removes the totals from before yesterday. A node whose clock is ahead must not remove those of today.
pub(crate) async fn prune(store: &SystemStore, key: &Key) -> Result<(), Failure> {
    let old = doc! { "_id": { "$lt": format!("{:08}", key.period - 1) } };
    store.remove_all(&scope(key), USAGE, old).await
}
