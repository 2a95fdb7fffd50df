//! Timers: each due time runs once in the cluster.
//!
//! The leader of an environment's group runs that environment's timers. A timer's document records its next due time and
//! whether that time has been claimed; it advances only after the run has ended. A new leader therefore repeats the call
//! under the same request id and receives its outcome.
//!
//! * The function receives `{"Type":"Timer","TriggerName":…,"Time":"2026-01-02T03:04:05Z","Message":…}`. `Time` is the
//!   due time, in UTC.
//! * Runs of one timer never overlap. Times that fall due during a run wait, and are missed once they are late.
//! * A time is late after one minute. Late times are either skipped or combined into one run, which receives the first of
//!   them.
//! * After a pause, an outage or a restore, timers first wait for payments and database triggers; see `catch_up`.
//! * A failed run counts as a run. If the function could not be run because no leader or worker was available, it is
//!   retried.
//! * The current time is that of the majority of nodes. Setting clocks forward takes effect after half a minute. After they
//!   are set back by more than a minute, the leader resets the timers to the times that they have not run.
//!
//! | module | purpose |
//! |---|---|
//! | `schedule` | computes due times |
//! | `turn` | processes one due time, from claiming it to advancing to the next |
//! | `ran` | records the times that have run |
//! | `reset` | resets the timers that are ahead of the clock |
//! | `environment` | runs the due timers of an environment |

mod dialect;
mod environment;
mod ran;
mod reset;
mod schedule;
mod turn;

use std::sync::Arc;

use bson::{DateTime, doc};
use tokio::sync::watch;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::{FunctionAnswer, FunctionCall};
use yunbase_base::system_store::Scope;

pub(super) use self::schedule::DEFAULT_ZONE;
use yunbase_base::functions::limits::{LOOK_PAUSE, TIMER_MESSAGE_BYTES_MAX, TRIGGERS_MAX};

use self::schedule::Schedule;
use crate::background::{Background, Tasks, check_name};
use crate::config::refused;
use crate::record::{NEVER, TIMERS, Timer, TimerRecord};

/// Validates a timer.
pub(crate) fn check(timer: &Timer) -> Result<(), String> {
    check_name(&timer.name)?;
    if timer.message.len() > TIMER_MESSAGE_BYTES_MAX {
        return Err(format!("the message exceeds {TIMER_MESSAGE_BYTES_MAX} bytes"));
    }
    match Schedule::parse(&timer.cron, &timer.time_zone)?.next(0) {
        Some(_) => Ok(()),
        None => Err(format!("schedule `{}` never matches a date", timer.cron)),
    }
}

/// The next due times after `after_ms`, at most `count`; none where the timer has run for the last time.
pub(crate) fn next(timer: &Timer, after_ms: i64, count: usize) -> Vec<i64> {
    let Ok(schedule) = Schedule::parse(&timer.cron, &timer.time_zone) else {
        return Vec::new();
    };
    std::iter::successors(schedule.next(after_ms), |due| schedule.next(*due)).take(count).collect()
}

pub(crate) fn has_same_times(one: &Timer, other: &Timer) -> bool {
    one.cron == other.cron && one.time_zone == other.time_zone
}

/// The record that a deployment writes for a timer. A timer with an unchanged schedule continues from `before`.
pub(crate) fn record(function: &str, timer: &Timer, before: Option<&TimerRecord>, now_ms: i64) -> TimerRecord {
    let id = format!("{function}/{}", timer.name);
    let (function, timer) = (function.to_owned(), timer.clone());
    if let Some(before) = before.filter(|before| has_same_times(&before.timer, &timer)) {
        return TimerRecord { id, function, timer, ..before.clone() };
    }
    let new = TimerRecord { id, function, timer, due: NEVER, taken: None, ran: Vec::new(), formerly: Vec::new() };
    new.after(now_ms, before)
}

/// The record of a timer that continues `former`, which the same deploy removes. A time that this has claimed is not run again.
pub(crate) fn successor(function: &str, timer: &Timer, former: Option<&TimerRecord>, now_ms: i64) -> TimerRecord {
    let Some((former, taken)) = former.and_then(|former| Some((former, former.taken?))) else {
        return record(function, timer, former, now_ms);
    };
    let claimed_ms = taken.max(former.due).timestamp_millis();
    if !has_same_times(&former.timer, timer) {
        return record(function, timer, Some(former), claimed_ms.max(now_ms));
    }
    record(function, timer, Some(former), now_ms).after(claimed_ms, None)
}

impl TimerRecord {
    /// The record for the first time after `after_ms` that neither it nor `replaced` has run. A claimed time counts as run. The times that
    /// it passes over do not, because the clock may be ahead.
    pub fn after(&self, after_ms: i64, replaced: Option<&Self>) -> Self {
        let mut moved = Self { due: NEVER, taken: None, ran: Vec::new(), formerly: Vec::new(), ..self.clone() };
        for record in std::iter::once(self).chain(replaced) {
            ran::inherit(&mut moved, record);
        }
        moved.due = ran::next_due(&moved, after_ms).map_or(NEVER, DateTime::from_millis);
        moved
    }

    /// Whether the timer has no time left, unless the clock is set back.
    pub(crate) fn is_finished(&self) -> bool {
        self.due == NEVER
    }
}

/// Calls `function` as its timer `name`, or its only one, would now. The inner result is the function's.
pub(crate) async fn run_now(
    background: &Background,
    scope: &Scope,
    function: &str,
    name: &str,
) -> Result<Result<FunctionAnswer, Failure>, Failure> {
    // `0` follows `/`.
    let own = doc! { "_id": { "$gte": format!("{function}/"), "$lt": format!("{function}0") } };
    let mut timers =
        background.store.page::<TimerRecord>(scope, TIMERS, own, &[], Vec::new(), TRIGGERS_MAX).await?.records;
    timers.retain(|record| name.is_empty() || record.timer.name == name);
    let record = match &timers[..] {
        [record] => record,
        [] => {
            let named = if name.is_empty() { String::new() } else { format!(" `{name:.64}`") };
            let message = format!("function `{function:.64}` has no timer{named}; see `yunbase fn list`");
            return Err(Failure::new(ErrorCode::FunctionNotFound, message, Retry::Never));
        }
        several => {
            let names = Vec::from_iter(several.iter().map(|record| record.timer.name.as_str())).join(", ");
            return Err(refused(format!("function `{function}` has several timers; name one of {names}")));
        }
    };
    let now_ms = background.clock.now_unix_ms();
    let call = turn::call(&scope.env, record, now_ms - now_ms % 1000);
    // The request id of a due time would take the place of its run.
    match background.functions.call(FunctionCall { request_id: scope.request_id.clone(), once: false, ..call }).await {
        Err(failure) if failure.retry != Retry::Never => Err(failure),
        outcome => Ok(outcome),
    }
}

/// Runs timers of the environments that this node leads, until `stopping` says so.
pub(crate) async fn run(background: Arc<Background>, mut stopping: watch::Receiver<bool>) {
    let mut tasks = Tasks::default();
    loop {
        tasks.sweep();
        for led in background.lead.led() {
            let env = led.env.clone();
            tasks.start(env, || environment::follow(background.clone(), led));
        }
        tokio::select! {
            () = yunbase_jobs::pause(LOOK_PAUSE) => {}
            _ = stopping.wait_for(|stopping| *stopping) => return,
        }
    }
}

#[cfg(test)]
mod tests;
