//! `ttl`: documents under a time-to-live index vanish after their time and never before.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures::future::BoxFuture;
use rand::RngExt as _;
use rand::rngs::StdRng;
use yunbase_client::bson::{Bson, DateTime, Document, doc};
use yunbase_client::{Collection, Index as Definition, filter};

use super::{Place, Step, Workload};
use crate::access::{ANSWER_MAX, Outcome, Session};
use crate::check::{Checker, ttl};
use crate::history::Value;

const COLLECTION: &str = "fleeting";
/// What the index adds to a document's own time.
const LIFE: Duration = Duration::from_secs(2);
/// Lives in the run, and beyond it.
const LIVES_MS: std::ops::Range<i64> = 2000..6000;
const LONG_LIFE_MS: i64 = 3_600_000;
/// How many steps back documents are looked at.
const STEPS_BACK: u64 = 2000;
/// How early by the history's clock, how late a document may go. The clocks are those of one machine, and no fault moves them here.
/// A leader looks each second; an election, a step of the old leader's that nobody answers (10 s) and a busy machine come on top. Time
/// in which nothing can be written does not count.
const EARLY_MS: u64 = 500;
const LATE_MS: u64 = 20_000;

/// See the module.
pub(super) struct Ttl;

fn now_ms() -> i64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.map_or(0, |now| i64::try_from(now.as_millis()).unwrap_or(i64::MAX))
}

/// Whether to look again: some documents are still there that should go within this run, or should have gone, and the judge would not
/// call them late yet.
fn is_too_soon(documents: &[Document], now_ms: i64) -> bool {
    // The judge counts from the end of the insertion.
    let patience_ms = LATE_MS as i64 + ANSWER_MAX.as_millis() as i64;
    documents.iter().any(|document| {
        document.get_datetime("at").is_ok_and(|at| {
            let left_ms = at.timestamp_millis() + LIFE.as_millis() as i64 - now_ms;
            (-patience_ms..LIVES_MS.end).contains(&left_ms)
        })
    })
}

/// What is left when all is over: those that live long, and whatever should have gone.
async fn left(fleeting: &Collection<Document>) -> Outcome {
    let documents = match fleeting.find(filter::all()).all().await {
        Ok(documents) => documents,
        Err(error) => return Outcome::of_error(&error),
    };
    if is_too_soon(&documents, now_ms()) {
        return Outcome::Fail("some documents are still to go".into());
    }
    let id = |document: &Document| document.get("_id").and_then(Bson::as_i64);
    Outcome::Ok(Value::ints(documents.iter().filter_map(id)))
}

impl Workload for Ttl {
    fn name(&self) -> &'static str {
        "ttl"
    }

    fn about(&self) -> &'static str {
        "documents vanish after their time, and none before"
    }

    fn prepare<'a>(&'a self, session: &'a Session) -> BoxFuture<'a, yunbase_client::Result<()>> {
        Box::pin(async move {
            session.client.create_collection(COLLECTION).await?;
            let fleeting = session.client.collection::<Document>(COLLECTION);
            fleeting.create_index(&Definition::ascending("at").expire_after(LIFE)).await
        })
    }

    fn next(&self, rng: &mut StdRng, place: Place) -> Step {
        if place.step > 0 && rng.random_bool(0.5) {
            let back = rng.random_range(1..=place.step.min(STEPS_BACK));
            let client = rng.random_range(0..place.clients);
            let other = Place { client, step: place.step - back, ..place };
            return Step::new("read", Value::List(vec![Value::Int(other.unique()), Value::Nil]));
        }
        // Some live longer than the run, and must be there to its end.
        let life_ms = match rng.random_bool(0.3) {
            true => LONG_LIFE_MS,
            false => rng.random_range(LIVES_MS),
        };
        Step::new("insert", Value::ints([place.unique(), life_ms]))
    }

    fn carry_out<'a>(&'a self, session: &'a Session, step: &'a Step) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let fleeting = session.client.collection::<Document>(COLLECTION);
            if step.f == "final-read" {
                return left(&fleeting).await;
            }
            let outcome = match step.value.as_list() {
                Some([Value::Int(id), Value::Int(life_ms)]) => {
                    let at = now_ms() + life_ms - LIFE.as_millis() as i64;
                    let document = doc! { "_id": *id, "at": DateTime::from_millis(at) };
                    let inserted = fleeting.insert_one(&document).await;
                    inserted.map(|_| step.value.clone())
                }
                Some([Value::Int(id), _]) => fleeting
                    .get(*id)
                    .await
                    .map(|found| Value::List(vec![Value::Int(*id), Value::Bool(found.is_some())])),
                _ => return Outcome::Fail("not a step of this workload".into()),
            };
            outcome.map_or_else(|error| Outcome::of_error(&error), Outcome::Ok)
        })
    }

    fn last(&self) -> Vec<Step> {
        vec![Step::bare("final-read")]
    }

    fn checker(&self) -> Box<dyn Checker> {
        Box::new(ttl::Ttl::new(EARLY_MS, LATE_MS))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_look_waits_for_what_is_still_to_go_and_no_longer() {
        let ends_in = |left_ms: i64| {
            let at = DateTime::from_millis(1_000_000 + left_ms - LIFE.as_millis() as i64);
            is_too_soon(&[doc! { "_id": 1, "at": at }], 1_000_000)
        };
        assert!(ends_in(5_000) && ends_in(-1_000) && ends_in(-(LATE_MS as i64)));
        assert!(!ends_in(LONG_LIFE_MS - 600_000));
        // By then the judge calls it late.
        assert!(!ends_in(-40_000));
    }
}
