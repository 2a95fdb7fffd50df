//! `list-append`: transactions that append to lists and read them, over documents of three collections. What each read
//! finds proves the order of all appends before it, so that any anomaly can be shown: the strongest workload there is.
//! It uses the Rust SDK, which runs a transaction again after a conflict; `rw-register` uses the transactions over HTTP.

use futures::future::BoxFuture;
use rand::rngs::StdRng;
use yunbase_client::bson::{Bson, Document};
use yunbase_client::{Error, Transaction, filter, update};

use super::transaction::{draw, home, last, make_collections};
use super::{Place, Step, Workload};
use crate::access::{Outcome, Session};
use crate::check::{Checker, append};
use crate::history::Value;

/// Steps until the next keys, so that lists stay short.
const STEPS_PER_GENERATION: i64 = 150;

/// See the module.
pub(super) struct ListAppend;

/// One run of `[[f k v] ...]`; returns the same with the results.
async fn run(transaction: Transaction, micros: &[Value]) -> Result<Value, Error> {
    let mut results = Vec::new();
    for micro in micros {
        let Some([f, Value::Int(key), argument]) = micro.as_list() else {
            unreachable!("`draw` and `last` make only micro-operations");
        };
        let (collection, id) = home(*key);
        let lists = transaction.collection::<Document>(collection);
        let result = if f.as_word() == Some("append") {
            lists.upsert(filter::id(id), update::push("list", argument.as_int())).await?;
            argument.clone()
        } else {
            let document = lists.get(id).await?.unwrap_or_default();
            Value::ints(document.get_array("list").into_iter().flatten().filter_map(Bson::as_i64))
        };
        results.push(Value::List(vec![f.clone(), Value::Int(*key), result]));
    }
    Ok(Value::List(results))
}

impl Workload for ListAppend {
    fn name(&self) -> &'static str {
        "list-append"
    }

    fn about(&self) -> &'static str {
        "transactions that append and read across collections: every anomaly, with its proof"
    }

    fn prepare<'a>(&'a self, session: &'a Session) -> BoxFuture<'a, yunbase_client::Result<()>> {
        Box::pin(make_collections(session))
    }

    fn next(&self, rng: &mut StdRng, place: Place) -> Step {
        draw(rng, place, "append", 0, STEPS_PER_GENERATION)
    }

    fn carry_out<'a>(&'a self, session: &'a Session, step: &'a Step) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let micros = step.value.as_list().unwrap_or_default();
            match session.client.transaction(move |transaction| run(transaction, micros)).await {
                Ok(results) => Outcome::Ok(results),
                Err(error) => Outcome::of_error(&error),
            }
        })
    }

    fn last(&self) -> Vec<Step> {
        last(0)
    }

    fn checker(&self) -> Box<dyn Checker> {
        Box::new(append::ListAppend::default())
    }
}
