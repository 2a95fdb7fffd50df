//! `timers`: functions with timers mark the begin and the end of each run; every due time must have run once, whoever died.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use rand::RngExt as _;
use rand::rngs::StdRng;
use yunbase_client::bson::Document;
use yunbase_client::functions::{FunctionConfig, TimerTrigger};

use super::functions::{Function, Marks, Patience, create, deploy, marks, marks_of};
use super::{Place, Step, Workload};
use crate::access::{Outcome, Session};
use crate::check::{Checker, timers};
use crate::history::Value;

const COLLECTION: &str = "runs";
const INDEX_JS: &str = include_str!("functions/timers.js");

/// A timer, the function that it calls, and how often.
struct Timer {
    function: &'static str,
    name: &'static str,
    cron: &'static str,
    period_ms: i64,
}

/// Two functions, one of them with two timers. The periods divide a minute, so all due times are multiples of them.
static TIMERS: [Timer; 3] = [
    Timer { function: "clock", name: "every-second", cron: "* * * * * * *", period_ms: 1000 },
    Timer { function: "clock", name: "every-other-second", cron: "*/2 * * * * * *", period_ms: 2000 },
    Timer { function: "slow-clock", name: "every-third-second", cron: "*/3 * * * * * *", period_ms: 3000 },
];
/// Due times that are later than this may be passed over.
const LATE_MAX: Duration = Duration::from_secs(60);
/// How many due times back clients look: most of them have run by then, some are at it.
const LOOK_BACK: std::ops::Range<i64> = 0..8;

/// See the module.
#[derive(Default)]
pub(super) struct Timers {
    patience: Patience,
    /// When all timers had been deployed.
    deployed_ms: Mutex<Option<i64>>,
    /// When the last looks began: every timer must have run behind this.
    since_ms: Mutex<Option<i64>>,
}

fn now_ms() -> i64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.map_or(0, |now| i64::try_from(now.as_millis()).unwrap_or(i64::MAX))
}

/// `[timer due [[mark run at] ...]]` of a document's id and marks; `None` when a function has left something else.
fn entry(id: &str, marks: &[Vec<String>]) -> Option<Value> {
    let (timer, due) = id.split_once('/')?;
    let mark = |words: &Vec<String>| {
        let [mark, run, at] = words.as_slice() else {
            return None;
        };
        let at = Value::Int(at.parse().ok()?);
        Some(Value::List(vec![Value::keyword(mark), Value::Text(run.clone()), at]))
    };
    let marks: Option<Vec<_>> = marks.iter().map(mark).collect();
    let (timer, due) = (Value::Text(timer.to_owned()), Value::Int(due.parse().ok()?));
    Some(Value::List(vec![timer, due, Value::List(marks?)]))
}

/// Whether a timer has a run that ended, of a due time behind `since_ms`.
fn has_run(timer: &Timer, since_ms: i64, runs: &[(String, Marks)]) -> bool {
    runs.iter().any(|(id, marks)| {
        let due = id.strip_prefix(timer.name).and_then(|rest| rest.strip_prefix('/'));
        due.and_then(|due| due.parse().ok()).is_some_and(|due: i64| due >= since_ms)
            && marks.iter().any(|mark| mark.first().is_some_and(|word| word == "end"))
    })
}

impl Timers {
    /// All runs, once every timer has shown that it still runs, or does not.
    async fn runs(&self, session: &Session) -> Outcome {
        let since_ms = *self.since_ms.lock().get_or_insert_with(now_ms);
        let Some(deployed_ms) = *self.deployed_ms.lock() else {
            return Outcome::Fail("the timers have not been deployed".into());
        };
        let runs = match marks(&session.client.collection(COLLECTION)).await {
            Ok(runs) => runs,
            Err(error) => return Outcome::of_error(&error),
        };
        let has_not_run = |timer: &&Timer| !has_run(timer, since_ms, &runs);
        let silent = TIMERS.iter().filter(has_not_run).count();
        if self.patience.waits(silent) {
            return Outcome::Fail(format!("{silent} timers are still to run once more"));
        }
        let entry = |(id, marks): &(String, Marks)| {
            // The judge does not know such an entry, and says so.
            entry(id, marks).unwrap_or_else(|| Value::Text(format!("{id}: {marks:?}")))
        };
        let runs = Value::List(runs.iter().map(entry).collect());
        let [deployed, since] = [deployed_ms, since_ms].map(Value::Int);
        Outcome::Ok(Value::List(vec![deployed, since, runs]))
    }
}

impl Workload for Timers {
    fn name(&self) -> &'static str {
        "timers"
    }

    fn about(&self) -> &'static str {
        "functions run by timers: due times that ran twice or never"
    }

    fn prepare<'a>(&'a self, session: &'a Session) -> BoxFuture<'a, yunbase_client::Result<()>> {
        Box::pin(async move {
            create(session, COLLECTION).await?;
            let mut functions: Vec<Function> = Vec::new();
            for timer in &TIMERS {
                let trigger = TimerTrigger {
                    name: timer.name.to_owned(),
                    cron: timer.cron.to_owned(),
                    ..TimerTrigger::default()
                };
                match functions.iter_mut().find(|function| function.name == timer.function) {
                    Some(function) => function.config.timers.push(trigger),
                    None => functions.push(Function {
                        name: timer.function,
                        index_js: INDEX_JS,
                        config: FunctionConfig { timers: vec![trigger], ..FunctionConfig::default() },
                    }),
                }
            }
            deploy(session, functions).await?;
            *self.deployed_ms.lock() = Some(now_ms());
            Ok(())
        })
    }

    fn next(&self, rng: &mut StdRng, _place: Place) -> Step {
        let timer = &TIMERS[rng.random_range(0..TIMERS.len())];
        let back = rng.random_range(LOOK_BACK);
        let name = Value::Text(timer.name.to_owned());
        Step::new("read", Value::List(vec![name, Value::Int(back)]))
    }

    fn carry_out<'a>(&'a self, session: &'a Session, step: &'a Step) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            if step.f == "final-read" {
                return self.runs(session).await;
            }
            let Some([name, Value::Int(back)]) = step.value.as_list() else {
                return Outcome::Fail("not a step of this workload".into());
            };
            let of_name = |timer: &&Timer| Some(timer.name) == name.as_word();
            let period_ms = TIMERS.iter().find(of_name).map_or(1, |timer| timer.period_ms);
            let due = (now_ms() / period_ms - back) * period_ms;
            let id = format!("{}/{due}", name.as_word().unwrap_or_default());
            let runs = session.client.collection::<Document>(COLLECTION);
            match runs.get(id).await {
                Ok(run) => {
                    let marks = run.map(|run| Value::ints([due, marks_of(&run).len() as i64]));
                    Outcome::Ok(Value::List(vec![name.clone(), marks.unwrap_or(Value::Nil)]))
                }
                Err(error) => Outcome::of_error(&error),
            }
        })
    }

    fn last(&self) -> Vec<Step> {
        vec![Step::bare("final-read")]
    }

    fn checker(&self) -> Box<dyn Checker> {
        let periods = TIMERS.iter().map(|timer| (timer.name, timer.period_ms));
        Box::new(timers::Timers::new(periods, LATE_MAX.as_millis() as i64))
    }
}
