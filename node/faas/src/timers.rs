//! Timers: each due time runs once in the cluster.
//!
//! The node that leads an environment's group runs what is due there. A timer's document says when it is due next, and whether
//! that time was taken up; only when its run has ended does the document move on. So a leader that comes after another asks again
//! under the same request id, and learns what came of it.
//!
//! * The function is given `{"Type":"Timer","TriggerName":…,"Time":"2026-01-02T03:04:05Z","Message":…}`: `Time` is when it was
//!   due, in UTC.
//! * A timer never overlaps itself. Times that come while it runs wait, and are missed once they are late.
//! * A time is late after a minute. Late times are passed over, or have one run together, which is told the first of them.
//! * A function that fails has run. When nobody could run it, for want of a leader or a worker, it is tried again.
//! * The time is what most nodes say. Clocks that are put back make a timer wait, and never run a time again. Those that are put
//!   forward are followed after half a minute.
//!
//! | file | idea |
//! |---|---|
//! | `schedule` | when a timer is due |
//! | `turn` | one due time, from its taking up to the next one |
//! | `environment` | what is due in an environment |

mod environment;
mod schedule;
mod turn;

use std::sync::Arc;

use bson::DateTime;
use tokio::sync::watch;

pub(super) use self::schedule::DEFAULT_ZONE;
use yunbase_base::functions::limits::{LOOK_PAUSE, TIMER_MESSAGE_BYTES_MAX};

use self::schedule::Schedule;
use crate::background::{Background, Tasks, check_name};
use crate::record::{Timer, TimerRecord};

/// Says what is wrong with a timer, if anything.
pub(crate) fn check(timer: &Timer) -> Result<(), String> {
    check_name(&timer.name)?;
    if timer.message.len() > TIMER_MESSAGE_BYTES_MAX {
        return Err(format!(
            "the message of timer `{}` exceeds {TIMER_MESSAGE_BYTES_MAX} bytes",
            timer.name
        ));
    }
    let schedule = Schedule::parse(&timer.cron, &timer.time_zone)
        .map_err(|reason| format!("timer `{}`: {reason}", timer.name))?;
    match schedule.next(0) {
        Some(_) => Ok(()),
        None => Err(format!(
            "timer `{}`: schedule `{}` never matches a date",
            timer.name, timer.cron
        )),
    }
}

/// The next due times after `after_ms`, at most `count`; none where the timer has run for the last time.
pub(crate) fn next(timer: &Timer, after_ms: i64, count: usize) -> Vec<i64> {
    let Ok(schedule) = Schedule::parse(&timer.cron, &timer.time_zone) else {
        return Vec::new();
    };
    std::iter::successors(schedule.next(after_ms), |due| schedule.next(*due))
        .take(count)
        .collect()
}

/// What a deploy writes for a timer; `None` where it never runs again. A timer whose times are unchanged goes on where `before`
/// is.
pub(crate) fn record(
    function: &str,
    timer: &Timer,
    before: Option<&TimerRecord>,
    now_ms: i64,
) -> Option<TimerRecord> {
    let times = |timer: &Timer| (timer.cron.clone(), timer.time_zone.clone());
    let before = before.filter(|before| times(&before.timer) == times(timer));
    Some(TimerRecord {
        id: format!("{function}/{}", timer.name),
        function: function.to_owned(),
        timer: timer.clone(),
        due: match before {
            Some(before) => before.due,
            None => DateTime::from_millis(*next(timer, now_ms, 1).first()?),
        },
        taken: before.and_then(|before| before.taken),
    })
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
            () = tokio::time::sleep(LOOK_PAUSE) => {}
            _ = stopping.wait_for(|stopping| *stopping) => return,
        }
    }
}

#[cfg(test)]
mod tests;
