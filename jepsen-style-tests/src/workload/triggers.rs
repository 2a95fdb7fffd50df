//! `triggers`: clients change documents, and a function is called with each change. It must be given all of them, in order for each
//! document.
//!
//! The workload keeps the changes that have certainly happened, only to know how long to wait for the function at the end.

use std::collections::BTreeSet;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use rand::RngExt as _;
use rand::rngs::StdRng;
use yunbase_client::bson::{Document, doc};
use yunbase_client::functions::{ChangeTrigger, FunctionConfig};
use yunbase_client::{Collection, filter, update};

use super::functions::{Function, Marks, Patience, create, deploy, marks};
use super::{Place, Step, Workload};
use crate::access::{Outcome, Session};
use crate::check::{Checker, delivered};
use crate::history::Value;

const CHANGED: &str = "changed";
const GIVEN: &str = "given";
const INDEX_JS: &str = include_str!("functions/triggers.js");
/// Documents of a client, which are changed in turn. They come back after their removal.
const KEYS: u64 = 2;
/// Versions of a life: a document comes with the first and goes with the last.
const VERSIONS: u64 = 4;
/// Steps of a client for each life. The changes come close behind each other, where order is hardest to keep; in the other steps the
/// client looks at documents: a call of a function takes longer than a write, and shall be able to follow.
const STEPS: u64 = 64;
/// Runs after the first one: faults in a row must not make the cluster give a change up.
const RETRIES: u32 = 20;

/// See the module.
#[derive(Default)]
pub(super) struct Triggers {
    patience: Patience,
    happened: Mutex<BTreeSet<(i64, i64)>>,
}

/// `[id [[version at] ...]]` of a document's id and marks; `None` when the function has left something else.
fn entry(id: &str, marks: &[Vec<String>]) -> Option<Value> {
    let mark = |words: &Vec<String>| {
        let [version, at] = words.as_slice() else {
            return None;
        };
        Some(Value::ints([version.parse().ok()?, at.parse().ok()?]))
    };
    let marks: Option<Vec<_>> = marks.iter().map(mark).collect();
    Some(Value::List(vec![Value::Int(id.parse().ok()?), Value::List(marks?)]))
}

impl Triggers {
    /// What the function was given, once it has everything, or gets no more.
    async fn given(&self, session: &Session) -> Outcome {
        let given = match marks(&session.client.collection(GIVEN)).await {
            Ok(given) => given,
            Err(error) => return Outcome::of_error(&error),
        };
        let entry = |(id, marks): &(String, Marks)| {
            // The judge does not know such an entry, and says so.
            entry(id, marks).unwrap_or_else(|| Value::Text(format!("{id}: {marks:?}")))
        };
        let given: Vec<_> = given.iter().map(entry).collect();
        let delivered: BTreeSet<_> = given.iter().flat_map(changes).collect();
        let (missing, all) = {
            let happened = self.happened.lock();
            (happened.difference(&delivered).count(), happened.len())
        };
        match self.patience.waits(missing) {
            true => Outcome::Fail(format!("{missing} of {all} changes are still to be delivered")),
            false => Outcome::Ok(Value::List(given)),
        }
    }
}

/// Document and version of each change in an [`entry`].
fn changes(entry: &Value) -> Vec<(i64, i64)> {
    let Some([Value::Int(id), Value::List(versions)]) = entry.as_list() else {
        return Vec::new();
    };
    let version = |told: &Value| told.as_list()?.first()?.as_int();
    let versions = versions.iter().filter_map(version);
    versions.map(|version| (*id, version)).collect()
}

/// What happens to the documents; whether there was one.
async fn change(changed: &Collection<Document>, id: i64, version: i64) -> yunbase_client::Result<bool> {
    match version % VERSIONS as i64 {
        1 => {
            let document = doc! { "_id": id, "v": version };
            changed.insert_one(&document).await.map(|_| true)
        }
        // Of a removal the function sees only what was there before: that must tell which removal it was.
        0 => {
            let before = filter::id(id).and(filter::eq("v", version - 1));
            changed.delete_one(before).await.map(|deleted| deleted > 0)
        }
        _ => {
            let updated = changed.update_one(filter::id(id), update::set("v", version)).await;
            updated.map(|updated| updated.matched > 0)
        }
    }
}

impl Workload for Triggers {
    fn name(&self) -> &'static str {
        "triggers"
    }

    fn about(&self) -> &'static str {
        "a function called with each change of a collection: lost, made up and reordered changes"
    }

    fn prepare<'a>(&'a self, session: &'a Session) -> BoxFuture<'a, yunbase_client::Result<()>> {
        Box::pin(async move {
            create(session, CHANGED).await?;
            create(session, GIVEN).await?;
            let trigger = ChangeTrigger {
                name: "every-change".to_owned(),
                collection: CHANGED.to_owned(),
                retries: Some(RETRIES),
                ..ChangeTrigger::default()
            };
            let function = Function {
                name: "follower",
                index_js: INDEX_JS,
                config: FunctionConfig { changes: vec![trigger], ..FunctionConfig::default() },
            };
            deploy(session, vec![function]).await
        })
    }

    fn next(&self, rng: &mut StdRng, place: Place) -> Step {
        let (life, step) = (place.step / STEPS, place.step % STEPS);
        let document = |client, key| {
            let place = Place { client, step: key, ..place };
            place.unique()
        };
        if step >= VERSIONS {
            let client = rng.random_range(0..place.clients);
            let other = document(client, rng.random_range(0..KEYS));
            return Step::new("read", Value::List(vec![Value::Int(other), Value::Nil]));
        }
        let version = life / KEYS * VERSIONS + step + 1;
        let f = if version.is_multiple_of(VERSIONS) { "remove" } else { "write" };
        Step::new(f, Value::ints([document(place.client, life % KEYS), version as i64]))
    }

    fn carry_out<'a>(&'a self, session: &'a Session, step: &'a Step) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let changed = session.client.collection::<Document>(CHANGED);
            match step.value.as_list() {
                None => self.given(session).await,
                Some([Value::Int(id), Value::Int(version)]) => match change(&changed, *id, *version).await {
                    Ok(true) => {
                        self.happened.lock().insert((*id, *version));
                        Outcome::Ok(step.value.clone())
                    }
                    Ok(false) => Outcome::Fail("it is not there".into()),
                    Err(error) => Outcome::of_error(&error),
                },
                Some([Value::Int(id), _]) => match changed.get(*id).await {
                    Ok(document) => {
                        let version = document.and_then(|found| found.get("v")?.as_i64());
                        // Of a change whose outcome was unknown it is known now.
                        self.happened.lock().extend(version.map(|version| (*id, version)));
                        let version = version.map_or(Value::Nil, Value::Int);
                        Outcome::Ok(Value::List(vec![Value::Int(*id), version]))
                    }
                    Err(error) => Outcome::of_error(&error),
                },
                _ => Outcome::Fail("not a step of this workload".into()),
            }
        })
    }

    fn last(&self) -> Vec<Step> {
        vec![Step::bare("final-read")]
    }

    fn checker(&self) -> Box<dyn Checker> {
        Box::new(delivered::Delivered)
    }
}
