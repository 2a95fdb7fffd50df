//! `dedup`: appends that would show if one took effect twice. The SDK repeats requests whose answers were lost; each counts
//! once.
//!
//! Some answers are lost on purpose, by a [relay](crate::access::Relay), so that every run has such requests, and each fault
//! finds some between their two attempts.

use std::time::Duration;

use futures::future::BoxFuture;
use rand::RngExt as _;
use rand::rngs::StdRng;
use yunbase_client::bson::{Bson, Document, doc};
use yunbase_client::{filter, update};

use super::{Place, Step, Workload};
use crate::access::{Outcome, Session};
use crate::check::{Checker, dedup};
use crate::history::Value;

const COLLECTION: &str = "requests";
const LISTS: i64 = 16;
/// The first answer to one of so many requests is lost.
const LOST_ONE_OF: u32 = 16;
/// How long its client waits in vain, at most: about a third of all clients do so at any moment.
const SILENCE_MS_MAX: u64 = 300;

/// See the module.
pub(super) struct Dedup;

fn id(list: i64) -> String {
    format!("q{list}")
}

async fn append(session: &Session, id: String, request: i64) -> yunbase_client::Result<()> {
    let lists = session.client.collection::<Document>(COLLECTION);
    let appended = lists.update_one(filter::id(id), update::push("list", request));
    appended.await.map(drop)
}

/// Appends, and loses the first answer: the SDK can only succeed by asking again.
async fn append_again(session: &Session, request: i64) -> Outcome {
    let (session, relay) = match session.relayed().await {
        Ok(relayed) => relayed,
        Err(error) => return Outcome::Fail(format!("there is no relay: {error}")),
    };
    // The first write of a client opens its session, and that is not the answer to lose.
    if let Err(error) = append(&session, "no list".to_owned(), request).await {
        return Outcome::Fail(format!("it was never sent: {error}"));
    }
    let silence_ms = request.unsigned_abs() % SILENCE_MS_MAX;
    relay.lose_next_answer(Duration::from_millis(silence_ms));
    match append(&session, id(request % LISTS), request).await {
        Ok(()) => Outcome::Ok(Value::Int(request)),
        Err(error) => Outcome::of_error(&error),
    }
}

/// What all lists hold.
async fn read(session: &Session) -> yunbase_client::Result<Value> {
    let lists = session.client.collection::<Document>(COLLECTION).find(filter::all()).all().await?;
    let of_list = |document: &Document| match document.get("list") {
        Some(Bson::Array(list)) => list.iter().filter_map(Bson::as_i64).collect(),
        _ => Vec::new(),
    };
    Ok(Value::ints(lists.iter().flat_map(of_list)))
}

impl Workload for Dedup {
    fn name(&self) -> &'static str {
        "dedup"
    }

    fn about(&self) -> &'static str {
        "a request that is repeated because its answer was lost takes effect once"
    }

    fn prepare<'a>(&'a self, session: &'a Session) -> BoxFuture<'a, yunbase_client::Result<()>> {
        Box::pin(async move {
            session.client.create_collection(COLLECTION).await?;
            let lists = session.client.collection::<Document>(COLLECTION);
            for list in 0..LISTS {
                let empty = doc! { "_id": id(list), "list": [] };
                lists.put(id(list), &empty).await?;
            }
            Ok(())
        })
    }

    fn next(&self, rng: &mut StdRng, place: Place) -> Step {
        let f = match rng.random_ratio(1, LOST_ONE_OF) {
            true => "repeated-request",
            false => "request",
        };
        Step::new(f, Value::Int(place.unique()))
    }

    fn carry_out<'a>(&'a self, session: &'a Session, step: &'a Step) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let outcome = match (step.f, step.value.as_int()) {
                ("repeated-request", Some(request)) => return append_again(session, request).await,
                (_, Some(request)) => {
                    let appended = append(session, id(request % LISTS), request).await;
                    appended.map(|()| Value::Int(request))
                }
                (_, None) => read(session).await,
            };
            outcome.map_or_else(|error| Outcome::of_error(&error), Outcome::Ok)
        })
    }

    fn last(&self) -> Vec<Step> {
        vec![Step::bare("final-read")]
    }

    fn checker(&self) -> Box<dyn Checker> {
        Box::new(dedup::Dedup)
    }
}
