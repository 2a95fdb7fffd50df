//! `feed`: clients insert numbers, and readers of the SDK's change feed must get each acknowledged one once, in order.
//!
//! The readers begin on different nodes and live beside the clients, so this workload keeps what they have received. At the end,
//! each node also replays the feed from its first position.

use std::sync::Arc;
use std::time::Duration;

use futures::TryStreamExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use rand::rngs::StdRng;
use tokio::task::JoinSet;
use yunbase_client::bson::{Document, doc};
use yunbase_client::{Collection, ErrorKind, Position};

use super::{Place, Step, Workload};
use crate::access::{Outcome, Session};
use crate::check::{Checker, feed};
use crate::history::Value;

const COLLECTION: &str = "fed";
const READERS: usize = 3;
/// The last write, at which readers stop.
const LAST: i64 = -1;
/// How long a reader may take to get there.
const WAIT_MAX: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(50);

/// See the module.
#[derive(Default)]
pub(super) struct Feed {
    readers: Mutex<Option<Readers>>,
}

struct Readers {
    start: Position,
    /// The result of each reader that has stopped.
    results: Arc<Mutex<[Option<Value>; READERS]>>,
    /// Dropping it ends the readers.
    _tasks: JoinSet<()>,
}

/// The numbers in the feed between `position` and the last write, or the text of the error that has ended the feed.
async fn read(collection: Collection<Document>, mut position: Position) -> Value {
    let mut numbers = Vec::new();
    loop {
        match read_on(&collection, &mut position, &mut numbers).await {
            Ok(()) => return Value::ints(numbers),
            // A node with a wrong clock refuses signatures.
            Err(error) if error.kind() == ErrorKind::Unauthenticated => tokio::time::sleep(PAUSE).await,
            Err(error) => return Value::Text(error.to_string()),
        }
    }
}

async fn read_on(
    collection: &Collection<Document>,
    position: &mut Position,
    numbers: &mut Vec<i64>,
) -> yunbase_client::Result<()> {
    // Only the opening has a deadline. An open feed must survive every fault by itself.
    let mut feed = loop {
        match collection.changes().after(position.clone()).open().await {
            Err(error) if matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::DeadlineExceeded) => {}
            opened => break opened?,
        }
    };
    while let Some(change) = feed.try_next().await? {
        match change.id.as_i64() {
            Some(LAST) | None => break,
            Some(number) => numbers.push(number),
        }
        *position = change.position;
    }
    Ok(())
}

impl Feed {
    async fn result_of(&self, reader: usize) -> Value {
        loop {
            let result = self.readers.lock().as_ref().and_then(|readers| readers.results.lock()[reader].clone());
            match result {
                Some(result) => return result,
                None => tokio::time::sleep(PAUSE).await,
            }
        }
    }
}

async fn within_limit(reading: impl Future<Output = Value>) -> Outcome {
    let result = tokio::time::timeout(WAIT_MAX, reading).await;
    result.map_or_else(|_| Outcome::Fail("the reader has not seen the last write".into()), Outcome::Ok)
}

impl Workload for Feed {
    fn name(&self) -> &'static str {
        "feed"
    }

    fn about(&self) -> &'static str {
        "readers of the change feed get each acknowledged write once, in one order that respects real time"
    }

    fn prepare<'a>(&'a self, session: &'a Session) -> BoxFuture<'a, yunbase_client::Result<()>> {
        Box::pin(async move {
            match session.client.create_collection(COLLECTION).await {
                Err(error) if error.code() != "DATABASE_COLLECTION_ALREADY_EXIST" => return Err(error),
                _ => {}
            }
            let start = session.client.collection::<Document>(COLLECTION).changes().open().await?.position().clone();
            let (results, mut tasks) = (Arc::new(Mutex::new([const { None }; READERS])), JoinSet::new());
            for reader in 0..READERS {
                let reading = read(session.beginning_with(reader)?.client.collection(COLLECTION), start.clone());
                let results = results.clone();
                tasks.spawn(async move {
                    let result = reading.await;
                    results.lock()[reader] = Some(result);
                });
            }
            *self.readers.lock() = Some(Readers { start, results, _tasks: tasks });
            Ok(())
        })
    }

    fn next(&self, _rng: &mut StdRng, place: Place) -> Step {
        Step::new("add", Value::Int(place.unique()))
    }

    fn carry_out<'a>(&'a self, session: &'a Session, step: &'a Step) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let collection = session.client.collection::<Document>(COLLECTION);
            let written = match (step.f, step.value.as_int()) {
                ("add", Some(number)) => collection.insert_one(&doc! { "_id": number }).await.map(drop),
                // Once for each node, so it may be there already.
                ("finish", _) => collection.put(LAST, &doc! { "_id": LAST }).await.map(drop),
                ("watch", Some(reader)) => return within_limit(self.result_of(reader.unsigned_abs() as usize)).await,
                _ => {
                    let start = self.readers.lock().as_ref().map(|readers| readers.start.clone());
                    return match start {
                        Some(start) => within_limit(read(collection, start)).await,
                        None => Outcome::Fail("the workload was not prepared".into()),
                    };
                }
            };
            written.map_or_else(|error| Outcome::of_error(&error), |()| Outcome::Ok(step.value.clone()))
        })
    }

    fn last(&self) -> Vec<Step> {
        let readers = (0..READERS).map(|reader| Step::new("watch", Value::Int(reader as i64)));
        [Step::bare("finish"), Step::bare("final-read")].into_iter().chain(readers).collect()
    }

    fn checker(&self) -> Box<dyn Checker> {
        Box::new(feed::Feed)
    }
}
