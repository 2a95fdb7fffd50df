//! `bank`: money moves between accounts in the Rust SDK's transactions; every read of all accounts finds the same total.

use futures::future::BoxFuture;
use rand::RngExt as _;
use rand::rngs::StdRng;
use yunbase_client::bson::{Document, doc};
use yunbase_client::update::set;
use yunbase_client::{Client, Error, filter};

use super::{Place, Step, Workload};
use crate::access::{Outcome, Session};
use crate::check::{Checker, bank};
use crate::history::Value;

const COLLECTION: &str = "accounts";
const ACCOUNTS: i64 = 8;
const MONEY: i64 = 100;
const AMOUNT_MAX: i64 = 9;

/// See the module.
pub(super) struct Bank;

fn id(account: i64) -> String {
    format!("a{account}")
}

/// All accounts by one query of one transaction.
async fn read(client: &Client) -> Result<Value, Error> {
    let reading =
        client.transaction(|transaction| transaction.collection::<Document>(COLLECTION).find(filter::all()).all());
    let accounts = reading.await?;
    let balance = |account: &Document| {
        let name = account.get_str("_id").ok()?.strip_prefix('a')?;
        Some(Value::ints([name.parse().ok()?, account.get_i64("money").ok()?]))
    };
    let mut balances: Vec<_> = accounts.iter().filter_map(balance).collect();
    balances.sort();
    Ok(Value::List(balances))
}

/// Why money did not move.
enum Stopped {
    Overdrawn,
    Failed(Error),
}

impl From<Error> for Stopped {
    fn from(error: Error) -> Self {
        Self::Failed(error)
    }
}

async fn transfer(client: &Client, from: i64, to: i64, amount: i64) -> Result<(), Stopped> {
    let transferring = client.transaction(move |transaction| async move {
        let accounts = transaction.collection::<Document>(COLLECTION);
        let source = money(accounts.get(id(from)).await?);
        let target = money(accounts.get(id(to)).await?);
        if source < amount {
            return Err(Stopped::Overdrawn);
        }
        accounts.upsert(filter::id(id(from)), set("money", source - amount)).await?;
        accounts.upsert(filter::id(id(to)), set("money", target + amount)).await?;
        Ok(())
    });
    transferring.await
}

fn money(account: Option<Document>) -> i64 {
    account.and_then(|account| account.get_i64("money").ok()).unwrap_or(0)
}

impl Workload for Bank {
    fn name(&self) -> &'static str {
        "bank"
    }

    fn about(&self) -> &'static str {
        "money moves in transactions, the total stays: read skew, lost updates, torn transactions"
    }

    fn prepare<'a>(&'a self, session: &'a Session) -> BoxFuture<'a, yunbase_client::Result<()>> {
        Box::pin(async move {
            session.client.create_collection(COLLECTION).await?;
            let accounts = session.client.collection::<Document>(COLLECTION);
            for account in 0..ACCOUNTS {
                let document = doc! { "_id": id(account), "money": MONEY };
                accounts.put(id(account), &document).await?;
            }
            Ok(())
        })
    }

    fn next(&self, rng: &mut StdRng, _place: Place) -> Step {
        if rng.random_bool(0.4) {
            return Step::bare("read");
        }
        let from = rng.random_range(0..ACCOUNTS);
        let to = (from + rng.random_range(1..ACCOUNTS)) % ACCOUNTS;
        let amount = rng.random_range(1..=AMOUNT_MAX);
        let members = [("from", from), ("to", to), ("amount", amount)];
        let members = members.map(|(name, value)| (name.to_owned(), Value::Int(value)));
        Step::new("transfer", Value::Map(members.into()))
    }

    fn carry_out<'a>(&'a self, session: &'a Session, step: &'a Step) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            if step.f == "read" {
                return match read(&session.client).await {
                    Ok(balances) => Outcome::Ok(balances),
                    Err(error) => Outcome::Fail(error.to_string()),
                };
            }
            let member = |name| step.value.get(name).and_then(Value::as_int).unwrap_or(0);
            match transfer(&session.client, member("from"), member("to"), member("amount")).await {
                Ok(()) => Outcome::Ok(step.value.clone()),
                Err(Stopped::Overdrawn) => Outcome::Fail("there is not so much on the account".into()),
                Err(Stopped::Failed(error)) => Outcome::of_error(&error),
            }
        })
    }

    fn last(&self) -> Vec<Step> {
        vec![Step::bare("read")]
    }

    fn checker(&self) -> Box<dyn Checker> {
        let accounts = (0..ACCOUNTS).map(Value::Int);
        Box::new(bank::Bank::new(accounts, ACCOUNTS * MONEY))
    }
}
