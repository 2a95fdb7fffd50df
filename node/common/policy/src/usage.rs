//! Usage in the database: what an environment stores, and the daily totals of all nodes.

use bson::{Document, RawDocumentBuf, doc};
use yunbase_base::call::{Failure, ReadLevel, is_system};
use yunbase_base::collections::FILES;
use yunbase_base::functions::results::{EXPLICIT_BYTES, RUNS};
use yunbase_base::policy::names;
use yunbase_base::system_store::{Scope, SystemStore, is_missing, raw, unexpected};
use yunbase_docdb_core::op::{Op, OpReply, UpdateOp};

use crate::tallies::Key;

/// Daily totals: `{_id: "DAY/SETTING/OPENID", used}`.
pub(crate) const USAGE: &str = "_sys.usage";

fn scope(key: &Key) -> Scope {
    Scope { env: key.env.clone(), request_id: "quota".to_owned() }
}

/// The day is padded so that ids sort by it.
fn id_of(key: &Key) -> String {
    format!("{:08}/{}/{}", key.period, key.setting, key.user)
}

fn used_of(total: Option<RawDocumentBuf>) -> i64 {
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
    let total = store.document(&scope, USAGE, &id, ReadLevel::Linearizable);
    Ok(used_of(total.await?))
}

/// Adds to that total, and returns the sum.
pub(crate) async fn add(store: &SystemStore, key: &Key, amount: i64) -> Result<i64, Failure> {
    let (scope, id) = (scope(key), id_of(key));
    let op = Op::Update {
        collection: USAGE.to_owned(),
        update: UpdateOp {
            filter: raw(&doc! { "_id": &id })?,
            update: raw(&doc! { "$inc": { "used": amount } })?,
            upsert: true,
            upsert_id: id.clone(),
            return_document: true,
            ..UpdateOp::default()
        },
    };
    let reply = match store.run(&scope, op.clone()).await {
        Err(failure) if is_missing(&failure) => {
            // An insert creates the collection.
            let first: Document = doc! { "_id": id, "used": 0_i64 };
            store.insert(&scope, USAGE, &first).await?;
            store.run(&scope, op).await?
        }
        reply => reply?,
    };
    match reply {
        OpReply::Updated { document, .. } => Ok(used_of(document)),
        _ => Err(unexpected()),
    }
}

/// Removes the totals from before yesterday. A node whose clock is ahead must not remove those of today.
pub(crate) async fn prune(store: &SystemStore, key: &Key) -> Result<(), Failure> {
    let old = doc! { "_id": { "$lt": format!("{:08}", key.period - 1) } };
    store.remove_all(&scope(key), USAGE, old).await
}
