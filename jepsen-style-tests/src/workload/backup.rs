//! `backup`: the cluster backs up continuously while clients add documents. One client notes moments and restores them.

use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use jiff::Timestamp;
use parking_lot::Mutex;
use rand::RngExt as _;
use rand::rngs::StdRng;

use super::set::{self, COLLECTION, Set};
use super::{Place, Step, Workload};
use crate::access::{Outcome, Session};
use crate::check::{Checker, backup};
use crate::history::Value;

const COPY: &str = "copy";
/// Keeps a moment apart from the operations before and after it, which have times in milliseconds.
const TICK: Duration = Duration::from_millis(2);
/// The backup trails by a few seconds.
const RESTORE_PAUSE: Duration = Duration::from_secs(2);
const FIRST_BACKUP_MAX: Duration = Duration::from_secs(30);
/// At this interval between full backups, the schedule merges its segments every 14 seconds, beside the restores and the faults.
const EVERY: &str = "1m";
/// The choice of a restore that means the last moment.
const LAST: i64 = -1;

/// See the module.
#[derive(Default)]
pub(super) struct Backup {
    moments: Mutex<Vec<Timestamp>>,
}

impl Backup {
    async fn mark(&self) -> Value {
        tokio::time::sleep(TICK).await;
        let now = Timestamp::now();
        tokio::time::sleep(TICK).await;
        self.moments.lock().push(now);
        Value::Int(now.as_millisecond())
    }

    async fn restore(&self, session: &Session, choice: i64) -> Result<Value, String> {
        tokio::time::sleep(RESTORE_PAUSE).await;
        let moments = self.moments.lock().clone();
        let last = moments.len().checked_sub(1).ok_or("no moment was noted")?;
        let moment = moments[usize::try_from(choice).map_or(last, |at| at % moments.len())];
        let at = format!("{moment:.3}");
        let restore = ["restore", "--as", COPY, "--at", &at, "--yes"];
        session.backup(&restore).await?;
        let copy = session.in_env(COPY).map_err(|error| error.to_string())?;
        let numbers = set::numbers(&copy, COLLECTION).await;
        let numbers = Value::ints(numbers.map_err(|error| error.to_string())?);
        Ok(Value::List(vec![Value::Int(moment.as_millisecond()), numbers]))
    }
}

impl Workload for Backup {
    fn name(&self) -> &'static str {
        "backup"
    }

    fn about(&self) -> &'static str {
        "a restore has exactly the writes that came before its moment"
    }

    fn prepare<'a>(&'a self, session: &'a Session) -> BoxFuture<'a, yunbase_client::Result<()>> {
        Box::pin(async move {
            Set.prepare(session).await?;
            // If no backup comes of this, every restore fails, and the run is unknown.
            let given_up = Instant::now() + FIRST_BACKUP_MAX;
            for command in [&["schedule", "set", "--every", EVERY][..], &["verify"]] {
                while session.backup(command).await.is_err() && Instant::now() < given_up {}
            }
            Ok(())
        })
    }

    fn next(&self, rng: &mut StdRng, place: Place) -> Step {
        match (place.client, place.step % 2) {
            (0, 0) => Step::bare("mark"),
            (0, _) => Step::new("restore", Value::Int(rng.random_range(0..1_000_000))),
            _ => Step::new("add", Value::Int(place.unique())),
        }
    }

    fn carry_out<'a>(&'a self, session: &'a Session, step: &'a Step) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let outcome = match (step.f, step.value.as_int()) {
                ("mark", _) => Ok(self.mark().await),
                ("restore", Some(choice)) => self.restore(session, choice).await,
                ("verify", _) => session.backup(&["verify"]).await.map(|()| Value::Nil),
                _ => return Set.carry_out(session, step).await,
            };
            outcome.map_or_else(Outcome::Fail, Outcome::Ok)
        })
    }

    fn last(&self) -> Vec<Step> {
        let restore = Step::new("restore", Value::Int(LAST));
        vec![Step::bare("mark"), restore, Step::bare("verify")]
    }

    fn checker(&self) -> Box<dyn Checker> {
        Box::new(backup::Backup)
    }
}
