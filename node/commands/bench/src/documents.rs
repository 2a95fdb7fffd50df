//! The `sdk-txn` and `bulk-upsert` workloads, which use the transactions and bulk writes of the Rust SDK.

use yunbase_client::bson::Document;
use yunbase_client::filter::id;
use yunbase_client::update::set;
use yunbase_client::{Collection, Write};

use crate::workload::StepError;

/// Upserts in one operation of `bulk-upsert`.
pub(super) const UPSERTS: usize = 100;

/// Moves `amount` from one document to another, with the same steps as `txn`. Returns the number of runs that did not commit.
pub(super) async fn transfer(
    collection: &Collection<Document>,
    (from, to): (&str, &str),
    amount: i64,
) -> Result<u64, StepError> {
    let mut runs = 0;
    let transferring = collection.client().transaction(|transaction| {
        runs += 1;
        let accounts = transaction.collection::<Document>(collection.name());
        async move {
            add(&accounts, from, -amount).await?;
            add(&accounts, to, amount).await
        }
    });
    transferring.await?;
    Ok(runs - 1)
}

async fn add(accounts: &Collection<Document>, key: &str, amount: i64) -> Result<(), StepError> {
    let account = accounts.get(key).await?;
    let account = account.ok_or_else(|| StepError::Unexpected(format!("document {key} is missing")))?;
    let money = account.get_i64("money").unwrap_or(0) + amount;
    accounts.update_one(id(key), set("money", money)).await?;
    Ok(())
}

/// Sends one bulk write, and fails if any of its writes does.
pub(super) async fn write_all(
    collection: &Collection<Document>,
    writes: Vec<Write<Document>>,
) -> Result<(), StepError> {
    for result in collection.bulk_write(writes).await {
        result?;
    }
    Ok(())
}
