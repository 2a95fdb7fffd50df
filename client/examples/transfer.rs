//! Moves money between two accounts in a transaction, and refuses to overdraw one.
//!
//! Start `yunbase dev`, then run `cargo run -p yunbase-client --example transfer -- .yunbase`.
#![allow(clippy::print_stdout)]

use std::error::Error;

use serde::{Deserialize, Serialize};
use yunbase_client::Client;
use yunbase_client::filter::{all, id};
use yunbase_client::update::inc;

const ACCOUNTS: &str = "example_accounts";

#[derive(Serialize, Deserialize)]
struct Account {
    balance: i64,
}

#[derive(Debug, thiserror::Error)]
enum TransferError {
    #[error("account {0} does not exist")]
    NoAccount(String),
    #[error("the balance is only {0}")]
    Overdrawn(i64),
    #[error(transparent)]
    Database(#[from] yunbase_client::Error),
}

/// The closure runs again if another write changes an account meanwhile. An error discards all its writes.
async fn transfer(client: &Client, from: &str, to: &str, amount: i64) -> Result<(), TransferError> {
    client
        .transaction(|transaction| async move {
            let accounts = transaction.collection::<Account>(ACCOUNTS);
            let source = accounts.get(from).await?.ok_or_else(|| TransferError::NoAccount(from.to_owned()))?;
            if source.balance < amount {
                return Err(TransferError::Overdrawn(source.balance));
            }
            accounts.update_one(id(from), inc("balance", -amount)).await?;
            match accounts.update_one(id(to), inc("balance", amount)).await?.matched {
                0 => Err(TransferError::NoAccount(to.to_owned())),
                _ => Ok(()),
            }
        })
        .await
}

pub(crate) async fn run(client: &Client) -> Result<(), Box<dyn Error>> {
    client.create_collection(ACCOUNTS).await?;
    let accounts = client.collection::<Account>(ACCOUNTS);
    accounts.put("ann", &Account { balance: 100 }).await?;
    accounts.put("bob", &Account { balance: 0 }).await?;

    // Ann can pay only three of these.
    let attempts = ["bob", "bob", "nobody", "bob", "bob"].map(|to| transfer(client, "ann", to, 30));
    for outcome in futures::future::join_all(attempts).await {
        match outcome {
            Ok(()) => println!("paid"),
            Err(TransferError::Database(error)) => return Err(error.into()),
            Err(refusal) => println!("refused: {refusal}"),
        }
    }

    let balances: Vec<i64> = accounts.find(all()).all().await?.iter().map(|account| account.balance).collect();
    assert_eq!(balances, [10, 90]);
    client.drop_collection(ACCOUNTS).await?;
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let folder = std::env::args().nth(1).unwrap_or_else(|| ".yunbase".to_owned());
    run(&Client::from_dev_json(folder).await?).await
}
